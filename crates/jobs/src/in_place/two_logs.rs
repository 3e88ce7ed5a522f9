//! Finds a FastLog whose redb file has not yet been replaced with a placeholder.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::Severity;
use raftlog_store::embedded::StoreKind;
use raftlog_store::fastlog::{ANCHOR_FILE, FastLogStore};
use raftlog_store::open::app_files::{
    OldFile, OldState, StateMachineIn, Succession, app_files_at, has_own_writes, has_run,
    is_ahead_in_shared_groups, is_same_place, kind_of_store, namesake,
};
use raftlog_store::open::recognise;
use raftlog_store::redb::RedbStore;
use raftlog_store::target::imported::export_number;
use raftlog_store::target::placeholder::Placeholder;
use raftlog_store::{Format, Found, OpenOptions, Store, unwatched};
use raftlog_vfs::{Fs, parent_of};

use super::Conversion;
use crate::gate::Gate;

/// A redb file, and the FastLog that takes the place of its log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TwoLogs {
    /// The redb file. It need not have a log any more.
    pub old_log: PathBuf,
    /// The FastLog.
    pub fastlog: PathBuf,
}

impl TwoLogs {
    /// `None` unless the `conversion` of the node at `path` keeps a FastLog that exists. If there are several,
    /// none is chosen.
    pub fn find(
        fs: &Arc<dyn Fs>,
        path: &Path,
        open: &OpenOptions,
        conversion: &Conversion,
    ) -> Option<TwoLogs> {
        let mut found = TwoLogs::all(fs, path, open, conversion).into_iter();
        let first = found.next()?;
        found.all(|other| other == first).then_some(first)
    }

    /// The FastLogs that the command names, or else those beside the redb file on which the application has
    /// run. Any other is a trial, whose settings and contents nobody has chosen for this node.
    pub(super) fn all(
        fs: &Arc<dyn Fs>,
        path: &Path,
        open: &OpenOptions,
        conversion: &Conversion,
    ) -> Vec<TwoLogs> {
        if conversion.request.to != Format::FastLog {
            return Vec::new();
        }
        let named = match recognise(fs, path, open) {
            Ok(Found::Store(found)) => vec![found.store],
            Ok(_) => return Vec::new(),
            Err(error) => error.candidates().to_vec(),
        };
        let search = Search { fs, named: &named, conversion };
        let mut fastlogs = match &conversion.target {
            Some(target) => vec![target.clone()],
            None => named.iter().flat_map(|log| neighbours(fs.as_ref(), log)).collect(),
        };
        fastlogs.retain(|path| is_fastlog_in_use(fs.as_ref(), path));
        let mut pairs =
            Vec::from_iter(fastlogs.iter().filter_map(|fastlog| search.pair_of(fastlog)));
        if conversion.target.is_none() {
            pairs.retain(|logs| {
                is_same_place(fs.as_ref(), path, &logs.fastlog) || logs.has_run(fs, open)
            });
        }
        pairs
    }

    /// Whether the application may have run on the FastLog since it left the redb file, or the FastLog has
    /// writes that the redb file has lost.
    fn has_run(&self, fs: &Arc<dyn Fs>, open: &OpenOptions) -> bool {
        let is_unused = is_unused_fastlog(fs, &self.fastlog);
        let files = app_files_at(fs, &self.fastlog, parent_of(&self.fastlog));
        let is_conversion =
            files.is_none_or(|files| files.old_log.is_some()) || namesake(&self.fastlog).is_some();
        if is_conversion && !is_unused {
            return true;
        }
        let fastlog = FastLogStore::open_watched(fs, &self.fastlog, true, &mut unwatched);
        let old = RedbStore::open(fs.as_ref(), &self.old_log, &open.redb, None);
        let (Ok(fastlog), Ok(old)) = (fastlog, old) else { return is_conversion || !is_unused };
        if !is_unused {
            // Without a record, the redb file may as well be a copy of the FastLog.
            return has_own_writes(&fastlog, &old);
        }
        let has_lost_writes = match Succession::of(&old, &fastlog) {
            Some(Succession::FastLogIsOutdated) => false,
            Some(Succession::FastLogIsCurrent) => {
                is_ahead_in_shared_groups(&fastlog, &old).unwrap_or(true)
            }
            Some(Succession::Diverged) | None => true,
        };
        (is_conversion && has_lost_writes) || self.split_file(fs) == SplitFile::Written
    }

    /// Whether no application has run on `fastlog`, and each of the two logs has writes that the other lacks.
    pub(super) fn is_other_history(&self, gate: &Gate<'_>, fastlog: &FastLogStore) -> bool {
        !has_run(fastlog)
            && RedbStore::open(gate.fs.as_ref(), &self.old_log, &gate.open.redb, None)
                .is_ok_and(|old| Succession::of(&old, fastlog) == Some(Succession::Diverged))
    }

