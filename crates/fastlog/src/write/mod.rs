//! Writes frames to the disk, and manages the space for them.

pub(crate) mod active;
pub(crate) mod disk;
pub(crate) mod old_files;
pub(crate) mod options;
pub(crate) mod reserve;
pub(crate) mod space;
pub(crate) mod spare;
pub(crate) mod tail;
pub(crate) mod writer;
mod zeros;
