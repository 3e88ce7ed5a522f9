//! Backups of directories whose log raftlog cannot read.

use std::fs::OpenOptions;

use serde_json::Value;

use crate::support::case::Case;
use crate::support::lock::ServerLock;
use crate::support::{fixtures, names_in, raftlog_commands};

const UNREAD: [&str; 7] = ["qdrant", "sqlite", "sled", "pebble", "badger", "lmdb", "text"];

/// Directories with the names and the first bytes of several programs' files.
fn directories() -> Case {
    let case = Case::empty();
    case.run(
        0,
        r#"mkdir -p qdrant/wal qdrant/empty sqlite sled pebble badger lmdb text
        echo '{"this_peer_id": 7}' > qdrant/raft_state.json; printf 'wal\0\1\2' > qdrant/wal/open-1
        printf 'SQLite format 3\0\20\0' > sqlite/raft.sqlite; printf '\67\177\6\202' > sqlite/raft.sqlite-wal
        printf 'segment_size: 524288\n' > sled/conf; printf '\377\377\377\377\0\1' > sled/db
        printf '[Version]\n  pebble_version=0.1\n' > pebble/OPTIONS-000003
        printf 'Bdgr\0\0\0\4' > badger/MANIFEST
        printf '0123456789abcdef\336\300\357\276' > lmdb/data.mdb
        echo '{"index": 1}' > text/raft.log
        mkdir -p hiqlite/logs hiqlite/state_machine/db; printf 'HQL_WAL\1' > hiqlite/logs/53.wal
        cp sqlite/raft.sqlite hiqlite/state_machine/db/hiqlite.db"#,
    );
    case
}

#[track_caller]
fn assert_no_claim(case: &Case, report: &Value, archive: &str) {
    assert_eq!(report["backup"]["files_only"], true, "{report}");
    assert!(report["source"]["format"].is_null() && report["source"]["layout"].is_null());
    let manifest = case.stdout(0, &format!("tar -xOf {archive} MANIFEST.json"));
    let manifest: Value = serde_json::from_str(&manifest).unwrap();
    assert_eq!(manifest["format"], "unknown");
    assert!(manifest["layout"].is_null() && manifest["verdict"]["sound"].is_null(), "{manifest}");
}

#[test]
fn a_directory_without_a_readable_log_is_backed_up_verified_and_restored() {
    let case = directories();
    for name in UNREAD {
        let report = case.report(0, &format!("backup {name} {name}.tgz --files-only"));
        assert_no_claim(&case, &report, &format!("{name}.tgz"));
        case.says(&format!("verify --strict {name}.tgz"), 0, &["ok ", "no log was checked"]);
        case.says(&format!("restore {name}.tgz {name}.new"), 0, &["no log was checked"]);
        case.run(0, &format!("diff -r {name} {name}.new"));
    }
    case.run(0, "raftlog backup qdrant - --files-only | tee s | raftlog restore - streamed");
    case.run(0, "diff -r qdrant streamed; raftlog verify - < s");
}

/// A job that keeps the newest archives must not replace good ones with these.
#[test]
fn a_node_that_has_lost_its_files_gets_no_healthy_archive() {
    let case = Case::empty();
    case.run(0, "mkdir -p etcd/member/snap etcd/member/wal app/state_machine");
    case.report(10, "backup etcd a.tgz");
    case.run(0, "echo started > etcd/etcd.log");
    case.report(10, "backup etcd a.tgz");
    case.report(3, "backup app b.tgz");
    case.run(0, "rmdir etcd/member/wal; touch etcd/member/snap/db");
    case.report(3, "backup etcd c.tgz");
}

#[test]
fn a_directory_that_is_in_use_gets_a_warning_without_the_flag() {
    let case = directories();
    let _open = OpenOptions::new().write(true).open(case.path("hiqlite/logs/53.wal")).unwrap();
    case.says("backup hiqlite a.tgz", 3, &["open for writing"]);
}

#[test]
fn hidden_files_are_data_that_a_restore_replaces() {
    let case = Case::empty();
    case.run(0, "mkdir -p n/.data; echo 1 > n/.data/vote; cp -a n old");
    case.run(0, "raftlog backup n a.tgz --files-only; echo 2 > n/.data/vote; echo 2 > n/.data/seg");
    case.raftlog(12, "restore a.tgz n --in-place");
    case.run(0, "raftlog restore a.tgz n --in-place --allow-loss; diff -r -x .raftlog n old");
    case.raftlog(12, "discard n");
    case.run(0, "mkdir kept; raftlog discard n --move-to kept");
}

#[test]
fn a_known_server_is_not_replaced_even_if_its_log_is_lost() {
    let case = Case::at("repair/sole-voters");
    case.run(0, "mkdir -p other/raft; echo 1 > other/raft/log");
    case.run(0, "raftlog backup other a.tgz --files-only");
    case.raftlog(12, "restore a.tgz consul --in-place --allow-loss");
    case.remove("consul/raft/raft.db");
    case.raftlog(12, "restore a.tgz consul --in-place --allow-loss");
}

