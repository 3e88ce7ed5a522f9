//! A manager of Docker Swarm. Its log is etcd's, but the data of every entry is encrypted.

mod files;

use std::path::Path;

use crate::api::{Format, place_of};
use crate::formats::etcd_wal::format::SEGMENT_BYTES;
use crate::formats::etcd_wal::is_cut_segment;
use crate::servers::etcd::procedures::moving_away;
use crate::servers::facts::{
    EntryFacts, Expected, FileFacts, LogFacts, OperationFacts, Spot, StartupFacts,
};
use crate::servers::owner::evidence::Evidence;
use crate::servers::questions::{
    Case, Checkup, Claim, Effect, Need, Observation, Outlook, Problem, Remains,
};
use crate::servers::releases::LogStore;
use crate::servers::{Commands, Facts, Owner, Questions, Recognised, Recovers};
use raftlog_model::remedy::{Loss, Precaution, Procedure, Remedy};
use raftlog_model::{Code, Finding};
use raftlog_vfs::Fs;

const LOG: Spot = Spot::of(Format::EtcdWal, "wal-v3-encrypted");

static FACTS: Facts = Facts {
    id: "swarm",
    name: "Docker Swarm",
    source: "swarmkit 2.0.0, manager/state/raft/storage; Docker 20.10.24 was run",
    process: Some("dockerd"),
    log: LogFacts {
        stores: &[LogStore::only(Format::EtcdWal, "by Docker Swarm")],
        opens: &[LOG],
        homes: &[Spot::of(Format::EtcdWal, "raft/wal-v3-encrypted"), LOG],
        expects: &[Expected {
            dir: Some("raft"),
            has: &[&["snap-v3-encrypted"]],
            log: LOG.path,
            evidence,
        }],
        ..Facts::NONE.log
    },
    files: FileFacts {
        checks: &[encryption, files::keys, files::states, files::tasks, files::snapshot_ahead],
        always_needed: &[files::CERTIFICATES, files::DAEMON_STATE],
        is_alone: Some(files::is_only_manager),
        task_folders: &["worker"],
        has_checked_state: true,
        ..Facts::NONE.files
    },
    startup: StartupFacts {
        needs_free_bytes: SEGMENT_BYTES,
        valid_until: Some(files::valid_until),
        when_expired: "its certificate has expired",
        unread: &[],
        harmless: &["the signatures of its certificates", "its addresses in docker-state.json"],
        ..Facts::NONE.startup
    },
    entries: EntryFacts { encrypts_entries: true, ..Facts::NONE.entries },
    operation: OperationFacts {
        recovers: Recovers::OwnWay(
            "Docker Swarm has its own procedure. First back up the managers. The next command \
             removes all other managers, and drops the entries above the commit index. On the \
             manager with the newest log, run `docker swarm init --force-new-cluster \
             --advertise-addr ADDRESS`, after which the other managers must leave and rejoin",
        ),
        ..Facts::NONE.operation
    },
    ..Facts::NONE
};

struct Swarm;

pub(super) const SERVERS: &[Owner] = &[Owner(&Swarm)];

impl Questions for Swarm {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, observed: Observation<'_>) -> Option<Claim> {
        let claim = Claim::by("the log is in wal-v3-encrypted");
        match observed {
            Observation::Directory(site) => site.store.ends_with(LOG.path).then_some(claim),
            Observation::MissingLog(log) => {
                log.ends_with(LOG.path).then(|| Claim { finding: Some(missing_log(log)), ..claim })
            }
            Observation::Remains(fs, path) => {
                fs.metadata(&path.join("raft").join(LOG.path)).is_ok().then(|| {
                    let remains =
                        Remains { reason: "its log is empty", remedy: rejoin(), search: None };
                    Claim { remains: Some(remains), ..claim }
                })
            }
            _ => None,
        }
    }

    fn start(&self, node: &Checkup<'_>) -> Outlook {
        let is_tried = files::are_in_view(node.description)
            && !node.findings.iter().any(files::is_untried_key);
        let unread = (!is_tried).then_some("its key, without which it cannot read the log");
        Outlook { unread, ..node.outlook(effect) }
    }

    fn remedy(&self, problem: &Problem<'_>) -> Option<Remedy> {
        match (problem.need, &problem.general) {
            (_, Remedy::MoveAway(obstacle, paths)) => moving_away(*obstacle, paths),
            (_, Remedy::Rejoin(_) | Remedy::RestoreFile(..)) => Some(rejoin()),
            (Need::Entries, general) => (*general != Remedy::RestoreOrContinue).then(rejoin),
            _ => None,
        }
    }
}

/// No other program has a folder of this name.
fn evidence(fs: &dyn Fs, raft: &Path) -> Evidence {
    Evidence::of(fs.list(&raft.join("snap-v3-encrypted")).is_ok(), false)
}

fn effect(case: Case<'_>) -> Effect {
    match case.code() {
        (Code::DAMAGED_DATABASE, true) if case.file_name() == LOG.path => Effect::Loses,
        (Code::REFUSED_DATA | Code::DAMAGE | Code::MISSING_FILES, true) => Effect::Fails,
        (Code::HOLE | Code::COMMIT_BEYOND_LOG | Code::GAP_AFTER_SNAPSHOT, true) => Effect::Fails,
        // It sets the file aside. If it needs the file, entries are missing too.
        (Code::BROKEN_SNAPSHOT, _)
            if !case.lacks_entries && case.file_name().ends_with(".snap") =>
        {
            Effect::Harmless
        }
        (Code::TORN_WRITE, false) if is_cut_segment(case.finding) => Effect::Unknown,
        (Code::TORN_WRITE, false) => Effect::Torn,
        _ => case.effect_of_leftover(),
    }
}

fn missing_log(log: &Path) -> Finding {
    let harm = "it would ignore the snapshots, and create an empty swarm";
    Finding::expecting(Code::DAMAGED_DATABASE, "the log is missing", "a Raft log", None)
        .with_precaution(Precaution::StayStopped { server: "Docker", harm })
        .at(place_of(log))
        .with_remedy(rejoin())
}

pub(crate) fn rejoin() -> Remedy {
    let sentences = [
        "If the other managers have a leader, run `docker node demote NODE` on one of them",
        "Then run `docker node rm NODE` there",
        "The next step deletes this node's copy of the swarm with its keys, and stops its tasks",
        "Only if the other managers have a leader, run `docker swarm leave --force` here",
        "Then rejoin with `docker swarm join`",
        "A swarm with a single manager needs a backup of its directory instead, which loses every \
         change since that backup",
        "On the restored manager, run `docker swarm init --force-new-cluster`",
    ];
    Procedure::sentences("rejoin-swarm", Loss::OwnCopyOrLaterWrites, sentences).into()
}

fn encryption(_: &dyn Fs, node: &Recognised, _: Option<Commands<'_>>) -> Option<Finding> {
    let message = "in a log of Docker Swarm, payloads and members are encrypted.\nraftlog checks their checksums, but cannot show them";
    Some(Finding::note(Code::UNCHECKED, message).at(place_of(&node.store)))
}
