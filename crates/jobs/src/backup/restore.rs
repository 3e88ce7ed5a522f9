//! Restores an archive: verifies it completely, writes its files into a temporary directory (the
//! "partial target"), reads them back and renames the directory.
//!
//! The SHA-256 of each file is computed once, before anything is written. The read-back compares the
//! fingerprints of that pass, and so detects both a bad write and an archive that has changed since.
//!
//! Symbolic links are created after all files, and never followed, so nothing is written through one.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::{Observer, Phase};
use raftlog_model::remedy::Precaution;
use raftlog_model::{Code, FaultKind, Finding, Findings, IoError, Severity};
use raftlog_store::journal::KeptLayouts;
use raftlog_store::target::privacy::{Guard, ROOT, allowed_mode, guards_above};
use raftlog_store::target::{Sealed, Target, wal_placeholder};
use raftlog_store::{Format, StoreError};
use raftlog_vfs::{FileKind, Fs, Metadata, OpenMode, Owner, VfsFile, parent_of};

use crate::archive::{
    BLOCK_BYTES, Content, ContentDigester, Digester, Fingerprint, Piece, member_place,
};
use crate::backup::check::file_input;
use crate::backup::codec::Attributes;
use crate::backup::content::read_parts;
use crate::backup::grants::{Mode, Unpublished};
use crate::backup::links::Link;
use crate::backup::manifest::{DATA_NAME, DirectoryLine, FileLine, Manifest, NotPacked};
use crate::backup::own_paths::OwnPaths;
use crate::backup::progress::Progress;
use crate::backup::read::{
    Halt, Input, Purpose, ReadResult, becomes_hole, damaged, read_through, visit_files,
};
use crate::backup::{
    Error, RestoreOptions, RestoreResult, Restored, Source, findings_of, io_error,
};
use crate::change::{Grant, RecordedAttributes, ServerAccess, keep_layout};

/// A streamed archive is spooled to this file in the partial target, so that it can be verified
/// before it is unpacked. If the archive has a file of this name, the restore fails and
/// overwrites nothing.
const SPOOL_NAME: &str = ".raftlog\\spool";

/// The mode bits restored on files. Setuid bits do not belong in a data directory.
const FILE_MODE_MASK: u32 = 0o777;

/// The mode bits restored on directories, including the setgid and sticky bits.
const DIRECTORY_MODE_MASK: u32 = 0o3777;

/// Mode of the partial target: all permissions for its owner, and none for others.
const PRIVATE_MODE: u32 = 0o700;

/// Verifies the whole archive, then writes its files into the new directory `target`.
///
/// The backup of a single file is restored as `target/<file name>`. Modes and modification times
/// are restored, but the setuid bit is dropped, and files also lose their setgid and sticky bits.
/// Owners are restored if this process may set them; see [`Restored::owner`]. A dry run checks
/// everything that a real run checks before it writes.
///
/// # Errors
/// - [`Error::Foreign`] if the archive is not a raftlog backup.
/// - [`Error::Damaged`] if it is damaged, in which case no file is restored.
/// - [`Error::Store`] if the target is refused.
/// - [`Error::Mismatch`] if a file differs when it is read back.
/// - [`Error::Changed`] if the archive changed after it was verified.
/// - Also [`Error::NoSpace`], [`Error::Io`], [`Error::Unsupported`] and [`Error::Cancelled`].
pub fn restore(
    fs: &Arc<dyn Fs>,
    archive: Source,
    target: &Path,
    options: RestoreOptions,
    observer: &mut dyn Observer,
) -> Result<Restored, Error> {
    restore_as(Outcome::Node, fs, archive, target, options, observer)
}

/// Like [`restore`], for files that a change will install in a node. Its journal then records the layout of a redb
/// log.
///
/// # Errors
/// As [`restore`].
pub fn restore_for_change(
    fs: &Arc<dyn Fs>,
    archive: Source,
    target: &Path,
    options: RestoreOptions,
    observer: &mut dyn Observer,
) -> Result<Restored, Error> {
    restore_as(Outcome::Files, fs, archive, target, options, observer)
}

/// What the restored directory is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    /// A node, which keeps the confirmed layout of its redb log.
    Node,
    /// Only the files of the archive.
    Files,
}

