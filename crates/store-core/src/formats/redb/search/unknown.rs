//! Distinguishes an encoding that raftlog does not know from damage.
//!
//! A page with the right checksum holds what the program wrote. A few scattered rows that do not decode
//! are the program's mistakes, and are reported as damage. Many such rows, or a run of them at the end
//! of the log, indicate its encoding: another way to write large numbers, compression, or a new version.
//! [`refuse_partly_unknown`] has the limits, and the cases in which the last row alone is enough.
//!
//! The codec search refuses such a log as a whole and leaves it to the layout search, so that no repair
//! drops the rows that raftlog cannot read. It also refuses a log whose vote or other record is in another
//! encoding than its entries, or has node ids of another type.

use super::sample::visit_end;
use crate::api::StoreError;
use crate::codec::{Encoding, ValueCodec};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::page::Leaf;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::{AssignedTables, GroupLog};
use crate::formats::redb::stable::{self, StateRecord};
use crate::formats::redb::tables::Table;
use crate::formats::redb::unread::is_in_other_encoding;
use crate::formats::redb::words::Words;
use crate::io::shell::quoted;
use raftlog_model::{Code, LogIndex};

/// Decides between postcard and bincode 2, which write numbers below 128 in the same way. The encoding in
/// which more records, entries and memberships decode is taken. A tie is recorded in `assigned`.
pub(super) fn settle_look_alike(
    pages: &Pages,
    assigned: &mut AssignedTables,
) -> Result<(), StoreError> {
    let Some(other) = assigned.schema.codec.look_alike() else { return Ok(()) };
    let own_count = count_decoded(pages, assigned, assigned.schema.codec)?;
    let other_count = count_decoded(pages, assigned, other)?;
    if other_count > own_count {
        assigned.set_codec(other);
    }
    assigned.look_alike = (other_count == own_count).then_some(other);
    Ok(())
}

/// How many records, sampled entries and memberships decode in `codec`.
fn count_decoded(
    pages: &Pages,
    assigned: &AssignedTables,
    codec: ValueCodec,
) -> Result<usize, StoreError> {
    let buffers = <[PageBuffer; 2]>::default();
    let record_pages = PageBuffer::default();
    let mut count = 0;
    for (group, tables) in &assigned.groups {
        let buffer = record_pages.clone();
        let (records, _) = stable::read(pages, &tables.record_tables, (group, codec), buffer)?;
        for (key, value) in &records {
            let record = StateRecord::of(key, &assigned.layout.confs);
            count += usize::from(record.is_some_and(|record| record.is_valid(codec, &value.bytes)));
        }
        if let Some(log) = &tables.log {
            let rows = Rows::read(pages, &GroupLog { codec, ..log.clone() }, &buffers)?;
            count += rows.sampled - rows.unread + rows.memberships;
        }
    }
    Ok(count)
}

/// Refuses a log that was found, but whose rows are only partly in the encoding of `assigned`.
pub(super) fn refuse_partly_unknown(
    pages: &Pages,
    assigned: &AssignedTables,
) -> Result<(), StoreError> {
    let codec = assigned.schema.codec;
    let buffers = <[PageBuffer; 2]>::default();
    let record_pages = PageBuffer::default();
    let has_one_log = assigned.logs().count() == 1;
    for (group, log) in assigned.logs().filter(|(_, log)| log.table.is_proven) {
        let rows = Rows::read(pages, log, &buffers)?;
        if rows.has_record && codec != ValueCodec::Raw {
            let found = "it holds other records in addition to its entries";
            return Err(error(pages, &log.table, assigned, found));
        }
        let record_tables = assigned.groups.get(group).map_or(&[][..], |own| &own.record_tables);
        let (_, faults) = stable::read(pages, record_tables, (group, codec), record_pages.clone())?;
        let has_unread_record = faults.iter().any(|fault| fault.code == Code::IMPOSSIBLE_STATE);
        // If the encoding cannot match by chance, the other groups prove it for the whole file.
        if rows.unread == rows.sampled && !has_one_log && !codec.may_match_by_chance() {
            continue;
        }
        // Failures are regular if they include the last two rows or the only row, or the last row
        // together with other evidence of a different encoding.
        let is_regular = match rows.unread_at_end {
            0 if rows.sampled == 0 => has_unread_record && codec.look_alike().is_some(),
            0 => false,
            // A program may keep a record under the highest key.
            1 if rows.last == Some(LogIndex(u64::MAX)) => true,
            1 => has_unread_record || rows.sampled == 1 || needs_second_byte(codec, rows.last),
            _ => true,
        };
        // Up to two of the first and last rows, or an eighth of them, may be the program's mistakes.
        // More rows that do not decode indicate another encoding.
        if is_regular || rows.unread > (rows.sampled / 8).max(2) {
            let what = match rows.unread {
                0 => "a record next to its empty log is".to_owned(),
                unread => format!("{unread} of the {} rows that raftlog tried are", rows.sampled),
            };
            let found = format!("{what} not in {}", encoding_words(codec));
            return Err(error(pages, &log.table, assigned, &found));
        }
    }
    Ok(())
}

