//! A sparse index from log indexes to file offsets, for append-only formats. It finds every entry
//! without storing an offset for each.
//!
//! In an append-only log, entries with consecutive indexes mostly follow one another in the file.
//! Up to 1,024 such entries form a piece. The index stores only the offset of a piece's first
//! entry, and a reader scans forward from there. An entry that is written again replaces the old
//! one, which shortens or splits a piece.
//!
//! To use this index, a format passes its entries to a [`Builder`] in file order, puts the finished
//! pieces into [`Pieces`], and reads the entries back through a [`Walk`] with its own
//! [`EntryReader`]. A piece takes about 50 bytes of memory, plus what the format stores about it.

use std::collections::BTreeMap;
use std::iter::{Peekable, from_fn};
use std::ops::{Range, RangeInclusive};

use crate::api::{HeadPiece, HeadRuns, Located, LocatedHead, StoreError, indexes};
use crate::io::window::Source;
use raftlog_model::{
    Code, Entry, EntryExtra, EntryHead, EntryKind, FaultKind, Finding, GroupId, HeadRun,
    IndexRange, LogIndex, SharedBytes, Term,
};

/// Maximum number of entries in a piece.
const PIECE_ENTRIES: u16 = 1024;

/// A byte position in the files of a log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FilePosition {
    /// Index into the log's list of files.
    pub file: usize,
    /// Offset in the file.
    pub offset_bytes: u64,
}

/// Entries with consecutive indexes, in the order in which they were written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Piece<A = ()> {
    /// Index into the log's list of files.
    file: u32,
    /// Offset of the entry at which a reader starts.
    offset_bytes: u64,
    /// How many entries at the start were replaced or deleted later. A reader skips them.
    skipped: u16,
    /// How many live entries follow the skipped ones.
    count: u16,
    /// If a format stores many entries in one record, a piece may begin in the middle of a record.
    /// This is the number of entries that are left in that record, counted from the entry at
    /// `offset_bytes`. All values from 1,024 up are equivalent, because a piece never has more
    /// entries than that.
    pub left_in_record: u16,
    /// Format-specific data about the piece.
    pub facts: A,
}

/// Data that a format caches for each piece, so that it need not read the piece again.
pub trait PieceFacts: Copy {
    /// The facts that still hold after the piece is shortened or split.
    fn of_part(self) -> Self;
    /// Merges in the facts about the next entry.
    fn add(&mut self, next: Self);
    /// A summary of all entries of the piece, as one [`HeadRun`]. `None` unless the entries are
    /// known to have the same term and kind.
    fn run(&self) -> Option<HeadRun>;
    /// If the data just before the piece is unreadable, the index of its fault in the fault list.
    fn damage_before(&self) -> Option<usize>;
}

/// For formats that store no facts.
impl PieceFacts for () {
    fn of_part(self) {}
    fn add(&mut self, (): ()) {}
    fn run(&self) -> Option<HeadRun> {
        None
    }
    fn damage_before(&self) -> Option<usize> {
        None
    }
}

impl<A: PieceFacts> Piece<A> {
    /// The position at which a reader starts.
    pub fn position(&self) -> FilePosition {
        FilePosition { file: self.file as usize, offset_bytes: self.offset_bytes }
    }

    /// The index of the last entry, given the index of the first.
    pub fn last(&self, first: u64) -> u64 {
        first.saturating_add(u64::from(self.count.saturating_sub(1)))
    }

    /// The piece with its first `entries` entries removed.
    fn without_first(&self, entries: u64) -> Piece<A> {
        let entries = u16::try_from(entries).unwrap_or(u16::MAX);
        Piece {
            skipped: self.skipped.saturating_add(entries),
            count: self.count.saturating_sub(entries),
            facts: self.facts.of_part(),
            ..*self
        }
    }

    /// A piece that begins at the same offset, with `count` live entries.
    pub fn with_entries(self, count: u16, facts: A) -> Piece<A> {
        Piece { count, facts, ..self }
    }

