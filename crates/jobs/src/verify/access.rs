//! Finds the files that a server's user cannot open, as after a tool was run as root.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use raftlog_model::change::Action;
use raftlog_model::remedy::{Advice, Loss, Procedure};
use raftlog_model::{Code, Finding, Severity};
use raftlog_store::node_files::NodeFiles;
use raftlog_store::{Input, Recognised, has_own_name, place_of};
use raftlog_vfs::{FileKind, Fs, Metadata, Owner, parent_of};

/// At most this many names are examined in a folder of snapshots.
const NAMES_MAX: usize = 1_000;
pub(super) const CHOWN: &str = "chown";
const READ: u32 = 0o4;
const WRITE: u32 = 0o2;
const ENTER: u32 = 0o1;

/// A file or folder that exists, and that the server opens.
struct Needed {
    path: PathBuf,
    /// The permission bits that the server needs.
    rights: u32,
    metadata: Metadata,
}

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
    let mut files = Vec::new();
    for (path, rights) in needed_rights(fs, node, top, source) {
        if let Ok(metadata) = fs.metadata(&path) {
            files.push(Needed { path, rights, metadata });
        }
    }
    let file_owner = files.iter().map(|file| file.metadata.owner).find(|owner| owner.uid != 0);
    // The path of the working directory may be empty.
    let directory_owner = fs.metadata(&Path::new(".").join(top)).ok().map(|dir| dir.owner);
    let user = file_owner.or(directory_owner).filter(|owner| owner.uid != 0)?;
    let closed = closed_to(user, &files);
    let Needed { path: first, metadata, .. } = closed.first()?;
    let others = match closed.len() - 1 {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    let owned =
        if file_owner.is_some() { "the server's other files" } else { "the data directory" };
    let message = format!("user {}, who owns {owned}, cannot open this file{others}", user.uid);
    let seen = format!("owner {}, mode {:o}", metadata.owner, metadata.mode);
    let hand_over =
        |file: &&Needed| Action::SetOwner { path: file.path.clone(), uid: user.uid, gid: user.gid };
    let mut say = format!("as root, change the owner of these files to {user}");
    let is_known = node.data_dir.is_some() && node.server().is_some_and(|server| server.is_known);
    let is_note = file_owner.is_none() || !is_known;
    if is_note {
        say.push_str(", unless the server runs as root");
    }
    let chown =
        Procedure::new(CHOWN, Loss::Nothing).change(&say, closed.iter().map(hand_over)).local();
    let finding = Finding::expecting(Code::NO_ACCESS, message, format!("owner {user}"), Some(seen))
        .with_detail("Unless the server runs as root, it fails with \"permission denied\"");
    let mut finding = finding.at(place_of(first));
    if is_note {
        finding.severity = Severity::Info;
    }
    // If the log could not be opened, the path of `node` is only where that log should be.
    let subject = match &node.data_dir {
        Some(data_dir) if source.is_none() => data_dir,
        _ => &node.path,
    };
    finding.advice = Some(Advice::specific(chown.into(), subject.as_path().into()));
    Some(finding)
}

/// The `files` that `user` cannot open with the rights that the server needs.
fn closed_to(user: Owner, files: &[Needed]) -> Vec<&Needed> {
    let is_writable =
        |file: &Needed| file.metadata.kind == FileKind::File && file.metadata.mode & 0o222 != 0;
    // In a copy that was made read-only, a missing write permission says nothing about the node.
    let is_read_only_copy = !files.iter().any(is_writable);
    let is_closed = |file: &&Needed| {
        let mut rights = file.rights;
        if file.metadata.kind == FileKind::Dir {
            rights |= ENTER;
        }
        if is_read_only_copy {
            rights &= !WRITE;
        }
        granted(&file.metadata, user) & rights != rights
    };
    files.iter().filter(is_closed).collect()
}

/// The rights of `user`, in the lowest three bits. No file shows the groups of a user, so the user is
/// assumed to be in the group of a file that its group may write.
fn granted(file: &Metadata, user: Owner) -> u32 {
    let may_be_in_group = file.mode & 0o020 != 0 || file.owner.gid == user.gid;
    if file.owner.uid == user.uid {
        file.mode >> 6
    } else if may_be_in_group {
        file.mode >> 3 | file.mode
    } else {
        file.mode
    }
}

/// What the server opens below its data directory `top`, and with which rights. That directory itself is
/// left out, because another user often creates it.
fn needed_rights(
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
        let files =
            folders.iter().flat_map(|folder| fs.walk(folder, NAMES_MAX).unwrap_or_default());
        needed.extend(files.map(|(path, _)| (path, READ)));
    }
    // A reader does not list the files that hold no Raft state, such as dqlite's `cluster.yaml`.
    for path in fs.list(&node.store).unwrap_or_default() {
        if has_own_name(node.format, &path) == Some(true) {
            needed.entry(path).or_insert(READ);
        }
    }
    if let Some(id_file) = server.and_then(|server| server.id_path(&node.store)) {
        needed.insert(id_file, READ);
    }
    if let Some(dir) =
        source.and_then(|log| log.snapshots).map(|all| all.dir()).filter(|dir| *dir != top)
    {
        let is_snapshot = |path: &Path| {
            path.extension().is_some_and(|extension| extension == "snap")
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
    // The server writes to the store and to its folder, and only passes through the folders above.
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
