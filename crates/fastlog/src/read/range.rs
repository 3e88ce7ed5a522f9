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

/// How many bytes a running log reads for each byte of entries, if that saves calls.
const SPREAD_OF_LOG: u64 = 12;
/// The same for a view. It is lower, because a job reads the bytes between again for their own groups.
const SPREAD_OF_VIEW: u64 = 2;
/// After so many adjacent spans, the frames that follow probably belong to the group too.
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
    /// The damage that explains the gap before the entry `next`, or at the end of the group.
    fn cause_of_gap(&self, _group: GroupNo, _next: Option<LogIndex>) -> Option<Fault> {
        None
    }
    /// Whether the entry `index`, which was in the frame `old` and is not there now, was only copied
    /// forward and is still the same.
    fn was_only_moved(&self, _group: GroupNo, _index: LogIndex, _old: FramePlace) -> bool {
        false
    }
    /// Whether another entry has taken the place of the entry `index`, which was in `old`. That is
    /// known even after both were compacted.
    fn was_replaced(&self, _group: GroupNo, _index: LogIndex, _old: &Span) -> bool {
        false
    }
    /// Whether only this process purges the log. A file that it has not purged is then lost.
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

/// Whether the entry `index`, as it was in `old`, belongs to the history that its group has now.
fn is_unchanged(lookup: &dyn Lookup, group: GroupNo, index: LogIndex, old: &Span) -> bool {
    let current = lookup.chunk(group, index).and_then(|chunk| chunk.span(index));
    let is_elsewhere = current.is_some_and(|now| (now.frame, now.at) != (old.frame, old.at));
    !lookup.was_replaced(group, index, old)
        && (!is_elsewhere || lookup.was_only_moved(group, index, old.frame))
}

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
    /// The span's next entry, and its offset in the frame's payload. An offset of 0 means unknown,
    /// since no entry begins at 0.
    cursor: (LogIndex, usize),
    /// The frame that was used most recently.
    frame: Option<Frame>,
    /// The most recently used block of cached frames, or the frames of a wide span.
    block: Option<Block>,
    reader: Option<SegmentReader>,
    /// How many bytes may be read for each byte of entries.
    spread: u64,
    /// Whether adjacent small frames share a buffer. Each of their entries keeps all of it in memory.
    joins_frames: bool,
    /// The most recently used segment path, with its segment number.
    path: Option<(SegmentNo, Arc<Path>)>,
}

/// A frame that was checked, or that this process wrote.
struct Frame {
    place: FramePlace,
    records: SharedBytes,
    /// Where `records` begin in the payload, if only a part of the frame was read.
    part_at: Option<usize>,
}

