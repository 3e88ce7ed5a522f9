//! The log store for openraft 0.10.

use std::fmt::{Debug, Display};
use std::io;
use std::marker::PhantomData;
use std::ops::{Range, RangeBounds};
use std::path::PathBuf;

use openraft::entry::RaftEntry;
#[allow(unused_imports, reason = "earlier alphas have `get_membership` there")]
use openraft::entry::RaftPayload;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use openraft::type_config::alias::{EntryOf, LogIdOf, VoteOf};
use openraft::vote::{RaftLeaderId, RaftTerm, RaftVote};
use openraft::{OptionalSend, RaftLogReader, RaftTypeConfig};
use serde::{Deserialize, Serialize};

use crate::catch_up::{Calls, Ends};
use crate::store::{Store, log_store};
use crate::switch::switch;
use crate::types::{Types, node_id_text};
use crate::{Builder, Codec, Error};
use raftlog_fastlog::Ticket;
use raftlog_fastlog::policy::Ack;
use raftlog_model::{GroupId, IndexRange, LogId, LogIndex, Term};

/// This release of openraft with the program's type configuration `C`, for the shared code.
struct Release<C>(PhantomData<C>);

/// The term in a leader id. A program may define its own leader ids, and the one in a log id has no
/// method for its term. It is the id itself or its field `term`; any other id counts as term 0.
fn term_in(leader: &impl Serialize) -> Term {
    #[derive(Deserialize)]
    struct Leader {
        term: u64,
    }
    // JSON text is used because, unlike `serde_json::Value`, it holds numbers of any width.
    let json = serde_json::to_vec(leader).unwrap_or_default();
    let in_field = serde_json::from_slice(&json).map(|Leader { term }| term);
    Term(in_field.or_else(|_| serde_json::from_slice(&json)).unwrap_or_default())
}

/// The node that a vote is for. Early alphas return it in an `Option`.
fn node_of<C: RaftTypeConfig>(vote: &VoteOf<C>) -> Option<&C::NodeId> {
    vote.leader_id().node_id().into()
}

/// The callback of an append. The engine calls it from its own thread, unless the feature
/// `single-threaded` of openraft forbids that. The callback is then not `Send`, so the inherent
/// method `send` does not apply, and the same call resolves to [`OnThisThread::send`].
struct Confirmation<F>(F);

trait Callback {
    fn call(self, result: Result<(), raftlog_fastlog::Error>);
}

impl<C: RaftTypeConfig> Callback for IOFlushed<C> {
    fn call(self, result: Result<(), raftlog_fastlog::Error>) {
        self.io_completed(result.map_err(io::Error::other));
    }
}

#[allow(dead_code, reason = "openraft's features decide which of the two is used")]
impl<F: Callback + Send + 'static> Confirmation<F> {
    async fn send(self, ticket: Ticket, mark: Ack) {
        ticket.when(mark, |result| self.0.call(result));
    }
}

#[allow(dead_code, reason = "openraft's features decide which of the two is used")]
trait OnThisThread {
    async fn send(self, ticket: Ticket, mark: Ack);
}

impl<F: Callback> OnThisThread for Confirmation<F> {
    async fn send(self, ticket: Ticket, mark: Ack) {
        self.0.call(ticket.reaching(mark).await);
    }
}

impl<C: RaftTypeConfig> Types for Release<C> {
    type Entry = EntryOf<C>;
    type Vote = VoteOf<C>;
    type LogId = LogIdOf<C>;

    const APPENDS_BEFORE_SENDING: bool = false;

    /// From 0.10.2 on, openraft holds an election, and a follower needs its granted vote to keep the leader's
    /// lease.
    ///
    /// That release also removed `RaftVote::to_owned_vote`, which identifies it at compile time. If the
    /// method exists, the call below returns a vote. Otherwise it resolves to `Removed`, and returns `()`.
    fn lets_leader_resume() -> bool {
        #[allow(dead_code, reason = "only used where openraft lacks the method")]
        trait Removed {
            fn to_owned_vote(&self) {}
        }
        impl<V> Removed for &V {}
        fn returns_value<V, R>(_: fn(&V) -> R) -> bool {
            size_of::<R>() > 0
        }
        returns_value(|vote: &VoteOf<C>| vote.to_owned_vote())
    }

    fn log_id_of(entry: &EntryOf<C>) -> LogIdOf<C> {
        entry.log_id()
    }

    fn members_in_json(entry: &EntryOf<C>) -> Option<serde_json::Result<String>> {
        entry.get_membership().map(|members| serde_json::to_string(&members))
    }

    fn is_membership(entry: &EntryOf<C>) -> bool {
        entry.get_membership().is_some()
    }

