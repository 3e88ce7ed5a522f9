//! `migrate`: copies a log into another format, and suggests what to do with the copy.
//!
//! In this module, a "schema" is the schema of a redb file. It defines which tables hold the log
//! and how the log's entries are encoded.

mod grouped;
mod other_tables;

use std::path::Path;

use crate::cli::advice;
use crate::cli::arguments::Migrate;
use crate::cli::failure::{Failure, Kind, Result};
use crate::cli::opening::source_of;
use crate::cli::quote::{group_flag, new_path, quoted_path, redb_flags};
use crate::cli::replacement::steps_to_replace;
use crate::cli::session::{Answer, Session};
use crate::migrate::{self, Migration, Options, Outcome, RealTargets};
use crate::model::{Fault, GroupId, Severity, TimeForm};
use crate::report::{Exit, findings, migration};
use crate::store::detect::product_of_commands;
use crate::store::embedded::WayBack;
use crate::store::open::with_newest_commit;
use crate::store::redb::{Names, name_pattern_of, origin, schemas};
use crate::store::{
    Description, Format, OpenOptions, Opened, Product, RedbSchema, SinkOptions, StoreError,
};
use crate::vfs::parent_of;

pub fn run(session: &Session, arguments: &Migrate) -> Result<Exit> {
    session.run("migrate", |answer| {
        check_flags(arguments)?;
        let (true, Some(source), Some(target)) =
            (arguments.group_of.is_empty(), &arguments.source, &arguments.target)
        else {
            return grouped::migrate(session, arguments, answer);
        };
        let options = session.reading_options(arguments.reading);
        let options = OpenOptions { format: arguments.from, ..options };
        let opened = session.open_source(source, &options, &mut answer.sources)?;
        let opened = with_newest_commit(&session.fs, &session.clock, opened)
            .map_err(|error| session.opening_failure(source, error))?;
        copy(session, arguments, &opened, (source, target), answer)?;
        if !arguments.target_args.dry_run && replaces_source(arguments, &opened, answer) {
            answer.next.extend(steps_to_replace(session.fs.as_ref(), &opened, target));
        } else if !arguments.target_args.dry_run {
            answer.next.extend(steps_to_switch(session, arguments, &opened.description, target));
        }
        Ok(())
    })
}

/// The steps that switch a server to `target`. Empty unless `target` is a second log in the
/// server's data directory. The server opens only one of the two logs, and often the old one.
fn steps_to_switch(
    session: &Session,
    arguments: &Migrate,
    description: &Description,
    target: &Path,
) -> Vec<String> {
    let Description { layout: Some(layout), store, format, .. } = description else {
        return Vec::new();
    };
    let server = layout.product.server();
    let folder = |log: &Path| session.fs.canonicalize(parent_of(log)).ok();
    let can_open_both = [(store.as_path(), *format), (target, arguments.to)]
        .into_iter()
        .all(|(log, format)| layout.used_by(log, format).is_some());
    let is_second_log = can_open_both && arguments.to != *format && folder(store) == folder(target);
    let Some(new) = server.store(arguments.to).filter(|_| is_second_log) else {
        return Vec::new();
    };
    let away = new_path(store, ".old");
    vec![
        format!("to let {} use the new log, stop it, and then run this:", server.name),
        format!("mv {} {away}", quoted_path(store)),
        format!("the configuration of {} then needs {}", server.name, new.configure),
    ]
}

/// Whether the copy is meant to replace its source. That is the case if both have the same format,
/// and the copy either re-encodes the append times of a server's log (`--time-form`) or removes a
/// fault of the source.
fn replaces_source(arguments: &Migrate, opened: &Opened, answer: &Answer<Migration>) -> bool {
    let Description { format, data_dir, .. } = &opened.description;
    let changes_times = arguments.time_form.is_some() && data_dir.is_some();
    let removes_fault = || answer.findings.kept().any(|fault| format.is_cured_by_copy(fault.code));
    arguments.to == *format && (changes_times || removes_fault())
}

