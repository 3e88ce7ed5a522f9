//! The table of what is true of one server, whatever node of it raftlog looks at.

use std::ops::{ControlFlow, RangeInclusive};
use std::path::{Path, PathBuf};

use crate::api::{Format, Store, StoreError};
use crate::servers::decoders::Decoder;
use crate::servers::owner::evidence::Evidence;
use crate::servers::releases::{LogStore, PeersFile, Refusal, Release, Releases, Trouble};
use crate::servers::replayed::RequestCheck;
use crate::servers::snapshots::Snapshots;
use crate::servers::space::SpaceFacts;
use crate::servers::state_machine::StateMachine;
use crate::servers::{Commands, Log, Owner, Recognised, Undo, Voters};
use raftlog_model::{Finding, TimeForm};
use raftlog_vfs::Fs;

/// The facts of a server. `Facts::NONE` claims nothing, so a server names only what was checked
/// against the real one.
pub struct Facts {
    /// Its name in JSON and in flags.
    pub id: &'static str,
    /// The name that the server uses for itself.
    pub name: &'static str,
    /// The sources of these facts.
    pub source: &'static str,
    /// False for any program on a library, of which raftlog knows only that library.
    pub is_known: bool,
    /// Its position in sentences that list servers. Without one, they leave it out.
    pub position_in_lists: Option<u8>,
    /// The name of its process.
    pub process: Option<&'static str>,
    /// The server from which it was forked, and whose directories look the same.
    pub fork_of: Option<Owner>,
    /// Where and how it keeps its log.
    pub log: LogFacts,
    /// Its other files.
    pub files: FileFacts,
    /// What decides its start besides the log.
    pub startup: StartupFacts,
    /// How it names its members.
    pub members: MemberFacts,
    /// Its entries, and which releases understand them.
    pub entries: EntryFacts,
    /// How operators save and recover it.
    pub operation: OperationFacts,
    /// What takes space in its directory.
    pub space: SpaceFacts,
}

/// Where and how a server keeps its log.
pub struct LogFacts {
    /// The log stores that it opens, the usual one first.
    pub stores: &'static [LogStore],
    /// The counterpart of [`LogStore::opened`] for all other formats: why they are not opened. The
    /// text begins with "by no server". Empty if that is not known.
    pub why_not_other_formats: &'static str,
    /// Whether it opens raft-wal despite a [placeholder](crate::target::wal_placeholder), and does not
    /// start if it is set up for BoltDB.
    pub takes_wal_placeholder: bool,
    /// What operators should know who take FastLog for a format of this server.
    pub not_fastlog: Option<&'static str>,
    /// What it does if there are two logs in different formats. Empty if that is not known.
    pub with_two_logs: &'static str,
    /// The same for a log of one format, where `with_two_logs` does not fit.
    pub beside_other: &'static [(Format, &'static str)],
    /// The paths at which it opens a log. The formats must be given.
    pub opens: &'static [Spot],
    /// Copies of its log that it leaves behind on purpose.
    pub kept_copies: &'static [Spot],
    /// Paths of logs, from the data directory on. The first that fits gives that directory.
    pub homes: &'static [Spot],
    /// How its directory shows where a log should be.
    pub expects: &'static [Expected],
    /// Files that leave open whether their directory ever had a log, and what to say if it has none.
    pub may_be_lost: Option<(&'static [&'static str], &'static str)>,
    /// A log in this format is its own, whatever lies around it.
    pub sole_format: Option<Format>,
    /// A log in this format is checked and repaired as its own, unless another server claims it.
    pub usual_format: Option<Format>,
    /// Whether its log can have any name, because the contents say whose it is.
    pub is_named_in_log: bool,
    /// How much free space it reserves in its log on purpose.
    pub reserved_bytes: u64,
    /// How many seconds it waits for its file lock before giving up; `None` if it waits indefinitely.
    pub lock_wait_s: Option<u32>,
}

