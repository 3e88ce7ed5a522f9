//! `compare`: opens the stopped nodes of a cluster, compares their logs, and suggests what to run
//! next.

use std::path::{Path, PathBuf};

use crate::cli::advice;
use crate::cli::arguments::Compare;
use crate::cli::failure::{Failure, Kind, Result};
use crate::cli::opening::source_at;
use crate::cli::quote::{group_flag, quoted_path};
use crate::cli::session::{Session, exit_for_severity};
use crate::compare::nodes::{
    self, Cluster, Conflict, ConflictKind, Given, JointGroups, LeftOutKind, Outcome, WhyNotKind,
};
use crate::compare::recover::is_supported;
use crate::report::findings::explain_commands;
use crate::report::{Exit, Sources, cluster};
use crate::store::{Format, Opened, StoreFile};
use crate::vfs::{FileKind, Fs, Metadata, OpenMode, have_same_bytes};

pub fn run(session: &Session, arguments: &Compare) -> Result<Exit> {
    session.run("compare", |answer| {
        let (outcome, joint_groups, stores) =
            open_and_compare(session, arguments, &mut answer.sources)?;
        answer.text = cluster::text_with_joint_groups(
            &outcome.cluster,
            &joint_groups,
            &outcome.findings,
            session.out,
        );
        answer.exit = exit_code(&outcome, &joint_groups);
        answer.next = next_commands(session, arguments, (&outcome, &joint_groups), &stores);
        answer.findings = outcome.findings;
        answer.result = Some(outcome.cluster);
        Ok(())
    })
}

/// The store of a node, or why it could not be opened.
type OpenedNode = Result<Opened>;

/// Opens and compares the nodes. Also returns their stores, in the order of the nodes.
pub fn open_and_compare(
    session: &Session,
    arguments: &Compare,
    sources: &mut Sources,
) -> Result<(Outcome, JointGroups, Vec<OpenedNode>)> {
    let (paths, options) = (&arguments.nodes, session.open_options());
    let mut described: Vec<_> = paths.iter().map(|path| source_at(path)).collect();
    let mut stores = Vec::new();
    for (path, source) in paths.iter().zip(&mut described) {
        stores.push(session.open_and_describe((path, source), &options));
        if session.interruption.exit().is_some() {
            break;
        }
    }
    *sources = Sources::Many(described);
    if let Some(exit) = session.interruption.exit() {
        return Err(Failure::cancelled(Some(exit)));
    }
    if stores.iter().all(Result::is_err)
        && let Some(Err(failure)) = stores.drain(..).next()
    {
        return Err(failure);
    }
    refuse_duplicates(session, paths, &stores)?;
    let names: Vec<_> = paths.iter().map(|path| path.to_string_lossy()).collect();
    let reasons: Vec<String> = stores.iter().map(why_not_opened).collect();
    let fs = session.fs.as_ref();
    let mut nodes: Vec<Given<'_>> = Vec::new();
    for (opened, (path, reason)) in stores.iter().zip(names.iter().zip(&reasons)) {
        let mut earlier = stores.iter().take(nodes.len()).enumerate();
        // Look for an earlier node with a byte-identical store. `twin` holds that node's position,
        // and whether one store must be a copy of the other.
        let twin = opened.as_ref().ok().and_then(|this| {
            earlier.find_map(|(at, other)| {
                let other = other.as_ref().ok()?;
                are_equal_stores(fs, other, this).then(|| (at, is_clone(fs, this, other)))
            })
        });
        nodes.push(Given {
            path,
            opened: opened.as_ref().map(Into::into).map_err(|_| reason.as_str()),
            same_as: twin.map(|(at, _)| at),
            is_clone: twin.is_some_and(|(_, is_clone)| is_clone),
        });
    }
    let group = arguments.group.chosen();
    let compared = nodes::compare_with_joint_groups(&nodes, group.as_ref(), &mut session.watch());
    let (outcome, joint_groups) = compared.map_err(|error| {
        let path = paths.first().map_or(Path::new(""), PathBuf::as_path);
        advice::for_compare(error, &session.context(path))
    })?;
    Ok((outcome, joint_groups, stores))
}

fn next_commands(
    session: &Session,
    arguments: &Compare,
    (outcome, joint_groups): (&Outcome, &JointGroups),
    stores: &[OpenedNode],
) -> Vec<String> {
    let flags = session.flags.redb.as_flags();
    let mut next = match outcome.cluster.conflict.as_ref().filter(|one| needs_operator(one)) {
        Some(conflict) => inspect_commands(conflict, &flags),
        None => {
            let mut next = vec![verify_command(&outcome.cluster, &arguments.nodes, &flags)];
            if lacks_majority(&outcome.cluster, joint_groups) {
                next.extend(recover_command(arguments, stores, &flags));
            }
            next
        }
    };
    next.extend(explain_commands(&outcome.findings));
    let hints = stores.iter().filter_map(|opened| Some(&opened.as_ref().err()?.hints)).flatten();
    let is_useful = |hint: &&String| hint.starts_with("raftlog ") && *hint != "raftlog formats";
    next.extend(hints.filter(is_useful).cloned());
    next
}

