//! The record of a change that raftlog makes to a node.
//!
//! A journal is written once, before the first rename. Only its name changes afterwards. How far a
//! change has got follows from which of its files exist.
//!
//! Change number N has these files in `.raftlog`:
//!
//! - `N.applying`, `N.applied`, `N.reverting` or `N.reverted` is the journal, a JSON file. It lists
//!   each rename, and the digests of the node before and after the change.
//! - `N/old/` has the replaced files, under the paths that they had in the node.
//! - `N/new/`, `N/barriers/` and `N/result` are files that are not installed yet.
//!
//! `layouts.json` belongs to no change. See [`KeptLayouts`].

mod kept_layouts;

use std::ffi::OsString;
use std::io;
use std::ops::Deref;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::api::{StoreError, io_error};
use crate::target::CHANGES_FOLDER;
use raftlog_store_core::formats::redb::described::ConfirmedLayout;
use raftlog_vfs::{Fs, OpenMode, parent_of, read_exact_at};

pub use crate::io::paths::resolved;
pub use kept_layouts::KeptLayouts;

/// The version of the journals that this release writes, and the only one that it reads.
pub const VERSION: u32 = 1;
/// Enough for a change of about 100,000 files.
pub(crate) const BYTES_MAX: u64 = 32 << 20;
/// No log lies deeper in its data directory than this.
const DEPTH_MAX: usize = 5;

/// How far a change has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Status {
    /// The new files are being put in place.
    Applying,
    /// The node has all its new files.
    Applied,
    /// The old files are being put back.
    Reverting,
    /// The node has all its old files again.
    Reverted,
}

impl Status {
    const ALL: [Status; 4] =
        [Status::Applying, Status::Applied, Status::Reverting, Status::Reverted];

    /// The extension of the journal's file.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Status::Applying => "applying",
            Status::Applied => "applied",
            Status::Reverting => "reverting",
            Status::Reverted => "reverted",
        }
    }

    /// Whether no rename is left to do.
    pub fn is_finished(self) -> bool {
        matches!(self, Status::Applied | Status::Reverted)
    }
}

/// A path in a journal. It is absolute in memory. In the file it is relative if it is inside the node,
/// so that the node may be moved, or mounted elsewhere.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Spelling", into = "Spelling")]
pub struct JournalPath(pub PathBuf);

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Spelling {
    Text(String),
    Bytes(Vec<u8>),
}

impl From<Spelling> for JournalPath {
    fn from(spelling: Spelling) -> JournalPath {
        JournalPath(match spelling {
            Spelling::Text(text) => text.into(),
            Spelling::Bytes(bytes) => OsString::from_vec(bytes).into(),
        })
    }
}

impl From<JournalPath> for Spelling {
    fn from(JournalPath(path): JournalPath) -> Spelling {
        let bytes = || Spelling::Bytes(path.as_os_str().as_bytes().to_vec());
        path.to_str().map_or_else(bytes, |text| Spelling::Text(text.to_owned()))
    }
}

impl Deref for JournalPath {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.0
    }
}

/// Replaces what one path of the node names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Swap {
    /// The path in the node.
    pub path: JournalPath,
    /// Where the new file or directory waits. `None` if the path is only removed.
    pub incoming: Option<JournalPath>,
    /// Where the old one is kept. `None` if the path was free.
    pub outgoing: Option<JournalPath>,
    /// Only if a directory replaces a file, or a file a directory: whether the new one is the directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incoming_is_dir: Option<bool>,
}

impl Swap {
    /// The swap that takes this one back.
    pub fn reversed(&self) -> Swap {
        let Swap { path, incoming, outgoing, incoming_is_dir } = self.clone();
        let incoming_is_dir = incoming_is_dir.map(|is_dir| !is_dir);
        Swap { path, incoming: outgoing, outgoing: incoming, incoming_is_dir }
    }
}

/// The owner and the permission bits of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Access {
    pub uid: u32,
    pub gid: u32,
    pub mode: u32,
}

/// A file that gets another owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Handover {
    pub path: JournalPath,
    pub before: Access,
    pub after: Access,
}

/// The last entry of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct GroupEnd {
    pub group: Option<String>,
    pub index: u64,
    pub term: u64,
}

