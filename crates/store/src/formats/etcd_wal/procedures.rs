//! The remedy for an only member that has lost its key-value store, but not its log.

use std::path::Path;

use crate::io::shell::quoted_path;
use raftlog_model::IndexRange;
use raftlog_model::remedy::{Loss, Procedure, Word};
use raftlog_vfs::parent_of;

/// The name of the procedure that joins a backup with the log.
pub const RESTORE_FILE: &str = "restore-file";

/// Joins an older backup with the log in `wal`. `enough` has the entries at which that backup may end.
pub(super) fn from_backup_and_log(
    store: &Path,
    wal: &Path,
    enough: IndexRange,
    loses: Loss,
) -> Procedure {
    let member = parent_of(parent_of(store));
    let (node, first) = (parent_of(member), enough.first());
    let (how, base) = match first.0 {
        0 => ("But the log has every entry, so nothing is lost".to_owned(), ""),
        _ => {
            let older = match loses {
                Loss::Nothing => "An older one is refused",
                _ => {
                    "It must have been taken after this cluster was restored or downgraded. An older one is refused, \
                      also the one that it was restored from, and to restore that instead loses every later write"
                }
            };
            let how = format!(
                "But the log has every entry after {first}, so with a backup or a saved snapshot of this cluster that \
                 reaches entry {first}, nothing is lost. {older}"
            );
            (how, " --base BACKUP")
        }
    };
    let text = format!("This is the only member, so no other node has the data. {how}");
    let wal_dir = match wal == member.join("wal") {
        true => String::new(),
        false => format!(" --wal-dir {}", quoted_path(wal)),
    };
    let cut = enough.last().0.saturating_add(1);
    let rewind =
        format!("raftlog rewind {}{wal_dir} --before {cut}{base} --out ", quoted_path(node));
    let command = [Word::Shell(rewind), Word::Unused(node.to_owned(), ".rebuilt")];
    let say = format!("{text}. Rebuild the member in a new directory");
    Procedure::new(RESTORE_FILE, loses).ending(format!(". {text}")).step(&say, command).local()
}
