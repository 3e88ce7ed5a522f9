//! Small types and functions that all higher layers use.

pub(crate) mod events;
pub(crate) mod group_map;
pub(crate) mod monotonic_clock;
pub(crate) mod threads;
pub(crate) mod watermarks;
