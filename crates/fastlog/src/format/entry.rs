//! Encodes and decodes Raft entries. A record contains consecutive entries of one group, so only
//! the index of the first one is stored. Each entry begins with a byte of flags for its optional
//! fields.

use std::ops::Range;

use crate::format::wire::{Malformed, PayloadReader, put_varint, put_zigzag};
use crate::format::{ENTRY_CONTENT_MAX, TooLarge};
use raftlog_model::{
    AppendInstant, AppendTime, AsEntryRef, Entry, EntryExtra, EntryKind, EntryRanges, EntryRef,
    LogIndex, SharedBytes, Term, TimeForm, Zone,
};

// Flags of an entry.
const HAS_PAYLOAD: u8 = 1;
const HAS_EXTENSIONS: u8 = 1 << 1;
const HAS_NOTE: u8 = 1 << 2;
const HAS_KIND_CODE: u8 = 1 << 3;
/// Two bits for the append time. If both are 0, the entry has none.
const TIME_MASK: u8 = 3 << 4;
const TIME_NIL: u8 = 1 << 4;
const TIME_AT: u8 = 2 << 4;
/// The entry has the same term as the previous one in the record, so the term is not stored.
const SAME_TERM: u8 = 1 << 6;
const UNUSED: u8 = 1 << 7;

// Flags of an append time.
/// The time has the form [`TimeForm::New`].
const FORM_NEW: u8 = 1;
/// The time has a zone, in seconds east of UTC.
const ZONE_EAST: u8 = 2;

const NANOSECONDS_MAX: u32 = 999_999_999;

/// Every entry kind. The file stores a kind as its position in this array.
const KINDS: [EntryKind; 9] = [
    EntryKind::Unknown,
    EntryKind::Command,
    EntryKind::Noop,
    EntryKind::Barrier,
    EntryKind::Configuration,
    EntryKind::AddPeer,
    EntryKind::RemovePeer,
    EntryKind::ConfChange,
    EntryKind::ConfChangeV2,
];

/// The total length of the payload, the extensions and the note (see [`EntryExtra`]).
/// [`ENTRY_CONTENT_MAX`] is the limit for this total.
#[inline(always)]
pub(crate) fn content_len(entry: &impl AsEntryRef) -> usize {
    let entry = entry.as_entry_ref();
    let len = entry.payload_bytes().len().saturating_add(entry.extensions_bytes().len());
    len.saturating_add(entry.note.len())
}

/// How many of `entries` to put into a frame that has room for `room` bytes: at least one, even if
/// there is not enough room for it. `entries` must not be empty.
pub(super) fn count_fitting<E: AsEntryRef>(entries: &[E], room: usize) -> usize {
    let mut bytes = 0usize;
    let fits = |entry: &&E| {
        bytes = bytes.saturating_add(content_len(*entry));
        bytes <= room
    };
    entries.iter().take_while(fits).count().max(1)
}

/// Like [`content_len`], but fails if the entry is too large or its append time is invalid.
#[inline(always)]
pub(super) fn checked_len(entry: &EntryRef<'_>) -> Result<usize, TooLarge> {
    let len = content_len(entry);
    if len > ENTRY_CONTENT_MAX {
        return Err(TooLarge { what: "entry", len, limit: ENTRY_CONTENT_MAX });
    }
    let count = |number: u32| usize::try_from(number).unwrap_or(usize::MAX);
    match entry.appended_at {
        AppendTime::At(at) if at.nanoseconds > NANOSECONDS_MAX => Err(TooLarge {
            what: TooLarge::NANOSECONDS,
            len: count(at.nanoseconds),
            limit: count(NANOSECONDS_MAX),
        }),
        _ => Ok(len),
    }
}

/// Appends an encoded entry to `out`. `previous` is the term of the entry before it in the same
/// record.
#[inline(always)]
pub(super) fn put_entry(out: &mut Vec<u8>, entry: &EntryRef<'_>, previous: Option<Term>) {
    let same_term = previous == Some(entry.term);
    let flag = |set: bool, flag: u8| if set { flag } else { 0 };
    let time = match entry.appended_at {
        AppendTime::Absent => 0,
        AppendTime::Nil => TIME_NIL,
        AppendTime::At(_) => TIME_AT,
    };
    let flags = flag(entry.payload.is_some(), HAS_PAYLOAD)
        | flag(entry.extensions.is_some(), HAS_EXTENSIONS)
        | flag(!entry.note.is_empty(), HAS_NOTE)
        | flag(entry.kind_code.is_some(), HAS_KIND_CODE)
        | flag(same_term, SAME_TERM)
        | time;
    let kind = KINDS.iter().position(|kind| *kind == entry.kind);
    let kind = kind.and_then(|kind| u8::try_from(kind).ok()).unwrap_or_default();
    out.extend_from_slice(&[flags, kind]);
    if !same_term {
        put_varint(out, entry.term.0);
    }
    if let Some(code) = entry.kind_code {
        put_varint(out, u64::from(code));
    }
    if let AppendTime::At(instant) = entry.appended_at {
        put_time(out, instant);
    }
    if let Some(payload) = &entry.payload {
        put_varint(out, payload.len() as u64);
    }
    if let Some(extensions) = &entry.extensions {
        put_varint(out, extensions.len() as u64);
    }
    if !entry.note.is_empty() {
        put_varint(out, entry.note.len() as u64);
    }
    out.extend_from_slice(entry.payload_bytes());
    if entry.extensions.is_some() || !entry.note.is_empty() {
        out.extend_from_slice(entry.extensions_bytes());
        out.extend_from_slice(entry.note);
    }
}

