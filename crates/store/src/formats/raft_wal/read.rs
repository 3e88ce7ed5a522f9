//! Opens a hashicorp/raft-wal directory and implements [`Store`] for it.
//!
//! `wal-meta.db` in this directory lists the segments, which are the files with the entries. All
//! segments but the last one are sealed, so they no longer change. The last one is called the tail.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use crate::api::Checked;
use crate::api::follow::Follow;
use crate::api::not_understood::checked_entry_error;
use crate::api::{
    Entries, Format, HeadPiece, HeadRuns, Heads, Level, Located, LogSource, Profile, Record,
    RecordScan, SUPERSEDED_RECORDS, Space, Store, StoreError, StoreFile, reject_named_group,
};
use crate::codec::hard_state;
use crate::containers::bolt::survey as survey_pages;
use crate::formats::raft_wal::entries::entries;
use crate::formats::raft_wal::follow::{LIST_READS_MAX, RaftWalFollower, read_transaction};
use crate::formats::raft_wal::format::CODEC;
use crate::formats::raft_wal::list_checks::{list_faults, stray_files};
use crate::formats::raft_wal::meta::{MetaDb, SegmentInfo, read_meta};
use crate::formats::raft_wal::segment::Segment;
use crate::formats::raft_wal::survey::{Survey, survey};
use crate::formats::raft_wal::unlisted::{
    list_by_names, list_with_newer, lost_list_fault, newer_segments,
};
use crate::formats::raft_wal::{META_FILE, PROFILE, scan};
use crate::io::files::{OpenFiles, metadata};
use raftlog_model::Finding;
use raftlog_model::{
    Code, FaultKind, GroupId, IndexRange, KnownFindings, LogIndex, LogState, Place,
};
use raftlog_vfs::{FileKind, Fs, Held, Metadata};

/// A raft-wal directory, opened read-only. Unless it was opened with
/// [`RaftWalStore::open_live`], no other process writes to it at the same time.
pub(crate) struct RaftWalStore {
    fs: Arc<dyn Fs>,
    pub(super) meta: MetaDb,
    pub(super) segments: Vec<Segment>,
    /// Faults found in the segment list and in the tail.
    faults: Vec<Finding>,
    files: Vec<StoreFile>,
    /// Device and inode of `wal-meta.db`; `None` if the file was replaced while it was read.
    pub(super) identity: Option<(u64, u64)>,
    /// Keeps the server from writing while the log is read.
    _lock: Option<Box<dyn Held>>,
}

impl RaftWalStore {
    /// Opens the directory `dir`. The caller must have locked `wal-meta.db`, if the file system
    /// supports it.
    ///
    /// # Errors
    /// - `Fault` (R119) if the segment list is damaged, or is missing or empty although there are
    ///   entries. If the list is missing and there are no entries, the code is R116.
    /// - `Unsupported` for entries in an application's own codec.
    /// - `Io` if a file cannot be read.
    ///
    /// Damaged segments are not an error: [`Store::opening_findings`] and [`Store::check`] report
    /// them.
    pub(crate) fn open(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        lock: Option<Box<dyn Held>>,
    ) -> Result<RaftWalStore, StoreError> {
        let (meta, identity) = read_meta_with_identity(fs.as_ref(), dir)?;
        match lost_list_fault(fs.as_ref(), dir, &meta)? {
            Some(finding) => Err(finding.into()),
            None => RaftWalStore::open_listed(fs, dir, lock, (meta, identity)),
        }
    }

    /// Opens a damaged directory. If the segment list is unreadable, or is empty although there are
    /// entries, it is rebuilt from the file names and [`MetaDb::list_fault`] is set. `snapshot` is
    /// the newest snapshot's last index: 0 if there is no snapshot, `None` if the snapshot
    /// directory is unknown.
    pub(super) fn open_damaged(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        snapshot: Option<LogIndex>,
    ) -> Result<RaftWalStore, StoreError> {
        let unreadable = |fault| (MetaDb::unreadable(&dir.join(META_FILE), fault), None);
        let (mut meta, identity) = match read_meta_with_identity(fs.as_ref(), dir) {
            Err(StoreError::Fault(fault)) => unreadable(*fault),
            // `wal-meta.db` lacks raft-wal's buckets.
            Err(StoreError::NotFound { reason, .. }) => {
                unreadable(Finding::note(Code::DAMAGED_DATABASE, reason))
            }
            found => found?,
        };
        meta.list_fault = lost_list_fault(fs.as_ref(), dir, &meta)?.map(Finding::without_remedy);
        if meta.list_fault.is_some() {
            meta.segment_list = list_by_names(fs.as_ref(), dir)?;
        } else {
            meta.correct_list(fs.as_ref(), dir, snapshot)?;
            let newer = newer_segments(fs, dir, &meta)?;
            meta.segment_list = list_with_newer(fs.as_ref(), dir, &meta.segment_list, &newer.names);
            meta.list_fault = newer.fault.map(Finding::without_remedy);
        }
        RaftWalStore::open_listed(fs, dir, None, (meta, identity))
    }

