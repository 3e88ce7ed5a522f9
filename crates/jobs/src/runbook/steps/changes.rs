//! The parts of a runbook's steps that back up, convert, switch and roll back one node.

use std::path::{Path, PathBuf};

use jiff::Timestamp;
use raftlog_model::Selection;
use raftlog_model::change::{Action, Losses};
use raftlog_store::journal::{Recorded, resolved};
use raftlog_store::target::remove_tree;
use raftlog_store::{Format, Level, quoted_path, unused_name, with_suffix};
use raftlog_vfs::{Clock, OpenMode, parent_of};

use crate::change::{self, Change, Changed, Fingerprint, Installation, Lease, Origin};
use crate::compare;
use crate::exit::Exit;
use crate::failure::change::for_gate;
use crate::failure::{Failure, Kind, Result, for_store};
use crate::gate::{self, Gate};
use crate::node::NodeState;
use crate::operations::migrate::Job;
use crate::runbook::abandoned_state;
use crate::runbook::steps::calls::Call;
use crate::runbook::steps::{COMMAND, Event, Member, Outcome, SWITCH, Stop};
use crate::runbook::strays::{self, Places, Verdict};

/// The names in the directory of a converted log.
const CONVERTED_LOG: &str = "log";
const FINGERPRINT: &str = "fingerprint";

