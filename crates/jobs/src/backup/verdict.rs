//! The verdict on a store that a backup records, and how it counts when the backup is verified.

use std::ops::ControlFlow;
use std::path::Path;

use crate::backup::{Checked, Verdict, VerdictFinding};
use crate::event::Observer;
use crate::model::remedy::Wording;
use crate::model::{Code, Fault, FaultKind, Findings, GroupId, LogIndex, Place, Severity};
use crate::store::{Level, Opened};
use crate::verify;

/// Verifies a store for the manifest: the judge to give to [`backup`](super::backup).
pub fn full_verdict(
    wording: Wording,
) -> impl FnMut(&Opened, &mut dyn Observer) -> ControlFlow<(), Verdict> {
    move |opened, observer| {
        ControlFlow::Continue(match verify::verify(opened.into(), &Default::default(), observer) {
            Ok(outcome) => Verdict::of(Level::Full, &outcome.findings.worded(wording)),
            Err(verify::Error::Cancelled) => return ControlFlow::Break(()),
            Err(error) => Verdict::not_judged(&error.to_string()),
        })
    }
}

impl Checked {
    /// The findings about the archive, and those that it records about its store. An intact archive
    /// of a damaged store is no sound backup.
    pub fn all_findings(&self) -> Findings {
        let mut findings = self.findings.clone();
        let Some(manifest) = &self.manifest else { return findings };
        findings.extend(manifest.verdict.findings.iter().filter_map(recorded_finding));
        if manifest.verdict.sound.is_none() {
            let reason = manifest.verdict.not_judged.as_deref();
            let reason = reason.unwrap_or("the manifest does not say why");
            let found = format!(
                "the files are as they were packed, but raftlog could not check the store when it \
                 made the backup: {reason}"
            );
            let fault = Fault::new(Code::R121, FaultKind::Note { found });
            findings.add(fault.as_severity(Severity::Warning));
        }
        findings
    }
}

/// A finding that `backup` recorded in the archive.
fn recorded_finding(line: &VerdictFinding) -> Option<Fault> {
    let code = Code::ALL.iter().copied().find(|code| code.as_str() == line.code)?;
    let severities = [Severity::Error, Severity::Warning, Severity::Info];
    let severity = severities.into_iter().find(|one| one.as_str() == line.severity)?;
    let found = match line.count {
        1 => format!("recorded by the backup: {}", line.message),
        count => format!("recorded by the backup, {count} times: {}", line.message),
    };
    let mut fault = Fault::new(code, FaultKind::Note { found }).as_severity(severity);
    fault.group = line.group.as_deref().map(GroupId::named);
    fault.index = line.index.map(LogIndex);
    fault.place = line.place.as_ref().map(|place| Place {
        file: Path::new(&place.file).into(),
        offset_bytes: place.offset_bytes,
        len_bytes: place.len_bytes,
    });
    Some(fault)
}
