//! Which files beside a log belong to its node.

pub(crate) use crate::store::node_files::log_folder;
