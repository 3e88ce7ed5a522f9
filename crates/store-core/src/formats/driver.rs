//! The trait [`Driver`], through which raftlog recognises, opens, repairs and writes a format.
//! `docs/adding-a-format.md` shows the steps for a new one.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::api::{
    Format, OpenOptions, OpeningWatch, Profile, SinkOptions, Store, StoreError, StoreFile,
};
use crate::containers::btree::Catch;
use crate::formats::content::Content;
use crate::io::lock::{lock_if_there, lock_shared};
use crate::new_store::{LogSink, Target};
use crate::salvage::Salvage;
use raftlog_model::rules::PurgeMark;
use raftlog_model::{Finding, GroupId, LogIndex, LogState, Memberships, SharedBytes};
use raftlog_vfs::{Clock, Fs, Held};

/// A file whose format is to be recognised.
pub struct FileStart<'f> {
    pub fs: &'f dyn Fs,
    pub path: &'f Path,
    pub size_bytes: u64,
    /// The first bytes, at most 4096.
    pub head: &'f [u8],
}

/// How a running server changes a file.
pub enum Writing {
    /// It commits to a copy-on-write tree. The head, of this many bytes, names the newest commit.
    Tree(Box<dyn Catch>, usize),
    /// It writes from the front to the back. Only the head, of this many bytes, changes in place.
    InOrder(usize),
}

/// Whether a known server keeps a store of this format at this path. A format does not know that itself.
pub type UsualPlace = fn(Format, &Path) -> bool;

/// A recognised store that is being opened.
pub struct Opening<'o> {
    pub fs: &'o Arc<dyn Fs>,
    pub clock: &'o dyn Clock,
    pub options: &'o OpenOptions,
    /// Whether to read a FastLog's archive as well.
    pub with_archive: bool,
    /// Progress callback, which may cancel the open.
    pub watch: &'o mut OpeningWatch<'o>,
    /// The path as the operator named it: the store, or a directory above it.
    pub named: &'o Path,
    pub store: &'o Path,
    /// What recognition found. The driver adds what it learns.
    pub files: &'o mut Vec<StoreFile>,
    pub findings: &'o mut Vec<Finding>,
    pub evidence: &'o mut Vec<String>,
    /// The id of the node, if the driver finds it in the store.
    pub node: Option<String>,
    /// The database in which the server keeps what it has applied.
    pub state_database: Option<PathBuf>,
    /// The file in which the program keeps its term and vote, if that is not the log.
    pub stable_file: Option<PathBuf>,
    pub is_usual_place: UsualPlace,
    /// Finds the last index of the newest sound snapshot: 0 if there is none, and `None` if it is
    /// not known where the snapshots are.
    pub snapshot_index: &'o dyn Fn() -> Result<Option<LogIndex>, StoreError>,
}

impl Opening<'_> {
    /// How long raftlog waits for another process to release its lock.
    pub fn timeout(&self) -> Duration {
        self.options.lock_timeout
    }

    /// Waits until no process is writing to the file at `path`, and locks it against writers.
    /// `None` if the file system has no locks.
    pub fn lock(&self, path: &Path) -> Result<Option<Box<dyn Held>>, StoreError> {
        lock_shared(self.fs.as_ref(), self.clock, path, self.timeout())
    }

    /// As [`Opening::lock`], for a file that may be missing.
    pub fn lock_if_there(&self, path: &Path) -> Result<Option<Box<dyn Held>>, StoreError> {
        lock_if_there(self.fs.as_ref(), self.clock, path, self.timeout())
    }
}

/// What a program may do with its log, and what it stores there. The checks use this to decide what
/// is a fault.
#[derive(Clone, Copy, Debug)]
pub struct LogRules {
    /// How the program encodes membership entries.
    pub memberships: Memberships,
    /// Whether the program may write an entry with a lower term than the previous entry.
    pub terms_may_fall: bool,
    /// Whether the stored id of the last purged entry lets the program start without a snapshot.
    pub purge_mark: PurgeMark,
    /// Whether the first entries of the log contain the initial members.
    pub log_has_initial_members: bool,
}

/// The operations on stores of one format. The default methods describe a format that cannot be
/// written or repaired.
pub trait Driver: Sync {
    /// The folders that may have the snapshots of a group, if each group keeps its own.
    fn snapshot_folders(&self, _store: &Path, _group: &GroupId) -> Vec<PathBuf> {
        Vec::new()
    }
    fn format(&self) -> Format;

