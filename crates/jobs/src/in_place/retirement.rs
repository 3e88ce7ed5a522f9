//! Retires the redb file of a node that already has its FastLog, and keeps that FastLog with all its writes.
//!
//! One change gives the FastLog the record of its node and the newer vote, moves the state machine to a
//! file of its own, and replaces the redb file with the placeholder.
//!
//! `Retirement::plan` refuses, in this order:
//!
//! 1. a damaged FastLog, a request for another durability, and a copy of a node that still links to
//!    the FastLog of the original;
//! 2. a redb file that is damaged, or has entries that the FastLog lacks;
//! 3. a retirement that could lose the state machine or the newer vote (`new_file`);
//! 4. a disk without room for the new files;
//! 5. an answer for the rollback that contradicts the FastLog.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::change::Action;
use raftlog_model::event::{Observer, Phase};
use raftlog_model::{Durability, GroupId, IoError, LogState, Severity};
use raftlog_store::embedded::{Answers, Obstacle};
use raftlog_store::fastlog::FastLogStore;
use raftlog_store::open::app_files::{
    AppFiles, OldFile, StateMachineIn, app_files_at, has_run, is_same_place, states_of,
};
use raftlog_store::redb::described::LogLayout;
use raftlog_store::redb::described::own_records::{is_unchanged_source, state_with_own_records};
use raftlog_store::redb::other_tables::{Progress, Whereabouts, whereabouts};
use raftlog_store::target::Target;
use raftlog_store::{Format, Input, Recognised, Store, StoreError, unused_name};
use raftlog_vfs::{Fs, parent_of};

use super::plan::start_on_fastlog;
use super::{Conversion, TwoLogs, amended_copy, edit_of, refused};
use crate::change::{Change, Changed, Lease, Origin, replace_with_placeholder};
use crate::gate::{self, Gate};
use crate::migrate::{self, LossName, watched};
use crate::{layout_file, rehearsal};

/// Why the redb file cannot be retired.
#[derive(Debug)]
pub enum Refusal {
    /// The file has data that needs a new redb file, and none was named.
    NeedsFile {
        /// The redb file.
        path: PathBuf,
        /// What it has, as a clause.
        what: &'static str,
        /// Whether the operator may accept the loss of that data instead.
        may_be_lost: bool,
    },
    /// Any other reason.
    Other(StoreError),
}

impl From<StoreError> for Refusal {
    fn from(error: StoreError) -> Refusal {
        Refusal::Other(error)
    }
}

impl From<Refusal> for StoreError {
    fn from(refusal: Refusal) -> StoreError {
        match refusal {
            Refusal::NeedsFile { path, what, .. } => {
                refused(&path, what, "name a new redb file for it with --other-tables-to")
            }
            Refusal::Other(error) => error,
        }
    }
}

/// A retirement that has passed the checks of [`Retirement::plan`].
pub struct Retirement<'r> {
    logs: &'r TwoLogs,
    fastlog: FastLogStore,
    files: AppFiles,
    layout: Option<LogLayout>,
    /// The new file for everything in the redb file but the log.
    moved_to: Option<&'r Path>,
    /// What becomes of the state machine, if it is still in the redb file.
    other_tables: Option<Whereabouts>,
    /// What the operator must observe afterwards.
    conditions: Vec<String>,
    /// The answers for the rollback that the FastLog lacks.
    answers: Option<Answers>,
    /// What a rollback will meet afterwards. `None` if the log is not an application's.
    pub obstacles: Option<Vec<Obstacle>>,
}

/// What becomes of the state machine in the redb file. The fields are those of [`Retirement`].
struct StateMove<'r> {
    moved_to: Option<&'r Path>,
    other_tables: Option<Whereabouts>,
    conditions: Vec<String>,
}

