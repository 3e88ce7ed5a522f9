//! Reads one group's part of a frame that holds the entries of many groups.
//!
//! A frame has one checksum, so each of its groups would have to read all of it. Instead, the first
//! reader verifies the frame and computes a checksum for each of its pieces. Later readers read and
//! verify only the pieces that they need.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::files::named_file::NamedFile;
use crate::format::{FRAME_HEADER_BYTES, FramePlace};
use raftlog_model::SharedBytes;
use raftlog_model::bytes::Crc32;

/// The memory limit for checksums. It is enough for up to 256 MiB of frames with small entries, and
/// 1 GiB of frames with entries of 1 KiB. Older frames are read whole.
const MEMORY_BYTES_MAX: usize = 8 << 20;
/// Approximate memory that is used for each frame besides its checksums.
const FRAME_MEMORY_BYTES: usize = 96;
const PIECE_BYTES_MIN: usize = 128;
const PIECE_BYTES_MAX: usize = 4096;

/// The checksums of the pieces of frames that have been verified.
#[derive(Default)]
pub(crate) struct SharedFrames(Mutex<Known>);

#[derive(Default)]
struct Known {
    frames: BTreeMap<FramePlace, Pieces>,
    memory_bytes: usize,
}

/// The checksums of the pieces of a frame's payload.
#[derive(Clone)]
pub(crate) struct Pieces {
    payload_bytes: usize,
    piece_bytes: usize,
    checksums: Arc<[u32]>,
}

impl SharedFrames {
    fn known(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn get(&self, place: FramePlace) -> Option<Pieces> {
        self.known().frames.get(&place).cloned()
    }

    /// Remembers the verified `payload` of the frame at `place`, of which a reader needed
    /// `used_bytes`.
    pub(crate) fn add(&self, place: FramePlace, payload: &[u8], used_bytes: usize) {
        if !self.known().wants(place) {
            return;
        }
        let piece_bytes =
            (used_bytes / 4).clamp(PIECE_BYTES_MIN, PIECE_BYTES_MAX).next_power_of_two();
        let checksums = payload.chunks(piece_bytes).map(checksum).collect();
        let pieces = Pieces { payload_bytes: payload.len(), piece_bytes, checksums };
        let mut known = self.known();
        while known.memory_bytes > MEMORY_BYTES_MAX
            && let Some((_, oldest)) = known.frames.pop_first()
        {
            known.memory_bytes -= oldest.memory_bytes();
        }
        known.memory_bytes += pieces.memory_bytes();
        if let Some(replaced) = known.frames.insert(place, pieces) {
            known.memory_bytes -= replaced.memory_bytes();
        }
    }
}

impl Known {
    /// Whether to add the frame at `place`. When the memory is full, a frame that is older than all
    /// known frames is not added. Jobs read the log once for each group, so if old frames evicted
    /// newer frames, no frame would still be known in the next pass.
    fn wants(&self, place: FramePlace) -> bool {
        let is_oldest = self.frames.keys().next().is_some_and(|oldest| place < *oldest);
        let may_add = self.memory_bytes <= MEMORY_BYTES_MAX || !is_oldest;
        may_add && !self.frames.contains_key(&place)
    }
}

impl Pieces {
    fn memory_bytes(&self) -> usize {
        FRAME_MEMORY_BYTES + size_of_val(&*self.checksums)
    }

    /// Reads the bytes `wanted` of the payload of the frame at `offset`. `None` if they cannot be
    /// read or have changed. The caller then reads the whole frame, which reports the cause.
    pub(crate) fn read(
        &self,
        file: &NamedFile,
        offset: u64,
        wanted: Range<usize>,
    ) -> Option<SharedBytes> {
        let numbers = wanted.start / self.piece_bytes..wanted.end.div_ceil(self.piece_bytes);
        let expected = self.checksums.get(numbers.clone())?.iter().copied();
        let start = numbers.start * self.piece_bytes;
        let end = (numbers.end * self.piece_bytes).min(self.payload_bytes);
        let mut bytes = vec![0; end.checked_sub(start)?];
        let read = file.read(offset + (FRAME_HEADER_BYTES + start) as u64, &mut bytes).ok()?;
        if read < bytes.len() {
            return None;
        }
        let computed = bytes.chunks(self.piece_bytes).map(checksum);
        if !computed.eq(expected) {
            return None;
        }
        SharedBytes::from(bytes).slice(wanted.start - start..wanted.end - start)
    }
}

fn checksum(piece: &[u8]) -> u32 {
    let mut crc = Crc32::new();
    crc.update(piece);
    crc.value()
}
