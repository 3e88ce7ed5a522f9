//! The code in the engine's pages, taken from the pages themselves.

#![deny(warnings)]

/// The code in the section "With your own Raft" of `docs/guides/move-to-fastlog.md`, for the application
/// of `fixtures/rust-app`.
pub mod records {
    /// A converted node needs none.
    const LAYOUT: &str = "";
    const RECORDS_TABLE: &str = "meta";
    const VOTE_KEY: &str = "vote";
    const SNAPSHOT_KEY: &str = "last_purged";

    include!(concat!(env!("OUT_DIR"), "/records.rs"));
}

/// The store in the engine's guide.
pub mod store {
    include!(concat!(env!("OUT_DIR"), "/store.rs"));
}

#[cfg(doctest)]
#[doc = include_str!("../../../../crates/fastlog/src/GUIDE.md")]
struct Guide;

#[cfg(doctest)]
#[doc = include_str!("../../../../crates/fastlog/README.md")]
struct Readme;
