//! Decides whether a leader of openraft *resumes* after a restart, that is, leads on without an election.
//!
//! Before 0.10.2, openraft marks a vote as *granted* once a majority has elected the node, and a node that
//! starts with a granted vote for itself resumes in its old term. If a crash or a restore has taken entries
//! that it had sent, it gives their ids to new entries, and the replicas differ without any error. No file
//! can show that a log is complete, so **every start withdraws the grant**, which forces an election.
//!
//! There are two exceptions:
//!
//! - A follower keeps the grant for its leader, or it would depose that leader. This needs the node's id.
//! - During a change of members, the leader may no longer be a voter, and yet be the only node that can
//!   lead. It therefore resumes, and meanwhile syncs all that it acts on.
//!
//! The stored vote never changes for this reason: openraft only *reads* it without the grant, until it saves
//! a new vote. The decision is also stored, as the [`RestartVote`], because a rollback must apply it too. A
//! later start obeys a restart vote that withdraws the grant, but never takes a grant from it.

use crate::error::Error;
use crate::program::{Types, Value};
use crate::records::Records;
use crate::settings::{Purpose, Settings};
use raftlog_fastlog::{Batch, FastLog};
use raftlog_model::LogState;
use raftlog_store_core::formats::embedded::{
    Record, RestartVote, record_node_id, recorded_node_id, uncommitted_end,
};

/// What is known about the present run of openraft on a group.
#[derive(Default)]
pub(crate) struct Run {
    /// `None` unless the application has given it.
    pub(crate) node_id: Option<String>,
    /// Whether openraft reads the stored vote without its grant. A new vote ends that.
    pub(crate) is_grant_withdrawn: bool,
    /// Whether the members were changing when the restart vote was last written.
    was_changing_members: bool,
}

/// The rule for one open group of openraft.
#[derive(Clone, Copy)]
pub(crate) struct ResumeRule<'l> {
    pub(crate) settings: &'l Settings,
    pub(crate) types: &'l Types,
    pub(crate) engine: &'l FastLog,
    pub(crate) records: &'l Records,
}

/// At the start.
impl ResumeRule<'_> {
    /// Decides about the vote of a group that is being opened, and puts the result into `state`.
    /// `has_run` says whether an adapter has opened the group before.
    pub(crate) fn open(self, state: &mut LogState, has_run: bool) -> Result<(), Error> {
        let node_id = match self.settings.purpose {
            // The directory may have been copied from another node, so only `start_raft` knows the id.
            Purpose::Run => None,
            Purpose::Export if has_run => recorded_node_id(state),
            // A copy that no node has used must stay equal to its original.
            Purpose::Export | Purpose::Import => return Ok(()),
        };
        self.find_uncommitted_memberships(state)?;
        // The caller finds the changes by comparing `state` with the stored one, so this batch is dropped.
        self.begin_run(&mut Batch::new(), state, node_id)
    }

    /// Decides about the vote for a start as the node `node_id`. Puts that id into the note of `state`, and
    /// the restart vote into both `state` and `batch`.
    pub(crate) fn begin_run(
        self,
        batch: &mut Batch,
        state: &mut LogState,
        node_id: Option<String>,
    ) -> Result<(), Error> {
        record_node_id(state, node_id.as_deref());
        let is_grant_withdrawn = self.restart_vote_withdraws_grant(state);
        *self.records.run() = Run { node_id, is_grant_withdrawn, was_changing_members: false };
        self.write_restart_vote(batch, state)?;
        self.records.run().is_grant_withdrawn = self.restart_vote_withdraws_grant(state);
        Ok(())
    }

    /// A key that was not made from the present vote shows that an earlier release has crashed, perhaps
    /// without syncing a change of members. It withdraws the grant too.
    fn restart_vote_withdraws_grant(self, state: &LogState) -> bool {
        if !state.stable.contains_key(RestartVote::KEY) {
            return false;
        }
        let Some(restart) = RestartVote::of(state) else { return true };
        let is_current = restart.belongs_to(self.stored_vote(state));
        !(is_current && restart.keeps_grant())
    }

    /// Notes the membership entries in the uncommitted end of the log.
    fn find_uncommitted_memberships(self, state: &LogState) -> Result<(), Error> {
        if !self.types.lets_leader_resume {
            return Ok(());
        }
        let Some(uncommitted) = uncommitted_end(state) else { return Ok(()) };
        for placed in self.engine.entries(self.records.number, uncommitted) {
            let entry = placed?.entry;
            let row = self.settings.program.row(&self.records.layout, &entry);
            if row.is_some_and(|row| (self.types.is_membership)(&row)) {
                self.records.membership_places().known.insert(entry.index);
            }
        }
        Ok(())
    }
}

