//! `migrate`: copies a log into another format, and suggests what to do with the copy.

mod default_format;
mod grouped;
pub(super) mod installing;
mod other_tables;
mod table_names;
mod unfit;
mod unread;

use std::ffi::OsString;
use std::path::Path;
use std::path::PathBuf;

use clap::Args;
use clap::builder::PossibleValuesParser;

use crate::migrate::Request;
use crate::migrate::{Destined, Error, Listed, LossName, Outcome, Plan, RealTargets};
use crate::model::{Durability, GroupId, TimeForm};
use crate::store::codec::ValueCodec;
use crate::store::embedded::{KeyRole, NamedKey};
use crate::store::journal::resolved;
use crate::store::open::target_notes;
use crate::store::redb::described::LogLayout;
use crate::store::redb::{Names, name_pattern_of, schemas};
use crate::store::{
    Format, OpenOptions, OpenStore, RedbFormat, RedbSchema, SinkOptions, unused_name,
};
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::*;
use crate::ui::location;
use crate::ui::opening::source_at;
use crate::ui::quote::{new_path, quoted_path, redb_flags};
use crate::ui::reach::Reached;
use crate::ui::remedy;
use crate::ui::report::migration::Migrated;
use crate::ui::report::rollback::Rollback;
use crate::ui::report::{Exit, Sources, findings, migration};
use crate::ui::session::{Answer, Session};
use crate::ui::shared_flags::{self, Shared};
use crate::ui::step::Step;

#[derive(Debug, Args)]
#[command(mut_arg("live", only_in_dry_run))]
#[command(mut_arg("allow_loss", |flag| flag.hide_short_help(true)))]
pub struct Migrate {
    /// Store, data directory or backup; omit it if you use --group-of
    #[arg(value_name = "SRC", required_unless_present = "group_of")]
    pub source: Option<PathBuf>,
    /// Store to write; it must not exist yet, and is optional with --in-place or --dry-run
    #[arg(value_name = "DST", required_unless_present_any = ["group_of", "in_place", "dry_run"])]
    pub target: Option<PathBuf>,
    #[arg(long, shared = shared_flags::IN_PLACE, conflicts_with_all = ["group_of", "group", "unnamed"])]
    pub in_place: bool,
    /// With --in-place, change nothing and exit with 1 if the log has a warning
    #[arg(long, requires = "in_place", hide_short_help = true)]
    pub strict: bool,
    /// Copy each store PATH into DST as the group NAME
    #[arg(long, value_name = "NAME=PATH", num_args = 1.., hide_short_help = true)]
    #[arg(conflicts_with_all = ["from", "group", "unnamed"])]
    pub group_of: Vec<OsString>,
    #[arg(long, shared = shared_flags::FROM, hide_short_help = true)]
    #[arg(value_parser = one_of(&Format::ALL, Format::as_str))]
    pub from: Option<Format>,
    /// Format of DST [default for an application's redb log: fastlog]
    ///
    /// It is required for any other source, and with --group-of.
    #[arg(long, alias = "to-format", value_name = "FORMAT", value_parser = target_format())]
    #[arg(required_unless_present = "source")]
    pub to: Option<Format>,
    #[command(flatten)]
    pub group: GroupArgs,
    #[command(flatten)]
    pub consent: ConsentArgs,
    /// Write all data of a redb source except the log into the new redb file FILE
    ///
    /// FILE receives the other tables, and keys such as last_applied. From then on, it is the store
    /// of the state machine. Requires --to fastlog.
    #[arg(long, value_name = "FILE", help_heading = REDB)]
    #[arg(conflicts_with_all = ["group_of", "group", "unnamed", "other_tables_from"])]
    pub other_tables_to: Option<PathBuf>,
    /// Also write all data of the redb file FILE except its log into DST
    ///
    /// FILE is not modified, but --in-place moves it to the old files if it is the node's. If it
    /// still contains a log, that log is left out. DST is written in the same redb file format as
    /// FILE. Requires --to redb.
    #[arg(long, value_name = "FILE", help_heading = REDB)]
    #[arg(conflicts_with_all = ["group_of", "group", "unnamed", "redb_format"])]
    pub other_tables_from: Option<PathBuf>,
    /// Default durability of a fastlog target: -1 (low), 0 (mid), 1 (high)
    #[arg(long, value_name = "LEVEL", allow_negative_numbers = true)]
    #[arg(value_parser = durability(), alias = "raft-duration")]
    pub durability: Option<Durability>,
    /// Schema of a redb target [default: the schema of the source, else raft-boltdb]
    ///
    /// This flag and --redb-format describe the target. The other --redb-* flags describe a redb
    /// source. One exception: if SRC is not a redb file, --redb-schema describes the target.
    #[arg(long, value_name = "NAME", help_heading = REDB)]
    #[arg(value_parser = PossibleValuesParser::new(schemas::all().map(schemas::Schema::name)))]
    pub to_redb_schema: Option<String>,
    /// File format of a redb target: 2 for applications that use redb 2, 3 for newer versions
    /// [default: the format of the source, else 3]
    #[arg(long, value_name = "VERSION", help_heading = REDB)]
    #[arg(value_parser = one_of(&[RedbFormat::V2, RedbFormat::V3], redb_format_word))]
    pub redb_format: Option<RedbFormat>,
    /// The role of an application's key, for a conversion from fastlog to redb; may be repeated
    ///
    /// ROLE is vote, committed, purged, conf-state or snapshot for a record that the application
    /// names or encodes in its own way, or has not stored in redb yet. Put optional- before that
    /// role if the application stores an Option. NAME is a key, or TABLE/KEY. ROLE is first-index
    /// or last-index for a key that must be updated to match the log, and other for a key that is
    /// unrelated to the log.
    #[arg(long, value_name = "ROLE=NAME", help_heading = REDB, value_parser = named_key)]
    #[arg(conflicts_with = "group_of")]
    pub redb_key: Vec<NamedKey>,
    /// Encoding of append times in a boltdb target: old for Dkron and Consul, new for Vault and
    /// OpenBao [default: as in the source]
    #[arg(long, value_name = "FORM", hide_short_help = true)]
    #[arg(value_parser = one_of(&[TimeForm::Old, TimeForm::New], time_form_word))]
    pub time_form: Option<TimeForm>,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub reading: ReadingArgs,
    #[command(flatten)]
    pub store: StoreArgs,
    /// Whether the command is `compact`.
    #[arg(skip)]
    pub is_compaction: bool,
    /// Where a runbook will install the new files.
    #[arg(skip)]
    pub destined: Option<Destined>,
}

