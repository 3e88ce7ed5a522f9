//! Tests the raft-engine reader on files that are built byte by byte. A region is TiKV's term for a
//! Raft group. The files form two queues: new data goes to `.raftlog` files (the append queue), and
//! old data that is still needed is moved to `.rewrite` files (the rewrite queue). Each file is a
//! sequence of batches.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use super::format::{BatchHeader, MAGIC};
use super::*;
use crate::api::{LogSource, Store, StoreError, unwatched};
use crate::salvage::Salvage;
use raftlog_model::bytes::{crc32, put_bytes, put_number, put_varint};
use raftlog_model::{Code, GroupId, IndexRange, LogIndex, Severity};
use raftlog_vfs::Fs;
use raftlog_vfs::os::OsFs;

/// Builds a batch, which consists of encoded entries and of items (operations on a region).
#[derive(Clone, Default)]
struct BatchBuilder {
    /// The encoded entries.
    block: Vec<u8>,
    items: Vec<u8>,
    /// Number of items.
    count: u64,
    is_compressed: bool,
}

impl BatchBuilder {
    /// Adds an item. `item` holds its bytes after the region number.
    fn item(mut self, region: u64, item: &[u8]) -> BatchBuilder {
        put_varint(&mut self.items, region);
        self.items.extend_from_slice(item);
        self.count += 1;
        self
    }

    /// Adds entries of one term, each with 9 bytes of data.
    fn entries(
        mut self,
        region: u64,
        indexes: std::ops::RangeInclusive<u64>,
        term: u64,
    ) -> BatchBuilder {
        let mut item = vec![1];
        put_varint(&mut item, indexes.clone().count() as u64);
        put_varint(&mut item, *indexes.start());
        for index in indexes {
            put_number(&mut self.block, 2, term);
            put_number(&mut self.block, 3, index);
            put_bytes(&mut self.block, 4, format!("{index:04}-{term:04}").as_bytes());
            put_varint(&mut item, self.block.len() as u64);
        }
        self.item(region, &item)
    }

    /// Sets a key.
    fn put(self, region: u64, key: &[u8], value: &[u8]) -> BatchBuilder {
        let item = [&[3, 1, key.len() as u8][..], key, &[value.len() as u8], value].concat();
        self.item(region, &item)
    }

    /// Removes a single-byte key.
    fn delete(self, region: u64, key: u8) -> BatchBuilder {
        self.item(region, &[3, 2, 1, key])
    }

    /// Removes the entries below `index`.
    fn compact(self, region: u64, index: u8) -> BatchBuilder {
        self.item(region, &[2, 2, index])
    }

    /// Removes a region.
    fn remove_region(self, region: u64) -> BatchBuilder {
        self.item(region, &[2, 1])
    }

    /// Encodes the batch for the file with this number.
    fn bytes(&self, number: u32) -> Vec<u8> {
        let mut block = self.block.clone();
        if self.is_compressed {
            block = (block.len() as u32).to_le_bytes().to_vec();
            block.extend_from_slice(&lz4_flex::block::compress(&self.block));
        }
        if !block.is_empty() {
            block.extend_from_slice(&crc32(&block).to_le_bytes());
        }
        let mut footer = Vec::new();
        put_varint(&mut footer, self.count);
        footer.extend_from_slice(&self.items);
        footer.extend_from_slice(&(crc32(&footer) ^ number).to_le_bytes());
        let footer_at = 16 + block.len() as u64;
        let len_bytes = footer_at + footer.len() as u64;
        let head = BatchHeader { len_bytes, footer_at, is_compressed: self.is_compressed };
        [&head.bytes()[..], &block, &footer].concat()
    }
}

/// A temporary directory with raft-engine files.
struct Dir(tempfile::TempDir);

