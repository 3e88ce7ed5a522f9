//! What the jobs that change a node share: the lock, the gate, and the check afterwards.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_model::{Code, Finding, Findings, Severity, Verb};
use raftlog_store::OpenOptions;
use raftlog_store::journal::Status;
use raftlog_store::redb::described::LogLayout;
use raftlog_vfs::{Clock, Fs};

use crate::advice::grants::step_to_grant;
use crate::advice::installing::{apply_command, flags_from_anywhere};
use crate::advice::{Invocation, Step};
use crate::archive::Sha;
use crate::assess::{self, Assessment};
use crate::backup::has_no_readable_log;
use crate::change::{
    Change, Changed, Effect, Error, Fingerprint, Installation, Lease, Node, Origin, REVERT,
};
use crate::exit::Exit;
use crate::failure::change::{for_change, for_gate};
use crate::failure::{Failure, Kind, Result};
use crate::gate::{self, Forgone, Gate};
use crate::session::pipe::is_piped;
use crate::session::{Answer, Session};
use crate::{verify, words};

/// A locked node that a command is about to change.
pub(crate) struct InPlace<'s> {
    session: &'s Session,
    pub lease: Lease<'s>,
    pub origin: Origin,
    verb: Verb,
    /// Shows the node, and the new files of its change.
    pub fs: Arc<dyn Fs>,
    open: OpenOptions,
    /// The node, as the operator named it.
    path: PathBuf,
    dry_run: bool,
}

/// What a job has done to a node, and how the node is now.
pub struct ChangeReport {
    /// What was done, or what a dry run would do.
    pub changed: Changed,
    /// The command that has made the change.
    pub verb: Verb,
    /// The node, as the operator named it.
    pub node: PathBuf,
    /// The directory that has the node's folder of changes.
    pub home: PathBuf,
    /// `None` if there is nothing to say about the node afterwards.
    pub afterwards: Option<Afterwards>,
    /// The command that undoes the change.
    pub undo: Option<Step>,
}

/// What is known about a node after a change.
pub enum Afterwards {
    /// A dry run foresees these findings, which decide its exit code.
    Foreseen(Findings),
    /// The node has no log that raftlog can read.
    NoReadableLog,
    /// The check has failed for this reason.
    Unchecked(String),
    /// The node was checked at this path.
    Checked(PathBuf, Box<Assessment>),
}

impl Session {
    pub(crate) fn node(&self, path: &Path) -> Result<Node> {
        refuse_pipe(path)?;
        Node::at(&self.fs, path, &self.open_options())
            .map_err(|error| for_change(error, &self.context(path)))
    }

    /// The request to assess a node, with the flags that all commands share.
    pub fn assessing(&self) -> assess::Request {
        let mut request = assess::Request::default();
        (request.check.open, request.check.scratch) = (self.open_options(), self.scratch_dir());
        request
    }

