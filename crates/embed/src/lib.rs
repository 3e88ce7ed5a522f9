//! What the FastLog adapters for Raft libraries share. Programs use `raftlog-openraft` or
//! `raftlog-raft-rs`, which re-export what they need from here.
//!
//! A [`Builder`] opens a log, and imports it from redb at the first start. [`Groups`] hands out its
//! Raft groups. A [`Group`] stores entries and records that the [`Adapter`] has encoded.

#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]

mod builder;
mod error;
mod group;
mod groups;
mod import;
mod program;

pub use builder::Builder;
pub use error::Error;
pub use group::Group;
pub use groups::Groups;
pub use program::{Adapter, Program};
