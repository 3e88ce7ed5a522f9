//! Compares two logs at the indexes that both have, to find out whether they share a history.

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{Entry, EntryKind, LogIndex, LogState};
use raftlog_store::StoreError;
use raftlog_store::open::memberships;
use raftlog_store::relation::{Match, Pair, Relation, Side, Walk};

use crate::decode::order::{Digests, is_encoded_by_each_node};
use crate::node::Log;
use crate::node::logs::ReadLog;

/// How a log that leaves a node relates to the log that stays.
#[derive(Default)]
pub(super) struct Overlap {
    /// The first entry that the staying log has with another term, or with other contents.
    pub replaced: Option<LogIndex>,
    /// Whether an equal entry before it shows that all earlier entries are equal.
    pub has_common_start: bool,
    /// Whether any entry has another term, which no damage to a payload explains.
    pub has_other_term: bool,
    /// Whether the staying log has the last entry of the leaving one.
    pub has_last: bool,
    /// The commands that are equal. Two young clusters begin with equal entries of other kinds.
    pub same_commands: u64,
    /// The commands that differ although they would be equal in one cluster.
    pub other_commands: u64,
    /// Those of them that differ only in their inner order, as they do after a node has encoded them again.
    reordered_commands: u64,
}

impl Overlap {
    /// Compares `log` of `leaving` with the same group of `staying`.
    pub fn of(
        leaving: &ReadLog,
        log: &Log,
        staying: &ReadLog,
        observer: &mut dyn Observer,
    ) -> Result<Overlap, StoreError> {
        let missing = LogState::default();
        let other_log = staying.node.logs.iter().find(|other| other.group == log.group);
        let other_state = other_log.map_or(&missing, |other| &other.state);
        let relation = Relation::of(
            Side::new(leaving.opened.store.as_ref(), &log.group, &log.state),
            Side::new(staying.opened.store.as_ref(), &log.group, other_state),
        );
        let stopped = |_| StoreError::Stopped;
        let mut meter = Meter::start(Phase::Comparing, None, None, observer).map_err(stopped)?;
        let begins_with_cluster = log.first.is_some_and(|first| first.index.0 <= 1);
        let may_reorder =
            leaving.opened.description.is_of_application() && is_encoded_by_each_node(&log.state);
        let dialect = memberships(&log.state, leaving.opened.store.profile()).dialect;
        let parts = |entry: &Entry| Digests::of(dialect, entry.kind, entry.payload_bytes()).parts;
        let mut overlap = Overlap::default();
        for pair in relation.pairs(Walk::Readable)? {
            let pair = pair?;
            let (Pair::Own(read) | Pair::Other(read) | Pair::Both(read, ..)) = &pair;
            meter.entry(read.payload_bytes().len() as u64, observer).map_err(stopped)?;
            let Pair::Both(entry, other, found) = pair else { continue };
            let is_same_term = found != Match::OtherTerm;
            let is_equal = found == Match::Equal;
            let are_commands = [entry.kind, other.kind] == [EntryKind::Command; 2];
            overlap.has_common_start |= is_equal && overlap.replaced.is_none();
            overlap.has_last |= is_equal && log.last == Some(entry.id());
            overlap.has_other_term |= !is_same_term;
            if !is_same_term || (are_commands && !is_equal) {
                overlap.replaced.get_or_insert(entry.index);
            }
            // A leader may replace the last entries of a log, but not all since the cluster began.
            let must_be_equal = is_same_term || (begins_with_cluster && overlap.same_commands == 0);
            overlap.same_commands += u64::from(are_commands && is_equal);
            if are_commands && must_be_equal && !is_equal {
                overlap.other_commands += 1;
                let is_reordered = may_reorder && is_same_term && parts(&entry) == parts(&other);
                overlap.reordered_commands += u64::from(is_reordered);
            }
        }
        meter.finish(observer).map_err(stopped)?;
        Ok(overlap)
    }

    /// Whether the same indexes and terms have different commands. Damage changes only a few entries.
    pub fn is_other_cluster(&self) -> bool {
        let similar = self.same_commands + self.reordered_commands;
        self.other_commands - self.reordered_commands > similar.max(1)
    }

    /// The entry at which the histories of the logs diverge. Equal last entries show that a
    /// single earlier difference is only a damaged payload.
    pub fn divergence(&self) -> Option<LogIndex> {
        let is_damage = self.has_last && !self.has_other_term && self.other_commands <= 1;
        if is_damage { None } else { self.replaced }
    }
}
