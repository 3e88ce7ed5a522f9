//! The five questions that raftlog asks a server, and the shapes of the answers.

use std::path::{Path, PathBuf};

use raftlog_model::remedy::{Obstacle, ProcedureStep, Remedy, Word};
use raftlog_model::{Code, Finding, Findings, IndexRange, LogId, LogIndex, LogState, Server, Term};
use raftlog_vfs::Fs;

use crate::api::{StateMark, Store};
use crate::formats::raft_wal::losses::LostTail;
use crate::servers::beside::read;
use crate::servers::content::is_leftover;
use crate::servers::snapshots::{META, Snapshots, read_meta, vault};
use crate::servers::{Commands, Facts, Log, Owner, Recognised, Site};
use crate::target::wal_placeholder;

pub(crate) use crate::servers::owner::evidence::Evidence;

/// What a server's [`Facts`] cannot say. The defaults claim nothing.
pub trait Questions: Sync {
    fn facts(&self) -> &'static Facts;

    /// Is this mine?
    fn recognise(&self, _observed: Observation<'_>) -> Option<Claim> {
        None
    }

    /// Will it start, and with all its data?
    fn start(&self, node: &Checkup<'_>) -> Outlook {
        node.outlook(|_| Effect::Unknown)
    }

    /// What mends this? `None` if the general remedy does.
    fn remedy(&self, _problem: &Problem<'_>) -> Option<Remedy> {
        None
    }

    /// Do these nodes fit together? Raft's own rules are checked already.
    fn check_cluster(&self, _nodes: &Peers<'_>) -> Vec<Objection> {
        Vec::new()
    }

    /// How is the cluster recovered? It is asked only if the facts say
    /// [`BySteps`](super::Recovers::BySteps). The default is a `peers.json`. `None` if the steps need
    /// [`Kept::members`], which are not known.
    fn recovery(&self, kept: &Kept<'_>) -> Option<RecoverySteps> {
        RecoverySteps::by_peers_json(self.facts(), kept)
    }
}

