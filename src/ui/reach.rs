//! Reaches a node whose files cannot simply be opened: one whose server runs, or one in a backup
//! or a pipe.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::backup::{self, Origin, Provenance};
use crate::live;
use crate::store::detect::Packing;
use crate::store::open::recognise;
use crate::store::{Found, OpenOptions, OpenStore};
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::location;
use crate::ui::pipe::is_piped;
use crate::ui::quote::{new_path, quoted_path};
use crate::ui::report::{Source, words};
use crate::ui::session::Session;
use crate::ui::step::Step;
use crate::vfs::os::OsFs;
use crate::vfs::view::{Shown, View, made_up};
use crate::vfs::{FileKind, VfsFile};

/// The device that the copy of a pipe claims to be on.
const COPY_DEVICE: u64 = u64::MAX;

/// Where a node can be opened.
pub struct Reached {
    pub session: Session,
    pub path: PathBuf,
    /// Set for a backup: where it was made, if it says that.
    pub backup: Option<Option<Origin>>,
    /// Which node the backup is from.
    pub provenance: Option<Provenance>,
    /// When the backup was made.
    pub made_unix_s: Option<u64>,
    /// Whether the backup was made with `--live`.
    pub is_live: bool,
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
        self.without_pipe(path)?.reach_file(path, open)
    }

    /// A session in which `path` can be read twice.
    pub fn without_pipe(&self, path: &Path) -> Result<Session> {
        let is_copied = self.fs.metadata(path).is_ok_and(|it| it.identity.0 == COPY_DEVICE);
        if is_piped(path) && !is_copied { self.with_copy_of_pipe(path) } else { Ok(self.clone()) }
    }

    /// A session in which the pipe at `path` is a file, because an archive is read twice.
    pub fn with_copy_of_pipe(&self, path: &Path) -> Result<Session> {
        let (mut pipe, scratch) = (self.open_pipe(path)?, self.scratch_dir());
        let no_copy = |error| {
            errors::for_scratch(format!("cannot copy the pipe: {error}"), &self.context(path))
        };
        let copy: Arc<dyn VfsFile> = self.fs.scratch_file(&scratch).map_err(no_copy)?.into();
        let (mut block, mut len) = (Vec::new(), 0);
        loop {
            block.clear();
            let read = pipe.by_ref().take(1 << 20).read_to_end(&mut block);
            if read.map_err(self.io_failure("read", path))? == 0 {
                break;
            }
            let is_tar = block.get(257..262) == Some(b"ustar");
            if len == 0 && !is_tar && !backup::is_zip(&block) && Packing::of(&block).is_none() {
                let message = format!(
                    "{}: input from a pipe must be an archive, but this input is not",
                    words::path(path)
                );
                return Err(Failure::new(Kind::NotFound, message)
                    .hint("save the input to a file, and specify that file"));
            }
            copy.write_at(len, &block).map_err(no_copy)?;
            len += block.len() as u64;
        }
        let mut view = View::new(Arc::clone(&self.fs));
        view.show(path, Shown::File(made_up(FileKind::File, len, (COPY_DEVICE, len)), copy, 0));
        Ok(self.with_fs(Arc::new(view)))
    }

    fn reach_file(&self, path: &Path, open: &OpenOptions) -> Result<Reached> {
        let session = self.caught(path, open)?;
        if !matches!(recognise(&session.fs, path, open), Ok(Found::Archive(_))) {
            return Ok(Reached {
                session,
                path: path.to_owned(),
                backup: None,
                provenance: None,
                made_unix_s: None,
                is_live: false,
            });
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
                if let Some(again) = errors::on_member_of(&path, &self.context(&path)) {
                    let what = "this is the key-value store of an etcd member, not its log";
                    let message = format!("{}: {what}", words::path(&path));
                    return Failure::new(Kind::Unsupported, message).command(again);
                }
                let verify = self.context(&path).on_path("verify");
                let hints = errors::foreign_hints(&path, &foreign);
                let message = backup::Error::Foreign { path, foreign }.to_string();
                Failure::new(Kind::Unsupported, message).command(verify).hints(hints)
            }
            error => errors::for_backup(error, &self.context(path)),
        })?;
        Ok(Reached {
            session: self.with_fs(mounted.fs),
            path: mounted.path,
            backup: Some(mounted.origin),
            provenance: mounted.provenance,
            made_unix_s: mounted.made_unix_s,
            is_live: mounted.is_live,
        })
    }
}

impl Reached {
    /// Opens the node that the operator has called `name`, and describes it in `source`.
    pub fn open(
        &self,
        name: &Path,
        source: &mut Source,
        options: &OpenOptions,
    ) -> Result<OpenStore> {
        let opened = self.session.open_and_describe((&self.path, source), options);
        source.path = name.to_string_lossy().into_owned();
        opened.map_err(|mut failure| {
            // No command can change a file in an archive.
            if self.backup.is_some() && failure.kind == Kind::Damaged {
                let (name, new) = (quoted_path(name), new_path(Path::new("restored"), ""));
                failure.hints = vec![Step::run(format!(
                    "raftlog restore {name} {new}; raftlog verify {new}{}",
                    location::redb_flags()
                ))];
                failure.advice = None;
            }
            if self.backup.is_some() && failure.kind == Kind::Ambiguous {
                self.advise_unpacking(name, options, &mut failure);
            }
            failure
        })
    }

    /// Mends the `failure` for an archive with several logs, since none of them can be named there.
    fn advise_unpacking(&self, name: &Path, options: &OpenOptions, failure: &mut Failure) {
        let several = recognise(&self.session.fs, &self.path, options).err();
        if several.is_none_or(|error| error.candidates().is_empty()) {
            return;
        }
        let inside = format!("{}/", self.path.display());
        for line in &mut failure.seen {
            *line = line.replacen(&inside, "", 1);
        }
        failure.message =
            format!("{}: this archive contains more than one Raft log", words::path(name));
        let new = new_path(Path::new("restored"), "");
        let unpack = match backup::begins_as_backup(&OsFs, name) {
            true => Step::run(format!("raftlog restore {} {new}", quoted_path(name))),
            false => Step::say("unpack the archive"),
        };
        failure.hints =
            vec![unpack, Step::say("then specify one of the logs in the new directory")];
        failure.advice = None;
    }
}
