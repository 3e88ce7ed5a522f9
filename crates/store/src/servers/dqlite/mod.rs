//! Programs on dqlite or its fork cowsql. The directory of the log holds all of their database.

mod cluster;
mod lxd;
pub(super) mod procedures;

use std::path::Path;

use crate::api::Format;
use crate::formats::dqlite::procedures::refill;
use crate::formats::dqlite::yaml::{INFO, Yaml, address};
use crate::formats::dqlite::{PROFILE, passes_for_segment};
use crate::servers::facts::{FileFacts, LogFacts, MemberFacts, OperationFacts, Spot, StartupFacts};
use crate::servers::questions::{
    Case, Checkup, Claim, Effect, Kept, Need, Objection, Observation, Outlook, Peers, Problem,
    RecoverySteps,
};
use crate::servers::releases::LogStore;
use crate::servers::{Facts, Owner, Questions, Recovers, Site};
use procedures::new_address;
use raftlog_model::remedy::{Rejoin, Remedy};
use raftlog_model::{Code, Finding, LogIndex};

const FAMILY: Facts = Facts {
    log: LogFacts {
        opens: &[Spot::of(Format::Dqlite, "")],
        // LXD and Incus make this copy when they are upgraded.
        kept_copies: &[Spot::of(Format::Dqlite, "global.bak")],
        homes: &[Spot::of(Format::Dqlite, "")],
        lock_wait_s: Some(0),
        ..Facts::NONE.log
    },
    files: FileFacts {
        state_copy: Some(("db.bin", "a SQLite copy of the database from the last clean shutdown")),
        ..Facts::NONE.files
    },
    startup: StartupFacts {
        unread: &["what this application needs besides dqlite's directory"],
        harmless: &["the SQLite databases that are built from the entries"],
        ..Facts::NONE.startup
    },
    members: MemberFacts { id_source: INFO, has_decimal_ids: true, ..Facts::NONE.members },
    operation: OperationFacts { recovers: Recovers::BySteps, ..Facts::NONE.operation },
    ..Facts::NONE
};

static ANY: Facts = Facts {
    id: "dqlite",
    name: "dqlite",
    source: "dqlite 1.11.1 and 1.18.6 were run",
    position_in_lists: Some(8),
    log: LogFacts {
        stores: &[LogStore::only(Format::Dqlite, "by applications that use dqlite or cowsql")],
        ..FAMILY.log
    },
    startup: StartupFacts { unread: &[], ..FAMILY.startup },
    ..FAMILY
};

static LXD: Facts = Facts {
    id: "lxd",
    name: "LXD",
    source: "its guide on recovering a cluster; LXD 5.0.2 was run on one machine",
    log: LogFacts { stores: &[LogStore::only(Format::Dqlite, "by LXD")], ..FAMILY.log },
    files: FileFacts { checks: &[lxd::certificate, lxd::local_database], ..FAMILY.files },
    startup: StartupFacts {
        unread: &[],
        unread_files: &[(
            "cluster.crt",
            "what a member of a cluster needs besides dqlite's directory",
        )],
        harmless: &[
            "the SQLite databases that are built from the entries",
            "the pages of local.db",
        ],
        ..FAMILY.startup
    },
    operation: OperationFacts {
        new_address: Some(
            "LXD has its own procedure: stop all members, and run `lxd cluster edit` on each",
        ),
        ..FAMILY.operation
    },
    ..FAMILY
};

static INCUS: Facts = Facts {
    id: "incus",
    name: "Incus",
    source: "its guide on recovering a cluster; no Incus was run",
    log: LogFacts { stores: &[LogStore::only(Format::Dqlite, "by Incus")], ..FAMILY.log },
    operation: OperationFacts {
        new_address: Some(
            "Incus has its own procedure: stop all members, and run `incus admin cluster edit` on \
             each",
        ),
        ..FAMILY.operation
    },
    ..FAMILY
};

