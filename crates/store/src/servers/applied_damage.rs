//! What damage to entries that a snapshot holds does to a start. Of these entries, `NewRaft` in
//! hashicorp/raft reads only the last of the log. raft-wal walks the frames of its last segment, and
//! compares only the last checksum.

use crate::api::Format;
use crate::formats::raft_wal::losses::cuts_tail;
use crate::servers::damaged_pages::{are_all_covered, has_lost_end};
use crate::servers::questions::{Case, Checkup, Effect, Outlook};
use raftlog_model::{FaultKind, Rule};

/// The outlook by the server's `own` rules, and by these where they do not decide.
pub(super) fn outlook(node: &Checkup<'_>, own: impl Fn(Case<'_>) -> Effect) -> Outlook {
    // A finding that was only counted may be about an entry that the server reads.
    let errors = node.cases.iter().filter(|it| it.finding.is_error()).count();
    let are_all_listed = errors as u64 == node.findings.errors();
    let is_boltdb = node.description.format == Format::BoltDb;
    let fails_later = is_boltdb && are_all_listed && are_all_covered(node);
    node.outlook(|case| match own(case) {
        Effect::Unknown if is_boltdb && has_lost_end(case) => Effect::Fails,
        Effect::Unknown if fails_later && case.finding.code == Rule::DAMAGED_DATABASE => {
            Effect::Limited
        }
        Effect::Unknown if are_all_listed && case.is_covered => effect(node, case),
        // "failed to get last log"
        Effect::Unknown if case.is_at_end && case.code() == (Rule::UNDECODABLE, true) => {
            Effect::Fails
        }
        decided => decided,
    })
}

fn effect(node: &Checkup<'_>, case: Case<'_>) -> Effect {
    let finding = case.finding;
    match (node.description.format, finding.code) {
        (Format::BoltDb, Rule::UNDECODABLE | Rule::WRONG_INDEX) => Effect::Harmless,
        (Format::RaftWal, Rule::DAMAGE) if matches!(finding.facts, FaultKind::Checksum { .. }) => {
            Effect::Harmless
        }
        // The rest of the log ends before the snapshot, so every append is "non-monotonic".
        (Format::RaftWal, Rule::DAMAGE)
            if case.follows_entries && cuts_tail(finding, &node.description.files) =>
        {
            Effect::Fails
        }
        _ => Effect::Unknown,
    }
}
