//! `summary`: prints what `compare` and `recover` need to know of a node.

use std::path::PathBuf;

use clap::Args;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::operations::summary as job;
use raftlog_jobs::session::Session;
use raftlog_jobs::words;
use raftlog_model::Verb;

use crate::line::flags::{LiveArgs, StoreArgs};
use crate::terminal::escapes::escaped_json;
use crate::terminal::findings::counts;
use crate::terminal::output::tell;
use crate::terminal::report::write_out;
use crate::terminal::{Terminal, steps};

#[derive(Debug, Args)]
pub struct Summary {
    /// A data directory, a store or a backup
    pub path: PathBuf,
    /// The name of this machine in the steps of compare and recover [default: its host name]
    #[arg(long, value_name = "NAME")]
    pub host: Option<String>,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Summary) -> Result<Exit> {
    terminal.output.refuse_stream(Verb::Summary)?;
    let job::Summarised { summary, trouble } =
        job::run(session, &arguments.path, arguments.host.clone())?;
    let written = write_out(&escaped_json(summary.to_json()));
    let Some((trouble, step)) = trouble else { return Ok(terminal.exit_after(written, Exit::Ok)) };
    let trouble = match trouble {
        job::Trouble::Findings(findings) => counts(&findings).unwrap_or_default(),
        job::Trouble::Unopened(why) => words::escaped_except_backslashes(&why),
    };
    let next = steps::lines(&step, "next:", terminal.err);
    tell(
        &terminal.err.folded(&format!(
            "the summary is complete, but the node has problems: {trouble}\n{next}"
        )),
    );
    Ok(terminal.exit_after(written, Exit::Warnings))
}
