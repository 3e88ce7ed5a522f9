//! Finds out what a redb file has that the FastLog beside it lacks, before a placeholder replaces that file.
//!
//! Up to release 0.9.0, an application could run on FastLog while its redb file stayed in place. It may have
//! kept its state machine in that file, or even its vote, and may have emptied or deleted the old log.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{LogSource, Store, StoreError};
use crate::app_files::state::{compare_applied, states_of};
use crate::app_files::succession::{has_gained_entries, has_newer_vote, has_run, take_newer_vote};
use crate::app_files::{AppFiles, kind_of_store};
use crate::formats::embedded::{NodeRecord, StoreKind};
use crate::formats::redb::RedbStore;
use crate::formats::redb::described::LogLayout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{Progress, RedbFile, Split, Whereabouts, other_keys};
use crate::io::paths::is_same_place;
use raftlog_model::{GroupId, LogState};
use raftlog_vfs::Fs;

/// How many tables of the state machine a note names.
const TABLE_NAMES_MAX: usize = 8;

/// Where the current state machine is, if it has ever shared the file of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StateMachineIn {
    /// The old file has nothing but the log, and keys that the FastLog has too.
    Neither,
    /// The old file has other data.
    OldFile,
    /// The conversion has moved it to this file.
    SplitFile(PathBuf),
    /// The conversion has written this file, but the old file has applied more entries.
    OldFileInsteadOf(PathBuf),
    /// The conversion has written this file, but the old file has other rows, and may have been written
    /// since. No applied index shows which of them the application uses.
    OldFileOr(PathBuf),
}

/// The redb file at the path from which a log has moved to FastLog.
pub struct OldFile<'f> {
    fs: &'f Arc<dyn Fs>,
    path: &'f Path,
    file: RedbFile,
    fastlog: &'f dyn Store,
    /// `None` if the file has no table of the log.
    log: Option<RedbStore>,
    /// Each group that both have, with its state in the file and in the FastLog.
    groups: Vec<(GroupId, LogState, LogState)>,
}

