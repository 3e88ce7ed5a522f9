//! Collects the results of all paths into one answer, with the steps for each.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftlog_model::{Findings, Verb};
use raftlog_store::Found;

use crate::advice::archives::with_archives;
use crate::advice::deleted_files::Rescue;
use crate::advice::step::append_alike;
use crate::advice::{Invocation, Options, Step, findings, space};
use crate::assess::{self, Assessment};
use crate::exit::Exit;
use crate::failure::{Failure, Kind};
use crate::operations::verify::steps::{
    next_steps, saving_steps, step_for_unfinished, step_to_discard, steps_after_change,
};
use crate::operations::verify::{Checked, StepsAtEnd, Verdict, Verified, Verify, causes, failure};
use crate::recover::steps::steps_without_leader;
use crate::session::destination::archives_in;
use crate::session::opening::source_found;
use crate::session::{Answer, Notice, Session, Source, SourceFile, Sources};
use crate::verify::{Problem, Report};
use crate::words;

const STOP_FIRST: &str =
    "these steps need a stopped server. It may not start again, so back it up with --live first";

/// The answer so far, and what can be decided only after the last path.
pub(super) struct Listing<'l> {
    session: &'l Session,
    arguments: &'l Verify,
    answer: &'l mut Answer<Verified>,
    verified: Verified,
    /// The command for the first sound store that is worth compacting.
    compact: Option<Invocation>,
    /// A step for each sound node that keeps unfinished snapshots or old files.
    discard: Vec<Step>,
    /// Whether a check before a start must fail because of one of the paths.
    forbids_start: bool,
}

impl<'l> Listing<'l> {
    pub fn new(
        session: &'l Session,
        arguments: &'l Verify,
        answer: &'l mut Answer<Verified>,
    ) -> Self {
        let has_steps_at_end = match arguments.steps_at_end {
            StepsAtEnd::Always => true,
            StepsAtEnd::ForOneLog => arguments.paths.len() == 1,
            StepsAtEnd::Never => false,
        };
        let verified =
            Verified { checked: Vec::new(), other_failures: Vec::new(), has_steps_at_end };
        Listing {
            session,
            arguments,
            answer,
            verified,
            compact: None,
            discard: Vec::new(),
            forbids_start: false,
        }
    }

    /// Announces that `dir` has these `results`, which are added next.
    pub fn expect_several_logs(&mut self, dir: &Path, results: &[(PathBuf, Assessment)]) {
        self.verified.has_steps_at_end = self.arguments.steps_at_end == StepsAtEnd::Always;
        if results.iter().all(|(path, _)| path != dir) {
            warn_of_archives(self.session, dir, None);
        }
    }

    /// Adds the result for one path. `unread` is set if the path could not even be passed to the job.
    pub fn add(
        &mut self,
        path: &Path,
        mut assessment: Assessment,
        unread: Option<Box<Failure>>,
        elapsed: Duration,
    ) {
        let session = self.session;
        let report = &mut assessment.report;
        self.forbids_start |= !report.lets_start() || unread.is_some();
        // The report has the finding that the failure is about, if that is in a store.
        let has_finding = matches!(report.problem, Some(Problem::Store(_)));
        let mut failure = unread.or_else(|| failure::take(session, path, report));
        let source = source_of(path, report);
        session.notify(Notice::Recognised(&source));
        warn_of_archives(session, path, failure.as_deref());
        let error = failure.clone();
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

        let findings = &assessment.report.findings;
        let options = Options::new(&assessment, &self.arguments.request, path, &session.locations);
        // For the steps at the end, the session looks for deleted files.
        let mut rescue = None;
        if !self.verified.has_steps_at_end {
            rescue = Rescue::of(&[path.to_owned()], exit, &session.locations);
        }
        // Damage with a finding is a verdict, and not a failure of the command.
        let is_verdict = |failure: &Failure| failure.kind == Kind::Damaged && findings.total() > 0;
        let verdict = match failure {
            Some(failure) if !is_verdict(&failure) => {
                self.add_failure(*failure, options, rescue);
                None
            }
            _ => Some(self.verdict(options, error.is_none(), rescue)),
        };
        let advice = findings.iter().filter_map(|finding| finding.advice.as_ref());
        self.answer.remedies.superseding.extend(options.superseding(advice));
        self.answer.findings.merge(findings.clone());
        let (remedy, options) = (options.remedy(), options.each());
        let path = path.to_owned();
        self.verified.checked.push(Checked {
            path,
            source,
            assessment,
            error,
            exit,
            verdict,
            options,
            remedy,
            elapsed,
        });
    }

    /// The exit code that one path calls for.
    fn exit_for(&self, report: &Report, failure: Option<&Failure>) -> Exit {
        if let Some(failure) = failure {
            return failure.kind.exit();
        }
        if self.arguments.request.check.before_start && !report.lets_start() {
            return Exit::Findings;
        }
        match Exit::of_findings(&report.findings) {
            Exit::Warnings if self.arguments.is_strict => Exit::Findings,
            exit => exit,
        }
    }

    /// Records a path that could not be checked.
    fn add_failure(&mut self, mut failure: Failure, options: Options<'_>, rescue: Option<Rescue>) {
        // A directory that has lost all of its Raft files may no longer show its server.
        let may_be_node = self.session.fs.metadata(options.path).is_ok();
        if self.session.is_live && may_be_node && failure.kind == Kind::NotFound {
            failure.hints.splice(..0, saving_steps(options, &self.session.locations));
        }
        if let Some(rescue) = rescue {
            failure.rescue_first(&rescue);
        }
        self.verified.other_failures.push(failure);
    }

