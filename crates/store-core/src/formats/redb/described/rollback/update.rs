//! Writes what FastLog knows into the records of a program. A record that the program has kept up to
//! date itself stays as it is.

use crate::codec::Flavor;
use crate::codec::raft_protobuf::{has_voters, snapshot_metadata, write_snapshot_metadata};
use crate::formats::embedded::{Obstacle, Omission, Record as AdapterRecord, current_candidate};
use crate::formats::redb::agreement::{Agreement, agreement_at_conversion};
use crate::formats::redb::described::field::{Field, Form, Number, Step, Value};
use crate::formats::redb::described::fit::Ends;
use crate::formats::redb::described::layout::{Record, Role};
use crate::formats::redb::described::newest_vote::has_newest_vote;
use crate::formats::redb::described::parts::Part;
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::described::records::{Records, value_of, value_words};
use crate::formats::redb::described::rollback::{CORRECT_LAYOUT, Lookup, Returning};
use crate::formats::redb::note::{RedbNote, ends_of};
use crate::formats::redb::other_tables::stale::{Change, Position};
use crate::formats::redb::types::Type;
use raftlog_model::{
    Candidate, Entry, HardState, LogId, LogIndex, LogState, StableMap, StableValue, Term,
};

/// The roles of the index, the term and the leader in the id of an entry.
type IdRoles = [Role; 3];
const COMMITTED: IdRoles = [Role::Commit, Role::CommitTerm, Role::CommitLeader];
const PURGED: IdRoles = [Role::Purged, Role::PurgedTerm, Role::PurgedLeader];
const LAST: IdRoles = [Role::LastIndex, Role::LastTerm, Role::LastLeader];

const U128_BYTES: usize = size_of::<u128>();
const UNKNOWN_BYTE_ORDER: &str =
    "the file does not show whether a vote for a `u128` is stored as `u128le` or as `u128be`";

/// The new values of some fields.
type Changes<'v> = Vec<(Role, Value<'v>)>;

pub(super) struct Update<'u> {
    returning: &'u Returning,
    description: &'u RecordedLayout,
    state: &'u LogState,
    lookup: Lookup<'u>,
    stable: StableMap,
    /// The last entry, as an example of the program's encoding.
    last: Option<Entry>,
}

fn number(number: u64) -> Value<'static> {
    Value::Number(number.into())
}

