//! The commands `backup`, which packs a store into an archive, and `restore`, which unpacks one.

use std::io::{self, IsTerminal};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use crate::backup::{
    self, BackupOptions, BackupResult, Compression, Destination, RestoreOptions, RestoreResult,
    Verdict, path_of_candidate,
};
use crate::cli::advice;
use crate::cli::arguments::{Backup, Restore};
use crate::cli::destination::refuse_false_promise;
use crate::cli::failure::{Failure, Kind, Result};
use crate::cli::flags::TargetArgs;
use crate::cli::opening::{archive_source, is_locked, is_stream, source_at, source_of};
use crate::cli::pipe::is_piped;
use crate::cli::quote::quoted_path;
use crate::cli::session::{Answer, Session, chown_command, exit_for_severity};
use crate::event::Observer;
use crate::model::Findings;
use crate::report::output::{Watched, tell};
use crate::report::{Exit, SourceFile, Sources, archive};
use crate::store::detect::detect;
use crate::store::{Description, Detected, Level, OpenOptions, Opened, StoreError};
use crate::verify;
use crate::vfs::Clock;

pub fn backup(session: &Session, arguments: &Backup) -> Result<Exit> {
    if is_stream(&arguments.dest) && session.flags.output.is_json() {
        let message = "the archive goes to standard output, so JSON cannot go there too";
        let hint = "leave out --json; the SHA-256 is printed on standard error";
        return Err(Failure::new(Kind::Usage, message).hint(hint));
    }
    session.run("backup", |answer| {
        answer.sources = Sources::One(source_at(&arguments.path));
        refuse_false_promise(session.fs.as_ref(), &arguments.path, &arguments.dest)?;
        let (result, description, findings) = match arguments.target_args.dry_run {
            true => plan_backup(session, arguments, answer)?,
            false => make_backup(session, arguments, answer)?,
        };
        let source = source_of(&description);
        session.print_evidence(&source);
        answer.sources = Sources::One(source);
        let is_strict = false;
        answer.exit = exit_for_severity(findings.worst(), is_strict).more_serious(answer.exit);
        answer.result = Some(result);
        answer.findings = findings;
        let is_silent = session.flags.messages.quiet && answer.exit == Exit::Ok && !answer.is_plan;
        if is_stream(&arguments.dest) && !is_silent {
            // The archive goes to standard output, so print the text on standard error.
            tell(&std::mem::take(&mut answer.text));
        }
        Ok(())
    })
}

fn backup_options(session: &Session, arguments: &Backup) -> Result<BackupOptions> {
    let created_unix_s = match std::env::var("SOURCE_DATE_EPOCH") {
        Err(_) => session.clock.wall().as_secs(),
        Ok(text) => text.parse().map_err(|_| {
            let message =
                format!("SOURCE_DATE_EPOCH is {text:?}, which is not a number of seconds");
            Failure::new(Kind::Usage, message).hint("unset SOURCE_DATE_EPOCH")
        })?,
    };
    Ok(BackupOptions {
        open: OpenOptions { alone: arguments.alone, ..session.open_options() },
        compression: Compression::new(arguments.compression).unwrap_or_default(),
        created_unix_s,
        replace_partial: arguments.target_args.yes,
    })
}

/// The result of `backup` or of its dry run, the description of the store, and the findings. The
/// findings name the links, sockets and devices that were found, because these are not packed.
type Packed = (BackupResult, Description, Findings);

fn make_backup(
    session: &Session,
    arguments: &Backup,
    answer: &mut Answer<BackupResult>,
) -> Result<Packed> {
    let (path, dest) = (&arguments.path, &arguments.dest);
    if is_stream(dest) && io::stdout().is_terminal() {
        let failure = Failure::new(Kind::Refused, "an archive cannot be written to a terminal");
        let hint = format!("raftlog backup {} - > NEW.tar.gz", quoted_path(path));
        return Err(failure.hint(hint));
    }
    let mut options = backup_options(session, arguments)?;
    if let Ok(Detected::Store(found)) = detect(&session.fs, path, &options.open) {
        let prints_stream = false;
        session.warn_of_lock(&found, prints_stream);
    }
    let mut pack = |replace_partial| {
        options.replace_partial = replace_partial;
        session.retry_while_locked(is_locked_backup, |lock_timeout| {
            options.open.lock_timeout = lock_timeout;
            let mut stdout = Watched(io::stdout().lock());
            let destination = match is_stream(dest) {
                true => Destination::Stream(&mut stdout),
                false => Destination::File(dest.clone()),
            };
            let (fs, clock, watch) = (&session.fs, &session.clock, &mut session.watch());
            backup::backup(fs, clock, path, destination, &options, &mut verify_for_manifest, watch)
        })
    };
    let mut done = pack(arguments.target_args.yes);
    if let Err(backup::Error::Store(error)) = &done
        && session.may_replace(error, dest)
    {
        done = pack(true);
    }
    let done = done.map_err(|error| failure_of(session, error, path, dest))?;
    let verdict = &done.verdict;
    // A damaged store is still backed up in full, so damage is only a warning.
    if verdict.is_damaged() {
        answer.exit = Exit::Warnings;
    }
    answer.text = archive::backup_text(&path.to_string_lossy(), &done, &done.findings, session.out);
    if !is_stream(dest) {
        answer.next.push(format!("raftlog verify {}", quoted_path(dest)));
    }
    Ok((done.result, done.description, done.findings))
}

