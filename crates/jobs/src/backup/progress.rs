//! Progress reporting for backups, restores and archive verification.

use raftlog_model::event::{Event, Observer, Phase};

use crate::backup::Error;

/// Reports the progress of one phase to the observer, which may stop the job.
pub(super) struct Progress<'o> {
    observer: &'o mut dyn Observer,
    phase: Phase,
    done_bytes: u64,
    has_begun: bool,
}

impl<'o> Progress<'o> {
    /// Reports nothing until [`Progress::begin`] is called.
    pub fn new(observer: &'o mut dyn Observer, phase: Phase) -> Progress<'o> {
        Progress { observer, phase, done_bytes: 0, has_begun: false }
    }

    /// Begins the phase, if it has not begun yet. `total_bytes` is the number of bytes to process,
    /// if it is known.
    pub fn begin(&mut self, total_bytes: Option<u64>) -> Result<(), Error> {
        if self.has_begun {
            return Ok(());
        }
        self.has_begun = true;
        self.report(&Event::Started { phase: self.phase, total_bytes, total_entries: None })
    }

    /// Adds `bytes` to the amount processed and reports it. Does nothing before the phase begins.
    pub fn advance(&mut self, bytes: u64) -> Result<(), Error> {
        if !self.has_begun {
            return Ok(());
        }
        self.done_bytes += bytes;
        self.report(&Event::Advanced { phase: self.phase, bytes: self.done_bytes, entries: 0 })
    }

    /// Ends the phase, if it has begun.
    pub fn finish(mut self) -> Result<(), Error> {
        if !self.has_begun {
            return Ok(());
        }
        self.report(&Event::Finished { phase: self.phase })
    }

    fn report(&mut self, event: &Event) -> Result<(), Error> {
        if self.observer.on(event).is_break() { Err(Error::Cancelled) } else { Ok(()) }
    }
}