/// All that is needed to finish a change, or to take it back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Journal {
    /// See [`VERSION`].
    pub version: u32,
    /// The command that made the change, such as `repair`.
    pub command: String,
    /// Identifies what was asked for, so that a second run can be recognised.
    pub request: String,
    /// When the change began, in seconds since 1970.
    pub unix_s: u64,
    /// What the operator must observe when starting the server, in sentences.
    pub conditions: Vec<String>,
    /// The files and directories that the two digests cover.
    pub watched: Vec<JournalPath>,
    /// The digest of the node before the change.
    pub before: String,
    /// The digest of the node after the change.
    pub after: String,
    /// The directories of the new and the old files, one on each file system.
    pub work_dirs: Vec<JournalPath>,
    /// Whether the old log is copied to another disk, to make room for the new one.
    pub keeps_elsewhere: bool,
    /// The changes of owner, which come first.
    pub handovers: Vec<Handover>,
    /// The paths of the barriers, which keep the server from starting.
    pub barriers: Vec<JournalPath>,
    /// The swaps that put the barriers in place, one after the other.
    pub close: Vec<Swap>,
    /// The swaps behind the barriers, in any order.
    pub switch: Vec<Swap>,
    /// The swaps that remove the barriers, one after the other.
    pub open: Vec<Swap>,
    /// Whether the change has lost entries. Release 0.4.0 records neither this nor the next two.
    #[serde(default)]
    pub loses_entries: bool,
    /// A digest of the last entries, terms and votes after the change. Unlike `after`, it stays the
    /// same if a server only opens the log.
    #[serde(default)]
    pub position: Option<String>,
    /// The watched files and symbolic links that the change has left alone.
    #[serde(default)]
    pub untouched: Option<Vec<JournalPath>>,
    /// Whether all new files are copies that raftlog has made of the node's sound files. Releases up to
    /// 0.5.0 record neither this nor the next; see [`Journal::is_conversion`].
    #[serde(default)]
    pub converts: Option<bool>,
    /// The last entry of each group after a restore, or after a change that has lost entries or has conditions.
    #[serde(default)]
    pub ends: Option<Vec<GroupEnd>>,
    /// See [`Journal::needs_leader`].
    #[serde(default)]
    pub needs_leader: Option<bool>,
    /// The layout of the node's redb log, which the FastLog or the backup of this change has recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redb_layout: Option<ConfirmedLayout>,
    /// Whether a rollback has written a table or a record of which raftlog had seen no example. Only the
    /// application can show that it is right, so the old files may be needed after a start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unconfirmed: bool,
    /// The id of the node's FastLog after the change. Releases up to 0.8.0 did not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fastlog_id: Option<String>,
    /// Whether the node had a sound log with the same `ends` before the change. Releases up to 0.10.0 did not
    /// record it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_ends: bool,
}

impl Journal {
    /// Whether the change has converted or compacted the log.
    pub fn is_conversion(&self) -> bool {
        self.converts.unwrap_or(["compact", "migrate", "runbook"].contains(&self.command.as_str()))
    }

    /// Whether the change has left the node without entries that it may once have had. A restore onto an
    /// empty disk loses none, but does that too.
    pub fn has_gone_back(&self) -> bool {
        let may_be_older = self.command == "restore" && !self.keeps_ends;
        self.loses_entries || may_be_older
    }

    /// Whether one of several voters must stay out of elections until a leader has sent it entries.
    /// Releases up to 0.5.0 did not record that.
    pub fn needs_leader(&self) -> bool {
        self.needs_leader.unwrap_or(self.loses_entries && self.command == "repair")
    }

    /// All its swaps, in order.
    pub fn swaps(&self) -> impl Iterator<Item = &Swap> {
        self.close.iter().chain(&self.switch).chain(&self.open)
    }

    fn paths_mut(&mut self) -> impl Iterator<Item = &mut JournalPath> {
        let swaps = self.close.iter_mut().chain(&mut self.switch).chain(&mut self.open);
        let of_swaps = swaps.flat_map(|Swap { path, incoming, outgoing, .. }| {
            [path].into_iter().chain(incoming).chain(outgoing)
        });
        let lists = self.watched.iter_mut().chain(&mut self.work_dirs).chain(&mut self.barriers);
        let lists = lists.chain(self.untouched.iter_mut().flatten());
        lists.chain(self.handovers.iter_mut().map(|it| &mut it.path)).chain(of_swaps)
    }
}

/// A journal in its node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recorded {
    /// The directory that has the folder of changes, without links.
    pub home: PathBuf,
    /// The first change of a node has the number 1.
    pub number: u64,
    /// How far the change has got.
    pub status: Status,
    /// The contents of the file.
    pub journal: Journal,
}

impl Recorded {
    /// The journal's file.
    pub fn file(&self) -> PathBuf {
        self.home.join(CHANGES_FOLDER).join(format!("{}.{}", self.number, self.status.as_str()))
    }

    /// The contents of that file.
    ///
    /// # Errors
    /// If they are larger than `BYTES_MAX`, and so could not be read again.
    pub fn to_bytes(&self) -> io::Result<Vec<u8>> {
        let mut journal = self.journal.clone();
        for path in journal.paths_mut() {
            path.0 = path.strip_prefix(&self.home).unwrap_or(path).to_owned();
        }
        let bytes = serde_json::to_vec_pretty(&journal)?;
        match bytes.len() as u64 <= BYTES_MAX {
            true => Ok(bytes),
            false => Err(io::Error::other("the change has too many files")),
        }
    }

    /// The places outside the folders of changes at which it keeps old files, such as `raft.db.old`.
    pub fn kept_beside(&self) -> impl Iterator<Item = &Path> {
        let kept = self.journal.swaps().filter_map(|swap| swap.outgoing.as_deref());
        kept.filter(|path| !self.journal.work_dirs.iter().any(|dir| path.starts_with(&**dir)))
    }
}

