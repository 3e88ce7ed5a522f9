//! What to do after a check.

use std::path::Path;

use crate::backup::{Checked, Foreign};
use crate::change::kept_bytes;
use crate::model::remedy::{Advice, Obstacle, Remedy};
use crate::model::{Finding, Rule, Severity};
use crate::store::journal;
use crate::store::open::kept_log;
use crate::store::snapshots::ends_mix_up;
use crate::ui::failure::Context;
use crate::ui::location;
use crate::ui::quote::{group_flag, new_path, quoted_path};
use crate::ui::report::{StoreVerdict, space};
use crate::ui::session::Session;
use crate::ui::step::{Rank, Step, append_remedy};
use crate::ui::{finding_parts, remedy};
use crate::verify::{Answer, Report, SNAPSHOT_FORMAT};

/// The steps of the remedy that gets the server started.
pub fn next_steps(context: &Context, report: &Report, verdict: &StoreVerdict) -> Vec<Step> {
    if verdict.format.as_deref() == Some(SNAPSHOT_FORMAT) {
        return if report.findings.errors() > 0 { steps_for_folder(context) } else { Vec::new() };
    }
    let advice = match &report.start {
        Some(start) if !is_unfinished(report) => start.advice.as_ref(),
        _ => local_advice(report),
    };
    let is_new = |advice: &&Advice| match &advice.remedy {
        Remedy::Repair(_) | Remedy::Copy(_) | Remedy::RewriteTimes(..) => false,
        Remedy::MoveAway(..) | Remedy::WriteNodeId(..) | Remedy::RestoreFile(..) => true,
        Remedy::Procedure(procedure) if procedure.is_local => true,
        _ => verdict.error.is_none() || advice.is_untold(),
    };
    let steps = advice.filter(is_new).map(finding_parts::remedy_in_full);
    let first = steps_to_unpack(context, verdict)
        .unwrap_or_else(|| Vec::from_iter(next_step(context, report, verdict)));
    let mut steps: Vec<_> = first.into_iter().chain(steps.into_iter().flatten()).collect();
    for then in report.start.iter().flat_map(|start| &start.then) {
        append_remedy(&mut steps, finding_parts::remedy_in_full(then));
    }
    match (steps.is_empty(), &report.archive) {
        (true, None) => tidying(context, report),
        (true, Some(_)) => Vec::from_iter(step_for_bad_archive(report)),
        (false, _) => steps,
    }
}

/// For an archive with errors that nothing can correct.
fn step_for_bad_archive(report: &Report) -> Option<Step> {
    let has_no_steps = report.findings.iter().all(|it| finding_parts::steps(it).is_empty());
    (report.findings.errors() > 0 && has_no_steps).then(|| {
        Step::say("make a new backup if you can; otherwise use another copy, or an older backup")
    })
}

/// Whether a change was interrupted, so that not even the server can be recognised.
fn is_unfinished(report: &Report) -> bool {
    report.findings.iter().any(|it| it.code == Rule::UNFINISHED_CHANGE)
}

/// A store that was packed damaged or unjudged gets its remedy only outside the archive. `restore`
/// then exits with 3, so no `&&` may follow it.
fn steps_to_unpack(context: &Context, verdict: &StoreVerdict) -> Option<Vec<Step>> {
    let recorded = verdict.recorded.as_ref().filter(|it| it.sound.is_none() || it.is_damaged())?;
    let (archive, new) = (quoted_path(&context.path), new_path(Path::new("restored"), ""));
    let restore = format!("raftlog restore {archive} {new}");
    let again =
        recorded.lack().map(|_| Step::say("make a new backup, of the whole data directory"));
    let unpack = match recorded.has_only_lack() {
        // `verify` would call these files sound.
        true => vec![Step::both("to extract the files that this backup contains", restore)],
        false => vec![
            Step::run(restore),
            Step::run(format!("raftlog verify {new}{}", location::redb_flags())),
        ],
    };
    Some(again.into_iter().chain(unpack).collect())
}

/// The steps for findings that keep no server from starting.
fn tidying(context: &Context, report: &Report) -> Vec<Step> {
    if let Some(steps) = steps_for_copies(report) {
        return steps;
    }
    let starts = report.start.as_ref().is_some_and(|start| start.answer == Answer::Yes);
    let mut errors = report.findings.iter().filter(|it| it.is_error());
    if !starts || !errors.any(|it| it.code == Rule::BROKEN_SNAPSHOT && it.advice.is_none()) {
        return Vec::new();
    }
    vec![
        remedy::backup_step(&context.path),
        Step::say(
            "do not delete any snapshot, and start the server: no data is lost despite this damage",
        ),
        Step::say(
            "verify again after the server has replaced the damaged snapshot with newer snapshots",
        ),
    ]
}

