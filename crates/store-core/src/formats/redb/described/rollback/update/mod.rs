//! Writes what the FastLog knows into the records of an application.
//!
//! 1. If the log and its HardState are as they were at the conversion, normally no record changes
//!    ([`Update::keeps_original_records`]).
//! 2. Otherwise four parts are written, in this order: the term and the vote (`vote`), the purge mark,
//!    the ends of the log, and the commit index. A part that cannot be written becomes an obstacle,
//!    and does not stop the other parts. If that part is the commit index, the vote loses its grant.
//! 3. A record that the application has kept up to date itself stays as it is.
//! 4. A record is only rewritten if nothing suggests that the layout misreads it (`rewrite`).

mod no_vote;
mod rewrite;
mod vote;

use super::{Lookup, Returning};
use crate::codec::Flavor;
use crate::codec::raft_protobuf::{has_voters, snapshot_metadata, write_snapshot_metadata};
use crate::formats::embedded::{Obstacle, Omission, Question, Record as AdapterRecord};
use crate::formats::redb::described::field::Value;
use crate::formats::redb::described::fit::Ends;
use crate::formats::redb::described::layout::{Record, Role};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::described::records::{Records, value_of};
use crate::formats::redb::note::{RedbNote, ends_of};
use crate::formats::redb::other_tables::stale::{Change, Position};
use raftlog_model::{Entry, IndexRange, LogId, LogIndex, LogState, StableMap, StableValue, Term};

/// The roles of the index, the term and the leader in the id of an entry.
type IdRoles = [Role; 3];
const COMMITTED: IdRoles = [Role::Commit, Role::CommitTerm, Role::CommitLeader];
const PURGED: IdRoles = [Role::Purged, Role::PurgedTerm, Role::PurgedLeader];
const LAST: IdRoles = [Role::LastIndex, Role::LastTerm, Role::LastLeader];

/// What the user does about a record that a layout cannot write.
const CORRECT_LAYOUT: &str = "add or correct that field in the layout file that `inspect --layout` \
    prints, and pass the file to --redb-layout";

/// The new values of some fields.
type Changes<'v> = [(Role, Value<'v>)];

pub(super) struct Update<'u> {
    returning: &'u Returning,
    description: &'u RecordedLayout,
    /// The state in FastLog, with the records as they were before the update.
    state: &'u LogState,
    lookup: Lookup<'u>,
    /// The note of `state`.
    pub note: RedbNote,
    /// The records, with the changes so far.
    pub stable: StableMap,
    /// The last entry, as an example of the application's encoding.
    last: Option<Entry>,
}

fn number(number: u64) -> Value<'static> {
    Value::Number(number.into())
}

fn no_record_has(role: Role) -> String {
    format!("the layout file has no field `{}`", role.as_str())
}

