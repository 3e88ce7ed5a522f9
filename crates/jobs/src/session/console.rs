//! How a job reaches the operator while it runs.

use std::ops::ControlFlow;
use std::path::Path;

use raftlog_model::event::{Event, Observer, Unobserved};
use raftlog_vfs::Clock;
use raftlog_vfs::os::OsClock;

use crate::advice::{Invocation, Step};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Source;

/// The operator's side of a [`Session`].
pub trait Console: Send + Sync {
    /// Receives the progress of one phase of a job, and may stop it.
    fn observer(&self) -> Box<dyn Observer>;

    /// The exit code of the signal that asks the job to stop, if one has arrived.
    fn signal_exit(&self) -> Option<Exit>;

    /// Receives something that cannot wait for the end of the job.
    fn notify(&self, notice: Notice<'_>);

    /// Whether the `unfinished` target of an interrupted run may be replaced.
    fn may_replace(&self, unfinished: &Path) -> bool;

    /// The text that a journal keeps of `request`. Only a request with the same text finishes an interrupted
    /// change by itself.
    fn identify(&self, request: &Invocation) -> String;
}

/// Something that a job says before it ends.
#[derive(Clone, Copy)]
pub enum Notice<'n> {
    /// A sentence that a quiet run can do without.
    Note(&'n str),
    /// A step that even a quiet run must show.
    Reminder(&'n Step),
    /// A source, with the evidence for its format.
    Recognised(&'n Source),
    /// A reason for which later commands will refuse the node. It does not stop this one.
    Warning(&'n Failure),
}

/// The console of a program that shows nothing, and answers every question with no.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unattended;

impl Console for Unattended {
    fn observer(&self) -> Box<dyn Observer> {
        Box::new(Unobserved)
    }

    fn signal_exit(&self) -> Option<Exit> {
        None
    }

    fn notify(&self, _: Notice<'_>) {}

    fn may_replace(&self, _: &Path) -> bool {
        false
    }

    /// Nothing ties `request` to the arguments of the job, so no call may pass for the repetition of
    /// another. An interrupted change is finished by `repair` in place.
    fn identify(&self, _: &Invocation) -> String {
        format!("a call of process {} at {:?}", std::process::id(), OsClock.wall())
    }
}

/// The observer of one phase of a job.
pub struct Watch(pub(super) Box<dyn Observer>);

impl Observer for Watch {
    fn on(&mut self, event: &Event) -> ControlFlow<()> {
        self.0.on(event)
    }
}
