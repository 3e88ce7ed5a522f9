//! [`Builder`] collects an application's [`Settings`]. `Settings::open` lists the steps of a start.

use std::fmt;
use std::marker::PhantomData;
use std::path::PathBuf;
use std::sync::Arc;

use crate::import::files::Files;
use crate::keys::{Declared, record_in};
use crate::log::Log;
use crate::{Adapter, Error, Groups, Program, Types, import, neighbours, node_record};
use raftlog_fastlog::policy::Strategy;
use raftlog_fastlog::{Memory, Options, PastCache};
use raftlog_model::{LogIndex, LogState};
use raftlog_store_core::api::RedbFormat;
use raftlog_store_core::formats::embedded::{GroupLayout, Record, RedbTables};
use raftlog_store_core::formats::redb::other_tables::{Whereabouts, set_whereabouts};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::{Clock, Fs, Vfs};

/// The default cache, which is large enough for the entries that followers and the state machine
/// are about to read.
const RECENT_ENTRIES: Memory = Memory::Lazy { budget_bytes: 64 << 20, prefetch_bytes: 256 << 10 };

/// Removes a trailing `/` or `/.` from `path`. With such an ending, the operating system follows a
/// link at the path, and cannot open a placeholder file that has replaced a directory.
pub(crate) fn normalised(path: impl Into<PathBuf>) -> PathBuf {
    path.into().components().collect()
}

/// Opens a log, and creates it if its directory is missing or empty. A directory with only
/// `lost+found` counts as empty.
#[must_use]
pub struct Builder<A> {
    pub(crate) settings: Settings,
    adapter: PhantomData<fn() -> A>,
}

impl<A> fmt::Debug for Builder<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder")
            .field("path", &self.settings.path)
            .field("options", &self.settings.options)
            .finish_non_exhaustive()
    }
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
    /// See [`Adapter::types`]. Only openraft has them.
    pub(crate) types: Option<Types>,
    pub(crate) purpose: Purpose,
    /// The directory of the FastLog.
    pub(crate) path: PathBuf,
    pub(crate) fs: Arc<dyn Fs>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) options: Options,
    /// See [`Builder::size_limit`]. It is not in `options`, which the application may replace as a whole.
    pub(crate) size_limit: Option<u64>,
    /// Where the application kept its log before it moved to FastLog.
    pub(crate) old_log: Option<PathBuf>,
    /// The store of the state machine; see [`Builder::other_tables_to`].
    pub(crate) other_tables: Option<PathBuf>,
    /// The redb tables that an import reads and a rollback writes.
    pub(crate) tables: RedbTables,
    /// The text of the program's layout file.
    pub(crate) redb_layout: Option<String>,
    /// The keys that the program has named, in the order of its calls.
    pub(crate) keys: Vec<Declared>,
    /// See [`Builder::sync_commit_index`].
    pub(crate) syncs_commits: bool,
    /// See [`Builder::applied_index`].
    pub(crate) applied_index: Option<LogIndex>,
    /// See [`Builder::allow_lossy_codec`].
    pub(crate) allows_lossy_codec: bool,
    /// See [`Builder::allow_missing_snapshot`].
    pub(crate) allows_missing_snapshot: bool,
    /// Whether a new log may be created beside the logs of other stores.
    pub(crate) has_neighbours: bool,
    /// The paths beside the log that are not this node's log; see [`Builder::beside`].
    pub(crate) no_logs: Vec<PathBuf>,
    /// Whether the program's own code reads the old store, as with `import_from`.
    pub(crate) has_own_store: bool,
    /// The number of groups, while they are being copied from the program's own store.
    pub(crate) imported_groups: Option<usize>,
    /// Whether an import is filling this log, which is then of no use before it is closed.
    pub(crate) is_unfinished_copy: bool,
}

impl<A: Adapter> Builder<A> {
    /// A builder for the log in the directory `path`. Missing parent directories are created.
    pub fn new(path: impl Into<PathBuf>) -> Builder<A> {
        let settings = Settings {
            program: A::program(),
            types: A::types(),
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
            no_logs: Vec::new(),
            has_own_store: false,
            imported_groups: None,
            is_unfinished_copy: false,
        };
        Builder { settings, adapter: PhantomData }
    }

    /// Takes over the redb log at `path` at the first start: copies it, compares the copy, and
    /// renames the file to `NAME.imported`. A placeholder takes its name, also on a new node, so that
    /// the old program refuses to start. After a power cut, the next start finishes or repeats this.
    pub fn import_redb(mut self, path: impl Into<PathBuf>) -> Builder<A> {
        self.settings.old_log = Some(normalised(path));
        self
    }

    /// Lets the import write everything that is not the log, such as the state machine's tables and
    /// `last_applied`, into a new redb file at `path`. Without this, the import refuses a file that
    /// holds such data. Open the log before the state machine.
    ///
    /// With `import_from`, the whole old store moves to `path`, which must be in the same directory.
    ///
    /// The log refuses to open if the store is lost, or if the log records another store that still
    /// exists. A redb file beside that store is accepted if it has applied more entries.
    pub fn other_tables_to(mut self, path: impl Into<PathBuf>) -> Builder<A> {
        self.settings.other_tables = Some(normalised(path));
        self
    }

