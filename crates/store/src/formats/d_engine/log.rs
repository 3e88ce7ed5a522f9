//! Reads the entries of `log.data` the way d-engine does at startup, and detects the damage that a
//! crash leaves.
//!
//! A crash may interrupt the write of an entry. When d-engine starts again, it ignores the
//! incomplete entry, but leaves its bytes in the file. New entries follow these bytes, and the
//! first of them has the same index as the incomplete one. At the next start, d-engine mistakes the
//! beginning of the new entries for the missing part of the incomplete one.
//!
//! After a conflict, d-engine writes some entries a second time. It keeps the last copy of each.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::api::StoreError;
use crate::codec::d_engine::{HEAD_BYTES, Head, LENGTH_BYTES, PAYLOAD_BYTES_MAX};
use crate::io::sparse_index::{
    Builder, EntryReader, FilePosition, Piece, Pieces, StoredEntry, Walk,
};
use crate::io::window::{Source, Window};
use raftlog_model::bytes::first_nonzero;
use raftlog_model::remedy::Remedy;
use raftlog_model::{Code, FaultKind, Finding, IndexRange, LogIndex, Place, Severity, SharedBytes};

/// Maximum number of skipped or replaced entries that are reported.
const FAULTS_MAX: usize = 100;

/// The result of scanning `log.data`.
#[derive(Default)]
pub struct Log {
    /// The location of each entry in the file.
    pub entries: Pieces,
    /// The highest term.
    pub term: u64,
    /// Offsets of torn entries whose missing bytes d-engine takes from later entries.
    pub torn_entry_offsets: BTreeSet<u64>,
    /// Offset at which d-engine stops reading.
    pub end: u64,
    /// Faults that do not belong to a single entry.
    pub faults: Vec<Finding>,
    /// Why d-engine stops reading before the end of the file.
    pub stop: Option<Finding>,
}

impl Log {
    /// Reads the entries up to the first incomplete one.
    pub fn read(source: &Source) -> Result<Log, StoreError> {
        let (mut log, mut pieces, mut highest) = (Log::default(), Builder::default(), 0);
        let mut entries = Entries::new(source);
        loop {
            let Some(found) = entries.next_entry()? else {
                let Some(skipped) = entries.skip_unreadable()? else { break };
                let message = "the data here is not a valid d-engine entry.\nIf d-engine cannot \
                    decode it either, d-engine skips it and continues reading";
                log.add_fault(
                    Finding::expecting(Code::DAMAGE, message, "an entry", None).at(skipped),
                );
                log.put(pieces.end());
                continue;
            };
            let (index, at) = (found.index, found.offset_bytes);
            let payload = found.payload.unwrap_or_default();
            // If the payload contains an entry with the same index, the outer entry was torn.
            if find_index(&mut entries.window, payload, |other| other == index)?.is_some() {
                log.torn_entry_offsets.insert(at);
            }
            if index <= highest {
                log.put(pieces.end());
                let place = source.place(at, entries.at - at);
                if log.has_same(source, index, &place)? {
                    continue;
                }
                let found = format!(
                    "entry {index} is out of order: it follows entries with higher indexes, and \
                     is not a duplicate of an earlier entry.\nd-engine uses this entry"
                );
                let expected = "an index above the previous one".to_owned();
                let fault =
                    Finding::new(Code::CONFLICTING_ENTRIES, FaultKind::Rule { expected, found });
                log.add_fault(fault.at(place).as_severity(Severity::Warning));
            }
            highest = highest.max(index);
            log.term = log.term.max(found.term);
            log.put(pieces.add(index, FilePosition { file: 0, offset_bytes: at }, 1, ()));
        }
        log.put(pieces.end());
        log.end = entries.at;
        log.stop = log.stop_finding(&mut entries.window)?;
        Ok(log)
    }

    fn add_fault(&mut self, fault: Finding) {
        if self.faults.len() < FAULTS_MAX {
            self.faults.push(fault);
        }
    }

