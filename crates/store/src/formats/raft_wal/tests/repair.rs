//! Tests which entries a repair recovers from damaged hashicorp/raft-wal directories.

use super::*;

#[test]
fn a_repair_keeps_the_entries_before_the_damage_and_reports_missing_ones() {
    let (sealed, tail) = two_segments();
    // Returns the recovered indexes, the missing ones, the number of damaged parts, and the last
    // readable index if later entries may be lost.
    let salvage = |sealed_bytes: &[u8], tail_bytes: Option<&[u8]>| {
        let segments = [(sealed.info(), Some(sealed_bytes)), (tail.info(), tail_bytes)];
        let fs = directory(&segments);
        let salvage =
            RaftWalSalvage::open_watched(&fs, Path::new(DIR), None, None, &mut crate::unwatched)
                .expect("opened");
        let entries = salvage.entries(&GroupId::Unnamed).expect("the group");
        let indexes: Vec<u64> =
            entries.map(|located| located.expect("sound").entry.index.0).collect();
        let salvaged = salvage.salvaged(&GroupId::Unnamed);
        (indexes, salvaged.missing.clone(), salvaged.dropped_total, salvaged.open_end)
    };
    let intact = salvage(&sealed.bytes, Some(&tail.bytes));
    assert_eq!(intact, (all(1..=60), vec![], 0, None));
    let mut without_last_commit = tail.bytes.clone();
    cut_bytes(&mut without_last_commit, 8);
    let torn = salvage(&sealed.bytes, Some(&without_last_commit));
    assert_eq!(torn, (all(1..=55), vec![], 1, None));
    // A single wrong byte is corrected. Two wrong bytes cannot be located.
    let mut flipped = sealed.bytes.clone();
    flipped[sealed.starts[1] + 20] ^= 1;
    assert_eq!(salvage(&flipped, Some(&tail.bytes)), (all(1..=60), vec![], 0, None));
    flipped[sealed.starts[1] + 22] ^= 1;
    let damaged = salvage(&flipped, Some(&tail.bytes));
    assert_eq!(damaged, (all(1..=10), vec![range(11, 60)], 1, None));
    // In the last segment, a batch has lost its first frame header. The next batch is intact.
    let mut holed = tail.bytes.clone();
    holed[tail.starts[1]..][..8].fill(0);
    let holed = salvage(&sealed.bytes, Some(&holed));
    assert_eq!(holed, (all(1..=40), vec![range(41, 60)], 1, None));
    // The same batch with two wrong bytes.
    let mut inside = tail.bytes.clone();
    inside[tail.starts[1] + 20] ^= 1;
    inside[tail.starts[1] + 22] ^= 1;
    let inside = salvage(&sealed.bytes, Some(&inside));
    assert_eq!(inside, (all(1..=40), vec![range(41, 60)], 1, None));
    let gone = salvage(&sealed.bytes, None);
    assert_eq!(gone, (all(1..=30), vec![], 1, Some(Some(LogIndex(30)))));
    // The first segment is cut off inside its first entry. There are no entries before the damage,
    // so the repair keeps the entries of the second segment instead.
    let (kept, missing, ..) = salvage(&flipped[..40], Some(&tail.bytes));
    assert_eq!((kept, missing), (all(31..=60), vec![range(1, 30)]));
}

#[test]
fn damage_in_deleted_entries_loses_nothing() {
    let (_, tail) = two_segments();
    let mut bytes = tail.bytes.clone();
    bytes[tail.starts[0] + 60] ^= 1;
    bytes[tail.starts[0] + 62] ^= 1;
    // Entries 31 to 40 were deleted at the beginning of the segment.
    let deleted = SegmentInfo { min_index: 41, ..tail.info() };
    let fs = directory(&[(deleted, Some(&bytes))]);
    let salvage =
        RaftWalSalvage::open_watched(&fs, Path::new(DIR), None, None, &mut crate::unwatched)
            .expect("opened");
    let salvaged = salvage.salvaged(&GroupId::Unnamed);
    assert_eq!((&salvaged.missing[..], salvaged.open_end), (&[][..], None));
    assert_eq!(salvaged.dropped_total, 1);
    assert_eq!(salvage.state(&GroupId::Unnamed).bounds, Some(range(41, 60)));
}

/// A log whose sealed segment has 19 batches. The first batch is sound. The next batches have two
/// wrong bytes each, and `uncorrectable` is their number. The second-to-last batch has one wrong
/// byte in a frame header, which can only be found by trying all byte values.
fn with_uncorrectable_batches(uncorrectable: usize) -> Arc<dyn Fs> {
    let mut sealed = RawSegment::sealed(1, 0, &[20; 19]);
    for start in &sealed.starts[1..=uncorrectable] {
        sealed.bytes[start + 20] ^= 1;
        sealed.bytes[start + 22] ^= 1;
    }
    sealed.bytes[sealed.starts[17] + 1] ^= 0x33;
    directory(&segment_list(&sealed, &RawSegment::unsealed(381, 1, &[1])))
}

#[test]
fn small_batches_that_cannot_be_corrected_do_not_end_the_search() {
    let fs = with_uncorrectable_batches(16);
    let salvage =
        RaftWalSalvage::open_watched(&fs, Path::new(DIR), None, None, &mut crate::unwatched)
            .expect("opened");
    assert_eq!((salvage.mended().len(), salvage.left_out().len()), (1, 0));
}

#[test]
fn the_search_for_wrong_bytes_can_be_stopped() {
    let (fs, clock) = (with_uncorrectable_batches(1), raftlog_vfs::sim::SimClock::new());
    let (options, stop) = (crate::api::OpenOptions::default(), &mut |_| ControlFlow::Break(()));
    let opened = crate::DamagedStore::open(&fs, &clock, Path::new(DIR), &options, stop);
    assert!(matches!(opened.map_err(StoreError::from), Err(StoreError::Stopped)));
}

#[test]
fn only_failed_searches_use_up_the_budget_and_the_newest_segment_is_searched_first() {
    let mut sealed = RawSegment::sealed(1, 0, &[20; 4]);
    let mut tail = RawSegment::unsealed(81, 1, &[20; 4]);
    sealed.bytes[sealed.starts[1] + 20] ^= 1;
    sealed.bytes[sealed.starts[1] + 22] ^= 1;
    sealed.bytes[sealed.starts[2] + 1] ^= 0x33;
    for start in &tail.starts[1..=2] {
        tail.bytes[start + 1] ^= 0x33;
    }
    let fs = directory(&segment_list(&sealed, &tail));
    let (dir, watch) = (Path::new(DIR), &mut crate::api::unwatched);
    let salvage = RaftWalSalvage::open_limited(&fs, dir, None, None, 1, watch).expect("opened");
    assert_eq!(salvage.mended().len(), 2);
    let [warning] = salvage.left_out() else { panic!("{:?}", salvage.left_out()) };
    assert!(warning.to_string().contains("only one wrong byte: 1."), "{warning}");
}