/// Refuses a log that was found, but has a record that is not in the encoding of its entries.
pub fn refuse_unknown_records(pages: &Pages, assigned: &AssignedTables) -> Result<(), StoreError> {
    let codec = assigned.schema.codec;
    // The next step in the error message needs the name of a log table.
    if !codec.has_records() || assigned.logs().next().is_none() {
        return Ok(());
    }
    for (group, tables) in &assigned.groups {
        for own in tables.record_tables.iter().filter(|(_, table)| table.is_proven) {
            let (layout, table) = own;
            let (records, _) = stable::read(
                pages,
                std::slice::from_ref(own),
                (group, codec),
                PageBuffer::default(),
            )?;
            let unread = records.iter().find(|(key, value)| {
                StateRecord::of(key, std::slice::from_ref(layout))
                    .is_some_and(|record| is_in_other_encoding(record, &value.bytes, codec))
            });
            if let Some((key, _)) = unread {
                let found = unread_record(key, codec);
                return Err(error(pages, table, assigned, &found));
            }
        }
    }
    Ok(())
}

fn unread_record(key: &[u8], codec: ValueCodec) -> String {
    format!(
        "the record {} is not in {} like the entries, or has node ids that raftlog cannot read",
        key.escape_ascii(),
        encoding_words(codec)
    )
}

/// Whether `index` is the lowest that takes more than one byte. Encodings that look like postcard or
/// bincode 2 on a young log begin to differ from them here.
fn needs_second_byte(codec: ValueCodec, index: Option<LogIndex>) -> bool {
    matches!(
        (codec, index),
        (ValueCodec::Openraft(Encoding::Postcard, _), Some(LogIndex(128)))
            | (ValueCodec::Openraft(Encoding::Bincode2, _), Some(LogIndex(251)))
    )
}

/// An encoding by its name for `--redb-codec`, and by what it is if the name does not say so.
pub(super) fn encoding_words(codec: ValueCodec) -> String {
    let meaning = match codec {
        ValueCodec::RaftLog => {
            " (hashicorp/raft's Log in msgpack, with the fields Index, Term, Type and Data)"
        }
        ValueCodec::JsonObject => " (a JSON object with index and term)",
        ValueCodec::Protobuf(_) => " (the protobuf Entry of etcd or raft-rs)",
        _ => "",
    };
    format!("the encoding {}{meaning}", codec.as_str())
}

fn error(pages: &Pages, table: &Table, assigned: &AssignedTables, found: &str) -> StoreError {
    let names = &assigned.layout.logs.names;
    let (flag, name) = match &names.bare {
        Some(name) if *name == table.name || names.around.is_none() => {
            ("--redb-logs-table", name.to_string())
        }
        _ => ("--redb-group-pattern", names.pattern()),
    };
    StoreError::Unsupported {
        path: pages.path().to_path_buf(),
        what: format!(
            "unknown encoding in {}; {found}. The checksums are valid, so the application wrote it \
             this way",
            table.describe()
        ),
        next_step: format!(
            "to check or copy the rows without decoding them, use {flag} {} --redb-codec raw in place \
             of any other --redb flag",
            quoted(name.as_ref())
        ),
    }
}

/// How many of the first and last rows of a log do not decode. Damaged pages do not count.
#[derive(Default)]
struct Rows {
    sampled: usize,
    unread: usize,
    /// How many consecutive rows do not decode, counted from the last one.
    unread_at_end: usize,
    last: Option<LogIndex>,
    /// How many rows are memberships that decode to their end.
    memberships: usize,
    /// Whether a key is no index, but the name of a record.
    has_record: bool,
}

impl Rows {
    fn read(pages: &Pages, log: &GroupLog, buffers: &[PageBuffer; 2]) -> Result<Rows, StoreError> {
        // The lowest group and index among the last rows. In a short log, the two ends overlap.
        let mut lowest = None;
        let mut rows = Rows::default();
        for (is_from_end, buffer) in [true, false].into_iter().zip(buffers) {
            visit_end(pages, log, is_from_end, buffer, |leaf, row| {
                let Some(index) = log.key.index(leaf.key(row)) else {
                    rows.has_record |= Words::of(leaf.key(row)).topic().is_some();
                    return;
                };
                let place = Some((log.key.group(leaf.key(row)), index));
                if is_from_end {
                    lowest = place;
                    rows.last.get_or_insert(index);
                } else if place >= lowest {
                    return;
                }
                let is_unread = !decodes(log, leaf, row, index);
                rows.unread_at_end += usize::from(is_unread && rows.unread == rows.sampled);
                rows.sampled += 1;
                rows.unread += usize::from(is_unread);
                // Read as bincode 2, the second byte of a postcard index from 256 to 383 is the tag of
                // a membership. So a row with the wrong index is no evidence.
                let is_membership = |value| log.codec.is_whole_membership(value);
                if !is_unread
                    && log.codec.look_alike().is_some()
                    && log.value(leaf, row).is_some_and(is_membership)
                {
                    rows.memberships += 1;
                }
            })?;
        }
        Ok(rows)
    }
}

/// Whether a row is in the encoding of `log`. Nearly any bytes can be read as postcard or bincode,
/// so there the index must be right too. Elsewhere a wrong index is a fault of a decoded entry, but
/// 0 is what a map without the expected field gives.
fn decodes(log: &GroupLog, leaf: &Leaf, row: usize, index: LogIndex) -> bool {
    let has_no_structure = log.codec.is_of_openraft() && log.codec.may_match_by_chance();
    let value = log.value_range(leaf, row);
    let head = value.and_then(|value| log.codec.head_in(leaf.buffer(), value, index).ok());
    head.is_some_and(|head| {
        head.index_inside == index || !has_no_structure && head.index_inside.0 > 0
    })
}
