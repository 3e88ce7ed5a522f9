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
pub(crate) struct ReadAhead {
    sections: BTreeMap<SegmentNo, Receiver<Section>>,
    stop: Arc<AtomicBool>,
}

impl ReadAhead {
    /// The next section of a segment, or `None` if the threads have no more sections for it.
    pub(crate) fn next_section(&self, number: SegmentNo) -> Option<Section> {
        self.sections.get(&number)?.recv().ok()
    }

    /// Stops reading the segments before `number`. Must be called when the walk skips segments:
    /// threads take segments in order and block until the walk consumes their sections, so they
    /// would never reach `number`, and the walk would wait forever.
    pub(crate) fn skip_before(&mut self, number: SegmentNo) {
        self.sections = self.sections.split_off(&number);
    }
}

impl Drop for ReadAhead {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

/// The segments that no thread has begun to read, each with the channel for its sections.
type Queue = Mutex<std::vec::IntoIter<(SegmentNo, SyncSender<Section>)>>;

/// Runs `work` while threads read `segments` in advance. If there is little to read, starts no
/// threads.
pub(crate) fn read_ahead<T>(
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
    let (mut sections, mut senders) = (BTreeMap::new(), Vec::new());
    for number in segments {
        let (sender, receiver) = sync_channel(QUEUED_SECTIONS_MAX);
        sections.insert(*number, receiver);
        senders.push((*number, sender));
    }
    let queue: Queue = Mutex::new(senders.into_iter());
    let read = || loop {
        let next = queue.lock().unwrap_or_else(PoisonError::into_inner).next();
        let Some((number, sender)) = next else { return };
        let Some(mut scan) = scan_of(files, uid, number) else { continue };
        // An error only ends this scan. The walk then reads the rest of the segment itself, hits
        // the same error and reports it.
        while !stop.load(Ordering::Relaxed)
            && let Ok(Some(section)) = scan.next_section()
            && sender.send(section).is_ok()
        {}
    };
    thread::scope(|scope| {
        let spawned = (0..threads)
            .filter(|_| thread::Builder::new().spawn_scoped(scope, read).is_ok())
            .count();
        // If no thread could be started, drop the channels. Otherwise the walk would wait forever
        // for sections that nobody sends.
        sections.retain(|_, _| spawned > 0);
        work(ReadAhead { sections, stop: stop.clone() })
    })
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
