//! [`Builder`] collects an application's [`Settings`]. [`start`] lists the steps of a start.

use std::fmt;
use std::marker::PhantomData;
use std::path::PathBuf;
use std::sync::Arc;

use crate::error::Error;
use crate::files::Files;
use crate::import::{self, Export, Import};
use crate::log::{Adapter, Groups, Log};
use crate::neighbours;
use crate::node_record;
use crate::records::keys::record_in;
use crate::settings::{Declared, Settings, normalised};
use raftlog_fastlog::Options;
use raftlog_model::LogIndex;
use raftlog_store_core::api::RedbFormat;
use raftlog_store_core::formats::embedded::Record;
use raftlog_vfs::{Clock, Fs};

/// Opens a log, and creates it if its directory is missing or empty. A directory with only
/// `lost+found` counts as empty.
#[must_use]
pub struct Builder<A> {
    settings: Settings,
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

impl<A: Adapter> Builder<A> {
    /// A builder for the log in the directory `path`. Missing parent directories are created.
    pub fn new(path: impl Into<PathBuf>) -> Builder<A> {
        Builder {
            settings: Settings::new(A::program(), A::types(), path.into()),
            adapter: PhantomData,
        }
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
    /// has another table, or a key of the state machine; any other key, such as a version, stays with
    /// the log. Open the log before the state machine.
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
    /// them too, if raftlog cannot read your codec. They replace the tables that an earlier start has
    /// declared, but never those of a redb file that was converted.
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

    /// Gives the name that a key has in the source of the program's redb store. Every node needs this for
    /// each of its keys, because a rollback never guesses a name. A new node has no redb log that
    /// could show the names, and a redb log that was never purged lacks the key of the last purged
    /// entry. The name must identify its record; for any other name, see [`Builder::redb_key_of`].
    ///
    /// It replaces the key that an earlier start has declared for that record, but never one that a redb
    /// file has shown, or that an answer has recorded.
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
    /// a store of RocksDB, LevelDB, sled, fjall, LMDB, raft-engine, raft-log or hiqlite-wal. In a shared
    /// temporary directory, only the log's own placeholder and a store with its name count.
    pub fn beside(mut self, path: impl Into<PathBuf>) -> Builder<A> {
        self.settings.no_logs.push(normalised(path));
        self
    }

    /// Opens a converted log although its redb source is still in use, to try FastLog on a copy. No node of
    /// the real cluster may run on such a log, because the two logs have their own votes.
    pub fn trial(mut self) -> Builder<A> {
        self.settings.is_trial = true;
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
            let group = start(self.settings)?.only_group()?;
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
            Groups::new(start(self.settings)?)
        })
    }
}

/// The calls with which an adapter moves a log between FastLog and the program's own store.
#[doc(hidden)]
impl<A: Adapter> Builder<A> {
    pub fn begin_import(self, old: PathBuf) -> Result<Import<A>, Error> {
        Import::begin(self.settings, old)
    }

    /// Finishes the `import`, and returns a builder whose log opens as any imported one.
    pub fn finish_import(import: &Import<A>) -> Result<Builder<A>, Error> {
        Ok(Builder { settings: import.finish()?, adapter: PhantomData })
    }

    pub fn begin_export(self, old: PathBuf) -> Result<Export<A>, Error> {
        Export::begin(self.settings, old)
    }
}

/// Starts a node: imports its old log, opens the FastLog, checks that the node's files belong
/// together, and leaves a placeholder at the path of the old log.
fn start(settings: Settings) -> Result<Log, Error> {
    // Wrong settings are refused before an import begins.
    settings.new_group()?;
    if let Some(old_log) = &settings.old_log {
        import::take_over(&settings, old_log)?;
    }
    neighbours::refuse_new_log(&settings)?;
    Files(&settings.fs).create_parent(&settings.path)?;
    let log = Log::open(settings)?;

    let settings = log.settings();
    let files = node_record::read(settings, log.engine());
    log.keep_record(node_record::for_start(settings, log.engine(), &files)?);

    // The placeholder must follow a FastLog that was moved, even if the program no longer imports.
    let old_log =
        settings.old_log.clone().or_else(|| node_record::outdated_placeholder(settings, &files));
    if let Some(old_log) = &old_log {
        import::ensure_placeholder(settings, old_log)?;
    }
    Ok(log)
}
