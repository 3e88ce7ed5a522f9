//! How a migration creates its target, and opens it again to compare it with the source.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use raftlog_model::{GroupId, LogState};
use raftlog_store::codec::ValueCodec;
use raftlog_store::open::{
    OpenStore, create_sink, refuse_group, target_notes, target_profile, target_room,
};
use raftlog_store::redb::schemas;
use raftlog_store::target::Target;
use raftlog_store::{
    Format, LogSink, OpenOptions, Profile, RedbSchema, SpaceEstimator, Store, StoreError, unwatched,
};
use raftlog_vfs::{Clock, Fs};

use crate::migrate::Options;

/// Creates and reopens a migration target. [`RealTargets`] implements this for real formats; tests
/// use in-memory formats.
pub trait TargetMaker {
    /// What a target can hold.
    ///
    /// # Errors
    /// For a format that raftlog does not write.
    fn profile(&self, options: &Options, target: &Path) -> Result<&'static Profile, StoreError>;
    /// Refuses a group that the target cannot hold, before anything is created.
    ///
    /// # Errors
    /// `Refused`, if the target cannot hold the group.
    fn refuse_group(
        &self,
        _options: &Options,
        _target: &Path,
        _group: (&GroupId, &LogState),
    ) -> Result<(), StoreError> {
        Ok(())
    }
    /// Estimates how much disk space a target needs.
    fn room(&self, options: &Options) -> SpaceEstimator;
    /// What an operator must know about the target, one line each.
    fn notes(&self, options: &Options) -> Vec<String>;
    /// Creates an empty target under a temporary name that ends in `.partial`.
    ///
    /// # Errors
    /// When the target cannot be created.
    fn create(&self, options: &Options, target: Target) -> Result<Box<dyn LogSink>, StoreError>;
    /// Opens the written target in the same way as any other store. The target still has its
    /// temporary name.
    ///
    /// # Errors
    /// When the target cannot be opened.
    fn reopen(&self, options: &Options, partial: &Path) -> Result<Box<dyn Store>, StoreError>;
}

/// Creates and opens targets in the formats that raftlog writes, with this file system and clock.
pub struct RealTargets<'d> {
    /// The file system of source and target.
    pub fs: &'d Arc<dyn Fs>,
    /// Measures how long opening a target waits for a lock.
    pub clock: &'d dyn Clock,
}

impl fmt::Debug for RealTargets<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RealTargets").finish_non_exhaustive()
    }
}

impl TargetMaker for RealTargets<'_> {
    fn profile(&self, options: &Options, target: &Path) -> Result<&'static Profile, StoreError> {
        target_profile(options.to, &options.sink, target)
    }

    fn refuse_group(
        &self,
        options: &Options,
        target: &Path,
        group: (&GroupId, &LogState),
    ) -> Result<(), StoreError> {
        refuse_group(options.to, &options.sink, target, group)
    }

    fn room(&self, options: &Options) -> SpaceEstimator {
        target_room(options.to, &options.sink)
    }

    fn notes(&self, options: &Options) -> Vec<String> {
        target_notes(options.to, &options.sink)
    }

    fn create(&self, options: &Options, target: Target) -> Result<Box<dyn LogSink>, StoreError> {
        create_sink(options.to, target, &options.sink)
    }

    fn reopen(&self, options: &Options, partial: &Path) -> Result<Box<dyn Store>, StoreError> {
        // `open_options` deliberately names no format, because the target must be recognised by its
        // content.
        let files = options.sink.redb_files.as_ref();
        let file_pattern = files.map(|files| files.pattern());
        let redb = RedbSchema { file_pattern, ..options.sink.redb.clone() };
        let open = |redb| {
            let open_options = OpenOptions { alone: true, redb, ..OpenOptions::default() };
            OpenStore::open(self.fs, self.clock, partial, &open_options, &mut unwatched)
        };
        let store = open(redb.clone())?.store;
        // If hashicorp/raft's keys are incomplete, the search prefers a layout that names the same rows otherwise.
        let written = self.profile(options, partial)?.schema;
        let is_of_hashicorp =
            schemas::named(written).is_some_and(|it| it.codec == ValueCodec::RaftLog);
        if options.to == Format::Redb && is_of_hashicorp && store.profile().schema != written {
            drop(store);
            let schema = Some(written.to_owned());
            return Ok(open(RedbSchema { schema, ..redb })?.store);
        }
        Ok(store)
    }
}
