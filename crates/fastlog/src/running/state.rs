//! The data that threads share under one lock: the state visible to readers, the write queue, and
//! the progress of every operation.
//!
//! An operation is a batch that a caller submits. It is first accepted, then written, then durable.
//! Each of these stages is called a mark ([`Ack`]). A flush writes all queued batches. Readers see
//! an operation once it has reached the mark [`Promise::visible`].
//!
//! A batch that only moves commit indexes is a *rider* for as long as nobody waits for it. Raft can
//! learn a commit index again, so a rider is not worth a flush: it stays in the queue until another
//! batch causes one, or until the log has been idle for a while.

pub(crate) mod admission;
mod room;
mod segments;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use crate::counters::Counters;
use crate::error::{Error, Refusal};
use crate::files::directory::Files;
use crate::files::syncs::{IDLE_AFTER, Syncs};
use crate::format::{
    FRAMES_OFFSET, FramePlace, GroupNo, Payload, REUSABLE_BYTES_MAX, SegmentNo, Settings, TooLarge,
    keep_for_reuse,
};
use crate::options::{Options, Stepping};
use crate::policy::{Ack, Flush, Promise};
use crate::read::cache::FrameCache;
use crate::running::core::Chore;
use crate::running::group_commit::GroupCommit;
use crate::running::open::Opened;
use crate::running::watchers::{Notification, Watchers};
use crate::support::group_map::GroupMap;
use crate::support::monotonic_clock::MonotonicClock;
use crate::support::threads::ThreadId;
use crate::support::watermarks::{GroupOps, OpNo, Watermarks};
use crate::tables::batch::{Batch, Change, Effect, GroupExtent, StatePart};
use crate::tables::groups::Tables;
use crate::write::disk::{Copies, Needs};
use crate::write::reserve::{Claim, Reserve, Shares};
use crate::write::space::{Room, Space};
use crate::write::tail::{Accepted, Tail, check_size};
use crate::write::writer::Writer;
use raftlog_model::{Durability, GroupId, HardState, LogIndex};
use raftlog_vfs::Held;
use raftlog_vfs::os::processors;

use admission::Overdraft;
pub(crate) use segments::Extent;

/// How long batches are held back so that several can be written together. This is only done at
/// level -1 in memory-first mode, where a crash may lose acknowledged entries of any age.
const COLLECT_TIME: Duration = Duration::from_millis(1);
/// Once this many bytes are queued, they are written without waiting for [`COLLECT_TIME`].
const COLLECT_BYTES: u64 = 1 << 20;
/// If the last batch of a flush is at least this large, the flushing thread keeps the batch's
/// buffer. The thread's next batch then uses memory that is still in the CPU cache.
const LARGE_BYTES: usize = 16 << 10;

/// How long the background thread waits before it writes batches that were put back.
const RETRY_AFTER: Duration = Duration::from_millis(20);

/// A slot for the error of a flush. All operations share one empty slot until a flush fails. The
/// error is then stored in that slot, together with the number of the last operation that is still
/// in the log. The operations with higher numbers that share the slot have failed. Operations that
/// are accepted afterwards get a new, empty slot.
#[derive(Default)]
pub(crate) struct Failure(OnceLock<(OpNo, Error)>);

impl Failure {
    /// The error of the operation `op`, if it has failed.
    pub(crate) fn of(&self, op: OpNo) -> Option<&Error> {
        self.0.get().filter(|(last_good, _)| op > *last_good).map(|(_, error)| error)
    }

    /// The error of `op` if it has failed, `Ok` if `watermark` has reached it, and `None` otherwise.
    pub(crate) fn outcome(&self, op: OpNo, watermark: OpNo) -> Option<Result<(), Error>> {
        match self.of(op) {
            Some(error) => Some(Err(error.clone())),
            None => (watermark >= op).then_some(Ok(())),
        }
    }
}

/// What a caller needs to wait for the batch that it has submitted.
pub(crate) struct Receipt {
    pub(crate) op: OpNo,
    pub(crate) ack: Ack,
    pub(crate) failure: Arc<Failure>,
    /// Whether the batch was accepted as a rider.
    pub(crate) rides: bool,
}

/// An amount of data that waits to be written.
#[derive(Clone, Copy, Debug, Default)]
struct Amount {
    entries: u64,
    bytes: u64,
    /// What the batches add to the base, unless the tables show that already.
    growth_bytes: u64,
}

impl Amount {
    /// A batch without entries counts as one entry, so that the queue limit also applies to such
    /// batches.
    fn of(batch: &Batch) -> Amount {
        Amount {
            entries: batch.entries.max(1).into(),
            bytes: batch.payload.bytes().len() as u64,
            growth_bytes: 0,
        }
    }

    fn plus(self, other: Amount) -> Amount {
        Amount {
            entries: self.entries.saturating_add(other.entries),
            bytes: self.bytes.saturating_add(other.bytes),
            growth_bytes: self.growth_bytes.saturating_add(other.growth_bytes),
        }
    }
}