    /// Names the published store, such as `zlayer`, whose tables a rollback writes for a group that
    /// was created on FastLog. `raftlog formats` lists these schemas.
    pub fn redb_schema(mut self, name: &str) -> Builder<A> {
        self.settings.tables.schema = Some(name.to_owned());
        self
    }

    /// Like [`Builder::redb_schema`], for tables of your own: `logs` maps `u64` to `&[u8]`, and
    /// `records` maps `&str` to `&[u8]`. In both names, `{}` stands for the group. The import needs
    /// them too, if raftlog cannot read your codec.
    pub fn redb_tables(mut self, logs: &str, records: &str) -> Builder<A> {
        self.settings.tables.logs = Some(logs.to_owned());
        self.settings.tables.records = Some(records.to_owned());
        self
    }

    /// Stores the text of the program's layout file, such as `include_str!("raft.layout")`, in every
    /// group that is opened. `raftlog migrate` then knows the program's tables and records for a
    /// rollback, also on a node that never had a redb log. `raftlog inspect --layout` prints this text
    /// for a redb log. It replaces the text of an earlier start, and only the tool parses it.
    ///
    /// Create the layout file on a node that has purged its log and has been through several terms.
    pub fn redb_layout(mut self, text: &str) -> Builder<A> {
        self.settings.redb_layout = Some(text.to_owned());
        self
    }

    /// Says that the program is on redb 2, so that a rollback writes file format 2.
    pub fn redb_2(mut self) -> Builder<A> {
        self.settings.tables.format = Some(RedbFormat::V2);
        self
    }

    /// Gives the program's name for a key, such as `vote` or `last_purged`. Every node needs this for
    /// each of its keys, because a rollback never guesses a name. A new node has no redb log that
    /// could show the names, and a redb log that was never purged lacks the key of the last purged
    /// entry. The name must identify its record; for any other name, see [`Builder::redb_key_of`].
    pub fn redb_key(self, name: &str) -> Builder<A> {
        self.with_key(record_in(name), name, false)
    }

    /// Like [`Builder::redb_key`], for a record that the program encodes as an `Option`.
    pub fn redb_optional_key(self, name: &str) -> Builder<A> {
        self.with_key(record_in(name), name, true)
    }

    /// Like [`Builder::redb_key`], for a key with any name.
    pub fn redb_key_of(self, record: Record, name: &str) -> Builder<A> {
        self.with_key(Some(record), name, false)
    }

    /// Like [`Builder::redb_optional_key`], for a key with any name.
    pub fn redb_optional_key_of(self, record: Record, name: &str) -> Builder<A> {
        self.with_key(Some(record), name, true)
    }

    fn with_key(mut self, record: Option<Record>, name: &str, is_option: bool) -> Builder<A> {
        self.settings.keys.push(Declared { record, name: name.to_owned(), is_option });
        self
    }

    /// Allows a new log in a directory that holds the Raft log of another store or its placeholder,
    /// such as another shard's. By default this is refused, so that a wrong path for the old log
    /// cannot start a node with an empty log.
    pub fn beside_other_logs(mut self) -> Builder<A> {
        self.settings.has_neighbours = true;
        self
    }

    /// Says that the file or directory at `path`, such as the store of the state machine, is not this
    /// node's log. A new log may then be created beside it, but still beside no other store. Call it
    /// once for each such path.
    ///
    /// The check covers the directories of the new and the old log, and recognises a placeholder
    /// and a Raft log in redb. With `import_from`, it also recognises any redb or SQLite file, and
    /// a store of RocksDB, LevelDB, sled, fjall, LMDB, raft-engine, raft-log or hiqlite-wal.
    pub fn beside(mut self, path: impl Into<PathBuf>) -> Builder<A> {
        self.settings.no_logs.push(normalised(path));
        self
    }

    /// Syncs each new commit index before the node acts on it, which costs a second sync for a write.
    /// Only a program that reads a state machine in memory without asking Raft needs this: after a
    /// power cut, that state machine is otherwise behind until the next leader has reached it.
    pub fn sync_commit_index(mut self) -> Builder<A> {
        self.settings.syncs_commits = true;
        self
    }

    /// On raft-rs, gives the index that a durable state machine has applied: the value of `Config::applied`. A
    /// power cut can lose the newest commit index, and raft-rs would then panic, so the commit index is raised
    /// to this index. An index beyond the log is an error. For many groups, or a state machine that is opened
    /// after the log, call `LogStore::set_applied` instead.
    pub fn applied_index(mut self, index: u64) -> Builder<A> {
        self.settings.applied_index = Some(LogIndex(index));
        self
    }

