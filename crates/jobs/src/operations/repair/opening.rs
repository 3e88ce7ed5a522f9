//! Opens the source of `repair`, and says what to do if it cannot be opened.

use raftlog_model::remedy::Remedy;
use raftlog_store::codec::ValueCodec;
use raftlog_store::open::{can_salvage, reads, recognise};
use raftlog_store::redb::schemas;
use raftlog_store::{DamagedStore, Format, Found, OpenError, OpenOptions, StoreError};

use crate::advice::Step;
use crate::advice::remedy::NO_LOG_LEFT;
use crate::assess::COMPARE_UNKNOWN_GROUPS;
use crate::failure::{Failure, Kind, Result, for_store, with_each_table};
use crate::node::watching;
use crate::operations::repair::Repair;
use crate::repair::Bases;
use crate::session::opening::source_found;
use crate::session::{Session, Sources};

pub(super) fn open(
    session: &Session,
    arguments: &Repair,
    sources: &mut Sources,
) -> Result<(DamagedStore, Bases)> {
    let path = &arguments.source;
    let damaged = session.retry_while_locked(OpenError::is_locked, |lock_timeout| {
        let mut request = arguments.request(session);
        request.check.open.lock_timeout = lock_timeout;
        request.open_damaged(&session.fs, &session.clock, path, &mut session.watch())
    });
    damaged.map_err(|error| {
        *sources = Sources::One(source_found(path, error.found.as_ref()));
        failure(session, arguments, error)
    })
}

pub(super) fn options_of(session: &Session, arguments: &Repair) -> OpenOptions {
    OpenOptions { format: arguments.from, ..session.open_options() }
}

pub(super) fn failure(session: &Session, arguments: &Repair, error: OpenError) -> Box<Failure> {
    let (path, options) = (&arguments.source, &options_of(session, arguments));
    let is_unknown =
        matches!(error.other(), Some(StoreError::NotFound { .. })) && options.format.is_none();
    let found = error.found.clone();
    let is_hidden = matches!(*error.error, raftlog_store::StoreError::Hidden { .. });
    let mut failure = for_store(error, &session.context(path));
    // The usual remedy of damage is this command.
    if let Some(advice) = failure.advice.take_if(|it| matches!(it.remedy, Remedy::Repair(_))) {
        let tables = is_hidden.then(|| with_each_table(path, &session.context(path)));
        let last_resort =
            Step::say(format!("if nothing can be recovered from this log, {NO_LOG_LEFT}"));
        // Only a log that belongs to no known server needs a new id.
        let precaution = advice.new_id.map(|_| Step::say(COMPARE_UNKNOWN_GROUPS));
        failure.hints =
            tables.into_iter().flatten().chain(precaution).chain([last_resort]).collect();
    }
    match found {
        Some(Found::Store(found))
            if failure.kind == Kind::Unsupported
                && reads(found.format)
                && !can_salvage(found.format) =>
        {
            failure.hints =
                vec![Step::say(format!("do what `raftlog verify` advises, or {NO_LOG_LEFT}"))];
        }
        Some(Found::Store(found))
            if failure.kind == Kind::Damaged && found.format == Format::Redb =>
        {
            failure.hints.splice(..0, with_each_encoding(session, arguments, options));
        }
        _ => {}
    }
    if !is_unknown || session.fs.metadata(path).is_err() {
        return failure;
    }
    let opens = |format: &Format| {
        let options = OpenOptions { format: Some(*format), ..options.clone() };
        can_salvage(*format) && recognise(&session.fs, path, &options).is_ok()
    };
    let formats = Format::ALL.into_iter().filter(opens).map(Format::as_str);
    match formats.collect::<Vec<_>>().as_slice() {
        [] => failure,
        [format] => failure.hint(format!("if you know the format: --from {format}")),
        [others @ .., last] => {
            let others = others.join(", ");
            failure.hint(format!("if you know the format: --from {others} or {last}"))
        }
    }
}

/// The command again, with each encoding in which entries of a redb file can be saved. Other data may
/// decode by chance, so the operator has to choose.
fn with_each_encoding(session: &Session, arguments: &Repair, options: &OpenOptions) -> Vec<Step> {
    const ENCODINGS_MAX: usize = 3;
    if options.redb.has_schema() || options.redb.codec.is_some() {
        return Vec::new();
    }
    let path = &arguments.source;
    let saves_entries = |name: &&str| {
        let mut options = options.clone();
        options.redb.schema = Some((*name).to_owned());
        let damaged = watching(&mut session.watch(), |watch| {
            DamagedStore::open(&session.fs, &session.clock, path, &options, watch)
        });
        damaged.is_ok_and(|it| it.salvage.has_entries())
    };
    let step = |name| {
        let command = session.context(path).again().flag("redb-schema", name);
        Step::both(format!("if the entries use the schema {name}"), command)
    };
    let encodings = schemas::all().filter(|it| !it.known && it.codec != ValueCodec::Raw);
    encodings.map(|it| it.name()).filter(saves_entries).take(ENCODINGS_MAX).map(step).collect()
}
