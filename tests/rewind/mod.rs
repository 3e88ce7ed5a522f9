//! Tests of `rewind`.

mod commands;
mod in_place;
mod proofs;
mod side_effects;
pub mod single_nodes;
pub mod undecodable_entries;