#[test]
fn the_refusal_prints_a_command_with_the_flag() {
    let case = directories();
    for (archive, flags) in [("a.tgz", ""), ("b.tgz", "--live")] {
        let printed = case.run(10, &format!("raftlog backup qdrant {archive} {flags}"));
        case.run(0, raftlog_commands(&printed)[0]);
        case.out(&format!("verify {archive}"));
    }
}

#[test]
fn an_empty_directory_and_a_single_file_are_refused() {
    let case = directories();
    case.raftlog(10, "backup qdrant/empty a.tgz --files-only");
    case.raftlog(10, "backup sqlite/raft.sqlite a.tgz --files-only");
}

#[test]
fn a_changed_byte_is_damage() {
    let case = directories();
    case.run(0, "raftlog backup qdrant a.tar --files-only; sed -i s/this_peer/that_peer/ a.tar");
    case.raftlog(1, "verify a.tar");
    case.raftlog(1, "restore a.tar new");
}

#[test]
fn commands_that_need_a_log_refuse_the_archive() {
    let case = directories();
    case.out("backup qdrant a.tgz --files-only");
    for command in ["inspect a.tgz", "dump a.tgz", "ls a.tgz", "migrate a.tgz new --to fastlog"] {
        case.says(command, 15, &["restore"]);
    }
}

#[test]
fn the_flag_hides_neither_a_log_nor_damage() {
    let case = Case::with_two_servers();
    case.run(
        0,
        "export SOURCE_DATE_EPOCH=1; raftlog backup d a.tgz; raftlog backup d b.tgz --files-only",
    );
    case.run(0, "cmp a.tgz b.tgz; raftlog backup d live.tgz --files-only --live");
    case.run(0, "truncate -s 20000 d/raft/raft.db; : > n/server/raft/raft.db");
    for node in ["d", "n"] {
        case.raftlog(3, &format!("backup {node} {node}.tgz --files-only"));
        case.raftlog(1, &format!("verify {node}.tgz"));
    }
}

#[test]
fn a_running_program_is_refused() {
    let case = directories();
    case.out("backup sled before.tgz --files-only");
    case.raftlog(15, "backup sled a.tgz --files-only --live");
    let lock = ServerLock::on(case.path("sled/db"));
    case.raftlog(11, "backup sled a.tgz --files-only");
    case.raftlog(11, "backup sled a.tgz --files-only --dry-run");
    case.raftlog(11, "restore before.tgz sled --in-place --allow-loss");
    drop(lock);
    // This program takes no lock, and its log looks like a text log.
    let _writer = OpenOptions::new().append(true).open(case.path("text/raft.log")).unwrap();
    case.raftlog(11, "backup text a.tgz --files-only");
    case.run(
        0,
        "echo kept > text/other; raftlog backup text a.tgz --files-only --exclude raft.log",
    );
}