/// How to remove copies of the log. `None` if anything else is wrong, so that the node may need them.
fn steps_for_copies(report: &Report) -> Option<Vec<Step>> {
    let is_copy = |it: &Finding| {
        !it.is_error() && matches!(it.remedy(), Some(Remedy::MoveAway(Obstacle::Unneeded, _)))
    };
    let mut problems = report.findings.iter().filter(|it| it.severity > Severity::Info);
    let advice =
        problems.clone().all(is_copy).then(|| problems.find_map(|it| it.advice.as_ref()))?;
    advice.map(finding_parts::remedy_in_full)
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
    has_old.then(|| space::step_for_old_files(&context.path))
}

/// How to remove the snapshots that the server of a node without errors never finished.
pub fn step_for_unfinished(session: &Session, path: &Path, report: &Report) -> Option<Step> {
    let is_node = report.problem.is_none() && report.archive.is_none() && report.start.is_some();
    let has_strays = report.findings.iter().any(|it| it.code == Rule::STRAY_FILES);
    let is_due = is_node && has_strays && report.findings.errors() == 0;
    let (paths, bytes) = is_due.then(|| session.node(path).ok())??.unfinished_snapshots();
    (bytes > 0).then(|| space::step_for_unfinished(path, paths.len(), bytes))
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
            location::command("verify", dir, ""),
        ),
        None => {
            Step::say("do not restore this snapshot: use another copy of it, or an older snapshot")
        }
    }]
}

/// For a store without a server: the first error that a procedure on its own files mends.
fn local_advice(report: &Report) -> Option<&Advice> {
    let is_local = |it: &&Advice| matches!(&it.remedy, Remedy::Procedure(it) if it.is_local);
    let errors = report.findings.iter().filter(|it| it.is_error());
    let advice = errors.filter_map(|it| it.advice.as_ref()).find(is_local);
    // A saved snapshot is repacked into a new file. No step changes the files in any other archive.
    let is_snapshot = |it: &Checked| matches!(it.foreign, Some(Foreign::Snapshot { .. }));
    advice.filter(|_| report.archive.as_ref().is_none_or(is_snapshot))
}

/// The command to suggest next. The command either salvages the log, fixes the most severe finding,
/// or shows the part of the log that this finding is about. `None` if there is nothing to do, or if
/// no command would help.
fn next_step(context: &Context, report: &Report, verdict: &StoreVerdict) -> Option<Step> {
    let (path, findings) = (&context.path, &report.findings);
    let is_store = verdict.error.is_none() && verdict.format.as_deref() != Some("archive");
    // A repair would build on the file of another cluster. The plan has it later, if it is needed.
    let mut plan = report.start.iter().flat_map(|start| start.advice.iter().chain(&start.then));
    if plan.any(|it| ends_mix_up(&it.remedy)) {
        return None;
    }
    let flags = context.redb_flags();
    let salvage =
        remedy::repair_command(findings).filter(|_| verdict.format.as_deref() != Some("archive"));
    if salvage.is_some() || !is_store || findings.is_sound() {
        return salvage.map(Step::run);
    }
    if report.start.is_none() && local_advice(report).is_some() {
        return None;
    }
    let worst = findings.iter().max_by_key(|fault| fault.severity)?;
    // A copy is no help while the log has errors that it would keep.
    let is_copy = |remedy: &Remedy| matches!(remedy, Remedy::Copy(_) | Remedy::RewriteTimes(..));
    let is_cured = worst.remedy().is_some_and(is_copy);
    let copy = remedy::command_for(findings, is_copy);
    if copy.is_some() && (is_cured || findings.errors() == 0) {
        return copy.map(Step::run);
    }
    let view_flags = match (worst.code, worst.index) {
        // Faults in the term, the vote, the commit index or other state values.
        (
            Rule::COMMIT_BEYOND_LOG
            | Rule::LOW_TERM
            | Rule::MISSING_TERM
            | Rule::STATE_MISMATCH
            | Rule::IMPOSSIBLE_STATE,
            _,
        ) => "--state".to_owned(),
        // Damaged or incomplete parts of files.
        (
            Rule::TORN_WRITE
            | Rule::DAMAGE
            | Rule::MISSING_FILES
            | Rule::DAMAGED_DATABASE
            | Rule::OLDER_COMMIT,
            _,
        ) => "--records".to_owned(),
        // Leftover files (R117) and faults without an index do not appear in any view of `inspect`.
        (Rule::STRAY_FILES, _) | (_, None) => return None,
        (_, Some(index)) => {
            let first = index.0.saturating_sub(1);
            format!("--entries --index {first}..{}", index.0.saturating_add(1))
        }
    };
    let view = |more: &str| {
        let command = format!("raftlog inspect {}{more}{flags}", quoted_path(path));
        Step::run(command).ranked(Rank::Reference)
    };
    let group = worst.group.as_ref().filter(|group| group.name().is_some());
    if group.is_some_and(|group| !report.groups.contains(group)) {
        return Some(view(""));
    }
    let group = group_flag(group);
    Some(view(&format!(" {view_flags}{group}")))
}
