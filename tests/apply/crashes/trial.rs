//! Runs the executor for one case, and judges each state in which a crash may leave the node.

use std::collections::HashSet;
use std::path::Path;
use std::sync::{Arc, Mutex};

use raftlog::change::{Error, Lease, Node, Origin};
use raftlog::event::Unobserved;
use raftlog::model::Code;
use raftlog::model::change::{Action, Losses};
use raftlog::store::OpenOptions;
use raftlog::store::open::recognise;
use raftlog::vfs::sim::{Disk, FaultPlan, ImageSampling, Profile, SimClock, SimFs};
use raftlog::vfs::{Fs, OpenMode, Vfs};

use super::cases::{Case, NODE, READ_ONLY, RESULT};
use super::files::{self, Files, differences};
use super::machine::{Machine, Syncs};

/// Where `discard --to` puts the old files.
const ATTIC: &str = "/spool/attic";
const MARKER_TEXT: &[u8] = b"raftlog is changing this node";
const ETCD_BARRIER: &str = "/node/member/wal/ffffffffffffffff-ffffffffffffffff.wal";

/// What is wrong, if anything.
pub type Verdict = Result<(), String>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    Execute,
    Finish,
    Revert,
    Discard,
}

/// What goes wrong during a run.
#[derive(Clone, Default)]
pub struct Trouble {
    pub faults: FaultPlan,
    pub syncs: Syncs,
}

pub struct Run {
    pub command: Command,
    pub outcome: Result<(), Error>,
    /// The disk before each call, and whether that call is a sync.
    pub moments: Vec<(Disk, bool)>,
    pub end: Disk,
    pub syncs: Syncs,
}

#[derive(Clone)]
pub struct Trial<'c> {
    pub case: &'c Case,
    /// The disk before the change.
    pub start: Disk,
    old: Files,
    new: Files,
    sampling: ImageSampling,
    /// The digests of the images that were judged, each with the number of crashes that followed.
    judged: HashSet<(u128, u32)>,
}

fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(otherwise()) }
}

fn ensure_same(found: &Files, expected: &Files, what: &str) -> Verdict {
    ensure(found == expected, || format!("{what}: {:?} differ", differences(found, expected)))
}

fn is_marker(bytes: &[u8]) -> bool {
    let is_candidate = bytes.starts_with(b"redb") && bytes.len() <= 8192;
    is_candidate && bytes.windows(MARKER_TEXT.len()).any(|it| it == MARKER_TEXT)
}

/// The disk after the system has written everything.
pub fn flushed(disk: &Disk) -> Disk {
    let mut images =
        disk.clone().with_profile(Profile::Kill).images(ImageSampling::default()).distinct();
    images.next().unwrap().disk.with_profile(Profile::StrictPosix)
}

/// The files that a server may read.
fn visible(mut files: Files) -> Files {
    let is_raftlogs = |path: &Path| {
        let text = path.to_str().unwrap();
        text.contains("/.raftlog/") || text.ends_with(".old") || text.ends_with(".raftlog.partial")
    };
    files.retain(|path, _| path.starts_with(NODE) && !is_raftlogs(path));
    files
}

fn files_of(disk: &Disk) -> Files {
    visible(files::read(&SimFs::on(disk.clone()), NODE))
}

/// Whether a server that opens `log` fails to start.
pub fn is_barred(disk: &Disk, log: &str) -> bool {
    files_of(disk).iter().any(|(path, bytes)| path.starts_with(log) && is_marker(bytes))
        || SimFs::on(disk.clone()).metadata(ETCD_BARRIER.as_ref()).is_ok()
}

/// The files that belong to none of these logs.
fn outside(files: &Files, logs: &[&str]) -> Files {
    let mut files = files.clone();
    files.retain(|path, _| !logs.iter().any(|log| path.starts_with(log)));
    files
}

/// The extension of the newest journal, such as `applying`; empty if there is none.
fn status_of(disk: &Disk) -> String {
    let names = SimFs::on(disk.clone()).list("/node/.raftlog".as_ref()).unwrap_or_default();
    let newest = names.iter().filter_map(|name| name.extension()?.to_str()).next_back();
    newest.unwrap_or_default().to_owned()
}

pub fn is_unfinished(disk: &Disk) -> bool {
    status_of(disk).ends_with("ing")
}

