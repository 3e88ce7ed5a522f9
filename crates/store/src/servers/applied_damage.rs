//! What damage to entries that a snapshot holds does to a start. Of these entries, `NewRaft` in
//! hashicorp/raft reads only the last of the log. raft-wal walks the frames of its last segment, and
//! compares only the last checksum.

use crate::api::Format;
use crate::formats::raft_wal::losses::cuts_tail;
use crate::servers::damaged_pages::{
    are_all_covered, has_lost_end, has_lost_freelist, ignores_command, is_still_decoded,
};
use crate::servers::questions::{Case, Checkup, Effect, Outlook};
use raftlog_model::{Code, FaultKind, Term};

/// The outlook by the server's `own` rules, and by these where they do not decide.
pub(super) fn outlook(node: &Checkup<'_>, own: impl Fn(Case<'_>) -> Effect) -> Outlook {
    // A finding that was only counted may be about an entry that the server reads.
    let errors = node.cases.iter().filter(|it| it.finding.is_error()).count();
    let are_all_listed = errors as u64 == node.findings.errors();
    let is_boltdb = node.description.format == Format::BoltDb;
    let fails_later = is_boltdb && are_all_listed && are_all_covered(node);
    let has_state_file = node.description.server().is_some_and(|it| it.files.state_file.is_some());
    node.outlook(|case| match own(case) {
        Effect::Fails
            if is_boltdb
                && are_all_listed
                && case.code() == (Code::DAMAGED_DATABASE, true)
                && is_still_decoded(node, case) == Some(true) =>
        {
            Effect::Unknown
        }
        Effect::Torn
            if is_boltdb
                && !has_state_file
                && case.is_only_voter
                && case.finding.code == Code::OLDER_COMMIT
                && ignores_command(node, case) == Some(true) =>
        {
            Effect::Loses
        }
        Effect::Unknown if is_boltdb && (has_lost_end(case) || has_lost_freelist(node, case)) => {
            Effect::Fails
        }
        Effect::Unknown if fails_later && case.finding.code == Code::DAMAGED_DATABASE => {
            Effect::Limited
        }
        Effect::Unknown if are_all_listed && case.is_covered => effect(node, case),
        Effect::Unknown if is_boltdb && is_older_copy(case) => {
            if has_state_file {
                Effect::Harmless
            } else {
                Effect::Loses
            }
        }
        Effect::Unknown if is_boltdb && are_all_listed && has_no_term(case) => Effect::Harmless,
        // "failed to get last log"
        Effect::Unknown if case.is_at_end && case.code() == (Code::UNDECODABLE, true) => {
            Effect::Fails
        }
        decided => decided,
    })
}

/// Whether the log of an only voter is from before its snapshot. The library stores a term before it
/// takes a snapshot in it. The server starts as it does without any log.
fn is_older_copy(case: Case<'_>) -> bool {
    case.code() == (Code::LOW_TERM, true)
        && case.finding.index.is_none()
        && case.ends_before_snapshot
        && case.is_only_voter
        && !case.is_log_damaged
}

/// Whether an entry has lost its term. No leader has the term 0, so the entry is no older one, and
/// nobody compares the terms of an only voter.
fn has_no_term(case: Case<'_>) -> bool {
    case.finding.code == Code::FALLING_TERM
        && case.finding.term == Some(Term(0))
        && case.is_only_voter
        && !case.is_log_damaged
}

fn effect(node: &Checkup<'_>, case: Case<'_>) -> Effect {
    let finding = case.finding;
    match (node.description.format, finding.code) {
        (Format::BoltDb, Code::UNDECODABLE | Code::WRONG_INDEX) => Effect::Harmless,
        (Format::RaftWal, Code::DAMAGE) if matches!(finding.facts, FaultKind::Checksum { .. }) => {
            Effect::Harmless
        }
        // The rest of the log ends before the snapshot, so every append is "non-monotonic".
        (Format::RaftWal, Code::DAMAGE)
            if case.follows_entries && cuts_tail(finding, &node.description.files) =>
        {
            Effect::Fails
        }
        _ => Effect::Unknown,
    }
}
