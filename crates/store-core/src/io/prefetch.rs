//! Reads entries in another thread (the reader), a few batches ahead of the caller.
//!
//! The caller gets the same entries and errors in the same order, but does not wait for the disk.
//! Memory use is bounded: at most `WAITING_MAX` batches are queued, one more is being read and one
//! is in use. A batch is full when it reaches `BATCH_BYTES` or `BATCH_ENTRIES`.

use std::collections::VecDeque;
use std::panic::resume_unwind;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel, sync_channel};
use std::thread::{Builder, Scope, ScopedJoinHandle};

use crate::api::{Entries, Located, StoreError};
use raftlog_model::Entry;

/// A batch with at least this many bytes of payloads and extensions is full.
const BATCH_BYTES: usize = 1 << 20;
/// A batch with this many entries is full, however small they are.
const BATCH_ENTRIES: usize = 4_096;
/// Maximum number of batches queued for the caller.
const WAITING_MAX: usize = 2;

type Item = Result<Located, StoreError>;
type Batch = VecDeque<Item>;
/// Replaces the contents of a batch with the next ones. Returns whether it is the last batch.
type Fill<'scope, B> = Box<dyn FnMut(&mut B) -> bool + Send + 'scope>;

/// Entries that another thread reads ahead, in the store's order. The thread stops when this value
/// is dropped.
pub struct Ahead<'scope> {
    batch: Batch,
    source: Source<'scope, Batch>,
}

/// Where the batches after the current one come from.
enum Source<'scope, B> {
    /// Another thread reads them.
    Thread(Reader<'scope, B>),
    /// The system refused to start a thread, so the calling thread reads them.
    Caller(Fill<'scope, B>),
    /// There are no more entries.
    Ended,
}

struct Reader<'scope, B> {
    batches: Receiver<B>,
    /// Returns used batches to the reader, which reuses their memory.
    used_batches: Sender<B>,
    thread: ScopedJoinHandle<'scope, ()>,
}

/// Reads `entries` ahead on a thread in `scope`. The calling thread reads the first batch itself.
pub fn read_ahead<'scope>(
    scope: &'scope Scope<'scope, '_>,
    mut entries: Entries<'scope>,
) -> Ahead<'scope> {
    let (batch, source) = Source::start(
        scope,
        Box::new(move |batch| {
            let is_last = fill(&mut entries, batch);
            copy_path(batch);
            is_last
        }),
    );
    Ahead { batch, source }
}

/// Passes `entries` to `write` in batches, while another thread reads the next ones and applies
/// `adjust` to them. The first error ends it.
///
/// This is faster than [`read_ahead`]: an entry is not moved again, and the thread that made it also
/// drops it, so that only one thread changes the reference counts of the buffers.
#[doc(hidden)]
pub fn in_batches<E: From<StoreError>>(
    mut entries: Entries<'_>,
    adjust: impl Fn(&mut Entry) + Send,
    mut write: impl FnMut(&[Entry]) -> Result<(), E>,
) -> Result<(), E> {
    let fill = move |(batch, error): &mut (Vec<Entry>, Option<StoreError>)| {
        batch.clear();
        let mut bytes = 0usize;
        while bytes < BATCH_BYTES && batch.len() < BATCH_ENTRIES {
            match entries.next() {
                Some(Ok(located)) => batch.push(located.entry),
                last => {
                    *error = last.and_then(Result::err);
                    return true;
                }
            }
            if let Some(entry) = batch.last_mut() {
                adjust(entry);
                bytes = bytes.saturating_add(content_bytes(entry));
            }
        }
        false
    };
    std::thread::scope(|scope| {
        let (mut batch, mut source) = Source::start(scope, Box::new(fill));
        loop {
            if let Some(error) = batch.1.take() {
                return Err(error.into());
            }
            if !batch.0.is_empty() {
                write(&batch.0)?;
            }
            if !source.advance(&mut batch) {
                return Ok(());
            }
        }
    })
}

