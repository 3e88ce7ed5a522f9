//! What the commands that change a node share: the lock, the consent, the check afterwards, and the
//! `raftlog apply` line for a result that is installed later.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::archive::Sha;
use crate::assess::{self, Assessment};
use crate::backup::has_no_readable_log;
use crate::change::{
    Change, Changed, Effect, Error, Fingerprint, Installation, Lease, Lineage, Node, Origin, REVERT,
};
use crate::event::{Observer, Unobserved};
use crate::fastlog::paths::absolute;
use crate::gate::{self, Forgone, Gate, Judged};
use crate::model::change::Losses;
use crate::model::{Code, Finding, Findings, Severity};
use crate::store::journal::Status;
use crate::store::redb::described::LogLayout;
use crate::store::servers::usual_place_of_log;
use crate::store::{Format, OpenOptions, StoreError};
use crate::ui::failure::{Context, Failure, Kind, Result};
use crate::ui::flags::KnownArgs;
use crate::ui::pipe::is_piped;
use crate::ui::quote::{quoted_path, redb_flags};
use crate::ui::report::changed::{self, Place};
use crate::ui::report::output::tell;
use crate::ui::report::status::Status as Verdict;
use crate::ui::report::table::detail;
use crate::ui::report::{Exit, diagnosis, durability, findings, start, words};
use crate::ui::session::{Answer, Session, exit_for_severity};
use crate::ui::step::Step;
use crate::ui::{errors, grants, location};
use crate::verify;
use crate::vfs::graft::Graft;
use crate::vfs::os::OsFs;
use crate::vfs::{Clock, Fs};

/// A locked node that a command is about to change.
pub struct InPlace<'s> {
    session: &'s Session,
    pub lease: Lease<'s>,
    pub origin: Origin,
    /// Shows the node, and the new files of its change.
    pub fs: Arc<dyn Fs>,
    open: OpenOptions,
    /// The node, as the operator named it.
    path: PathBuf,
    dry_run: bool,
}

impl Session {
    pub fn node(&self, path: &Path) -> Result<Node> {
        refuse_pipe(path)?;
        Node::at(&self.fs, path, &self.open_options())
            .map_err(|error| failure(error, &self.context(path)))
    }

    /// The request to assess a node, with the flags that all commands share.
    pub fn assessing(&self, known: &KnownArgs) -> assess::Request {
        let mut request = assess::Request::default();
        (request.check.open, request.check.scratch) = (self.open_options(), self.scratch_dir());
        (request.bases, request.is_sole_voter) = (known.base.clone(), known.sole_voter);
        request
    }

