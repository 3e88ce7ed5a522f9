//! A manager of Docker Swarm. Its log is etcd's, but the data of every entry is encrypted.

use crate::api::{Format, place_of};
use crate::servers::etcd::procedures::moving_away;
use crate::servers::facts::Spot;
use crate::servers::questions::{Claim, Clue, Need, Plight};
use crate::servers::releases::LogStore;
use crate::servers::{Commands, Facts, Owner, Questions, Recognised, Recovers};
use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Finding, Rule};
use raftlog_vfs::Fs;

const LOG: Spot = Spot::of(Format::EtcdWal, "wal-v3-encrypted");

static FACTS: Facts = Facts {
    id: "swarm",
    name: "Docker Swarm",
    stores: &[LogStore::only(Format::EtcdWal, "by Docker Swarm")],
    source: "swarmkit 2.0.0, manager/state/raft/storage, and Docker's guide on administering a swarm; no Docker daemon was run",
    process: Some("dockerd"),
    opens: &[LOG],
    homes: &[Spot::of(Format::EtcdWal, "raft/wal-v3-encrypted"), LOG],
    checks: &[encryption],
    unread: &["its key, without which it cannot read the log"],
    encrypts_entries: true,
    recovers: Recovers::OwnWay(
        "Docker Swarm has its own way: back up the managers, and on the one with the newest log run \
             `docker swarm init --force-new-cluster --advertise-addr ADDRESS`. The others then leave and join again",
    ),
    ..Facts::NONE
};

struct Swarm;

pub(super) const SERVERS: &[Owner] = &[Owner(&Swarm)];

impl Questions for Swarm {
    fn facts(&self) -> &'static Facts {
        &FACTS
    }

    fn recognise(&self, clue: Clue<'_>) -> Option<Claim> {
        let Clue::Directory(site) = clue else { return None };
        FACTS.opens(site.format, site.store).then(|| Claim::by("the log is in wal-v3-encrypted"))
    }

    fn remedy(&self, plight: &Plight<'_>) -> Option<Remedy> {
        match (plight.need, &plight.general) {
            (_, Remedy::MoveAway(obstacle, paths)) => moving_away(*obstacle, paths),
            (_, Remedy::Rejoin(_) | Remedy::RestoreFile(..)) => Some(rejoin()),
            (Need::Entries, general) => (*general != Remedy::RestoreOrContinue).then(rejoin),
            _ => None,
        }
    }
}

pub(crate) fn rejoin() -> Remedy {
    let text = "If the other managers have a leader, run `docker node demote NODE` and `docker node rm NODE` on one \
                of them, and here `docker swarm leave --force` and `docker swarm join`. An only manager needs a \
                backup of its directory, and then `docker swarm init --force-new-cluster`";
    Procedure::sentence("rejoin-swarm", Loss::OwnCopyOrLaterWrites, text)
        .released_as(Remedy::RejoinSwarm)
}

fn encryption(_: &dyn Fs, node: &Recognised, _: Option<Commands<'_>>) -> Option<Finding> {
    let message = "in a log of Docker Swarm, payloads and members are encrypted. raftlog checks their checksums, but cannot show them";
    Some(Finding::note(Rule::UNCHECKED, message).at(place_of(&node.store)))
}
