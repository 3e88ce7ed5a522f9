//! Reads new records of an etcd log while etcd is writing it.
//!
//! Checksums are chained: each one also covers all earlier records. A matching checksum therefore
//! proves that a new record continues the log, or that a new segment continues the previous one.
//! The file may end in an incomplete record, which is read once etcd has written the rest. An entry
//! replaces all older ones with the same or a higher index.
//!
//! The current segment stays open, even if etcd removes it. While it is open, no new file can reuse
//! its identity (device and inode). The log was replaced if the segment's path now refers to
//! another file, or if the segment was removed and no later one exists.
//!
//! A look is one poll: a call of [`Follow::look`]. Bytes that are not a valid record may be a write
//! in progress, so they count as damage only if many looks stop at the same offset.

use std::io::ErrorKind;
use std::ops::ControlFlow::{self, Break, Continue};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::follow::{Follow, FollowVisit, POLLS_BEFORE_DAMAGE, PollOutcome};
use crate::api::{StoreError, indexes, io_error};
use crate::formats::etcd_wal::format::{
    CHECKSUM, ENTRY, EntryParts, METADATA, SNAPSHOT, STATE, SegmentName, SnapshotRecord,
};
use crate::formats::etcd_wal::frames::{Frame, Frames, Stop};
use crate::formats::etcd_wal::log::missing_entries_fault;
use crate::formats::etcd_wal::replay::{fault_if_not_entry, is_damage};
use crate::formats::etcd_wal::segments::{Segment, segment_paths};
use crate::formats::etcd_wal::tail;
use crate::io::files::metadata;
use crate::io::window::Source;
use raftlog_model::bytes::crc32c_resumed;
use raftlog_model::{Code, FaultKind, Finding, GroupId, IndexRange, LogIndex, Place, Severity};
use raftlog_vfs::{Fs, OpenMode, VfsFile};

/// An open file with its identity, which distinguishes it from a later file with the same path.
type IdentifiedFile = (Arc<dyn VfsFile>, (u64, u64));

/// The size of the guard, which is a copy of the bytes that precede the next record. Each look
/// compares the guard with the file, to detect that the file was overwritten with another log.
const GUARD_BYTES: u64 = 32;

/// Where a follower resumes reading.
pub struct Position {
    /// The name of the current segment.
    pub name: SegmentName,
    /// Offset of the next record in this segment.
    pub at: u64,
    /// The checksum of the previous record; `None` if it is not known.
    pub checksum: Option<u32>,
    /// Index of the previous entry, or the last index of the snapshot; `None` if neither is known.
    pub last: Option<u64>,
    /// Entries up to this index are ignored, because the snapshot covers them.
    pub start: u64,
    /// Whether the next bytes are damaged. Damage can begin with zeros, like unused space.
    pub is_damaged: bool,
}

/// Reads what etcd appends to a log.
pub struct EtcdWalFollower {
    fs: Arc<dyn Fs>,
    /// The log directory.
    dir: PathBuf,
    position: Position,
    /// The path of the current segment.
    path: Arc<Path>,
    /// The current segment with its identity; `None` until it is opened.
    file: Option<IdentifiedFile>,
    /// The last [`GUARD_BYTES`] bytes before the next record.
    guard: Vec<u8>,
    /// Index of the newest snapshot marker that was read.
    snapshot_index: u64,
    /// Unreadable bytes where the next record should be.
    unread: Option<UnreadableBytes>,
    /// Number of consecutive looks in which the next segment did not continue the log.
    unrelated_looks: u32,
}

/// Size and modification time of a file.
type Version = (u64, i128);

/// Bytes that are not a record, or not a complete one yet.
struct UnreadableBytes {
    place: Place,
    /// How many looks found these bytes.
    looks: u32,
    /// The version of the file when these bytes were read.
    version: Version,
}

/// The result of looking for the segment after the current one.
#[derive(PartialEq, Eq)]
enum NextSegment {
    /// There is none.
    Missing,
    /// It continues the log, and is the current segment now.
    Continues,
    /// It does not continue the log.
    Unrelated,
}

