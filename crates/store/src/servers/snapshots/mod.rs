//! Finds and checks the snapshots next to a log. This covers hashicorp/raft, etcd and d-engine, and
//! the database that Vault and OpenBao use instead of snapshots.
//!
//! ```text
//! <raft dir>/snapshots/<term>-<index>-<milliseconds>/meta.json    metadata, see `meta`
//!                                                   /state.bin    state machine data
//!                      <...>.tmp/                                 unfinished, or left by a crash
//! <raft dir>/peers.json                                           the members for the next start
//! <data dir>/vault.db                                             Vault's current state
//! <member>/snap/<term>-<index>.snap                               an etcd snapshot, see `etcd`
//! <node>/snapshots/snapshot-<index>-<term>.tar.gz                 a d-engine snapshot
//! ```
//!
//! A snapshot explains why entries are missing from the log: a server starts from its newest valid
//! snapshot and continues with the entries after it. For a hashicorp/raft server, raftlog chooses
//! the snapshot as that library does. It sorts snapshots by term, index and name. It ignores names
//! that end with `.tmp`, and directories whose `meta.json` is unreadable. It rejects a snapshot if
//! the CRC-64 of `state.bin` differs from the one in `meta.json`. The state is read in chunks, so
//! memory use does not depend on its size.

pub(super) mod correction;
pub mod etcd;
mod folder;
mod members;
mod meta;
pub(super) mod origin;
mod peers;
mod procedures;
pub(super) mod rqlite;
mod state;
pub mod state_file;
mod unreadable;
pub(super) mod vault;
mod wrong_byte;

use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::leftover;
use crate::api::{Format, Level, StoreError, io_error};
use crate::formats::etcd_wal::{SNAP_DIR, reads_snap_files, snap_dir};
use crate::io::files::bytes_at;
use crate::io::window::Source;
use crate::servers::Recognised;
use crate::servers::content::{Content, content};
use crate::servers::snapshots::peers::Recovery;
use crate::servers::snapshots::state::{CheckResult, StateDescription};
use crate::target::CHANGES_FOLDER;
pub use meta::{Meta, read as read_meta};
#[doc(hidden)]
pub use origin::mixed_up_path;
pub use peers::{peers_objection, undialable};
#[doc(hidden)]
pub use procedures::ends_mix_up;
pub(crate) use procedures::start_on_damaged_state;
use raftlog_model::remedy::{Disorder, FileChange, Obstacle, Rejoin, Remedy};
use raftlog_model::{
    Code, FaultKind, Finding, LogId, LogIndex, LogState, Place, Server, Severity, SharedBytes,
    SnapshotNote, Term,
};
use raftlog_vfs::has_file_system_name;
use raftlog_vfs::{FileKind, Fs, parent_of};
#[doc(hidden)]
pub use wrong_byte::corrects_state;

/// The snapshot directory, next to the log.
pub(super) const DIR: &str = "snapshots";
/// The file that describes a snapshot.
pub const META: &str = "meta.json";
/// The file that holds a snapshot's state machine data.
pub const STATE: &str = "state.bin";
/// Suffix of an unfinished snapshot's name.
pub(super) const UNFINISHED_SUFFIX: &str = ".tmp";
/// Only this many of the newest snapshots are checked. Servers keep two or three.
const SNAPSHOTS_MAX: usize = 1024;
/// Maximum number of bytes read from a `meta.json` or `peers.json`. Anything beyond that is
/// ignored, so the JSON of a larger file fails to parse.
const JSON_BYTES_MAX: usize = 4 << 20;

/// A snapshot.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The name of the snapshot.
    pub id: String,
    /// The last index that the snapshot covers.
    pub index: LogIndex,
    /// The term at `index`.
    pub term: Term,
    /// The members at `index`.
    pub servers: Vec<Server>,
    /// Index of the entry that set these members.
    pub membership_index: LogIndex,
    /// Size of the state. For hashicorp/raft, this is the size recorded in `meta.json`.
    pub size_bytes: u64,
    /// How to verify the snapshot; `None` if raftlog cannot.
    verify_method: Option<VerifyMethod>,
}

