//! How a node on dqlite gets other members.

use std::path::Path;

use crate::io::shell::{quoted, quoted_path};
use crate::servers::questions::Kept;
use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};
use raftlog_model::{Server, Suffrage};

/// The command that makes `members` the members of the node whose log is in `dir`.
pub(super) fn reconfigure(dir: &Path, members: &[Server]) -> String {
    let file = dir.join("cluster.yaml");
    let order = quoted(format!(".reconfigure {} {}", dir.display(), file.display()).as_ref());
    let values = |it: &Server| {
        format!("{} {} {}", it.id, quoted(it.address.as_ref()), role(it, members.len()))
    };
    format!(
        "printf -- '- ID: %s\\n  Address: %s\\n  Role: %s\\n' {} > {} && dqlite -s {} db {order}",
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

/// A voter or a spare. The leader gives out the other roles.
fn role(member: &Server, count: usize) -> u8 {
    if member.suffrage == Suffrage::Voter || count == 1 { 0 } else { 2 }
}

/// The command that tells the node in `dir` who it is.
pub(super) fn write_info(dir: &Path, Server { id, address, .. }: &Server) -> String {
    let (address, file) = (quoted(address.as_ref()), quoted_path(&dir.join("info.yaml")));
    format!("printf 'ID: %s\\nAddress: %s\\nRole: 0\\n' {id} {address} > {file}")
}

/// The steps that keep all members. Only one log gets the new entry, and the others are copies of it.
pub(super) fn moving_all(kept: &Kept<'_>) -> [String; 2] {
    let dir = &kept.description.store;
    let own = kept.members.first().map(|own| write_info(dir, own)).unwrap_or_default();
    let first = format!("give it the new members: {own} && {}", reconfigure(dir, kept.members));
    let names = r"\( -name '[0-9]*-[0-9]*' -o -name 'open-*' -o -name 'snapshot-*' -o -name 'metadata[12]' -o -name cluster.yaml \)";
    let copy = |(other, member): (&&crate::servers::Recognised, &Server)| {
        let (from, to) = (quoted_path(dir), quoted_path(&other.store));
        format!(
            "find {to}/ -maxdepth 1 {names} -delete && find {from}/ -maxdepth 1 {names} -exec cp -p -t {to} {{}} + && {}",
            write_info(&other.store, member)
        )
    };
    let copies: Vec<String> =
        kept.others.iter().zip(kept.members.iter().skip(1)).map(copy).collect();
    let mut second = "this step deletes the log, the snapshots and the vote of the other nodes. \
                      Give every other node these segments, snapshots, metadata files and cluster.yaml in the place of \
                      its own, and its new address in info.yaml. Then start them all"
        .to_owned();
    second.extend((!copies.is_empty()).then(|| format!(": {}", copies.join(" && "))));
    [first, second]
}
