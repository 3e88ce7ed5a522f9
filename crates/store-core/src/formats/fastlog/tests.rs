//! Writes FastLog directories and reads them back.

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;

use super::*;
use crate::api::{LogSource, OpeningStep, RecordChecksum, RecordScan, RecordStatus, Store};
use crate::new_store::{LogSink, Target};
use raftlog_fastlog::FastLog;
use raftlog_fastlog::Options;
use raftlog_model::{
    AppendInstant, AppendTime, ByteOrder, Candidate, EntryExtra, HardState, LogId, LogIndex,
    SharedBytes, SnapshotNote, StableValue, Term, TimeForm, Vote, Zone,
};
use raftlog_model::{Durability, Entry, GroupId, IndexRange, LogState};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::{Fs, Vfs};

/// An entry whose fields depend on its index, so that a log contains every kind and option.
fn entry(index: u64) -> Entry {
    Entry {
        index: LogIndex(index),
        term: Term(1 + index / 1000),
        kind: EntryKind::ALL[index as usize % EntryKind::ALL.len()],
        kind_code: index.is_multiple_of(2).then_some(index as u32),
        payload: (!index.is_multiple_of(5))
            .then(|| SharedBytes::from(vec![index as u8; index as usize % 999])),
        extra: EntryExtra {
            extensions: index
                .is_multiple_of(7)
                .then(|| SharedBytes::from(vec![1; index as usize % 3])),
            appended_at: AppendTime::At(AppendInstant {
                unix_seconds: index.cast_signed(),
                nanoseconds: 5,
                form: TimeForm::New,
                zone: Zone::East { seconds: 60 },
            }),
            note: SharedBytes::from(vec![3; index as usize % 2]),
        },
    }
}

fn state() -> LogState {
    LogState {
        committed_term: None,
        hard: HardState {
            term: Some(Term(77)),
            vote: Some(Vote { term: Some(Term(76)), candidate: Some(Candidate::Id(3)) }),
            commit: Some(LogIndex(5)),
        },
        stable: [(
            b"CurrentTerm".to_vec(),
            StableValue {
                bytes: SharedBytes::from(vec![0, 0, 0, 0, 0, 0, 0, 77]),
                integer: Some(ByteOrder::Big),
            },
        )]
        .into(),
        compacted: Some(LogId { index: LogIndex(9), term: Term(1) }),
        snapshot: Some(SnapshotNote {
            index: LogIndex(40),
            term: Term(1),
            id: Some("1-40".to_owned()),
            note: SharedBytes::from(vec![1]),
        }),
        bounds: None,
        schema: Some("raft-boltdb".to_owned()),
        note: SharedBytes::from(vec![8]),
    }
}

fn target(dir: &Path) -> Target {
    let replace_partial = false;
    Target::check(Arc::new(OsFs), &dir.join("log.fastlog"), replace_partial).expect("free")
}

/// Writes a log with the entries 10 to 3000 and an empty second group.
fn write_log(dir: &Path) -> PathBuf {
    write_log_up_to(3000, dir)
}

fn write_log_up_to(last: u64, dir: &Path) -> PathBuf {
    let mut sink = Box::new(FastLogSink::create(target(dir), Some(Durability::Mid)).expect("made"));
    sink.begin_group(&GroupId::Unnamed, &state()).expect("begun");
    let entries: Vec<Entry> = (10..=last).map(entry).collect();
    for batch in entries.chunks(700) {
        sink.append(batch).expect("appended");
    }
    sink.begin_group(&GroupId::named("empty"), &LogState::default()).expect("begun");
    sink.seal().expect("sealed").publish().expect("published")
}

#[test]
fn a_store_returns_everything_that_was_written() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = write_log(dir.path());
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let store = FastLogStore::open(&fs, &path).expect("opens");
    assert_eq!(store.opening_findings(), []);
    assert_eq!(store.groups().expect("read"), [GroupId::Unnamed, GroupId::named("empty")]);
    let bounds = IndexRange::new(LogIndex(10), LogIndex(3000));
    assert_eq!(store.state(&GroupId::Unnamed).expect("known"), LogState { bounds, ..state() });
    assert_eq!(store.state(&GroupId::named("empty")).expect("known"), LogState::default());
    let found: Vec<Entry> = store
        .entries(&GroupId::Unnamed, IndexRange::ALL)
        .expect("known")
        .map(|entry| entry.expect("sound").entry)
        .collect();
    assert_eq!(found, (10..=3000).map(entry).collect::<Vec<_>>());
    let heads = store.heads(&GroupId::Unnamed, IndexRange::ALL).expect("known");
    let heads: Vec<_> = heads.map(|head| head.expect("sound").head).collect();
    assert_eq!(heads.len(), found.len());
    for (head, entry) in heads.iter().zip(&found) {
        assert_eq!((head.index, head.term, head.kind), (entry.index, entry.term, entry.kind));
        assert_eq!(head.kind_code, entry.kind_code);
        assert_eq!(head.payload_len_bytes, entry.payload_bytes().len() as u64);
        assert_eq!(head.extensions_len_bytes, entry.extensions_bytes().len() as u64);
    }
    let anchor = store.view.anchor().expect("sound");
    assert!(anchor.clean);
    assert_eq!(anchor.settings.level, Durability::Mid);
}

