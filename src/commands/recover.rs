//! `recover`: plans the recovery of a cluster that lost a majority of its voters, and writes the
//! `peers.json` that gives the surviving server its new membership.

use std::sync::LazyLock;

use clap::Args;

use crate::commands::compare::{self, Compare, node_called};
use crate::compare::nodes::Comparison;
use crate::compare::recover::{self, Peers, Recovery, Refusal, Survivor};
use crate::compare::summary::relocated;
use crate::model::remedy::{Advice, Remedy};
use crate::node::NodeState;
use crate::store::servers::{Facts, UNKNOWN_PROGRAM, listed};
use crate::store::{Level, Owner};
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::one_of;
use crate::ui::nodes::{Given, Home, Located, Stored};
use crate::ui::quote::{group_flag, quoted, quoted_path};
use crate::ui::report::Paint;
use crate::ui::report::{Exit, words};
use crate::ui::session::Session;
use crate::ui::step::Step;

/// The servers whose directories may look like any program's.
static SERVERS: LazyLock<Vec<Owner>> = LazyLock::new(|| listed(Facts::uses_raft_folder));

#[derive(Debug, Args)]
pub struct Recover {
    /// Write peers.json next to the log of the node to keep
    #[arg(long)]
    pub write: bool,
    /// Id of the node to keep, if its files do not record it
    #[arg(long, value_name = "ID")]
    pub member: Option<String>,
    /// The server that owns the nodes, if nothing in them shows it
    #[arg(long, value_name = "NAME", hide_short_help = true)]
    #[arg(value_parser = one_of(&SERVERS, Owner::id))]
    pub server: Option<Owner>,
    #[command(flatten)]
    pub compare: Compare,
}

pub fn run(session: &Session, arguments: &Recover) -> Result<Exit> {
    session.run("recover", |answer| {
        let (comparison, nodes) =
            compare::open_and_compare(session, &arguments.compare, &mut answer.sources)?;
        let refused = |why: &Refusal| refused(session, why, arguments, &nodes);
        let mut servers = nodes.iter().filter_map(Given::server).peekable();
        let all_unsupported = servers.peek().is_some() && recover::is_hopeless(servers);
        // Why each node that could not be opened is in the way, and what to do about it.
        let unopened = nodes
            .iter()
            .filter_map(|node| Some((&node.name, node.read.as_ref().err()?.advice.clone())));
        let unopened: Vec<_> = unopened.collect();
        if all_unsupported {
            return Err(refused(&Refusal::UnknownProgram));
        }
        let is_repair = |advice: &Advice| matches!(advice.remedy, Remedy::Repair(_));
        if let Some((path, advice)) =
            unopened.iter().find(|(_, advice)| !advice.as_ref().is_some_and(is_repair))
        {
            answer.advice.clone_from(advice);
            let message = format!(
                "{} cannot be read, and `repair` cannot help. Bring its log back, or give up the \
                 node and leave it out of the command",
                path.display()
            );
            let flags = session.flags.redb.as_flags();
            let hint = format!("raftlog verify {}{flags}", quoted_path(path));
            return Err(Failure::new(Kind::Refused, message).command(hint));
        }
        let planned = plan(session, arguments, &comparison, &nodes);
        let mut recovery = planned.inspect_err(|_| {
            let errors = comparison.outcome.findings.iter().filter(|finding| finding.is_error());
            let unopened = unopened.iter().map(|(_, advice)| advice.as_ref());
            answer.advice =
                unopened.chain(errors.map(|error| error.advice.as_ref())).flatten().next().cloned();
        })?;
        let kept = node_called(&nodes, &recovery.keep);
        let home = kept.and_then(|node| node.home.as_ref());
        // On its own machine, the node is the only one given.
        let write_there = kept.filter(|_| home.is_some() && recovery.peers.is_some()).map(|node| {
            let member =
                arguments.member.iter().map(|id| format!(" --member {}", quoted(id.as_ref())));
            let server = arguments.server.map(|server| format!(" --server {}", server.id()));
            node.at_home(
                "recover",
                &member.chain(server).chain([" --write".to_owned()]).collect::<String>(),
            )
        });
        if let Some(step) = write_there.clone().filter(|_| arguments.write) {
            let message = format!(
                "{} is not the node's directory, so peers.json cannot be written here",
                recovery.keep
            );
            return Err(Failure::new(Kind::Refused, message).hints([step]));
        }
        if arguments.write {
            let Some(peers) = &mut recovery.peers else {
                let message = "this server uses no peers.json: to see the recovery steps, run the \
                               command without --write";
                return Err(Failure::new(Kind::Usage, message));
            };
            write(session, peers)?;
        }
        answer.text = text(&recovery, home, session.out);
        answer.exit = if recovery.lost.is_empty() { Exit::Ok } else { Exit::Warnings };
        let lost = recovery.lost.iter().find(|lost| Some(lost.last()) <= recovery.last_index);
        answer.next.steps(lost.zip(kept).map(|(lost, node)| {
            node.reading(
                "inspect",
                &format!(" --entries --index {}..{} --payload auto", lost.first(), lost.last()),
            )
        }));
        answer.next.steps(nodes.iter().enumerate().map(|(at, node)| {
            let number = if nodes.len() > 1 { (at + 1).to_string() } else { String::new() };
            node.at_home("backup", &format!(" NEW{number}.tar.gz"))
        }));
        answer.next.steps(write_there);
        let located = Located::new(recovery, &nodes, comparison.untold);
        answer.text += &session.out.folded(&located.text());
        answer.result = Some(located);
        Ok(())
    })
}