    /// The piece reduced to its last entry.
    pub fn only_last(&self) -> Piece<A> {
        self.without_first(u64::from(self.count.saturating_sub(1)))
    }

    /// The piece reduced to its first `entries` entries.
    fn only_first(&self, entries: u64) -> Piece<A> {
        let count = u16::try_from(entries).unwrap_or(u16::MAX).min(self.count);
        Piece { count, facts: self.facts.of_part(), ..*self }
    }
}

/// Builds pieces from entries in file order.
#[derive(Clone, Copy, Debug)]
pub struct Builder<A = ()> {
    /// The current piece, with the index of its first entry.
    piece: Option<(u64, Piece<A>)>,
}

impl<A> Default for Builder<A> {
    fn default() -> Self {
        Builder { piece: None }
    }
}

impl<A: PieceFacts> Builder<A> {
    /// Adds the next entry. `left_in_record` counts this entry and those that follow in the same
    /// record. If the entry begins a new piece, returns the previous piece and its first index.
    #[inline]
    pub fn add(
        &mut self,
        index: u64,
        position: FilePosition,
        left_in_record: u64,
        facts: A,
    ) -> Option<(u64, Piece<A>)> {
        if let Some((first, piece)) = &mut self.piece
            && piece.count < PIECE_ENTRIES
            && piece.file as usize == position.file
            && piece.last(*first).checked_add(1) == Some(index)
        {
            piece.count += 1;
            piece.facts.add(facts);
            return None;
        }
        self.piece.replace((
            index,
            Piece {
                file: u32::try_from(position.file).unwrap_or(u32::MAX),
                offset_bytes: position.offset_bytes,
                skipped: 0,
                count: 1,
                left_in_record: u16::try_from(left_in_record).unwrap_or(u16::MAX),
                facts,
            },
        ))
    }

    /// Ends the current piece, and returns it with its first index.
    pub fn end(&mut self) -> Option<(u64, Piece<A>)> {
        self.piece.take()
    }

    /// Where the current piece begins.
    pub fn position(&self) -> Option<FilePosition> {
        self.piece.as_ref().map(|(_, piece)| piece.position())
    }
}

/// An inclusive range of indexes that are missing from a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hole {
    pub first: u64,
    pub last: u64,
    /// Position of the entry after the hole.
    pub next: FilePosition,
}

/// The live entries, as pieces keyed by their first index.
#[derive(Clone, Debug)]
pub struct Pieces<A = ()> {
    map: BTreeMap<u64, Piece<A>>,
}

impl<A> Default for Pieces<A> {
    fn default() -> Self {
        Pieces { map: BTreeMap::new() }
    }
}

impl<A: PieceFacts> Pieces<A> {
    /// Adds a piece. It replaces all entries with the same indexes.
    pub fn put(&mut self, first: u64, piece: Piece<A>) {
        self.remove(first..=piece.last(first), |_, _| {});
        self.map.insert(first, piece);
    }

    /// Removes the indexes in `range`. `removed` is called for each removed piece, in ascending
    /// order.
    pub fn remove(&mut self, range: RangeInclusive<u64>, mut removed: impl FnMut(u64, Piece<A>)) {
        let (low, high) = (*range.start(), *range.end());
        if low > high {
            return;
        }
        let before = self.map.range(..low).next_back().map(|(first, piece)| (*first, *piece));
        if let Some((first, piece)) = before.filter(|(first, piece)| piece.last(*first) >= low) {
            self.map.insert(first, piece.only_first(low - first));
            self.cut(low, piece.without_first(low - first), high, &mut removed);
        }
        while let Some((&first, &piece)) = self.map.range(low..=high).next() {
            self.map.remove(&first);
            self.cut(first, piece, high, &mut removed);
        }
    }

