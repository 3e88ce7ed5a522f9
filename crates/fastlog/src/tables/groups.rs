//! The state of every Raft group, and the locations of its entries, as of the last applied record.
//! A running log and a replay apply records with the same code, so both arrive at the same state.

mod base;
mod group;
mod history;
mod records;
mod sizes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::files::removed::Removed;
use crate::format::{GroupNo, SegmentNo};
use crate::support::group_map::GroupMap;
use crate::tables::batch::GroupExtent;
use crate::tables::groups::base::BaseProgress;
pub(crate) use crate::tables::groups::group::Group;
use crate::tables::index::Span;
use crate::tables::live_bytes::LiveBytes;
use raftlog_model::{Fault, GroupId, HardState, IndexRange, LogId, LogIndex, StableMap};

/// What a record did to the entries of a group.
pub(crate) enum Edit {
    Appended(GroupNo, IndexRange),
    Removed(GroupNo, IndexRange),
}

pub(crate) struct Tables {
    /// The edits that the frame cache has not seen yet. `None` until it wants to see them.
    pub(crate) edits: Option<Vec<Edit>>,
    pub(crate) groups: GroupMap<Group>,
    pub(crate) names: BTreeMap<GroupId, GroupNo>,
    /// The segments that the replay does not read.
    removed: Removed,
    /// Whether the state is complete, that is, replayed from the first record or from a base. If
    /// not, earlier records are missing, so holes and unknown groups are accepted.
    pub(crate) is_complete: bool,
    /// Whether the replay has skipped damage, which explains entries that a later base misses.
    has_skipped_damage: bool,
    /// The damage that explains a gap, by the group and the entry after the gap, if there is one.
    pub(crate) causes_of_gaps: BTreeMap<(GroupNo, Option<LogIndex>), Fault>,
    /// Whether compacted entries are retained as history, so that a log can be shown together with
    /// its archive.
    pub(crate) keeps_history: bool,
    /// How many entries of each group are not shown because files of the archive are missing.
    pub(crate) hidden_history: BTreeMap<GroupNo, u64>,
    /// The compaction in a base, until the bounds of its group follow.
    base_compaction: Option<(GroupNo, LogId)>,
    /// Whether the files may end before their valid base, as those of an archive do. An older base is
    /// then the best source of names and keys.
    pub(crate) may_lack_base: bool,
    /// The highest number that was ever assigned to a group.
    pub(crate) highest_group: GroupNo,
    /// About how many bytes a base takes.
    pub(crate) state_bytes: u64,
    pub(crate) live: LiveBytes,
    /// Whether `state_bytes` and `live` are up to date. They are not during a replay.
    is_counting: bool,
    /// The lowest format that has all the records that were applied.
    pub(crate) format: u32,
    base: BaseProgress,
    /// How many parts of the latest base were applied without a gap.
    base_parts: u64,
    /// The oldest segment that the latest base needs.
    base_oldest: SegmentNo,
    /// Whether the latest base needs none of the removed segments. Otherwise its state is true at its
    /// place, but some of its entries are missing.
    is_base_valid: bool,
    /// The groups from before a gap that the parts of the latest base have not named yet.
    unconfirmed: BTreeSet<GroupNo>,
    /// The group that these parts have named last, with its earlier hard state and keys.
    cleared: Option<(GroupNo, HardState, Arc<StableMap>)>,
}

impl Tables {
    /// Empty tables for a replay of all segments but the `removed` ones.
    pub(crate) fn new(removed: Removed) -> Tables {
        Tables {
            edits: None,
            groups: GroupMap::default(),
            names: BTreeMap::new(),
            removed,
            is_complete: false,
            has_skipped_damage: false,
            causes_of_gaps: BTreeMap::new(),
            keeps_history: false,
            hidden_history: BTreeMap::new(),
            base_compaction: None,
            may_lack_base: false,
            highest_group: GroupNo(0),
            state_bytes: 0,
            live: LiveBytes::default(),
            is_counting: false,
            format: 1,
            base: BaseProgress::None,
            base_parts: 0,
            base_oldest: SegmentNo(0),
            is_base_valid: true,
            unconfirmed: BTreeSet::new(),
            cleared: None,
        }
    }

    pub(crate) fn group(&self, group: GroupNo) -> Option<&Group> {
        self.groups.get(group)
    }

    pub(crate) fn extent(&self, group: GroupNo) -> GroupExtent {
        self.groups.get(group).map_or(GroupExtent::default(), |known| GroupExtent {
            exists: true,
            bounds: known.bounds,
            compacted: known.compacted.map(|id| id.index),
        })
    }

    pub(crate) fn span(&self, group: GroupNo, index: LogIndex) -> Option<Span> {
        self.groups.get(group)?.entries.span(index)
    }
}
