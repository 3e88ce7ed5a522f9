//! The result of a repair: what the new store holds, what is missing from it, and how complete it
//! is.

use std::collections::BTreeMap;
use std::path::PathBuf;

use raftlog_model::{Entry, Finding, GroupId, IndexRange, LogIndex, Place};
use raftlog_store::RedbSchema;
use raftlog_store::salvage::{Salvaged, StateOrigin};
use schemars::JsonSchema;
use serde::Serialize;

use crate::node::is_placeholder;
use crate::repair::HOLES_MAX;

/// The `result` field in the JSON output of `repair`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
pub struct Repair {
    /// Path of the new store; null after a dry run.
    pub out: Option<String>,
    /// Format of both stores.
    pub format: String,
    /// Number of entries in the new store.
    pub entries: u64,
    /// First index.
    pub first_index: Option<LogIndex>,
    /// Last index.
    pub last_index: Option<LogIndex>,
    /// Total payload size of these entries.
    pub payload_bytes: u64,
    /// The first 1,000 holes (ranges of missing indexes).
    pub holes: Vec<IndexRange>,
    /// Total number of holes.
    pub holes_total: u64,
    /// Whether entries before the first one may have been lost.
    pub open_begin: bool,
    /// Whether entries after the last one may have been lost.
    pub open_end: bool,
    /// Whether the source's newest snapshot covers everything that is missing.
    // It also requires the newest term and vote, no lost file, and an end that is not open. A sole
    // voter's state file can set it regardless (`Request::covered_by_state_file`).
    pub covered_by_snapshot: bool,
    /// Whether the node must rejoin its cluster with an empty directory, because its server cannot
    /// use the new store. This happens if a hashicorp/raft log has a hole that no snapshot covers,
    /// if etcd's key-value store is ahead of the log, if a redb log ends before its commit index, or
    /// if a FastLog has lost its first entries.
    pub rejoin: bool,
    /// Number of voters in the cluster, if the source records it.
    pub voters: Option<u64>,
    /// Entries that are still readable in the source but were not copied, because the format cannot
    /// hold entries after a hole. At most 1,000 ranges, and only for a single-log store.
    pub left_in_source: Vec<IndexRange>,
    /// etcd snapshots that must be moved away, because the new log does not continue from them.
    pub set_aside: Vec<String>,
    /// Number of entries recovered from the previous commit of the database that holds the log.
    /// This is a database commit, not a Raft commit.
    pub from_commit_before: u64,
    /// Number of entries recovered from orphaned pages, which no sound page of the newest commit
    /// refers to.
    pub from_orphans: u64,
    /// For some missing entries, the repair may find a copy that it does not use, because the copy
    /// may be wrong. This is the number of such copies.
    pub unproven: u64,
    /// Number of entries in the new store that could not be checked: either the checksum of their
    /// page is lost or, in a format without pages, damage elsewhere may have changed or replaced
    /// them.
    pub unchecked: u64,
    /// Where the term, vote and other stable keys come from: `newest`, `unproven` (the newest ones,
    /// but they could not be checked), `commit-before` (an older state) or `lost`.
    pub state: String,
    /// Number of errors that `verify` would find in the new store: Raft rule violations, and stable
    /// values that are invalid for their keys. The findings list them.
    pub broken_rules: u64,
    /// The result for each Raft group.
    pub groups: Vec<GroupRepair>,
    /// A description of each file of the source that is missing or misnamed.
    pub lost_files: Vec<String>,
    /// Locations where wrong bytes were corrected.
    pub mended: Vec<Place>,
    /// Damage outside the log, for example in a header. It cost no entries, and the new store is
    /// free of it.
    pub renewed: Vec<Dropped>,
    /// The damaged parts that were not copied. At most 1,000 are listed for each group.
    pub dropped: Vec<Dropped>,
    /// Total number of damaged parts.
    pub dropped_total: u64,
    /// Tables of the source that are not part of a Raft log, with their row counts. They are not
    /// copied.
    pub other_contents: BTreeMap<String, u64>,
    /// The last index of a snapshot that covers every hole; `None` if there is no such snapshot.
    /// The term, the vote or later entries may still be lost.
    #[serde(skip)]
    pub holes_covered_to: Option<LogIndex>,
    /// The `--redb-` flags that other commands need to find the log in the new store.
    #[serde(skip)]
    pub told: RedbSchema,
    /// The findings that `broken_rules` counts.
    #[serde(skip)]
    pub broken: Vec<Finding>,
    /// Errors in files next to the log that keep the server from starting, such as a damaged
    /// snapshot.
    #[serde(skip)]
    pub beside: Vec<Finding>,
    /// Whether `verify` finds nothing wrong with the log in the source.
    #[serde(skip)]
    pub is_source_sound: bool,
    /// Other logs in the same data directory.
    #[serde(skip)]
    pub other_logs: Vec<PathBuf>,
}

