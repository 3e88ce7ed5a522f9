//! Compares the entries that two logs both have.

use crate::copy::has_same_contents;
use crate::event::{Meter, Observer, Phase};
use crate::model::{Entry, EntryKind, GroupId, IndexRange, LogIndex};
use crate::node::Log;
use crate::node::logs::ReadLog;
use crate::store::StoreError;
use crate::store::embedded::GroupLayout;
use crate::store::redb::has_known_terms;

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
}

impl Overlap {
    /// Compares `log` of `leaving` with the same group of `staying`.
    pub fn of(
        leaving: &ReadLog,
        log: &Log,
        staying: &ReadLog,
        observer: &mut dyn Observer,
    ) -> Result<Overlap, StoreError> {
        let mut own = readable_entries(leaving, &log.group)?;
        let mut others = readable_entries(staying, &log.group)?.peekable();
        let stopped = |_| StoreError::Stopped;
        let mut meter = Meter::start(Phase::Comparing, None, None, observer).map_err(stopped)?;
        let begins_with_cluster = log.first.is_some_and(|it| it.index.0 <= 1);
        let has_terms =
            [leaving, staying].iter().all(|log| has_known_terms(log.opened.store.as_ref()));
        let own_layout = GroupLayout::of(&log.state);
        let other_log = staying.node.logs.iter().find(|other| other.group == log.group);
        let other_layout = other_log.and_then(|other| GroupLayout::of(&other.state));
        let mut overlap = Overlap::default();
        while others.peek().is_some()
            && let Some(entry) = own.next().transpose()?
        {
            meter.entry(entry.payload_bytes().len() as u64, observer).map_err(stopped)?;
            let mut same_index = None;
            while let Some(other) =
                others.next_if(|it| !it.as_ref().is_ok_and(|it| it.index > entry.index))
            {
                same_index = Some(other?).filter(|it| it.index == entry.index);
            }
            let Some(other) = same_index else { continue };
            let is_same_payload = has_same_contents(&entry, &other)
                || is_row_of(&entry, &other, other_layout.as_ref())
                || is_row_of(&other, &entry, own_layout.as_ref());
            // An unknown term is somewhere in the payload, so another payload may have another term.
            let is_same_term = if has_terms { entry.term == other.term } else { is_same_payload };
            let is_equal = is_same_term && is_same_payload;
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
            overlap.other_commands += u64::from(are_commands && must_be_equal && !is_equal);
        }
        meter.finish(observer).map_err(stopped)?;
        Ok(overlap)
    }

    /// Whether the same indexes and terms name other commands. Damage changes only a few entries.
    pub fn is_other_cluster(&self) -> bool {
        self.other_commands > self.same_commands.max(1)
    }

    /// The first entry from which on the logs have different histories. Equal last entries show that a
    /// single earlier difference is only a damaged payload.
    pub fn divergence(&self) -> Option<LogIndex> {
        let is_damage = self.has_last && !self.has_other_term && self.other_commands <= 1;
        if is_damage { None } else { self.replaced }
    }
}

/// Whether the payload of `whole` is the row of `decoded`, an entry of a group with this `layout`. A log
/// that is read by a layout file has whole rows as payloads, whereas an adapter stores only the command.
fn is_row_of(whole: &Entry, decoded: &Entry, layout: Option<&GroupLayout>) -> bool {
    let row = layout.and_then(|layout| layout.row(decoded, None));
    row.is_some_and(|row| *row == *whole.payload_bytes())
}

fn readable_entries(
    log: &ReadLog,
    group: &GroupId,
) -> Result<impl Iterator<Item = Result<Entry, StoreError>>, StoreError> {
    let entries = match log.opened.store.entries(group, IndexRange::ALL) {
        Err(StoreError::Fault(_)) => None,
        other => Some(other?),
    };
    let readable =
        entries.into_iter().flatten().filter(|it| !matches!(it, Err(StoreError::Fault(_))));
    Ok(readable.map(|it| Ok(it?.entry)))
}
