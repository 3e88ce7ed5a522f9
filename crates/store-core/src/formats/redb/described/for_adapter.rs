//! Hands a log that was read by a layout over to an adapter, and takes the log of an adapter back into
//! a layout. An adapter keeps each record whole, in the program's own type. A layout says where that
//! record, or each of its numbers, stands in the redb file.

use std::collections::{BTreeMap, BTreeSet};

use crate::api::{Names, RedbFormat};
use crate::codec::raft_protobuf::snapshot;
use crate::codec::{LeaderIdForm, ValueCodec};
use crate::formats::embedded::raft_rs::{STORED_WHOLE, is_only_metadata, is_opaque};
use crate::formats::embedded::{
    GroupLayout, Obstacle, Record as AdapterRecord, RedbPlace, RustLibrary,
};
use crate::formats::redb::described::field::{Field, Step, Value};
use crate::formats::redb::described::key::{GROUP, KeyPattern};
use crate::formats::redb::described::layout::{LogLayout, Record, Role};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::described::records::{Records, candidate_of};
use crate::formats::redb::layout::{KeyForm, Layout, ValueForm};
use crate::formats::redb::note::{KeyNote, RedbNote};
use crate::formats::redb::schemas;
use crate::formats::redb::types::{StoredType, TableTypes};
use crate::formats::redb::words::{Topic, boundary_of, parts_of_key};
use raftlog_model::{LogState, StableMap, StableValue};

/// The role by which a layout shows where a record of an adapter is.
fn role_of(record: AdapterRecord) -> Option<Role> {
    match record {
        AdapterRecord::Vote => Some(Role::CurrentTerm),
        AdapterRecord::Committed => Some(Role::Commit),
        AdapterRecord::Purged => Some(Role::Purged),
        AdapterRecord::Snapshot => Some(Role::Snapshot),
        AdapterRecord::Members => None,
    }
}

/// Whether a record of an adapter in `codec` has a field with this role.
fn has_role(record: AdapterRecord, codec: ValueCodec, role: Role) -> bool {
    let has_commit = record == AdapterRecord::Vote && !codec.is_of_openraft();
    role_of(record) == Some(role.family()) || has_commit && role == Role::Commit
}

fn pattern_of(names: &Names) -> String {
    names.pattern().replacen("{}", GROUP, 1)
}

/// What became of the records of an adapter in a layout.
#[derive(Default)]
pub(super) struct Taken {
    pub has_whole_vote: bool,
    /// Why the ConfState or the snapshot of raft-rs would be lost.
    pub unplaced: Option<Obstacle>,
}

impl RecordedLayout {
    /// The `state` of a group as an adapter opens it. The note keeps the layout for the rollback. `None`
    /// unless the group was read by a layout, and the adapter can get its vote and its purge mark.
    pub fn for_adapter(state: &LogState, of_program: ValueCodec) -> Option<LogState> {
        let description = RecordedLayout::of(state)?;
        let codec = description.layout.codec();
        let is_of_adapter =
            |it: &ValueCodec| it.is_of_openraft() || matches!(it, ValueCodec::Protobuf(_));
        // An empty log shows no codec. The adapter checks the rows and records with the program's types.
        let codec = codec.filter(is_of_adapter).unwrap_or(of_program);
        let (mut stable, mut note) = (state.stable.clone(), RedbNote::read(&state.note));
        let records = Records { description: &description, stable: &state.stable };
        for own in AdapterRecord::ALL {
            let decodes = |bytes: &[u8]| match own {
                _ if codec == ValueCodec::Raw => true,
                AdapterRecord::Vote => codec.hard_state(bytes).is_some(),
                AdapterRecord::Committed | AdapterRecord::Purged => codec.log_id(bytes).is_some(),
                AdapterRecord::Members | AdapterRecord::Snapshot => !codec.is_of_openraft(),
            };
            let whole = description.record_for(own).filter(|record| {
                record.fields.keys().all(|role| has_role(own, codec, *role))
                    && state.stable.get(&record.stable_key()).is_some_and(|it| decodes(&it.bytes))
            });
            let has_value = match own {
                AdapterRecord::Vote => state.hard.term.is_some(),
                AdapterRecord::Purged => state.compacted.is_some(),
                _ => false,
            };
            if let Some(record) = whole {
                note.keys.insert(own.role().to_owned(), KeyNote::new(&record.stable_key(), false));
            } else if has_value && codec == ValueCodec::Raw {
                return None;
            } else if own == AdapterRecord::Purged
                && let Some(id) = state.compacted
                && let Some(leader) = records.values(Role::PurgedLeader).find_map(candidate_of)
            {
                let key = GroupLayout::documented_name(own, false).as_bytes().to_vec();
                stable.insert(key, GroupLayout::purge_mark_by(id.term, leader));
            }
        }
        // Releases that do not look at the layout here then refuse the rollback.
        note.tables_unknown = true;
        let schema = schemas::of_codec(codec);
        let format = note.format(schemas::described(true));
        let (schema, note) = (Some(schema.name().to_owned()), note.with_format(schema, format));
        Some(LogState { stable, schema, note: note.write(), ..state.clone() })
    }

