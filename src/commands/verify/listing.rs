//! Collects the reports of all paths into one answer.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use crate::assess::{Assessment, Request};
use crate::backup::Foreign;
use crate::change::Node;
use crate::change::later_writes_script;
use crate::commands::verify::steps::{next_steps, step_for_unfinished, step_to_discard};
use crate::commands::verify::{Verify, failure};
use crate::commands::{compact, compare};
use crate::gate;
use crate::model::{Code, Finding, Severity};
use crate::store::servers::all;
use crate::store::{Found, Level, journal};
use crate::ui::deleted_files::Rescue;
use crate::ui::destination::archives_in;
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind};
use crate::ui::finding_parts;
use crate::ui::later_writes;
use crate::ui::location;
use crate::ui::opening::source_found;
use crate::ui::options::Options;
use crate::ui::quote::quoted_path;
use crate::ui::report::diagnosis::Diagnosis;
use crate::ui::report::durability;
use crate::ui::report::metrics::{self, Sample};
use crate::ui::report::output::tell;
use crate::ui::report::start::{self, BackupNote, VerdictWithStart, VerdictsWithStart};
use crate::ui::report::status::Status;
use crate::ui::report::table::detail;
use crate::ui::report::{Exit, Paint, Source, SourceFile, Sources, StoreVerdict, words};
use crate::ui::running::steps_to_save;
use crate::ui::session::{Answer, Session, exit_for_severity};
use crate::ui::step::{self, Next, Step, append_alike};
use crate::verify::{Problem, Report};
use crate::vfs::Clock;

const STOP_FIRST: &str =
    "these steps need a stopped server. It may not start again, so back it up with --live first";

/// The text about one path.
struct Block {
    status: Status,
    /// `None` if the path could not be checked.
    text: Option<String>,
    is_node: bool,
}

/// The answer so far, and what can be decided only after the last path.
pub struct Listing<'l> {
    session: &'l Session,
    arguments: &'l Verify,
    answer: &'l mut Answer<VerdictsWithStart>,
    verdicts: VerdictsWithStart,
    sources: Vec<Source>,
    failures: Vec<Failure>,
    blocks: Vec<Block>,
    /// The metrics of each path.
    samples: Vec<(String, Vec<Sample>)>,
    /// The steps for each path that needs any, with its worst finding.
    plans: Vec<(Option<Severity>, Vec<Step>)>,
    /// The command for the first sound store that is worth compacting.
    compact: Option<String>,
    /// A step for each sound node that keeps unfinished snapshots or old files.
    discard: Vec<Step>,
    /// Whether a check before a start must fail because of one of the paths.
    forbids_start: bool,
    /// Whether one of the paths has a result for each of its logs.
    has_several_logs: bool,
}

impl<'l> Listing<'l> {
    pub fn new(
        session: &'l Session,
        arguments: &'l Verify,
        answer: &'l mut Answer<VerdictsWithStart>,
    ) -> Self {
        Listing {
            session,
            arguments,
            answer,
            verdicts: VerdictsWithStart::default(),
            sources: Vec::new(),
            failures: Vec::new(),
            blocks: Vec::new(),
            samples: Vec::new(),
            plans: Vec::new(),
            compact: None,
            discard: Vec::new(),
            forbids_start: false,
            has_several_logs: false,
        }
    }

    /// Announces that `dir` has these `results`, which are added next.
    pub fn expect_several_logs(&mut self, dir: &Path, results: &[(PathBuf, Assessment)]) {
        self.has_several_logs = true;
        if results.iter().all(|(path, _)| path != dir) {
            warn_of_archives(self.session, dir, None);
        }
    }

