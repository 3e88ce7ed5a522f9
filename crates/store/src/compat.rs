//! What earlier releases offered: old names, and closed types as views of the open ones. Each module
//! here is re-exported where its names were.

mod decoded_keys;
mod description;
pub(crate) mod open;
pub(crate) mod releases;
pub(crate) mod servers;
pub(crate) mod snapshots;
mod store_view;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, OpeningWatch, StoreError};
use crate::formats::raft_engine::RaftEngineStore;
use crate::formats::raft_wal::RaftWalSalvage;
use crate::formats::rocksdb::{Around, RocksDbStore};
use crate::servers::{Log, Membership, Owner, UNKNOWN_PROGRAM, has_usual_name};
use raftlog_model::{LogIndex, Remedy};
use raftlog_vfs::{Fs, Held};

macro_rules! products {
    ($($name:ident $id:literal)+) => {
        /// The server of a [`Description`](description::Description). This list is closed; [`Owner`]
        /// is the one that grows.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Product {
            $($name,)+
        }

        impl Product {
            pub const ALL: [Product; 21] = [$(Product::$name),+];

            pub fn as_str(self) -> &'static str {
                match self {
                    $(Product::$name => $id,)+
                }
            }
        }
    };
}

products! {
    Dkron "dkron" Nomad "nomad" Consul "consul" Vault "vault" OpenBao "openbao" Etcd "etcd" Tikv "tikv"
    Nacos "nacos" DgraphAlpha "dgraph-alpha" DgraphZero "dgraph-zero" Raftlog "raftlog"
    Hashicorp "hashicorp" Rqlite "rqlite" Weaviate "weaviate" SeaweedFs "seaweedfs" Seata "seata"
    Lxd "lxd" Incus "incus" MicroK8s "microk8s" Dqlite "dqlite" Swarm "swarm"
}

impl Product {
    /// A later server counts as its original, or as any program on its library, if there is such a one.
    pub fn of(server: Owner) -> Option<Product> {
        let same = Product::ALL.into_iter().find(|product| product.as_str() == server.id);
        let on_library = || {
            UNKNOWN_PROGRAM.store(server.log.stores.first()?.format).and(Some(Product::Hashicorp))
        };
        same.or_else(|| server.fork_of.and_then(Product::of)).or_else(on_library)
    }
}

impl From<Product> for Owner {
    fn from(product: Product) -> Owner {
        Owner::with_id(product.as_str()).unwrap_or(UNKNOWN_PROGRAM)
    }
}

pub(crate) mod detect {
    #[doc(hidden)]
    pub use super::Product;
    #[doc(hidden)]
    pub use super::description::{Description, Layout};
    #[doc(hidden)]
    pub use super::open::finding::{Detected, candidates, detect, remedy_for};
    #[doc(hidden)]
    pub use super::servers::{product_of, product_of_commands, product_of_requests};
}

pub(crate) mod etcd_snap {
    #[doc(hidden)]
    pub use crate::containers::etcd_snap::{
        read_without_checksum as head, verify_snap_file as prove,
    };
}

pub(crate) mod etcd_wal {
    #[doc(hidden)]
    pub use crate::formats::etcd_wal::{EtcdctlBackup as Saved, read_etcdctl_backup as saved};
}

pub(crate) mod root {
    /// Reads a log while its server appends to it.
    #[doc(hidden)]
    pub mod follow {
        #[doc(hidden)]
        pub use crate::api::follow::{PollOutcome as Looked, *};
        #[doc(hidden)]
        pub use crate::open::not_followable;
    }

    #[doc(hidden)]
    pub use super::description::{Description, Layout};
    #[doc(hidden)]
    pub use super::open::finding::Detected;
    #[doc(hidden)]
    pub use super::open::{Damaged, Opened};
    #[doc(hidden)]
    pub use super::{NO_LOG_LEFT, Product, procedure_of, rejoin};
    #[doc(hidden)]
    pub use crate::formats::dqlite;
    #[doc(hidden)]
    pub use crate::{
        MemberAndCluster as Whose, RecordRaftState as RecordSays, SpaceEstimator as Room,
    };
}

