//! Reads the paths of a node's files, which a conversion records in the note of each group.
//!
//! The note is compact JSON, and the engine needs only a few strings from one of its objects. That is not
//! worth a JSON parser in every application.

use std::path::{Path, PathBuf};
use std::str::Chars;

use crate::paths::{follow, relative};
use raftlog_vfs::parent_of;

/// The text of a note, from the record of the node on.
pub(crate) struct NodeRecord<'n>(&'n str);

impl<'n> NodeRecord<'n> {
    /// `None` unless a conversion or an adapter has written `note`.
    pub(crate) fn in_note(note: &'n [u8]) -> Option<NodeRecord<'n>> {
        let (_, record) = str::from_utf8(note).ok()?.split_once(r#""node":{"fastlog""#)?;
        Some(NodeRecord(record))
    }

    /// Where the FastLog was when the record was written.
    pub(crate) fn fastlog(&self) -> Option<PathBuf> {
        let mut rest = self.0.strip_prefix(":\"")?.chars();
        rest_of_string(&mut rest).map(PathBuf::from)
    }

    /// The path in `field`.
    pub(crate) fn path(&self, field: &str) -> Option<PathBuf> {
        let (_, rest) = self.0.split_once(&format!("\"{field}\":\""))?;
        rest_of_string(&mut rest.chars()).map(PathBuf::from)
    }

    /// The list of strings in `field`; empty if there is none.
    pub(crate) fn names(&self, field: &str) -> Vec<String> {
        let Some((_, rest)) = self.0.split_once(&format!("\"{field}\":[")) else {
            return Vec::new();
        };
        let mut rest = rest.chars();
        let mut names = Vec::new();
        while rest.next() == Some('"') {
            names.extend(rest_of_string(&mut rest));
            if rest.next() != Some(',') {
                break;
            }
        }
        names
    }
}

/// Where the file `recorded` is, if it has moved along with a FastLog that went from `then` to `now`.
pub(crate) fn moved_along(recorded: &Path, then: &Path, now: &Path) -> PathBuf {
    follow(parent_of(now), &relative(parent_of(then), recorded))
}

/// Takes a JSON string whose opening quote is already taken.
fn rest_of_string(chars: &mut Chars<'_>) -> Option<String> {
    const HEX_DIGITS: usize = 4;
    let mut text = String::new();
    loop {
        let next = match chars.next()? {
            '"' => return Some(text),
            '\\' => match chars.next()? {
                'b' => '\u{8}',
                'f' => '\u{c}',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'u' => {
                    let digits = String::from_iter(chars.take(HEX_DIGITS));
                    char::from_u32(u32::from_str_radix(&digits, 16).ok()?)?
                }
                escaped => escaped,
            },
            plain => plain,
        };
        text.push(next);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_unescaped_and_only_the_record_is_searched() {
        let note =
            br#"{"keys":{"state":"no"},"node":{"fastlog":"/a \"b\"","state":"/c\\\n\u0001"}}"#;
        let record = NodeRecord::in_note(note).expect("a record");
        assert_eq!(record.fastlog(), Some("/a \"b\"".into()));
        assert_eq!(record.path("state"), Some("/c\\\n\u{1}".into()));
        assert_eq!(record.path("old_log"), None);
    }
}