    /// Compares the redb file with the file to which the conversion has copied the state machine.
    pub(super) fn split_file(&self, fs: &Arc<dyn Fs>) -> SplitFile {
        let compare = || {
            let files = app_files_at(fs, &self.fastlog, parent_of(&self.fastlog))?;
            files.own_split_state()?;
            let fastlog =
                FastLogStore::open_watched(fs, &self.fastlog, true, &mut unwatched).ok()?;
            let old = OldFile::open(fs, &self.old_log, &fastlog, None).ok()?;
            match old.state_machine(&files).ok()? {
                StateMachineIn::OldFileInsteadOf(split) => Some(SplitFile::Redundant(split)),
                StateMachineIn::SplitFile(split) => {
                    let is_redb = kind_of_store(fs.as_ref(), &split) == Some(StoreKind::Redb);
                    if is_redb && !old.differs_from(&split).ok()? {
                        return Some(SplitFile::Redundant(split));
                    }
                    Some(SplitFile::Written)
                }
                _ => None,
            }
        };
        compare().unwrap_or(SplitFile::Unknown)
    }
}

/// What has become of the file to which a conversion has copied the state machine.
#[derive(PartialEq, Eq)]
pub(super) enum SplitFile {
    /// The redb file has the same state, or a later one.
    Redundant(PathBuf),
    /// The application has written to it.
    Written,
    /// There is none, or nothing shows which file is in use.
    Unknown,
}

/// Whether `path` is an intact conversion that no application has opened.
pub(super) fn is_unused_fastlog(fs: &Arc<dyn Fs>, path: &Path) -> bool {
    let Ok(log) = FastLogStore::open_watched(fs, path, true, &mut unwatched) else { return false };
    // Damage may hide the later writes.
    let is_intact = log.opening_findings().iter().all(|fault| fault.severity < Severity::Error);
    is_intact && !has_run(&log)
}

struct Search<'s> {
    fs: &'s Arc<dyn Fs>,
    /// The logs that the operator's path may stand for.
    named: &'s [PathBuf],
    conversion: &'s Conversion,
}

impl Search<'_> {
    /// Finds the redb file that belongs to `fastlog`. The candidates are the redb file that the operator
    /// has chosen by naming both it and the target, or else the redb files beside the FastLog. Exactly one
    /// candidate must remain, and the operator's path must stand for it or for the FastLog.
    fn pair_of(&self, fastlog: &Path) -> Option<TwoLogs> {
        let fs = self.fs.as_ref();
        let mut files =
            if self.conversion.target.is_some() { self.named.to_vec() } else { Vec::new() };
        files.retain(|path| is_redb_file(fs, path));
        let is_chosen = files.len() == 1;
        if !is_chosen {
            files = neighbours(fs, fastlog);
            files.retain(|path| is_redb_file(fs, path));
        }
        // Reading the record takes a pass over the log.
        if files.is_empty() || Placeholder::near(fs, fastlog, parent_of(fastlog)).is_some() {
            return None;
        }
        // A damaged FastLog is paired by its name, so that its damage is reported.
        let own = app_files_at(self.fs, fastlog, parent_of(fastlog));
        if own.as_ref().is_some_and(|own| own.placeholder.is_some() || own.is_beside_original) {
            return None;
        }
        let has_record = own.as_ref().is_some_and(|own| own.record.is_some());
        let mut recorded = own.and_then(|own| own.old_log);
        if !is_chosen {
            recorded = recorded.or_else(|| namesake(fastlog));
        }
        // Only a recorded file that exists can contradict the operator's choice.
        if let Some(recorded) = recorded
            && fs.metadata(&recorded).is_ok()
        {
            files.retain(|path| is_same_place(fs, path, &recorded));
        } else if !is_chosen {
            if has_record {
                return None;
            }
            if self.conversion.other_tables_to.is_none() {
                // An earlier release has recorded only where the old log ended.
                let log =
                    FastLogStore::open_watched(self.fs, fastlog, true, &mut unwatched).ok()?;
                files.retain(|path| matches!(OldState::open(self.fs, path, &log), Ok(Some(_))));
            } else {
                // The operator says that a file has the state machine. A second log may be another
                // shard's.
                files.retain(|path| !self.is_named(path));
            }
        }
        let [old_log] = <[PathBuf; 1]>::try_from(files).ok()?;
        let is_meant = self.is_named(&old_log) || self.is_named(fastlog);
        is_meant.then(|| TwoLogs { old_log, fastlog: fastlog.to_owned() })
    }

    fn is_named(&self, path: &Path) -> bool {
        self.named.iter().any(|log| is_same_place(self.fs.as_ref(), log, path))
    }
}

/// Everything in the directory that has `path`, spelled like `path`.
fn neighbours(fs: &dyn Fs, path: &Path) -> Vec<PathBuf> {
    let listed = fs.list(parent_of(path)).unwrap_or_default();
    listed.iter().filter_map(|other| Some(path.with_file_name(other.file_name()?))).collect()
}

fn is_redb_file(fs: &dyn Fs, path: &Path) -> bool {
    kind_of_store(fs, path) == Some(StoreKind::Redb) && Placeholder::at(fs, path).is_none()
}

/// Whether `path` is a FastLog that neither a conversion nor an import or an export has left behind.
fn is_fastlog_in_use(fs: &dyn Fs, path: &Path) -> bool {
    let is_leftover = path
        .extension()
        .is_some_and(|ending| ending == "partial" || ending == "failed" || ending == "importing");
    fs.metadata(&path.join(ANCHOR_FILE)).is_ok() && !is_leftover && export_number(path).is_none()
}
