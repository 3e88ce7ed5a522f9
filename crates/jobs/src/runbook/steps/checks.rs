//! The checks that a runbook makes before it stops any server. They take no lock.

use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};

use raftlog_store::journal::resolved;
use raftlog_store::open::app_files::app_files_at;
use raftlog_store::target::placeholder::{self, Placeholder};
use raftlog_store::target::remove_tree;
use raftlog_store::{Format, quoted_path, unused_name};
use raftlog_vfs::{FileKind, Fs};

use crate::exit::Exit;
use crate::failure::{Kind, Result, for_store};
use crate::runbook::is_usual_place;
use crate::runbook::steps::{Member, Outcome};
use crate::runbook::strays::process_using_log;
use crate::session::Session;
use crate::words;

const FORWARD_STEPS: [&str; 5] = ["plan", "convert", "switch", "roll", "turn"];
const BACKWARD_STEPS: [&str; 4] = ["rollback", "plan-back", "back", "turn-back"];
/// The steps that write nothing to `BACKUPS`.
const READING_STEPS: [&str; 6] = ["compare", "health", "where", "rank", "rank-back", "ready"];
const NOT_REHEARSED: &str =
    "note: no live copy can be made, so its log is checked only after the stop";
const FILES_MAX: usize = 1_000_000;

