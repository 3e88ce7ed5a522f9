//! Moves the keys of an adapter to the records of a layout.
//!
//! 1. A key that is none of the adapter's own records only gets its name in the layout.
//! 2. An own record replaces the corresponding row, if the two agree in their encoding, or have the same
//!    name and the adapter's key is not only assumed. For a ConfState or a snapshot in the protobuf of
//!    raft-rs, only the encoding counts. If the layout has no such row, it gets a record under the
//!    adapter's key, unless that key is only assumed.
//! 3. A vote, a commit index or a purge mark without a row is dropped: `update` writes its numbers from the
//!    state, or reports an obstacle. A ConfState or a snapshot of raft-rs becomes an obstacle, unless the
//!    operator has declared its key unrelated. Other members and snapshots keep their key.

use std::collections::BTreeMap;

use super::{Adapted, Returning};
use crate::api::{Names, RedbFormat};
use crate::codec::{LeaderIdForm, ValueCodec};
use crate::formats::embedded::raft_rs::{STORED_WHOLE, is_only_metadata, is_opaque};
use crate::formats::embedded::{GroupLayout, Obstacle, Question, Record as AdapterRecord};
use crate::formats::redb::described::field::{Field, Step};
use crate::formats::redb::described::for_adapter::{has_only_fields_of, role_of};
use crate::formats::redb::described::key::GROUP;
use crate::formats::redb::described::layout::{Record, Role};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::layout::{KeyForm, Layout, ValueForm};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::types::{StoredType, TableTypes};
use raftlog_model::{StableMap, StableValue};

/// One of the adapter's own records, as the adapter has stored it.
struct Stored {
    own: AdapterRecord,
    key: Vec<u8>,
    value: StableValue,
    /// Whether the key is known, and not only assumed.
    is_named: bool,
    /// Whether this is the ConfState or the snapshot of raft-rs.
    is_of_raft_rs: bool,
}

impl Returning {
    /// `in_file` has the records in the file of the state machine.
    pub(super) fn take_from_adapter(&mut self, adapted: Adapted<'_>, in_file: &StableMap) {
        let codec = adapted.layout.codec();
        let own_records = self.remove_own_records(adapted.layout);
        for (key, value) in std::mem::take(&mut self.state.stable) {
            self.state.stable.insert(adapted.key_in_layout(&key), value);
        }

        let note = RedbNote::read(&self.state.note);
        self.has_vote_elsewhere = true;
        for stored in own_records.into_values() {
            if let Some(target) = self.row_for(&stored, adapted, in_file) {
                self.put_into_row(stored, target, codec);
            } else if stored.is_of_raft_rs
                && note.unrelated.iter().all(|name| name.as_bytes() != stored.key)
            {
                self.unplaced = Some(self.description.obstacle_to_placing(stored.own, &stored.key));
            } else if STORED_WHOLE.contains(&stored.own) {
                self.state.stable.insert(stored.key, stored.value);
            }
        }

        if codec.is_of_raft_rs() && self.state.bounds.is_some() && self.description.has_own_rows() {
            let cause = "raftlog cannot write the entries in the application's encoding";
            self.unplaced = Some(Obstacle::unwritable(cause));
        }
    }

