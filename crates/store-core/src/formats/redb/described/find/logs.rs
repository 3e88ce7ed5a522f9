//! Lists the candidates: the tables whose keys may be the indexes of a log, each with a pattern of keys.
//!
//! 1. Each key is split into a prefix and an index in every possible way. The keys with the same prefix
//!    and the same form of index are a [`Run`]. A run counts if its indexes are mostly consecutive.
//! 2. The longest runs of a table are candidates. If their prefixes may be groups, a pattern with
//!    `{group}` is a candidate too.
//! 3. An empty table is a candidate with the usual pattern for its type of key. So is a table that has
//!    a vote and no run.
//! 4. Tables that are named as logs, and whose names differ in one part only, are also a candidate
//!    together.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use super::gather::RecordRow;
use crate::api::{Names, StoreError};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::described::field::Number;
use crate::formats::redb::described::key::{GROUP, literal, literal_members};
use crate::formats::redb::described::rows::visit_rows;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::search::common_pattern;
use crate::formats::redb::tables::{LOG_PAGE_NAME, Table};
use crate::formats::redb::types::{TableTypes, Type};
use crate::formats::redb::words::{Topic, Words};
use raftlog_model::SharedSort;

/// How many keys are read at each end of a table.
const END_KEYS: usize = 2_048;
/// How many patterns are followed in one table. The keys of users have any number of them.
const PATTERNS_MAX: usize = 512;
/// No log has come near this index, but times and hashes are above it.
const INDEX_END: u128 = 1 << 40;
/// A shorter prefix in bytes is a tag, and no group.
const GROUP_WIDTHS: [usize; 2] = [8, 4];

/// Where a log may be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The name of the table, or the pattern of several.
    pub table: String,
    pub key: String,
    /// Whether the pattern is only assumed, because neither a key nor the type of the keys shows it.
    pub is_guess: bool,
}

impl Candidate {
    pub fn has_groups(&self) -> bool {
        self.table.contains(GROUP) || self.key.contains("{group")
    }

    /// Whether `row` is not an entry even if its key fits. A name of eight letters fits a guessed pattern.
    pub fn excludes(&self, row: &RecordRow<'_>) -> bool {
        row.is_reserved || self.is_guess && row.key.len() == size_of::<u64>()
    }

    /// Whether the names of the table and its keys say "log", and whether they say "Raft".
    pub fn names(&self) -> (bool, bool) {
        let literal = self.key.split(['{', '}']).step_by(2).collect::<Vec<_>>().join(" ");
        let words = Words::of(format!("{} {literal}", self.table).as_bytes());
        (
            words.says_log() && words.topic().is_none_or(|topic| topic == Topic::State),
            words.says_raft(),
        )
    }
}

/// The indexes in the keys of one pattern.
#[derive(Clone, Copy)]
struct Run {
    keys: u64,
    /// How many keys are next to the one before them.
    neighbours: u64,
    previous: u128,
    lowest: u128,
    highest: u128,
}

impl Run {
    fn new(index: u128) -> Run {
        Run { keys: 1, neighbours: 0, previous: index, lowest: index, highest: index }
    }

    fn add(&mut self, index: u128) {
        self.neighbours += u64::from(index.abs_diff(self.previous) == 1);
        self.keys += 1;
        self.previous = index;
        self.lowest = self.lowest.min(index);
        self.highest = self.highest.max(index);
    }

    fn is_consecutive(self) -> bool {
        self.neighbours * 2 >= self.keys - 1 || (self.highest - self.lowest) / 2 < self.keys.into()
    }
}

/// The bytes before an index in a key, and the pattern of the index.
type Split = (Vec<u8>, String);

