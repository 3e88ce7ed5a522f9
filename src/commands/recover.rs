//! `recover`: plans the recovery of a cluster that lost a majority of its voters, and writes the
//! `peers.json` that gives the surviving server its new membership.

mod application;
mod damaged;
mod sharded;
mod writing;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::LazyLock;

use clap::Args;

use crate::commands::compare::{self, Compare, node_called};
use crate::compare::addresses::Address;
use crate::compare::nodes::Comparison;
use crate::compare::recover::request::{Error, GivenNode, NodeFiles, Request};
use crate::compare::recover::{self, Peers, Plan, Recovery, Refusal};
use crate::model::change::Losses;
use crate::model::remedy::{Advice, Remedy};
use crate::model::{Code, Finding, Server};
use crate::store::Owner;
use crate::store::servers::questions::{Means, RecoveryStep};
use crate::store::servers::snapshots::undialable;
use crate::store::servers::{Facts, listed};
use crate::ui::changing::step_to_accept;
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::{LossArgs, one_of};
use crate::ui::nodes::{Given, Home, Located, Stored};
use crate::ui::quote::{quoted, quoted_path};
use crate::ui::report::Paint;
use crate::ui::report::cluster::brief::REORDERED;
use crate::ui::report::{Exit, words};
use crate::ui::session::{Answer, Session};
use crate::ui::shared_flags::{self, Shared};
use crate::ui::step::Step;
use crate::ui::{location, remedy};
use crate::vfs::FileKind;

/// The servers whose directories may look like any program's.
static SERVERS: LazyLock<Vec<Owner>> = LazyLock::new(|| listed(Facts::uses_raft_folder));

#[derive(Debug, Args)]
#[command(mut_arg("allow_loss", |flag| flag.requires("change").hide_short_help(true)))]
#[command(group = clap::ArgGroup::new("change").args(["write", "copy_log"]))]
pub struct Recover {
    /// Prepare the node to keep: repair it if necessary, and write its new membership
    #[arg(long)]
    pub write: bool,
    /// For dqlite, after .reconfigure: copy the log of the first node to the others
    #[arg(long, conflicts_with_all = ["write", "member", "address"], hide_short_help = true)]
    pub copy_log: bool,
    #[command(flatten)]
    pub loss: LossArgs,
    #[arg(long, shared = shared_flags::MEMBER)]
    pub member: Option<String>,
    /// A member's new address, or a new id with its address; repeat for each member that moves
    ///
    /// Several values may be separated by commas. All members are kept, and the flag also works if
    /// the cluster still has a quorum. There is one exception: if you give a single address, and
    /// the given nodes are not a majority, every other member is removed. To move a cluster one
    /// machine at a time, list all members.
    #[arg(long, value_name = "ID=HOST:PORT", value_parser = address, value_delimiter = ',')]
    pub address: Vec<Address>,
    /// For an application whose logs do not record its members: how many voters the cluster, or each group, had
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(1..), hide_short_help = true)]
    pub voters: Option<u8>,
    /// The server that the nodes belong to, if it cannot be detected from their files
    #[arg(long, value_name = "NAME", hide_short_help = true)]
    #[arg(value_parser = one_of(&SERVERS, Owner::id))]
    pub server: Option<Owner>,
    #[command(flatten)]
    pub compare: Compare,
}

fn address(text: &str) -> Result<Address, String> {
    const EXPECTED: &str = "expected ID=HOST:PORT, such as n1=10.0.0.5:8300";
    let parts = text.split_once('=').map(|(id, address)| (id.trim(), address.trim()));
    let (id, address) = parts.filter(|(id, _)| !id.is_empty()).ok_or(EXPECTED)?;
    if let Some(why) = undialable(address) {
        return Err(format!("no member could connect to {address:?}: {why}; {EXPECTED}"));
    }
    Ok((id.to_owned(), address.to_owned()))
}

