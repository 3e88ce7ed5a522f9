//! The result of a rewind: what was kept, what was left out, and what the operator must know.

use std::path::{Path, PathBuf};

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_model::remedy::ProcedureStep;
use raftlog_model::{Code, EntryKind, Finding, Findings, IndexRange, LogIndex, Severity, Term};
use raftlog_store::servers::decoders::Headline;
use raftlog_vfs::Owner;
use schemars::JsonSchema;
use serde::Serialize;

use crate::change::{Fingerprint, Installation};
use crate::decode::Joiner;
use crate::inspect::UtcTime;
use crate::node::{Log, Membership, StateEnd, Terms};
use crate::rewind::chunks::JOINED_BYTES_MAX;
use crate::rewind::indexes::after;
use crate::rewind::input::read_each;
use crate::rewind::{BeyondLog, Error, Plan, Purpose, Warning, procedures, warnings};

/// At most this many of the entries that are left out are listed.
const LISTED_MAX: usize = 1_000;
/// At most this many findings are reported for each kind of damage.
const DAMAGE_MAX: usize = 5;
/// At most this many keys are listed for an entry.
const KEYS_MAX: usize = 64;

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
    /// The position among `steps` of the step that installs the result, and what its command needs.
    #[serde(skip)]
    #[doc(hidden)]
    pub installing: Option<(usize, Installing)>,
    /// The position among `steps` from which the steps are alternatives to the earlier steps.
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
    /// The losses that damage at the end of the node's log, or an unproven base, may hide.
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
        let beyond_log = BeyondLog::of(plan);
        let end = beyond_log.as_ref().map_or(chain.node.last(), |beyond| beyond.entries.last());
        let cut_off = after(last, end);
        let left_out = list_left_out(plan, cut_off, observer)?;
        let has_other_voters = plan.has_other_voters();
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
            state_index: state.end(),
            earliest_index: chain.earliest(),
            every_index_from: chain.every_index_from(),
            left_out_range: skipped.map(IndexRange::single).or(cut_off),
            left_out,
            emptied: plan.emptied.clone(),
            warnings: warnings::of(plan, beyond_log.as_ref()),
            beyond_log,
            replaces_node: plan.replaces_node(),
            needs_stop: false,
            findings: damage_findings(plan),
            steps: Vec::new(),
            missing_owner: None,
            installing: None,
            first_alternative: None,
            copy_back: procedures::copy_back(plan),
            conditions: Vec::new(),
            has_other_voters,
            last_term: plan.last_term()?,
            recorded_last_term: plan.recorded_last_term()?,
            terms: plan.terms(),
            newest_state: plan.newest_state(),
            memberships: chain.log_with_members().map(Log::memberships).unwrap_or_default(),
            commit: chain.node.summary().and_then(|log| log.state.hard.commit),
            splits_cluster: has_other_voters
                && !plan.keeps_members()
                && plan.purpose != Purpose::Recovery,
            hidden: hidden_losses(plan),
        })
    }
}

/// Describes the entries that become no-ops, and then the entries in `cut_off`.
fn list_left_out(
    plan: &Plan<'_>,
    cut_off: Option<IndexRange>,
    observer: &mut dyn Observer,
) -> Result<Vec<LeftOut>, Error> {
    let chain = plan.chain;
    let mut joiner = Joiner::new(JOINED_BYTES_MAX);
    let mut left_out = Vec::new();
    let emptied = plan.emptied.iter().filter_map(|index| chain.entry(*index).transpose());
    read_each(emptied.chain(chain.entries(cut_off)).take(LISTED_MAX), observer, |entry| {
        let Headline { request, mut keys, mut deleted } = if entry.kind == EntryKind::Command
            && let Some(decoder) = plan.server.entries.decoder
            && let Some(headline) =
                joiner.headline(entry, decoder, &|index| chain.entry(index).ok()?)
        {
            headline
        } else {
            Headline { request: entry.kind.as_str().to_owned(), ..Headline::default() }
        };
        keys.truncate(KEYS_MAX);
        deleted.truncate(KEYS_MAX);
        let appended_at = entry.extra.appended_at.instant().and_then(UtcTime::of);
        left_out.push(LeftOut { index: entry.index, appended_at, request, keys, deleted });
    })?;
    Ok(left_out)
}

/// Reports the damage in the node's log, then the replayed entries that have a sector of zeros, and
/// then the damaged entries that were taken from a base.
fn damage_findings(plan: &Plan<'_>) -> Findings {
    let Plan { chain, state, last, .. } = *plan;
    // Only a copy that reaches the end of the log can lack what the damage has destroyed.
    let severity = if last == chain.node.last() { Severity::Warning } else { Severity::Info };
    let damage = chain.node.damage.iter().take(DAMAGE_MAX).cloned().map(|mut finding| {
        finding.severity = severity;
        finding.advice = None;
        finding
    });

    let zeroed = chain.links.iter().flat_map(|link| {
        let replayed = link.within(after(state.index, last));
        link.input.flawed.zeroed.iter().filter(move |note| {
            note.index.is_some_and(|index| replayed.is_some_and(|range| range.contains(index)))
        })
    });
    let zeroed = zeroed.take(DAMAGE_MAX).map(|note| note.clone().as_severity(Severity::Warning));

    let restored = chain.restored.iter().take(DAMAGE_MAX).map(|link| {
        let found = format!(
            "the node has a damaged copy of {}; an intact copy is taken from {}",
            link.range.words(),
            link.input.name.display()
        );
        let finding = Finding::note(Code::UNDECODABLE, found).as_severity(Severity::Info);
        finding.at_index(link.range.first())
    });
    damage.chain(zeroed).chain(restored).collect()
}

/// What the new directory may lack, apart from the entries that are known to be left out.
fn hidden_losses(plan: &Plan<'_>) -> Losses {
    if plan.node().damage.iter().any(|finding| finding.code == Code::OLDER_COMMIT) {
        Losses::ALL
    } else if plan.may_lack_end() || plan.unproven_base().is_some() {
        // An unproven base may have another history, and then lacks writes of this node.
        Losses::ENTRIES
    } else {
        Losses::NONE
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

/// What `apply` needs to install a result that has been written.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Installing {
    pub result: PathBuf,
    pub node: PathBuf,
    pub fingerprint: Fingerprint,
}
