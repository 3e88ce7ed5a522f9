//! Finds the files that a server's user cannot open, as after a tool was run as root.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use crate::model::change::Action;
use crate::model::remedy::{Advice, Loss, Procedure};
use crate::model::{Finding, Rule, Severity};
use crate::store::node_files::NodeFiles;
use crate::store::{Input, Recognised, has_own_name, place_of};
use crate::vfs::{FileKind, Fs, Metadata, Owner, parent_of};

/// So many names in the folder of the snapshots are looked at.
const NAMES_MAX: usize = 1_000;
pub(super) const CHOWN: &str = "chown";
const READ: u32 = 0o4;
const WRITE: u32 = 0o2;
const ENTER: u32 = 0o1;

/// The finding for all such files. The server's user is the first owner other than root, or else the
/// owner of the data directory. A server that runs as root opens everything, and often does so in a
/// user's directory, so it is a warning only if the files of a known server show the user.
///
/// `source` is the log of `node`, if that could be opened.
pub(super) fn finding(
    fs: &dyn Fs,
    node: &Recognised,
    source: Option<Input<'_>>,
) -> Option<Finding> {
    let named_dir = Some(&node.path).filter(|path| **path != node.store);
    let top = node.data_dir.as_ref().or(named_dir)?;
    let found = needed(fs, node, top, source).into_iter();
    let found: Vec<(PathBuf, u32, Metadata)> = found
        .filter_map(|(path, rights)| fs.metadata(&path).ok().map(|it| (path, rights, it)))
        .collect();
    let of_files = found.iter().map(|(.., file)| file.owner).find(|owner| owner.uid != 0);
    // The path of the working directory may be empty.
    let of_directory = fs.metadata(&Path::new(".").join(top)).ok().map(|dir| dir.owner);
    let user = of_files.or(of_directory).filter(|owner| owner.uid != 0)?;
    // In a copy that was made read-only, the modes say nothing about the node.
    let is_writable = |it: &Metadata| it.kind == FileKind::File && it.mode & 0o222 != 0;
    let asked = if found.iter().any(|(.., it)| is_writable(it)) { !0 } else { !WRITE };
    let is_closed = |(_, rights, it): &&(PathBuf, u32, Metadata)| {
        let rights = if it.kind == FileKind::Dir { rights | ENTER } else { *rights } & asked;
        granted(it, user) & rights != rights
    };
    let closed: Vec<_> = found.iter().filter(is_closed).collect();
    let (first, _, metadata) = closed.first()?;
    let others = match closed.len() - 1 {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    let owned = if of_files.is_some() { "the server's other files" } else { "the data directory" };
    let message = format!("user {}, who owns {owned}, cannot open this file{others}", user.uid);
    let seen = format!("owner {}, mode {:o}", metadata.owner, metadata.mode);
    let hand_over = |(path, ..): &&(PathBuf, u32, Metadata)| Action::SetOwner {
        path: path.clone(),
        uid: user.uid,
        gid: user.gid,
    };
    let mut say = format!("as root, change the owner of these files to {user}");
    let is_known = node.data_dir.is_some() && node.server().is_some_and(|server| server.is_known);
    let is_note = of_files.is_none() || !is_known;
    if is_note {
        say.push_str(", unless the server runs as root");
    }
    let chown =
        Procedure::new(CHOWN, Loss::Nothing).change(&say, closed.iter().map(hand_over)).local();
    let finding = Finding::expecting(Rule::NO_ACCESS, message, format!("owner {user}"), Some(seen))
        .with_detail("Unless the server runs as root, it fails with \"permission denied\"");
    let mut finding = finding.at(place_of(first));
    if is_note {
        finding.severity = Severity::Info;
    }
    // Without a log, the path of `node` is only the place of one.
    let subject = node.data_dir.as_ref().filter(|_| source.is_none()).unwrap_or(&node.path);
    finding.advice = Some(Advice::specific(chown.into(), subject.as_path().into()));
    Some(finding)
}

/// No file shows the groups of a user, so what the group may do counts as granted.
fn granted(file: &Metadata, user: Owner) -> u32 {
    match file.owner.uid == user.uid {
        true => file.mode >> 6,
        false if file.mode & 0o020 != 0 || file.owner.gid == user.gid => file.mode >> 3 | file.mode,
        false => file.mode,
    }
}

/// What the server opens below its data directory `top`, and with which rights. That directory itself is
/// often made by somebody else.
fn needed(
    fs: &dyn Fs,
    node: &Recognised,
    top: &Path,
    source: Option<Input<'_>>,
) -> BTreeMap<PathBuf, u32> {
    let server = node.server();
    let log_files = source.iter().flat_map(|log| log.store.files()).map(|file| file.path.clone());
    let written = log_files.chain(NodeFiles::by_names(node).written_at_start());
    let mut needed: BTreeMap<PathBuf, u32> = written.map(|path| (path, READ | WRITE)).collect();
    if let Some(name) = server.and_then(|server| server.files.read_beside_each_log) {
        let folders: BTreeSet<PathBuf> =
            needed.keys().map(|file| parent_of(file).with_file_name(name)).collect();
        let files = folders.iter().flat_map(|it| fs.walk(it, NAMES_MAX).unwrap_or_default());
        needed.extend(files.map(|(path, _)| (path, READ)));
    }
    // A reader does not list the files that hold no Raft state, such as dqlite's `cluster.yaml`.
    for path in fs.list(&node.store).unwrap_or_default() {
        if has_own_name(node.format, &path) == Some(true) {
            needed.entry(path).or_insert(READ);
        }
    }
    let id_file = server.and_then(|server| server.id_path(&node.store));
    needed.extend(id_file.map(|path| (path, READ)));
    if let Some(dir) =
        source.and_then(|it| it.snapshots).map(|all| all.dir()).filter(|dir| *dir != top)
    {
        let is_snapshot = |path: &Path| {
            path.extension().is_some_and(|it| it == "snap")
                || ["meta.json", "state.bin"].iter().any(|name| path.ends_with(name))
        };
        let names = fs.walk(dir, NAMES_MAX).unwrap_or_default().into_iter();
        needed.extend(names.filter(|(path, _)| is_snapshot(path)).map(|(path, _)| (path, READ)));
        needed.insert(dir.to_owned(), READ | WRITE);
    }
    // Vault starts from its state file, but still tests that it can write a snapshot.
    if server.is_some_and(|server| server.files.state_file.is_some()) {
        needed.insert(node.store.with_file_name("snapshots"), READ | WRITE);
    }
    let folders = node.store.ancestors().take_while(|dir| dir.starts_with(top) && *dir != top);
    for (depth, folder) in folders.enumerate() {
        needed.entry(folder.to_owned()).or_insert(if depth < 2 { READ | WRITE } else { 0 });
    }
    // The server must also enter the folders of its other files.
    let parents: Vec<PathBuf> =
        needed.keys().filter_map(|path| path.parent()).map(Path::to_owned).collect();
    for parent in parents.into_iter().filter(|dir| dir.starts_with(top) && dir != top) {
        needed.entry(parent).or_insert(0);
    }
    needed
}
