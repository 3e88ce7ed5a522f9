//! Reads the entries of one Raft group: looks them up in the group's index, gets their frame from
//! memory or from the file, and decodes them. A frame from the file is verified by its checksum.
//!
//! The index consists of chunks, and each chunk holds spans. A [`Span`] locates consecutive entries
//! that are stored in the same record or, if it is wide, in a series of small frames.

mod frames;
mod spans;

pub use spans::{SpanReader, SpanVisitor};

use std::path::Path;
use std::sync::Arc;

use crate::error::Error;
use crate::files::directory::Files;
use crate::files::fault::unreadable_words;
use crate::files::segment_reader::SegmentReader;
use crate::format::{EntryView, FRAME_HEADER_BYTES, FramePlace, GroupNo, LogUid, SegmentNo};
use crate::read::block::Block;
use crate::tables::index::{Chunk, Span};
use raftlog_model::{
    Code, Entry, EntryHead, Fault, FaultKind, HeadRun, IndexRange, LogIndex, Place, SharedBytes,
};

/// A running log reads up to this many bytes for each byte of entries, if that saves system calls.
const SPREAD_OF_LOG: u64 = 12;
/// The same limit for a view. It is lower, because a job that reads every group reads the bytes in
/// between again, for the groups that they belong to.
const SPREAD_OF_VIEW: u64 = 2;
/// After this many adjacent spans, the frames that follow probably belong to the same group.
const DENSE_SPANS: usize = 8;

/// Access to each group's index and to cached frames. A running log has both. A
/// [`LogView`](crate::LogView) caches no frames.
pub(crate) trait Lookup: Send + Sync {
    /// The chunk of a group's index that contains the entry `index`.
    fn chunk(&self, group: GroupNo, index: LogIndex) -> Option<Arc<Chunk>>;
    /// The first entry at or after `from`. Only a damaged log needs this, because entries may be
    /// missing there.
    fn first_entry_from(&self, _group: GroupNo, _from: LogIndex) -> Option<LogIndex> {
        None
    }
    /// The damage that explains the hole before the entry `next`, or at the end of the group.
    fn cause_of_hole(&self, _group: GroupNo, _next: Option<LogIndex>) -> Option<Fault> {
        None
    }
    /// Whether the entry `index`, which was in the frame `old` and is not there now, was only
    /// copied forward by a purge and is otherwise unchanged.
    fn was_only_moved(&self, _group: GroupNo, _index: LogIndex, _old: FramePlace) -> bool {
        false
    }
    /// Whether a newer entry has replaced the entry `index` that was in `old`. This is known even
    /// after both entries were compacted.
    fn was_replaced(&self, _group: GroupNo, _index: LogIndex, _old: &Span) -> bool {
        false
    }
    /// Whether only this process purges the log. If so, a missing segment that this process has
    /// not purged is a fault.
    fn knows_all_purges(&self) -> bool {
        false
    }
    /// The cached block that contains the frame at `place`.
    fn block(&self, _place: FramePlace) -> Option<Block> {
        None
    }
    /// Whether frames that were read from a file should be loaded into memory.
    fn loads_frames(&self) -> bool {
        false
    }
    /// Asks for the frames that begin in the `len` bytes at `place` to be loaded.
    fn request_load(&self, _place: FramePlace, _len: u64) {}
}

/// Whether the entry `index` that was in `old` has not been replaced since. An entry that was only
/// compacted or copied forward counts as unchanged.
fn is_unchanged(lookup: &dyn Lookup, group: GroupNo, index: LogIndex, old: &Span) -> bool {
    let current = lookup.chunk(group, index).and_then(|chunk| chunk.span(index));
    let is_elsewhere = current.is_some_and(|span| span.frame != old.frame || span.at != old.at);
    if lookup.was_replaced(group, index, old) {
        return false;
    }
    !is_elsewhere || lookup.was_only_moved(group, index, old.frame)
}

