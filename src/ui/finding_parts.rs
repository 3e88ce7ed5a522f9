//! The parts in which a finding is shown: its precautions and its steps.

use std::path::Path;

use crate::assess::Assessment;
use crate::model::remedy::{Precaution, Remedy};
use crate::model::{Finding, Findings, Severity};
use crate::store::etcd_wal::BEFORE_UPGRADE;
use crate::ui::remedy;
pub use crate::ui::remedy::remedy_in_full;
use crate::ui::step::{Step, append_remedy};

/// Its precautions, and then the remedy that was found with it. The usual remedy of a code is left
/// to the command, which says it once for all findings.
pub fn steps(finding: &Finding) -> Vec<Step> {
    [precautions(finding), own_remedy(finding)].concat()
}

/// Whether the steps of `finding` matter only before an upgrade, so that only `-v` shows it.
pub fn is_for_upgrade(finding: &Finding) -> bool {
    matches!(finding.remedy(), Some(Remedy::Procedure(procedure)) if procedure.name == BEFORE_UPGRADE)
}

pub fn precautions(finding: &Finding) -> Vec<Step> {
    finding.precautions().flat_map(Precaution::sentences).map(Step::say).collect()
}

/// The steps of the remedy that was found together with `finding`.
pub fn own_remedy(finding: &Finding) -> Vec<Step> {
    let Some(advice) = finding.advice.as_ref().filter(|it| it.is_untold()) else {
        return Vec::new();
    };
    match advice.remedy {
        // Whether to repair, and with which flags, is for the command to say.
        Remedy::Repair(effect) => {
            remedy::repair_words(effect).0.into_iter().map(Step::say).collect()
        }
        _ if is_on_disk(finding, &advice.subject) => remedy_in_full(advice),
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
pub fn without_planned(assessment: &Assessment, plan: &[Step]) -> Findings {
    let mut findings = assessment.report.findings.clone();
    findings.update(|finding| {
        let is_superseded = finding.advice.as_ref().is_some_and(|it| assessment.supersedes(it));
        if is_superseded || steps(finding).iter().all(|step| plan.contains(&step.escaped())) {
            let facts = finding.facts.clone();
            *finding = finding.clone().without_remedy();
            finding.facts = facts;
        }
    });
    findings
}

/// `plan` after the steps of the `causes` and the precautions of all errors and warnings, each once.
pub fn before_plan(causes: &[&Finding], findings: &Findings, plan: Vec<Step>) -> Vec<Step> {
    let serious = findings.iter().filter(|it| it.severity > Severity::Info);
    let own = serious.flat_map(precautions).chain(causes.iter().copied().flat_map(steps));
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
