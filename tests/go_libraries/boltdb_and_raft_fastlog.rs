//! Checks that the upstream Go libraries (bbolt, raft-boltdb 1 and 2, raft-fastlog) can open the
//! files that raftlog writes, and that a hashicorp/raft node can start from those files, elect
//! itself and append entries.
//!
//! These tests need Go and the modules in `tests/helpers/interop/go.sum`. Without them, or at the `quick`
//! test level, each test prints a note and passes.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::support::bolt::{Bundled, DUMPED, dump, file};
use crate::support::codes::GHOST;
use crate::support::go::{
    copied, go, interop, interop_with_raft_fastlog, library_dump, output_of, with_other_byte_order,
};
use crate::support::{
    ci_or_deep, expect_exit, findings, is_tested, json, migrate, migrate_with_warnings,
    raft_fastlog, raftlog, result_of, run_json, succeed, text,
};

/// The number of state keys in each log. A dump begins with one line for each of them.
const STATE_KEYS: usize = 3;

/// Migrates a file under `dir` to FastLog and back to `format`. Returns the path of the new file.
fn there_and_back(path: &Path, dir: &Path, format: &str) -> PathBuf {
    let fastlog = derived_path(path, dir, "fl");
    let fastlog = match format {
        // The source may have ghosts: deleted entries that the library brings back. They cause a
        // warning.
        "raft-fastlog" => migrate_with_warnings(path, fastlog, "fastlog", &[]),
        _ => migrate(path, fastlog, "fastlog", &[]),
    };
    migrate(&fastlog, derived_path(path, dir, "back"), format, &[])
}

/// Returns a path for a file derived from `path`. The new path is directly in `dir`, outside the
/// source's data directory.
fn derived_path(path: &Path, dir: &Path, extension: &str) -> PathBuf {
    let name = text(path.strip_prefix(dir).expect("below the directory")).replace('/', "-");
    dir.join(format!("{name}.{extension}"))
}

