//! A restore in place needs consent to replace a file or a row, even if it loses no entry.

use crate::support::case::Case;
use crate::support::etcd::contents;
use crate::support::raftlog_commands;
use crate::support::redb_builder::{TextRows, write_own_raft};

const RESTORE: &str = "restore b.tar one --in-place";

/// The node `one`, and the backup of a node with five more entries. Each has its own `rows`.
fn nodes(table: &str, rows: [TextRows; 2]) -> Case {
    let case = Case::empty();
    let [own, other] = rows;
    write_own_raft(&case.path("one/raft.redb"), 1..=20, &[(table, own)]);
    write_own_raft(&case.path("two/raft.redb"), 1..=25, &[(table, other)]);
    case
}

fn keys() -> [TextRows; 2] {
    [b"one", b"two"].map(|key| vec![("signing", key.to_vec())])
}

#[track_caller]
fn assert_needs_consent(case: &Case, replaced: &str) {
    let before = contents(&case.path("one"));
    case.says(&format!("{RESTORE} --dry-run"), 12, &[replaced]);
    case.says(&format!("{RESTORE} --allow-loss vote"), 12, &[replaced]);
    let refusal = case.says(RESTORE, 12, &[replaced]);
    assert!(contents(&case.path("one")) == before);
    for flag in ["--allow-loss", "--allow-loss entries"] {
        case.says(&format!("{RESTORE} --dry-run {flag}"), 0, &[replaced]);
    }
    let printed = case.run(0, raftlog_commands(&refusal).last().unwrap());
    assert!(printed.contains(replaced) && !printed.contains("entries, as allowed"), "{printed}");
    assert_eq!(case.report(0, RESTORE)["change"]["effect"], "already-done");
}

#[test]
fn another_file_needs_consent() {
    let case = nodes("kv", [Vec::new(), Vec::new()]);
    case.run(
        0,
        "echo one > one/identity.json; echo two > two/identity.json; raftlog backup two b.tar",
    );
    assert_needs_consent(&case, "identity.json");

    case.run(
        0,
        "echo old > one/tls.key; rm b.tar; raftlog backup one b.tar; echo new > one/tls.key",
    );
    assert_needs_consent(&case, "tls.key");
}

#[test]
fn another_row_needs_consent_on_redb_and_on_fastlog() {
    let split =
        "for n in one two; do raftlog migrate $n --in-place --other-tables-to $n/state.redb; done";
    let own_records = "for n in one two; do raftlog migrate $n --in-place --own-records; done";
    for (table, conversion, replaced) in [
        ("local", ":", "table local"),
        ("local", split, "table local"),
        ("local", own_records, "signing"),
        ("conf", ":", "signing"),
        ("conf", "for n in one two; do raftlog migrate $n --in-place; done", "signing"),
    ] {
        let case = nodes(table, keys());
        case.run(0, &format!("{conversion}; rm -rf */.raftlog; raftlog backup two b.tar"));
        assert_needs_consent(&case, replaced);
    }
}

#[test]
fn added_rows_text_logs_and_equal_files_need_none() {
    let row = |key| (key, b"value".to_vec());
    let case = nodes("kv", [vec![row("b")], vec![row("a"), row("b"), row("c")]]);
    case.run(0, "for n in one two; do echo same > $n/tls.key; echo $n > $n/app.log; done");
    case.run(0, ": > one/empty; echo full | tee two/empty two/new; raftlog backup two b.tar");
    assert_eq!(case.report(0, RESTORE)["change"]["loses"], serde_json::json!([]));
}

#[test]
fn a_damaged_file_needs_none() {
    let case = nodes("kv", keys());
    case.run(
        0,
        "raftlog migrate one --in-place --other-tables-to one/state.redb; raftlog backup one b.tar",
    );
    case.edit("one/state.redb", |bytes| {
        let at = bytes.windows(7).rposition(|window| window == b"signing").unwrap();
        bytes[at] ^= 1;
    });
    case.raftlog(1, "verify one");
    case.run(0, &format!("raftlog {RESTORE}; raftlog verify one"));
}
