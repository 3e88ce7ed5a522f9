//! Progress of long jobs, and a way to stop them.

use std::cell::RefCell;
use std::ops::ControlFlow;

/// What a job is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Phase {
    /// Opening a store. For some formats this reads the whole store.
    Opening,
    /// Reading entries or files.
    Reading,
    /// Checking entries, and the files that contain them.
    Verifying,
    /// Writing a target.
    Copying,
    /// Comparing two stores, or a target with its source.
    Comparing,
    /// Writing an archive.
    Packing,
    /// Reading an archive back.
    ReadingBack,
    /// Writing files out of an archive.
    Unpacking,
    /// Measuring.
    Measuring,
    /// Recovering and checking the disk contents that a crash may leave. This phase counts disk
    /// images, not entries.
    Simulating,
    /// Killing processes while they write. This phase counts processes, not entries.
    Killing,
}

impl Phase {
    /// The name of this phase's unit of work, in singular and plural.
    pub fn units(self) -> (&'static str, &'static str) {
        match self {
            Phase::Simulating => ("disk state", "disk states"),
            Phase::Measuring => ("measurement", "measurements"),
            Phase::Killing => ("process", "processes"),
            _ => ("entry", "entries"),
        }
    }

    /// Whether `bytes` in the events of this phase is really a number of bytes. A simulation uses
    /// the field for its progress instead: its work is divided into parts, and each completed part
    /// adds 1000.
    pub fn counts_bytes(self) -> bool {
        self != Phase::Simulating
    }

    /// The first word of a progress line.
    pub fn as_str(self) -> &'static str {
        match self {
            Phase::Opening => "opening",
            Phase::Reading => "reading",
            Phase::Verifying => "verifying",
            Phase::Copying => "copying",
            Phase::Comparing => "comparing",
            Phase::Packing => "packing",
            Phase::ReadingBack => "reading back",
            Phase::Unpacking => "unpacking",
            Phase::Measuring => "measuring",
            Phase::Simulating => "simulating",
            Phase::Killing => "killing",
        }
    }
}

/// An event of a job. Amounts are totals since the phase began.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A phase begins.
    Started {
        /// Which phase.
        phase: Phase,
        /// Total number of bytes to process, if known.
        total_bytes: Option<u64>,
        /// Total number of entries to process, if known.
        total_entries: Option<u64>,
    },
    /// Some work was done. This is sent periodically, not for every entry.
    Advanced {
        /// Which phase.
        phase: Phase,
        /// Bytes handled so far.
        bytes: u64,
        /// Entries handled so far.
        entries: u64,
    },
    /// A phase ended.
    Finished {
        /// Which phase.
        phase: Phase,
    },
    /// Something that the operator should know while the job is running.
    Noted {
        /// The message, in one line.
        message: String,
    },
}

/// Receives the events of a job, and can cancel the job.
pub trait Observer {
    /// Receives an event. `Break` stops the job, which then removes its incomplete files.
    fn on(&mut self, event: &Event) -> ControlFlow<()>;
}

/// Lets a job and its caller share one observer.
impl<O: Observer> Observer for &RefCell<O> {
    fn on(&mut self, event: &Event) -> ControlFlow<()> {
        self.borrow_mut().on(event)
    }
}

/// An observer that does nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unobserved;

impl Observer for Unobserved {
    fn on(&mut self, _event: &Event) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }
}

/// Counts the work of a phase, and reports it to an observer from time to time.
#[derive(Debug)]
#[doc(hidden)]
pub struct Meter {
    phase: Phase,
    bytes: u64,
    entries: u64,
    reported_bytes: u64,
    reported_entries: u64,
}

impl Meter {
    /// Number of entries after which the work is reported.
    const ENTRIES_STEP: u64 = 4_096;
    /// Number of bytes after which the work is reported, even if there are few entries.
    const BYTES_STEP: u64 = 1 << 20;

    /// Begins a phase.
    ///
    /// # Errors
    /// [`Stopped`] when the observer wants the job to stop.
    pub fn start(
        phase: Phase,
        total_bytes: Option<u64>,
        total_entries: Option<EntryCount>,
        observer: &mut dyn Observer,
    ) -> Result<Meter, Stopped> {
        let total_entries = total_entries.map(|EntryCount(count)| count);
        send(observer, &Event::Started { phase, total_bytes, total_entries })?;
        Ok(Meter { phase, bytes: 0, entries: 0, reported_bytes: 0, reported_entries: 0 })
    }

    /// Runs `work` as a phase. `work` gets a callback, which it calls with the number of bytes
    /// handled so far. If the callback returns `Break`, `work` must end early.
    ///
    /// # Errors
    /// [`Stopped`] when the observer wants the job to stop.
    pub fn over<T>(
        phase: Phase,
        total_bytes: u64,
        observer: &mut dyn Observer,
        work: impl FnOnce(&mut dyn FnMut(u64) -> ControlFlow<()>) -> T,
    ) -> Result<T, Stopped> {
        let mut meter = Meter::start(phase, Some(total_bytes), None, observer)?;
        let mut stopped = Ok(());
        let done = work(&mut |bytes| {
            stopped = meter.reached(bytes, observer);
            match stopped {
                Ok(()) => ControlFlow::Continue(()),
                Err(Stopped) => ControlFlow::Break(()),
            }
        });
        stopped?;
        meter.finish(observer)?;
        Ok(done)
    }

