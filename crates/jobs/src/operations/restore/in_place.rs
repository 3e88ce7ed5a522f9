//! `restore --in-place`: replaces the files of a stopped node with those of its backup.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::change::Losses;
use raftlog_model::remedy::Precaution;
use raftlog_model::{Finding, Severity, Verb};
use raftlog_store::unused_name;
use raftlog_vfs::Fs;

use super::Restore;
use super::old_leader::Grants;
use crate::advice::archives::restore_command;
use crate::advice::names::beside;
use crate::advice::{Invocation, Step, shell};
use crate::backup::in_place::{Error, Layout, Replacement, Unpacked, require_place_of_log};
use crate::backup::{self, RestoreOptions, Restored};
use crate::change::{Changed, Effect, Lease};
use crate::exit::Exit;
use crate::failure::{Failure, Kind, Result, for_store};
use crate::operations::backup::failure_of;
use crate::operations::restore::{Course, Outcome};
use crate::session::opening::durability_at;
use crate::session::pipe::is_piped;
use crate::session::{Answer, Session};
use crate::words;

pub(super) fn restore(
    session: &Session,
    arguments: &Restore,
    answer: &mut Answer<Outcome>,
) -> Result<()> {
    let (node, dry_run) = (&arguments.dest, arguments.dry_run);
    if session.fs.symlink_metadata(node).is_err() {
        let message = format!("{}: --in-place needs a directory that exists", words::path(node));
        let create = Step::both("to create it from the backup", plain_restore(arguments, node));
        return Err(Failure::new(Kind::NotFound, message).hints([create]));
    }
    if let Some(dir) = arguments.wal_dirs.iter().find(|it| session.fs.symlink_metadata(it).is_err())
    {
        let message = format!("{}: the directory of --wal-dir does not exist", words::path(dir));
        let say = "if its disk is mounted and was wiped, create it, and run this command again";
        let create = Step::both(say, shell("mkdir -m 700").argument(dir));
        return Err(Failure::new(Kind::NotFound, message).hints([create]));
    }
    if arguments.wal_dirs.is_empty() {
        return replace(
            &session.clone().for_nodes(&[node], &arguments.wal_dirs)?,
            arguments,
            answer,
        );
    }
    let change = |fs| {
        replace(&session.with_fs(fs).for_nodes(&[node], &arguments.wal_dirs)?, arguments, answer)
    };
    Lease::with_log_folder(&session.fs, node, dry_run, change)
        .map_err(|error| for_store(error, &session.context(node)))?
}

/// `session` shows the node with its log.
fn replace(session: &Session, arguments: &Restore, answer: &mut Answer<Outcome>) -> Result<()> {
    let (node, dry_run) = (&arguments.dest, arguments.dry_run);
    let layout = Layout::of(session.fs.as_ref(), &arguments.archive);
    let target = |found| layout.target(session.fs.as_ref(), found, node);
    let Some(mut in_place) =
        session.in_place_with(Verb::Restore, node, &target, dry_run, answer)?
    else {
        return Ok(());
    };
    let (mut done, mut fs, path) = if dry_run {
        mount(session, &arguments.archive)?
    } else {
        unpack(session, arguments, &in_place.scratch()?)?
    };
    answer.backup = Some(done.provenance.clone());
    require_place_of_log(session.fs.as_ref(), node, &done.provenance)
        .map_err(|error| failure(session, arguments, error))?;
    let rehearses = dry_run && !arguments.exact;
    let grants = Grants::of(&session.with_fs(Arc::clone(&fs)), &path, &done.manifest, rehearses);
    if let Some((_, rehearsed)) = &grants.rehearsed {
        fs = Arc::clone(rehearsed);
    }
    let unpacked = Unpacked {
        fs: &fs,
        path: &path,
        manifest: &done.manifest,
        provenance: &done.provenance,
        attributes: &done.attributes,
    };
    let allowed = arguments.allowed;
    let planned = unpacked.replace(
        (&session.fs, in_place.lease.node(), node),
        (&session.clock, &session.open_options()),
        allowed,
        &mut session.watch(),
    );
    let Replacement { change, findings, .. } =
        planned.map_err(|error| failure(session, arguments, error))?;
    done.result.target = node.display().to_string();
    let has_skipped_files = findings.total() > 0;
    done.findings = done.findings.iter().map(without_recorded_verdict).collect();
    done.findings.merge(findings);
    answer.exit = Exit::of_severity(done.findings.worst());
    let has_later_files = !change.later_files().is_empty();
    let mut durability = None;
    let course = if change.actions.is_empty() {
        let mut changed = Changed::planned(&change);
        changed.effect = Effect::AlreadyDone;
        in_place.report(changed, None, answer);
        Course::Unneeded { has_skipped_files }
    } else {
        in_place.fs = fs;
        let (changed, forgone) = in_place.execute(&change, allowed)?;
        if dry_run {
            durability = durability_at(&in_place.fs, &path);
        }
        in_place.report(changed, change.new_log_path(), answer);
        let later_files =
            if allowed.other_files { change.later_files().to_vec() } else { Vec::new() };
        Course::Replaced { forgone: Box::new(forgone), later_files }
    };
    if has_later_files && !allowed.other_files {
        let again = session.context(node).step_to_accept(allowed.and(Losses::OTHER_FILES));
        let say = "before the node starts, move the files that the backup lacks to the old files";
        // In a dry run, the restore itself is the first step.
        let position = usize::from(dry_run).min(answer.next.len());
        answer.next.insert(position, Step { say: Some(say.to_owned()), ..again });
    }
    grants.conclude(done, course, durability, answer);
    Ok(())
}

