//! `revert`: puts back the files that a change has replaced.

use std::path::PathBuf;

use clap::Args;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::operations::revert as job;
use raftlog_jobs::session::Session;

use crate::line::consent::LossArgs;
use crate::line::flags::StoreArgs;
use crate::line::shared_flags::{self, Shared};
use crate::terminal::report::Report;
use crate::terminal::{Terminal, changed, findings};

#[derive(Debug, Args)]
pub struct Revert {
    /// The data directory or the log of a stopped server
    pub node: PathBuf,
    /// The number of an earlier change, once the later changes are reverted; `raftlog inspect`
    /// lists them
    #[arg(long, value_name = "NUMBER")]
    pub change: Option<u64>,
    #[command(flatten)]
    pub loss: LossArgs,
    #[arg(long, shared = shared_flags::DRY_RUN)]
    pub dry_run: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Revert) -> Result<Exit> {
    let request = job::Revert {
        node: arguments.node.clone(),
        change: arguments.change,
        allowed: arguments.loss.allowed(),
        dry_run: arguments.dry_run,
    };
    terminal.report(session, || {
        let answer = job::run(session, &request);
        let mut text = terminal.after_change(String::new(), &answer);
        text.extend(
            answer.result.iter().flat_map(|reverted| &reverted.node).map(changed::remaining_text),
        );
        text += &findings::of_job(&answer.findings, &terminal.locations, terminal.out);
        Report::new(answer.and_then(|reverted| Some(reverted.changed)), text)
    })
}