/// The state of a group after its accepted batches, including those that readers do not see yet.
#[derive(Clone, Default)]
pub(crate) struct Pending {
    /// Where the group's entries begin and end; `None` if the tables have the current value.
    extent: Option<GroupExtent>,
    /// The hard state; `None` if the tables have the current value.
    hard: Option<Arc<HardState>>,
    /// The last operation that added, removed or replaced entries.
    entries_op: OpNo,
    /// The last operation that changed the group's term, its vote or one of its stable keys.
    vote_op: OpNo,
}

/// The limits and flush thresholds of a log. They do not change while it is open.
struct Rules {
    promise: Promise,
    /// How much may wait to be written.
    queue_max: Amount,
    /// When this much is queued, a flush begins at once. Otherwise it begins after `flush_delay`.
    flush_at: Amount,
    flush_delay: Duration,
    /// Whether a flush begins at once when somebody waits for it.
    follows_load: bool,
    entry_bytes_max: u64,
    groups_max: u64,
    segment_bytes: u64,
}

impl Rules {
    fn new(promise: Promise, settings: &Settings, options: &Options) -> Rules {
        let queue_max = Amount {
            entries: promise.unflushed_entries.into(),
            bytes: options.queue_bytes,
            growth_bytes: 0,
        };
        let writers_wait = promise.visible != Ack::Accepted;
        let (entries, flush_delay) = match settings.flush {
            // Writers that wait for the disk share a flush without any delay.
            Flush::Batch { .. } if writers_wait && options.follow_load => (0, Duration::ZERO),
            Flush::Batch { threshold_entries, interval } => (threshold_entries.into(), interval),
            Flush::Immediate if settings.level == Durability::Low && !writers_wait => {
                (queue_max.entries / 2, COLLECT_TIME)
            }
            Flush::Immediate => (0, Duration::ZERO),
        };
        let bytes = if settings.flush == Flush::Immediate { COLLECT_BYTES } else { u64::MAX };
        Rules {
            promise,
            queue_max,
            flush_at: Amount {
                entries: entries.max(1),
                bytes: bytes.min(queue_max.bytes / 2),
                growth_bytes: 0,
            },
            flush_delay,
            follows_load: options.follow_load,
            entry_bytes_max: options.entry_bytes_max,
            groups_max: options.groups_max,
            segment_bytes: settings.segment_bytes,
        }
    }
}

/// Accumulates the results of checking the effects of one batch.
#[derive(Default)]
struct Checked {
    /// Whether the batch is acknowledged like a vote. True if it changes a term, a vote or a stable
    /// key, or repeats a term or vote that is not durable yet.
    is_vote: bool,
    /// Whether the batch does more than move commit indexes.
    changes_more: bool,
    added: u64,
    removed: u64,
    /// For each name that the batch assigns or frees: its new owner, or `None` if freed.
    owners: Option<BTreeMap<GroupId, Option<GroupNo>>>,
}

