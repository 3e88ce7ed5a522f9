//! A Seata server in its Raft mode. It keeps a SOFAJRaft directory for each group in
//! `sessionStore/raft/PORT`.

use crate::api::Format;
use crate::servers::releases::{LogStore, Releases, Server as Facts};
use crate::servers::start::{Effect, Symptom, for_sofa_jraft_alone, on_sofa_jraft};
use crate::servers::{Recognition, Server, Site};
use raftlog_model::remedy::Remedy;

static FACTS: Facts = Facts {
    name: "Seata",
    stores: &[LogStore {
        format: Format::RocksDb,
        releases: Releases::All,
        opened: "by Seata, one database for each Raft group",
        configure: "",
    }],
    otherwise: "",
    both: "",
    peers: None,
    refuses: &[],
    lock_wait_s: Some(0),
    source: "RaftServer.java of Seata; only SOFAJRaft was run",
};

pub(super) struct Seata;

impl Server for Seata {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        let is_own = site.store.ancestors().take(4).any(|dir| dir.ends_with("sessionStore/raft"));
        (site.format == Format::RocksDb && is_own)
            .then(|| Recognition::by("the log is in sessionStore/raft"))
    }

    fn effect(&self, symptom: Symptom<'_>) -> Option<Effect> {
        Some(on_sofa_jraft(symptom))
    }

    fn remedy_alone(&self, symptom: Symptom<'_>) -> Option<Remedy> {
        for_sofa_jraft_alone(symptom)
    }

    fn unread(&self) -> &'static [&'static str] {
        &["the contents of its snapshots, which have no checksums"]
    }
}
