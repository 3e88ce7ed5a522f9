//! `export`: prints the keys or jobs of a node in a form that its server takes back.

mod jobs;
mod keys;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{ArgGroup, Args};

use crate::keys::{Error, Selection, State};
use crate::store::servers::{listed, names};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::{LiveArgs, OutputFormat, StoreArgs};
use crate::ui::keys::{MomentArgs, SpellingArgs, for_keys};
use crate::ui::location;
use crate::ui::quote::new_path;
use crate::ui::remedy::beside;
use crate::ui::report::output::make_stdout_private;
use crate::ui::report::{Exit, words};
use crate::ui::session::Session;
use crate::ui::step::Step;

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

fn entries(session: &Session, arguments: &Export, shape: &str) -> Step {
    let inspect = session.context(&arguments.node).on_path("inspect");
    Step::both("to print the entries of the log", format!("{inspect} --entries {shape}"))
}

pub fn run(session: &Session, arguments: &Export) -> Result<Exit> {
    session.flags.output.refuse_stream("export").map_err(|failure| {
        failure.hints(match session.flags.output.format {
            Some(OutputFormat::Csv) => Some(entries(session, arguments, "--output csv")),
            Some(OutputFormat::Jsonl) => {
                Some(entries(session, arguments, "--payload auto --output jsonl"))
            }
            _ => None,
        })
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
    let request = session.keys_request(&arguments.moment, selection)?;
    let opened = session.open_keys(node, request).map_err(|error| match error {
        Error::OtherServer => unsupported(session, arguments, None),
        error => for_keys(session, node, error),
    })?;
    make_stdout_private();
    match (opened.reader.restore, opened.server.operation.state_machine) {
        (Some(restore), _) => keys::run(session, arguments, &opened, restore),
        (None, Some(machine)) => jobs::run(session, arguments, opened, machine),
        (None, None) => Err(unsupported(session, arguments, arguments.moment.before)),
    }
}

/// `before` is set if the node can be rewound to that entry instead.
fn unsupported(session: &Session, arguments: &Export, before: Option<u64>) -> Box<Failure> {
    let (path, servers) = (&arguments.node, names(&listed(|it| it.operation.is_exported()), "and"));
    let message = format!("{}: raftlog can export only the state of {servers}", words::path(path));
    let copy = before.map(|before| {
        let flags = format!(" --before {before} --out {}", new_path(&beside(path), ".earlier"));
        let say = "to see the earlier state, start the server on a rewound copy of the node";
        Step::both(say, location::command("rewind", path, &flags))
    });
    let entries = entries(session, arguments, "--payload auto --output json");
    Failure::new(Kind::Unsupported, message).hints(copy).hints([entries])
}