    /// Locks the node at `path`, and waits for that for up to `--lock-timeout`.
    pub(crate) fn lock_node(
        &self,
        verb: Verb,
        origin: Origin,
        path: &Path,
        dry_run: bool,
    ) -> Result<InPlace<'_>> {
        self.lock_prepared(verb, origin, path, &|node| node, dry_run)
    }

    fn lock_prepared(
        &self,
        verb: Verb,
        origin: Origin,
        path: &Path,
        prepare: &dyn Fn(Node) -> Node,
        dry_run: bool,
    ) -> Result<InPlace<'_>> {
        refuse_pipe(path)?;
        let lease = self.retry_while_locked(Error::is_locked, |wait| {
            let node = prepare(Node::at(&self.fs, path, &self.open_options())?);
            let lease = Lease::take(node, &self.clock);
            if lease.as_ref().is_err_and(Error::is_locked) {
                self.clock.sleep(wait);
            }
            lease
        });
        let lease = lease.map_err(|error| for_change(error, &self.context(path)))?;
        let (fs, open) = (Arc::clone(&self.fs), self.open_options());
        Ok(InPlace { session: self, lease, origin, verb, fs, open, path: path.to_owned(), dry_run })
    }

    /// Locks the node for `verb`. `None` if the same command was interrupted there: its change is then
    /// finished, and reported in `answer`.
    pub(crate) fn in_place<R>(
        &self,
        verb: Verb,
        path: &Path,
        dry_run: bool,
        answer: &mut Answer<R>,
    ) -> Result<Option<InPlace<'_>>> {
        self.in_place_with(verb, path, &|node| node, dry_run, answer)
    }

    /// As [`Session::in_place`], for a node that is adjusted before it is locked.
    pub(crate) fn in_place_with<R>(
        &self,
        verb: Verb,
        path: &Path,
        prepare: &dyn Fn(Node) -> Node,
        dry_run: bool,
        answer: &mut Answer<R>,
    ) -> Result<Option<InPlace<'_>>> {
        let mut request = self.request_in_journal();
        // The same command line with an edited layout file is another request.
        if let Some(layout) = LogLayout::given_in(&self.open_options().redb) {
            request += &format!(" layout:{}", Sha::of(&[layout.printed().text.as_bytes()]));
        }
        let origin = Origin::new(verb.as_str(), request);
        self.lock_prepared(verb, origin, path, prepare, dry_run)?.unless_interrupted(answer)
    }

    /// The command without the flags that do not decide its result. Journals of earlier releases have this
    /// text, by which a repeated command finds its interrupted change.
    fn request_in_journal(&self) -> String {
        const OF_OUTPUT: [&str; 6] = ["json", "output", "quiet", "verbose", "progress", "color"];
        const OF_RUN: [&str; 5] = ["dry-run", "live", "pause", "yes", "lock-timeout"];
        let request = self.asked.clone().without(&OF_OUTPUT).without(&OF_RUN).without_consent();
        self.console.identify(&request)
    }

    /// The command that installs a result in the node at `path`, without consent to a loss. The caller still
    /// holds the node's lock.
    pub(crate) fn apply_command(
        &self,
        path: &Path,
        installation: &Installation,
    ) -> Result<Invocation> {
        let node = self.node(path)?;
        let fingerprint = installation.change(&node, &self.open_options()).and_then(|change| {
            Fingerprint::of(&node, Some(&change), installation.losses, &mut self.watch())
        });
        let fingerprint = fingerprint.map_err(|error| for_change(error, &self.context(path)))?;
        Ok(apply_command(installation, path, fingerprint)
            .flags(flags_from_anywhere(&self.locations, &self.redb)))
    }
}

fn refuse_pipe(node: &Path) -> Result<()> {
    if !is_piped(node) {
        return Ok(());
    }
    let message = format!("{}: this is a pipe, not a node; nothing was changed", words::path(node));
    Err(Failure::new(Kind::Refused, message).hint("specify the data directory of the node"))
}

