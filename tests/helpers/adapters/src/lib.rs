//! Lets d-engine keep its entries in a FastLog.
//!
//! raftlog itself does not use this adapter. It is an example, and `.ci/deep` runs d-engine on it.

#[cfg(feature = "d-engine")]
pub mod d_engine_store;
