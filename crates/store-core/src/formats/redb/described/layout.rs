//! The layout of a log: which table holds its entries, and where its terms and its vote are.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};

use serde::de::{self, IntoDeserializer, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use crate::api::{PrintedLayout, RedbSchema};
use crate::codec::ValueCodec;
use crate::formats::embedded::Question;
use crate::formats::redb::described::field::Field;
use crate::formats::redb::described::file_section::FileSection;
use crate::formats::redb::described::guesses::Guesses;
use crate::formats::redb::described::key::GROUP;
use crate::formats::redb::described::reading::{Given, print};
use crate::formats::redb::types::TableTypes;
use raftlog_model::StableMap;

/// Each row of a table is compared with each record, so their number needs a limit.
pub const RECORDS_MAX: usize = 256;

/// The contents of a layout file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct LogLayout {
    pub(super) version: u32,
    /// Earlier releases refuse a layout with this section, so a FastLog does not record it here.
    #[serde(default, skip_serializing)]
    pub(super) file: Option<FileSection>,
    /// Not recorded either, for the same reason.
    #[serde(default, skip_serializing)]
    pub(super) guessed: Guesses,
    pub(in crate::formats) log: Log,
    #[serde(default, rename = "record")]
    pub(in crate::formats) records: Vec<Record>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Log {
    pub table: String,
    pub key: String,
    /// `None` if the terms are not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term: Option<Field>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<Field>,
    /// The node that proposed the entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<Field>,
    /// The name of a codec that tells the kind of an entry, and the members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub codec: Option<String>,
}

/// A row that is no entry, but goes with the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Record {
    pub table: String,
    pub key: String,
    #[serde(flatten)]
    pub fields: BTreeMap<Role, Field>,
}

/// The derived code would buffer the fields, and so lose the position of an error in a layout file.
impl<'de> Deserialize<'de> for Record {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Record, D::Error> {
        deserializer.deserialize_map(RecordVisitor)
    }
}

struct RecordVisitor;

#[derive(Deserialize)]
#[serde(try_from = "String")]
enum RecordKey {
    Table,
    Key,
    Field(Role),
}

impl TryFrom<String> for RecordKey {
    type Error = de::value::Error;

    fn try_from(name: String) -> Result<RecordKey, Self::Error> {
        match name.as_str() {
            "table" => Ok(RecordKey::Table),
            "key" => Ok(RecordKey::Key),
            role => Role::deserialize(role.into_deserializer()).map(RecordKey::Field),
        }
    }
}

impl<'de> Visitor<'de> for RecordVisitor {
    type Value = Record;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a record with a table and a key")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Record, A::Error> {
        let mut table = None;
        let mut key = None;
        let mut fields = BTreeMap::new();
        while let Some(name) = map.next_key()? {
            match name {
                RecordKey::Table => table = Some(map.next_value()?),
                RecordKey::Key => key = Some(map.next_value()?),
                RecordKey::Field(role) => _ = fields.insert(role, map.next_value()?),
            }
        }
        let table = table.ok_or_else(|| de::Error::missing_field("table"))?;
        Ok(Record { table, key: key.ok_or_else(|| de::Error::missing_field("key"))?, fields })
    }
}

/// A part of a layout file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LayoutPart {
    /// The value under these nested keys.
    Value(Vec<String>),
    /// The record at this position.
    Record(usize),
}

impl LayoutPart {
    pub(super) fn value(keys: &[&str]) -> LayoutPart {
        LayoutPart::Value(keys.iter().copied().map(str::to_owned).collect())
    }
}

macro_rules! roles {
    ($($role:ident $name:literal,)*) => {
        /// What a field of a record holds. `docs/redb.md` explains each.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum Role { $(#[serde(rename = $name)] $role,)* }

        impl Role {
            const NAMES: &[&str] = &[$($name,)*];

            pub fn as_str(self) -> &'static str {
                match self { $(Role::$role => $name,)* }
            }
        }
    };
}

roles! {
    CurrentTerm "current_term",
    VoteTerm "vote_term",
    Vote "vote",
    Granted "granted",
    Commit "commit",
    CommitTerm "commit_term",
    CommitLeader "commit_leader",
    Purged "purged",
    PurgedTerm "purged_term",
    PurgedLeader "purged_leader",
    FirstIndex "first_index",
    LastIndex "last_index",
    LastTerm "last_term",
    LastLeader "last_leader",
    NextIndex "next_index",
    Entries "entries",
    Snapshot "snapshot",
    SnapshotTerm "snapshot_term",
    Applied "applied",
}