impl<'r> StateMove<'r> {
    fn plan(
        gate: &Gate<'_>,
        conversion: &'r Conversion,
        old_log: &Path,
        old: &OldFile<'_>,
        files: &AppFiles,
    ) -> Result<StateMove<'r>, Refusal> {
        let state_machine = old.state_machine(files)?;
        let moved_to = new_file(gate, conversion, old_log, old, &state_machine)?;
        let other_tables = match (&state_machine, moved_to) {
            (StateMachineIn::SplitFile(_) | StateMachineIn::OldFileOr(_), _)
            | (StateMachineIn::Neither, None) => None,
            (_, Some(_)) => Some(Whereabouts::SplitOff),
            (_, None) => Some(Whereabouts::LeftBehind),
        };
        // The new file counts as the state machine only if that moves into it.
        let state = if other_tables.is_some() { moved_to } else { None };
        let mut conditions = vec![start_on_fastlog(old_log, state, gate.dry_run)];
        conditions.extend(moved_to.and_then(|file| about_votes(old, file)));
        Ok(StateMove { moved_to, other_tables, conditions })
    }
}

impl<'r> Retirement<'r> {
    /// Compares the two `logs` of a locked node. Nothing is written.
    ///
    /// # Errors
    /// If a log is damaged, or the change would lose entries, a vote or the state machine.
    pub fn plan(
        gate: &Gate<'_>,
        logs: &'r TwoLogs,
        conversion: &'r Conversion,
        observer: &mut dyn Observer,
    ) -> Result<Retirement<'r>, Refusal> {
        let fs = gate.fs.as_ref();
        let old_log = logs.old_log.as_path();
        let fastlog = FastLogStore::open(gate.fs, &logs.fastlog)?;
        let mut faults = fastlog.opening_findings().into_iter();
        if let Some(damage) = faults.find(|fault| fault.severity == Severity::Error) {
            return Err(StoreError::from(damage).into());
        }
        let durability = conversion.request.durability;
        if durability.is_some_and(|level| level != fastlog.default_durability().unwrap_or_default())
        {
            let what = "this run keeps the existing FastLog and only replaces the redb file, so it cannot \
                change the durability too";
            let next_step = "first run the command without --durability. Then run it with --durability to \
                change that setting";
            return Err(refused(&logs.fastlog, what, next_step).into());
        }
        let node = parent_of(old_log);
        let files = app_files_at(gate.fs, &logs.fastlog, node)
            .unwrap_or_else(|| AppFiles::read(fs, &Default::default(), &logs.fastlog, node));
        files.refuse_linked_copy(fs, node)?;

        let layout = LogLayout::given_in(&gate.open.redb).or_else(|| stored_layout(&fastlog));
        let own_state = state_with_own_records(&fastlog);
        let state = if own_state.is_some() || conversion.request.own_records {
            check_own_records(fs, logs, &fastlog, own_state.as_ref(), &files, conversion)?;
            let conditions = vec![start_on_fastlog(old_log, None, gate.dry_run)];
            StateMove { moved_to: None, other_tables: None, conditions }
        } else {
            let old = OldFile::open(gate.fs, old_log, &fastlog, layout.as_ref())?;
            with_progress(Phase::Verifying, observer, |progress| old.check(progress))?;
            if old.has_gained_entries()? || logs.is_other_history(gate, &fastlog) {
                let relation = "has entries or a purge mark that are not in";
                return Err(two_histories(logs, &fastlog, &files, relation).into());
            }
            StateMove::plan(gate, conversion, old_log, &old, &files)?
        };
        let StateMove { moved_to, other_tables, conditions } = state;
        check_space(fs, logs, &fastlog, moved_to)?;

