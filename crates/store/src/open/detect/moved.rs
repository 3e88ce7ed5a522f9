//! Follows a log that has moved from redb to FastLog. A *placeholder* is the small file that then
//! takes the name of the redb log, and records the path of the FastLog.
//!
//! For each placeholder in a directory, the first rule that applies decides:
//!
//! 1. If an import was interrupted before it swapped the old log with the placeholder, the
//!    placeholder is ignored. If it was interrupted later, the copy that waits to be renamed counts as
//!    the recorded FastLog in the rules below (`interrupted_import`).
//! 2. If the placeholder is a copy of another node's placeholder, and both lead to the same FastLog,
//!    the node is refused.
//! 3. If the search has found the recorded FastLog, that is the log.
//! 4. If nothing is at the recorded path, and exactly one FastLog in use records that it had that name
//!    and this placeholder, the FastLog was *moved*. It is the log, but gets a warning, because it may
//!    also be an older copy of a lost log. A FastLog whose path has a word for a copy does not count.
//! 5. If the recorded FastLog exists where the search has not looked, it is the log, provided that it
//!    is below the placeholder's directory or the placeholder records where it was written.
//! 6. Otherwise detection fails. If a read in the recorded directory fails, that error is returned. If a
//!    store is at the recorded path, or access to it is denied, the operator is told to specify that path.
//!    If not, the log is *missing*.

use std::io::ErrorKind::PermissionDenied;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::missing::no_log_fault;
use super::not_found;
use super::walk::{Candidate, DirectoryContents, directory_store};
use crate::api::{Format, leftover};
use crate::io::paths::{is_same_place, resolved};
use crate::open::app_files::{app_files_at, of_other_node};
use crate::open::interrupted_import::{self, Stage};
use crate::open::procedures::find_log;
use crate::open::{OpenError, only};
use crate::servers::has_word_for_copy;
use crate::target::CHANGES_FOLDER;
use crate::target::placeholder::{Placeholder, unfinished_import};
use raftlog_model::remedy::{Precaution, Remedy};
use raftlog_model::{Finding, Severity};
use raftlog_vfs::{Fs, parent_of};

/// A FastLog, and the placeholder that identifies it as a node's log.
pub(super) struct Identified {
    fastlog: PathBuf,
    pub placeholder: PathBuf,
    /// The path that the placeholder records, if the FastLog was moved since the last start.
    moved_from: Option<PathBuf>,
}

impl Identified {
    /// The first of `all` whose FastLog is `log`.
    pub fn find<'a>(fs: &dyn Fs, all: &'a [Identified], log: &Path) -> Option<&'a Identified> {
        all.iter().find(|identified| is_same_place(fs, &identified.fastlog, log))
    }

    /// Whether the FastLog may be an older copy of a lost log.
    pub fn may_be_copy(&self) -> bool {
        self.moved_from.is_some()
    }

    /// The warning for a FastLog that is not where its placeholder leads.
    pub fn finding(&self) -> Option<Finding> {
        let old_path = self.moved_from.as_ref()?.display();
        let found = format!("this FastLog was moved or copied from {old_path}, which is missing");
        let step = "If the node has not run since this log was moved or copied, start the application \
            with the new path, which updates the placeholder";
        let fault = leftover(&self.fastlog, 0, &found).as_severity(Severity::Warning);
        Some(fault.with_remedy(find_log(step)))
    }
}

/// Finds the FastLog of each placeholder, and adds it to the candidates if the search has not.
///
/// # Errors
/// `Refused` if a FastLog belongs to another node, and [`placeholder_error`] if one is not found.
pub(super) fn follow_placeholders(
    shared: &Arc<dyn Fs>,
    contents: &mut DirectoryContents,
) -> Result<Vec<Identified>, OpenError> {
    let mut identified = Vec::new();
    for (placeholder, recorded) in &contents.placeholders {
        let fastlog = match interrupted_import::stage(shared, placeholder, recorded) {
            Some(Stage::BeforeSwap) => continue,
            Some(Stage::AfterSwap(copy)) => copy,
            None => recorded.clone(),
        };
        identified.push(follow(shared, &mut contents.candidates, placeholder, &fastlog)?);
    }
    Ok(identified)
}

