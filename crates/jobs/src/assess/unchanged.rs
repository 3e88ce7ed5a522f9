//! The option of starting a node as it is.

use std::path::Path;

use raftlog_model::remedy::{Advice, Loss, Lost, Procedure, Remedy};
use raftlog_model::{Code, Finding, IndexRange, Severity};
use raftlog_store::Format;
use raftlog_store::servers::Voters;

use crate::assess::candidates::{CONTINUE, every_advice, is_copy, is_repair, plan_of, serious};
use crate::assess::{Cost, Fix, Means, Trial, procedures};
use crate::repair::Repaired;
use crate::verify::{Answer, Report};

/// The option for `advice`, which is to start a sole voter on what it has.
pub(super) fn as_advised(report: &Report, advice: &Advice) -> Fix {
    let fix = Fix::by_hand(advice);
    match &report.start {
        Some(start) if start.answer == Answer::No => Fix { name: CONTINUE, ..fix },
        _ => Fix { needs: Vec::new(), ..fix },
    }
}

/// `None` unless the server is known to open its log, and a start is safe for its cluster.
pub(super) fn option(
    report: &Report,
    trial: Option<&Trial>,
    voters: Voters,
    path: &Path,
) -> Option<Fix> {
    let has_all_data = report.start.as_ref().is_some_and(|it| it.answer == Answer::Yes);
    if !has_all_data && !opens_log(report) {
        return None;
    }
    let repaired = trial.and_then(|it| it.repaired.as_ref().ok());
    // A salvage that the operator has asked for may show a loss that the check could not see.
    let is_unforeseen = !has_all_data && !every_advice(report).any(is_repair);
    if is_unforeseen && repaired.is_some_and(|it| it.advice.is_some()) {
        return None;
    }
    // A base has writes of a sole voter that a start would lack.
    let has_more = |it: &&Repaired| it.account.bases.iter().any(|base| base.entries > 0);
    if voters == Voters::Sole && repaired.filter(has_more).is_some_and(|it| it.replaces_source) {
        return None;
    }
    // A crash interrupts only a write that was never acknowledged, but damage can destroy any vote. Only
    // in redb does an ordinary crash leave a broken commit.
    let is_redb = report.description().is_some_and(|it| it.format == Format::Redb);
    let has_lost_commit = !is_redb && serious(report).any(|it| it.code == Code::OLDER_COMMIT);
    let is_damaged = has_lost_commit || report.findings.errors() > 0;
    if is_damaged && voters != Voters::Sole && repaired.is_some_and(|it| it.losses().vote) {
        return None;
    }
    if has_lost_commit && !has_all_data {
        let (_, last) = report.node.as_ref()?.logs.first()?.recency()?;
        return Some(as_advised(report, &Advice::usual(Remedy::Start(last), path.into())));
    }
    let mut fix = Fix::new("start", Means::None, Cost::NOTHING);
    if serious(report).any(is_torn) {
        fix.loss.loses = Loss::TornWrite;
        fix.conditions.extend((voters != Voters::Sole).then(|| procedures::TORN_END.to_owned()));
        fix.conditions
            .extend(repaired.filter(has_more).map(|_| procedures::BASE_HAS_MORE.to_owned()));
    }
    Some(fix)
}

fn is_torn(finding: &Finding) -> bool {
    matches!(finding.code, Code::TORN_WRITE | Code::OLDER_COMMIT)
}

/// Whether nothing was found that the log's own recovery does not deal with.
fn opens_log(report: &Report) -> bool {
    let (answer, starts) = report.start.as_ref().map(|it| (it.answer, it.starts)).unzip();
    let needs_new_log = |advice: &Advice| is_repair(advice) || is_copy(advice);
    let is_harmless = |it: &Finding| match it.code {
        // A database rolls a commit back in any program.
        Code::OLDER_COMMIT | Code::STRAY_FILES | Code::TRAILING_BYTES => true,
        Code::TORN_WRITE => {
            starts == Some(Answer::Yes) || !it.advice.as_ref().is_some_and(needs_new_log)
        }
        _ => false,
    };
    report.problem.is_none()
        && report.findings.errors() == 0
        && answer != Some(Answer::No)
        && serious(report).all(is_harmless)
        && plan_of(report).into_iter().all(needs_new_log)
}

/// `verify` only notes a sector of zeros, because an application may have stored them itself. So the
/// operator must decide about the start.
pub(super) fn despite_zeroed_sector(report: &Report, path: &Path) -> Option<Fix> {
    let snapshot = report.node.as_ref()?.logs.first()?.state.snapshot_id().map(|it| it.index);
    let is_zeroed =
        |it: &&Finding| (it.code, it.severity) == (Code::DAMAGED_DATABASE, Severity::Info);
    let indexes = report.findings.iter().filter(is_zeroed).filter_map(|it| it.index);
    let index = indexes.filter(|index| Some(*index) > snapshot).max()?;
    let remedy = Procedure::sentences(CONTINUE, Loss::UnprovenEntries, procedures::ZEROED_SECTOR)
        .losing(Lost::Range(IndexRange::single(index)));
    Some(Fix::by_hand(&Advice::usual(remedy.into(), path.into())))
}
