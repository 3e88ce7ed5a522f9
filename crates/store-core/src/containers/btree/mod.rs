//! Reads and walks B+ trees that are stored in the pages of a file, as in BoltDB and redb.
//!
//! The trait [`Tree`] covers the differences between the two formats: how to read and check a page,
//! how to compare keys, and whether a key in a branch is the lowest or the highest key of a child.

#[cfg(feature = "tool")]
mod catch;
#[cfg(any(feature = "memory", test))]
mod counting_file;
mod heads;
mod helped;
mod pages;
#[cfg(feature = "tool")]
mod salvage;
mod set;
mod walk;

#[cfg(feature = "tool")]
pub(crate) use catch::Catch;
#[cfg(feature = "tool")]
pub use catch::{Catcher, Linked, Pair};
#[cfg(any(feature = "memory", test))]
pub use counting_file::CountingFile;
pub use heads::{CheckedEntries, HEAD_RUNS_MAX};
pub(crate) use helped::{Help, Helped};
pub use pages::{PageBuffer, Pages};
#[cfg(feature = "tool")]
pub use salvage::{LeafRun, NewestEntries, Recovered, count_entries};
pub use set::PageSet;
pub(crate) use walk::DEPTH_MAX;
pub use walk::{BranchKeys, Damaged, KEY_OF_PAGE, Keys, Node, Tree, Visit, Walk};
