//! A recognised store: its format, its files, and the server that owns its data directory.

use std::path::{Path, PathBuf};

use crate::api::{Format, StoreFile, leftover, place_of};
use crate::formats::driver_of;
use crate::io::shell::unused_name;
use crate::journal::{self, Status};
use crate::servers::procedures::{revert_conversion, save_copy};
use crate::servers::questions::{Effect, Need, Observation, Problem};
use crate::servers::set_aside::is_in_copied_folder;
use crate::servers::snapshots::created_dir;
use crate::servers::{Commands, Log, Owner, Site, all, data_dir, has_usual_name, is_hashicorp_log};
use raftlog_model::remedy::{FileChange, Remedy};
use raftlog_model::{Code, Finding, LogState, Server, Severity};
use raftlog_store_core::app_files::AppFiles;
use raftlog_vfs::{Fs, parent_of};

/// Whose data directory a store is in.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Ownership {
    /// The server.
    pub server: Owner,
    /// The node name, if the directory records it.
    pub node: Option<String>,
    /// Its address, if the directory records it.
    pub address: Option<String>,
    /// What shows that it is this server, in one line.
    pub evidence: &'static str,
}

#[doc(hidden)]
impl Ownership {
    /// A phrase that describes who opens the store and when; `None` if that is not known.
    pub fn used_by(&self, store: &Path, format: Format) -> Option<&'static str> {
        let server = self.server;
        let is_usual = has_usual_name(format, store);
        // `otherwise` is the phrase for a log in a format that this server does not support.
        match server.store(format) {
            Some(known) => is_usual.then_some(known.opened),
            None if server.log.why_not_other_formats.is_empty() => None,
            None if is_usual => Some(server.log.why_not_other_formats),
            None => {
                let needed = self.format_needed_at(store);
                needed.map(|_| "by no released server: this path needs another format")
            }
        }
    }

    /// The format that the server expects at `store`; `None` if the server does not look there.
    fn format_needed_at(&self, store: &Path) -> Option<Format> {
        let mut formats = self.server.log.stores.iter().map(|one| one.format);
        formats.find(|format| has_usual_name(*format, store))
    }
}

/// A recognised store.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recognised {
    /// The path as the operator named it.
    pub path: PathBuf,
    /// The store itself: `path`, or a file or directory below it.
    pub store: PathBuf,
    /// The store's format.
    pub format: Format,
    /// How the format was recognised, one reason per line.
    pub evidence: Vec<String>,
    /// The server that owns the data directory of the store, if raftlog recognises one.
    pub ownership: Option<Ownership>,
    /// The data directory, if `path` is one or is inside one.
    pub data_dir: Option<PathBuf>,
    /// The files that belong to the store, sorted by name.
    pub files: Vec<StoreFile>,
    /// What is wrong with the files around the store. With `OpenOptions::alone`, only a log file
    /// that was compressed inside the store's directory is reported.
    pub findings: Vec<Finding>,
    /// Other logs in the same data directory, which the server may use instead.
    pub other_logs: Vec<PathBuf>,
    /// The logs in the directory that were left out, because the operator has asked for this format.
    #[doc(hidden)]
    pub in_other_formats: Vec<PathBuf>,
    /// Where the server looks for its log, if this log is somewhere else.
    pub server_place: Option<PathBuf>,
    /// What moves the log to [`Recognised::server_place`]. `None` if the log is already there, or if it
    /// is an old copy.
    pub move_back: Option<Vec<FileChange>>,
    /// See [`Recognised::stable_file`].
    pub(crate) stable_file: Option<PathBuf>,
    /// Another log in the directory that may have later writes. It is known once the store is open.
    pub(crate) later_log: Option<PathBuf>,
    /// The one of the `findings` which says that neither this log nor that other log can replace the other.
    #[doc(hidden)]
    pub divergence: Option<Finding>,
    /// Whether the placeholder leads to a missing FastLog, of which this may be an older copy.
    pub(crate) may_be_copy: bool,
    /// See [`Recognised::is_of_application`]. It is known once the store is open.
    pub(crate) is_of_application: bool,
    /// See [`Recognised::stated_id`].
    pub(crate) stated_id: Option<String>,
    /// What a FastLog records of its node. It is known once the store is open.
    #[doc(hidden)]
    pub app_files: Option<Box<AppFiles>>,
    /// The state of the first log of a damaged store, which shows its Raft library.
    pub(crate) salvaged_state: Option<Box<LogState>>,
}

