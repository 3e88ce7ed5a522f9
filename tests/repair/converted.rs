//! A FastLog that `migrate` wrote loses no more to a bad sector than its source, and the commands
//! say exactly what is lost.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog::fastlog::{Batch, BulkWriter, FastLog, Options};
use raftlog::model::{Entry, GroupId, LogIndex, LogState, SnapshotNote, Term};
use raftlog::vfs::os::OsFs;
use serde_json::{Value, json};

use crate::support::{
    fixtures, inspect_entries, inspect_records, inspect_states, migrate, run_json, succeed, text,
};

const SEGMENT: &str = "00000001.seg";
const SECTOR_BYTES: usize = 512;
/// The sector with the first frame.
const FIRST_SECTOR: usize = 16;
/// The entries in the README's example, and in one page of its redb file.
const ENTRIES: u64 = 613;
const PAGE_ENTRIES: usize = 25;

fn converted_example(dir: &Path) -> PathBuf {
    migrate(&fixtures().join("dkron/raft.redb"), dir.join("log"), "fastlog", &[])
}

/// Makes the segment of `log` equal to `sound`, except for one sector of zeros.
fn zero_sector(log: &Path, sound: &[u8], sector: usize) {
    let mut bytes = sound.to_vec();
    bytes.chunks_mut(SECTOR_BYTES).nth(sector).expect("a sector").fill(0);
    fs::write(log.join(SEGMENT), bytes).expect("written");
}

/// The indexes of the example that `inspect --entries` does not show.
fn unreadable(log: &Path) -> Vec<u64> {
    let shown = inspect_entries(log, &[], &[0, 1]);
    let shown = Vec::from_iter(shown.iter().filter_map(|entry| entry["index"].as_u64()));
    (1..=ENTRIES).filter(|index| shown.binary_search(index).is_err()).collect()
}

/// A sector in the middle of the log that belongs to a single frame. The offsets of the frames depend
/// on the paths that the log records.
fn sector_inside_a_frame(log: &Path) -> usize {
    for record in inspect_records(log, &[0]) {
        if record["first_index"].as_u64() < Some(ENTRIES / 3) {
            continue;
        }
        let offset = record["place"]["offset_bytes"].as_u64().expect("an offset") as usize;
        let length = record["place"]["len_bytes"].as_u64().expect("a length") as usize;
        let sector = offset.div_ceil(SECTOR_BYTES);
        if (sector + 1) * SECTOR_BYTES <= offset + length {
            return sector;
        }
    }
    panic!("no frame contains a whole sector");
}

fn range(first: u64, last: u64) -> Value {
    json!({"first": first, "last": last})
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_sector_of_the_example_costs_at_most_a_page_and_repair_accounts_for_the_rest() {
    let dir = tempfile::tempdir().expect("a directory");
    let (log, out) = (converted_example(dir.path()), dir.path().join("out"));
    let sound = fs::read(log.join(SEGMENT)).expect("read");
    // The last sector repeats the state.
    for sector in FIRST_SECTOR..sound.len().div_ceil(SECTOR_BYTES) - 1 {
        zero_sector(&log, &sound, sector);
        let lost = unreadable(&log);
        assert!(lost.len() <= PAGE_ENTRIES, "sector {sector} costs {} entries", lost.len());
        let (Some(&first), Some(&last)) = (lost.first(), lost.last()) else { continue };
        let (code, report) = run_json(&["repair", text(&log), "--out", text(&out), "--dry-run"]);
        let (result, case) = (&report["result"], format!("sector {sector}: {report:#}"));
        // If the sector held a single byte of a frame, `repair` corrects it and loses even less.
        if result["mended"] != json!([]) {
            assert!(result["entries"].as_u64() >= Some(first), "{case}");
            continue;
        }
        let (kept, missing) = if first == 1 {
            (ENTRIES - last, range(1, last))
        } else {
            (first - 1, range(first, ENTRIES))
        };
        assert_eq!((code, &result["entries"]), (4, &json!(kept)), "{case}");
        assert_eq!(result["holes"], json!([missing]), "{case}");
        let left = Vec::from_iter((first > 1 && last < ENTRIES).then(|| range(last + 1, ENTRIES)));
        assert_eq!(result["left_in_source"], json!(left), "{case}");
        assert_eq!(result["rejoin"], first == 1, "{case}");
        let doubts = ["state", "open_begin", "open_end", "unchecked"].map(|field| &result[field]);
        assert_eq!(json!(doubts), json!(["newest", false, false, 0]), "{case}");
    }
}

#[test]
fn the_finding_names_the_entries_that_cannot_be_read() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = converted_example(dir.path());
    // If the sector held a single byte of a frame, `repair` would correct that frame and name fewer
    // entries than `verify`.
    let sector = sector_inside_a_frame(&log);
    zero_sector(&log, &fs::read(log.join(SEGMENT)).expect("read"), sector);
    let lost = unreadable(&log);
    let words = format!("entries {} … {} cannot be read", lost[0], lost[lost.len() - 1]);
    let out = dir.path().join("out");
    for command in [&["verify", text(&log)][..], &["repair", text(&log), "--out", text(&out)]] {
        let (_, report) = run_json(command);
        let findings = report["findings"].as_array().expect("findings").iter();
        let damage = Vec::from_iter(findings.filter(|finding| finding["code"] == "R115"));
        assert_eq!((damage.len(), &damage[0]["index"]), (1, &json!(lost[0])), "{report:#}");
        assert!(damage[0]["message"].as_str().is_some_and(|it| it.contains(&words)), "{report:#}");
    }
    succeed(&["verify", text(&out)]);
}

