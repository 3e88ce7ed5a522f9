//! The entries of the experiment, and the times at which they arrive.

use std::ops::Range;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;

use super::WRITE_BACK_AFTER;
use raftlog_model::{
    Candidate, Entry, EntryHead, GroupId, HardState, IndexRange, LogIndex, Term, Vote,
};
use raftlog_store::{LogSource, StoreError};
use raftlog_vfs::sim::{Dice, Seed};

/// The longest run, in seconds. The seed moves the crash within its last sixth.
const RUN_SECONDS: u64 = 60;
/// A shortened run does not end at these times. The kernel would just have written back the entries or
/// the vote, and level -1 would look as safe as level 0.
const LUCKY_SECONDS: Range<u64> = WRITE_BACK_AFTER.as_secs()..WRITE_BACK_AFTER.as_secs() * 7 / 5;
/// Entries per second, if neither the caller nor the log gives a rate.
const USUAL_RATE: u64 = 50;
/// A short log lowers the assumed rate, but not below this, at which level 0 still has entries to lose.
const SHORT_LOG_RATE_MIN: u64 = 5;
/// The payload of a generated entry, if the log has no entry to go by.
const USUAL_PAYLOAD_BYTES: u64 = 100;
/// With [`BYTES_MAX`], this bounds time and memory. A run that needs more entries ends earlier.
const ENTRIES_MAX: u64 = 60_000;
/// Less than a quarter of a default segment, so that FastLog prepares no second segment in memory.
const BYTES_MAX: u64 = 10 << 20;
/// A generous estimate of what a log stores for an entry besides its contents.
const ENTRY_OVERHEAD_BYTES: u64 = 48;
/// A larger entry is not read, because the engine and the simulated disk each hold copies of it.
const ENTRY_BYTES_MAX: u64 = 2 << 20;
/// Up to this many entries arrive one at a time.
const SINGLE_ARRIVALS_MAX: usize = 3_000;
/// More entries arrive in this many groups, because the cost of a sync on the simulated disk grows
/// with the size of the file.
const GROUPED_ARRIVALS: usize = 1_200;
/// How many groups are compared to find the longest.
const GROUPS_MAX: usize = 1_024;

/// Where the rate comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum RateSource {
    /// The caller has chosen it.
    Given,
    /// It is the log's busiest second.
    Peak,
    /// No rate is known.
    Assumed,
}

/// What the experiment appends.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct LoadSummary {
    /// How many entries arrive in a second.
    pub entries_per_s: u64,
    /// Where that rate comes from.
    pub rate_source: RateSource,
    /// How many entries arrive together.
    pub entries_per_append: u64,
    /// The index of the first entry.
    pub first_index: u64,
    /// How many entries come from the log.
    pub own_entries: u64,
    /// How many of these are too large, and have a generated payload.
    pub replaced_payloads: u64,
    /// How many generated entries follow those of the log.
    pub generated_entries: u64,
    /// The group that the entries come from; null if it has no name.
    pub group: Option<String>,
    /// How many other groups of the log are left out.
    pub groups_left_out: u64,
    /// Whether some of the newest entries are left out, because of damage or a gap.
    pub has_unreadable_entries: bool,
    /// Whether the run is shorter than a minute, for lack of memory or of entries in the log.
    pub is_shortened: bool,
    /// Whether the reason is that the log has too few entries.
    #[serde(skip)]
    pub is_shortened_by_log: bool,
}

/// The entries of the experiment. There is at least one, and their indexes are consecutive.
pub struct Load {
    pub(super) group: GroupId,
    pub(super) entries: Vec<Entry>,
    pub(super) summary: LoadSummary,
}

