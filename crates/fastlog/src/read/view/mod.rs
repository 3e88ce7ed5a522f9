//! Reading a store without changing it. Damage is reported, and reading continues after it.

mod faults;
mod open;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::Error;
use crate::files::anchor::AnchorSlots;
use crate::files::archive;
use crate::files::directory::Files;
use crate::files::removed::Removed;
use crate::format::{
    Anchor, ChainHead, GroupNo, LogUid, SegmentNo, Sequence, VERSION_WITH_GAPS,
    VERSION_WITH_OWN_RECORDS,
};
use crate::read::range::{Lookup, PlacedEntry, RangeReader, Source, SpanReader};
use crate::reports::TornTail;
use crate::tables::groups::Tables;
use crate::tables::index::Chunk;
use raftlog_model::{
    Code, EntryHead, Fault, GroupId, HeadRun, IndexRange, LogIndex, LogState, Severity,
};
use raftlog_vfs::Held;

/// A read-only view of a store. It locks out writers, unless it was opened live.
pub struct LogView {
    pub(super) files: Arc<Files>,
    pub(crate) tables: Arc<Tables>,
    pub(super) uid: LogUid,
    pub(super) segments: Vec<SegmentNo>,
    /// Empty segment files that were created in advance.
    spares: Vec<SegmentNo>,
    pub(super) removed: Removed,
    /// Where the frames of each segment end.
    pub(super) ends: BTreeMap<SegmentNo, u64>,
    /// The contents of the anchor, the small file that lists the segments in use.
    pub(super) anchor_slots: Option<AnchorSlots>,
    pub(super) head: ChainHead,
    faults: Vec<Fault>,
    torn: Option<TornTail>,
    counts: Counts,
    _lock: Option<Box<dyn Held>>,
}

/// Statistics about the data that was checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Segments that are part of the log.
    pub segments: u64,
    /// Empty preallocated segments, left behind by a writer that did not close the store.
    pub spares: u64,
    /// Valid frames.
    pub frames: u64,
    /// Total size of the valid frames.
    pub frame_bytes: u64,
    /// Size of all files that belong to the store, in bytes.
    pub file_bytes: u64,
}

impl LogView {
    /// The content of the anchor; `None` if the anchor is missing or damaged.
    pub fn anchor(&self) -> Option<&Anchor> {
        self.anchor_slots.as_ref()?.newest()
    }

    /// All faults, in log order. A torn tail has the code R114.
    pub fn faults(&self) -> &[Fault] {
        &self.faults
    }

    /// The torn tail, if there is one.
    pub fn torn(&self) -> Option<&TornTail> {
        self.torn.as_ref()
    }

    /// Statistics about the data that was checked.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Sequence number of the log's last frame; 0 if there is none.
    pub fn last(&self) -> Sequence {
        Sequence(self.head.next.0.saturating_sub(1))
    }

    /// Every file of the store.
    pub fn paths(&self) -> Vec<PathBuf> {
        let anchor = self.anchor_slots.as_ref().map(|_| self.files.anchor_path());
        let mut segments = self.segments.clone();
        segments.extend(&self.spares);
        segments.sort_unstable();
        let segments = segments.iter().map(|number| self.files.segment_path(*number));
        anchor.into_iter().chain(segments).collect()
    }

    /// Whether the store is damaged. A torn tail does not count, as it may never have been synced.
    pub(crate) fn is_damaged(&self) -> bool {
        // Damage that a crash cannot explain, or missing files.
        let is_damage = |fault: &Fault| matches!(fault.code, Code::DAMAGE | Code::MISSING_FILES);
        self.faults.iter().any(|fault| is_damage(fault) && fault.severity == Severity::Error)
    }

    /// Whether no damage follows the last complete base, or the beginning of the log. The groups
    /// and their states are then exact, whatever was lost before.
    #[doc(hidden)]
    pub fn has_exact_state(&self) -> bool {
        self.tables.is_complete
    }

    /// Whether the log has the application's own records in place of a HardState.
    #[doc(hidden)]
    pub fn has_own_records(&self) -> bool {
        self.anchor().is_some_and(|anchor| anchor.has_own_records) || self.tables.has_own_records()
    }

    /// The lowest format version that a reader of this log must know.
    #[doc(hidden)]
    pub fn format(&self) -> u32 {
        if self.has_own_records() {
            return VERSION_WITH_OWN_RECORDS;
        }
        let has_gaps = self.anchor_slots.as_ref().is_some_and(|slots| slots.base.is_some());
        if has_gaps { VERSION_WITH_GAPS } else { self.tables.format }
    }

