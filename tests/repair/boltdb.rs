//! Runs `repair` on damaged copies of real BoltDB files. The new log must contain only entries from
//! the original, the report must list the missing ones, and the source must not change.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::support::opening::open;
use raftlog::model::{Entry, GroupId, IndexRange};
use raftlog::store::OpenOptions;
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};
use serde_json::Value;

use crate::support;
use crate::support::bolt::{Bundled, DUMPED, file};
use crate::support::{raftlog, result_of, text};

/// The page size in bytes.
const PAGE: usize = 4096;
/// The size of the header that starts each page.
const PAGE_HEADER_BYTES: usize = 16;
/// The size of a meta record, which describes a commit and points to its root page. The first two
/// pages of a file each hold one.
const META_BYTES: usize = 64;
/// The page type of leaves, which hold the rows.
const LEAF: u8 = 2;
/// The page type of branches, which point to other pages.
const BRANCH: u8 = 1;

/// The entries of a log that opens without damage.
fn entries(path: &Path) -> BTreeMap<u64, Entry> {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let opened = open(&fs, &OsClock, path, &OpenOptions::default()).expect("opens");
    let all = opened.store.entries(&GroupId::Unnamed, IndexRange::ALL).expect("entries");
    all.map(|located| {
        let entry = located.expect("sound").entry;
        (entry.index.0, entry)
    })
    .collect()
}

/// A damaged copy of a log.
struct Damaged {
    path: PathBuf,
    /// Where `repair` writes the new log.
    out: PathBuf,
    /// The entries before the damage.
    original: BTreeMap<u64, Entry>,
}

/// The exit code of `repair`, the `result` in its JSON, and the entries of the new log.
struct Outcome {
    code: i32,
    result: Value,
    entries: BTreeMap<u64, Entry>,
}

impl Damaged {
    fn of(bundled: &Bundled, dir: &Path, damage: impl FnOnce(&mut Vec<u8>)) -> Damaged {
        let path = file(bundled, dir);
        let original = entries(&path);
        let mut bytes = std::fs::read(&path).expect("fixture");
        damage(&mut bytes);
        let path = dir.join("damaged.db");
        std::fs::write(&path, bytes).expect("a copy");
        Damaged { path, out: dir.join("repaired.db"), original }
    }

    fn repair(&self) -> Outcome {
        let before = std::fs::read(&self.path).expect("source");
        let arguments = ["repair", text(&self.path), "--out", text(&self.out), "--json"];
        // Remove any output from an earlier call.
        let _ = std::fs::remove_file(&self.out);
        let (code, out, err) = result_of(&raftlog(arguments));
        assert!(before == std::fs::read(&self.path).expect("source"), "the source was changed");
        let report: Value = serde_json::from_str(&out).unwrap_or_else(|e| panic!("{e}: {err}"));
        let result = report["result"].clone();
        let entries = match self.out.is_file() {
            true => entries(&self.out),
            false => BTreeMap::new(),
        };
        Outcome { code, result, entries }
    }

    /// Checks that each entry of the original is in the new log or reported as missing, and that
    /// the new log has no other entries.
    fn assert_reports_losses(&self, outcome: &Outcome, what: &str) {
        let Outcome { code, result, entries } = outcome;
        for (index, entry) in entries {
            assert_eq!(self.original.get(index), Some(entry), "{what}: entry {index}");
        }
        let holes = result["holes"].as_array().expect("holes");
        let bound = |hole: &Value, end: &str| hole[end].as_u64().expect("an index");
        let holes: Vec<RangeInclusive<u64>> =
            holes.iter().map(|hole| bound(hole, "first")..=bound(hole, "last")).collect();
        let first = entries.keys().next().copied().unwrap_or(u64::MAX);
        let last = entries.keys().next_back().copied().unwrap_or_default();
        for index in self.original.keys().filter(|index| !entries.contains_key(index)) {
            let is_reported = holes.iter().any(|hole| hole.contains(index))
                || (*index < first && result["open_begin"] == true)
                || (*index > last && result["open_end"] == true);
            assert!(is_reported, "{what}: entry {index} is missing and not reported");
        }
        let is_complete = entries.len() == self.original.len();
        assert!(is_complete || *code == 4, "{what}: exit {code} although entries are missing");
    }
}

/// The page numbers of all pages of this type.
fn pages(bytes: &[u8], kind: u8) -> Vec<usize> {
    let count = bytes.len() / PAGE;
    let has_kind = |page: &usize| {
        let at = page * PAGE;
        bytes[at..at + 8] == (*page as u64).to_le_bytes() && bytes[at + 8] == kind
    };
    (2..count).filter(has_kind).collect()
}

