//! Tests the replay of an etcd log, and how it keeps its list of pieces short. A piece is a run of
//! consecutive entries.

use std::fs;
use std::ops::ControlFlow::Break;
use std::sync::Arc;

use proptest::prelude::*;

use super::*;
use crate::api::{RecordStatus, unwatched};
use crate::formats::etcd_wal::format::SegmentName;
use crate::formats::etcd_wal::frames::EntryFrames;
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::scan::scan;
use crate::formats::etcd_wal::segments::open_segments;
use crate::formats::etcd_wal::tests::WalBuilder;
use crate::io::sparse_index::Walk;
use raftlog_model::{IndexRange, LogIndex};
use raftlog_vfs::Fs;
use raftlog_vfs::os::OsFs;

const FIRST_SEGMENT: usize = 0;

/// A segment in memory.
struct InMemorySegment(Vec<u8>);

impl crate::io::window::ReadAt for InMemorySegment {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> std::io::Result<usize> {
        let from = &self.0[usize::try_from(offset).unwrap()..];
        let len = from.len().min(buf.len());
        buf[..len].copy_from_slice(&from[..len]);
        Ok(len)
    }
}

#[test]
fn replay_reports_progress_every_mebibyte_and_can_be_cancelled() {
    let mut wal = WalBuilder::new();
    for at in 0..4 {
        (1..=40).for_each(|index| wal.entry(at * 40 + index, 1, &vec![7; 100 << 10]));
        wal.state(1, at * 40 + 40);
        if at < 3 {
            wal.begin_segment(at + 1, at * 40 + 41);
        }
    }
    for (name, bytes) in &wal.segments {
        fs::write(wal.dir().join(name), bytes).expect("written");
    }
    let os: Arc<dyn Fs> = Arc::new(OsFs);
    let segments = open_segments(&os, &wal.dir()).expect("opened").0;
    let total: u64 = wal.segments.iter().map(|(_, bytes)| bytes.len() as u64).sum();
    let mut reported = Vec::new();
    replay(&segments, &mut |step| {
        assert_eq!(step.total_bytes, total);
        reported.push(step.done_bytes);
        Continue(())
    })
    .expect("read");
    assert!(reported.len() >= 10 && reported.is_sorted(), "{reported:?}");
    assert!(reported.last().is_some_and(|last| *last > total / 2 && *last <= total));
    let mut left = 3;
    let stopped = replay(&segments, &mut |_| {
        left -= 1;
        if left > 0 { Continue(()) } else { Break(()) }
    });
    assert!(matches!(stopped, Err(StoreError::Stopped)) && left == 0);
}

#[test]
fn scanning_reserved_space_can_be_cancelled() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=3, 1);
    wal.state(1, 3);
    let (name, bytes) = &wal.segments[0];
    let path = wal.dir().join(name);
    // Write real zeros, because the reader skips the holes in a sparse file.
    let reserved = vec![0; 16 << 20];
    fs::write(&path, [bytes.as_slice(), &reserved].concat()).expect("written");
    let os: Arc<dyn Fs> = Arc::new(OsFs);
    let segments = open_segments(&os, &wal.dir()).expect("opened").0;
    let mut reported = 0;
    replay(&segments, &mut |_| {
        reported += 1;
        Continue(())
    })
    .expect("read");
    assert!(reported >= 15, "once for each MiB, not {reported}");
    let stopped = replay(&segments, &mut |_| Break(()));
    assert!(matches!(stopped, Err(StoreError::Stopped)));
}

/// The segments of `wal`, in memory.
fn in_memory(wal: &WalBuilder) -> Vec<Segment> {
    let segments = wal.segments.iter().enumerate().map(|(at, (name, bytes))| {
        let source = crate::io::window::Source {
            file: Arc::new(InMemorySegment(bytes.clone())),
            path: Arc::from(std::path::Path::new(name)),
            size_bytes: bytes.len() as u64,
        };
        Segment {
            source,
            name: SegmentName { sequence: at as u64, index: at as u64 },
            is_repaired: false,
        }
    });
    segments.collect()
}

