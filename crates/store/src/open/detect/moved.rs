//! Follows a log that has moved from redb to FastLog. The old name then belongs to a placeholder. If
//! the program imported the log itself, the old file is beside it as `NAME.imported`. A FastLog
//! that the program has left again is `NAME.exported`.

use std::io::ErrorKind::PermissionDenied;
use std::path::{Path, PathBuf};

use crate::api::{Format, leftover};
use crate::io::shell::with_suffix;
use crate::open::OpenError;
use crate::open::detect::missing::no_log_fault;
use crate::open::detect::not_found;
use crate::open::detect::redb_files::is_copy_beside;
use crate::open::detect::walk::{Candidate, directory_store};
use raftlog_model::Finding;
use raftlog_model::remedy::{Precaution, Remedy};
use raftlog_vfs::Fs;

/// The logs that another has replaced.
#[derive(Default)]
pub(super) struct OldLogs {
    /// The files that an import keeps. They are part of a sound data directory.
    pub(super) imported: Vec<Candidate>,
    /// The FastLogs that an export keeps, oldest first.
    pub(super) exported: Vec<Candidate>,
    /// Other logs that are named after a placeholder.
    pub(super) copies: Vec<Candidate>,
}

/// Takes the replaced logs out of `candidates`. Each of `placeholders` is a path and its FastLog.
///
/// # Errors
/// That of [`error`], if the FastLog of a placeholder is not among the candidates.
pub(super) fn take_old_logs(
    fs: &dyn Fs,
    candidates: &mut Vec<Candidate>,
    placeholders: &[(PathBuf, PathBuf)],
) -> Result<OldLogs, OpenError> {
    let mut old = OldLogs::default();
    let is_fastlog = |one: &&Candidate| one.format == Format::FastLog;
    let real = |path: &Path| fs.canonicalize(path).ok();
    let fastlogs: Vec<PathBuf> =
        candidates.iter().filter(is_fastlog).filter_map(|one| real(&one.path)).collect();
    if !fastlogs.is_empty() {
        old.imported.extend(candidates.extract_if(.., |one| is_imported(one)));
    }
    old.exported.extend(candidates.extract_if(.., |one| export_number(one).is_some()));
    old.exported.sort_by_key(export_number);
    for (placeholder, fastlog) in placeholders {
        let Some(own) = real(fastlog).filter(|own| fastlogs.contains(own)) else {
            return Err(error(fs, placeholder, fastlog));
        };
        old.copies.extend(candidates.extract_if(.., |one| {
            is_copy_beside(placeholder, &one.path, &['.']) && real(&one.path).as_ref() != Some(&own)
        }));
    }
    Ok(old)
}

/// Whether this is a redb file named `NAME.imported`, `NAME.imported.2` and so on.
pub(super) fn is_imported(log: &Candidate) -> bool {
    let name = log.path.file_name().unwrap_or_default().to_string_lossy();
    log.format == Format::Redb && name.contains(".imported")
}

/// 1 for a FastLog named `NAME.exported`, 2 for `NAME.exported.2` and so on.
pub(super) fn export_number(log: &Candidate) -> Option<u64> {
    let name = log.path.file_name().filter(|_| log.format == Format::FastLog)?.to_string_lossy();
    match name.rsplit_once(".exported")?.1 {
        "" => Some(1),
        rest => rest.strip_prefix('.')?.parse().ok(),
    }
}

/// The warning for a command that reads `log`, if an export has retired that.
pub(super) fn retired_fault(log: &Candidate) -> Option<Finding> {
    let explanation = "this log is retired.\nIts program has exported it to another store, which has \
                       all later entries and votes";
    export_number(log).map(|_| leftover(&log.path, 0, explanation))
}

/// The error for a command that finds only the `placeholder`: where the log is, or that it is lost.
pub(super) fn error(fs: &dyn Fs, placeholder: &Path, fastlog: &Path) -> OpenError {
    let shown = fastlog.display();
    let is_missing = fs.list(fastlog).is_err_and(|error| error.kind() != PermissionDenied);
    if !is_missing && !matches!(directory_store(fs, fastlog), Ok(None)) {
        let reason =
            format!("this log has moved to the FastLog {shown}; name the directory instead");
        let remedy = Remedy::NameDirectory(fastlog.to_owned());
        return not_found(placeholder, &reason, vec![shown.to_string()]).with_remedy(remedy);
    }
    let unfinished = with_suffix(fastlog, ".importing");
    let remedy = match fs.metadata(&unfinished) {
        Ok(_) => Remedy::KeepImport(unfinished),
        Err(_) => Remedy::KeepAndRejoin { survivor: None },
    };
    let found =
        format!("the log is missing: {} says that it has moved here", placeholder.display());
    no_log_fault(fastlog, found)
        .with_precaution(Precaution::Mount(". If it has a disk of its own"))
        .with_precaution(Precaution::Refrain(
            "put the old redb file back: it lacks every later entry and vote",
        ))
        .with_remedy(remedy)
        .into()
}
