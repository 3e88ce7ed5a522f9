//! A master of SeaweedFS. It keeps its log in `mPORT`: with `-raftHashicorp` in `logs.dat` and
//! `stable.dat`, and otherwise in the format of goraft.

use std::path::Path;

use crate::api::{Format, place_of};
use crate::servers::facts::{FileFacts, LogFacts, MemberFacts};
use crate::servers::families::on_library;
use crate::servers::questions::{Checkup, Claim, Observation, Outlook};
use crate::servers::releases::LogStore;
use crate::servers::unknown::TWO_FILES;
use crate::servers::{Commands, Facts, Owner, Questions, Recognised};
use raftlog_model::remedy::{Precaution, Remedy};
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::Fs;

static FACTS: Facts = Facts {
    id: "seaweedfs",
    name: "SeaweedFS",
    source: "weed/server/raft_hashicorp.go",
    process: Some("weed"),
    log: LogFacts {
        stores: &[LogStore::only(Format::BoltDb, "by a SeaweedFS master with -raftHashicorp")],
        ..Facts::NONE.log
    },
    files: FileFacts { two_files: Some(TWO_FILES), checks: &[missing_file], ..Facts::NONE.files },
    members: MemberFacts { port_folder: Some("m"), ..Facts::NONE.members },
    ..Facts::NONE
};

struct SeaweedFs;

pub(super) const SERVERS: &[Owner] = &[Owner(&SeaweedFs)];

impl Questions for SeaweedFs {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        match observed {
            // Many programs have taken the two file names from one example, so they alone prove nothing.
            Observation::Directory(site) => {
                let has_name = TWO_FILES.iter().any(|name| site.store.ends_with(name));
                (site.format == Format::BoltDb && has_name && FACTS.port_of(site.store).is_some())
                    .then(|| Claim::by("logs.dat or stable.dat in mPORT"))
            }
            Observation::UnreadLog(fs, file) => {
                let is_own = file.ends_with("log")
                    && FACTS.port_of(file).is_some()
                    && fs.metadata(&file.with_file_name("conf")).is_ok();
                is_own.then(|| {
                    Claim::by("goraft, which a SeaweedFS master uses without -raftHashicorp")
                })
            }
            _ => None,
        }
    }

    fn start(&self, node: &Checkup<'_>) -> Outlook {
        node.outlook(on_library)
    }
}

/// The finding for a directory that has only one of its two files.
fn missing_file(fs: &dyn Fs, node: &Recognised, log: Option<Commands<'_>>) -> Option<Finding> {
    let [entries, stable] = TWO_FILES.map(|name| node.store.with_file_name(name));
    let is_missing =
        |file: &Path| log.is_some() && node.store != node.path && fs.metadata(file).is_err();
    let finding = if is_missing(&entries) {
        Finding::note(Code::DAMAGED_DATABASE, "the log is missing")
            .with_precaution(Precaution::StayStopped {
                server: "the server",
                harm: "it would create an empty log",
            })
            .at(place_of(&entries))
            .with_remedy(Remedy::KeepAndRejoin { survivor: None })
    } else if is_missing(&stable) {
        let message = "the file with term and vote is missing, so the server could vote twice";
        let remedy = Remedy::StartAfterLeader { has_other_voters: false };
        Finding::note(Code::MISSING_TERM, message).at(place_of(&stable)).with_remedy(remedy)
    } else {
        return None;
    };
    Some(finding.as_severity(Severity::Error))
}
