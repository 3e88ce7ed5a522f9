//! Reads and writes directories of FastLog, this project's own log engine.
//!
//! A FastLog directory holds segments (the entry files) and an anchor (the settings file).
//!
//! Opening a store reads and checks everything once, and keeps an index of about 20 bytes per
//! entry, or much less if the entries were written in large batches. Requests for metadata are
//! answered from the index. Requests for entry contents read and check the files again.

mod driver;
mod salvage;

use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::detect::{SEGMENTS_PROBED, has_bytes_at};
use crate::follow::{Follow, FollowVisit, PollOutcome};
use crate::redb::describe_group;
use crate::target::{PartialTarget, Sealed, Target};
use crate::{
    Checked, Entries, Format, HASHICORP_MEMBERSHIPS, HeadPiece, HeadRuns, Heads, Holds, Level,
    Located, LocatedHead, LogSink, LogSource, OpeningStep, OpeningWatch, Profile, Record,
    RecordChecksum, RecordRaftState, RecordScan, RecordStatus, Space, Store, StoreError, StoreFile,
    VoteForm, io_error, unwatched,
};
pub(crate) use driver::FastLogDriver;
pub use raftlog_fastlog::format::ANCHOR_FILE;
use raftlog_fastlog::format::{
    ANCHOR_MAGIC, ENTRY_CONTENT_MAX, PAGE_BYTES, SEGMENT_MAGIC, SEGMENT_SUFFIX, SegmentNo, Settings,
};
use raftlog_fastlog::policy::{Flush, Promise, QUEUE_ENTRIES};
use raftlog_fastlog::{
    BulkWriter, Error, Followed, Follower, LogView, Options, PlacedEntry, RecordView, Standing,
};
use raftlog_model::{
    Durability, Entry, EntryKind, Fault, GroupId, IndexRange, IoError, LogState, Place,
};
use raftlog_vfs::{Fs, Vfs};
pub use salvage::FastLogSalvage;

/// What a FastLog store can hold: everything except logs with index gaps.
pub static PROFILE: Profile = Profile {
    format: Format::FastLog,
    schema: "",
    holds: Holds {
        many_groups: true,
        holes: false,
        terms: true,
        appended_at: true,
        time_form_matters: false,
        extensions: true,
        notes: true,
        nil_payload: true,
        commit: true,
        vote: VoteForm::Both,
        stable_keys: true,
        snapshot_marker: true,
    },
    kinds: &EntryKind::ALL,
    index_min: 0,
    index_usual_min: 0,
    entry_bytes_max: ENTRY_CONTENT_MAX as u64,
    memberships: &HASHICORP_MEMBERSHIPS,
};

/// The evidence that `dir` is a FastLog store, as lines of text; `None` if it is not one.
///
/// # Errors
/// When `dir` cannot be listed, or one of its files cannot be read.
pub fn recognise(fs: &dyn Fs, dir: &Path) -> Result<Option<Vec<String>>, StoreError> {
    evidence_in(fs, dir, &fs.list(dir).map_err(io_error("list", dir))?)
}

/// Like [`recognise`], but uses the existing directory listing `names`.
fn evidence_in(
    fs: &dyn Fs,
    dir: &Path,
    names: &[PathBuf],
) -> Result<Option<Vec<String>>, StoreError> {
    let mut evidence = Vec::new();
    let anchor = dir.join(ANCHOR_FILE);
    for (slot, offset) in [(0, 0), (1, PAGE_BYTES)] {
        // Open the anchor only if it is in `names`. In a directory that can be listed but not
        // entered, even opening a missing file gives a permission error.
        if names.contains(&anchor) && has_bytes_at(fs, &anchor, offset, &ANCHOR_MAGIC)? {
            evidence
                .push(format!("magic number of a FastLog anchor in slot {slot} of {ANCHOR_FILE}"));
            break;
        }
    }
    let is_segment = |path: &&std::path::PathBuf| {
        path.file_name().is_some_and(|name| name.to_string_lossy().ends_with(SEGMENT_SUFFIX))
    };
    for path in names.iter().filter(is_segment).take(SEGMENTS_PROBED) {
        if has_bytes_at(fs, path, 0, &SEGMENT_MAGIC)? {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            evidence.push(format!("magic number of a FastLog segment in {name}"));
            break;
        }
    }
    Ok((!evidence.is_empty()).then_some(evidence))
}