impl InPlace<'_> {
    /// `None` if an interrupted run of the same command was finished instead. `repair` finishes any.
    pub fn unless_interrupted<R>(mut self, answer: &mut Answer<R>) -> Result<Option<Self>> {
        let Some(unfinished) = self.lease.node().unfinished() else { return Ok(Some(self)) };
        let is_own = self.origin.has_made(unfinished) && unfinished.status == Status::Applying;
        if self.verb != Verb::Repair && !is_own {
            self.lease.refuse_unfinished().map_err(|error| self.failure(error))?;
        }
        let finished = self.lease.finish(self.dry_run, &mut self.session.watch());
        let changed = finished.map_err(|error| self.failure(error))?;
        self.report(changed, None, answer);
        Ok(None)
    }

    /// If the same command has made the last change, and the node is still as that left it, reports this
    /// and returns true.
    pub fn report_repetition<R>(&mut self, answer: &mut Answer<R>) -> Result<bool> {
        let repetition = self.lease.repetition(&self.origin, &mut self.session.watch());
        let changed = repetition.map_err(|error| self.failure(error))?;
        Ok(changed.map(|changed| self.report(changed, None, answer)).is_some())
    }

    /// See [`Lease::scratch`].
    pub fn scratch(&mut self) -> Result<PathBuf> {
        self.lease.scratch(self.dry_run).map_err(|error| self.failure(error))
    }

    /// The change that installs a result. In a dry run the result need not exist.
    pub fn change_for(&self, installation: &Installation) -> Result<Change> {
        let change = installation.planned(self.lease.node(), &self.open, self.dry_run);
        change.map_err(|error| self.failure(error))
    }

    /// Runs `job` on the gate of the node.
    pub fn at_gate<T>(
        &mut self,
        allowed: Losses,
        job: impl FnOnce(Gate<'_>, &mut Lease<'_>, &mut dyn Observer) -> Result<T, gate::Error>,
    ) -> Result<T> {
        let InPlace { session, lease, fs, open, path, dry_run, .. } = self;
        let gate = Gate { fs, clock: &session.clock, open, path, allowed, dry_run: *dry_run };
        let done = job(gate, lease, &mut session.watch());
        done.map_err(|error| for_gate(error, &session.context(path)))
    }

    /// Carries out `change` if it passes the gate, or only checks it in a dry run.
    pub fn execute(&mut self, change: &Change, allowed: Losses) -> Result<(Changed, Forgone)> {
        let origin = self.origin.clone();
        self.at_gate(allowed, |gate, lease, observer| {
            gate.execute(lease, &origin, change, observer)
        })
    }

    /// Ends a dry run whose plan has passed the gate. `write` does the work of the real job in the session
    /// that it is given, which keeps all writes in memory. Returns the report on that result.
    pub fn rehearse(
        &mut self,
        allowed: Losses,
        write: impl FnOnce(&Session, &mut Self) -> Result<Change>,
    ) -> Result<Changed> {
        self.fs = self.lease.write_to_memory();
        let in_memory = self.session.with_fs(Arc::clone(&self.fs));
        let dry_run = std::mem::replace(&mut self.dry_run, false);
        let change = write(&in_memory, self);
        self.dry_run = dry_run;
        Ok(self.execute(&change?, allowed)?.0)
    }

    /// As [`InPlace::execute`]. Adds to `answer` what has happened, and how the node is now.
    pub fn carry_out<R>(
        mut self,
        change: &Change,
        allowed: Losses,
        answer: &mut Answer<R>,
    ) -> Result<()> {
        let (changed, _) = self.execute(change, allowed)?;
        self.report(changed, change.new_log_path(), answer);
        Ok(())
    }

    pub fn failure(&self, error: Error) -> Box<Failure> {
        for_change(error, &self.session.context(&self.path))
    }

    /// Gives a dry run the exit code that the check after the change would give the real run.
    fn foresee<R>(&self, foreseen: &[Finding], answer: &mut Answer<R>) -> Option<Afterwards> {
        let foreseen: Findings = foreseen.iter().cloned().collect();
        let exit = answer.exit.more_serious(Exit::of_findings(&foreseen));
        // A revert succeeds even if the old files are damaged.
        if exit == answer.exit || self.verb == Verb::Revert {
            return None;
        }
        answer.exit = exit;
        Some(Afterwards::Foreseen(foreseen))
    }

    /// Adds `changed` to `answer`. The node is verified if it has got new files.
    pub fn report<R>(&self, changed: Changed, new_log: Option<&Path>, answer: &mut Answer<R>) {
        let (session, home) = (self.session, self.lease.node().home());
        let is_there = |path: &&Path| session.fs.metadata(path).is_ok();
        let path =
            [Some(&*self.path), new_log].into_iter().flatten().find(is_there).unwrap_or(home);
        answer.is_plan = self.dry_run;
        if let Some(step) = step_to_grant(&changed.missing_grants) {
            answer.grant = Some(step);
        }
        // The conditions are about the start, which follows the change.
        if changed.effect == Effect::Planned {
            answer.next.push(session.context(path).step_after_plan());
        }
        answer.next.extend(changed.conditions.iter().map(Step::say));
        let revert = session.context(path).on_path(Verb::Revert);
        let mut undo = None;
        let afterwards = match changed.effect {
            Effect::Planned => self.foresee(&changed.foreseen, answer),
            Effect::Applied => {
                undo = Some(Step::run(revert));
                Some(self.verify(path, new_log, answer))
            }
            // The server had run, so the revert is a change of its own.
            Effect::Reverted
                if let (Some(number), [_, ..]) = (changed.number, &changed.kept[..]) =>
            {
                undo = Some(Step::run(revert.flag("change", number.to_string())));
                // A revert succeeds even if the old files are damaged.
                let exit = answer.exit;
                let afterwards = self.verify(path, None, answer);
                if self.verb == Verb::Revert {
                    answer.exit = exit;
                }
                Some(afterwards)
            }
            // A repair that has finished a `revert` leaves the node as it was, perhaps damaged.
            Effect::Reverted if self.verb != Verb::Revert => Some(self.verify(path, None, answer)),
            Effect::AlreadyDone if self.verb == Verb::Repair => {
                Some(self.verify(path, new_log, answer))
            }
            _ => None,
        };
        answer.change = Some(ChangeReport { afterwards, undo, ..self.unchecked_report(changed) });
    }

    /// The report on `changed` alone.
    pub fn unchecked_report(&self, changed: Changed) -> ChangeReport {
        let home = self.lease.node().home().to_owned();
        ChangeReport {
            changed,
            verb: self.verb,
            node: self.path.clone(),
            home,
            afterwards: None,
            undo: None,
        }
    }

    /// `None` unless `dir` has several logs side by side.
    fn worst_log_in(&self, dir: &Path) -> Option<Assessment> {
        let (session, request) = (self.session, self.session.assessing());
        let all = request.run_on_each_log(&session.fs, &session.clock, dir, &mut session.watch());
        if all.len() < 2 {
            return None;
        }
        all.into_iter().map(|log| log.assessment).max_by_key(|it| it.status)
    }

    /// Whether the last change has brought earlier files back to `dir`, in which raftlog reads no log.
    fn has_restored_unread_files(&self, dir: &Path) -> bool {
        let Session { fs, clock, .. } = self.session;
        let last = self.lease.node().changes().last();
        last.is_some_and(|change| ["restore", REVERT].contains(&change.journal.command.as_str()))
            && has_no_readable_log(fs, clock, dir, &self.open).unwrap_or(false)
    }

    fn verify<R>(&self, path: &Path, new_log: Option<&Path>, answer: &mut Answer<R>) -> Afterwards {
        let (session, node) = (self.session, self.lease.node());
        let checked = &node.subject(session.fs.as_ref(), path, new_log);
        if self.has_restored_unread_files(checked) {
            return Afterwards::NoReadableLog;
        }
        let request =
            verify::Request { open: session.open_options(), ..verify::Request::default() };
        let report = request.run(&session.fs, &session.clock, checked, &mut session.watch());
        let is_stray =
            |it: &Finding| it.code == Code::STRAY_FILES && it.severity == Severity::Warning;
        let may_have_several_logs = report.findings.iter().any(is_stray)
            || matches!(&report.problem, Some(verify::Problem::Store(it)) if !it.candidates().is_empty());
        let worst_log = if may_have_several_logs { self.worst_log_in(checked) } else { None };
        let assessment = worst_log.unwrap_or_else(|| Assessment::of_report(report));
        let report = &assessment.report;
        let again = session.context(checked).on_path(Verb::Verify);
        if let Some(problem) = &report.problem
            && report.is_unchecked()
        {
            answer.exit = answer.exit.more_serious(Exit::Warnings);
            answer.next.push(Step::run(again));
            return Afterwards::Unchecked(problem.to_string());
        }
        if report.findings.errors() > 0 && self.verb == Verb::Migrate {
            answer.next.insert(0, Step::both("before any start, see the remedies", again));
        } else if assessment.status != assess::Status::Ok {
            answer.next.push(Step::run(again));
        }
        answer.exit = answer.exit.more_serious(Exit::of_findings(&report.findings));
        Afterwards::Checked(checked.clone(), Box::new(assessment))
    }
}