    /// Where the layout has a field for the record `own` of an adapter.
    pub(in crate::formats) fn places_of(&self, own: AdapterRecord) -> Vec<RedbPlace> {
        let has_field =
            |record: &&Record| record.fields.keys().any(|it| Some(it.family()) == role_of(own));
        let records = self.layout.records.iter().filter(has_field);
        records.map(|record| place_of(record, own.role())).collect()
    }

    /// Whether the layout can read a field of the record `own`.
    pub(in crate::formats) fn has_known_field(&self, own: AdapterRecord) -> bool {
        let mut fields = self.layout.records.iter().flat_map(|record| &record.fields);
        fields.any(|(role, field)| Some(role.family()) == role_of(own) && !field.is_unknown())
    }

    /// See [`RedbPlace::all_of`]. Roles have the names that an adapter gives them.
    pub(in crate::formats) fn places(&self, stable: &StableMap) -> Vec<RedbPlace> {
        let (records, mut places) = (Records { description: self, stable }, Vec::new());
        for (name, TableTypes { key, value }) in &self.types {
            let is_log = *name == self.layout.log.table;
            places.push(RedbPlace::table(
                name.replace(GROUP, "{}"),
                is_log,
                &key.name,
                &value.name,
            ));
        }
        for record in self
            .layout
            .records
            .iter()
            .filter(|it| self.keeps(it) && stable.contains_key(&it.stable_key()))
        {
            let filled = record
                .fields
                .iter()
                .filter(|(_, it)| records.read(record, it) != Some(Value::None));
            let word = |role: Role| {
                let own = AdapterRecord::ALL.into_iter().find(|it| role_of(*it) == Some(role));
                own.map_or(role.as_str(), AdapterRecord::role)
            };
            let mut roles = BTreeSet::from_iter(filled.map(|(role, _)| word(role.family())));
            if record.fields.is_empty() {
                let of_raft_rs =
                    STORED_WHOLE.into_iter().find(|own| self.is_named_for(record, *own));
                roles.extend(
                    AdapterRecord::named(&record.key).or(of_raft_rs).map(AdapterRecord::role),
                );
            }
            places.extend(roles.into_iter().map(|role| place_of(record, role)));
        }
        places
    }

    /// Whether `layout` has a place for a purge mark, and none for a snapshot.
    pub(in crate::formats) fn has_only_purge_mark(layout: &LogLayout) -> bool {
        let description = RecordedLayout::new(layout.clone(), BTreeMap::new());
        layout.has_purge_mark() && description.record_for(AdapterRecord::Snapshot).is_none()
    }

    /// The record that has the numbers of a record of an adapter, or else its name.
    pub(super) fn record_for(&self, own: AdapterRecord) -> Option<&Record> {
        // A row with only the term is not the vote.
        let is_whole =
            |record: &Record| own != AdapterRecord::Vote || record.fields.contains_key(&Role::Vote);
        let by_role =
            role_of(own).and_then(|role| self.layout.fields(role).find(|(it, _)| is_whole(it)));
        let without_roles = || self.layout.records.iter().filter(|record| record.fields.is_empty());
        let by_key =
            || without_roles().find(|record| AdapterRecord::named(&record.key) == Some(own));
        let by_other_name = || without_roles().find(|record| self.is_named_for(record, own));
        by_role.map(|(record, _)| record).or_else(by_key).or_else(by_other_name)
    }