        let description = &Recognised::of(&logs.fastlog, Format::FastLog);
        let opened = Input { store: &fastlog, description, snapshots: None };
        let answers = conversion.answers_new_to(&fastlog);
        if answers.is_some() {
            conversion.refuse_unusable_answers(gate, opened)?;
        }
        // The other checks of a rollback are about the files of the node, which this change replaces.
        let obstacles = migrate::planned_obstacles(fs, opened, &conversion.request);
        Ok(Retirement {
            logs,
            fastlog,
            files,
            layout,
            moved_to,
            other_tables,
            conditions,
            answers,
            obstacles,
        })
    }

    /// The level with which the FastLog opens.
    pub fn durability(&self) -> Durability {
        self.fastlog.default_durability().unwrap_or_default()
    }

    /// Carries out the change, or only checks it in a dry run.
    ///
    /// # Errors
    /// If the new files cannot be written, or do not pass the gate.
    pub fn run(
        &self,
        gate: &Gate<'_>,
        lease: &mut Lease<'_>,
        origin: &Origin,
        observer: &mut dyn Observer,
    ) -> Result<Changed, gate::Error> {
        if !gate.dry_run {
            let change = self.write(gate, lease, observer)?;
            return Ok(gate.execute(lease, origin, &change, observer)?.0);
        }
        // A dry run passes the gate with its plan, and then with real files in memory, if they fit.
        let unwritten = lease.scratch(gate.dry_run)?;
        let places = [self.logs.fastlog.as_path()].into_iter().chain(self.moved_to);
        let install = |at: &Path| Action::Install { new: unwritten.clone(), at: at.to_owned() };
        let plan = self.change(gate, places.map(install).collect());
        let (mut changed, _) = gate.execute(lease, origin, &plan, observer)?;
        let sources = [&self.logs.old_log, &self.logs.fastlog];
        if sources.iter().all(|path| rehearsal::fits_in_memory(gate.fs.as_ref(), path)) {
            let rehearsed = gate.rehearse(lease, origin, observer, |gate, lease, observer| {
                self.write(gate, lease, observer)
            })?;
            changed.add_rehearsal(rehearsed);
        }
        Ok(changed)
    }

    /// Writes the new files, and returns the change that installs them.
    fn write(
        &self,
        gate: &Gate<'_>,
        lease: &mut Lease<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Change, gate::Error> {
        let TwoLogs { old_log, fastlog } = self.logs;
        let old = OldFile::open(gate.fs, old_log, &self.fastlog, self.layout.as_ref())?;
        let state = if self.other_tables.is_some() { self.moved_to } else { None };
        let record = old.record(&self.files, state);
        let amend = |group: &GroupId, state: &mut LogState| {
            old.amend(group, state, &record, self.other_tables);
            if let Some(answers) = &self.answers {
                answers.record_in(state);
            }
        };
        let copy = lease.scratch(gate.dry_run)?;
        let mut actions = amended_copy::write(gate.fs, fastlog, &copy, &amend, observer)?;
        if let Some(file) = self.moved_to {
            let new = unused_name(gate.fs.as_ref(), &copy, ".redb");
            let target = Target::check(Arc::clone(gate.fs), &new, true)?;
            let target = target.with_permissions_of(old_log)?;
            with_progress(Phase::Copying, observer, |progress| {
                write_split(&old, target, progress)
            })?;
            actions.push(Action::Install { new, at: file.to_owned() });
        }
        Ok(self.change(gate, actions))
    }

    /// The change that carries out these `actions`, and writes the placeholder.
    fn change(&self, gate: &Gate<'_>, mut actions: Vec<Action>) -> Change {
        let TwoLogs { old_log, fastlog } = self.logs;
        actions.push(replace_with_placeholder(gate.fs.as_ref(), old_log, fastlog));
        // The application has run on these entries, however raftlog reads them, so their errors may stay.
        let mut change = Change::conversion(edit_of(fastlog, Format::FastLog, actions));
        change.current_log = Some(fastlog.clone());
        change.conditions.clone_from(&self.conditions);
        let own = [fastlog.as_path()].into_iter().chain(self.moved_to);
        change.own_outside = Some(own.map(Path::to_owned).collect());
        change
    }
}