    /// Opens the segments that `meta` lists. `identity` is the device and inode of `wal-meta.db`.
    fn open_listed(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        lock: Option<Box<dyn Held>>,
        (meta, identity): (MetaDb, Option<(u64, u64)>),
    ) -> Result<RaftWalStore, StoreError> {
        let mut faults = meta.faults.clone();
        let mut infos = meta.segment_list.segments.clone().unwrap_or_default();
        if let Some(info) = infos.iter().find(|info| info.codec != CODEC) {
            return Err(StoreError::Unsupported {
                path: dir.to_owned(),
                what: format!("the entries of segment {} use codec {}", info.id, info.codec),
                next_step: "raftlog supports only codec 1; read the log with the application that \
                    wrote it"
                    .to_owned(),
            });
        }
        match &meta.list_fault {
            Some(fault) => faults.push(fault.clone()),
            None => faults.extend(list_faults(&meta.segment_list, meta.list_at.as_ref())),
        }
        infos.sort_by_key(|info| info.base_index);
        let list = dir.join(META_FILE);
        let mut files = Vec::new();
        if let Some(found) = metadata(fs.as_ref(), &list)? {
            files.push(StoreFile { path: list, size_bytes: found.size_bytes });
        }
        let mut segments: Vec<Segment> = Vec::with_capacity(infos.len());
        let open = OpenFiles::new(fs);
        for (at, info) in infos.iter().enumerate() {
            let neighbours = (segments.last(), infos.get(at + 1));
            let mut segment = open_segment(fs.as_ref(), &open, dir, info, neighbours)?;
            segment.may_never_have_been_created = infos.len() == 1 && meta.stable.is_empty();
            files.extend(segment.file.as_ref().map(|file| StoreFile {
                path: file.path.to_path_buf(),
                size_bytes: file.size_bytes,
            }));
            segments.push(segment);
        }
        let newer = newer_segments(fs, dir, &meta)?;
        faults.extend(newer.fault);
        faults.extend(stray_files(fs.as_ref(), dir, &segments, &newer.names)?);
        faults.extend(tail_faults(&segments, &meta)?);
        let faults = faults.into_iter().map(|fault| fault.in_group(&GroupId::Unnamed)).collect();
        let (fs, _lock) = (Arc::clone(fs), lock);
        Ok(RaftWalStore { fs, meta, segments, faults, files, identity, _lock })
    }

    /// Like [`RaftWalStore::open`], for a log that another process is still writing. Retries if the
    /// segment list changes in the meantime.
    ///
    /// # Errors
    /// The same as [`RaftWalStore::open`].
    pub(crate) fn open_live(fs: &Arc<dyn Fs>, dir: &Path) -> Result<RaftWalStore, StoreError> {
        let path = dir.join(META_FILE);
        if is_missing(fs.as_ref(), &path) {
            return RaftWalStore::open(fs, dir, None);
        }
        let mut reads = 0;
        loop {
            let before = read_transaction(fs.as_ref(), &path)?;
            let mut opened = RaftWalStore::open(fs, dir, None);
            if let Ok(store) = &mut opened
                && let Some(tail) = store.tail().map(|tail| Arc::clone(&tail.path))
            {
                // The other process may be about to create the tail, so a missing or empty tail
                // (R116) is not a fault.
                let is_in_tail = |place: &Place| place.file == tail;
                store.faults.retain(|fault| {
                    fault.code != Code::MISSING_FILES
                        || !fault.place.as_ref().is_some_and(is_in_tail)
                });
            }
            reads += 1;
            // If raft-wal writes during a read, the read may miss a batch and see the next one. The
            // resulting gap looks like damage, so the log is read again if its tail has a gap.
            let survey = opened.as_ref().ok().and_then(|store| store.tail()?.survey.get());
            let is_complete = survey.is_none_or(|survey| survey.gaps.is_empty());
            let is_list_same = read_transaction(fs.as_ref(), &path)? == before;
            if reads == LIST_READS_MAX || is_list_same && is_complete {
                return opened;
            }
        }
    }

