//! Relates the records of an adapter to those of a layout, and hands a log that was read by a layout over
//! to an adapter. `rollback::from_adapter` goes the other way.
//!
//! An adapter keeps each of its *own* records (vote, commit index, purge mark, members, snapshot) whole, in
//! the application's type. A layout says where that record, or each of its numbers, is in the redb file.
//!
//! 1. The row of an own record is the first that has a field with its role; the row of the vote needs both
//!    the term and the node. Otherwise it is a row without fields that has a usual name for that record
//!    ([`RecordedLayout::record_for`]).
//! 2. The adapter uses that row as it is, if the row has no other fields and the codec decodes it.
//! 3. Otherwise the adapter has only the numbers in the state. For a vote or a purge mark, that is not
//!    enough if the codec is raw, and the log is not handed over.

use std::collections::BTreeSet;

use crate::codec::ValueCodec;
use crate::codec::raft_protobuf::snapshot;
use crate::formats::embedded::raft_rs::STORED_WHOLE;
use crate::formats::embedded::{GroupLayout, Record as AdapterRecord, RedbPlace, RustLibrary};
use crate::formats::redb::described::field::Value;
use crate::formats::redb::described::key::GROUP;
use crate::formats::redb::described::layout::{LogLayout, Record, Role};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::described::records::candidate_of;
use crate::formats::redb::note::{KeyNote, RedbNote};
use crate::formats::redb::schemas;
use crate::formats::redb::types::TableTypes;
use crate::formats::redb::words::{Topic, boundary_of, parts_of_key};
use raftlog_model::{LogState, StableMap};

/// The role by which a layout shows where a record of an adapter is.
pub(super) fn role_of(record: AdapterRecord) -> Option<Role> {
    match record {
        AdapterRecord::Vote => Some(Role::CurrentTerm),
        AdapterRecord::Committed => Some(Role::Commit),
        AdapterRecord::Purged => Some(Role::Purged),
        AdapterRecord::Snapshot => Some(Role::Snapshot),
        AdapterRecord::Members => None,
    }
}

/// The name that an adapter has for `role`, or else its name in a layout.
fn name_in_adapter(role: Role) -> &'static str {
    let own = AdapterRecord::ALL.into_iter().find(|own| role_of(*own) == Some(role));
    own.map_or(role.as_str(), AdapterRecord::role)
}

/// Whether each field of `record` is part of the adapter's record `own` in `codec`.
pub(super) fn has_only_fields_of(record: &Record, own: AdapterRecord, codec: ValueCodec) -> bool {
    // The HardState of raft-rs includes the commit index.
    let has_commit = own == AdapterRecord::Vote && !codec.is_of_openraft();
    let mut roles = record.fields.keys();
    roles.all(|role| role_of(own) == Some(role.family()) || (has_commit && *role == Role::Commit))
}

/// Whether an adapter with `codec` can use `bytes` as its record `own`.
fn decodes(codec: ValueCodec, own: AdapterRecord, bytes: &[u8]) -> bool {
    match own {
        _ if codec == ValueCodec::Raw => true,
        AdapterRecord::Vote => codec.hard_state(bytes).is_some(),
        AdapterRecord::Committed | AdapterRecord::Purged => codec.log_id(bytes).is_some(),
        AdapterRecord::Members | AdapterRecord::Snapshot => !codec.is_of_openraft(),
    }
}

