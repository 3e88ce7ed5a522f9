//! What SOFAJRaft keeps beside the database of a group: the vote, and the snapshots.

mod snapshot;

use std::path::{Path, PathBuf};

use crate::api::{StoreFile, place_of};
use crate::formats::rocksdb::procedures::{delete_text_logs, is_text_log};
use raftlog_model::{Code, Finding, GroupId};
use raftlog_vfs::{FileKind, Fs, parent_of};

pub(super) use snapshot::SnapshotFolder;

/// The file with the term and the vote.
pub(super) const VOTE: &str = "raft_meta";
/// The program chooses the folder of that file. These are the names in Nacos, in Seata and most
/// other programs, and in SOFAJRaft's election example.
const VOTE_FOLDERS: [&str; 3] = ["meta-data", "raft_meta", "meta"];
/// A directory with more names than this is not that of one group.
const NAMES_MAX: usize = 32;
/// Text logs below this size are not worth a word.
const TEXT_BYTES_MIN: u64 = 4 << 20;

/// The file with the vote of the log in `dir`, if there is one.
pub(super) fn vote_file(fs: &dyn Fs, dir: &Path) -> Option<PathBuf> {
    let group = parent_of(dir);
    let has_vote = |folder: &PathBuf| {
        fs.metadata(&folder.join(VOTE)).is_ok_and(|found| found.kind == FileKind::File)
    };
    let by_usual_name = VOTE_FOLDERS.map(|name| group.join(name)).into_iter().find(has_vote);
    let only_other = || {
        let names = fs.list(group).ok().filter(|names| names.len() <= NAMES_MAX)?;
        // Without a log beside it, the vote's own folder is not that of a group.
        let beside_log = names.iter().any(|name| name == dir).then(|| group.to_owned());
        let mut folders = names.into_iter().chain(beside_log).filter(has_vote);
        folders.next().filter(|_| dir.ends_with("log") && folders.next().is_none())
    };
    Some(by_usual_name.or_else(only_other)?.join(VOTE))
}

/// The fault for a group that has lost the file with its term and vote. `None` if only the log
/// directory `dir` was copied out of the group's directory.
pub(super) fn missing_vote_fault(fs: &dyn Fs, dir: &Path, is_expected: bool) -> Option<Finding> {
    let group = parent_of(dir);
    let folder = VOTE_FOLDERS.into_iter().find(|name| fs.metadata(&group.join(name)).is_ok());
    let folder = folder.or(is_expected.then_some("meta-data"))?;
    let message = format!(
        "{folder}/{VOTE} is missing: the node has lost its term and its vote, and may vote twice"
    );
    let fault = Finding::expecting(Code::MISSING_TERM, message, "term and vote", None);
    let fault = fault.at(place_of(&group.join(folder).join(VOTE)));
    dir.ends_with("log").then(|| fault.in_group(&GroupId::Unnamed))
}

/// RocksDB's text logs among `files`: `LOG`, and the `LOG.old.*` of earlier starts.
pub(super) fn text_logs(files: &[StoreFile]) -> impl Iterator<Item = &StoreFile> {
    files.iter().filter(|file| is_text_log(&file.path))
}

/// The note for text logs that have grown large. Nothing limits them in Nacos.
pub(super) fn text_log_note(files: &[StoreFile]) -> Option<Finding> {
    let bytes = text_logs(files).map(|file| file.size_bytes).fold(0, u64::saturating_add);
    let largest = text_logs(files).max_by_key(|file| file.size_bytes)?;
    let found = format!(
        "RocksDB's text log (LOG and LOG.old.*) has {:.1} MiB.\nIt contains no entries, and can \
         be deleted",
        bytes as f64 / f64::from(1 << 20)
    );
    let note = Finding::note(Code::WASTED_SPACE, found).at(place_of(&largest.path));
    let remedy = delete_text_logs(parent_of(&largest.path), files.iter().map(|it| it.path.clone()));
    (bytes >= TEXT_BYTES_MIN).then(|| note.with_remedy(remedy))
}