    /// What a store or a target with these options can hold; `None` for a format that is recognised
    /// but not read.
    fn profile(&self, options: &SinkOptions) -> Option<&'static Profile>;

    /// The rules of the program that writes logs with this schema ([`LogState::schema`]); `None` if
    /// the schema does not belong to this format. A converted log keeps its schema, so its rules
    /// may come from the driver of another format than the one it is stored in.
    fn log_rules(&self, _schema: &str) -> Option<LogRules> {
        None
    }

    /// Whether a program can start from a purged log of this format without a snapshot.
    /// `for_program` is the [`LogRules::purge_mark`] of the program that wrote the log; a format
    /// may override it.
    fn purge_mark(&self, for_program: PurgeMark, _state: &LogState) -> PurgeMark {
        for_program
    }

    /// The files to lock in order to keep a server out. `files` are all files of the store.
    fn lock_files<'f>(&self, mut files: Vec<&'f Path>) -> Vec<&'f Path> {
        files.retain(|file| !self.format().facts().is_directory || file.ends_with("LOCK"));
        files
    }

    /// Recognises a file as a store or as part of one; `None` if it is neither.
    ///
    /// # Errors
    /// Only when the file cannot be read.
    fn recognise_file(&self, _file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        Ok(None)
    }

    /// Recognises the directory `dir`, whose listing is `names`, as a store. Returns the evidence
    /// as lines of text, or `None` if the directory is not a store of this format.
    ///
    /// # Errors
    /// Only when a file cannot be read.
    fn recognise_directory(
        &self,
        _fs: &dyn Fs,
        _dir: &Path,
        _names: &[PathBuf],
        _is_usual_place: UsualPlace,
    ) -> Result<Option<Vec<String>>, StoreError> {
        Ok(None)
    }

    /// How a running server changes this file; `None` if it is not one of this format.
    fn writing(&self, _file: &FileStart<'_>) -> Option<Writing> {
        None
    }

    /// How long a program may keep acknowledged writes in its memory, if this file says that it does.
    fn delay(&self, _file: &FileStart<'_>) -> Option<Duration> {
        None
    }

    /// The store's files in subdirectories of `dir`.
    fn files_below(&self, _dir: &Path) -> Vec<PathBuf> {
        Vec::new()
    }

    /// Opens a store for reading, and locks it against writers.
    ///
    /// # Errors
    /// `Locked`, `Unsupported`, `Io`, and `Fault` if the damage leaves nothing to open.
    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError>;

    /// As [`Driver::open`], for a caller that goes on with a full check. A format that reads its
    /// files when it opens them can then collect what the check needs, and read them only once.
    fn open_for_check(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        self.open(opening)
    }

    /// Opens a damaged store and reads all data that is provably correct.
    ///
    /// # Errors
    /// As [`Driver::open`], but damage is not an error.
    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        Err(StoreError::Unsupported {
            path: opening.named.to_owned(),
            what: format!("raftlog cannot repair {}", self.format()),
            next_step: "follow the fixes recommended for its findings".to_owned(),
        })
    }

    /// Notes for the operator about a target, one line each.
    fn target_notes(&self, _options: &SinkOptions) -> Vec<String> {
        Vec::new()
    }

    /// The [`LogState::note`] that a target of this format stores for a log with this `state`. A
    /// log that comes from a redb file has a note that describes that file. By default, such a note
    /// is dropped unless it names the log's tables, and any other note is kept.
    fn note_in_target(&self, _options: &SinkOptions, state: &LogState) -> SharedBytes {
        crate::formats::redb::note_for_other_format(state)
    }

    /// Refuses a group that a target cannot hold, before anything is created.
    ///
    /// # Errors
    /// `Refused`, with the same reason as [`LogSink::begin_group`].
    fn refuse_group(
        &self,
        _options: &SinkOptions,
        _target: &Path,
        _group: (&GroupId, &LogState),
    ) -> Result<(), StoreError> {
        Ok(())
    }

    /// Creates an empty target under its temporary name.
    ///
    /// # Errors
    /// `Unsupported` for a format that raftlog cannot write, and `Io`.
    fn create_sink(
        &self,
        target: Target,
        _options: &SinkOptions,
    ) -> Result<Box<dyn LogSink>, StoreError> {
        Err(unwritable_error(self.format(), target.path()))
    }
}

/// The error for a format that raftlog cannot write.
pub fn unwritable_error(format: Format, target: &Path) -> StoreError {
    StoreError::Unsupported {
        path: target.to_owned(),
        what: format!("raftlog does not write the format {format}"),
        next_step: "convert the log to another format".to_owned(),
    }
}
