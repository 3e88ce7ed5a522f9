//! What a conversion from redb records for the rollback, and what it predicts about that rollback.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::api::{SinkOptions, Store, StoreError};
use crate::codec::raft_protobuf::has_voters;
use crate::formats::embedded::purge_record::SharedEncodings;
use crate::formats::embedded::raft_rs;
use crate::formats::embedded::rollback::future::for_raft_rs;
use crate::formats::embedded::rollback::old_records::OldRecords;
use crate::formats::embedded::{
    ConvertedLog, GroupLayout, Instructions, MarkExample, Marks, NamedKey, Obstacle, Record,
    Rollback, RustLibrary, fold_records, record_departure,
};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::derived::{COMPARED_GROUPS_MAX, OtherData};
use crate::formats::redb::other_tables::leftovers::Leftovers;
use crate::formats::redb::other_tables::{
    LogView, MarkKey, Row, StateFile, after_split, is_log_key,
};
use crate::formats::redb::words::{Words, parts_of_key};
use raftlog_model::{GroupId, LogState, StableValue};
use raftlog_vfs::Fs;

/// What the user says about a redb log at its conversion.
#[derive(Clone, Debug, Default)]
pub struct Declarations {
    /// The answers that are recorded for the rollback.
    pub keys: Vec<NamedKey>,
    /// Whether the user has given the layout by which the log is read.
    pub has_layout: bool,
    /// Whether everything but the log gets a file of its own.
    pub is_split: bool,
    /// Whether the application will roll back with `export_to`.
    pub rolls_back_by_export: bool,
}

/// The forecast for the groups that leave a redb file.
#[derive(Debug, Default)]
pub struct Forecast {
    declarations: Declarations,
    leftovers: BTreeMap<GroupId, Leftovers>,
    purge_mark: Option<MarkExample>,
    /// What the rollback of any group will meet.
    pub obstacles: Vec<Obstacle>,
    /// Where the file has a ConfState that would not reach the FastLog.
    pub stranded_members: Option<String>,
}

impl Forecast {
    /// Plans the later rollback of these `groups` of `source`.
    ///
    /// # Errors
    /// `Refused` if a declared key contradicts the file; the errors of reading it.
    pub fn of(
        fs: &dyn Fs,
        source: &dyn Store,
        mut groups: BTreeMap<GroupId, LogState>,
        declarations: Declarations,
    ) -> Result<Forecast, StoreError> {
        for (group, state) in &mut groups {
            record_departure(state, source, group)?;
        }
        let Some((first_group, first)) = groups.first_key_value() else {
            return Ok(Forecast::default());
        };
        let chosen = Vec::from_iter(groups.keys().cloned());
        let mut file = None;
        let mut other = OtherData::default();
        if let [only] = source.files() {
            let opened = StateFile::peek(fs, &only.path)?.before_split(source);
            other = OtherData::read(&opened, first, &chosen)?;
            file = declarations.is_split.then(|| Arc::new(opened));
        }
        let mut forecast = Forecast {
            declarations,
            stranded_members: stranded_members(first_group, first, &other.rows),
            purge_mark: shared_purge_mark(&groups),
            ..Forecast::default()
        };
        for (position, (group, state)) in groups.iter().enumerate() {
            if position == COMPARED_GROUPS_MAX {
                other = OtherData::default();
            }
            if let Some(leftovers) = Leftovers::of(state, &other) {
                forecast.leftovers.insert(group.clone(), leftovers);
            }
        }

        let converted = forecast.converted(source, groups)?;
        // The source has the rows that a split moves, so it stands for the file of the state machine.
        let instructions = Instructions { file, ..Instructions::default() };
        let rollback = Rollback::new(&converted, &SinkOptions::default()).following(instructions);
        if !forecast.declarations.keys.is_empty() {
            rollback.refuse_contradictions(&chosen)?;
        }
        forecast.obstacles = rollback.forecast(&chosen)?;
        Ok(forecast)
    }

