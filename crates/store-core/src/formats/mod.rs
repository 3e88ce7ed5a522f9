//! The trait that joins a format to the rest, and the formats that a running program uses.

pub mod content;
pub mod driver;
pub mod embedded;
pub mod fastlog;
mod grouped;
#[cfg(any(feature = "memory", test))]
pub mod memory;
pub mod redb;

pub use grouped::GroupedStore;
