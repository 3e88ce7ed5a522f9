//! The remedies for a member whose key-value store and log do not fit together.

use std::path::{Path, PathBuf};

use raftlog_model::change::Action;
use raftlog_model::remedy::{Loss, Lost, Procedure, Word};
use raftlog_model::{IndexRange, Verb};
use raftlog_vfs::parent_of;

use crate::io::shell::quoted_path;

/// The name of the procedure that joins a backup with the log.
pub const RESTORE_FILE: &str = "restore-file";
/// The name of the procedure that makes a cluster from a copy which is no member of any.
pub const START_FROM_COPY: &str = "start-from-copy";
/// The name of the procedure for data with which the next release does not start.
pub const BEFORE_UPGRADE: &str = "before-upgrade";
/// The last step of everything that takes a cluster back to an earlier state.
pub const AFTER_GOING_BACK: &str = "if the cluster goes back to an earlier state, restart all \
    its clients, including Kubernetes API servers: etcd reuses revisions, so they would keep stale \
    data and miss changes; alternatively, raise the revision by running `etcdutl snapshot restore` \
    (3.5.10 and later) with --bump-revision 1000000000 --mark-compacted";
const LATER_WRITES_LOST: &str =
    "The new cluster does not have the writes that were made after the copy";
const RESTORE_AGAIN: &str =
    "restore the snapshot again into a new directory, and use its log as well as its store";

/// Joins an older backup with the log beside `store`. `enough` has the entries at which that backup may end.
pub(super) fn from_backup_and_log(store: &Path, enough: IndexRange, loses: Loss) -> Procedure {
    let member = parent_of(parent_of(store));
    let (node, first) = (parent_of(member), enough.first());
    let command =
        [Word::Raftlog(Verb::Repair), Word::Node(node.to_owned()), Word::Switch("in-place")];
    if first.0 == 0 {
        let say = "rebuild the key-value store from the log, which has every entry";
        return Procedure::new(RESTORE_FILE, loses)
            .ending(". The log has every entry, so the key-value store can be rebuilt from it")
            .step(say, command)
            .local();
    }
    let mut sentences = vec![
        "This is a single-node cluster, so no other node has the data".to_owned(),
        format!(
            "But the log has every entry after {first}, so with a backup or a saved snapshot of \
             this cluster that includes entry {first}, nothing is lost"
        ),
    ];
    let older: &[&str] = match loses {
        Loss::Nothing => &["An older backup is refused"],
        _ => &[
            "It must have been taken after this cluster was restored or downgraded",
            "An older backup is refused, including the one that this cluster was restored from, \
             and restoring that backup instead loses every later write",
        ],
    };
    sentences.extend(older.iter().copied().map(str::to_owned));
    let command = [&command[..], &[Word::Flag("base"), Word::Blank("BACKUP")]].concat();
    Procedure::sentences(RESTORE_FILE, loses, sentences).step("Rebuild the member", command).local()
}

/// Bytes of the log that belong at an offset of the key-value store.
pub(super) struct Patch {
    pub bytes: Vec<u8>,
    pub offset: u64,
}

/// Puts the true bytes of changed values back. Unlike a new put, that keeps their revisions.
pub(super) fn copy_from_log(store: &Path, patches: Vec<Patch>) -> Procedure {
    let patch = |Patch { bytes, offset }| Action::Patch { file: store.to_owned(), offset, bytes };
    let say = "with etcd stopped, overwrite the changed bytes of the store with the original \
        bytes from the log";
    Procedure::new("copy-from-log", Loss::Nothing)
        .change(say, patches.into_iter().map(patch))
        .local()
}

/// Moves a restored store and the `.snap` files away, so that etcd applies its whole log again.
pub(super) fn rebuild_from_log(files: &[PathBuf]) -> Procedure {
    let keep = "To keep them, move the store and the .snap files out of the directory, and etcd \
        rebuilds its store";
    Procedure::new("move-away", Loss::Nothing)
        .say("the log has every entry, including the writes and deletions after the snapshot")
        .change(keep, files.iter().cloned().map(Action::SetAside))
        .local()
}

/// Adds the other way to a procedure that undoes a restore.
pub(super) fn unless_restore_was_meant(keeping: Procedure) -> Procedure {
    keeping
        .say("rolling back to the snapshot instead loses every later write")
        .say(&format!("To roll back anyway, {RESTORE_AGAIN}"))
        .say(AFTER_GOING_BACK)
}

/// Only the snapshot's own file still records whether the log reaches it.
pub(super) fn with_snapshot_as_base(keeping: Procedure) -> Procedure {
    let text = "as BACKUP, use the snapshot that was just restored, because it may contain writes \
        that are not in the log";
    keeping.step(text, [])
}

/// For a restored store beside a log of which only the operator knows the age.
pub(super) fn start_or_restore_again() -> Procedure {
    let start = "if etcd has run on this store since the last restore, the log belongs to the store: \
         start etcd";
    Procedure::new("use-restored-log", Loss::LaterWrites)
        .say(start)
        .say("otherwise starting etcd applies the old writes and deletions to the restored keys")
        .say("Rolling back to the snapshot loses these writes")
        .say(&format!("To roll back, {RESTORE_AGAIN}"))
        .say(AFTER_GOING_BACK)
        .local()
}

