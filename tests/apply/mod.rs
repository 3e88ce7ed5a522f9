//! The commands that change a node.

mod crashes;
