//! Runs the storage test suite of openraft 0.9 in every codec. The suite also needs a state machine,
//! which is kept in memory here.

use std::collections::BTreeMap;
use std::io::Cursor;
use std::marker::PhantomData;
use std::sync::{Arc, Mutex, MutexGuard};

use openraft9::storage::RaftStateMachine;
use openraft9::testing::{StoreBuilder, Suite};
use openraft9::{
    BasicNode, Entry, EntryPayload, LogId, OptionalSend, RaftSnapshotBuilder, Snapshot,
    SnapshotMeta, StorageError, StorageIOError, StoredMembership,
};
use raftlog_openraft::{
    Bincode, Bincode2, Codec, CodecError, Json, LogStore, Msgpack, MsgpackNamed, Postcard,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

openraft9::declare_raft_types!(Types: D = String, R = String);

type Failure = StorageError<u64>;

/// The state of the state machine. A snapshot contains it as JSON.
#[derive(Clone, Default, Serialize, Deserialize)]
struct State {
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, BasicNode>,
    values: BTreeMap<u64, String>,
}

#[derive(Default)]
struct Content {
    state: State,
    snapshot: Option<(SnapshotMeta<u64, BasicNode>, Vec<u8>)>,
}

#[derive(Clone, Default)]
struct StateMachine(Arc<Mutex<Content>>);

impl StateMachine {
    fn lock(&self) -> MutexGuard<'_, Content> {
        self.0.lock().expect("not poisoned")
    }
}

fn snapshot(meta: SnapshotMeta<u64, BasicNode>, bytes: Vec<u8>) -> Snapshot<Types> {
    Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) }
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Types>, Failure> {
        let mut content = self.lock();
        let bytes = serde_json::to_vec(&content.state)
            .map_err(|error| StorageIOError::read_state_machine(&error))?;
        let meta = SnapshotMeta {
            last_log_id: content.state.applied,
            last_membership: content.state.membership.clone(),
            snapshot_id: format!("{:?}", content.state.applied),
        };
        content.snapshot = Some((meta.clone(), bytes.clone()));
        Ok(snapshot(meta, bytes))
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotBuilder = StateMachine;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<LogId<u64>>, StoredMembership<u64, BasicNode>), Failure> {
        let content = self.lock();
        Ok((content.state.applied, content.state.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<String>, Failure>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut content = self.lock();
        let mut answers = Vec::new();
        for entry in entries {
            content.state.applied = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(value) => {
                    content.state.values.insert(entry.log_id.index, value);
                }
                EntryPayload::Membership(membership) => {
                    content.state.membership =
                        StoredMembership::new(Some(entry.log_id), membership);
                }
            }
            answers.push(String::new());
        }
        Ok(answers)
    }

    async fn get_snapshot_builder(&mut self) -> StateMachine {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, Failure> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u64, BasicNode>,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), Failure> {
        let bytes = snapshot.into_inner();
        let state = serde_json::from_slice(&bytes)
            .map_err(|error| StorageIOError::read_snapshot(None, &error))?;
        *self.lock() = Content { state, snapshot: Some((meta.clone(), bytes)) };
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Types>>, Failure> {
        let content = self.lock();
        Ok(content.snapshot.clone().map(|(meta, bytes)| snapshot(meta, bytes)))
    }
}

/// A codec that raftlog cannot read: JSON behind a version byte.
struct Versioned;

impl Codec for Versioned {
    const NAME: &'static str = "versioned";

    fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
        Ok([&[7][..], &Json::encode(value)?].concat())
    }

    fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
        Json::decode(bytes.strip_prefix(&[7]).ok_or("another version")?)
    }
}

struct Builder<K>(PhantomData<fn() -> K>);

impl<K: Codec> StoreBuilder<Types, LogStore<Types, K>, StateMachine, tempfile::TempDir>
    for Builder<K>
{
    async fn build(
        &self,
    ) -> Result<(tempfile::TempDir, LogStore<Types, K>, StateMachine), Failure> {
        let dir = tempfile::tempdir().expect("a directory");
        let builder = LogStore::builder(dir.path().join("log"));
        let store = builder.options(|options| options.segment_bytes = Some(64 << 10)).open().await;
        Ok((dir, store.expect("opens"), StateMachine::default()))
    }
}

macro_rules! passes_in {
    ($($name:ident $codec:ty),*) => {$(
        #[test]
        fn $name() {
            Suite::test_all(Builder::<$codec>(PhantomData)).expect("passes");
        }
    )*};
}

passes_in!(json Json, postcard Postcard, msgpack Msgpack, msgpack_with_names MsgpackNamed, bincode_1 Bincode, bincode_2 Bincode2, own_codec Versioned);
