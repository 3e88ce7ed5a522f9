//! The remedies that only a comparison finds.

use std::path::Path;

use crate::model::remedy::{Loss, Procedure, Remedy, Word};
use crate::model::{Finding, LogIndex, Rule};
use crate::store::quoted_path;

/// The error for a node that still has the command which the node `skipper` has replaced by a no-op.
pub(super) fn forgotten_skip(index: LogIndex, skipper: &str, forgotten: &str) -> Finding {
    let found =
        format!("{skipper} has a no-op in the place of this command, but {forgotten} still has it");
    let text = "Skip the entry there too, before any node starts";
    let command = [
        Word::Shell(format!(
            "raftlog rewind {} --skip {index} --out ",
            quoted_path(Path::new(forgotten))
        )),
        Word::Unused(forgotten.into(), ".skipped"),
    ];
    let skip =
        Procedure::new("skip-entry", Loss::Nothing).ending(format!(". {text}")).step(text, command);
    Finding::note(Rule::CONFLICTING_ENTRIES, found)
        .at_index(index)
        .with_remedy(Remedy::from(skip.local()))
}