impl<'scope, B: Default + Send + 'scope> Source<'scope, B> {
    /// Returns the first batch, which the calling thread reads, and the source of the others.
    fn start(scope: &'scope Scope<'scope, '_>, mut fill: Fill<'scope, B>) -> (B, Self) {
        let mut first = B::default();
        if fill(&mut first) {
            return (first, Source::Ended);
        }
        let (to_caller, batches) = sync_channel(WAITING_MAX);
        let (used_batches, used) = channel();
        // If a thread cannot start, its closure is dropped with everything it captured. So `fill`
        // is not captured, but sent to the thread after it has started.
        let (fill_sender, fill_receiver) = channel::<Fill<'scope, B>>();
        let started = Builder::new().name("reader".to_owned()).spawn_scoped(scope, move || {
            let Ok(mut fill) = fill_receiver.recv() else { return };
            loop {
                let mut batch = used.try_recv().unwrap_or_default();
                let is_last = fill(&mut batch);
                if to_caller.send(batch).is_err() || is_last {
                    return;
                }
            }
        });
        let source = match started {
            Ok(thread) => match fill_sender.send(fill) {
                Ok(()) => Source::Thread(Reader { batches, used_batches, thread }),
                Err(unsent) => Source::Caller(unsent.0),
            },
            Err(_) => Source::Caller(fill),
        };
        (first, source)
    }

    /// Replaces `batch` with the next one. Returns false at the end.
    fn advance(&mut self, batch: &mut B) -> bool {
        match self {
            Source::Ended => return false,
            Source::Caller(fill) => {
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

fn content_bytes(entry: &Entry) -> usize {
    entry.payload_bytes().len().saturating_add(entry.extensions_bytes().len())
}

/// Fills an empty batch. Returns whether `entries` is exhausted.
fn fill(entries: &mut Entries<'_>, batch: &mut Batch) -> bool {
    let mut bytes = 0usize;
    while bytes < BATCH_BYTES && batch.len() < BATCH_ENTRIES {
        let Some(item) = entries.next() else { return true };
        if let Ok(Located { entry, .. }) = &item {
            bytes = bytes.saturating_add(content_bytes(entry));
        }
        batch.push_back(item);
    }
    false
}

/// Gives a batch its own copy of the file path in each `Place`. If all batches shared one `Arc`,
/// two threads would change its reference count at every entry and slow each other down.
fn copy_path(batch: &mut Batch) {
    let mut replaced: Option<(Arc<Path>, Arc<Path>)> = None;
    for place in batch.iter_mut().flatten().filter_map(|located| located.place.as_mut()) {
        match &replaced {
            Some((shared, copy)) if Arc::ptr_eq(shared, &place.file) => {
                place.file = Arc::clone(copy);
            }
            _ => {
                let copy: Arc<Path> = Arc::from(&*place.file);
                replaced = Some((std::mem::replace(&mut place.file, Arc::clone(&copy)), copy));
            }
        }
    }
}

impl Iterator for Ahead<'_> {
    type Item = Item;

    fn next(&mut self) -> Option<Item> {
        loop {
            if let Some(item) = self.batch.pop_front() {
                return Some(item);
            }
            if !self.source.advance(&mut self.batch) {
                return None;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::formats::memory::{entry, located};
    use raftlog_model::{Code, Fault, FaultKind, IoError, Place};

    const MANY: u64 = 3 * BATCH_ENTRIES as u64;

    fn fault(index: u64) -> StoreError {
        Fault::new(Code::UNDECODABLE, FaultKind::Note { found: index.to_string() }).into()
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
        let mut entries: Entries<'_> = Box::new(with_damage(MANY));
        let source = Source::Caller(Box::new(move |batch| fill(&mut entries, batch)));
        let found = labels(Ahead { batch: Batch::new(), source });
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
