//! Lists every record of a raft-fastlog file in order, including an incomplete one.

use std::collections::BTreeSet;
use std::ops::{ControlFlow, Range};

use crate::api::{Record, RecordStatus, StoreError, indexes};
use crate::formats::raft_fastlog::records::{Item, Records};
use crate::formats::raft_fastlog::replay::Replay;
use crate::io::sparse_index::{Builder, FilePosition, Pieces};
use crate::io::window::Source;

/// How many bytes of a key are shown.
const KEY_BYTES_SHOWN: u64 = 64;

/// Calls `visit` for each record until `visit` breaks. `live` contains the valid entries,
/// including ghosts (deleted entries that reappear after a restart) if the user asked for them.
/// `tail_status` is the status of the data after the complete records.
pub fn scan(
    source: &Source,
    replay: &Replay,
    live: &Pieces,
    tail_status: RecordStatus,
    visit: &mut dyn FnMut(Record) -> ControlFlow<()>,
) -> Result<(), StoreError> {
    let mut records = Records::new(source, replay.end);
    let mut entries = Builder::default();
    let live_keys: BTreeSet<u64> = replay.stable.values().map(|stored| stored.record_at).collect();
    while let Ok(item) = records.step()? {
        let begin = records.record_at();
        let mut record = Record::new(source.place(begin, 0), "");
        record.kind = match item {
            Item::Entry(_) => continue,
            Item::Entries { count } => {
                record.entries = count;
                read_entries(&mut records, &mut entries, (live, &replay.ghosts), &mut record)?
            }
            Item::DeleteRange { first, last } => {
                let _ended = entries.end();
                record.range = indexes(first, last);
                "delete range".to_owned()
            }
            Item::DeleteKey { key } => format!("delete key {}", key_text(&mut records, &key)?),
            Item::Set { key, .. } => {
                if !live_keys.contains(&begin) {
                    record.status = RecordStatus::Superseded;
                }
                format!("set {}", key_text(&mut records, &key)?)
            }
        };
        record.place.len_bytes = records.at().saturating_sub(begin);
        if visit(record).is_break() {
            return Ok(());
        }
    }
    if replay.end < source.size_bytes {
        let kind = if tail_status == RecordStatus::Torn { "torn tail" } else { "no record" };
        let record = Record::new(source.rest(replay.end), kind);
        let _last = visit(Record { status: tail_status, ..record });
    }
    Ok(())
}

/// The key in this byte range as text, shortened if it is long.
fn key_text(records: &mut Records<'_>, key: &Range<u64>) -> Result<String, StoreError> {
    let shown = key.start..key.end.min(key.start.saturating_add(KEY_BYTES_SHOWN));
    let text = records.read(&shown)?.escape_ascii().to_string();
    Ok(if shown.end < key.end { format!("{text}…") } else { text })
}

/// Reads the entries of a record and sets the record's status. Returns the kind of the record.
fn read_entries(
    records: &mut Records<'_>,
    entries: &mut Builder,
    (live, ghosts): (&Pieces, &Pieces),
    record: &mut Record,
) -> Result<String, StoreError> {
    let (mut first, mut last) = (u64::MAX, 0);
    let (mut is_live, mut is_replaced, mut has_ghost) = (record.entries == 0, false, false);
    // `live` and `ghosts` store pieces, which are runs of adjacent entries with consecutive
    // indexes. `entries` rebuilds the same pieces during the scan. An entry is therefore live if
    // its rebuilt piece starts at the same file position as the `live` piece for its index.
    let piece_start = |pieces: &Pieces, index| pieces.get(index).map(|(_, piece)| piece.position());
    for _ in 0..record.entries {
        let Ok(Item::Entry(entry)) = records.step()? else {
            break;
        };
        let position = FilePosition { file: 0, offset_bytes: entry.offset_bytes };
        let _ended = entries.add(entry.index, position, records.entries_left() + 1, ());
        let (own_start, live_start) = (entries.position(), piece_start(live, entry.index));
        is_live |= live_start == own_start;
        is_replaced |= live_start.is_some() && live_start != own_start;
        has_ghost |= piece_start(ghosts, entry.index) == own_start;
        (first, last) = (first.min(entry.index), last.max(entry.index));
    }
    record.range = indexes(first, last);
    record.status = match (is_live, is_replaced) {
        (true, _) => RecordStatus::Live,
        (false, true) => RecordStatus::Superseded,
        (false, false) => RecordStatus::Dead,
    };
    Ok(if has_ghost { "entries, with a ghost" } else { "entries" }.to_owned())
}
