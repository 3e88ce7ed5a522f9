//! Creates a log in a directory, or opens an existing log for writing and repairs it after a crash.
//!
//! A log consists of segment files and an anchor file. The anchor lists the segments in use, and
//! records a sync point (the last frame known to be durable).
//!
//! [`Opener::open_once`] has the steps of a recovery. They change no file until the log is known to
//! be undamaged. Then [`mod@repair`] erases a torn tail and makes the rest durable.

mod repair;

use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use self::repair::{Unneeded, repair};
use crate::counters::SyncMeter;
use crate::error::Error;
use crate::files::anchor::{AnchorFile, AnchorSlots, missing_anchor_fault};
use crate::files::directory::Files;
use crate::files::named_file::NamedFile;
use crate::files::removed::Removed;
use crate::files::syncs::Syncs;
use crate::format::{
    Anchor, ChainHead, FRAMES_OFFSET, FramePlace, LogUid, Masked, SectorError, SegmentNo, Sequence,
    Settings,
};
use crate::options::Options;
use crate::policy::Durability;
use crate::replay::recovery::{Case, Verdict, judge};
use crate::replay::walk::Walk;
use crate::reports::RecoveryReport;
use crate::running::segments::Extent;
use crate::tables::groups::Tables;
use crate::write::disk::segment_bytes_on;
use crate::write::options::{SyncMode, WriterOptions};
use crate::write::reserve::Reserve;
use crate::write::writer::Writer;
use raftlog_model::{Code, Fault, FaultKind, IoError};
use raftlog_vfs::{Clock, Held, LockMode, OpenMode, Vfs, has_file_system_name, parent_of};

/// Maximum number of bytes that are zero-filled in advance at levels that do not sync each flush.
const UNSYNCED_FILL_STEP_MAX: u64 = 64 << 10;

const HAS_OWN_RECORDS: &str = "expected a log with a HardState, found one with the application's own \
    records, whose term and vote only `RecordStore` reads. Open it with `RecordStore::on_disk_replacing`. \
    For any other build, return to redb with `raftlog revert DIR`, or with `raftlog rollback DIR` if the \
    node has run since its conversion, and convert it without --own-records. DIR is its data directory";
const LACKS_OWN_RECORDS: &str = "expected a log with the application's own records, found one with a \
    HardState, whose keys may have an outdated vote. Return to redb with `raftlog revert DIR`, or with \
    `raftlog rollback DIR` if the node has run since its conversion. Then run `raftlog migrate DIR \
    --in-place --own-records`, where DIR is its data directory";

/// Who keeps the term and the vote of a log. Each would read an outdated vote in the other's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordsOf {
    /// They are in the HardState.
    Engine,
    /// They are in the keys of a [`RecordStore`](crate::RecordStore).
    Application,
    /// The caller copies or amends the log, and runs no node on it.
    Either,
}

/// A log that is locked and ready for writing.
pub(crate) struct Opened {
    pub(crate) writer: Writer,
    pub(crate) tables: Tables,
    pub(crate) segments: BTreeMap<SegmentNo, Extent>,
    pub(crate) settings: Settings,
    pub(crate) report: RecoveryReport,
    pub(crate) lock: Box<dyn Held>,
}

/// The arguments for creating or opening a log.
pub(crate) struct Opener<'a> {
    pub(crate) vfs: Arc<dyn Vfs>,
    pub(crate) clock: &'a dyn Clock,
    pub(crate) dir: &'a Path,
    pub(crate) options: &'a Options,
    pub(crate) records: RecordsOf,
    /// Whether the log is for a [`BulkWriter`](crate::BulkWriter), which syncs only at the end.
    pub(crate) bulk: bool,
    pub(crate) meter: Option<Arc<SyncMeter>>,
}

