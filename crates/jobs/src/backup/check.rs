//! Verifies an archive without unpacking it.

use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{Code, Finding, Findings, IoError};
use raftlog_store::detect::Packing;
use raftlog_store::etcd_wal::{check_etcdctl_backup, read_etcdctl_backup};
use raftlog_store::{Level, StoreError};
use raftlog_vfs::{FileKind, Fs, OpenMode};

use crate::archive::{FileReader, Hashing, Unpacker};
use crate::backup::manifest::MANIFEST_NAME;
use crate::backup::progress::Progress;
use crate::backup::read::{Halt, Input, Purpose, ReadResult, read_through};
use crate::backup::{Checked, Error, Foreign, Innermost, Provenance, io_error};

/// Verifies the archive at `path`: its structure, its manifest, every size and CRC-32, and with
/// [`Level::Full`] every SHA-256. Damage is reported in [`Checked::findings`], not as an error.
///
/// # Errors
/// [`Error::Store`] if there is no such file, [`Error::Io`] if it cannot be read,
/// [`Error::Foreign`] if it is not an archive, [`Error::Unsupported`], [`Error::Cancelled`].
pub fn verify(
    fs: &Arc<dyn Fs>,
    path: &Path,
    level: Level,
    observer: &mut dyn Observer,
) -> Result<Checked, Error> {
    let (checked, _) = verify_input(file_input(fs.as_ref(), path)?, level, observer)?;
    with_pages_checked(checked, (fs, path), level, observer)
}

impl Innermost {
    /// As [`Innermost::verify`], for a file that only raftlog is going to read.
    pub(crate) fn verify_data(
        mut self,
        level: Level,
        observer: &mut dyn Observer,
    ) -> Result<Checked, Error> {
        self.read.refusal = None;
        self.verify(level, observer)
    }

    /// What [`verify`] says about this file.
    pub(crate) fn verify(
        self,
        level: Level,
        observer: &mut dyn Observer,
    ) -> Result<Checked, Error> {
        let Innermost { fs, path, read, .. } = self;
        let size_bytes = fs.metadata(&path).map_err(io_error("access", &path))?.size_bytes;
        with_pages_checked(checked_of(read, Some(size_bytes)), (&fs, &path), level, observer)
    }
}

/// The SHA-256 of a database does not show damage that it had when it was saved.
fn with_pages_checked(
    mut checked: Checked,
    (fs, path): (&Arc<dyn Fs>, &Path),
    level: Level,
    observer: &mut dyn Observer,
) -> Result<Checked, Error> {
    let is_intact_database =
        matches!(checked.foreign, Some(Foreign::Etcd(_))) && checked.findings.errors() == 0;
    if is_intact_database && level.reads_whole(checked.archive_bytes) {
        let check =
            |progress: &mut dyn FnMut(u64) -> _| check_etcdctl_backup(fs.as_ref(), path, progress);
        let faults = Meter::over(Phase::Verifying, checked.archive_bytes, observer, check);
        checked.findings.extend(faults.map_err(|_| Error::Cancelled)??);
    }
    Ok(checked)
}

/// As [`verify`], for an archive in a stream. It also says which node a backup is from.
pub(crate) fn verify_stream(
    source: Box<dyn Read + Send>,
    level: Level,
    observer: &mut dyn Observer,
) -> Result<(Checked, Option<Provenance>), Error> {
    let input = Input { source, path: Path::new("-"), archive_bytes: None, database: None };
    let (mut checked, provenance) = verify_input(input, level, observer)?;
    if matches!(checked.foreign, Some(Foreign::Etcd(_))) {
        let found = "only the SHA-256 was checked.\nThe pages and values of a database can be checked \
                     in a file, but not in a stream";
        checked.findings.push(Finding::note(Code::UNCHECKED, found));
    }
    Ok((checked, provenance))
}

fn verify_input(
    input: Input<'_>,
    level: Level,
    observer: &mut dyn Observer,
) -> Result<(Checked, Option<Provenance>), Error> {
    let archive_bytes = input.archive_bytes;
    let progress = Progress::new(observer, Phase::Verifying);
    let mut read = read_through(input, Purpose::Verify(level), progress)?;
    let provenance = read.provenance.take();
    Ok((checked_of(read, archive_bytes), provenance))
}

fn checked_of(read: ReadResult, archive_bytes: Option<u64>) -> Checked {
    let mut findings: Findings = read.refusal.into_iter().collect();
    findings.merge(read.findings);
    Checked {
        findings,
        foreign: read.foreign,
        manifest: read.manifest,
        archive_bytes: archive_bytes.or(read.end.map(|end| end.archive_bytes)).unwrap_or_default(),
        sha256: read.end.map(|end| end.sha256.to_string()),
        files: read.files,
        checked_bytes: read.bytes,
    }
}

/// Whether the first member of the archive at `path` is a raftlog manifest. This can be false for a
/// backup that another program has repacked, because the manifest may then come later.
pub fn begins_as_backup(fs: &dyn Fs, path: &Path) -> bool {
    // The unpacker reads megabytes ahead, and every segment of a log is tested here.
    let mut head = [0; 512];
    let read = fs.open(path, OpenMode::Read).and_then(|file| file.read_at(0, &mut head));
    let is_tar = head.get(257..262) == Some(b"ustar") || head.starts_with(MANIFEST_NAME.as_bytes());
    if read.is_ok() && !is_tar && Packing::of(&head).is_none() {
        return false;
    }
    let Ok(input) = file_input(fs, path) else { return false };
    first_name(input.source, path).is_some_and(|name| name == MANIFEST_NAME)
}

/// The name of the first member, if `source` begins like a tar archive.
pub(super) fn first_name(source: Box<dyn Read + Send>, path: &Path) -> Option<String> {
    let unpacker = Unpacker::hashing(source, path, Hashing::Nothing).ok()?;
    let mut name = None;
    let _stopped: Result<_, Halt> = unpacker.read_with_framing(&mut |member, _| {
        name = Some(member.name.clone());
        // An error is the only way to stop after the first member.
        Err(Halt::Error(Error::Cancelled))
    });
    name
}

/// Opens the archive at `path`. It may also be a database written by `etcdctl snapshot save`.
pub(super) fn file_input<'p>(fs: &dyn Fs, path: &'p Path) -> Result<Input<'p>, Error> {
    let not_found = |reason: &str| {
        Error::Store(StoreError::NotFound {
            path: path.to_owned(),
            reason: reason.to_owned(),
            seen: Vec::new(),
        })
    };
    let metadata = match fs.metadata(path) {
        Ok(metadata) => metadata,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            return Err(not_found("no such file"));
        }
        Err(error) => return Err(IoError::new("access", path, error).into()),
    };
    if metadata.kind != FileKind::File {
        return Err(not_found("this is not a regular file, so it cannot be an archive"));
    }
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let archive_bytes = Some(metadata.size_bytes);
    let database = read_etcdctl_backup(fs, path)?;
    Ok(Input { source: Box::new(FileReader::new(file)), path, archive_bytes, database })
}
