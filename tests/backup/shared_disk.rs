//! `restore --in-place` on a node with a link to a disk that other programs use too.

use super::links::{named, report};
use crate::support::archives::unpack_file;
use crate::support::scripts::Shell;
use crate::support::{command_after, fixtures};

/// The folders of other programs. Most have a name that some server uses for its state.
const FOLDERS: &str = "app db snap meta p tablets wal.archive 2026-01-01";

/// Moves `path` to `disk`, and leaves a link.
fn link_to_disk(shell: &Shell, path: &str) {
    shell.run(0, &format!("mv {path} disk && ln -s \"$PWD/disk\" {path}"));
}

/// Backs `node` up with the files of other programs in `folders` on the disk, which then change.
fn back_up_and_let_others_write(shell: &Shell, node: &str, folders: &str) {
    let each = |script: &str| format!("for it in {folders}; do (cd disk && {script}); done");
    shell.run(0, &each("mkdir $it && echo old | tee $it/orders $it/same $it/sent"));
    shell.run(0, &format!("raftlog backup {node} b.tar"));
    shell.run(0, &each("echo new | tee $it/orders $it/added && rm $it/sent"));
    shell.run(0, "cp -a disk expected");
}

fn with_etcd() -> Shell {
    let shell = Shell::new();
    unpack_file(&fixtures().join("etcd/cases/etcd-values.tar.gz"), shell.0.path());
    shell.run(0, "mv etcd-values/puts e");
    shell
}

/// With the node `u` of an unknown application, whose log is `u/raft/log`.
fn with_unknown(format: &str) -> Shell {
    let shell = Shell::new();
    let log = crate::support::redb("redb-basic", "synth");
    shell.run(0, "mkdir -p u/raft");
    shell.run(0, &format!("raftlog migrate {} u/raft/log --to {format}", log.display()));
    shell
}

#[test]
fn a_known_server_gets_its_own_files_back_and_other_programs_keep_theirs() {
    for (node, link, log) in [
        ("d", "d/raft", "raft.db"),
        ("n", "n/server", "raft/raft.db"),
        ("n", "n/server/raft", "raft.db"),
    ] {
        let shell = Shell::new();
        link_to_disk(&shell, link);
        shell.run(0, &format!("echo old > {node}/own"));
        back_up_and_let_others_write(&shell, node, &format!("{FOLDERS} wal"));
        shell.run(0, &format!("echo new > {node}/own && truncate -s +4096 disk/{log}"));
        let restored = report(&shell, 3, &format!("restore b.tar {node} --in-place"));
        assert_eq!(named(&restored, "warning"), ["orders", "sent"], "{link}");
        shell.run(0, &format!("raftlog discard {node} && diff -r -x .raftlog expected disk"));
        assert_eq!(shell.run(0, &format!("cat {node}/own")), "old\n");
    }
}

#[test]
fn other_programs_keep_their_files_among_the_segments_and_the_snapshots() {
    let shell = with_etcd();
    link_to_disk(&shell, "e/member/wal");
    back_up_and_let_others_write(&shell, "e", "app db");
    shell.run(0, "truncate -s +8 $(ls disk/*.wal | tail -1) && touch disk/1.tmp");
    report(&shell, 3, "restore b.tar e --in-place --allow-loss");
    shell.run(0, "diff -r -x .raftlog expected disk");

    let shell = Shell::new();
    shell.run(0, "mkdir -p d/raft/snapshots");
    link_to_disk(&shell, "d/raft/snapshots");
    back_up_and_let_others_write(&shell, "d", "app db");
    shell.run(0, "mkdir disk/9-900-1700000000000.tmp");
    report(&shell, 3, "restore b.tar d --in-place --allow-loss");
    shell.run(0, "diff -r -x .raftlog expected disk");
}

#[test]
fn a_shared_directory_is_not_set_aside_as_a_whole_without_consent() {
    let shell = Shell::new();
    shell.run(0, "rm -rf n/server/raft/snapshots && raftlog backup n b.tar");
    shell.run(0, "mkdir -p disk/app && echo new > disk/app/orders");
    shell.run(0, "ln -s \"$PWD/disk\" n/server/raft/snapshots");
    shell.says(12, "raftlog restore b.tar n --in-place --allow-loss", "snapshots/app");
    shell.run(0, "grep new disk/app/orders");
}

#[test]
fn unknown_files_of_an_unknown_application_need_their_own_consent() {
    for (format, link) in [("redb", "u/raft"), ("fastlog", "u/raft"), ("fastlog", "u/raft/log")] {
        let shell = with_unknown(format);
        link_to_disk(&shell, link);
        back_up_and_let_others_write(&shell, "u", "app db");
        let refusal = shell.run(12, "raftlog restore b.tar u --in-place --allow-loss");
        assert!(refusal.contains("app/") && refusal.contains("db/"), "{refusal}");
        shell.run(12, "raftlog restore b.tar u --in-place --allow-loss --dry-run");
        shell.run(0, "diff -r -x .raftlog expected disk");

        let restored = shell.run(0, command_after(&refusal, "to accept that loss"));
        assert!(restored.contains("another program"), "{restored}");
        assert_eq!(shell.run(0, "cat disk/app/orders disk/db/orders"), "old\nold\n");
        shell.run(0, "raftlog revert u && diff -r -x .raftlog expected disk");
    }
}

#[test]
fn a_disk_with_only_a_log_and_its_snapshots_needs_no_such_consent() {
    for (format, link, file) in [
        ("redb", "u/raft", "log"),
        ("fastlog", "u/raft", "log/anchor.fastlog"),
        ("fastlog", "u/raft/log", "anchor.fastlog"),
    ] {
        let shell = with_unknown(format);
        link_to_disk(&shell, link);
        shell.run(0, "raftlog backup u b.tar && cp -a disk expected");
        shell.run(0, &format!("truncate -s 100 disk/{file}"));
        shell.run(0, "mkdir -p u/raft/snapshots/9-900-1700000000000.tmp");
        shell.run(0, "raftlog restore b.tar u --in-place --allow-loss");
        shell.run(0, "diff -r -x .raftlog expected disk");
    }
}
