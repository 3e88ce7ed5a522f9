//! The command that is being answered, from which the commands of hints are derived.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::change::Losses;
use raftlog_model::{Live, Verb};
use raftlog_store::{Found, Recognised};
use raftlog_vfs::Fs;

use crate::advice::{Invocation, Locations, Offer, REDB_FLAGS, Step};
use crate::exit::Exit;

/// The input for building hints: the command, and the path that they are about.
#[derive(Clone)]
pub struct Context {
    /// Shows the files as the command sees them.
    pub fs: Arc<dyn Fs>,
    /// What was recognised at `path`.
    pub found: Option<Found>,
    /// The command as the operator has given it.
    pub asked: Invocation,
    /// Where the logs of its nodes are.
    pub locations: Locations,
    /// The path that the hints are about.
    pub path: PathBuf,
    /// The exit code, if a signal was received.
    pub signal_exit: Option<Exit>,
}

impl Context {
    /// For an error in reading a store that is open.
    pub fn of(self, description: &Recognised) -> Context {
        Context { found: Some(Found::Store(Box::new(description.clone()))), ..self }
    }

    /// The same command once more. `--dry-run` is kept, so that a hint never does more than the operator
    /// has asked for.
    pub fn again(&self) -> Invocation {
        self.asked.clone()
    }

    /// The same command without the flags that have these `names`.
    pub fn without(&self, names: &[&str]) -> Invocation {
        self.again().without(names)
    }

    /// The same command without the flags that name tables and encodings.
    pub(crate) fn without_tables(&self) -> Invocation {
        let of_tables = REDB_FLAGS.into_iter().filter(|flag| *flag != "redb-file-pattern");
        self.without(&Vec::from_iter(of_tables))
    }

    /// The same command with `others` in place of the path. `None` if that is not in it.
    pub(crate) fn with_paths(&self, others: &[&Path]) -> Option<Invocation> {
        self.asked.has_path(&self.path).then(|| self.replacing(&[(&self.path, others)]))
    }

    /// See [`Invocation::replacing`].
    pub fn replacing(&self, changes: &[(&Path, &[&Path])]) -> Invocation {
        self.asked.replacing(changes)
    }

    /// The command that carries out the plan of this dry run.
    pub(crate) fn without_dry_run(&self) -> Invocation {
        let flags: &[&str] =
            if self.is_live_plan() { &["dry-run", "live", "pause"] } else { &["dry-run"] };
        self.without(flags)
    }

    /// [`Context::without_dry_run`], with its condition.
    pub(crate) fn step_after_plan(&self) -> Step {
        let say = self.is_live_plan().then(|| "stop the server, and then run".to_owned());
        Step { say, ..Step::run(self.without_dry_run()) }
    }

    /// The step that repeats a command which was refused for these `losses`.
    pub(crate) fn step_to_accept(&self, losses: Losses) -> Step {
        Step::both(
            "to accept that loss",
            self.again().without_consent().consenting(losses, Offer::Alone),
        )
    }

    /// Whether this is the dry run, beside a running server, of a command that needs a stopped one.
    fn is_live_plan(&self) -> bool {
        self.has("live") && self.asked.verb().live() == Live::InDryRun
    }

    /// Whether the command has the flag with this `name`, in any spelling.
    pub fn has(&self, name: &str) -> bool {
        self.asked.has(name)
    }

    pub(crate) fn is_command(&self, verb: Verb) -> bool {
        self.asked.verb() == verb
    }

    /// Another command that reads the same path in the same way.
    pub fn on_path(&self, verb: Verb) -> Invocation {
        let is_live = verb.live() == Live::Always && self.has("live");
        self.locations.command(verb, &self.path).continued().switch_if(is_live, "live")
    }
}
