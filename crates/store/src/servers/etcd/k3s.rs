//! k3s and RKE2 manage the flags and the members of their etcd, so etcd's own steps do not apply.
//!
//! Their `--cluster-reset` starts etcd with `--force-new-cluster`, and updates the member's peer URL
//! (`Reset` in `pkg/etcd/etcd.go` of k3s).

use crate::servers::Recognised;
use crate::servers::questions::{Kept, RecoverySteps};

const REJOIN: &str = "on each other server, move the folder server/db aside, and start the \
    service with --server set to this server, so that it rejoins";

/// The command of the distribution that keeps its etcd at the path of `node`.
pub(super) fn program(node: &Recognised) -> Option<&'static str> {
    let log = std::path::absolute(&node.store).ok()?;
    if !log.ends_with("server/db/etcd/member/wal") {
        return None;
    }
    Some(if log.iter().any(|name| name == "rke2") { "rke2" } else { "k3s" })
}

fn reset(program: &str) -> String {
    format!(
        "run `{program} server --cluster-reset` with the server's usual settings, except --server. \
         When it exits, start the service without that flag"
    )
}

pub(super) fn new_address(node: &Recognised) -> Option<String> {
    let program = program(node)?;
    Some(format!(
        "{program} has its own procedure, which removes all other members. First stop all servers, \
         and back them up. On this server, at its new address, {}. Then, {REJOIN}",
        reset(program)
    ))
}

pub(super) fn recovery(program: &str, kept: &Kept<'_>) -> RecoverySteps {
    let place = kept.place;
    let mut start =
        format!("stop {program} on all servers. On the server of {place}, {}", reset(program));
    if kept.is_state_ahead {
        start += &format!(
            ". Its store is ahead of its commit index, so members that replay its log could get \
             different data. To prevent that, run `{program} etcd-snapshot save`, and repeat the \
             reset with --cluster-reset-restore-path set to that snapshot"
        );
    }
    RecoverySteps { drops_uncommitted: true, ..RecoverySteps::new(start, REJOIN) }
}
