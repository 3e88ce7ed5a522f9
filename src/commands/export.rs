//! `export`: prints the keys or jobs of a node in a form that its server takes back.

mod jobs;
mod keys;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{ArgGroup, Args};

use crate::keys::{Error, Selection};
use crate::store::Found;
use crate::store::Level;
use crate::store::open::recognise;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::{LiveArgs, OutputFormat, StoreArgs};
use crate::ui::keys::{MomentArgs, SpellingArgs, for_keys};
use crate::ui::report::Exit;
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

    /// Whether it has a flag that only keys can obey.
    fn is_for_keys(&self) -> bool {
        let selects = self.prefix.is_some() || self.key.is_some() || !self.namespace.is_empty();
        selects || self.is_script() || self.moment.until.is_some() || !self.moment.base.is_empty()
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
    // Jobs are also saved from a log that is too damaged to open, so they have a reader of their own.
    let has_jobs = matches!(recognise(&session.fs, node, &session.open_options()), Ok(Found::Store(found))
        if found.server().is_some_and(|it| it.operation.state_machine.is_some()));
    if has_jobs {
        return jobs::run(session, arguments);
    }
    let session = &session.without_pipe(node)?;
    let selection = match (&arguments.key, &arguments.prefix) {
        (Some(key), _) => Selection::Key(arguments.spelling.bytes(key)?),
        (None, prefix) => {
            Selection::Prefix(arguments.spelling.bytes(&prefix.clone().unwrap_or_default())?)
        }
    };
    let request = session.keys_request(&arguments.moment, selection, Level::Full)?;
    match session.open_keys(node, request) {
        Ok(opened) => match opened.reader.restore {
            Some(restore) => keys::run(session, arguments, &opened, restore),
            None => {
                drop(opened);
                jobs::run(session, arguments)
            }
        },
        Err(Error::OtherServer) => jobs::run(session, arguments),
        // Damage may have hidden that it is a log of jobs.
        Err(error) if !arguments.is_for_keys() && !error.is_locked() => {
            jobs::run(session, arguments).map_err(|_| for_keys(session, node, error))
        }
        Err(error) => Err(for_keys(session, node, error)),
    }
}