pub(crate) mod dgraph {
    use crate::Product;

    /// The kind of Dgraph server that wrote a log.
    pub fn product_of(state: &raftlog_model::LogState) -> Option<Product> {
        [Product::DgraphAlpha, Product::DgraphZero]
            .into_iter()
            .find(|one| one.rules().wrote_state(state))
    }
}

impl RocksDbStore {
    #[doc(hidden)]
    pub fn open(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        (alone, db): (bool, Option<&Path>),
        lock: Option<Box<dyn Held>>,
    ) -> Result<RocksDbStore, StoreError> {
        let is_expected = dir.ends_with("log") && has_usual_name(Format::RocksDb, dir);
        RocksDbStore::open_in(fs, dir, Around { alone, is_expected, db }, lock)
    }
}

impl Log {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `committed_index`")]
    pub fn committed(&self) -> Option<LogIndex> {
        self.committed_index()
    }
}

impl Membership {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `voter_sets`")]
    pub fn voters(&self) -> Vec<std::collections::BTreeSet<&str>> {
        self.voter_sets()
    }
}

impl RaftEngineStore {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `open_with_tikv_db`")]
    pub fn open_beside(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        db: Option<&Path>,
        lock: Option<Box<dyn Held>>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<RaftEngineStore, StoreError> {
        Self::open_with_tikv_db(fs, dir, db, lock, watch)
    }
}

impl RaftWalSalvage {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `open_after_snapshot`")]
    pub fn open_behind(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        snapshot: Option<LogIndex>,
        lock: Option<Box<dyn Held>>,
    ) -> Result<RaftWalSalvage, StoreError> {
        Self::open_after_snapshot(fs, dir, snapshot, lock)
    }
}

/// What to do if no part of a log is usable. Restoring a backup is safe only for a sole voter. In a
/// cluster, a restored node would have forgotten newer entries and votes.
#[doc(hidden)]
pub const NO_LOG_LEFT: &str = "restore a backup if this is the sole voter, or let the node rejoin \
    the cluster as a new member when the other nodes have a leader";

/// Returns advice on getting the node a working log again. The operator is never told to delete
/// anything, nor to move the data directory before the other nodes have a leader that can send a
/// new log. `is_only_voter` is `None` if unknown. `other_logs` are the other logs in the same data
/// directory.
#[doc(hidden)]
pub fn rejoin(is_only_voter: Option<bool>, other_logs: &[PathBuf]) -> String {
    crate::servers::steps_to_rejoin(is_only_voter, other_logs, None).join(". ")
}

/// The procedure for which a variant of an earlier release stands. `None` for any other remedy.
#[doc(hidden)]
pub fn procedure_of(remedy: &Remedy) -> Option<Remedy> {
    use crate::formats::{dgraph, dqlite, rocksdb};
    use crate::servers::{etcd::procedures as etcd, swarm, tikv};
    let listed = |dir| <dyn raftlog_vfs::Fs>::list(&raftlog_vfs::os::OsFs, dir).unwrap_or_default();
    Some(match remedy {
        Remedy::AddMemberAgain => etcd::add_member_again(),
        Remedy::NewMember { is_only_member } => etcd::new_member(*is_only_member),
        Remedy::MemberFromStore { command, store, peer, applied } => {
            etcd::only_member(command, store, peer, *applied, None)
        }
        Remedy::MoveAway(obstacle, paths) => etcd::moving_away(*obstacle, paths)?,
        Remedy::NewReplica => tikv::new_replica(),
        Remedy::RemoveStore => tikv::remove_store(),
        Remedy::RebuildReplica => dgraph::procedures::rebuild_replica(),
        Remedy::WriteCurrent(manifest) => rocksdb::procedures::write_current(manifest),
        Remedy::DeleteTextLogs(dir) => rocksdb::procedures::delete_text_logs(dir, listed(dir)),
        Remedy::Refill { dir, metadata } => {
            dqlite::procedures::refill(dir, &listed(dir), *metadata)
        }
        Remedy::WriteYaml(file) => dqlite::procedures::write_yaml(file),
        Remedy::RejoinSwarm => swarm::rejoin(),
        _ => return None,
    })
}
