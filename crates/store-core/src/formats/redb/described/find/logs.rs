//! Lists the tables whose keys may be the indexes of a log, each with the pattern of these keys.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use super::gather::Small;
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
    /// Whether no key shows the pattern.
    pub is_guess: bool,
}

impl Candidate {
    pub fn has_groups(&self) -> bool {
        self.table.contains(GROUP) || self.key.contains("{group")
    }

    /// Whether `row` is no entry even if its key fits. In an empty log, a name of eight letters does.
    pub fn excludes(&self, row: &Small<'_>) -> bool {
        row.is_reserved || self.is_guess && row.key.len() == size_of::<u64>()
    }

    /// Whether the names of the table and its keys say "log", and whether they say "Raft".
    pub fn names(&self) -> (bool, bool) {
        let literal = self.key.split(['{', '}']).step_by(2).collect::<Vec<_>>().join(" ");
        let words = Words::of(format!("{} {literal}", self.table).as_bytes());
        (words.says_log() && words.topic().is_none_or(|it| it == Topic::State), words.says_raft())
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
    fn add(&mut self, index: u128) {
        self.neighbours += u64::from(index.abs_diff(self.previous) == 1);
        (self.keys, self.previous) = (self.keys + 1, index);
        (self.lowest, self.highest) = (self.lowest.min(index), self.highest.max(index));
    }

    fn is_consecutive(self) -> bool {
        self.neighbours * 2 >= self.keys - 1 || (self.highest - self.lowest) / 2 < self.keys.into()
    }
}

/// The bytes before an index in a key, and the pattern of the index.
type Split = (Vec<u8>, String);

/// Every way in which `key` may end in an index.
fn splits(key: &[u8], of: &Type) -> Vec<(Split, u128)> {
    let mut found = Vec::new();
    let digits = key.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    let (before, number) = key.split_at(key.len() - digits);
    if let Some((index, _)) = Number::Decimal
        .read(number)
        .filter(|_| !matches!(of, Type::Unknown(_)) && before.last() != Some(&0))
    {
        let is_padded = digits > 1 && number.first() == Some(&b'0');
        found.push((
            (
                before.to_vec(),
                if is_padded { format!("{{index:0{digits}}}") } else { "{index}".to_owned() },
            ),
            index,
        ));
    }
    let fixed = [Number::Big(8), Number::Little(8), Number::Big(4), Number::Little(4)];
    let varints =
        [Number::Varint, Number::Bincode].into_iter().filter(|_| matches!(of, Type::Unknown(None)));
    for form in fixed.into_iter().chain(varints).filter(|_| *of != Type::Text) {
        let Some((before, number)) =
            key.split_at_checked(key.len().wrapping_sub(form.width().unwrap_or(key.len())))
        else {
            continue;
        };
        let is_word = number.len() > 1 && number.iter().all(u8::is_ascii_graphic);
        let index = form.read(number).filter(|(_, len)| *len == number.len() && !is_word);
        found.extend(
            index.map(|(index, _)| ((before.to_vec(), format!("{{index:{form}}}")), index)),
        );
        // A number of eight bytes is not also one of four.
        if form == Number::Little(8) && found.iter().any(|(_, index)| *index < INDEX_END) {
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
            let key = leaf.key(row);
            let found = match &of {
                Type::Unsigned(_) | Type::Signed(_) | Type::Tuple(_) => {
                    let mut members = literal_members(&of, key).unwrap_or_default();
                    let index = members.pop().and_then(|last| last.parse().ok());
                    let before: String =
                        members.iter().map(|member| format!("{member},")).collect();
                    index
                        .map(|index| ((before.into_bytes(), "{index}".to_owned()), index))
                        .into_iter()
                        .collect()
                }
                _ => splits(of.content(key).and_then(|it| key.get(it)).unwrap_or_default(), &of),
            };
            if runs.len() >= PATTERNS_MAX {
                runs.retain(|_, run| run.keys > 1);
            }
            for (split, index) in found {
                let has_room = runs.len() < PATTERNS_MAX;
                match runs.get_mut(&split) {
                    Some(run) => run.add(index),
                    None if has_room => {
                        _ = runs.insert(
                            split,
                            Run {
                                keys: 1,
                                neighbours: 0,
                                previous: index,
                                lowest: index,
                                highest: index,
                            },
                        )
                    }
                    None => {}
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
    found.sort_by_key(|((_, form), run)| {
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
    let texts: Option<Vec<&str>> = prefixes
        .iter()
        .map(|it| str::from_utf8(it).ok().filter(|it| !it.contains(char::is_control)))
        .collect();
    if let Some(texts) = texts {
        let (before, after) = common_pattern(
            &texts.iter().map(|it| it.trim_end_matches([':', '/'])).collect::<Vec<_>>(),
        )
        .and_then(|it| it.around)
        .or_else(|| {
            // `common_pattern` is for tables, whose names have no colons.
            let (_, after) = texts.first()?.split_once(':')?;
            texts
                .iter()
                .all(|it| it.split_once(':').is_some_and(|(_, own)| own == after))
                .then(|| ("".into(), format!(":{}", after.trim_end_matches([':', '/'])).into()))
        })?;
        let end = texts.first()?.get(texts.first()?.trim_end_matches([':', '/']).len()..)?;
        let after = if after == ":" { "" } else { &after };
        return (!rest.is_empty()).then(|| {
            format!(
                "{}{GROUP}{}",
                literal(before.as_bytes()),
                literal(format!("{after}{end}").as_bytes())
            )
        });
    }
    GROUP_WIDTHS.into_iter().find_map(|width| {
        let (tag, number) = first.split_at_checked(first.len().checked_sub(width)?)?;
        let form =
            if number.first() == Some(&0) { Number::Big(width) } else { Number::Little(width) };
        let fits = |prefix: &&[u8]| prefix.len() == first.len() && prefix.starts_with(tag);
        rest.iter().all(fits).then(|| format!("{}{{group:{form}}}", literal(tag)))
    })
}

/// The places in one table where a log may be.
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
        return Ok(match of {
            Type::Unsigned(_) | Type::Signed(_) => vec![candidate("{index}".to_owned(), false)],
            Type::Tuple(tuple) if tuple.members.len() == 2 => {
                vec![candidate(format!("{GROUP},{{index}}"), false)]
            }
            Type::Bytes(Some(8)) => vec![candidate("{index:u64be}".to_owned(), false)],
            Type::Bytes(None) | Type::Vec => vec![candidate("{index:u64be}".to_owned(), true)],
            Type::Unknown(_) => vec![candidate("{index:u64le}".to_owned(), true)],
            Type::Text => vec![candidate("{index:020}".to_owned(), true)],
            _ => Vec::new(),
        });
    }
    let Some(((_, form), _)) = runs.first() else { return Ok(Vec::new()) };
    let prefixes: Vec<&[u8]> =
        runs.iter().filter(|((_, own), _)| own == form).map(|((it, _), _)| &it[..]).collect();
    let with_groups =
        grouped(&prefixes, &of).filter(|_| of.has_known_order()).map(|prefix| prefix + form);
    let shown = |prefix: &[u8]| {
        if let Type::Tuple(_) = of {
            String::from_utf8_lossy(prefix).into_owned()
        } else {
            literal(prefix)
        }
    };
    let mut seen = Vec::new();
    let distinct = runs.iter().filter(|((prefix, _), _)| {
        let is_new = !seen.contains(&prefix);
        seen.push(prefix);
        is_new
    });
    let plain = distinct.take(PATTERNS_TRIED).map(|((prefix, form), _)| shown(prefix) + form);
    Ok(with_groups.into_iter().chain(plain).map(|key| candidate(key, false)).collect())
}

/// Adds a candidate with `{group}` in its name for tables whose names differ in one part only.
pub fn add_tables_of_groups(candidates: &mut Vec<Candidate>) {
    let mut by_key: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for candidate in candidates.iter().filter(|it| it.names().0 && !it.has_groups()) {
        by_key.entry(&candidate.key).or_default().push(&candidate.table);
    }
    let grouped = by_key.into_iter().filter_map(|(key, tables)| {
        let names = common_pattern(&tables)?;
        let is_group = |table: &&str| {
            let group = names.group(table).unwrap_or_default();
            !Words::of(group.name().unwrap_or_default().as_bytes()).names_purpose()
        };
        let has_groups = tables.iter().any(is_group);
        let (before, after) = names.around.filter(|_| has_groups)?;
        Some(Candidate {
            table: format!("{before}{GROUP}{after}"),
            key: key.to_owned(),
            is_guess: false,
        })
    });
    let grouped: Vec<Candidate> = grouped.collect();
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