impl Dir {
    /// Writes files with these batches. The names are given without their leading zeros.
    fn new(files: &[(&str, &[BatchBuilder])]) -> Dir {
        let dir = Dir(tempfile::tempdir().unwrap());
        for (name, batches) in files {
            let number: u32 = name.split_once('.').unwrap().0.parse().unwrap();
            let mut bytes = [MAGIC, &2u64.to_be_bytes(), &[0; 8]].concat();
            batches.iter().for_each(|batch| bytes.extend(batch.bytes(number)));
            fs::write(dir.file(name), bytes).unwrap();
        }
        dir
    }

    fn file(&self, name: &str) -> PathBuf {
        self.0.path().join(format!("{name:0>24}"))
    }

    fn change(&self, name: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = fs::read(self.file(name)).unwrap();
        change(&mut bytes);
        fs::write(self.file(name), bytes).unwrap();
    }

    fn open(&self) -> RaftEngineStore {
        let fs: Arc<dyn Fs> = Arc::new(OsFs);
        RaftEngineStore::open(&fs, self.0.path(), None, None, &mut unwatched).unwrap()
    }

    fn salvage(&self) -> RaftEngineSalvage {
        let fs: Arc<dyn Fs> = Arc::new(OsFs);
        RaftEngineSalvage::open(&fs, self.0.path(), None, None, &mut unwatched).unwrap()
    }
}

fn batch() -> BatchBuilder {
    BatchBuilder::default()
}

/// Index and term of each readable entry.
fn entries(store: &dyn LogSource, region: &str) -> Vec<(u64, u64)> {
    let entries = store.entries(&GroupId::named(region), IndexRange::ALL).unwrap();
    entries.flatten().map(|located| (located.entry.index.0, located.entry.term.0)).collect()
}

fn indexes(indexes: std::ops::RangeInclusive<u64>, term: u64) -> Vec<(u64, u64)> {
    indexes.map(|index| (index, term)).collect()
}

fn codes(store: &RaftEngineStore) -> Vec<(Code, Severity)> {
    store.opening_findings().iter().map(|fault| (fault.code, fault.severity)).collect()
}

#[test]
fn replacing_entries_in_the_append_queue_keeps_those_in_the_rewrite_queue() {
    let dir = Dir::new(&[
        ("1.rewrite", &[batch().entries(7, 6..=20, 1)]),
        ("4.raftlog", &[batch().entries(7, 30..=32, 2)]),
        ("5.raftlog", &[batch().entries(7, 21..=25, 3).put(7, b"k", b"v")]),
    ]);
    let store = dir.open();
    let all = [indexes(6..=20, 1), indexes(21..=25, 3)].concat();
    assert_eq!(entries(&store, "7"), all);
    assert!(codes(&store).is_empty(), "{:?}", store.opening_findings());
    let state = store.state(&GroupId::named("7")).unwrap();
    assert_eq!(&*state.stable[&b"k"[..]].bytes, b"v");
}

#[test]
fn removals_in_the_append_queue_also_affect_the_rewrite_queue() {
    let dir = Dir::new(&[
        ("1.rewrite", &[batch().entries(1, 1..=9, 1).put(1, b"k", b"v").entries(2, 1..=5, 1)]),
        ("9.raftlog", &[batch().compact(1, 6).delete(1, b'k').remove_region(2)]),
    ]);
    let store = dir.open();
    assert_eq!(entries(&store, "1"), indexes(6..=9, 1));
    assert!(store.state(&GroupId::named("1")).unwrap().stable.is_empty());
    assert_eq!(store.groups().unwrap(), [GroupId::named("1")]);
}

