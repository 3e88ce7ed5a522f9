//! What a check says about the next start of a server.

use raftlog_jobs::assess::Assessment;
use raftlog_jobs::verify::{Answer, Start};
use raftlog_jobs::words;
use raftlog_model::Remedy;

use crate::terminal::style::Paint;
use crate::terminal::table::detail;

/// The server, and its directory if that is not the path that the operator named.
pub(crate) fn server(start: &Start) -> String {
    let mut server = start.server.unwrap_or("the application").to_owned();
    server.extend(start.directory.as_ref().map(|dir| format!(" on {}", words::path(dir))));
    server
}

/// Whether the server will start, as a clause.
pub(crate) fn prediction(start: &Start) -> String {
    let server = server(start);
    match (start.answer, start.starts) {
        (Answer::Yes, _) => format!("{server} will start"),
        (Answer::No, Answer::No) => format!("{server} will not start"),
        (Answer::No, Answer::Yes) => format!("{server} will start, but with data missing"),
        (Answer::No, Answer::Unknown) => {
            format!("{server} will not start, or will start with data missing")
        }
        (Answer::Unknown, Answer::Yes) => format!("{server} will start, but {}", start.caveat),
        (Answer::Unknown, _) => {
            format!("raftlog cannot tell whether {server} will start with all its data")
        }
    }
}

pub(crate) fn text(start: &Start, paint: Paint) -> String {
    let answer = match start.answer {
        Answer::Yes => paint.good("yes"),
        Answer::No => paint.bad("NO"),
        Answer::Unknown => paint.warning("unknown"),
    };
    let values = match (start.answer, start.values_proven) {
        (Answer::Yes, true) => ", with all its data",
        (Answer::Yes, false) => ", but not every value can be verified",
        _ => "",
    };
    let condition = start.condition.as_ref().map(|it| format!("this result applies {it}"));
    let reason = start.reason.as_ref().or(condition.as_ref());
    let reason = reason.map(String::as_str).map(words::escaped_except_backslashes);
    let reason = reason.map_or(String::new(), |reason| format!(" ({reason})"));
    let mut text = detail("start", &format!("{answer}: {}{values}{reason}", prediction(start)));
    for (at, what) in start.not_checked.iter().enumerate() {
        text += &detail(if at == 0 { "unchecked" } else { "" }, what);
    }
    text
}

/// The scope of a verdict on an application's node.
pub const STATE_UNCHECKED: &str = "the application's state is not checked";

/// What the findings mean for the server. `None` if raftlog cannot say anything about it.
pub fn outlook(assessment: &Assessment) -> Option<String> {
    let findings = &assessment.report.findings;
    let start = assessment.report.start.as_ref().filter(|start| is_informative(start))?;
    let server = server(start);
    let remedy = start.advice.as_ref().map(|advice| &advice.remedy);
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
            format!("no damage found, but {}", prediction(start))
        }
        _ => prediction(start),
    })
}

/// Whether `start` says more than that the application is unknown.
pub fn is_informative(start: &Start) -> bool {
    start.server.is_some() || !start.is_only_unchecked()
}