    /// On openraft, lets `import_from` use a codec that reads `Some(None)` as `None`, as JSON and MessagePack
    /// do. JSON also reads `Some(NaN)` and `Some(INFINITY)` so.
    ///
    /// Call this if the old store has the same codec, because nothing changes then. Otherwise it accepts that
    /// this node applies a later command with such a value differently from the nodes on the old store.
    pub fn allow_lossy_codec(mut self) -> Builder<A> {
        self.settings.allows_lossy_codec = true;
        self
    }

    /// On raft-rs, lets an import or an export finish although the old store keeps answering that its snapshot
    /// is temporarily unavailable.
    ///
    /// Call this if the store builds its snapshots on demand, from a durable state machine. For any other store,
    /// it accepts that the snapshot is lost, with the state in it.
    pub fn allow_missing_snapshot(mut self) -> Builder<A> {
        self.settings.allows_missing_snapshot = true;
        self
    }

    /// Changes the engine's options. By default every append is synced before it is confirmed. At
    /// the levels 0 and -1 it is confirmed once it is written; votes are always synced. The strategy
    /// stays memory first, because Raft libraries read an entry before it is durable.
    pub fn options(mut self, change: impl FnOnce(&mut Options)) -> Builder<A> {
        change(&mut self.settings.options);
        self
    }

    /// Limits the files of the log to `bytes`, so that snapshots on the same disk have room. The log
    /// then works as on a disk of that size: its live entries may take three quarters of the limit, and
    /// an append fails if no purge can make room for it.
    pub fn size_limit(mut self, bytes: u64) -> Builder<A> {
        self.settings.size_limit = Some(bytes);
        self
    }

    /// Replaces the disk and the clock, for example with simulated ones.
    pub fn on(mut self, fs: Arc<dyn Fs>, clock: Arc<dyn Clock>) -> Builder<A> {
        self.settings.fs = fs;
        self.settings.clock = clock;
        self
    }

    /// Opens the log's only group, whatever its name. A new log gets a group without a name.
    ///
    /// # Errors
    /// `OtherCodec`, `Import`, and `Groups` if the log has several groups; see [`Error`].
    pub fn open(self) -> A::Outcome<A> {
        A::run(move || {
            let applied_index = self.settings.applied_index;
            let group = self.settings.open()?.only_group()?;
            if let Some(applied) = applied_index {
                group.raise_commit_to_applied(applied)?;
            }
            Ok(A::from(group))
        })
    }

    /// Opens a log that many Raft groups share.
    ///
    /// # Errors
    /// As [`Builder::open`], but for any number of groups. `Groups` if the only group has no name.
    pub fn open_groups(self) -> A::Outcome<Groups<A>> {
        A::run(move || {
            if self.settings.applied_index.is_some() {
                let what = "`applied_index` fits only a log with one group. Call `set_applied` on each \
                    group instead";
                return Err(Error::Settings(what.to_owned()));
            }
            Groups::new(self.settings.open()?)
        })
    }
}

impl Settings {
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

    /// Starts a node: imports its old log, opens the FastLog, checks that the node's files belong
    /// together, and leaves a placeholder at the path of the old log.
    fn open(self) -> Result<Arc<Log>, Error> {
        // Wrong settings are refused before an import begins.
        self.new_group()?;
        if let Some(old_log) = &self.old_log {
            import::take_over(&self, old_log)?;
        }
        neighbours::refuse_new_log(&self)?;
        Files(&self.fs).create_parent(&self.path)?;
        let log = self.open_engine()?;

        let settings = &log.settings;
        let files = node_record::read(settings, log.engine());
        log.keep_record(node_record::for_start(settings, log.engine(), &files)?);

        // The placeholder must follow a FastLog that was moved, even if the program no longer imports.
        let old_log = settings
            .old_log
            .clone()
            .or_else(|| node_record::outdated_placeholder(settings, &files));
        if let Some(old_log) = &old_log {
            import::ensure_placeholder(settings, old_log)?;
        }
        Ok(log)
    }

    /// Opens the log for an import or an export, which reads the entries in order and needs no cache.
    pub(crate) fn open_for_copy(mut self, purpose: Purpose) -> Result<Arc<Log>, Error> {
        self.purpose = purpose;
        self.options.memory = Memory::Index;
        self.open_engine()
    }

    /// Opens or creates the FastLog, without any check of the files beside it.
    fn open_engine(self) -> Result<Arc<Log>, Error> {
        let new_group = self.new_group()?;
        let options = Options {
            strategy: Some(Strategy::MemFirst),
            size_limit: self.size_limit.or(self.options.size_limit),
            ..self.options.clone()
        };
        let vfs: Arc<dyn Vfs> = Arc::<dyn Fs>::clone(&self.fs);
        // `neighbours` has a check of its own, which can look into a redb file.
        let engine =
            options.beside_other_logs().open_or_create(vfs, Arc::clone(&self.clock), &self.path)?;
        // Free space now, because a node that a full disk has stopped may not get as far as its
        // next compaction. A failure does not stop the start, and `purge_error` reports it.
        let _shows_in_purge_error = engine.purge_if_full();
        engine.purge_in_background()?;
        Ok(Arc::new(Log::new(engine, new_group, self)))
    }
}
