//! What the servers on one library have in common, as plain functions.

use std::path::Path;

use crate::api::Format;
use crate::containers::bolt::{hides_elements, is_no_freelist, is_overlooked};
use crate::formats::boltdb::NAME_OF_CONF;
use crate::formats::raft_wal::list_checks::is_unindexed_segment;
use crate::formats::raft_wal::losses::LostTail;
use crate::servers::questions::{Case, Claim, Effect, Need, Problem};
use crate::servers::snapshots::correction::is_corrected;
use crate::servers::snapshots::origin::{is_foreign_snapshot, is_mix_up};
use crate::servers::snapshots::{META, vault};
use crate::servers::{Owner, Site, UNKNOWN_PROGRAM, differ_in_one_byte};
use raftlog_model::remedy::{Obstacle, Remedy};
use raftlog_model::{Code, FaultKind};
use raftlog_vfs::parent_of;

/// The directory `raft`, if the log lies where servers on hashicorp/raft keep it.
pub(super) fn raft_dir(site: Site<'_>) -> Option<&Path> {
    let suggested = UNKNOWN_PROGRAM.data_dir(site.format, site.store)?;
    let raft = site.store.parent()?;
    let is_in_root = suggested == site.root || raft.parent() == Some(site.root);
    (is_in_root && site.format != Format::EtcdWal).then_some(raft)
}

/// The effect on Consul, Nomad and Dkron, and on Vault where its own file does not say otherwise.
pub(super) fn on_hashicorp_raft(case: Case<'_>) -> Effect {
    match case.code() {
        _ if case.is_log_gone() => Effect::Loses,
        // It loads the state of the other cluster, whose members do not include it.
        _ if is_foreign_snapshot(case.finding) => Effect::Fails,
        // It applies the entries of one cluster to the state of another, if there are any after that.
        _ if is_mix_up(case.finding) && case.ends_before_snapshot => Effect::Unknown,
        _ if is_mix_up(case.finding) => Effect::Fails,
        _ if case.lost_tail() == Some(LostTail::Gone) => Effect::Loses,
        _ if case.lost_tail() == Some(LostTail::Outdated) => Effect::Refuses,
        (Code::DAMAGED_DATABASE, true) if is_no_freelist(&case.finding.facts) => Effect::Refuses,
        (Code::DAMAGED_DATABASE, true) if hides_elements(&case.finding.facts) && case.is_at_end => {
            Effect::Loses
        }
        (Code::DAMAGED_DATABASE, false) if is_overlooked(&case.finding.facts) => Effect::Harmless,
        _ if let Some(effect) = of_changed_description(case) => effect,
        (Code::STRAY_FILES, _) if case.is_only_voter && case.is_snapshot_ahead() => Effect::Loses,
        (Code::BROKEN_SNAPSHOT, _)
            if case.has_snapshot && case.is_only_voter && case.is_snapshot_ahead() =>
        {
            Effect::Loses
        }
        (Code::REFUSED_DATA, true) if case.file_name() == "node-id" => Effect::Refuses,
        // A start reads only the entries after the snapshot, and the last entry.
        _ if is_unindexed_segment(case.finding) && case.is_covered => Effect::Limited,
        (Code::DOUBTFUL_MEMBERS, true) if case.file_name() == "peers.json" => Effect::Refuses,
        (Code::BROKEN_SNAPSHOT, _) if case.has_snapshot => Effect::Harmless,
        (Code::BROKEN_SNAPSHOT, true) => Effect::Refuses,
        (Code::HOLE | Code::GAP_AFTER_SNAPSHOT, true) => Effect::Fails,
        (Code::UNDECODABLE, true) if case.is_replayed => Effect::Fails,
        (Code::UNDECODABLE, false) if case.is_covered => Effect::Harmless,
        (Code::DAMAGE | Code::MISSING_FILES | Code::DAMAGED_DATABASE | Code::UNDECODABLE, true)
            if case.lacks_entries =>
        {
            Effect::Fails
        }
        (Code::STRAY_FILES, false) if case.is_below("snapshots") => Effect::Harmless,
        (Code::TORN_WRITE | Code::OLDER_COMMIT, false) => Effect::Torn,
        _ => case.effect_of_leftover(),
    }
}

/// The effect of a wrong position or wrong members in a snapshot that the server loads.
fn of_changed_description(case: Case<'_>) -> Option<Effect> {
    let is_in_snapshot = [META, vault::STATE].contains(&case.file_name());
    match case.code() {
        (Code::DOUBTFUL_MEMBERS, true) if is_in_snapshot => Some(Effect::Fails),
        _ if !is_corrected(case.finding) => None,
        (Code::DOUBTFUL_MEMBERS | Code::TERM_MISMATCH | Code::LOW_TERM, _) => Some(Effect::Limited),
        // It applies entries twice, or skips them.
        (Code::BROKEN_SNAPSHOT, _) if case.is_replayed => Some(Effect::Limited),
        (Code::BROKEN_SNAPSHOT, _) if case.finding.index.is_some() => Some(Effect::Fails),
        _ => None,
    }
}

