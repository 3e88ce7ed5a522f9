//! Finds and assesses all logs of a directory in which a log lies beside its conversion.
//!
//! Logs in one format are not treated this way, because they may be groups of one node or nodes of one
//! cluster. Neither are twin logs, of which a server opens one or the other: those are a fault.

use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;

use crate::assess::candidates::serious;
use crate::assess::{Assessment, Request};
use crate::event::Observer;
use crate::model::{Finding, Rule, Severity};
use crate::store::journal::{self, Recorded, Status};
use crate::store::open::{format_of_remains, kept_beside, recognise};
use crate::store::{Format, Found, OpenOptions, Recognised, servers};
use crate::verify::Report;
use crate::vfs::{Clock, Fs};

/// One result of [`Request::run_on_each_log`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Assessed {
    /// The path that was given, or a log below it.
    pub path: PathBuf,
    /// The state of what is at that path.
    pub assessment: Assessment,
}

/// A log below the directory.
struct LogBelow {
    path: PathBuf,
    format: Format,
    /// Whether its beginning is destroyed, so that it is read only if its format is given.
    is_headless: bool,
}

impl Request {
    /// As [`Request::run`], but a directory with logs in several formats gets a result for each log.
    /// There is at least one result. For a server's data directory, the first is that of the node.
    ///
    /// A check before a server's start always has one result: it must not pass while raftlog cannot
    /// tell which log the server opens, nor fail because of a log that the server does not open.
    pub fn run_on_each_log(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Vec<Assessed> {
        let whole =
            Assessed { path: path.to_owned(), assessment: self.run(fs, clock, path, observer) };
        let report = &whole.assessment.report;
        if self.check.before_start || report.archive.is_some() || report.is_stopped() {
            return vec![whole];
        }
        let (mut results, logs) = match report.description() {
            None => {
                let logs = equal_candidates(fs, report);
                (if logs.is_empty() { vec![whole] } else { Vec::new() }, logs)
            }
            Some(chosen) => {
                let mut logs = passed_over(fs, report, chosen);
                if !logs.is_empty() && is_choice_a_guess(fs, report, chosen, &logs) {
                    let (path, format) = (chosen.store.clone(), chosen.format);
                    logs.insert(0, LogBelow { path, format, is_headless: false });
                    (Vec::new(), logs)
                } else {
                    (vec![whole], logs)
                }
            }
        };
        let paths = Vec::from_iter(logs.iter().map(|log| log.path.clone()));
        for LogBelow { path, format, is_headless } in logs {
            let mut request = self.clone();
            request.logs_beside = paths.iter().filter(|other| **other != path).cloned().collect();
            request.check.open.format = is_headless.then_some(format);
            let assessment = request.run(fs, clock, &path, observer);
            let is_stopped = assessment.report.is_stopped();
            results.push(Assessed { path, assessment });
            if is_stopped {
                break;
            }
        }
        results
    }
}

/// The log that is exactly at `path`.
fn log_at(fs: &Arc<dyn Fs>, path: &Path) -> Option<LogBelow> {
    let alone = OpenOptions { alone: true, ..OpenOptions::default() };
    let (format, is_headless) = match recognise(fs, path, &alone) {
        Ok(Found::Store(found)) if found.store == path => (found.format, false),
        Ok(_) => return None,
        Err(_) => (format_of_remains(fs, path)?, true),
    };
    Some(LogBelow { path: path.to_owned(), format, is_headless })
}

/// The logs among which raftlog could not choose, if each of them can be checked on its own.
fn equal_candidates(fs: &Arc<dyn Fs>, report: &Report) -> Vec<LogBelow> {
    let Some(error) = report.open_error() else { return Vec::new() };
    let logs: Option<Vec<LogBelow>> = error.candidates().iter().map(|it| log_at(fs, it)).collect();
    let logs = logs.unwrap_or_default();
    let formats_differ = logs.array_windows().any(|[one, other]| one.format != other.format);
    let are_twins =
        servers::all().any(|server| logs.iter().all(|log| server.opens(log.format, &log.path)));
    let has_node = logs.iter().any(|log| is_in_node(log.format, &log.path));
    if formats_differ && !are_twins && !has_node { logs } else { Vec::new() }
}

/// The logs in other formats that the check has only warned of, because it has `chosen` another log.
fn passed_over(fs: &Arc<dyn Fs>, report: &Report, chosen: &Recognised) -> Vec<LogBelow> {
    // A node that is in trouble needs its own steps first.
    if has_server(chosen) && (report.problem.is_some() || report.findings.errors() > 0) {
        return Vec::new();
    }
    // Only opening the log turns the warning about its predecessor into a note.
    let kept = if report.node.is_some() { Vec::new() } else { kept_beside(fs, chosen) };
    let is_below = |path: &&Path| path.starts_with(&chosen.path) && *path != chosen.store;
    let strays = chosen.findings.iter().filter_map(stray_path).filter(is_below);
    let logs = strays.filter(|path| !kept.iter().any(|it| it == path));
    logs.filter_map(|path| log_at(fs, path)).filter(|log| log.format != chosen.format).collect()
}

/// Whether only the names speak for the `chosen` log, and nothing but the `others` is wrong with the
/// directory. Calling the others unused would then be a guess.
fn is_choice_a_guess(
    fs: &Arc<dyn Fs>,
    report: &Report,
    chosen: &Recognised,
    others: &[LogBelow],
) -> bool {
    let is_about_other = |finding: &Finding| {
        stray_path(finding).is_some_and(|path| others.iter().any(|log| log.path == path))
    };
    !has_server(chosen)
        && chosen.store != chosen.path
        && report.problem.is_none()
        && serious(report).all(is_about_other)
        && !was_converted_in_place(fs.as_ref(), &chosen.store)
}

/// Such a conversion leaves only one log, so a program has begun any other since.
fn was_converted_in_place(fs: &dyn Fs, log: &Path) -> bool {
    let is_conversion = |change: &Recorded| {
        change.status == Status::Applied
            && ["migrate", "runbook"].contains(&&*change.journal.command)
    };
    journal::concerning(fs, log).unwrap_or_default().iter().any(is_conversion)
}

fn stray_path(finding: &Finding) -> Option<&Path> {
    let is_stray = finding.code == Rule::STRAY_FILES && finding.severity == Severity::Warning;
    if is_stray { finding.file() } else { None }
}

/// Whether the files around `log` are those of a server, which decides what log it opens.
fn has_server(log: &Recognised) -> bool {
    let is_owned = log.ownership.as_ref().is_some_and(|it| it.server.is_known);
    let is_own_data_dir = log.data_dir.as_ref() == Some(&log.store);
    is_in_node(log.format, &log.store) || (is_owned && !is_own_data_dir)
}

/// Whether `log` is where a server expects it in a data directory.
fn is_in_node(format: Format, log: &Path) -> bool {
    let log = absolute(log).unwrap_or_else(|_| log.to_owned());
    servers::all().find_map(|server| server.data_dir(format, &log)).is_some_and(|dir| dir != log)
}
