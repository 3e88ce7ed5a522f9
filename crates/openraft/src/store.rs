//! The log store, apart from the traits of a particular release of openraft.

use std::marker::PhantomData;

use serde::de::DeserializeOwned;

use crate::Codec;
use crate::threads::unblock;
use crate::types::{Types, check_readable, encode, id_value, members_in_json, vote_value};
use raftlog_embed::{Error, Group, Value};
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, Ticket};
use raftlog_model::{Entry, IndexRange, LogId, LogIndex, Term};
use raftlog_store_core::formats::embedded::{PurgedMembership, Record};

/// A read for a follower ends once it has this many bytes.
const LIMITED_READ_BYTES: usize = 16 << 20;
/// Only a new purge or truncation makes a read fail again, so this limit merely rules out an endless loop.
const READ_RETRIES_MAX: u32 = 100;

/// One group of a log, with the types `T` in the codec `K`.
pub(crate) struct Store<T, K> {
    pub(crate) group: Group,
    types: PhantomData<fn() -> (T, K)>,
}

/// The encoded entries of an append.
struct NewRows {
    rows: Vec<(LogId, Vec<u8>)>,
    last: Option<LastEntry>,
}

struct LastEntry {
    index: LogIndex,
    encoded_leader: Vec<u8>,
}

impl<T, K> From<Group> for Store<T, K> {
    fn from(group: Group) -> Store<T, K> {
        Store { group, types: PhantomData }
    }
}

/// Reads the entries of `range` from the disk, until they have `bytes_max` bytes.
pub(crate) fn read_from_disk(
    group: &Group,
    range: IndexRange,
    bytes_max: usize,
) -> Result<Vec<Entry>, Error> {
    let mut retries = 0;
    loop {
        match read_once(group, range, bytes_max) {
            // The group was purged or truncated during the read. openraft expects the entries that are left.
            Err(raftlog_fastlog::Error::Gone { .. }) if retries < READ_RETRIES_MAX => retries += 1,
            result => return Ok(result?),
        }
    }
}

fn read_once(
    group: &Group,
    range: IndexRange,
    bytes_max: usize,
) -> Result<Vec<Entry>, raftlog_fastlog::Error> {
    let mut entries = Vec::new();
    let mut bytes = 0;
    for placed in group.engine().entries(group.number(), range) {
        let entry = placed?.entry;
        bytes += entry.payload_bytes().len();
        entries.push(entry);
        if bytes >= bytes_max {
            break;
        }
    }
    Ok(entries)
}

pub(crate) fn encode_entry<T: Types, K: Codec>(entry: &T::Entry) -> Result<Vec<u8>, String> {
    K::encode(entry).map_err(|why| {
        let index = T::index_of(&T::log_id_of(entry));
        format!("cannot encode entry {index} in {}: {why}", K::NAME)
    })
}

pub(crate) fn decode_entry<T: Types, K: Codec>(
    group: &Group,
    index: LogIndex,
    row: &[u8],
) -> Result<T::Entry, Error> {
    K::decode(row).map_err(|why| {
        group.codec_error(&format!("entry {index} does not decode in {}: {why}", K::NAME))
    })
}

/// Must precede the append of each encoded entry. Refuses a `row` that does not decode to an entry with its
/// own id, and tells the group of a change of members.
pub(crate) fn admit<T: Types, K: Codec>(
    group: &Group,
    index: LogIndex,
    row: &[u8],
    is_own_id: impl FnOnce(&T::LogId) -> bool,
) -> Result<T::Entry, Error> {
    let entry = check_readable::<K, T::Entry>(row, |found| is_own_id(&T::log_id_of(found)))
        .map_err(|why| {
            group.codec_error(&format!("entry {index} was not stored, because {why}"))
        })?;
    if T::is_membership(&entry) {
        group.note_membership(index);
    }
    Ok(entry)
}

impl<T: Types, K: Codec> Store<T, K> {
    fn value<V: DeserializeOwned>(&self, record: Record) -> Result<Option<V>, Error> {
        let Some(value) = self.group.value(record)? else { return Ok(None) };
        match K::decode(&value.bytes) {
            Ok(decoded) => Ok(Some(decoded)),
            Err(why) => Err(self.group.codec_error(&format!("a record does not decode: {why}"))),
        }
    }

    /// Encodes a vote or a log id. Refuses a value that would not decode to itself at the next start.
    fn storable<V: DeserializeOwned + PartialEq>(
        &self,
        value: &V,
        encode: fn(&V) -> Result<Value, String>,
    ) -> Result<Value, Error> {
        let encoded = encode(value).map_err(|why| self.group.codec_error(&why))?;
        check_readable::<K, V>(&encoded.bytes, |found| found == value).map_err(|why| {
            self.group.codec_error(&format!("a vote or a log id was not stored, because {why}"))
        })?;
        Ok(encoded)
    }