fn restore_as(
    outcome: Outcome,
    fs: &Arc<dyn Fs>,
    archive: Source,
    target: &Path,
    options: RestoreOptions,
    observer: &mut dyn Observer,
) -> Result<Restored, Error> {
    refuse_file(fs.as_ref(), target)?;
    let checked = Target::check_to_fill(Arc::clone(fs), target, options.replace_partial)?;
    // The restore replaces the owner and the mode of an existing target.
    let volume = volume_of(fs.as_ref(), target);
    let name = match &archive {
        Source::File(path) => path.clone(),
        Source::Stream(_) => PathBuf::from("-"),
    };
    let job = Job { fs, name, target: checked, outcome, is_exact: options.exact };
    let mut withdrawn = 0;
    let (mut read, manifest) = match archive {
        Source::File(path) => {
            job.target.refuse_overlap(&path)?;
            let mut verified = job.verify(file_input(fs.as_ref(), &path)?, observer)?;
            if !options.dry_run {
                let partial = job.create_partial()?;
                withdrawn = job.unpack(&path, &mut verified, partial, None, observer)?;
            }
            verified
        }
        Source::Stream(source) if options.dry_run => {
            let input = Input { source, path: &job.name, archive_bytes: None, database: None };
            job.verify(input, observer)?
        }
        Source::Stream(source) => {
            let partial = job.create_partial()?;
            let spool = job.target.partial().join(SPOOL_NAME);
            job.spool(source, &spool, observer)?;
            let input = Input { path: &job.name, ..file_input(fs.as_ref(), &spool)? };
            let mut verified = job.verify(input, observer)?;
            withdrawn = job.unpack(&spool, &mut verified, partial, Some(&spool), observer)?;
            verified
        }
    };
    read.findings.extend(manifest.verdict.lack().map(|it| it.as_severity(Severity::Warning)));
    read.findings.extend(manifest.verdict.uncovered());
    if manifest.verdict.has_only_lack() {
        let found = "the files were restored intact, but the backup is INCOMPLETE: it omits state \
            that the node needs, and `verify` cannot detect this in the restored files";
        read.findings.push(Finding::note(Code::REFUSED_DATA, found));
    } else if manifest.verdict.is_damaged() {
        let found =
            "the files were restored as they were packed, but the backup recorded them as DAMAGED";
        read.findings.push(
            Finding::note(Code::REFUSED_DATA, found).with_precaution(Precaution::VerifyFirst),
        );
    }
    let result = RestoreResult {
        target: target.display().to_string(),
        files: manifest.files.len() as u64,
        bytes: manifest.total_bytes(),
        grants_withdrawn: Some(withdrawn).filter(|count| *count > 0),
    };
    let mut owner = None;
    let mut missing_grant = None;
    if !options.dry_run {
        let owners = RestoredOwners::read(fs.as_ref(), target, &manifest, &read.own_paths)?;
        owner = owners.missing();
        missing_grant = volume.and_then(|volume| owners.grant_on(&volume, target));
    }
    let attributes = recorded_attributes(&manifest, &read.own_paths);
    Ok(Restored {
        result,
        manifest,
        dry: options.dry_run,
        findings: read.findings,
        owner,
        provenance: read.provenance.unwrap_or_default(),
        links: read.links.len() as u64,
        attributes,
        missing_grant,
    })
}

/// The name and the attributes of each directory and file in `manifest`, with the mode bits that are restored.
fn restored_attributes(manifest: &Manifest) -> Vec<(&str, Attributes)> {
    let directories = manifest.directories.iter();
    let directories = directories.map(|line| (&line.path, line.attributes(), DIRECTORY_MODE_MASK));
    let files = manifest.files.iter().map(|line| (&line.path, line.attributes(), FILE_MODE_MASK));
    let mut all = Vec::new();
    for (name, attributes, mask) in directories.chain(files) {
        // The manifest was checked, so every line is valid.
        if let Ok(attributes) = attributes {
            all.push((name.as_str(), Attributes { mode: attributes.mode & mask, ..attributes }));
        }
    }
    all
}

