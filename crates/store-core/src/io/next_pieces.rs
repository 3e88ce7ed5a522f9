//! Reads a large file on another thread while the caller is still processing earlier bytes.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::thread::{Builder, JoinHandle};

use crate::io::window::ReadAt;
use raftlog_model::bytes::set_len;

/// Length of a piece. The thread reads one piece at a time.
const PIECE_BYTES: u64 = 1 << 20;
/// Each piece repeats this many bytes from the end of the previous one, so that most records that
/// cross the boundary between two pieces are complete in the second.
const OVERLAP_BYTES: u64 = 64 << 10;
/// Maximum number of pieces queued for the caller.
const WAITING_MAX: usize = 2;

/// The offset of a piece in the file, and its bytes.
type Piece = (u64, Vec<u8>);

/// A thread that reads a file sequentially. Dropping this value stops the thread.
pub struct ReadAhead {
    /// Set to `None` to stop the thread.
    pieces: Option<Receiver<Piece>>,
    /// A piece that was received too early: it begins after the offset of the latest request.
    next: Option<Piece>,
    /// Returns buffers to the thread for reuse, because allocating fresh memory takes longer than
    /// the read itself.
    used_buffers: Sender<Vec<u8>>,
    thread: Option<JoinHandle<()>>,
}

impl ReadAhead {
    /// Starts reading `file` at offset `from`. `None` if the thread cannot be spawned.
    pub fn start(file: Arc<dyn ReadAt>, from: u64, size_bytes: u64) -> Option<ReadAhead> {
        let (sender, pieces) = sync_channel(WAITING_MAX);
        let (used_buffers, free_buffers) = channel();
        let read = move || read_pieces(file.as_ref(), (from, size_bytes), &sender, &free_buffers);
        let thread = Builder::new().name("read-ahead".to_owned()).spawn(read).ok()?;
        Some(ReadAhead { pieces: Some(pieces), next: None, used_buffers, thread: Some(thread) })
    }

    /// The piece that contains the bytes from `from` to `end`. Requests must come in file order.
    /// Returns `None` if no single piece contains the whole range, in which case the caller must
    /// read it directly.
    pub fn piece_with(&mut self, from: u64, end: u64) -> Option<Piece> {
        loop {
            let (start, bytes) = match self.next.take() {
                Some(piece) => piece,
                None => self.pieces.as_ref()?.recv().ok()?,
            };
            if from < start {
                self.next = Some((start, bytes));
                return None;
            }
            if end <= start.saturating_add(bytes.len() as u64) {
                return Some((start, bytes));
            }
            self.reuse(bytes);
        }
    }

    /// Returns the buffer of a piece for reuse.
    pub fn reuse(&self, bytes: Vec<u8>) {
        // This fails only if the thread has ended.
        let _thread_ended = self.used_buffers.send(bytes);
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        drop(self.pieces.take());
        // Wait until the thread has ended. The thread keeps the file open, and another process may
        // be waiting for the file's lock.
        let _panicked = self.thread.take().map(JoinHandle::join);
    }
}

/// Sends all pieces from the offset `at` on. Stops at the first error, which the caller reports
/// when it reads the same bytes itself.
fn read_pieces(
    file: &dyn ReadAt,
    (mut at, size_bytes): (u64, u64),
    pieces: &SyncSender<Piece>,
    free_buffers: &Receiver<Vec<u8>>,
) {
    while at < size_bytes {
        let start = at.saturating_sub(OVERLAP_BYTES);
        let len = usize::try_from(PIECE_BYTES.min(size_bytes - start)).unwrap_or_default();
        let mut bytes = free_buffers.try_recv().unwrap_or_default();
        set_len(&mut bytes, len);
        if !file.read_at(start, &mut bytes).is_ok_and(|read| read == len) {
            return;
        }
        at = start + len as u64;
        if pieces.send((start, bytes)).is_err() {
            return;
        }
    }
}
