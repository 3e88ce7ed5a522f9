//! Reading and locking files, whatever is in them.

#[doc(hidden)]
pub mod feed;
pub mod files;
pub mod handover;
pub mod lock;
mod next_pieces;
#[cfg(feature = "tool")]
pub mod packing;
pub use raftlog_fastlog::paths;
#[cfg(feature = "tool")]
pub mod prefetch;
pub(crate) mod reader_lock;
pub mod shell;
#[cfg(feature = "tool")]
pub mod sparse_index;
#[doc(hidden)]
pub mod strict_reads;
pub mod window;
