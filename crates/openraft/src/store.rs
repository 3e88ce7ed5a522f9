//! The log store, apart from the traits of a particular release of openraft.

use std::io;
use std::marker::PhantomData;
use std::ops::{Bound, RangeBounds};

use blocking::unblock;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::Codec;
use raftlog_embed::{Error, Group, Program};
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, Ticket};
use raftlog_model::{Entry, HardState, IndexRange, LogId, LogIndex, Term};
use raftlog_store::codec::ValueCodec;
use raftlog_store::embedded::{Record, sample_rows};

/// A read for a follower ends once it has this many bytes.
const LIMITED_READ_BYTES: usize = 16 << 20;

/// The program's types, in one release of openraft.
pub(crate) trait Types: 'static {
    type Entry: Serialize + DeserializeOwned;
    type Vote: Serialize + DeserializeOwned;
    type LogId: Serialize + DeserializeOwned + Clone;

    fn log_id_of(entry: &Self::Entry) -> Self::LogId;
    fn plain(id: &Self::LogId) -> LogId;
    fn term_of(vote: &Self::Vote) -> Term;
}

/// One group of a log, with the types `T` in the codec `K`.
pub(crate) struct Store<T, K> {
    pub(crate) group: Group,
    types: PhantomData<fn() -> (T, K)>,
}

impl<T, K> From<Group> for Store<T, K> {
    fn from(group: Group) -> Store<T, K> {
        Store { group, types: PhantomData }
    }
}

/// Decodes a record, which a program may have wrapped in an `Option`. Also says whether it has.
fn unwrapped<V: DeserializeOwned, K: Codec>(bytes: &[u8]) -> Result<(Option<V>, bool), String> {
    match K::decode(bytes) {
        Ok(value) => Ok((Some(value), false)),
        Err(error) => K::decode(bytes).map(|value| (value, true)).map_err(|_| error.to_string()),
    }
}

/// The indexes of a range of openraft; `None` if there are none.
pub(crate) fn indexes(range: &impl RangeBounds<u64>) -> Option<IndexRange> {
    let first = match range.start_bound() {
        Bound::Included(first) => *first,
        Bound::Excluded(before) => before.checked_add(1)?,
        Bound::Unbounded => 0,
    };
    let last = match range.end_bound() {
        Bound::Included(last) => *last,
        Bound::Excluded(after) => after.checked_sub(1)?,
        Bound::Unbounded => u64::MAX,
    };
    IndexRange::new(LogIndex(first), LogIndex(last))
}

/// Reads the entries of `range` from the disk, until they have `bytes_max` bytes.
fn read_from_disk(group: &Group, range: IndexRange, bytes_max: usize) -> Result<Vec<Entry>, Error> {
    let mut attempts = 0;
    'again: loop {
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for placed in group.engine().entries(group.number(), range) {
            let entry = match placed {
                // The group was purged or truncated during the read. openraft expects what is left.
                Err(raftlog_fastlog::Error::Gone { .. }) if attempts < 100 => {
                    attempts += 1;
                    continue 'again;
                }
                placed => placed?.entry,
            };
            bytes += entry.payload_bytes().len();
            entries.push(entry);
            if bytes >= bytes_max {
                break;
            }
        }
        return Ok(entries);
    }
}

impl<T: Types, K: Codec> Store<T, K> {
    pub(crate) fn program() -> Program {
        // These numbers have different bytes in every codec.
        let id = LogId { index: LogIndex(70_000), term: Term(300) };
        let fits = |row: &[u8]| {
            K::decode::<T::Entry>(row).is_ok_and(|entry| {
                T::plain(&T::log_id_of(&entry)) == id
                    && K::encode(&entry).is_ok_and(|again| again == row)
            })
        };
        let mut samples = K::ENCODING.into_iter().flat_map(|encoding| sample_rows(encoding, id));
        Program {
            name: K::NAME,
            encoding: K::ENCODING,
            codec: samples.find(|(_, row)| fits(row)).map_or(ValueCodec::Raw, |(codec, _)| codec),
            entry: |row| match K::decode(row) {
                Ok(entry) => Ok(T::plain(&T::log_id_of(&entry))),
                Err(error) => Err(error.to_string()),
            },
            vote: |bytes| {
                let term = unwrapped::<T::Vote, K>(bytes)?.0.as_ref().map(T::term_of);
                Ok(HardState { term, ..HardState::default() })
            },
            purged: |bytes| Ok(unwrapped::<T::LogId, K>(bytes)?.0.as_ref().map(T::plain)),
        }
    }

