//! The state of each Raft group in memory, and where its entries are in the files. This layer does
//! no I/O: a running log and a replay pass it the records that they have written or read.
//!
//! | module | contents |
//! |---|---|
//! | `batch` | the operations that a caller writes, and the check that they fit their groups |
//! | `groups` | `Tables`, the state of all groups, and how each record changes it |
//! | `index` | for one group, the frame and the offset of each entry |
//! | `positions` | the ends of a group's log, for readers that do not take the lock |
//! | `live_bytes` | how many bytes the live entries take in each segment and in each group |
//! | `base_bytes` | how many bytes a group takes in a base, which repeats the state of all groups |

mod base_bytes;
pub(crate) mod batch;
pub(crate) mod groups;
pub(crate) mod index;
mod live_bytes;
pub(crate) mod positions;