    /// The directory with the log's archived segments, if it has any.
    #[doc(hidden)]
    pub fn archive_dir(&self) -> Option<PathBuf> {
        archive::directory(&self.files, self.uid)
    }

    /// The first segment after `number` that a purge has removed.
    #[doc(hidden)]
    pub fn next_removed(&self, number: SegmentNo) -> Option<SegmentNo> {
        self.removed.next_gap(number)
    }

    /// The first segment from `number` on that no purge has removed.
    #[doc(hidden)]
    pub fn next_kept(&self, number: SegmentNo) -> SegmentNo {
        self.removed.next_kept(number)
    }

    /// Whether damage begins at `offset` of the segment in `file`.
    pub(super) fn has_damage_at(&self, file: &Path, offset: u64) -> bool {
        let damage = self.faults.iter().filter(|fault| fault.code == Code::DAMAGE);
        let mut places = damage.filter_map(|fault| fault.place.as_ref());
        places.any(|place| *place.file == *file && place.offset_bytes == offset)
    }

    /// The groups, ascending.
    pub fn groups(&self) -> Vec<GroupId> {
        self.tables.names.keys().cloned().collect()
    }

    /// How many groups were removed. No number of a group is used twice.
    #[doc(hidden)]
    pub fn removed_groups(&self) -> u64 {
        u64::from(self.tables.highest_group.0).saturating_sub(self.tables.names.len() as u64)
    }

    /// Whether the log has this group.
    #[doc(hidden)]
    pub fn has_group(&self, group: &GroupId) -> bool {
        self.tables.names.contains_key(group)
    }

    /// Everything that a group stores except its entries; `None` if there is no such group.
    pub fn state(&self, group: &GroupId) -> Option<LogState> {
        let number = self.tables.names.get(group)?;
        let (mut state, stable) = self.tables.group(*number)?.state();
        state.stable = Arc::unwrap_or_clone(stable);
        Some(state)
    }

    /// The range of a group's compacted entries that the view can still read from the archive;
    /// `None` if there are no such entries.
    pub fn history(&self, group: &GroupId) -> Option<IndexRange> {
        let group = self.tables.group(*self.tables.names.get(group)?)?;
        IndexRange::new(group.bounds?.first(), group.history_end?)
    }

    /// Streams the entries of a group inside `range`, in index order. An [`Error::Fault`] means
    /// that one part of the log cannot be read. Reading continues after that part.
    pub fn entries(
        &self,
        group: &GroupId,
        range: IndexRange,
    ) -> impl Iterator<Item = Result<PlacedEntry, Error>> + use<> {
        let mut reader = self.range_reader(group, range);
        std::iter::from_fn(move || reader.as_mut()?.next_entry())
    }

    /// Like [`LogView::entries`], but faster for small entries.
    #[doc(hidden)]
    pub fn spans(&self, group: &GroupId, range: IndexRange) -> SpanReader {
        SpanReader::new(self.range_reader(group, range))
    }

    /// Like [`LogView::entries`], but without the entries' data.
    pub fn heads(
        &self,
        group: &GroupId,
        range: IndexRange,
    ) -> impl Iterator<Item = Result<EntryHead, Error>> + use<> {
        let mut reader = self.range_reader(group, range);
        std::iter::from_fn(move || reader.as_mut()?.next_head())
    }

    /// Like [`LogView::heads`], but consecutive entries that differ only in their lengths are
    /// summarized. Most calls read no file.
    pub fn head_runs(
        &self,
        group: &GroupId,
        range: IndexRange,
    ) -> impl Iterator<Item = Result<HeadRun, Error>> + use<> {
        let mut reader = self.range_reader(group, range);
        std::iter::from_fn(move || reader.as_mut()?.next_run().transpose())
    }

    fn range_reader(&self, group: &GroupId, range: IndexRange) -> Option<RangeReader> {
        let number = *self.tables.names.get(group)?;
        let bounds = self.tables.group(number)?.bounds?;
        let files = Arc::clone(&self.files);
        let lookup = Arc::<Tables>::clone(&self.tables);
        let source = Source { files, lookup, uid: self.uid, live: false };
        Some(RangeReader::new(source, number, bounds.intersection(range)?))
    }
}

impl Lookup for Tables {
    fn chunk(&self, group: GroupNo, index: LogIndex) -> Option<Arc<Chunk>> {
        self.group(group)?.entries.chunk(index).cloned()
    }

    fn first_entry_from(&self, group: GroupNo, from: LogIndex) -> Option<LogIndex> {
        self.group(group)?.entries.first_at_or_after(from)
    }

    fn cause_of_hole(&self, group: GroupNo, next: Option<LogIndex>) -> Option<Fault> {
        self.causes_of_holes.get(&(group, next)).cloned()
    }
}
