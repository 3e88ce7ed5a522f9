//! The files that an application has around its FastLog. The tool and the adapters both read them here.
//!
//! The FastLog has the [`NodeRecord`], and the [`Placeholder`] leads back to the FastLog. `relocation`
//! finds the recorded paths in a node that was moved or copied, and `earlier` stands in for the record
//! in a FastLog of an earlier release. `state` checks the store of the state machine. If the old log still
//! exists, `old_state` compares that store with it, and `succession` the FastLog. `old_file` finds out what
//! must be saved before a placeholder replaces the old log, and `votes` reads a vote that has stayed in redb.
//! `own_rows` compares the application's other rows in two versions of a node.

mod earlier;
#[cfg(feature = "tool")]
mod old_file;
#[cfg(feature = "tool")]
mod old_state;
#[cfg(feature = "tool")]
mod own_rows;
mod pages;
mod relocation;
mod state;
#[cfg(feature = "tool")]
mod succession;
#[cfg(feature = "tool")]
mod votes;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::api::{Format, RedbFormat, RedbSchema, Store, StoreError};
use crate::app_files::relocation::Relocation;
use crate::formats::embedded::{NodeRecord, StoreKind};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{RedbFile, Whereabouts, has_other_tables};
use crate::formats::redb::{RedbStore, holds_log};
use crate::io::paths::{absolute, is_same_place, resolved};
use crate::io::shell::with_suffix;
use crate::new_store::placeholder::Placeholder;
use raftlog_model::{GroupId, LogState};
use raftlog_vfs::{Fs, parent_of};

#[cfg(feature = "tool")]
pub use old_file::{OldFile, StateMachineIn};
#[cfg(feature = "tool")]
pub use old_state::{OldState, Resemblance, group_pattern_in, schema_of_source};
#[cfg(feature = "tool")]
pub use own_rows::OwnRows;
pub use pages::check_redb_pages;
pub use state::{
    SQLITE_JOURNALS, SQLITE_MAGIC, StateCheck, StateFault, StateStore, continues_state,
    database_of_journal, is_damaged_redb, is_sqlite, is_sqlite_journal, kind_of_store, lacks_log,
    purged_up_to, states_of, why_outdated,
};
#[cfg(feature = "tool")]
pub use succession::{
    Succession, continues_history, has_gained_entries, has_lost_records, has_moved_on,
    has_own_writes, has_run, has_same_last_entries, is_ahead, is_ahead_in_shared_groups,
    is_earlier_copy, is_source_of, take_newer_vote, was_never_converted,
};
#[cfg(feature = "tool")]
pub use votes::newer_votes_in;

/// The state of each group in a redb file, if it has a newer vote there than in the FastLog.
pub type NewerVotes = BTreeMap<GroupId, LogState>;

/// The default path of the FastLog that replaces the redb log at `old_log`.
pub fn usual_fastlog(old_log: &Path) -> PathBuf {
    with_suffix(old_log, ".fastlog")
}

/// The reverse of [`usual_fastlog`].
pub fn namesake(fastlog: &Path) -> Option<PathBuf> {
    Some(fastlog.with_extension("")).filter(|old_log| usual_fastlog(old_log) == fastlog)
}

/// Where the files are now. Any of them may be missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppFiles {
    /// The FastLog.
    pub fastlog: PathBuf,
    /// Where the application had its log before, and looks for it after a rollback.
    pub old_log: Option<PathBuf>,
    /// The placeholder at that path.
    pub placeholder: Option<Placeholder>,
    /// The store of the state machine.
    pub state: Option<StateStore>,
    /// The store that an import has kept, from which a rollback takes the other tables and keys.
    pub base: Option<PathBuf>,
    /// The FastLog of which this is a copy, if it still exists.
    pub original: Option<PathBuf>,
    /// Whether the files around this FastLog belong to that original.
    pub is_beside_original: bool,
    /// Whether the FastLog was taken out of its node, so that no other file is expected near it.
    pub is_detached: bool,
    /// Whether an adapter has opened the FastLog.
    pub was_opened: bool,
    /// `None` if the paths are inferred.
    pub record: Option<NodeRecord>,
    /// The votes that the application keeps in redb. Empty until [`AppFiles::read_newer_votes`] has looked.
    pub newer_votes: NewerVotes,
}

impl AppFiles {
    /// The files of the open `log` at `fastlog`. `None` for other formats.
    pub fn of(fs: &dyn Fs, log: &dyn Store, fastlog: &Path, node: &Path) -> Option<AppFiles> {
        if log.format() != Format::FastLog {
            return None;
        }
        let groups = log.groups().unwrap_or_default();
        let first = groups.first().and_then(|group| log.state(group).ok());
        Some(AppFiles::read(fs, &first.unwrap_or_default(), fastlog, node))
    }