    /// The FastLog that the conversion of all groups of `source` will write. `amend` adds to each state what
    /// only the conversion knows.
    ///
    /// # Errors
    /// If the state of a group cannot be read.
    pub fn converted_log<'s>(
        &self,
        source: &'s dyn Store,
        amend: impl Fn(&mut LogState),
    ) -> Result<ConvertedLog<'s>, StoreError> {
        let mut groups = BTreeMap::new();
        for group in source.groups()? {
            let mut state = source.state(&group)?;
            record_departure(&mut state, source, &group)?;
            amend(&mut state);
            groups.insert(group, state);
        }
        Ok(ConvertedLog(self.converted(source, groups)?))
    }

    /// `source` with the states that these `groups` will have in FastLog.
    fn converted<'s>(
        &self,
        source: &'s dyn Store,
        mut groups: BTreeMap<GroupId, LogState>,
    ) -> Result<LogView<'s>, StoreError> {
        let split_mark = self.declarations.is_split.then(|| MarkKey::of(source)).transpose()?;
        LogView::new(source, |group, unchosen| {
            let Some(mut state) = groups.remove(group) else { return unchosen };
            if let Some(mark) = &split_mark {
                mark.note_in(&mut state);
                state = after_split(state, source);
            }
            fold_records(&mut state, source, group);
            self.record_in(group, &mut state);
            state
        })
    }

    /// Records what the rollback of `group` needs in the `state` that goes to FastLog.
    pub fn record_in(&self, group: &GroupId, state: &mut LogState) {
        let mut note = RedbNote::read(&state.note);
        note.leftovers = self.leftovers.get(group).cloned();
        note.purge_mark.clone_from(&self.purge_mark);
        note.answers.clone_from(&self.declarations.keys);
        note.rolls_back_by_export = self.declarations.rolls_back_by_export;
        if let Some(description) = &mut note.described {
            description.is_confirmed = self.declarations.has_layout;
            description.has_sole_term = true;
        }
        state.note = note.write();
    }
}

/// The layout and the state that the adapter for raft-rs would see, if this is a log of that library.
fn in_raft_rs(state: &LogState) -> Option<(GroupLayout, LogState)> {
    if Marks::of(state)?.library() != Some(RustLibrary::RaftRs) {
        return None;
    }
    let state = for_raft_rs(state).unwrap_or_else(|| state.clone());
    Some((GroupLayout::of(&state).filter(GroupLayout::is_protobuf)?, state))
}

/// The form of the purge marks of named groups, which must outlast the groups that show it.
fn shared_purge_mark(groups: &BTreeMap<GroupId, LogState>) -> Option<MarkExample> {
    if groups.keys().all(|group| group.name().is_none()) {
        return None;
    }
    let mut marks = SharedEncodings::default();
    for (layout, state) in groups.values().filter_map(in_raft_rs) {
        if let Some(old) = OldRecords::of(&layout, &state, None) {
            old.add_marks_to(&mut marks);
        }
    }
    marks.example()
}

/// Says where the file has a ConfState that would not reach the FastLog with the `group` that has this state.
fn stranded_members(group: &GroupId, stored: &LogState, other_rows: &[Row]) -> Option<String> {
    let (layout, mut state) = in_raft_rs(stored)?;
    let members = layout.key(&state, Record::Members);
    if state.stable.contains_key(&members) && is_log_key(stored, &members) {
        return None;
    }
    let has_snapshot = state.snapshot.as_ref().is_some_and(|snapshot| !snapshot.note.is_empty());
    let may_be_members =
        |name: Words| name.names_members() || !has_snapshot && name.may_name_members();
    for (key, value) in &state.stable {
        if raft_rs::is_opaque(Record::Members, &value.bytes)
            && parts_of_key(key).any(may_be_members)
        {
            return Some(format!(
                "the voters seem to be in the record \"{}\", which is not a ConfState in protobuf, so the node would start without them",
                key.escape_ascii()
            ));
        }
    }
    state.stable.retain(|key, _| !is_log_key(stored, key));
    for row in other_rows {
        state
            .stable
            .extend(row.value.as_ref().map(|value| (row.name(), StableValue::bytes(value))));
    }
    let is_members = |key: &[u8], value: &[u8]| {
        let is_record = |name: &[u8]| raft_rs::is_record(Record::Members, name, value);
        // The name of a table may go on with that of its group, as in `conf_state_range-5`.
        let splits = (0..key.len()).map(|end| key.split_at(end));
        let mut before_separators = splits.filter(|(_, rest)| matches!(rest, [b'_' | b'-', ..]));
        is_record(key)
            || group.name().is_some()
                && has_voters(value) == Some(true)
                && before_separators.any(|(name, _)| is_record(name))
    };
    let (key, _) = state.stable.iter().find(|(key, value)| is_members(key, &value.bytes))?;
    Some(format!(
        "the ConfState in \"{}\" would not reach the FastLog, so the node would have no voters",
        key.escape_ascii()
    ))
}