/// A FastLog with own records has every row that its redb file had, so nothing is merged: the file is retired
/// only if it is unchanged. `own_state` is `None` if the FastLog lacks the own records that are asked for.
fn check_own_records(
    fs: &dyn Fs,
    logs: &TwoLogs,
    fastlog: &dyn Store,
    own_state: Option<&LogState>,
    files: &AppFiles,
    conversion: &Conversion,
) -> Result<(), StoreError> {
    let path = &logs.fastlog;
    let move_away = "move it out of the directory, and run this command again";
    let Some(state) = own_state else {
        let what = "this FastLog was not converted with --own-records";
        if !has_run(fastlog) {
            return Err(refused(path, what, move_away));
        }
        let next_step =
            format!("run this command without --own-records. Then {}", migrate::CONVERT_AGAIN);
        return Err(refused(path, what, &next_step));
    };
    if !is_unchanged_source(fs, &logs.old_log, state)? {
        return Err(two_histories(logs, fastlog, files, "has changed since it was converted to"));
    }
    let split = files.state.as_ref().and_then(|state| state.path.as_deref());
    let wanted = conversion.other_tables_to.as_deref();
    if wanted.is_some_and(|wanted| split.is_none_or(|split| !is_same_place(fs, wanted, split))) {
        let what = "this FastLog was converted without that file for the other tables";
        return Err(refused(
            path,
            what,
            "omit --other-tables-to, or, if no application has run on it, move \
            it out of the directory",
        ));
    }
    let accepts_loss = conversion.request.allow_loss.contains(&LossName::OtherTables);
    if whereabouts(state) == Some(Whereabouts::LeftBehind) && !accepts_loss {
        let what = "this FastLog lacks the other tables of its redb file";
        return Err(refused(
            path,
            what,
            "if no application has run on it, move it out of the directory. To \
            give up those tables, add --allow-loss other-tables",
        ));
    }
    Ok(())
}

/// The layout that the application has given to its FastLog.
fn stored_layout(fastlog: &dyn Store) -> Option<LogLayout> {
    let (_, first) = states_of(fastlog).into_iter().next()?;
    layout_file::parse(&layout_file::text_in(&first)?).ok()
}

/// The new file that gets everything in the `old` file but the log. `None` if no such file is needed.
fn new_file<'c>(
    gate: &Gate<'_>,
    conversion: &'c Conversion,
    old_log: &Path,
    old: &OldFile<'_>,
    state_machine: &StateMachineIn,
) -> Result<Option<&'c Path>, Refusal> {
    let fs = gate.fs.as_ref();
    let mut file = conversion.other_tables_to.as_deref();
    let accepts_loss = conversion.request.allow_loss.contains(&LossName::OtherTables);
    match state_machine {
        StateMachineIn::OldFileOr(split) if !accepts_loss => {
            let what = format!(
                "this state machine may be outdated, because the copy in {} differs from it, and may have \
                 been written since the conversion",
                old_log.display()
            );
            let next_step = &format!(
                "check which file the application opens. If it opens {0}, add --allow-loss other-tables, \
                 which gives up only the copy in {1}. If it opens {1}, move {0} out of the directory, and \
                 add --other-tables-to NEW_FILE to save the copy in {1}",
                split.display(),
                old_log.display()
            );
            return Err(refused(split, &what, next_step).into());
        }
        StateMachineIn::OldFileInsteadOf(split) => {
            let what = format!(
                "this state machine is outdated, because the application has continued with the one in {}",
                old_log.display()
            );
            let next_step =
                "move it out of the directory, and name a new file with --other-tables-to";
            return Err(refused(split, &what, next_step).into());
        }
        StateMachineIn::SplitFile(split) | StateMachineIn::OldFileOr(split) => {
            file = file.filter(|file| !is_same_place(fs, file, split));
            if file.is_some() && !old.has_newer_vote() {
                let what = "the conversion has already moved the state machine to this file";
                let next_step = "if the application uses this file, omit --other-tables-to. If it has \
                    never used this file, move the file out of the directory, and run this command again";
                return Err(refused(split, what, next_step).into());
            }
        }
        StateMachineIn::OldFile | StateMachineIn::Neither => {}
    }
    if let Some(file) = file {
        migrate::refuse_leftover_state(fs, file)?;
        Target::check(Arc::clone(gate.fs), file, true)?;
        return Ok(Some(file));
    }
    let path = old_log.to_owned();
    if old.has_newer_vote() {
        let what = "this file has a newer vote than the FastLog, so the application may still store its votes \
             here";
        return Err(Refusal::NeedsFile { path, what, may_be_lost: false });
    }
    if *state_machine == StateMachineIn::OldFile && !accepts_loss {
        let what = "this file also has other data of the application, which the FastLog lacks";
        return Err(Refusal::NeedsFile { path, what, may_be_lost: true });
    }
    Ok(None)
}

