//! Tests that all commands agree on which files are the node, whatever else its directory holds.

use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::{self, archives};

const SERVERS: [&str; 4] = ["consul", "nomad", "etcd", "vault"];
const APPLICATIONS: [&str; 2] = ["redb", "fastlog"];

/// A directory with the healthy node `data` of a server or an application, and its backup `b.tar`.
fn with_node(kind: &str) -> Case {
    let shell = Case::empty().in_bash();
    if SERVERS.contains(&kind) {
        archives::unpack("one-entry", &shell.dir);
        shell.run(0, &format!("mv one-entry/{kind}/data ."));
    } else {
        support::copy_tree(&support::fixtures().join("openraft"), &shell.path("data"));
    }
    if kind == "fastlog" {
        shell.run(0, "raftlog migrate data --to fastlog --in-place && rm -r data/.raftlog");
    }
    shell.run(0, "raftlog backup data b.tar");
    shell
}

/// The exit code of `verify` and its findings, without their paths.
fn answer(shell: &Case, arguments: &str) -> Value {
    let output = shell.command(&format!("raftlog verify --json {arguments}")).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    json!([output.status.code(), support::problem_codes(&report), report["source"]["format"]])
}

fn move_into(shell: &Case, folder: &str) {
    shell.run(
        0,
        &format!(
            "rm -rf data/.raftlog saved && mv data saved && mkdir data && cp -a saved data/{folder}"
        ),
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_in_place_leaves_a_saved_copy_alone() {
    for kind in SERVERS.into_iter().chain(APPLICATIONS) {
        let shell = with_node(kind);
        for folder in ["old", "incident-7"] {
            move_into(&shell, folder);
            shell.run(0, "raftlog restore b.tar data --in-place --allow-loss || test $? = 3");
            shell.run(0, "raftlog verify --before-start data");
            shell.run(0, &format!("diff -r saved data/{folder} && rm -r data/{folder}"));
            shell.run(0, "diff -r -x .raftlog saved data");
        }
    }
}

#[test]
fn a_restore_from_a_stream_does_not_guess_that_a_subdirectory_is_the_node() {
    let shell = with_node("consul");
    move_into(&shell, "incident");
    shell.prints(12, "cat b.tar | raftlog restore - data --in-place --allow-loss", "data/incident");
    shell.run(0, "diff -r saved data/incident");
}

#[test]
fn a_directory_above_the_node_can_still_be_named() {
    let shell = with_node("consul");
    shell.run(0, "mkdir volume && cp -a data volume/ && rm volume/data/node-id");
    shell.run(0, "raftlog restore b.tar volume --in-place --allow-loss && diff -r -x .raftlog data volume/data");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_change_acts_on_a_copy_unless_it_is_named() {
    for (kind, format) in [("consul", "raft-wal"), ("redb", "fastlog")] {
        let shell = with_node(kind);
        move_into(&shell, "old");
        shell.run(12, &format!("raftlog migrate data --to {format} --in-place"));
        shell.run(12, "raftlog verify --before-start data");
        shell.run(0, "diff -r saved data/old");
        shell.run(0, &format!("raftlog migrate data/old --to {format} --in-place"));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn snapshots_of_the_file_system_are_no_part_of_the_node() {
    for (kind, folder) in [("consul", ".snapshot"), ("redb", ".zfs"), ("fastlog", ".snapshots")] {
        let shell = with_node(kind);
        let snapshot = format!("data/{folder}/hourly.0");
        shell.run(0, &format!("cp -a data saved && mkdir data/{folder} && cp -a saved {snapshot}"));
        shell
            .run(0, &format!("raftlog verify --strict data && raftlog verify --strict {snapshot}"));
        for flag in ["", "--live"] {
            shell.prints(0, &format!("raftlog backup {flag} data c.tar"), folder);
            shell.run(0, "diff <(tar tf b.tar) <(tar tf c.tar) && rm c.tar");
        }
        for flag in ["", "--in-place"] {
            shell.run(10, "rm -r data/* && raftlog verify data");
            shell.run(0, &format!("raftlog restore b.tar data {flag}"));
            shell.run(
                0,
                &format!("diff -r -x .raftlog -x {folder} saved data && diff -r saved {snapshot}"),
            );
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_inside_a_node_does_not_keep_it_from_starting() {
    for kind in ["consul", "redb", "fastlog"] {
        let shell = with_node(kind);
        shell.run(0, "cp -a data saved");
        for folder in ["trial", "old", "raft.bak", "2026-01-31"] {
            shell.run(
                0,
                &format!("cp -a saved data/{folder} && raftlog verify --before-start data"),
            );
        }
    }
}

#[test]
fn a_converted_copy_with_damage_does_not_keep_the_node_from_starting() {
    let shell = with_node("redb");
    shell.run(
        0,
        "cp -a data trial && mv trial data/ && raftlog migrate data/trial --to fastlog --in-place",
    );
    shell.run(0, "raftlog verify data && raftlog verify --before-start data");
    shell.run(0, "rm data/trial/*.fastlog/*.seg && raftlog verify --before-start data");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn copies_beside_the_folder_of_the_log_do_not_keep_the_node_from_starting() {
    for kind in APPLICATIONS {
        let shell = with_node(kind);
        move_into(&shell, "raft");
        shell.run(0, "cp -a data/raft data/old && cp -a data/raft data/raft.bak");
        shell.run(0, "raftlog verify --before-start data");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_dated_copy_of_the_folder_of_the_log_never_becomes_the_node() {
    for (kind, format) in [("consul", "raft-wal"), ("redb", "fastlog"), ("fastlog", "redb")] {
        for copy in ["raft-2024-01-01", "raft.20240101T1200Z", "raft_old"] {
            let shell = with_node(kind);
            if APPLICATIONS.contains(&kind) {
                move_into(&shell, "raft");
            }
            shell.run(0, &format!("cp -a data/raft data/{copy} && cp -a data/raft before"));
            shell.run(0, "raftlog verify --before-start data");
            shell.run(0, "rm -r data/raft && ! raftlog verify --before-start data");
            shell.run(0, "! raftlog verify data");
            shell.run(12, &format!("raftlog migrate data --to {format} --in-place"));
            shell.run(0, &format!("diff -r before data/{copy}"));
        }
    }
}

#[test]
fn a_copy_does_not_stand_in_for_a_destroyed_log() {
    let shell = with_node("redb");
    shell.run(0, "cp -a data trial && mv trial data/ && : > data/raft.redb");
    shell.run(1, "raftlog verify --before-start data");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn shards_below_a_log_are_not_taken_for_copies() {
    for folders in ["shard-1", "7", "groups/users", "tenant1 tenant2"] {
        let shell = with_node("redb");
        shell.run(0, &format!("cd data; for dir in {folders}; do mkdir -p $dir; cp raft.redb $dir; done; truncate -s 9000 $dir/raft.redb"));
        shell.run(12, "raftlog verify --before-start data");
        shell.run(3, "raftlog backup data c.tar");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_place_of_a_node_changes_no_answer_and_a_change_to_a_copy_spares_the_original() {
    for server in SERVERS {
        let shell = with_node(server);
        let expected = answer(&shell, "--before-start data");
        shell.run(0, "cp -a data moving");
        for place in ["old", "raft.bak", "db/snapshots", ".zfs/snapshot/daily"] {
            shell.run(0, &format!("mkdir -p $(dirname {place}) && mv moving {place}"));
            assert_eq!(
                answer(&shell, &format!("--before-start {place}")),
                expected,
                "{server} in {place}"
            );
            shell.run(0, &format!("mv {place} moving"));
        }
        let restore = format!("raftlog restore one-entry/{server}/old.tar.zst");
        shell.run(
            0,
            &format!("cp -a moving data/trial && {restore} data/trial --in-place --allow-loss"),
        );
        shell.run(0, "diff -r -x trial moving data");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn links_have_the_same_roles_with_and_without_live() {
    let cases = [
        ("consul", "raft"),
        ("vault", "vault.db"),
        ("nomad", "server/node-id"),
        ("etcd", "member/wal/*.wal"),
        ("fastlog", "*.fastlog/*1.seg"),
    ];
    for (kind, moved) in cases {
        let shell = with_node(kind);
        shell.run(
            0,
            &format!("cp -a data saved && set -- data/{moved} && mv $1 disk && ln -s $PWD/disk $1"),
        );
        assert_eq!(answer(&shell, "data"), answer(&shell, "--live data"), "{kind}");
        for flag in ["", "--live"] {
            shell.run(0, &format!("raftlog backup {flag} data c.tar && raftlog restore c.tar new"));
            shell.run(0, "diff -r -x '*.tmp' saved new && rm -r c.tar new");
        }
        // A usual name means nothing away from the log.
        shell.run(0, "mkdir data/plugin other && ln -s $PWD/other data/plugin/db");
        for flag in ["", "--live"] {
            shell.run(3, &format!("rm -f c.tar && raftlog backup {flag} data c.tar"));
        }
    }
}

#[test]
fn a_folder_with_a_neutral_name_is_a_copy_only_if_its_contents_show_that() {
    let shell = with_node("redb");
    shell
        .run(0, "mkdir data/eu && cp data/raft.redb data/eu && raftlog verify --before-start data");
    let other = support::fixtures().join("dkron/raft.redb");
    shell.run(0, &format!("cp {} data/eu", other.display()));
    shell.run(12, "raftlog migrate data out --to fastlog");
    shell.run(12, "raftlog restore b.tar data --in-place");
}

#[test]
fn a_node_whose_only_log_is_a_copy_is_not_ok() {
    let shell = with_node("redb");
    move_into(&shell, "old");
    shell.run(3, "raftlog verify data");
    shell.run(3, "raftlog backup data c.tar");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_hidden_snapshots_of_an_application_are_backed_up_and_restored() {
    for file in [".snapshots/state.bin", ".snap/7/state.bin"] {
        let shell = with_node("redb");
        shell.run(0, &format!("mkdir -p $(dirname data/{file}) && echo old > data/{file}"));
        shell.run(0, &format!("raftlog backup data c.tar && echo new > data/{file}"));
        shell.run(
            0,
            &format!("raftlog restore c.tar data --in-place --allow-loss && grep old data/{file}"),
        );
    }
}
