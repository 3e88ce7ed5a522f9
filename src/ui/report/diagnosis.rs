//! The first lines of `verify` for one path: the verdict, its cause, and the limits that could change
//! the operator's decision.

use std::path::Path;

use crate::assess::Assessment;
use crate::inspect::UtcTime;
use crate::model::{Finding, Findings, Remedy, Rule, Severity};
use crate::store::Format;
use crate::ui::report::start::{self, BackupNote};
use crate::ui::report::status::Status;
use crate::ui::report::stream::short_time;
use crate::ui::report::verdict::recorded_verdict_text;
use crate::ui::report::{Paint, StoreVerdict, causes, words};
use crate::verify::{Answer, Start};

/// The scope of a verdict on an application's node.
pub const STATE_UNCHECKED: &str = "the application's state is not checked";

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

/// What the findings mean for the server. `None` if raftlog cannot say anything about it.
pub fn outlook(assessment: &Assessment) -> Option<String> {
    let (findings, start) = (&assessment.report.findings, assessment.report.start.as_ref());
    let start = start.filter(|start| is_informative(start))?;
    let (server, remedy) = (start::server(start), start.advice.as_ref().map(|it| &it.remedy));
    let is_lossless = assessment.has_lossless_fix();
    Some(match (start.answer, start.starts) {
        (Answer::Yes, _) if let Some(Remedy::Start(last)) = remedy => {
            format!("{server} will start, but without any entries after {last}")
        }
        (Answer::Yes, _) if findings.errors() > 0 => {
            format!("{server} will start despite the damage")
        }
        (Answer::Yes, _) if !findings.is_sound() => {
            format!("{server} will start, but needs attention")
        }
        (Answer::No, Answer::No) if is_lossless => {
            format!("{server} will not start, but no data is lost")
        }
        (Answer::No, _) if is_lossless => {
            format!("{server} will not start correctly, but no data is lost")
        }
        (Answer::Unknown, _) if findings.is_sound() && start.is_only_unchecked() => {
            format!("no damage found; whether {server} will start was not checked")
        }
        (Answer::Unknown, Answer::Unknown | Answer::No) if findings.is_sound() => {
            format!("no damage found, but {}", start::prediction(start))
        }
        _ => start::prediction(start),
    })
}

/// Whether `start` says more than that the application is unknown.
fn is_informative(start: &Start) -> bool {
    start.server.is_some() || !start.is_only_unchecked()
}

impl<'d> Diagnosis<'d> {
    pub fn status(self) -> Status {
        // The findings of an archive that cannot be read are part of its error.
        Status::from(self.assessment.status).max(Status::of(self.findings))
    }

    pub fn headline(self, paint: Paint) -> String {
        let meaning = outlook(self.assessment).unwrap_or_else(|| self.condition());
        let facts = self.facts(paint).into_iter().flatten().collect::<Vec<_>>().join("; ");
        let facts = if facts.is_empty() { facts } else { format!(" ({facts})") };
        let path = paint.strong(words::path(self.path));
        self.status().line(format!("{path}: {meaning}{facts}"), paint)
    }