/// The result of checking an archive, and where its files can be read.
type Files = (Restored, Arc<dyn Fs>, PathBuf);

/// Verifies the archive, and writes its files into the new directory `scratch`.
fn unpack(session: &Session, arguments: &Restore, scratch: &Path) -> Result<Files> {
    let archive = arguments.archive.as_path();
    let source = if is_piped(archive) {
        backup::Source::Stream(session.open_pipe(archive)?)
    } else {
        backup::Source::File(archive.to_owned())
    };
    let options = RestoreOptions { exact: arguments.exact, ..RestoreOptions::default() };
    let done =
        backup::restore_for_change(&session.fs, source, scratch, options, &mut session.watch());
    let done = done.map_err(|error| failure_of(session, error, archive, scratch))?;
    let is_one_file = done.manifest.directories.is_empty();
    let only_file = if is_one_file { session.fs.list(scratch).ok() } else { None };
    let path = only_file.and_then(|mut files| files.pop()).unwrap_or(scratch.to_owned());
    Ok((done, Arc::clone(&session.fs), path))
}

/// As [`unpack`], but writes only a temporary file outside the node.
fn mount(session: &Session, archive: &Path) -> Result<Files> {
    let session =
        if is_piped(archive) { session.with_copy_of_pipe(archive)? } else { session.clone() };
    let (fs, scratch) = (&session.fs, session.scratch_dir());
    let target =
        unused_name(fs.as_ref(), &scratch.join(format!("raftlog-{}", std::process::id())), "");
    let failed = |error| failure_of(&session, error, archive, &target);
    let (source, options) = (
        backup::Source::File(archive.to_owned()),
        RestoreOptions { dry_run: true, ..RestoreOptions::default() },
    );
    let done =
        backup::restore(fs, source, &target, options, &mut session.watch()).map_err(failed)?;
    let mounted = backup::mount(fs, archive, &scratch, &mut session.watch()).map_err(failed)?;
    Ok((done, mounted.fs, mounted.path))
}

fn plain_restore(arguments: &Restore, dir: &Path) -> Invocation {
    restore_command(&arguments.archive, dir)
}

fn failure(session: &Session, arguments: &Restore, error: Error) -> Box<Failure> {
    let message = format!("{}: {error}; nothing was changed", words::path(&arguments.dest));
    let new = unused_name(session.fs.as_ref(), &beside(&arguments.dest), ".restored");
    let first = match error {
        Error::NeedsWalDir(wal_dir) => {
            let again =
                session.context(&arguments.dest).again().flag("wal-dir", Path::new(&wal_dir));
            let plain = plain_restore(arguments, &new);
            return Failure::new(Kind::Refused, message).hints([
                Step::both("if etcd still runs with the same --wal-dir", again),
                Step::both("for a data directory with the log inside", plain),
            ]);
        }
        Error::Store(error) => return for_store(error, &session.context(&arguments.dest)),
        Error::Incomplete(_) => "restore a backup of the whole data directory",
        Error::Foreign(_) => "restore a backup of this node",
        Error::Misfit(_) => "specify the directory that was backed up",
        _ => "restore an earlier backup",
    };
    let elsewhere = Step::both(
        "to unpack this backup into a new directory instead",
        plain_restore(arguments, &new),
    );
    Failure::new(Kind::Refused, message).hint(first).hints([elsewhere])
}

/// Of the verdicts that a backup records, only an interpretation lets a restore go ahead. It becomes a note,
/// because the restored node is judged again.
fn without_recorded_verdict(finding: &Finding) -> Finding {
    if !finding.precautions().any(|precaution| *precaution == Precaution::VerifyFirst) {
        return finding.clone();
    }
    let note = "the Raft log was inconsistent when it was backed up, although its checksums were \
                right; start the node only if `raftlog verify` accepts it";
    Finding::note(finding.code, note).as_severity(Severity::Info)
}
