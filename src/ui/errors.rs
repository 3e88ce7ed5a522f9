//! Converts library errors into the [`Failure`]s that commands print, adding hints: commands and
//! sentences that tell the operator what to do. Each error type has a function, such as
//! [`for_store`] for [`StoreError`], with an exhaustive match, so a new variant cannot be added
//! without advice.

use std::error::Error as _;
use std::ffi::OsStr;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::backup::{self, Foreign};
use crate::compare::summary::Summary;
use crate::migrate::{self, ACCEPTABLE};
use crate::model::remedy::Remedy;
use crate::model::{FaultKind, Finding, Findings, GroupId, IoError};
use crate::store::detect::Packing;
use crate::store::open::recognise;
use crate::store::redb::{SignOfNoGroup, possible_logs};
use crate::store::servers;
use crate::store::target::{CHANGES_FOLDER, INSIDE, partial_of};
use crate::store::{Choice, Found, OpenError, OpenOptions, Recognised, StoreError, unused_name};
use crate::ui::failure::{Context, Failure, Kind};
use crate::ui::finding_parts;
use crate::ui::flags::time_form_word;
use crate::ui::grammar::Live;
use crate::ui::location;
use crate::ui::nodes::HEAD_BYTES;
use crate::ui::quote::{exclude_flag, new_path, quoted, quoted_path};
use crate::ui::remedy::{self, NO_LOG_LEFT};
use crate::ui::report::{explain, words};
use crate::ui::session::Session;
use crate::ui::step::Step;
use crate::vfs::os::OsFs;
use crate::vfs::{FileKind, Fs, Holder, OpenMode, parent_of};
use crate::{bench, compare, inspect, live, repair, simulate};

pub fn for_io(error: &IoError, context: &Context) -> Box<Failure> {
    /// The Linux errno for a failed disk read or write.
    const EIO: i32 = 5;
    /// The errno for a process that has too many open files.
    const EMFILE: i32 = 24;
    let path = error.path.as_path();
    // An unfinished target (suffix `.partial`) has already been removed by now, so hints name its
    // parent directory.
    let is_partial =
        |ancestor: &&Path| ancestor.extension().is_some_and(|ending| ending == "partial");
    let unfinished = path.ancestors().find(is_partial);
    let parent = quoted_path(parent_of(unfinished.unwrap_or(path)));
    // A file that could not be created does not exist, so hints name its directory.
    let existing = quoted_path(if error.action == "create" { parent_of(path) } else { path });
    let failed = |kind| {
        let causes = std::iter::successors(error.source.source(), |&cause| cause.source());
        let failure = Failure::new(kind, error.to_string()).cause(&error.source);
        causes.fold(failure, |failure, cause| failure.cause(cause))
    };
    match error.source.kind() {
        ErrorKind::NotFound => failed(Kind::NotFound).command(format!("ls -la {parent}")),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            failed(Kind::NoSpace).command(format!("df -h {parent}"))
        }
        ErrorKind::OutOfMemory => failed(Kind::Io)
            .hint(
                "raftlog needs memory for about three times the size of the largest entry; check \
                 the limits:",
            )
            .command("ulimit -v; free -h"),
        ErrorKind::FileTooLarge => {
            failed(Kind::Io).hint("`ulimit -f` or the file system limits the file size")
        }
        ErrorKind::ArgumentListTooLong if context.is_command("backup") => failed(Kind::Io)
            .hint("leave out the directories that the node does not need, with --exclude"),
        ErrorKind::ReadOnlyFilesystem => failed(Kind::Io).command(format!("findmnt -T {existing}")),
        ErrorKind::PermissionDenied => failed(Kind::Io)
            .command(format!("ls -ld {existing}"))
            .hint("run raftlog as the owner of the file or directory, or:")
            .command(format!("sudo {}", context.command_line())),
        _ if error.source.raw_os_error() == Some(EMFILE) => failed(Kind::Io)
            .hint("raise the limit on open files (LimitNOFILE in a systemd unit); to show it:")
            .command("ulimit -Sn; ulimit -Hn"),
        _ if error.source.raw_os_error() == Some(EIO) => {
            failed(Kind::Io).command("dmesg | tail").hint("check the kernel log for disk errors")
        }
        _ => failed(Kind::Io).command(format!("ls -ld {existing}")),
    }
}

/// The failure for damage after which the command cannot continue.
fn for_finding(finding: Finding, context: &Context) -> Box<Failure> {
    let (sentence, detail) = finding.message_and_detail();
    let (facts, file) = (&finding.facts, finding.file().unwrap_or(&context.path));
    let mut failure = Failure::new(Kind::Damaged, format!("{}: {sentence}", file.display()));
    failure.place.clone_from(&finding.place);
    failure.facts.extend(detail.map(|detail| ("detail", detail)));
    failure.facts.extend(facts.expected().map(|expected| ("expected", expected)));
    failure.facts.extend(facts.found().map(|found| ("found", found)));
    failure.facts.push(("meaning", explain::risk_of(finding.code).to_owned()));
    let own = finding_parts::own_remedy(&finding);
    failure.hints = match &finding.advice {
        Some(advice) if matches!(advice.remedy, Remedy::Repair(_)) => {
            failure.facts.extend(own.iter().map(|effect| ("repair", effect.to_string())));
            remedy::hints(advice)
        }
        Some(_) if !own.is_empty() => own,
        Some(advice) => remedy::hints(advice),
        None => vec![Step::say(NO_LOG_LEFT)],
    };
    let code = finding.code.to_string();
    (failure.advice, failure.finding) = (finding.advice.clone(), Some(finding));
    failure.docs(&code)
}