#[test]
fn every_entry_and_the_last_state_of_a_fresh_store_are_live() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = write_log(dir.path());
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let store = FastLogStore::open(&fs, &path).expect("opens");
    let (mut entries, mut kinds) = (0, Vec::new());
    let scanned = store.scan(&mut |record| {
        // The state is written twice, and the anchor (the settings file) has two slots.
        let is_live = record.status == RecordStatus::Live;
        let is_repeated = record.status == RecordStatus::Superseded && record.entries == 0;
        assert!(is_live || is_repeated, "{record:?}");
        assert_eq!(record.checksum, RecordChecksum::Ok);
        entries += record.entries;
        kinds.extend(is_live.then_some(record.kind));
        ControlFlow::Continue(())
    });
    scanned.expect("scanned");
    assert_eq!(entries, 2991, "the entries 10 to 3000");
    for kind in ["segment header", "sync slot", "group", "hard state", "compaction", "stable key"] {
        assert!(kinds.iter().any(|found| found == kind), "{kind}");
    }
}

#[test]
fn refused_entries_leave_no_target() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut sink = FastLogSink::create(target(dir.path()), None).expect("made");
    sink.begin_group(&GroupId::Unnamed, &LogState::default()).expect("begun");
    sink.append(&[entry(5)]).expect("a log may begin with any index");
    let hole = sink.append(&[entry(7)]);
    assert!(matches!(hole, Err(StoreError::Refused { .. })));
    let second = sink.begin_group(&GroupId::Unnamed, &LogState::default());
    assert!(
        matches!(second, Err(StoreError::Refused { .. })),
        "groups must be written in ascending order, so the same group cannot begin twice"
    );
    drop(sink);
    assert_eq!(OsFs.list(dir.path()).expect("listed"), Vec::<PathBuf>::new());
}

#[test]
fn a_locked_store_reports_the_lock_holder_and_a_reader_keeps_writers_out() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("log");
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let options = Options::default();
    let open = || {
        let clock = Arc::new(OsClock);
        FastLog::open_or_create(Arc::new(OsFs), clock, &path, &options)
    };
    let log = open().expect("created");
    match FastLogStore::open(&fs, &path) {
        Err(StoreError::Locked { holder, .. }) => {
            assert_eq!(holder.pid, Some(std::process::id()));
        }
        other => panic!("{:?}", other.err()),
    }
    assert!(matches!(open(), Err(Error::Locked { .. })));
    drop(log);
    let store = FastLogStore::open(&fs, &path).expect("free");
    assert!(matches!(open(), Err(Error::Locked { .. })));
    drop(store);
    open().expect("free").close().expect("closed");
}

#[test]
fn opening_a_store_reports_progress_and_can_be_stopped() {
    let dir = tempfile::tempdir().expect("a directory");
    // FastLog writes about 1 MiB at a time, and opening reports progress once per such chunk.
    let path = write_log_up_to(12_000, dir.path());
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    for live in [false, true] {
        let mut steps = Vec::new();
        let watch = &mut |step: OpeningStep| {
            steps.push((step.done_bytes, step.total_bytes));
            ControlFlow::Continue(())
        };
        let store = FastLogStore::open_watched(&fs, &path, live, watch).expect("opens");
        let size: u64 = store.files().iter().map(|file| file.size_bytes).sum();
        assert!(steps.len() > 1 && steps.is_sorted(), "{steps:?}");
        assert!(steps.iter().all(|(done, total)| done <= total && *total == size), "{steps:?}");
        drop(store);
        let mut calls = 0;
        let stop = &mut |_: OpeningStep| {
            calls += 1;
            ControlFlow::Break(())
        };
        let stopped = FastLogStore::open_watched(&fs, &path, live, stop);
        assert!(matches!(stopped, Err(StoreError::Stopped)));
        assert_eq!(calls, 1);
    }
}
