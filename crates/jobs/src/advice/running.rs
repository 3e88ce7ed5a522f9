//! What comes before any step that stops a server whose files are damaged.

use raftlog_store::servers::Owner;

use crate::advice::{Invocation, Step, shell};

/// `check_again` verifies the running node.
pub fn steps_to_save(server: Option<Owner>, check_again: Invocation) -> Vec<Step> {
    const KEEP_RUNNING: &str =
        "do not stop the server yet: its memory may have the only complete copy of the data";
    let export = server.and_then(|server| server.operation.export_while_running);
    let export = export.unwrap_or("export the data through its API");
    let Some(command) = server.and_then(|server| server.operation.snapshot_command) else {
        let or_snapshot =
            if server.is_none() { ", and save a snapshot with its client" } else { "" };
        return vec![Step::say(format!("{KEEP_RUNNING}. First {export}{or_snapshot}"))];
    };
    let save = format!(
        "{KEEP_RUNNING}. If its log or database is damaged, a snapshot can crash it, so first {export}. \
         Save a snapshot from this server's address, in a directory that only you can read"
    );
    vec![
        // The usual name may be that of the last good backup.
        Step::both(save, shell(command).argument("before-stop.snap")),
        Step::say(format!("if that fails, {export}")),
        Step::both(
            "a new snapshot may have repaired the node, so verify it once more",
            check_again,
        ),
        Step::say(
            "if the damage remains, go on below. A stop changes the files, so then take the commands from `verify` without --live",
        ),
    ]
}
