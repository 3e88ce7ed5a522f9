//! Finds the tables that a rollback creates, and their types.
//!
//! They come from the old file, or else from a layout.

use std::collections::BTreeMap;

use super::reading::supplied_layouts;
use crate::api::RedbFormat;
use crate::formats::redb::described::layout::{Log, LogLayout};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::schemas;
use crate::formats::redb::types::TableTypes;
use raftlog_model::LogState;

pub(super) const GIVE_LAYOUT: &str = "pass the output of `inspect --layout` for a redb file of this application to \
    --redb-layout";

/// What a rollback cannot write, and what the user can do about it.
pub(super) type Refusal = (String, &'static str);

/// The tables that the application's redb file has.
pub(super) struct Shape {
    pub(super) log: Log,
    pub(super) format: RedbFormat,
    pub(super) tables: BTreeMap<String, TableTypes>,
}

impl Shape {
    /// What the old file has shown, and what the `given` layout and those in the log add to it.
    pub(super) fn of(
        state: &LogState,
        given: Option<&LogLayout>,
    ) -> Result<(Shape, Vec<LogLayout>), Refusal> {
        let note = RedbNote::read(&state.note);
        let supplied = supplied_layouts(&note, &state.stable);
        let flaw = supplied.iter().find_map(|layout| layout.clone().err());
        let layouts =
            Vec::from_iter(given.cloned().into_iter().chain(supplied.into_iter().flatten()));
        let old_file = note.own_records.clone().unwrap_or_default();
        let mut shape = match old_file.description {
            Some(description) => {
                let format = note.format(schemas::described(true));
                Shape { log: description.layout.log, format, tables: old_file.tables }
            }
            None => Shape::of_layout(layouts.first(), flaw)?,
        };
        if let Some(what) = given.and_then(|given| shape.contradiction(given)) {
            return Err((what, "omit --redb-layout, or correct that line"));
        }
        for layout in &layouts {
            let declared = layout.file.iter().flat_map(|file| file.all_types());
            for (name, types) in declared {
                let types = types.in_release(shape.format.is_of_redb_2()).unwrap_or(types);
                shape.tables.entry(name).or_insert(types);
            }
        }
        Ok((shape, layouts))
    }

    /// For a node that has never had a redb file. `flaw` says why its own layout is invalid.
    fn of_layout(layout: Option<&LogLayout>, flaw: Option<String>) -> Result<Shape, Refusal> {
        let Some(layout) = layout else {
            let what = match flaw {
                Some(why) => {
                    format!("the layout that the application has supplied is invalid: {why}")
                }
                None => "the log records no layout".to_owned(),
            };
            return Err((what, GIVE_LAYOUT));
        };
        if layout.open_guesses().has_field_of_log("key") {
            let what = "the layout has only guessed the keys of the entries".to_owned();
            return Err((
                what,
                "confirm that line under [guessed], and pass the file to --redb-layout",
            ));
        }
        let Some(format) = layout.file.as_ref().and_then(|file| file.format().ok()) else {
            return Err(("the layout has no section [file]".to_owned(), GIVE_LAYOUT));
        };
        Ok(Shape { log: layout.log.clone(), format, tables: BTreeMap::new() })
    }

    fn contradiction(&self, given: &LogLayout) -> Option<String> {
        let Log { table, key, .. } = &self.log;
        if (table, key) != (&given.log.table, &given.log.key) {
            return Some(format!(
                "the old file had its entries in the table {table:?} under the keys {key:?}, but the \
                 layout says otherwise"
            ));
        }
        let for_redb_2 = self.format.is_of_redb_2();
        let mut declared = given.file.iter().flat_map(|file| file.all_types());
        let (name, _) = declared.find(|(name, types)| {
            let old = self.tables.get(name).map(|old| old.in_release(for_redb_2));
            old.is_some_and(|old| old != types.in_release(for_redb_2))
        })?;
        Some(format!("the table {name:?} had other types in the old file than in the layout"))
    }

    /// The same tables in a file of `format`. The rows are copied, so their bytes must stay valid.
    pub(super) fn in_format(mut self, format: RedbFormat) -> Result<Shape, Refusal> {
        if format.is_of_redb_2() != self.format.is_of_redb_2() {
            for (name, types) in &mut self.tables {
                let has_same_bytes = |new: &TableTypes| {
                    new.key.parsed() == types.key.parsed()
                        && new.value.parsed() == types.value.parsed()
                };
                let Some(new) = types.in_release(format.is_of_redb_2()).filter(has_same_bytes)
                else {
                    let what = format!(
                        "the rows of the table {name:?} have other bytes in that redb format"
                    );
                    return Err((what, "keep the format of the old file"));
                };
                *types = new;
            }
        }
        Ok(Shape { format, ..self })
    }
}
