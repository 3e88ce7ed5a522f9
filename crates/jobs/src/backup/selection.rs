//! Chooses what a backup sees of its source: not what is excluded, and copies of the files that hold
//! no Raft state, so that their programs cannot make it fail.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use glob::{MatchOptions, Pattern};

use crate::archive::check_name;
use crate::backup::file_list::FileList;
use crate::backup::files_only::{files_below, refuse_in_use};
use crate::backup::manifest::{DATA_NAME, NAMES_MAX};
use crate::backup::state::{hidden_state, linked_state, vote_files};
use crate::backup::{Error, io_error};
use crate::event::{Event, Observer, Phase};
use crate::live;
use crate::model::{Code, Fault, FaultKind, Findings, Place, Severity};
use crate::store::StoreError;
use crate::store::node_files::{is_reserved, unrelated};
use crate::store::open::live::{check_room, copy_stored};
use crate::store::servers::with_known_state;
use crate::vfs::view::{Shown, View};
use crate::vfs::{Clock, FileKind, Fs, OpenMode, VfsFile};

/// A file that was not written for this long is read where it is, once `COPIED_BYTES` are copied.
const QUIET: Duration = Duration::from_secs(3600);
const COPIED_BYTES: u64 = 64 << 20;

/// What [`backup_selected`](super::backup_selected) packs.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Selection {
    /// What is left out.
    pub exclude: Vec<Exclusion>,
    /// The directory for copies of files that other programs may be writing.
    pub scratch: Option<PathBuf>,
    /// Set if the server may be running.
    pub live: Option<live::Options>,
    /// The name of this machine. If it is set, the manifest records it with the source's path.
    pub host: Option<String>,
    /// Where the log really is, if the file system only shows it inside the source. The manifest
    /// records it.
    #[doc(hidden)]
    pub wal_dir: Option<PathBuf>,
}

/// A shell pattern. Without a slash it matches a name at any depth, and otherwise a path from the top
/// of the source.
#[derive(Clone, Debug)]
pub struct Exclusion {
    pattern: Pattern,
    /// Shared with its clones.
    has_matched: Arc<AtomicBool>,
}

impl std::str::FromStr for Exclusion {
    type Err = String;

    fn from_str(text: &str) -> Result<Exclusion, String> {
        Pattern::new(text.trim_end_matches('/'))
            .map(|pattern| Exclusion { pattern, has_matched: Arc::default() })
            .map_err(|error| error.msg.to_owned())
    }
}

impl Exclusion {
    /// The pattern that matches only the path `below` the source.
    pub fn pattern_for(below: &Path) -> String {
        format!("./{}", Pattern::escape(&below.to_string_lossy()))
    }

    /// Whether it matches the path `below` the source. People also write the source before it, in
    /// one of its `spellings`.
    fn matches(&self, below: &Path, spellings: &[PathBuf]) -> bool {
        let options = MatchOptions { require_literal_separator: true, ..MatchOptions::new() };
        let matches = |path: &Path| self.pattern.matches_with(&path.to_string_lossy(), options);
        let is_match = if self.pattern.as_str().contains('/') {
            spellings.iter().any(|source| matches(&source.join(below)))
        } else {
            below.file_name().is_some_and(|name| matches(name.as_ref()))
        };
        self.has_matched.fetch_or(is_match, Ordering::Relaxed);
        is_match
    }

    /// Whether it has left the path `below` out of a backup of the absolute path `source`. The operator may
    /// have typed any end of that path.
    pub(super) fn has_excluded(&self, below: &Path, source: &Path) -> bool {
        let mut spellings: Vec<PathBuf> = vec!["/".into(), source.to_owned()];
        for typed in source.ancestors().filter_map(|dir| source.strip_prefix(dir).ok()) {
            spellings.extend([typed.to_owned(), Path::new(".").join(typed)]);
        }
        self.matches(below, &spellings)
    }

    /// The pattern, unless a backup has left out something because of it.
    #[doc(hidden)]
    pub fn unused(&self) -> Option<&str> {
        (!self.has_matched.load(Ordering::Relaxed)).then(|| self.pattern.as_str())
    }
}

/// The source as the backup sees it.
pub(super) struct Selected {
    pub fs: Arc<dyn Fs>,
    /// What had to be left out.
    pub findings: Findings,
    /// The paths without Raft state.
    pub unrelated: Vec<PathBuf>,
    /// The links, sockets, pipes and devices among those, relative to the source. `fs` does not show them,
    /// because their programs may remove them at any time.
    pub special: Vec<PathBuf>,
}

impl Selection {
    pub(super) fn patterns(&self) -> Vec<String> {
        self.exclude.iter().map(|one| one.pattern.as_str().to_owned()).collect()
    }

