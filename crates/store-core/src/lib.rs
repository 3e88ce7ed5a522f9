//! What every format is built from, and the two formats between which a program moves: redb and
//! FastLog. An adapter needs no more than this, and every application on an adapter compiles it. So a module
//! that no adapter calls must be behind the feature `tool`.
//!
//! Only raftlog's own crates use this one. Programs use `raftlog-store`, which re-exports it.

#![doc(hidden)]
#![cfg_attr(not(feature = "tool"), allow(unused, reason = "the other modules have helpers for it"))]
#![deny(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::cast_possible_truncation,
    clippy::host_endian_bytes
)]
#![cfg_attr(
    test,
    allow(
        clippy::unwrap_used,
        clippy::expect_used,
        clippy::indexing_slicing,
        clippy::cast_possible_truncation,
        clippy::disallowed_methods
    )
)]

pub mod api;
pub mod app_files;
pub mod codec;
pub mod containers;
pub mod formats;
pub mod io;
mod new_store;
#[cfg(feature = "tool")]
pub mod relation;
#[cfg(feature = "tool")]
pub mod salvage;

/// Creates new stores atomically.
// The folder has another name, because many tools leave out every folder that is named `target`.
pub mod target {
    pub use crate::new_store::*;
}
