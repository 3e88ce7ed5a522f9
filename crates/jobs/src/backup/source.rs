//! Recognises, opens and locks the source of a backup, and detects changes to it.

use std::collections::{BTreeSet, HashSet};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::backup::file_list::{FileList, ListedFile};
use crate::backup::files_only::refuse_locked;
use crate::backup::manifest::{GroupNote, Verdict};
use crate::backup::special_files::{OnDisk, SpecialFiles};
use crate::backup::state::{excluded_fault, is_trimmed, left_out_fault, left_out_of_application};
use crate::backup::{Error, Examiner, Scope, io_error};
use crate::event::{Observer, Unobserved};
use crate::migrate::layout_file::confirmed_in;
use crate::model::Remedy;
use crate::model::remedy::Wording;
use crate::model::{Finding, Findings, GroupId, IndexRange, Place, Rule, Severity, Term};
use crate::node::other_logs::{rivals, warn_only_of};
use crate::node::{Identity, NodeState};
use crate::state_store;
use crate::store::node_files::NodeFiles;
use crate::store::open::{Opener, lock_shared, recognise};
use crate::store::place_of;
use crate::store::redb::described::ConfirmedLayout;
use crate::store::redb::has_known_terms;
use crate::store::servers::{self, Advisor};
use crate::store::{
    Format, Found, Level, OpenError, OpenOptions, OpenStore, Recognised, Store, StoreError,
    unwatched,
};
use crate::vfs::{Clock, FileKind, Fs, Held};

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
    /// What is not packed, or not as it is: special files, and state outside the source.
    pub findings: Findings,
    /// The path to pack, resolved if it was a symbolic link.
    pub root: PathBuf,
    /// Path of the log, which is below `root`.
    log: PathBuf,
    /// The files of each log, by their paths below `root`.
    nodes: Vec<NodeFiles>,
    /// The paths of the logs, if the source has several.
    pub logs: Vec<PathBuf>,
    /// Every store in the source, starting with the one in `description`. An opened store holds its
    /// own locks. A store that failed to open is represented by its verdict.
    stores: Vec<Result<OpenStore, Verdict>>,
    /// What the log needs, but is not packed.
    left_out: Option<Finding>,
    /// The Raft state that is excluded in whole or in part.
    pub excluded: Vec<PathBuf>,
    /// What is packed of an application's node.
    pub scope: Option<Scope>,
    /// The note for a purged log, until the verdict shows that no damage explains its first index.
    pub purged_note: Option<Finding>,
    /// The layout with which the first log was read, or which it records.
    pub redb_layout: Option<ConfirmedLayout>,
    /// Whether the files beside the logs are left unchecked.
    is_alone: bool,
    wording: Wording,
    /// Locks on the files of stores that failed to open.
    _locks: Vec<Box<dyn Held>>,
}

/// Recognises the store at `path`. A directory is packed even if it has no log or several.
pub(super) fn describe(
    fs: &Arc<dyn Fs>,
    path: &Path,
    options: &OpenOptions,
) -> Result<Recognised, OpenError> {
    let found = match recognise(fs, path, options) {
        // Some of the node's files are in the folder of changes, which is not packed.
        Err(error) if error.finding().is_some_and(|it| it.code == Rule::UNFINISHED_CHANGE) => {
            return Err(error);
        }
        Err(error) if is_directory(fs.as_ref(), path) => match error.candidates().first() {
            Some(first) => recognise(fs, first, options)?,
            None => return describe_without_log(path, &error).ok_or(error),
        },
        found => found?,
    };
    match found {
        Found::Store(mut description) => {
            path.clone_into(&mut description.path);
            Ok(*description)
        }
        _ => Err(OpenError::from(StoreError::Refused {
            path: path.to_owned(),
            what: "this is already a backup".to_owned(),
            way_out: "copy the file, or verify it".to_owned(),
        })),
    }
}

