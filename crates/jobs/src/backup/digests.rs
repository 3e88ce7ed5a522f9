//! Reads the files of a backup for the first time, to compute the digests for its manifest.

use std::panic::resume_unwind;
use std::sync::mpsc::channel;
use std::thread::{Builder, scope};

use crate::archive::{self, BLOCK_BYTES, ContentDigester, Digest, Digester, Extent};
use crate::backup::content::{Part, extents_if_sparse, read_parts};
use crate::backup::file_list::ListedFile;
use crate::backup::manifest::FileLine;
use crate::backup::pack::changed;
use crate::backup::progress::Progress;
use crate::backup::{Error, codec, io_error};
use crate::event::{Observer, Phase};
use crate::vfs::{Fs, OpenMode, Owner};

/// For less, a second thread is not worth its start.
const THREAD_BYTES_MIN: u64 = 16 << 20;

/// The extents of a file whose holes are left out of the archive. `None` if the archive stores the
/// whole file.
pub(super) type Extents = Option<Vec<Extent>>;

/// For each file, its line of the manifest and its extents.
type Digested = (Vec<FileLine>, Vec<Extents>);

/// Runs `first`, and digests `files`. Both leave a core idle, so a second thread begins with the
/// files meanwhile. The observer hears of them afterwards.
pub(super) fn digest_beside<T>(
    fs: &dyn Fs,
    files: &[ListedFile],
    observer: &mut dyn Observer,
    first: impl FnOnce(&mut dyn Observer) -> Result<T, Error>,
) -> Result<(T, Digested), Error> {
    let bytes = files.iter().map(|file| file.metadata.size_bytes).fold(0, u64::saturating_add);
    scope(|scope| {
        // The other thread stops when `steps` is dropped.
        let (sender, steps) = channel();
        let work =
            move || digest(fs, files, &mut |bytes| sender.send(bytes).or(Err(Error::Cancelled)));
        let start = || Builder::new().name("digester".to_owned()).spawn_scoped(scope, work).ok();
        let other = (bytes >= THREAD_BYTES_MIN).then(start).flatten();
        let result = first(observer)?;
        let mut progress = Progress::new(observer, Phase::Reading);
        progress.begin(Some(bytes))?;
        let digested = match other {
            Some(other) => {
                steps.iter().try_for_each(|bytes| progress.advance(bytes))?;
                other.join().unwrap_or_else(|panic| resume_unwind(panic))?
            }
            None => digest(fs, files, &mut |bytes| progress.advance(bytes))?,
        };
        progress.finish()?;
        Ok((result, digested))
    })
}

fn digest(
    fs: &dyn Fs,
    files: &[ListedFile],
    advance: &mut dyn FnMut(u64) -> Result<(), Error>,
) -> Result<Digested, Error> {
    let mut buffer = vec![0; BLOCK_BYTES];
    let digest_one = |file| {
        let extents = extents(fs, file)?;
        let is_sparse = extents.is_some();
        // The digest of a sparse file covers only its stored blocks. The digest of any other
        // file covers its whole content.
        let (whole, stored) = (!is_sparse, is_sparse);
        let mut digests = ContentDigester::new(Digester::full, whole, stored);
        read_file(fs, file, extents.as_deref(), &mut buffer, &mut |part| {
            advance(part.add_to(&mut digests))
        })?;
        let (whole, stored) = digests.finish();
        Ok((file_line(file, whole.or(stored), extents.as_deref())?, extents))
    };
    files.iter().map(digest_one).collect()
}

/// The extents of `file`, if its holes are left out of the archive.
fn extents(fs: &dyn Fs, file: &ListedFile) -> Result<Extents, Error> {
    if !archive::fits_sparse_header(&file.name) {
        return Ok(None);
    }
    let opened =
        fs.open(&file.path, OpenMode::Read).map_err(io_error("look for holes in", &file.path))?;
    Ok(extents_if_sparse(opened.as_ref(), file.metadata.size_bytes)
        .map_err(io_error("look for holes in", &file.path))?)
}

/// Reads all of `file`. Fails if its size has changed since it was listed.
pub(super) fn read_file(
    fs: &dyn Fs,
    file: &ListedFile,
    extents: Option<&[Extent]>,
    buffer: &mut [u8],
    visit: &mut dyn FnMut(Part<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    let (path, expected) = (&file.path, file.metadata.size_bytes);
    let opened = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let read = read_parts(opened.as_ref(), path, (expected, extents), buffer, visit)?;
    match opened.size().map_err(io_error("access", path))? {
        size if size > expected => Err(changed(path, "it grew")),
        _ if read < expected => Err(changed(path, "it shrank")),
        _ => Ok(()),
    }
}

fn file_line(
    found: &ListedFile,
    digest: Option<Digest>,
    extents: Option<&[Extent]>,
) -> Result<FileLine, Error> {
    let (mtime_s, mtime_ns) = codec::split_timestamp(found.metadata.modified_unix_ns);
    let digest = digest.and_then(|digest| Some((digest.crc32, digest.sha256?)));
    // Never fails: both digests were computed for every file.
    let (crc32, sha256) =
        digest.ok_or_else(|| changed(&found.path, "its checksums were not computed"))?;
    let Owner { uid, gid } = found.metadata.owner;
    Ok(FileLine {
        path: found.name.clone(),
        size_bytes: found.metadata.size_bytes,
        mode: format!("{:04o}", found.metadata.mode & 0o7777),
        mtime_s,
        mtime_ns,
        uid: Some(uid),
        gid: Some(gid),
        stored_bytes: extents.map(|extents| extents.iter().map(|extent| extent.len_bytes).sum()),
        crc32: format!("{crc32:08x}"),
        sha256: sha256.to_string(),
    })
}
