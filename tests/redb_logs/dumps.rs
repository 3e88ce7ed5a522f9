//! Compares redb files with their dumps, which list every field of every entry. `inspect` must show
//! every field, and a migration to FastLog and back to redb must keep every field.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use data_encoding::{BASE64, HEXLOWER_PERMISSIVE};
use serde_json::{Value, json};

use crate::support::codes::{FALLING_TERM, WRONG_HARD_STATE};
use crate::support::{
    REDB_ARCHIVES, ci_or_deep, expect_exit, expected_dump, inspect_entries, inspect_states,
    migrate_with_warnings, quick_or_ci, redb, redb_names, succeed, text,
};

/// Files that `migrate --to fastlog` must refuse, each with the expected exit code. These files are
/// damaged or have holes, which FastLog cannot store.
const REFUSED: [(&str, i32); 7] = [
    ("holes", 12),
    ("bad-entry", 1),
    ("key-differs", 1),
    ("term-down", 1),
    ("term-future", 1),
    ("conf-short", 1),
    ("conf-little", 1),
];

/// Files that `migrate` converts if the operator accepts a finding, and the code of the finding.
const ACCEPTED: [(&str, &str); 2] =
    [("term-down", FALLING_TERM), ("term-future", WRONG_HARD_STATE)];

/// The exit codes of `inspect` for a readable log: 0 if there are no findings, 1 for errors, and 3
/// for warnings.
const READABLE: [i32; 3] = [0, 1, 3];

/// The archive and name of each file to test: every readable file that has a dump and uses the
/// hashicorp/raft table layout.
fn files() -> Vec<(&'static str, String)> {
    REDB_ARCHIVES
        .iter()
        .filter(|archive| !matches!(**archive, "redb-real" | "redb-schema" | "redb-damaged"))
        .flat_map(|archive| redb_names(archive).into_iter().map(move |name| (*archive, name)))
        .filter(|(archive, name)| name != "format-v1" && expected_dump(archive, name).is_some())
        .collect()
}

/// Seconds from Go's zero time (year 1) to the Unix epoch.
const YEAR_1_TO_1970: i128 = 62_135_596_800;

/// Converts an entry's append time from the bytes in a dump to the text that `inspect` prints. Go's
/// own encoding has 15 or 16 bytes, and a MessagePack timestamp has 4, 8 or 12.
fn append_time(hex: &str) -> Value {
    let bytes = HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).expect("hex");
    let big_endian = |range: std::ops::Range<usize>| {
        bytes[range].iter().fold(0u128, |number, byte| (number << 8) | u128::from(*byte))
    };
    let (seconds, nanoseconds) = match bytes.len() {
        15 | 16 => (big_endian(1..9) as i128 - YEAR_1_TO_1970, big_endian(9..13)),
        4 => (big_endian(0..4) as i128, 0),
        // The upper 30 bits are the nanoseconds, the lower 34 bits the seconds.
        8 => ((big_endian(0..8) & ((1 << 34) - 1)) as i128, big_endian(0..8) >> 34),
        12 => (i128::from(big_endian(4..12) as u64 as i64), big_endian(0..4)),
        other => panic!("a time of {other} bytes"),
    };
    if seconds == -YEAR_1_TO_1970 && nanoseconds == 0 {
        return Value::Null;
    }
    let time = jiff::Timestamp::new(
        i64::try_from(seconds).expect("seconds"),
        i32::try_from(nanoseconds).expect("nanoseconds"),
    );
    json!(format!("{:.9}", time.expect("a time")))
}

/// The entries of a dump as `inspect --entries --payload base64` must print them, in the same
/// order.
fn expected_entries(dump: &[Value]) -> Vec<Value> {
    let mut lines: Vec<&Value> = dump.iter().filter(|line| line.get("index").is_some()).collect();
    lines.sort_by_key(|line| {
        (line.get("group").and_then(Value::as_str).map(str::to_owned), line["key"].as_u64())
    });
    lines
        .into_iter()
        .map(|line| {
            let appended_at = line["appended_at_hex"].as_str().map_or(Value::Null, append_time);
            json!({
                "group": line.get("group").cloned().unwrap_or_default(),
                // An entry's table key should equal its index. If they differ, the key wins,
                // because the server looks entries up by key.
                "index": line["key"],
                "term": line["term"],
                "kind_code": line["type"],
                "data_b64": line["data_b64"],
                "extensions_b64": line["extensions_b64"],
                "size_bytes": size_of(&line["data_b64"]),
                "extensions_bytes": size_of(&line["extensions_b64"]),
                "appended_at": appended_at,
            })
        })
        .collect()
}

fn size_of(base64: &Value) -> usize {
    base64.as_str().map_or(0, |text| BASE64.decode(text.as_bytes()).expect("base64").len())
}

