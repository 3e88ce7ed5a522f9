//! A log that many threads share. One lock guards its [`State`](state::State), and no thread holds
//! this lock during a disk call.
//!
//! An *operation* is a batch that a caller submits. It is first accepted, then written, then
//! durable. Each of these stages is called a *mark* ([`Ack`](crate::policy::Ack)). A *flush* writes
//! all queued batches. A *watcher* is a callback that runs when an operation reaches a mark, and a
//! *chore* is background work.
//!
//! At level 1 (`Durability::High`) with disk first, an append takes these steps:
//!
//! 1. `Batch::append` encodes the entries in their on-disk form.
//! 2. `Core::submit` (`core/accept.rs`) locks the state, and calls `State::accept`. That function
//!    checks the batch against all earlier ones (`PendingGroups::check`), assigns its position in
//!    the log (`Tail::add`), and adds it to the `Queue`.
//! 3. The caller waits for its ticket in `Core::wait` (`core/wait.rs`). One of the waiting threads
//!    takes the `Writer` out of the state, together with all queued batches. The others sleep.
//! 4. That thread unlocks the state (`Core::flush_with` in `core/flush.rs`). `Writer::write` writes
//!    all batches and calls `Syncs::sync` once. That call has nothing to do if the write has bypassed
//!    the page cache, because such a write is durable when it returns.
//! 5. The thread locks the state again, and makes the entries visible to readers
//!    (`State::record_flush`). It returns the writer, wakes the other threads and calls the watchers.
//!
//! The functions on this path are inlined and rare cases are marked as cold, because the processor
//! often mispredicts jumps and returns after a system call.
//!
//! | module | job |
//! |---|---|
//! | `ticket` | The caller's handle to an operation |
//! | `core` | Takes the lock, waits, and makes the disk calls. `core/purge` frees space |
//! | `state` | The data under the lock, and the rules that involve several of its parts |
//! | `queue` | The batches that wait for a flush, and when that flush is due. `hold` and `gathering` delay it for a caller that submits many batches |
//! | `pending` | The state of each group after all accepted batches, against which new ones are checked |
//! | `committed` | The rule that a batch keeps the committed entries |
//! | `stale_tail` | The rule that nothing builds on the entries that a failed batch was to replace |
//! | `progress` | How far the operations have got, and which have failed |
//! | `waiters` | The threads and callbacks that wait for operations (`watchers`), and how they share a sync (`group_commit`, `callback_commit`) |
//! | `deliveries` | The callbacks that are ready to run, in log order |
//! | `disk_space` | The room on the disk between two measurements |
//! | `segments` | The size of each segment |
//! | `chore` | The kinds of background work, and when their threads wake up |
//! | `open` | Creates a log, or opens and recovers it |

mod callback_commit;
mod chore;
mod committed;
pub(crate) mod core;
mod deliveries;
mod disk_space;
mod gathering;
mod group_commit;
mod hold;
pub(crate) mod open;
mod pending;
mod progress;
mod queue;
mod segments;
mod stale_tail;
mod state;
pub(crate) mod ticket;
mod waiters;
pub(crate) mod watchers;