impl EtcdWalFollower {
    /// Follows the log in `dir` from the position `from` in `segment`.
    pub fn new(fs: &Arc<dyn Fs>, dir: &Path, segment: &Segment, from: Position) -> EtcdWalFollower {
        EtcdWalFollower {
            fs: Arc::clone(fs),
            dir: dir.to_owned(),
            path: Arc::clone(&segment.source.path),
            file: None,
            // Take the guard from the file that the store has read. If that file has since been
            // replaced, the first look finds different bytes.
            guard: guard_of(&segment.source, from.at).unwrap_or_default(),
            position: from,
            snapshot_index: 0,
            unread: None,
            unrelated_looks: 0,
        }
    }

    /// The current segment and its version. The version is `None` if etcd removed the segment. The
    /// result is `None` if the log was deleted or replaced.
    fn segment(&mut self) -> Result<Option<(Source, Option<Version>)>, StoreError> {
        let (file, identity) = match &self.file {
            Some(opened) => opened.clone(),
            None => match self.open(&self.path)? {
                Some(opened) => self.file.insert(opened).clone(),
                None => return Ok(None),
            },
        };
        let version = match metadata(self.fs.as_ref(), &self.path)? {
            Some(found) if found.identity != identity => return Ok(None),
            found => found.map(|found| (found.size_bytes, found.modified_unix_ns)),
        };
        let size_bytes = file.size().map_err(io_error("access", &self.path))?;
        let source = Source { file: Arc::new(file), path: Arc::clone(&self.path), size_bytes };
        let guard = guard_of(&source, self.position.at)?;
        let is_same = match self.guard.is_empty() {
            true => size_bytes >= self.position.at,
            false => guard == self.guard,
        };
        self.guard = guard;
        Ok(is_same.then_some((source, version)))
    }

    /// Opens a segment; `None` if it was removed, or replaced during this call.
    fn open(&self, path: &Path) -> Result<Option<IdentifiedFile>, StoreError> {
        let before = metadata(self.fs.as_ref(), path)?.map(|found| found.identity);
        let file: Arc<dyn VfsFile> = match self.fs.open(path, OpenMode::Read) {
            Ok(file) => Arc::from(file),
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(io_error("open", path)(error)),
        };
        let after = metadata(self.fs.as_ref(), path)?.map(|found| found.identity);
        Ok(after.filter(|_| before == after).map(|identity| (file, identity)))
    }

    /// Passes all new entries of the current segment to the visitor. Returns whether there was a
    /// new record, and whether the visitor wants to continue.
    fn read(
        &mut self,
        source: &Source,
        version: Version,
        visit: &mut FollowVisit<'_>,
    ) -> Result<(bool, ControlFlow<()>), StoreError> {
        let (mut has_new, mut flow) = (false, Continue(()));
        if self.count_look_if_unchanged(version) {
            return Ok((has_new, flow));
        }
        let mut frames = Frames::new(source, self.position.at);
        while flow.is_continue() {
            let frame = match frames.step()? {
                Ok(frame) => frame,
                // This is the end of the log.
                Err(Stop::End | Stop::Zero) if !self.position.is_damaged => {
                    self.unread = None;
                    break;
                }
                Err(_) => {
                    self.count_look(source, version);
                    break;
                }
            };
            let mut checksum = frame.crc;
            match self.expected_if_mismatched(&frame, frames.bytes(&frame.data)?) {
                None => flow = self.visit_record(&mut frames, &frame, visit)?,
                Some(expected) => {
                    if self.count_look(source, version) < POLLS_BEFORE_DAMAGE {
                        break;
                    }
                    let in_newest_segment = true;
                    let (fault, continued) =
                        tail::examine_mismatch(&mut frames, &frame, expected, in_newest_segment)?;
                    if !is_damage(&fault) {
                        break;
                    }
                    checksum = continued;
                    flow = visit_fault(fault, visit);
                    // Forget the last index, so that the next entry does not cause a second fault.
                    // The fault above already reports that entries are missing here.
                    self.position.last = None;
                }
            }
            self.position.checksum = Some(checksum);
            (self.position.at, self.position.is_damaged) = (frame.end(), false);
            (self.unread, has_new) = (None, true);
        }
        if has_new {
            self.guard = guard_of(source, self.position.at)?;
        }
        Ok((has_new, flow))
    }