impl<'c> Trial<'c> {
    pub fn new(case: &'c Case, sampling: ImageSampling) -> Trial<'c> {
        let fs = SimFs::new(Profile::StrictPosix);
        case.files.iter().for_each(|(path, bytes)| files::write(&fs, path, bytes));
        let _may_exist = fs.create_dir("/spool".as_ref());
        case.handed_over().inspect(|path| fs.set_attributes(path, READ_ONLY, 0).unwrap());
        let new = visible(files::after(&case.files, &case.change.actions));
        let (start, old) = (flushed(&fs.disk()), visible(case.files.clone()));
        Trial { case, start, old, new, sampling, judged: HashSet::new() }
    }

    pub fn run(&self, disk: &Disk, command: Command, trouble: Trouble) -> Run {
        let sim = SimFs::on(disk.clone());
        sim.set_exchange(self.case.abilities.can_exchange);
        let syncs = trouble.syncs;
        let machine =
            Machine { sim, abilities: self.case.abilities, syncs: Arc::new(syncs.into()) };
        let moments = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&moments);
        machine
            .sim
            .watch(move |it| seen.lock().unwrap().push((it.disk.clone(), it.operation.is_sync())));
        machine.sim.set_faults(trouble.faults);
        let outcome = self.carry_out(&(Arc::new(machine.clone()) as Arc<dyn Fs>), command);
        let moments = std::mem::take(&mut *moments.lock().unwrap());
        let syncs = std::mem::take(&mut *machine.syncs.lock().unwrap());
        Run { command, outcome, moments, end: machine.sim.disk(), syncs }
    }

    pub fn run_well(&self, disk: &Disk, command: Command) -> Run {
        self.run(disk, command, Trouble::default())
    }

    fn carry_out(&self, fs: &Arc<dyn Fs>, command: Command) -> Result<(), Error> {
        let node = Node::at(fs, self.case.path.as_ref(), &OpenOptions::default())?;
        let (clock, observer) = (SimClock::new(), &mut Unobserved);
        match command {
            Command::Discard => node.discard(&[], Some(ATTIC.as_ref()), false, observer).map(drop),
            Command::Finish => Lease::take(node, &clock)?.finish(false, observer).map(drop),
            Command::Revert => Lease::take(node, &clock)?.revert(None, false, observer).map(drop),
            Command::Execute => {
                let (mut lease, mut change) =
                    (Lease::take(node, &clock)?, self.case.change.clone());
                if self.case.uses_scratch
                    && let Some(Action::Install { new, .. }) = change.actions.first_mut()
                {
                    *new = lease.scratch(false)?;
                    self.write_result(fs.as_ref(), new).map_err(|error| {
                        raftlog::model::IoError::new("write", new.as_path(), error)
                    })?;
                }
                lease.execute(&Origin::new("test", ""), &change, Losses::NONE, observer).map(drop)
            }
        }
    }

    fn write_result(&self, fs: &dyn Fs, scratch: &Path) -> std::io::Result<()> {
        if !self.case.files.contains_key(Path::new(RESULT)) {
            fs.create_dir(scratch)?;
        }
        let result = files::moved(&self.case.files, RESULT.as_ref(), scratch);
        result
            .iter()
            .try_for_each(|(path, bytes)| fs.open(path, OpenMode::CreateNew)?.write_at(0, bytes))
    }

    /// Judges a run that must succeed, and every power cut during it. Recoveries are themselves cut
    /// `more_cuts` times.
    pub fn judge_run(&mut self, run: &Run, more_cuts: u32) -> Verdict {
        let context = |problem| format!("{:?}: {problem}", run.command);
        self.judge_success(run).map_err(context)?;
        // A cut before a sync can leave every state that a cut since the previous sync can.
        for disk in run.moments.iter().filter(|it| it.1).map(|it| &it.0).chain([&run.end]) {
            let cut =
                |problem| context(format!("cut before call {}: {problem}", disk.next_call().0));
            self.judge_cut(disk, run.command, more_cuts).map_err(cut)?;
        }
        Ok(())
    }