/// Rejects flags that do not apply to the target format.
fn check_flags(arguments: &Migrate) -> Result<()> {
    let flags = [
        ("--durability", arguments.durability.is_some(), Format::FastLog),
        ("--other-tables-to", arguments.other_tables_to.is_some(), Format::FastLog),
        ("--other-tables-from", arguments.other_tables_from.is_some(), Format::Redb),
        ("--redb-format", arguments.redb_format.is_some(), Format::Redb),
        ("--to-redb-schema", arguments.to_redb_schema.is_some(), Format::Redb),
        ("--time-form", arguments.time_form.is_some(), Format::BoltDb),
    ];
    let wrong =
        flags.into_iter().find(|(_, is_given, format)| *is_given && arguments.to != *format);
    let Some((flag, _, format)) = wrong else { return Ok(()) };
    let message = format!("{flag} is only for targets of format {format}");
    Err(Failure::new(Kind::Usage, message).hint(format!("leave it out, or use --to {format}")))
}

/// Copies the opened log, and reports the result or the plan.
pub fn copy(
    session: &Session,
    arguments: &Migrate,
    opened: &Opened,
    (path, target_path): (&Path, &Path),
    answer: &mut Answer<Migration>,
) -> Result<()> {
    session.print_evidence(&source_of(&opened.description));
    refuse_unreadable_format(arguments, opened, target_path)?;
    let target = session.log_target(target_path, arguments.to, arguments.target_args.yes)?;
    let options = options(session, arguments, opened)
        .map_err(|error| advice::for_store(error, &session.context(path)))?;
    let targets = RealTargets { fs: &session.fs, clock: &session.clock };
    let file = other_tables::chosen(session, arguments)?;
    let (source, clock, watch) = (opened.into(), &session.clock, &mut session.watch());
    let migrated = match file {
        None => migrate::run(source, target, &options, &targets, clock, watch),
        Some(file) => {
            migrate::run_with_other_tables(source, (target, file), &options, &targets, clock, watch)
        }
    };
    let mut outcome = migrated.map_err(|error| {
        let context =
            session.context(other_tables::path_of_error(&error, arguments).unwrap_or(path));
        let (mut failure, outcome) = advice::for_migrate(error, &context);
        if let Some(outcome) = outcome {
            if failure.kind == Kind::Loss {
                let plan = &outcome.migration.plan;
                failure.hints.splice(..0, other_tables::hints(&context, (opened, arguments), plan));
            }
            report(session, arguments, *outcome, Some(&failure), answer);
        }
        failure
    })?;
    let notes = &mut outcome.migration.plan.notes;
    notes.extend(note_about_fastlog(arguments, opened));
    notes.extend(opened.store.encoding_doubt());
    // The plan also lists errors outside this log, because the server may use another log in the
    // same data directory.
    let Description { faults, store, .. } = &opened.description;
    let is_elsewhere = |fault: &&Fault| {
        let place = fault.place.as_ref().map(|place| &*place.file);
        fault.severity == Severity::Error && place != Some(store.as_path())
    };
    notes.extend(faults.iter().filter(is_elsewhere).map(|fault| fault.kind.to_string()));
    let groups = outcome.migration.plan.groups.iter().map(|plan| plan.group.clone());
    let groups: Vec<GroupId> = groups.collect();
    report(session, arguments, outcome, None, answer);
    if arguments.target_args.dry_run {
        answer.next.push(session.context(path).without_dry_run());
    } else {
        // If the target is inside the source's data directory, that directory now holds two logs,
        // so the suggested commands must name the source log itself.
        let is_inside = target_path.starts_with(path);
        let path = if is_inside { &opened.description.store } else { path };
        answer.next =
            next_commands(session, arguments, (path, target_path), (&options.sink, &groups));
        answer.chown =
            other_tables::chown_hint(session, arguments, (&opened.description.store, target_path));
    }
    // If the source is damaged, `repair` may recover entries that the copy lacks.
    let from = Some(opened.description.format.as_str());
    answer.next.extend(advice::salvage_command(&session.context(path), from, &answer.findings));
    Ok(())
}

