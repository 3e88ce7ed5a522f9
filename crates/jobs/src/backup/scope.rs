//! Says what a backup has of an application's node. raftlog cannot tell which files the application needs,
//! so it names those that are left out, and does not judge them.

use std::path::{Path, PathBuf};

use raftlog_model::{Code, Finding, Severity};
use raftlog_store::fastlog::ANCHOR_FILE;
use raftlog_store::journal::resolved;
use raftlog_store::node_files::may_hold_state;
use raftlog_store::servers::may_be_application;
use raftlog_store::{Format, OpenStore, Owner, Store};
use raftlog_vfs::{FileKind, Fs, parent_of};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::backup::file_list::FileList;
use crate::backup::manifest::{DATA_NAME, Manifest};
use crate::backup::state::has_removed_entries;
use crate::backup::uncovered::{Surroundings, needs_state_beside};
use crate::backup::{begins_as_backup, is_named_as_tar};

/// A log may lie in a directory with any number of other files.
const NAMED_MAX: usize = 20;

/// What a backup has of an application's node.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(default)]
#[non_exhaustive]
pub struct Scope {
    /// Whether it has nothing but the log, apart from configuration files and text logs.
    pub log_only: bool,
    /// The first 20 files and directories that were beside the log or were excluded, and that it lacks.
    pub left_out: Vec<String>,
    /// The number of all such paths; null if the archive does not record them.
    pub left_out_count: Option<u64>,
    /// Whether it has a state machine that raftlog has checked.
    pub state_checked: bool,
}

impl Scope {
    /// For a backup of `source` with this `log`, which packs the files in `list`, and omits the `excluded`
    /// paths. Those files are below `root`, and `fs` shows them all. `None` for a server.
    pub(super) fn of(
        fs: &dyn Fs,
        source: &Path,
        root: &Path,
        log: &OpenStore,
        list: &FileList,
        excluded: Vec<PathBuf>,
    ) -> Option<Scope> {
        let found = &log.description;
        if !found.is_of_application() {
            return None;
        }
        let real_log = resolved(fs, &found.store);
        let mut top = source;
        let mut left_out = excluded;
        let mut is_listed = true;
        // With a redb file for each group, the directory of the log is the node.
        let is_whole_node = found.format == Format::Redb && !list.directories.is_empty();
        if found.store == source && !is_whole_node {
            top =
                parent_of(if found.store.file_name().is_some() { &found.store } else { &real_log });
            match fs.list(top) {
                Ok(beside) => left_out.extend(beside),
                Err(_) => is_listed = false,
            }
        }
        left_out.retain(|path| is_application_data(fs, path) && resolved(fs, path) != real_log);
        let has_log = found.store.starts_with(source);
        if !has_log {
            left_out.insert(0, found.store.clone());
        }
        let surroundings = Surroundings::of(fs, log.into());
        let has_other_files =
            list.files.iter().any(|file| surroundings.could_be_state(root, &file.path));
        // The log's own file may be all that the node has.
        let has_rows = log.store.other_contents().iter().any(|(_, rows)| *rows > 0);
        let has_all_tables = has_rows && left_out.is_empty();
        let name = |path: &PathBuf| path.strip_prefix(top).unwrap_or(path).display().to_string();
        Some(Scope {
            log_only: has_log && !has_other_files && !has_all_tables,
            left_out: left_out.iter().take(NAMED_MAX).map(name).collect(),
            left_out_count: is_listed.then_some(left_out.len() as u64),
            state_checked: false,
        })
    }

    /// For a manifest that records no scope, as in releases up to 0.6.0.
    pub(super) fn inferred(manifest: &Manifest) -> Option<Scope> {
        let format = Format::ALL.into_iter().find(|format| format.as_str() == manifest.format)?;
        let server = manifest.layout.as_ref().and_then(|layout| Owner::with_id(&layout.product));
        let log_only = manifest.is_of_bare_log();
        may_be_application(format, server).then(|| Scope { log_only, ..Scope::default() })
    }

    /// The finding for a `log` from which the application cannot rebuild what was left out. It is a warning if
    /// the backup has nothing that could be the state. Otherwise it is a note.
    pub(super) fn finding_about_state(&self, log: &dyn Store) -> Option<Finding> {
        if self.log_only && needs_state_beside(log) {
            let what = if self.left_out.is_empty() {
                "has nothing that could be the application's state"
            } else {
                "leaves out the files beside it"
            };
            let found = format!(
                "the log is purged of its oldest entries, and this backup {what}, so the node cannot \
                 start from this backup. It needs a backup of a directory that has the state too. Add --alone only \
                 if the state is backed up separately"
            );
            return Some(
                Finding::note(Code::GAP_AFTER_SNAPSHOT, found).as_severity(Severity::Warning),
            );
        }
        let found = if has_removed_entries(log) {
            "the log is purged of its oldest entries, so the node also needs the application's state, \
             which this backup may lack"
        } else {
            "the log has no entries; if the application has state elsewhere, back that up too"
        };
        let note = Finding::note(Code::GAP_AFTER_SNAPSHOT, found).as_severity(Severity::Info);
        (self.log_only || !self.left_out.is_empty()).then_some(note)
    }
}

impl Manifest {
    /// Whether the source was a log file or a FastLog, and not a directory around the log.
    #[doc(hidden)]
    pub fn is_of_bare_log(&self) -> bool {
        let anchor = format!("{DATA_NAME}/{ANCHOR_FILE}");
        self.directories.is_empty() || self.files.iter().any(|file| file.path == anchor)
    }
}

/// Whether `path` may hold state of the application. Operators also keep their backups beside the log.
pub(crate) fn is_application_data(fs: &dyn Fs, path: &Path) -> bool {
    let is_file = fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File);
    let is_backup = is_file && is_named_as_tar(path) && begins_as_backup(fs, path);
    !is_backup && may_hold_state(fs, path)
}
