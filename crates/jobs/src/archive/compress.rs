//! Compression on all cores.
//!
//! A gzip or zstd file may consist of several concatenated members. Each block of input becomes a member of
//! its own, so several threads can compress blocks at the same time.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::mem;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

use flate2::write::DeflateEncoder;
use flate2::{Compression, Crc};
use xxhash_rust::xxh64::xxh64;

use crate::archive::BLOCK_BYTES;

/// More threads would use more memory without saving time.
const THREADS_MAX: usize = 16;

/// The header of every gzip member: deflate, with no file name, timestamp, level or OS recorded.
pub(super) const GZIP_HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255];

/// A compression method with its level, on gzip's scale of 0 to 9.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    Gzip(u8),
    Zstd(u8),
    /// No compression.
    Plain,
}

/// The input and output buffers for one block.
#[derive(Default)]
struct Buffers {
    input: Vec<u8>,
    output: Vec<u8>,
}

/// A block that a worker thread compresses from `buffers.input` into `buffers.output`.
struct Job {
    buffers: Buffers,
    /// Returns the buffers when the block is compressed.
    reply: SyncSender<io::Result<Buffers>>,
}

/// Compresses on all cores. Each MiB of input becomes a separate member. The members are
/// written in input order, so the result does not depend on the number of cores. Needs about two
/// MiB of memory for each core.
pub(super) struct Compressor<W: Write> {
    sink: W,
    /// Input that has not been handed to a worker yet.
    block: Vec<u8>,
    /// Sends blocks to the workers, which exit when this sender is dropped.
    jobs: Option<SyncSender<Job>>,
    workers: Vec<JoinHandle<()>>,
    /// Receives the compressed blocks in input order.
    pending: VecDeque<Receiver<io::Result<Buffers>>>,
    pending_max: usize,
    /// Emptied buffers, kept for reuse.
    spare: Vec<Buffers>,
}

impl<W: Write> Compressor<W> {
    /// Compresses into `sink`.
    ///
    /// # Errors
    /// When one of the worker threads cannot be started.
    pub fn new(sink: W, method: Method) -> io::Result<Compressor<W>> {
        let threads = thread::available_parallelism().map_or(1, usize::from).min(THREADS_MAX);
        Compressor::with_threads(sink, method, threads)
    }

    fn with_threads(sink: W, method: Method, threads: usize) -> io::Result<Compressor<W>> {
        // Two more blocks than threads, so that no thread waits while a block is written.
        let pending_max = threads + 2;
        let (jobs, queue) = sync_channel::<Job>(pending_max);
        let queue = Arc::new(Mutex::new(queue));
        let workers = (0..threads)
            .map(|_| {
                let queue = Arc::clone(&queue);
                thread::Builder::new()
                    .name("compress".to_owned())
                    .spawn(move || work(&queue, method))
            })
            .collect::<io::Result<Vec<_>>>()?;
        Ok(Compressor {
            sink,
            block: Vec::with_capacity(BLOCK_BYTES),
            jobs: Some(jobs),
            workers,
            pending: VecDeque::new(),
            pending_max,
            spare: Vec::new(),
        })
    }

    /// Compresses and writes the rest, and returns the sink.
    ///
    /// # Errors
    /// When compressing or writing fails.
    pub fn finish(mut self) -> io::Result<W> {
        if !self.block.is_empty() {
            self.submit()?;
        }
        while !self.pending.is_empty() {
            self.write_oldest()?;
        }
        drop(self.jobs.take());
        for worker in mem::take(&mut self.workers) {
            worker.join().map_err(|_| stopped())?;
        }
        self.sink.flush()?;
        Ok(self.sink)
    }

    /// Hands the current block to a worker.
    fn submit(&mut self) -> io::Result<()> {
        if self.pending.len() >= self.pending_max {
            self.write_oldest()?;
        }
        let mut buffers = self.spare.pop().unwrap_or_default();
        mem::swap(&mut self.block, &mut buffers.input);
        self.block.reserve_exact(BLOCK_BYTES);
        let (reply, pending) = sync_channel(1);
        let jobs = self.jobs.as_ref().ok_or_else(stopped)?;
        jobs.send(Job { buffers, reply }).map_err(|_| stopped())?;
        self.pending.push_back(pending);
        Ok(())
    }

