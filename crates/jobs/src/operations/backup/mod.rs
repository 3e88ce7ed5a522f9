//! `backup`: packs a store or a data directory into an archive.

mod failure;
mod mistaken_paths;
mod omissions;

use std::io::Write;
use std::path::{Path, PathBuf};

use raftlog_model::{Durability, Verb};
use raftlog_store::fastlog::durability_of;
use raftlog_store::open::recognise;
use raftlog_store::{Found, Level, OpenOptions, OpenStore, StoreError};
use raftlog_vfs::os::host_name;
use raftlog_vfs::{Clock, parent_of};

use crate::advice::{Invocation, Step, remedy};
use crate::backup::{
    self, BackupOptions, Compression, DatedName, Destination, Exclusion, MemberSearch, Request,
    Selection, Stop,
};
use crate::exit::Exit;
use crate::failure::{Failure, Kind, Result};
use crate::node::NodeState;
use crate::operations::backup::omissions::step_to_exclude;
use crate::session::destination::{archive_for, refuse_false_promise};
use crate::session::opening::{is_stream, source_at, source_of};
use crate::session::{Answer, Session, Sources};
use failure::failure_of_stop;
use mistaken_paths::refuse_mistaken_paths;
use omissions::step_to_pack_all;

pub(super) use failure::failure_of;
pub use omissions::Omissions;

/// What `backup` is asked to do.
#[derive(Clone, Debug, Default)]
pub struct Backup {
    /// The store or the data directory.
    pub path: PathBuf,
    /// The archive, a directory for a dated archive, or `-` for the stream.
    pub dest: PathBuf,
    /// How hard the archive is compressed.
    pub compression: Compression,
    /// Whether the log is packed without the files beside it.
    pub alone: bool,
    /// What is left out.
    pub exclude: Vec<Exclusion>,
    /// Whether the files are packed without a claim about a log.
    pub files_only: bool,
    /// Where a plain copy is written, from which a later run makes the archive.
    pub copy_to: Option<PathBuf>,
    /// The same path, for a first pass while the server still runs.
    pub precopy_for: Option<PathBuf>,
    /// Such a copy, which is packed instead of the node.
    pub from_copy: Option<PathBuf>,
    /// Whether the result of `copy_to` names the member even if only its log shows it. The server is down meanwhile.
    pub names_member_of_copy: bool,
    /// Whether nothing is written.
    pub dry_run: bool,
    /// Whether the unfinished archive of an interrupted run may be replaced.
    pub replaces_partial: bool,
}

/// The result of `backup`.
pub struct BackedUp {
    /// The name of the archive.
    pub archive: PathBuf,
    /// Whether raftlog has chosen that name.
    pub is_dated: bool,
    /// What was written or planned.
    pub course: Course,
    /// The level of a FastLog.
    pub durability: Option<Durability>,
    /// What the backup lacks.
    pub omissions: Omissions,
}

/// How far a backup has gone.
pub enum Course {
    /// It was only planned.
    Planned(Box<backup::Planned>),
    /// The plain copy was made, but no archive.
    Copied(Box<backup::Planned>),
    /// The archive was written.
    Packed(Box<backup::Packed>),
}

/// The arguments, with the name of the archive settled.
struct Resolved<'r> {
    path: PathBuf,
    dest: PathBuf,
    flags: &'r Backup,
}

