//! Counts the bytes and the calls with which a group's entries are read.

use super::*;
use crate::Memory;
use raftlog_vfs::sim::Operation;

const ENTRY_BYTES: usize = 300;

/// A closed log in which the groups have written in turn, `in_batch` of them with each batch.
fn interleaved(groups: u32, entries: u64, in_batch: usize) -> SimFs {
    let fs = SimFs::new(Profile::StrictPosix);
    let options =
        Options { segment_bytes: Some(1 << 20), level: Some(Durability::Low), ..options() };
    let log = sim_log(&fs, &options).expect("created");
    let create = |name: u32| log.create_group(&GroupId::named(&name.to_string())).expect("created");
    let groups = Vec::from_iter((1..=groups).map(create));
    for index in 1..=entries {
        for groups in groups.chunks(in_batch) {
            let mut batch = Batch::new();
            groups.iter().for_each(|it| batch.append(*it, &[entry_of(*it, index)]).expect("fits"));
            log.write(batch).expect("written");
        }
    }
    log.close().expect("closed");
    fs
}

fn entry_of(group: GroupNo, index: u64) -> Entry {
    let payload = [group.0 as u8, index as u8].repeat(ENTRY_BYTES / 2);
    Entry::command(LogIndex(index), Term(1), &payload)
}

/// The length of each read that `work` makes.
fn reads_of(fs: &SimFs, work: impl FnOnce()) -> Vec<u64> {
    fs.start_trace();
    work();
    let lengths = fs.take_trace().into_iter().filter_map(|call| match call.operation {
        Operation::Read { len_bytes, .. } => Some(len_bytes),
        _ => None,
    });
    lengths.collect()
}

fn read_group(log: &FastLog, group: GroupNo, entries: u64) {
    let found = log.entries(group, IndexRange::ALL).map(|it| it.expect("reads").entry);
    assert!(found.eq((1..=entries).map(|index| entry_of(group, index))));
    finish_due_work(log);
}

#[test]
fn a_follower_reads_little_more_than_its_entries() {
    let lazy = Memory::Lazy { budget_bytes: 1 << 20, prefetch_bytes: 256 << 10 };
    for (groups, in_batch, followers) in [(4, 1, 1), (20, 1, 1), (500, 1, 5), (500, 100, 100)] {
        let entries = u64::from(5000 / groups);
        let fs = interleaved(groups, entries, in_batch);
        for memory in [Memory::Index, lazy] {
            let log = sim_log(&fs, &Options { memory, ..options() }).expect("opens");
            let read = || (1..=followers).for_each(|it| read_group(&log, GroupNo(it), entries));
            let read_bytes: u64 = reads_of(&fs, read).iter().sum();
            let payload_bytes = u64::from(followers) * entries * ENTRY_BYTES as u64;
            assert!(read_bytes <= 16 * payload_bytes, "{groups}, {memory:?}: {read_bytes}");
        }
    }
}

#[test]
fn adjacent_entries_are_read_with_few_calls() {
    let fs = interleaved(1, 2000, 1);
    let log = sim_log(&fs, &Options { memory: Memory::Index, ..options() }).expect("opens");
    let reads = reads_of(&fs, || read_group(&log, GroupNo(1), 2000));
    assert!(reads.len() <= 10, "{reads:?}");
}

#[test]
fn a_part_of_a_shared_frame_has_its_true_place_and_its_damage_is_found() {
    let (fs, id) = (interleaved(100, 1, 100), GroupId::named("50"));
    let view = LogView::open(Arc::new(fs.clone()), Path::new("/log")).expect("opens");
    let read = || view.entries(&id, IndexRange::ALL).next().expect("an entry");
    let from_whole_frame = read().expect("reads");
    let reads = reads_of(&fs, || assert_eq!(read().expect("reads"), from_whole_frame));
    assert!(matches!(reads[..], [..=600]), "{reads:?}");
    let place = from_whole_frame.place;
    let file = fs.open(&place.file, OpenMode::ReadWrite).expect("opens");
    file.write_at(place.offset_bytes + place.len_bytes - 1, b"x").expect("written");
    assert!(matches!(read(), Err(Error::Fault(fault)) if fault.code == Code::DAMAGE));
}
