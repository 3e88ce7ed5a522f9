//! Makes every choice that a [`Request`] leaves open, from what the source holds. Nothing is written.

use raftlog_model::event::Observer;
use raftlog_model::{GroupId, TimeForm};
use raftlog_store::embedded::{Forecast, Instructions, Rollback};
use raftlog_store::redb::described::{LogLayout, SCHEMA_NAME};
use raftlog_store::redb::origin;
use raftlog_store::servers::{UNKNOWN_PROGRAM, owner_of_commands};
use raftlog_store::{Format, Input, Owner, RedbSchema, SinkOptions, Store, StoreError};

use crate::migrate::other_tables::SecondFile;
use crate::migrate::unconfirmed::unconfirmed;
use crate::migrate::{
    Error, Options, OtherTables, RealTargets, Request, Source, Unconfirmed, own_records, rollback,
};

/// A request with every choice made for one source.
pub(super) struct Resolved<'p> {
    /// The file that receives or supplies the other tables.
    pub(super) second_file: Option<SecondFile<'p>>,
    /// How a rollback writes the redb tables.
    pub(super) rollback: Instructions,
    pub(super) options: Options,
    /// The program that owns the source.
    pub(super) server: Option<Owner>,
    /// For a log that leaves redb: what a later rollback will need.
    pub(super) forecast: Option<Forecast>,
    /// For a rollback: what it writes without having seen an example from the application.
    pub(super) unconfirmed: Vec<Unconfirmed>,
    /// Whether a log changes its format although it has entries and no current term.
    pub(super) lacks_term: bool,
}

/// Each step may refuse the request, so their order decides which refusal the operator sees.
pub(super) fn resolve<'p>(
    request: &Request,
    opened: Input<'_>,
    other_tables: Option<OtherTables<'p>>,
    targets: &RealTargets<'_>,
    observer: &mut dyn Observer,
) -> Result<Resolved<'p>, Error> {
    let fs = targets.fs.as_ref();
    let source = Source::of(opened);
    own_records::refuse_other_flags(request, source)?;
    // Nothing is written from a layout of own records, and their jobs judge the guesses about entries.
    let only_copies = request.own_records || own_records::is_rollback(source, request.to);
    if !only_copies {
        LogLayout::refuse_guesses_in(&request.redb)?;
    }
    let is_split = matches!(other_tables, Some(OtherTables::To(_)));
    let second_file = match other_tables {
        Some(file) if request.is_forecast => Some(file.peek(fs)?),
        Some(file) => Some(file.open(fs, targets.clock, observer)?),
        None => None,
    };
    let mut rollback = rollback::instructions_in_node(fs, request, opened)?;
    rollback.file = second_file.as_ref().and_then(SecondFile::state_file);
    let options = resolve_options(request, opened, &rollback)?;
    let server = server_of(opened);
    if only_copies {
        let forecast = None;
        let unconfirmed = Vec::new();
        let lacks_term = false;
        return Ok(Resolved {
            second_file,
            rollback,
            options,
            server,
            forecast,
            unconfirmed,
            lacks_term,
        });
    }
    let forecast = rollback::forecast(targets, request, source, is_split)?;
    let node = opened.app_files(fs);
    let unconfirmed = unconfirmed(fs, source, &options, &rollback, node.as_ref())?;
    let changes_format = request.to != source.store.format();
    let lacks_term = changes_format && lacks_term(source.store, request.group.as_ref())?;
    Ok(Resolved { second_file, rollback, options, server, forecast, unconfirmed, lacks_term })
}

/// How the target is written.
pub(super) fn resolve_options(
    request: &Request,
    opened: Input<'_>,
    rollback: &Instructions,
) -> Result<Options, StoreError> {
    let time_form = time_form(request, opened);
    let mut own_rollback = None;
    if request.to == Format::Redb {
        own_rollback =
            own_records::plan_rollback(Source::of(opened), rollback, request.redb_format)?;
    }
    let sink = match own_rollback {
        Some(own_rollback) => own_rollback.sink_options(),
        None => sink_options(request, opened.store, rollback)?,
    };
    Ok(Options { time_form, ..request.as_given(sink) })
}