#[test]
fn a_set_of_batches_is_only_applied_when_complete() {
    // A set is a sequence of batches that is applied atomically. The key below assigns a batch to a
    // set. Its value `part` is 0 for the first batch of the set, 1 for a middle one and 2 for the
    // last one.
    let part = |set: u64, part: u8| batch().put(set, b"__\x01", &[part]);
    let dir = Dir::new(&[
        (
            "1.rewrite",
            &[
                part(1, 0).entries(5, 1..=2, 1),
                part(1, 1).entries(5, 3..=4, 1),
                part(2, 0).entries(6, 1..=2, 1),
                part(1, 2).entries(5, 5..=6, 1),
                part(3, 2).entries(8, 1..=2, 1),
            ],
        ),
        ("1.raftlog", &[batch().entries(9, 1..=1, 1)]),
    ]);
    let store = dir.open();
    assert_eq!(store.groups().unwrap(), ["5", "9"].map(GroupId::named));
    assert_eq!(entries(&store, "5"), indexes(1..=6, 1));
}

#[test]
fn a_single_entry_can_be_read_from_a_compressed_batch() {
    let packed =
        BatchBuilder { is_compressed: true, ..batch().entries(1, 1..=40, 3).entries(2, 5..=9, 3) };
    let store = Dir::new(&[("1.raftlog", &[packed])]).open();
    assert_eq!(entries(&store, "1"), indexes(1..=40, 3));
    let one = IndexRange::single(LogIndex(8));
    let mut found = store.entries(&GroupId::named("2"), one).unwrap();
    assert_eq!(found.next().unwrap().unwrap().entry.payload_bytes(), b"0008-0003");
    assert!(found.next().is_none());
}

#[test]
fn a_compressed_batch_is_read_once_for_all_of_its_regions() {
    let batch =
        (2..=9).fold(batch().entries(1, 1..=9, 3), |batch, region| batch.entries(region, 5..=9, 3));
    let dir = Dir::new(&[("1.raftlog", &[BatchBuilder { is_compressed: true, ..batch }])]);
    let store = dir.open();
    assert_eq!(entries(&store, "1"), indexes(1..=9, 3));
    // Overwrite the batch in the file, so that it cannot be read again.
    dir.change("1.raftlog", |bytes| bytes[100..].fill(0));
    for region in 2..=9 {
        assert_eq!(entries(&store, &region.to_string()), indexes(5..=9, 3), "region {region}");
    }
}

#[test]
fn unreadable_entries_are_reported_with_their_region() {
    let dir = Dir::new(&[
        (
            "1.raftlog",
            &[batch().entries(3, 1..=4, 1), batch().entries(3, 5..=7, 1).entries(4, 1..=1, 1)],
        ),
        ("2.raftlog", &[batch().entries(3, 8..=9, 1)]),
    ]);
    let second_batch_at = batch().entries(3, 1..=4, 1).bytes(1).len() + MAGIC.len() + 16;
    dir.change("1.raftlog", |bytes| bytes[second_batch_at + 30] ^= 4);
    let store = dir.open();
    assert_eq!(codes(&store), [(Code::DAMAGE, Severity::Error); 2]);
    let reported = store.opening_findings()[0].to_string();
    assert!(
        reported.contains("entries 5 to 7 cannot be read") && reported.contains("broken entry"),
        "{reported}"
    );
    assert_eq!(entries(&store, "3"), [indexes(1..=4, 1), indexes(8..=9, 1)].concat());
    let read = store.entries(&GroupId::named("3"), IndexRange::ALL).unwrap();
    let damaged = read.filter(|entry| matches!(entry, Err(StoreError::Fault(_)))).count();
    assert_eq!(damaged, 3);
}

#[test]
fn damaged_batches_at_the_same_offset_of_two_files_are_separate_faults() {
    let dir = Dir::new(&[
        ("1.raftlog", &[batch().entries(3, 1..=4, 1)]),
        ("2.raftlog", &[batch().entries(3, 5..=8, 1)]),
        ("3.raftlog", &[batch().entries(3, 9..=9, 1)]),
    ]);
    for name in ["1.raftlog", "2.raftlog"] {
        dir.change(name, |bytes| bytes[MAGIC.len() + 16 + 30] ^= 4);
    }
    let reported: Vec<_> = dir.open().opening_findings().iter().map(ToString::to_string).collect();
    assert!(
        matches!(&reported[..], [one, two] if one.contains("1 to 4") && two.contains("5 to 8")),
        "{reported:?}"
    );
}