impl RecordedLayout {
    /// The `state` of a group as an adapter opens it. The note keeps the layout for the rollback. `None`
    /// unless the group was read by a layout, and the adapter can get its vote and its purge mark.
    pub fn for_adapter(state: &LogState, of_program: ValueCodec) -> Option<LogState> {
        let description = RecordedLayout::of(state)?;
        let codec = match description.layout.codec() {
            Some(codec) if codec.is_of_openraft() || matches!(codec, ValueCodec::Protobuf(_)) => {
                codec
            }
            // An empty log shows no codec. The adapter checks the rows and records with the
            // application's types.
            _ => of_program,
        };
        let mut stable = state.stable.clone();
        let mut note = RedbNote::read(&state.note);
        let records = description.records(&state.stable);
        for own in AdapterRecord::ALL {
            let has_value = match own {
                AdapterRecord::Vote => state.hard.term.is_some(),
                AdapterRecord::Purged => state.compacted.is_some(),
                _ => false,
            };
            if let Some(record) = description.record_for(own)
                && has_only_fields_of(record, own, codec)
                && record.bytes_in(&state.stable).is_some_and(|bytes| decodes(codec, own, bytes))
            {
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
        let note = note.with_format(schema, format).write();
        Some(LogState { stable, schema: Some(schema.name().to_owned()), note, ..state.clone() })
    }

    /// Where the layout has a field for the record `own` of an adapter.
    pub(in crate::formats) fn places_of(&self, own: AdapterRecord) -> Vec<RedbPlace> {
        let has_field =
            |record: &&Record| record.fields.keys().any(|role| Some(role.family()) == role_of(own));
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
        let mut places = Vec::new();
        for (name, TableTypes { key, value }) in &self.types {
            let is_log = *name == self.layout.log.table;
            places.push(RedbPlace::table(
                name.replace(GROUP, "{}"),
                is_log,
                &key.name,
                &value.name,
            ));
        }
        for record in &self.layout.records {
            if self.keeps(record) && record.is_in(stable) {
                let roles = self.roles_with_values(record, stable);
                places.extend(roles.into_iter().map(|role| place_of(record, role)));
            }
        }
        places
    }

    /// What `record` holds in `stable`: by its fields, or by its name if it has no fields.
    fn roles_with_values(&self, record: &Record, stable: &StableMap) -> BTreeSet<&str> {
        let mut roles = BTreeSet::new();
        for (role, field) in &record.fields {
            if self.records(stable).read(record, field) != Some(Value::None) {
                roles.insert(name_in_adapter(role.family()));
            }
        }
        if record.fields.is_empty() {
            let of_raft_rs = STORED_WHOLE.into_iter().find(|own| self.is_named_for(record, *own));
            roles.extend(AdapterRecord::named(&record.key).or(of_raft_rs).map(AdapterRecord::role));
        }
        roles
    }

    /// Whether `layout` has a place for a purge mark, and none for a snapshot.
    pub(in crate::formats) fn has_only_purge_mark(layout: &LogLayout) -> bool {
        let description = RecordedLayout::new(layout.clone(), [].into());
        layout.has_purge_mark() && description.record_for(AdapterRecord::Snapshot).is_none()
    }

    /// The record that has the numbers of a record of an adapter, or else its name.
    pub(super) fn record_for(&self, own: AdapterRecord) -> Option<&Record> {
        if let Some(role) = role_of(own) {
            for (record, _) in self.layout.fields(role) {
                // A row with only the term is not the vote.
                if own != AdapterRecord::Vote || record.has(Role::Vote) {
                    return Some(record);
                }
            }
        }
        let mut without_roles =
            self.layout.records.iter().filter(|record| record.fields.is_empty());
        let by_key =
            without_roles.clone().find(|record| AdapterRecord::named(&record.key) == Some(own));
        by_key.or_else(|| without_roles.find(|record| self.is_named_for(record, own)))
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
            Some(term) => !term.is_protobuf(),
            // Without entries, only the HardState shows how the application encodes its log.
            None => {
                self.layout.has(Role::CurrentTerm) && self.library() != Some(RustLibrary::RaftRs)
            }
        }
    }

    /// The last index of the snapshot of raft-rs in `stable`.
    pub(in crate::formats) fn snapshot_index(&self, stable: &StableMap) -> Option<u64> {
        let bytes = self.record_for(AdapterRecord::Snapshot)?.bytes_in(stable)?;
        snapshot(bytes).map(|(id, _)| id.index.0)
    }

    /// Whether a record belongs to the log because raft-rs stores it there: the members and the snapshot.
    pub(super) fn is_of_raft_rs(&self, record: &Record) -> bool {
        let is_row_of = |own| self.record_for(own) == Some(record);
        let has_protobuf =
            self.layout.fields(Role::CurrentTerm).any(|(_, term)| term.is_protobuf())
                || self.library() == Some(RustLibrary::RaftRs);
        is_row_of(AdapterRecord::Members) || (has_protobuf && is_row_of(AdapterRecord::Snapshot))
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
