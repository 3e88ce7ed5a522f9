//! The result of decoding a value, and the checks that apply to it. A value is one encoded entry,
//! stored with the entry's index as its key.

use raftlog_model::{Code, Entry, EntryHead, FaultKind, Finding, GroupId, LogIndex, Place};

/// A decoded value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodedLog {
    /// The entry, with its index taken from the key. Payload and extensions share the value's
    /// buffer.
    pub entry: Entry,
    /// The index inside the value.
    pub index_inside: LogIndex,
    /// Bytes after the encoded entry.
    pub trailing_bytes: u64,
}

impl DecodedLog {
    /// The decoded value without its payload.
    pub fn head(&self) -> DecodedHead {
        let DecodedLog { entry, index_inside, trailing_bytes } = self;
        let (index_inside, trailing_bytes) = (*index_inside, *trailing_bytes);
        DecodedHead { head: entry.head(None), index_inside, trailing_bytes }
    }
}

/// A decoded value without its payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodedHead {
    /// The entry's metadata, with its index taken from the key.
    pub head: EntryHead,
    /// The index inside the value.
    pub index_inside: LogIndex,
    /// Bytes after the encoded entry.
    pub trailing_bytes: u64,
}

/// The faults of a decoded entry. `usual_min` is the lowest index that programs write in this
/// format; a lower one is a fault.
pub fn entry_faults(
    decoded: &DecodedHead,
    usual_min: LogIndex,
    place: &Place,
    group: &GroupId,
) -> Vec<Finding> {
    let entry = &decoded.head;
    let mut faults = Vec::new();
    let mut add = |code, what, expected: String, found: String| {
        let kind = FaultKind::Field { what, expected, found };
        let fault = Finding::new(code, kind).at(place.clone()).in_group(group);
        faults.push(fault.at_index(entry.index).at_term(entry.term));
    };
    if decoded.index_inside != entry.index {
        let (expected, found) = (entry.index.to_string(), decoded.index_inside.to_string());
        add(
            Code::WRONG_INDEX,
            "index inside the entry",
            format!("{expected}, under which it is stored"),
            found,
        );
    }
    if decoded.trailing_bytes > 0 {
        let found = format!("{} bytes", decoded.trailing_bytes);
        add(Code::TRAILING_BYTES, "data after the end of the entry", "nothing".to_owned(), found);
    }
    if entry.index < usual_min {
        let expected = format!("{usual_min} or more");
        add(Code::UNFIT_INDEX, "index of an entry", expected, entry.index.to_string());
    }
    faults
}