impl<'f> OldFile<'f> {
    /// Opens the file at `path` without a lock. `layout` is the one that the user or the application has given.
    ///
    /// # Errors
    /// If the file is damaged or cannot be read.
    pub fn open(
        fs: &'f Arc<dyn Fs>,
        path: &'f Path,
        fastlog: &'f dyn Store,
        layout: Option<&LogLayout>,
    ) -> Result<OldFile<'f>, StoreError> {
        let file = RedbFile::open(fs.as_ref(), path)?;
        let states = states_of(fastlog);
        let first = states.first().map(|(_, state)| state.clone()).unwrap_or_default();
        let log = RedbStore::open_remains(fs.as_ref(), path, &first, layout)?;
        let mut groups = Vec::new();
        if let Some(log) = &log {
            let old_groups = BTreeSet::from_iter(log.groups()?);
            for (group, state) in states {
                if old_groups.contains(&group) {
                    let old = log.state(&group)?;
                    groups.push((group, old, state));
                }
            }
        }
        Ok(OldFile { fs, path, file, fastlog, log, groups })
    }

    /// What the file has of the old log.
    pub fn log(&self) -> Option<&dyn Store> {
        self.log.as_ref().map(|log| log as &dyn Store)
    }

    /// Checks every page.
    ///
    /// # Errors
    /// `Fault`, `Io`, and `Stopped` if `progress` breaks.
    pub fn check(&self, progress: &mut Progress<'_>) -> Result<(), StoreError> {
        self.file.check(progress)
    }

    /// See [`has_gained_entries`].
    ///
    /// # Errors
    /// If the state of a group cannot be read.
    pub fn has_gained_entries(&self) -> Result<bool, StoreError> {
        self.log().map_or(Ok(false), |log| has_gained_entries(log, self.fastlog))
    }

    /// Whether the file has a later term than the FastLog, or a vote that the FastLog lacks.
    pub fn has_newer_vote(&self) -> bool {
        self.groups.iter().any(|(_, old, state)| has_newer_vote(old, state))
    }

    /// Whether the application may still keep its vote, or other records of its log, in this file.
    pub fn may_have_records_in_use(&self) -> bool {
        let may_be_in_use = |(_, old, state): &(GroupId, LogState, LogState)| {
            let is_of_adapter = RedbNote::read(&state.note).opaque.is_some();
            // Until the next election, nothing shows where an application without an adapter votes.
            let has_current_vote = old.hard.term.is_some() && !has_newer_vote(state, old);
            !is_of_adapter && (has_current_vote || has_later_snapshot(old, state))
        };
        self.has_newer_vote() || (has_run(self.fastlog) && self.groups.iter().any(may_be_in_use))
    }

    /// `files` are those of the FastLog.
    ///
    /// # Errors
    /// `Io`.
    pub fn state_machine(&self, files: &AppFiles) -> Result<StateMachineIn, StoreError> {
        let fs = self.fs.as_ref();
        let is_other_store =
            |path: &&Path| kind_of_store(fs, path).is_some() && !is_same_place(fs, path, self.path);
        let Some(split) = files.own_split_state().filter(is_other_store) else {
            let has_other_data = !self.other_tables().is_empty() || self.has_changed_key();
            return Ok(if has_other_data {
                StateMachineIn::OldFile
            } else {
                StateMachineIn::Neither
            });
        };
        let progress = match RedbFile::open(fs, split) {
            Ok(file) => compare_applied(&file, &self.file, &states_of(self.fastlog))?,
            Err(error @ StoreError::Io(_)) => return Err(error),
            // The application may have moved on to another kind of store.
            Err(_) => None,
        };
        let split = split.to_owned();
        Ok(match progress {
            Some(Ordering::Less) => StateMachineIn::OldFileInsteadOf(split),
            Some(Ordering::Greater) => StateMachineIn::SplitFile(split),
            Some(Ordering::Equal) | None => {
                if self.may_be_written(files, &split) && self.differs_from(&split)? {
                    StateMachineIn::OldFileOr(split)
                } else {
                    StateMachineIn::SplitFile(split)
                }
            }
        })
    }

    /// Whether the application may have written its state machine to this file since the conversion.
    fn may_be_written(&self, files: &AppFiles, split: &Path) -> bool {
        let modified = |path| self.fs.metadata(path).ok().map(|found| found.modified_unix_ns);
        let is_later_than_split = modified(self.path) > modified(split);
        let Some(checksums) = files.record.as_ref().and_then(NodeRecord::old_log_checksums) else {
            // A copy that has dropped the times is later than the conversion too, and proves nothing.
            let modified_ms = modified(self.path).map(|unix_ns| unix_ns / 1_000_000);
            return is_later_than_split
                || modified_ms > self.fastlog.created_unix_ms().map(i128::from);
        };
        let checksum = self.file.commit.user.map_or(0, |root| root.child.checksum);
        if checksums.contains(&checksum) {
            return false;
        }
        // An application that uses the split file may still vote in this one, or may have emptied its log.
        let is_emptied = self.groups.iter().all(|(_, old, _)| old.bounds.is_none());
        is_later_than_split || !(is_emptied || self.has_newer_vote())
    }

    /// Whether this file has other data than the file `split`.
    ///
    /// # Errors
    /// If one of them cannot be read.
    pub fn differs_from(&self, split: &Path) -> Result<bool, StoreError> {
        if kind_of_store(self.fs.as_ref(), split) != Some(StoreKind::Redb) {
            return Ok(false);
        }
        let never_stop = &mut |_| ControlFlow::Continue(());
        let own_rows = self.split_with(false, never_stop)?;
        Ok(own_rows.difference_at(split, never_stop)?.is_some())
    }

    /// The names and row counts of the tables that have other rows than those of the log.
    fn other_tables(&self) -> Vec<(String, u64)> {
        if let Some(log) = &self.log {
            return log.other_contents();
        }
        self.file.tables.iter().map(|table| (table.name.clone(), table.definition.rows)).collect()
    }

    /// Whether the state machine has written to the tables of the log since the conversion.
    fn has_changed_key(&self) -> bool {
        self.groups.iter().any(|(_, old, state)| {
            let leftovers = RedbNote::read(&state.note).leftovers;
            let is_changed = |key: &[u8]| {
                let Some(value) = old.stable.get(key) else { return false };
                let is_as_converted =
                    leftovers.as_ref().is_some_and(|known| known.has_value(&value.bytes));
                !is_as_converted && state.stable.get(key) != Some(value)
            };
            has_later_snapshot(old, state) || other_keys(old).into_iter().any(is_changed)
        })
    }

    /// Reads what goes to a file of its own: everything but the log, and the records that may be in use.
    ///
    /// # Errors
    /// As [`Split::read`].
    pub fn split(&self, progress: &mut Progress<'_>) -> Result<Split, StoreError> {
        self.split_with(self.may_have_records_in_use(), progress)
    }

    fn split_with(
        &self,
        keeps_records: bool,
        progress: &mut Progress<'_>,
    ) -> Result<Split, StoreError> {
        match self.log().filter(|log| log.groups().is_ok_and(|groups| !groups.is_empty())) {
            Some(log) => Split::read_with(self.fs, log, keeps_records, progress),
            None => Split::of_whole_file(self.fs, self.path, progress),
        }
    }

    /// The record of the node with these `files`, once the placeholder is in place. `moved_to` is the new
    /// file of the state machine.
    pub fn record(&self, files: &AppFiles, moved_to: Option<&Path>) -> NodeRecord {
        let fs = self.fs.as_ref();
        let known = files.state.as_ref().filter(|state| {
            let path = if state.is_certain { state.path.as_deref() } else { state.existing(fs) };
            path.is_some_and(|path| !is_same_place(fs, path, self.path))
        });
        let state = moved_to.or(known.and_then(|state| state.path.as_deref()));
        let paths = NodeRecord::new(fs, &files.fastlog, Some(self.path), state);
        let earlier = files.record.clone().unwrap_or_default();
        let mut record = NodeRecord { needs_base: earlier.needs_base, ..paths };
        record.has_placeholder = true;
        record.is_converted = !earlier.needs_base;
        if moved_to.is_some() {
            record.state_kind = Some(StoreKind::Redb);
        } else if let Some(known) = known {
            record.state_kind = known.kind;
            record.is_state_declared = earlier.is_state_declared;
            record.is_state_retired = earlier.is_state_retired;
            record.started_without_state = earlier.started_without_state;
        }
        record
    }

    /// Gives the `state` of a `group` in the FastLog the newer vote and the node's `record`. `other_tables`
    /// says what becomes of them, if that changes.
    pub fn amend(
        &self,
        group: &GroupId,
        state: &mut LogState,
        record: &NodeRecord,
        other_tables: Option<Whereabouts>,
    ) {
        let both = self.groups.iter().find(|(id, ..)| id == group);
        // The HardState that was read includes a vote that the application has written only to its keys.
        if let Some((_, old, _)) = both.filter(|(_, old, read)| has_newer_vote(old, read)) {
            take_newer_vote(state, old);
        }
        let mut note = RedbNote::read(&state.note);
        let is_applications_own = !state.note.is_empty() && note == RedbNote::default();
        if is_applications_own {
            return;
        }
        note.other_tables = other_tables.or(note.other_tables);
        if other_tables == Some(Whereabouts::SplitOff) {
            let with_rows = self.other_tables().into_iter().filter(|(_, rows)| *rows > 0);
            note.split_tables = with_rows.map(|(name, _)| name).take(TABLE_NAMES_MAX).collect();
            let has_keys = both.is_some_and(|(_, old, _)| !other_keys(old).is_empty());
            note.split_was_empty = note.split_tables.is_empty() && !has_keys;
        }
        record.put_in(&mut note);
        state.note = note.write();
    }
}

/// Whether a group has stored a snapshot in the `old` file that its `state` in the FastLog lacks.
fn has_later_snapshot(old: &LogState, state: &LogState) -> bool {
    let known = RedbNote::read(&state.note).left_snapshot;
    let known = known.max(state.snapshot_id().map(|id| id.index.0));
    old.snapshot_id().map(|id| id.index.0) > known
}