/// The log that a [`RangeReader`] reads from.
pub(crate) struct Source {
    pub(crate) files: Arc<Files>,
    pub(crate) lookup: Arc<dyn Lookup>,
    pub(crate) uid: LogUid,
    /// Whether the log is running and may remove entries during the read. If so, a missing entry
    /// does not indicate damage.
    pub(crate) live: bool,
}

/// Reads entries of one group in index order.
pub(crate) struct RangeReader {
    source: Source,
    group: GroupNo,
    /// The next entry to return; `None` at the end.
    next: Option<LogIndex>,
    last: LogIndex,
    /// The chunk and the span that were used most recently.
    chunk: Option<Arc<Chunk>>,
    span: Option<Span>,
    /// The part of a wide span that was used most recently.
    part: Option<Span>,
    cursor: Cursor,
    /// The frame that was used most recently.
    frame: Option<LoadedFrame>,
    /// The most recently used block of cached frames, or the frames of a wide span.
    block: Option<Block>,
    reader: Option<SegmentReader>,
    /// How many bytes may be read for each byte of entries.
    spread: u64,
    /// Whether adjacent small frames share a buffer. Each of their entries then keeps the whole
    /// buffer in memory.
    joins_frames: bool,
    /// The path that was used most recently.
    path: Option<SegmentPath>,
}

/// Where the next entry of the current span begins, so that decoding can continue there.
#[derive(Clone, Copy)]
struct Cursor {
    index: LogIndex,
    /// The entry's offset in the records of the current frame, or [`Cursor::UNKNOWN`].
    at: usize,
}

impl Cursor {
    /// No entry that follows another entry begins at this offset.
    const UNKNOWN: usize = 0;
}

struct SegmentPath {
    segment: SegmentNo,
    path: Arc<Path>,
}

/// A frame in memory. Its checksum was verified, or this process wrote it.
struct LoadedFrame {
    place: FramePlace,
    /// The payload, or a part of it. If the frame is in a block, the later frames follow.
    records: SharedBytes,
    /// Where `records` begin in the payload, if only a part of the frame was read.
    part_at: Option<usize>,
}

impl LoadedFrame {
    /// Whether `records` contain all entries of `span`.
    fn holds(&self, span: &Span) -> bool {
        if self.place != span.frame {
            return false;
        }
        let Some(part_at) = self.part_at else { return true };
        let Some(lengths) = span.lengths else { return false };
        let Some(start) = u64::from(span.at).checked_sub(part_at as u64) else { return false };
        start + u64::from(lengths.encoded) <= self.records.len() as u64
    }
}

/// An entry and its position in the files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlacedEntry {
    /// The entry. Its payload may share memory with other entries.
    pub entry: Entry,
    /// Where it is stored.
    pub place: Place,
}

impl RangeReader {
    /// Creates a reader for `range`, which must be within the group's bounds.
    pub(crate) fn new(source: Source, group: GroupNo, range: IndexRange) -> RangeReader {
        let spread = if !source.live {
            SPREAD_OF_VIEW
        } else if source.lookup.loads_frames() {
            // The frames are read a second time for the cache.
            SPREAD_OF_LOG / 2
        } else {
            SPREAD_OF_LOG
        };
        RangeReader {
            spread,
            joins_frames: false,
            source,
            group,
            next: Some(range.first()),
            last: range.last(),
            chunk: None,
            span: None,
            part: None,
            cursor: Cursor { index: range.first(), at: Cursor::UNKNOWN },
            frame: None,
            block: None,
            reader: None,
            path: None,
        }
    }

    /// Returns the index of the next entry and the span that contains it; `None` at the end of the
    /// range. If the next entry is missing, returns a single error for the whole hole.
    fn next_span(&mut self) -> Result<Option<(LogIndex, Span)>, Error> {
        let Some(wanted) = self.next else { return Ok(None) };
        if wanted > self.last {
            return Ok(None);
        }
        let same = self.span.filter(|span| span.range.contains(wanted));
        let in_same_chunk = same.or_else(|| self.chunk.as_ref()?.span(wanted));
        self.span = in_same_chunk.or_else(|| self.open_chunk(wanted));
        if let Some(span) = self.span {
            return Ok(Some((wanted, span)));
        }
        if self.source.live {
            self.next = None;
            return Err(Error::Gone { index: wanted });
        }
        Err(self.skip_hole(wanted).into())
    }