    /// Locks the node at `path`, and waits for that for up to `--lock-timeout`.
    pub fn lock_node(&self, origin: Origin, path: &Path, dry_run: bool) -> Result<InPlace<'_>> {
        self.lock_prepared(origin, path, &|node| node, dry_run)
    }

    fn lock_prepared(
        &self,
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
        let lease = lease.map_err(|error| failure(error, &self.context(path)))?;
        let (fs, open) = (Arc::clone(&self.fs), self.open_options());
        Ok(InPlace { session: self, lease, origin, fs, open, path: path.to_owned(), dry_run })
    }

    /// Locks the node for `command`. `None` if the same command was interrupted there: its change is then
    /// finished, and reported in `answer`.
    pub fn in_place<R>(
        &self,
        command: &str,
        path: &Path,
        dry_run: bool,
        answer: &mut Answer<R>,
    ) -> Result<Option<InPlace<'_>>> {
        self.in_place_with(command, path, &|node| node, dry_run, answer)
    }

    /// As [`Session::in_place`], for a node that is adjusted before it is locked.
    pub fn in_place_with<R>(
        &self,
        command: &str,
        path: &Path,
        prepare: &dyn Fn(Node) -> Node,
        dry_run: bool,
        answer: &mut Answer<R>,
    ) -> Result<Option<InPlace<'_>>> {
        let mut request = request_of(self.context(path));
        // The same command line with an edited layout file is another request.
        if let Some(layout) = LogLayout::given_in(&self.open_options().redb) {
            request += &format!(" layout:{}", Sha::of(&[layout.printed().text.as_bytes()]));
        }
        let origin = Origin::new(command, request);
        self.lock_prepared(origin, path, prepare, dry_run)?.unless_interrupted(answer)
    }

    /// Names the `paths` that a change replaces behind a link, even with `--quiet`. The exit code stays,
    /// because a node with a second disk looks the same as its copy.
    pub fn warn_of_links<R>(&self, paths: &[String], answer: &mut Answer<R>) {
        if paths.is_empty() {
            return;
        }
        self.warn(&changed::links_warning(paths), answer);
    }

    /// Prints a `warning` that does not change the exit code, even with `--quiet`.
    pub fn warn<R>(&self, warning: &str, answer: &mut Answer<R>) {
        if self.flags.messages.quiet && !self.flags.output.is_json() {
            tell(&format!("warning: {warning}\n"));
        } else {
            answer.text += &detail("warning", warning);
        }
    }

    /// The step that installs a result in the node at `path`. The caller still holds the node's lock.
    pub fn step_to_apply(&self, path: &Path, installation: &Installation) -> Result<Step> {
        Ok(Step::run(
            self.apply_command(path, installation)? + &self.flags_of_apply(installation.losses),
        ))
    }

    /// The command of [`Session::step_to_apply`], without the flags of [`Session::flags_of_apply`].
    pub fn apply_command(&self, path: &Path, installation: &Installation) -> Result<String> {
        let node = self.node(path)?;
        let fingerprint = installation.change(&node, &self.open_options()).and_then(|change| {
            Fingerprint::of(&node, Some(&change), installation.losses, &mut self.watch())
        });
        let fingerprint = fingerprint.map_err(|error| failure(error, &self.context(path)))?;
        Ok(installation.command(path, fingerprint))
    }

    /// The flags that locate the node from any directory, and those that allow `losses`. Each has a
    /// leading space.
    pub fn flags_of_apply(&self, losses: Losses) -> String {
        let wal_dirs = self
            .flags
            .wal_dir
            .iter()
            .map(|dir| format!(" --wal-dir {}", quoted_path(&absolute(&OsFs, dir))));
        let schema = self.flags.redb.schema();
        let redb = match LogLayout::file_in(&schema) {
            Some(file) => {
                let others = schema.without_schema();
                format!(
                    " --redb-layout {}{}",
                    quoted_path(&absolute(&OsFs, file.as_ref())),
                    redb_flags(&others)
                )
            }
            None => redb_flags(&schema),
        };
        wal_dirs.chain([redb, consent_flag(losses)]).collect()
    }
}

fn refuse_pipe(node: &Path) -> Result<()> {
    if !is_piped(node) {
        return Ok(());
    }
    let message = format!("{}: this is a pipe, not a node; nothing was changed", words::path(node));
    Err(Failure::new(Kind::Refused, message).hint("specify the data directory of the node"))
}

/// The command that installs in `node` a `result` that another program is yet to write. For a node that
/// cannot be read, it is the command that says why.
pub fn command_to_apply_later(
    result: &Path,
    node: &Path,
    losses: Losses,
    consent: Losses,
) -> String {
    let mut fs: Arc<dyn Fs> = Arc::new(OsFs);
    let wal_dir = location::wal_dir_of(node).zip(usual_place_of_log(&OsFs, node));
    if let Some(graft) =
        wal_dir.as_ref().and_then(|(dir, place)| Graft::new(Arc::clone(&fs), place, dir).ok())
    {
        fs = Arc::new(graft);
    }
    let found = Node::at(&fs, node, &OpenOptions::default());
    let Ok(fingerprint) = found.and_then(|it| Fingerprint::of(&it, None, losses, &mut Unobserved))
    else {
        return location::command("verify", node, "");
    };
    let wal_flag =
        wal_dir.map(|(dir, _)| format!(" --wal-dir {}", quoted_path(&absolute(&OsFs, &dir))));
    Installation::of(result).command(node, fingerprint)
        + &wal_flag.unwrap_or_default()
        + &location::redb_flags()
        + &consent_flag(consent)
}

/// The flag that allows `losses`, with a leading space. Empty if there are none.
pub fn consent_flag(losses: Losses) -> String {
    match losses {
        Losses::NONE => String::new(),
        losses => format!(" --allow-loss {}", losses.names().join(",")),
    }
}