    /// Whether the table or the key of `record` has a name for the ConfState or the snapshot of raft-rs.
    pub(super) fn is_named_for(&self, record: &Record, own: AdapterRecord) -> bool {
        let key = record.stable_key();
        let is_of_snapshot = boundary_of(&key) == Some(Topic::Snapshot);
        let is_named = match own {
            AdapterRecord::Members => {
                !is_of_snapshot && parts_of_key(&key).any(|part| part.names_conf_state())
            }
            AdapterRecord::Snapshot => {
                is_of_snapshot
                    && !parts_of_key(&key).any(|part| part.says_index() || part.says_term())
            }
            _ => false,
        };
        is_named && self.library() == Some(RustLibrary::RaftRs)
    }

    /// Whether the file shows that the application does not encode its entries as raft-rs does.
    pub(in crate::formats) fn has_own_rows(&self) -> bool {
        match &self.layout.log.term {
            Some(term) => !matches!(term.steps[..], [Step::Protobuf(_)]),
            // Without entries, only the HardState shows how the application encodes its log.
            None => {
                self.layout.has(Role::CurrentTerm) && self.library() != Some(RustLibrary::RaftRs)
            }
        }
    }

    /// The last index of the snapshot of raft-rs in `stable`.
    pub(in crate::formats) fn snapshot_index(&self, stable: &StableMap) -> Option<u64> {
        let value = stable.get(&self.record_for(AdapterRecord::Snapshot)?.stable_key())?;
        snapshot(&value.bytes).map(|(id, _)| id.index.0)
    }

    /// Takes the types that the layout lacks from the `tables` of a named schema.
    pub(super) fn add_types_of(&mut self, tables: &Layout, format: RedbFormat) {
        let types_of = |key: KeyForm, value: ValueForm| {
            let [key, value] =
                [key.redb_type().0, value.redb_type()].map(|it| StoredType::built_in(it, format));
            Some(TableTypes { key: key?, value: value? })
        };
        let (logs, log_key) = (&tables.logs, &self.layout.log.key);
        // A layout with other keys is not about these tables, whatever their names are.
        let has_bytes_as_keys = matches!(logs.key, KeyForm::Bytes | KeyForm::Array);
        if has_bytes_as_keys != log_key.contains(":u64be}") {
            return;
        }
        let records = tables.confs.iter().map(|it| (&it.names, types_of(it.key, it.value)));
        for (names, types) in records.chain([(&logs.names, types_of(logs.key, logs.value))]) {
            let bare = names.bare.as_deref().filter(|bare| self.layout.has_table(bare));
            let name = bare.map_or_else(|| pattern_of(names), str::to_owned);
            types.into_iter().for_each(|types| _ = self.types.entry(name.clone()).or_insert(types));
        }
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
        Obstacle { record: Some(own), ..Obstacle::question(cause, &answer) }
    }

