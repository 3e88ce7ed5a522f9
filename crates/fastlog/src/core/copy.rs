//! Copies the live entries of old segments to the end of the log. They are read in the order of the
//! files, so that each frame is read once, while the writers go on. Those that are still in the log
//! are then written in steps.

use std::convert::Infallible;
use std::iter::Peekable;
use std::sync::Arc;

use super::Core;
use crate::Error;
use crate::cache::Block;
use crate::format::{GroupNo, Payload, SegmentNo, content_len};
use crate::index::{Chunk, Span};
use crate::read::{Lookup, RangeReader, Source};
use crate::reserve::Claim;
use crate::segment::FramePlace;
use crate::tables::Tables;
use raftlog_model::{Code, Entry, Fault, FaultKind, IndexRange, LogIndex};

/// So much memory is filled with entries before they are sorted by group. The more entries of a group
/// come together, the fewer records they need.
const READ_BYTES: usize = 4 << 20;
/// About what an entry takes in a record besides its contents.
const ENTRY_HEAD_BYTES: usize = 4;

/// A span that was live, by its frame and its first entry. There may be millions, so it is small.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Listed {
    frame: FramePlace,
    group: GroupNo,
    first: LogIndex,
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
    /// Copies all live entries of the segments before `kept`, up to the first that cannot be read.
    pub(super) fn copy_forward(self: &Arc<Self>, kept: SegmentNo) -> Result<(), Error> {
        let (files, lookup) = (Arc::clone(&self.files), Arc::new(CachedFrames(Arc::clone(self))));
        let source = Source { files, lookup, uid: self.uid, live: true };
        let mut reader = RangeReader::new(source, GroupNo(0), IndexRange::ALL);
        let (mut read, mut bytes, step_bytes) = (Vec::new(), 0, self.step_bytes());
        let listed = self.list_spans(kept);
        for in_segment in listed.chunk_by(|one, next| one.frame.segment == next.frame.segment) {
            for listed in in_segment {
                let found = match self.read_listed(&mut reader, listed) {
                    Ok(found) => found,
                    Err(error) => return self.write_copies(read).and(Err(error)),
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
        self.write_copies(read)
    }

    /// The live spans before `kept`, in the order of the files.
    fn list_spans(&self, kept: SegmentNo) -> Vec<Listed> {
        let mut listed = Vec::new();
        let Ok(()) = self.each_group(|group, known| {
            let spans =
                known.bounds.iter().flat_map(|it| known.entries.spans_before(kept, it.first()));
            listed.extend(spans.map(|span| Listed {
                frame: span.frame,
                group,
                first: span.range.first(),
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
        let Listed { frame, group, first } = *listed;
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
            Err(error) => {
                self.state().counted.needed_by = Some(group);
                Err(self.with_group(group, self.as_damage(error, frame, first)))
            }
        }
    }

    /// Bytes that the disk does not return stop every purge, as wrong bytes do. Other errors, such as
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
            let bytes = self.write_between_batches(Claim::Compaction, copies)?;
            self.state().record_copies(bytes);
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
/// [`EntryIndex::relocate`](crate::index::EntryIndex::relocate) needs it.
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