/// The command line without the flags that do not decide its result.
fn request_of(context: Context) -> String {
    const OF_OUTPUT: [&str; 6] = ["json", "output", "quiet", "verbose", "progress", "color"];
    const OF_RUN: [&str; 6] = ["dry-run", "live", "pause", "yes", "lock-timeout", "allow-loss"];
    context.without(&OF_OUTPUT).without(&OF_RUN).command_line()
}

impl InPlace<'_> {
    /// `None` if an interrupted run of the same command was finished instead. `repair` finishes any.
    pub fn unless_interrupted<R>(mut self, answer: &mut Answer<R>) -> Result<Option<Self>> {
        let Some(unfinished) = self.lease.node().unfinished() else { return Ok(Some(self)) };
        let is_own = self.origin.has_made(unfinished) && unfinished.status == Status::Applying;
        if self.origin.command != "repair" && !is_own {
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
        done.map_err(|error| refusal(error, &session.context(path)))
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
        failure(error, &self.session.context(&self.path))
    }

    /// Gives a dry run the exit code that the check after the change would give the real run.
    fn report_foreseen<R>(&self, foreseen: &[Finding], answer: &mut Answer<R>) {
        let foreseen: Findings = foreseen.iter().cloned().collect();
        let exit = answer.exit.more_serious(exit_for_severity(foreseen.worst(), false));
        // A revert succeeds even if the old files are damaged.
        if exit != answer.exit && self.origin.command != "revert" {
            answer.text += &detail("verify", "the node would have these findings afterwards");
            answer.text += &findings::text(&foreseen, self.session.out);
            answer.exit = exit;
        }
    }

    /// Adds `changed` to `answer`. The node is verified if it has got new files.
    pub fn report<R>(&self, changed: Changed, new_log: Option<&Path>, answer: &mut Answer<R>) {
        let (session, home) = (self.session, self.lease.node().home());
        let is_there = |path: &&Path| session.fs.metadata(path).is_ok();
        let path =
            [Some(&*self.path), new_log].into_iter().flatten().find(is_there).unwrap_or(home);
        let place = if answer.text.is_empty() {
            Place::First
        } else if self.origin.command == "migrate" {
            Place::AfterConversion
        } else {
            Place::AfterJob
        };
        answer.text += &changed::text(&changed, (&self.path, home), place, session.out);
        session.warn_of_links(&changed.behind_links, answer);
        answer.is_plan = self.dry_run;
        grants::report(&changed.missing_grants, answer);
        // The conditions are about the start, which follows the change.
        if changed.effect == Effect::Planned {
            answer.next.steps([session.context(path).step_after_plan()]);
        }
        answer.next.steps(changed.conditions.iter().map(Step::say));
        match changed.effect {
            Effect::Planned => self.report_foreseen(&changed.foreseen, answer),
            Effect::Applied => {
                answer.undo = Some(Step::run(session.context(path).on_path("revert")));
                self.verify(path, new_log, answer);
            }
            // The server had run, so the revert is a change of its own.
            Effect::Reverted
                if let (Some(number), [_, ..]) = (changed.number, &changed.kept[..]) =>
            {
                let revert = session.context(path).on_path("revert");
                answer.undo = Some(Step::run(format!("{revert} --change {number}")));
                // A revert succeeds even if the old files are damaged.
                let exit = answer.exit;
                self.verify(path, None, answer);
                if self.origin.command == "revert" {
                    answer.exit = exit;
                }
            }
            // A repair that has finished a `revert` leaves the node as it was, perhaps damaged.
            Effect::Reverted if self.origin.command != "revert" => self.verify(path, None, answer),
            Effect::AlreadyDone if self.origin.command == "repair" => {
                self.verify(path, new_log, answer);
            }
            _ => {}
        }
        answer.change = Some(changed);
    }

    /// `None` unless `dir` has several logs side by side.
    fn worst_log_in(&self, dir: &Path) -> Option<Assessment> {
        let (session, request) = (self.session, self.session.assessing(&KnownArgs::default()));
        let all = request.run_on_each_log(&session.fs, &session.clock, dir, &mut session.watch());
        if all.len() < 2 {
            return None;
        }
        all.into_iter().map(|log| log.assessment).max_by_key(|it| Verdict::from(it.status))
    }

    /// Whether the last change has brought earlier files back to `dir`, in which raftlog reads no log.
    fn has_restored_unread_files(&self, dir: &Path) -> bool {
        let Session { fs, clock, .. } = self.session;
        let last = self.lease.node().changes().last();
        last.is_some_and(|change| ["restore", REVERT].contains(&change.journal.command.as_str()))
            && has_no_readable_log(fs, clock, dir, &self.open).unwrap_or(false)
    }

    fn verify<R>(&self, path: &Path, new_log: Option<&Path>, answer: &mut Answer<R>) {
        let (session, node) = (self.session, self.lease.node());
        let checked = &node.subject(session.fs.as_ref(), path, new_log);
        if self.has_restored_unread_files(checked) {
            answer.text +=
                &detail("verify", "no log was checked, because raftlog can read none here");
            return;
        }
        let mut request = verify::Request::default();
        request.open = session.open_options();
        let report = request.run(&session.fs, &session.clock, checked, &mut session.watch());
        let is_stray =
            |it: &Finding| it.code == Code::STRAY_FILES && it.severity == Severity::Warning;
        let may_have_several_logs = report.findings.iter().any(is_stray)
            || matches!(&report.problem, Some(verify::Problem::Store(it)) if !it.candidates().is_empty());
        let worst_log = if may_have_several_logs { self.worst_log_in(checked) } else { None };
        let assessment = worst_log.unwrap_or_else(|| Assessment::of_report(report));
        let report = &assessment.report;
        let again = session.context(checked).on_path("verify");
        if let Some(problem) = &report.problem
            && report.is_unchecked()
        {
            let why = words::escaped_except_backslashes(&problem.to_string());
            answer.text +=
                &detail("verify", &format!("{} ({why})", session.out.warning("not done")));
            answer.exit = answer.exit.more_serious(Exit::Warnings);
            return answer.next.push(again);
        }
        let worst = report.findings.worst().filter(|worst| *worst > Severity::Info);
        let (paint, start) = (session.out, report.start.as_ref());
        let status = Verdict::from(assessment.status);
        let outlook = diagnosis::outlook(&assessment);
        if report.findings.errors() > 0 {
            let outlook = outlook.as_deref().unwrap_or("the log has errors");
            let node = words::path(checked);
            let meaning = format!("{node}: the change was made, but {outlook}");
            answer.text.insert_str(0, &status.line(meaning, paint));
        }
        let mut outlook = outlook.map_or(String::new(), |it| format!(": {it}"));
        if answer.chown.is_some() && status == Verdict::Ok {
            outlook += ", if the server's user can open the new files";
        }
        if report.is_state_unchecked {
            outlook += &format!(" ({})", diagnosis::STATE_UNCHECKED);
        }
        answer.text += &detail("verify", &(status.word(paint) + &outlook));
        // The report of a conversion has named the level.
        if self.origin.command != "migrate" {
            answer.text += &durability::detail_line(report.durability);
        }
        answer.text.extend(start.filter(|_| !paint.is_brief).map(|it| start::text(it, paint)));
        if worst.is_some() {
            answer.text += &findings::text(&report.findings, session.out);
        }
        if report.findings.errors() > 0 && self.origin.command == "migrate" {
            answer.next.0.insert(0, Step::both("before any start, see the remedies", again));
        } else if status != Verdict::Ok {
            answer.next.push(again);
        }
        answer.exit = answer.exit.more_serious(exit_for_severity(worst, false));
    }
}