/// Tells the operator to stop the server. If the server still has deleted files under `path` open,
/// stopping it would lose them, so the hint explains how to save them instead.
fn hints_to_stop_server(path: &Path) -> Vec<Step> {
    let Some(pid) = OsFs.deleted_file(path).and_then(|(holder, _)| holder.pid) else {
        return vec![Step::say(
            "or stop the server first, once `raftlog verify --live` has found no damage",
        )];
    };
    vec![
        Step::say(format!("process {pid} still has deleted files of this directory open")),
        Step::both(
            "If the files were deleted by mistake, do not terminate the process; pause it instead",
            format!("kill -STOP {pid}"),
        ),
        Step::both(
            "then copy each file that this list marks as deleted",
            format!("ls -l /proc/{pid}/fd"),
        ),
    ]
}

/// The commands that work beside the server, if there are any.
pub fn hints_for_live(found: Option<&Recognised>, context: &Context) -> Vec<Step> {
    // A busy log may not be recognised.
    if found.is_some_and(|found| !found.format.can_be_caught()) || context.has("live") {
        return Vec::new();
    }
    let accepts_live = match context.line.grammar.live {
        // `rewind --in-place` changes the node, and `backup --copy-to` is for a stopped one.
        Live::Always => !context.has("in-place") && !context.has("copy-to"),
        Live::InDryRun => context.has("dry-run"),
        Live::Never(_) => false,
    };
    Vec::from_iter(accepts_live.then(|| Step::run(context.rerun_with("--live"))))
}

/// The command that comes closest to `--follow`, for a format that cannot be followed.
fn instead_of_follow(found: Option<&Recognised>, context: &Context) -> Option<Step> {
    let is_asked = context.has("follow");
    found.filter(|it| is_asked && it.format.can_be_caught() && !it.format.can_be_followed())?;
    let live = if context.has("live") { "" } else { " --live" };
    let command = format!("{} --last 10{live}", context.on_path("inspect"));
    Some(Step::both("to see the newest entries while the server runs", command))
}

pub fn for_live(error: live::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        live::Error::Store(error) => for_store(error, context),
        live::Error::Scratch(error) => for_scratch(message, context).cause(error.source),
        live::Error::Busy { path, is_known, is_server_seen } => {
            let below = path
                .strip_prefix(&context.path)
                .ok()
                .filter(|_| !is_known && context.is_command("backup"));
            let exclude = below.map(|below| {
                let command = context.rerun_with(&exclude_flag(below));
                Step::both("if the server does not need this file", command)
            });
            let pause = context.without(&["pause"]).rerun_with("--pause 500ms");
            let has_pause = context.has("pause");
            let pause = match (is_server_seen, has_pause) {
                (false, _) => {
                    Step::say("to use --pause, run raftlog where it can see the server's process")
                }
                (_, false) => Step::both("to pause the server briefly", pause),
                (_, true) => Step::say("allow a longer --pause"),
            };
            let failure = Failure::new(Kind::Locked, message).hints(exclude).hints([pause]);
            failure.hints([Step::both(
                "to keep retrying for longer",
                context.without(&["lock-timeout"]).rerun_with("--lock-timeout 2m"),
            )])
        }
        live::Error::Pause { source, .. } => Failure::new(Kind::Io, message)
            .cause(source)
            .hint("raftlog pauses a process the way a debugger does, which may require root:")
            .command(format!("sudo {}", context.command_line())),
        _ => Failure::new(Kind::Internal, message),
    }
}

/// The failure for temporary copies that cannot be written.
pub fn for_scratch(message: String, context: &Context) -> Box<Failure> {
    let command = format!("TMPDIR=DIR {}", context.command_line());
    Failure::new(Kind::NoSpace, message).hints([Step::both(
        "specify a directory with enough free space for a temporary copy",
        command,
    )])
}

/// What an operator can do with the log at `path` while the process `holder` uses it.
fn hints_while_in_use(path: &Path, found: Option<&Recognised>, holder: &Holder) -> Vec<Step> {
    let by_process =
        servers::all().find(|it| it.process.is_some() && it.process == holder.name.as_deref());
    let server = by_process.or_else(|| found?.server());
    let mut hints = Vec::new();
    if let Some(save) = server.and_then(|server| server.operation.snapshot_command) {
        // The log is locked, so only the name of the process can tell a fork from its original.
        let forks = servers::all().filter(|fork| by_process.is_none() && fork.fork_of == server);
        let forks: String = forks
            .filter_map(|fork| Some(format!(" (or the same with `{}`)", fork.process?)))
            .collect();
        hints.push(Step::both(format!("to back up the running server{forks}"), save));
        hints.push(Step::run("raftlog verify backup.snap"));
    }
    if found.is_some_and(|found| found.format.can_be_followed()) {
        let follow = location::command("inspect", path, " --entries --follow");
        hints.push(Step::both("to read the log while it is in use", follow));
    }
    hints
}