/// A server's other files.
pub struct FileFacts {
    /// Its log and the other names in its data directory that hold Raft state. Empty if any file may.
    pub raft_state: &'static [&'static str],
    /// The folders in its data directory in which other programs run.
    pub task_folders: &'static [&'static str],
    /// The database, in the data directory, that the reader of its log also reads.
    pub state_database: Option<&'static str>,
    /// The file that holds every acknowledged write, so that a sole voter needs no log.
    pub state_file: Option<StateFile>,
    /// A database that raftlog does not read, and that never lies there without the log: its format,
    /// its name, and the name of the log.
    pub data_beside_log: Option<(Format, &'static str, &'static str)>,
    /// The names of its BoltDB files, if one has the entries and another one term and vote.
    pub two_files: Option<[&'static str; 2]>,
    /// Whether a file beside its log shows that the node is the sole voter, if the log cannot.
    pub is_alone: Option<Look<bool>>,
    /// Other files that it opens for writing when it starts, from the folder above that of the log on.
    pub written_at_start: &'static [&'static str],
    /// A folder beside the log of each group, whose files it reads when it starts.
    pub read_beside_each_log: Option<&'static str>,
    /// What a check of its usual log also covers, from the folder above the log on.
    pub checked_with_log: &'static [&'static str],
    /// The names that its folder of snapshots may have, if that is not `snapshots`.
    pub snapshot_folders: &'static [&'static str],
    /// How it handles `peers.json`; `None` if it does not look for one.
    pub peers: Option<PeersFile>,
    /// The folder with that file, if it is not that of the log.
    pub peers_folder: Option<&'static str>,
    /// A part of the name under which it keeps the log that it has replaced, and what that file is.
    pub replaced_log: Option<(&'static str, &'static str)>,
    /// The JSON array in which it exports its data: keys that it has, and what the file is.
    pub export: Option<(&'static [&'static str], &'static str)>,
    /// The checks of the files beside its log. They run whenever the log is opened.
    pub checks: &'static [Check],
    /// The finding for a log in which the node has noted that its cluster removed it.
    pub removal: Option<fn(&Log) -> Option<Finding>>,
    /// Looks for a value that has changed where no checksum covers it: in its state file, or in an
    /// entry that it applies when it starts.
    pub changed_values: Option<ValueCheck>,
    /// Whether all its data outside the log has checksums that raftlog verifies.
    pub has_checked_state: bool,
    /// The names in its data directory without which it cannot use even a complete log.
    pub always_needed: &'static [&'static str],
    /// What its log needs, if a flag can put the log in another place than the first of `raft_state`.
    pub state_elsewhere: Option<&'static str>,
    /// A file beside its log with a copy of its state that it never reads, and what that file is.
    pub state_copy: Option<(&'static str, &'static str)>,
}

/// What decides a server's start besides the log.
pub struct StartupFacts {
    /// With less free space on its disk, it may not start.
    pub needs_free_bytes: u64,
    /// Until when its files let it start, in seconds since 1970.
    pub valid_until: Option<Look<Option<u64>>>,
    /// Why it may not start after that.
    pub when_expired: &'static str,
    /// What it does with a store in which nothing was ever written.
    pub when_empty: &'static str,
    /// What raftlog does not read although it may decide the start. Empty only if real servers show that a
    /// sound directory starts.
    pub unread: &'static [&'static str],
    /// Files beside its folder `raft` that raftlog does not read, and that may decide the start if
    /// they are there. Each comes with what it is.
    pub unread_files: &'static [(&'static str, &'static str)],
    /// What raftlog does not read, and what tests against real servers show not to matter.
    pub harmless: &'static [&'static str],
}