#[test]
fn a_sound_log_may_rewrite_its_entries_any_number_of_times() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=3, 1);
    // Each round writes a piece with entries 2 to 3, and then one with entries 1 to 2. Each piece
    // has an index that the other lacks, so the newest two pieces are always needed.
    for _ in 0..PIECES_MAX {
        [2, 3, 1, 2].into_iter().for_each(|index| wal.entry(index, 1, b""));
    }
    wal.entries(3..=4, 1);
    let replay = replay(&in_memory(&wal), &mut unwatched).expect("read");
    assert_eq!(replay.faults, []);
    assert_eq!(replay.counts.entries, 4 * PIECES_MAX as u64 + 5);
    assert_eq!(
        replay.entries_after(0, FIRST_SEGMENT).bounds(),
        IndexRange::new(LogIndex(1), LogIndex(4))
    );
    assert!(replay.written.len() < PIECES_MAX, "{}", replay.written.len());
}

#[test]
fn records_of_removed_pieces_are_listed_as_superseded() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=3, 1);
    // Write enough pieces to trigger the pruning of replaced ones.
    for _ in 0..5_000 {
        [2, 3, 1, 2].into_iter().for_each(|index| wal.entry(index, 1, b""));
    }
    wal.state(1, 1);
    let (name, bytes) = &wal.segments[0];
    fs::write(wal.dir().join(name), bytes).expect("written");
    let os: Arc<dyn Fs> = Arc::new(OsFs);
    let log = Log::read(open_segments(&os, &wal.dir()).expect("opened").0, None, &mut unwatched);
    let mut entries = Vec::new();
    scan(&log.expect("read"), 0, &[], &mut |record| {
        entries.extend((record.kind == "entry").then_some(record.status));
        Continue(())
    })
    .expect("listed");
    let (replaced, live) = entries.split_at(entries.len() - 2);
    assert_eq!(live, [RecordStatus::Live; 2]);
    assert!(replaced.iter().all(|status| *status == RecordStatus::Superseded));
}

/// The index and the offset of every entry that a reader sees after `start`.
fn entries_seen_after(segments: &[Segment], replay: &Replay, start: u64) -> Vec<(u64, u64)> {
    let log = replay.entries_after(start, FIRST_SEGMENT);
    let heads = Walk::new(EntryFrames::new(segments), &log, &[], IndexRange::ALL);
    let heads = heads.map(|located| located.expect("sound").head);
    heads.map(|head| (head.index.0, head.place.expect("a place").offset_bytes)).collect()
}

proptest! {
    #[test]
    fn a_joined_piece_has_the_same_entries_for_every_reader(
        written in proptest::collection::vec((0u64..6, 1u64..6), 0..24),
    ) {
        let (mut wal, mut next) = (WalBuilder::new(), 1_u64);
        for (back, count) in written {
            let first = next.saturating_sub(back).max(1);
            wal.entries(first..=first + count - 1, 1);
            next = first + count;
        }
        let segments = in_memory(&wal);
        let replay = replay(&segments, &mut unwatched).expect("read");
        let mut joined = Replay::default();
        for next in replay.written.iter().copied() {
            match joined.written.last_mut().and_then(|last| Some((join(*last, next)?, last))) {
                Some((piece, last)) => last.1 = piece,
                None => joined.written.push(next),
            }
        }
        for start in 0..20 {
            let separate = entries_seen_after(&segments, &replay, start);
            prop_assert_eq!(separate, entries_seen_after(&segments, &joined, start), "{}", start);
        }
    }
}

/// The index of every entry that a reader sees after `start`, with the start of its piece.
fn pieces_seen_after(replay: &Replay, start: u64) -> Vec<(u64, FilePosition)> {
    let log = replay.entries_after(start, FIRST_SEGMENT);
    let pieces = log.within(IndexRange::ALL);
    pieces
        .flat_map(|(first, piece)| {
            (first..=piece.last(first)).map(move |at| (at, piece.position()))
        })
        .collect()
}

proptest! {
    #[test]
    fn no_reader_needs_the_pieces_that_are_removed(
        written in proptest::collection::vec((1u64..12, 1u64..6), 0..24),
    ) {
        let mut replay = Replay::default();
        for (at, (first, count)) in written.into_iter().enumerate() {
            let position = FilePosition { file: 0, offset_bytes: at as u64 };
            let mut piece = Builder::default();
            for index in first..first + count {
                piece.add(index, position, 1, EntryFacts { run: None, damage_before: None, joined_entry_count: 0 });
            }
            replay.written.extend(piece.end());
        }
        let before: Vec<_> = (0..20).map(|start| pieces_seen_after(&replay, start)).collect();
        replay.remove_replaced();
        let after: Vec<_> = (0..20).map(|start| pieces_seen_after(&replay, start)).collect();
        prop_assert_eq!(before, after);
    }
}
