//! Finds what an archive is kept for. People compress a server's snapshot, or pack it with other
//! files, and k3s and RKE zip it. Such a file is read as the snapshot in it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::Finding;
use raftlog_model::event::{Observer, Phase};
use raftlog_store::open::recognise;
use raftlog_store::{Format, Found, Level, OpenOptions, OpenStore, StoreError};
use raftlog_vfs::os::OsClock;
use raftlog_vfs::{Fs, OpenMode};

use crate::archive::{Hashing, Unpacker};
use crate::backup::check::file_input;
use crate::backup::etcd::is_store_of_member;
use crate::backup::extract::{Budget, Container, Extracted, extract, fill, refusal};
use crate::backup::foreign::{
    BOLT_PAGE_BYTES, HEAD_BYTES, is_bolt, is_wiped, is_zip, may_hold_snapshot,
};
use crate::backup::progress::Progress;
use crate::backup::read::{Purpose, ReadResult, archive_error, read_through};
use crate::backup::{Error, Foreign, Provenance, io_error, unpacked};
use crate::node::watching;

/// Enough for a compressed snapshot in a zip in a tar. An archive can be made to hold itself.
const DEPTH_MAX: usize = 3;

/// The archive itself, or what it wraps.
pub(crate) struct Innermost {
    pub(crate) fs: Arc<dyn Fs>,
    /// The archive's path, or one below it.
    pub(crate) path: PathBuf,
    /// Whether `path` is a directory with a log in `fs`.
    pub(crate) is_unpacked_node: bool,
    pub(super) read: ReadResult,
}

impl Innermost {
    /// Reads the archive at `path`. Only one that may wrap something is unpacked into `scratch`.
    pub(crate) fn of(
        fs: &Arc<dyn Fs>,
        path: &Path,
        (level, scratch): (Level, &Path),
        observer: &mut dyn Observer,
    ) -> Result<Innermost, Error> {
        let size_bytes = fs.metadata(path).map_or(0, |it| it.size_bytes);
        let budget = Budget::for_container_of(size_bytes);
        Search { level, scratch, budget, observer }.innermost(fs, path, 0)
    }

    /// What a server has saved, if this is such a file.
    pub(crate) fn snapshot(&self) -> Option<&Foreign> {
        let foreign = self.read.foreign.as_ref();
        foreign.filter(|it| matches!(it, Foreign::Snapshot { .. } | Foreign::Etcd(_)))
    }

    /// Which node this is from, if it is a backup.
    pub(crate) fn provenance(&self) -> Option<Provenance> {
        self.read.provenance.clone()
    }

    fn file(fs: &Arc<dyn Fs>, path: &Path, read: ReadResult) -> Innermost {
        Innermost { fs: Arc::clone(fs), path: path.to_owned(), is_unpacked_node: false, read }
    }

    /// A damaged archive counts, because it may have been the snapshot.
    fn is_worth_keeping(&self) -> bool {
        self.snapshot().is_some()
            || self.is_unpacked_node
            || self.read.manifest.is_some()
            || self.read.findings.errors() > 0
    }
}

struct Search<'s, 'o> {
    level: Level,
    scratch: &'s Path,
    budget: Budget,
    observer: &'o mut dyn Observer,
}

impl Search<'_, '_> {
    fn innermost(
        &mut self,
        fs: &Arc<dyn Fs>,
        path: &Path,
        depth: usize,
    ) -> Result<Innermost, Error> {
        let progress = Progress::new(self.observer, Phase::Verifying);
        let outer =
            read_through(file_input(fs.as_ref(), path)?, Purpose::Verify(self.level), progress);
        let Some((container, foreign)) = container_of(fs.as_ref(), path, &outer)? else {
            return Ok(Innermost::file(fs, path, outer?));
        };
        if depth == DEPTH_MAX {
            return Err(refusal(path, format!("it is nested in {DEPTH_MAX} other archives")));
        }
        let room = (self.scratch, &mut self.budget);
        let extracted = match extract(fs, (path, container), room, self.observer) {
            Ok(extracted) => extracted,
            Err(Error::Damaged { findings, .. }) => {
                let read = ReadResult { findings, ..ReadResult::default() };
                return Ok(Innermost::file(fs, path, read));
            }
            // A node in a tar archive needs no temporary file.
            Err(_) if container == Container::Tar && self.is_node_in_memory(fs, path) => {
                return Ok(Innermost::file(fs, path, outer?));
            }
            Err(error) => return Err(error),
        };
        if let Some((file, finding)) = self.broken_database(&extracted.fs, path) {
            let read =
                ReadResult { findings: [finding].into_iter().collect(), ..ReadResult::default() };
            return Ok(Innermost::file(&extracted.fs, &file, read));
        }
        // A snapshot that lies in a data directory says nothing about that node.
        if holds_log(&extracted.fs, path) {
            let read = ReadResult { foreign: Some(foreign), ..outer.unwrap_or_default() };
            let node = Innermost::file(&extracted.fs, path, read);
            return Ok(Innermost { is_unpacked_node: true, ..node });
        }
        match self.only_one_in(&extracted, path, depth)? {
            Some(inner) => Ok(inner),
            None if container == Container::Zip => {
                let stores = extracted.candidates.iter().filter(|it| is_store_of_member(it));
                let seen: Vec<String> = stores
                    .map(|it| {
                        format!(
                            "{}: etcd's key-value store; unpack the archive to verify it",
                            it.display()
                        )
                    })
                    .collect();
                let what =
                    if seen.is_empty() { "no snapshot and no Raft log" } else { "no Raft log" };
                let reason = format!("this zip archive holds {what}");
                Err(StoreError::NotFound { path: path.to_owned(), reason, seen }.into())
            }
            None => Ok(Innermost::file(fs, path, outer?)),
        }
    }