    /// Moves past the missing entries from `wanted` on, and returns the fault that explains them.
    fn skip_hole(&mut self, wanted: LogIndex) -> Fault {
        let next_present = self.source.lookup.first_entry_from(self.group, wanted);
        self.next = next_present.filter(|next| *next <= self.last);
        let missing_last = self.next.and_then(LogIndex::previous).unwrap_or(self.last);
        let cause = self.source.lookup.cause_of_hole(self.group, next_present);
        let fault = cause.unwrap_or_else(|| {
            let hole = IndexRange::new(wanted, missing_last).unwrap_or(IndexRange::single(wanted));
            Fault::new(Code::DAMAGE, FaultKind::Note { found: unreadable_words(hole) })
        });
        fault.at_index(wanted)
    }

    /// Looks up the entry `wanted` in the index. Returns `None` if it does not exist.
    ///
    /// Also returns `None` if the previously returned entry has since been replaced, so that the
    /// reader never mixes old and new entries.
    fn open_chunk(&mut self, wanted: LogIndex) -> Option<Span> {
        let Source { lookup, live, .. } = &self.source;
        let chunk = lookup.chunk(self.group, wanted)?;
        let old_chunk = self.chunk.replace(Arc::clone(&chunk));
        if *live
            && let Some(old_chunk) = old_chunk
            && let Some(previous) = wanted.previous()
            && let Some(returned) = old_chunk.span(previous)
            // A write replaces the entry `previous` before it adds a new entry `wanted`. `previous`
            // is looked up here, after `chunk` was fetched. So if `chunk` already has the new
            // `wanted`, this lookup is sure to find the new `previous`.
            && !is_unchanged(lookup.as_ref(), self.group, previous, &returned)
        {
            return None;
        }
        chunk.span(wanted)
    }

    /// The next entry, or an error if it cannot be read. Reading may continue after an error.
    pub(crate) fn next_entry(&mut self) -> Option<Result<PlacedEntry, Error>> {
        Some(self.next_view().transpose()?.and_then(|(view, span)| self.placed(&view, &span)))
    }

    /// Moves past the entry `index` of `span`, which ends at offset `end` in the frame's records.
    #[inline]
    fn continue_after(&mut self, index: LogIndex, end: usize, span: &Span) {
        self.next = index.next();
        let is_last = index == span.range.last();
        let at = if is_last { Cursor::UNKNOWN } else { end };
        self.cursor = Cursor { index: index.next().unwrap_or(index), at };
    }

    /// Builds the entry that `view` describes, from the current frame.
    #[inline]
    fn placed(&mut self, view: &EntryView, span: &Span) -> Result<PlacedEntry, Error> {
        let place = self.place_of(span, self.records_start() + view.span.start, view.span.len());
        let records = self.frame.as_ref().map(|frame| &frame.records);
        match records.and_then(|records| view.to_entry(records)) {
            Some(entry) => Ok(PlacedEntry { entry, place }),
            None => Err(Error::Gone { index: view.index }),
        }
    }

    /// The next entry's term, kind, lengths and location, without its data.
    pub(super) fn next_head(&mut self) -> Option<Result<EntryHead, Error>> {
        Some(self.next_view().transpose()?.map(|(view, span)| EntryHead {
            index: view.index,
            term: view.term,
            kind: view.kind,
            kind_code: view.kind_code,
            payload_len_bytes: view.payload.as_ref().map_or(0, |payload| payload.len() as u64),
            extensions_len_bytes: view.extensions.as_ref().map_or(0, |bytes| bytes.len() as u64),
            place: Some(self.place_of(
                &span,
                self.records_start() + view.span.start,
                view.span.len(),
            )),
        }))
    }

