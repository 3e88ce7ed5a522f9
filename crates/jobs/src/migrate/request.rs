//! What a caller asks of a migration, and the functions that run such a request.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftlog_model::event::Observer;
use raftlog_model::remedy::{Wording, facts_only};
use raftlog_model::{Code, Durability, Finding, Findings, GroupId, Severity, TimeForm};
use raftlog_store::embedded::{NamedKey, Obstacle};
use raftlog_store::redb::described::LogLayout;
use raftlog_store::servers::{UNKNOWN_PROGRAM, may_be_application};
use raftlog_store::target::Target;
use raftlog_store::{
    Format, Input, OpenOptions, OpenStore, Recognised, RedbFormat, RedbSchema, SinkOptions,
    StoreError, unwatched,
};
use raftlog_vfs::{Clock, Fs};

use crate::migrate::decoded::{Decoded, has_unusable_rows};
use crate::migrate::loss::ExplainedLoss;
use crate::migrate::node_files::note_about_later_fastlog;
use crate::migrate::resolve::{Resolved, resolve, resolve_options};
use crate::migrate::rollback::{self, NodeRollback};
use crate::migrate::unnamed_group::{self, LeftOut};
use crate::migrate::{
    Destined, Error, LossName, Options, OtherTables, Outcome, RealTargets, Source, Task,
    Unconfirmed, outcome_of,
};
use crate::node::advise;

/// A migration as an operator asks for it. What is left open follows from the source: the form of
/// append times, and the schema, tables and file format of a redb target.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Request {
    /// Format of the target.
    pub to: Format,
    /// Only this group.
    pub group: Option<GroupId>,
    /// Losses that are accepted.
    pub allow_loss: Vec<LossName>,
    /// Codes of findings that are accepted.
    pub accept: Vec<Code>,
    /// Only plan; write nothing.
    pub dry_run: bool,
    /// The durability that a FastLog target opens with.
    pub durability: Option<Durability>,
    /// The form of append times in a BoltDB target.
    pub time_form: Option<TimeForm>,
    /// Where the log is in a redb source. For any other source, its schema is that of the target.
    pub redb: RedbSchema,
    /// The schema of a redb target.
    pub to_redb_schema: Option<String>,
    /// The file format of a redb target.
    pub redb_format: Option<RedbFormat>,
    /// The program's keys, for a FastLog that goes to redb. A conversion to FastLog records them.
    #[doc(hidden)]
    pub redb_keys: Vec<NamedKey>,
    /// For a conversion from redb to FastLog: whether the application opens the result with
    /// [`RecordStore`](raftlog_fastlog::RecordStore), and keeps writing its own records.
    pub own_records: bool,
    /// For a conversion to FastLog: declares that the application rolls back with `export_to`, which settles
    /// the questions about `raftlog rollback`. The FastLog records it.
    pub rolls_back_by_export: bool,
    /// How the notes of the plan quote findings.
    pub wording: Wording,
    /// Where the new files will be installed, if not where they are written.
    #[doc(hidden)]
    pub destined: Option<Destined>,
    /// Whether this dry run only serves a forecast. It then takes no lock, and reads only the records and each
    /// group's first and last entry.
    pub(crate) is_forecast: bool,
}

const NO_VOTE: &str = "the new log has no term and no vote: the application must keep reading them from \
    where it stores them now, or the node can vote twice in one term";

/// The outcome of a migration, and the facts that its notes do not state yet.
#[derive(Debug)]
#[non_exhaustive]
pub struct Listed {
    /// The plan, the copy and the findings.
    pub outcome: Outcome,
    /// What a rollback has written without an example.
    pub unconfirmed: Vec<Unconfirmed>,
    /// What the rollback of a conversion from redb will need. `None` for any other conversion.
    pub rollback_obstacles: Option<Vec<Obstacle>>,
    /// Whether the source is a single redb log that is read by a layout.
    #[doc(hidden)]
    pub suits_own_records: bool,
    /// The warning for a converted log that has entries, but no term and no vote.
    pub vote_warning: Option<&'static str>,
    /// How many other logs of the source, or tables that look like them, the target lacks. A note says which.
    #[doc(hidden)]
    pub left_out_logs: usize,
}

impl From<Outcome> for Listed {
    fn from(outcome: Outcome) -> Listed {
        Listed {
            outcome,
            unconfirmed: Vec::new(),
            rollback_obstacles: None,
            suits_own_records: false,
            vote_warning: None,
            left_out_logs: 0,
        }
    }
}

