//! Opens a group in four steps: read its stored state, check that state with the program's types, decide
//! about the vote, and put the changes into a batch.
//!
//! Earlier releases, conversions and crashes leave a group in many forms. These steps bring it into the one
//! form that a running node reads without any guess. They work on a copy of the state in memory, so nothing
//! is written before every check has passed.

mod entries;
mod records;

use std::path::Path;

use crate::error::Error;
use crate::log::Log;
use crate::records::declarations::Declarations;
use crate::records::{RecordKeys, Records, guessed_codec};
use crate::settings::Settings;
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::{Batch, FastLog, REDB_LAYOUT_KEY};
use raftlog_model::{GroupId, IndexRange, LogState, StableValue};
use raftlog_store_core::formats::embedded::{GroupLayout, USE_IMPORT_FROM};
use raftlog_store_core::formats::redb::described::RecordedLayout;

/// A group that has passed the checks.
pub(super) struct Checked {
    pub(super) records: Records,
    /// The state that the group has after `changes`.
    pub(super) state: LogState,
    /// Must be submitted before any other batch of the group. It needs no sync, because the log keeps its
    /// order: the batch is durable before anything that the node does with the group.
    pub(super) changes: Batch,
}

/// Checks a group of `log`. If the log does not have the group, the changes create it.
pub(super) fn check(log: &Log, id: &GroupId, number: GroupNo) -> Result<Checked, Error> {
    let mut group = Opening::read_stored_state(log, number)?;
    // Whether the group is opaque is recorded at its first check, which is usually the first start.
    let is_first_check = group.layout()?.is_opaque().is_none();
    let records = group.check_with_program_types(is_first_check)?;
    if let Some(rule) = log.shared.resume_rule(&records) {
        rule.open(&mut group.state, !is_first_check)?;
    }
    let changes = group.changes(id)?;
    Ok(Checked { records, state: group.state, changes })
}

/// The changes that give a group the declarations of this start, although the application has not opened it. A
/// rollback writes every group.
pub(super) fn redeclare(log: &Log, id: &GroupId, number: GroupNo) -> Result<Batch, Error> {
    let mut group = Opening::read_stored_state(log, number)?;
    group.find_record_keys()?;
    group.changes(id)
}

/// A group while it is being opened.
struct Opening<'l> {
    settings: &'l Settings,
    engine: &'l FastLog,
    number: GroupNo,
    /// Whether the log does not have the group yet. `stored` is then the state of every new group.
    is_new: bool,
    /// The state that the log has for the group, without the layout file.
    stored: LogState,
    /// The text of the layout file that the log records for the group.
    stored_layout_file: Option<StableValue>,
    /// The state that the group is going to have.
    state: LogState,
    /// Whether the group was converted from redb by a layout file, which copies each row whole.
    is_converted_by_layout: bool,
    /// Whether a conversion may have left one of the program's records behind.
    may_lack_records: bool,
    /// Whether this start declares other tables than an earlier one.
    has_other_tables: bool,
}

