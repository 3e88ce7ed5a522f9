//! Tests `migrate` from redb logs to formats that cannot hold them unchanged, such as the stores of
//! hashicorp/raft.

use serde_json::{Value, json};

use super::migrate_after_dry_run;
use crate::support;
use crate::support::codes::{FALLING_TERM, UNKNOWN_MEMBERS};
use crate::support::{run_json, text};

#[test]
fn an_openraft_log_with_index_0_is_refused_for_hashicorp_stores() {
    let dir = tempfile::tempdir().expect("directory");
    let (into, fastlog) = (dir.path().join("into"), dir.path().join("x.fastlog"));
    let path = support::redb("redb-real", "real-tatara-full");
    assert_eq!(migrate_after_dry_run(&path, &fastlog, &["--to", "fastlog"]).0, 0);
    let losses = ["--allow-loss", "unknown-fields,vote-candidate"];
    for source in [&path, &fastlog] {
        for target in
            [&["--to", "boltdb"][..], &["--to", "redb", "--to-redb-schema", "raft-boltdb"]]
        {
            let (code, done) = migrate_after_dry_run(source, &into, &[target, &losses].concat());
            assert_eq!(code, 12, "{done}");
            assert!(done["error"]["message"].to_string().contains("begins at index 1"), "{done}");
        }
    }
}

#[test]
fn falling_terms_must_be_accepted_if_another_program_will_use_the_log() {
    let dir = tempfile::tempdir().expect("directory");
    let path = support::redb("redb-real", "real-sorock-unclean");
    let flags = ["--to", "boltdb", "--group", "1", "--allow-loss", "unknown-fields,groups"];
    let into = dir.path().join("into.db");
    assert_eq!(migrate_after_dry_run(&path, &into, &flags).0, 1);
    assert!(!into.exists());
    let accepted = [&flags[..], &["--accept", FALLING_TERM]].concat();
    assert!([0, 3].contains(&migrate_after_dry_run(&path, &into, &accepted).0));
    // FastLog preserves the log as the original program wrote it, so falling terms are only a
    // warning.
    assert_eq!(
        migrate_after_dry_run(&path, &dir.path().join("x.fastlog"), &["--to", "fastlog"]).0,
        3
    );
}

#[test]
fn a_term_in_json_is_converted_for_other_stores() {
    let dir = tempfile::tempdir().expect("directory");
    let path = support::redb("redb-schema", "json-object");
    for target in ["boltdb", "raft-wal", "raft-fastlog"] {
        let into = dir.path().join(target);
        let flags = ["--to", target, "--allow-loss", "unknown-fields"];
        let (code, done) = migrate_after_dry_run(&path, &into, &flags);
        assert_eq!(code, 0, "{target}: {done}");
        let (_, shown) = run_json(&["inspect", text(&into)]);
        let hard = &shown["result"]["groups"][0]["hard_state"];
        assert_eq!((&hard["term"], &hard["vote"]["term"]), (&json!(8), &json!(8)), "{shown}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn openraft_memberships_are_not_reported_as_damage_in_hashicorp_stores() {
    let dir = tempfile::tempdir().expect("directory");
    for name in ["json-openraft-std", "json-object"] {
        let path = support::redb("redb-schema", name);
        for format in ["boltdb", "raft-wal", "raft-fastlog"] {
            let into = dir.path().join(format!("{name}.{format}"));
            let losses = "unknown-fields,vote-candidate,snapshot-marker";
            let command = ["migrate", text(&path), text(&into), "--to", format];
            let (code, shown) = run_json(&[&command[..], &["--allow-loss", losses]].concat());
            assert!(code == 0 || code == 3, "{name} {format}: {shown}");
            let (_, shown) = run_json(&["verify", text(&into)]);
            let findings = shown["findings"].as_array().expect("findings");
            let is_problem =
                |one: &&Value| one["code"] == UNKNOWN_MEMBERS && one["severity"] != "info";
            assert_eq!(findings.iter().find(is_problem), None, "{name} {format}");
        }
    }
}