/// The description of a data directory whose log is empty or missing. The other files may be the
/// only copy of the data. `None` if the `error` has another cause.
fn describe_without_log(path: &Path, error: &OpenError) -> Option<Recognised> {
    let mut description = match (error.finding(), error.remains.as_deref()) {
        (Some(finding), _) => {
            let log = finding.file().unwrap_or(path);
            let mut description = Recognised::of(log, servers::usual_format_at(log));
            description.evidence = vec![format!("the log should be at {}", log.display())];
            description.data_dir = Some(path.to_owned());
            description
        }
        (None, Some((server, _))) => {
            let log = server.files.raft_state.first().or(server
                .log
                .homes
                .first()
                .map(|home| &home.path))?;
            Recognised::of(&path.join(log), server.log.stores.first()?.format)
        }
        (None, None) => return None,
    };
    path.clone_into(&mut description.path);
    Some(description)
}

fn is_directory(fs: &dyn Fs, path: &Path) -> bool {
    fs.metadata(path).is_ok_and(|found| found.kind == FileKind::Dir)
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
    let mut findings = Findings::default();
    let mut locks = Vec::new();
    let mut description = description;
    let (mut stores, mut logs) = (Vec::new(), Vec::new());
    for (store, opened) in open_stores(fs, clock, path, options) {
        logs.push(opened.as_ref().map_or(&store, |it| &it.description.store).clone());
        match opened {
            Ok(opened) => {
                if stores.is_empty() {
                    // Opening the store can add to the evidence for its format.
                    description = opened.description.clone();
                    path.clone_into(&mut description.path);
                }
                stores.push(Ok(opened));
            }
            Err(error) => {
                stores.push(Err(verdict_without_opening(error, wording)?));
                let files = match store == path {
                    true => description.lock_files(),
                    false => lock_files_of(fs, &store, options),
                };
                for file in files {
                    let lock = lock_shared(fs.as_ref(), clock, &file, options.lock_timeout)?;
                    locks.extend(lock);
                }
            }
        }
    }
    if logs.len() == 1 {
        logs.clear();
    }
    let root = follow_link(fs.as_ref(), path)?;
    let log = root.join(description.store.strip_prefix(path).unwrap_or(Path::new("")));
    let further = stores.iter().skip(1).flatten().map(|opened| &opened.description);
    let files_of = |found| NodeFiles::of(fs.as_ref(), found).seen_at(path, &root);
    let nodes = Vec::from_iter([&description].into_iter().chain(further).map(files_of));
    let list = list_files(fs.as_ref(), &root, &log, &nodes, &stores)?;
    // A placeholder may lead to a FastLog on another disk, which is reported as left out.
    if description.store.starts_with(path) {
        check_complete(fs.as_ref(), &list, &description)?;
    }
    refuse_locked(fs.as_ref(), &paths_of(&list))?;
    findings.extend(list.renamed().map(renamed));
    if let Some(folder) = description.copy_folder(fs.as_ref(), path) {
        findings.extend(
            description.findings.iter().filter(|finding| finding.file() == Some(folder)).cloned(),
        );
    }
    findings.extend(folders_left_out(&list));
    let opened = stores.first().and_then(|store| store.as_ref().ok()).filter(|_| !options.alone);
    let checked = if options.alone { Vec::new() } else { stores.iter().flatten().collect() };
    let lacks_split_state = checked
        .iter()
        .find_map(|opened| left_out_of_application(fs.as_ref(), &root, &list, opened));
    let mut left_out =
        opened.and_then(|opened| left_out_fault(fs.as_ref(), &root, opened)).or(lacks_split_state);
    if let Some(finding) = &mut left_out {
        Advisor::of(&description).advise(finding);
        finding.tell(wording);
    }
    // As with damage, the archive is still made.
    findings.extend(left_out.clone().map(|fault| fault.as_severity(Severity::Warning)));
    let redb_layout =
        stores.iter().flatten().find_map(|opened| confirmed_in(opened.store.as_ref(), options));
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
    let mut findings = Findings::default();
    findings.extend(list.renamed().map(renamed));
    findings.extend(folders_left_out(&list));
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

/// A note for each folder of the file system or of raftlog, which a backup does not pack.
fn folders_left_out(list: &FileList) -> impl Iterator<Item = Finding> {
    let note = |found: &str, folder: &Path| {
        Finding::note(Rule::STRAY_FILES, found).at(place_of(folder)).as_severity(Severity::Info)
    };
    let of_file_system = list.file_system_folders.iter().map(move |folder| {
        note("this folder belongs to the file system, and is not in the archive", folder)
    });
    let of_changes = list.change_folders.iter().map(move |folder| {
        note("the old files that raftlog has kept for rollback are not in the archive", folder)
    });
    of_file_system.chain(of_changes)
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
        list.add_fastlog_archive(fs, (root, log), &archived)?;
    }
    Ok(list)
}

