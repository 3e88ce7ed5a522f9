//! Rebuilds the regions that raft-engine holds in memory after opening its files. A region is a
//! shard of TiKV's data with its own Raft log.
//!
//! raft-engine keeps two queues of files. New data goes to the append queue. When append files are
//! purged, any data that is still needed moves to the rewrite queue.
//!
//! The two queues are replayed separately. Removals in the append queue (of a region, entries or a
//! key) apply to the rewrite queue too. Finally, the append queue's entries and keys override the
//! rewrite queue's.
//!
//! A single pass over both queues would lose entries. The append queue may begin with entries that
//! later batches replace. Until those batches are read, there seems to be a hole between the
//! entries of the two queues, and a region drops all entries before a hole.

use std::collections::{BTreeMap, HashMap};
use std::ops::ControlFlow;

use crate::api::{OpeningStep, OpeningWatch, StoreError};
use crate::formats::raft_engine::batches::{Batch, Batches, LogFile, Step};
use crate::formats::raft_engine::format::{EntryRanges, Item, Queue, SetPart, is_internal_key};
use crate::formats::raft_engine::slots::{Slot, Slots};
use crate::formats::raft_engine::states::{LOCAL_STATE, LocalState};
use crate::formats::raft_engine::tail;
use raftlog_model::{FaultKind, IndexRange, LogIndex, SharedBytes};

/// Number of bytes between progress reports.
const WATCH_BYTES: u64 = 1 << 20;
/// Prefix of the keys that GreptimeDB, another user of raft-engine, uses to list its logs.
const GREPTIMEDB_KEY: &[u8] = b"__sys_namespace_";

/// A region: consecutive entries, and keys with their values.
#[derive(Clone, Debug, Default)]
pub struct Region {
    /// The location of each entry.
    pub slots: Slots,
    pub keys: BTreeMap<Vec<u8>, SharedBytes>,
    /// What damage has made uncertain.
    pub doubts: RegionLosses,
    /// The region's position in the sorted group list.
    pub rank: u32,
}

/// What is uncertain about a region because some batches are lost. Empty unless the replay
/// continues after damage.
#[derive(Clone, Debug, Default)]
pub struct RegionLosses {
    /// The value of [`Replay::losses`] when entries were last written to the region. Batches that
    /// were lost after this write may also have changed the region.
    pub losses_before_last_write: u32,
    /// Missing entries. All entries before a hole count as missing too, because raft-engine cannot
    /// store a log with holes.
    pub missing: Vec<IndexRange>,
    /// Number of entries that a lost batch may have replaced.
    pub possibly_replaced_entries: u64,
    /// Whether entries before the first one may be missing.
    pub may_lack_first_entries: bool,
    /// The entries before each hole, as regions without keys, in ascending order.
    pub before_holes: Vec<Region>,
    /// The entries that a lost batch may have replaced, together with earlier ones.
    pub breaks: Vec<LogIndex>,
    /// A compaction has removed the entries before this index.
    pub kept_from: u64,
}

impl RegionLosses {
    /// Forgets the entries from `index` on, because new entries replace them.
    fn replace_from(&mut self, index: u64) {
        let is_affected =
            |it: &&mut Region| it.slots.bounds().is_none_or(|it| index <= it.last().0);
        for part in self.before_holes.iter_mut().rev().take_while(is_affected) {
            part.slots.make_room(index);
        }
        for last in self.breaks.iter_mut().rev().take_while(|it| index <= it.0) {
            *last = LogIndex(index.saturating_sub(1));
        }
    }
}

impl Region {
    /// The state from which TiKV starts the region; empty if it is not stored.
    pub fn state(&self) -> LocalState {
        let state = self.keys.get(LOCAL_STATE).and_then(|state| LocalState::read(state));
        state.unwrap_or_default()
    }

    /// The commit index, or 0 if it is not stored.
    pub fn commit_index(&self) -> u64 {
        self.state().hard.commit.unwrap_or_default().0
    }

    /// Whether the first entry that the region still has in `range` is stored in `file`, in the
    /// batch at offset `batch_at`. Returns `false` if `range` is `None` or the region has no entry
    /// in it.
    pub fn uses_batch(&self, range: Option<IndexRange>, file: usize, batch_at: u64) -> bool {
        let first = range.and_then(|range| self.slots.within(range).next());
        first.is_some_and(|(_, slot)| {
            slot.batch_at == batch_at && usize::try_from(slot.file) == Ok(file)
        })
    }

