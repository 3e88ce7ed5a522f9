//! The log store for openraft 0.10.

use std::fmt::Debug;
use std::io;
use std::marker::PhantomData;
use std::ops::RangeBounds;

use openraft10::entry::RaftEntry;
use openraft10::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft10::type_config::alias::{LogIdOf, VoteOf};
use openraft10::vote::RaftVote;
use openraft10::{OptionalSend, RaftLogReader, RaftTypeConfig};
use serde::Serialize;

use crate::store::{Store, Types, indexes, log_store};
use crate::{Builder, Codec, Error};
use raftlog_model::{LogId, LogIndex, Term};

struct Release<C>(PhantomData<C>);

/// The term in a leader id. A program may define its own leader ids, and the one in a log id has no
/// method for its term. It is the id itself or its field `term`; any other id counts as term 0.
fn term_in(leader: &impl Serialize) -> Term {
    let leader = serde_json::to_value(leader).unwrap_or_default();
    Term(leader.get("term").unwrap_or(&leader).as_u64().unwrap_or_default())
}

impl<C: RaftTypeConfig> Types for Release<C> {
    type Entry = C::Entry;
    type Vote = VoteOf<C>;
    type LogId = LogIdOf<C>;

    fn log_id_of(entry: &C::Entry) -> LogIdOf<C> {
        entry.log_id()
    }

    fn plain(id: &LogIdOf<C>) -> LogId {
        LogId { index: LogIndex(id.index()), term: term_in(id.committed_leader_id()) }
    }

    fn term_of(vote: &VoteOf<C>) -> Term {
        term_in(vote.leader_id())
    }
}

log_store!(Release);

impl<C: RaftTypeConfig, K: Codec> RaftLogReader<C> for LogStore<C, K> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<C::Entry>> {
        self.0.entries(indexes(&range), false).await.map_err(io::Error::other)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<C::Entry>> {
        self.0.entries(indexes(&(start..end)), true).await.map_err(io::Error::other)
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
        let committed = committed.as_ref().map(Release::<C>::plain);
        self.0.save_committed(committed).await.map_err(io::Error::other)
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<C>>> {
        self.0.committed().await.map_err(io::Error::other)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<C>) -> io::Result<()>
    where
        I: IntoIterator<Item = C::Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.0
            .append(entries, |result| callback.io_completed(result))
            .await
            .map_err(io::Error::other)
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<C>>) -> io::Result<()> {
        let first = last.map_or(0, |last| last.index().saturating_add(1));
        self.0.truncate(first).await.map_err(io::Error::other)
    }

    async fn purge(&mut self, last: LogIdOf<C>) -> io::Result<()> {
        self.0.purge(&last).await.map_err(io::Error::other)
    }
}