/// Every way in which `key` may end in an index.
fn splits(key: &[u8], of: &Type) -> Vec<(Split, u128)> {
    use Number::{Big, Little};
    let mut found = Vec::new();
    if let Type::Unsigned(_) | Type::Signed(_) | Type::Tuple(_) = of {
        let mut members = literal_members(of, key).unwrap_or_default();
        if let Some(last) = members.pop()
            && let Ok(index) = last.parse()
        {
            let before: String = members.iter().map(|member| format!("{member},")).collect();
            found.push(((before.into_bytes(), "{index}".to_owned()), index));
        }
        return found;
    }
    let key = of.content(key).and_then(|content| key.get(content)).unwrap_or_default();
    let digits = key.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    let (before, number) = key.split_at(key.len() - digits);
    // After a zero byte, the digits are more likely the end of a binary number.
    let may_be_text = !matches!(of, Type::Unknown(_)) && before.last() != Some(&0);
    if may_be_text && let Some((index, _)) = Number::Decimal.read(number) {
        let is_padded = digits > 1 && number.first() == Some(&b'0');
        let form = if is_padded { format!("{{index:0{digits}}}") } else { "{index}".to_owned() };
        found.push(((before.to_vec(), form), index));
    }
    let forms: &[Number] = match of {
        Type::Text => &[],
        Type::Unknown(None) => {
            &[Big(8), Little(8), Big(4), Little(4), Number::Varint, Number::Bincode]
        }
        _ => &[Big(8), Little(8), Big(4), Little(4)],
    };
    for &form in forms {
        let width = form.width().unwrap_or(key.len());
        let Some(start) = key.len().checked_sub(width) else { continue };
        let (before, number) = key.split_at(start);
        let is_word = width > 1 && number.iter().all(u8::is_ascii_graphic);
        if !is_word
            && let Some((index, len)) = form.read(number)
            && len == width
        {
            found.push(((before.to_vec(), format!("{{index:{form}}}")), index));
        }
        // A number of eight bytes is not also one of four.
        if form == Little(8) && found.iter().any(|(_, index)| *index < INDEX_END) {
            break;
        }
    }
    found.retain(|(_, index)| *index < INDEX_END);
    found
}

