//! Copies one opened log, and turns the result or the error into the command's answer.

use std::path::Path;

use raftlog_model::Verb;
use raftlog_store::open::target_notes;
use raftlog_store::{Format, Input, SinkOptions, StoreError};

use crate::advice::names::new_path;
use crate::advice::{Context, Step, remedy};
use crate::failure::{Failure, Kind, Result, for_migrate, for_store};
use crate::migrate::{Destined, Error, Listed, LossName, Plan, RealTargets, Request};
use crate::operations::migrate::original::Original;
use crate::operations::migrate::outcome::{report, report_refused_plan};
use crate::operations::migrate::reading_command::reading_command;
use crate::operations::migrate::{
    Converted, Job, UsualNotes, installing, other_tables, table_names, unfit, unread,
};
use crate::session::{Answer, Session};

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

    /// Puts the final path into a `plan` that names the path at which the log is written.
    fn name_in(self, plan: &mut Plan) {
        plan.target = self.place.to_string_lossy().into_owned();
    }
}

/// Copies the opened log, and reports the result or the plan.
pub fn copy(
    job: &Job,
    original: &Original<'_>,
    destination: Destination<'_>,
    answer: &mut Answer<Converted>,
) -> Result<Plan> {
    let Original { session, opened, .. } = original;
    let request = build_request(job, original, destination);
    refuse_unreadable_format(&request, original, job.target.as_deref())?;
    let copying = Copying { job, original, destination, request: &request };

    let target = session
        .log_target(destination.log, request.to, job.replaces_partial)
        .map_err(|failure| installing::for_taken_path(failure, original, destination.log))?;
    let options = request
        .options_in_node(session.fs.as_ref(), opened.into())
        .map_err(|error| copying.failure_of_options(error))?;
    let second_file = other_tables::chosen(session, job, destination.other_tables)?;
    let targets = RealTargets { fs: &session.fs, clock: &session.clock };
    let migrated =
        request.run_listing(opened.into(), target, second_file, &targets, &mut session.watch());

    let listed = migrated.map_err(|error| copying.report_failure(error, answer))?;
    let plan = copying.report_result(listed, &options.sink, answer);
    copying.suggest_next_steps(&plan, &options.sink, answer);
    Ok(plan)
}

/// Copies the opened log as the real run would, but reports only a failure. `in_memory` is the session
/// of [`InPlace::rehearse`](crate::session::InPlace::rehearse).
pub fn rehearse(
    job: &Job,
    original: &Original<'_>,
    destination: Destination<'_>,
    in_memory: &Session,
) -> Result<Plan> {
    let mut request = build_request(job, original, destination);
    request.dry_run = false;
    let target = in_memory.log_target(destination.log, request.to, job.replaces_partial)?;
    let second_file = other_tables::chosen(in_memory, job, destination.other_tables)?;
    let targets = RealTargets { fs: &in_memory.fs, clock: &in_memory.clock };
    let source = Input::from(&original.opened);
    match request.run_listing(source, target, second_file, &targets, &mut in_memory.watch()) {
        Ok(listed) => Ok(listed.outcome.migration.plan),
        Err(error) => Err(for_migrate(error, &in_memory.context(original.path)).0),
    }
}

/// The request of the job, with the two parts that depend on the source and on the destination.
fn build_request(job: &Job, original: &Original<'_>, destination: Destination<'_>) -> Request {
    let mut request = job.request.clone();
    if job.is_in_place {
        let log = destination.place.to_owned();
        request.destined = Some(Destined { log, state: job.other_tables_to.clone() });
    }
    // From redb to redb, this consent would drop tables that the copy can keep, so `all` does not give
    // it.
    let is_redb_to_redb =
        original.opened.store.format() == Format::Redb && request.to == Format::Redb;
    let can_keep_tables = is_redb_to_redb && request.group.is_none();
    if can_keep_tables && !job.names_loss_of_other_tables {
        request.allow_loss.retain(|name| *name != LossName::OtherTables);
    }
    request
}

/// Refuses a format that the server of this data directory would not open.
fn refuse_unreadable_format(
    request: &Request,
    Original { session, opened, is_backup, .. }: &Original<'_>,
    target: Option<&Path>,
) -> Result<()> {
    // No server runs on a backup, and the log in it could not be named.
    if *is_backup {
        return Ok(());
    }
    let Some(message) = request.lacking_backend(&opened.description) else {
        return Ok(());
    };
    let target = target.map_or_else(|| new_path(Path::new("converted"), ""), Path::to_owned);
    let migrate = session.locations.command(Verb::Migrate, &opened.description.store);
    let command = migrate.argument(target).flag("to", request.to.as_str()).switch("alone");
    let failure = Failure::new(Kind::Refused, message).hint("leave the log unchanged");
    Err(failure.hints([Step::both("to convert it for another application", command)]))
}

/// What the reports about one copy need to know.
struct Copying<'c> {
    job: &'c Job,
    original: &'c Original<'c>,
    destination: Destination<'c>,
    request: &'c Request,
}

