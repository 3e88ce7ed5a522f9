//! The steps for a log that raftlog cannot open, and for an interrupted change.

use std::path::{Path, PathBuf};

use raftlog_model::change::Action;
use raftlog_model::remedy::{Advice, Loss, Procedure, Remedy, Word};
use raftlog_model::{Code, Finding, Verb};

use crate::api::place_of;
use crate::journal::{Recorded, Status};

/// A repair finds the pages of a redb file without its header only if it is told the format.
pub(super) fn search_as_redb(log: &Path) -> Remedy {
    let command = [
        Word::Raftlog(Verb::Repair),
        Word::Node(log.to_owned()),
        Word::Flag("from"),
        Word::text("redb"),
        Word::Switch("in-place"),
    ];
    let procedure = Procedure::new("repair", Loss::UnprovenEntries);
    procedure.step("save the entries that can be verified", command).local().into()
}

/// Gives each segment in `names` the name that it is listed with. No two of these are equal.
pub(super) fn rename_segments(names: &[(PathBuf, String)]) -> Remedy {
    let renames = names
        .iter()
        .map(|(path, name)| Action::Move { from: path.clone(), to: path.with_file_name(name) });
    Procedure::new("rename-segments", Loss::Nothing)
        .ending(". Rename the files, then try again")
        .change("rename the files as listed, then try again", renames)
        .local()
        .into()
}

/// The error for a node in which raftlog was interrupted.
pub(super) fn unfinished_change(change: &Recorded) -> Finding {
    let mut command = "revert";
    let mut finish = Procedure::new("finish-change", Loss::Nothing).change("finish the change", []);
    if change.status != Status::Reverting {
        command = &change.journal.command;
        finish = finish.step("To keep the old files instead, use `raftlog revert` on the node", []);
    }
    let found = format!("`raftlog {command}` was interrupted, and the node is only partly changed");
    let mut finding = Finding::note(Code::UNFINISHED_CHANGE, found).at(place_of(&change.file()));
    finding.advice = Some(Advice::specific(finish.local().into(), Path::new("").into()));
    finding
}