/// Whether `dir` holds the archived segments of one log. Such a directory is named after the log's
/// uid, and has a lock file but no anchor.
pub(crate) fn is_archive(dir: &Path, names: &[PathBuf]) -> bool {
    let is_uid = |name: &str| name.len() == 32 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_archived_segment = |path: &PathBuf| {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        SegmentNo::from_file_name(name.strip_suffix(".lz4").unwrap_or(name)).is_some()
    };
    dir.file_name().and_then(|name| name.to_str()).is_some_and(is_uid)
        && names.contains(&dir.join("lock"))
        && names.iter().any(is_archived_segment)
        && !names.contains(&dir.join(ANCHOR_FILE))
}

/// Whether a file that begins with `head` belongs to a FastLog directory.
pub fn is_part(head: &[u8]) -> bool {
    head.starts_with(&ANCHOR_MAGIC) || head.starts_with(&SEGMENT_MAGIC)
}

/// A FastLog directory, opened for reading. Unless it was opened with `live`, no writer can open it
/// at the same time.
pub struct FastLogStore {
    view: LogView,
    dir: PathBuf,
    files: Vec<StoreFile>,
}

impl FastLogStore {
    /// Reads and verifies the whole store.
    ///
    /// # Errors
    /// `Locked` if a writer has the store open, `NotFound` if the directory holds no FastLog,
    /// `Unsupported` if a newer version wrote it, or `Io`. Damage is not an error:
    /// [`Store::opening_faults`] returns it.
    pub fn open(fs: &Arc<dyn Fs>, dir: &Path) -> Result<FastLogStore, StoreError> {
        let live = false;
        FastLogStore::open_watched(fs, dir, live, &mut unwatched)
    }

    /// Like [`FastLogStore::open`], but reports progress to `watch`. If `live` is set, a writer may
    /// keep writing.
    ///
    /// # Errors
    /// Same as [`FastLogStore::open`], plus `Stopped` if `watch` cancels. Never `Locked` if `live`
    /// is set.
    pub fn open_watched(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        live: bool,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<FastLogStore, StoreError> {
        FastLogStore::open_as(fs, dir, watch, |vfs, watch| match live {
            true => LogView::open_live(vfs, dir, watch),
            false => LogView::open_watched(vfs, dir, watch),
        })
    }

    /// Like [`FastLogStore::open_watched`], but also reads the log's archived segments.
    ///
    /// # Errors
    /// Same as [`FastLogStore::open_watched`].
    pub fn open_with_archive(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        live: bool,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<FastLogStore, StoreError> {
        FastLogStore::open_as(fs, dir, watch, |vfs, watch| {
            LogView::open_with_archive(vfs, dir, live, watch)
        })
    }

    /// Opens the log in `dir` with `open`, and records the sizes of its files.
    fn open_as(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        watch: &mut OpeningWatch<'_>,
        open: impl FnOnce(
            Arc<dyn Vfs>,
            &mut raftlog_fastlog::OpeningWatch<'_>,
        ) -> Result<LogView, Error>,
    ) -> Result<FastLogStore, StoreError> {
        let vfs: Arc<dyn Vfs> = Arc::<dyn Fs>::clone(fs);
        let watch = &mut |done_bytes, total_bytes| watch(OpeningStep { done_bytes, total_bytes });
        let view = open(vfs, watch).map_err(|error| store_error(dir, error))?;
        let mut files = Vec::new();
        for path in view.paths() {
            let size_bytes = fs.metadata(&path).map_err(io_error("access", &path))?.size_bytes;
            files.push(StoreFile { path, size_bytes });
        }
        Ok(FastLogStore { view, dir: dir.to_owned(), files })
    }

    /// Describes the store's settings, as lines of text.
    pub fn evidence(&self) -> Vec<String> {
        let Some(anchor) = self.view.anchor() else { return Vec::new() };
        let Settings { level, strategy, flush, .. } = anchor.settings;
        let version = format!(
            "format version 1, created by {}, opens at durability {level}, {}",
            anchor.created_by,
            if anchor.clean { "closed" } else { "not closed" }
        );
        let flushes = match flush {
            Flush::Immediate => "immediately".to_owned(),
            Flush::Batch { threshold_entries, interval } => {
                format!("{threshold_entries} entries or {} ms at a time", interval.as_millis())
            }
        };
        let promise = Promise::of(level, strategy, flush, QUEUE_ENTRIES);
        let strategy = strategy.as_str();
        vec![version, format!("{strategy}, flushes {flushes}: {promise}")]
    }

    /// Returns a function that converts read errors and attributes their faults to `group`.
    ///
    /// # Errors
    /// `NotFound` if the group does not exist.
    fn error_converter(
        &self,
        group: &GroupId,
    ) -> Result<impl Fn(Error) -> StoreError + use<>, StoreError> {
        self.known_state(group)?;
        let (dir, group) = (self.dir.clone(), group.clone());
        Ok(move |error| match store_error(&dir, error) {
            StoreError::Fault(fault) if fault.group.is_none() => fault.in_group(&group).into(),
            other => other,
        })
    }

    fn known_state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        self.view.state(group).ok_or_else(|| StoreError::NotFound {
            path: self.dir.clone(),
            reason: "no such group".to_owned(),
            seen: self.view.groups().iter().map(describe_group).collect(),
        })
    }
}

impl LogSource for FastLogStore {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(self.view.groups())
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        self.known_state(group)
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        let to_error = self.error_converter(group)?;
        let entries = self.view.entries(group, range);
        Ok(Box::new(entries.map(move |entry| entry.map(located).map_err(&to_error))))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        let to_error = self.error_converter(group)?;
        let located = |head| LocatedHead { head, faults: Vec::new() };
        let heads = self.view.heads(group, range);
        Ok(Box::new(heads.map(move |head| head.map(located).map_err(&to_error))))
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        let to_error = self.error_converter(group)?;
        let runs = self.view.head_runs(group, range);
        Ok(Box::new(runs.map(move |run| run.map(HeadPiece::Run).map_err(&to_error))))
    }
}