/// Packs the source. `stream` receives the archive if its name is `-`, and is `None` if that would be a terminal.
pub fn run(session: &Session, flags: &Backup, stream: Option<&mut dyn Write>) -> Answer<BackedUp> {
    let (path, dest) = (&flags.path, &flags.dest);
    let mut dated = DatedName::find(&session.fs, path, dest, session.clock.wall());
    session.answer(|answer| {
        answer.sources = Sources::One(source_at(path));
        refuse_mistaken_paths(session, path, dest)?;
        if !flags.dry_run
            && let Some(dated) = dated.as_mut()
        {
            dated.reserve();
        }
        let archive = dated.as_ref().map_or_else(|| dest.clone(), DatedName::path);
        let arguments = &Resolved { path: path.clone(), dest: archive, flags };
        refuse_false_promise(&session.context(dest), &arguments.path, &arguments.dest)?;
        if let Some(copy) = &flags.precopy_for {
            return backup::precopy(&session.fs, path, copy, &mut session.watch())
                .map_err(|error| failure_of_stop(session, error.into(), arguments));
        }
        if let Some(copy) = &flags.copy_to {
            backup::refuse_existing_copy(&session.fs, copy)
                .map_err(|error| failure_of_stop(session, error.into(), arguments))?;
        }
        let mut omissions = Omissions::default();
        let course = if flags.dry_run {
            plan_backup(session, arguments, &mut omissions, answer)?
        } else if let Some(copied) = make_copy(session, arguments, answer)? {
            copied
        } else {
            make_backup(session, arguments, stream, &mut omissions, answer)?
        };
        let (description, provenance) = match &course {
            Course::Planned(plan) => (&plan.description, &plan.provenance),
            Course::Copied(copied) => (&copied.description, &copied.provenance),
            Course::Packed(done) => (&done.description, &done.provenance),
        };
        answer.sources = Sources::One(if provenance.files_only {
            source_at(path)
        } else {
            source_of(description)
        });
        answer.backup = Some(provenance.clone());
        answer.exit = Exit::of_findings(&answer.findings).more_serious(answer.exit);
        let durability = durability_of(session.fs.as_ref(), &description.store);
        let archive = arguments.dest.clone();
        answer.result =
            Some(BackedUp { archive, is_dated: dated.is_some(), course, durability, omissions });
        Ok(())
    })
}

fn backup_options(session: &Session, arguments: &Resolved<'_>) -> Result<BackupOptions> {
    let created_unix_s = match std::env::var("SOURCE_DATE_EPOCH") {
        Err(_) => session.clock.wall().as_secs(),
        Ok(text) => text.parse().map_err(|_| {
            let message =
                format!("SOURCE_DATE_EPOCH is {text:?}, which is not a number of seconds");
            Failure::new(Kind::Usage, message).hint("unset SOURCE_DATE_EPOCH")
        })?,
    };
    Ok(BackupOptions {
        open: OpenOptions { alone: arguments.flags.alone, ..session.open_options() },
        compression: arguments.flags.compression,
        created_unix_s,
        replace_partial: arguments.flags.replaces_partial,
    })
}

fn request(session: &Session, arguments: &Resolved<'_>) -> Result<Request> {
    let mut request = Request::new(backup_options(session, arguments)?);
    request.selection = selection(session, arguments);
    request.wording = remedy::wording;
    request.from_copy.clone_from(&arguments.flags.from_copy);
    request.files_only = arguments.flags.files_only;
    Ok(request)
}

fn selection(session: &Session, arguments: &Resolved<'_>) -> Selection {
    let mut selection = Selection::default();
    selection.exclude.clone_from(&arguments.flags.exclude);
    // A container may be able to write only beside the archive.
    let scratch = session.scratch_dir();
    let is_usable = session.fs.check_writable(&scratch).is_ok() || is_stream(&arguments.dest);
    let scratch = if is_usable { scratch } else { parent_of(&arguments.dest).to_owned() };
    selection.live = session.live_options();
    if let Some(live) = &mut selection.live {
        live.scratch.clone_from(&scratch);
    }
    selection.scratch = Some(scratch);
    // A fixed date asks for the same archive on every machine, so the host is then not recorded.
    if std::env::var_os("SOURCE_DATE_EPOCH").is_none() {
        selection.host = Some(host_name());
    }
    let wal_dir = session.locations.wal_dir_of(&arguments.path);
    selection.wal_dir = wal_dir.and_then(|dir| std::path::absolute(dir).ok());
    selection
}

