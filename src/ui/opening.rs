//! Opens the stores and targets that a command works on, and describes them.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use crate::backup;
use crate::event::{Meter, Phase, Stopped};
use crate::model::IoError;
use crate::store::detect::detect;
use crate::store::open::{open_watched, open_with_archive};
use crate::store::target::Target;
use crate::store::{
    Description, Detected, Format, OpenOptions, Opened, OpeningWatch, Product, StoreError,
    StoreFile,
};
use crate::ui::destination::refuse_false_promise_of_log;
use crate::ui::errors;
use crate::ui::failure::{Failure, Result};
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::report::output::tell;
use crate::ui::report::{Source, SourceFile, SourceLayout, Sources, words};
use crate::ui::session::Session;
use crate::ui::step::Step;
use crate::vfs::{Fs, OpenMode};

impl Session {
    /// Opens the store at `path`, and waits for its lock for up to `--lock-timeout`.
    pub fn open(&self, path: &Path, options: &OpenOptions) -> Result<Opened, StoreError> {
        let opened = self.retry_while_locked(is_locked, |lock_timeout| {
            let options = OpenOptions { lock_timeout, ..options.clone() };
            self.with_opening_progress(|watch| match self.with_fastlog_archive {
                true => open_with_archive(&self.fs, &self.clock, path, &options, watch),
                false => open_watched(&self.fs, &self.clock, path, &options, watch),
            })
        })?;
        // A live log is read without a lock.
        if !options.live {
            let prints_stream = false;
            self.warn_of_lock(&opened.description, prints_stream);
        }
        Ok(opened)
    }

    /// Opens the only store that a command works on, and describes it in `sources`.
    pub fn open_source(
        &self,
        path: &Path,
        options: &OpenOptions,
        sources: &mut Sources,
    ) -> Result<Opened> {
        let opened = self.open(path, options);
        *sources = Sources::One(match &opened {
            Ok(opened) => source_of(&opened.description),
            Err(_) => self.describe_unopened_source(path, options),
        });
        opened.map_err(|error| self.opening_failure(path, error))
    }

    /// Opens one of several stores, and describes it in `source`.
    pub fn open_and_describe(
        &self,
        (path, source): (&Path, &mut Source),
        options: &OpenOptions,
    ) -> Result<Opened> {
        match self.open(path, options) {
            Ok(opened) => {
                *source = source_of(&opened.description);
                self.print_evidence(source);
                Ok(opened)
            }
            Err(error) => {
                *source = self.describe_unopened_source(path, options);
                Err(self.opening_failure(path, error))
            }
        }
    }

