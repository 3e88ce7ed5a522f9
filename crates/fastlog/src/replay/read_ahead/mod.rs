//! Scans later segments on several threads, while the walk applies the sections of earlier ones.
//! This is possible because each segment can be decoded without the others.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use crate::files::directory::Files;
use crate::format::{ChainHead, FRAMES_OFFSET, FramePlace, LogUid, Point, SegmentNo};
use crate::replay::scan::{Scan, Section};

/// Several threads are used only if the segments total at least this many bytes.
const PARALLEL_BYTES: u64 = 4 << 20;
const THREADS_MAX: usize = 8;
/// Maximum number of sections per segment that are queued for the walk.
const QUEUED_SECTIONS_MAX: usize = 48;

/// The sections that threads read in advance. Dropping this value stops the threads.
#[derive(Default)]
pub(super) struct ReadAhead {
    sections: BTreeMap<SegmentNo, Receiver<Section>>,
    stop: Arc<AtomicBool>,
}

impl ReadAhead {
    /// The next section of a segment, or `None` if the threads have no more sections for it.
    pub(super) fn next_section(&self, number: SegmentNo) -> Option<Section> {
        self.sections.get(&number)?.recv().ok()
    }

    /// Stops reading the segments before `number`. Must be called when the walk skips segments:
    /// threads take segments in order and block until the walk consumes their sections, so they
    /// would never reach `number`, and the walk would wait forever.
    pub(super) fn skip_before(&mut self, number: SegmentNo) {
        self.sections = self.sections.split_off(&number);
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

/// A segment to read, with the channel for its sections.
struct Job {
    number: SegmentNo,
    sender: SyncSender<Section>,
}

/// The segments that no thread has begun to read.
type Queue = Mutex<std::vec::IntoIter<Job>>;

/// Runs `work` while threads read `segments` in advance. If there is little to read, starts no
/// threads.
pub(super) fn read_ahead<T>(
    files: &Files,
    uid: LogUid,
    segments: &[SegmentNo],
    work: impl FnOnce(ReadAhead) -> T,
) -> T {
    let size = |number: &SegmentNo| files.segment(*number).ok()?.size().ok();
    let bytes = segments.iter().filter_map(size).fold(0u64, u64::saturating_add);
    if bytes < PARALLEL_BYTES {
        return work(ReadAhead::default());
    }
    // Checked last, because `available_parallelism` takes longer than reading a small log.
    let threads = thread::available_parallelism().map_or(1, usize::from).min(segments.len());
    if threads < 2 {
        return work(ReadAhead::default());
    }
    read_ahead_with(threads.min(THREADS_MAX), files, uid, segments, work)
}

fn read_ahead_with<T>(
    threads: usize,
    files: &Files,
    uid: LogUid,
    segments: &[SegmentNo],
    work: impl FnOnce(ReadAhead) -> T,
) -> T {
    let stop = Arc::new(AtomicBool::new(false));
    let mut sections = BTreeMap::new();
    let mut jobs = Vec::new();
    for &number in segments {
        let (sender, receiver) = sync_channel(QUEUED_SECTIONS_MAX);
        sections.insert(number, receiver);
        jobs.push(Job { number, sender });
    }
    let queue: Queue = Mutex::new(jobs.into_iter());
    let read = || read_queued_segments(files, uid, &queue, &stop);
    thread::scope(|scope| {
        let mut has_thread = false;
        for _ in 0..threads {
            has_thread |= thread::Builder::new().spawn_scoped(scope, read).is_ok();
        }
        if !has_thread {
            // Drop the channels, or the walk would wait forever for sections that nobody sends.
            sections.clear();
        }
        work(ReadAhead { sections, stop: stop.clone() })
    })
}

/// The work of one thread: scans one segment after the other, until `queue` is empty.
fn read_queued_segments(files: &Files, uid: LogUid, queue: &Queue, stop: &AtomicBool) {
    loop {
        let next = queue.lock().unwrap_or_else(PoisonError::into_inner).next();
        let Some(job) = next else { return };
        let Some(mut scan) = scan_of(files, uid, job.number) else { continue };
        while !stop.load(Ordering::Relaxed) {
            // An error only ends this scan. The walk then reads the rest of the segment itself,
            // hits the same error and reports it.
            let Ok(Some(section)) = scan.next_section() else { break };
            if job.sender.send(section).is_err() {
                break;
            }
        }
    }
}

/// A scan from the first frame of a segment; `None` if the header is invalid or belongs to another
/// log or segment.
fn scan_of(files: &Files, uid: LogUid, number: SegmentNo) -> Option<Scan> {
    let file = files.segment(number).ok()?;
    let header = file.header().ok()?.ok()?;
    if header.uid != uid || header.number != number {
        return None;
    }
    let place = FramePlace { segment: number, offset: FRAMES_OFFSET };
    Scan::starting(file, uid, Point { place, head: ChainHead::before(&header) }).ok()
}

#[cfg(test)]
mod tests;
