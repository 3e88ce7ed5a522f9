//! Reaches a node whose files cannot simply be opened: one whose server runs, or one in a backup.

use std::path::{Path, PathBuf};

use crate::backup::{self, Origin};
use crate::live;
use crate::store::detect::detect;
use crate::store::{Detected, OpenOptions, Opened};
use crate::ui::errors;
use crate::ui::failure::{Kind, Result};
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::report::Source;
use crate::ui::session::Session;
use crate::ui::step::Step;

/// Where a node can be opened.
pub struct Reached {
    pub session: Session,
    pub path: PathBuf,
    /// Set for a backup: where it was made, if it says that.
    pub backup: Option<Option<Origin>>,
    /// When the backup was made.
    pub made_unix_s: Option<u64>,
}

impl Session {
    /// The directory for temporary copies. `/tmp` is often in memory, so it comes last.
    pub fn scratch_dir(&self) -> PathBuf {
        let usual = ["/var/tmp", "/tmp"].map(PathBuf::from);
        let chosen = std::env::var_os("TMPDIR").filter(|dir| !dir.is_empty()).map(PathBuf::from);
        let usual = || usual.into_iter().find(|dir| self.fs.check_writable(dir).is_ok());
        chosen.or_else(usual).unwrap_or_else(|| "/tmp".into())
    }

    /// What `--live` asks for.
    pub fn live_options(&self) -> Option<live::Options> {
        let mut options = live::Options::new(self.scratch_dir());
        options.pause = self.live.pause;
        options.patience = options.patience.max(self.flags.lock_timeout);
        self.live.live.then_some(options)
    }

    /// With `--live`, a session that sees the node at `path` as it was at one instant.
    pub fn caught(&self, path: &Path, open: &OpenOptions) -> Result<Session> {
        let Some(options) = self.live_options() else { return Ok(self.clone()) };
        let caught = live::catch(&self.fs, &self.clock, (path, open), &options, &mut self.watch());
        Ok(self.with_fs(caught.map_err(|error| errors::for_live(error, &self.context(path)))?))
    }

    /// As [`Session::caught`], and opens a backup too.
    pub fn reach(&self, path: &Path, open: &OpenOptions) -> Result<Reached> {
        let session = self.caught(path, open)?;
        if !matches!(detect(&session.fs, path, open), Ok(Detected::Archive { .. })) {
            return Ok(Reached { session, path: path.to_owned(), backup: None, made_unix_s: None });
        }
        let mounted = backup::mount(&self.fs, path, &self.scratch_dir(), &mut self.watch());
        let mounted = mounted.map_err(|error| match error {
            backup::Error::NoSpace { needed_bytes, .. } => errors::for_scratch(
                format!("unpacking {} needs {needed_bytes} bytes", path.display()),
                &self.context(path),
            ),
            backup::Error::Io(error) if error.path == self.scratch_dir() => {
                errors::for_scratch(error.to_string(), &self.context(path)).cause(error.source)
            }
            // These hold no log.
            backup::Error::Foreign { path, foreign } => {
                let verify = self.context(&path).on_path("verify");
                let mut failure = errors::for_backup(
                    backup::Error::Foreign { path: path.clone(), foreign },
                    &self.context(&path),
                );
                failure
                    .hints
                    .retain(|hint| hint.command != Some(self.context(&path).on_path("inspect")));
                failure.hints.insert(0, Step::run(verify));
                failure
            }
            error => errors::for_backup(error, &self.context(path)),
        })?;
        Ok(Reached {
            session: self.with_fs(mounted.fs),
            path: mounted.path,
            backup: Some(mounted.origin),
            made_unix_s: mounted.made_unix_s,
        })
    }
}

impl Reached {
    /// Opens the node that the operator has called `name`, and describes it in `source`.
    pub fn open(&self, name: &Path, source: &mut Source, options: &OpenOptions) -> Result<Opened> {
        let opened = self.session.open_and_describe((&self.path, source), options);
        source.path = name.to_string_lossy().into_owned();
        opened.map_err(|mut failure| {
            // No command can change a file in an archive.
            if self.backup.is_some() && failure.kind == Kind::Damaged {
                let (name, new) = (quoted_path(name), new_path(Path::new("restored"), ""));
                failure.hints =
                    vec![Step::run(format!("raftlog restore {name} {new}; raftlog verify {new}"))];
                failure.advice = None;
            }
            failure
        })
    }
}