impl Load {
    /// The newest entries of the longest group of `log`. They arrive at `rate`, or else at `peak`. If
    /// there are too few, the run is shorter, so that the crash hits them. Only for a given `rate` do
    /// generated entries follow. `seed` determines how many there are, and so the moment of the crash.
    ///
    /// # Errors
    /// When the groups of `log` cannot be read. Unreadable entries are left out instead.
    pub fn new(
        log: Option<&dyn LogSource>,
        rate: Option<u64>,
        peak: Option<u64>,
        seed: Seed,
    ) -> Result<Load, StoreError> {
        let (mut rate, rate_source) = match (rate, peak) {
            (Some(rate), _) => (rate.max(1), RateSource::Given),
            (None, Some(peak)) => (peak.max(1), RateSource::Peak),
            (None, None) => (USUAL_RATE, RateSource::Assumed),
        };
        let wanted = rate.saturating_mul(RUN_SECONDS).min(ENTRIES_MAX);
        let mut newest = Newest::default();
        if let Some(log) = log {
            newest = Newest::of(log, wanted)?;
        }
        let payload_bytes = newest.mean_bytes();
        let fitting = newest.fitting(wanted);
        let mut available = fitting;
        if rate_source != RateSource::Given && !newest.heads.is_empty() {
            available = fitting.min(newest.heads.len() as u64);
        }
        if rate_source == RateSource::Assumed {
            rate = assumed_rate(fitting, available);
        }
        let longest = available.min(rate.saturating_mul(RUN_SECONDS));
        let is_shortened = longest < rate.saturating_mul(RUN_SECONDS);
        let mut count = longest - Dice::new(seed).below(longest / 6 + 1);
        if LUCKY_SECONDS.contains(&(count / rate)) {
            count -= rate * (LUCKY_SECONDS.end - LUCKY_SECONDS.start + 1);
        }

        let mut entries = Vec::new();
        let mut replaced_payloads = 0;
        if let Some(log) = log {
            (entries, replaced_payloads) = newest.read(log, count as usize);
        }
        let own_entries = entries.len() as u64;
        add_generated(&mut entries, count as usize, payload_bytes);
        let mut entries_per_append = 1;
        if entries.len() > SINGLE_ARRIVALS_MAX {
            entries_per_append = entries.len().div_ceil(GROUPED_ARRIVALS) as u64;
        }
        let summary = LoadSummary {
            entries_per_s: rate,
            rate_source,
            entries_per_append,
            first_index: entries.first().map_or(0, |entry| entry.index.0),
            own_entries,
            replaced_payloads,
            generated_entries: entries.len() as u64 - own_entries,
            group: newest.group.name().map(str::to_owned),
            groups_left_out: newest.other_groups,
            has_unreadable_entries: newest.is_damaged,
            is_shortened,
            is_shortened_by_log: is_shortened && available < fitting,
        };
        Ok(Load { group: newest.group, entries, summary })
    }

    /// How many entries there are after the arrival that follows the first `count` entries. The
    /// last arrival is a full one.
    pub(super) fn after_next_arrival(&self, count: usize) -> usize {
        let together = (self.summary.entries_per_append as usize).max(1);
        let later = self.entries.len().saturating_sub(count + 1);
        self.entries.len() - later / together * together
    }

    /// The time by which `count` entries have arrived.
    pub(super) fn arrival_time(&self, count: usize) -> Duration {
        Duration::from_nanos(count as u64 * 1_000_000_000 / self.summary.entries_per_s)
    }

    /// The index of the last of the first `count` entries.
    pub(super) fn last_index(&self, count: usize) -> Option<u64> {
        Some(self.entries.get(count.checked_sub(1)?)?.index.0)
    }

    /// The state of the node before the experiment.
    pub(super) fn state_before_vote(&self) -> HardState {
        let term = self.entries.iter().map(|entry| entry.term).max();
        HardState { term, ..HardState::default() }
    }

    /// The state of the node after it has voted in the next term.
    pub(super) fn state_after_vote(&self) -> HardState {
        let term = self.state_before_vote().term.map(|term| Term(term.0.saturating_add(1)));
        let vote = Vote { term, candidate: Some(Candidate::Id(1)) };
        HardState { term, vote: Some(vote), commit: None }
    }
}

/// Lowers the usual rate rather than shorten the run. Memory holds `fitting` entries, and there are
/// `available` entries to append.
fn assumed_rate(fitting: u64, available: u64) -> u64 {
    let by_memory = (fitting / RUN_SECONDS).max(1);
    let by_log = (available / RUN_SECONDS).max(SHORT_LOG_RATE_MIN);
    USUAL_RATE.min(by_memory).min(by_log)
}

/// The newest consecutive entries of a log, without their contents.
#[derive(Default)]
struct Newest {
    group: GroupId,
    other_groups: u64,
    heads: Vec<Head>,
    is_damaged: bool,
}

struct Head {
    index: LogIndex,
    term: Term,
    bytes: u64,
}

impl Head {
    fn of(head: &EntryHead) -> Head {
        let bytes = head.payload_len_bytes.saturating_add(head.extensions_len_bytes);
        Head { index: head.index, term: head.term, bytes }
    }

    fn is_too_large(&self) -> bool {
        self.bytes > ENTRY_BYTES_MAX
    }

    /// The size of the contents that the experiment appends.
    fn appended_bytes(&self) -> u64 {
        if self.is_too_large() { USUAL_PAYLOAD_BYTES } else { self.bytes }
    }
}