/// What a server may recognise as its own.
#[derive(Clone, Copy)]
pub enum Observation<'c> {
    /// A store, by the files around it.
    Directory(Site<'c>),
    /// A store whose files suggest this other server, by its commands too.
    Contents(Site<'c>, Owner, Commands<'c>),
    /// The commands of a log, wherever it lies.
    Commands(Commands<'c>),
    /// The stable keys of a log. They survive a conversion.
    Keys(&'c LogState),
    /// A log beside another, as a copy that it was making and will delete.
    HalfCopy(&'c dyn Fs, &'c Path),
    /// A file, as its log in a format that raftlog does not read. The evidence names that format.
    UnreadLog(&'c dyn Fs, &'c Path),
    /// A path without a log. The claim has the finding.
    MissingLog(&'c Path),
    /// A directory without any log. The claim has what remains there.
    Remains(&'c dyn Fs, &'c Path),
}

/// Why something is a server's.
#[derive(Clone, Debug, Default)]
pub struct Claim {
    /// In one line.
    pub evidence: &'static str,
    /// The id of the node, if a file records it.
    pub node: Option<String>,
    /// Its address, if a file records it.
    pub address: Option<String>,
    /// Whether the claim of any other server comes first.
    pub is_weak: bool,
    pub finding: Option<Finding>,
    pub remains: Option<Remains>,
}

impl Claim {
    pub(crate) fn by(evidence: &'static str) -> Claim {
        Claim { evidence, ..Claim::default() }
    }

    pub(crate) fn weakly(evidence: &'static str) -> Claim {
        Claim { is_weak: true, ..Claim::by(evidence) }
    }

    pub(crate) fn of_node(evidence: &'static str, node: Option<String>) -> Claim {
        Claim { node, ..Claim::by(evidence) }
    }
}

/// A node whose log is gone, but not its state.
#[derive(Clone, Debug)]
pub struct Remains {
    /// Why the server does not start with its data.
    pub reason: &'static str,
    pub remedy: Remedy,
    /// Where else the log may be, and what to do if it is not there. `None` if the state is damaged.
    pub search: Option<(&'static str, Vec<ProcedureStep>)>,
}

/// What a finding does to the next start, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Effect {
    /// The server starts with all its data.
    Harmless,
    /// It starts. The last write is incomplete, which after a crash costs nothing.
    Torn,
    /// It starts with all its data, but may refuse requests, or fail later.
    Limited,
    /// raftlog does not know.
    Unknown,
    /// It starts, but without some of its entries.
    Loses,
    /// It either does not start, or does not serve all its data.
    Fails,
    /// It does not start.
    Refuses,
}

/// A node whose start is in question.
pub struct Checkup<'c> {
    pub description: &'c Recognised,
    /// The errors and warnings.
    pub cases: Vec<Case<'c>>,
    /// These and all others.
    pub findings: &'c Findings,
    /// Where the node's files are, if its log could be read.
    pub fs: Option<&'c dyn Fs>,
}

/// A finding, with what else decides its effect.
#[derive(Clone, Copy)]
pub struct Case<'c> {
    pub finding: &'c Finding,
    /// Whether the node has a snapshot from which it can start.
    pub has_snapshot: bool,
    /// Whether a part of the log is unreadable.
    pub is_log_damaged: bool,
    /// Whether the log was read, and has no entry.
    pub is_log_empty: bool,
    /// Whether entries are missing that no snapshot covers.
    pub lacks_entries: bool,
    /// Whether the node is known to be the sole voter.
    pub is_only_voter: bool,
    /// Whether it is about an entry that the server applies again when it starts.
    pub is_replayed: bool,
    /// Whether it is about entries that the snapshot holds, and all later ones are there.
    pub is_covered: bool,
    /// Whether the log has readable entries before the one that it is about.
    pub follows_entries: bool,
    /// Whether the log has entries, and ends before its snapshot.
    pub ends_before_snapshot: bool,
    /// Whether it is about an entry after the last readable one.
    pub is_at_end: bool,
    /// The last entry in the log or its snapshot, if the log was read.
    pub last: Option<LogIndex>,
}

/// What speaks against a start. With nothing but harmless effects, the answer is yes.
pub struct Outlook {
    /// One for each of [`Checkup::cases`].
    pub effects: Vec<Effect>,
    /// Why it may lack data although it starts.
    pub unprovable: Option<&'static str>,
    /// What else raftlog has not checked in this directory, although it may decide the start.
    pub unread: Option<&'static str>,
}

impl Checkup<'_> {
    /// The outlook if each finding has its `effect`. Every answer must be one that `tests/drills` has
    /// seen on the real server, or cite its source; everything else is [`Effect::Unknown`].
    pub(crate) fn outlook(&self, effect: impl Fn(Case<'_>) -> Effect) -> Outlook {
        let effect = |case: &Case<'_>| {
            let own =
                self.description.effect_of_format(case.finding).unwrap_or_else(|| effect(*case));
            // A server that would create a missing file may fail to do that through a link.
            if self.is_broken_link(case.finding) { own.max(Effect::Unknown) } else { own }
        };
        let effects = self.cases.iter().map(effect).collect();
        Outlook { effects, unprovable: None, unread: None }
    }

    fn is_broken_link(&self, finding: &Finding) -> bool {
        let (Some(fs), Some(path)) = (self.fs, finding.file()) else { return false };
        fs.read_link(path).is_ok()
            && fs.metadata(path).is_err()
            && !wal_placeholder::is_at(fs, path)
    }
}

