//! Shows findings as text. Each has a code that names the broken rule, what is
//! wrong, where, and what to do next.

use std::collections::BTreeMap;
use std::path::Path;

use raftlog_jobs::advice::findings::{affects_decision, is_about_job};
use raftlog_jobs::advice::{self, Locations, Step};
use raftlog_jobs::words;
use raftlog_model::{Code, FaultKind, Finding, Findings, Severity};

use crate::terminal::style::Paint;
use crate::terminal::wrapping::wrap;
use crate::terminal::{causes, steps};

/// Maximum number of findings per code in text output. JSON lists up to 1,000.
const LISTED_PER_CODE: u64 = 10;

/// Indentation that aligns a finding's continuation lines with its message.
pub(super) const INDENT: usize = 14;

/// The width of the labels below a message.
const LABEL: usize = 10;

/// Maximum line width when the output is not a terminal. If the location of a finding does not fit,
/// it is printed on a separate line.
const LINE_COLUMNS: usize = 120;

/// Like [`text`], for the findings of a job about its own work. Its notes are shown without `-v`.
pub(crate) fn of_job(findings: &Findings, locations: &Locations, paint: Paint) -> String {
    if paint.is_brief {
        return causes::text(findings, Path::new(""), is_about_job, locations, paint);
    }
    text(findings, locations, paint)
}

/// The findings as text, sorted by severity (highest first), file, offset and index. After the
/// first 10 of each code, the rest are only counted.
pub(crate) fn text(findings: &Findings, locations: &Locations, paint: Paint) -> String {
    if paint.is_brief {
        return causes::text(findings, Path::new(""), affects_decision, locations, paint);
    }
    let mut faults = findings.by_place();
    faults.sort_by_key(|fault| std::cmp::Reverse(fault.severity));
    let mut listed: BTreeMap<Code, u64> = BTreeMap::new();
    let (mut text, mut steps_above) = (String::new(), Vec::new());
    for fault in &faults {
        let listed = listed.entry(fault.code).or_default();
        *listed += 1;
        if *listed <= LISTED_PER_CODE {
            let steps = advice::findings::steps(fault, locations);
            text.push_str(&facts_text(fault, paint));
            text.push_str(&match steps.len() > 1 && steps == steps_above {
                true => steps_text(&[Step::say("the same steps as above")], paint),
                false => steps_text(&steps, paint),
            });
            steps_above = steps;
        }
    }
    for code in listed.keys() {
        let hidden = findings.with_code(*code).saturating_sub(LISTED_PER_CODE);
        if hidden > 0 {
            text.push_str(&format!("{:<7} {code}  … and {} more\n", "", words::grouped(hidden)));
        }
    }
    text
}

/// Whether [`text`] shows `fault`.
pub(crate) fn is_listed(findings: &Findings, fault: &Finding) -> bool {
    findings.iter().any(|it| it.repeats(fault) && findings.with_code(it.code) <= LISTED_PER_CODE)
}

/// Like [`text`], but of the info-level findings only the first of each code is listed.
pub(crate) fn brief(findings: &Findings, locations: &Locations, paint: Paint) -> String {
    if paint.is_brief {
        return text(findings, locations, paint);
    }
    let mut text = text(&findings.clone().without_infos(), locations, paint);
    let infos = findings.iter().filter(|fault| fault.severity == Severity::Info);
    let mut infos: Vec<&Finding> = infos.collect();
    infos.dedup_by_key(|info| info.code);
    if !infos.is_empty() {
        let number = words::count(findings.infos(), "note", "notes");
        text.push_str(&format!("{number} about the source:\n"));
    }
    text.extend(infos.into_iter().map(|info| lines_of(info, locations, paint)));
    text
}

/// Like [`brief`], for a job whose notes say what it leaves out.
pub(crate) fn brief_of_job(findings: &Findings, locations: &Locations, paint: Paint) -> String {
    if paint.is_brief {
        of_job(findings, locations, paint)
    } else {
        brief(findings, locations, paint)
    }
}

