//! What the operator sees and types: flags that commands share, reports, errors and remedies.

pub(crate) mod changing;
pub(crate) mod destination;
pub(crate) mod errors;
pub(crate) mod extent;
pub(crate) mod failure;
pub(crate) mod finding_parts;
pub(crate) mod flags;
pub(crate) mod interruption;
pub(crate) mod keys;
pub(crate) mod layout_file;
pub(crate) mod location;
pub(crate) mod nodes;
pub(crate) mod opening;
pub mod optimisation;
pub(crate) mod options;
pub(crate) mod pipe;
pub(crate) mod quote;
pub(crate) mod range;
pub(crate) mod reach;
pub(crate) mod remedy;
pub mod report;
pub(crate) mod session;
pub(crate) mod step;
mod wal_dir;
pub(crate) mod when;
