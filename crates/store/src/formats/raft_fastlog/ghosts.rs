//! Reports ghosts (R104) and their effect on a server. A ghost is a deleted entry that reappears
//! after a restart, because tidwall/raft-fastlog restores it while loading the file.
//!
//! On a healthy server, each compaction leaves one ghost before the start of the log. Such a ghost
//! is harmless, so it is only noted.

use crate::api::{Reading, StoreError, indexes};
use crate::formats::raft_fastlog::records::Records;
use crate::formats::raft_fastlog::replay::Replay;
use crate::io::sparse_index::{Pieces, Walk};
use crate::io::window::Source;
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogIndex, Severity, Term};

/// Maximum number of ghosts that are reported individually.
const REPORTED_MAX: usize = 1_000;

/// Returns a fault for each of the first `REPORTED_MAX` ghosts, and a single fault that counts all
/// further ghosts. `reading` says whether the user reads the log with its ghosts.
pub fn faults(
    source: &Source,
    replay: &Replay,
    reading: Reading,
) -> Result<Vec<Finding>, StoreError> {
    let Replay { without_ghosts, ghosts, .. } = replay;
    let bounds = without_ghosts.bounds();
    let expected = match bounds {
        Some(bounds) => format!("entries {} to {}", bounds.first(), bounds.last()),
        None => "an empty log".to_owned(),
    };
    let is_harmless = |ghost: LogIndex| bounds.is_some_and(|bounds| ghost < bounds.first());
    let mut faults = Vec::new();
    let records = Records::new(source, source.size_bytes);
    let mut walk = Walk::new(records, ghosts, &[], IndexRange::ALL);
    while let Some(ghost) = walk.next_stored().filter(|_| faults.len() < REPORTED_MAX) {
        let ghost = ghost?;
        let (index, term) = (LogIndex(ghost.index), Term(ghost.term));
        let message = format!(
            "a deleted entry that reappears after a restart: {}",
            consequence(index, term, bounds, ghosts)
        );
        let fault = Finding::expecting(Code::GHOST, message, expected.clone(), None);
        let fault = fault.in_group(&GroupId::Unnamed).at_index(index).at_term(term);
        let fault = fault.at(source.place(ghost.offset_bytes, ghost.len_bytes));
        faults.push(match is_harmless(index) {
            true => fault.as_severity(Severity::Info),
            false => fault,
        });
    }
    let unreported = ghosts.entry_count().saturating_sub(faults.len() as u64);
    if unreported > 0 {
        let found = format!("{unreported} more deleted entries that reappear after a restart");
        let fault = Finding::note(Code::GHOST, found).in_group(&GroupId::Unnamed);
        // The unreported ghosts have the highest indexes. If the last is harmless, all of them are.
        faults.push(match ghosts.bounds().is_some_and(|ghosts| is_harmless(ghosts.last())) {
            true => fault.as_severity(Severity::Info),
            false => fault,
        });
    }
    if reading == Reading::Loader {
        // The ghosts are read as part of the log, so the general Raft log checks already report any
        // harm they do.
        faults.iter_mut().for_each(|fault| fault.severity = Severity::Info);
    }
    Ok(faults)
}

/// Describes what the ghost with this index and term does to a server that opens the file. `bounds`
/// is the index range of the log without ghosts.
fn consequence(
    index: LogIndex,
    Term(term): Term,
    bounds: Option<IndexRange>,
    ghosts: &Pieces,
) -> String {
    let Some((first, last)) = bounds.map(|bounds| (bounds.first(), bounds.last())) else {
        return format!(
            "the log is empty, but a server sees entry {index} and uses its term {term} as the \
             term of its last entry"
        );
    };
    if index < first {
        return format!("harmless: it is before the first entry of the log, {first}");
    }
    if index < last {
        return format!("a server sees it where the log has a hole; the log ends at {last}");
    }
    let Some(missing) = indexes(last.0 + 1, index.0 - 1) else {
        return format!(
            "a server treats it (term {term}) as its last entry, although it was deleted; \
             the real log ends at {last}"
        );
    };
    let missing = match missing.count() {
        1 => format!("index {}", missing.first()),
        _ => format!("indexes {} to {}", missing.first(), missing.last()),
    };
    let last_ghost = ghosts.bounds().map_or(index, IndexRange::last);
    format!(
        "a server that opens this file uses {last_ghost} as the last index, finds {missing} \
         missing, and exits (\"panic: log not found\"); the real log ends at {last}"
    )
}