    fn without_excluded(&self, fs: &Arc<dyn Fs>, path: &Path) -> Result<Arc<dyn Fs>, Error> {
        let mut view = View::new(Arc::clone(fs));
        let root = view.add_root(path).map_err(io_error("resolve", path))?;
        let typed: PathBuf = path.components().collect();
        let spellings = ["".into(), ".".into(), "/".into(), typed, root.clone()];
        let exclude = self.exclude.clone();
        view.hide(move |path| {
            let above = path.strip_prefix(&root).into_iter().flat_map(Path::ancestors);
            let mut above = above.filter(|below| !below.as_os_str().is_empty());
            above.any(|below| exclude.iter().any(|one| one.matches(below, &spellings)))
        });
        Ok(Arc::new(view))
    }

    /// The Raft state beside the `log` that is excluded in whole or in part.
    pub(super) fn excluded_state(
        &self,
        real: &Arc<dyn Fs>,
        (path, log): (&Path, &[PathBuf]),
    ) -> Result<Vec<PathBuf>, Error> {
        if self.exclude.is_empty() || !real.metadata(path).is_ok_and(|it| it.kind == FileKind::Dir)
        {
            return Ok(Vec::new());
        }
        let kept = self.without_excluded(real, path)?;
        Ok(hidden_state((real.as_ref(), kept.as_ref()), path, log))
    }

    /// The excluded paths in the directories that are `packed` of the source at `path`.
    pub(super) fn excluded_paths(
        &self,
        real: &Arc<dyn Fs>,
        path: &Path,
        packed: &FileList,
    ) -> Result<Vec<PathBuf>, Error> {
        if self.exclude.is_empty() || packed.directories.is_empty() {
            return Ok(Vec::new());
        }
        let kept = self.without_excluded(real, path)?;
        // A running application may have removed a directory meanwhile.
        let all =
            packed.directories.iter().flat_map(|dir| real.list(&dir.path).unwrap_or_default());
        Ok(all.filter(|name| kept.symlink_metadata(name).is_err()).collect())
    }

    /// For a directory in which any file may be a part of the log. Its program has `timeout` to stop.
    pub(super) fn select_stopped(
        &self,
        real: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        timeout: Duration,
    ) -> Result<Selected, Error> {
        if self.live.is_some() {
            let what = "raftlog cannot read the log in this directory, so it cannot make a \
                consistent copy while the program runs";
            return Err(Error::Store(StoreError::Unsupported {
                path: path.to_owned(),
                what: what.to_owned(),
                way_out: "stop the program, and leave out --live".to_owned(),
            }));
        }
        let mut fs = Arc::clone(real);
        if !self.exclude.is_empty() {
            fs = self.without_excluded(real, path)?;
        }
        let files = Vec::from_iter(files_below(fs.as_ref(), path));
        refuse_in_use(real.as_ref(), clock, &files, timeout)?;
        Ok(Selected {
            fs,
            findings: Findings::default(),
            unrelated: Vec::new(),
            special: Vec::new(),
        })
    }

    /// `log` has the files of the log. Without `now`, every unrelated file is copied.
    pub(super) fn select(
        &self,
        real: &Arc<dyn Fs>,
        (path, log): (&Path, &[PathBuf]),
        now: Option<Duration>,
        observer: &mut dyn Observer,
    ) -> Result<Selected, Error> {
        let mut fs = Arc::clone(real);
        let root = fs.metadata(path).ok().filter(|found| found.kind == FileKind::Dir);
        let Some(root) = root else {
            return Ok(Selected {
                fs,
                findings: Findings::default(),
                unrelated: Vec::new(),
                special: Vec::new(),
            });
        };
        if !self.exclude.is_empty() {
            fs = self.without_excluded(real, path)?;
        }
        let is_excluded =
            |file: &&PathBuf| real.metadata(file).is_ok() && fs.metadata(file).is_err();
        if let Some(file) =
            log.iter().chain(&vote_files(real.as_ref(), path, log)).find(is_excluded)
        {
            let what = "this file belongs to the log but is excluded, so the node could not be \
                restored from the backup";
            let way_out = "exclude only files that the server does not need".to_owned();
            return Err(
                StoreError::Refused { path: file.clone(), what: what.to_owned(), way_out }.into()
            );
        }
        let mut unrelated = unrelated(fs.as_ref(), path);
        // The backup may have to follow a link at the top.
        unrelated
            .retain(|path| fs.symlink_metadata(path).is_ok_and(|it| it.kind != FileKind::Link));
        unrelated.retain(|path| !log.iter().any(|file| file.starts_with(path)));
        if unrelated.is_empty() {
            return Ok(Selected {
                fs,
                findings: Findings::default(),
                unrelated,
                special: Vec::new(),
            });
        }
        let mut view = View::new(Arc::clone(&fs));
        view.add_root(path).map_err(io_error("resolve", path))?;
        view.show(path, Shown::Dir(root));
        for name in fs.list(path).map_err(io_error("list", path))? {
            if !unrelated.contains(&name) {
                view.show(&name, Shown::Below);
            }
        }
        let scratch =
            self.scratch.as_ref().and_then(|dir| Some((dir, fs.scratch_file(dir).ok()?.into())));
        let tasks = with_known_state(fs.as_ref(), path).map(|server| server.task_folders());
        let mut copier = Copier {
            fs: fs.as_ref(),
            root: path,
            tasks: tasks.unwrap_or_default(),
            state: linked_state(fs.as_ref(), path, log),
            scratch,
            quiet_before: now.map(|now| now.saturating_sub(QUIET)),
            view,
            special: Vec::new(),
            findings: Findings::default(),
        };
        copier.copy_all(unrelated.clone(), observer)?;
        let Copier { view, findings, special, .. } = copier;
        Ok(Selected { fs: Arc::new(view), findings, unrelated, special })
    }
}

