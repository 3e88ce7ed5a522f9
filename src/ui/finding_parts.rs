//! The parts in which a finding is shown: one sentence, its details, and its steps.

use std::path::Path;

use crate::model::remedy::{Advice, Precaution, Remedy};
use crate::model::{Finding, Findings};
use crate::ui::step::Step;
use crate::ui::{remedy, sentences};

/// The sentence that says what is wrong, and whatever else its facts say.
pub fn message_and_detail(finding: &Finding) -> (String, Option<String>) {
    let facts = finding.facts.to_string();
    match sentences::split(&facts, finding.file().unwrap_or(Path::new(""))).as_slice() {
        [first, rest @ ..] if !rest.is_empty() => ((*first).to_owned(), Some(rest.join(". "))),
        _ => (facts.clone(), None),
    }
}

/// Its precautions, and then the remedy that was found with it. The usual remedy of a code is left
/// to the command, which says it once for all findings.
pub fn steps(finding: &Finding) -> Vec<Step> {
    [precautions(finding), own_remedy(finding)].concat()
}

pub fn precautions(finding: &Finding) -> Vec<Step> {
    let words = |precaution: &Precaution| match precaution {
        // The library's words for these make sense only inside a message.
        Precaution::NotYet => "Do not start the server yet: it would begin an empty log".to_owned(),
        Precaution::KeepRunning => "The process has the only copy, so do not end it yet".to_owned(),
        _ => {
            let alone = Finding::note(finding.code, "").with_precaution(precaution.clone());
            alone.without_remedy().facts.to_string()
        }
    };
    let file = finding.file().unwrap_or(Path::new(""));
    finding.precautions().flat_map(|it| as_steps(&words(it), file)).collect()
}

/// The steps of the remedy that was found together with `finding`.
pub fn own_remedy(finding: &Finding) -> Vec<Step> {
    let Some(advice) = finding.advice.as_ref().filter(|it| it.is_untold()) else {
        return Vec::new();
    };
    // Whether to repair, and with which flags, is for the command to say.
    if matches!(advice.remedy, Remedy::Repair(_)) || !is_on_disk(finding, &advice.subject) {
        return as_steps(&remedy::in_words(advice).ending, &advice.subject);
    }
    remedy_in_full(advice)
}

/// No command can change a file in an archive.
fn is_on_disk(finding: &Finding, subject: &Path) -> bool {
    let is_inside = finding.file().is_some_and(|file| file != subject && file.starts_with(subject));
    subject.is_dir() || (subject.exists() && !is_inside)
}

/// The steps of a remedy, one sentence each, between its reasons and its warnings.
pub fn remedy_in_full(advice: &Advice) -> Vec<Step> {
    let (worded, subject) = (remedy::in_words(advice), &*advice.subject);
    let remedy::Remarks { before, after } = remedy::remarks(&advice.remedy);
    let steps = worded.steps.iter().flat_map(|step| step.by_sentence(subject));
    as_steps(&before, subject).into_iter().chain(steps).chain(as_steps(&after, subject)).collect()
}

/// `ending` was written to follow a message, so it begins with punctuation.
fn as_steps(ending: &str, path: &Path) -> Vec<Step> {
    let text = [". ", "; ", ": ", ", "].into_iter().find_map(|joint| ending.strip_prefix(joint));
    sentences::split(text.unwrap_or(ending), path).into_iter().map(Step::say).collect()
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

/// `findings` for a report that ends with `plan`. Those whose steps are all there have none.
pub fn without_planned(findings: &Findings, plan: &[Step]) -> Findings {
    let mut findings = findings.clone();
    findings.update(|finding| {
        if steps(finding).iter().all(|step| plan.contains(&step.escaped())) {
            let facts = finding.facts.clone();
            *finding = finding.clone().without_remedy();
            finding.facts = facts;
        }
    });
    findings
}
