//! The state of every Raft group, and the locations of its entries, as of the last applied record.
//! A running log and a replay apply records with the same code, so both arrive at the same state.
//!
//! | module | contents |
//! |---|---|
//! | `group` | the state of one group |
//! | `records` | applies records |
//! | `base` | applies a base, the batch with the complete state of all groups |
//! | `completion` | encodes the operations of a batch that depend on the state of their group |
//! | `sizes` | counts the bytes of the live entries and of a base, for a running log |
//! | `history` | keeps compacted entries, for a log that is read together with its archive |

mod base;
mod completion;
mod group;
mod history;
mod records;
mod sizes;

use std::collections::BTreeMap;

use crate::files::removed::Removed;
use crate::format::GroupNo;
use crate::support::group_map::GroupMap;
use crate::tables::batch::GroupExtent;
use crate::tables::groups::base::LatestBase;
pub(crate) use crate::tables::groups::group::Group;
use crate::tables::index::Span;
use crate::tables::live_bytes::LiveBytes;
use crate::tables::positions::{PositionWatch, Positions};
use raftlog_model::{Fault, GroupId, IndexRange, LogIndex};

/// The format that introduced copies of entries, and bases in parts.
const VERSION_WITH_COPIES_AND_PARTS: u32 = 2;

/// What a record did to the entries of a group.
pub(crate) enum Edit {
    Appended(GroupNo, IndexRange),
    Removed(GroupNo, IndexRange),
}

/// The state of all groups.
pub(crate) struct Tables {
    /// The edits that the frame cache has not seen yet. `None` until the cache asks for edits.
    pub(crate) edits: Option<Vec<Edit>>,
    pub(crate) groups: GroupMap<Group>,
    pub(crate) names: BTreeMap<GroupId, GroupNo>,
    positions: Positions,
    /// The segments that the replay does not read.
    removed: Removed,
    /// Whether the state is complete, that is, replayed from the first record or from a base. If
    /// not, earlier records are missing, so holes and unknown groups are accepted.
    pub(crate) is_complete: bool,
    /// Whether the replay has skipped damage, which explains why entries within the bounds of a
    /// later base may be missing.
    has_skipped_damage: bool,
    /// The damage that explains a hole, a range of missing entries. The key is the group and the
    /// entry after the hole, which is `None` if the hole is at the end of the group.
    pub(crate) causes_of_holes: BTreeMap<(GroupNo, Option<LogIndex>), Fault>,
    /// Whether compacted entries are retained as history, so that a log can be shown together with
    /// its archive.
    pub(crate) keeps_history: bool,
    /// How many entries of each group are not shown because files of the archive are missing.
    pub(crate) hidden_history: BTreeMap<GroupNo, u64>,
    /// Whether the files may end before their valid base, as those of an archive do. An older base
    /// is then the best source of names and keys. Set if the directory has no anchor file.
    pub(crate) may_lack_base: bool,
    /// The highest number that was ever assigned to a group.
    pub(crate) highest_group: GroupNo,
    /// The group that was removed since the last record that named a group. If the next such record
    /// names it again, the group was cleared.
    last_removed: Option<GroupNo>,
    /// About how many bytes a base takes.
    pub(crate) state_bytes: u64,
    pub(crate) live: LiveBytes,
    /// Whether `state_bytes` and `live` are up to date. They are not during a replay.
    is_counting: bool,
    /// The lowest format that has all the records that were applied.
    pub(crate) format: u32,
    base: LatestBase,
}

impl Tables {
    /// Empty tables for a replay of all segments but the `removed` ones.
    pub(crate) fn new(removed: Removed) -> Tables {
        Tables {
            edits: None,
            groups: GroupMap::default(),
            names: BTreeMap::new(),
            positions: Positions::default(),
            removed,
            is_complete: false,
            has_skipped_damage: false,
            causes_of_holes: BTreeMap::new(),
            keeps_history: false,
            hidden_history: BTreeMap::new(),
            may_lack_base: false,
            highest_group: GroupNo(0),
            last_removed: None,
            state_bytes: 0,
            live: LiveBytes::default(),
            is_counting: false,
            format: 1,
            base: LatestBase::new(),
        }
    }

    pub(crate) fn group(&self, group: GroupNo) -> Option<&Group> {
        self.groups.get(group)
    }

    pub(crate) fn watch_position(&mut self, group: GroupNo) -> PositionWatch {
        let watch = self.positions.watch(group);
        if let Some(known) = self.groups.get(group) {
            known.show_in(&watch);
        }
        watch
    }

    /// Must be called after each whole batch.
    #[inline]
    pub(crate) fn publish_positions(&mut self) {
        while let Some((number, watch)) = self.positions.next_changed() {
            match self.groups.get(number) {
                Some(group) => group.show_in(watch),
                None => {
                    watch.show_removal();
                    self.positions.forget(number);
                }
            }
        }
    }

    pub(crate) fn extent(&self, group: GroupNo) -> GroupExtent {
        let Some(known) = self.groups.get(group) else { return GroupExtent::default() };
        let compacted = known.compacted.map(|id| id.index);
        GroupExtent { exists: true, bounds: known.bounds, compacted }
    }

    pub(crate) fn span(&self, group: GroupNo, index: LogIndex) -> Option<Span> {
        self.groups.get(group)?.entries.span(index)
    }
}
