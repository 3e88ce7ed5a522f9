//! SOFAJRaft's snapshots: `snapshot/snapshot_INDEX`, of which it loads only the highest.
//!
//! The file `__raft_snapshot_meta` in it has these protobuf fields:
//!
//! ```text
//! 1 meta:   1 index, 2 term, 3 voters, 4 old voters, 5 learners, 6 old learners
//! 2 files:  1 name, 2 meta: 1 the program's own bytes
//! ```
//!
//! Nacos writes JSON into those bytes, with the file's CRC-64 as `checkSum`.

use std::ops::ControlFlow;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use crate::api::{GroupSnapshot, Level, StoreError, io_error, place_of};
use crate::codec::sofa::{crc64_resumed, named_message};
use crate::formats::rocksdb::procedures::restore_snapshot;
use crate::io::files::{bytes_at, metadata};
use raftlog_model::bytes::{Field, fields};
use raftlog_model::remedy::{Obstacle, Rejoin, Remedy};
use raftlog_model::{
    Code, Finding, GroupId, LogIndex, Server, Severity, SnapshotNote, Suffrage, Term,
};
use raftlog_vfs::{FileKind, Fs, OpenMode, parent_of};

const PREFIX: &str = "snapshot_";
const META: &str = "__raft_snapshot_meta";
const META_BYTES_MAX: usize = 4 << 20;
const PIECE_BYTES: usize = 1 << 20;

/// The snapshots of one group.
pub(in crate::formats::rocksdb) struct SnapshotFolder {
    fs: Arc<dyn Fs>,
    /// The one that SOFAJRaft loads, if its meta file can be read.
    pub newest: Option<GroupSnapshot>,
    /// Its files that have a checksum, with their sizes.
    summed: Vec<(PathBuf, u64, u64)>,
    /// What helps if it cannot be loaded.
    pub remedy: Remedy,
    pub faults: Vec<Finding>,
}

impl SnapshotFolder {
    /// Reads the snapshots beside the log in `dir`, which begins at `first` and may be empty.
    /// `None` if the log was copied without its group's directory.
    pub fn beside(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        first: LogIndex,
        has_entries: bool,
        is_expected: bool,
    ) -> Result<Option<SnapshotFolder>, StoreError> {
        let folder = parent_of(dir).join("snapshot");
        let is_there = metadata(fs.as_ref(), &folder)?.is_some_and(|it| it.kind == FileKind::Dir);
        if !is_there && !is_expected {
            return Ok(None);
        }
        let (mut numbered, mut faults) = (Vec::<(u64, PathBuf)>::new(), Vec::new());
        let names = is_there.then(|| fs.list(&folder)).transpose();
        for path in names.map_err(io_error("list", &folder))?.unwrap_or_default() {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            match name.strip_prefix(PREFIX).map(str::parse::<i64>) {
                Some(Ok(index)) => numbered.extend(index.try_into().map(|index| (index, path))),
                Some(Err(_)) => faults.push(stray_fault(path)),
                None => {}
            }
        }
        numbered.sort();
        let needs_snapshot = first > LogIndex(1) || !has_entries;
        let remedy = match needs_snapshot {
            true => Remedy::Rejoin(Rejoin::default()),
            false => {
                let all = numbered.iter().map(|(_, path)| path.clone()).collect();
                Remedy::MoveAway(Obstacle::BrokenSnapshots, all)
            }
        };
        let fs = Arc::clone(fs);
        let mut found = SnapshotFolder { fs, newest: None, summed: Vec::new(), remedy, faults };
        let is_unreadable = match numbered.last() {
            Some((_, path)) => !found.read(path, needs_snapshot)?,
            None => false,
        };
        // The rules of Raft report a gap between a snapshot and an entry.
        let reaches = found.newest.as_ref().map(|newest| newest.note.index);
        let before = first.previous().filter(|before| before.0 > 0 && reaches < Some(*before));
        if let Some(before) =
            before.filter(|_| !is_unreadable && (reaches.is_none() || !has_entries))
        {
            found.faults.push(gap_fault(&folder, before, reaches));
        }
        found.faults = found.faults.into_iter().map(|it| it.in_group(&GroupId::Unnamed)).collect();
        Ok(Some(found))
    }

    /// Reads the snapshot in `dir`. Returns whether its meta file is readable.
    fn read(&mut self, dir: &Path, is_needed: bool) -> Result<bool, StoreError> {
        let path = dir.join(META);
        let bytes = bytes_at(self.fs.as_ref(), &path, 0, META_BYTES_MAX)?;
        let Some((mut snapshot, files)) = bytes.as_deref().and_then(parse) else {
            let what = if bytes.is_some() { "unreadable" } else { "missing" };
            let (effect, severity) = match is_needed {
                true => ("does not start (\"Missing logs\")", Severity::Error),
                false => ("starts from its log", Severity::Warning),
            };
            let found = format!("{META} is {what}, so SOFAJRaft skips this snapshot and {effect}");
            let fault = Finding::note(Code::BROKEN_SNAPSHOT, found).at(place_of(&path));
            self.faults.push(fault.as_severity(severity).with_remedy(self.remedy.clone()));
            return Ok(false);
        };
        for (name, checksum) in files {
            // A name from a file must not lead out of the snapshot.
            if !Path::new(&name).components().all(|part| matches!(part, Component::Normal(_))) {
                continue;
            }
            let path = dir.join(&name);
            let Some(found) = metadata(self.fs.as_ref(), &path)? else {
                let fault = self.unloadable(&path, "is missing");
                self.faults.push(fault);
                continue;
            };
            snapshot.size_bytes = snapshot.size_bytes.saturating_add(found.size_bytes);
            let checksum = checksum.filter(|_| found.kind == FileKind::File);
            self.summed.extend(checksum.map(|checksum| (path, found.size_bytes, checksum)));
        }
        snapshot.note.id = dir.file_name().map(|name| name.to_string_lossy().into_owned());
        self.newest = Some(snapshot);
        Ok(true)
    }