/// How to verify a snapshot.
#[derive(Clone, Debug)]
enum VerifyMethod {
    /// hashicorp/raft: compare `state.bin` with the checksum and size in `meta.json`.
    State(Box<StateDescription>),
    /// etcd: verify the checksum in the file, and report damage with this severity.
    Snap(etcd::SnapFile, Severity),
    /// Vault and OpenBao: check the structure of the database at this path. It has no checksums.
    Vault(PathBuf),
    /// rqlite: compare each file with the checksum file beside it.
    Rqlite(rqlite::Folder),
}

impl VerifyMethod {
    fn check(
        &self,
        fs: &dyn Fs,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<CheckResult, StoreError> {
        match self {
            VerifyMethod::State(description) => description.check(fs, level, progress),
            VerifyMethod::Snap(file, severity) => file.check(*severity, fs, level, progress),
            VerifyMethod::Rqlite(folder) => folder.check(fs, level, progress),
            VerifyMethod::Vault(path) => vault::check(path, level, fs, progress),
        }
    }
}

impl Snapshot {
    /// Converts the snapshot to the form that [`LogState`] stores.
    pub(crate) fn note(&self) -> SnapshotNote {
        SnapshotNote {
            index: self.index,
            term: self.term,
            id: Some(self.id.clone()),
            note: SharedBytes::default(),
        }
    }
}

/// The snapshots and the `peers.json` next to a log.
pub struct Snapshots {
    fs: Arc<dyn Fs>,
    dir: PathBuf,
    /// See [`Proven::in_view`].
    in_view: bool,
    /// The snapshots in the order in which the server tries them, newest first.
    list: Vec<Snapshot>,
    /// The faults that were found when the snapshots were listed.
    faults: Vec<Finding>,
    /// Set if the snapshot directory seems to have been renamed, so the server cannot find it.
    renamed_directory: Option<Finding>,
    /// How the next start handles a `peers.json`; `None` if there is no such file.
    recovery: Option<Recovery>,
    /// The first index of the log, if known.
    first_log_index: Option<LogIndex>,
    /// Other logs next to the snapshots.
    other_logs: Vec<PathBuf>,
    /// Whether they were named by their own path, so that nothing is known about a start.
    is_without_node: bool,
}

/// The result of checking the snapshots.
#[derive(Clone, Debug, Default)]
pub struct Proven {
    /// Whether the server's snapshot location is known. If not, finding no snapshots proves
    /// nothing.
    pub in_view: bool,
    /// Damage and other findings.
    pub findings: Vec<Finding>,
    /// The snapshot from which a server would start.
    pub newest: Option<Snapshot>,
    /// Number of snapshots.
    pub count: u64,
    /// Number of bytes of snapshot data that were read.
    pub checked_bytes: u64,
}

impl Proven {
    /// Records the newest snapshot in a log's `state`, unless `state` already has a newer one.
    pub fn record_newest_in(&self, state: &mut LogState) {
        let known = state.snapshot.as_ref().map(|snapshot| snapshot.index);
        if let Some(newest) = self.newest.as_ref().filter(|one| known < Some(one.index)) {
            state.snapshot = Some(newest.note());
        }
    }

    /// Takes a damaged state file among `all` for the newest snapshot, if its server may start on it.
    /// The log is then judged, and its writes are compared, as beside a sound one.
    #[doc(hidden)]
    pub fn admit_damaged_state(&mut self, all: &Snapshots) {
        if self.findings.iter().any(vault::may_be_overlooked) {
            self.newest = all.list.first().cloned();
        }
    }

