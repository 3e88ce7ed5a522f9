//! The result of a rewind, and why there may be none.

use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Serialize;

use crate::change::Installation;
use crate::decode::Joiner;
use crate::event::{Meter, Observer, Phase, Stopped};
use crate::inspect::UtcTime;
use crate::model::change::Losses;
use crate::model::remedy::ProcedureStep;
use crate::model::{
    Code, EntryKind, Finding, Findings, IndexRange, IoError, LogIndex, Severity, Term,
};
use crate::node::{Log, Membership, StateEnd, Terms};
use crate::rewind::chunks::JOINED_BYTES_MAX;
use crate::rewind::indexes::after;
use crate::rewind::{BeyondLog, Plan, Purpose, Warning, warnings};
use crate::store::servers::decoders::Headline;
use crate::store::servers::{listed, names};
use crate::store::{OpenError, StoreError};
use crate::vfs::Owner;
use crate::{backup, live};

/// So many of the entries that are left out are listed.
const LISTED_MAX: usize = 1_000;
const DAMAGE_MAX: usize = 5;
const KEYS_MAX: usize = 64;
const WHY_EARLIER: &str = "A rewind needs a snapshot or store from before that entry, because a \
    later one already contains the writes to be undone";

/// The `result` object in the JSON output of `rewind`.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Rewound {
    /// Path of the new data directory; null after a dry run.
    pub out: Option<String>,
    /// The server.
    pub server: &'static str,
    /// The id under which the copy is the only member; null if the members stay.
    pub member: Option<String>,
    /// The entry that is now a no-op; null if the log was cut.
    pub skipped: Option<LogIndex>,
    /// The last entry that was kept.
    pub last_index: LogIndex,
    /// Where the state that the server starts from was taken; null if it starts from nothing.
    pub state_from: Option<String>,
    /// The last entry in that state.
    pub state_index: LogIndex,
    /// The lowest index before which these sources allow a cut.
    pub earliest_index: Option<LogIndex>,
    /// From this index on, they allow a cut before every entry.
    pub every_index_from: Option<LogIndex>,
    /// The entries that are left out; null if there are none.
    pub left_out_range: Option<IndexRange>,
    /// The first 1,000 of them that can be read.
    pub left_out: Vec<LeftOut>,
    /// The entries after the node's log that its state or a base shows; null if there are none. After a
    /// cut they are part of `left_out_range`.
    pub beyond_log: Option<BeyondLog>,
    /// The entries before the cut that are no-ops now: those of the skipped request, or the chunks of a
    /// request that the cut would split. They are the first in `left_out`.
    pub emptied: Vec<LogIndex>,
    /// Why the copy may not be what was wanted.
    pub warnings: Vec<Warning>,
    /// Whether the new files are meant to replace those of the node.
    pub replaces_node: bool,
    /// Whether they must not, because the server may be running: stop it, and rewind again.
    pub needs_stop: bool,
    /// Damage in the log of the node, and what `verify` finds in the new directory.
    #[serde(skip)]
    pub findings: Findings,
    /// How to start the node, and how the data comes back.
    #[serde(skip)]
    pub steps: Vec<ProcedureStep>,
    /// The owner of the node's files, if this process may not give the new directory that owner.
    #[serde(skip)]
    pub missing_owner: Option<Owner>,
    /// The position among `steps` of the `raftlog apply` command. The caller adds its own flags.
    #[serde(skip)]
    #[doc(hidden)]
    pub apply_step: Option<usize>,
    /// The position among `steps` from which they are alternatives to the earlier ones.
    #[serde(skip)]
    #[doc(hidden)]
    pub first_alternative: Option<usize>,
    /// How data comes back from the running copy, if raftlog cannot export it. These end the `steps`.
    #[serde(skip)]
    #[doc(hidden)]
    pub copy_back: Vec<ProcedureStep>,
    /// What the operator must observe when starting the server on the new files, in sentences.
    #[serde(skip)]
    #[doc(hidden)]
    pub conditions: Vec<String>,
    /// Whether the cluster has, or may have, voters other than this node.
    #[serde(skip)]
    #[doc(hidden)]
    pub has_other_voters: bool,
    /// What damage at the end of the node's log may hide.
    #[serde(skip)]
    hidden: Losses,
    #[serde(skip)]
    pub(crate) last_term: Term,
    /// `None` if `last_term` is only an upper bound.
    #[serde(skip)]
    pub(crate) recorded_last_term: Option<Term>,
    #[serde(skip)]
    pub(crate) terms: Terms,
    #[serde(skip)]
    pub(crate) newest_state: Option<StateEnd>,
    /// The memberships in the sources, newest first.
    #[serde(skip)]
    pub(crate) memberships: Vec<Membership>,
    /// The commit index of the log that the node had.
    #[serde(skip)]
    pub(crate) commit: Option<LogIndex>,
    /// Whether the node would form a second cluster beside its other voters.
    #[serde(skip)]
    splits_cluster: bool,
}

