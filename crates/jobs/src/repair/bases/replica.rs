//! One copy of the log of one group: that of the node, or that of a base.
//!
//! A *break* is an entry that is not known to belong to the same log as the next readable entry,
//! for example because a lost record may have replaced it. So Raft's log matching does not
//! reach across a break.

use std::collections::BTreeSet;

use raftlog_model::{Dialect, GroupId, IndexRange, LogId, LogIndex};
use raftlog_store::embedded::Marks;
use raftlog_store::salvage::Remnant;
use raftlog_store::servers::{EntryCheck, Soundness, is_hashicorp_log};
use raftlog_store::{Entries, Format, Located, StoreError};
use raftlog_vfs::Fs;

use crate::decode::order::is_encoded_by_each_node;
use crate::node::MembershipReader;
use crate::repair::bases::Source;
use crate::repair::bases::placing::Placement;
use crate::repair::ranges::IndexSet;
use crate::repair::zeros;

/// The position of the node among the replicas. The bases follow it.
pub(super) const OWN: usize = 0;

/// Whether the format writes entries and state into one sequence of records, and deletes none of them when
/// it replaces them.
pub(super) fn only_appends(format: Format) -> bool {
    matches!(format, Format::FastLog | Format::EtcdWal | Format::RaftFastlog | Format::RaftEngine)
}

pub(super) struct Replica<'s> {
    /// Its position among the bases; `None` for the node.
    pub base: Option<usize>,
    /// The id of the base's node, if that is known.
    pub member: Option<&'s str>,
    pub reader: Reader<'s>,
    fs: &'s dyn Fs,
    pub remnant: Remnant,
    /// Every index that is known to be lost. Some of them may be readable all the same.
    pub missing: IndexSet,
    /// The entries that no checksum confirms, although the format has checksums.
    pub unverified: IndexSet,
    /// Those of `remnant`, and those that are found while the table is read.
    pub breaks: BTreeSet<LogIndex>,
}

impl<'s> Replica<'s> {
    pub fn new(
        base: Option<usize>,
        source: Source<'s>,
        fs: &'s dyn Fs,
        group: &GroupId,
    ) -> Result<Replica<'s>, StoreError> {
        let remnant = source.remnant(group)?;
        Ok(Replica {
            base,
            member: None,
            reader: Reader { source, group: group.clone(), placed_after: None },
            fs,
            missing: remnant.salvaged.missing.iter().copied().collect(),
            unverified: remnant.unverified.iter().copied().collect(),
            breaks: remnant.breaks.iter().copied().collect(),
            remnant,
        })
    }

    /// Gives the unplaced entries their indexes. The log ends with them.
    pub fn place(&mut self, placement: Placement) {
        self.reader.placed_after = Some(placement.after);
        self.missing = self.missing.0.iter().copied().chain([placement.with_hole]).collect();
        self.remnant.salvaged.open_end = None;
    }

    pub fn format(&self) -> Format {
        self.reader.source.format()
    }

    /// How its memberships are encoded, if other replicas may have its entries in another order.
    pub fn dialect_of_own_order(&self) -> Option<Dialect> {
        let format = self.format();
        let state = &self.remnant.state;
        let is_of_application = matches!(format, Format::Redb | Format::FastLog)
            && (state.schema.is_none() || Marks::of(state).is_some())
            && !is_hashicorp_log(format, state);
        (is_of_application && is_encoded_by_each_node(state))
            .then(|| MembershipReader::new(format, state).dialect())
    }

    pub fn group(&self) -> &GroupId {
        &self.reader.group
    }

    /// Makes the `last` entry a break if a later leader may have replaced it in the lost end of the
    /// log.
    pub fn end_with(&mut self, last: LogId) {
        let format = self.format();
        let Remnant { state, salvaged, breaks, .. } = &mut self.remnant;
        let may_be_replaced = only_appends(format)
            && salvaged.open_end.is_some()
            && Some(last.term) < state.hard.term;
        if may_be_replaced && self.breaks.insert(last.index) {
            breaks.push(last.index);
        }
    }

    /// The commit index, unless it may refer to lost entries that have replaced readable ones.
    pub fn sure_commit(&self) -> Option<LogIndex> {
        if self.breaks.is_empty() { self.remnant.state.hard.commit } else { None }
    }

    /// Whether one of its entries shows signs of damage. `is_outvoted` says that most copies differ from it.
    pub fn soundness(
        &self,
        located: &Located,
        check: Option<EntryCheck>,
        is_outvoted: bool,
    ) -> Soundness {
        let format = self.format();
        let entry = &located.entry;
        if self.unverified.contains(entry.index) {
            return Soundness::Doubtful;
        }
        if zeros::has_checksums(format) {
            return Soundness::Sound;
        }
        if zeros::has_zeroed_sector(self.fs, format, located).unwrap_or(true) {
            return Soundness::Broken;
        }
        let of_request = check.map_or(Soundness::Sound, |check| check.soundness(entry));
        if is_outvoted || zeros::has_long_zeros(entry.payload_bytes()) {
            return of_request.max(Soundness::Doubtful);
        }
        of_request
    }
}

/// Reads the entries of a replica.
#[derive(Clone)]
pub(super) struct Reader<'s> {
    pub source: Source<'s>,
    /// The name that the group has in `source`.
    group: GroupId,
    /// See [`Placement::after`].
    pub placed_after: Option<LogIndex>,
}

impl<'s> Reader<'s> {
    pub fn unplaced(&self) -> Entries<'s> {
        match self.source {
            Source::Salvage(salvage) => salvage.unplaced_entries(&self.group),
            Source::Store(_) => Box::new(std::iter::empty()),
        }
    }

    /// The intact entries. Their indexes ascend, whatever the files contain.
    pub fn entries(&self) -> Result<Entries<'s>, StoreError> {
        let mut entries = match self.source {
            Source::Salvage(salvage) => salvage.readable_entries(&self.group)?,
            Source::Store(store) => store.entries(&self.group, IndexRange::ALL)?,
        };
        if let Some(offset) = self.placed_after {
            let place = move |mut located: Located| {
                located.entry.index.0 = located.entry.index.0.saturating_add(offset.0);
                located
            };
            entries = Box::new(entries.chain(self.unplaced().map(move |read| read.map(place))));
        }
        let mut last = None;
        Ok(Box::new(entries.filter(move |read| match read {
            Ok(located) if Some(located.entry.index) <= last => false,
            Ok(located) => {
                last = Some(located.entry.index);
                true
            }
            Err(error) => !matches!(error, StoreError::Fault(_)),
        })))
    }
}
