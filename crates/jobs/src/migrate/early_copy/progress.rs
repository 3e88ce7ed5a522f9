//! Reports a step of the plan as copying, once that step has begun to write the target.

use std::cell::Cell;
use std::ops::ControlFlow;
use std::rc::Rc;

use raftlog_model::event::{Event, Observer, Phase};

pub(super) struct ShownAsCopying<'o> {
    observer: &'o mut dyn Observer,
    /// How many entries the current step has written to the target.
    written_entries: Rc<Cell<u64>>,
    /// The event with which copying would start in the current step; `None` once it has started.
    start: Option<Event>,
}

impl<'o> ShownAsCopying<'o> {
    pub(super) fn new(observer: &'o mut dyn Observer, written_entries: Rc<Cell<u64>>) -> Self {
        ShownAsCopying { observer, written_entries, start: None }
    }
}

impl Observer for ShownAsCopying<'_> {
    fn on(&mut self, event: &Event) -> ControlFlow<()> {
        let is_copying = self.start.is_none();
        match *event {
            Event::Started { total_bytes, total_entries, .. } => {
                self.written_entries.set(0);
                self.start =
                    Some(Event::Started { phase: Phase::Copying, total_bytes, total_entries });
                self.observer.on(event)
            }
            Event::Advanced { bytes, entries, .. } if is_copying => {
                // The check of the files counts only bytes.
                let entries = entries.max(self.written_entries.get());
                self.observer.on(&Event::Advanced { phase: Phase::Copying, bytes, entries })
            }
            Event::Finished { .. } if is_copying => {
                self.observer.on(&Event::Finished { phase: Phase::Copying })
            }
            Event::Advanced { phase, .. } => {
                self.observer.on(event)?;
                if self.written_entries.get() > 0
                    && let Some(start) = self.start.take()
                {
                    self.observer.on(&Event::Finished { phase })?;
                    self.observer.on(&start)?;
                }
                ControlFlow::Continue(())
            }
            Event::Finished { .. } | Event::Noted { .. } => self.observer.on(event),
        }
    }
}
