//! `restore`: verifies an archive, and writes its files into a new directory or into its node.

mod in_place;
mod old_leader;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use raftlog_model::change::Losses;
use raftlog_model::{Durability, Finding, Verb};
use raftlog_store::open::recognise;
use raftlog_store::servers::libraries::new_id_by_format;
use raftlog_store::{Owner, unused_name};
use raftlog_vfs::parent_of;

use crate::advice::archives::restore_command;
use crate::advice::grants::step_to_grant;
use crate::advice::names::beside;
use crate::advice::{Audience, Invocation, Step, Value, shell};
use crate::assess::COMPARE_GROUPS;
use crate::backup::{self, Manifest, Part, Provenance, RestoreOptions, Restored};
use crate::change::Grant;
use crate::exit::Exit;
use crate::failure::{Kind, Result};
use crate::gate::Forgone;
use crate::operations::backup::{failure_of, verify_command};
use crate::session::destination::{
    archives_in, refuse_false_promise_of_log, refuse_standard_output, source_in_dated_name,
};
use crate::session::opening::{archive_source, durability_at};
use crate::session::pipe::is_piped;
use crate::session::reach::name_of_backup;
use crate::session::sources::origin_words;
use crate::session::{Answer, Session, SourceFile, Sources};
use crate::words;

/// For those who know restic.
const NO_LATEST: &str = "`latest` is not a keyword in raftlog: specify the archive, or \
                                    specify its directory to get the command for the newest \
                                    archive";

/// What `restore` is asked to do.
#[derive(Clone, Debug, Default)]
pub struct Restore {
    /// The archive, or `-` for standard input.
    pub archive: PathBuf,
    /// The new directory, or the node.
    pub dest: PathBuf,
    /// Whether the files replace those of the node.
    pub in_place: bool,
    /// The `--wal-dir` of that node. It has one, or none.
    pub wal_dirs: Vec<PathBuf>,
    /// Whether the vote of an openraft log keeps its grant.
    pub exact: bool,
    /// The losses to which the operator consents.
    pub allowed: Losses,
    /// Whether nothing is written.
    pub dry_run: bool,
    /// Whether the unfinished target of an interrupted run may be replaced.
    pub replaces_partial: bool,
}

/// The result of `restore`.
pub struct Outcome {
    /// The archive and its files.
    pub done: Restored,
    /// Where these went.
    pub course: Course,
    /// The level of a FastLog among them, unless the check of the node has it.
    pub durability: Option<Durability>,
    /// One note for each group in which the node may resume as the leader.
    pub old_leader_notes: Vec<Finding>,
}

/// Where the files of a backup went.
pub enum Course {
    /// Into a new directory, which may not be what a server expects.
    NewDirectory(Option<Misplacement>),
    /// Into the node, which has lost this.
    Replaced {
        /// Its entries, votes and files.
        forgone: Box<Forgone>,
        /// The files that the backup lacks, if they were moved away.
        later_files: Vec<PathBuf>,
    },
    /// Nowhere, because the node has them.
    Unneeded {
        /// Whether some files were not compared. The findings name them.
        has_skipped_files: bool,
    },
}

/// Why a new directory is not a data directory.
pub enum Misplacement {
    /// The archive has a file or a folder with the name of the target.
    Nested(PathBuf),
    /// The archive has only one folder of a data directory.
    Part(Part),
}

/// Verifies the archive, and writes its files.
pub fn run(session: &Session, arguments: &Restore) -> Answer<Outcome> {
    let mut answer = Answer::of(|answer| restore_archive(session, arguments, answer));
    // The steps for deleted files need the node's `--wal-dir`.
    let mut located = session.clone();
    located.locate(&[&arguments.dest], &arguments.wal_dirs);
    located.rescue_first(&mut answer);
    answer
}

