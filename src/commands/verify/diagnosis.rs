//! The first lines of `verify` for one path: the verdict, its cause, and the limits that could change
//! the operator's decision.

use std::path::Path;

use raftlog_jobs::assess::Assessment;
use raftlog_jobs::inspect::UtcTime;
use raftlog_jobs::operations::verify as job;
use raftlog_jobs::verify::{Answer, Report, Start};
use raftlog_jobs::words;
use raftlog_model::{Code, Findings, Severity};
use raftlog_store::Format;

use crate::commands::inspect::stream::short_time;
use crate::commands::verify::start::BackupNote;
use crate::commands::verify::verdict::{StoreVerdict, recorded_verdict_text};
use crate::terminal::causes;
use crate::terminal::start::{STATE_UNCHECKED, is_informative, outlook};
use crate::terminal::status::Status;
use crate::terminal::style::Paint;

/// All that is known about one path.
#[derive(Clone, Copy)]
pub struct Diagnosis<'d> {
    /// As the operator named it.
    pub path: &'d Path,
    pub verdict: &'d StoreVerdict,
    pub assessment: &'d Assessment,
    pub findings: &'d Findings,
    pub start: Option<&'d Start>,
    pub backup: Option<&'d BackupNote>,
    /// Whether the path is a compressed file or an archive around what was checked.
    pub is_wrapped: bool,
}

/// The limit of a verdict on logs that begin later than any of their records says.
fn unchecked_compaction(report: &Report) -> Option<String> {
    let entries = match report.unexplained_starts[..] {
        [] => return None,
        [first] if report.groups.len() == 1 => {
            format!("entries before {}", words::grouped(first.0))
        }
        ref starts => {
            format!("earlier entries of {}", words::count(starts.len() as u64, "group", "groups"))
        }
    };
    Some(format!("{entries} may be compacted or lost"))
}

impl<'d> Diagnosis<'d> {
    pub fn status(self) -> Status {
        // The findings of an archive that cannot be read are part of its error.
        Status::from(self.assessment.status).max(Status::of(self.findings))
    }

    pub fn headline(self, paint: Paint) -> String {
        let meaning = outlook(self.assessment).unwrap_or_else(|| self.meaning_without_server());
        let facts = self.facts(paint).join("; ");
        let facts = if facts.is_empty() { facts } else { format!(" ({facts})") };
        let path = paint.strong(words::path(self.path));
        self.status().line(format!("{path}: {meaning}{facts}"), paint)
    }

    /// What the findings mean for a path without a server.
    fn meaning_without_server(self) -> String {
        let verdict = self.verdict;
        let is_unchecked =
            verdict.recorded.as_ref().is_some_and(|recorded| recorded.sound.is_none());
        let is_archive = verdict.format.as_deref() == Some("archive");
        let what = if verdict.has_entries() { "log" } else { "snapshot or store" };
        let mut faults = self.findings.iter().filter(|finding| finding.severity > Severity::Info);
        let is_about_state =
            !is_archive && faults.all(|finding| finding.code == Code::STATE_MISMATCH);
        match Status::of(self.findings) {
            _ if self.findings.with_code(Code::UNFINISHED_CHANGE) > 0 => {
                "an interrupted change must be finished or reverted".to_owned()
            }
            Status::Damaged | Status::Unusable if verdict.recorded.is_some() => {
                "do not rely on this backup".to_owned()
            }
            Status::Damaged | Status::Unusable if is_archive => {
                "do not restore this file as it is".to_owned()
            }
            Status::Damaged | Status::Unusable if verdict.error.is_some() => {
                "the log cannot be read".to_owned()
            }
            Status::Damaged | Status::Warning if is_about_state && verdict.has_entries() => {
                "the state machine is unusable, or does not fit the log".to_owned()
            }
            Status::Unusable => format!("no server can use the {what} as it is"),
            Status::Damaged => format!("the {what} is damaged or inconsistent"),
            _ if is_unchecked => {
                "the archive is complete, but its store was not checked".to_owned()
            }
            Status::Warning if is_archive => {
                "the file is readable, but needs attention before a restore".to_owned()
            }
            Status::Warning => format!("the {what} is readable, but needs attention"),
            _ if let Some(backup) = self.backup => backup.verdict(),
            _ if self.is_wrapped && verdict.foreign.is_some() && !verdict.has_entries() => {
                "no damage found, but unpack the snapshot before you restore it".to_owned()
            }
            _ => "no damage found".to_owned(),
        }
    }

