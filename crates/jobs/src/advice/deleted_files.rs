//! The steps for a node whose deleted files are still open. They take the place of a command's own steps, all of
//! which assume that the server may be stopped.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::Verb;
use raftlog_model::remedy::Loss;
use raftlog_store::unused_name;
use raftlog_vfs::os::OsFs;
use raftlog_vfs::{Fs, parent_of};

use crate::advice::names::subject_name;
use crate::advice::remedy::WordedRemedy;
use crate::advice::{Flag, Invocation, Locations, ShellCommand, Step, shell};
use crate::deleted_files::{DeletedFile, DeletedFiles, Remains};
use crate::exit::Exit;

const KEEP_RUNNING: &str = "do not stop the server yet";
/// The names of more files would hide the steps.
const NAMES_MAX: usize = 4;

/// What comes before anything else that is done to some nodes.
#[derive(Clone, Default)]
pub struct Rescue {
    /// The steps that put the files back.
    restoring: Vec<Step>,
    /// The checks that follow them.
    checks: Vec<Step>,
    /// The steps that only copy files which the node may not need.
    copying: Vec<Step>,
}

impl Rescue {
    /// For the `nodes` of a command that ends with `exit`. `None` if they have no deleted files that matter.
    pub fn of(nodes: &[PathBuf], exit: Exit, locations: &Locations) -> Option<Rescue> {
        let remains = match exit {
            Exit::Usage | Exit::Interrupted | Exit::Terminated => return None,
            Exit::Findings | Exit::Partial => Remains::Damaged,
            Exit::NotFound | Exit::Io | Exit::Unsupported => Remains::NoLog,
            _ => Remains::MayBeSound,
        };
        let may_be_stopped =
            remains != Remains::NoLog && !matches!(exit, Exit::Ok | Exit::Warnings);
        let mut rescue = Rescue::default();
        let mut taken = BTreeSet::new();
        let mut seen = BTreeSet::new();
        for node in nodes {
            let Some(deleted) = search(node, locations) else { continue };
            // One process may serve several of the nodes.
            let files = Vec::from_iter(deleted.files.iter().map(|file| file.open.clone()));
            if files.iter().all(|open| seen.contains(open)) {
                continue;
            }
            seen.extend(files);
            let saving = Saving::new(&deleted, node, locations, &mut taken);
            if deleted.are_needed(remains) {
                rescue.restoring.extend(saving.restoring());
                let say = "check the node, and start the server once it has no errors";
                rescue.checks.push(Step::both(say, saving.command(Verb::Verify)));
            } else if may_be_stopped || (remains == Remains::MayBeSound && deleted.may_have_data())
            {
                rescue.copying.push(saving.copying());
            }
        }
        (!rescue.restoring.is_empty() || !rescue.copying.is_empty()).then_some(rescue)
    }

    /// Whether the command's own steps no longer apply, because they were made without the files.
    pub fn replaces_steps(&self) -> bool {
        !self.restoring.is_empty()
    }

    /// What to print in the place of the `usual` steps.
    pub fn instead_of(&self, usual: Vec<Step>) -> Vec<Step> {
        let rest = if self.replaces_steps() { self.checks.clone() } else { usual };
        let own = self.copying.iter().chain(&self.restoring).map(Step::escaped);
        own.chain(rest).collect()
    }

    /// The recommendation for JSON, if it supersedes that of the command.
    pub fn remedy(&self) -> Option<WordedRemedy> {
        self.replaces_steps().then(|| WordedRemedy {
            name: "save-open-files",
            loses: Loss::Nothing.as_str(),
            lost: Vec::new(),
            steps: self.restoring.clone(),
        })
    }
}

/// The steps of the remedy for a deleted log, which the process `pid` had open when `node` was checked.
pub fn steps_for_deleted_log(node: &Path, pid: u32, locations: &Locations) -> Vec<Step> {
    match search(node, locations) {
        Some(deleted) => Saving::new(&deleted, node, locations, &mut BTreeSet::new()).restoring(),
        None => vec![Step::both(
            format!("{KEEP_RUNNING}, but first copy each file that this list marks as deleted"),
            list_open_files(pid),
        )],
    }
}

/// The command that lists the open files of a process.
pub fn list_open_files(pid: u32) -> ShellCommand {
    shell("ls -l").argument(format!("/proc/{pid}/fd"))
}

fn search(node: &Path, locations: &Locations) -> Option<DeletedFiles> {
    DeletedFiles::of(node, locations.wal_dir_of(node))
}

