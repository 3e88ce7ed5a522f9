//! Finds the program's log in its redb file.

use std::ops::ControlFlow;
use std::path::Path;

use crate::error::Error;
use crate::import::old_group::cannot_import;
use crate::settings::Settings;
use raftlog_model::{Finding, GroupId, IndexRange, Severity};
use raftlog_store_core::api::{Level, RedbSchema, Store, StoreError};
use raftlog_store_core::codec::ValueCodec;
use raftlog_store_core::formats::embedded::{GroupLayout, Marks, RustLibrary, USE_IMPORT_FROM};
use raftlog_store_core::formats::redb::described::RecordedLayout;
use raftlog_store_core::formats::redb::{open_any_file, open_file, origin};

/// A progress callback that lets the work run to its end.
pub(super) fn never_cancel(_: u64) -> ControlFlow<()> {
    ControlFlow::Continue(())
}

/// Refuses the log at `path` if one of the `faults` is an error.
pub(super) fn refuse_damage<'f>(
    path: &Path,
    faults: impl IntoIterator<Item = &'f Finding>,
) -> Result<(), Error> {
    let Some(fault) = faults.into_iter().find(|fault| fault.severity == Severity::Error) else {
        return Ok(());
    };
    let what = format!(
        "expected an intact log, found: {fault}. Verify and repair it with the raftlog tool"
    );
    Err(Error::refused(path, what))
}

/// Opens the log, locks it, and checks all of it. The first of these attempts that succeeds is used:
///
/// 1. The tables and the codec that raftlog detects, if they agree with the program's settings.
/// 2. The tables that the program names, then the detected tables, then any tables. Each is tried in
///    the program's codec, and then as plain bytes, since the program's types decode the rows anyway.
/// 3. For raft-rs, the layout that raftlog detects.
///
/// A detected log that disagrees with the settings is tried after the first tables of step 2.
pub(super) fn open_checked(settings: &Settings, path: &Path) -> Result<Box<dyn Store>, Error> {
    let program = &settings.program;
    let named_tables = named_tables(settings);
    let mut detected = match open(settings, path, &RedbSchema::default()) {
        Ok(store) => Some(store),
        Err(error @ (StoreError::Locked { .. } | StoreError::Io(_))) => return Err(error.into()),
        Err(_) => None,
    };
    let detected_origin = detected.as_ref().and_then(|store| origin(store.as_ref(), None).ok()?);
    let detected_tables = detected_origin.map(|origin| origin.tables);

    // Detection comes first, because it may find more tables with records than a program can name.
    let agreeing =
        detected.take_if(|store| named_tables.is_none() || agrees(settings, store.as_ref()));
    if let Some(store) = agreeing
        && let Ok(store) = check(settings, path, store)
    {
        return Ok(store);
    }

    let mut first_error = None;
    let candidates = [named_tables, detected_tables, Some(RedbSchema::default())];
    for tables in candidates.into_iter().flatten() {
        for codec in [program.codec, ValueCodec::Raw] {
            let schema = RedbSchema { codec: Some(codec), ..tables.clone() };
            let opened = open(settings, path, &schema).map_err(Error::from);
            let error = match opened.and_then(|store| check(settings, path, store)) {
                Ok(store) => return Ok(store),
                Err(error) => error,
            };
            // Plain bytes cannot be in the wrong codec, so this error is about tables or damage.
            if codec == ValueCodec::Raw && first_error.is_none() {
                first_error = Some(error);
            }
        }
        // The tables that the program names may not exist. An imported log remembers its own tables.
        if let Some(store) = detected.take()
            && let Ok(store) = check(settings, path, store)
        {
            return Ok(store);
        }
    }
    if let Some(store) = open_by_layout(settings, path)? {
        return Ok(store);
    }
    Err(first_error.unwrap_or_else(|| program.other_codec(path, "no log".to_owned())))
}