fn put_time(out: &mut Vec<u8>, instant: AppendInstant) {
    let form = if instant.form == TimeForm::New { FORM_NEW } else { 0 };
    put_zigzag(out, instant.unix_seconds);
    put_varint(out, u64::from(instant.nanoseconds));
    match instant.zone {
        Zone::Utc => out.push(form),
        Zone::East { seconds } => {
            out.push(form | ZONE_EAST);
            put_zigzag(out, i64::from(seconds));
        }
    }
}

#[inline(always)]
fn take_time(reader: &mut PayloadReader<'_>) -> Result<AppendInstant, Malformed> {
    let unix_seconds = reader.zigzag("append time")?;
    let malformed = reader.malformed("nanoseconds");
    let nanoseconds: u32 = reader.number("nanoseconds")?;
    if nanoseconds > NANOSECONDS_MAX {
        return Err(malformed);
    }
    let form = reader.flags(FORM_NEW | ZONE_EAST, "form of the append time")?;
    let malformed = reader.malformed("zone");
    let zone = match form & ZONE_EAST {
        0 => Zone::Utc,
        _ => Zone::East { seconds: i32::try_from(reader.zigzag("zone")?).map_err(|_| malformed)? },
    };
    let form = if form & FORM_NEW == 0 { TimeForm::Old } else { TimeForm::New };
    Ok(AppendInstant { unix_seconds, nanoseconds, form, zone })
}

/// A decoded entry whose byte strings are ranges in the frame's payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryView {
    /// Index of the entry.
    pub index: LogIndex,
    /// Term of the entry.
    pub term: Term,
    /// Kind of the entry.
    pub kind: EntryKind,
    /// The number that the source format used for this kind, if it was recorded.
    pub kind_code: Option<u32>,
    /// When the entry was appended.
    pub appended_at: AppendTime,
    /// Where the encoded entry is in the frame's payload.
    pub span: Range<usize>,
    /// Where the entry's payload is in the frame's payload; `None` if it is nil.
    pub payload: Option<Range<usize>>,
    /// Where the extensions are; `None` if they are nil.
    pub extensions: Option<Range<usize>>,
    /// Where the note is; empty if there is none.
    pub note: Range<usize>,
}

impl EntryView {
    /// Makes an entry that shares the bytes of `frame_payload`, the buffer this view was decoded
    /// from. `None` if `frame_payload` is too short.
    pub(crate) fn to_entry(&self, frame_payload: &SharedBytes) -> Option<Entry> {
        let slice = |range: &Option<Range<usize>>| match range {
            None => Some(None),
            Some(range) => frame_payload.slice(range.clone()).map(Some),
        };
        let note = if self.note.is_empty() {
            SharedBytes::default()
        } else {
            frame_payload.slice(self.note.clone())?
        };
        Some(Entry {
            index: self.index,
            term: self.term,
            kind: self.kind,
            kind_code: self.kind_code,
            payload: slice(&self.payload)?,
            extra: EntryExtra {
                extensions: slice(&self.extensions)?,
                appended_at: self.appended_at,
                note,
            },
        })
    }

    /// The entry without its own position in the frame.
    #[doc(hidden)]
    #[inline]
    pub fn into_ranges(self) -> EntryRanges {
        let EntryView {
            index, term, kind, kind_code, appended_at, payload, extensions, note, ..
        } = self;
        EntryRanges { index, term, kind, kind_code, appended_at, payload, extensions, note }
    }

    /// Decodes the entry `index`, which begins at byte `at` of a frame's payload. `previous` is the
    /// term of the previous entry in the record. It is needed because an entry does not store its
    /// term if the term is unchanged.
    ///
    /// # Errors
    /// The first invalid field.
    #[inline]
    pub(crate) fn decode(
        frame_payload: &[u8],
        at: usize,
        index: LogIndex,
        previous: Option<Term>,
    ) -> Result<EntryView, Malformed> {
        take_entry(&mut PayloadReader::starting(frame_payload, at), index, previous)
    }

    /// Like [`EntryView::decode`], but first skips `skip` entries, beginning with the one at byte
    /// `at`. `index` is the index of the entry that is returned. This entry and the skipped ones
    /// must all have the term `term`.
    pub(crate) fn decode_after(
        frame_payload: &[u8],
        at: usize,
        skip: u64,
        index: LogIndex,
        term: Term,
    ) -> Result<EntryView, Malformed> {
        let reader = PayloadReader::starting(frame_payload, at);
        let next = Some(LogIndex(index.0.saturating_sub(skip)));
        let entries_left = skip.saturating_add(1);
        let mut walk = EntryWalk { reader, next, entries_left, previous: Some(term) };
        for _ in 0..skip {
            walk.next_sizes()?;
        }
        walk.next_entry()?.ok_or(walk.reader.malformed("entry"))
    }
}

