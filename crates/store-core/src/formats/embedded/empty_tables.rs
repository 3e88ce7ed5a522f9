//! Tables that an application has created for a record of its log, and has not written yet.

use crate::api::{Names, Store, StoreError};
use crate::formats::embedded::GroupLayout;
use crate::formats::redb::layout::{KeyForm, RecordTables, ValueForm};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::RedbFile;
use crate::formats::redb::types::TableTypes;
use crate::formats::redb::words::is_only_for_records;
use raftlog_model::{GroupId, LogState};
use raftlog_vfs::Fs;

/// If all other tables of the redb store `source` are of this kind, records them in the `state` of its only
/// group, so that a rollback creates them again. Returns whether it did.
///
/// An empty table with another name may be the state machine of a new node, which a rollback has to join
/// with the log again.
///
/// # Errors
/// If the file cannot be read.
pub fn adopt_empty_tables(
    fs: &dyn Fs,
    source: &dyn Store,
    state: &mut LogState,
) -> Result<bool, StoreError> {
    let others = source.other_contents();
    let are_unused = others.iter().all(|(name, rows)| *rows == 0 && is_only_for_records(name));
    let [file] = source.files() else { return Ok(false) };
    if others.is_empty() || !are_unused || source.groups()? != [GroupId::Unnamed] {
        return Ok(false);
    }
    let file = RedbFile::open(fs, &file.path)?;
    let mut note = RedbNote::read(&state.note);
    let mut named = GroupLayout::of(state).map(|layout| layout.tables);
    for (name, _) in others {
        let Some(table) = file.table(&name).filter(|table| !table.definition.is_multimap) else {
            return Ok(false);
        };
        let key = KeyForm::of(table).filter(|key| key.is_text());
        if let Some(description) = &mut note.described {
            description.types.insert(name, TableTypes::of(table));
        } else if let (Some(layout), Some(key), Some(value)) =
            (&mut named, key, ValueForm::of(table))
        {
            let names = Names::of_pattern(&name);
            layout.confs.to_mut().insert(0, RecordTables { names, key, value, label: name.into() });
        } else {
            return Ok(false);
        }
    }
    note.layout = named;
    state.note = note.write();
    Ok(true)
}