#[test]
fn the_flag_works_with_the_other_flags_of_backup() {
    let case = directories();
    let plan = case.report(0, "backup qdrant a.tgz --files-only --dry-run");
    assert_eq!(plan["result"]["files"], 2);
    assert!(plan["source"]["format"].is_null() && !case.path("a.tgz").exists());
    let copied = case.report(0, "backup qdrant a.tgz --files-only --copy-to copy");
    case.run(0, "cp -a qdrant original; echo later > qdrant/later");
    case.run(0, copied["next"][0]["command"].as_str().unwrap());
    case.run(0, "raftlog restore a.tgz new; diff -r new original");
    case.run(0, r#"mkdir dated; raftlog verify "$(raftlog backup -q qdrant dated --files-only)""#);
}

#[test]
fn a_restore_in_place_replaces_the_whole_directory_and_can_be_reverted() {
    let case = directories();
    for name in ["qdrant", "pebble"] {
        case.run(0, &format!("rm -rf a.tgz n old new; cp -a {name} n; echo 1 > n/vote"));
        case.run(0, "raftlog backup n a.tgz --files-only; cp -a n old");
        case.run(0, "raftlog restore a.tgz n --in-place");
        case.run(0, "echo 2 > n/vote; mkdir n/later; echo 2 > n/later/segment; cp -a n new");
        case.run(12, "raftlog restore a.tgz n --in-place");
        case.run(0, "raftlog restore a.tgz n --in-place --allow-loss --dry-run; diff -r n new");
        case.run(
            0,
            "raftlog restore - n --in-place --allow-loss < a.tgz; diff -r -x .raftlog n old",
        );
        case.run(0, "raftlog revert n; diff -r -x .raftlog n new");

        // The program runs on the restored files.
        for write in
            ["echo 3 > n/newest", "for file in $(find n/* -type f); do echo 3 >> $file; done"]
        {
            case.run(0, &format!("raftlog restore a.tgz n --in-place --allow-loss; {write}"));
            case.run(12, "raftlog revert n");
            case.run(0, "raftlog revert n --allow-loss; diff -r -x .raftlog n new");
        }
    }
}

#[test]
fn a_restore_in_place_fills_an_empty_volume_and_keeps_excluded_files() {
    let case = directories();
    case.run(0, "echo 1 > qdrant/cache; raftlog backup qdrant a.tgz --files-only --exclude cache");
    case.run(0, "mkdir volume; touch volume/.keep; raftlog restore a.tgz volume --in-place");
    assert_eq!(case.stdout(0, "ls volume"), "empty\nraft_state.json\nwal\n");
    case.run(0, "touch qdrant/later; raftlog restore a.tgz qdrant --in-place --allow-loss");
    assert_eq!(case.stdout(0, "ls qdrant"), "cache\nempty\nraft_state.json\nwal\n");
}

#[test]
fn a_restore_in_place_refuses_another_directory_and_follows_no_link() {
    let case = directories();
    case.out("backup qdrant a.tgz --files-only");
    case.raftlog(12, "restore a.tgz sled --in-place --allow-loss");
    assert_eq!(names_in(&case.path("sled")), ["conf", "db"]);
    case.run(0, "rm -r qdrant/wal; ln -s ../sled qdrant/wal");
    case.raftlog(12, "restore a.tgz qdrant --in-place --allow-loss");
    assert_eq!(names_in(&case.path("sled")), ["conf", "db"]);
}

#[test]
fn an_archive_of_a_recognised_format_is_still_made_without_the_flag_and_restored_in_place() {
    let case = directories();
    assert_eq!(case.report(0, "backup pebble a.tgz")["source"]["format"], "pebble");
    case.run(0, "cp -a pebble old; touch pebble/000004.log");
    case.run(
        0,
        "raftlog restore a.tgz pebble --in-place --allow-loss; diff -r -x .raftlog pebble old",
    );
}

#[test]
fn a_directory_with_names_like_those_of_a_node_needs_no_flag() {
    let case = directories();
    case.run(
        0,
        "touch sled/state_machine; mkdir -p sqlite/a/b/state_machine qdrant/raft/snapshots",
    );
    for name in ["hiqlite", "sled", "sqlite", "qdrant"] {
        let report = case.report(0, &format!("backup {name} {name}.tgz"));
        assert_no_claim(&case, &report, &format!("{name}.tgz"));
        case.out(&format!("verify {name}.tgz"));
    }
    case.out("backup hiqlite live.tgz --live");
}

#[test]
fn the_archive_that_release_0_8_0_called_damaged_because_of_a_name_is_restored() {
    let case = Case::empty();
    std::fs::copy(fixtures().join("unread/hiqlite-0.8.0.tar.gz"), case.path("a.tgz")).unwrap();
    case.run(0, "raftlog verify a.tgz; raftlog restore a.tgz old; cp -a old n");
    case.run(0, "echo later > n/logs/later.wal; raftlog restore a.tgz n --in-place --allow-loss");
    case.run(0, "diff -r -x .raftlog n old");
}

#[test]
fn verify_says_that_the_format_may_be_unknown_before_it_speaks_of_a_lost_log() {
    let printed = directories().run(10, "raftlog verify qdrant");
    let printed = Vec::from_iter(printed.split_whitespace()).join(" ");
    let unknown = printed.find("a format that raftlog does not read").unwrap();
    assert!(unknown < printed.find("has lost its log").unwrap(), "{printed}");
}

#[test]
fn one_unread_file_replaces_a_placeholder_only_with_consent_and_retires_the_fastlog() {
    for target in ["d", "d/raft.redb"] {
        let case = Case::beside("unused-logs");
        case.run(0, "mv 02-json d && raftlog migrate d --in-place && cp -a d before");
        case.raftlog(0, "backup teak-steady/raft.redb f.tar");
        let restore = format!("restore f.tar {target} --in-place");
        case.says(&restore, 12, &["--allow-loss entries,vote"]);
        case.run(0, "diff -r before d");

        case.raftlog(0, &format!("{restore} --allow-loss entries,vote"));
        case.run(0, "cmp teak-steady/raft.redb d/raft.redb && cmp before/config.yml d/config.yml");
        assert!(!case.path("d/raft.redb.fastlog").exists());
        case.raftlog(0, "revert d --allow-loss entries,vote");
        case.run(0, "diff -r -x .raftlog before d");
    }
}

#[test]
fn one_unread_file_beside_the_log_needs_consent_and_leaves_the_log() {
    let case = Case::beside("unused-logs");
    case.run(0, "mv 02-json d && raftlog migrate d --in-place");
    case.run(0, "cp teak-steady/raft.redb other.redb && raftlog backup other.redb f.tar");
    case.run(0, "echo newer > d/other.redb");
    case.raftlog(12, "restore f.tar d --in-place");
    case.raftlog(0, "restore f.tar d --in-place --allow-loss entries,vote");
    case.run(0, "cmp other.redb d/other.redb && test -d d/raft.redb.fastlog");
}