/// The fields of an entry that are needed to find and count entries. The other fields are not kept,
/// but they are still validated when the entry is decoded, as they are for an [`EntryView`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EntrySizes {
    /// Index of the entry.
    pub index: LogIndex,
    /// Term of the entry.
    pub term: Term,
    /// Kind of the entry.
    pub kind: EntryKind,
    /// The number that the source format used for this kind, if it was recorded.
    pub kind_code: Option<u32>,
    /// Where the encoded entry begins in the frame's payload.
    pub at: usize,
    /// Length of the encoded entry, in bytes.
    pub len: usize,
    /// Length of the payload, in bytes.
    pub payload_len: usize,
    /// Length of the extensions, in bytes.
    pub extensions_len: usize,
}

/// Iterates over the entries of one record, in index order.
#[derive(Clone, Debug)]
pub struct EntryWalk<'a> {
    reader: PayloadReader<'a>,
    /// Index of the next entry; `None` after the highest possible index.
    next: Option<LogIndex>,
    entries_left: u64,
    /// Term of the previous entry; `None` before the first one.
    previous: Option<Term>,
}

impl<'a> EntryWalk<'a> {
    pub(super) fn new(reader: PayloadReader<'a>, first: LogIndex, count: u64) -> EntryWalk<'a> {
        EntryWalk { reader, next: Some(first), entries_left: count, previous: None }
    }

    /// The next entry, or `None` after the last one.
    ///
    /// # Errors
    /// The first invalid field. Do not call this again after an error.
    #[inline(always)]
    pub(crate) fn next_entry(&mut self) -> Result<Option<EntryView>, Malformed> {
        if self.entries_left == 0 {
            return if self.reader.bytes_left() == 0 {
                Ok(None)
            } else {
                Err(self.reader.malformed("bytes after the last entry"))
            };
        }
        let Some(index) = self.next else { return Err(self.reader.malformed("entry index")) };
        let view = take_entry(&mut self.reader, index, self.previous)?;
        self.entries_left -= 1;
        self.next = index.next();
        self.previous = Some(view.term);
        Ok(Some(view))
    }

    /// Like [`EntryWalk::next_entry`], but returns fewer fields.
    #[inline]
    pub(crate) fn next_sizes(&mut self) -> Result<Option<EntrySizes>, Malformed> {
        let len = |range: &Option<Range<usize>>| range.as_ref().map_or(0, Range::len);
        Ok(self.next_entry()?.map(|view| EntrySizes {
            index: view.index,
            term: view.term,
            kind: view.kind,
            kind_code: view.kind_code,
            at: view.span.start,
            len: view.span.len(),
            payload_len: len(&view.payload),
            extensions_len: len(&view.extensions),
        }))
    }
}

#[inline(always)]
fn take_entry(
    reader: &mut PayloadReader<'_>,
    index: LogIndex,
    previous: Option<Term>,
) -> Result<EntryView, Malformed> {
    let start = reader.at();
    let newer = reader.malformed_or_newer("entry flags");
    let flags = reader.u8("entry flags")?;
    if flags & UNUSED != 0 || flags & TIME_MASK == TIME_MASK {
        return Err(newer);
    }
    let newer = reader.malformed_or_newer("entry kind");
    let kind = *KINDS.get(usize::from(reader.u8("entry kind")?)).ok_or(newer)?;
    let term = if flags & SAME_TERM == 0 {
        Term(reader.varint("term")?)
    } else {
        previous.ok_or(reader.malformed("term of the first entry"))?
    };
    let kind_code = match flags & HAS_KIND_CODE {
        0 => None,
        _ => Some(reader.number("kind number")?),
    };
    let appended_at = match flags & TIME_MASK {
        0 => AppendTime::Absent,
        TIME_NIL => AppendTime::Nil,
        _ => AppendTime::At(take_time(reader)?),
    };
    let payload_len = reader.optional_len(flags & HAS_PAYLOAD != 0, "payload length")?;
    let extensions_len = reader.optional_len(flags & HAS_EXTENSIONS != 0, "extensions length")?;
    let note_len = reader.optional_len(flags & HAS_NOTE != 0, "note length")?;
    let mut end = reader.at();
    let mut next_range = |len: Option<usize>| {
        let at = end;
        end += len.unwrap_or_default();
        len.map(|_| at..end)
    };
    let payload = next_range(payload_len);
    let extensions = next_range(extensions_len);
    let note = next_range(note_len).unwrap_or(0..0);
    reader.take(end - reader.at(), "contents of the entry")?;
    let span = start..reader.at();
    Ok(EntryView { index, term, kind, kind_code, appended_at, span, payload, extensions, note })
}