impl<'c> Case<'c> {
    /// A finding about a node that is otherwise sound.
    pub fn new(finding: &'c Finding) -> Case<'c> {
        let (has_snapshot, is_log_damaged, lacks_entries, is_only_voter) = Default::default();
        let (is_replayed, is_covered) = Default::default();
        Case {
            finding,
            has_snapshot,
            is_log_damaged,
            lacks_entries,
            is_only_voter,
            is_replayed,
            is_covered,
            follows_entries: false,
            ends_before_snapshot: false,
            is_at_end: false,
            is_log_empty: false,
            last: None,
        }
    }

    /// A finding about `log`.
    pub fn in_log(finding: &'c Finding, log: &Log) -> Case<'c> {
        let snapshot = log.state.snapshot.as_ref().map(|snapshot| snapshot.index);
        let has_snapshot = snapshot.is_some();
        let last = log.last.map(|last| last.index);
        let is_continued = log.gaps().is_empty() && last >= snapshot && last > finding.index;
        Case {
            last: Some(log.recency().unwrap_or_default().1),
            follows_entries: log.first.is_some_and(|first| Some(first.index) < finding.index),
            ends_before_snapshot: last.is_some() && last < snapshot,
            is_at_end: finding.index > last,
            is_replayed: finding.index > snapshot,
            is_covered: finding.index.is_some() && finding.index <= snapshot && is_continued,
            finding,
            has_snapshot,
            is_log_damaged: log.is_damaged,
            is_log_empty: log.last.is_none(),
            lacks_entries: !log.gaps().is_empty() || log.is_damaged && !has_snapshot,
            is_only_voter: log.is_only_voter() == Some(true),
        }
    }

    /// Whether it is about a snapshot whose name, TERM-INDEX-TIME, reaches beyond all that can be read.
    pub(super) fn is_snapshot_ahead(self) -> bool {
        self.snapshot_index().zip(self.last).is_some_and(|(index, last)| index > last.0)
    }

    /// Whether it is about a broken snapshot that has the entries which are missing at `gap`.
    #[doc(hidden)]
    pub fn is_cause_of(self, gap: &Finding) -> bool {
        let last_missing = gap.index.and_then(LogIndex::previous);
        let reaches =
            self.snapshot_index().zip(last_missing).is_some_and(|(index, last)| index >= last.0);
        // A broken state file does not count as a snapshot, so every entry that it has applied is missed.
        let is_state = self.file_name() == vault::STATE && !self.has_snapshot;
        self.code() == (Code::BROKEN_SNAPSHOT, true)
            && matches!(gap.code, Code::HOLE | Code::GAP_AFTER_SNAPSHOT)
            && (reaches || is_state)
    }

    /// The index in the name of the snapshot that it is about.
    fn snapshot_index(self) -> Option<u64> {
        let index_in = |dir: &Path| {
            let name = dir.file_name()?.to_str()?;
            let parts = name.split('-').map(|part| part.parse::<u64>().ok());
            let [_, index, _] = parts.collect::<Option<Vec<_>>>()?[..] else { return None };
            Some(index)
        };
        let index =
            self.finding.file().and_then(|file| file.ancestors().take(2).find_map(index_in));
        index.filter(|_| self.is_below("snapshots"))
    }

    /// The same for the folder of an unfinished snapshot, by the `meta.json` that is written first.
    pub fn is_unfinished_snapshot_ahead(self, fs: &dyn Fs) -> bool {
        let bytes = self.finding.file().and_then(|folder| read(fs, &folder.join(META)));
        let meta = bytes.and_then(|bytes| read_meta(&bytes).ok());
        meta.zip(self.last).is_some_and(|(meta, last)| meta.index > last)
    }

    /// How a log of raft-wal has lost all its entries, if that is the finding.
    pub(super) fn lost_tail(self) -> Option<LostTail> {
        LostTail::of(self.finding).filter(|_| self.is_log_empty)
    }

    /// Its code, and whether it is an error.
    pub(super) fn code(self) -> (Code, bool) {
        (self.finding.code, self.finding.is_error())
    }

    /// The name of the file that it is about.
    pub(super) fn file_name(self) -> &'c str {
        let name = self.finding.file().and_then(Path::file_name);
        name.and_then(|name| name.to_str()).unwrap_or_default()
    }

    pub(super) fn is_below(self, folder: &str) -> bool {
        let is_folder = |dir: &Path| dir.ends_with(folder);
        let Some(file) = self.finding.file() else { return false };
        // The operator has chosen the names above `raft`.
        file.ancestors().take(3).take_while(|dir| !dir.ends_with("raft")).any(is_folder)
    }

    /// For a finding of which the server knows nothing else: a file that a run has left behind does
    /// no harm.
    pub(super) fn effect_of_leftover(self) -> Effect {
        let is_leftover = self.finding.file().is_some_and(is_leftover);
        match self.code() {
            (Code::STRAY_FILES, false) if is_leftover || self.is_unneeded() => Effect::Harmless,
            _ => Effect::Unknown,
        }
    }

    /// Whether the file was found to hold nothing that the node lacks.
    fn is_unneeded(self) -> bool {
        matches!(self.finding.remedy(), Some(Remedy::MoveAway(Obstacle::Unneeded, _)))
    }

    /// Whether the server finds no log, and so begins an empty one.
    pub(super) fn is_log_gone(self) -> bool {
        use Remedy::{KeepAndRejoin, MoveAway, Start};
        matches!(
            self.finding.remedy(),
            Some(KeepAndRejoin { .. } | Start(_) | MoveAway(Obstacle::EmptyLog, _))
        )
    }
}

/// Something that must be fixed, and the remedy for any server.
pub struct Problem<'p> {
    pub description: &'p Recognised,
    pub need: Need<'p>,
    pub general: Remedy,
}

