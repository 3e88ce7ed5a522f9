//! Runs `repair` on damaged hashicorp/raft-wal logs. The new log must contain only entries from the
//! original, and raft-wal must be able to open it and append to it.
//!
//! A log consists of fixed-size segment files. `wal-meta.db` stores the segment list, the term and
//! the vote.

use std::fs;
use std::path::PathBuf;

use serde_json::Value;

use crate::support::codes::WRONG_HARD_STATE;
use crate::support::etcd::contents;
use crate::support::go::{interop, output_of};
use crate::support::raft_wal::{
    Bundled, Content, TWO_SEGMENTS, bundled_by_name, inspected, shortened_copy, unpacked,
};
use crate::support::{quick_or_ci, raftlog, result_of, text};

/// A copy of a bundled log that a test damages.
struct CopiedLog {
    _dir: tempfile::TempDir,
    path: PathBuf,
    /// Where `repair` writes the new log.
    out: PathBuf,
    /// The contents before the damage.
    original: Content,
    /// Whether the fixture's current term is below the term of its entries.
    has_low_term: bool,
}

/// What `repair` printed, and the contents of the new log, if there is one.
struct Outcome {
    code: i32,
    report: Value,
    repaired: Option<Content>,
}

impl CopiedLog {
    fn of(bundled: &Bundled) -> CopiedLog {
        let dir = tempfile::tempdir().expect("directory");
        let full_size = unpacked(bundled, dir.path());
        let path = shortened_copy(&full_size, &dir.path().join("damaged"));
        let original = inspected(&path);
        let has_low_term = bundled.fixture == TWO_SEGMENTS.fixture;
        CopiedLog { path, out: dir.path().join("repaired"), original, has_low_term, _dir: dir }
    }

    /// The segments in ascending order.
    fn segments(&self) -> Vec<PathBuf> {
        let files = fs::read_dir(&self.path).expect("list").map(|file| file.expect("file").path());
        let is_segment = |path: &PathBuf| path.extension().is_some_and(|suffix| suffix == "wal");
        let mut segments: Vec<PathBuf> = files.filter(is_segment).collect();
        segments.sort();
        segments
    }

    fn change_segment(&self, segment: usize, change: impl FnOnce(&mut Vec<u8>)) {
        let path = &self.segments()[segment];
        let mut bytes = fs::read(path).expect("segment");
        change(&mut bytes);
        fs::write(path, bytes).expect("damaged");
    }

    fn repair(&self) -> Outcome {
        let before = contents(&self.path);
        let arguments = ["repair", text(&self.path), "--out", text(&self.out), "--json"];
        let (code, out, err) = result_of(&raftlog(arguments));
        assert!(before == contents(&self.path), "the source was changed");
        let report: Value = serde_json::from_str(&out).unwrap_or_else(|e| panic!("{e}: {err}"));
        assert_eq!(report["exit_code"], code);
        let repaired = self.out.is_dir().then(|| {
            let (code, out, err) = result_of(&raftlog(["verify", "--json", text(&self.out)]));
            let verdict: Value = serde_json::from_str(&out).expect("JSON");
            let codes = verdict["findings"].as_array().expect("findings").iter();
            let codes: Vec<&str> = codes
                .filter(|finding| finding["severity"] != "info")
                .map(|finding| finding["code"].as_str().expect("a code"))
                .collect();
            let keeps_low_term = self.has_low_term && codes == [WRONG_HARD_STATE];
            assert!(codes.is_empty() && code == 0 || keeps_low_term, "{out}{err}");
            inspected(&self.out)
        });
        Outcome { code, report, repaired }
    }

    /// Asserts that the new log has the original's term, vote and first `entries` entries.
    fn assert_first_entries(&self, outcome: &Outcome, entries: usize) {
        let repaired = outcome.repaired.as_ref().expect("a new log");
        assert_eq!(repaired.entries, self.original.entries[..entries]);
        assert_eq!(repaired.stable, self.original.stable);
        assert_eq!(outcome.report["result"]["entries"], entries as u64);
    }
}

#[test]
fn a_sound_log_is_copied_completely_and_raft_wal_appends_to_it() {
    let names = ["wal-plain", "wal-prefix", "wal-unreadable", "nomad-wal"];
    for name in names.into_iter().skip(quick_or_ci(3, 0)) {
        let copy = CopiedLog::of(bundled_by_name(name));
        let outcome = copy.repair();
        assert_eq!(outcome.code, 0, "{name}: {}", outcome.report);
        copy.assert_first_entries(&outcome, copy.original.entries.len());
        let (code, out, _) = result_of(&raftlog(["diff", text(&copy.path), text(&copy.out)]));
        assert_eq!(code, 0, "{name}: {out}");
        let Some(program) = interop() else { continue };
        output_of(program, &["append", "wal", text(&copy.out), "20"]);
        let last = |content: &Content| content.entries.last().expect("one")["index"].as_u64();
        assert!(last(&inspected(&copy.out)) > last(&copy.original), "{name}");
    }
}

