#![doc = include_str!("../README.md")]
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]

#[cfg(feature = "lean-v0_9")]
mod adaptor;
#[cfg(any(feature = "lean-v0_9", feature = "lean-v0_10"))]
mod catch_up;
mod codec;
#[cfg(any(feature = "lean-v0_9", feature = "lean-v0_10"))]
mod exact;
#[cfg(any(feature = "lean-v0_9", feature = "lean-v0_10"))]
mod rows;
#[cfg(any(feature = "lean-v0_9", feature = "lean-v0_10"))]
mod store;
#[cfg(any(feature = "lean-v0_9", feature = "lean-v0_10"))]
mod switch;
#[cfg(any(feature = "lean-v0_9", feature = "lean-v0_10"))]
mod threads;
#[cfg(any(feature = "lean-v0_9", feature = "lean-v0_10"))]
mod types;
#[cfg(feature = "lean-v0_10")]
pub mod v0_10;
#[cfg(feature = "lean-v0_9")]
pub mod v0_9;

pub use codec::*;
pub use raftlog_embed::{Adapter, Builder, Error, Groups, Persisting};
#[doc(no_inline)]
pub use raftlog_fastlog::policy::{Durability, Flush};
#[doc(no_inline)]
pub use raftlog_fastlog::{Counters, Fill, Memory, Options, PastCache};
pub use raftlog_store_core::formats::embedded::Record;
#[cfg(any(feature = "lean-v0_9", feature = "lean-v0_10"))]
pub use threads::Task;
#[cfg(feature = "lean-v0_9")]
pub use v0_9::{Adaptor, LogStore, Switch};