    /// The files of the FastLog that has this first `group`. `node` is the directory that the caller takes
    /// for the node, or else the FastLog itself.
    pub fn read(fs: &dyn Fs, group: &LogState, fastlog: &Path, node: &Path) -> AppFiles {
        let note = RedbNote::read(&group.note);
        let mut files = AppFiles {
            fastlog: fastlog.to_owned(),
            old_log: None,
            placeholder: None,
            state: None,
            base: None,
            original: None,
            is_beside_original: false,
            is_detached: node == fastlog,
            was_opened: note.opaque.is_some(),
            record: note.node.clone(),
            newer_votes: NewerVotes::new(),
        };
        match &note.node {
            Some(record) => files.locate(fs, record, &note, node),
            None => files.infer(fs, &note, node),
        }
        if let Some(placeholder) = &files.placeholder {
            files.old_log = Some(placeholder.path.clone());
            let is_converted = note.node.is_some_and(|record| record.is_converted);
            if placeholder.import_number.is_some() || !is_converted {
                files.base = placeholder.imported_store(fs);
            }
        }
        if files.old_log.as_ref().is_some_and(|old_log| fs.metadata(old_log).is_ok()) {
            files.is_detached = false;
        }
        if let Some(source) = files.source_left_behind(fs) {
            files.old_log = Some(source);
        }
        if let Some(state) = &mut files.state {
            state.is_of_original |= files.is_beside_original;
        }
        files
    }

    /// The recorded path of the old log, if not even its directory has moved along with the FastLog.
    /// Without a placeholder, nothing shows that the two were ever in one node.
    fn source_left_behind(&self, fs: &dyn Fs) -> Option<PathBuf> {
        let record = self.record.as_ref().filter(|record| !record.has_placeholder)?;
        let expected_dir = parent_of(self.old_log.as_ref()?);
        if fs.symlink_metadata(expected_dir).is_ok() {
            return None;
        }
        record.old_log.clone()
    }

    fn locate(&mut self, fs: &dyn Fs, record: &NodeRecord, note: &RedbNote, node: &Path) {
        let moved = Relocation::of(fs, record, &self.fastlog, node);
        self.old_log = record.old_log.as_deref().map(|recorded| moved.find(recorded));
        if let Some(recorded) = &record.state {
            let path = moved.find(recorded);
            self.state = Some(StateStore {
                is_of_original: moved.original.is_some() && is_same_place(fs, &path, recorded),
                path: Some(path),
                is_certain: true,
                kind: record.state_kind,
                ..StateStore::described_by(note)
            });
        } else if note.other_tables == Some(Whereabouts::SplitOff) {
            self.state =
                Some(earlier::state_store(fs, note, &self.fastlog, moved.placeholder.as_ref()));
        }
        let is_beside =
            |other: &PathBuf| is_same_place(fs, parent_of(other), parent_of(&self.fastlog));
        self.is_beside_original =
            moved.placeholder.is_none() && moved.original.iter().any(is_beside);
        self.is_detached &= !moved.is_at_home;
        self.placeholder = moved.placeholder;
        self.original = moved.original;
    }

    /// The redb log that has the name of the FastLog, if no old log is recorded. A node that began with a
    /// plain `open` of an adapter has no placeholder, so the old build creates such a log if it is started.
    pub fn log_of_old_build(&self, fs: &dyn Fs) -> Option<PathBuf> {
        if self.old_log.is_some() || !self.was_opened {
            return None;
        }
        let state = self.state.as_ref().and_then(|state| state.path.as_deref());
        let is_old_log = |path: &PathBuf| {
            !state.is_some_and(|state| is_same_place(fs, state, path)) && is_redb_log(fs, path)
        };
        let namesake = namesake(&self.fastlog)?;
        [with_suffix(&namesake, ".redb"), namesake].into_iter().find(is_old_log)
    }

    /// Whether the imported store is known to have had tables or keys that the FastLog lacks.
    pub fn needs_base(&self) -> bool {
        self.record.as_ref().is_some_and(|record| record.needs_base)
    }

    /// The store of the state machine, if it shared the old log's store and is this node's own.
    pub fn own_split_state(&self) -> Option<&Path> {
        let state = self.state.as_ref().filter(|state| state.is_split && !state.is_of_original)?;
        state.path.as_deref()
    }

    /// Whether the FastLog records that a placeholder has replaced its old log.
    pub fn had_placeholder(&self) -> bool {
        self.record.as_ref().is_some_and(|record| record.has_placeholder)
    }

    /// Whether the application has shown that it does without the recorded store of its state machine.
    pub fn has_dropped_state(&self, fs: &dyn Fs) -> bool {
        let Some(record) = &self.record else { return false };
        let is_missing = self.state.as_ref().is_none_or(|state| state.existing(fs).is_none());
        record.is_state_retired || (record.started_without_state && is_missing)
    }