/// The failure for a change that needs consent to these `losses`, without hints.
pub fn loss_failure(losses: Losses, context: &Context) -> Box<Failure> {
    let (node, error) = (words::path(&context.path), Error::Loss(losses));
    Failure::new(Kind::Loss, format!("{node}: {error}; nothing was changed"))
}

pub fn step_to_accept(losses: Losses, context: &Context) -> Step {
    let again = context.without(&["allow-loss"]).rerun_with(consent_flag(losses).trim_start());
    Step::both("to accept that loss", again)
}

/// The failure for a change that has not passed the gate of the node at the path of `context`.
pub fn refusal(error: gate::Error, context: &Context) -> Box<Failure> {
    let message = format!("{}: {error}; nothing was changed", words::path(&context.path));
    let refused = Failure::new(Kind::Refused, message);
    match error {
        gate::Error::Change(error) => failure(error, context),
        gate::Error::Consent(judged) => for_consent(&judged, context),
        gate::Error::Outside(_) => refused.hints([
            Step::say("make a trial copy with cp -aL, which copies the files behind the links"),
            Step::both(
                "if this is the node itself",
                context.rerun_with("--allow-loss other-files"),
            ),
        ]),
        gate::Error::Unreadable { server, format } => {
            let instead = server.format_instead_of(format).map(|other| {
                let command = if context.has("to") {
                    context.without(&["to"]).rerun_with(&format!("--to {other}"))
                } else {
                    format!("{} --to {other} --in-place", context.on_path("migrate"))
                };
                Step::both(format!("{}'s own alternative format is {other}", server.name), command)
            });
            let copy = format!("{} NEW --to {format}", context.on_path("migrate"));
            refused.hints(instead).hints([Step::both("to write a copy outside the node", copy)])
        }
        _ => refused.hints([Step::both("to see what the node needs", context.on_path("verify"))]),
    }
}