impl Member<'_> {
    pub(super) fn check(&self) -> Outcome {
        self.check_settings()?;
        // The script runs no other part of `plan` for a running server.
        let is_planning = self.settings.steps.iter().any(|step| step == "plan");
        if !is_planning || self.is_partly_changed() || self.log_in_use()?.is_none() {
            return Ok(());
        }
        if !self.rehearse_backup()? {
            self.say(NOT_REHEARSED);
            return Ok(());
        }
        self.rehearse_conversion()
    }

    /// Plans the conversion of a running node on a live copy. If the node has another log too, only the
    /// freeze step decides which of them is converted.
    fn rehearse_conversion(&self) -> Outcome {
        let is_old = self.recognised(&self.log).is_ok_and(|log| log.format == self.from.format);
        if !is_old || self.has_two_logs() {
            return Ok(());
        }
        match self.run_migrate(self.dry_run().live()) {
            Exit::Locked => {
                self.say(NOT_REHEARSED);
                Ok(())
            }
            exit => self.accept_conversion("rehearsing the conversion", exit),
        }
    }

    /// Fails if the steps of this run would fail for a reason that the settings already show.
    fn check_settings(&self) -> Result<()> {
        let steps = || self.settings.steps.iter().map(String::as_str);
        self.check_keep()?;
        self.redb_target()?;
        if steps().any(|step| !READING_STEPS.contains(&step)) {
            self.check_backups()?;
        }
        if self.is_partly_changed() {
            return Ok(());
        }
        self.check_log()?;
        // Later steps find the node as the first of these has left it.
        match steps().find(|step| FORWARD_STEPS.contains(step) || BACKWARD_STEPS.contains(step)) {
            Some(step) if FORWARD_STEPS.contains(&step) => self.check_free_state(),
            Some(_) => self.check_state_for_rollback(),
            None => Ok(()),
        }
    }

    /// Fails if the backup step would fail, which comes only after the servers are stopped. Returns false
    /// if no live copy can be made.
    pub(super) fn rehearse_backup(&self) -> Result<bool> {
        let is_running = self.log_in_use()?.is_some();
        match self.plan_backup(is_running) {
            // A live copy can fail for reasons that end when the server stops.
            Err(failure) if !is_running || failure.kind == Kind::Refused => {
                self.say("the backup would fail");
                Err(failure)
            }
            rehearsed => Ok(rehearsed.is_ok()),
        }
    }

    fn check_keep(&self) -> Result<()> {
        let paths = [&self.log, &self.new_log, &self.kept_beside()].map(PathBuf::clone);
        let mut names: Vec<&OsStr> = paths.iter().filter_map(|path| path.file_name()).collect();
        names.dedup();
        let Some(keep) = self.keep.filter(|keep| !names.contains(&OsStr::new(keep))) else {
            return Ok(());
        };
        let names: Vec<_> = names.iter().map(|name| name.to_string_lossy()).collect();
        Err(self.failure(
            Kind::Usage,
            &format!("KEEP is {keep}, but must be one of {}", names.join(", ")),
        ))
    }

    fn check_backups(&self) -> Result<()> {
        let (fs, shown) = (self.fs(), self.backups.display());
        let reason = if resolved(fs, self.backups).starts_with(resolved(fs, self.data)) {
            format!("{shown} is inside the data directory")
        } else if let Err(error) = try_to_write(fs, self.backups) {
            format!("cannot write to {shown} ({error})")
        } else {
            return Ok(());
        };
        Err(self.failure(Kind::Usage, &format!("{reason}: set BACKUPS")))
    }

    /// Checks that the node has a log of one of the two formats, and that both paths are its own.
    fn check_log(&self) -> Result<()> {
        let (log, new_log) = (self.log.display(), self.new_log.display());
        let moved = placeholder::read(self.fs(), &self.log).ok().flatten();
        let is_elsewhere = |moved: &PathBuf| !self.is_same_path(moved, &self.new_log);
        if let Some(moved) = moved.filter(is_elsewhere) {
            let text =
                format!("its log has moved to the FastLog {}, not to {new_log}", moved.display());
            return Err(self.failure(Kind::NotFound, &text).hint(self.setting("NEW_LOG", &moved)));
        }
        if self.needs_kept_log() {
            return Ok(());
        }
        let formats = [self.from.format, self.to.format];
        // The steps report a log that is too damaged to be recognised.
        let is_ours = |path: &Path| {
            self.has_log_at(path)
                && self.recognised(path).map_or(true, |it| formats.contains(&it.format))
        };
        let is_file = |path: &Path| self.fs().list(path).is_err();
        let is_log = |path: &Path| {
            is_file(path) || self.recognised(path).map_or(true, |it| it.store == path)
        };
        if ![&self.log, &self.new_log].into_iter().any(|path| is_ours(path) && is_log(path)) {
            let text = format!("no log of format {} at {log}", self.from.format);
            return Err(self.failure(Kind::NotFound, &text).hint(self.offer()));
        }
        // The path that has no log yet is where the next one goes.
        if let Some(own) = self.placeholder_elsewhere() {
            let text =
                format!("the redb log of {new_log} belongs at {}, not at {log}", own.display());
            return Err(self.failure(Kind::NotFound, &text).hint(self.setting("LOG", &own)));
        }
        let places = [
            ("LOG", &self.log, self.from, &self.new_log),
            ("NEW_LOG", &self.new_log, self.to, &self.log),
        ];
        for (variable, path, usual, other) in
            places.into_iter().filter(|_| self.from.path != self.to.path)
        {
            let expected =
                other.with_file_name(Path::new(usual.path).file_name().unwrap_or_default());
            if !self.has_log_at(path) && !self.is_same_path(path, &expected) {
                let text = format!(
                    "the server does not open a {} log at {}",
                    usual.format,
                    path.display()
                );
                return Err(self
                    .failure(Kind::Usage, &text)
                    .hint(self.setting(variable, &expected)));
            }
        }
        Ok(())
    }

    /// The placeholder for `NEW_LOG`, if `LOG` is missing or is `NEW_LOG` itself.
    fn placeholder_elsewhere(&self) -> Option<PathBuf> {
        let is_free = self.log == self.new_log || !self.exists(&self.log);
        if is_free { self.placeholder_of(&self.new_log) } else { None }
    }

    /// The placeholder that leads to the FastLog at `fastlog`.
    fn placeholder_of(&self, fastlog: &Path) -> Option<PathBuf> {
        Placeholder::near(self.fs(), fastlog, self.data).map(|found| found.path)
    }

    /// What to set, judging by the log that raftlog finds in the data directory.
    fn offer(&self) -> String {
        if !self.exists(self.data) {
            return format!("{} does not exist: set the data directory", self.data.display());
        }
        match self.recognised(self.data) {
            Ok(found) if found.store == self.data => {
                "this is the log itself: set the data directory to its parent directory".to_owned()
            }
            Ok(found) if found.format == self.from.format => self.setting("LOG", &found.store),
            Ok(found) if found.format == self.to.format => self.offer_for_switched(&found.store),
            Ok(found) => format!(
                "{} is a {} log, which this procedure does not convert",
                found.store.display(),
                found.format
            ),
            Err(_) => "set LOG to the path of the log in the data directory".to_owned(),
        }
    }

    /// What to set for a node whose new log is at `found`.
    fn offer_for_switched(&self, found: &Path) -> String {
        let follows_log = self.log == self.new_log || is_usual_place(&self.log, &self.new_log);
        if !follows_log {
            return self.setting("NEW_LOG", found);
        }
        let log = self.placeholder_of(found).unwrap_or_else(|| found.to_owned());
        self.setting("LOG", &log)
    }

    pub(super) fn setting(&self, variable: &str, path: &Path) -> String {
        format!("set {variable}={}", quoted_path(path.strip_prefix(self.data).unwrap_or(path)))
    }

    /// Fails if the node is yet to be switched, and the file for its state machine exists.
    pub(super) fn check_free_state(&self) -> Result<()> {
        let is_switched = self.fs().list(&self.new_log).is_ok();
        if is_switched { Ok(()) } else { self.require_free_state() }
    }

    pub(super) fn require_free_state(&self) -> Result<()> {
        let Some(state) = self.state.as_ref().filter(|it| self.exists(it)) else {
            return Ok(());
        };
        let text = format!("{} exists, but STATE must be a new file", state.display());
        let hint = "if the state machine already has its own file, do not set STATE";
        let leftover = "if the file is left from a trial conversion, or from a switch that was \
            undone, move it away";
        Err(self.failure(Kind::Refused, &text).hint(hint).hint(leftover))
    }

    /// Fails if the rollback to redb needs a state machine that `STATE` does not name.
    fn check_state_for_rollback(&self) -> Result<()> {
        if self.to.format != Format::FastLog || self.fs().list(&self.new_log).is_err() {
            return Ok(());
        }
        match &self.state {
            Some(state) if !self.exists(state) && self.pending_state().is_none() => Err(self
                .failure(
                    Kind::NotFound,
                    &format!("STATE is {}, which does not exist", state.display()),
                )),
            None if self.was_split() => Err(self
                .failure(Kind::Refused, "its redb file also contained the state machine")
                .hint("set STATE to the file that now contains the state machine")),
            _ => Ok(()),
        }
    }

    fn was_split(&self) -> bool {
        let files = app_files_at(&self.session.fs, &self.new_log, self.data);
        // The runbooks of the first releases left the other tables in the old log.
        let kept = self.session.open(&self.kept_log(), &self.alone());
        files.and_then(|files| files.state).is_some_and(|state| state.is_split)
            || kept.is_ok_and(|kept| !kept.store.other_contents().is_empty())
    }
}

