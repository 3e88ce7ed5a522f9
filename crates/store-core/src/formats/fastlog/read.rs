//! Opens a FastLog directory and implements [`Store`] for it.
//!
//! Opening a store reads and checks everything once, and keeps an index of about 20 bytes per
//! entry, or much less if the entries were written in large batches. Requests for metadata are
//! answered from the index. Requests for entry contents read and check the files again.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::follow::{Follow, FollowVisit, PollOutcome};
use crate::api::{
    Batches, Checked, Entries, EntryBatch, FileBytes, Format, HeadPiece, HeadRuns, Heads, Level,
    Located, LocatedHead, LogSource, OpeningStep, OpeningWatch, Profile, Record, RecordChecksum,
    RecordRaftState, RecordScan, RecordStatus, Space, Store, StoreError, StoreFile, batches_of,
    describe_group, io_error, unwatched,
};
use crate::codec::ValueCodec;
use crate::formats::embedded::GroupLayout;
use crate::formats::fastlog::{PROFILE, store_error};
use crate::formats::redb::described::own_records::{as_read, note_about_unread_vote};
use crate::formats::redb::described::{RecordedLayout, kind_of_row, settle_vote};
use raftlog_fastlog::format::{EntryView, Settings};
use raftlog_fastlog::policy::{Flush, Promise, QUEUE_ENTRIES, Strategy};
use raftlog_fastlog::{
    Error, Followed, Follower, LogView, PlacedEntry, RecordView, SpanVisitor, Standing,
};
use raftlog_model::{
    Durability, Entry, Finding, GroupId, HardState, IndexRange, LogState, Place, SharedBytes,
};
use raftlog_vfs::{Fs, Vfs};

/// A FastLog directory, opened for reading. Unless it was opened with `live`, no writer can open it
/// at the same time.
pub struct FastLogStore {
    pub(super) view: LogView,
    dir: PathBuf,
    files: Vec<StoreFile>,
    /// The state of the only group, if the log has the application's own records.
    own_records: Option<LogState>,
}

