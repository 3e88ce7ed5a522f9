//! openraft and raft-rs: their rules for a start, and how a node rejoins. raftlog knows only the library
//! of such an application, so it can show that a start fails, but never that it succeeds.
//!
//! `tests/embedding/libraries` runs each rule and procedure on openraft 0.9 and raft-rs 0.7.

use std::path::Path;

use crate::api::Format;
use crate::formats::embedded::{Marks, RustLibrary};
use crate::servers::{Facts, Log, Owner, Recognised, data_dir, is_hashicorp_log, usual_format_at};
use raftlog_model::remedy::{Remedy, RepairEffect};
use raftlog_model::{Code, Finding, LogIndex, LogState, Severity};

/// See [`Advice::new_id`](raftlog_model::remedy::Advice::new_id).
pub type NewId = Option<&'static [&'static str]>;

// The leaders of both libraries remember how far the log of each id has reached.
const FOR_OPENRAFT: &[&str] = &[
    "In openraft, call `change_membership` without the old id and with `retain` false, and then \
     `add_learner` and `change_membership` with the new id",
    "Never start an empty node under its old id: it can stop for good, or make the leader panic",
];
const FOR_RAFT_RS: &[&str] = &[
    "In raft-rs, propose `RemoveNode` for the old id, and then `AddNode` for the new id",
    "Never start an empty node under its old id: it panics at the leader's first heartbeat",
];
const FOR_ANY_LIBRARY: &[&str] = &[
    "Never start an empty node under its old id: with openraft or raft-rs, the node or its leader \
     can panic",
];

/// Whether a leader is known to send a follower entries that it has acknowledged before, as only
/// hashicorp/raft does.
#[doc(hidden)]
pub fn leader_resends_entries(format: Format, state: &LogState) -> bool {
    // If no entry of a redb file can be read, the name of a table is enough to select the schema.
    let may_be_guessed = format == Format::Redb && state.hard.term.is_none();
    is_hashicorp_log(format, state) && !may_be_guessed
}

/// Whether a node needs a new id to rejoin. `state` is that of any of its logs, if one could be read.
pub(crate) fn new_id(server: Option<Owner>, format: Format, state: Option<&LogState>) -> NewId {
    // A known server has its own procedure.
    if server.is_some_and(|server| server.is_known)
        || leader_resends_entries(format, state.unwrap_or(&LogState::default()))
    {
        return None;
    }
    Some(match state.and_then(library_of) {
        Some(RustLibrary::Openraft) => FOR_OPENRAFT,
        Some(RustLibrary::RaftRs) => FOR_RAFT_RS,
        None => FOR_ANY_LIBRARY,
    })
}

/// Like [`new_id`], if the log is missing or has no known format, so that only the path of its `file` is left.
pub(crate) fn new_id_by_path(file: &Path) -> NewId {
    let mut logs = file.ancestors().take(2);
    let is_of_server = logs.any(|log| data_dir(usual_format_at(log), log).is_some());
    (!is_of_server).then_some(FOR_ANY_LIBRARY)
}

/// Like `new_id`, if only the name of the log's `format` is known.
pub fn new_id_by_format(format: &str) -> NewId {
    let is_of_application = [Format::Redb, Format::FastLog].map(Format::as_str).contains(&format);
    is_of_application.then_some(FOR_ANY_LIBRARY)
}

fn library_of(state: &LogState) -> Option<RustLibrary> {
    Marks::of(state)?.library()
}

/// Whether openraft looks for the first entry of the log, because no purge is recorded. `has_other_rows`
/// is as for [`Marks::lacks_purge_mark`].
pub fn reads_from_first_entry(state: &LogState, has_other_rows: bool) -> bool {
    Marks::of(state).is_some_and(|marks| {
        marks.library() == Some(RustLibrary::Openraft) && marks.lacks_purge_mark(has_other_rows)
    })
}

/// The free space without which an application cannot append to its log, on a disk with `free_bytes`.
pub fn needs_free_bytes(node: &Recognised, free_bytes: u64) -> u64 {
    let usual = Facts::NONE.startup.needs_free_bytes;
    if node.format != Format::FastLog {
        return usual;
    }
    // FastLog refuses appends early. It leaves room to copy a segment, up to an eighth of its space.
    let sizes = node.files.iter().map(|file| file.size_bytes);
    let space = sizes.clone().fold(free_bytes, u64::saturating_add);
    let segment = sizes.max().unwrap_or_default();
    usual + segment.saturating_add(segment / 4).min(space / 8)
}

/// `state` with the higher index `commit`, if its library is raft-rs. That library panics if the state machine
/// has applied more than the stored commit index.
pub fn with_known_commit(state: &LogState, commit: LogIndex) -> Option<LogState> {
    let marks = Marks::of(state).filter(|marks| marks.library() == Some(RustLibrary::RaftRs))?;
    marks.with_commit(Some(commit).filter(|commit| Some(*commit) > state.hard.commit)?)
}

/// `state` with a commit index on which raft-rs starts. `None` if it has one, or if raftlog cannot write it.
pub fn with_raised_commit(state: &LogState) -> Option<LogState> {
    let marks = Marks::of(state)?;
    marks.with_commit(marks.needed_commit()?)
}

/// The finding for a node of raft-rs that has stored a snapshot, but not the HardState that came with it.
pub fn commit_before_log(format: Format, log: &Log) -> Option<Finding> {
    if log.is_damaged || !matches!(format, Format::Redb | Format::FastLog) {
        return None;
    }
    let marks = Marks::of(&log.state)?;
    let needed = marks.needed_commit()?;
    // An application's own store may raise the index when it opens.
    let (severity, effect) = if format == Format::FastLog && marks.is_of_adapter() {
        (Severity::Error, "panics when it starts")
    } else {
        (Severity::Warning, "starts only if the application raises the commit index")
    };
    let commit = log.state.hard.commit?;
    let message =
        format!("the commit index {commit} is below the snapshot at {needed}, so raft-rs {effect}");
    let finding = Finding::note(Code::IMPOSSIBLE_STATE, message).as_severity(severity);
    let repair = Remedy::Repair(RepairEffect::RaisesCommit(needed));
    Some(finding.in_group(&log.group).with_remedy(marks.with_commit(needed).map(|_| repair)))
}

/// Whether `finding` keeps the library from starting on `log`, whatever the application does.
pub fn prevents_start(finding: &Finding, log: &Log) -> bool {
    // Damage may hide a mark or entries that a repair finds.
    if !finding.is_error() || log.is_damaged {
        return false;
    }
    let Some(marks) = Marks::of(&log.state) else { return false };
    match (marks.library(), finding.code) {
        // `LogIndexNotFound`
        (Some(RustLibrary::Openraft), Code::GAP_AFTER_SNAPSHOT) => log.state.compacted.is_none(),
        // "hs.commit is out of range"
        (Some(RustLibrary::RaftRs), Code::COMMIT_BEYOND_LOG) => true,
        (Some(RustLibrary::RaftRs), Code::IMPOSSIBLE_STATE) => marks.needed_commit().is_some(),
        _ => false,
    }
}
