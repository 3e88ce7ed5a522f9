//! What the operator must know before an option is carried out, and observe afterwards.

use std::path::Path;

use raftlog_model::LogIndex;
use raftlog_model::change::Losses;
use raftlog_model::remedy::{Loss, Lost, Obstacle, Procedure, ProcedureStep, Remedy, Word};
use raftlog_store::{Format, Owner};

use crate::assess::rebuild::BaseKind;
use crate::repair::Repaired;

pub(super) const NOT_SOLE_VOTER: &str = "leave out --sole-voter. If the other voters are gone for \
    good, `raftlog recover` forms a new cluster";

pub(super) const AFTER_LEADER: &str = "start this node only after the other nodes have elected a \
    leader, which will send it the missing entries";

pub(super) const IF_ALL_PEERS: &str = "If the cluster has other voters, start this node only if the \
    bases were the current logs of all of them: otherwise let it rejoin as a new member";

pub(super) const BASE_HAS_MORE: &str = "A base has entries that this log lacks: if it is a copy of this \
    node, do NOT start the node, but let it rejoin, or add --sole-voter if it has no other voters";

pub(super) const CONTRADICTED: &str = "If that base is from this cluster, the server may serve a wrong \
    value. Give a further node or backup with --base, or view both entries with `raftlog inspect`, and \
    write the right value again after the start";

pub(super) const TORN_END: &str = "Unless a crash or a power cut interrupted the last write, the log \
    may have lost acknowledged entries or a vote: if the cluster has other voters, let this node \
    rejoin as a new member instead";

pub(super) const ZEROED_SECTOR: [&str; 2] = [
    "An entry may have a zeroed sector, and only a backup or another node can have an intact copy",
    "If the cluster has other voters, let this node rejoin once they have elected a leader",
];

pub(super) const UNLESS_GROWN: &str = "The lost entries may have added servers to the cluster. If \
    this cluster has other voters, do NOT start this node, because it could elect itself leader \
    and erase their logs: let it rejoin as a new member";

/// For a sole voter whose `base` reaches the entry `last`. Only its server restores a saved snapshot.
pub(super) fn restore(base: &Path, last: LogIndex, kind: BaseKind, is_related: bool) -> Remedy {
    let base = base.display();
    let mut say = if is_related {
        format!(
            "Restore {base}: it extends to entry {last}, which is more than a repair keeps. That \
             loses every later write"
        )
    } else {
        format!(
            "{base} extends to entry {last}, but it may be from another cluster. Only if you know \
             that it is a copy of this node, restore it. That replaces all of the node's data"
        )
    };
    if kind == BaseKind::Files {
        say += ". Make an archive of it with `raftlog backup`, and give that to `raftlog restore \
            --in-place`. A log in another format needs `raftlog migrate` first";
    }
    if kind == BaseKind::SavedSnapshot {
        say += ". Use the server's own `snapshot restore` command. If that needs a running server, \
            first run `raftlog verify` without --base, follow its steps, and start the server";
    }
    Procedure::sentence("restore-backup", Loss::LaterWrites, &say).losing(Lost::After(last)).into()
}

/// For a node that ends before `base`, if its files do not prove a loss.
pub(super) fn if_older_copy(base: &str) -> Remedy {
    let text = [
        format!("If {base} is from another node, start this node as it is"),
        format!(
            "Otherwise do not start it. If this is a single-node cluster, restore {base} with `raftlog \
             restore --in-place`. If there are other voters, let the node rejoin as a new member"
        ),
    ];
    Procedure::sentences("restore-backup", Loss::LaterWrites, text).into()
}

/// The condition for starting a node that goes on by itself after these `losses`.
pub(super) fn unless_grown(losses: Losses) -> Vec<String> {
    Vec::from_iter(losses.entries.then(|| UNLESS_GROWN.to_owned()))
}

/// The sentences that follow the change in the steps of a remedy. They are about the start.
pub(super) fn conditions_of(remedy: &Remedy) -> Vec<String> {
    match remedy {
        Remedy::Procedure(procedure) => {
            let is_change = |step: &&ProcedureStep| matches!(step.command[..], [Word::Change(_)]);
            let later = procedure.steps.iter().skip_while(|step| !is_change(step));
            later.filter(|it| it.command.is_empty()).filter_map(|it| it.say.clone()).collect()
        }
        Remedy::MoveAway(Obstacle::OneOfTwoVotes, _) => {
            vec!["start this node only after the other nodes have elected a leader".to_owned()]
        }
        _ => Vec::new(),
    }
}

/// What `server` needs to open a log in `format`, if it has a choice.
pub(super) fn configuration_for(server: Owner, format: Format) -> Option<String> {
    let needs = server.store(format)?.needed_configuration()?;
    (server.log.stores.len() > 1)
        .then(|| format!("the log is in the format {format}, so {} needs {needs}", server.name))
}

/// What a node lacks once its new log is in place.
pub(super) fn warnings_of(repaired: &Repaired, lost: &[Lost]) -> Vec<String> {
    let (repair, losses) = (&repaired.repair, repaired.losses());
    let first = Lost::last_kept(lost).and_then(|last| last.next());
    let warning = match first {
        _ if losses == Losses::NONE => return Vec::new(),
        _ if !losses.entries => "The node keeps all its data, but the newest vote may be lost",
        _ if repaired.account.relies_on_peers => {
            "The new log has every entry of the bases, but the damage may have hidden a later entry, \
             a vote or a group that no base has"
        }
        _ if repaired.account.unknown_groups && repair.groups.len() > 1 => {
            "The damage may have hidden a whole group, or the last entries or the vote of a group"
        }
        _ if repaired.account.torn_end && !repair.misses_entries() => TORN_END,
        Some(first) if repair.misses_entries() => {
            return vec![
                format!("Installing the new log loses any writes from entry {first} onwards"),
                format!(
                    "A backup contains some of those writes only if it extends to entry {first}"
                ),
            ];
        }
        _ if repair.has_older_state() => {
            "The new log has an older state, so acknowledged writes after that state may be lost"
        }
        _ if repair.misses_entries() => {
            "After the new log is installed, this node will not have the missing entries"
        }
        _ => "The new log has entries that could not be checked, so their writes may be wrong",
    };
    vec![warning.to_owned()]
}