impl Migrate {
    /// The format of the target. Without `--to`, [`default_format`] checks that it suits the source.
    fn format(&self) -> Format {
        self.to.unwrap_or(Format::FastLog)
    }

    /// Whether this is a plan for the [`assumed_target`], which no command writes.
    fn has_assumed_target(&self) -> bool {
        self.target.is_none() && !self.in_place && self.group_of.is_empty() && !self.is_compaction
    }
}

fn named_key(text: &str) -> std::result::Result<NamedKey, String> {
    let (word, name) = text.split_once('=').unwrap_or((text, ""));
    let optional = word.strip_prefix("optional-");
    let role =
        KeyRole::all().find(|role| role.as_str() == optional.unwrap_or(word) && !name.is_empty());
    let key = role.and_then(|role| match (role, optional) {
        (KeyRole::Record(record), Some(_)) => Some(NamedKey::optional(record, name)),
        (_, Some(_)) => None,
        (_, None) => Some(NamedKey::new(role, name)),
    });
    key.ok_or_else(|| {
        let roles: Vec<_> = KeyRole::all().map(KeyRole::as_str).collect();
        format!("expected ROLE=NAME, where ROLE is one of {}", roles.join(", "))
    })
}

pub fn run(session: &Session, arguments: &Migrate) -> Result<Exit> {
    let mut session = session.with_fs(crate::store::with_strict_reads(&session.fs));
    session.is_rehearsal = arguments.target_args.dry_run;
    session.named_state.clone_from(&arguments.other_tables_from);
    let session = &session;
    session.run("migrate", |answer| {
        default_format::check_arguments(session, arguments)?;
        check_flags(session, arguments)?;
        if let Some(node) = arguments.source.as_ref().filter(|_| arguments.in_place) {
            answer.sources = Sources::One(source_at(node));
            let session =
                session.reach_own_files(node, &open_options(session, arguments), Kind::Refused)?;
            return installing::in_place(&session, arguments, node, answer);
        }
        let Some(source) = arguments.source.as_ref().filter(|_| arguments.group_of.is_empty())
        else {
            return grouped::migrate(session, arguments, answer);
        };
        let original = open(session, arguments, source, answer)?;
        let target =
            &arguments.target.clone().unwrap_or_else(|| assumed_target(arguments, &original));
        let other_tables = arguments.other_tables_to.as_deref();
        copy(
            arguments,
            &original,
            Destination { other_tables, ..Destination::of(target) },
            answer,
        )?;
        if arguments.target_args.dry_run || original.is_backup {
            return Ok(());
        }
        answer.next.steps(installing::step_after_rollback(session, &original.opened, target));
        let own = &original.opened.description;
        answer.next.steps(if request(session, arguments).is_replacement(own, &answer.findings) {
            installing::steps_to_replace(session, &original.opened, target)?
        } else {
            installing::steps_to_switch(session, own, target, arguments.format())?
        });
        Ok(())
    })
}

