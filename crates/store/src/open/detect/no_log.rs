//! The error for a directory without a log. The first rule that applies decides:
//!
//! 1. If there are renamed etcd segments, the error lists the names that they need.
//! 2. If a file is a log in a format that raftlog does not read, that log is unsupported.
//! 3. If an empty file is at a server's place, or `directory` has found where the log is missing,
//!    the node is damaged (`missing`). The exception is etcd's `member/wal`, which gets rule 4 unless
//!    it is compressed or still open.
//! 4. Otherwise no log is found, and the error lists what the directory holds.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::choose::Chosen;
use super::compressed::unpacking;
use super::missing::missing_log_fault;
use super::procedures::rename_segments;
use super::walk::DirectoryContents;
use super::{is_named_like_log, not_found};
use crate::api::{Format, StoreError};
use crate::formats::etcd_wal::{DERIVED_NAMES_MAX, needed_names};
use crate::open::OpenError;
use crate::servers::questions::Observation;
use crate::servers::{self, Owner};
use raftlog_model::remedy::Remedy;
use raftlog_vfs::Fs;

/// The message for renamed etcd segments.
const RENAMED: &str =
    "these are renamed etcd WAL segments; rename each to the name after its arrow";
/// The message for renamed etcd segments when raftlog cannot reconstruct their original names.
const NAMES_LOST: &str = "these are etcd WAL segments whose original names are lost";

/// `missing_at` is the path where the log should have been.
pub(super) fn no_log_error(
    shared: &Arc<dyn Fs>,
    dir: &Path,
    contents: &DirectoryContents,
    missing_at: Option<PathBuf>,
    chosen: &Chosen,
) -> OpenError {
    let fs = shared.as_ref();
    if !contents.renamed_segments.is_empty() {
        return renamed_segments_error(fs, dir, &contents.renamed_segments);
    }
    for file in &contents.other_files {
        if let Some((_, claim)) = Owner::of(Observation::UnreadLog(fs, &file.path)) {
            let what = format!("a log of {}; raftlog does not read this format", claim.evidence);
            let next_step = "raftlog found no sign of damage: leave the log as it is".to_owned();
            return StoreError::Unsupported { path: file.path.clone(), what, next_step }.into();
        }
    }

    let empty_log = contents.other_files.iter().find(|file| {
        let is_in_place = servers::data_dir(Format::BoltDb, &file.path).is_some();
        file.size_bytes == 0 && is_named_like_log(&file.path) && is_in_place
    });
    // If etcd's log is missing, a list of the other files is more useful than the usual fault.
    let missing_log = missing_at.as_ref().filter(|place| {
        !place.ends_with("member/wal")
            || unpacking(fs, place).is_some()
            || fs.deleted_file(place).is_some()
    });
    if let Some(log) = empty_log.map(|file| &file.path).or(missing_log) {
        return missing_log_fault(shared, log).into();
    }

    let mut seen = Vec::new();
    for (names, doubt) in servers::all().filter_map(|server| server.log.may_be_lost) {
        if names.iter().all(|name| fs.metadata(&dir.join(name)).is_ok()) {
            seen.push(doubt.to_owned());
        }
    }
    seen.extend_from_slice(&contents.seen);
    for (file, kind) in &chosen.unrelated {
        seen.push(format!("{}: {}", file.path.display(), kind.describe()));
    }
    not_found(dir, "no Raft log in this directory", seen)
}

/// The error for renamed etcd WAL segments. It lists the name that each segment should have.
fn renamed_segments_error(fs: &dyn Fs, dir: &Path, segments: &[PathBuf]) -> OpenError {
    let names = match needed_names(fs, segments) {
        Ok(Some(names)) => names,
        Ok(None) => {
            let line = format!(
                "{} segments, but raftlog can recover the names of at most {DERIVED_NAMES_MAX}",
                segments.len()
            );
            return not_found(dir, NAMES_LOST, vec![line]).with_remedy(Remedy::FindNames);
        }
        Err(error) => return error.into(),
    };
    let mut lines = Vec::new();
    let mut previous = "";
    let mut has_duplicate = false;
    for (path, name) in &names {
        // If two files need the same name, only one may be renamed: renaming the second file would
        // overwrite the first.
        if name == previous {
            has_duplicate = true;
            lines
                .push(format!("{}: another copy of {name}; keep only one of them", path.display()));
        } else {
            lines.push(format!("{} -> {name}", path.display()));
        }
        previous = name;
    }
    let remedy = if has_duplicate { Remedy::RenameSegments } else { rename_segments(&names) };
    not_found(dir, RENAMED, lines).with_remedy(remedy)
}