    fn index_of(id: &LogIdOf<C>) -> LogIndex {
        LogIndex(id.index())
    }

    fn plain(id: &LogIdOf<C>) -> LogId {
        LogId { index: LogIndex(id.index()), term: term_in(id.committed_leader_id()) }
    }

    fn leader_of(id: &LogIdOf<C>) -> &(impl Serialize + PartialEq) {
        id.committed_leader_id()
    }

    fn term_of(vote: &VoteOf<C>) -> Term {
        Term(vote.leader_id().term().as_u64().unwrap_or_default())
    }

    fn candidate_of(vote: &VoteOf<C>) -> Option<String> {
        node_id_text(node_of::<C>(vote)?)
    }

    fn without_grant(vote: &VoteOf<C>) -> Option<VoteOf<C>> {
        let may_resume = vote.is_committed() && Self::lets_leader_resume();
        if !may_resume {
            return None;
        }
        Some(VoteOf::<C>::from_leader_id(vote.leader_id().clone(), false))
    }

    fn in_next_term(vote: &VoteOf<C>) -> Option<VoteOf<C>> {
        let next = C::LeaderId::new(vote.leader_id().term().next(), node_of::<C>(vote)?.clone());
        Some(VoteOf::<C>::from_leader_id(next, false))
    }
}

log_store!(Release, openraft::Config, VoteOf<C>);
switch!(Release, LogIdOf<C>);

impl<C: RaftTypeConfig, K: Codec> RaftLogReader<C> for LogStore<C, K> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<C>>> {
        self.0.entries(IndexRange::of_bounds(&range), false).await.map_err(io::Error::other)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> io::Result<Vec<EntryOf<C>>> {
        self.0.entries(IndexRange::of_bounds(&(start..end)), true).await.map_err(io::Error::other)
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<C>>> {
        self.0.vote().map_err(io::Error::other)
    }
}

impl<C: RaftTypeConfig, K: Codec> RaftLogStorage<C> for LogStore<C, K> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<C>> {
        let (last_purged_log_id, last_log_id) = self.0.ends().await.map_err(io::Error::other)?;
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<C>) -> io::Result<()> {
        self.0.save_vote(vote).await.map_err(io::Error::other)
    }

    async fn save_committed(&mut self, committed: Option<LogIdOf<C>>) -> io::Result<()> {
        self.0.save_committed(committed).await.map_err(io::Error::other)
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<C>>> {
        self.0.committed().map_err(io::Error::other)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<C>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<C>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let ticket = self.0.append(entries).await.map_err(io::Error::other)?;
        Confirmation(callback).send(ticket, self.0.group.append_mark()).await;
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<C>>) -> io::Result<()> {
        let first = last.map_or(0, |last| last.index().saturating_add(1));
        self.0.truncate(first).await.map_err(io::Error::other)
    }

    async fn purge(&mut self, last: LogIdOf<C>) -> io::Result<()> {
        self.0.purge(&last).await.map_err(io::Error::other)
    }
}

fn text(error: impl Display) -> String {
    error.to_string()
}

impl<C: RaftTypeConfig, S: RaftLogStorage<C>> Calls<S> for Release<C> {
    async fn vote(store: &mut S) -> Result<Option<Self::Vote>, String> {
        store.get_log_reader().await.read_vote().await.map_err(text)
    }

    async fn committed(store: &mut S) -> Result<Option<Self::LogId>, String> {
        store.read_committed().await.map_err(text)
    }

    async fn ends(store: &mut S) -> Result<Ends<Self>, String> {
        let state = store.get_log_state().await.map_err(text)?;
        Ok((state.last_purged_log_id, state.last_log_id))
    }

    async fn entries(store: &mut S, range: Range<u64>) -> Result<Vec<EntryOf<C>>, String> {
        store.get_log_reader().await.try_get_log_entries(range).await.map_err(text)
    }

    async fn save_vote(store: &mut S, vote: &Self::Vote) -> Result<(), String> {
        store.save_vote(vote).await.map_err(text)
    }

    async fn save_committed(store: &mut S, committed: Self::LogId) -> Result<(), String> {
        store.save_committed(Some(committed)).await.map_err(text)
    }

    async fn append(store: &mut S, entries: Vec<EntryOf<C>>) -> Result<(), String> {
        store.blocking_append(entries).await.map_err(text)
    }

    async fn truncate(
        store: &mut S,
        kept: Option<Self::LogId>,
        _: Self::LogId,
    ) -> Result<(), String> {
        store.truncate_after(kept).await.map_err(text)
    }

    async fn purge(store: &mut S, last: Self::LogId) -> Result<(), String> {
        store.purge(last).await.map_err(text)
    }
}
