//! Tests reading, writing and repairing directories that hold one redb file per Raft group.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support;
use crate::support::codes::LEFTOVER;
use crate::support::redb_builder::{file_format, openraft_json, write_redb, write_redb_format_2};
use crate::support::text;

/// Runs the real binary, which must exit with one of these codes. Returns stdout and stderr.
fn run(codes: &[i32], arguments: &[&str]) -> (String, String) {
    let (code, out, err) = support::result_of(&support::raftlog(arguments));
    assert!(codes.contains(&code), "{arguments:?}: {code}\n{out}{err}");
    (out, err)
}

/// The `result` in the JSON that a command prints.
fn result(codes: &[i32], arguments: &[&str]) -> Value {
    let (out, err) = run(codes, &[arguments, &["--json"]].concat());
    let shown: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{out}{err}"));
    shown["result"].clone()
}

/// Creates a directory of three groups, in the layout that the program nodedb uses. The files are
/// copies of one file that nodedb wrote.
fn nodedb(dir: &Path) -> PathBuf {
    let raft = dir.join("raft");
    std::fs::create_dir(&raft).expect("directory");
    let path = support::redb("redb-real", "real-nodedb-purged");
    for number in [1, 7, 12] {
        std::fs::copy(&path, raft.join(format!("group-{number}.redb"))).expect("copy");
    }
    raft
}

/// The rows of a file.
#[derive(Debug, PartialEq)]
struct Rows {
    entries: Vec<(Vec<u8>, Vec<u8>)>,
    /// The vote and other state records.
    records: Vec<(String, Vec<u8>)>,
}

/// The rows of every file in a directory, keyed by file name and read with the redb crate.
fn contents(dir: &Path) -> BTreeMap<String, Rows> {
    let mut all = BTreeMap::new();
    for file in std::fs::read_dir(dir).expect("directory") {
        let path = file.expect("file").path();
        let name = path.file_name().expect("name").to_string_lossy().into_owned();
        let scratch = tempfile::tempdir().expect("directory");
        let copy = scratch.path().join("copy.redb");
        std::fs::copy(&path, &copy).expect("copy");
        let database = redb2::Database::open(&copy).expect("redb 2 opens it");
        let transaction = database.begin_read().expect("begin");
        let definition = redb2::TableDefinition::<&[u8], &[u8]>::new("raft.entries");
        let table = transaction.open_table(definition).expect("entries");
        let rows = redb2::ReadableTable::iter(&table).expect("rows").map(|row| {
            let (key, value) = row.expect("row");
            (key.value().to_vec(), value.value().to_vec())
        });
        let entries = rows.collect();
        let definition = redb2::TableDefinition::<&str, &[u8]>::new("raft.meta");
        let table = transaction.open_table(definition).expect("meta");
        let rows = redb2::ReadableTable::iter(&table).expect("rows").map(|row| {
            let (key, value) = row.expect("row");
            (key.value().to_owned(), value.value().to_vec())
        });
        all.insert(name, Rows { entries, records: rows.collect() });
    }
    all
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_migrated_directory_has_the_same_files_and_rows() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    let before = contents(&raft);
    assert_eq!(before["group-7.redb"].entries.len(), 240);
    let fastlog = dir.path().join("raft.fastlog");
    run(&[0], &["migrate", text(&raft), text(&fastlog), "--to", "fastlog"]);
    for (from, into) in [(&fastlog, "back"), (&raft, "straight")] {
        let into = dir.path().join(into);
        let copied = result(&[0], &["migrate", text(from), text(&into), "--to", "redb"]);
        assert_eq!(copied["copied"]["files"], 3, "{copied}");
        assert_eq!(contents(&into), before);
        assert_eq!(file_format(&into.join("group-12.redb")), 2);
        run(&[0], &["verify", "--strict", text(&into)]);
        run(&[0], &["diff", text(&raft), text(&into)]);
        assert!(!into.with_extension("partial").exists());
    }
}