    /// Takes the adapter's own records out of the state. Returns them by the name of their role.
    fn remove_own_records(&mut self, adapter: &GroupLayout) -> BTreeMap<&'static str, Stored> {
        let is_raft_rs = adapter.codec().is_of_raft_rs();
        let mut removed = BTreeMap::new();
        for own in AdapterRecord::ALL {
            let is_named = adapter.key_note(own).is_none_or(|key| !key.assumed);
            // The adapter for raft-rs does not update the purge mark, so the layout's fields must.
            // A mark that nobody has declared is a row like any other.
            if own == AdapterRecord::Purged
                && is_raft_rs
                && (self.description.layout.has_purge_mark() || !is_named)
            {
                continue;
            }
            let key = adapter.key(&self.state, own);
            if let Some(value) = self.state.stable.remove(&key) {
                let is_of_raft_rs = is_raft_rs && STORED_WHOLE.contains(&own);
                removed.insert(own.role(), Stored { own, key, value, is_named, is_of_raft_rs });
            }
        }
        removed
    }

    /// The stable key of the row that `stored` may replace. May add a record to the layout.
    fn row_for(
        &mut self,
        stored: &Stored,
        adapted: Adapted<'_>,
        in_file: &StableMap,
    ) -> Option<Vec<u8>> {
        let Stored { own, ref key, ref value, is_named, is_of_raft_rs } = *stored;
        let Some(record) = self.description.record_for(own) else {
            if !is_named {
                return None;
            }
            return self.description.add_named_record(own, &adapted.key_in_layout(key));
        };
        let target = record.stable_key();
        let old = self.state.stable.get(&target).or(in_file.get(&target));
        if is_of_raft_rs && !is_opaque(own, &value.bytes) {
            return self.description.takes_protobuf(record, own, old, value).then_some(target);
        }
        let has_same_name = adapted.key_in_layout(key) == target || key == record.key.as_bytes();
        if is_named && has_same_name {
            return Some(target);
        }
        // An existing row may have members that the record of the adapter lacks.
        let fits = old.is_none_or(|old| self.description.parts(record, &old.bytes).is_empty())
            && has_only_fields_of(record, own, adapted.layout.codec())
            && self.reads_current_value(record, stored)
            && !self.description.is_incomplete(record);
        fits.then_some(target)
    }

    /// Makes `stored` the value of the record with the stable key `target`.
    fn put_into_row(&mut self, stored: Stored, target: Vec<u8>, codec: ValueCodec) {
        if matches!(stored.own, AdapterRecord::Committed | AdapterRecord::Purged)
            && let Some(record) = self.description.layout.record(&target)
            && !self.reads_current_value(record, &stored)
        {
            // A layout that was found on an absent value cannot overrule the application's own type.
            self.description.leave_unread(&target, stored.own);
        }
        if stored.own == AdapterRecord::Vote {
            self.description.remove_option_from_vote(&target, codec);
            self.has_vote_elsewhere = false;
        }
        self.description.kept.insert(target.clone());
        self.state.stable.insert(target, stored.value);
    }

    /// Whether all fields of `record` can be read in `stored`, and give the term or the index that
    /// the FastLog has.
    fn reads_current_value(&self, record: &Record, stored: &Stored) -> bool {
        let state = &self.state;
        let stable = StableMap::from([(record.stable_key(), stored.value.clone())]);
        let records = self.description.records(&stable);
        let (role, expected) = match stored.own {
            AdapterRecord::Vote => (Role::CurrentTerm, state.hard.term.map(|term| term.0)),
            AdapterRecord::Committed => (Role::Commit, state.hard.commit.map(|index| index.0)),
            AdapterRecord::Purged => (Role::Purged, state.compacted.map(|id| id.index.0)),
            AdapterRecord::Members | AdapterRecord::Snapshot => return true,
        };
        let found = records.number(role);
        // The record of an adapter may be older than the commit index in the HardState.
        let is_older_commit =
            role == Role::Commit && found.is_some() && found < expected && record.fields.len() > 1;
        record.fields.values().all(|field| records.read(record, field).is_some())
            && (found == expected || is_older_commit)
    }
}

impl Adapted<'_> {
    /// The stable key `TABLE/KEY` that a layout has for a `key` of the named schema.
    fn key_in_layout(self, key: &[u8]) -> Vec<u8> {
        for table in self.tables.iter().flat_map(|tables| tables.confs.iter()) {
            let Some(row) = table.row_key(key) else { continue };
            let group: &[u8] = match table.key {
                KeyForm::Group => b"{group}",
                KeyForm::GroupText => b"{group},",
                _ => b"",
            };
            return [pattern_of(&table.names).as_bytes(), b"/", group, row].concat();
        }
        key.to_vec()
    }
}

fn pattern_of(names: &Names) -> String {
    names.pattern().replacen("{}", GROUP, 1)
}