/// For a plan without a target: a free name beside the log, so that the space on its disk is checked.
fn assumed_target(arguments: &Migrate, original: &Original<'_>) -> PathBuf {
    let fs = original.session.fs.as_ref();
    let mut log = original.opened.description.store.clone();
    if original.is_backup {
        log = PathBuf::from("log");
    } else if log.file_name().is_none() {
        log = resolved(fs, &log);
    }
    unused_name(fs, &log, &format!(".{}", arguments.format()))
}

fn step_after_plan(arguments: &Migrate, original: &Original<'_>) -> Step {
    let context = original.session.context(original.path);
    if arguments.target.is_some() {
        context.step_after_plan()
    } else if original.is_backup {
        Step::say("to convert the log, replace --dry-run with the path of the copy")
    } else {
        // A change in place has checks of its own, which this plan has not passed.
        Step::say(
            "to check whether the node can be converted, add --in-place to this dry run; to write \
             a copy, replace --dry-run with its path",
        )
    }
}

fn open_options(session: &Session, arguments: &Migrate) -> OpenOptions {
    let options = session.reading_options(arguments.reading);
    let options = OpenOptions { format: arguments.from, ..options };
    let keeps_rows = matches!(arguments.format(), Format::Redb | Format::FastLog);
    if keeps_rows { options } else { crate::ui::layout_file::decoding(options) }
}

fn open<'p>(
    session: &Session,
    arguments: &Migrate,
    path: &'p Path,
    answer: &mut Answer<Migrated>,
) -> Result<Original<'p>> {
    let mut original = Original::open(session, path, &open_options(session, arguments), answer)?;
    default_format::check_source(session, arguments, &original.opened.description)?;
    original.session.refuse_set_aside(&original.opened)?;
    if arguments.in_place && arguments.format() == Format::BoltDb {
        original.leave_out_stable_file()?;
    }
    original.opened = original.session.with_newest_commit(original.opened)?;
    Ok(original)
}

/// The log that is copied.
pub struct Original<'p> {
    /// As the operator gave it.
    pub path: &'p Path,
    /// The session that sees its files.
    pub session: Session,
    pub opened: OpenStore,
    /// The copy of a log in a backup has no node to be installed in, and no owner to keep.
    pub is_backup: bool,
}

impl<'p> Original<'p> {
    pub fn open(
        session: &Session,
        path: &'p Path,
        options: &OpenOptions,
        answer: &mut Answer<Migrated>,
    ) -> Result<Original<'p>> {
        let mut source = source_at(path);
        let opened = session.open_source(path, options, &mut source);
        answer.sources = Sources::One(source);
        let (Reached { session, backup, .. }, opened) = opened?;
        session.note_other_formats(&opened.description);
        Ok(Original { path, session, opened, is_backup: backup.is_some() })
    }

    /// For a copy that takes the place of the log. If the term and the vote have their own file, they stay
    /// there, and a second vote in the log would soon be outdated.
    pub fn leave_out_stable_file(&mut self) -> Result<()> {
        let found = &self.opened.description;
        if found.stable_file().is_some() {
            let alone = OpenOptions { alone: true, ..self.session.open_options() };
            let context = self.session.context(self.path);
            let log = self.session.open(&found.store, &alone);
            self.opened.store = log.map_err(|error| errors::for_store(error, &context))?.store;
        }
        Ok(())
    }
}

/// Where a copy goes.
#[derive(Clone, Copy)]
pub struct Destination<'p> {
    /// Where the log is written.
    pub log: &'p Path,
    /// Where the file of `--other-tables-to` is written.
    pub other_tables: Option<&'p Path>,
    /// Where the log will be when the command ends.
    pub place: &'p Path,
}

