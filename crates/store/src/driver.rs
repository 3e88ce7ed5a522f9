//! The trait [`Driver`], through which raftlog recognises, opens, repairs and writes a format, and
//! the list of all drivers.
//!
//! Format-independent code goes through the drivers, so a new format needs only a module and a line
//! in this list; `docs/adding-a-format.md` shows the steps.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::detect::{Content, usual_data_dir, usual_layout};
use crate::lock::{lock_if_there, lock_shared};
use crate::salvage::Salvage;
use crate::target::Target;
use crate::{
    Description, Layout, LogSink, NO_LOG_LEFT, OpenOptions, OpeningWatch, Product, Profile,
    SinkOptions, SpaceEstimator, Store, StoreError,
};
use raftlog_model::rules::PurgeMark;
use raftlog_model::{Code, GroupId, LogState, Memberships, SharedBytes};
use raftlog_vfs::{Clock, Fs, Held};

/// Defines [`Format`] from the list of drivers.
macro_rules! formats {
    ($($(#[$doc:meta])* $name:ident => $driver:expr,)+) => {
        /// A format in which programs store their logs.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Format {
            $($(#[$doc])* $name,)+
        }

        impl Format {
            /// All formats.
            pub const ALL: [Format; [$(Format::$name),+].len()] = [$(Format::$name),+];

            pub(crate) fn driver(self) -> &'static dyn Driver {
                match self {
                    $(Format::$name => &$driver,)+
                }
            }
        }
    };
}

// The order matters: the first driver that recognises a file or directory decides.
formats! {
    /// A redb database.
    Redb => crate::redb::RedbDriver,
    /// A log directory of FastLog, this project's own engine.
    FastLog => crate::fastlog::FastLogDriver,
    /// A BoltDB file written by hashicorp/raft-boltdb.
    BoltDb => crate::boltdb::BoltDbDriver,
    /// The single-file log of tidwall/raft-fastlog.
    RaftFastlog => crate::raft_fastlog::RaftFastlogDriver,
    /// A hashicorp/raft-wal directory.
    RaftWal => crate::raft_wal::RaftWalDriver,
    /// etcd's write-ahead log.
    EtcdWal => crate::etcd_wal::EtcdWalDriver,
    /// A raft-engine directory, as used by TiKV.
    RaftEngine => crate::raft_engine::RaftEngineDriver,
    /// A RocksDB database.
    RocksDb => crate::rocksdb::RocksDbDriver,
    /// Dgraph's Raft log.
    Dgraph => crate::dgraph::DgraphDriver,
    /// d-engine's file store.
    DEngine => crate::d_engine::DEngineDriver,
    /// Pebble, as CockroachDB uses it; recognised but not read.
    Pebble => crate::other_formats::PEBBLE,
    /// Badger, as Dgraph before 20.11 used it; recognised but not read.
    Badger => crate::other_formats::BADGER,
    /// LMDB, as Consul before 0.5.1 used it; recognised but not read.
    Lmdb => crate::other_formats::LMDB,
}

impl Format {
    /// The name of the format on the command line.
    pub fn as_str(self) -> &'static str {
        self.driver().id()
    }

    /// Whether a log can be read while its server appends to it.
    pub fn can_be_followed(self) -> bool {
        self.driver().can_follow()
    }

    /// Whether the format's library requires consecutive entry indexes.
    pub fn is_gapless(self) -> bool {
        self.driver().is_gapless()
    }

    /// Why a rewritten log would not be smaller; `None` if it would be.
    pub fn why_not_smaller(self) -> Option<&'static str> {
        self.driver().why_not_smaller()
    }

    /// Whether, for a store that has a fault with this code, `raftlog repair` may recover more data
    /// than a plain read would return.
    pub fn repair_may_help_with(self, code: Code) -> bool {
        self.driver().can_salvage() && self.driver().repair_may_help_with(code)
    }

    /// Whether copying the log into a new store of the same format removes a fault of this code.
    pub fn is_cured_by_copy(self, code: Code) -> bool {
        self.driver().is_cured_by_copy(code)
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A file whose format is to be recognised.
pub(crate) struct FileStart<'f> {
    pub(crate) fs: &'f dyn Fs,
    pub(crate) path: &'f Path,
    pub(crate) size_bytes: u64,
    /// The first bytes, at most 4096.
    pub(crate) head: &'f [u8],
}

/// A recognised store that is being opened.
pub(crate) struct Opening<'o> {
    pub(crate) fs: &'o Arc<dyn Fs>,
    pub(crate) clock: &'o dyn Clock,
    pub(crate) options: &'o OpenOptions,
    /// Whether to read a FastLog's archive as well.
    pub(crate) with_archive: bool,
    /// Progress callback, which may cancel the open.
    pub(crate) watch: &'o mut OpeningWatch<'o>,
    /// How the store was recognised. The driver adds what it learns.
    pub(crate) description: &'o mut Description,
}

