//! `compare`: opens the stopped nodes of a cluster, compares their logs, and suggests what to run
//! next.

use std::path::{Path, PathBuf};

use clap::Args;

use crate::compare::nodes::{Cluster, Conflict, ConflictKind};
use crate::compare::nodes::{Comparison, Standing};
use crate::compare::recover::is_supported;
use crate::store::Opened;
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::*;
use crate::ui::opening::source_at;
use crate::ui::quote::{group_flag, quoted_path};
use crate::ui::remedy;
use crate::ui::report::findings::explain_commands;
use crate::ui::report::{Exit, Sources, cluster};
use crate::ui::session::Session;
use crate::ui::step::{Next, Step};
use crate::vfs::Metadata;

#[derive(Debug, Args)]
pub struct Compare {
    /// The nodes: their stores or data directories, in any format, each node once
    #[arg(required = true, value_name = "NODE")]
    pub nodes: Vec<PathBuf>,
    #[command(flatten)]
    pub group: GroupArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Compare) -> Result<Exit> {
    session.run("compare", |answer| {
        let (comparison, stores) = open_and_compare(session, arguments, &mut answer.sources)?;
        answer.exit = match comparison.standing() {
            Standing::Sound => Exit::Ok,
            Standing::Doubtful => Exit::Warnings,
            Standing::Partial => Exit::Partial,
            _ => Exit::Findings,
        };
        answer.advice = stores.iter().find_map(|opened| opened.as_ref().err()?.advice.clone());
        answer.next = next_steps(session, arguments, &comparison, &stores);
        let Comparison { outcome, joint_groups, obstacles, .. } = comparison;
        answer.text = cluster::full_text(
            &outcome.cluster,
            &joint_groups,
            &obstacles,
            &outcome.findings,
            session.out,
        );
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
) -> Result<(Comparison, Vec<OpenedNode>)> {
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
    let named = stores.iter().zip(names.iter().zip(&reasons));
    let nodes: Vec<_> = named
        .map(|(opened, (path, reason))| (&**path, opened.as_ref().map_err(|_| reason.as_str())))
        .collect();
    let (fs, group) = (session.fs.as_ref(), arguments.group.chosen());
    let compared =
        Comparison::of(fs, &nodes, group.as_ref(), remedy::wording, &mut session.watch());
    let comparison = compared.map_err(|error| {
        let path = paths.first().map_or(Path::new(""), PathBuf::as_path);
        errors::for_compare(error, &session.context(path))
    })?;
    Ok((comparison, stores))
}

fn next_steps(
    session: &Session,
    arguments: &Compare,
    comparison: &Comparison,
    stores: &[OpenedNode],
) -> Next {
    let (mut next, flags) = (Next::default(), session.flags.redb.as_flags());
    match comparison.serious_conflict() {
        Some(conflict) => next.extend(inspect_commands(conflict, &flags)),
        None => {
            next.push(verify_command(&comparison.outcome.cluster, &arguments.nodes, &flags));
            next.steps(
                recover_step(arguments, stores, &flags).filter(|_| comparison.lacks_majority()),
            );
        }
    }
    next.extend(explain_commands(&comparison.outcome.findings));
    // The hints for a path without a log would not help with the cluster.
    let failures = stores.iter().filter_map(|opened| opened.as_ref().err());
    let failures =
        failures.filter(|failure| failure.kind != Kind::NotFound || failure.advice.is_some());
    let hints =
        failures.filter(|failure| failure.kind != Kind::Io).flat_map(|failure| &failure.hints);
    next.steps(hints.filter(|hint| hint.say.is_none()).cloned());
    next
}

fn why_not_opened(opened: &OpenedNode) -> String {
    match opened {
        Ok(_) => String::new(),
        Err(failure) if failure.seen.is_empty() => failure.message.clone(),
        Err(failure) => format!("{} ({})", failure.message, failure.seen.join(", ")),
    }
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
fn recover_step(arguments: &Compare, stores: &[OpenedNode], flags: &str) -> Option<Step> {
    let mut products = stores.iter().flatten().filter_map(|opened| opened.description.product());
    let paths: Vec<String> = arguments.nodes.iter().map(|path| quoted_path(path)).collect();
    let (paths, group) = (paths.join(" "), group_flag(arguments.group.chosen().as_ref()));
    products.any(is_supported).then(|| {
        Step::both(
            "if the other voters are lost for good",
            format!("raftlog recover {paths}{group}{flags}"),
        )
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