/// The files to lock when `store`, one of several in the source, fails to open.
fn lock_files_of(fs: &Arc<dyn Fs>, store: &Path, options: &OpenOptions) -> Vec<PathBuf> {
    match describe(fs, store, options) {
        Ok(description) => description.lock_files(),
        // The verdict already says what is wrong with the store.
        Err(_) if is_directory(fs.as_ref(), store) => Vec::new(),
        Err(_) => vec![store.to_owned()],
    }
}

/// Opens the store at `path`, or all stores if there are several. Returns each with its path.
pub(super) fn open_stores(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
) -> Vec<(PathBuf, Result<OpenStore, OpenError>)> {
    let open =
        |path: &Path| Opener { fs, clock, options, with_archive: true }.open(path, &mut unwatched);
    let opened = open(path);
    let open_each =
        |logs: &[PathBuf]| Vec::from_iter(logs.iter().map(|log| (log.clone(), open(log))));
    let chosen = match &opened {
        Ok(opened) => &opened.description,
        Err(error) if error.candidates().is_empty() => return vec![(path.to_owned(), opened)],
        Err(error) => return open_each(error.candidates()),
    };
    let others = rivals(fs, chosen);
    // Opening the chosen log by its own path drops all warnings about the directory. That is right only
    // if they just say that the other logs exist.
    let mut stores = if !others.is_empty() && warn_only_of(chosen.findings.iter(), &others) {
        let log = chosen.store.clone();
        drop(opened);
        open_each(&[log])
    } else {
        vec![(path.to_owned(), opened)]
    };
    stores.extend(open_each(&others));
    stores
}