static MICROK8S: Facts = Facts {
    id: "microk8s",
    name: "MicroK8s",
    source: "its guide on lost quorum; no MicroK8s was run",
    log: LogFacts { stores: &[LogStore::only(Format::Dqlite, "by MicroK8s")], ..FAMILY.log },
    ..FAMILY
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Dqlite {
    Lxd,
    Incus,
    MicroK8s,
    /// Any other program.
    Any,
}

pub(super) const SERVERS: &[Owner] =
    &[Owner(&Dqlite::Lxd), Owner(&Dqlite::Incus), Owner(&Dqlite::MicroK8s), Owner(&Dqlite::Any)];

impl Questions for Dqlite {
    fn facts(&self) -> &'static Facts {
        match self {
            Dqlite::Lxd => &LXD,
            Dqlite::Incus => &INCUS,
            Dqlite::MicroK8s => &MICROK8S,
            Dqlite::Any => &ANY,
        }
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        match observed {
            Observation::Directory(site) if site.format == Format::Dqlite => {
                let evidence = self.evidence(&std::path::absolute(site.store).ok()?)?;
                Some(Claim {
                    is_weak: *self == Dqlite::Any,
                    address: address(site.fs, &site.store.join(INFO)),
                    ..Claim::of_node(evidence, own_id(site))
                })
            }
            Observation::Keys(state) => {
                let is_own =
                    *self == Dqlite::Any && state.schema.as_deref() == Some(PROFILE.schema);
                is_own.then(|| Claim::by("the schema of the log"))
            }
            _ => None,
        }
    }

    fn start(&self, node: &Checkup<'_>) -> Outlook {
        let is_lxd = *self == Dqlite::Lxd;
        let outlook = node.outlook(|case| match case.finding.code {
            // It tries to found a cluster.
            Code::MISSING_TERM if is_lxd => Effect::Fails,
            _ => effect(case),
        });
        let unread = FAMILY
            .startup
            .unread
            .first()
            .filter(|_| is_lxd && lxd::top(node.description).is_none());
        Outlook {
            unprovable: node.findings.iter().find_map(unprovable),
            unread: unread.copied(),
            ..outlook
        }
    }

    fn remedy(&self, problem: &Problem<'_>) -> Option<Remedy> {
        if let Need::Address(moved, members) = problem.need {
            return Some(new_address(&problem.description.store, moved, members));
        }
        let (store, files) = (&problem.description.store, &problem.description.files);
        matches!(problem.general, Remedy::Rejoin(Rejoin { is_only_voter: Some(false), .. }))
            .then(|| refill(store, files.iter().map(|it| &it.path), None))
    }

    fn check_cluster(&self, nodes: &Peers<'_>) -> Vec<Objection> {
        cluster::objections(nodes)
    }

    fn recovery(&self, kept: &Kept<'_>) -> Option<RecoverySteps> {
        let wrapped = |command: &str, remove: &str| {
            let rejoin = format!(
                "remove each other member with `{remove} --force NAME`. It can then join as a new \
                 member"
            );
            [format!("run `{command} recover-from-quorum-loss`"), rejoin]
        };
        let [step, join] = match self {
            Dqlite::Lxd => wrapped("lxd cluster", "lxc cluster remove"),
            Dqlite::Incus => wrapped("incus admin cluster", "incus cluster remove"),
            Dqlite::MicroK8s | Dqlite::Any => return procedures::recovery(kept),
        };
        Some(RecoverySteps::new(
            format!("stop every node. Before you start {}, {step}", kept.place),
            join,
        ))
    }
}

impl Dqlite {
    /// Why the log at the absolute `path` is this program's.
    fn evidence(self, path: &Path) -> Option<&'static str> {
        let (is_own, evidence) = match self {
            Dqlite::Lxd => {
                (path.ends_with("lxd/database/global"), "the log is in lxd/database/global")
            }
            Dqlite::Incus => {
                (path.ends_with("incus/database/global"), "the log is in incus/database/global")
            }
            Dqlite::MicroK8s => {
                (path.ends_with("kubernetes/backend"), "the log is in kubernetes/backend")
            }
            Dqlite::Any => (true, "the log is in dqlite's format"),
        };
        is_own.then_some(evidence)
    }
}

fn own_id(site: Site<'_>) -> Option<String> {
    Some(Yaml::read(site.fs, &site.store.join(INFO)).ok()?.ids().first()?.to_string())
}

/// The reader plays the start through, and has one finding for the outcome.
fn effect(case: Case<'_>) -> Effect {
    match case.code() {
        (Code::REFUSED_DATA, _) => Effect::Refuses,
        // Without its first configuration, the server may also crash.
        (Code::HARMFUL_START, _) if case.finding.index == Some(LogIndex(1)) => Effect::Fails,
        (Code::HARMFUL_START, _) => Effect::Loses,
        (Code::DOUBTFUL_MEMBERS, true) if case.file_name() == INFO => Effect::Fails,
        (Code::STRAY_FILES, false) if passes_for_segment(case.file_name()) => Effect::Unknown,
        (Code::TORN_WRITE, _) => Effect::Torn,
        (Code::MISSING_TERM, false) => Effect::Harmless,
        (Code::HOLE | Code::GAP_AFTER_SNAPSHOT | Code::BROKEN_SNAPSHOT | Code::DAMAGE, _)
        | (Code::MISSING_FILES | Code::STRAY_FILES | Code::IMPOSSIBLE_STATE, _)
        | (Code::UNSEEN_SNAPSHOT, _) => Effect::Harmless,
        _ => Effect::Unknown,
    }
}

/// Why a finding leaves open whether it has all its data, although it starts.
fn unprovable(finding: &Finding) -> Option<&'static str> {
    let name = finding.file()?.file_name().unwrap_or_default();
    match finding.code {
        Code::STRAY_FILES if name.as_encoded_bytes().starts_with(b"corrupt-") => {
            Some("it renamed segments as corrupt at an earlier start")
        }
        Code::UNCHECKED if name.as_encoded_bytes().starts_with(b"open-") => {
            Some("it was killed, and a deleted segment at the end of its log cannot be detected")
        }
        Code::UNCHECKED => Some("it has no log, and can receive one only from a leader"),
        _ => None,
    }
}