/// Refuses a format that the server of this data directory would not open.
fn refuse_unreadable_format(arguments: &Migrate, opened: &Opened, target: &Path) -> Result<()> {
    let server = opened.description.layout.as_ref().map(|layout| layout.product.server());
    let Some(message) = server.and_then(|server| server.missing_backend(arguments.to)) else {
        return Ok(());
    };
    let (log, target) = (quoted_path(&opened.description.store), quoted_path(target));
    let to = arguments.to;
    Err(Failure::new(Kind::Refused, message).hint("leave the log as it is").hint(format!(
        "to convert it for another program: cp -r {log} copy, then raftlog migrate copy {target} \
         --to {to}"
    )))
}

/// A note that the server that wrote this log cannot read `fastlog`. Dkron Pro reads a format with
/// a similar name.
fn note_about_fastlog(arguments: &Migrate, opened: &Opened) -> Option<String> {
    let from = opened.store.format();
    let is_hashicorp_format = Product::Hashicorp.server().store(from).is_some();
    let product = opened.description.product();
    let product = product.or(is_hashicorp_format.then_some(Product::Hashicorp))?;
    if arguments.to != Format::FastLog || product.server().stores.is_empty() {
        return None;
    }
    let who_cannot = match product {
        Product::Hashicorp => "No hashicorp/raft server can",
        Product::Dkron => "Dkron cannot",
        _ => return Some(format!("{} cannot read fastlog", product.server().name)),
    };
    Some(format!(
        "{who_cannot} read fastlog. Dkron Pro reads raft-fastlog, which is a different format: --to \
         raft-fastlog"
    ))
}

fn options(session: &Session, arguments: &Migrate, opened: &Opened) -> Result<Options, StoreError> {
    let group = arguments.group.chosen();
    let from = opened.store.format();
    let product = match opened.description.product() {
        None | Some(Product::Hashicorp) => {
            product_of_commands(opened.store.as_ref(), &GroupId::Unnamed)
        }
        known => known,
    };
    // raft-wal always stores append times in the old form, but some servers cannot read that form
    // from boltdb.
    let reads_new_only = product.is_some_and(|one| one.reads_times(TimeForm::Old) == Some(false));
    let needs_new_form =
        from == Format::RaftWal && arguments.to == Format::BoltDb && reads_new_only;
    Ok(Options {
        to: arguments.to,
        sink: sink_options(session, arguments, opened, group.as_ref())?,
        group,
        allow_loss: arguments.consent.allow_loss.clone(),
        accept: arguments.consent.accept.clone(),
        dry_run: arguments.target_args.dry_run,
        time_form: arguments.time_form.or(needs_new_form.then_some(TimeForm::New)),
        product,
    })
}

/// The options for writing the target. A redb target uses the schema that the operator chose. By
/// default it inherits the schema, tables, file format and file names of a redb source.
fn sink_options(
    session: &Session,
    arguments: &Migrate,
    opened: &Opened,
    group: Option<&GroupId>,
) -> Result<SinkOptions, StoreError> {
    let is_from_redb = opened.store.format() == Format::Redb;
    let schema = target_schema(session, arguments, is_from_redb);
    let origin = match (opened.store.format(), arguments.to) {
        (Format::FastLog, Format::Redb) => {
            let (redb_schema, redb) = (schema.clone(), session.flags.redb.schema());
            let given = SinkOptions { redb_schema, redb, ..SinkOptions::default() };
            let way_back = WayBack::new(opened.store.as_ref(), &given);
            way_back.refuse_unknown_tables(group)?;
            origin(&way_back, group)?
        }
        (_, Format::Redb) => origin(opened.store.as_ref(), group)?,
        _ => None,
    };
    let schema = schema.or(origin.as_ref().map(|origin| origin.schema.clone()));
    // Inherit the source's tables, file format and file names only if the schema stays the same.
    let origin = origin.filter(|origin| Some(&origin.schema) == schema.as_ref());
    let given = session.flags.redb.schema();
    Ok(SinkOptions {
        redb_format: arguments.redb_format.or(origin.as_ref().and_then(|origin| origin.format)),
        redb_schema: schema,
        redb_files: origin.as_ref().and_then(|origin| origin.files.clone()),
        redb: match origin {
            Some(_) if is_from_redb && given != RedbSchema::default() => given,
            Some(origin) => origin.tables,
            None => RedbSchema::default(),
        },
        durability: arguments.durability,
        page_bytes: opened.store.page_bytes(),
        segment_bytes: opened.store.segment_bytes(),
    })
}

