//! `--wal-dir` must not hide a log in `member/wal`.

use serde_json::Value;

use crate::support::case::Case;
use crate::support::etcd_builder::WalBuilder;
use crate::support::problem_codes;

const REFUSED: i32 = 12;
const HIDDEN: &str = "solo/member/wal";
const NODE: &str = "solo --wal-dir new-wal";

/// `fixtures/README.md` describes its members. `new-wal` is empty.
fn members() -> Case {
    let case = Case::of("etcd-hidden-log");
    case.run(0, "mkdir new-wal");
    case
}

/// The member `solo` with these logs in `member/wal` and in `new-wal`, and no other files.
fn with_logs(hidden: &WalBuilder, used: &WalBuilder) -> Case {
    let case = Case::empty();
    used.write(&case.path("solo"));
    case.run(0, "mv solo/member/wal new-wal");
    hidden.write(&case.path("solo"));
    case
}

/// The commands of the remedy that `verify` recommends, without those of raftlog, which only read.
fn changes(case: &Case, node: &str) -> Vec<String> {
    let start = case.start(node);
    let steps = start["remedy"]["steps"].as_array().unwrap();
    let commands = steps.iter().filter_map(|step| step["command"].as_str());
    commands.filter(|command| !command.starts_with("raftlog ")).map(str::to_owned).collect()
}

fn findings_about_hidden_log(report: &Value) -> Vec<&Value> {
    let findings = report["findings"].as_array().unwrap().iter();
    findings.filter(|finding| finding["place"]["file"] == HIDDEN).collect()
}

#[track_caller]
fn assert_only_note(case: &Case) {
    let report = case.report(0, &format!("verify {NODE}"));
    let [note] = findings_about_hidden_log(&report)[..] else { panic!("{report}") };
    assert_eq!((&note["code"], &note["severity"]), (&"R117".into(), &"info".into()));
}

#[test]
fn the_log_is_named_if_the_wal_dir_does_not_exist() {
    members().says("verify solo --wal-dir missing", 10, &["solo/member/wal has a log"]);
}

#[test]
fn the_only_log_is_moved_into_an_empty_wal_dir() {
    let case = members();
    let log = case.out("dump solo --output csv");
    let report = case.report(1, &format!("verify {NODE} --before-start"));
    assert_eq!(problem_codes(&report), ["R130"]);
    assert_eq!(findings_about_hidden_log(&report).len(), 1);
    assert_eq!(case.verdict(NODE), "no unknown move-log nothing");
    case.run(0, "cp -a solo/member/snap snap-before");
    case.run(0, &changes(&case, NODE)[0]);
    assert_eq!(case.verdict(NODE), "yes yes");
    assert_eq!(case.out(&format!("dump {NODE} --output csv")), log);
    case.run(0, "diff -r snap-before solo/member/snap");
}

#[test]
fn one_of_several_members_does_not_have_to_rejoin() {
    let case = members();
    case.run(0, "mv n2/member/wal w2 && mv n3/member/wal w3");
    let nodes = "n1 n2 n3 --wal-dir new-wal --wal-dir w2 --wal-dir w3";
    let report = case.report(1, &format!("verify {nodes}"));
    let stores = report["result"]["stores"].as_array().unwrap();
    let answers: Vec<&Value> = stores.iter().map(|store| &store["start"]["answer"]).collect();
    assert_eq!(answers, ["no", "yes", "yes"]);
    for command in ["compare", "recover"] {
        let report = case.report(REFUSED, &format!("{command} {nodes}"));
        assert_eq!(report["findings"][0]["remedy"]["name"], "move-log", "{report}");
    }
    case.run(0, &changes(&case, "n1 --wal-dir new-wal")[0]);
    case.report(0, &format!("compare {nodes}"));
}

