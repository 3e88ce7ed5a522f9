//! Shows what a repair has taken from each `--base`, or why it has taken nothing.

use raftlog_jobs::repair::{BaseUse, TakenEntries};
use raftlog_jobs::words;
use raftlog_model::GroupId;

use crate::terminal::table::detail;

const RANGES_SHOWN: usize = 5;

pub(crate) fn text(base: &BaseUse) -> String {
    if let Some(unused) = &base.unused {
        return unused_line(&base.path, &unused.reason);
    }
    let path = words::escaped_except_backslashes(&base.path);
    let entries = |count| words::count(count, "entry", "entries");
    let mut text = String::new();
    if base.entries > 0 {
        let mut ranges = Vec::from_iter(base.taken.iter().take(RANGES_SHOWN).map(range));
        if base.taken.len() > RANGES_SHOWN {
            ranges.push("and more, which --json lists".to_owned());
        }
        text += &detail(
            "taken",
            &format!("{} from {path}: {}", entries(base.entries), ranges.join(", ")),
        );
    } else if base.restored_bytes > 0 {
        let bytes = words::count(base.restored_bytes, "byte", "bytes");
        text += &detail("taken", &format!("{bytes} from {path}, outside the current entries"));
    }
    if base.confirmed > 0 {
        text += &detail("confirmed", &format!("{} by {path}", entries(base.confirmed)));
    }
    if text.is_empty() {
        text = detail("confirmed", &format!("the node's own entries agree with {path}"));
    }
    text
}

pub(crate) fn unused_line(path: &str, reason: &str) -> String {
    detail("not used", &words::escaped_except_backslashes(&format!("--base {path}: {reason}")))
}

fn range(taken: &TakenEntries) -> String {
    let span = words::index_span(Some(taken.first), Some(taken.last));
    match &taken.group {
        Some(name) => format!("{span} of group {}", words::group(&GroupId::named(name))),
        None => span,
    }
}
