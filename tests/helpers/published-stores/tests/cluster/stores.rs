//! The published stores. Each keeps its log and its state machine in one database.
#![allow(deprecated, reason = "both implement `RaftStorage`")]

use std::io::{self, Cursor};
use std::path::PathBuf;
use std::sync::Arc;

use openraft::impls::OneshotResponder;
use openraft::storage::RaftStorage;
use openraft::{BasicNode, RaftTypeConfig, TokioRuntime};
use openraft_rocksstore::{RocksRequest, RocksStore};
use openraft_sledstore::{ExampleRequest, SledStore};

/// What the types of both stores have in common.
pub trait Types:
    RaftTypeConfig<
        NodeId = u64,
        Node = BasicNode,
        SnapshotData = Cursor<Vec<u8>>,
        AsyncRuntime = TokioRuntime,
        Responder = OneshotResponder<Self>,
    >
{
}

impl Types for openraft_rocksstore::TypeConfig {}
impl Types for openraft_sledstore::TypeConfig {}

pub trait Store: RaftStorage<Self::Types> + Clone {
    type Types: Types;

    async fn open(path: PathBuf) -> io::Result<Self>;
    fn set(key: String, value: String) -> <Self::Types as RaftTypeConfig>::D;
    async fn get(&self, key: &str) -> Option<String>;
    /// Whether no task of a node still holds the store.
    fn is_last_handle(&self) -> bool;
}

pub type Rocks = Arc<RocksStore>;

impl Store for Rocks {
    type Types = openraft_rocksstore::TypeConfig;

    async fn open(path: PathBuf) -> io::Result<Self> {
        // This store panics if it cannot be opened.
        Ok(tokio::spawn(RocksStore::new(path)).await?)
    }

    fn set(key: String, value: String) -> RocksRequest {
        RocksRequest::Set { key, value }
    }

    async fn get(&self, key: &str) -> Option<String> {
        self.state_machine.read().await.get(key).unwrap()
    }

    fn is_last_handle(&self) -> bool {
        Arc::strong_count(self) == 1
    }
}

pub type Sled = Arc<SledStore>;

impl Store for Sled {
    type Types = openraft_sledstore::TypeConfig;

    async fn open(path: PathBuf) -> io::Result<Self> {
        Ok(SledStore::new(Arc::new(sled::open(path)?)).await)
    }

    fn set(key: String, value: String) -> ExampleRequest {
        ExampleRequest::Set { key, value }
    }

    async fn get(&self, key: &str) -> Option<String> {
        self.state_machine.read().await.get(key).unwrap()
    }

    fn is_last_handle(&self) -> bool {
        Arc::strong_count(self) == 1
    }
}
