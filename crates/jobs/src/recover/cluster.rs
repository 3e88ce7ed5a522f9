//! Opens and compares the nodes that the operator has given to `compare` or `recover`.

use std::path::{Path, PathBuf};

use raftlog_model::{GroupId, Verb};
use raftlog_store::quoted_path;
use raftlog_vfs::{FileKind, Metadata};

use crate::advice::names::new_path;
use crate::advice::{Flag, Invocation, Locations, Step, remedy};
use crate::compare::few_groups::has_no_group;
use crate::compare::members_file::MembersFile;
use crate::compare::nodes::Comparison;
use crate::failure::{Failure, Kind, Result, for_compare};
use crate::session::nodes::{Given, Home, Stored};
use crate::session::opening::source_at;
use crate::session::{Session, Sources};

/// The nodes of a cluster, as the operator has given them.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// Data directories, stores, backups or summaries.
    pub nodes: Vec<PathBuf>,
    /// The members of an application whose logs do not record them.
    pub members_file: Option<GivenMembers>,
    /// The only group to compare.
    pub group: Option<GroupId>,
}

/// The value of `--members-file`.
#[derive(Clone, Debug)]
pub struct GivenMembers {
    /// The path of the file.
    pub path: PathBuf,
    /// Its contents.
    pub members: MembersFile,
}

/// Where the given nodes are.
pub struct Whereabouts {
    /// The places of those that were given as summaries or backups.
    pub homes: Vec<Home>,
    /// Whether any was read as a live copy.
    pub is_live: bool,
}

impl Whereabouts {
    pub(crate) fn of(nodes: &[Given]) -> Whereabouts {
        Whereabouts {
            homes: nodes.iter().filter_map(|node| node.home.clone()).collect(),
            is_live: nodes.iter().any(|node| node.is_live_copy),
        }
    }
}

impl Cluster {
    /// The flags that another `compare` or `recover` of these nodes needs.
    pub(crate) fn flags(&self) -> Vec<Flag> {
        let file = self.members_file.iter().map(|file| Flag::new("members-file", &file.path));
        self.group.iter().map(Flag::for_group).chain(file).collect()
    }

    /// The command `verb` for some of the `nodes`.
    pub(crate) fn command<P: AsRef<Path>>(
        &self,
        verb: Verb,
        nodes: &[P],
        locations: &Locations,
    ) -> Invocation {
        locations.command_on_all(verb, nodes).flags(self.flags())
    }

    /// The command that compares all nodes.
    pub(crate) fn compare_command(&self, locations: &Locations) -> Invocation {
        self.command(Verb::Compare, &self.nodes, locations)
    }

    /// The command that prints a members file to fill in.
    pub fn template_command(&self, locations: &Locations) -> Invocation {
        let compare = locations.command_on_all(Verb::Compare, &self.nodes);
        compare.flags(self.group.iter().map(Flag::for_group)).switch("members-template")
    }

    pub(crate) fn members(&self) -> Option<&MembersFile> {
        self.members_file.as_ref().map(|file| &file.members)
    }

    /// The steps that lead to a members file, and run this command again with it.
    pub(crate) fn steps_for_members(&self, session: &Session) -> Vec<Step> {
        let again = session.asked.clone();
        if let Some(file) = &self.members_file {
            let file = quoted_path(&file.path);
            let say =
                format!("add the voters, the learners and the ids of the replicas to {file}; then");
            return vec![Step::both(say, again)];
        }
        let file = new_path(Path::new("members.toml"), "");
        vec![
            Step::run(self.template_command(&session.locations).into_file(&file)),
            Step::both(
                "in that file, give the id of each node, and the voters and learners; then",
                again.flag("members-file", file),
            ),
        ]
    }
}

pub struct Compared {
    /// `None` if no node can be opened.
    pub comparison: Option<Comparison>,
    pub nodes: Vec<Given>,
}

