//! Symbolic links, sockets and pipes in a source.

use std::fs;
use std::os::unix::fs::symlink;
use std::os::unix::net::UnixListener;

use serde_json::Value;

use crate::support::archives::unpack_file;
use crate::support::case::Case;
use crate::support::fixtures;

pub(super) fn report(shell: &Case, code: i32, arguments: &str) -> Value {
    shell.run(code, &format!("raftlog {arguments} --json 2>/dev/null")).parse().unwrap()
}

/// The last name of the file of each R117 with this severity, sorted.
pub(super) fn named(report: &Value, severity: &str) -> Vec<String> {
    let findings = report["findings"].as_array().unwrap().iter();
    let chosen = findings.filter(|it| it["code"] == "R117" && it["severity"] == severity);
    let files = chosen.map(|it| it["place"]["file"].as_str().unwrap());
    let mut names: Vec<_> = files.map(|it| it.rsplit('/').next().unwrap().to_owned()).collect();
    names.sort();
    names.dedup();
    names
}

fn target(shell: &Case, link: &str) -> String {
    fs::read_link(shell.path(link)).unwrap().display().to_string()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn sockets_and_pipes_are_named_in_a_note_wherever_they_are() {
    let shell = Case::with_two_servers();
    shell.run(
        0,
        "mkdir -p n/alloc/a && mkfifo n/top.pipe n/server/raft/log.pipe n/alloc/a/task.pipe",
    );
    let _socket = UnixListener::bind(shell.path("n/server/api.sock")).unwrap();
    let names = ["api.sock", "log.pipe", "task.pipe", "top.pipe"];
    for command in
        ["backup n b.tgz", "backup --live n l.tgz", "verify --strict b.tgz", "restore l.tgz r"]
    {
        assert_eq!(named(&report(&shell, 0, command), "info"), names, "{command}");
    }
    for command in ["backup n c.tgz", "verify c.tgz", "restore c.tgz s"] {
        let printed = shell.run(0, &format!("raftlog {command}"));
        assert!(names.iter().all(|name| printed.contains(name)), "{printed}");
    }
    assert_eq!(shell.run(0, "raftlog backup -q n q.tgz"), "");
}

/// Links of every kind that stay inside `d`.
const LINKS: &str = r"cd d && mkdir -p logs/old && echo 1 > app-1.log && ln -s app-1.log app.log &&
    ln -s ./app.log chain && ln -s ../../app.log logs/old/up && ln -s logs/old current &&
    ln -s . self && ln -s ../app.log raft/app.link &&
    ln -s raft/raft.db latest && touch $'t\xff' && ln -s $'t\xff' $'odd\n' &&
    ln -s $(printf './%.0s' {1..70})old logs/far";

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn links_that_stay_inside_are_stored_as_they_are() {
    let shell = Case::with_two_servers();
    shell.run(0, LINKS);
    for (flag, name) in [("", "stopped"), ("--live", "live")] {
        shell.run(0, &format!("raftlog backup {flag} d {name}.tgz"));
        assert_eq!(
            named(&report(&shell, 0, &format!("restore {name}.tgz {name}")), "info"),
            [""; 0]
        );
        shell.run(0, &format!("diff -r --no-dereference d {name}"));
    }
    shell.run(0, "raftlog verify --strict stopped.tgz");
    shell.run(
        0,
        "raftlog inspect live.tgz && raftlog dump live.tgz > /dev/null && raftlog diff d live.tgz",
    );
    shell.run(0, "tar xf stopped.tgz && diff -r --no-dereference -x 'odd*' -x 't*' d data");
    shell.run(0, "tar cf again.tar MANIFEST.json data END.json && raftlog restore again.tar again");
    shell.run(0, "diff -r --no-dereference d again");
}

#[test]
fn a_dangling_link_and_a_loop_are_stored_with_a_note() {
    let shell = Case::with_two_servers();
    shell.run(0, "ln -s rotated d/dangling && ln -s loop d/loop");
    assert_eq!(named(&report(&shell, 0, "backup d b.tgz"), "info"), ["dangling", "loop"]);
    shell.run(0, "raftlog inspect b.tgz; raftlog restore b.tgz r && diff -r --no-dereference d r");

    let log = fixtures().join("dkron/raft.redb");
    shell.run(0, &format!("mkdir a && cp {} a && ln -s loop a/loop", log.display()));
    shell.run(0, "raftlog backup a a.tgz && raftlog inspect a.tgz");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn broken_links_among_the_files_of_a_log_stop_no_backup() {
    for (fixture, node) in [
        ("raft-engine/tikv", "tikv"),
        ("dqlite/single", "single/n1"),
        ("rocksdb/tikv-raftdb", "."),
        ("d-engine/file-plain", "."),
        ("dgraph/snapshot", "."),
        ("raft-wal/wal-prefix", "."),
    ] {
        let temp = tempfile::tempdir().unwrap();
        unpack_file(&fixtures().join(format!("{fixture}.tar.gz")), temp.path());
        let case = Case::owning(temp);
        let before = case.json(&format!("verify {node}"));
        let file = before["source"]["files"][0]["path"].as_str().unwrap();
        let dir = case.dir.join(file).parent().unwrap().to_owned();
        symlink("gone", dir.join("dangling")).unwrap();
        symlink("loop", dir.join("loop")).unwrap();
        let target = tempfile::tempdir().unwrap();
        let report = case.json(&format!("backup {node} {}/b.tar.zst", target.path().display()));
        assert!(matches!(report["exit_code"].as_u64(), Some(0 | 3)), "{fixture}: {report}");
        assert!(target.path().join("b.tar.zst").is_file(), "{fixture}");
    }
}

#[test]
fn a_link_to_the_log_is_no_second_log_in_a_live_copy() {
    let shell = Case::with_two_servers();
    shell.run(0, "ln -s raft/raft.db d/latest.db && ln -s raft.db d/raft/own.db");
    shell.run(0, "raftlog verify --strict --live d && raftlog backup --live d b.tgz");
    shell.run(0, "raftlog verify --strict b.tgz && raftlog restore b.tgz r");
    assert_eq!(target(&shell, "r/latest.db"), "raft/raft.db");
    assert_eq!(target(&shell, "r/raft/own.db"), "raft.db");
}

/// Runs `check` on the node `d`, with its log in each format, after `arrange` has run in that directory.
fn with_linked_log(arrange: &str, check: impl Fn(&Case)) {
    for format in ["boltdb", "redb", "fastlog"] {
        let shell = Case::with_two_servers();
        if format != "boltdb" {
            let log = fixtures().join("openraft/raft.redb");
            shell.run(0, &format!("raftlog migrate {} new --to {format}", log.display()));
            shell.run(0, "rm -r d && mkdir -p d/raft && mv new d/raft/raft.db");
        }
        shell.run(0, &format!("cd d && {arrange}"));
        check(&shell);
    }
}

const LINKS_INSIDE: [&str; 2] = [
    "mv raft real && ln -s real raft",
    "mkdir -p disk/1 && mv raft disk/1 && ln -s \"$PWD/disk/1/raft\" raft",
];

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_that_its_server_reaches_through_a_link_is_no_copy() {
    let outside = "mv raft ../outside && ln -s ../outside raft && ln -s raft/raft.db latest.db";
    for arrange in LINKS_INSIDE.into_iter().chain([outside]) {
        with_linked_log(arrange, |shell| {
            for (flag, name) in [("", "stopped"), ("--live", "live")] {
                shell.run(0, &format!("raftlog verify --strict {flag} d"));
                shell.run(0, &format!("raftlog backup {flag} d {name}.tar"));
                shell.run(0, &format!("raftlog restore {name}.tar {name}"));
                shell.run(0, &format!("raftlog verify --strict {name} && diff -r d {name}"));
            }
        });
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_file_behind_a_link_is_stored_once() {
    for (arrange, second_name, to_log) in [
        (
            "mkdir store && mv raft/raft.db store && ln -s ../store/raft.db raft/",
            "store/raft.db",
            "../raft/raft.db",
        ),
        (
            "mv raft real && ln -s real raft && cd raft && mv raft.db bolt && ln -s bolt raft.db",
            "raft/bolt",
            "raft.db",
        ),
    ] {
        let shell = Case::with_two_servers();
        shell.run(0, &format!("cd d && {arrange}"));
        for (flag, name) in [("", "stopped"), ("--live", "live")] {
            shell.run(0, &format!("raftlog verify --strict {flag} d"));
            shell.run(0, &format!("raftlog backup {flag} d {name}.tar"));
            shell.run(0, &format!("raftlog restore {name}.tar {name}"));
            shell.run(0, &format!("raftlog verify --strict {name} && diff -r d {name}"));
            assert_eq!(target(&shell, &format!("{name}/{second_name}")), to_log);
        }
        shell.run(0, ": > d/raft/raft.db && raftlog restore live.tar d --in-place --allow-loss");
        shell.run(0, "test -L d/raft/raft.db && diff -r -x .raftlog d live");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_log_of_a_server_may_be_in_an_unrelated_folder() {
    for (name, noted) in [("raft", ["pipe", "raft"]), ("other", ["other", "pipe"])] {
        let shell = Case::with_two_servers();
        shell.run(0, &format!("cd n && mkdir disk && mv server/raft disk/{name}"));
        shell.run(0, &format!("ln -s ../disk/{name} n/server/raft && mkfifo n/server/raft/pipe"));
        for (flag, copy) in [("", "stopped"), ("--live", "live")] {
            shell.run(0, &format!("raftlog verify --strict {flag} n"));
            let backup = report(&shell, 0, &format!("backup {flag} n {copy}.tar"));
            assert_eq!(named(&backup, "info"), noted);
            shell.run(0, &format!("raftlog restore {copy}.tar {copy}"));
            shell.run(0, &format!("raftlog verify --strict {copy} && diff -r -x pipe n {copy}"));
        }
    }
}

#[test]
fn a_linked_folder_above_the_log_is_a_part_of_the_source() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir disk && mv n/server disk && ln -s ../disk/server n/server");
    shell.run(0, "test -f n/server/node-id && mkdir disk/server/backups");
    assert_eq!(shell.run(0, "raftlog backup -q n b.tar"), "");
    for flag in ["", "--live"] {
        shell.run(12, &format!("raftlog backup {flag} n disk/server/backups/b.tar"));
    }
    assert_eq!(crate::support::names_in(&shell.path("disk/server/backups")), [""; 0]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_whose_disk_is_not_mounted_will_not_start_but_can_be_backed_up() {
    let shell = Case::with_two_servers();
    unpack_file(&fixtures().join("boltdb/cases/vault-only-voter-log-deleted.tar.gz"), &shell.dir);
    shell.run(0, "mv n1 v && rm -r v/raft && ln -s ../unmounted/raft v/raft");
    let verified = report(&shell, 1, "verify --before-start v");
    assert_eq!(verified["result"]["stores"][0]["start"]["answer"], "no", "{verified}");
    let backup = report(&shell, 3, "backup v b.tar");
    assert_eq!(named(&backup, "warning"), ["raft"]);
    assert!(!backup["next"].to_string().contains("--exclude"), "{backup}");
    shell.run(0, "tar xf b.tar && cmp v/vault.db data/vault.db");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_in_place_keeps_the_file_behind_a_later_link() {
    let shell = Case::with_two_servers();
    unpack_file(&fixtures().join("etcd/etcd34-snap.tar.gz"), &shell.dir);
    shell.run(0, "mv etcd34-snap e && raftlog backup e b.tar && cp e/member/snap/db whole");
    shell.run(0, "cd e/member/snap && mv db db.real && ln -s db.real db && touch later.tmp");
    shell.run(0, "raftlog restore b.tar e --in-place --allow-loss && cmp whole e/member/snap/db");
}

#[test]
fn a_restore_in_place_says_that_it_replaces_a_broken_link() {
    let shell = Case::with_two_servers();
    shell.run(0, "raftlog backup d b.tar && ln -sf ../../unmounted/raft.db d/raft/raft.db");
    let restored = report(&shell, 0, "restore b.tar d --in-place --allow-loss");
    assert_eq!(named(&restored, "info"), ["raft.db"]);
    shell.run(0, "raftlog verify --strict d");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_linked_store_of_etcd_survives_a_restore_in_place_and_its_revert() {
    for target in ["db.real", "../../../disk/db"] {
        let shell = Case::with_two_servers();
        unpack_file(&fixtures().join("etcd/etcd34-snap.tar.gz"), &shell.dir);
        shell.run(0, "mv etcd34-snap e && mkdir disk");
        shell.run(0, &format!("cd e/member/snap && mv db {target} && ln -s {target} db"));
        shell.run(0, "raftlog backup e b.tar");
        // Zeros at the end stand for what etcd writes, first before the restore and then after it.
        let runs = "truncate -s +4096 e/member/snap/db";
        shell.run(0, &format!("{runs} && touch e/member/snap/later.tmp && cp -aL e before"));
        shell.run(0, "raftlog restore b.tar e --in-place --allow-loss");
        shell.run(0, &format!("{runs} && {runs} && raftlog revert e --allow-loss"));
        shell.run(0, "test -L e/member/snap/db && diff -r -x .raftlog before e");
    }
}

#[test]
fn the_old_files_behind_a_link_to_the_snapshots_are_no_snapshot() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir -p disk/lost+found && rm -rf d/raft/snapshots");
    shell.run(0, "ln -s ../../disk d/raft/snapshots && raftlog backup d b.tar");
    shell.run(
        0,
        "mkdir disk/9-999-1700000000000.tmp && raftlog restore b.tar d --in-place --allow-loss",
    );
    shell.run(0, "test -d disk/.raftlog && raftlog verify --strict d");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_in_place_keeps_the_link_to_the_log() {
    for arrange in LINKS_INSIDE {
        with_linked_log(arrange, |shell| {
            shell.run(0, "raftlog backup d b.tar && cp -aL d whole && rm -r d/raft/raft.db");
            shell.run(0, "raftlog restore b.tar d --in-place --allow-loss");
            shell.run(0, "raftlog verify --strict d && diff -r -x .raftlog whole d");
            assert!(shell.path("d/raft").is_symlink());
        });
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_in_place_names_the_broken_link_to_the_log() {
    for remedy in ["mkdir d/real", "rm d/raft"] {
        with_linked_log(LINKS_INSIDE[0], |shell| {
            shell.run(0, "raftlog backup d b.tar && cp -aL d whole && rm -r d/real");
            let restore = "raftlog restore b.tar d --in-place --allow-loss";
            shell.prints(12, restore, "d/raft: this symbolic link");
            shell.run(0, &format!("{remedy} && {restore}"));
            shell.run(0, "raftlog verify --strict d && diff -r -x .raftlog whole d");
        });
    }
}

#[test]
fn a_broken_link_to_a_transient_file_is_no_warning() {
    let shell = Case::with_two_servers();
    shell.run(0, "ln -s app-1.log d/app && ln -s rotated d/latest.log");
    shell.run(0, "ln -s app.log.1 d/raft/previous && ln -s app.log-20260101.gz d/raft/oldest");
    shell.run(0, "ln -s gone d/api.sock && ln -s gone d/agent.pid && raftlog backup d b.tgz");
    shell.run(0, "raftlog verify --strict d b.tgz");
    shell.run(3, "ln -s gone d/raft/other && raftlog verify d");
}

#[test]
fn a_broken_link_inside_the_node_is_a_warning_only_if_its_server_may_need_the_name() {
    let shell = Case::with_two_servers();
    shell.run(0, "ln -s 12345 d/lock && ln -s nothing n/current");
    shell.run(0, "raftlog backup d d.tgz && raftlog verify --strict d d.tgz && raftlog verify n");
    for link in ["n/server/serf", "n/server/raft/other", "d/snapshots", "d/serf"] {
        let node = &link[..1];
        shell.run(0, &format!("rm -rf {link} && ln -s gone {link}"));
        shell.prints(3, &format!("raftlog verify {node}"), "a broken link");
        shell.run(0, &format!("rm {link}"));
    }
    shell.prints(3, "mkdir d/disk && ln -s disk/data d/data && raftlog verify d", "a broken link");
}

#[test]
fn a_server_does_not_start_with_a_broken_link_in_place_of_its_snapshots() {
    let shell = Case::with_two_servers();
    unpack_file(&fixtures().join("etcd/etcd34-snap.tar.gz"), &shell.dir);
    for (node, folder) in
        [("d", "raft/snapshots"), ("n", "server/raft/snapshots"), ("etcd34-snap", "member/snap")]
    {
        let link = format!("{node}/{folder}");
        shell.run(0, &format!("mkdir -p {link} disk && mv {link} disk/{node}"));
        shell.run(0, &format!("ln -s \"$PWD/mounted/{node}\" {link}"));
        let verify = format!("verify --before-start {node}");
        let verified = report(&shell, 1, &verify);
        assert_eq!(verified["result"]["stores"][0]["start"]["starts"], "no", "{verified}");
        assert_eq!(named(&verified, "error"), [folder.rsplit('/').next().unwrap()]);
        shell.prints(1, &format!("raftlog {verify}"), "mount it");
        shell.run(0, &format!("mv disk mounted && raftlog {verify} && rm -r mounted"));
    }
}

#[test]
fn no_start_is_promised_if_the_store_of_etcd_is_a_broken_link() {
    let shell = Case::with_two_servers();
    crate::support::archives::unpack("one-entry", &shell.dir);
    // This log has every entry, so etcd would rebuild a store that is merely missing.
    shell.run(0, "mv one-entry/etcd/data e && ln -sf /unmounted/db e/member/snap/db");
    let verified = report(&shell, 3, "verify e");
    assert_eq!(verified["result"]["stores"][0]["start"]["answer"], "unknown", "{verified}");
}

#[test]
fn a_restore_in_place_keeps_an_absolute_link_that_has_not_changed() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir d/conf && ln -s \"$PWD/d/conf\" d/etc && raftlog backup d b.tar");
    let before = target(&shell, "d/etc");
    shell.run(0, "raftlog restore b.tar d --in-place");
    assert_eq!(target(&shell, "d/etc"), before);
}

#[test]
fn an_absolute_link_leads_into_the_restored_copy() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir d/logs && echo 1 > d/a && ln -s \"$PWD/d/a\" d/logs/absolute && ln -s ../d/a d/around");
    assert_eq!(named(&report(&shell, 0, "backup d b.tgz"), "info"), ["absolute", "around"]);
    shell.run(0, "raftlog restore b.tgz r");
    assert_eq!([target(&shell, "r/logs/absolute"), target(&shell, "r/around")], ["../a", "a"]);
}

#[test]
fn a_link_that_leaves_is_reported_and_never_followed() {
    let shell = Case::with_two_servers();
    // The name of a directory above the node does not make its links those of the server.
    shell.run(
        0,
        "mkdir -p db disk && mv d db/ && echo 1 > secret && cd db/d && ln -s ../../secret out &&
        ln -s . self && ln -s self/../.. up && echo 2 > own &&
        mv raft ../../disk/ && ln -s ../../disk/raft raft && ln -s ../own raft/beside",
    );
    for command in
        ["backup db/d b.tgz", "backup --live db/d l.tgz", "verify b.tgz", "restore b.tgz r"]
    {
        assert_eq!(
            named(&report(&shell, 3, command), "warning"),
            ["beside", "out", "up"],
            "{command}"
        );
    }
    assert_eq!(crate::support::names_in(&shell.path("r")), ["own", "raft", "self"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_in_place_replaces_links_and_not_their_targets() {
    let shell = Case::with_two_servers();
    shell.run(0, LINKS);
    shell.run(0, "raftlog backup d b.tgz && cp -a d whole && echo kept > outside && cd d &&
        rm -r logs self chain && echo file > chain && ln -sfn ../outside app.log && cp -a . ../before");
    let planned = report(&shell, 0, "restore b.tgz d --in-place --allow-loss --dry-run")["change"]
        ["paths"]
        .take();
    assert_eq!(planned.as_array().unwrap().len(), 4, "{planned}");
    shell.run(
        0,
        "raftlog restore b.tgz d --in-place --allow-loss && diff -r --no-dereference -x .raftlog whole d",
    );
    assert_eq!(fs::read_to_string(shell.path("outside")).unwrap(), "kept\n");
    assert_eq!(report(&shell, 0, "restore b.tgz d --in-place")["change"]["effect"], "already-done");
    shell.run(0, "raftlog revert d && diff -r --no-dereference -x .raftlog before d");
    shell.run(0, "mkdir new && raftlog restore b.tgz new --in-place");
    shell.run(0, "diff -r --no-dereference -x .raftlog whole new");
}

#[test]
fn a_restore_in_place_writes_through_no_link_beside_the_log() {
    let shell = Case::with_two_servers();
    shell.run(0, "echo 1 > d/raft/raft.db.txt && raftlog backup d b.tgz && echo kept > outside");
    shell.run(0, "ln -sf ../../outside d/raft/raft.db.txt");
    assert_eq!(named(&report(&shell, 3, "restore b.tgz d --in-place"), "warning"), ["raft.db.txt"]);
    assert_eq!(fs::read_to_string(shell.path("outside")).unwrap(), "kept\n");
    assert_eq!(target(&shell, "d/raft/raft.db.txt"), "../../outside");
}

#[test]
fn a_link_to_an_excluded_file_is_reported() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir d/conf && echo 1 > d/conf/id && ln -s conf/id d/id");
    for command in ["backup d b.tgz --exclude conf", "backup --live d l.tgz --exclude conf"] {
        assert_eq!(named(&report(&shell, 3, command), "warning"), ["id"], "{command}");
    }
}

#[test]
fn a_restore_in_place_follows_a_link_among_the_files_of_the_log() {
    let shell = Case::with_two_servers();
    let node = crate::support::dumps::unpacked("dqlite", "recovered", &shell.dir).join("n2");
    fs::rename(node, shell.path("q")).unwrap();
    shell.run(0, "raftlog backup q b.tgz || [ $? = 3 ]");
    shell.run(
        0,
        "mv q/info.yaml original && echo wrong > elsewhere && ln -s ../elsewhere q/info.yaml",
    );
    shell.run(0, "raftlog restore b.tgz q --in-place || [ $? = 3 ]");
    shell.run(0, "cmp original q/info.yaml");
}

#[test]
fn discard_moves_the_links_that_a_restore_has_replaced() {
    let shell = Case::with_two_servers();
    shell.run(0, "echo 1 > d/a && echo 2 > d/b && ln -s a d/current && raftlog backup d b.tgz");
    shell.run(0, "ln -sf b d/current && raftlog restore b.tgz d --in-place --allow-loss");
    shell.run(0, "mkdir old && raftlog discard d --move-to old");
    assert_eq!(shell.run(0, "readlink old/*/current").trim(), "b");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_broken_link_among_the_snapshots_of_etcd_does_not_stop_a_backup() {
    let shell = Case::with_two_servers();
    crate::support::archives::unpack_file(&fixtures().join("etcd/etcd34-snap.tar.gz"), &shell.dir);
    shell.run(0, "mv etcd34-snap e && ln -sf gone e/member/snap/*0065.snap");
    shell.prints(3, "raftlog verify e", "0065.snap");
    shell.prints(3, "raftlog backup e e.tar", "0065.snap");
    shell.run(0, "tar -tf e.tar | grep 012f.snap");
}
