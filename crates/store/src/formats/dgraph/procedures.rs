//! What helps if Dgraph's log store cannot use its files.

use raftlog_model::remedy::{Loss, Procedure, Remedy};

const REBUILD_LOSES: &str = "A rebuild discards the log and the data of this replica, so the \
    other replicas must have a leader";

pub(crate) fn rebuild_replica() -> Remedy {
    rebuild([REBUILD_LOSES, "Rebuild this replica from the other replicas"])
}

/// For a directory without a log, which may only be the place where a disk is mounted.
pub(super) fn mount_or_rebuild() -> Remedy {
    rebuild([
        "If the log is on a separate disk, mount the disk before Dgraph starts: otherwise Dgraph \
         creates an empty log, and the node loses its id, its vote and its snapshot",
        REBUILD_LOSES,
        "Only if the log is permanently lost, rebuild this replica from the other replicas",
    ])
}

fn rebuild<const N: usize>(sentences: [&str; N]) -> Remedy {
    Procedure::sentences("rebuild-replica", Loss::OwnCopy, sentences).into()
}