/// Replaces the log in `wal`, which ends at `last`, by the one that a restore has written into `member`.
pub(super) fn use_restored_log(member: &Path, wal: &Path, last: u64) -> Procedure {
    let (restored, node) = (member.join("wal"), parent_of(member));
    let wal_dir =
        if wal == restored { String::new() } else { format!(" --wal-dir {}", quoted_path(wal)) };
    let keep = format!(
        "If only the old log has these writes, `raftlog rewind {}{wal_dir} --before {} --base \
         SNAPSHOT --out NEW` keeps them",
        quoted_path(node),
        last.saturating_add(1)
    );
    let procedure = Procedure::new("use-restored-log", Loss::LaterWrites)
        .say("rolling back to the snapshot loses every later write")
        .say(
            "If other members still run with these writes, remove this member and add it again \
            instead",
        )
        .say(&keep)
        .local();
    if wal == restored {
        return procedure.say(&format!("to roll back, {RESTORE_AGAIN}")).say(AFTER_GOING_BACK);
    }
    let new = quoted_path(&restored);
    // The path of the log names it without `--wal-dir`, which would hide the restored one.
    let apply = Word::Apply { result: restored, suffix: None, node: wal.to_owned() };
    procedure
        .step(
            &format!("to roll back, replace the old log with the restored log from {new}"),
            [apply],
        )
        .say(&format!("if {new} had no log, {RESTORE_AGAIN}"))
        .say(AFTER_GOING_BACK)
}

/// For the removed member `id`.
pub(super) fn join_after_removal(id: u64) -> Procedure {
    let check = format!(
        "check with `etcdctl member list` that the other members are running, and that {id:x} is \
         not listed"
    );
    let join = "then move this directory aside, run `etcdctl member add`, and start etcd with an \
        empty directory and --initial-cluster-state existing";
    let alone = "if the other members are lost, `etcdutl snapshot restore member/snap/db \
        --skip-hash-check` creates a new cluster, without the writes that this store has not \
        applied";
    Procedure::new("add-member-again", Loss::OwnCopyOrLaterWrites)
        .step(&check, [])
        .step(join, [])
        .step(alone, [])
        .say(AFTER_GOING_BACK)
}

/// For a copy of `etcdctl backup`, whose store may be empty.
pub(super) fn force_new_cluster(is_empty: bool) -> Procedure {
    let loss = match is_empty {
        true => {
            "The new cluster has no v3 keys, so restore a snapshot from `etcdctl snapshot save` \
             instead if you need them"
        }
        false => LATER_WRITES_LOST,
    };
    Procedure::new(START_FROM_COPY, Loss::LaterWrites)
        .say(loss)
        .say("start etcd on this directory with its usual flags and --force-new-cluster")
        .say("when etcd responds, restart it without that flag")
        .say("set the member's peer URL with `etcdctl member update` before you add other members")
        .say(AFTER_GOING_BACK)
        .local()
}

/// For such a copy whose store is ahead of its log.
pub(super) fn new_cluster_from_store() -> Procedure {
    Procedure::new(START_FROM_COPY, Loss::LaterWrites)
        .say(
            "Do not use --force-new-cluster with this copy: its store is ahead of its log, so etcd \
             would drop new writes",
        )
        .say(&format!("{LATER_WRITES_LOST}, or any keys of the v2 API"))
        .say(
            "in this directory, run `ETCDCTL_API=3 etcdctl snapshot restore member/snap/db \
             --skip-hash-check --data-dir NEW` with the member's --name, --initial-cluster and \
             --initial-advertise-peer-urls, and start etcd on NEW",
        )
        .say(AFTER_GOING_BACK)
        .local()
}

/// For wrong rows of members that etcd does not read yet.
pub(super) fn correct_members_before_upgrade() -> Procedure {
    Procedure::new(BEFORE_UPGRADE, Loss::Nothing).say(
        "before you upgrade to 3.6, run every member on etcd 3.5.26 or a later 3.5 release, which \
         corrects the list, and verify it again",
    )
}

/// For wrong rows of members that etcd reads.
pub(super) fn correct_members() -> Procedure {
    Procedure::new("correct-members", Loss::Nothing)
        .say("start etcd, and compare `etcdctl member list` with the members that `raftlog inspect` has shown")
        .say(
            "run `etcdctl member remove ID` for each id that is not a member, and `etcdctl member \
             promote ID` for each voter that is listed as a learner",
        )
}

/// For data of the v2 API.
pub(super) fn remove_v2_data(has_keys: bool) -> Procedure {
    let first = match has_keys {
        true => {
            "before you upgrade to 3.6, copy the v2 keys that you need to the v3 API, delete all \
             v2 keys, users and roles, and stop all v2 clients, including probes of /health"
        }
        false => {
            "before you upgrade to 3.6, stop all v2 clients, including probes of /health, \
            and delete any v2 keys"
        }
    };
    Procedure::new(BEFORE_UPGRADE, Loss::Nothing).say(first).say(
        "then let every member take a new snapshot, which a lower --snapshot-count speeds up, and \
         verify it again",
    )
}

/// For an only member that has `lost` entries, of which only its `snapshots` still tell.
pub(super) fn restore_or_continue<'p>(
    lost: IndexRange,
    snapshots: impl Iterator<Item = &'p Path>,
) -> Procedure {
    let first = lost.first();
    let files = snapshots.map(|file| Action::SetAside(file.to_owned()));
    Procedure::new("restore-or-continue", Loss::LaterWrites)
        .say(&format!("if a backup or a saved snapshot includes entry {first}, restore it"))
        .say(&format!(
            "otherwise the writes from entry {first} on are lost, because .snap files contain no \
             keys"
        ))
        .change(
            "To continue without these writes, move the newer .snap files out of the directory",
            files,
        )
        .say(AFTER_GOING_BACK)
        .losing(Lost::After(lost.first().previous().unwrap_or_default()))
        .local()
}
