//! Keys in which a store repeats where its log begins or ends. Nobody updates them while the log is
//! on FastLog, and a store that gets them back unchanged does not see its newest entries.

use crate::codec::ValueCodec;
use crate::formats::embedded::{
    GroupLayout, Obstacle, Omission, Question, Record, is_key_of_hashicorp, raft_rs,
};
use crate::formats::redb::described::{Part, RecordedLayout, holds_number, with_number};
use crate::formats::redb::layout::Layout;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::derived::{
    OtherData, UNKNOWN_ROWS_MAX, UnknownRecord, is_independent_of_log,
};
use crate::formats::redb::other_tables::keys::{origin_of, other_keys, record_name};
use crate::formats::redb::other_tables::stale::{Change, Fix, question, question_about_unknown};
use crate::formats::redb::other_tables::{StateKeys, Whereabouts, purged_on_redb};
use crate::formats::redb::words::{Topic, Words, boundary_of, end_named};
use raftlog_model::{Entry, LogIndex, LogState, StableMap, StableValue};

type Lookup<'l> = &'l dyn Fn(LogIndex) -> Option<Entry>;

/// What becomes of the rows beside a log that has changed.
#[derive(Default)]
pub(crate) struct Refreshed {
    /// The new values of the keys that hold an end of the log.
    pub updated: StableMap,
    /// A question for each other row that may describe the log as it was.
    pub stale: Vec<Obstacle>,
}

/// Examines the keys of the group with this `state` in redb, and the `other_data` of its file.
pub(crate) fn refresh(
    change: &Change,
    state: &LogState,
    other_data: Option<&OtherData>,
    lookup: Lookup<'_>,
) -> Refreshed {
    let note = RedbNote::read(&state.note);
    let mut rows =
        Rows { change, state, note, lookup, found: Refreshed::default(), unknown: Vec::new() };
    if let Some(description) = RecordedLayout::of(state) {
        rows.examine_records(&description);
    } else if GroupLayout::of(state).is_some_and(|layout| layout.is_of_hashicorp()) {
        rows.examine_keys_of_hashicorp();
    } else if let Some((_, layout)) = origin_of(state) {
        rows.examine_keys(&layout);
    }
    if let Some(data) = other_data {
        rows.examine_other_data(data);
    }
    if let Some(keys) = StateKeys::of(state) {
        rows.unknown.retain(|key| !keys.has(key));
        rows.examine_state_keys(&keys, other_data);
    }
    if !rows.unknown.is_empty() {
        rows.found.stale.push(question_about_unknown(&rows.unknown));
    }
    rows.found
}

struct Rows<'r> {
    change: &'r Change,
    state: &'r LogState,
    note: RedbNote,
    lookup: Lookup<'r>,
    found: Refreshed,
    /// The rows and tables that no role describes. They share one question.
    unknown: Vec<Vec<u8>>,
}

