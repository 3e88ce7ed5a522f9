//! Finds the logs that lie beside the one that raftlog has chosen in a directory, as after a conversion.

use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;

use raftlog_model::{Code, Finding, Severity};
use raftlog_store::journal::{self, Recorded, Status};
use raftlog_store::open::{format_of_remains, interrupted_import, recognise};
use raftlog_store::{Format, Found, OpenOptions, Recognised, servers};
use raftlog_vfs::Fs;

/// A log below a directory.
pub struct LogBelow {
    pub path: PathBuf,
    pub format: Format,
    /// Whether its beginning is destroyed, so that it is read only if its format is given.
    pub is_headless: bool,
}

/// The log that is exactly at `path`.
pub fn log_at(fs: &Arc<dyn Fs>, path: &Path) -> Option<LogBelow> {
    let alone = OpenOptions { alone: true, ..OpenOptions::default() };
    let (format, is_headless) = match recognise(fs, path, &alone) {
        Ok(Found::Store(found)) if found.store == path => (found.format, false),
        Ok(_) => return None,
        Err(_) => (format_of_remains(fs, path)?, true),
    };
    Some(LogBelow { path: path.to_owned(), format, is_headless })
}

/// The logs in other formats that only cause a warning, because raftlog has `chosen` another log.
pub fn passed_over(fs: &Arc<dyn Fs>, chosen: &Recognised) -> Vec<LogBelow> {
    let is_below = |path: &&Path| path.starts_with(&chosen.path) && *path != chosen.store;
    let strays = chosen.findings.iter().filter_map(stray_path).filter(is_below);
    // The application never opens the copy of an import instead of the old log.
    let strays =
        strays.filter(|path| interrupted_import::destination_of(fs.as_ref(), path).is_none());
    strays.filter_map(|path| log_at(fs, path)).filter(|log| log.format != chosen.format).collect()
}

/// Whether only the names speak for the `chosen` log, so that the application may open one that was passed
/// over just as well.
pub fn is_choice_a_guess(fs: &dyn Fs, chosen: &Recognised) -> bool {
    !has_server(chosen) && chosen.store != chosen.path && !was_converted_in_place(fs, chosen)
}

/// The logs that the application may open instead of the `chosen` one. Empty unless that choice is a guess.
pub fn rivals(fs: &Arc<dyn Fs>, chosen: &Recognised) -> Vec<PathBuf> {
    let others = passed_over(fs, chosen);
    if others.is_empty() || !is_choice_a_guess(fs.as_ref(), chosen) {
        return Vec::new();
    }
    others.into_iter().map(|log| log.path).collect()
}

/// Whether the `findings` of a directory warn of nothing but the `logs` in it.
pub fn warn_only_of<'f>(findings: impl Iterator<Item = &'f Finding>, logs: &[PathBuf]) -> bool {
    let is_about_log = |finding: &Finding| {
        stray_path(finding).is_some_and(|path| logs.iter().any(|log| log == path))
    };
    findings.filter(|it| it.severity > Severity::Info).all(is_about_log)
}

/// Such a conversion leaves only one log, so a program has begun any other since. A redb log is the
/// exception, because its placeholder prevents that, and a rollback may have replaced the placeholder.
fn was_converted_in_place(fs: &dyn Fs, log: &Recognised) -> bool {
    let is_conversion = |change: &Recorded| {
        change.status == Status::Applied
            && change.journal.is_conversion()
            && change.kept_beside().next().is_none()
    };
    log.format != Format::Redb
        && journal::concerning(fs, &log.store).unwrap_or_default().iter().any(is_conversion)
}

fn stray_path(finding: &Finding) -> Option<&Path> {
    let is_stray = finding.code == Code::STRAY_FILES && finding.severity == Severity::Warning;
    if is_stray { finding.file() } else { None }
}

/// Whether the files around `log` are those of a server, which decides what log it opens.
pub fn has_server(log: &Recognised) -> bool {
    let is_owned = log.ownership.as_ref().is_some_and(|it| it.server.is_known);
    let is_own_data_dir = log.data_dir.as_ref() == Some(&log.store);
    // An application on redb may merely use the names of a server.
    let is_opened = log.format != Format::Redb && is_in_node(log.format, &log.store);
    is_opened || (is_owned && !is_own_data_dir)
}

/// Whether `log` is where a server expects it in a data directory.
pub fn is_in_node(format: Format, log: &Path) -> bool {
    let log = absolute(log).unwrap_or_else(|_| log.to_owned());
    servers::all().find_map(|server| server.data_dir(format, &log)).is_some_and(|dir| dir != log)
}