pub fn run(session: &Session, arguments: &Recover) -> Result<Exit> {
    let session = &session.watching_reads();
    session.run("recover", |answer| {
        let ids: BTreeSet<&String> = arguments.address.iter().map(|(id, _)| id).collect();
        if ids.len() < arguments.address.len() {
            return Err(Failure::new(Kind::Usage, "--address lists a member twice")
                .hint("give each id once"));
        }
        let compared = compare::open_and_compare(
            session,
            &arguments.compare,
            &mut answer.sources,
            Kind::Refused,
        )?;
        let doubt =
            compared.comparison.as_ref().and_then(|found| found.doubt_about_history.clone());
        let is_reordered =
            compared.comparison.as_ref().is_some_and(Comparison::has_reordered_entries);
        let outcome = recover_from(session, arguments, compared, answer);
        if is_reordered && outcome.is_ok() {
            let note = format!("{REORDERED}; the plan takes them for equal");
            answer.text += &session.out.folded(&format!("note: {note}\n"));
            answer.findings.push(Finding::note(Code::UNCHECKED, note));
        }
        match doubt {
            Some(doubt) => with_doubt(&doubt, outcome, answer, session.out),
            None => outcome,
        }
    })
}

/// Puts `doubt` before the plan or the refusal, which both assume that the nodes share one history.
fn with_doubt<R>(
    doubt: &str,
    outcome: Result<()>,
    answer: &mut Answer<R>,
    paint: Paint,
) -> Result<()> {
    if let Err(mut failure) = outcome {
        failure.message = format!("{doubt}. Otherwise: {}", failure.message);
        return Err(failure);
    }
    let warning =
        format!("{} {}\n", paint.warning("warning:"), words::escaped_except_backslashes(doubt));
    answer.text.insert_str(0, &paint.folded(&warning));
    answer.findings.push(Finding::note(Code::UNCHECKED, doubt.to_owned()));
    Ok(())
}