fn is_missing(session: &Session, path: &Path) -> bool {
    session.fs.metadata(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

fn restore_archive(
    session: &Session,
    arguments: &Restore,
    answer: &mut Answer<Outcome>,
) -> Result<()> {
    let (path, dest) = (&arguments.archive, &arguments.dest);
    let (dry_run, yes) = (arguments.dry_run, arguments.replaces_partial);
    let mut source = archive_source(path, Vec::new());
    answer.sources = Sources::One(source.clone());
    session.refuse_terminal(path)?;
    refuse_standard_output(session.context(dest))?;
    if arguments.in_place {
        return in_place::restore(session, arguments, answer);
    }
    refuse_false_promise_of_log(session.fs.as_ref(), dest)?;
    let restore = |archive, replace_partial| {
        let options = RestoreOptions { dry_run, replace_partial, exact: arguments.exact };
        backup::restore(&session.fs, archive, dest, options, &mut session.watch())
    };
    let file = || backup::Source::File(path.clone());
    let mut done = match is_piped(path) {
        true => restore(backup::Source::Stream(session.open_pipe(path)?), yes),
        false => restore(file(), yes),
    };
    // If the operator agrees to replace an unfinished target, try again. There is no retry for a
    // pipe, which can be read only once.
    if let (Err(backup::Error::Store(error)), false) = (&done, is_piped(path) || dry_run)
        && session.may_replace(error, dest)
    {
        done = restore(file(), true);
    }
    let done = done.map_err(|error| {
        let mut failure = failure_of(session, error, path, dest);
        let has_archive = is_piped(path) || path.is_file();
        let context = session.context(path);
        if !has_archive && backup::begins_as_backup(session.fs.as_ref(), dest) {
            let is_taken = session.fs.list(path).is_ok_and(|names| !names.is_empty());
            let new = match is_taken {
                true => unused_name(session.fs.as_ref(), path, ".restored"),
                false => path.clone(),
            };
            let swapped = context.replacing(&[(path, &[dest]), (dest, &[&new])]);
            failure.hints = vec![Step::both("the archive comes first", swapped)];
        } else if failure.kind == Kind::Refused && has_archive && is_node(session, dest) {
            let say = "to replace the files of this node, stop its server and run";
            failure.hints.insert(0, Step::both(say, context.again().switch("in-place")));
        } else {
            if failure.kind == Kind::Refused && !has_archive && is_missing(session, path) {
                failure.message =
                    format!("{}: no such file. Also, {}", words::path(path), failure.message);
                failure.hints = vec![Step::say("check the path of the archive")];
            }
            let command =
                |archive: &Path| context.replacing(&[(path, &[archive]), (dest, &[dest])]);
            if path.ends_with("latest") && session.fs.symlink_metadata(path).is_err() {
                failure.hints = vec![Step::say(NO_LATEST)];
                failure.hints.extend(steps_to_newest(session, parent_of(path), command));
            } else {
                failure.hints.splice(..0, steps_to_newest(session, path, command));
            }
        }
        failure
    })?;
    let name = path.to_string_lossy();
    if let Ok(found) = session.fs.metadata(path) {
        source.files = vec![SourceFile { path: name.to_string(), size_bytes: found.size_bytes }];
        answer.sources = Sources::One(source);
    }
    answer.backup = Some(done.provenance.clone());
    answer.is_plan = dry_run;
    answer.exit = Exit::of_findings(&done.findings);
    let missing_owner = done.owner.map(|owner| Grant::Owner(owner, vec![dest.clone()]));
    answer.grant =
        step_to_grant(&Vec::from_iter(missing_owner.into_iter().chain(done.missing_grant.clone())));
    let verdict = &done.manifest.verdict;
    if verdict.lack().is_some() {
        let say = "do not start a server on these files alone: restore a backup of the whole data \
                   directory instead";
        answer.next.push(Step::say(say));
    }
    let nested = repeated_name(&done.manifest, dest);
    let mut misplacement = None;
    if let Some(name) = nested {
        answer.next.push(step_for_nesting(arguments));
        misplacement = Some(Misplacement::Nested(name.to_owned()));
    } else if let Some(part) = Part::of(&done.manifest) {
        answer.next.extend(step_for_part(session, arguments, &part));
        misplacement = Some(Misplacement::Part(part));
    }
    match dry_run {
        true => answer.next.push(Step::run(session.context(path).without_dry_run())),
        false if verdict.has_only_lack() || done.manifest.is_files_only() => {}
        false if verdict.sound == Some(false) => {
            answer.next.push(Step::run(verify_command(session, dest, &logs_in(session, dest))));
        }
        false => {
            let commands = inspect_commands(session, dest).into_iter();
            answer.next.extend(commands.map(|command| Step::run(command).routine()));
        }
    }
    if !dry_run && !verdict.is_damaged() && verdict.lack().is_none() && nested.is_none() {
        let say = "to replace the files of the original node, NODE, with this backup, stop its \
                   server and run";
        let wal_dir = done.provenance.wal_dir.as_deref().map(Path::new);
        answer.next.push(
            Step::both(say, command_in_place(path).flag_for_each("wal-dir", wal_dir)).routine(),
        );
        let layout = done.manifest.layout.as_ref();
        let server = layout.and_then(|layout| Owner::with_id(&layout.product));
        answer.next.extend(server.and_then(Owner::step_after_going_back).map(Step::say));
    }
    // People read this warning in the report.
    answer.next.push(Step { audience: Audience::Scripts, ..Step::say(OLD_COPY) });
    let has_named_groups = done.manifest.groups.iter().any(|log| log.group.is_some());
    if has_named_groups && new_id_by_format(&done.manifest.format).is_some() {
        answer.next.push(Step::say(COMPARE_GROUPS));
    }
    let files = if dry_run { path } else { dest };
    let rehearses = dry_run && !arguments.exact;
    let grants = old_leader::Grants::of(session, files, &done.manifest, rehearses);
    let durability = durability_at(&session.fs, dest);
    grants.conclude(done, Course::NewDirectory(misplacement), durability, answer);
    Ok(())
}

/// Whether `dir` has a log, or what is left of a node.
fn is_node(session: &Session, dir: &Path) -> bool {
    let node = session.node(dir).ok().filter(|_| session.fs.list(dir).is_ok());
    node.is_some_and(|it| it.description().is_some() || !it.changes().is_empty())
}

fn command_in_place(archive: &Path) -> Invocation {
    Invocation::new(Verb::Restore)
        .argument(name_of_backup(archive))
        .argument(Value::Blank("NODE"))
        .switch("in-place")
}

/// The last name of `dest`, if the archive has a file or folder of that name at its top.
fn repeated_name<'d>(manifest: &Manifest, dest: &'d Path) -> Option<&'d Path> {
    let name = dest.file_name()?;
    // A data directory may itself be called `raft`, and is then restored as it was.
    let is_as_packed = Path::new(&manifest.source).file_name() == Some(name);
    let is_repeated = manifest.files.iter().any(|file| {
        // All files of an archive are in one folder, which is not restored.
        let mut names = Path::new(&file.path).iter().skip(1);
        names.next() == Some(name) && (!is_as_packed || names.next().is_none())
    });
    is_repeated.then_some(Path::new(name))
}