    /// Does work that may wait for the disk on another thread.
    pub(crate) async fn off_runtime<R: Send + 'static>(
        &self,
        work: impl FnOnce(&Group) -> R + Send + 'static,
    ) -> R {
        let group = self.group.clone();
        unblock(move || work(&group)).await
    }

    /// Submits `batch` on the calling thread, unless that would have to wait for room in the queue.
    async fn submit(&self, batch: Batch) -> Result<Ticket, Error> {
        match self.group.engine().try_submit(batch)? {
            Ok(ticket) => Ok(ticket),
            Err(batch) => Ok(self.off_runtime(|group| group.engine().submit(batch)).await?),
        }
    }

    /// Submits `batch`, and waits until it has reached `mark`. The node may then act on it.
    async fn write(&self, batch: Batch, mark: Ack) -> Result<Ticket, Error> {
        let ticket = self.submit(batch).await?;
        let mark = self.group.stage_to_await(mark);
        if mark > Ack::Accepted {
            ticket.reaching(mark).await?;
        }
        Ok(ticket)
    }

    /// The entries of `range` that the log has. If `is_limited`, a read from the disk ends after
    /// [`LIMITED_READ_BYTES`].
    pub(crate) async fn entries(
        &self,
        range: Option<IndexRange>,
        is_limited: bool,
    ) -> Result<Vec<T::Entry>, Error> {
        let bytes_max = if is_limited { LIMITED_READ_BYTES } else { usize::MAX };
        let Some(range) = range else { return Ok(Vec::new()) };
        let entries = match self.group.engine().entries_under_lock(self.group.number(), range) {
            Some(entries) => entries,
            None => self.off_runtime(move |group| read_from_disk(group, range, bytes_max)).await?,
        };
        let decode =
            |entry: &Entry| decode_entry::<T, K>(&self.group, entry.index, &self.group.row(entry)?);
        entries.iter().map(decode).collect()
    }

    async fn log_id_at(&self, index: Option<LogIndex>) -> Result<Option<T::LogId>, Error> {
        Ok(self.entries(index.map(IndexRange::single), false).await?.first().map(T::log_id_of))
    }

    /// Whether the log has the entry `id`, and not another one at its index.
    async fn has_entry(&self, id: &T::LogId) -> Result<bool, Error> {
        let index = T::index_of(id);
        if self.group.has_new_entry(index, &self.encoded_leader(id)?) {
            return Ok(true);
        }
        Ok(self.log_id_at(Some(index)).await?.as_ref() == Some(id))
    }

    fn encoded_leader(&self, id: &T::LogId) -> Result<Vec<u8>, Error> {
        encode::<K>(T::leader_of(id)).map_err(|why| self.group.codec_error(&why))
    }

    /// The last purged entry, and the last entry.
    pub(crate) async fn ends(&self) -> Result<(Option<T::LogId>, Option<T::LogId>), Error> {
        let last = self.log_id_at(self.group.bounds().map(IndexRange::last)).await?;
        let purged: Option<T::LogId> = self.value(Record::Purged)?;
        Ok((purged.clone(), last.or(purged)))
    }

    pub(crate) fn vote(&self) -> Result<Option<T::Vote>, Error> {
        self.value(Record::Vote)
    }

    pub(crate) async fn save_vote(&self, vote: &T::Vote) -> Result<(), Error> {
        let mut batch = Batch::new();
        self.add_vote(&mut batch, vote)?;
        self.write(batch, Ack::Durable).await.map(drop)
    }

    pub(crate) fn add_vote(&self, batch: &mut Batch, vote: &T::Vote) -> Result<(), Error> {
        self.group.save_vote(batch, &self.storable(vote, vote_value::<T, K>)?)
    }

    pub(crate) fn committed(&self) -> Result<Option<T::LogId>, Error> {
        self.value(Record::Committed)
    }

    /// openraft applies the entries and answers their clients when this returns. So the index must
    /// have left the process by then, but it rarely needs a sync.
    pub(crate) async fn save_committed(&self, committed: Option<T::LogId>) -> Result<(), Error> {
        let group = &self.group;
        let value = committed.as_ref().map(|id| self.storable(id, id_value::<T, K>)).transpose()?;
        let is_in_log = match &committed {
            Some(id) => self.has_entry(id).await?,
            None => false,
        };
        let mut batch = Batch::new();
        group.save_committed(&mut batch, value, is_in_log)?;
        let mark = group.follow_membership(&mut batch, group.commit_mark())?;
        if !batch.is_empty() {
            self.write(batch, mark).await.map(drop)?;
        }
        Ok(())
    }

    /// The entries can be read and sent when this returns.
    pub(crate) async fn append(
        &self,
        entries: impl IntoIterator<Item = T::Entry>,
    ) -> Result<Ticket, Error> {
        let group = &self.group;
        let NewRows { rows, last } = self.rows_to_append(entries)?;
        let mut batch = Batch::new();
        group.append(&mut batch, rows)?;
        let usual_mark = if T::APPENDS_BEFORE_SENDING {
            group.append_mark()
        } else {
            // This release of openraft sends the entries at once, and learns of the write by its callback.
            Ack::Accepted
        };
        let mark = group.follow_membership(&mut batch, usual_mark)?;
        // An empty batch is submitted too, so that callbacks run in the order of the appends.
        let ticket = self.write(batch, mark).await?;
        if let Some(last) = last {
            group.note_last_entry(last.index, last.encoded_leader);
        }
        Ok(ticket)
    }

    /// Encodes and checks `entries`.
    fn rows_to_append(
        &self,
        entries: impl IntoIterator<Item = T::Entry>,
    ) -> Result<NewRows, Error> {
        let group = &self.group;
        let purged = group.position().compacted;
        let entries = entries.into_iter();
        let mut rows = Vec::with_capacity(entries.size_hint().0);
        let mut previous: Option<(T::LogId, Term)> = None;
        for entry in entries {
            let log_id = T::log_id_of(&entry);
            let index = T::index_of(&log_id);
            // A leader may send entries again that a snapshot has replaced here.
            if purged.is_some_and(|purged| index <= purged.index) {
                continue;
            }
            let term = match &previous {
                Some((id, term)) if T::leader_of(id) == T::leader_of(&log_id) => *term,
                _ => T::plain(&log_id).term,
            };
            let row = encode_entry::<T, K>(&entry).map_err(|why| group.codec_error(&why))?;
            admit::<T, K>(group, index, &row, |found| *found == log_id)?;
            rows.push((LogId { index, term }, row));
            previous = Some((log_id, term));
        }
        let mut last = None;
        if let Some((id, _)) = &previous {
            let encoded_leader = self.encoded_leader(id)?;
            last = Some(LastEntry { index: T::index_of(id), encoded_leader });
        }
        Ok(NewRows { rows, last })
    }

    pub(crate) async fn truncate(&self, first: u64) -> Result<(), Error> {
        let mut batch = Batch::new();
        self.group.truncate(&mut batch, LogIndex(first));
        let mark = self.group.follow_membership(&mut batch, Ack::Written)?;
        self.write(batch, mark).await.map(drop)
    }

    /// Records the `members` of the entry `since`, which are in effect at the entry `applied`.
    pub(crate) async fn record_members(
        &self,
        applied: LogId,
        since: LogId,
        members: serde_json::Result<String>,
    ) -> Result<(), Error> {
        let json = members.map_err(|why| {
            self.group.codec_error(&format!("cannot encode the membership in JSON: {why}"))
        })?;
        let record = PurgedMembership {
            index: since.index.0,
            term: since.term.0,
            json,
            purged: applied.index.0,
        };
        self.off_runtime(|group| group.record_members(record)).await
    }

    pub(crate) async fn purge(&self, last: &T::LogId) -> Result<(), Error> {
        let purge_mark = self.storable(last, id_value::<T, K>)?;
        let index = purge_mark.id.index;
        // If the log lacks that entry, a snapshot was installed, and only the state machine has its membership.
        let is_in_log = self.has_entry(last).await.unwrap_or(false);
        let mut members = None;
        if is_in_log {
            members = self
                .off_runtime(move |group| group.membership_at(index, members_in_json::<T, K>))
                .await;
        }
        let mut batch = Batch::new();
        self.group.save_purged(&mut batch, &purge_mark, members)?;
        let mark = self.group.follow_membership(&mut batch, self.group.append_mark())?;
        self.write(batch, mark).await.map(drop)?;
        self.group.free_space()
    }
}