impl Opener<'_> {
    fn writer_options(&self, settings: &Settings) -> WriterOptions {
        let fill_step = match settings.level {
            Durability::High => self.options.fill_step(),
            // Filling a segment with zeros in advance speeds up syncs, but these levels do not sync
            // each flush. At these levels, zero-filling only lets the system write several pages in
            // one call, so a small step is enough.
            Durability::Mid | Durability::Low => {
                self.options.fill_step().min(UNSYNCED_FILL_STEP_MAX)
            }
        };
        WriterOptions {
            segment_bytes: settings.segment_bytes,
            fill_step,
            spares: self.options.spares,
            unsynced_max: self.half_of_file_limit(),
            past_cache: self.options.past_cache(),
            sync_mode: match settings.level {
                _ if self.bulk => SyncMode::AtTheEnd,
                Durability::High => SyncMode::EachFlush,
                Durability::Mid => SyncMode::Later,
                Durability::Low => SyncMode::OnRequest,
            },
        }
    }

    /// Half of the open-file limit. One half is for reading, the other for segments that await a
    /// sync.
    fn half_of_file_limit(&self) -> usize {
        usize::try_from(self.options.open_files / 2).unwrap_or(usize::MAX).max(1)
    }

    fn files(&self) -> Result<Arc<Files>, IoError> {
        let mut files = Files::new(Arc::clone(&self.vfs), self.dir);
        files.open_max = self.half_of_file_limit();
        files.meter = self.meter.clone();
        let is_missing = |kind| matches!(kind, ErrorKind::NotFound | ErrorKind::NotADirectory);
        files.open_dir = match self.vfs.open_dir(self.dir) {
            Ok(dir) => dir,
            // This error is reported later, when the anchor is opened.
            Err(error) if is_missing(error.kind()) => None,
            Err(error) => return Err(IoError::new("open", self.dir, error)),
        };
        if let Some(bytes) = self.options.size_limit {
            files.limit_size(bytes);
        }
        Ok(Arc::new(files))
    }

    /// The paths of the files in the directory, except the file system's own folders. `None` if the
    /// directory does not exist.
    fn paths(&self) -> Result<Option<Vec<PathBuf>>, IoError> {
        match self.vfs.list(self.dir) {
            Ok(mut paths) => {
                paths.retain(|path| !has_file_system_name(path));
                Ok(Some(paths))
            }
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(IoError::new("list", self.dir, error)),
        }
    }

    fn check_neighbours(&self) -> Result<(), Error> {
        // A copy is written beside its source.
        if self.bulk {
            return Ok(());
        }
        self.options.neighbours.check(self.vfs.as_ref(), self.dir)
    }

    fn check_source(&self, tables: &Tables) -> Result<(), Error> {
        // A group that was created after the conversion may have no note.
        let Some(group) = tables.groups.values().find(|group| !group.note.is_empty()) else {
            return Ok(());
        };
        self.options.neighbours.check_source(self.vfs.as_ref(), self.dir, &group.note)
    }

    fn check_records(&self, has_own_records: bool) -> Result<(), Error> {
        let what = match self.records {
            RecordsOf::Engine if has_own_records => HAS_OWN_RECORDS,
            RecordsOf::Application if !has_own_records => LACKS_OWN_RECORDS,
            _ => return Ok(()),
        };
        Err(Error::Unsupported { path: self.dir.to_owned(), what: what.to_owned() })
    }

    /// Creates a log. The directory must be missing or empty.
    pub(crate) fn create(&self) -> Result<Opened, Error> {
        match self.paths()? {
            Some(paths) if paths.is_empty() => self.check_neighbours()?,
            Some(_) => return Err(Error::NotEmpty { path: self.dir.to_owned() }),
            None => {
                self.check_neighbours()?;
                match self.vfs.create_dir(self.dir) {
                    // Another process created the directory first. That is harmless, because only
                    // one of the two processes can create the anchor below.
                    Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                    created => created.map_err(|error| IoError::new("create", self.dir, error))?,
                }
            }
        }
        // Sync the parent even if the log's directory already existed: an interrupted creation may
        // have left that directory behind without making its name durable.
        let parent = parent_of(self.dir);
        self.vfs.sync_dir(parent).map_err(|error| IoError::new("sync", parent, error))?;
        let files = self.files()?;
        let file = files.open(&files.anchor_path(), OpenMode::CreateNew)?;
        let lock = files.lock(LockMode::Exclusive)?;
        // Before the lock was taken, another process may have opened and used the empty anchor.
        if file.size()? > 0 {
            return Err(Error::NotEmpty { path: self.dir.to_owned() });
        }
        self.write_first_files(files, file, lock)
    }

    /// Writes the first anchor into `file`, and creates the first segment.
    fn write_first_files(
        &self,
        files: Arc<Files>,
        file: NamedFile,
        lock: Box<dyn Held>,
    ) -> Result<Opened, Error> {
        let settings = self.options.settings(None);
        let uid = self.options.uid.unwrap_or_else(|| random_uid(self.clock));
        let wall = self.clock.wall().as_millis();
        let first = Anchor {
            uid,
            counter: 1,
            oldest: SegmentNo(1),
            newest: SegmentNo(0),
            sync_point: Sequence(0),
            clean: false,
            settings,
            // The level of an application applies only to its own start.
            default_level: if self.bulk { self.options.level } else { None },
            has_own_records: self.records == RecordsOf::Application,
            created_unix_ms: u64::try_from(wall).unwrap_or(u64::MAX),
            created_by: concat!("raftlog ", env!("CARGO_PKG_VERSION")).to_owned(),
        };
        file.write(first.offset(), &first.encode())?;
        file.sync()?;
        files.sync_dir()?;
        let head = ChainHead { next: Sequence(1), previous: Masked(0) };
        let anchor = AnchorFile::new(file, first, None);
        let syncs = Arc::new(Syncs::new(Arc::clone(&files), anchor, head.last()));
        let free_bytes = files.measure_free_bytes().unwrap_or(u64::MAX);
        let segment_bytes = segment_bytes_on(free_bytes, settings.segment_bytes);
        let options = WriterOptions { segment_bytes, ..self.writer_options(&settings) };
        let mut writer = Writer::new(files, syncs, head, None, options);
        writer.rotate(self.clock.monotonic())?;
        let mut tables = Tables::new(Removed::before(SegmentNo(1)));
        tables.is_complete = true;
        let report = RecoveryReport { clean: true, ..RecoveryReport::default() };
        Ok(Opened { writer, tables, segments: BTreeMap::new(), settings, report, lock })
    }

    /// Opens an existing log. If the disk is too full for the recovery, frees the reserve and tries
    /// once more.
    pub(crate) fn open(self) -> Result<Opened, Error> {
        let opened = self.open_once();
        if opened.as_ref().is_err_and(Error::is_full) {
            // Recovery only overwrites, but on a file system such as btrfs that takes space too.
            let files = self.files()?;
            let lock = files.lock(LockMode::Exclusive)?;
            if Reserve::open(files).shrink_to(0) {
                drop(lock);
                return self.open_once();
            }
        }
        opened
    }

    /// Locks and recovers the log.
    fn open_once(&self) -> Result<Opened, Error> {
        // 1. Read the anchor, and list the segments.
        let started = self.clock.monotonic();
        let files = self.files()?;
        let file = self.open_anchor(&files)?;
        let lock = files.lock(LockMode::Exclusive)?;
        let slots = AnchorSlots::read(file)?;
        let mut segments = files.segments()?;
        let Some(anchor) = slots.newest().cloned() else {
            if !is_interrupted_creation(&slots, &segments) {
                return Err(slots.invalid_anchor_fault().into());
            }
            return self.write_first_files(files, slots.file, lock);
        };
        let spares = files.take_spares(&mut segments, anchor.newest)?;
        let recorded = anchor.settings;
        let settings = self.options.settings(Some(&anchor));
        let looked = self.clock.monotonic();

        // 2. Replay the segments in use, until a frame is missing or invalid.
        let removed = purged_segments(&files, &anchor, slots.base)?;
        let mut walk = Walk::new(&files, anchor.uid, &removed, &segments, Some(&slots));
        let stop = walk.with_threads(Walk::run)?;
        let replayed = self.clock.monotonic();

        // 3. Decide whether the replay stopped at the end, at a torn tail or at damage.
        let verdict = judge(&mut walk, stop, anchor.newest)?;
        refuse_damage(&walk, &verdict)?;
        let is_marked = anchor.has_own_records;
        // The mark of a conversion may be only in the newer slot, which may be damaged.
        let has_own_records = is_marked || walk.tables.has_own_records();
        self.check_records(has_own_records)?;
        self.check_source(&walk.tables)?;
        let judged = self.clock.monotonic();

        // 4. Repair the files, so that a writer can continue where the replay stopped.
        segments.retain(|number| removed.contains(*number));
        let unneeded = Unneeded { leftovers: segments, spares };
        let mut report = report_of(&anchor, &walk, &verdict, &unneeded);
        let extents = extents_of(&walk);
        let anchor = AnchorFile::new(slots.file, anchor, slots.base);
        let options = self.writer_options(&settings);
        let mut writer = repair(&files, anchor, &unneeded, &walk, &verdict, options)?;
        if writer.active.is_none() {
            self.finish_creation(&mut writer)?;
        }
        if settings != recorded || has_own_records != is_marked {
            // Tools display the mode, and the next start keeps the segment size.
            writer.syncs.update_anchor(|anchor| {
                anchor.settings = settings;
                anchor.has_own_records = has_own_records;
            })?;
        }

        report.look = looked.saturating_sub(started);
        report.replay = replayed.saturating_sub(looked);
        report.judge = judged.saturating_sub(replayed);
        report.repair = self.clock.monotonic().saturating_sub(judged);
        Ok(Opened { writer, tables: walk.tables, segments: extents, settings, report, lock })
    }

    /// Opens the anchor file. A missing anchor is damage if there are segments. Otherwise there is
    /// no log, and the error is `NotFound`.
    fn open_anchor(&self, files: &Files) -> Result<NamedFile, Error> {
        if let Some(file) = AnchorSlots::open_file(files, OpenMode::ReadWrite)? {
            return Ok(file);
        }
        let reason = match self.paths()? {
            None => "no such directory",
            Some(_) if files.segments()?.is_empty() => "no FastLog anchor or segment files",
            Some(_) => return Err(missing_anchor_fault(files).into()),
        };
        Err(Error::NotFound { path: self.dir.to_owned(), reason })
    }

    /// Begins the first segment of a log whose creation was interrupted.
    fn finish_creation(&self, writer: &mut Writer) -> Result<(), Error> {
        // The anchor may not be durable yet. A power cut must not leave the first segment without
        // the anchor.
        writer.syncs.update_anchor(|_| {})?;
        writer.files.sync_dir()?;
        writer.rotate(self.clock.monotonic())
    }

    /// Opens the log, or creates it if there is none. If two processes race, one creates the log
    /// and the other finds it locked.
    pub(crate) fn open_or_create(self) -> Result<Opened, Error> {
        match self.create() {
            Err(Error::NotEmpty { .. }) => self.open(),
            Err(Error::Io(error)) if error.source.kind() == ErrorKind::AlreadyExists => self.open(),
            created => created,
        }
    }
}