    /// Whether `placeholder` has the path of the old log, and still leads to the name that this FastLog had
    /// at its last start.
    pub fn was_moved_from(&self, fs: &dyn Fs, placeholder: &Placeholder) -> bool {
        let Some((record, old_log)) = self.record.as_ref().zip(self.old_log.as_ref()) else {
            return false;
        };
        is_same_place(fs, old_log, &placeholder.path)
            && record.fastlog.file_name() == placeholder.fastlog.file_name()
            && fs.symlink_metadata(&placeholder.fastlog).is_err()
    }

    /// Refuses a FastLog that was reached through a link in `node`, if the application opens it through the
    /// same link in another directory. `cp -a` makes such a copy of a node.
    ///
    /// # Errors
    /// `Refused`.
    pub fn refuse_linked_copy(&self, fs: &dyn Fs, node: &Path) -> Result<(), StoreError> {
        let Some(owner) = self.linked_owner(fs, node) else { return Ok(()) };
        let owner = owner.display();
        Err(StoreError::Refused {
            path: self.fastlog.clone(),
            what: format!("a link leads to the FastLog of the node in {owner}"),
            next_step: format!(
                "to use that node, specify its directory; for a trial, copy it with cp -aL. If the \
                 node has moved here for good, rename the directory {owner}"
            ),
        })
    }

    /// The other directory in which the application opens this FastLog, if `node` only links to it.
    fn linked_owner(&self, fs: &dyn Fs, node: &Path) -> Option<&Path> {
        if resolved(fs, &self.fastlog).starts_with(resolved(fs, node)) {
            return None;
        }
        let recorded = &self.record.as_ref()?.fastlog;
        let fastlog = absolute(fs, &self.fastlog);
        let below = self.fastlog.strip_prefix(node).or_else(|_| fastlog.strip_prefix(node));
        let below = below.ok().filter(|below| recorded.ends_with(below))?;
        let owner = recorded.ancestors().nth(below.iter().count())?;
        let is_link_too = !resolved(fs, recorded).starts_with(resolved(fs, owner));
        let is_shared = is_link_too && is_same_place(fs, recorded, &self.fastlog);
        (is_shared && !is_same_place(fs, owner, node)).then_some(owner)
    }

    /// Refuses to treat the FastLog as the successor of the log at `old_log`, if it belongs to another node.
    ///
    /// # Errors
    /// `Refused`.
    pub fn refuse_other_node(&self, fs: &dyn Fs, old_log: &Path) -> Result<(), StoreError> {
        let is_second = Placeholder::at(fs, old_log).is_some();
        let recorded = self.placeholder.as_ref().filter(|_| self.record.is_some() || is_second);
        let recorded = recorded.map(|placeholder| placeholder.path.clone());
        let is_elsewhere = |owner: &PathBuf| {
            !is_same_place(fs, owner, old_log)
                && !is_same_place(fs, parent_of(owner), parent_of(old_log))
        };
        let copied = || Placeholder::at(fs, old_log)?.original(fs);
        match recorded.filter(is_elsewhere).or_else(copied) {
            Some(owner) => Err(of_other_node(&self.fastlog, &owner, old_log)),
            None => Ok(()),
        }
    }
}

/// Whether `path` is a redb file with a Raft log. An unreadable file does not count, because it may be the
/// store of a state machine that is already open.
fn is_redb_log(fs: &dyn Fs, path: &Path) -> bool {
    let detected = &RedbSchema::default();
    kind_of_store(fs, path) == Some(StoreKind::Redb)
        && RedbStore::open(fs, path, detected, None).is_ok()
        && holds_log(fs, path, detected).unwrap_or(false)
}

/// The error for a `fastlog` that was reached from `old_log`, but whose placeholder is `owner`.
pub fn of_other_node(fastlog: &Path, owner: &Path, old_log: &Path) -> StoreError {
    let own_dir = parent_of(owner).display();
    let other_dir = parent_of(old_log).display();
    StoreError::Refused {
        path: fastlog.to_owned(),
        what: format!("this FastLog belongs to the node in {own_dir}, not to {other_dir}"),
        next_step: format!(
            "for a trial, copy the FastLog into {other_dir} too, and use that copy. If the node has \
             moved there for good, rename the directory {own_dir}"
        ),
    }
}

/// Whether the old store at `path` has tables or keys besides its log. `None` if raftlog cannot read it.
pub fn has_other_data(fs: &dyn Fs, path: &Path) -> Option<bool> {
    has_other_tables(&RedbStore::open(fs, path, &RedbSchema::default(), None).ok()?).ok()
}

/// Whether `path` is an intact redb file without a row, as an application leaves it before its first commit,
/// or after it has removed its last group.
pub fn has_no_rows(fs: &dyn Fs, path: &Path) -> bool {
    let Ok(file) = RedbFile::open(fs, path) else { return false };
    file.tables.iter().all(|table| table.definition.rows == 0)
}

/// The file format of the redb file at `path`, if it can be opened.
pub fn file_format(fs: &dyn Fs, path: &Path) -> Option<RedbFormat> {
    RedbFile::open(fs, path).ok().map(|file| file.format())
}
