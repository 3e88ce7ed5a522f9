//! How a node on dqlite gets other members.

use std::path::Path;

use crate::io::shell::quoted;
use raftlog_model::Server;
use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};

/// The command that makes `members` the members of the node whose log is in `dir`.
pub(super) fn reconfigure(dir: &Path, members: &[Server]) -> String {
    let file = dir.join("cluster.yaml");
    let order = quoted(format!(".reconfigure {} {}", dir.display(), file.display()).as_ref());
    let values = |it: &Server| format!("{} {}", it.id, quoted(it.address.as_ref()));
    format!(
        "printf -- '- ID: %s\\n  Address: %s\\n  Role: 0\\n' {} > {} && dqlite -s {} db {order}",
        members.iter().map(values).collect::<Vec<_>>().join(" "),
        quoted(file.as_os_str()),
        quoted(members.first().map_or("", |it| &it.address).as_ref()),
    )
}

/// Brings the new address of a node into its log.
pub(super) fn new_address(dir: &Path, moved: &Server, members: &[Server]) -> Remedy {
    let back = "Put the old address back, or bring the new one into the log with .reconfigure";
    let procedure =
        Procedure::new("reconfigure", Loss::Nothing).ending(format!(". {back}")).local();
    match members {
        [_] => procedure.step(back, [Word::Shell(reconfigure(dir, std::slice::from_ref(moved)))]),
        _ => procedure.step(
            &format!(
                "{back}. Stop all nodes; `raftlog recover NODE... --address {}={}` then has the steps",
                moved.id, moved.address
            ),
            [],
        ),
    }
    .into()
}
