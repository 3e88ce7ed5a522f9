//! Reads entries in place in their frames, without building an `Entry` for each. The index is
//! consulted only once for each span.

use std::ops::ControlFlow;

use super::{DENSE_SPANS, LoadedFrame, RangeReader};
use crate::error::Error;
use crate::format::EntryView;
use crate::read::block::Block;
use crate::tables::index::Span;
use raftlog_model::{LogIndex, Place, SharedBytes};

/// Receives entries from a [`SpanReader`].
pub trait SpanVisitor {
    /// `entry` refers to `bytes`, which begin at `place` in the files. `Break` ends the current
    /// read.
    fn visit(&mut self, bytes: &SharedBytes, place: &Place, entry: EntryView) -> ControlFlow<()>;
}

/// Reads the entries of one group of a [`LogView`](crate::LogView) in index order.
pub struct SpanReader(Option<RangeReader>);

impl SpanReader {
    pub(in crate::read) fn new(reader: Option<RangeReader>) -> SpanReader {
        SpanReader(reader.map(|reader| RangeReader { joins_frames: true, ..reader }))
    }

    /// Passes the next entry to `visitor`, and the entries that were read with it. Returns `false`
    /// if there is no further entry.
    ///
    /// # Errors
    /// As for [`LogView::entries`](crate::LogView::entries).
    pub fn read(&mut self, visitor: &mut impl SpanVisitor) -> Result<bool, Error> {
        let Some(reader) = &mut self.0 else { return Ok(false) };
        let Some((first, part)) = reader.next_view()? else { return Ok(false) };
        let place = reader.place_of(&part, reader.records_start(), 0);
        if reader.visit_part(first, &part, &place, visitor)?.is_continue() {
            reader.visit_later_parts(&part, place, visitor);
        }
        Ok(true)
    }
}

/// These functions stop at an entry that they cannot decode. `next_view` then reports it.
impl RangeReader {
    /// Visits `view`, and the entries after it in `part`, which is in the current frame.
    fn visit_part(
        &mut self,
        mut view: EntryView,
        part: &Span,
        place: &Place,
        visitor: &mut impl SpanVisitor,
    ) -> Result<ControlFlow<()>, Error> {
        let Some(LoadedFrame { records, .. }) = &self.frame else {
            return Err(Error::Gone { index: view.index });
        };
        let last = part.range.last().min(self.last);
        loop {
            let index = view.index;
            let end = view.span.end;
            let flow = visitor.visit(records, place, view);
            if flow.is_continue()
                && let Some(next) = index.next()
                && next <= last
                && let Ok(next) = EntryView::decode(records, end, next, Some(part.shape.term))
            {
                view = next;
            } else {
                self.continue_after(index, end, part);
                return Ok(flow);
            }
        }
    }

    /// If `part` belongs to a wide span, visits the entries in its later frames.
    fn visit_later_parts(&mut self, part: &Span, mut place: Place, visitor: &mut impl SpanVisitor) {
        let Some(span) = self.span else { return };
        if !span.is_wide() {
            return;
        }
        let Some(block) = &self.block else { return };
        let Some(from) = block.after(part.frame) else { return };
        let last = span.range.last().min(self.last);
        place.offset_bytes = block.place.offset;
        for record in block.wide_records(span, from) {
            let mut walk = record.walk();
            while let Ok(Some(view)) = walk.next_entry() {
                if self.next != Some(view.index) || view.index > last {
                    return;
                }
                self.next = view.index.next();
                if visitor.visit(&block.bytes, &place, view).is_break() {
                    return;
                }
            }
        }
    }

    /// Reads the frame of `span` into one buffer with the frames of the next spans, if many of them
    /// are close by. A log that was written entry by entry would otherwise cost an allocation for
    /// each entry.
    pub(super) fn read_with_next_frames(
        &mut self,
        index: LogIndex,
        span: &Span,
    ) -> Result<Option<LoadedFrame>, Error> {
        let stretch = self.stretch(index, self.last);
        let Ok(wide_bytes) = u32::try_from(stretch.bytes) else { return Ok(None) };
        if stretch.spans < DENSE_SPANS {
            return Ok(None);
        }
        let place = span.frame;
        // Passing the stretch as a wide span makes `read_frame` return all its frames.
        let bytes = self.read_frame(index, &Span { wide_bytes, ..*span })?;
        let block = self.block.insert(Block { place, bytes });
        Ok(block.records(place).map(|records| LoadedFrame { place, records, part_at: None }))
    }
}