pub(crate) struct State {
    pub(crate) tables: Tables,
    pub(crate) cache: FrameCache,
    pub(crate) clock: MonotonicClock,
    /// `None` while a thread has taken the writer. That thread writes the batches of all waiting
    /// threads.
    pub(crate) writer: Option<Box<Writer>>,
    syncs: Arc<Syncs>,
    files: Arc<Files>,
    rules: Rules,
    /// Accepted batches that no flush has taken yet.
    waiting: Vec<Accepted>,
    /// How many of them are riders.
    riders: usize,
    /// How many of them were riders until somebody began to wait for their write alone.
    skipping: usize,
    /// The error slot of the waiting batches and of those being flushed.
    failure: Arc<Failure>,
    queued: Amount,
    in_flight: Amount,
    /// When the oldest waiting batch was accepted. Only set if flushes are delayed, or if that
    /// batch was accepted as a rider.
    waiting_since: Duration,
    /// Whether the queue must be flushed without delay, unless it holds only riders. This is set if
    /// somebody waits for the flush, or if the acknowledgement of a queued batch waits for a later
    /// mark than is usual in this mode. For example, a vote may have to be durable before it is
    /// acknowledged.
    urgent: bool,
    /// Flushed batches whose memory can be reused.
    reusable: Vec<Accepted>,
    /// The end of the last batch that was accepted.
    pub(crate) tail: Tail,
    /// How many files of removed segments are still there.
    pub(crate) old_files: u64,
    /// What is written in each segment of the log.
    pub(crate) segments: BTreeMap<SegmentNo, Extent>,
    /// The last measurement of the disk, less what was accepted since.
    pub(crate) room: Room,
    overdraft: Overdraft,
    /// The size of the disk or of the size limit when the log was opened; `u64::MAX` if it is unknown.
    disk_bytes: u64,
    /// The size of a batch that `try_submit` handed back for lack of room on the disk.
    pub(crate) wanted_room: Option<admission::Demand>,
    /// The error of the last append, if not even a purge has found room, and nothing was removed since.
    pub(crate) refusal_of_appends: Option<Error>,
    /// The room that threads wait for while another thread purges.
    pub(crate) bytes_of_waiters: u64,
    /// Whether the log's own thread is to purge.
    pub(crate) is_purge_wanted: bool,
    pub(crate) purge_error: Option<Error>,
    copies: Copies,
    /// The room that the running purge is to find.
    awaited_bytes: u64,
    /// [`Shares::margin`], which does not change while the log is open.
    margin: u64,
    /// With memory first, the most bytes that were acknowledged and not written.
    queue_peak_bytes: u64,
    /// The sum of `segments`.
    log_bytes: u64,
    /// The largest of `segments`.
    largest_segment_bytes: u64,
    /// Where the last batch that was written begins, or else the active segment.
    pub(crate) newest_header: FramePlace,
    /// The same when the log last looked whether its segments are still there.
    pub(crate) checked_header: FramePlace,
    /// After a flush whose batches were put back, the background thread waits until this time.
    pub(crate) retry_at: Duration,
    /// The thread that is purging.
    pub(crate) purger: Option<ThreadId>,
    /// The most recent entry-removing operation that was passed to `submit`. Because `submit` does
    /// not wait for the flush, its caller may start a purge before the operation is written. The
    /// purge must then flush first; see [`State::purge_must_flush`].
    pub(crate) submitted_removal: OpNo,
    /// The last operation whose ticket (the handle that `submit` returns) was dropped before the
    /// operation was written.
    pub(crate) abandoned: OpNo,
    /// The error of an operation whose ticket was dropped. The next `sync` or `close` returns it.
    pub(crate) unreported: Option<Error>,
    /// For each group, its pending state and the operations that determine its watermarks.
    pub(crate) groups: GroupMap<(Pending, GroupOps)>,
    /// Groups whose removal may not be durable yet.
    removed_groups: Vec<GroupNo>,
    /// Undo log of the batch being checked: the previous pending state of each changed group.
    undo: Vec<(GroupNo, Pending)>,
    /// Names of groups whose creation is accepted but not visible yet.
    names: BTreeMap<GroupId, GroupNo>,
    next_group: GroupNo,
    /// How many groups there are after all accepted batches.
    group_count: u64,
    pub(crate) marks: Watermarks,
    /// The counts of flushes and entries; see [`State::counters`].
    pub(crate) counted: Counters,
    /// The segment in which the written part of the log ends.
    pub(crate) active_segment: SegmentNo,
    /// The last operation in the current or previous flush.
    flushing: OpNo,
    /// The last operation in the current or previous sync.
    syncing: OpNo,
    /// When the last sync began.
    synced_at: Duration,
    /// When the last flush that skips its sync began.
    skipped_sync_at: Duration,
    pub(crate) watchers: Watchers,
    pub(crate) group_commit: GroupCommit,
    /// Number of threads that sleep until operations make progress.
    pub(crate) sleepers: usize,
    /// Number of threads that sleep or poll while they wait for their own batch.
    pub(crate) waiting_submitters: usize,
    /// Number of threads that have paused submissions, because they wait for the writer or need it
    /// exclusively.
    pub(crate) pauses: u32,
    pub(crate) closed: bool,
    /// When each background thread is due to wake up; `None` if it is not sleeping.
    pub(crate) sleeping_until: [Option<Duration>; Chore::ALL.len()],
    /// Whether the background threads must exit.
    pub(crate) stopping: bool,
    /// Keeps other processes from opening the log.
    pub(crate) lock: Option<Box<dyn Held>>,
}

