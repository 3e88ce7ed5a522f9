//! Reads the files of a backup for the first time, to compute the digests for its manifest. This is the
//! only pass of a backup that computes the SHA-256 of a file.

use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::thread::{Builder, Scope, ScopedJoinHandle, available_parallelism};

use raftlog_vfs::{Fs, OpenMode};

use crate::archive::{self, ContentDigester, Digested, Digester, Extent, Fingerprint, Sha};
use crate::backup::content::{Part, SPARSE_HOLE_BYTES_MIN, extents_if_sparse, read_parts};
use crate::backup::error::changed;
use crate::backup::file_list::ListedFile;
use crate::backup::{Error, io_error};

/// A source below this size is read by the calling thread, because another thread would save no time.
pub(super) const THREAD_BYTES_MIN: u64 = 16 << 20;
/// More readers would only make a disk seek.
const THREADS_MAX: usize = 4;
/// Small enough to stay in the processor's cache while several digests read it.
const BUFFER_BYTES: usize = 256 << 10;

/// Reports the bytes that were read. An error stops the work.
pub(super) type Advance<'a> = dyn FnMut(u64) -> Result<(), Error> + 'a;

/// A file to pack.
pub(super) struct SourceFile {
    pub listed: ListedFile,
    /// `None` if the archive stores the whole file. Otherwise it leaves out the holes between these.
    pub extents: Option<Vec<Extent>>,
}

impl SourceFile {
    pub fn of(fs: &dyn Fs, listed: &ListedFile) -> Result<SourceFile, Error> {
        let path = &listed.path;
        let size_bytes = listed.metadata.size_bytes;
        let mut extents = None;
        if size_bytes >= SPARSE_HOLE_BYTES_MIN && archive::fits_sparse_header(&listed.name) {
            let opened = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
            extents = extents_if_sparse(opened.as_ref(), size_bytes)
                .map_err(io_error("look for holes in", path))?;
        }
        Ok(SourceFile { listed: listed.clone(), extents })
    }

    /// Reads all of the file, and returns the result of `digester`. Fails if the size of the file has
    /// changed since it was listed.
    pub fn read(
        &self,
        fs: &dyn Fs,
        digester: fn() -> Digester,
        buffer: &mut [u8],
        visit: &mut dyn FnMut(Part<'_>) -> Result<(), Error>,
    ) -> Result<Digested, Error> {
        let path = &self.listed.path;
        let expected = self.listed.metadata.size_bytes;
        // The digest of a sparse file covers only its stored blocks.
        let is_sparse = self.extents.is_some();
        let mut digests = ContentDigester::new(digester, !is_sparse, is_sparse);
        let opened = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
        let range = (expected, self.extents.as_deref());
        let read = read_parts(opened.as_ref(), path, range, buffer, &mut |part| {
            part.add_to(&mut digests);
            visit(part)
        })?;
        if opened.size().map_err(io_error("access", path))? > expected {
            return Err(changed(path, "it grew"));
        }
        if read < expected {
            return Err(changed(path, "it shrank"));
        }
        let (whole, stored) = digests.digested();
        whole.or(stored).ok_or_else(|| self.not_digested())
    }

    fn digest(
        &self,
        fs: &dyn Fs,
        buffer: &mut [u8],
        advance: &mut Advance<'_>,
    ) -> Result<FileDigest, Error> {
        let Digested { digest, fingerprint } =
            self.read(fs, Digester::first_pass, buffer, &mut |part| advance(part.len_bytes()))?;
        let (sha256, fingerprint) =
            digest.sha256.zip(fingerprint).ok_or_else(|| self.not_digested())?;
        Ok(FileDigest { crc32: digest.crc32, sha256, fingerprint })
    }

    /// Never returned: a digester computes what it was made for.
    fn not_digested(&self) -> Error {
        changed(&self.listed.path, "its checksums were not computed")
    }
}

/// The digests of a file, all from the same read.
#[derive(Clone, Copy)]
pub(super) struct FileDigest {
    pub crc32: u32,
    pub sha256: Sha,
    pub fingerprint: Fingerprint,
}

/// Digests, each with the position of its file.
type Numbered = Vec<(usize, FileDigest)>;

/// The first pass. For a large source it runs on other threads, while the caller verifies the store and
/// compresses the files. These threads stop when the value is dropped.
pub(super) struct FirstPass<'s> {
    fs: &'s dyn Fs,
    files: &'s [SourceFile],
    /// The position of the first file that no thread has taken.
    next: Arc<AtomicUsize>,
    workers: Vec<ScopedJoinHandle<'s, Result<Numbered, Error>>>,
    /// The bytes that the workers have read.
    steps: Receiver<u64>,
}

impl<'s> FirstPass<'s> {
    pub fn start(
        scope: &'s Scope<'s, '_>,
        fs: &'s dyn Fs,
        files: &'s [SourceFile],
    ) -> FirstPass<'s> {
        let sizes = files.iter().map(|file| file.listed.metadata.size_bytes);
        let threads = if sizes.fold(0, u64::saturating_add) < THREAD_BYTES_MIN {
            0
        } else {
            available_parallelism().map_or(1, usize::from).min(THREADS_MAX).min(files.len())
        };
        let (sender, steps) = channel();
        let next = Arc::new(AtomicUsize::new(0));
        let start = |_| {
            let sender = sender.clone();
            let next = Arc::clone(&next);
            let mut advance = move |bytes| sender.send(bytes).or(Err(Error::Cancelled));
            let work = move || digest_rest(fs, files, &next, &mut advance);
            Builder::new().name("digester".to_owned()).spawn_scoped(scope, work).ok()
        };
        let workers = (0..threads).filter_map(start).collect();
        FirstPass { fs, files, next, workers, steps }
    }

    /// Waits for the digests of all files, or computes them if no thread was started.
    pub fn finish(self, advance: &mut Advance<'_>) -> Result<Vec<FileDigest>, Error> {
        // The channel closes when the last worker has exited.
        self.steps.iter().try_for_each(&mut *advance)?;
        let mut digests = Numbered::new();
        for worker in self.workers {
            digests.extend(worker.join().unwrap_or_else(|panic| resume_unwind(panic))?);
        }
        digests.extend(digest_rest(self.fs, self.files, &self.next, advance)?);
        digests.sort_by_key(|(position, _)| *position);
        Ok(digests.into_iter().map(|(_, digest)| digest).collect())
    }
}

/// Computes the digests of the files that no other thread has taken. All threads share `next`.
fn digest_rest(
    fs: &dyn Fs,
    files: &[SourceFile],
    next: &AtomicUsize,
    advance: &mut Advance<'_>,
) -> Result<Numbered, Error> {
    let mut digests = Numbered::new();
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        let position = next.fetch_add(1, Ordering::Relaxed);
        let Some(file) = files.get(position) else { return Ok(digests) };
        match file.digest(fs, &mut buffer, advance) {
            Ok(digest) => digests.push((position, digest)),
            Err(error) => {
                // After an error, the other threads begin no further file.
                next.store(files.len(), Ordering::Relaxed);
                return Err(error);
            }
        }
    }
}
