//! What raftlog knows about the servers that own logs: one file for each, behind [`Server`].
//!
//! A format says how bytes are laid out. A server says how its directory is recognised, which file
//! is what, whether it will start, how a node joins again, and how a quorum is recovered.

mod commands;
mod consul;
mod description;
mod dgraph;
mod dkron;
mod dqlite;
mod etcd;
mod identity;
mod nacos;
mod node_id;
mod nomad;
mod openbao;
pub mod releases;
mod rqlite;
mod seata;
mod seaweedfs;
pub mod snapshots;
pub mod start;
mod swarm;
mod tikv;
mod unknown;
mod vault;
mod weaviate;

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::servers::releases::{Release, Server as Facts};
use crate::servers::start::{Effect, Symptom};
use raftlog_model::remedy::{Rejoin, Remedies, Remedy};
use raftlog_model::{Fault, LogState};
use raftlog_vfs::Fs;

pub use commands::{Commands, product_of_commands, product_of_requests};
pub(crate) use commands::{is_of_known_server, product_by_content};
pub(crate) use description::{
    COPY_SUFFIXES, is_in_copied_folder, path_with_data_dir, unopened_log_fault,
};
pub use description::{Description, Layout};
pub(crate) use dgraph::lost_alpha_log;
pub use etcd::member_from_store;
pub use identity::MemberAndCluster;
#[doc(hidden)]
pub use node_id::is_uuid;

macro_rules! servers {
    ($($(#[$doc:meta])* $name:ident = $id:literal => $server:expr,)+) => {
        /// The program that owns the data directory of a store.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Product {
            $($(#[$doc])* $name,)+
        }

        impl Product {
            /// All products.
            pub const ALL: [Product; [$(Product::$name),+].len()] = [$(Product::$name),+];

            /// The name used in text and JSON output.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Product::$name => $id,)+
                }
            }

            /// What raftlog knows about this server.
            pub fn rules(self) -> &'static dyn Server {
                match self {
                    $(Product::$name => &$server,)+
                }
            }
        }
    };
}

// The first server that recognises a directory decides. Those that are not known are asked last.
servers! {
    /// Dkron.
    Dkron = "dkron" => dkron::Dkron,
    /// A Nomad server.
    Nomad = "nomad" => nomad::Nomad,
    /// A Consul server.
    Consul = "consul" => consul::Consul,
    /// Vault. An OpenBao directory also counts as Vault if nothing in it shows the difference.
    Vault = "vault" => vault::Vault,
    /// OpenBao.
    OpenBao = "openbao" => openbao::OpenBao,
    /// etcd.
    Etcd = "etcd" => etcd::Etcd,
    /// TiKV.
    Tikv = "tikv" => tikv::Tikv,
    /// Nacos.
    Nacos = "nacos" => nacos::Nacos,
    /// A Dgraph data server.
    DgraphAlpha = "dgraph-alpha" => dgraph::Dgraph::Alpha,
    /// A Dgraph coordinator.
    DgraphZero = "dgraph-zero" => dgraph::Dgraph::Zero,
    /// FastLog, the engine of this project.
    Raftlog = "raftlog" => unknown::OnFastLog,
    /// An unknown program that uses hashicorp/raft.
    Hashicorp = "hashicorp" => unknown::OnHashicorpRaft,
    /// rqlite.
    Rqlite = "rqlite" => rqlite::Rqlite,
    /// Weaviate.
    Weaviate = "weaviate" => weaviate::Weaviate,
    /// A master of SeaweedFS that runs with `-raftHashicorp`.
    SeaweedFs = "seaweedfs" => seaweedfs::SeaweedFs,
    /// A Seata server in its Raft mode.
    Seata = "seata" => seata::Seata,
    /// LXD.
    Lxd = "lxd" => dqlite::Dqlite::Lxd,
    /// Incus.
    Incus = "incus" => dqlite::Dqlite::Incus,
    /// MicroK8s.
    MicroK8s = "microk8s" => dqlite::Dqlite::MicroK8s,
    /// Any other program on dqlite or cowsql.
    Dqlite = "dqlite" => dqlite::Dqlite::Any,
    /// A manager of Docker Swarm.
    Swarm = "swarm" => swarm::Swarm,
}