/// For a target that was probably meant to be a file or folder of the archive, and not to hold it.
fn step_for_nesting(arguments: &Restore) -> Step {
    let parent = words::path(parent_of(&arguments.dest));
    let say = format!(
        "for such a server, the contents of the archive belong in the parent directory, \
         `{parent}`. To put them there, give its data directory as NODE"
    );
    Step::both(say, command_in_place(&arguments.archive))
}

/// How a target that is only one folder of a data directory gets into one.
fn step_for_part(session: &Session, arguments: &Restore, part: &Part) -> Option<Step> {
    let (archive, dest) = (&arguments.archive, &beside(&arguments.dest));
    let (server, folder) = (part.server.name, part.folder.display());
    if dest.ends_with(&part.folder) || arguments.dry_run {
        return None;
    }
    if !part.is_enough || is_piped(archive) {
        let say = format!(
            "{server} can use the subdirectory `{folder}` only together with the other files of \
             its node"
        );
        return Some(Step::say(say));
    }
    // A second restore moves nothing, so it also works if the target is a mount point.
    let node = unused_name(session.fs.as_ref(), dest, ".data");
    let command =
        shell("mkdir").argument(&node).and(restore_command(archive, &node.join(&part.folder)));
    let say = format!("to get a data directory for {server}, {}", words::path(&node));
    Some(Step::both(say, command))
}

