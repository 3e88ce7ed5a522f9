//! Follows a log while another process writes it. The caller polls with [`Follower::look`]; each
//! call, a "look", reads the new entries.
//!
//! Each frame contains the checksum of the previous frame, so a new frame proves that it continues
//! what was read before. Each look also rereads the last bytes that the previous look read. A frame
//! never changes once it is written. So if these bytes differ, either the file now belongs to
//! another log, or a recovery has truncated their frame.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use crate::error::Error;
use crate::files::anchor::AnchorSlots;
use crate::files::directory::Files;
use crate::files::fault::refuse_newer;
use crate::files::named_file::NamedFile;
use crate::format::{
    ChainHead, FRAME_HEADER_BYTES, FRAMES_OFFSET, FramePlace, GroupNo, LogUid, Op, Point, Records,
    SegmentNo,
};
use crate::read::range::{Lookup, PlacedEntry, RangeReader, Source};
use crate::read::view::LogView;
use crate::replay::scan::{Scan, StepOp};
use crate::tables::index::{Chunk, EntryIndex, Span};
use raftlog_model::{GroupId, IoError, LogIndex, Place};
use raftlog_vfs::OpenMode;

/// If the next segment fails to continue the log for this many looks in a row, a recovery must have
/// truncated the last frame read.
const MISMATCHES_MAX: u32 = 25;

/// The result of [`Follower::look`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Followed {
    /// Nothing was written since the previous look.
    Nothing,
    /// New batches were read.
    New,
    /// The last frame read or the next one is gone: purged, or truncated by a recovery.
    Lost,
    /// The callback asked to stop.
    Ended,
}

/// Called with each entry of new batches, in the order in which they were written.
pub type Visit<'v> = dyn FnMut(&GroupId, PlacedEntry) -> ControlFlow<()> + 'v;

/// Reads the entries that are appended to a log.
pub struct Follower {
    files: Arc<Files>,
    uid: LogUid,
    /// Where the next frame begins, and which frame must come there.
    next: Point,
    names: BTreeMap<GroupNo, GroupId>,
    /// Number of successive looks in which the next segment did not continue the log.
    mismatches: u32,
    /// Where an incomplete batch begins.
    unfinished: Option<Place>,
    /// The bytes just before `next`, as they were at the previous look; `None` if they were not
    /// read yet.
    bytes_before: Option<[u8; FRAME_HEADER_BYTES]>,
}

impl LogView {
    /// Follows the log from the end of this view; `None` if the view has no segment.
    pub fn follower(&self) -> Option<Follower> {
        let (segment, offset) = self.ends.last_key_value()?;
        let names = self.tables.groups.iter().map(|(number, group)| (number, group.id.clone()));
        // Use the file that the view has read instead of opening the segment by name, because
        // another file may have that name by now.
        let file = self.files.segment(*segment).ok();
        let place = FramePlace { segment: *segment, offset: *offset };
        Some(Follower {
            files: Arc::clone(&self.files),
            uid: self.uid,
            next: Point { place, head: self.head },
            names: names.collect(),
            mismatches: 0,
            unfinished: None,
            bytes_before: file.and_then(|file| read_before(&file, *offset).ok()),
        })
    }
}

impl Follower {
    /// Calls `visit` for the entries of all batches that were completed since the previous look.
    /// After [`Followed::Ended`] or an error, further looks may return [`Followed::Lost`].
    ///
    /// # Errors
    /// `Io` when a file cannot be read, `Unsupported` when the writer is a newer version, `Fault`
    /// for records that cannot be decoded although their checksum is valid.
    pub fn look(&mut self, visit: &mut Visit<'_>) -> Result<Followed, Error> {
        let mut found = Followed::Nothing;
        loop {
            match self.read_segment(visit)? {
                Followed::Nothing => {}
                Followed::New => found = Followed::New,
                end @ (Followed::Lost | Followed::Ended) => return Ok(end),
            }
            let number = self.next.place.segment.next();
            let head = match self.open_segment(number)? {
                Some(file) => self.head_before_segment(&file, number)?,
                None if self.was_purged(number)? => return Ok(Followed::Lost),
                None => None,
            };
            if head == Some(self.next.head) {
                self.next.place = FramePlace { segment: number, offset: FRAMES_OFFSET };
                self.bytes_before = None;
                continue;
            }
            // If the next segment has a valid header here, that header does not continue from the
            // last frame read. This can be harmless: since `read_segment` returned, the writer may
            // have added frames to the current segment and begun the next one. The next look then
            // reads those frames. But if the mismatch persists, the log continues from a different
            // frame.
            let is_mismatch = found == Followed::Nothing && head.is_some();
            self.mismatches = if is_mismatch { self.mismatches.saturating_add(1) } else { 0 };
            return Ok(if self.mismatches >= MISMATCHES_MAX { Followed::Lost } else { found });
        }
    }

    /// The start of the batch that was still incomplete at the previous look; `None` if there was
    /// no such batch.
    pub fn begun(&self) -> Option<&Place> {
        self.unfinished.as_ref()
    }

    /// The chain head from which `file` continues the log; `None` unless the file has a valid
    /// header for segment `number` of this log.
    fn head_before_segment(
        &self,
        file: &NamedFile,
        number: SegmentNo,
    ) -> Result<Option<ChainHead>, Error> {
        match file.header()? {
            Ok(header) if header.uid == self.uid && header.number == number => {
                Ok(Some(ChainHead::before(&header)))
            }
            Ok(_) => Ok(None),
            // The header is invalid while the writer is still creating the segment.
            Err(error) => {
                refuse_newer(&file.path, &error)?;
                Ok(None)
            }
        }
    }