/// Opens and compares the nodes. Also returns them, in their order. A summary that cannot be read is a
/// failure of the kind `without_summary`.
pub fn open_and_compare(
    session: &Session,
    arguments: &Cluster,
    sources: &mut Sources,
    without_summary: Kind,
) -> Result<Compared> {
    let (paths, mut seeing) = (&arguments.nodes, session.clone());
    let mut described: Vec<_> = paths.iter().map(|path| source_at(path)).collect();
    let mut nodes = Vec::new();
    // The files in a backup get their identities from it, so only its own shows that it is given twice.
    let files = paths
        .iter()
        .filter(|path| session.fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File));
    refuse_duplicates(session, files.map(|path| (path, path.as_path())))?;
    for (path, source) in paths.iter().zip(&mut described) {
        let node;
        (node, *source) = seeing.open_node(path);
        nodes.push(node);
        if session.signal_exit().is_some() {
            break;
        }
    }
    *sources = Sources::Many(described);
    if let Some(exit) = session.signal_exit() {
        return Err(Failure::cancelled(Some(exit)));
    }
    session.share_layout(&mut nodes)?;
    session.share_group_pattern(&mut nodes)?;
    if let Some(failure) = session.unusable_summary(&mut nodes, without_summary) {
        return Err(failure);
    }
    if nodes.iter().all(|node| node.read.is_err()) {
        return Ok(Compared { comparison: None, nodes });
    }
    let stores = nodes.iter().map(|node| match &node.read {
        Ok(Stored::Opened(opened)) => (&node.name, opened.description.store.as_path()),
        _ => (&node.name, node.name.as_path()),
    });
    refuse_duplicates(&seeing, stores)?;
    let names: Vec<_> = paths.iter().map(|path| path.to_string_lossy()).collect();
    let reasons: Vec<String> = nodes.iter().map(why_not_opened).collect();
    let named = nodes.iter().zip(names.iter().zip(&reasons));
    let subjects: Vec<_> = named
        .map(|(node, (path, reason))| (&**path, node.subject().ok_or(reason.as_str())))
        .collect();
    let (fs, group) = (seeing.fs.as_ref(), arguments.group.clone());
    let compared = Comparison::with_wording(
        fs,
        &subjects,
        group.as_ref(),
        arguments.members(),
        None,
        &mut session.watch(),
    );
    let mut comparison = compared.map_err(|error| {
        let path = paths.first().map_or(Path::new(""), PathBuf::as_path);
        for_compare(error, &session.context(path))
    })?;
    for path in nodes_without_entries(&seeing, &nodes) {
        if comparison.include_without_groups(&path.to_string_lossy()) {
            nodes.retain(|node| node.name != path);
        }
    }
    // No step can change a file in an archive.
    for backup in nodes.iter().filter(|node| node.home.is_some()) {
        comparison.outcome.findings.update(|finding| {
            if finding.advice.as_ref().is_some_and(|it| it.subject.starts_with(&backup.name)) {
                finding.tell(remedy::wording);
                finding.advice = None;
            }
        });
    }
    Ok(Compared { comparison: Some(comparison), nodes })
}

/// The `nodes` that were not opened only because their redb files have no entries of any group.
fn nodes_without_entries(session: &Session, nodes: &[Given]) -> Vec<PathBuf> {
    let mut logs = Vec::new();
    for node in nodes {
        match &node.read {
            Ok(Stored::Opened(opened)) => logs.push(opened.description.store.as_path()),
            Ok(Stored::Summary(summary)) => {
                logs.extend(summary.node_state().map(|(_, log)| log.store.as_path()));
            }
            Err(_) => {}
        }
    }
    let mut found = Vec::new();
    for node in nodes {
        let has_no_log = node.read.as_ref().is_err_and(|failure| failure.kind == Kind::NotFound);
        if has_no_log && has_no_group(session.fs.as_ref(), &node.name, &logs) {
            found.push(node.name.clone());
        }
    }
    found
}

/// The failure if none of the `nodes` can be opened.
pub fn none_opened(nodes: Vec<Given>) -> Box<Failure> {
    let failures = nodes.into_iter().filter_map(|node| Some((node.name, node.read.err()?)));
    // A mistyped path is reported first, wherever it stands, and a saved snapshot last.
    let first = failures.min_by_key(|(name, failure)| {
        (failure.kind != Kind::NotFound, failure.kind == Kind::Unsupported, name.clone())
    });
    match first {
        Some((_, failure)) => failure,
        None => Failure::new(Kind::Usage, "no node was given"),
    }
}

/// The node that the operator has called `name`.
pub fn node_called<'n>(nodes: &'n [Given], name: &str) -> Option<&'n Given> {
    nodes.iter().find(|node| node.name.to_string_lossy() == name)
}

fn why_not_opened(node: &Given) -> String {
    match &node.read {
        Ok(_) => String::new(),
        Err(failure) if failure.seen.is_empty() => failure.message.clone(),
        Err(failure) => format!("{} ({})", failure.message, failure.seen.join(", ")),
    }
}

/// Refuses a node that was given twice, because it would count twice towards the majority.
fn refuse_duplicates<'p>(
    session: &Session,
    stores: impl Iterator<Item = (&'p PathBuf, &'p Path)>,
) -> Result<()> {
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
