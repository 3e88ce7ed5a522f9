//! The remedies for a member whose key-value store and log do not fit together.

use std::path::{Path, PathBuf};

use crate::formats::etcd_wal::db::Database;
use crate::io::shell::quoted_path;
use raftlog_model::remedy::{Loss, Lost, Procedure, Word};
use raftlog_model::{IndexRange, Place};
use raftlog_vfs::parent_of;

/// The name of the procedure that joins a backup with the log.
pub const RESTORE_FILE: &str = "restore-file";
const RESTORE_AGAIN: &str =
    "restore the snapshot again into a new directory, and use its log as well as its store";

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

/// Bytes of a segment that belong at an offset of the key-value store.
pub(super) struct Patch {
    pub from: Place,
    pub to_offset: u64,
}

/// Puts the true bytes of changed values back. Unlike a new put, that keeps their revisions.
pub(super) fn copy_from_log(database: &Database, patches: &[Patch]) -> Procedure {
    let store = quoted_path(&database.path());
    // Later commits move the values, and the offsets would then hit other data.
    let (transaction, at) = database.transaction_and_offset();
    let if_unchanged = format!("test $(od -An -tu8 -j{at} -N8 {store}) = {transaction}");
    let mut command = vec![
        Word::Shell(format!("{if_unchanged} && mkdir -p ")),
        Word::Aside,
        Word::Shell(format!(" && cp -p {store} ")),
        Word::Aside,
        Word::shell("/"),
    ];
    command.extend(patches.iter().map(|Patch { from, to_offset }| {
        Word::Shell(format!(
            " && dd if={} of={store} bs=1 skip={} seek={to_offset} count={} conv=notrunc,fsync",
            quoted_path(&from.file),
            from.offset_bytes,
            from.len_bytes
        ))
    }));
    let text = "etcd must be stopped. The command saves a copy of the store, and then overwrites the changed bytes \
                with those in the log. It fails if etcd has moved them since this check";
    Procedure::new("copy-from-log", Loss::Nothing).step(text, command).local()
}

/// Moves a restored store and the `.snap` files away, so that etcd applies its whole log again.
pub(super) fn rebuild_from_log(files: &[PathBuf]) -> Procedure {
    let files: Vec<String> = files.iter().map(|file| quoted_path(file)).collect();
    let files = Word::Shell(format!(" && mv {} ", files.join(" ")));
    let command = [Word::shell("mkdir -p "), Word::Aside, files, Word::Aside, Word::shell("/")];
    let text = "the log has every entry, also the writes and deletions after the snapshot. To keep them, move \
                these files away, and etcd builds its store again";
    Procedure::new("move-away", Loss::Nothing).step(text, command).local()
}

/// Adds the other way to a procedure that undoes a restore.
pub(super) fn unless_restore_was_meant(keeping: Procedure) -> Procedure {
    let text = format!(
        "going back to the snapshot instead loses every later write. If you want that, {RESTORE_AGAIN}"
    );
    keeping.step(&text, [])
}

/// Only the snapshot's own file still records whether the log reaches it.
pub(super) fn with_snapshot_as_base(keeping: Procedure) -> Procedure {
    let text = "as BACKUP, take the snapshot that was just restored, because it may have writes that the log lacks";
    keeping.step(text, [])
}

/// For a restored store beside a log of which only the operator knows the age.
pub(super) fn start_or_restore_again() -> Procedure {
    let start =
        "if etcd has run on this store since the last restore, the log is its own: start etcd";
    let otherwise = format!(
        "otherwise a start applies the old writes and deletions to the restored keys. Going back to the \
         snapshot loses these writes. To go back, {RESTORE_AGAIN}"
    );
    Procedure::new("use-restored-log", Loss::LaterWrites)
        .step(start, [])
        .step(&otherwise, [])
        .local()
}

/// Replaces the log in `wal`, which ends at `last`, by the one that a restore has written into `member`.
pub(super) fn use_restored_log(member: &Path, wal: &Path, last: u64) -> Procedure {
    let is_in_member = wal == member.join("wal");
    let wal_dir =
        if is_in_member { String::new() } else { format!(" --wal-dir {}", quoted_path(wal)) };
    let choice = format!(
        "going back to the snapshot loses every later write. If other members still run with these writes, remove \
         this one and add it again instead. If only the old log has them, `raftlog rewind {}{wal_dir} --before {} \
         --base SNAPSHOT --out NEW` keeps them",
        quoted_path(parent_of(member)),
        last.saturating_add(1)
    );
    let procedure = Procedure::new("use-restored-log", Loss::LaterWrites).step(&choice, []).local();
    if is_in_member {
        return procedure.step(&format!("to go back, {RESTORE_AGAIN}"), []);
    }
    let (new, old) = (quoted_path(&member.join("wal")), quoted_path(wal));
    let command = [
        Word::Shell(format!("ls {new}/*.wal && mkdir -p ")),
        Word::Aside,
        Word::Shell(format!(" && mv {old}/*.wal ")),
        Word::Aside,
        Word::Shell(format!("/ && mv {new}/*.wal {old}/")),
    ];
    let swap = format!(
        "to go back, move the old log away, and the restored one from {new} into its place"
    );
    procedure.step(&swap, command).step(&format!("if {new} had no log, {RESTORE_AGAIN}"), [])
}

/// For the removed member `id`.
pub(super) fn join_after_removal(id: u64) -> Procedure {
    let check = format!(
        "check with `etcdctl member list` that the other members run, and do not list {id:x}"
    );
    let join = "then move this directory away, run `etcdctl member add`, and start etcd with an empty \
                directory and --initial-cluster-state existing";
    let alone = "if the other members are lost, `etcdutl snapshot restore member/snap/db --skip-hash-check` \
                 makes a new cluster, without the writes that this store has not applied";
    Procedure::new("add-member-again", Loss::OwnCopyOrLaterWrites)
        .step(&check, [])
        .step(join, [])
        .step(alone, [])
}

/// For an only member that has `lost` entries, of which only its `snapshots` still tell.
pub(super) fn restore_or_continue<'p>(
    lost: IndexRange,
    snapshots: impl Iterator<Item = &'p Path>,
) -> Procedure {
    let files: Vec<String> = snapshots.map(quoted_path).collect();
    let files = Word::Shell(format!(" && mv {} ", files.join(" ")));
    let restore =
        format!("if a backup or a saved snapshot reaches entry {}, restore it", lost.first());
    let otherwise = format!(
        "otherwise the writes from entry {} on are lost, because .snap files hold no keys. To go on without them, \
         move these files away",
        lost.first()
    );
    Procedure::new("restore-or-continue", Loss::LaterWrites)
        .step(&restore, [])
        .step(
            &otherwise,
            [Word::shell("mkdir -p "), Word::Aside, files, Word::Aside, Word::shell("/")],
        )
        .losing(Lost::After(lost.first().previous().unwrap_or_default()))
        .local()
}