fn recorded_attributes(manifest: &Manifest, paths: &OwnPaths) -> RecordedAttributes {
    let is_one_file = manifest.directories.is_empty();
    let mut recorded = RecordedAttributes::below(manifest.guards.clone());
    for (name, attributes) in restored_attributes(manifest) {
        let below_source = if is_one_file { Path::new("") } else { paths.of(name) };
        recorded.add(below_source, attributes.owner, attributes.mode);
    }
    recorded
}

/// Compares the owners of the restored files with those in the manifest.
struct RestoredOwners {
    /// The most common owner in the manifest, if it records any.
    recorded: Option<Owner>,
    has_all_owners: bool,
    files: Vec<Metadata>,
}

impl RestoredOwners {
    fn read(
        fs: &dyn Fs,
        target: &Path,
        manifest: &Manifest,
        paths: &OwnPaths,
    ) -> Result<RestoredOwners, Error> {
        let mut counts: BTreeMap<Owner, usize> = BTreeMap::new();
        let mut has_all_owners = true;
        let mut files = Vec::new();
        for (name, attributes) in restored_attributes(manifest) {
            let Some(owner) = attributes.owner else { continue };
            let path = paths.below(target, name);
            let found = fs.symlink_metadata(&path).map_err(io_error("access", &path))?;
            has_all_owners &= found.owner == owner;
            *counts.entry(owner).or_default() += 1;
            files.push(found);
        }
        let recorded = counts.into_iter().max_by_key(|(_, count)| *count).map(|(owner, _)| owner);
        Ok(RestoredOwners { recorded, has_all_owners, files })
    }

    /// The owner that root must still set.
    fn missing(&self) -> Option<Owner> {
        if self.has_all_owners { None } else { self.recorded }
    }

    /// What a server on this `volume` needs if it is not the recorded owner.
    fn grant_on(&self, volume: &Metadata, target: &Path) -> Option<Grant> {
        // A directory such as /tmp is no server's volume.
        const STICKY: u32 = 0o1000;
        if volume.mode & STICKY != 0 {
            return None;
        }
        let server = ServerAccess::to_volume(volume, self.recorded?)?;
        server.grant(&self.files, vec![target.to_owned()])
    }
}

/// The directory that may be a server's volume: `target`, or else the directory above it if that belongs to root.
/// A directory of another user is more likely one in which a team works.
fn volume_of(fs: &dyn Fs, target: &Path) -> Option<Metadata> {
    if let Ok(existing) = fs.metadata(target) {
        return Some(existing);
    }
    fs.metadata(parent_of(target)).ok().filter(|parent| parent.owner.uid == ROOT)
}

fn refuse_file(fs: &dyn Fs, target: &Path) -> Result<(), Error> {
    match fs.symlink_metadata(target) {
        Ok(found) if found.kind != FileKind::Dir => Err(Error::Store(StoreError::Refused {
            path: target.to_owned(),
            what: "it exists and is not a directory".to_owned(),
            next_step: "specify a directory that does not exist yet".to_owned(),
        })),
        _ => Ok(()),
    }
}

/// A running restore.
struct Job<'j> {
    fs: &'j Arc<dyn Fs>,
    /// The archive name used in error messages.
    name: PathBuf,
    target: Target,
    outcome: Outcome,
    is_exact: bool,
}

