//! File systems that behave like NFS: they give hidden names to open files, and may stop answering.
//! bindfs, which uses FUSE, stands in for them.

use crate::apply::Machine;
use crate::support::{raftlog_path, run_printed};

/// Runs `script` with the directory `back` mounted at `mnt` by the process `$server`.
fn with_bindfs(machine: &Machine, script: &str) {
    let probe = "mkdir mnt && unshare -rm sh -c 'bindfs --no-allow-other back mnt && umount mnt'";
    if run_printed(&machine.dir, probe).0 != 0 {
        return skipped_tests::skip("bindfs is not installed, or this user may not mount it");
    }
    let binary = raftlog_path();
    let script = format!(
        "raftlog() {{ timeout -s KILL 60 '{binary}' \"$@\"; }}
         bindfs -f --no-allow-other -o attr_timeout=0 back mnt & server=$!
         trap 'kill -KILL $server $holder' EXIT
         until mountpoint -q mnt; do kill -0 $server; sleep 0.1; done
         {script}"
    );
    std::fs::write(machine.path("script"), script).unwrap();
    machine.run(0, "unshare -rm sh -ex script");
}

#[test]
fn a_conversion_is_checked_where_open_files_get_hidden_names() {
    for (fixture, node, format) in [
        ("embedding/4-log-and-sm", "n1", "fastlog"),
        ("boltdb/nomad-bolt", "nomad-bolt", "raft-wal"),
    ] {
        let machine = Machine::with_archive(fixture);
        machine.run(0, &format!("mv {node} back"));
        let script = format!(
            "raftlog migrate mnt --to {format} --in-place; raftlog revert mnt; raftlog verify mnt"
        );
        with_bindfs(&machine, &script);
    }
}

#[test]
fn a_deleted_file_with_a_hidden_name_is_not_a_second_log() {
    let machine = Machine::with_archive("embedding/4-log-and-sm");
    for name in [".nfs00000000000a1b2c00000001", ".fuse_hidden0000000200000001"] {
        machine.run(0, &format!("cp n1/log.redb n1/{name} && raftlog verify --strict n1"));
    }
}

#[test]
fn an_unrelated_mount_that_does_not_answer_blocks_nothing() {
    let machine = Machine::with_damaged_dkron();
    machine.run(0, "mkdir back && touch back/file");
    let script =
        "(exec 3< mnt/file 4>> healthy/raft/raft.db; : > ready; exec sleep 300) & holder=$!
         until [ -e ready ]; do kill -0 $holder; sleep 0.1; done
         kill -STOP $server
         raftlog repair node --in-place
         raftlog verify --live node
         raftlog compact healthy --in-place || refusal=$?
         [ \"$refusal\" = 11 ]";
    with_bindfs(&machine, script);
}
