//! Habits of a store that make its rollback hard.

use fastrand::Rng;

use super::design::{Design, Home, Records};
use super::encoding::Field;
use super::history::History;
use super::pick;
use super::records::{Record, number, typed};
use crate::redb_layouts::tables::{Cell, Contents, Type};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    Plain,
    /// A row with this name counts the bytes of the entries.
    ByteCount(&'static str),
    /// A table repeats the term of each entry.
    TableOfTerms,
    /// The record of the vote ends with the last index, which equals the commit index at the conversion.
    EqualNumbers,
    /// Only term and vote are in the usual table.
    SeveralTables,
    /// The user declares this key, which the file contradicts.
    Contradicted(&'static str),
}

impl Style {
    pub fn draw(rng: &mut Rng) -> Style {
        let count = pick(rng, &["log_bytes", "used", "weight"]);
        let key = pick(rng, &["vote=ballot_box", "vote=elsewhere/vote"]);
        let styles = [
            Style::ByteCount(count),
            Style::TableOfTerms,
            Style::EqualNumbers,
            Style::SeveralTables,
            Style::Contradicted(key),
        ];
        if rng.bool() { Style::Plain } else { pick(rng, &styles) }
    }

    pub fn add_tables(self, contents: &mut Contents, histories: &[History]) {
        if self != Style::TableOfTerms {
            return;
        }
        for history in histories {
            let key_type = if history.group.is_some() { Type::U64U64 } else { Type::U64 };
            contents.create("terms", key_type, Type::U64);
            for at in &history.entries {
                let key = match history.group {
                    Some(group) => Cell::Plain([group, at.index].map(u64::to_le_bytes).concat()),
                    None => Cell::number(at.index),
                };
                contents.set("terms", &key, Some(&Cell::number(at.term)));
            }
        }
    }
}

impl History {
    pub(super) fn byte_count(&self) -> u64 {
        self.entries.iter().map(|at| 1000 + at.index % 97 + at.term).sum()
    }
}

impl Design {
    pub(super) fn add_last_index(&self, fields: &mut Vec<Field>, history: &History) {
        if self.style == Style::EqualNumbers {
            let last = history.last().map_or(0, |at| at.index);
            fields.push(number("last_index", "last_index", last));
        }
    }

    pub(super) fn in_style(&self, mut records: Vec<Record>, history: &History) -> Vec<Record> {
        match (self.style, &self.records) {
            (Style::ByteCount(name), Records::Typed(kind)) => {
                records.push(typed(kind, name, "derived", Some(history.byte_count())));
            }
            (Style::ByteCount(name), _) => {
                records.push(self.of_one(number(name, "derived", history.byte_count())));
            }
            (Style::SeveralTables, _) => {
                for record in &mut records {
                    let mut roles = record.places.iter().map(|(role, _)| *role);
                    let has_vote = roles.any(|role| ["current_term", "vote"].contains(&role));
                    if !has_vote && record.home.is_none() {
                        record.home = Some(Home::Shared { table: "progress", key: Type::Str });
                    }
                }
            }
            _ => {}
        }
        records
    }
}
