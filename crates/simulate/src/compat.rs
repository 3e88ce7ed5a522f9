//! Deprecated aliases of renamed methods, kept so that code written for earlier releases compiles.

use std::time::Duration;

use crate::oracle::{History, ModePromise, Model, OpNumber, Promises, State};
use crate::{Shape, ShapeText, Stop};

impl ShapeText {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `applied_to`")]
    pub fn over(self, shape: Shape) -> Shape {
        self.applied_to(shape)
    }
}

impl History {
    #[doc(hidden)]
    pub fn take_back_unanswered(&mut self) -> usize {
        self.take_back_unanswered_after(crate::oracle::OpNumber(0))
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `promises`")]
    pub fn standing(&self, now: Duration) -> (Promises, Promises) {
        self.promises(now)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `record_reported_durable`")]
    pub fn called_durable(&mut self, op: OpNumber) {
        self.record_reported_durable(op)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `last_count_with_digest`")]
    pub fn fitting(&self, digest: u128, min: OpNumber, max: OpNumber) -> Option<OpNumber> {
        self.last_count_with_digest(digest, min, max)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `has_digest_after`")]
    pub fn is_after(&self, op: OpNumber, digest: u128) -> bool {
        self.has_digest_after(op, digest)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `starting_with`")]
    pub fn from_here(mode_promise: ModePromise, initial: Model) -> History {
        Self::starting_with(mode_promise, initial)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `intact_prefix`")]
    pub fn intact(&self, promises: &Promises, found: &State) -> OpNumber {
        self.intact_prefix(promises, found)
    }
}

impl Stop {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_requested`")]
    pub fn is_asked(&self) -> bool {
        self.is_requested()
    }
}

pub(crate) mod root {
    pub use crate::{
        FileTree as Picture, JobPaths as About, copy_file_tree as picture,
        cut_power_at_every_moment as cut_everywhere, measure_disk as measured, save_image as keep,
    };
}

pub(crate) mod oracle {
    pub use crate::oracle::{
        AckStage as Waits, FailedCheck as Wrong, GroupContents as Held, ModePromise as Row,
        Promises as Standing, promise_of as row,
    };
}

pub(crate) mod process {
    pub use crate::process::ChildMessage as Told;
}

/// The value of [`Finding::command`](crate::Finding::command), which released programs read.
pub(crate) fn replay_command(case: &crate::Case, mode: &str, flags: &str) -> String {
    format!("raftlog simulate --replay {case} {mode}{flags}")
}