/// Makes the copy of `--copy-to`. Returns `None` if the archive is to be written now instead.
fn make_copy(
    session: &Session,
    arguments: &Resolved<'_>,
    answer: &mut Answer<BackedUp>,
) -> Result<Option<Course>> {
    let Resolved { path, dest, flags } = arguments;
    let Some(copy) = &flags.copy_to else { return Ok(None) };
    if is_stream(dest) {
        return Ok(None);
    }
    let mut request = request(session, arguments)?;
    let member_search = if flags.names_member_of_copy {
        MemberSearch::AlsoInLog
    } else {
        MemberSearch::OnlyInFiles
    };
    let copied = session.retry_while_locked(is_locked_backup, |lock_timeout| {
        request.options.open.lock_timeout = lock_timeout;
        let observer = &mut session.watch();
        request.copy(&session.fs, &session.clock, path, dest, copy, member_search, observer)
    });
    let Some(copied) = copied.map_err(|error| failure_of_stop(session, error, arguments))? else {
        return Ok(None);
    };
    let command = session.context(path).without(&["copy-to"]).flag("from-copy", copy);
    answer.next.push(Step::both(
        "check the copy and write the archive, which needs no stopped server, and then remove the copy",
        command,
    ));
    answer.findings = copied.findings.clone();
    Ok(Some(Course::Copied(Box::new(copied))))
}

fn make_backup(
    session: &Session,
    arguments: &Resolved<'_>,
    stream: Option<&mut dyn Write>,
    omissions: &mut Omissions,
    answer: &mut Answer<BackedUp>,
) -> Result<Course> {
    let Resolved { path, dest, .. } = arguments;
    if is_stream(dest) && stream.is_none() {
        let failure = Failure::new(Kind::Refused, "an archive cannot be written to a terminal");
        let archive = archive_for(session.fs.as_ref(), path);
        return Err(failure.command(session.context(dest).replacing(&[(dest, &[&archive])])));
    }
    let mut request = request(session, arguments)?;
    warn_of_lock(session, &request, path);
    let done = write_archive(session, arguments, &mut request, stream)?;
    let mut log = None;
    answer.findings = done.findings.clone();
    if !done.provenance.files_only {
        judge_backup_of_log(session, arguments, &request, &done, omissions, answer);
        log = Some(&done.description);
    }
    omissions.step_to_exclude = step_to_exclude(session, arguments, log, &done.findings);
    answer.next.extend(omissions.step_to_exclude.clone());
    Ok(Course::Packed(Box::new(done)))
}

/// Warns of the lock on the store, unless the backup reads a copy of the store.
fn warn_of_lock(session: &Session, request: &Request, path: &Path) {
    let Ok(Found::Store(found)) = recognise(&session.fs, path, &request.options.open) else {
        return;
    };
    if !reads_copy(request) {
        let is_held_up = false;
        session.warn_of_lock(&found, is_held_up);
    }
}

fn reads_copy(request: &Request) -> bool {
    request.selection.live.is_some() || request.from_copy.is_some()
}

/// Runs the job. If it finds an unfinished archive that the operator agrees to replace, it runs again.
fn write_archive(
    session: &Session,
    arguments: &Resolved<'_>,
    request: &mut Request,
    mut stream: Option<&mut dyn Write>,
) -> Result<backup::Packed> {
    let Resolved { path, dest, .. } = arguments;
    let mut pack = |replace_partial| {
        request.options.replace_partial = replace_partial;
        session.retry_while_locked(is_locked_backup, |lock_timeout| {
            request.options.open.lock_timeout = lock_timeout;
            let destination = match &mut stream {
                Some(stream) if is_stream(dest) => Destination::Stream(*stream),
                _ => Destination::File(dest.clone()),
            };
            request.run(&session.fs, &session.clock, path, destination, &mut session.watch())
        })
    };
    let mut done = pack(arguments.flags.replaces_partial);
    if let Err(Stop::Backup(backup::Error::Store(error))) = &done
        && session.may_replace(error, dest)
    {
        done = pack(true);
    }
    done.map_err(|error| failure_of_stop(session, error, arguments))
}