impl Destination<'_> {
    /// For a log that stays where it is written.
    pub fn of(log: &Path) -> Destination<'_> {
        Destination { log, other_tables: None, place: log }
    }

    /// Puts the final paths into a `plan` that names the paths at which the files are written.
    fn name_in(self, plan: &mut Plan, arguments: &Migrate) {
        plan.target = self.place.to_string_lossy().into_owned();
        if let Some((written, file)) = self.other_tables.zip(arguments.other_tables_to.as_ref()) {
            let (written, file) = (written.to_string_lossy(), file.to_string_lossy());
            plan.notes.iter_mut().for_each(|note| *note = note.replace(&*written, &file));
        }
    }
}

fn request(session: &Session, arguments: &Migrate) -> Request {
    let mut request = Request::to(arguments.format());
    request.group = arguments.group.chosen();
    request.allow_loss = arguments.consent.loss.allowed_in_copy();
    request.accept.clone_from(&arguments.consent.accept);
    request.dry_run = arguments.target_args.dry_run;
    request.durability = arguments.durability.filter(|_| arguments.format() == Format::FastLog);
    request.time_form = arguments.time_form;
    request.redb = session.flags.redb.schema();
    request.to_redb_schema.clone_from(&arguments.to_redb_schema);
    request.redb_format = arguments.redb_format;
    request.redb_keys.clone_from(&arguments.redb_key);
    request.wording = remedy::wording;
    request
}

/// Rejects flags that do not apply to the target format.
fn check_flags(session: &Session, arguments: &Migrate) -> Result<()> {
    let context = session.context(Path::new(""));
    let level_flag =
        if context.has_flag("--raft-duration") { "--raft-duration" } else { "--durability" };
    // For raft-fastlog, `report` says where the level belongs.
    let has_level = arguments.durability.is_some() && arguments.format() != Format::RaftFastlog;
    let flags = [
        (level_flag, has_level, Format::FastLog),
        ("--other-tables-to", arguments.other_tables_to.is_some(), Format::FastLog),
        ("--other-tables-from", arguments.other_tables_from.is_some(), Format::Redb),
        ("--redb-format", arguments.redb_format.is_some(), Format::Redb),
        ("--redb-key", !arguments.redb_key.is_empty(), Format::Redb),
        ("--to-redb-schema", arguments.to_redb_schema.is_some(), Format::Redb),
        ("--time-form", arguments.time_form.is_some(), Format::BoltDb),
    ];
    let wrong =
        flags.into_iter().find(|(_, is_given, format)| *is_given && arguments.format() != *format);
    let Some((flag, _, format)) = wrong else { return Ok(()) };
    let message = format!("{flag} is only for targets of format {format}");
    let hint = format!("leave it out, or use --to {format}");
    Err(Failure::new(Kind::Usage, message).hint(hint).command(context.without(flag)))
}