    /// Whether the newest snapshot contains members.
    pub fn has_membership(&self) -> bool {
        self.newest.as_ref().is_some_and(|newest| !newest.servers.is_empty())
    }
}

impl Snapshots {
    /// Lists the snapshots next to a store without reading their data. `None` if the format has no
    /// snapshots, or if raftlog finds neither a snapshot directory nor a `peers.json`. There is one
    /// exception: if a hashicorp/raft log is at its usual path and the snapshot directory is
    /// missing, the result is an empty list instead of `None`.
    ///
    /// # Errors
    /// When the files cannot be listed or read.
    pub fn of(fs: &Arc<dyn Fs>, description: &Recognised) -> Result<Option<Snapshots>, StoreError> {
        if description.format == Format::EtcdWal {
            return Snapshots::of_etcd(fs, &description.store);
        }
        // d-engine stores its log in either of these formats. Other programs use RocksDB too, but
        // they name their snapshots differently, so `of_d_engine` finds none for them.
        if matches!(description.format, Format::DEngine | Format::RocksDb) {
            return Snapshots::of_d_engine(fs, &description.store);
        }
        // The readers of other formats find the snapshots themselves.
        let is_beside = is_hashicorp_format(description.format)
            || matches!(description.format, Format::Redb | Format::FastLog | Format::RaftEngine);
        if !is_beside || description.has_free_names() {
            return Ok(None);
        }
        let raft_dir = match description.store.parent() {
            Some(parent) if !parent.as_os_str().is_empty() => parent,
            _ => Path::new("."),
        };
        let server = description.ownership.as_ref().map(|ownership| ownership.server);
        let vault_dir = match &description.data_dir {
            Some(data_dir) => {
                server.is_some_and(|it| it.files.state_file.is_some()).then_some(data_dir.as_path())
            }
            // The log does not have the path that a server expects, so it is a copy. Such a copy
            // may still be next to Vault's database.
            None => raft_dir.parent().filter(|_| raft_dir.ends_with("raft")),
        };
        let vault = vault_dir.map(|dir| vault::snapshot(fs.as_ref(), dir)).transpose()?.flatten();
        let own_dir =
            server.and_then(|server| server.snapshot_dir(fs.as_ref(), &description.store));
        let has_state_files = own_dir.is_none();
        let dir = match (&vault, vault_dir) {
            (Some(_), Some(vault_dir)) => vault_dir.to_owned(),
            _ => own_dir.unwrap_or_else(|| raft_dir.join(DIR)),
        };
        // A hashicorp/raft server creates the snapshot directory when it starts. So if the log is
        // at its usual path, a missing directory means that there are no snapshots.
        let is_at_usual_path = description.data_dir.is_some() && server.is_some();
        let in_view = is_directory(fs.as_ref(), &dir)?
            || (is_at_usual_path
                && is_hashicorp_format(description.format)
                && raft_dir.ends_with("raft"));
        let peers_dir = server.map(|server| server.peers_dir(&description.store));
        let peers_dir = peers_dir.as_deref().unwrap_or(raft_dir);
        let recovery = peers::pending_recovery(fs.as_ref(), peers_dir, server)?;
        if !in_view && (recovery.is_none() || !is_hashicorp_format(description.format)) {
            return Ok(None);
        }
        let other_logs = description.other_logs.clone();
        let mut found = Snapshots { recovery, other_logs, ..Snapshots::empty(fs, dir, in_view) };
        match vault {
            Some(Ok(snapshot)) => found.list.push(snapshot),
            Some(Err(fault)) => found.faults.push(*fault),
            None if is_directory(found.fs.as_ref(), &found.dir)? => found.read_snapshots()?,
            None => {}
        }
        if !has_state_files {
            // Only `meta.json` is the library's.
            found.list.iter_mut().for_each(|snapshot| snapshot.verify_method = None);
            rqlite::adopt(&mut found);
        }
        if found.in_view && found.list.is_empty() && found.faults.is_empty() {
            found.renamed_directory = renamed_directory(found.fs.as_ref(), &found.dir);
        }
        found.faults.extend(found.peers_finding().cloned());
        Ok(Some(found))
    }