    /// Waits until the oldest pending block is compressed, and writes it.
    fn write_oldest(&mut self) -> io::Result<()> {
        let Some(pending) = self.pending.pop_front() else { return Ok(()) };
        let mut buffers = pending.recv().map_err(|_| stopped())??;
        self.sink.write_all(&buffers.output)?;
        buffers.input.clear();
        buffers.output.clear();
        self.spare.push(buffers);
        Ok(())
    }
}

impl<W: Write> Write for Compressor<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.block.len() == BLOCK_BYTES {
            self.submit()?;
        }
        let room = BLOCK_BYTES - self.block.len();
        let taken = bytes.get(..room).unwrap_or(bytes);
        self.block.extend_from_slice(taken);
        Ok(taken.len())
    }

    /// Does nothing. A block is written when it is full, or at the end.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A worker thread: compresses blocks until the queue is closed.
fn work(queue: &Mutex<Receiver<Job>>, method: Method) {
    let mut zstd = None;
    loop {
        let job = match queue.lock() {
            Ok(queue) => queue.recv(),
            Err(_) => return,
        };
        let Ok(Job { buffers: Buffers { mut input, output }, reply }) = job else { return };
        let compressed = match method {
            Method::Gzip(level) => gzip_member(&input, output, Compression::new(level.into())),
            Method::Zstd(level) => zstd_frame(&mut zstd, &input, output, level),
            // The buffers swap roles, so the block is not copied.
            Method::Plain => Ok(mem::replace(&mut input, output)),
        };
        let compressed = compressed.map(|output| Buffers { input, output });
        // Fails only if the writer was dropped, and then the block is not needed.
        let _unwanted = reply.send(compressed);
    }
}

/// Writes `input` as a zstd frame with a checksum into `output`. `kept` keeps the compressor's tables
/// allocated for the next frame.
fn zstd_frame(
    kept: &mut Option<zstd::bulk::Compressor<'static>>,
    input: &[u8],
    mut output: Vec<u8>,
    level: u8,
) -> io::Result<Vec<u8>> {
    let compressor = match kept {
        Some(compressor) => compressor,
        None => kept.insert(zstd_compressor(level)?),
    };
    output.reserve(zstd::zstd_safe::compress_bound(input.len()));
    compressor.compress_to_buffer(input, &mut output)?;
    Ok(output)
}

fn zstd_compressor(level: u8) -> io::Result<zstd::bulk::Compressor<'static>> {
    // gzip's default level, 6, maps to zstd's default level, 3.
    let level = match level {
        0..=6 => level.div_ceil(2).max(1),
        7 => 6,
        8 => 12,
        _ => 19,
    };
    let mut compressor = zstd::bulk::Compressor::new(level.into())?;
    compressor.include_checksum(true)?;
    Ok(compressor)
}

/// Wraps `input` in the format of `method` without compressing it. Returns `None` for gzip, because each
/// gzip member of an archive must hold one full block of input.
pub(super) fn uncompressed(input: Vec<u8>, method: Method) -> Option<Vec<u8>> {
    /// The largest block of zstd.
    const RAW_BYTES_MAX: usize = 128 << 10;
    match method {
        Method::Gzip(_) => None,
        Method::Plain => Some(input),
        Method::Zstd(_) => Some(input.chunks(RAW_BYTES_MAX).flat_map(raw_zstd_frame).collect()),
    }
}

/// A zstd frame with one raw block and a checksum (RFC 8878, 3.1.1). The library cannot be told to write
/// one.
fn raw_zstd_frame(input: &[u8]) -> Vec<u8> {
    const MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
    /// A content size of four bytes, a single segment, and a checksum.
    const DESCRIPTOR: u8 = 0b1010_0100;
    const LAST_RAW_BLOCK: u32 = 1;
    let size = u32::try_from(input.len()).unwrap_or_default();
    // A block header has three bytes, and the checksum is the low four bytes of the hash.
    let [block @ .., _] = ((size << 3) | LAST_RAW_BLOCK).to_le_bytes();
    let [checksum @ .., _, _, _, _] = xxh64(input, 0).to_le_bytes();
    [&MAGIC[..], &[DESCRIPTOR], &size.to_le_bytes(), &block, input, &checksum].concat()
}

