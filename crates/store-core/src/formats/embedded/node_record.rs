//! What a FastLog records of the other files of its node. Every route to FastLog writes this record, and
//! the adapters complete it at each start. [`AppFiles`](crate::app_files::AppFiles) reads it.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::api::Store;
use crate::formats::embedded::GroupLayout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::Whereabouts;
use crate::formats::redb::tables_of_log;
use crate::io::paths::{absolute, spelled_like};
use raftlog_model::{IndexRange, LogIndex, LogState};
use raftlog_vfs::{Fs, parent_of};

/// What the store of a state machine is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StoreKind {
    /// A redb file.
    Redb,
    /// A directory, or a file that raftlog cannot read.
    #[serde(other)]
    Other,
}

/// The record. Its paths are absolute, so that a reader can tell a node that was moved from a copy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeRecord {
    pub(crate) fastlog: PathBuf,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) old_log: Option<PathBuf>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) state: Option<PathBuf>,
    /// `None` as long as the store of the state machine has never been seen to exist.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state_kind: Option<StoreKind>,
    /// Whether the application itself has named that store.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_state_declared: bool,
    /// Whether the application has stopped naming that store. A rollback still needs its path.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_state_retired: bool,
    /// Whether that store was neither named nor there at the last start.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub started_without_state: bool,
    /// Whether the tool has made the FastLog, so that an imported store is from an earlier move.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_converted: bool,
    /// Whether a placeholder has taken the path of the old log. Only a rollback may put a log there again.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_placeholder: bool,
    /// `LAST_INDEX:OFFSETS:CHECKSUMS` of the redb file at a conversion by release 0.9.0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) old_log_stamp: Option<String>,
    /// Whether the imported store is known to have tables or keys that the FastLog lacks.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_base: bool,
    /// Whether `import_redb` has copied every row of the imported store, so that a rollback needs nothing from it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_imported_whole: bool,
    /// Some tables with entries in the source of a conversion. By these and the next, the engine sees
    /// whether the file at `old_log` still has that log.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub source_entries: Vec<String>,
    /// Some tables with the records of that log.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub source_records: Vec<String>,
}

impl NodeRecord {
    /// The record of a node that has, or is about to have, its files at these paths.
    pub fn new(
        fs: &dyn Fs,
        fastlog: &Path,
        old_log: Option<&Path>,
        state: Option<&Path>,
    ) -> NodeRecord {
        let fastlog = absolute(fs, fastlog);
        let spell = |path: &Path| as_text(&spelled_like(fs, &fastlog, path));
        NodeRecord {
            fastlog: as_text(&fastlog),
            old_log: old_log.map(spell),
            state: state.map(spell),
            ..NodeRecord::default()
        }
    }

    /// Records by which tables the engine recognises the redb log `source`.
    pub fn record_source(&mut self, fs: &dyn Fs, source: &dyn Store) {
        (self.source_entries, self.source_records) = tables_of_log(fs, source);
    }

    /// The checksums that the tables of the redb file had at the conversion, in either of its commits.
    pub(crate) fn old_log_checksums(&self) -> Option<Vec<u128>> {
        let (_, checksums) = self.old_log_stamp.as_ref()?.rsplit_once(':')?;
        checksums.split(',').map(|hex| u128::from_str_radix(hex, 16).ok()).collect()
    }

    /// Puts the record into the note of a group, unless that note belongs to another format.
    pub fn write(&self, group: &mut LogState) {
        self.write_with(group, None);
    }

    /// Like [`NodeRecord::write`], for a group that is still equal to its old log.
    pub fn write_at_departure(&self, group: &mut LogState) {
        self.write_with(group, Some(last_index(group).unwrap_or_default()));
    }

    fn write_with(&self, group: &mut LogState, source_end: Option<LogIndex>) {
        let mut note = RedbNote::read(&group.note);
        let is_foreign = !group.note.is_empty() && note == RedbNote::default();
        let is_of_redb = note.described.is_some() || GroupLayout::of(group).is_some();
        if is_foreign || !is_of_redb {
            return;
        }
        self.put_in(&mut note);
        note.source_end = source_end.map(|index| index.0).or(note.source_end);
        group.note = note.write();
    }

    pub(crate) fn put_in(&self, note: &mut RedbNote) {
        let other_tables = match note.other_tables {
            Some(Whereabouts::SplitOff) => self.state.as_deref(),
            Some(Whereabouts::LeftBehind) => self.old_log.as_deref(),
            _ => None,
        };
        if let Some(file) = other_tables {
            let file = file.strip_prefix(parent_of(&self.fastlog)).unwrap_or(file);
            note.other_tables_file = Some(file.to_string_lossy().into_owned());
        }
        note.node = Some(self.clone());
    }
}

/// The last index of a log, even if all its entries are purged.
pub(crate) fn last_index(group: &LogState) -> Option<LogIndex> {
    group.bounds.map(IndexRange::last).max(group.compacted.map(|id| id.index))
}

/// JSON has only Unicode. A node below a directory with another name then counts as moved.
fn as_text(path: &Path) -> PathBuf {
    path.to_string_lossy().into_owned().into()
}
