//! Tests that `simulate` says which level suits a log on a disk.

use serde_json::{Value, json};

use super::{json, run, unwrapped};
use crate::support::case::Case;
use crate::support::{archives, raftlog_in, text};

/// So few crashes that they show no loss.
const TINY: &str = "--steps 2 --states 1 --points 1 --no-faults --jobs none";

fn answer(flags: &str) -> Value {
    let (_, out, err) = run(&format!("simulate {TINY} {flags} --json"));
    serde_json::from_str::<Value>(&out).expect(&err)["result"]["answer"].take()
}

fn column(answer: &Value, name: &str) -> Vec<Value> {
    answer["levels"].as_array().expect("rows").iter().map(|row| row[name].clone()).collect()
}

fn note<'a>(answer: &'a Value, about: &str) -> Option<&'a str> {
    answer["notes"].as_array()?.iter().find(|note| note["about"] == about)?["text"].as_str()
}

fn unpacked(name: &str) -> (tempfile::TempDir, String) {
    let temp = tempfile::tempdir().expect("a directory");
    archives::unpack(name, temp.path());
    let node = text(&temp.path().join(name)).to_owned();
    (temp, node)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_rows_do_not_depend_on_the_crashes_that_were_tried() {
    let fastlog = answer("");
    assert_eq!(column(&fastlog, "durability"), [1, 0, -1].repeat(3));
    assert_eq!(column(&fastlog, "may_vote_twice"), [false, false, true].repeat(3));
    let row = &fastlog["levels"][3];
    assert_eq!((&row["strategy"], &row["power"]["entries"]), (&json!("mem-first"), &json!(1024)));
    let other = answer("--engine raft-fastlog --profile kill");
    assert_eq!(column(&other, "may_vote_twice"), [true; 3]);
    assert_eq!(column(&other, "may_not_load"), [true; 3]);
    let (_, out, _) = run(&format!("simulate {TINY} --durability -1 --cluster"));
    let out = unwrapped(&out);
    assert!(out.contains("can lose committed") && out.contains("a node can vote twice"), "{out}");
    assert!(out.contains("a generated workload of only"), "{out}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_rows_do_not_depend_on_the_seed_or_the_steps() {
    let rows = |flags: &str| {
        let [first, others @ ..] = ["--steps 2", "--steps 60", "--steps 60 --seed 1"].map(|work| {
            let few = "--disk hdd --states 1 --points 1 --no-faults --jobs none";
            let (_, out, err) = run(&format!("simulate {few} {flags} {work} --json"));
            serde_json::from_str::<Value>(&out).expect(&err)["result"]["answer"].take()
        });
        for other in others {
            assert_eq!(first["levels"], other["levels"], "{flags}");
        }
        first
    };
    // One write of 20 us for each entry, and at level 1 a sync of 8.3 ms.
    assert_eq!(column(&rows("--engine raft-fastlog"), "entries_per_s"), [120, 50_000, 50_000]);
    let limit = |ms: u64, flushes: u32| json!({"entries": null, "ms": ms, "plus_flushes": flushes});
    assert_eq!(
        column(&rows("--durability 0 --flush immediate,batch:8,20"), "power"),
        [limit(1000, 1), limit(1000, 3), limit(1000, 1), limit(1020, 3)]
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_advice_says_which_mode_reaches_the_rate_and_which_was_not_tested() {
    let untested = "Level 1 with disk-first was not tested, and may not reach";
    for (flags, safest, alternative) in [
        (
            "--disk hdd --rate 5000 --durability mid",
            untested,
            "Level 0 with disk-first keeps up, but a power cut can",
        ),
        (
            "--disk hdd --rate 5000 --durability 1 --strategy mem-first",
            untested,
            "Level 1 with mem-first keeps up, but a power cut or process kill",
        ),
        ("--disk hdd --rate 2000000 --durability mid", untested, "No mode in the table reaches"),
        (
            "--rate 1000000 --durability 1",
            "Level 1 with disk-first is too slow",
            "Level 1 with mem-first batch keeps up, but a power cut or process kill",
        ),
    ] {
        let (_, out, _) = run(&format!("simulate {TINY} {flags}"));
        assert!(out.lines().count() <= 24 && out.lines().all(|line| line.len() <= 80), "{out}");
        let out = unwrapped(&out);
        assert!(out.contains(safest) && out.contains(alternative), "{out}");
        assert_eq!(out.contains("(not tested here)"), safest == untested, "{out}");
    }
}

#[test]
fn a_rate_near_or_above_the_speed_of_the_safest_mode_is_explained() {
    // That mode appends 960 entries per second on this disk.
    for (rate, is_tight, is_exceeded) in
        [(400, false, false), (600, true, false), (1000, false, true)]
    {
        let mode = "--durability 1 --strategy disk-first";
        let (_, out, _) = run(&format!("simulate {TINY} {mode} --disk hdd --rate {rate}"));
        let out = unwrapped(&out);
        assert_eq!(out.contains("handles less than twice"), is_tight, "{out}");
        assert_eq!(out.contains("is too slow"), is_exceeded, "{out}");
        assert_eq!(out.contains("the experiment batches to keep up"), is_exceeded, "{out}");
    }
}

#[test]
fn the_cluster_table_names_the_levels_and_fits_80_columns() {
    let (_, out, _) = run(&format!("simulate {TINY} --rate 1 --cluster 3"));
    assert!(out.lines().all(|line| line.len() <= 80), "{out}");
    let (_, cluster) = out.split_once("3 nodes with the same log").expect(&out);
    assert!(cluster.contains(" 1 high  mem-first batch:8,20"), "{out}");
    assert!(unwrapped(cluster).contains("so it uses batch:8,20"), "{out}");
}

#[test]
fn the_help_names_the_rate_of_a_log_without_a_peak() {
    let (_, help, _) = run("simulate --help");
    let help = Vec::from_iter(help.split_whitespace()).join(" ");
    assert!(help.contains("the experiment uses 50, or less"), "{help}");
}

#[test]
fn the_short_help_has_the_flags_of_the_usual_questions() {
    let (_, help, _) = run("simulate -h");
    assert!(help.contains("--engine <") && help.contains("--dir <"), "{help}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_busiest_second_is_held_against_every_level() {
    let (temp, node) = unpacked("dkron-single");
    let page = temp.path().join("page.html");
    let on_hdd = answer(&format!("{node} --engine fastlog --disk hdd --report {}", text(&page)));
    for row in on_hdd["levels"].as_array().expect("rows") {
        let figure = |name: &str| row[name].as_f64().expect("a figure");
        assert!((figure("entries_per_s") / figure("times_busiest_second") - 47.0).abs() < 0.01);
    }
    assert_eq!(on_hdd["levels"][3]["entries_per_s"], 1024 * 1_000_000 / 8_300, "a queue a sync");
    assert_eq!(on_hdd["log"]["is_whole"], true);
    let page = std::fs::read_to_string(page).expect("a page");
    assert!(page.contains("estimates for an HDD") && page.contains("Dkron cannot"), "{page}");
    for (engine, mode) in [("fastlog", "Level 0 with disk-first"), ("raft-fastlog", "Level 0")] {
        let slow = &answer(&format!("{node} --disk 20,400000 --engine {engine}"))["advice"];
        let says = |words: &str| slow.to_string().contains(words);
        assert!(says("too slow") && says(&format!("{mode} keeps up")), "{slow}");
        assert_eq!(says("BoltDB also syncs every write"), engine == "raft-fastlog", "{slow}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_without_append_times_says_so() {
    let (_temp, node) = unpacked("node-file");
    let answer = answer(&node);
    assert!(column(&answer, "times_busiest_second").iter().all(Value::is_null));
    assert!(note(&answer, "log").is_some_and(|it| it.contains("no append times")), "{answer}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_dkron_operator_is_led_to_the_engine_that_dkron_can_use() {
    let (_temp, node) = unpacked("dkron-single");
    let on_fastlog = format!("{node} --engine fastlog");
    for (flags, levels) in
        [(on_fastlog.as_str(), 3), ("--raft-duration -1", 1), ("--raft-duration=-1,0", 2)]
    {
        let first = answer(flags);
        assert!(note(&first, "server").and(note(&first, "risk")).is_some(), "{first}");
        let next = first["next"].as_str().and_then(|it| it.strip_prefix("raftlog simulate "));
        let second = answer(next.expect("a command"));
        assert_eq!(column(&second, "may_not_load"), vec![true; levels]);
        assert_eq!(second["next"], Value::Null);
        let needs_move =
            note(&second, "server").map(|it| it.contains("boltdb") && it.contains("Pro"));
        assert_eq!(needs_move, (flags == on_fastlog).then_some(true), "{second}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_dkron_directory_gets_one_table_for_the_engine_that_dkron_can_use() {
    let (_temp, node) = unpacked("dkron-single");
    let (code, out, err) = run(&format!("simulate {node} --progress never"));
    let lines: Vec<&str> = out.lines().collect();
    assert_eq!((code, lines.len(), err.as_str()), (0, 16, ""), "{out}");
    assert!(lines[0].starts_with("Stay on BoltDB") && lines[0].contains("Dkron Pro"), "{out}");
    assert!(lines[3].starts_with("--raft-duration"), "{out}");
    for (line, level) in lines[5..].iter().zip(["1 high", "0 mid", "-1 low"]) {
        assert!(line.trim_start().starts_with(level) && line.contains("the whole log"), "{out}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_defects_of_raft_fastlog_fail_only_a_run_that_asks_for_a_test() {
    let (_temp, node) = unpacked("dkron-single");
    let small = format!("simulate {node} --points 6 --states 4 --durability 1 --no-faults");
    for (flags, engine, code) in [
        ("", "raft-fastlog", 0),
        ("--strict", "raft-fastlog", 1),
        ("--engine raft-fastlog", "raft-fastlog", 1),
        ("--engine fastlog --jobs none", "fastlog", 0),
        ("--strategy mem-first --jobs none", "fastlog", 0),
    ] {
        let value = json(&format!("{small} {flags}"), code);
        assert_eq!(value["result"]["engine"], engine, "{flags}");
        assert_eq!(value["summary"]["promise_kept"], engine == "fastlog", "{flags}");
    }
}

#[test]
fn a_log_in_raft_fastlog_leads_to_its_conversion() {
    let shell = Case::with_two_servers();
    archives::unpack("dkron-fastlog", &shell.dir);
    let printed = shell.run(0, &format!("raftlog simulate fast-healthy {TINY}"));
    assert!(printed.starts_with("Move to BoltDB, or use --raft-duration 1"), "{printed}");
    shell.prints(0, printed.lines().last().expect("a command"), "raft-fastlog -> boltdb");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_server_that_can_use_neither_engine_is_told_that_the_table_does_not_apply() {
    for (fixture, node, server) in [
        ("boltdb/nomad-bolt", "nomad-bolt", "Nomad"),
        ("etcd/etcd34-basic", "etcd34-basic", "etcd"),
    ] {
        let case = Case::at(fixture);
        let one_mode = "--durability 1 --strategy disk-first";
        let table = case.says(&format!("simulate {node} {one_mode}"), 0, &["disk-first", "lost"]);
        assert!(table.starts_with(&format!("This table does not apply to {server}")), "{table}");
        let levels = &case.json(&format!("simulate {node} {TINY}"))["result"]["answer"]["levels"];
        assert_eq!(levels.as_array().map(Vec::len), Some(9));
    }
}

#[test]
fn the_details_promise_what_the_table_promises() {
    let (_, out, _) =
        run(&format!("simulate {TINY} --details --durability 0 --flush immediate -v"));
    for loss in ["1 s + 1 sync", "1 s + 3 syncs"] {
        assert_eq!(out.matches(loss).count(), 2, "{out}");
    }
}

#[test]
fn every_way_to_raft_fastlog_names_its_risk() {
    let (temp, _) = unpacked("dkron-single");
    let migrate = "migrate dkron-single new --to raft-fastlog --allow-loss appended-at";
    for command in [
        format!("simulate {TINY} --engine raft-fastlog -v").as_str(),
        &format!("{migrate} --dry-run"),
        migrate,
        "runbook dkron-fastlog",
        "runbook dkron-fastlog --render md",
        "runbook dkron-fastlog --render ansible",
    ] {
        let (_, out, err) = raftlog_in(temp.path(), &command.split(' ').collect::<Vec<_>>());
        let is_said = out.contains("does not load again") && out.contains("--raft-duration 1");
        assert!(is_said, "{command}: {out}{err}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_measured_disk_gives_every_level_a_real_figure() {
    let temp = tempfile::tempdir().expect("a directory");
    let dir = temp.path().canonicalize().expect("a path");
    for (engine, callers) in [("fastlog", 8), ("raft-fastlog", 1)] {
        let flags = format!("--disk measured --dir {} --strategy disk-first", text(&dir));
        let flags = format!("simulate {TINY} {flags} --engine {engine} --profile kill");
        let result = json(&flags, 0)["result"].take();
        let answer = &result["answer"];
        assert_eq!(answer["measured_in"], text(&dir));
        let speeds = column(answer, "entries_per_s");
        assert!(speeds.len() == 3 && speeds.iter().all(|it| it.as_u64() > Some(0)), "{answer}");
        let wait_us = callers * 1_000_000 / speeds[0].as_u64().expect("a speed");
        let disk = note(answer, "disk").expect("a note").replace(',', "");
        assert!(disk.contains(&format!(" {wait_us} us")), "{answer}");
        let modelled = result["modes"].as_array().expect("modes");
        assert!(speeds.iter().any(|it| modelled.iter().all(|mode| mode["entries_per_s"] != *it)));
        assert_eq!(note(answer, "warning").is_some(), cfg!(debug_assertions));
        assert_eq!(std::fs::read_dir(&dir).expect("listed").count(), 0);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_table_alone_takes_a_short_run_and_says_so() {
    let (code, out, _) = run("simulate --durability 1 --strategy disk-first");
    let crashes =
        out.split(" simulated").next().and_then(|it| it.rsplit(' ').next()?.parse::<u64>().ok());
    assert!(code == 0 && matches!(crashes, Some(64..1000)) && out.contains("--details"), "{out}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_directory_is_measured_and_held_against_the_disk_of_the_log() {
    let (temp, node) = unpacked("dkron-single");
    let Ok(elsewhere) = tempfile::tempdir_in("/dev/shm") else {
        return skipped_tests::skip("there is no /dev/shm here");
    };
    let [same, other] = [temp.path(), elsewhere.path()].map(|dir| {
        let flags = "--live --durability 1 --strategy disk-first";
        let answer = answer(&format!("{node} {flags} --dir {}", text(dir)));
        assert!(answer["measured_in"].is_string(), "{answer}");
        answer["notes"]
            .as_array()
            .expect("notes")
            .iter()
            .filter(|it| it["about"] == "warning")
            .count()
    });
    assert_eq!(other, same + 1);
}
