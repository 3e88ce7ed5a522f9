//! Weaviate. It keeps the log of its schema in `raft`, beside its objects.

use crate::api::Format;
use crate::servers::releases::{LogStore, Releases, Server as Facts};
use crate::servers::start::{Effect, Symptom, on_library};
use crate::servers::unknown::raft_dir;
use crate::servers::{Recognition, Server, Site};

static FACTS: Facts = Facts {
    name: "Weaviate",
    stores: &[LogStore {
        format: Format::BoltDb,
        releases: Releases::All,
        opened: "by Weaviate",
        configure: "",
    }],
    otherwise: "",
    both: "",
    peers: None,
    refuses: &[],
    lock_wait_s: None,
    source: "cluster/store.go; no Weaviate was run",
};

const DATABASES: [&str; 3] = ["classifications.db", "modules.db", "schema.db"];

pub(super) struct Weaviate;

impl Server for Weaviate {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn process_name(&self) -> Option<&'static str> {
        Some("weaviate")
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        let raft = raft_dir(site)?;
        let found = DATABASES.into_iter().filter(|name| site.exists(&raft.with_file_name(name)));
        (found.count() > 1)
            .then(|| Recognition::by("Weaviate's databases beside the directory raft"))
    }

    fn effect(&self, symptom: Symptom<'_>) -> Option<Effect> {
        on_library(symptom)
    }

    fn unread(&self) -> &'static [&'static str] {
        &["its objects and indexes, and its databases beside the directory raft"]
    }

    fn own_recovery(&self) -> Option<&'static str> {
        Some(
            "Weaviate does not read peers.json. It recovers one node with its settings \
             RAFT_ENABLE_ONE_NODE_RECOVERY and RAFT_FORCE_ONE_NODE_RECOVERY: see its manual",
        )
    }
}