impl Member<'_> {
    /// Shows what the conversion of a stopped node would do.
    pub(super) fn plan(&self) -> Outcome {
        if self.is_partly_changed() {
            self.say("the freeze step will finish its interrupted change");
            return Ok(());
        }
        let strays = self.strays()?;
        let moves_state = self
            .state
            .iter()
            .any(|state| strays.iter().any(|stray| self.is_same_path(stray, state)));
        if strays.contains(&self.new_log) && !moves_state {
            self.require_free_state()?;
        }
        let strays: Vec<String> = strays.iter().map(|it| it.display().to_string()).collect();
        if !strays.is_empty() {
            self.say(&format!(
                "the freeze step will move these files out of the data directory: {}",
                strays.join(", ")
            ));
        } else if self.needs_kept_log() {
            self.say(&format!("the freeze step will restore {}", self.kept_log().display()));
        } else if !self.is_switched()? {
            self.require_old_log()?;
            self.migrate("planning", self.dry_run())?;
            self.rehearse_backup()?;
        }
        Ok(())
    }

    /// The command that plans the conversion.
    pub(super) fn dry_run(&self) -> Call<Job> {
        let conversion = self.conversion(&self.log, &self.new_log, self.to);
        conversion.in_place().dry_run().other_tables_to(self.state.as_ref())
    }

    /// Leaves a stopped node with exactly one log.
    pub(super) fn tidy(&self) -> Outcome {
        if self.is_partly_changed() {
            self.lease()?.finish(false, &mut self.session.watch()).map_err(self.refusal())?;
            self.say("finished an interrupted change");
        }
        let strays = self.strays()?;
        if !strays.is_empty() {
            let stays_on_fastlog = self.from.format == Format::Redb
                && self.has_log_at(&self.new_log)
                && !strays.contains(&self.new_log);
            let remove = |path: PathBuf| {
                if stays_on_fastlog && path == self.log {
                    self.placeholder()
                } else {
                    Action::SetAside(path)
                }
            };
            self.change(strays.into_iter().map(remove))?;
        }
        if self.needs_kept_log() {
            let (kept, at) = (self.kept_log(), self.log.clone());
            self.say(&format!("restoring {}", kept.display()));
            self.change([match self.last_switch() {
                Some(_) => Action::Install { new: kept, at },
                None => Action::Move { from: kept, to: at },
            }])?;
        }
        self.place_state()?;
        if !self.has_log_at(self.current_log()) {
            let text = format!("there is no log at {}", self.current_log().display());
            return Err(self.failure(Kind::NotFound, &text).into());
        }
        Ok(())
    }

    /// The logs and snapshots that do not belong to the node. Stops with exit code 4 if the operator
    /// must choose a log.
    fn strays(&self) -> Outcome<Vec<PathBuf>> {
        let (session, kept) = (self.session, self.kept_log());
        let places = Places { log: &self.log, new_log: &self.new_log, kept: &kept };
        let mut open = |path: &Path| session.open(path, &session.open_options());
        match strays::find(self.fs(), self.procedure, places, self.keep, &mut open) {
            Ok(Verdict::Strays(mut paths)) => {
                paths.retain(|it| ![&self.log, &self.new_log].contains(&it) || self.has_log_at(it));
                if !paths.contains(&self.log) {
                    self.refuse_later_fastlog()?;
                }
                if paths.contains(&self.new_log) {
                    paths.extend(abandoned_state(&session.fs, &self.new_log, self.data));
                }
                Ok(paths)
            }
            Ok(Verdict::Undecided { what, sides, names }) => {
                (self.tell)(Event::Refused(&undecided(what, sides, &names)));
                Err(Stop::Reported(Exit::Partial))
            }
            Err(error) => Err(for_store(error, &session.context(&self.log)).into()),
        }
    }

    /// Fails if the application may have run on a FastLog that `NEW_LOG` does not name, unless the
    /// operator has chosen the redb log.
    fn refuse_later_fastlog(&self) -> Result<()> {
        let (session, name) = (self.session, self.log.file_name().unwrap_or_default());
        if self.from.format != Format::Redb || self.keep.is_some_and(|keep| name == keep) {
            return Ok(());
        }
        let mut open = |path: &Path| session.open(path, &self.alone());
        let later =
            strays::later_fastlog(&session.fs, self.data, &self.log, &self.new_log, &mut open)
                .map_err(|error| for_store(error, &session.context(&self.log)))?;
        let Some(fastlog) = later else { return Ok(()) };
        let text = format!(
            "the FastLog {} may have later writes than {}",
            fastlog.display(),
            self.log.display()
        );
        let setting = self.setting("NEW_LOG", &fastlog);
        Err(self
            .failure(Kind::Refused, &text)
            .hint(format!("if the application has run on that FastLog, {setting}"))
            .hint(format!(
                "if it is an unused copy or belongs to another log, set KEEP={}",
                quoted_path(Path::new(name))
            )))
    }

    fn execute(
        &self,
        lease: &mut Lease<'_>,
        origin: &Origin,
        change: &Change,
        allowed: Losses,
    ) -> Result<Changed> {
        let (session, path) = (self.session, self.current_log());
        let (open, dry_run) = (&session.open_options(), false);
        let gate = Gate { fs: &session.fs, clock: &session.clock, open, path, allowed, dry_run };
        let done = gate.execute(lease, origin, change, &mut session.watch());
        let failure = |error: gate::Error| {
            let has_other_files =
                matches!(&error, gate::Error::Consent(it) if it.change.losses.other_files);
            let mut failure = for_gate(error, &session.context(path));
            // The hinted command adds --allow-loss, which the steps of a runbook do not take.
            if has_other_files {
                failure.hints.retain(|hint| hint.command.is_none());
            }
            failure
        };
        Ok(done.map_err(failure)?.0)
    }

    /// Makes a change that is no switch, and moves what it replaces to `BACKUPS`.
    fn change(&self, actions: impl IntoIterator<Item = Action>) -> Result<()> {
        let origin = Origin::new(COMMAND, "tidy");
        // The script has compared the files that it moves, and its next steps complete the node.
        let change = Change::step_of_procedure(actions);
        let number = self.execute(&mut self.lease()?, &origin, &change, Losses::ALL)?.number;
        self.move_to_backups(|change| Some(change.number) == number, &[])
    }

    /// Moves the old files of the chosen changes, and those of `beside` that exist, to `BACKUPS`.
    fn move_to_backups(
        &self,
        is_chosen: impl Fn(&Recorded) -> bool,
        beside: &[PathBuf],
    ) -> Result<()> {
        let (to, mut watch) = (self.backup_name("old")?, self.session.watch());
        let recorded = [&self.log, &self.new_log].into_iter().map(|log| Some(log.as_path()));
        for log in [None].into_iter().chain(recorded) {
            if log.is_some_and(|log| !self.changes_to(log).iter().any(&is_chosen)) {
                continue;
            }
            let node = self.node(log).map_err(self.refusal())?.with_only(&is_chosen);
            let beside = if log.is_none() { beside } else { &[] };
            let discarded = node.discard(beside, Some(&to), false, &mut watch);
            for dir in discarded.map_err(self.refusal())?.moved_to {
                self.say(&format!("moved the files that it no longer needs to {dir}"));
            }
        }
        Ok(())
    }

    /// A free path in `BACKUPS` with the node's name, the time and `ending`. Creates `BACKUPS`.
    fn backup_name(&self, ending: &str) -> Result<PathBuf> {
        self.create_dirs(self.backups)?;
        let now = i64::try_from(self.session.clock.wall().as_secs()).unwrap_or_default();
        let time = Timestamp::from_second(now).unwrap_or_default().strftime("%Y%m%d-%H%M%S");
        let stem = self.backups.join(format!("{}.{time}", self.name));
        Ok(unused_name(self.fs(), &stem, &format!(".{ending}")))
    }

    fn create_dirs(&self, dir: &Path) -> Result<()> {
        if self.exists(dir) {
            return Ok(());
        }
        self.create_dirs(parent_of(dir))?;
        let created = self.fs().create_dir(dir).and_then(|()| self.fs().sync_dir(parent_of(dir)));
        created.map_err(self.session.io_failure("create", dir))
    }

    fn write(&self, file: &Path, text: &str) -> Result<()> {
        let _may_not_exist = self.fs().remove(file);
        self.session.write_file(self.session.target(file, true)?, text)
    }

    /// Gives the state machine its name, if an earlier script was interrupted before it did so.
    fn place_state(&self) -> Result<()> {
        let Some((from, to)) = self.pending_state().zip(self.state.clone()) else { return Ok(()) };
        if self.exists(&to) {
            let text = format!("a server was started too early and has created {}", to.display());
            let hint = format!(
                "the state machine is in {}: move the newly created file out of the directory",
                from.display()
            );
            return Err(self.failure(Kind::Refused, &text).hint(hint));
        }
        self.change([Action::Move { from, to }])
    }

    fn is_in_data_dir(&self, path: &Path) -> bool {
        resolved(self.fs(), path).starts_with(resolved(self.fs(), self.data))
    }

    pub(super) fn back_up(&self) -> Outcome {
        let archive = self.backup_name("tar.gz")?;
        let mut backup = self.backup(&archive);
        if let Some(state) = &self.state
            && self.exists(state)
            && !self.is_in_data_dir(state)
        {
            self.say(&format!("note: the backup does not contain {}", state.display()));
            backup = backup.alone();
        }
        self.accept("backing up", self.run_backup(backup))?;
        let mut exit = self.run_verify(&archive);
        if exit == Exit::Findings && self.is_cured_by_copy(&self.log) {
            let target = self.backup_name("restored")?;
            exit = self.plan_restore(&archive, &target);
        }
        self.accept("checking the backup", exit)?;
        self.say(&format!("backed up to {}", archive.display()));
        Ok(())
    }

    /// Whether the only errors of `log` are deleted entries that raft-fastlog would bring back (R104).
    fn is_cured_by_copy(&self, log: &Path) -> bool {
        let Ok(opened) = self.session.open(log, &self.session.open_options()) else { return false };
        let node =
            NodeState::read((&opened).into(), Level::Full, None, None, &mut self.session.watch());
        let Ok(findings) = node.map(|node| node.findings()) else { return false };
        let mut errors = findings.iter().filter(|it| it.is_error()).peekable();
        errors.peek().is_some() && errors.all(|it| opened.store.format().is_cured_by_copy(it.code))
    }

    fn verify(&self) -> Outcome {
        let log = self.current_log().display();
        match self.run_verify(self.node_path()) {
            Exit::Findings if self.is_cured_by_copy(self.current_log()) => {
                self.say(&format!(
                    "note: converting {log} removes its only errors, which are resurrected entries \
                     (R104)"
                ));
                Ok(())
            }
            exit => self.accept(&format!("checking {log}"), exit),
        }
    }

    fn is_switched(&self) -> Result<bool> {
        let is_switched = self.has_format(&self.new_log, self.to.format)?;
        if is_switched && self.has_two_logs() {
            let text = format!("it has both {} and {}", self.log.display(), self.new_log.display());
            return Err(self.failure(Kind::Refused, &text).hint("run the freeze step"));
        }
        if is_switched {
            self.say("already switched");
        }
        Ok(is_switched)
    }

    fn require_old_log(&self) -> Result<()> {
        if self.has_format(&self.log, self.from.format)? {
            return self.check_free_state();
        }
        let text = format!("no log of format {} at {}", self.from.format, self.log.display());
        Err(self.failure(Kind::NotFound, &text))
    }

    fn migrate(&self, task: &str, call: Call<Job>) -> Outcome {
        self.accept_conversion(task, self.run_migrate(call))
    }

    pub(super) fn accept_conversion(&self, task: &str, exit: Exit) -> Outcome {
        if exit == Exit::Refused && self.from.format == Format::Redb {
            self.say(
                "its log was not changed. If a flag is needed, set STATE for \
                 --other-tables-to or --other-tables-from, KEYS for --redb-key, LAYOUT for \
                 --redb-layout, and SCHEMA for --to-redb-schema",
            );
        }
        self.accept(task, exit)
    }

    /// The directory in which the converted log waits for the switch.
    fn converted(&self) -> PathBuf {
        self.backups.join(format!("{}.converted-log", self.name))
    }

    /// Only copies are in that directory, which `convert` can make again.
    fn remove_converted(&self) -> Result<()> {
        let dir = self.converted();
        let removed = remove_tree(self.fs(), &dir);
        removed.map_err(|error| for_store(error, &self.session.context(&dir)))
    }

    /// The converted log and state machine, and their places in the node.
    fn installation(&self) -> Installation {
        let dir = self.converted();
        let mut installation = Installation::of(dir.join(CONVERTED_LOG));
        installation.at = Some(self.new_log.clone());
        let copy_of = |state: &PathBuf| dir.join(state.file_name().unwrap_or_default());
        installation.also.extend(self.state.iter().map(|state| (copy_of(state), state.clone())));
        installation
    }

    fn change_of(&self, installation: &Installation, lease: &Lease<'_>) -> Result<Change> {
        installation
            .change(lease.node(), &self.session.open_options())
            .map(Change::conversion)
            .map_err(self.refusal())
    }

    pub(super) fn convert(&self) -> Outcome {
        if self.is_switched()? {
            return Ok(());
        }
        self.require_old_log()?;
        // No server may write between the conversion and its fingerprint.
        let lease = self.lease()?;
        self.verify()?;
        self.remove_converted()?;
        self.create_dirs(&self.converted())?;
        let installation = self.installation();
        let copy_of_state = installation.also.first().map(|(copy, _)| copy);
        let call = self.conversion(&self.log, &installation.result, self.to);
        let task = format!("converting {}", self.log.display());
        self.migrate(&task, call.other_tables_to(copy_of_state))?;
        let change = self.change_of(&installation, &lease)?;
        let fingerprint =
            Fingerprint::of(lease.node(), Some(&change), Losses::NONE, &mut self.session.watch());
        let fingerprint = fingerprint.map_err(self.refusal())?;
        self.write(&self.converted().join(FINGERPRINT), &fingerprint.to_string())?;
        self.say(&format!("converted to {}", installation.result.display()));
        Ok(())
    }

    fn fingerprint(&self) -> Option<Fingerprint> {
        let file = self.fs().open(&self.converted().join(FINGERPRINT), OpenMode::Read).ok()?;
        let mut bytes = vec![0; file.size().ok()?.min(1024) as usize];
        raftlog_vfs::read_exact_at(file.as_ref(), 0, &mut bytes).ok()?;
        str::from_utf8(&bytes).ok()?.parse().ok()
    }

    pub(super) fn switch(&self) -> Outcome {
        if self.is_switched()? {
            self.leave_placeholder()?;
            let mut copies = self.leftovers();
            copies.retain(|path| *path == self.converted_beside());
            self.move_to_backups(|_| false, &copies)?;
            return Ok(self.remove_converted()?);
        }
        self.require_old_log()?;
        let Some(fingerprint) = self.fingerprint() else {
            let text = format!("there is no converted log in {}", self.converted().display());
            return Err(self.failure(Kind::NotFound, &text).hint("run the convert step").into());
        };
        let shares_file = || {
            let opened = self.session.open(&self.log, &self.alone());
            opened.is_ok_and(|it| !it.store.other_contents().is_empty())
        };
        if self.from.format == Format::Redb && self.state.is_none() && shares_file() {
            let text = format!("{} also contains the state machine: set STATE", self.log.display());
            return Err(self.failure(Kind::Refused, &text).into());
        }
        // What an earlier script has left must not pass for the log that this switch keeps.
        self.move_to_backups(|_| false, &self.leftovers())?;
        let (mut lease, installation) = (self.lease()?, self.installation());
        let (change, mut watch) = (self.change_of(&installation, &lease)?, self.session.watch());
        match lease.expect(fingerprint, &installation.result, &change, &mut watch) {
            Err(change::Error::NodeDiffers | change::Error::ResultDiffers(_)) => {
                let text = format!(
                    "{}, its copy or a setting changed since it was converted",
                    self.log.display()
                );
                return Err(self
                    .failure(Kind::Damaged, &text)
                    .hint("run the convert step again")
                    .into());
            }
            checked => checked.map_err(self.refusal())?,
        }
        let origin = Origin::new(COMMAND, SWITCH);
        drop(watch);
        self.execute(&mut lease, &origin, &change, Losses::NONE)?;
        self.remove_converted()?;
        self.accept("checking the new log after the switch", self.run_verify(self.node_path()))?;
        self.say(&format!("switched to {}", self.to.format));
        Ok(())
    }

    /// Writes the placeholder, if an earlier script was interrupted before it did so.
    fn leave_placeholder(&self) -> Result<()> {
        if self.from.format != Format::Redb
            || self.exists(&self.log)
            || !self.exists(&self.kept_beside())
        {
            return Ok(());
        }
        self.change([self.placeholder()])
    }

    /// Keeps an old release of the server from creating an empty redb log.
    fn placeholder(&self) -> Action {
        change::replace_with_placeholder(self.fs(), &self.log, &self.new_log)
    }

    /// The old logs and copies that earlier scripts and imports keep beside the log.
    fn leftovers(&self) -> Vec<PathBuf> {
        let mut paths =
            vec![self.kept_beside(), self.converted_beside(), with_suffix(&self.log, ".back")];
        paths.extend(self.named_after_log(".imported"));
        let is_stale = |_: &&PathBuf| self.pending_state().is_none();
        paths.extend(self.state.iter().filter(is_stale).map(|state| with_suffix(state, ".new")));
        let own: Vec<&PathBuf> =
            [&self.log, &self.new_log].into_iter().chain(&self.state).collect();
        paths.retain(|path| {
            self.exists(path) && !own.iter().any(|own| self.is_same_path(own, path))
        });
        paths
    }

    /// Records the last index of the log, which a healthy server must have applied.
    pub(super) fn before_start(&self) -> Outcome {
        self.place_state()?;
        let log = self.current_log();
        let failed = |error| for_store(error, &self.session.context(log));
        let last = match self.session.open(log, &self.alone()) {
            Ok(opened) => {
                let group = opened.store.groups().unwrap_or_default().into_iter().next();
                let state = opened.store.state(&group.unwrap_or_default());
                state.ok().and_then(|it| it.bounds).map_or(0, |it| it.last().0)
            }
            Err(error) => return Err(failed(error).into()),
        };
        self.create_dirs(self.backups)?;
        Ok(self.write(&self.backups.join(format!("{}.last", self.name)), &format!("{last}\n"))?)
    }

    pub(super) fn roll_back(&self) -> Outcome {
        let is_switched = !self.has_format(&self.log, self.from.format)?;
        if is_switched && !self.has_format(&self.new_log, self.to.format)? {
            let (from, to, log) = (self.from.format, self.to.format, self.new_log.display());
            return Err(self
                .failure(Kind::NotFound, &format!("no log of format {from} or {to} at {log}"))
                .into());
        }
        if is_switched && !self.revert()? && !self.restore_kept()? {
            self.say("the new log has new writes, or the old one is unusable; converting it back");
            let call = self.conversion(&self.new_log, &self.log, self.from).in_place();
            let task = format!("converting {}", self.new_log.display());
            self.migrate(&task, call.rolling_back(self.redb_target()?))?;
            self.retire_state()?;
        }
        self.remove_converted()?;
        let is_ours = |change: &Recorded| [COMMAND, "migrate"].contains(&&*change.journal.command);
        self.move_to_backups(is_ours, &self.leftovers())?;
        if is_switched {
            self.verify()?;
        }
        self.say(&format!("{} is in {}", self.log.display(), self.from.format));
        Ok(())
    }

    /// Moves a state machine that a rollback has merged to `BACKUPS`. The conversion may have left it,
    /// because it does not know how far the data directory reaches.
    fn retire_state(&self) -> Result<()> {
        let Some(state) = &self.state else { return Ok(()) };
        if !self.exists(state) || self.is_same_path(state, &self.log) {
            return Ok(());
        }
        if self.is_in_data_dir(state) {
            return self.move_to_backups(|_| false, std::slice::from_ref(state));
        }
        self.say(&format!(
            "note: this node no longer uses {}, which is outside its data directory: move the file \
             away before the next switch",
            state.display()
        ));
        Ok(())
    }

    /// Takes the switch back, unless the server has written since.
    fn revert(&self) -> Result<bool> {
        let Some((switch, _)) = self.last_switch() else { return Ok(false) };
        match self.lease_for(|it| *it == switch)?.revert(
            Some(switch.number),
            false,
            &mut self.session.watch(),
        ) {
            Err(
                change::Error::HasRun { .. }
                | change::Error::KeptMissing(_)
                | change::Error::KeptChanged { .. },
            ) => Ok(false),
            reverted => reverted.map(|_| true).map_err(self.refusal()),
        }
    }

    /// Installs the kept log, if the new log has the same entries, term and vote.
    fn restore_kept(&self) -> Result<bool> {
        let (mut lease, kept) = (self.lease()?, self.kept_log());
        // `diff` does not compare state machines.
        if self.state.is_some() || self.is_same_log(&kept) != Some(true) {
            return Ok(false);
        }
        let mut installation = Installation::of(kept);
        installation.at = Some(self.log.clone());
        // The journal must show that the log was replaced again.
        let (change, origin) =
            (self.change_of(&installation, &lease)?, Origin::new("migrate", COMMAND));
        self.execute(&mut lease, &origin, &change, Losses::NONE)?;
        Ok(true)
    }

    /// Compares the log at `old` with the new log. `None` if one of them cannot be read.
    fn is_same_log(&self, old: &Path) -> Option<bool> {
        let [old, new] = [old, &self.new_log].map(|log| self.session.open(log, &self.alone()).ok());
        let (old, new) = (old?.store, new?.store);
        let bounds = new.state(new.groups().ok()?.first()?).ok()?.bounds;
        // If a restored snapshot has left a gap in the old log, the new one begins after the gap.
        let index = match bounds.filter(|_| self.from.format != Format::Redb) {
            Some(bounds) => Selection::Between(Some(bounds.first().0), None),
            None => Selection::ALL,
        };
        let options = compare::Options { index, ..compare::Options::default() };
        let outcome =
            compare::diff(old.as_ref(), new.as_ref(), &options, &mut self.session.watch());
        Some(outcome.ok()?.difference.identical)
    }

    pub(super) fn clean(&self) -> Outcome {
        if !self.has_log_at(self.current_log()) {
            let text =
                format!("there is no log at {}; nothing is moved", self.current_log().display());
            return Err(self.failure(Kind::NotFound, &text).into());
        }
        Ok(self.move_to_backups(|_| true, &self.leftovers())?)
    }
}

/// The refusal to choose between the logs with these `names`.
fn undecided(what: String, sides: Vec<String>, names: &[String]) -> Box<Failure> {
    let mut failure = Failure::new(Kind::Refused, what);
    failure.seen = sides;
    let keep: Vec<String> = names.iter().map(|name| format!("KEEP={name}")).collect();
    failure.hint(format!(
        "specify which log to keep: {}. Data that is only in the other log will be lost",
        keep.join(" or ")
    ))
}