/// The changes that are recorded in the directory `home`, oldest first.
///
/// # Errors
/// If a journal cannot be read.
pub fn all_in(fs: &dyn Fs, home: &Path) -> Result<Vec<Recorded>, StoreError> {
    // Whoever may not list the folder can still read the node.
    let Ok(files) = fs.list(&home.join(CHANGES_FOLDER)) else { return Ok(Vec::new()) };
    let home = fs.canonicalize(home).map_err(io_error("resolve", home))?;
    let mut changes = Vec::new();
    for file in files {
        let Some((number, status)) = parse_name(&file) else { continue };
        let mut journal = match read(fs, &file) {
            Ok(journal) => journal,
            // The node does not depend on the record of a finished change.
            Err(_) if status.is_finished() => continue,
            Err(error) => return Err(error),
        };
        journal.paths_mut().for_each(|path| path.0 = home.join(&**path).components().collect());
        changes.push(Recorded { home: home.clone(), number, status, journal });
    }
    changes.sort_by_key(|change| change.number);
    Ok(changes)
}

/// The changes that are recorded in `path`, and those in the directories above it that have touched
/// it, oldest first. `path` need not exist.
///
/// # Errors
/// If a journal cannot be read.
pub fn concerning(fs: &dyn Fs, path: &Path) -> Result<Vec<Recorded>, StoreError> {
    let real = resolved(fs, path);
    let mut changes = Vec::new();
    for home in homes_of(fs, path, &real) {
        let overlaps =
            |watched: &JournalPath| watched.starts_with(&real) || real.starts_with(&**watched);
        let all = all_in(fs, &home)?.into_iter();
        changes.extend(all.filter(|it| home == real || it.journal.watched.iter().any(overlaps)));
    }
    Ok(changes)
}

/// The directories at or above `path` that have a folder of changes, without links. `real` is `path` without links.
fn homes_of(fs: &dyn Fs, path: &Path, real: &Path) -> Vec<PathBuf> {
    if real.iter().any(|name| name == CHANGES_FOLDER) {
        return Vec::new();
    }
    // A link may lead out of the node, so the path is also tried as it is written.
    let written = fs.canonicalize(Path::new(".")).unwrap_or_default().join(path);
    let above = [written.as_path(), real].map(|path| path.ancestors().take(DEPTH_MAX + 1));
    let homes = above.into_iter().flatten().filter(|it| fs.list(&it.join(CHANGES_FOLDER)).is_ok());
    let mut homes: Vec<PathBuf> = homes.map(|home| resolved(fs, home)).collect();
    homes.sort();
    homes.dedup();
    homes
}

/// The layout of the redb log at or below `path`: the one that its `changes` record, or else the one that its node
/// has kept.
pub fn layout_for(fs: &dyn Fs, path: &Path, changes: &[Recorded]) -> Option<ConfirmedLayout> {
    let recorded = layout_in(changes);
    if recorded.as_ref().is_some_and(|layout| layout.is_given) {
        return recorded;
    }
    let real = resolved(fs, path);
    let mut homes = homes_of(fs, path, &real).into_iter().rev();
    let kept = homes.find_map(|home| KeptLayouts::read(fs, &home).layout_of(&home, &real));
    // A later change has read the log with the kept layout, without being told so.
    let was_given = kept.as_ref().is_some_and(|layout| layout.is_given);
    let mut layout = recorded.or(kept)?;
    layout.is_given = was_given;
    Some(layout)
}

/// The newest layout that `changes` record, for a command that reads only the node's current log.
pub fn layout_in(changes: &[Recorded]) -> Option<ConfirmedLayout> {
    let newest = changes.iter().rev().find_map(|change| change.journal.redb_layout.clone());
    newest.map(ConfirmedLayout::not_binding)
}

/// The number and the status in the name of a journal's file.
pub fn parse_name(file: &Path) -> Option<(u64, Status)> {
    let (number, status) = file.file_name()?.to_str()?.split_once('.')?;
    Some((number.parse().ok()?, Status::ALL.into_iter().find(|it| it.as_str() == status)?))
}

fn read(fs: &dyn Fs, path: &Path) -> Result<Journal, StoreError> {
    let unusable = |why: String| StoreError::Unsupported {
        path: path.to_owned(),
        what: format!("the journal of an unfinished change cannot be used: {why}"),
        next_step: format!(
            "use the release of raftlog that started the change, and leave the server stopped, \
             because some of its files may be in {}",
            parent_of(path).display()
        ),
    };
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let size = file.size().map_err(io_error("read", path))?;
    let len = usize::try_from(size).ok().filter(|_| size <= BYTES_MAX);
    let mut bytes = vec![0; len.ok_or_else(|| unusable(format!("it has {size} bytes")))?];
    read_exact_at(file.as_ref(), 0, &mut bytes).map_err(io_error("read", path))?;
    let journal: Journal =
        serde_json::from_slice(&bytes).map_err(|error| unusable(error.to_string()))?;
    match journal.version {
        VERSION => Ok(journal),
        other => Err(unusable(format!("it has version {other}"))),
    }
}
