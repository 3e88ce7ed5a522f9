//! The result of `rewind` as text.

use std::path::Path;

use crate::rewind::{LeftOut, Rewound};
use crate::store::servers::decoders::Headline;
use crate::ui::report::stream::shown_time;
use crate::ui::report::table::detail;
use crate::ui::report::{Paint, findings, words};

/// So many of the entries that are left out are shown as text.
pub const SHOWN_MAX: usize = 20;

pub fn text(rewound: &Rewound, node: &Path, paint: Paint) -> String {
    let Rewound {
        out, skipped, last_index, state_from, state_index, earliest_index, left_out, ..
    } = rewound;
    let (verdict, to) = match out {
        Some(out) if Path::new(out) == node => (paint.good("done"), String::new()),
        Some(out) => {
            (paint.good("done"), format!(" -> {}", words::escaped_except_backslashes(out)))
        }
        None => (paint.strong("plan"), String::new()),
    };
    let what = skipped.map_or(format!("as it was after entry {last_index}"), |it| {
        format!("with entry {it} replaced by a no-op")
    });
    let mut text = format!("{verdict}  {}{to}   {what}\n", words::path(node));
    let state = state_from.as_deref().map(words::escaped_except_backslashes);
    text += &detail(
        "state",
        &state.map_or("none: the server replays the whole log".to_owned(), |it| {
            format!("up to entry {state_index}, from {it}")
        }),
    );
    let every = rewound.every_index_from.filter(|it| Some(*it) != *earliest_index);
    let every = every.map_or(String::new(), |it| format!(", and every index from {it} on"));
    text.extend(
        earliest_index.map(|index| detail("earliest", &format!("--before {index}{every}"))),
    );
    let beyond = rewound.beyond_log.as_ref();
    let beyond_count = beyond.map_or(0, |it| it.entries.count());
    let cut_off = rewound.left_out_range.filter(|_| skipped.is_none());
    let count = cut_off
        .map_or(beyond_count, |range| range.count())
        .saturating_add(rewound.emptied.len() as u64);
    text += &detail("left out", &words::count(count, "entry", "entries"));
    for LeftOut { index, appended_at, request, keys, deleted, .. } in
        left_out.iter().take(SHOWN_MAX)
    {
        let time = appended_at.map_or(String::new(), |it| shown_time(&it.to_string()) + "  ");
        let headline =
            Headline { request: request.clone(), keys: keys.clone(), deleted: deleted.clone() };
        text += &detail("", &format!("{index}  {time}{}", words::escaped(&headline.to_string())));
    }
    text.extend(
        count
            .saturating_sub(beyond_count)
            .checked_sub(SHOWN_MAX as u64 + 1)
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
    text + &findings::text(&rewound.findings, paint)
}
