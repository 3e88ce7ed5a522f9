//! The section `[file]` of a layout. A redb file shows these facts itself, so only the rollback of a
//! node that never had the file, the table or the record needs them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::api::RedbFormat;
use crate::formats::redb::described::layout::{LayoutPart, quoted};
use crate::formats::redb::types::{StoredType, TableTypes};

const ARROW: &str = " -> ";
const CLASS: &str = ", class ";
const WIDTH: &str = ", width ";
/// A conversion with own records takes no more tables, and a printed layout must stay readable.
pub(super) const OTHER_TABLES_MAX: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileSection {
    format: u8,
    /// Whether redb 2.6 has written format 3.
    #[serde(default)]
    redb_2: bool,
    /// `KEY -> VALUE` for each table.
    #[serde(default)]
    types: BTreeMap<String, String>,
    /// The same for the file's other tables. Only a log with own records needs them.
    #[serde(default)]
    other_tables: BTreeMap<String, String>,
    /// The records with bytes that no field describes, as `TABLE/KEY`. Rollback cannot create them.
    #[serde(default)]
    pub(super) incomplete: BTreeSet<String>,
    /// Whether the program is known to store no commit index.
    #[serde(default)]
    pub(super) no_commit: bool,
    /// Whether the program is known to store no purge mark.
    #[serde(default)]
    pub(super) no_purge_mark: bool,
}

impl FileSection {
    pub(super) fn new(
        format: RedbFormat,
        types: &BTreeMap<String, TableTypes>,
        incomplete: BTreeSet<String>,
        no_commit: bool,
    ) -> FileSection {
        FileSection {
            format: format.number(),
            redb_2: format == RedbFormat::V3OfRedb2,
            types: types
                .iter()
                .map(|(table, types)| (table.clone(), line(types, format)))
                .collect(),
            other_tables: BTreeMap::new(),
            incomplete,
            no_commit,
            no_purge_mark: false,
        }
    }

    /// Adds a table that has no row of the log, unless it is listed already, or too many are.
    pub(super) fn add_other_table(&mut self, name: &str, types: &TableTypes) {
        let is_full = self.other_tables.len() >= OTHER_TABLES_MAX;
        if let Ok(format) = self.format()
            && !is_full
            && !self.types.contains_key(name)
        {
            self.other_tables.insert(name.to_owned(), line(types, format));
        }
    }

    /// The types of every table in the file. Empty if the section is invalid.
    pub(super) fn all_types(&self) -> BTreeMap<String, TableTypes> {
        let lists = self.lists().into_iter();
        lists.flat_map(|(name, lines)| self.types_in(name, lines).unwrap_or_default()).collect()
    }

    /// The lists of tables, with their names in the section.
    fn lists(&self) -> [(&'static str, &BTreeMap<String, String>); 2] {
        [("types", &self.types), ("other_tables", &self.other_tables)]
    }

    pub(super) fn format(&self) -> Result<RedbFormat, String> {
        if self.redb_2 && self.format == RedbFormat::V3.number() {
            return Ok(RedbFormat::V3OfRedb2);
        }
        RedbFormat::of_number(self.format)
            .ok_or_else(|| format!("expected 2 or 3 as the file format, found {}", self.format))
    }

    /// The types of each table of the log, or the part of the section that is wrong, and why.
    pub(super) fn located_types(
        &self,
    ) -> Result<BTreeMap<String, TableTypes>, (LayoutPart, String)> {
        for (name, lines) in self.lists() {
            self.types_in(name, lines)?;
        }
        self.types_in("types", &self.types)
    }

    fn types_in(
        &self,
        list: &str,
        lines: &BTreeMap<String, String>,
    ) -> Result<BTreeMap<String, TableTypes>, (LayoutPart, String)> {
        let format =
            self.format().map_err(|what| (LayoutPart::value(&["file", "format"]), what))?;
        let stored = |words: &str| {
            let Some((name, rest)) = words.rsplit_once(CLASS) else {
                return StoredType::built_in(words.trim(), format);
            };
            let (class, width) = match rest.split_once(WIDTH) {
                Some((class, width)) => (class, Some(width.parse::<u16>().ok()?.into())),
                None => (rest, None),
            };
            StoredType::checked(class.parse().ok()?, name, width)
        };
        let table = |(table, line): (&String, &String)| {
            let types = line.split_once(ARROW).and_then(|(key, value)| {
                Some((table.clone(), TableTypes { key: stored(key)?, value: stored(value)? }))
            });
            types.ok_or_else(|| {
                let what = format!("expected types such as \"u64 -> &[u8]\" for the table {table:?}, found {line:?}");
                (LayoutPart::value(&["file", list, table]), what)
            })
        };
        lines.iter().map(table).collect()
    }

    /// The lines of the section after its heading.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!("format = {}", self.format)];
        if self.redb_2 {
            lines.push("redb_2 = true".to_owned());
        }
        for (list, tables) in self.lists() {
            for (table, types) in tables {
                lines.push(format!("{list}.{} = {}", quoted(table), quoted(types)));
            }
        }
        if !self.incomplete.is_empty() {
            let records: Vec<String> = self.incomplete.iter().map(|name| quoted(name)).collect();
            lines.push(format!("incomplete = [{}]", records.join(", ")));
        }
        if self.no_commit {
            lines.push("no_commit = true".to_owned());
        }
        if self.no_purge_mark {
            lines.push("no_purge_mark = true".to_owned());
        }
        lines
    }
}

/// `KEY -> VALUE` for a table in a file of this `format`.
fn line(types: &TableTypes, format: RedbFormat) -> String {
    let words = |stored: &StoredType| {
        let StoredType { class, name, width } = stored;
        if StoredType::built_in(name, format).as_ref() == Some(stored) {
            return name.clone();
        }
        let width = width.map(|width| format!("{WIDTH}{width}")).unwrap_or_default();
        format!("{name}{CLASS}{class}{width}")
    };
    format!("{}{ARROW}{}", words(&types.key), words(&types.value))
}