fn why_not_opened(opened: &OpenedNode) -> String {
    match opened {
        Ok(_) => String::new(),
        Err(failure) if failure.seen.is_empty() => failure.message.clone(),
        Err(failure) => format!("{} ({})", failure.message, failure.seen.join(", ")),
    }
}

/// Whether the operator must resolve the conflict. Uncommitted entries from an old leader need no
/// action, because the next leader removes them.
fn needs_operator(conflict: &Conflict) -> bool {
    conflict.kind != ConflictKind::Diverged
}

/// Chooses the exit code:
///
/// - 1 if committed entries may differ or something is damaged.
/// - 4 if a node is unreadable or from another cluster.
/// - 3 if no leader can be elected, or if a node is a copy of another, is not a member, cannot be
///   identified, cannot start, or has lost its stored term and vote.
fn exit_code(outcome: &Outcome, joint_groups: &JointGroups) -> Exit {
    use WhyNotKind::{Fault, LostVote, OtherMembers, UnknownMember};
    let cluster = &outcome.cluster;
    let is_strict = false;
    let findings_exit =
        match outcome.unreadable || cluster.conflict.as_ref().is_some_and(needs_operator) {
            true => Exit::Findings,
            false => exit_for_severity(outcome.findings.worst(), is_strict),
        };
    let left_out = cluster.nodes.iter().filter_map(|node| node.left_out.as_ref());
    let left_out_exits = left_out.map(|left_out| match left_out.kind {
        LeftOutKind::Unreadable | LeftOutKind::OtherCluster => Exit::Partial,
        LeftOutKind::Copy => Exit::Warnings,
    });
    let has_nonmember = cluster.nodes.iter().any(|node| node.no_member_since.is_some());
    let mut obstacles = cluster.nodes.iter().filter_map(|node| node.why_not.as_ref());
    let has_obstacle =
        obstacles.any(|why| matches!(why.kind, Fault | OtherMembers | LostVote | UnknownMember));
    // An empty `may_lead` is normal in two cases: the logs record no terms, so eligibility is
    // unknown, or all logs are empty, so any node can lead.
    let has_no_leader = cluster.groups.iter().any(|group| {
        let nodes = || cluster.nodes.iter().filter(|node| node.group == group.group);
        group.may_lead.is_empty()
            && nodes().any(|node| node.last_index.is_some())
            && nodes().all(|node| node.may_lead.is_some() || node.left_out.is_some())
    });
    let has_warning =
        lacks_majority(cluster, joint_groups) || has_nonmember || has_obstacle || has_no_leader;
    left_out_exits
        .chain(has_warning.then_some(Exit::Warnings))
        .fold(findings_exit, Exit::more_serious)
}

/// Whether, in any group, the voters among the nodes that the operator named may be too few to
/// elect a leader.
fn lacks_majority(cluster: &Cluster, joint_groups: &JointGroups) -> bool {
    cluster.groups.iter().any(|group| !group.is_majority_given(joint_groups.get(&group.group)))
}

/// A `verify` command for the compared nodes, or for all `given` nodes if none was compared.
fn verify_command(cluster: &Cluster, given: &[PathBuf], flags: &str) -> String {
    let compared = cluster.nodes.iter().filter(|node| node.left_out.is_none());
    let mut compared: Vec<&Path> = compared.map(|node| node.path.as_ref()).collect();
    if compared.is_empty() {
        compared.extend(given.iter().map(PathBuf::as_path));
    }
    let mut paths: Vec<String> = Vec::new();
    for path in compared {
        let path = quoted_path(path);
        if !paths.contains(&path) {
            paths.push(path);
        }
    }
    format!("raftlog verify {}{flags}", paths.join(" "))
}

/// The command for a cluster that lost its majority for good. `None` if raftlog cannot recover the
/// cluster.
fn recover_command(arguments: &Compare, stores: &[OpenedNode], flags: &str) -> Option<String> {
    let mut products = stores.iter().flatten().filter_map(|opened| opened.description.product());
    let paths: Vec<String> = arguments.nodes.iter().map(|path| quoted_path(path)).collect();
    let (paths, group) = (paths.join(" "), group_flag(arguments.group.chosen().as_ref()));
    products.any(is_supported).then(|| {
        format!("if the other voters are lost for good: raftlog recover {paths}{group}{flags}")
    })
}

