//! Damage within and between the segments of etcd's log: what raftlog reports, and what it can
//! recover.
//!
//! `WalBuilder` builds the segments. Its `marker` method appends a snapshot record to the log, and
//! `snap` writes the snapshot file.

use super::*;

#[test]
fn segments_must_be_chained_by_sequence_number_and_checksum() {
    let build = || {
        let mut wal = WalBuilder::new();
        wal.entries(1..=3, 1);
        wal.begin_segment(1, 4);
        wal.entries(4..=6, 1);
        wal.begin_segment(2, 7);
        wal.entries(7..=9, 1);
        wal.state(1, 9);
        wal
    };
    assert_eq!((faults(&build().open()), log(&build().open()).len()), (vec![], 9));
    let mut incomplete = build();
    incomplete.segments.remove(1);
    let broken_sequence = (Code::MISSING_FILES, Severity::Error);
    assert_eq!(
        faults(&incomplete.open()),
        [broken_sequence, broken_sequence],
        "the checksums and the names both show that a segment is missing"
    );
    let mut swapped = build();
    let (name, other) = (swapped.segments[1].0.clone(), swapped.segments[2].0.clone());
    (swapped.segments[1].0, swapped.segments[2].0) = (other, name);
    assert!(faults(&swapped.open()).contains(&broken_sequence));
    let mut duplicated = build();
    let copy = duplicated.segments[2].1.clone();
    duplicated.segments.push((format!("{:016x}-{:016x}.wal", 3, 7), copy));
    assert!(faults(&duplicated.open()).contains(&broken_sequence));
    let mut truncated = build();
    truncated.segments[1].1.truncate(90);
    assert_eq!(faults(&truncated.open())[0], DAMAGE, "only the newest segment may end early");
    let mut extended = build();
    extended.segments[1].1.extend([0; 64]);
    let harmless = (Code::DAMAGE, Severity::Warning);
    assert_eq!(faults(&extended.open())[0], harmless, "zeros after an older segment lose no entry");
}

#[test]
fn a_segment_name_with_a_wrong_index_is_reported() {
    // The second segment begins with entry 7, but is named after `index`.
    let build = |index: u64| {
        let mut wal = WalBuilder::new();
        wal.entries(1..=6, 1);
        wal.state(1, 6);
        wal.begin_segment(1, index);
        wal.entries(7..=9, 1);
        wal.state(1, 9);
        wal
    };
    let misnamed = (Code::REFUSED_DATA, Severity::Warning);
    assert_eq!(faults(&build(7).open()), []);
    // etcd uses the names to decide where it begins to read. If the second segment is named after
    // index 2 and there is a snapshot through 3, etcd skips the first segment and misses entries.
    let low = build(2).open();
    assert_eq!(faults(&low), [misnamed]);
    let text = low.opening_findings()[0].facts.to_string();
    assert!(
        text.contains("gives 2 as its first index") && text.contains("records indicate 7"),
        "{text}"
    );
    assert_eq!(faults(&build(255).open()), [misnamed]);
    // Overwriting entries changes the index expected in the next segment's name.
    let mut rewritten = WalBuilder::new();
    rewritten.entries(1..=6, 1);
    rewritten.entries(4..=4, 2);
    rewritten.state(2, 4);
    rewritten.begin_segment(1, 5);
    rewritten.entries(5..=5, 2);
    assert_eq!(faults(&rewritten.open()), []);
    // A snapshot from the leader also changes the expected index, here to 91. If etcd was restarted
    // after the snapshot, the index is 7 instead, one past the last entry.
    for name in [91, 7] {
        let mut sent = WalBuilder::new();
        sent.entries(1..=6, 1);
        sent.marker(90, 1);
        sent.state(1, 90);
        sent.begin_segment(1, name);
        sent.entries(91..=92, 1);
        sent.snap(90, 1);
        assert_eq!(faults(&sent.open()), [], "{name}");
    }
}

