//! What all commands share to show their results: colours, tables, progress, findings, steps and the JSON envelope.
//! Nothing here reads a log, or decides what to do.

pub mod causes;
mod change;
pub mod changed;
pub mod console;
pub mod durability;
pub mod envelope;
pub mod escapes;
pub mod failures;
pub mod findings;
pub mod html;
pub mod interruption;
pub mod json_array;
pub mod json_steps;
pub mod keys;
pub mod optimisation;
pub mod output;
pub mod progress;
pub mod report;
pub mod start;
pub mod status;
pub mod steps;
pub mod style;
pub mod table;
pub mod wrapping;

use std::sync::Arc;
use std::time::Duration;

use raftlog_jobs::advice::{Invocation, Locations};
use raftlog_jobs::session::Session;
use raftlog_vfs::Clock;
use raftlog_vfs::os::OsClock;

use crate::line::flags::{MessageArgs, OutputArgs};
use crate::terminal::interruption::Interruption;
use crate::terminal::style::{Color, Paint};

/// Where a command prints, and how.
#[derive(Clone)]
pub struct Terminal {
    /// Colours and width for standard output.
    pub out: Paint,
    /// Colours and width for standard error.
    pub err: Paint,
    pub output: OutputArgs,
    pub messages: MessageArgs,
    pub interruption: Interruption,
    /// For the commands in the steps below findings.
    pub locations: Locations,
    started: Duration,
}

impl Terminal {
    pub fn new(color: Color) -> Terminal {
        Terminal {
            out: Paint::of(style::Stream::Stdout, color),
            err: Paint::of(style::Stream::Stderr, color),
            output: OutputArgs::default(),
            messages: MessageArgs::default(),
            interruption: Interruption::default(),
            locations: Locations::default(),
            started: OsClock.monotonic(),
        }
    }

    pub fn with_flags(&self, output: OutputArgs, messages: MessageArgs) -> Terminal {
        let (out, err) = (self.out.verbose(messages.verbose), self.err.verbose(messages.verbose));
        Terminal { out, err, output, messages, ..self.clone() }
    }

    /// The terminal for the answer of another `session`.
    pub fn for_session(&self, session: &Session) -> Terminal {
        Terminal { locations: session.locations.clone(), ..self.clone() }
    }

    /// A session for the command `asked` that reports to this terminal.
    pub fn session(&self, asked: Invocation) -> Session {
        Session::new(asked, Arc::new(self.clone()))
    }

    /// Whether the result is the short text, which has no steps below its findings.
    pub fn is_brief_text(&self) -> bool {
        self.out.is_brief && !self.output.is_json()
    }

    pub fn elapsed_ms(&self) -> u64 {
        let elapsed = OsClock.monotonic().saturating_sub(self.started);
        u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
    }
}
