//! The remedies that only a RocksDB database or a group of SOFAJRaft needs.

use std::path::{Path, PathBuf};

use raftlog_model::Verb;
use raftlog_model::change::Action;
use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};

use crate::containers::rocksdb::CURRENT;

/// Writes the name of this MANIFEST into the file `CURRENT` beside it.
pub(crate) fn write_current(manifest: &Path) -> Remedy {
    let bytes = [manifest.file_name().unwrap_or_default().as_encoded_bytes(), b"\n"].concat();
    let write = Action::Write { file: manifest.with_file_name(CURRENT), bytes };
    Procedure::new("write-current", Loss::Nothing)
        .change("write the name of the only MANIFEST into CURRENT", [write])
        .local()
        .into()
}

pub(super) fn is_text_log(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().as_encoded_bytes();
    name == b"LOG" || name.starts_with(b"LOG.old.")
}

/// Deletes the text logs among the `files` of `dir`, which no server reads.
pub(crate) fn delete_text_logs(dir: &Path, files: impl IntoIterator<Item = PathBuf>) -> Remedy {
    let text_logs = files.into_iter().filter(|file| is_text_log(file)).map(Action::SetAside);
    let discard = [Word::Raftlog(Verb::Discard), Word::Node(dir.to_owned())];
    Procedure::new("delete-text-logs", Loss::Nothing)
        .ending(": stop the server, and delete it")
        .change("stop the server, and move RocksDB's diagnostic log files aside", text_logs)
        .step(
            "to free the space, permanently delete them and all other files that raftlog has \
            kept for `revert`",
            discard,
        )
        .into()
}

/// For a group of SOFAJRaft whose log begins after a snapshot that is gone.
pub(crate) fn restore_snapshot() -> Remedy {
    let sentences = [
        "Copy the directory \"snapshot\" back from the newest backup of this member",
        "Without a backup, wait until the other members have a leader, move the directory of this \
         group aside, and start this member: it fetches everything from the leader",
    ];
    Procedure::sentences("restore-snapshot", Loss::OwnCopyOrLaterWrites, sentences).into()
}
