//! Whether a server will start, as `verify` prints it.

use schemars::JsonSchema;
use serde::Serialize;

use crate::ui::remedy::{self, Told};
use crate::ui::report::table::detail;
use crate::ui::report::{Advised, Paint, StoreVerdict, words};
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
}

impl VerdictWithStart {
    pub(crate) fn new(verdict: StoreVerdict, start: Option<Start>, flags: &str) -> Self {
        let told =
            |start: &Start| -> Option<Told> { Some(remedy::told(start.advice.as_ref()?, flags)) };
        VerdictWithStart {
            verdict,
            start: start.map(|value| Advised { remedy: told(&value), value }),
        }
    }
}

pub(crate) fn text(start: &Start, paint: Paint) -> String {
    let server = start.server.unwrap_or("the program");
    let answer = match (start.answer, start.starts) {
        (Answer::Yes, _) => {
            format!("{}: {server} will start, with all its data", paint.good("yes"))
        }
        (Answer::No, Answer::No) => format!("{}: {server} will not start", paint.bad("NO")),
        (Answer::No, Answer::Yes) => {
            format!("{}: {server} will start, but without all its data", paint.bad("NO"))
        }
        (Answer::No, Answer::Unknown) => {
            format!("{}: {server} will either not start, or not have all its data", paint.bad("NO"))
        }
        (Answer::Unknown, Answer::Yes) => {
            format!(
                "{}: {server} will start, but may lack its last entries",
                paint.warning("unknown")
            )
        }
        (Answer::Unknown, _) => paint.warning("unknown"),
    };
    let reason = start.reason.as_deref().map(words::escaped_except_backslashes);
    let reason = reason.map_or(String::new(), |reason| format!(" ({reason})"));
    let mut text = detail("start", &(answer + &reason));
    for (at, what) in start.not_checked.iter().enumerate() {
        text += &detail(if at == 0 { "unchecked" } else { "" }, what);
    }
    text
}