    /// Records what lost batches may have changed, before new entries are added. `losses` is the
    /// current value of [`Replay::losses`]. The first new entry has the index `index` and the term
    /// `term`.
    ///
    /// If the stored entry before `index` also has the term `term`, the lost batches replaced
    /// nothing: the leader of that term had that stored entry and all earlier ones when it wrote
    /// the new entries. Otherwise, the lost batches may have replaced earlier entries, except for
    /// committed ones, which are never replaced.
    fn record_doubts(&mut self, losses: u32, index: u64, term: u64) {
        self.doubts.replace_from(index);
        if self.doubts.losses_before_last_write == losses {
            return;
        }
        self.doubts.losses_before_last_write = losses;
        let before = index.checked_sub(1).map(LogIndex);
        match self.slots.bounds().zip(before) {
            None => self.doubts.may_lack_first_entries = true,
            Some((own, before)) if own.last() < before => {
                self.set_aside_before_hole(before, term);
            }
            Some((own, before)) => {
                if self.slots.get(before).is_some_and(|slot| slot.term != term) {
                    let certain = self.commit_index().max(own.first().0);
                    self.doubts.possibly_replaced_entries += before.0.saturating_sub(certain);
                    self.doubts.breaks.push(before);
                }
            }
        }
    }

    /// Removes all entries, because a hole up to `hole_end` follows them, and then an entry of `next_term`.
    fn set_aside_before_hole(&mut self, hole_end: LogIndex, next_term: u64) {
        let Some(own) = self.slots.bounds() else { return };
        self.doubts.missing.extend(IndexRange::new(own.first(), hole_end));
        if self.slots.get(own.last()).is_some_and(|slot| slot.term != next_term) {
            self.doubts.breaks.push(own.last());
        }
        let slots = std::mem::take(&mut self.slots);
        self.doubts.before_holes.push(Region { slots, ..Region::default() });
    }

    /// The entries before each hole, and then the region itself.
    pub fn parts(&self) -> impl Iterator<Item = &Region> {
        self.doubts.before_holes.iter().chain([self])
    }

    /// Merges in `newer`, the same region from the append queue, whose entries and keys take
    /// precedence.
    fn merge_newer(&mut self, mut newer: Region) {
        // A hole in the append queue also disconnects the rewrite queue's entries from the rest.
        if (!newer.doubts.missing.is_empty() || newer.doubts.may_lack_first_entries)
            && let Some((own, later)) = self.slots.bounds().zip(newer.slots.bounds())
            && let Some(before) = later.first().previous().filter(|before| own.last() < *before)
        {
            let next_term = newer.slots.get(later.first()).map_or(0, |slot| slot.term);
            self.set_aside_before_hole(before, next_term);
        }
        if let Some(first) = newer.parts().find_map(|it| it.slots.bounds()) {
            self.doubts.replace_from(first.first().0);
        }
        self.doubts.before_holes.append(&mut newer.doubts.before_holes);
        self.doubts.breaks.append(&mut newer.doubts.breaks);
        self.doubts.kept_from = self.doubts.kept_from.max(newer.doubts.kept_from);
        self.slots.append(newer.slots);
        self.keys.append(&mut newer.keys);
        self.doubts.losses_before_last_write =
            self.doubts.losses_before_last_write.max(newer.doubts.losses_before_last_write);
        self.doubts.missing.append(&mut newer.doubts.missing);
        self.doubts.possibly_replaced_entries += newer.doubts.possibly_replaced_entries;
        self.doubts.may_lack_first_entries |= newer.doubts.may_lack_first_entries;
    }
}

/// Statistics of a replay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub batches: u64,
    /// Total length of the batches.
    pub bytes: u64,
    /// Entries in the batches, including replaced ones.
    pub entries: u64,
}

/// The position at which a file became unreadable.
#[derive(Clone, Debug)]
pub struct Stop {
    /// Position of the file in the list of files.
    pub file: usize,
    pub at: u64,
    pub kind: FaultKind,
}

