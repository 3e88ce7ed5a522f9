//! The log store for openraft 0.9.

use std::fmt::Debug;
use std::marker::PhantomData;
use std::ops::RangeBounds;

use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{
    LogId, OptionalSend, RaftLogId, RaftLogReader, RaftTypeConfig, StorageError, StorageIOError,
    Vote,
};

use crate::store::{Store, Types, indexes, log_store};
use crate::{Builder, Codec, Error};
use raftlog_model::{LogIndex, Term};

struct Release<C>(PhantomData<C>);

impl<C: RaftTypeConfig> Types for Release<C> {
    type Entry = C::Entry;
    type Vote = Vote<C::NodeId>;
    type LogId = LogId<C::NodeId>;

    fn log_id_of(entry: &C::Entry) -> Self::LogId {
        entry.get_log_id().clone()
    }

    fn plain(id: &Self::LogId) -> raftlog_model::LogId {
        raftlog_model::LogId { index: LogIndex(id.index), term: Term(id.leader_id.term) }
    }

    fn term_of(vote: &Self::Vote) -> Term {
        Term(vote.leader_id.term)
    }
}

log_store!(Release);

type Outcome<C, T> = Result<T, StorageError<<C as RaftTypeConfig>::NodeId>>;

impl<C: RaftTypeConfig, K: Codec> RaftLogReader<C> for LogStore<C, K> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Outcome<C, Vec<C::Entry>> {
        let entries = self.0.entries(indexes(&range), false).await;
        Ok(entries.map_err(|error| StorageIOError::read_logs(&error))?)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Outcome<C, Vec<C::Entry>> {
        let entries = self.0.entries(indexes(&(start..end)), true).await;
        Ok(entries.map_err(|error| StorageIOError::read_logs(&error))?)
    }
}

impl<C: RaftTypeConfig, K: Codec> RaftLogStorage<C> for LogStore<C, K> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Outcome<C, LogState<C>> {
        let ends = self.0.ends().await.map_err(|error| StorageIOError::read_logs(&error))?;
        Ok(LogState { last_purged_log_id: ends.0, last_log_id: ends.1 })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<C::NodeId>) -> Outcome<C, ()> {
        Ok(self.0.save_vote(vote).await.map_err(|error| StorageIOError::write_vote(&error))?)
    }

    async fn read_vote(&mut self) -> Outcome<C, Option<Vote<C::NodeId>>> {
        Ok(self.0.vote().map_err(|error| StorageIOError::read_vote(&error))?)
    }

    async fn save_committed(&mut self, committed: Option<LogId<C::NodeId>>) -> Outcome<C, ()> {
        let saved = self.0.save_committed(committed.as_ref().map(Release::<C>::plain)).await;
        Ok(saved.map_err(|error| StorageIOError::write(&error))?)
    }

    async fn read_committed(&mut self) -> Outcome<C, Option<LogId<C::NodeId>>> {
        Ok(self.0.committed().await.map_err(|error| StorageIOError::read(&error))?)
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<C>) -> Outcome<C, ()>
    where
        I: IntoIterator<Item = C::Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let appended = self.0.append(entries, |result| callback.log_io_completed(result)).await;
        Ok(appended.map_err(|error| StorageIOError::write_logs(&error))?)
    }

    async fn truncate(&mut self, first: LogId<C::NodeId>) -> Outcome<C, ()> {
        Ok(self
            .0
            .truncate(first.index)
            .await
            .map_err(|error| StorageIOError::write_logs(&error))?)
    }

    async fn purge(&mut self, last: LogId<C::NodeId>) -> Outcome<C, ()> {
        Ok(self.0.purge(&last).await.map_err(|error| StorageIOError::write_logs(&error))?)
    }
}
