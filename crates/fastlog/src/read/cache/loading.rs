//! Reads blocks for the frame cache from the files, when a log is opened and after a cache miss.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::thread;

use crate::files::directory::Files;
use crate::files::segment_reader::SegmentReader;
use crate::format::{Found, FramePlace, LogUid, SegmentNo};
use crate::read::block::Block;
use crate::tables::groups::Tables;
use raftlog_model::SharedBytes;

/// When a log is opened, its segments are loaded in blocks of this size.
const LOAD_BYTES: u64 = 256 << 10;
/// Maximum number of threads that load segments when a log is opened.
const THREADS_MAX: usize = 8;

/// Loads the frames that hold uncompacted entries, using several threads. If the frames exceed
/// `budget_bytes`, only the newest are loaded. Returns them in log order.
pub(crate) fn load_uncompacted(
    files: &Files,
    uid: LogUid,
    tables: &Tables,
    budget_bytes: u64,
) -> Vec<Block> {
    // The newest frames are loaded first.
    let needed = Mutex::new(uncompacted_pieces(tables).into_iter().rev());
    // The total memory of the loaded blocks, and the blocks.
    let loaded = Mutex::new((0u64, Vec::new()));
    let load_pieces = || {
        loop {
            let next = needed.lock().unwrap_or_else(PoisonError::into_inner).next();
            let Some(((segment, _), (first, last))) = next else { return };
            let place = FramePlace { segment, offset: first };
            // A frame that cannot be read is skipped here. A reader that needs it gets the error.
            let Some(block) = load(files, uid, place, last - first + 1) else { continue };
            let mut loaded = loaded.lock().unwrap_or_else(PoisonError::into_inner);
            loaded.0 = loaded.0.saturating_add(block.held_bytes());
            loaded.1.push(block);
            if loaded.0 > budget_bytes {
                return;
            }
        }
    };
    let threads = thread::available_parallelism().map_or(1, usize::from).min(THREADS_MAX);
    thread::scope(|scope| {
        for _ in 1..threads {
            // If a thread cannot be started, the others do its work.
            let _ignored = thread::Builder::new().spawn_scoped(scope, load_pieces);
        }
        load_pieces();
    });
    let (_, mut blocks) = loaded.into_inner().unwrap_or_else(PoisonError::into_inner);
    blocks.sort_unstable_by_key(|block: &Block| Reverse(block.place));
    // The threads finish in any order, so only now can the oldest blocks beyond the budget be
    // removed.
    let mut budget_left = Some(budget_bytes);
    blocks.retain(|block| {
        budget_left =
            budget_left.and_then(|budget_left| budget_left.checked_sub(block.held_bytes()));
        budget_left.is_some()
    });
    blocks.reverse();
    blocks
}

/// Divides each segment into pieces of [`LOAD_BYTES`], and finds the frames that hold uncompacted
/// entries. The result has an item for each piece in which such frames begin. The key is the
/// segment and the piece number. The value is the offset of the first of these frames, and an
/// offset in the last. A wide span belongs to the piece in which it begins.
fn uncompacted_pieces(tables: &Tables) -> BTreeMap<(SegmentNo, u64), (u64, u64)> {
    let mut needed = BTreeMap::new();
    for group in tables.groups.values() {
        let Some(bounds) = group.bounds else { continue };
        let spans = group.entries.spans();
        for span in spans.filter(|span| span.range.intersection(bounds).is_some()) {
            let FramePlace { segment, offset } = span.frame;
            let piece = needed.entry((segment, offset / LOAD_BYTES)).or_insert((offset, offset));
            let last = offset + u64::from(span.wide_bytes.saturating_sub(1));
            *piece = (piece.0.min(offset), piece.1.max(last));
        }
    }
    needed
}

/// Reads the frame at `place`, and all frames after it that begin within `len` bytes from there.
/// Stops before the first invalid frame. `None` if the first frame is invalid or the file cannot be
/// read.
pub(crate) fn load(files: &Files, uid: LogUid, place: FramePlace, len: u64) -> Option<Block> {
    let FramePlace { segment, offset } = place;
    let mut reader = SegmentReader::new(files.segment(segment).ok()?, uid, place).ok()?;
    let len = len.min(reader.size().checked_sub(offset)?);
    let mut bytes = Vec::with_capacity(usize::try_from(len).ok()?);
    reader.read_bytes = reader.read_bytes.min(bytes.capacity());
    while reader.place().offset < offset + len
        && let Ok(Found::Frame(frame)) = reader.peek()
    {
        bytes.extend_from_slice(reader.frame(&frame));
        reader.step(&frame);
    }
    bytes.shrink_to_fit();
    (!bytes.is_empty()).then(|| Block { place, bytes: SharedBytes::from(bytes) })
}
