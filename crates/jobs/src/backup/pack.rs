//! Packs a store or a data directory. A backup takes these steps:
//!
//! 1. `prepare` checks the target, chooses the files (`selection`), and locks and lists them (`source`).
//! 2. `digests` reads the files, while the store is verified and `new_manifest` describes it.
//! 3. `write` reads the files again, and writes the archive under a temporary name.
//! 4. `read_back` compares the archive with both reads. Only then does the archive get its name.
//!
//! A fingerprint is a fast hash that shows whether two passes have seen the same bytes.
//! SHA-256 is the slowest step, so it is computed once for each file and once for the archive:
//!
//! | pass | computes | guarantee |
//! |---|---|---|
//! | `digests` | SHA-256, CRC-32 and fingerprint of each file | the manifest describes the source |
//! | `write` | the fingerprints of each file and of the archive | no file has changed between the passes |
//! | `read_back` | those fingerprints again | the archive on the disk is what was written, and unpacks to the files of the first pass |
//! | `read_back`, or `write` for a stream | SHA-256 of the archive | the operator can check a copy of it |

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::{Observer, Unobserved};
use raftlog_model::remedy::{Wording, facts_only};
use raftlog_store::OpenStore;
use raftlog_store::target::Target;
use raftlog_vfs::{Clock, Fs, OpenMode};

use crate::archive::Method;
use crate::backup::digests::{FirstPass, SourceFile};
use crate::backup::draft::Draft;
use crate::backup::ending::method_named;
use crate::backup::file_list::ListedFile;
use crate::backup::new_manifest::{manifest_of, provenance_of};
use crate::backup::prepare::{Prepared, prepare};
use crate::backup::selection::{Copying, Selection};
use crate::backup::source::LockedSource;
use crate::backup::write::ArchiveWriter;
use crate::backup::{
    BackupOptions, BackupResult, Destination, Error, Examiner, MemberSearch, Packed, Planned, Stop,
    io_error, verdict_on,
};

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
    /// The copy that [`Request::copy`] has made of the source. It is packed in place of the source.
    #[doc(hidden)]
    pub from_copy: Option<PathBuf>,
    /// Whether a stopped directory in which raftlog can read no log is packed, with no claim about a log.
    /// A log that can be read is checked all the same.
    pub files_only: bool,
}

impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Request")
            .field("selection", &self.selection)
            .field("files_only", &self.files_only)
            .finish_non_exhaustive()
    }
}

impl Request {
    /// Packs everything, from a stopped server.
    pub fn new(options: BackupOptions) -> Request {
        Request {
            options,
            selection: Selection::default(),
            wording: facts_only,
            from_copy: None,
            files_only: false,
        }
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

    /// Like [`Request::run`], but `examiner` verifies each store.
    ///
    /// The backup starts again, at most once, if a file without Raft state changes while it is packed.
    /// A stream cannot start again.
    #[doc(hidden)]
    pub fn run_with(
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
        let mut copying = Copying::sparing_quiet_files(clock);
        loop {
            let prepared = prepare(self, fs, clock, path, dest.as_deref(), copying, observer)?;
            let unrelated = prepared.unrelated.clone();
            let result = pack(self, prepared, path, &mut destination, examiner, observer);
            let is_first_attempt = copying != Copying::Everything;
            // A stream cannot be written again.
            let can_retry = is_first_attempt && dest.is_some();
            if !can_retry || !is_change_of_unrelated_file(&result, &unrelated) {
                return Ok(result?);
            }
            // A file that had long been quiet has changed, so the second attempt first copies
            // every file that is not Raft state.
            copying = Copying::Everything;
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
        if let Some(live) = &mut request.selection.live {
            live.pause = None;
        }
        let copying = Copying::sparing_quiet_files(clock);
        let prepared = prepare(&request, fs, clock, path, dest, copying, &mut Unobserved)?;
        Ok(plan_of(self, prepared, path, dest, MemberSearch::AlsoInLog)?)
    }
}

/// Whether an attempt failed because a file at or below one of the `unrelated` paths changed.
fn is_change_of_unrelated_file(result: &Result<Packed, Error>, unrelated: &[PathBuf]) -> bool {
    let Err(Error::Changed { path, .. }) = result else { return false };
    unrelated.iter().any(|top| path.starts_with(top))
}

/// Verifies the prepared source and writes its archive.
fn pack(
    request: &Request,
    prepared: Prepared,
    path: &Path,
    destination: &mut Destination<'_>,
    examiner: &mut Examiner<'_>,
    observer: &mut dyn Observer,
) -> Result<Packed, Error> {
    let Prepared { fs: shared, target, mut source, created_unix_s, .. } = prepared;
    let fs = shared.as_ref();
    let dest = target.as_ref().map(Target::path);
    let level = request.options.compression.level();
    let method = dest.and_then(|dest| method_named(dest, level)).unwrap_or(Method::Gzip(level));
    let files = source.list.files.iter().map(|listed| SourceFile::of(fs, listed));
    let files = &files.collect::<Result<Vec<_>, _>>()?;
    std::thread::scope(|scope| {
        let first_pass = FirstPass::start(scope, fs, files);
        let verdict = source.verdict(&shared, examiner, observer)?;
        let provenance =
            provenance_of(&request.selection, fs, &source, path, MemberSearch::AlsoInLog)?;
        let manifest = manifest_of(
            &request.selection,
            fs,
            &source,
            files,
            verdict,
            &provenance,
            created_unix_s,
        )?;
        let mut draft = Draft::new(path, manifest, first_pass)?;
        let mut writer = ArchiveWriter { fs, source: &source, files, method, observer };
        let (name, end) = match (destination, target) {
            (Destination::File(dest), Some(target)) => {
                (dest.display().to_string(), writer.write_file(target, &mut draft)?)
            }
            (Destination::Stream(stream), _) => {
                ("-".to_owned(), writer.write_stream(*stream, &mut draft)?)
            }
            // Never happens: `prepare` returns a target for every file.
            (Destination::File(_), None) => return Err(Error::Cancelled),
        };
        let description = source.public_description();
        let LockedSource { findings, special, logs, .. } = source;
        let manifest = draft.manifest;
        let result = BackupResult {
            archive: name,
            archive_bytes: Some(end.archive_bytes),
            sha256: Some(end.sha256.to_string()),
            files: manifest.files.len() as u64,
            bytes: manifest.total_bytes(),
            groups: manifest.groups,
        };
        let links = special.links.len() as u64;
        Ok(Packed {
            result,
            description,
            verdict: manifest.verdict,
            findings,
            provenance,
            links,
            logs,
        })
    })
}

/// Reports what a backup of the prepared source would pack, after checking that each file can be opened.
pub(super) fn plan_of(
    request: &Request,
    prepared: Prepared,
    path: &Path,
    dest: Option<&Path>,
    member_search: MemberSearch,
) -> Result<Planned, Error> {
    let Prepared { fs, mut source, .. } = prepared;
    for file in &source.list.files {
        fs.open(&file.path, OpenMode::Read).map_err(io_error("open", &file.path))?;
    }
    let groups = source.groups()?;
    // Only a verification could show that the node needs the excluded state.
    let is_needed = false;
    source.warn_of_excluded(is_needed);
    source.findings.extend(source.purged_note.take());
    let not_judged = source.not_judged().map(str::to_owned);
    let provenance = provenance_of(&request.selection, fs.as_ref(), &source, path, member_search)?;
    let description = source.public_description();
    let LockedSource { list, findings, special, logs, .. } = source;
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
    let links = special.links.len() as u64;
    Ok(Planned { result, description, not_judged, files, findings, provenance, links, logs })
}