impl Opening<'_> {
    /// The path of the store.
    pub(crate) fn store_path(&self) -> &Path {
        &self.description.store
    }

    /// How long raftlog waits for another process to release its lock.
    pub(crate) fn timeout(&self) -> Duration {
        self.options.lock_timeout
    }

    /// Waits until no process is writing to the file at `path`, and locks it against writers.
    /// `None` if the file system has no locks.
    pub(crate) fn lock(&self, path: &Path) -> Result<Option<Box<dyn Held>>, StoreError> {
        lock_shared(self.fs.as_ref(), self.clock, path, self.timeout())
    }

    /// The path of `db`, the database in which TiKV keeps its applied state; `None` if the store is
    /// not in a TiKV data directory or is opened on its own.
    pub(crate) fn db_of_tikv(&self) -> Option<PathBuf> {
        let Description { layout, data_dir, .. } = &*self.description;
        let is_of_tikv = layout.as_ref().is_some_and(|layout| layout.product == Product::Tikv);
        data_dir.as_ref().filter(|_| is_of_tikv && !self.options.alone).map(|dir| dir.join("db"))
    }

    /// As [`Opening::lock`], for a file that may be missing.
    pub(crate) fn lock_if_there(&self, path: &Path) -> Result<Option<Box<dyn Held>>, StoreError> {
        lock_if_there(self.fs.as_ref(), self.clock, path, self.timeout())
    }
}

/// What a program may do with its log, and what it stores there. The checks use this to decide what
/// is a fault.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogRules {
    /// How the program encodes membership entries.
    pub(crate) memberships: Memberships,
    /// Whether the program may write an entry with a lower term than the previous entry.
    pub(crate) terms_may_fall: bool,
    /// Whether the stored id of the last purged entry lets the program start without a snapshot.
    pub(crate) purge_mark: PurgeMark,
    /// Whether the first entries of the log contain the initial members.
    pub(crate) log_has_initial_members: bool,
}

/// The operations on stores of one format. The default methods describe a format that cannot be
/// written, repaired or followed, and that no known server uses.
pub(crate) trait Driver: Sync {
    /// The format's name on the command line and in all output.
    fn id(&self) -> &'static str;

    /// How a store is recognised, for `raftlog formats`.
    fn recognised_by(&self) -> &'static str;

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

    /// See [`Format::is_gapless`].
    fn is_gapless(&self) -> bool {
        false
    }