    /// A copy of Vault's `vault.db`, under any name. `None` if `path` is no such file.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn of_state_file(fs: &Arc<dyn Fs>, path: &Path) -> Result<Option<Snapshots>, StoreError> {
        let is_file = fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File);
        if !is_file || !matches!(content(fs.as_ref(), path)?, Content::State(..)) {
            return Ok(None);
        }
        let Some(state) = vault::snapshot_in(fs.as_ref(), path.to_owned())? else {
            return Ok(None);
        };
        let mut found = Snapshots::empty(fs, parent_of(path).to_owned(), true);
        match state {
            Ok(snapshot) => found.list.push(snapshot),
            Err(fault) => found.faults.push(*fault),
        }
        Ok(Some(found))
    }

    fn empty(fs: &Arc<dyn Fs>, dir: PathBuf, in_view: bool) -> Snapshots {
        Snapshots {
            fs: Arc::clone(fs),
            dir,
            in_view,
            list: Vec::new(),
            faults: Vec::new(),
            renamed_directory: None,
            recovery: None,
            first_log_index: None,
            other_logs: Vec::new(),
            is_without_node: false,
        }
    }

    /// Whether the server's snapshot location is known. If not, finding no snapshots proves
    /// nothing.
    pub fn is_location_known(&self) -> bool {
        self.in_view
    }

    /// Lists the `.snap` files that belong to etcd's log in `wal`.
    fn of_etcd(fs: &Arc<dyn Fs>, wal: &Path) -> Result<Option<Snapshots>, StoreError> {
        let Some(dir) = snap_dir(fs.as_ref(), wal) else {
            return Ok(None);
        };
        // Newer etcd releases write these files only for the benefit of older releases and never
        // read them, so damage is only a warning there.
        let severity = match reads_snap_files(fs.as_ref(), &dir)? {
            true => Severity::Error,
            false => Severity::Warning,
        };
        let (mut list, faults) = etcd::snapshots(fs.as_ref(), &dir, severity)?;
        list.sort_by_key(|one| std::cmp::Reverse((one.term, one.index)));
        Ok(Some(Snapshots { list, faults, ..Snapshots::empty(fs, dir, true) }))
    }

    /// Lists the d-engine snapshots next to `store`. A node may keep its snapshots elsewhere, so
    /// their absence here proves nothing.
    fn of_d_engine(fs: &Arc<dyn Fs>, store: &Path) -> Result<Option<Snapshots>, StoreError> {
        let dir = parent_of(store).join(DIR);
        if !is_directory(fs.as_ref(), &dir)? {
            return Ok(None);
        }
        let mut list = Vec::new();
        for path in fs.list(&dir).map_err(io_error("list", &dir))? {
            let id = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let numbers = id.strip_prefix("snapshot-").and_then(|id| id.strip_suffix(".tar.gz"));
            let numbers = numbers.and_then(|numbers| {
                let (index, term) = numbers.split_once('-')?;
                Some((index.parse().ok()?, term.parse().ok()?))
            });
            let Some((index, term)) = numbers else { continue };
            list.push(Snapshot {
                id,
                index: LogIndex(index),
                term: Term(term),
                servers: Vec::new(),
                membership_index: LogIndex(0),
                size_bytes: fs.metadata(&path).map_err(io_error("access", &path))?.size_bytes,
                verify_method: None,
            });
        }
        list.sort_by_key(|one| std::cmp::Reverse((one.term, one.index)));
        list.truncate(SNAPSHOTS_MAX);
        Ok((!list.is_empty()).then(|| Snapshots { list, ..Snapshots::empty(fs, dir, false) }))
    }

    /// Removes the snapshots for which the log has no marker, and adds a fault for each. `known`
    /// says whether the log has a marker with a snapshot's index and term.
    pub(crate) fn retain_known(&mut self, known: impl Fn(LogId) -> bool) {
        for fault in self.faults.iter_mut().filter(|fault| fault.code == Code::BROKEN_SNAPSHOT) {
            let id = fault.place.as_ref().and_then(|place| etcd::id_in_name(&place.file));
            if id.is_some_and(|id| !known(id)) {
                let found = format!(
                    "{}.\nThe log does not record this snapshot, so etcd renames the file and \
                     starts",
                    fault.facts
                );
                (fault.facts, fault.severity) = (FaultKind::Note { found }, Severity::Warning);
            }
        }
        let (dir, faults) = (&self.dir, &mut self.faults);
        self.list.retain(|one| {
            let is_known = known(LogId { index: one.index, term: one.term });
            if !is_known {
                let what = "a snapshot without a marker in the log";
                faults
                    .push(ignored_path_fault(&dir.join(&one.id), what).as_severity(Severity::Info));
            }
            is_known
        });
    }

    #[doc(hidden)]
    pub fn fs(&self) -> &dyn Fs {
        self.fs.as_ref()
    }

    /// The snapshot directory, or the directory that contains `vault.db`.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// How the next start handles a `peers.json` next to the log, as a fault with code R110.
    pub fn peers_finding(&self) -> Option<&Finding> {
        self.recovery.as_ref().map(|recovery| &recovery.fault)
    }

    /// The members that the next start reads from a `peers.json`.
    pub fn recovery_servers(&self) -> Option<&[Server]> {
        let servers = self.recovery.as_ref()?.servers.as_slice();
        (!servers.is_empty()).then_some(servers)
    }

    /// Whether the server refuses to start with this `peers.json`.
    pub fn refuses_recovery(&self) -> bool {
        self.recovery.as_ref().is_some_and(|recovery| recovery.is_refused)
    }

    /// Records the first index of the log that the snapshots belong to.
    pub(crate) fn set_first_log_index(&mut self, first: LogIndex) {
        self.first_log_index = Some(first);
        // A server whose log has every entry needs no snapshot, so a renamed snapshot directory is
        // not reported. The operator may have renamed it on purpose, because the snapshots were
        // broken.
        if first <= LogIndex(1) {
            self.renamed_directory = None;
        }
    }

    /// Whether there is neither a snapshot nor a fault.
    pub(crate) fn is_empty(&self) -> bool {
        self.list.is_empty() && self.faults.is_empty() && self.renamed_directory.is_none()
    }

    /// The folder or file of `snapshot`.
    pub fn path_of(&self, snapshot: &Snapshot) -> PathBuf {
        match &snapshot.verify_method {
            Some(VerifyMethod::Vault(path)) => path.clone(),
            _ => self.dir.join(&snapshot.id),
        }
    }

    /// Whether none of `findings` says that `snapshot` is damaged.
    pub fn is_sound<'f>(
        &self,
        snapshot: &Snapshot,
        findings: impl IntoIterator<Item = &'f Finding>,
    ) -> bool {
        let path = self.path_of(snapshot);
        let mut errors = findings.into_iter().filter(|finding| finding.is_error());
        !errors.any(|finding| finding.file().is_some_and(|file| file.starts_with(&path)))
    }

    /// Opens the `state.bin` of `snapshot`.
    ///
    /// # Errors
    /// When it cannot be opened.
    pub fn open_state(&self, snapshot: &Snapshot) -> Result<Source, StoreError> {
        Source::open(self.fs.as_ref(), &self.path_of(snapshot).join(STATE))
    }

    /// All snapshots, newest first, including damaged ones.
    pub fn list(&self) -> &[Snapshot] {
        &self.list
    }

    /// Checks every snapshot. `Level::Quick` does not read large snapshots in full. `progress` is
    /// called with the number of bytes read so far, and can stop the check.
    ///
    /// # Errors
    /// When a snapshot cannot be read.
    pub fn prove(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Proven, StoreError> {
        let count = self.list.len() as u64;
        let findings = self.renamed_directory.iter().chain(&self.faults).cloned().collect();
        let mut checked = Proven { findings, in_view: self.in_view, count, ..Proven::default() };
        let mut suggests_fix = false;
        for snapshot in &self.list {
            let mut fault = None;
            if let Some(proof) = &snapshot.verify_method {
                let before = checked.checked_bytes;
                let mut reached = |bytes: u64| progress(before.saturating_add(bytes));
                let result = proof.check(self.fs.as_ref(), level, &mut reached)?;
                checked.checked_bytes = before.saturating_add(result.read_bytes);
                if result.stopped {
                    return Ok(checked);
                }
                suggests_fix |= result.fault.as_ref().is_some_and(|it| it.advice.is_some());
                fault = result.fault;
            }
            let never_falls_back = matches!(snapshot.verify_method, Some(VerifyMethod::Rqlite(_)));
            if (fault.is_none() || never_falls_back) && checked.newest.is_none() {
                checked.newest = Some(snapshot.clone());
            }
            checked.findings.extend(fault);
        }
        let first = self.list.first().and_then(|first| first.verify_method.as_ref());
        let is_hashicorp = matches!(first, Some(VerifyMethod::State(_)));
        // R109 is the code for damaged snapshots.
        let broken = checked.findings.iter_mut().find(|fault| fault.code == Code::BROKEN_SNAPSHOT);
        // If no snapshot is valid, add advice to the first fault, unless a fault already suggests a
        // command that restores a snapshot. A correction keeps its remedy, and gets only the words.
        let broken = broken.filter(|it| !suggests_fix || it.remedy().is_some_and(corrects_state));
        if let (None, Some(broken), false) = (&checked.newest, broken, self.is_without_node) {
            let file = broken.place.as_ref().map(|place| &*place.file);
            if file.is_some_and(|file| file.ends_with(vault::STATE)) {
                *broken = self.without_state(broken);
            } else if is_hashicorp {
                *broken = self.without_snapshot(broken);
            }
        }
        Ok(checked)
    }

    /// `obstacle` can go if the log has every entry. Otherwise the node must join again.
    fn move_away_or_rejoin(&self, obstacle: Obstacle, paths: Vec<PathBuf>) -> Remedy {
        match self.first_log_index {
            Some(LogIndex(0 | 1)) => Remedy::MoveAway(obstacle, paths),
            _ => Remedy::Rejoin(Rejoin::new(None, &self.other_logs)),
        }
    }

    /// The fault for `vault.db`, given what is `broken` in it.
    fn without_state(&self, broken: &Finding) -> Finding {
        // Without this file Vault cannot be unsealed, and so never applies its log.
        let remedy = Remedy::Rejoin(Rejoin::new(None, &self.other_logs));
        broken.clone().with_remedy(remedy)
    }

    /// Extends `broken`, the first snapshot's fault. If no snapshot is valid, hashicorp/raft refuses
    /// to start, even if the log has every entry.
    fn without_snapshot(&self, broken: &Finding) -> Finding {
        let needed = match self.first_log_index.filter(|first| *first > LogIndex(1)) {
            Some(first) => format!(
                ". The log begins at {first}, so the server needs a snapshot up to {} or later",
                first.previous().unwrap_or_default()
            ),
            None => String::new(),
        };
        let found = format!(
            "{}.\nNo other snapshot is intact, so the server exits with \"failed to load any \
             existing snapshots\"{needed}",
            broken.facts
        );
        let kind = match broken.facts.expected() {
            Some(expected) => {
                FaultKind::Broken { message: found, expected, found: broken.facts.found() }
            }
            None => FaultKind::Note { found },
        };
        let all = self.list.iter().map(|snapshot| self.dir.join(&snapshot.id)).collect();
        let correction = broken.remedy().filter(|it| corrects_state(it)).cloned();
        let remedy =
            correction.unwrap_or_else(|| self.move_away_or_rejoin(Obstacle::BrokenSnapshots, all));
        with_facts(broken, kind).with_remedy(remedy)
    }

    /// Reads the directory in which hashicorp/raft keeps snapshots.
    fn read_snapshots(&mut self) -> Result<(), StoreError> {
        let fs = Arc::clone(&self.fs);
        let names = fs.list(&self.dir).map_err(io_error("list", &self.dir))?;
        for path in names {
            let metadata = fs.symlink_metadata(&path).map_err(io_error("access", &path))?;
            // The snapshots may be behind a link, or on a disk of their own.
            let is_not_of_server = path.ends_with(CHANGES_FOLDER) || has_file_system_name(&path);
            if metadata.kind != FileKind::Dir || is_not_of_server {
                continue;
            }
            let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
            let name = name.unwrap_or_default();
            if name.ends_with(UNFINISHED_SUFFIX) {
                let finding = ignored_path_fault(&path, "a snapshot that was never finished");
                self.faults.push(finding.as_severity(Severity::Info));
                continue;
            }
            match self.read_snapshot(&path, &name)? {
                Ok(snapshot) => self.insert(snapshot),
                Err(fault) => self.faults.push(*fault),
            }
        }
        Ok(())
    }

    /// Inserts a snapshot in hashicorp/raft's sort order. If there are too many, drops the oldest:
    /// a server only tries the newest few.
    fn insert(&mut self, new: Snapshot) {
        let order = (new.term, new.index, &new.id);
        let at = self.list.partition_point(|one| (one.term, one.index, &one.id) > order);
        self.list.insert(at, new);
        self.list.truncate(SNAPSHOTS_MAX);
    }

    /// Reads the `meta.json` in the snapshot directory `path`, whose last component is `name`. The
    /// inner error explains why servers cannot use the snapshot.
    fn read_snapshot(
        &self,
        path: &Path,
        name: &str,
    ) -> Result<Result<Snapshot, Box<Finding>>, StoreError> {
        let file = path.join(META);
        let Some(bytes) = bytes_at(self.fs.as_ref(), &file, 0, JSON_BYTES_MAX)? else {
            return Ok(Err(Box::new(ignored_path_fault(path, "a snapshot without meta.json"))));
        };
        let place = Place { file: Arc::from(file), offset_bytes: 0, len_bytes: bytes.len() as u64 };
        let meta = match meta::read(&bytes) {
            Ok(meta) => meta,
            Err(why) => {
                let what = format!("a snapshot whose meta.json cannot be read: {why}");
                let fault = ignored_path_fault(path, &what).at(place);
                return Ok(Err(Box::new(fault)));
            }
        };
        // Servers look for the directory whose name is the ID in `meta.json`.
        let id_is_file_name = Path::new(&meta.id).file_name() == Some(meta.id.as_ref());
        let original = path.with_file_name(&meta.id);
        if meta.id != name && id_is_file_name && is_directory(self.fs.as_ref(), &original)? {
            let found = format!(
                "{}: a copy of snapshot {}.\nServers open the original, but count the copy as a \
                 second snapshot",
                path.display(),
                meta.id
            );
            let remedy = Remedy::MoveAway(Obstacle::SnapshotCopy, vec![path.to_owned()]);
            let fault = Finding::note(Code::STRAY_FILES, found).at(place).with_remedy(remedy);
            return Ok(Err(Box::new(fault)));
        }
        Ok(Ok(described(path, meta, bytes.len())))
    }
}