impl Request {
    /// The format that an operator who names none means for `source`: FastLog for the redb log of an
    /// application. A known server opens only its own formats, so its log has no default.
    #[doc(hidden)]
    pub fn default_format(source: &Recognised) -> Option<Format> {
        let is_of_known_server = source.server().is_some_and(|server| server.is_known);
        (source.format == Format::Redb && !is_of_known_server).then_some(Format::FastLog)
    }

    /// Migrates every group into the format `to`, and accepts no loss.
    pub fn to(to: Format) -> Request {
        Request {
            to,
            group: None,
            allow_loss: Vec::new(),
            accept: Vec::new(),
            dry_run: false,
            durability: None,
            time_form: None,
            redb: RedbSchema::default(),
            to_redb_schema: None,
            redb_format: None,
            redb_keys: Vec::new(),
            own_records: false,
            rolls_back_by_export: false,
            wording: facts_only,
            destined: None,
            is_forecast: false,
        }
    }

    /// Migrates the store at `source` to the new store `target`.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn convert(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        source: &Path,
        target: &Path,
        observer: &mut dyn Observer,
    ) -> Result<Outcome, Error> {
        let fs = &raftlog_store::with_strict_reads(fs);
        let opened = self.open_source(fs, clock, source)?;
        let check = if self.to == Format::Redb { Target::check_for_redb } else { Target::check };
        let replace_partial = false;
        let target = check(Arc::clone(fs), target, replace_partial)?;
        self.run_on((&opened).into(), target, None, &RealTargets { fs, clock }, observer)
    }

    pub(crate) fn open_source(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        source: &Path,
    ) -> Result<OpenStore, StoreError> {
        let redb = match self.to {
            Format::Redb | Format::FastLog => self.redb.clone(),
            _ => LogLayout::preferring_named(self.redb.clone()),
        };
        let options =
            OpenOptions { redb, whole_rows: self.to == Format::FastLog, ..OpenOptions::default() };
        let opened = OpenStore::open(fs, clock, source, &options, &mut unwatched)
            .map_err(StoreError::from)?;
        opened.description.refuse_set_aside()?;
        opened.with_newest_commit(fs, clock)
    }

    /// Migrates a store that is already open. `other_tables` is the file for
    /// everything in a redb file that is not the log.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn run_on(
        &self,
        opened: Input<'_>,
        target: Target,
        other_tables: Option<OtherTables<'_>>,
        targets: &RealTargets<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Outcome, Error> {
        let Listed { mut outcome, unconfirmed, rollback_obstacles, vote_warning, .. } =
            self.run_listing(opened, target, other_tables, targets, observer)?;
        let notes = &mut outcome.migration.plan.notes;
        if let Some(warning) = vote_warning {
            notes.push(warning.to_owned());
        }
        notes.extend(rollback_obstacles.iter().flatten().map(ToString::to_string));
        notes.extend(unconfirmed.iter().map(|place| format!("unconfirmed: {place}")));
        Ok(outcome)
    }

    /// Resolves the request and converts the log. Every other method that migrates, and the command line, end
    /// here. Unlike [`Request::run_on`], it returns the facts about a rollback as lists instead of notes.
    ///
    /// # Errors
    /// See [`Error`].
    #[doc(hidden)]
    pub fn run_listing(
        &self,
        opened: Input<'_>,
        target: Target,
        other_tables: Option<OtherTables<'_>>,
        targets: &RealTargets<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Listed, Error> {
        if let Some(what) = self.lacking_backend(opened.description) {
            let next_step = "leave the log unchanged, or convert a copy of it".to_owned();
            return Err(StoreError::Refused {
                path: opened.description.store.clone(),
                what,
                next_step,
            }
            .into());
        }
        if let Some(other_tables) = &other_tables {
            other_tables.refuse_outdated(targets, opened)?;
        }
        let fs = targets.fs.as_ref();
        let node = NodeRollback::of(fs, self, opened, &target)?;
        let recorded = rollback::recorded_state(fs, self, opened);
        let other_tables = other_tables
            .or(recorded.as_deref().map(|file| OtherTables::From(file, Duration::ZERO)));
        let mut loss = node.as_ref().and_then(|node| node.loss(other_tables.as_ref()));

        // A rollback first tries to take the other tables from the store that the application has
        // imported. If that store cannot be merged, the second attempt reports its tables as lost.
        if let Some(node) = &node
            && let Some(imported) = node.imported_store_to_merge()
            && other_tables.is_none()
        {
            let from_imported = Some(OtherTables::From(imported, Duration::ZERO));
            let merged =
                self.attempt(opened, target.clone(), from_imported, None, targets, observer);
            loss = merged.as_ref().err().and_then(|error| node.loss_after(error));
            if loss.is_none() {
                return merged;
            }
        }
        self.attempt(opened, target, other_tables, loss.as_ref(), targets, observer)
    }

    /// Resolves the request, runs the resulting task, and adds advice and notes to its outcome.
    fn attempt(
        &self,
        opened: Input<'_>,
        target: Target,
        other_tables: Option<OtherTables<'_>>,
        loss_in_node: Option<&ExplainedLoss>,
        targets: &RealTargets<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Listed, Error> {
        let Resolved { second_file, rollback, options, server, forecast, unconfirmed, lacks_term } =
            resolve(self, opened, other_tables, targets, observer)?;
        let task = Task {
            source: Source::of(opened),
            options: &options,
            server,
            maker: targets,
            clock: targets.clock,
            rollback: &rollback,
            as_redb: None,
            destined: self.destined.as_ref(),
            loss_in_node,
            forecast: forecast.as_ref(),
            is_forecast: self.is_forecast,
        };
        let mut migrated = task.run(target, second_file, observer);

        if let Some(outcome) = outcome_of(&mut migrated) {
            advise(opened, &mut outcome.findings);
        }
        let mut outcome = migrated?;
        outcome.migration.plan.is_unconfirmed |= !unconfirmed.is_empty();
        let left_out = self.left_out(targets.fs.as_ref(), opened);
        let left_out_logs = left_out.as_ref().map_or(0, |left_out| left_out.count);
        outcome.migration.plan.notes.extend(self.notes(opened, left_out));
        outcome.migration.plan.notes.extend(note_about_later_fastlog(targets.fs, opened));
        // Such a rollback only copies, and the conversion has refused what it could not copy. It may miss
        // tables that were left behind.
        let is_whole =
            outcome.migration.plan.losses.iter().all(|it| it.name != LossName::OtherTables);
        let is_free_of_obstacles =
            self.own_records && opened.store.format() == Format::Redb && is_whole;
        let rollback_obstacles =
            forecast.map(|forecast| forecast.obstacles).or(is_free_of_obstacles.then(Vec::new));
        // A copy leaves the node as it is, so the node can still start.
        if self.destined.is_some() {
            outcome
                .findings
                .extend(rollback_obstacles.as_deref().and_then(rollback::warning_about_start));
        }
        outcome.findings.extend(rollback::warning_about_snapshots(
            Source::of(opened),
            &options,
            &rollback,
        )?);
        let vote_warning =
            if lacks_term && reports_missing_term(&outcome) { Some(NO_VOTE) } else { None };
        Ok(Listed {
            outcome,
            unconfirmed,
            rollback_obstacles,
            suits_own_records: rollback::is_read_by_layout(opened.store)
                && opened.store.groups()? == [GroupId::Unnamed],
            vote_warning,
            left_out_logs,
        })
    }

    /// Whether the migration is refused because the target needs decoded entries, and the source has
    /// them only in the application's own encoding.
    #[doc(hidden)]
    pub fn has_undecodable_entries(&self, opened: Input<'_>) -> bool {
        let Ok(options) = self.options_for(opened) else { return false };
        let source = Source::of(opened);
        let decoded = Decoded::for_target(source, &options);
        has_unusable_rows(source.through(decoded.as_ref()), &options).unwrap_or(false)
    }

    /// Why the server of this data directory would not open the target, if it would not.
    #[doc(hidden)]
    pub fn lacking_backend(&self, source: &Recognised) -> Option<String> {
        source.ownership.as_ref()?.server.missing_backend(self.to)
    }

    /// Whether the copy is meant to replace its source: both have the same format, and the copy
    /// either re-encodes the append times of a server's log or is free of one of the `findings`.
    pub fn is_replacement(&self, source: &Recognised, findings: &Findings) -> bool {
        let changes_times = self.time_form.is_some() && source.data_dir.is_some();
        let removes_fault =
            || findings.iter().any(|finding| source.format.is_cured_by_copy(finding.code));
        let is_unreadable = source.server().and_then(|server| server.reads(self.to)) == Some(false);
        self.to == source.format && !is_unreadable && (changes_times || removes_fault())
    }

    /// Whether `findings` has a warning or an error that was not accepted.
    pub fn has_warning(&self, findings: &Findings) -> bool {
        findings.iter().any(|finding| {
            finding.severity > Severity::Info && !self.accept.contains(&finding.code)
        })
    }

    /// The request with every choice made for this source.
    ///
    /// # Errors
    /// If the source cannot be read, or a FastLog does not say which tables its program uses.
    #[doc(hidden)]
    pub fn options_for(&self, opened: Input<'_>) -> Result<Options, StoreError> {
        let rollback = rollback::instructions(self, Source::of(opened))?;
        resolve_options(self, opened, &rollback)
    }

    /// Like [`Request::options_for`], but a rollback may also take its tables from the node's other files.
    ///
    /// # Errors
    /// As [`Request::options_for`].
    #[doc(hidden)]
    pub fn options_in_node(&self, fs: &dyn Fs, opened: Input<'_>) -> Result<Options, StoreError> {
        let rollback = rollback::instructions_in_node(fs, self, opened)?;
        resolve_options(self, opened, &rollback)
    }

    /// The options that the request states itself, with no choice made from a source.
    pub(super) fn as_given(&self, sink: SinkOptions) -> Options {
        Options {
            to: self.to,
            sink,
            group: self.group.clone(),
            allow_loss: self.allow_loss.clone(),
            accept: self.accept.clone(),
            dry_run: self.dry_run,
            time_form: self.time_form,
            own_records: self.own_records,
        }
    }

    /// The schema that the request names for a redb target. The schema in `self.redb` describes the
    /// target only if there is no redb source for it to describe, and if it is not a layout.
    pub(super) fn target_schema(&self, is_from_redb: bool) -> Option<String> {
        if self.to_redb_schema.is_some() {
            return self.to_redb_schema.clone();
        }
        if is_from_redb {
            return None;
        }
        self.redb.schema.clone()
    }

    fn left_out(&self, fs: &dyn Fs, opened: Input<'_>) -> Option<LeftOut> {
        if let Some(chosen) = &self.group {
            return LeftOut::groups(opened.store, chosen);
        }
        if (opened.store.format(), self.to) != (Format::Redb, Format::FastLog) {
            return None;
        }
        LeftOut::tables(fs, opened.store, self.redb.logs_table.as_deref())
    }

    /// The notes about the node that a successful migration adds to its plan.
    fn notes(&self, opened: Input<'_>, left_out: Option<LeftOut>) -> Vec<String> {
        // Errors outside this log count too, because the server may use another log in the same
        // data directory.
        let Recognised { findings, store, .. } = opened.description;
        let is_elsewhere =
            |finding: &&Finding| finding.is_error() && finding.file() != Some(store.as_path());
        let mut elsewhere: Findings = findings.iter().filter(is_elsewhere).cloned().collect();
        advise(opened, &mut elsewhere);
        let elsewhere = elsewhere.worded(self.wording);
        let notes = self.note_about_format(opened).into_iter().chain(opened.store.encoding_doubt());
        let about_group = match left_out {
            Some(left_out) => Some(left_out.note),
            None if self.to == Format::FastLog => unnamed_group::note(opened.store),
            None => None,
        };
        let notes = notes.chain(about_group);
        notes.chain(elsewhere.iter().map(|finding| finding.facts.to_string())).collect()
    }

    /// A note that the server that wrote this log cannot read the target.
    fn note_about_format(&self, opened: Input<'_>) -> Option<String> {
        let by_format = UNKNOWN_PROGRAM.store(opened.store.format()).and(Some(UNKNOWN_PROGRAM));
        let server = opened.description.server().or(by_format)?;
        // A name such as raft/raft.db does not make an application's log that of a server.
        if may_be_application(opened.store.format(), Some(server)) {
            return None;
        }
        let name = server.name;
        let to = self.to;
        let note = match server.reads(to) {
            Some(false) => format!("{name} cannot read {to}"),
            None if to == Format::FastLog && server == UNKNOWN_PROGRAM => {
                format!("No {name} server can read {to}")
            }
            _ => return None,
        };
        Some(match server.log.not_fastlog {
            Some(instead) if to == Format::FastLog => format!("{note}. {instead}"),
            _ => note,
        })
    }
}

/// Whether a finding or a loss says that the term is missing. A log that is read as bytes has no
/// such finding, only the accepted loss.
fn reports_missing_term(outcome: &Outcome) -> bool {
    let loses_term = outcome.migration.plan.losses.iter().any(|loss| loss.name == LossName::Term);
    loses_term || outcome.findings.with_code(Code::MISSING_TERM) > 0
}