impl Job<'_> {
    /// Verifies the whole archive and checks the free space. A damaged archive is an error.
    fn verify(
        &self,
        input: Input<'_>,
        observer: &mut dyn Observer,
    ) -> Result<(ReadResult, Manifest), Error> {
        let progress = Progress::new(observer, Phase::Verifying);
        let mut read = read_through(input, Purpose::Restore, progress)?;
        let path = self.name.clone();
        match (read.manifest.take(), read.foreign.take()) {
            (Some(manifest), _) if read.findings.errors() == 0 => {
                self.check_space(manifest.stored_bytes().saturating_sub(read.zero_bytes))?;
                Ok((read, manifest))
            }
            (_, Some(foreign)) => Err(Error::Foreign { path, foreign }),
            _ => Err(Error::Damaged { path, findings: read.findings }),
        }
    }

    fn check_space(&self, needed_bytes: u64) -> Result<(), Error> {
        let path = self.target.path();
        let parent = self.target.work_dir();
        match self.fs.free_bytes(parent).map_err(io_error("check the free space in", parent))? {
            Some(free_bytes) if free_bytes < needed_bytes => {
                Err(Error::NoSpace { path: path.to_owned(), needed_bytes, free_bytes })
            }
            _ => Ok(()),
        }
    }

    /// Creates the partial target, which only its owner can read. Also returns the mode that the
    /// system gave to the new directory.
    fn create_partial(&self) -> Result<(Sealed, u32), Error> {
        let root = self.target.begin()?;
        self.fs.create_dir(&root).map_err(io_error("create", &root))?;
        // The target is still empty. It is sealed now only so that an error drops `sealed`, which
        // removes the partial target. A restore does not use the file and byte counts, so both
        // are 0.
        let sealed = self.target.clone().sealed(0, 0);
        let found = self.fs.symlink_metadata(&root).map_err(io_error("access", &root))?;
        set_attributes(self.fs.as_ref(), &root, PRIVATE_MODE, found.modified_unix_ns)?;
        Ok((sealed, found.mode))
    }

    /// `None` if the target gets the recorded mode. `root` is the partial target.
    fn kept_target(&self, root: &Path, manifest: &Manifest) -> Option<KeptTarget> {
        let fs = self.fs.as_ref();
        let target = self.target.path();
        let is_filled = self.target.work_dir() == target;
        let own_user = fs.metadata(root).ok()?.owner.uid;
        let found = fs.metadata(target).ok()?;
        if !is_filled || [ROOT, found.owner.uid].contains(&own_user) {
            return None;
        }
        let top = manifest.directories.iter().find(|line| line.path == DATA_NAME)?;
        let Attributes { owner, mode, .. } = top.attributes().ok()?;
        let recorded = Metadata { owner: owner.unwrap_or(found.owner), mode, ..found };
        Some(KeptTarget { lost_guard: Guard::of(&recorded), kept_guards: guards_above(fs, root) })
    }

    /// Writes a stream to the file `spool`.
    fn spool(
        &self,
        mut source: Box<dyn Read + Send>,
        spool: &Path,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let file = self.fs.open(spool, OpenMode::CreateNew).map_err(io_error("create", spool))?;
        let mut progress = Progress::new(observer, Phase::Reading);
        progress.begin(None)?;
        let mut buffer = vec![0; BLOCK_BYTES];
        let mut offset = 0u64;
        loop {
            let count = match source.read(&mut buffer) {
                Ok(0) => return progress.finish(),
                Ok(count) => count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(IoError::new("read", &self.name, error).into()),
            };
            let bytes = buffer.get(..count).unwrap_or_default();
            let write_error = |source| IoError::new("write", spool, source).at(offset);
            file.write_at(offset, bytes).map_err(write_error)?;
            offset += count as u64;
            progress.advance(count as u64)?;
        }
    }

    /// Writes all files into the partial target and renames it. `spool` is the temporary copy of a
    /// streamed archive, if any. Returns the number of grants that it has withdrawn.
    fn unpack(
        &self,
        archive: &Path,
        (read, manifest): &mut (ReadResult, Manifest),
        (sealed, default_mode): (Sealed, u32),
        spool: Option<&Path>,
        observer: &mut dyn Observer,
    ) -> Result<u64, Error> {
        let (fs, root) = (self.fs.as_ref(), sealed.partial());
        let mut writer = FileWriter {
            fs,
            archive: &self.name,
            root: &root,
            paths: &read.own_paths,
            fingerprints: &read.fingerprints,
            buffer: vec![0; BLOCK_BYTES],
            kept_target: self.kept_target(&root, manifest),
            recorded_guards: &manifest.guards,
            guards: guards_above(fs, &root),
            is_one_file: manifest.directories.is_empty(),
            has_all_groups: Cell::new(true),
        };
        let input = Input { path: &self.name, ..file_input(fs, archive)? };
        let mut progress = Progress::new(observer, Phase::Unpacking);
        progress.begin(Some(manifest.stored_bytes()))?;
        writer.create_directories(manifest, &mut progress)?;
        let written = visit_files(input, manifest, &read.prefix, &mut |line, content| {
            writer.write_file(line, content, &mut progress)?;
            // Even an empty file takes time, because it is synced. So report progress after every
            // file, whether or not any bytes were written.
            Ok(progress.advance(0)?)
        });
        match written {
            Err(Error::Mismatch { findings, .. }) => {
                let path = sealed.set_aside()?;
                return Err(Error::Mismatch { path, findings });
            }
            Ok(count) if count == manifest.files.len() => progress.finish()?,
            Ok(_) => {
                let what = "the archive changed after it was verified".to_owned();
                return Err(Error::Changed { path: self.name.clone(), what });
            }
            Err(error) => return Err(error),
        }
        if let Some(spool) = spool {
            fs.remove(spool).map_err(io_error("remove", spool))?;
        }
        writer.create_placeholders(manifest)?;
        read.findings.merge(writer.create_links(&read.links)?);
        let mut withdrawn = Vec::new();
        if !self.is_exact {
            let files = Unpublished { fs: self.fs, root: &root, manifest };
            withdrawn = match files.withdraw_grants(Mode::Rewrite, observer) {
                Err(StoreError::Stopped) => return Err(Error::Cancelled),
                groups => groups?,
            };
        }
        if self.outcome == Outcome::Node {
            writer.keep_layout(manifest)?;
        }
        writer.finish_directories(manifest, default_mode)?;
        sealed.publish()?;
        Ok(withdrawn.len() as u64)
    }
}

