//! What to do after a check.

use std::path::Path;

use crate::assess::Fix;
use crate::change::{kept_bytes, may_be_needed};
use crate::model::{Code, Severity};
use crate::store::journal;
use crate::store::open::kept_log;
use crate::ui::failure::Context;
use crate::ui::finding_parts;
use crate::ui::location;
use crate::ui::options::Options;
use crate::ui::quote::{group_flag, new_path, quoted_path};
use crate::ui::report::{StoreVerdict, space};
use crate::ui::session::Session;
use crate::ui::step::{Rank, Step};
use crate::verify::{Report, SNAPSHOT_FORMAT};

/// The steps of the recommended option, or those for a path that is no node.
pub fn next_steps(context: &Context, options: Options<'_>, verdict: &StoreVerdict) -> Vec<Step> {
    let report = &options.assessment.report;
    if verdict.format.as_deref() == Some(SNAPSHOT_FORMAT) {
        return if report.findings.errors() > 0 { steps_for_folder(context) } else { Vec::new() };
    }
    let mut steps = steps_to_unpack(context, verdict).unwrap_or_default();
    let is_store = verdict.error.is_none() && report.archive.is_none();
    if is_store && report.has_unconfirmed_layout && report.findings.errors() == 0 {
        let say = "print the layout, compare it with the application's source code, and pass it to --redb-layout";
        steps.push(Step::both(say, context.on_path("inspect") + " --layout"));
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
    let has_no_steps = report.findings.iter().all(|it| finding_parts::steps(it).is_empty());
    (report.findings.errors() > 0 && has_no_steps).then(|| {
        Step::say("make a new backup if you can; otherwise use another copy, or an older backup")
    })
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
            Step::both("to examine the log, unpack it into a new directory", restore),
            Step::run(format!("raftlog verify {new}{}", location::redb_flags())),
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
    (has_old && !may_be_needed(fs, &changes)).then(|| space::step_for_old_files(&context.path))
}

/// How to remove the snapshots that the server of a node without errors never finished.
pub fn step_for_unfinished(session: &Session, path: &Path, report: &Report) -> Option<Step> {
    let is_node = report.problem.is_none() && report.archive.is_none() && report.start.is_some();
    let has_strays = report.findings.iter().any(|it| it.code == Code::STRAY_FILES);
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

/// The command that shows the part of the log that the most severe finding is about.
fn step_to_view(context: &Context, report: &Report) -> Option<Step> {
    let (path, flags) = (&context.path, context.redb_flags());
    let serious = report.findings.iter().filter(|it| it.severity > Severity::Info);
    let worst = serious.max_by_key(|it| it.severity)?;
    let view_flags = match (worst.code, worst.index) {
        // Faults in the term, the vote, the commit index or other state values.
        (
            Code::COMMIT_BEYOND_LOG
            | Code::LOW_TERM
            | Code::MISSING_TERM
            | Code::STATE_MISMATCH
            | Code::IMPOSSIBLE_STATE,
            _,
        ) => "--state".to_owned(),
        // Damaged or incomplete parts of files.
        (
            Code::TORN_WRITE
            | Code::DAMAGE
            | Code::MISSING_FILES
            | Code::DAMAGED_DATABASE
            | Code::OLDER_COMMIT,
            _,
        ) => "--records".to_owned(),
        // Leftover files (R117) and faults without an index do not appear in any view of `inspect`.
        (Code::STRAY_FILES, _) | (_, None) => return None,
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
