//! Packs a store or a data directory: lists its files, reads them to compute their digests, writes
//! the archive under a temporary name, reads it back and renames it.
//!
//! SHA-256 is the slowest step, so it is computed once for each file and once for the archive:
//!
//! | pass | computes | guarantee |
//! |---|---|---|
//! | `digests` | SHA-256, CRC-32 and fingerprint of each file | the manifest describes the source |
//! | `write` | the fingerprints of each file and of the archive | no file has changed between the passes |
//! | `read_back` | those fingerprints again | the archive on the disk is what was written, and unpacks to the files of the first pass |
//! | `read_back`, or `write` for a stream | SHA-256 of the archive | the operator can check a copy of it |

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::archive::Method;
use crate::backup::copy_record::CopyRecord;
use crate::backup::digests::{FirstPass, SourceFile};
use crate::backup::draft::{Draft, directory_line, file_line};
use crate::backup::ending::method_named;
use crate::backup::file_list::ListedFile;
use crate::backup::files_only::{self, has_files, has_no_readable_log};
use crate::backup::links::Link;
use crate::backup::manifest::{
    Additions, LayoutNote, MANIFEST_VERSION, Manifest, Origin, PLAIN_VERSION, Tool, Verdict,
};
use crate::backup::selection::{Selected, Selection};
use crate::backup::source::{self, LockedSource};
use crate::backup::write::ArchiveWriter;
use crate::backup::{
    BackupOptions, BackupResult, Destination, Error, Examiner, MemberSearch, Packed, Planned,
    Provenance, Stop, findings_of, io_error, own_paths, plain_copy, verdict_on,
};
use crate::event::{Observer, Unobserved};
use crate::live;
use crate::model::remedy::{Wording, facts_only};
use crate::model::{Code, Fault, FaultKind, IoError};
use crate::node::Evidence;
use crate::store::detect::has_names_of_node;
use crate::store::journal::resolved;
use crate::store::target::Target;
use crate::store::{OpenError, OpenStore, Recognised, StoreError};
use crate::vfs::{Clock, Fs, OpenMode};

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
    /// What [`Request::copy`] has made of the source. It is packed as if it were the source.
    #[doc(hidden)]
    pub from_copy: Option<PathBuf>,
    /// Whether a stopped directory in which raftlog can read no log is packed, with no claim about a log.
    /// A log that can be read is checked all the same.
    pub files_only: bool,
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
        let prepared =
            prepare(&request, fs, (clock, Some(clock.wall())), path, dest, &mut Unobserved)?;
        Ok(plan_of(self, prepared, path, dest, MemberSearch::AlsoInLog)?)
    }

    /// Whether the directory `path` is packed with no claim about a log. `is_described` is whether it has, or
    /// has lost, a store that raftlog recognises.
    fn packs_files_only(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        is_described: bool,
    ) -> Result<bool, OpenError> {
        // Nightly jobs rely on the archives that such a directory has always got.
        let is_named_like_node = || !is_described && has_names_of_node(fs.as_ref(), path);
        let is_wanted = (self.files_only && has_files(fs.as_ref(), path)) || is_named_like_node();
        if !is_wanted {
            return Ok(false);
        }
        match has_no_readable_log(fs, clock, path, &self.options.open) {
            // The live copy shows what the locked store contains.
            Err(_) if self.selection.live.is_some() => Ok(false),
            decided => decided,
        }
    }

    /// The manifest of `source`, without the digests of its `files`.
    fn manifest_of(
        &self,
        fs: &dyn Fs,
        source: &LockedSource,
        files: &[SourceFile],
        verdict: Verdict,
        provenance: &Provenance,
        created_unix_s: u64,
    ) -> Result<(Manifest, Additions), Error> {
        let LockedSource { path, list, special, .. } = source;
        let description = source.public_description();
        let resolved = fs.canonicalize(path).map_err(io_error("resolve", path))?;
        let has_holes = files.iter().any(|file| file.extents.is_some());
        // `restore --in-place` relies on this id, so it must not be a guess.
        let proven = if provenance.member_by_name_only { None } else { provenance.member.clone() };
        let layout = description
            .ownership
            .as_ref()
            .map(|layout| LayoutNote { product: layout.server.id().to_owned(), node: proven });
        let is_in_layout = layout.as_ref().is_some_and(|layout| layout.node.is_some());
        let mut manifest = Manifest {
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
            layout,
            groups: source.groups()?,
            verdict,
            not_packed: special.not_packed.clone(),
            directories: list.directories.iter().map(directory_line).collect(),
            files: files.iter().map(file_line).collect(),
        };
        if source.description.is_none() {
            manifest.make_files_only();
        }
        let mut original_paths = list.original_paths();
        original_paths.extend(
            special.renamed.iter().map(|(name, own)| (name.clone(), own_paths::encode(own))),
        );
        let origin = provenance.host.clone().zip(provenance.path.clone());
        let additions = Additions {
            origin: origin.map(|(host, path)| Origin { host, path }),
            live: self.selection.live.is_some(),
            excluded: self.selection.patterns(),
            original_paths,
            member: if is_in_layout { None } else { provenance.member.clone() },
            member_by_name_only: provenance.member_by_name_only,
            wal_dir: provenance.wal_dir.clone(),
            links: special.links.iter().map(Link::line).collect(),
            scope: provenance.scope.clone(),
            redb_layout: provenance.redb_layout.clone(),
        };
        Ok((manifest, additions))
    }

    /// Which node `source` is, which the operator has named `path`.
    fn provenance_of(
        &self,
        fs: &dyn Fs,
        source: &LockedSource,
        path: &Path,
        member_search: MemberSearch,
    ) -> Result<Provenance, Error> {
        let absolute: PathBuf = if path.iter().any(|name| name == "..") {
            resolved(fs, path)
        } else {
            std::path::absolute(path).map_err(io_error("resolve", path))?.components().collect()
        };
        let origin = |host| Origin { host, path: absolute.display().to_string() };
        let mut provenance = Provenance::at(self.selection.host.clone().map(origin));
        provenance.wal_dir = self.selection.wal_dir.as_ref().map(|dir| dir.display().to_string());
        provenance.scope.clone_from(&source.scope);
        provenance.redb_layout.clone_from(&source.redb_layout);
        provenance.excluded = self.selection.patterns();
        let Some(description) = &source.description else {
            provenance.files_only = true;
            return Ok(provenance);
        };
        provenance.member = description.ownership.as_ref().and_then(|layout| layout.node.clone());
        let is_of_node = description.ownership.is_some() || description.data_dir.is_some();
        if provenance.member.is_none()
            && is_of_node
            && member_search == MemberSearch::AlsoInLog
            && let Some(identity) = source.identity()
        {
            provenance.member_by_name_only = identity.evidence == Evidence::Directory;
            provenance.member = Some(identity.id);
        }
        Ok(provenance)
    }
}