/// Why a remedy is needed.
#[derive(Clone, Copy)]
pub enum Need<'n> {
    /// The reader has found the general remedy together with its finding.
    Found,
    /// An error that no repair mends has made the log useless. The case says whether the node is the
    /// only voter.
    NewLog(Case<'n>),
    /// A repaired log lacks entries.
    Entries,
    /// The state beside a damaged log reaches further than what can be saved of that log.
    StateIsAhead(&'n dyn Fs),
    /// As `StateIsAhead`, and nothing of the log can be saved.
    OnlyState(&'n dyn Fs),
    /// The node has this address now, and its log has these members.
    Address(&'n Server, &'n [Server]),
    /// Anything else.
    Other,
}

/// The logs that the nodes of a cluster hold of one group.
pub struct Peers<'p> {
    pub nodes: Vec<Peer<'p>>,
    /// Where each pair of logs first differs.
    pub partings: Vec<Parting>,
}

/// One of [`Peers`].
pub struct Peer<'p> {
    /// As the operator named it.
    pub path: &'p str,
    /// Its member id, if that is known.
    pub id: Option<&'p str>,
    pub log: &'p Log,
    /// What was found besides damage.
    pub notes: &'p Findings,
    /// The last entry before the terms of its log fall, if they do.
    pub before_fall: Option<LogId>,
    /// What its state database holds, if that was read.
    pub state: Option<StateMark>,
    /// Whether its own log shows that a value in that database is wrong.
    pub has_changed_value: bool,
    /// Its store and its snapshots, unless it is a summary.
    pub files: Option<(&'p dyn Store, Option<&'p Snapshots>)>,
}

/// Where two logs first differ.
#[derive(Clone, Copy, Debug)]
pub struct Parting {
    /// The position of each node, and the term of its entry.
    pub sides: [(usize, Term); 2],
    /// One index, or more if summaries show no more than that.
    pub within: IndexRange,
    /// Whether the log with the lower term has entries of the higher one later. One leader would
    /// then have begun its term at two indexes.
    pub has_term_later: bool,
}