/// Whether a log without a valid anchor slot is the result of an interrupted creation, which leaves
/// a blank slot and no segments. Anything else is damage.
fn is_interrupted_creation(slots: &AnchorSlots, segments: &[SegmentNo]) -> bool {
    segments.is_empty() && slots.slots.contains(&Err(SectorError::Blank))
}

/// The segments that purges have taken out of the log: those before the anchor's oldest segment,
/// and those in the gaps that the base at `base` lists.
fn purged_segments(
    files: &Files,
    anchor: &Anchor,
    base: Option<FramePlace>,
) -> Result<Removed, Error> {
    match base {
        Some(base) => Removed::read(files, anchor.uid, anchor.oldest, base),
        None => Ok(Removed::before(anchor.oldest)),
    }
}

/// Fails if the replay has stopped at damage, or has not found the complete state.
fn refuse_damage(walk: &Walk<'_>, verdict: &Verdict) -> Result<(), Error> {
    if !verdict.case.may_end_here() {
        return Err(verdict.fault(walk.files).into());
    }
    if !walk.tables.is_complete && !walk.walked.is_empty() {
        // Segments were purged. A purge first writes a base (a batch with the state of every
        // group), so a log without a base is damaged.
        let kind = FaultKind::Missing { what: "record", name: "base".to_owned() };
        return Err(Fault::new(Code::DAMAGE, kind).into());
    }
    Ok(())
}

