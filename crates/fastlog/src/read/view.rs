//! Reading a store without changing it. Damage is reported, and reading continues after it.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::{Error, group_words};
use crate::files::anchor::{AnchorSlots, missing_anchor_fault};
use crate::files::archive;
use crate::files::directory::Files;
use crate::files::fault::{refuse_newer, unreadable_words};
use crate::files::removed::Removed;
use crate::format::{
    Anchor, ChainHead, FramePlace, GroupNo, LogUid, SegmentNo, Sequence, VERSION_WITH_GAPS,
};
use crate::read::range::{Lookup, PlacedEntry, RangeReader, Source, SpanReader};
use crate::replay::damage_search::end_of_data;
use crate::replay::recovery::{Case, judge, judge_damage};
use crate::replay::walk::{OpeningWatch, Walk};
use crate::reports::TornTail;
use crate::tables::groups::{Group, Tables};
use crate::tables::index::Chunk;
use raftlog_model::{
    Code, EntryHead, Fault, FaultKind, GroupId, HeadRun, IndexRange, LogIndex, LogState, Place,
    Severity,
};
use raftlog_vfs::{Held, LockMode, OpenMode, Vfs};

/// Reading stops after this many faults.
const FAULTS_MAX: usize = 10_000;
/// Maximum number of attempts to read a store while a writer is purging it.
const ATTEMPTS_MAX: usize = 4;