#[test]
fn different_metadata_in_two_segments_is_damage() {
    let build = |first: &[u8], second: &[u8]| {
        let mut wal = WalBuilder::new();
        wal.segments.clear();
        wal.crc = 0;
        for (sequence, data) in [first, second].into_iter().enumerate() {
            let (sequence, next) = (sequence as u64, sequence as u64 * 3 + 1);
            // The name of the first segment contains index 0.
            let name = format!("{sequence:016x}-{:016x}.wal", sequence * next);
            wal.segments.push((name, Vec::new()));
            wal.checksum(wal.crc);
            wal.valid_record(METADATA, data);
            wal.entries(next..=next + 2, 1);
        }
        wal.state(1, 6);
        faults(&wal.open())
    };
    // etcd stores the member id and the cluster id.
    let etcd_ids = message(&[(1, 17), (2, 34)]);
    assert_eq!(build(&etcd_ids, &etcd_ids), []);
    assert_eq!(build(b"hello", b"hello"), [], "other programs store any metadata");
    assert_eq!(build(b"", b"hello"), [], "etcd treats empty metadata as missing");
    assert_eq!(build(&etcd_ids, b"hello"), [DAMAGE]);
    assert_eq!(build(b"hello", &etcd_ids), [DAMAGE]);
    assert_eq!(build(&etcd_ids, b""), [DAMAGE]);
    assert_eq!(build(&etcd_ids, &message(&[(2, 34), (1, 17)])), [DAMAGE], "etcd compares bytes");
}

#[test]
fn two_votes_in_a_term_and_a_falling_commit_index_are_reported() {
    let build = |states: &[(u64, u64, u64)]| {
        let mut wal = WalBuilder::new();
        wal.entries(1..=9, 3);
        states.iter().for_each(|(term, vote, commit)| wal.state_with_vote(*term, *vote, *commit));
        let store = wal.open();
        let state = state(&store).hard;
        (faults(&store), state.commit.map(|commit| commit.0))
    };
    let contradiction = (Code::LOW_TERM, Severity::Error);
    assert_eq!(build(&[(3, 0, 4), (3, 7, 4), (3, 7, 9)]), (vec![], Some(9)));
    assert_eq!(build(&[(3, 7, 4), (4, 8, 9)]), (vec![], Some(9)));
    assert_eq!(build(&[(3, 7, 4), (3, 8, 9)]), (vec![contradiction], Some(9)));
    // Like etcd, raftlog uses the newest state.
    assert_eq!(build(&[(3, 7, 9), (3, 7, 4)]), (vec![contradiction], Some(4)));
}

#[test]
fn an_empty_newest_segment_is_reported_as_a_loss() {
    // Each case truncates the segment to `kept` bytes, then pads it with zeros to `len`. The first
    // 16 bytes are a checksum record.
    for (kept, len) in [(0, 0), (0, 64 << 10), (16, 16), (16, 64 << 10)] {
        let mut wal = WalBuilder::new();
        wal.entries(1..=3, 1);
        wal.state(1, 3);
        wal.begin_segment(1, 4);
        wal.bytes().truncate(kept);
        wal.bytes().resize(len, 0);
        let store = wal.open();
        let lost_records = (Code::MISSING_FILES, Severity::Warning);
        assert_eq!((faults(&store), log(&store).len()), (vec![lost_records], 3));
        let salvage = EtcdWalSalvage::open(&os(), &wal.dir(), None, &mut unwatched).unwrap();
        // The empty segment once held at least a hard state, possibly with a different vote.
        let salvaged = salvage.salvaged(&GroupId::Unnamed);
        assert_eq!(salvaged.open_end, Some(Some(LogIndex(3))));
        assert_eq!(salvaged.state, crate::salvage::StateOrigin::CommitBefore);
        assert_eq!(salvage.entries(&GroupId::Unnamed).unwrap().count(), 3);
    }
}

