//! Holds a node, so that neither a server nor another raftlog uses it.

mod log_folder;

use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog_store::journal::resolved;
use raftlog_store::open::lock_shared;
use raftlog_store::target::CHANGES_FOLDER;
use raftlog_store::{OpenStore, StoreError};
use raftlog_vfs::overlay::Overlay;
use raftlog_vfs::{Clock, Fs, Held, parent_of};

use crate::change::files::{exists, files_below};
use crate::change::inventory::Inventory;
use crate::change::work_dirs::{self, WorkDirs};
use crate::change::{Error, Node};
use crate::deleted_files::stores_in_use;
use crate::rehearsal;

/// Of the files in one folder, this many are locked, from the last name backwards.
/// The names of segments sort before those of the files that servers lock, and etcd always locks its
/// newest segment.
const LOCKS_MAX: usize = 16;

/// A node that no server uses and no other raftlog changes, until this is dropped.
pub struct Lease<'c> {
    pub(super) node: Node,
    pub(super) clock: &'c dyn Clock,
    /// The digests of the files that were read so far.
    pub(super) known: Inventory,
    /// See [`Lease::keep_checked`].
    checked: Option<OpenStore>,
    pub(super) work: WorkDirs,
    pub(super) locks: Vec<Box<dyn Held>>,
    _claim: Option<Box<dyn Held>>,
}

impl<'c> Lease<'c> {
    /// Locks `node` without waiting. Nothing is written.
    ///
    /// # Errors
    /// See [`Error::is_locked`].
    pub fn take(node: Node, clock: &'c dyn Clock) -> Result<Lease<'c>, Error> {
        let claim = node.claim()?;
        // Another raftlog may have finished between the look at the node and the claim.
        if node.changes.iter().any(|change| node.fs.symlink_metadata(&change.file()).is_err()) {
            return Err(Error::Busy);
        }
        let mut watched = node.watched();
        if let Some(unfinished) = node.unfinished() {
            watched.extend(unfinished.journal.watched.iter().map(|path| path.0.clone()));
        }
        let work = WorkDirs::new(&node);
        let mut lease = Lease {
            node,
            clock,
            known: Inventory::default(),
            checked: None,
            work,
            locks: Vec::new(),
            _claim: claim,
        };
        lease.lock(&watched)?;
        lease.refuse_replaced_files(&watched)?;
        Ok(lease)
    }

    /// Refuses a server whose files were replaced while it runs. It holds no lock on the new files.
    fn refuse_replaced_files(&self, watched: &[PathBuf]) -> Result<(), StoreError> {
        let fs = self.node.fs();
        for finding in stores_in_use(fs, &self.node.home, self.node.present_log()) {
            let Some(file) = finding.file() else { continue };
            // The directory of a log may have the files of other programs too.
            if watched.iter().any(|path| file.starts_with(resolved(fs, path))) {
                return Err(StoreError::Refused {
                    path: file.to_owned(),
                    what: finding.facts.to_string(),
                    next_step:
                        "do not stop that process yet, because it may have the only copy of this \
                         file. Follow the steps that `verify` prints for this node, and then \
                         repeat this command"
                            .to_owned(),
                });
            }
        }
        Ok(())
    }

    /// The node.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Keeps the node's log, which a job has opened and checked under this lease. An open store remembers
    /// the heads of its entries, so the gate need not read them again.
    pub(crate) fn keep_checked(&mut self, log: OpenStore) {
        self.checked = Some(log);
    }

    pub(crate) fn take_checked(&mut self) -> Option<OpenStore> {
        self.checked.take()
    }

    pub(crate) fn fs(&self) -> Arc<dyn Fs> {
        Arc::clone(&self.node.fs)
    }

    pub(crate) fn clock(&self) -> &'c dyn Clock {
        self.clock
    }

    /// A free path on the file system of the log, for a job's result. Installing it needs no copy.
    /// For a dry run nothing is created, and only the parent of the path exists.
    ///
    /// # Errors
    /// If its directory cannot be created.
    pub fn scratch(&mut self, dry_run: bool) -> Result<PathBuf, Error> {
        let anchor = match self.node.logs.first() {
            Some(log) if self.node.fs.list(&log.path).is_ok() => self.node.enter(&log.path).anchor,
            Some(log) => self.node.locate(&log.path, true).anchor,
            None => self.node.home.clone(),
        };
        if dry_run {
            return Ok(anchor.join(CHANGES_FOLDER).with_extension(work_dirs::RESULT));
        }
        let first = self.work.at(&anchor)?.join(work_dirs::RESULT);
        Ok(raftlog_store::unused_name(self.node.fs(), &first, ""))
    }

    /// For a dry run whose plan has passed the gate. From now on, all that is written to the node stays in
    /// memory, so the job can run as it really would, and the gate can judge its result. The job must write
    /// through the returned file system.
    #[doc(hidden)]
    pub fn write_to_memory(&mut self) -> Arc<dyn Fs> {
        let memory: Arc<dyn Fs> = Arc::new(Overlay::new(self.fs()));
        self.node = self.node.seen_in(&memory);
        self.work = WorkDirs::new(&self.node);
        memory
    }

    /// Whether a dry run can afford to write a result to memory that is made from the node and these `bases`.
    #[doc(hidden)]
    pub fn fits_in_memory(&self, bases: &[PathBuf]) -> bool {
        let mut sources = self.node.watched();
        sources.retain(|path| self.node.fs.metadata(path).is_ok());
        sources.extend_from_slice(bases);
        sources.iter().all(|path| rehearsal::fits_in_memory(self.node.fs(), path))
    }

    /// A path for a file that stays with the next change, until that is reverted or discarded.
    pub(crate) fn attachment(&mut self, name: &str) -> Result<PathBuf, Error> {
        Ok(self.work.at(&self.node.home)?.join(name))
    }

    /// Gives such a file to the owner of the node, and to nobody else.
    pub(crate) fn share_attachment(&self, path: &Path) {
        let fs = self.node.fs();
        if let (Ok(home), Ok(file)) = (fs.metadata(&self.node.home), fs.metadata(path)) {
            let _needs_root = fs.hand_over(path, home.owner, file.mode);
        }
    }

    /// Refuses if a process writes a file at or below `paths`, and keeps servers from opening them.
    pub(super) fn lock<'p, P: Deref<Target = Path> + 'p>(
        &mut self,
        paths: impl IntoIterator<Item = &'p P>,
    ) -> Result<(), Error> {
        let fs = self.node.fs();
        let mut all = Vec::new();
        let mut missing = Vec::new();
        for path in paths.into_iter().map(P::deref) {
            if !exists(fs, path)? {
                missing.push(path);
            }
            all.extend(files_below(fs, &[path])?);
        }
        // A server may still be using a file that has been deleted.
        if let Some((position, holder)) = fs.user_of_any_deleted(&missing) {
            return Err(StoreError::Locked { path: missing[position].to_owned(), holder }.into());
        }
        all.sort();
        let mut by_folder = BTreeMap::<PathBuf, usize>::new();
        for file in all.iter().rev() {
            let locked = by_folder.entry(parent_of(file).to_owned()).or_default();
            *locked += 1;
            if *locked <= LOCKS_MAX && self.locks.len() < LOCKS_MAX * LOCKS_MAX {
                self.locks.extend(lock_shared(fs, self.clock, file, Duration::ZERO)?);
            }
        }
        match fs.writer_of_any(&all) {
            Some((path, holder)) => Err(StoreError::Locked { path, holder }.into()),
            None => Ok(()),
        }
    }
}
