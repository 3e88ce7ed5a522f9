//! Converts the usual entry of raft-rs to a stored entry and back, without its row in between. The result is
//! the same as by way of that row.

use crate::codec::framed::{Suffix, around_payload, head_of_long_note};
use crate::codec::raft_protobuf::{
    context_of_command, head_of_command, put_context_of_command, put_head_of_command,
};
use raftlog_model::{AppendTime, EntryKind, EntryRef, LogId};

/// A normal entry of raft-rs that has data, perhaps a context, and no other field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaftCommand<'c> {
    id: LogId,
    /// Not empty.
    pub data: &'c [u8],
    /// May be empty.
    pub context: &'c [u8],
}

impl<'c> RaftCommand<'c> {
    /// `None` if protobuf would leave out the index, the term or the data.
    #[inline]
    pub fn new(id: LogId, data: &'c [u8], context: &'c [u8]) -> Option<RaftCommand<'c>> {
        let is_complete = id.index.0 > 0 && id.term.0 > 0 && !data.is_empty();
        is_complete.then_some(RaftCommand { id, data, context })
    }

    /// The command that a stored `entry` of raft-rs is, if it is one.
    #[inline]
    pub fn of(entry: &EntryRef<'c>) -> Option<RaftCommand<'c>> {
        let data = entry.payload?;
        let (before, after) = around_payload(entry.note, Suffix::Usual(b""))?;
        let (id, data_bytes, rest) = head_of_command(before)?;
        if data_bytes != data.len() || !rest.is_empty() {
            return None;
        }
        RaftCommand::new(id, data, context_of_command(after)?)
    }

    /// The index and the term.
    pub fn id(&self) -> LogId {
        self.id
    }

    /// The length of its row.
    #[inline]
    pub fn row_bytes(&self) -> u64 {
        let number_field = |number: u64| 1 + u64::from(number.max(1).ilog2() / 7 + 1);
        let bytes_field = |bytes: &[u8]| match bytes.len() as u64 {
            0 => 0,
            len => number_field(len) + len,
        };
        number_field(self.id.term.0)
            + number_field(self.id.index.0)
            + bytes_field(self.data)
            + bytes_field(self.context)
    }

    /// Appends the note of its stored entry.
    #[inline]
    pub fn put_note(&self, out: &mut Vec<u8>) {
        let start = out.len();
        put_head_of_command(out, self.id, self.data.len());
        if !self.context.is_empty() {
            out.splice(start..start, head_of_long_note(out.len() - start));
            put_context_of_command(out, self.context);
        }
    }

    /// Its stored entry, with the `note` from [`RaftCommand::put_note`].
    #[inline]
    pub fn entry(&self, note: &'c [u8]) -> EntryRef<'c> {
        EntryRef {
            index: self.id.index,
            term: self.id.term,
            kind: EntryKind::Command,
            kind_code: Some(0),
            appended_at: AppendTime::Absent,
            payload: Some(self.data),
            extensions: None,
            note,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::codec::raft_protobuf::write_entry;
    use crate::codec::{Flavor, ValueCodec};
    use raftlog_model::{AsEntryRef, Entry, LogIndex, SharedBytes, Term};

    fn number() -> impl Strategy<Value = u64> {
        (any::<u64>(), 0..64_u32).prop_map(|(number, shift)| (number >> shift).max(1))
    }

    proptest! {
        #[test]
        fn a_command_is_stored_as_its_row_is(
            index in number(),
            term in number(),
            data in prop::collection::vec(any::<u8>(), 1..300),
            context in prop_oneof![Just(Vec::new()), prop::collection::vec(any::<u8>(), 0..300)],
        ) {
            let mut plain = Entry::command(LogIndex(index), Term(term), &data);
            plain.extra.extensions = Some(SharedBytes::from(context.clone()));
            let row = SharedBytes::from(write_entry(Flavor::Eraftpb, &plain).expect("a command"));
            let codec = ValueCodec::Protobuf(Flavor::Eraftpb);
            let of_row = codec.decode_in(&row, 0..row.len(), plain.index).expect("valid").entry;

            let command = RaftCommand::new(plain.id(), &data, &context).expect("complete");
            let mut notes = vec![7];
            command.put_note(&mut notes);
            let direct = command.entry(&notes[1..]);
            prop_assert_eq!(format!("{direct:?}"), format!("{:?}", of_row.as_entry_ref()));
            prop_assert_eq!(RaftCommand::of(&of_row.as_entry_ref()), Some(command));
            prop_assert_eq!(command.row_bytes(), row.len() as u64);
        }
    }
}
