//! The verdict on a store that a backup records, and how it counts when the backup is verified.

use std::ops::ControlFlow;

use raftlog_model::event::Observer;
use raftlog_model::remedy::Wording;
use raftlog_model::{Code, Finding, Findings, Severity};
use raftlog_store::servers::recorded_without_secrets;
use raftlog_store::{Input, Level, StoreError};
use raftlog_vfs::Fs;

use crate::backup::{Checked, Packed, Verdict, VerdictFinding};
use crate::node::{NodeState, damage_outside_entries};

/// Verifies a store for the manifest. `Break` if the observer has cancelled.
pub(crate) fn verdict_on(
    source: Input<'_>,
    wording: Wording,
    observer: &mut dyn Observer,
) -> ControlFlow<(), Verdict> {
    verdict_at(Level::Full, source, wording, observer)
}

pub(super) fn verdict_at(
    level: Level,
    source: Input<'_>,
    wording: Wording,
    observer: &mut dyn Observer,
) -> ControlFlow<(), Verdict> {
    let read = NodeState::read(source, level, None, None, observer);
    verdict_of(level, read.map(|node| node.findings()), wording)
}

/// The verdict on all of a store but its entries.
pub(super) fn verdict_without_entries(
    source: Input<'_>,
    wording: Wording,
    observer: &mut dyn Observer,
) -> ControlFlow<(), Verdict> {
    verdict_of(Level::Quick, damage_outside_entries(source, observer), wording)
}

fn verdict_of(
    level: Level,
    checked: Result<Findings, StoreError>,
    wording: Wording,
) -> ControlFlow<(), Verdict> {
    ControlFlow::Continue(match checked {
        Ok(findings) => Verdict::of(level, &findings.worded(wording)),
        Err(StoreError::Stopped) => return ControlFlow::Break(()),
        Err(error) => Verdict::not_judged(&error.to_string()),
    })
}

impl Verdict {
    /// Records Raft state that the backup leaves out. A store's own R107 names an entry, or a place without a
    /// length, so the length tells them apart.
    pub(super) fn of_lack(fs: &dyn Fs, mut lack: Finding) -> Verdict {
        if let Some(place) = &mut lack.place {
            place.len_bytes = fs.metadata(&place.file).map_or(0, |it| it.size_bytes).max(1);
        }
        Verdict::of(Level::Full, &[lack].into_iter().collect())
    }

    /// The error that says which Raft state of its node the backup has left out.
    #[doc(hidden)]
    pub fn lack(&self) -> Option<Finding> {
        let is_lack = |it: &Finding| {
            let has_length = it.place.as_ref().is_some_and(|place| place.len_bytes > 0);
            it.code == Code::GAP_AFTER_SNAPSHOT && it.index.is_none() && has_length
        };
        self.findings.iter().map(VerdictFinding::read).find(is_lack)
    }

    /// The warning that the backup has nothing to take the place of the purged entries.
    pub(super) fn uncovered(&self) -> Option<Finding> {
        let is_uncovered = |it: &Finding| {
            it.code == Code::GAP_AFTER_SNAPSHOT
                && it.severity == Severity::Warning
                && it.index.is_none()
                && it.place.is_none()
        };
        self.findings.iter().map(VerdictFinding::read).find(is_uncovered)
    }

    /// Whether [`Verdict::lack`] is the only error, so that a check of the packed files finds none.
    #[doc(hidden)]
    pub fn has_only_lack(&self) -> bool {
        self.errors == 1 && self.not_judged.is_none() && self.lack().is_some()
    }
}

impl Packed {
    /// The findings about the archive, and the errors of its store. Those count as warnings, because
    /// the archive was made. The note that the store holds no secrets is included.
    #[doc(hidden)]
    pub fn all_findings(&self) -> Findings {
        let recorded = self.verdict.findings.iter().map(VerdictFinding::read);
        let is_told = |error: &Finding| {
            self.findings.iter().any(|it| it.code == error.code && it.severity != Severity::Info)
        };
        let errors = recorded.filter(|it| it.is_error() && !is_told(it));
        let mut findings = self.findings.clone();
        findings.extend(errors.map(|it| it.as_severity(Severity::Warning)));
        let recorded = self.verdict.findings.iter().map(VerdictFinding::read);
        findings.extend(recorded.filter_map(|it| recorded_without_secrets(&it)));
        findings
    }
}

impl Checked {
    /// The findings about the archive, and those that it records about its store. An intact archive
    /// of a damaged store is no sound backup.
    pub fn all_findings(&self) -> Findings {
        let mut findings = self.findings.clone();
        let Some(manifest) = &self.manifest else { return findings };
        let recorded = manifest.verdict.findings.iter().map(VerdictFinding::read);
        findings.extend(recorded.map(|it| recorded_without_secrets(&it).unwrap_or(it)));
        if manifest.verdict.sound.is_none() && !manifest.is_files_only() {
            let reason = manifest.verdict.not_judged.as_deref();
            let reason = reason.unwrap_or("the manifest records no reason");
            let found = format!(
                "the files are unchanged since they were packed, but raftlog could not check the \
                 store when it made the backup: {reason}"
            );
            findings.push(Finding::note(Code::REFUSED_DATA, found).as_severity(Severity::Warning));
        }
        findings
    }
}