    /// The segment that is still being written.
    pub(super) fn tail(&self) -> Option<&Segment> {
        self.segments.iter().find(|segment| segment.is_tail())
    }

    /// Describes the segments in one line.
    pub(crate) fn evidence(&self) -> Vec<String> {
        let sealed = self.segments.iter().filter(|segment| !segment.is_tail()).count();
        let tail = match self.tail() {
            Some(tail) => format!("new entries go to {}", tail.name.file_name()),
            None => "no segment for new entries".to_owned(),
        };
        vec![format!("{sealed} sealed segments, {tail}")]
    }

    fn bounds(&self) -> Option<IndexRange> {
        let mut live = self.segments.iter().filter_map(Segment::live);
        let first = live.next()?;
        let last = live.next_back().unwrap_or(first);
        IndexRange::new(first.first(), last.last())
    }

    /// The results of reading each segment completely; `None` if `progress` breaks.
    fn surveys(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Option<Vec<&Survey>>, StoreError> {
        let mut before = 0u64;
        let surveys = self.segments.iter().map(|segment| {
            let read = survey_once(segment, &mut |bytes| progress(before.saturating_add(bytes)))?;
            before = before.saturating_add(segment.file.as_ref().map_or(0, |file| file.size_bytes));
            Ok(read.filter(|_| progress(before).is_continue()))
        });
        surveys.collect()
    }
}

fn is_missing(fs: &dyn Fs, path: &Path) -> bool {
    fs.symlink_metadata(path).is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound)
}

/// Reads `wal-meta.db`. Also returns its device and inode, unless the file was replaced while it
/// was read.
fn read_meta_with_identity(
    fs: &dyn Fs,
    dir: &Path,
) -> Result<(MetaDb, Option<(u64, u64)>), StoreError> {
    let path = dir.join(META_FILE);
    if is_missing(fs, &path) {
        let name = path.display().to_string();
        let kind = FaultKind::Missing { what: "list of segments", name };
        return Ok((MetaDb::unreadable(&path, Finding::new(Code::MISSING_FILES, kind)), None));
    }
    let identity = || fs.metadata(&path).ok().map(|found| found.identity);
    let before = identity();
    let meta = read_meta(fs, &path)?;
    Ok((meta, before.filter(|_| before == identity())))
}

/// Reads a segment completely, or returns the result of an earlier call. `None` if `progress`
/// breaks.
pub(super) fn survey_once<'s>(
    segment: &'s Segment,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<Option<&'s Survey>, StoreError> {
    if let Some(survey) = segment.survey.get() {
        return Ok(Some(survey));
    }
    Ok(survey(segment, progress)?.map(|survey| segment.survey.get_or_init(|| survey)))
}

/// Opens the segment that `info` describes. `previous` and `next` are its neighbours. Where it
/// overlaps the previous segment, the previous segment wins.
pub(super) fn open_segment(
    fs: &dyn Fs,
    open: &Arc<OpenFiles>,
    dir: &Path,
    info: &SegmentInfo,
    (previous, next): (Option<&Segment>, Option<&SegmentInfo>),
) -> Result<Segment, StoreError> {
    let path: Arc<Path> = Arc::from(dir.join(info.name().file_name()));
    // raft-wal preallocates segment files, so an empty one was truncated. Treat it as missing.
    let is_written = |found: &Metadata| found.kind == FileKind::File && found.size_bytes > 0;
    let found = metadata(fs, &path)?.filter(is_written);
    let file = found.as_ref().map(|found| open.source(Arc::clone(&path), found.size_bytes));
    let mut segment = Segment::new(info, path, file);
    let after_previous =
        previous.and_then(|previous| previous.max).map_or(0, |max| max.saturating_add(1));
    segment.min = segment.min.max(after_previous);
    // If another segment follows, this one is complete, even if the list does not say so.
    let last_before_next = next.map(|next| next.base_index.saturating_sub(1));
    segment.max = segment.max.or(last_before_next);
    let recorded = if info.is_sealed() { &info.seal_time } else { &info.create_time };
    let recorded_ns = recorded.parse().map(jiff::Timestamp::as_nanosecond).ok();
    segment.modified_minus_recorded_ns = found
        .zip(recorded_ns)
        .map(|(found, recorded_ns)| found.modified_unix_ns.saturating_sub(recorded_ns));
    Ok(segment)
}