    /// Summarizes the next run of entries that differ only in length. A run has at least one entry.
    pub(super) fn next_run(&mut self) -> Result<Option<HeadRun>, Error> {
        let Some((first, _)) = self.next_span()? else { return Ok(None) };
        let range = IndexRange::new(first, self.last);
        if let Some(run) = range.and_then(|range| self.chunk.as_ref()?.summary(range)) {
            self.next = run.range.last().next();
            return Ok(Some(run));
        }
        // For each span, the index stores only the total length of its entries. So if the range
        // covers just a part of a span, the next entry is read to get its length, and is returned
        // as a run of one entry.
        let view = self.next_view()?;
        Ok(view.and_then(|(view, span)| Span::of(span.frame, &view).summary()))
    }

    /// Decodes the next entry, and sets `self.frame` to the frame that holds it.
    fn next_view(&mut self) -> Result<Option<(EntryView, Span)>, Error> {
        let Some((index, mut span)) = self.next_span()? else { return Ok(None) };
        self.next = index.next();
        while let Err(error) = self.load_entry(index, &mut span) {
            let is_gone = matches!(error, Error::Gone { .. });
            if !is_gone {
                return Err(error);
            }
            span = self.follow_copy(index, &span).ok_or(error)?;
        }
        let records = self.frame.as_ref().map_or(&[][..], |frame| &*frame.records);
        // Start decoding at the nearest known offset: the cursor, or else the start of the span.
        let is_at_cursor = self.cursor.index == index && self.cursor.at != Cursor::UNKNOWN;
        let Cursor { index: nearest, at } = if is_at_cursor {
            self.cursor
        } else {
            let at_in_payload = usize::try_from(span.at).unwrap_or(usize::MAX);
            Cursor { index: span.range.first(), at: at_in_payload - self.records_start() }
        };
        let term = span.shape.term;
        let skip = index.0 - nearest.0;
        let Ok(view) = EntryView::decode_after(records, at, skip, index, term) else {
            let kind = FaultKind::field("entry", "a valid value", "invalid");
            let place = self.place_of(&span, self.records_start() + at, 0);
            return Err(Fault::new(Code::UNDECODABLE, kind).at(place).at_index(index).into());
        };
        self.continue_after(index, view.span.end, &span);
        Ok(Some((view, span)))
    }

    /// Where the records of `self.frame` begin in its payload.
    fn records_start(&self) -> usize {
        self.frame.as_ref().and_then(|frame| frame.part_at).unwrap_or_default()
    }

    /// Where the entry `index` is now, if a purge has copied it forward from `old`.
    #[cold]
    fn follow_copy(&mut self, index: LogIndex, old: &Span) -> Option<Span> {
        let chunk = self.source.lookup.chunk(self.group, index)?;
        let span = chunk.span(index)?;
        let was_copied = span.frame > old.frame
            && self.source.lookup.was_only_moved(self.group, index, old.frame);
        if !was_copied {
            return None;
        }
        self.chunk = Some(chunk);
        self.span = Some(span);
        Some(span)
    }

    /// Reads the entries of `span` from `first` on, whichever group they belong to. Many spans
    /// share a frame, which is then read only once.
    pub(crate) fn read_span(&mut self, span: Span, first: LogIndex) -> Result<Vec<Entry>, Error> {
        self.span = Some(span);
        self.next = Some(first);
        self.last = span.range.last();
        self.cursor.at = Cursor::UNKNOWN;
        self.part = None;
        std::iter::from_fn(|| self.next_entry()).map(|placed| Ok(placed?.entry)).collect()
    }

    /// The file location of `len` bytes at offset `at` in the payload of `span`'s frame.
    fn place_of(&mut self, span: &Span, at: usize, len: usize) -> Place {
        let FramePlace { segment, offset } = span.frame;
        let file = match &self.path {
            Some(known) if known.segment == segment => Arc::clone(&known.path),
            _ => {
                let path: Arc<Path> = Arc::from(self.source.files.segment_path(segment).as_path());
                self.path = Some(SegmentPath { segment, path: Arc::clone(&path) });
                path
            }
        };
        let offset_bytes = offset + (FRAME_HEADER_BYTES + at) as u64;
        Place { file, offset_bytes, len_bytes: len as u64 }
    }
}
