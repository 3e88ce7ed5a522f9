//! Copies the live entries of some segments to the end of the log. They are read in the order of the
//! files, so that each frame is read once, while the writers go on. Those that are still in the log
//! are then written in steps.

use std::collections::BTreeSet;
use std::iter::Peekable;
use std::num::NonZeroU32;
use std::sync::Arc;

use crate::error::Error;
use crate::format::{FramePlace, GroupNo, Payload, SegmentNo, content_len};
use crate::read::block::Block;
use crate::read::range::{Lookup, RangeReader, Source};
use crate::running::core::Core;
use crate::tables::groups::Tables;
use crate::tables::index::{Chunk, Span, record_bytes};
use crate::write::reserve::Claim;
use raftlog_model::{Code, Entry, Fault, FaultKind, IndexRange, LogIndex};

/// Entries are read until they take this much memory, and then sorted by group. The more entries of a group
/// come together, the fewer records they need.
const READ_BYTES: usize = 4 << 20;
/// About what an entry takes in a record besides its contents.
const ENTRY_HEAD_BYTES: usize = 4;

/// Identifies a span (a run of entries in one frame) that was live when it was listed. There may be
/// millions of these, so the struct is small.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Listed {
    frame: FramePlace,
    group: GroupNo,
    first: LogIndex,
    /// What its entries take; `None` if some of them were removed.
    encoded_bytes: Option<NonZeroU32>,
}

impl Listed {
    /// Whether all entries of the span were live.
    pub(super) fn is_whole(&self) -> bool {
        self.encoded_bytes.is_some()
    }

    /// The span and its first live entry; `None` if all its entries were removed or replaced.
    fn find_in(&self, tables: &Tables) -> Option<(Span, LogIndex)> {
        let group = tables.group(self.group)?;
        let live_from = group.bounds?.first().max(self.first);
        let span = group.entries.span(live_from)?;
        let is_same = span.frame == self.frame && span.range.first() == self.first;
        if is_same { Some((span, live_from)) } else { None }
    }

    /// Groups `spans`, which must be in the order of the files, by their segment.
    pub(super) fn by_segment(spans: &[Listed]) -> impl Iterator<Item = (SegmentNo, &[Listed])> {
        let runs = spans.chunk_by(|one, next| one.frame.segment == next.frame.segment);
        runs.filter_map(|run| Some((run.first()?.frame.segment, run)))
    }
}

/// How the copies of a round have ended.
pub(super) enum Copied {
    All,
    /// With the error of the first entry that could not be read.
    Unreadable(Error),
    Unwritten(Error),
}

/// The live entries of a span, as they were read.
struct Read {
    group: GroupNo,
    span: Span,
    entries: Vec<Entry>,
}

impl Read {
    /// The size of the entries' contents, plus `per_entry` bytes for each.
    fn bytes(&self, per_entry: usize) -> usize {
        self.entries.iter().map(|entry| per_entry + content_len(entry)).sum()
    }
}

/// Gives a reader the frames that are in memory, which outlive damage to their file. It loads none,
/// so that old frames do not fill the cache.
struct CachedFrames(Arc<Core>);

impl Lookup for CachedFrames {
    fn chunk(&self, _group: GroupNo, _index: LogIndex) -> Option<Arc<Chunk>> {
        None
    }

    fn knows_all_purges(&self) -> bool {
        true
    }

    fn block(&self, place: FramePlace) -> Option<Block> {
        self.0.state().cache.find(place).cloned()
    }
}

impl Core {
    fn copy_reader(self: &Arc<Self>) -> RangeReader {
        let files = Arc::clone(&self.files);
        let lookup = Arc::new(CachedFrames(Arc::clone(self)));
        let source = Source { files, lookup, uid: self.uid, live: true };
        RangeReader::new(source, GroupNo(0), IndexRange::ALL)
    }

    /// What copies of the live entries of `spans` would take. Reads the spans that are not whole.
    pub(super) fn measure(self: &Arc<Self>, spans: &[Listed]) -> u64 {
        let mut reader = self.copy_reader();
        let mut total_bytes = 0;
        for listed in spans {
            let encoded_bytes = match listed.encoded_bytes {
                Some(bytes) => bytes.get(),
                None => self.measure_by_reading(&mut reader, listed),
            };
            total_bytes += u64::from(record_bytes(listed.first, encoded_bytes));
        }
        total_bytes
    }

    /// What the live entries of a span take. An unreadable span counts as empty: the copy will meet
    /// the same error, and report it.
    fn measure_by_reading(&self, reader: &mut RangeReader, listed: &Listed) -> u32 {
        match self.read_listed(reader, listed) {
            Ok(Some(read)) => u32::try_from(read.bytes(ENTRY_HEAD_BYTES)).unwrap_or_default(),
            Ok(None) | Err(_) => 0,
        }
    }

