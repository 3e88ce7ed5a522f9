//! Checks that reading a log produces the same result with and without read-ahead threads.

use std::path::Path;

use super::*;
use crate::files::anchor::AnchorSlots;
use crate::format::Sequence;
use crate::replay::walk::{Walk, WalkedSegment};
use crate::tables::index::Span;
use crate::{AppliedAndSynced, Batch, FastLog, Options, Stepping};
use raftlog_model::{
    Entry, EntryExtra, EntryKind, FaultKind, GroupId, HardState, LogId, LogIndex, LogState,
    SharedBytes, Term,
};
use raftlog_vfs::OpenMode;
use raftlog_vfs::sim::{Damage, Disk, Profile, SimClock, SimFs};

const DIR: &str = "/log";

fn entry(index: u64, term: u64, len: usize) -> Entry {
    Entry {
        index: LogIndex(index),
        term: Term(term),
        kind: if index.is_multiple_of(50) { EntryKind::Noop } else { EntryKind::Command },
        kind_code: index.is_multiple_of(3).then_some(7),
        payload: Some(SharedBytes::from(vec![index as u8; len])),
        extra: EntryExtra::default(),
    }
}

/// A disk with a log of three groups in segments of 64 KiB. It contains single entries, long
/// batches of many frames, replaced entries, truncations, compactions and a purge. If the log is
/// not closed, only its last frame shows how far it was synced.
fn busy_log(close: bool) -> Disk {
    let fs = SimFs::new(Profile::StrictPosix);
    let clock = Arc::new(SimClock::new());
    let options =
        Options { segment_bytes: Some(64 << 10), stepping: Stepping::Caller, ..Options::default() };
    let log = FastLog::create(Arc::new(fs.clone()), clock, Path::new(DIR), &options).expect("made");
    let groups = ["a", "b", "c"].map(|name| log.create_group(&GroupId::named(name)).expect("new"));
    let [a, b, c] = groups;
    let write = |fill: &dyn Fn(&mut Batch)| {
        let mut batch = Batch::new();
        fill(&mut batch);
        log.write(batch).expect("written");
    };
    for round in 0..40u64 {
        let first = round * 20 + 1;
        let many: Vec<Entry> =
            (first..first + 20).map(|index| entry(index, 1 + round, 90)).collect();
        write(&|batch| batch.append(a, &many).expect("fits"));
        for index in first..first + 5 {
            write(&|batch| batch.append(b, &[entry(index, 2 + round, 700)]).expect("fits"));
        }
        // The next batch replaces the last of these entries. In every other round, a truncation
        // removes that entry first.
        if round.is_multiple_of(2) {
            write(&|batch| batch.truncate(b, LogIndex(first + 4)));
        }
        let rest: Vec<Entry> = (first + 4..first + 20).map(|i| entry(i, 3 + round, 40)).collect();
        write(&|batch| {
            batch.append(b, &rest).expect("fits");
            let hard = HardState { term: Some(Term(3 + round)), ..HardState::default() };
            batch.hard_state(b, &hard).expect("fits");
        });
        if round == 10 {
            let large: Vec<Entry> = (1..=3).map(|index| entry(index, 1, 200 << 10)).collect();
            write(&|batch| batch.append(c, &large).expect("fits"));
        }
        if round == 20 {
            let through = LogId { index: LogIndex(300), term: Term(15) };
            write(&|batch| batch.compact(a, through, AppliedAndSynced::through(LogIndex(300))));
            let through = LogId { index: LogIndex(300), term: Term(17) };
            write(&|batch| batch.compact(b, through, AppliedAndSynced::through(LogIndex(300))));
            let through = LogId { index: LogIndex(3), term: Term(1) };
            write(&|batch| batch.compact(c, through, AppliedAndSynced::through(LogIndex(3))));
            assert!(log.purge().expect("purged").segments > 2);
        }
    }
    if close {
        log.close().expect("closed");
    }
    fs.disk()
}

#[derive(Debug, PartialEq)]
struct WalkResult {
    stop: Option<(Option<FramePlace>, FaultKind, bool)>,
    head: ChainHead,
    sync_point: Sequence,
    /// Number of frames, and their total size in bytes.
    frames: (u64, u64),
    /// Each segment with its end and the counter of its newest sync slot.
    walked: Vec<(SegmentNo, u64, u64)>,
    known_frames: Vec<(Sequence, FramePlace)>,
    /// Each group with its state and the spans of its entries.
    groups: Vec<(GroupId, LogState, Vec<Option<Span>>)>,
}

