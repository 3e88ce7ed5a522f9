//! The steps of findings: their precautions, their own remedies, and where to read more.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::Path;

use raftlog_model::remedy::{Precaution, Remedy};
use raftlog_model::{Code, Finding, Findings, Severity, Verb};
use raftlog_store::etcd_wal::BEFORE_UPGRADE;
use raftlog_store::open::kept_log;

use crate::advice::sentences::repair_words;
use crate::advice::step::append_remedy;
use crate::advice::{Invocation, Locations, Rank, Step, remedy};
use crate::assess::Assessment;

/// Its precautions, and then the remedy that was found with it. The usual remedy of a code is left
/// to the command, which says it once for all findings.
pub fn steps(finding: &Finding, locations: &Locations) -> Vec<Step> {
    [precautions(finding), own_remedy(finding, locations)].concat()
}

/// Whether `finding` has any of these steps.
pub fn has_steps(finding: &Finding) -> bool {
    !steps(finding, &Locations::default()).is_empty()
}

/// Whether the steps of `finding` matter only before an upgrade, so that only `-v` shows it.
pub fn is_for_upgrade(finding: &Finding) -> bool {
    matches!(finding.remedy(), Some(Remedy::Procedure(procedure)) if procedure.name == BEFORE_UPGRADE)
}

/// What the operator must avoid because of `finding`.
pub fn precautions(finding: &Finding) -> Vec<Step> {
    finding.precautions().flat_map(Precaution::sentences).map(Step::say).collect()
}

/// The steps of the remedy that was found together with `finding`.
pub fn own_remedy(finding: &Finding, locations: &Locations) -> Vec<Step> {
    let Some(advice) = finding.advice.as_ref().filter(|it| it.is_untold()) else {
        return Vec::new();
    };
    match advice.remedy {
        // Whether to repair, and with which flags, is for the command to say.
        Remedy::Repair(effect) => repair_words(effect).0.into_iter().map(Step::say).collect(),
        _ if is_on_disk(finding, &advice.subject) => remedy::remedy_in_full(advice, locations),
        _ => remedy::without_commands(advice),
    }
}

/// No command can change a file in an archive.
fn is_on_disk(finding: &Finding, subject: &Path) -> bool {
    let is_inside = finding.file().is_some_and(|file| file != subject && file.starts_with(subject));
    subject.is_dir() || (subject.exists() && !is_inside)
}

/// `plan` after the precautions of all `findings`. An empty plan stays empty.
pub fn after_precautions(findings: &Findings, plan: Vec<Step>) -> Vec<Step> {
    if plan.is_empty() {
        return plan;
    }
    let mut steps = Vec::new();
    for step in findings.iter().flat_map(precautions) {
        if !steps.contains(&step) {
            steps.push(step);
        }
    }
    steps.iter().chain(&plan).map(Step::escaped).collect()
}

/// The findings for a report that ends with `plan`. Those whose steps are there, or keep less, have none.
pub fn without_planned(assessment: &Assessment, plan: &[Step], locations: &Locations) -> Findings {
    let mut findings = assessment.report.findings.clone();
    findings.update(|finding| {
        let is_superseded = finding.advice.as_ref().is_some_and(|it| assessment.supersedes(it));
        if is_superseded
            || steps(finding, locations).iter().all(|step| plan.contains(&step.escaped()))
        {
            let facts = finding.facts.clone();
            *finding = finding.clone().without_remedy();
            finding.facts = facts;
        }
    });
    findings
}

/// `plan` after the steps of the `causes` and the precautions of all errors and warnings, each once.
pub fn before_plan(
    causes: &[&Finding],
    findings: &Findings,
    plan: Vec<Step>,
    locations: &Locations,
) -> Vec<Step> {
    let serious = findings.iter().filter(|it| it.severity > Severity::Info);
    let own = serious
        .flat_map(precautions)
        .chain(causes.iter().flat_map(|cause| steps(cause, locations)));
    let mut all: Vec<Step> = Vec::new();
    for step in own.map(|step| step.escaped()) {
        if !all.contains(&step) {
            all.push(step);
        }
    }
    // The plan may begin with these precautions. Later, the same sentence may be about another node.
    let rest = Vec::from_iter(plan.into_iter().skip_while(|step| all.contains(step)));
    append_remedy(&mut all, rest);
    all
}

/// The command that explains a code, or another `topic`.
pub fn explain_command(topic: &str) -> Invocation {
    Invocation::new(Verb::Explain).argument(topic)
}

/// The steps that explain the most severe `findings`.
pub fn steps_to_explain(findings: &Findings) -> Vec<Step> {
    let step = |code: Code| Step {
        explained_code: Some(code),
        ..Step::run(explain_command(code.as_str())).ranked(Rank::Reference)
    };
    codes_to_explain(findings).into_iter().map(step).collect()
}

/// The three most severe codes.
fn codes_to_explain(findings: &Findings) -> Vec<Code> {
    let mut codes: Vec<(Severity, Code)> =
        findings.iter().map(|fault| (fault.severity, fault.code)).collect();
    codes.sort_by(|a, b| b.0.cmp(&a.0).then(a.1.cmp(&b.1)));
    let mut seen = BTreeSet::new();
    codes.retain(|(_, code)| seen.insert(*code));
    codes.into_iter().take(3).map(|(_, code)| code).collect()
}

/// Hundreds of files may be damaged in the same way.
const CAUSES_MAX: usize = 5;

/// The first error of each file, and the first of the other findings for each code and file. The most
/// severe come first.
pub fn distinct_causes<'f>(findings: impl IntoIterator<Item = &'f Finding>) -> Vec<&'f Finding> {
    let mut all: Vec<&Finding> = findings.into_iter().collect();
    all.sort_by_key(|it| Reverse(it.severity));
    let mut causes: Vec<&Finding> = Vec::new();
    for finding in all {
        let covers = |cause: &&Finding| match cause.severity {
            Severity::Error if finding.is_error() => {
                cause.file() == finding.file()
                    && (cause.file().is_some() || cause.code == finding.code)
            }
            Severity::Error if finding.severity == Severity::Info => false,
            Severity::Error => cause.file().is_some() && cause.file() == finding.file(),
            // Without a file, nothing shows that two findings have one cause.
            _ if cause.file().is_none() => {
                (cause.code, &cause.facts) == (finding.code, &finding.facts)
            }
            _ => (cause.code, cause.file()) == (finding.code, finding.file()),
        };
        if causes.len() < CAUSES_MAX && !causes.iter().any(covers) {
            causes.push(finding);
        }
    }
    causes
}

/// Whether a mere note could change what the operator does next. All other notes are normal on a healthy
/// node, and only `-v` shows them.
pub fn affects_decision(note: &Finding) -> bool {
    if is_for_upgrade(note) {
        return false;
    }
    // The next start applies such a file.
    let is_peers_file = note.code == Code::DOUBTFUL_MEMBERS && note.file().is_some();
    let fills_disk = note.code == Code::WASTED_SPACE;
    // An old log that is kept for a rollback has a step of its own.
    is_peers_file || fills_disk || kept_log(note).is_none() && has_steps(note)
}

/// Whether a job's own note has to be shown. It tells what the job has left out or replaced, unless it only says
/// what a format cannot show, which is the same for every log.
pub fn is_about_job(note: &Finding) -> bool {
    !is_for_upgrade(note) && (note.code != Code::UNCHECKED || has_steps(note))
}