    /// Passes the entries of a piece up to `high` to `removed`, and puts the rest back.
    fn cut(
        &mut self,
        first: u64,
        piece: Piece<A>,
        high: u64,
        removed: &mut impl FnMut(u64, Piece<A>),
    ) {
        if piece.last(first) <= high {
            return removed(first, piece);
        }
        let count = high.saturating_sub(first).saturating_add(1);
        removed(first, piece.only_first(count));
        self.map.insert(high.saturating_add(1), piece.without_first(count));
    }

    /// The piece that contains `index`, and the piece's first index.
    pub fn get(&self, index: u64) -> Option<(u64, Piece<A>)> {
        let (first, piece) = self.map.range(..=index).next_back()?;
        (piece.last(*first) >= index).then_some((*first, *piece))
    }

    /// Every piece that overlaps `range`, in ascending order. The first and the last piece may
    /// extend beyond the range.
    pub fn within(&self, range: IndexRange) -> impl Iterator<Item = (u64, Piece<A>)> + use<'_, A> {
        let (low, high) = (range.first().0, range.last().0);
        let first = self.get(low).filter(|(first, _)| *first < low);
        first.into_iter().chain(self.map.range(low..=high).map(|(first, piece)| (*first, *piece)))
    }

    pub fn bounds(&self) -> Option<IndexRange> {
        let (first, _) = self.map.first_key_value()?;
        let (last, piece) = self.map.last_key_value()?;
        indexes(*first, piece.last(*last))
    }

    pub fn entry_count(&self) -> u64 {
        self.map.values().map(|piece| u64::from(piece.count)).sum()
    }

    /// The holes between entries. Indexes that are missing because of damage are not holes.
    pub fn holes(&self) -> impl Iterator<Item = Hole> {
        let following = self.map.iter().skip(1);
        let pairs = self.map.iter().zip(following);
        pairs.filter_map(|((first, piece), (next_first, next))| {
            let first = piece.last(*first).saturating_add(1);
            let is_hole = first < *next_first && next.facts.damage_before().is_none();
            is_hole.then(|| Hole { first, last: next_first - 1, next: next.position() })
        })
    }

    /// The hole before the first entry, for a log that should begin at `expected` or below. `None`
    /// if the log does begin there, is empty, or lacks these entries because of damage.
    pub fn hole_before_first(&self, expected: u64) -> Option<Hole> {
        let (first, piece) = self.map.first_key_value()?;
        let is_hole = *first > expected && piece.facts.damage_before().is_none();
        is_hole.then(|| Hole { first: expected, last: first - 1, next: piece.position() })
    }

    /// The lowest index after which the log has no damage and no holes.
    pub fn complete_after(&self) -> u64 {
        let damaged = self.map.iter().filter(|(_, piece)| piece.facts.damage_before().is_some());
        let begins = self.map.keys().take(1).chain(damaged.map(|(first, _)| first));
        let begins = begins.map(|first| first.saturating_sub(1));
        begins.chain(self.holes().map(|hole| hole.last)).max().unwrap_or(0)
    }
}

/// An entry in a file, without its contents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredEntry {
    /// Where the encoded entry begins.
    pub offset_bytes: u64,
    /// Length of the encoded entry.
    pub len_bytes: u64,
    pub index: u64,
    pub term: u64,
    pub kind: EntryKind,
    /// The format's numeric code for the entry kind, if it has such codes.
    pub code: Option<u32>,
    /// File offsets of the payload; `None` if the entry has no payload, as opposed to an empty one.
    pub payload: Option<Range<u64>>,
}

impl StoredEntry {
    fn payload_bytes(&self) -> u64 {
        self.payload.as_ref().map_or(0, |payload| payload.end.saturating_sub(payload.start))
    }

    /// The entry as a run of one.
    #[inline]
    pub fn run(&self) -> HeadRun {
        HeadRun {
            range: IndexRange::single(LogIndex(self.index)),
            term: Term(self.term),
            kind: self.kind,
            kind_code: self.code,
            payload_bytes: self.payload_bytes(),
            payload_bytes_max: self.payload_bytes(),
            encoded_bytes: self.len_bytes,
        }
    }