    /// Whether the absent segment `number` was created and then purged. A purge may remove it
    /// before the segment that is being read.
    fn was_purged(&self, number: SegmentNo) -> Result<bool, IoError> {
        let slots = AnchorSlots::peek(&self.files);
        let anchor = slots.as_ref().and_then(AnchorSlots::newest);
        let has_existed = anchor.is_some_and(|anchor| anchor.newest > number);
        // The writer may have created the segment since the caller found it absent.
        Ok(has_existed && self.open_segment(number)?.is_none())
    }

    /// Opens a segment by its name; `None` if it was purged or does not exist yet.
    fn open_segment(&self, number: SegmentNo) -> Result<Option<Arc<NamedFile>>, IoError> {
        match self.files.open(&self.files.segment_path(number), OpenMode::Read) {
            Ok(file) => Ok(Some(Arc::new(file))),
            Err(error) if error.source.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads the complete batches from the current position to the end of the segment.
    fn read_segment(&mut self, visit: &mut Visit<'_>) -> Result<Followed, Error> {
        let FramePlace { segment: number, offset } = self.next.place;
        let Some(file) = self.open_segment(number)? else { return Ok(Followed::Lost) };
        let bytes_before = read_before(&file, offset)?;
        let is_other_log = file.header()?.is_ok_and(|header| header.uid != self.uid);
        if is_other_log {
            return Ok(Followed::Lost);
        }
        let expected_before = *self.bytes_before.get_or_insert(bytes_before);
        if bytes_before != expected_before {
            return Ok(Followed::Lost);
        }
        // Most looks end here, because nothing new was written. What follows is then zeros, or old
        // frames in a reused file.
        self.unfinished = self.next_frame_if_begun(&file)?;
        if self.unfinished.is_none() {
            return Ok(Followed::Nothing);
        }
        // `files` may still hold a handle to an older file that had this segment's name.
        self.files.close(number);
        let mut scan = Scan::starting(Arc::clone(&file), self.uid, self.next)?;
        let mut found = Followed::Nothing;
        while let Some(section) = scan.next_section()? {
            self.next = section.to;
            found = Followed::New;
            for step in section.steps {
                match self.visit_op(step.op, &section.spans, visit) {
                    Ok(ControlFlow::Continue(())) => {}
                    Ok(ControlFlow::Break(())) => return Ok(Followed::Ended),
                    // The scan has just found these frames valid. If they cannot be read now, their
                    // segment is being removed.
                    Err(Error::Gone { .. } | Error::Fault(_)) => return Ok(Followed::Lost),
                    Err(error) => return Err(error),
                }
            }
        }
        self.bytes_before = Some(read_before(&file, self.next.place.offset)?);
        self.unfinished = self.next_frame_if_begun(&file)?;
        Ok(found)
    }

    /// The location of the next frame, if the writer has begun it.
    fn next_frame_if_begun(&self, file: &NamedFile) -> Result<Option<Place>, IoError> {
        let Point { place, head } = self.next;
        if !file.has_frame_header(place.offset, head.next)? {
            return Ok(None);
        }
        Ok(Some(file.place(place.offset, FRAME_HEADER_BYTES as u64)))
    }

    /// Calls `visit` for the new entries of `op`, or updates the names of the groups.
    fn visit_op(
        &mut self,
        op: StepOp,
        spans: &[Span],
        visit: &mut Visit<'_>,
    ) -> Result<ControlFlow<()>, Error> {
        match op {
            StepOp::Entries(group, range, positions) => {
                let Some(name) = self.names.get(&group) else {
                    return Ok(ControlFlow::Continue(()));
                };
                let mut index = EntryIndex::default();
                for span in spans.get(positions).unwrap_or_default() {
                    index.push(span);
                }
                let source = Source {
                    files: Arc::clone(&self.files),
                    lookup: Arc::new(index),
                    uid: self.uid,
                    live: true,
                };
                let mut reader = RangeReader::new(source, group, range);
                while let Some(entry) = reader.next_entry() {
                    if visit(name, entry?).is_break() {
                        return Ok(ControlFlow::Break(()));
                    }
                }
            }
            StepOp::Record(bytes) => {
                if let Ok(Some(record)) = Records::new(&bytes).next_record() {
                    match record.op {
                        Op::Group { id, .. } => {
                            self.names.insert(record.group, id);
                        }
                        Op::GroupRemoval => {
                            self.names.remove(&record.group);
                        }
                        _ => {}
                    }
                }
            }
            // A copy repeats entries that are not new.
            StepOp::Copy(..) | StepOp::BaseEnd => {}
        }
        Ok(ControlFlow::Continue(()))
    }
}

impl Lookup for EntryIndex {
    fn chunk(&self, _group: GroupNo, index: LogIndex) -> Option<Arc<Chunk>> {
        EntryIndex::chunk(self, index).cloned()
    }
}

/// Reads the bytes just before `offset`. Bytes past the end of the file read as zeros.
fn read_before(file: &NamedFile, offset: u64) -> Result<[u8; FRAME_HEADER_BYTES], IoError> {
    let mut bytes = [0; FRAME_HEADER_BYTES];
    file.read(offset.saturating_sub(FRAME_HEADER_BYTES as u64), &mut bytes)?;
    Ok(bytes)
}