impl Role {
    pub fn is_term_or_vote(self) -> bool {
        matches!(self, Role::CurrentTerm | Role::VoteTerm | Role::Vote | Role::Granted)
    }

    /// Whether this is the term or the leader beside an index.
    pub fn is_part_of_id(self) -> bool {
        use Role::*;
        matches!(
            self,
            CommitTerm | CommitLeader | PurgedTerm | PurgedLeader | LastLeader | SnapshotTerm
        )
    }

    /// The role of the index, or of the current term, that this role belongs to.
    pub fn family(self) -> Role {
        use Role::*;
        match self {
            VoteTerm | Vote | Granted => CurrentTerm,
            CommitTerm | CommitLeader => Commit,
            PurgedTerm | PurgedLeader => Purged,
            LastTerm | LastLeader => LastIndex,
            SnapshotTerm => Snapshot,
            other => other,
        }
    }

    /// Whether the value is the id of a node, which need not be a number.
    pub fn is_node(self) -> bool {
        matches!(self, Role::Vote | Role::CommitLeader | Role::PurgedLeader | Role::LastLeader)
    }

    pub fn is_of_state_machine(self) -> bool {
        matches!(self, Role::Snapshot | Role::SnapshotTerm | Role::Applied)
    }
}

impl Record {
    pub(super) fn has(&self, role: Role) -> bool {
        self.fields.contains_key(&role)
    }

    pub(super) fn has_term_or_vote(&self) -> bool {
        self.fields.keys().any(|role| role.is_term_or_vote())
    }

    /// The value of this record among the stable keys of a group.
    pub(super) fn bytes_in<'s>(&self, stable: &'s StableMap) -> Option<&'s [u8]> {
        Some(&stable.get(&self.stable_key())?.bytes)
    }

    pub(super) fn is_in(&self, stable: &StableMap) -> bool {
        self.bytes_in(stable).is_some()
    }

    /// Whether the index and the term of its purge mark have one field, because they were equal.
    pub(super) fn has_unordered_mark(&self) -> bool {
        let term = self.fields.get(&Role::PurgedTerm);
        term.is_some_and(|field| !field.is_unknown()) && term == self.fields.get(&Role::Purged)
    }

    /// The stable key under which other formats keep this record.
    pub fn stable_key(&self) -> Vec<u8> {
        self.name().into_bytes()
    }

    /// The stable key as text.
    pub(super) fn name(&self) -> String {
        format!("{}/{}", self.table, self.key)
    }

    /// Whether the record stays with the log when the state machine gets a file of its own.
    pub fn is_of_log(&self) -> bool {
        self.fields.keys().any(|role| !role.is_of_state_machine())
    }

    /// Whether the state machine writes this record too, so that a split gives it to both files. A
    /// second copy of the vote would look like a second log.
    pub fn is_shared(&self) -> bool {
        self.is_of_log()
            && self.fields.keys().any(|role| role.is_of_state_machine())
            && !self.has_term_or_vote()
    }

    pub fn words(&self) -> String {
        place_words(&self.table, &self.key)
    }
}

/// A message shows at most this many characters of a line or a value of a layout file.
pub const VALUE_CHARS_MAX: usize = 120;

/// `text` without its middle, if it is too long.
pub fn shortened(text: &str, chars_max: usize) -> String {
    let count = text.chars().count();
    let half = chars_max / 2;
    if count <= chars_max {
        return text.to_owned();
    }
    text.chars().take(half).chain("...".chars()).chain(text.chars().skip(count - half)).collect()
}

/// A row, for a message.
pub fn place_words(table: &str, key: &str) -> String {
    let [table, key] = [table, key].map(|name| shortened(name, VALUE_CHARS_MAX));
    match key.as_str() {
        "" => format!("table {}", table.escape_debug()),
        _ => format!("key {} of table {}", key.escape_debug(), table.escape_debug()),
    }
}

impl LogLayout {
    /// The version of the layout file.
    pub const VERSION: u32 = 1;

