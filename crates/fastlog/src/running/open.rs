//! Creates a log in a directory, or opens an existing log for writing and repairs it after a crash.
//!
//! A log consists of segment files and an anchor file. The anchor lists the segments in use, and
//! records a sync point (the last frame known to be durable).

mod repair;

use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::counters::SyncMeter;
use crate::error::Error;
use crate::files::anchor::{AnchorFile, AnchorSlots, missing_anchor_fault};
use crate::files::directory::Files;
use crate::files::named_file::NamedFile;
use crate::files::removed::Removed;
use crate::files::syncs::Syncs;
use crate::format::{
    Anchor, ChainHead, FRAMES_OFFSET, LogUid, Masked, SectorError, SegmentNo, Sequence, Settings,
};
use crate::options::Options;
use crate::policy::Durability;
use crate::replay::recovery::{Case, judge};
use crate::replay::walk::Walk;
use crate::reports::RecoveryReport;
use crate::running::state::Extent;
use crate::tables::groups::Tables;
use crate::write::disk::segment_bytes_on;
use crate::write::options::{RotationSync, WriterOptions};
use crate::write::reserve::Reserve;
use crate::write::writer::Writer;
use raftlog_model::{Code, Fault, FaultKind, IoError};
use raftlog_vfs::{Clock, Held, LockMode, OpenMode, Vfs, has_file_system_name, parent_of};

/// Maximum number of bytes that are zero-filled in advance at levels that do not sync each flush.
const UNSYNCED_FILL_STEP_MAX: u64 = 64 << 10;

pub(crate) struct Opened {
    pub(crate) writer: Writer,
    pub(crate) tables: Tables,
    pub(crate) segments: BTreeMap<SegmentNo, Extent>,
    pub(crate) settings: Settings,
    pub(crate) report: RecoveryReport,
    pub(crate) lock: Box<dyn Held>,
}

pub(crate) struct Opener<'a> {
    pub(crate) vfs: Arc<dyn Vfs>,
    pub(crate) clock: &'a dyn Clock,
    pub(crate) dir: &'a Path,
    pub(crate) options: &'a Options,
    /// Whether the log is for a [`BulkWriter`](crate::BulkWriter), which syncs only at the end.
    pub(crate) bulk: bool,
    pub(crate) meter: Option<Arc<SyncMeter>>,
    pub(crate) size_limit: Option<u64>,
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
            rotation_sync: match settings.level {
                _ if self.bulk => RotationSync::AtTheEnd,
                Durability::High => RotationSync::Always,
                Durability::Mid => RotationSync::Later,
                Durability::Low => RotationSync::OnRequest,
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
        files.open_dir = match self.vfs.open_dir(self.dir) {
            Ok(dir) => dir,
            // Opening the anchor reports these.
            Err(e) if matches!(e.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => None,
            Err(error) => return Err(IoError::new("open", self.dir, error)),
        };
        if let Some(bytes) = self.size_limit {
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

    pub(crate) fn create(&self) -> Result<Opened, Error> {
        match self.paths()? {
            Some(paths) if paths.is_empty() => {}
            Some(_) => return Err(Error::NotEmpty { path: self.dir.to_owned() }),
            None => {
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

    fn open_once(&self) -> Result<Opened, Error> {
        let started = self.clock.monotonic();
        let files = self.files()?;
        let Some(file) = AnchorSlots::open_file(&files, OpenMode::ReadWrite)? else {
            let reason = match self.paths()? {
                None => "no such directory",
                Some(_) if files.segments()?.is_empty() => "no FastLog anchor or segment files",
                Some(_) => return Err(missing_anchor_fault(&files).into()),
            };
            return Err(Error::NotFound { path: self.dir.to_owned(), reason });
        };
        let lock = files.lock(LockMode::Exclusive)?;
        let slots = AnchorSlots::read(file)?;
        let mut segments = files.segments()?;
        let Some(anchor) = slots.newest().cloned() else {
            // An interrupted creation leaves a blank anchor and no segments. Anything else is
            // damage.
            if !segments.is_empty() || !slots.slots.contains(&Err(SectorError::Blank)) {
                return Err(slots.invalid_anchor_fault().into());
            }
            return self.write_first_files(files, slots.file, lock);
        };
        let spares = files.take_spares(&mut segments, anchor.newest)?;
        let recorded = anchor.settings;
        let settings = self.options.settings(Some(recorded));
        let looked = self.clock.monotonic();
        let removed = match slots.base {
            Some(base) => Removed::read(&files, anchor.uid, anchor.oldest, base)?,
            None => Removed::before(anchor.oldest),
        };
        let mut walk = Walk::new(&files, anchor.uid, &removed, &segments, Some(&slots));
        let stop = walk.with_threads(Walk::run)?;
        let replayed = self.clock.monotonic();
        let verdict = judge(&mut walk, stop, anchor.newest)?;
        if !verdict.case.may_end_here() {
            return Err(verdict.fault(&files).into());
        }
        if !walk.tables.is_complete && !walk.walked.is_empty() {
            // Segments were purged. A purge first writes a base (a batch with the state
            // of every group), so a log without one is damaged.
            let kind = FaultKind::Missing { what: "record", name: "base".to_owned() };
            return Err(Fault::new(Code::DAMAGE, kind).into());
        }
        let judged = self.clock.monotonic();
        let mut report = RecoveryReport {
            clean: anchor.clean
                && verdict.case == Case::End
                && walk.head.last() == anchor.sync_point,
            torn: verdict.torn_tail(&walk),
            frames: walk.frames,
            frame_bytes: walk.frame_bytes,
            look: looked.saturating_sub(started),
            replay: replayed.saturating_sub(looked),
            judge: judged.saturating_sub(replayed),
            ..RecoveryReport::default()
        };
        segments.retain(|number| removed.contains(*number));
        report.leftovers_removed = segments.len() as u64;
        report.spares_removed = spares.len() as u64;
        let anchor = AnchorFile::new(slots.file, anchor, slots.base);
        let options = self.writer_options(&settings);
        let sizes = walk.walked.iter().map(|(number, it)| {
            let begin = it.header.as_ref().map(ChainHead::before).unwrap_or_default();
            (*number, Extent { bytes: it.end - FRAMES_OFFSET, begin, end: it.head })
        });
        let sizes = sizes.collect();
        let (mut writer, tables) =
            repair::repair(&files, anchor, &segments, &spares, walk, &verdict, options)?;
        if writer.active.is_none() {
            // The log's creation was interrupted, so the anchor may not be durable yet. A power cut
            // must not leave the first segment without the anchor.
            writer.syncs.update_anchor(|_| {})?;
            writer.files.sync_dir()?;
            writer.rotate(self.clock.monotonic())?;
        }
        if settings != recorded {
            // Record the settings for the next open, and for tools to display.
            writer.syncs.update_anchor(|anchor| anchor.settings = settings)?;
        }
        report.repair = self.clock.monotonic().saturating_sub(judged);
        Ok(Opened { writer, tables, segments: sizes, settings, report, lock })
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
