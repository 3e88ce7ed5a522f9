//! [`Builder`]: how a log is opened.

use std::marker::PhantomData;
use std::path::PathBuf;
use std::sync::Arc;

use crate::groups::Log;
use crate::{Adapter, Error, Groups, Program, import};
use raftlog_fastlog::policy::Strategy;
use raftlog_fastlog::{FastLog, Memory, Options};
use raftlog_model::LogState;
use raftlog_store::RedbFormat;
use raftlog_store::embedded::{GroupLayout, Record, RedbTables};
use raftlog_store::redb::other_tables::{Whereabouts, set_whereabouts};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::{Clock, Fs, Vfs};

/// Enough for the entries that followers and the state machine are about to read.
const RECENT_ENTRIES: Memory = Memory::Lazy { budget_bytes: 64 << 20, prefetch_bytes: 256 << 10 };

/// Opens a log, and creates it if its directory is missing or empty.
#[must_use]
pub struct Builder<A> {
    settings: Settings,
    adapter: PhantomData<fn() -> A>,
}

pub(crate) struct Settings {
    pub(crate) path: PathBuf,
    pub(crate) fs: Arc<dyn Fs>,
    pub(crate) clock: Arc<dyn Clock>,
    options: Options,
    pub(crate) old_log: Option<PathBuf>,
    pub(crate) other_tables: Option<PathBuf>,
    pub(crate) tables: RedbTables,
    /// The program's names for its records, and whether it wraps each in an `Option`.
    pub(crate) keys: Vec<(String, bool)>,
}

impl<A: Adapter> Builder<A> {
    /// A builder for the log in the directory `path`, whose parent must exist.
    pub fn new(path: impl Into<PathBuf>) -> Builder<A> {
        let settings = Settings {
            path: path.into(),
            fs: Arc::new(OsFs),
            clock: Arc::new(OsClock),
            options: Options { memory: RECENT_ENTRIES, ..Options::default() },
            old_log: None,
            other_tables: None,
            tables: RedbTables::default(),
            keys: Vec::new(),
        };
        Builder { settings, adapter: PhantomData }
    }

    /// Takes over the redb log at `path` at the first start: copies it, compares the copy, and
    /// renames the file to `NAME.imported`. A placeholder takes its name, also on a new node, so that
    /// the old program refuses to start. After a power cut, the next start finishes or repeats this.
    pub fn import_redb(mut self, path: impl Into<PathBuf>) -> Builder<A> {
        self.settings.old_log = Some(path.into());
        self
    }

    /// Lets the import write everything that is not the log, such as the state machine's tables and
    /// `last_applied`, into a new redb file at `path`. Without this, the import refuses a file that
    /// holds such data. Open the log before the state machine.
    pub fn other_tables_to(mut self, path: impl Into<PathBuf>) -> Builder<A> {
        self.settings.other_tables = Some(path.into());
        self
    }

    /// Names the published store, such as `zlayer`, to whose tables a group goes back if it was born
    /// on FastLog. `raftlog formats` lists these schemas.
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

    /// Says that the program is on redb 2, which needs file format 2 on the way back.
    pub fn redb_2(mut self) -> Builder<A> {
        self.settings.tables.format = Some(RedbFormat::V2);
        self
    }

    /// Gives the program's spelling of a key, such as `purged` or `last_purged_log_id`. The way back
    /// otherwise uses `vote`, `committed` and `last_purged`, or `hard_state` and `conf_state`, for
    /// records that the log did not have in redb.
    pub fn redb_key(mut self, name: &str) -> Builder<A> {
        self.settings.keys.push((name.to_owned(), false));
        self
    }

    /// Like [`Builder::redb_key`], for a record that the program encodes as an `Option`.
    pub fn redb_optional_key(mut self, name: &str) -> Builder<A> {
        self.settings.keys.push((name.to_owned(), true));
        self
    }

    /// Changes the engine's options. By default every append is synced before it is confirmed. At
    /// the levels 0 and -1 it is confirmed once it is written; votes are always synced. The strategy
    /// stays memory first, because Raft libraries read an entry before it is durable.
    pub fn options(mut self, change: impl FnOnce(&mut Options)) -> Builder<A> {
        change(&mut self.settings.options);
        self
    }

    /// Replaces the disk and the clock, for example with simulated ones.
    pub fn on(mut self, fs: Arc<dyn Fs>, clock: Arc<dyn Clock>) -> Builder<A> {
        (self.settings.fs, self.settings.clock) = (fs, clock);
        self
    }

    /// Opens the log's only group, whatever its name. A new log gets a group without a name.
    ///
    /// # Errors
    /// `OtherCodec`, `Import`, and `Groups` if the log has several groups; see [`Error`].
    pub fn open(self) -> A::Outcome<A> {
        A::run(move || self.settings.open(A::program())?.only_group().map(A::from))
    }

    /// Opens a log that many Raft groups share.
    ///
    /// # Errors
    /// As [`Builder::open`], but for any number of groups.
    pub fn open_groups(self) -> A::Outcome<Groups<A>> {
        A::run(move || self.settings.open(A::program()).map(Groups::new))
    }
}

impl Settings {
    fn open(self, program: Program) -> Result<Arc<Log>, Error> {
        if let Some((name, _)) = self.keys.iter().find(|(name, _)| Record::named(name).is_none()) {
            return Err(Error::Settings(format!(
                "expected a usual name for the vote, the committed or the last purged entry, found \
                 {name:?}"
            )));
        }
        let (schema, note) =
            GroupLayout::describe(program.codec, &self.tables).map_err(Error::Settings)?;
        let mut new_group = LogState { schema: Some(schema.clone()), note, ..LogState::default() };
        if self.other_tables.is_some() {
            // A node that joins later needs its state machine on the way back as much as the others.
            set_whereabouts(&mut new_group, Whereabouts::SplitOff);
        }
        let old_log = self.old_log.as_deref();
        old_log.map(|old| import::take_over(&self, &program, old)).transpose()?;
        let options = Options { strategy: Some(Strategy::MemFirst), ..self.options };
        let vfs: Arc<dyn Vfs> = Arc::<dyn Fs>::clone(&self.fs);
        let engine = FastLog::open_or_create(vfs, Arc::clone(&self.clock), &self.path, &options)?;
        old_log.map(|old| import::occupy(&self, old)).transpose()?;
        let schema = program.schema_name(schema, program.codec);
        Ok(Arc::new(Log::new(engine, program, (schema, new_group.note), self)))
    }
}