    /// Moves the keys of an adapter's group to their records. `state` has the records whole, and
    /// `tables` are those of its named schema.
    pub(super) fn take_records(
        &mut self,
        state: &mut LogState,
        in_file: &StableMap,
        (adapter, tables): (&GroupLayout, Option<&Layout>),
    ) -> Taken {
        let in_layout = |key: &[u8]| {
            let confs = tables.map_or(&[][..], |tables| &tables.confs);
            let found = confs.iter().find_map(|it| Some((it, it.row_key(key)?)));
            let Some((table, row)) = found else { return key.to_vec() };
            let group: &[u8] = match table.key {
                KeyForm::Group => b"{group}",
                KeyForm::GroupText => b"{group},",
                _ => b"",
            };
            [pattern_of(&table.names).as_bytes(), b"/", group, row].concat()
        };
        let mut whole = BTreeMap::new();
        for own in AdapterRecord::ALL {
            // The adapter for raft-rs does not update this record, so the layout's fields must.
            // A mark that nobody has declared is a row like any other.
            if own == AdapterRecord::Purged
                && adapter.codec().is_of_raft_rs()
                && (self.layout.has_purge_mark()
                    || adapter.key_note(own).is_some_and(|key| key.assumed))
            {
                continue;
            }
            let key = adapter.key(state, own);
            let is_named = adapter.key_note(own).is_none_or(|key| !key.assumed);
            let value = state.stable.remove(&key);
            whole.extend(value.map(|value| (own.role(), (own, key, value, is_named))));
        }
        let others = std::mem::take(&mut state.stable).into_iter();
        state.stable = others.map(|(key, value)| (in_layout(&key), value)).collect();
        let mut taken = Taken::default();
        let note = RedbNote::read(&state.note);
        for (own, key, value, is_named) in whole.into_values() {
            let place = is_named.then(|| in_layout(&key));
            let is_of_raft_rs = adapter.codec().is_of_raft_rs() && STORED_WHOLE.contains(&own);
            let target = match self.record_for(own) {
                Some(record) if is_of_raft_rs && !is_opaque(own, &value.bytes) => {
                    let target = record.stable_key();
                    let old = state.stable.get(&target).or(in_file.get(&target));
                    self.takes_protobuf(record, own, old, &value).then_some(target)
                }
                Some(record) => {
                    let is_own_row = place == Some(record.stable_key())
                        || is_named && key == record.key.as_bytes();
                    // An existing row may have members that the record of the adapter lacks.
                    let old = state
                        .stable
                        .get(&record.stable_key())
                        .or(in_file.get(&record.stable_key()));
                    let is_new = old.is_none_or(|old| self.parts(record, &old.bytes).is_empty());
                    let fits = || is_new && self.is_record(record, (own, adapter), &value, state);
                    (is_own_row || fits()).then(|| record.stable_key())
                }
                None => place.and_then(|place| self.add_named_record(own, &place)),
            };
            let Some(target) = target else {
                if is_of_raft_rs && note.unrelated.iter().all(|name| name.as_bytes() != key) {
                    taken.unplaced = Some(self.obstacle_to_placing(own, &key));
                    continue;
                }
                // The numbers of the other records are also in the fields of the state.
                if matches!(own, AdapterRecord::Members | AdapterRecord::Snapshot) {
                    state.stable.insert(key, value);
                }
                continue;
            };
            let misreads = |record| !self.reads(record, own, &value, state);
            if matches!(own, AdapterRecord::Committed | AdapterRecord::Purged)
                && self.layout.record(&target).is_some_and(misreads)
            {
                // A layout that was found on an absent value cannot overrule the program's own type.
                self.leave_unread(&target, own);
            }
            if own == AdapterRecord::Vote {
                self.remove_option_from_vote(&target, adapter.codec());
            }
            taken.has_whole_vote |= own == AdapterRecord::Vote;
            self.kept.insert(target.clone());
            state.stable.insert(target, value);
        }
        taken
    }

    /// Whether the `old` value and the fields of `record` agree with the encoding of the adapter's `new` value.
    fn takes_protobuf(
        &self,
        record: &Record,
        own: AdapterRecord,
        old: Option<&StableValue>,
        new: &StableValue,
    ) -> bool {
        let differs = |old: &StableValue| {
            is_opaque(own, &old.bytes)
                || is_only_metadata(&old.bytes)
                    && own == AdapterRecord::Snapshot
                    && !is_only_metadata(&new.bytes)
        };
        let stable = StableMap::from([(record.stable_key(), new.clone())]);
        let index = Records { description: self, stable: &stable }.number(Role::Snapshot);
        let reads_index =
            index.unwrap_or_default() == self.snapshot_index(&stable).unwrap_or_default();
        !old.is_some_and(differs) && (record.fields.is_empty() || reads_index)
    }

    /// Whether the whole record of an adapter is a value of `record`: its fields read there what
    /// FastLog knows.
    fn is_record(
        &self,
        record: &Record,
        (own, adapter): (AdapterRecord, &GroupLayout),
        value: &StableValue,
        state: &LogState,
    ) -> bool {
        record.fields.keys().all(|role| has_role(own, adapter.codec(), *role))
            && self.reads(record, own, value, state)
            && !self.is_incomplete(record)
    }