#[test]
fn a_single_selected_group_is_written_as_a_directory_with_one_file() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    let into = dir.path().join("one");
    let command = ["migrate", text(&raft), text(&into), "--to", "redb", "--group", "7"];
    let (_, err) = run(&[0], &command);
    let names: Vec<_> = contents(&into).into_keys().collect();
    assert_eq!(names, ["group-7.redb"]);
    assert!(err.contains("--redb-file-pattern 'group-{}.redb'"), "{err}");
    let shown = result(&[0], &["inspect", text(&into), "--redb-file-pattern", "group-{}.redb"]);
    assert_eq!(shown["groups"][0]["group"], "7");
    assert_eq!(shown["groups"].as_array().expect("groups").len(), 1);
}

#[test]
fn a_refused_migration_leaves_no_target_directory() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    let into = dir.path().join("into");
    let plan = result(&[0], &["migrate", "--dry-run", text(&raft), text(&into), "--to", "redb"]);
    assert_eq!(plan["plan"]["groups"].as_array().expect("groups").len(), 3);
    let command = ["migrate", text(&raft), text(&into), "--to", "redb", "--redb-schema", "mocra"];
    // `--redb-schema` describes the source, which does not have mocra's tables.
    run(&[10], &command);
    assert!(!into.exists() && !dir.path().join("into.partial").exists());
    // Existing files are never overwritten.
    std::fs::create_dir(&into).expect("directory");
    std::fs::write(into.join("x"), "x").expect("file");
    run(&[12], &["migrate", text(&raft), text(&into), "--to", "redb"]);
    assert_eq!(std::fs::read_dir(&into).expect("directory").count(), 1);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn backup_copies_and_unrelated_files_are_reported_and_left_out() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    let seven = raft.join("group-7.redb");
    for copy in ["group-7.redb.bak", "group-7.bak"] {
        std::fs::copy(&seven, raft.join(copy)).expect("copy");
    }
    std::fs::copy(support::redb("redb-schema", "not-raft"), raft.join("state.redb")).expect("copy");
    std::fs::write(raft.join("README"), "these are logs\n").expect("file");
    let shown = result(&[3], &["inspect", text(&raft)]);
    let groups = shown["groups"].as_array().expect("groups");
    assert_eq!(groups.len(), 3, "{shown}");
    let others = shown["other_contents"].as_object().expect("others");
    assert!(!others.is_empty() && others.keys().all(|name| name.starts_with("state.redb/")));
    let into = dir.path().join("into");
    let migrate = ["migrate", text(&raft), text(&into), "--to", "redb", "--verbose"];
    let repaired = dir.path().join("repaired");
    let migrate_with_loss = [&migrate[..], &["--allow-loss", "other-tables"]].concat();
    for command in [
        &["inspect", text(&raft)][..],
        &["verify", text(&raft)],
        &migrate_with_loss,
        &["repair", text(&raft), "--out", text(&repaired)],
    ] {
        let (out, err) = run(&[3], command);
        for name in ["group-7.redb.bak", "group-7.bak", "state.redb"] {
            let reports = out.matches(&format!("{name}: ")).count();
            assert_eq!(
                reports,
                usize::from(name != "state.redb"),
                "{name} in {command:?}: {out}{err}"
            );
        }
    }
    assert_eq!(contents(&into), contents(&repaired));
    std::fs::remove_dir_all(&into).expect("remove");
    let (_, err) = run(&[12], &migrate);
    assert!(err.contains("3 files do not belong to the log"), "{err}");
    assert!(err.contains("other-tables"), "{err}");
}

