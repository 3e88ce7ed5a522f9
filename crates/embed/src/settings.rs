//! [`Settings`]: what the application and its adapter have said about the log.

use std::path::PathBuf;
use std::sync::Arc;

use crate::error::Error;
use crate::program::{Program, Types};
use raftlog_fastlog::{Memory, Options, PastCache};
use raftlog_model::{LogIndex, LogState};
use raftlog_store_core::formats::embedded::{GroupLayout, Record, RedbTables};
use raftlog_store_core::formats::redb::other_tables::{Whereabouts, set_whereabouts};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::{Clock, Fs};

/// The default cache, which is large enough for the entries that followers and the state machine
/// are about to read.
const RECENT_ENTRIES: Memory = Memory::Lazy { budget_bytes: 64 << 20, prefetch_bytes: 256 << 10 };

/// Removes a trailing `/` or `/.` from `path`. With such an ending, the operating system follows a
/// link at the path, and cannot open a placeholder file that has replaced a directory.
pub(crate) fn normalised(path: impl Into<PathBuf>) -> PathBuf {
    path.into().components().collect()
}

/// A key that the program has named.
#[derive(Clone)]
pub(crate) struct Declared {
    /// `None` if the name does not say which record it is.
    pub(crate) record: Option<Record>,
    pub(crate) name: String,
    pub(crate) is_option: bool,
}

/// Why a log is opened.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A node runs on it.
    Run,
    /// It is filled from the old store, or compared with it.
    Import,
    /// It is copied to the old store, or compared with it.
    Export,
}

/// What the application and its adapter have said about the log.
#[derive(Clone)]
pub(crate) struct Settings {
    pub(crate) program: Program,
    /// See `Adapter::types`. Only openraft has them.
    pub(crate) types: Option<Types>,
    pub(crate) purpose: Purpose,
    /// The directory of the FastLog.
    pub(crate) path: PathBuf,
    pub(crate) fs: Arc<dyn Fs>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) options: Options,
    /// See `Builder::size_limit`. It is not in `options`, which the application may replace as a whole.
    pub(crate) size_limit: Option<u64>,
    /// Where the application kept its log before it moved to FastLog.
    pub(crate) old_log: Option<PathBuf>,
    /// The store of the state machine; see `Builder::other_tables_to`.
    pub(crate) other_tables: Option<PathBuf>,
    /// The redb tables that an import reads and a rollback writes.
    pub(crate) tables: RedbTables,
    /// The text of the program's layout file.
    pub(crate) redb_layout: Option<String>,
    /// The keys that the program has named, in the order of its calls.
    pub(crate) keys: Vec<Declared>,
    /// See `Builder::sync_commit_index`.
    pub(crate) syncs_commits: bool,
    /// See `Builder::applied_index`.
    pub(crate) applied_index: Option<LogIndex>,
    /// See `Builder::allow_lossy_codec`.
    pub(crate) allows_lossy_codec: bool,
    /// See `Builder::allow_missing_snapshot`.
    pub(crate) allows_missing_snapshot: bool,
    /// Whether a new log may be created beside the logs of other stores.
    pub(crate) has_neighbours: bool,
    /// See `Builder::trial`.
    pub(crate) is_trial: bool,
    /// The paths beside the log that are not this node's log; see `Builder::beside`.
    pub(crate) no_logs: Vec<PathBuf>,
    /// Whether the program's own code reads the old store, as with `import_from`.
    pub(crate) has_own_store: bool,
    /// The number of groups, while they are being copied from the program's own store.
    pub(crate) imported_groups: Option<usize>,
    /// Whether an import is filling this log, which is then of no use before it is closed.
    pub(crate) is_unfinished_copy: bool,
}

impl Settings {
    /// The defaults for a log in the directory `path`.
    pub(crate) fn new(program: Program, types: Option<Types>, path: PathBuf) -> Settings {
        Settings {
            program,
            types,
            purpose: Purpose::Run,
            path: normalised(path),
            fs: Arc::new(OsFs),
            clock: Arc::new(OsClock),
            // A commit index is written through the page cache. If entries bypassed the cache, the
            // kernel would have to read their page from the disk before each such write.
            options: Options {
                memory: RECENT_ENTRIES,
                past_cache: Some(PastCache::Never),
                ..Options::default()
            },
            old_log: None,
            other_tables: None,
            tables: RedbTables::default(),
            size_limit: None,
            redb_layout: None,
            keys: Vec::new(),
            syncs_commits: false,
            applied_index: None,
            allows_lossy_codec: false,
            allows_missing_snapshot: false,
            has_neighbours: false,
            is_trial: false,
            no_logs: Vec::new(),
            has_own_store: false,
            imported_groups: None,
            is_unfinished_copy: false,
        }
    }

    /// Whether the application says anything about its redb store.
    pub(crate) fn describes_redb_store(&self) -> bool {
        self.tables != RedbTables::default() || !self.keys.is_empty() || self.redb_layout.is_some()
    }

    /// The state of a new group, which has only a schema name and a note. Fails if the settings
    /// cannot work.
    pub(crate) fn new_group(&self) -> Result<LogState, Error> {
        if let Some(Declared { name, .. }) = self.keys.iter().find(|key| key.record.is_none()) {
            return Err(Error::Settings(format!(
                "expected a key name that identifies its record, found {name:?}. Use `redb_key_of`"
            )));
        }
        if self.applied_index.is_some() && !self.program.is_raft_rs() {
            let what =
                "`applied_index` is for raft-rs. Remove it: openraft asks the state machine itself";
            return Err(Error::Settings(what.to_owned()));
        }
        let codec = self.program.codec;
        let (schema, note) = GroupLayout::describe(codec, &self.tables).map_err(Error::Settings)?;
        let schema = Some(self.program.schema_name(schema, codec));
        let mut new_group = LogState { schema, note, ..LogState::default() };
        if self.other_tables.is_some() {
            // A rollback must merge the state machine's tables into the log's file, even on a node
            // that joined later and so never had an import.
            set_whereabouts(&mut new_group, Whereabouts::SplitOff);
        }
        Ok(new_group)
    }
}
