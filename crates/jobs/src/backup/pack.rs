//! Packs a store or a data directory: lists its files, reads them to compute their digests, writes
//! the archive under a temporary name, reads it back and renames it.
//!
//! An extent is a range of a sparse file that is stored on disk. Between the extents are holes,
//! which read as zeros.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::archive::{
    self, BLOCK_BYTES, ContentDigester, Digest, Digester, End, FileReader, FileSink, HashingWriter,
    Member, MemberKind, Method, Packer,
};
use crate::backup::codec::{Line, MemberOrder};
use crate::backup::content::Part;
use crate::backup::digests::{Extents, digest_beside, read_file};
use crate::backup::ending::method_named;
use crate::backup::file_list::{FileList, ListedFile};
use crate::backup::manifest::{
    Additions, DirectoryLine, END_NAME, FileLine, LayoutNote, MANIFEST_BYTES_MAX, MANIFEST_NAME,
    MANIFEST_VERSION, Manifest, NotPacked, Origin, PLAIN_VERSION, Tool,
};
use crate::backup::progress::Progress;
use crate::backup::read::{Input, read_through};
use crate::backup::selection::{Selected, Selection};
use crate::backup::source::{self, LockedSource};
use crate::backup::{
    BackupOptions, BackupResult, Destination, Error, Examiner, Packed, Planned, Stop, codec,
    findings_of, io_error, verdict_on,
};
use crate::event::{Observer, Phase, Unobserved};
use crate::live;
use crate::model::remedy::{Wording, facts_only};
use crate::model::{Code, Fault, FaultKind, Findings, IoError, Place};
use crate::store::target::{Sealed, Target};
use crate::store::{Level, OpenError, OpenStore, StoreError};
use crate::vfs::{Clock, FileKind, Fs, OpenMode, Owner};

/// A backup as an operator asks for it.
#[derive(Clone)]
#[non_exhaustive]
pub struct Request {
    /// How the store is opened, and the archive written.
    pub options: BackupOptions,
    /// What is packed, and whether the server may be running.
    pub selection: Selection,
    /// How the manifest quotes findings.
    pub wording: Wording,
}

impl Request {
    /// Packs everything, from a stopped server.
    pub fn new(options: BackupOptions) -> Request {
        Request { options, selection: Selection::default(), wording: facts_only }
    }

