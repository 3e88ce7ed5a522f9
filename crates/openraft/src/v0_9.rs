//! The log store for openraft 0.9.

use std::fmt::{Debug, Display};
use std::marker::PhantomData;
use std::ops::{Range, RangeBounds};
use std::path::PathBuf;

use openraft9::entry::RaftPayload;
use openraft9::storage::{
    LogFlushed, LogState, RaftLogStorage, RaftLogStorageExt, RaftStateMachine,
};
use openraft9::{
    LogId, OptionalSend, RaftLogId, RaftLogReader, RaftTypeConfig, StorageError, StorageIOError,
    Vote,
};

use crate::catch_up::{Calls, Ends};
use crate::store::{Store, log_store};
use crate::switch::switch;
use crate::types::{Types, node_id_text};
use crate::{Builder, Codec, Error};
use raftlog_model::{GroupId, IndexRange, LogIndex, Term};

pub use crate::adaptor::Adaptor;

/// This release of openraft with the program's type configuration `C`, for the shared code.
struct Release<C>(PhantomData<C>);

impl<C: RaftTypeConfig> Types for Release<C> {
    type Entry = C::Entry;
    type Vote = Vote<C::NodeId>;
    type LogId = LogId<C::NodeId>;

    const APPENDS_BEFORE_SENDING: bool = true;

    fn lets_leader_resume() -> bool {
        true
    }

    fn log_id_of(entry: &C::Entry) -> Self::LogId {
        entry.get_log_id().clone()
    }

    fn members_in_json(entry: &C::Entry) -> Option<serde_json::Result<String>> {
        entry.get_membership().map(|members| serde_json::to_string(&members))
    }

    fn is_membership(entry: &C::Entry) -> bool {
        entry.get_membership().is_some()
    }

    fn index_of(id: &Self::LogId) -> LogIndex {
        LogIndex(id.index)
    }

    fn plain(id: &Self::LogId) -> raftlog_model::LogId {
        raftlog_model::LogId { index: LogIndex(id.index), term: Term(id.leader_id.term) }
    }

    fn leader_of(id: &Self::LogId) -> &(impl serde::Serialize + PartialEq) {
        &id.leader_id
    }

    fn term_of(vote: &Self::Vote) -> Term {
        Term(vote.leader_id.term)
    }

    fn candidate_of(vote: &Self::Vote) -> Option<String> {
        node_id_text(&vote.leader_id.voted_for()?)
    }

    fn without_grant(vote: &Self::Vote) -> Option<Self::Vote> {
        if !vote.committed {
            return None;
        }
        Some(Vote { committed: false, ..vote.clone() })
    }

    fn in_next_term(vote: &Self::Vote) -> Option<Self::Vote> {
        let mut next = Vote { committed: false, ..vote.clone() };
        next.leader_id.term = vote.leader_id.term.checked_add(1)?;
        Some(next)
    }
}

log_store!(Release, openraft9::Config, Vote<C::NodeId>);
switch!(Release, LogId<C::NodeId>);

pub(crate) type Outcome<C, T> = Result<T, StorageError<<C as RaftTypeConfig>::NodeId>>;

impl<C: RaftTypeConfig, K: Codec> RaftLogReader<C> for LogStore<C, K> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Outcome<C, Vec<C::Entry>> {
        let entries = self.0.entries(IndexRange::of_bounds(&range), false).await;
        Ok(entries.map_err(|error| StorageIOError::read_logs(&error))?)
    }
}

impl<C: RaftTypeConfig, K: Codec> RaftLogStorage<C> for LogStore<C, K> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Outcome<C, LogState<C>> {
        let (last_purged_log_id, last_log_id) =
            self.0.ends().await.map_err(|error| StorageIOError::read_logs(&error))?;
        Ok(LogState { last_purged_log_id, last_log_id })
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
        let saved = self.0.save_committed(committed).await;
        Ok(saved.map_err(|error| StorageIOError::write(&error))?)
    }

    async fn read_committed(&mut self) -> Outcome<C, Option<LogId<C::NodeId>>> {
        Ok(self.0.committed().map_err(|error| StorageIOError::read(&error))?)
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<C>) -> Outcome<C, ()>
    where
        I: IntoIterator<Item = C::Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        // This release waits for the callback before it does anything else. Waiting here instead keeps
        // the callback on its thread, as the feature `singlethreaded` demands.
        let appended = self.0.append(entries).await;
        appended.map(drop).map_err(|error| StorageIOError::write_logs(&error))?;
        callback.log_io_completed(Ok(()));
        Ok(())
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

fn text(error: impl Display) -> String {
    error.to_string()
}

impl<C: RaftTypeConfig, S: RaftLogStorage<C>> Calls<S> for Release<C> {
    async fn vote(store: &mut S) -> Result<Option<Self::Vote>, String> {
        store.read_vote().await.map_err(text)
    }

    async fn committed(store: &mut S) -> Result<Option<Self::LogId>, String> {
        store.read_committed().await.map_err(text)
    }

    async fn ends(store: &mut S) -> Result<Ends<Self>, String> {
        let state = store.get_log_state().await.map_err(text)?;
        Ok((state.last_purged_log_id, state.last_log_id))
    }

    async fn entries(store: &mut S, range: Range<u64>) -> Result<Vec<C::Entry>, String> {
        store.get_log_reader().await.try_get_log_entries(range).await.map_err(text)
    }

    async fn save_vote(store: &mut S, vote: &Self::Vote) -> Result<(), String> {
        store.save_vote(vote).await.map_err(text)
    }

    async fn save_committed(store: &mut S, committed: Self::LogId) -> Result<(), String> {
        store.save_committed(Some(committed)).await.map_err(text)
    }

    async fn append(store: &mut S, entries: Vec<C::Entry>) -> Result<(), String> {
        store.blocking_append(entries).await.map_err(text)
    }

    async fn truncate(
        store: &mut S,
        _: Option<Self::LogId>,
        first: Self::LogId,
    ) -> Result<(), String> {
        store.truncate(first).await.map_err(text)
    }

    async fn purge(store: &mut S, last: Self::LogId) -> Result<(), String> {
        store.purge(last).await.map_err(text)
    }
}