pub fn for_store(error: impl Into<OpenError>, context: &Context) -> Box<Failure> {
    let message = |path: &Path, what: &str| format!("{}: {what}", path.display());
    let error: OpenError = error.into();
    // The remedy of damage depends on the format, also in a file that a command reads on the side.
    let is_unadvised = error.finding().is_some() && error.advice().is_none();
    let on_the_side = || recognise(&context.fs, &context.path, &OpenOptions::default()).ok();
    let found = context.found.clone().or_else(|| is_unadvised.then(on_the_side).flatten());
    let whole = error.about(context.fs.as_ref(), &context.path, found);
    let found = whole.description().cloned();
    let advice = whole.advice().cloned();
    let search = whole.remains.and_then(|remains| remains.1.remains?.search);
    let error = *whole.error;
    match error {
        StoreError::Io(error) => for_io(&error, context),
        StoreError::Fault(finding) => for_finding(*finding, context),
        StoreError::Hidden { fault, seen } => {
            let mut failure = for_finding(*fault, context);
            failure.seen = at_most_twenty(seen);
            failure.hints.splice(..0, with_each_table(&context.path, context));
            failure
        }
        StoreError::Stopped => Failure::cancelled(context.signal_exit),
        StoreError::Locked { ref path, .. }
            if path.extension().is_some_and(|end| end == "partial") =>
        {
            Failure::new(Kind::Locked, format!("{error}, which is writing the same target"))
                .hint("wait until the other process has finished, or specify another target")
        }
        StoreError::Locked { ref holder, .. } => Failure::new(Kind::Locked, error.to_string())
            .hints(hints_for_live(found.as_ref(), context))
            .command(context.without(&["lock-timeout"]).rerun_with("--lock-timeout 30s"))
            .hints(hints_to_stop_server(&context.path))
            .hints(hints_while_in_use(&context.path, found.as_ref(), holder)),
        StoreError::NotFound { path, reason, seen } => {
            let mut failure = Failure::new(Kind::NotFound, message(&path, &reason));
            // Every renamed segment must get its name back, so all are listed.
            let lists_all = advice
                .as_ref()
                .is_some_and(|advice| advice.remedy.name() == Remedy::RenameSegments.name());
            failure.seen = if lists_all { seen } else { at_most_twenty(seen) };
            failure.advice = advice;
            let Some((elsewhere, steps)) = search else {
                return not_found(failure, &path, context);
            };
            failure.seen.push(elsewhere.to_owned());
            failure.hints(remedy::steps_of(&steps, &context.path))
        }
        StoreError::Unsupported { path, what, next_step } => {
            let steps = advice.map(|advice| remedy::in_words(&advice).steps).unwrap_or_default();
            let command = steps.into_iter().find_map(|step| step.command);
            Failure::new(Kind::Unsupported, message(&path, &what))
                .hints([Step { command, ..Step::say(next_step) }])
                .hints(instead_of_follow(found.as_ref(), context))
        }
        StoreError::Ambiguous { path, what, candidates, by } => {
            let mut failure = Failure::new(Kind::Ambiguous, message(&path, &what));
            failure.seen = at_most_twenty(candidates);
            match by {
                Choice::Table => failure.hints(with_each_table(&path, context)),
                Choice::Files(pattern) => {
                    let flag = format!("--redb-file-pattern {}", quoted(OsStr::new(&pattern)));
                    let as_groups = "if each file is a group of one node";
                    failure
                        .hints([Step::both(as_groups, context.rerun_with(&flag))])
                        .hint("otherwise specify the path of the log that you want")
                }
                Choice::Path => {
                    let commands = match advice.as_ref().map(|advice| &advice.remedy) {
                        Some(Remedy::NameOne(logs)) => with_each_log(logs, context),
                        _ => Vec::new(),
                    };
                    failure.hint("specify the path of the log that you want").hints(commands)
                }
            }
        }
        StoreError::Refused { path, what, next_step } => {
            Failure::new(Kind::Refused, message(&path, &what)).hint(next_step)
        }
    }
}

