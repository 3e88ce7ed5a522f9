//! The trait that joins a format to the rest, and the formats that a running program uses.

#[cfg(feature = "tool")]
pub mod content;
#[cfg(feature = "tool")]
pub mod driver;
pub mod embedded;
pub mod fastlog;
#[cfg(feature = "tool")]
mod grouped;
#[cfg(any(feature = "memory", test))]
pub mod memory;
pub mod redb;

#[cfg(feature = "tool")]
pub use grouped::GroupedStore;