/// The schema that the operator chose for a redb target. `--redb-schema` applies to the source if
/// that is a redb file, and otherwise to the target.
fn target_schema(session: &Session, arguments: &Migrate, is_from_redb: bool) -> Option<String> {
    let shared = session.flags.redb.redb_schema.clone().filter(|_| !is_from_redb);
    arguments.to_redb_schema.clone().or(shared)
}

/// The commands that verify a new target and compare it with its source. `groups` lists the groups
/// in the target.
fn next_commands(
    session: &Session,
    arguments: &Migrate,
    (path, target): (&Path, &Path),
    (sink, groups): (&SinkOptions, &[GroupId]),
) -> Vec<String> {
    let source_tables = session.flags.redb.schema();
    let (source, target) = (quoted_path(path), quoted_path(target));
    // If each group has its own file, raftlog recognises the files by the numbers in their names.
    // For a single file, or for names without a number, the commands need `--redb-file-pattern`.
    let is_numbered = |names: &Names, group: &GroupId| {
        let name = names.table(group);
        name.is_some_and(|name| name_pattern_of(Path::new(&name)).as_ref() == Some(names))
    };
    let has_several_files = schemas::of_target(sink).file_a_group && groups.len() > 1;
    let needs_pattern = |names: &&Names| {
        !has_several_files || !groups.iter().all(|group| is_numbered(names, group))
    };
    let pattern = sink.redb_files.as_ref().filter(needs_pattern).map(Names::pattern);
    // The target uses either the source's tables or tables that raftlog detects without flags.
    let has_same_tables = arguments.to != Format::Redb || sink.redb == source_tables;
    let tables = if has_same_tables { source_tables.clone() } else { RedbSchema::default() };
    let flags_fit_both = tables == source_tables;
    let file_pattern = pattern.or(tables.file_pattern.clone());
    let flags = redb_flags(&RedbSchema { file_pattern, ..tables });
    let group = group_flag(arguments.group.chosen().as_ref());
    let verify = match arguments.to {
        Format::Redb => format!("raftlog verify {target}{flags}"),
        _ => format!("raftlog verify {target}"),
    };
    // `diff` must read the same entries of the source as `migrate` did.
    let alone = if arguments.reading.alone { " --alone" } else { "" };
    let reading = match arguments.reading.reading.as_str() {
        "meant" => String::new(),
        reading => format!(" --reading {reading}"),
    };
    // `diff` reads both stores with the same flags, so it is suggested only if the same flags fit
    // the source and the target.
    let diff = flags_fit_both
        .then(|| format!("raftlog diff {source} {target}{group}{flags}{alone}{reading}"));
    [verify].into_iter().chain(diff).collect()
}

/// Reports a copy that was made or planned, or the plan of a copy that failed. The exit code is 3
/// if the source has a warning or error that did not stop the copy and is not listed in `--accept`.
fn report(
    session: &Session,
    arguments: &Migrate,
    outcome: Outcome,
    failure: Option<&Failure>,
    answer: &mut Answer<Migration>,
) {
    let Outcome { migration, findings } = outcome;
    let accepted = &arguments.consent.accept;
    let is_warning =
        |fault: &Fault| fault.severity > Severity::Info && !accepted.contains(&fault.code);
    answer.is_plan = arguments.target_args.dry_run;
    answer.text = match failure.map(|failure| failure.kind.exit()) {
        None => migration::done_text(&migration, &findings, session.elapsed_ms(), session.out),
        Some(_) if answer.is_plan => migration::plan_text(&migration.plan, &findings, session.out),
        Some(Exit::Findings) => findings::text(&findings, session.out),
        Some(_) => migration::losses_text(&migration.plan, session.err),
    };
    answer.exit = if findings.kept().any(is_warning) { Exit::Warnings } else { Exit::Ok };
    answer.result = Some(migration);
    answer.findings = findings;
}