impl FastLogStore {
    /// Reads and verifies the whole store.
    ///
    /// # Errors
    /// `Locked` if a writer has the store open, `NotFound` if the directory holds no FastLog,
    /// `Unsupported` if a newer version wrote it, or `Io`. Damage is not an error:
    /// [`Store::opening_findings`] returns it.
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
        FastLogStore::open_as(fs, dir, watch, |vfs, watch| {
            if live {
                LogView::open_live(vfs, dir, watch)
            } else {
                LogView::open_watched(vfs, dir, watch)
            }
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
    pub(super) fn open_as(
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
        let stored = view.has_own_records().then(|| view.state(&GroupId::Unnamed)).flatten();
        Ok(FastLogStore { view, dir: dir.to_owned(), files, own_records: stored.map(as_read) })
    }

    /// Describes the store's settings, as lines of text.
    pub(crate) fn evidence(&self) -> Vec<String> {
        let Some(anchor) = self.view.anchor() else { return Vec::new() };
        let Settings { level, strategy, flush, .. } = anchor.settings;
        let version = format!(
            "format version {}, created by {}, last opened at durability {level}, opens at \
             durability {} unless the application sets one, {}",
            self.view.format(),
            anchor.created_by,
            anchor.default_level.unwrap_or(Durability::High),
            if anchor.clean { "closed" } else { "not closed" }
        );
        if self.is_of_adapter() {
            // An adapter uses the strategy mem-first, but does its own waiting. Its guarantee is
            // therefore that of disk-first.
            let promise = Promise::of(level, Strategy::DiskFirst, flush, QUEUE_ENTRIES);
            return vec![version, format!("its adapter syncs every vote, and {promise}")];
        }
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

    /// Whether the adapter for a Raft library has opened this log.
    #[doc(hidden)]
    pub fn is_of_adapter(&self) -> bool {
        // Only an adapter records whether the records of a group are opaque.
        let is_opaque = |group| GroupLayout::of(&self.view.state(group)?)?.is_opaque();
        self.view.anchor().is_some_and(|anchor| anchor.settings.strategy == Strategy::MemFirst)
            && self.view.groups().iter().any(|group| is_opaque(group).is_some())
    }

    /// Returns a function that converts read errors and attributes their faults to `group`.
    ///
    /// # Errors
    /// `NotFound` if the group does not exist.
    fn error_converter(
        &self,
        group: &GroupId,
    ) -> Result<impl Fn(Error) -> StoreError + use<>, StoreError> {
        if !self.view.has_group(group) {
            return Err(self.no_such_group());
        }
        let dir = self.dir.clone();
        let group = group.clone();
        Ok(move |error| match store_error(&dir, error) {
            StoreError::Fault(fault) if fault.group.is_none() => fault.in_group(&group).into(),
            other => other,
        })
    }

    /// The codec that tells the kinds of a log with own records, whose application gives none.
    fn codec_of_rows(&self) -> Option<ValueCodec> {
        RecordedLayout::of(self.own_records.as_ref()?)?.entry_codec()
    }

    fn no_such_group(&self) -> StoreError {
        StoreError::NotFound {
            path: self.dir.clone(),
            reason: "no such group".to_owned(),
            seen: self.view.groups().iter().map(describe_group).collect(),
        }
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
        if let Some(state) = self.own_records.as_ref().filter(|_| *group == GroupId::Unnamed) {
            return Ok(state.clone());
        }
        let mut state = self.view.state(group).ok_or_else(|| self.no_such_group())?;
        settle_vote(&mut state, self, group, None);
        Ok(state)
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        let to_error = self.error_converter(group)?;
        let entries = self.view.entries(group, range);
        let entries = entries.map(move |entry| entry.map(located).map_err(&to_error));
        let Some(codec) = self.codec_of_rows() else { return Ok(Box::new(entries)) };
        Ok(Box::new(entries.map(move |located| {
            let mut located = located?;
            let Entry { index, kind, payload, .. } = &mut located.entry;
            *kind = kind_of_row(Some(codec), *index, &payload.clone().unwrap_or_default());
            Ok(located)
        })))
    }

    fn batches(&self, group: &GroupId, range: IndexRange) -> Result<Batches<'_>, StoreError> {
        if self.codec_of_rows().is_some() {
            return self.entries(group, range).map(batches_of);
        }
        let to_error = self.error_converter(group)?;
        let mut spans = self.view.spans(group, range);
        Ok(Box::new(move |batch| {
            while !batch.is_full() {
                match spans.read(batch) {
                    Ok(true) => {}
                    Ok(false) => return true,
                    Err(error) => batch.push(Err(to_error(error))),
                }
            }
            false
        }))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        if self.codec_of_rows().is_some() {
            return Ok(Box::new(self.entries(group, range)?.map(|it| it.map(Located::into_head))));
        }
        let to_error = self.error_converter(group)?;
        let located = |head| LocatedHead { head, faults: Vec::new() };
        let heads = self.view.heads(group, range);
        Ok(Box::new(heads.map(move |head| head.map(located).map_err(&to_error))))
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        if self.codec_of_rows().is_some() {
            return Ok(Box::new(self.heads(group, range)?.map(|head| head.map(HeadPiece::One))));
        }
        let to_error = self.error_converter(group)?;
        let runs = self.view.head_runs(group, range);
        Ok(Box::new(runs.map(move |run| run.map(HeadPiece::Run).map_err(&to_error))))
    }
}

impl SpanVisitor for EntryBatch {
    #[inline(always)]
    fn visit(&mut self, bytes: &SharedBytes, place: &Place, entry: EntryView) -> ControlFlow<()> {
        let frames = FileBytes { bytes, file: &place.file, offset_bytes: place.offset_bytes };
        self.push_ranges(frames, entry.span.clone(), entry.into_ranges());
        if self.is_full() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}

impl RecordScan for FastLogStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        let scanned = self.view.records(&mut |record| visit(record_of(record)));
        scanned.map_err(|error| store_error(&self.dir, error))
    }
}

impl Store for FastLogStore {
    fn durability(&self) -> Option<Durability> {
        self.view.anchor().map(|anchor| anchor.settings.level)
    }

    fn removed_groups(&self) -> u64 {
        self.view.removed_groups()
    }

    fn default_durability(&self) -> Option<Durability> {
        self.view.anchor()?.default_level
    }

    fn created_unix_ms(&self) -> Option<u64> {
        self.view.anchor().map(|anchor| anchor.created_unix_ms)
    }

    fn own_hard_state(&self, group: &GroupId) -> Option<HardState> {
        if self.own_records.is_some() {
            return None;
        }
        self.view.state(group).map(|state| state.hard)
    }

    fn format(&self) -> Format {
        Format::FastLog
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.view.faults().iter().cloned().map(Finding::from).collect()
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
        let mut named_counts = vec![("segments", counts.segments)];
        if counts.spares > 0 {
            named_counts.push(("spare segments", counts.spares));
        }
        named_counts.push(("frames", counts.frames));
        let mut findings = self.opening_findings();
        findings.extend(self.own_records.as_ref().and_then(note_about_unread_vote));
        Ok(Checked {
            state: None,
            findings,
            checked_bytes: counts.frame_bytes,
            torn_bytes: self.view.torn().map_or(0, |torn| torn.place.len_bytes),
            counts: named_counts,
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
