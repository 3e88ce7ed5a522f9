//! Lets a store on the trait `RaftStorage` of openraft 0.9 serve as the old log and as the state machine.
#![allow(deprecated, reason = "the feature `storage-v2` marks `RaftStorage`")]

use std::fmt::Debug;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut, RangeBounds};
use std::sync::Arc;

use openraft9::storage::{LogFlushed, LogState, RaftLogStorage, RaftStateMachine, RaftStorage};
use openraft9::{
    LogId, OptionalSend, RaftLogReader, RaftTypeConfig, Snapshot, SnapshotMeta, StoredMembership,
    Vote,
};
use tokio::sync::RwLock;

use crate::v0_9::Outcome;

/// Takes the place of `openraft9::storage::Adaptor`, which openraft leaves out as soon as any crate
/// implements a log store.
#[derive(Debug)]
pub struct Adaptor<C, S>(Arc<RwLock<S>>, PhantomData<fn() -> C>);

impl<C, S> Clone for Adaptor<C, S> {
    fn clone(&self) -> Self {
        Adaptor(Arc::clone(&self.0), PhantomData)
    }
}

impl<C: RaftTypeConfig, S: RaftStorage<C>> Adaptor<C, S> {
    /// Returns the log and the state machine of `store`. Dropping both drops the store.
    pub fn new(store: S) -> (Self, Self) {
        let log = Adaptor(Arc::new(RwLock::new(store)), PhantomData);
        (log.clone(), log)
    }

    /// The store. The node waits while the result is held.
    pub async fn storage(&self) -> impl Deref<Target = S> {
        self.0.read().await
    }

    /// Like [`Adaptor::storage`], for calls that change the store.
    pub async fn storage_mut(&self) -> impl DerefMut<Target = S> {
        self.0.write().await
    }
}

impl<C: RaftTypeConfig, S: RaftStorage<C>> RaftLogReader<C> for Adaptor<C, S> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Outcome<C, Vec<C::Entry>> {
        self.0.write().await.try_get_log_entries(range).await
    }
}

impl<C: RaftTypeConfig, S: RaftStorage<C>> RaftLogStorage<C> for Adaptor<C, S> {
    type LogReader = S::LogReader;

    async fn get_log_state(&mut self) -> Outcome<C, LogState<C>> {
        self.0.write().await.get_log_state().await
    }

    async fn get_log_reader(&mut self) -> S::LogReader {
        self.0.write().await.get_log_reader().await
    }

    async fn save_vote(&mut self, vote: &Vote<C::NodeId>) -> Outcome<C, ()> {
        self.0.write().await.save_vote(vote).await
    }

    async fn read_vote(&mut self) -> Outcome<C, Option<Vote<C::NodeId>>> {
        self.0.write().await.read_vote().await
    }

    async fn save_committed(&mut self, committed: Option<LogId<C::NodeId>>) -> Outcome<C, ()> {
        self.0.write().await.save_committed(committed).await
    }

    async fn read_committed(&mut self) -> Outcome<C, Option<LogId<C::NodeId>>> {
        self.0.write().await.read_committed().await
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<C>) -> Outcome<C, ()>
    where
        I: IntoIterator<Item = C::Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        // `RaftStorage` has no callback: its entries count as durable when the call returns.
        self.0.write().await.append_to_log(entries).await?;
        callback.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<C::NodeId>) -> Outcome<C, ()> {
        self.0.write().await.delete_conflict_logs_since(first).await
    }

    async fn purge(&mut self, last: LogId<C::NodeId>) -> Outcome<C, ()> {
        self.0.write().await.purge_logs_upto(last).await
    }
}

impl<C: RaftTypeConfig, S: RaftStorage<C>> RaftStateMachine<C> for Adaptor<C, S> {
    type SnapshotBuilder = S::SnapshotBuilder;

    async fn applied_state(
        &mut self,
    ) -> Outcome<C, (Option<LogId<C::NodeId>>, StoredMembership<C::NodeId, C::Node>)> {
        self.0.write().await.last_applied_state().await
    }

    async fn apply<I>(&mut self, entries: I) -> Outcome<C, Vec<C::R>>
    where
        I: IntoIterator<Item = C::Entry> + OptionalSend,
    {
        let entries = Vec::from_iter(entries);
        self.0.write().await.apply_to_state_machine(&entries).await
    }

    async fn get_snapshot_builder(&mut self) -> S::SnapshotBuilder {
        self.0.write().await.get_snapshot_builder().await
    }

    async fn begin_receiving_snapshot(&mut self) -> Outcome<C, Box<C::SnapshotData>> {
        self.0.write().await.begin_receiving_snapshot().await
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<C::NodeId, C::Node>,
        snapshot: Box<C::SnapshotData>,
    ) -> Outcome<C, ()> {
        self.0.write().await.install_snapshot(meta, snapshot).await
    }

    async fn get_current_snapshot(&mut self) -> Outcome<C, Option<Snapshot<C>>> {
        self.0.write().await.get_current_snapshot().await
    }
}