#[test]
fn term_and_vote_survive_the_loss_of_either_record() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = converted_example(dir.path());
    let sound = fs::read(log.join(SEGMENT)).expect("read");
    let state_of = |log: &Path| {
        let state = inspect_states(log, &[], &[0, 1]).remove(0);
        ["hard_state", "stable"].map(|field| state.get(field).expect("a field").clone())
    };
    let state = state_of(&log);
    zero_sector(&log, &sound, FIRST_SECTOR);
    assert_eq!(state_of(&log), state);

    fs::write(log.join(SEGMENT), &sound[..sound.len() - 100]).expect("cut");
    let out = dir.path().join("out");
    let (code, report) = run_json(&["repair", text(&log), "--out", text(&out)]);
    // Nothing shows that the lost end held no later vote.
    let result = json!([report["result"]["entries"], report["result"]["state"]]);
    assert_eq!((code, result), (4, json!([ENTRIES, "commit-before"])), "{report:#}");
    assert_eq!(state_of(&out), state);
}

/// Copies the groups `a` and `b`, which have 100 entries of 1,000 bytes. `a` has
/// a snapshot up to `covered`, if that is given.
fn two_groups(log: &Path, covered: Option<u64>) {
    let created = BulkWriter::create(Arc::new(OsFs), log, &Options::default(), Duration::ZERO);
    let mut writer = created.expect("created");
    for (name, covered) in [("a", covered), ("b", None)] {
        let mut state = LogState::default();
        state.hard.term = Some(Term(1));
        state.snapshot = covered.map(|index| SnapshotNote {
            index: LogIndex(index),
            term: Term(1),
            id: None,
            note: Vec::new().into(),
        });
        writer.begin_group(&GroupId::named(name), &state).expect("begun");
        let entry = |index| Entry::command(LogIndex(index), Term(1), &[7; 1_000]);
        writer.append(&Vec::from_iter((1..=100).map(entry))).expect("written");
    }
    writer.seal().expect("sealed");
}

/// Zeroes the sector in the middle of an entry's frame, and repairs the log. Returns the report.
fn repair_without(log: &Path, group: &str, index: usize) -> Value {
    let entry = &inspect_entries(log, &["--group", group], &[0])[index - 1];
    let at = entry["place"]["offset_bytes"].as_u64().expect("an offset") as usize;
    zero_sector(log, &fs::read(log.join(SEGMENT)).expect("read"), at / SECTOR_BYTES + 1);
    let (code, report) =
        run_json(&["repair", text(log), "--out", text(&log.with_extension("new"))]);
    assert_eq!(code, 4, "{report:#}");
    report
}

#[test]
fn damage_in_one_group_casts_no_doubt_on_another() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = dir.path().join("log");
    two_groups(&log, None);
    let report = repair_without(&log, "b", 50);
    let groups = report["result"]["groups"].as_array().expect("groups").iter();
    let groups = groups.map(|it| json!([it["entries"], it["holes"], it["state"], it["open_end"]]));
    let expected = json!([[100, [], "newest", false], [49, [range(50, 100)], "newest", false]]);
    assert_eq!(json!(Vec::from_iter(groups)), expected, "{report:#}");
    assert!(
        report["next"].to_string().contains("--group=b --entries --index 50..100"),
        "{report:#}"
    );
}

#[test]
fn a_snapshot_decides_which_entries_are_kept() {
    for (covered, kept, missing) in [(20, 49, range(50, 100)), (70, 50, range(1, 50))] {
        let dir = tempfile::tempdir().expect("a directory");
        let log = dir.path().join("log");
        two_groups(&log, Some(covered));
        let report = repair_without(&log, "a", 50);
        let group = &report["result"]["groups"][0];
        assert_eq!(
            json!([group["entries"], group["holes"]]),
            json!([kept, [missing]]),
            "{report:#}"
        );
    }
}

#[test]
fn entries_are_reported_as_missing_if_the_snapshot_ends_among_the_lost_ones() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = dir.path().join("log");
    two_groups(&log, Some(50));
    let entry = &inspect_entries(&log, &["--group", "a"], &[0])[49];
    let at = entry["place"]["offset_bytes"].as_u64().expect("an offset") as usize;
    let mut bytes = fs::read(log.join(SEGMENT)).expect("read");
    bytes[at..at + 1_500].fill(0);
    fs::write(log.join(SEGMENT), bytes).expect("written");
    let (code, report) = run_json(&["repair", text(&log), "--out", text(&dir.path().join("new"))]);
    let holes = &report["result"]["groups"][0]["holes"];
    assert_eq!((code, holes), (4, &json!([range(51, 100)])), "{report:#}");
}

#[test]
fn a_lost_write_of_the_running_log_still_casts_doubt_on_the_vote() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = dir.path().join("log");
    two_groups(&log, None);
    let running = FastLog::on_disk(&log, &Options::default()).expect("opens");
    let group = running.group(&GroupId::named("a")).expect("the group");
    for index in 101..=103 {
        let (mut batch, entry) =
            (Batch::new(), Entry::command(LogIndex(index), Term(1), &[7; 1_000]));
        batch.append(group, &[entry]).expect("fits");
        running.write(batch).expect("written");
    }
    running.close().expect("closed");
    let report = repair_without(&log, "a", 102);
    assert_eq!(report["result"]["state"], "commit-before", "{report:#}");
}
