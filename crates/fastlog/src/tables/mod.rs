//! What each group has, and where its entries are in the files.

mod base_bytes;
pub(crate) mod batch;
pub(crate) mod groups;
pub(crate) mod index;
mod live_bytes;
