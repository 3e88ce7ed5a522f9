//! Weaviate. It keeps the log of its schema in `raft`, beside its objects.

use crate::api::Format;
use crate::servers::facts::{LogFacts, OperationFacts, StartupFacts};
use crate::servers::families::{on_library, raft_dir};
use crate::servers::questions::{Checkup, Claim, Observation, Outlook};
use crate::servers::releases::LogStore;
use crate::servers::{Facts, Owner, Questions, Recovers};

static FACTS: Facts = Facts {
    id: "weaviate",
    name: "Weaviate",
    source: "cluster/store.go; no Weaviate was run",
    process: Some("weaviate"),
    log: LogFacts { stores: &[LogStore::only(Format::BoltDb, "by Weaviate")], ..Facts::NONE.log },
    startup: StartupFacts {
        unread: &["its objects and indexes, and its databases next to the raft directory"],
        ..Facts::NONE.startup
    },
    operation: OperationFacts {
        recovers: Recovers::OwnWay(
            "Weaviate does not read peers.json. It recovers one node with its settings \
             RAFT_ENABLE_ONE_NODE_RECOVERY and RAFT_FORCE_ONE_NODE_RECOVERY: see its manual",
        ),
        ..Facts::NONE.operation
    },
    ..Facts::NONE
};

const DATABASES: [&str; 3] = ["classifications.db", "modules.db", "schema.db"];

struct Weaviate;

pub(super) const SERVERS: &[Owner] = &[Owner(&Weaviate)];

impl Questions for Weaviate {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        let Observation::Directory(site) = observed else { return None };
        let raft = raft_dir(site)?;
        let found = DATABASES.into_iter().filter(|name| site.exists(&raft.with_file_name(name)));
        (found.count() > 1).then(|| Claim::by("Weaviate's databases next to the raft directory"))
    }

    fn start(&self, node: &Checkup<'_>) -> Outlook {
        node.outlook(on_library)
    }
}