#[test]
fn a_second_log_in_the_directory_must_be_excluded_with_a_pattern() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    let other = support::redb("redb-real", "real-mocra-purged");
    std::fs::copy(other, raft.join("other.redb")).expect("copy");
    let (_, err) = run(&[12], &["inspect", text(&raft)]);
    assert!(err.contains("other.redb") && err.contains("--redb-file-pattern"), "{err}");
    let command = ["inspect", text(&raft), "--redb-file-pattern", "group-{}.redb"];
    assert_eq!(result(&[3], &command)["groups"].as_array().expect("groups").len(), 3);
    // Files without numbers in their names are read as groups only with an explicit pattern.
    let named = dir.path().join("named");
    std::fs::create_dir(&named).expect("directory");
    for name in ["eu.redb", "us.redb"] {
        std::fs::copy(raft.join("group-1.redb"), named.join(name)).expect("copy");
    }
    let (_, err) = run(&[12], &["inspect", text(&named)]);
    assert!(err.contains("--redb-file-pattern"), "{err}");
    let command = ["inspect", text(&named), "--redb-file-pattern", "{}.redb"];
    let shown = result(&[0], &command);
    assert_eq!(shown["groups"][0]["group"], "eu");
    assert_eq!(shown["groups"][1]["group"], "us");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_empty_file_or_database_is_a_group_without_entries() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    std::fs::write(raft.join("group-2.redb"), "").expect("file");
    drop(redb2::Database::create(raft.join("group-3.redb")).expect("a database"));
    let shown = result(&[0], &["inspect", text(&raft)]);
    let groups = shown["groups"].as_array().expect("groups");
    let entries = |name: &str| {
        let found = groups.iter().find(|group| group["group"] == name);
        found.unwrap_or_else(|| panic!("{name}: {shown}"))["entries"].clone()
    };
    assert_eq!((entries("2"), entries("3"), entries("7")), (0.into(), 0.into(), 240.into()));
    let (out, err) = run(&[0], &["verify", "-v", text(&raft)]);
    assert!(out.contains("group-2.redb"), "{out}{err}");
    let fastlog = dir.path().join("raft.fastlog");
    run(&[0], &["migrate", text(&raft), text(&fastlog), "--to", "fastlog"]);
    let back = dir.path().join("back");
    run(&[0], &["migrate", text(&fastlog), text(&back), "--to", "redb"]);
    let back = contents(&back);
    assert_eq!(back.len(), 5);
    assert!(back["group-2.redb"].entries.is_empty() && back["group-3.redb"].records.is_empty());
    assert_eq!(back["group-12.redb"].entries.len(), 240);
}

#[test]
fn files_of_formats_2_and_3_with_unknown_tables_keep_their_format() {
    let dir = tempfile::tempdir().expect("directory");
    let shards = dir.path().join("shards");
    std::fs::create_dir(&shards).expect("directory");
    let log = |last| [("my_log", openraft_json(last))];
    write_redb(&shards.join("shard_1.db"), &log(30), &[]);
    write_redb_format_2(&shards.join("shard_2.db"), &log(20), &[]);
    let fastlog = dir.path().join("x.fastlog");
    run(&[0], &["migrate", text(&shards), text(&fastlog), "--to", "fastlog"]);
    let back = dir.path().join("back");
    run(&[0], &["migrate", text(&fastlog), text(&back), "--to", "redb"]);
    assert_eq!(file_format(&back.join("shard_1.db")), 3);
    assert_eq!(file_format(&back.join("shard_2.db")), 2);
    run(&[0], &["diff", text(&shards), text(&back)]);
    let all_3 = dir.path().join("all-3");
    let command = ["migrate", text(&fastlog), text(&all_3), "--to", "redb", "--redb-format", "3"];
    run(&[0], &command);
    assert_eq!(file_format(&all_3.join("shard_2.db")), 3);
}