    /// What the findings mean for a path without a server.
    fn condition(self) -> String {
        let verdict = self.verdict;
        let is_unchecked = verdict.recorded.as_ref().is_some_and(|it| it.sound.is_none());
        let is_archive = verdict.format.as_deref() == Some("archive");
        let what = if verdict.has_entries() { "log" } else { "snapshot or store" };
        let mut faults = self.findings.iter().filter(|finding| finding.severity > Severity::Info);
        let is_about_state =
            !is_archive && faults.all(|finding| finding.code == Rule::STATE_MISMATCH);
        match Status::of(self.findings) {
            _ if self.findings.with_code(Rule::UNFINISHED_CHANGE) > 0 => {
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

    /// What stands in brackets after a good verdict.
    fn facts(self, paint: Paint) -> [Option<String>; 4] {
        let verdict = self.verdict;
        if self.status() > Status::Unknown {
            return Default::default();
        }
        let extent = match (self.end_of_sole_voter(), self.backup) {
            (Some(end), _) => Some(end),
            (None, Some(backup)) => backup.last_entry(),
            (None, None) => verdict.has_entries().then(|| verdict.entries_in_groups()),
        };
        let lacks_checksums = verdict.format.as_deref() == Some(Format::BoltDb.as_str());
        let has_limits = self.start.is_some_and(|it| it.server.is_some())
            || lacks_checksums
            || self.findings.with_code(Rule::UNCHECKED) > 0;
        let more =
            match (has_limits, self.findings.infos().saturating_sub(self.causes().len() as u64)) {
                _ if !paint.is_brief || self.end_of_sole_voter().is_some() => None,
                (true, _) => Some("-v lists what cannot be checked".to_owned()),
                (false, 0) => None,
                (false, infos) => {
                    Some(format!("-v shows {}", words::count(infos, "note", "notes")))
                }
            };
        let quick = (verdict.level == "quick").then(|| "quick check only".to_owned());
        let scope = self.assessment.report.is_state_unchecked.then(|| STATE_UNCHECKED.to_owned());
        [extent, quick, scope, more]
    }

    fn end_of_sole_voter(self) -> Option<String> {
        let (last, time) =
            self.start.filter(|it| it.server.is_some())?.end_of_sole_voter.as_ref()?;
        let time = time.as_ref().and_then(UtcTime::of);
        let time = time.map_or(String::new(), |time| format!(" at {}", short_time(time)));
        Some(format!("last entry {}{time}", words::grouped(last.0)))
    }

    /// The findings that the short report shows. The one that decides the verdict comes first.
    pub fn causes(self) -> Vec<&'d Finding> {
        let (all, worst) = (causes::by_relevance(self.findings), self.findings.worst());
        let is_planned = |it: &&Finding| {
            self.start
                .iter()
                .flat_map(|start| &start.then)
                .any(|then| it.remedy() == Some(&then.remedy))
        };
        let first = self.assessment.cause.as_ref();
        let first_error = all.iter().copied().find(|it| it.is_error());
        let others = all.iter().copied().filter(|it| match worst {
            _ if it.severity == Severity::Info => causes::affects_decision(it),
            // Other errors mostly follow from the first one, and the next check shows those that remain.
            Some(Severity::Error) if first.is_some_and(Finding::is_error) => is_planned(it),
            Some(Severity::Error) => first_error == Some(*it) || is_planned(it),
            _ => true,
        });
        causes::distinct(first.into_iter().chain(others))
    }

    /// The lines below the headline, unless `-v` replaces them with every detail.
    pub fn brief_lines(self, paint: Paint) -> String {
        let (verdict, shown) = (self.verdict, self.causes());
        let mut text: String = shown.iter().map(|it| causes::line(it, self.path)).collect();
        let unexplained =
            self.start.filter(|start| is_informative(start) && start.answer != Answer::Yes);
        let reason = unexplained.and_then(|start| match &start.cause {
            Some(cause) => cause.meaning.map(str::to_owned),
            None => start.reason.as_ref().map(|reason| format!("reason: {reason}")),
        });
        let condition = self.start.and_then(|it| it.condition.as_ref());
        let recorded = verdict.recorded.as_ref();
        let recorded =
            recorded.filter(|it| it.sound == Some(false) && self.status() != Status::Unusable);
        let starts = self.start.is_some_and(|it| it.answer == Answer::Yes);
        let is_reassuring = self.findings.is_sound() || starts && self.findings.errors() == 0;
        let older_copy = self.end_of_sole_voter().filter(|_| is_reassuring);
        let notes = [
            reason,
            condition.map(|it| format!("this result applies {it}")),
            recorded.map(|it| format!("the store: {}", recorded_verdict_text(it))),
            verdict.foreign.clone().filter(|_| self.findings.is_sound()),
            older_copy.map(|end| match self.status() {
                Status::Warning => {
                    format!("single node: an older copy of the log cannot be detected ({end})")
                }
                _ => "single node: an older copy of the log cannot be detected (-v: other limits)"
                    .to_owned(),
            }),
        ];
        for note in notes.into_iter().flatten() {
            text += &format!("  {}\n", words::escaped_except_backslashes(&note));
        }
        text.extend(self.backup.map(BackupNote::brief_lines));
        let serious = shown.iter().filter(|it| it.severity > Severity::Info).count();
        text + &causes::rest(self.findings.errors() + self.findings.warnings(), serious, paint)
    }
}
