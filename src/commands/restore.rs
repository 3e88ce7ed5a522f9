//! `restore`: verifies an archive, and writes its files into a new directory or into its node.

mod in_place;
mod old_leader;

use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};

use crate::assess::COMPARE_GROUPS;
use crate::backup::{self, Manifest, Part, Provenance, RestoreOptions, RestoreResult};
use crate::change::Grant;
use crate::commands::backup::{failure_of, verify_command};
use crate::store::open::recognise;
use crate::store::servers::libraries::new_id_by_format;
use crate::store::{Owner, unused_name};
use crate::ui::destination::{
    archives_in, refuse_false_promise_of_log, refuse_standard_output, source_in_dated_name,
};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::{TargetArgs, *};
use crate::ui::grants;
use crate::ui::opening::durability_at;
use crate::ui::opening::{archive_source, is_stream};
use crate::ui::pipe::is_piped;
use crate::ui::quote::quoted_path;
use crate::ui::remedy::beside;
use crate::ui::report::durability;
use crate::ui::report::{Exit, SourceFile, Sources, archive, words};
use crate::ui::session::{Answer, Session, exit_for_severity};
use crate::ui::shared_flags::{self, Shared};
use crate::ui::step::Step;
use crate::vfs::parent_of;

/// For those who know restic.
const NO_LATEST: &str = "`latest` is not a keyword in raftlog: specify the archive, or \
                                    specify its directory to get the command for the newest \
                                    archive";

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("of_node").args(["allow_loss", "wal_dir"]).multiple(true).requires("in_place"))]
pub struct Restore {
    /// Archive to read; - for standard input
    pub archive: PathBuf,
    /// Directory to create; with --in-place, the data directory of the stopped node
    pub dest: PathBuf,
    #[arg(long, shared = shared_flags::IN_PLACE)]
    pub in_place: bool,
    /// Restore every byte, also the grant with which an old leader of openraft can resume
    #[arg(long)]
    pub exact: bool,
    #[command(flatten)]
    pub loss: LossArgs,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Restore) -> Result<Exit> {
    session.run("restore", |answer| restore_archive(session, arguments, answer))
}