/// Adds the hints to the `failure` for a `path` without a log.
fn not_found(mut failure: Box<Failure>, path: &Path, context: &Context) -> Box<Failure> {
    if is_summary(context.fs.as_ref(), path) {
        let message = format!("{}: this is a summary of a node, not a log", words::path(path));
        let compare = location::command("compare", path, "");
        return Failure::new(Kind::NotFound, message).hints([Step::both(
            "to read it, alone or with the summaries of the other nodes",
            compare,
        )]);
    }
    let is_repair = context.is_command("repair");
    failure.advice.take_if(|advice| is_repair && matches!(advice.remedy, Remedy::Repair(_)));
    if let Some(advice) = &failure.advice {
        if let Remedy::NameDirectory(dir) = &advice.remedy
            && let Some(again) = on_directory(dir, context)
        {
            return failure.command(again);
        }
        let hints = remedy::hints(advice);
        return failure.hints(hints);
    }
    if let Some(again) = on_member_of(&path.join("db"), context) {
        failure.seen = vec![
            "it contains the key-value store of an etcd member, whose log is in another directory"
                .into(),
        ];
        return failure.command(again);
    }
    if let Some(again) = on_node_of_state_file(path, context) {
        return failure.hints([Step::both("specify the node's data directory", again)]);
    }
    let without_from = context.without(&["from"]).command_line();
    if context.fs.metadata(path).is_err() {
        failure.command(format!("ls -la {}", quoted_path(parent_of(path))))
    } else if let Some(step) = with_archives(&context.fs, path) {
        failure.hints([step])
    } else if !context.has("from") {
        let has_files = context.fs.list(path).is_ok_and(|names| !names.is_empty());
        let may_be_node = has_files && (is_repair || context.is_command("verify"));
        let if_lost = [
            "If this node has lost its log and there are other voters, remove it from the cluster, and \
             let it rejoin under a new id",
            "A sole voter may still have a snapshot: start its application on a copy of the directory, \
             and restore a backup only if that has more data",
        ];
        let if_lost = if may_be_node { &if_lost[..] } else { &[] };
        let mut formats = Step::run("raftlog formats");
        if backup::has_files(context.fs.as_ref(), path) {
            let say = "the log may be intact, but in a format that raftlog does not read; to list \
                       the formats that it reads";
            formats.say = Some(say.to_owned());
        }
        let failure = failure.hints(ways_to_find_log(path, context)).hints([formats]);
        failure.hints(if_lost.iter().copied().map(Step::say))
    } else if recognise(&context.fs, &context.path, &OpenOptions::default()).is_ok() {
        // `--from` names the wrong format.
        failure.command(without_from)
    } else {
        failure.hint(NO_LOG_LEFT)
    }
}

/// The command again for the directory `dir` of the log. A node that the operator has not named is
/// checked before it is changed, so a command that changes a node is not repeated.
fn on_directory(dir: &Path, context: &Context) -> Option<String> {
    if context.has("in-place") || matches!(context.line.grammar.live, Live::Never(_)) {
        return None;
    }
    context.with_paths(&[if dir.as_os_str().is_empty() { Path::new(".") } else { dir }])
}

fn is_summary(fs: &dyn Fs, path: &Path) -> bool {
    let mut head = vec![0; HEAD_BYTES];
    let is_file = fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File);
    let count = is_file.then(|| fs.open(path, OpenMode::Read)?.read_at(0, &mut head));
    head.truncate(count.and_then(Result::ok).unwrap_or(0));
    Summary::begins(&head)
}

/// The command again for the whole data directory, if `file` is the store of an etcd member that has
/// its log.
pub fn on_member_of(file: &Path, context: &Context) -> Option<String> {
    const STORE: &str = "member/snap/db";
    let resolved = context.fs.canonicalize(file).ok()?;
    let file = [file, &resolved].into_iter().find(|it| it.ends_with(STORE))?;
    let node = parent_of(file.ancestors().nth(2)?);
    let found = recognise(&context.fs, node, &OpenOptions::default());
    context.with_paths(&[node]).filter(|_| matches!(found, Ok(Found::Store(_))))
}

/// The command again for the whole data directory, if `file` is the state file beside a node's log.
pub fn on_node_of_state_file(file: &Path, context: &Context) -> Option<String> {
    servers::all().filter_map(|it| it.files.state_file).find(|it| file.ends_with(it.name))?;
    let node = parent_of(file);
    let found = recognise(&context.fs, node, &OpenOptions::default());
    let is_node = file.is_file() && matches!(found, Ok(Found::Store(_)));
    context.with_paths(&[node]).filter(|_| is_node)
}

/// The command again for the several `logs` in its directory, if it is one that only reads.
fn with_each_log(logs: &[PathBuf], context: &Context) -> Vec<Step> {
    const COMMANDS_MAX: usize = 20;
    let has_one_log = |dir: &&Path| logs.iter().filter(|log| log.starts_with(dir)).count() == 1;
    // The widest directory has the snapshots of the node too.
    let nodes: Vec<&Path> = logs
        .iter()
        .map(|log| log.ancestors().take_while(has_one_log).last().unwrap_or(log))
        .collect();
    let reads_one = ["inspect", "dump", "export", "summary", "simulate", "ls", "get"]
        .iter()
        .any(|name| context.is_command(name));
    let per_command = match (context.is_command("verify"), reads_one) {
        _ if !context.path.is_dir() => return Vec::new(),
        (true, _) => nodes.len().max(1),
        (_, true) => 1,
        _ => return Vec::new(),
    };
    let steps = nodes.chunks(per_command).filter_map(|nodes| {
        let instead = nodes.first().and_then(|node| instead_of_export(node, context));
        instead.or_else(|| context.with_paths(nodes).map(Step::run))
    });
    steps.take(COMMANDS_MAX).collect()
}

