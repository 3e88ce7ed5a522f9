//! `export`: prints the keys or jobs of a node in a form that its server takes back.

mod jobs;
mod keys;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{ArgGroup, Args};
use raftlog_jobs::advice::Flag;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::keys::{Selection, State};
use raftlog_jobs::operations::keys as job;
use raftlog_jobs::session::Session;
use raftlog_model::Verb;

use crate::line::flags::{LiveArgs, OutputFormat, StoreArgs};
use crate::line::key_flags::{MomentArgs, SpellingArgs};
use crate::terminal::Terminal;
use crate::terminal::output::make_stdout_private;

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("selection").args(["prefix", "key", "namespace"]).multiple(true))]
pub struct Export {
    /// A data directory, a backup, or a server's own snapshot, store file or snapshot directory
    pub node: PathBuf,
    /// Only the keys that begin with this prefix
    #[arg(long, value_name = "PREFIX", allow_hyphen_values = true)]
    pub prefix: Option<OsString>,
    /// Only this key
    #[arg(long, value_name = "KEY", conflicts_with = "prefix", allow_hyphen_values = true)]
    pub key: Option<OsString>,
    /// Only this Kubernetes namespace and its objects; may be repeated
    #[arg(long, value_name = "NAME")]
    pub namespace: Vec<String>,
    /// Let the script also replace keys that exist, which destroys their current values
    #[arg(long, requires = "selection", requires = "format")]
    pub overwrite: bool,
    #[command(flatten)]
    pub moment: MomentArgs,
    #[command(flatten)]
    pub spelling: SpellingArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

impl Export {
    fn is_script(&self) -> bool {
        self.store.output.format == Some(OutputFormat::Script)
    }

    fn has_selection(&self) -> bool {
        self.prefix.is_some() || self.key.is_some() || !self.namespace.is_empty()
    }
}

fn no_match(state: &State<'_>) -> &'static str {
    if state.has_log() {
        "warning: no key matches; to export deleted keys, pass the index of the deletion to --before\n"
    } else {
        "warning: no key matches\n"
    }
}

pub fn run(session: &Session, terminal: &Terminal, arguments: &Export) -> Result<Exit> {
    terminal.output.refuse_stream(Verb::Export).map_err(|failure| {
        let shape = match terminal.output.format {
            Some(OutputFormat::Csv) => vec![Flag::new("output", "csv")],
            Some(OutputFormat::Jsonl) => {
                vec![Flag::new("payload", "auto"), Flag::new("output", "jsonl")]
            }
            _ => return failure,
        };
        failure.hints([job::step_to_entries(&session.context(&arguments.node), shape)])
    })?;
    if arguments.overwrite && !arguments.is_script() {
        return Err(Failure::new(Kind::Usage, "--overwrite requires --output script"));
    }
    let node = &arguments.node;
    let session = &session.without_pipe(node)?;
    let selection = match (&arguments.key, &arguments.prefix) {
        (Some(key), _) => Selection::Key(arguments.spelling.bytes(key)?),
        (None, prefix) => {
            Selection::Prefix(arguments.spelling.bytes(&prefix.clone().unwrap_or_default())?)
        }
    };
    let request = arguments.moment.request(selection, session, terminal)?;
    let needs_keys = arguments.is_script() || !arguments.namespace.is_empty();
    let (opened, exportable) = job::open_for_export(session, node, request, needs_keys)?;
    make_stdout_private();
    match exportable {
        job::Exportable::Keys(restore) => keys::run(session, terminal, arguments, &opened, restore),
        job::Exportable::Jobs(machine) => jobs::run(session, terminal, arguments, opened, machine),
    }
}
