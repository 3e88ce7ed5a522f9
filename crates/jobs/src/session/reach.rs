//! Opens a source, whatever it is: a data directory, a log, a node whose server runs, or a backup in
//! a file or a pipe.

use std::io::{IsTerminal, Read, stdin};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raftlog_model::Verb;
use raftlog_store::detect::Packing;
use raftlog_store::open::recognise;
use raftlog_store::redb::described::ConfirmedLayout;
use raftlog_store::{Level, OpenOptions, OpenStore, unused_name};
use raftlog_vfs::os::OsFs;
use raftlog_vfs::view::{Shown, View, made_up};
use raftlog_vfs::{FileKind, VfsFile};

use crate::advice::archives::{foreign_hints, hints_or_inspect, restore_command, untar_command};
use crate::advice::names::new_path;
use crate::advice::{Invocation, ShellCommand, Step, Value};
use crate::backup::{self, Foreign, Origin, Provenance};
use crate::failure::{Failure, Kind, Result, for_backup, for_live, for_scratch, on_member_of};
use crate::migrate::layout_file::options_for_comparison;
use crate::session::opening::{is_stream, source_at, source_found, source_of};
use crate::session::pipe::is_piped;
use crate::session::{Notice, Session, Source};
use crate::source::NamedSource;
use crate::{live, words};

/// The device that the copy of a pipe claims to be on.
const COPY_DEVICE: u64 = u64::MAX;
/// The inode of the next such copy. It tells two copies apart, and is far from those of real files.
static COPY_INODE: AtomicU64 = AtomicU64::new(1 << 63);

/// A node that is ready to be opened: a path, and a session whose file system shows the node there.
/// That file system may present an unpacked backup, a live copy or the copy of a pipe.
pub struct Reached {
    /// Shows the node.
    pub session: Session,
    /// Where it shows the node.
    pub path: PathBuf,
    /// `Some` for a backup. The inner value is where the backup was made, if it records that.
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

    /// The options for a live copy. `None` without `--live`.
    pub fn live_options(&self) -> Option<live::Options> {
        let mut options = live::Options::new(self.scratch_dir());
        options.pause = self.pause;
        options.is_rehearsal = self.is_rehearsal;
        options.state.clone_from(&self.named_state);
        options.patience = options.patience.max(self.lock_timeout);
        if self.is_live { Some(options) } else { None }
    }

    /// Opens the log that the operator has called `path`, and describes it in `source`, even if it
    /// cannot be opened.
    pub fn open_source(
        &self,
        path: &Path,
        options: &OpenOptions,
        source: &mut Source,
    ) -> Result<(Reached, OpenStore)> {
        let reached = self.reach(path, options)?;
        let opened = reached.open(path, source, options)?;
        self.notify(Notice::Recognised(source));
        Ok((reached, opened))
    }

    /// The first half of [`Session::open_source`], for a caller that needs the node even if its log
    /// cannot be opened.
    pub fn reach(&self, path: &Path, options: &OpenOptions) -> Result<Reached> {
        // A log that is followed is read where its server writes it.
        if options.live {
            return Ok(Reached::on_disk(self.clone(), path));
        }
        let session = self.without_pipe(path)?;
        let source = session.named_source(path, options)?;
        if source.is_archive() {
            return session.mount(path);
        }
        Ok(Reached::on_disk(session.reading(source), path))
    }

    /// As [`Session::reach`], for a command that needs the node's own files, and so refuses a backup
    /// with a failure of this `kind`.
    pub fn reach_own_files(
        &self,
        path: &Path,
        options: &OpenOptions,
        kind: Kind,
    ) -> Result<Session> {
        if !is_piped(path) {
            let source = self.named_source(path, options)?;
            if path.is_dir() || !source.is_archive() {
                return Ok(self.reading(source));
            }
        }
        let what = if is_piped(path) { "a pipe" } else { "an archive" };
        let message = format!(
            "{}: this is {what}, but this command works on the files of a node; nothing was changed",
            words::path(path)
        );
        Err(Failure::new(kind, message).hints(self.steps_to_unpack(path)))
    }