#[test]
fn every_other_command_refuses_and_changes_nothing() {
    let case = members();
    case.run(0, "raftlog backup solo b.tar && cp -a solo before && cp -a solo result");
    for command in [
        "inspect solo",
        "dump solo",
        "summary solo",
        "ls solo",
        "get solo k1",
        "compare solo",
        "recover solo",
        "backup solo new.tar",
        "backup solo new.tar --live",
        "repair solo --in-place --allow-loss",
        "repair solo --out new",
        "rewind solo --before 60 --out new",
        "apply result solo --expect 0000000000000000-0 --allow-loss",
        "restore b.tar solo --in-place --allow-loss",
        "migrate solo new --to fastlog",
        "discard solo",
    ] {
        case.says(&format!("{command} --wal-dir new-wal"), REFUSED, &[HIDDEN, "mv -n"]);
    }
    case.says(&format!("verify {NODE} --live"), 1, &[HIDDEN]);
    case.run(0, "diff -r before solo && test ! -e new.tar && test ! -e new && rmdir new-wal");
}

#[test]
fn a_second_log_without_writes_is_set_aside() {
    let case = members();
    let node = "restarted --wal-dir restarted-wal";
    assert_eq!(case.verdict(node), "no unknown move-log nothing");
    case.run(0, "cp -a restarted-wal second");
    let command = &changes(&case, node)[0];
    case.run(0, command);
    // A second run must not set the only log aside.
    assert!(!case.attempt(command).status.success());
    assert_eq!(case.verdict(node), "yes yes");
    case.run(0, "cmp second/*.wal restarted.aside/*.wal");
}

#[test]
fn choosing_one_of_two_logs_with_writes_is_a_loss_and_keeps_the_other() {
    for (choice, kept, other) in [(0, "hidden", "used"), (1, "used", "hidden")] {
        let case = members();
        let node = "parted --wal-dir parted-wal";
        assert_eq!(case.verdict(node), "no unknown choose-log later-writes");
        case.says("backup parted b.tar --wal-dir parted-wal", REFUSED, &["parted/member/wal"]);
        case.run(0, "cp -a parted/member/wal hidden && cp -a parted-wal used");
        let commands = changes(&case, node);
        case.run(0, &commands[choice]);
        assert!(!case.attempt(&commands[1 - choice]).status.success());
        case.run(0, &format!("cmp {kept}/*.wal parted-wal/*.wal"));
        case.run(0, &format!("cmp {other}/*.wal parted.aside/*.wal"));
    }
}

#[test]
fn an_outdated_copy_is_a_note_for_every_command() {
    let case = members();
    case.run(0, "rm -r solo new-wal && mv copied solo && mv copied-wal new-wal");
    assert_only_note(&case);
    assert_eq!(case.verdict(NODE), "yes yes");
    for command in ["verify solo --strict", "inspect solo", "dump solo", "backup solo b.tar"] {
        case.says(&format!("{command} --wal-dir new-wal"), 0, &[HIDDEN]);
    }
    let report = case.report(0, "backup solo c.tar --wal-dir new-wal");
    assert_eq!(findings_about_hidden_log(&report).len(), 1);
    case.run(0, "raftlog restore b.tar back && cmp back/member/wal/*.wal new-wal/*.wal");
}

#[test]
fn a_restore_leaves_an_outdated_copy_a_note() {
    let case = members();
    case.run(0, "raftlog backup solo old.tar && cp -a copied-wal/*.wal copied/member/wal");
    case.run(0, "rm -r solo new-wal && mv copied solo && mv copied-wal new-wal");
    case.says("restore old.tar solo --in-place --allow-loss --wal-dir new-wal", 0, &[HIDDEN]);
    assert_only_note(&case);
    case.report(0, "backup solo b.tar --wal-dir new-wal");
}

#[test]
fn a_backup_has_the_log_of_the_wal_dir_beside_other_files() {
    let case = members();
    case.run(0, "mv solo/member/wal/* new-wal && echo text > solo/notes");
    case.report(0, "backup solo b.tar --wal-dir new-wal");
    case.run(0, "raftlog restore b.tar back && cmp back/member/wal/*.wal new-wal/*.wal");
}