/// Copies the opened log, and reports the result or the plan.
pub fn copy(
    arguments: &Migrate,
    original: &Original<'_>,
    destination: Destination<'_>,
    answer: &mut Answer<Migrated>,
) -> Result<Plan> {
    let Original { path, ref session, ref opened, is_backup } = *original;
    let (mut request, target_path) = (request(session, arguments), destination.log);
    let destined =
        Destined { log: destination.place.to_owned(), state: arguments.other_tables_to.clone() };
    request.destined = if arguments.in_place { Some(destined) } else { arguments.destined.clone() };
    // From redb to redb, this consent would drop tables that the copy can keep, so `all` does not give
    // it. In `compact`, it would leave out the whole state machine.
    let can_keep_tables = (opened.store.format(), arguments.format())
        == (Format::Redb, Format::Redb)
        && request.group.is_none();
    if arguments.is_compaction
        || can_keep_tables && !arguments.consent.loss.names(LossName::OtherTables)
    {
        request.allow_loss.retain(|name| *name != LossName::OtherTables);
    }
    refuse_unreadable_format(&request, original, arguments.target.as_deref())?;
    let target = session
        .log_target(target_path, arguments.format(), arguments.target_args.yes)
        .map_err(|failure| installing::for_taken_path(failure, original, target_path))?;
    let options = request.options_for(opened.into()).map_err(|error| {
        let context = session.context(path).of(&opened.description);
        let mut failure = errors::for_store(error, &context);
        unread::add_hints(&mut failure, &context, (opened, &request));
        failure
    })?;
    let targets = RealTargets { fs: &session.fs, clock: &session.clock };
    let file = other_tables::chosen(session, arguments, destination.other_tables)?;
    let migrated = request.run_listing(opened.into(), target, file, &targets, &mut session.watch());
    let mut listed = migrated.map_err(|error| {
        let context = match other_tables::path_of_error(&error, arguments) {
            Some(file) => session.context(file),
            None => session.context(path).of(&opened.description),
        };
        let is_unfit = matches!(error, Error::Unfit { .. });
        let (mut failure, outcome) = errors::for_migrate(error, &context);
        if let Some(mut outcome) = outcome {
            destination.name_in(&mut outcome.migration.plan, arguments);
            table_names::add_lost(&mut outcome.migration.plan, session.fs.as_ref(), opened);
            if failure.kind == Kind::Loss {
                let plan = &outcome.migration.plan;
                failure
                    .hints
                    .splice(..0, unread::rollback_hints(&context, (opened, &request), plan));
                failure.hints.splice(..0, other_tables::hints(&context, original, arguments, plan));
            }
            report(
                session,
                arguments,
                Listed::from(*outcome),
                UsualNotes::default(),
                Some(&failure),
                answer,
            );
        }
        if is_unfit {
            unfit::lead_to_mend(&mut failure, &context, answer);
        }
        unread::add_hints(&mut failure, &context, (opened, &request));
        failure
    })?;
    let groups = listed.outcome.migration.plan.groups.iter().map(|plan| plan.group.clone());
    let groups: Vec<GroupId> = groups.collect();
    let plan = &mut listed.outcome.migration.plan;
    table_names::add_lost(plan, session.fs.as_ref(), opened);
    let known_notes = plan.notes.len();
    table_names::add_written(
        plan,
        session.fs.as_ref(),
        (arguments.format(), &options.sink),
        target_path,
    );
    destination.name_in(plan, arguments);
    let plan = plan.clone();
    let mut expected = Vec::new();
    // Tables and a file format that the log has brought from redb are those that its application reads.
    // A plan names them all the same, because released scripts look for the schema in it.
    let is_plan = arguments.target_args.dry_run;
    if arguments.format() == Format::Redb && keeps_redb_form(arguments, &options.sink) && !is_plan {
        expected = target_notes(Format::Redb, &options.sink);
        expected.extend(plan.notes.iter().skip(known_notes).cloned());
    }
    let same_format = options.sink.redb_format.filter(|_| !expected.is_empty());
    report(session, arguments, listed, UsualNotes { expected, same_format }, None, answer);
    if arguments.target_args.dry_run {
        answer.next.steps((!arguments.in_place).then(|| step_after_plan(arguments, original)));
    } else {
        answer.next.extend(reading_command(
            session,
            arguments,
            (opened.store.format(), destination.place),
            (&options.sink, &groups),
        ));
        if !arguments.in_place && !is_backup {
            let store = &opened.description.store;
            answer.chown = other_tables::chown_hint(session, arguments, store, target_path);
        }
    }
    // If the source is damaged, `repair` may recover entries that the copy lacks.
    if !is_backup {
        answer.next.extend(remedy::repair_command(&answer.findings));
    }
    Ok(plan)
}

fn keeps_redb_form(arguments: &Migrate, sink: &SinkOptions) -> bool {
    let is_chosen = arguments.redb_format.is_some() || arguments.to_redb_schema.is_some();
    sink.redb_format.is_some() && sink.redb_files.is_none() && !is_chosen
}

/// The notes of a plan that only `-v` shows after the copy, and the file format that they come down to.
#[derive(Default)]
struct UsualNotes {
    expected: Vec<String>,
    same_format: Option<RedbFormat>,
}

/// Refuses a format that the server of this data directory would not open.
fn refuse_unreadable_format(
    request: &Request,
    Original { opened, is_backup, .. }: &Original<'_>,
    target: Option<&Path>,
) -> Result<()> {
    // No server runs on a backup, and the log in it could not be named.
    if *is_backup {
        return Ok(());
    }
    let Some(message) = request.lacking_backend(&opened.description) else {
        return Ok(());
    };
    let target = target.map_or_else(|| new_path(Path::new("converted"), ""), quoted_path);
    let more = format!(" {target} --to {} --alone", request.to);
    let command = location::command("migrate", &opened.description.store, &more);
    let failure = Failure::new(Kind::Refused, message).hint("leave the log unchanged");
    Err(failure.hints([Step::both("to convert it for another application", command)]))
}