    /// The steps that get the files out of the archive at `path`, and repeat the command for them.
    fn steps_to_unpack(&self, path: &Path) -> Vec<Step> {
        let is_backup = is_piped(path) || backup::begins_as_backup(self.fs.as_ref(), path);
        let foreign = if is_backup {
            None
        } else {
            match backup::verify(&self.fs, path, Level::Quick, &mut self.watch()) {
                Ok(checked) => checked.foreign,
                Err(backup::Error::Foreign { foreign, .. }) => Some(foreign),
                Err(_) => None,
            }
        };
        let dir = unused_name(self.fs.as_ref(), Path::new("unpacked"), "");
        let archive = name_of_backup(path);
        let unpack = match foreign {
            None => restore_command(archive, &dir).into(),
            Some(Foreign::Tree { .. }) => untar_command(archive, &dir),
            Some(other) => return hints_or_inspect(path, &other, &self.locations),
        };
        let again = self.context(path).with_paths(&[&dir]);
        [Step::run(unpack)].into_iter().chain(again.map(Step::run)).collect()
    }

    fn named_source(&self, path: &Path, options: &OpenOptions) -> Result<NamedSource> {
        let live = self.live_options();
        NamedSource::open(&self.fs, &self.clock, path, options, live.as_ref(), &mut self.watch())
            .map_err(|error| for_live(error, &self.context(path)))
    }

    /// A session that sees the files of `source`, and does not make another live copy.
    fn reading(&self, source: NamedSource) -> Session {
        Session { is_live: false, pause: None, ..self.with_fs(source.fs) }
    }

    /// Lets this session see the files of `reached` from now on, if that is a backup. A live copy stays
    /// apart, because it would hide the servers of the other nodes.
    pub fn include_backup(&mut self, reached: &Reached) {
        if reached.backup.is_some() {
            self.fs = Arc::clone(&reached.session.fs);
        }
    }

    /// A session in which `path` can be read twice.
    pub fn without_pipe(&self, path: &Path) -> Result<Session> {
        let is_copied = self.fs.metadata(path).is_ok_and(|found| found.identity.0 == COPY_DEVICE);
        if is_piped(path) && !is_copied { self.with_copy_of_pipe(path) } else { Ok(self.clone()) }
    }

    /// Refuses to wait for an archive that somebody would have to type.
    pub fn refuse_terminal(&self, path: &Path) -> Result<()> {
        if !is_stream(path) || !stdin().is_terminal() {
            return Ok(());
        }
        let failure = Failure::new(Kind::Refused, "an archive cannot be read from a terminal");
        Err(failure.command(ShellCommand::from(self.asked.clone()).text("< archive.tar.gz")))
    }

    /// A session in which the pipe at `path` is a file, because an archive is read twice.
    pub fn with_copy_of_pipe(&self, path: &Path) -> Result<Session> {
        self.refuse_terminal(path)?;
        self.with_copy_of(path, &mut self.open_pipe(path)?)
    }

