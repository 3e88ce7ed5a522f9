//! Keys as text and JSON, and the report of what is uncertain about them.

use data_encoding::BASE64;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::keys::{Cause, Content, Doubt, KeySources, Record, State};
use raftlog_jobs::words;
use raftlog_model::LogIndex;
use schemars::JsonSchema;
use serde::Serialize;

/// So many keys are named on standard error, unless the operator asks for details.
pub const NAMED_MAX: usize = 20;

/// Appends a key for a terminal. [`unescaped`] gives the bytes back.
pub fn push_escaped(out: &mut Vec<u8>, key: &[u8]) {
    // Without a branch, this reads many bytes at a time.
    if key.iter().fold(true, |is_plain, it| is_plain & matches!(it, b' '..=b'~') & (*it != b'\\')) {
        return out.extend_from_slice(key);
    }
    for chunk in key.utf8_chunks() {
        out.extend_from_slice(words::escaped(chunk.valid()).as_bytes());
        out.extend(chunk.invalid().escape_ascii());
    }
}

pub fn escaped(key: &[u8]) -> String {
    let mut text = Vec::new();
    push_escaped(&mut text, key);
    String::from_utf8_lossy(&text).into_owned()
}

/// `None` if a backslash begins no escape.
pub fn unescaped(mut text: &str) -> Option<Vec<u8>> {
    let mut key = Vec::new();
    while let Some((plain, rest)) = text.split_once('\\') {
        key.extend_from_slice(plain.as_bytes());
        let (kind, rest) = rest.split_at_checked(1)?;
        text = match kind {
            "x" => {
                let (digits, rest) = rest.split_at_checked(2)?;
                key.push(u8::from_str_radix(digits, 16).ok()?);
                rest
            }
            "u" => {
                let (digits, rest) = rest.strip_prefix('{')?.split_once('}')?;
                let letter = char::from_u32(u32::from_str_radix(digits, 16).ok()?)?;
                key.extend_from_slice(letter.to_string().as_bytes());
                rest
            }
            _ => {
                key.push(*b"\\\n\r\t".get("\\nrt".find(kind)?)?);
                rest
            }
        };
    }
    key.extend_from_slice(text.as_bytes());
    Some(key)
}

/// Why a key may be missing, or may have another value.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Uncertain {
    /// The entry whose outcome is not known; null after a gap.
    pub entry: Option<LogIndex>,
    /// `uncommitted`, `damaged`, `unknown-request`, `release`, `unrecorded`, or `all` after a gap,
    /// which may have changed any key.
    pub cause: &'static str,
    /// The cause as a sentence.
    pub message: String,
}

/// A key that exists, or may exist.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct KeyLine {
    /// The key. If it is not UTF-8, it is escaped as in the text output.
    pub key: String,
    /// Its bytes; absent if `key` has them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_base64: Option<String>,
    /// The size of its value.
    pub size_bytes: u64,
    /// The revision or the index of its last change, as `change_unit` says; null if that is not known.
    pub changed: Option<u64>,
    /// The entry of its last change; null if that is not known.
    pub entry: Option<LogIndex>,
    /// The flags that a client has stored with it; absent if they are 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flags: Option<u64>,
    /// `lease` or `session` if the key is attached to a lease or locked by a session; otherwise
    /// absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held_by: Option<&'static str>,
    /// True if `held_by`, or its absence, may be wrong; otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held_by_uncertain: Option<bool>,
    /// If this item stands for a kind of record, the number of such records.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub records: Option<u64>,
    /// Why the key is uncertain; null if it is exactly as it was on the server.
    pub uncertain: Option<Uncertain>,
}

/// The number of the last change of a key, if it is known.
pub fn last_change(record: &Record) -> Option<u64> {
    let is_own_index = record.entry == Some(LogIndex(record.changed));
    // A write that changes nothing may keep an index from the uncertain past, but it always takes a revision.
    let is_known = record.slack == 0 && !(is_own_index && record.past_doubt.is_some());
    Some(record.changed).filter(|changed| is_known && *changed > 0)
}

impl KeyLine {
    pub fn of(key: &[u8], record: &Record, opened: &KeySources, state: &State<'_>) -> KeyLine {
        let (reader, text) = (opened.reader, str::from_utf8(key).ok());
        let uncertain = record.doubt.map(|doubt| {
            let cause = doubt.cause.as_str();
            match (doubt, state.doubts.last()) {
                (Doubt::GAP, Some(why)) => Uncertain { entry: None, cause, message: why.clone() },
                _ => Uncertain { entry: Some(doubt.entry), cause, message: doubt.to_string() },
            }
        });
        KeyLine {
            key: text.map_or_else(|| escaped(key), str::to_owned),
            key_base64: text.is_none().then(|| BASE64.encode(key)),
            size_bytes: record.size_bytes,
            changed: last_change(record),
            entry: record.entry.filter(|_| record.past_doubt.is_none()),
            flags: Some(record.flags).filter(|flags| *flags != 0),
            held_by: reader.restore.filter(|_| !record.holder.is_empty()).map(|it| it.holder),
            held_by_uncertain: reader
                .restore
                .and_then(|it| (it.holder_doubt)(record))
                .map(|_| true),
            records: matches!(reader.content, Content::Kinds(_)).then_some(record.count),
            uncertain,
        }
    }
}