/// Applies rules 2 to 6 to a `placeholder` that leads to `fastlog`.
fn follow(
    shared: &Arc<dyn Fs>,
    candidates: &mut Vec<Candidate>,
    placeholder: &Path,
    fastlog: &Path,
) -> Result<Identified, OpenError> {
    let fs = shared.as_ref();
    let record = Placeholder::at(fs, placeholder);
    if let Some(record) = &record
        && let Some(original) = record.original(fs)
    {
        return Err(of_other_node(fastlog, &original, placeholder).into());
    }

    let identified =
        Identified { fastlog: fastlog.into(), placeholder: placeholder.into(), moved_from: None };
    let is_recorded = |store: &Candidate| {
        store.format == Format::FastLog && is_same_place(fs, &store.path, fastlog)
    };
    if candidates.iter().any(is_recorded) {
        return Ok(identified);
    }

    if let Some(record) = &record
        && let Some(moved) = moved_fastlog(shared, candidates, record)
    {
        return Ok(Identified { fastlog: moved, moved_from: Some(fastlog.into()), ..identified });
    }

    // A placeholder that does not record where it was written may be a copy that rule 2 cannot
    // detect, and then leads to the FastLog of the original node.
    let records_home = record.is_some_and(|record| record.home.is_some());
    // The search skips a FastLog inside the node if a read fails there.
    let is_inside = resolved(fs, fastlog).starts_with(resolved(fs, parent_of(placeholder)));
    match directory_store(fs, fastlog) {
        Ok(Some(log)) if (records_home || is_inside) && is_recorded(&log) => {
            candidates.push(log);
            Ok(identified)
        }
        // The directory exists, so a failed read in it does not mean that the log is missing.
        Err(error) if fs.list(fastlog).is_ok() => Err(error.into()),
        _ => Err(placeholder_error(fs, placeholder, fastlog)),
    }
}

/// The new path of the FastLog of `placeholder`, if exactly one of the `candidates` fits rule 4.
fn moved_fastlog(
    shared: &Arc<dyn Fs>,
    candidates: &[Candidate],
    placeholder: &Placeholder,
) -> Option<PathBuf> {
    let node = parent_of(&placeholder.path);
    let in_use = candidates.iter().filter(|log| {
        log.format == Format::FastLog
            && log.export_number().is_none()
            && log.path != unfinished_import(&placeholder.fastlog)
            && !has_word_for_copy(node, &log.path)
    });
    let records = in_use.filter_map(|log| app_files_at(shared, &log.path, node));
    let moved = only(records.filter(|files| files.was_moved_from(shared.as_ref(), placeholder)))?;
    Some(moved.fastlog)
}

/// The error for a command that finds only the `placeholder`: where the log is, or that it is missing.
pub(super) fn placeholder_error(fs: &dyn Fs, placeholder: &Path, fastlog: &Path) -> OpenError {
    let is_missing = fs.list(fastlog).is_err_and(|error| error.kind() != PermissionDenied)
        || matches!(directory_store(fs, fastlog), Ok(None));
    if is_missing {
        return missing_fastlog_fault(fs, placeholder, fastlog).into();
    }
    let shown = fastlog.display();
    let reason =
        format!("this log has moved to the FastLog {shown}; specify the directory instead");
    let remedy = Remedy::NameDirectory(fastlog.to_owned());
    not_found(placeholder, &reason, vec![shown.to_string()]).with_remedy(remedy)
}

fn missing_fastlog_fault(fs: &dyn Fs, placeholder: &Path, fastlog: &Path) -> Finding {
    let unfinished = unfinished_import(fastlog);
    let remedy = match fs.metadata(&unfinished) {
        Ok(_) => Remedy::KeepImport(unfinished),
        Err(_) => Remedy::KeepAndRejoin { survivor: None },
    };
    let mut found =
        format!("the log is missing: {} records that it has moved here", placeholder.display());
    let mut mistake = "put the old redb file back: it is missing every later entry and vote";
    // A trial copy of a node shares the files behind its links with the original. So converting the
    // copy also replaces the log of the original with a placeholder.
    let old_files = resolved(fs, placeholder).with_file_name(CHANGES_FOLDER);
    if fs.read_link(placeholder).is_ok() && fs.list(&old_files).is_ok() {
        mistake = "put the old redb file back if this node has run on FastLog: it is then missing \
            every later entry and vote. If only the trial copy has, copy that file over the placeholder";
        found += &format!(
            "; if only a trial copy was converted through this link, and this node has never run on \
             FastLog, its current log is among the old files in {}",
            old_files.display()
        );
    }
    no_log_fault(fastlog, found)
        .with_precaution(Precaution::Mount(". If it is on a separate disk"))
        .with_precaution(Precaution::IfMoved)
        .with_precaution(Precaution::Refrain(mistake))
        .with_remedy(remedy)
}
