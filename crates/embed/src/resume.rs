//! Decides whether a leader of openraft *resumes* after a restart, that is, leads on without an election.
//!
//! # The danger
//!
//! openraft marks a vote as *granted* once a majority has elected the node. A node that starts with a granted
//! vote for itself resumes in its old term. That is safe only if its log still has all that it had acted on:
//!
//! - If a crash has taken its newest commit index, it answers reads without writes that it had acknowledged.
//! - If a crash or a restore has taken entries that it had sent, it gives their ids to new entries. The
//!   followers keep the old entries, and the replicas differ without any error.
//!
//! The remedy is to start with the same vote *without the grant*, which forces an election. But an election
//! is not always possible. While the members change, the leader may no longer be a voter, and yet be the only
//! node that can lead. So during a change the node syncs all that it acts on, and resumes after a crash.
//!
//! # What a running node leaves for its next start
//!
//! - The *restart vote* ([`RestartVote`]) is a stable key with the vote for the start after a crash. It has the
//!   grant while the node syncs all that it acts on, and lacks the grant otherwise. A clean close removes the
//!   key, unless a change of members may still be pending.
//! - The *witness* ([`Witness`]) records in shared memory how far the log has got. It outlives a killed
//!   process, but not a reboot.
//! - The *anchor's stamp* ([`Anchor`]) identifies the log's anchor file, which a copy of the log does not share.
//!
//! # The rule
//!
//! The first row that fits applies. [`ResumeRule::is_safe_to_resume`] implements this table.
//!
//! | the witness says | the restart vote is | what has happened | the leader resumes |
//! |---|---|---|---|
//! | the log is behind | anything | writes were lost, or an older copy was restored | no |
//! | anything else | absent | the log was closed | yes |
//! | anything else | only a mark of a crash | an earlier release has crashed, or a run that had not opened this group | only if all entries were synced before they were sent, and the last one is committed |
//! | the log is complete | current | the process was killed, and nothing was lost | yes |
//! | nothing | current, with the grant | a crash or a close while the node synced everything | yes |
//! | nothing | current, without the grant | perhaps a power cut | no |
//!
//! There are two exceptions:
//!
//! - A node whose log has never had an entry knows no members and cannot lead. It keeps its vote after any
//!   crash. A copy, or a log that the witness knows to be behind, still loses the grant.
//! - If the log is a copy, "yes" holds only during a change of members. A copy may end before entries that the
//!   original leader went on to send. During a change that risk is accepted, because the cluster might
//!   otherwise never have a leader again.
//!
//! Some copies cannot be detected, such as a disk snapshot that is rolled back across a reboot, which keeps the
//! anchor file. `docs/embedding.md` lists these cases.
//!
//! raft-rs never resumes, so its groups have neither a restart vote nor a witness. In `raftlog-store-core`,
//! `embedded/way_back` applies the restart vote in a rollback, and `embedded/marks.rs` predicts this decision
//! for the advice of the raftlog tool. Neither has a witness.

mod membership_change;
mod witness;

use crate::Error;
use crate::builder::Settings;
use crate::records::Records;
use raftlog_fastlog::policy::Durability;
use raftlog_fastlog::{Batch, FastLog};
use raftlog_model::{GroupId, IndexRange, LogIndex, LogState, StableValue};
use raftlog_store_core::codec::ValueCodec;
use raftlog_store_core::formats::embedded::{AnchorStamp, GroupLayout, Record, RestartVote};

pub(crate) use membership_change::MembershipChange;
pub(crate) use witness::{Testimony, Witness};

/// The anchor file of an open log. A restored or copied log has another anchor file than its original.
#[derive(Clone, Copy)]
pub(crate) struct Anchor {
    /// Identifies the file. Each group stores the stamp of the anchor with which it was last opened.
    pub(crate) stamp: AnchorStamp,
    /// Whether the file's times showed a copy before the log was opened. This decides for a group that has no
    /// stamp yet.
    pub(crate) had_copied_times: bool,
}

