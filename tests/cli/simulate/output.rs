//! Tests what `simulate` prints, the report that it writes, and what it does if either cannot be
//! written.

use std::io::Read;
use std::process::{Command, Stdio};

use serde_json::Value;

use super::{MINIMAL, SMALL, flags_for_test_level, json, run};
use crate::support;
use crate::support::raftlog_path;

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn each_level_has_a_row_and_one_sentence_recommends_a_level() {
    let small = format!("{SMALL} --no-faults --jobs none");
    let log = support::fixtures().join("dkron/raft.redb");
    let (code, stdout, stderr) = run(&format!("{small} {}", log.display()));
    assert_eq!(code, 0, "{stdout}{stderr}");
    let lines: Vec<&str> = stdout.lines().collect();
    assert!(lines[0].starts_with("Use level 1 with disk-first"), "{stdout}");
    assert!(lines[1].contains("FastLog kept its guarantees"), "{stdout}");
    let cells = |line: &str| {
        line.split("  ")
            .map(str::trim)
            .filter(|cell| !cell.is_empty())
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    let rows = [
        ["1 high", "disk-first", "nothing", "nothing"],
        ["1 high", "mem-first", "1,024 entries", "1,024 entries"],
        ["1 high", "mem-first batch", "2,000 entries", "2,000 entries"],
        ["0 mid", "disk-first", "about 1 s", "nothing"],
        ["0 mid", "mem-first", "about 1 s", "1,024 entries"],
        ["0 mid", "mem-first batch", "about 1.1 s", "2,000 entries"],
        ["-1 low", "disk-first", "all unsynced", "nothing"],
    ];
    for (line, row) in lines[5..].iter().zip(rows) {
        assert_eq!([0, 1, 2, 4].map(|column| cells(line).remove(column)), row, "{stdout}");
    }
    assert!(lines.iter().all(|line| line.len() <= 80), "{stdout}");
    assert!(stdout.contains("47 entries/s (your peak)"), "{stdout}");
    // Level 0 can lose the entries of slightly more than one second.
    let (_, verbose, _) = run(&format!("{small} {} -v", log.display()));
    assert!(verbose.starts_with(lines[0]) && verbose.contains("about 48 entries"), "{verbose}");
    let votes = verbose.lines().skip_while(|line| !line.contains("can vote")).skip(2).take(9);
    assert_eq!(
        Vec::from_iter(votes.map(|line| cells(line).remove(2))),
        [["no"; 3], ["no"; 3], ["yes"; 3]].concat()
    );
    assert!(verbose.contains("\ndisk     a model of an NVMe drive"), "{verbose}");
    // What mem-first can lose is bounded by the default queue length.
    let (_, stdout, _) = run(&format!("{small} --durability 1 --strategy mem-first,disk-first"));
    assert!(stdout.contains("1,024 entries"), "{stdout}");
    let warning = "lose a vote. With mem-first, so can a process kill";
    assert!(!stdout.contains(warning), "{stdout}");
    let (_, stdout, _) = run(&format!("{small} --durability -1 --strategy mem-first"));
    assert!(stdout.contains(warning), "{stdout}");
    let (code, stdout, _) = run("simulate --engine raft-fastlog --points 6 --images 4");
    assert!(code == 1 && stdout.contains("the log failed to load (S01)"), "{stdout}");
    assert!(stdout.contains("the whole log"), "{stdout}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_default_output_fits_one_screen() {
    let case = support::case::Case::with_two_servers();
    std::fs::copy(support::fixtures().join("rust-app/raft.redb"), case.path("raft.redb"))
        .expect("copied");
    for flags in
        ["", "raft.redb", "raft.redb --disk hdd --rate 5000", "d", "d --disk hdd --rate 5000"]
    {
        let printed = case.run(0, &format!("raftlog simulate {flags} --points 1 --states 1 --no-faults --jobs none --progress never"));
        assert!(printed.lines().count() <= 24, "{printed}");
        assert!(printed.lines().all(|line| line.len() <= 80), "{printed}");
        assert_eq!(
            printed.contains("too slow for 5,000 entries/s"),
            flags.contains("--rate"),
            "{printed}"
        );
        assert_eq!(
            printed.contains("model of the open-source library"),
            flags.starts_with('d'),
            "{printed}"
        );
    }
}

/// A hazard is a loss that is dangerous even though the mode allows it.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn hazards_are_reported_and_fail_only_with_strict() {
    let level_minus_1 =
        "simulate --durability -1 --steps 40 --images 4 --points 24 --no-faults --jobs none";
    let value = json(level_minus_1, 0);
    let hazards = value["summary"]["hazards"].as_u64().expect("a count");
    assert!(hazards > 0, "{}", value["summary"]);
    let finding = &value["findings"][0];
    assert_eq!((&finding["code"], &finding["severity"]), (&"S08".into(), &"warning".into()));
    json(&format!("{level_minus_1} --strict"), 1);
    assert!(run(&format!("{level_minus_1} --strict")).1.starts_with("FAILED with --strict"));
    // Each hazard can be replayed alone, with the same result.
    let command = finding["command"].as_str().expect("a command");
    let replay = command.strip_prefix("raftlog ").expect("a raftlog command");
    let found = &json(replay, 0)["findings"][0];
    assert_eq!((&found["code"], &found["case"]), (&"S08".into(), &finding["case"]), "{command}");
    json(&format!("{replay} --strict"), 1);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn profiles_are_reported_separately_and_every_check_is_explained() {
    let value = json(
        &format!("{SMALL} --durability 1 --profile kill,drop,xfs {}", flags_for_test_level()),
        0,
    );
    let modes = value["result"]["modes"].as_array().expect("modes");
    let profiles: Vec<&str> =
        modes.iter().map(|mode| mode["profile"].as_str().expect("a name")).collect();
    assert_eq!(profiles.len(), 12);
    assert!(["kill", "drop", "xfs"].iter().all(|name| profiles.contains(name)), "{profiles:?}");
    for number in 1..=18 {
        let (code, stdout, _) = run(&format!("explain S{number:02}"));
        assert_eq!(code, 0);
        assert!(stdout.contains("(simulate)") && stdout.contains("remedy"), "{stdout}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn assumptions_are_reported_and_steps_can_be_left_out() {
    let small =
        format!("{SMALL} --no-faults --jobs none {}", support::ci_or_deep("--durability 1", ""));
    let value = json(&format!("{small} --no-psow"), 0);
    assert_eq!(value["result"]["assumptions"].as_array().map(Vec::len), Some(2));
    let all_steps = json(&small, 0);
    assert_eq!(all_steps["result"]["assumptions"].as_array().map(Vec::len), Some(3));
    let fewer_steps = json(&format!("{small} --without 5-20 --payload-max 10"), 0);
    let count = |value: &Value, key: &str| value["result"]["workload"][key].as_u64();
    assert!(count(&fewer_steps, "ops") < count(&all_steps, "ops"), "{fewer_steps}");
    assert!(count(&fewer_steps, "bytes") < count(&all_steps, "bytes"), "{fewer_steps}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn verbose_adds_evidence_and_duration() {
    let store = support::fixtures().join("dkron/raft.redb");
    let flags = "--points 4 --images 4 --no-faults --jobs none --verbose";
    let (code, _, stderr) = run(&format!("simulate {} {flags}", support::text(&store)));
    assert!(code == 0 && stderr.contains("magic number of redb"), "{code}: {stderr}");
    assert!(stderr.lines().any(|line| line.starts_with("took ")), "{stderr}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_report_is_a_self_contained_page_and_never_overwrites_a_file() {
    let temp = tempfile::tempdir().expect("a directory");
    let path = temp.path().join("crash.html");
    let small = format!("{SMALL} --no-faults --jobs none --report {}", path.display());
    let (code, _, stderr) = run(&small);
    assert_eq!(code, 0, "{stderr}");
    assert!(stderr.contains(&format!("wrote the report to {}", path.display())), "{stderr}");
    let page = std::fs::read_to_string(&path).expect("a page");
    assert!(page.starts_with("<!doctype html>") && page.ends_with("</html>\n"));
    assert!(
        page.contains("<h1>Use level 1 with disk-first") && page.contains("kept its guarantees"),
        "{page}"
    );
    assert_eq!(page.matches("<svg").count(), 2 + 1 + 9 * 2, "losses, speeds, a legend, timelines");
    assert!(page.contains("prefers-color-scheme: dark"));
    for reference in ["http:", "https:", "<script", "@import", "url("] {
        assert!(!page.contains(reference), "{reference}");
    }
    let (code, stdout, _) = run(&small);
    assert_eq!((code, stdout.as_str()), (12, ""), "refused before anything is tried");
    assert_eq!(std::fs::read_to_string(&path).expect("a page"), page);
    assert_eq!(std::fs::read_dir(temp.path()).expect("listed").count(), 1, "no partial file");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_report_begins_with_the_timelines_and_orders_the_modes_by_guarantee() {
    let temp = tempfile::tempdir().expect("a directory");
    let charts = ["--seed 1", "--seed 51 --durability -1,0,1"].map(|flags| {
        let path = temp.path().join(flags.len().to_string());
        assert_eq!(run(&format!("{MINIMAL} {flags} --report {}", path.display())).0, 0);
        let page = std::fs::read_to_string(path).expect("a page");
        assert_eq!(page.find("<h2>"), Some(page.find("<h2>Timeline").expect("timelines")));
        let (_, page) = page.split_once("<h2>What each mode can lose").expect("a section");
        let (_, results) = page.split_once("<h2>Test results").expect("a section");
        assert!(results.contains(">0 (mid)<") && !results.contains(">can lose<"), "{results}");
        let [losses, speeds] = [1, 2].map(|at| {
            let chart = page.split("<svg").nth(at).and_then(|rest| rest.split("</svg>").next());
            chart.expect("a chart").to_owned()
        });
        for chart in [&losses, &speeds] {
            let names = ["1 (high)", "0 (mid)", "-1 (low)"]
                .map(|level| ["disk", "mem"].map(|first| format!(">level {level}, {first}")));
            let places = names.as_flattened().iter().map(|name| chart.find(name).expect(name));
            assert!(places.is_sorted(), "{chart}");
        }
        losses
    });
    assert_eq!(charts[0], charts[1], "what a run observes does not change the chart");
    // The length of a bar: 0 if there is none, and infinite for an arrow.
    let length = |bar: &str| match bar.split_once(" width=\"") {
        Some((_, rest)) => rest.split('"').next().and_then(|it| it.parse().ok()).expect("a width"),
        None if bar.contains("<path") => f64::INFINITY,
        None => 0.0,
    };
    let lengths = |crash: &str| -> Vec<f64> {
        let bars = charts[0].split(crash).skip(1);
        bars.map(|rest| length(rest.split("<text").next().expect("a bar"))).collect()
    };
    let (power, kill) = (lengths(">power cut<"), lengths(">process kill<"));
    assert!(power.is_sorted() && power[0] == 0.0 && power[1] > 0.0, "{power:?}");
    assert!(power[3] > 10.0 * power[1] && power[5].is_finite() && power[6].is_infinite());
    assert_eq!(Vec::from_iter(kill.iter().map(|it| *it > 0.0)), [false, true, true].repeat(3));
}

#[test]
fn a_report_that_cannot_be_written_is_refused_before_anything_is_tried() {
    let (code, stdout, stderr) = run(&format!("{MINIMAL} --report /no/such/crash.html --json"));
    let value: Value = serde_json::from_str(&stdout).expect("one object");
    assert_eq!((code, &value["exit_code"]), (10, &10.into()), "{stderr}");
    assert!(value["result"]["modes"].as_array().is_none_or(Vec::is_empty), "{value:#}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_closed_output_pipe_ends_the_simulation_silently() {
    let mut child = Command::new(raftlog_path())
        .args("simulate --steps 60 --details --color=never".split_whitespace())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("started");
    drop(child.stdout.take());
    let mut stderr = String::new();
    child.stderr.take().expect("a pipe").read_to_string(&mut stderr).expect("text");
    assert_eq!(child.wait().expect("ended").code(), Some(0), "{stderr}");
    assert!(!stderr.contains("raftlog explain"), "unexpected hint: {stderr}");
}

#[test]
fn a_closed_output_pipe_does_not_hide_a_broken_guarantee() {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let arguments = format!("{MINIMAL} --engine raft-fastlog --durability 1");
    let mut command = Command::new(raftlog_path());
    let output = command.args(arguments.split_whitespace()).stdout(writer).output().expect("runs");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_tables_of_the_report_fit_a_window_of_1200_pixels() {
    /// Puts the number of tables, and the elements that are wider than their box, into the title.
    const MEASURE: &str = "<script>
        const isCut = box => box.scrollWidth > box.clientWidth;
        const cut = [...document.querySelectorAll('html, .scroll')].filter(isCut);
        document.title = JSON.stringify({
            width: innerWidth,
            tables: document.querySelectorAll('.scroll table').length,
            cut: cut.map(box => box.innerText.slice(0, 60)),
        });
        </script>";
    if Command::new("chromium").arg("--version").output().is_err() {
        return skipped_tests::skip("Chromium is not installed");
    }
    let temp = tempfile::tempdir().expect("a directory");
    let (page, log) = (temp.path().join("a.html"), support::fixtures().join("dkron/raft.redb"));
    let (code, _, stderr) = run(&format!("{SMALL} {} --report {}", log.display(), page.display()));
    assert_eq!(code, 0, "{stderr}");
    let html = std::fs::read_to_string(&page).expect("the report");
    std::fs::write(&page, html + MEASURE).expect("written");

    let mut browser = Command::new("chromium");
    browser.args(["--headless", "--disable-gpu", "--disable-quic", "--no-first-run"]);
    browser.args(["--disable-background-networking", "--disable-component-update"]);
    browser.args(["--disable-sync", "--window-size=1200,800", "--dump-dom"]);
    browser.arg(format!("--user-data-dir={}", temp.path().join("profile").display()));
    // Chromium refuses to start its sandbox as root.
    if rustix::process::geteuid().is_root() {
        browser.arg("--no-sandbox");
    }
    let (_, shown, stderr) = support::result_of(&browser.arg(&page).output().expect("it runs"));
    let title = shown.split("<title>").nth(1).and_then(|rest| rest.split("</title>").next());
    let measured: Value = serde_json::from_str(title.expect(&stderr)).expect("the script has run");
    assert_eq!(measured["width"], 1200, "{measured}");
    assert!(measured["tables"].as_u64() > Some(1), "{measured}");
    assert_eq!(measured["cut"], serde_json::json!([]), "{measured}");
}
