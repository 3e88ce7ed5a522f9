//! What comes before any step that stops a server whose files are damaged.

use std::path::Path;

use crate::store::servers::{Owner, places_of_store};
use crate::store::unused_name;
use crate::ui::location;
use crate::ui::quote::quoted_path;
use crate::ui::step::Step;
use crate::vfs::Fs;

/// The steps if a process still has the deleted store of `node` open. Its server would wait forever for that
/// file instead of saving a snapshot.
pub fn steps_to_copy_deleted_store(fs: &dyn Fs, node: &Path, has_log: bool) -> Option<Vec<Step>> {
    let (server, (holder, open)) = places_of_store(node)
        .find_map(|(server, store)| Some((server, fs.deleted_file(&store)?)))?;
    let pid = holder.pid?;
    let copy = quoted_path(&unused_name(fs, Path::new("before-stop.db"), ""));
    let open = quoted_path(&open);
    let last = if has_log {
        Step::both(
            "then stop the server, and follow the steps of this command instead of those below",
            location::command("verify", node, &format!(" --base {copy}")),
        )
    } else {
        let flag = server.operation.flag_for_copied_store;
        let with_flag = flag.map(|flag| format!(" with {flag}")).unwrap_or_default();
        Step::say(format!(
            "without a log, any write after the copy is lost: keep all clients away, and copy the store \
             again before you stop the server. Unless other members have a leader, restore the cluster \
             from that copy{with_flag}"
        ))
    };
    Some(vec![
        Step::both(
            "do not stop the server yet: its key-value store was deleted, and only its process still has it. \
             Pause the process for a copy, in a directory that only you can read",
            format!("kill -STOP {pid} && cp -p {open} {copy} && sync {copy}; kill -CONT {pid}"),
        ),
        Step::both(
            "continue only if the copy has no errors. It lacks a SHA-256, which is only a warning",
            format!("raftlog verify {copy}"),
        ),
        last,
    ])
}

/// `check_again` verifies the running node.
pub fn steps_to_save(server: Option<Owner>, check_again: String) -> Vec<Step> {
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
        Step::both(save, command.replace("backup.snap", "before-stop.snap")),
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
