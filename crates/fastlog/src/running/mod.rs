//! A log that many threads share.

pub(crate) mod core;
pub(crate) mod group_commit;
pub(crate) mod open;
pub(crate) mod state;
pub(crate) mod ticket;
pub(crate) mod watchers;