impl Rows<'_> {
    fn value(&self, key: &[u8]) -> &[u8] {
        self.state.stable.get(key).map_or(&[], |value| &value.bytes)
    }

    fn is_unrelated(&self, name: &[u8]) -> bool {
        self.note.unrelated.iter().any(|declared| declared.as_bytes() == name)
    }

    /// The user may declare a row with the `name` `TABLE/KEY` by that name, by its table or by its key.
    fn is_row_unrelated(&self, name: &[u8]) -> bool {
        self.note.unrelated.iter().map(String::as_bytes).any(|declared| {
            let is_table = name.strip_prefix(declared).is_some_and(|rest| rest.starts_with(b"/"));
            let is_key = name.strip_suffix(declared).is_some_and(|rest| rest.ends_with(b"/"));
            name == declared || is_table || is_key
        })
    }

    fn ask(&mut self, name: &[u8], fix: Fix) {
        self.found.stale.push(question(name, fix));
    }

    /// Whether an unknown row may still have its `value` from the old log. `import_from` gives the state machine
    /// the old store as a whole, with every such row.
    fn is_left_behind(&self, value: &[u8]) -> bool {
        let is_in_imported_store = self.note.imported_groups.is_some()
            && self.note.source_end.is_some()
            && self.note.left_with.is_none();
        is_in_imported_store || self.change.has_left_behind(value)
    }

    /// A state machine that has no file of its own must still reach the first entry.
    fn examine_state_keys(&mut self, keys: &StateKeys<'_>, other_data: Option<&OtherData>) {
        if self.note.other_tables == Some(Whereabouts::SplitOff) {
            return;
        }
        let (first, _) = self.change.now;
        let purged = LogIndex(first.saturating_sub(1));
        // The state machine may have a table too, which shows how far it has come.
        let codec = GroupLayout::of(self.state).map_or(ValueCodec::Raw, |layout| layout.codec());
        let mut rows = other_data.iter().flat_map(|data| &data.rows);
        if rows.any(|row| row.applied(codec).is_some_and(|applied| applied.index >= Some(purged))) {
            return;
        }
        let was_on_redb = |value: &[u8]| self.is_left_behind(value);
        if !keys.is_outdated(purged, purged_on_redb(self.state), was_on_redb) {
            return;
        }
        let cause = format!(
            "the state machine in {} has not followed the log, so it lacks entries that are purged",
            keys.words()
        );
        let answer = "add --other-tables-from, with a redb file that has the current state under the same keys";
        let question = Question::new(
            "Which file has the current state machine?",
            ["--other-tables-from FILE"],
        );
        let obstacle = Obstacle::question(cause, answer).in_short(question);
        self.found.stale.push(obstacle.omitting(Omission::Snapshot));
    }

    /// A layout has already updated each field that has a role.
    fn examine_records(&mut self, description: &RecordedLayout) {
        for (record, parts) in description.undescribed(&self.state.stable) {
            let key = record.stable_key();
            let value = self.value(&key);
            // Node ids may be equal to any index.
            let is_members = record.fields.is_empty()
                && raft_rs::is_record(Record::Members, &key, value)
                && !raft_rs::is_opaque(Record::Members, value);
            let is_declared = self.is_unrelated(&key) || self.is_unrelated(record.key.as_bytes());
            if is_members || is_declared || description.has_guessed_field_in(record) {
                continue;
            }
            let has_own_table = !record.fields.is_empty() && record.key == "{group}";
            let own_name = if record.is_of_log() {
                &b""[..]
            } else if has_own_table {
                record.table.as_bytes()
            } else {
                record.key.as_bytes()
            };
            let stored = record.fields.is_empty().then_some((&key[..], value));
            if self.change.outdates_record(own_name, stored, &parts) {
                self.ask(&key, Fix::Layout);
            } else if description.is_unknown(record) && self.is_left_behind(value) {
                self.unknown.push(key);
            } else if description.has_unknown_member(record, &parts)
                && self.change.has_passed_old_rows()
            {
                self.ask(&key, Fix::Layout);
            }
        }
    }

    /// An earlier release has not recorded where such a log began and ended.
    fn examine_keys_of_hashicorp(&mut self) {
        if self.note.left_with.is_none() {
            return;
        }
        for (key, value) in &self.state.stable {
            let is_known = is_key_of_hashicorp(key) || is_independent_of_log(key);
            if !is_known && !self.is_unrelated(key) && self.change.has_left_behind(&value.bytes) {
                self.unknown.push(key.to_vec());
            }
        }
    }

    /// The keys in the record tables of a log in a named encoding.
    fn examine_keys(&mut self, layout: &Layout) {
        let keys = other_keys(self.state);
        let are_few = keys.len() <= UNKNOWN_ROWS_MAX;
        for key in keys {
            if self.is_unrelated(key) {
                continue;
            }
            let row = layout.confs.iter().find_map(|table| table.row_key(key));
            let row = row.filter(|row| !row.is_empty()).unwrap_or(key);
            let declared = self.declared_end(key);
            let new = match declared {
                Some(end) => self.with_new_end(key, end, true),
                None => {
                    named_end(key, row, layout).and_then(|end| self.with_new_end(key, end, false))
                }
            };
            let value = self.value(key);
            if let Some(new) = new {
                self.found.updated.insert(key.to_vec(), StableValue::bytes(&new));
            } else if declared.is_some() {
                self.ask(key, Fix::Layout);
            } else if self.change.outdates_record(row, Some((key, value)), &Part::of(value, [])) {
                // A flag is offered only if it can work.
                let flag_works = self.with_new_end(key, Topic::Last, true).is_some();
                self.ask(key, if flag_works { Fix::Flag } else { Fix::Layout });
            } else if are_few && self.is_unknown(key, row, layout) && self.is_left_behind(value) {
                self.unknown.push(key.to_vec());
            }
        }
    }

    /// Whether `key` is in a table with a record of the log, and its name does not say what it is. The rules
    /// for raft-rs judge the records of a snapshot and of a purge.
    fn is_unknown(&self, key: &[u8], row: &[u8], layout: &Layout) -> bool {
        let table_of =
            |key: &[u8]| layout.confs.iter().position(|table| table.row_key(key).is_some());
        let others = other_keys(self.state);
        let mut log_keys = self.state.stable.keys().filter(|own| !others.contains(&own.as_slice()));
        let is_beside_vote = log_keys.any(|own| table_of(own) == table_of(key));
        let is_of_snapshot = layout.confs.iter().any(|table| {
            table.row_key(key).is_some()
                && Words::of(table.label.as_bytes()).topic() == Some(Topic::Snapshot)
        });
        is_beside_vote
            && !is_of_snapshot
            && boundary_of(key).is_none()
            && !is_independent_of_log(row)
    }

    fn declared_end(&self, key: &[u8]) -> Option<Topic> {
        let has_key = |role: &str| {
            self.note.keys.get(role).and_then(|noted| noted.name.as_deref()).map(str::as_bytes)
                == Some(key)
        };
        if has_key("first-index") {
            return Some(Topic::First);
        }
        has_key("last-index").then_some(Topic::Last)
    }

    /// The value of `key` with the current index, or the current id, of that `end`.
    fn with_new_end(&self, key: &[u8], end: Topic, is_certain: bool) -> Option<Vec<u8>> {
        let old = self.value(key);
        let index = end_like(old, self.change, end, is_certain);
        if index.is_some() || end != Topic::Last {
            return index;
        }
        last_id_like(old, self.change, is_certain, self.lookup, self.state)
    }

    fn examine_other_data(&mut self, data: &OtherData) {
        let mut asked = Vec::new();
        for row in &data.rows {
            let name = row.name();
            if !self.is_row_unrelated(&name) && self.change.outdates_row(row) {
                self.ask(&name, Fix::Layout);
                asked.extend([name, row.table.clone().into_bytes()]);
            }
        }
        for UnknownRecord { name, value } in &data.unknown {
            let is_new = !asked.contains(name) && !self.unknown.contains(name);
            if is_new && !self.is_row_unrelated(name) && self.is_left_behind(value) {
                self.unknown.push(name.clone());
            }
        }
        for table in &data.numbered_tables {
            if !self.is_unrelated(table.name.as_bytes()) && self.change.outdates_table(table) {
                self.unknown.push(table.name.clone().into_bytes());
            }
        }
    }
}

