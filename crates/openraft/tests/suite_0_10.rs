//! Runs the storage test suite of openraft 0.10, with both of its leader ids. The suite also needs a
//! state machine, which is kept in memory here.

use std::io::{self, Cursor};
use std::marker::PhantomData;
use std::sync::{Arc, Mutex, MutexGuard};

use futures_util::{Stream, TryStreamExt};
use openraft::entry::RaftEntry;
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::type_config::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft::{OptionalSend, RaftSnapshotBuilder, RaftTypeConfig, StorageError};
use raftlog_openraft::v0_10::LogStore;
use raftlog_openraft::{Bincode2, Codec, Json, Postcard};

openraft::declare_raft_types!(ManyLeaders: R = ());
openraft::declare_raft_types!(OneLeader: R = (), LeaderId = openraft::impls::leader_id_std::LeaderId<u64, u64>);

type Data = Cursor<Vec<u8>>;

/// What was applied, and the newest snapshot. The suite applies no commands that it reads again.
type Content<C> = (SnapshotMetaOf<C>, Option<SnapshotMetaOf<C>>);

#[derive(Clone)]
struct StateMachine<C: RaftTypeConfig>(Arc<Mutex<Content<C>>>);

impl<C: RaftTypeConfig> StateMachine<C> {
    fn lock(&self) -> MutexGuard<'_, Content<C>> {
        self.0.lock().expect("not poisoned")
    }
}

fn snapshot<C: RaftTypeConfig>(meta: SnapshotMetaOf<C>) -> SnapshotOf<C, Data> {
    SnapshotOf::<C, Data> { meta, snapshot: Data::default() }
}

impl<C: RaftTypeConfig<R = ()>> RaftSnapshotBuilder<C> for StateMachine<C> {
    type SnapshotData = Data;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<C, Data>> {
        let mut content = self.lock();
        content.1 = Some(content.0.clone());
        Ok(snapshot::<C>(content.0.clone()))
    }
}

impl<C: RaftTypeConfig<R = ()>> RaftStateMachine<C> for StateMachine<C> {
    type SnapshotData = Data;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<C>>, StoredMembershipOf<C>)> {
        let applied = self.lock().0.clone();
        Ok((applied.last_log_id, applied.last_membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<C>>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let applied = &mut self.lock().0;
            applied.last_log_id = Some(entry.log_id());
            if let Some(members) = entry.get_membership() {
                applied.last_membership =
                    StoredMembershipOf::<C>::new(Some(entry.log_id()), members);
            }
            responder.into_iter().for_each(|responder| responder.send(()));
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<C>, _: Data) -> io::Result<()> {
        *self.lock() = (meta.clone(), Some(meta.clone()));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<C, Data>>> {
        Ok(self.lock().1.clone().map(snapshot::<C>))
    }
}

struct Builder<K>(PhantomData<fn() -> K>);

impl<C, K> StoreBuilder<C, LogStore<C, K>, StateMachine<C>, tempfile::TempDir> for Builder<K>
where
    C: RaftTypeConfig<R = ()>,
    K: Codec,
    SnapshotMetaOf<C>: Default,
{
    async fn build(
        &self,
    ) -> Result<(tempfile::TempDir, LogStore<C, K>, StateMachine<C>), StorageError<C>> {
        let dir = tempfile::tempdir().expect("a directory");
        let builder = LogStore::builder(dir.path().join("log"));
        let store = builder.options(|options| options.segment_bytes = Some(64 << 10)).open().await;
        Ok((dir, store.expect("opens"), StateMachine(Arc::default())))
    }
}

#[tokio::test]
async fn many_leaders_a_term_in_postcard() {
    Suite::<ManyLeaders, _, _, _, _>::test_all(Builder::<Postcard>(PhantomData))
        .await
        .expect("passes");
}

#[tokio::test]
async fn one_leader_a_term_in_json() {
    Suite::<OneLeader, _, _, _, _>::test_all(Builder::<Json>(PhantomData)).await.expect("passes");
}

#[tokio::test]
async fn one_leader_a_term_in_bincode_2() {
    Suite::<OneLeader, _, _, _, _>::test_all(Builder::<Bincode2>(PhantomData))
        .await
        .expect("passes");
}