/// An entry that is not in the new directory.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct LeftOut {
    /// Its index.
    pub index: LogIndex,
    /// When it was appended, if the log records that.
    pub appended_at: Option<UtcTime>,
    /// Its request, or else its kind.
    pub request: String,
    /// The first 64 keys that it writes or deletes.
    pub keys: Vec<String>,
    /// If it both writes and deletes: those of these keys that it deletes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deleted: Vec<String>,
}

impl Rewound {
    /// What the node lacks if the new files replace its own.
    pub fn losses(&self) -> Losses {
        if self.left_out_range.is_some() { self.hidden.and(Losses::ENTRIES) } else { self.hidden }
    }

    /// Plans to replace the files of `node` with the directory `result`, and reports the result as
    /// the new contents of `node`.
    ///
    /// # Errors
    /// If the node would leave other voters behind. Skipping an entry keeps the members.
    #[doc(hidden)]
    pub fn install_in(
        &mut self,
        node: &Path,
        result: PathBuf,
    ) -> Result<Installation, SecondCluster> {
        if self.splits_cluster {
            return Err(SecondCluster);
        }
        self.replaces_node = true;
        if self.out.is_some() {
            self.out = Some(node.to_string_lossy().into_owned());
        }
        Ok(Installation { losses: self.losses(), ..Installation::of(result) })
    }

