//! What the files in a data directory are for, and which of them the server does not need.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use crate::api::{Format, StoreError, StoreFile};
use crate::containers::bolt::survey;
use crate::formats::{etcd_wal, raft_wal};
use crate::servers::Recognised;
use crate::servers::facts::Look;
use crate::servers::snapshots::{self, is_hashicorp_format, vault};
use raftlog_model::{LogIndex, Severity};
use raftlog_vfs::{FileKind, Fs};

/// The default of `TrailingLogs` in hashicorp/raft.
const TRAILING_ENTRIES: u64 = 10_240;

/// What takes space in the directory of a server, and how that space is freed.
pub struct SpaceFacts {
    /// The BoltDB file with its state, if that is not its `state_file`.
    pub database: Option<Look<Option<PathBuf>>>,
    /// How the free pages of that file are returned to the disk: sentences, each with a command or none.
    pub shrink: &'static [(&'static str, Option<&'static str>)],
    /// If that file keeps earlier values: how they are removed, and what that destroys, as sentences.
    pub drop_history: &'static [&'static str],
    /// The files that interrupted snapshots have left, if they are not those of hashicorp/raft.
    pub unfinished: Option<Look<Vec<PathBuf>>>,
    /// When it removes the segments of its usual log.
    pub retention: Option<Retention>,
}

/// A server removes a segment only if a snapshot covers it, and it is not among the newest.
#[derive(Clone, Copy)]
pub struct Retention {
    /// So many segments stay by default.
    pub segments: usize,
    /// The segments with so many of the newest entries stay too.
    pub entries: u64,
    /// That rule, as a sentence.
    pub rule: &'static str,
    /// How the surplus segments are removed, as a sentence.
    pub remedy: fn(&Segments) -> String,
}

const OF_RAFT_WAL: Retention = Retention {
    segments: 1,
    entries: TRAILING_ENTRIES,
    rule: "the server keeps a segment until a snapshot covers it, and by default keeps about 10,000 entries",
    remedy: |_| {
        "to free the segments, lower the server's snapshot threshold or its number of trailing logs, and \
         wait for its next snapshot"
            .to_owned()
    },
};

/// The segments of a log, by what keeps them on the disk.
pub struct Segments {
    /// The rule that applies to them.
    pub retention: Retention,
    /// The full segments that no snapshot covers.
    pub waiting: Vec<StoreFile>,
    /// The segments that a server with default settings removes once a snapshot covers them.
    pub surplus: Vec<StoreFile>,
    /// Whether any of the `surplus` is `waiting`.
    pub needs_snapshot: bool,
    /// The number of entries in the segments that stay.
    pub kept_entries: u64,
}

impl Segments {
    /// `snapshot` is the last entry that a snapshot covers, and `last` the last one in the log. `None` if
    /// raftlog does not know when the server removes the `files`.
    pub fn of(
        node: &Recognised,
        files: &[StoreFile],
        snapshot: LogIndex,
        last: LogIndex,
    ) -> Option<Segments> {
        type FirstIndex = fn(&str) -> Option<u64>;
        // etcd also keeps the segment that holds the last entry of its snapshot.
        let (retention, first_index, needed): (_, FirstIndex, _) = match node.format {
            Format::EtcdWal => (
                node.server()?.space.retention?,
                |name| Some(etcd_wal::format::SegmentName::read(name)?.index),
                snapshot.0,
            ),
            Format::RaftWal => (
                OF_RAFT_WAL,
                |name| Some(raft_wal::SegmentName::parse(name)?.base),
                snapshot.0.saturating_add(1),
            ),
            _ => return None,
        };
        let named =
            files.iter().filter_map(|it| Some((first_index(it.path.file_name()?.to_str()?)?, it)));
        let mut all: Vec<(u64, &StoreFile)> = named.collect();
        all.sort_by_key(|(first, file)| (*first, &file.path));
        let holding = |index: u64| all.iter().rposition(|(first, _)| *first <= index).unwrap_or(0);
        let (newest, covered) = (all.len().checked_sub(1)?, holding(needed));
        let by_count = all.len().saturating_sub(retention.segments);
        let surplus = by_count.min(holding(last.0.saturating_sub(retention.entries)));
        let files = |from: usize, to: usize| {
            all.iter().take(to).skip(from).map(|(_, file)| (*file).clone()).collect()
        };
        Some(Segments {
            retention,
            waiting: files(covered, newest),
            surplus: files(0, surplus),
            needs_snapshot: surplus > covered,
            kept_entries: last.0.saturating_sub(all.get(surplus)?.0),
        })
    }
}

/// The BoltDB file in which the server of `node` keeps its state.
pub fn database(fs: &dyn Fs, node: &Recognised) -> Option<PathBuf> {
    let server = node.server()?;
    match server.space.database {
        Some(find) => find(fs, node),
        None => Some(node.data_dir.as_ref()?.join(server.files.state_file?.name)),
    }
}

/// The size of the pages in the BoltDB file at `path` that hold nothing. `None` if it is damaged.
///
/// # Errors
/// `Stopped` if `progress` stops the work.
pub fn free_page_bytes(
    fs: &dyn Fs,
    path: &Path,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<Option<u64>, StoreError> {
    let Ok((pages, metas)) = vault::open(fs, path) else { return Ok(None) };
    let found = match survey(&pages, &metas.used, &mut |_, _| {}, progress) {
        Ok(found) => found.ok_or(StoreError::Stopped)?,
        Err(_) => return Ok(None),
    };
    let is_sound = found.faults.iter().all(|fault| fault.severity < Severity::Error);
    let free_pages = metas.used.end.0.saturating_sub(found.reached_pages);
    Ok(is_sound.then(|| free_pages.saturating_mul(metas.used.page_bytes)))
}

/// The folders and files of snapshots that were never finished. No server reads them.
pub fn unfinished_snapshots(fs: &dyn Fs, node: &Recognised) -> Vec<PathBuf> {
    let server = node.server();
    let mut found = match server.and_then(|server| server.space.unfinished) {
        Some(find) => find(fs, node),
        None if is_hashicorp_format(node.format) => {
            let own = server.and_then(|server| server.snapshot_dir(fs, &node.store));
            let dir = own.unwrap_or_else(|| node.store.with_file_name(snapshots::DIR));
            let is_folder =
                |path: &Path| fs.symlink_metadata(path).is_ok_and(|it| it.kind == FileKind::Dir);
            let names = fs.list(&dir).unwrap_or_default().into_iter();
            names.filter(|path| has_unfinished_name(path) && is_folder(path)).collect()
        }
        None => Vec::new(),
    };
    found.sort();
    found
}

/// Whether hashicorp/raft has made this name. A person's `backup.tmp` must never be deleted.
fn has_unfinished_name(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    let id = name.and_then(|name| name.strip_suffix(snapshots::UNFINISHED_SUFFIX));
    // `discard` adds a further suffix before it deletes a folder.
    let id = id.map(|id| id.trim_end_matches(snapshots::UNFINISHED_SUFFIX));
    id.is_some_and(|id| id.split('-').map(|part| part.parse::<u64>().is_ok()).eq([true; 3]))
}