    /// Adds the result for one path. `unread` is set if the path could not even be passed to the job.
    pub fn add(
        &mut self,
        path: &Path,
        request: &Request,
        mut assessment: Assessment,
        unread: Option<Box<Failure>>,
        elapsed_ms: u64,
    ) {
        let session = self.session;
        let now = session.clock.wall().as_secs();
        let report = &mut assessment.report;
        self.forbids_start |= !report.lets_start() || unread.is_some();
        // The report has the finding that the failure is about, if that is in a store.
        let has_finding = matches!(report.problem, Some(Problem::Store(_)));
        let mut failure = unread.or_else(|| failure::take(session, path, report));
        let source = source_of(path, report);
        session.print_evidence(&source);
        warn_of_archives(session, path, failure.as_deref());
        let verdict = verdict_of(&source, self.arguments.level, report, failure.as_deref());
        let exit = self.exit_for(report, failure.as_deref());
        if let Some(failure) = &mut failure {
            if let Some(finding) = failure.finding.take()
                && !has_finding
            {
                report.findings.push(finding);
            }
            report.findings.merge(std::mem::take(&mut failure.findings));
        }
        self.answer.exit = self.answer.exit.more_serious(exit);
        self.samples.push((source.path.clone(), samples_of(session, path, report, &verdict, exit)));

        let report = &assessment.report;
        let options = Options::new(&assessment, request, path);
        let manifest = report.archive.as_ref().and_then(|archive| archive.manifest.as_ref());
        let provenance = report.provenance.clone().unwrap_or_default();
        let backup = manifest.map(|manifest| BackupNote::of(manifest, provenance, now));
        let findings = &report.findings;
        let diagnosis = Diagnosis {
            path,
            verdict: &verdict,
            assessment: &assessment,
            findings,
            start: report.start.as_ref(),
            backup: backup.as_ref(),
            is_wrapped: report.is_wrapped,
        };
        // The steps that rescue deleted files from a running server. If the steps end the output, the
        // session adds them there.
        let mut rescue = None;
        if !self.has_steps_at_end() {
            self.answer.has_steps_in_text = true;
            rescue = Rescue::of(&[path.to_owned()], exit);
        }
        // Damage with a finding is shown as a verdict, and not as a failure of the command.
        let is_verdict = |failure: &Failure| failure.kind == Kind::Damaged && findings.total() > 0;
        match failure {
            Some(failure) if !is_verdict(&failure) => self.add_failure(*failure, options, rescue),
            _ => self.add_verdict(options, diagnosis, rescue, elapsed_ms),
        }

        let mut verdict = VerdictWithStart::new(verdict, options);
        verdict.backup = backup;
        self.verdicts.stores.push(verdict);
        let advice = report.findings.iter().filter_map(|finding| finding.advice.as_ref());
        self.answer.superseding.extend(options.superseding(advice));
        self.answer.findings.merge(assessment.report.findings);
        self.sources.push(source);
    }

    /// The exit code that one path calls for.
    fn exit_for(&self, report: &Report, failure: Option<&Failure>) -> Exit {
        if let Some(failure) = failure {
            return failure.kind.exit();
        }
        if self.arguments.before_start && !report.lets_start() {
            return Exit::Findings;
        }
        exit_for_severity(report.findings.worst(), self.arguments.strict)
    }

    /// Records a path that could not be checked.
    fn add_failure(&mut self, mut failure: Failure, options: Options<'_>, rescue: Option<Rescue>) {
        // A directory that has lost all of its Raft files may no longer show its server.
        let may_be_node = self.session.fs.metadata(options.path).is_ok();
        if self.session.live.live && may_be_node && failure.kind == Kind::NotFound {
            failure.hints.splice(..0, saving_steps(options));
        }
        if let Some(rescue) = rescue {
            rescue.amend(&mut failure);
        }
        let is_node = options.assessment.report.start.is_some();
        self.blocks.push(Block { status: Status::Incomplete, text: None, is_node });
        self.failures.push(failure);
    }

