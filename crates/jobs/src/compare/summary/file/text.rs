//! Finds a summary in text that has passed through a login, a terminal, an editor or `jq`.

use serde::Deserialize;
use serde_json::error::Category;

use crate::compare::summary::file::NoSummary;

/// The key that only a summary has. raftlog writes it first.
const MARK: &str = "\"raftlog_summary\"";
/// The only key with a large value. If it was moved before [`MARK`], that may lie beyond the head.
const LARGE_KEY: &str = "\"node\"";
/// One of these is near the beginning of that value, in any order of its keys.
const INNER_KEYS: [&str; 5] =
    ["\"holds_terms\"", "\"logs\"", "\"damage\"", "\"broken\"", "\"met\""];
/// How far into a file a summary must show itself. A login may print a banner.
const HEAD_BYTES: usize = 32 << 10;
/// So many braces of a banner are tried. Each try may read the whole file.
const BRACES_MAX: usize = 32;

/// Whether `head`, the beginning of a file, is that of a summary.
pub(super) fn begins(head: &[u8]) -> bool {
    let text = text_of(head.get(..HEAD_BYTES).unwrap_or(head));
    // It may be truncated before the end of the mark.
    let packed: String = text.split_whitespace().collect();
    if packed.strip_prefix('{').is_some_and(|rest| MARK.starts_with(rest)) {
        return true;
    }
    let is_reordered = head.len() >= HEAD_BYTES && INNER_KEYS.iter().any(|key| text.contains(key));
    let mut key = text.find(MARK);
    if key.is_none() && is_reordered {
        key = text.find(LARGE_KEY);
    }
    // A log may have a summary among its payloads.
    key.and_then(|at| text.get(..at))
        .is_some_and(|before| before.contains('{') && !before.contains('\0'))
}

/// PowerShell redirects into UTF-16, which its byte order mark announces.
pub(super) fn text_of(bytes: &[u8]) -> String {
    encoding_rs::UTF_8.decode(bytes).0.into_owned()
}

/// The version of the summary in `text`, and the text from its opening brace on. `file_bytes` is the size
/// of the file.
pub(super) fn locate(text: &str, file_bytes: usize) -> Result<(u64, &str), NoSummary> {
    #[derive(Deserialize)]
    struct Version {
        raftlog_summary: u64,
    }
    let from = |start: usize| {
        let json = text.get(start..).unwrap_or_default();
        let version = Version::deserialize(&mut serde_json::Deserializer::from_str(json));
        version.map(|version| (version.raftlog_summary, json))
    };
    let before = text.split(MARK).next().unwrap_or_default();
    let braces = || before.match_indices('{').map(|(at, _)| at);
    // The last brace before the mark is the right one, unless the keys were reordered.
    from(braces().next_back().unwrap_or_default()).or_else(|error| {
        let reordered = braces().take(BRACES_MAX).find_map(|at| from(at).ok());
        reordered.ok_or_else(|| match error.classify() {
            Category::Eof => NoSummary::Truncated(file_bytes),
            Category::Data => NoSummary::Damaged(
                "it is not a complete JSON object with a version field".to_owned(),
            ),
            Category::Io | Category::Syntax => NoSummary::Damaged(error.to_string()),
        })
    })
}

/// Whether `text` has more than one summary. A mark inside a string is escaped.
pub(super) fn has_several(text: &str) -> bool {
    let is_key = |at: usize| text.get(..at).is_some_and(|before| !before.ends_with('\\'));
    text.match_indices(MARK).filter(|(at, _)| is_key(*at)).count() > 1
}
