//! Finds the program's log in its redb file.

use std::ops::ControlFlow;
use std::path::Path;

use crate::Error;
use crate::builder::Settings;
use raftlog_model::{Fault, GroupId, IndexRange, Severity};
use raftlog_store_core::api::{Level, RedbSchema, Store, StoreError};
use raftlog_store_core::codec::ValueCodec;
use raftlog_store_core::formats::embedded::GroupLayout;
use raftlog_store_core::formats::redb::{open_file, origin};

pub(super) fn unstopped(_: u64) -> ControlFlow<()> {
    ControlFlow::Continue(())
}

pub(super) fn refuse_damage<'f>(
    path: &Path,
    faults: impl IntoIterator<Item = &'f Fault>,
) -> Result<(), Error> {
    let Some(fault) = faults.into_iter().find(|fault| fault.severity == Severity::Error) else {
        return Ok(());
    };
    let what = format!(
        "expected an intact log, found: {fault}. Verify and repair it with the raftlog tool"
    );
    Err(Error::Import { path: path.to_owned(), what })
}

/// Opens the log, locked and checked. The tables are those that the program names, or else those that
/// their contents show. Where raftlog does not read the rows in the program's codec, it takes them as
/// bytes: the program's types decide in any case.
pub(super) fn open_checked(settings: &Settings, path: &Path) -> Result<Box<dyn Store>, Error> {
    let (program, tables) = (&settings.program, &settings.tables);
    let open_with = |redb: RedbSchema| {
        let store = open_file(settings.fs.as_ref(), settings.clock.as_ref(), path, &redb)?;
        Ok::<Box<dyn Store>, StoreError>(Box::new(store))
    };
    let check = |store: Box<dyn Store>| {
        for group in store.groups()? {
            program.layout(path, &store.state(&group)?)?;
        }
        let checked = store.check(Level::Full, &mut unstopped)?;
        refuse_damage(path, store.opening_faults().iter().chain(&checked.faults))?;
        for group in store.groups()? {
            store
                .heads(&group, IndexRange::ALL)?
                .try_for_each(|head| refuse_damage(path, &head?.faults))?;
        }
        Ok::<_, Error>(store)
    };
    let has_groups = tables.logs.as_ref().is_some_and(|logs| logs.contains("{}"));
    let named = RedbSchema {
        schema: tables.schema.clone(),
        logs_table: tables.logs.clone().filter(|_| !has_groups),
        group_pattern: tables.logs.clone().filter(|_| has_groups),
        conf_table: tables.records.clone(),
        ..RedbSchema::default()
    };
    let is_named = named != RedbSchema::default();
    let mut found = match open_with(RedbSchema::default()) {
        Err(error @ (StoreError::Locked { .. } | StoreError::Io(_))) => return Err(error.into()),
        found => found.ok(),
    };
    let shown =
        found.as_ref().and_then(|store| origin(store.as_ref(), None).ok()?).map(|one| one.tables);
    // What the contents show may include more tables with records than a program can name.
    let agreeing = found.take_if(|store| !is_named || agrees(settings, store.as_ref()));
    if let Some(Ok(store)) = agreeing.map(check) {
        return Ok(store);
    }
    let mut first_error = None;
    for tables in
        [is_named.then_some(named), shown, Some(RedbSchema::default())].into_iter().flatten()
    {
        for codec in [program.codec, ValueCodec::Raw] {
            let opened = open_with(RedbSchema { codec: Some(codec), ..tables.clone() });
            match opened.map_err(Error::from).and_then(check) {
                Ok(store) => return Ok(store),
                // Bytes cannot be in another codec, so this error is about tables or damage.
                Err(error) if codec == ValueCodec::Raw => _ = first_error.get_or_insert(error),
                Err(_) => {}
            }
        }
        // An imported log remembers its own tables, if those that the program names do not exist.
        if let Some(Ok(store)) = found.take().map(check) {
            return Ok(store);
        }
    }
    Err(first_error.unwrap_or_else(|| program.other_codec(path, "no log".to_owned())))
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