    /// The entry with its contents.
    pub fn located(&self, source: Option<&Source>, payload: Option<SharedBytes>) -> Located {
        let EntryHead { index, term, kind, kind_code, place, .. } = self.head(source);
        let entry = Entry { index, term, kind, kind_code, payload, extra: EntryExtra::default() };
        Located { entry, place, faults: Vec::new() }
    }

    fn head(&self, source: Option<&Source>) -> EntryHead {
        EntryHead {
            index: LogIndex(self.index),
            term: Term(self.term),
            kind: self.kind,
            kind_code: self.code,
            payload_len_bytes: self.payload_bytes(),
            extensions_len_bytes: 0,
            place: source.map(|source| source.place(self.offset_bytes, self.len_bytes)),
        }
    }
}

/// Reads the files of a log entry by entry.
pub trait EntryReader<A> {
    /// Moves to the first entry of a piece.
    fn jump(&mut self, piece: &Piece<A>);
    /// Reads the next entry, skipping any other data before it; `None` if there are no more
    /// entries.
    fn next_entry(&mut self) -> Result<Option<StoredEntry>, StoreError>;
    /// The file being read; may be `None` before the first jump.
    fn source(&self) -> Option<&Source>;
    /// Reads part of the most recent entry. `range` is in file offsets.
    fn bytes(&mut self, range: Range<u64>) -> Result<SharedBytes, StoreError>;
}

/// Reads the entries in an index range. Its `Iterator` implementation omits the payloads.
pub struct Walk<'s, A, R> {
    reader: R,
    pieces: Peekable<Box<dyn Iterator<Item = (u64, Piece<A>)> + Send + 's>>,
    /// The fault list that [`PieceFacts::damage_before`] indexes into.
    faults: &'s [Finding],
    range: IndexRange,
    /// The indexes of the current piece that are still to be read.
    wanted: RangeInclusive<u64>,
    /// Where the reader jumped most recently, and how many entries it has read from there.
    latest_jump: Option<(FilePosition, u64)>,
    is_ended: bool,
}

