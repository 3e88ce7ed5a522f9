//! Holds the contents of all segments of an etcd log, and checks that the log is complete and
//! agrees with its snapshot markers. A marker is a record that states which entries a snapshot
//! covers; the snapshot itself is a separate file.

use crate::api::{OpeningWatch, StoreError, indexes};
use crate::formats::etcd_wal::format::SEGMENT_BYTES;
use crate::formats::etcd_wal::frames::{EntryFrames, Frames, Stop};
use crate::formats::etcd_wal::replay::{
    EntryFacts, EntryVisitor, LocatedMarker, Replay, SegmentTail, replay_visiting,
};
use crate::formats::etcd_wal::segments::Segment;
use crate::io::sparse_index::{FilePosition, Hole, PieceFacts, Pieces, Walk};
use raftlog_model::{Code, Entry, Finding, IndexRange, LogIndex, Place, Term};

/// How many of the newest markers are compared with the terms of their entries.
const MARKERS_COMPARED: usize = 64;
/// Maximum number of holes that are reported. A hole is a range of missing entries.
const HOLES_MAX: usize = 64;

/// The segments of a log, and their contents.
pub struct Log {
    pub segments: Vec<Segment>,
    /// Everything that was read from the segments.
    pub replay: Replay,
    /// The locations of the live entries in the segments.
    pub entries: Pieces<EntryFacts>,
}

/// The entries in the segments of a [`Log`], also those before its newest snapshot.
pub struct AllEntries<'l> {
    segments: &'l [Segment],
    entries: Pieces<EntryFacts>,
}

impl AllEntries<'_> {
    /// Leaves out those that are damaged.
    pub fn read(&self) -> impl Iterator<Item = Result<Entry, StoreError>> {
        let walk = Walk::new(EntryFrames::new(self.segments), &self.entries, &[], IndexRange::ALL);
        walk.entries().filter(|it| !matches!(it, Err(StoreError::Fault(_)))).map(|it| Ok(it?.entry))
    }
}

impl Log {
    /// Reads all records of the segments.
    pub fn read(
        segments: Vec<Segment>,
        visit: Option<EntryVisitor<'_>>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<Log, StoreError> {
        let replay = replay_visiting(&segments, visit, watch)?;
        let (start, first_segment) = (0, 0);
        let entries = replay.entries_after(start, first_segment);
        Ok(Log { segments, replay, entries })
    }

    /// Position of the segment in which etcd begins to read if a snapshot covers the log through
    /// `start`. `None` if the name of every segment contains an index above `start`.
    pub fn first_segment(&self, start: u64) -> Option<usize> {
        self.segments.iter().rposition(|segment| segment.name.index <= start)
    }

    /// Whether the file of the newest segment ends inside a record. A server reserves the space of a
    /// segment, so a crash does not do that, and acknowledged entries may have followed. Any log may be
    /// a server's: `--wal-dir` takes any name, and a log need not record a version. But etcd does not
    /// reserve the space again after its own repair.
    pub fn was_cut(&self) -> bool {
        let newest = self.segments.last().zip(self.replay.ends.last());
        newest.is_some_and(|(Segment { source, is_repaired, .. }, end)| {
            let stop = || Frames::new(source, end.at).step();
            let is_short = end.rest == SegmentTail::Torn && source.size_bytes < SEGMENT_BYTES;
            is_short && !is_repaired && matches!(stop(), Ok(Err(Stop::PastEnd { .. })))
        })
    }

    /// The commit index, or 0 if none is recorded.
    pub fn commit_index(&self) -> u64 {
        self.replay.state.map_or(0, |state| state.commit)
    }

    /// The index of the last entry, or of a committed snapshot that reaches further.
    pub fn last_index(&self) -> u64 {
        let marker = self.committed_snapshot_markers().next_back().map_or(0, |it| it.index);
        self.entries.bounds().map_or(0, |bounds| bounds.last().0).max(marker)
    }

    /// The markers of committed snapshots, in ascending order.
    pub fn committed_snapshot_markers(&self) -> impl DoubleEndedIterator<Item = &LocatedMarker> {
        let commit = self.commit_index();
        self.replay.markers.iter().filter(move |marker| (1..=commit).contains(&marker.index))
    }

