//! What each format can hold. `migrate` compares a source with the target's profile to find out
//! what would be lost.

use crate::api::Format;
use crate::codec::{HASHICORP_KINDS, kind_of};
use raftlog_model::EntryKind;

/// How a format stores the candidate that a node voted for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoteForm {
    /// As a number.
    Number,
    /// As bytes.
    Bytes,
    /// Either form.
    Both,
}

/// What a format can hold. A conversion loses any source data that the target cannot hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holds {
    /// More than one group.
    pub many_groups: bool,
    /// Index gaps between entries.
    pub holes: bool,
    /// The term of each entry.
    pub terms: bool,
    /// The times at which entries were appended.
    pub appended_at: bool,
    /// Extensions: bytes that hashicorp/raft can store alongside an entry's payload.
    pub extensions: bool,
    /// Notes: raw bytes from another format that have no field in raftlog's data model. `migrate`
    /// calls them `unknown-fields`.
    pub notes: bool,
    /// Whether the format has two encodings for append times, and some programs read only one.
    pub time_form_matters: bool,
    /// The difference between no payload and an empty one.
    pub nil_payload: bool,
    /// A commit index.
    pub commit: bool,
    /// The form in which votes are stored.
    pub vote: VoteForm,
    /// Stable keys of any name. These are key-value pairs that a server stores alongside its
    /// entries, such as its current term.
    pub stable_keys: bool,
    /// The last compacted index and the newest snapshot.
    pub snapshot_marker: bool,
}

/// The entry kinds that hashicorp/raft uses for memberships and membership changes.
pub const HASHICORP_MEMBERSHIPS: [EntryKind; 3] =
    [EntryKind::Configuration, EntryKind::AddPeer, EntryKind::RemovePeer];

/// The capabilities and limits of a format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Profile {
    /// The format.
    pub format: Format,
    /// The schema name; empty if the format has only one schema.
    pub schema: &'static str,
    /// What the format can hold.
    pub holds: Holds,
    /// The supported entry kinds.
    pub kinds: &'static [EntryKind],
    /// The lowest supported index.
    pub index_min: u64,
    /// Lowest index that the format's own library writes. A lower one is reported as R127.
    pub index_usual_min: u64,
    /// Size limit of an encoded entry.
    pub entry_bytes_max: u64,
    /// Entry kinds that always contain membership data, because only the format's own library or
    /// server writes them. If such an entry cannot be decoded, it is reported as R110. Entries of
    /// other kinds may contain anything.
    pub memberships: &'static [EntryKind],
}

impl Profile {
    /// Whether this format preserves the kind of an entry. `code` is the kind's number in the
    /// source. In a log of hashicorp/raft, that number is all that is stored about the kind, and it
    /// takes one byte.
    #[inline]
    pub fn keeps_kind(&self, kind: EntryKind, code: Option<u32>) -> bool {
        // An unknown kind is preserved if its number fits in a byte and has no meaning in the
        // target.
        let stays_unknown = |code: u32| u8::try_from(code).is_ok_and(|code| kind_of(code) == kind);
        match kind {
            EntryKind::Unknown if self.kinds == HASHICORP_KINDS => code.is_some_and(stays_unknown),
            _ => self.kinds.contains(&kind),
        }
    }
}
