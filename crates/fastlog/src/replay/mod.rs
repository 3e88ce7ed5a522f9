//! Rebuilds the tables from the files, and tells a torn tail from damage.

pub(crate) mod damage_search;
mod read_ahead;
pub(crate) mod recovery;
pub(crate) mod scan;
pub(crate) mod walk;
