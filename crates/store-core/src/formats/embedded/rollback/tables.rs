//! Refuses a rollback into tables that the program may not read.

use crate::api::{LogSource, Names, StoreError};
use crate::formats::embedded::rows::entry_at;
use crate::formats::embedded::{GroupLayout, Instructions, Obstacle, Rollback, RollbackRoute};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::schemas;
use raftlog_model::bytes::{Field, fields};
use raftlog_model::{GroupId, LogState};

impl Rollback<'_> {
    /// Refuses a log of a program whose tables neither the log nor the options name. Guessed tables
    /// would look like an empty log to the program.
    ///
    /// # Errors
    /// `Refused`, with the schemas that fit; the store's errors.
    pub fn refuse_unknown_tables(&self, chosen: Option<&GroupId>) -> Result<(), StoreError> {
        for group in self.store.groups()? {
            if chosen.is_none_or(|one| *one == group)
                && let Some(Obstacle { cause, remedy, .. }) = self.unknown_tables(&group)
            {
                return Err(self.refusal(&group, &cause, &remedy));
            }
        }
        Ok(())
    }

    /// Why the tables of `group` would be a guess.
    pub(super) fn unknown_tables(&self, group: &GroupId) -> Option<Obstacle> {
        if self.tables.schema.is_some() {
            return None;
        }
        // The plan reports a state that cannot be read.
        let state = self.completed_state(group).ok()?;
        if self.has_whole_rows_as_commands(group, &state) {
            let what = "the log was empty at its conversion, so raftlog assumed the entries of \
                    raft-rs, but the application seems to have appended messages of its own";
            let next_step = "if each payload is only a command, add --to-redb-schema eraftpb. \
                    Otherwise the old application could not read the result: stay on FastLog, or let \
                    the node rejoin with the redb build";
            return Some(Obstacle::question(what, next_step));
        }
        if self.has_layout(&state) {
            let recorded = RedbNote::read(&state.note).described.map(|it| it.layout);
            let layout = self.instructions.layout.as_ref().or(recorded.as_ref())?;
            let mut names = [&self.tables.logs, &self.tables.records].into_iter().flatten();
            let name = names.find(|name| !layout.has_table_named(name))?;
            let what = format!("its layout has no table {name:?}");
            let next_step =
                "omit the table names, or pass a layout that has these tables to --redb-layout";
            return Some(Obstacle::question(what, next_step));
        }
        let mut ways = vec!["--redb-layout with the layout of a node that was on redb".to_owned()];
        match GroupLayout::in_store(&state, self.store, group) {
            // A log that was converted from another format has no program on redb that could miss it.
            _ if state.schema.is_some() && !RedbNote::read(&state.note).tables_unknown => {
                return None;
            }
            None if !self.was_born_on_fastlog(group, &state) => return None,
            None => {
                ways.push("--to-redb-schema raft-boltdb for raftlog's default tables".to_owned())
            }
            Some(_) if self.names_tables() => return None,
            Some(layout) => {
                let known = schemas::KNOWN.iter().filter(|it| it.codec == layout.codec());
                ways.extend(known.map(|schema| {
                    format!(
                        "--to-redb-schema {0} if your application is the project {0}",
                        schema.name()
                    )
                }));
                ways.push("--redb-logs-table and --redb-conf-table with their names".to_owned());
            }
        }
        let what = "the FastLog does not record the application's redb tables";
        let answer =
            format!("specify the tables that the application reads: {}", ways.join(", or "));
        if GroupLayout::of(&state).is_none() {
            return Some(Obstacle::about_layout(what, &answer));
        }
        let remedy = format!(
            "if the application has used `import_from`, roll back by calling `export_to` in its code, \
             or check the layout that `inspect NAME.imported --layout` prints, and pass it to \
             --redb-layout. Otherwise {answer}"
        );
        Some(Obstacle::new(RollbackRoute::Export, what, &remedy))
    }

    /// Whether a program without an adapter seems to append whole rows, which the encoding of raft-rs would
    /// wrap once more. Only a log that was empty at its conversion can have got that encoding by mistake.
    fn has_whole_rows_as_commands(&self, group: &GroupId, state: &LogState) -> bool {
        let note = RedbNote::read(&state.note);
        let was_empty = note.left_with.is_some_and(|(first, last)| first > last);
        let is_of_raft_rs = GroupLayout::of(state).is_some_and(|layout| layout.is_protobuf());
        if !was_empty || !is_of_raft_rs || note.opaque.is_some() {
            return false;
        }
        let has_own_term = |index| {
            let Some(entry) = entry_at(self.store, group, index) else { return false };
            let Ok(all) = fields(entry.payload_bytes()).collect::<Result<Vec<_>, _>>() else {
                return false;
            };
            all.iter()
                .any(|(_, field)| matches!(field, Field::Number(number) if *number == entry.term.0))
        };
        state
            .bounds
            .is_some_and(|bounds| has_own_term(bounds.first()) && has_own_term(bounds.last()))
    }

    /// Whether a program has written a group without a schema. Converted entries have the number that
    /// their format gave to their kind.
    fn was_born_on_fastlog(&self, group: &GroupId, state: &LogState) -> bool {
        let first = state.bounds.and_then(|bounds| entry_at(self.store, group, bounds.first()));
        let has_hashicorp_keys = crate::codec::hard_state(&state.stable).term.is_some();
        let has_contents = first.is_some() || state.hard.term.is_some();
        has_contents && !has_hashicorp_keys && first.is_none_or(|entry| entry.kind_code.is_none())
    }

    /// Refuses a file for the other tables that holds an older log where the rollback leaves it in
    /// place. That can only happen if raftlog has not taken the log out of these very tables.
    ///
    /// # Errors
    /// `Refused`; the errors of the store and of the file.
    #[doc(hidden)]
    pub fn refuse_old_log(&self) -> Result<(), StoreError> {
        let (Some(file), Some(group)) =
            (&self.instructions.file, self.groups()?.into_iter().next())
        else {
            return Ok(());
        };
        let outline = Instructions { is_outline: true, ..self.instructions.clone() };
        let in_bytes = self.in_bytes.clone();
        let view = Rollback {
            instructions: outline,
            tables: self.tables.clone(),
            in_bytes,
            mark_encodings: Default::default(),
            facts: Default::default(),
            plans: Default::default(),
            other_data: Default::default(),
            misread_entries: self.misread_entries.clone(),
            ..*self
        };
        let (own, written) = (self.completed_state(&group)?, view.state(&group)?);
        let note = RedbNote::read(&own.note);
        let is_converted =
            note.left_with.is_some() && (note.described.is_some() || !note.tables_unknown);
        match log_table_of(&written) {
            Some(table) if !is_converted || log_table_of(&own).as_ref() != Some(&table) => {
                file.refuse_old_log(&|name| table.group(name).is_some())
            }
            _ => Ok(()),
        }
    }

    /// Whether the options name both tables.
    fn names_tables(&self) -> bool {
        self.tables.logs.is_some() && self.tables.records.is_some()
    }
}

/// The names of the tables for the entries of a group, if it records them.
fn log_table_of(state: &LogState) -> Option<Names> {
    let by_layout = RedbNote::read(&state.note).described.map(|it| it.log_tables());
    by_layout.or_else(|| GroupLayout::of(state).map(|layout| layout.tables.logs.names))
}
