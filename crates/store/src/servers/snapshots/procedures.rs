//! The steps around a start on a snapshot.

use crate::servers::snapshots::rqlite::COPY_DATABASE;
use raftlog_model::LogIndex;
use raftlog_model::remedy::{Loss, Lost, Procedure, Remedy};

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
