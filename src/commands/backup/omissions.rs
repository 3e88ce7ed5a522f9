//! Tells the operator what a backup has omitted, and how to include or exclude it.

use std::path::{Path, PathBuf};

use crate::backup::{self, BackupResult, is_needed_by_server};
use crate::commands::backup::Resolved;
use crate::model::remedy::Remedy;
use crate::model::{Code, Finding, Findings, Severity};
use crate::store::open::app_files::is_sqlite_journal;
use crate::store::{Recognised, unused_name};
use crate::ui::opening::is_stream;
use crate::ui::quote::exclude_flag;
use crate::ui::remedy;
use crate::ui::report::output::tell;
use crate::ui::report::{archive, words};
use crate::ui::session::{Answer, Session};
use crate::ui::step::Step;
use crate::vfs::parent_of;

/// Offers `--exclude` for the paths that could not be packed, because they make every backup exit with 3.
/// It is not offered for a path that the server needs, whose warning must remain.
pub(super) fn offer_exclusion(
    session: &Session,
    arguments: &Resolved<'_>,
    log: Option<&Recognised>,
    findings: &Findings,
    answer: &mut Answer<BackupResult>,
) {
    const FLAGS_MAX: usize = 20;
    let Resolved { path, dest, .. } = arguments;
    let resolved = session.fs.canonicalize(path).unwrap_or_default();
    let left_out = findings.iter().filter(|finding| {
        finding.code == Code::STRAY_FILES && finding.severity == Severity::Warning
    });
    let below = left_out.filter_map(|finding| {
        let file = finding.file()?;
        file.strip_prefix(path).or_else(|_| file.strip_prefix(&resolved)).ok()
    });
    let is_needed = |file: &Path| {
        log.is_some_and(|log| is_needed_by_server(file, log))
            || is_sqlite_journal(session.fs.as_ref(), file)
    };
    let unneeded = below.filter(|below| !is_needed(&path.join(below)));
    let flags: Vec<String> = unneeded.take(FLAGS_MAX).map(exclude_flag).collect();
    if flags.is_empty() {
        return;
    }
    let mut context = session.context(path);
    // This run has taken the name of the archive.
    if !is_stream(dest) {
        let free = unused_name(session.fs.as_ref(), dest, "");
        context.line = context.line.replacing(&[(dest, &[&free])]);
    }
    let say = "if the server does not need what was left out, exclude it";
    let step = Step::both(say, context.rerun_with(&flags.join(" ")));
    // A nightly run is quiet, and so prints no next steps.
    if session.flags.messages.quiet {
        tell(&step.lines("next:", session.err));
    }
    answer.next.steps([step]);
}

/// Names the files of the node that lie outside the source. If the log needs one of them, a finding
/// says so too, and `whole` is its step.
pub(super) fn note_files_outside(
    session: &Session,
    arguments: &Resolved<'_>,
    description: &Recognised,
    whole: Option<&Step>,
    answer: &mut Answer<BackupResult>,
) {
    let names = files_outside(session, &arguments.path, description).unwrap_or_default();
    let names = words::escaped(&names.join(", "));
    let mut note = String::new();
    let mut step = None;
    if !names.is_empty() {
        note = format!("note: these files of the node are MISSING from the backup: {names}\n");
        let say = format!("to include {names}, back up the whole data directory");
        let command = command_to_pack_all(arguments, description);
        if whole.is_none() {
            step = command.map(|command| Step::both(say, command));
        }
    }
    // A nightly run is quiet, and would never show that its archives are incomplete.
    if session.flags.messages.quiet && !session.flags.output.is_json() {
        if let Some(next) = whole.or(step.as_ref()) {
            note.push_str(&next.lines("next:", session.err));
        }
        tell(&note);
    } else {
        answer.text.push_str(&note);
    }
    answer.next.steps(step);
}

/// Suggests a backup of the whole node, if only the purged log of an application was named.
pub(super) fn note_scope(
    session: &Session,
    arguments: &Resolved<'_>,
    done: &backup::Packed,
    answer: &mut Answer<BackupResult>,
) {
    let is_note =
        |finding: &Finding| finding.code == Code::GAP_AFTER_SNAPSHOT && finding.place.is_none();
    let has_files_beside = done.description.store == done.description.path
        && done.provenance.scope.as_ref().is_some_and(|scope| !scope.left_out.is_empty());
    if !has_files_beside || !done.findings.iter().any(is_note) {
        return;
    }
    let say = "to include the application's state, back up the whole data directory";
    let command = command_to_pack_all(arguments, &done.description);
    answer.next.steps(command.map(|command| Step::both(say, command)));
    // A nightly run is quiet, and would never show what its archives lack.
    if session.flags.messages.quiet
        && !session.flags.output.is_json()
        && let Some(scope) = archive::scope_words(&done.provenance)
    {
        tell(&format!("note: {scope}\n"));
    }
}

/// The files with the node's id, keys and state that lie outside `source`. Their names are relative to
/// the folder above the log's folder.
fn files_outside(session: &Session, source: &Path, node: &Recognised) -> Option<Vec<String>> {
    let fs = session.fs.as_ref();
    let undo = node.server()?.operation.undo?;
    let source = fs.canonicalize(source).ok()?;
    let dir = fs.canonicalize(parent_of(&node.store)).ok()?;
    let folder = Path::new(dir.file_name()?);
    let state = backup::state_beside(fs, &node.store).into_iter().map(|name| folder.join(name));
    let names = undo.carried.iter().chain(undo.keyrings).map(PathBuf::from).chain(state);
    // A link can put the log's folder or the one above it elsewhere, and the backup follows it.
    let has_folder = parent_of(&node.store).starts_with(&node.path);
    let is_outside = |name: &PathBuf| {
        let file = dir.with_file_name(name);
        let in_node = parent_of(&node.store).with_file_name(name);
        let is_packed = file.starts_with(&source)
            || (has_folder && file.starts_with(&dir))
            || (in_node.starts_with(&node.path) && fs.metadata(&in_node).is_ok());
        !is_packed && fs.metadata(&file).is_ok()
    };
    Some(names.filter(is_outside).map(|name| name.display().to_string()).collect())
}

fn command_to_pack_all(arguments: &Resolved<'_>, description: &Recognised) -> Option<String> {
    let node = description.data_dir.as_deref().unwrap_or_else(|| parent_of(&description.store));
    let command = remedy::backup_step(node).command?;
    let live = if arguments.flags.live.live { " --live" } else { "" };
    Some(format!("{command}{live}"))
}

/// The step for a backup whose `findings` say that it leaves out Raft state.
pub(super) fn step_to_pack_all(
    session: &Session,
    arguments: &Resolved<'_>,
    description: &Recognised,
    findings: &Findings,
) -> Option<Step> {
    let lack =
        findings.iter().find(|finding| matches!(finding.remedy(), Some(Remedy::BackUpAll)))?;
    let resolved = |path: &Path| session.fs.canonicalize(path).ok();
    // The finding names the log itself if raftlog does not know where the rest is.
    if lack.file().and_then(resolved) == resolved(&description.store) {
        return Some(Step::say("back up a directory that contains both the log and that state"));
    }
    let say = if arguments.flags.exclude.is_empty() {
        "back up the whole data directory"
    } else {
        "back up the whole data directory, without that --exclude"
    };
    Some(Step::both(say, command_to_pack_all(arguments, description)?))
}