/// A store in a directory that may be a server's.
#[derive(Clone, Copy)]
pub struct Site<'s> {
    pub(crate) fs: &'s dyn Fs,
    /// The data directory.
    pub(crate) root: &'s Path,
    pub(crate) store: &'s Path,
    pub(crate) format: Format,
}

/// Why a directory is that of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recognition {
    /// The evidence, in one line.
    pub evidence: &'static str,
    /// The id of the node, if a file records it.
    pub node: Option<String>,
}

/// How a cluster that has lost its quorum starts again from one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Recovery {
    /// With a `peers.json` that names only this node.
    PeersFile,
    /// With the server's flag `--force-new-cluster`.
    ForceNewCluster,
    /// With a command that appends a configuration to the log of the stopped node.
    Reconfigure,
}

/// Numbers of request types, and the release that introduced them.
pub type RequestTypes = (RangeInclusive<u64>, Release);

/// What one server does with its data directory. Only raftlog implements this trait, and later
/// versions may add to it. The defaults claim nothing.
pub trait Server: Sync {
    /// Its name, its log stores and what differs by release.
    fn facts(&self) -> &'static Facts;

    /// False for any program on a library, of which raftlog knows only that library.
    fn is_known(&self) -> bool {
        true
    }

    /// The name of its process.
    fn process_name(&self) -> Option<&'static str> {
        None
    }

    /// The server from which it was forked, and whose directories look the same.
    fn fork_of(&self) -> Option<Product> {
        None
    }

    /// Whether it opens a log of this format under the name that `store` has.
    fn opens(&self, _format: Format, _store: &Path) -> bool {
        false
    }

    /// The data directory that the path of a store implies.
    fn data_dir(&self, _format: Format, _store: &Path) -> Option<PathBuf> {
        None
    }

    /// Recognises its data directory by the files in it.
    fn recognise(&self, _site: Site<'_>) -> Option<Recognition> {
        None
    }

    /// Whether its log shows that a directory is its own, which the files made `by_name`'s.
    fn refines(&self, _by_name: Product, _fs: &dyn Fs, _store: &Path, _log: Commands<'_>) -> bool {
        false
    }

    /// Whether the commands alone show that it wrote a log.
    fn wrote(&self, _log: Commands<'_>) -> bool {
        false
    }

    /// A field that only its requests have, as msgpack encodes the name.
    fn request_field(&self) -> Option<&'static [u8]> {
        None
    }

    /// Whether the stable keys show that it wrote a log. They survive a conversion.
    fn wrote_state(&self, _state: &LogState) -> bool {
        false
    }

    /// Where it expects its log below a directory that is called `own_name`, and that
    /// `has` some names in it.
    fn expected_log(&self, _own_name: &str, _has: &dyn Fn(&str) -> bool) -> Option<&'static str> {
        None
    }

    /// The database, in the data directory, that a check of its log also reads.
    fn state_database(&self) -> Option<&'static str> {
        None
    }

    /// Whether a check of `store` also covers `path`, a file outside the store.
    fn check_also_covers(&self, _format: Format, _store: &Path, _path: &Path) -> bool {
        false
    }

    /// Its log and the other names in its data directory that hold Raft state. Empty if any file
    /// may.
    fn raft_state(&self) -> &'static [&'static str] {
        &[]
    }

    /// The folders in its data directory in which other programs run.
    fn task_folders(&self) -> &'static [&'static str] {
        &[]
    }

    /// Whether its file `node-id` must hold a UUID.
    fn needs_uuid(&self) -> bool {
        false
    }

    /// What keeps it from starting, apart from the log and the snapshots.
    fn start_faults(&self, _fs: &dyn Fs, _description: &Description) -> Vec<Fault> {
        Vec::new()
    }

    /// Where the other files of its directory do not fit its log.
    fn mismatch(
        &self,
        _fs: &dyn Fs,
        _description: &Description,
        _log: Commands<'_>,
        _remedies: &Remedies,
    ) -> Option<Fault> {
        None
    }

    /// What a finding does to its next start. `None` if no drill runs this server.
    fn effect(&self, _symptom: Symptom<'_>) -> Option<Effect> {
        None
    }

    /// Whether the advice for an only voter can apply to it.
    fn may_be_only_voter(&self) -> bool {
        true
    }

    /// The remedy for an error that only a node without other voters may use.
    fn remedy_alone(&self, _symptom: Symptom<'_>) -> Option<Remedy> {
        None
    }

    /// What raftlog does not read although it may decide the start. Empty only if drills show that
    /// a sound directory starts.
    fn unread(&self) -> &'static [&'static str] {
        &["the start itself: no drill runs this server"]
    }

    /// Files beside its folder `raft` that raftlog does not read, and that may decide the start if
    /// they are there. Each comes with what it is.
    fn unread_files(&self) -> &'static [(&'static str, &'static str)] {
        &[]
    }

    /// How the id of a member ends, if the path of its log says that.
    fn id_ending(&self, _store: &Path) -> Option<String> {
        None
    }

    /// What raftlog does not read, and what drills show not to matter.
    fn harmless(&self) -> &'static [&'static str] {
        &[]
    }

    /// The file that gives it its id, if it has one.
    fn id_file(&self, _store: &Path) -> Option<PathBuf> {
        None
    }

    /// Where [`Recognition::node`] comes from.
    fn id_source(&self) -> &'static str {
        "the node-id file"
    }

    /// Whether it encrypts the data of its entries, memberships included.
    fn encrypts_entries(&self) -> bool {
        false
    }

    /// Why a finding leaves open whether it has all its data, although it starts.
    fn unprovable(&self, _fault: &Fault) -> Option<&'static str> {
        None
    }

    /// What it does in the place of a general remedy, or of that of its format's usual server.
    fn own_remedy(&self, remedy: Remedy, _store: &Path) -> Remedy {
        remedy
    }

    /// For [`Recovery::Reconfigure`]: the step on the node to keep, whose log is in `dir`, and the step
    /// for the others. `None` if they need `own`, the node's id and address.
    fn reconfiguration(
        &self,
        _dir: &Path,
        _own: Option<&raftlog_model::Server>,
    ) -> Option<[String; 2]> {
        None
    }

    /// Whether each node that joins writes its own entry 1, which is never replicated.
    fn writes_own_first_entry(&self) -> bool {
        false
    }

    /// Whether its state holds every acknowledged write, so that its only voter needs no log.
    fn has_current_state(&self) -> bool {
        false
    }

    /// How much free space it reserves in its log on purpose.
    fn reserved_bytes(&self) -> u64 {
        0
    }

    /// The folder with its snapshots, if that is not `snapshots` beside the log.
    fn snapshot_dir(&self, _fs: &dyn Fs, _store: &Path) -> Option<PathBuf> {
        None
    }

    /// The folder in which it looks for `peers.json`.
    fn peers_dir(&self, store: &Path) -> PathBuf {
        store.parent().unwrap_or(store).to_owned()
    }

    /// The file with its term and vote, if that is not the log.
    fn stable_file(&self, _format: Format, _store: &Path) -> Option<PathBuf> {
        None
    }

    /// If it was copying one log into `other`, which it deletes at its next start: the reason.
    fn half_copy(&self, _fs: &dyn Fs, _other: &Path) -> Option<&'static str> {
        None
    }

    /// Whether it leaves this copy of its log behind on purpose.
    fn keeps_copy(&self, _format: Format, _copy: &Path) -> bool {
        false
    }

    /// If `file` is its log in a format that raftlog does not read: that format.
    fn unread_log(&self, _fs: &dyn Fs, _file: &Path) -> Option<&'static str> {
        None
    }

    /// What a node needs after its start, as a sentence.
    fn after_start(&self) -> Option<&'static str> {
        None
    }

    /// Its own way to recover a cluster, for which raftlog has no steps.
    fn own_recovery(&self) -> Option<&'static str> {
        None
    }

    /// The fault and the remedy for its missing log, if `log` is where it keeps one and it has words of its own.
    fn missing_log(&self, _log: &Path) -> Option<(Fault, Remedy)> {
        None
    }

    /// When it opens a log of this format, if one in another format lies beside it.
    fn opens_beside_other(&self, format: Format) -> &'static str {
        match format {
            Format::RaftWal => "only opened when raft.db is gone",
            _ => self.facts().both,
        }
    }

    /// How a node gets a new log from the others.
    fn rejoin(&self, rejoin: Rejoin) -> Remedy {
        Remedy::Rejoin(rejoin)
    }

    /// How its cluster is recovered; `None` if raftlog does not know that.
    fn recovery(&self) -> Option<Recovery> {
        self.facts().peers.map(|_| Recovery::PeersFile)
    }

    /// See [`Product::snapshot_command`].
    fn snapshot_command(&self) -> Option<&'static str> {
        None
    }

    /// The types of request that its older releases do not know.
    fn request_types(&self) -> &'static [RequestTypes] {
        &[]
    }
}

