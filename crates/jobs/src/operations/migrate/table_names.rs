//! Names the tables that a migration leaves behind, and those that it has written.

use std::path::Path;

use raftlog_store::redb::other_tables::first_keys;
use raftlog_store::redb::{schemas, tables_of_file};
use raftlog_store::{Format, OpenStore, SinkOptions};
use raftlog_vfs::Fs;

use crate::migrate::{LossName, Plan};
use crate::words;

/// A file may have tables for each of thousands of groups.
const NAMES_MAX: usize = 8;
/// Enough to tell a term and a vote from the data of a state machine.
const KEYS_MAX: usize = 5;

/// Adds the names and first keys of the tables to the loss `other-tables`.
pub(super) fn add_lost(plan: &mut Plan, fs: &dyn Fs, source: &OpenStore) {
    for loss in plan.losses.iter_mut().filter(|loss| loss.name == LossName::OtherTables) {
        let tables = source.store.other_contents().into_iter();
        let tables = tables.enumerate().map(|(at, (name, rows))| {
            let mut keys = match source.store.files() {
                [file] if at < NAMES_MAX => first_keys(fs, &file.path, &name, rows, KEYS_MAX),
                _ => Vec::new(),
            };
            if keys.len() == KEYS_MAX && rows > KEYS_MAX as u64 {
                keys.push("…".to_owned());
            }
            let colon = if keys.is_empty() { "" } else { ": " };
            format!("{name} ({}{colon}{})", words::count(rows, "row", "rows"), keys.join(", "))
        });
        if let Some(names) = listed(tables.collect()) {
            loss.meaning += &format!(": {names}");
        }
    }
}

/// Adds a note with the tables of a redb target. The schema of a known program says which tables it
/// has, and needs no such note.
pub(super) fn add_written(
    plan: &mut Plan,
    fs: &dyn Fs,
    to: Format,
    sink: &SinkOptions,
    target: &Path,
) {
    if to != Format::Redb || schemas::of_target(sink).known {
        return;
    }
    if let Some(names) = listed(tables_of_file(fs, target)) {
        plan.notes.push(format!("wrote the tables {names}"));
    }
}

pub(super) fn listed(mut names: Vec<String>) -> Option<String> {
    if let Some(more @ 1..) = names.len().checked_sub(NAMES_MAX) {
        names.splice(NAMES_MAX.., [format!("{more} more")]);
    }
    let last = names.pop()?;
    Some(if names.is_empty() { last } else { format!("{} and {last}", names.join(", ")) })
}
