//! The steps that nodes of any server may need.

use std::path::{Path, PathBuf};

use raftlog_model::Verb;
use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};

use crate::servers::libraries::NewId;

/// How a node gets a new log, one sentence for each step. `is_only_voter` is `None` if unknown, and the
/// first step is then that of a sole voter. `other_logs` are the other logs in its data directory.
#[doc(hidden)]
pub fn steps_to_rejoin(
    is_only_voter: Option<bool>,
    other_logs: &[PathBuf],
    new_id: NewId,
) -> Vec<String> {
    if let Some(other) = other_logs.first() {
        return vec![
            format!(
                "The data directory has another log, {}, which its server may use",
                other.display()
            ),
            "Keep both logs until you know which of them the server uses".to_owned(),
        ];
    }
    let rejoin = match new_id {
        Some(_) => {
            "remove this member from the cluster, move the data directory aside and let the node \
             rejoin under a new id"
        }
        None => "move the data directory aside and let the node rejoin the cluster",
    };
    let mut steps = match is_only_voter {
        Some(true) => {
            return vec![
                "This node is the sole voter, so no other node has its data".to_owned(),
                "Do not empty its directory: restore a backup".to_owned(),
            ];
        }
        Some(false) => vec![
            format!("When the other voters have a leader, {rejoin}"),
            "Until then, leave it in place".to_owned(),
        ],
        None => vec![
            "If this is the sole voter, restore a backup from before the fault".to_owned(),
            format!("If there are other voters, wait until they have a leader, then {rejoin}"),
        ],
    };
    steps.extend(new_id.unwrap_or_default().iter().copied().map(str::to_owned));
    steps
}

/// Saves the node at `path`, whose server would overwrite a file that may have lost data.
pub(super) fn save_copy(path: &Path) -> Remedy {
    let text = "Back up the node before the server starts and overwrites the file, and read the \
        missing data from the backup";
    let command = [
        Word::Raftlog(Verb::Backup),
        Word::Node(path.to_owned()),
        Word::Unused(path.to_owned(), ".tar.gz"),
    ];
    Procedure::new("save-copy", Loss::Nothing)
        .ending(format!(". {text}"))
        .step(text, command)
        .local()
        .into()
}

/// Puts back the log of `node` that `migrate --in-place` has replaced.
pub(super) fn revert_conversion(node: &Path) -> Remedy {
    let command = [Word::Raftlog(Verb::Revert), Word::Node(node.to_owned())];
    Procedure::new("revert", Loss::Nothing)
        .ending(". Revert the conversion")
        .step("revert the conversion", command)
        .into()
}
