//! How a node on dqlite gets other members.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use raftlog_model::change::Action;
use raftlog_model::remedy::{Loss, Procedure, Remedy, Word};
use raftlog_model::{Server, Suffrage, Term};

use crate::api::Format;
use crate::formats::dqlite::yaml::{CLUSTER, INFO};
use crate::servers::questions::{Kept, Means, RecoveryStep, RecoverySteps};
use crate::servers::{Log, Recognised};

const OTHERS_JOIN: &str = "never start another node with its old files: it could win the election \
    with an older log. Let it join with an empty directory. To keep it as a member instead, run \
    recover with its directory and an --address for every member";

/// The file in `dir` that lists `members`, with its text.
fn member_list(dir: &Path, members: &[Server]) -> (PathBuf, String) {
    let lines = |it: &Server| {
        format!("- ID: {}\n  Address: {}\n  Role: {}\n", it.id, it.address, role(it, members.len()))
    };
    (dir.join(CLUSTER), members.iter().map(lines).collect())
}

/// The command that makes the members in that file those of the log in `dir`. `own` is the node's member.
fn reconfigure(dir: &Path, own: &Server) -> Vec<Word> {
    let order = format!(".reconfigure {} {}", dir.display(), dir.join(CLUSTER).display());
    vec![Word::Shell("dqlite -s"), Word::text(&own.address), Word::Shell("db"), Word::Text(order)]
}

/// Brings the new address of a node into its log.
pub(super) fn new_address(dir: &Path, moved: &Server, members: &[Server]) -> Remedy {
    let back = "Restore the old address, or write the new address to the log with .reconfigure";
    let procedure = Procedure::sentence("reconfigure", Loss::Nothing, back).local();
    if members.len() > 1 {
        let Server { id, address, .. } = moved;
        let recover = format!(
            "Stop all nodes; `raftlog recover NODE... --address {id}={address}` then prints the \
             steps"
        );
        return procedure.say(&recover).into();
    }
    let (file, text) = member_list(dir, std::slice::from_ref(moved));
    procedure
        .change(
            "to use the new address, list it in cluster.yaml",
            [Action::Write { file, bytes: text.into() }],
        )
        .step("then write that list to the log", reconfigure(dir, moved))
        .into()
}

/// A voter or a spare. The leader gives out the other roles.
fn role(member: &Server, count: usize) -> u8 {
    if member.suffrage == Suffrage::Voter || count == 1 { 0 } else { 2 }
}

/// The file that tells the node in `dir` who it is, with its text.
fn identity(dir: &Path, Server { id, address, .. }: &Server) -> (PathBuf, String) {
    (dir.join(INFO), format!("ID: {id}\nAddress: {address}\nRole: 0\n"))
}

/// `None` if the id of the kept node is not known.
pub(super) fn recovery(kept: &Kept<'_>) -> Option<RecoverySteps> {
    let (dir, (own, others)) = (&kept.description.store, kept.members.split_first()?);
    let mut files = vec![identity(dir, own), member_list(dir, kept.members)];
    files
        .extend(kept.others.iter().zip(others).map(|(node, member)| identity(&node.store, member)));
    let mut then = vec![
        RecoveryStep::new(
            "write the ids and addresses to info.yaml, and the members to cluster.yaml",
            Means::Write(files),
        ),
        RecoveryStep::new("write the members to its log", Means::Command(reconfigure(dir, own))),
    ];
    // Only one log gets the new entry, and those of the others become copies of it.
    let copy = "the next command replaces the log, the snapshots and the vote of the other nodes \
        with copies from this node";
    if !kept.others.is_empty() {
        let dirs = [dir].into_iter().chain(kept.others.iter().map(|node| &node.store));
        then.push(RecoveryStep::new(copy, Means::CopyLog(dirs.cloned().collect())));
    }
    if kept.others.len() < others.len() {
        let elsewhere = format!(
            "on the machine of each other node, run recover on that node with the same addresses \
             and --write, and none of its other steps. Then transfer a COPY of this directory to \
             that machine: {copy}"
        );
        then.push(RecoveryStep::new(elsewhere, Means::CopyLog(vec!["COPY".into(), "NODE".into()])));
    }
    let start = format!(
        "stop every node, and run the next commands before you start {}. Stop if one fails",
        kept.place
    );
    let join = if others.is_empty() { OTHERS_JOIN } else { "start all nodes" };
    Some(RecoverySteps { then, ..RecoverySteps::new(start, join) })
}

/// Replaces the segments, snapshots, metadata files and `cluster.yaml` of `to` with those of `from`,
/// whose log is `log`.
///
/// # Errors
/// Why that would be wrong.
#[doc(hidden)]
pub fn copy_reconfigured_log(
    log: &Log,
    from: &Recognised,
    to: &Recognised,
) -> Result<Vec<Action>, &'static str> {
    if [from.format, to.format] != [Format::Dqlite; 2] {
        return Err("only dqlite needs this: other servers get the log from their leader");
    }
    // `.reconfigure` appends an entry of term 1.
    let forced =
        log.membership.as_ref().filter(|it| it.since.term == Term(1) && log.last == Some(it.since));
    let members = &forced
        .ok_or("the log of the first node does not end with the entry of .reconfigure")?
        .servers;
    let is_member = |node: &Recognised| {
        let own = node.ownership.as_ref().and_then(|it| it.node.as_ref().zip(it.address.as_ref()));
        members.iter().any(|member| Some((&member.id, &member.address)) == own)
    };
    if !is_member(from) || !is_member(to) {
        return Err(
            "the id and the address in info.yaml are not among the members that .reconfigure has written",
        );
    }
    let names = |node: &Recognised| -> BTreeSet<OsString> {
        let names = node.files.iter().filter_map(|file| file.path.file_name());
        names.chain([CLUSTER.as_ref()]).filter(|name| *name != INFO).map(OsStr::to_owned).collect()
    };
    let (new, old) = (names(from), names(to));
    let install = |name| Action::Install { new: from.store.join(name), at: to.store.join(name) };
    let outdated = old.difference(&new).map(|name| Action::SetAside(to.store.join(name)));
    Ok(new.iter().map(install).chain(outdated).collect())
}