/// How a server names its members.
pub struct MemberFacts {
    /// Who votes, according to the files in a data directory whose log cannot be read.
    pub voters_in_state: fn(&dyn Fs, &Path) -> Voters,
    /// The file `node-id`, if that gives it its id.
    pub id_file: Option<IdFile>,
    /// Where the id in a [`Claim`](super::questions::Claim) comes from.
    pub id_source: &'static str,
    /// Its log lies in a folder that is named with this prefix and the port with which its id ends.
    pub port_folder: Option<&'static str>,
    /// Whether numeric ids are written in decimal, where the log does not show it.
    pub has_decimal_ids: bool,
    /// Whether it writes the ids in votes in hexadecimal, as in its memberships.
    pub has_hex_votes: bool,
    /// Whether a node has another id in each of its many groups, each with its own voters. The
    /// address of a member then names its node.
    pub has_regions: bool,
    /// Whether the leader adds every server that it meets in its gossip, including one that has left.
    pub joins_by_gossip: bool,
    /// Whether each node that joins writes its own entry 1, which is never replicated.
    pub writes_own_first_entry: bool,
}

/// A server's entries, and which releases understand them.
pub struct EntryFacts {
    /// Reads its commands.
    pub decoder: Option<&'static Decoder>,
    /// A field that only its requests have, as msgpack encodes the name.
    pub request_field: Option<&'static [u8]>,
    /// Checks a request, given its type byte and its body. `None` if raftlog does not know which
    /// entries the server writes.
    pub(super) request_flaw: Option<RequestCheck>,
    /// Whether it encrypts the data of its entries, memberships included.
    pub encrypts_entries: bool,
    /// Whether a leader acknowledges a write only when its state file has that write.
    pub saves_before_reply: bool,
    /// The types of request that its older releases do not know, and the release that brought them.
    pub request_types: &'static [(RangeInclusive<u64>, Release)],
    /// The states of a data directory that keep some releases from starting.
    pub refuses: &'static [Refusal],
}

/// How operators save and recover a server.
pub struct OperationFacts {
    /// How its cluster gets a lost quorum back.
    pub recovers: Recovers,
    /// If only a voter can be the node to keep: why, and what to do without one.
    pub without_voter: Option<&'static str>,
    /// What [`Questions::check_cluster`](super::Questions::check_cluster) compares besides the logs.
    pub compared_state: Option<&'static str>,
    /// `None` unless tests against real servers have rewound its nodes to an earlier entry.
    pub undo: Option<&'static Undo>,
    /// `None` unless raftlog can read its state without it.
    pub state_machine: Option<&'static StateMachine>,
    /// `None` unless raftlog can list what is in its state.
    pub keys: Option<&'static super::keys::KeyReader>,
    /// Its own way to give a node another address, if raftlog has no steps for that.
    pub new_address: Option<&'static str>,
    /// What replaces that way for a node that another program manages.
    pub new_address_of_node: Option<fn(&Recognised) -> Option<String>>,
    /// How its own tools make a cluster of a store without its log.
    pub cluster_from_store: Option<StepsForStore>,
    /// The command that shows what fills the file `state.bin` of a snapshot.
    pub state_viewer: Option<&'static str>,
    /// What a node needs after its start, as a sentence.
    pub after_start: Option<&'static str>,
    /// See [`Owner::step_after_going_back`].
    pub after_going_back: Option<&'static str>,
    /// The command that saves the state of a running server into a file that raftlog can verify. The
    /// name of the file follows it.
    pub snapshot_command: Option<&'static str>,
    /// How else its data is saved while it runs. It continues a sentence.
    pub export_while_running: Option<&'static str>,
    /// The file that the snapshot command writes.
    pub saved: Option<Saved>,
}

impl OperationFacts {
    /// Whether its jobs or keys can be printed in a form that it takes back.
    pub fn is_exported(&self) -> bool {
        self.state_machine.is_some() || self.keys.is_some_and(|it| it.restore.is_some())
    }
}

/// The file in which a server saves its state for an operator.
#[derive(Clone, Copy)]
pub struct Saved {
    pub form: SavedForm,
    /// The command that restores it. The name of the file follows it.
    pub restore: &'static str,
    /// The flag of that command for the new data directory, if it makes one.
    pub directory_flag: Option<&'static str>,
}

/// All that a [`Saved`] file shows of its server.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SavedForm {
    /// An archive with a snapshot of hashicorp/raft.
    Plain,
    /// The same, with checksums that only the keys of its cluster can verify.
    Sealed,
    /// A BoltDB file.
    Database,
}

