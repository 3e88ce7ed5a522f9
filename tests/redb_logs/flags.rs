//! Tests the flags that describe a redb file, such as its entry encoding or a table name. Given any
//! one of these flags, raftlog must show the same log and vote as it does without flags.

use std::path::Path;

use serde_json::{Value, json};

use crate::support;
use crate::support::{run_json, text};

/// Each group's name, entry count and HardState.
fn groups(path: &Path, flags: &[&str]) -> Vec<Value> {
    let (code, shown) = run_json(&[&["inspect", text(path)], flags].concat());
    // The Raft library sorock writes lower terms after higher ones, which causes a warning.
    let expected = if text(path).contains("sorock") { 3 } else { 0 };
    assert_eq!(code, expected, "{flags:?}: {shown}");
    let groups = shown["result"]["groups"].as_array().expect("groups").iter();
    groups.map(|one| json!([one["group"], one["entries"], one["hard_state"]])).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_encoding_alone_finds_the_log_and_its_vote() {
    for (archive, name, codec) in [
        ("redb-real", "real-tatara-full", "openraft-json"),
        ("redb-real", "real-zlayer-full", "openraft-postcard"),
        ("redb-real", "real-mocra-purged", "openraft-msgpack"),
        ("redb-real", "real-sorock-unclean", "sorock"),
        ("redb-schema", "schema-vec", "raft-log"),
        ("redb-schema", "schema-names", "raft-log"),
        ("redb-schema", "protobuf-tikv", "eraftpb"),
        ("redb-schema", "json-object", "json-object"),
    ] {
        let path = support::redb(archive, name);
        let found = groups(&path, &[]);
        assert_eq!(groups(&path, &["--redb-codec", codec]), found, "{name}");
        // `--redb-schema` accepts the same names, except that `sorock` becomes `sorock-any`.
        let schema = if codec == "sorock" { "sorock-any" } else { codec };
        assert_eq!(groups(&path, &["--redb-schema", schema]), found, "{name}");
    }
}

#[test]
fn the_name_of_the_vote_table_alone_finds_the_log() {
    let path = support::redb("redb-real", "real-tatara-full");
    assert_eq!(groups(&path, &["--redb-conf-table", "raft_meta"]), groups(&path, &[]));
}

#[test]
fn groups_selected_by_a_name_pattern_keep_their_votes() {
    let path = support::redb("redb-real", "real-sorock-unclean");
    let found = groups(&path, &[]);
    assert_eq!(groups(&path, &["--redb-group-pattern", "log-{}"]), found);
    // A log selected with `--redb-logs-table` has no group name.
    let mut log = found[3].clone();
    log[0] = Value::Null;
    assert_eq!(groups(&path, &["--redb-logs-table", "log-3"]), [log]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_wrong_encoding_is_not_reported_as_damage() {
    let path = support::redb("redb-real", "real-tatara-full");
    for flags in [
        &["--redb-logs-table", "raft_log", "--redb-codec", "openraft-postcard"][..],
        &["--redb-codec", "openraft-postcard"],
        &["--redb-schema", "zlayer"],
    ] {
        for command in ["inspect", "verify"] {
            let (code, shown) = run_json(&[&[command, text(&path)], flags].concat());
            assert_eq!(code, 10, "{command} {flags:?}: {shown}");
            assert!(shown["error"]["seen"].to_string().contains("raft_log"), "{shown}");
        }
    }
}
