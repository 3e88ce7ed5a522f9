//! The store in a released [`Opened`](super::open::Opened), whose [`Store::remedy`] also answers for
//! the faults of its directory. Only the released calls make one.

use std::ops::ControlFlow;

use crate::api::follow::Follow;
use crate::api::{
    BatchListener, Batches, Entries, Examined, GroupSnapshot, HeadRuns, Heads, Level, LogSource,
    Profile, Reach, Record, RecordScan, Store, StoreError,
};
use raftlog_model::remedy::Remedy;
use raftlog_model::{
    Durability, Fault, Finding, GroupId, IndexRange, LogId, LogIndex, LogState, Server,
};

pub(super) struct StoreView {
    pub(super) store: Box<dyn Store>,
    pub(super) of_directory: Vec<Finding>,
}

impl RecordScan for StoreView {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        self.store.scan(visit)
    }
}

#[deny(clippy::missing_trait_methods)]
impl LogSource for StoreView {
    fn profile(&self) -> &'static Profile {
        self.store.profile()
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        self.store.groups()
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        self.store.state(group)
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        self.store.entries(group, range)
    }

    fn batches(&self, group: &GroupId, range: IndexRange) -> Result<Batches<'_>, StoreError> {
        self.store.batches(group, range)
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        self.store.heads(group, range)
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        self.store.head_runs(group, range)
    }
}

#[deny(clippy::missing_trait_methods)]
impl Store for StoreView {
    raftlog_store_core::forward_files_to!(store);

    fn examine(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Examined, StoreError> {
        self.store.examine(level, progress)
    }

    fn examine_alone(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Examined, StoreError> {
        self.store.examine_alone(level, progress)
    }

    fn examine_with_entries(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        listener: &mut BatchListener<'_>,
    ) -> Result<Examined, StoreError> {
        self.store.examine_with_entries(progress, listener)
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.store.opening_findings()
    }

    fn space_findings(&self) -> Vec<Finding> {
        self.store.space_findings()
    }

    fn remedy_of_errors(&self) -> Option<Remedy> {
        self.store.remedy_of_errors()
    }

    fn forgo_heads(&self) {}

    fn durability(&self) -> Option<Durability> {
        self.store.durability()
    }

    fn default_durability(&self) -> Option<Durability> {
        self.store.default_durability()
    }

    fn unsplit(&self) -> Option<&dyn Store> {
        self.store.unsplit()
    }

    fn removed_groups(&self) -> u64 {
        self.store.removed_groups()
    }

    fn own_hard_state(&self, group: &GroupId) -> Option<raftlog_model::HardState> {
        self.store.own_hard_state(group)
    }

    fn origin(&self) -> crate::api::LogOrigin {
        self.store.origin()
    }

    fn page_bytes(&self) -> Option<u64> {
        self.store.page_bytes()
    }

    fn segment_bytes(&self) -> Option<u64> {
        self.store.segment_bytes()
    }

    fn is_in_use(&self) -> bool {
        self.store.is_in_use()
    }

    fn starts_from(&self, snapshot: LogId) -> bool {
        self.store.starts_from(snapshot)
    }

    fn unfinished_from(&self, group: &GroupId) -> Option<LogIndex> {
        self.store.unfinished_from(group)
    }

    fn withheld_bytes(&self, index: LogIndex) -> Option<u64> {
        self.store.withheld_bytes(index)
    }

    fn applied(&self) -> Option<LogIndex> {
        self.store.applied()
    }

    fn applied_members(&self) -> Vec<Server> {
        self.store.applied_members()
    }

    fn applied_in(&self, group: &GroupId) -> Option<LogIndex> {
        self.store.applied_in(group)
    }

    fn members_in(&self, group: &GroupId) -> Vec<Server> {
        self.store.members_in(group)
    }

    fn joint_voters_in(&self, group: &GroupId) -> Option<[Vec<String>; 2]> {
        self.store.joint_voters_in(group)
    }

    fn follow(&self) -> Option<Box<dyn Follow>> {
        self.store.follow()
    }

    fn is_of_redb_2_in_format_3(&self) -> bool {
        self.store.is_of_redb_2_in_format_3()
    }

    fn reach_back(&mut self) -> Option<Reach> {
        self.store.reach_back()
    }

    fn unread(&self) -> raftlog_store_core::api::Unread {
        self.store.unread()
    }

    fn printed_layout(&self) -> Result<Option<raftlog_store_core::api::PrintedLayout>, StoreError> {
        self.store.printed_layout()
    }

    fn encoding_doubt(&self) -> Option<String> {
        self.store.encoding_doubt()
    }

    fn history(&self, group: &GroupId) -> Option<IndexRange> {
        self.store.history(group)
    }

    fn remedy(&self, fault: &Fault) -> Option<Remedy> {
        Finding::remedy_among(&self.of_directory, fault).or_else(|| self.store.remedy(fault))
    }

    fn usual_remedy(&self) -> Option<Remedy> {
        self.store.usual_remedy()
    }

    fn snapshot_of(&self, group: &GroupId) -> Option<&GroupSnapshot> {
        self.store.snapshot_of(group)
    }

    fn space_notes(&self) -> Vec<Fault> {
        self.store.space_notes()
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        self.store.other_contents()
    }
}
