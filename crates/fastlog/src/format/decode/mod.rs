//! Decodes the records in the payload of a valid frame. A record is one change to a Raft group.

use std::ops::Range;

use crate::format::encode::{
    BASE, BASE_PART, BOUNDS, COMPACTION, COPY, ENTRIES, GAPS, GROUP, GROUP_HAS_NAME,
    GROUP_HAS_SCHEMA, GROUP_REMOVAL, HARD_STATE, HAS_COMMIT, HAS_TERM, HAS_VOTE, HAS_VOTE_BYTES,
    HAS_VOTE_ID, HAS_VOTE_TERM, RECORD_HEADER_BYTES, SNAPSHOT_MARKER, SNAPSHOT_NOTE, STABLE_DELETE,
    STABLE_PUT, TRUNCATION,
};
use crate::format::entry::EntryWalk;
use crate::format::gap::take_gaps;
use crate::format::wire::{Malformed, PayloadReader};
use crate::format::{ENTRY_CONTENT_MAX, Gap, GroupNo, SegmentNo, TEXT_MAX};
use raftlog_model::{
    ByteOrder, Candidate, GroupId, HardState, IndexRange, LogId, LogIndex, SharedBytes,
    SnapshotNote, StableValue, Term, Vote,
};

/// What a record does to its group.
#[derive(Clone, Debug)]
pub enum Op<'a> {
    /// New entries, which replace all of the group's entries from the first new index on.
    Entries(EntriesRecord<'a>),
    /// Removes everything from this index on.
    Truncation(LogIndex),
    /// Removes everything through this entry; the log starts after it.
    Compaction(LogId),
    /// Records the newest snapshot and removes the entries that it covers. This combines
    /// [`Op::SnapshotNote`] and [`Op::Compaction`].
    SnapshotMarker(SnapshotFields<'a>),
    /// The newest snapshot; removes nothing.
    SnapshotNote(SnapshotFields<'a>),
    /// Replaces term, vote and commit index.
    HardState(HardState),
    /// Sets a stable key.
    StablePut {
        /// The key.
        key: &'a [u8],
        /// The value.
        value: StableValue,
    },
    /// Removes a stable key.
    StableDelete {
        /// The key.
        key: &'a [u8],
    },
    /// Defines the group whose number is in [`Record::group`].
    Group {
        /// The group's name.
        id: GroupId,
        /// Schema name of the source store, if the group was copied from one.
        schema: Option<&'a str>,
        /// Opaque data from the source store.
        note: &'a [u8],
    },
    /// Removes the group.
    GroupRemoval,
    /// Begins a base: a batch that repeats the state of every group.
    Base {
        /// The oldest segment that the log still needs. The base makes older segments unnecessary.
        oldest_needed: SegmentNo,
        /// Number of groups that follow.
        groups: u64,
    },
    /// The indexes of the group's entries; `None` if it has no entries. Only a base contains this.
    Bounds(Option<IndexRange>),
}

/// Entries of one group, not decoded yet.
#[derive(Clone, Debug)]
pub struct EntriesRecord<'a> {
    /// Number of entries, at least 1.
    pub count: u64,
    /// The index range of the entries.
    pub range: IndexRange,
    reader: PayloadReader<'a>,
}

impl<'a> EntriesRecord<'a> {
    /// Iterates over the entries.
    pub(crate) fn walk(&self) -> EntryWalk<'a> {
        EntryWalk::new(self.reader, self.range.first(), self.count)
    }
}

/// A snapshot whose strings are borrowed from the frame payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotFields<'a> {
    /// The last entry that the snapshot covers.
    pub last: LogId,
    /// The name of the snapshot.
    pub id: Option<&'a str>,
    /// Opaque data from the store that the group was copied from.
    pub note: &'a [u8],
}