    /// The BoltDB file in `dir` that passes for a log only because it is too damaged to show what it
    /// is, and that damage. It has no remedy, because none works inside a container.
    fn broken_database(&mut self, fs: &Arc<dyn Fs>, dir: &Path) -> Option<(PathBuf, Finding)> {
        let options = OpenOptions::default();
        let Ok(Found::Store(found)) = recognise(fs, dir, &options) else { return None };
        let is_log =
            found.store.ends_with("raft.db") || found.server().is_some_and(|it| it.is_known);
        if found.format != Format::BoltDb || is_log {
            return None;
        }
        // Nothing locks an unpacked copy, so the clock is never waited on.
        let opened =
            watching(self.observer, |watch| OpenStore::open(fs, &OsClock, dir, &options, watch));
        Some((found.store, opened.err()?.finding()?.clone().without_remedy()))
    }

    fn is_node_in_memory(&mut self, fs: &Arc<dyn Fs>, path: &Path) -> bool {
        unpacked(fs, path, self.observer).is_ok_and(|fs| holds_log(&fs, path))
    }

    fn only_one_in(
        &mut self,
        Extracted { fs, candidates }: &Extracted,
        path: &Path,
        depth: usize,
    ) -> Result<Option<Innermost>, Error> {
        let mut found: Option<Innermost> = None;
        for file in candidates.iter().filter(|file| !is_store_of_member(file)) {
            let inner = match self.innermost(fs, file, depth + 1) {
                Ok(inner) if inner.is_worth_keeping() => inner,
                Ok(_) | Err(Error::Foreign { .. } | Error::Store(StoreError::NotFound { .. })) => {
                    continue;
                }
                Err(error) => return Err(error),
            };
            if let Some(first) = &found {
                let [a, b] = [&first.path, file].map(|it| it.strip_prefix(path).unwrap_or(it));
                let what =
                    format!("it holds several snapshots or backups, such as {a:?} and {b:?}");
                return Err(refusal(path, what));
            }
            found = Some(inner);
        }
        Ok(found)
    }
}

/// The kind of container at `path` and its description, if it may wrap something. `read` is the
/// result of reading it as a tar archive.
fn container_of(
    fs: &dyn Fs,
    path: &Path,
    read: &Result<ReadResult, Error>,
) -> Result<Option<(Container, Foreign)>, Error> {
    Ok(match read {
        Ok(ReadResult { foreign: Some(tree @ Foreign::Tree { .. }), may_wrap, .. }) => {
            may_wrap.then(|| (Container::Tar, tree.clone()))
        }
        Err(Error::Foreign {
            foreign: it @ Foreign::Other { is_compressed: true, .. }, ..
        }) => {
            let head = decompressed_head(fs, path)?;
            may_hold_snapshot(&head).then(|| (Container::Compressed, it.clone()))
        }
        // A database whose first page is zeroed reads as an empty tar archive with a damaged end.
        Ok(ReadResult { foreign: None, manifest: None, .. }) => {
            let head = decompressed_head(fs, path).unwrap_or_default();
            let (first, second) = head.split_at_checked(BOLT_PAGE_BYTES).unwrap_or_default();
            let is_database = (first.starts_with(&[0]) && is_bolt(second)) || is_wiped(&head);
            is_database.then(|| (Container::Compressed, Foreign::by_first_bytes(second, true)))
        }
        Err(Error::Foreign { foreign, .. }) => {
            let mut head = vec![0; HEAD_BYTES];
            let count = fs.open(path, OpenMode::Read).and_then(|file| file.read_at(0, &mut head));
            head.truncate(count.map_err(io_error("read", path))?);
            is_zip(&head).then(|| (Container::Zip, foreign.clone()))
        }
        _ => None,
    })
}

fn decompressed_head(fs: &dyn Fs, path: &Path) -> Result<Vec<u8>, Error> {
    let mut head = vec![0; HEAD_BYTES];
    let count = Unpacker::hashing(file_input(fs, path)?.source, path, Hashing::Nothing)
        .and_then(|mut file| fill(&mut |buffer| file.read_plain(buffer), &mut head));
    head.truncate(count.map_err(|error| archive_error(path, error))?);
    Ok(head)
}

fn holds_log(fs: &Arc<dyn Fs>, dir: &Path) -> bool {
    match recognise(fs, dir, &OpenOptions::default()) {
        Ok(_) => true,
        Err(error) => !error.candidates().is_empty(),
    }
}