/// The fields of [`expected_entries`], as `inspect` prints them.
fn shown_entries(path: &Path) -> Vec<Value> {
    inspect_entries(path, &["--payload", "base64"], &READABLE)
        .iter()
        .map(|line| {
            json!({
                "group": line["group"],
                "index": line["index"],
                "term": line["term"],
                "kind_code": line["kind_code"],
                "data_b64": line["data_b64"],
                "extensions_b64": line["extensions_b64"],
                "size_bytes": line["size_bytes"],
                "extensions_bytes": line["extensions_bytes"],
                "appended_at": line["appended_at"],
            })
        })
        .collect()
}

/// Maps a group and a stable key, such as `CurrentTerm`, to the key's value in hexadecimal.
type Stable = BTreeMap<(Option<String>, String), String>;

fn expected_stable(dump: &[Value]) -> Stable {
    dump.iter()
        .filter_map(|line| {
            let group = line.get("group").and_then(Value::as_str).map(str::to_owned);
            let key = line.get("stable")?.as_str()?.to_owned();
            Some(((group, key), line["hex"].as_str()?.to_owned()))
        })
        .collect()
}

fn shown_stable(path: &Path) -> Stable {
    inspect_states(path, &[], &READABLE)
        .iter()
        .flat_map(|group| {
            let name = group["group"].as_str().map(str::to_owned);
            let stable = group["stable"].as_object().expect("stable").clone();
            stable.into_iter().map(move |(key, value)| {
                ((name.clone(), key), value["hex"].as_str().expect("hex").to_owned())
            })
        })
        .collect()
}

fn assert_equals_dump(what: &str, path: &Path, dump: &[Value]) {
    let (expected, shown) = (expected_entries(dump), shown_entries(path));
    for (expected, shown) in expected.iter().zip(&shown) {
        assert_eq!(shown, expected, "{what}");
    }
    assert_eq!(shown.len(), expected.len(), "{what}");
    // Some dumps list entries only.
    if dump.iter().any(|line| line.get("stable").is_some()) {
        assert_eq!(shown_stable(path), expected_stable(dump), "{what}");
    }
}

#[test]
fn inspect_shows_every_field_of_every_dump() {
    let files = files();
    assert!(files.len() >= 30, "only {} files", files.len());
    for (archive, name) in files.into_iter().step_by(crate::support::quick_or_ci(3, 1)) {
        let dump = expected_dump(archive, &name).expect("dump");
        assert_equals_dump(&name, &redb(archive, &name), &dump);
    }
}

#[test]
fn every_file_survives_a_conversion_to_fastlog_and_back() {
    let temp = tempfile::tempdir().expect("temporary directory");
    for (archive, name) in files().into_iter().step_by(ci_or_deep(quick_or_ci(12, 4), 1)) {
        if REFUSED.iter().any(|(refused, ..)| *refused == name) {
            continue;
        }
        let source = redb(archive, &name);
        let before = fs::read(&source).expect("source");
        let dump = expected_dump(archive, &name).expect("dump");
        let fastlog = migrate_with_warnings(
            &source,
            temp.path().join(format!("{name}.fastlog")),
            "fastlog",
            &[],
        );
        assert_equals_dump(&format!("{name} in fastlog"), &fastlog, &dump);

        for format in ["2", "3"] {
            let back = temp.path().join(format!("{name}-{format}.redb"));
            let back = migrate_with_warnings(&fastlog, back, "redb", &["--redb-format", format]);
            assert_equals_dump(&format!("{name} back in redb"), &back, &dump);
            succeed(&["diff", text(&source), text(&back)]);
        }
        assert_eq!(fs::read(&source).expect("source"), before, "{name}: the source changed");
    }
}

#[test]
fn an_unconvertible_log_is_refused_and_leaves_no_files() {
    let temp = tempfile::tempdir().expect("temporary directory");
    let target = temp.path().join("target");
    for (name, code) in REFUSED {
        let source = redb("redb-logical", name);
        expect_exit(code, &["migrate", text(&source), text(&target), "--to", "fastlog"]);
    }
    // A hole can only be accepted if a snapshot covers it.
    let holes = redb("redb-logical", "holes");
    let command = ["migrate", text(&holes), text(&target), "--to", "fastlog"];
    expect_exit(12, &[&command[..], &["--allow-loss", "hole"]].concat());
    assert_eq!(fs::read_dir(temp.path()).expect("listing").count(), 0, "something is left");
}

#[test]
fn a_finding_can_be_accepted_by_its_code() {
    let temp = tempfile::tempdir().expect("temporary directory");
    for (name, code) in ACCEPTED {
        let source = redb("redb-logical", name);
        let target =
            migrate_with_warnings(&source, temp.path().join(name), "fastlog", &["--accept", code]);
        assert_equals_dump(name, &target, &expected_dump("redb-logical", name).expect("dump"));
    }
}

#[test]
fn a_redb_target_keeps_holes_and_every_field() {
    let temp = tempfile::tempdir().expect("temporary directory");
    for (archive, name) in [("redb-logical", "holes"), ("redb-basic", "synth")] {
        let target = temp.path().join(format!("{name}.redb"));
        let target = migrate_with_warnings(&redb(archive, name), target, "redb", &[]);
        assert_equals_dump(name, &target, &expected_dump(archive, name).expect("dump"));
    }
}