#[test]
fn a_torn_tail_is_cut_from_the_copy_and_reported() {
    let torn = CopiedLog::of(&TWO_SEGMENTS);
    // The last write to this log added only entry 401.
    torn.change_segment(1, |bytes| {
        bytes.truncate(bytes.len() - 8);
        // raft-wal preallocates segments, so a shorter file would look like an incomplete copy.
        bytes.resize(64 << 10, 0);
    });
    let outcome = torn.repair();
    assert_eq!(outcome.code, 3, "{}", outcome.report);
    torn.assert_first_entries(&outcome, 400);
    let result = &outcome.report["result"];
    // A zeroed sector looks the same, so entry 401 may have been acknowledged.
    assert_eq!((&result["holes_total"], &result["open_end"]), (&0.into(), &true.into()));
    let cut = &result["dropped"][0];
    assert!(cut["reason"].as_str().is_some_and(|reason| reason.contains("entry 401")), "{result}");
    assert!(cut["place"]["file"].as_str().is_some_and(|file| file.ends_with(".wal")), "{result}");
    let Some(program) = interop() else { return };
    output_of(program, &["append", "wal", text(&torn.out), "5"]);
    let repaired = inspected(&torn.out);
    // The Go program appends 5 entries and deletes the first one.
    assert_eq!(repaired.entries.len(), 400 + 5 - 1);
    assert_eq!(repaired.entries[399]["index"], 401);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_entries_before_damage_in_the_middle_are_saved() {
    let damaged = CopiedLog::of(&TWO_SEGMENTS);
    damaged.change_segment(0, |bytes| {
        let middle = bytes.len() / 2;
        // Change two bytes, because a single wrong byte would be corrected.
        bytes[middle] ^= 1;
        bytes[middle + 2] ^= 1;
    });
    let (code, _, err) = result_of(&raftlog(["verify", text(&damaged.path)]));
    assert_eq!(code, 1, "{err}");
    let command = format!("raftlog repair {0} --in-place --sole-voter", text(&damaged.path));
    assert!(err.lines().any(|line| line.ends_with(&command)), "{err}");
    let dry = ["repair", text(&damaged.path), "--out", text(&damaged.out), "--dry-run", "--json"];
    let (dry_code, dry, _) = result_of(&raftlog(dry));
    assert!(!damaged.out.exists());
    let outcome = damaged.repair();
    assert_eq!((outcome.code, dry_code), (4, 4), "{}", outcome.report);
    let result = &outcome.report["result"];
    let first = result["holes"][0]["first"].as_u64().expect("a hole");
    assert_eq!(result["holes"][0]["last"], 401);
    assert!((2..=400).contains(&first), "{result}");
    damaged.assert_first_entries(&outcome, usize::try_from(first - 1).expect("small"));
    let dry: Value = serde_json::from_str(&dry).expect("JSON");
    assert_eq!(dry["result"]["holes"], result["holes"]);
    assert_eq!(dry["result"]["out"], Value::Null);
    let Some(program) = interop() else { return };
    output_of(program, &["append", "wal", text(&damaged.out), "5"]);
}

#[test]
fn a_missing_segment_costs_only_its_own_entries() {
    let damaged = CopiedLog::of(&TWO_SEGMENTS);
    let segments = damaged.segments();
    fs::remove_file(&segments[1]).expect("removed");
    let outcome = damaged.repair();
    // `repair` must report the loss, because raft-wal would silently start a new segment.
    assert_eq!(outcome.code, 4, "{}", outcome.report);
    assert_eq!(outcome.report["result"]["open_end"], true);
    damaged.assert_first_entries(&outcome, 200);
    let damaged = CopiedLog::of(&TWO_SEGMENTS);
    fs::remove_file(&damaged.segments()[0]).expect("removed");
    let outcome = damaged.repair();
    assert_eq!(outcome.code, 4, "{}", outcome.report);
    let result = &outcome.report["result"];
    assert_eq!((&result["holes"][0]["last"], &result["first_index"]), (&200.into(), &201.into()));
    assert_eq!(result["entries"], 201);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn without_the_segment_list_the_entries_are_recovered_but_not_the_vote() {
    let damaged = CopiedLog::of(&TWO_SEGMENTS);
    let meta = damaged.path.join("wal-meta.db");
    let mut bytes = fs::read(&meta).expect("metadata");
    // Each step leaves less of the database: only its two meta pages, then a truncated file, then
    // an empty file, and finally no file.
    bytes[2 * 4096..].fill(0);
    let steps = [
        ("pages", Some(&bytes[..])),
        ("short", Some(&bytes[..9000])),
        ("empty", Some(&[][..])),
        ("gone", None),
    ];
    for (name, bytes) in steps {
        match bytes {
            Some(bytes) => fs::write(&meta, bytes).expect("damaged"),
            None => fs::remove_file(&meta).expect("removed"),
        }
        let out = damaged.out.with_extension(name);
        let arguments = ["repair", text(&damaged.path), "--out", text(&out), "--json"];
        let (code, report, err) = result_of(&raftlog(arguments));
        assert_eq!(code, 4, "{name}: {report}{err}");
        let report: Value = serde_json::from_str(&report).expect("JSON");
        let result = &report["result"];
        assert_eq!((&result["entries"], &result["state"]), (&401.into(), &"lost".into()), "{name}");
        let repaired = inspected(&out);
        assert!(repaired.entries == damaged.original.entries, "{name}");
        // The only key is the term, which the entries show.
        assert!(repaired.stable.len() == 1 && result["raised_term"].is_u64(), "{name}");
    }
}

#[test]
fn a_lost_tail_is_reported_even_if_the_first_entries_are_missing_too() {
    let damaged = CopiedLog::of(&TWO_SEGMENTS);
    damaged.change_segment(0, |bytes| bytes.truncate(40));
    damaged.change_segment(1, |bytes| bytes.truncate(30_000));
    let outcome = damaged.repair();
    let result = &outcome.report["result"];
    assert_eq!((outcome.code, &result["holes"][0]["last"]), (4, &200.into()), "{result}");
    assert_eq!(result["open_end"], true, "{result}");
}