    /// Adds the text of a verdict, and plans its steps.
    fn add_verdict(
        &mut self,
        options: Options<'_>,
        diagnosis: Diagnosis<'_>,
        rescue: Option<Rescue>,
        elapsed_ms: u64,
    ) {
        let session = self.session;
        let paint = session.out;
        let report = &options.assessment.report;
        let Diagnosis { path, verdict, findings, .. } = diagnosis;
        self.suggest_compaction(report);

        let usual = compare::steps_without_leader(session, options)
            .unwrap_or_else(|| next_steps(&session.context(path), options, verdict));
        let suggests_discard = usual.is_empty() && self.suggest_discard(path, report);
        // Tidying leaves the other warnings, which have steps of their own.
        let is_tidying = options.assessment.recommended().is_some_and(|fix| fix.is_tidying);
        let has_remedy = (usual.iter().any(Step::is_main) && !is_tidying)
            || (suggests_discard && findings.is_sound());
        let mut plan = finding_parts::after_precautions(findings, usual);
        plan.extend(steps_after_change(session, path, report));

        // `--quiet` prints a healthy path only because of another path, whose findings must stand out.
        let is_one_line =
            session.flags.messages.quiet && findings.is_sound() && report.lets_start();
        let mut text = diagnosis.headline(paint);
        if let Some(warning) = durability::warning(report.durability).filter(|_| !is_one_line) {
            text += &format!("  {warning}\n");
        }
        if !paint.is_brief {
            text += &details(options, diagnosis, &plan, elapsed_ms, paint);
        } else if !is_one_line {
            text += &diagnosis.brief_lines(paint);
        }
        let mut text = paint.folded(&text);

        // The short report has no steps below its findings, so the plan must have them.
        if paint.is_brief && !has_remedy && !session.flags.output.is_json() {
            plan = finding_parts::before_plan(&diagnosis.causes(), findings, plan);
        }
        plan = self.after_stop(plan, options);
        if let Some(rescue) = rescue {
            plan = rescue.instead_of(plan);
        }
        if !self.has_steps_at_end() && !is_one_line {
            let mut own = Next(plan.clone());
            own.explain(findings);
            let steps = step::shown(&own.below(&text), !findings.is_sound(), paint);
            text += &step::block("  next:", &steps, paint);
        }

        let is_node = report.start.is_some();
        self.blocks.push(Block { status: diagnosis.status(), text: Some(text), is_node });
        self.answer.has_results = true;
        if !plan.is_empty() {
            self.plans.push((findings.worst(), plan));
        }
    }

    fn suggest_compaction(&mut self, report: &Report) {
        if let Some(saving) = report.saving
            && let Some(Found::Store(found)) = &report.found
            && report.findings.is_sound()
        {
            self.compact.get_or_insert_with(|| compact::command(&found.store, saving));
        }
    }

    /// Suggests removing the node's unfinished snapshots or old files. Returns whether it has any.
    fn suggest_discard(&mut self, path: &Path, report: &Report) -> bool {
        let session = self.session;
        let step = step_for_unfinished(session, path, report)
            .or_else(|| step_to_discard(&session.context(path), report).map(Step::routine));
        let Some(step) = step else { return false };
        append_alike(&mut self.discard, step);
        true
    }

    /// Whether the steps of the worst path end the output. Otherwise each path is followed by its own.
    fn has_steps_at_end(&self) -> bool {
        let flags = &self.session.flags;
        let is_for_program = flags.output.is_json() || flags.output.is_prometheus();
        let has_one_result = self.arguments.paths.len() == 1 && !self.has_several_logs;
        is_for_program || (has_one_result && !flags.messages.quiet)
    }

    /// With `--live`, begins `steps` with saving the data of the running server and stopping it.
    fn after_stop(&self, mut steps: Vec<Step>, options: Options<'_>) -> Vec<Step> {
        let report = &options.assessment.report;
        let findings = &report.findings;
        // The conditions for starting a healthy node are no reason to stop it.
        let has_command = steps.iter().any(|step| step.command.is_some());
        let needs_stop = self.session.live.live && (has_command || !findings.is_sound());
        if needs_stop && let Some(rank) = steps.iter().map(|step| step.rank).min() {
            steps.insert(0, Step::say(STOP_FIRST).ranked(rank));
        }
        if needs_stop && findings.errors() > 0 && report.archive.is_none() {
            steps.splice(..0, saving_steps(options));
        }
        steps
    }