    fn unloadable(&self, file: &Path, what: &str) -> Finding {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let found = format!(
            "the snapshot's file {name} {what}: SOFAJRaft does not start if it cannot load its snapshot"
        );
        let fault = Finding::note(Code::BROKEN_SNAPSHOT, found).at(place_of(file));
        fault.in_group(&GroupId::Unnamed).with_remedy(self.remedy.clone())
    }

    /// Compares the files with their checksums. Returns the faults, and the bytes that were read.
    pub fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<(Vec<Finding>, u64), StoreError> {
        let (mut faults, mut total) = (Vec::new(), 0u64);
        for (path, _, expected) in
            self.summed.iter().filter(|(_, size, _)| level.reads_whole(*size))
        {
            let file = self.fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
            let (mut piece, mut at, mut found) = (vec![0; PIECE_BYTES], 0u64, 0);
            while let read @ 1.. = file.read_at(at, &mut piece).map_err(io_error("read", path))? {
                found = crc64_resumed(found, piece.get(..read).unwrap_or_default());
                (at, total) = (at.saturating_add(read as u64), total.saturating_add(read as u64));
                if progress(total).is_break() {
                    return Err(StoreError::Stopped);
                }
            }
            if found != *expected {
                let what = format!("has the checksum {found:x}, not {expected:x}");
                faults.push(self.unloadable(path, &what));
            }
        }
        Ok((faults, total))
    }
}

fn stray_fault(path: PathBuf) -> Finding {
    let found = format!(
        "SOFAJRaft does not start (\"NumberFormatException\") while a name in this folder begins \
         with {PREFIX} and does not end with a number"
    );
    let fault = Finding::note(Code::STRAY_FILES, found).at(place_of(&path));
    let remedy = Remedy::MoveAway(Obstacle::SnapshotCopy, vec![path]);
    fault.as_severity(Severity::Error).with_remedy(remedy)
}

fn gap_fault(folder: &Path, before: LogIndex, reaches: Option<LogIndex>) -> Finding {
    let found = match reaches {
        Some(newest) => format!("the newest snapshot ends at {newest}"),
        None => "its snapshot is missing".to_owned(),
    };
    let message = format!("the log begins after {before}, but {found}: SOFAJRaft does not start");
    let (expected, found) = (format!("a snapshot up to {before} or later"), None);
    Finding::expecting(Code::GAP_AFTER_SNAPSHOT, message, expected, found)
        .at(place_of(folder))
        .with_remedy(restore_snapshot())
}

/// The name of a file, and its checksum.
type ListedFile = (String, Option<u64>);

fn parse(bytes: &[u8]) -> Option<(GroupSnapshot, Vec<ListedFile>)> {
    let message = named_message(bytes, b"jraft.LocalSnapshotPbMeta", META);
    let (mut snapshot, mut files) = (None, Vec::new());
    for field in fields(message.ok()?) {
        match field.ok()? {
            (1, Field::Bytes(meta)) => snapshot = Some(parse_meta(meta)?),
            (2, Field::Bytes(file)) => {
                let name = String::from_utf8(bytes_of(file, 1)?.to_vec()).ok()?;
                files.push((name, checksum_of(file)));
            }
            _ => {}
        }
    }
    Some((snapshot?, files))
}

fn parse_meta(message: &[u8]) -> Option<GroupSnapshot> {
    let (mut index, mut term) = (None, None);
    let [mut voters, mut old, mut learners] = [const { Vec::new() }; 3];
    for field in fields(message) {
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).ok();
        match field.ok()? {
            (1, Field::Number(number)) => index = Some(LogIndex(number)),
            (2, Field::Number(number)) => term = Some(Term(number)),
            (3, Field::Bytes(peer)) => voters.push(text(peer)?),
            (4, Field::Bytes(peer)) => old.push(text(peer)?),
            (5, Field::Bytes(peer)) => learners.push(text(peer)?),
            _ => {}
        }
    }
    let server = |suffrage| {
        move |peer: &String| Server { id: peer.clone(), address: peer.clone(), suffrage }
    };
    let all_voters: std::collections::BTreeSet<&String> = voters.iter().chain(&old).collect();
    let servers = all_voters.into_iter().map(server(Suffrage::Voter));
    let servers = servers.chain(learners.iter().map(server(Suffrage::Nonvoter))).collect();
    let joint = if old.is_empty() { Vec::new() } else { vec![old, voters] };
    let note = SnapshotNote { index: index?, term: term?, id: None, note: Default::default() };
    let mut snapshot = GroupSnapshot::new(note, servers);
    snapshot.joint = joint;
    Some(snapshot)
}

fn bytes_of(message: &[u8], number: u64) -> Option<&[u8]> {
    fields(message).flatten().find_map(|field| match field {
        (found, Field::Bytes(bytes)) if found == number => Some(bytes),
        _ => None,
    })
}

fn checksum_of(file: &[u8]) -> Option<u64> {
    let note: Value = serde_json::from_slice(bytes_of(bytes_of(file, 2)?, 1)?).ok()?;
    u64::from_str_radix(note.get("fileMeta")?.get("checkSum")?.as_str()?, 16).ok()
}
