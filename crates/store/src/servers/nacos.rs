//! Nacos. It keeps a SOFAJRaft directory for each group in `protocol/raft`.

use crate::api::Format;
use crate::servers::facts::{FileFacts, LogFacts, Spot, StartupFacts};
use crate::servers::families::{for_sofa_jraft, on_sofa_jraft};
use crate::servers::questions::{Checkup, Claim, Observation, Outlook, Problem};
use crate::servers::releases::LogStore;
use crate::servers::{Facts, Owner, Questions};
use raftlog_model::remedy::Remedy;

static FACTS: Facts = Facts {
    id: "nacos",
    name: "Nacos",
    source: "SOFAJRaft 1.4.0, RocksDBLogStorage; no Nacos was run",
    log: LogFacts {
        stores: &[LogStore::only(Format::RocksDb, "by Nacos, one database for each Raft group")],
        lock_wait_s: Some(0),
        opens: LOGS,
        homes: LOGS,
        ..Facts::NONE.log
    },
    files: FileFacts { read_beside_each_log: Some("snapshot"), ..Facts::NONE.files },
    startup: StartupFacts {
        unread: &[],
        harmless: &[
            "all data of Nacos outside its Raft groups: the verdict applies only to SOFAJRaft",
        ],
        ..Facts::NONE.startup
    },
    ..Facts::NONE
};

/// All groups, one group, and its database.
const LOGS: &[Spot] = &[
    Spot::of(Format::RocksDb, "protocol/raft"),
    Spot::of(Format::RocksDb, "protocol/raft/*"),
    Spot::of(Format::RocksDb, "protocol/raft/*/*"),
];

struct Nacos;

pub(super) const SERVERS: &[Owner] = &[Owner(&Nacos)];

impl Questions for Nacos {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        let Observation::Directory(site) = observed else { return None };
        FACTS.opens(site.format, site.store).then(|| Claim::by("the log is in protocol/raft"))
    }

    fn start(&self, node: &Checkup<'_>) -> Outlook {
        node.outlook(on_sofa_jraft)
    }

    fn remedy(&self, problem: &Problem<'_>) -> Option<Remedy> {
        for_sofa_jraft(problem)
    }
}