impl Newest {
    fn of(log: &dyn LogSource, wanted: u64) -> Result<Newest, StoreError> {
        let groups = log.groups()?;
        let other_groups = groups.len().saturating_sub(1) as u64;
        let mut newest = Newest { other_groups, ..Newest::default() };
        let mut longest: Option<IndexRange> = None;
        for group in groups.into_iter().take(GROUPS_MAX) {
            let Ok(state) = log.state(&group) else {
                newest.is_damaged = true;
                continue;
            };
            if state.bounds.map(IndexRange::count) > longest.map(IndexRange::count) {
                longest = state.bounds;
                newest.group = group;
            }
        }
        if let Some(bounds) = longest {
            let first = LogIndex(bounds.last().0.saturating_sub(wanted - 1)).max(bounds.first());
            let range = IndexRange::new(first, bounds.last()).unwrap_or(bounds);
            newest.is_damaged |= newest.read_heads(log, range).is_err();
        }
        Ok(newest)
    }

    fn read_heads(&mut self, log: &dyn LogSource, range: IndexRange) -> Result<(), StoreError> {
        for located in log.heads(&self.group, range)? {
            let head = Head::of(&located?.head);
            if self.heads.last().is_some_and(|last| last.index.next() != Some(head.index)) {
                self.heads.clear();
                self.is_damaged = true;
            }
            self.heads.push(head);
        }
        Ok(())
    }

    fn mean_bytes(&self) -> u64 {
        let total: u64 = self.heads.iter().map(Head::appended_bytes).sum();
        total.checked_div(self.heads.len() as u64).unwrap_or(USUAL_PAYLOAD_BYTES)
    }

    /// How many of `wanted` entries fit into [`BYTES_MAX`]; at least one.
    fn fitting(&self, wanted: u64) -> u64 {
        let mut free_bytes = BYTES_MAX;
        let mut count = 0;
        for head in self.heads.iter().rev() {
            let bytes = head.appended_bytes() + ENTRY_OVERHEAD_BYTES;
            if bytes > free_bytes {
                return count;
            }
            free_bytes -= bytes;
            count += 1;
        }
        let generated = free_bytes / (self.mean_bytes() + ENTRY_OVERHEAD_BYTES);
        wanted.min(count + generated)
    }

    /// Reads the newest `count` entries, as far as they are readable. Also returns how many payloads
    /// were replaced.
    fn read(&mut self, log: &dyn LogSource, count: usize) -> (Vec<Entry>, u64) {
        let heads = &self.heads[self.heads.len().saturating_sub(count)..];
        let mut entries = Vec::with_capacity(count);
        let mut replaced = 0;
        for run in heads.chunk_by(|one, other| one.is_too_large() == other.is_too_large()) {
            let expected = entries.len() + run.len();
            if run.iter().any(Head::is_too_large) {
                replaced += run.len() as u64;
                let replace = |head: &Head| generated(head.index, head.term, USUAL_PAYLOAD_BYTES);
                entries.extend(run.iter().map(replace));
            } else {
                entries.extend(readable_entries(log, &self.group, run));
            }
            if entries.len() < expected {
                self.is_damaged = true;
                break;
            }
        }
        (entries, replaced)
    }
}

/// The entries of `heads`, up to the first that cannot be read.
fn readable_entries(log: &dyn LogSource, group: &GroupId, heads: &[Head]) -> Vec<Entry> {
    let (Some(first), Some(last)) = (heads.first(), heads.last()) else { return Vec::new() };
    let Some(range) = IndexRange::new(first.index, last.index) else { return Vec::new() };
    let Ok(found) = log.entries(group, range) else { return Vec::new() };
    let mut entries = Vec::new();
    for (located, head) in found.map_while(Result::ok).zip(heads) {
        let mut entry = located.entry;
        if entry.index != head.index {
            break;
        }
        // Shared bytes could keep a much larger buffer of the reader alive.
        entry.payload = entry.payload.map(|payload| payload.to_vec().into());
        entry.extra.extensions = entry.extra.extensions.map(|bytes| bytes.to_vec().into());
        entry.extra.note = entry.extra.note.to_vec().into();
        entries.push(entry);
    }
    entries
}

/// Continues `entries` until there are `count`, or no index is left.
fn add_generated(entries: &mut Vec<Entry>, count: usize, payload_bytes: u64) {
    let (last_index, term) = entries.last().map_or((0, Term(1)), |last| (last.index.0, last.term));
    let missing = count.saturating_sub(entries.len()) as u64;
    let before_each = last_index..last_index.saturating_add(missing);
    entries.extend(before_each.map(|before| generated(LogIndex(before + 1), term, payload_bytes)));
}

/// An entry whose payload tells the reader of a kept log that it is not one of theirs.
fn generated(index: LogIndex, term: Term, payload_bytes: u64) -> Entry {
    let mut payload = format!("generated entry {index} ").into_bytes();
    payload.resize(payload_bytes as usize, b'.');
    Entry::command(index, term, &payload)
}
