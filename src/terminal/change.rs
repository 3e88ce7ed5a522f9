//! The lines about a change to a node, and about the check afterwards.

use std::path::Path;

use raftlog_jobs::assess::Assessment;
use raftlog_jobs::failure::change::links_warning;
use raftlog_jobs::session::{Afterwards, Answer, ChangeReport};
use raftlog_jobs::words;
use raftlog_model::{Severity, Verb};

use crate::terminal::output::tell;
use crate::terminal::start::{self, STATE_UNCHECKED, outlook};
use crate::terminal::status::Status;
use crate::terminal::table::detail;
use crate::terminal::{Terminal, changed, durability, findings};

impl Terminal {
    /// The `text` of a job, followed by what the job has done to the node.
    pub fn after_change<R>(&self, mut text: String, answer: &Answer<R>) -> String {
        let Some(ChangeReport { changed, verb, node, home, afterwards, .. }) = &answer.change
        else {
            return text;
        };
        let is_conversion = *verb == Verb::Migrate;
        let place = if text.is_empty() {
            changed::Place::First
        } else if is_conversion {
            changed::Place::AfterConversion
        } else {
            changed::Place::AfterJob
        };
        text += &changed::text(changed, (node, home), place, self.out);
        text += &self.warning_of_links(&changed.behind_links);
        match afterwards {
            None => text,
            Some(Afterwards::Foreseen(foreseen)) => {
                text + &detail("verify", "the node would have these findings afterwards")
                    + &findings::text(foreseen, &self.locations, self.out)
            }
            Some(Afterwards::NoReadableLog) => {
                text + &detail("verify", "no log was checked, because raftlog can read none here")
            }
            Some(Afterwards::Unchecked(why)) => {
                let why = words::escaped_except_backslashes(why);
                text + &detail("verify", &format!("{} ({why})", self.out.warning("not done")))
            }
            Some(Afterwards::Checked(path, assessment)) => {
                let lines = self.check_lines(assessment, is_conversion, answer.grant.is_some());
                self.headline_of_errors(path, assessment) + &text + &lines
            }
        }
    }

    /// The first line of the report, if the node at `path` has errors after the change.
    fn headline_of_errors(&self, path: &Path, assessment: &Assessment) -> String {
        if assessment.report.findings.errors() == 0 {
            return String::new();
        }
        let outlook = outlook(assessment).unwrap_or_else(|| "the log has errors".to_owned());
        let meaning = format!("{}: the change was made, but {outlook}", words::path(path));
        Status::from(assessment.status).line(meaning, self.out)
    }

    fn check_lines(
        &self,
        assessment: &Assessment,
        is_conversion: bool,
        needs_grant: bool,
    ) -> String {
        let (report, paint) = (&assessment.report, self.out);
        let status = Status::from(assessment.status);
        let mut outlook = outlook(assessment).map_or(String::new(), |it| format!(": {it}"));
        if needs_grant && status == Status::Ok {
            outlook += ", if the server's user can open the new files";
        }
        if report.is_state_unchecked {
            outlook += &format!(" ({STATE_UNCHECKED})");
        }
        let mut text = detail("verify", &(status.word(paint) + &outlook));
        // The report of a conversion has named the level.
        if !is_conversion {
            text += &durability::detail_line(report.durability);
        }
        if !paint.is_brief {
            text.extend(report.start.iter().map(|start| start::text(start, paint)));
        }
        if report.findings.worst() > Some(Severity::Info) {
            text += &findings::text(&report.findings, &self.locations, paint);
        }
        text
    }

    /// Names the `paths` that a change replaces behind a link. The exit code stays, because a node with a second
    /// disk looks the same as its copy.
    pub fn warning_of_links(&self, paths: &[String]) -> String {
        if paths.is_empty() { String::new() } else { self.warning(&links_warning(paths)) }
    }

    /// The line for a `warning` that does not change the exit code. `--quiet` would hide that line, so the warning
    /// is then printed at once.
    pub fn warning(&self, warning: &str) -> String {
        if !self.messages.quiet || self.output.is_json() {
            return detail("warning", warning);
        }
        tell(&format!("warning: {warning}\n"));
        String::new()
    }
}
