//! How a node on dqlite gets other members.

use std::path::Path;

use crate::io::shell::{quoted, quoted_path};
use crate::servers::questions::{Kept, RecoverySteps};
use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};
use raftlog_model::{Server, Suffrage};

/// The files of a node that `.reconfigure` makes outdated, as a test of `find`.
const RAFT_FILES: &str = r"\( -name '[0-9]*-[0-9]*' -o -name 'open-*' -o -name 'snapshot-*' -o -name 'metadata[12]' -o -name cluster.yaml \)";
const OTHERS_JOIN: &str = "never start another node on its old files: it could win the election with an older log. \
    Let it join with an empty directory. To keep it as a member instead, add it to cluster.yaml before \
    .reconfigure, remove its segments, snapshots and metadata files afterwards, and give it the \
    segments, snapshots and cluster.yaml of the kept node";

/// The commands that list `members` in a file, and make them the members of the log in `dir`.
fn reconfigure(dir: &Path, members: &[Server]) -> [String; 2] {
    let file = dir.join("cluster.yaml");
    let order = quoted(format!(".reconfigure {} {}", dir.display(), file.display()).as_ref());
    let values = |it: &Server| {
        format!("{} {} {}", it.id, quoted(it.address.as_ref()), role(it, members.len()))
    };
    let list = format!(
        "printf -- '- ID: %s\\n  Address: %s\\n  Role: %s\\n' {} > {}",
        members.iter().map(values).collect::<Vec<_>>().join(" "),
        quoted(file.as_os_str()),
    );
    let address = quoted(members.first().map_or("", |it| &it.address).as_ref());
    [list, format!("dqlite -s {address} db {order}")]
}

/// Brings the new address of a node into its log.
pub(super) fn new_address(dir: &Path, moved: &Server, members: &[Server]) -> Remedy {
    let back = "Put the old address back, or bring the new one into the log with .reconfigure";
    let procedure =
        Procedure::new("reconfigure", Loss::Nothing).ending(format!(". {back}")).local();
    match members {
        [_] => procedure.step(back, [Word::Shell(reconfigure(dir, std::slice::from_ref(moved)).join(" && "))]),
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

/// A voter or a spare. The leader gives out the other roles.
fn role(member: &Server, count: usize) -> u8 {
    if member.suffrage == Suffrage::Voter || count == 1 { 0 } else { 2 }
}

/// The command that tells the node in `dir` who it is.
fn write_info(dir: &Path, Server { id, address, .. }: &Server) -> String {
    let (address, file) = (quoted(address.as_ref()), quoted_path(&dir.join("info.yaml")));
    format!("printf 'ID: %s\\nAddress: %s\\nRole: 0\\n' {id} {address} > {file}")
}

/// `None` if the id of the kept node is not known.
pub(super) fn recovery(kept: &Kept<'_>) -> Option<RecoverySteps> {
    let (dir, (own, others)) = (&kept.description.store, kept.members.split_first()?);
    let [list, apply] = reconfigure(dir, kept.members);
    let mut then = vec![
        format!("write its id and address: {}", write_info(dir, own)),
        format!("list the members from now on: {list}"),
        format!("bring that list into its log: {apply}"),
    ];
    if !others.is_empty() {
        then.extend(copies(kept, others));
    }
    let start = format!(
        "stop every node, and run the next commands before you start {}. Stop if one fails",
        kept.place
    );
    let join = if others.is_empty() { OTHERS_JOIN } else { "start them all" };
    Some(RecoverySteps { then, ..RecoverySteps::new(start, join) })
}

/// Only one log gets the new entry, and those of the `others` become copies of it.
fn copies(kept: &Kept<'_>, others: &[Server]) -> Vec<String> {
    let from = quoted_path(&kept.description.store);
    // `.reconfigure` writes its entry into a segment of its own.
    let index = kept.last.unwrap_or_default().0.saturating_add(1);
    let if_reconfigured = format!("test -e {from}/{index:016}-{index:016} &&");
    let mut steps = vec![
        "what follows deletes the log, the snapshots and the vote of the other nodes. Give every other node \
         these segments, snapshots, metadata files and cluster.yaml in the place of its own, and its new \
         address in info.yaml"
            .to_owned(),
    ];
    for (other, member) in kept.others.iter().zip(others) {
        let (to, id) = (quoted_path(&other.store), &member.id);
        steps.extend([
            format!("delete those of member {id}: {if_reconfigured} find {to}/ -maxdepth 1 {RAFT_FILES} -delete"),
            format!("copy the new ones: {if_reconfigured} find {from}/ -maxdepth 1 {RAFT_FILES} -exec cp -p -t {to} {{}} +"),
            format!("write its id and address: {}", write_info(&other.store, member)),
        ]);
    }
    steps
}
