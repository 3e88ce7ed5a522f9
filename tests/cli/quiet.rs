//! A healthy run prints its result, and advice only if something is due.

use crate::support::archives::unpack_file;
use crate::support::case::Case;
use crate::support::redb_builder::{openraft_json, openraft_vote, write_redb};
use crate::support::{fixtures, raftlog_commands};

/// The three stopped nodes of an application are backed up, converted and verified.
const MAINTENANCE: &str = r#"set -e; mkdir backups
    for node in n1 n2 n3; do
        cp -r 01-json $node
        raftlog verify $node
        raftlog backup $node backups/$node.tar.gz
        raftlog verify backups/$node.tar.gz
    done
    for node in n1 n2 n3; do
        raftlog inspect $node --json > /dev/null
        raftlog migrate $node --durability high --in-place
        raftlog verify $node
        raftlog inspect $node --json > /dev/null
    done
    raftlog verify n1 n2 n3
    echo done"#;

/// Fixtures, and the path of a healthy node in each.
const SERVERS: [(&str, &str); 5] = [
    ("etcd/etcd34-basic", "etcd34-basic"),
    ("boltdb/dkron-single", "dkron-single"),
    ("boltdb/nomad-bolt", "nomad-bolt"),
    ("boltdb/cases/consul-key-and-snapshot", "consul-key-and-snapshot/consul"),
    ("boltdb/cases/vault-mount", "vault-mount/n1"),
];

fn home_made_logs() -> Case {
    Case::at("embedding/own-records")
}

#[track_caller]
fn assert_no_advice(case: &Case, arguments: &str) {
    let (out, err) = case.raftlog(0, arguments);
    assert_eq!(err, "", "{arguments}");
    assert!(!out.contains("note:"), "{arguments}: {out}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_maintenance_of_three_nodes_takes_at_most_60_lines() {
    let printed = home_made_logs().run(0, MAINTENANCE);
    assert!(printed.lines().count() <= 60, "{printed}");
    assert_eq!(printed.matches("next:").count(), 3, "{printed}");
    assert_eq!(printed.matches("start the FastLog build").count(), 3, "{printed}");
}

#[test]
fn normal_findings_of_a_conversion_need_verbose() {
    let case = Case::empty();
    let records = vec![("vote", openraft_vote(3, 1))];
    write_redb(&case.path("log"), &[("logs", openraft_json(20))], &[("meta", records)]);
    let brief = case.says("migrate log a", 0, &[]);
    assert!(!brief.contains("R110"), "{brief}");
    case.says("migrate log b -v", 0, &["this log has no member list", "R110"]);
    assert_eq!(case.json("migrate log c")["findings"][0]["code"], "R110");
}

#[test]
fn with_json_the_steps_are_only_in_the_json() {
    let case = home_made_logs();
    for (arguments, field) in [("inspect 01-json", "next"), ("migrate 01-json --in-place", "undo")]
    {
        let (out, err) = case.raftlog(0, &format!("{arguments} --json"));
        let report: serde_json::Value = serde_json::from_str(&out).unwrap();
        assert_eq!(err, "", "{arguments}");
        assert!(report[field].to_string().contains("raftlog "), "{report}");
    }
}

#[test]
fn a_converted_node_is_verified_in_one_line() {
    let case = home_made_logs();
    case.says("migrate 01-json --in-place", 0, &["undo: raftlog revert 01-json"]);
    assert_eq!(case.says("verify 01-json", 0, &[]).lines().count(), 1);
    case.says("verify 01-json -v", 0, &["raftlog discard 01-json"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn reading_a_healthy_server_asks_for_nothing() {
    for (fixture, node) in SERVERS {
        let case = Case::at(fixture);
        for command in ["inspect @", "verify @", "diff @ @", "backup @ b.tar", "verify b.tar"] {
            assert_no_advice(&case, &command.replace('@', node));
        }
        let restored =
            case.says("restore b.tar restored", 0, &["do not start a server on this copy"]);
        assert!(raftlog_commands(&restored).is_empty(), "{restored}");
    }
    assert_no_advice(&Case::of("dkron-3node"), "compare n1 n2 n3");
}

#[test]
fn a_warning_of_data_loss_is_repeated_until_the_restored_node_has_run() {
    let case = home_made_logs();
    // Nothing shows how far a wiped node had got.
    case.run(0, "raftlog backup 01-json b.tar; rm 01-json/raft.redb");
    for arguments in ["restore b.tar 01-json --in-place --allow-loss", "verify 01-json"] {
        case.says(arguments, 0, &["other voters have run since the backup", "vote twice"]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_ordinary_rewind_needs_fewer_than_200_words() {
    let moments = ["20", "20", "20", "243", "45 --base vault-mount/base.snap"];
    for ((fixture, node), before) in SERVERS.into_iter().zip(moments) {
        let rewind = format!("rewind {node} --before {before} --out copy");
        let printed = Case::at(fixture).says(&rewind, 0, &["left out"]);
        assert!(printed.split_whitespace().count() < 200, "{printed}");
    }
}

#[test]
fn a_rollback_says_that_it_keeps_the_format() {
    let case = home_made_logs();
    case.run(0, "raftlog migrate 01-json log");
    let printed = case.says("migrate log back --to redb", 0, &["same redb format as the original"]);
    assert_eq!(printed.matches("note").count(), 1, "{printed}");
    assert!(!printed.contains("panics"), "{printed}");
}

#[test]
fn doubts_about_a_layout_are_in_plain_words() {
    let case = home_made_logs();
    unpack_file(&fixtures().join("redb/cases/maintenance.tar.gz"), &case.dir);
    let fields = "is the term: the 1st field (7) or the 3rd field (1)";
    case.says("verify 04-postcard-purged", 3, &[fields]);
    case.says("migrate one-term new", 12, &["term and vote are both 1, so their order is unknown"]);
    case.says("migrate 03-bincode new", 0, &["after a compaction, needs 1 answer"]);
}

#[test]
fn the_backup_of_a_damaged_log_does_not_call_it_purged() {
    let case = home_made_logs();
    case.edit("01-json/raft.redb", |bytes| {
        let entry = br#"{"index":20,"#;
        let start = bytes.windows(entry.len()).position(|window| window == entry).unwrap();
        bytes[start + 30] ^= 1;
    });
    let printed = case.says("backup 01-json b.tar -v", 3, &["R119", "all files in 01-json"]);
    assert!(!printed.contains("is purged"), "{printed}");
}

#[test]
fn the_json_of_a_restore_warns_of_an_old_copy_as_its_text_does() {
    let case = Case::empty();
    std::fs::copy(fixtures().join("rust-app/raft.redb"), case.path("raft.redb")).unwrap();
    case.run(0, "raftlog backup raft.redb b.tar");
    let warning = "do not start a server on this copy";
    case.prints(0, "raftlog restore b.tar first", warning);
    let report = case.report(0, "restore b.tar second");
    assert!(report["next"].to_string().contains(warning), "{report}");
}

#[test]
fn diff_omits_the_fields_that_neither_log_uses() {
    let case = home_made_logs();
    case.run(0, "raftlog migrate 01-json log");
    let printed = case.says("diff 01-json log", 0, &["identical"]);
    assert_eq!(printed.lines().count(), 1, "{printed}");

    let case = Case::of("dkron-3node");
    case.run(0, "raftlog migrate n1 log --to raft-fastlog --allow-loss");
    case.says("diff n1 log", 0, &["the time of each entry"]);
}
