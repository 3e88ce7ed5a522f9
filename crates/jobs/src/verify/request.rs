//! What a caller asks of a check, and what is done for each kind of path.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::backup::procedures::repack_as_file;
use crate::backup::{self, Checked, Foreign, Innermost, Spooled};
use crate::event::{Event, Observer};
use crate::model::GroupId;
use crate::model::remedy::Advice;
use crate::model::{AppendInstant, IndexRange, LogIndex};
use crate::node::{Log, lock_note, watching};
use crate::source::{NamedSource, Running};
use crate::store::open::{Opener, recognise, snapshot_folders};
use crate::store::servers::Advisor;
use crate::store::{Found, Input, Level, OpenError, OpenOptions, StoreError, target};
use crate::verify::procedures::unpacking;
use crate::verify::{
    Answer, Error, Problem, Report, Sizes, Start, access, read, verify_state_file,
};
use crate::vfs::{Clock, Fs};
use crate::{compact, live, state_store};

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
    /// How its files are caught, if its server may be running.
    pub live: Option<live::Options>,
    /// Whether to measure [`Report::sizes`] too.
    pub with_sizes: bool,
    /// The directory into which a compressed or zipped snapshot is unpacked, as a file without a name.
    pub scratch: PathBuf,
    /// Whether the files are only a preview, whose owners and free space mean nothing.
    pub(crate) is_preview: bool,
}

