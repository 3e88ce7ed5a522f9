//! The code in the engine's pages, taken from the pages themselves.

#![deny(warnings)]

/// The store in the section "Your own Raft implementation" of `docs/embedding.md`.
pub mod store {
    include!(concat!(env!("OUT_DIR"), "/store.rs"));
}

#[cfg(doctest)]
#[doc = include_str!("../../../../crates/fastlog/src/GUIDE.md")]
struct Guide;

#[cfg(doctest)]
#[doc = include_str!("../../../../crates/fastlog/README.md")]
struct Readme;
