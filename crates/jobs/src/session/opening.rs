//! Opens the stores and targets that a command works on, and describes them.

use std::path::Path;
use std::sync::Arc;

use raftlog_model::{Durability, IoError, Verb};
use raftlog_store::fastlog::durability_of;
use raftlog_store::open::{Opener, recognise};
use raftlog_store::servers::{Ownership, UNKNOWN_PROGRAM, may_be_application};
use raftlog_store::target::Target;
use raftlog_store::{
    Format, Found, OpenError, OpenOptions, OpenStore, Recognised, StoreError, StoreFile,
};
use raftlog_vfs::{Fs, OpenMode};

use crate::advice::Step;
use crate::failure::{Failure, Result, for_store, for_target};
use crate::node::{lock_note, watching};
use crate::session::destination::{refuse_false_promise_of_log, refuse_standard_output};
use crate::session::{Notice, Session, Source, SourceFile, SourceLayout};
use crate::words;

impl Session {
    /// Opens the store at `path`, and waits for its lock for up to `--lock-timeout`. A path that the
    /// operator has given as a source is opened with [`Session::open_source`].
    pub fn open(&self, path: &Path, options: &OpenOptions) -> Result<OpenStore, OpenError> {
        let opened = self.retry_while_locked(OpenError::is_locked, |lock_timeout| {
            let options = OpenOptions { lock_timeout, ..options.clone() };
            let opener = Opener {
                fs: &self.fs,
                clock: &self.clock,
                options: &options,
                with_archive: self.with_fastlog_archive,
            };
            watching(&mut self.watch(), |watch| opener.open(path, watch))
        })?;
        // A live log is read without a lock.
        if !options.live {
            let is_held_up = false;
            self.warn_of_lock(&opened.description, is_held_up);
        }
        Ok(opened)
    }

    /// See [`Recognised::refuse_set_aside`].
    pub fn refuse_set_aside(&self, opened: &OpenStore) -> Result<()> {
        self.refuse_outdated(&opened.description)?;
        let path = &opened.description.path;
        // A file in an archive cannot be named.
        match opened.description.refuse_set_aside() {
            Err(error) if path.is_dir() => {
                let context = self.context(path);
                let verify = Step::both(
                    "to find out what happened to the log",
                    context.on_path(Verb::Verify),
                );
                Err(for_store(error, &context).hints([verify]))
            }
            _ => Ok(()),
        }
    }

    /// See [`Recognised::refuse_outdated`].
    pub fn refuse_outdated(&self, log: &Recognised) -> Result<()> {
        let Err(error) = log.refuse_outdated() else { return Ok(()) };
        let context = self.context(&log.path);
        let step = if log.path.is_dir() {
            Step::both("to see both logs", context.on_path(Verb::Verify))
        } else {
            Step::say("to specify a log in an archive, first restore or unpack the archive")
        };
        Err(for_store(error, &context).hints([step]))
    }

    /// See [`OpenStore::with_newest_commit`].
    pub fn with_newest_commit(&self, opened: OpenStore) -> Result<OpenStore> {
        let context = self.context(&opened.description.path).of(&opened.description);
        opened.with_newest_commit(&self.fs, &self.clock).map_err(|error| for_store(error, &context))
    }

    /// Checks that a target can be written at `path`. An unfinished target left by an interrupted
    /// run is replaced if `replace_partial` is true, or if the operator agrees.
    pub fn target(&self, path: &Path, replace_partial: bool) -> Result<Target> {
        self.checked_target(path, replace_partial, Target::check)
    }

    /// Like [`Session::target`], for a log in `format`. A redb log may replace a placeholder.
    pub fn log_target(&self, path: &Path, format: Format, replace_partial: bool) -> Result<Target> {
        let check = if format == Format::Redb { Target::check_for_redb } else { Target::check };
        self.checked_target(path, replace_partial, check)
    }

    fn checked_target(
        &self,
        path: &Path,
        replace_partial: bool,
        check: impl Fn(Arc<dyn Fs>, &Path, bool) -> Result<Target, StoreError>,
    ) -> Result<Target> {
        refuse_standard_output(self.context(path))?;
        refuse_false_promise_of_log(self.fs.as_ref(), path)?;
        let check = |replace_partial| check(Arc::clone(&self.fs), path, replace_partial);
        let checked = match check(replace_partial) {
            Err(error) if self.may_replace(&error, path) => check(true),
            checked => checked,
        };
        checked.map_err(|error| for_target(error, &self.context(path)))
    }

