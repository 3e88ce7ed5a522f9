//! The payload of an entry becomes its row unchanged, so the layout must find the entry's index and term
//! in that payload.

use crate::formats::redb::described::fit::EntryReader;
use crate::formats::redb::described::{LogLayout, RecordedLayout};
use crate::formats::redb::types::Type;
use raftlog_model::Entry;

impl RecordedLayout {
    /// Turns the entries of a group, in order, into those that a reader of the redb file will find.
    pub(in crate::formats) fn converter(
        &self,
    ) -> impl FnMut(&Entry) -> Result<Entry, String> + Send + use<> {
        let layout = self.layout.clone();
        let stored = self.types.get(&layout.log.table).map(|types| types.value.clone());
        let value = stored.as_ref().map_or(Type::Bytes(None), |stored| stored.parsed());
        move |entry| {
            if value.stored(entry.payload_bytes()).is_none() || !entry.extra.note.is_empty() {
                let name = stored.as_ref().map_or("", |stored| &stored.name);
                return Err(format!(
                    "the payload of entry {} is not a valid row of the type {name}",
                    entry.index
                ));
            }
            let found = read_back(&EntryReader::new(&layout, value.clone()), &layout, entry)?;
            Ok(Entry { extra: entry.extra.clone(), ..found })
        }
    }

    /// Whether this layout finds the index and the term of `entry` in its row.
    pub(in crate::formats) fn fits_row(&self, entry: &Entry) -> bool {
        let Some(value) = self.value_type(&self.layout.log.table) else { return true };
        read_back(&EntryReader::new(&self.layout, value), &self.layout, entry).is_ok()
    }
}

/// Reads the payload of `entry` as a row. Fails unless the row has the index and the term of `entry`.
pub(super) fn read_back(
    reader: &EntryReader<'_>,
    layout: &LogLayout,
    entry: &Entry,
) -> Result<Entry, String> {
    let Entry { index, term, .. } = *entry;
    let found = reader
        .entry(index, entry.payload.clone().unwrap_or_default())
        .map_err(|row| format!("the payload of entry {index} {}", row.why))?;
    // A log that was converted without its terms has the term 0.
    if layout.log.term.is_some() && found.term != term && term.0 > 0 {
        return Err(format!(
            "entry {index} has the term {term}, but its payload has the term {}",
            found.term
        ));
    }
    Ok(found)
}
