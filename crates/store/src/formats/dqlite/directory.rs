//! Reads every file of a directory once.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{GroupSnapshot, OpeningStep, OpeningWatch, StoreError, StoreFile, io_error};
use crate::formats::dqlite::format::{
    LOCK_FILE, METADATA_BYTES, METADATA_FILES, Metadata, Name, SegmentName,
};
use crate::formats::dqlite::segment::{Segment, read_file};
use crate::formats::dqlite::snapshot::Snapshot;
use crate::formats::dqlite::yaml::{CLUSTER, INFO, Yaml};
use crate::io::files::{bytes_at, metadata};
use raftlog_model::{IndexRange, LogIndex};
use raftlog_vfs::{FileKind, Fs};

pub struct Directory {
    pub path: PathBuf,
    /// By first index. Of two that begin alike, the shorter comes last, as it does for the server.
    pub closed: Vec<Arc<Segment>>,
    pub open: Vec<Arc<Segment>>,
    /// When the last closed segment was written.
    pub closed_modified_ns: Option<i128>,
    /// The segments that the server has put aside, each with its time, oldest first.
    pub aside: Vec<(u64, Arc<Segment>)>,
    /// Newest first.
    pub snapshots: Vec<Snapshot>,
    /// The newer of the valid metadata files.
    pub metadata: Option<Metadata>,
    /// The metadata files at which the server stops.
    pub bad_metadata: Vec<PathBuf>,
    pub info: Yaml,
    pub cluster: Yaml,
    /// Segments, snapshots and metadata files.
    pub files: Vec<StoreFile>,
    /// Everything else.
    pub others: Vec<PathBuf>,
}

pub fn name_of(path: &Path) -> Option<Name> {
    Name::read(path.file_name()?.to_str()?)
}

/// Whether dqlite or go-dqlite gives one of its files the name of `path`.
pub fn has_own_name(path: &Path) -> bool {
    let mut fixed = METADATA_FILES.iter().chain(&[INFO, CLUSTER, LOCK_FILE]);
    name_of(path).is_some() || fixed.any(|name| path.ends_with(name))
}

