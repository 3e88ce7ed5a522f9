//! The steps around a start on a snapshot.

use std::path::Path;

use raftlog_model::change::Action;
use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};
use raftlog_model::{LogIndex, Verb};
use serde_json::json;

use crate::servers::snapshots::rqlite::COPY_DATABASE;

pub(super) const CORRECT_STATE: &str = "correct-state";
pub(super) const CORRECT_CHECKSUM: &str = "correct-checksum";
const KEEP_ONE: &str = "keep-one";

const VERIFY_AGAIN: &str = "then run `raftlog verify` on the data directory again";
const REJOIN: &str =
    "If other voters have a leader, let this node rejoin the cluster with an empty directory";

/// For a node of rqlite that cannot load its snapshots.
pub(super) fn copy_database() -> Remedy {
    let sentences = [
        REJOIN,
        "If this is the sole voter, do not start it: that may delete db.sqlite, which is usually \
         newer than any backup",
        "Copy db.sqlite and db.sqlite-wal elsewhere, and run `PRAGMA integrity_check` on the copy with sqlite3",
        "If that prints ok, load the copy into a new node with `.boot` in rqlite's shell; the \
         copy may be missing the last writes",
        "Otherwise restore a backup, which loses every write since then",
    ];
    Procedure::sentences(COPY_DATABASE, Loss::OwnCopyOrLaterWrites, sentences).after_backup().into()
}

/// For one that may still start, and fails when it next reads its snapshots.
pub(super) fn save_database() -> Remedy {
    let save = "A single-node cluster may still start with db.sqlite: save its data immediately \
        with `.backup` in rqlite's shell, and load that into a new node with `.boot`";
    Procedure::sentences("save-database", Loss::OwnCopyOrLaterWrites, [REJOIN, save])
        .after_backup()
        .into()
}

/// Puts the byte `right` at `offset` in the state of a snapshot.
pub(super) fn correct_state(file: &Path, offset: u64, right: u8) -> Remedy {
    let say = format!("correct byte {offset} of the snapshot, which its checksum locates");
    let patch = Action::Patch { file: file.to_owned(), offset, bytes: vec![right] };
    Procedure::new(CORRECT_STATE, Loss::Nothing)
        .change(&say, [patch])
        .say(VERIFY_AGAIN)
        .local()
        .into()
}

/// Carries out `write`, which gives a snapshot's `meta.json` the checksum of its state.
pub(super) fn correct_checksum(write: Action) -> Remedy {
    let say = "correct the one wrong character of the checksum in meta.json: the state is intact";
    Procedure::new(CORRECT_CHECKSUM, Loss::Nothing)
        .change(say, [write])
        .say(VERIFY_AGAIN)
        .local()
        .into()
}

/// Makes `id` the only member at the next start of the node in `dir`. The server then replaces its log with
/// a snapshot, which `revert` cannot undo.
pub(super) fn write_peers(dir: &Path, id: &str, address: &str) -> Remedy {
    let bytes = json!([{"id": id, "address": address}]).to_string().into_bytes();
    let write = Action::Write { file: dir.join("raft/peers.json"), bytes };
    let procedure = Procedure::new("write-peers", Loss::Nothing).after_backup().local();
    procedure
        .change("write a peers.json that lists the sole member for the next start", [write])
        .into()
}

/// For a node whose log is another cluster's, and whose own snapshot reaches the entry `snapshot`.
pub(super) fn own_log(snapshot: LogIndex) -> Remedy {
    keep_one(&[
        "Replace the other cluster's log with this node's own log",
        &format!(
            "If a single-node cluster has neither its own log nor a backup that extends beyond \
             entry {snapshot}, move the other cluster's log out of the directory and verify \
             again: the writes after that entry are lost"
        ),
    ])
}

/// For a node whose own log has every entry from 1 to `last`, and so needs none of the snapshots in
/// `dir`. All of them go, because the server would fall back on an older one, which may be foreign too.
pub(super) fn without_snapshots(dir: &Path, last: LogIndex) -> Remedy {
    let away = "Move all snapshots out of the directory, because older ones may also be from \
        another cluster";
    Procedure::new(KEEP_ONE, Loss::Nothing)
        .ending(
            ". Do not start the server before the other cluster's snapshots are moved out of \
            the directory",
        )
        .step("Do not start the server yet: it would load the data of another cluster", [])
        .say(&format!(
            "This node's own log has every entry from 1 to {last}, so it needs no snapshot"
        ))
        .change(away, [Action::SetAside(dir.to_owned())])
        .say(VERIFY_AGAIN)
        .local()
        .into()
}

/// Whether `remedy` is for a log and a snapshot from two clusters.
pub fn ends_mix_up(remedy: &Remedy) -> bool {
    matches!(remedy, Remedy::Procedure(it) if it.name == KEEP_ONE)
}

/// For a log and a snapshot from two clusters.
pub(super) fn keep_one(steps: &[&str]) -> Remedy {
    let procedure = Procedure::new(KEEP_ONE, Loss::OwnCopyOrLaterWrites)
        .ending(
            ". Do not start the server before both the log and the snapshot belong to this node",
        )
        .say("Do not start the server: it would mix the data of two clusters");
    steps
        .iter()
        .fold(procedure, |procedure, step| procedure.say(step))
        .say(
            "Without the correct file, wait until the other voters have a leader, then move the \
             data directory aside and let the node rejoin the cluster",
        )
        .say(
            "For a single-node cluster, restore a backup, which loses every write since the \
            backup",
        )
        .after_backup()
        .into()
}

/// For an only voter in `dir` that may start on its damaged state file, and whose log ends at `last`.
/// `lacks` says what may then be missing.
pub(crate) fn start_on_damaged_state(dir: &Path, last: LogIndex, lacks: &str) -> Remedy {
    let start = ["This node is the sole voter, so try to start and unseal it as it is", lacks];
    let rebuild = format!(
        "if it does not become active, stop it, and rebuild its state from a BACKUP and the entries up to {last}"
    );
    let cut = last.0.saturating_add(1);
    let rewind = [
        Word::Raftlog(Verb::Rewind),
        Word::Node(dir.to_owned()),
        Word::Flag("before"),
        Word::text(cut),
        Word::Flag("base"),
        Word::Blank("BACKUP"),
        Word::Switch("in-place"),
    ];
    let restore =
        "A restore destroys every write after its backup, so restore a backup only if both fail";
    Procedure::sentences("restore-or-continue", Loss::UnprovenEntries, start)
        .after_backup()
        .step(&rebuild, rewind)
        .step(restore, [])
        .into()
}
