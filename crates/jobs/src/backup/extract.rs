//! Unpacks a container into one temporary file, and shows it as a directory. The file has no name, so
//! nobody else can open it, and it is gone however the process ends.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::bytes::first_nonzero;
use raftlog_model::event::{Observer, Phase};
use raftlog_store::StoreError;
use raftlog_vfs::view::{Shown, View, made_up};
use raftlog_vfs::{FileKind, Fs, OpenMode, VfsFile};

use crate::archive::{
    self, BLOCK_BYTES, FileReader, Hashing, MemberKind, ReadBytes, Unpacker, Zip, ZipRefusal,
};
use crate::backup::as_directory::{NAMES_MAX, is_too_deep_or_long};
use crate::backup::foreign::may_hold_snapshot;
use crate::backup::progress::Progress;
use crate::backup::read::{INFLATION_MAX, archive_error};
use crate::backup::{Error, io_error};

/// Four times the largest store that etcd recommends.
const BYTES_MAX: u64 = 32 << 30;
/// Allowed however small the container is, because a new database is nearly all zeros.
const BYTES_MIN: u64 = 256 << 20;
/// One part in so many of the free space stays free, because a server may write to the same disk.
const RESERVED_PART: u64 = 10;

/// How files are kept in another file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Container {
    Zip,
    /// Compressed or not.
    Tar,
    /// A single file.
    Compressed,
}

/// What a container, and all containers in it, may still unpack.
pub(super) struct Budget {
    bytes_max: u64,
    bytes: u64,
    names: usize,
}

impl Budget {
    pub fn for_container_of(size_bytes: u64) -> Budget {
        let bytes_max = size_bytes.saturating_mul(INFLATION_MAX).clamp(BYTES_MIN, BYTES_MAX);
        Budget { bytes_max, bytes: 0, names: 0 }
    }

    fn check(&self, more_bytes: u64) -> Result<(), Stop> {
        if self.names > NAMES_MAX {
            return Err(Stop::too_many_names());
        }
        if self.bytes.saturating_add(more_bytes) > self.bytes_max {
            let limit = self.bytes_max >> 20;
            return Err(Stop::Refused(format!("it unpacks to more than {limit} MiB")));
        }
        Ok(())
    }
}

/// How much a temporary copy may write into `scratch`.
pub(super) fn room_in(fs: &dyn Fs, scratch: &Path) -> u64 {
    fs.free_bytes(scratch).ok().flatten().map_or(u64::MAX, |free| free - free / RESERVED_PART)
}

/// An unpacked container.
pub(super) struct Extracted {
    /// The file system in which the container is a directory.
    pub fs: Arc<dyn Fs>,
    /// The files that may be or hold a snapshot.
    pub candidates: BTreeSet<PathBuf>,
}

enum Stop {
    /// What about the container keeps raftlog from unpacking it.
    Refused(String),
    Archive(archive::Error),
    Failed(Error),
}

impl Stop {
    fn too_many_names() -> Stop {
        Stop::Refused(format!("it has more than {NAMES_MAX} files and directories"))
    }
}

impl From<archive::Error> for Stop {
    fn from(error: archive::Error) -> Stop {
        Stop::Archive(error)
    }
}

impl From<ZipRefusal> for Stop {
    fn from(refusal: ZipRefusal) -> Stop {
        let what = match refusal {
            ZipRefusal::TooManyNames => return Stop::too_many_names(),
            ZipRefusal::Encrypted => "the zip archive is encrypted",
            ZipRefusal::Unsupported => "the zip archive is split, or not compressed with deflate",
        };
        Stop::Refused(what.to_owned())
    }
}

/// The error for a container that has to be unpacked by hand.
pub(super) fn refusal(path: &Path, what: String) -> Error {
    let next_step = "unpack it, and run raftlog on the unpacked file or directory".to_owned();
    StoreError::Unsupported { path: path.to_owned(), what, next_step }.into()
}

/// Unpacks the container at `path` into `scratch`, and checks all of its checksums.
pub(super) fn extract(
    fs: &Arc<dyn Fs>,
    (path, container): (&Path, Container),
    (scratch, budget): (&Path, &mut Budget),
    observer: &mut dyn Observer,
) -> Result<Extracted, Error> {
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let metadata = fs.metadata(path).map_err(io_error("access", path))?;
    let mut extractor = Extractor {
        root: path,
        // No other file has the container's inode as its device.
        device: !metadata.identity.1,
        scratch,
        copy: fs.scratch_file(scratch).map_err(io_error(COPYING, scratch))?.into(),
        end: 0,
        written_bytes: 0,
        room_bytes: room_in(fs.as_ref(), scratch),
        budget,
        view: View::new(Arc::clone(fs)),
        directories: BTreeSet::new(),
        candidates: BTreeSet::new(),
        buffer: vec![0; BLOCK_BYTES],
        progress: Progress::new(observer, Phase::Unpacking),
    };
    extractor.view.add_root(path).map_err(io_error("resolve", path))?;
    extractor.add_directory(path);
    extractor.progress.begin(None)?;
    extractor.add_all(file, metadata.size_bytes, container).map_err(|stop| match stop {
        Stop::Refused(what) => refusal(path, format!("{what}, so raftlog has not checked it")),
        Stop::Archive(error) => archive_error(path, error),
        Stop::Failed(error) => error,
    })?;
    let Extractor { copy, end, view, candidates, progress, .. } = extractor;
    copy.set_size(end).map_err(io_error(COPYING, scratch))?;
    progress.finish()?;
    Ok(Extracted { fs: Arc::new(view), candidates })
}

