//! The entries of a group that goes back in a named encoding.

use crate::api::EntryBatch;
use crate::codec::{Flavor, ValueCodec, kind_of};
use crate::formats::embedded::GroupLayout;
use raftlog_model::{Candidate, Entry, EntryFields, EntryRef, LogIndex, SharedBytes, Term};

/// Turns the entries of a group, in order, into those that a redb reader will find.
pub(super) struct Rows {
    pub(super) layout: GroupLayout,
    /// The codec in which the rows will be read.
    pub(super) codec: ValueCodec,
    /// The leaders that the records name, by term.
    pub(super) recorded: Vec<(Term, Candidate)>,
    /// The last entry that had a row of its own, and so names its leader.
    pub(super) previous: Option<Entry>,
}

impl Rows {
    pub(super) fn convert(&mut self, entry: &Entry) -> Result<Entry, String> {
        let codec = self.codec;
        let is_in_parts = !entry.extra.note.is_empty();
        let leader = || {
            let previous = self.previous.as_ref().filter(|previous| previous.term == entry.term);
            let recorded = self.recorded.iter().find(|(term, _)| *term == entry.term);
            let own = previous.and_then(|previous| self.layout.leader_of(previous));
            own.or_else(|| recorded.map(|(_, node)| node.clone()))
        };
        let leader = if is_in_parts { None } else { leader() };
        let row =
            self.layout.row(entry, leader.as_ref()).map(|row| SharedBytes::from(row.into_owned()));
        let found = row.and_then(|row| codec.decode_in(&row, 0..row.len(), entry.index).ok());
        let Some(mut found) =
            found.filter(|found| is_in_parts || found.trailing_bytes == 0).map(|found| found.entry)
        else {
            let (index, term, codec) = (entry.index, entry.term, codec.as_str());
            return Err(
                match self.layout.codec().is_of_openraft() && !is_in_parts && leader.is_none() {
                    true => format!(
                        "entry {index} is not a complete entry in {codec}, and the leader of its \
                         term {term} is not recorded"
                    ),
                    false => {
                        format!(
                            "entry {index} is neither a complete entry nor a command in {codec}"
                        )
                    }
                },
            );
        };
        // The plan lists these as losses, if the row has no place for them.
        if codec != ValueCodec::RaftLog {
            found.extra.appended_at = entry.extra.appended_at;
            let is_context = codec == ValueCodec::Protobuf(Flavor::Eraftpb) && !is_in_parts;
            found.extra.extensions = entry.extra.extensions.clone().filter(|_| !is_context);
        }
        self.previous = Some(if codec == ValueCodec::Raw { entry } else { &found }.clone());
        Ok(found)
    }

    /// Whether the previous entry names no leader. It then has the leader of the entries before it, so
    /// these must be read too.
    pub(super) fn lacks_leader(&self) -> bool {
        self.layout.codec().is_of_openraft()
            && self.layout.opaque != Some(true)
            && self
                .previous
                .as_ref()
                .is_some_and(|previous| self.layout.leader_of(previous).is_none())
    }

    /// Moves past the entries of `batch`, if [`Rows::convert`] would change none of them. Returns
    /// whether it did.
    pub(super) fn pass_unchanged(&mut self, batch: &EntryBatch) -> bool {
        let mut row = Vec::new();
        if !batch.entries().all(|entry| self.keeps(&entry) || self.is_read_back(&entry, &mut row)) {
            return false;
        }
        if let Some(last) = batch.owned_entries().next_back() {
            self.previous = Some(last);
        }
        true
    }

    /// Whether the entry is stored in the parts that a reader finds in its row. `row` is scratch space.
    fn is_read_back(&self, entry: &EntryRef<'_>, row: &mut Vec<u8>) -> bool {
        row.clear();
        if entry.note.is_empty() || self.layout.codec().encode_borrowed(entry, row).is_err() {
            return false;
        }
        let Some(found) = self.codec.usual_ranges(row, 0..row.len(), entry.index, LogIndex(0))
        else {
            return false;
        };
        let found = found.map(|range| row.get(range).unwrap_or_default());
        found.difference(entry, &EntryFields::EXACT).is_none()
    }

    /// Whether the entry is already as its row would give it back.
    pub(super) fn keeps(&self, entry: &EntryRef<'_>) -> bool {
        let code = entry.kind_code.and_then(|code| u8::try_from(code).ok());
        self.layout.codec() == ValueCodec::RaftLog
            && entry.note.is_empty()
            && code.map(kind_of) == Some(entry.kind)
    }
}