/// Chooses the node to keep, and reads its identity from its files.
fn plan(
    session: &Session,
    arguments: &Recover,
    comparison: &Comparison,
    nodes: &[Given],
) -> Result<Recovery> {
    let refused = |why| refused(session, &why, arguments, nodes);
    let member = arguments.member.as_deref();
    let renamed = member.and_then(|id| recover::renamed_voter(&comparison.outcome.cluster, id));
    let (verdict, best) = renamed.map_or_else(|| comparison.node_to_keep(), Ok).map_err(refused)?;
    let kept = node_called(nodes, &best.path).ok_or_else(|| refused(Refusal::NoLog))?;
    let (mut node, description) = match &kept.read {
        Ok(Stored::Opened(opened)) => {
            let node = NodeState::read(
                opened.as_ref().into(),
                Level::Quick,
                None,
                None,
                &mut session.watch(),
            )
            .map_err(|error| {
                errors::for_store(error, &session.context(&kept.name).of(&opened.description))
            })?;
            let mut description = opened.description.clone();
            if let Some(home) = &kept.home {
                description.store = relocated(&description.store, &description.path, &home.path);
            }
            (node, description)
        }
        Ok(Stored::Summary(summary)) => {
            let (node, description) = summary.node_state().map_err(|_| refused(Refusal::NoLog))?;
            (node.clone(), description.clone())
        }
        Err(_) => return Err(refused(Refusal::NoLog)),
    };
    if node.server.is_none_or(|server| server == UNKNOWN_PROGRAM) {
        node.server = arguments.server.or(node.server);
    }
    let place =
        |node: &Given| node.home.as_ref().map_or(node.name.display().to_string(), Home::words);
    let is_spread = nodes.iter().any(|node| node.home.is_some());
    let others = nodes.iter().filter(|node| is_spread && node.name != kept.name);
    let others: Vec<String> = others.map(place).collect();
    Survivor {
        verdict,
        view: best,
        node: &node,
        description: &description,
        member,
        place: &place(kept),
        others: &others,
    }
    .plan()
    .map_err(refused)
}