impl Default for Request {
    fn default() -> Request {
        let (group, before_start, open, live, with_sizes) = Default::default();
        Request {
            level: Level::Full,
            group,
            before_start,
            open,
            live,
            with_sizes,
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
        self.run_on_caught(&mut Arc::clone(fs), clock, path, observer)
    }

    /// As [`Request::run`]. For a running server, `fs` becomes the live copy that was checked.
    pub(crate) fn run_on_caught(
        &self,
        fs: &mut Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Report {
        let unfinished = path.join(target::INSIDE);
        if self.before_start && fs.symlink_metadata(&unfinished).is_ok() {
            return Report {
                problem: Some(Problem::UnfinishedRestore(unfinished)),
                ..Report::default()
            };
        }
        if self.before_start && is_unused(fs.as_ref(), path) {
            return Report { is_unused: true, ..Report::default() };
        }
        let source =
            match NamedSource::open(fs, clock, path, &self.open, self.live.as_ref(), observer) {
                Ok(source) => source,
                Err(error) => return Report { problem: Some(error.into()), ..Report::default() },
            };
        *fs = source.fs;
        Check { request: self, fs, clock, path, observer }
            .report(Report::default(), |check, report| check.anything(source.found, report))
    }

    /// Checks the archive in `stream`.
    pub fn run_on_stream(
        &self,
        stream: Box<dyn Read + Send>,
        observer: &mut dyn Observer,
    ) -> Report {
        let mut report = Report { found: Some(Found::Archive(Vec::new())), ..Report::default() };
        match self.archive(|| backup::verify_stream_with_provenance(stream, self.level, observer)) {
            Ok((archive, provenance)) => {
                report.set_provenance(provenance);
                report.findings = archive.all_findings();
                report.problem = is_directory(&archive).then_some(Problem::DirectoryInStream);
                report.archive = Some(archive);
            }
            Err(problem) => report.problem = Some(problem),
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
        let path = Path::new("-");
        let report = Report { found: Some(Found::Archive(Vec::new())), ..Report::default() };
        match self.archive(|| backup::spool(fs, stream, (path, &self.scratch), observer)) {
            Ok(Spooled::Stream(stream)) => self.run_on_stream(stream, observer),
            Ok(Spooled::File(fs)) => Check { request: self, fs: &fs, clock, path, observer }
                .report(report, Check::archive),
            Err(problem) => Report { problem: Some(problem), ..report },
        }
    }

    fn archive<T>(&self, check: impl FnOnce() -> Result<T, backup::Error>) -> Result<T, Problem> {
        match self.group {
            Some(_) => Err(Problem::GroupOfArchive),
            None => Ok(check()?),
        }
    }
}

fn is_directory(archive: &Checked) -> bool {
    matches!(archive.foreign, Some(Foreign::Tree { .. }))
}

/// Whether `path` is a directory on which no server has run yet.
fn is_unused(fs: &dyn Fs, path: &Path) -> bool {
    let is_data = |path: &PathBuf| {
        let is_hidden =
            path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
        let is_empty = || fs.list(path).is_ok_and(|names| names.is_empty());
        !(is_hidden || crate::vfs::is_file_system_folder(fs, path) || is_empty())
    };
    fs.list(path).is_ok_and(|names| !names.iter().any(is_data))
}

/// The check of one path.
struct Check<'c> {
    request: &'c Request,
    fs: &'c Arc<dyn Fs>,
    clock: &'c dyn Clock,
    path: &'c Path,
    observer: &'c mut dyn Observer,
}

impl Check<'_> {
    /// Lets `check` fill in a report. Damage that ends it early is a verdict too.
    fn report(
        mut self,
        mut report: Report,
        check: impl FnOnce(&mut Self, &mut Report) -> Result<(), Problem>,
    ) -> Report {
        let Err(problem) = check(&mut self, &mut report) else { return report };
        if let Problem::Store(error) = &problem {
            report.findings.extend(error.finding().cloned());
            report.start = Start::after_error(self.fs, self.path, error);
        }
        Report { problem: Some(problem), ..report }
    }

    fn anything(
        &mut self,
        found: Result<Found, OpenError>,
        report: &mut Report,
    ) -> Result<(), Problem> {
        match found {
            Ok(found @ Found::Archive(_)) => {
                report.found = Some(found);
                self.archive(report)
            }
            Ok(found) => self.store(found, report),
            Err(error) => {
                let state =
                    verify_state_file(self.fs, self.path, self.request.level, self.observer);
                let state = state.map_err(|error| self.problem(error, None))?.ok_or(error)?;
                (report.verdict, report.findings) = (Some(state.verdict), state.findings);
                Ok(())
            }
        }
    }

    fn only_store(&mut self, report: &mut Report) -> Result<(), Problem> {
        self.store(recognise(self.fs, self.path, &self.request.open)?, report)
    }

    fn store(&mut self, found: Found, report: &mut Report) -> Result<(), Problem> {
        let (Request { level, group, open, with_sizes, .. }, fs) = (self.request, self.fs.as_ref());
        report.found = Some(found.clone());
        let opener = Opener { fs: self.fs, clock: self.clock, options: open, with_archive: true };
        let opened =
            watching(self.observer, |watch| opener.open_for(*level, self.path, found, watch))?;
        // If the server's own place is known, a finding says more.
        if self.request.before_start && opened.description.server_place.is_none() {
            opened.description.refuse_copy_folder(fs, self.path).map_err(OpenError::from)?;
        }
        let source = Input::from(&opened);
        report.found = Some(Found::Store(Box::new(opened.description.clone())));
        let before_stream = false;
        if let Some(message) = lock_note(fs, source.description, before_stream) {
            let _stops_later = self.observer.on(&Event::Noted { message });
        }
        let outcome = read(source, *level, group.as_ref(), self.observer);
        let (mut outcome, mut node) =
            outcome.map_err(|error| self.problem(error, report.found.clone()))?;
        let unpacked = backup::check_unpacked(fs, self.path, self.observer)?;
        let is_partial = *level == Level::Quick || group.is_some();
        // The owners and the free space of an archive are those of the place where it is unpacked.
        let is_on_disk = report.archive.is_none() && !self.request.is_preview;
        let now_unix_s = is_on_disk.then(|| self.clock.wall().as_secs());
        if let Some(mut finding) =
            now_unix_s.and_then(|_| access::finding(fs, source.description, Some(source)))
        {
            Advisor::of(source.description).advise(&mut finding);
            outcome.add([finding.clone()].into_iter().collect());
            node.broken.push(finding);
        }
        report.is_state_unchecked = source.description.is_of_application();
        if !open.alone && !self.request.is_preview {
            let running =
                self.request.live.as_ref().map(|options| Running { clock: self.clock, options });
            let running = running.as_ref().map(|running| running as &dyn state_store::LiveCopy);
            let finding = state_store::check(self.fs, source, *level, running, self.observer)
                .map_err(|error| self.problem(Error::Store(error), report.found.clone()))?;
            if state_store::was_checked(fs, source, finding.as_ref()) {
                report.is_state_unchecked = false;
            }
            outcome.add(finding.into_iter().collect());
        }
        let start = Start::of_node(fs, source.description, &node, is_partial, now_unix_s)
            .map(|start| start.with_place(fs, source.description, self.request.before_start))
            .map(|start| Start {
                end_of_sole_voter: end_of_sole_voter(source, &node.logs),
                ..start
            });
        // Files that differ from their backup may be the ones that the server needs.
        report.start = start.filter(|start| unpacked.is_sound() || start.answer != Answer::Yes);
        (report.verdict, report.findings) = (Some(outcome.verdict), outcome.findings);
        report.add(unpacked);
        report.groups = source.store.groups().unwrap_or_default();
        report.has_unconfirmed_layout = source.store.unread().needs_layout();
        report.saving = compact::saving_of(fs, source);
        report.sizes = with_sizes.then(|| sizes(fs, source, &node.logs));
        report.node = Some(node);
        Ok(())
    }

    fn archive(&mut self, report: &mut Report) -> Result<(), Problem> {
        let Check { request, fs, clock, path, .. } = *self;
        let how = (request.level, request.scratch.as_path());
        let innermost = request.archive(|| Innermost::of(fs, path, how, self.observer))?;
        let inner_path = innermost.path.clone();
        report.set_provenance(innermost.provenance());
        let mut node = innermost.is_unpacked_node.then(|| Arc::clone(&innermost.fs));
        let is_wrapped = innermost.is_unpacked_node || inner_path != path;
        let mut archive = innermost.verify(request.level, self.observer)?;
        archive.archive_bytes = fs.metadata(path).map_or(archive.archive_bytes, |it| it.size_bytes);
        if inner_path != path {
            (archive.sha256, report.is_wrapped) = (None, true);
            if matches!(archive.foreign, Some(Foreign::Snapshot { .. })) {
                archive
                    .findings
                    .update(|it| it.advice = it.advice.take().map(|_| repack_as_file(path)));
            }
            if let Some(Found::Archive(evidence)) = &mut report.found {
                evidence.push(format!("read as {}", inner_path.display()));
            }
        }
        let (findings, is_directory) = (archive.all_findings(), is_directory(&archive));
        report.archive = Some(archive);
        if is_directory && node.is_none() {
            let unpacked = backup::unpacked_observed(fs, path, self.observer);
            node = Some(unpacked.map_err(Problem::Unpacking)?);
        }
        if let Some(fs) = &node {
            let path = inner_path.as_path();
            let is_tar = !is_wrapped && self.path != Path::new("-");
            let unpack = unpacking(self.path, is_tar);
            let begun = Report { archive: report.archive.take(), ..Report::default() };
            let mut inside = Check { request, fs, clock, path, observer: self.observer }
                .report(begun, Check::only_store);
            // No remedy works on files inside an archive.
            let instead = |advice: Option<Advice>| advice.map(|_| unpack.clone());
            inside.findings.update(|finding| finding.advice = instead(finding.advice.take()));
            let start = inside.start.map(|mut start| {
                (start.advice, start.then) = (instead(start.advice.take()), Vec::new());
                start
            });
            *report = Report { start, saving: None, ..inside };
        }
        report.add(findings);
        Ok(())
    }

    fn problem(&self, error: Error, found: Option<Found>) -> Problem {
        let error = match error {
            Error::NoSuchGroup { group, present } => {
                return Problem::NoSuchGroup { group, present };
            }
            Error::Store(error) => error,
            Error::Cancelled => StoreError::Stopped,
        };
        OpenError::from(error).about(self.fs.as_ref(), self.path, found).into()
    }
}

fn sizes(fs: &dyn Fs, source: Input<'_>, logs: &[Log]) -> Sizes {
    let (format, store) = (source.description.format, &source.description.store);
    let written = |log: &Log| {
        let id = log.state.snapshot.as_ref()?.id.as_ref()?;
        let beside = source.snapshots.map(|all| all.dir().to_owned());
        let mut dirs = beside.into_iter().chain(snapshot_folders(format, store, &log.group));
        let found = dirs.find_map(|dir| fs.metadata(&dir.join(id)).ok())?;
        let unix_s = u64::try_from(found.modified_unix_ns / 1_000_000_000).ok();
        Some((log.group.clone(), unix_s.filter(|unix_s| *unix_s > 0)?))
    };
    Sizes {
        log: source.store.space().ok(),
        disk_free_bytes: fs.free_bytes(store).ok().flatten(),
        snapshot_unix_s: logs.iter().filter_map(written).collect(),
    }
}

/// The last entry of a node that is the sole voter of its only log, and when it was appended.
fn end_of_sole_voter(source: Input<'_>, logs: &[Log]) -> Option<(LogIndex, Option<AppendInstant>)> {
    let [log] = logs else { return None };
    let (_, last) = log.recency().filter(|_| log.is_only_voter() == Some(true))?;
    let entries = source.store.entries(&log.group, IndexRange::single(last));
    let entry = entries.ok().and_then(|mut entries| entries.next()?.ok());
    Some((last, entry.and_then(|it| it.entry.extra.appended_at.instant().cloned())))
}
