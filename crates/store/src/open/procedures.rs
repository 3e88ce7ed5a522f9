//! The steps for a log that has another log beside it.

use std::path::Path;

use raftlog_model::Verb;
use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};

/// The name of the remedy for a redb file that no placeholder has replaced yet.
pub const RETIRE_REDB_FILE: &str = "retire-redb-file";

/// Replaces the redb file at `old_log` with the placeholder of the FastLog beside it. `needs_file` says that
/// the state machine or the vote must get a file of its own.
pub(super) fn retire_redb_file(old_log: &Path, needs_file: bool) -> Remedy {
    let mut command = vec![
        Word::Raftlog(Verb::Migrate),
        Word::Node(old_log.to_owned()),
        Word::Flag("to"),
        Word::text("fastlog"),
        Word::Switch("in-place"),
    ];
    if needs_file {
        command.push(Word::Flag("other-tables-to"));
        command.push(Word::Unused(old_log.with_file_name("state.redb"), ""));
    }
    let procedure = Procedure::new(RETIRE_REDB_FILE, Loss::Nothing);
    procedure.step("keep the FastLog, and retire the redb file", command).into()
}

/// Asks the operator, in the words of `step`, to establish which log the node uses.
pub(super) fn find_log(step: &str) -> Remedy {
    Procedure::sentence("find-log", Loss::Nothing, step).into()
}