/// The raft-boltdb configurations (version, time encoding) that can read this file's append times.
/// Version 1 reads only the old encoding.
fn library_configurations(bundled: &Bundled) -> &'static [(&'static str, &'static str)] {
    let has_new_times = ["bolt1-churn", "nomad-bolt", "openbao-raft", "wide-boltdb2-vault"];
    match has_new_times.contains(&bundled.fixture) {
        true => &[("v2", "new"), ("v2", "old")],
        false => &[("v1", "old"), ("v2", "old")],
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raft_boltdb_reads_the_same_log_from_a_copy_and_its_original() {
    let Some(program) = interop() else { return };
    let dir = tempfile::tempdir().expect("directory");
    for bundled in DUMPED.iter().filter(|one| is_tested(one.fixture)) {
        let original = file(bundled, dir.path());
        let target = there_and_back(&original, dir.path(), "boltdb");
        output_of(program, &["check", text(&target)]);
        for (version, form) in library_configurations(bundled) {
            let lines = library_dump(program, version, form, &target);
            // `library_dump` let the library open a copy with the extension `.read`. The library
            // may have changed that copy, so check it too.
            output_of(program, &["check", text(&target.with_extension("read"))]);
            let expected = library_dump(program, version, form, &original);
            assert!(lines == expected, "{} through {version}", bundled.file);
            assert_eq!(lines.len(), STATE_KEYS + dump(bundled).entries.len(), "{}", bundled.file);
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raft_boltdb_appends_to_migrated_files() {
    let Some(program) = interop() else { return };
    let dir = tempfile::tempdir().expect("directory");
    for bundled in DUMPED.iter().filter(|one| is_tested(one.fixture)) {
        let target = there_and_back(&file(bundled, dir.path()), dir.path(), "boltdb");
        let before = dump(bundled).entries.len();
        for version in ["v1", "v2"] {
            let grown = copied(&target, &format!("{version}.grown"));
            output_of(program, &["append", version, text(&grown), "150"]);
            output_of(program, &["check", text(&grown)]);
            let report = json(0, &["verify", "--json", text(&grown)]);
            let store = &report["result"]["stores"][0];
            // The library appends 150 entries and deletes the first one.
            assert_eq!(store["entries"], before + 150 - 1, "{} by {version}", bundled.file);
            assert_eq!(store["sound"], true, "{} by {version}", bundled.file);
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn append_times_in_the_old_form_are_read_by_the_old_library() {
    let Some(program) = interop() else { return };
    let dir = tempfile::tempdir().expect("directory");
    let nomad = DUMPED.iter().find(|one| one.fixture == "nomad-bolt").expect("bundled");
    let path = file(nomad, dir.path());
    let target = migrate(&path, dir.path().join("old.db"), "boltdb", &["--time-form", "old"]);
    let lines = library_dump(program, "v1", "old", &target);
    assert!(lines == library_dump(program, "v2", "new", &path), "entries differ");
    let (code, _, _) = result_of(&go(program, &["dump", "v1", "old", text(&path)]));
    assert_eq!(code, 1, "the old library cannot read the original");
}

/// Asserts that the log has the last index and current term that a node printed after its election.
fn assert_last_index_and_term(path: &Path, elected: &Value) {
    let report = json(0, &["inspect", "--json", text(path)]);
    let group = &report["result"]["groups"][0];
    assert_eq!(group["last_index"], elected["last"], "{report}");
    assert_eq!(group["hard_state"]["term"], elected["term"], "{report}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_starts_from_a_migrated_file_and_raftlog_reads_the_result() {
    let Some(program) = interop() else { return };
    let dir = tempfile::tempdir().expect("directory");
    let voter = DUMPED.iter().find(|one| one.fixture == "bolt2-voter").expect("bundled");
    let target = there_and_back(&file(voter, dir.path()), dir.path(), "boltdb");
    for version in ["v1", "v2"] {
        let node = copied(&target, &format!("{version}.node"));
        let elected = output_of(program, &["elect", version, text(&node)]);
        let elected: Value = serde_json::from_str(&elected).expect("JSON");
        assert!(elected["term"].as_u64() > Some(3), "{elected}");
        output_of(program, &["check", text(&node)]);
        succeed(&["verify", "--strict", text(&node)]);
        assert_last_index_and_term(&node, &elected);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raft_fastlog_finds_no_ghost_entries_in_migrated_files() {
    let Some(program) = interop_with_raft_fastlog() else { return };
    let dir = tempfile::tempdir().expect("directory");
    for bundled in raft_fastlog::ALL.iter().filter(|one| is_tested(one.fixture)) {
        let original = raft_fastlog::unpacked(bundled, dir.path());
        let target = there_and_back(&original, dir.path(), "raft-fastlog");
        let lines = library_dump(program, "fast", "old", &target);
        // In the original, the library also shows ghosts: deleted entries that it brings back. The
        // migrated file must not have them.
        let mut expected = library_dump(program, "fast", "old", &original);
        expected.retain(|line| {
            let index = line["index"].as_u64();
            index.is_none_or(|index| !bundled.ghosts.contains(&index))
        });
        assert_eq!(lines, expected, "{}", bundled.file);
        assert!(lines.len() > STATE_KEYS, "{}", bundled.file);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn both_libraries_read_the_same_log_from_boltdb_and_raft_fastlog() {
    let Some(program) = interop_with_raft_fastlog() else { return };
    let dir = tempfile::tempdir().expect("directory");
    for bundled in DUMPED.iter().filter(|one| is_tested(one.fixture)) {
        let bolt = file(bundled, dir.path());
        let losses = ["--allow-loss", "appended-at,extensions,unknown-fields"];
        let fast = migrate(&bolt, derived_path(&bolt, dir.path(), "fast"), "raft-fastlog", &losses);
        // The fields that raft-fastlog can hold.
        let fields = |line: &Value| {
            ["stable", "hex", "index", "term", "kind", "data_hex"].map(|name| line[name].clone())
        };
        let (_, form) = library_configurations(bundled)[0];
        let bolt_lines = library_dump(program, "v2", form, &bolt);
        let fast_lines = library_dump(program, "fast", "old", &fast);
        let expected = bolt_lines.iter().map(|line| fields(&with_other_byte_order(line)));
        assert!(fast_lines.iter().map(fields).eq(expected), "{}", bundled.file);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raft_fastlog_appends_to_migrated_files() {
    let Some(program) = interop_with_raft_fastlog() else { return };
    let dir = tempfile::tempdir().expect("directory");
    for bundled in raft_fastlog::ALL.iter().filter(|one| is_tested(one.fixture)) {
        let original = raft_fastlog::unpacked(bundled, dir.path());
        let target = there_and_back(&original, dir.path(), "raft-fastlog");
        let before = library_dump(program, "fast", "old", &target).len() - STATE_KEYS;
        let grown = copied(&target, "grown");
        output_of(program, &["append", "fast", text(&grown), "150"]);
        let (_, report) = run_json(&["verify", text(&grown)]);
        assert_eq!(report["result"]["stores"][0]["entries"], before + 149, "{}", bundled.file);
        // The library deleted the first entry, and its loader brings the entry back.
        let codes = findings(&report).into_iter();
        assert_eq!(codes.filter(|(code, _)| code == GHOST).count(), 1, "{}", bundled.file);
        assert_eq!(library_dump(program, "fast", "old", &grown).len() - STATE_KEYS, before + 150);
        // When the library rewrites the file, the ghost becomes an ordinary entry, which raftlog
        // reads too.
        output_of(program, &["shrink", text(&grown)]);
        let (_, report) = run_json(&["inspect", text(&grown)]);
        assert_eq!(report["result"]["groups"][0]["entries"], before + 150, "{}", bundled.file);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_starts_from_a_migrated_raft_fastlog_file_but_panics_on_a_ghost_entry() {
    let Some(program) = interop_with_raft_fastlog() else { return };
    let dir = tempfile::tempdir().expect("directory");
    let original = raft_fastlog::unpacked(raft_fastlog::named("voter.db"), dir.path());
    let target = there_and_back(&original, dir.path(), "raft-fastlog");
    let node = copied(&target, "node");
    let elected = output_of(program, &["elect", "fast", text(&node)]);
    succeed(&["verify", "--strict", text(&node)]);
    assert_last_index_and_term(&node, &serde_json::from_str(&elected).expect("JSON"));
    // A ghost (a deleted entry that the library brings back) past the end of the log makes the node
    // panic, as `verify` predicts. After a migration, the node starts.
    let ghost = copied(&target, "ghost");
    output_of(program, &["ghost", text(&ghost)]);
    expect_exit(1, &["verify", text(&ghost)]);
    let (code, _, err) =
        result_of(&go(program, &["elect", "fast", text(&copied(&ghost, "panics"))]));
    assert!(code != 0 && err.contains("log not found"), "{code} {err}");
    let without_ghost = dir.path().join("without-ghost");
    expect_exit(3, &["migrate", text(&ghost), text(&without_ghost), "--to", "raft-fastlog"]);
    output_of(program, &["elect", "fast", text(&without_ghost)]);
}

/// A fixed sequence of pseudo-random numbers: a linear congruential generator with the multiplier
/// of Knuth's MMIX.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963);
        (self.0 >> 33) % bound
    }
}

/// Chooses how to damage a page: the offset in the page, and the bytes to write there.
fn choose_damage(round: u64, random: &mut Random, page: &[u8]) -> (usize, Vec<u8>) {
    // A byte of the page header, of the first elements, or of the whole page.
    let at = match round % 3 {
        0 => random.below(16),
        1 => 16 + random.below(64),
        _ => random.below(page.len() as u64),
    };
    let at = at as usize;
    match round % 20 {
        19 => (0, vec![0; page.len()]),
        // Overwrite the number of elements in the page, which is at offset 10.
        18 => (10, vec![0xff, 0xff]),
        _ => (at, vec![page[at] ^ (1 << random.below(8))]),
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raftlog_finds_all_damage_that_bbolt_finds() {
    const PAGE: usize = 4096;
    let rounds = ci_or_deep(30, 60);
    let Some(program) = interop() else { return };
    let dir = tempfile::tempdir().expect("directory");
    for number in [1, 2, 7] {
        let bytes = std::fs::read(file(&DUMPED[number], dir.path())).expect("fixture");
        let mut random = Random(number as u64);
        let (mut found_by_bbolt, mut found_by_raftlog) = (0, 0);
        for round in 0..rounds {
            let page = random.below((bytes.len() / PAGE) as u64) as usize;
            let start = page * PAGE;
            let (at, written) = choose_damage(round, &mut random, &bytes[start..start + PAGE]);
            let mut broken = bytes.clone();
            broken[start + at..start + at + written.len()].copy_from_slice(&written);
            let path = dir.path().join("broken.db");
            std::fs::write(&path, broken).expect("a copy");
            // bbolt crashes on some of these files. On others it runs for a very long time, because
            // a damaged page contains a count of four billion.
            let mut check = Command::new("timeout");
            let check = check.arg("2").arg(program).args(["check", text(&path)]).output();
            let is_found_by_bbolt = !check.expect("runs").status.success();
            let (code, out, err) = result_of(&raftlog(["verify", "--alone", text(&path)]));
            assert!([0, 1, 3, 10].contains(&code), "page {page} + {at}: {code} {out}{err}");
            found_by_bbolt += u32::from(is_found_by_bbolt);
            found_by_raftlog += u32::from(code != 0);
            assert!(
                !is_found_by_bbolt || code != 0,
                "{}: page {page}, {} bytes at {at}: only bbolt finds it",
                DUMPED[number].file,
                written.len()
            );
        }
        assert!(
            found_by_bbolt > 0,
            "{found_by_raftlog} of {rounds} found by raftlog, none by bbolt"
        );
    }
}
