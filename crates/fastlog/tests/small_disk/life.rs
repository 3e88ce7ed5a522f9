//! The life of a log on a small disk, drawn by seed. `tests/helpers/kernel` runs it on real file systems.

use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::model::{Entry, GroupId, IndexRange, LogId, LogIndex, Term};
use raftlog_fastlog::policy::{Durability, Strategy};
use raftlog_fastlog::vfs::sim::{Dice, Seed};
use raftlog_fastlog::{AppliedAndSynced, Batch, Error, FastLog, Memory, Options};

/// What the guide counts for a live entry besides its payload.
const ENTRY_BYTES: u64 = 20;

/// Which entries are compacted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mix {
    /// Quiet groups write all the live entries first. Then one group writes and compacts.
    QuietFirst,
    /// The entries of the quiet groups arrive between those of the busy one.
    Creeping,
    /// All groups write, and any of them is compacted.
    Random,
    /// Like `QuietFirst`, but the busy group replaces most of its entries.
    Overwriting,
}

#[derive(Clone, Copy, Debug)]
pub struct Life {
    seed: u64,
    disk_bytes: u64,
    pub live_percent: u64,
    mix: Mix,
    groups: usize,
    payload_bytes: u64,
    /// How much is appended between two calls of `purge`. `u64::MAX` leaves it to the appends.
    purge_bytes: u64,
    has_default_options: bool,
}

/// The entries of each group are those after `compacted` through `last`.
#[derive(Clone, Copy, Default)]
struct Extent {
    compacted: u64,
    last: u64,
}

fn number(group: usize) -> GroupNo {
    GroupNo(group as u32 + 1)
}

impl Life {
    pub fn drawn(seed: u64, disk_bytes: u64) -> Life {
        let mut dice = Dice::new(Seed(seed));
        let mixes = [Mix::QuietFirst, Mix::Creeping, Mix::Random, Mix::Overwriting];
        Life {
            seed,
            disk_bytes,
            live_percent: [75, 75, 75, 20 + 15 * dice.below(4)][dice.index(4)],
            mix: mixes[seed as usize % mixes.len()],
            groups: [2, 11, 100, 1000][dice.index(4)],
            payload_bytes: [60, 1000, 5000, 100_000, disk_bytes / 17][dice.index(5)],
            purge_bytes: [200_000, 1_000_000, 5_000_000, u64::MAX][dice.index(4)],
            has_default_options: dice.below(3) > 0,
        }
    }

    fn options(&self, dice: &mut Dice) -> Options {
        if self.has_default_options {
            return Options::default();
        }
        Options {
            level: Some(Durability::ALL[dice.index(3)]),
            strategy: Some(Strategy::ALL[dice.index(2)]),
            memory: [Memory::Index, Memory::LAZY][dice.index(2)],
            ..Options::default()
        }
    }

    fn entry(&self, group: usize, index: u64) -> Entry {
        let mut payload = vec![group as u8; self.payload_bytes as usize];
        payload[..8].copy_from_slice(&index.to_le_bytes());
        Entry::command(LogIndex(index), Term(1), &payload)
    }

    /// Writes `disks` times the size of the disk, with restarts. No call may fail. Returns how many
    /// bytes were copied for each byte that was appended after the disk had been written once.
    pub fn run(
        &self,
        disks: u64,
        open: impl Fn(&Options) -> Result<FastLog, Error>,
    ) -> Result<f64, Error> {
        let mut dice = Dice::new(Seed(self.seed));
        let mut log = open(&self.options(&mut dice))?;
        let (mut groups, mut batch) = (vec![Extent::default(); self.groups], Batch::new());
        for group in 0..self.groups {
            batch.name_group(number(group), &GroupId::named(&group.to_string()), None, &[])?;
        }
        log.write(batch)?;
        let (mut appended, mut unpurged, mut copied) = (0, 0, 0);
        while appended < disks * self.disk_bytes {
            let copied_before = log.counters().copied_bytes;
            let bytes = self.step(&log, &mut groups, &mut dice)?;
            (appended, unpurged) = (appended + bytes, unpurged + bytes);
            if unpurged >= self.purge_bytes {
                log.purge()?;
                unpurged = 0;
            }
            if appended > self.disk_bytes {
                copied += log.counters().copied_bytes - copied_before;
            }
            if dice.below(self.disk_bytes / 2) < bytes {
                drop(log);
                log = open(&self.options(&mut dice))?;
            }
        }
        log.close()?;
        self.compare(&open(&Options::default())?, &groups)?;
        Ok(copied as f64 / (appended - self.disk_bytes) as f64)
    }

    /// Compacts as much as the next batch needs, and appends it. Group 0 is the busy one.
    fn step(&self, log: &FastLog, groups: &mut [Extent], dice: &mut Dice) -> Result<u64, Error> {
        let entry_bytes = self.payload_bytes + ENTRY_BYTES;
        let live_max = self.disk_bytes * self.live_percent / 100 / entry_bytes;
        let count_max = 200_000u64.div_ceil(entry_bytes);
        let count = 1 + dice.below(count_max);
        let live = |groups: &[Extent]| groups.iter().map(|it| it.last - it.compacted).sum::<u64>();
        while live(groups) + count > live_max {
            let group = if self.mix == Mix::Random { dice.index(groups.len()) } else { 0 };
            compact(log, number(group), &mut groups[group])?;
        }
        let has_quiet_room = live(&groups[1..]) + count + 2 * count_max <= live_max;
        let is_spread = match self.mix {
            Mix::QuietFirst | Mix::Overwriting => has_quiet_room,
            Mix::Creeping => has_quiet_room && dice.below(3) > 0,
            Mix::Random => true,
        };
        let (mut batch, mut left) = (Batch::new(), count);
        while left > 0 {
            let group = if is_spread { 1 + dice.index(groups.len() - 1) } else { 0 };
            let together = if is_spread && dice.below(20) > 0 { 1 } else { left };
            let last = &mut groups[group].last;
            let entries: Vec<Entry> =
                (1..=together).map(|it| self.entry(group, *last + it)).collect();
            batch.append(number(group), &entries)?;
            (*last, left) = (*last + together, left - together);
        }
        if self.mix == Mix::Overwriting && !is_spread && count > 1 {
            groups[0].last -= count - 1;
            batch.truncate(number(0), LogIndex(groups[0].last + 1));
        }
        log.write(batch).map(|()| count * entry_bytes)
    }

    fn compare(&self, log: &FastLog, groups: &[Extent]) -> Result<(), Error> {
        for (group, Extent { compacted, last }) in groups.iter().enumerate() {
            let mut expected = (compacted + 1..=*last).map(|index| self.entry(group, index));
            for found in log.entries(number(group), IndexRange::ALL) {
                assert!(Some(found?.entry) == expected.next(), "group {group} of {self:?}");
            }
            assert!(expected.next().is_none(), "group {group} of {self:?}");
        }
        Ok(())
    }
}

/// Compacts the older half of a group.
fn compact(log: &FastLog, group: GroupNo, extent: &mut Extent) -> Result<(), Error> {
    if extent.compacted == extent.last {
        return Ok(());
    }
    extent.compacted += (extent.last - extent.compacted).div_ceil(2);
    let (mut batch, index) = (Batch::new(), LogIndex(extent.compacted));
    batch.compact(group, LogId { index, term: Term(1) }, AppliedAndSynced::through(index));
    log.write(batch)
}