impl State {
    pub(crate) fn new(
        opened: Opened,
        cache: FrameCache,
        mut clock: MonotonicClock,
        promise: Promise,
        options: &Options,
    ) -> State {
        let Opened { mut writer, mut tables, mut segments, settings, lock, .. } = opened;
        tables.begin_counting();
        let end = writer.end();
        segments.entry(end.place.segment).or_insert(Extent::empty(end.head));
        if writer.files.vfs.can_fill_up() || writer.files.limit.is_some() {
            writer.space =
                Some(Space::new(Reserve::open(Arc::clone(&writer.files)), settings.segment_bytes));
        }
        let groups = tables.groups.len() as u64;
        let disk_bytes = writer.files.disk_bytes().unwrap_or(u64::MAX);
        let margin = Shares::margin_for(settings.segment_bytes, disk_bytes);
        let shares = Shares::new(margin, groups, tables.state_bytes, disk_bytes);
        let sizes = || segments.values().map(|extent| extent.bytes);
        let (log_bytes, largest_segment_bytes) = (sizes().sum(), sizes().max().unwrap_or_default());
        let (base_bytes, copies) = (tables.state_bytes, Copies::default());
        let room = writer.measure_room(Needs {
            shares,
            log_bytes,
            largest_segment_bytes,
            base_bytes,
            copies,
        });
        // The limit may be new or lower, or an earlier release has let a large value take the reserve.
        if let Some(limit) = &writer.files.limit
            && !limit.has_room(room.reserve_bytes, shares.kept_from(Claim::Vote))
        {
            limit.lift();
        }
        let newest_header = FramePlace { offset: 0, ..writer.end().place };
        let may_poll = options.follow_load && options.stepping == Stepping::Thread;
        State {
            next_group: GroupNo(tables.highest_group.0.saturating_add(1)),
            group_count: tables.groups.len() as u64,
            synced_at: clock.now(),
            skipped_sync_at: Duration::ZERO,
            tail: writer.tail(),
            old_files: 0,
            log_bytes,
            largest_segment_bytes,
            newest_header,
            checked_header: newest_header,
            segments,
            wanted_room: None,
            refusal_of_appends: None,
            bytes_of_waiters: 0,
            is_purge_wanted: false,
            purge_error: None,
            copies,
            awaited_bytes: 0,
            margin,
            queue_peak_bytes: 0,
            room,
            overdraft: Overdraft::default(),
            disk_bytes,
            retry_at: Duration::ZERO,
            purger: None,
            active_segment: writer.end().place.segment,
            counted: Counters::default(),
            submitted_removal: OpNo(0),
            abandoned: OpNo(0),
            unreported: None,
            syncs: Arc::clone(&writer.syncs),
            files: Arc::clone(&writer.files),
            writer: Some(Box::new(writer)),
            rules: Rules::new(promise, &settings, options),
            tables,
            cache,
            clock,
            waiting: Vec::new(),
            riders: 0,
            skipping: 0,
            failure: Arc::default(),
            queued: Amount::default(),
            in_flight: Amount::default(),
            waiting_since: Duration::ZERO,
            urgent: false,
            reusable: Vec::new(),
            groups: GroupMap::default(),
            removed_groups: Vec::new(),
            undo: Vec::new(),
            names: BTreeMap::new(),
            marks: Watermarks::default(),
            flushing: OpNo(0),
            syncing: OpNo(0),
            watchers: Watchers::default(),
            group_commit: GroupCommit::new(may_poll.then(processors).flatten()),
            sleepers: 0,
            waiting_submitters: 0,
            pauses: 0,
            closed: false,
            sleeping_until: [None; Chore::ALL.len()],
            stopping: false,
            lock: Some(lock),
        }
    }

    pub(crate) fn group_marks(&self, group: GroupNo) -> Watermarks {
        let known = self.groups.get(group);
        known.map(|(_, ops)| ops.watermarks(&self.marks)).unwrap_or_default()
    }

    /// All counters except the number and the time of the syncs.
    pub(crate) fn counters(&self) -> Counters {
        let Amount { entries, bytes, .. } = self.queued.plus(self.in_flight);
        let segments = self.segments.len() as u64 + self.old_files;
        Counters {
            queued_entries: entries,
            queued_bytes: bytes,
            segments,
            log_bytes: self.log_bytes,
            live_bytes: self.tables.live.total,
            state_bytes: self.tables.state_bytes,
            reserve_bytes: self.room.reserve_bytes,
            is_full: self.room.is_full,
            ..self.counted
        }
    }

    /// Makes the flush of the waiting batches due at once.
    pub(crate) fn hurry(&mut self) {
        self.urgent |= !self.waiting.is_empty();
    }

    /// Records that somebody waits for `op` to reach `mark`. If `op` was a rider, it is an ordinary
    /// batch from now on.
    #[inline]
    pub(crate) fn record_waiter(&mut self, op: OpNo, mark: Ack) {
        if op <= self.flushing || op > self.marks.accepted {
            return;
        }
        self.urgent |= self.rules.follows_load && mark > Ack::Accepted;
        if self.riders + self.skipping == 0 {
            return;
        }
        let at = self.waiting.binary_search_by_key(&op, |accepted| accepted.op);
        let Some(batch) = at.ok().and_then(|at| self.waiting.get_mut(at)) else { return };
        if std::mem::take(&mut batch.rides) {
            self.riders -= 1;
            self.queued.entries += 1;
            // With disk first, readers would see a batch that is not durable.
            batch.skips_sync = mark == Ack::Written && self.rules.promise.visible == Ack::Accepted;
            self.skipping += usize::from(batch.skips_sync);
        } else if mark == Ack::Durable && std::mem::take(&mut batch.skips_sync) {
            self.skipping -= 1;
        }
    }

    /// Whether a flush of the waiting batches needs no sync, even at level 1.
    pub(crate) fn flush_skips_sync(&self) -> bool {
        self.skipping > 0 && self.skipping + self.riders == self.waiting.len()
    }

    /// Whether the queue holds riders and nothing else.
    pub(crate) fn has_only_riders(&self) -> bool {
        self.riders > 0 && self.riders == self.waiting.len()
    }

    /// Whether a batch can be accepted now. A batch that exceeds the limits on its own is accepted
    /// once the queue is empty, apart from some riders.
    pub(crate) fn has_room(&self, batch: &Batch) -> bool {
        if self.must_wait_to_check_size(batch) {
            return false;
        }
        let (before, queue_max) = (self.queued.plus(self.in_flight), self.rules.queue_max);
        let after = before.plus(Amount::of(batch));
        let is_empty = before.entries == 0 && before.bytes < queue_max.bytes / 2;
        let fits =
            is_empty || (after.entries <= queue_max.entries && after.bytes <= queue_max.bytes);
        fits && self.fits_on_disk(batch) && !self.must_wait_to_check_term(batch)
    }