impl<'s, A: PieceFacts + Send + Sync, R: EntryReader<A>> Walk<'s, A, R> {
    /// Begins with the first entry in `range`.
    pub fn new(
        reader: R,
        pieces: &'s Pieces<A>,
        faults: &'s [Finding],
        range: IndexRange,
    ) -> Walk<'s, A, R> {
        let pieces: Box<dyn Iterator<Item = _> + Send + 's> = Box::new(pieces.within(range));
        let (pieces, wanted) = (pieces.peekable(), RangeInclusive::new(1, 0));
        Walk { reader, pieces, faults, range, wanted, latest_jump: None, is_ended: false }
    }

    /// The next entry, or the fault in its place.
    pub fn next_stored(&mut self) -> Option<Result<StoredEntry, StoreError>> {
        let found = self.advance()?;
        // After a disk error, the iteration ends.
        self.is_ended |= matches!(&found, Err(error) if !matches!(error, StoreError::Fault(_)));
        Some(found)
    }

    fn advance(&mut self) -> Option<Result<StoredEntry, StoreError>> {
        while !self.is_ended {
            let Some(wanted) = self.wanted.next() else {
                match self.begin_piece()? {
                    Ok(()) => continue,
                    Err(error) => return Some(Err(error)),
                }
            };
            return Some(match self.reader.next_entry() {
                Ok(Some(found)) if found.index == wanted => Ok(found),
                Ok(found) => {
                    self.is_ended = true;
                    Err(changed_file_fault(self.reader.source(), wanted, found).into())
                }
                Err(error) => Err(error),
            });
        }
        None
    }

    /// Moves to the first wanted entry of the next piece. Returns `None` if there are no more
    /// pieces, and an error if data before the piece is unreadable.
    fn begin_piece(&mut self) -> Option<Result<(), StoreError>> {
        let (first, piece) = self.pieces.next()?;
        let begin = first.max(self.range.first().0);
        let last = piece.last(first).min(self.range.last().0);
        let skipped = u64::from(piece.skipped).saturating_add(begin - first);
        // The parts of a split piece share a start position. If the reader has just read an earlier
        // part, continue from there instead of jumping back.
        let already_read = match self.latest_jump {
            Some((position, count)) if position == piece.position() && count <= skipped => count,
            _ => {
                self.reader.jump(&piece);
                0
            }
        };
        for _ in already_read..skipped {
            match self.reader.next_entry() {
                Ok(Some(_)) => {}
                Ok(None) => break,
                Err(error) => return Some(Err(error)),
            }
        }
        self.latest_jump = Some((piece.position(), skipped.saturating_add(last - begin + 1)));
        self.wanted = begin..=last;
        let fault = piece.facts.damage_before().and_then(|fault| self.faults.get(fault));
        // Damage before the piece only matters if it is in the wanted range.
        Some(match fault.filter(|_| first >= self.range.first().0) {
            Some(fault) => Err(fault.clone().into()),
            None => Ok(()),
        })
    }

    /// The entries with their contents.
    pub fn entries(mut self) -> impl Iterator<Item = Result<Located, StoreError>> {
        until_disk_error(from_fn(move || {
            Some(self.next_stored()?.and_then(|found| self.located(&found)))
        }))
    }

    fn located(&mut self, found: &StoredEntry) -> Result<Located, StoreError> {
        let payload =
            found.payload.clone().map(|payload| self.reader.bytes(payload)).transpose()?;
        Ok(found.located(self.reader.source(), payload))
    }

    /// The entries without their contents. If all entries of a piece have the same term and kind,
    /// they are returned together, as one [`HeadRun`].
    pub fn runs(mut self) -> impl Iterator<Item = Result<HeadPiece, StoreError>> {
        from_fn(move || {
            if self.wanted.is_empty() && !self.is_ended {
                let range = self.range;
                let whole = |piece: &Piece<A>| {
                    let run = piece.facts.run().filter(|_| piece.facts.damage_before().is_none());
                    run.filter(|run| run.range.intersection(range) == Some(run.range))
                };
                if let Some(run) = self.pieces.peek().and_then(|(_, piece)| whole(piece)) {
                    self.pieces.next();
                    return Some(Ok(HeadPiece::Run(run)));
                }
            }
            Some(self.next()?.map(HeadPiece::One))
        })
    }
}

impl<A: PieceFacts + Send + Sync, R: EntryReader<A>> Iterator for Walk<'_, A, R> {
    type Item = Result<LocatedHead, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let found = self.next_stored()?;
        let head = found.map(|found| found.head(self.reader.source()));
        Some(head.map(|head| LocatedHead { head, faults: Vec::new() }))
    }
}

/// Wraps an iterator so that it continues after a fault, but ends after any other error.
pub fn until_disk_error<T>(
    mut items: impl Iterator<Item = Result<T, StoreError>>,
) -> impl Iterator<Item = Result<T, StoreError>> {
    let mut is_ended = false;
    from_fn(move || {
        let item = if is_ended { None } else { items.next() };
        is_ended = !matches!(&item, Some(Ok(_) | Err(StoreError::Fault(_))));
        item
    })
}

/// Joins neighbouring runs whose indexes are consecutive and whose entries have the same term and
/// kind.
pub fn join_runs<'s>(
    pieces: impl Iterator<Item = Result<HeadPiece, StoreError>> + 's,
) -> HeadRuns<'s> {
    let mut pieces = pieces.peekable();
    Box::new(from_fn(move || {
        let mut first = pieces.next()?;
        if let Ok(HeadPiece::Run(run)) = &mut first {
            while let Some(Ok(HeadPiece::Run(next))) = pieces.peek()
                && run.join(next)
            {
                pieces.next();
            }
        }
        Some(first)
    }))
}