/// A target that is another user's directory, such as a volume of root. It keeps its own mode, so the files
/// in it must be as private as the recorded directory has made them.
struct KeptTarget {
    lost_guard: Option<Guard>,
    kept_guards: Vec<Guard>,
}

/// Writes the files of an archive into a directory.
struct FileWriter<'w> {
    fs: &'w dyn Fs,
    archive: &'w Path,
    root: &'w Path,
    paths: &'w OwnPaths,
    /// Those of the files that were verified.
    fingerprints: &'w HashMap<String, Fingerprint>,
    buffer: Vec<u8>,
    kept_target: Option<KeptTarget>,
    /// What has guarded the source, and what guards `root`.
    recorded_guards: &'w [Guard],
    guards: Vec<Guard>,
    is_one_file: bool,
    /// Whether every file so far has got its recorded group.
    has_all_groups: Cell<bool>,
}

impl FileWriter<'_> {
    /// In the manifest, the substitute for a very deep directory may come before its parent.
    fn parents_first<'m>(&self, manifest: &'m Manifest) -> Vec<&'m DirectoryLine> {
        let mut lines = Vec::from_iter(&manifest.directories);
        lines.sort_by(|a, b| self.paths.of(&a.path).cmp(self.paths.of(&b.path)));
        lines
    }

    fn create_directories(
        &self,
        manifest: &Manifest,
        progress: &mut Progress<'_>,
    ) -> Result<(), Error> {
        for line in self.parents_first(manifest).into_iter().filter(|line| line.path != DATA_NAME) {
            let path = self.paths.below(self.root, &line.path);
            self.fs.create_dir(&path).map_err(io_error("create", &path))?;
            progress.advance(0)?;
        }
        Ok(())
    }

    /// The listed paths are not trusted, so a placeholder is created only beside a restored directory.
    fn create_placeholders(&self, manifest: &Manifest) -> Result<(), Error> {
        let listed = manifest.not_packed.iter().filter(|it| it.kind == NotPacked::PLACEHOLDER);
        let listed: BTreeSet<PathBuf> = listed.map(|it| self.root.join(&it.path)).collect();
        for line in manifest.directories.iter().filter(|line| line.path != DATA_NAME) {
            let log = self.paths.below(self.root, &line.path);
            if let Some(path) = wal_placeholder::beside(&log).filter(|it| listed.contains(it)) {
                let own = self.fs.metadata(&log).map_err(io_error("access", &log))?.owner;
                let owner = line.attributes().ok().and_then(|it| it.owner).unwrap_or(own);
                wal_placeholder::create(self.fs, &path, owner)
                    .map_err(io_error("create", &path))?;
            }
        }
        Ok(())
    }

    /// Gives the restored node the layout in the manifest, unless its redb log can do without.
    fn keep_layout(&self, manifest: &Manifest) -> Result<(), Error> {
        let Some(layout) = &manifest.redb_layout else { return Ok(()) };
        let files = manifest.files.iter().map(|line| self.paths.below(self.root, &line.path));
        if manifest.format != Format::Redb.as_str() || !layout.must_stay_with(self.fs, files) {
            return Ok(());
        }
        let own = self.fs.metadata(self.root).map_err(io_error("access", self.root))?;
        let top = manifest.directories.iter().find(|line| line.path == DATA_NAME);
        let top = top.and_then(|line| line.attributes().ok());
        let owner = top.as_ref().and_then(|top| top.owner).unwrap_or(own.owner);
        let path = KeptLayouts::file(self.root);
        keep_layout(self.fs, self.root, Path::new(""), layout.clone(), owner)
            .map_err(io_error("write", &path))?;
        // The restored directory is still private, so it cannot show who may read the layout.
        let mode = top.map_or(PRIVATE_MODE, |top| top.mode);
        let _stays_private =
            self.fs.hand_over(parent_of(&path), owner, mode & 0o775 | PRIVATE_MODE);
        let _stays_private = self.fs.hand_over(&path, owner, mode & 0o644 | 0o600);
        Ok(())
    }

    /// Returns a warning for each link that the file system cannot store.
    fn create_links(&self, links: &[Link]) -> Result<Findings, Error> {
        use io::ErrorKind::{PermissionDenied, Unsupported};
        let mut findings = Findings::default();
        for Link { name, below, target, owner } in links {
            let path = self.root.join(below);
            match self.fs.symlink(&path, target, *owner) {
                // symlink(2) reports such a file system with EPERM.
                Err(error) if matches!(error.kind(), Unsupported | PermissionDenied) => {
                    let found = format!(
                        "the symbolic link to {target:?} was not restored, because the file system has no links"
                    );
                    findings.push(Finding::note(Code::STRAY_FILES, found).at(member_place(
                        self.archive,
                        name,
                        0,
                    )));
                }
                created => created.map_err(io_error("create", &path))?,
            }
        }
        Ok(findings)
    }

    /// Writes a file and reads it back. Long runs of zeros become holes.
    fn write_file(
        &mut self,
        line: &FileLine,
        content: &mut Content<'_>,
        progress: &mut Progress<'_>,
    ) -> Result<(), Halt> {
        let path = self.paths.below(self.root, &line.path);
        let file = self.fs.open(&path, OpenMode::CreateNew).map_err(io_error("create", &path))?;
        let (mut offset, mut written_end) = (0u64, 0u64);
        loop {
            match content.next(&mut self.buffer)? {
                Piece::End => break,
                Piece::Hole(len_bytes) => offset = offset.saturating_add(len_bytes),
                Piece::Bytes(count) => {
                    let bytes = self.buffer.get(..count).unwrap_or_default();
                    if !becomes_hole(bytes) {
                        let write_error = |source| IoError::new("write", &path, source).at(offset);
                        file.write_at(offset, bytes).map_err(write_error)?;
                        // The disk works meanwhile, so the sync is short.
                        file.write_out(offset, count as u64);
                        written_end = offset + count as u64;
                    }
                    offset += count as u64;
                    progress.advance(count as u64)?;
                }
            }
        }
        // If the file ends with a hole, no write has given it its full size.
        if written_end < offset {
            file.set_size(offset).map_err(io_error("grow", &path))?;
        }
        // Set the attributes first, so that the sync covers them.
        let attributes = line.attributes().map_err(|kind| self.damaged(line, kind))?;
        self.set_attributes(&path, &attributes, FILE_MODE_MASK)?;
        file.sync().map_err(io_error("sync", &path))?;
        Ok(self.read_back(file.as_ref(), &path, line)?)
    }

    fn read_back(&mut self, file: &dyn VfsFile, path: &Path, line: &FileLine) -> Result<(), Error> {
        let is_sparse = line.stored_bytes.is_some();
        let (whole, stored) = (!is_sparse, is_sparse);
        let mut digests = ContentDigester::new(Digester::later_pass, whole, stored);
        read_parts(file, path, (line.size_bytes, None), &mut self.buffer, &mut |part| {
            part.add_to(&mut digests);
            Ok(())
        })?;
        let (whole, stored) = digests.digested();
        let found = whole.or(stored).and_then(|digested| digested.fingerprint);
        if found.is_some() && found.as_ref() == self.fingerprints.get(&line.path) {
            return Ok(());
        }
        let found = "a restored file differs from the file that was verified".to_owned();
        let kind = FaultKind::Note { found };
        let place = member_place(self.archive, &line.path, line.size_bytes);
        let findings = findings_of(Finding::new(Code::DAMAGE, kind).at(place));
        Err(Error::Mismatch { path: path.to_owned(), findings })
    }

    /// Sets the attributes of every directory, children first, and syncs them.
    fn finish_directories(&self, manifest: &Manifest, default_mode: u32) -> Result<(), Error> {
        for line in self.parents_first(manifest).into_iter().rev() {
            let path = self.paths.below(self.root, &line.path);
            let line_error = |kind| damaged(self.archive, Finding::new(Code::DAMAGE, kind));
            let attributes = line.attributes().map_err(line_error)?;
            self.set_attributes(&path, &attributes, DIRECTORY_MODE_MASK)?;
            self.sync_dir(&path)?;
        }
        // The backup of a single file lists no directory.
        if manifest.directories.is_empty() {
            let found =
                self.fs.symlink_metadata(self.root).map_err(io_error("access", self.root))?;
            set_attributes(self.fs, self.root, default_mode, found.modified_unix_ns)?;
            self.sync_dir(self.root)?;
        }
        Ok(())
    }

    /// Sets the mode, the modification time and, as far as permitted, the owner. Once a file has not got its
    /// recorded group, the outermost paths stay private, so that the wrong group cannot read it.
    fn set_attributes(
        &self,
        path: &Path,
        attributes: &Attributes,
        mode_mask: u32,
    ) -> Result<(), Error> {
        let Attributes { owner, mode, modified_unix_ns } = *attributes;
        let mut mode = mode & mode_mask;
        let Some(owner) = owner else {
            return set_attributes(self.fs, path, mode, modified_unix_ns);
        };
        let mut is_outermost = path == self.root;
        if let Some(kept) = &self.kept_target
            && parent_of(path) == self.root
        {
            is_outermost = true;
            mode &= allowed_mode(kept.lost_guard.as_slice(), &kept.kept_guards, owner);
        }
        // The directory around the only file of a backup has no recorded mode, and so guards nothing.
        if is_outermost || self.is_one_file {
            mode &= allowed_mode(self.recorded_guards, &self.guards, owner);
        }
        // Set the owner last, because the new owner could modify the file immediately.
        set_attributes(self.fs, path, mode & PRIVATE_MODE, modified_unix_ns)?;
        if self.fs.hand_over(path, owner, mode).is_ok() {
            return Ok(());
        }
        let own_user = self.fs.symlink_metadata(path).map_err(io_error("access", path))?.owner.uid;
        let only_group = Owner { uid: own_user, ..owner };
        if self.fs.hand_over(path, only_group, mode & PRIVATE_MODE).is_err() {
            self.has_all_groups.set(false);
        }
        if is_outermost && !self.has_all_groups.get() {
            mode &= PRIVATE_MODE;
        }
        set_attributes(self.fs, path, mode, modified_unix_ns)
    }

    fn sync_dir(&self, path: &Path) -> Result<(), Error> {
        Ok(self.fs.sync_dir(path).map_err(io_error("sync", path))?)
    }

    fn damaged(&self, line: &FileLine, kind: FaultKind) -> Error {
        let place = member_place(self.archive, &line.path, line.size_bytes);
        damaged(self.archive, Finding::new(Code::DAMAGE, kind).at(place))
    }
}

fn set_attributes(
    fs: &dyn Fs,
    path: &Path,
    mode: u32,
    modified_unix_ns: i128,
) -> Result<(), Error> {
    Ok(fs
        .set_attributes(path, mode, modified_unix_ns)
        .map_err(io_error("set mode and time of", path))?)
}