/// Adds the findings and the steps of a backup that has a verdict on its log.
fn judge_backup_of_log(
    session: &Session,
    arguments: &Resolved<'_>,
    request: &Request,
    done: &backup::Packed,
    omissions: &mut Omissions,
    answer: &mut Answer<BackedUp>,
) {
    let path = &arguments.path;
    let verdict = &done.verdict;
    // A damaged store is still backed up in full, so damage is only a warning.
    if verdict.is_damaged() {
        answer.exit = Exit::Warnings;
    }
    let whole = step_to_pack_all(session, arguments, &done.description, &done.findings);
    // The errors may come only from files that the backup lacks. Their remedies would harm a sound node.
    let is_only_incomplete =
        verdict.has_only_lack() || (whole.is_some() && has_no_error(session, request, path));
    if is_only_incomplete {
        answer.next.push(Step::say("the store has no errors: only this backup is incomplete"));
    } else {
        answer.findings = done.all_findings();
    }
    answer.next.extend(omissions.note_files_outside(
        session,
        arguments,
        &done.description,
        whole.as_ref(),
    ));
    answer.next.extend(omissions.note_scope(session, done));
    answer.next.extend(whole);
    if verdict.sound != Some(true) && !is_only_incomplete {
        answer.next.push(Step::run(verify_command(session, path, &done.logs)));
    }
}

/// A dry run that reports only a refusal.
pub(crate) fn rehearse(session: &Session, flags: &Backup) -> Result<()> {
    let arguments = Resolved { path: flags.path.clone(), dest: flags.dest.clone(), flags };
    plan_backup(session, &arguments, &mut Omissions::default(), &mut Answer::new(Sources::None))
        .map(drop)
}

fn plan_backup(
    session: &Session,
    arguments: &Resolved<'_>,
    omissions: &mut Omissions,
    answer: &mut Answer<BackedUp>,
) -> Result<Course> {
    let Resolved { path, dest, .. } = arguments;
    let mut request = request(session, arguments)?;
    let planned = session.retry_while_locked(is_locked_backup, |lock_timeout| {
        request.options.open.lock_timeout = lock_timeout;
        let file = if is_stream(dest) { None } else { Some(dest.as_path()) };
        request.plan(&session.fs, &session.clock, path, file)
    });
    let plan = planned.map_err(|error| failure_of_stop(session, error, arguments))?;
    answer.is_plan = true;
    let whole = step_to_pack_all(session, arguments, &plan.description, &plan.findings);
    let log = if plan.provenance.files_only { None } else { Some(&plan.description) };
    if let Some(log) = log {
        answer.next.extend(omissions.note_files_outside(session, arguments, log, whole.as_ref()));
    }
    let as_planned = || Step::run(session.context(path).without_dry_run());
    answer.next.push(whole.unwrap_or_else(as_planned));
    omissions.step_to_exclude = step_to_exclude(session, arguments, log, &plan.findings);
    answer.next.extend(omissions.step_to_exclude.clone());
    answer.findings = plan.findings.clone();
    Ok(Course::Planned(Box::new(plan)))
}

/// Whether the store at `path` has no error when nothing is excluded. A running one is not read again.
fn has_no_error(session: &Session, request: &Request, path: &Path) -> bool {
    let is_clean = |opened: OpenStore| {
        NodeState::read((&opened).into(), Level::Full, None, None, &mut session.watch())
            .is_ok_and(|node| node.findings().errors() == 0)
    };
    !reads_copy(request) && session.open(path, &request.options.open).is_ok_and(is_clean)
}

/// The command that verifies `path`, or each of its several `logs`.
pub(super) fn verify_command(session: &Session, path: &Path, logs: &[PathBuf]) -> Invocation {
    let Some((first, others)) = logs.split_first() else {
        return session.context(path).on_path(Verb::Verify);
    };
    session.context(first).on_path(Verb::Verify).paths(others)
}

fn is_locked_backup(stop: &Stop) -> bool {
    match stop {
        Stop::Source(error) => error.is_locked(),
        other => matches!(other, Stop::Backup(backup::Error::Store(StoreError::Locked { .. }))),
    }
}