    /// Completes the answer: the text, the exit code, the failures and the steps at the end.
    pub fn finish(mut self) {
        let is_at_end = self.has_steps_at_end();
        // `min_by_key` picks the first store if several are equally bad.
        let worst = self.plans.drain(..).min_by_key(|(severity, _)| Reverse(*severity));
        let steps = match worst {
            Some((_, steps)) if is_at_end => steps,
            _ => Vec::new(),
        };
        let for_cluster = self.step_for_cluster();
        let Listing { session, arguments, answer, sources, .. } = self;
        answer.text = text_of(self.blocks, arguments.paths.len(), session.out);
        if arguments.before_start && !self.forbids_start {
            answer.exit = Exit::Ok;
        }
        // The failure that decides the exit code is printed last, the others in the order of their paths.
        for failure in self.failures {
            if answer.failure.is_none() && failure.kind.exit() == answer.exit {
                answer.failure = Some(Box::new(failure));
            } else {
                session.print_failure(&failure);
            }
        }
        if session.flags.output.is_prometheus() {
            answer.text = metrics::text(&self.samples);
        }
        answer.next.steps(steps.into_iter().chain(for_cluster).chain(self.discard));
        // The log of a running server cannot be compacted.
        let compact = if session.live.live { None } else { self.compact };
        answer.next.steps(compact.map(Step::run));
        if is_at_end && (session.flags.messages.verbose || !answer.findings.is_sound()) {
            answer.next.explain(&answer.findings);
        }
        answer.sources = sources_of(&arguments.paths, sources);
        answer.result = Some(self.verdicts);
    }

    /// The steps for one node may wait for a leader, which a cluster with a damaged majority never gets.
    fn step_for_cluster(&self) -> Option<Step> {
        let paths = &self.arguments.paths;
        let damaged = self
            .blocks
            .iter()
            .filter(|block| block.is_node && block.status == Status::Damaged)
            .count();
        let lacks_majority = damaged > 1 && paths.len() > 1 && damaged * 2 >= paths.len();
        if !lacks_majority {
            return None;
        }
        let say = "if these nodes are one cluster and have no leader, get one plan for all of them";
        Some(Step::both(say, location::command_on_all("compare", paths, "")))
    }
}

/// One path is one source, even if it has several logs. That source is the first log with the files
/// of all.
fn sources_of(paths: &[PathBuf], mut sources: Vec<Source>) -> Sources {
    let [path] = paths else { return Sources::Many(sources) };
    if sources.is_empty() {
        return Sources::Many(sources);
    }
    let mut source = sources.remove(0);
    for other in sources {
        source.path = path.to_string_lossy().into_owned();
        source.files.extend(other.files);
    }
    Sources::One(source)
}

/// The total, if there are several blocks, and then the blocks from worst to best.
fn text_of(mut blocks: Vec<Block>, given_paths: usize, paint: Paint) -> String {
    const KINDS: [(Status, &str); 6] = [
        (Status::Damaged, "damaged"),
        (Status::Unusable, "unusable"),
        (Status::Incomplete, "not checked"),
        (Status::Warning, "with warnings"),
        (Status::Unknown, "unknown"),
        (Status::Ok, "ok"),
    ];
    blocks.sort_by_key(|block| Reverse(block.status));
    let texts = blocks.iter().filter_map(|block| block.text.as_deref());
    let texts = texts.collect::<Vec<_>>().join(if paint.is_brief { "" } else { "\n" });
    let [worst, _, ..] = blocks.as_slice() else { return texts };
    if texts.is_empty() {
        return texts;
    }
    let mut counts = Vec::new();
    for (status, words) in KINDS {
        let count = blocks.iter().filter(|block| block.status == status).count();
        if count > 0 {
            counts.push(format!("{count} {words}"));
        }
    }
    let noun = if given_paths == 1 {
        "logs"
    } else if blocks.iter().all(|block| block.is_node) {
        "nodes"
    } else {
        "paths"
    };
    let total = format!("{} {noun}: {}", blocks.len(), counts.join(", "));
    paint.folded(&worst.status.line(total, paint)) + &texts
}