    fn encode(&self, value: &impl Serialize) -> Result<Vec<u8>, Error> {
        K::encode(value).map_err(|why| {
            self.group.codec_error(&format!("cannot encode a value in {}: {why}", K::NAME))
        })
    }

    /// Encodes a record in the form that the program's redb store reads.
    fn encode_record<V: Serialize + DeserializeOwned>(
        &self,
        record: Record,
        value: &V,
    ) -> Result<Vec<u8>, Error> {
        let (layout, state) = (self.group.layout(), self.group.state());
        let is_wrapped = layout.wraps(&state, record).unwrap_or_else(|| {
            let stored = layout.whole_record(&state, record).map(unwrapped::<V, K>);
            matches!(stored, Some(Ok((_, true))))
        });
        if is_wrapped { self.encode(&Some(value)) } else { self.encode(value) }
    }

    fn decode_record<V: DeserializeOwned>(
        &self,
        bytes: Option<Vec<u8>>,
    ) -> Result<Option<V>, Error> {
        let decoded = bytes.as_deref().map(unwrapped::<V, K>).transpose();
        let decoded = decoded
            .map_err(|why| self.group.codec_error(&format!("a record does not decode: {why}")))?;
        Ok(decoded.and_then(|(value, _)| value))
    }

    /// Does work that may wait for the disk on another thread.
    async fn off_runtime<R: Send + 'static>(
        &self,
        work: impl FnOnce(&Group) -> R + Send + 'static,
    ) -> R {
        let group = self.group.clone();
        unblock(move || work(&group)).await
    }

    async fn submit(&self, batch: Batch) -> Result<Ticket, Error> {
        match self.group.engine().try_submit(batch)? {
            Ok(ticket) => Ok(ticket),
            Err(batch) => Ok(self.off_runtime(|group| group.engine().submit(batch)).await?),
        }
    }

    /// The entries of `range` that the log has. If `is_limited`, only the first of them, if they are
    /// large.
    pub(crate) async fn entries(
        &self,
        range: Option<IndexRange>,
        is_limited: bool,
    ) -> Result<Vec<T::Entry>, Error> {
        let Some(range) = range else { return Ok(Vec::new()) };
        let entries = match self.group.engine().entries_in_memory(self.group.number(), range) {
            Some(entries) => entries,
            None => {
                let bytes_max = if is_limited { LIMITED_READ_BYTES } else { usize::MAX };
                self.off_runtime(move |group| read_from_disk(group, range, bytes_max)).await?
            }
        };
        let decode = |entry: &Entry| {
            K::decode(&self.group.row(entry)?).map_err(|why| {
                self.group.codec_error(&format!(
                    "entry {} does not decode in {}: {why}",
                    entry.index,
                    K::NAME
                ))
            })
        };
        entries.iter().map(decode).collect()
    }

    async fn log_id_at(&self, index: Option<LogIndex>) -> Result<Option<T::LogId>, Error> {
        Ok(self.entries(index.map(IndexRange::single), false).await?.first().map(T::log_id_of))
    }

    pub(crate) async fn last_purged(&self) -> Result<Option<T::LogId>, Error> {
        let bytes = self.off_runtime(|group| group.record(Record::Purged)).await?;
        self.decode_record(bytes)
    }

    /// The last purged entry, and the last entry.
    pub(crate) async fn ends(&self) -> Result<(Option<T::LogId>, Option<T::LogId>), Error> {
        let purged = self.last_purged().await?;
        let last = self.log_id_at(self.group.state().bounds.map(IndexRange::last)).await?;
        Ok((purged.clone(), last.or(purged)))
    }

    pub(crate) fn vote(&self) -> Result<Option<T::Vote>, Error> {
        self.decode_record(self.group.record(Record::Vote)?)
    }

    pub(crate) async fn save_vote(&self, vote: &T::Vote) -> Result<(), Error> {
        let (mut batch, bytes) = (Batch::new(), self.encode_record(Record::Vote, vote)?);
        let hard = self.group.layout().codec().hard_state(&bytes).flatten();
        let term_only = || HardState { term: Some(T::term_of(vote)), ..HardState::default() };
        self.group.set_vote(&mut batch, hard.unwrap_or_else(term_only), &bytes)?;
        let durable = self.submit(batch).await?.reaching(Ack::Durable);
        Ok(durable.await?)
    }

    /// The log stores only the index. The rest of the id is in the entry at that index.
    pub(crate) async fn committed(&self) -> Result<Option<T::LogId>, Error> {
        let Some(commit) = self.group.state().hard.commit else { return Ok(None) };
        match self.log_id_at(Some(commit)).await? {
            Some(id) => Ok(Some(id)),
            None => self.last_purged().await,
        }
    }

    /// Nobody waits for this write, so it rides on the next sync.
    pub(crate) async fn save_committed(&self, committed: Option<LogId>) -> Result<(), Error> {
        let (group, mut batch) = (&self.group, Batch::new());
        // A snapshot can commit an entry that the log lacks, or has from another leader.
        if committed
            .is_some_and(|id| group.engine().term(group.number(), id.index) != Some(id.term))
        {
            return Ok(());
        }
        group.set_commit(&mut batch, committed.map(|id| id.index))?;
        self.submit(batch).await.map(drop)
    }

    /// The entries can be read when this returns, and `done` is called once they are durable.
    pub(crate) async fn append(
        &self,
        entries: impl IntoIterator<Item = T::Entry>,
        done: impl FnOnce(io::Result<()>) + Send + 'static,
    ) -> Result<(), Error> {
        let (group, mut batch) = (&self.group, Batch::new());
        let purged = group.engine().state(group.number()).and_then(|state| state.compacted);
        let mut stored = Vec::new();
        for entry in entries {
            let id = T::plain(&T::log_id_of(&entry));
            // A leader may send entries again that a snapshot has replaced here.
            if purged.is_none_or(|purged| id.index > purged.index) {
                stored.push(group.layout().entry(id, self.encode(&entry)?));
            }
        }
        batch.append(group.number(), &stored)?;
        // An empty batch is submitted too, so that callbacks run in the order of the appends.
        let ticket = self.submit(batch).await?;
        ticket.when(group.append_mark(), move |result| done(result.map_err(io::Error::other)));
        Ok(())
    }

    /// Needs no sync of its own: the log keeps its order, so a later write makes this one durable.
    pub(crate) async fn truncate(&self, first: u64) -> Result<(), Error> {
        let mut batch = Batch::new();
        self.group.truncate(&mut batch, LogIndex(first));
        self.submit(batch).await.map(drop)
    }

    pub(crate) async fn purge(&self, last: &T::LogId) -> Result<(), Error> {
        let mut batch = Batch::new();
        self.group.purge(&mut batch, T::plain(last), &self.encode_record(Record::Purged, last)?)?;
        self.submit(batch).await?;
        self.off_runtime(|group| group.engine().purge()).await?;
        Ok(())
    }
}

