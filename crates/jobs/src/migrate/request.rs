//! What a caller asks of a migration, and everything that is chosen for them from the source.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::event::Observer;
use crate::migrate::decoded::{Decoded, has_unusable_rows};
use crate::migrate::node_files::Rollback;
use crate::migrate::other_tables::{SecondFile, split_or_join};
use crate::migrate::{
    Destined, Error, LossKind, LossName, Options, OtherTables, Outcome, RealTargets, Source, Task,
    Unconfirmed, layout_file,
};
use crate::model::remedy::{Wording, facts_only};
use crate::model::{Code, Durability, Finding, Findings, GroupId, Rule, Severity, TimeForm};
use crate::node::advise;
use crate::store::embedded::{
    Departure, Instructions, NamedKey, RollbackGap, USE_IMPORT_FROM, WayBack, is_interpreted,
};
use crate::store::redb::described::{LogLayout, SCHEMA_NAME};
use crate::store::redb::origin;
use crate::store::servers::{UNKNOWN_PROGRAM, owner_of_commands};
use crate::store::target::Target;
use crate::store::{
    Format, Input, OpenOptions, OpenStore, Owner, Recognised, RedbFormat, RedbSchema, SinkOptions,
    Store, StoreError, unwatched,
};
use crate::vfs::{Clock, Fs};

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
    /// The program's keys, for a FastLog that goes to redb.
    pub redb_keys: Vec<NamedKey>,
    /// How the notes of the plan quote findings.
    pub wording: Wording,
    /// Where the new files will be installed, if not where they are written.
    #[doc(hidden)]
    pub destined: Option<Destined>,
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
    /// What the rollback of a conversion from redb will need. `None` unless the log is an application's.
    pub rollback_gaps: Option<Vec<RollbackGap>>,
    /// The warning for a converted log that has entries, but no term and no vote.
    pub vote_warning: Option<&'static str>,
}

impl From<Outcome> for Listed {
    fn from(outcome: Outcome) -> Listed {
        Listed { outcome, unconfirmed: Vec::new(), rollback_gaps: None, vote_warning: None }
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
            wording: facts_only,
            destined: None,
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
        let fs = &crate::store::with_strict_reads(fs);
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
        let options = OpenOptions { redb, ..OpenOptions::default() };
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
        let Listed { mut outcome, unconfirmed, rollback_gaps, vote_warning } =
            self.run_listing(opened, target, other_tables, targets, observer)?;
        let notes = &mut outcome.migration.plan.notes;
        notes.extend(vote_warning.map(str::to_owned));
        notes.extend(rollback_gaps.iter().flatten().map(ToString::to_string));
        notes.extend(unconfirmed.iter().map(|place| format!("unconfirmed: {place}")));
        Ok(outcome)
    }

