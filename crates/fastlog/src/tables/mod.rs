//! What each group has, and where its entries are in the files.

pub(crate) mod batch;
pub(crate) mod groups;
pub(crate) mod index;
pub(crate) mod live_bytes;