    /// Whether the fields of `record` read in `value` what FastLog knows.
    fn reads(
        &self,
        record: &Record,
        own: AdapterRecord,
        value: &StableValue,
        state: &LogState,
    ) -> bool {
        let stable = StableMap::from([(record.stable_key(), value.clone())]);
        let records = Records { description: self, stable: &stable };
        let (role, expected) = match own {
            AdapterRecord::Vote => (Role::CurrentTerm, state.hard.term.map(|term| term.0)),
            AdapterRecord::Committed => (Role::Commit, state.hard.commit.map(|index| index.0)),
            AdapterRecord::Purged => (Role::Purged, state.compacted.map(|id| id.index.0)),
            AdapterRecord::Members | AdapterRecord::Snapshot => return true,
        };
        // The record of an adapter may be older than the commit index in the HardState.
        let (found, may_lag) = (records.number(role), own == AdapterRecord::Committed);
        record.fields.values().all(|field| records.read(record, field).is_some())
            && (found == expected
                || may_lag && found.is_some() && found < expected && record.fields.len() > 1)
    }

    /// A granted vote for node 1 looks like an `Option` of that node, but the leader id of this `codec`
    /// has none.
    fn remove_option_from_vote(&mut self, key: &[u8], codec: ValueCodec) {
        let record = self.layout.records.iter_mut().find(|it| it.stable_key() == key);
        let last = record.and_then(|it| it.fields.get_mut(&Role::Vote)?.steps.last_mut());
        if let (Some(step), ValueCodec::Openraft(_, LeaderIdForm::TermAndNode)) = (last, codec)
            && let Step::Optional(form) = *step
        {
            *step = Step::Plain(form);
        }
    }

    /// Gives the row `key` the role of a record of an adapter, in a form that raftlog does not read.
    fn leave_unread(&mut self, key: &[u8], own: AdapterRecord) {
        let role = role_of(own).filter(|role| matches!(role, Role::Commit | Role::Purged));
        let record = self.layout.records.iter_mut().find(|it| it.stable_key() == key);
        if let Some((record, role)) = record.zip(role) {
            record.fields = [(role, Field::unknown())].into();
        }
    }

    /// Whether a record belongs to the log because raft-rs stores it there: the members and the snapshot.
    pub(super) fn is_of_raft_rs(&self, record: &Record) -> bool {
        let is_protobuf = |(_, field): (_, &Field)| matches!(field.steps[..], [Step::Protobuf(_)]);
        let is_own = |own| self.record_for(own) == Some(record);
        let has_protobuf = self.layout.fields(Role::CurrentTerm).any(is_protobuf)
            || self.library() == Some(RustLibrary::RaftRs);
        is_own(AdapterRecord::Members) || has_protobuf && is_own(AdapterRecord::Snapshot)
    }

    /// Adds a record for the key that the program or the user has named, and returns its stable key. A
    /// name without a table stands beside the vote.
    fn add_named_record(&mut self, own: AdapterRecord, name: &[u8]) -> Option<Vec<u8>> {
        let beside_vote = self.record_for(AdapterRecord::Vote).filter(|vote| {
            let key_type = self.types.get(&vote.table).map(|types| types.key.parsed());
            key_type
                .is_some_and(|of| KeyPattern::new(&String::from_utf8_lossy(name), &of).is_some())
        });
        let beside_vote = beside_vote.map(|vote| [vote.table.as_bytes(), b"/", name].concat());
        let mut keys = [Some(name.to_vec()), beside_vote].into_iter().flatten();
        let key = keys.find(|key| self.layout.record(key).is_some() || self.add_record(key))?;
        self.leave_unread(&key, own);
        Some(key)
    }
}

fn place_of(record: &Record, role: &str) -> RedbPlace {
    RedbPlace {
        table: record.table.replace(GROUP, "{}"),
        key: Some(record.key.trim_start_matches("{group},").to_owned()),
        role: role.to_owned(),
        form: None,
    }
}