    /// Packs the store or data directory at `path` into `destination`.
    ///
    /// A shared lock on the store is held until the archive is complete. A directory is packed with
    /// everything in it, including snapshots and peer lists; a file is packed alone. The store is
    /// verified for the manifest. A damaged or unsupported store is packed even if it cannot be opened.
    ///
    /// # Errors
    /// See [`Stop`]. After an error there is no new file at `destination`, and a file that was already
    /// there is unchanged.
    pub fn run(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        destination: Destination<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Packed, Stop> {
        let examiner = &mut |opened: OpenStore, observer: &mut dyn Observer| {
            verdict_on((&opened).into(), self.wording, observer)
                .map_continue(|verdict| (opened, verdict))
        };
        self.run_with(fs, clock, path, destination, examiner, observer)
    }

    pub(crate) fn run_with(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        mut destination: Destination<'_>,
        examiner: &mut Examiner<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Packed, Stop> {
        let dest = match &destination {
            Destination::File(dest) => Some(dest.clone()),
            Destination::Stream(_) => None,
        };
        let mut now = Some(clock.wall());
        loop {
            let prepared = prepare(self, fs, (clock, now), path, dest.as_deref(), observer)?;
            let unrelated = prepared.unrelated.clone();
            match pack(self, prepared, path, &mut destination, examiner, observer) {
                // A file that had been quiet for long has changed, so all such files are copied now.
                Err(Error::Changed { path, .. })
                    if dest.is_some()
                        && now.take().is_some()
                        && unrelated.iter().any(|it| path.starts_with(it)) => {}
                done => return Ok(done?),
            }
        }
    }

    /// Reports what [`Request::run`] would pack into `dest` (`None` for a stream). It writes nothing,
    /// and pauses no server.
    ///
    /// This makes the same checks and takes the same locks as a real backup, and opens every file. It
    /// does not read the files or verify the store, because their contents never prevent a backup.
    ///
    /// # Errors
    /// As [`Request::run`] before its first write.
    pub fn plan(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        dest: Option<&Path>,
    ) -> Result<Planned, Stop> {
        let mut request = self.clone();
        request.selection.live.iter_mut().for_each(|live| live.pause = None);
        Ok(plan_of(
            prepare(&request, fs, (clock, Some(clock.wall())), path, dest, &mut Unobserved)?,
            dest,
        )?)
    }
}

fn pack(
    Request { options, selection, .. }: &Request,
    Prepared { fs, target, source, .. }: Prepared,
    path: &Path,
    destination: &mut Destination<'_>,
    examiner: &mut Examiner<'_>,
    observer: &mut dyn Observer,
) -> Result<Packed, Error> {
    let dest = target.as_ref().map(Target::path);
    let level = options.compression.level();
    let method = dest.and_then(|dest| method_named(dest, level)).unwrap_or(Method::Gzip(level));
    let mut job = Job { fs: fs.as_ref(), source, method, observer };
    let (mut manifest, extents) = job.read_files(path, options.created_unix_s, examiner)?;
    let absolute = std::path::absolute(path).map_err(io_error("resolve", path))?;
    let origin = |host| Origin {
        host,
        path: absolute.components().collect::<PathBuf>().display().to_string(),
    };
    let additions = Additions {
        origin: selection.host.clone().map(origin),
        live: selection.live.is_some(),
        excluded: selection.patterns(),
        original_paths: job.source.list.original_paths(),
    };
    let manifest_bytes = encode(&mut manifest, &additions, path)?;
    let second_pass_level = if target.is_some() { Level::Quick } else { Level::Full };
    let (extents, manifest_bytes) = (extents.as_slice(), manifest_bytes.as_slice());
    let contents = Contents { manifest: &manifest, manifest_bytes, extents, second_pass_level };
    let (name, end) = match (destination, target) {
        (Destination::File(dest), Some(target)) => {
            let end = job.write_file(target, &contents)?;
            (dest.display().to_string(), end)
        }
        (Destination::Stream(stream), _) => {
            ("-".to_owned(), job.write(stream, Path::new("-"), &contents)?.1)
        }
        // Never happens: `prepare` returns a target for every file.
        (Destination::File(_), None) => return Err(Error::Cancelled),
    };
    let LockedSource { description, findings, .. } = job.source;
    let result = BackupResult {
        archive: name,
        archive_bytes: Some(end.archive_bytes),
        sha256: Some(end.sha256.to_string()),
        files: manifest.files.len() as u64,
        bytes: manifest.total_bytes(),
        groups: manifest.groups,
    };
    Ok(Packed { result, description, verdict: manifest.verdict, findings })
}

fn plan_of(
    Prepared { fs, mut source, .. }: Prepared,
    dest: Option<&Path>,
) -> Result<Planned, Error> {
    for file in &source.list.files {
        fs.open(&file.path, OpenMode::Read).map_err(io_error("open", &file.path))?;
    }
    let groups = source.groups()?;
    let is_needed = false;
    source.warn_of_excluded(is_needed);
    let not_judged = source.not_judged().map(str::to_owned);
    let LockedSource { description, list, findings, .. } = source;
    let bytes = list.bytes();
    let name_and_size = |file: ListedFile| (file.name, file.metadata.size_bytes);
    let files: Vec<(String, u64)> = list.files.into_iter().map(name_and_size).collect();
    let result = BackupResult {
        archive: dest.map_or_else(|| "-".to_owned(), |dest| dest.display().to_string()),
        archive_bytes: None,
        sha256: None,
        files: files.len() as u64,
        bytes,
        groups,
    };
    Ok(Planned { result, description, not_judged, files, findings })
}

/// A checked target and a locked source.
struct Prepared {
    /// The file system as the backup sees it.
    fs: Arc<dyn Fs>,
    /// `None` for a stream.
    target: Option<Target>,
    source: LockedSource,
    /// See [`Selected::unrelated`].
    unrelated: Vec<PathBuf>,
}

/// Checks the target and locks the source. For `now`, see [`Selection::select`].
fn prepare(
    Request { options, selection, wording }: &Request,
    real: &Arc<dyn Fs>,
    (clock, now): (&dyn Clock, Option<Duration>),
    path: &Path,
    dest: Option<&Path>,
    observer: &mut dyn Observer,
) -> Result<Prepared, Stop> {
    let log: Vec<PathBuf> = match source::describe(real, path, &options.open) {
        Ok(found) => found.files.into_iter().map(|file| file.path).chain([found.store]).collect(),
        // A running server may have been in the middle of a write.
        Err(_) if selection.live.is_some() && real.metadata(path).is_ok() => Vec::new(),
        Err(error) => return Err(error.into()),
    };
    let check = |dest| {
        refuse_existing(real.as_ref(), dest)?;
        let checked = Target::check(Arc::clone(real), dest, options.replace_partial)?;
        Ok::<_, Error>(checked.refuse_overlap(path).map(|()| checked)?)
    };
    let target = dest.map(check).transpose()?;
    let Selected { mut fs, findings, unrelated } =
        selection.select(real, (path, &log), now, observer)?;
    if let Some(live) = &selection.live {
        let is_whole = true;
        fs = live::catch_files(&fs, clock, (path, &options.open, is_whole), live, observer)?;
    }
    let description = source::describe(&fs, path, &options.open)?;
    let locked = source::lock(&fs, clock, path, description.clone(), &options.open, *wording);
    let mut source = locked.map_err(|error| match error {
        Error::Store(error) => Stop::Source(OpenError::in_store(fs.as_ref(), &description, error)),
        error => Stop::Backup(error),
    })?;
    source.findings.merge(findings);
    source.excluded = selection.excluded_state(real, (path, &log))?;
    Ok(Prepared { fs, target, source, unrelated })
}

/// Refuses a path that exists, even if it is an empty file.
fn refuse_existing(fs: &dyn Fs, path: &Path) -> Result<(), Error> {
    match fs.symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(IoError::new("access", path, error).into()),
        Ok(_) => Err(Error::Store(StoreError::Refused {
            path: path.to_owned(),
            what: "it already exists".to_owned(),
            way_out: "choose another name for the archive, or rename the existing file".to_owned(),
        })),
    }
}

fn encode(manifest: &mut Manifest, additions: &Additions, path: &Path) -> Result<Vec<u8>, Error> {
    let bytes = codec::encode(manifest, additions).map_err(|kind| internal_error(path, kind))?;
    let value = bytes.len() as u64;
    if value > MANIFEST_BYTES_MAX {
        let (path, limit) = (path.to_owned(), MANIFEST_BYTES_MAX);
        let what = "the size of the manifest in bytes";
        return Err(Error::TooLarge { path, what, value, limit });
    }
    Ok(bytes)
}

fn internal_error(path: &Path, kind: FaultKind) -> Error {
    Error::Mismatch { path: path.to_owned(), findings: findings_of(Fault::new(Code::DAMAGE, kind)) }
}

/// What an archive will contain.
struct Contents<'p> {
    manifest: &'p Manifest,
    manifest_bytes: &'p [u8],
    /// One element for each file of the manifest.
    extents: &'p [Extents],
    /// Which digests to compare in the second pass, which packs the files. `Quick` (CRC-32 only) is
    /// enough if the archive is read back afterwards, because that checks every file's SHA-256.
    second_pass_level: Level,
}

