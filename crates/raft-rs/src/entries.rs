//! Converts between the entries of raft-rs and those of the log. Commands go directly, and any other entry goes
//! by way of its encoded row.

use protobuf::Message;
use raft::eraftpb::{Entry, EntryType};

use crate::{Error, LogStore, log_id};
use raftlog_fastlog::Batch;
use raftlog_model::{AsEntryRef, EntryRef};
use raftlog_store_core::codec::RaftCommand;

/// Room for the note of a command without a context.
const NOTE_BYTES: usize = 32;

fn command_of(entry: &Entry) -> Option<RaftCommand<'_>> {
    let command = RaftCommand::new(log_id(entry.index, entry.term), &entry.data, &entry.context)?;
    // The size shows that there is no other field, known or unknown.
    let is_all = u64::from(entry.compute_size()) == command.row_bytes();
    (is_all && entry.get_entry_type() == EntryType::EntryNormal).then_some(command)
}

impl LogStore {
    pub(crate) fn add_entries(&self, batch: &mut Batch, entries: &[Entry]) -> Result<(), Error> {
        if entries.is_empty() || (self.has_rows_of_raft_rs && self.add_commands(batch, entries)?) {
            return Ok(());
        }
        let mut rows = Vec::with_capacity(entries.len());
        for entry in entries {
            rows.push((log_id(entry.index, entry.term), self.encoded(entry)?));
        }
        self.group.append(batch, rows)
    }

    /// Adds nothing and returns `false` unless all `entries` are commands.
    fn add_commands(&self, batch: &mut Batch, entries: &[Entry]) -> Result<bool, Error> {
        let mut notes = Vec::with_capacity(entries.len() * NOTE_BYTES);
        if let [entry] = entries {
            let Some(command) = command_of(entry) else { return Ok(false) };
            command.put_note(&mut notes);
            batch.append_borrowed(self.group.number(), &[command.entry(&notes)])?;
            return Ok(true);
        }
        let mut commands = Vec::with_capacity(entries.len());
        for entry in entries {
            let Some(command) = command_of(entry) else { return Ok(false) };
            let start = notes.len();
            command.put_note(&mut notes);
            commands.push((command, start..notes.len()));
        }
        let with_notes = commands.into_iter();
        let stored =
            with_notes.map(|(command, note)| command.entry(notes.get(note).unwrap_or_default()));
        batch.append_borrowed(self.group.number(), &Vec::from_iter(stored))?;
        Ok(true)
    }

    /// The entry of raft-rs for a `stored` one, and the length of its row.
    pub(crate) fn entry_of(&self, stored: &raftlog_model::Entry) -> Result<(Entry, u64), Error> {
        if let Some(command) = self.command_in(&stored.as_entry_ref()) {
            return Ok(command);
        }
        let row = self.group.row(stored)?;
        Ok((self.decoded("an entry", &row)?, row.len() as u64))
    }

    /// Like [`LogStore::entry_of`], but `None` unless the entry is a command.
    #[inline]
    pub(crate) fn command_in(&self, stored: &EntryRef<'_>) -> Option<(Entry, u64)> {
        let command = RaftCommand::of(stored).filter(|_| self.has_rows_of_raft_rs)?;
        let id = command.id();
        let data = command.data.to_vec().into();
        let mut entry = Entry { index: id.index.0, term: id.term.0, data, ..Entry::default() };
        if !command.context.is_empty() {
            entry.context = command.context.to_vec().into();
        }
        Some((entry, command.row_bytes()))
    }
}