impl RecordedLayout {
    /// Takes the types that the layout lacks from the `tables` of a named schema.
    pub(super) fn add_types_of(&mut self, tables: &Layout, format: RedbFormat) {
        let logs = &tables.logs;
        // A layout with other keys is not about these tables, whatever their names are.
        let has_bytes_as_keys = matches!(logs.key, KeyForm::Bytes | KeyForm::Array);
        if has_bytes_as_keys != self.layout.log.key.contains(":u64be}") {
            return;
        }
        let mut add = |names: &Names, key: KeyForm, value: ValueForm| {
            let Some(key) = StoredType::built_in(key.redb_type().0, format) else { return };
            let Some(value) = StoredType::built_in(value.redb_type(), format) else { return };
            let bare = names.bare.as_deref().filter(|bare| self.layout.has_table(bare));
            let name = bare.map_or_else(|| pattern_of(names), str::to_owned);
            self.types.entry(name).or_insert(TableTypes { key, value });
        };
        for table in tables.confs.iter() {
            add(&table.names, table.key, table.value);
        }
        add(&logs.names, logs.key, logs.value);
    }

    /// Why the record `own` of raft-rs, which the adapter has stored under `key`, has no row.
    fn obstacle_to_placing(&self, own: AdapterRecord, key: &[u8]) -> Obstacle {
        if let Some(record) = self.record_for(own) {
            let words = record.words();
            return Obstacle::unwritable(format!(
                "raftlog cannot write the {words} in the application's encoding"
            ));
        }
        let cause = format!("the layout has no [[record]] for the key \"{}\"", key.escape_ascii());
        let answer = format!(
            "look up its table and its key in the application's source, and add --redb-key \
             {}=TABLE/KEY, if the record is in protobuf",
            own.role()
        );
        let question = Question::new(
            format!("Where is the record \"{}\" stored?", key.escape_ascii()),
            [format!("--redb-key {}=TABLE/KEY", own.role())],
        );
        Obstacle { record: Some(own), ..Obstacle::question(cause, &answer).in_short(question) }
    }

    /// Whether the `old` value and the fields of `record` agree with the encoding of the adapter's `new` value.
    fn takes_protobuf(
        &self,
        record: &Record,
        own: AdapterRecord,
        old: Option<&StableValue>,
        new: &StableValue,
    ) -> bool {
        if let Some(old) = old {
            let has_other_message = own == AdapterRecord::Snapshot
                && is_only_metadata(&old.bytes)
                && !is_only_metadata(&new.bytes);
            if is_opaque(own, &old.bytes) || has_other_message {
                return false;
            }
        }
        let stable = StableMap::from([(record.stable_key(), new.clone())]);
        let index = self.records(&stable).number(Role::Snapshot).unwrap_or_default();
        record.fields.is_empty() || index == self.snapshot_index(&stable).unwrap_or_default()
    }

    /// A granted vote for node 1 looks like an `Option` of that node, but the leader id of this `codec`
    /// has no `Option`.
    fn remove_option_from_vote(&mut self, key: &[u8], codec: ValueCodec) {
        if let ValueCodec::Openraft(_, LeaderIdForm::TermAndNode) = codec
            && let Some(record) = self.record_mut(key)
            && let Some(vote) = record.fields.get_mut(&Role::Vote)
            && let Some(step) = vote.steps.last_mut()
            && let Step::Optional(form) = *step
        {
            *step = Step::Plain(form);
        }
    }

    /// Gives the row `key` the role of the adapter's commit index or purge mark, in a form that raftlog
    /// does not read.
    fn leave_unread(&mut self, key: &[u8], own: AdapterRecord) {
        if let Some(role @ (Role::Commit | Role::Purged)) = role_of(own)
            && let Some(record) = self.record_mut(key)
        {
            record.fields = [(role, Field::unknown())].into();
        }
    }

    fn record_mut(&mut self, key: &[u8]) -> Option<&mut Record> {
        self.layout.records.iter_mut().find(|record| record.stable_key() == key)
    }

    /// Adds a record for the key that the application or the user has named, and returns its stable key.
    /// A name without a table goes into the table of the vote.
    fn add_named_record(&mut self, own: AdapterRecord, name: &[u8]) -> Option<Vec<u8>> {
        let mut keys = vec![name.to_vec()];
        if let Some(vote) = self.record_for(AdapterRecord::Vote)
            && self.key_pattern(&vote.table, &String::from_utf8_lossy(name)).is_some()
        {
            keys.push([vote.table.as_bytes(), b"/", name].concat());
        }
        let key = keys
            .into_iter()
            .find(|key| self.layout.record(key).is_some() || self.add_record(key))?;
        self.leave_unread(&key, own);
        Some(key)
    }
}
