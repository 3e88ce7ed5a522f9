//! Lists every record of an etcd log in file order, and the space after each segment's last record.
//!
//! An entry is only live if no later record replaced it. The live entries are kept in a lookup
//! table (`crate::io::sparse_index`) as runs of consecutive entries, called pieces. To test whether an
//! entry is live, the scan looks up the log index of the entry in that table, and checks that the
//! result is the piece that the entry was written in.

use std::ops::ControlFlow;

use crate::api::{Record, RecordChecksum, RecordRaftState, RecordStatus, StoreError, indexes};
use crate::formats::etcd_wal::format::{
    CHECKSUM, ENTRY, EntryParts, METADATA, SNAPSHOT, STATE, SnapshotRecord, State,
};
use crate::formats::etcd_wal::frames::{EntryFrames, Frame, Frames};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::replay::SegmentTail;
use crate::io::sparse_index::FilePosition;
use raftlog_model::bytes::crc32c_resumed;
use raftlog_model::{LogIndex, Term};

/// Calls `visit` for each record until `visit` breaks. A snapshot covers the log up to `start`.
/// `damaged` lists the damaged frames with their lengths, in ascending order.
pub fn scan(
    log: &Log,
    start: u64,
    damaged: &[(FilePosition, u64)],
    visit: &mut dyn FnMut(Record) -> ControlFlow<()>,
) -> Result<(), StoreError> {
    let (mut checksum, mut skipped) = (None, log.replay.skipped.iter().peekable());
    let mut written = log.replay.written.iter().map(|(_, piece)| piece).peekable();
    // `piece` is the start of the current piece. A joined piece, which the replay merged from
    // several small ones, also contains replaced entries. For such a piece, `unreplaced` lists the
    // offsets of the entries that were not replaced.
    let (mut piece, mut unreplaced) = (None, None);
    for (file, (segment, end)) in log.segments.iter().zip(&log.replay.ends).enumerate() {
        let source = &segment.source;
        let mut frames = Frames::new(source, 0);
        while frames.at() < end.at {
            let here = FilePosition { file, offset_bytes: frames.at() };
            if let Some((_, next)) = skipped.next_if(|(begin, _)| *begin == here) {
                let place = source.place(frames.at(), next.saturating_sub(frames.at()));
                let status = RecordStatus::Damaged;
                if visit(Record { status, ..Record::new(place, "no record") }).is_break() {
                    return Ok(());
                }
                (frames, checksum) = (Frames::new(source, *next), None);
            }
            let Ok(frame) = frames.step()? else { break };
            let (position, len_bytes) =
                (FilePosition { file, offset_bytes: frame.at }, frame.length.frame_bytes());
            if let Some(next) = written.next_if(|next| next.position() == position) {
                piece = Some(position);
                let is_joined = next.facts.joined_entry_count > 0;
                let offsets =
                    is_joined.then(|| EntryFrames::new(&log.segments).unreplaced_offsets(next));
                unreplaced = offsets.transpose()?;
            }
            let is_unreplaced = |offsets: &Vec<u64>| offsets.binary_search(&frame.at).is_ok();
            let piece = piece.filter(|_| unreplaced.as_ref().is_none_or(is_unreplaced));
            let data = frames.bytes(&frame.data)?;
            let mut record = Record::new(source.place(frame.at, len_bytes), "");
            record.checksum = match checksum {
                Some(checksum) if frame.kind != CHECKSUM => {
                    match crc32c_resumed(checksum, data) == frame.crc {
                        true => RecordChecksum::Ok,
                        false => RecordChecksum::Bad,
                    }
                }
                _ => RecordChecksum::None,
            };
            checksum = Some(frame.crc);
            describe(&mut record, log, start, (&frame, data), (position, piece));
            let is_damaged = damaged.binary_search(&(position, len_bytes)).is_ok();
            if is_damaged || record.checksum == RecordChecksum::Bad {
                record.status = RecordStatus::Damaged;
            }
            if visit(record).is_break() {
                return Ok(());
            }
        }
        if end.at < source.size_bytes {
            let (kind, status) = match end.rest {
                SegmentTail::Unused => ("reserved space", RecordStatus::Dead),
                SegmentTail::Torn => ("torn tail", RecordStatus::Torn),
                SegmentTail::Damaged => ("no record", RecordStatus::Damaged),
            };
            if visit(Record { status, ..Record::new(source.rest(end.at), kind) }).is_break() {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// Fills in the kind and the status of a record. For an entry, `piece` is the start of its piece;
/// `None` if the entry was replaced inside a joined piece.
///
/// The replay drops a piece once all its entries are replaced. The scan therefore does not notice
/// where a dropped piece begins, and for the entries in it, `piece` still refers to an earlier
/// piece. Such an entry is not mistaken for a live one, because the live entry with the same index
/// can only be in a later piece.
fn describe(
    record: &mut Record,
    log: &Log,
    start: u64,
    (frame, data): (&Frame, &[u8]),
    (position, piece): (FilePosition, Option<FilePosition>),
) {
    let kind = match frame.kind {
        METADATA => "metadata",
        CHECKSUM => "checksum",
        STATE => match State::read(data) {
            Ok(state) => {
                record.says = RecordRaftState {
                    term: Some(Term(state.term)),
                    vote: (state.vote != 0).then_some(state.vote),
                    commit: Some(LogIndex(state.commit)),
                };
                if log.replay.state != Some(state) {
                    record.status = RecordStatus::Superseded;
                }
                "state"
            }
            Err(_) => return mark_unreadable(record, "state"),
        },
        SNAPSHOT => match SnapshotRecord::read(data) {
            Ok(marker) => {
                record.range = indexes(marker.index, marker.index);
                record.says.term = Some(Term(marker.term));
                // The marker at `start` and those of committed snapshots are live.
                if marker.index != start
                    && !log.committed_snapshot_markers().any(|marker| marker.position == position)
                {
                    record.status = RecordStatus::Dead;
                }
                "snapshot marker"
            }
            Err(_) => return mark_unreadable(record, "snapshot marker"),
        },
        ENTRY => match EntryParts::read(data) {
            Ok(EntryParts { index, term, .. }) => {
                (record.range, record.entries) = (indexes(index, index), 1);
                record.says.term = Some(Term(term));
                record.status = match log.entries.get(index) {
                    Some((_, found)) if Some(found.position()) == piece => RecordStatus::Live,
                    _ if index <= start => RecordStatus::Dead,
                    _ => RecordStatus::Superseded,
                };
                "entry"
            }
            Err(_) => return mark_unreadable(record, "entry"),
        },
        other => return mark_unreadable(record, &format!("type {other}")),
    };
    record.kind = kind.to_owned();
}

fn mark_unreadable(record: &mut Record, kind: &str) {
    (record.kind, record.status) = (kind.to_owned(), RecordStatus::Damaged);
}