/// Applies `edit` to a file's contents.
fn change(path: &Path, edit: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = std::fs::read(path).expect("file");
    edit(&mut bytes);
    std::fs::write(path, bytes).expect("changed");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_directory_is_repaired_file_by_file_and_losses_are_reported() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    let sound = contents(&raft);
    let into = dir.path().join("whole");
    let undamaged = result(&[0], &["repair", text(&raft), "--out", text(&into)]);
    assert_eq!(undamaged["entries"], 720);
    assert_eq!(contents(&into), sound);
    // Damage a page of one file, and the header of another. The first byte of a leaf page is 1.
    change(&raft.join("group-7.redb"), |bytes| {
        let at = (0..bytes.len() / 4096).rev().find(|page| bytes[page * 4096] == 1);
        bytes[at.expect("a leaf") * 4096 + 100] ^= 1;
    });
    change(&raft.join("group-12.redb"), |bytes| bytes[..4096].fill(0));
    let (out, err) = run(&[1], &["verify", text(&raft)]);
    assert!((out.clone() + &err).contains("raftlog repair"), "{out}{err}");
    let into = dir.path().join("repaired");
    let found = result(&[4], &["repair", text(&raft), "--out", text(&into)]);
    assert_eq!(found["state"], "commit-before", "{found}");
    let dropped = found["dropped"].to_string();
    assert!(dropped.contains("group-12.redb"), "{dropped}");
    let repaired = contents(&into);
    assert_eq!(repaired.len(), 3);
    assert_eq!(repaired["group-1.redb"], sound["group-1.redb"]);
    assert_eq!(repaired["group-12.redb"].entries, sound["group-12.redb"].entries);
    let report = run(&[4], &["repair", text(&raft), "--out", text(&dir.path().join("again"))]).0;
    assert!(report.contains("group 12: term, vote and other keys from before"), "{report}");
    assert!(
        report.contains("missing    group 12: possibly entries after the last one"),
        "{report}"
    );
    let by_group = |name: &str| {
        let groups = found["groups"].as_array().expect("groups");
        groups.iter().find(|one| one["group"] == name).expect("the group").clone()
    };
    assert_eq!(
        (&by_group("1")["entries"], &by_group("1")["state"]),
        (&240.into(), &"newest".into())
    );
    assert_eq!(by_group("12")["state"], "commit-before");
    let seven = &repaired["group-7.redb"].entries;
    assert!(seven.iter().all(|row| sound["group-7.redb"].entries.contains(row)));
    assert_eq!(found["entries"], (480 + seven.len()) as u64);
}

#[test]
fn an_unreadable_group_does_not_hide_the_entries_of_other_groups() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    // Damage both commit slots in the header.
    change(&raft.join("group-7.redb"), |bytes| {
        bytes[64..192].fill(0xaa);
        bytes[192..320].fill(0x55);
    });
    let (out, _) = run(&[1], &["inspect", text(&raft), "--entries", "--json"]);
    let entries = out.lines().filter(|line| line.contains("\"type\":\"entry\""));
    assert_eq!(entries.count(), 480);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn repair_names_the_group_that_lost_its_first_entry() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    let seven = raft.join("group-7.redb");
    let entry = &support::inspect_entries(&seven, &[], &[0])[0];
    let first_index = entry["index"].as_u64().expect("an index");
    let at = entry["place"]["offset_bytes"].as_u64().and_then(|at| usize::try_from(at).ok());
    let at = at.expect("a place");
    // Two wrong bytes cannot be corrected, so group 7 loses its first entry.
    change(&seven, |bytes| bytes[at + 2..at + 4].iter_mut().for_each(|byte| *byte ^= 0xff));
    let out = |name: &str| dir.path().join(name);
    for (source, name) in [(&seven, "alone"), (&raft, "all")] {
        let report = result(&[4], &["repair", text(source), "--out", text(&out(name))]);
        // `open_begin` means that entries before the first readable one may be lost.
        assert_eq!(report["open_begin"], true, "{report}");
        assert_eq!(report["covered_by_snapshot"], false, "{report}");
        // When the whole directory is repaired, the reported first index does not change, because
        // the other groups still have their first entry.
        assert_eq!(report["first_index"] == first_index, name == "all", "{report}");
        let groups = report["groups"].as_array().expect("groups").iter();
        let open = groups.filter(|one| one["open_begin"] == true).map(|one| one["group"].clone());
        let expected = if name == "all" { Value::from("7") } else { Value::Null };
        assert_eq!(open.collect::<Vec<_>>(), [expected], "{report}");
    }
}