/// Appends `input` as a gzip member to `output`.
fn gzip_member(input: &[u8], mut output: Vec<u8>, level: Compression) -> io::Result<Vec<u8>> {
    output.extend_from_slice(&GZIP_HEADER);
    let mut encoder = DeflateEncoder::new(output, level);
    encoder.write_all(input)?;
    let mut output = encoder.finish()?;
    let mut crc = Crc::new();
    crc.update(input);
    output.extend_from_slice(&crc.sum().to_le_bytes());
    output.extend_from_slice(&crc.amount().to_le_bytes());
    Ok(output)
}

fn stopped() -> io::Error {
    io::Error::other("a compression thread exited")
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    /// Deterministic pseudo-random letters (xorshift).
    fn random_letters(bytes: usize) -> Vec<u8> {
        let mut state = 0x9e37_79b9_7f4a_7c15_u64;
        std::iter::repeat_with(|| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            b"abcdefghijklmnop"[(state >> 60) as usize]
        })
        .take(bytes)
        .collect()
    }

    /// Compresses `input`, writing it in chunks of `piece_bytes`.
    fn compressed(input: &[u8], level: u8, threads: usize, piece_bytes: usize) -> Vec<u8> {
        let mut gzip = Compressor::with_threads(Vec::new(), Method::Gzip(level), threads).unwrap();
        for part in input.chunks(piece_bytes) {
            gzip.write_all(part).unwrap();
        }
        gzip.finish().unwrap()
    }

    #[test]
    fn compressed_bytes_depend_only_on_input_and_level() {
        let input = random_letters(3 * BLOCK_BYTES + 17);
        for level in [0, 1, 6, 9] {
            let one = compressed(&input, level, 1, input.len());
            assert_eq!(one, compressed(&input, level, 7, 4096 + 1), "level {level}");
            let mut back = Vec::new();
            flate2::read::MultiGzDecoder::new(one.as_slice()).read_to_end(&mut back).unwrap();
            assert_eq!(back, input);
        }
    }

    #[test]
    fn each_mib_of_input_is_a_gzip_member_without_a_timestamp() {
        let input = random_letters(2 * BLOCK_BYTES + 1);
        let mut rest = compressed(&input, 6, 3, input.len()).as_slice().to_vec();
        let mut sizes = Vec::new();
        while !rest.is_empty() {
            assert_eq!(rest[..10], GZIP_HEADER);
            let mut member = flate2::bufread::GzDecoder::new(rest.as_slice());
            sizes.push(member.read_to_end(&mut Vec::new()).unwrap());
            rest = member.into_inner().to_vec();
        }
        assert_eq!(sizes, [BLOCK_BYTES, BLOCK_BYTES, 1]);
    }

    #[test]
    fn zstd_reads_uncompressed_frames() {
        for bytes in [1, 128 << 10, (256 << 10) + 1] {
            let input = random_letters(bytes);
            let frames = uncompressed(input.clone(), Method::Zstd(6)).unwrap();
            assert_eq!(zstd::decode_all(frames.as_slice()).unwrap(), input);
        }
    }

    struct FullDisk;

    impl Write for FullDisk {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Err(io::ErrorKind::StorageFull.into())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_full_disk_is_reported_and_no_thread_hangs() {
        let mut gzip = Compressor::with_threads(FullDisk, Method::Gzip(1), 2).unwrap();
        let error = (0..20).find_map(|_| gzip.write_all(&random_letters(BLOCK_BYTES)).err());
        assert_eq!(error.unwrap().kind(), io::ErrorKind::StorageFull);
        drop(gzip.jobs.take());
        for worker in mem::take(&mut gzip.workers) {
            worker.join().unwrap();
        }
    }
}