    /// Assigns a number to the new group `id`.
    pub(crate) fn reserve_group(&mut self, id: &GroupId) -> Result<GroupNo, Refusal> {
        let group = self.next_group;
        match self.tables.names.get(id).or_else(|| self.names.get(id)) {
            Some(group) => Err(Refusal::GroupExists { group: *group }),
            // The highest number has no successor, so it is never assigned.
            None if group == GroupNo(u32::MAX) => {
                Err(Refusal::TooManyGroups { limit: u64::from(u32::MAX) - 1 })
            }
            None => {
                self.next_group = GroupNo(group.0.saturating_add(1));
                Ok(group)
            }
        }
    }

    /// Assigns a batch its operation number and its position in the log. In memory-first mode, also
    /// makes the batch visible to readers. `may_ride` is false if the caller is going to wait.
    ///
    /// # Errors
    /// `Refused`, or `Io` if the state would be too large (nothing was changed); `Poisoned` if the
    /// batch cannot be applied.
    pub(crate) fn accept(&mut self, batch: &mut Batch, may_ride: bool) -> Result<Receipt, Error> {
        let demand = self.demand(batch);
        self.check_state_size(demand)?;
        let op = OpNo(self.marks.accepted.0 + 1);
        let Checked { is_vote, changes_more, .. } = self.check(batch, op)?;
        let rides = may_ride && !changes_more && !batch.is_empty();
        let mut amount = Amount::of(batch);
        if rides {
            // Riders must not take the room of entries. Their bytes limit them.
            amount.entries = 0;
        }
        let watermarks = [self.marks.durable, self.syncing, self.marks.written, self.flushing];
        for Effect { group, change } in batch.effects.as_slice() {
            if let Some((_, ops)) = self.groups.get_mut(*group) {
                ops.push(op, &watermarks);
            }
            match change {
                Change::Name(id) => {
                    self.names.insert(id.clone(), *group);
                    self.next_group = self.next_group.max(GroupNo(group.0.saturating_add(1)));
                }
                Change::Remove => {
                    self.names.retain(|_, number| number != group);
                    self.removed_groups.push(*group);
                }
                _ => {}
            }
        }
        self.marks.accepted = op;
        let promise = &self.rules.promise;
        let ack = promise.ack_of(batch.entries, is_vote);
        self.urgent |= ack > promise.ack;
        let is_visible = promise.visible == Ack::Accepted;
        if !is_visible {
            amount.growth_bytes = demand.growth_bytes;
        }
        if demand.claim == Claim::Compaction {
            self.refusal_of_appends = None;
        }
        let claim = match demand.claim {
            // These entries are acknowledged before the write finds the disk full.
            Claim::Append if is_visible => Claim::Compaction,
            claim => claim,
        };
        self.take_room(demand);
        let payload = std::mem::take(&mut batch.payload);
        self.queue(payload, amount, (batch.entries, rides, claim), (op, ack))?;
        // A watcher may have been added before its operation was submitted.
        if !self.watchers.is_empty()
            && let Some(mark) = self.watchers.mark_of(op)
        {
            self.record_waiter(op, mark);
        }
        Ok(Receipt { op, ack, failure: Arc::clone(&self.failure), rides })
    }

    /// Checks the batch with the number `op` against everything that was accepted before it, and
    /// records in `groups` what it changes. A refused batch changes nothing.
    fn check(&mut self, batch: &Batch, op: OpNo) -> Result<Checked, Refusal> {
        check_size(&batch.payload)?;
        let (len, entry_bytes_max) = (batch.largest_bytes, self.rules.entry_bytes_max);
        if len as u64 > entry_bytes_max {
            let limit = usize::try_from(entry_bytes_max).unwrap_or(usize::MAX);
            return Err(TooLarge { what: "entry", len, limit }.into());
        }
        let mut checked = Checked::default();
        for effect in batch.effects.as_slice() {
            if let Err(refusal) = self.check_effect(effect, op, &mut checked) {
                return Err(self.undo(refusal));
            }
        }
        let groups = (self.group_count + checked.added).saturating_sub(checked.removed);
        let limit = self.rules.groups_max;
        // A log that already has more groups than the limit may keep them, but may not gain more.
        if groups > limit.max(self.group_count) {
            return Err(self.undo(Refusal::TooManyGroups { limit }));
        }
        self.group_count = groups;
        self.undo.clear();
        Ok(checked)
    }

    /// Rolls back the changes of a refused batch.
    #[cold]
    fn undo(&mut self, refusal: Refusal) -> Refusal {
        for (group, before) in self.undo.drain(..).rev() {
            self.groups.get_or_default(group).0 = before;
        }
        refusal
    }