/// A running backup.
struct Job<'j> {
    fs: &'j dyn Fs,
    source: LockedSource,
    method: Method,
    observer: &'j mut dyn Observer,
}

impl Job<'_> {
    /// Verifies the store, and reads every file to compute its digests. Returns the manifest and the
    /// extents of each file.
    fn read_files(
        &mut self,
        path: &Path,
        created_unix_s: u64,
        examiner: &mut Examiner<'_>,
    ) -> Result<(Manifest, Vec<Extents>), Error> {
        let listed = self.source.list.files.clone();
        let (verdict, (files, all_extents)) =
            digest_beside(self.fs, &listed, self.observer, |observer| {
                self.source.verdict(self.fs, examiner, observer)
            })?;
        let list = &self.source.list;
        let LockedSource { description, root, .. } = &self.source;
        let resolved = self.fs.canonicalize(path).map_err(io_error("resolve", path))?;
        let has_holes = all_extents.iter().any(Option::is_some);
        let manifest = Manifest {
            manifest_sha256: String::new(),
            manifest_version: if has_holes { MANIFEST_VERSION } else { PLAIN_VERSION },
            tool: Tool {
                name: "raftlog".to_owned(),
                version: env!("CARGO_PKG_VERSION").to_owned(),
            },
            created_at: rfc3339(created_unix_s),
            created_unix_s,
            source: resolved.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            format: description.format.as_str().to_owned(),
            evidence: description.evidence.clone(),
            layout: description.ownership.as_ref().map(|layout| LayoutNote {
                product: layout.server.id().to_owned(),
                node: layout.node.clone().or_else(|| self.source.member_id()),
            }),
            groups: self.source.groups()?,
            verdict,
            not_packed: not_packed(root, list),
            directories: list.directories.iter().map(directory_line).collect(),
            files,
        };
        Ok((manifest, all_extents))
    }

    /// Writes the archive under a temporary name, reads it back and renames it.
    fn write_file(&mut self, target: Target, contents: &Contents<'_>) -> Result<End, Error> {
        let partial = target.begin()?;
        let file =
            self.fs.open(&partial, OpenMode::CreateNew).map_err(io_error("create", &partial))?;
        // From here on, an error drops `sealed`, which removes the unfinished file. The arguments
        // (file and byte counts) are unused in a backup.
        let sealed = target.clone().sealed(1, 0);
        self.restrict(&partial)?;
        let (_, written) = self.write(FileSink::new(file.as_ref()), target.path(), contents)?;
        file.sync().map_err(io_error("sync", &partial))?;
        drop(file);
        let findings = self.read_back(&sealed, written, contents)?;
        if findings.total() > 0 {
            return Err(Error::Mismatch { path: sealed.set_aside()?, findings });
        }
        sealed.publish()?;
        Ok(written)
    }

    /// Restricts the archive's permissions to users who could read every file in it.
    fn restrict(&self, partial: &Path) -> Result<(), Error> {
        let found = self.fs.symlink_metadata(partial).map_err(io_error("access", partial))?;
        let mode = found.mode & (self.source.list.common_mode() | 0o600);
        if mode != found.mode {
            self.fs
                .set_attributes(partial, mode, found.modified_unix_ns)
                .map_err(io_error("set the mode of", partial))?;
        }
        Ok(())
    }

    /// Reads every file for the second time, packs it and compares its digest with the first pass.
    /// `path` is used in error messages.
    fn write<W: Write>(
        &mut self,
        sink: W,
        path: &Path,
        contents: &Contents<'_>,
    ) -> Result<(W, End), Error> {
        let Contents { manifest, manifest_bytes, .. } = contents;
        let mut progress = Progress::new(self.observer, Phase::Packing);
        progress.begin(Some(manifest.total_bytes()))?;
        let mut packer = Packer::with_method(HashingWriter::new(sink), path, self.method)
            .map_err(packing_error)?;
        let own_member = |name: &str, bytes: &[u8]| Member {
            name: name.to_owned(),
            kind: MemberKind::File,
            size_bytes: bytes.len() as u64,
            mode: 0o644,
            mtime_s: manifest.created_unix_s.min(archive::MTIME_S_MAX),
        };
        packer.begin(&own_member(MANIFEST_NAME, manifest_bytes)).map_err(packing_error)?;
        packer.content(manifest_bytes).map_err(packing_error)?;
        let mut order = MemberOrder::default();
        let (mut buffer, zeros) = (vec![0; BLOCK_BYTES], vec![0; BLOCK_BYTES]);
        while let Some(line) = order.next(manifest) {
            let member = line.member().map_err(|kind| internal_error(path, kind))?;
            let Line::File(position, line) = line else {
                packer.begin(&member).map_err(packing_error)?;
                continue;
            };
            let Some(file) = self.source.list.files.get(position) else { continue };
            let extents = contents.extents.get(position).and_then(Option::as_deref);
            match extents {
                Some(extents) => packer.begin_sparse(&member, extents).map_err(packing_error)?,
                None => packer.begin(&member).map_err(packing_error)?,
            }
            let digester = match contents.second_pass_level {
                Level::Quick => Digester::quick,
                Level::Full => Digester::full,
            };
            let (whole, stored) = (extents.is_none(), extents.is_some());
            let mut digests = ContentDigester::new(digester, whole, stored);
            read_file(self.fs, file, extents, &mut buffer, &mut |part| {
                let mut bytes_left = part.add_to(&mut digests);
                if let Part::Stored(bytes) = part {
                    packer.content(bytes).map_err(packing_error)?;
                } else if extents.is_none() {
                    // The archive stores the zeros of this hole.
                    while bytes_left > 0 {
                        let count = bytes_left.min(BLOCK_BYTES as u64);
                        let block =
                            usize::try_from(count).ok().and_then(|count| zeros.get(..count));
                        packer.content(block.unwrap_or_default()).map_err(packing_error)?;
                        progress.advance(count)?;
                        bytes_left -= count;
                    }
                }
                progress.advance(bytes_left)
            })?;
            let (whole, stored) = digests.finish();
            if !whole.or(stored).is_some_and(|digest| matches_digest(line, digest)) {
                return Err(changed(&file.path, "its contents changed"));
            }
        }
        self.source.check_unchanged(self.fs)?;
        let end_bytes = codec::encode_end(manifest_bytes, manifest)
            .map_err(|kind| internal_error(path, kind))?;
        packer.begin(&own_member(END_NAME, &end_bytes)).map_err(packing_error)?;
        packer.content(&end_bytes).map_err(packing_error)?;
        let (mut sink, archive_bytes, sha256) = packer.finish().map_err(packing_error)?.finish();
        sink.flush().map_err(io_error("write", path))?;
        progress.finish()?;
        Ok((sink, End { archive_bytes, sha256 }))
    }

    /// Reads the archive from disk and compares it with `written` and `contents`.
    fn read_back(
        &mut self,
        sealed: &Sealed,
        written: End,
        contents: &Contents<'_>,
    ) -> Result<Findings, Error> {
        let partial = sealed.partial();
        let file = self.fs.open(&partial, OpenMode::Read).map_err(io_error("open", &partial))?;
        let input = Input {
            source: Box::new(FileReader::new(file)),
            path: &partial,
            archive_bytes: Some(written.archive_bytes),
            database: None,
        };
        let progress = Progress::new(self.observer, Phase::ReadingBack);
        let mut read = read_through(input, Level::Full, progress)?;
        if read.manifest.as_ref().is_some_and(|found| !found.not_packed.is_empty()) {
            // Links that were left out are no difference.
            let mut others = Findings::default();
            others.extend(
                read.findings.iter().filter(|it| it.code != Code::STRAY_FILES.into()).cloned(),
            );
            read.findings = others;
        }
        let is_same =
            read.end == Some(written) && read.manifest.as_ref() == Some(contents.manifest);
        if !is_same && read.findings.total() == 0 {
            let found = "the archive on the disk differs from what raftlog wrote".to_owned();
            let place =
                Place { file: partial.into(), offset_bytes: 0, len_bytes: written.archive_bytes };
            read.findings.add(Fault::new(Code::DAMAGE, FaultKind::Note { found }).at(place));
        }
        Ok(read.findings)
    }
}