fn recover_from(
    session: &Session,
    arguments: &Recover,
    compared: compare::Compared,
    answer: &mut Answer<Located<Plan>>,
) -> Result<()> {
    let compare::Compared { mut comparison, nodes } = compared;
    if let Some(comparison) = comparison.as_ref().filter(|found| !found.old_summaries.is_empty()) {
        let message = format!("{}: {}", comparison.old_summaries.join(", "), recover::OLD_SUMMARY);
        let steps = compare::steps_to_renew(comparison, &nodes);
        return Err(Failure::new(Kind::Refused, message).hints(steps));
    }
    if !arguments.copy_log
        && let Some(plan) = session.plan(
            &nodes,
            comparison.as_mut(),
            arguments.member.as_ref(),
            arguments.voters.map(usize::from),
            arguments.compare.members(),
        )?
        && !comparison.as_ref().is_some_and(|found| plan.is_optional_for_recovery(found))
    {
        let comparison = comparison.as_ref();
        if arguments.address.is_empty() {
            return damaged::follow(session, arguments, &plan, comparison, &nodes, answer);
        }
        damaged::refuse_new_addresses(arguments, &plan, comparison)?;
    }
    let Some(comparison) = comparison else { return Err(compare::none_opened(nodes)) };
    if let Some(node) = nodes.iter().find(|node| node.is_partly_changed()) {
        answer.advice = node.read.as_ref().err().and_then(|failure| failure.advice.clone());
        let name = words::path(&node.name);
        let message = format!("raftlog was interrupted while it changed {name}");
        let again =
            Step::both("then run this command again", session.context(&node.name).command_line());
        let steps = compare::steps_to_finish(&nodes).into_iter().chain([again]);
        return Err(Failure::new(Kind::Refused, message).hints(steps));
    }
    if arguments.copy_log {
        return writing::copy_log(session, &nodes, arguments.loss.allowed(), answer);
    }
    if comparison.is_of_application() {
        return application::run(session, arguments, &comparison, &nodes, answer);
    }
    let refused = |why: &Refusal| refused(why, arguments, &nodes);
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
    refuse_file_without_log(session, arguments, &nodes)?;
    let is_repair = |advice: &Advice| matches!(advice.remedy, Remedy::Repair(_));
    if let Some((path, advice)) =
        unopened.iter().find(|(_, advice)| !advice.as_ref().is_some_and(is_repair))
    {
        answer.advice.clone_from(advice);
        let message = format!(
            "{} cannot be read, and `repair` cannot help. Restore its log, or treat the node \
                 as lost and leave it out of the command",
            path.display()
        );
        let hint = location::command("verify", path, "");
        return Err(Failure::new(Kind::Refused, message).command(hint));
    }
    let planned = plan(session, arguments, &comparison, &nodes);
    let new_addresses =
        planned.as_ref().map(|(_, addresses)| addresses.clone()).unwrap_or_default();
    let planned = planned.map(|(plan, _)| plan);
    let mut plan =
        planned.inspect_err(|_| answer.advice = first_remedy(&nodes, Some(&comparison)))?;
    let Plan { recovery, other_peers, removed, steps, .. } = &mut plan;
    let files = writing::files(session, recovery.peers.iter().chain(&*other_peers), steps);
    let kept = node_called(&nodes, &recovery.keep);
    let home = kept.and_then(|node| node.home.as_ref());
    // On its own machine, the node is the only one given.
    let write_there = kept.filter(|_| home.is_some() && !files.is_empty()).map(|node| {
        let member = arguments.member.iter().map(|id| format!(" --member {}", quoted(id.as_ref())));
        let server = arguments.server.map(|server| format!(" --server {}", server.id()));
        let address = |(id, address): &Address| {
            format!(" --address {}", quoted(format!("{id}={address}").as_ref()))
        };
        let addresses = new_addresses.iter().map(address);
        node.at_home(
            "recover",
            &member
                .chain(server)
                .chain(addresses)
                .chain([" --write".to_owned()])
                .collect::<String>(),
        )
    });
    let has_copies =
        nodes.len() > 1 && steps.iter().any(|it| matches!(it.means, Means::CopyLog(_)));
    let elsewhere =
        nodes.iter().find(|node| node.home.is_some() && (!other_peers.is_empty() || has_copies));
    let not_here =
        write_there.clone().or(elsewhere.map(|_| Step::say("run the command without --write")));
    if let Some(step) = not_here.filter(|_| arguments.write) {
        let message = format!(
            "{} is not the node's directory, so peers.json cannot be written here",
            elsewhere.map_or(recovery.keep.clone(), |node| node.name.display().to_string())
        );
        return Err(Failure::new(Kind::Refused, message).hints([step]));
    }
    if arguments.write {
        if files.is_empty() {
            let message = "this server uses no peers.json: to see the recovery steps, run the \
                               command without --write";
            return Err(Failure::new(Kind::Usage, message));
        }
        writing::write(session, &nodes, &files)?;
        recovery.peers.iter_mut().chain(&mut *other_peers).for_each(|it| it.written = true);
    }
    let write = write_there.clone().and_then(|step| step.command);
    let write = write.unwrap_or_else(|| session.context(Path::new("")).rerun_with("--write"));
    let steps: Vec<Step> =
        steps.iter().map(|step| worded(step, (!arguments.write).then_some(&write))).collect();
    recovery.steps = steps.iter().map(Step::to_string).collect();
    answer.text = headline(&recovery.keep, arguments.write, session.out)
        + &text(recovery, steps, other_peers, removed, home, session.out);
    answer.is_plan = !arguments.write;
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
    let located = Located::new(plan, comparison.status(), &nodes, comparison.untold);
    answer.text += &session.out.folded(&located.text());
    answer.result = Some(located);
    Ok(())
}

/// Refuses a file such as a saved snapshot, which is intact although it does not open as a node.
fn refuse_file_without_log(session: &Session, arguments: &Recover, nodes: &[Given]) -> Result<()> {
    for node in nodes {
        let Err(failure) = &node.read else { continue };
        let is_file =
            session.fs.metadata(&node.name).is_ok_and(|found| found.kind == FileKind::File);
        if is_file && failure.kind == Kind::Unsupported && failure.advice.is_none() {
            let message = format!("{} has no log from which to recover", words::path(&node.name));
            let group = arguments.compare.flags();
            let step = Step::both(
                "to see the next step for these files",
                location::command_on_all("compare", &arguments.compare.nodes, &group),
            );
            return Err(Failure::new(Kind::Refused, message).hints([step]));
        }
    }
    Ok(())
}

/// The remedy of the first node that cannot be opened, or else that of the first error.
fn first_remedy(nodes: &[Given], comparison: Option<&Comparison>) -> Option<Advice> {
    let unopened = nodes.iter().find_map(|node| node.read.as_ref().err()?.advice.clone());
    unopened.or_else(|| {
        let mut errors = comparison?.outcome.findings.iter().filter(|finding| finding.is_error());
        errors.find_map(|error| error.advice.clone())
    })
}

