//! Collects the rows of a file that may be records, and says what their names suggest.
//!
//! 1. Every row of a small table may be a record. So may every row of a table that is named for a
//!    record of each group.
//! 2. In another table, a row needs a key that names a record of Raft, or one of the highest numbers.
//! 3. A very large table is searched only if no smaller table has a vote, or if it has a record for
//!    each group.
//!
//! The number and the size of the collected rows are limited, so the result may be incomplete.

use std::ops::ControlFlow;

use super::parts::named_leaves;
use crate::api::StoreError;
use crate::codec::raft_protobuf::is_evident_hard_state;
use crate::containers::btree::PageBuffer;
use crate::formats::redb::described::field::Value;
use crate::formats::redb::described::key::{GROUP, literal, literal_members};
use crate::formats::redb::described::layout::place_words;
use crate::formats::redb::described::rows::visit_rows;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::tables::{CONF_PAGE_NAME, Table};
use crate::formats::redb::types::{TableTypes, Type};
use crate::formats::redb::words::{Topic, Words, is_exact, may_name_record, topic};
use raftlog_model::GroupId;

/// Every row of a table with no more rows may be a record. In a larger table, its key has to say so.
pub const SMALL_TABLE_ROWS: u64 = 64;
/// A table with more rows and no name for records holds data.
pub const RECORD_TABLE_ROWS: u64 = 8;
/// The keys of a larger table are only searched if no smaller one has a vote.
const SEARCHED_ROWS_MAX: u64 = 20_000;
/// How many rows are kept of one table, and of all. A store has a few for each group.
const TABLE_ROWS_MAX: usize = 4_096;
const ROWS_MAX: usize = 1 << 16;
/// A larger value is a snapshot or other data. Its beginning is enough.
pub const VALUE_BYTES_MAX: usize = 64 << 10;
const KEPT_BYTES_MAX: usize = 16 << 20;
const HEAD_BYTES: usize = 64;

/// The table and the key of a record, as a layout spells them.
pub type Place = (String, String);

/// A row that may be a record.
#[derive(Clone)]
pub struct RecordRow<'t> {
    pub table: &'t Table,
    pub key: Vec<u8>,
    /// The key as a pattern, member by member.
    members: Vec<String>,
    /// The type of the value.
    pub of: Type,
    /// The value, or its beginning if it `is_cut`.
    pub value: Vec<u8>,
    pub is_cut: bool,
    /// The kind of record that `name` refers to.
    pub topic: Option<Topic>,
    /// The key as text, or the name of the table if that says more. Empty for a number as key, unless the
    /// table names the record.
    pub name: String,
    /// Whether the table has a name for Raft's state.
    pub is_in_record_table: bool,
    /// Whether the name is one that only Raft uses.
    pub is_of_raft: bool,
    /// Whether the key is one of the highest numbers, which no entry reaches.
    pub is_reserved: bool,
}