/// The repair result for one Raft group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
pub struct GroupRepair {
    /// The group name; null for the unnamed group.
    pub group: Option<String>,
    /// Number of entries in the new store.
    pub entries: u64,
    /// First index.
    pub first_index: Option<LogIndex>,
    /// Last index.
    pub last_index: Option<LogIndex>,
    /// Ranges of missing indexes. At most 1,000 are listed across all groups.
    pub holes: Vec<IndexRange>,
    /// Total number of holes.
    pub holes_total: u64,
    /// Whether entries before the first one may have been lost.
    pub open_begin: bool,
    /// Whether entries after the last one may have been lost.
    pub open_end: bool,
    /// Number of entries that could not be checked: either their page checksum is lost or, in a
    /// format without pages, damage elsewhere may have changed or replaced them.
    pub unchecked: u64,
    /// Where the term, vote and other stable keys come from. Same values as the store's `state`.
    pub state: String,
}

impl GroupRepair {
    pub(super) fn new(group: &GroupId, salvaged: &Salvaged, holes_max: usize) -> GroupRepair {
        GroupRepair {
            group: group.name().map(str::to_owned),
            holes: salvaged.missing.iter().take(holes_max).copied().collect(),
            holes_total: salvaged.missing.len() as u64,
            open_begin: salvaged.open_begin,
            open_end: salvaged.open_end.is_some(),
            unchecked: salvaged.unchecked,
            state: state_word(salvaged.state).to_owned(),
            ..GroupRepair::default()
        }
    }

    /// The range from the first to the last entry in the new store.
    pub(super) fn bounds(&self) -> Option<IndexRange> {
        IndexRange::new(self.first_index?, self.last_index?)
    }
}

pub(super) fn state_word(state: StateOrigin) -> &'static str {
    match state {
        StateOrigin::Newest => "newest",
        StateOrigin::Unproven => "unproven",
        StateOrigin::CommitBefore => "commit-before",
        StateOrigin::Lost => "lost",
    }
}

/// A damaged part of the source.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct Dropped {
    /// Its file, offset and length.
    pub place: Option<Place>,
    /// What is wrong with it.
    pub reason: String,
}

impl Dropped {
    pub(super) fn of(fault: &Finding) -> Dropped {
        Dropped { place: fault.place.clone(), reason: fault.to_string() }
    }
}

/// How complete a new store is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wholeness {
    /// Nothing is missing.
    Whole,
    /// Nothing is missing, but the source was damaged, or held other data besides the log.
    Noted,
    /// Nothing is known to be missing, but a part could not be checked.
    Unproven,
    /// Nothing is known to be missing, but the log breaks Raft rules, as it did in the source.
    Unsound,
    /// Entries or state are missing.
    Holes,
}

impl Repair {
    /// Whether entries are missing, or may be.
    pub fn misses_entries(&self) -> bool {
        let missing = self.holes_total > 0 || self.open_begin || self.open_end;
        missing || !self.lost_files.is_empty()
    }

    /// The replacement names (`lost-` and a number) of groups whose real names were lost.
    pub fn lost_names(&self) -> Vec<&str> {
        let names = self.groups.iter().filter_map(|group| group.group.as_deref());
        names.filter(|name| is_placeholder(name)).collect()
    }

    /// Whether neither an entry nor the state could be saved.
    pub(super) fn has_nothing(&self) -> bool {
        self.entries == 0 && self.state == state_word(StateOrigin::Lost)
    }

