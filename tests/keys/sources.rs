//! Each kind of source, and each form of the output.

use std::fs;

use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::schema::assert_fits;
use crate::support::{run_printed, succeed};

fn fits(command: &str, printed: &Value) {
    assert_fits(&serde_json::from_str(&succeed(&["schema", command])).unwrap(), printed);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_deleted_value_is_read_from_before_its_deletion() {
    let files = Case::of("consul-small");
    let values = [17, 18]
        .map(|before| files.raftlog(0, &format!("get node app/payments/k1 --before {before}")));
    assert_eq!(values, [("pay-1".into(), String::new()), ("pay-new".into(), String::new())]);
    assert_eq!(files.raftlog(10, "get node app/payments/k1").0, "");
    assert_eq!(files.out("ls node --before 1"), "");
    assert_eq!(
        files.out("ls node app/payments/ --before 10"),
        "app/payments/k1\napp/payments/k2\n"
    );
    files.raftlog(2, "ls node --before 0");
    files.raftlog(12, "ls node --before 21");
    files.raftlog(12, "ls node --until 14:04");
    let exported = files.json("export node --before 18 --key app/payments/k1");
    assert_eq!(
        exported,
        json!([{ "key": "app/payments/k1", "flags": 0, "value": "cGF5LW5ldw==" }])
    );
    fits("export", &exported);
}

#[test]
fn a_time_selects_the_state_after_the_last_entry_up_to_it() {
    let files = Case::of("dkron-jobs");
    let until = |time: &str| files.out(&format!("ls deleted-job --until 2026-12-26T17:13:{time}Z"));
    assert_eq!(until("22.420"), files.out("ls deleted-job --before 141"));
    assert_eq!(["22.420", "22.430"].map(|it| until(it).contains("ajob-003\n")), [true, false]);
}

#[test]
fn a_node_its_backup_and_its_snapshot_have_the_same_keys() {
    let files = Case::of("consul-small");
    files.out("backup node node.tar.gz");
    let listed = files.out("ls node -l");
    assert_eq!(
        listed.lines().next().unwrap().split_whitespace().collect::<Vec<_>>(),
        ["6", "8", "app/web/k1"]
    );
    for source in ["node --live", "node.tar.gz", "saved.snap"] {
        assert_eq!(files.out(&format!("ls {source} -l")), listed, "{source}");
        assert_eq!(files.out(&format!("get {source} app/web/k2")), "keep-2", "{source}");
    }
    assert_eq!(run_printed(&files.dir, "cat saved.snap | raftlog ls - -l").1, listed);
}

#[test]
fn a_snapshot_folder_and_a_store_file_are_sources() {
    let files = Case::of("consul-late");
    let folders = fs::read_dir(files.dir.join("n1/raft/snapshots")).unwrap();
    for name in folders.map(|it| it.unwrap().file_name().into_string().unwrap()) {
        let index: u64 = name.split('-').nth(1).unwrap().parse().unwrap();
        let of_node = files.out(&format!("export n1 --before {}", index + 1));
        assert_eq!(files.out(&format!("export n1/raft/snapshots/{name}")), of_node);
    }
    let files = Case::of("etcd-3.6-secure");
    assert_eq!(files.out("export n1/member/snap/db"), files.out("export n1"));
    let files = Case::of("etcd-snapshot-key");
    assert!(files.out("ls snap.db").contains("/app/key-07\n"));
    assert_ne!(files.out("get snap.db /app/key-07"), "");
}

#[test]
fn a_later_snapshot_gives_the_keys_that_it_dates_earlier_as_uncertain() {
    let files = Case::of("consul-small");
    assert_eq!(files.raftlog(3, "ls saved.snap --before 11").0, "app/web/k1\napp/web/k2\n");
    fits("ls", &files.json("ls saved.snap --before 11"));
}

#[test]
fn keys_are_uncertain_from_the_gap_of_a_restore_until_its_snapshot() {
    let files = Case::of("consul-restored");
    for (before, code) in [(20, 0), (23, 3), (25, 0)] {
        files.raftlog(code, &format!("ls n1 --before {before}"));
    }
}

#[test]
fn json_with_a_name_that_consul_cannot_import_points_to_the_script() {
    let files = Case::of("consul-secure");
    assert!(files.raftlog(0, "export n1 --before 200").1.contains("--output script"));
    assert!(!Case::of("consul-small").raftlog(0, "export node").1.contains("--output script"));
}

#[test]
fn the_history_in_a_store_replaces_an_earlier_state() {
    let files = Case::of("etcd-history");
    let revision = |before: u64| {
        files.json(&format!("ls member1 --before {before}"))["result"]["revision"].take()
    };
    assert_eq!([522, 527, 529].map(revision), [517, 518, 520]);
}

#[test]
fn a_base_of_another_server_or_cluster_is_refused() {
    let (files, other) = (Case::of("consul-small"), Case::of("etcd-3.4-plain"));
    files.raftlog(12, &format!("ls node --base {}", other.dir.join("base.snap").display()));
    Case::of("etcd-3.6-secure")
        .raftlog(12, &format!("ls n1 --base {}", other.dir.join("n1").display()));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_form_has_every_key_and_no_control_character() {
    let files = Case::of("etcd-3.4-plain");
    let odd = |(_, keys): &(u64, super::recorded::Served)| {
        keys.keys().filter(|it| it.iter().any(|it| !(32..127).contains(it))).count()
    };
    let moment = super::recorded::served(&files).into_iter().max_by_key(odd).unwrap();
    assert!(odd(&moment) > 0);
    let (source, keys) = (format!("n1 --before {}", moment.0 + 1), moment.1);
    for (form, header) in [("", 0), (" -l", 0), (" --output jsonl", 0), (" --output csv", 1)] {
        let printed = files.out(&format!("ls {source}{form}"));
        assert_eq!(printed.lines().count(), keys.len() + header, "{form}");
        assert!(!printed.contains(|it: char| it.is_control() && it != '\n'), "{form}");
    }
    fits("ls", &files.json(&format!("ls {source}")));
    let listed = files.out(&format!("ls {source}"));
    for (shown, served) in listed.lines().zip(keys.values()).filter(|(it, _)| it.contains('\\')) {
        let report = files.json(&format!("get {source} --escaped {shown}"));
        let value = super::recorded::bytes(&report["result"]["value_base64"]);
        assert_eq!(served[0], super::recorded::digest(&value));
        fits("get", &report);
    }
}
