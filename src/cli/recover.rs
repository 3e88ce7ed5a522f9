//! `recover`: plans the recovery of a cluster that lost a majority of its voters, and writes the
//! `peers.json` that gives the surviving server its new membership.

use std::path::Path;

use crate::cli::arguments::Recover;
use crate::cli::failure::{Failure, Kind, Result};
use crate::cli::quote::{group_flag, quoted_path};
use crate::cli::session::Session;
use crate::cli::{advice, compare};
use crate::compare::nodes::{Cluster, JointGroups};
use crate::compare::recover::{self, Peers, Recovery, Refusal};
use crate::node::{Node, Source};
use crate::report::{Exit, words};
use crate::store::{Level, Opened};

pub fn run(session: &Session, arguments: &Recover) -> Result<Exit> {
    session.run("recover", |answer| {
        let (compared, joint_groups, stores) =
            compare::open_and_compare(session, &arguments.compare, &mut answer.sources)?;
        let all_unsupported = stores.iter().flatten().all(is_unsupported);
        let mut nodes = arguments.compare.nodes.iter().zip(&stores);
        let unrepairable = nodes.find(|(_, opened)| is_beyond_repair(opened)).map(|(path, _)| path);
        // `plan` opens one of the nodes again, so their locks must be free.
        drop(stores);
        if all_unsupported {
            return Err(refused(session, &Refusal::UnknownProgram, arguments));
        }
        if let Some(path) = unrepairable {
            let message = format!(
                "{} cannot be read, and `repair` cannot help. Bring its log back, or give up the \
                 node and leave it out of the command",
                path.display()
            );
            let flags = session.flags.redb.as_flags();
            let hint = format!("raftlog verify {}{flags}", quoted_path(path));
            return Err(Failure::new(Kind::Refused, message).hint(hint));
        }
        let mut recovery = plan(session, arguments, &compared.cluster, &joint_groups)?;
        if arguments.write {
            let Some(peers) = &mut recovery.peers else {
                let message = "this server uses no peers.json: to see the recovery steps, run the \
                               command without --write";
                return Err(Failure::new(Kind::Usage, message));
            };
            write(session, peers)?;
        }
        answer.text = text(&recovery);
        answer.exit = if recovery.lost.is_empty() { Exit::Ok } else { Exit::Warnings };
        let nodes = &arguments.compare.nodes;
        answer.next.extend(nodes.iter().enumerate().map(|(at, path)| {
            let number = if nodes.len() > 1 { (at + 1).to_string() } else { String::new() };
            format!("raftlog backup {} NEW{number}.tar.gz", quoted_path(path))
        }));
        answer.result = Some(recovery);
        Ok(())
    })
}

/// Whether the log comes from a program that `recover` does not support.
fn is_unsupported(opened: &Opened) -> bool {
    opened.description.product().is_some_and(|product| !recover::is_supported(product))
}

/// Whether a node could not be opened and `repair` would not help, for example because its log is
/// missing.
fn is_beyond_repair(opened: &Result<Opened>) -> bool {
    let suggests_repair = |hint: &String| hint.contains("raftlog repair ");
    opened.as_ref().is_err_and(|failure| !failure.hints.iter().any(suggests_repair))
}

/// Chooses the node to keep, and opens it again to read its identity from its files.
fn plan(
    session: &Session,
    arguments: &Recover,
    cluster: &Cluster,
    joint_groups: &JointGroups,
) -> Result<Recovery> {
    let refused = |why| refused(session, &why, arguments);
    let (verdict, best) =
        recover::choice_with_joint_groups(cluster, joint_groups).map_err(refused)?;
    let path = Path::new(&best.path);
    let opened = session
        .open(path, &session.open_options())
        .map_err(|error| session.opening_failure(path, error))?;
    let source = Source::from(&opened);
    let node = Node::read(source, (Level::Quick, None), None, &mut session.watch())
        .map_err(|error| advice::for_store(error, &session.context(path)))?;
    let member = arguments.member.as_deref();
    recover::plan((verdict, best), (&node, &opened.description), member).map_err(refused)
}