#[test]
fn a_sound_file_is_copied_completely() {
    for bundled in DUMPED.iter().step_by(support::quick_or_ci(3, 1)) {
        let dir = tempfile::tempdir().expect("directory");
        let copy = Damaged::of(bundled, dir.path(), |_| {});
        let outcome = copy.repair();
        assert_eq!(outcome.code, 0, "{}", bundled.file);
        assert_eq!(outcome.entries, copy.original, "{}", bundled.file);
        assert_eq!(outcome.result["state"], "newest");
        let (code, out, _) = result_of(&raftlog(["diff", text(&copy.path), text(&copy.out)]));
        assert_eq!(code, 0, "{out}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_page_loses_only_its_entries_and_they_are_reported() {
    for number in [0, 1, 2, 7] {
        let bundled = &DUMPED[number];
        let dir = tempfile::tempdir().expect("directory");
        let original = std::fs::read(file(bundled, dir.path())).expect("fixture");
        // Damage each branch page, and about twelve of the leaves, one at a time.
        let leaves = pages(&original, LEAF);
        let step = leaves.len().div_ceil(12);
        let chosen = leaves.into_iter().step_by(step).chain(pages(&original, BRANCH));
        let mut from_old_pages = 0;
        for page in chosen {
            let damaged = Damaged::of(bundled, dir.path(), |bytes| {
                bytes[page * PAGE..page * PAGE + PAGE].fill(0xa5);
            });
            let outcome = damaged.repair();
            let what = format!("{} without page {page}", bundled.file);
            assert!([0, 3, 4].contains(&outcome.code), "{what}: {}", outcome.code);
            damaged.assert_reports_losses(&outcome, &what);
            let count = |name: &str| outcome.result[name].as_u64().expect("a count");
            from_old_pages += count("from_commit_before") + count("from_orphans");
        }
        // BoltDB leaves old copies of changed pages in the file. `DUMPED[2]` and `DUMPED[7]` have
        // none, because they are small.
        assert!(from_old_pages > 0 || number == 2 || number == 7, "{}", bundled.file);
    }
}

#[test]
fn if_the_newest_meta_is_damaged_the_commit_before_it_is_saved() {
    for bundled in &DUMPED[..support::quick_or_ci(1, 2)] {
        let dir = tempfile::tempdir().expect("directory");
        // The offset of the page whose meta has the higher transaction number.
        let newest_meta_page = |bytes: &[u8]| {
            let transaction = |page: usize| {
                // The transaction number is at offset 48 in the meta.
                let at = page * PAGE + PAGE_HEADER_BYTES + 48;
                u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"))
            };
            usize::from(transaction(1) > transaction(0)) * PAGE
        };
        let damaged = Damaged::of(bundled, dir.path(), |bytes| {
            let page = newest_meta_page(bytes);
            // Change two bytes of the meta, because `repair` would correct a single wrong byte.
            [30, 32].into_iter().for_each(|at| bytes[page + at] ^= 1);
        });
        let before = entries(&damaged.path);
        let outcome = damaged.repair();
        // The lost commit may have had a different vote, or more entries.
        assert_eq!(outcome.code, 4, "{}", outcome.result);
        assert_eq!(outcome.result["state"], "commit-before");
        assert_eq!(outcome.entries, before);
        // A single wrong byte is corrected, so nothing is lost.
        let damaged = Damaged::of(bundled, dir.path(), |bytes| {
            let page = newest_meta_page(bytes);
            bytes[page + 30] ^= 0x5a;
        });
        let outcome = damaged.repair();
        assert_eq!((outcome.code, &outcome.entries), (3, &damaged.original), "{}", outcome.result);
        assert_eq!(outcome.result["mended"][0]["len_bytes"], 1);
    }
}

#[test]
fn if_both_metas_are_damaged_every_entry_is_saved_from_the_leaves() {
    for bundled in &DUMPED[..support::quick_or_ci(1, 4)] {
        let dir = tempfile::tempdir().expect("directory");
        let damaged = Damaged::of(bundled, dir.path(), |bytes| {
            // Keep the magic number in the first four bytes of each meta, so that the file is still
            // recognised.
            for page in [0, PAGE] {
                let meta = page + PAGE_HEADER_BYTES;
                bytes[meta + 4..meta + META_BYTES].fill(0xff);
            }
        });
        let outcome = damaged.repair();
        assert_eq!(outcome.code, 4, "{}", outcome.result);
        assert_eq!(outcome.result["state"], "lost");
        for (index, entry) in &damaged.original {
            assert_eq!(outcome.entries.get(index), Some(entry), "{}: {index}", bundled.file);
        }
    }
}

#[test]
fn a_dry_run_reports_the_same_and_writes_nothing() {
    let dir = tempfile::tempdir().expect("directory");
    let damaged = Damaged::of(&DUMPED[7], dir.path(), |bytes| {
        let leaves = pages(bytes, LEAF);
        let page = leaves[leaves.len() / 2];
        bytes[page * PAGE + 8] = 0x77;
    });
    let arguments =
        ["repair", text(&damaged.path), "--out", text(&damaged.out), "--dry-run", "--json"];
    let (code, out, _) = result_of(&raftlog(arguments));
    let report: Value = serde_json::from_str(&out).expect("JSON");
    assert!(!damaged.out.exists());
    let outcome = damaged.repair();
    assert_eq!(code, outcome.code);
    // Only a real run names the new log.
    let mut expected = outcome.result;
    expected["out"] = Value::Null;
    assert_eq!(report["result"], expected);
}

#[test]
fn sources_and_targets_that_cannot_be_used_are_refused() {
    let dir = tempfile::tempdir().expect("directory");
    let path = file(&DUMPED[0], dir.path());
    let out = dir.path().join("out.db");
    // The target must not be an existing file or the source.
    std::fs::write(&out, "something").expect("a file");
    for target in [&out, &path] {
        let (code, _, err) = result_of(&raftlog(["repair", text(&path), "--out", text(target)]));
        assert_eq!(code, 12, "{err}");
    }
    // `repair` does not support every format.
    let other = support::dumps::unpacked("d-engine", "file-plain", dir.path());
    let (code, _, err) = result_of(&raftlog(["repair", text(&other), "--out", "never"]));
    assert_eq!(code, 15, "{err}");
    assert!(err.contains("cannot repair d-engine"), "{err}");
    // A file with nothing but zeros after its metas has nothing to save.
    let zeroed = Damaged::of(&DUMPED[1], dir.path(), |bytes| bytes[2 * PAGE..].fill(0));
    let arguments = ["repair", text(&zeroed.path), "--out", text(&zeroed.out)];
    let (code, out, err) = result_of(&raftlog(arguments));
    assert_eq!((code, zeroed.out.exists()), (1, false), "{out}{err}");
    assert!(err.contains("no entry or key can be verified as intact"), "{err}");
}

#[test]
fn verify_and_migrate_name_the_repair_command() {
    let dir = tempfile::tempdir().expect("directory");
    let path = file(&DUMPED[3], dir.path());
    let mut bytes = std::fs::read(&path).expect("fixture");
    let leaf = (2..bytes.len() / PAGE).find(|page| bytes[page * PAGE + 8] == LEAF).expect("a leaf");
    bytes[leaf * PAGE..][..PAGE].fill(0);
    std::fs::write(&path, bytes).expect("broken");
    let command = format!("raftlog repair {} --", text(&path));
    let target = dir.path().join("target");
    for arguments in
        [&["verify", text(&path)][..], &["migrate", text(&path), text(&target), "--to", "fastlog"]]
    {
        let (code, _, err) = result_of(&raftlog(arguments));
        assert_eq!(code, 1, "{err}");
        assert!(err.lines().any(|line| line.contains(&command)), "{err}");
    }
    // For a torn write in raft-fastlog, `migrate` is enough, because it drops that write.
    let (torn, out) = (dir.path().join("torn"), dir.path().join("repaired"));
    let log = support::raft_fastlog::named("voter.db");
    let intact = std::fs::read(support::raft_fastlog::unpacked(log, dir.path())).expect("fixture");
    std::fs::write(&torn, &intact[..intact.len() - 3]).expect("torn");
    let (code, _, err) = result_of(&raftlog(["verify", text(&torn)]));
    assert_eq!(code, 1, "{err}");
    let migrate = format!("raftlog migrate {} --to raft-fastlog --in-place", text(&torn));
    assert!(err.contains(&migrate), "{err}");
    let (code, _, err) = result_of(&raftlog(["repair", text(&torn), "--out", text(&out)]));
    assert_eq!((code, out.is_file()), (3, true), "{err}");
    let (code, _, err) = result_of(&raftlog(migrate.split(' ').skip(1)));
    assert!(code < 10, "{err}");
    let (_, report) = support::run_json(&["verify", text(&torn)]);
    assert!(!support::problem_codes(&report).contains(&"R114"), "{report}");
}

/// In the file `zerosum.db`, the newest commit stores the candidate that the node voted for.
/// `repair` must not lose this candidate.
#[test]
fn a_newest_commit_without_a_checksum_is_kept_and_the_finding_says_so() {
    let dir = tempfile::tempdir().expect("directory");
    support::archives::unpack("zero-checksum-meta", dir.path());
    let (path, out) = (dir.path().join("zerosum.db"), dir.path().join("repaired.db"));
    let (shown, _) = support::expect_exit(3, &["repair", text(&path), "--out", text(&out)]);
    assert!(shown.contains("`raftlog repair` keeps transaction 6"), "{shown}");
    let [before, after] = [&path, &out].map(|path| {
        let (_, report) = support::run_json(&["inspect", "--state", text(path)]);
        report["result"]["groups"][0]["hard_state"].to_string().contains("127.0.0.1:8300")
    });
    assert_eq!((before, after), (false, true));
}