impl SavedForm {
    /// The servers that write it.
    pub fn servers(self) -> Vec<Owner> {
        super::listed(|facts| facts.operation.saved.is_some_and(|saved| saved.form == self))
    }
}

/// A path of a log: its last names, in which `*` stands for any one name.
#[derive(Clone, Copy)]
pub struct Spot {
    /// `None` for any format: a log that was converted by mistake may be there.
    pub format: Option<Format>,
    pub path: &'static str,
}

/// The path of a log, from a directory that has certain names.
pub struct Expected {
    /// The name of that directory, if it matters.
    pub dir: Option<&'static str>,
    /// It has one of these names or relative paths for each list.
    pub has: &'static [&'static [&'static str]],
    pub log: &'static str,
    /// What the files in a directory with these names show.
    pub evidence: fn(&dyn Fs, &Path) -> Evidence,
}

impl Expected {
    /// Whether it applies to a directory that is called `name`, and that `has` some names.
    pub fn fits(&self, name: &str, has: &dyn Fn(&str) -> bool) -> bool {
        self.dir.is_none_or(|dir| dir == name)
            && self.has.iter().all(|names| names.iter().any(|name| has(name)))
    }
}

/// A BoltDB file with a server's state, beside the folder of its log.
#[derive(Clone, Copy)]
pub struct StateFile {
    pub name: &'static str,
    /// By these a copy is recognised under any name.
    pub buckets: &'static [&'static [u8]],
    /// The log, from the folder of this file on.
    pub log: &'static str,
    /// What the file is.
    pub words: &'static str,
    /// Its format in the result of a check.
    pub format: &'static str,
    /// What stays unchecked if the server starts on this file alone.
    pub unchecked_alone: &'static str,
    /// For a finding about this file with which the server may still start: what it may then lack, as
    /// a sentence.
    pub lacks_after_start: fn(&Finding) -> Option<&'static str>,
}

/// What a server asks of its file `node-id`.
#[derive(Clone, Copy)]
pub struct IdFile {
    pub needs_uuid: bool,
    /// Whether `node_id` in its configuration takes the place of the file.
    pub can_be_configured: bool,
}

/// How a cluster that has lost its quorum starts again from one node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Recovers {
    /// raftlog does not know.
    Unknown,
    /// By the steps of [`Questions::recovery`](super::Questions::recovery).
    BySteps,
    /// In this way of its own, for which raftlog has no steps.
    OwnWay(&'static str),
}