/// Creates and removes a directory in `dir`, or where `dir` would be created. Permissions alone do not
/// show a broken link, a full disk, or a file system that refuses root.
fn try_to_write(fs: &dyn Fs, dir: &Path) -> io::Result<()> {
    let is_missing = |path: &&Path| {
        fs.symlink_metadata(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
    };
    let existing = dir.ancestors().find(|it| !is_missing(it)).unwrap_or(Path::new("."));
    fs.list(existing)?;
    let probe = unused_name(fs, &existing.join(format!(".raftlog-{}", std::process::id())), "");
    fs.create_dir(&probe)?;
    remove_tree(fs, &probe).map_err(io::Error::other)
}

fn nearest_existing<'p>(fs: &dyn Fs, path: &'p Path) -> &'p Path {
    path.ancestors().find(|it| fs.metadata(it).is_ok()).unwrap_or(Path::new("."))
}

/// Warns, with exit code 3, if `backups` may be too small for the archives and the converted logs of
/// these data directories.
pub fn warning_about_room(
    session: &Session,
    backups: &Path,
    directories: &[PathBuf],
) -> Option<String> {
    let fs = session.fs.as_ref();
    let files = directories.iter().flat_map(|dir| fs.walk(dir, FILES_MAX).unwrap_or_default());
    let sizes = files.filter(|(_, it)| it.kind == FileKind::File).map(|(_, it)| it.size_bytes);
    let needed = sizes.fold(0, u64::saturating_add).saturating_mul(2);
    match fs.free_bytes(nearest_existing(fs, backups)) {
        Ok(Some(free)) if free < needed => {
            let (dir, free, needed) =
                (words::path(backups), words::size(free), words::size(needed));
            Some(format!(
                "{dir} has {free} free, and the backups and converted logs may need {needed}"
            ))
        }
        _ => None,
    }
}

/// The exit code that tells a script whether a server has this `log` open.
pub fn exit_for_log_in_use(session: &Session, log: &Path) -> Exit {
    match process_using_log(session.fs.as_ref(), log) {
        Ok(None) => Exit::Ok,
        Ok(Some(_)) => Exit::Locked,
        Err(_) => Exit::Io,
    }
}

/// Writes a placeholder at `log` that points to `new_log`.
///
/// # Errors
/// If something is at that path, or it cannot be written.
pub fn write_placeholder(session: &Session, log: &Path, new_log: &Path) -> Result<()> {
    let replace_partial = true;
    let target = session.target(log, replace_partial)?;
    placeholder::create(target, new_log).map_err(|error| for_store(error, &session.context(log)))
}
