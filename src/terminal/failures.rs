//! Shows a failure as text.

use raftlog_jobs::advice::findings::explain_command;
use raftlog_jobs::advice::{Locations, Step};
use raftlog_jobs::failure::{Fact, Failure};
use raftlog_jobs::words;

use crate::commands::explain::topics::risk_of;
use crate::line::printing::printed;
use crate::terminal::style::Paint;
use crate::terminal::{findings, steps};

pub fn text(failure: &Failure, locations: &Locations, paint: Paint) -> String {
    message_text(failure, locations, paint) + &hints_text(failure, paint)
}

/// What has failed, and why.
pub fn message_text(failure: &Failure, locations: &Locations, paint: Paint) -> String {
    let escaped = words::escaped_except_backslashes;
    let mut text = format!("{} {}\n", paint.bad("error:"), escaped(&failure.message));
    let line =
        |label: &str, value: &str| format!("  {:<9} {}\n", format!("{label}:"), escaped(value));
    if let Some(place) = failure.place.as_ref().filter(|_| !paint.is_brief) {
        let bytes = words::count(place.len_bytes, "byte", "bytes");
        text += &line("place", &format!("offset {}, {bytes}", words::grouped(place.offset_bytes)));
    }
    // The facts of a finding are checksums and the like, which do not change the next step.
    if !paint.is_brief || failure.finding.is_none() {
        text.extend(failure.facts.iter().map(|fact| match fact {
            Fact::Stated(label, value) => line(label, value),
            Fact::Meaning(code) => line("meaning", risk_of(*code)),
        }));
    }
    for seen in &failure.seen {
        text += &format!("  {}\n", escaped(seen));
    }
    let mut text = paint.folded(&text) + &findings::text(&failure.findings, locations, paint);
    for cause in &failure.causes {
        text += &paint.folded(&format!("cause: {}\n", escaped(cause)));
    }
    text
}

/// What to do about it.
pub fn hints_text(failure: &Failure, paint: Paint) -> String {
    let line = |hint: &Step| steps::lines(&hint.escaped(), &paint.strong("hint:"), paint);
    let mut text: String = steps::shown(&failure.steps(), true, paint).iter().map(line).collect();
    if let Some(topic) = &failure.docs {
        text += &format!("docs: {}\n", printed(&explain_command(topic).into()));
    }
    text
}
