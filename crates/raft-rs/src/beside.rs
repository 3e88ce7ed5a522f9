//! Lets FastLog's half of an import or an export run beside that of the program's store, which may be bound
//! to the calling thread.

use std::panic::resume_unwind;
use std::sync::{Mutex, PoisonError};
use std::thread::{self, Builder};

/// Runs `other` on another thread while this one runs `own`, and returns both results.
pub(crate) fn beside<A: Send, B>(
    other: impl FnMut() -> A + Send,
    own: impl FnOnce() -> B,
) -> (A, B) {
    let other = Mutex::new(other);
    let run_other = || other.lock().unwrap_or_else(PoisonError::into_inner)();
    thread::scope(|scope| {
        let started = Builder::new().name("raftlog-io".to_owned()).spawn_scoped(scope, run_other);
        let own_result = own();
        let other_result = match started {
            Ok(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
            // The system allows no further thread.
            Err(_) => run_other(),
        };
        (other_result, own_result)
    })
}
