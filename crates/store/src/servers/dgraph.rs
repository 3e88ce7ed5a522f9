//! Dgraph. An Alpha holds data in `p` and its log in `w`. A Zero coordinates them, and has only `zw`.

use crate::api::{Format, place_of};
use crate::formats::dgraph::procedures::rebuild_replica;
use crate::formats::dgraph::{GROUP_ID_KEY, LOG_OF_ALPHA, node};
use crate::servers::facts::{EntryFacts, FileFacts, LogFacts, Spot, StartupFacts};
use crate::servers::questions::{Claim, Observation};
use crate::servers::releases::{LogStore, Release, Releases};
use crate::servers::{Commands, Facts, Owner, Questions, Recognised, decoders};
use raftlog_model::remedy::{Precaution, Remedy};
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::Fs;

const BOTH: Facts = Facts {
    source: "raftwal of Dgraph 20.11 to 25.4; Dgraph 25.3.8 was run",
    log: LogFacts { is_named_in_log: true, ..Facts::NONE.log },
    startup: StartupFacts {
        unread: &["its Badger database", "the contents of its entries, which have no checksums"],
        ..Facts::NONE.startup
    },
    ..Facts::NONE
};

static ALPHA: Facts = Facts {
    id: "dgraph-alpha",
    name: "Dgraph Alpha",
    log: LogFacts {
        stores: &[LogStore {
            format: Format::Dgraph,
            releases: Releases::From(Release(20, 11, 0)),
            opened: "by a Dgraph Alpha; its data is in p, and cannot be restored from the log alone",
            configure: "",
        }],
        opens: &[Spot::of(Format::Dgraph, LOG_OF_ALPHA)],
        homes: &[Spot::of(Format::Dgraph, LOG_OF_ALPHA)],
        ..BOTH.log
    },
    files: FileFacts {
        data_beside_log: Some((Format::Badger, DATA, LOG_OF_ALPHA)),
        checks: &[new_log_beside_data],
        ..BOTH.files
    },
    entries: EntryFacts { decoder: Some(&decoders::DGRAPH_ALPHA), ..BOTH.entries },
    ..BOTH
};

static ZERO: Facts = Facts {
    id: "dgraph-zero",
    name: "Dgraph Zero",
    log: LogFacts {
        stores: &[LogStore {
            format: Format::Dgraph,
            releases: Releases::From(Release(20, 11, 0)),
            opened: "by a Dgraph Zero",
            configure: "",
        }],
        opens: &[Spot::of(Format::Dgraph, "zw")],
        homes: &[Spot::of(Format::Dgraph, "zw")],
        ..BOTH.log
    },
    entries: EntryFacts { decoder: Some(&decoders::DGRAPH_ZERO), ..BOTH.entries },
    ..BOTH
};

const DATA: &str = "p";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Dgraph {
    Alpha,
    Zero,
}

impl Dgraph {
    /// The Zeros are group 0.
    fn of_group(group: u64) -> Dgraph {
        if group == 0 { Dgraph::Zero } else { Dgraph::Alpha }
    }
}

pub(super) const SERVERS: &[Owner] = &[Owner(&Dgraph::Alpha), Owner(&Dgraph::Zero)];

impl Questions for Dgraph {
    fn facts(&self) -> &'static Facts {
        match self {
            Dgraph::Alpha => &ALPHA,
            Dgraph::Zero => &ZERO,
        }
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        match observed {
            Observation::Directory(site) if site.format == Format::Dgraph => {
                match node(site.fs, site.store) {
                    Some((node, group)) => (Dgraph::of_group(group) == *self)
                        .then(|| Claim::of_node("the group in wal.meta", Some(node.to_string()))),
                    None => self
                        .facts()
                        .opens(site.format, site.store)
                        .then(|| Claim::by("the name of the log")),
                }
            }
            Observation::Keys(state) => {
                let group = state.stable.get(GROUP_ID_KEY)?.as_u64()?;
                (Dgraph::of_group(group) == *self).then(|| Claim::by("the group in its keys"))
            }
            Observation::MissingLog(log)
                if *self == Dgraph::Alpha && log.ends_with(LOG_OF_ALPHA) =>
            {
                Some(Claim { finding: Some(missing_log().at(place_of(log))), ..Claim::default() })
            }
            _ => None,
        }
    }
}

fn missing_log() -> Finding {
    let message = "the log is missing: a Dgraph Alpha keeps it in this directory, unless --wal \
        specifies another directory";
    let harm = "it would create an empty log and lose its vote";
    Finding::expecting(Code::DAMAGED_DATABASE, message, "a Raft log", None)
        .with_precaution(Precaution::Mount(". If the log is on a separate disk"))
        .with_precaution(Precaution::StayStopped { server: "the server without its log", harm })
        .with_remedy(Remedy::KeepAndRejoin { survivor: None })
}

fn new_log_beside_data(
    fs: &dyn Fs,
    node: &Recognised,
    log: Option<Commands<'_>>,
) -> Option<Finding> {
    let data = fs.list(&node.store.with_file_name(DATA)).ok()?;
    let has_data = data.iter().any(|file| file.extension().is_some_and(|end| end == "sst"));
    let message = "the log has no entries, but the directory p contains data.\nUnless that data \
        comes from a recent bulk load, the log was recreated: Zero gives this node its old id \
        again, and the node rejoins without its entries and its vote";
    let finding = Finding::expecting(Code::DAMAGED_DATABASE, message, "a log with entries", None);
    let finding = finding.at(place_of(&node.store)).as_severity(Severity::Warning);
    (has_data && log?.is_new()).then(|| finding.with_remedy(rebuild_replica()))
}