/// One finding with its steps.
pub(crate) fn lines_of(finding: &Finding, locations: &Locations, paint: Paint) -> String {
    facts_text(finding, paint) + &steps_text(&advice::findings::steps(finding, locations), paint)
}

fn steps_text(steps: &[Step], paint: Paint) -> String {
    let line = |(at, step): (usize, &Step)| {
        let label = if at == 0 { "next" } else { "" };
        let step = steps::indented(&step.escaped(), INDENT + LABEL, paint);
        format!("{:INDENT$}{label:<LABEL$}{step}\n", "")
    };
    steps.iter().enumerate().map(line).collect()
}

/// Severity, code, what is wrong and where, and below it what was expected.
fn facts_text(fault: &Finding, paint: Paint) -> String {
    let (sentence, detail) = fault.message_and_detail();
    let word = format!("{:<7}", fault.severity.as_str());
    let severity = match fault.severity {
        Severity::Error => paint.bad(word),
        Severity::Warning => paint.warning(word),
        Severity::Info => word,
    };
    let message = format!("{}{}", subject(fault), words::escaped_except_backslashes(&sentence));
    let place = fault.place.as_ref().map(words::place);
    let fits_on_line = place.as_ref().is_none_or(|place| {
        INDENT + message.chars().count() + place.chars().count() + 3
            <= paint.width.unwrap_or(LINE_COLUMNS)
    });
    let width = paint.width.map(|width| width.saturating_sub(INDENT).max(20));
    let message = wrap(&message, width).join(&format!("\n{:INDENT$}", ""));
    let mut text = format!("{severity} {}  {message}", fault.code);
    let mut details = details(&fault.facts);
    details.splice(..0, detail.map(|it| ("detail", words::escaped_except_backslashes(&it))));
    match place {
        Some(place) if fits_on_line => text.push_str(&format!("   {}", paint.faint(place))),
        Some(place) => details.insert(0, ("place", place)),
        None => {}
    }
    text.push('\n');
    for (label, value) in details {
        let value = wrap(&value, width.map(|width| width.saturating_sub(LABEL).max(20)));
        let value = value.join(&format!("\n{:1$}", "", INDENT + LABEL));
        text.push_str(&format!("{:INDENT$}{label:<LABEL$}{value}\n", ""));
    }
    text
}