/// The snapshot in the folder `path`, given its `meta.json` of `meta_bytes`.
fn described(path: &Path, meta: Meta, meta_bytes: usize) -> Snapshot {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let name = name.as_ref();
    let place =
        Place { file: Arc::from(path.join(META)), offset_bytes: 0, len_bytes: meta_bytes as u64 };
    let id_is_file_name = Path::new(&meta.id).file_name() == Some(meta.id.as_ref());
    let original = path.with_file_name(&meta.id);
    let state = path.join(STATE);
    let wrong_name = (meta.id != name).then(|| {
        let kind = match id_is_file_name {
            true => FaultKind::Note {
                found: format!(
                    "the directory of snapshot {} was renamed, so the server does not \
                         find it",
                    meta.id
                ),
            },
            false => FaultKind::Field {
                what: "ID in the meta.json of a snapshot, by which the server finds the \
                           directory,",
                expected: name.to_owned(),
                found: meta.id.clone(),
            },
        };
        let fault = Finding::new(Code::BROKEN_SNAPSHOT, kind).at(place.clone());
        let back =
            Remedy::Rearrange(Disorder::Renamed, vec![FileChange::Move(path.into(), original)]);
        let fault = Some(fault.with_remedy(id_is_file_name.then_some(back)));
        CheckResult { fault, ..CheckResult::default() }
    });
    let state_description = StateDescription {
        id: name.to_owned(),
        path: state,
        size_bytes: meta.size_bytes,
        crc: meta.crc,
        meta: place,
        wrong_name,
    };
    Snapshot {
        id: name.to_owned(),
        index: meta.index,
        term: meta.term,
        servers: meta.servers,
        membership_index: meta.membership_index,
        size_bytes: meta.size_bytes,
        verify_method: Some(VerifyMethod::State(Box::new(state_description))),
    }
}