impl<'t> RecordRow<'t> {
    fn new(
        table: &'t Table,
        key_type: &Type,
        of: &Type,
        key: &[u8],
        stored: &[u8],
    ) -> Option<RecordRow<'t>> {
        let has_words = !matches!(key_type, Type::Unsigned(_) | Type::Signed(_));
        let mut name =
            if has_words { String::from_utf8_lossy(key).into_owned() } else { String::new() };
        let mut words = Words::of(name.as_bytes());
        let mut topic = words.topic();
        let table_words = Words::of(table.name.as_bytes());
        let table_topic = table_words.topic();
        let is_record_table = table_words.says_raft()
            || table_topic.is_some_and(|topic| topic == Topic::State || topic.is_term_or_vote());
        // The name of the table replaces a key that says less. A table for snapshots holds nothing else.
        let is_named_by_table = match table_topic {
            None => false,
            Some(Topic::Snapshot) => true,
            Some(Topic::State) => topic == Some(Topic::State),
            Some(_) => matches!(topic, None | Some(Topic::State)),
        };
        if is_named_by_table {
            name = table.name.clone();
            words = table_words;
            topic = table_topic;
        }
        let is_reserved = is_reserved(key_type, key);
        let topic = if is_reserved { Some(Topic::State) } else { topic };
        let value = stored.get(of.content(stored)?)?;
        let is_cut = value.len() > VALUE_BYTES_MAX;
        Some(RecordRow {
            table,
            key: key.to_vec(),
            members: literal_members(key_type, key)?,
            of: of.clone(),
            value: value.get(..if is_cut { HEAD_BYTES } else { value.len() })?.to_vec(),
            is_cut,
            topic,
            is_of_raft: topic.is_some() && words.is_of_raft(),
            name,
            is_in_record_table: is_record_table || is_reserved,
            is_reserved,
        })
    }

    fn key_pattern(&self) -> String {
        self.members.join(",")
    }

    pub fn place(&self) -> Place {
        (self.table.name.clone(), self.key_pattern())
    }

    pub fn words(&self) -> String {
        place_words(&self.table.name, &self.key_pattern())
    }

    /// The table and the key of this row with `{group}` for the name of `group`. `None` if the row is
    /// of another group, or of none.
    pub fn place_in(&self, group: &GroupId) -> Option<Place> {
        let Some(name) = group.name() else {
            return Some(self.place());
        };
        if let Some(table) = with_group(&self.table.name, name) {
            return Some((table, self.key_pattern()));
        }
        let in_bytes = |member: &str| {
            let number = name.parse::<u64>().ok()?;
            let forms = [
                (literal(&number.to_be_bytes()), "u64be"),
                (literal(&number.to_le_bytes()), "u64le"),
            ];
            let (bytes, form) = forms.into_iter().find(|(bytes, _)| member.contains(bytes))?;
            Some(member.replacen(&bytes, &format!("{{group:{form}}}"), 1))
        };
        let mut members = self.members.clone();
        for member in &mut members {
            if let Some(pattern) = in_bytes(member).or_else(|| with_group(member, name)) {
                *member = pattern;
                return Some((self.table.name.clone(), members.join(",")));
            }
        }
        None
    }

    /// The group in the key of a record, as in `(7, "vote")` or `7/vote`.
    pub fn group_in_key(&self) -> Option<GroupId> {
        let first = self.members.first()?;
        let is_only_group = self.members.len() > 1 || Words::of(&self.key).topic().is_none();
        if is_only_group {
            return Some(GroupId::named(first));
        }
        let is_number = |part: &&str| part.parse::<u64>().is_ok();
        let is_name = |part: &&str| !part.contains('{') && topic(part).is_none();
        let number = first.split(['/', ':', '.', '_', '-']).find(is_number);
        number.or_else(|| first.split(['/', ':']).find(is_name)).map(GroupId::named)
    }

    /// Whether the type of the table says nothing about the value.
    pub fn is_encoded_by_program(&self) -> bool {
        matches!(self.of, Type::Bytes(_) | Type::Vec | Type::Unknown(_))
    }

    /// Whether the row is one of several with numbers as keys, as data has them.
    pub fn is_in_series(&self) -> bool {
        self.name.is_empty() && self.table.definition.rows > 2
    }

    /// Whether the row is named for a node, so that it may be the id of this node and not a vote.
    pub fn is_own_id(&self) -> bool {
        Words::of(self.name.as_bytes()).says_node()
    }

    pub fn is_hard_state_of_raft_rs(&self) -> bool {
        self.topic == Some(Topic::HardState) && is_evident_hard_state(&self.value)
    }

    /// Whether the row is in a table that has a vote for each of several numbered groups.
    pub fn is_one_of_many_votes(&self) -> bool {
        let is_vote = matches!(self.topic, Some(Topic::HardState | Topic::Vote));
        is_vote
            && has_number_keys(self.table)
            && self.table.definition.rows > 1
            && self.is_named_for_vote()
    }

    /// Whether the value says "nothing yet".
    pub fn is_blank(&self) -> bool {
        self.value.iter().all(|byte| *byte == 0) || matches!(&*self.value, b"null" | [0xc0 | 0xf6])
    }

    /// Whether the application has encoded the number 0 in eight bytes, which show no byte order.
    pub fn is_long_zero(&self) -> bool {
        self.is_encoded_by_program() && self.value == [0; 8]
    }

    /// Whether a name says that the row holds a term or a vote: its own, or that of a field in it.
    pub fn is_named_for_vote(&self) -> bool {
        let has_own_name = self.topic.is_some_and(Topic::is_term_or_vote);
        let has_field = || {
            let is_telling = |name: &String| {
                let words = Words::of(name.as_bytes());
                words.topic().is_some_and(Topic::is_term_or_vote) && words.is_of_raft()
            };
            named_leaves(self).iter().any(|leaf| leaf.path.first().is_some_and(is_telling))
        };
        has_own_name && (self.is_in_record_table || self.is_of_raft)
            || self.is_unexplained() && has_field()
    }

    /// Whether the row may be a record although its table has no name for records.
    pub fn may_be_record(&self) -> bool {
        self.is_in_record_table || self.table.definition.rows <= RECORD_TABLE_ROWS
    }

    /// If the row or one of its fields has the name of a purge mark: whether that has a value yet.
    pub fn purge_mark(&self) -> Option<bool> {
        let is_mark = |name: &String| Words::of(name.as_bytes()).names_purge_mark();
        if !self.may_be_record() || self.topic == Some(Topic::Snapshot) {
            return None;
        }
        let mut leaves = named_leaves(self).into_iter().filter(|leaf| !leaf.is_flag);
        let field = leaves.find(|leaf| leaf.path.last().is_some_and(is_mark));
        let of_field = field.map(|leaf| !matches!(leaf.value, Value::None | Value::Number(0)));
        of_field.or(is_mark(&self.name).then(|| !self.is_blank()))
    }

    /// Whether the key only resembles the name of a term or a vote.
    pub fn has_loose_name(&self) -> bool {
        let is_by_key = self.name != self.table.name;
        is_by_key && self.topic.is_some_and(Topic::is_term_or_vote) && !is_exact(&self.name)
    }

    /// Whether the topic is only that of the table, although the keys of that table name its rows.
    pub fn has_borrowed_topic(&self) -> bool {
        let has_words = self.key.iter().any(u8::is_ascii_alphabetic);
        let is_one_of_several = self.table.definition.rows > 1;
        self.name == self.table.name
            && self.key != self.name.as_bytes()
            && has_words
            && is_one_of_several
    }

    /// Whether a user of the state machine may have chosen this key, such as `term`, by chance.
    pub fn may_be_data(&self) -> bool {
        let name = Words::of(self.name.as_bytes());
        !self.is_in_record_table && ["term", "vote", "ballot"].iter().any(|word| name.is(word))
    }

    /// Whether the row is among Raft's state, and its name does not say what it is.
    pub fn is_unexplained(&self) -> bool {
        match self.topic {
            None => self.is_in_record_table && !Words::of(self.table.name.as_bytes()).says_log(),
            Some(Topic::State) => self.is_in_record_table || self.is_of_raft,
            Some(_) => false,
        }
    }
}