fn plan_backup(
    session: &Session,
    arguments: &Backup,
    answer: &mut Answer<BackupResult>,
) -> Result<Packed> {
    let (path, dest) = (&arguments.path, &arguments.dest);
    let mut options = backup_options(session, arguments)?;
    let planned = session.retry_while_locked(is_locked_backup, |lock_timeout| {
        options.open.lock_timeout = lock_timeout;
        let file = (!is_stream(dest)).then_some(dest.as_path());
        backup::plan(&session.fs, &session.clock, path, file, &options)
    });
    let plan = planned.map_err(|error| failure_of(session, error, path, dest))?;
    answer.text = archive::plan_text(&path.to_string_lossy(), &plan, session.out);
    answer.is_plan = true;
    answer.next.push(session.context(path).without_dry_run());
    Ok((plan.result, plan.description, plan.findings))
}

fn is_locked_backup(error: &backup::Error) -> bool {
    matches!(error, backup::Error::Store(error) if is_locked(error))
}

/// Verifies the store, because the archive's manifest records whether it was sound.
fn verify_for_manifest(opened: &Opened, observer: &mut dyn Observer) -> ControlFlow<(), Verdict> {
    ControlFlow::Continue(match verify::verify(opened.into(), &Default::default(), observer) {
        Ok(outcome) => Verdict::of(Level::Full, &outcome.findings),
        Err(verify::Error::Cancelled) => return ControlFlow::Break(()),
        Err(error) => Verdict::not_judged(&error.to_string()),
    })
}

/// Converts an error of `backup` or `restore` to a [`Failure`] with hints for the operator. The
/// hints refer to the source, unless the error concerns the target.
fn failure_of(
    session: &Session,
    error: backup::Error,
    source: &Path,
    target: &Path,
) -> Box<Failure> {
    let concerns_target = |error: &StoreError| match error {
        StoreError::Refused { path, .. } | StoreError::NotFound { path, .. } => {
            path == target || advice::is_unfinished(error, target)
        }
        _ => false,
    };
    match error {
        backup::Error::Store(error) if concerns_target(&error) => {
            advice::for_target(error, session, target)
        }
        backup::Error::Io(error) if error.source.kind() == io::ErrorKind::BrokenPipe => {
            let message = "the receiving program exited before it had read the whole archive, \
                           so there is no backup";
            Failure::new(Kind::Io, message)
                .cause(&error.source)
                .hint("find out why that program exited, or write a file first:")
                .hint(format!("raftlog backup {} NEW.tar.gz", quoted_path(source)))
        }
        error => advice::for_backup(error, &session.context(source)),
    }
}

pub fn restore(session: &Session, arguments: &Restore) -> Result<Exit> {
    session.run("restore", |answer| restore_archive(session, arguments, answer))
}

fn restore_archive(
    session: &Session,
    arguments: &Restore,
    answer: &mut Answer<RestoreResult>,
) -> Result<()> {
    let (path, dest) = (&arguments.archive, &arguments.dest);
    let TargetArgs { dry_run, yes } = arguments.target_args;
    let mut source = archive_source(path, Vec::new());
    answer.sources = Sources::One(source.clone());
    if is_stream(path) && io::stdin().is_terminal() {
        let failure = Failure::new(Kind::Refused, "an archive cannot be read from a terminal");
        let hint = format!("raftlog restore - {} < archive.tar.gz", quoted_path(dest));
        return Err(failure.hint(hint));
    }
    let restore = |archive, replace_partial| {
        let options = RestoreOptions { dry_run, replace_partial };
        backup::restore(&session.fs, archive, dest, options, &mut session.watch())
    };
    let file = || backup::Source::File(path.clone());
    let mut done = match is_piped(path) {
        true => restore(backup::Source::Stream(session.open_pipe(path)?), yes),
        false => restore(file(), yes),
    };
    // If the operator agrees to replace an unfinished target, try again. There is no retry for a
    // pipe, which can be read only once.
    if let (Err(backup::Error::Store(error)), false) = (&done, is_piped(path) || dry_run)
        && session.may_replace(error, dest)
    {
        done = restore(file(), true);
    }
    let restored = done.map_err(|error| failure_of(session, error, path, dest))?;
    let name = path.to_string_lossy();
    if let Ok(found) = session.fs.metadata(path) {
        source.files = vec![SourceFile { path: name.to_string(), size_bytes: found.size_bytes }];
        answer.sources = Sources::One(source);
    }
    answer.text = archive::restore_text(&name, &restored, session.out);
    answer.is_plan = dry_run;
    let is_strict = false;
    answer.exit = exit_for_severity(restored.findings.worst(), is_strict);
    answer.chown = restored.owner.map(|owner| chown_command(owner, dest));
    match dry_run {
        true => answer.next.push(session.context(path).without_dry_run()),
        false if restored.manifest.verdict.sound == Some(false) => {
            answer.next.push(format!("raftlog verify {}", quoted_path(dest)));
        }
        false => answer.next.extend(inspect_commands(session, dest)),
    }
    answer.result = Some(restored.result);
    answer.findings = restored.findings;
    Ok(())
}

/// The commands that show what was restored to `dest`. There is one command per log.
fn inspect_commands(session: &Session, dest: &Path) -> Vec<String> {
    const LOGS_MAX: usize = 20;
    let mut logs: Vec<PathBuf> = match detect(&session.fs, dest, &session.open_options()) {
        Err(StoreError::Ambiguous { candidates, .. }) => {
            let paths =
                candidates.iter().filter_map(|line| path_of_candidate(session.fs.as_ref(), line));
            paths.take(LOGS_MAX).collect()
        }
        _ => Vec::new(),
    };
    if logs.is_empty() {
        logs.push(dest.to_owned());
    }
    logs.iter().map(|log| format!("raftlog inspect {}", quoted_path(log))).collect()
}
