//! What to do after a check.

use std::path::Path;

use raftlog_model::{Code, Finding, Severity, Verb};
use raftlog_store::journal;
use raftlog_store::open::kept_log;
use raftlog_store::servers::all;

use crate::advice::archives::restore_command;
use crate::advice::names::new_path;
use crate::advice::running::steps_to_save;
use crate::advice::{
    Context, Flag, Invocation, Locations, Options, Rank, Step, findings, later_writes, space,
};
use crate::assess::Fix;
use crate::change::{Node, kept_bytes, later_writes_script, may_be_needed};
use crate::gate;
use crate::session::Session;
use crate::verify::{Report, SNAPSHOT_FORMAT};

/// The steps of the recommended option, or those for a path that is no node. `is_read` says that
/// the check has run to its end.
pub fn next_steps(context: &Context, options: Options<'_>, is_read: bool) -> Vec<Step> {
    let report = &options.assessment.report;
    let is_store = is_read && report.archive.is_none();
    if is_store && report.verdict.as_ref().is_some_and(|verdict| verdict.format == SNAPSHOT_FORMAT)
    {
        return if report.findings.errors() > 0 { steps_for_folder(context) } else { Vec::new() };
    }
    let mut steps = Vec::new();
    if is_read && report.verdict.is_none() {
        steps = steps_to_unpack(context, report).unwrap_or_default();
    }
    if is_store && report.has_unconfirmed_layout && report.findings.errors() == 0 {
        let say = "print the layout, compare it with the application's source code, and pass it to --redb-layout";
        steps.push(Step::both(say, context.on_path(Verb::Inspect).switch("layout")));
    }
    steps.extend(options.steps());
    if is_store && !options.assessment.recommended().is_some_and(Fix::changes_node) {
        steps.extend(step_to_view(context, report));
    }
    if steps.is_empty() && report.archive.is_some() {
        steps.extend(step_for_bad_archive(report));
    }
    steps
}

/// For an archive with errors that nothing can correct.
fn step_for_bad_archive(report: &Report) -> Option<Step> {
    let has_no_steps = report.findings.iter().all(|it| !findings::has_steps(it));
    (report.findings.errors() > 0 && has_no_steps).then(|| {
        Step::say("make a new backup if you can; otherwise use another copy, or an older backup")
    })
}

/// A store that was packed damaged or unjudged gets its remedy only outside the archive. `restore`
/// then exits with 3, so no `&&` may follow it.
fn steps_to_unpack(context: &Context, report: &Report) -> Option<Vec<Step>> {
    let manifest = report.archive.as_ref()?.manifest.as_ref().filter(|it| !it.is_files_only())?;
    let recorded = Some(&manifest.verdict).filter(|it| it.sound.is_none() || it.is_damaged())?;
    let new = new_path(Path::new("restored"), "");
    let restore = restore_command(&context.path, &new);
    let again =
        recorded.lack().map(|_| Step::say("make a new backup, of the whole data directory"));
    let unpack = match recorded.has_only_lack() {
        // `verify` would call these files sound.
        true => vec![Step::both("to extract the files that this backup contains", restore)],
        false => vec![
            Step::both("to examine the log, unpack it into a new directory", restore),
            Step::run(
                Invocation::new(Verb::Verify).argument(new).flags(context.locations.redb_flags()),
            ),
        ],
    };
    Some(again.into_iter().chain(unpack).collect())
}

/// How to remove the old files that a sound node keeps for a rollback. Its server may be running.
pub fn step_to_discard(context: &Context, report: &Report) -> Option<Step> {
    if report.problem.is_some() || report.archive.is_some() || !report.findings.is_sound() {
        return None;
    }
    let fs = context.fs.as_ref();
    let changes = journal::concerning(fs, &context.path).unwrap_or_default();
    let has_old =
        kept_bytes(fs, &changes) > 0 || report.findings.iter().any(|it| kept_log(it).is_some());
    (has_old && !may_be_needed(fs, &changes))
        .then(|| space::step_for_old_files(&context.path, &context.locations))
}

/// How to remove the snapshots that the server of a node without errors never finished.
pub fn step_for_unfinished(session: &Session, path: &Path, report: &Report) -> Option<Step> {
    let is_node = report.problem.is_none() && report.archive.is_none() && report.start.is_some();
    let has_strays = report.findings.iter().any(|it| it.code == Code::STRAY_FILES);
    let is_due = is_node && has_strays && report.findings.errors() == 0;
    let (paths, bytes) = is_due.then(|| session.node(path).ok())??.unfinished_snapshots();
    (bytes > 0).then(|| space::step_for_unfinished(path, paths.len(), bytes, &session.locations))
}