/// If `dir` is empty or missing, looks for a sibling directory that contains snapshots, and returns
/// a fault (R117) for that sibling.
fn renamed_directory(fs: &dyn Fs, dir: &Path) -> Option<Finding> {
    let is_empty = match fs.list(dir) {
        Ok(names) if !names.is_empty() => return None,
        found => found.is_ok(),
    };
    let has_snapshots = |path: &PathBuf| {
        let names = fs.list(path).unwrap_or_default();
        names.iter().take(SNAPSHOTS_MAX).any(|name| fs.metadata(&name.join(META)).is_ok())
    };
    // Permissions may forbid listing the parent even though files in it can be opened. So if the
    // listing fails, the search just finds nothing.
    let other = fs.list(parent_of(dir)).ok()?.into_iter().find(has_snapshots)?;
    let mut changes = Vec::from_iter(is_empty.then(|| FileChange::RemoveDirectory(dir.to_owned())));
    changes.push(FileChange::Move(other.clone(), dir.to_owned()));
    let found =
        format!("this directory has snapshots, but the server looks for them in {}", dir.display());
    Some(leftover(&other, 0, &found).with_remedy(Remedy::Rearrange(Disorder::Renamed, changes)))
}

fn with_facts(finding: &Finding, facts: FaultKind) -> Finding {
    let mut finding = finding.clone();
    finding.facts = facts;
    finding
}