impl Site<'_> {
    fn exists(&self, path: &Path) -> bool {
        self.fs.symlink_metadata(path).is_ok()
    }

    /// The server that owns the directory.
    pub(crate) fn owner(self) -> Option<(Product, Recognition)> {
        let mut products = Product::ALL;
        // A server that knows the log by its name comes before one that knows only its format.
        let is_etcd = |product: Product| {
            product == Product::Etcd && !product.rules().opens(self.format, self.store)
        };
        products.sort_by_key(|product| {
            (!product.rules().is_known(), is_etcd(*product) && self.format == Format::EtcdWal)
        });
        products.into_iter().find_map(|product| Some((product, product.rules().recognise(self)?)))
    }

    pub(crate) fn layout(self) -> Option<Layout> {
        self.owner().map(|(product, found)| Layout { product, node: found.node })
    }
}

impl Recognition {
    fn by(evidence: &'static str) -> Recognition {
        Recognition { evidence, node: None }
    }
}

pub(crate) fn all() -> impl Iterator<Item = &'static dyn Server> {
    Product::ALL.into_iter().map(Product::rules)
}

/// The server whose data directory `root` is, by the names in it, if its Raft state is known.
pub fn with_known_state(fs: &dyn Fs, root: &Path) -> Option<&'static dyn Server> {
    all().find(|server| {
        let Some(store) = server.raft_state().first().map(|log| root.join(log)) else {
            return false;
        };
        let site = Site { fs, root, store: &store, format: Format::BoltDb };
        store.parent().is_some_and(|dir| site.exists(dir)) && server.recognise(site).is_some()
    })
}

/// Whether a known server opens a log of this format under the name that `store` has.
pub(crate) fn has_usual_name(format: Format, store: &Path) -> bool {
    all().any(|server| server.opens(format, store))
}

/// Whether a check of `store` also covers `path`, a file outside the store.
pub(crate) fn check_also_covers(format: Format, store: &Path, path: &Path) -> bool {
    all().any(|server| server.check_also_covers(format, store, path))
}

/// The data directory of a server that keeps its log at `store`.
pub(crate) fn data_dir(format: Format, store: &Path) -> Option<PathBuf> {
    all().find_map(|server| server.data_dir(format, store))
}

/// The program that wrote a log, according to the log's stable keys, which survive a conversion to
/// another format. Only etcd and Dgraph can be recognised in this way; for any other log the result
/// is `None`.
pub fn product_of(state: &LogState) -> Option<Product> {
    Product::ALL.into_iter().find(|product| product.rules().wrote_state(state))
}