    /// Judges the images of `disk`, on which `command` was running.
    pub fn judge_cut(&mut self, disk: &Disk, command: Command, more_cuts: u32) -> Verdict {
        for image in disk.images(self.sampling).distinct() {
            if self.judged.insert((image.digest, more_cuts)) {
                match command {
                    Command::Discard => self.judge_discarding(&image.disk)?,
                    _ => self.judge_state(&image.disk, more_cuts.checked_sub(1))?,
                }
            }
        }
        Ok(())
    }

    /// After a success, no power cut takes the result away.
    pub fn judge_success(&self, run: &Run) -> Verdict {
        run.outcome.as_ref().map_err(|error| format!("it fails: {error}"))?;
        let status = status_of(&run.end);
        let expected = match (run.command, status.as_str()) {
            (Command::Execute | Command::Finish, "applied") | (Command::Discard, "") => &self.new,
            (Command::Revert | Command::Finish, "reverted") => &self.old,
            _ => return Err(format!("the journal is left as {status:?}")),
        };
        let fs = SimFs::on(run.end.clone());
        if let Some(path) = self.case.handed_over() {
            let is_old = fs.metadata(path).unwrap().mode == READ_ONLY;
            ensure(is_old == (status == "reverted"), || format!("{path:?} has the wrong mode"))?;
        }
        let all = files::read(&fs, NODE).into_keys();
        let mut litter = all.filter(|path| !path.to_str().unwrap().contains("/.raftlog/"));
        let is_kept = |path: &Path| status == "applied" && path.extension() == Some("old".as_ref());
        let litter = litter.find(|path| !expected.contains_key(path) && !is_kept(path));
        ensure(litter.is_none(), || format!("{litter:?} is left"))?;
        for image in run.end.images(self.sampling).distinct() {
            ensure_same(&files_of(&image.disk), expected, "after the success")?;
            ensure(status_of(&image.disk) == status, || "the journal is not durable".into())?;
            let is_saved = run.command != Command::Discard || self.is_in_attic(&image.disk)?;
            ensure(is_saved, || "the old files are not in the attic".into())?;
        }
        Ok(())
    }

    /// Judges what a crash has left. Unless `cuts` is `None`, the power is also cut during each way out.
    pub fn judge_state(&mut self, disk: &Disk, cuts: Option<u32>) -> Verdict {
        let (files, status) = (files_of(disk), status_of(disk));
        let (barred, open): (Vec<&str>, _) =
            self.case.logs.iter().partition(|log| is_barred(disk, log));
        let [data, old, new] = [&files, &self.old, &self.new].map(|it| outside(it, &barred));
        for log in open {
            let is_in_gap = self.case.has_gap && !files.keys().any(|path| path.starts_with(log));
            ensure(data == old || data == new || is_in_gap, || {
                let (old, new) = (differences(&data, &old), differences(&data, &new));
                format!("a server can open {log}, but {old:?} are not old, and {new:?} not new")
            })?;
            if !status.is_empty() {
                self.judge_server(disk, log, &barred)
                    .map_err(|it| format!("a server wrote to {log}: {it}"))?;
            }
        }
        let fs: Arc<dyn Fs> = Arc::new(SimFs::on(disk.clone()));
        let error = recognise(&fs, self.case.path.as_ref(), &OpenOptions::default()).err();
        let is_reported = error
            .is_some_and(|it| it.finding().is_some_and(|it| it.code == Code::UNFINISHED_CHANGE));
        ensure(is_reported == is_unfinished(disk), || format!("R137 is wrong for {status:?}"))?;
        let next_steps: &[(Command, bool)] = match status.as_str() {
            "applying" => &[(Command::Finish, true), (Command::Revert, false)],
            "reverting" => &[(Command::Finish, false)],
            "applied" => {
                ensure_same(&files, &self.new, "applied").map(|()| &[(Command::Revert, false)])?
            }
            _ => ensure_same(&files, &self.old, "not applied")
                .map(|()| &[(Command::Execute, true)])?,
        };
        for &(command, gives_new) in next_steps {
            let run = self.run_well(disk, command);
            match cuts.filter(|_| is_unfinished(disk)) {
                Some(cuts) => self.judge_run(&run, cuts)?,
                None => self.judge_success(&run).map_err(|it| format!("{command:?}: {it}"))?,
            }
            let is_applied = status_of(&run.end) == "applied";
            ensure(is_applied == gives_new, || format!("{command:?} goes the wrong way"))?;
        }
        Ok(())
    }

