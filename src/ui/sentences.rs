//! Breaks text between its sentences. This decides on which line a sentence is printed, and also
//! what goes into the JSON fields `message`, `detail` and `next`.

use std::path::Path;

/// The sentences of `text`, without the full stops between them. A full stop in quotes, in
/// parentheses or in the name of `path` ends none.
pub fn split<'t>(text: &'t str, path: &Path) -> Vec<&'t str> {
    const STOP: &str = ". ";
    let name = path.to_string_lossy();
    let is_in_name = |at: usize| {
        let around = text.floor_char_boundary(at.saturating_sub(1))
            ..text.ceil_char_boundary(at + STOP.len() + 1);
        text.get(around).is_some_and(|around| name.contains(around))
    };
    let is_stop = |at: usize| text.get(at..at + STOP.len()) == Some(STOP) && !is_in_name(at);
    let (mut sentences, mut start, mut closer) = (Vec::new(), 0, None);
    for (at, letter) in text.char_indices() {
        match (closer, letter) {
            (None, '"' | '`') => closer = Some(letter),
            (None, '(') => closer = Some(')'),
            (None, '.') if is_stop(at) && !begins_word(text, at) => {
                sentences.extend(text.get(start..at));
                start = at + STOP.len();
            }
            _ if closer == Some(letter) => closer = None,
            _ => {}
        }
    }
    sentences.extend(text.get(start..).filter(|rest| !rest.is_empty()));
    sentences
}

/// Whether the dot at `at` belongs to a path such as `.` or `../..`.
fn begins_word(text: &str, at: usize) -> bool {
    text.get(..at).is_some_and(|before| before.is_empty() || before.ends_with([' ', '.', '/']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_end_of_a_sentence_breaks_it() {
        let path = Path::new("1. copy/raft.db");
        assert_eq!(split("it is cut. etcd stops", path), ["it is cut", "etcd stops"]);
        for whole in ["1. copy is cut", "mv . x", "it says \"no. Bye\"", "(a. b)", "`a. b`", "é."]
        {
            assert_eq!(split(whole, path), [whole]);
        }
    }
}
