//! The first step of a backup: checks the target, chooses the files, and locks and lists the source.
//!
//! The backup sees its source through up to three file systems, each on top of the previous one:
//!
//! | name | shows |
//! |---|---|
//! | `disk` | the caller's file system, to which the archive is written |
//! | `real` | the same, but with the copy of [`Request::from_copy`], if any, in place of the source |
//! | [`Prepared::fs`] | what is packed: no excluded paths, and copies of the files that may change |

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::IoError;
use raftlog_model::event::Observer;
use raftlog_store::detect::has_names_of_node;
use raftlog_store::target::Target;
use raftlog_store::{OpenError, Recognised, StoreError};
use raftlog_vfs::{Clock, Fs};

use crate::backup::copy_record::CopyRecord;
use crate::backup::files_only::{self, has_files, has_no_readable_log};
use crate::backup::selection::{Copying, Selected};
use crate::backup::source::{self, LockedSource};
use crate::backup::{Error, Request, Stop, plain_copy};
use crate::live;
use crate::node::is_drained;

/// A checked target and a locked source.
pub(super) struct Prepared {
    /// The file system as the backup sees it.
    pub fs: Arc<dyn Fs>,
    /// `None` for a stream.
    pub target: Option<Target>,
    pub source: LockedSource,
    /// When the node had these files.
    pub created_unix_s: u64,
    /// See [`Selected::unrelated`].
    pub unrelated: Vec<PathBuf>,
}

/// Checks the target `dest` (`None` for a stream), and locks and lists the source at `path`.
pub(super) fn prepare(
    request: &Request,
    disk: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    dest: Option<&Path>,
    copying: Copying,
    observer: &mut dyn Observer,
) -> Result<Prepared, Stop> {
    let Request { options, selection, .. } = request;
    let node = Node::find(request, disk, path)?;
    let real = &node.real;
    let path = node.path.as_path();

    let described = source::describe(real, path, &options.open);
    let is_files_only = packs_files_only(request, &node, clock, described.is_ok())?;
    let log_files =
        if is_files_only { Vec::new() } else { files_of_log(request, &node, described)? };
    let target = dest.map(|dest| check_target(request, disk, &node, dest)).transpose()?;

    let Selected { mut fs, findings, unrelated, special } = if is_files_only && request.files_only {
        selection.select_stopped(real, clock, path, options.open.lock_timeout)?
    } else {
        selection.select(real, path, &log_files, copying, observer)?
    };
    if let Some(live) = &selection.live {
        let is_whole = true;
        fs = live::catch_files(&fs, clock, (path, &options.open, is_whole), live, observer)?;
    }
    let mut source = if is_files_only {
        source::list_only(fs.as_ref(), path, request.wording)?
    } else {
        lock_source(request, &fs, clock, path)?
    };
    if let Some(target) = &target {
        refuse_target_behind_link(real.as_ref(), &source, target)?;
    }

    source.add_special_files(real.as_ref(), &special, selection.live.is_some());
    source.findings.merge(findings);
    if node.copy.is_none() {
        source.add_deleted_files(disk.as_ref());
    }
    if is_files_only {
        source.findings.extend(files_only::doubts(real.as_ref(), path, &source.list));
    }
    record_exclusions(request, &node, &log_files, &mut source)?;

    let mut created_unix_s = options.created_unix_s;
    if let Some(copy) = &node.copy {
        copy.record.check(copy.dir, &source.list)?;
        created_unix_s = created_unix_s.min(copy.record.created_unix_s);
    }
    Ok(Prepared { fs, target, source, created_unix_s, unrelated })
}

/// Where the files of the node are read from.
struct Node<'r> {
    /// Shows all files of the node at `path`, including the excluded files.
    real: Arc<dyn Fs>,
    path: PathBuf,
    copy: Option<EarlierCopy<'r>>,
}

/// The copy of [`Request::from_copy`].
struct EarlierCopy<'r> {
    dir: &'r Path,
    record: CopyRecord,
}

