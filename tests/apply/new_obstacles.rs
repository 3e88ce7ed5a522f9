//! A change may leave an obstacle to the server's start in place, but may not add one. No command
//! plans such a change on purpose, so these tests call the gate.

use std::sync::Arc;

use raftlog::change::{Change, Node};
use raftlog::event::Unobserved;
use raftlog::gate::{Error, Gate, Judged};
use raftlog::model::change::{Action, Losses};
use raftlog::store::OpenOptions;
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};

use super::RESCUED;
use crate::support::case::Case;

fn judge(case: &Case, node: &str, change: &Change) -> Result<Judged, Error> {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let path = &case.path(node);
    let open = &OpenOptions::default();
    let gate = Gate { fs: &fs, clock: &OsClock, open, path, allowed: Losses::ALL, dry_run: false };
    gate.judge(&Node::at(&fs, path, open).unwrap(), change, &mut Unobserved)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_repair_of_one_file_may_not_damage_another() {
    let case = Case::at(RESCUED);
    let segment = "etcd/member/wal/0000000000000000-0000000000000000.wal";
    case.run(0, &format!("cp {segment} intact.wal"));
    case.edit(segment, |bytes| bytes[2000] ^= 1);
    case.raftlog(1, "verify etcd");
    let repair = Action::Install { new: case.path("intact.wal"), at: case.path(segment) };
    judge(&case, "etcd", &Change::adoption_of_log([repair.clone()])).unwrap();

    let damage = Action::Truncate { file: case.path("etcd/member/snap/db"), len: 9000 };
    let refused = judge(&case, "etcd", &Change::adoption_of_log([repair, damage]));
    assert!(matches!(refused, Err(Error::NoStart { .. })), "{refused:?}");
}

#[test]
fn a_missing_node_id_passes_only_if_it_was_missing_before() {
    let case = Case::beside("nomad-bolt");
    let id_file = "nomad-bolt/server/node-id";
    let change = Change::of([Action::SetAside(case.path(id_file))]);
    let refused = judge(&case, "nomad-bolt", &change);
    assert!(matches!(refused, Err(Error::NoStart { .. })), "{refused:?}");

    case.remove(id_file);
    let change = Change::of([Action::SetAside(case.path("nomad-bolt/server/raft/peers.info"))]);
    judge(&case, "nomad-bolt", &change).unwrap();
}