/// Opens a log of raft-rs whose tables no named encoding has, such as one table for each record.
/// `None` if the file has no such log. The tool converts such a log of openraft, so that is refused.
fn open_by_layout(settings: &Settings, path: &Path) -> Result<Option<Box<dyn Store>>, Error> {
    let is_raft_rs = settings.program.is_raft_rs();
    let own_library = if is_raft_rs { RustLibrary::RaftRs } else { RustLibrary::Openraft };
    let store: Box<dyn Store> =
        match open_any_file(settings.fs.as_ref(), settings.clock.as_ref(), path) {
            Ok(store) => Box::new(store),
            Err(error @ (StoreError::Locked { .. } | StoreError::Io(_))) => {
                return Err(error.into());
            }
            Err(_) => return Ok(None),
        };
    for group in store.groups()? {
        let state = store.state(&group)?;
        let library = Marks::of(&state).and_then(|marks| marks.library());
        if RecordedLayout::of(&state).is_none() || library != Some(own_library) {
            return Ok(None);
        }
    }
    if !is_raft_rs {
        let what = format!(
            "`import_redb` cannot read these tables or keys. The file is unchanged. Convert the \
             stopped node with `raftlog migrate DIR --to fastlog --in-place`, or {USE_IMPORT_FROM}"
        );
        return Err(Error::refused(path, what));
    }
    let unread = store.unread();
    if let Some(doubt) = unread.doubts().next() {
        return Err(cannot_import(path, doubt));
    }
    if unread.needs_layout() {
        let obstacle = format!("the vote may be in {}", unread.places_words());
        return Err(cannot_import(path, &obstacle));
    }
    check_contents(path, store).map(Some)
}

/// The schema or the tables that the program names, if it names any.
fn named_tables(settings: &Settings) -> Option<RedbSchema> {
    let tables = &settings.tables;
    let mut named = RedbSchema {
        schema: tables.schema.clone(),
        conf_table: tables.records.clone(),
        ..RedbSchema::default()
    };
    let has_table_per_group = tables.logs.as_ref().is_some_and(|logs| logs.contains("{}"));
    if has_table_per_group {
        named.group_pattern = tables.logs.clone();
    } else {
        named.logs_table = tables.logs.clone();
    }
    if named == RedbSchema::default() { None } else { Some(named) }
}

fn open(
    settings: &Settings,
    path: &Path,
    schema: &RedbSchema,
) -> Result<Box<dyn Store>, StoreError> {
    let store = open_file(settings.fs.as_ref(), settings.clock.as_ref(), path, schema)?;
    Ok(Box::new(store))
}

/// Returns `store`, unless it is in another codec, or has a damaged page or entry.
fn check(settings: &Settings, path: &Path, store: Box<dyn Store>) -> Result<Box<dyn Store>, Error> {
    for group in store.groups()? {
        settings.program.layout(path, &store.state(&group)?)?;
    }
    check_contents(path, store)
}

/// Returns `store`, unless it has a damaged page or entry.
fn check_contents(path: &Path, store: Box<dyn Store>) -> Result<Box<dyn Store>, Error> {
    let checked = store.check(Level::Full, &mut never_cancel)?;
    refuse_damage(path, store.opening_findings().iter().chain(&checked.findings))?;
    for group in store.groups()? {
        for head in store.heads(&group, IndexRange::ALL)? {
            refuse_damage(path, &head?.faults)?;
        }
    }
    Ok(store)
}

/// Whether `store` has the tables that the program names, in the codec that its types have.
fn agrees(settings: &Settings, store: &dyn Store) -> bool {
    let tables = &settings.tables;
    let fits = |group: &GroupId| {
        let Ok(state) = store.state(group) else { return false };
        GroupLayout::of(&state).is_some_and(|layout| {
            let has_tables = match tables.logs.as_deref().zip(tables.records.as_deref()) {
                Some((logs, records)) => layout.has_names(logs, records),
                None => state.schema == tables.schema,
            };
            has_tables && layout.codec() == settings.program.codec
        })
    };
    store.groups().is_ok_and(|groups| groups.iter().all(fits))
}