/// Whether servers that use hashicorp/raft open logs of this format.
#[doc(hidden)]
pub fn is_hashicorp_format(format: Format) -> bool {
    matches!(format, Format::BoltDb | Format::RaftFastlog | Format::RaftWal)
}

/// The directory for snapshots that hashicorp/raft or etcd creates beside the log `store` when it starts.
/// Both give up if a broken link has that name.
pub(crate) fn created_dir(format: Format, store: &Path) -> Option<PathBuf> {
    if format == Format::EtcdWal {
        return store.ends_with("wal").then(|| store.with_file_name(SNAP_DIR));
    }
    is_hashicorp_format(format).then(|| store.with_file_name(DIR))
}

fn is_directory(fs: &dyn Fs, path: &Path) -> Result<bool, StoreError> {
    match fs.metadata(path) {
        Ok(metadata) => Ok(metadata.kind == FileKind::Dir),
        Err(error) if is_absent(&error) => Ok(false),
        Err(error) => Err(io_error("access", path)(error)),
    }
}

fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}

/// The fault for a file or directory that servers ignore (R117).
fn ignored_path_fault(path: &Path, what: &str) -> Finding {
    let found = format!("{}: {what}; servers ignore it", path.display());
    Finding::note(Code::STRAY_FILES, found).at(Place {
        file: Arc::from(path),
        offset_bytes: 0,
        len_bytes: 0,
    })
}

#[cfg(test)]
mod tests;
