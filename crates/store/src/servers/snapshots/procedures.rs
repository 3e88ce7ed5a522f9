//! The steps around a start on a snapshot.

use std::path::Path;

use crate::io::shell::quoted_path;
use crate::servers::snapshots::rqlite::COPY_DATABASE;
use raftlog_model::LogIndex;
use raftlog_model::remedy::{Loss, Lost, Procedure, Remedy, Word};

pub(super) const CORRECT_STATE: &str = "correct-state";
pub(super) const CORRECT_CHECKSUM: &str = "correct-checksum";
const KEEP_ONE: &str = "keep-one";

/// What an only voter on hashicorp/raft must do if it starts on its snapshot alone.
pub const TERM_BEGINS_ANEW: &str = "Without its log it begins again in term 1, and CAN LOSE NEW WRITES at its next \
    snapshot. So keep clients away from such a start, stop the server once it leads, and run \
    `raftlog repair` on its directory and the steps that it prints: that raises the term";

/// How such a voter, whose snapshot reaches the entry `last`, gets a log again.
pub(crate) fn start_without_log(last: LogIndex) -> Remedy {
    let text = format!(
        "Delete nothing. If a backup reaches beyond entry {last}, restore it. If not, and if no other \
         server has joined since, go on from the snapshot: only entries after {last} are lost. \
         Without its log the server begins again in term 1, and CAN LOSE NEW WRITES until a repair \
         raises the term. So keep clients away, start the server, and stop it once it leads. Run \
         `raftlog repair` on its directory, and the steps that it prints. Only then start it for clients"
    );
    let start = Remedy::Start(last);
    let procedure = Procedure::sentence("start", start.loses(), &text);
    procedure.losing(Lost::After(last)).after_backup().released_as(start)
}

/// For a node of rqlite that cannot load its snapshots.
pub(super) fn copy_database() -> Remedy {
    let text = "If other voters have a leader, let this node join again with an empty directory. Do not start an only \
                voter, because that may delete db.sqlite, which is usually newer than any backup. Copy db.sqlite \
                and db.sqlite-wal elsewhere, and run `PRAGMA integrity_check` on the copy with sqlite3. If that \
                prints ok, load the copy into a new node with `.boot` in rqlite's shell; it may lack the last \
                writes. Otherwise restore a backup, which loses every write since then";
    Procedure::sentence(COPY_DATABASE, Loss::OwnCopyOrLaterWrites, text).after_backup().into()
}

/// For one that may still start, and fails when it next reads its snapshots.
pub(super) fn save_database() -> Remedy {
    let text = "If other voters have a leader, let this node join again with an empty directory. An only voter may \
                still start on db.sqlite: save its data at once with `.backup` in rqlite's shell, and load that into \
                a new node with `.boot`";
    Procedure::sentence("save-database", Loss::OwnCopyOrLaterWrites, text).after_backup().into()
}

/// Puts the byte `right` at `offset` in the state of a snapshot.
pub(super) fn correct_state(file: &Path, offset: u64, right: u8) -> Remedy {
    let file = quoted_path(file);
    let say = format!("correct byte {offset} of the snapshot, which its checksum locates");
    // Without the test, `dd` would create a file that has gone since.
    let command = format!(
        "test -f {file} && printf '\\{right:03o}' | dd of={file} bs=1 seek={offset} conv=notrunc,fsync"
    );
    let procedure = Procedure::new(CORRECT_STATE, Loss::Nothing).after_backup().local();
    let procedure = procedure.step(&say, [Word::Shell(command)]);
    procedure.step("then run `raftlog verify` on the data directory again", []).into()
}

/// Runs `command`, which writes a snapshot's `meta.json` with the checksum of its state.
pub(super) fn correct_checksum(command: Word) -> Remedy {
    let say = "correct the one wrong character of the checksum in meta.json: the state is intact";
    let procedure = Procedure::new(CORRECT_CHECKSUM, Loss::Nothing).after_backup().local();
    let procedure = procedure.step(say, [command]);
    procedure.step("then run `raftlog verify` on the data directory again", []).into()
}

/// For a node whose log is another cluster's, and whose own snapshot reaches the entry `snapshot`.
pub(super) fn own_log(snapshot: LogIndex) -> Remedy {
    keep_one(&format!(
        "Put this node's own log back in the place of the foreign one. If an only voter has neither \
         that log nor a backup that reaches beyond entry {snapshot}, move the foreign log out of the \
         directory and verify again: the writes after that entry are lost"
    ))
}

/// For a node whose own log has every entry from 1 to `last`, and so needs none of the snapshots in
/// `dir`. All of them go, because the server would fall back on an older one, which may be foreign too.
pub(super) fn without_snapshots(dir: &Path, last: LogIndex) -> Remedy {
    let say = format!(
        "This node's own log has every entry from 1 to {last}, so it needs no snapshot. Move all \
         snapshots out of the directory, because older ones may be foreign too"
    );
    let moving = Word::Shell(format!(" && mv {} ", quoted_path(dir)));
    let command = [Word::shell("mkdir -p "), Word::Aside, moving, Word::Aside, Word::shell("/")];
    Procedure::new(KEEP_ONE, Loss::Nothing)
        .ending(". Do not start the server before the foreign snapshots are moved away")
        .step("Do not start the server yet: it would load the data of another cluster", [])
        .step(&say, command)
        .step("then run `raftlog verify` on the data directory again", [])
        .after_backup()
        .local()
        .into()
}

/// Whether `remedy` is for a log and a snapshot from two clusters.
pub fn ends_mix_up(remedy: &Remedy) -> bool {
    matches!(remedy, Remedy::Procedure(it) if it.name == KEEP_ONE)
}

/// For a log and a snapshot from two clusters.
pub(super) fn keep_one(steps: &str) -> Remedy {
    let without = "Without the right file, wait until the other voters have a leader, then move the data \
                   directory away and let the node join again. An only voter restores a backup, which \
                   loses every write since then";
    Procedure::new(KEEP_ONE, Loss::OwnCopyOrLaterWrites)
        .ending(". Do not start the server before both are this node's own")
        .step("Do not start the server: it would mix the data of two clusters", [])
        .step(steps, [])
        .step(without, [])
        .after_backup()
        .into()
}

/// For an only voter in `dir` that may start on its damaged state file, and whose log ends at `last`.
/// `lacks` says what may then be missing.
pub(crate) fn start_on_damaged_state(dir: &Path, last: LogIndex, lacks: &str) -> Remedy {
    let start =
        format!("This node is the only voter, so try to start and unseal it as it is. {lacks}");
    let rebuild = format!(
        "if it does not become active, stop it, and rebuild its state from a BACKUP and the entries up to {last}"
    );
    let cut = last.0.saturating_add(1);
    let rewind = format!("raftlog rewind {} --before {cut} --base BACKUP --out ", quoted_path(dir));
    let restore =
        "A restore destroys every write after its backup, so restore a backup only if both fail";
    Procedure::sentence("restore-or-continue", Loss::UnprovenEntries, &start)
        .after_backup()
        .step(&rebuild, [Word::shell(rewind), Word::Unused(dir.to_owned(), ".rebuilt")])
        .step(restore, [])
        .into()
}
