//! Lets three Raft libraries keep their entries in a FastLog. Each module implements the storage
//! interface of one library.
//!
//! raftlog itself does not use these adapters. They are examples, and the tests of this crate run
//! the libraries on them. `.ci/deep` runs the d-engine tests, and `.ci/run` the others.

#[cfg(feature = "d-engine")]
pub mod d_engine_store;
pub mod openraft_store;
pub mod raft_rs_store;