#[test]
fn a_repair_reports_missing_entries_at_the_beginning() {
    let may_lack_first_entries = |covered: &[u64]| {
        let mut wal = WalBuilder::from_segment(3, 40);
        wal.state(2, 50);
        wal.entries(40..=50, 2);
        for index in covered {
            wal.marker(*index, 2);
            wal.snap(*index, 2);
        }
        drop(wal.open());
        let salvage = EtcdWalSalvage::open(&os(), &wal.dir(), None, &mut unwatched).unwrap();
        salvage.salvaged(&GroupId::Unnamed).open_begin
    };
    // The log begins with entry 40, so only a snapshot through 39 covers all earlier entries.
    assert_eq!(
        [
            may_lack_first_entries(&[]),
            may_lack_first_entries(&[30]),
            may_lack_first_entries(&[30, 39])
        ],
        [true, true, false]
    );
}

/// Five segments of 20 entries each. The second segment holds the marker for a snapshot through 25,
/// and the third holds the marker for a snapshot through 45.
fn five_segments() -> WalBuilder {
    let mut wal = WalBuilder::new();
    for at in 0..5u64 {
        wal.entries(at * 20 + 1..=at * 20 + 20, 1);
        wal.state(1, at * 20 + 20);
        if let Some(index) = [None, Some(25), Some(45)].get(at as usize).copied().flatten() {
            wal.marker(index, 1);
            wal.snap(index, 1);
        }
        if at < 4 {
            wal.begin_segment(at + 1, at * 20 + 21);
        }
    }
    wal
}

#[test]
fn a_repair_starts_after_a_snapshot_and_ends_at_the_next_damage() {
    let salvaged = |flips: &[(usize, usize)]| {
        let mut wal = five_segments();
        for (segment, entry) in flips {
            // Every entry contains this text.
            let bytes = &mut wal.segments[*segment].1;
            let at = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(b"contents"));
            let at = at.collect::<Vec<_>>()[*entry];
            // Change two bytes, because a single wrong byte would be corrected.
            [at, at + 2].into_iter().for_each(|at| bytes[at] ^= 0x20);
        }
        drop(wal.open());
        let salvage = EtcdWalSalvage::open(&os(), &wal.dir(), None, &mut unwatched).unwrap();
        let result = salvage.salvaged(&GroupId::Unnamed).clone();
        let entries = salvage.entries(&GroupId::Unnamed).unwrap();
        let indexes: Vec<u64> = entries.map(|one| one.unwrap().entry.index.0).collect();
        let faults = result.dropped.iter().chain(salvage.left_out());
        let messages = faults.map(|fault| fault.facts.to_string()).collect::<String>();
        let bounds = (indexes.first().copied(), indexes.last().copied());
        (bounds, result.open_begin, result.open_end.map(|at| at.map(|at| at.0)), messages)
    };
    // `bounds` holds the first and the last saved index. `begin` says whether entries may be
    // missing before them, and `end` is set if entries may be missing after them.
    let (bounds, begin, end, messages) = salvaged(&[(0, 3)]);
    assert_eq!((bounds, begin, end), ((Some(46), Some(100)), false, None), "{messages}");
    // Entry 91 is damaged too, so the copy ends with entry 90.
    let (bounds, begin, end, messages) = salvaged(&[(0, 3), (4, 10)]);
    assert_eq!((bounds, begin, end), ((Some(46), Some(90)), false, Some(Some(90))), "{messages}");
    assert!(messages.contains("snapshot up to 45 covers all"), "{messages}");
    assert!(!messages.contains("cannot be used"), "{messages}");
    // The third segment is damaged before the newer snapshot's marker, so the older one is used.
    let (bounds, begin, end, messages) = salvaged(&[(0, 3), (2, 10)]);
    assert_eq!((bounds, begin, end), ((Some(26), Some(50)), false, Some(Some(50))), "{messages}");
    assert!(messages.contains("snapshot up to 25 covers all"), "{messages}");
    assert!(messages.contains("a segment after the damage"), "{messages}");
    // No snapshot is usable, so the sound beginning of the log is copied.
    let (bounds, begin, end, messages) = salvaged(&[(1, 0), (2, 0)]);
    assert_eq!((bounds, begin, end), ((Some(1), Some(20)), false, Some(Some(20))), "{messages}");
    assert!(messages.contains("snapshot up to 45 cannot be used"), "{messages}");
}