    /// Whether the log has the entry `index` already, with the bytes that are at `place`.
    fn has_same(&self, source: &Source, index: u64, place: &Place) -> Result<bool, StoreError> {
        let range = IndexRange::single(LogIndex(index));
        let known =
            Walk::new(Entries::new(source), &self.entries, &[], range).next().transpose()?;
        let known = known.and_then(|known| known.head.place);
        let Some(known) = known.filter(|known| known.len_bytes == place.len_bytes) else {
            return Ok(false);
        };
        let mut reader = Entries::new(source);
        let mut bytes = |at: &Place| reader.bytes(at.offset_bytes..at.offset_bytes + at.len_bytes);
        Ok(bytes(&known)? == bytes(place)?)
    }

    fn put(&mut self, piece: Option<(u64, Piece)>) {
        if let Some((first, piece)) = piece {
            self.entries.put(first, piece);
        }
    }

    /// Explains why d-engine stops reading early; `None` if it reads the whole file. The fault is
    /// R114 if the unread bytes are an incomplete write, and R115 if they are damaged or contain
    /// further entries.
    fn stop_finding(&self, window: &mut Window<'_>) -> Result<Option<Finding>, StoreError> {
        let (end, size) = (self.end, window.source().size_bytes);
        if end == size {
            return Ok(None);
        }
        let last = self.entries.bounds().map_or(0, |bounds| bounds.last().0);
        let (missing, rest) = (last.saturating_add(1), window.source().rest(end));
        let fault = match find_index(window, end + 1..size, |index| index > last)? {
            Some(next) => {
                let message = format!(
                    "d-engine stops reading at byte {end} and does not see the entries after it, \
                     from {next} on"
                );
                Finding::expecting(Code::DAMAGE, message, format!("entry {missing}"), None)
                    .at_index(LogIndex(missing))
            }
            None if !is_incomplete_write(window, end)? => {
                let message = format!(
                    "the data from byte {end} on is neither an entry nor an incomplete write, so \
                     acknowledged entries may be damaged"
                );
                let expected = "an entry, or the end of the file";
                Finding::expecting(Code::DAMAGE, message, expected, None)
                    .with_remedy(Remedy::SaveAndStop)
            }
            None => {
                let found = format!(
                    "the last write is incomplete.\nd-engine leaves these {} bytes in the file and \
                     loses whatever it appends after them",
                    size - end
                );
                let remedy = Remedy::CutTail(rest.file.to_path_buf(), end);
                Finding::note(Code::TORN_WRITE, found).with_remedy(remedy)
            }
        };
        Ok(Some(fault.at(rest)))
    }
}

/// Reads the entries in file order.
pub struct Entries<'s> {
    window: Window<'s>,
    at: u64,
}

impl<'s> Entries<'s> {
    /// Starts with the first entry.
    pub fn new(source: &'s Source) -> Entries<'s> {
        Entries { window: Window::new(source), at: 0 }
    }

    /// Moves over records that are no entries, if their lengths lead to an entry. Returns where
    /// they are.
    fn skip_unreadable(&mut self) -> Result<Option<Place>, StoreError> {
        let mut next = self.at;
        while read_head(&mut self.window, next)?.is_none() {
            let len = self.window.at(next, 8)?.first_chunk().copied().map_or(0, u64::from_be_bytes);
            next = next.saturating_add(LENGTH_BYTES).saturating_add(len);
            if len == 0 || next >= self.window.source().size_bytes {
                return Ok(None);
            }
        }
        let skipped = self.window.source().place(self.at, next - self.at);
        self.at = next;
        Ok(Some(skipped))
    }
}

impl EntryReader<()> for Entries<'_> {
    fn jump(&mut self, piece: &Piece) {
        self.at = piece.position().offset_bytes;
    }

    fn next_entry(&mut self) -> Result<Option<StoredEntry>, StoreError> {
        let at = self.at;
        let Some((head, len)) = read_head(&mut self.window, at)? else { return Ok(None) };
        self.at = at + LENGTH_BYTES + len;
        Ok(Some(StoredEntry {
            offset_bytes: at,
            len_bytes: LENGTH_BYTES + len,
            index: head.index,
            term: head.term,
            kind: head.kind,
            code: None,
            payload: Some(self.at - head.payload_bytes..self.at),
        }))
    }

    fn source(&self) -> Option<&Source> {
        Some(self.window.source())
    }

