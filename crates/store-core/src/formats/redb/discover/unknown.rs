//! Tells an encoding that raftlog does not know from damage.
//!
//! A page with the right checksum holds what the program wrote. A single row that does not decode
//! among rows that do is the program's mistake, and is reported as damage. Anything more regular is
//! its encoding: another way to write large numbers, compression, or a new version. Such a log is
//! refused as a whole, so that no repair drops the rows that raftlog cannot read. So is a log whose
//! vote or other record is in another encoding than its entries, or has node ids of another type.

use std::ops::Range;

use crate::api::{Names, StoreError};
use crate::codec::{Encoding, ValueCodec};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::discover::proof::{
    Doubt, SAMPLE_ROWS, Votes, as_log, as_record_tables, has_word_for_log, is_named_as_a_log,
    sample_rows, words,
};
use crate::formats::redb::page::Leaf;
use crate::formats::redb::page_reader::{Pages, Visit, Walk};
use crate::formats::redb::schema::{AssignedTables, GroupLog};
use crate::formats::redb::stable::{self, StateRecord};
use crate::formats::redb::tables::Table;
use crate::formats::redb::unread::is_in_other_encoding;
use crate::io::shell::quoted;
use raftlog_model::{Code, LogIndex};

/// Refuses a log that was found, but whose rows are only partly in the encoding of `assigned`.
pub(super) fn refuse_partly_unknown(
    pages: &Pages,
    assigned: &AssignedTables,
) -> Result<(), StoreError> {
    let codec = assigned.schema.codec;
    let [first_pages, last_pages, record_pages] = <[PageBuffer; 3]>::default();
    let has_one_log = assigned.logs().count() == 1;
    for (group, log) in assigned.logs().filter(|(_, log)| log.table.is_proven) {
        let rows = Rows::read(pages, log, [first_pages.clone(), last_pages.clone()])?;
        let record_tables = assigned.groups.get(group).map_or(&[][..], |own| &own.record_tables);
        let (_, faults) = stable::read(pages, record_tables, (group, codec), record_pages.clone())?;
        let has_unread_record = faults.iter().any(|fault| fault.code == Code::IMPOSSIBLE_STATE);
        // The other groups prove an encoding that describes itself for the whole file.
        if rows.unread == rows.sampled && !has_one_log && !codec.may_match_by_chance() {
            continue;
        }
        let is_regular = match rows.unread_at_end {
            0 if rows.sampled == 0 => has_unread_record && codec.look_alike().is_some(),
            0 => false,
            1 => {
                has_unread_record
                    || rows.sampled == 1 && codec.may_match_by_chance()
                    || needs_second_byte(codec, rows.last)
            }
            _ => true,
        };
        if is_regular || rows.unread > (rows.sampled / 8).max(2) {
            let what = match rows.unread {
                0 => "a record beside its empty log is".to_owned(),
                unread => format!("{unread} of the {} rows that raftlog tried are", rows.sampled),
            };
            let found = format!("{what} not in {}", codec.as_str());
            return Err(error(pages, &log.table, &assigned.layout.logs.names, &found));
        }
    }
    Ok(())
}

/// Refuses a log that was found, but has a record that is not in the encoding of its entries.
pub fn refuse_unknown_records(pages: &Pages, assigned: &AssignedTables) -> Result<(), StoreError> {
    let codec = assigned.schema.codec;
    // The way out names a log table.
    if !codec.has_records() || assigned.logs().next().is_none() {
        return Ok(());
    }
    for (group, tables) in &assigned.groups {
        for own in tables.record_tables.iter().filter(|(_, table)| table.is_proven) {
            let (layout, table) = (std::slice::from_ref(&own.0), &own.1);
            let own = std::slice::from_ref(own);
            let (records, _) = stable::read(pages, own, (group, codec), PageBuffer::default())?;
            let unread = records.iter().find(|(key, value)| {
                StateRecord::of(key, layout)
                    .is_some_and(|record| is_in_other_encoding(record, &value.bytes, codec))
            });
            if let Some((key, _)) = unread {
                let found = unread_record(key, codec);
                return Err(error(pages, table, &assigned.layout.logs.names, &found));
            }
        }
    }
    Ok(())
}