    /// A server starts on `log` and writes. No command may undo that, and one must end the change.
    fn judge_server(&self, disk: &Disk, log: &str, barred: &[&str]) -> Verdict {
        let (fs, before) = (SimFs::on(disk.clone()), files_of(disk));
        let is_file = |files: &Files| files.contains_key(Path::new(log));
        match before.iter().find(|(path, _)| path.starts_with(log)) {
            Some((path, bytes)) => {
                let file = fs.open(path, OpenMode::ReadWrite).unwrap();
                file.write_at(bytes.len() as u64, b"later").unwrap();
            }
            None if is_file(&self.old) || is_file(&self.new) => {
                files::write(&fs, log.as_ref(), b"later")
            }
            None => files::write(&fs, &Path::new(log).join("wal-meta.db"), b"later"),
        }
        let (disk, mut has_next_step) = (fs.disk(), !is_unfinished(disk));
        let written = outside(&files_of(&disk), barred);
        for command in [Command::Finish, Command::Revert, Command::Discard] {
            if command != Command::Discard || !has_next_step {
                let run = self.run_well(&disk, command);
                ensure_same(
                    &outside(&files_of(&run.end), barred),
                    &written,
                    &format!("{command:?}"),
                )?;
                has_next_step |= !is_unfinished(&run.end);
            }
        }
        ensure(has_next_step, || "every command refuses".into())
    }

    /// Whether `discard --to` has copied the old files. A directory with its final name must be complete.
    fn is_in_attic(&self, disk: &Disk) -> Result<bool, String> {
        let fs = SimFs::on(disk.clone());
        let dirs = fs.list(ATTIC.as_ref()).unwrap_or_default();
        let mut replaced =
            self.old.iter().filter(|(_, old)| !self.new.values().any(|it| it == *old));
        let Some(dir) = dirs.iter().find(|dir| dir.extension() != Some("partial".as_ref())) else {
            return Ok(replaced.next().is_none());
        };
        let saved = files::read(&fs, dir.to_str().unwrap());
        let lost = replaced.find(|(_, old)| !saved.values().any(|it| it == *old));
        lost.map_or(Ok(true), |(path, _)| Err(format!("{dir:?} lacks {path:?}")))
    }

    /// The old files are in the attic or can be put back, and `revert` never puts back only some.
    pub fn judge_discarding(&self, disk: &Disk) -> Verdict {
        ensure_same(&files_of(disk), &self.new, "during discard")?;
        let reverted = self.run_well(disk, Command::Revert);
        if reverted.outcome.is_ok() {
            ensure_same(&files_of(&reverted.end), &self.old, "revert after discard")?;
        } else {
            ensure_same(&files_of(&reverted.end), &self.new, "refused revert")?;
            // Release 0.4.0 would install them.
            let is_incomplete = matches!(reverted.outcome, Err(Error::KeptChanged { .. }));
            ensure(!is_incomplete, || "half of the old files pass for all".into())?;
            ensure(self.is_in_attic(disk)?, || "the old files are lost".into())?;
        }
        self.is_in_attic(disk)?;
        match status_of(disk).is_empty() {
            true => {
                let all = files::read(&SimFs::on(disk.clone()), NODE);
                let is_left = all.keys().any(|path| path.extension() == Some("old".as_ref()));
                ensure(!is_left, || "an old file has outlived its journal".into())
            }
            false => self.judge_success(&self.run_well(disk, Command::Discard)),
        }
    }

    /// Judges a run in which a call has failed. `before` is the disk at its start.
    pub fn judge_failure(&mut self, before: &Disk, run: &Run) -> Verdict {
        match &run.outcome {
            Ok(()) => self.judge_success(run)?,
            Err(Error::Unfinished(_)) => {}
            Err(error) => {
                let what = format!("{error}, and nothing may have changed");
                ensure_same(&files_of(&run.end), &files_of(before), &what)?;
                ensure(!is_unfinished(&run.end), || what)?;
            }
        }
        match run.command {
            Command::Discard => self.judge_discarding(&run.end)?,
            _ => self.judge_state(&run.end, None)?,
        }
        self.judge_cut(&run.end, run.command, 0)
    }
}
