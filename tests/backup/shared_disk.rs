//! Changes to a node with a link to a disk that other programs use too.

use super::links::{named, report};
use crate::support::archives::{unpack, unpack_file};
use crate::support::case::Case;
use crate::support::{command_after, fixtures};

/// The folders of other programs. Most have a name that some server uses for its state.
const FOLDERS: &str = "app db snap meta p tablets 2026-01-01";

/// Moves `path` to `disk`, and leaves a link.
fn link_to_disk(shell: &Case, path: &str) {
    shell.run(0, &format!("mv {path} disk && ln -s \"$PWD/disk\" {path}"));
}

/// Backs `node` up with the files of other programs in `folders` on the disk, which then change.
fn back_up_and_let_others_write(shell: &Case, node: &str, folders: &str) {
    let each = |script: &str| format!("for it in {folders}; do (cd disk && {script}); done");
    shell.run(0, &each("mkdir $it && echo old | tee $it/orders $it/same $it/sent"));
    shell
        .run(0, &format!("touch disk/app.lock && raftlog backup {node} b.tar && rm disk/app.lock"));
    shell.run(0, &each("echo new | tee $it/orders $it/added && rm $it/sent"));
    shell.run(0, "cp -a disk expected");
}

fn with_etcd() -> Case {
    let shell = Case::with_two_servers();
    unpack_file(&fixtures().join("etcd/cases/etcd-values.tar.gz"), &shell.dir);
    shell.run(0, "mv etcd-values/puts e");
    shell
}