    /// The facts in brackets after a good verdict: how much was checked, and the limits of the check.
    fn facts(self, paint: Paint) -> Vec<String> {
        let mut facts = Vec::new();
        if self.status() > Status::Unknown {
            return facts;
        }
        if let Some(extent) = self.extent() {
            facts.push(extent);
        }
        if self.verdict.level == "quick" {
            facts.push("quick check only".to_owned());
        }
        facts.extend(unchecked_compaction(&self.assessment.report));
        if self.assessment.report.is_uncovered {
            facts.push("nothing beside the log covers the earlier entries".to_owned());
        } else if self.assessment.report.is_state_unchecked {
            facts.push(STATE_UNCHECKED.to_owned());
        }
        // For a sole voter, the note about an older copy already points to `-v`.
        if paint.is_brief
            && self.end_of_sole_voter().is_none()
            && let Some(pointer) = self.pointer_to_details()
        {
            facts.push(pointer);
        }
        facts
    }

    /// Where the log ends, or how many entries it has.
    fn extent(self) -> Option<String> {
        if let Some(end) = self.end_of_sole_voter() {
            return Some(end);
        }
        match self.backup {
            Some(backup) => backup.last_entry(),
            None if self.verdict.has_entries() => Some(self.verdict.entries_in_groups()),
            None => None,
        }
    }

    /// Says what `-v` adds to the short report, if it adds anything.
    fn pointer_to_details(self) -> Option<String> {
        let has_server = self.start.is_some_and(|start| start.server.is_some());
        let lacks_checksums = self.verdict.format.as_deref() == Some(Format::BoltDb.as_str());
        if has_server || lacks_checksums || self.findings.with_code(Code::UNCHECKED) > 0 {
            return Some("-v lists what cannot be checked".to_owned());
        }
        let hidden_notes =
            self.findings.infos().saturating_sub(job::causes(self.assessment).len() as u64);
        if hidden_notes == 0 {
            return None;
        }
        Some(format!("-v shows {}", words::count(hidden_notes, "note", "notes")))
    }

    fn end_of_sole_voter(self) -> Option<String> {
        let start = self.start.filter(|start| start.server.is_some())?;
        let (last, time) = start.end_of_sole_voter.as_ref()?;
        let time = time.as_ref().and_then(UtcTime::of);
        let time = time.map_or(String::new(), |time| format!(" at {}", short_time(time)));
        Some(format!("last entry {}{time}", words::grouped(last.0)))
    }

    /// The lines below the headline, unless `-v` replaces them with every detail.
    pub fn brief_lines(self, paint: Paint) -> String {
        let shown = job::causes(self.assessment);
        let mut text: String = shown.iter().map(|cause| causes::line(cause, self.path)).collect();
        for note in self.notes() {
            text += &format!("  {}\n", words::escaped_except_backslashes(&note));
        }
        if let Some(backup) = self.backup {
            text += &backup.brief_lines();
        }
        let serious = shown.iter().filter(|cause| cause.severity > Severity::Info).count();
        text + &causes::rest(self.findings.errors() + self.findings.warnings(), serious, paint)
    }

    /// What the operator must know besides the findings.
    fn notes(self) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some(reason) = self.reason_against_start() {
            notes.push(reason);
        }
        if let Some(condition) = self.start.and_then(|start| start.condition.as_ref()) {
            notes.push(format!("this result applies {condition}"));
        }
        if let Some(recorded) = &self.verdict.recorded
            && recorded.sound == Some(false)
            && self.status() != Status::Unusable
        {
            notes.push(format!("the store: {}", recorded_verdict_text(recorded)));
        }
        if let Some(foreign) = &self.verdict.foreign
            && self.findings.is_sound()
        {
            notes.push(foreign.clone());
        }
        if let Some(note) = self.note_on_older_copy() {
            notes.push(note);
        }
        notes
    }

    /// Why the answer is not yes, unless the line of a finding already says that.
    fn reason_against_start(self) -> Option<String> {
        let start =
            self.start.filter(|start| is_informative(start) && start.answer != Answer::Yes)?;
        match &start.cause {
            Some(cause) => cause.meaning.map(str::to_owned),
            None => start.reason.as_ref().map(|reason| format!("reason: {reason}")),
        }
    }

    /// The limit of a reassuring verdict on a sole voter.
    fn note_on_older_copy(self) -> Option<String> {
        let end = self.end_of_sole_voter()?;
        let starts = self.start.is_some_and(|start| start.answer == Answer::Yes);
        let is_reassuring = self.findings.is_sound() || (starts && self.findings.errors() == 0);
        if !is_reassuring {
            return None;
        }
        // The headline of a warning does not show where the log ends.
        let detail = if self.status() == Status::Warning { &end } else { "-v: other limits" };
        Some(format!("single node: an older copy of the log cannot be detected ({detail})"))
    }
}