/// The step for a `node` that `export` would refuse, if that is the command.
fn instead_of_export(node: &Path, context: &Context) -> Option<Step> {
    let found =
        context.is_command("export").then(|| recognise(&context.fs, node, &OpenOptions::default()));
    let Some(Ok(Found::Store(found))) = found else { return None };
    let server = found.server().filter(|it| it.is_known && !it.operation.is_exported())?;
    let inspect = Context { path: node.to_owned(), ..context.clone() }.on_path("inspect");
    Some(Step::both(
        format!("the state of {} cannot be exported, but its entries can", server.name),
        inspect + " --entries --payload auto --output json",
    ))
}

/// The command that checks the archives in `dir`, if it has any.
pub fn with_archives(fs: &Arc<dyn Fs>, dir: &Path) -> Option<Step> {
    let mut names = fs.list(dir).ok()?;
    // The shell's `*` leaves these out.
    names.retain(|it| !it.file_name().unwrap_or_default().as_encoded_bytes().starts_with(b"."));
    let is_archive = |path: &Path| {
        fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File)
            && matches!(recognise(fs, path, &OpenOptions::default()), Ok(Found::Archive(_)))
    };
    let archives: Vec<_> =
        names.iter().filter(|it| is_archive(it)).map(|it| quoted_path(it)).collect();
    let paths = match archives.len() {
        0 => return None,
        count if count == names.len() => format!("{}/*", quoted_path(dir.components().as_path())),
        _ => archives.join(" "),
    };
    Some(Step::both(
        "specify the archive files instead of their directory",
        format!("raftlog verify {paths}"),
    ))
}

/// The hints for a redb file in which no log was found.
fn ways_to_find_log(path: &Path, context: &Context) -> Vec<Step> {
    let say = "if the application has removed all Raft groups from this node, save the output of \
               `inspect --layout` for another node as raft.layout, and pass that file to --redb-layout";
    let is_file = context.fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File);
    if !is_file || context.has("redb-layout") {
        return with_each_table(path, context);
    }
    match SignOfNoGroup::of(context.fs.as_ref(), path) {
        Some(SignOfNoGroup::EmptyTables) => {
            vec![Step::both(say, context.without_tables("--redb-layout raft.layout"))]
        }
        Some(SignOfNoGroup::NoEntries) => {
            let of_state = "if this file has only the state machine, the log is in another file, or is missing";
            let mut steps = vec![Step::say(of_state)];
            steps.extend(with_each_table(path, context));
            steps.push(Step::say(say));
            steps
        }
        None => with_each_table(path, context),
    }
}

/// The command again, with each of the tables in a redb file that may be a log.
pub fn with_each_table(path: &Path, context: &Context) -> Vec<Step> {
    const TABLES_MAX: usize = 3;
    let step = |table: String| {
        let table = quoted(OsStr::new(&table));
        let command = context.without_tables(&format!("--redb-logs-table {table}"));
        Step::both(format!("if the table {table} is the log"), command)
    };
    let is_file = context.fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File);
    let tables = if is_file { possible_logs(context.fs.as_ref(), path) } else { Vec::new() };
    let was_tried = |table: &String| context.line.has_value("redb-logs-table", table);
    // The tables before the one that was tried have been offered already.
    let tried = tables.iter().position(was_tried).map_or(0, |at| at + 1);
    tables.into_iter().skip(tried).take(TABLES_MAX).map(step).collect()
}

/// Shortens a list to 20 lines, because a longer one would push the error off the screen.
fn at_most_twenty(mut lines: Vec<String>) -> Vec<String> {
    const SHOWN: usize = 20;
    let hidden = lines.len().saturating_sub(SHOWN);
    if hidden > 0 {
        lines.truncate(SHOWN);
        lines.push(format!("and {} more", words::grouped(hidden as u64)));
    }
    lines
}

/// The failure for a target that cannot be written to `path`.
pub fn for_target(error: StoreError, session: &Session, path: &Path) -> Box<Failure> {
    let context = session.context(path);
    let is_unfinished = is_unfinished(&error, path);
    let parent = parent_of(path);
    let is_taken = matches!(&error, StoreError::Refused { path: refused, .. } if refused == path)
        && session.fs.symlink_metadata(path).is_ok();
    let mut failure = for_store(error, &context);
    if is_unfinished {
        failure.hints = vec![
            Step::run(context.rerun_with("--yes")),
            Step::say("or examine the unfinished target first, then remove it"),
        ];
    } else if failure.kind == Kind::NotFound {
        let command = match session.fs.metadata(parent) {
            Ok(_) => format!("ls -ld {}", quoted_path(parent)),
            Err(_) => format!("mkdir -p {} && {}", quoted_path(parent), context.command_line()),
        };
        failure.hints = vec![Step::run(command)];
    } else if is_taken && !is_log_of_node(session, path) && !is_blank_volume(session, path) {
        let again = context.with_paths(&[&unused_name(session.fs.as_ref(), path, "")]);
        failure.hints.extend(again.map(|again| Step::both("to write to an unused path", again)));
    }
    failure
}

