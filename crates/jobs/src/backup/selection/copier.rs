//! Copies the files that hold no Raft state, so that they cannot change during a backup.
//!
//! A path that cannot be copied is omitted with a finding, because it must not prevent the backup of
//! the log.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog_model::event::{Event, Observer, Phase};
use raftlog_model::{Code, FaultKind, Finding, Findings, Place, Severity};
use raftlog_store::node_files::{has_name_of_text_log, is_reserved};
use raftlog_store::open::live::{check_room, copy_stored};
use raftlog_store::servers::owner_of_directory;
use raftlog_vfs::view::{Shown, View};
use raftlog_vfs::{Clock, FileKind, Fs, Metadata, OpenMode, VfsFile};

use crate::archive::check_name;
use crate::backup::Error;
use crate::backup::manifest::{DATA_NAME, NAMES_MAX};
use crate::backup::selection::Selected;
use crate::backup::state::linked_state;

/// A file is *quiet* if it was not written for this long. It is unlikely to change during the backup.
const QUIET: Duration = Duration::from_secs(3600);
/// A quiet file is copied only if all copies together stay within this size.
const COPIED_BYTES: u64 = 64 << 20;
/// Unrelated files may use only half of the names in an archive, which leaves room for the Raft state.
const UNRELATED_NAMES_MAX: usize = NAMES_MAX / 2;

/// Which unrelated files are copied, if there is room. The others are read where they are.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::backup) enum Copying {
    Everything,
    /// The files that were written since this time, and older files up to [`COPIED_BYTES`].
    WrittenSince(Duration),
}

impl Copying {
    pub fn sparing_quiet_files(clock: &dyn Clock) -> Copying {
        Copying::WrittenSince(clock.wall().saturating_sub(QUIET))
    }

    /// Whether `file` is not worth copying after `copied_bytes` of other files.
    fn spares(self, file: &Metadata, copied_bytes: u64) -> bool {
        let Copying::WrittenSince(time) = self else { return false };
        let is_quiet = i128::try_from(time.as_nanos()).is_ok_and(|ns| file.modified_unix_ns < ns);
        is_quiet && copied_bytes.saturating_add(file.size_bytes) > COPIED_BYTES
    }
}

/// The temporary file that holds all copies, one after the other.
struct Scratch<'c> {
    dir: &'c Path,
    file: Arc<dyn VfsFile>,
}

/// Adds unrelated paths to a view of the source.
pub(super) struct Copier<'c> {
    fs: &'c dyn Fs,
    root: &'c Path,
    /// The folders of the tasks that the server runs. An omission there is only a note.
    tasks: &'c [&'c str],
    /// Raft state that a link has put into an unrelated folder. It is not copied.
    state: Vec<PathBuf>,
    /// Without a temporary file, every file is read where it is.
    scratch: Option<Scratch<'c>>,
    copying: Copying,
    view: View,
    /// See [`Selected::special`].
    special: Vec<PathBuf>,
    findings: Findings,
}