/// The `command` for the backup in `dir` that was modified last, after the newer archives that it
/// passes over. Among the archives of several sources, only the operator can choose.
fn steps_to_newest(
    session: &Session,
    dir: &Path,
    command: impl Fn(&Path) -> Invocation,
) -> Vec<Step> {
    let fs = session.fs.as_ref();
    let mut archives = archives_in(fs, dir);
    archives.sort_by_cached_key(|path| fs.metadata(path).ok().map(|it| it.modified_unix_ns));
    let described: Vec<_> =
        archives.iter().map(|path| (path.as_path(), Provenance::of_archive(fs, path))).collect();
    if let Some(steps) = newest_of_each_source(&described) {
        return steps;
    }
    let mut steps = Vec::new();
    for (path, provenance) in described.iter().rev() {
        if backup::begins_as_backup(fs, path) {
            let say = match steps.is_empty() {
                true => "to restore the newest archive there",
                false => "to restore the newest of the other archives",
            };
            steps.push(Step::both(
                format!("{say}{}", origin_note(provenance.as_ref())),
                command(path),
            ));
            return steps;
        }
        let name = words::path(path);
        steps
            .push(Step::say(format!("{name} is newer, but is damaged or is not a raftlog backup")));
    }
    Vec::new()
}

/// Says in brackets which node an archive is from, if its manifest can be read.
fn origin_note(provenance: Option<&Provenance>) -> String {
    provenance.map_or(String::new(), |it| format!(" ({})", origin_words(it)))
}

/// Names the last of the `archives` of each source. `None` unless there are several sources. The nodes of
/// a cluster often have directories of the same name, so their manifests must tell them apart.
fn newest_of_each_source(archives: &[(&Path, Option<Provenance>)]) -> Option<Vec<Step>> {
    const SOURCES_MAX: usize = 5;
    let mut sources = BTreeSet::new();
    let mut steps = Vec::new();
    for (path, provenance) in archives.iter().rev() {
        let name = source_in_dated_name(path);
        // A damaged archive is a source of its own only if no other archive has its name.
        let is_described = |(other, it): &(&Path, Option<Provenance>)| {
            it.is_some() && source_in_dated_name(other) == name
        };
        if provenance.is_none() && (name.is_none() || archives.iter().any(is_described)) {
            continue;
        }
        let has_path = provenance.as_ref().is_some_and(|it| it.path.is_some());
        let node = provenance.as_ref().map(|from| (&from.member, &from.host, &from.path));
        if sources.insert((node, if has_path { None } else { name })) {
            let (path, origin) = (words::path(path), origin_note(provenance.as_ref()));
            steps.push(Step::say(format!("the newest archive of one source: {path}{origin}")));
        }
    }
    steps.truncate(SOURCES_MAX);
    let count = sources.len();
    let say = format!(
        "the directory contains archives of {count} sources, so specify the archive that you want"
    );
    steps.insert(0, Step::say(say));
    (count > 1).then_some(steps)
}

/// The commands that show what was restored to `dest`. There is one command per log.
fn inspect_commands(session: &Session, dest: &Path) -> Vec<Invocation> {
    const LOGS_MAX: usize = 20;
    let mut logs = logs_in(session, dest);
    logs.truncate(LOGS_MAX);
    if logs.is_empty() {
        logs.push(dest.to_owned());
    }
    logs.iter().map(|log| Invocation::new(Verb::Inspect).argument(log)).collect()
}

/// The logs in the directory `path`, if it has several.
fn logs_in(session: &Session, path: &Path) -> Vec<PathBuf> {
    let several = recognise(&session.fs, path, &session.open_options()).err();
    several.map_or(Vec::new(), |error| error.candidates().to_vec())
}

/// The warning after a restore.
///
/// A server started on an old copy votes as if it had never seen the later entries, so a majority
/// can elect a leader that lacks committed entries.
pub const OLD_COPY: &str = "this copy does not contain any entries or votes from after the \
    backup. If other nodes of the cluster kept running, do not start a server on this copy: let the \
    node rejoin the cluster as a new member";