/// A free name beside such a directory would be on another disk.
fn is_blank_volume(session: &Session, path: &Path) -> bool {
    let fs = session.fs.as_ref();
    let is_own_folder = |name: &PathBuf| crate::vfs::is_file_system_folder(fs, name);
    fs.list(path).is_ok_and(|names| names.iter().all(is_own_folder))
}

/// A free name beside such a log would put a second log into the node.
fn is_log_of_node(session: &Session, path: &Path) -> bool {
    let Ok(Found::Store(found)) = recognise(&session.fs, path, &OpenOptions::default()) else {
        return false;
    };
    let resolved = |path: &Path| session.fs.canonicalize(path).ok();
    found.data_dir.as_deref().is_some_and(|node| resolved(node) != resolved(path))
}

/// Whether `error` refused the target because an interrupted run left an unfinished one.
pub fn is_unfinished(error: &StoreError, target: &Path) -> bool {
    matches!(error, StoreError::Refused { path, .. } if *path == partial_of(target) || *path == target.join(INSIDE))
}

fn list_groups(groups: impl Iterator<Item = GroupId>) -> Vec<String> {
    at_most_twenty(
        groups.map(|group| format!("available group: {}", words::group(&group))).collect(),
    )
}

pub fn for_missing_group(
    message: String,
    present: Vec<GroupId>,
    context: &Context,
) -> Box<Failure> {
    let mut failure = Failure::new(Kind::NoSuchGroup, message);
    failure.seen = list_groups(present.into_iter());
    failure.command(context.on_path("inspect"))
}