    /// Whether the file is unchanged since the unreadable bytes were read. If so, counts this look.
    /// The bytes are always read once more just before they are declared damaged, because the
    /// modification time may be too coarse to show the latest write.
    fn count_look_if_unchanged(&mut self, version: Version) -> bool {
        let Some(unread) = &mut self.unread else { return false };
        let is_unchanged = unread.version == version && unread.looks != POLLS_BEFORE_DAMAGE - 1;
        if is_unchanged {
            unread.looks = unread.looks.saturating_add(1);
        }
        is_unchanged
    }

    /// Records that the next bytes are not a valid record. Returns how many looks have stopped at
    /// this offset.
    fn count_look(&mut self, source: &Source, version: Version) -> u32 {
        let place = source.rest(self.position.at);
        let known = self.unread.take().filter(|known| {
            (&known.place.file, known.place.offset_bytes) == (&place.file, place.offset_bytes)
        });
        let looks = known.map_or(1, |known| known.looks.saturating_add(1));
        self.unread = Some(UnreadableBytes { place, looks, version });
        looks
    }

    /// Returns the expected checksum of a record if the stored one differs from it.
    fn expected_if_mismatched(&self, frame: &Frame, data: &[u8]) -> Option<u32> {
        let checksum = self.position.checksum?;
        let expected = match frame.kind {
            // At the beginning of a log, the running checksum is 0. A checksum record there may
            // hold any value, because it may continue older segments that etcd has removed.
            CHECKSUM if checksum == 0 => return None,
            CHECKSUM => checksum,
            _ => crc32c_resumed(checksum, data),
        };
        (expected != frame.crc).then_some(expected)
    }

    /// Handles a record whose checksum matches. Only entries and faults are passed to the visitor.
    fn visit_record(
        &mut self,
        frames: &mut Frames<'_>,
        frame: &Frame,
        visit: &mut FollowVisit<'_>,
    ) -> Result<ControlFlow<()>, StoreError> {
        let source = frames.source();
        let place = || source.place(frame.at, frame.length.frame_bytes());
        let data = frames.bytes(&frame.data)?;
        let last = self.position.last.unwrap_or_default();
        let is_entry = |parts: &EntryParts| fault_if_not_entry(parts, None, last).is_none();
        let parts = match frame.kind {
            ENTRY => EntryParts::read(data).ok().filter(is_entry),
            SNAPSHOT => {
                let marker = SnapshotRecord::read(data).unwrap_or_default();
                self.snapshot_index = self.snapshot_index.max(marker.index);
                return Ok(Continue(()));
            }
            METADATA | STATE | CHECKSUM => return Ok(Continue(())),
            _ => None,
        };
        let Some(parts) = parts else {
            let kind = FaultKind::Field {
                what: "record",
                expected: "a valid record of type 1 to 5".to_owned(),
                found: format!("invalid data of type {}", frame.kind),
            };
            return Ok(visit_fault(Finding::new(Code::DAMAGE, kind).at(place()), visit));
        };
        if parts.index <= self.position.start {
            return Ok(Continue(()));
        }
        let next = self.position.last.replace(parts.index).and_then(|last| last.checked_add(1));
        if let Some(first) = next.filter(|first| *first < parts.index)
            && visit_fault(self.hole_fault(first, parts.index - 1).at(place()), visit).is_break()
        {
            return Ok(Break(()));
        }
        let found = frame.entry(&parts);
        let payload = found.payload.clone().map(|payload| frames.shared(payload)).transpose()?;
        Ok(visit(&GroupId::Unnamed, Ok(found.located(Some(source), payload))))
    }

