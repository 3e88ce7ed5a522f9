//! Nacos. It keeps a SOFAJRaft directory for each group in `protocol/raft`.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::formats::rocksdb::nacos_data_dir;
use crate::servers::releases::{LogStore, Releases, Server as Facts};
use crate::servers::start::{Effect, Symptom, for_sofa_jraft_alone, on_sofa_jraft};
use crate::servers::{Recognition, Server, Site};
use raftlog_model::remedy::Remedy;

static FACTS: Facts = Facts {
    name: "Nacos",
    stores: &[LogStore {
        format: Format::RocksDb,
        releases: Releases::All,
        opened: "by Nacos, one database for each Raft group",
        configure: "",
    }],
    otherwise: "",
    both: "",
    peers: None,
    refuses: &[],
    lock_wait_s: Some(0),
    source: "SOFAJRaft 1.4.0, RocksDBLogStorage; no Nacos was run",
};

pub(super) struct Nacos;

impl Server for Nacos {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn opens(&self, format: Format, store: &Path) -> bool {
        self.data_dir(format, store).is_some()
    }

    fn data_dir(&self, format: Format, store: &Path) -> Option<PathBuf> {
        nacos_data_dir(store).filter(|_| format == Format::RocksDb)
    }

    fn recognise(&self, site: Site<'_>) -> Option<Recognition> {
        self.opens(site.format, site.store).then(|| Recognition::by("the log is in protocol/raft"))
    }

    fn effect(&self, symptom: Symptom<'_>) -> Option<Effect> {
        Some(on_sofa_jraft(symptom))
    }

    fn remedy_alone(&self, symptom: Symptom<'_>) -> Option<Remedy> {
        for_sofa_jraft_alone(symptom)
    }

    fn unread(&self) -> &'static [&'static str] {
        &[]
    }

    fn harmless(&self) -> &'static [&'static str] {
        &["everything of Nacos outside its Raft groups: the answer is that of SOFAJRaft"]
    }
}