    /// What is wrong with a layout that was read from a file, whatever log it is used for: the part that
    /// it is about, and what was expected and found.
    #[doc(hidden)]
    pub fn flaw(&self) -> Option<(LayoutPart, String)> {
        if self.records.len() > RECORDS_MAX {
            let count = self.records.len();
            let what = format!("expected at most {RECORDS_MAX} records, found {count}");
            return Some((LayoutPart::Record(RECORDS_MAX), what));
        }
        if let Some(name) = &self.log.codec
            && self.codec().is_none()
        {
            let what = format!("expected a value of --redb-codec as the codec, found {name:?}");
            return Some((LayoutPart::value(&["log", "codec"]), what));
        }
        if let Some(file) = &self.file
            && let Err(flaw) = file.located_types()
        {
            return Some(flaw);
        }
        let mut seen = BTreeSet::new();
        let (at, twice) = self
            .records
            .iter()
            .enumerate()
            .find(|(_, record)| !seen.insert(record.stable_key()))?;
        Some((
            LayoutPart::Record(at),
            format!("expected each record once, found {} twice", twice.words()),
        ))
    }

    /// The keys that a section of a layout file may have. The name of the top level is empty.
    #[doc(hidden)]
    pub fn keys_of(section: &str) -> Vec<&'static str> {
        match section {
            "" => vec!["version", "guessed", "file", "log", "record"],
            "file" => vec![
                "format",
                "redb_2",
                "types",
                "other_tables",
                "incomplete",
                "no_commit",
                "no_purge_mark",
            ],
            "log" => vec!["table", "key", "term", "index", "leader", "codec"],
            "record" => [&["table", "key"], Role::NAMES].concat(),
            _ => Vec::new(),
        }
    }

    /// The options that open a log with this layout. `file` is where the user keeps it.
    pub fn as_schema(&self, file: &str) -> RedbSchema {
        Given {
            layout: self.clone(),
            file: Some(file.to_owned()),
            corrects: true,
            is_optional: false,
            is_recorded: false,
            is_of_own_records: false,
            types: None,
        }
        .into()
    }

    /// The layout in `schema`, if the user has given it.
    pub fn given_in(schema: &RedbSchema) -> Option<LogLayout> {
        let Given { layout, corrects, .. } = Given::in_schema(schema)?;
        corrects.then_some(layout)
    }

    /// A layout without records.
    pub(super) fn of_log(log: Log) -> LogLayout {
        let guessed = Guesses::default();
        LogLayout { version: LogLayout::VERSION, file: None, guessed, log, records: Vec::new() }
    }

    /// The layout as a file.
    pub fn printed(&self) -> PrintedLayout {
        print(self, self, Vec::new(), &|_| Vec::new())
    }

    /// The layout as it is once the user has confirmed its guesses.
    #[doc(hidden)]
    pub fn with_confirmed_guesses(self) -> LogLayout {
        LogLayout { guessed: Guesses::default(), ..self }
    }

    /// The comments with which a layout file ends if its rollback has these open `questions`.
    #[doc(hidden)]
    pub fn comments_about(questions: &[Question]) -> String {
        let mut text = String::new();
        for question in questions {
            _ = writeln!(text, "\n# OPEN QUESTION: {}", escaped(&question.to_string(), false));
            for line in &question.layout_lines {
                _ = writeln!(text, "# {}", escaped(line, false));
            }
        }
        text
    }

    /// The name of the file, if `schema` is the result of [`LogLayout::as_schema`].
    pub fn file_in(schema: &RedbSchema) -> Option<String> {
        Given::in_schema(schema)?.file
    }

    /// Whether `schema` holds a layout.
    pub fn is_in(schema: &RedbSchema) -> bool {
        Given::in_schema(schema).is_some()
    }

    pub(super) fn codec(&self) -> Option<ValueCodec> {
        let name = self.log.codec.as_deref()?;
        ValueCodec::IN_REDB.iter().copied().find(|codec| codec.as_str() == name)
    }

    /// Each field with this role, and its record.
    pub(super) fn fields(&self, role: Role) -> impl Iterator<Item = (&Record, &Field)> {
        self.records.iter().filter_map(move |record| Some((record, record.fields.get(&role)?)))
    }

    /// The first record that has a field with this role.
    pub(super) fn record_with(&self, role: Role) -> Option<&Record> {
        self.records.iter().find(|record| record.has(role))
    }

    /// The types of the tables in the section `[file]`. Empty if that section is absent or invalid.
    pub(super) fn file_types(&self) -> BTreeMap<String, TableTypes> {
        self.file.as_ref().and_then(|file| file.located_types().ok()).unwrap_or_default()
    }

    /// The layout with bincode 2's numbers in place of varints.
    pub(super) fn in_bincode(&self) -> LogLayout {
        let mut layout = self.clone();
        let log = [&mut layout.log.term, &mut layout.log.index, &mut layout.log.leader];
        let records = layout.records.iter_mut().flat_map(|record| record.fields.values_mut());
        for field in log.into_iter().flatten().chain(records) {
            *field = field.in_bincode();
        }
        layout
    }

    pub(super) fn record(&self, stable_key: &[u8]) -> Option<&Record> {
        self.records.iter().find(|record| record.stable_key() == stable_key)
    }

    pub(super) fn has_table(&self, name: &str) -> bool {
        self.log.table == name || self.records.iter().any(|record| record.table == name)
    }

    /// Like [`LogLayout::has_table`], for a name in which `{}` stands for the group.
    pub(in crate::formats) fn has_table_named(&self, name: &str) -> bool {
        self.has_table(&name.replacen("{}", GROUP, 1))
    }

    pub(in crate::formats) fn has_purge_mark(&self) -> bool {
        self.has(Role::Purged)
    }

    pub(super) fn has(&self, role: Role) -> bool {
        self.record_with(role).is_some()
    }

    /// The layout in TOML, after the comment `head`. `comment` gives the lines that stand above the
    /// log (`None`) or a record. Fields that `plausible` lacks are commented out.
    pub(super) fn text(
        &self,
        plausible: &LogLayout,
        head: &[String],
        comment: &dyn Fn(Option<&Record>) -> Vec<String>,
    ) -> String {
        let mut text = String::new();
        add_heading(&mut text, head, &format!("version = {}", self.version));
        if !self.guessed.is_empty() {
            let comment = [
                "This file is refused for writing while it has guesses. Check each in the source."
                    .to_owned(),
                "If a guess is wrong, correct its field below. Once checked, delete its line."
                    .to_owned(),
            ];
            add_heading(&mut text, &comment, "[guessed]");
            add_lines(&mut text, self.guessed.lines(quoted));
        }
        if let Some(file) = &self.file {
            let comment =
                ["Rollback needs this section for a node that was never on redb.".to_owned()];
            add_heading(&mut text, &comment, "[file]");
            add_lines(&mut text, file.lines());
        }

        let log = &self.log;
        add_heading(&mut text, &comment(None), "[log]");
        add_value(&mut text, "table", &log.table);
        add_value(&mut text, "key", &log.key);
        for (name, field) in
            [("term", &plausible.log.term), ("index", &log.index), ("leader", &log.leader)]
        {
            if let Some(field) = field {
                add_value(&mut text, name, field);
            }
        }
        if let Some(codec) = &log.codec {
            add_value(&mut text, "codec", codec);
        }
        if let (Some(field), None) = (&log.term, &plausible.log.term) {
            add_implausible(&mut text, "term", field);
        }

        for (record, kept) in self.records.iter().zip(&plausible.records) {
            add_heading(&mut text, &comment(Some(record)), "[[record]]");
            add_value(&mut text, "table", &record.table);
            add_value(&mut text, "key", &record.key);
            for (role, field) in &kept.fields {
                add_value(&mut text, role.as_str(), field);
            }
            for (role, field) in &record.fields {
                if !kept.has(*role) {
                    add_implausible(&mut text, role.as_str(), field);
                }
            }
        }
        text
    }
}

fn add_implausible(text: &mut String, name: &str, field: &Field) {
    _ = writeln!(text, "# {name} = {}  # implausible", quoted(&field.to_string()));
}

fn add_value(text: &mut String, name: &str, value: &impl ToString) {
    _ = writeln!(text, "{name} = {}", quoted(&value.to_string()));
}

fn add_lines(text: &mut String, lines: Vec<String>) {
    for line in lines {
        _ = writeln!(text, "{line}");
    }
}

fn add_heading(text: &mut String, comment: &[String], heading: &str) {
    if !text.is_empty() {
        text.push('\n');
    }
    for line in comment {
        _ = writeln!(text, "# {}", escaped(line, false));
    }
    _ = writeln!(text, "{heading}");
}

/// `text` as a string of TOML.
pub(super) fn quoted(text: &str) -> String {
    format!("\"{}\"", escaped(text, true))
}

/// Names from the file must stay text, in a terminal and in TOML.
fn escaped(text: &str, is_quoted: bool) -> String {
    let letter = |letter: char| match letter {
        '"' | '\\' if is_quoted => format!("\\{letter}"),
        ' '..='~' => letter.to_string(),
        _ => format!("\\U{:08X}", u32::from(letter)),
    };
    text.chars().map(letter).collect()
}