/// The deleted files of one node, and where their copies go.
struct Saving<'d> {
    deleted: &'d DeletedFiles,
    node: &'d Path,
    locations: &'d Locations,
    /// A new directory outside the node.
    folder: PathBuf,
    /// Each file with the path of its copy.
    copies: Vec<(&'d DeletedFile, PathBuf)>,
}

impl<'d> Saving<'d> {
    /// `taken` has the folders of other nodes.
    fn new(
        deleted: &'d DeletedFiles,
        node: &'d Path,
        locations: &'d Locations,
        taken: &mut BTreeSet<PathBuf>,
    ) -> Self {
        let has_working_dir = OsFs.canonicalize(Path::new(".")).is_ok();
        let name = if has_working_dir { subject_name(&deleted.root) } else { deleted.root.clone() };
        let mut folder = unused_name(&OsFs, &name, ".saved");
        if taken.contains(&folder) {
            folder = unused_name(&OsFs, &name, &format!(".saved-{}", taken.len()));
        }
        taken.insert(folder.clone());
        let mut names = BTreeSet::new();
        let mut copies = Vec::new();
        for (position, file) in deleted.files.iter().enumerate() {
            let mut name = file.path.file_name().unwrap_or_default().to_owned();
            while !names.insert(name.clone()) {
                name.push(format!(".{position}"));
            }
            copies.push((file, folder.join(name)));
        }
        Saving { deleted, node, locations, folder, copies }
    }

    /// The files go back before the process ends, because a service manager restarts the server at once, and it
    /// would then create empty ones.
    fn restoring(&self) -> Vec<Step> {
        let mut steps = Vec::from_iter(self.saving_memory());
        let processes = numbers(self.deleted.writers.union(&self.deleted.readers));
        let mut pause = format!("{KEEP_RUNNING}: {}", self.what_is_open());
        if !self.deleted.has_state_in_memory() {
            pause += ". Act at once, because a server may exit by itself when it misses its files";
        }
        pause += ". If the files were deleted by mistake, do not terminate the process; pause it instead";
        if self.deleted.files.iter().any(|file| file.is_put_back && file.is_replaced) {
            pause = format!(
                "if you have replaced the files on purpose, stop the server and start it again, which loses \
                 all writes that only the old files have. Otherwise {pause}"
            );
        }
        steps
            .push(Step::both(pause, self.after_snapshot(shell("kill -STOP").arguments(processes))));
        steps.push(Step::both("copy every deleted file", self.copy_command()));
        steps.push(self.putting_back());
        if !self.deleted.writers.is_empty() {
            steps.push(self.terminating());
        }
        if !self.deleted.readers.is_empty() {
            let say = "resume each process that only reads the files";
            steps.push(Step::both(
                say,
                shell("kill -CONT").arguments(numbers(&self.deleted.readers)),
            ));
        }
        if self.deleted.may_need_repair() {
            let say = "write any missing file that no process had open";
            steps.push(Step::both(say, self.command(Verb::Repair).switch("in-place")));
        }
        steps
    }

    fn copying(&self) -> Step {
        let say = format!(
            "{}. Unless the server has deleted them itself, copy them before you stop any process",
            self.what_is_open()
        );
        Step::both(say, self.copy_command())
    }

    fn what_is_open(&self) -> String {
        let name = |file: &DeletedFile| {
            let below = file.path.strip_prefix(&self.deleted.root).ok();
            below
                .filter(|below| below.file_name().is_some())
                .unwrap_or(&file.path)
                .display()
                .to_string()
        };
        let files = &self.deleted.files;
        let mut names = Vec::from_iter(files.iter().take(NAMES_MAX).map(name));
        if files.len() > NAMES_MAX {
            names.push(format!("{} more", files.len() - NAMES_MAX));
        }
        format!("deleted files of {} are still open ({})", self.node.display(), names.join(", "))
    }

    /// A server does not keep its snapshots open, so it must write a new one.
    fn saving_memory(&self) -> Option<Step> {
        if !self.deleted.has_state_in_memory() {
            return None;
        }
        let reason =
            format!("{KEEP_RUNNING}: its memory may have the only complete copy of the data");
        let Some(command) = self.snapshot_command() else {
            let export =
                self.deleted.server.and_then(|server| server.operation.export_while_running);
            let export = export.unwrap_or("export the data through its API");
            return Some(Step::say(format!("{reason}. First {export}")));
        };
        let say = format!("{reason}. Save a snapshot from this server's address");
        let mut commands = vec![self.folder_command()];
        // The server writes the snapshot into its directory first, and may not be allowed to create that.
        commands.extend(self.directory_commands());
        commands.push(command);
        let step = Step::both(say, ShellCommand::all(commands));
        Some(if self.deleted.is_server_process { step } else { step.for_a_person() })
    }