/// The result of replaying the files.
#[derive(Debug, Default)]
pub struct Replay {
    pub regions: BTreeMap<u64, Region>,
    pub stops: Vec<Stop>,
    pub counts: Counts,
    /// Number of damaged byte ranges in which batches were lost. Damage that extends to the end of
    /// a queue is not counted. Always 0 unless the replay continues after damage.
    pub losses: u32,
    /// Whether GreptimeDB wrote the files. Its logs are not Raft logs.
    pub is_greptimedb: bool,
}

/// How the replay handles damage in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterDamage {
    /// Stop replaying the queue, because the effect of the lost batches is unknown.
    Stop,
    /// Continue with the next undamaged batches. [`RegionLosses`] records what is uncertain.
    Continue,
}

type Regions = HashMap<u64, Region>;

struct Replayer<'f> {
    files: &'f [LogFile],
    after_damage: AfterDamage,
    /// The regions of the rewrite queue.
    rewritten: Regions,
    /// The regions of the append queue.
    appended: Regions,
    /// File and offset of each batch in an incomplete set, by set id. A set is a sequence of
    /// batches that is applied atomically once its last batch has been read.
    sets: HashMap<u64, Vec<(usize, u64)>>,
    replay: Replay,
}

/// Replays `files`. The rewrite queue's files must come first.
///
/// # Errors
/// When a file cannot be read; `Stopped` if `watch` cancels.
pub fn replay(
    files: &[LogFile],
    after_damage: AfterDamage,
    watch: &mut OpeningWatch<'_>,
) -> Result<Replay, StoreError> {
    let (rewritten, appended, sets) = Default::default();
    let mut replayer =
        Replayer { files, after_damage, rewritten, appended, sets, replay: Replay::default() };
    let total_bytes = files.iter().map(|file| file.source.size_bytes).sum();
    let mut done_bytes = 0u64;
    let mut ended_queue = None;
    for (number, file) in files.iter().enumerate() {
        if ended_queue != Some(file.name.queue)
            && !replayer.replay_file(number, &mut |at| {
                watch(OpeningStep { done_bytes: done_bytes.saturating_add(at), total_bytes })
            })?
        {
            ended_queue = Some(file.name.queue);
        }
        done_bytes = done_bytes.saturating_add(file.source.size_bytes);
    }
    Ok(replayer.merged())
}