fn refused(session: &Session, why: &Refusal, arguments: &Recover) -> Box<Failure> {
    let kind = match why {
        Refusal::UnknownProgram => Kind::Unsupported,
        Refusal::NoLog => Kind::NotFound,
        _ => Kind::Refused,
    };
    let paths = arguments.compare.nodes.iter().map(|path| quoted_path(path));
    let quoted = |path: &String| quoted_path(path.as_ref());
    let group = group_flag(arguments.compare.group.chosen().as_ref());
    let flags = session.flags.redb.as_flags();
    Failure::new(kind, why.to_string()).hint(match why {
        Refusal::UnknownMember { .. } => "say which member the node is: --member ID".to_owned(),
        Refusal::NoSuchMember { .. } => "name one of these members: --member ID".to_owned(),
        Refusal::Unreadable { path } => {
            format!("raftlog repair {} --out REPAIRED{flags}", quoted(path))
        }
        Refusal::DoesNotStart { path, .. } => format!("raftlog verify {}{flags}", quoted(path)),
        _ => format!("raftlog compare {}{group}{flags}", paths.collect::<Vec<_>>().join(" ")),
    })
}

/// Writes `peers.json` where the server looks for it. The file gets the owner of the directory that
/// it is written to.
fn write(session: &Session, peers: &mut Peers) -> Result<()> {
    // Some servers delete `peers.json` unless there is a `peers.info` next to it, so write
    // `peers.info` first.
    let beside = peers.beside.iter().filter(|path| session.fs.symlink_metadata(path).is_err());
    let beside = beside.map(|path| (path, "made for peers.json\n"));
    for (path, text) in beside.chain([(&peers.path, peers.text.as_str())]) {
        let raft = path.parent().unwrap_or(path);
        let replace_partial = true;
        let target = session.target(path, replace_partial)?.with_permissions_of(raft);
        let target = target.map_err(|error| advice::for_target(error, session, path))?;
        session.write_file(target, text)?;
    }
    peers.written = true;
    Ok(())
}

fn text(recovery: &Recovery) -> String {
    let last_entry = match (recovery.last_index, recovery.last_term) {
        (Some(index), Some(term)) => {
            format!("its log ends with entry {} of term {term}", words::grouped(index.0))
        }
        _ => "it has the newest snapshot".to_owned(),
    };
    let mut text =
        format!("keep   {}: {last_entry}\n", words::escaped_except_backslashes(&recovery.keep));
    let lost: Vec<String> = recovery.lost.iter().map(words::range).collect();
    if !lost.is_empty() {
        text.push_str(&format!("lost   entries {}\n", lost.join(", ")));
    }
    match recovery.missing_voters {
        0 => {}
        1 => text.push_str("lost   entries that only the missing voter has\n"),
        count => {
            text.push_str(&format!("lost   entries that only the {count} missing voters have\n"));
        }
    }
    let mut steps = recovery.steps.clone();
    // The first step is a backup. The operator writes `peers.json` after it, before any server
    // starts.
    steps.splice(1..1, recovery.peers.as_ref().map(peers_step));
    for (number, step) in steps.iter().enumerate() {
        text.push_str(&format!("{}. {step}\n", number + 1));
    }
    text
}

fn peers_step(peers: &Peers) -> String {
    let path = words::path(&peers.path);
    let mut step = match (peers.written, &peers.beside) {
        (true, _) => format!("{path} is written:"),
        (false, None) => format!("write this to {path}, or run the command with --write:"),
        (false, Some(info)) => {
            let info = info.file_name().unwrap_or_default().to_string_lossy();
            format!(
                "write this to {path}, with a file {info} beside it, or run the command with \
                 --write:"
            )
        }
    };
    for line in peers.text.lines() {
        step.push_str(&format!("\n     {}", words::escaped_except_backslashes(line)));
    }
    step
}