fn pack(
    request: &Request,
    Prepared { fs: shared, target, mut source, created_unix_s, .. }: Prepared,
    path: &Path,
    destination: &mut Destination<'_>,
    examiner: &mut Examiner<'_>,
    observer: &mut dyn Observer,
) -> Result<Packed, Error> {
    let fs = shared.as_ref();
    let dest = target.as_ref().map(Target::path);
    let level = request.options.compression.level();
    let method = dest.and_then(|dest| method_named(dest, level)).unwrap_or(Method::Gzip(level));
    let files = source.list.files.iter().map(|listed| SourceFile::of(fs, listed));
    let files = &files.collect::<Result<Vec<_>, _>>()?;
    std::thread::scope(|scope| {
        let first_pass = FirstPass::start(scope, fs, files);
        let verdict = source.verdict(&shared, examiner, observer)?;
        let provenance = request.provenance_of(fs, &source, path, MemberSearch::AlsoInLog)?;
        let (manifest, additions) =
            request.manifest_of(fs, &source, files, verdict, &provenance, created_unix_s)?;
        let mut draft = Draft::new(path, manifest, additions, first_pass)?;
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

pub(super) fn plan_of(
    request: &Request,
    Prepared { fs, mut source, .. }: Prepared,
    path: &Path,
    dest: Option<&Path>,
    member_search: MemberSearch,
) -> Result<Planned, Error> {
    for file in &source.list.files {
        fs.open(&file.path, OpenMode::Read).map_err(io_error("open", &file.path))?;
    }
    let groups = source.groups()?;
    let is_needed = false;
    source.warn_of_excluded(is_needed);
    source.findings.extend(source.purged_note.take());
    let not_judged = source.not_judged().map(str::to_owned);
    let provenance = request.provenance_of(fs.as_ref(), &source, path, member_search)?;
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

/// A checked target and a locked source.
pub(super) struct Prepared {
    /// The file system as the backup sees it.
    pub fs: Arc<dyn Fs>,
    /// `None` for a stream.
    target: Option<Target>,
    pub source: LockedSource,
    /// When the node had these files.
    pub created_unix_s: u64,
    /// See [`Selected::unrelated`].
    unrelated: Vec<PathBuf>,
}

/// Checks the target and locks the source. For `now`, see [`Selection::select`].
pub(super) fn prepare(
    request: &Request,
    disk: &Arc<dyn Fs>,
    (clock, now): (&dyn Clock, Option<Duration>),
    path: &Path,
    dest: Option<&Path>,
    observer: &mut dyn Observer,
) -> Result<Prepared, Stop> {
    let Request { options, selection, wording, from_copy, .. } = request;
    let record =
        from_copy.as_ref().map(|copy| CopyRecord::read(disk.as_ref(), copy, path)).transpose()?;
    let copied = from_copy.as_ref().zip(record.as_ref());
    let is_link = disk.read_link(path.components().as_path()).is_ok();
    // The copy takes the place of the node, and not that of a link to it.
    let path = record.as_ref().filter(|_| is_link).map_or(path, |record| &record.source);
    let real = &match copied {
        Some((copy, record)) => plain_copy::in_place_of(disk, &record.source, copy)?,
        None => Arc::clone(disk),
    };
    let described = source::describe(real, path, &options.open);
    let is_files_only = request.packs_files_only(real, clock, path, described.is_ok())?;
    let log: Vec<PathBuf> = match described {
        _ if is_files_only => Vec::new(),
        Ok(found) => {
            let stable = found.stable_file();
            found
                .files
                .into_iter()
                .map(|file| file.path)
                .chain(stable)
                .chain([found.store])
                .collect()
        }
        // A running server may have been in the middle of a write.
        Err(_) if selection.live.is_some() && real.metadata(path).is_ok() => Vec::new(),
        Err(error) => return Err(error.into()),
    };
    let check = |dest| {
        refuse_existing(real.as_ref(), dest)?;
        let checked = Target::check(Arc::clone(disk), dest, options.replace_partial)?;
        Ok::<_, Error>(checked.refuse_overlap(path).map(|()| checked)?)
    };
    let target = dest.map(check).transpose()?;
    let Selected { mut fs, findings, unrelated, special } = if is_files_only && request.files_only {
        selection.select_stopped(real, clock, path, options.open.lock_timeout)?
    } else {
        selection.select(real, (path, &log), now, observer)?
    };
    if let Some(live) = &selection.live {
        let is_whole = true;
        fs = live::catch_files(&fs, clock, (path, &options.open, is_whole), live, observer)?;
    }
    let mut source = if is_files_only {
        source::list_only(fs.as_ref(), path, *wording)?
    } else {
        let description = source::describe(&fs, path, &options.open)?;
        let locked = source::lock(&fs, clock, path, description.clone(), &options.open, *wording);
        locked.map_err(|error| match error {
            Error::Store(error) => {
                Stop::Source(OpenError::in_store(fs.as_ref(), &description, error))
            }
            error => Stop::Backup(error),
        })?
    };
    if let Some(target) = &target {
        // The source includes the directories to which the backup follows a link.
        let directories = source.list.directories.iter().map(|dir| &dir.path);
        for linked in directories.filter(|dir| real.read_link(dir).is_ok()) {
            target.refuse_overlap(linked).map_err(Error::from)?;
        }
    }
    source.add_special_files(real.as_ref(), &special, selection.live.is_some());
    source.findings.merge(findings);
    if is_files_only {
        source.findings.extend(files_only::doubts(real.as_ref(), path, &source.list));
    }
    if source.description.as_ref().is_some_and(|found| !found.has_free_names()) {
        source.excluded = selection.excluded_state(real, (path, &log))?;
    }
    if source.description.as_ref().is_some_and(Recognised::is_of_application) {
        source.add_scope(real.as_ref(), selection.excluded_paths(real, path, &source.list)?);
    }
    let mut created_unix_s = options.created_unix_s;
    if let Some((copy, record)) = copied {
        record.check(copy, &source.list)?;
        created_unix_s = created_unix_s.min(record.created_unix_s);
    }
    Ok(Prepared { fs, target, source, created_unix_s, unrelated })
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

pub(super) fn internal_error(path: &Path, kind: FaultKind) -> Error {
    Error::Mismatch { path: path.to_owned(), findings: findings_of(Fault::new(Code::DAMAGE, kind)) }
}

pub(super) fn changed(path: &Path, what: &str) -> Error {
    Error::Changed { path: path.to_owned(), what: what.to_owned() }
}

fn rfc3339(unix_s: u64) -> String {
    i64::try_from(unix_s)
        .ok()
        .and_then(|seconds| jiff::Timestamp::from_second(seconds).ok())
        .map_or_else(|| format!("{unix_s} s after 1970"), |time| time.to_string())
}