impl Copying<'_> {
    fn context_of_source(&self) -> Context {
        let Original { path, session, opened, .. } = self.original;
        session.context(path).of(&opened.description)
    }

    /// The failure if the form of the target cannot be derived from the source.
    fn failure_of_options(&self, error: StoreError) -> Box<Failure> {
        let context = self.context_of_source();
        let mut failure = for_store(error, &context);
        unread::add_hints(&mut failure, &context, &self.original.opened, self.request);
        failure
    }

    /// Turns `error` into a failure with hints. The plan of a refused copy goes into `answer`.
    fn report_failure(&self, error: Error, answer: &mut Answer<Converted>) -> Box<Failure> {
        let Original { session, opened, .. } = self.original;
        let context = match other_tables::path_of_error(&error, self.job) {
            Some(file) => session.context(file),
            None => self.context_of_source(),
        };
        let is_unfit = matches!(error, Error::Unfit { .. });
        let (mut failure, outcome) = for_migrate(error, &context);
        if let Some(mut outcome) = outcome {
            let plan = &mut outcome.migration.plan;
            self.destination.name_in(plan);
            table_names::add_lost(plan, session.fs.as_ref(), opened);
            let keep_own = other_tables::hint_to_keep_own(&context, self.original, self.job, plan);
            if let Some(step) = keep_own.filter(|_| failure.kind == Kind::Loss) {
                failure.hints = vec![step];
            } else if failure.kind == Kind::Loss {
                if let Some(message) = other_tables::refusal(opened, plan) {
                    failure.message = message;
                }
                // The hints that avoid a loss come before the hint that accepts it.
                failure
                    .hints
                    .splice(..0, other_tables::hints(&context, self.original, self.job, plan));
            }
            report_refused_plan(self.job, *outcome, answer);
        }
        if is_unfit {
            unfit::suggest_fix(&mut failure, &context, answer);
        }
        unread::add_hints(&mut failure, &context, opened, self.request);
        failure
    }

    /// Adds the names of tables and the final paths to the plan, reports it, and returns it.
    fn report_result(
        &self,
        mut listed: Listed,
        sink: &SinkOptions,
        answer: &mut Answer<Converted>,
    ) -> Plan {
        let Original { session, opened, .. } = self.original;
        let fs = session.fs.as_ref();
        let plan = &mut listed.outcome.migration.plan;
        table_names::add_lost(plan, fs, opened);
        let earlier_notes = plan.notes.len();
        table_names::add_written(plan, fs, self.request.to, sink, self.destination.log);
        self.destination.name_in(plan);
        let plan = plan.clone();

        let mut usual = UsualNotes::default();
        // The tables and the file format that the log has brought from redb are those that its
        // application reads, so their notes are no news. A plan leaves nothing out.
        if self.keeps_redb_form(sink) && !self.request.dry_run {
            usual.expected = target_notes(Format::Redb, sink);
            usual.expected.extend(plan.notes.iter().skip(earlier_notes).cloned());
        }
        if !usual.expected.is_empty() {
            usual.same_format = sink.redb_format;
            // The rollback of own records lists no place, even on a node that was never on redb.
            usual.has_original = if listed.unconfirmed.is_empty() {
                !plan.is_unconfirmed
            } else {
                listed.unconfirmed.iter().all(|place| place.key.is_some())
            };
        }
        let default_level = opened.store.default_durability();
        report(self.job, listed, usual, default_level, answer);
        plan
    }

    /// Whether the target is one redb file that has inherited its schema and its file format.
    fn keeps_redb_form(&self, sink: &SinkOptions) -> bool {
        let is_chosen = self.request.redb_format.is_some() || self.request.to_redb_schema.is_some();
        let is_one_redb_file = self.request.to == Format::Redb && sink.redb_files.is_none();
        is_one_redb_file && sink.redb_format.is_some() && !is_chosen
    }

    fn suggest_next_steps(&self, plan: &Plan, sink: &SinkOptions, answer: &mut Answer<Converted>) {
        let Copying { job, original, destination, request } = *self;
        let Original { session, opened, is_backup, .. } = original;
        if !request.dry_run {
            let from = opened.store.format();
            answer.next.extend(
                reading_command(request, from, destination.place, sink, &plan.groups)
                    .map(Step::run),
            );
            if !job.is_in_place && !is_backup {
                let store = &opened.description.store;
                answer.grant = other_tables::step_for_owner(session, job, store, destination.log);
            }
        } else if !job.is_in_place {
            answer.next.push(step_after_plan(job, original));
        }
        // If the source is damaged, `repair` may recover entries that the copy lacks.
        if !is_backup {
            answer.next.extend(
                remedy::repair_command(&answer.findings, &session.locations).map(Step::run),
            );
        }
    }
}

fn step_after_plan(job: &Job, original: &Original<'_>) -> Step {
    let context = original.session.context(original.path);
    if job.target.is_some() {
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