/// While the node runs.
impl ResumeRule<'_> {
    /// The vote as openraft is to read it.
    pub(crate) fn vote(self, state: &LogState) -> Result<Option<Value>, Error> {
        let Some(mut vote) = self.records.read(self.settings, state, Record::Vote)? else {
            return Ok(None);
        };
        if self.records.run().is_grant_withdrawn
            && let Some(grant) = (self.types.grant_in)(&vote.bytes)
        {
            vote.bytes = grant.withdrawn;
        }
        Ok(Some(vote))
    }

    /// Whether a membership entry is not yet committed, on a release that lets a leader resume.
    pub(crate) fn is_changing_members(self) -> bool {
        let newest_membership = self.records.membership_places().known.last().copied();
        let committed = self.records.committed().as_ref().map(|committed| committed.id.index);
        self.types.lets_leader_resume && newest_membership > committed
    }

    /// Adds a new restart vote to `batch` if a change of members begins or ends with it. Returns whether the
    /// batch must be durable before the node acts on it.
    pub(crate) fn update_restart_vote(self, batch: &mut Batch) -> Result<bool, Error> {
        let is_changing = self.is_changing_members();
        let was_changing = self.records.run().was_changing_members;
        if is_changing != was_changing
            && let Some(mut state) = self.engine.state(self.records.number)
        {
            self.write_restart_vote(batch, &mut state)?;
        }
        // Without the commit that ends the change, the next start would let the leader resume.
        Ok(is_changing || was_changing)
    }

    /// Derives the restart vote from the vote in `state`, and puts it into both `state` and `batch`.
    pub(crate) fn write_restart_vote(
        self,
        batch: &mut Batch,
        state: &mut LogState,
    ) -> Result<(), Error> {
        if self.settings.purpose == Purpose::Import {
            return Ok(());
        }
        let number = self.records.number;
        let is_changing = self.is_changing_members();
        self.records.run().was_changing_members = is_changing;
        let Some(mut restart) = self.withdrawal_of_own_grant(state)? else {
            if state.stable.remove(RestartVote::KEY).is_some() {
                batch.remove_stable(number, RestartVote::KEY)?;
            }
            return Ok(());
        };
        let is_grant_withdrawn = self.records.run().is_grant_withdrawn;
        if is_changing && !is_grant_withdrawn {
            restart.vote.clone_from(&restart.granted);
            self.write_committed_entry(batch, state)?;
        }
        let value = restart.value();
        if state.stable.get(RestartVote::KEY) != Some(&value) {
            batch.set_stable(number, RestartVote::KEY, &value)?;
            state.stable.insert(RestartVote::KEY.to_vec(), value);
        }
        Ok(())
    }

    /// The restart vote that forces an election. `None` if this node cannot resume with the vote in `state`,
    /// because that vote was never granted, or is for another node.
    fn withdrawal_of_own_grant(self, state: &LogState) -> Result<Option<RestartVote>, Error> {
        let ResumeRule { settings, types, records, .. } = self;
        let Some(vote) = records.read(settings, state, Record::Vote)? else { return Ok(None) };
        let Some(grant) = (types.grant_in)(&vote.bytes) else { return Ok(None) };
        if let Some(own_id) = &records.run().node_id
            && let Some(leader) = &grant.leader
            && own_id != leader
        {
            return Ok(None);
        }
        let Some(granted) = self.stored_vote(state) else { return Ok(None) };
        let withdrawn = records.stored_form(settings, Record::Vote, &grant.withdrawn)?;
        Ok(Some(RestartVote { granted: granted.to_vec(), vote: withdrawn }))
    }

    /// A leader that resumes after a rollback needs the id of the committed entry. In some codecs, the
    /// rollback cannot derive that id from the commit index.
    fn write_committed_entry(self, batch: &mut Batch, state: &mut LogState) -> Result<(), Error> {
        let committed = self.records.committed().clone();
        if let Some(committed) = committed
            && state.hard.commit == Some(committed.id.index)
        {
            self.records.write(self.settings, batch, state, Record::Committed, &committed)?;
        }
        Ok(())
    }

    /// The value in the key of the vote.
    fn stored_vote(self, state: &LogState) -> Option<&[u8]> {
        let stored = state.stable.get(self.records.key(Record::Vote))?;
        Some(&stored.bytes)
    }
}