/// The end of the log that the name of `key` speaks of. `row` is that key without its table.
fn named_end(key: &[u8], row: &[u8], layout: &Layout) -> Option<Topic> {
    let words = Words::of(row);
    let last_id = words.topic().filter(|topic| *topic == Topic::Last && words.says_log());
    end_named(record_name(key, &layout.confs).as_bytes()).or(last_id)
}

/// The current index of an `end` in the encoding that gives `old` for that end at the conversion. The
/// user's word (`is_certain`) counts only if the log had no ends then.
fn end_like(old: &[u8], change: &Change, end: Topic, is_certain: bool) -> Option<Vec<u8>> {
    /// No log gets this far, so a larger number is in another byte order.
    const INDEX_MAX: u64 = 1 << 40;
    let of = |(first, last): (u64, u64)| if end == Topic::First { first } else { last };
    let (left, now) = (change.left.map(of), of(change.now));
    if left == Some(now) && holds_number(old, now) {
        return Some(old.to_vec());
    }
    let was_end = |number| Some(number) == left || number == now;
    with_number(old, &was_end, now).or_else(|| {
        with_number(old, &|number| is_certain && left.is_none() && number < INDEX_MAX, now)
    })
}

/// Like [`end_like`], for the log id of the last entry.
fn last_id_like(
    old: &[u8],
    change: &Change,
    is_certain: bool,
    lookup: Lookup<'_>,
    state: &LogState,
) -> Option<Vec<u8>> {
    let layout = GroupLayout::of(state)?;
    let new = layout.last_id_like(old, state, lookup)?;
    // Numbers without names decode in any order, so they have to be the original ones.
    let is_original = match (layout.codec().log_id(old)?, change.left) {
        (Some(id), Some((_, last))) => {
            id.index.0 == last && change.left_term.is_none_or(|term| term == id.term.0)
        }
        (id, left) => is_certain && left.is_none() && id.map(|id| id.term) <= state.hard.term,
    };
    (is_original || new == old).then_some(new)
}
