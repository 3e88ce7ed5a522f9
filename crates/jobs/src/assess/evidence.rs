//! Reports what the bases show about a node whose own files look intact.

use std::path::Path;

use raftlog_model::remedy::Advice;
use raftlog_model::{Code, Finding, LogIndex, Severity};
use raftlog_store::journal::{Recorded, Status};

use crate::assess::candidates::Assessor;
use crate::assess::rebuild::BaseKind;
use crate::assess::{Fix, Kind, Voters, procedures};
use crate::repair::{BaseUse, UnusedKind};
use crate::verify::{Answer, Report};

impl Assessor<'_> {
    pub fn add_evidence_of_bases(
        &self,
        report: &mut Report,
        voters: Voters,
        options: &mut Vec<Fix>,
    ) {
        let Some(Ok(repaired)) = self.trial.as_ref().map(|trial| &trial.repaired) else { return };
        let bases = &repaired.account.bases;
        if let Some(fix) = options.first().filter(|fix| fix.kind != Kind::Start && !fix.is_tidying)
        {
            if fix.uses_bases && report.findings.is_sound() {
                let found = "the bases show that entries of this log are damaged or missing";
                add_warning(report, Code::CONFLICTING_ENTRIES, found.to_owned());
            }
            return;
        }
        for base in bases.iter().filter(|_| repaired.account.is_contradicted()) {
            if let Some(unused) =
                base.unused.as_ref().filter(|unused| unused.kind == UnusedKind::OtherHistory)
            {
                let found = format!("{} contradicts the node: {}", base.path, unused.reason);
                add_warning(report, Code::CONFLICTING_ENTRIES, found);
                if let Some(start) = options.first_mut() {
                    start.warnings = vec![procedures::CONTRADICTED.to_owned()];
                }
            }
        }
        let voters = if voters == Voters::Unknown { repaired.voters } else { voters };
        if let Some(restore) = self.restoring_later_copy(report, voters, bases) {
            options.insert(0, restore);
        }
    }

    /// Nobody but a sole voter itself writes its entries, so a longer copy proves a loss.
    fn restoring_later_copy(
        &self,
        report: &mut Report,
        voters: Voters,
        bases: &[BaseUse],
    ) -> Option<Fix> {
        let own_id = report.description().and_then(|found| found.ownership.as_ref()?.node.clone());
        let ahead = bases.iter().filter_map(|base| {
            let later = base.later.as_ref()?;
            // Another member's entries show that this node is no longer the sole voter.
            if own_id.is_some() && later.member.is_some() && later.member != own_id {
                return None;
            }
            let kind = base.unused.as_ref().map(|unused| unused.kind);
            let is_related =
                kind < Some(UnusedKind::Unproven) || (own_id.is_some() && later.member == own_id);
            (kind < Some(UnusedKind::OtherHistory)).then_some((is_related, later, &base.path))
        });
        let (is_related, later, path) = ahead.max_by_key(|(is_related, later, _)| {
            (*is_related, later.entries.last(), later.is_backup)
        })?;
        // One of several voters may simply lag.
        if voters == Voters::Several || (voters != Voters::Sole && !later.is_backup) {
            return None;
        }
        let found = format!("{path} has {}, which the node lacks", later.entries.words());
        if let Some(change) = self.change_that_gave_up(later.entries.first()) {
            let Recorded { number, journal, .. } = change;
            let found = format!(
                "{found}: change {number} ({}) gave up the entries from there on",
                journal.command
            );
            report
                .findings
                .extend([Finding::note(Code::LOST_COMMIT, found).as_severity(Severity::Info)]);
            return None;
        }
        if voters != Voters::Sole || !is_related {
            let found =
                format!("{found}: if that is a copy of this node, the node has lost writes");
            add_warning(report, Code::LOST_COMMIT, found);
            let remedy = procedures::if_older_copy(path);
            return Some(Fix::by_hand(&Advice::usual(remedy, self.path.into())));
        }
        let found = format!("{found}, so the log of this sole voter is an older copy");
        if let Some(start) = &mut report.start {
            start.answer = Answer::No;
        }
        report.findings.extend([Finding::note(Code::LOST_COMMIT, found)]);
        let kind = if later.is_backup { BaseKind::Backup } else { BaseKind::Files };
        Some(self.restoring(Path::new(path), later.entries.last(), kind, is_related))
    }

    /// The change with which the operator has accepted that the log ends before the entry `first`.
    fn change_that_gave_up(&self, first: LogIndex) -> Option<Recorded> {
        let node = self.node()?;
        let ends_before = |change: &&Recorded| {
            let journal = &change.journal;
            let mut ends = journal.ends.iter().flatten();
            change.status == Status::Applied
                && journal.loses_entries
                && node.undoing(change).is_none()
                && (journal.ends.is_none()
                    || ends.any(|end| first.previous() == Some(LogIndex(end.index))))
        };
        node.changes().iter().rfind(ends_before).cloned()
    }
}

fn add_warning(report: &mut Report, rule: Code, found: String) {
    report.findings.extend([Finding::note(rule, found).as_severity(Severity::Warning)]);
}