    /// The fault for missing entries. They are lost, unless a snapshot from a leader covers them.
    fn hole_fault(&self, first: u64, last: u64) -> Finding {
        if self.snapshot_index < last {
            return missing_entries_fault(first, last);
        }
        let missing = indexes(first, last).map(IndexRange::words).unwrap_or_default();
        let found = format!(
            "the log is missing {missing}, which a snapshot up to {} covers",
            self.snapshot_index
        );
        Finding::note(Code::HOLE, found).at_index(LogIndex(first)).as_severity(Severity::Info)
    }

    /// Moves to the next segment, if its first record continues the log.
    fn next_segment(&mut self) -> Result<NextSegment, StoreError> {
        let paths = segment_paths(self.fs.as_ref(), &self.dir)?;
        let next = paths.into_iter().find(|(name, _)| name.sequence > self.position.name.sequence);
        let Some((name, path)) = next else { return Ok(NextSegment::Missing) };
        let Some(opened) = self.open(&path)? else { return Ok(NextSegment::Unrelated) };
        let size_bytes = opened.0.size().map_err(io_error("access", &path))?;
        let path: Arc<Path> = Arc::from(path);
        let file = Arc::new(Arc::clone(&opened.0));
        let source = Source { file, path: Arc::clone(&path), size_bytes };
        let first = Frames::new(&source, 0).step()?;
        let continues_log = |first: &Frame| {
            first.kind == CHECKSUM && self.expected_if_mismatched(first, &[]).is_none()
        };
        if !first.as_ref().is_ok_and(continues_log) {
            return Ok(NextSegment::Unrelated);
        }
        (self.path, self.file, self.unread) = (path, Some(opened), None);
        (self.position.name, self.position.at, self.position.is_damaged) = (name, 0, false);
        self.guard.clear();
        Ok(NextSegment::Continues)
    }
}

/// The bytes before the offset `at`, up to [`GUARD_BYTES`] of them.
fn guard_of(source: &Source, at: u64) -> Result<Vec<u8>, StoreError> {
    let len = at.min(GUARD_BYTES);
    let mut bytes = vec![0; usize::try_from(len).unwrap_or_default()];
    let read = source.file.read_at(at - len, &mut bytes);
    let read = read.map_err(io_error("read", &source.path))?;
    bytes.truncate(read);
    Ok(bytes)
}

fn visit_fault(fault: Finding, visit: &mut FollowVisit<'_>) -> ControlFlow<()> {
    visit(&GroupId::Unnamed, Err(Box::new(fault.in_group(&GroupId::Unnamed))))
}

impl Follow for EtcdWalFollower {
    fn look(&mut self, visit: &mut FollowVisit<'_>) -> Result<PollOutcome, StoreError> {
        let mut has_any_new = false;
        loop {
            let Some((source, version)) = self.segment()? else { return Ok(PollOutcome::Lost) };
            let is_removed = version.is_none();
            // The modification time of a removed segment is not known.
            let version = version.unwrap_or((source.size_bytes, 0));
            let (has_new, flow) = self.read(&source, version, visit)?;
            has_any_new |= has_new;
            if flow.is_break() {
                return Ok(PollOutcome::Ended);
            }
            let next = self.next_segment()?;
            if next == NextSegment::Continues {
                continue;
            }
            // etcd only removes a segment after it has begun another one.
            if is_removed && next == NextSegment::Missing {
                return Ok(PollOutcome::Lost);
            }
            // etcd may have appended more records to the current segment after this look read that
            // segment. The next segment then continues from those records, and so appears
            // unrelated. The log therefore counts as replaced only if the mismatch persists.
            let is_unrelated = !has_new && next == NextSegment::Unrelated;
            self.unrelated_looks =
                if is_unrelated { self.unrelated_looks.saturating_add(1) } else { 0 };
            return Ok(match (self.unrelated_looks >= POLLS_BEFORE_DAMAGE, has_any_new) {
                (true, _) => PollOutcome::Lost,
                (false, true) => PollOutcome::New,
                (false, false) => PollOutcome::Nothing,
            });
        }
    }

    fn unread(&self) -> Option<Place> {
        self.unread.as_ref().map(|unread| unread.place.clone())
    }
}