impl<'u> Update<'u> {
    pub(super) fn new(returning: &'u Returning, lookup: Lookup<'u>) -> Update<'u> {
        let Returning { description, state, .. } = returning;
        let last = state.bounds.and_then(|bounds| lookup(bounds.last()));
        Update { returning, description, state, lookup, stable: state.stable.clone(), last }
    }

    pub(super) fn into_records(self) -> StableMap {
        self.stable
    }

    fn records(&self) -> Records<'_> {
        Records { description: self.description, stable: &self.stable }
    }

    /// An unchanged log gets its original records back, whatever raftlog could write.
    pub(super) fn keeps_original_records(&self, note: &RedbNote) -> bool {
        let is_emptied = self.state.bounds.is_none()
            && note.left_with.is_some_and(|(first, last)| first <= last);
        let has_same_ends = note.left_with.is_some()
            && !is_emptied
            && Change::of(self.state, Position::of(self.state), self.lookup).is_none();
        has_same_ends
            && !self.returning.has_vote_elsewhere
            && self.returning.has_original_records
            && self.has_hard_state()
    }

    /// Whether the records hold the HardState. An earlier release has read a commit index that is now a guess.
    fn has_hard_state(&self) -> bool {
        let mut recorded = self.records().hard_state();
        if let Some((record, _)) = self.description.layout.fields(Role::Commit).next()
            && self.state.hard.commit.is_some()
            && let Some(guessed) = self.description.guessed.field(record, Role::Commit)
        {
            recorded.commit =
                self.records().read(record, &guessed).and_then(|it| it.as_u64()).map(LogIndex);
        }
        recorded == self.state.hard
    }

    /// Writes each record that can be written, and adds an obstacle for each other one.
    pub(super) fn run(&mut self, note: &RedbNote, obstacles: &mut Vec<Obstacle>) {
        let mut vote = self.write_vote();
        let mark = self.write_purge_mark(note.left_with);
        let ends = self.write_ends(note.left_with);
        let commit = self.write_commit(note);
        if commit.is_err() && self.state.hard.term.is_some() {
            // A leader of openraft would otherwise resume, and answer reads at the old commit index.
            vote = vote.and_then(|()| self.apply(&vec![(Role::Granted, number(0))]));
        }
        let vote = vote.and_then(|()| self.compare_vote());
        for cause in [vote, mark, ends].into_iter().filter_map(Result::err) {
            obstacles.push(Obstacle::question(cause, CORRECT_LAYOUT));
        }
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
        let answer = if self.description.layout.has(Role::Commit) {
            format!(
                "{CORRECT_LAYOUT}. If a leader can send the commit index again, --allow-loss commit-index is safe too"
            )
        } else {
            format!(
                "if the application stores no commit index, add --redb-key committed=none. Otherwise {CORRECT_LAYOUT}"
            )
        };
        Obstacle::question(cause, &answer).omitting(Omission::CommitIndex)
    }

    /// Compares the term and the vote that the layout reads in the records with those of the FastLog.
    fn compare_vote(&self) -> Result<(), String> {
        let (wanted, found) = (&self.hard_state_to_write(), self.records().hard_state());
        let shown = |hard: &HardState| {
            let vote = current_candidate(hard).map_or(Value::None, value_of);
            format!("term {} and vote {}", hard.term.unwrap_or_default(), value_words(&vote))
        };
        // A program may also save a newer vote in its own record, and not in the HardState.
        if has_newest_vote(&found, wanted) || shown(&found) == shown(wanted) {
            return Ok(());
        }
        Err("the layout reads another term or vote in the updated records than the FastLog has"
            .to_owned())
    }

    fn write_commit(&mut self, note: &RedbNote) -> Result<(), String> {
        let (purged, stored) = (self.state.compacted, self.records().number(Role::Commit));
        let is_new = |index: &LogIndex| {
            index.0 > stored.unwrap_or_default() && Some(*index) >= purged.map(|id| id.index)
        };
        let last = self.state.bounds.map(|it| it.last()).or(purged.map(|id| id.index));
        if let Some(stored) = stored.filter(|it| *it > last.map_or(0, |last| last.0)) {
            return Err(format!("its record has {stored}, which is beyond the end of the log"));
        }
        let Some(commit) = self.state.hard.commit.filter(is_new) else { return Ok(()) };
        if !self.description.layout.has(Role::Commit) {
            if self.description.no_commit || note.stores_no_commit() {
                return Ok(());
            }
            return Err("no record of the layout has `commit`".to_owned());
        }
        let entry = (self.lookup)(commit);
        let id = entry.as_ref().map(Entry::id).or(purged.filter(|id| id.index == commit));
        let id = id.ok_or_else(|| format!("the log has no entry {commit}"))?;
        let changes = self.id_changes(COMMITTED, id, entry)?;
        self.apply(&changes)
    }

    /// The HardState of the FastLog, with its candidate as the layout reads it in a record.
    fn hard_state_to_write(&self) -> HardState {
        let mut hard = self.state.hard.clone();
        if let Some(vote) = &mut hard.vote
            && let Some(node) = &vote.candidate
            && let Some(bytes) = self.bytes_of_u128(node).or_else(|| self.digits_of(node))
        {
            vote.candidate = Some(Candidate::Bytes(bytes.into()));
        }
        hard
    }

    /// The id of `node` as text, if the stored vote shows that the application writes its ids as digits.
    fn digits_of(&self, node: &Candidate) -> Option<Vec<u8>> {
        let Candidate::Id(id) = node else { return None };
        let Value::Bytes(stored) = self.records().values(Role::Vote).next()? else { return None };
        let stored_id = str::from_utf8(&stored).ok()?.parse::<u64>().ok()?;
        // Digits with a sign or with leading zeros have a format that one example does not show.
        let is_plain = *stored == *stored_id.to_string().as_bytes();
        is_plain.then(|| id.to_string().into_bytes())
    }

    /// The type of the table that has the first field with `role`, and the form of that field.
    fn encoding(&self, role: Role) -> Option<(Type, Form)> {
        let (record, field) = self.description.layout.fields(role).next()?;
        let (Step::Plain(form) | Step::Optional(form)) = field.steps.last()? else { return None };
        Some((self.description.value_type(&record.table)?, *form))
    }

    /// The form of the term, if the serialiser that has written the vote has also written the term.
    fn form_of_term_beside_vote(&self) -> Option<Form> {
        let (record, _) = self.description.layout.fields(Role::Vote).next()?;
        let (term_type, form) = self.encoding(Role::CurrentTerm)?;
        (self.description.value_type(&record.table)? == term_type).then_some(form)
    }

    /// The bytes of the vote at the conversion.
    fn stored_vote(&self) -> Option<Vec<u8>> {
        let records = Records { description: self.description, stable: &self.state.stable };
        let Value::Bytes(bytes) = records.values(Role::Vote).next()? else { return None };
        Some(bytes.into_owned())
    }

    /// A `u128` looks like a UUID, so the layout reads it as bytes.
    fn may_have_u128_vote(&self) -> bool {
        let is_binary_id = |bytes: Vec<u8>| bytes.len() == U128_BYTES && !bytes.is_ascii();
        match self.encoding(Role::Vote) {
            Some((_, Form::Bytes(U128_BYTES))) => true,
            Some((_, Form::Rest)) => self.stored_vote().is_some_and(is_binary_id),
            _ => false,
        }
    }

    /// The form of a `u128` that is written as the term is.
    fn u128_like_term(&self) -> Option<Number> {
        match self.form_of_term_beside_vote()? {
            Form::Number(Number::Little(_)) => Some(Number::Little(U128_BYTES)),
            Form::Number(Number::Big(_)) => Some(Number::Big(U128_BYTES)),
            _ => None,
        }
    }

    /// Whether a vote for another `u128` could not be written.
    pub(super) fn lacks_byte_order(&self) -> bool {
        // A serialiser that writes varints has no fixed width for a number.
        let is_serialised_array = self.form_of_term_beside_vote().is_some()
            && matches!(self.encoding(Role::Vote), Some((_, Form::Bytes(_))));
        self.may_have_u128_vote() && self.u128_like_term().is_none() && !is_serialised_array
    }

    /// A vote for the digits of `node` shows that the 16 bytes are a number. `None` unless the stored vote
    /// or the term shows its byte order.
    fn bytes_of_u128(&self, node: &Candidate) -> Option<Vec<u8>> {
        let id = value_of(node).as_large_number()?;
        if !self.may_have_u128_vote() {
            return None;
        }
        let is_same_node =
            |bytes: &Vec<u8>| *bytes == id.to_le_bytes() || *bytes == id.to_be_bytes();
        self.stored_vote().filter(is_same_node).or_else(|| self.u128_like_term()?.write(id))
    }

    fn write_vote(&mut self) -> Result<(), String> {
        let (new, old, layout) =
            (&self.hard_state_to_write(), self.records().hard_state(), &self.description.layout);
        let Some(Term(term)) = new.term else { return Ok(()) };
        let (voted, is_elsewhere) = (current_candidate(new), self.returning.has_vote_elsewhere);
        if is_elsewhere && new.vote.is_none() && layout.codec().is_none() {
            return Err("the vote has a type that raftlog cannot read, and is not part of the \
                record that has `current_term`"
                .to_owned());
        }
        let is_newer = new.term > old.term
            || new.term == old.term
                && voted.is_some()
                && (is_elsewhere || voted != current_candidate(&old));
        // An adapter has updated its vote, but no copy of the term in another row.
        let has_old_copy = new.term == old.term
            && !self.description.kept.is_empty()
            && self.records().values(Role::CurrentTerm).any(|it| it.as_u64() != Some(term));
        if !is_newer && !has_old_copy {
            return Ok(());
        }
        for (role, is_needed) in [(Role::CurrentTerm, true), (Role::Vote, voted.is_some())] {
            if is_needed && !layout.has(role) {
                return Err(format!("no record of the layout has `{}`", role.as_str()));
            }
        }
        // A field without a fixed length would take the digits.
        let has_digits = voted.is_some_and(|node| value_of(node).as_large_number().is_some());
        if has_digits && self.may_have_u128_vote() {
            return Err(UNKNOWN_BYTE_ORDER.to_owned());
        }
        // No majority has granted the new vote. A node of openraft would otherwise resume as the leader.
        let mut changes = vec![(Role::CurrentTerm, number(term)), (Role::Granted, number(0))];
        match voted {
            Some(voted) => {
                changes.extend([(Role::VoteTerm, number(term)), (Role::Vote, value_of(voted))])
            }
            // A vote with a term of its own expires by itself.
            None if layout.has(Role::VoteTerm) => {}
            None => changes.push((Role::Vote, Value::None)),
        }
        self.apply(&changes)
    }

    fn write_purge_mark(&mut self, left: Option<(u64, u64)>) -> Result<(), String> {
        let stored = self.records().number(Role::Purged);
        // A mark of the conversion that no field holds was taken from the snapshot.
        let is_of_snapshot = |id: &LogId| {
            stored.unwrap_or_default() == 0 && left.is_some_and(|(first, _)| id.index.0 < first)
        };
        let Some(id) = self.state.compacted.filter(|id| !is_of_snapshot(id)) else { return Ok(()) };
        let first = self.state.bounds.and_then(|bounds| (self.lookup)(bounds.first()));
        let changes = self.id_changes(PURGED, id, first)?;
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

    /// Updates the keys that repeat where the log begins or ends.
    fn write_ends(&mut self, left: Option<(u64, u64)>) -> Result<(), String> {
        let LogState { bounds, compacted, .. } = *self.state;
        if bounds.is_none() && left.is_none() && compacted.is_none() {
            return Ok(());
        }
        let entry = self.last.clone();
        let last = entry.as_ref().map(Entry::id).or(compacted);
        let last = last.unwrap_or(LogId { index: LogIndex(0), term: Term(0) });
        let ends = Ends { bounds, rows: bounds.map_or(0, |bounds| bounds.count()), terms: None };
        let next = last.index.0.saturating_add(1);
        let mut changes = self.id_changes(LAST, last, entry)?;
        for role in [Role::FirstIndex, Role::NextIndex, Role::Entries] {
            changes.push((role, number(ends.follower(role).unwrap_or(next))));
        }
        let now = ends_of(self.state, compacted.map(|id| id.index.0));
        let has_moved = |role: Role| match role {
            Role::FirstIndex => now.map(|(first, _)| first) != left.map(|(first, _)| first),
            Role::Entries => now != left,
            _ => now.map(|(_, last)| last) != left.map(|(_, last)| last),
        };
        let is_unknown = |role| self.description.layout.fields(role).any(|(_, it)| it.is_unknown());
        changes.retain(|(role, _)| has_moved(*role) || !is_unknown(*role));
        self.apply(&changes)
    }

    /// The changes that make the fields with these roles hold `id`. The leader is that of `entry`, if
    /// it has the same term.
    fn id_changes(
        &self,
        roles: IdRoles,
        id: LogId,
        entry: Option<Entry>,
    ) -> Result<Changes<'static>, String> {
        let ([index, term, leader], layout) = (roles, &self.description.layout);
        let mut changes = vec![(index, number(id.index.0)), (term, number(id.term.0))];
        let Some((record, _)) = layout.fields(leader).next() else { return Ok(changes) };
        let in_row = entry.filter(|entry| entry.term == id.term).and_then(|entry| {
            let of = self.description.value_type(&layout.log.table)?;
            layout.log.leader.as_ref()?.read(&of, entry.payload_bytes()).map(Value::into_owned)
        });
        let known = self.returning.leaders.iter().find(|(term, _)| *term == id.term);
        // Only the leader of a term proposes its entries.
        let in_row = in_row.or_else(|| Some(value_of(&known?.1).into_owned()));
        if in_row.is_none() && self.records().number(term) != Some(id.term.0) {
            return Err(format!(
                "the {} needs the id of the node that proposed an entry, which is unknown without \
                 `leader` in the section [log]",
                record.words()
            ));
        }
        changes.extend(in_row.map(|node| (leader, node)));
        Ok(changes)
    }

    /// The values for the last committed, the last purged and the last entry, as far as they are known.
    fn current_ids(&self) -> Changes<'static> {
        let LogState { hard, compacted, bounds, .. } = self.state;
        let committed = hard.commit.and_then(self.lookup);
        let first = bounds.and_then(|bounds| (self.lookup)(bounds.first()));
        let purged_commit = compacted.filter(|id| Some(id.index) == hard.commit);
        let ids = [
            (COMMITTED, committed.as_ref().map(Entry::id).or(purged_commit), committed),
            (PURGED, *compacted, first),
            (LAST, self.last.as_ref().map(Entry::id).or(*compacted), self.last.clone()),
        ];
        let changes =
            |(roles, id, entry): (_, Option<_>, _)| self.id_changes(roles, id?, entry).ok();
        ids.into_iter().filter_map(changes).flatten().collect()
    }

    /// Writes all changes, or none.
    fn apply(&mut self, changes: &Changes<'_>) -> Result<(), String> {
        let mut stable = self.stable.clone();
        for (at, record) in self.description.layout.records.iter().enumerate() {
            let is_due = |(role, value): &&(Role, Value<'_>)| {
                record.fields.get(role).is_some_and(|field| match field.is_unknown() {
                    true => role.is_term_or_vote() || !self.holds(record, value),
                    false => self.records().read(record, field).as_ref() != Some(value),
                })
            };
            // The program's own type has written the record of an adapter. If that has the current term or
            // index, a wrong field must not change the rest.
            let is_kept = self.description.kept.contains(&record.stable_key());
            let own = changes.iter().filter(|(role, _)| record.fields.contains_key(role));
            let mut decisive = own.take(if is_kept { 1 } else { changes.len() });
            let Some((role, _)) = decisive.find(is_due) else { continue };
            let cannot = |why: &str| {
                format!(
                    "raftlog cannot write `{}` into the {}: {why}",
                    role.as_str(),
                    record.words()
                )
            };
            let written = self.written(record, changes).map_err(cannot)?;
            let in_bincode = self.returning.in_bincode.as_ref().and_then(|it| it.records.get(at));
            if in_bincode
                .is_some_and(|it| self.written(it, changes).is_ok_and(|other| other != written))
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

    /// Whether the program has put `value` into a part of `record` that the layout cannot read.
    fn holds(&self, record: &Record, value: &Value<'_>) -> bool {
        let found = self.state.stable.get(&record.stable_key()).zip(value.as_u64());
        found.is_some_and(|(old, number)| {
            self.description.parts(record, &old.bytes).iter().any(|part| part.holds(number))
        })
    }

    /// Refuses `changes` after which a part of a record that no field describes would be outdated: the
    /// term in a log id, or the flag that a majority has granted a vote.
    fn refuse_half_update(
        &self,
        record: &Record,
        old: &[u8],
        changes: &Changes<'_>,
    ) -> Result<(), &'static str> {
        let (parts, has) =
            (self.description.parts(record, old), |role| record.fields.contains_key(&role));
        let new = |role| changes.iter().find(|(it, _)| *it == role).and_then(|(_, it)| it.as_u64());
        let is_flag = |part: &Part<'_>| part.is_set_flag(old);
        if new(Role::Granted).is_some()
            && has(Role::CurrentTerm)
            && !has(Role::Granted)
            && parts.iter().any(is_flag)
        {
            return Err("it seems to have openraft's flag for a granted vote; add `granted`");
        }
        let keeps_old_term = |[index, term, _]: IdRoles| {
            let old_index = self.records().read(record, record.fields.get(&index)?)?.as_u64()?;
            let left = RedbNote::read(&self.state.note).left_terms.map(|(term, _)| term);
            let old_term = (self.lookup)(LogIndex(old_index)).map(|it| it.term.0).or(left)?;
            Some(new(term)? != old_term && parts.iter().any(|part| part.holds(old_term)))
        };
        match record.fields.len() == 1
            && [COMMITTED, PURGED, LAST].map(keeps_old_term).contains(&Some(true))
        {
            true => Err("it seems to be a log id; add the fields for its term and its leader"),
            false => Ok(()),
        }
    }

    /// Whether the layout reads ids in the stored `record` that the log has had, and turns the `new`
    /// bytes back into the stored ones with the stored values.
    fn reproduces(&self, record: &Record, new: &[u8]) -> bool {
        let (records, key) = (self.records(), record.stable_key());
        let read = |role: Role| records.read(record, record.fields.get(&role)?);
        let (_, last) = RedbNote::read(&self.state.note).left_with.unwrap_or_default();
        let is_impossible = |[role, term, _]: IdRoles| {
            let [index, term] = [role, term].map(|it| read(it)?.as_u64());
            term.map(Term) > self.state.hard.term
                || role == Role::LastIndex && index.is_some_and(|it| (1..last).contains(&it))
        };
        // The conversion has compared the recorded layout with the log.
        if self.description.is_corrected && [COMMITTED, LAST].into_iter().any(is_impossible) {
            return false;
        }
        if let Some(index) = read(Role::Purged).and_then(|value| value.as_u64()) {
            let term = read(Role::PurgedTerm).and_then(|value| value.as_u64());
            match agreement_at_conversion(LogIndex(index), term.map(Term), self.state) {
                Agreement::Contradicted => return false,
                Agreement::LeavesGap if self.description.is_corrected => return false,
                _ => {}
            }
        }
        let values: Changes<'_> =
            record.fields.keys().filter_map(|it| Some((*it, read(*it)?))).collect();
        let stable = &StableMap::from([(key.clone(), StableValue::bytes(new))]);
        // An absent value is no example.
        values.iter().any(|(_, value)| *value == Value::None)
            || Records { stable, ..records }.written(record, &values, None).as_deref()
                == self.stable.get(&key).map(|old| &*old.bytes)
    }

    /// Whether release 0.9.0 or an earlier one has given `record` a width and a byte order that no other number
    /// of the application shows.
    fn was_guessed_from_zeros(&self, record: &Record) -> bool {
        let is_zero = |record: &Record| {
            let stored = self.state.stable.get(&record.stable_key());
            stored.is_some_and(|stored| stored.bytes.iter().all(|byte| *byte == 0))
        };
        if !is_zero(record)
            || self.description.is_corrected
            || RedbNote::read(&self.state.note).is_seen_certain
        {
            return false;
        }
        let layout = &self.description.layout;
        let mut examples = Vec::from_iter(layout.log.term.iter().chain(&layout.log.index));
        for other in layout.records.iter().filter(|other| !is_zero(other)) {
            examples.extend(other.fields.values());
        }
        let shown = Vec::from_iter(examples.into_iter().filter_map(fixed_number));
        record.fields.values().filter_map(fixed_number).any(|number| !shown.contains(&number))
    }

    /// Whether the tag of an optional `field` may be a version byte, because the term begins with one too.
    fn may_have_version_for_tag(&self, field: &Field, of: &Type) -> bool {
        let begins_with_tag = |field: &Field| matches!(field.steps[..], [Step::Optional(_)]);
        let is_declared = self.description.is_confirmed || self.description.is_corrected;
        let mut terms = self.description.layout.fields(Role::CurrentTerm);
        matches!(of, Type::Bytes(_))
            && !is_declared
            && field.none.is_none()
            && begins_with_tag(field)
            && terms.any(|(_, term)| begins_with_tag(term))
    }

    /// The bytes of a record after the changes; `None` if its row goes away.
    fn written(
        &self,
        record: &Record,
        changes: &Changes<'_>,
    ) -> Result<Option<Vec<u8>>, &'static str> {
        let of =
            self.description.value_type(&record.table).ok_or("the redb file had no such table")?;
        let old = self.stable.get(&record.stable_key()).map(|value| &*value.bytes);
        let record = &*record.resolved(&of, old.unwrap_or_default());
        let own: Vec<_> = changes
            .iter()
            .filter_map(|(role, value)| Some((record.fields.get(role)?, *role, value)))
            .collect();
        if let [(field, Role::Vote, Value::None)] = own[..]
            && record.fields.len() == 1
            && !has_own_none(field)
        {
            // A new store has no such row either, so its program copes with that.
            return Ok(None);
        }
        if record.has_unordered_mark() {
            return Err(
                "the order of its index and its term is unknown; correct `purged` and `purged_term`",
            );
        }
        if old.is_none() && self.description.is_incomplete(record) {
            return Err("the node has no such record yet, and the layout lists it as `incomplete`");
        }
        if matches!(of, Type::Bytes(_)) && self.was_guessed_from_zeros(record) {
            return Err("the old file had only zeros there, which show no encoding");
        }
        if old.is_some_and(|old| may_have_checksum(record, old)) {
            return Err("the record may have a checksum");
        }
        let is_unshown_none = |(field, _, value): &(&Field, Role, &Value<'_>)| {
            let is_shown = old.is_some_and(|old| field.read(&of, old) == Some(Value::None));
            let is_known =
                may_be_empty(record, field) && !self.may_have_version_for_tag(field, &of);
            **value == Value::None && !is_shown && !is_known
        };
        if own.iter().any(is_unshown_none) {
            return Err(
                "raftlog cannot determine how the application writes \"no vote\"; add `none 0` to \
                 `vote` if it writes that number, or `none null`",
            );
        }
        old.map(|old| self.refuse_half_update(record, old, changes)).transpose()?;
        let row = self.last.as_ref().map(Entry::payload_bytes);
        // A new record needs all its fields at once.
        let others = if old.is_none() { self.current_ids() } else { Vec::new() };
        let bytes = self.records().written(record, &[&changes[..], &others].concat(), row);
        let is_number_for_name = |(field, role, value): &(&Field, Role, &Value<'_>)| {
            let stored = old.and_then(|old| field.read(&of, old));
            *role == Role::Vote
                && matches!((stored, value), (Some(Value::Bytes(name)), Value::Number(_)) if !name.is_empty())
        };
        let bytes = bytes.ok_or(if own.iter().any(is_number_for_name) {
            "the record has a name, but the application has given FastLog a number. If the name ends \
             with that number, as in `node-3`, write `vote = \"skip 5, decimal\"`"
        } else {
            "the layout has no encoding for it, or does not describe the other fields of its value"
        })?;
        let is_read =
            |(field, _, value): &(&Field, Role, &Value<'_>)| reads_as(field, (&of, &bytes), value);
        let is_whole =
            record.fields.values().all(|it| it.is_unknown() || it.read(&of, &bytes).is_some());
        match (own.iter().all(is_read), is_whole) {
            (true, true) if !self.reproduces(record, &bytes) => {
                Err("the layout does not reproduce its original bytes from the original values")
            }
            (true, true) => Ok(Some(bytes)),
            (false, _) => Err(
                "the layout gives that field two meanings, which now differ; remove the one that \
                 the application does not mean",
            ),
            (_, false) => Err("the values of its other fields are not known"),
        }
    }
}

