//! What an application tells a [`Group`] at its start: the node's id on openraft, and the applied index on
//! raft-rs.

use crate::error::{Error, warn};
use crate::group::Group;
use crate::settings::Purpose;
use raftlog_fastlog::Batch;
use raftlog_model::{IndexRange, LogIndex};

#[doc(hidden)]
impl Group {
    /// Begins a run of openraft as the node `node_id`. `elects` says whether openraft starts elections by
    /// itself.
    pub fn start_as(&self, node_id: String, elects: bool) -> Result<(), Error> {
        let Some(rule) = self.resume_rule() else { return Ok(()) };
        if rule.types.lets_leader_resume && !elects {
            let what = "a restarted leader must win an election, but automatic elections are off. Turn on \
                `enable_elect` and `enable_tick`, or call `trigger().elect()` repeatedly for as long as \
                the node knows no leader, even in a single-node cluster";
            self.log.warning_of_elections.call_once(|| warn(self.path(), what));
        }
        let mut state = self.known_state()?;
        let stored_note = state.note.clone();
        let mut batch = Batch::new();
        rule.begin_run(&mut batch, &mut state, Some(node_id))?;
        if state.note != stored_note
            && let Some(id) = self.log.id_of(self.number)
        {
            batch.name_group(self.number, &id, state.schema.as_deref(), &state.note)?;
        }
        self.submit_repeatable(batch)
    }

    /// Names `start_raft` to an application that has passed the log to openraft in another way.
    pub(super) fn warn_of_missing_id(&self) {
        let Some(types) = self.log.settings.types else { return };
        let is_running = self.log.settings.purpose == Purpose::Run;
        if is_running && types.lets_leader_resume && self.records.run().node_id.is_none() {
            let what = "the log does not know the id of this node, so the restart of a follower may depose \
                the leader. Replace `Raft::new(id, config, network, log, machine)` with \
                `log.start_raft(Raft::new, id, config, network, machine)`";
            self.log.warning_of_missing_id.call_once(|| warn(self.path(), what));
        }
    }

    /// Raises the commit index to the index that a durable state machine has `applied`.
    pub fn raise_commit_to_applied(&self, applied: LogIndex) -> Result<(), Error> {
        let state = self.known_state()?;
        let covered = state.covered_id().map(|id| id.index);
        let last = state.bounds.map(IndexRange::last).or(covered).unwrap_or_default();
        if applied > last {
            let what = format!(
                "expected a log that has the applied entry {applied}, but it ends at {last}. The log is \
                 older than the state machine. Put the current log back, or let the node rejoin under a \
                 new id"
            );
            return Err(Error::refused(self.path(), what));
        }
        let mut batch = Batch::new();
        if applied > state.hard.commit.unwrap_or_default() {
            batch.commit_index(self.number, applied);
        }
        self.submit_repeatable(batch)
    }

    pub(crate) fn submit_repeatable(&self, batch: Batch) -> Result<(), Error> {
        if batch.is_empty() {
            return Ok(());
        }
        self.log.await_repeatable(self.engine().submit_held(batch)?)
    }
}
