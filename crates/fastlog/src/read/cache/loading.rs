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

/// Frames of one segment that are loaded as one block.
struct Piece {
    /// Where the first frame begins.
    first: FramePlace,
    /// An offset within the last frame.
    last_offset: u64,
}

/// The blocks that the threads have loaded so far.
#[derive(Default)]
struct Loaded {
    blocks: Vec<Block>,
    held_bytes: u64,
}

/// Loads the frames that hold uncompacted entries, using several threads. If the frames exceed
/// `budget_bytes`, only the newest are loaded. Returns them in log order.
pub(crate) fn load_uncompacted(
    files: &Files,
    uid: LogUid,
    tables: &Tables,
    budget_bytes: u64,
) -> Vec<Block> {
    // The newest frames are loaded first.
    let needed = Mutex::new(uncompacted_pieces(tables).into_values().rev());
    let loaded = Mutex::new(Loaded::default());
    let load_pieces = || {
        loop {
            let next = needed.lock().unwrap_or_else(PoisonError::into_inner).next();
            let Some(piece) = next else { return };
            let len = piece.last_offset - piece.first.offset + 1;
            // A frame that cannot be read is skipped here. A reader that needs it gets the error.
            let Some(block) = load(files, uid, piece.first, len) else { continue };
            let mut loaded = loaded.lock().unwrap_or_else(PoisonError::into_inner);
            loaded.held_bytes = loaded.held_bytes.saturating_add(block.held_bytes());
            loaded.blocks.push(block);
            if loaded.held_bytes > budget_bytes {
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
    let loaded = loaded.into_inner().unwrap_or_else(PoisonError::into_inner);
    // The threads finish in any order, so only now can the oldest blocks beyond the budget be
    // removed.
    newest_within_budget(loaded.blocks, budget_bytes)
}

/// The newest of `blocks` that together fit into `budget_bytes`, in log order.
fn newest_within_budget(mut blocks: Vec<Block>, budget_bytes: u64) -> Vec<Block> {
    blocks.sort_unstable_by_key(|block| Reverse(block.place));
    let mut budget_left = budget_bytes;
    let mut count = 0;
    for block in &blocks {
        let Some(left) = budget_left.checked_sub(block.held_bytes()) else { break };
        budget_left = left;
        count += 1;
    }
    blocks.truncate(count);
    blocks.reverse();
    blocks
}

/// Finds the frames that hold uncompacted entries. Frames that begin in the same [`LOAD_BYTES`] of
/// a segment form a piece, whose key is the segment and the piece's number in that segment. A wide
/// span belongs to the piece in which it begins.
fn uncompacted_pieces(tables: &Tables) -> BTreeMap<(SegmentNo, u64), Piece> {
    let mut needed = BTreeMap::new();
    for group in tables.groups.values() {
        let Some(bounds) = group.bounds else { continue };
        let spans = group.entries.spans();
        for span in spans.filter(|span| span.range.intersection(bounds).is_some()) {
            let FramePlace { segment, offset } = span.frame;
            let last_offset = offset + u64::from(span.wide_bytes.saturating_sub(1));
            let key = (segment, offset / LOAD_BYTES);
            let piece = needed.entry(key).or_insert(Piece { first: span.frame, last_offset });
            piece.first.offset = piece.first.offset.min(offset);
            piece.last_offset = piece.last_offset.max(last_offset);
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
    if bytes.is_empty() {
        return None;
    }
    Some(Block { place, bytes: SharedBytes::from(bytes) })
}
