//! One copy of the log of one group: that of the node, or that of a base.

use std::collections::BTreeSet;

use crate::model::{GroupId, IndexRange, LogIndex};
use crate::repair::bases::Source;
use crate::repair::bases::ranges::IndexSet;
use crate::repair::zeros;
use crate::store::salvage::Remnant;
use crate::store::servers::{EntryCheck, Soundness};
use crate::store::{Located, StoreError};
use crate::vfs::Fs;

/// The position of the node among the replicas. The bases follow it.
pub(super) const OWN: usize = 0;

pub(super) struct Replica<'s> {
    /// Its position among the bases; `None` for the node.
    pub base: Option<usize>,
    pub source: Source<'s>,
    fs: &'s dyn Fs,
    /// The name that the group has in `source`.
    pub group: GroupId,
    pub remnant: Remnant,
    pub missing: IndexSet,
    pub unverified: IndexSet,
    /// The entries that are not known to belong to the same log as the next readable entry.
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
            source,
            fs,
            group: group.clone(),
            missing: remnant.salvaged.missing.iter().copied().collect(),
            unverified: remnant.unverified.iter().copied().collect(),
            breaks: remnant.breaks.iter().copied().collect(),
            remnant,
        })
    }

    /// Its commit index, unless that may be meant for lost entries which replaced readable ones.
    pub fn sure_commit(&self) -> Option<LogIndex> {
        if self.breaks.is_empty() { self.remnant.state.hard.commit } else { None }
    }

    /// Whether one of its entries shows signs of damage.
    pub fn soundness(&self, located: &Located, check: Option<EntryCheck>) -> Soundness {
        let (format, entry) = (self.source.format(), &located.entry);
        if self.unverified.overlaps(IndexRange::single(entry.index)) {
            return Soundness::Doubtful;
        }
        if zeros::has_checksums(format) {
            return Soundness::Sound;
        }
        if zeros::has_zeroed_sector(self.fs, format, located).unwrap_or(true) {
            return Soundness::Broken;
        }
        let of_request = check.map_or(Soundness::Sound, |it| it.soundness(entry));
        if zeros::has_long_zeros(entry.payload_bytes()) {
            return of_request.max(Soundness::Doubtful);
        }
        of_request
    }
}
