//! Parses ranges and counts of entries, also in the forms that people guess.

use raftlog_model::{Selection, SelectionError};

/// What other programs write in place of `..`.
const OTHER_MARKS: [&str; 3] = ["..=", "-", "–"];

pub fn range(text: &str) -> Result<Selection, String> {
    let ends = OTHER_MARKS.into_iter().find_map(|mark| text.split_once(mark));
    // `-5` could mean the last five as well as the first.
    let ends = ends.filter(|(first, _)| first.trim_end().ends_with(|it: char| it.is_ascii_digit()));
    let usual = ends.map_or(text.to_owned(), |(first, last)| format!("{first}..{last}"));
    usual.parse().map_err(|SelectionError { reason, .. }| {
        format!("{reason}; write 100..200, 100-200, ..200, 100.., 42 or '~50' (the last 50)")
    })
}

/// An index or a count, for a flag whose name would also suit a time.
pub fn number(text: &str) -> Result<u64, String> {
    match text.parse() {
        Ok(Selection::Between(Some(first), Some(last))) if first == last => Ok(first),
        _ => Err(
            "expected a number; a time goes after --since or --until, and a range after --index"
                .to_owned(),
        ),
    }
}