    /// Counts one entry of `bytes` bytes.
    ///
    /// # Errors
    /// [`Stopped`] when the observer wants the job to stop.
    #[inline]
    pub fn entry(&mut self, bytes: u64, observer: &mut dyn Observer) -> Result<(), Stopped> {
        self.entries(EntryCount(1), bytes, observer)
    }

    /// Counts several entries with a total of `bytes` bytes.
    ///
    /// # Errors
    /// [`Stopped`] when the observer wants the job to stop.
    #[inline]
    pub fn entries(
        &mut self,
        entries: EntryCount,
        bytes: u64,
        observer: &mut dyn Observer,
    ) -> Result<(), Stopped> {
        self.bytes = self.bytes.saturating_add(bytes);
        self.entries = self.entries.saturating_add(entries.0);
        let unreported = (self.bytes - self.reported_bytes, self.entries - self.reported_entries);
        if unreported.0 < Self::BYTES_STEP && unreported.1 < Self::ENTRIES_STEP {
            return Ok(());
        }
        self.report(observer)
    }

    /// Sets the bytes handled so far, in a phase that counts no entries.
    ///
    /// # Errors
    /// [`Stopped`] when the observer wants the job to stop.
    pub fn reached(&mut self, bytes: u64, observer: &mut dyn Observer) -> Result<(), Stopped> {
        self.bytes = bytes;
        // A job that rereads its files restarts at 0, so the number may go down.
        if bytes.abs_diff(self.reported_bytes) < Self::BYTES_STEP {
            return Ok(());
        }
        self.report(observer)
    }

    /// Reports immediately. Call this when the job is about to wait for more data.
    ///
    /// # Errors
    /// [`Stopped`] when the observer wants the job to stop.
    pub fn report_now(&mut self, observer: &mut dyn Observer) -> Result<(), Stopped> {
        self.report(observer)
    }

    /// Reports the final totals, and ends the phase.
    ///
    /// # Errors
    /// [`Stopped`] when the observer wants the job to stop.
    pub fn finish(mut self, observer: &mut dyn Observer) -> Result<(), Stopped> {
        self.report(observer)?;
        send(observer, &Event::Finished { phase: self.phase })
    }

    fn report(&mut self, observer: &mut dyn Observer) -> Result<(), Stopped> {
        (self.reported_bytes, self.reported_entries) = (self.bytes, self.entries);
        let (phase, bytes, entries) = (self.phase, self.bytes, self.entries);
        send(observer, &Event::Advanced { phase, bytes, entries })
    }
}

/// A number of entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct EntryCount(pub u64);

/// The observer wants the job to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Stopped;

fn send(observer: &mut dyn Observer, event: &Event) -> Result<(), Stopped> {
    match observer.on(event) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(()) => Err(Stopped),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Keeps all events. Stops the job once it has received more than `events_max` of them.
    struct Listener {
        events: Vec<Event>,
        events_max: usize,
    }

    impl Observer for Listener {
        fn on(&mut self, event: &Event) -> ControlFlow<()> {
            self.events.push(event.clone());
            if self.events.len() > self.events_max {
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        }
    }

    #[test]
    fn a_meter_reports_per_batch_and_ends_with_the_totals() {
        let mut listener = Listener { events: Vec::new(), events_max: usize::MAX };
        let mut meter = Meter::start(Phase::Reading, None, Some(EntryCount(10_000)), &mut listener)
            .expect("go");
        for _ in 0..10_000 {
            meter.entry(1, &mut listener).expect("go");
        }
        meter.finish(&mut listener).expect("go");
        let entries: Vec<u64> = listener
            .events
            .iter()
            .filter_map(|event| match event {
                Event::Advanced { entries, .. } => Some(*entries),
                _ => None,
            })
            .collect();
        assert_eq!(entries, [4_096, 8_192, 10_000]);
        assert_eq!(listener.events.last(), Some(&Event::Finished { phase: Phase::Reading }));
    }

    #[test]
    fn a_job_that_reads_its_files_again_can_still_be_stopped() {
        let mut listener = Listener { events: Vec::new(), events_max: 2 };
        let mut meter = Meter::start(Phase::Opening, None, None, &mut listener).expect("go");
        meter.reached(10 << 20, &mut listener).expect("go");
        assert_eq!(meter.reached(1 << 20, &mut listener), Err(Stopped));
    }

    #[test]
    fn large_entries_trigger_a_report_and_the_observer_can_stop_the_job() {
        let mut listener = Listener { events: Vec::new(), events_max: 2 };
        let mut meter = Meter::start(Phase::Copying, None, None, &mut listener).expect("go");
        assert_eq!(meter.entry(1 << 20, &mut listener), Ok(()));
        assert_eq!(meter.entry(1, &mut listener), Ok(()));
        assert_eq!(meter.entry(1 << 20, &mut listener), Err(Stopped));
        assert_eq!(listener.events.len(), 3);
    }

    #[test]
    fn small_steps_are_reported_only_once_per_mebibyte() {
        let mut listener = Listener { events: Vec::new(), events_max: usize::MAX };
        let mut meter = Meter::start(Phase::Verifying, None, None, &mut listener).expect("go");
        for page in 1..=512 {
            meter.reached(page * 4_096, &mut listener).expect("go");
        }
        meter.finish(&mut listener).expect("go");
        // The beginning, one event for each MiB, the totals and the end.
        assert_eq!(listener.events.len(), 1 + 2 + 1 + 1);
    }
}
