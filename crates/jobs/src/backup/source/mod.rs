//! The source of a backup while it is locked: its stores, its files, and what the archive will lack.
//!
//! `stores` recognises, opens and locks the stores. `omissions` reports or refuses the files that
//! cannot be packed as they are. `examination` reads the stores for the manifest.

mod examination;
mod omissions;
mod stores;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::remedy::Wording;
use raftlog_model::{Finding, Findings, Severity};
use raftlog_store::node_files::NodeFiles;
use raftlog_store::redb::described::ConfirmedLayout;
use raftlog_store::servers::{self, Advisor};
use raftlog_store::{Format, OpenOptions, OpenStore, Recognised, journal};
use raftlog_vfs::{Clock, FileKind, Fs, Held};

use crate::backup::file_list::FileList;
use crate::backup::files_only::refuse_locked;
use crate::backup::manifest::Verdict;
use crate::backup::missing_state::{excluded_fault, excluded_journals_fault};
use crate::backup::special_files::{OnDisk, SpecialFiles};
use crate::backup::state::is_trimmed;
use crate::backup::{Error, Scope, io_error};
use crate::deleted_files::stores_in_use;
use crate::migrate::layout_file::confirmed_in;
use omissions::{findings_about_omissions, refuse_omitted_store_files, state_left_out};
use stores::{LockedStores, lock_stores};

pub(super) use stores::{describe, open_stores};

/// A locked source. While this value exists, no process that respects the locks changes the source.
pub(super) struct LockedSource {
    /// The source as the operator has named it.
    pub path: PathBuf,
    /// How the store was recognised; `None` if the backup makes no claim about a log.
    pub description: Option<Recognised>,
    /// All files and directories that are packed.
    pub list: FileList,
    /// The links that are packed, and the special files that are not.
    pub special: SpecialFiles,
    /// The paths that are packed as links, although the file system shows a file or directory there.
    kept_as_links: BTreeSet<PathBuf>,
    /// Reports what is omitted or packed in another form, such as special files and state outside
    /// the source.
    pub findings: Findings,
    /// The path to pack, resolved if it was a symbolic link.
    pub root: PathBuf,
    /// Path of the log, which is below `root`.
    log: PathBuf,
    /// The files of each log, by their paths below `root`.
    nodes: Vec<NodeFiles>,
    /// The paths of the logs if the source has several, and otherwise empty.
    pub logs: Vec<PathBuf>,
    /// Every store in the source, starting with the one in `description`. An opened store holds its
    /// own locks. A store that failed to open is represented by its verdict.
    stores: Vec<Result<OpenStore, Verdict>>,
    /// The error for Raft state that the log needs, but that lies outside the source.
    left_out: Option<Finding>,
    /// The errors for files that were replaced or deleted while the server still writes to them.
    deleted: Findings,
    /// The Raft state that is excluded in whole or in part.
    pub excluded: Vec<PathBuf>,
    /// What is packed of an application's node.
    pub scope: Option<Scope>,
    /// The note that the log was purged. It is held back until the verdict shows that the first
    /// entries are not missing because of damage.
    pub purged_note: Option<Finding>,
    /// The layout with which the first log was read, or which it records.
    pub redb_layout: Option<ConfirmedLayout>,
    /// Whether the files beside the logs are left unchecked.
    is_alone: bool,
    wording: Wording,
    /// Locks on the files of stores that failed to open.
    _locks: Vec<Box<dyn Held>>,
}