/// The effect on Consul and Nomad, whose leader adds the servers that it meets in its gossip.
pub(super) fn on_serf(case: Case<'_>) -> Effect {
    match case.code() {
        (Code::REFUSED_DATA, true) if is_mended_in_place(case) => Effect::Refuses,
        // "not part of stable configuration, aborting election"
        (Code::REFUSED_DATA, false) if case.is_only_voter && case.file_name() == "node-id" => {
            Effect::Fails
        }
        // It leads in term 1, and so takes its next snapshot for the oldest.
        _ if case.is_only_voter
            && !case.is_log_damaged
            && !case.is_log_empty
            && is_lost_term(case) =>
        {
            Effect::Limited
        }
        // Nobody asks an only voter for its vote.
        _ if case.is_only_voter && !case.is_log_damaged && is_misnamed_vote(case) => {
            Effect::Harmless
        }
        // A removed node starts, and serves once it is added again.
        (Code::DOUBTFUL_MEMBERS, false)
            if case.finding.file().is_none() && case.finding.remedy().is_none() =>
        {
            Effect::Limited
        }
        _ => on_hashicorp_raft(case),
    }
}

/// Whether it says that the current term is missing, or that the name of its key or its bucket has
/// changed.
fn is_lost_term(case: Case<'_>) -> bool {
    match (case.code(), &case.finding.facts) {
        ((Code::IMPOSSIBLE_STATE, _), FaultKind::Broken { found: Some(key), .. }) => {
            differ_in_one_byte(key, "CurrentTerm")
        }
        (_, FaultKind::Field { what: NAME_OF_CONF, .. }) => true,
        (code, _) => code == (Code::MISSING_TERM, true) && !case.is_log_gone(),
    }
}

/// Whether it says that the name of a key of the vote has changed.
fn is_misnamed_vote(case: Case<'_>) -> bool {
    let FaultKind::Broken { found: Some(key), .. } = &case.finding.facts else { return false };
    case.finding.code == Code::IMPOSSIBLE_STATE
        && ["LastVoteTerm", "LastVoteCand"].iter().any(|name| differ_in_one_byte(key, name))
}

/// Whether it is about a file beside the log, for which the server's check has steps.
fn is_mended_in_place(case: Case<'_>) -> bool {
    matches!(case.finding.remedy(), Some(Remedy::Procedure(it)) if it.is_local && case.finding.index.is_none())
}

/// What hashicorp/raft itself does, whatever the program: it panics at a gap before its log.
pub(super) fn on_library(case: Case<'_>) -> Effect {
    if case.code() == (Code::GAP_AFTER_SNAPSHOT, true) { Effect::Fails } else { Effect::Unknown }
}

/// The only voter of SOFAJRaft starts without its vote, but not with a damaged one.
pub(super) fn for_sofa_jraft(problem: &Problem<'_>) -> Option<Remedy> {
    let (Need::NewLog(case), Remedy::Rejoin(_)) = (problem.need, &problem.general) else {
        return None;
    };
    let file = case.finding.file()?.to_owned();
    let is_vote = case.is_only_voter && case.finding.code == Code::IMPOSSIBLE_STATE;
    is_vote.then(|| Remedy::MoveAway(Obstacle::Vote, vec![file]))
}

/// The effect on a program on SOFAJRaft.
pub(super) fn on_sofa_jraft(case: Case<'_>) -> Effect {
    let name = case.file_name();
    let is_write_ahead_log = name.ends_with(".log");
    match case.code() {
        (
            Code::GAP_AFTER_SNAPSHOT
            | Code::BROKEN_SNAPSHOT
            | Code::STRAY_FILES
            | Code::IMPOSSIBLE_STATE,
            true,
        ) => Effect::Refuses,
        (Code::DAMAGED_DATABASE, true) if name == "CURRENT" => Effect::Refuses,
        (Code::MISSING_TERM, true) if case.is_only_voter => Effect::Harmless,
        (Code::DAMAGE, true) if is_write_ahead_log => Effect::Loses,
        // Without a missing table, the database opens.
        (Code::MISSING_FILES, true) if !name.ends_with(".sst") => Effect::Loses,
        (Code::DAMAGE | Code::MISSING_FILES | Code::DAMAGED_DATABASE | Code::HOLE, true) => {
            Effect::Fails
        }
        (Code::BROKEN_SNAPSHOT, false) => Effect::Harmless,
        (Code::TORN_WRITE, false) => Effect::Torn,
        _ => case.effect_of_leftover(),
    }
}

/// Whether the log is in a folder `raft` whose files belong to no known server.
pub(super) fn is_unclaimed(site: Site<'_>, by_files: Owner) -> bool {
    by_files == UNKNOWN_PROGRAM && parent_of(site.store).ends_with("raft")
}

pub(super) fn by_commands() -> Claim {
    Claim::by("the commands in its log")
}
