//! The redb file that a program would have written, and what may differ in it.

use std::collections::BTreeSet;

use super::encoding::Serialiser;
use crate::redb_layouts::tables::{Cell, Contents, Type};

pub struct Files {
    pub contents: Contents,
    serialiser: Serialiser,
    /// The rows that say "not purged". A new node lacks them, so its program copes with that.
    blanks: BTreeSet<(String, Vec<u8>)>,
}

impl Files {
    pub fn new(contents: Contents, serialiser: Serialiser) -> Files {
        Files { contents, serialiser, blanks: BTreeSet::new() }
    }

    pub fn set(&mut self, table: &str, key: &Cell, value: Option<&Cell>, is_blank: bool) {
        self.contents.set(table, key, value);
        self.blanks.extend(is_blank.then(|| (table.to_owned(), key.stored(self.contents.format))));
    }

    /// Whether two values are the same but for the order of their members.
    fn decode_alike(&self, one: &[u8], other: &[u8]) -> bool {
        /// A length of redb and a wrapper of the program may precede the value.
        const PREFIX_MAX: usize = 12;
        let common = one.iter().zip(other).take_while(|(a, b)| a == b).take(PREFIX_MAX).count();
        one.len() == other.len()
            && (0..=common).any(|start| {
                let decoded = self.serialiser.decode(&one[start..]);
                decoded.is_some() && decoded == self.serialiser.decode(&other[start..])
            })
    }

    /// Asserts that the program finds the same in `found`. It creates a table that is missing.
    pub fn assert_matches(&self, found: &Contents) {
        assert_eq!(found.format, self.contents.format, "file format");
        let (mut expected, mut found) = (self.contents.clone(), found.clone());
        for (name, table) in &mut expected.tables {
            let stored = found.tables.get(name);
            let row = |key: &Vec<u8>| stored.and_then(|table| table.rows.get(key));
            let is_blank = |key: &Vec<u8>| self.blanks.contains(&(name.clone(), key.clone()));
            table.rows.retain(|key, _| row(key).is_some() || !is_blank(key));
            for (key, value) in &mut table.rows {
                if let Some(row) =
                    row(key).filter(|row| *row != value && self.decode_alike(row, value))
                {
                    value.clone_from(row);
                }
            }
        }
        expected.tables.retain(|name, it| !it.rows.is_empty() || found.tables.contains_key(name));
        found.tables.retain(|name, it| !it.rows.is_empty() || expected.tables.contains_key(name));
        expected.assert_same_tables(&found);
    }
}

/// The table `kv` of a state machine.
pub fn add_machine_table(contents: &mut Contents) {
    contents.create("kv", Type::Str, Type::Bytes);
    for number in 1..=17 {
        contents.set(
            "kv",
            &Cell::text(&format!("job-{number}")),
            Some(&Cell::Plain(balance(number))),
        );
    }
}

pub fn balance(number: u64) -> Vec<u8> {
    format!("{{\"balance\":{}}}", number * 31 % 17).into_bytes()
}