/// With the node `u` of an unknown application, whose log is `u/raft/log`.
fn with_unknown(format: &str) -> Case {
    let shell = Case::with_two_servers();
    let log = crate::support::redb("redb-basic", "synth");
    shell.run(0, "mkdir -p u/raft");
    shell.run(0, &format!("raftlog migrate {} u/raft/log --to {format}", log.display()));
    shell
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_known_server_gets_its_own_files_back_and_other_programs_keep_theirs() {
    for (node, link, log) in [
        ("d", "d/raft", "raft.db"),
        ("n", "n/server", "raft/raft.db"),
        ("n", "n/server/raft", "raft.db"),
    ] {
        let shell = Case::with_two_servers();
        link_to_disk(&shell, link);
        shell.run(0, &format!("echo old > {node}/own"));
        back_up_and_let_others_write(&shell, node, FOLDERS);
        shell.run(0, &format!("echo new > {node}/own && truncate -s +4096 disk/{log}"));
        let restored =
            report(&shell, 3, &format!("restore b.tar {node} --in-place --allow-loss contents"));
        assert_eq!(named(&restored, "warning"), ["app.lock", "orders", "sent"], "{link}");
        shell.run(0, &format!("raftlog discard {node} && diff -r -x .raftlog expected disk"));
        assert_eq!(shell.run(0, &format!("cat {node}/own")), "old\n");
    }
}

fn refused_for(shell: &Case, restore: &str, names: &str) -> String {
    is_refused_for(shell, &format!("restore {restore} --in-place"), names)
}

/// Runs a command that must be refused for exactly these `names`, in their order, and changes nothing.
fn is_refused_for(shell: &Case, command: &str, names: &str) -> String {
    let refusal = shell.run(12, &format!("raftlog {command} --allow-loss"));
    let (_, list) = refusal.split_once("(outside the node: ").expect(&refusal);
    let paths = list.split_once(')').unwrap().0.split(", ");
    let listed = Vec::from_iter(paths.map(|path| path.rsplit('/').next().unwrap()));
    assert_eq!(listed.join(" "), names);
    shell.run(0, "diff -r -x .raftlog expected disk");
    refusal
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn other_files_among_the_segments_and_the_snapshots_need_their_own_consent() {
    let folders =
        "1700000000000.jpg 2026-01-16.tmp 20260101120000 5d41402abc4b2a76b9719d911017c592";
    for link in ["e/member/wal", "e/member/snap", "d/raft/snapshots"] {
        let shell = with_etcd();
        shell.run(0, &format!("mkdir -p {link}"));
        link_to_disk(&shell, link);
        shell.run(0, "echo old > disk/notes");
        back_up_and_let_others_write(&shell, &link[..1], folders);
        shell.run(0, "echo new | tee {disk,expected}/{notes,payroll.csv}");
        let names = format!("{folders} app.lock notes payroll.csv");
        refused_for(&shell, &format!("b.tar {}", &link[..1]), &names);
    }
}

#[test]
fn other_files_in_the_wal_dir_are_not_replaced_without_consent() {
    let shell = with_etcd();
    shell.run(0, "mv e/member/wal disk && echo old > disk/notes");
    shell.run(0, "raftlog backup e b.tar --wal-dir disk && echo new > disk/notes");
    shell.run(0, "cp -a disk expected");
    let refusal = refused_for(&shell, "b.tar e --wal-dir disk", "notes");
    assert!(refusal.contains("/disk/notes"), "{refusal}");
}

#[test]
fn the_backup_of_another_member_is_refused_with_the_other_files_that_it_would_change() {
    let shell = Case::with_two_servers();
    unpack("dkron-3node", &shell.dir);
    shell.run(0, "mkdir -p d/raft/snapshots && raftlog backup dkron-3node/n1 b.tar");
    link_to_disk(&shell, "d/raft/snapshots");
    shell.run(0, "touch disk/payroll.csv && cp -a disk expected");
    let refusal = refused_for(&shell, "b.tar d", "payroll.csv");
    assert!(refusal.contains("does not belong to this node"), "{refusal}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_known_server_on_its_own_disk_gets_every_file_back() {
    for link in ["e/member", "e/member/snap", "e/member/wal", "n/server", "n/server/raft", "d/raft"]
    {
        let (shell, node) = (with_etcd(), &link[..1]);
        shell.run(0, "mkdir -p n/server/raft/snapshots");
        link_to_disk(&shell, link);
        shell.run(0, &format!("raftlog backup {node} b.tar && cp -a disk expected"));
        let later = "e/member/wal/1.tmp e/member/snap/0000000000000009-0000000000000900.snap \
            e/member/snap/0000000000000900.snap.db e/member/snap/tmp123456789 \
            n/server/raft/snapshots/9-900-1700000000000";
        let restore = format!(
            "raftlog restore b.tar {node} --in-place --allow-loss && diff -r -x .raftlog expected disk"
        );
        shell.run(0, &format!("touch {later} && find disk -type f | xargs truncate -s +512"));
        shell.run(0, &restore);
        shell.run(0, &format!("raftlog discard {node} --allow-loss && rm -r disk/*"));
        shell.run(0, &restore);
    }
}

#[test]
fn a_shared_directory_is_not_set_aside_as_a_whole_without_consent() {
    let shell = Case::with_two_servers();
    shell.run(0, "rm -rf n/server/raft/snapshots && raftlog backup n b.tar");
    shell.run(0, "mkdir -p disk/app && echo new > disk/app/orders");
    shell.run(0, "ln -s \"$PWD/disk\" n/server/raft/snapshots");
    shell.prints(12, "raftlog restore b.tar n --in-place --allow-loss", "disk/app");
    shell.run(0, "grep new disk/app/orders");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn unknown_files_of_an_unknown_application_need_their_own_consent() {
    for (format, link) in [("redb", "u/raft"), ("fastlog", "u/raft"), ("fastlog", "u/raft/log")] {
        let shell = with_unknown(format);
        link_to_disk(&shell, link);
        back_up_and_let_others_write(&shell, "u", "app db");
        let refusal = refused_for(&shell, "b.tar u", "app app.lock db");
        refused_for(&shell, "b.tar u --dry-run", "app app.lock db");

        let restored = shell.run(0, command_after(&refusal, "to accept that loss"));
        assert!(restored.contains("another program"), "{restored}");
        assert_eq!(shell.run(0, "cat disk/app/orders disk/db/orders"), "old\nold\n");
        shell.run(0, "raftlog revert u && diff -r -x .raftlog expected disk");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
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

#[test]
fn a_link_with_the_name_of_a_fastlog_is_followed() {
    let shell = with_unknown("fastlog");
    shell.run(0, "mv u/raft/log u/raft/log.fastlog");
    link_to_disk(&shell, "u/raft/log.fastlog");
    shell.run(0, "raftlog verify u && raftlog backup u b.tar && raftlog restore b.tar r");
    shell.run(0, "diff -r disk r/raft/log.fastlog");
}

#[test]
fn what_another_program_has_deleted_does_not_come_back() {
    let shell = Case::with_two_servers();
    link_to_disk(&shell, "d/raft");
    shell.run(0, "mkdir disk/queue && touch disk/queue/job && raftlog backup d b.tar");
    shell.run(0, "rm -r disk/queue");
    assert_eq!(named(&report(&shell, 3, "restore b.tar d --in-place"), "warning"), ["queue"]);
    assert!(!shell.path("disk/queue").exists());
}

#[test]
fn a_link_with_a_name_of_another_servers_state_is_not_written_through() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir disk && echo old | tee disk/db disk/meta");
    shell.run(0, "ln -s ../disk/db d/db && ln -s ../../disk/meta d/raft/meta");
    shell.run(0, "raftlog backup d b.tar && echo new | tee disk/db disk/meta");
    assert_eq!(named(&report(&shell, 3, "restore b.tar d --in-place"), "warning"), ["db", "meta"]);
    assert_eq!(shell.run(0, "cat disk/db disk/meta"), "new\nnew\n");
}

#[test]
fn a_further_log_behind_a_link_may_be_another_programs() {
    let shell = with_unknown("redb");
    shell.run(0, "mv u/raft/log u/raft/raft.redb");
    link_to_disk(&shell, "u/raft");
    shell.run(0, "raftlog backup u b.tar && cp disk/raft.redb disk/other.redb");
    shell.run(0, "cp -a disk expected");
    refused_for(&shell, "b.tar u", "other.redb");
}

#[test]
fn etcd_has_no_files_of_hashicorp_raft() {
    let shell = with_etcd();
    link_to_disk(&shell, "e/member");
    shell.run(0, "raftlog backup e b.tar && touch disk/peers.json && cp -a disk expected");
    refused_for(&shell, "b.tar e", "peers.json");
}

#[test]
fn a_wiped_disk_gets_every_file_of_an_unknown_application_without_consent() {
    let shell = with_unknown("redb");
    link_to_disk(&shell, "u/raft");
    shell.run(0, "echo state > disk/machine && raftlog backup u b.tar && cp -a disk expected");
    shell.run(0, "rm -r disk/* && mkdir {disk,expected}/lost+found");
    shell.run(0, "raftlog restore b.tar u --in-place --allow-loss");
    shell.run(0, "diff -r -x .raftlog expected disk");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_revert_asks_before_it_takes_other_files_from_a_disk_that_was_wiped() {
    for (node, link) in [("d", "d/raft"), ("e", "e/member"), ("u", "u/raft")] {
        let shell = if node == "u" { with_unknown("redb") } else { with_etcd() };
        link_to_disk(&shell, link);
        shell.run(0, "mkdir disk/app && echo old | tee disk/app/orders disk/notes");
        shell.run(0, &format!("raftlog backup {node} b.tar && rm -r disk/*"));
        shell.run(0, &format!("raftlog restore b.tar {node} --in-place --allow-loss"));
        shell.run(0, "echo new | tee disk/app/added disk/notes && cp -a disk expected");

        let refusal = is_refused_for(&shell, &format!("revert {node}"), "app notes");
        assert!(refusal.contains("move them to another directory"), "{refusal}");
        shell.run(0, "mkdir safe && mv disk/app disk/notes safe");
        shell.run(0, &format!("raftlog revert {node} --allow-loss"));
        assert_eq!(shell.run(0, "ls disk"), "");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_revert_asks_before_it_takes_other_files_from_among_the_snapshots() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir -p n/server/raft/snapshots");
    link_to_disk(&shell, "n/server/raft/snapshots");
    shell.run(0, "raftlog migrate n --to raft-wal --in-place --allow-loss");
    shell.run(
        0,
        "mkdir disk/9-900-1700000000000.tmp && touch disk/9-900-1700000000000.tmp/state.bin",
    );
    shell.run(
        0,
        "echo new > disk/payroll.csv && ln -s payroll.csv disk/current && cp -a disk expected",
    );
    let refusal = is_refused_for(&shell, "revert n", "current payroll.csv");
    let reverted = shell.run(0, command_after(&refusal, "to accept that loss"));
    assert!(!reverted.contains("no effect"), "{reverted}");

    shell.run(0, "test ! -e disk/payroll.csv && echo newer > disk/payroll.csv");
    shell.run(0, "rm -r expected && cp -a disk expected");
    is_refused_for(&shell, "revert n --change 2", "payroll.csv");
    shell.run(0, "raftlog revert n --change 2 --allow-loss all,other-files");
    assert_eq!(shell.run(0, "cat disk/current"), "new\n");
}

/// The readers of these formats list every file of their directory.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn other_files_among_those_of_raft_engine_and_rocksdb_need_their_own_consent() {
    for (archive, log) in
        [("raft-engine/rotated", "rotated"), ("rocksdb/openraft", "rocksdb-openraft")]
    {
        let shell = Case::with_two_servers();
        unpack_file(&fixtures().join(format!("{archive}.tar.gz")), &shell.dir);
        shell.run(0, &format!("mkdir u && mv {log} u/log"));
        link_to_disk(&shell, "u/log");
        shell.run(0, "echo old > disk/notes && raftlog backup u b.tar");
        shell.run(0, "echo new | tee disk/notes disk/payroll.csv && cp -a disk expected");
        refused_for(&shell, "b.tar u", "notes payroll.csv");

        shell.run(0, "raftlog restore b.tar u --in-place --allow-loss all,other-files");
        shell.run(0, "echo newer > disk/notes && rm -r expected && cp -a disk expected");
        is_refused_for(&shell, "revert u", "notes");
    }
}

fn with_dqlite() -> Case {
    let shell = Case::with_two_servers();
    unpack_file(&fixtures().join("dqlite/single.tar.gz"), &shell.dir);
    shell.run(
        0,
        "mkdir q && mv single/n1 q/raft && rm q/raft/open-* && truncate -s -30 q/raft/*238",
    );
    shell
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_command_asks_before_it_takes_other_files() {
    let to_raft_wal =
        "raftlog migrate n --to raft-wal --in-place --allow-loss && raftlog discard n";
    for (before, link, command) in [
        ("true", "d/raft", "rewind d --before 20 --in-place"),
        ("mkdir -p d/raft/snapshots", "d/raft/snapshots", "rewind d --before 20 --in-place"),
        (to_raft_wal, "n/server/raft/wal", "migrate n --to boltdb --in-place"),
    ] {
        let (shell, node) = (Case::with_two_servers(), &link[..1]);
        shell.run(0, before);
        link_to_disk(&shell, link);
        shell.run(0, "mkdir disk/app && echo new > disk/app/orders && cp -a disk expected");
        let refusal = is_refused_for(&shell, command, "app");
        let names_entries = refusal.contains("the change loses entries, and ");
        assert_eq!(names_entries, command.starts_with("rewind"), "{refusal}");
        let accept = command_after(&refusal, "to accept that loss");
        let changed = shell.run(0, &format!("{accept}; test ! -e disk/app"));
        assert!(!changed.contains("no effect"), "{changed}");
        shell.run(0, &format!("raftlog revert {node} && diff -r -x .raftlog expected disk"));

        // Only a conversion needs such consent for the node's own files.
        shell.run(0, "rm -r disk/app");
        let consent = if command.starts_with("migrate") { "all,other-files" } else { "all" };
        let again = format!("raftlog {command} --allow-loss {consent}");
        shell.prints(0, &again, "old files");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_revert_behind_a_link_keeps_the_log_directory_that_it_removes() {
    let shell = Case::with_two_servers();
    link_to_disk(&shell, "n/server/raft");
    shell.run(0, "raftlog migrate n --to raft-wal --in-place --allow-loss all,other-files");
    shell.run(0, "truncate -s +4096 disk/wal/*.wal && cp -a disk expected");
    shell.run(0, "raftlog revert n && test ! -e disk/wal && ls disk/.raftlog/2-*/old/wal/*.wal");
    shell.run(0, "raftlog revert n --change 2");
    shell.run(0, "diff -r --no-dereference -x .raftlog expected disk");
}

#[test]
fn a_conversion_is_refused_in_its_dry_run_too_but_not_for_the_archive_of_a_fastlog() {
    let shell = with_unknown("fastlog");
    link_to_disk(&shell, "u/raft/log");
    shell.run(0, "mkdir disk/archive && printf archive > disk/archive.path");
    shell.run(0, "touch disk/payroll.csv && cp -a disk expected");
    let convert = "migrate u u/raft/raft.redb --to redb --in-place";
    is_refused_for(&shell, &format!("{convert} --dry-run"), "payroll.csv");
    shell.run(0, &format!("rm disk/payroll.csv && raftlog {convert}"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_files_of_an_application_on_dqlite_outlast_a_repair_and_its_revert() {
    let in_place = "raftlog repair NODE --in-place --allow-loss";
    let applied = "raftlog repair NODE --out new 2>&1 | grep 'raftlog apply' | sh";
    for (is_linked, node, repair) in [
        (false, "q/raft", in_place),
        (false, "q/raft", applied),
        (true, "q/raft", in_place),
        (true, "q", in_place),
    ] {
        let shell = with_dqlite();
        if is_linked {
            link_to_disk(&shell, "q/raft");
        }
        let in_node = |script: &str| shell.run(0, &format!("cd q/raft && {script}"));
        in_node("mkdir app && echo old | tee app/orders notes && ln -s app current");
        shell.run(0, &format!("{}; test -f q/raft/*237", repair.replace("NODE", node)));
        assert_eq!(in_node("cat current/orders notes"), "old\nold\n", "{node}: {repair}");

        in_node("echo new | tee app/orders app/added notes added");
        shell.run(0, &format!("raftlog revert {node} --allow-loss; test -f q/raft/*238"));
        assert_eq!(in_node("cat current/orders app/added notes added"), "new\n".repeat(4));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_of_dqlite_leaves_the_later_files_of_the_application() {
    let shell = Case::with_two_servers();
    unpack_file(&fixtures().join("dqlite/single.tar.gz"), &shell.dir);
    shell.run(
        0,
        "mv single/n1 q && mkdir q/app && echo old > q/app/orders && raftlog backup q b.tar",
    );
    shell.run(0, "cd q && echo new | tee app/orders app/later later && touch open-99");
    shell.run(0, "raftlog restore b.tar q --in-place --allow-loss && test ! -e q/open-99");
    assert_eq!(shell.run(0, "cat q/app/orders q/app/later q/later"), "old\nnew\nnew\n");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_repair_of_lxd_keeps_its_copy_of_the_database_for_a_revert() {
    let shell = Case::with_two_servers();
    unpack_file(&fixtures().join("dqlite/cases/lxd-db-bin-is-newer.tar.gz"), &shell.dir);
    shell.run(0, "mv lxd-db-bin-is-newer/lxd l");
    shell.run(0, "truncate -s -30 l/database/global/*70 && cp -a l/database/global expected");
    shell.prints(0, "raftlog repair l --in-place --allow-loss", "old files");
    // As the server does when it runs.
    shell.run(0, "cd l/database/global && echo later > db.bin && rm db.bin-wal");
    shell.run(0, "raftlog revert l --allow-loss && diff -r -x .raftlog expected l/database/global");
}

#[test]
fn the_whole_node_is_checked_before_its_wiped_disk_is_restored() {
    let shell = Case::with_two_servers();
    link_to_disk(&shell, "n/server");
    shell.run(0, "raftlog backup n whole.tar && raftlog backup n/server/raft part.tar");
    shell.prints(12, "rm -r disk/* && raftlog restore part.tar n --in-place", "node-id");
    shell.prints(0, "raftlog restore whole.tar n --in-place", "Nomad will start");
}

#[test]
fn a_missing_wal_dir_is_created_by_the_printed_step() {
    let shell = with_etcd();
    shell.run(0, "mkdir disk && mv e/member/wal disk && raftlog backup e b.tar --wal-dir disk/wal");
    let restore = "raftlog restore b.tar e --wal-dir disk/wal --in-place --allow-loss";
    let refusal = shell.run(10, &format!("mv disk/wal expected && {restore}"));
    let step = refusal.lines().find(|line| line.contains("mkdir ")).expect(&refusal);
    shell.run(0, &format!("{step} && {restore} && diff -r -x .raftlog expected disk/wal"));
}