    /// Copies the live entries of `spans`. An entry that cannot be read ends the copies of its segment.
    ///
    /// # Errors
    /// Those of the writes.
    pub(super) fn copy_forward(self: &Arc<Self>, spans: &[Listed]) -> Result<Copied, Error> {
        let step_bytes = self.step_bytes();
        let mut reader = self.copy_reader();
        let mut first_read_error = None;
        let mut unwritten = Vec::new();
        let mut unwritten_bytes = 0;
        for (_, in_segment) in Listed::by_segment(spans) {
            for listed in in_segment {
                match self.read_listed(&mut reader, listed) {
                    Ok(Some(read)) => {
                        unwritten_bytes += read.bytes(size_of::<Entry>());
                        unwritten.push(read);
                    }
                    Ok(None) => {}
                    Err(error) => {
                        if first_read_error.is_none() {
                            self.state().counted.needed_by = Some(listed.group);
                            first_read_error = Some(error);
                        }
                        break;
                    }
                }
                if unwritten_bytes >= READ_BYTES {
                    self.write_copies(std::mem::take(&mut unwritten))?;
                    unwritten_bytes = 0;
                }
            }
            // At the end of a segment, write if about a step has been read. The segment can then be
            // removed even if the disk fills up later.
            if unwritten_bytes >= step_bytes {
                self.write_copies(std::mem::take(&mut unwritten))?;
                unwritten_bytes = 0;
            }
        }
        self.write_copies(unwritten)?;
        Ok(first_read_error.map_or(Copied::All, Copied::Unreadable))
    }

    /// The live spans in `segments`, in the order of the files.
    pub(super) fn list_spans(&self, segments: &BTreeSet<SegmentNo>) -> Vec<Listed> {
        let mut listed = Vec::new();
        self.each_group(|group, known| {
            let Some(live_from) = known.bounds.map(IndexRange::first) else { return };
            for span in known.entries.spans_in(segments, live_from) {
                let first = span.range.first();
                let encoded_bytes = match span.lengths {
                    Some(lengths) if first >= live_from => NonZeroU32::new(lengths.encoded),
                    _ => None,
                };
                listed.push(Listed { frame: span.frame, group, first, encoded_bytes });
            }
        });
        listed.sort_unstable();
        listed
    }

    /// Reads what is left of a span; `None` if nothing is.
    fn read_listed(
        &self,
        reader: &mut RangeReader,
        listed: &Listed,
    ) -> Result<Option<Read>, Error> {
        let Listed { frame, group, .. } = *listed;
        let live = listed.find_in(&self.state().tables);
        let Some((span, first)) = live else { return Ok(None) };
        match reader.read_span(span, first) {
            Ok(entries) => {
                Ok(Some(Read { group, span, entries: entries.iter().map(detached).collect() }))
            }
            Err(error) => Err(self.with_group(group, self.as_damage(error, frame, first))),
        }
    }

    /// Reports a failed read as damage, because it will fail every purge, just as wrong bytes do.
    /// Errors that may pass, such as too many open files, are returned unchanged.
    fn as_damage(&self, error: Error, frame: FramePlace, index: LogIndex) -> Error {
        match &error {
            Error::Io(cause) if cause.offset_bytes.is_some() => {
                let kind =
                    FaultKind::Note { found: format!("a frame cannot be read: {}", cause.source) };
                let place = self.files.place(frame.segment, frame.offset, 0);
                Fault::new(Code::DAMAGE, kind).at(place).at_index(index).into()
            }
            _ => error,
        }
    }

    fn write_copies(&self, mut read: Vec<Read>) -> Result<(), Error> {
        read.sort_unstable_by_key(|read| (read.group, read.span.range.first()));
        let step_bytes = self.step_bytes();
        let mut read = read.into_iter().peekable();
        while read.peek().is_some() {
            let step = next_step(&mut read, step_bytes);
            let copies = |tables: &Tables| Ok(copies_of(tables, step));
            self.write_between_batches(Claim::Compaction, copies)?;
        }
        Ok(())
    }
}

/// The spans for one batch of about `bytes_max`, and at least one.
fn next_step(read: &mut Peekable<impl Iterator<Item = Read>>, bytes_max: usize) -> Vec<Read> {
    let mut step = Vec::new();
    let mut bytes = 0;
    while let Some(next) =
        read.next_if(|next| bytes == 0 || bytes + next.bytes(ENTRY_HEAD_BYTES) <= bytes_max)
    {
        bytes += next.bytes(ENTRY_HEAD_BYTES);
        step.push(next);
    }
    step
}

/// A copy of the entry with its own buffers, so that it does not keep its whole frame in memory.
fn detached(entry: &Entry) -> Entry {
    let mut own = entry.clone();
    let fields = [own.payload.as_mut(), own.extra.extensions.as_mut(), Some(&mut own.extra.note)];
    for bytes in fields.into_iter().flatten() {
        *bytes = bytes.detached();
    }
    own
}

/// A batch with those of the entries that are still where they were read. It has each span whole, as
/// [`EntryIndex::relocate`](crate::tables::index::EntryIndex::relocate) needs it.
fn copies_of(tables: &Tables, read: Vec<Read>) -> Payload {
    let mut payload = Payload::default();
    // Consecutive entries of one group are collected, because they fit into one record.
    let mut run_group = GroupNo(0);
    let mut run = Vec::<Entry>::new();
    for Read { group, span, mut entries } in read {
        let Some(live) = still_live(tables, group, &span) else { continue };
        entries.retain(|entry| live.contains(entry.index));
        let next = run.last().and_then(|last| last.index.next());
        if group != run_group || next != entries.first().map(|first| first.index) {
            payload.copy(run_group, &std::mem::take(&mut run));
            run_group = group;
        }
        run.append(&mut entries);
    }
    payload.copy(run_group, &run);
    payload
}

/// The entries of `span` that were neither removed nor replaced.
fn still_live(tables: &Tables, group: GroupNo, span: &Span) -> Option<IndexRange> {
    let inside = tables.group(group)?.bounds?.intersection(span.range)?;
    let now = tables.span(group, inside.first())?;
    let is_same = now.frame == span.frame && now.at == span.at;
    if is_same { now.range.intersection(inside) } else { None }
}