/// The form of `field`, if it is a number of several bytes with a fixed width.
fn fixed_number(field: &Field) -> Option<Number> {
    let Step::Plain(Form::Number(number)) = field.steps.last()? else { return None };
    (number.width() > Some(1)).then_some(*number)
}

fn reads_as(field: &Field, (of, bytes): (&Type, &[u8]), value: &Value<'_>) -> bool {
    // A large node id is written from its digits, and read as a number.
    field.read(of, bytes).is_some_and(|found| value_words(&found) == value_words(value))
}

/// Whether the layout says how the program writes "no value".
fn has_own_none(field: &Field) -> bool {
    field.none.is_some() || matches!(field.steps.last(), Some(Step::Optional(_)))
}

/// Like [`has_own_none`], or a library has defined the form. JSON and its kin do not show an `Option`
/// that has a value, but the `voted_for` of openraft is one.
fn may_be_empty(record: &Record, field: &Field) -> bool {
    match field.steps.last() {
        Some(Step::Path(_, path)) if record.fields.contains_key(&Role::Granted) => {
            field.none.is_some() || path.last().is_some_and(|name| name == "voted_for")
        }
        Some(Step::Plain(Form::Rest)) => true,
        _ => has_own_none(field),
    }
}

/// Whether a record has the name of a checksum in it, or four bytes before or after its fields that
/// look like one. A change would make such a record invalid.
fn may_have_checksum(record: &Record, bytes: &[u8]) -> bool {
    let extents = || record.fields.values().filter_map(|field| field.extent(bytes));
    let before = bytes.get(..extents().map(|it| it.start).min().unwrap_or(0)).unwrap_or_default();
    let after =
        bytes.get(extents().map(|it| it.end).max().unwrap_or(bytes.len())..).unwrap_or_default();
    let looks_random = |four: &[u8]| {
        four.iter().filter(|byte| **byte == 0).count() < 2 && !four.iter().all(u8::is_ascii_graphic)
    };
    let has_name = |name: &[u8]| bytes.windows(name.len()).any(|it| it.eq_ignore_ascii_case(name));
    let edges = [before.first_chunk::<4>(), before.last_chunk(), after.last_chunk()];
    edges.into_iter().flatten().any(|four| looks_random(four))
        || has_name(b"crc")
        || has_name(b"checksum")
}