impl<'r> Node<'r> {
    fn find(request: &'r Request, disk: &Arc<dyn Fs>, path: &Path) -> Result<Node<'r>, Error> {
        let mut copy = None;
        if let Some(dir) = &request.from_copy {
            let record = CopyRecord::read(disk.as_ref(), dir, path)?;
            copy = Some(EarlierCopy { dir, record });
        }
        let is_link = disk.read_link(path.components().as_path()).is_ok();
        let Some(copy) = copy else {
            return Ok(Node { real: Arc::clone(disk), path: path.to_owned(), copy: None });
        };
        // The copy takes the place of the node's directory, and not the place of a link to it.
        let path = if is_link { copy.record.source.clone() } else { path.to_owned() };
        let real = plain_copy::in_place_of(disk, &copy.record.source, copy.dir)?;
        Ok(Node { real, path, copy: Some(copy) })
    }
}

/// Whether the node is packed with no claim about a log. `is_described` is whether it has, or has
/// lost, a store that raftlog recognises.
fn packs_files_only(
    request: &Request,
    node: &Node<'_>,
    clock: &dyn Clock,
    is_described: bool,
) -> Result<bool, OpenError> {
    let Node { real, path, .. } = node;
    let is_requested = request.files_only && has_files(real.as_ref(), path);
    // A directory with the file names of a node has always been packed without the option, and
    // nightly jobs rely on that.
    let is_named_like_node = || !is_described && has_names_of_node(real.as_ref(), path);
    let has_no_groups = || !is_described && is_drained(real.as_ref(), path);
    if !is_requested && !is_named_like_node() && !has_no_groups() {
        return Ok(false);
    }
    match has_no_readable_log(real, clock, path, &request.options.open) {
        // The store is locked. The live copy will show what it contains.
        Err(_) if request.selection.live.is_some() => Ok(false),
        decided => decided,
    }
}

/// The paths of the log, which must not be excluded or treated as unrelated files.
fn files_of_log(
    request: &Request,
    node: &Node<'_>,
    described: Result<Recognised, OpenError>,
) -> Result<Vec<PathBuf>, OpenError> {
    let is_live = request.selection.live.is_some();
    let found = match described {
        Ok(found) => found,
        // A running server may have been in the middle of a write.
        Err(_) if is_live && node.real.metadata(&node.path).is_ok() => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let stable_file = found.stable_file();
    let files = found.files.into_iter().map(|file| file.path);
    Ok(files.chain(stable_file).chain([found.store]).collect())
}

/// Checks that `dest` is a new file outside the node.
fn check_target(
    request: &Request,
    disk: &Arc<dyn Fs>,
    node: &Node<'_>,
    dest: &Path,
) -> Result<Target, Error> {
    refuse_existing(node.real.as_ref(), dest)?;
    let target = Target::check(Arc::clone(disk), dest, request.options.replace_partial)?;
    target.refuse_overlap(&node.path)?;
    Ok(target)
}

/// Refuses a path that exists, even if it is an empty file.
fn refuse_existing(fs: &dyn Fs, path: &Path) -> Result<(), Error> {
    match fs.symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(IoError::new("access", path, error).into()),
        Ok(_) => Err(Error::Store(StoreError::Refused {
            path: path.to_owned(),
            what: "it already exists".to_owned(),
            next_step: "choose another name for the archive, or rename the existing file"
                .to_owned(),
        })),
    }
}

/// Recognises the store again, because `fs` may show a live copy or hide files, and locks it.
fn lock_source(
    request: &Request,
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
) -> Result<LockedSource, Stop> {
    let options = &request.options.open;
    let description = source::describe(fs, path, options)?;
    match source::lock(fs, clock, path, description.clone(), options, request.wording) {
        Ok(source) => Ok(source),
        Err(Error::Store(error)) => {
            Err(Stop::Source(OpenError::in_store(fs.as_ref(), &description, error)))
        }
        Err(error) => Err(Stop::Backup(error)),
    }
}

/// Refuses a target in a directory to which the backup follows a link, because that directory is a
/// part of the source.
fn refuse_target_behind_link(
    real: &dyn Fs,
    source: &LockedSource,
    target: &Target,
) -> Result<(), Error> {
    for dir in &source.list.directories {
        if real.read_link(&dir.path).is_ok() {
            target.refuse_overlap(&dir.path)?;
        }
    }
    Ok(())
}

/// Records in `source` what the exclusions omit: the journals of SQLite, the Raft state if its names are known, and the scope
/// of the backup if the node belongs to an application.
fn record_exclusions(
    request: &Request,
    node: &Node<'_>,
    log_files: &[PathBuf],
    source: &mut LockedSource,
) -> Result<(), Error> {
    let Node { real, path, .. } = node;
    source.add_excluded_journals(&request.selection.excluded_journals(
        real.as_ref(),
        path,
        &source.list,
    ));
    let Some(description) = &source.description else { return Ok(()) };
    if !description.has_free_names() {
        source.excluded = request.selection.excluded_state(real, path, log_files)?;
    }
    if description.is_of_application() {
        let excluded = request.selection.excluded_paths(real, path, &source.list)?;
        source.add_scope(real.as_ref(), excluded);
    }
    Ok(())
}