    /// Checks one effect of the batch with the number `op`, and records what it changes.
    fn check_effect(
        &mut self,
        effect: &Effect,
        op: OpNo,
        checked: &mut Checked,
    ) -> Result<(), Refusal> {
        let (group, change) = (effect.group, &effect.change);
        let State { tables, groups, undo, marks, names, rules, .. } = self;
        let slot = groups.get_mut(group).map(|(pending, _)| pending);
        let known = slot.as_deref();
        let ends = known.and_then(|known| known.extent).unwrap_or_else(|| tables.extent(group));
        let mut changes_vote = false;
        match change {
            Change::Name(id) => {
                // Earlier effects of the same batch may have given the name to a group, or freed
                // it.
                let owner = tables.names.get(id).or_else(|| names.get(id)).copied();
                let owners = checked.owners.get_or_insert_default();
                let owner = owners.insert(id.clone(), Some(group)).unwrap_or(owner);
                if let Some(group) = owner.filter(|owner| *owner != group) {
                    return Err(Refusal::GroupExists { group });
                }
                checked.added += u64::from(!ends.exists);
            }
            _ if !ends.exists => return Err(Refusal::UnknownGroup { group }),
            Change::Remove => {
                let removed = tables.group(group).map(|removed| (removed.id.clone(), None));
                checked.owners.get_or_insert_default().extend(removed);
                checked.removed += 1;
            }
            Change::State { part, .. } => changes_vote = matches!(**part, StatePart::Key(_)),
            Change::SetHardState(hard) => {
                let in_tables = || tables.group(group).map(|group| &group.hard);
                let old = known.and_then(|known| known.hard.as_deref()).or_else(in_tables);
                // If the batch repeats a term or a vote that is not durable yet, it must be synced,
                // too.
                checked.is_vote |= known.is_some_and(|known| known.vote_op > marks.durable);
                changes_vote =
                    old.is_none_or(|old| (old.term, &old.vote) != (hard.term, &hard.vote));
            }
            _ => {}
        }
        let visible = marks.at(rules.promise.visible);
        let is_visible = known.is_none_or(|known| known.entries_op <= visible);
        let term_at = |index: LogIndex| {
            let inside = ends.bounds.is_some_and(|bounds| bounds.contains(index));
            let span = tables.span(group, index).filter(|_| is_visible && inside);
            span.map(|span| span.shape.term)
        };
        let ends = ends.after(effect, term_at)?;
        let pending = match slot {
            Some(pending) => pending,
            None => &mut groups.get_or_default(group).0,
        };
        undo.push((group, pending.clone()));
        pending.extent = Some(ends);
        checked.changes_more |= changes_vote || !matches!(change, Change::SetHardState(_));
        if changes_vote {
            (checked.is_vote, pending.vote_op) = (true, op);
        }
        match change {
            Change::SetHardState(hard) => pending.hard = Some(Arc::clone(hard)),
            Change::State { .. } | Change::Name(_) => {}
            Change::Remove => (pending.hard, pending.entries_op) = (Some(Arc::default()), op),
            _ => pending.entries_op = op,
        }
        Ok(())
    }

    /// Whether a batch must wait until earlier batches are visible. A compaction names the term of
    /// an entry, and that term can only be checked once the entry is visible.
    fn must_wait_to_check_term(&self, batch: &Batch) -> bool {
        let visible = self.marks.at(self.rules.promise.visible);
        batch.effects.as_slice().iter().any(|effect| {
            matches!(effect.change, Change::Compact { .. })
                && self
                    .groups
                    .get(effect.group)
                    .is_some_and(|(pending, _)| pending.entries_op > visible)
        })
    }

    /// Whether a purge must flush first. This is so in two cases: the caller of the purge may have
    /// submitted a compaction that is not visible yet, or batches are queued and no other thread is
    /// about to flush them.
    pub(crate) fn purge_must_flush(&self) -> bool {
        let nobody_flushes = self.writer.is_some() && self.waiting_submitters == 0;
        self.submitted_removal > self.marks.at(self.rules.promise.visible)
            || (nobody_flushes && !self.waiting.is_empty())
    }

    /// Accepts a base or copies. The queue must be empty, and stay so until they are written. They
    /// have the operation number 0, and take effect when they are written, in every mode. Returns the
    /// place of the batch.
    pub(crate) fn accept_from_purge(
        &mut self,
        payload: Payload,
        claim: Claim,
    ) -> Result<FramePlace, Error> {
        check_size(&payload)?;
        self.queue(payload, Amount::default(), (0, false, claim), (OpNo(0), Ack::Written))?;
        Ok(self.waiting.last().map(|accepted| accepted.place).unwrap_or_default())
    }

