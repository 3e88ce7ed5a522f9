//! Gives a log of hashicorp/raft a current term again.
//!
//! That library starts in the term that it finds, whatever its entries say, and sorts snapshots by term.
//! A sole voter with too low a term mistakes its next snapshot for the oldest, and still trims its log.

use std::path::Path;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{ByteOrder, GroupId, LogState, SharedBytes, StableValue, Term};
use raftlog_store::Format;
use raftlog_store::open::detect::stable_file;
use raftlog_store::open::{SinkOptions, create_sink};
use raftlog_store::salvage::StateOrigin;
use raftlog_store::servers::is_hashicorp_log;
use raftlog_store::snapshots::Proven;
use raftlog_store::target::Target;

use crate::copy::BatchWriter;
use crate::repair::outcome::state_word;
use crate::repair::{Error, Job, Repair};

const KEY: &[u8] = b"CurrentTerm";
/// No cluster has had so many elections. Such a term is damage, and must remain an error.
const IMPLAUSIBLE: Term = Term(1 << 32);

/// Publishes a log of hashicorp/raft that has no entries, and `term` as its current term. A sole voter
/// starts on such a log with the data of its snapshot.
pub(crate) fn write_empty_log(format: Format, term: Term, target: Target) -> Result<(), Error> {
    let mut state = LogState::default();
    set_term(&mut state, term);
    let mut writer = BatchWriter::new(create_sink(format, target, &SinkOptions::default())?);
    writer.sink().begin_group(&GroupId::Unnamed, &state)?;
    writer.seal()?.publish()?;
    Ok(())
}

pub(crate) fn set_term(state: &mut LogState, term: Term) {
    let order = state.stable.get(KEY).and_then(|old| old.integer).unwrap_or(ByteOrder::Big);
    let bytes = match order {
        ByteOrder::Big => term.0.to_be_bytes(),
        ByteOrder::Little => term.0.to_le_bytes(),
    };
    let bytes = SharedBytes::from(&bytes[..]);
    state.stable.insert(KEY.to_vec(), StableValue { bytes, integer: Some(order) });
    state.hard.term = Some(term);
}

impl Job<'_> {
    /// The current term of the new log, if the saved one is lost or too low.
    pub(super) fn raised_term(
        &self,
        source: &Path,
        snapshots: &Proven,
        observer: &mut dyn Observer,
    ) -> Result<Option<Term>, Error> {
        let format = self.salvage.format();
        let group = &GroupId::Unnamed;
        if self.salvage.groups() != [GroupId::Unnamed]
            || !is_hashicorp_log(format, &self.salvage.state(group))
        {
            return Ok(None);
        }
        let LogState { hard, stable, .. } = self.salvage.state(group);
        let is_elsewhere = stable_file(self.fs.as_ref(), format, source)?.is_some();
        // Outside a data directory, an intact log without keys may never have had any.
        let is_bare = stable.is_empty()
            && self.snapshots.is_none()
            && self.salvage.salvaged(group).state == StateOrigin::Newest;
        // Such a value is copied as it is, and reported as an error.
        let is_malformed = hard.term.is_none() && stable.contains_key(KEY);
        if is_elsewhere || is_bare || is_malformed {
            return Ok(None);
        }
        // A sink takes the state before the entries, so they are read once more.
        let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
        let mut last = None;
        for located in self.salvage.entries(group)? {
            let entry = located?.entry;
            meter.entry(entry.payload_bytes().len() as u64, observer)?;
            last = Some(entry.term);
        }
        meter.finish(observer)?;
        // The server sorts the damaged snapshots too.
        let of_snapshots =
            self.snapshots.iter().flat_map(|all| all.list()).map(|snapshot| snapshot.term);
        let terms = of_snapshots.chain(last).chain(hard.vote.and_then(|vote| vote.term));
        let highest = terms.filter(|term| *term < IMPLAUSIBLE).max();
        let is_empty = last.is_none() && hard.term.is_none();
        if is_empty || highest.unwrap_or_default() <= hard.term.unwrap_or_default() {
            return Ok(None);
        }
        // One of several voters learns the term from the others, unless a `peers.json` replaces them.
        // And only its low term shows `verify` and `compare` that it has lost its vote.
        let is_recovered = self.snapshots.is_some_and(|all| all.recovery_servers().is_some());
        let members = self.saved_membership(group, snapshots)?;
        if !is_recovered && members.is_some_and(|members| members.voter_count() > 1) {
            return Ok(None);
        }
        Ok(highest)
    }

    /// The state of `group` in the new log.
    pub(super) fn new_state(&self, group: &GroupId, raised: Option<Term>) -> LogState {
        let mut state = self.with_raised_commit(group).unwrap_or_else(|| self.salvage.state(group));
        if let Some(term) = raised {
            set_term(&mut state, term);
        }
        state
    }

    /// A raised term does not bring back the vote that was cast in it.
    pub(super) fn report_lost_vote(&self, group: &GroupId, repair: &mut Repair) {
        let origin = match self.salvage.state(group).hard.term {
            Some(_) => self.salvage.salvaged(group).state.max(StateOrigin::CommitBefore),
            None => StateOrigin::Lost,
        };
        repair.worsen_state(origin);
        for group in &mut repair.groups {
            state_word(origin).clone_into(&mut group.state);
        }
    }
}