/// The fault for a file that changed after it was opened.
fn changed_file_fault(source: Option<&Source>, wanted: u64, found: Option<StoredEntry>) -> Finding {
    let kind = FaultKind::Field {
        // The printed message continues with "is" and the text of `found`.
        what: "the file changed while raftlog read it: at this position there",
        expected: format!("index {wanted}"),
        found: found
            .as_ref()
            .map_or("nothing".to_owned(), |found| format!("index {}", found.index)),
    };
    let place = source.map(|source| match &found {
        Some(found) => source.place(found.offset_bytes, found.len_bytes),
        None => source.rest(source.size_bytes),
    });
    let fault = Finding::new(Code::DAMAGE, kind).in_group(&GroupId::Unnamed);
    Finding { place, ..fault.at_index(LogIndex(wanted)) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug)]
    enum Operation {
        /// Adds a piece with this first index and this number of entries.
        Put(u64, u16),
        /// Removes an inclusive index range.
        Remove(u64, u64),
    }

    fn operations() -> impl Strategy<Value = Vec<Operation>> {
        let operation = prop_oneof![
            (0..60u64, 1..20u16).prop_map(|(first, count)| Operation::Put(first, count)),
            (0..80u64, 0..80u64).prop_map(|(low, high)| Operation::Remove(low, high)),
        ];
        proptest::collection::vec(operation, 0..40)
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

        /// Compares `Pieces` with a plain map from each index to its piece's offset and its
        /// position within that piece.
        #[test]
        fn pieces_behave_like_a_plain_map(operations in operations()) {
            let (mut pieces, mut plain) = (Pieces::<()>::default(), BTreeMap::new());
            for (number, operation) in operations.into_iter().enumerate() {
                let offset_bytes = number as u64 * 1000;
                match operation {
                    Operation::Put(first, count) => {
                        let piece = Piece {
                            file: 0, offset_bytes, skipped: 0, count, left_in_record: 1, facts: (),
                        };
                        pieces.put(first, piece);
                        plain.extend((0..u64::from(count)).map(|n| (first + n, (offset_bytes, n))));
                    }
                    Operation::Remove(low, high) => {
                        let mut removed = BTreeMap::new();
                        pieces.remove(low..=high, |first, piece| {
                            let each = (0..u64::from(piece.count)).map(|n| {
                                (first + n, (piece.offset_bytes, u64::from(piece.skipped) + n))
                            });
                            removed.extend(each);
                        });
                        let wanted: BTreeMap<_, _> = match low <= high {
                            true => plain.range(low..=high).map(|(k, v)| (*k, *v)).collect(),
                            false => BTreeMap::new(),
                        };
                        prop_assert_eq!(removed, wanted);
                        plain.retain(|index, _| !(low..=high).contains(index));
                    }
                }
            }
            prop_assert_eq!(pieces.entry_count(), plain.len() as u64);
            for index in 0..100 {
                let found = pieces.get(index).map(|(first, piece)| {
                    (piece.offset_bytes, u64::from(piece.skipped) + index - first)
                });
                prop_assert_eq!(found, plain.get(&index).copied());
            }
            let bounds = plain.keys().next().copied().zip(plain.keys().next_back().copied());
            prop_assert_eq!(pieces.bounds(), bounds.and_then(|(first, last)| indexes(first, last)));
            let missing: Vec<u64> = match bounds {
                Some((first, last)) => (first..last).filter(|at| !plain.contains_key(at)).collect(),
                None => Vec::new(),
            };
            let holes = pieces.holes().flat_map(|hole| hole.first..=hole.last);
            prop_assert_eq!(holes.collect::<Vec<_>>(), missing);
            for low in [0, 7, 30] {
                let all = pieces.within(indexes(low, 40).unwrap()).flat_map(|(first, piece)| {
                    (first..=piece.last(first)).filter(move |index| (low..=40).contains(index))
                });
                let wanted: Vec<u64> = plain.range(low..=40).map(|(index, _)| *index).collect();
                prop_assert_eq!(all.collect::<Vec<_>>(), wanted);
            }
        }
    }
}
