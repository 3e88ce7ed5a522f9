//! Compares what a rollback writes with what the application is known to have written. Reading the new
//! file back proves nothing about that, because raftlog's reader shares the assumptions of its writer.

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;

use raftlog_model::{GroupId, IndexRange, LogIndex, LogState};
use raftlog_store::codec::ValueCodec;
use raftlog_store::embedded::{GroupLayout, Instructions, RedbPlace};
use raftlog_store::open::app_files::{AppFiles, lacks_log};
use raftlog_store::redb::RedbStore;
use raftlog_store::{LogSource, RedbSchema, StoreError};
use raftlog_vfs::{FileKind, Fs};
use schemars::JsonSchema;
use serde::Serialize;

use crate::migrate::{Options, Source, rollback};

/// A table or a record that is written as declared, because raftlog has seen no example of it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Unconfirmed {
    /// The name of the table. `{}` stands for the group.
    pub table: String,
    /// The key of the record; null for the table itself.
    pub key: Option<String>,
}

impl fmt::Display for Unconfirmed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.key {
            Some(key) => write!(f, "record {}/{key}", self.table),
            None => write!(f, "table {}", self.table),
        }
    }
}

impl Unconfirmed {
    fn at(place: &RedbPlace) -> Unconfirmed {
        Unconfirmed { table: place.table.clone(), key: place.key.clone() }
    }
}

/// What a rollback writes without an example. Refuses one that contradicts the imported store.
pub(super) fn unconfirmed(
    fs: &dyn Fs,
    source: Source<'_>,
    options: &Options,
    instructions: &Instructions,
    node: Option<&AppFiles>,
) -> Result<Vec<Unconfirmed>, StoreError> {
    let Some(as_redb) = rollback::view(source, options, instructions) else {
        return Ok(Vec::new());
    };
    let mut written = BTreeSet::new();
    // The imported store is opened only for a group whose FastLog records no examples.
    let mut imported = None;
    let with_role = |place: &RedbPlace| (Unconfirmed::at(place), place.role.clone());
    let mut seen = BTreeSet::from_iter(instructions.imported_records.iter().map(with_role));
    for group in options.group.clone().map_or(as_redb.groups()?, |only| vec![only]) {
        // The plan reports a state that cannot be read or written.
        let (Ok(own), Ok(new)) = (source.store.state(&group), as_redb.state(&group)) else {
            continue;
        };
        if GroupLayout::of(&own).is_some_and(|layout| layout.codec() == ValueCodec::RaftLog) {
            continue;
        }
        refuse_disputed_keys(source, &own, instructions)?;
        let places = RedbPlace::all_of(&new);
        let mut examples = RedbPlace::seen(&own, &places);
        if examples.is_empty()
            && let Some(store) = imported.get_or_insert_with(|| imported_store(fs, node?))
            && let Ok(old) = store.state(&group)
        {
            examples = RedbPlace::all_of(&old);
            let rows = other_encoding(source, store, &group, &old, &own);
            if let Some(what) = rows.or_else(|| contradiction(&places, &examples)) {
                return Err(StoreError::Refused {
                    path: source.path.to_owned(),
                    what: format!(
                        "the application could not read the result: its imported store {what}"
                    ),
                    next_step: "let the application write its own store, with `export_to`"
                        .to_owned(),
                });
            }
            // A layout gives the HardState of raft-rs a second role, for its commit index.
            if GroupLayout::of(&old).is_some_and(|layout| layout.codec().is_of_raft_rs()) {
                let shown = BTreeSet::from_iter(examples.iter().map(Unconfirmed::at));
                let is_shown = |place: &&RedbPlace| shown.contains(&Unconfirmed::at(place));
                seen.extend(places.iter().filter(is_shown).map(with_role));
            }
        }
        written.extend(places.iter().map(with_role));
        seen.extend(examples.iter().map(with_role));
    }
    let mut unconfirmed = Vec::from_iter(written.difference(&seen).map(|(place, _)| place.clone()));
    unconfirmed.dedup();
    Ok(unconfirmed)
}