    fn snapshot_command(&self) -> Option<ShellCommand> {
        let command = self.deleted.server?.operation.snapshot_command?;
        Some(shell(command).argument(self.snapshot()))
    }

    fn snapshot(&self) -> PathBuf {
        self.folder.join("before-stop.snap")
    }

    /// `command`, which fails as long as the memory of the server is the only copy of its state.
    fn after_snapshot(&self, command: ShellCommand) -> ShellCommand {
        if self.deleted.lacks_snapshots() && self.snapshot_command().is_some() {
            return shell("test -s").argument(self.snapshot()).and(command);
        }
        command
    }

    fn folder_command(&self) -> ShellCommand {
        shell("mkdir -p -m 700").argument(&self.folder)
    }

    fn copy_command(&self) -> ShellCommand {
        let mut command = self.folder_command();
        for (file, copy) in &self.copies {
            command = command.and(shell("cp -p").arguments([&file.open, copy]));
        }
        command.and(shell("sync"))
    }

    /// The commands that fail unless every file has an exact copy.
    fn comparisons(&self) -> Vec<ShellCommand> {
        self.copies.iter().map(|(file, copy)| shell("cmp").arguments([&file.open, copy])).collect()
    }

    /// The commands that create the deleted directories again.
    fn directory_commands(&self) -> Vec<ShellCommand> {
        let mut commands = Vec::new();
        for (directory, file) in self.deleted.missing_directories() {
            // The old mode is unknown, so only those get in who can use the file.
            let mode = match file.metadata.mode & 0o060 {
                0o060 => "770",
                0o040 => "750",
                _ => "700",
            };
            commands.push(shell("mkdir -p -m").text(mode).argument(directory));
            commands
                .push(shell("chown").argument(file.metadata.owner.to_string()).argument(directory));
        }
        commands
    }

    fn putting_back(&self) -> Step {
        let mut say = "put the files back".to_owned();
        let mut commands = self.comparisons();
        commands.extend(self.directory_commands());
        let returning = Vec::from_iter(self.copies.iter().filter(|(file, _)| file.is_put_back));
        for (file, copy) in &returning {
            if file.is_replaced {
                commands.push(shell("mv").arguments([&file.path, copy]).suffix(".replacement"));
            }
            commands.push(shell("cp -p").arguments([copy, &file.path]));
        }
        if returning.iter().any(|(file, _)| file.is_replaced) {
            say +=
                &format!(", and move those that took their place into {}", self.folder.display());
        }
        commands.push(shell("sync"));
        Step::both(say, ShellCommand::all(commands))
    }

    fn terminating(&self) -> Step {
        let writers = numbers(&self.deleted.writers);
        let mut commands = Vec::new();
        for (file, copy) in &self.copies {
            let kept = if file.is_put_back { &file.path } else { copy };
            commands.push(shell("cmp").arguments([&file.open, kept]));
        }
        // The check would fail on what the repair is about to write.
        if !self.deleted.may_need_repair() {
            let verify = self.command(Verb::Verify).switch("live").switch("before-start");
            commands.push(verify.switch("quiet").into());
        }
        commands.push(shell("kill -KILL").arguments(writers.clone()));
        // A command that follows must not meet the locks of the dying process.
        commands.push(shell("sleep 1"));
        let writers = writers.join(" ");
        let say = format!(
            "Terminating the process destroys the deleted files and its memory, so this command first checks the \
             files. If a check fails, resume the process with `kill -CONT {writers}`, and export its data. To check \
             the files and terminate the process"
        );
        Step::both(say, self.after_snapshot(ShellCommand::all(commands)))
    }

    /// A command on the whole node, even if only a part of it was named.
    fn command(&self, verb: Verb) -> Invocation {
        let root = &self.deleted.root;
        let is_part = self.deleted.server.is_some()
            && std::path::absolute(self.node).is_ok_and(|node| parent_of(&node).starts_with(root));
        let node = if is_part { root } else { self.node };
        let command = self.locations.command(verb, node);
        // Without the flag, the command would report the log that was just put back as lost.
        if self.locations.wal_dir_of(node).is_none()
            && let Some(directory) = self.deleted.separate_log_directory()
        {
            return command.final_flags(vec![Flag::new("wal-dir", directory)]);
        }
        command
    }
}

fn numbers<'p>(pids: impl IntoIterator<Item = &'p u32>) -> Vec<String> {
    pids.into_iter().map(u32::to_string).collect()
}