impl Anchor {
    /// Whether the log was restored or copied since `group` was last opened.
    fn shows_copy(self, group: &LogState) -> bool {
        self.stamp.is_copy_for(group).unwrap_or(self.had_copied_times)
    }
}

/// What the start of a group learns from outside the group's own records.
#[derive(Clone, Copy)]
pub(crate) struct Evidence {
    testimony: Testimony,
    is_copy: bool,
}

impl Evidence {
    /// `stored` is the state of the group before this start has changed anything.
    pub(crate) fn about(
        records: &Records,
        stored: &LogState,
        witness: Option<&Witness>,
        anchor: Option<Anchor>,
    ) -> Evidence {
        let testimony = match witness {
            Some(witness) => witness.testimony(records.number, stored),
            None => Testimony::Unknown,
        };
        Evidence { testimony, is_copy: anchor.is_some_and(|anchor| anchor.shows_copy(stored)) }
    }
}

/// What the previous run has left in the key of the restart vote.
enum LeftBehind {
    /// The key is absent, so the log was closed.
    Nothing,
    /// A restart vote that was made from the vote which the group has now.
    CurrentVote(RestartVote),
    /// The key only shows that there was a crash. Either [`mark_crash`] has written it, or an earlier release
    /// has voted again without updating it.
    CrashMark { synced_before_sending: bool },
}

impl LeftBehind {
    /// `granted_vote` is the value in the key of the group's vote.
    fn in_group(state: &LogState, granted_vote: &[u8]) -> LeftBehind {
        if !state.stable.contains_key(RestartVote::KEY) {
            return LeftBehind::Nothing;
        }
        match RestartVote::of(state) {
            Some(restart) if restart.belongs_to(Some(granted_vote)) => {
                LeftBehind::CurrentVote(restart)
            }
            Some(outdated) => {
                LeftBehind::CrashMark { synced_before_sending: outdated.is_log_whole }
            }
            None => LeftBehind::CrashMark { synced_before_sending: false },
        }
    }
}

/// The rule for one open group.
#[derive(Clone, Copy)]
pub(crate) struct ResumeRule<'l> {
    pub(crate) settings: &'l Settings,
    pub(crate) engine: &'l FastLog,
    pub(crate) records: &'l Records,
}

