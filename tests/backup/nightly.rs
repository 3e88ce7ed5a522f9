//! What unattended backups and checks need. `tests/drills/recipes.py` runs the recipes themselves.

use std::os::unix::net::UnixListener;

use crate::support::case::Case;
use crate::support::{self, names_in};

#[test]
fn excluded_files_are_left_out_but_the_log_never_is_in_silence() {
    let shell = Case::with_two_servers();
    shell.run(0, "mkdir -p n/cache/deep && touch n/cache/deep/a n/server/b.tmp n/kept");
    shell.run(
        0,
        "raftlog backup n b.tgz --exclude cache --exclude '*.tmp' && raftlog verify --strict b.tgz",
    );
    let listed = shell.run(0, "tar tf b.tgz");
    assert!(
        listed.contains("kept") && !listed.contains("cache") && !listed.contains(".tmp"),
        "{listed}"
    );
    let (_, _, printed) =
        support::raftlog_in(&shell.dir, &["backup", "n", "c.tgz", "--exclude", "raft.db"]);
    assert!(printed.contains("raft.db") && !shell.path("c.tgz").exists(), "{printed}");
}

#[test]
fn the_files_of_nomads_tasks_cannot_make_a_backup_fail() {
    let shell = Case::with_two_servers();
    shell.run(0, r"mkdir -p n/alloc/a && cd n/alloc/a && mkfifo pipe && ln -s /nowhere link && touch $'odd\n\xff'");
    let _socket = UnixListener::bind(shell.path("n/alloc/a/socket")).unwrap();
    let task = "while :; do echo line >> n/alloc/a/log; touch n/alloc/a/$RANDOM; rm n/alloc/a/[0-9]*; done";
    shell.run(0, &format!("({task}) & trap \"kill $!\" EXIT; raftlog backup n b.tgz"));
    shell.run(0, "raftlog verify --strict n b.tgz && raftlog restore b.tgz r && raftlog diff n r");
}

#[test]
fn a_backup_is_restored_into_a_new_volume() {
    let shell = Case::with_two_servers();
    shell.run(0, "raftlog backup -q d b.tgz && mkdir -p volume/lost+found");
    shell.run(0, "raftlog restore b.tgz volume && raftlog diff d volume");
    assert_eq!(names_in(&shell.path("volume")), ["lost+found", "raft"]);
    shell.run(12, "raftlog restore b.tgz volume");
    if !shell.command("unshare -m true").output().is_ok_and(|it| it.status.success()) {
        return skipped_tests::skip("this user may not mount a file system");
    }
    let script = "mount -t tmpfs none m && raftlog restore b.tgz m && raftlog diff d m && ls -A m";
    shell.prints(0, &format!("mkdir m && unshare -m sh -c '{script}'"), "\nraft\n");
}

#[test]
fn a_backup_tells_its_date_its_node_and_its_last_index() {
    let shell = Case::with_two_servers();
    shell.run(0, "SOURCE_DATE_EPOCH=1700000000 raftlog backup -q n b.tgz");
    let report = support::json(0, &["verify", "--json", support::text(&shell.path("b.tgz"))]);
    let backup = report["result"]["stores"][0]["backup"].to_string();
    for fact in
        ["2023-11-14T22:13:20Z", "6566f5d2-8180-3835-2996-a2199aef1e65", "\"last_index\":76"]
    {
        assert!(backup.contains(fact), "{backup}");
    }
    let metrics = "raftlog verify b.tgz --output prometheus";
    shell.prints(0, metrics, "raftlog_backup_timestamp_seconds{path=\"b.tgz\"} 1700000000\n");
    shell.prints(10, &format!("{metrics} gone"), "raftlog_sound{path=\"gone\"} 0\n");
}

#[test]
fn a_check_before_the_start_stops_only_for_errors() {
    let shell = Case::with_two_servers();
    shell.write_log(&[b"one"]);
    shell.run(3, "mkdir -p new/{lost+found,raft} n/.raftlog.partial && touch new/.keep && echo left > f.db.shrink && raftlog verify f.db");
    shell.run(0, "raftlog verify --before-start f.db new");
    shell.prints(12, "raftlog verify --before-start n", "unfinished");
    shell.run(10, "raftlog verify --before-start misspelt");
    shell.run(1, "truncate -s 20000 d/raft/raft.db && raftlog verify --before-start d");
}