fn packing_error(error: archive::Error) -> Error {
    match error {
        archive::Error::Io(error) => Error::Io(error),
        archive::Error::Fault(fault) => internal_error(Path::new("-"), fault.kind),
        archive::Error::Name { ref name, .. } => {
            Error::Name { path: PathBuf::from(name), reason: error.to_string() }
        }
        archive::Error::Length { ref name, .. } => {
            Error::Changed { path: PathBuf::from(name), what: error.to_string() }
        }
        archive::Error::NoArchive { .. } => changed(Path::new("-"), &error.to_string()),
    }
}

pub(super) fn changed(path: &Path, what: &str) -> Error {
    Error::Changed { path: path.to_owned(), what: what.to_owned() }
}

fn directory_line(found: &ListedFile) -> DirectoryLine {
    let (mtime_s, mtime_ns) = codec::split_timestamp(found.metadata.modified_unix_ns);
    let mode = format!("{:04o}", found.metadata.mode & 0o7777);
    let Owner { uid, gid } = found.metadata.owner;
    let path = found.name.clone();
    DirectoryLine { path, mode, mtime_s, mtime_ns, uid: Some(uid), gid: Some(gid) }
}

/// Whether the manifest line matches `digest`. If `digest` has no SHA-256, only the CRC-32 is
/// compared.
fn matches_digest(line: &FileLine, digest: Digest) -> bool {
    line.crc32 == format!("{:08x}", digest.crc32)
        && digest.sha256.is_none_or(|sha| line.sha256 == sha.to_string())
}

fn not_packed(root: &Path, list: &FileList) -> Vec<NotPacked> {
    let line = |path: &Path, kind: &str| {
        let below = path.strip_prefix(root).ok().filter(|_| path != root);
        let below = below.or(path.file_name().map(Path::new)).unwrap_or(path);
        let escaped = || below.as_os_str().as_encoded_bytes().escape_ascii().to_string();
        NotPacked {
            path: below.to_str().map_or_else(escaped, str::to_owned),
            kind: kind.to_owned(),
        }
    };
    let word = |kind| if kind == FileKind::Link { "link" } else { "other" };
    let placeholders = list.placeholders.iter().map(|path| line(path, NotPacked::PLACEHOLDER));
    list.others.iter().map(|(path, kind)| line(path, word(*kind))).chain(placeholders).collect()
}

fn rfc3339(unix_s: u64) -> String {
    i64::try_from(unix_s)
        .ok()
        .and_then(|seconds| jiff::Timestamp::from_second(seconds).ok())
        .map_or_else(|| format!("{unix_s} s after 1970"), |time| time.to_string())
}
