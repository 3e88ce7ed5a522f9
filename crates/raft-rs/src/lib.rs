#![doc = include_str!("../README.md")]
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]

mod beside;
mod create;
mod early_commit;
mod entries;
mod own_snapshot;
mod read;
mod switch;
mod unapplied;
mod write;

use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use protobuf::Message;
use raft::eraftpb::{Entry, HardState, Snapshot};

pub use create::{CreateWithHardState, CreateWithSnapshot};
use early_commit::EarlyCommit;
pub use raftlog_embed::{Adapter, Builder, Error, Groups, Persisting};
use raftlog_embed::{Group, Program};
#[doc(no_inline)]
pub use raftlog_fastlog::policy::{Durability, Flush};
#[doc(no_inline)]
pub use raftlog_fastlog::{Counters, Fill, Memory, Options, PastCache};
use raftlog_model::bytes::fields;
use raftlog_model::{LogId, LogIndex, Term};
use raftlog_store_core::codec::{Flavor, ValueCodec, raft_hard_state};
pub use raftlog_store_core::formats::embedded::Record;
pub use switch::{Switch, WritableStorage};
use unapplied::Unapplied;

/// See [`LogStore::with_snapshots`].
type MakeSnapshot = dyn Fn(u64, u64) -> raft::Result<Snapshot> + Send + Sync;

/// The log of one Raft group. Clones share the group; one of them may write at a time.
#[derive(Clone)]
pub struct LogStore {
    group: Group,
    /// A log from redb may have its rows in another form.
    has_rows_of_raft_rs: bool,
    remembered: Arc<Remembered>,
    make_snapshot: Option<Arc<MakeSnapshot>>,
}

/// What all handles of a group share.
struct Remembered {
    early_commit: Mutex<Option<EarlyCommit>>,
    unapplied: Unapplied,
}

impl LogStore {
    /// Opens the log in the directory `path`, or creates it.
    ///
    /// # Errors
    /// As [`Builder::open`].
    pub fn open(path: impl Into<PathBuf>) -> Result<LogStore, Error> {
        LogStore::builder(path).open()
    }

    /// Opens the log in the directory `path` with an import, with many groups, or with other options.
    pub fn builder(path: impl Into<PathBuf>) -> Builder<LogStore> {
        Builder::new(path)
    }

    /// Lets `make` answer `Storage::snapshot` for this handle and its clones, in place of the stored
    /// snapshot. It gets the lowest index that the snapshot may have, and the node that needs it. While
    /// it returns an older one or `SnapshotTemporarilyUnavailable`, raft-rs asks again later.
    #[must_use]
    pub fn with_snapshots(
        self,
        make: impl Fn(u64, u64) -> raft::Result<Snapshot> + Send + Sync + 'static,
    ) -> LogStore {
        LogStore { make_snapshot: Some(Arc::new(make)), ..self }
    }

    /// Like [`Builder::applied_index`], for a log that is already open. Call it before `RawNode::new`.
    ///
    /// # Errors
    /// If `index` is beyond the end of the log, or the log has failed.
    pub fn set_applied(&self, index: u64) -> Result<(), Error> {
        self.group.raise_commit_to_applied(LogIndex(index))
    }

    /// Makes everything that was written durable, at every level.
    ///
    /// # Errors
    /// If a write or the sync fails.
    pub fn sync(&self) -> Result<(), Error> {
        Ok(self.group.engine().sync().map(drop)?)
    }

    /// Closes the log, for all clones too. Dropping the last clone does the same, but cannot report an
    /// error. A log with many groups is only synced: [`Groups::close`] closes it.
    ///
    /// # Errors
    /// If a write or the sync fails. The next start then recovers the log.
    pub fn close(self) -> Result<(), Error> {
        self.group.close()
    }

    /// Syncs, their time, entries, queue and segments of the whole log, for monitoring.
    pub fn counters(&self) -> Counters {
        self.group.engine().counters()
    }

    /// The error of the last purge, which a thread of the log runs; `None` if it succeeded. Such an error
    /// does not stop the node, but the log grows while it lasts.
    pub fn purge_error(&self) -> Option<Error> {
        self.group.engine().purge_error().map(Error::from)
    }
}

impl fmt::Debug for LogStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogStore").finish_non_exhaustive()
    }
}

impl From<Group> for LogStore {
    fn from(group: Group) -> LogStore {
        let has_rows_of_raft_rs = group.layout().codec() == ValueCodec::Protobuf(Flavor::Eraftpb);
        let remembered = group.cache(|loan| Remembered {
            early_commit: Mutex::default(),
            unapplied: Unapplied::new(loan),
        });
        LogStore { group, has_rows_of_raft_rs, remembered, make_snapshot: None }
    }
}

fn log_id(index: u64, term: u64) -> LogId {
    LogId { index: LogIndex(index), term: Term(term) }
}

/// Decodes a message, with either codec of raft-rs.
fn decode<M: Message + Default>(bytes: &[u8]) -> Result<M, String> {
    let mut message = M::default();
    message.merge_from_bytes(bytes).map_err(|error| error.to_string())?;
    Ok(message)
}

/// Decodes a HardState or the metadata of a snapshot, which have three fields. A message with any
/// other field is refused, because protobuf would accept many unrelated bytes as unknown fields.
fn decode_known<M: Message + Default>(bytes: &[u8]) -> Result<M, String> {
    match fields(bytes).map_while(Result::ok).find(|(number, _)| *number > 3) {
        Some((number, _)) => Err(format!("it has the unknown field {number}")),
        None => decode(bytes),
    }
}

impl Adapter for LogStore {
    type Outcome<T: Send + 'static> = Result<T, Error>;

    fn program() -> Program {
        Program {
            name: "eraftpb",
            encoding: None,
            codec: ValueCodec::Protobuf(Flavor::Eraftpb),
            entry: |row| decode::<Entry>(row).map(|entry| log_id(entry.index, entry.term)),
            vote: |bytes| {
                decode_known::<HardState>(bytes)
                    .map(|hard| raft_hard_state(hard.term, hard.vote, Some(hard.commit)))
            },
            purged: |_| Err("raft-rs has no such record".to_owned()),
        }
    }

    fn run<T: Send + 'static>(
        work: impl FnOnce() -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        work()
    }
}
