//! Reads entries from memory or from the files, also of a log that is not open for writing.

pub(crate) mod block;
pub(crate) mod cache;
pub(crate) mod follow;
pub(crate) mod range;
pub(crate) mod records;
pub(crate) mod runs;
pub(crate) mod view;