impl RecordScan for FastLogStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        let scanned = self.view.records(&mut |record| visit(record_of(record)));
        scanned.map_err(|error| store_error(&self.dir, error))
    }
}

impl Store for FastLogStore {
    fn format(&self) -> Format {
        Format::FastLog
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn opening_faults(&self) -> &[Fault] {
        self.view.faults()
    }

    /// Opening the store has already checked everything, so both levels report the faults found
    /// then.
    fn check(
        &self,
        _level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        let counts = self.view.counts();
        // The check is complete, so a request to stop has no effect.
        let _flow = progress(counts.frame_bytes);
        Ok(Checked {
            faults: self.view.faults().to_vec(),
            checked_bytes: counts.frame_bytes,
            torn_bytes: self.view.torn().map_or(0, |torn| torn.place.len_bytes),
            counts: [
                ("segments", counts.segments),
                ("spare segments", counts.spares),
                ("frames", counts.frames),
            ]
            .into_iter()
            .filter(|(what, count)| *count > 0 || *what != "spare segments")
            .collect(),
        })
    }

    fn follow(&self) -> Option<Box<dyn Follow>> {
        let follower = self.view.follower()?;
        Some(Box::new(FastLogFollow { follower, dir: self.dir.clone() }))
    }

    fn history(&self, group: &GroupId) -> Option<IndexRange> {
        self.view.history(group)
    }

    fn space(&self) -> Result<Space, StoreError> {
        let mut live_bytes = 0;
        for group in self.view.groups() {
            let runs = self.view.head_runs(&group, IndexRange::ALL).filter_map(Result::ok);
            live_bytes += runs.map(|run| run.encoded_bytes).sum::<u64>();
        }
        let file_bytes = self.view.counts().file_bytes;
        Ok(Space { file_bytes, live_bytes, free_bytes: None })
    }
}

/// A cursor in a FastLog that is still being written.
struct FastLogFollow {
    follower: Follower,
    dir: PathBuf,
}

impl Follow for FastLogFollow {
    fn look(&mut self, visit: &mut FollowVisit<'_>) -> Result<PollOutcome, StoreError> {
        let looked = self.follower.look(&mut |group, placed| visit(group, Ok(located(placed))));
        Ok(match looked.map_err(|error| store_error(&self.dir, error))? {
            Followed::Nothing => PollOutcome::Nothing,
            Followed::New => PollOutcome::New,
            Followed::Lost => PollOutcome::Lost,
            Followed::Ended => PollOutcome::Ended,
        })
    }

