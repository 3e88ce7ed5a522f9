//! Tests `repair` on damaged copies of redb files. Every recovered entry must come from the
//! original, and every missing entry must be reported.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::support::opening::open;
use raftlog::model::{Entry, GroupId, IndexRange};
use raftlog::store::OpenOptions;
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};
use serde_json::Value;

use crate::support;
use crate::support::advice;
use crate::support::codes::{FALLING_TERM, IMPOSSIBLE_VALUE, TERM_MISMATCH, WRONG_HARD_STATE};
use crate::support::text;

/// The readable entries of a file, by group and index.
fn entries(path: &Path) -> BTreeMap<(GroupId, u64), Entry> {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let opened = open(&fs, &OsClock, path, &OpenOptions::default()).expect("opens");
    let mut all = BTreeMap::new();
    for group in opened.store.groups().expect("groups") {
        for located in opened.store.entries(&group, IndexRange::ALL).expect("entries") {
            let Ok(located) = located else { continue };
            all.insert((group.clone(), located.entry.index.0), located.entry);
        }
    }
    all
}

/// Repairs a file. Returns the exit code, the result, and the recovered entries.
fn repaired(
    source: &Path,
    dir: &Path,
    name: &str,
) -> (i32, Value, BTreeMap<(GroupId, u64), Entry>) {
    let before = std::fs::read(source).expect("source");
    let out = dir.join(format!("{name}.repaired.redb"));
    let (code, report) = support::run_json(&["repair", text(source), "--out", text(&out)]);
    assert_eq!(std::fs::read(source).expect("source"), before, "{name} was changed");
    let found = if out.exists() { entries(&out) } else { BTreeMap::new() };
    (code, report["result"].clone(), found)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn repair_of_a_sound_file_keeps_every_entry_in_each_schema() {
    let dir = tempfile::tempdir().expect("directory");
    for (archive, name) in [
        ("redb-basic", "synth"),
        ("redb-basic", "v2-synth"),
        ("redb-groups", "groups"),
        ("redb-real", "real-mocra-purged"),
        ("redb-real", "real-nodedb-purged"),
        ("redb-real", "real-sorock-unclean"),
        ("redb-real", "real-tatara-full"),
        ("redb-schema", "json-str"),
        ("redb-schema", "protobuf-tikv"),
    ] {
        let path = support::redb(archive, name);
        let (code, result, found) = repaired(&path, dir.path(), name);
        assert_eq!(code, 0, "{name}: {result}");
        assert_eq!(found, entries(&path), "{name}");
    }
}

#[test]
fn repair_recovers_no_wrong_entry_and_reports_missing_ones() {
    let dir = tempfile::tempdir().expect("directory");
    let sound = entries(&support::redb("redb-basic", "synth"));
    // The damaged files, and the number of entries that `repair` must save.
    let damaged = [
        ("dmg-leaf-value", 399),
        ("dmg-leaf-count", 399),
        ("dmg-zero-leaf", 394),
        ("dmg-branch-child", 300),
        ("dmg-branch-sum", 300),
        ("dmg-cut-page", 397),
        ("dmg-noise", 290),
        ("dmg-zero-conf", 400),
    ];
    for (name, entries_min) in damaged.into_iter().take(support::quick_or_ci(4, 8)) {
        let path = support::redb("redb-damaged", name);
        let (code, result, found) = repaired(&path, dir.path(), name);
        assert!(found.len() >= entries_min, "{name}: {} {result}", found.len());
        for (key, entry) in &found {
            assert_eq!(sound.get(key), Some(entry), "{name}: a wrong entry");
        }
        let is_complete = found.len() == sound.len() && result["state"] == "newest";
        assert_eq!(code, if is_complete { 3 } else { 4 }, "{name}: {result}");
        let in_holes: u64 = result["holes"].as_array().expect("holes").iter().map(hole_len).sum();
        // Entries may also be lost at either end of the log. The report flags such a loss but does
        // not count the entries.
        let is_open = result["open_end"] == true || result["open_begin"] == true;
        let lost = (sound.len() - found.len()) as u64;
        assert!(in_holes == lost || is_open && in_holes <= lost, "{name}: {lost} lost, {result}");
    }
}

/// The number of entries that are missing in a hole.
fn hole_len(hole: &Value) -> u64 {
    hole["last"].as_u64().expect("last") - hole["first"].as_u64().expect("first") + 1
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_hole_after_the_snapshot_is_not_reported_as_covered_by_it() {
    let dir = tempfile::tempdir().expect("directory");
    let path = support::redb("redb-real", "real-nodedb-purged");
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let opened = open(&fs, &OsClock, &path, &OpenOptions::default()).expect("opens");
    let mut all = opened.store.entries(&GroupId::Unnamed, IndexRange::ALL).expect("entries");
    let place = all.nth(100).expect("entry").expect("sound").place.expect("place");
    let mut bytes = std::fs::read(&path).expect("file");
    // Damage two bytes, because a single wrong byte would be corrected.
    let at = usize::try_from(place.offset_bytes).expect("small");
    bytes[at + 2..at + 4].iter_mut().for_each(|byte| *byte ^= 0xff);
    let broken = dir.path().join("broken.redb");
    std::fs::write(&broken, bytes).expect("broken");
    let sound = entries(&path);
    let (code, result, found) = repaired(&broken, dir.path(), "broken");
    for (key, entry) in &found {
        assert_eq!(sound.get(key), Some(entry), "a wrong entry");
    }
    assert!(code == 4 && found.len() < sound.len(), "{result}");
    // The snapshot ends at 60, before the hole.
    assert_eq!(result["covered_by_snapshot"], false, "{result}");
}

/// Copies a bundled file, and zeroes the pages at these offsets.
fn without_pages(dir: &Path, archive: &str, name: &str, pages: &[usize]) -> PathBuf {
    let mut bytes = std::fs::read(support::redb(archive, name)).expect("fixture");
    pages.iter().for_each(|at| bytes[*at..at + 4096].fill(0));
    let path = dir.join(format!("{name}.redb"));
    std::fs::write(&path, bytes).expect("copy");
    path
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn if_groups_share_a_damaged_page_each_reports_its_own_lost_entries() {
    let dir = tempfile::tempdir().expect("directory");
    let sound = entries(&support::redb("redb-schema", "schema-tuple"));
    let path = without_pages(dir.path(), "redb-schema", "schema-tuple", &[24_576]);
    let (code, result, found) = repaired(&path, dir.path(), "shared");
    assert_eq!(code, 4, "{result}");
    assert!(found.len() < sound.len());
    assert!(found.iter().all(|(key, entry)| sound.get(key) == Some(entry)));
    // Every lost entry must be covered by its group's report: either by a hole, or by `open_begin`
    // or `open_end`, which flag possible losses at the ends of the log.
    let groups = result["groups"].as_array().expect("groups");
    for (group, index) in sound.keys().filter(|key| !found.contains_key(key)) {
        let result = groups.iter().find(|one| one["group"].as_str() == group.name());
        let result = result.expect("the group is reported");
        let holes = result["holes"].as_array().expect("holes");
        let is_in = |hole: &Value| {
            hole["first"].as_u64() <= Some(*index) && Some(*index) <= hole["last"].as_u64()
        };
        let indexes = || found.keys().filter(|(id, _)| id == group).map(|(_, index)| *index);
        let is_after = result["open_end"] == true && indexes().max() < Some(*index);
        let is_before = result["open_begin"] == true && Some(*index) < indexes().min();
        assert!(holes.iter().any(is_in) || is_after || is_before, "{group:?} {index} {result}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn sound_tables_that_do_not_belong_to_the_log_are_kept() {
    let dir = tempfile::tempdir().expect("directory");
    let path = without_pages(dir.path(), "redb-schema", "schema-tuple", &[24_576]);
    let out = dir.path().join("out.redb");
    let repair = support::json(4, &["repair", text(&path), "--out", text(&out), "--json"]);
    assert_eq!(repair["result"]["other_contents"], serde_json::json!({}));
    let (_, shown) = support::run_json(&["inspect", text(&out)]);
    assert_eq!(shown["result"]["other_contents"], serde_json::json!({ "state": 3 }));
}

#[test]
fn purged_entries_do_not_come_back() {
    let dir = tempfile::tempdir().expect("directory");
    let sound = entries(&support::redb("redb-real", "real-tatara-purged"));
    // This page holds the first entries.
    let path = without_pages(dir.path(), "redb-real", "real-tatara-purged", &[28_672]);
    let (code, result, found) = repaired(&path, dir.path(), "purged");
    assert_eq!((code, &result["open_begin"]), (4, &Value::Bool(false)), "{result}");
    assert!(found.len() < sound.len());
    assert!(found.iter().all(|(key, entry)| sound.get(key) == Some(entry)), "{result}");
    let missing: u64 = result["holes"].as_array().expect("holes").iter().map(hole_len).sum();
    assert_eq!(found.len() as u64 + missing, sound.len() as u64);
}

#[test]
fn rows_in_an_unknown_encoding_are_not_recovered_from_orphaned_pages() {
    let dir = tempfile::tempdir().expect("directory");
    // Without its root page, a log can only be recovered from orphaned pages, which are pages that
    // no sound page of the newest commit refers to.
    let path = without_pages(dir.path(), "redb-real", "real-tatara-full", &[69_632]);
    let out = dir.path().join("raw.redb");
    let flags = ["--redb-logs-table", "raft_log", "--redb-codec", "raw"];
    let command = [&["repair", text(&path), "--out", text(&out)][..], &flags].concat();
    let (code, report) = support::run_json(&command);
    assert_eq!((code, &report["result"]["from_orphans"]), (4, &serde_json::json!(0)));
    assert_eq!(report["result"]["entries"], 0, "{report}");
}

#[test]
fn a_log_without_its_root_page_is_reported_as_damaged() {
    let dir = tempfile::tempdir().expect("directory");
    let path = without_pages(dir.path(), "redb-schema", "json-openraft", &[20_480]);
    let out = dir.path().join("x.redb");
    support::expect_exit(4, &["repair", text(&path), "--out", text(&out)]);
}

/// The purge mark is the last index that the server deleted from the beginning of the log.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn purged_entries_do_not_come_back_if_the_purge_mark_is_lost() {
    let dir = tempfile::tempdir().expect("directory");
    // Each case names a file and the offsets of the pages to zero.
    for (name, pages) in [
        // In the first two cases, the page holds the list of tables.
        ("real-mocra-purged", &[561_152][..]),
        ("real-tatara-purged", &[77_824]),
        // The first entries, and the page with the purge mark.
        ("real-tatara-purged", &[28_672, 65_536]),
        // The page with the purge mark, and the root page of the log.
        ("real-mocra-purged", &[552_960, 589_824]),
    ] {
        let sound = entries(&support::redb("redb-real", name));
        let path = without_pages(dir.path(), "redb-real", name, pages);
        let (code, result, found) = repaired(&path, dir.path(), &format!("{name}-{}", pages[0]));
        let is_complete = found == sound && result["state"] == "newest";
        assert_eq!(code, if is_complete { 3 } else { 4 }, "{name} {pages:?}: {result}");
        assert!(found.iter().all(|(key, entry)| sound.get(key) == Some(entry)), "{name}: {result}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_page_written_over_another_does_not_duplicate_entries() {
    let dir = tempfile::tempdir().expect("directory");
    for (name, from, to) in [
        ("real-nodedb-purged", 598_016, 573_440),
        // The copied page and the page it replaces belong to different groups.
        ("real-sorock-unclean", 114_688, 32_768),
        ("real-sorock-unclean", 114_688, 106_496),
        ("real-tatara-full", 69_632, 61_440),
        ("real-zlayer-full", 565_248, 557_056),
    ] {
        let sound = entries(&support::redb("redb-real", name));
        let mut bytes = std::fs::read(support::redb("redb-real", name)).expect("file");
        bytes.copy_within(from..from + 4096, to);
        let path = dir.path().join("broken.redb");
        std::fs::write(&path, bytes).expect("copy");
        let (code, result, found) = repaired(&path, dir.path(), &format!("{name}-{to}"));
        assert!(found.iter().all(|(key, entry)| sound.get(key) == Some(entry)), "{name}: {result}");
        assert_eq!(code, if found == sound { 3 } else { 4 }, "{name}: {result}");
        assert!(found.len() > 60, "{name}: {result}");
    }
}

#[test]
fn a_log_without_any_entry_left_is_reported_as_damaged() {
    let dir = tempfile::tempdir().expect("directory");
    let path = without_pages(dir.path(), "redb-schema", "json-str", &[4096, 8192]);
    let out = dir.path().join("x.redb");
    let (_, err) = support::expect_exit(1, &["repair", text(&path), "--out", text(&out)]);
    assert!(err.contains("--redb-logs-table"), "{err}");
}

/// Copies a real log, and sets its state record `key` to `value`.
fn with_record(dir: &Path, name: &str, key: &str, value: &str) -> PathBuf {
    let path = dir.join(format!("{name}.redb"));
    std::fs::copy(support::redb("redb-real", "real-tatara-full"), &path).expect("copied");
    let database = redb::Database::open(&path).expect("opens");
    let transaction = database.begin_write().expect("begun");
    let records = redb::TableDefinition::<&str, &[u8]>::new("raft_meta");
    let mut table = transaction.open_table(records).expect("table");
    table.insert(key, value.as_bytes()).expect("inserted");
    drop(table);
    transaction.commit().expect("committed");
    path
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn repair_does_not_call_a_log_complete_if_verify_finds_errors() {
    let dir = tempfile::tempdir().expect("directory");
    let id = |term: u64, index: u64| {
        format!(r#"{{"leader_id":{{"term":{term},"node_id":1}},"index":{index}}}"#)
    };
    let with = |name: &str, key: &str, value: &str| with_record(dir.path(), name, key, value);
    // Each case has a name, a file, and the finding code that both commands report. The last two
    // fields are the exit code of `repair` and the `state` in its result, which says where the term
    // and the vote come from.
    for (name, path, code, exit, state) in [
        ("vote", with("vote", "vote", r#"{"leader"#), IMPOSSIBLE_VALUE, 4, "lost"),
        ("other-term", with("other-term", "committed", &id(9, 20)), TERM_MISMATCH, 1, "newest"),
        (
            "purged",
            with("purged", "last_purged", &id(9, 5_000)),
            WRONG_HARD_STATE,
            4,
            "commit-before",
        ),
        ("falling", support::redb("redb-logical", "term-down"), FALLING_TERM, 1, "newest"),
    ] {
        let out = dir.path().join(format!("{name}.out"));
        let verified = support::json(1, &["verify", text(&path), "--json"]);
        let repair = ["repair", text(&path), "--out", text(&out), "--json"];
        let repaired = support::json(exit, &repair);
        for report in [&verified, &repaired] {
            let findings = report["findings"].as_array().expect("findings");
            assert!(findings.iter().any(|one| one["code"] == code), "{name}: {findings:?}");
        }
        assert_eq!(repaired["result"]["state"], state, "{name}");
    }
}

#[test]
fn if_the_newest_commit_is_zeroed_the_report_says_that_it_is_lost() {
    let dir = tempfile::tempdir().expect("directory");
    let mut bytes = std::fs::read(support::redb("redb-real", "real-sorock-unclean")).expect("file");
    // The header has two commit slots. The lowest bit of byte 9 selects the newer one.
    let at = 64 + 128 * usize::from(bytes[9] & 1);
    bytes[at..at + 128].fill(0);
    let path = dir.path().join("zeros.redb");
    std::fs::write(&path, bytes).expect("written");
    let (code, result, _) = repaired(&path, dir.path(), "zeros");
    assert_eq!((code, &result["state"]), (4, &"commit-before".into()), "{result}");
    assert_eq!(result["open_end"], true, "{result}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn damage_in_the_header_alone_is_reported_and_loses_no_entry() {
    let dir = tempfile::tempdir().expect("directory");
    let slots = dir.path().join("slots.redb");
    let mut bytes = std::fs::read(support::redb("redb-damaged", "dmg-slot")).expect("file");
    // The newer commit slot already has a wrong byte. Damage its checksum too.
    bytes[192 + 112..192 + 120].fill(0xa5);
    std::fs::write(&slots, bytes).expect("written");
    let bundled = |name| support::redb("redb-damaged", name);
    for (name, path) in [
        ("slots", slots),
        ("magic", bundled("dmg-magic")),
        ("god", bundled("dmg-god-primary")),
        ("page-size", bundled("dmg-pagesize")),
        ("longer", bundled("dmg-longer")),
    ] {
        let (_, verified) = support::run_json(&["verify", text(&path)]);
        let message = verified["findings"][0]["message"].as_str().expect("a finding");
        let (code, result, found) = repaired(&path, dir.path(), name);
        assert_eq!((code, found.len()), (3, 400), "{name}: {result}");
        // `renewed` lists the damage that cost no entries, and that the new file does not have.
        let renewed = result["renewed"][0]["reason"].as_str().expect("a reason");
        assert!(renewed.ends_with(message), "{name}: {message} {result}");
        let out = dir.path().join("again.redb");
        let (report, _) = support::expect_exit(3, &["repair", text(&path), "--out", text(&out)]);
        std::fs::remove_file(&out).expect("removed");
        assert!(report.contains("no entry is missing because of it"), "{name}: {report}");
    }
}

/// The first page holds the file format version. If that page is lost, `repair` must infer the
/// version from the other pages, because a program cannot open a file in the wrong format.
#[test]
fn a_file_without_its_first_page_is_repaired_in_its_own_format() {
    let dir = tempfile::tempdir().expect("directory");
    for (archive, name, format) in [
        ("redb-twins", "twin-dkron-single", 3),
        ("redb-real", "real-zlayer-full", 2),
        // redb 2 wrote this file, but in file format 3.
        ("redb-twins", "twin-v2", 3),
    ] {
        let sound = support::redb(archive, name);
        let mut bytes = std::fs::read(&sound).expect("file");
        bytes[..4096].fill(0);
        let [lost, out] = ["lost", "saved"].map(|end| dir.path().join(format!("{name}.{end}")));
        std::fs::write(&lost, bytes).expect("written");
        let arguments = ["repair", text(&lost), "--from", "redb", "--out"];
        let (code, report) = support::run_json(&[&arguments[..], &[text(&out)]].concat());
        assert_eq!(code, 4, "{name}: {report:#}");
        assert_eq!(entries(&out), entries(&sound), "{name}");
        assert_eq!(support::redb_builder::file_format(&out), format, "{name}");
    }
}

#[test]
fn replacing_the_log_is_advised_even_if_only_redb_system_tables_are_damaged() {
    let dir = tempfile::tempdir().expect("directory");
    let (log, new) = (dir.path().join("raft.redb"), dir.path().join("new.redb"));
    let mut bytes = std::fs::read(support::fixtures().join("dkron/raft.redb")).expect("read");
    // This byte is in one of redb's own tables.
    bytes[138_027] ^= 4;
    std::fs::write(&log, bytes).expect("written");
    support::expect_exit(1, &["verify", text(&log)]);
    assert_eq!(advice::options(&log), ["repair"]);
    let (_, err) = support::expect_exit(0, &["repair", text(&log), "--out", text(&new)]);
    assert!(support::run_printed(dir.path(), support::apply_command(&err)).0 == 0, "{err}");
    support::expect_exit(0, &["verify", text(&log)]);
}