impl<'l> Opening<'l> {
    /// The first step. It also gives the state the program's codec, and the facts about the node.
    fn read_stored_state(log: &'l Log, number: GroupNo) -> Result<Opening<'l>, Error> {
        let settings = log.settings();
        let engine = log.engine();
        let existing = engine.state(number);
        let is_new = existing.is_none();
        let mut stored = existing.unwrap_or_else(|| log.new_group.clone());
        // The checks must not take the layout file for one of the program's records.
        let stored_layout_file = stored.stable.remove(REDB_LAYOUT_KEY);

        let codec = settings.program.codec;
        let by_layout = RecordedLayout::for_adapter(&stored, codec);
        let is_converted_by_layout = by_layout.is_some();
        // A group that is still empty can take on the program's codec.
        let in_program_codec = by_layout.or_else(|| GroupLayout::empty_in(&stored, codec));
        let mut state = in_program_codec.unwrap_or_else(|| stored.clone());
        if let Some(corrected) = guessed_codec::corrected(settings, engine, number, &state)? {
            state = corrected;
        }
        let may_lack_records = is_converted_by_layout
            || settings.program.layout(&settings.path, &state)?.may_lack_records(&state);

        if stored.schema.is_none() {
            state.schema.clone_from(&log.new_group.schema);
            state.note = log.new_group.note.clone();
        }
        if let Some(siblings) = &log.siblings {
            siblings.complete(&mut state);
        }
        if let Some(node_record) = log.node_record.get() {
            node_record.write(&mut state);
        }
        if let Some(count) = settings.imported_groups {
            // With this number, an export can tell whether a group was removed after the import.
            GroupLayout::set_imported_groups(&mut state, count);
        }
        Ok(Opening {
            settings,
            engine,
            number,
            is_new,
            stored,
            stored_layout_file,
            state,
            is_converted_by_layout,
            may_lack_records,
            has_other_tables: false,
        })
    }

    /// The second step. The node must never run on records or entries that it cannot decode.
    fn check_with_program_types(&mut self, is_first_check: bool) -> Result<Records, Error> {
        let mut is_opaque = self.layout()?.is_opaque() == Some(true);

        let keys = self.find_record_keys()?;
        let mut committed = None;
        match self.settings.types {
            Some(openraft_types) => {
                is_opaque |= self.tool_misreads_a_record(&openraft_types, &keys)?;
                if is_opaque {
                    self.state.note = GroupLayout::note_with_opaque(&self.state.note, true);
                }
                committed = self.complete_records(&openraft_types, &keys)?;
            }
            None => self.check_hard_state_of_raft_rs()?,
        }

        let layout = self.layout()?;
        self.refuse_lost_record(&layout, &keys, is_first_check)?;
        if self.settings.program.is_raft_rs() {
            self.refuse_obstacle_to_raft_rs(&layout, is_first_check)?;
            layout.note_own_encodings(&mut self.state);
        }
        self.check_first_and_last_entry(&layout)?;
        if self.is_converted_by_layout {
            self.check_every_row()?;
        }
        if is_first_check {
            is_opaque |= self.has_row_that_tool_cannot_read(&layout)?;
        }
        self.state.note = GroupLayout::note_with_opaque(&self.state.note, is_opaque);

        let records = Records::new(self.number, self.layout()?, keys, committed);
        records.membership_places().inherited = self.stored.bounds.map(IndexRange::last);
        Ok(records)
    }

    /// The last step: the differences between the stored state and the new one, as one batch.
    fn changes(&mut self, id: &GroupId) -> Result<Batch, Error> {
        self.replace_layout_file();
        let Opening { stored, state, number, .. } = &*self;
        let mut batch = Batch::new();
        if self.is_new || state.schema != stored.schema || state.note != stored.note {
            batch.name_group(*number, id, state.schema.as_deref(), &state.note)?;
        }
        if state.hard != stored.hard {
            batch.hard_state(*number, &state.hard)?;
        }
        for key in stored.stable.keys() {
            if !state.stable.contains_key(key) {
                batch.remove_stable(*number, key)?;
            }
        }
        for (key, value) in &state.stable {
            if stored.stable.get(key) != Some(value) {
                batch.set_stable(*number, key, value)?;
            }
        }
        Ok(batch)
    }

    /// Records the layout file that the program has given for its rollback. An earlier one stays, unless this
    /// start declares other tables.
    fn replace_layout_file(&mut self) {
        let key = REDB_LAYOUT_KEY.to_vec();
        let stored = self.stored_layout_file.take();
        let layout_file = match &self.settings.redb_layout {
            Some(text) => Some(StableValue::bytes(text.as_bytes())),
            None if self.has_other_tables => None,
            None => stored.clone(),
        };
        self.stored.stable.extend(stored.map(|text| (key.clone(), text)));
        self.state.stable.extend(layout_file.map(|text| (key, text)));
    }

    fn find_record_keys(&mut self) -> Result<RecordKeys, Error> {
        let has_run = self.layout()?.is_opaque().is_some();
        if has_run && self.settings.describes_redb_store() {
            let declarations = Declarations::new(self.settings, self.engine);
            self.has_other_tables = declarations.replace_tables(&mut self.state);
            declarations.replace_keys(&mut self.state)?;
        }
        let mut keys = Vec::new();
        for record in self.settings.program.records() {
            let key = self.settings.find_key(self.path(), &mut self.state, record)?;
            keys.push((record, key));
        }
        self.settings.note_compaction_key(&mut self.state);
        Ok(keys)
    }

    /// Refuses a log that has just come from redb, and has a record on which the adapter for raft-rs cannot
    /// run. A node that has already run on FastLog keeps starting.
    fn refuse_obstacle_to_raft_rs(
        &self,
        layout: &GroupLayout,
        is_first_check: bool,
    ) -> Result<(), Error> {
        let has_just_left_redb = is_first_check && self.stored.schema.is_some();
        if has_just_left_redb && let Some(obstacle) = layout.obstacle_to_raft_rs(&self.state) {
            return Err(self.cannot_run(&obstacle));
        }
        Ok(())
    }

    fn path(&self) -> &'l Path {
        &self.settings.path
    }

    /// How the group is encoded, according to the state that it is going to have.
    fn layout(&self) -> Result<GroupLayout, Error> {
        self.settings.program.layout(self.path(), &self.state)
    }

    fn cannot_run(&self, obstacle: &str) -> Error {
        let what = format!(
            "the adapter cannot run on this log: {obstacle}. Revert the conversion with the raftlog \
             tool, and {USE_IMPORT_FROM}"
        );
        Error::Import { path: self.path().to_owned(), what }
    }
}
