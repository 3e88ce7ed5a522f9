//! What the adapter remembers is always what the log has, and stays within the log's memory.

use std::sync::Arc;

use fastrand::Rng;
use raft::GetEntriesContext;
use raft::prelude::*;
use raftlog_fastlog::Stepping;
use raftlog_raft_rs::{Fill, Groups, LogStore, Memory};
use raftlog_vfs::sim::{Fault, FaultPlan, Profile, Refusal, SimClock, SimFs};

const BUDGET_BYTES: usize = 1 << 20;

fn open(fs: &SimFs) -> Groups<LogStore> {
    let builder = LogStore::builder("/log").on(Arc::new(fs.clone()), Arc::new(SimClock::new()));
    let builder = builder.options(|options| {
        options.stepping = Stepping::Caller;
        options.segment_bytes = Some(64 << 10);
        options.fill = Fill::Never;
        options.memory = Memory::Eager { budget_bytes: BUDGET_BYTES as u64 };
    });
    builder.open_groups().unwrap()
}

fn entry(index: u64, term: u64, data: Vec<u8>) -> Entry {
    Entry { index, term, data: data.into(), ..Entry::default() }
}

/// The entries that the log must have.
struct Model {
    first: u64,
    entries: Vec<Entry>,
    commit: u64,
    term: u64,
}

impl Model {
    fn end(&self) -> u64 {
        self.first + self.entries.len() as u64
    }

    /// Makes a call, and follows it if the log accepts it.
    fn call(&mut self, store: &LogStore, random: &mut Rng) {
        match random.u8(..12) {
            0 => {
                let mut snapshot = Snapshot::default();
                let index = random.u64(self.commit + 1..self.end() + 3);
                snapshot.mut_metadata().index = index;
                snapshot.mut_metadata().term = self.term;
                if store.submit_apply_snapshot(&snapshot).is_ok() {
                    self.entries.clear();
                    self.first = index + 1;
                    self.commit = index;
                }
            }
            1 => {
                let first = random.u64(self.first..=self.end());
                if store.submit_compact_before(first).is_ok() {
                    self.entries.drain(..(first - self.first) as usize);
                    self.first = first;
                    self.commit = self.commit.max(first - 1);
                }
            }
            2 => self.term += 1,
            // The last of these leaves a hole, and is refused.
            3 | 4 => self.append(store, random.u64(self.commit + 1..=self.end() + 1), random),
            _ => self.append(store, self.end(), random),
        }
    }

    fn append(&mut self, store: &LogStore, first: u64, random: &mut Rng) {
        // Any index may begin a log that has never had an entry.
        let first = if self.end() == 1 { 1 } else { first };
        let indexes = first..first + random.u64(1..4);
        let data = |random: &mut Rng| vec![random.u8(..); random.usize(..40)];
        let new = Vec::from_iter(indexes.map(|index| entry(index, self.term, data(random))));
        if store.submit_append(&new).is_ok() {
            self.entries.truncate((first - self.first) as usize);
            self.entries.extend(new);
        }
    }

    fn assert_is_in(&self, store: &LogStore, random: &mut Rng) {
        assert_eq!(store.first_index(), Ok(self.first));
        assert_eq!(store.last_index(), Ok(self.end() - 1));
        for entry in &self.entries {
            assert_eq!(store.term(entry.index), Ok(entry.term));
        }
        if self.entries.is_empty() || random.bool() {
            return;
        }
        let start = random.usize(self.entries.len().saturating_sub(6)..self.entries.len());
        let mut expected =
            self.entries[start..random.usize(start + 1..=self.entries.len())].to_vec();
        let low = expected[0].index;
        let high = low + expected.len() as u64;
        let bytes_max = random.choice([None, Some(0), Some(60)]).unwrap();
        raft::util::limit_size(&mut expected, bytes_max);
        let context = GetEntriesContext::empty(random.bool());
        assert_eq!(store.entries(low, high, bytes_max, context), Ok(expected));
    }
}

#[test]
fn with_two_handles_truncations_snapshots_and_failed_writes() {
    for seed in 0..100 {
        let mut random = Rng::with_seed(seed);
        let fs = SimFs::new(Profile::Drop);
        let groups = open(&fs);
        let handles = [groups.create("a").unwrap(), groups.open("a").unwrap()];
        let mut model = Model { first: 1, entries: Vec::new(), commit: 0, term: 1 };
        for step in 0..120 {
            model.call(&handles[random.usize(..2)], &mut random);
            if step == 100 {
                let refusal = random.choice([Refusal::Eio, Refusal::Enospc]).unwrap();
                fs.set_faults(FaultPlan::new().at(fs.calls(), Fault::Fails(refusal)));
            }
            if step % 10 == 0 {
                let _may_fail = handles[0].sync();
            }
            model.assert_is_in(&handles[random.usize(..2)], &mut random);
        }
    }
}

/// The adapter shares the bytes of the entries that it keeps.
fn is_kept(entry: &Entry) -> bool {
    !entry.data.is_unique()
}

fn group_with_an_entry(groups: &Groups<LogStore>, name: &str) -> LogStore {
    let store = groups.create(name).unwrap();
    store.append(&[entry(1, 1, vec![1])]).unwrap();
    store
}

#[test]
fn entries_are_kept_within_the_budget_and_only_until_they_are_applied() {
    const ENTRY_BYTES: usize = 10_000;
    let groups = open(&SimFs::new(Profile::Drop));
    let stores = Vec::from_iter((0..100).map(|n| group_with_an_entry(&groups, &n.to_string())));
    for index in 2..5 {
        let entries = Vec::from_iter(stores.iter().map(|_| entry(index, 1, vec![2; ENTRY_BYTES])));
        for (store, entry) in stores.iter().zip(&entries) {
            store.append(std::slice::from_ref(entry)).unwrap();
        }
        let kept_bytes = entries.iter().filter(|entry| is_kept(entry)).count() * ENTRY_BYTES;
        assert!((BUDGET_BYTES / 5..=BUDGET_BYTES / 4).contains(&kept_bytes), "{kept_bytes}");
        for (store, entry) in stores.iter().zip(&entries) {
            let applied = store.entries(index, index + 1, None, GetEntriesContext::empty(false));
            assert_eq!(applied.unwrap(), std::slice::from_ref(entry));
            assert!(!is_kept(entry));
        }
    }
}

#[test]
fn a_backlog_shares_no_buffer_and_ends_with_a_snapshot() {
    let groups = open(&SimFs::new(Profile::Drop));
    let store = group_with_an_entry(&groups, "a");
    let entries = [entry(2, 1, vec![2]), entry(3, 1, vec![3])];
    store.append(&entries[..1]).unwrap();
    store.append(&entries[1..]).unwrap();
    assert_eq!(entries.each_ref().map(is_kept), [true, false]);

    let mut snapshot = Snapshot::default();
    snapshot.mut_metadata().index = 9;
    snapshot.mut_metadata().term = 2;
    store.apply_snapshot(&snapshot).unwrap();
    assert!(!is_kept(&entries[0]));
}
