//! Tells a number that a row has had since the conversion from one that the application has written
//! since. Only the first can describe the log as it was in redb. A counter may reach any number.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::formats::redb::described::{RecordedLayout, holds_number};
use crate::formats::redb::other_tables::derived::OtherData;
use crate::formats::redb::other_tables::keys::other_keys;
use crate::formats::redb::other_tables::stale::Change;
use raftlog_model::LogState;
use raftlog_model::bytes::crc32;

/// More checksums do not belong in a note.
const CHECKSUMS_MAX: usize = 256;
/// A longer value is not searched for each recent index, which would be slow with many groups.
const SHORT_BYTES_MAX: usize = 256;

/// What the rows of a group held when it left redb.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leftovers {
    /// The checksums of the values.
    values: BTreeSet<u32>,
    /// The checksum of a row's name and a number, for each index of the log that the row held. The
    /// application may rewrite another part of the row, and carry that index along.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    indexes: BTreeSet<u32>,
}

impl Leftovers {
    /// For a group with this `state`, and the `other` data of its file. `None` if they are too many for a note.
    pub(crate) fn of(state: &LogState, other: &OtherData) -> Option<Leftovers> {
        let values = state.stable.values().map(|value| crc32(&value.bytes)).collect();
        let mut leftovers = Leftovers { values, indexes: BTreeSet::new() };
        let future = Change::future(state);
        for key in keys_without_role(state) {
            if let Some(value) = state.stable.get(&key) {
                leftovers.add(&key, &value.bytes, &future);
            }
        }
        for row in other.rows.iter().filter(|row| future.outdates_row(row)) {
            if let Some(value) = &row.value {
                leftovers.add(&row.name(), value, &future);
            }
        }
        leftovers.values.extend(other.unknown.iter().map(|record| crc32(&record.value)));
        (leftovers.values.len() + leftovers.indexes.len() <= CHECKSUMS_MAX).then_some(leftovers)
    }

    fn add(&mut self, name: &[u8], value: &[u8], future: &Change) {
        self.values.insert(crc32(value));
        let mut indexes = future.old_numbers();
        if value.len() <= SHORT_BYTES_MAX {
            indexes.extend(future.recent_indexes());
        }
        for index in indexes.into_iter().filter(|index| holds(value, *index)) {
            self.indexes.insert(checksum(name, index));
        }
    }

    /// Whether a record had this `value` at the conversion.
    pub(crate) fn has_value(&self, value: &[u8]) -> bool {
        self.values.contains(&crc32(value))
    }

    /// Whether the row `name` has had `number` in its `value` since the conversion.
    pub(super) fn has(&self, name: &[u8], value: &[u8], number: u64) -> bool {
        self.has_value(value)
            || self.indexes.contains(&checksum(name, number)) && holds(value, number)
    }
}

fn keys_without_role(state: &LogState) -> Vec<Vec<u8>> {
    let Some(description) = RecordedLayout::of(state) else {
        return other_keys(state).into_iter().map(<[u8]>::to_vec).collect();
    };
    let records = description.layout.records.iter().filter(|record| record.fields.is_empty());
    records.map(|record| record.stable_key()).collect()
}

/// Like [`holds_number`], but the single bytes of one small `u64` are no numbers of their own.
fn holds(value: &[u8], number: u64) -> bool {
    let Ok(bytes) = <[u8; 8]>::try_from(value) else { return holds_number(value, number) };
    let whole = u64::from_le_bytes(bytes).min(u64::from_be_bytes(bytes));
    if u32::try_from(whole).is_ok() { whole == number } else { holds_number(value, number) }
}

/// Only the last word of `name` counts, because a layout and a named encoding add different prefixes.
fn checksum(name: &[u8], number: u64) -> u32 {
    let mut words = name.rsplit(|byte| b"/,".contains(byte));
    let word = words.find(|word| !word.is_empty() && *word != b"{group}").unwrap_or_default();
    crc32(&[word, &number.to_le_bytes()].concat())
}
