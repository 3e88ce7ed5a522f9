//! The failures of opening a store or a target.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use raftlog_model::remedy::Remedy;
use raftlog_model::{Finding, Live, Verb};
use raftlog_store::open::recognise;
use raftlog_store::redb::{SignOfNoGroup, possible_logs};
use raftlog_store::target::{INSIDE, partial_of};
use raftlog_store::{
    Choice, Found, OpenError, OpenOptions, Recognised, StoreError, quoted, servers, unused_name,
};
use raftlog_vfs::os::OsFs;
use raftlog_vfs::{FileKind, Fs, Holder, OpenMode, parent_of};

use crate::advice::archives::with_archives;
use crate::advice::deleted_files::list_open_files;
use crate::advice::remedy::{self, NO_LOG_LEFT};
use crate::advice::{Context, Invocation, Locations, Step, findings, procedure, shell};
use crate::compare::summary::Summary;
use crate::failure::{Fact, Failure, Kind, at_most_twenty, for_io};
use crate::{backup, words};

/// The failure for damage after which the command cannot continue.
fn for_finding(finding: Finding, context: &Context) -> Box<Failure> {
    let (sentence, detail) = finding.message_and_detail();
    let (facts, file) = (&finding.facts, finding.file().unwrap_or(&context.path));
    let mut failure = Failure::new(Kind::Damaged, format!("{}: {sentence}", file.display()));
    failure.place.clone_from(&finding.place);
    let stated = [("detail", detail), ("expected", facts.expected()), ("found", facts.found())];
    failure
        .facts
        .extend(stated.into_iter().filter_map(|(label, value)| Some(Fact::Stated(label, value?))));
    failure.facts.push(Fact::Meaning(finding.code));
    let own = findings::own_remedy(&finding, &context.locations);
    failure.hints = match &finding.advice {
        Some(advice) if matches!(advice.remedy, Remedy::Repair(_)) => {
            let effects = own.into_iter().filter_map(|step| step.say);
            failure.facts.extend(effects.map(|effect| Fact::Stated("repair", effect)));
            remedy::hints(advice, &context.locations)
        }
        Some(_) if !own.is_empty() => own,
        Some(advice) => remedy::hints(advice, &context.locations),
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
            shell("kill -STOP").argument(pid.to_string()),
        ),
        Step::both("then copy each file that this list marks as deleted", list_open_files(pid)),
    ]
}

/// The commands that work beside the server, if there are any.
pub fn hints_for_live(found: Option<&Recognised>, context: &Context) -> Vec<Step> {
    // A busy log may not be recognised.
    if found.is_some_and(|found| !found.format.can_be_caught()) || context.has("live") {
        return Vec::new();
    }
    let accepts_live = match context.asked.verb().live() {
        // `rewind --in-place` changes the node, and `backup --copy-to` is for a stopped one.
        Live::Always => !context.has("in-place") && !context.has("copy-to"),
        Live::InDryRun => context.has("dry-run"),
        Live::Never => false,
    };
    Vec::from_iter(accepts_live.then(|| Step::run(context.again().switch("live"))))
}

/// The command that comes closest to `--follow`, for a format that cannot be followed.
fn instead_of_follow(found: Option<&Recognised>, context: &Context) -> Option<Step> {
    let is_asked = context.has("follow");
    found.filter(|it| is_asked && it.format.can_be_caught() && !it.format.can_be_followed())?;
    let command =
        context.on_path(Verb::Inspect).flag("last", "10").switch_if(!context.has("live"), "live");
    Some(Step::both("to see the newest entries while the server runs", command))
}

/// What an operator can do with the log at `path` while the process `holder` uses it.
fn hints_while_in_use(
    path: &Path,
    found: Option<&Recognised>,
    holder: &Holder,
    locations: &Locations,
) -> Vec<Step> {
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
        hints.push(Step::both(
            format!("to back up the running server{forks}"),
            shell(save).argument("backup.snap"),
        ));
        hints.push(Step::run(Invocation::new(Verb::Verify).argument("backup.snap")));
    }
    if found.is_some_and(|found| found.format.can_be_followed()) {
        let follow = locations.command(Verb::Inspect, path).switch("entries").switch("follow");
        hints.push(Step::both("to read the log while it is in use", follow));
    }
    hints
}