    pub(super) fn of(plan: &Plan<'_>, observer: &mut dyn Observer) -> Result<Rewound, Error> {
        let Plan { server, chain, state, last, skipped, .. } = *plan;
        // A member gets later entries from its leader.
        let beyond_log = BeyondLog::of(chain).filter(|_| plan.purpose != Purpose::Member);
        let end = beyond_log.as_ref().map_or(chain.node.last(), |it| it.entries.last());
        let cut_off = after(last, end);
        let range = skipped.map(IndexRange::single).or(cut_off);
        let (mut meter, mut left_out) =
            (Meter::start(Phase::Reading, None, None, observer)?, Vec::new());
        let (mut joiner, read) =
            (Joiner::new(JOINED_BYTES_MAX), |index| chain.entry(index).ok()?);
        let emptied = plan.emptied.iter().filter_map(|index| chain.entry(*index).transpose());
        for entry in emptied.chain(chain.entries(cut_off)).take(LISTED_MAX) {
            let entry = entry?;
            meter.entry(entry.payload_bytes().len() as u64, observer)?;
            let decoder = server.entries.decoder.filter(|_| entry.kind == EntryKind::Command);
            let by_kind =
                || Headline { request: entry.kind.as_str().to_owned(), ..Headline::default() };
            let Headline { request, mut keys, mut deleted } =
                decoder.and_then(|it| joiner.headline(&entry, it, &read)).unwrap_or_else(by_kind);
            keys.truncate(KEYS_MAX);
            deleted.truncate(KEYS_MAX);
            let appended_at = entry.extra.appended_at.instant().and_then(UtcTime::of);
            left_out.push(LeftOut { index: entry.index, appended_at, request, keys, deleted });
        }
        meter.finish(observer)?;
        // Only a copy that reaches the end of the log can lack what the damage has taken.
        let severity = if last == chain.node.last() { Severity::Warning } else { Severity::Info };
        let inherited = |finding: &Finding| {
            let mut finding = finding.clone();
            (finding.severity, finding.advice) = (severity, None);
            finding
        };
        let restored = chain.restored.iter().take(DAMAGE_MAX).map(|link| {
            let found = format!(
                "the node has a damaged copy of {}; an intact copy is taken from {}",
                link.range.words(),
                link.input.name.display()
            );
            let finding = Finding::note(Code::UNDECODABLE, found).as_severity(Severity::Info);
            finding.at_index(link.range.first())
        });
        let zeroed = chain.links.iter().flat_map(|link| {
            let replayed = after(state.index, last).and_then(|it| it.intersection(link.range));
            let is_replayed = move |it: &&Finding| {
                replayed.zip(it.index).is_some_and(|(all, at)| all.contains(at))
            };
            link.input.flawed.zeroed.iter().filter(is_replayed)
        });
        let zeroed = zeroed.take(DAMAGE_MAX).map(|it| it.clone().as_severity(Severity::Warning));
        let damage = chain.node.damage.iter().take(DAMAGE_MAX).map(inherited);
        Ok(Rewound {
            out: None,
            server: server.id,
            member: None,
            skipped,
            last_index: last,
            state_from: state
                .files
                .as_ref()
                .map(|files| files.source.to_string_lossy().into_owned()),
            state_index: state.files.as_ref().map_or(LogIndex(0), |_| state.index),
            earliest_index: chain.earliest(),
            every_index_from: chain.every_index_from(),
            left_out_range: range,
            left_out,
            emptied: plan.emptied.clone(),
            warnings: warnings::of(plan, beyond_log.as_ref()),
            beyond_log,
            replaces_node: plan.replaces_node(),
            needs_stop: false,
            findings: damage.chain(zeroed).chain(restored).collect(),
            steps: Vec::new(),
            missing_owner: None,
            apply_step: None,
            first_alternative: None,
            copy_back: super::procedures::copy_back(plan),
            conditions: Vec::new(),
            has_other_voters: plan.has_other_voters(),
            last_term: plan.last_term()?,
            recorded_last_term: plan.recorded_last_term()?,
            terms: plan.terms(),
            newest_state: plan.newest_state(),
            memberships: chain.log_with_members().map(Log::memberships).unwrap_or_default(),
            commit: chain.node.summary().and_then(|log| log.state.hard.commit),
            splits_cluster: plan.has_other_voters()
                && !plan.keeps_members()
                && plan.purpose != Purpose::Recovery,
            hidden: match chain.node.damage.iter().any(|it| it.code == Code::OLDER_COMMIT) {
                true => Losses::ALL,
                // A base from another history lacks writes of this node.
                false if plan.may_lack_end() || plan.unproven_base().is_some() => Losses::ENTRIES,
                false => Losses::NONE,
            },
        })
    }
}

/// Why the result must not replace its node.
#[derive(Debug, thiserror::Error)]
#[error(
    "the cluster has or may have other voters, and the rewound node would form a second, \
     single-node cluster"
)]
#[doc(hidden)]
#[non_exhaustive]
pub struct SecondCluster;

/// Why nothing was written.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The sources do not allow it.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The node is not of a server that raftlog can take back.
    #[error("raftlog can rewind the data directories of {}", names(&listed(|it| it.operation.undo.is_some()), "and"))]
    OtherServer,
    /// This source cannot be opened.
    #[error("{1}")]
    Source(PathBuf, Box<OpenError>),
    /// This backup cannot be read.
    #[error("{1}")]
    Archive(PathBuf, Box<backup::Error>),
    /// The files of a running server cannot be caught.
    #[error(transparent)]
    Live(#[from] live::Error),
    /// Reading or writing has failed, or the observer has stopped it.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The new directory is not what it should be, and was removed.
    #[error("the new directory failed verification, and was removed: {0}")]
    Mismatch(String),
}

impl From<Stopped> for Error {
    fn from(_: Stopped) -> Error {
        StoreError::Stopped.into()
    }
}

impl From<IoError> for Error {
    fn from(error: IoError) -> Error {
        Error::Store(error.into())
    }
}