impl<'c> Copier<'c> {
    pub fn new(
        fs: &'c dyn Fs,
        root: &'c Path,
        log: &[PathBuf],
        scratch_dir: Option<&'c Path>,
        copying: Copying,
        view: View,
    ) -> Copier<'c> {
        let mut scratch = None;
        if let Some(dir) = scratch_dir
            && let Ok(file) = fs.scratch_file(dir)
        {
            scratch = Some(Scratch { dir, file: file.into() });
        }
        let tasks = owner_of_directory(fs, root).map(|server| server.files.task_folders);
        Copier {
            fs,
            root,
            tasks: tasks.unwrap_or_default(),
            state: linked_state(fs, root, log),
            scratch,
            copying,
            view,
            special: Vec::new(),
            findings: Findings::default(),
        }
    }

    /// Adds the `unrelated` paths to the view, with all that is below them.
    pub fn copy_all(
        mut self,
        unrelated: Vec<PathBuf>,
        observer: &mut dyn Observer,
    ) -> Result<Selected, Error> {
        let mut waiting = unrelated.clone();
        let mut names = 0;
        while let Some(path) = waiting.pop() {
            let mut progress = |_| {
                let event = Event::Advanced { phase: Phase::Reading, bytes: 0, entries: 0 };
                observer.on(&event).continue_value().ok_or(io::ErrorKind::Interrupted.into())
            };
            let shown = if names < UNRELATED_NAMES_MAX {
                progress(0).and_then(|()| self.copy_path(&path, &mut waiting, &mut progress))
            } else {
                Err(io::Error::other("the archive has reached its maximum number of files"))
            };
            match shown {
                Ok(None) => {
                    names += self.room_for_special(&path);
                    if let Ok(below) = path.strip_prefix(self.root) {
                        self.special.push(below.to_owned());
                    }
                }
                Ok(Some(shown)) => {
                    names += self.room_for(&path);
                    self.view.show(&path, shown);
                }
                // Its program has removed the path since it was listed.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {
                    return Err(Error::Cancelled);
                }
                Err(error) => self.report_omission(&path, &error),
            }
        }
        let Copier { view, findings, special, .. } = self;
        Ok(Selected { fs: Arc::new(view), findings, unrelated, special })
    }

    /// How many plain names take as much room in the manifest as `path`.
    fn room_for(&self, path: &Path) -> usize {
        /// An original path is recorded in hexadecimal, and a line may have 512 bytes.
        const BYTES_PER_NAME: usize = 256;
        let below = path.strip_prefix(self.root).unwrap_or(path);
        match below.to_str().map(|below| check_name(&format!("{DATA_NAME}/{below}"))) {
            Some(Ok(())) => 1,
            _ => 2 + below.as_os_str().len() / BYTES_PER_NAME,
        }
    }

    /// As [`Copier::room_for`], for a link with its target, or for the record of what is left out.
    fn room_for_special(&self, path: &Path) -> usize {
        /// JSON may need eight bytes for each byte of a path.
        const BYTES_PER_NAME: usize = 64;
        let target = self.fs.read_link(path).unwrap_or_default();
        1 + (path.as_os_str().len() + target.as_os_str().len()) / BYTES_PER_NAME
    }

    fn report_omission(&mut self, path: &Path, error: &io::Error) {
        let is_of_task = self.tasks.iter().any(|folder| path.starts_with(self.root.join(folder)));
        // A text log often belongs to root while it is rotated.
        let is_expected = is_of_task || has_name_of_text_log(path);
        let severity = if is_expected { Severity::Info } else { Severity::Warning };
        let found = format!("this path holds no Raft state, and was not backed up: {error}");
        let place = Place { file: path.into(), offset_bytes: 0, len_bytes: 0 };
        self.findings.push(
            Finding::new(Code::STRAY_FILES, FaultKind::Note { found })
                .at(place)
                .as_severity(severity),
        );
    }

    /// Returns what the view shows at `path`, or `None` for a special file. The contents of a directory
    /// are added to `waiting`.
    fn copy_path(
        &self,
        path: &Path,
        waiting: &mut Vec<PathBuf>,
        progress: &mut dyn FnMut(u64) -> io::Result<()>,
    ) -> io::Result<Option<Shown>> {
        if self.state.iter().any(|state| state == path) || is_reserved(self.fs, path) {
            return Ok(Some(Shown::Below));
        }
        let found = self.fs.symlink_metadata(path)?;
        let is_top = path.parent().is_some_and(|dir| dir.components().eq(self.root.components()));
        match found.kind {
            FileKind::Link | FileKind::Other => Ok(None),
            FileKind::Dir if !is_top && self.fs.is_mount_point(path)? => {
                Err(io::Error::other("it is a mount point"))
            }
            FileKind::Dir => {
                waiting.extend(self.fs.list(path)?);
                Ok(Some(Shown::Dir(found)))
            }
            FileKind::File => self.copy_file(path, found, progress).map(Some),
        }
    }

    /// Copies a regular file, or returns [`Shown::Below`] if the backup reads it where it is.
    fn copy_file(
        &self,
        path: &Path,
        found: Metadata,
        progress: &mut dyn FnMut(u64) -> io::Result<()>,
    ) -> io::Result<Shown> {
        // The file is opened even if it is not copied, so that an unreadable file is omitted now.
        let source = self.fs.open(path, OpenMode::Read)?;
        let Some(Scratch { dir, file: copy }) = &self.scratch else { return Ok(Shown::Below) };
        let start = copy.size()?;
        let has_room =
            || check_room(source.as_ref(), self.fs.free_bytes(dir).unwrap_or_default()).is_ok();
        if self.copying.spares(&found, start) || !has_room() {
            return Ok(Shown::Below);
        }
        copy_stored(source.as_ref(), found.size_bytes, copy.as_ref(), start, progress)?;
        Ok(Shown::File(found, Arc::clone(copy), start))
    }
}
