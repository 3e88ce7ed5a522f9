//! The entry and the vote that an application with this layout could write later, for a forecast.

use super::update::Update;
use super::{Lookup, Returning};
use crate::formats::redb::described::field::{Examples, Form, Value};
use crate::formats::redb::described::layout::{Record, Role};
use raftlog_model::{Candidate, Entry, LogId};

impl Returning {
    /// The last entry, with `id` in its row. `None` if the log is empty.
    pub fn later_entry(&self, id: LogId, lookup: Lookup<'_>) -> Option<Entry> {
        let last = lookup(self.state.bounds?.last())?;
        let log = &self.description.layout.log;
        let mut row = Record { table: log.table.clone(), key: log.key.clone(), fields: [].into() };
        row.fields.extend(log.index.clone().map(|field| (Role::LastIndex, field)));
        row.fields.extend(log.term.clone().map(|field| (Role::LastTerm, field)));
        let changes = [
            (Role::LastIndex, Value::Number(id.index.0.into())),
            (Role::LastTerm, Value::Number(id.term.0.into())),
        ];
        let of = self.description.value_type(&log.table);
        let bytes =
            of.and_then(|of| row.write(&of, last.payload_bytes(), &changes, &Examples::default()));
        let payload = bytes.map(Into::into).or(last.payload);
        Some(Entry { index: id.index, term: id.term, payload, ..last })
    }

    /// Whether a record has an index that postcard and bincode 2 would write differently once the log has
    /// grown, and nothing has shown which of them the application uses.
    pub fn has_index_of_unknown_encoding(&self) -> bool {
        let layout = &self.description.layout;
        self.in_bincode.is_some() && (layout.has(Role::Commit) || layout.has(Role::Purged))
    }

    pub fn has_leader_in_rows(&self) -> bool {
        self.description.layout.log.leader.is_some()
    }

    pub fn has_leader_in_mark(&self) -> bool {
        self.description.layout.has(Role::PurgedLeader)
    }

    /// A node that the application may vote for.
    pub fn later_candidate(&self, lookup: Lookup<'_>) -> Candidate {
        // A vote of 16 bytes may be a number. An application without a library passes its digits.
        if self.description.library().is_none() && Update::new(self, lookup).lacks_byte_order() {
            return Candidate::Bytes(u128::MAX.to_string().into_bytes().into());
        }
        if let Some(vote) = &self.state.hard.vote
            && let Some(candidate) = &vote.candidate
            && !matches!(candidate, Candidate::Bytes(name) if name.is_empty())
        {
            return candidate.clone();
        }
        let vote = self.description.layout.fields(Role::Vote).next();
        match vote.and_then(|(_, field)| field.form()) {
            Some(Form::Bytes(len)) => Candidate::Bytes(vec![b'n'; len].into()),
            // An empty row does not show whether it will have a name or a number.
            Some(Form::Rest) if !self.description.is_declared() => Candidate::Id(1),
            Some(Form::Text(_) | Form::Rest) => Candidate::Bytes(b"node"[..].into()),
            _ => Candidate::Id(1),
        }
    }
}