/// What to do about a damaged snapshot that was named by its own path.
fn steps_for_folder(context: &Context) -> Vec<Step> {
    let real = context.fs.canonicalize(&context.path).unwrap_or_default();
    let has_log = |dir: &&Path| {
        ["raft.db", "wal"].iter().any(|it| context.fs.metadata(&dir.join(it)).is_ok())
    };
    vec![match real.ancestors().take(4).find(has_log) {
        Some(dir) => Step::both(
            "to see whether the node needs this snapshot, and whether it can be corrected",
            context.locations.command(Verb::Verify, dir),
        ),
        None => {
            Step::say("do not restore this snapshot: use another copy of it, or an older snapshot")
        }
    }]
}

/// The command that shows the part of the log that the most severe finding is about.
fn step_to_view(context: &Context, report: &Report) -> Option<Step> {
    let inspect = context.locations.command(Verb::Inspect, &context.path);
    let serious = report.findings.iter().filter(|it| it.severity > Severity::Info);
    let worst = serious.max_by_key(|it| it.severity)?;
    let view = match (worst.code, worst.index) {
        // Faults in the term, the vote, the commit index or other state values.
        (
            Code::COMMIT_BEYOND_LOG
            | Code::LOW_TERM
            | Code::MISSING_TERM
            | Code::STATE_MISMATCH
            | Code::IMPOSSIBLE_STATE,
            _,
        ) => inspect.clone().switch("state"),
        // Damaged or incomplete parts of files.
        (
            Code::TORN_WRITE
            | Code::DAMAGE
            | Code::MISSING_FILES
            | Code::DAMAGED_DATABASE
            | Code::OLDER_COMMIT,
            _,
        ) => inspect.clone().switch("records"),
        // Leftover files (R117) and faults without an index do not appear in any view of `inspect`.
        (Code::STRAY_FILES, _) | (_, None) => return None,
        (_, Some(index)) => {
            let first = index.0.saturating_sub(1);
            inspect
                .clone()
                .switch("entries")
                .flag("index", format!("{first}..{}", index.0.saturating_add(1)))
        }
    };
    let group = worst.group.as_ref().filter(|group| group.name().is_some());
    let is_group_missing = group.is_some_and(|group| !report.groups.contains(group));
    let command = if is_group_missing { inspect } else { view.flags(group.map(Flag::for_group)) };
    Some(Step::run(command).ranked(Rank::Reference))
}
/// The conditions for the first start after raftlog has changed the node at `path`. Empty if there was no
/// change, or if the server has run since.
pub fn steps_after_change(session: &Session, path: &Path, report: &Report) -> Vec<Step> {
    let fs = session.fs.as_ref();
    let is_changed = journal::concerning(fs, path).is_ok_and(|changes| !changes.is_empty());
    if !is_changed {
        return Vec::new();
    }
    let Ok(node) = session.node(path) else { return Vec::new() };
    if has_run_since_change(&node, report) {
        return Vec::new();
    }
    // A conversion has given its advice. Any other change may have set the node back.
    let is_routine = node.last_change().is_some_and(|last| last.journal.is_conversion());
    if is_routine && report.findings.iter().any(prevents_start) {
        return Vec::new();
    }
    let conditions = node.conditions_of_start().iter();
    let mut steps: Vec<Step> =
        conditions.map(|say| Step { is_routine, ..Step::say(say).escaped() }).collect();
    if let Some(change) = node.last_change()
        && report.node.is_some()
        && let Some(script) = later_writes_script(fs, change)
    {
        steps.push(later_writes::reminder(&script));
    }
    steps
}

fn prevents_start(finding: &Finding) -> bool {
    let is_about_state = finding.code == Code::STATE_MISMATCH;
    finding.is_error() || (is_about_state && finding.severity == Severity::Warning)
}

fn has_run_since_change(node: &Node, report: &Report) -> bool {
    let change_and_state = node.last_change().zip(report.node.as_ref());
    change_and_state.is_some_and(|(change, state)| gate::has_advanced(change, state) == Some(true))
}

/// The steps that save the data of the running server.
pub fn saving_steps(options: Options<'_>, locations: &Locations) -> Vec<Step> {
    let name = options.assessment.report.start.as_ref().and_then(|start| start.server);
    let server = all().find(|server| Some(server.name) == name);
    steps_to_save(server, locations.command(Verb::Verify, options.path).switch("live"))
}