impl LockedSource {
    /// Decides on the links and other special files. `real` is the file system without the backup's
    /// copies, and `unlisted` are the paths below the source that those copies do not show.
    pub fn add_special_files(&mut self, real: &dyn Fs, unlisted: &[PathBuf], is_live: bool) {
        if is_live {
            // Only the disk shows which files of the logs are links.
            let further = self.stores.iter().skip(1).flatten().map(|opened| &opened.description);
            for found in self.description.iter().chain(further) {
                let files = NodeFiles::of(real, found);
                self.nodes.push(files.seen_at(&self.path, &self.root));
            }
        }
        let on_disk = OnDisk { fs: real, root: &self.root, log: &self.log, nodes: &self.nodes };
        if is_live {
            self.kept_as_links = on_disk.followed_in_vain(&self.list);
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

    /// Records what is packed of an application's node. `real` also shows the `excluded` paths.
    pub fn add_scope(&mut self, real: &dyn Fs, excluded: Vec<PathBuf>) {
        let Some(Ok(log)) = self.stores.first() else { return };
        self.scope = Scope::of(real, &self.path, log, &self.list, excluded);
        if self.left_out.is_none() && !self.is_alone && is_trimmed(log.store.as_ref()) {
            self.purged_note = self.scope.as_ref().and_then(Scope::note_for_purged_log);
        }
    }

    /// Warns of the excluded Raft state, if there is any, and returns the error for the verdict.
    pub fn warn_of_excluded(&mut self, is_needed: bool) -> Option<Finding> {
        let mut fault = excluded_fault(&self.path, &self.excluded, is_needed)?;
        Advisor::of(self.description.as_ref()?).advise(&mut fault);
        fault.tell(self.wording);
        self.findings.push(fault.clone().as_severity(Severity::Warning));
        Some(fault)
    }

    /// Verifies all stores and combines their verdicts. File paths in the result are relative to
    /// the packed directory.
    pub fn verdict(
        &mut self,
        shared: &Arc<dyn Fs>,
        examiner: &mut Examiner<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Verdict, Error> {
        let fs = shared.as_ref();
        let mut verdicts = Vec::new();
        for store in std::mem::take(&mut self.stores) {
            let (store, verdict) = match store.map(|opened| examiner(opened, observer)) {
                Ok(ControlFlow::Continue((opened, verdict))) => (Ok(opened), verdict),
                Ok(ControlFlow::Break(())) => return Err(Error::Cancelled),
                Err(verdict) => (Err(verdict.clone()), verdict),
            };
            self.stores.push(store);
            verdicts.push(verdict);
        }
        // Old snapshots may be excluded without harm.
        let is_needed = verdicts.iter().any(Verdict::is_damaged);
        // Damage may hide the first entries of a log that was never purged.
        self.findings.extend(self.purged_note.take().filter(|_| !is_needed));
        let excluded = if is_needed { self.warn_of_excluded(is_needed) } else { None };
        let lacks = self.left_out.clone().into_iter().chain(excluded);
        verdicts.extend(lacks.map(|lack| Verdict::of_lack(fs, lack)));
        for opened in self.stores.iter().flatten().filter(|_| !self.is_alone) {
            let checked =
                match state_store::check(shared, opened.into(), Level::Full, None, observer) {
                    Err(StoreError::Stopped) => return Err(Error::Cancelled),
                    checked => checked?,
                };
            if let Some(scope) = &mut self.scope {
                scope.state_checked = self.logs.is_empty()
                    && !scope.log_only
                    && state_store::was_checked(fs, opened.into(), checked.as_ref());
            }
            if let Some(mut finding) = checked {
                finding.tell(self.wording);
                // Only the errors of a verdict are reported with the backup.
                if finding.severity == Severity::Warning {
                    self.findings.push(finding.clone());
                }
                verdicts.push(Verdict::of(Level::Full, &[finding].into_iter().collect()));
            }
        }
        let mut verdict = verdicts.into_iter().reduce(Verdict::combine).unwrap_or_default();
        let resolved = fs.canonicalize(&self.root).ok();
        for place in verdict.findings.iter_mut().filter_map(|line| line.place.as_mut()) {
            place.file = self.relative_path(resolved.as_deref(), Path::new(&place.file));
        }
        Ok(verdict)
    }

    /// Why a store cannot be verified; `None` if all stores can be verified.
    pub fn not_judged(&self) -> Option<&str> {
        self.stores.iter().find_map(|store| store.as_ref().err()?.not_judged.as_deref())
    }

    /// The path of `file` relative to the root. If `file` is the root itself or is outside it,
    /// returns only the file name. `resolved` is the canonical root path.
    fn relative_path(&self, resolved: Option<&Path>, file: &Path) -> String {
        let roots = [Some(self.root.as_path()), resolved];
        let below = roots.into_iter().flatten().find_map(|root| file.strip_prefix(root).ok());
        let below = below.filter(|below| !below.as_os_str().is_empty());
        let name = || file.file_name().map(Path::new).unwrap_or(file);
        below.unwrap_or_else(name).to_string_lossy().into_owned()
    }

    /// A summary of each group. Damaged groups are left out, and the verdict says why.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub fn groups(&self) -> Result<Vec<GroupNote>, Error> {
        let Some(Ok(opened)) = self.stores.first() else { return Ok(Vec::new()) };
        let store = opened.store.as_ref();
        let has_terms = has_known_terms(store);
        let mut notes = Vec::new();
        for group in unless_damaged(store.groups())?.unwrap_or_default() {
            let Some(state) = unless_damaged(store.state(&group))? else { continue };
            let term = match state.bounds {
                Some(bounds) if has_terms => last_term(store, &group, bounds)?,
                _ => None,
            };
            notes.push(GroupNote::new(&group, &state, term));
        }
        Ok(notes)
    }

    /// Which member the node is, if its log or the name of its directory shows that.
    pub fn identity(&self) -> Option<Identity> {
        let opened = self.stores.first()?.as_ref().ok()?;
        let node =
            NodeState::read(opened.into(), Level::Quick, None, None, &mut Unobserved).ok()?;
        node.identity
    }

    /// The description for a public result, which cannot say that there is no log.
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

/// The term of the last entry within `bounds`, if it can be read.
fn last_term(
    store: &dyn Store,
    group: &GroupId,
    bounds: IndexRange,
) -> Result<Option<Term>, Error> {
    let last = IndexRange::single(bounds.last());
    let Some(mut heads) = unless_damaged(store.heads(group, last))? else { return Ok(None) };
    let head = heads.next().transpose();
    Ok(unless_damaged(head)?.flatten().map(|located| located.head.term))
}

/// Returns `None` if the store is damaged, or has something that raftlog cannot read.
fn unless_damaged<T>(read: Result<T, StoreError>) -> Result<Option<T>, Error> {
    match read {
        Ok(read) => Ok(Some(read)),
        Err(StoreError::Fault(_) | StoreError::Unsupported { .. }) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// The verdict on a store that failed to open. Damaged stores and formats that raftlog cannot read
/// are backed up too. Every other error is returned.
fn verdict_without_opening(error: OpenError, wording: Wording) -> Result<Verdict, Error> {
    let mut finding = match (error.finding(), error.other()) {
        (Some(finding), _) => finding.clone(),
        // The tables were listed and their checksums are right, so the file is only not understood.
        (_, Some(StoreError::NotFound { seen, .. }))
            if !seen.is_empty()
                && error.description().is_some_and(|it| it.format == Format::Redb) =>
        {
            return Ok(Verdict::not_judged(&error.to_string()));
        }
        (_, Some(StoreError::NotFound { reason, .. })) => {
            Finding::note(Rule::DAMAGED_DATABASE, reason)
        }
        (_, Some(StoreError::Unsupported { .. } | StoreError::Ambiguous { .. })) => {
            return Ok(Verdict::not_judged(&error.to_string()));
        }
        _ => return Err(Error::Store(error.into())),
    };
    // The reader of the manifest has only the archive, but should know what a repair would save.
    finding.advice.take_if(|advice| !matches!(advice.remedy, Remedy::Repair(_)));
    finding.tell(wording);
    let not_judged = Some(finding.to_string());
    Ok(Verdict { not_judged, ..Verdict::of(Level::Full, &[finding].into_iter().collect()) })
}

/// Resolves `path` if it is a symbolic link, and otherwise returns it unchanged.
fn follow_link(fs: &dyn Fs, path: &Path) -> Result<PathBuf, Error> {
    if fs.symlink_metadata(path).map_err(io_error("access", path))?.kind == FileKind::Link {
        return Ok(fs.canonicalize(path).map_err(io_error("access", path))?);
    }
    Ok(path.to_owned())
}

/// Checks that every file of the store is packed under its own name. A file that is reached through
/// a symbolic link would be missing from the archive, or be packed only under the name of the
/// link's target.
fn check_complete(fs: &dyn Fs, list: &FileList, description: &Recognised) -> Result<(), Error> {
    let packed: HashSet<(u64, u64)> =
        list.files.iter().map(|file| file.metadata.identity).collect();
    let links = list.others.iter().filter_map(|path| fs.symlink_metadata(path).ok());
    let links: HashSet<(u64, u64)> = links.map(|link| link.identity).collect();
    for file in &description.files {
        let link = fs.symlink_metadata(&file.path).map_err(io_error("access", &file.path))?;
        let metadata = fs.metadata(&file.path).map_err(io_error("access", &file.path))?;
        // A link in the place of the log itself is followed, even if it is also listed under another path.
        let is_unfollowed = file.path != description.store && links.contains(&link.identity);
        let is_left_out = !packed.contains(&metadata.identity) || is_unfollowed;
        if metadata.kind == FileKind::File && is_left_out {
            return Err(Error::Store(StoreError::Refused {
                path: file.path.clone(),
                what: "this file belongs to the store, but is reached through a symbolic link, \
                       which backup does not follow"
                    .to_owned(),
                way_out: "copy the source with cp -aL, which replaces each link with its target, \
                          and back up the copy"
                    .to_owned(),
            }));
        }
    }
    Ok(())
}

fn renamed(file: &ListedFile) -> Finding {
    let found = format!(
        "raftlog restores this file under its original name, but tar unpacks it as {}",
        file.name
    );
    let place = Place { file: file.path.as_path().into(), offset_bytes: 0, len_bytes: 0 };
    Finding::note(Rule::STRAY_FILES, found).at(place).as_severity(Severity::Info)
}