fn subject(fault: &Finding) -> String {
    let group = fault.group.as_ref().filter(|group| group.name().is_some());
    let parts = [
        group.map(|group| format!("group {}", words::group(group))),
        fault.index.map(|index| format!("index {index}")),
        fault.term.map(|term| format!("term {term}")),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    if parts.is_empty() { String::new() } else { format!("{}: ", parts.join(", ")) }
}

/// Facts that the message does not contain.
fn details(kind: &FaultKind) -> Vec<(&'static str, String)> {
    match kind {
        FaultKind::Checksum { expected, found, .. } => {
            vec![
                ("expected", words::escaped_except_backslashes(expected)),
                ("found", words::escaped_except_backslashes(found)),
            ]
        }
        FaultKind::Field { expected, .. }
        | FaultKind::Rule { expected, .. }
        | FaultKind::Broken { expected, .. } => {
            vec![("expected", words::escaped_except_backslashes(expected))]
        }
        FaultKind::Bounds { .. }
        | FaultKind::Short { .. }
        | FaultKind::Cycle { .. }
        | FaultKind::Count { .. }
        | FaultKind::Missing { .. }
        | FaultKind::Note { .. } => Vec::new(),
    }
}

/// Counts such as `1 error, 2 warnings`; `None` if there are no findings.
pub(crate) fn counts(findings: &Findings) -> Option<String> {
    counts_of(findings.errors(), findings.warnings(), findings.infos())
}

pub(crate) fn counts_of(errors: u64, warnings: u64, infos: u64) -> Option<String> {
    let counts =
        [(errors, "error", "errors"), (warnings, "warning", "warnings"), (infos, "note", "notes")];
    let counts = counts.into_iter().filter(|(number, ..)| *number > 0);
    let counts: Vec<_> =
        counts.map(|(number, one, many)| words::count(number, one, many)).collect();
    (!counts.is_empty()).then(|| counts.join(", "))
}

#[cfg(test)]
mod tests {
    use raftlog_model::Code;
    use std::sync::Arc;

    use super::*;
    use raftlog_model::{GroupId, LogIndex, Place};

    fn codes_to_explain(findings: &Findings) -> Vec<Code> {
        let steps = advice::findings::steps_to_explain(findings);
        steps.into_iter().filter_map(|step| step.explained_code).collect()
    }

    fn checksum() -> Finding {
        let place = Place {
            file: Arc::from(Path::new("a\u{1b}.redb")),
            offset_bytes: 8192,
            len_bytes: 4096,
        };
        Finding::new(
            Code::DAMAGED_DATABASE,
            FaultKind::Checksum {
                what: "a leaf page",
                expected: "aa".to_owned(),
                found: "bb".to_owned(),
            },
        )
        .at(place)
        .in_group(&GroupId::named("evil\u{1b}[31m"))
        .at_index(LogIndex(7))
    }

    #[test]
    fn a_finding_has_message_place_and_values_without_control_characters() {
        assert_eq!(
            lines_of(&checksum(), &Locations::default(), Paint::PLAIN),
            "error   R119  group \"evil\\x1b[31m\", index 7: checksum mismatch in a leaf page   \
             a\\x1b.redb, bytes 8192-12287\n\
             \x20             expected  aa\n\
             \x20             found     bb\n"
        );
    }

    #[test]
    fn a_long_finding_wraps_with_a_hanging_indent_and_its_location_on_a_separate_line() {
        let mut narrow = Paint::PLAIN;
        narrow.width = Some(50);
        let expected = [
            r#"error   R119  group "evil\x1b[31m", index 7:"#,
            "              checksum mismatch in a leaf page",
            r"              place     a\x1b.redb, bytes",
            "                        8192-12287",
            "              expected  aa",
            "              found     bb",
        ];
        assert_eq!(
            Vec::from_iter(lines_of(&checksum(), &Locations::default(), narrow).lines()),
            expected
        );
    }

    #[test]
    fn errors_come_first_and_unlisted_findings_are_counted() {
        let mut findings = Findings::default();
        findings.push(Finding::new(
            Code::UNSEEN_SNAPSHOT,
            FaultKind::Note { found: "begins at 7".to_owned() },
        ));
        // Only 1,000 findings of one code are kept, but all are counted.
        for _ in 0..1_200 {
            findings.push(checksum());
        }
        let text = text(&findings, &Locations::default(), Paint::PLAIN);
        assert!(text.starts_with("error   R119"), "{text}");
        assert_eq!(text.matches("error   R119").count(), 10);
        assert!(text.contains("info    R126  begins at 7\n"), "{text}");
        assert!(text.contains("R119  … and 1,190 more\n"), "{text}");
        let brief = brief(&findings, &Locations::default(), Paint::PLAIN);
        assert!(brief.contains("R119  … and 1,190 more\n"), "{brief}");
        assert!(
            brief.ends_with("1 note about the source:\ninfo    R126  begins at 7\n"),
            "{brief}"
        );
        assert_eq!(counts(&findings).as_deref(), Some("1,200 errors, 1 note"));
        assert_eq!(codes_to_explain(&findings), [Code::R119, Code::R126]);
    }

    #[test]
    fn a_code_with_several_severities_is_explained_once() {
        let mut findings = Findings::default();
        findings.push(checksum());
        findings.push(Finding { code: Code::UNDECODABLE, severity: Severity::Error, ..checksum() });
        findings.push(Finding { severity: Severity::Warning, ..checksum() });
        assert_eq!(codes_to_explain(&findings), [Code::R119, Code::R122]);
    }
}