/// The hint of an error.
fn hint(err: &str) -> String {
    let line = err.lines().find_map(|line| line.trim_start().strip_prefix("hint:"));
    line.unwrap_or_else(|| panic!("{err}")).trim().to_owned()
}

#[test]
fn numbered_copies_of_a_single_file_are_not_groups() {
    let dir = tempfile::tempdir().expect("directory");
    let node = dir.path().join("node");
    std::fs::create_dir(&node).expect("directory");
    for name in ["raft.1.redb", "raft.2.redb", "raft-backup.redb"] {
        let mocra = support::redb("redb-real", "real-mocra-purged");
        std::fs::copy(mocra, node.join(name)).expect("copy");
        // A single file is read as a log. With several files, `inspect` asks which one to read.
        let files = std::fs::read_dir(&node).expect("directory").count();
        let (out, err) = run(&[if files == 1 { 0 } else { 12 }], &["inspect", text(&node)]);
        assert!(files == 1 || out.is_empty() && err.contains(name), "{out}{err}");
        assert!(files == 1 || hint(&err) == "specify the path of the log that you want", "{err}");
    }
    // With `--redb-file-pattern`, the numbered files are read as groups. The same option is needed
    // to read the directory that `migrate` writes.
    let into = dir.path().join("into");
    let pattern = ["--redb-file-pattern", "raft.{}.redb"];
    let migrate = ["migrate", text(&node), text(&into), "--to", "redb", "--quiet"];
    run(&[0, 3], &[&migrate[..], &pattern].concat());
    run(&[0], &[&["verify", text(&into)][..], &pattern].concat());
}