/// Reads the tail and returns its faults.
fn tail_faults(segments: &[Segment], meta: &MetaDb) -> Result<Vec<Finding>, StoreError> {
    let Some((tail, before)) = segments.split_last().filter(|(last, _)| last.is_tail()) else {
        return Ok(Vec::new());
    };
    let Some(survey) = survey_once(tail, &mut |_| ControlFlow::Continue(()))? else {
        return Ok(Vec::new());
    };
    let vote_term = hard_state(&meta.stable).vote.and_then(|vote| vote.term);
    let lost = tail.lost_entries_fault(survey, before.last(), vote_term)?;
    Ok(survey.faults.iter().cloned().chain(lost).collect())
}

impl LogSource for RaftWalStore {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(vec![GroupId::Unnamed])
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        reject_named_group(&self.meta.path, group)?;
        Ok(LogState {
            hard: hard_state(&self.meta.stable),
            stable: self.meta.stable.clone(),
            bounds: self.bounds(),
            schema: Some(PROFILE.schema.to_owned()),
            ..LogState::default()
        })
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        reject_named_group(&self.meta.path, group)?;
        Ok(Box::new(entries(&self.segments, range).map(|one| one.map_err(checked_entry_error))))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        Ok(Box::new(self.entries(group, range)?.map(|located| located.map(Located::into_head))))
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        reject_named_group(&self.meta.path, group)?;
        let wants_all =
            self.bounds().is_none_or(|bounds| bounds.intersection(range) == Some(bounds));
        if wants_all && let Some(surveys) = self.surveys(&mut |_| ControlFlow::Continue(()))? {
            let pieces = surveys.iter().map(|survey| survey.pieces.as_deref());
            if let Some(pieces) = pieces.collect::<Option<Vec<_>>>() {
                return Ok(Box::new(pieces.into_iter().flatten().map(|piece| match piece {
                    Ok(heads) => Ok(heads.clone()),
                    Err(fault) => Err(checked_entry_error(StoreError::Fault(fault.clone()))),
                })));
            }
        }
        Ok(Box::new(self.heads(group, range)?.map(|head| head.map(HeadPiece::One))))
    }
}

impl RecordScan for RaftWalStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        scan::scan(self, visit)
    }
}

impl Store for RaftWalStore {
    fn format(&self) -> Format {
        Format::RaftWal
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.faults.clone()
    }

    /// Both levels read every segment completely, because no shorter check finds all damage.
    fn check(
        &self,
        _level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        let mut checked = Checked { findings: self.faults.clone(), ..Checked::default() };
        let Some(surveys) = self.surveys(progress)? else {
            return Ok(checked);
        };
        let pages =
            match &self.meta.pages {
                Some((pages, metas)) => {
                    survey_pages(pages, &metas.used, &mut |_, _| {}, &mut |_| {
                        ControlFlow::Continue(())
                    })?
                }
                None => None,
            };
        let known = KnownFindings::of(&self.faults);
        let segment_faults = surveys.iter().flat_map(|survey| &survey.faults).cloned();
        let page_faults = pages.iter().flat_map(|pages| &pages.faults).cloned();
        let new = segment_faults.chain(page_faults).filter(|fault| !known.has(fault));
        checked.findings.extend(new.map(|fault| fault.in_group(&GroupId::Unnamed)));
        let sum = |of: fn(&Survey) -> u64| {
            surveys.iter().map(|survey| of(survey)).fold(0, u64::saturating_add)
        };
        let entries = sum(|survey| survey.entries);
        let pages_bytes = pages.map_or(0, |pages| pages.used_bytes);
        checked.checked_bytes = sum(|survey| survey.end).saturating_add(pages_bytes);
        checked.torn_bytes = sum(|survey| survey.torn.end.saturating_sub(survey.torn.start));
        checked.counts = vec![
            ("segments", self.segments.len() as u64),
            ("commits", sum(|survey| survey.batches)),
            ("stored entries", entries),
            (SUPERSEDED_RECORDS, entries.saturating_sub(sum(|survey| survey.live_entries))),
        ];
        Ok(checked)
    }

    fn space(&self) -> Result<Space, StoreError> {
        let surveys = self.surveys(&mut |_| ControlFlow::Continue(()))?.unwrap_or_default();
        let live_bytes = surveys.iter().map(|survey| survey.live_bytes).sum();
        let file_bytes = self.files.iter().map(|file| file.size_bytes).sum();
        Ok(Space { file_bytes, live_bytes, free_bytes: None })
    }

    fn segment_bytes(&self) -> Option<u64> {
        self.segments.last().map(|newest| newest.recorded_bytes)
    }

    fn follow(&self) -> Option<Box<dyn Follow>> {
        let follower = RaftWalFollower::new(self, &self.fs)?;
        Some(Box::new(follower))
    }
}