    /// A session in which `path` is a file with the bytes of `pipe`.
    pub fn with_copy_of(&self, path: &Path, pipe: &mut dyn Read) -> Result<Session> {
        let scratch = self.scratch_dir();
        let no_copy =
            |error| for_scratch(format!("cannot copy the pipe: {error}"), &self.context(path));
        let copy: Arc<dyn VfsFile> = self.fs.scratch_file(&scratch).map_err(no_copy)?.into();
        let mut block = Vec::new();
        let mut len = 0;
        loop {
            block.clear();
            let read = (&mut *pipe).take(1 << 20).read_to_end(&mut block);
            if read.map_err(self.io_failure("read", path))? == 0 {
                break;
            }
            if len == 0 && !begins_as_archive(&block) {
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
        let identity = (COPY_DEVICE, COPY_INODE.fetch_add(1, Ordering::Relaxed));
        view.show(path, Shown::File(made_up(FileKind::File, len, identity), copy, 0));
        Ok(self.with_fs(Arc::new(view)))
    }

    /// Unpacks the log of the archive at `path` into a temporary file system.
    fn mount(&self, path: &Path) -> Result<Reached> {
        let mounted = backup::mount_log(&self.fs, path, &self.scratch_dir(), &mut self.watch());
        let mounted = mounted.map_err(|error| match error {
            backup::Error::NoSpace { needed_bytes, .. } => for_scratch(
                format!("unpacking {} needs {needed_bytes} bytes", path.display()),
                &self.context(path),
            ),
            backup::Error::Io(error) if error.path == self.scratch_dir() => {
                for_scratch(error.to_string(), &self.context(path)).cause(error.source)
            }
            // The file is another program's backup, which holds no log.
            backup::Error::Foreign { path, foreign } => {
                if let Some(again) = on_member_of(&path, &self.context(&path)) {
                    let what = "this is the key-value store of an etcd member, not its log";
                    let message = format!("{}: {what}", words::path(&path));
                    return Failure::new(Kind::Unsupported, message).command(again);
                }
                let verify = self.context(&path).on_path(Verb::Verify);
                let hints = foreign_hints(&path, &foreign);
                let message = backup::Error::Foreign { path, foreign }.to_string();
                Failure::new(Kind::Unsupported, message).command(verify).hints(hints)
            }
            error => for_backup(error, &self.context(path)),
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

/// Reopens each redb log that can be compared with the other `logs` only if it is read with the layout
/// of one of them.
pub fn share_layout(logs: Vec<(&Reached, &mut OpenStore)>, options: &OpenOptions) -> Result<()> {
    let stores = Vec::from_iter(logs.iter().map(|(_, opened)| opened.store.as_ref()));
    let needed = options_for_comparison(&stores, options);
    for ((reached, opened), options) in logs.into_iter().zip(needed) {
        if let Some(options) = options {
            *opened = reached.open(&reached.path, &mut source_at(&reached.path), &options)?;
        }
    }
    Ok(())
}

/// Whether `head` may be the beginning of an archive.
pub fn begins_as_archive(head: &[u8]) -> bool {
    head.get(257..262) == Some(b"ustar") || backup::is_zip(head) || Packing::of(head).is_some()
}

impl Reached {
    fn on_disk(session: Session, path: &Path) -> Reached {
        Reached {
            session,
            path: path.to_owned(),
            backup: None,
            provenance: None,
            made_unix_s: None,
            is_live: false,
        }
    }

    /// Opens the node that the operator has called `name`, and describes it in `source`.
    pub fn open(
        &self,
        name: &Path,
        source: &mut Source,
        options: &OpenOptions,
    ) -> Result<OpenStore> {
        let layout = self.provenance.as_ref().and_then(|backup| backup.redb_layout.as_ref());
        let options = &ConfirmedLayout::added_to(layout, options);
        let opened = self.session.open(&self.path, options);
        *source = match &opened {
            Ok(opened) => source_of(&opened.description),
            Err(error) => source_found(&self.path, error.found.as_ref()),
        };
        source.path = name.to_string_lossy().into_owned();
        opened.map_err(|error| {
            let mut failure = self.session.opening_failure(&self.path, error);
            // No command can change a file in an archive.
            if self.backup.is_some() && failure.kind == Kind::Damaged {
                let new = new_path(Path::new("restored"), "");
                let verify = Invocation::new(Verb::Verify)
                    .argument(&new)
                    .flags(self.session.locations.redb_flags());
                failure.hints =
                    vec![Step::run(ShellCommand::from(restore_command(name, &new)).then(verify))];
                failure.advice = None;
            }
            if self.backup.is_some() && failure.kind == Kind::Ambiguous {
                self.advise_unpacking(name, options, &mut failure);
            }
            failure
        })
    }

    /// Rewrites the `failure` for an archive with several logs, since none of them can be named there.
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
        let unpack = if backup::begins_as_backup(&OsFs, name) {
            Step::run(restore_command(name, &new))
        } else {
            Step::say("unpack the archive")
        };
        failure.hints =
            vec![unpack, Step::say("then specify one of the logs in the new directory")];
        failure.advice = None;
    }
}

/// How a suggested command names the backup at `path`. A pipe cannot be read again.
pub(crate) fn name_of_backup(path: &Path) -> Value {
    if is_piped(path) { Value::Blank("BACKUP") } else { path.into() }
}