/// The program that owns the source, by its directory or else by its commands.
pub(crate) fn server_of(opened: Input<'_>) -> Option<Owner> {
    let by_directory = opened.description.server().filter(|server| *server != UNKNOWN_PROGRAM);
    by_directory.or_else(|| owner_of_commands(opened.store, &GroupId::Unnamed))
}

/// The form in which append times are written. raft-wal always stores them in the old form, but some
/// servers cannot read that form from boltdb.
fn time_form(request: &Request, opened: Input<'_>) -> Option<TimeForm> {
    let reads_new_only =
        server_of(opened).is_some_and(|server| server.reads_times(TimeForm::Old) == Some(false));
    let is_wal_to_boltdb = opened.store.format() == Format::RaftWal && request.to == Format::BoltDb;
    if request.time_form.is_none() && is_wal_to_boltdb && reads_new_only {
        return Some(TimeForm::New);
    }
    request.time_form
}

/// By default a redb target inherits the schema, tables, file format and file names of its *origin*:
/// the redb file that the source is, or from which the source was converted.
pub(super) fn sink_options(
    request: &Request,
    store: &dyn Store,
    rollback: &Instructions,
) -> Result<SinkOptions, StoreError> {
    let group = request.group.as_ref();
    let is_from_redb = store.format() == Format::Redb;
    let mut schema = request.target_schema(is_from_redb);
    let origin = match (store.format(), request.to) {
        (Format::FastLog, Format::Redb) => {
            let given = SinkOptions {
                redb_schema: schema.clone(),
                redb: request.redb.clone(),
                ..SinkOptions::default()
            };
            let tables_only = Instructions { is_outline: true, ..rollback.clone() };
            let as_redb = Rollback::new(store, &given).following(tables_only);
            as_redb.refuse_unknown_tables(group)?;
            // Rows that are copied as bytes keep the schema of their origin.
            if schema.is_some() && as_redb.is_in_bytes() {
                schema = None;
            }
            origin(&as_redb, group)?
        }
        (_, Format::Redb) => origin(store, group)?,
        _ => None,
    };
    let schema = schema.or(origin.as_ref().map(|origin| origin.schema.clone()));
    // The origin's tables, file format and file names apply only if the schema stays the same.
    let origin = origin.filter(|origin| Some(&origin.schema) == schema.as_ref());
    let names_source_tables = is_from_redb && request.redb != RedbSchema::default();
    Ok(SinkOptions {
        redb_format: request.redb_format.or(origin.as_ref().and_then(|origin| origin.format)),
        redb_schema: schema,
        redb_files: origin.as_ref().and_then(|origin| origin.files.clone()),
        redb: match origin {
            Some(origin) if origin.schema == SCHEMA_NAME => origin.tables,
            Some(_) if names_source_tables => request.redb.clone(),
            Some(origin) => origin.tables,
            None => RedbSchema::default(),
        },
        durability: request.durability.or(store.default_durability()),
        page_bytes: store.page_bytes(),
        segment_bytes: store.segment_bytes(),
    })
}

/// Whether a group that is copied has entries, but no current term.
fn lacks_term(store: &dyn Store, chosen: Option<&GroupId>) -> Result<bool, StoreError> {
    for group in store.groups()? {
        if chosen.is_some_and(|chosen| *chosen != group) {
            continue;
        }
        match store.state(&group) {
            Ok(state) if state.bounds.is_some() && state.hard.term.is_none() => return Ok(true),
            Err(error @ StoreError::Io(_)) => return Err(error),
            // The plan reports an unreadable state.
            Ok(_) | Err(_) => {}
        }
    }
    Ok(false)
}
