//! Ignores the folders that are copies of an application's node.
//!
//! A folder is such a copy if it repeats the path of a redb log, a FastLog or a placeholder of the
//! node, and either its name marks a copy or its log proves to be one. Other formats do not make
//! a folder a copy, because a server's log is known by its place. Inside a copy, stores of every format are
//! ignored.

use std::path::Path;
use std::sync::Arc;

use super::walk::{Candidate, DirectoryContents};
use crate::api::{Format, RedbSchema, leftover};
use crate::journal::resolved;
use crate::node_files::copy_folders;
use crate::open::app_files::is_proven_copy;
use raftlog_model::{Finding, Severity};
use raftlog_vfs::Fs;

/// Removes the copy folders from `contents`, so that nothing in them decides about the node. Returns a
/// finding for each folder.
pub(super) fn take_copy_folders(
    shared: &Arc<dyn Fs>,
    contents: &mut DirectoryContents,
    schema: &RedbSchema,
) -> Vec<Finding> {
    let fs = shared.as_ref();
    let is_log = |store: &Candidate| !store.is_database(fs, schema).unwrap_or(false);
    let stores = &contents.candidates;
    let of_applications =
        stores.iter().filter(|store| matches!(store.format, Format::Redb | Format::FastLog));
    let mut paths = Vec::from_iter(of_applications.map(|store| store.path.as_path()));
    paths.extend(contents.placeholders.iter().map(|(path, _)| path.as_path()));
    // The log and the state machine may have the same name in different folders.
    let has_log = |path: &Path| stores.iter().find(|store| store.path == path).is_none_or(is_log);
    let folders = copy_folders(&paths, |original, copy, is_marked| {
        has_log(original)
            && has_log(copy)
            && (is_marked || is_proven_copy(shared, original, copy, schema))
    });

    let copies = contents.remove_below(fs, |path| folders.iter().any(|dir| path.starts_with(dir)));

    let mut faults = Vec::new();
    for folder in &folders {
        // A copy from before or after a conversion is expected. But a log with the same name as a
        // store of the node might be a shard after all.
        let may_be_shard = copies.iter().any(|copy| {
            let name = copy.path.file_name();
            copy.path.starts_with(folder)
                && is_log(copy)
                && contents.candidates.iter().any(|own| own.path.file_name() == name)
        });
        let severity = if may_be_shard { Severity::Warning } else { Severity::Info };
        let explanation =
            "this folder repeats the layout of the node, so it counts as a copy and is not checked";
        faults.push(leftover(folder, 0, explanation).as_severity(severity));
    }
    faults
}

impl DirectoryContents {
    /// Forgets what was found in the copy folders, and returns the stores among it.
    fn remove_below(&mut self, fs: &dyn Fs, is_in_copy: impl Fn(&Path) -> bool) -> Vec<Candidate> {
        self.placeholders.retain(|(path, _)| !is_in_copy(path));
        // A FastLog belongs to the node wherever it lies, if the node's placeholder leads to it.
        let is_copy = |path: &Path| {
            is_in_copy(path)
                && self.placeholders.iter().all(|(_, log)| resolved(fs, log) != resolved(fs, path))
        };
        self.changed_dirs.retain(|path| !is_copy(path));
        self.expected_logs.retain(|log| !is_copy(&log.path));
        self.broken_links.retain(|path| !is_copy(path));
        self.other_files.retain(|file| !is_copy(&file.path));
        self.unreadable_path.take_if(|(path, _)| is_copy(path));
        self.candidates.extract_if(.., |store| is_copy(&store.path)).collect()
    }
}