pub fn for_inspect(error: inspect::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        inspect::Error::Store(error) => for_store(error, context),
        inspect::Error::NoSuchGroup { present, .. } => for_missing_group(message, present, context),
        inspect::Error::NoTimes { .. } => Failure::new(Kind::Unsupported, message).hint(
            "choose entries by index instead of --since and --until: --last 100 for the last 100",
        ),
        inspect::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

pub fn for_compare(error: compare::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        compare::Error::Store(error) => for_store(error, context),
        compare::Error::NoSuchGroup { present, .. } => for_missing_group(message, present, context),
        compare::Error::NoSuchField { .. } => Failure::new(Kind::Usage, message).hint(
            "fields are term, kind, payload, extensions, appended-at, snapshot, state, state:KEY",
        ),
        compare::Error::Members(_) => {
            Failure::new(Kind::Refused, words::escaped_except_backslashes(&message))
                .hint("correct the file, and run this command again")
        }
        compare::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

pub fn for_repair(error: repair::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        repair::Error::Store(error) => for_store(error, context),
        repair::Error::Nothing { faults, .. } => {
            let mut failure = Failure::new(Kind::Damaged, message);
            failure.findings.extend(faults);
            failure.hint(NO_LOG_LEFT)
        }
        repair::Error::Mismatch { set_aside, .. } => Failure::new(Kind::Mismatch, message)
            .hint(format!("the output is kept in {}", quoted_path(&set_aside))),
        repair::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

/// Converts a `migrate` error. If the error carries an outcome, which holds the plan, that outcome
/// is returned too.
pub fn for_migrate(
    error: migrate::Error,
    context: &Context,
) -> (Box<Failure>, Option<Box<migrate::Outcome>>) {
    let message = error.to_string();
    match error {
        migrate::Error::Store(store) => (for_store(store, context), None),
        migrate::Error::NoSuchGroup { present, .. } => {
            (for_missing_group(message, present, context), None)
        }
        migrate::Error::Findings { outcome } => {
            let failure = Failure::new(Kind::Damaged, message);
            let failure = match acceptable_codes(&outcome.findings) {
                Some(codes) => {
                    let accept = context.rerun_with(&format!("--accept {codes}"));
                    failure
                        .hints([Step::both("to go ahead and keep these errors in the log", accept)])
                }
                None if context.is_command("compact") => {
                    failure.hint("only a log without errors can be compacted")
                }
                None => failure
                    .hint("convert an intact backup of this node, not the log of another node"),
            };
            let repair = remedy::repair_command(&outcome.findings);
            let verify = Step::both("to see the remedies", context.on_path("verify"));
            (failure.hints([verify]).hints(repair.map(Step::run)), Some(outcome))
        }
        migrate::Error::Unfit { outcome, .. } => {
            let mut failure = Failure::new(Kind::Refused, message);
            // A single group may fit even if all of them together do not.
            let groups = &outcome.migration.plan.groups;
            if groups.len() > 1 {
                failure.seen = list_groups(groups.iter().map(|plan| plan.group.clone()));
                failure = failure.command(context.rerun_with("--group NAME"));
            }
            (failure.command("raftlog formats"), Some(outcome))
        }
        migrate::Error::Refused { outcome, .. } => {
            let losses = outcome.migration.plan.losses.iter().filter(|loss| !loss.accepted);
            let losses: Vec<&str> = losses.map(|loss| loss.name.as_str()).collect();
            let accept = context.rerun_with(&format!("--allow-loss {}", losses.join(",")));
            let say =
                format!("to go ahead and accept the loss of that data ({})", losses.join(", "));
            let mut failure =
                Failure::new(Kind::Loss, message).hints([Step::run(accept).introduced(say)]);
            if let Some(first) = losses.first() {
                failure = failure.docs(first);
            }
            (failure, Some(outcome))
        }
        migrate::Error::TimeForm { wanted, outcome, .. } => {
            let flag = format!("--time-form {}", time_form_word(wanted));
            let hint = match context.is_command("compact") {
                false => context.rerun_with(&flag),
                // `compact` does not have this flag, so suggest `migrate`, which writes an equally
                // small file.
                true => {
                    let target = match context.has("in-place") {
                        true => "--in-place".to_owned(),
                        false => new_path(&context.path, ".new"),
                    };
                    location::command(
                        "migrate",
                        &context.path,
                        &format!(" --to boltdb {flag} {target}"),
                    )
                }
            };
            (Failure::new(Kind::Refused, message).command(hint), Some(outcome))
        }
        migrate::Error::SourceChanged { .. } => (source_changed(message), None),
        migrate::Error::Space { path, outcome, .. } => (no_space(message, &path), Some(outcome)),
        migrate::Error::Mismatch { set_aside, .. } => {
            // A change in place removes its work directory.
            let is_in_place = set_aside.iter().any(|name| name == CHANGES_FOLDER);
            let outcome = if is_in_place {
                "the target was removed; the node is unchanged".to_owned()
            } else {
                format!(
                    "the target is kept as {}; the source is unchanged",
                    quoted_path(&set_aside)
                )
            };
            let failure = Failure::new(Kind::Mismatch, message)
                .hint(outcome)
                .hint("try again on another disk, and report this error");
            (failure, None)
        }
        migrate::Error::Cancelled => (Failure::cancelled(context.signal_exit), None),
    }
}

fn source_changed(message: String) -> Box<Failure> {
    Failure::new(Kind::Locked, message)
        .hint("stop the program that is writing to the source, then try again")
}

fn no_space(message: String, target: &Path) -> Box<Failure> {
    let parent = quoted_path(parent_of(target));
    Failure::new(Kind::NoSpace, message).command(format!("df -h {parent}"))
}

/// The value for `--accept` that lets `migrate` copy a log with these findings. `None` if there are
/// no errors, or if any error cannot be overridden.
fn acceptable_codes(findings: &Findings) -> Option<String> {
    let mut codes: Vec<&str> = Vec::new();
    for code in findings.iter().filter(|it| it.is_error()).map(|it| it.code) {
        if !ACCEPTABLE.contains(&code) {
            return None;
        }
        if !codes.contains(&code.as_str()) {
            codes.push(code.as_str());
        }
    }
    (!codes.is_empty()).then(|| codes.join(","))
}

pub fn for_bench(error: bench::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    let free_space = || format!("df -h {}", quoted_path(&context.path));
    match error {
        bench::Error::Io(error) => for_io(&error, context),
        bench::Error::Store(error) => for_store(error, context),
        bench::Error::NoSpace { needed_bytes, free_bytes, .. } => {
            let mut failure = Failure::new(Kind::NoSpace, message);
            failure.facts.push(("expected", format!("{} free", words::size(needed_bytes))));
            failure.facts.push(("found", words::size(free_bytes)));
            failure.hint("choose a smaller benchmark, or use another --dir").command(free_space())
        }
        bench::Error::Job { .. } | bench::Error::Engine { .. } => {
            Failure::new(Kind::Io, message).command(free_space())
        }
        bench::Error::NoJob { .. } => Failure::new(Kind::Usage, message).hints([Step::both(
            "to list all job names",
            "raftlog bench --jobs --log 100x128 --rounds 1",
        )]),
        bench::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

/// Converts an error from `backup`, `restore` or archive verification.
pub fn for_backup(error: backup::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    match error {
        backup::Error::Store(error) => for_store(error, context),
        // A signal ends the wait for a pipe with an error.
        backup::Error::Io(_) if context.signal_exit.is_some() => {
            Failure::cancelled(context.signal_exit)
        }
        backup::Error::Io(error) => for_io(&error, context),
        backup::Error::Name { .. } => Failure::new(Kind::Unsupported, message)
            .hint("rename the file, move it out of the data directory, or use --exclude"),
        backup::Error::Changed { .. } if context.is_command("backup") => source_changed(message)
            .hint(
                "use --live if the server writes to this file, or --exclude if the server does not \
             need it",
            ),
        backup::Error::Changed { .. } => source_changed(message),
        backup::Error::TooLarge { .. } => Failure::new(Kind::Unsupported, message)
            .hint("back up only the store, without the rest of the data directory"),
        backup::Error::NoSpace { path, .. } => no_space(message, &path),
        backup::Error::Damaged { path, findings } => {
            let message = format!(
                "{}: the archive is damaged or incomplete; nothing was written",
                path.display()
            );
            let mut failure = Failure::new(Kind::Damaged, message);
            let names_files = findings.iter().any(|it| {
                matches!(it.facts, FaultKind::Checksum { .. })
                    && it.file().is_some_and(|file| file != path)
            });
            failure.findings = findings;
            let failure = failure.hint("use another copy of the archive");
            if !path.is_file() {
                return failure;
            }
            let [left, new] = [".left", ".repaired"].map(|ending| new_path(&path, ending));
            let archive = quoted_path(&path);
            let save = format!(
                "mkdir {left}; tar -xf {archive} -C {left}; raftlog repair {left}/data --out {new}"
            );
            let differ = match names_files {
                true => "the files listed above differ",
                false => "the files in the archive may differ",
            };
            let caution = format!(
                "{differ} from what was backed up, and `repair` and `verify` cannot detect such a \
                 change in a format without checksums, such as BoltDB"
            );
            failure.hint(caution).hints([Step::both(
                "if there is no other copy, recover the data that is still readable",
                save,
            )])
        }
        backup::Error::Unsupported { .. } => Failure::new(Kind::Unsupported, message)
            .hint("use the version of raftlog that wrote the archive, or a newer one"),
        backup::Error::Foreign { path, foreign } => {
            Failure::new(Kind::Unsupported, message).hints(hints_or_inspect(&path, &foreign))
        }
        backup::Error::Mismatch { path, findings } => {
            let message = format!("{} differs from what raftlog wrote", path.display());
            let mut failure = Failure::new(Kind::Mismatch, message);
            failure.findings = findings;
            failure.hint("the file was kept; try again on another disk, and report this error")
        }
        backup::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

/// As [`foreign_hints`]. A file that is no archive may be a log.
pub fn hints_or_inspect(path: &Path, foreign: &Foreign) -> Vec<Step> {
    match foreign_hints(path, foreign) {
        hints if hints.is_empty() => vec![Step::run(location::command("inspect", path, ""))],
        hints => hints,
    }
}

/// What to do with an archive that raftlog did not write.
pub fn foreign_hints(path: &Path, foreign: &Foreign) -> Vec<Step> {
    let is_stream = path == Path::new("-");
    // The suggested commands read a file, so standard input must be saved to one first.
    let path = if is_stream { Path::new("FILE") } else { path };
    let quoted = quoted_path(path);
    if let Some(unpacker) = foreign.encryption().map(Packing::unpacker) {
        return ["verify -", "restore - NEW"]
            .map(|then| Step::run(format!("{unpacker} {quoted} | raftlog {then}")))
            .into();
    }
    let new = new_path(Path::new("restored"), "");
    let servers = foreign.servers().into_iter();
    let restore =
        servers.filter_map(|server| Some((server.operation.saved?.restore)(&quoted, &new)));
    match foreign {
        Foreign::Snapshot { sealed: true, .. } => restore
            .take(1)
            .map(|command| Step::both("restore it with the cluster's keys", command))
            .collect(),
        Foreign::Snapshot { .. } => {
            [Step::say("restore it with the program that saved it, using one of these commands:")]
                .into_iter()
                .chain(restore.map(Step::run))
                .collect()
        }
        Foreign::Etcd(_) => restore
            .map(Step::run)
            .chain([Step::say("with etcd 3.4 and older, use etcdctl instead of etcdutl")])
            .chain([Step::say(crate::store::etcd_wal::AFTER_GOING_BACK)])
            .collect(),
        Foreign::Tree { .. } => {
            let new = new_path(Path::new("unpacked"), "");
            vec![Step::run(format!(
                "mkdir {new} && tar -xf {quoted} -C {new} && raftlog verify {new}"
            ))]
        }
        Foreign::Other { is_compressed: true, .. } => {
            let unpacked = path.file_stem().filter(|_| path.extension().is_some());
            let new = new_path(unpacked.unwrap_or("unpacked".as_ref()).as_ref(), "");
            let packing = match path.extension().and_then(|end| end.to_str()) {
                Some("zst") => Packing::Zstd,
                Some("xz") => Packing::Xz,
                Some("bz2") => Packing::Bzip2,
                _ => Packing::Gzip,
            };
            vec![Step::run(format!(
                "{} {quoted} > {new} && raftlog verify {new}",
                packing.unpacker()
            ))]
        }
        Foreign::Other { .. } if foreign.is_zip() => {
            let new = new_path(Path::new("unpacked"), "");
            vec![Step::run(format!("unzip {quoted} -d {new}"))]
        }
        Foreign::Other { .. } if is_stream => {
            vec![Step::both("save the input to a file, and check that file", "raftlog verify FILE")]
        }
        Foreign::Other { .. } => Vec::new(),
    }
}

pub fn for_simulation(error: simulate::Error) -> Box<Failure> {
    let message = error.to_string();
    match error {
        simulate::Error::NoSuchCase { .. } => Failure::new(Kind::Usage, message)
            .hint("repeat the command with all flags that were printed with the case"),
    }
}