/// Why a store could not be opened, read or written.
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
            .command(context.without(&["lock-timeout"]).flag("lock-timeout", "30s"))
            .hints(hints_to_stop_server(&context.path))
            .hints(hints_while_in_use(&context.path, found.as_ref(), holder, &context.locations)),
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
            failure.hints(procedure::steps_of(&steps, &context.path, &context.locations))
        }
        StoreError::Unsupported { path, what, next_step } => {
            let steps = advice
                .map(|advice| remedy::in_words(&advice, &context.locations).steps)
                .unwrap_or_default();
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
                    let again = context.again().flag("redb-file-pattern", pattern);
                    let as_groups = "if each file is a group of one node";
                    failure
                        .hints([Step::both(as_groups, again)])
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
        let compare = context.locations.command(Verb::Compare, path);
        return Failure::new(Kind::NotFound, message).hints([Step::both(
            "to read it, alone or with the summaries of the other nodes",
            compare,
        )]);
    }
    let is_repair = context.is_command(Verb::Repair);
    failure.advice.take_if(|advice| is_repair && matches!(advice.remedy, Remedy::Repair(_)));
    if let Some(advice) = &failure.advice {
        if let Remedy::NameDirectory(dir) = &advice.remedy
            && let Some(again) = on_directory(dir, context)
        {
            return failure.command(again);
        }
        let hints = remedy::hints(advice, &context.locations);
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
    let without_from = context.without(&["from"]);
    if context.fs.metadata(path).is_err() {
        failure.command(shell("ls -la").argument(parent_of(path)))
    } else if let Some(step) = with_archives(&context.fs, path) {
        failure.hints([step])
    } else if !context.has("from") {
        let has_files = context.fs.list(path).is_ok_and(|names| !names.is_empty());
        let may_be_node = has_files && (is_repair || context.is_command(Verb::Verify));
        let if_lost = [
            "If this node has lost its log and there are other voters, remove it from the cluster, and \
             let it rejoin under a new id",
            "A sole voter may still have a snapshot: start its application on a copy of the directory, \
             and restore a backup only if that has more data",
        ];
        let if_lost = if may_be_node { &if_lost[..] } else { &[] };
        let mut formats = Step::run(Invocation::new(Verb::Formats));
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
fn on_directory(dir: &Path, context: &Context) -> Option<Invocation> {
    if context.has("in-place") || context.asked.verb().live() == Live::Never {
        return None;
    }
    context.with_paths(&[if dir.as_os_str().is_empty() { Path::new(".") } else { dir }])
}

fn is_summary(fs: &dyn Fs, path: &Path) -> bool {
    let mut head = vec![0; Summary::HEAD_BYTES];
    let is_file = fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File);
    let count = is_file.then(|| fs.open(path, OpenMode::Read)?.read_at(0, &mut head));
    head.truncate(count.and_then(Result::ok).unwrap_or(0));
    Summary::begins(&head)
}

/// The command again for the whole data directory, if `file` is the store of an etcd member that has
/// its log.
pub fn on_member_of(file: &Path, context: &Context) -> Option<Invocation> {
    const STORE: &str = "member/snap/db";
    let resolved = context.fs.canonicalize(file).ok()?;
    let file = [file, &resolved].into_iter().find(|it| it.ends_with(STORE))?;
    let node = parent_of(file.ancestors().nth(2)?);
    let found = recognise(&context.fs, node, &OpenOptions::default());
    context.with_paths(&[node]).filter(|_| matches!(found, Ok(Found::Store(_))))
}

/// The command again for the whole data directory, if `file` is the state file beside a node's log.
pub fn on_node_of_state_file(file: &Path, context: &Context) -> Option<Invocation> {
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
    let reads_one = matches!(
        context.asked.verb(),
        Verb::Inspect
            | Verb::Dump
            | Verb::Export
            | Verb::Summary
            | Verb::Simulate
            | Verb::Ls
            | Verb::Get
    );
    let per_command = match (context.is_command(Verb::Verify), reads_one) {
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
    let found = context
        .is_command(Verb::Export)
        .then(|| recognise(&context.fs, node, &OpenOptions::default()));
    let Some(Ok(Found::Store(found))) = found else { return None };
    let server = found.server().filter(|it| it.is_known && !it.operation.is_exported())?;
    let inspect = Context { path: node.to_owned(), ..context.clone() }.on_path(Verb::Inspect);
    Some(Step::both(
        format!("the state of {} cannot be exported, but its entries can", server.name),
        inspect.switch("entries").flag("payload", "auto").flag("output", "json"),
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
            vec![Step::both(say, context.without_tables().flag("redb-layout", "raft.layout"))]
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
        let say = format!("if the table {} is the log", quoted(OsStr::new(&table)));
        Step::both(say, context.without_tables().flag("redb-logs-table", table))
    };
    let is_file = context.fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File);
    let tables = if is_file { possible_logs(context.fs.as_ref(), path) } else { Vec::new() };
    let was_tried = |table: &String| context.asked.has_value("redb-logs-table", table);
    // The tables before the one that was tried have been offered already.
    let tried = tables.iter().position(was_tried).map_or(0, |at| at + 1);
    tables.into_iter().skip(tried).take(TABLES_MAX).map(step).collect()
}

/// The failure for a target that cannot be written to the path of `context`.
pub fn for_target(error: StoreError, context: &Context) -> Box<Failure> {
    let path = context.path.as_path();
    let is_unfinished = is_unfinished(&error, path);
    let parent = parent_of(path);
    let is_taken = matches!(&error, StoreError::Refused { path: refused, .. } if refused == path)
        && context.fs.symlink_metadata(path).is_ok();
    let mut failure = for_store(error, context);
    if is_unfinished {
        failure.hints = vec![
            Step::run(context.again().switch("yes")),
            Step::say("or examine the unfinished target first, then remove it"),
        ];
    } else if failure.kind == Kind::NotFound {
        let command = match context.fs.metadata(parent) {
            Ok(_) => shell("ls -ld").argument(parent),
            Err(_) => shell("mkdir -p").argument(parent).and(context.again()),
        };
        failure.hints = vec![Step::run(command)];
    } else if is_taken && !is_log_of_node(context, path) && !is_blank_volume(context, path) {
        let again = context.with_paths(&[&unused_name(context.fs.as_ref(), path, "")]);
        failure.hints.extend(again.map(|again| Step::both("to write to an unused path", again)));
    }
    failure
}

/// A free name beside such a directory would be on another disk.
fn is_blank_volume(context: &Context, path: &Path) -> bool {
    let fs = context.fs.as_ref();
    let is_own_folder = |name: &PathBuf| raftlog_vfs::is_file_system_folder(fs, name);
    fs.list(path).is_ok_and(|names| names.iter().all(is_own_folder))
}

/// A free name beside such a log would put a second log into the node.
fn is_log_of_node(context: &Context, path: &Path) -> bool {
    let Ok(Found::Store(found)) = recognise(&context.fs, path, &OpenOptions::default()) else {
        return false;
    };
    let resolved = |path: &Path| context.fs.canonicalize(path).ok();
    found.data_dir.as_deref().is_some_and(|node| resolved(node) != resolved(path))
}

/// Whether `error` refused the target because an interrupted run left an unfinished one.
pub fn is_unfinished(error: &StoreError, target: &Path) -> bool {
    matches!(error, StoreError::Refused { path, .. } if *path == partial_of(target) || *path == target.join(INSIDE))
}
