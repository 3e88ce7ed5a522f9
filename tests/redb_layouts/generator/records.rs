//! The records in which a design keeps term, vote, commit index and purge mark.

use raftlog::model::Candidate;

use super::design::{Design, Home, Records};
use super::encoding::{Field, Places, Serialiser, Value};
use super::history::History;
use crate::redb_layouts::tables::{Cell, Type};

pub struct Record {
    pub name: &'static str,
    pub value_type: Type,
    /// Some programs have no row until the node has voted.
    pub value: Option<Cell>,
    pub places: Places,
    /// Whether the value only says that there is no purge mark.
    pub is_blank: bool,
    /// Its place, if that is not the one of the other records.
    pub home: Option<Home>,
}

impl Record {
    fn new(name: &'static str, value_type: Type, value: Option<Cell>, places: Places) -> Record {
        Record { name, value_type, value, places, is_blank: false, home: None }
    }
}

/// Where a record is.
pub struct Address {
    pub table: String,
    pub key_type: Type,
    pub key: Cell,
    /// The key in a layout file.
    pub key_form: String,
}

pub fn number(name: &'static str, role: &'static str, number: u64) -> Field {
    Field { name, role: Some(role), value: Value::U64(number) }
}

impl Design {
    pub fn records(&self, history: &History) -> Vec<Record> {
        let term = number(self.spelling.current_term, "current_term", history.current_term);
        let commit =
            self.has_commit.then(|| number(self.spelling.commit, "commit", history.commit));
        let vote =
            Field { name: self.spelling.vote, role: Some("vote"), value: self.vote(history) };
        let mut records: Vec<Record> = match &self.records {
            Records::One { name, is_vote_first } => {
                let both = if *is_vote_first { [vote, term] } else { [term, vote] };
                let mut fields = both.into_iter().chain(commit).collect();
                self.add_last_index(&mut fields, history);
                self.add_to_state(&mut fields, history);
                vec![self.of_struct(name, fields)]
            }
            Records::Two => {
                [term, vote].into_iter().chain(commit).map(|it| self.of_one(it)).collect()
            }
            Records::Typed(kind) => {
                let mut all = vec![
                    typed(kind, term.name, "current_term", Some(history.current_term)),
                    self.typed_vote(kind, history),
                ];
                all.extend(commit.map(|it| typed(kind, it.name, "commit", Some(history.commit))));
                all
            }
        };
        if let Some(marks) = self.marks {
            records.extend(self.mark_records(marks, history));
            return self.in_style(records, history);
        }
        match (history.purged, &self.records) {
            (None, _) => {}
            (Some(at), Records::Typed(kind)) => records.extend([
                typed(kind, "last_purged_index", "purged", Some(at.index)),
                typed(kind, "last_purged_term", "purged_term", Some(at.term)),
            ]),
            (Some(at), _) => {
                let term = number(self.spelling.term, "purged_term", at.term);
                let index = number(self.spelling.index, "purged", at.index);
                records.push(self.of_struct("last_purged", vec![term, index]));
            }
        }
        records
    }

    pub fn address(&self, record: &Record, group: Option<u64>) -> Address {
        let (name, home) = (record.name, record.home.as_ref().unwrap_or(&self.home));
        let own_table = format!("raft_{name}");
        let (table, key_type, key, key_form) = match (home, group) {
            (Home::LogTable, _) => {
                let key = format!("meta/{name}");
                (self.table, self.key_form().0, Cell::text(&key), key)
            }
            (Home::Shared { table, .. }, Some(group)) => (
                *table,
                Type::U64Str,
                Cell::U64Str(group, name.into()),
                format!("{{group}},{name}"),
            ),
            (Home::Shared { table, key }, None) => {
                (*table, key.clone(), Cell::text(name), name.into())
            }
            (Home::TableEach { .. }, Some(group)) => {
                (&*own_table, Type::U64, Cell::number(group), "{group}".into())
            }
            (Home::TableEach { key }, None) => {
                let (cell, form) = match key {
                    Type::Unit => (Cell::text(""), ""),
                    Type::U64 => (Cell::number(0), "0"),
                    _ => (Cell::text("value"), "value"),
                };
                (&*own_table, key.clone(), cell, form.into())
            }
        };
        Address { table: table.to_owned(), key_type, key, key_form }
    }

    /// The value of `--redb-key no-vote` that its source shows.
    pub fn no_vote(&self) -> &'static str {
        match &self.records {
            Records::Typed(Type::OptionU64) => "null",
            Records::Typed(_) => "absent",
            _ if self.is_zero_no_vote => "0",
            _ => "null",
        }
    }

    fn vote(&self, history: &History) -> Value {
        match self.node(history.vote.unwrap_or(1)) {
            (_, Candidate::Id(id)) if self.is_zero_no_vote => {
                Value::ZeroForNone(history.vote.map_or(0, |_| id))
            }
            (id, _) => Value::Optional(Box::new(id), history.vote.is_some()),
        }
    }

    fn typed_vote(&self, kind: &Type, history: &History) -> Record {
        let name = self.spelling.vote;
        match self.node(history.vote.unwrap_or(1)).1 {
            Candidate::Id(id) => typed(kind, name, "vote", history.vote.map(|_| id)),
            Candidate::Bytes(id) => {
                let value = history.vote.map(|_| Cell::Plain(id.to_vec()));
                Record::new(name, Type::Str, value, vec![("vote", "rest".to_owned())])
            }
        }
    }

    pub fn of_one(&self, field: Field) -> Record {
        match self.serialiser {
            // It has no values outside a message.
            Serialiser::Protobuf => self.of_struct(field.name, vec![field]),
            _ => self.serialised(field.name, &field.value, field.role),
        }
    }

    fn of_struct(&self, name: &'static str, fields: Vec<Field>) -> Record {
        self.serialised(name, &Value::Struct(fields), None)
    }

    pub fn serialised(
        &self,
        name: &'static str,
        value: &Value,
        role: Option<&'static str>,
    ) -> Record {
        let (bytes, places) = self.serialise(value, role);
        Record::new(name, self.holder_type("State"), Some(self.hold(bytes)), places)
    }
}

pub fn typed(kind: &Type, name: &'static str, role: &'static str, number: Option<u64>) -> Record {
    let (value, steps) = match kind {
        Type::U64 => (number.map(Cell::number), "u64le"),
        Type::OptionU64 => (Some(Cell::OptionU64(number)), "option u64le"),
        _ => (number.map(|number| Cell::text(&number.to_string())), "decimal"),
    };
    Record::new(name, kind.clone(), value, vec![(role, steps.to_owned())])
}
