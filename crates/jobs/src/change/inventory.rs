//! Digests of files, which show whether a node or a result is still what it was.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::{Path, PathBuf};

use raftlog_model::bytes::{first_nonzero, set_len};
use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_store::target::CHANGES_FOLDER;
use raftlog_vfs::{Fs, OpenMode, read_exact_at};
use xxhash_rust::xxh3::{Xxh3, xxh3_128_with_seed};

use crate::change::Error;
use crate::change::barrier::marker;
use crate::change::files::{failed, files_below, moved, total_bytes};

/// Small enough to stay in the processor's cache between a read and its use. Digests in journals and
/// fingerprints depend on this number.
pub(super) const BLOCK_BYTES: u64 = 256 << 10;

/// Reports the bytes that were read, and lets the observer stop the work.
pub(super) struct Progress<'o> {
    meter: Meter,
    bytes: u64,
    observer: &'o mut dyn Observer,
}

impl<'o> Progress<'o> {
    pub fn copying(total_bytes: u64, observer: &'o mut dyn Observer) -> Result<Self, Error> {
        Progress::start(Phase::Copying, total_bytes, observer)
    }

    pub fn comparing(total_bytes: u64, observer: &'o mut dyn Observer) -> Result<Self, Error> {
        Progress::start(Phase::Comparing, total_bytes, observer)
    }

    fn start(phase: Phase, total: u64, observer: &'o mut dyn Observer) -> Result<Self, Error> {
        Ok(Progress {
            meter: Meter::start(phase, Some(total), None, observer)?,
            bytes: 0,
            observer,
        })
    }

    pub fn advance(&mut self, bytes: u64) -> Result<(), Error> {
        self.bytes = self.bytes.saturating_add(bytes);
        Ok(self.meter.reached(self.bytes, self.observer)?)
    }

    pub fn finish(self) -> Result<(), Error> {
        Ok(self.meter.finish(self.observer)?)
    }
}

/// Passes each block of a file that is not all zeros to `visit`, with its offset. Returns the size.
pub(super) fn for_each_block(
    fs: &dyn Fs,
    path: &Path,
    progress: &mut Progress<'_>,
    mut visit: impl FnMut(u64, &[u8]) -> Result<(), Error>,
) -> Result<u64, Error> {
    let file = fs.open(path, OpenMode::Read).map_err(failed("open", path))?;
    let size = file.size().map_err(failed("read", path))?;
    let mut offset = 0;
    let mut block = Vec::new();
    while let Some(stored) = file.stored_from(offset).map_err(failed("read", path))?
        && offset < size
    {
        let start = offset.max(stored.start - stored.start % BLOCK_BYTES).min(size);
        progress.advance(start - offset)?;
        offset = start;
        while offset < stored.end.min(size) {
            let len = (size - offset).min(BLOCK_BYTES);
            set_len(&mut block, len as usize);
            read_exact_at(file.as_ref(), offset, &mut block).map_err(failed("read", path))?;
            if first_nonzero(&block).is_some() {
                visit(offset, &block)?;
            }
            progress.advance(len)?;
            offset += len;
        }
    }
    Ok(size)
}

/// The size and the contents of a file. A hole and written zeros are the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct FileDigest {
    pub size_bytes: u64,
    blocks: u128,
}

impl FileDigest {
    fn add(&mut self, offset: u64, block: &[u8]) {
        self.blocks = self.blocks.wrapping_add(xxh3_128_with_seed(block, offset));
    }

    pub fn of_marker() -> FileDigest {
        let bytes = marker();
        let mut digest = FileDigest { size_bytes: bytes.len() as u64, blocks: 0 };
        digest.add(0, &bytes);
        digest
    }
}

pub(super) fn digest_of_file(
    fs: &dyn Fs,
    path: &Path,
    progress: &mut Progress<'_>,
) -> Result<FileDigest, Error> {
    let mut digest = FileDigest::default();
    let size_bytes = for_each_block(fs, path, progress, |offset, block| {
        digest.add(offset, block);
        Ok(())
    })?;
    Ok(FileDigest { size_bytes, ..digest })
}

/// The digests of files, by their paths.
#[derive(Clone, Debug, Default)]
pub(super) struct Inventory(pub BTreeMap<PathBuf, FileDigest>);

impl Inventory {
    /// Adds the files at or below `tops` that it does not have yet.
    pub fn read(
        &mut self,
        fs: &dyn Fs,
        tops: &[impl Deref<Target = Path>],
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let mut files = files_below(fs, tops)?;
        files.retain(|file| !self.0.contains_key(file));
        let mut progress = Progress::start(Phase::Reading, total_bytes(fs, &files), observer)?;
        for file in files {
            let digest = digest_of_file(fs, &file, &mut progress)?;
            self.0.insert(file, digest);
        }
        progress.finish()
    }

    /// The files at or below `top`.
    pub fn below(&self, top: &Path) -> impl Iterator<Item = (&Path, FileDigest)> {
        let from =
            self.0.range(top.to_owned()..).take_while(move |(path, _)| path.starts_with(top));
        // A job's result may wait in the folder of changes inside a log.
        let is_own = move |path: &Path| {
            path.iter().skip(top.iter().count()).all(|name| name != CHANGES_FOLDER)
        };
        from.map(|(path, digest)| (path.as_path(), *digest)).filter(move |(path, _)| is_own(path))
    }

    /// The digests of the files at or below `tops`.
    pub fn part(&self, tops: &[impl Deref<Target = Path>]) -> Inventory {
        let files = tops.iter().flat_map(|top| self.below(top));
        Inventory(files.map(|(path, digest)| (path.to_owned(), digest)).collect())
    }

    /// The total size of the files.
    pub fn size_bytes(&self) -> u64 {
        self.0.values().map(|file| file.size_bytes).fold(0, u64::saturating_add)
    }

    /// Adds what `other` has at or below `from`, as if that had moved to `to`.
    pub fn add_moved(&mut self, other: &Inventory, from: &Path, to: &Path) {
        self.0.extend(other.below(from).map(|(path, digest)| (moved(path, from, to), digest)));
    }

    /// One digest of all files, with their paths from `home` on. Empty files and the markers of barriers
    /// are left out: they hold no data, and a start that fails may create an empty file.
    pub fn digest(&self, home: &Path) -> u128 {
        let mut hasher = Xxh3::new();
        let marker = FileDigest::of_marker();
        for (path, file) in &self.0 {
            if file.size_bytes == 0 || *file == marker {
                continue;
            }
            hasher.update(path.strip_prefix(home).unwrap_or(path).as_os_str().as_encoded_bytes());
            hasher.update(&[0]);
            hasher.update(&file.size_bytes.to_le_bytes());
            hasher.update(&file.blocks.to_le_bytes());
        }
        hasher.digest128()
    }

    /// [`Inventory::digest`] as a journal has it.
    pub fn text(&self, home: &Path) -> String {
        format!("{:032x}", self.digest(home))
    }
}
