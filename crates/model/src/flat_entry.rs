//! An entry that does not own its bytes.
//!
//! Each byte string of an [`Entry`] counts the references to its buffer. For a small entry, that costs
//! more than decoding it, so code that handles every entry of a log uses these types instead.

use std::ops::Range;

use crate::{
    AppendTime, Entry, EntryExtra, EntryHead, EntryKind, LogId, LogIndex, SharedBytes, Term,
};

/// The fields of an [`Entry`], with `Bytes` in place of each byte string.
#[derive(Clone, Copy, Debug)]
pub struct FlatEntry<Bytes> {
    /// See [`Entry::index`].
    pub index: LogIndex,
    /// See [`Entry::term`].
    pub term: Term,
    /// See [`Entry::kind`].
    pub kind: EntryKind,
    /// See [`Entry::kind_code`].
    pub kind_code: Option<u32>,
    /// See [`EntryExtra::appended_at`].
    pub appended_at: AppendTime,
    /// See [`Entry::payload`].
    pub payload: Option<Bytes>,
    /// See [`EntryExtra::extensions`].
    pub extensions: Option<Bytes>,
    /// See [`EntryExtra::note`].
    pub note: Bytes,
}

/// An entry that borrows its bytes.
pub type EntryRef<'b> = FlatEntry<&'b [u8]>;

/// An entry whose byte strings are ranges in the page or frame from which it was decoded.
pub type EntryRanges = FlatEntry<Range<usize>>;

impl<Bytes> FlatEntry<Bytes> {
    /// The same entry, with each byte string converted.
    #[inline(always)]
    #[expect(clippy::manual_map, reason = "through `Option::map`, `convert` is not inlined")]
    pub fn map<Other>(self, mut convert: impl FnMut(Bytes) -> Other) -> FlatEntry<Other> {
        FlatEntry {
            index: self.index,
            term: self.term,
            kind: self.kind,
            kind_code: self.kind_code,
            appended_at: self.appended_at,
            payload: match self.payload {
                Some(bytes) => Some(convert(bytes)),
                None => None,
            },
            extensions: match self.extensions {
                Some(bytes) => Some(convert(bytes)),
                None => None,
            },
            note: convert(self.note),
        }
    }

    /// The entry's index and term.
    pub fn id(&self) -> LogId {
        LogId { index: self.index, term: self.term }
    }

    #[inline]
    fn head_with(&self, len: impl Fn(&Bytes) -> usize) -> EntryHead {
        EntryHead {
            index: self.index,
            term: self.term,
            kind: self.kind,
            kind_code: self.kind_code,
            payload_len_bytes: self.payload.as_ref().map_or(0, &len) as u64,
            extensions_len_bytes: self.extensions.as_ref().map_or(0, &len) as u64,
            place: None,
        }
    }
}

impl EntryRanges {
    /// The entry without its data.
    #[inline]
    pub fn head(&self) -> EntryHead {
        self.head_with(Range::len)
    }
}

impl<'b> EntryRef<'b> {
    /// The entry without its data.
    #[inline]
    pub fn head(&self) -> EntryHead {
        self.head_with(|bytes| bytes.len())
    }

    /// The payload; empty if it is nil.
    #[inline]
    pub fn payload_bytes(&self) -> &'b [u8] {
        self.payload.unwrap_or_default()
    }

    /// The extensions; empty if they are nil.
    #[inline]
    pub fn extensions_bytes(&self) -> &'b [u8] {
        self.extensions.unwrap_or_default()
    }
}

/// An [`Entry`] or an [`EntryRef`].
pub trait AsEntryRef {
    /// Borrows the entry.
    fn as_entry_ref(&self) -> EntryRef<'_>;
}

impl AsEntryRef for EntryRef<'_> {
    #[inline(always)]
    fn as_entry_ref(&self) -> EntryRef<'_> {
        *self
    }
}

impl AsEntryRef for Entry {
    #[inline(always)]
    fn as_entry_ref(&self) -> EntryRef<'_> {
        FlatEntry {
            index: self.index,
            term: self.term,
            kind: self.kind,
            kind_code: self.kind_code,
            appended_at: self.extra.appended_at,
            payload: self.payload.as_deref(),
            extensions: self.extra.extensions.as_deref(),
            note: &self.extra.note,
        }
    }
}

impl FlatEntry<SharedBytes> {
    /// Takes the fields of `entry`.
    #[inline]
    pub fn of(entry: Entry) -> Self {
        let Entry { index, term, kind, kind_code, payload, extra } = entry;
        let EntryExtra { extensions, appended_at, note } = extra;
        FlatEntry { index, term, kind, kind_code, appended_at, payload, extensions, note }
    }

    /// The inverse of [`FlatEntry::of`].
    #[inline]
    pub fn into_entry(self) -> Entry {
        let FlatEntry { index, term, kind, kind_code, appended_at, payload, extensions, note } =
            self;
        let extra = EntryExtra { extensions, appended_at, note };
        Entry { index, term, kind, kind_code, payload, extra }
    }
}
