//! The server that owns a log, and how it is found among all servers.

pub(super) mod evidence;
mod root;

use std::fmt;
use std::ops::Deref;
use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::servers::questions::{Case, Checkup, Claim, Effect, Observation};
use crate::servers::{Facts, Ownership, Questions, Recognised, all};
use raftlog_model::{Findings, LogState};
use raftlog_vfs::Fs;

/// A server that raftlog knows, such as Consul. Later releases know more.
#[derive(Clone, Copy)]
pub struct Owner(pub(super) &'static dyn Questions);

impl Owner {
    /// The server that has this [id](Owner::id).
    pub fn with_id(id: &str) -> Option<Owner> {
        all().find(|server| server.id == id)
    }

    /// Its name in JSON and in flags, such as `consul`.
    pub fn id(self) -> &'static str {
        self.id
    }

    /// The name that it uses for itself.
    pub fn name(self) -> &'static str {
        self.name
    }
}

#[doc(hidden)]
impl Owner {
    pub fn ask(self) -> &'static dyn Questions {
        self.0
    }

    /// The last step of every change that takes its cluster back to an earlier state.
    pub fn step_after_going_back(self) -> Option<&'static str> {
        self.operation.after_going_back
    }

    /// Whether any of its releases opens a log in `format`. `None` for an unknown application.
    pub fn reads(self, format: Format) -> Option<bool> {
        (self.is_known && !self.log.stores.is_empty()).then(|| self.store(format).is_some())
    }

    /// The format that an operator probably means who asks for a `format` that it does not read: its
    /// alternative to its usual format, if it has one that raftlog writes.
    pub fn format_instead_of(self, format: Format) -> Option<Format> {
        if self.reads(format)? {
            return None;
        }
        let mut alternatives = self.log.stores.iter().skip(1).map(|store| store.format);
        alternatives.find(|format| format.facts().can_write)
    }

    /// The server that claims `observed`.
    pub(crate) fn of(observed: Observation<'_>) -> Option<(Owner, Claim)> {
        let mut weak = None;
        for server in all() {
            match server.0.recognise(observed) {
                Some(claim) if claim.is_weak => weak = weak.or(Some((server, claim))),
                Some(claim) => return Some((server, claim)),
                None => {}
            }
        }
        weak
    }

    /// What one finding does to its next start.
    pub(crate) fn effect(self, description: &Recognised, case: Case<'_>) -> Effect {
        let node =
            Checkup { description, cases: vec![case], findings: &Findings::default(), fs: None };
        self.0.start(&node).effects.first().copied().unwrap_or(Effect::Unknown)
    }
}

#[doc(hidden)]
impl Deref for Owner {
    type Target = Facts;

    fn deref(&self) -> &Facts {
        self.0.facts()
    }
}

impl PartialEq for Owner {
    fn eq(&self, other: &Owner) -> bool {
        self.id == other.id
    }
}

impl Eq for Owner {}

impl fmt::Debug for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.id)
    }
}

/// A store in a directory that may be a server's.
#[derive(Clone, Copy)]
pub struct Site<'s> {
    pub(crate) fs: &'s dyn Fs,
    /// The data directory.
    pub(crate) root: &'s Path,
    pub(crate) store: &'s Path,
    pub(crate) format: Format,
}

impl Site<'_> {
    pub(super) fn exists(&self, path: &Path) -> bool {
        self.fs.symlink_metadata(path).is_ok()
    }

    /// The server that owns the directory.
    pub(crate) fn ownership(self) -> Option<Ownership> {
        let (server, Claim { evidence, node, address, .. }) =
            Owner::of(Observation::Directory(self))?;
        Some(Ownership { server, node, address, evidence })
    }
}

/// The servers that sentences list, as far as they are `wanted`.
pub fn listed(wanted: impl Fn(&Facts) -> bool) -> Vec<Owner> {
    let is_listed = |server: &Owner| server.position_in_lists.is_some() && wanted(server);
    let mut servers: Vec<Owner> = all().filter(is_listed).collect();
    servers.sort_by_key(|server| server.position_in_lists);
    servers
}

/// As in "Consul, Nomad and Vault", with another `conjunction`.
pub fn names(servers: &[Owner], conjunction: &str) -> String {
    let mut names: Vec<&str> = servers.iter().map(|server| server.name).collect();
    match names.pop() {
        Some(last) if !names.is_empty() => format!("{} {conjunction} {last}", names.join(", ")),
        last => last.unwrap_or_default().to_owned(),
    }
}

/// The server whose data directory `root` is, by the names in it, if its Raft state is known.
pub fn owner_of_directory(fs: &dyn Fs, root: &Path) -> Option<Owner> {
    all().find(|server| {
        let Some(store) = server.files.raft_state.first().map(|log| root.join(log)) else {
            return false;
        };
        let site = Site { fs, root, store: &store, format: Format::BoltDb };
        store.parent().is_some_and(|dir| site.exists(dir))
            && server.0.recognise(Observation::Directory(site)).is_some()
    })
}

/// Whether a known server opens a log of this format under the name that `store` has.
pub(crate) fn has_usual_name(format: Format, store: &Path) -> bool {
    all().any(|server| server.opens(format, store))
}

/// The format in which a server would open the missing `log`.
pub fn usual_format_at(log: &Path) -> Format {
    let formats = [Format::RaftWal, Format::Dgraph, Format::EtcdWal];
    let is_redb = log.extension().is_some_and(|ending| ending == "redb");
    let file = if is_redb { Format::Redb } else { Format::BoltDb };
    formats.into_iter().find(|format| has_usual_name(*format, log)).unwrap_or(file)
}

/// Whether a check of `store` also covers `path`, a file outside the store.
pub(crate) fn check_also_covers(format: Format, store: &Path, path: &Path) -> bool {
    all().any(|server| server.check_also_covers(format, store, path))
}

/// The data directory that the path of `store` suggests. [`Site::root_of`] also checks the files.
pub(crate) fn data_dir(format: Format, store: &Path) -> Option<PathBuf> {
    // The format outranks a path that happens to be that of another server's log.
    let readers = all().filter(|server| server.store(format).is_some());
    readers.chain(all()).find_map(|server| server.data_dir(format, store))
}

/// The program that wrote a log, if its stable keys show that. They survive a conversion to another
/// format.
pub fn owner_of_keys(state: &LogState) -> Option<Owner> {
    Some(Owner::of(Observation::Keys(state))?.0)
}

/// Where the log of the data directory `dir` usually lies, if its server can be told to keep it
/// elsewhere. `dir` may also be the folder of that log.
pub fn usual_place_of_log(fs: &dyn Fs, dir: &Path) -> Option<PathBuf> {
    all().filter(|server| server.files.state_elsewhere.is_some()).find_map(|server| {
        let log = Path::new(server.files.raft_state.first()?);
        let folder = log.parent()?;
        let is_folder = dir.ends_with(folder) && fs.list(&dir.join(folder)).is_err();
        let place = dir.join(if is_folder { Path::new(log.file_name()?) } else { log });
        fs.list(place.parent()?).is_ok().then_some(place)
    })
}