    /// Reads the entries in `range`. `faults` is the fault list that `self.entries` indexes into.
    pub fn walk<'s>(
        &'s self,
        range: IndexRange,
        faults: &'s [Finding],
    ) -> Walk<'s, EntryFacts, EntryFrames<'s>> {
        Walk::new(EntryFrames::new(&self.segments), &self.entries, faults, range)
    }

    pub fn all_entries(&self) -> AllEntries<'_> {
        let (start, first_segment) = (0, 0);
        AllEntries {
            segments: &self.segments,
            entries: self.replay.entries_after(start, first_segment),
        }
    }

    /// The term of an entry; `None` if the log does not hold it.
    pub fn term_of(&self, index: u64) -> Result<Option<Term>, StoreError> {
        let Some((_, piece)) = self.entries.get(index) else { return Ok(None) };
        if let Some(run) = piece.facts.run() {
            return Ok(Some(run.term));
        }
        let found = self.walk(IndexRange::single(LogIndex(index)), &[]).next_stored();
        Ok(found.transpose()?.map(|found| Term(found.term)))
    }

    /// Finds the newest snapshot whose last entry is not in the log, or is there with another term.
    /// Returns the index of that entry, or 0 if there is no such snapshot. Up to this index,
    /// entries are missing, or a snapshot from a leader replaced them.
    pub fn replaced_up_to(&self) -> Result<u64, StoreError> {
        for marker in self.committed_snapshot_markers().rev().take(MARKERS_COMPARED) {
            if self.term_of(marker.index)? != Some(Term(marker.term)) {
                return Ok(marker.index);
            }
        }
        Ok(0)
    }

    fn place(&self, position: FilePosition) -> Option<Place> {
        Some(self.segments.get(position.file)?.source.place(position.offset_bytes, 0))
    }

    /// Reports each marker (R108) whose term differs from that of the entry or another marker at
    /// the same index. `start` is the last index of the snapshot that etcd starts from. Entries up
    /// to `start` are not compared, because uncommitted entries stay in the files even after a
    /// leader's snapshot replaces them.
    pub fn contradictions(&self, start: u64) -> Result<Vec<Finding>, StoreError> {
        let mut faults = Vec::new();
        let mut newer: Option<&LocatedMarker> = None;
        for marker in self.committed_snapshot_markers().rev().take(MARKERS_COMPARED) {
            let LocatedMarker { index, term, .. } = *marker;
            let other = newer.replace(marker);
            let other = other.filter(|other| other.index == index && other.term != term);
            let entry = if index > start { self.term_of(index)? } else { None };
            let entry = entry.filter(|found| found.0 != term);
            let contradiction = match (other, entry) {
                (_, Some(found)) => format!("the entry has term {found}"),
                (Some(other), None) => format!("another marker records term {}", other.term),
                (None, None) => continue,
            };
            let message = format!(
                "the marker of the snapshot up to {index} has term {term}, but {contradiction}"
            );
            let found = entry.map(|found| format!("term {found}"));
            let fault =
                Finding::expecting(Code::TERM_MISMATCH, message, format!("term {term}"), found);
            let fault = fault.at_index(LogIndex(index)).at_term(Term(term));
            faults.push(Finding { place: self.place(marker.position), ..fault });
        }
        Ok(faults)
    }

    /// Reports missing entries that no snapshot covers (R115). `start` is the last index of the
    /// snapshot from which etcd starts. If `start` is given, a hole between two entries is reported
    /// only if it begins at or below `start`, because the format-independent checks report the
    /// later holes. A hole before the first entry is reported regardless of `start`.
    ///
    /// A hole below `start` does not affect a server, because the log is complete after `start`. It
    /// is reported anyway, because it shows that a record is damaged. No checksum covers the type
    /// of a record, so an entry whose type was changed can go missing without a checksum error.
    pub fn holes(&self, start: Option<u64>) -> Vec<Finding> {
        let markers = &self.replay.markers;
        // If there were very many markers, the oldest ones were dropped, and those may have covered
        // any hole before the first marker that was kept.
        let has_all_markers = self.replay.counts.markers == markers.len() as u64;
        let first_kept = markers.first().filter(|_| !has_all_markers);
        let known_from = first_kept.map_or(0, |marker| marker.index);
        let is_covered = |hole: &Hole| {
            let by_marker = markers.binary_search_by_key(&hole.last, |marker| marker.index);
            hole.last < known_from || by_marker.is_ok()
        };
        // The first segment's name contains the index of its first entry, or a higher index.
        let first = self.segments.first().map_or(1, |segment| segment.name.index.max(1));
        let is_wanted = |hole: &Hole| start.is_none_or(|start| hole.first <= start);
        let holes = self.entries.hole_before_first(first).into_iter();
        let holes =
            holes.chain(self.entries.holes().filter(is_wanted)).filter(|hole| !is_covered(hole));
        let fault = |Hole { first, last, next }| Finding {
            place: self.place(next),
            ..missing_entries_fault(first, last)
        };
        holes.take(HOLES_MAX).map(fault).collect()
    }
}

/// The fault for missing entries that no snapshot covers.
pub fn missing_entries_fault(first: u64, last: u64) -> Finding {
    let missing = indexes(first, last).map(IndexRange::words).unwrap_or_default();
    let message = format!("the log is missing {missing}, and records no snapshot up to {last}");
    let expected = format!("entry {first}, or the marker of a snapshot up to {last}");
    let found = format!("entry {}", last.saturating_add(1));
    Finding::expecting(Code::DAMAGE, message, expected, Some(found)).at_index(LogIndex(first))
}
