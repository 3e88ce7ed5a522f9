//! What helps if Dgraph's log store cannot use its files.

use raftlog_model::remedy::{Loss, Procedure, Remedy};

const REBUILD_LOSES: &str =
    "A rebuild discards the log and the data of this replica, so the others must have a leader";

pub(crate) fn rebuild_replica() -> Remedy {
    rebuild([REBUILD_LOSES, "Let this replica be rebuilt from the others"])
}

/// For a directory without a log, which may only be the place where a disk is mounted.
pub(super) fn mount_or_rebuild() -> Remedy {
    rebuild([
        "If it is on a disk of its own, mount it before Dgraph starts: otherwise Dgraph begins an empty log, \
         and the node forgets its id, its vote and its snapshot",
        REBUILD_LOSES,
        "Only if the log is lost for good, let this replica be rebuilt from the others",
    ])
}

fn rebuild<const N: usize>(sentences: [&str; N]) -> Remedy {
    Procedure::sentences("rebuild-replica", Loss::OwnCopy, sentences)
        .released_as(Remedy::RebuildReplica)
}