/// The command that reads a new target, if that needs flags. `groups` lists the groups in the target.
fn reading_command(
    session: &Session,
    arguments: &Migrate,
    (from, target): (Format, &Path),
    (sink, groups): (&SinkOptions, &[GroupId]),
) -> Option<String> {
    let source_tables = session.flags.redb.schema();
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
    let has_same_tables = arguments.format() != Format::Redb || sink.redb == source_tables;
    let tables = if has_same_tables { source_tables.clone() } else { RedbSchema::default() };
    // Rows that were copied as bytes can only be read as bytes.
    let is_in_bytes = (from, arguments.format()) == (Format::FastLog, Format::Redb)
        && schemas::of_target(sink).name() == ValueCodec::Raw.as_str();
    let in_bytes = || RedbSchema { codec: Some(ValueCodec::Raw), ..sink.redb.clone() };
    let tables = if is_in_bytes { in_bytes() } else { tables };
    let has_layout_file = LogLayout::file_in(&source_tables).is_some();
    let tables =
        if has_layout_file && LogLayout::is_in(&sink.redb) { source_tables } else { tables };
    let file_pattern = pattern.or(tables.file_pattern.clone());
    let flags = redb_flags(&RedbSchema { file_pattern, ..tables });
    (arguments.format() == Format::Redb && !flags.is_empty())
        .then(|| format!("raftlog inspect {}{flags}", quoted_path(target)))
}

/// Reports a copy that was made or planned, or the plan of a copy that failed. The exit code is 3
/// if the source has a warning or error that did not stop the copy and is not listed in `--accept`.
fn report(
    session: &Session,
    arguments: &Migrate,
    listed: Listed,
    usual: UsualNotes,
    failure: Option<&Failure>,
    answer: &mut Answer<Migrated>,
) {
    let Listed { outcome, unconfirmed, rollback_gaps, vote_warning, .. } = listed;
    let Outcome { mut migration, findings } = outcome;
    if let (Format::RaftFastlog, Some(level)) = (arguments.format(), arguments.durability) {
        migration.plan.notes.push(format!(
            "a raft-fastlog file does not store a durability level: to use level {level}, start \
             the server with --raft-duration {level}"
        ));
    }
    let mut shown = migration.clone();
    if let Some(format) = usual.same_format.filter(|_| session.out.is_brief) {
        shown.plan.notes.retain(|note| !usual.expected.contains(note));
        shown
            .plan
            .notes
            .insert(0, format!("same redb format as the original ({})", format.number()));
    }
    if arguments.has_assumed_target() {
        "a new log".clone_into(&mut shown.plan.target);
    }
    let rollback = rollback_gaps.as_deref().map(Rollback::new);
    if let Some(Rollback { summary, reasons, .. }) = &rollback {
        shown.plan.notes.push(format!("rollback: {summary}"));
        if !session.out.is_brief {
            shown.plan.notes.extend_from_slice(reasons);
        }
        migration.plan.notes.extend_from_slice(reasons);
    }
    migration.plan.notes.extend(vote_warning.map(str::to_owned));
    answer.is_plan = arguments.target_args.dry_run;
    answer.text = migration::unconfirmed_text(&unconfirmed, arguments.in_place, session.out);
    answer.text += &match failure.map(|failure| failure.kind.exit()) {
        None if answer.is_plan && vote_warning.is_some() && shown.plan.losses.is_empty() => {
            migration::plan_details(&shown.plan, session.out)
                + &findings::brief(&findings, session.out)
        }
        None => migration::done_text(&shown, &findings, session.elapsed_ms(), session.out),
        Some(_) if answer.is_plan => migration::plan_text(&shown.plan, &findings, session.out),
        Some(Exit::Findings) => findings::text(&findings, session.out),
        Some(_) => migration::losses_text(&migration.plan, session.err),
    };
    if let Some(warning) = vote_warning {
        session.warn(warning, answer);
    }
    answer.exit =
        if request(session, arguments).has_warning(&findings) { Exit::Warnings } else { Exit::Ok };
    answer.result = Some(Migrated { migration, unconfirmed, rollback });
    answer.findings = findings;
}
