//! What raftlog knows about the servers that own logs. Each is a table of [`Facts`], and answers five
//! [`Questions`]. Other code never picks one. Only a format with a single owner has that owner's
//! checks beside its reader.
//!
//! A format says how bytes are laid out. `docs/adding-a-format.md` shows the steps for a new server.

#[allow(missing_docs)]
mod advice;
mod applied_damage;
mod beside;
mod commands;
pub(crate) mod content;
mod damaged_pages;
#[doc(hidden)]
pub mod decoders;
#[allow(missing_docs)]
mod facts;
mod families;
mod gossip;
mod identity;
#[doc(hidden)]
pub mod keys;
#[doc(hidden)]
pub mod libraries;
mod logs;
mod node_id;
mod owner;
mod pem;
mod procedures;
#[doc(hidden)]
pub mod questions;
mod recognised;
#[doc(hidden)]
pub mod releases;
mod replayed;
#[doc(hidden)]
pub mod services;
pub(crate) mod set_aside;
mod shapes;
#[doc(hidden)]
pub mod snapshots;
#[doc(hidden)]
pub mod space;
#[doc(hidden)]
pub mod state_machine;
#[doc(hidden)]
pub mod undo;

use raftlog_model::Remedy;

#[doc(hidden)]
pub use advice::Advisor;
pub(crate) use commands::Commands;
pub(crate) use commands::is_of_known_server;
#[doc(hidden)]
pub use commands::{owner_of_commands, owner_of_requests};
#[doc(hidden)]
pub use facts::{Facts, IdFile, Recovers, Saved, SavedForm};
#[doc(hidden)]
pub use identity::MemberAndCluster;
#[doc(hidden)]
pub use logs::{Log, Membership, Voters, is_hashicorp_log, joint_majority, same_servers};
#[doc(hidden)]
pub use node_id::{differ_in_one_byte, is_uuid};
pub use owner::Owner;
#[doc(hidden)]
pub use owner::{
    Site, listed, names, owner_of_directory, owner_of_keys, usual_format_at, usual_place_of_log,
};
pub(crate) use owner::{check_also_covers, data_dir, has_usual_name};
#[doc(hidden)]
pub use recognised::may_be_application;
pub(crate) use recognised::path_with_data_dir;
pub use recognised::{Ownership, Recognised};
#[doc(hidden)]
pub use replayed::{EntryCheck, Soundness};
pub(crate) use set_aside::{COPY_SUFFIXES, is_in_copied_folder};
#[doc(hidden)]
pub use set_aside::{has_word_for_copy, original_of};
pub(crate) use unknown::IN_RAFT_FOLDER;
#[doc(hidden)]
pub use unknown::UNKNOWN_PROGRAM;
#[doc(hidden)]
pub use vault::ha_storage::recorded_without_secrets;
#[doc(hidden)]
pub use {dkron::jobs, questions::Questions, undo::Undo};
#[doc(hidden)]
pub use {dqlite::procedures::copy_reconfigured_log, procedures::steps_to_rejoin};

/// Declares each module, and lists the `SERVERS` in it.
macro_rules! servers {
    ($(mod $name:ident;)+) => {
        $(pub(crate) mod $name;)+

        /// All servers. The first that recognises a directory decides.
        #[doc(hidden)]
        pub fn all() -> impl Iterator<Item = Owner> + Clone {
            [$($name::SERVERS),+].into_iter().flatten().copied()
        }
    };
}

/// Where `node` would have a key-value store from which a server's own tools can make a cluster, with that server.
#[doc(hidden)]
pub fn places_of_store(
    node: &std::path::Path,
) -> impl Iterator<Item = (Owner, std::path::PathBuf)> {
    let with_store = all().filter(|server| server.operation.cluster_from_store.is_some());
    with_store.flat_map(move |server| {
        let places = server.operation.keys.into_iter().flat_map(|keys| keys.state_paths);
        places.map(move |place| (server, node.join(place)))
    })
}

servers! {
    mod dkron;
    mod nomad;
    mod consul;
    mod vault;
    mod openbao;
    mod etcd;
    mod tikv;
    mod nacos;
    mod dgraph;
    mod rqlite;
    mod weaviate;
    mod seaweedfs;
    mod seata;
    mod dqlite;
    mod swarm;
    mod unknown;
}

/// The procedure for a `remedy` that moves the files of one server away, and so needs its words.
pub fn procedure_of(remedy: &Remedy) -> Option<Remedy> {
    let Remedy::MoveAway(obstacle, paths) = remedy else { return None };
    etcd::procedures::moving_away(*obstacle, paths)
}
