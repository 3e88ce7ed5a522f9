//! Small types and functions that all higher layers use.
//!
//! | module | job |
//! |---|---|
//! | `watermarks` | operation numbers, and how far operations have progressed |
//! | `group_map` | a map from group numbers to values |
//! | `threads` | the locks, which tests of thread interleavings replace |
//! | `monotonic_clock` | a clock that never goes backwards |
//! | `events` | the events that a log reports to `tracing` |

pub(crate) mod events;
pub(crate) mod group_map;
pub(crate) mod monotonic_clock;
pub(crate) mod threads;
pub(crate) mod watermarks;