/// What is wrong with a cluster by the rules of its server.
pub struct Objection {
    pub finding: Finding,
    /// If no node may be started as it is: the paths of those whose logs are to be kept.
    pub keep_only: Option<Vec<String>>,
    /// Whether it explains why the logs differ, in a way that Raft cannot resolve.
    pub explains_conflict: bool,
    /// The paths of nodes that must not lead, although their logs would allow it.
    pub unfit: Vec<String>,
}

impl Objection {
    /// One that changes nothing about who may lead.
    pub fn of(finding: Finding) -> Objection {
        Objection { finding, keep_only: None, explains_conflict: false, unfit: Vec::new() }
    }
}

/// The node from which a cluster is recovered.
pub struct Kept<'k> {
    pub description: &'k Recognised,
    /// What the steps call it.
    pub place: &'k str,
    /// The members from now on, this node first. Empty if its id is not known.
    pub members: &'k [Server],
    /// The stores of the other nodes that stay members.
    pub others: &'k [&'k Recognised],
    /// Whether its state machine has applied entries that its log does not record as committed.
    pub is_state_ahead: bool,
    /// Its last entry, in its log or its snapshot.
    pub last: Option<LogIndex>,
}

/// The steps of a recovery.
pub struct RecoverySteps {
    /// The file to write first.
    pub peers_json: Option<PeersJson>,
    /// The step on the node to keep.
    pub start: String,
    /// The steps between these two.
    pub then: Vec<RecoveryStep>,
    /// The step on the others.
    pub join: String,
    /// Whether the server discards what it does not know to be committed.
    pub drops_uncommitted: bool,
}

/// One step of a recovery: a sentence, and what carries it out.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecoveryStep {
    pub say: String,
    pub means: Means,
}

/// What carries out a step of a recovery.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Means {
    /// A person.
    Person,
    /// This command of another program.
    Command(Vec<Word>),
    /// `recover --write`, which gives these files these texts.
    Write(Vec<(PathBuf, String)>),
    /// `recover --copy-log`, from the first of these directories to the others.
    CopyLog(Vec<PathBuf>),
}

impl RecoveryStep {
    pub fn new(say: impl Into<String>, means: Means) -> RecoveryStep {
        RecoveryStep { say: say.into(), means }
    }
}

/// A `peers.json`.
pub struct PeersJson {
    pub dir: PathBuf,
    /// Whether the server ignores it without a `peers.info`.
    pub needs_info: bool,
    pub members: Vec<Server>,
}

impl RecoverySteps {
    /// The way of hashicorp/raft.
    pub(super) fn by_peers_json(facts: &Facts, kept: &Kept<'_>) -> Option<RecoverySteps> {
        let peers_json = PeersJson {
            dir: facts.peers_dir(&kept.description.store),
            needs_info: facts.files.peers?.needs_info,
            members: Some(kept.members.to_vec()).filter(|members| !members.is_empty())?,
        };
        let (name, place) = (facts.name, kept.place);
        let way = match kept.members.len() {
            1 => RecoverySteps::new(
                format!("start {name} on {place}, alone, and wait until it becomes the leader"),
                "move the data directories of the other nodes aside and start those nodes: they \
                 rejoin and receive all data from the leader",
            ),
            // With this file a node takes all its entries for committed, so a shorter log must not win.
            count => RecoverySteps::new(
                format!(
                    "put the new ids and addresses into the configurations. Start {name} on \
                     {place} and on only {} of the other nodes, and wait for a leader",
                    count / 2
                ),
                "start the remaining nodes. Each needs the same peers.json, or an empty directory",
            ),
        };
        Some(RecoverySteps { peers_json: Some(peers_json), ..way })
    }

    pub(crate) fn new(start: String, join: impl Into<String>) -> RecoverySteps {
        RecoverySteps {
            peers_json: None,
            start,
            then: Vec::new(),
            join: join.into(),
            drops_uncommitted: false,
        }
    }
}
