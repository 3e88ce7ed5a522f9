//! Names of earlier releases, kept so that programs written for them still compile. Each module here
//! is re-exported where its names were.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, OpeningWatch, StoreError};
use crate::formats::raft_engine::RaftEngineStore;
use crate::formats::raft_wal::RaftWalSalvage;
use crate::io::shell::quoted_path;
use crate::servers::releases::{Refusal, Release, Server, Trouble};
use crate::servers::snapshots::{Checked, Snapshots};
use crate::servers::{Description, Layout, Product};
use raftlog_model::{LogIndex, LogState, Remedy};
use raftlog_vfs::os::OsFs;
use raftlog_vfs::{Fs, Held};

pub(crate) mod etcd_snap {
    pub use crate::containers::etcd_snap::{
        read_without_checksum as head, verify_snap_file as prove,
    };
}

pub(crate) mod etcd_wal {
    pub use crate::formats::etcd_wal::{EtcdctlBackup as Saved, read_etcdctl_backup as saved};
}

pub(crate) mod open {
    pub use crate::open::{
        can_salvage as salvages, records_initial_members as names_first_members,
    };
}

pub(crate) mod root {
    /// Reads a log while its server appends to it.
    pub mod follow {
        pub use crate::api::follow::{PollOutcome as Looked, *};
        pub use crate::open::not_followable;
    }

    pub use super::{NO_LOG_LEFT, rejoin};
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

impl Product {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `first_release_knowing`")]
    pub fn knows_request_from(self, number: u64) -> Option<Release> {
        self.first_release_knowing(number)
    }
}

impl Server {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `missing_backend`")]
    pub fn lacks(&self, format: Format) -> Option<String> {
        self.missing_backend(format)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `refusal`")]
    pub fn refuses(&self, trouble: Trouble) -> Option<&'static Refusal> {
        self.refusal(trouble)
    }
}

impl Checked {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `record_newest_in`")]
    pub fn complete(&self, state: &mut LogState) {
        self.record_newest_in(state)
    }
}

impl Layout {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `used_by`")]
    pub fn opened(&self, store: &Path, format: Format) -> Option<&'static str> {
        self.used_by(store, format)
    }
}

impl Snapshots {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_location_known`")]
    pub fn in_view(&self) -> bool {
        self.is_location_known()
    }
}

impl Description {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `why_same_node_as`")]
    pub fn is_doubled_by(&self, other: &Description) -> Option<&'static str> {
        self.why_same_node_as(other)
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
pub const NO_LOG_LEFT: &str = "restore a backup if this is the only voter, or let the node join \
                               again when the others have a leader";

/// Returns advice on getting the node a working log again. The operator is never told to delete
/// anything, nor to move the data directory before the other nodes have a leader that can send a
/// new log. `is_only_voter` is `None` if unknown. `other_logs` are the other logs in the same data
/// directory.
pub fn rejoin(is_only_voter: Option<bool>, other_logs: &[PathBuf]) -> String {
    if let Some(other) = other_logs.first() {
        return format!(
            "Its data directory has another log, {}, which its server may use. Keep both logs \
             until you know which of them the server uses",
            other.display()
        );
    }
    let advice = match is_only_voter {
        Some(true) => {
            "This node is the only voter, so nobody else has the missing entries. Do not empty its \
             directory: restore a backup"
        }
        Some(false) => {
            "When the other voters have a leader, move the data directory away and let the node \
             join again. Until then, leave it in place"
        }
        None => {
            "If this is the only voter, restore a backup. If there are other voters, wait until \
             they have a leader, then move the data directory away and let the node join again"
        }
    };
    advice.to_owned()
}

impl Description {
    /// The shell commands that give a log the path and the format that its server expects.
    #[doc(hidden)]
    pub fn conversion_for_server(&self) -> Option<String> {
        let Remedy::Convert { log, aside, new, format } = self.conversion(&OsFs)? else {
            return None;
        };
        let [log, aside, new] = [log, aside, new].map(|path| quoted_path(&path));
        Some(format!("mv {log} {aside} && raftlog migrate {aside} {new} --to {format}"))
    }
}