    /// Like [`Request::run_on`], but lists the facts about a rollback instead of adding notes.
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
            let way_out = "leave the log unchanged, or convert a copy of it".to_owned();
            return Err(StoreError::Refused {
                path: opened.description.store.clone(),
                what,
                way_out,
            }
            .into());
        }
        let fs = targets.fs.as_ref();
        let Some(rollback) = Rollback::of(fs, self, opened, &target)? else {
            return self.run_with(opened, target, other_tables, None, targets, observer);
        };
        let mut loss = rollback.loss(other_tables.as_ref());
        if let Some(base) = rollback.base_to_merge().filter(|_| other_tables.is_none()) {
            let from_base = Some(OtherTables::From(base, Duration::ZERO));
            let merged = self.run_with(opened, target.clone(), from_base, None, targets, observer);
            match merged.as_ref().err().and_then(|error| rollback.loss_after(error)) {
                Some(unmerged) => loss = Some(unmerged),
                None => return merged,
            }
        }
        self.run_with(opened, target, other_tables, loss.as_ref(), targets, observer)
    }

    fn run_with(
        &self,
        opened: Input<'_>,
        target: Target,
        other_tables: Option<OtherTables<'_>>,
        loss_in_node: Option<&(LossKind, String)>,
        targets: &RealTargets<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Listed, Error> {
        let source = Source {
            store: opened.store,
            path: &opened.description.store,
            snapshots: opened.snapshots,
        };
        let (on, clock) = ((targets.fs.as_ref(), targets.clock), targets.clock);
        let other_tables = other_tables.map(|it| it.open(on, observer)).transpose()?;
        let file = other_tables.as_ref().and_then(SecondFile::state_file);
        let rollback = &Instructions { file, ..self.instructions(source)? };
        let (options, server) = (self.options_with(opened, rollback)?, server_of(opened));
        let rollback_gaps = self.gaps_of_rollback(targets.fs.as_ref(), source)?;
        let task = Task {
            source,
            options: &options,
            server,
            maker: targets,
            clock,
            rollback,
            destined: self.destined.as_ref(),
            loss_in_node,
            rollback_gaps: rollback_gaps.as_deref(),
        };
        let node = opened.app_files(targets.fs.as_ref());
        let unconfirmed = task.unconfirmed(targets.fs.as_ref(), node.as_ref())?;
        let lacks_term = self.to != source.store.format() && self.lacks_term(source.store)?;
        let mut migrated = match other_tables {
            None => task.run(target, observer),
            Some(file) => split_or_join(task, target, file, observer),
        };
        if let Some(outcome) = outcome_of(&mut migrated) {
            advise(opened, &mut outcome.findings);
        }
        let mut outcome = migrated?;
        outcome.migration.plan.notes.extend(self.notes(opened));
        // A log that is read as bytes has no finding, only the accepted loss.
        let loses_term =
            outcome.migration.plan.losses.iter().any(|loss| loss.name == LossName::Term);
        let has_finding = outcome.findings.with_code(Rule::MISSING_TERM) > 0;
        let is_warned = lacks_term && (has_finding || loses_term);
        Ok(Listed {
            outcome,
            unconfirmed,
            rollback_gaps,
            vote_warning: is_warned.then_some(NO_VOTE),
        })
    }

    /// Whether a chosen group has entries, but no current term. The plan reports an unreadable state.
    fn lacks_term(&self, store: &dyn Store) -> Result<bool, StoreError> {
        for group in store.groups()? {
            if self.group.as_ref().is_some_and(|chosen| *chosen != group) {
                continue;
            }
            match store.state(&group) {
                Ok(state) if state.bounds.is_some() && state.hard.term.is_none() => {
                    return Ok(true);
                }
                Err(error @ StoreError::Io(_)) => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        Ok(false)
    }

    /// What the request and the program say about a rollback of `source`.
    fn instructions(
        &self,
        Source { store, path, .. }: Source<'_>,
    ) -> Result<Instructions, StoreError> {
        let refused = |what: String, way_out: &str| {
            let (path, way_out) = (path.to_owned(), way_out.to_owned());
            Err(StoreError::Refused { path, what, way_out })
        };
        let (mut layout, schema) = (LogLayout::given_in(&self.redb), self.target_schema(false));
        let is_rollback = (store.format(), self.to) == (Format::FastLog, Format::Redb);
        if layout.is_some() && self.to == Format::Redb && store.format() != Format::Redb {
            if !is_rollback {
                let what =
                    format!("a log in {} has no rows that a layout could describe", store.format());
                return refused(what, "omit --redb-layout");
            }
            if let Some(schema) = &schema {
                let what = format!("both a layout and the schema {schema} describe the target");
                return refused(what, "omit --to-redb-schema or --redb-layout");
            }
        }
        let names_tables = layout.is_some() || schema.is_some();
        let group = self.group.clone().or(store.groups()?.into_iter().next());
        let state =
            group.filter(|_| is_rollback && !names_tables).and_then(|it| store.state(&it).ok());
        if let Some(text) = state.as_ref().and_then(layout_file::text_in) {
            match layout_file::parse(text) {
                Ok(own) => layout = Some(own),
                Err(why) => {
                    let what =
                        format!("the layout that the application has recorded is invalid: {why}");
                    return refused(what, "specify a correct layout with --redb-layout");
                }
            }
        }
        let (keys, accepts_documented_keys) = (self.redb_keys.clone(), schema.is_some());
        Ok(Instructions { layout, keys, accepts_documented_keys, ..Instructions::default() })
    }

    /// What the rollback of a log that leaves redb will need. All groups share their keys.
    /// Refuses a log that would leave without its members.
    fn gaps_of_rollback(
        &self,
        fs: &dyn Fs,
        source: Source<'_>,
    ) -> Result<Option<Vec<RollbackGap>>, StoreError> {
        let store = source.store;
        let group = self.group.clone().or(store.groups()?.into_iter().next());
        let leaves_redb = (store.format(), self.to) == (Format::Redb, Format::FastLog);
        let Some(group) = group.filter(|_| leaves_redb) else { return Ok(None) };
        let read = store.state(&group).and_then(|state| {
            is_interpreted(&state).then(|| Departure::read(fs, store, &group, state)).transpose()
        });
        let departure = match read {
            Ok(Some(departure)) => departure,
            Err(error @ StoreError::Io(_)) => return Err(error),
            // The plan reports damage.
            Ok(None) | Err(_) => return Ok(None),
        };
        if let Some(what) = departure.stranded_members() {
            let way_out = USE_IMPORT_FROM.to_owned();
            return Err(StoreError::Refused { path: source.path.to_owned(), what, way_out });
        }
        Ok(Some(departure.gaps()))
    }

    /// Whether the migration is refused because the target needs decoded entries, and the source has
    /// them only in the application's own encoding.
    #[doc(hidden)]
    pub fn has_undecodable_entries(&self, opened: Input<'_>) -> bool {
        let Ok(options) = self.options_for(opened) else { return false };
        let source =
            Source { store: opened.store, path: &opened.description.store, snapshots: None };
        let decoded = Decoded::for_target(source, &options);
        let source = decoded.as_ref().map_or(source, |store| Source { store, ..source });
        has_unusable_rows(source, &options).unwrap_or(false)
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
            || findings.iter().any(|it| source.format.is_cured_by_copy(it.code.into()));
        let is_unreadable = source.server().and_then(|it| it.reads(self.to)) == Some(false);
        self.to == source.format && !is_unreadable && (changes_times || removes_fault())
    }

    /// Whether `findings` has a warning or an error that was not accepted.
    pub fn has_warning(&self, findings: &Findings) -> bool {
        findings
            .iter()
            .any(|it| it.severity > Severity::Info && !self.accept.contains(&it.code.into()))
    }

    /// The request with every choice made for this source.
    ///
    /// # Errors
    /// If the source cannot be read, or a FastLog does not say which tables its program uses.
    #[doc(hidden)]
    pub fn options_for(&self, opened: Input<'_>) -> Result<Options, StoreError> {
        let source =
            Source { store: opened.store, path: &opened.description.store, snapshots: None };
        self.options_with(opened, &self.instructions(source)?)
    }

    fn options_with(
        &self,
        opened: Input<'_>,
        rollback: &Instructions,
    ) -> Result<Options, StoreError> {
        // raft-wal always stores append times in the old form, but some servers cannot read that form
        // from boltdb.
        let reads_new_only =
            server_of(opened).is_some_and(|one| one.reads_times(TimeForm::Old) == Some(false));
        let needs_new_form =
            opened.store.format() == Format::RaftWal && self.to == Format::BoltDb && reads_new_only;
        let time_form = self.time_form.or(needs_new_form.then_some(TimeForm::New));
        Ok(Options { time_form, ..self.as_given(self.sink_options(opened, rollback)?) })
    }

    pub(super) fn as_given(&self, sink: SinkOptions) -> Options {
        Options {
            to: self.to,
            sink,
            group: self.group.clone(),
            allow_loss: self.allow_loss.clone(),
            accept: self.accept.clone(),
            dry_run: self.dry_run,
            time_form: self.time_form,
            product: None,
        }
    }

    /// By default a redb target inherits the schema, tables, file format and file names of its source.
    fn sink_options(
        &self,
        opened: Input<'_>,
        rollback: &Instructions,
    ) -> Result<SinkOptions, StoreError> {
        let (store, group) = (opened.store, self.group.as_ref());
        let is_from_redb = store.format() == Format::Redb;
        let mut schema = self.target_schema(is_from_redb);
        let outline = Instructions { is_outline: true, ..rollback.clone() };
        let origin = match (store.format(), self.to) {
            (Format::FastLog, Format::Redb) => {
                let (redb_schema, redb) = (schema.clone(), self.redb.clone());
                let given = SinkOptions { redb_schema, redb, ..SinkOptions::default() };
                let way_back = WayBack::new(store, &given).following(outline);
                way_back.refuse_unknown_tables(group)?;
                schema = schema.filter(|_| !way_back.is_in_bytes());
                origin(&way_back, group)?
            }
            (_, Format::Redb) => origin(store, group)?,
            _ => None,
        };
        let schema = schema.or(origin.as_ref().map(|origin| origin.schema.clone()));
        // Inherit the source's tables, file format and file names only if the schema stays the same.
        let origin = origin.filter(|origin| Some(&origin.schema) == schema.as_ref());
        Ok(SinkOptions {
            redb_format: self.redb_format.or(origin.as_ref().and_then(|origin| origin.format)),
            redb_schema: schema,
            redb_files: origin.as_ref().and_then(|origin| origin.files.clone()),
            redb: match origin {
                Some(origin) if origin.schema == SCHEMA_NAME => origin.tables,
                Some(_) if is_from_redb && self.redb != RedbSchema::default() => self.redb.clone(),
                Some(origin) => origin.tables,
                None => RedbSchema::default(),
            },
            durability: self.durability,
            page_bytes: opened.store.page_bytes(),
            segment_bytes: opened.store.segment_bytes(),
        })
    }

    pub(super) fn target_schema(&self, is_from_redb: bool) -> Option<String> {
        self.to_redb_schema.clone().or(self
            .redb
            .schema
            .clone()
            .filter(|_| !is_from_redb && !LogLayout::is_in(&self.redb)))
    }

    fn notes(&self, opened: Input<'_>) -> Vec<String> {
        // Errors outside this log count too, because the server may use another log in the same
        // data directory.
        let Recognised { findings, store, .. } = opened.description;
        let is_elsewhere = |it: &&Finding| it.is_error() && it.file() != Some(store.as_path());
        let mut elsewhere: Findings = findings.iter().filter(is_elsewhere).cloned().collect();
        advise(opened, &mut elsewhere);
        let elsewhere = elsewhere.worded(self.wording);
        let notes = self.note_about_format(opened).into_iter().chain(opened.store.encoding_doubt());
        notes.chain(elsewhere.iter().map(|it| it.facts.to_string())).collect()
    }

    /// A note that the server that wrote this log cannot read the target.
    fn note_about_format(&self, opened: Input<'_>) -> Option<String> {
        let by_format = UNKNOWN_PROGRAM.store(opened.store.format()).and(Some(UNKNOWN_PROGRAM));
        let server = opened.description.server().or(by_format)?;
        let (name, to) = (server.name, self.to);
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

/// The program that owns the source, by its directory or else by its commands.
pub(crate) fn server_of(opened: Input<'_>) -> Option<Owner> {
    let by_directory = opened.description.server().filter(|server| *server != UNKNOWN_PROGRAM);
    by_directory.or_else(|| owner_of_commands(opened.store, &GroupId::Unnamed))
}

/// The plan and the findings, which a refusal has too.
pub(super) fn outcome_of(migrated: &mut Result<Outcome, Error>) -> Option<&mut Outcome> {
    match migrated {
        Ok(outcome) => Some(outcome),
        Err(
            Error::Findings { outcome }
            | Error::Unfit { outcome, .. }
            | Error::Refused { outcome, .. }
            | Error::TimeForm { outcome, .. }
            | Error::Space { outcome, .. },
        ) => Some(outcome),
        Err(_) => None,
    }
}