fn has_number_keys(table: &Table) -> bool {
    matches!(TableTypes::of(table).key.parsed(), Type::Unsigned(_))
}

fn is_reserved(of: &Type, key: &[u8]) -> bool {
    matches!((of, key), (Type::Unsigned(8), [_, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff]))
}

/// `text` with `{group}` for `name`, where that is a whole word or number of it.
fn with_group(text: &str, name: &str) -> Option<String> {
    let is_number = name.bytes().all(|byte| byte.is_ascii_digit());
    let joins =
        |letter: char| if is_number { letter.is_ascii_digit() } else { letter.is_alphanumeric() };
    let mut places = text
        .match_indices(name)
        .filter_map(|(at, _)| Some((text.get(..at)?, text.get(at + name.len()..)?)));
    let is_in_byte = |before: &str| before.rfind('{') > before.rfind('}');
    let (before, after) = places.find(|(before, after)| {
        !before.ends_with(joins) && !after.starts_with(joins) && !is_in_byte(before)
    })?;
    Some(format!("{before}{GROUP}{after}"))
}

/// The tables that are named for a purge mark, and stay empty until the first purge.
pub fn empty_purge_tables<'t>(
    tables: impl IntoIterator<Item = &'t Table>,
) -> impl Iterator<Item = &'t Table> {
    tables.into_iter().filter(|table| {
        let is_empty = table.definition.rows == 0 && !table.definition.is_multimap;
        is_empty && Words::of(table.name.as_bytes()).names_purge_mark()
    })
}