const COPYING: &str = "write a temporary copy into";

struct Extractor<'e, 'o> {
    root: &'e Path,
    device: u64,
    scratch: &'e Path,
    /// All files, one behind the other, up to `end`.
    copy: Arc<dyn VfsFile>,
    end: u64,
    /// Less than `end`, because zeros become holes.
    written_bytes: u64,
    room_bytes: u64,
    budget: &'e mut Budget,
    view: View,
    directories: BTreeSet<PathBuf>,
    candidates: BTreeSet<PathBuf>,
    buffer: Vec<u8>,
    progress: Progress<'o>,
}

impl Extractor<'_, '_> {
    fn add_all(
        &mut self,
        file: Box<dyn VfsFile>,
        size_bytes: u64,
        container: Container,
    ) -> Result<(), Stop> {
        let root = self.root;
        let unpacker =
            |file| Unpacker::hashing(Box::new(FileReader::new(file)), root, Hashing::Nothing);
        match container {
            Container::Zip => Zip::new(file.as_ref(), root, size_bytes)
                .read(NAMES_MAX, &mut |name, size_bytes, read| self.add(name, size_bytes, read)),
            Container::Tar => unpacker(file)?
                .read_with_framing(&mut |member, content| match member.kind {
                    MemberKind::File => {
                        self.add(&member.name, member.size_bytes, &mut |it| content.read(it))
                    }
                    _ => self.progress.advance(0).map_err(Stop::Failed),
                })
                .map(drop),
            Container::Compressed => {
                let mut unpacker = unpacker(file)?;
                let name = root.file_stem().unwrap_or_default().to_string_lossy();
                self.add(&name, 0, &mut |buffer| unpacker.read_plain(buffer))
            }
        }
    }

    /// Adds a file. `size_bytes` is what the container claims, or 0.
    fn add(&mut self, name: &str, size_bytes: u64, read: &mut ReadBytes<'_>) -> Result<(), Stop> {
        self.budget.names += 1;
        self.budget.check(size_bytes)?;
        let (start, identity) = (self.end, (self.device, self.budget.names as u64));
        let mut is_candidate = false;
        while let count @ 1.. = fill(read, &mut self.buffer)? {
            is_candidate |=
                self.end == start && self.buffer.get(..count).is_some_and(may_hold_snapshot);
            self.budget.check(count as u64)?;
            self.append(count).map_err(Stop::Failed)?;
        }
        let below: PathBuf = name.split('/').filter(|it| !matches!(*it, "" | "." | "..")).collect();
        if below.as_os_str().is_empty() || is_too_deep_or_long(name) {
            return Ok(());
        }
        let path = self.root.join(&below);
        for dir in path.ancestors().skip(1).take(below.iter().count()) {
            self.add_directory(dir);
        }
        let metadata = made_up(FileKind::File, self.end - start, identity);
        self.view.show(&path, Shown::File(metadata, Arc::clone(&self.copy), start));
        self.candidates.extend(is_candidate.then_some(path));
        Ok(())
    }

    fn add_directory(&mut self, dir: &Path) {
        if self.directories.insert(dir.to_owned()) {
            self.budget.names += 1;
            let identity = (self.device, self.budget.names as u64);
            self.view.show(dir, Shown::Dir(made_up(FileKind::Dir, 0, identity)));
        }
    }

    /// Appends the first `count` bytes of the buffer to the copy.
    fn append(&mut self, count: usize) -> Result<(), Error> {
        let bytes = self.buffer.get(..count).unwrap_or_default();
        if first_nonzero(bytes).is_some() {
            self.written_bytes += count as u64;
            let written = match self.written_bytes <= self.room_bytes {
                true => self.copy.write_at(self.end, bytes),
                false => Err(std::io::ErrorKind::StorageFull.into()),
            };
            written.map_err(io_error(COPYING, self.scratch))?;
        }
        self.end += count as u64;
        self.budget.bytes += count as u64;
        self.progress.advance(count as u64)
    }
}

/// Reads until `buffer` is full or the file ends.
pub(super) fn fill(read: &mut ReadBytes<'_>, buffer: &mut [u8]) -> Result<usize, archive::Error> {
    let mut filled = 0;
    while let Some(room) = buffer.get_mut(filled..).filter(|room| !room.is_empty()) {
        match read(room)? {
            0 => break,
            count => filled += count,
        }
    }
    Ok(filled)
}
