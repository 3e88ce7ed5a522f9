//! Collects the records that a rollback writes.
//!
//! The FastLog's copy of a record is used, if it has one. The file of the state machine supplies the
//! other records that belong to the log, and those in which the state machine has advanced further.

mod absent;

use super::{Adapted, Returning};
use crate::api::StoreError;
use crate::codec::{Encoding, ValueCodec};
use crate::formats::embedded::is_new_group;
use crate::formats::redb::described::Role;
use crate::formats::redb::described::field::Field;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{StateFile, Whereabouts};
use raftlog_model::{GroupId, StableMap};

impl Returning {
    /// Adds the tables and the records that the layout names, and that only the `file` of the state
    /// machine has. The keys of an adapter then go to their records.
    pub fn gather(
        &mut self,
        file: Option<&StateFile>,
        group: &GroupId,
        adapted: Option<Adapted<'_>>,
    ) -> Result<(), StoreError> {
        if let Some(adapted) = adapted {
            self.adopt_codec(adapted.layout.codec());
            if let Some(tables) = adapted.tables {
                self.description.add_types_of(tables, self.format);
            }
        } else {
            // A conversion by a layout records any other tables, and a new node has had none.
            let mut note = RedbNote::read(&self.state.note);
            note.other_tables.get_or_insert(Whereabouts::NoneExisted);
            self.state.note = note.write();
        }

        let mut in_file = StableMap::new();
        if let Some(file) = file {
            in_file = self.read_state_file(file, group)?;
        }
        let is_new = adapted.is_some() && is_new_group(group, &self.state);
        let of_state_machine = in_file.clone();
        in_file.retain(|key, _| self.may_take_from_file(key, is_new));
        self.remove_outdated_copies(&in_file);
        if let Some(adapted) = adapted {
            self.take_from_adapter(adapted, &in_file);
        }
        // Where both have a record, the FastLog's copy replaces that of the file.
        in_file.append(&mut self.state.stable);
        self.state.stable = in_file;
        if self.unplaced.is_none() {
            self.unplaced = self.question_about_absent_rows(&of_state_machine, adapted.is_some());
        }
        Ok(())
    }

    /// A short log looks the same in postcard and bincode 2, but an adapter knows its codec.
    fn adopt_codec(&mut self, codec: ValueCodec) {
        let ValueCodec::Openraft(encoding, _) = codec else { return };
        let layout = &mut self.description.layout;
        if encoding == Encoding::Bincode2 {
            *layout = layout.in_bincode();
        }
        layout.log.codec = Some(codec.as_str().to_owned());
        self.in_bincode = None;
    }

    /// Returns the records of `group` in `file`. Also adopts the format of that file, and its types
    /// for the tables of the log.
    fn read_state_file(
        &mut self,
        file: &StateFile,
        group: &GroupId,
    ) -> Result<StableMap, StoreError> {
        let records = file.records_by_layout(&self.description)?;
        let wider = &records.description;
        let all = wider.layout.records.iter();
        let of_log = all.filter(|record| record.is_of_log() || wider.is_of_raft_rs(record));
        for table in of_log.map(|record| &record.table).chain([&wider.layout.log.table]) {
            if let Some(types) = wider.types.get(table) {
                self.description.types.insert(table.clone(), types.clone());
            }
        }
        self.format = file.format();
        Ok(records.of_group(group))
    }

    /// A group that was removed and created again must not get the records of its predecessor. The
    /// exception is a record that raftlog cannot read: only the application can have written it.
    fn may_take_from_file(&self, key: &[u8], is_new_group: bool) -> bool {
        let Some(record) = self.description.layout.record(key) else { return false };
        let may_be_current = !is_new_group || record.fields.values().any(Field::is_unknown);
        self.description.keeps(record) && may_be_current
    }

    /// The FastLog's copy of a record lacks what the state machine has written to its own file since
    /// the conversion. That copy is removed, unless the records have a newer term than the HardState.
    fn remove_outdated_copies(&mut self, in_file: &StableMap) {
        for record in &self.description.layout.records {
            let progress = |stable| {
                let records = self.description.records(stable);
                records
                    .number_in(record, Role::Applied)
                    .max(records.number_in(record, Role::Snapshot))
            };
            let is_file_ahead = progress(in_file) > progress(&self.state.stable);
            if is_file_ahead && self.recorded_hard_state().term <= self.state.hard.term {
                self.state.stable.remove(&record.stable_key());
            }
        }
    }
}