#[test]
fn only_the_newest_file_may_end_in_a_torn_batch() {
    let dir = Dir::new(&[
        ("1.raftlog", &[batch().entries(1, 1..=4, 1)]),
        ("2.raftlog", &[batch().entries(1, 5..=6, 1), batch().entries(1, 7..=9, 1)]),
    ]);
    dir.change("2.raftlog", |bytes| bytes.truncate(bytes.len() - 3));
    let store = dir.open();
    assert_eq!(codes(&store), [(Code::TORN_WRITE, Severity::Warning)]);
    assert_eq!(entries(&store, "1"), indexes(1..=6, 1));
    dir.change("2.raftlog", |bytes| bytes.resize(4096, 0));
    assert_eq!(codes(&dir.open()), [(Code::TORN_WRITE, Severity::Warning)]);
    dir.change("1.raftlog", |bytes| bytes.truncate(bytes.len() - 3));
    let store = dir.open();
    assert_eq!(codes(&store), [(Code::DAMAGE, Severity::Error)]);
    assert!(store.groups().unwrap().is_empty());
}

#[test]
fn a_damaged_batch_before_complete_ones_is_not_a_torn_write() {
    let batches = [batch().entries(1, 1..=4, 1), batch().entries(1, 5..=6, 1)];
    let dir = Dir::new(&[("1.raftlog", &batches)]);
    // Change the length of the first batch.
    dir.change("1.raftlog", |bytes| bytes[MAGIC.len() + 16 + 5] ^= 1);
    let store = dir.open();
    assert_eq!(codes(&store), [(Code::DAMAGE, Severity::Error)]);
    assert!(store.opening_findings()[0].to_string().contains("valid batches follow"));
}

#[test]
fn a_single_wrong_bit_is_corrected() {
    let state = local_state(4);
    let files: [(&str, &[BatchBuilder]); 2] = [
        (
            "1.raftlog",
            &[batch().entries(1, 1..=4, 1), batch().entries(1, 5..=6, 1).put(1, b"R", &state)],
        ),
        ("2.raftlog", &[batch().entries(2, 1..=3, 1)]),
    ];
    let dir = Dir::new(&files);
    let original = fs::read(dir.file("1.raftlog")).unwrap();
    // Bytes 61 to 68 hold the header's alignment field. raftlog does not correct that field,
    // because it only matters if a batch cannot be read.
    for at in (0..original.len()).filter(|at| !(61..69).contains(at)) {
        dir.change("1.raftlog", |bytes| bytes[at] ^= 1 << (at % 8));
        let salvage = dir.salvage();
        let group = GroupId::named("1");
        let read: Vec<_> =
            salvage.entries(&group).unwrap().map(|e| e.unwrap().entry.index.0).collect();
        assert_eq!(read, [1, 2, 3, 4, 5, 6], "byte {at}");
        assert_eq!(salvage.mended().len(), 1, "byte {at}");
        assert_eq!(salvage.salvaged(&group).dropped_total, 0, "byte {at}");
        dir.change("1.raftlog", |bytes| bytes.clone_from(&original));
    }
}

#[test]
fn the_terms_after_a_lost_batch_show_which_entries_may_have_been_replaced() {
    let lost = batch().entries(1, 5..=6, 1).entries(2, 5..=6, 1).entries(3, 3..=9, 2);
    let before = batch().entries(1, 1..=4, 1).entries(2, 1..=4, 1).entries(3, 1..=9, 1);
    let after = batch().entries(1, 7..=8, 1).entries(3, 10..=11, 2);
    let at = MAGIC.len() + 16 + before.bytes(1).len();
    let dir = Dir::new(&[("1.raftlog", &[before, lost.clone(), after])]);
    dir.change("1.raftlog", |bytes| bytes[at..at + lost.bytes(1).len()].fill(0xee));
    let salvage = dir.salvage();
    let of = |region| salvage.salvaged(&GroupId::named(region));
    let range = |first, last| IndexRange::new(LogIndex(first), LogIndex(last)).unwrap();
    assert_eq!(of("1").missing, [range(1, 6)]);
    assert_eq!(of("2").open_end, Some(Some(LogIndex(4))));
    // The lost batch may have replaced entries 2 to 9 of region 3, so these 8 entries count as
    // unchecked.
    assert_eq!((of("3").unchecked, &of("3").missing[..]), (8, &[][..]));
    assert_eq!(salvage.state(&GroupId::named("1")).bounds, Some(range(7, 8)));
}