impl<'u> Update<'u> {
    pub(super) fn new(returning: &'u Returning, lookup: Lookup<'u>) -> Update<'u> {
        let Returning { description, state, .. } = returning;
        let note = RedbNote::read(&state.note);
        let last = state.bounds.and_then(|bounds| lookup(bounds.last()));
        Update { returning, description, state, lookup, note, stable: state.stable.clone(), last }
    }

    fn records(&self) -> Records<'_> {
        self.description.records(&self.stable)
    }

    /// An unchanged log gets its original records back, whatever raftlog could write. The exceptions are a
    /// given layout with other records, and an adapter's vote that has no row.
    pub(super) fn keeps_original_records(&self) -> bool {
        let Some((first, last)) = self.note.left_with else { return false };
        let is_emptied = self.state.bounds.is_none() && first <= last;
        !is_emptied
            && Change::of(self.state, Position::of(self.state), self.lookup).is_none()
            && !self.returning.has_vote_elsewhere
            && self.returning.has_original_records
            && self.has_hard_state()
    }

    /// Whether the records hold the HardState.
    fn has_hard_state(&self) -> bool {
        let mut recorded = self.records().hard_state();
        // An earlier release may have read the commit index from a field that is now only a guess.
        if let Some(record) = self.description.layout.record_with(Role::Commit)
            && self.state.hard.commit.is_some()
            && let Some(guessed) = self.description.guessed.field(record, Role::Commit)
        {
            let commit = self.records().read(record, &guessed);
            recorded.commit = commit.and_then(|commit| commit.as_u64()).map(LogIndex);
        }
        recorded == self.state.hard
    }

    /// Writes each part that can be written, and adds an obstacle for each other part.
    pub(super) fn run(&mut self, obstacles: &mut Vec<Obstacle>) {
        let about_no_vote = self.question_about_no_vote();
        let is_vote_known = about_no_vote.is_none();
        obstacles.extend(about_no_vote);
        let mut vote = if is_vote_known { self.write_vote() } else { Ok(()) };
        let mark = self.write_purge_mark();
        let ends = self.write_ends();
        let commit = self.write_commit();
        if vote.is_ok() && commit.is_err() && self.state.hard.term.is_some() {
            // A leader of openraft would otherwise resume, and answer reads at the old commit index.
            vote = self.apply(&[(Role::Granted, number(0))]);
        }
        if is_vote_known {
            vote = vote.and_then(|()| self.compare_vote());
        }
        for cause in [vote, mark, ends].into_iter().filter_map(Result::err) {
            obstacles.push(Obstacle::about_layout(cause, CORRECT_LAYOUT));
        }
        // The question about guesses already covers a commit index in a record with a guessed field.
        let mut commit_fields = self.description.layout.fields(Role::Commit);
        let is_asked =
            commit_fields.any(|(record, _)| self.description.has_guessed_field_in(record));
        if let Err(why) = commit
            && !is_asked
        {
            obstacles.push(self.question_about_commit(&why));
        }
    }

    fn question_about_commit(&self, why: &str) -> Obstacle {
        let cause = format!("the application would not find the current commit index: {why}");
        if self.description.layout.has(Role::Commit) {
            let answer = format!(
                "{CORRECT_LAYOUT}. If a leader can send the commit index again, --allow-loss commit-index is safe too"
            );
            return Obstacle::about_layout(cause, &answer).omitting(Omission::CommitIndex);
        }
        let answer = format!(
            "if the application stores no commit index, add --redb-key committed=none. Otherwise {CORRECT_LAYOUT}"
        );
        let answers = ["--redb-key committed=none", Question::LAYOUT_FLAG];
        let question = Question::new("Is the commit index stored?", answers)
            .with_choice("If it is not, add to [file]", &["no_commit = true"])
            .with_choice("If it is, add to its [[record]]", &["commit = \"FIELD\""]);
        Obstacle::question(cause, &answer).in_short(question).omitting(Omission::CommitIndex)
    }

    fn write_purge_mark(&mut self) -> Result<(), String> {
        let Some(id) = self.state.compacted else { return Ok(()) };
        let stored = self.records().number(Role::Purged);
        // If the mark dates from the conversion and no field holds it, it was taken from the snapshot.
        let is_from_conversion = self.note.left_with.is_some_and(|(first, _)| id.index.0 < first);
        if is_from_conversion && stored.unwrap_or_default() == 0 {
            return Ok(());
        }
        let changes = self.id_changes(PURGED, id, self.first_entry().as_ref())?;
        self.apply(&changes)?;
        if stored != Some(id.index.0) {
            self.write_members_of_mark(id);
        }
        Ok(())
    }

    /// Updates the ConfState in a purge mark that is the metadata of a snapshot, and now holds `id`.
    fn write_members_of_mark(&mut self, id: LogId) {
        let record = self.description.record_for(AdapterRecord::Members);
        let members = record.and_then(|record| self.stable.get(&record.stable_key())).cloned();
        let Some(members) = members.filter(|members| has_voters(&members.bytes) == Some(true))
        else {
            return;
        };
        for (record, _) in self.description.layout.fields(Role::Purged) {
            let Some(mark) = self.stable.get_mut(&record.stable_key()) else { continue };
            let Some((found, old_members)) = snapshot_metadata(&mark.bytes) else { continue };
            if found == id && has_voters(&old_members) == Some(true) {
                let bytes = write_snapshot_metadata(Flavor::Eraftpb, id, &members.bytes);
                *mark = StableValue::bytes(&bytes);
            }
        }
    }

    /// Updates the fields that repeat where the log begins or ends.
    fn write_ends(&mut self) -> Result<(), String> {
        let LogState { bounds, compacted, .. } = *self.state;
        let left = self.note.left_with;
        if bounds.is_none() && left.is_none() && compacted.is_none() {
            return Ok(());
        }
        let last = self.last_id().unwrap_or(LogId { index: LogIndex(0), term: Term(0) });
        let ends = Ends { bounds, rows: bounds.map_or(0, IndexRange::count), terms: None };
        let next = last.index.0.saturating_add(1);
        let mut changes = self.id_changes(LAST, last, self.last.as_ref())?;
        for role in [Role::FirstIndex, Role::NextIndex, Role::Entries] {
            changes.push((role, number(ends.follower(role).unwrap_or(next))));
        }
        // An unknown field cannot be written, but it is still right if its end has not moved.
        let now = ends_of(self.state, compacted.map(|id| id.index.0));
        changes.retain(|(role, _)| {
            let has_moved = match role {
                Role::FirstIndex => now.map(|(first, _)| first) != left.map(|(first, _)| first),
                Role::Entries => now != left,
                _ => now.map(|(_, last)| last) != left.map(|(_, last)| last),
            };
            has_moved || self.description.layout.fields(*role).all(|(_, field)| !field.is_unknown())
        });
        self.apply(&changes)
    }

    /// Advances the commit index in the records. It is never lowered.
    fn write_commit(&mut self) -> Result<(), String> {
        let stored = self.records().number(Role::Commit).unwrap_or_default();
        let purged = self.state.compacted.map(|id| id.index);
        let last = self.state.bounds.map(IndexRange::last).or(purged);
        if stored > last.map_or(0, |last| last.0) {
            return Err(format!("its record has {stored}, which is beyond the end of the log"));
        }
        let Some(commit) = self.state.hard.commit else { return Ok(()) };
        if commit.0 <= stored || Some(commit) < purged {
            return Ok(());
        }
        if !self.description.layout.has(Role::Commit) {
            if self.description.no_commit || self.note.stores_no_commit() {
                return Ok(());
            }
            return Err(no_record_has(Role::Commit));
        }
        let entry = (self.lookup)(commit);
        let id = self.committed_id(entry.as_ref());
        let id = id.ok_or_else(|| format!("the log has no entry {commit}"))?;
        let changes = self.id_changes(COMMITTED, id, entry.as_ref())?;
        self.apply(&changes)
    }

    fn first_entry(&self) -> Option<Entry> {
        (self.lookup)(self.state.bounds?.first())
    }

    /// The id of the last entry, or else the purge mark.
    fn last_id(&self) -> Option<LogId> {
        self.last.as_ref().map(Entry::id).or(self.state.compacted)
    }

    /// The id of `entry`, which is the last committed entry, or else the purge mark at the commit index.
    fn committed_id(&self, entry: Option<&Entry>) -> Option<LogId> {
        let purged = self.state.compacted.filter(|id| Some(id.index) == self.state.hard.commit);
        entry.map(Entry::id).or(purged)
    }

    /// The changes that make the fields with these roles hold `id`. `entry` may show its leader.
    fn id_changes(
        &self,
        [index, term, leader]: IdRoles,
        id: LogId,
        entry: Option<&Entry>,
    ) -> Result<Vec<(Role, Value<'static>)>, String> {
        let mut changes = vec![(index, number(id.index.0)), (term, number(id.term.0))];
        let Some(record) = self.description.layout.record_with(leader) else { return Ok(changes) };
        if let Some(node) = self.leader_of(id.term, entry) {
            changes.push((leader, node));
        } else if self.records().number(term) != Some(id.term.0) {
            // The stored leader is only still right if the term is the same.
            return Err(format!(
                "the {} needs the id of the node that proposed an entry, which is unknown without \
                 `leader` in the section [log]",
                record.words()
            ));
        }
        Ok(changes)
    }

    /// The leader of `term`, from the row of `entry` or else from the records of an adapter.
    fn leader_of(&self, term: Term, entry: Option<&Entry>) -> Option<Value<'static>> {
        let log = &self.description.layout.log;
        // Only the leader of a term proposes its entries, so any entry of that term names it.
        if let Some(entry) = entry
            && entry.term == term
            && let Some(field) = &log.leader
            && let Some(of) = self.description.value_type(&log.table)
            && let Some(node) = field.read(&of, entry.payload_bytes())
        {
            return Some(node.into_owned());
        }
        let (_, node) = self.returning.leaders.iter().find(|(known, _)| *known == term)?;
        Some(value_of(node).into_owned())
    }

    /// The values for the last committed, the last purged and the last entry, as far as they are known.
    fn current_ids(&self) -> Vec<(Role, Value<'static>)> {
        let committed = self.state.hard.commit.and_then(self.lookup);
        let first = self.first_entry();
        let mut changes = Vec::new();
        for (roles, id, entry) in [
            (COMMITTED, self.committed_id(committed.as_ref()), &committed),
            (PURGED, self.state.compacted, &first),
            (LAST, self.last_id(), &self.last),
        ] {
            if let Some(id) = id {
                changes.extend(self.id_changes(roles, id, entry.as_ref()).unwrap_or_default());
            }
        }
        changes
    }

    /// Writes all changes, or none.
    fn apply(&mut self, changes: &Changes<'_>) -> Result<(), String> {
        let mut stable = self.stable.clone();
        for (position, record) in self.description.layout.records.iter().enumerate() {
            let Some(role) = self.outdated_role(record, changes) else { continue };
            // The term and the vote are written together, so either may be the obstacle.
            let with_vote = role == Role::CurrentTerm && record.has(Role::Vote);
            let also = if with_vote { " and `vote`" } else { "" };
            let cannot = |why: &str| {
                format!(
                    "raftlog cannot write `{}`{also} into the {}: {why}",
                    role.as_str(),
                    record.words()
                )
            };
            let written = self.rewritten(record, changes).map_err(|why| cannot(&why))?;
            if let Some(in_bincode) = &self.returning.in_bincode
                && let Some(variant) = in_bincode.records.get(position)
                && self.rewritten(variant, changes).is_ok_and(|other| other != written)
            {
                return Err(cannot(
                    "raftlog cannot determine whether its numbers are `varint` or `bincode`",
                ));
            }
            match written {
                Some(bytes) => stable.insert(record.stable_key(), StableValue::bytes(&bytes)),
                None => stable.remove(&record.stable_key()),
            };
        }
        self.stable = stable;
        Ok(())
    }

    /// The role of the first change that `record` does not hold yet.
    fn outdated_role(&self, record: &Record, changes: &Changes<'_>) -> Option<Role> {
        for (role, value) in changes {
            let Some(field) = record.fields.get(role) else { continue };
            let is_current = if field.is_unknown() {
                !role.is_term_or_vote() && self.has_in_unread_part(record, value)
            } else if *role == Role::Vote && *value == Value::None {
                self.has_no_vote_in(record, field)
            } else {
                self.records().read(record, field).as_ref() == Some(value)
            };
            if !is_current {
                return Some(*role);
            }
            // The application's own type has written the record of an adapter. If the record has the
            // current term or index, which is the first change, a wrong field must not change the rest.
            if self.description.kept.contains(&record.stable_key()) {
                break;
            }
        }
        None
    }

    /// Whether the application has put `value` into a part of `record` that the layout cannot read.
    fn has_in_unread_part(&self, record: &Record, value: &Value<'_>) -> bool {
        let Some(old) = record.bytes_in(&self.state.stable) else { return false };
        let Some(number) = value.as_u64() else { return false };
        self.description.parts(record, old).iter().any(|part| part.holds(number))
    }
}