/// The point in the log at which the keys were read.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct AsOf {
    /// The server.
    pub server: &'static str,
    /// The last entry that was applied to the keys. With `--revision`, the last entry in the store.
    pub index: LogIndex,
    /// The server's revision at that entry; null if the server has no revisions, or the revision is
    /// not known.
    pub revision: Option<u64>,
    /// What the field `changed` of a key counts: `revision` or `index`.
    pub change_unit: Option<&'static str>,
    /// The gaps because of which keys may be missing from the result, or are uncertain.
    pub doubts: Vec<String>,
    /// What is left out, or was not checked.
    pub notes: Vec<String>,
}

impl AsOf {
    pub fn of(opened: &KeySources, state: &State<'_>) -> AsOf {
        AsOf {
            server: opened.server.id,
            index: state.index,
            revision: state.revision,
            change_unit: opened.reader.change_unit,
            doubts: state.doubts.clone(),
            notes: state.notes.clone(),
        }
    }
}

/// The `result` object in the JSON output of `ls`.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Listing {
    /// The keys, in byte order.
    pub keys: Vec<KeyLine>,
    #[serde(flatten)]
    pub as_of: AsOf,
}

/// The `result` object in the JSON output of `get`.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Got {
    /// The key; null if raftlog has found none, but it may have existed.
    pub key: Option<KeyLine>,
    /// Its value.
    pub value_base64: Option<String>,
    #[serde(flatten)]
    pub as_of: AsOf,
}

/// What helps against the causes of uncertainty that an answer `has`.
pub fn hints(has: impl Fn(Cause) -> bool) -> String {
    let all = [
        (
            Cause::Uncommitted,
            "pass another node of the cluster as --base to determine what was committed",
        ),
        (
            Cause::Release,
            "server releases behave differently, for example in the permissions that they check; a \
             snapshot taken after that entry contains the outcome",
        ),
        (
            Cause::Unrecorded,
            "the files do not record the leases, alarms, permissions or catalog at that point; an \
             earlier state passed as --base may supply them",
        ),
    ];
    let found = all.into_iter().filter(|(cause, _)| has(*cause));
    found.map(|(_, hint)| ["hint: ", hint, "\n"].concat()).collect()
}

/// Collects the uncertain keys of an answer.
pub struct Uncertainties {
    count: u64,
    lines: String,
    named_max: usize,
    causes: Vec<Cause>,
}

impl Uncertainties {
    pub fn new(names_all: bool) -> Uncertainties {
        // The lines are kept in memory until the answer has ended.
        let named_max = if names_all { 100_000 } else { NAMED_MAX };
        Uncertainties { count: 0, lines: String::new(), named_max, causes: Vec::new() }
    }

    pub fn add(&mut self, key: &[u8], doubt: Doubt) {
        self.count += 1;
        if !self.causes.contains(&doubt.cause) {
            self.causes.push(doubt.cause);
        }
        if self.count <= self.named_max as u64 {
            self.lines.push_str(&format!("  {}: {doubt}\n", escaped(key)));
        }
    }

    pub fn exit(&self, state: &State<'_>) -> Exit {
        if self.count == 0 && state.doubts.is_empty() { Exit::Ok } else { Exit::Warnings }
    }

    /// For standard error. Empty if all is certain, and nothing is left out.
    pub fn text(&self, state: &State<'_>) -> String {
        let mut text = String::new();
        let count = words::count(self.count, "key", "keys");
        let note = |it: &String| format!("note: {}\n", words::escaped_except_backslashes(it));
        let notes: String = state.notes.iter().map(note).collect();
        // Every healthy leader has such entries.
        if self.causes == [Cause::Uncommitted]
            && state.doubts.is_empty()
            && self.named_max == NAMED_MAX
        {
            return format!(
                "note: the last entries, which change {count}, may not be committed yet (-v for details)\n{notes}"
            );
        }
        if !state.doubts.is_empty() {
            text.push_str("UNCERTAIN  the history is incomplete or damaged, so keys may be missing, outdated, or deleted since\n");
            let line = |why: &String| format!("  {}\n", words::escaped_except_backslashes(why));
            text.extend(state.doubts.iter().map(line));
        }
        if self.count > 0 {
            text.push_str(&format!("UNCERTAIN  {count} may be missing, or have another value\n"));
            text.push_str(&self.lines);
        }
        if let more @ 1.. = self.count.saturating_sub(self.named_max as u64) {
            text.push_str(&format!("  and {} more; -v lists them\n", words::grouped(more)));
        }
        if !state.doubts.is_empty() && state.has_log() {
            text.push_str("hint: a backup, a saved snapshot or another node as --base may fill the gap; each can also be read alone\n");
        }
        text + &hints(|cause| self.causes.contains(&cause)) + &notes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_can_be_typed_as_it_is_printed() {
        let all_bytes: Vec<u8> = (0..=255).collect();
        for key in [&all_bytes[..], b"a\\x41\\n", "é\u{202e}\u{85}".as_bytes(), b""] {
            let shown = escaped(key);
            assert!(!shown.contains(char::is_control), "{shown:?}");
            assert_eq!(unescaped(&shown).as_deref(), Some(key));
        }
        assert_eq!(["\\", "\\q", "\\x4", "\\u{d800}"].map(unescaped), [const { None }; 4]);
    }
}
