//! The new files go where the old ones were, with their owner: behind links, into mount points, and into
//! the directory of `--wal-dir`.

use std::os::unix::fs::MetadataExt;

use crate::apply::Machine;
use crate::support::raftlog_path;

const SKIP: &str = "raftlog rewind node --skip 16 --in-place --allow-loss";
const SHOWS_SKIP: &str = "raftlog inspect node --entries --index 16 | grep -q noop";

fn nomad() -> Machine {
    let machine = Machine::with("nomad-entry-panics");
    machine.run(0, "mv nomad-entry-panics/nomad node");
    machine
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn links_stay_and_their_targets_are_replaced() {
    for part in ["node", "node/server", "node/server/raft", "node/server/raft/raft.db"] {
        let machine = nomad();
        machine.run(
            0,
            &format!("mkdir disk && mv {part} disk/part && ln -s \"$PWD/disk/part\" {part}"),
        );
        let old = machine.contents("node");
        machine.run(
            0,
            &format!("{SKIP} && {SHOWS_SKIP} && test -L {part} && raftlog verify --strict node"),
        );
        machine.run(0, "raftlog revert node");
        assert_eq!(machine.contents("node"), old, "{part}");
        machine.run(0, &format!("{SKIP} && raftlog discard node --allow-loss && {SHOWS_SKIP}"));
        assert_eq!(machine.run(0, "find . -name .raftlog"), "", "{part}");
    }
}

#[test]
fn the_target_of_a_link_that_is_not_the_nodes_is_never_touched() {
    let machine = nomad();
    machine.run(
        0,
        "mkdir backups && echo kept > backups/a && ln -s \"$PWD/backups\" node/server/raft/backups",
    );
    machine.changes_nothing(0, SKIP, "backups");
    machine.changes_nothing(0, "raftlog discard node --allow-loss", "backups");
}

#[test]
fn the_log_goes_into_the_wal_dir_and_comes_back_without_the_flag() {
    let machine = Machine::with("etcd-9-wal-dir-3.6");
    machine.run(0, "mv 9-wal-dir-3.6/* .");
    let old = ["data", "wal"].map(|dir| machine.contents(dir));
    let apply = machine.prepare(0, "raftlog rewind data --wal-dir wal --skip 64 --out new");
    let without_flag = apply.replace(&format!(" --wal-dir {}", machine.path("wal").display()), "");
    machine.changes_nothing(12, &without_flag, "data");
    machine.run(0, &format!("(cd / && {apply}) && test ! -e data/member/wal"));
    machine.run(0, "raftlog inspect data --wal-dir wal --entries --index 64 | grep -q noop");
    machine.run(0, "raftlog verify --strict data --wal-dir wal && raftlog revert data");
    assert_eq!(["data", "wal"].map(|dir| machine.contents(dir)), old);
}

/// Runs `script` with mounts of its own. False if this user may not mount.
fn with_mounts(machine: &Machine, script: &str) -> bool {
    if crate::support::run_printed(&machine.dir, "unshare -rm mount -t tmpfs none .").0 != 0 {
        skipped_tests::skip("this user may not mount a file system");
        return false;
    }
    let binary = raftlog_path();
    std::fs::write(machine.path("script"), format!("raftlog() {{ '{binary}' \"$@\"; }}\n{script}"))
        .unwrap();
    machine.run(0, "unshare -rm sh -ex script");
    true
}

#[test]
fn mount_points_stay_mounted() {
    for part in ["node", "node/server/raft"] {
        let script = format!(
            "cp -a node old; cp -a {part} part; mount -t tmpfs none {part}; cp -a part/. {part}
             raftlog rewind node --skip 16 --out new 2> steps
             eval \"$(grep '^ *raftlog apply' steps)\"
             {SHOWS_SKIP}; mountpoint {part}
             raftlog revert node; diff -r -x .raftlog old node"
        );
        with_mounts(&nomad(), &script);
    }
}

#[test]
fn a_full_disk_changes_nothing_and_the_old_log_can_wait_on_another() {
    let script = "cp -a node old; mount -t tmpfs -o size=1m none node; cp -a old/. node
        raftlog repair node --out new 2> steps; apply=$(grep -o 'raftlog apply.*' steps)
        head -c 16384 /dev/zero > node/room; cat /dev/zero > node/filler || rm node/room
        code=0; eval \"$apply\" || code=$?; test $code = 14; test ! -e node/.raftlog
        diff -r -x filler old node; mkdir elsewhere
        eval \"$apply --keep-in elsewhere\"; cmp new node/raft/raft.db
        cat /dev/zero >> node/filler || true
        code=0; raftlog revert node || code=$?; test $code = 14; cmp new node/raft/raft.db
        rm node/filler; raftlog revert node; diff -r -x .raftlog old node";
    with_mounts(&Machine::with_damaged_dkron(), script);
}

#[test]
fn root_gives_the_new_files_to_the_servers_user() {
    let machine = nomad();
    if machine.path("node").metadata().unwrap().uid() != 0 {
        return skipped_tests::skip("only root can change the owner of a file");
    }
    machine.run(0, "chown -R 65534:65534 node && chmod 640 node/server/raft/raft.db");
    machine.run(0, &format!("umask 077; {SKIP}"));
    assert_eq!(machine.run(0, "find node ! -user 65534"), "");
    assert_eq!(machine.path("node/server/raft/raft.db").metadata().unwrap().mode() & 0o777, 0o640);

    // That user can edit the journal, which root then carries out.
    machine.run(0, r#"mkdir roots && sed -i 's|"path": "server/raft/raft.db"|"path": "../roots/file"|' node/.raftlog/1.applied"#);
    machine.changes_nothing(12, "raftlog revert node", "roots");
}

/// Dgraph takes every `.wal` file below its log for a part of it.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn old_files_are_not_kept_where_the_server_would_read_them() {
    let machine = Machine::with("dgraph-log-made-anew");
    machine.run(0, "mv dgraph*/alpha-1/w . && rm -r dgraph* && raftlog backup w w.tar.gz");
    machine.write_to("w/00001.wal");
    let restored = machine.run_json(0, "raftlog restore w.tar.gz w --in-place --allow-loss");
    assert_eq!(restored["change"]["effect"], "applied");
    assert_eq!(machine.run(0, "find w -name '*.wal'"), "w/00001.wal\n");
    machine.run(0, "raftlog revert w");
}

#[test]
fn a_change_with_a_log_elsewhere_is_reverted_only_in_the_original_node() {
    let machine = Machine::with("etcd-9-wal-dir-3.6");
    machine.run(0, "mv 9-wal-dir-3.6/* .");
    let old = (machine.contents("data"), machine.contents("wal"));
    machine.run(0, "raftlog rewind data --wal-dir wal --before 60 --in-place --allow-loss");
    machine.run(0, "cp -a data data2 && cp -a wal wal2");
    for command in ["revert", "discard"] {
        machine.changes_nothing(12, &format!("raftlog {command} data2 --wal-dir wal2"), "wal");
    }
    machine.run(0, "raftlog revert data --wal-dir wal");
    assert_eq!((machine.contents("data"), machine.contents("wal")), old);
}

const TO_WAL: &str = "raftlog migrate node --to raft-wal --in-place";

fn nomad_on_bolt() -> Machine {
    let machine = Machine::with("nomad-bolt");
    machine.run(0, "mv nomad-bolt node");
    machine
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_fresh_volume_takes_the_new_log_and_keeps_lost_and_found() {
    let script = format!(
        "wal=node/server/raft/wal; mkdir $wal; mount -t tmpfs none $wal; mkdir $wal/lost+found
         {TO_WAL}; test -d $wal/lost+found; raftlog verify --strict node
         raftlog revert node; test -d $wal/lost+found; raftlog verify --strict node
         {TO_WAL}; raftlog migrate node --to boltdb --in-place
         raftlog discard node; test \"$(ls -A $wal)\" = lost+found"
    );
    with_mounts(&nomad_on_bolt(), &script);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_link_to_a_converted_log_is_kept_with_the_old_files() {
    let (machine, log) = (nomad_on_bolt(), "node/server/raft/raft.db");
    machine
        .run(0, &format!("mkdir disk away && mv {log} disk && ln -s \"$PWD/disk/raft.db\" {log}"));
    let old = machine.contents("node");
    let switch = format!(
        "{TO_WAL} --allow-loss other-files && readlink {log} | grep placeholder && raftlog verify --strict node"
    );
    machine.run(0, &format!("{switch} && raftlog revert node && test -L {log}"));
    assert_eq!(machine.contents("node"), old);
    machine.run(0, &format!("{switch} && raftlog discard node --to away"));
    machine.run(0, "raftlog verify --strict node && test -z \"$(ls -A disk)\"");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_old_log_of_a_compaction_is_no_warning_after_a_conversion() {
    let machine = nomad_on_bolt();
    machine.run(0, &format!("raftlog compact node --in-place && {TO_WAL}"));
    machine.run(0, "raftlog verify --strict node && raftlog verify --live node");
    // An archive has no journal. Its times are whole seconds.
    machine.run(0, "touch -d yesterday node/server/raft/raft.db.old");
    machine.run(0, "raftlog backup node a.tar && raftlog verify a.tar");
    // A copy of the node may have other times.
    machine
        .run(0, "touch -d tomorrow node/server/raft/raft.db.old && raftlog verify --strict node");
    machine.run(0, "raftlog discard node && test ! -e node/server/raft/raft.db.old");
}