    /// False if a hole reaches beyond `index`, or if there are too many holes to list them all.
    pub(super) fn has_no_hole_after(&self, index: LogIndex) -> bool {
        self.holes_total == self.holes.len() as u64
            && self.holes.iter().all(|hole| hole.last() <= index)
    }

    /// Whether something is missing that only another voter can have.
    pub(super) fn needs_other_voters(&self) -> bool {
        self.wholeness() == Wholeness::Holes && !self.covered_by_snapshot
    }

    /// Whether the term, the vote and the other stable keys are from before the damage.
    pub(crate) fn has_older_state(&self) -> bool {
        self.state == state_word(StateOrigin::CommitBefore)
    }

    /// Whether the term, the vote and the other stable keys are proven to be the newest ones.
    pub(super) fn has_newest_state(&self) -> bool {
        self.state == state_word(StateOrigin::Newest)
    }

    /// Merges the origin of a group's state into `self.state`, which keeps the worst of all groups.
    pub(super) fn worsen_state(&mut self, taken: StateOrigin) {
        match taken {
            StateOrigin::Newest => {}
            StateOrigin::Unproven if self.state != "newest" => {}
            StateOrigin::CommitBefore if self.state == "lost" => {}
            taken => state_word(taken).clone_into(&mut self.state),
        }
    }

    /// Lists missing entries of the group at `position` in `groups`.
    pub(super) fn add_hole(&mut self, position: usize, hole: IndexRange) {
        let listed_before: usize =
            self.groups.iter().take(position).map(|group| group.holes.len()).sum();
        let Some(group) = self.groups.get_mut(position) else { return };
        group.holes_total += 1;
        self.holes_total += 1;
        if self.holes.len() < HOLES_MAX {
            let at = group.holes.partition_point(|listed| listed.first() < hole.first());
            group.holes.insert(at, hole);
            self.holes.insert(listed_before + at, hole);
        }
    }

    /// Adds an error that the new store has, unless the report has an error with the same code.
    pub(super) fn add_error(&mut self, error: Finding) {
        if !self.broken.iter().chain(&self.beside).any(|known| known.code == error.code) {
            self.broken_rules += 1;
            self.broken.push(error.without_remedy());
        }
    }

    /// Counts an entry of the group at `position` in `groups`. Returns the size of its payload.
    pub(super) fn count(&mut self, position: usize, entry: &Entry) -> u64 {
        let index = entry.index;
        let bytes = entry.payload_bytes().len() as u64;
        self.entries += 1;
        self.payload_bytes = self.payload_bytes.saturating_add(bytes);
        self.first_index = Some(self.first_index.map_or(index, |first| first.min(index)));
        self.last_index = self.last_index.max(Some(index));
        if let Some(group) = self.groups.get_mut(position) {
            group.entries += 1;
            group.first_index.get_or_insert(index);
            group.last_index = Some(index);
        }
        bytes
    }

    /// Counts an entry of the group at `position` in `groups` that may have been changed.
    pub(super) fn count_unchecked(&mut self, position: usize) {
        self.unchecked += 1;
        if let Some(group) = self.groups.get_mut(position) {
            group.unchecked += 1;
        }
    }

    /// Whether the source was undamaged and held nothing but the log.
    pub fn is_exact(&self) -> bool {
        let recovered = self.from_commit_before + self.from_orphans;
        let damaged = self.dropped_total + self.mended.len() as u64;
        recovered + damaged == 0 && self.other_contents.is_empty()
    }

    /// Whether the source has to be replaced by the new store. False if the source is sound, or if
    /// the only errors are in files next to the log.
    pub fn is_needed(&self) -> bool {
        self.wholeness() != Wholeness::Whole || !self.is_source_sound
    }

    /// How complete the new store is.
    pub fn wholeness(&self) -> Wholeness {
        if self.misses_entries() || !matches!(&*self.state, "newest" | "unproven") {
            Wholeness::Holes
        } else if self.broken_rules > 0 {
            Wholeness::Unsound
        } else if self.unchecked > 0 || self.state == "unproven" {
            Wholeness::Unproven
        } else if !self.is_exact() || !self.renewed.is_empty() {
            Wholeness::Noted
        } else {
            Wholeness::Whole
        }
    }
}