fn for_consent(
    Judged { change, forgone, converts_back, has_own_records, .. }: &Judged,
    context: &Context,
) -> Box<Failure> {
    let node = words::path(&context.path);
    let mut accept = step_to_accept(change.losses, context);
    let mut later_files = None;
    if !change.later_files().is_empty() {
        accept = step_to_accept(change.losses.and(Losses::OTHER_FILES), context);
        later_files = Some(Step::say(format!(
            "other-files moves {} to the old files, because they may not fit the restored ones",
            changed::later_files_words(change.later_files())
        )));
    }
    let is_restore = matches!(*change.lineage(), Lineage::Backup { .. });
    let (files, deed) = if is_restore { ("backup", "restore") } else { ("result", "change") };
    if let Some(why) = &forgone.stranger {
        let message =
            format!("{node}: the {files} does not belong to this node: {why}; nothing was changed");
        let say = "only if this node is to become that member, and no other server runs as that \
                   member, give up the node's own identity and data";
        let other_files = changed::other_files_words(&forgone.other_files);
        return Failure::new(Kind::Refused, message)
            .hint(format!("use a {files} of this node"))
            .hints(other_files.map(|lost| Step::say(format!("the {deed} also loses {lost}"))))
            .hints(later_files)
            .hints([Step { say: Some(say.to_owned()), ..accept }]);
    }
    let lost = changed::lost_words(forgone).join(", and ");
    let mut failure = loss_failure(change.losses, context);
    if !lost.is_empty() && *change.lineage() != Lineage::Derived {
        failure.message = format!("{node}: the {deed} loses {lost}; nothing was changed");
    }
    if *change.lineage() == Lineage::Derived
        && let Some(lost) = changed::other_files_words(&forgone.other_files)
    {
        let mut all = change.losses.beyond(Losses::OTHER_FILES).names();
        all.push(&lost);
        let lost = all.join(", and ");
        failure.message = format!("{node}: the {deed} loses {lost}; nothing was changed");
        // The line may have the consent to other losses, such as those of a conversion.
        accept.command = Some(context.rerun_with(consent_flag(change.losses).trim_start()));
    }
    if forgone.is_node_damaged && is_restore {
        let verify = context.on_path("verify");
        failure.hints.push(Step::both("a repair may keep more data; to see how", verify));
    }
    if !forgone.other_files.is_empty() {
        let say = if is_restore {
            "if those files are another program's, restore into a new directory instead, without \
             --in-place"
        } else {
            "if those files are another program's, stop that program, and move them to another \
             directory first"
        };
        failure.hints.push(Step::say(say));
    }
    if forgone.other_files.is_empty() && !forgone.behind_links.is_empty() {
        failure.hints.push(Step::say(changed::links_warning(&forgone.behind_links)));
    }
    let mut beside_log = Losses::OTHER_FILES;
    beside_log.contents = true;
    let loses_writes = change.losses.beyond(beside_log) != Losses::NONE;
    if loses_writes && let Some(format) = converts_back {
        let convert = match format {
            Format::Redb => context.on_path("rollback"),
            _ if *has_own_records => context.on_path("migrate") + " --in-place --own-records",
            _ => format!("{} --to {format} --in-place", context.on_path("migrate")),
        };
        failure
            .hints
            .push(Step::both("to keep those writes, convert the log back instead", convert));
    }
    if *change.lineage() == Lineage::Earlier {
        failure.hints.extend(change.conditions.iter().map(Step::say));
    }
    failure.hints(later_files).hints([accept])
}

