//! What people type before they read the help works, or leads to the right command in one step.

use std::process::Command;

use raftlog::fastlog::{FastLog, Options};
use raftlog::model::Durability;

use super::Case;

/// A directory with the node `n1`.
fn with_node() -> Case {
    let case = Case::of("dkron-single");
    let dir = case.dir.parent().unwrap().to_owned();
    std::fs::rename(&case.dir, dir.join("n1")).unwrap();
    Case { dir, ..case }
}

/// The arguments of the last command that a usage error prints.
#[track_caller]
fn hint(case: &Case, typed: &str) -> String {
    let printed = case.says(typed, 2, &[]);
    printed.rsplit_once(" raftlog ").unwrap().1.lines().next().unwrap().to_owned()
}

#[track_caller]
fn follow(case: &Case, arguments: &str) {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("\"$0\" {arguments}"), env!("CARGO_BIN_EXE_raftlog")]);
    let output = shell.current_dir(&case.dir).output().unwrap();
    assert!(output.status.success(), "{arguments}: {output:?}");
}

#[test]
fn a_guess_gets_a_whole_command_that_runs() {
    let case = with_node();
    let log = std::fs::read(case.dir.join("n1/raft/raft.db")).unwrap();
    for (typed, meant) in [
        ("verify n1 --checksums", "verify n1"),
        ("check -data-dir=n1 -o JSON", "verify n1 --output json"),
        ("verify n1 --output report.json", "verify n1 --json > report.json"),
        ("dump --path n1 --csv", "inspect n1 --output csv --entries"),
        ("dump n1 --hardstate", "inspect n1 --state"),
        ("migrate n1", "migrate n1 n1.fastlog --to fastlog"),
        ("migrate n1 b", "migrate n1 b --to fastlog"),
        ("convert --target c --source n1 --to bolt --force", "migrate n1 c --to boltdb"),
        ("save --data-dir n1", "backup n1 n1.tar.gz"),
        ("snapshot restore n1.tar.gz --data-dir n2", "restore n1.tar.gz n2"),
        ("fix n1 d", "repair n1 --out d"),
    ] {
        assert_eq!(hint(&case, typed), meant);
        follow(&case, meant);
    }
    assert_eq!(std::fs::read(case.dir.join("n1/raft/raft.db")).unwrap(), log);
    case.says("verify n1 --checksums", 2, &["always checks"]);
    case.says("migrate a b", 2, &["raft-wal", "boltdb", "redb"]);
}

#[test]
fn a_value_finds_its_flag_and_its_spelling() {
    let case = with_node();
    for (typed, meant) in [
        ("simulate --durability MemFirst", "simulate --strategy mem-first"),
        ("simulate --strategy DiskFirst --disk HDD", "simulate --strategy disk-first --disk hdd"),
        ("simulate --level -1 -o a.html", "simulate --durability -1 --report a.html"),
        ("migrate a b --to FastLog --dry-run", "migrate a b --to fastlog --dry-run"),
        ("migrate a b --format wal", "migrate a b --to raft-wal"),
        ("migrate a b redb", "migrate a b --to redb"),
        ("migrate --from a --to b.redb", "migrate a b.redb --to redb"),
        ("migrate a --output b --to redb", "migrate a b --to redb"),
        ("migrate a b --to raft-fastlog --raft-duration -1", "migrate a b --to raft-fastlog"),
        ("verify n1 --frobnicate", "verify --help"),
        ("migrate a b --to redb --y=false", "migrate --help"),
    ] {
        assert_eq!(hint(&case, typed), meant);
    }
}

#[test]
fn a_guess_never_redirects_into_a_file_that_exists() {
    let case = with_node();
    std::fs::write(case.dir.join("kept.txt"), "kept").unwrap();
    follow(&case, &hint(&case, "verify n1 --out kept.txt"));
    assert_eq!(std::fs::read(case.dir.join("kept.txt")).unwrap(), b"kept");
}

#[test]
fn raft_duration_is_another_name_for_durability() {
    let case = with_node();
    case.says("migrate n1 new --to fastlog --raft-duration -1", 0, &[]);
    let log = FastLog::on_disk(case.dir.join("new"), &Options::default()).unwrap();
    assert_eq!(log.settings().level, Durability::Low);
}