/// Refuses a disk without room for the new files, so that a dry run shows it too. They are all written
/// beside the logs first.
fn check_space(
    fs: &dyn Fs,
    logs: &TwoLogs,
    fastlog: &dyn Store,
    moved_to: Option<&Path>,
) -> Result<(), StoreError> {
    let mut needed_bytes: u64 = fastlog.files().iter().map(|file| file.size_bytes).sum();
    if moved_to.is_some() {
        let old_bytes = fs.metadata(&logs.old_log).map_or(0, |found| found.size_bytes);
        needed_bytes = needed_bytes.saturating_add(old_bytes);
    }
    match fs.free_bytes(&logs.fastlog) {
        Ok(Some(free_bytes)) if free_bytes < needed_bytes => {
            let what = format!("{needed_bytes} bytes are needed, but only {free_bytes} are free");
            let error = io::Error::new(io::ErrorKind::StorageFull, what);
            Err(IoError::new("copy", &logs.fastlog, error).into())
        }
        _ => Ok(()),
    }
}

/// What the operator must know if the new `file` gets the vote.
fn about_votes(old: &OldFile<'_>, file: &Path) -> Option<String> {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    if old.has_newer_vote() {
        return Some(format!(
            "the redb file had the newer vote, which is copied to both the FastLog and the new file \
             {name}. If the application still stores its term and vote in redb, it must open {name}"
        ));
    }
    old.may_have_records_in_use().then(|| {
        format!(
            "the term and the vote are also copied to {name}, in case the application still stores \
            them in redb"
        )
    })
}

fn write_split(
    old: &OldFile<'_>,
    target: Target,
    progress: &mut Progress<'_>,
) -> Result<(), StoreError> {
    let split = old.split(progress)?;
    let sealed = split.write(target, progress)?;
    if let Some(difference) = split.difference(&sealed, progress)? {
        let error = io::Error::other(format!("it differs from its source: {difference}"));
        return Err(IoError::new("write", sealed.partial(), error).into());
    }
    sealed.publish().map(drop)
}

/// Runs `work` as a phase that counts bytes.
fn with_progress(
    phase: Phase,
    observer: &mut dyn Observer,
    work: impl FnOnce(&mut Progress<'_>) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    watched(phase, observer, work).map_err(|error| match error {
        migrate::Error::Store(error) => error,
        _ => StoreError::Stopped,
    })
}

/// The refusal for a redb log that has later writes. `relation` stands between the two logs in its message.
fn two_histories(
    logs: &TwoLogs,
    fastlog: &dyn Store,
    files: &AppFiles,
    relation: &str,
) -> StoreError {
    let old_log = logs.old_log.display();
    let path = logs.fastlog.display();
    let what = format!("this log {relation} {path}");
    // Behind a placeholder, the FastLog was the node's only log, even if no application has opened it.
    let next_step = if files.had_placeholder() || has_run(fastlog) {
        format!(
            "do not delete either log. If there are other voters, let this node rejoin under a new id. \
             Only if it is the sole voter, choose one log. The writes that only the other log has are \
             then lost. To keep the FastLog, move {old_log} out of the directory. To keep the redb log \
             and convert it anew, move {path} out, and run this command again"
        )
    } else {
        format!("move the unused {path} out of the directory, and run this command again")
    };
    refused(&logs.old_log, &what, &next_step)
}