impl Frame {
    fn holds(&self, span: &Span) -> bool {
        let is_inside = |start: usize| {
            let skip = u64::from(span.at).checked_sub(start as u64);
            let end = skip.zip(span.lengths).map(|(skip, it)| skip + u64::from(it.encoded));
            end.is_some_and(|end| end <= self.records.len() as u64)
        };
        self.place == span.frame && self.part_at.is_none_or(is_inside)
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
            cursor: (range.first(), 0),
            frame: None,
            block: None,
            reader: None,
            path: None,
        }
    }

    /// Returns the index of the next entry and the span that contains it; `None` at the end of the
    /// range. If the next entry is missing, returns a single error for the whole gap.
    fn next_span(&mut self) -> Result<Option<(LogIndex, Span)>, Error> {
        let Some(wanted) = self.next.filter(|next| *next <= self.last) else { return Ok(None) };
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
        let next_present = self.source.lookup.first_entry_from(self.group, wanted);
        self.next = next_present.filter(|next| *next <= self.last);
        let missing_last = self.next.and_then(LogIndex::previous).unwrap_or(self.last);
        let cause = self.source.lookup.cause_of_gap(self.group, next_present);
        let fault = cause.unwrap_or_else(|| {
            let gap = IndexRange::new(wanted, missing_last).unwrap_or(IndexRange::single(wanted));
            Fault::new(Code::DAMAGE, FaultKind::Note { found: unreadable_words(gap) })
        });
        Err(fault.at_index(wanted).into())
    }

    /// Looks up the entry `wanted` in the index. Returns `None` if it does not exist.
    ///
    /// Also returns `None` if the previously returned entry has since been replaced, so that the
    /// reader never mixes old and new entries.
    fn open_chunk(&mut self, wanted: LogIndex) -> Option<Span> {
        let Source { lookup, live, .. } = &self.source;
        let chunk = lookup.chunk(self.group, wanted)?;
        let old_chunk = self.chunk.replace(Arc::clone(&chunk));
        if let (true, Some(old_chunk), Some(previous)) = (*live, old_chunk, wanted.previous())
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

    /// Moves past the entry `index` of `span`, which ends at the offset `end` in the frame's records.
    #[inline]
    fn continue_after(&mut self, index: LogIndex, end: usize, span: &Span) {
        self.next = index.next();
        let is_last = index == span.range.last();
        self.cursor = (index.next().unwrap_or(index), if is_last { 0 } else { end });
    }

    #[inline]
    fn placed(&mut self, view: &EntryView, span: &Span) -> Result<PlacedEntry, Error> {
        let place = self.place_of(span, self.records_at() + view.span.start, view.span.len());
        let records = self.frame.as_ref().map(|frame| &frame.records);
        match records.and_then(|records| view.to_entry(records)) {
            Some(entry) => Ok(PlacedEntry { entry, place }),
            None => Err(Error::Gone { index: view.index }),
        }
    }

    /// The next entry's term, kind, lengths and location, without its data.
    pub(crate) fn next_head(&mut self) -> Option<Result<EntryHead, Error>> {
        Some(self.next_view().transpose()?.map(|(view, span)| EntryHead {
            index: view.index,
            term: view.term,
            kind: view.kind,
            kind_code: view.kind_code,
            payload_len_bytes: view.payload.as_ref().map_or(0, |payload| payload.len() as u64),
            extensions_len_bytes: view.extensions.as_ref().map_or(0, |bytes| bytes.len() as u64),
            place: Some(self.place_of(&span, self.records_at() + view.span.start, view.span.len())),
        }))
    }

    /// Summarizes the next run of entries that differ only in length. A run has at least one entry.
    pub(crate) fn next_run(&mut self) -> Result<Option<HeadRun>, Error> {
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
            span = is_gone.then(|| self.follow_copy(index, &span)).flatten().ok_or(error)?;
        }
        let records = self.frame.as_ref().map_or(&[][..], |frame| &*frame.records);
        // Start decoding at the nearest known offset: the cursor, or else the start of the span.
        let (nearest, at) = match self.cursor {
            (next, at) if next == index && at > 0 => (index, at),
            _ => (
                span.range.first(),
                usize::try_from(span.at).unwrap_or(usize::MAX) - self.records_at(),
            ),
        };
        let term = span.shape.term;
        let skip = index.0 - nearest.0;
        let Ok(view) = EntryView::decode_after(records, at, skip, index, term) else {
            let kind = FaultKind::field("entry", "a valid value", "invalid");
            let place = self.place_of(&span, self.records_at() + at, 0);
            return Err(Fault::new(Code::UNDECODABLE, kind).at(place).at_index(index).into());
        };
        self.continue_after(index, view.span.end, &span);
        Ok(Some((view, span)))
    }

    /// Where the records of `self.frame` begin in its payload.
    fn records_at(&self) -> usize {
        self.frame.as_ref().and_then(|frame| frame.part_at).unwrap_or_default()
    }

    /// Where the entry `index` is now, if a purge has copied it forward from `old`.
    #[cold]
    fn follow_copy(&mut self, index: LogIndex, old: &Span) -> Option<Span> {
        let chunk = self.source.lookup.chunk(self.group, index)?;
        let span = chunk.span(index).filter(|span| span.frame > old.frame)?;
        self.source.lookup.was_only_moved(self.group, index, old.frame).then(|| {
            (self.chunk, self.span) = (Some(chunk), Some(span));
            span
        })
    }

    /// Reads the entries of `span` from `first` on, whichever group they belong to. Many spans share
    /// a frame, which is then read only once.
    pub(crate) fn read_span(&mut self, span: Span, first: LogIndex) -> Result<Vec<Entry>, Error> {
        (self.span, self.next, self.last) = (Some(span), Some(first), span.range.last());
        (self.cursor.1, self.part) = (0, None);
        std::iter::from_fn(|| self.next_entry()).map(|placed| Ok(placed?.entry)).collect()
    }

    /// The file location of `len` bytes at offset `at` in the payload of `span`'s frame.
    fn place_of(&mut self, span: &Span, at: usize, len: usize) -> Place {
        let FramePlace { segment, offset } = span.frame;
        let file = match &self.path {
            Some((known, path)) if *known == segment => Arc::clone(path),
            _ => {
                let path: Arc<Path> = Arc::from(self.source.files.segment_path(segment).as_path());
                self.path = Some((segment, Arc::clone(&path)));
                path
            }
        };
        let offset_bytes = offset + (FRAME_HEADER_BYTES + at) as u64;
        Place { file, offset_bytes, len_bytes: len as u64 }
    }
}
