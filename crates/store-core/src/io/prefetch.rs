//! Reads entries in another thread (the reader), a few batches ahead of the caller.
//!
//! The caller gets the same entries and errors in the same order, but does not wait for the disk.
//! Memory use is bounded: at most `WAITING_MAX` batches are queued, one more is being read and one
//! is in use.

use std::ops::Range;
use std::panic::resume_unwind;
use std::sync::mpsc::{Receiver, Sender, channel, sync_channel};
use std::thread::{Builder, Scope, ScopedJoinHandle};

use crate::api::{Batches, EntryBatch, Located, StoreError};

/// Maximum number of batches queued for the caller.
const WAITING_MAX: usize = 2;

type Item = Result<Located, StoreError>;

/// Entries that another thread reads ahead, in the store's order. The thread stops when this value
/// is dropped.
#[derive(Default)]
pub struct Ahead<'scope> {
    batch: EntryBatch,
    /// The position of the next entry in `batch`.
    position: usize,
    source: Source<'scope>,
}

/// Where the batches after the current one come from.
#[derive(Default)]
enum Source<'scope> {
    /// Another thread reads them.
    Thread(Reader<'scope>),
    /// The calling thread reads them.
    Caller(Batches<'scope>),
    /// There are no more entries.
    #[default]
    Ended,
}

struct Reader<'scope> {
    batches: Receiver<EntryBatch>,
    /// Returns used batches to the reader, which reuses their memory.
    used_batches: Sender<EntryBatch>,
    thread: ScopedJoinHandle<'scope, ()>,
}

/// Passes each batch to `visit`, while another thread reads the next ones.
#[doc(hidden)]
pub fn for_each_batch<E>(
    batches: Batches<'_>,
    mut visit: impl FnMut(&mut EntryBatch) -> Result<(), E>,
) -> Result<(), E> {
    std::thread::scope(|scope| {
        let Ahead { mut batch, mut source, .. } = Ahead::start(scope, batches);
        loop {
            visit(&mut batch)?;
            if !source.advance(&mut batch) {
                return Ok(());
            }
        }
    })
}

#[doc(hidden)]
impl<'scope> Ahead<'scope> {
    /// Reads `batches` ahead on a thread in `scope`. The calling thread reads the first batch itself.
    pub fn start(scope: &'scope Scope<'scope, '_>, batches: Batches<'scope>) -> Ahead<'scope> {
        let mut ahead = Ahead::without_thread(batches);
        if let Source::Caller(batches) = ahead.source {
            ahead.source = Source::start(scope, batches);
        }
        ahead
    }

    /// Reads the first batch now, and each further batch when it is needed.
    pub fn without_thread(batches: Batches<'scope>) -> Ahead<'scope> {
        let mut batch = EntryBatch::default();
        let mut source = Source::Caller(batches);
        source.advance(&mut batch);
        Ahead { batch, position: 0, source }
    }

    /// The positions in [`Ahead::batch`] of the next entries; empty at the end of the log.
    ///
    /// # Errors
    /// If the next item is an error. Each error is returned only once.
    pub fn ready(&mut self) -> Result<Range<usize>, StoreError> {
        loop {
            let end = self.batch.error_position().unwrap_or(self.batch.len());
            if self.position < end {
                return Ok(self.position..end);
            }
            if let Some(error) = self.batch.take_error() {
                return Err(error);
            }
            self.position = 0;
            if !self.source.advance(&mut self.batch) {
                return Ok(0..0);
            }
        }
    }

    /// The current batch.
    #[inline]
    pub fn batch(&self) -> &EntryBatch {
        &self.batch
    }

    /// Moves past the entries before `position`, and returns their positions. They must be
    /// [ready](Ahead::ready).
    pub fn advance_to(&mut self, position: usize) -> Range<usize> {
        std::mem::replace(&mut self.position, position)..position
    }
}

impl<'scope> Source<'scope> {
    /// Starts the reader. If the system refuses a thread, the caller reads the batches.
    fn start(scope: &'scope Scope<'scope, '_>, fill: Batches<'scope>) -> Self {
        let (to_caller, batches) = sync_channel(WAITING_MAX);
        let (used_batches, used) = channel::<EntryBatch>();
        // If a thread cannot start, its closure is dropped with everything it captured. So `fill`
        // is not captured, but sent to the thread after it has started.
        let (fill_sender, fill_receiver) = channel::<Batches<'scope>>();
        let started = Builder::new().name("reader".to_owned()).spawn_scoped(scope, move || {
            let Ok(mut fill) = fill_receiver.recv() else { return };
            loop {
                let mut batch = used.try_recv().unwrap_or_default();
                batch.clear();
                let is_last = fill(&mut batch);
                batch.detach_paths();
                if to_caller.send(batch).is_err() || is_last {
                    return;
                }
            }
        });
        match started {
            Ok(thread) => match fill_sender.send(fill) {
                Ok(()) => Source::Thread(Reader { batches, used_batches, thread }),
                Err(unsent) => Source::Caller(unsent.0),
            },
            Err(_) => Source::Caller(fill),
        }
    }

    /// Replaces `batch` with the next one. At the end, empties it and returns false.
    fn advance(&mut self, batch: &mut EntryBatch) -> bool {
        match self {
            Source::Ended => batch.clear(),
            Source::Caller(fill) => {
                batch.clear();
                if fill(batch) {
                    *self = Source::Ended;
                }
                return true;
            }
            Source::Thread(reader) => {
                let _reader_ended = reader.used_batches.send(std::mem::take(batch));
                if let Ok(next) = reader.batches.recv() {
                    *batch = next;
                    return true;
                }
            }
        }
        if let Source::Thread(reader) = std::mem::replace(self, Source::Ended)
            && let Err(panic) = reader.thread.join()
        {
            resume_unwind(panic);
        }
        false
    }
}