impl SnapshotFields<'_> {
    /// Copies the fields into an owned [`SnapshotNote`].
    pub(crate) fn to_note(self) -> SnapshotNote {
        SnapshotNote {
            index: self.last.index,
            term: self.last.term,
            id: self.id.map(str::to_owned),
            note: SharedBytes::from(self.note),
        }
    }
}

/// A record and its group.
#[derive(Clone, Debug)]
pub struct Record<'a> {
    /// The group; 0 for a base.
    pub group: GroupNo,
    /// The record's byte range in the frame payload, including its header.
    pub span: Range<usize>,
    /// What the record does.
    pub op: Op<'a>,
}

/// A record of any type. [`Op`] has only the types of format 1, because it is public and a new
/// variant would break its users.
#[derive(Clone, Debug)]
pub(crate) enum AnyRecord<'a> {
    Plain(Record<'a>),
    /// Entries that the group has already. Only their position in the log changes.
    Copy {
        group: GroupNo,
        span: Range<usize>,
        entries: EntriesRecord<'a>,
    },
    BasePart {
        span: Range<usize>,
        part: BasePart,
    },
    /// The segments after the oldest that the base of this batch does not need.
    Gaps {
        span: Range<usize>,
        gaps: Vec<Gap>,
    },
}

/// Begins one batch of a base that has several.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BasePart {
    pub(crate) oldest_needed: SegmentNo,
    /// Counted from 1.
    pub(crate) number: u64,
    pub(crate) is_last: bool,
}

impl Op<'_> {
    /// The name of the record type, as in FORMAT.md.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Op::Entries(_) => "entries",
            Op::Truncation(_) => "truncation",
            Op::Compaction(_) => "compaction",
            Op::SnapshotMarker(_) => "snapshot marker",
            Op::SnapshotNote(_) => "snapshot note",
            Op::HardState(_) => "hard state",
            Op::StablePut { .. } => "stable key",
            Op::StableDelete { .. } => "stable key removal",
            Op::Group { .. } => "group",
            Op::GroupRemoval => "group removal",
            Op::Base { .. } => "base",
            Op::Bounds(_) => "bounds",
        }
    }
}

/// The records of one payload, in order.
#[derive(Clone, Debug)]
pub struct Records<'a> {
    payload: &'a [u8],
    at: usize,
}

impl<'a> Records<'a> {
    /// Begins with the first record.
    pub fn new(payload: &'a [u8]) -> Records<'a> {
        Records { payload, at: 0 }
    }

    /// Begins with the record at the offset `at`. All positions are relative to the start of
    /// `bytes`.
    #[inline]
    pub(crate) fn starting(bytes: &'a [u8], at: usize) -> Records<'a> {
        Records { payload: bytes, at }
    }

    /// The next record, or `None` after the last one.
    ///
    /// # Errors
    /// The first invalid field. Do not call this again after an error. The record types of formats
    /// 2 and 3 are reported as coming from a newer version.
    #[inline(always)]
    pub fn next_record(&mut self) -> Result<Option<Record<'a>>, Malformed> {
        let header = PayloadReader::starting(self.payload, self.at);
        match self.next_any()? {
            Some(AnyRecord::Plain(record)) => Ok(Some(record)),
            Some(_) => Err(header.malformed_or_newer("record type")),
            None => Ok(None),
        }
    }

    /// Like [`Records::next_record`], for all record types.
    #[inline(always)]
    pub(crate) fn next_any(&mut self) -> Result<Option<AnyRecord<'a>>, Malformed> {
        if self.at >= self.payload.len() {
            return Ok(None);
        }
        let start = self.at;
        let mut header = PayloadReader::starting(self.payload, start);
        // An error records the current offset of the reader. So each error is created before its
        // field is read, while the reader still points at that field.
        let unknown_type = header.malformed_or_newer("record type");
        let record_type = header.u8("record type")?;
        let wrong_len = header.malformed("record length");
        let len = usize::try_from(header.u32("record length")?).map_err(|_| wrong_len)?;
        let end = start + RECORD_HEADER_BYTES + len;
        let payload_to_end = self.payload.get(..end).ok_or(wrong_len)?;
        let mut reader = PayloadReader::starting(payload_to_end, header.at());
        let group = GroupNo(reader.number("group number")?);
        let plain = |op| AnyRecord::Plain(Record { group, span: start..end, op });
        let record = match record_type {
            // The entries themselves are decoded later, by `EntryWalk`.
            ENTRIES => plain(Op::Entries(take_entries(&mut reader)?)),
            // Nearly as frequent as entries.
            HARD_STATE => plain(Op::HardState(take_hard_state(reader)?)),
            COPY => {
                AnyRecord::Copy { group, span: start..end, entries: take_entries(&mut reader)? }
            }
            BASE_PART => AnyRecord::BasePart { span: start..end, part: take_base_part(reader)? },
            GAPS => AnyRecord::Gaps { span: start..end, gaps: take_gaps(reader)? },
            _ => plain(take_op(record_type, reader)?.ok_or(unknown_type)?),
        };
        self.at = end;
        Ok(Some(record))
    }
}