/// An encoded RaftLocalState with term 1, commit index `commit` and last index 6.
fn local_state(commit: u8) -> [u8; 8] {
    [0x0a, 4, 8, 1, 24, commit, 16, 6]
}

/// The key and the value of an apply state. Entries up to `applied` were applied, none was
/// truncated, and `commit` is the newest committed entry, in term 1.
fn apply_state(applied: u8, commit: u8) -> ([u8; 9], Vec<u8>) {
    let mut key = [4, 0, 0, 0, 0, 0, 0, 0, 0];
    key[8] = applied;
    (key, vec![8, applied, 0x12, 4, 8, 0, 0x10, 0, 32, commit, 40, 1])
}

#[test]
fn a_region_that_stops_tikv_from_starting_is_reported_with_the_reason() {
    // `commit` goes into the local state, and `applied` and `applied_commit` into the apply state.
    // `reason` is why TiKV would not start.
    for (region, commit, (applied, applied_commit), reason) in [
        (1, 6, (6, 6), None),
        (2, 4, (6, 6), None),
        (3, 4, (6, 9), Some("the entry at its recorded commit index 9 is missing")),
        (4, 9, (6, 6), Some("its commit index 9 is above its last index 6")),
        (5, 4, (2, 4), Some("the last entry that it applied, 2, is missing")),
    ] {
        let (key, value) = apply_state(applied, applied_commit);
        let batch = batch().entries(region, 3..=6, 1).put(region, b"R", &local_state(commit));
        let store = Dir::new(&[("1.raftlog", &[batch.put(region, &key, &value)])]).open();
        let reported: Vec<String> =
            store.opening_findings().iter().map(ToString::to_string).collect();
        match reason {
            None => assert!(reported.is_empty(), "{reported:?}"),
            Some(reason) => {
                assert!(reported.len() == 1 && reported[0].contains(reason), "{reported:?}");
            }
        }
        assert_eq!(
            store.applied_in(&GroupId::named(&region.to_string())),
            Some(LogIndex(applied.into()))
        );
    }
}

#[test]
fn an_empty_rewrite_file_means_lost_entries_only_if_tikv_wrote_the_log() {
    // The key `R` holds TiKV's RaftLocalState, so it shows that TiKV wrote the log. Other programs
    // may have had nothing to move into the rewrite file.
    let entries = batch().entries(1, 3..=6, 1);
    let tikv_batch = entries.clone().put(1, b"R", &local_state(4));
    let zeros = (Code::TORN_WRITE, Severity::Info);
    for (batch, lost) in
        [(entries, vec![]), (tikv_batch, vec![(Code::MISSING_FILES, Severity::Error)])]
    {
        let dir = Dir::new(&[("1.rewrite", &[]), ("3.raftlog", &[batch])]);
        let store = dir.open();
        assert_eq!(codes(&store), lost, "{:?}", store.opening_findings());
        // raft-engine preallocates space and releases it when it closes the file. So a file that
        // was not closed ends in zeros. They are reported, but only as information.
        dir.change("1.rewrite", |bytes| bytes.resize(4096, 0));
        let store = dir.open();
        assert_eq!(codes(&store), [lost, vec![zeros]].concat(), "{:?}", store.opening_findings());
    }
}
