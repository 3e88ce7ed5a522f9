//! Recognises a raft-fastlog file by its first records, as it has no magic number.

use crate::api::StoreError;
use crate::formats::raft_fastlog::format::ENTRY_TYPE_COUNT;
use crate::formats::raft_fastlog::records::{Item, Records, Stop};
use crate::io::sparse_index::StoredEntry;
use crate::io::window::Source;

/// Maximum number of records and entries that are examined.
const ITEMS_MAX: usize = 256;
/// Every key that a Raft node sets is shorter than this.
pub(super) const KEY_BYTES_MAX: u64 = 1 << 10;
/// Exclusive upper bound on the indexes and terms that a real server writes.
pub(super) const PLAUSIBLE_INDEX_OR_TERM_END: u64 = 1 << 40;

/// Returns one line of evidence that `source` is a tidwall/raft-fastlog file; `None` if it is not.
///
/// The start of the file must contain something unlikely to occur by chance: an entry, a key with
/// its value, or a record with no entries, which raftlog writes for an empty log. The rest may be
/// incomplete or damaged.
///
/// # Errors
/// Only when the file cannot be read.
pub(super) fn recognise(source: &Source) -> Result<Option<String>, StoreError> {
    let mut records = Records::new(source, source.size_bytes);
    let (mut complete_records, mut is_typical, mut stop) = (0u32, false, None);
    for _ in 0..ITEMS_MAX {
        match records.step()? {
            Ok(item) => {
                is_typical |= match &item {
                    Item::Entry(entry) => is_plausible(entry),
                    Item::Entries { count } => *count == 0,
                    Item::Set { key, .. } => (1..=KEY_BYTES_MAX).contains(&(key.end - key.start)),
                    Item::DeleteKey { .. } | Item::DeleteRange { .. } => false,
                };
                complete_records += u32::from(records.entries_left() == 0);
            }
            Err(reason) => {
                stop = Some(reason);
                break;
            }
        }
    }
    // The file may end inside its first entry.
    if !is_typical && records.entries_left() > 0 {
        is_typical = records.entry_head()?.is_some_and(|entry| is_plausible(&entry));
    }
    let found = match complete_records {
        0 => "a raft-fastlog record",
        1 => "1 complete raft-fastlog record",
        _ => "complete raft-fastlog records",
    };
    Ok(is_typical.then(|| match stop {
        Some(Stop::End) => format!("{found} from the first byte to the last"),
        Some(Stop::Short { .. }) => format!("begins with {found}, and ends inside a record"),
        Some(_) => format!("begins with {found}, followed by other data"),
        None => format!("begins with {found}"),
    }))
}

/// Whether the entry's index, term and kind are plausible for a real server.
pub(super) fn is_plausible(entry: &StoredEntry) -> bool {
    (1..PLAUSIBLE_INDEX_OR_TERM_END).contains(&entry.index)
        && entry.term < PLAUSIBLE_INDEX_OR_TERM_END
        && entry.code.is_some_and(|code| code < ENTRY_TYPE_COUNT)
}
