//! Tests the arguments of `simulate`: a store or `--shape` that describes the workload, and
//! arguments that are refused.

use super::{MINIMAL, ONE_MODE, SMALL, json, run};
use crate::support;
use crate::support::ci_or_deep;

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_real_store_shapes_the_workload_and_is_only_read() {
    let store = support::redb("redb-twins", "twin-golib-bolt2-novote");
    let path = store.to_str().expect("UTF-8");
    let before = std::fs::read(&store).expect("a fixture");
    let value = json(&format!("{SMALL} {path} --no-faults {}", ci_or_deep("--jobs none", "")), 0);
    assert_eq!(value["source"]["format"], "redb");
    let workload = &value["result"]["workload"];
    assert_eq!(workload["groups"], 1, "{workload}");
    let usual = json(&format!("{SMALL} --no-faults --jobs none"), 0);
    assert_ne!(workload["bytes"], usual["result"]["workload"]["bytes"]);
    assert_eq!(std::fs::read(&store).expect("a fixture"), before);
    let mode = "--durability 1 --strategy disk-first --flush immediate";
    let value = json(&format!("simulate {path} --replay 7f3a:12:0 {mode}"), 0);
    assert_eq!(value["result"]["replayed"]["case"], "7f3a:12:0");
    let (_, stdout, _) =
        run(&format!("{SMALL} {path} --no-faults --jobs none --durability 1 --details"));
    assert!(
        stdout.replace('\n', " ").contains(&format!("workload modelled on {path}")),
        "{stdout}"
    );
    let (code, stdout, _) = run("simulate /no/such/store");
    assert_eq!((code, stdout.as_str()), (10, ""));
}

#[test]
fn a_shape_whose_term_leaves_no_room_for_elections_is_refused() {
    // `--shape` describes a workload: the groups, payload sizes, the segment size, the first term
    // and stable keys.
    let shape = format!("-:10:16384:{}:6b", u64::MAX - 3);
    let (code, _, stderr) = run(&format!("{MINIMAL} {ONE_MODE} --shape {shape}"));
    assert!(code == 2 && stderr.contains("copy the shape from"), "{stderr}");
}

#[test]
fn a_shape_with_the_same_group_twice_is_refused() {
    for groups in ["-.-", "61.62.61"] {
        let (code, out, err) = run(&format!("{MINIMAL} {ONE_MODE} --shape {groups}:1:16384:1:6b"));
        assert!(code == 2 && err.contains("copy the shape from"), "{groups}: {out}{err}");
    }
}

#[test]
fn an_invalid_case_is_a_usage_error() {
    let mode = "--durability 1 --strategy disk-first --flush immediate";
    for wrong in [
        format!("simulate --replay nothing {mode}"),
        format!("simulate --replay 7f3a:99999:0 {mode}"),
        format!("simulate --replay 7f3a+fire@3:1 {mode}"),
        format!("simulate --replay 7f3a+sync-eio@99999:1 {mode}"),
        format!("simulate --replay 7f3a+damage@999999:1 {mode}"),
        "simulate --replay 7f3a+sync-eio@3:1 --jobs backup".to_owned(),
        "simulate --replay 7f3a:1:0".to_owned(),
        "simulate --flush batch:8".to_owned(),
        "simulate --durability 2".to_owned(),
        "simulate --format jsonl".to_owned(),
    ] {
        let (code, stdout, stderr) = run(&wrong);
        assert_eq!((code, stdout.as_str()), (2, ""), "{wrong}: {stderr}");
    }
}

#[test]
fn flags_that_have_no_effect_with_the_process_option_are_refused() {
    for flag in ["--profile drop", "--steps 5", "--payload-max 1", "--keep kept", "--jobs none"] {
        let (code, _, stderr) = run(&format!("simulate --process 1 --dir nowhere {flag}"));
        let name = flag.split(' ').next().expect("a flag");
        assert!(code == 2 && stderr.contains(name), "{flag}: {stderr}");
    }
    assert!(!std::path::Path::new("nowhere").exists());
}