/// The nodes as the job takes them.
fn for_job(nodes: &[Given]) -> Vec<GivenNode<'_>> {
    let mut given = Vec::new();
    for node in nodes {
        let files = node.read.as_ref().ok().map(|stored| match stored {
            Stored::Opened(opened) => NodeFiles::Opened(opened),
            Stored::Summary(summary) => NodeFiles::Summary(summary),
        });
        let home = node.home.as_ref();
        given.push(GivenNode {
            name: &node.name,
            files,
            home: home.map(|home| home.path.as_path()),
            place: home.map_or(node.name.display().to_string(), Home::words),
        });
    }
    given
}

fn plan(
    session: &Session,
    arguments: &Recover,
    comparison: &Comparison,
    nodes: &[Given],
) -> Result<(Plan, Vec<Address>)> {
    let member = arguments.member.as_deref();
    let request = Request { member, addresses: &arguments.address, server: arguments.server };
    let planned = request.plan(comparison, &for_job(nodes), &mut session.watch());
    planned.map_err(|error| match error {
        Error::Refused(why) => refused_plan(session, &why, arguments, comparison, nodes),
        error => failure_of(error, member, session),
    })
}

fn refused_plan(
    session: &Session,
    why: &Refusal,
    arguments: &Recover,
    comparison: &Comparison,
    nodes: &[Given],
) -> Box<Failure> {
    let is_doubt = matches!(why, Refusal::Doubtful { .. }) && arguments.address.is_empty();
    let steps = compare::steps_of(comparison.safe_start());
    if is_doubt && !steps.is_empty() {
        return Failure::new(Kind::Refused, why.to_string()).hints(steps);
    }
    if let Refusal::Prepared { path, told } = why
        && let Some(node) = node_called(nodes, path)
        && writing::has_written_peers(session, node)
    {
        let message = format!("{path} already has a peers.json, from `recover --write`: {told}");
        let revert = Step::both("to remove the file", location::command("revert", &node.name, ""));
        return Failure::new(Kind::Refused, message)
            .hint("to continue that recovery, start the node")
            .hints([revert]);
    }
    let mut failure = refused(why, arguments, nodes);
    if is_doubt {
        failure.advice.clone_from(&comparison.own_way);
    }
    failure
}

fn failure_of(error: Error, member: Option<&str>, session: &Session) -> Box<Failure> {
    let refused = Failure::new(Kind::Refused, error.to_string());
    let unchanged = format!("{error}; nothing was changed");
    match error {
        Error::Refused(_) => refused,
        Error::SharedAddress(_) => refused.hint("give each of them its own --address ID=HOST:PORT"),
        Error::KeptNodeCrashes { path, steps, .. } => {
            let flag =
                member.map_or(String::new(), |id| format!(" --member {}", quoted(id.as_ref())));
            let as_member =
                |step: Step| Step { command: step.command.map(|it| it + &flag), ..step };
            refused.hints(remedy::steps_of(&steps, path.as_ref()).into_iter().map(as_member))
        }
        Error::OtherNodeCrashes { kept, .. } => refused.hint(format!(
            "give only {kept} and its own --address. The other nodes then rejoin with empty data \
             directories"
        )),
        Error::Unfit { .. } => Failure::new(Kind::Refused, unchanged),
        Error::Consent => {
            let accept = step_to_accept(Losses::ALL, &session.context(Path::new("")));
            Failure::new(Kind::Loss, unchanged).hints([accept])
        }
        Error::Read(path, error) => errors::for_store(error, &session.context(&path)),
    }
}

fn refused(why: &Refusal, arguments: &Recover, nodes: &[Given]) -> Box<Failure> {
    let kind = match why {
        Refusal::UnknownProgram => Kind::Unsupported,
        Refusal::NoLog => Kind::NotFound,
        _ => Kind::Refused,
    };
    let group = arguments.compare.flags();
    Failure::new(kind, why.to_string()).hints([match why {
        Refusal::UnknownMember { .. } => Step::say("specify the node's member id: --member ID"),
        Refusal::NoSuchMember { .. } => Step::say(
            "specify one of these members with --member ID. A new id requires --address \
             ID=HOST:PORT, either for this node alone or for all members",
        ),
        Refusal::UnknownProgram => {
            Step::say("if the nodes belong to one of these servers, specify it: --server NAME")
        }
        Refusal::CanLead(nodes) if nodes.len() == 1 && arguments.compare.nodes.len() == 1 => Step::say(
            "if the id in its configuration has changed, restore the old id, or specify the new \
             id: --member ID. For a new address: --address ID=HOST:PORT",
        ),
        Refusal::Unreadable { path } if let Some(node) = node_called(nodes, path) => match node.read {
            // A summary does not say whether a repair can help.
            Ok(Stored::Summary(_)) => node.at_home("verify", ""),
            _ => node.at_home("repair", " --in-place"),
        }
        Refusal::DoesNotStart { path, .. } if let Some(node) = node_called(nodes, path) => {
            node.at_home("verify", "")
        }
        _ => Step::run(location::command_on_all("compare", &arguments.compare.nodes, &group)),
    }])
}

