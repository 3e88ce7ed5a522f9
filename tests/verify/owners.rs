//! A node that root has copied into the directory of a service.

use std::os::unix::fs::{MetadataExt, chown};

use crate::support::case::Case;
use crate::support::{findings, paste_change, run_printed};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn files_that_all_belong_to_root_are_noted_with_a_chown() {
    for (fixture, node, file) in [
        ("boltdb/dkron-single", "dkron-single", "raft/raft.db"),
        ("boltdb/cases/vault-moved", "vault-moved/vault", "raft/snapshots"),
        ("etcd/cases/etcd-7-owner-3.6", "7-owner-3.6", "member/snap/db"),
        ("embedding/library-rules", "rejoin/fastlog-healthy", "log.fastlog/00000001.seg"),
    ] {
        let case = Case::at(fixture);
        let owner = || case.dir.join(node).join(file).metadata().unwrap().uid();
        if owner() != 0 {
            return skipped_tests::skip("only root can change the owner of a file");
        }
        chown(case.dir.join(node), Some(4711), Some(4711)).unwrap();
        let verify = format!("verify {node}");
        let printed = case.says(&verify, 0, &["R132", "--remedy chown"]);
        // The server may run as root, so only the printed command gives its files away.
        case.says(&format!("repair {node} --in-place"), 0, &[]);
        assert_eq!(owner(), 0);
        assert_eq!(paste_change(&case.dir, &printed), 0);
        assert_eq!(owner(), 4711);
        assert!(findings(&case.json(&verify)).iter().all(|(code, _)| code != "R132"));
    }
}

#[test]
fn the_chown_includes_a_closed_folder_beside_the_log() {
    let case = Case::at("boltdb/cases/consul-small");
    let node = case.dir.join("consul-small/node");
    if node.metadata().unwrap().uid() != 0 {
        return skipped_tests::skip("only root can change the owner of a file");
    }
    assert_eq!(run_printed(&node, "mkdir -p serf && chmod 700 serf && chown 4711 .").0, 0);
    assert_eq!(run_printed(&node, "raftlog repair . --in-place --remedy chown").0, 0);
    assert_eq!(node.join("serf").metadata().unwrap().uid(), 4711);
}