    /// Assigns a batch its position in the log, and adds it to the queue.
    #[inline(always)]
    fn queue(
        &mut self,
        payload: Payload,
        amount: Amount,
        (entries, rides, claim): (u32, bool, Claim),
        (op, ack): (OpNo, Ack),
    ) -> Result<(), Error> {
        let accepted = self.tail.add(payload, &self.syncs, (op, ack), self.reusable.pop());
        let accepted = Accepted { entries, rides, claim, ..accepted };
        if accepted.place.offset == FRAMES_OFFSET && op > OpNo(0) {
            self.room.bytes = self.room.bytes.saturating_sub(self.segment_overhead_bytes());
        }
        if self.waiting.is_empty() && (rides || !self.rules.flush_delay.is_zero()) {
            self.waiting_since = self.clock.now();
        }
        self.queued = self.queued.plus(amount);
        if self.rules.promise.visible == Ack::Accepted && op > OpNo(0) {
            let unwritten = self.queued.bytes + self.in_flight.bytes;
            self.queue_peak_bytes = self.queue_peak_bytes.max(unwritten);
            self.make_visible(&accepted)?;
        }
        self.waiting.push(accepted);
        self.riders += usize::from(rides);
        Ok(())
    }

    #[inline(always)]
    fn make_visible(&mut self, accepted: &Accepted) -> Result<(), Error> {
        if self.rules.promise.visible == Ack::Accepted || self.cache.keeps_written() {
            self.cache.push(accepted.place, &accepted.bytes);
        }
        // A base only repeats the current state.
        if accepted.claim == Claim::Base {
            return Ok(());
        }
        let applied = accepted.apply(&mut self.tables);
        if self.tables.edits.is_some() {
            self.cache.follow_edits(&mut self.tables);
        }
        applied.map_err(|_| self.syncs.apply_failed())
    }

    /// Takes all waiting batches to flush them.
    pub(crate) fn take_waiting(&mut self) -> Vec<Accepted> {
        self.in_flight = std::mem::take(&mut self.queued);
        if self.flush_skips_sync() {
            self.skipped_sync_at = self.clock.now();
        }
        (self.urgent, self.riders, self.skipping) = (false, 0, 0);
        self.flushing = self.marks.accepted;
        // If `reusable` is empty, its allocation becomes the new `waiting`.
        let empty =
            if self.reusable.is_empty() { std::mem::take(&mut self.reusable) } else { Vec::new() };
        std::mem::replace(&mut self.waiting, empty)
    }

    /// Records the result of a flush: the first `done` batches are in the log and have reached the
    /// mark `reached`. All batches after a failed one fail as well, because they build on it.
    pub(crate) fn record_flush(
        &mut self,
        taken: &[Accepted],
        done: usize,
        reached: Ack,
    ) -> Result<(), Error> {
        let done = taken.get(..done).unwrap_or(taken);
        let is_visible = self.rules.promise.visible == Ack::Accepted;
        for accepted in done.iter().filter(|accepted| !is_visible || accepted.op == OpNo(0)) {
            self.make_visible(accepted)?;
        }
        if let Some(last) = done.last() {
            self.cache.record_written(&mut self.tables, done.len(), last.end.place);
            self.active_segment = last.end.place.segment;
            self.counted.flushes += 1;
            if !last.bytes.is_empty() {
                self.newest_header = last.place;
            }
        }
        let by_segment = done.chunk_by(|one, next| one.place.segment == next.place.segment);
        by_segment.filter_map(<[_]>::last).for_each(|last| self.extend_segment(last.end));
        for accepted in done {
            self.counted.written_entries += u64::from(accepted.entries);
            self.counted.written_bytes += accepted.bytes.len() as u64;
            if accepted.op == OpNo(0) && accepted.claim == Claim::Compaction {
                self.record_copies(accepted.bytes.len() as u64);
            }
        }
        let last = done.iter().map(|accepted| accepted.op).max().unwrap_or_default();
        self.marks.written = self.marks.written.max(last);
        if reached == Ack::Durable {
            self.record_sync(last);
        }
        if done.len() == taken.len() {
            self.in_flight = Amount::default();
        }
        if self.waiting.is_empty() && !self.names.is_empty() {
            self.names.clear();
        }
        Ok(())
    }

    /// Puts batches that could not be written back at the head of the queue.
    #[cold]
    pub(crate) fn put_back(&mut self, mut batches: Vec<Accepted>) {
        for batch in &mut batches {
            (batch.rides, batch.skips_sync) = (false, false);
            let (entries, bytes) = (batch.entries.max(1).into(), batch.bytes.len() as u64);
            self.queued = self.queued.plus(Amount { entries, bytes, growth_bytes: 0 });
        }
        self.waiting.splice(..0, batches);
        (self.in_flight, self.flushing) = (Amount::default(), self.marks.written);
        (self.urgent, self.retry_at) = (true, self.clock.now().saturating_add(RETRY_AFTER));
    }

    /// Reports `error` to all batches that were taken but not written, and to all waiting ones. The
    /// next batch is placed at `tail`.
    #[cold]
    pub(crate) fn fail_batches(&mut self, error: &Error, tail: Tail) {
        std::mem::take(&mut self.failure).0.get_or_init(|| (self.marks.written, error.clone()));
        if std::mem::take(&mut self.abandoned) > self.marks.written {
            self.unreported = Some(error.clone());
        }
        self.watchers.record_failure();
        self.take_waiting();
        (self.in_flight, self.tail) = (Amount::default(), tail);
        for (pending, ops) in self.groups.values_mut() {
            *pending = Pending { vote_op: pending.vote_op, ..Pending::default() };
            ops.remove_after(self.marks.written);
        }
        self.names.clear();
        self.group_count = self.tables.groups.len() as u64;
    }

