//! Writes the archive of a backup. A file is written under a temporary name, read back and renamed.

use std::io::Write;
use std::path::{Path, PathBuf};

use raftlog_model::event::{Observer, Phase};
use raftlog_store::target::Target;
use raftlog_vfs::{Fs, OpenMode};

use crate::archive::{
    self, BLOCK_BYTES, Digester, End, FileSink, Fingerprint, FingerprintingWriter, HashingWriter,
    Member, MemberKind, Method, Packer, uncompressed_member,
};
use crate::backup::codec::{self, Line, MemberOrder, compare_names};
use crate::backup::content::Part;
use crate::backup::digests::{SourceFile, THREAD_BYTES_MIN};
use crate::backup::draft::Draft;
use crate::backup::error::{changed, internal_error};
use crate::backup::links::Link;
use crate::backup::manifest::{END_NAME, MANIFEST_NAME, Manifest};
use crate::backup::progress::Progress;
use crate::backup::read_back::{Written, read_back};
use crate::backup::source::LockedSource;
use crate::backup::{Error, io_error};

/// A manifest that is written last cannot be compressed. It is therefore written last only if the files
/// are at least this many times as large, so that the archive hardly grows.
const FILES_PER_MANIFEST_MIN: u64 = 1024;

pub(super) struct ArchiveWriter<'w> {
    pub fs: &'w dyn Fs,
    pub source: &'w LockedSource,
    /// One for each file of the manifest.
    pub files: &'w [SourceFile],
    pub method: Method,
    pub observer: &'w mut dyn Observer,
}

impl ArchiveWriter<'_> {
    pub fn write_stream(
        &mut self,
        stream: &mut dyn Write,
        draft: &mut Draft<'_>,
    ) -> Result<End, Error> {
        self.complete(draft)?;
        let sink = self.write(HashingWriter::new(stream), Path::new("-"), draft)?;
        let (_, archive_bytes, sha256) = sink.finish();
        Ok(End { archive_bytes, sha256 })
    }

    pub fn write_file(&mut self, target: Target, draft: &mut Draft<'_>) -> Result<End, Error> {
        // The SHA-256 of one file can use only one core. To keep the others busy, the files are
        // compressed meanwhile, and the manifest is written last, into the room that was left for it.
        let head_bytes = self.head(draft)?.len() as u64;
        if head_bytes == 0 {
            self.complete(draft)?;
        }
        // The source may be seen through a file system that keeps its writes in memory.
        let disk = target.fs().as_ref();
        let partial = target.begin()?;
        let file =
            disk.open(&partial, OpenMode::CreateNew).map_err(io_error("create", &partial))?;
        // From here on, an error drops `sealed`, which removes the unfinished file. The arguments
        // (file and byte counts) are unused in a backup.
        let sealed = target.clone().sealed(1, 0);
        let sink = FingerprintingWriter::new(FileSink::at(file.as_ref(), head_bytes));
        let body = self.write(sink, target.path(), draft)?.finish();
        let head = self.head(draft)?;
        if !head.is_empty() {
            file.write_at(0, &head).map_err(io_error("write", target.path()))?;
        }
        file.sync().map_err(io_error("sync", &partial))?;
        drop(file);
        let progress = Progress::new(self.observer, Phase::ReadingBack);
        match read_back(disk, &partial, Written { head, body }, draft, progress)? {
            Ok(end) => {
                sealed.publish()?;
                Ok(end)
            }
            Err(findings) => Err(Error::Mismatch { path: sealed.set_aside()?, findings }),
        }
    }

    /// The beginning of an archive whose manifest is written last. Empty if it is written first.
    fn head(&self, draft: &Draft<'_>) -> Result<Vec<u8>, Error> {
        let bytes_min = THREAD_BYTES_MIN.max(draft.bytes.len() as u64 * FILES_PER_MANIFEST_MIN);
        if draft.manifest.stored_bytes() < bytes_min {
            return Ok(Vec::new());
        }
        let member = own_file(&draft.manifest, MANIFEST_NAME, &draft.bytes);
        let head = uncompressed_member(&member, &draft.bytes, self.method);
        Ok(head.map_err(packing_error)?.unwrap_or_default())
    }

    /// Completes the manifest, as a phase of its own.
    fn complete(&mut self, draft: &mut Draft<'_>) -> Result<(), Error> {
        let mut progress = Progress::new(self.observer, Phase::Reading);
        progress.begin(Some(draft.manifest.total_bytes()))?;
        draft.complete(&mut |bytes| progress.advance(bytes))?;
        progress.finish()
    }

    /// Reads every file for the second time and packs it, after the manifest if that is complete. The
    /// fingerprints show that both passes have read the same bytes. `path` is used in error messages.
    fn write<W: Write>(&mut self, sink: W, path: &Path, draft: &mut Draft<'_>) -> Result<W, Error> {
        let mut members = Members {
            packer: Packer::with_method(sink, path, self.method).map_err(packing_error)?,
            progress: Progress::new(self.observer, Phase::Packing),
            buffer: vec![0; BLOCK_BYTES],
        };
        members.progress.begin(Some(draft.manifest.total_bytes()))?;
        if draft.is_complete() {
            members.add_own_file(&draft.manifest, MANIFEST_NAME, &draft.bytes)?;
        }
        let packed = members.add_source(self.fs, self.source, self.files, &draft.manifest, path)?;
        draft.complete(&mut |_| members.progress.advance(0))?;
        for (file, first) in packed.into_iter().zip(&draft.fingerprints) {
            if file.fingerprint != Some(*first) {
                return Err(changed(file.path, "its contents changed"));
            }
        }
        self.source.check_unchanged(self.fs)?;
        let end_bytes = codec::encode_end(&draft.bytes, &draft.manifest)
            .map_err(|kind| internal_error(path, kind))?;
        members.add_own_file(&draft.manifest, END_NAME, &end_bytes)?;
        let sink = members.packer.finish().map_err(packing_error)?;
        members.progress.finish()?;
        Ok(sink)
    }
}