/// Compares the last row of the `imported` store with the encoding of the FastLog.
pub(super) fn other_encoding(
    source: Source<'_>,
    imported: &RedbStore,
    group: &GroupId,
    old: &LogState,
    own: &LogState,
) -> Option<String> {
    let row_in = |store: &dyn LogSource, state, index: LogIndex| {
        let entry = store.entries(group, IndexRange::single(index)).ok()?.next()?.ok()?.entry;
        let row = GroupLayout::of(state).and_then(|layout| layout.row(&entry, None));
        Some((entry.term, row.as_deref().unwrap_or(entry.payload_bytes()).to_vec()))
    };
    let layout = GroupLayout::of(own)?;
    let last = old.bounds?.last();
    let (term, row) = row_in(imported, old, last)?;
    let differs = if layout.codec() == ValueCodec::Raw || layout.is_opaque() == Some(true) {
        // The members of a hash map have no fixed order, so only the length has to be the same.
        let (own_term, own_row) = row_in(source.store, own, last)?;
        own_term == term && own_row.len() != row.len()
    } else {
        layout.codec().term_if_index_matches(&row, last).is_none()
    };
    if !differs {
        return None;
    }
    Some(format!("has entry {last} in another encoding than the FastLog"))
}

/// The redb file that the application's own code has imported, if raftlog can read a log in it.
pub(super) fn imported_store(fs: &dyn Fs, node: &AppFiles) -> Option<RedbStore> {
    let path = node.state.as_ref().and_then(|state| state.path.clone()).or(node.base.clone())?;
    redb_log_at(fs, path).filter(|store| !lacks_log(store))
}

/// Refuses to choose between a key that an earlier release has stored, and another that the application has
/// declared since.
fn refuse_disputed_keys(
    source: Source<'_>,
    state: &LogState,
    instructions: &Instructions,
) -> Result<(), StoreError> {
    let disputed = GroupLayout::disputed_keys(state, &instructions.keys);
    if disputed.is_empty() || instructions.layout.is_some() {
        return Ok(());
    }
    let choice = |(stored, declared)| format!("--redb-key {declared} or --redb-key {stored}");
    let choices = Vec::from_iter(disputed.into_iter().map(choice));
    Err(StoreError::Refused {
        path: source.path.to_owned(),
        what: "the application now declares another redb key than the FastLog has, and the release that \
            converted this log has not recorded which keys the redb file had"
            .to_owned(),
        next_step: format!(
            "look up the key in the source of the application's redb store, and add {}",
            choices.join("; and ")
        ),
    })
}

/// The log in the store at `path`, if raftlog can read it.
pub(super) fn redb_log_at(fs: &dyn Fs, path: PathBuf) -> Option<RedbStore> {
    // A store may be a directory with its redb file in it.
    let mut files = fs.list(&path).unwrap_or_else(|_| vec![path]);
    files.retain(|file| fs.metadata(file).is_ok_and(|found| found.kind == FileKind::File));
    files.iter().find_map(|file| RedbStore::open(fs, file, &RedbSchema::default(), None).ok())
}

/// Describes an example that the rollback would write in another place or another form.
pub(super) fn contradiction(written: &[RedbPlace], examples: &[RedbPlace]) -> Option<String> {
    examples.iter().find_map(|example| {
        let place = Unconfirmed::at(example);
        let Some(same) = written.iter().find(|new| Unconfirmed::at(new) == place) else {
            let moved = written
                .iter()
                .find(|new| new.role == example.role && new.role != RedbPlace::RECORDS)?;
            return Some(format!("has the {place}, not the {}", Unconfirmed::at(moved)));
        };
        let (old, new) = example.form.as_ref().zip(same.form.as_ref())?;
        if old == new {
            return None;
        }
        Some(format!("has the {place} ({old}), which would be written differently ({new})"))
    })
}
