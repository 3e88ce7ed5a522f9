//! Converts logs from redb to another format and back. The new redb file must have the same file
//! format and tables as the original.

use std::path::{Path, PathBuf};

use crate::support;
use crate::support::redb_builder::{file_format, openraft_json, write_redb, write_redb_format_2};
use crate::support::text;

/// Runs the real binary, which must succeed. Returns stdout and stderr.
fn run(arguments: &[&str]) -> (String, String) {
    let (code, out, err) = support::result_of(&support::raftlog(arguments));
    // Exit code 3 means that the source has warnings.
    assert!(code == 0 || code == 3, "{arguments:?}: {code}\n{out}{err}");
    (out, err)
}

/// Converts a log, compares it with the original, and returns its path.
fn migrate(from: &Path, into: PathBuf, format: &str, flags: &[&str]) -> PathBuf {
    let into = support::migrate_with_warnings(from, into, format, flags);
    run(&["diff", text(from), text(&into)]);
    into
}

#[test]
fn a_log_is_written_back_in_its_original_file_format() {
    let dir = tempfile::tempdir().expect("directory");
    let in_dir = |name: &str| dir.path().join(name);
    let (made_2, made_3) = (in_dir("made-2.redb"), in_dir("made-3.redb"));
    write_redb_format_2(&made_2, &[("my_log", openraft_json(40))], &[]);
    write_redb(&made_3, &[("my_log", openraft_json(40))], &[]);
    for (path, format) in [
        (made_2, 2),
        (made_3, 3),
        (support::redb("redb-basic", "v2-synth"), 2),
        (support::redb("redb-basic", "synth"), 3),
        (support::redb("redb-real", "real-mocra-purged"), 2),
        (support::redb("redb-real", "real-tatara-full"), 3),
    ]
    .into_iter()
    .skip(support::ci_or_deep(support::quick_or_ci(4, 2), 0))
    {
        let name = path.file_stem().expect("name").to_string_lossy().into_owned();
        assert_eq!(file_format(&path), format, "{name}");
        let fastlog = migrate(&path, in_dir(&format!("{name}.fastlog")), "fastlog", &[]);
        let back = migrate(&fastlog, in_dir(&format!("{name}.back")), "redb", &[]);
        let straight = migrate(&path, in_dir(&format!("{name}.straight")), "redb", &[]);
        assert_eq!((file_format(&back), file_format(&straight)), (format, format), "{name}");
        // `--redb-format` selects a different file format, which later conversions keep.
        let (other, number) = if format == 2 { ("3", 3) } else { ("2", 2) };
        let flags = ["--redb-format", other];
        let changed = migrate(&fastlog, in_dir(&format!("{name}.changed")), "redb", &flags);
        assert_eq!(file_format(&changed), number, "{name}");
        let again = migrate(&changed, in_dir(&format!("{name}.again")), "fastlog", &[]);
        let again = migrate(&again, in_dir(&format!("{name}.once-more")), "redb", &[]);
        assert_eq!(file_format(&again), number, "{name}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn dropping_the_redb_file_format_does_not_count_as_a_loss() {
    let dir = tempfile::tempdir().expect("directory");
    for name in ["v2-synth", "format-v2"] {
        let path = support::redb("redb-basic", name);
        let bolt = migrate(&path, dir.path().join(format!("{name}.db")), "boltdb", &[]);
        let back = dir.path().join(format!("{name}.redb"));
        migrate(&bolt, back.clone(), "redb", &["--redb-format", "2"]);
        assert_eq!(file_format(&back), 2);
    }
    let path = support::redb("redb-twins", "twin-v2");
    migrate(&path, dir.path().join("twin.db"), "boltdb", &[]);
}

#[test]
fn suggested_commands_repeat_the_flags_for_the_redb_file() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("two.redb");
    write_redb(&path, &[("my log", openraft_json(9)), ("other", openraft_json(8))], &[]);
    let flags = ["--redb-logs-table", "my log", "--redb-codec", "openraft-json"];
    let repeated = " --redb-logs-table 'my log' --redb-codec openraft-json";
    let (_, err) = run(&[&["inspect", "-v", text(&path)], &flags[..]].concat());
    assert!(err.contains(&format!("raftlog verify {}{repeated}", path.display())), "{err}");
    let into = dir.path().join("into.redb");
    let losses = ["--allow-loss", "other-tables"];
    let migrate = ["migrate", text(&path), text(&into), "--to", "redb"];
    let (_, err) = run(&[&migrate[..], &losses, &flags].concat());
    assert!(err.contains(&format!("raftlog inspect {}{repeated}\n", into.display())), "{err}");
    // The suggested commands work unchanged.
    run(&[&["diff", text(&path), text(&into)], &flags[..]].concat());
    // For a damaged copy, `repair` is suggested with the same flags.
    let mut bytes = std::fs::read(&path).expect("file");
    let at = bytes.windows(9).position(|part| part == b"{\"set\":5}").expect("an entry");
    bytes[at + 7] ^= 1;
    let broken = dir.path().join("broken.redb");
    std::fs::write(&broken, bytes).expect("file");
    let (_, err) = support::expect_exit(1, &[&["verify", text(&broken)], &flags[..]].concat());
    assert!(err.contains("raftlog repair") && err.contains(repeated), "{err}");
}

#[test]
fn source_and_target_have_separate_flags_for_their_schemas() {
    let dir = tempfile::tempdir().expect("directory");
    let path = support::redb("redb-schema", "schema-names");
    let into = dir.path().join("into.redb");
    let source = ["--redb-logs-table", "raft_logs", "--redb-codec", "raft-log"];
    let target = ["--to-redb-schema", "raft-boltdb", "--allow-loss", "unknown-fields"];
    let command = ["migrate", text(&path), text(&into), "--to", "redb"];
    let (_, err) = run(&[&command[..], &source, &target].concat());
    assert!(!err.contains("--redb-logs-table"), "{err}");
    let (out, _) = run(&["inspect", "--json", text(&into)]);
    assert!(out.contains("table logs: u64"), "{out}");
    // If the source is not a redb file, `--redb-schema` describes the target.
    let fastlog = migrate(&path, dir.path().join("x.fastlog"), "fastlog", &[]);
    let other = dir.path().join("other.redb");
    let command = ["migrate", text(&fastlog), text(&other), "--to", "redb"];
    let flags = ["--redb-schema", "raft-boltdb", "--allow-loss", "unknown-fields"];
    run(&[&command[..], &flags].concat());
    let (out, _) = run(&["inspect", "--json", text(&other)]);
    assert!(out.contains("table logs: u64"), "{out}");
    // Only a redb target has a schema.
    let command = ["migrate", text(&path), "x", "--to", "fastlog", "--to-redb-schema", "mocra"];
    support::expect_exit(2, &command);
}

#[test]
fn a_log_in_an_unknown_encoding_is_written_back_without_flags() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("raw.redb");
    let rows = (1..9).map(|index| (index, format!("opaque {index}").into_bytes())).collect();
    write_redb(&path, &[("things", rows)], &[]);
    let flags = ["--redb-logs-table", "things", "--redb-codec", "raw"];
    let fastlog = dir.path().join("x.fastlog");
    let command = ["migrate", text(&path), text(&fastlog), "--to", "fastlog"];
    run(&[&command[..], &["--allow-loss", "term"], &flags].concat());
    let back = dir.path().join("back.redb");
    run(&["migrate", text(&fastlog), text(&back), "--to", "redb", "--allow-loss", "term"]);
    run(&[&["diff", text(&path), text(&back)], &flags[..]].concat());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_in_fastlog_is_verified_by_the_rules_of_its_original_schema() {
    let dir = tempfile::tempdir().expect("directory");
    for (archive, name) in [
        ("redb-schema", "json-object"),
        ("redb-schema", "json-str"),
        ("redb-schema", "protobuf-etcd"),
        ("redb-real", "real-zlayer-full"),
    ] {
        let path = support::redb(archive, name);
        let fastlog = migrate(&path, dir.path().join(format!("{name}.fl")), "fastlog", &[]);
        for log in [&path, &fastlog] {
            support::succeed(&["verify", "--strict", text(log)]);
        }
    }
}

/// The names of the tables in a redb file of format 3.
fn tables(path: &Path) -> Vec<String> {
    use redb::{ReadableDatabase, TableHandle};
    let database = redb::Database::open(path).expect("redb opens it");
    let transaction = database.begin_read().expect("begin");
    let tables = transaction.list_tables().expect("tables");
    tables.map(|table| table.name().to_owned()).collect()
}

#[test]
fn only_tables_that_existed_are_written_back() {
    let dir = tempfile::tempdir().expect("directory");
    let in_dir = |name: &str| dir.path().join(name);
    let tikv = support::redb("redb-schema", "protobuf-tikv");
    // In this file, one group has only a log table, one has only a state table, and one has both.
    let partly = in_dir("partly.redb");
    let voted = || vec![("CurrentTerm", 7u64.to_be_bytes().to_vec())];
    write_redb(
        &partly,
        &[("logs/empty", Vec::new())],
        &[("conf/voted", voted()), ("conf/both", voted())],
    );
    let database = redb::Database::open(&partly).expect("open");
    let transaction = database.begin_write().expect("begin");
    let both = redb::TableDefinition::<u64, &[u8]>::new("logs/both");
    transaction.open_table(both).expect("table");
    transaction.commit().expect("commit");
    drop(database);
    for (name, path) in [("tikv", tikv), ("partly", partly)] {
        let expected = tables(&path);
        let fastlog = migrate(&path, in_dir(&format!("{name}.fastlog")), "fastlog", &[]);
        let back = migrate(&fastlog, in_dir(&format!("{name}.back")), "redb", &[]);
        let straight = migrate(&path, in_dir(&format!("{name}.straight")), "redb", &[]);
        assert_eq!((tables(&back), tables(&straight)), (expected.clone(), expected), "{name}");
    }
}