fn walk_result(walk: &mut Walk<'_>) -> WalkResult {
    let stop = walk.run().ok().map(|stop| (stop.place, stop.reason, stop.unfinished));
    let tables = &walk.tables;
    let groups = tables.names.iter().map(|(id, number)| {
        let state = tables.group(*number).expect("known").state().0;
        let all = state.bounds.map_or(0..0, |bounds| bounds.first().0..bounds.last().0 + 1);
        let spans = all.map(|index| tables.span(*number, LogIndex(index))).collect();
        (id.clone(), state, spans)
    });
    let summary =
        |(number, walked): (&SegmentNo, &WalkedSegment)| (*number, walked.end, walked.sync_counter);
    WalkResult {
        stop,
        head: walk.head,
        sync_point: walk.sync_point,
        frames: (walk.frames, walk.frame_bytes),
        walked: walk.walked.iter().map(summary).collect(),
        known_frames: walk.known_frames.clone(),
        groups: groups.collect(),
    }
}

/// Reads the log twice: single-threaded, and with two read-ahead threads. Returns both results, and
/// the number of sections that read-ahead produces. A section consists of consecutive complete
/// batches, which a thread passes on together.
fn read_both_ways(disk: Disk) -> (WalkResult, WalkResult, usize) {
    let files = Files::new(Arc::new(SimFs::on(disk)), Path::new(DIR));
    let anchor = AnchorSlots::open_file(&files, OpenMode::Read).expect("opened").expect("there");
    let slots = AnchorSlots::read(anchor).expect("read");
    let anchor = slots.newest().expect("sound");
    let segments = files.segments().expect("listed");
    let removed = crate::files::removed::Removed::before(anchor.oldest);
    let walk = || Walk::new(&files, anchor.uid, &removed, &segments, Some(&slots));
    let serial = walk_result(&mut walk());
    let needed: Vec<SegmentNo> = walk().unread.clone();
    let parallel = read_ahead_with(2, &files, anchor.uid, &needed, |ahead| {
        let mut walk = walk();
        walk.read_ahead = ahead;
        let parallel = walk_result(&mut walk);
        walk.read_ahead = ReadAhead::default();
        parallel
    });
    let sections = read_ahead_with(1, &files, anchor.uid, &needed, |ahead| {
        let sections =
            |number: &SegmentNo| std::iter::from_fn(|| ahead.next_section(*number)).count();
        needed.iter().map(sections).sum()
    });
    (serial, parallel, sections)
}

#[test]
fn read_ahead_threads_do_not_change_the_result() {
    let (serial, parallel, _) = read_both_ways(busy_log(false));
    assert_eq!(serial, parallel);
    let (serial, parallel, sections) = read_both_ways(busy_log(true));
    assert_eq!(serial, parallel);
    assert!(serial.stop.is_some());
    assert!(
        sections >= serial.walked.len(),
        "{sections} sections of {} segments",
        serial.walked.len()
    );
    let entries: usize = serial.groups.iter().map(|(_, _, spans)| spans.len()).sum();
    assert_eq!(entries, 1000, "the last 500 of `a` and of `b`");
    assert!(serial.groups.iter().all(|(_, _, spans)| spans.iter().all(Option::is_some)));
}

#[test]
fn read_ahead_threads_stop_at_the_same_damage() {
    let disk = busy_log(true);
    let files = Files::new(Arc::new(SimFs::on(disk.clone())), Path::new(DIR));
    let segments = files.segments().expect("listed");
    for number in segments {
        let path = Path::new(DIR).join(number.file_name());
        let size = files.segment(number).expect("opened").size().expect("known");
        let places = (0..30).map(|step| FRAMES_OFFSET + step * (size - FRAMES_OFFSET) / 30);
        let flips = places.map(|offset_bytes| Damage::FlippedBit { offset_bytes, bit: 1 });
        let cut = Damage::Shortened { size_bytes: FRAMES_OFFSET + (size - FRAMES_OFFSET) / 3 };
        let header = Damage::FlippedBit { offset_bytes: 44, bit: 0 };
        for damage in flips.chain([cut, header, Damage::Missing]) {
            let damaged = disk.damaged(&path, &damage).expect("a file");
            let (serial, parallel, _) = read_both_ways(damaged);
            assert_eq!(serial, parallel, "{} {damage:?}", path.display());
        }
    }
}
