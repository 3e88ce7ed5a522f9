//! Tests of FastLog's files. The engine's behaviour under load is tested in
//! `tests/engine/mod.rs`.

mod agreement;
pub mod archive;
mod copies;
mod file_format;
mod groups;
mod levels;
mod power_cuts;
mod space;
