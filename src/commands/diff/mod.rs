//! `diff`: compares two stores, and suggests the commands that show their first difference.

pub mod text;

use std::path::PathBuf;

use clap::Args;
use clap::builder::StringValueParser;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::Result;
use raftlog_jobs::operations::diff as job;
use raftlog_jobs::session::Session;
use raftlog_model::Selection;

use crate::line::flags::{GroupArgs, LiveArgs, ReadingArgs, StoreArgs};
use crate::line::range;
use crate::line::shared_flags::{self, Shared};
use crate::line::suggested::Suggested;
use crate::terminal::Terminal;
use crate::terminal::report::Report;

#[derive(Debug, Args)]
pub struct Diff {
    /// First store or backup
    pub a: PathBuf,
    /// Second store or backup
    pub b: PathBuf,
    #[command(flatten)]
    pub group: GroupArgs,
    #[arg(long, shared = shared_flags::INDEX, value_parser = range::range)]
    pub index: Option<Selection>,
    /// Ignore these fields: term, kind, payload, extensions, appended-at, snapshot, state,
    /// state:KEY
    #[arg(long, value_name = "FIELD", value_delimiter = ',')]
    #[arg(value_parser = any_field(), hide_possible_values = true)]
    #[arg(value_hint = clap::ValueHint::Other)]
    pub ignore: Vec<String>,
    /// Show the values of a state key that differs, which may be secret
    #[arg(long)]
    pub state: bool,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub reading: ReadingArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

/// The job checks the names.
fn any_field() -> Suggested<StringValueParser> {
    let words =
        || vec!["term", "kind", "payload", "extensions", "appended-at", "snapshot", "state"];
    Suggested { parser: StringValueParser::new(), words }
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Diff) -> Result<Exit> {
    let request = job::Diff {
        a: arguments.a.clone(),
        b: arguments.b.clone(),
        open: arguments.reading.options(session),
        group: arguments.group.chosen(),
        index: arguments.index,
        ignore: arguments.ignore.clone(),
        state: arguments.state,
    };
    terminal.report(session, || {
        let answer = job::run(session, &request);
        let text =
            answer.result.iter().map(|diffed| result_text(diffed, &request, terminal)).collect();
        Report::new(answer.and_then(|diffed| Some(diffed.difference)), text)
    })
}

fn result_text(diffed: &job::Diffed, request: &job::Diff, terminal: &Terminal) -> String {
    let job::Diffed { difference, unused_fields, findings, .. } = diffed;
    let [name_a, name_b] = [&request.a, &request.b].map(|path| path.to_string_lossy());
    let mut text = text::text(
        &name_a,
        &name_b,
        difference,
        unused_fields,
        findings,
        &terminal.locations,
        terminal.out,
    );
    if diffed.has_withdrawn_grant {
        text += &format!("note: {}\n", job::WITHDRAWN_GRANT);
    }
    if let Some(start) = diffed.start {
        text += &format!("not compared: the entries before {start}, which a snapshot covers\n");
    }
    text
}
