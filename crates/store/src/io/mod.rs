//! Reading and locking files, whatever is in them.

pub(crate) mod files;
pub(crate) mod handover;
pub(crate) mod lock;
mod next_pieces;
pub(crate) mod packing;
pub mod prefetch;
pub(crate) mod shell;
pub(crate) mod sparse_index;
pub(crate) mod window;