/// The rows that may be records, in the order of the file. Those of very large tables come last.
pub fn gather<'t>(pages: &Pages, tables: &'t [Table]) -> Result<Vec<RecordRow<'t>>, StoreError> {
    let mut gatherer =
        Gatherer { pages, buffer: PageBuffer::default(), rows: Vec::new(), bytes: 0 };
    let plain = tables.iter().filter(|table| !table.definition.is_multimap);
    let (short, long): (Vec<_>, Vec<_>) =
        plain.partition(|table| table.definition.rows <= SEARCHED_ROWS_MAX);
    for table in short {
        gatherer.add(table)?;
    }
    let is_vote = |row: &RecordRow<'_>| row.is_named_for_vote() && row.topic != Some(Topic::Term);
    let has_vote = gatherer.rows.iter().any(is_vote);
    for table in long {
        if !has_vote || is_for_each_group(table) {
            gatherer.add(table)?;
        }
    }
    Ok(gatherer.rows)
}

/// Whether a table that is not small may have a record for each of many groups.
fn is_for_each_group(table: &Table) -> bool {
    let words = Words::of(table.name.as_bytes());
    let has_numbers = has_number_keys(table);
    match words.topic() {
        Some(Topic::State) => {
            has_numbers && words.has(&["meta", "metadata", "state"]) && !words.says_log()
        }
        Some(Topic::Commit | Topic::Purge) => has_numbers,
        topic => topic.is_some_and(Topic::is_term_or_vote) && words.is_of_raft(),
    }
}

struct Gatherer<'p, 't> {
    pages: &'p Pages,
    /// Its clones share a limit on how much is read.
    buffer: PageBuffer,
    rows: Vec<RecordRow<'t>>,
    bytes: usize,
}

impl<'t> Gatherer<'_, 't> {
    fn add(&mut self, table: &'t Table) -> Result<(), StoreError> {
        let types = TableTypes::of(table);
        let key_type = types.key.parsed();
        let value_type = types.value.parsed();
        let takes_all = table.definition.rows <= SMALL_TABLE_ROWS || is_for_each_group(table);
        let walk = table.walk(self.pages, CONF_PAGE_NAME).with_buffer(self.buffer.clone());
        if !takes_all && matches!(key_type, Type::Unsigned(_) | Type::Signed(_)) {
            // A number names no record unless it is reserved, and the highest keys are in the last page.
            visit_rows(walk.backwards(), |leaf, row| {
                if is_reserved(&key_type, leaf.key(row)) {
                    self.rows.extend(RecordRow::new(
                        table,
                        &key_type,
                        &value_type,
                        leaf.key(row),
                        &leaf.value(row),
                    ));
                }
                if row + 1 < leaf.row_count() {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            })?;
            return Ok(());
        }
        let rows_max = ROWS_MAX.min(self.rows.len() + TABLE_ROWS_MAX);
        visit_rows(walk, |leaf, row| {
            let key = leaf.key(row);
            if (takes_all || may_name_record(key))
                && let Some(record) =
                    RecordRow::new(table, &key_type, &value_type, key, &leaf.value(row))
            {
                let names_record =
                    record.topic.is_some() && (record.is_in_record_table || record.is_of_raft);
                // Once memory is short, only a vote is still worth keeping.
                let has_room = self.bytes < KEPT_BYTES_MAX && self.rows.len() < ROWS_MAX / 2;
                if (takes_all || names_record) && (has_room || record.is_named_for_vote()) {
                    self.bytes += record.key.len() + record.value.len();
                    self.rows.push(record);
                }
            }
            let is_full = self.rows.len() >= rows_max || self.bytes > 2 * KEPT_BYTES_MAX;
            if is_full { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok(())
    }
}