    /// Plans the steps for a path that was checked.
    fn verdict(&mut self, options: Options<'_>, is_read: bool, rescue: Option<Rescue>) -> Verdict {
        let Options { assessment, path, .. } = options;
        let (session, report) = (self.session, &assessment.report);
        let findings = &report.findings;
        self.suggest_compaction(report);

        let usual = steps_without_leader(session, options)
            .unwrap_or_else(|| next_steps(&session.context(path), options, is_read));
        let suggests_discard = usual.is_empty() && self.suggest_discard(path, report);
        // Tidying leaves the other warnings, which have steps of their own.
        let is_tidying = assessment.recommended().is_some_and(|fix| fix.is_tidying);
        let has_remedy = (usual.iter().any(Step::is_main) && !is_tidying)
            || (suggests_discard && findings.is_sound());
        let mut steps = findings::after_precautions(findings, usual);
        steps.extend(steps_after_change(session, path, report));
        let mut listed = Findings::default();
        if self.arguments.with_listed_findings {
            listed = findings::without_planned(assessment, &steps, &session.locations);
        }

        if self.arguments.with_steps_of_causes && !has_remedy {
            steps = findings::before_plan(&causes(assessment), findings, steps, &session.locations);
        }
        steps = self.after_stop(steps, options);
        if let Some(rescue) = rescue {
            steps = rescue.instead_of(steps);
        }
        Verdict { steps, listed, pointer: options.pointer() }
    }

    fn suggest_compaction(&mut self, report: &Report) {
        if let Some(saving) = report.saving
            && let Some(Found::Store(found)) = &report.found
            && report.findings.is_sound()
        {
            self.compact.get_or_insert_with(|| {
                space::compact_command(&found.store, saving, &self.session.locations)
            });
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

    /// With `--live`, begins `steps` with saving the data of the running server and stopping it.
    fn after_stop(&self, mut steps: Vec<Step>, options: Options<'_>) -> Vec<Step> {
        let report = &options.assessment.report;
        let findings = &report.findings;
        // The conditions for starting a healthy node are no reason to stop it.
        let has_command = steps.iter().any(|step| step.command.is_some());
        let needs_stop = self.session.is_live && (has_command || !findings.is_sound());
        if needs_stop && let Some(rank) = steps.iter().map(|step| step.rank).min() {
            steps.insert(0, Step::say(STOP_FIRST).ranked(rank));
        }
        if needs_stop && findings.errors() > 0 && report.archive.is_none() {
            steps.splice(..0, saving_steps(options, &self.session.locations));
        }
        steps
    }

    /// Completes the answer: the exit code, the failure and the steps at the end.
    pub fn finish(self) {
        let for_cluster = self.step_for_cluster();
        let Listing {
            session,
            arguments,
            answer,
            mut verified,
            forbids_start,
            discard,
            compact,
            ..
        } = self;
        if arguments.request.check.before_start && !forbids_start {
            answer.exit = Exit::Ok;
        }
        let deciding =
            verified.other_failures.iter().position(|failure| failure.kind.exit() == answer.exit);
        answer.failure =
            deciding.map(|position| Box::new(verified.other_failures.remove(position)));
        if verified.has_steps_at_end {
            answer.next = steps_of_worst(&verified.checked);
        }
        answer.next.extend(for_cluster.into_iter().chain(discard));
        // The log of a running server cannot be compacted.
        if !session.is_live {
            answer.next.extend(compact.map(Step::run));
        }
        if verified.has_steps_at_end && (arguments.explains_notes || !answer.findings.is_sound()) {
            answer.next.extend(findings::steps_to_explain(&answer.findings));
        }
        let sources = verified.checked.iter().map(|checked| checked.source.clone());
        answer.sources = sources_of(&arguments.paths, sources.collect());
        answer.result = Some(verified);
    }

    /// The steps for one node may wait for a leader, which a cluster with a damaged majority never gets.
    fn step_for_cluster(&self) -> Option<Step> {
        let paths = &self.arguments.paths;
        let is_damaged_node =
            |checked: &&Checked| checked.is_node() && checked.status() == assess::Status::Damaged;
        let damaged = self.verified.checked.iter().filter(is_damaged_node).count();
        let lacks_majority = damaged > 1 && paths.len() > 1 && damaged * 2 >= paths.len();
        if !lacks_majority {
            return None;
        }
        let say = "if these nodes are one cluster and have no leader, get one plan for all of them";
        Some(Step::both(say, self.session.locations.command_on_all(Verb::Compare, paths)))
    }
}

/// The steps of the first of the worst paths that have any.
fn steps_of_worst(all: &[Checked]) -> Vec<Step> {
    let plans = all.iter().filter_map(|checked| {
        let steps = &checked.verdict.as_ref()?.steps;
        (!steps.is_empty()).then_some((checked.assessment.report.findings.worst(), steps))
    });
    let worst = plans.min_by_key(|(severity, _)| Reverse(*severity));
    worst.map(|(_, steps)| steps.clone()).unwrap_or_default()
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

/// Says that the archives in `dir` were not checked, unless the `failure` does. `--quiet` does not
/// silence this, because the exit code would pass for a verdict on them.
fn warn_of_archives(session: &Session, dir: &Path, failure: Option<&Failure>) {
    let archives = archives_in(session.fs.as_ref(), dir);
    let is_hinted = |failure: &Failure| {
        with_archives(&session.fs, dir).is_some_and(|step| failure.hints.contains(&step))
    };
    if archives.is_empty() || failure.is_some_and(is_hinted) {
        return;
    }

    let say = format!("the archives in {} were not checked; to check them", words::path(dir));
    let step = Step::both(say, Invocation::new(Verb::Verify).paths(&archives));
    session.notify(Notice::Reminder(&step.escaped()));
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