fn take_base_part(mut body: PayloadReader<'_>) -> Result<BasePart, Malformed> {
    let oldest_needed = SegmentNo(body.varint("oldest segment needed")?);
    let number = body.varint("number of the part")?;
    let is_last = body.flags(1, "flags of the part")? != 0;
    body.expect_end()?;
    Ok(BasePart { oldest_needed, number, is_last })
}

/// Decodes the body of a format 1 record other than entries or a hard state; `None` for any other type.
fn take_op(record_type: u8, mut body: PayloadReader<'_>) -> Result<Option<Op<'_>>, Malformed> {
    let reader = &mut body;
    let op = match record_type {
        TRUNCATION => Op::Truncation(LogIndex(reader.varint("first index removed")?)),
        COMPACTION => Op::Compaction(take_log_id(reader)?),
        SNAPSHOT_MARKER => Op::SnapshotMarker(take_snapshot(reader)?),
        SNAPSHOT_NOTE => Op::SnapshotNote(take_snapshot(reader)?),
        STABLE_PUT => take_stable_put(reader)?,
        STABLE_DELETE => Op::StableDelete { key: reader.string(TEXT_MAX, "stable key")? },
        GROUP => take_group(reader)?,
        GROUP_REMOVAL => Op::GroupRemoval,
        BASE => Op::Base {
            oldest_needed: SegmentNo(reader.varint("oldest segment needed")?),
            groups: reader.varint("number of groups")?,
        },
        BOUNDS => Op::Bounds(take_bounds(reader)?),
        _ => return Ok(None),
    };
    body.expect_end()?;
    Ok(Some(op))
}

#[inline(always)]
fn take_entries<'a>(reader: &mut PayloadReader<'a>) -> Result<EntriesRecord<'a>, Malformed> {
    let malformed = reader.malformed("number of entries");
    let count = reader.varint("number of entries")?;
    let first = LogIndex(reader.varint("first index")?);
    // Every entry takes at least two bytes.
    let count_max = (reader.bytes_left() / 2) as u64;
    let last = count.checked_sub(1).and_then(|more| first.0.checked_add(more)).map(LogIndex);
    let range = last.and_then(|last| IndexRange::new(first, last));
    match range {
        Some(range) if count <= count_max => Ok(EntriesRecord { count, range, reader: *reader }),
        _ => Err(malformed),
    }
}

fn take_log_id(reader: &mut PayloadReader<'_>) -> Result<LogId, Malformed> {
    let index = LogIndex(reader.varint("index")?);
    Ok(LogId { index, term: Term(reader.varint("term")?) })
}

