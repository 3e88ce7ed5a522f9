//! Lists every record of a hashicorp/raft-wal directory: the segment list, then each segment frame
//! by frame. The tail is the last segment, which is still being written.
//!
//! A survey is the result of reading a whole segment once: the end of its last valid batch, and its
//! gaps, which are damaged ranges with readable batches after them.

use std::ops::ControlFlow::{self, Break, Continue};

use crate::api::{Record, RecordChecksum, RecordStatus, StoreError};
use crate::formats::raft_wal::format::{FRAME_HEAD_BYTES, FrameHeader, HEADER_BYTES};
use crate::formats::raft_wal::frames::{Batch, End, Frames};
use crate::formats::raft_wal::read::{RaftWalStore, survey_once};
use crate::formats::raft_wal::segment::{HeaderState, Segment};
use crate::io::window::Source;
use raftlog_model::{IndexRange, LogIndex};

type Visitor<'v> = dyn FnMut(Record) -> ControlFlow<()> + 'v;

/// Calls `visit` for each record until `visit` breaks.
pub fn scan(store: &RaftWalStore, visit: &mut Visitor<'_>) -> Result<(), StoreError> {
    if let Some(place) = &store.meta.list_at
        && visit(Record::new(place.clone(), "list of segments")).is_break()
    {
        return Ok(());
    }
    for segment in &store.segments {
        if let Some(file) = &segment.file
            && scan_segment(segment, file, visit)?.is_break()
        {
            break;
        }
    }
    Ok(())
}

fn scan_segment(
    segment: &Segment,
    file: &Source,
    visit: &mut Visitor<'_>,
) -> Result<ControlFlow<()>, StoreError> {
    let survey = || survey_once(segment, &mut |_| Continue(()));
    let (is_tail, header) = (segment.is_tail(), segment.header(file)?);
    // raft-wal discards everything after the tail's last valid batch.
    let valid_end =
        if is_tail { survey()?.map_or(u64::MAX, |survey| survey.end) } else { u64::MAX };
    if header != HeaderState::Unwritten || !is_tail {
        let is_sound = header == HeaderState::Valid;
        let status = if is_sound { RecordStatus::Live } else { RecordStatus::Damaged };
        let record = Record::new(file.place(0, HEADER_BYTES), "segment header");
        if visit(Record { status, ..record }).is_break() {
            return Ok(Break(()));
        }
    }
    let visit_unread = |visit: &mut Visitor<'_>, from: u64, to: u64, status| {
        let kind = if status == RecordStatus::Torn { "torn batch" } else { "unread" };
        let record = Record::new(segment.place(from, to.saturating_sub(from)), kind);
        if to > from { visit(Record { status, ..record }) } else { Continue(()) }
    };
    if let HeaderState::OtherSegment(_) = header {
        return Ok(visit_unread(visit, HEADER_BYTES, file.size_bytes, RecordStatus::Damaged));
    }
    let mut frames = Frames::new(file);
    loop {
        let End { commit_end, at, .. } = match frames.next(|_, _| Ok(()))? {
            Ok(batch) => {
                let flow = scan_batch(segment, &mut frames, &batch, valid_end, visit)?;
                // A sealed segment ends with the index frame, which holds the entry offsets. Any
                // bytes after that frame are left over from an older write.
                let is_last = batch.index.is_some() && !is_tail && segment.index_start != 0;
                if flow.is_break() || is_last {
                    return Ok(flow);
                }
                continue;
            }
            Err(end) => end,
        };
        let survey = survey()?;
        // Without any commit, the frames begin after the header.
        let from = commit_end.max(HEADER_BYTES);
        if let Some(gap) = survey.and_then(|survey| survey.gap_after(commit_end)) {
            if visit_unread(visit, from, gap.next.offset, RecordStatus::Damaged).is_break() {
                return Ok(Break(()));
            }
            frames.jump(gap.next);
            continue;
        }
        let torn_end = survey.map_or(0, |survey| survey.torn.end);
        let status = if is_tail { RecordStatus::Torn } else { RecordStatus::Dead };
        return Ok(visit_unread(visit, from, torn_end.max(at), status));
    }
}

/// Lists the frames of a batch. In the tail, `valid_end` is the end of the last valid batch, and
/// later batches count as torn. For any other segment it is `u64::MAX`.
fn scan_batch(
    segment: &Segment,
    frames: &mut Frames<'_>,
    batch: &Batch,
    valid_end: u64,
    visit: &mut Visitor<'_>,
) -> Result<ControlFlow<()>, StoreError> {
    let (checksum, status) = match (batch.is_sound(), batch.end() > valid_end) {
        (true, false) => (RecordChecksum::Ok, RecordStatus::Live),
        (true, true) => (RecordChecksum::Ok, RecordStatus::Torn),
        (false, false) => (RecordChecksum::Bad, RecordStatus::Damaged),
        (false, true) => (RecordChecksum::Bad, RecordStatus::Torn),
    };
    let live = segment.live();
    let (mut at, mut ordinal) = (batch.frames_at(), batch.first_ordinal);
    while at <= batch.commit_at {
        let Some(head) = frames.head(batch.start, at)? else {
            break;
        };
        let len_bytes = head.frame_bytes().max(FRAME_HEAD_BYTES);
        let kind = match head {
            FrameHeader::Entry(_) => "entry",
            FrameHeader::Index(_) => "index",
            _ => "commit",
        };
        let record = Record::new(segment.place(at, len_bytes), kind);
        let mut record = Record { checksum, status, ..record };
        if let FrameHeader::Entry(_) = head {
            let index = LogIndex(segment.index_of(ordinal));
            ordinal = ordinal.saturating_add(1);
            (record.range, record.entries) = (Some(IndexRange::single(index)), 1);
            if status == RecordStatus::Live && !live.is_some_and(|live| live.contains(index)) {
                record.status = RecordStatus::Dead;
            }
        }
        if visit(record).is_break() {
            return Ok(Break(()));
        }
        at = at.saturating_add(len_bytes);
    }
    Ok(Continue(()))
}