    /// Opens a store and shows progress, because raftlog may have to read all of it. Stops after a
    /// signal.
    pub fn with_opening_progress<T>(&self, open: impl FnOnce(&mut OpeningWatch<'_>) -> T) -> T {
        let mut watch = self.watch();
        let mut meter = None;
        open(&mut |step| {
            let progress = match &mut meter {
                None => Meter::start(Phase::Opening, Some(step.total_bytes), None, &mut watch)
                    .map(|started| meter = Some(started)),
                Some(meter) => meter.reached(step.done_bytes, &mut watch),
            };
            match progress {
                Ok(()) => ControlFlow::Continue(()),
                Err(Stopped) => ControlFlow::Break(()),
            }
        })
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
        refuse_false_promise_of_log(self.fs.as_ref(), path)?;
        let check = |replace_partial| check(Arc::clone(&self.fs), path, replace_partial);
        let checked = match check(replace_partial) {
            Err(error) if self.may_replace(&error, path) => check(true),
            checked => checked,
        };
        checked.map_err(|error| errors::for_target(error, self, path))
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
        written.map_err(|error| errors::for_target(error, self, &path))
    }

    /// Builds the failure for a `path` that could not be opened. If `path` is an archive, the hints
    /// suggest commands that accept archives.
    pub fn opening_failure(&self, path: &Path, error: StoreError) -> Box<Failure> {
        let is_unsupported = matches!(error, StoreError::Unsupported { .. });
        let mut failure = errors::for_store(error, &self.context(path));
        let detected = || detect(&self.fs, path, &OpenOptions::default());
        if is_unsupported && matches!(detected(), Ok(Detected::Archive { .. })) {
            let quoted = quoted_path(path);
            failure.hints = vec![Step::run(format!("raftlog verify {quoted}"))];
            if backup::begins_as_backup(self.fs.as_ref(), path) {
                let new = new_path(Path::new("restored"), "");
                failure.hints.push(Step::run(format!("raftlog restore {quoted} {new}")));
            }
        }
        failure
    }

    /// Describes a path that could not be opened, using format detection alone.
    pub fn describe_unopened_source(&self, path: &Path, options: &OpenOptions) -> Source {
        match detect(&self.fs, path, options) {
            Ok(Detected::Store(description)) => source_of(&description),
            Ok(Detected::Archive { evidence }) => archive_source(path, evidence),
            Err(_) => source_at(path),
        }
    }

    /// With `--verbose`, prints how the format of a source was recognised.
    pub fn print_evidence(&self, source: &Source) {
        let path = words::escaped_except_backslashes(&source.path);
        for evidence in source.evidence.iter().filter(|_| self.flags.messages.verbose) {
            tell(
                &self
                    .err
                    .folded(&format!("{path}: {}\n", words::escaped_except_backslashes(evidence))),
            );
        }
    }

    /// Warns the operator not to start the server while this command holds the log's lock. The
    /// warning applies only to servers that give up if their files are locked. It is printed only
    /// if reading may take a while: the log is large, or its entries are streamed to a possibly
    /// slow reader.
    pub fn warn_of_lock(&self, description: &Description, prints_stream: bool) {
        /// Bytes that a slow disk reads in a second.
        const LARGE_LOG_BYTES: u64 = 64 << 20;
        let server = description.product().map(Product::server);
        // Copies and archives are read without a lock.
        let is_locked = |file: &StoreFile| matches!(self.fs.system_file(&file.path), Ok(Some(_)));
        let Some(server) = server.filter(|_| description.files.first().is_some_and(is_locked))
        else {
            return;
        };
        let size_bytes: u64 = description.files.iter().map(|file| file.size_bytes).sum();
        // This function is called when a log is opened, and again before its entries are printed as
        // a stream. The note is printed once: by the first call for a large log, and by the second
        // call for a small one.
        let is_due = prints_stream != (size_bytes >= LARGE_LOG_BYTES);
        if let Some(seconds) = server.lock_wait_s.filter(|_| is_due && !self.flags.messages.quiet) {
            let name = server.name;
            let wait = match seconds {
                0 => "at once".to_owned(),
                _ => format!("after {}", words::count(seconds.into(), "second", "seconds")),
            };
            tell(&self.err.folded(&format!(
                "note: the log is locked while raftlog reads it, and {name} gives up {wait} \
                 if its files are locked: start {name} when this command has ended\n"
            )));
        }
    }
}

/// Whether `path` stands for standard input or output.
pub fn is_stream(path: &Path) -> bool {
    path.as_os_str() == "-"
}

pub fn is_locked(error: &StoreError) -> bool {
    matches!(error, StoreError::Locked { .. })
}

pub fn source_of(description: &Description) -> Source {
    let text = |path: &Path| path.to_string_lossy().into_owned();
    let file =
        |file: &StoreFile| SourceFile { path: text(&file.path), size_bytes: file.size_bytes };
    Source {
        path: text(&description.path),
        format: Some(description.format.as_str().to_owned()),
        evidence: description.evidence.clone(),
        layout: description.layout.as_ref().map(|layout| SourceLayout {
            product: layout.product.as_str().to_owned(),
            name: match layout.product {
                Product::Raftlog => "FastLog",
                product => product.server().name,
            },
            node: layout.node.clone(),
            node_by_name_only: false,
            opened: layout.used_by(&description.store, description.format).map(str::to_owned),
        }),
        files: description.files.iter().map(file).collect(),
    }
}

/// Describes a source by its path alone.
pub fn source_at(path: &Path) -> Source {
    Source::unknown(path.to_string_lossy().into_owned())
}

pub fn archive_source(path: &Path, evidence: Vec<String>) -> Source {
    Source { format: Some("archive".to_owned()), evidence, ..source_at(path) }
}
