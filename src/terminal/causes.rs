//! The short form of findings: each cause once, without offsets. One fault often breaks several rules,
//! and `-v` shows them all.

use std::path::Path;

use raftlog_jobs::advice::findings::distinct_causes;
use raftlog_jobs::advice::{self, Locations, Step};
use raftlog_jobs::assess::by_relevance;
use raftlog_jobs::words;
use raftlog_model::{Code, FaultKind, Finding, Findings, Severity};

use crate::terminal::steps;
use crate::terminal::style::Paint;

/// The indentation of the steps below a cause. [`Paint::folded`] leaves such lines alone.
pub(crate) const STEP_INDENT: usize = 8;

/// The messages of these rules contain the indexes that they are about.
const HAVE_OWN_INDEXES: [Code; 6] = [
    Code::HOLE,
    Code::GAP_AFTER_SNAPSHOT,
    Code::STATE_MISMATCH,
    Code::MISSING_TERM,
    Code::LOST_COMMIT,
    Code::UNCHECKED,
];

/// What is wrong and where, with the code. A file is named by its path below `subject`, if it is there.
pub fn sentence(finding: &Finding, subject: &Path) -> String {
    let (message, detail) = finding.message_and_detail();
    // Some messages about a stray file begin with its path.
    let is_named = |file: &Path| {
        let rest = message.strip_prefix(&*file.to_string_lossy());
        finding.code == Code::STRAY_FILES && rest.is_some_and(|rest| rest.starts_with([':', ' ']))
    };
    let file = finding.file().filter(|file| !is_named(file));
    let file = file.map(|file| file.strip_prefix(subject).unwrap_or(file));
    let group = finding.group.as_ref().filter(|group| group.name().is_some());
    let place = [
        file.filter(|file| !file.as_os_str().is_empty()).map(words::path),
        group.map(|group| format!("group {}", words::group(group))),
        finding
            .index
            .filter(|_| !HAVE_OWN_INDEXES.contains(&finding.code))
            .map(|index| format!("index {index}")),
    ];
    let place = place.into_iter().flatten().collect::<Vec<_>>().join(", ");
    // Many messages begin with the name of their file, which need not be said twice.
    let name = file.and_then(Path::file_name).map(|name| name.to_string_lossy());
    let rest = name
        .filter(|name| place.ends_with(&**name))
        .and_then(|name| Some(message.strip_prefix(&*name)?.strip_prefix(' ')?.to_owned()));
    let (place, message) = match rest {
        Some(rest) => (place + " ", rest),
        None if place.is_empty() => (place, message),
        None => (place + ": ", message),
    };
    // A field's value alone does not show what is wrong with it.
    let expected = match &finding.facts {
        FaultKind::Field { expected, .. } => format!("; expected {expected}"),
        _ => String::new(),
    };
    let detail = detail.map_or(String::new(), |detail| format!(". {detail}"));
    let facts = format!("{message}{expected} ({}){detail}", finding.code);
    place + &words::escaped_except_backslashes(&facts)
}

/// The line below a verdict.
pub fn line(finding: &Finding, subject: &Path) -> String {
    format!("  {}\n", sentence(finding, subject))
}

/// The line that counts what is left out, if `shown` is less than `total`.
pub fn rest(total: u64, shown: usize, paint: Paint) -> String {
    match total.saturating_sub(shown as u64) {
        0 => String::new(),
        more => {
            let more = words::count(more, "more finding", "more findings");
            format!("  {}\n", paint.faint(format!("(-v shows {more})")))
        }
    }
}

/// The findings in a report, each with its own steps. `shows_note` chooses among the mere notes.
pub fn text(
    found: &Findings,
    subject: &Path,
    shows_note: fn(&Finding) -> bool,
    locations: &Locations,
    paint: Paint,
) -> String {
    let is_relevant = |finding: &&Finding| {
        finding.severity > Severity::Info || found.errors() == 0 && shows_note(finding)
    };
    let causes = distinct_causes(by_relevance(found).into_iter().filter(is_relevant));
    let (mut text, mut said) = (String::new(), Vec::<Step>::new());
    for cause in &causes {
        let label = match cause.severity {
            Severity::Error => paint.bad("cause:"),
            Severity::Warning => paint.warning("warning:"),
            Severity::Info => "note:".to_owned(),
        };
        text += &paint.folded(&format!("{label} {}\n", sentence(cause, subject)));
        let steps: Vec<Step> =
            advice::findings::steps(cause, locations).iter().map(Step::escaped).collect();
        if steps != said {
            text += &steps::block(&" ".repeat(STEP_INDENT - 1), &steps, paint);
            said = steps;
        }
    }
    if causes.is_empty() { text } else { text + &rest(found.total(), causes.len(), paint) }
}
