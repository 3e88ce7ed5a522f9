//! Reads the chosen pieces of a group from their replicas, each replica once from its beginning.

use std::collections::BTreeMap;

use raftlog_model::{Code, Entry, FaultKind, Finding, LogIndex, TimeForm};
use raftlog_store::codec::convert_append_time;
use raftlog_store::{Entries, Format, Profile, StoreError};

use crate::repair::bases::proof::Piece;
use crate::repair::bases::replica::{OWN, Reader};
use crate::repair::bases::table::Table;

pub(super) struct Merge<'s> {
    /// The replicas that have a piece.
    inputs: BTreeMap<usize, Reader<'s>>,
    pieces: Vec<Piece>,
    form: EntryForm,
}

/// How the node stores its entries.
#[derive(Clone, Copy)]
struct EntryForm {
    target: &'static Profile,
    time_form: Option<TimeForm>,
    has_notes: bool,
}

impl<'s> Merge<'s> {
    pub fn new(table: &Table<'s>, pieces: Vec<Piece>, target: &'static Profile) -> Merge<'s> {
        let input = |piece: &Piece| (piece.replica, table.replica(piece.replica).reader.clone());
        let form = EntryForm { target, time_form: table.time_form, has_notes: table.has_notes };
        Merge { inputs: pieces.iter().map(input).collect(), pieces, form }
    }

    pub fn entries(&self) -> Result<Entries<'s>, StoreError> {
        let mut readers = BTreeMap::new();
        for (replica, reader) in &self.inputs {
            readers.insert(*replica, (reader.source.format(), reader.entries()?));
        }
        let indexes = self.pieces.clone().into_iter().flat_map(|piece| {
            (piece.range.first().0..=piece.range.last().0)
                .map(move |index| (LogIndex(index), piece))
        });
        let form = self.form;
        Ok(Box::new(indexes.map(move |(index, piece)| {
            let (format, reader) = readers.get_mut(&piece.replica).ok_or_else(|| gone(index))?;
            // Skip the earlier entries, but not an error.
            let next =
                reader.find(|read| !matches!(read, Ok(located) if located.entry.index < index));
            let mut located = next.ok_or_else(|| gone(index))??;
            if located.entry.index != index || located.entry.term != piece.term {
                return Err(gone(index));
            }
            if piece.replica != OWN {
                // The place of this entry is not in the node's files.
                located.place = None;
                form.adapt(&mut located.entry, *format);
            }
            Ok(located)
        })))
    }
}

/// The error for an entry that is no longer what the table has recorded.
fn gone(index: LogIndex) -> StoreError {
    let found = "an entry has changed in the node or in a base during the repair".to_owned();
    Finding::new(Code::DAMAGE, FaultKind::Note { found }).at_index(index).into()
}

impl EntryForm {
    /// Makes an entry from a base in `format` what the node itself would have stored.
    fn adapt(self, entry: &mut Entry, format: Format) {
        let holds = &self.target.holds;
        if format != self.target.format {
            if !holds.appended_at {
                entry.extra.appended_at = Default::default();
            }
            if !holds.extensions {
                entry.extra.extensions = None;
            }
            // The notes in a FastLog are those of the format that it was converted from.
            if !holds.notes && !self.has_notes && format != Format::FastLog {
                entry.extra.note = Default::default();
            }
        }
        if let Some(form) = self.time_form
            && holds.time_form_matters
        {
            convert_append_time(entry, form);
        }
    }
}