fn is_missing(session: &Session, path: &Path) -> bool {
    session.fs.metadata(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

fn restore_archive(
    session: &Session,
    arguments: &Restore,
    answer: &mut Answer<RestoreResult>,
) -> Result<()> {
    let (path, dest) = (&arguments.archive, &arguments.dest);
    let TargetArgs { dry_run, yes } = arguments.target_args;
    let mut source = archive_source(path, Vec::new());
    answer.sources = Sources::One(source.clone());
    if is_stream(path) && io::stdin().is_terminal() {
        let failure = Failure::new(Kind::Refused, "an archive cannot be read from a terminal");
        let command = format!("{} < archive.tar.gz", session.context(path).command_line());
        return Err(failure.command(command));
    }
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
            failure.hints.insert(0, Step::both(say, context.rerun_with("--in-place")));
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
    answer.text = archive::restore_text(&name, &done, session.out);
    answer.text += &durability::note_line(durability_at(&session.fs, dest));
    let wal_flag = done.provenance.wal_dir.as_deref().map(wal_dir_flag);
    if wal_flag.is_some() {
        answer.text.push_str(&format!(
            "note: the original node runs with --wal-dir, but {} has the log inside: start etcd on \
             it without that flag\n",
            words::path(dest)
        ));
    }
    answer.backup = Some(done.provenance);
    answer.is_plan = dry_run;
    let is_strict = false;
    answer.exit = exit_for_severity(done.findings.worst(), is_strict);
    let missing_owner = done.owner.map(|owner| Grant::Owner(owner, vec![dest.clone()]));
    grants::report(&Vec::from_iter(missing_owner.into_iter().chain(done.missing_grant)), answer);
    let verdict = &done.manifest.verdict;
    if verdict.lack().is_some() {
        let say = "do not start a server on these files alone: restore a backup of the whole data \
                   directory instead";
        answer.next.steps([Step::say(say)]);
    }
    let nested = repeated_name(&done.manifest, dest);
    if let Some(name) = nested {
        note_nesting(arguments, name, answer);
    } else if let Some(part) = Part::of(&done.manifest) {
        note_part(session, arguments, &part, answer);
    }
    match dry_run {
        true => answer.next.push(session.context(path).without_dry_run()),
        false if verdict.has_only_lack() || done.manifest.is_files_only() => {}
        false if verdict.sound == Some(false) => {
            answer.next.push(verify_command(session, dest, &logs_in(session, dest)));
        }
        false => {
            let commands = inspect_commands(session, dest).into_iter();
            answer.next.steps(commands.map(|command| Step::run(command).routine()));
        }
    }
    if !dry_run && !verdict.is_damaged() && verdict.lack().is_none() && nested.is_none() {
        let say = "to replace the files of the original node, NODE, with this backup, stop its \
                   server and run";
        let command = [command_in_place(path, "NODE")].into_iter().chain(wal_flag);
        answer.next.steps([Step::both(say, Vec::from_iter(command).join(" ")).routine()]);
        let layout = done.manifest.layout.as_ref();
        let server = layout.and_then(|layout| Owner::with_id(&layout.product));
        answer.next.steps(server.and_then(Owner::step_after_going_back).map(Step::say));
    }
    // The text has this warning in its report.
    if session.flags.output.is_json() {
        answer.next.steps([Step::say(archive::OLD_COPY)]);
    }
    let has_named_groups = done.manifest.groups.iter().any(|log| log.group.is_some());
    if has_named_groups && new_id_by_format(&done.manifest.format).is_some() {
        answer.next.steps([Step::say(COMPARE_GROUPS)]);
    }
    answer.result = Some(done.result);
    answer.findings = done.findings;
    let files = if dry_run { path } else { dest };
    let rehearses = dry_run && !arguments.exact;
    old_leader::Grants::of(session, files, &done.manifest, rehearses).report(answer);
    Ok(())
}

/// Whether `dir` has a log, or what is left of a node.
fn is_node(session: &Session, dir: &Path) -> bool {
    let node = session.node(dir).ok().filter(|_| session.fs.list(dir).is_ok());
    node.is_some_and(|it| it.description().is_some() || !it.changes().is_empty())
}

fn wal_dir_flag(dir: &str) -> String {
    format!("--wal-dir {}", quoted_path(Path::new(dir)))
}

/// `node` is quoted already.
fn command_in_place(archive: &Path, node: &str) -> String {
    let archive = if is_piped(archive) { "BACKUP".to_owned() } else { quoted_path(archive) };
    format!("raftlog restore {archive} {node} --in-place")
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

/// Says that the target was probably meant to be the `name` in the archive, and not to hold it.
fn note_nesting(arguments: &Restore, name: &Path, answer: &mut Answer<RestoreResult>) {
    let dest = &arguments.dest;
    let (inner, parent) = (words::path(&dest.join(name)), words::path(parent_of(dest)));
    let (dest, name) = (words::path(dest), words::path(name));
    answer.text.push_str(&format!(
        "note: the archive itself contains `{name}`, which becomes {inner}. That is one level too \
         deep for a server that looks for it at {dest}\n"
    ));
    let say = format!(
        "for such a server, the contents of the archive belong in the parent directory, \
         `{parent}`. To put them there, give its data directory as NODE"
    );
    answer.next.steps([Step::both(say, command_in_place(&arguments.archive, "NODE"))]);
}

/// Says that the target is only one folder of a data directory, and how it gets into one.
fn note_part(
    session: &Session,
    arguments: &Restore,
    part: &Part,
    answer: &mut Answer<RestoreResult>,
) {
    let (archive, dest) = (&arguments.archive, &beside(&arguments.dest));
    let (name, server, folder) = (words::path(dest), part.server.name, part.folder.display());
    answer.text.push_str(&format!(
        "note: {name} is not a data directory, but only the subdirectory `{folder}` of a data \
         directory. If {server} is pointed at {name} itself, it starts without any data\n"
    ));
    if dest.ends_with(&part.folder) || arguments.target_args.dry_run {
        return;
    }
    if !part.is_enough || is_piped(archive) {
        let say = format!(
            "{server} can use the subdirectory `{folder}` only together with the other files of \
             its node"
        );
        return answer.next.steps([Step::say(say)]);
    }
    // A second restore moves nothing, so it also works if the target is a mount point.
    let node = unused_name(session.fs.as_ref(), dest, ".data");
    let command = format!(
        "mkdir {} && raftlog restore {} {}",
        quoted_path(&node),
        quoted_path(archive),
        quoted_path(&node.join(&part.folder))
    );
    let say = format!("to get a data directory for {server}, {}", words::path(&node));
    answer.next.steps([Step::both(say, command)]);
}

/// The `command` for the backup in `dir` that was modified last, after the newer archives that it
/// passes over. Among the archives of several sources, only the operator can choose.
fn steps_to_newest(session: &Session, dir: &Path, command: impl Fn(&Path) -> String) -> Vec<Step> {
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
    provenance.map_or(String::new(), |it| format!(" ({})", archive::origin_words(it)))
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
fn inspect_commands(session: &Session, dest: &Path) -> Vec<String> {
    const LOGS_MAX: usize = 20;
    let mut logs = logs_in(session, dest);
    logs.truncate(LOGS_MAX);
    if logs.is_empty() {
        logs.push(dest.to_owned());
    }
    logs.iter().map(|log| format!("raftlog inspect {}", quoted_path(log))).collect()
}

/// The logs in the directory `path`, if it has several.
fn logs_in(session: &Session, path: &Path) -> Vec<PathBuf> {
    let several = recognise(&session.fs, path, &session.open_options()).err();
    several.map_or(Vec::new(), |error| error.candidates().to_vec())
}