/// A read-only view of a store. It locks out writers, unless it was opened live.
pub struct LogView {
    pub(crate) files: Arc<Files>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) uid: LogUid,
    pub(crate) segments: Vec<SegmentNo>,
    /// Empty segment files that were created in advance.
    spares: Vec<SegmentNo>,
    pub(crate) removed: Removed,
    /// Where the frames of each segment end.
    pub(crate) ends: BTreeMap<SegmentNo, u64>,
    /// The contents of the anchor, the small file that lists the segments in use.
    pub(crate) anchor_slots: Option<AnchorSlots>,
    pub(crate) head: ChainHead,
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
    /// Reads and checks everything in the directory. Memory use grows with the number of groups and
    /// of entry records (about 20 bytes each), not with the size of the entries.
    ///
    /// # Errors
    /// `NotFound` when no file there belongs to a FastLog store, `Locked` when a writer uses the
    /// store, `Unsupported` when a newer version wrote it, `Io` when it cannot be read. Damage is
    /// not an error: see [`LogView::faults`].
    pub fn open(vfs: Arc<dyn Vfs>, dir: &Path) -> Result<LogView, Error> {
        LogView::open_watched(vfs, dir, &mut |_, _| ControlFlow::Continue(()))
    }

    /// Like [`LogView::open`], but also calls `watch` with the progress.
    pub fn open_watched(
        vfs: Arc<dyn Vfs>,
        dir: &Path,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let (live, with_archive) = (false, false);
        LogView::read_once(Files::new(vfs, dir), (live, with_archive), watch)
    }

    /// Like [`LogView::open_watched`], but every frame in `places` is treated as a complete batch.
    /// This lets a repair keep the surviving frames of a damaged batch.
    #[doc(hidden)]
    pub fn open_split(
        vfs: Arc<dyn Vfs>,
        dir: &Path,
        places: Vec<Place>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let mut files = Files::new(vfs, dir);
        files.broken_batches = places;
        let (live, with_archive) = (false, false);
        LogView::read_once(files, (live, with_archive), watch)
    }

    /// Like [`LogView::open_watched`], but a writer may use the store at the same time. Concurrent
    /// writes may or may not be visible, and an unfinished write may look like a torn tail.
    pub fn open_live(
        vfs: Arc<dyn Vfs>,
        dir: &Path,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let (live, with_archive) = (true, false);
        LogView::read(&vfs, dir, (live, with_archive), watch)
    }

    /// Reads the log together with its [`ArchiveDir`](crate::ArchiveDir), if it has one. The view
    /// then also shows the entries that were compacted. In all other respects, this works like
    /// [`LogView::open_live`] if `live` is true, and like [`LogView::open_watched`] if it is false.
    ///
    /// Faults in the archive are reported as warnings. If the archive is damaged, the view shows
    /// only the log itself.
    pub fn open_with_archive(
        vfs: Arc<dyn Vfs>,
        dir: &Path,
        live: bool,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let combined = LogView::read(&vfs, dir, (live, true), watch)?;
        let mut damage = Vec::new();
        for fault in combined.faults.iter().filter(|fault| fault.severity == Severity::Error) {
            let file = fault.place.as_ref().map(|place| &*place.file);
            if combined.files.archived.values().any(|archived| Some(archived.as_path()) == file) {
                damage.push(fault.clone().as_severity(Severity::Warning));
            }
        }
        if damage.is_empty() {
            return Ok(combined);
        }
        drop(combined);
        let mut log = LogView::read(&vfs, dir, (live, false), watch)?;
        let found = "the archive is damaged, so only the log itself is read".to_owned();
        let fault = Fault::new(Code::MISSING_FILES, FaultKind::Note { found });
        log.faults.push(fault.as_severity(Severity::Warning));
        log.faults.append(&mut damage);
        Ok(log)
    }

    /// Reads a store. A live read that failed or found damage is repeated if a writer has purged
    /// segments meanwhile.
    fn read(
        vfs: &Arc<dyn Vfs>,
        dir: &Path,
        (live, with_archive): (bool, bool),
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let files = || Files::new(Arc::clone(vfs), dir);
        let last_purge = || {
            let slots = AnchorSlots::peek(&files())?;
            Some((slots.newest()?.oldest, slots.base))
        };
        for _ in 1..ATTEMPTS_MAX {
            let before = if live { last_purge() } else { None };
            let read = LogView::read_once(files(), (live, with_archive), watch);
            let is_final = match &read {
                Ok(view) => !view.is_damaged(),
                Err(error) => matches!(error, Error::Stopped),
            };
            if !live || is_final || last_purge() == before {
                return read;
            }
        }
        LogView::read_once(files(), (live, with_archive), watch)
    }

    fn read_once(
        mut files: Files,
        (live, with_archive): (bool, bool),
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let anchor = AnchorSlots::open_file(&files, OpenMode::Read)?;
        let lock = match &anchor {
            Some(_) if !live => match files.lock(LockMode::Shared) {
                // Some file systems have no locks.
                Err(Error::Io(error)) if error.source.kind() == ErrorKind::Unsupported => None,
                locked => Some(locked?),
            },
            _ => None,
        };
        // Read the anchor only after locking, because until then a writer can still change it.
        let slots = anchor.map(AnchorSlots::read).transpose()?;
        let mut segments = files.segments()?;
        let mut faults = Vec::new();
        let (uid, newest) = identify_log(&files, slots.as_ref(), &segments, &mut faults)?;
        let (mut removed, unread_base) = find_removed(&files, uid, slots.as_ref(), &segments)?;
        if with_archive {
            let (archived, fault) = archive::newest_segments(&files, uid, &removed);
            faults.extend(fault);
            let found = Vec::from_iter(archived.keys().copied());
            if !found.is_empty() {
                segments.retain(|number| !removed.contains(*number));
                segments.extend(&found);
                segments.sort_unstable();
                // A purge may be reusing the file that is open under the same number.
                found.iter().for_each(|number| files.close(*number));
                (removed, files.archived) = (removed.without(&found), archived);
            }
        }
        let files = Arc::new(files);
        let spares = files.take_spares(&mut segments, newest)?;
        let mut file_bytes = slots.as_ref().map_or(Ok(0), |slots| slots.file.size())?;
        for number in segments.iter().chain(&spares) {
            file_bytes += files.segment(*number)?.size()?;
        }
        let mut walk = Walk::new(&files, uid, &removed, &segments, slots.as_ref());
        walk.tables.keeps_history = !files.archived.is_empty();
        walk.tables.may_lack_base = slots.is_none();
        walk.watch = Some((watch, file_bytes));
        let torn = walk.with_threads(|walk| read_past_damage(walk, newest, &mut faults))?;
        name_lost_entries(&mut walk.tables, &mut faults);
        if let Some(fault) = unread_base {
            report_unread_base(fault, &mut faults);
        }
        for number in segments.iter().filter(|number| removed.contains(**number)) {
            let found = "a segment that is no longer needed; the next start removes it";
            let kind = FaultKind::Note { found: found.to_owned() };
            faults.push(Fault::new(Code::STRAY_FILES, kind).at(files.place(*number, 0, 0)));
        }
        faults.extend(walk.tables.groups.values().filter_map(skipped_history_fault));
        faults.extend(hidden_history_fault(&walk.tables, &removed));
        let counts = Counts {
            segments: walk.walked.len() as u64,
            spares: spares.len() as u64,
            frames: walk.frames,
            frame_bytes: walk.frame_bytes,
            file_bytes,
        };
        faults.append(&mut walk.slot_faults);
        let ends = walk.walked.iter().map(|(number, walked)| (*number, walked.end)).collect();
        let head = walk.head;
        let tables = Arc::new(walk.tables);
        Ok(LogView {
            files,
            tables,
            uid,
            segments,
            spares,
            removed,
            ends,
            anchor_slots: slots,
            head,
            faults,
            torn,
            counts,
            _lock: lock,
        })
    }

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
        self.faults.iter().any(|f| is_damage(f) && f.severity == Severity::Error)
    }

    /// Whether no damage follows the last complete base, or the beginning of the log. The groups and
    /// their states are then exact, whatever was lost before.
    #[doc(hidden)]
    pub fn has_exact_state(&self) -> bool {
        self.tables.is_complete
    }

    /// The lowest format version that a reader of this log must know.
    #[doc(hidden)]
    pub fn format(&self) -> u32 {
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
    pub(crate) fn has_damage_at(&self, file: &Path, offset: u64) -> bool {
        let mut places = self
            .faults
            .iter()
            .filter(|it| it.code == Code::DAMAGE)
            .filter_map(|it| it.place.as_ref());
        places.any(|place| *place.file == *file && place.offset_bytes == offset)
    }

    /// The groups, ascending.
    pub fn groups(&self) -> Vec<GroupId> {
        self.tables.names.keys().cloned().collect()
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
        let (files, lookup) = (Arc::clone(&self.files), Arc::<Tables>::clone(&self.tables));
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

    fn cause_of_gap(&self, group: GroupNo, next: Option<LogIndex>) -> Option<Fault> {
        self.causes_of_gaps.get(&(group, next)).cloned()
    }
}

/// Makes each fault name the entries that it has cost, if it is the only damage between the entries
/// around a gap. Other gaps are reported when they are read.
fn name_lost_entries(tables: &mut Tables, faults: &mut [Fault]) {
    let place_of = |fault: &Fault| {
        let place = fault.place.as_ref().filter(|_| fault.severity == Severity::Error)?;
        let segment = SegmentNo::from_file_name(place.file.file_name()?.to_str()?)?;
        Some(FramePlace { segment, offset: place.offset_bytes })
    };
    let mut damage = Vec::from_iter(faults.iter_mut().filter_map(|it| Some((place_of(it)?, it))));
    if damage.is_empty() {
        return;
    }
    damage.sort_by_key(|(place, _)| *place);
    for (number, group) in tables.groups.iter() {
        for (gap, before, after) in group.gaps() {
            let from = damage.partition_point(|(place, _)| Some(*place) < before);
            let to = damage.partition_point(|(place, _)| after.is_none_or(|after| *place < after));
            let Some([(_, fault)]) = damage.get_mut(from..to) else { continue };
            if fault.code != Code::DAMAGE || fault.index.is_some() {
                continue;
            }
            let mut message = format!("{}: {}", unreadable_words(gap), fault.kind);
            match (tables.groups.len(), group.id.name()) {
                (1, _) => fault.group = Some(group.id.clone()),
                // The fault stays one of the whole log, because it may have hit other groups too.
                (_, Some(name)) => message = format!("in group {name}, {message}"),
                (_, None) => message = format!("in the unnamed group, {message}"),
            }
            fault.kind = match fault.kind.expected() {
                Some(expected) => {
                    FaultKind::Broken { message, expected, found: fault.kind.found() }
                }
                None => FaultKind::Note { found: message },
            };
            fault.index = Some(gap.first());
            let next = after.and(gap.last().next());
            tables.causes_of_gaps.insert((number, next), fault.clone());
        }
    }
}

/// The segments that purges have removed. If the base that lists them cannot be read, also returns
/// the reason.
fn find_removed(
    files: &Files,
    uid: LogUid,
    slots: Option<&AnchorSlots>,
    segments: &[SegmentNo],
) -> Result<(Removed, Option<Fault>), Error> {
    let Some((anchor, base)) = slots.and_then(|slots| Some((slots.newest()?, slots.base))) else {
        return Ok((Removed::search(files, uid, segments)?, None));
    };
    let Some(base) = base else { return Ok((Removed::before(anchor.oldest), None)) };
    match Removed::read(files, uid, anchor.oldest, base) {
        Err(Error::Fault(fault)) => {
            Ok((Removed::assumed(anchor.oldest, base.segment, segments), Some(*fault)))
        }
        read => Ok((read?, None)),
    }
}

/// Says what follows from `cause`. The walk has usually met the same damage, and reported it.
fn report_unread_base(cause: Fault, faults: &mut Vec<Fault>) {
    let found = "the list of removed segments cannot be read, so a missing segment cannot be \
        distinguished from a purged segment";
    let note = Fault::new(Code::MISSING_FILES, FaultKind::Note { found: found.to_owned() });
    let note = Fault { place: cause.place.clone(), ..note.as_severity(Severity::Warning) };
    if !faults.iter().any(|fault| fault.severity == Severity::Error) {
        faults.push(cause);
    }
    faults.push(note);
}

/// Returns the log's uid and its newest segment. They come from the anchor or, without a
/// valid anchor, are inferred from the segment files.
fn identify_log(
    files: &Files,
    slots: Option<&AnchorSlots>,
    segments: &[SegmentNo],
    faults: &mut Vec<Fault>,
) -> Result<(LogUid, SegmentNo), Error> {
    if let Some(slots) = slots
        && let Some(anchor) = slots.newest()
    {
        let as_warning = |fault: Fault| fault.as_severity(Severity::Warning);
        faults.extend(slots.faults().into_iter().map(as_warning));
        return Ok((anchor.uid, anchor.newest));
    }
    let mut uid = None;
    for number in segments {
        let file = files.segment(*number)?;
        match file.header()? {
            Ok(header) => {
                uid = Some(header.uid);
                break;
            }
            Err(error) => refuse_newer(&file.path, &error)?,
        }
    }
    // The log creates its next segments in advance, and fills them with zeros.
    let mut in_use = segments;
    while let [earlier @ .., last] = in_use {
        let file = files.segment(*last)?;
        if end_of_data(&file, 0)? > 0 {
            break;
        }
        in_use = earlier;
    }
    let (Some(uid), Some(last)) = (uid, in_use.last()) else {
        let reason = "no FastLog anchor or segment files";
        return Err(Error::NotFound { path: files.dir.clone(), reason });
    };
    faults.push(match slots {
        Some(slots) => slots.invalid_anchor_fault(),
        None => missing_anchor_fault(files),
    });
    Ok((uid, *last))
}

/// Reads to the end of the log. After damage, continues as long as there are valid frames. Returns
/// the torn tail, if there is one.
fn read_past_damage(
    walk: &mut Walk<'_>,
    newest: SegmentNo,
    faults: &mut Vec<Fault>,
) -> Result<Option<TornTail>, Error> {
    let (mut damaged, mut searched, mut torn) = (false, false, None);
    let mut ends_in_damage = false;
    while faults.len() < FAULTS_MAX {
        let stop = match walk.run() {
            Ok(stop) => stop,
            Err(Error::Fault(fault)) => {
                faults.push(*fault);
                damaged = true;
                let found = "records that cannot be applied".to_owned();
                match walk.find_next_batch(&walk.stop(FaultKind::Note { found }))? {
                    Some((at, frame)) => walk.resume_at(at, &frame)?,
                    None => {
                        ends_in_damage = true;
                        break;
                    }
                }
                continue;
            }
            Err(error) => return Err(error),
        };
        // `judge` searches the rest of the log to tell a torn tail from damage. If an earlier
        // search showed that the log continues past the place where the walk has now stopped, this
        // is damage, and there is no need to search again.
        let is_known_damage = searched
            && stop.place.is_some()
            && (walk.head.next <= walk.sync_point
                || walk.first_segment_without_header(&stop, newest)?.is_some());
        let stop = if is_known_damage {
            stop
        } else {
            let verdict = judge(walk, stop, newest)?;
            if verdict.case.may_end_here() {
                torn = verdict.torn_tail(walk);
                faults.extend(torn.as_ref().map(|tail| tail_fault(tail, verdict.case, walk)));
                break;
            }
            searched = true;
            verdict.stop
        };
        let next_batch = walk.find_next_batch(&stop)?;
        let verdict = judge_damage(walk, stop, newest, next_batch.as_ref())?;
        faults.push(verdict.fault(walk.files));
        damaged = true;
        match next_batch {
            Some((at, frame)) => walk.resume_at(at, &frame)?,
            None => {
                ends_in_damage = true;
                break;
            }
        }
    }
    if ends_in_damage {
        // A base that the damage has interrupted must not take the groups away.
        walk.tables.accept_missing_records();
    }
    if !walk.tables.is_complete && !damaged && !walk.walked.is_empty() {
        let kind = FaultKind::Missing { what: "the list of", name: "all groups".to_owned() };
        faults.push(Fault::new(Code::DAMAGE, kind));
    }
    Ok(torn)
}

fn tail_fault(tail: &TornTail, case: Case, walk: &Walk<'_>) -> Fault {
    if case == Case::Torn {
        let found = format!(
            "{} after frame {}. There is no sign that these bytes were ever synced, so this is an \
             interrupted write; {} intact frames follow",
            tail.reason, tail.last.0, tail.frames_behind
        );
        return Fault::new(Code::TORN_WRITE, FaultKind::Note { found }).at(tail.place.clone());
    }
    let found = match tail.segments_behind {
        1 => "an unfinished segment; the next start removes it".to_owned(),
        count => format!("{count} unfinished segments; the next start removes them"),
    };
    let begin = walk.unread.first().map(|segment| walk.files.place(*segment, 0, 0));
    let place = begin.unwrap_or_else(|| tail.place.clone());
    Fault::new(Code::STRAY_FILES, FaultKind::Note { found }).at(place)
}

/// Reports the entries that the files still hold, but that missing files separate from their log.
fn hidden_history_fault(tables: &Tables, removed: &Removed) -> Option<Fault> {
    let hidden = tables.hidden_history.iter();
    let hidden = hidden.filter_map(|(number, count)| Some((tables.group(*number)?, *count)));
    let total = hidden.clone().map(|(_, count)| count).fold(0, u64::saturating_add);
    let (group, most) = hidden.max_by_key(|(_, count)| *count)?;
    let found = format!(
        "the archive is complete only from segment {} on, which also hides compacted entries in the \
         remaining files: {total} in all, and {most} of {}, up to index {}",
        removed.ranges().next_back()?.end.0,
        group_words(&group.id),
        group.compacted?.index
    );
    Some(Fault::new(Code::HOLE, FaultKind::Note { found }).as_severity(Severity::Info))
}

/// Reports archived entries that a gap separates from the log, because the log continued after a
/// snapshot. Returns `None` if the group has no such entries.
fn skipped_history_fault(group: &Group) -> Option<Fault> {
    let found = format!(
        "the archive also has {}, but the log continued after a snapshot up to {}",
        group.skipped_history?.words(),
        group.compacted?.index
    );
    let fault = Fault::new(Code::HOLE, FaultKind::Note { found }).in_group(&group.id);
    Some(fault.as_severity(Severity::Info))
}