#[test]
fn a_repair_does_not_call_a_snapshot_useless_if_the_damage_is_after_it() {
    // No entry after 9 can be read.
    for snapshot in [5, 9] {
        let mut wal = WalBuilder::new();
        wal.entries(1..=9, 1);
        wal.marker(snapshot, 1);
        wal.state(1, 9);
        let at = wal.bytes().len();
        wal.entries(10..=12, 1);
        let damaged = &mut wal.bytes()[at..];
        while let Some(at) = damaged.windows(8).position(|bytes| bytes == b"contents") {
            // Change two bytes, because a single wrong byte would be corrected.
            [at, at + 2].into_iter().for_each(|at| damaged[at] ^= 0x20);
        }
        wal.snap(snapshot, 1);
        drop(wal.open());
        let salvage = EtcdWalSalvage::open(&os(), &wal.dir(), None, &mut unwatched).unwrap();
        let result = salvage.salvaged(&GroupId::Unnamed);
        assert_eq!(result.open_end, Some(Some(LogIndex(9))));
        assert_eq!(result.dropped.len(), 3, "only the damaged entries: {:?}", result.dropped);
    }
}

#[test]
fn a_log_without_its_first_segments_may_begin_with_any_checksum() {
    let mut wal = WalBuilder::from_segment(3, 40);
    wal.state(2, 45);
    wal.entries(40..=50, 2);
    wal.marker(42, 2);
    wal.snap(42, 2);
    let store = wal.open();
    assert_eq!((log(&store), faults(&store)), (expected(&[(43..=50, 2)]), vec![]));
    let mut wal = WalBuilder::from_segment(3, 43);
    wal.state(2, 45);
    wal.entries(43..=50, 2);
    wal.marker(42, 2);
    wal.snap(42, 2);
    let store = wal.open();
    assert_eq!(log(&store).len(), 8);
    assert_eq!(
        faults(&store),
        [(Code::REFUSED_DATA, Severity::Error)],
        "etcd finds no segment for 42"
    );
}

#[test]
fn sectors_of_zeros_distinguish_torn_writes_from_damage() {
    let build = || {
        let mut wal = WalBuilder::new();
        wal.entries(1..=3, 1);
        wal.state(1, 3);
        let at = wal.bytes().len();
        wal.entry(4, 1, &[7; 4000]);
        (wal, at)
    };
    let (mut torn, at) = build();
    torn.bytes()[2048..].fill(0);
    let store = torn.open();
    assert_eq!((faults(&store), log(&store).len()), (vec![TORN], 3));
    let (mut records, mut last) = (Vec::new(), None);
    store
        .scan(&mut |record| {
            records.push(record.status);
            last = Some(record.place.offset_bytes);
            std::ops::ControlFlow::Continue(())
        })
        .unwrap();
    assert_eq!((records.pop(), last), (Some(RecordStatus::Torn), Some(at as u64)));
    // A zeroed sector again, but this time a later record continues the checksum chain. etcd would
    // truncate both records.
    let (mut followed, _) = build();
    followed.bytes()[2048..2560].fill(0);
    followed.state(1, 4);
    let store = followed.open();
    assert_eq!(faults(&store), [DAMAGE]);
    assert!(store.opening_findings()[0].facts.to_string().contains("etcd would silently truncate"));
    // A flipped bit does not create a sector of zeros.
    let (mut flipped, _) = build();
    flipped.bytes()[3000] ^= 1;
    assert_eq!(faults(&flipped.open()), [DAMAGE]);
    for cut in [1, 8, 100, 3999] {
        let (mut short, _) = build();
        let len = short.bytes().len() - cut;
        short.bytes().truncate(len);
        assert_eq!(faults(&short.open())[0], TORN, "cut by {cut}");
    }
}