    fn bytes(&mut self, range: Range<u64>) -> Result<SharedBytes, StoreError> {
        let len = usize::try_from(range.end.saturating_sub(range.start)).unwrap_or(usize::MAX);
        self.window.shared(range.start, len)
    }
}

/// Reads the entry whose length prefix is at offset `at`. Returns its head and length; `None` if
/// the entry is incomplete or malformed.
fn read_head(window: &mut Window<'_>, at: u64) -> Result<Option<(Head, u64)>, StoreError> {
    let need = LENGTH_BYTES + HEAD_BYTES as u64;
    let bytes = window.at(at, usize::try_from(need).unwrap_or(usize::MAX))?;
    let Some((len, bytes)) = bytes.split_first_chunk::<8>() else { return Ok(None) };
    let len = u64::from_be_bytes(*len);
    let head = Head::read(bytes.get(..HEAD_BYTES.min(bytes.len())).unwrap_or_default(), len);
    let remaining = window.source().size_bytes.saturating_sub(at + LENGTH_BYTES);
    Ok(head
        .filter(|head| len <= remaining && head.payload_bytes <= PAYLOAD_BYTES_MAX)
        .zip(Some(len)))
}

/// Whether the bytes from `at` to the end of the file are a prefix of a single entry. Trailing
/// zeros count as unwritten, because a power cut may leave a file with its new size but without its
/// new bytes.
fn is_incomplete_write(window: &mut Window<'_>, at: u64) -> Result<bool, StoreError> {
    let need = usize::try_from(LENGTH_BYTES + HEAD_BYTES as u64).unwrap_or(usize::MAX);
    let mut start: Vec<u8> = window.at(at, need)?.iter().take(need).copied().collect();
    let mut written_bytes = window.source().size_bytes - at;
    if is_zero_from(window, at + start.len() as u64)? {
        start.truncate(start.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1));
        written_bytes = start.len() as u64;
    }
    let Some((len, head)) = start.split_first_chunk::<8>() else {
        // The length prefix itself is cut off. It is big-endian, so filling it up with zeros gives
        // the smallest length that the entry can have.
        start.resize(8, 0);
        let len_min = start.first_chunk().copied().map_or(0, u64::from_be_bytes);
        return Ok(Head::may_begin_with(&[], len_min));
    };
    let len = u64::from_be_bytes(*len);
    Ok(written_bytes.saturating_sub(LENGTH_BYTES) < len && Head::may_begin_with(head, len))
}

/// Whether the file has only zeros from offset `at` on.
fn is_zero_from(window: &mut Window<'_>, mut at: u64) -> Result<bool, StoreError> {
    while at < window.source().size_bytes {
        let bytes = window.at(at, 1)?;
        if first_nonzero(bytes).is_some() {
            return Ok(false);
        }
        at += bytes.len().max(1) as u64;
    }
    Ok(true)
}

/// Searches the file offsets in `range` for the starts of entries. Returns the first log index for
/// which `is_wanted` returns true, or `None` if there is none.
fn find_index(
    window: &mut Window<'_>,
    range: Range<u64>,
    is_wanted: impl Fn(u64) -> bool,
) -> Result<Option<u64>, StoreError> {
    // An entry is recognised by its first bytes: a length whose upper 4 bytes are zero, followed by
    // the tag of the index field.
    const START_BYTES: usize = 9;
    let Range { start: mut at, end } = range;
    while at + START_BYTES as u64 <= end {
        let bytes = window.at(at, START_BYTES)?;
        let remaining = usize::try_from(end - at).unwrap_or(usize::MAX);
        let bytes = bytes.get(..remaining.min(bytes.len())).unwrap_or_default();
        let is_start_of_entry = |part: &[u8]| matches!(part, [0, 0, 0, 0, _, _, _, _, 0x08]);
        match bytes.windows(START_BYTES).position(is_start_of_entry) {
            Some(skip) => {
                at += skip as u64;
                if let Some((head, _)) = read_head(window, at)?
                    && is_wanted(head.index)
                {
                    return Ok(Some(head.index));
                }
                at += 1;
            }
            None => at += bytes.len().saturating_sub(START_BYTES - 1).max(1) as u64,
        }
    }
    Ok(None)
}