/// Refuses a file in which no log was found, if a table has the name of a log and nothing but a
/// readable vote is missing to prove it. The table is empty, or one of `maybe_logs`.
pub(super) fn refuse_unknown_vote(
    pages: &Pages,
    tables: &[Table],
    maybe_logs: &[(Table, ValueCodec, Doubt)],
) -> Result<(), StoreError> {
    let is_named = |table: &Table| table.is_proven && has_word_for_log(&table.name);
    let is_empty_log = |table: &&Table| {
        is_named(table) && table.definition.rows == 0 && as_log(table, ValueCodec::Raw).is_some()
    };
    let with_rows = maybe_logs.iter().find(|(table, ..)| is_named(table));
    let (log, codecs) = match (with_rows, tables.iter().find(is_empty_log)) {
        (Some((log, codec, _)), _) => (log, std::slice::from_ref(codec)),
        (None, Some(log)) => (log, ValueCodec::IN_REDB),
        (None, None) => return Ok(()),
    };
    let buffer = PageBuffer::default();
    for table in tables.iter().filter(|table| table.is_proven) {
        let Some(records) = as_record_tables(table) else { continue };
        let own = (records, table.clone());
        let (state, _) = stable::read_table(pages, &own, ValueCodec::Raw, buffer.clone())?;
        let unread = state.stable.iter().find(|(key, value)| {
            StateRecord::of(key, &[]) == Some(StateRecord::HardState)
                && codecs.iter().all(|codec| codec.hard_state(&value.bytes).is_none())
        });
        let Some((key, _)) = unread else { continue };
        let found = match codecs {
            [codec] => unread_record(key, *codec),
            _ => "the vote is in none of the encodings that raftlog reads".to_owned(),
        };
        let names = Names { bare: Some(log.name.clone().into()), around: None };
        return Err(error(pages, table, &names, &found));
    }
    Ok(())
}

fn unread_record(key: &[u8], codec: ValueCodec) -> String {
    format!(
        "the record {} is not in {} like the entries, or has node ids that raftlog cannot read",
        key.escape_ascii(),
        codec.as_str()
    )
}

/// Refuses a file in which no log was found, if a table is evidently a log in an unknown encoding.
pub(super) fn refuse_wholly_unknown(pages: &Pages, tables: &[Table]) -> Result<(), StoreError> {
    let of_table = |table: &Table| Some((as_record_tables(table)?, table.clone()));
    let record_tables: Vec<_> = tables.iter().filter_map(of_table).collect();
    let has_vote = Votes::read(pages, &record_tables, ValueCodec::Raw)?.has_vote_key;
    let buffer = PageBuffer::default();
    for table in tables_named_like_logs(tables) {
        let is_of_raft = has_vote || is_named_as_a_log(&table.name);
        if is_of_raft && table.is_proven && fits_no_codec(pages, table, buffer.clone())? {
            let names = Names { bare: Some(table.name.clone().into()), around: None };
            let found = "its rows are in none of the encodings that raftlog reads";
            return Err(error(pages, table, &names, found));
        }
    }
    Ok(())
}

/// The tables that have rows, the types of a log, and a name that says so.
pub(super) fn tables_named_like_logs(tables: &[Table]) -> impl Iterator<Item = &Table> {
    tables.iter().filter(|table| {
        let words = words(&table.name);
        let is_named = ["log", "logs", "entry", "entries"].iter().any(|one| words.contains(*one));
        (is_named || is_named_as_a_log(&table.name))
            && table.definition.rows > 0
            && as_log(table, ValueCodec::Raw).is_some()
    })
}