    /// See [`Format::why_not_smaller`].
    fn why_not_smaller(&self) -> Option<&'static str> {
        Some("this format frees its unused space by itself")
    }

    /// Whether a store is a directory rather than a file.
    fn is_directory(&self) -> bool {
        false
    }

    /// See [`Description::lock_files`]. `files` are all files of the store.
    fn lock_files<'f>(&self, mut files: Vec<&'f Path>) -> Vec<&'f Path> {
        files.retain(|file| !self.is_directory() || file.ends_with("LOCK"));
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
    ) -> Result<Option<Vec<String>>, StoreError> {
        Ok(None)
    }

    /// The store's files in subdirectories of `dir`.
    fn files_below(&self, _dir: &Path) -> Vec<PathBuf> {
        Vec::new()
    }

    /// Whether a store can have hashicorp/raft snapshots next to it.
    fn has_snapshots(&self) -> bool {
        true
    }

    /// The program that writes this format, if there is only one.
    fn product(&self) -> Option<Product> {
        None
    }

    /// Whether `store` has the name under which a known server opens its log, such as `raft.db`.
    fn has_usual_name(&self, _store: &Path) -> bool {
        false
    }

    /// The data directory of the server whose log is `store`, derived from the names of its parent
    /// directories.
    fn data_dir(&self, store: &Path) -> Option<PathBuf> {
        usual_data_dir(store)
    }

    /// The server that uses the data directory `root`, which contains `store`.
    fn layout(&self, fs: &dyn Fs, root: &Path, store: &Path) -> Option<Layout> {
        match self.product() {
            Some(product) => Some(Layout { product, node: None }),
            None => usual_layout(fs, root, store, self.has_usual_name(store)),
        }
    }

    /// Whether a check of the store also covers `path`, a file outside the store.
    fn check_also_covers(&self, _store: &Path, _path: &Path) -> bool {
        false
    }

    /// Opens a store for reading, and locks it against writers.
    ///
    /// # Errors
    /// `Locked`, `Unsupported`, `Io`, and `Fault` if the damage leaves nothing to open.
    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError>;

    /// Whether [`Driver::open`] can read a log while its server writes ([`OpenOptions::live`]).
    /// This works for servers that only append to their log.
    fn can_follow(&self) -> bool {
        false
    }

    /// Whether [`Driver::salvage`] reads damaged stores.
    fn can_salvage(&self) -> bool {
        false
    }

    /// See [`Format::repair_may_help_with`]. Only called if [`Driver::can_salvage`] is true.
    fn repair_may_help_with(&self, code: Code) -> bool {
        matches!(code, Code::R115 | Code::R116 | Code::R119 | Code::R120 | Code::R122)
    }

    /// See [`Format::is_cured_by_copy`].
    fn is_cured_by_copy(&self, _code: Code) -> bool {
        false
    }

    /// Opens a damaged store and reads all data that is provably correct.
    ///
    /// # Errors
    /// As [`Driver::open`], but damage is not an error.
    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        Err(StoreError::Unsupported {
            path: opening.description.path.clone(),
            what: format!("raftlog cannot repair {}", self.id()),
            way_out: format!("do what `raftlog verify` advises, or {NO_LOG_LEFT}"),
        })
    }

    /// Whether [`Driver::create_sink`] can write this format.
    fn can_write(&self) -> bool {
        false
    }

    /// Estimates the disk space that a target needs.
    fn target_room(&self, _options: &SinkOptions) -> SpaceEstimator {
        SpaceEstimator::of_records()
    }

    /// Notes for the operator about a target, one line each.
    fn target_notes(&self, _options: &SinkOptions) -> Vec<String> {
        Vec::new()
    }

    /// The [`LogState::note`] that a target of this format stores for a log with this `state`. A
    /// log that comes from a redb file has a note that describes that file. By default, such a note
    /// is dropped unless it names the log's tables, and any other note is kept.
    fn note_in_target(&self, _options: &SinkOptions, state: &LogState) -> SharedBytes {
        crate::redb::note_for_other_format(state)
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
        Err(unwritable_error(self.id(), target.path()))
    }
}

/// The error for a format that raftlog cannot write.
pub(crate) fn unwritable_error(id: &str, target: &Path) -> StoreError {
    StoreError::Unsupported {
        path: target.to_owned(),
        what: format!("raftlog does not write the format {id}"),
        way_out: "`raftlog formats` lists what is read and written".to_owned(),
    }
}
