//! Says what a FastLog can lose, if its durability level is not the safe default.

use raftlog_model::Durability;

use crate::terminal::table::detail;

/// The level with what it can lose. `None` for level 1, and for a log without a level.
pub fn warning(level: Option<Durability>) -> Option<&'static str> {
    match level? {
        Durability::High => None,
        Durability::Mid => {
            Some("durability 0: a power cut can lose about a second of acknowledged entries")
        }
        Durability::Low => Some(
            "durability -1: a power cut can lose every entry since the last sync, and the vote \
             unless an adapter syncs it",
        ),
    }
}

/// The same among the details of a report.
pub fn detail_line(level: Option<Durability>) -> String {
    warning(level).map(|text| detail("caution", text)).unwrap_or_default()
}

/// The same below the report of a backup, a restore or a repair.
pub fn note_line(level: Option<Durability>) -> String {
    warning(level).map(|text| format!("note: {text}\n")).unwrap_or_default()
}
