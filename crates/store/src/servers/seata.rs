//! A Seata server in its Raft mode. It keeps a SOFAJRaft directory for each group in
//! `sessionStore/raft/PORT`.

use crate::api::Format;
use crate::servers::facts::{LogFacts, StartupFacts};
use crate::servers::families::{for_sofa_jraft, on_sofa_jraft};
use crate::servers::questions::{Checkup, Claim, Observation, Outlook, Problem};
use crate::servers::releases::LogStore;
use crate::servers::{Facts, Owner, Questions};
use raftlog_model::remedy::Remedy;

static FACTS: Facts = Facts {
    id: "seata",
    name: "Seata",
    source: "RaftServer.java of Seata; only SOFAJRaft was run",
    log: LogFacts {
        stores: &[LogStore::only(Format::RocksDb, "by Seata, one database for each Raft group")],
        lock_wait_s: Some(0),
        ..Facts::NONE.log
    },
    startup: StartupFacts {
        unread: &["the contents of its snapshots, which have no checksums"],
        ..Facts::NONE.startup
    },
    ..Facts::NONE
};

struct Seata;

pub(super) const SERVERS: &[Owner] = &[Owner(&Seata)];

impl Questions for Seata {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        let Observation::Directory(site) = observed else { return None };
        let is_own = site.store.ancestors().take(4).any(|dir| dir.ends_with("sessionStore/raft"));
        (site.format == Format::RocksDb && is_own)
            .then(|| Claim::by("the log is in sessionStore/raft"))
    }

    fn start(&self, node: &Checkup<'_>) -> Outlook {
        node.outlook(on_sofa_jraft)
    }

    fn remedy(&self, problem: &Problem<'_>) -> Option<Remedy> {
        for_sofa_jraft(problem)
    }
}