/// At the start.
impl ResumeRule<'_> {
    /// Removes the grant from the vote in `state`, unless the leader may resume.
    pub(crate) fn decide_vote(self, state: &mut LogState, evidence: Evidence) -> Result<(), Error> {
        let Some(restart_vote) = self.restart_vote_for_election(state)? else { return Ok(()) };
        if !self.is_safe_to_resume(state, &restart_vote, evidence)? {
            let key = self.records.key(Record::Vote).to_vec();
            state.stable.insert(key, StableValue::bytes(&restart_vote.vote));
        }
        Ok(())
    }

    /// Applies the table at the top of this file. `restart_vote` is derived from the group's present vote.
    fn is_safe_to_resume(
        self,
        state: &LogState,
        restart_vote: &RestartVote,
        evidence: Evidence,
    ) -> Result<bool, Error> {
        let left_behind = LeftBehind::in_group(state, &restart_vote.granted);
        let has_lost_nothing = match (evidence.testimony, left_behind) {
            // This comes first, because the restored backup of a stopped node looks like a closed log.
            (Testimony::LogIsBehind, _) => false,
            (_, LeftBehind::Nothing) => true,
            (_, LeftBehind::CrashMark { synced_before_sending }) => {
                // A mark from `mark_crash` does not know the durability level of the run that crashed, so
                // the level of this run stands for it.
                let has_all_sent_entries = synced_before_sending && restart_vote.is_log_whole;
                // No entry after the last one was sent, so none of them can have been committed.
                let has_newest_commit =
                    has_all_sent_entries && state.hard.commit >= last_index(state);
                has_newest_commit || last_index(state).is_none()
            }
            (Testimony::LogIsComplete, LeftBehind::CurrentVote(_)) => true,
            // A committed last entry proves nothing here, because the live copy of an idle leader has one too.
            (Testimony::Unknown, LeftBehind::CurrentVote(restart)) => {
                restart.resumes_as_leader() || last_index(state).is_none()
            }
        };
        if has_lost_nothing && evidence.is_copy {
            return self.log_shows_membership_change(state);
        }
        Ok(has_lost_nothing)
    }

    /// Whether the last membership in the log is joint, or is not yet committed. This reads the whole log, but
    /// only at the first start of a copy.
    fn log_shows_membership_change(self, state: &LogState) -> Result<bool, Error> {
        let Some(bounds) = state.bounds else { return Ok(false) };
        let mut is_changing = false;
        for placed in self.engine.entries(self.records.number, bounds) {
            let entry = placed?.entry;
            let Some(row) = self.settings.program.row(&self.records.layout, &entry) else {
                continue;
            };
            let Some(voter_sets) = (self.settings.voter_sets)(&row) else { continue };
            let is_joint = voter_sets > 1;
            let is_uncommitted = match state.hard.commit {
                Some(commit) => commit < entry.index,
                // The store from which the log was converted may have kept no commit index.
                None => entry.index == bounds.last(),
            };
            is_changing = is_joint || is_uncommitted;
        }
        Ok(is_changing)
    }

    /// Puts into `state` what the next start needs: the number of this run, and the restart vote.
    pub(crate) fn begin_run(
        self,
        state: &mut LogState,
        witness: Option<&Witness>,
    ) -> Result<(), Error> {
        state.note = RestartVote::note_with_run(&state.note, witness.map(Witness::run));
        // Any entry may be a change of members, and the witness knows nothing of this run yet. So the node
        // syncs all that it acts on until the entries that are already in the log are committed.
        if let Some(last) = last_index(state) {
            self.records.membership_change.assume_at(last);
        }
        // The caller finds the changes by comparing `state` with the stored one, so this batch is dropped.
        self.write_restart_vote(&mut Batch::new(), state)
    }
}

/// While the node runs.
impl ResumeRule<'_> {
    /// Whether the leader must be able to resume after any crash, and so must sync all that it acts on.
    pub(crate) fn must_resume_as_leader(self) -> bool {
        self.settings.syncs_commits || self.records.membership_change.is_pending()
    }

    /// Adds a new restart vote to `batch` if the stored one no longer says the right thing. Returns whether
    /// the batch must be durable before the node acts on it.
    pub(crate) fn update_restart_vote(
        self,
        batch: &mut Batch,
        state: &mut LogState,
    ) -> Result<bool, Error> {
        let Some(restart) = RestartVote::of(state) else { return Ok(false) };
        let would_resume = restart.resumes_as_leader();
        let must_resume = self.must_resume_as_leader();
        if would_resume != must_resume {
            self.write_restart_vote(batch, state)?;
        }
        // A leader that resumes without an election must not have lost this batch.
        let needs_sync = would_resume || must_resume;
        Ok(needs_sync)
    }

    /// Derives the restart vote from the vote in `state`, and puts it into both `state` and `batch`.
    pub(crate) fn write_restart_vote(
        self,
        batch: &mut Batch,
        state: &mut LogState,
    ) -> Result<(), Error> {
        let number = self.records.number;
        let Some(mut restart) = self.restart_vote_for_election(state)? else {
            // No node resumes with this vote, so a crash needs no other.
            state.stable.remove(RestartVote::KEY);
            return Ok(batch.remove_stable(number, RestartVote::KEY)?);
        };
        if self.must_resume_as_leader() {
            restart.vote.clone_from(&restart.granted);
            self.write_committed_entry(batch, state)?;
        }
        state.stable.insert(RestartVote::KEY.to_vec(), restart.value());
        Ok(batch.set_stable(number, RestartVote::KEY, &restart.value())?)
    }

    /// A rollback to redb keeps a granted restart vote too, so it needs the id of the committed entry. In some
    /// codecs it cannot derive that id from the commit index.
    fn write_committed_entry(self, batch: &mut Batch, state: &mut LogState) -> Result<(), Error> {
        let committed = self.records.committed().clone();
        if let Some(committed) = committed
            && state.hard.commit == Some(committed.id.index)
        {
            self.records.write(self.settings, batch, state, Record::Committed, &committed)?;
        }
        Ok(())
    }

    /// The restart vote that forces an election. `None` if no node resumes with the vote in `state`, for
    /// example because that vote was never granted.
    fn restart_vote_for_election(self, state: &LogState) -> Result<Option<RestartVote>, Error> {
        let ResumeRule { settings, engine, records } = self;
        let Some(types) = settings.types else { return Ok(None) };
        let Some(vote) = records.read(settings, state, Record::Vote)? else { return Ok(None) };
        let Some(without_grant) = (types.without_grant)(&vote.bytes) else { return Ok(None) };
        let Some(granted) = state.stable.get(records.key(Record::Vote)) else { return Ok(None) };
        let syncs_each_append = engine.settings().level == Durability::High;
        Ok(Some(RestartVote {
            is_log_whole: types.appends_before_sending && syncs_each_append,
            granted: granted.bytes.to_vec(),
            vote: records.stored_form(settings, Record::Vote, &without_grant)?,
        }))
    }
}