/// Copies unrelated files one behind the other into one temporary file.
struct Copier<'c> {
    fs: &'c dyn Fs,
    root: &'c Path,
    tasks: &'c [&'c str],
    /// A link may put these into an unrelated folder. They are not copied.
    state: Vec<PathBuf>,
    scratch: Option<(&'c PathBuf, Arc<dyn VfsFile>)>,
    /// `None` if every file is copied.
    quiet_before: Option<Duration>,
    view: View,
    /// See [`Selected::special`].
    special: Vec<PathBuf>,
    findings: Findings,
}

impl Copier<'_> {
    fn copy_all(
        &mut self,
        mut waiting: Vec<PathBuf>,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let mut names = 0;
        while let Some(path) = waiting.pop() {
            let mut progress = |_| {
                let event = Event::Advanced { phase: Phase::Reading, bytes: 0, entries: 0 };
                observer.on(&event).continue_value().ok_or(io::ErrorKind::Interrupted.into())
            };
            let shown = match names < NAMES_MAX / 2 {
                true => progress(0).and_then(|()| self.shown(&path, &mut waiting, &mut progress)),
                false => {
                    Err(io::Error::other("the archive has reached its maximum number of files"))
                }
            };
            match shown {
                Ok(None) => {
                    names += self.room_for_special(&path);
                    self.special.extend(path.strip_prefix(self.root).map(Path::to_owned));
                }
                Ok(Some(shown)) => {
                    names += self.room_for(&path);
                    self.view.show(&path, shown);
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {
                    return Err(Error::Cancelled);
                }
                Err(error) => self.note(&path, &error),
            }
        }
        Ok(())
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
        /// JSON may need eight bytes for one.
        const BYTES_PER_NAME: usize = 64;
        let target = self.fs.read_link(path).unwrap_or_default();
        1 + (path.as_os_str().len() + target.as_os_str().len()) / BYTES_PER_NAME
    }

    fn note(&mut self, path: &Path, error: &io::Error) {
        let is_of_task = self.tasks.iter().any(|folder| path.starts_with(self.root.join(folder)));
        let severity = if is_of_task { Severity::Info } else { Severity::Warning };
        let found = format!("this path holds no Raft state, and was not backed up: {error}");
        let place = Place { file: path.into(), offset_bytes: 0, len_bytes: 0 };
        self.findings.add(
            Fault::new(Code::STRAY_FILES, FaultKind::Note { found })
                .at(place)
                .as_severity(severity),
        );
    }

    /// `None` for a special file.
    fn shown(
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
            FileKind::Link | FileKind::Other => return Ok(None),
            FileKind::Dir if !is_top && self.fs.is_mount_point(path)? => {
                return Err(io::Error::other("it is a mount point"));
            }
            FileKind::Dir => {
                waiting.extend(self.fs.list(path)?);
                return Ok(Some(Shown::Dir(found)));
            }
            FileKind::File => {}
        }
        let source = self.fs.open(path, OpenMode::Read)?;
        let Some((dir, copy)) = &self.scratch else { return Ok(Some(Shown::Below)) };
        let start = copy.size()?;
        let is_before = |time: Duration| {
            i128::try_from(time.as_nanos()).is_ok_and(|ns| found.modified_unix_ns < ns)
        };
        let is_quiet = self.quiet_before.is_some_and(is_before);
        let has_room =
            || check_room(source.as_ref(), self.fs.free_bytes(dir).unwrap_or_default()).is_ok();
        if is_quiet && start.saturating_add(found.size_bytes) > COPIED_BYTES || !has_room() {
            return Ok(Some(Shown::Below));
        }
        copy_stored(source.as_ref(), found.size_bytes, (copy.as_ref(), start), progress)?;
        Ok(Some(Shown::File(found, Arc::clone(copy), start)))
    }
}
