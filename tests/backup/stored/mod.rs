//! Backups as people make and keep them, and files that a copy has changed.

mod containers;
mod redb_lengths;

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;

use serde_json::Value;

use crate::support::case::Case;
use crate::support::{names_in, problem_codes, raftlog_in};

/// A small node in the directory `n1`.
fn node() -> Case {
    let case = Case::of("badger-beside").in_bash();
    case.stdout(0, "mkdir n1; mv data/raft.db n1");
    case
}

#[test]
fn a_log_wins_over_a_database_that_is_only_recognised() {
    let case = Case::of("badger-beside").in_bash();
    for change in [
        "true",
        r"rm data/MANIFEST; printf '[Version]\n  pebble_version=0.1' > data/OPTIONS-000003",
        r"rm data/OPTIONS*; printf '0123456789abcdef\xde\xc0\xef\xbe' > data/data.mdb",
        "mkdir data/below; mv data/raft.db data/below",
    ] {
        case.stdout(0, change);
        for command in ["verify data", "inspect ."] {
            let report = case.json(command);
            assert_eq!(report["exit_code"], 0, "{change}: {report}");
            assert_eq!(report["source"]["format"], "boltdb");
        }
    }
    case.remove("data/below");
    case.says("verify data", 15, &["LMDB"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_file_name_stops_a_backup_or_costs_its_bytes() {
    let case = node();
    let (long, deep) = ("n".repeat(255), format!("{}/", "d".repeat(90)).repeat(6) + "f");
    let names: [&[u8]; 7] =
        [b"out\r", b"out\n", b"caf\xe9/in", b"a\\b", b"a/b", long.as_bytes(), deep.as_bytes()];
    for (number, name) in names.into_iter().enumerate() {
        let path = case.dir.join("n1").join(OsStr::from_bytes(name));
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, format!("{number}\n")).unwrap();
    }
    for command in ["backup n1 b.tgz", "verify b.tgz", "restore b.tgz back"] {
        let report = case.json(command);
        assert_eq!(report["exit_code"], 0, "{report}");
    }
    let listing = r"list() { find $1 -printf '%P %m %T@\0' | sort -z; }";
    case.stdout(0, &format!("diff -r n1 back; {listing}; cmp <(list n1) <(list back)"));
    case.stdout(0, "raftlog backup n1 - | raftlog restore - piped; diff -r n1 piped");
    // The odd name comes back beside the substitute that tar has unpacked.
    case.stdout(0, r"tar -xf b.tgz; echo 7 > data/$'out\r'; raftlog backup data again.tgz");
    case.stdout(0, "raftlog restore again.tgz again; diff -r data again");
    case.stdout(0, r"cp n1/raft.db $'\xff.db'; raftlog backup $'\xff.db' one.tgz");
    case.stdout(0, "tar -xf one.tgz; cmp data/_.db~* n1/raft.db; raftlog diff one.tgz n1");
    case.stdout(0, r"raftlog restore one.tgz one; cmp one/$'\xff.db' n1/raft.db");
}

#[test]
fn an_odd_name_without_raft_state_comes_back_too() {
    let case = Case::of("nomad-entry-panics").in_bash();
    // This mends the entry, so that the backup has no finding.
    case.stdout(0, "LC_ALL=C sed -i s/Jxb/Job/g nomad/server/raft/raft.db");
    case.stdout(0, r"mkdir -p nomad/alloc/$'\xff'; echo 1 > nomad/alloc/$'\xff/a\\b'");
    case.stdout(0, "raftlog backup nomad b.tar; raftlog restore b.tar back; diff -r nomad back");
}

#[test]
fn the_backup_of_a_damaged_store_names_the_error_and_the_next_step() {
    let case = node();
    case.stdout(0, "truncate -s 8192 n1/raft.db");
    let report = case.json("backup n1 a.tgz");
    assert_eq!(report["exit_code"], 3);
    assert_eq!(problem_codes(&report), ["R119"]);
    case.says("backup n1 b.tgz", 3, &["R119", "next: raftlog verify n1\n"]);
    case.says("verify b.tgz", 1, &["raftlog restore b.tgz restored\n", " raftlog verify restored"]);
}

#[test]
fn a_name_that_ends_in_tar_gets_a_plain_tar() {
    let case = node();
    case.stdout(0, "raftlog backup n1 b.tar; raftlog restore b.tar back; diff -r n1 back");
    assert!(fs::read(case.dir.join("b.tar")).unwrap().starts_with(b"MANIFEST.json"));
    // No note follows, because the name says what the file holds.
    let lines = |name: &str| case.says(&format!("backup n1 {name}"), 0, &[]).lines().count();
    assert_eq!(lines("B.TAR"), lines("c.tar"));
    assert!(fs::read(case.dir.join("B.TAR")).unwrap().starts_with(b"MANIFEST.json"));
}

#[test]
fn a_link_that_is_left_out_leads_to_the_backup_that_excludes_it() {
    let case = node();
    case.stdout(0, "ln -s /dev/null 'n1/a[1]'; echo kept > n1/a1");
    case.says("backup -q n1 a.tgz", 3, &["raftlog backup -q n1 a-2.tgz --exclude "]);
    let report = case.json("backup n1 b.tgz");
    let step = report["next"].as_array().unwrap().last().unwrap();
    case.stdout(0, &format!("{}; tar -tf b-2.tgz data/a1", step["command"].as_str().unwrap()));
}

#[test]
fn the_id_and_the_keys_are_never_offered_for_exclusion() {
    let case = Case::of("keyring-nomad").in_bash();
    let links = "keystore node-id serf.keyring";
    case.stdout(0, &format!("mkdir n1; mv server n1; cd n1/server; rm -rf {links}"));
    case.stdout(0, &format!("for it in {links}; do ln -s nowhere n1/server/$it; done"));
    case.stdout(0, "ln -s /nowhere n1/server/other");
    let report = case.json("backup n1 b.tar");
    let step = report["next"].as_array().unwrap().last().unwrap();
    let flags: Vec<_> = step["command"].as_str().unwrap().split("--exclude ").skip(1).collect();
    assert!(matches!(flags[..], [only] if only.contains("server/other")), "{flags:?}");
}

#[test]
fn a_directory_as_the_target_gets_a_dated_name() {
    let case = node();
    case.stdout(0, "mkdir all; raftlog backup n1 all/; cd n1; raftlog backup . ../all");
    let names = names_in(&case.dir.join("all"));
    assert_eq!(names.len(), 2);
    assert!(names.iter().all(|it| it.starts_with("n1-20") && it.ends_with(".tar.gz")), "{names:?}");
    case.stdout(0, "raftlog verify all/*");
    case.says("backup n1 n1", 12, &[]);
}

#[test]
fn backup_takes_the_flags_of_other_commands() {
    let case = node();
    for typed in ["n1 --out x", "--out x n1", "--data-dir n1 x", "--out=x --data-dir=n1"] {
        assert_eq!(case.json(&format!("backup {typed}"))["result"]["archive"], "x");
        case.remove("x");
    }
    for typed in ["--data-dir n1", "n1", "n1 x --out y"] {
        case.says(&format!("backup {typed}"), 2, &["raftlog backup n1 backup.tar.gz\n"]);
    }
}

#[test]
fn results_go_to_standard_output_whatever_happens_to_another_path() {
    let case = node();
    case.stdout(0, "mkdir -p half/.raftlog.partial");
    for (command, code) in [
        ("verify n1 missing", 10),
        ("verify  n1", 2),
        ("verify --before-start n1 ", 2),
        ("verify -q data n1", 15),
        ("verify --before-start half n1", 12),
        ("compare n1 missing", 4),
    ] {
        let (found, out, err) = raftlog_in(&case.dir, &Vec::from_iter(command.split(' ')));
        assert!(found == code && out.contains("n1"), "{command}: {found}\n{out}\n{err}");
    }
}

#[test]
fn a_summary_may_have_its_keys_in_any_order() {
    let case = node();
    let written = case.stdout(0, "raftlog summary n1");
    let compared = |text: &str| {
        fs::write(case.dir.join("s"), text).unwrap();
        case.json("compare s n1")["result"].take()
    };
    let expected = compared(&written);
    assert_eq!(expected["homes"][0]["kind"], "summary");
    let mut value: Value = serde_json::from_str(&written).unwrap();
    value.sort_all_objects();
    let pretty = format!("{value:#}");
    for text in [
        value.to_string(),
        format!("\u{feff}{}", pretty.replace('\n', "\r\n")),
        format!("Welcome {{\"host\": 1}}\n{pretty}"),
        // As large as the summary of a node with many groups.
        pretty.replace("\"logs\":", &format!("\"logs\":{}", " ".repeat(100_000))),
    ] {
        assert_eq!(compared(&text), expected);
    }
    value["host"] = "another".into();
    for text in [value.to_string(), pretty.repeat(2)] {
        assert_eq!(compared(&text)["homes"], Value::Null);
    }
}