/// Opens and locks the source, and lists its files.
pub(super) fn lock(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    description: Recognised,
    options: &OpenOptions,
    wording: Wording,
) -> Result<LockedSource, Error> {
    let LockedStores { description, stores, logs, locks } =
        lock_stores(fs, clock, path, description, options, wording)?;
    let fs = fs.as_ref();
    let root = follow_link(fs, path)?;
    let log = root.join(description.store.strip_prefix(path).unwrap_or(Path::new("")));
    let nodes = files_of_each_log(fs, path, &root, &description, &stores);
    let list = list_files(fs, &root, &log, &nodes, &stores)?;

    // A placeholder may lead to a FastLog on another disk. That is reported below, and not refused.
    if description.store.starts_with(path) {
        refuse_omitted_store_files(fs, &list, &description)?;
    }
    refuse_locked(fs, &paths_of(&list))?;

    let mut findings = findings_about_omissions(fs, path, &list, Some(&description));
    let mut left_out = if options.alone { None } else { state_left_out(fs, &root, &list, &stores) };
    if let Some(finding) = &mut left_out {
        Advisor::of(&description).advise(finding);
        finding.tell(wording);
        // As with damage, the archive is still made, so the backup only warns.
        findings.push(finding.clone().as_severity(Severity::Warning));
    }
    let redb_layout = stores.iter().flatten().find_map(|opened| layout_of(fs, opened, options));
    Ok(LockedSource {
        redb_layout,
        path: path.to_owned(),
        description: Some(description),
        list,
        special: SpecialFiles::default(),
        kept_as_links: BTreeSet::new(),
        findings,
        root,
        log,
        nodes,
        logs,
        stores,
        left_out,
        deleted: Findings::default(),
        excluded: Vec::new(),
        scope: None,
        purged_note: None,
        is_alone: options.alone,
        wording,
        _locks: locks,
    })
}

/// Lists the files of the directory `path`, without a claim about a log.
pub(super) fn list_only(fs: &dyn Fs, path: &Path, wording: Wording) -> Result<LockedSource, Error> {
    let root = follow_link(fs, path)?;
    let list = list_files(fs, &root, &root, &[], &[])?;
    refuse_locked(fs, &paths_of(&list))?;
    let findings = findings_about_omissions(fs, path, &list, None);
    Ok(LockedSource {
        path: path.to_owned(),
        description: None,
        list,
        special: SpecialFiles::default(),
        kept_as_links: BTreeSet::new(),
        findings,
        log: root.clone(),
        root,
        nodes: Vec::new(),
        logs: Vec::new(),
        stores: Vec::new(),
        left_out: None,
        deleted: Findings::default(),
        excluded: Vec::new(),
        scope: None,
        purged_note: None,
        redb_layout: None,
        is_alone: false,
        wording,
        _locks: Vec::new(),
    })
}

fn paths_of(list: &FileList) -> Vec<PathBuf> {
    list.files.iter().map(|file| file.path.clone()).collect()
}

/// Resolves `path` if it is a symbolic link, and otherwise returns it unchanged.
fn follow_link(fs: &dyn Fs, path: &Path) -> Result<PathBuf, Error> {
    if fs.symlink_metadata(path).map_err(io_error("access", path))?.kind == FileKind::Link {
        return Ok(fs.canonicalize(path).map_err(io_error("access", path))?);
    }
    Ok(path.to_owned())
}

/// The files of the log in `description` and of every further store that was opened. `root` replaces
/// `path` at the beginning of their paths.
fn files_of_each_log(
    fs: &dyn Fs,
    path: &Path,
    root: &Path,
    description: &Recognised,
    stores: &[Result<OpenStore, Verdict>],
) -> Vec<NodeFiles> {
    let further = stores.iter().skip(1).flatten().map(|opened| &opened.description);
    let logs = std::iter::once(description).chain(further);
    logs.map(|log| NodeFiles::of(fs, log).seen_at(path, root)).collect()
}

/// Lists everything below `root`. FastLog can move files that it no longer needs to a separate
/// archive directory; those files are listed too.
fn list_files(
    fs: &dyn Fs,
    root: &Path,
    log: &Path,
    nodes: &[NodeFiles],
    stores: &[Result<OpenStore, Verdict>],
) -> Result<FileList, Error> {
    let mut list = FileList::of(fs, root, log, nodes)?;
    if let Some(Ok(OpenStore { store, description, .. })) = stores.first()
        && description.format == Format::FastLog
    {
        let files = store.files().iter().map(|file| file.path.as_path());
        let archived: Vec<&Path> =
            files.filter(|path| !path.starts_with(&description.store)).collect();
        list.add_fastlog_archive(fs, root, log, &archived)?;
    }
    Ok(list)
}

