//! A manager of Docker Swarm. Its log is etcd's, but the data of every entry is encrypted.

use std::path::{Path, PathBuf};

use crate::api::{Format, fault_with_message, place_of};
use crate::servers::releases::{LogStore, Releases, Server as Facts};
use crate::servers::{Description, Recognition, Server, Site};
use raftlog_model::remedy::Remedy;
use raftlog_model::{Code, Fault};
use raftlog_vfs::Fs;

const LOG: &str = "wal-v3-encrypted";

static FACTS: Facts = Facts {
    name: "Docker Swarm",
    stores: &[LogStore {
        format: Format::EtcdWal,
        releases: Releases::All,
        opened: "by Docker Swarm",
        configure: "",
    }],
    otherwise: "",
    both: "",
    peers: None,
    refuses: &[],
    lock_wait_s: None,
    source: "swarmkit 2.0.0, manager/state/raft/storage, and Docker's guide on administering a swarm; no Docker daemon was run",
};

pub(super) struct Swarm;

impl Server for Swarm {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn process_name(&self) -> Option<&'static str> {
        Some("dockerd")
    }

    fn opens(&self, format: Format, store: &Path) -> bool {
        format == Format::EtcdWal && store.ends_with(LOG)
    }

    fn data_dir(&self, format: Format, store: &Path) -> Option<PathBuf> {
        let raft = store.parent().filter(|_| self.opens(format, store))?;
        Some(raft.parent().filter(|_| raft.ends_with("raft")).unwrap_or(raft).to_owned())
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        self.opens(site.format, site.store)
            .then(|| Recognition::by("the log is in wal-v3-encrypted"))
    }

    fn encrypts_entries(&self) -> bool {
        true
    }

    fn start_faults(&self, _fs: &dyn Fs, description: &Description) -> Vec<Fault> {
        let message = "in a log of Docker Swarm, payloads and members are encrypted. raftlog checks their checksums, but cannot show them";
        vec![fault_with_message(Code::R128, message).at(place_of(&description.store))]
    }

    fn unread(&self) -> &'static [&'static str] {
        &["its key, without which it cannot read the log"]
    }

    fn own_remedy(&self, remedy: Remedy, _store: &Path) -> Remedy {
        use Remedy::{AddMemberAgain, NewMember, Rejoin, RestoreFile};
        match remedy {
            Rejoin(_) | AddMemberAgain | NewMember { .. } | RestoreFile(..) => Remedy::RejoinSwarm,
            other => other,
        }
    }

    fn own_recovery(&self) -> Option<&'static str> {
        Some(
            "Docker Swarm has its own way: back up the managers, and on the one with the newest log run \
             `docker swarm init --force-new-cluster --advertise-addr ADDRESS`. The others then leave and join again",
        )
    }
}
