//! The steps around a start on a snapshot.

use raftlog_model::LogIndex;
use raftlog_model::remedy::{Lost, Procedure, Remedy};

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
