//! Copies the live entries of some segments to the end of the log. They are read in the order of the
//! files, so that each frame is read once, while the writers go on. Those that are still in the log
//! are then written in steps.

use std::collections::BTreeSet;
use std::convert::Infallible;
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

/// So much memory is filled with entries before they are sorted by group. The more entries of a group
/// come together, the fewer records they need.
const READ_BYTES: usize = 4 << 20;
/// About what an entry takes in a record besides its contents.
const ENTRY_HEAD_BYTES: usize = 4;

/// A span that was live, by its frame and its first entry. There may be millions, so it is small.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Listed {
    frame: FramePlace,
    group: GroupNo,
    first: LogIndex,
    /// What its entries take; `None` if some of them were removed.
    encoded_bytes: Option<NonZeroU32>,
}

impl Listed {
    pub(super) fn is_whole(&self) -> bool {
        self.encoded_bytes.is_some()
    }

    /// Divides spans that are in the order of the files.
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
        let (files, lookup) = (Arc::clone(&self.files), Arc::new(CachedFrames(Arc::clone(self))));
        let source = Source { files, lookup, uid: self.uid, live: true };
        RangeReader::new(source, GroupNo(0), IndexRange::ALL)
    }

    /// What copies of the live entries of `spans` would take. Reads the spans that are not whole.
    pub(super) fn measure(self: &Arc<Self>, spans: &[Listed]) -> u64 {
        let mut reader = self.copy_reader();
        let bytes = spans.iter().map(|listed| {
            let encoded = listed.encoded_bytes.map(NonZeroU32::get).or_else(|| {
                // The copy will meet the same error, and report it.
                let read = self.read_listed(&mut reader, listed).ok()??;
                u32::try_from(read.bytes(ENTRY_HEAD_BYTES)).ok()
            });
            u64::from(record_bytes(listed.first, encoded.unwrap_or_default()))
        });
        bytes.sum()
    }

    /// Copies the live entries of `spans`. An entry that cannot be read ends the copies of its segment.
    ///
    /// # Errors
    /// Those of the writes.
    pub(super) fn copy_forward(self: &Arc<Self>, spans: &[Listed]) -> Result<Copied, Error> {
        let (mut reader, mut unreadable) = (self.copy_reader(), Ok(()));
        let (mut read, mut bytes, step_bytes) = (Vec::new(), 0, self.step_bytes());
        for (_, in_segment) in Listed::by_segment(spans) {
            for listed in in_segment {
                let found = match self.read_listed(&mut reader, listed) {
                    Ok(found) => found,
                    Err(error) => {
                        if unreadable.is_ok() {
                            self.state().counted.needed_by = Some(listed.group);
                        }
                        unreadable = unreadable.and(Err(error));
                        break;
                    }
                };
                bytes += found.as_ref().map_or(0, |it| it.bytes(size_of::<Entry>()));
                read.extend(found);
                if bytes >= READ_BYTES {
                    self.write_copies(std::mem::take(&mut read))?;
                    bytes = 0;
                }
            }
            // If the disk fills up later, this segment can still be removed.
            if bytes >= step_bytes {
                self.write_copies(std::mem::take(&mut read))?;
                bytes = 0;
            }
        }
        self.write_copies(read)?;
        Ok(unreadable.err().map_or(Copied::All, Copied::Unreadable))
    }

    /// The live spans in `segments`, in the order of the files.
    pub(super) fn list_spans(&self, segments: &BTreeSet<SegmentNo>) -> Vec<Listed> {
        let mut listed = Vec::new();
        let Ok(()) = self.each_group(|group, known| {
            let Some(from) = known.bounds.map(IndexRange::first) else { return Ok(()) };
            listed.extend(known.entries.spans_in(segments, from).map(|span| {
                let lengths = span.lengths.filter(|_| span.range.first() >= from);
                let encoded_bytes = lengths.and_then(|lengths| NonZeroU32::new(lengths.encoded));
                Listed { frame: span.frame, group, first: span.range.first(), encoded_bytes }
            }));
            Ok::<(), Infallible>(())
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
        let Listed { frame, group, first, .. } = *listed;
        let live = self.state().tables.group(group).and_then(|known| {
            let live_from = known.bounds?.first().max(first);
            let span = known.entries.span(live_from)?;
            ((span.frame, span.range.first()) == (frame, first)).then_some((span, live_from))
        });
        let Some((span, first)) = live else { return Ok(None) };
        match reader.read_span(span, first) {
            Ok(entries) => {
                Ok(Some(Read { group, span, entries: entries.iter().map(detached).collect() }))
            }
            Err(error) => Err(self.with_group(group, self.as_damage(error, frame, first))),
        }
    }

    /// Bytes that the disk does not return fail every purge, as wrong bytes do. Other errors, such as
    /// too many open files, pass.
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
        let (mut read, step_bytes) = (read.into_iter().peekable(), self.step_bytes());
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
    let (mut step, mut bytes) = (Vec::new(), 0);
    while let Some(next) =
        read.next_if(|it| bytes == 0 || bytes + it.bytes(ENTRY_HEAD_BYTES) <= bytes_max)
    {
        bytes += next.bytes(ENTRY_HEAD_BYTES);
        step.push(next);
    }
    step
}

/// The entry in memory of its own, so that it does not keep its whole frame there.
fn detached(entry: &Entry) -> Entry {
    let mut own = entry.clone();
    let fields = [own.payload.as_mut(), own.extra.extensions.as_mut(), Some(&mut own.extra.note)];
    fields.into_iter().flatten().for_each(|bytes| *bytes = bytes.detached());
    own
}

/// A batch with those of the entries that are still where they were read. It has each span whole, as
/// [`EntryIndex::relocate`](crate::tables::index::EntryIndex::relocate) needs it.
fn copies_of(tables: &Tables, read: Vec<Read>) -> Payload {
    let mut payload = Payload::default();
    let (mut run_group, mut run) = (GroupNo(0), Vec::<Entry>::new());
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
    now.range.intersection(inside).filter(|_| (now.frame, now.at) == (span.frame, span.at))
}
