//! Tells the operator what a backup has omitted, and how to include or exclude it.

use std::path::{Path, PathBuf};

use raftlog_model::remedy::Remedy;
use raftlog_model::{Code, Finding, Findings, Severity};
use raftlog_store::open::app_files::is_sqlite_journal;
use raftlog_store::{Recognised, unused_name};
use raftlog_vfs::parent_of;

use crate::advice::archives::exclude_flag;
use crate::advice::remedy::backup_command;
use crate::advice::{Invocation, Step};
use crate::backup::{self, is_needed_by_server};
use crate::operations::backup::Resolved;
use crate::session::Session;
use crate::session::opening::is_stream;
use crate::words;

/// What a backup lacks. A nightly run is quiet, and must show this nevertheless.
#[derive(Clone, Debug, Default)]
pub struct Omissions {
    /// The files of the node that lie outside the source, relative to the node.
    pub outside: Vec<String>,
    /// The step that packs the whole node.
    pub step_to_include: Option<Step>,
    /// Whether only the purged log of an application was named, without its state.
    pub lacks_state: bool,
    /// The step that excludes the paths which could not be packed.
    pub step_to_exclude: Option<Step>,
}

/// Offers `--exclude` for the paths that could not be packed, because they make every backup exit with 3.
/// It is not offered for a path that the server needs, whose warning must remain.
pub(super) fn step_to_exclude(
    session: &Session,
    arguments: &Resolved<'_>,
    log: Option<&Recognised>,
    findings: &Findings,
) -> Option<Step> {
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
    let flags = Vec::from_iter(unneeded.take(FLAGS_MAX).map(exclude_flag));
    if flags.is_empty() {
        return None;
    }
    let mut again = session.asked.clone();
    // This run has taken the name of the archive.
    if !is_stream(dest) {
        let free = unused_name(session.fs.as_ref(), dest, "");
        again = again.replacing(&[(dest, &[&free])]);
    }
    Some(Step::both(
        "if the server does not need what was left out, exclude it",
        again.flags(flags),
    ))
}

impl Omissions {
    /// Notes the files of the node that lie outside the source, and returns the step for them. If the log
    /// needs one of them, a finding says so too, and `whole` is its step.
    pub(super) fn note_files_outside(
        &mut self,
        session: &Session,
        arguments: &Resolved<'_>,
        description: &Recognised,
        whole: Option<&Step>,
    ) -> Option<Step> {
        self.outside = files_outside(session, &arguments.path, description).unwrap_or_default();
        self.step_to_include = whole.cloned();
        if self.outside.is_empty() || whole.is_some() {
            return None;
        }
        let say = format!(
            "to include {}, back up the whole data directory",
            words::escaped(&self.outside.join(", "))
        );
        self.step_to_include = Some(Step::both(say, command_to_pack_all(session, description)));
        self.step_to_include.clone()
    }

    /// Suggests a backup of the whole node, if only the purged log of an application was named.
    pub(super) fn note_scope(&mut self, session: &Session, done: &backup::Packed) -> Option<Step> {
        let is_note =
            |finding: &Finding| finding.code == Code::GAP_AFTER_SNAPSHOT && finding.place.is_none();
        let has_files_beside = done.description.store == done.description.path
            && done.provenance.scope.as_ref().is_some_and(|scope| !scope.left_out.is_empty());
        self.lacks_state = has_files_beside && done.findings.iter().any(is_note);
        let say = "to include the application's state, back up the whole data directory";
        self.lacks_state.then(|| Step::both(say, command_to_pack_all(session, &done.description)))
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

fn command_to_pack_all(session: &Session, description: &Recognised) -> Invocation {
    let node = description.data_dir.as_deref().unwrap_or_else(|| parent_of(&description.store));
    backup_command(node, &session.locations).continued().switch_if(session.is_live, "live")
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
    Some(Step::both(say, command_to_pack_all(session, description)))
}
