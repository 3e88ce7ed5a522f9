//! A salvage in which some groups have other entries than their format has chosen.

use std::collections::BTreeMap;
use std::path::PathBuf;

use raftlog_model::{Durability, EntryFields, Finding, GroupId, LogState, Place};
use raftlog_store::salvage::{DatabaseAheadOfLog, Salvage, Salvaged};
use raftlog_store::target::{LogSink, Sealed, Target};
use raftlog_store::{Entries, Format, RedbOrigin, StoreError, StoreFile};
use raftlog_vfs::Fs;

/// Each field after `groups` is what the [`Salvage`] method of the same name returns.
pub(super) struct Revised<'s> {
    source: &'s dyn Salvage,
    /// The groups that differ from the source.
    pub groups: BTreeMap<GroupId, RevisedGroup<'s>>,
    pub left_out: Vec<Finding>,
    pub outrun: Option<&'s DatabaseAheadOfLog>,
    pub preserved_fields: EntryFields,
}

pub(super) struct RevisedGroup<'s> {
    pub state: LogState,
    pub salvaged: Salvaged,
    pub entries: Box<dyn Fn() -> Result<Entries<'s>, StoreError> + 's>,
}

impl<'s> Revised<'s> {
    /// A salvage that does not differ from `source` yet.
    pub fn of(source: &'s dyn Salvage) -> Revised<'s> {
        Revised {
            source,
            groups: BTreeMap::new(),
            left_out: source.left_out().to_vec(),
            outrun: source.outrun(),
            preserved_fields: source.preserved_fields(),
        }
    }
}

impl Salvage for Revised<'_> {
    fn state(&self, group: &GroupId) -> LogState {
        match self.groups.get(group) {
            Some(revised) => revised.state.clone(),
            None => self.source.state(group),
        }
    }

    fn salvaged(&self, group: &GroupId) -> &Salvaged {
        match self.groups.get(group) {
            Some(revised) => &revised.salvaged,
            None => self.source.salvaged(group),
        }
    }

    fn entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        match self.groups.get(group) {
            Some(revised) => (revised.entries)(),
            None => self.source.entries(group),
        }
    }

    fn copy(&self, target: &Target) -> Result<Option<Sealed>, StoreError> {
        match self.groups.get(&GroupId::Unnamed) {
            Some(revised) => self.source.copy_with(target, (revised.entries)()?),
            None => self.source.copy(target),
        }
    }

    /// A log that is written anew continues the newest snapshot.
    fn set_aside(&self) -> &[String] {
        if self.groups.is_empty() { self.source.set_aside() } else { &[] }
    }

    fn ends_on_sector_boundary(&self) -> bool {
        self.groups.is_empty() && self.source.ends_on_sector_boundary()
    }

    fn left_out(&self) -> &[Finding] {
        &self.left_out
    }

    fn outrun(&self) -> Option<&DatabaseAheadOfLog> {
        self.outrun
    }

    fn may_lack_groups(&self) -> bool {
        self.source.may_lack_groups()
    }

    fn archive_dir(&self) -> Option<PathBuf> {
        self.source.archive_dir()
    }

    fn preserved_fields(&self) -> EntryFields {
        self.preserved_fields
    }

    fn is_copied(&self) -> bool {
        self.source.is_copied()
    }

    fn page_bytes(&self) -> Option<u64> {
        self.source.page_bytes()
    }

    fn segment_bytes(&self) -> Option<u64> {
        self.source.segment_bytes()
    }

    fn sink(&self, target: &Target) -> Result<Option<Box<dyn LogSink>>, StoreError> {
        self.source.sink(target)
    }

    fn difference_beside_log(
        &self,
        written: &Sealed,
        fs: &dyn Fs,
    ) -> Result<Option<String>, StoreError> {
        self.source.difference_beside_log(written, fs)
    }

    fn format(&self) -> Format {
        self.source.format()
    }

    fn files(&self) -> &[StoreFile] {
        self.source.files()
    }

    fn groups(&self) -> Vec<GroupId> {
        self.source.groups()
    }

    fn inherited(&self) -> &[Finding] {
        self.source.inherited()
    }

    fn durability(&self) -> Option<Durability> {
        self.source.durability()
    }

    fn redb(&self) -> Option<RedbOrigin> {
        self.source.redb()
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        self.source.other_contents()
    }

    fn contents_beside(&self) -> &[(String, u64)] {
        self.source.contents_beside()
    }

    fn kept_contents(&self) -> Vec<(String, u64)> {
        self.source.kept_contents()
    }

    fn mended(&self) -> &[Place] {
        self.source.mended()
    }

    fn renewed(&self) -> &[Finding] {
        self.source.renewed()
    }
}