    /// Keeps flushed batches so that new ones can reuse their memory. Returns the batches that the
    /// caller must free. `submits` is true if the calling thread also submits batches. Such a
    /// thread keeps the buffer of a large last batch for its own next batch; see [`LARGE_BYTES`].
    pub(crate) fn keep_for_reuse(
        &mut self,
        mut flushed: Vec<Accepted>,
        submits: bool,
    ) -> Vec<Accepted> {
        if submits
            && let Some(last) = flushed.last_mut().filter(|last| last.bytes.len() >= LARGE_BYTES)
            && last.bytes.capacity() <= REUSABLE_BYTES_MAX
            && let Some(unused) = Arc::get_mut(&mut last.bytes)
        {
            keep_for_reuse(std::mem::take(unused));
        }
        if flushed.iter().map(|accepted| accepted.bytes.capacity()).sum::<usize>()
            > REUSABLE_BYTES_MAX
        {
            return flushed;
        }
        std::mem::replace(&mut self.reusable, flushed)
    }

    /// When to flush: zero means now, and `None` means that the queue is empty. The time may be in
    /// the past.
    pub(crate) fn flush_due(&self) -> Option<Duration> {
        if self.waiting.is_empty() {
            return None;
        }
        let Rules { flush_at, flush_delay, .. } = self.rules;
        if self.has_only_riders() && self.queued.bytes < flush_at.bytes.min(COLLECT_BYTES) {
            return Some(self.waiting_since.saturating_add(flush_delay.max(IDLE_AFTER)));
        }
        let is_enough =
            self.queued.entries >= flush_at.entries || self.queued.bytes >= flush_at.bytes;
        let is_due = self.urgent || flush_delay.is_zero() || is_enough;
        Some(if is_due { Duration::ZERO } else { self.waiting_since.saturating_add(flush_delay) })
    }

    /// The time until which a due flush should wait for more batches; `None` to flush now.
    pub(crate) fn batches_deadline(&mut self) -> Option<Duration> {
        let until = self.group_commit.wait_for_batches_until(self.waiting.len() - self.riders);
        until.filter(|until| self.clock.now() < *until)
    }

    /// When to sync. Zero means now, and is returned if a watcher waits for a written operation to
    /// become durable. At level 1, a commit index that was only written is synced once the log is idle.
    /// Otherwise the sync is due one sync interval after the previous sync began.
    /// That time may have passed already. `None` if everything written is durable, or if the level
    /// has no sync interval and no watcher waits.
    pub(crate) fn sync_due(&self) -> Option<Duration> {
        let Watermarks { written, durable, .. } = self.marks;
        if durable < written && self.watchers.first(Ack::Durable).is_some_and(|op| op <= written) {
            return Some(Duration::ZERO);
        }
        if durable < written && self.rules.promise.flush_to == Ack::Durable {
            // The next flush makes a sync of its own unnecessary.
            let is_idle = self.waiting.len() == self.riders && self.writer.is_some();
            return is_idle.then(|| self.skipped_sync_at.saturating_add(IDLE_AFTER));
        }
        let interval = self.rules.promise.sync_interval.filter(|_| durable < written);
        interval.map(|interval| self.synced_at.saturating_add(interval))
    }

    /// Records the start of a sync of everything written so far. Returns the last operation that
    /// the sync covers, and the current time.
    pub(crate) fn begin_sync(&mut self) -> (OpNo, Duration) {
        self.synced_at = self.clock.now();
        self.syncing = self.marks.written;
        (self.marks.written, self.synced_at)
    }

    /// Records that all operations up to `op` are durable, and forgets the groups that they
    /// removed.
    pub(crate) fn record_sync(&mut self, op: OpNo) {
        self.marks.durable = self.marks.durable.max(op);
        if op >= self.marks.written {
            self.counted.synced_entries = self.counted.written_entries;
        }
        let State { removed_groups, groups, tables, marks, .. } = self;
        removed_groups.retain(|group| {
            let is_durable = groups.get(*group).is_none_or(|(_, ops)| ops.last() <= marks.durable);
            if is_durable && tables.group(*group).is_none() {
                groups.remove(*group);
            }
            !is_durable
        });
    }

    /// `Ok` if an operation has reached `mark`, its error if it has failed, and `None` otherwise.
    pub(crate) fn reached(
        &self,
        op: OpNo,
        mark: Ack,
        failure: &Failure,
    ) -> Option<Result<(), Error>> {
        failure.outcome(op, self.marks.at(mark))
    }

    /// See [`Watchers::take_finished`].
    pub(crate) fn notifications(&mut self, broken: Option<&Error>) -> Vec<Notification> {
        self.watchers.take_finished(&self.marks, broken)
    }
}
