//! The tree of pages that redb and BoltDB have in common.

pub mod btree;