impl Replayer<'_> {
    /// Whether a file is the last in its queue, and so may end with an interrupted write.
    fn is_newest(&self, file: usize) -> bool {
        let queue = |file: usize| self.files.get(file).map(|file| file.name.queue);
        queue(file) != queue(file + 1)
    }

    /// Replays a file. Returns whether to replay the next file of its queue.
    fn replay_file(
        &mut self,
        number: usize,
        watch: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<bool, StoreError> {
        let files = self.files;
        let Some(file) = files.get(number) else { return Ok(true) };
        let header = match &file.header {
            Ok(header) => *header,
            Err(kind) => {
                self.replay.stops.push(Stop { file: number, at: 0, kind: kind.clone() });
                return Ok(self.record_unread_end(number));
            }
        };
        let mut batches = Batches::new(file, header, 0);
        let mut reported = 0;
        loop {
            let batch = match batches.step()? {
                Step::Batch(batch) => batch,
                Step::End => return Ok(true),
                Step::Broken(kind) => {
                    let at = batches.at();
                    self.replay.stops.push(Stop { file: number, at, kind });
                    if self.after_damage == AfterDamage::Continue
                        && let Some(next) = batches.next_sound(at)?
                    {
                        self.replay.losses += 1;
                        batches.jump(next);
                        continue;
                    }
                    return Ok(self.record_unread_end(number));
                }
            };
            if let Err(kind) = &batch.block
                && self.is_newest(number)
                && !batches.has_sound_next()?
                && tail::may_be_torn(file, &batch)?
            {
                self.replay.stops.push(Stop { file: number, at: batch.at, kind: kind.clone() });
                return Ok(false);
            }
            self.apply_when_complete(number, &batch)?;
            if batch.end().saturating_sub(reported) >= WATCH_BYTES {
                reported = batch.end();
                if watch(reported).is_break() {
                    return Err(StoreError::Stopped);
                }
            }
        }
    }

    /// Records that `file` could not be read to its end. Returns whether to replay the next file of
    /// its queue.
    fn record_unread_end(&mut self, file: usize) -> bool {
        if self.after_damage == AfterDamage::Continue && !self.is_newest(file) {
            self.replay.losses += 1;
        }
        self.after_damage == AfterDamage::Continue
    }

    /// Applies a batch. A batch that belongs to a set is held back until the set is complete.
    fn apply_when_complete(&mut self, file: usize, batch: &Batch) -> Result<(), StoreError> {
        self.replay.counts.batches += 1;
        self.replay.counts.bytes = self.replay.counts.bytes.saturating_add(batch.head.len_bytes);
        let queue = self.files.get(file).map_or(Queue::Append, |file| file.name.queue);
        let set = if queue == Queue::Rewrite { batch.items().batch_set() } else { None };
        match set {
            None => self.apply(queue, file, batch),
            Some((set, SetPart::Begin)) => {
                self.sets.insert(set, vec![(file, batch.at)]);
            }
            Some((set, SetPart::Middle)) => {
                if let Some(waiting) = self.sets.get_mut(&set) {
                    waiting.push((file, batch.at));
                }
            }
            Some((set, SetPart::End)) => {
                if let Some(waiting) = self.sets.remove(&set) {
                    for (file, at) in waiting {
                        self.apply_at(file, at)?;
                    }
                    self.apply(queue, file, batch);
                }
            }
        }
        Ok(())
    }

    /// Rereads a batch from the rewrite queue and applies it.
    fn apply_at(&mut self, number: usize, at: u64) -> Result<(), StoreError> {
        let files = self.files;
        let Some(file) = files.get(number) else { return Ok(()) };
        let Ok(header) = &file.header else { return Ok(()) };
        if let Ok(batch) = Batches::new(file, *header, at).read(at)? {
            self.apply(Queue::Rewrite, number, &batch);
        }
        Ok(())
    }

    /// Applies the items of a batch to the regions of its queue.
    fn apply(&mut self, queue: Queue, file: usize, batch: &Batch) {
        let file = u32::try_from(file).unwrap_or(u32::MAX);
        for (group, item) in batch.items() {
            let regions = match queue {
                Queue::Rewrite => &mut self.rewritten,
                Queue::Append => &mut self.appended,
            };
            match item {
                Item::Entries(ranges) => {
                    self.replay.counts.entries += ranges.count;
                    let region = regions.entry(group).or_default();
                    append_entries(region, self.replay.losses, ranges, (file, batch));
                }
                Item::Put(key, _) | Item::Delete(key) if is_internal_key(key) => {
                    self.replay.is_greptimedb |= key.starts_with(GREPTIMEDB_KEY);
                }
                Item::Put(key, value) => {
                    let keys = &mut regions.entry(group).or_default().keys;
                    keys.insert(key.to_vec(), SharedBytes::from(value));
                }
                Item::RemoveGroup | Item::Compact(_) | Item::Delete(_) => {
                    remove(&mut self.rewritten, group, item);
                    if queue == Queue::Append {
                        remove(&mut self.appended, group, item);
                    }
                }
            }
        }
    }

    /// Merges the regions of both queues.
    fn merged(mut self) -> Replay {
        let mut regions: BTreeMap<u64, Region> = self.rewritten.into_iter().collect();
        for (group, appended) in self.appended {
            regions.entry(group).or_default().merge_newer(appended);
        }
        regions.retain(|_, region| region.slots.count() > 0 || !region.keys.is_empty());
        self.replay.regions = regions;
        self.replay
    }
}

/// Appends entries to a region of one queue.
fn append_entries(
    region: &mut Region,
    losses: u32,
    ranges: EntryRanges<'_>,
    (file, batch): (u32, &Batch),
) {
    let mut slots =
        ranges.zip(ranges.first..).map(|(range, index)| Slot::new(file, batch, range, index));
    let Some(first) = slots.next() else { return };
    region.record_doubts(losses, ranges.first, first.term);
    region.slots.make_room(ranges.first);
    region.slots.push(&first);
    slots.for_each(|slot| region.slots.push(&slot));
}

/// Applies an item that removes a region, entries or a key from one queue.
fn remove(regions: &mut Regions, group: u64, item: Item<'_>) {
    match (item, regions.get_mut(&group)) {
        (Item::RemoveGroup, _) => {
            regions.remove(&group);
        }
        (Item::Compact(index), Some(region)) => {
            region.slots.compact(index);
            region.doubts.kept_from = region.doubts.kept_from.max(index);
        }
        (Item::Delete(key), Some(region)) => {
            region.keys.remove(key);
        }
        _ => {}
    }
}
