//! What each format can hold. `migrate` compares a source with the profile of its target to find
//! out what would be lost.

use crate::Format;
use crate::codec::{HASHICORP_KINDS, kind_of};
use raftlog_model::EntryKind;

/// How a format stores the candidate that got a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoteForm {
    /// As a number.
    Number,
    /// As bytes.
    Bytes,
    /// Either form.
    Both,
}

/// What a format can hold. A conversion loses what the source has and the target cannot hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holds {
    /// More than one group.
    pub many_groups: bool,
    /// Missing indexes between entries.
    pub holes: bool,
    /// Terms of entries.
    pub terms: bool,
    /// The times at which entries were appended.
    pub appended_at: bool,
    /// Extensions: bytes that hashicorp/raft can store beside the payload of an entry.
    pub extensions: bool,
    /// Notes: raw bytes from another format for which the model has no field. `migrate` calls them
    /// `unknown-fields`.
    pub notes: bool,
    /// Whether the format has two encodings of append times, of which some programs read only one.
    pub time_form_matters: bool,
    /// The difference between no payload and an empty one.
    pub nil_payload: bool,
    /// A commit index.
    pub commit: bool,
    /// The form in which votes are stored.
    pub vote: VoteForm,
    /// Stable keys of any name. These are values that a server stores beside its entries, such as
    /// its current term.
    pub stable_keys: bool,
    /// The last compacted index and the newest snapshot.
    pub snapshot_marker: bool,
}

/// Kinds of entries in which hashicorp/raft stores its members or a change of them.
pub const HASHICORP_MEMBERSHIPS: [EntryKind; 3] =
    [EntryKind::Configuration, EntryKind::AddPeer, EntryKind::RemovePeer];

/// The abilities and limits of a format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Profile {
    /// The format.
    pub format: Format,
    /// Name of the schema in the format; empty if there is only one.
    pub schema: &'static str,
    /// What it can hold.
    pub holds: Holds,
    /// Kinds of entries it can hold.
    pub kinds: &'static [EntryKind],
    /// Lowest index that it can hold.
    pub index_min: u64,
    /// Lowest index that the format's own library writes. A lower one is reported as R127.
    pub index_usual_min: u64,
    /// Size limit of an encoded entry.
    pub entry_bytes_max: u64,
    /// Kinds of entries that always contain members, because only the format's own library or
    /// server writes them. An entry of such a kind that cannot be decoded is reported as R110. In
    /// entries of other kinds, programs may store anything.
    pub memberships: &'static [EntryKind],
}

impl Profile {
    /// Whether this format preserves the kind of an entry. `code` is the number of the kind in the
    /// source. Logs of hashicorp/raft only store that number, in one byte.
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
