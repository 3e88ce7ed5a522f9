//! The steps that nodes of any server may need.

use std::path::{Path, PathBuf};

use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};

/// How a node gets a new log, one sentence for each step. `is_only_voter` is `None` if unknown.
/// `other_logs` are the other logs in its data directory.
#[doc(hidden)]
pub fn steps_to_rejoin(is_only_voter: Option<bool>, other_logs: &[PathBuf]) -> [String; 2] {
    if let Some(other) = other_logs.first() {
        return [
            format!(
                "The data directory has another log, {}, which its server may use",
                other.display()
            ),
            "Keep both logs until you know which of them the server uses".to_owned(),
        ];
    }
    let sentences = match is_only_voter {
        Some(true) => [
            "This node is the sole voter, so no other node has its data",
            "Do not empty its directory: restore a backup",
        ],
        Some(false) => [
            "When the other voters have a leader, move the data directory aside and let the node \
             rejoin the cluster",
            "Until then, leave it in place",
        ],
        None => [
            "If this is the sole voter, restore a backup",
            "If there are other voters, wait until they have a leader, then move the data \
             directory aside and let the node rejoin the cluster",
        ],
    };
    sentences.map(str::to_owned)
}

/// Saves the node at `path`, whose server would overwrite a file that may have lost data.
pub(super) fn save_copy(path: &Path) -> Remedy {
    let text = "Back up the node before the server starts and overwrites the file, and read the \
        missing data from the backup";
    let command = [
        Word::shell("raftlog backup "),
        Word::Node(path.to_owned()),
        Word::shell(" "),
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
    let command = [Word::shell("raftlog revert "), Word::Node(node.to_owned())];
    Procedure::new("revert", Loss::Nothing)
        .ending(". Revert the conversion")
        .step("revert the conversion", command)
        .into()
}
