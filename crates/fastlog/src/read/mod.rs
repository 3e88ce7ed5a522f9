//! Reads entries from memory or from the files, for a running log and for a read-only view. This
//! layer changes no file.
//!
//! | module | job |
//! |---|---|
//! | [`block`] | consecutive frames in memory |
//! | [`range`] | reads a range of a group's entries, from blocks or from the files |
//! | [`cache`] | keeps the blocks of a running log within a memory budget |
//! | [`runs`] | lets readers find cached entries without the writers' lock |
//! | [`loans`] | lends a part of that budget to the caches of adapters |
//! | [`view`] | opens a log read-only, and reports its faults |
//! | [`follow`] | reads the entries that another process appends after a view was opened |
//! | [`records`] | lists every record of a view, and whether it is still in use |

pub(crate) mod block;
pub(crate) mod cache;
pub(crate) mod follow;
pub(crate) mod loans;
pub(crate) mod range;
pub(crate) mod records;
pub(crate) mod runs;
pub(crate) mod view;