/// The patterns of the keys of `table` that count up. With `reads_all`, the middle of a long table is
/// searched too.
fn runs(
    pages: &Pages,
    table: &Table,
    reads_all: bool,
    buffer: &PageBuffer,
) -> Result<Vec<(Split, Run)>, StoreError> {
    let of = TableTypes::of(table).key.parsed();
    let mut runs: BTreeMap<Split, Run> = BTreeMap::new();
    let is_long = table.definition.rows > 2 * END_KEYS as u64 && !reads_all;
    let walk = || table.walk(pages, LOG_PAGE_NAME).with_buffer(buffer.clone());
    for walk in [walk()].into_iter().chain(is_long.then(|| walk().backwards())) {
        let mut keys = 0;
        visit_rows(walk, |leaf, row| {
            // Make room by forgetting the patterns that only one key has.
            if runs.len() >= PATTERNS_MAX {
                runs.retain(|_, run| run.keys > 1);
            }
            for (split, index) in splits(leaf.key(row), &of) {
                if let Some(run) = runs.get_mut(&split) {
                    run.add(index);
                } else if runs.len() < PATTERNS_MAX {
                    runs.insert(split, Run::new(index));
                }
            }
            keys += 1;
            if is_long && keys >= END_KEYS {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
    }
    let mut found: Vec<_> = runs.into_iter().filter(|(_, run)| run.is_consecutive()).collect();
    // A padded number outgrows its zeros, and the index 0 reads the same in both byte orders.
    found.order_by_key(|((_, form), run)| {
        (std::cmp::Reverse(run.keys), run.lowest, form.contains("le}"))
    });
    Ok(found)
}

/// The pattern with `{group}` that fits all these prefixes of keys.
fn grouped(prefixes: &[&[u8]], of: &Type) -> Option<String> {
    let (first, rest) = prefixes.split_first()?;
    if let Type::Tuple(_) = of {
        let (_, after) = str::from_utf8(first).ok()?.split_once(',')?;
        return Some(format!("{GROUP},{after}"));
    }
    let as_text =
        |prefix| str::from_utf8(prefix).ok().filter(|text| !text.contains(char::is_control));
    if let Some(texts) = prefixes.iter().copied().map(as_text).collect::<Option<Vec<_>>>() {
        return grouped_texts(&texts);
    }
    GROUP_WIDTHS.into_iter().find_map(|width| {
        let (tag, number) = first.split_at_checked(first.len().checked_sub(width)?)?;
        let form =
            if number.first() == Some(&0) { Number::Big(width) } else { Number::Little(width) };
        let fits = |prefix: &&[u8]| prefix.len() == first.len() && prefix.starts_with(tag);
        rest.iter().all(fits).then(|| format!("{}{{group:{form}}}", literal(tag)))
    })
}

/// The pattern with `{group}` that fits these prefixes of text keys, if there are at least two.
fn grouped_texts(texts: &[&str]) -> Option<String> {
    const SEPARATORS: [char; 2] = [':', '/'];
    let [first, _, ..] = texts else { return None };
    let names = Vec::from_iter(texts.iter().map(|text| text.trim_end_matches(SEPARATORS)));
    let (before, after) = match common_pattern(&names) {
        Some(pattern) => pattern.around?,
        // `common_pattern` is for tables, whose names have no colons.
        None => {
            let (_, after) = first.split_once(':')?;
            if !texts.iter().all(|text| text.split_once(':').is_some_and(|(_, own)| own == after)) {
                return None;
            }
            ("".into(), format!(":{}", after.trim_end_matches(SEPARATORS)).into())
        }
    };
    let end = first.strip_prefix(names.first()?)?;
    let after = if after == ":" { "" } else { &after };
    Some(format!(
        "{}{GROUP}{}",
        literal(before.as_bytes()),
        literal(format!("{after}{end}").as_bytes())
    ))
}

/// The candidates in one table. `reads_all` says that the table has a vote, and is searched completely.
pub fn candidates_in(
    pages: &Pages,
    table: &Table,
    reads_all: bool,
    buffer: &PageBuffer,
) -> Result<Vec<Candidate>, StoreError> {
    /// The state machine may have keys that count up, too.
    const PATTERNS_TRIED: usize = 4;
    let of = TableTypes::of(table).key.parsed();
    let candidate = |key: String, is_guess| Candidate { table: table.name.clone(), key, is_guess };
    let runs = runs(pages, table, reads_all, buffer)?;
    // A table that is also for the records has rows before its first entry.
    if table.definition.rows == 0 || reads_all && runs.is_empty() {
        let (key, is_guess) = match of {
            Type::Unsigned(_) | Type::Signed(_) => ("{index}", false),
            Type::Tuple(tuple) if tuple.members.len() == 2 => {
                (&*format!("{GROUP},{{index}}"), false)
            }
            Type::Bytes(Some(8)) => ("{index:u64be}", false),
            Type::Bytes(None) | Type::Vec => ("{index:u64be}", true),
            Type::Unknown(_) => ("{index:u64le}", true),
            Type::Text => ("{index:020}", true),
            _ => return Ok(Vec::new()),
        };
        return Ok(vec![candidate(key.to_owned(), is_guess)]);
    }
    let Some(((_, form), _)) = runs.first() else { return Ok(Vec::new()) };
    let prefixes: Vec<&[u8]> = runs
        .iter()
        .filter(|((_, own), _)| own == form)
        .map(|((prefix, _), _)| &prefix[..])
        .collect();
    let mut found = Vec::new();
    if of.has_known_order()
        && let Some(prefix) = grouped(&prefixes, &of)
    {
        found.push(candidate(prefix + form, false));
    }
    // Of the runs with the same prefix, only the first is tried.
    let mut seen = BTreeSet::new();
    for ((prefix, form), _) in
        runs.iter().filter(|((prefix, _), _)| seen.insert(prefix)).take(PATTERNS_TRIED)
    {
        let prefix = match of {
            Type::Tuple(_) => String::from_utf8_lossy(prefix).into_owned(),
            _ => literal(prefix),
        };
        found.push(candidate(prefix + form, false));
    }
    Ok(found)
}

/// Adds a candidate with `{group}` in its name for tables whose names differ in one part only.
pub fn add_tables_of_groups(candidates: &mut Vec<Candidate>) {
    let mut by_key: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for candidate in
        candidates.iter().filter(|candidate| candidate.names().0 && !candidate.has_groups())
    {
        by_key.entry(&candidate.key).or_default().push(&candidate.table);
    }
    let mut grouped = Vec::new();
    for (key, tables) in by_key {
        let Some(names) = common_pattern(&tables) else { continue };
        // If every name differs by a word for the purpose of a table, the tables are not groups.
        let has_groups = tables.iter().any(|table| {
            let group = names.group(table).unwrap_or_default();
            !Words::of(group.name().unwrap_or_default().as_bytes()).names_purpose()
        });
        if has_groups && let Some((before, after)) = names.around {
            let table = format!("{before}{GROUP}{after}");
            grouped.push(Candidate { table, key: key.to_owned(), is_guess: false });
        }
    }
    candidates.splice(..0, grouped);
}

/// Gives the `candidates` the pattern in `names` if they are all in one table. A single table does not
/// show that a part of its name is a group.
pub fn name_only_group(candidates: &mut [Candidate], names: &Names) {
    let Some((before, after)) = &names.around else { return };
    let Some(table) = candidates.first().map(|first| first.table.clone()) else { return };
    let is_named = names.group(&table).is_some_and(|group| group.name().is_some());
    if !is_named || candidates.iter().any(|other| other.table != table || other.has_groups()) {
        return;
    }
    for candidate in candidates {
        candidate.table = format!("{before}{GROUP}{after}");
    }
}
