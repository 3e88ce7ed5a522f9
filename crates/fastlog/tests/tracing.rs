//! Tests the events of the feature `tracing`. This is a program of its own, because a subscriber is
//! global.

use std::fmt::{Debug, Write};
use std::path::Path;
use std::sync::{Arc, Mutex};

use raftlog_fastlog::model::{Entry, GroupId, IndexRange, LogId, LogIndex, Term};
use raftlog_fastlog::vfs::sim::{CallNo, Fault, FaultPlan, Profile, SimClock, SimFs};
use raftlog_fastlog::vfs::{OpenMode, Vfs};
use raftlog_fastlog::{AppliedAndSynced, Batch, Error, FastLog, Options, Stepping};
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};

/// A line for each event: its level and its fields.
static LINES: Mutex<Vec<String>> = Mutex::new(Vec::new());

struct Collector;

impl Subscriber for Collector {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target() == "raftlog_fastlog"
    }

    fn event(&self, event: &Event<'_>) {
        let mut line = event.metadata().level().to_string();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            write!(line, " {field}={value:?}").expect("a string");
        });
        LINES.lock().expect("not poisoned").push(line);
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

/// The number of events so far whose line contains all `parts`.
fn count(parts: &[&str]) -> u64 {
    let lines = LINES.lock().expect("not poisoned");
    lines.iter().filter(|line| parts.iter().all(|part| line.contains(part))).count() as u64
}

#[test]
fn a_log_reports_what_happens_to_it() -> Result<(), Error> {
    tracing::subscriber::set_global_default(Collector).expect("the first");
    let fs = Arc::new(SimFs::new(Profile::StrictPosix));
    let options =
        Options { segment_bytes: Some(16 << 10), stepping: Stepping::Caller, ..Options::default() };
    let clock = Arc::new(SimClock::new());
    let open = || FastLog::open_or_create(fs.clone(), clock.clone(), Path::new("/log"), &options);
    let log = open()?;
    assert_eq!(count(&["INFO", "opened the log", "/log", "recovered=false"]), 1);
    let group = log.create_group(&GroupId::Unnamed)?;
    let append = |log: &FastLog, index| {
        let mut batch = Batch::new();
        batch.append(group, &[Entry::command(LogIndex(index), Term(1), &[7; 1000])])?;
        log.write(batch)
    };
    (1..=30).try_for_each(|index| append(&log, index))?;
    assert_eq!(count(&["DEBUG", "began a segment"]), log.counters().segments);
    assert_eq!(count(&["TRACE", "synced", "took="]), log.counters().syncs);

    let (mut batch, index) = (Batch::new(), LogIndex(29));
    batch.compact(group, LogId { index, term: Term(1) }, AppliedAndSynced::through(index));
    log.write(batch)?;
    let segments = format!("segments={}", log.purge()?.segments);
    assert_eq!(count(&["INFO", "purged segments", &segments]), 1);

    append(&log, 31)?;
    let last = log.entries(group, IndexRange::ALL).last().expect("an entry")?.place;
    drop(log);
    let file = fs.open(&last.file, OpenMode::ReadWrite).expect("opens");
    file.write_at(last.offset_bytes + last.len_bytes, b"the start of a frame").expect("written");
    let log = open()?;
    assert_eq!(count(&["WARN", "truncated a torn write"]), 1);
    assert_eq!(count(&["INFO", "opened the log", "recovered=true"]), 1);

    append(&log, 32)?;
    let fault = Fault::SyncFails { read_old: false };
    fs.set_faults(FaultPlan::new().at(CallNo(fs.calls().0 + 1), fault));
    for _ in 0..2 {
        assert!(matches!(append(&log, 33), Err(Error::Poisoned { .. })));
    }
    assert_eq!(count(&["ERROR", "the log is poisoned", "cause="]), 1);
    Ok(())
}