impl Recognised {
    /// The program that wrote the log, derived from the data directory, or from the format if only
    /// one program uses it.
    pub fn server(&self) -> Option<Owner> {
        let by_format =
            || all().find(|it| self.has_path() && it.log.sole_format == Some(self.format));
        self.ownership.as_ref().map(|ownership| ownership.server).or_else(by_format)
    }
}

#[doc(hidden)]
impl Recognised {
    /// If the paths suggest that `other` belongs to the same node, returns the reason: either its
    /// directory is named like a copy, or the two logs share a data directory (a server uses only
    /// one log).
    pub fn why_same_node_as(&self, other: &Recognised) -> Option<&'static str> {
        let (own, path) = (&self.store, &other.store);
        if own.parent() == path.parent() && self.data_dir.is_some() && !self.is_whole_node() {
            return Some("both are in the same data directory");
        }
        is_in_copied_folder(own, path).then_some("one directory is named like a copy")
    }

    /// Whether the log is that of an application, whose state raftlog does not know. For a server or a
    /// program on hashicorp/raft, it also judges the files around the log.
    pub fn is_of_application(&self) -> bool {
        self.is_of_application
    }

    /// The text of a file `node-id` beside an application's log. It counts only if it is the id of a member.
    #[doc(hidden)]
    pub fn stated_id(&self) -> Option<&str> {
        self.stated_id.as_deref().filter(|_| self.is_of_application)
    }

    /// Whether only the application knows what the names beside its log mean. d-engine chooses them for its
    /// applications.
    pub fn has_free_names(&self) -> bool {
        self.is_of_application && !matches!(self.format, Format::DEngine | Format::RocksDb)
    }

    /// Decides [`Recognised::is_of_application`]. `first_group` is `None` if no group can be read.
    pub(crate) fn classify(&mut self, first_group: Option<&LogState>) {
        let is_hashicorp = first_group.is_some_and(|state| is_hashicorp_log(self.format, state));
        self.is_of_application = may_be_application(self.format, self.server()) && !is_hashicorp;
    }

    /// The file with the term and the vote, if the log's own file has only the entries.
    pub fn stable_file(&self) -> Option<PathBuf> {
        self.stable_file.clone().or_else(|| self.server()?.stable_file(self.format, &self.store))
    }

    /// Whether the store is itself the data directory of its server.
    pub fn is_whole_node(&self) -> bool {
        data_dir(self.format, &self.store).is_some_and(|dir| dir == self.store)
    }

    /// The files to lock in order to keep the server from opening the store.
    pub fn lock_files(&self) -> Vec<PathBuf> {
        let files = self.files.iter().map(|file| file.path.as_path()).collect();
        driver_of(self.format).lock_files(files).into_iter().map(Path::to_owned).collect()
    }

    /// Describes a store when only its path and format are known.
    pub fn of(store: &Path, format: Format) -> Recognised {
        Recognised {
            path: store.to_owned(),
            store: store.to_owned(),
            format,
            evidence: Vec::new(),
            ownership: None,
            data_dir: None,
            files: Vec::new(),
            findings: Vec::new(),
            other_logs: Vec::new(),
            in_other_formats: Vec::new(),
            server_place: None,
            move_back: None,
            stable_file: None,
            later_log: None,
            divergence: None,
            may_be_copy: false,
            is_of_application: false,
            stated_id: None,
            salvaged_state: None,
            app_files: None,
        }
    }

    /// Describes the data directory of a server on hashicorp/raft that looks for its log at `log`.
    pub fn around(fs: &dyn Fs, log: &Path) -> Recognised {
        Recognised::around_in(fs, log.ancestors().last().unwrap_or(log), log)
    }

    /// Like [`Recognised::around`], if the operator has given the path `given`.
    pub fn around_in(fs: &dyn Fs, given: &Path, log: &Path) -> Recognised {
        let depth = log.strip_prefix(given).map_or(0, |below| below.iter().count());
        let format = Format::BoltDb;
        let store = &path_with_data_dir(fs, format, log);
        let data_dir = Site::root_of(fs, format, store, depth);
        let root = data_dir.as_deref().unwrap_or(parent_of(store));
        let ownership = Site { fs, root, store, format }.ownership();
        Recognised { ownership, data_dir, ..Recognised::of(log, format) }
    }

    /// False for a store that a program has opened by itself: nothing is known of its place.
    pub fn has_path(&self) -> bool {
        !self.path.as_os_str().is_empty()
    }

    /// Like [`Recognised::server`], unless that does not open this format, and another usually does.
    pub(crate) fn server_of_format(&self) -> Option<Owner> {
        let (server, format) = (self.server(), Some(self.format));
        let usual =
            || all().find(|it| it.log.usual_format == format || it.log.sole_format == format);
        server.filter(|it| it.store(self.format).is_some()).or_else(usual).or(server)
    }

    /// Lets the commands in the `log` correct what the files have suggested.
    pub(crate) fn refine(&mut self, fs: &dyn Fs, log: Commands<'_>) {
        let Some(ownership) = &mut self.ownership else { return };
        let root = self.data_dir.as_deref().unwrap_or(&self.store);
        let site = Site { fs, root, store: &self.store, format: self.format };
        if let Some((server, claim)) = Owner::of(Observation::Contents(site, ownership.server, log))
        {
            // A fork has the files of its original.
            if !ownership.server.is_known {
                ownership.evidence = claim.evidence;
                ownership.node = ownership.node.take().or(claim.node);
            }
            ownership.server = server;
        }
    }

    /// Adds what the checks of `server` find.
    pub(crate) fn check_files(
        &mut self,
        fs: &dyn Fs,
        server: Option<Owner>,
        log: Option<Commands<'_>>,
    ) {
        for check in server.map_or(&[][..], |server| server.files.checks) {
            self.findings.extend(check(fs, self, log));
        }
    }

    /// The error for a node whose own files give it another address than its `log` does.
    pub fn new_address(&self, log: &Log) -> Option<Finding> {
        let Ownership { server, node, address, .. } = self.ownership.as_ref()?;
        let (members, address) = (&log.membership.as_ref()?.servers, address.as_ref()?);
        let listed =
            members.iter().find(|it| Some(&it.id) == node.as_ref() && it.address != *address)?;
        let message = format!(
            "{} gives this node the address {address}, but its log records {}.\nEvery node \
             connects to the address in the log, so this node never serves requests",
            server.members.id_source, listed.address
        );
        let finding = Finding::expecting(
            Code::DOUBTFUL_MEMBERS,
            message,
            &listed.address,
            Some(address.clone()),
        );
        let moved = Server { address: address.clone(), ..listed.clone() };
        let problem = Problem {
            description: self,
            need: Need::Address(&moved, members),
            general: Remedy::KeepOne,
        };
        let finding = finding.at(place_of(&self.store.join(server.members.id_source)));
        Some(finding.as_severity(Severity::Error).with_remedy(server.ask().remedy(&problem)))
    }

    /// The warning, for a log that has lost entries, that a file beside it may still have their data.
    pub fn state_copy(&self, fs: &dyn Fs) -> Option<Finding> {
        let (name, what) = self.server()?.files.state_copy?;
        let file = Some(self.store.join(name)).filter(|file| fs.metadata(file).is_ok())?;
        let found = format!("{name} is {what}.\nIt may be newer than the repaired log");
        Some(
            Finding::note(Code::STRAY_FILES, found)
                .at(place_of(&file))
                .with_remedy(save_copy(&self.path)),
        )
    }

    /// Whether the log is a stale copy, which no server should use.
    pub fn is_old_copy(&self) -> bool {
        self.server_place.is_some() && self.move_back.is_none()
    }

    /// How the log gets the path and the format that its server expects. It is moved aside first, so
    /// that the data directory never has two logs. `None` if the server or its format is not known,
    /// or if raftlog does not write that format.
    pub fn conversion(&self, fs: &dyn Fs) -> Option<Remedy> {
        let needed = self.ownership.as_ref().and_then(|it| it.format_needed_at(&self.store));
        let usual = needed.unwrap_or(self.server()?.log.stores.first()?.format);
        let (log, is_in_place) = (self.store.clone(), has_usual_name(usual, &self.store));
        usual.facts().can_write.then(|| Remedy::Convert {
            aside: unused_name(fs, &log, ".old"),
            new: if is_in_place { log.clone() } else { log.with_file_name("raft.db") },
            format: usual.as_str(),
            log,
        })
    }

    /// The finding for a log in a format that the server of its directory does not open.
    pub(crate) fn unopened_log(&self, fs: &dyn Fs) -> Option<Finding> {
        let (ownership, store, format) = (self.ownership.as_ref()?, &self.store, self.format);
        let (server, name) = (ownership.server, ownership.server.name);
        if server.reads(format)? {
            return None;
        }
        let user = match (ownership.format_needed_at(store), server.log.why_not_other_formats) {
            (Some(needed), _) => format!("by no server: {name} needs the format {needed} here"),
            (None, _) if *store == self.path && !has_usual_name(format, store) => return None,
            (None, "") => format!("by no server: {name} has no backend for this format"),
            (None, why) => why.to_owned(),
        };
        let finding = leftover(store, 0, &format!("a {format} log, used {user}"));
        let remedy =
            self.conversion(fs).or_else(|| self.reversal(fs)).unwrap_or(Remedy::RestoreLog);
        Some(finding.as_severity(Severity::Error).with_remedy(remedy))
    }

    /// How the log gets its old format back, if the last change to it was a conversion.
    fn reversal(&self, fs: &dyn Fs) -> Option<Remedy> {
        let last = journal::concerning(fs, &self.store).ok()?.pop()?;
        let is_conversion = last.status == Status::Applied && last.journal.command == "migrate";
        is_conversion.then(|| revert_conversion(&self.path))
    }

    /// The effect of `finding` on the start, if it is that of [`Recognised::unopened_log`], or says that
    /// something else has the place of the snapshots.
    pub(super) fn effect_of_format(&self, finding: &Finding) -> Option<Effect> {
        let ownership = self.ownership.as_ref()?;
        let is_about_snapshots = finding.code == Code::STRAY_FILES
            && created_dir(self.format, &self.store)
                .is_some_and(|dir| finding.file() == Some(&dir));
        if is_about_snapshots && finding.is_error() {
            return Some(Effect::Refuses);
        }
        let is_about_log = finding.code == Code::STRAY_FILES && finding.file() == Some(&self.store);
        if !is_about_log || !finding.is_error() || ownership.server.reads(self.format)? {
            return None;
        }
        Some(match ownership.format_needed_at(&self.store) {
            // BoltDB refuses a directory, and a file with other contents.
            Some(Format::BoltDb) => Effect::Refuses,
            // The server may overlook the log, and begin an empty one.
            _ => Effect::Fails,
        })
    }
}

/// Whether applications keep their logs in `format`, and `server` is none that raftlog knows.
pub fn may_be_application(format: Format, server: Option<Owner>) -> bool {
    use Format::{DEngine, FastLog, RaftEngine, Redb, RocksDb};
    matches!(format, Redb | FastLog | DEngine | RocksDb | RaftEngine)
        && server.is_none_or(|server| !server.is_known)
}

/// The path from which the data directory of a store is derived: usually `store` itself. If `store`
/// is a relative path too short to name the data directory, such as `raft.db`, it is made absolute
/// by canonicalizing its parent directory.
pub(crate) fn path_with_data_dir(fs: &dyn Fs, format: Format, store: &Path) -> PathBuf {
    let depth = 0;
    let root = Site::root_of(fs, format, store, depth);
    let has_whole_path = root.is_some_and(|root| !root.as_os_str().is_empty());
    let directory =
        (!has_whole_path && store.is_relative()).then(|| fs.canonicalize(parent_of(store)));
    match (directory, store.file_name()) {
        (Some(Ok(directory)), Some(name)) => directory.join(name),
        _ => store.to_owned(),
    }
}
