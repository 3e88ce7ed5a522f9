//! Writes frames to the disk, and manages the space for them.
//!
//! | module | job |
//! |---|---|
//! | [`tail`] | assigns each batch its segment and offset |
//! | [`options`] | what the writer syncs and prepares at each durability level |
//! | [`writer`] | writes batches, begins new segments, and continues on a full disk |
//! | [`active`] | writes into the file of the active segment |
//! | [`spare`] | keeps files ready for future segments |
//! | [`old_files`] | removes or recycles the files of purged segments |
//! | [`reserve`] | a file that holds space for the writes that free a full disk |
//! | [`disk`] | calculates how much of the disk appends and purges may use |
//! | [`space`] | what the writer remembers between two measurements of the disk |
//! | [`zeros`] | writes zeros into a file |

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