/// Defines the `LogStore` of one release of openraft, without the traits of openraft.
macro_rules! log_store {
    ($types:ident, $config:ty, $vote:ty) => {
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

            /// Starts openraft on this log: `log.start_raft(Raft::new, id, config, network, machine)`. It
            /// passes the other arguments and a clone of the log to `new_raft`, and returns its result.
            ///
            /// The log thus learns the node's id. Before openraft 0.10.2, a restarted leader must not lead on
            /// without an election, so the log withdraws the grant from its vote. A follower keeps the grant
            /// for its leader, because it could otherwise depose that leader.
            ///
            /// With `enable_elect` or `enable_tick` off, openraft starts no election by itself. The application
            /// must then call `trigger().elect()` for as long as the node knows no leader, even on a sole
            /// voter. One call is not enough, because followers reject votes for one lease. A warning says so.
            pub async fn start_raft<N, M, F: Future>(
                &self,
                new_raft: impl FnOnce(C::NodeId, std::sync::Arc<$config>, N, Self, M) -> F,
                id: C::NodeId,
                config: std::sync::Arc<$config>,
                network: N,
                machine: M,
            ) -> F::Output {
                if let Some(node_id) = crate::types::node_id_text(&id) {
                    let elects = config.enable_elect && config.enable_tick;
                    // If the log has failed, openraft gets that error from its first write.
                    let _ = self.0.off_runtime(move |group| group.start_as(node_id, elects)).await;
                }
                new_raft(id, config, network, self.clone(), machine).await
            }

            /// Gives the log the membership of the state `machine`. Call it at each start, before `start_raft`.
            ///
            /// openraft purges its membership entries, and `raftlog recover` needs the members to plan safely.
            /// The log keeps every membership that it purges, but it has none after a conversion of a purged
            /// log, or after a snapshot from the leader. To cover such a snapshot before the next start, also
            /// make this call at the end of `install_snapshot`. It writes only what the log does not know.
            ///
            /// # Errors
            /// If `applied_state` of the state machine fails, or the log has failed.
            pub async fn record_members(
                &self,
                machine: &mut impl RaftStateMachine<C>,
            ) -> Result<(), Error> {
                let (applied, since, members) = {
                    let (applied, stored) =
                        machine.applied_state().await.map_err(|why| Error::OwnStore {
                            path: self.0.group.path().to_owned(),
                            action: "return the applied state",
                            why: why.to_string(),
                        })?;
                    let (Some(applied), Some(since)) = (&applied, stored.log_id()) else {
                        return Ok(());
                    };
                    let members = serde_json::to_string(stored.membership());
                    ($types::<C>::plain(applied), $types::<C>::plain(since), members)
                };
                self.0.record_members(applied, since, members).await
            }

            /// Creates the group `name` together with its `vote`, as for a replica that returns to this node.
            /// A crash leaves either no group, or the group with its vote.
            ///
            /// # Errors
            /// As [`Groups::create`](crate::Groups::create).
            pub async fn create_with_vote(
                groups: &crate::Groups<Self>,
                name: &str,
                vote: &$vote,
            ) -> Result<Self, Error> {
                // The vote need not be `Send`, so it crosses to the other thread in bytes.
                let encoded = K::encode(vote).map_err(|why| Error::Codec(why.to_string()))?;
                let groups = groups.clone();
                let name = name.to_owned();
                let creating = $crate::threads::unblock(move || {
                    let (store, creation) = groups.submit_create_with(&name, |store, batch| {
                        let vote =
                            K::decode(&encoded).map_err(|why| Error::Codec(why.to_string()))?;
                        store.0.add_vote(batch, &vote)?;
                        Ok(raftlog_fastlog::policy::Ack::Durable)
                    })?;
                    creation.wait()?;
                    Ok(store)
                });
                creating.await
            }

            /// Makes everything that was written durable, at every level.
            ///
            /// # Errors
            /// If a write or the sync fails.
            pub async fn sync(&self) -> Result<(), Error> {
                Ok(self.0.off_runtime(|group| group.engine().sync()).await.map(drop)?)
            }

            /// Closes the log, for all clones too. Call it after `Raft::shutdown`. Dropping the last
            /// clone does the same, but cannot report an error. A log with many groups is only synced:
            /// [`Groups::close`](crate::Groups::close) closes it.
            ///
            /// # Errors
            /// If a write or the sync fails. The next start then recovers the log.
            pub async fn close(self) -> Result<(), Error> {
                let group = self.0.group;
                $crate::threads::unblock(move || group.close()).await
            }

            /// Syncs, their time, entries, queue and segments of the whole log, for monitoring.
            pub fn counters(&self) -> crate::Counters {
                self.0.group.engine().counters()
            }

            /// The error of the last purge, which a thread of the log runs; `None` if it succeeded. Such an error
            /// does not stop the node, but the log grows while it lasts.
            pub fn purge_error(&self) -> Option<Error> {
                self.0.group.engine().purge_error().map(Error::from)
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
            type Outcome<T: Send + 'static> = $crate::threads::Task<Result<T, Error>>;

            fn program() -> raftlog_embed::Program {
                crate::types::program::<$types<C>, K>()
            }

            fn types() -> Option<raftlog_embed::Types> {
                Some(crate::types::types::<$types<C>, K>())
            }

            fn run<T: Send + 'static>(
                work: impl FnOnce() -> Result<T, Error> + Send + 'static,
            ) -> Self::Outcome<T> {
                $crate::threads::unblock(work)
            }
        }
    };
}

pub(crate) use log_store;
