//! Finds and assesses all logs of a directory in which a log lies beside its conversion.
//!
//! Logs in one format are not treated this way, because they may be groups of one node or nodes of one
//! cluster. Neither are twin logs, of which a server opens one or the other: those are a fault.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_store::open::{RETIRE_REDB_FILE, kept_beside};
use raftlog_store::target::placeholder::Placeholder;
use raftlog_store::{Recognised, servers};
use raftlog_vfs::{Clock, Fs};

use crate::assess::{Assessment, Request};
use crate::node::other_logs::{
    LogBelow, has_server, is_choice_a_guess, is_in_node, log_at, passed_over, warn_only_of,
};
use crate::verify::Report;

/// One result of [`Request::run_on_each_log`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Assessed {
    /// The path that was given, or a log below it.
    pub path: PathBuf,
    /// The state of what is at that path.
    pub assessment: Assessment,
}

/// What is reported for a path.
struct Selection {
    /// Whether the result for the path as a whole is reported.
    keeps_whole: bool,
    /// The logs that get a result of their own.
    logs: Vec<LogBelow>,
}

impl Selection {
    const ONLY_WHOLE: Selection = Selection { keeps_whole: true, logs: Vec::new() };
}

impl Request {
    /// As [`Request::run`], but a directory with logs in several formats gets a result for each log.
    /// There is at least one result. For a server's data directory, the first is that of the node.
    ///
    /// A check before a server's start ignores a log that the server is known not to open. It
    /// refuses a directory in which not even the names speak for one log, because the other may be newer.
    pub fn run_on_each_log(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Vec<Assessed> {
        let assessment = self.run(fs, clock, path, observer);
        let Selection { keeps_whole, logs } = self.select_logs(fs, path, &assessment.report);
        let mut results = Vec::new();
        if keeps_whole {
            results.push(Assessed { path: path.to_owned(), assessment });
        }
        let paths = paths_of(&logs);
        for LogBelow { path, format, is_headless } in logs {
            let mut request = self.clone();
            request.logs_beside = paths.iter().filter(|other| **other != path).cloned().collect();
            // A log without its header cannot be recognised, so its format must be stated.
            request.check.open.format = if is_headless { Some(format) } else { None };
            let assessment = request.run(fs, clock, &path, observer);
            let is_stopped = assessment.report.is_stopped();
            results.push(Assessed { path, assessment });
            if is_stopped {
                break;
            }
        }
        // An application may have left such a file in any state, and the remedies of a log would do harm.
        let retired = Vec::from_iter(results.iter().filter_map(file_to_retire));
        results.retain(|result| {
            let log = result.assessment.report.description();
            log.is_none_or(|log| !retired.contains(&log.store))
        });
        results
    }

    /// Decides from the `report` on the whole `path` which logs are assessed separately.
    fn select_logs(&self, fs: &Arc<dyn Fs>, path: &Path, report: &Report) -> Selection {
        if report.archive.is_some() || report.is_stopped() {
            return Selection::ONLY_WHOLE;
        }
        if let Some(chosen) = report.description() {
            return self.select_beside(fs, report, chosen);
        }
        // raftlog could not choose a log. Before a start, that error must stand.
        if self.check.before_start && !has_identified_log(fs.as_ref(), report, path) {
            return Selection::ONLY_WHOLE;
        }
        let logs = equal_candidates(fs, report);
        Selection { keeps_whole: logs.is_empty(), logs }
    }

    /// As [`Request::select_logs`], if the check has `chosen` one log and may have passed over others.
    fn select_beside(&self, fs: &Arc<dyn Fs>, report: &Report, chosen: &Recognised) -> Selection {
        let mut logs = warned_of(fs, report, chosen);
        let is_guess = !logs.is_empty() && is_choice_a_guess(fs.as_ref(), chosen);
        let has_other_faults =
            report.problem.is_some() || !warn_only_of(report.findings.iter(), &paths_of(&logs));
        if is_guess && !has_other_faults {
            // The report only warns of the other logs, so the chosen log is listed as their equal.
            let path = chosen.store.clone();
            logs.insert(0, LogBelow { path, format: chosen.format, is_headless: false });
            return Selection { keeps_whole: false, logs };
        }
        // The server is known not to open the other logs, so they do not affect its start.
        if self.check.before_start && !is_guess {
            return Selection::ONLY_WHOLE;
        }
        Selection { keeps_whole: true, logs }
    }
}

/// The redb file that keeps the application from starting on the FastLog of this `result`.
fn file_to_retire(result: &Assessed) -> Option<PathBuf> {
    let cause = &result.assessment.report.start.as_ref()?.cause.as_ref()?.finding;
    if cause.remedy()?.name() != RETIRE_REDB_FILE {
        return None;
    }
    cause.file().map(Path::to_owned)
}

fn paths_of(logs: &[LogBelow]) -> Vec<PathBuf> {
    logs.iter().map(|log| log.path.clone()).collect()
}

/// Whether a placeholder in `node` leads to one of the logs among which raftlog could not choose. The others
/// are then no alternatives to it.
fn has_identified_log(fs: &dyn Fs, report: &Report, node: &Path) -> bool {
    let mut logs = report.open_error().into_iter().flat_map(|error| error.candidates());
    logs.any(|log| Placeholder::near(fs, log, node).is_some())
}

/// The logs among which raftlog could not choose, if each of them can be checked on its own.
fn equal_candidates(fs: &Arc<dyn Fs>, report: &Report) -> Vec<LogBelow> {
    let Some(error) = report.open_error() else { return Vec::new() };
    let logs: Option<Vec<LogBelow>> =
        error.candidates().iter().map(|path| log_at(fs, path)).collect();
    let logs = logs.unwrap_or_default();
    let formats_differ = logs.array_windows().any(|[one, other]| one.format != other.format);
    let are_twins =
        servers::all().any(|server| logs.iter().all(|log| server.opens(log.format, &log.path)));
    let are_apart =
        logs.array_windows().any(|[one, other]| one.path.parent() != other.path.parent());
    let may_be_two_nodes = are_apart && logs.iter().any(|log| is_in_node(log.format, &log.path));
    if formats_differ && !are_twins && !may_be_two_nodes { logs } else { Vec::new() }
}

/// The logs in other formats that the check has only warned of, because it has `chosen` another log.
fn warned_of(fs: &Arc<dyn Fs>, report: &Report, chosen: &Recognised) -> Vec<LogBelow> {
    // A node that is in trouble needs its own steps first.
    if has_server(chosen) && (report.problem.is_some() || report.findings.errors() > 0) {
        return Vec::new();
    }
    let mut logs = passed_over(fs, chosen);
    // Only opening the log turns the warning about its predecessor into a note.
    if report.node.is_none() {
        let kept = kept_beside(fs, chosen);
        logs.retain(|log| !kept.contains(&log.path));
    }
    logs
}