/// Says that the archives in `dir` were not checked, unless the `failure` does. `--quiet` does not
/// silence this, because the exit code would pass for a verdict on them.
fn warn_of_archives(session: &Session, dir: &Path, failure: Option<&Failure>) {
    let archives = archives_in(session.fs.as_ref(), dir);
    let is_hinted = |failure: &Failure| {
        errors::with_archives(&session.fs, dir).is_some_and(|step| failure.hints.contains(&step))
    };
    if archives.is_empty() || failure.is_some_and(is_hinted) {
        return;
    }
    let archives: Vec<String> = archives.iter().map(|path| quoted_path(path)).collect();
    let say = format!("the archives in {} were not checked; to check them", words::path(dir));
    let step = Step::both(say, format!("raftlog verify {}", archives.join(" ")));
    tell(&step.escaped().lines("note:", session.err));
}

fn source_of(path: &Path, report: &Report) -> Source {
    let mut source = source_found(path, report.found.as_ref());
    if let Some(archive) = &report.archive {
        source.format = Some("archive".to_owned());
        source.files =
            vec![SourceFile { path: source.path.clone(), size_bytes: archive.archive_bytes }];
    }
    source
}

fn verdict_of(
    source: &Source,
    level: Level,
    report: &Report,
    failure: Option<&Failure>,
) -> StoreVerdict {
    let name = source.path.clone();
    let level = level.as_str().to_owned();
    let mut verdict = match (failure, &report.verdict, &report.archive) {
        (Some(failure), ..) => StoreVerdict::of_failure(name, level, failure.note()),
        (None, Some(verdict), _) => StoreVerdict::of_store(verdict.clone()),
        (None, None, Some(archive)) => {
            StoreVerdict::of_archive(name, level, archive, report.findings.is_sound())
        }
        (None, None, None) => StoreVerdict::default(),
    };
    if report.archive.is_some() {
        verdict.format = verdict.format.and(source.format.clone());
        verdict.foreign = verdict.foreign.or(failure::entered_archive(report).map(Foreign::words));
    }
    verdict
}

fn samples_of(
    session: &Session,
    path: &Path,
    report: &Report,
    verdict: &StoreVerdict,
    exit: Exit,
) -> Vec<Sample> {
    let now = session.clock.wall().as_secs();
    let mut samples =
        metrics::of_verdict(verdict, &report.findings, report.start.as_ref(), (exit, now));
    if let Some(is_ready) = report.is_rollback_ready {
        samples.push(("rollback_ready", String::new(), is_ready.into()));
    }
    samples.extend(match report {
        Report { verdict: Some(of_store), node: Some(node), sizes: Some(sizes), .. } => {
            metrics::of_node(&of_store.format, node, sizes, now)
        }
        Report { verdict: None, archive: Some(archive), .. } if verdict.error.is_none() => {
            metrics::of_archive(session.fs.as_ref(), path, archive, now)
        }
        _ => Vec::new(),
    });
    samples
}

/// The lines that `-v` prints below the headline. Their findings omit the steps that are in `plan`.
fn details(
    options: Options<'_>,
    diagnosis: Diagnosis<'_>,
    plan: &[Step],
    elapsed_ms: u64,
    paint: Paint,
) -> String {
    let about_start = diagnosis.start.map(|start| start::text(start, paint));
    let mut lines = about_start.or(diagnosis.backup.map(BackupNote::text)).unwrap_or_default();
    if let Some(pointer) = options.pointer() {
        lines += &detail("first", &pointer);
    }
    let listed = finding_parts::without_planned(options.assessment, plan);
    diagnosis.verdict.details(&lines, &listed, elapsed_ms, paint)
}

/// The conditions for the first start after raftlog has changed the node at `path`. Empty if there was no
/// change, or if the server has run since.
fn steps_after_change(session: &Session, path: &Path, report: &Report) -> Vec<Step> {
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
fn saving_steps(options: Options<'_>) -> Vec<Step> {
    let name = options.assessment.report.start.as_ref().and_then(|start| start.server);
    let server = all().find(|server| Some(server.name) == name);
    steps_to_save(server, location::command("verify", options.path, " --live"))
}
