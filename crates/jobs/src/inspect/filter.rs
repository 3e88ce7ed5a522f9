//! Selects entries by their contents and by when they were appended.

use raftlog_model::{Entry, GroupId, IndexRange};
use raftlog_store::Store;

use crate::inspect::{Data, Error, UtcTime, chosen_groups, fault_or_error};

/// Which entries are shown. The default is all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    /// Only entries whose decoded payload contains this text.
    pub text: Option<String>,
    /// Only entries that write or delete this job, key or variable.
    pub key: Option<String>,
    /// Only entries that were appended at this time or later.
    pub since: Option<UtcTime>,
    /// Only entries that were appended at this time or earlier.
    pub until: Option<UtcTime>,
}

impl Filter {
    /// Whether entries are selected by their contents.
    pub fn selects_by_contents(&self) -> bool {
        self.text.is_some() || self.key.is_some()
    }

    /// Whether entries are selected by append time.
    pub fn selects_by_time(&self) -> bool {
        self.since.is_some() || self.until.is_some()
    }

    /// Whether `entry` was appended between `since` and `until`. This is always true if neither
    /// limit is set. Returns `None` if a limit is set, but the entry has no append time.
    pub(super) fn is_in_time_range(&self, entry: &Entry) -> Option<bool> {
        if !self.selects_by_time() {
            return Some(true);
        }
        let time = time_of(entry)?;
        let is_after_since = self.since.is_none_or(|since| since <= time);
        Some(is_after_since && self.until.is_none_or(|until| time <= until))
    }
}

/// Whether `data` contains `text`, either verbatim or JSON-escaped.
pub(super) fn has_text(data: &Option<Data>, text: &str) -> bool {
    match data {
        None => text.is_empty(),
        Some(Data::Text(data)) => data.contains(text),
        Some(Data::Decoded(value)) => {
            let json = value.to_string();
            json.contains(text) || json.contains(&json_escaped(text))
        }
    }
}

/// Escapes `text` as a JSON string, without the surrounding quotes.
pub fn json_escaped(text: &str) -> String {
    let quoted = serde_json::Value::from(text).to_string();
    let inside = quoted.strip_prefix('"').and_then(|quoted| quoted.strip_suffix('"'));
    inside.unwrap_or(text).to_owned()
}

/// The append time of the entry, if it has one.
fn time_of(entry: &Entry) -> Option<UtcTime> {
    entry.extra.appended_at.instant().and_then(UtcTime::of)
}

/// Checks that a log has append times, before it is filtered by time.
///
/// # Errors
/// `NoTimes` if there are entries, but none has a time. Another error if entries cannot be read.
pub fn require_append_times(store: &dyn Store, group: Option<&GroupId>) -> Result<(), Error> {
    let mut is_empty = true;
    for group in chosen_groups(store, group)? {
        for located in store.entries(&group, IndexRange::ALL)? {
            match located {
                Ok(located) if time_of(&located.entry).is_some() => return Ok(()),
                Ok(_) => is_empty = false,
                // Damage is skipped. Any other error ends the search.
                Err(error) => drop(fault_or_error(error)?),
            }
            // If the format cannot store times, no later entry has a time either.
            if !store.profile().holds.appended_at && !is_empty {
                break;
            }
        }
    }
    if is_empty { Ok(()) } else { Err(Error::NoTimes { format: store.format() }) }
}