#[test]
fn the_pattern_in_a_hint_works() {
    let dir = tempfile::tempdir().expect("directory");
    let nodedb = || support::redb("redb-real", "real-nodedb-purged");
    let mocra = || support::redb("redb-real", "real-mocra-purged");
    // Each case has a directory name, the files in that directory, and the pattern that the hint
    // should suggest. The pattern is `None` if there is none that matches exactly the files of one
    // store.
    let cases = [
        ("names", vec![("eu.redb", nodedb()), ("us.redb", nodedb())], Some("{}.redb")),
        (
            "family",
            vec![("g-1.redb", nodedb()), ("g-2.redb", nodedb()), ("x.redb", mocra())],
            Some("g-{}.redb"),
        ),
        ("schemas", vec![("eu.redb", nodedb()), ("us.redb", mocra())], None),
        ("places", vec![("a/x.redb", nodedb()), ("b/x.redb", nodedb())], None),
    ];
    for (name, files, pattern) in cases {
        let data = dir.path().join(name);
        for (file, source) in files {
            let path = data.join(file);
            std::fs::create_dir_all(path.parent().expect("directory")).expect("directory");
            std::fs::copy(source, path).expect("copy");
        }
        let (_, err) = run(&[12], &["inspect", text(&data)]);
        match pattern {
            Some(pattern) => {
                assert!(err.contains(&format!("--redb-file-pattern '{pattern}'\n")), "{err}");
                let command = ["inspect", text(&data), "--redb-file-pattern", pattern];
                let shown = result(&[0, 3], &command);
                assert_eq!(shown["groups"].as_array().map(Vec::len), Some(2), "{shown}");
            }
            None => assert_eq!(hint(&err), "specify the path of the log that you want", "{err}"),
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_symlinked_group_file_is_followed_and_a_broken_link_is_reported() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    let elsewhere = dir.path().join("elsewhere.redb");
    std::fs::rename(raft.join("group-7.redb"), &elsewhere).expect("rename");
    std::os::unix::fs::symlink(&elsewhere, raft.join("group-7.redb")).expect("link");
    // A link to another file in the directory is not a second group.
    std::os::unix::fs::symlink("group-1.redb", raft.join("current.redb")).expect("link");
    let groups = |codes: &[i32]| {
        let shown = result(codes, &["inspect", text(&raft)]);
        let groups = shown["groups"].as_array().expect("groups").iter();
        groups.map(|one| one["group"].as_str().expect("name").to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(groups(&[0]), ["1", "12", "7"]);
    std::fs::remove_file(&elsewhere).expect("remove");
    // The missing group is reported, even if only one other group is left.
    assert_eq!(groups(&[1]), ["1", "12"]);
    for groups_left in [2, 1] {
        for command in ["inspect", "verify"] {
            let (out, err) = run(&[1], &[command, text(&raft)]);
            assert!(
                out.contains(LEFTOVER) && out.contains("broken link"),
                "{groups_left} {out}{err}"
            );
        }
        let into = dir.path().join("into");
        run(&[1], &["migrate", text(&raft), text(&into), "--to", "fastlog"]);
        assert!(!into.exists());
        if groups_left == 2 {
            let one_group =
                ["migrate", text(&raft), text(&into), "--to", "fastlog", "--group", "1"];
            run(&[0, 3], &one_group);
            std::fs::remove_dir_all(&into).expect("remove");
        }
        let (out, err) = run(&[4], &["repair", text(&raft), "--out", text(&into)]);
        assert!(out.contains("PARTIAL") && out.contains("broken link"), "{groups_left} {out}{err}");
        // Two groups are written as a directory, and one group as a file.
        let remove = if groups_left == 2 { std::fs::remove_dir_all } else { std::fs::remove_file };
        remove(&into).expect("remove");
        if groups_left == 2 {
            std::fs::remove_file(raft.join("group-12.redb")).expect("remove");
        }
    }
}

#[test]
fn repair_refuses_a_group_in_an_unsupported_file_format() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    let old = support::redb("redb-basic", "format-v1");
    let out = dir.path().join("out");
    run(&[15], &["repair", text(&old), "--out", text(&out)]);
    std::fs::copy(old, raft.join("group-7.redb")).expect("copy");
    run(&[15], &["inspect", text(&raft)]);
    run(&[15], &["repair", text(&raft), "--out", text(&out)]);
    assert!(!out.exists());
}

#[test]
fn a_dry_run_refuses_the_same_schemas_as_a_real_run() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    let mocra = support::redb("redb-real", "real-mocra-purged");
    let into = dir.path().join("into.redb");
    for (source, schema) in [(&mocra, "zlayer"), (&mocra, "sorock"), (&raft, "sorock")] {
        let command = ["migrate", text(source), text(&into), "--to", "redb"];
        let command = [&command[..], &["--to-redb-schema", schema]].concat();
        let (out, planned) = run(&[12], &[&command[..], &["--dry-run"]].concat());
        let (_, refused) = run(&[12], &command);
        assert_eq!((out.as_str(), planned), ("", refused), "{schema}");
    }
    assert!(!into.exists());
}

#[test]
fn the_file_of_another_program_is_not_a_damaged_group() {
    let dir = tempfile::tempdir().expect("directory");
    let raft = nodedb(dir.path());
    let other = support::redb("redb-schema", "not-raft");
    std::fs::copy(other, raft.join("group-7.redb")).expect("copy");
    run(&[10], &["inspect", text(&raft)]);
    let out = dir.path().join("out");
    run(&[10], &["repair", text(&raft), "--out", text(&out)]);
    assert!(!out.exists());
}

#[test]
fn a_change_in_place_takes_no_other_file_with_the_directory() {
    for change in ["migrate raft --in-place", "compact raft --in-place"] {
        let case = support::case::Case::empty();
        nodedb(&case.path(""));
        case.run(0, "echo state > raft/kv.db");
        case.says(change, 12, &["kv.db"]);
        case.run(0, "mv raft/kv.db .");
        case.out(change);
    }
}