/// `write` is the command that writes the files; `None` if that has been done.
fn worded(RecoveryStep { say, means, .. }: &RecoveryStep, write: Option<&String>) -> Step {
    match (means, write) {
        (Means::Command(command), _) => Step::both(say, command),
        (Means::Write(_), Some(command)) => Step::both(say, command),
        (Means::Write(_), None) => Step::say(format!("done: {say}")),
        (Means::CopyLog(dirs), _) => {
            Step::both(say, location::command_on_all("recover", dirs, " --copy-log --allow-loss"))
        }
        _ => Step::say(say),
    }
}

fn headline(kept: &str, is_written: bool, paint: Paint) -> String {
    let kept = words::escaped_except_backslashes(kept);
    paint.folded(&if is_written {
        format!(
            "{}  {kept} is prepared for the recovery; continue with the steps below\n",
            paint.good("done")
        )
    } else {
        format!(
            "{}  recover the cluster from {kept} as follows; nothing was changed\n",
            paint.strong("plan")
        )
    })
}

fn text(
    recovery: &Recovery,
    steps: Vec<Step>,
    other_peers: &[Peers],
    removed: &[Server],
    home: Option<&Home>,
    paint: Paint,
) -> String {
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
        let noun = if matches!(recovery.lost[..], [one] if one.count() == 1) {
            "entry"
        } else {
            "entries"
        };
        text.push_str(&format!("lost   {noun} {}\n", lost.join(", ")));
        text.push_str("       clients may have been told that these writes succeeded\n");
    }
    match recovery.missing_voters {
        0 => {}
        1 => text.push_str("lost   entries that only the missing voter has\n"),
        count => {
            text.push_str(&format!("lost   entries that only the {count} missing voters have\n"));
        }
    }
    for Server { id, address, .. } in removed {
        let member = words::escaped(format!("{id} {address}").trim_end());
        text.push_str(&format!("drop   {member} is removed from the cluster\n"));
    }
    let mut text = paint.folded(&text);
    // The text of a file is copied, so its lines must not be folded.
    let mut steps: Vec<(Step, &str)> = steps.iter().map(|step| (step.escaped(), "")).collect();
    // The first step is a backup. The operator writes `peers.json` after it, before any server
    // starts.
    steps.splice(
        1..1,
        recovery
            .peers
            .as_ref()
            .map(|peers| (Step::say(peers_step(peers, home)), peers.text.as_str())),
    );
    steps.splice(
        2..2,
        other_peers.iter().map(|peers| {
            let verb = if peers.written { "was also written" } else { "needs the same contents" };
            (Step::say(format!("{} {verb}", words::path(&peers.path))), "")
        }),
    );
    let restore = home.filter(|home| home.kind == "backup").map(|home| {
        let (backup, place) = (quoted(home.node.as_ref()), home.words());
        let say = format!(
            "if {place} still exists, it may be newer than this backup: run recover on it instead. \
             Otherwise restore the backup there"
        );
        let command = format!("raftlog restore {backup} {}", quoted_path(&home.path));
        (Step::both(say, command).escaped(), "")
    });
    steps.splice(0..0, restore);
    for (number, (step, file)) in steps.iter().enumerate() {
        let label = format!("{}. ", number + 1);
        text.push_str(&format!("{label}{}\n", step.indented(label.len(), paint)));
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
        (true, _) => format!("{path} was written:"),
        (false, None) => format!("write this to {path}, or run the command with --write:"),
        (false, Some(info)) => {
            let info = info.file_name().unwrap_or_default().to_string_lossy();
            format!(
                "write this to {path}, with a file {info} next to it, or run the command with \
                 --write:"
            )
        }
    }
}