impl Directory {
    pub fn read(
        fs: &dyn Fs,
        path: &Path,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<Directory, StoreError> {
        let (mut files, mut others) = (Vec::new(), Vec::new());
        for path in fs.list(path).map_err(io_error("list", path))? {
            let is_own =
                name_of(&path).is_some() || METADATA_FILES.iter().any(|it| path.ends_with(it));
            let found = if is_own { metadata(fs, &path)? } else { None };
            match found.filter(|found| found.kind == FileKind::File) {
                Some(found) => files.push(StoreFile { path, size_bytes: found.size_bytes }),
                None => others.push(path),
            }
        }
        let (total, mut done) = (files.iter().map(|file| file.size_bytes).sum(), 0);
        let progress = &mut |bytes| {
            done += bytes;
            watch(OpeningStep { done_bytes: done, total_bytes: total })
                .continue_value()
                .ok_or(StoreError::Stopped)
        };
        let (mut closed, mut open, mut aside) = (Vec::new(), Vec::new(), Vec::new());
        let mut snapshots = BTreeSet::new();
        for StoreFile { path, size_bytes } in &files {
            let scan = |name| {
                Ok::<_, StoreError>(Arc::new(Segment::scan(path, name, read_file(fs, path)?)))
            };
            match name_of(path) {
                Some(Name::Segment(name @ SegmentName::Closed(range))) => {
                    closed.push(((range.first(), Reverse(range.last())), scan(name)?));
                }
                Some(Name::Segment(name @ SegmentName::Open(number))) => {
                    open.push((number, scan(name)?))
                }
                Some(Name::Aside(time, name)) => aside.push((time, scan(name)?)),
                Some(Name::Snapshot(name, _)) => {
                    snapshots.insert(name);
                    continue;
                }
                None => {}
            }
            progress(*size_bytes)?;
        }
        aside.sort_by_key(|(time, _)| *time);
        let snapshots =
            snapshots.into_iter().rev().map(|name| Snapshot::check(fs, (path, name), progress));
        let snapshots = snapshots.collect::<Result<_, _>>()?;
        let (metadata, bad_metadata) = read_metadata(fs, path)?;
        let (path, closed, open) = (path.to_owned(), in_order(closed), in_order(open));
        let last_closed = closed.last().and_then(|it| fs.metadata(&it.path).ok());
        Ok(Directory {
            closed_modified_ns: last_closed.map(|it| it.modified_unix_ns),
            info: Yaml::read(fs, &path.join(INFO))?,
            cluster: Yaml::read(fs, &path.join(CLUSTER))?,
            path,
            closed,
            open,
            aside,
            snapshots,
            metadata,
            bad_metadata,
            files,
            others,
        })
    }

    /// The newest sound snapshot.
    pub fn snapshot(&self) -> Option<&GroupSnapshot> {
        self.snapshots.iter().find_map(Snapshot::sound)
    }

    /// The last index in [`Directory::snapshot`], or 0.
    pub fn covered(&self) -> u64 {
        self.snapshot().map_or(0, |snapshot| snapshot.note.index.0)
    }

    /// The highest term in a sound snapshot or batch.
    fn last_term(&self) -> u64 {
        let batches = self.closed.iter().chain(&self.open).flat_map(|it| &it.batches);
        let terms =
            batches.map(|batch| batch.terms.1).chain(self.snapshot().map(|it| it.note.term.0));
        terms.max().unwrap_or(1)
    }

    /// Term and vote, as far as they are known. The term is never below that of an entry.
    pub fn best_metadata(&self) -> Metadata {
        let term = self.last_term();
        self.metadata
            .filter(|it| it.term >= term)
            .unwrap_or(Metadata { term, ..Metadata::default() })
    }

    /// Whether the log has lost the entries in which the other nodes joined. The first node of a
    /// cluster then leads alone.
    pub fn has_forgotten_others(&self) -> bool {
        let mut later = self.closed.iter().chain(&self.open).skip(1);
        let begins_alone = self.closed.first().is_some_and(|first| {
            first.range() == Some(IndexRange::single(LogIndex(1)))
                && first.members.as_ref().is_some_and(|it| it.len() == 1)
        });
        begins_alone
            && self.snapshots.is_empty()
            && later.all(|segment| segment.members.is_none())
            && self.cluster.ids().len() > 1
    }

    /// Whether it has an entry or a snapshot, sound or not.
    pub fn has_log(&self) -> bool {
        !self.closed.is_empty()
            || self.open.iter().any(|it| it.is_used())
            || !self.snapshots.is_empty()
    }

    /// Whether it has run, but has no log and knows no node that could send one.
    pub fn has_lost_only_log(&self) -> bool {
        !self.has_log()
            && self.aside.is_empty()
            && self.metadata.is_some()
            && self.cluster.ids().len() == 1
    }

    /// Whether the newest configuration has one member. `None` if none can be read.
    pub fn is_alone(&self) -> Option<bool> {
        if self.has_forgotten_others() {
            return Some(false);
        }
        let is_newer =
            |it: &&Arc<Segment>| it.range().is_none_or(|range| range.last().0 > self.covered());
        let mut newest_first = self.closed.iter().chain(&self.open).filter(is_newer).rev();
        let members = newest_first.find_map(|segment| segment.members.as_ref());
        Some(members.or(self.snapshot().map(|snapshot| &snapshot.servers))?.len() == 1)
    }
}

fn in_order<K: Ord>(mut segments: Vec<(K, Arc<Segment>)>) -> Vec<Arc<Segment>> {
    segments.sort_by(|(a, _), (b, _)| a.cmp(b));
    segments.into_iter().map(|(_, segment)| segment).collect()
}

fn read_metadata(fs: &dyn Fs, dir: &Path) -> Result<(Option<Metadata>, Vec<PathBuf>), StoreError> {
    let (mut newest, mut bad) = (None::<Metadata>, Vec::new());
    for path in METADATA_FILES.map(|name| dir.join(name)) {
        // The server deletes a shorter file.
        let bytes =
            bytes_at(fs, &path, 0, METADATA_BYTES + 1)?.filter(|it| it.len() >= METADATA_BYTES);
        let Some(bytes) = bytes else { continue };
        let counter = newest.map(|known| known.counter);
        match Metadata::read(&bytes).filter(|found| Some(found.counter) != counter) {
            Some(found) if Some(found.counter) > counter => newest = Some(found),
            Some(_) => {}
            None => bad.push(path),
        }
    }
    Ok((newest, bad))
}
