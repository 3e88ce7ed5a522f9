//! Shows a redb log as the FastLog that its conversion will write, so that a forecast can roll it back.

use std::ops::ControlFlow;

use crate::api::{
    Checked, Entries, Format, Heads, Level, LogSource, Profile, Record, RecordScan, Space, Store,
    StoreError, StoreFile,
};
use crate::formats::fastlog::PROFILE;
use crate::formats::redb::other_tables::LogView;
use raftlog_model::{Finding, GroupId, IndexRange, LogState};

/// The entries of a redb log, with the states that its groups will have in FastLog.
pub struct ConvertedLog<'s>(pub(super) LogView<'s>);

impl LogSource for ConvertedLog<'_> {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        self.0.groups()
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        self.0.state(group)
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        self.0.entries(group, range)
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        self.0.heads(group, range)
    }
}

impl RecordScan for ConvertedLog<'_> {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        self.0.scan(visit)
    }
}

impl Store for ConvertedLog<'_> {
    fn format(&self) -> Format {
        Format::FastLog
    }

    fn files(&self) -> &[StoreFile] {
        self.0.files()
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.0.opening_findings()
    }

    fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        self.0.check(level, progress)
    }

    fn space(&self) -> Result<Space, StoreError> {
        self.0.space()
    }
}