/// Whether the first readable rows of `table` have indexes as keys, but are entries in no encoding.
fn fits_no_codec(pages: &Pages, table: &Table, mut buffer: PageBuffer) -> Result<bool, StoreError> {
    for &codec in ValueCodec::IN_REDB {
        let Some(log) = as_log(table, codec) else { return Ok(false) };
        let sample = sample_rows(pages, &log, std::mem::take(&mut buffer))?;
        // In the raw encoding, every row with an index is an entry.
        if sample.is_mostly_entries() != (codec == ValueCodec::Raw) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether `index` is the lowest that takes more than one byte. Encodings that look like postcard or
/// bincode 2 on a young log part from them here.
fn needs_second_byte(codec: ValueCodec, index: Option<LogIndex>) -> bool {
    matches!(
        (codec, index),
        (ValueCodec::Openraft(Encoding::Postcard, _), Some(LogIndex(128)))
            | (ValueCodec::Openraft(Encoding::Bincode2, _), Some(LogIndex(251)))
    )
}

fn error(pages: &Pages, table: &Table, names: &Names, found: &str) -> StoreError {
    let flag = if names.around.is_some() { "--redb-group-pattern" } else { "--redb-logs-table" };
    StoreError::Unsupported {
        path: pages.path().to_path_buf(),
        what: format!(
            "unknown encoding in {}; {found}. The checksums are right, so the program \
             wrote it this way",
            table.describe()
        ),
        way_out: format!(
            "to check or copy the rows without decoding them, add {flag} {} --redb-codec raw",
            quoted(names.pattern().as_ref())
        ),
    }
}

/// How many of the first and last rows of a log do not decode. Damaged pages do not count.
#[derive(Default)]
struct Rows {
    sampled: usize,
    unread: usize,
    /// How many rows in a row do not decode, counted from the last one.
    unread_at_end: usize,
    last: Option<LogIndex>,
}

impl Rows {
    fn read(pages: &Pages, log: &GroupLog, buffers: [PageBuffer; 2]) -> Result<Rows, StoreError> {
        let [from_start, from_end] = buffers.map(|buffer| log.walk(pages).with_buffer(buffer));
        let last = sample(log, from_end.backwards(), |rows| rows.rev().collect())?;
        let mut first = sample(log, from_start, Iterator::collect)?;
        first.retain(|row| last.iter().all(|other| other.0 != row.0));
        let is_unread = |row: &&Row| !row.1;
        Ok(Rows {
            sampled: first.len() + last.len(),
            unread: first.iter().chain(&last).filter(is_unread).count(),
            unread_at_end: last.iter().take_while(is_unread).count(),
            last: last.first().map(|((_, index), _)| *index),
        })
    }
}

/// The group number and index of a row, and whether it decodes.
type Row = ((Option<u64>, LogIndex), bool);

/// The first rows that `walk` meets. `order` puts the rows of a leaf into the order of the walk.
fn sample(
    log: &GroupLog,
    mut walk: Walk<'_>,
    order: fn(Range<usize>) -> Vec<usize>,
) -> Result<Vec<Row>, StoreError> {
    let mut rows = Vec::new();
    while rows.len() < SAMPLE_ROWS
        && let Some(visit) = walk.step()
    {
        let Visit::Leaf(leaf) = visit? else { continue };
        let in_leaf = order(0..leaf.row_count()).into_iter().filter_map(|row| {
            let (group, index) = (log.key.group(leaf.key(row)), log.key.index(leaf.key(row))?);
            Some(((group, index), decodes(log, &leaf, row, index)))
        });
        rows.extend(in_leaf.take(SAMPLE_ROWS - rows.len()));
    }
    Ok(rows)
}

/// Whether a row is in the encoding of `log`. Nearly any bytes can be read as postcard or bincode,
/// so there the index must be right too. Elsewhere a wrong index is a fault of a decoded entry.
fn decodes(log: &GroupLog, leaf: &Leaf, row: usize, index: LogIndex) -> bool {
    let has_no_structure = log.codec.is_of_openraft() && log.codec.may_match_by_chance();
    let value = log.value_range(leaf, row);
    let head = value.and_then(|value| log.codec.head_in(leaf.buffer(), value, index).ok());
    head.is_some_and(|head| head.index_inside == index || !has_no_structure)
}
