//! Whether a server will start, as `verify` prints it.

use schemars::JsonSchema;
use serde::Serialize;

use crate::backup::{GroupNote, Manifest};
use crate::model::Remedy;
use crate::ui::remedy::{self, WordedRemedy};
use crate::ui::report::table::detail;
use crate::ui::report::{Advised, Paint, StoreVerdict, words};
use crate::ui::rescue::Rebuild;
use crate::ui::step::append_remedy;
use crate::verify::{Answer, Start};

/// `result` of `verify`.
#[derive(Debug, Default, Serialize, JsonSchema)]
#[schemars(rename = "Verdicts")]
pub(crate) struct VerdictsWithStart {
    /// One for each PATH, in the order given.
    pub(crate) stores: Vec<VerdictWithStart>,
}

/// The verdict on one PATH.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct VerdictWithStart {
    #[serde(flatten)]
    verdict: StoreVerdict,
    /// Only for a data directory: whether its server will start with all its data.
    #[serde(skip_serializing_if = "Option::is_none")]
    start: Option<Advised<Start>>,
    /// Only for a backup: when it was made, and of what.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) backup: Option<BackupNote>,
}

/// What the manifest of a backup says.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct BackupNote {
    /// RFC 3339, in UTC.
    created_at: String,
    created_unix_s: u64,
    age_s: u64,
    /// The name of the file or directory that was backed up.
    source: String,
    format: String,
    server: Option<String>,
    /// The node's id; null if its files do not show it.
    node: Option<String>,
    /// That of the only group; null if there are several, or if it has no entries.
    last_index: Option<u64>,
    groups: Vec<GroupNote>,
}

impl BackupNote {
    pub(crate) fn of(manifest: &Manifest, now_unix_s: u64) -> BackupNote {
        let Manifest { created_at, created_unix_s, source, format, layout, groups, .. } = manifest;
        BackupNote {
            created_at: created_at.clone(),
            created_unix_s: *created_unix_s,
            age_s: now_unix_s.saturating_sub(*created_unix_s),
            source: source.clone(),
            format: format.clone(),
            server: layout.as_ref().map(|layout| layout.product.clone()),
            node: layout.as_ref().and_then(|layout| layout.node.clone()),
            last_index: groups
                .first()
                .filter(|_| groups.len() == 1)
                .and_then(|only| only.last_index),
            groups: groups.clone(),
        }
    }

    pub(crate) fn text(&self) -> String {
        let node = self.node.as_ref().map_or(String::new(), |node| format!(", node {node}"));
        let last = self
            .last_index
            .map_or(String::new(), |last| format!(", last index {}", words::grouped(last)));
        detail(
            "backup",
            &words::escaped(&format!("of {}{node}{last}, made {}", self.source, self.created_at)),
        )
    }
}

impl VerdictWithStart {
    pub(crate) fn new(
        verdict: StoreVerdict,
        start: Option<Start>,
        rebuild: Option<&Rebuild>,
    ) -> Self {
        let worded = |start: &Start| -> Option<WordedRemedy> {
            let mut worded = remedy::in_words(start.advice.as_ref()?);
            let is_start = matches!(
                start.advice.as_ref()?.remedy.clone().released(),
                Remedy::Start(_) | Remedy::StartOnSnapshot(..)
            );
            // A script must not take this for leave to start: a backup may have more.
            if is_start && start.answer == Answer::No {
                worded.name = "restore-or-continue";
            }
            for then in &start.then {
                append_remedy(&mut worded.steps, remedy::in_words(then).steps);
            }
            if let Some(rebuild) = rebuild {
                rebuild.improve(start.advice.as_ref()?, &mut worded);
            }
            Some(worded)
        };
        VerdictWithStart {
            verdict,
            backup: None,
            start: start.map(|value| Advised { remedy: worded(&value), value }),
        }
    }
}

/// The line that says whether the server will start.
pub(crate) fn answer_line(start: &Start, paint: Paint) -> String {
    let mut server = start.server.unwrap_or("the program").to_owned();
    server.extend(start.directory.as_ref().map(|dir| format!(" on {}", words::path(dir))));
    let answer = match (start.answer, start.starts) {
        (Answer::Yes, _) if !start.values_proven => {
            format!("{}: {server} will start, but not every value can be proven", paint.good("yes"))
        }
        (Answer::Yes, _) => {
            format!("{}: {server} will start, with all its data", paint.good("yes"))
        }
        (Answer::No, Answer::No) => format!("{}: {server} will not start", paint.bad("NO")),
        (Answer::No, Answer::Yes) => {
            let no = paint.bad("NO");
            format!("{no}, not with all its data: {server} will start, but some of it is missing")
        }
        (Answer::No, Answer::Unknown) => {
            format!("{}: {server} will either not start, or not have all its data", paint.bad("NO"))
        }
        (Answer::Unknown, Answer::Yes) => {
            format!("{}: {server} will start, but {}", paint.warning("unknown"), start.caveat)
        }
        (Answer::Unknown, _) => {
            let unknown = paint.warning("unknown");
            format!("{unknown}: raftlog cannot tell whether {server} starts with all its data")
        }
    };
    let condition = start.condition.as_ref().map(|it| format!("this holds {it}"));
    let reason = start.reason.as_ref().or(condition.as_ref());
    let reason = reason.map(String::as_str).map(words::escaped_except_backslashes);
    let reason = reason.map_or(String::new(), |reason| format!(" ({reason})"));
    detail("start", &(answer + &reason))
}

pub(crate) fn text(start: &Start, is_verbose: bool, paint: Paint) -> String {
    let mut text = answer_line(start, paint);
    if !is_verbose {
        let own = start.own_not_checked();
        return text
            + &if own.is_empty() { String::new() } else { detail("unchecked", &own.join("; ")) };
    }
    for (at, what) in start.not_checked.iter().enumerate() {
        text += &detail(if at == 0 { "unchecked" } else { "" }, what);
    }
    text
}