/// Why the sources do not allow a rewind.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say what the fields are")]
pub enum Refusal {
    #[error("{} is not the data directory of a node, or a backup of one", .0.display())]
    NoNode(PathBuf),
    #[error("there is no entry {index}: the log ends at {last}")]
    BeyondLog { index: LogIndex, last: LogIndex },
    #[error(
        "there is no intact state from before entry {index}. {WHY_EARLIER}{}",
        earliest.map_or(String::new(), |it| format!(". The earliest possible rewind point is {it}"))
    )]
    NoState { index: LogIndex, earliest: Option<LogIndex> },
    #[error("the state in {} needs the entries after {index}, but no log has {}", from.display(), missing.words())]
    Missing { from: PathBuf, index: LogIndex, missing: IndexRange },
    #[error("{} does not share this log's history: {why}", base.display())]
    Foreign { base: PathBuf, why: String },
    #[error("{} has that entry, but its log is not contiguous with this log, so raftlog cannot \
        confirm that they share one history", .0.display())]
    Apart(PathBuf),
    #[error("{} already is the requested state, and no log extends to it", .0.display())]
    IsState(PathBuf),
    #[error("the log is damaged, so entries would be missing from a copy: {0}")]
    Damaged(String),
    #[error("the files of this node identify it as {0}")]
    OtherMember(String),
    #[error("the entries of this log have no timestamps")]
    NoTimes,
    #[error(
        "entry {0} is the first readable entry after a gap, and is already later than the \
         requested time"
    )]
    TimeInGap(LogIndex),
    #[error("entry {index} is of the kind {}, and only a command can be skipped", kind.as_str())]
    NoCommand { index: LogIndex, kind: EntryKind },
    #[error("the node's state extends to entry {applied}, so it already includes entry {index}")]
    Applied { index: LogIndex, applied: LogIndex },
    #[error("no file records which member this node is. The members are {}", .0.join(", "))]
    UnknownMember(Vec<String>),
    #[error("this node was not a member at that time")]
    NoMember,
    #[error("a later leader has replaced {} of this log, as {} shows. Their writes were never acknowledged", entries.words(), base.display())]
    Replaced { entries: IndexRange, base: PathBuf },
    #[error("the last entry is from {last}, so going back to {time} would undo nothing")]
    TimeAfterLog { time: UtcTime, last: UtcTime },
    #[error(
        "the first entry with a timestamp is from {first}, so going back to {time} would keep \
         nothing that is known to be earlier"
    )]
    TimeBeforeLog { time: UtcTime, first: UtcTime },
    #[error(
        "raftlog cannot confirm that these later entries have the same effect without entry \
         {index}, so skipping it could destroy other data: {} ({count} in all)",
        later.iter().map(|it| format!("entry {it}")).collect::<Vec<_>>().join(", ")
    )]
    Dependents { index: LogIndex, later: Vec<LogIndex>, count: u64 },
    #[error(
        "there is no intact state from before entry {index}. {WHY_EARLIER}{}. However, the history \
         in the node's store still has the keys as they were then, at revision {revision}",
        earliest.map_or(String::new(), |it| format!(". The earliest possible rewind point is {it}"))
    )]
    InHistory {
        index: LogIndex,
        revision: u64,
        earliest: Option<LogIndex>,
        steps: Vec<ProcedureStep>,
    },
    #[error("{} does not share this log's history: {why}", base.display())]
    MayPrecedeRestore { base: PathBuf, why: String, step: &'static str },
    #[error(
        "a saved snapshot does not contain {0}, which this node has, so a skip based on the \
         snapshot would destroy them"
    )]
    UnsavedKeys(&'static str),
    #[error("the node's state is ahead of its log, so replacing the node with a copy would lose {}", .0.words())]
    NodeAhead(IndexRange),
    #[error("{} extends beyond this log, so replacing the node with a copy would lose {}", base.display(), entries.words())]
    BaseAhead { base: PathBuf, entries: IndexRange, is_backup: bool },
    #[error("the state in {} cannot be used: {why}", base.display())]
    UnsoundBase { base: PathBuf, why: String },
    #[error(
        "the server cannot apply entry {first}{} (R122), and no --base has an intact copy or a \
         later state",
        if first == last { String::new() } else { format!(" and entry {last}") }
    )]
    Undecodable { first: LogIndex, last: LogIndex },
}