impl Iterator for Ahead<'_> {
    type Item = Item;

    fn next(&mut self) -> Option<Item> {
        let position = match self.ready() {
            Ok(mut positions) => positions.next()?,
            Err(error) => return Some(Err(error)),
        };
        self.advance_to(position + 1);
        self.batch.located(position).map(Ok)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::api::batch::{BATCH_BYTES, BATCH_ENTRIES};
    use crate::formats::memory::{entry, located};
    use raftlog_model::{Code, FaultKind, Finding, IoError, Place};

    const MANY: u64 = 3 * BATCH_ENTRIES as u64;
    use crate::api::{Entries, batches_of};

    fn read_ahead<'s>(scope: &'s Scope<'s, '_>, entries: Entries<'s>) -> Ahead<'s> {
        Ahead::start(scope, batches_of(entries))
    }

    fn fault(index: u64) -> StoreError {
        Finding::new(Code::UNDECODABLE, FaultKind::Note { found: index.to_string() }).into()
    }

    fn disk_error() -> StoreError {
        IoError::new("read", "disk", std::io::ErrorKind::TimedOut.into()).into()
    }

    /// The index or the error of each item.
    fn labels(items: impl Iterator<Item = Item>) -> Vec<String> {
        items
            .map(|item| match item {
                Ok(located) => located.entry.index.to_string(),
                Err(error) => error.to_string(),
            })
            .collect()
    }

    /// Every tenth entry is damaged.
    fn with_damage(last: u64) -> impl Iterator<Item = Item> + Send {
        (1..=last).map(|index| match index % 10 {
            0 => Err(fault(index)),
            _ => Ok(located(entry(index, 1))),
        })
    }

    #[test]
    fn entries_and_errors_keep_their_order_across_batches() {
        let batch = BATCH_ENTRIES as u64;
        for last in [0, 1, batch - 1, batch, batch + 1, 2 * batch, 7 * batch + 5] {
            let found =
                std::thread::scope(|scope| labels(read_ahead(scope, Box::new(with_damage(last)))));
            assert_eq!(found, labels(with_damage(last)), "{last} entries");
        }
    }

    #[test]
    fn without_a_thread_the_caller_reads_the_same_entries() {
        let found = labels(Ahead::without_thread(batches_of(Box::new(with_damage(MANY)))));
        assert_eq!(found, labels(with_damage(MANY)));
    }

    #[test]
    fn a_disk_error_comes_after_all_entries_read_before_it() {
        let broken = || with_damage(MANY).chain(std::iter::once_with(|| Err(disk_error())));
        let found = std::thread::scope(|scope| labels(read_ahead(scope, Box::new(broken()))));
        assert_eq!(found, labels(broken()));
    }

    #[test]
    fn the_reader_stops_soon_after_the_caller_drops_its_entries() {
        let read = AtomicUsize::new(0);
        let endless = (1u64..).map(|index| {
            read.fetch_add(1, Ordering::Relaxed);
            Ok(located(entry(index, 1)))
        });
        std::thread::scope(|scope| {
            let mut ahead = read_ahead(scope, Box::new(endless));
            assert_eq!(labels(ahead.by_ref().take(5_000)).len(), 5_000);
        });
        // In addition to the queued batches, the caller holds one and the reader holds one.
        let read_max = 5_000 + (WAITING_MAX + 2) * BATCH_ENTRIES;
        assert!(read.load(Ordering::Relaxed) <= read_max);
    }

    #[test]
    fn a_batch_has_only_one_large_entry() {
        let read = AtomicUsize::new(0);
        let large = (1u64..=100).map(|index| {
            read.fetch_add(1, Ordering::Relaxed);
            let mut large = entry(index, 1);
            large.payload = Some(vec![0; BATCH_BYTES].into());
            Ok(located(large))
        });
        std::thread::scope(|scope| {
            let mut ahead = read_ahead(scope, Box::new(large));
            assert!(ahead.next().is_some_and(|item| item.is_ok()));
        });
        assert!(read.load(Ordering::Relaxed) <= WAITING_MAX + 2);
    }

    #[test]
    #[should_panic(expected = "the reader is broken")]
    fn a_panic_in_the_reader_reaches_the_caller() {
        let broken =
            with_damage(MANY).chain(std::iter::once_with(|| panic!("the reader is broken")));
        std::thread::scope(|scope| read_ahead(scope, Box::new(broken)).count());
    }

    #[test]
    fn places_share_their_path_only_within_a_batch() {
        let shared: Arc<Path> = Arc::from(Path::new("log"));
        let placed = (1..=MANY).map(|index| {
            let place = Place { file: Arc::clone(&shared), offset_bytes: index, len_bytes: 1 };
            Ok(Located { place: Some(place), ..located(entry(index, 1)) })
        });
        let places: Vec<Place> = std::thread::scope(|scope| {
            let items = read_ahead(scope, Box::new(placed));
            items.map(|item| item.expect("sound").place.expect("placed")).collect()
        });
        assert!(places.iter().zip(1..).all(|(place, index)| place.offset_bytes == index));
        assert!(places.iter().all(|place| *place.file == *Path::new("log")));
        let read_by_the_thread = places.iter().skip(BATCH_ENTRIES);
        assert!(read_by_the_thread.clone().all(|place| !Arc::ptr_eq(&place.file, &shared)));
    }
}
