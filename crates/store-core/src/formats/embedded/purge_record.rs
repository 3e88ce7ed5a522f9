//! The record in which a store of raft-rs keeps its last purged entry. raft-rs defines no such record, so
//! an encoding counts only if it reproduces the stored bytes, with the index that the log confirms.

use crate::codec::Flavor;
use crate::codec::raft_protobuf::{snapshot_metadata, write_snapshot_metadata};
use crate::formats::redb::described::Number;
use raftlog_model::{LogId, LogIndex, LogState, Term};

/// An encoding of two numbers.
struct Form {
    number: Number,
    is_term_first: bool,
    /// The bytes before, between and after the numbers.
    around: [&'static [u8]; 3],
}

impl Form {
    fn all() -> Vec<Form> {
        let mut all = Vec::new();
        let json: [(bool, [&[u8]; 3]); 2] = [
            (false, [br#"{"index":"#, br#","term":"#, b"}"]),
            (true, [br#"{"term":"#, br#","index":"#, b"}"]),
        ];
        for (is_term_first, object) in json {
            let mut add = |number, around| all.push(Form { number, is_term_first, around });
            add(Number::Decimal, object);
            add(Number::Decimal, [b"[", b",", b"]"]);
            // The fields 1 and 2 of a protobuf message.
            add(Number::Varint, [b"\x08", b"\x10", b""]);
            for number in [Number::Big(8), Number::Little(8), Number::Varint, Number::Bincode] {
                add(number, [b""; 3]);
            }
        }
        all
    }

    fn read(&self, bytes: &[u8]) -> Option<LogId> {
        let [before, between, _] = self.around;
        let rest = bytes.strip_prefix(before)?;
        let (first, len) = self.number.read(rest)?;
        let (second, _) = self.number.read(rest.get(len..)?.strip_prefix(between)?)?;
        let [index, term] = if self.is_term_first { [second, first] } else { [first, second] };
        let id =
            LogId { index: LogIndex(index.try_into().ok()?), term: Term(term.try_into().ok()?) };
        (self.write(id)? == bytes).then_some(id)
    }

    fn write(&self, id: LogId) -> Option<Vec<u8>> {
        let [before, between, after] = self.around;
        let index = self.number.write(id.index.0.into())?;
        let term = self.number.write(id.term.0.into())?;
        let [first, second] = if self.is_term_first { [term, index] } else { [index, term] };
        Some([before, &first, between, &second, after].concat())
    }
}

/// The entry in `bytes`, if it is the last one before the log of `state`.
pub fn read_purge_record(bytes: &[u8], state: &LogState) -> Option<LogId> {
    let index = match state.bounds {
        Some(bounds) => bounds.first().previous()?,
        // Only committed entries are purged.
        None => state.hard.commit?,
    };
    let terms = Term(1)..=state.hard.term?;
    let mut readings = Vec::from_iter(snapshot_metadata(bytes).map(|(id, _)| id));
    readings.extend(Form::all().iter().filter_map(|form| form.read(bytes)));
    readings.into_iter().find(|id| index.0 > 0 && id.index == index && terms.contains(&id.term))
}

/// `id` in the encoding of the record `old`, which held `old_index`. `None` if no encoding fits, or if
/// several fit and give different bytes, as for a record of zeros.
pub(super) fn rewritten(
    old: &[u8],
    old_index: Option<LogIndex>,
    id: LogId,
    flavor: Flavor,
    members: &[u8],
) -> Option<Vec<u8>> {
    let mut results = Vec::new();
    for form in Form::all() {
        if form.read(old).is_some_and(|read| Some(read.index) == old_index) {
            results.push(form.write(id)?);
        }
    }
    // The field numbers identify this message, even if its index is outdated.
    if let Some((_, old_members)) = snapshot_metadata(old).filter(|(read, _)| read.term.0 > 0) {
        let members = if old_members.is_empty() { &[] } else { members };
        results.push(write_snapshot_metadata(flavor, id, members));
    }
    results.dedup();
    results.pop().filter(|_| results.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(index: u64, term: u64) -> LogId {
        LogId { index: LogIndex(index), term: Term(term) }
    }

    #[test]
    fn a_record_keeps_its_encoding_or_is_not_written() {
        let new = id(70_000, 300);
        for form in Form::all() {
            for old in [id(0, 0), id(5, 5), id(100, 3), id(200, 5), id(3_000, 129)] {
                let bytes = form.write(old).unwrap();
                let written = rewritten(&bytes, Some(old.index), new, Flavor::Eraftpb, &[]);
                let may_be_ambiguous = old.index.0 < 128;
                if written.is_some() || !may_be_ambiguous {
                    assert_eq!(written, form.write(new), "{bytes:?}");
                }
            }
        }
    }
}