/// The failure for a change to the node at the path of `context`.
pub fn failure(error: Error, context: &Context) -> Box<Failure> {
    let message = format!("{}: {error}", words::path(&context.path));
    let refused = || Failure::new(Kind::Refused, &message);
    let verify = || Step::both("to check the current state of the node", context.on_path("verify"));
    let next_steps = || {
        [
            Step::both(
                "to finish the interrupted change",
                context.on_path("repair") + " --in-place",
            ),
            Step::both("to keep the old files instead", context.on_path("revert")),
        ]
    };
    match error {
        Error::Store(error @ StoreError::Locked { .. }) => {
            Failure::new(Kind::Locked, format!("{error}; nothing was changed"))
                .hints(errors::hints_for_live(None, context))
                .hint("stop the server, and prevent its service manager from restarting it")
                .hints([Step::both(
                    "to wait for the lock",
                    context.without(&["lock-timeout"]).rerun_with("--lock-timeout 30s"),
                )])
        }
        Error::Store(StoreError::Io(error)) => {
            let mut failure = errors::for_io(&error, context);
            failure.message.push_str("; nothing was changed");
            if failure.kind == Kind::NoSpace {
                let space = if context.has("keep-in") {
                    "free about 64 KiB on the node's disk for the journal, and check the space in DIR"
                } else {
                    "the node's disk needs enough space for both the new files and the old files"
                };
                failure.hints.insert(0, Step::say(space));
                let elsewhere = "if the log is a single file, the old log can be moved to another \
                                 disk first. DIR must survive a reboot";
                failure.hints.extend(
                    (context.is_command("apply") && !context.has("keep-in"))
                        .then(|| Step::both(elsewhere, context.rerun_with("--keep-in DIR"))),
                );
            }
            failure
        }
        Error::Store(error) => errors::for_store(error, context),
        Error::Unrecognised(path, error) => {
            let failure =
                errors::for_store(*error, &Context { path: path.clone(), ..context.clone() });
            if path == context.path {
                return failure;
            }
            let message = format!("the result cannot be installed: {}", failure.message);
            Failure::new(Kind::Refused, message)
                .hint("create the result again; the node is unchanged")
        }
        Error::Busy => Failure::new(Kind::Locked, message)
            .hint("wait until the other raftlog process has finished"),
        Error::Opened(..) => Failure::new(Kind::Locked, message)
            .hint("stop the server, and prevent its service manager from restarting it"),
        Error::OtherUnfinished { .. } => refused().hints(next_steps()),
        Error::NodeDiffers => refused()
            .hint(
                "installing this result could lose later writes and votes. If the node still needs \
                 the change, create the result again",
            )
            .hints([verify()]),
        Error::ResultDiffers(_) => {
            refused().hint("use the command exactly as it was printed, or create the result again")
        }
        Error::HasRun { .. } => refused()
            .hint(
                "nothing was changed. Later changes must be reverted first, and a file that the \
                 server has consumed, such as peers.json, cannot be taken back",
            )
            .hints([Step::both(
                "to leave the node as it is, and move the old files out of it",
                context.on_path("discard") + " --move-to DIR",
            )]),
        Error::NoChange => Failure::new(Kind::NotFound, message).hint(
            "specify the data directory that was changed. After `raftlog discard`, the old files \
             can only be restored from a backup",
        ),
        Error::KeptChanged { .. } => refused().hint(
            "nothing was changed. To undo a conversion, convert the log back; otherwise restore a \
             backup",
        ),
        Error::KeptMissing(_) => {
            refused().hint("if the missing path is on a separate disk, mount that disk")
        }
        Error::Untrusted { .. } => refused().hint("run this command as that user"),
        Error::Mismatch(_) => Failure::new(Kind::Mismatch, message + "; nothing was changed")
            .hint("check the disk and the memory, and try again"),
        Error::Unfinished(cause) => {
            let cause = failure(*cause, context);
            let kind = if cause.kind == Kind::NoSpace { Kind::NoSpace } else { Kind::Io };
            let failure = Failure::new(kind, message)
                .hint("fix the cause first, and do not move any files manually")
                .hints(next_steps());
            Box::new(Failure { causes: cause.causes, ..*failure })
        }
        Error::Unfit(..) => {
            Failure::new(Kind::Refused, format!("{error}; nothing was changed")).hints([verify()])
        }
        _ => refused().hints([verify()]),
    }
}