fn take_snapshot<'a>(reader: &mut PayloadReader<'a>) -> Result<SnapshotFields<'a>, Malformed> {
    let last = take_log_id(reader)?;
    let has_id = reader.flags(1, "snapshot flags")? != 0;
    let id = reader.text(TEXT_MAX, "snapshot id")?;
    let note = reader.string(ENTRY_CONTENT_MAX, "snapshot note")?;
    Ok(SnapshotFields { last, id: has_id.then_some(id), note })
}

#[inline(always)]
fn take_hard_state(mut reader: PayloadReader<'_>) -> Result<HardState, Malformed> {
    let known = HAS_TERM | HAS_COMMIT | HAS_VOTE | HAS_VOTE_TERM | HAS_VOTE_ID | HAS_VOTE_BYTES;
    let malformed = reader.malformed("hard state flags");
    let flags = reader.flags(known, "hard state flags")?;
    let has = |flag: u8| flags & flag != 0;
    let has_vote_parts = has(HAS_VOTE_TERM) || has(HAS_VOTE_ID) || has(HAS_VOTE_BYTES);
    let has_parts_without_vote = has_vote_parts && !has(HAS_VOTE);
    let has_two_candidates = has(HAS_VOTE_ID) && has(HAS_VOTE_BYTES);
    if has_parts_without_vote || has_two_candidates {
        return Err(malformed);
    }
    let mut take_number = |flag: u8, what| {
        if has(flag) { reader.varint(what).map(Some) } else { Ok(None) }
    };
    let term = take_number(HAS_TERM, "term")?.map(Term);
    let commit = take_number(HAS_COMMIT, "commit index")?.map(LogIndex);
    let vote_term = take_number(HAS_VOTE_TERM, "vote term")?.map(Term);
    let id = take_number(HAS_VOTE_ID, "candidate")?.map(Candidate::Id);
    let candidate = if has(HAS_VOTE_BYTES) {
        Some(Candidate::Bytes(SharedBytes::from(reader.string(TEXT_MAX, "candidate")?)))
    } else {
        id
    };
    let vote = has(HAS_VOTE).then_some(Vote { term: vote_term, candidate });
    reader.expect_end()?;
    Ok(HardState { term, vote, commit })
}

fn take_stable_put<'a>(reader: &mut PayloadReader<'a>) -> Result<Op<'a>, Malformed> {
    let newer = reader.malformed_or_newer("integer form");
    let integer = match reader.u8("integer form")? {
        0 => None,
        1 => Some(ByteOrder::Big),
        2 => Some(ByteOrder::Little),
        _ => return Err(newer),
    };
    let key = reader.string(TEXT_MAX, "stable key")?;
    let bytes = SharedBytes::from(reader.string(ENTRY_CONTENT_MAX, "stable value")?);
    Ok(Op::StablePut { key, value: StableValue { bytes, integer } })
}

fn take_group<'a>(reader: &mut PayloadReader<'a>) -> Result<Op<'a>, Malformed> {
    let flags = reader.flags(GROUP_HAS_NAME | GROUP_HAS_SCHEMA, "group flags")?;
    let name = reader.text(TEXT_MAX, "group name")?;
    let schema = reader.text(TEXT_MAX, "schema")?;
    let note = reader.string(ENTRY_CONTENT_MAX, "group note")?;
    let id = if flags & GROUP_HAS_NAME == 0 { GroupId::Unnamed } else { GroupId::named(name) };
    Ok(Op::Group { id, schema: (flags & GROUP_HAS_SCHEMA != 0).then_some(schema), note })
}

fn take_bounds(reader: &mut PayloadReader<'_>) -> Result<Option<IndexRange>, Malformed> {
    let has_entries = reader.flags(1, "bounds flags")? != 0;
    if !has_entries {
        return Ok(None);
    }
    let malformed = reader.malformed("bounds");
    let first = LogIndex(reader.varint("first index")?);
    let last = LogIndex(reader.varint("last index")?);
    IndexRange::new(first, last).map(Some).ok_or(malformed)
}

#[cfg(test)]
mod tests;
