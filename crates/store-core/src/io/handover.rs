//! Hands pages to another thread, which decodes them while this one reads the next.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Mutex, PoisonError};
use std::thread::{Builder, scope};

/// A batch is handed over when its items hold this many bytes.
const BATCH_BYTES: usize = 256 << 10;
/// The producer waits while the other thread holds more than this.
const HELD_BYTES_MAX: usize = 4 * BATCH_BYTES;

/// Runs `produce`, which passes items with their sizes to its argument. `consume` gets them in the
/// same order: on another thread, unless they are few or the system refuses one.
pub fn hand_over<T: Send, R>(
    consume: impl FnMut(T) + Send,
    produce: impl FnOnce(&mut dyn FnMut(T, usize)) -> R,
) -> R {
    let consume = Mutex::new(consume);
    let consume_all = |batch: Vec<T>| {
        batch.into_iter().for_each(&mut *consume.lock().unwrap_or_else(PoisonError::into_inner));
    };
    let mut batch = Vec::new();
    let result = scope(|scope| {
        let start = || -> Option<(Sender<_>, Receiver<usize>)> {
            let ((batches, waiting), (done, consumed)) = (channel(), channel());
            let work = move || {
                for (batch, bytes) in waiting {
                    consume_all(batch);
                    let _producer_ended = done.send(bytes);
                }
            };
            Builder::new().name("decoder".to_owned()).spawn_scoped(scope, work).ok()?;
            Some((batches, consumed))
        };
        let (mut worker, mut batch_bytes, mut held_bytes) = (None, 0, 0);
        produce(&mut |item, bytes| {
            batch.push(item);
            batch_bytes += bytes;
            if batch_bytes < BATCH_BYTES {
                return;
            }
            let (full, bytes) = (std::mem::take(&mut batch), std::mem::take(&mut batch_bytes));
            let Some((batches, consumed)) = worker.get_or_insert_with(start) else {
                return consume_all(full);
            };
            // If the thread has panicked, the scope passes that on.
            held_bytes += batches.send((full, bytes)).map_or(0, |()| bytes);
            while held_bytes > HELD_BYTES_MAX {
                held_bytes -= consumed.recv().unwrap_or(held_bytes);
            }
        })
    });
    consume_all(batch);
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_item_arrives_once_and_in_order() {
        for (count, bytes) in [(0, 1), (5, 1), (1_000, 4096), (9, 4 * HELD_BYTES_MAX)] {
            let mut found = Vec::new();
            hand_over(
                |item| found.push(item),
                |pass| (0..count).for_each(|item| pass(item, bytes)),
            );
            assert_eq!(found, (0..count).collect::<Vec<_>>());
        }
    }
}