#[test]
fn a_zero_length_is_damage_only_if_records_follow() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=3, 1);
    let at = wal.bytes().len();
    wal.entries(4..=8, 1);
    let intact = wal.bytes().clone();
    wal.bytes()[at..at + 8].fill(0);
    let store = wal.open();
    assert_eq!(
        (faults(&store), log(&store).len()),
        (vec![DAMAGE], 8),
        "the damage stands for entry 4"
    );
    *wal.bytes() = intact[..at].to_vec();
    wal.bytes().resize(at + 4096, 0);
    assert_eq!(faults(&wal.open()), [], "reserved space");
    wal.bytes()[at + 1000..at + 1064].fill(0xa5);
    assert_eq!(faults(&wal.open()), [TORN]);
    // A length that extends past the end of the file, although records follow.
    *wal.bytes() = intact.clone();
    wal.bytes()[at + 3] = 0x7f;
    assert_eq!(faults(&wal.open()), [DAMAGE]);
}

#[test]
fn a_damaged_entry_is_reported_at_its_index_and_the_others_are_read() {
    let mut wal = WalBuilder::new();
    wal.entries(1..=3, 1);
    let at = wal.bytes().len();
    wal.entries(4..=8, 1);
    wal.state(1, 8);
    wal.bytes()[at + 30] ^= 0x40;
    let store = wal.open();
    assert_eq!(faults(&store), [DAMAGE], "one damaged record does not make later ones damaged");
    let mut wanted = expected(&[(1..=3, 1), (5..=8, 1)]);
    wanted.insert(3, None);
    assert_eq!(log(&store), wanted);
    assert_eq!(store.opening_findings()[0].place.as_ref().unwrap().offset_bytes, at as u64);
}

#[test]
fn an_unknown_record_with_a_valid_checksum_is_unsupported_and_a_contradiction_is_damage() {
    let build = |kind: u64, data: &[u8]| {
        let mut wal = WalBuilder::new();
        wal.entries(1..=2, 1);
        wal.valid_record(kind, data);
        wal.entries(3..=4, 1);
        wal
    };
    for (kind, data) in [(7, &b"anything"[..]), (ENTRY, &[0x1b]), (STATE, &[0x1a, 9])] {
        let opened = build(kind, data).try_open();
        assert!(matches!(opened, Err(StoreError::Unsupported { .. })), "{kind}");
    }
    let with_member = |member| build(METADATA, &message(&[(1, member), (2, 34)])).open();
    assert_eq!(faults(&with_member(18)), [DAMAGE], "metadata of another member");
    assert_eq!(faults(&with_member(17)), []);
}

/// etcd 2 did not pad records, so they begin at any offset.
#[test]
fn unpadded_records_after_zeros_are_damage() {
    for len in 1..=8 {
        let mut wal = WalBuilder::new();
        (1..=4).for_each(|index| wal.entry(index, 1, &vec![b'x'; len]));
        wal.state(1, 4);
        let (mut frames, mut rest) = (Vec::new(), &wal.bytes()[..]);
        while let Some((word, after)) = rest.split_first_chunk::<8>() {
            let record_bytes = usize::from(word[0]);
            frames.push([&u64::from(word[0]).to_le_bytes(), &after[..record_bytes]].concat());
            rest = &after[record_bytes.next_multiple_of(8)..];
        }
        *wal.bytes() = frames.concat();
        assert_eq!(faults(&wal.open()), [], "{len}");
        wal.bytes().pop();
        assert_eq!(faults(&wal.open())[0], TORN, "{len}");
        // Zero entry 3. Entry 4 and the state follow it.
        frames.iter_mut().nth_back(2).unwrap().fill(0);
        *wal.bytes() = frames.concat();
        assert_eq!(faults(&wal.open()), [DAMAGE], "{len}");
    }
}
