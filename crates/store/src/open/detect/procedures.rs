//! The steps for a log that has no format left, and for an interrupted change.

use std::path::Path;

use crate::api::place_of;
use crate::io::shell::quoted_path;
use crate::journal::{Recorded, Status};
use raftlog_model::remedy::{Advice, Loss, Procedure, Remedy, Word};
use raftlog_model::{Finding, Rule};

/// A repair finds the pages of a redb file without its header only if it is told the format.
pub(super) fn search_as_redb(dir: &Path, log: &Path) -> Remedy {
    let repair = format!("raftlog repair {} --from redb --out ", quoted_path(log));
    let command = [Word::Shell(repair), Word::Unused(dir.into(), ".repaired")];
    let procedure = Procedure::new("repair", Loss::UnprovenEntries);
    procedure.step("save what can be proven", command).after_backup().local().into()
}

/// The name of the remedy for an interrupted change.
pub const FINISH_CHANGE: &str = "finish-change";

/// The error for a node in which raftlog was interrupted.
pub(super) fn unfinished_change(change: &Recorded) -> Finding {
    let command = match change.status {
        Status::Reverting => "revert",
        _ => &change.journal.command,
    };
    let found = format!("`raftlog {command}` was interrupted, and the node is only partly changed");
    let other_way = "To keep the old files instead, use `raftlog revert` on the node";
    let finish = Procedure::new(FINISH_CHANGE, Loss::Nothing).change("finish the change", []);
    let finish = match change.status {
        Status::Reverting => finish,
        _ => finish.step(other_way, []),
    };
    let mut finding = Finding::note(Rule::UNFINISHED_CHANGE, found).at(place_of(&change.file()));
    finding.advice = Some(Advice::specific(finish.local().into(), Path::new("").into()));
    finding
}