/// At the close.
impl ResumeRule<'_> {
    /// Adds to `batch` what tells the next start that the group has lost nothing.
    pub(crate) fn end_run(
        self,
        batch: &mut Batch,
        id: &GroupId,
        state: &LogState,
    ) -> Result<(), Error> {
        let number = self.records.number;
        if RestartVote::run_in(&state.note).is_some() {
            let note = RestartVote::note_with_run(&state.note, None);
            batch.name_group(number, id, state.schema.as_deref(), &note)?;
        }
        let Some(restart) = RestartVote::of(state) else { return Ok(()) };
        // An uncommitted entry may be a change of members, after which the leader must resume. So its granted
        // restart vote stays. Otherwise a later run that crashes before it has opened this group would leave
        // only a mark of that crash here, which forces an election.
        let may_be_changing_members = state.hard.commit < last_index(state);
        let is_still_needed = restart.resumes_as_leader() && may_be_changing_members;
        if !is_still_needed {
            batch.remove_stable(number, RestartVote::KEY)?;
        }
        Ok(())
    }
}

/// If the log was not closed, marks that crash in every group in which a leader may have run without leaving a
/// restart vote, as it did in earlier releases. The engine forgets the crash at its next close, even if this
/// start is refused or opens only some groups.
pub(crate) fn mark_crash(engine: &FastLog) -> Result<(), Error> {
    if engine.recovery().clean {
        return Ok(());
    }
    let mark = RestartVote { is_log_whole: true, granted: Vec::new(), vote: Vec::new() }.value();
    for (_, number) in engine.groups() {
        let state = engine.state(number).unwrap_or_default();
        if may_be_of_openraft(&state) && !state.stable.contains_key(RestartVote::KEY) {
            let mut batch = Batch::new();
            batch.set_stable(number, RestartVote::KEY, &mark)?;
            engine.submit_held(batch)?;
        }
    }
    Ok(())
}

/// A group whose codec raftlog does not know may be one of openraft too.
fn may_be_of_openraft(state: &LogState) -> bool {
    match GroupLayout::of(state).as_ref().map(GroupLayout::codec) {
        Some(codec) => codec.is_of_openraft() || codec == ValueCodec::Raw,
        None => state.schema.is_none() || GroupLayout::own_codec(state).is_some(),
    }
}

/// The last index of a log, even if its entry is purged.
fn last_index(state: &LogState) -> Option<LogIndex> {
    state.bounds.map(IndexRange::last).or(state.compacted.map(|id| id.index))
}