impl LockedSource {
    /// Decides on the links and other special files. `real` is the file system without the backup's
    /// copies, and `unlisted` are the paths below the source that those copies do not show.
    pub fn add_special_files(&mut self, real: &dyn Fs, unlisted: &[PathBuf], is_live: bool) {
        if is_live && let Some(description) = &self.description {
            // Only the disk shows which files of the logs are links.
            self.nodes.extend(files_of_each_log(
                real,
                &self.path,
                &self.root,
                description,
                &self.stores,
            ));
        }
        let on_disk = OnDisk { fs: real, root: &self.root, log: &self.log, nodes: &self.nodes };
        if is_live {
            self.kept_as_links = on_disk.links_followed_only_by_live_copy(&self.list);
            self.list.keep_as_links(&self.kept_as_links);
        }
        let reversed = on_disk.packed_through_links(&self.list);
        self.kept_as_links.extend(reversed.keys().cloned());
        self.list.keep_as_links(&self.kept_as_links);
        let mut paths = self.list.others.clone();
        paths.extend(unlisted.iter().map(|below| self.root.join(below)));
        self.special = on_disk.special_files(paths, &reversed, &self.list);
        self.findings.merge(std::mem::take(&mut self.special.findings));
    }

    /// Records the files that the server uses in place of the packed ones. `disk` shows the real source.
    pub fn add_deleted_files(&mut self, disk: &dyn Fs) {
        let log = self.description.as_ref().map(|description| description.store.as_path());
        for mut fault in stores_in_use(disk, &self.path, log) {
            fault.tell(self.wording);
            self.findings.push(fault.clone().as_severity(Severity::Warning));
            self.deleted.push(fault);
        }
    }

    /// Records that these `journals` are excluded, although their databases are packed.
    pub fn add_excluded_journals(&mut self, journals: &[PathBuf]) {
        let Some(mut fault) = excluded_journals_fault(&self.root, journals) else { return };
        fault.tell(self.wording);
        self.findings.push(fault.clone().as_severity(Severity::Warning));
        self.left_out.get_or_insert(fault);
    }

    /// Records what is packed of an application's node. `real` also shows the `excluded` paths.
    pub fn add_scope(&mut self, real: &dyn Fs, excluded: Vec<PathBuf>) {
        let Some(Ok(log)) = self.stores.first() else { return };
        self.scope = Scope::of(real, &self.path, &self.root, log, &self.list, excluded);
        if self.left_out.is_none() && !self.is_alone && is_trimmed(log.store.as_ref()) {
            let store = log.store.as_ref();
            self.purged_note =
                self.scope.as_ref().and_then(|scope| scope.finding_about_state(store));
        }
    }

    /// Warns of the excluded Raft state, if there is any, and returns the error for the verdict.
    /// `is_needed` is whether the node is known to need that state.
    pub fn warn_of_excluded(&mut self, is_needed: bool) -> Option<Finding> {
        let mut fault = excluded_fault(&self.path, &self.excluded, is_needed)?;
        Advisor::of(self.description.as_ref()?).advise(&mut fault);
        fault.tell(self.wording);
        self.findings.push(fault.clone().as_severity(Severity::Warning));
        Some(fault)
    }

    /// The description for a public result. The result requires one, so a source without a log gets the
    /// usual format for its path.
    pub fn public_description(&self) -> Recognised {
        let unknown = || Recognised::of(&self.path, servers::usual_format_at(&self.path));
        self.description.clone().unwrap_or_else(unknown)
    }

    /// Whether the log needs nothing that is not packed.
    pub fn is_self_contained(&self) -> bool {
        self.left_out.is_none() && self.findings.is_sound()
    }

    /// Checks that no file was created, removed or changed since the source was listed.
    pub fn check_unchanged(&self, fs: &dyn Fs) -> Result<(), Error> {
        let mut later = list_files(fs, &self.root, &self.log, &self.nodes, &self.stores)?;
        later.keep_as_links(&self.kept_as_links);
        match self.list.difference(&later) {
            None => Ok(()),
            Some((path, what)) => Err(Error::Changed { path, what }),
        }
    }
}

/// The layout for the manifest. It counts as given if the node records it as given.
fn layout_of(fs: &dyn Fs, opened: &OpenStore, options: &OpenOptions) -> Option<ConfirmedLayout> {
    let mut layout = confirmed_in(opened.store.as_ref(), options)?;
    let log = &opened.description.store;
    let changes = journal::concerning(fs, log).unwrap_or_default();
    layout.is_given |= journal::layout_for(fs, log, &changes).is_some_and(|own| own.is_given);
    Some(layout)
}
