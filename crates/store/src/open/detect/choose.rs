//! Chooses the log that a server would open. If a path could not be read and no log is at its server's
//! place, the choice fails with that error. Otherwise the other candidates are set aside in this order:
//!
//! 1. A file that only has the term and the vote of another candidate (`stable_file`).
//! 2. A redb database without a log (`redb_files`).
//! 3. If a log is at its server's place: the other logs in that server's data directory.
//! 4. If a log has a usual name: the logs that do not.
//! 5. If all other logs are named like copies of one log: those copies.
//!
//! Then the redb files that are groups of one node are combined (`redb_files`), and rule 5 is applied
//! again. If several logs remain, the operator must choose.

use std::mem;
use std::path::Path;

use super::neighbours::describe_when_opened;
use super::redb_files::{SortedFiles, Unrelated, common_pattern, sort_files, take_databases};
use super::stable_file;
use super::walk::{Candidate, DirectoryContents, OtherFile};
use crate::api::{Choice, RedbSchema, StoreError};
use crate::node_files::is_copy_of;
use crate::open::OpenError;
use raftlog_model::remedy::Remedy;
use raftlog_vfs::Fs;

/// The log chosen from a directory, and the candidates that were rejected.
pub(super) struct Chosen {
    /// The log; `None` if the directory has none.
    pub log: Option<Candidate>,
    /// Logs that no server opens, such as copies.
    pub other_logs: Vec<Candidate>,
    /// Files that do not belong to a log, and what each is.
    pub unrelated: Vec<(Candidate, Unrelated)>,
}

/// Takes the candidates out of `contents` and chooses one. Returns an error if several logs remain.
pub(super) fn choose_log(
    fs: &dyn Fs,
    dir: &Path,
    contents: &mut DirectoryContents,
    schema: &RedbSchema,
) -> Result<Chosen, OpenError> {
    let mut logs = mem::take(&mut contents.candidates);
    let in_place = Vec::from_iter(logs.iter().filter(|log| log.is_at_servers_place()).cloned());
    // If no log is at its server's place, a file or directory that could not be read may be the real
    // log, so return the error from reading it.
    if in_place.is_empty()
        && let Some((_, error)) = contents.unreadable_path.take()
    {
        return Err(error.into());
    }

    for log in logs.clone() {
        if let Some(stable) = stable_file(fs, log.format, &log.path)? {
            logs.retain(|other| other.path != stable);
        }
    }
    let mut databases = take_databases(fs, &mut logs, schema)?;
    let unused =
        Vec::from_iter(logs.extract_if(.., |other| {
            in_place.iter().any(|log| log.has_unused_copy_in_data_dir(other))
        }));
    let mut rejected = Vec::new();
    if logs.iter().any(Candidate::has_usual_name) {
        rejected.extend(logs.extract_if(.., |log| !log.has_usual_name()));
    }
    rejected.extend(unused);
    rejected.extend(take_copies(&mut logs));

    let SortedFiles { stores: mut logs, mut unrelated } =
        sort_files(fs, logs, &contents.other_files, schema)?;
    // Numbered databases may have hidden the original until now.
    rejected.extend(take_copies(&mut logs));

    let mut other_logs = Vec::new();
    for store in rejected {
        if store.is_database(fs, schema)? {
            databases.push(store);
        } else {
            other_logs.push(store);
        }
    }
    unrelated.extend(Unrelated::Database.label(databases));
    if logs.len() > 1 {
        return Err(ambiguous_error(fs, dir, &logs, &contents.other_files, schema)?);
    }
    Ok(Chosen { log: logs.pop(), other_logs, unrelated })
}

/// Leaves only the original in `logs`, if the names suggest that all others are copies of it. Returns
/// the copies.
fn take_copies(logs: &mut Vec<Candidate>) -> Vec<Candidate> {
    for (position, log) in logs.iter().enumerate() {
        let mut all = logs.iter().enumerate();
        if all.all(|(at, other)| at == position || is_copy_of(&log.path, &other.path)) {
            let original = logs.swap_remove(position);
            return mem::replace(logs, vec![original]);
        }
    }
    Vec::new()
}

/// The error for several `logs`, with instructions for choosing one.
///
/// # Errors
/// When a file cannot be read.
fn ambiguous_error(
    fs: &dyn Fs,
    dir: &Path,
    logs: &[Candidate],
    other_files: &[OtherFile],
    schema: &RedbSchema,
) -> Result<OpenError, StoreError> {
    // Two logs in one directory belong to the same node only if their formats differ. Otherwise they
    // belong to two servers.
    let is_same_node = logs.iter().all(Candidate::has_usual_name)
        && logs.array_windows().all(|[log, next]| log.path.parent() == next.path.parent())
        && logs.array_windows().any(|[log, next]| log.format != next.format);
    let mut by = Choice::Path;
    let what = if is_same_node {
        "this data directory contains two logs; specify the one you want"
    } else if let Some(pattern) = common_pattern(fs, logs, other_files, schema)? {
        by = Choice::Files(pattern);
        "there is more than one Raft log here; specify the one you want, or use \
         --redb-file-pattern if each file is a group"
    } else {
        "there is more than one Raft log here; specify the one you want"
    };
    let mut candidates = Vec::new();
    for log in logs {
        let place = log.path.display();
        candidates.push(if is_same_node {
            format!("{place} ({}): {}", log.format, describe_when_opened(fs, log))
        } else {
            format!("{place} ({})", log.format)
        });
    }
    let error = StoreError::Ambiguous { path: dir.into(), what: what.into(), candidates, by };
    let paths = logs.iter().map(|log| log.path.clone()).collect();
    Ok(OpenError::from(error).with_remedy(Remedy::NameOne(paths)))
}