/// What is wrong with a file beside a log. The commands are there if the log could be opened.
pub type Check = fn(&dyn Fs, &Recognised, Option<Commands<'_>>) -> Option<Finding>;

/// Reads a log and the state beside it. The last argument is told the bytes of payload so far, and can stop it.
pub type ValueCheck = fn(
    &dyn Store,
    &Log,
    &Snapshots,
    &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<Option<Finding>, StoreError>;

/// Reads one fact from the files of a node.
pub type Look<T> = fn(&dyn Fs, &Recognised) -> T;

impl Facts {
    /// The facts of a server of which nothing is known.
    pub(crate) const NONE: Facts = Facts {
        id: "",
        name: "",
        source: "",
        is_known: true,
        position_in_lists: None,
        process: None,
        fork_of: None,
        log: LogFacts {
            stores: &[],
            why_not_other_formats: "",
            takes_wal_placeholder: false,
            not_fastlog: None,
            with_two_logs: "",
            beside_other: &[],
            opens: &[],
            kept_copies: &[],
            homes: &[],
            expects: &[],
            may_be_lost: None,
            sole_format: None,
            usual_format: None,
            is_named_in_log: false,
            reserved_bytes: 0,
            lock_wait_s: None,
        },
        files: FileFacts {
            raft_state: &[],
            task_folders: &[],
            state_database: None,
            state_file: None,
            data_beside_log: None,
            two_files: None,
            is_alone: None,
            written_at_start: &[],
            read_beside_each_log: None,
            checked_with_log: &[],
            snapshot_folders: &[],
            peers: None,
            peers_folder: None,
            replaced_log: None,
            export: None,
            checks: &[],
            removal: None,
            changed_values: None,
            has_checked_state: false,
            always_needed: &[],
            state_elsewhere: None,
            state_copy: None,
        },
        startup: StartupFacts {
            needs_free_bytes: 1 << 20,
            valid_until: None,
            when_expired: "",
            when_empty: "it bootstraps a new cluster, or waits for a leader",
            unread: &["whether the server starts: this was never tested against the real server"],
            unread_files: &[],
            harmless: &[],
        },
        members: MemberFacts {
            voters_in_state: |_, _| Voters::Unknown,
            id_file: None,
            id_source: "the node-id file",
            port_folder: None,
            has_decimal_ids: false,
            has_hex_votes: false,
            has_regions: false,
            joins_by_gossip: false,
            writes_own_first_entry: false,
        },
        entries: EntryFacts {
            decoder: None,
            request_field: None,
            request_flaw: None,
            encrypts_entries: false,
            saves_before_reply: false,
            request_types: &[],
            refuses: &[],
        },
        operation: OperationFacts {
            recovers: Recovers::Unknown,
            without_voter: None,
            compared_state: None,
            undo: None,
            state_machine: None,
            keys: None,
            new_address: None,
            new_address_of_node: None,
            cluster_from_store: None,
            state_viewer: None,
            after_start: None,
            after_going_back: None,
            snapshot_command: None,
            export_while_running: None,
            saved: None,
        },
        space: SpaceFacts {
            database: None,
            shrink: &[],
            drop_history: &[],
            unfinished: None,
            retention: None,
        },
    };

    /// How it opens a log of `format`; `None` if no release does.
    pub fn store(&self, format: Format) -> Option<&'static LogStore> {
        self.log.stores.iter().find(|store| store.format == format)
    }

    /// Whether it opens a log of this format under the name that `store` has.
    pub fn opens(&self, format: Format, store: &Path) -> bool {
        Spot::any_is(self.log.opens, format, store) && !self.keeps_copy(format, store)
    }

    pub(crate) fn keeps_copy(&self, format: Format, copy: &Path) -> bool {
        Spot::any_is(self.log.kept_copies, format, copy)
    }

    /// The data directory that the path of a store implies.
    pub fn data_dir(&self, format: Format, store: &Path) -> Option<PathBuf> {
        self.log.homes.iter().find_map(|home| home.above(format, store)).map(Path::to_owned)
    }

    /// Whether a check of `store` also covers `path`, a file outside the store.
    pub(crate) fn check_also_covers(&self, format: Format, store: &Path, path: &Path) -> bool {
        let is_usual = self.log.stores.first().is_some_and(|usual| usual.format == format);
        let is_beside = |pattern: &&str| match pattern.split_once("/*.") {
            Some((dir, end)) => {
                path.parent() == Some(&store.with_file_name(dir))
                    && path.extension().is_some_and(|own| own == end)
            }
            None => path == store.with_file_name(pattern),
        };
        is_usual && self.opens(format, store) && self.files.checked_with_log.iter().any(is_beside)
            || self.stable_file(format, store).is_some_and(|stable| stable == path)
    }

    /// The file with its term and vote, if that is not the log.
    pub(crate) fn stable_file(&self, format: Format, store: &Path) -> Option<PathBuf> {
        let [entries, stable] = self.files.two_files?;
        (format == Format::BoltDb && store.ends_with(entries)).then(|| store.with_file_name(stable))
    }

    /// The file that gives it its id, if it has one.
    pub fn id_path(&self, store: &Path) -> Option<PathBuf> {
        self.members.id_file.and(Some(store.parent()?.with_file_name("node-id")))
    }

    /// The port in the name of the folder of `file`. See `port_folder`.
    pub fn port_of(&self, file: &Path) -> Option<u16> {
        let folder = std::path::absolute(raftlog_vfs::parent_of(file)).ok()?;
        let port = folder.file_name()?.to_str()?.strip_prefix(self.members.port_folder?)?;
        port.parse().ok().filter(|port| *port >= 1024)
    }

    /// The folder with its snapshots, if that is not `snapshots` beside the log.
    pub(crate) fn snapshot_dir(&self, fs: &dyn Fs, store: &Path) -> Option<PathBuf> {
        let mut folders = self.files.snapshot_folders.iter().map(|name| store.with_file_name(name));
        let used = folders.clone().find(|dir| fs.list(dir).is_ok_and(|names| !names.is_empty()));
        used.or_else(|| folders.find(|dir| fs.metadata(dir).is_ok()))
    }

    /// The folder in which it looks for `peers.json`.
    pub fn peers_dir(&self, store: &Path) -> PathBuf {
        let beside = || store.parent().unwrap_or(store).to_owned();
        self.files.peers_folder.map_or_else(beside, |folder| store.with_file_name(folder))
    }

    /// When it opens a log of this format, if one in another format lies beside it.
    pub(crate) fn opens_beside_other(&self, format: Format) -> &'static str {
        match self.log.beside_other.iter().find(|(own, _)| *own == format) {
            Some((_, words)) => words,
            None if format == Format::RaftWal => "only opened when raft.db is missing",
            None => self.log.with_two_logs,
        }
    }

    /// The reason for refusing to convert its log to a `format` that only the server opens from which
    /// it was forked. Operators may expect the same formats of both.
    pub fn missing_backend(&self, format: Format) -> Option<String> {
        let is_missing = self.fork_of?.store(format).is_some() && self.store(format).is_none();
        is_missing.then(|| {
            format!(
                "this log belongs to {}, which has no backend for {format}: no server would open the \
                 target",
                self.name
            )
        })
    }

    /// The releases that `trouble` keeps from starting; `None` if no such release is known.
    pub fn refusal(&self, trouble: Trouble) -> Option<&'static Refusal> {
        self.entries.refuses.iter().find(|refusal| refusal.trouble == trouble)
    }

    /// A range of its releases, as in "Vault before 1.16", or only its name if the range has all.
    pub fn in_words(&self, releases: Releases) -> String {
        match releases {
            Releases::All => self.name.to_owned(),
            some => format!("{} {some}", self.name),
        }
    }

    /// Whether every release reads append times of this form; `None` if that is not known, or if it
    /// stores no append times.
    pub fn reads_times(&self, form: TimeForm) -> Option<bool> {
        (self.is_known && self.files.peers.is_some())
            .then(|| self.refusal(Trouble::Times(form)).is_none())
    }

    /// The release that introduced this type of request. `None` if every known release has it, or if
    /// raftlog does not know when it was introduced.
    pub fn first_release_knowing(&self, number: u64) -> Option<Release> {
        let mut types = self.entries.request_types.iter();
        types.find(|(numbers, _)| numbers.contains(&number)).map(|(_, release)| *release)
    }

    /// Whether it is known to keep its log and its `peers.json` in a folder `raft`.
    pub fn uses_raft_folder(&self) -> bool {
        self.is_known && self.files.peers.is_some() && self.files.peers_folder.is_none()
    }
}

impl Spot {
    pub const fn of(format: Format, path: &'static str) -> Spot {
        Spot { format: Some(format), path }
    }

    pub const fn any(path: &'static str) -> Spot {
        Spot { format: None, path }
    }

    fn any_is(spots: &[Spot], format: Format, store: &Path) -> bool {
        spots.iter().any(|spot| spot.above(format, store).is_some())
    }

    /// What is left of `store` without the names of this spot, if it ends with them.
    fn above(self, format: Format, store: &Path) -> Option<&Path> {
        let store = self.format.is_none_or(|own| own == format).then_some(store)?;
        let mut names = self.path.rsplit('/').filter(|name| !name.is_empty());
        names.try_fold(store, |path, name| {
            path.parent().filter(|_| name == "*" || path.ends_with(name))
        })
    }
}

/// Returns sentences, or `None` unless the file is an intact store of this server.
type StepsForStore = fn(&dyn Fs, &Path) -> Option<Vec<String>>;