/// A file as the second pass has read it.
struct PackedFile<'f> {
    path: &'f Path,
    fingerprint: Option<Fingerprint>,
}

/// Adds members to an archive.
struct Members<'o, W: Write> {
    packer: Packer<W>,
    progress: Progress<'o>,
    buffer: Vec<u8>,
}

impl<W: Write> Members<'_, W> {
    /// Adds the directories, files and links of `source`, sorted by name. `path` is used in error messages.
    fn add_source<'f>(
        &mut self,
        fs: &dyn Fs,
        source: &LockedSource,
        files: &'f [SourceFile],
        manifest: &Manifest,
        path: &Path,
    ) -> Result<Vec<PackedFile<'f>>, Error> {
        let mut packed = Vec::new();
        let mut order = MemberOrder::default();
        let mut links = source.special.links.iter().peekable();
        while let Some(line) = order.next(manifest) {
            let comes_first = |link: &&Link| compare_names(&link.name, line.name()).is_lt();
            while let Some(link) = links.next_if(comes_first) {
                self.add_link(manifest, link)?;
            }
            let member = line.member().map_err(|kind| internal_error(path, kind))?;
            let file = match line {
                Line::File(position, _) => files.get(position),
                Line::Directory(_) => None,
            };
            match file {
                Some(file) => {
                    let fingerprint = self.add_file(fs, &member, file)?;
                    packed.push(PackedFile { path: &file.listed.path, fingerprint });
                }
                None => self.packer.begin(&member).map_err(packing_error)?,
            }
        }
        for link in links {
            self.add_link(manifest, link)?;
        }
        Ok(packed)
    }

    fn add_own_file(&mut self, manifest: &Manifest, name: &str, bytes: &[u8]) -> Result<(), Error> {
        self.packer.begin(&own_file(manifest, name, bytes)).map_err(packing_error)?;
        self.packer.content(bytes).map_err(packing_error)
    }

    fn add_link(&mut self, manifest: &Manifest, link: &Link) -> Result<(), Error> {
        let member = Member { mode: 0o777, ..own_file(manifest, &link.name, &[]) };
        self.packer.link(&member, link.target_bytes()).map_err(packing_error)
    }

    /// Returns the fingerprint of what was packed.
    fn add_file(
        &mut self,
        fs: &dyn Fs,
        member: &Member,
        file: &SourceFile,
    ) -> Result<Option<Fingerprint>, Error> {
        let Members { packer, progress, buffer } = self;
        match &file.extents {
            Some(extents) => packer.begin_sparse(member, extents).map_err(packing_error)?,
            None => packer.begin(member).map_err(packing_error)?,
        }
        let digested = file.read(fs, Digester::later_pass, buffer, &mut |part| match part {
            Part::Stored(bytes) => {
                packer.content(bytes).map_err(packing_error)?;
                progress.advance(bytes.len() as u64)
            }
            Part::Hole(len_bytes) if file.extents.is_some() => progress.advance(len_bytes),
            Part::Hole(len_bytes) => add_zeros(packer, len_bytes, progress),
        })?;
        Ok(digested.fingerprint)
    }
}

/// Stores a hole as zeros.
fn add_zeros<W: Write>(
    packer: &mut Packer<W>,
    mut len_bytes: u64,
    progress: &mut Progress<'_>,
) -> Result<(), Error> {
    let block_for = |len_bytes| usize::try_from(len_bytes).unwrap_or(BLOCK_BYTES).min(BLOCK_BYTES);
    let mut zeros = vec![0; block_for(len_bytes)];
    while len_bytes > 0 {
        zeros.truncate(block_for(len_bytes));
        packer.content(&zeros).map_err(packing_error)?;
        progress.advance(zeros.len() as u64)?;
        len_bytes -= zeros.len() as u64;
    }
    Ok(())
}

/// The member for a file that raftlog adds to the archive.
fn own_file(manifest: &Manifest, name: &str, bytes: &[u8]) -> Member {
    Member {
        name: name.to_owned(),
        kind: MemberKind::File,
        size_bytes: bytes.len() as u64,
        mode: 0o644,
        mtime_s: manifest.created_unix_s.min(archive::MTIME_S_MAX),
    }
}

fn packing_error(error: archive::Error) -> Error {
    match error {
        archive::Error::Io(error) => Error::Io(error),
        archive::Error::Fault(fault) => internal_error(Path::new("-"), fault.facts),
        archive::Error::Name { ref name, .. } => {
            Error::Name { path: PathBuf::from(name), reason: error.to_string() }
        }
        archive::Error::Length { ref name, .. } => {
            Error::Changed { path: PathBuf::from(name), what: error.to_string() }
        }
        archive::Error::NoArchive { .. } => changed(Path::new("-"), &error.to_string()),
    }
}
