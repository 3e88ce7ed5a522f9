//! The remedies that only a RocksDB database or a group of SOFAJRaft needs.

use std::path::Path;

use crate::containers::rocksdb::CURRENT;
use crate::io::shell::{quoted, quoted_path};
use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};

/// Writes the name of this MANIFEST into the file `CURRENT` beside it.
pub(crate) fn write_current(manifest: &Path) -> Remedy {
    let name = quoted(manifest.file_name().unwrap_or_default());
    let command = format!("echo {name} > {}", quoted_path(&manifest.with_file_name(CURRENT)));
    Procedure::new("write-current", Loss::Nothing)
        .step("write the name of the only MANIFEST into CURRENT", [Word::Shell(command)])
        .after_backup()
        .local()
        .released_as(Remedy::WriteCurrent(manifest.to_owned()))
}

/// Deletes the text logs in `dir`, which no server reads.
pub(crate) fn delete_text_logs(dir: &Path) -> Remedy {
    let say = "stop the server, and delete it";
    // zsh refuses a command with a pattern that matches no file.
    let command = format!(
        "rm -f {0}/LOG && find {0}/ -maxdepth 1 -name 'LOG.old.*' -delete",
        quoted_path(dir)
    );
    Procedure::new("delete-text-logs", Loss::Nothing)
        .ending(format!(": {say}: {command}"))
        .step(&format!("The next command destroys only RocksDB's diagnostic messages. To free the space, {say}"), [Word::Shell(command)])
        .released_as(Remedy::DeleteTextLogs(dir.to_owned()))
}

/// For a group of SOFAJRaft whose log begins after a snapshot that is gone.
pub(crate) fn restore_snapshot() -> Remedy {
    let text = "Copy the directory \"snapshot\" back from the newest backup of this member. Without a \
                backup, wait until the other members have a leader, move the directory of this group \
                away, and start this member: it fetches everything from the leader";
    Procedure::sentence("restore-snapshot", Loss::OwnCopyOrLaterWrites, text).into()
}