    /// Writes a small file, such as an HTML report, atomically.
    pub fn write_file(&self, target: Target, text: &str) -> Result<()> {
        let path = target.path().to_owned();
        let written = target.begin().and_then(|partial| {
            let failed = |action| {
                let partial = partial.clone();
                move |source| StoreError::from(IoError::new(action, partial, source))
            };
            let file = self.fs.open(&partial, OpenMode::CreateNew).map_err(failed("create"))?;
            // If writing fails, dropping `sealed` removes the unfinished file.
            let (files, bytes) = (1, text.len() as u64);
            let sealed = target.sealed(files, bytes);
            file.write_at(0, text.as_bytes()).map_err(failed("write"))?;
            file.sync().map_err(failed("sync"))?;
            sealed.publish().map(drop)
        });
        written.map_err(|error| for_target(error, &self.context(&path)))
    }

    /// Builds the failure for a `path` that could not be opened.
    pub fn opening_failure(&self, path: &Path, error: OpenError) -> Box<Failure> {
        let is_archive = matches!(error.found, Some(Found::Archive(_)));
        let mut failure = for_store(error, &self.context(path));
        if is_archive {
            failure.hints = vec![Step::run(self.locations.command(Verb::Verify, path))];
        }
        failure
    }

    /// Names the logs that `--from` has left out.
    pub fn note_other_formats(&self, description: &Recognised) {
        for log in &description.in_other_formats {
            self.notify(Notice::Note(&format!("--from leaves out the log {}", words::path(log))));
        }
    }

    /// Gives the [`lock_note`], if it is due. `is_held_up` says that a slow reader of the output can keep the job
    /// from ending.
    pub fn warn_of_lock(&self, description: &Recognised, is_held_up: bool) {
        if let Some(note) = lock_note(self.fs.as_ref(), description, is_held_up) {
            self.notify(Notice::Note(&note));
        }
    }
}

/// The level of the FastLog that is at or below `path`, if there is one.
pub fn durability_at(fs: &Arc<dyn Fs>, path: &Path) -> Option<Durability> {
    let Ok(Found::Store(log)) = recognise(fs, path, &OpenOptions::default()) else { return None };
    durability_of(fs.as_ref(), &log.store)
}

/// The server whose data directory has this `log`. An application's log may have the usual name of a
/// server's, which shows nothing.
pub fn shown_ownership(log: &Recognised) -> Option<&Ownership> {
    let ownership = log.ownership.as_ref()?;
    let has_only_name = ownership.server == UNKNOWN_PROGRAM && may_be_application(log.format, None);
    (!has_only_name).then_some(ownership)
}

/// Whether `path` stands for standard input or output.
pub fn is_stream(path: &Path) -> bool {
    path.as_os_str() == "-"
}

/// Describes a store.
pub fn source_of(description: &Recognised) -> Source {
    let text = |path: &Path| path.to_string_lossy().into_owned();
    let file =
        |file: &StoreFile| SourceFile { path: text(&file.path), size_bytes: file.size_bytes };
    Source {
        path: text(&description.path),
        format: Some(description.format.as_str().to_owned()),
        evidence: description.evidence.clone(),
        layout: description.ownership.as_ref().map(|layout| SourceLayout {
            product: layout.server.id().to_owned(),
            name: layout.server.name(),
            node: layout.node.clone(),
            node_by_name_only: false,
            opened: layout.used_by(&description.store, description.format).map(str::to_owned),
        }),
        files: description.files.iter().map(file).collect(),
    }
}

/// Describes `path` by what was `found` there.
pub fn source_found(path: &Path, found: Option<&Found>) -> Source {
    match found {
        Some(Found::Store(description)) => source_of(description),
        Some(Found::Archive(evidence)) => archive_source(path, evidence.clone()),
        _ => source_at(path),
    }
}

/// Describes a source by its path alone.
pub fn source_at(path: &Path) -> Source {
    Source::unknown(path.to_string_lossy().into_owned())
}

/// Describes an archive.
pub fn archive_source(path: &Path, evidence: Vec<String>) -> Source {
    Source { format: Some("archive".to_owned()), evidence, ..source_at(path) }
}
