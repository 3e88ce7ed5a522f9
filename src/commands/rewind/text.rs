//! The result of `rewind` as text.

use std::path::Path;

use raftlog_jobs::advice::Locations;
use raftlog_jobs::failure::rewind::SHOWN_MAX;
use raftlog_jobs::rewind::{LeftOut, Rewound};
use raftlog_jobs::words::{self, shown_time};
use raftlog_store::servers::decoders::Headline;

use crate::terminal::style::Paint;
use crate::terminal::table::detail;
use crate::terminal::{changed, findings};

/// Fewer are enough for a copy, because the node itself keeps them.
const BRIEF_MAX: usize = 3;

pub fn text(rewound: &Rewound, node: &Path, locations: &Locations, paint: Paint) -> String {
    let Rewound { out, skipped, last_index, left_out, .. } = rewound;
    let (verdict, to) = match out {
        Some(out) if Path::new(out) == node => (paint.good("done"), String::new()),
        Some(out) => {
            (paint.good("done"), format!(" -> {}", words::escaped_except_backslashes(out)))
        }
        None => (paint.strong("plan"), String::new()),
    };
    let first = left_out.iter().find(|it| Some(it.index) == skipped.or(last_index.next()));
    let request = first.map_or(String::new(), |it| format!(" ({})", request_of(it)));
    let what = match (skipped, rewound.left_out_range) {
        (Some(index), _) => format!("entry {index}{request} is replaced by a no-op"),
        (None, Some(_)) => {
            format!("the node as it was before entry {}{request}", last_index.0.saturating_add(1))
        }
        (None, None) => format!("rebuilt with the entries up to {last_index}"),
    };
    format!("{verdict}  {}{to}: {what}\n{}", words::path(node), details(rewound, locations, paint))
}

/// The report on a result that was not installed.
pub fn refused_text(rewound: &Rewound, locations: &Locations, paint: Paint) -> String {
    changed::REFUSED_HEADING.to_owned() + &details(rewound, locations, paint)
}

fn details(rewound: &Rewound, locations: &Locations, paint: Paint) -> String {
    let Rewound { out, skipped, left_out, .. } = rewound;
    let mut text = String::new();
    // A plan is how the operator finds out which rewind points are possible.
    if !paint.is_brief || out.is_none() {
        text += &sources_text(rewound);
    }
    let shown_max = if paint.is_brief && out.is_some() && !rewound.replaces_node {
        BRIEF_MAX
    } else {
        SHOWN_MAX
    };
    let beyond = rewound.beyond_log.as_ref();
    let beyond_count = beyond.map_or(0, |it| it.entries.count());
    let cut_off = rewound.left_out_range.filter(|_| skipped.is_none());
    let count = cut_off
        .map_or(beyond_count, |range| range.count())
        .saturating_add(rewound.emptied.len() as u64);
    if count > 0 || !paint.is_brief {
        text += &detail("left out", &words::count(count, "entry", "entries"));
    }
    for entry in left_out.iter().take(shown_max) {
        let time = entry.appended_at.map_or(String::new(), |it| shown_time(&it.to_string()) + "  ");
        text += &detail("", &format!("{}  {time}{}", entry.index, request_of(entry)));
    }
    text.extend(
        count
            .saturating_sub(beyond_count)
            .checked_sub(shown_max as u64 + 1)
            .map(|more| detail("", &format!("and {} more", more + 1))),
    );
    text.extend(beyond.map(|it| {
        let source = words::escaped_except_backslashes(&it.source);
        detail("", &format!("{}: not in this log, but recorded in {source}", it.entries.words()))
    }));
    for warning in &rewound.warnings {
        text += &paint.folded(&format!(
            "{} {}\n",
            paint.warning("warning:"),
            words::escaped(&warning.message)
        ));
    }
    text + &findings::of_job(&rewound.findings, locations, paint)
}

fn request_of(LeftOut { request, keys, deleted, .. }: &LeftOut) -> String {
    let headline =
        Headline { request: request.clone(), keys: keys.clone(), deleted: deleted.clone() };
    words::escaped(&headline.to_string())
}

/// Where the state comes from, and how far back these sources allow a rewind.
fn sources_text(rewound: &Rewound) -> String {
    let Rewound { state_from, state_index, earliest_index, every_index_from, .. } = rewound;
    let state = match state_from.as_deref().map(words::escaped_except_backslashes) {
        Some(source) => format!("up to entry {state_index}, from {source}"),
        None => "none: the server replays the whole log".to_owned(),
    };
    let every = every_index_from.filter(|it| Some(*it) != *earliest_index);
    let every = every.map_or(String::new(), |it| format!(", and every index from {it} on"));
    let earliest =
        earliest_index.map(|index| detail("earliest", &format!("--before {index}{every}")));
    detail("state", &state) + &earliest.unwrap_or_default()
}
