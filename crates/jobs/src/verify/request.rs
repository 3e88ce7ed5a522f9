//! What a caller asks of a check, and the entry points for a path, a stream and a pipe.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::GroupId;
use raftlog_model::event::Observer;
use raftlog_store::{Found, Level, OpenOptions, target};
use raftlog_vfs::{Clock, Fs};

use crate::backup::{self, Spooled};
use crate::deleted_files::stores_in_use;
use crate::live;
use crate::node::has_no_state;
use crate::source::NamedSource;
use crate::verify::check::{Check, holds_directory};
use crate::verify::{Answer, Problem, Report};

/// A check as an operator asks for it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Request {
    /// How thoroughly the files are checked.
    pub level: Level,
    /// Only this group.
    pub group: Option<GroupId>,
    /// For a check before a server starts: a directory on which no server has run is in order, and one
    /// with an unfinished restore is not. [`Report::lets_start`] has the answer.
    pub before_start: bool,
    /// How the store is opened.
    pub open: OpenOptions,
    /// How its files are copied, if its server may be running.
    pub live: Option<live::Options>,
    /// Whether to measure [`Report::sizes`] too.
    pub with_sizes: bool,
    /// Whether to find out [`Report::is_rollback_ready`] too.
    pub with_rollback: bool,
    /// The directory into which a compressed or zipped snapshot is unpacked, as a file without a name.
    pub scratch: PathBuf,
    /// Whether the files are only a preview, whose owners and free space mean nothing.
    pub(crate) is_preview: bool,
}

impl Default for Request {
    fn default() -> Request {
        Request {
            level: Level::Full,
            group: None,
            before_start: false,
            open: OpenOptions::default(),
            live: None,
            with_sizes: false,
            with_rollback: false,
            scratch: std::env::temp_dir(),
            is_preview: false,
        }
    }
}

impl Request {
    /// Checks the store, data directory or archive at `path`. Nothing is changed, and no lock is held
    /// afterwards.
    pub fn run(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Report {
        self.run_on_live_copy(&mut Arc::clone(fs), clock, path, observer)
    }

    /// As [`Request::run`]. If [`Request::live`] is set, `fs` is replaced with the live copy that was
    /// checked, so that the caller can read the same files again.
    pub(crate) fn run_on_live_copy(
        &self,
        fs: &mut Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Report {
        if self.before_start {
            let unfinished_restore = path.join(target::INSIDE);
            if fs.symlink_metadata(&unfinished_restore).is_ok() {
                let problem = Some(Problem::UnfinishedRestore(unfinished_restore));
                return Report { problem, ..Report::default() };
            }
            if has_no_state(fs.as_ref(), path) {
                return Report { is_unused: true, ..Report::default() };
            }
        }
        let source =
            match NamedSource::open(fs, clock, path, &self.open, self.live.as_ref(), observer) {
                Ok(source) => source,
                Err(error) => return Report { problem: Some(error.into()), ..Report::default() },
            };
        let disk = std::mem::replace(fs, source.fs);
        let mut check = Check { request: self, fs, clock, path, observer };
        let mut report = Report::default();
        let result = check.check_path(source.found, &mut report);
        let mut report = check.finish(report, result);
        self.check_deleted_files(disk.as_ref(), path, &mut report);
        report
    }

    /// Files that were replaced under a running server may be sound, but they lack its latest writes. A check
    /// before a start is about the files at the path alone.
    fn check_deleted_files(&self, disk: &dyn Fs, path: &Path, report: &mut Report) {
        let is_of_node = report.node.is_some() && report.archive.is_none();
        if !is_of_node || self.is_preview || self.before_start {
            return;
        }
        let log = report.description().map(|found| found.store.as_path());
        let deleted = stores_in_use(disk, path, log);
        if !deleted.is_empty() {
            report.start.take_if(|start| start.answer == Answer::Yes);
            report.add(deleted.into_iter().collect());
        }
    }

    /// Checks the archive in `stream`.
    pub fn run_on_stream(
        &self,
        stream: Box<dyn Read + Send>,
        observer: &mut dyn Observer,
    ) -> Report {
        let mut report = report_of_stream();
        if let Err(problem) = self.check_stream(stream, &mut report, observer) {
            report.problem = Some(problem);
        }
        report
    }

    /// As [`Request::run_on_stream`], but what one pass cannot check is first copied into
    /// [`Request::scratch`], and then checked as a file is.
    pub fn run_on_pipe(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        stream: Box<dyn Read + Send>,
        observer: &mut dyn Observer,
    ) -> Report {
        let mut report = report_of_stream();
        if let Err(problem) = self.refuse_group_of_archive() {
            return Report { problem: Some(problem), ..report };
        }
        let path = Path::new("-");
        match backup::spool(fs, stream, (path, &self.scratch), observer) {
            Ok(Spooled::Stream(stream)) => self.run_on_stream(stream, observer),
            Ok(Spooled::File(fs)) => {
                let mut check = Check { request: self, fs: &fs, clock, path, observer };
                let result = check.check_archive(&mut report);
                check.finish(report, result)
            }
            Err(error) => Report { problem: Some(error.into()), ..report },
        }
    }

    fn check_stream(
        &self,
        stream: Box<dyn Read + Send>,
        report: &mut Report,
        observer: &mut dyn Observer,
    ) -> Result<(), Problem> {
        self.refuse_group_of_archive()?;
        let (archive, provenance) = backup::verify_stream(stream, self.level, observer)?;
        report.set_provenance(provenance);
        report.findings = archive.all_findings();
        if holds_directory(&archive) {
            report.problem = Some(Problem::DirectoryInStream);
        }
        report.archive = Some(archive);
        Ok(())
    }

    /// An archive can only be verified as a whole.
    pub(super) fn refuse_group_of_archive(&self) -> Result<(), Problem> {
        match self.group {
            Some(_) => Err(Problem::GroupOfArchive),
            None => Ok(()),
        }
    }
}

/// The report before anything is read. A stream is always taken for an archive.
fn report_of_stream() -> Report {
    Report { found: Some(Found::Archive(Vec::new())), ..Report::default() }
}