fn refused(session: &Session, why: &Refusal, arguments: &Recover, nodes: &[Given]) -> Box<Failure> {
    let kind = match why {
        Refusal::UnknownProgram => Kind::Unsupported,
        Refusal::NoLog => Kind::NotFound,
        _ => Kind::Refused,
    };
    let paths = arguments.compare.nodes.iter().map(|path| quoted_path(path));
    let group = group_flag(arguments.compare.group.chosen().as_ref());
    let flags = session.flags.redb.as_flags();
    Failure::new(kind, why.to_string()).hints([match why {
        Refusal::UnknownMember { .. } => Step::say("say which member the node is: --member ID"),
        Refusal::NoSuchMember { .. } => Step::say("name one of these members: --member ID"),
        Refusal::UnknownProgram => Step::say("if one of these servers owns the nodes, name it: --server NAME"),
        Refusal::CanLead(nodes) if nodes.len() == 1 && arguments.compare.nodes.len() == 1 => Step::say(
            "if the id in its configuration has changed, set it back, or give the new one: --member ID",
        ),
        Refusal::Unreadable { path } if let Some(node) = node_called(nodes, path) => match node.read {
            // A summary does not say whether a repair can help.
            Ok(Stored::Summary(_)) => node.at_home("verify", &flags),
            _ => node.at_home("repair", &format!(" --out REPAIRED{flags}")),
        }
        Refusal::DoesNotStart { path, .. } if let Some(node) = node_called(nodes, path) => {
            node.at_home("verify", &flags)
        }
        _ => Step::run(format!(
            "raftlog compare {}{group}{flags}",
            paths.collect::<Vec<_>>().join(" ")
        )),
    }])
}

/// Writes `peers.json` where the server looks for it. The file gets the owner of the directory that
/// it is written to.
fn write(session: &Session, peers: &mut Peers) -> Result<()> {
    for (path, text) in peers.files(session.fs.as_ref()) {
        let raft = path.parent().unwrap_or(path);
        let replace_partial = true;
        let target = session.target(path, replace_partial)?.with_permissions_of(raft);
        let target = target.map_err(|error| errors::for_target(error, session, path))?;
        session.write_file(target, text)?;
    }
    peers.written = true;
    Ok(())
}

fn text(recovery: &Recovery, home: Option<&Home>, paint: Paint) -> String {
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
    let mut text = paint.folded(&text);
    // The text of a file is copied, so its lines must not be folded.
    let mut steps: Vec<(String, &str)> =
        recovery.steps.iter().map(|step| (words::escaped_except_backslashes(step), "")).collect();
    // The first step is a backup. The operator writes `peers.json` after it, before any server
    // starts.
    steps.splice(
        1..1,
        recovery.peers.as_ref().map(|peers| (peers_step(peers, home), peers.text.as_str())),
    );
    let restore = home.filter(|home| home.kind == "backup").map(|home| {
        let (backup, place) = (quoted(home.node.as_ref()), home.words());
        let step = format!(
            "if {place} is still there, it may be newer than this backup: run recover with it \
             instead. Otherwise put the backup there: raftlog restore {backup} {}",
            quoted_path(&home.path)
        );
        (words::escaped_except_backslashes(&step), "")
    });
    steps.splice(0..0, restore);
    for (number, (step, file)) in steps.iter().enumerate() {
        text.push_str(&paint.folded(&format!("{}. {step}\n", number + 1)));
        text.extend(
            file.lines().map(|line| format!("     {}\n", words::escaped_except_backslashes(line))),
        );
    }
    text
}

fn peers_step(peers: &Peers, home: Option<&Home>) -> String {
    let machine =
        home.map_or(String::new(), |home| format!(" on {}", words::escaped(&home.machine())));
    let path = words::path(&peers.path) + &machine;
    match (peers.written, &peers.beside) {
        (true, _) => format!("{path} is written:"),
        (false, None) => format!("write this to {path}, or run the command with --write:"),
        (false, Some(info)) => {
            let info = info.file_name().unwrap_or_default().to_string_lossy();
            format!(
                "write this to {path}, with a file {info} beside it, or run the command with \
                 --write:"
            )
        }
    }
}
