//! `apply`: installs a result that another command has written with `--out`.

use std::path::PathBuf;

use clap::Args;
use raftlog_jobs::change::{Fingerprint, Installation};
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::operations::apply as job;
use raftlog_jobs::session::Session;

use crate::line::consent::LossArgs;
use crate::line::flags::StoreArgs;
use crate::line::shared_flags::{self, Shared};
use crate::terminal::Terminal;
use crate::terminal::report::Report;

#[derive(Debug, Args)]
pub struct Apply {
    /// The new log or data directory; it is only read
    pub result: PathBuf,
    /// The data directory or the log of a stopped server
    pub node: PathBuf,
    /// The fingerprint that was printed with RESULT
    ///
    /// The fingerprint covers the node, the result and the flags that determine where it is
    /// installed. If any of them differs, nothing is changed.
    #[arg(long, value_name = "FINGERPRINT")]
    pub expect: Fingerprint,
    /// Path of the new log, if it is not the usual one for its format
    #[arg(long, value_name = "PATH", hide_short_help = true)]
    pub at: Option<PathBuf>,
    /// Also install FILE, as PATH; may be repeated
    #[arg(long, num_args = 2, value_names = ["FILE", "PATH"], hide_short_help = true)]
    pub also: Vec<PathBuf>,
    /// Also move PATH aside, keeping it with the old files; may be repeated
    #[arg(long, value_name = "PATH", hide_short_help = true)]
    pub set_aside: Vec<PathBuf>,
    /// Copy the old log into DIR first, if the node's disk has no space for both logs
    ///
    /// Only for a log that is a single file. DIR must be on a disk that survives a reboot, because
    /// it temporarily contains the only copy of the log.
    #[arg(long, value_name = "DIR", hide_short_help = true)]
    pub keep_in: Option<PathBuf>,
    #[command(flatten)]
    pub loss: LossArgs,
    #[arg(long, shared = shared_flags::DRY_RUN)]
    pub dry_run: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Apply) -> Result<Exit> {
    let mut installation = Installation::of(&arguments.result);
    installation.at.clone_from(&arguments.at);
    installation.also =
        arguments.also.as_chunks().0.iter().map(|[new, at]| (new.clone(), at.clone())).collect();
    installation.set_aside.clone_from(&arguments.set_aside);
    let request = job::Apply {
        installation,
        node: arguments.node.clone(),
        expect: arguments.expect,
        keep_in: arguments.keep_in.clone(),
        allowed: arguments.loss.allowed(),
        dry_run: arguments.dry_run,
    };
    terminal.report(session, || {
        let answer = job::run(session, &request);
        let text = terminal.after_change(String::new(), &answer);
        let changed = answer.change.as_ref().map(|change| change.changed.clone());
        let mut answer = answer.and_then(|()| None);
        answer.result = changed;
        Report::new(answer, text)
    })
}