#[test]
fn a_log_that_is_older_than_the_store_points_to_an_unmounted_disk() {
    let case = members();
    case.says("verify copied --wal-dir new-wal", 1, &["is not mounted"]);
}

#[test]
fn another_name_of_the_same_directory_hides_nothing() {
    let case = members();
    case.run(
        0,
        "rmdir new-wal && mv solo/member/wal new-wal && ln -s ../../new-wal solo/member/wal",
    );
    let report = case.report(0, &format!("verify {NODE}"));
    assert!(findings_about_hidden_log(&report).is_empty(), "{report}");
}

#[test]
fn only_an_uncommitted_end_may_be_replaced_by_a_later_leader() {
    let mut used = WalBuilder::with_entries(10, 2);
    used.entries(11..=15, 3);
    used.state(3, 7, 15);
    let mut hidden = WalBuilder::with_entries(10, 2);
    hidden.entries(11..=12, 2);
    let report = with_logs(&hidden, &used).json(&format!("verify {NODE}"));
    assert_eq!(findings_about_hidden_log(&report)[0]["severity"], "info");
    hidden.state(2, 7, 12);
    let report = with_logs(&hidden, &used).report(1, &format!("verify {NODE}"));
    assert_eq!(findings_about_hidden_log(&report)[0]["remedy"]["name"], "choose-log");
}

#[test]
fn a_log_that_was_moved_in_part_is_put_together() {
    let mut log = WalBuilder::with_entries(10, 2);
    log.begin_segment(11);
    log.entries(11..=15, 2);
    log.state(2, 7, 15);
    for (moved, left) in [("0", "1"), ("1", "0")] {
        let case = with_logs(&log, &log);
        let segment = "000000000000000";
        case.run(0, &format!("rm {HIDDEN}/{segment}{moved}-* new-wal/{segment}{left}-*"));
        let report = case.report(1, &format!("verify {NODE}"));
        let remedy = &findings_about_hidden_log(&report)[0]["remedy"];
        assert_eq!((&remedy["name"], &remedy["loses"]), (&"move-log".into(), &"nothing".into()));
        let steps = remedy["steps"].as_array().unwrap();
        case.run(0, steps.iter().find_map(|step| step["command"].as_str()).unwrap());
        assert_eq!(crate::support::names_in(&case.path("new-wal")).len(), 2);
    }
}

#[test]
fn a_copy_from_before_the_oldest_segment_is_outdated() {
    let hidden = WalBuilder::with_entries(10, 2);
    let mut used = WalBuilder::with_entries(20, 2);
    used.begin_segment(21);
    used.entries(21..=30, 2);
    used.state(2, 7, 30);
    used.marker(25, 2);
    used.segments.remove(0);
    let report = with_logs(&hidden, &used).json(&format!("verify {NODE}"));
    assert_eq!(findings_about_hidden_log(&report)[0]["severity"], "info");
    // The other way round, the short log may be a second one with writes of its own.
    let report = with_logs(&used, &hidden).report(1, &format!("verify {NODE}"));
    assert_eq!(findings_about_hidden_log(&report)[0]["remedy"]["name"], "choose-log");
}

#[test]
fn a_member_s_store_is_not_called_a_saved_snapshot() {
    let case = members();
    case.remove(HIDDEN);
    case.says("inspect solo", 10, &["snap/db: the key-value store of an etcd member"]);
}

#[test]
fn repair_reports_the_damage_in_a_wal_dir_once() {
    let case = members();
    case.zero("solo/member/wal/0000000000000000-0000000000000000.wal", 600, 20);
    let at_usual_place = case.json("repair solo --out new --dry-run");
    case.run(0, "rmdir new-wal && mv solo/member/wal new-wal");
    let in_wal_dir = case.json(&format!("repair {NODE} --out new --dry-run"));
    assert_eq!(problem_codes(&at_usual_place), ["R115", "R115"]);
    assert_eq!(problem_codes(&in_wal_dir), ["R115", "R115"]);
}