    fn unread(&self) -> Option<Place> {
        self.follower.begun().cloned()
    }
}

fn record_of(record: RecordView) -> Record {
    let status = match record.standing {
        Standing::Live => RecordStatus::Live,
        Standing::Superseded => RecordStatus::Superseded,
        Standing::Dead => RecordStatus::Dead,
        Standing::Torn => RecordStatus::Torn,
        Standing::Damaged => RecordStatus::Damaged,
    };
    let checksum = if record.verifies { RecordChecksum::Ok } else { RecordChecksum::Bad };
    Record {
        place: record.place,
        kind: record.kind.to_owned(),
        group: record.group,
        range: record.range,
        entries: record.entries,
        checksum,
        status,
        says: RecordRaftState::default(),
    }
}

fn located(placed: PlacedEntry) -> Located {
    Located { entry: placed.entry, place: Some(placed.place), faults: Vec::new() }
}

/// Converts a FastLog engine error.
fn store_error(dir: &Path, error: Error) -> StoreError {
    match error {
        Error::Io(error) | Error::Poisoned { cause: error, .. } => {
            StoreError::Io(copy_error(&error))
        }
        Error::Fault(fault) => StoreError::Fault(fault),
        Error::Locked { path, holder } => StoreError::Locked { path, holder },
        Error::NotFound { path, reason } => {
            StoreError::NotFound { path, reason: reason.to_owned(), seen: Vec::new() }
        }
        Error::Unsupported { path, what } => StoreError::Unsupported {
            path,
            what,
            way_out: "use the version of raftlog that wrote it, or a newer one".to_owned(),
        },
        Error::Stopped => StoreError::Stopped,
        other @ (Error::NotEmpty { .. }
        | Error::Refused(_)
        | Error::Gone { .. }
        | Error::Closed) => StoreError::Refused {
            path: dir.to_owned(),
            what: other.to_string(),
            way_out:
                "a FastLog store holds only logs without holes, within the limits of its format"
                    .to_owned(),
        },
    }
}

/// Copies an error. `io::Error` does not implement `Clone`.
fn copy_error(error: &IoError) -> IoError {
    let source = match error.source.raw_os_error() {
        Some(number) => io::Error::from_raw_os_error(number),
        None => io::Error::new(error.source.kind(), error.source.to_string()),
    };
    IoError {
        action: error.action,
        path: error.path.clone(),
        offset_bytes: error.offset_bytes,
        source,
    }
}

/// A FastLog directory that is being written under its temporary name.
pub struct FastLogSink {
    writer: BulkWriter,
    /// The group that was begun most recently.
    group: Option<GroupId>,
    partial: PartialTarget,
}

impl FastLogSink {
    /// Creates a store that will open at the given `durability` level; `None` means level 1. The
    /// sink's own writes are synced at every level.
    ///
    /// # Errors
    /// When the directory or its files cannot be created.
    pub fn create(
        target: Target,
        durability: Option<Durability>,
    ) -> Result<FastLogSink, StoreError> {
        let partial = PartialTarget::directory(target)?;
        let (fs, path) = (partial.target().fs(), partial.path());
        // The modification time of the new directory serves as the current time, so the sink needs
        // no clock.
        let created = fs.metadata(path).map_err(io_error("access", path))?;
        let ms = u64::try_from(created.modified_unix_ns / 1_000_000).unwrap_or_default();
        let options = Options { level: durability, ..Options::default() };
        let vfs: Arc<dyn Vfs> = Arc::<dyn Fs>::clone(fs);
        let writer = BulkWriter::create(vfs, path, &options, Duration::from_millis(ms));
        let writer = writer.map_err(|error| store_error(partial.target().path(), error))?;
        Ok(FastLogSink { writer, group: None, partial })
    }

    fn error(&self, error: Error) -> StoreError {
        store_error(self.partial.target().path(), error)
    }

    fn refused(&self, what: &str) -> StoreError {
        StoreError::Refused {
            path: self.partial.target().path().to_owned(),
            what: what.to_owned(),
            way_out: "give groups in ascending order, each before its entries".to_owned(),
        }
    }
}

impl LogSink for FastLogSink {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn begin_group(&mut self, group: &GroupId, state: &LogState) -> Result<(), StoreError> {
        if self.group.as_ref().is_some_and(|previous| previous >= group) {
            return Err(self.refused("groups do not ascend"));
        }
        self.group = Some(group.clone());
        self.writer.begin_group(group, state).map_err(|error| self.error(error))
    }

    fn append(&mut self, batch: &[Entry]) -> Result<(), StoreError> {
        if self.group.is_none() {
            return Err(self.refused("entries before any group"));
        }
        self.writer.append(batch).map_err(|error| self.error(error))
    }

    fn seal(self: Box<Self>) -> Result<Sealed, StoreError> {
        let FastLogSink { writer, partial, .. } = *self;
        let sealed = writer.seal();
        let report = sealed.map_err(|error| store_error(partial.target().path(), error))?;
        partial.seal(report.files, report.bytes)
    }
}

#[cfg(test)]
mod tests;