/// Defines the `LogStore` of one release of openraft, without the traits of openraft.
macro_rules! log_store {
    ($types:ident) => {
        /// The log of one Raft group, with the types `C` in the codec `K`. Clones share the group.
        pub struct LogStore<C, K>(Store<$types<C>, K>);

        impl<C: RaftTypeConfig, K: Codec> LogStore<C, K> {
            /// Opens the log in the directory `path`, or creates it.
            ///
            /// # Errors
            /// As [`Builder::open`].
            pub async fn open(path: impl Into<std::path::PathBuf>) -> Result<Self, Error> {
                Self::builder(path).open().await
            }

            /// Opens the log in the directory `path` with an import, with many groups, or with other
            /// options.
            pub fn builder(path: impl Into<std::path::PathBuf>) -> Builder<Self> {
                Builder::new(path)
            }

            /// Syncs, their time, entries, queue and segments of the whole log, for monitoring.
            pub fn counters(&self) -> crate::Counters {
                self.0.group.engine().counters()
            }
        }

        impl<C, K> Clone for LogStore<C, K> {
            fn clone(&self) -> Self {
                Self::from(self.0.group.clone())
            }
        }

        impl<C, K> std::fmt::Debug for LogStore<C, K> {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.debug_struct("LogStore").finish_non_exhaustive()
            }
        }

        impl<C, K> From<raftlog_embed::Group> for LogStore<C, K> {
            fn from(group: raftlog_embed::Group) -> Self {
                LogStore(Store::from(group))
            }
        }

        impl<C: RaftTypeConfig, K: Codec> raftlog_embed::Adapter for LogStore<C, K> {
            type Outcome<T: Send + 'static> = blocking::Task<Result<T, Error>>;

            fn program() -> raftlog_embed::Program {
                Store::<$types<C>, K>::program()
            }

            fn run<T: Send + 'static>(
                work: impl FnOnce() -> Result<T, Error> + Send + 'static,
            ) -> Self::Outcome<T> {
                blocking::unblock(work)
            }
        }
    };
}

pub(crate) use log_store;