/// What the recovery has found, without the times of its steps.
fn report_of(
    anchor: &Anchor,
    walk: &Walk<'_>,
    verdict: &Verdict,
    unneeded: &Unneeded,
) -> RecoveryReport {
    let ends_at_sync_point = verdict.case == Case::End && walk.head.last() == anchor.sync_point;
    RecoveryReport {
        clean: anchor.clean && ends_at_sync_point,
        torn: verdict.torn_tail(walk),
        frames: walk.frames,
        frame_bytes: walk.frame_bytes,
        leftovers_removed: unneeded.leftovers.len() as u64,
        spares_removed: unneeded.spares.len() as u64,
        ..RecoveryReport::default()
    }
}

/// The extent of the batches in each replayed segment.
fn extents_of(walk: &Walk<'_>) -> BTreeMap<SegmentNo, Extent> {
    let extents = walk.walked.iter().map(|(number, walked)| {
        let begin = walked.header.as_ref().map(ChainHead::before).unwrap_or_default();
        (*number, Extent { bytes: walked.end - FRAMES_OFFSET, begin, end: walked.head })
    });
    extents.collect()
}

/// A random uid, computed from the time and from the random keys that the standard library uses for
/// hash tables.
fn random_uid(clock: &dyn Clock) -> LogUid {
    let mut uid = [0; 16];
    for half in uid.chunks_mut(8) {
        let mut hasher = RandomState::new().build_hasher();
        hasher.write_u128(clock.wall().as_nanos());
        half.copy_from_slice(&hasher.finish().to_le_bytes());
    }
    LogUid(uid)
}
