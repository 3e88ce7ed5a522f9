//! Tests that `simulate` reports what the worst crash of each mode left of the acknowledged entries.

use serde_json::Value;

use super::{MINIMAL, json, run};
use crate::support;

const FIGURES: [&str; 3] = ["acknowledged", "recovered", "lost"];

fn figures(crash: &Value) -> [u64; 3] {
    FIGURES.map(|name| crash[name].as_u64().expect("a count"))
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_figures_of_the_worst_crashes_add_up() {
    let result = json(MINIMAL, 0)["result"].take();
    let crashes = result["worst_crashes"].as_array().expect("crashes");
    let modes = result["modes"].as_array().expect("modes");
    assert_eq!(crashes.len(), modes.len());
    for (crash, mode) in crashes.iter().zip(modes) {
        let [acknowledged, recovered, lost] = figures(crash);
        assert!(acknowledged > 0 && acknowledged == recovered + lost, "{crash}");
        assert_eq!((&crash["lost"], &crash["log_loaded"]), (&mode["lost"]["max"], &true.into()));
    }
}

#[test]
fn the_worst_crash_can_be_replayed() {
    let flags = format!("{MINIMAL} {}", super::ONE_MODE);
    let crash = json(&flags, 0)["result"]["worst_crashes"][0].take();
    let case = crash["case"].as_str().expect("a case");
    let replay = format!("{flags} --replay {case}");
    let result = json(&replay, 0)["result"].take();
    let groups = result["replayed_groups"].as_array().expect("groups");
    let lost = groups.iter().filter_map(|group| group["lost_entries"].as_u64()).sum::<u64>();
    assert_eq!(crash["lost"], lost, "{groups:?}");
    let [acknowledged, recovered, lost] = figures(&crash);
    let (_, text, _) = run(&replay);
    let totals = format!("{acknowledged} acknowledged, {recovered} recovered, {lost} lost");
    assert!(text.contains(&totals), "{text}");
    assert!(text.matches(", vote ").count() >= groups.len(), "{text}");
    let replayed = &result["replayed"];
    assert!(crash["lost"].as_u64() > Some(0), "{crash}");
    assert!(replayed["recovered"].as_u64() < replayed["accepted"].as_u64(), "{replayed}");
}

#[test]
fn a_log_that_does_not_load_has_lost_all_entries() {
    let value = json(&format!("{MINIMAL} --engine raft-fastlog --durability 1"), 1);
    let crash = &value["result"]["worst_crashes"][0];
    let [acknowledged, recovered, lost] = figures(crash);
    assert!(lost > 0 && (lost, recovered) == (acknowledged, 0), "{crash}");
    assert_eq!(crash["log_loaded"], false);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_tables_fit_80_columns() {
    let log = support::fixtures().join("dkron/raft.redb");
    for flags in [
        "--flush batch:100,20 --disk 1,1",
        "--flush immediate,batch:8,20 --profile strict-posix,kill --cluster",
        "--engine raft-fastlog --disk 1,1 --cluster",
    ] {
        let small = "--steps 8 --states 1 --points 2 --no-faults --jobs none";
        let (_, text, err) = run(&format!("simulate {} {small} {flags} -v", log.display()));
        // Notes and some sentences are wrapped only on a terminal. A row has several gaps between columns.
        let is_row = |line: &&str| line.split("  ").filter(|cell| !cell.is_empty()).count() > 2;
        let rows = Vec::from_iter(text.lines().filter(is_row));
        assert!(rows.iter().all(|row| row.len() <= 80), "{flags}: {text}");
        assert!(rows.iter().any(|row| row.contains("entries  seconds")), "{flags}: {text}{err}");
    }
}