/// The commands that show where two nodes differ.
fn inspect_commands(conflict: &Conflict, flags: &str) -> Vec<String> {
    let index = conflict.index.0;
    let range = format!("{}..{}", index.saturating_sub(1), index.saturating_add(1));
    let group = group_flag(Some(&conflict.group).filter(|group| group.name().is_some()));
    let paths = [&conflict.a.path, &conflict.b.path].map(|path| quoted_path(path.as_ref()));
    let inspect = |path: &String| {
        format!("raftlog inspect {path} --entries --index {range} --payload auto{group}{flags}")
    };
    let mut next: Vec<String> = paths.iter().map(inspect).collect();
    if conflict.kind == ConflictKind::Impossible {
        next.push(format!("raftlog verify {}{flags}", paths.join(" ")));
    }
    next
}

/// Whether one of two stores with the same bytes must be a copy of the other.
///
/// raft-wal records file creation times, so the logs of two real nodes always differ, and identical
/// logs must be copies. In other formats, two real nodes can have identical logs as long as no
/// server has written to them, because raftlog writes the same bytes for equal logs. In these
/// formats, identical logs count as copies only if a server has written to them and the two data
/// directories are identical too.
fn is_clone(fs: &dyn Fs, a: &Opened, b: &Opened) -> bool {
    let dirs = a.description.data_dir.as_ref().zip(b.description.data_dir.as_ref());
    let depth = 0;
    a.description.format == Format::RaftWal
        || a.store.is_in_use() && dirs.is_some_and(|(a, b)| have_same_files(fs, a, b, depth))
}

fn are_equal_stores(fs: &dyn Fs, a: &Opened, b: &Opened) -> bool {
    let (a, b) = (&a.description, &b.description);
    let is_same = |(a, b): (&StoreFile, &StoreFile)| {
        a.size_bytes == b.size_bytes && have_same_contents(fs, &a.path, &b.path)
    };
    a.format == b.format
        && a.files.len() == b.files.len()
        && a.files.iter().zip(&b.files).all(is_same)
}

/// Whether two directories hold the same files. `depth` counts the levels below the data
/// directories.
fn have_same_files(fs: &dyn Fs, a: &Path, b: &Path, depth: usize) -> bool {
    const DEPTH_MAX: usize = 8;
    let (Ok(in_a), Ok(in_b)) = (fs.list(a), fs.list(b)) else { return false };
    let is_same = |(a, b): (&PathBuf, &PathBuf)| {
        let found = (fs.symlink_metadata(a), fs.symlink_metadata(b));
        let (Ok(found_a), Ok(found_b)) = found else { return false };
        a.file_name() == b.file_name()
            && (found_a.kind, found_a.size_bytes) == (found_b.kind, found_b.size_bytes)
            && match found_a.kind {
                FileKind::Dir => have_same_files(fs, a, b, depth + 1),
                FileKind::File => have_same_contents(fs, a, b),
                _ => true,
            }
    };
    depth < DEPTH_MAX && in_a.len() == in_b.len() && in_a.iter().zip(&in_b).all(is_same)
}

fn have_same_contents(fs: &dyn Fs, a: &Path, b: &Path) -> bool {
    let files = [a, b].map(|path| fs.open(path, OpenMode::Read));
    let [Ok(a), Ok(b)] = &files else { return false };
    have_same_bytes(a.as_ref(), b.as_ref()).unwrap_or(false)
}

/// Refuses a node that was given twice, because it would count twice towards the majority.
fn refuse_duplicates(session: &Session, paths: &[PathBuf], stores: &[OpenedNode]) -> Result<()> {
    let stores = paths.iter().zip(stores).map(|(path, opened)| match opened {
        Ok(opened) => (path, opened.description.store.as_path()),
        Err(_) => (path, path.as_path()),
    });
    let Some((first, second)) = first_duplicate(session, stores) else { return Ok(()) };
    let message = format!("{} and {} are the same node", first.display(), second.display());
    Err(Failure::new(Kind::Usage, message).hint("give each node only once"))
}

/// Looks for two paths in `named` that lead to the same file or directory. Returns the names of the
/// first such pair, or `None` if there is no such pair.
pub fn first_duplicate<'p, N: Copy>(
    session: &Session,
    named: impl Iterator<Item = (N, &'p Path)>,
) -> Option<(N, N)> {
    let mut known = Vec::new();
    for (name, path) in named {
        let Ok(Metadata { identity, .. }) = session.fs.metadata(path) else { continue };
        if let Some((_, earlier)) = known.iter().find(|(known, _)| *known == identity) {
            return Some((*earlier, name));
        }
        known.push((identity, name));
    }
    None
}
