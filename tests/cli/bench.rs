//! Runs `bench` with the real binary. The runs are too short for their figures to mean anything.
//! The tests check what is measured, printed and refused, and that no files remain. A cell is one
//! measurement of one engine. The `limit` engine is the baseline: it writes the same bytes with
//! plain system calls.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::support::{self, names_in, raftlog, raftlog_path, result_of};

/// Options for the shortest measurement.
const SHORT: &str = "--seconds 0.01 --rounds 1";

struct BenchDir {
    dir: tempfile::TempDir,
}

impl BenchDir {
    fn new() -> BenchDir {
        BenchDir { dir: tempfile::tempdir().expect("a directory") }
    }

    fn path(&self) -> PathBuf {
        self.dir.path().to_owned()
    }

    /// Runs `bench` in this directory and checks that it leaves no files behind, even if it fails.
    fn bench(&self, arguments: &str) -> (i32, String, String) {
        let words = arguments.split_whitespace().map(Into::into);
        let output = raftlog(
            ["bench".into(), "--dir".into(), self.path().into_os_string()].into_iter().chain(words),
        );
        assert_eq!(
            names_in(self.dir.path()),
            Vec::<String>::new(),
            "{arguments}: files were left behind"
        );
        result_of(&output)
    }

    /// The rows of a successful run, checked against the schema.
    fn rows(&self, arguments: &str) -> Vec<Value> {
        self.rows_in("rows", arguments)
    }

    /// As [`BenchDir::rows`], for another field of the result.
    fn rows_in(&self, field: &str, arguments: &str) -> Vec<Value> {
        let (code, stdout, stderr) = self.bench(&format!("{arguments} {SHORT} --json"));
        assert_eq!(code, 0, "{arguments}: {stderr}");
        let value: Value = serde_json::from_str(&stdout).expect("one object");
        assert_fits_bench_schema(&value);
        assert_eq!(value["error"], Value::Null);
        value["result"][field].as_array().expect("rows").clone()
    }
}

fn assert_fits_bench_schema(value: &Value) {
    let (_, schema, _) = result_of(&raftlog(["schema", "bench"]));
    let schema: Value = serde_json::from_str(&schema).expect("JSON");
    support::schema::assert_fits(&schema, value);
}

fn cells(rows: &[Value]) -> Vec<&str> {
    rows.iter().map(|row| row["cell"].as_str().expect("a cell")).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_options_choose_what_is_measured() {
    let temp = BenchDir::new();
    let rows = temp.rows("--workload A --value-size 128,4KiB");
    let engines: Vec<&str> =
        rows.iter().map(|row| row["engine"].as_str().expect("a name")).collect();
    assert_eq!(engines[..4], ["limit", "limit-direct", "fastlog", "redb"], "engine order");
    for row in rows.iter().filter(|row| row["not_measured"].is_null()) {
        for figure in ["ops_per_s", "ratio_to_limit"] {
            let [min, median, max] =
                ["min", "median", "max"].map(|key| row[figure][key].as_f64().expect("a figure"));
            assert!(0.0 < min && min <= median && median <= max, "{row}");
        }
        assert!(row["latency_us"]["p50"].as_f64() <= row["latency_us"]["max"].as_f64(), "{row}");
        assert!(row["rss_bytes"].as_u64() > Some(1 << 16), "{row}");
        let is_fastlog = row["engine"] == "fastlog";
        assert_eq!(row["met"].is_boolean(), is_fastlog, "{row}");
        assert_eq!(row["strategy"].is_string() && row["flush"].is_object(), is_fastlog, "{row}");
    }

    let rows = temp.rows(
        "--workload C,D --engine fastlog,limit --value-size 1KiB --durability -1,high \
         --strategy mem-first --flush immediate,batch:8,20",
    );
    // Workload, operation, engine, durability, strategy, flush, payload bytes, entries per call,
    // writers, initial log size, seconds.
    let expected = [
        "C append limit -1 - - 1024 64 1 0 0.01",
        "C append fastlog -1 mem-first immediate 1024 64 1 0 0.01",
        "C append fastlog -1 mem-first batch:8,20 1024 64 1 0 0.01",
        "C append limit 1 - - 1024 64 1 0 0.01",
        "C append fastlog 1 mem-first immediate 1024 64 1 0 0.01",
        "C append fastlog 1 mem-first batch:8,20 1024 64 1 0 0.01",
        "D append limit -1 - - 1024 1 1 0 0.01",
        "D append fastlog -1 mem-first immediate 1024 1 1 0 0.01",
        "D append fastlog -1 mem-first batch:8,20 1024 1 1 0 0.01",
    ];
    assert_eq!(cells(&rows)[..expected.len()], expected);
    assert_eq!(rows[2]["flush"]["threshold"], 8);
    assert_eq!(rows[2]["flush"]["interval_ms"], 20);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_workload_is_measured_with_each_of_its_engines() {
    let temp = BenchDir::new();
    let built_in = "fastlog,limit,limit-joined,limit-direct,redb,redb-shared,redb-dedicated";
    let workloads = [
        ("B", "fastlog limit limit-direct limit-joined redb", "--value-size 128"),
        ("C", "fastlog limit limit-direct redb", "--value-size 128"),
        ("D", "fastlog limit redb", "--value-size 128"),
        ("E", "fastlog limit redb", ""),
        ("F", "fastlog limit redb", ""),
        ("G", "fastlog limit redb", "--log 500x1KiB"),
        ("H", "fastlog limit redb-dedicated redb-shared", "--value-size 4KiB"),
        ("I", "fastlog limit redb", ""),
    ];
    for (workload, engines, flags) in workloads.into_iter().take(support::ci_or_deep(1, 8)) {
        let rows = temp.rows(&format!("--workload {workload} --engine {built_in} {flags}"));
        let mut found: Vec<&str> = rows.iter().filter_map(|row| row["engine"].as_str()).collect();
        found.sort_unstable();
        found.dedup();
        assert_eq!(found.join(" "), engines, "{workload}");
        for row in rows.iter().filter(|row| row["not_measured"].is_null()) {
            assert_eq!(row["workload"], workload);
            assert!(row["ops_per_s"]["median"].as_f64() > Some(0.0), "{row}");
        }
    }
}

/// Peers are other projects' log engines. The `bench-peers` feature compiles them in.
#[cfg(feature = "bench-peers")]
#[test]
fn peers_are_measured_if_they_were_built_in() {
    let temp = BenchDir::new();
    for (workload, peers) in [
        ("A", "fjall okaywal raft-engine raft-log"),
        ("B", "fjall okaywal raft-engine raft-log"),
        ("D", "fjall raft-engine raft-log"),
        ("F", "fjall raft-engine raft-log"),
    ] {
        let engines = peers.replace(' ', ",");
        let rows =
            temp.rows(&format!("--workload {workload} --engine {engines} --value-size 1KiB"));
        let mut found: Vec<&str> = rows.iter().filter_map(|row| row["engine"].as_str()).collect();
        found.sort_unstable();
        found.dedup();
        assert_eq!(found.join(" "), peers, "{workload}");
        assert!(rows.iter().all(|row| row["ops_per_s"]["median"].as_f64() > Some(0.0)));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_time_and_memory_needed_to_open_a_log_are_reported() {
    let temp = BenchDir::new();
    let rows = temp.rows("--workload G --engine limit,fastlog --log 300x4KiB");
    let operations: Vec<&str> = rows.iter().filter_map(|row| row["operation"].as_str()).collect();
    assert_eq!(operations, ["open-index", "open-index", "open-entries"]);
    for row in &rows {
        assert_eq!(row["extent"], 300);
        let (seconds, rate) = (&row["seconds"]["median"], &row["ops_per_s"]["median"]);
        let entries = seconds.as_f64().expect("seconds") * rate.as_f64().expect("a rate");
        assert!((entries - 300.0).abs() < 0.5, "{row}");
        assert!(row["ratio_to_limit"]["median"].as_f64() > Some(0.0), "{row}");
    }
    let (_, text, _) = temp.bench("--workload G --engine fastlog --log 300x4KiB --rounds 1");
    assert!(text.contains("open-index 1.2 MiB") && text.contains("memory"), "{text}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn without_the_limit_engine_there_is_no_ratio_and_no_verdict() {
    let rows = BenchDir::new().rows("--workload A --engine fastlog --value-size 128");
    assert_eq!(rows.len(), 1);
    assert!(rows[0]["ops_per_s"]["median"].as_f64() > Some(0.0));
    assert_eq!((&rows[0]["ratio_to_limit"], &rows[0]["met"]), (&Value::Null, &Value::Null));
}

#[test]
fn the_first_lines_leave_out_a_mode_that_acknowledges_before_the_write() {
    let arguments = "--workload A --engine limit,fastlog,redb --value-size 128";
    let temp = BenchDir::new();
    let (code, stdout, stderr) = temp.bench(&format!("{arguments} --strategy mem-first {SHORT}"));
    assert_eq!(code, 0, "{stderr}");
    assert!(stdout.contains("fastlog mem-first") && stdout.contains("redb (not aged)"), "{stdout}");
    assert!(!stdout.contains("times as fast"), "{stdout}");
}

#[test]
fn the_first_lines_compare_fastlog_with_the_others_and_only_verbose_shows_targets() {
    let temp = BenchDir::new();
    let arguments = format!("--workload A --engine limit,fastlog,redb --value-size 128 {SHORT}");
    let (code, stdout, stderr) = temp.bench(&arguments);
    assert_eq!(code, 0, "{stderr}");
    let first_lines = Vec::from_iter(stdout.lines().take(3));
    assert_eq!(first_lines[0], "FastLog on this disk:");
    assert!(first_lines[1].ends_with("times as fast as the limit"), "{stdout}");
    assert!(first_lines[2].ends_with("times as fast as redb (not aged)"), "{stdout}");
    assert!(!stdout.contains("target"), "{stdout}");
    let (_, verbose, _) = temp.bench(&format!("{arguments} -v"));
    assert!(verbose.contains("speed target"), "{verbose}");
}

#[test]
fn the_table_describes_the_workload_and_stderr_estimates_time_and_space() {
    let temp = BenchDir::new();
    let arguments = format!("--workload A --engine limit,redb --value-size 64KiB {SHORT}");
    let (code, stdout, stderr) = temp.bench(&arguments);
    assert_eq!(code, 0, "{stderr}");
    assert!(stdout.contains("A   one writer, one entry per sync: level 1"), "{stdout}");
    for engine in ["limit ", "redb "] {
        assert!(stdout.lines().any(|line| line.contains(engine)), "{stdout}");
    }
    assert!(stdout.lines().all(|line| line.chars().count() <= 100), "{stdout}");
    assert!(stderr.contains("note: 2 measurements, 1 round of 0.01 s each"), "{stderr}");
    assert!(stderr.contains("needs up to"), "{stderr}");
    assert_eq!(stderr.starts_with("warning: "), cfg!(debug_assertions), "{stderr}");
    assert_eq!(temp.bench(&format!("{arguments} --quiet")).2, "");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn invalid_options_are_refused_before_any_file_is_created() {
    let temp = BenchDir::new();
    for (arguments, code, message) in [
        ("--workload X", 2, "possible values: A, "),
        ("--engine rocks", 2, "possible values: limit, "),
        #[cfg(not(feature = "bench-peers"))]
        ("--engine limit,fjall", 2, "--features bench-peers"),
        ("--value-size 0", 2, "1 byte to 1MiB"),
        ("--value-size many", 2, "not a size"),
        ("--durability 2", 2, "possible values: -1, 0, 1"),
        ("--strategy both", 2, "possible values: disk-first, mem-first"),
        ("--flush batch:0,1", 2, "batch:ENTRIES,MS"),
        ("--seconds 0", 2, "0.01 to 3600"),
        ("--rounds 0", 2, "1..=100"),
        ("--jobs --workload A", 2, "cannot be used with"),
        ("--jobs --seconds 1", 2, "cannot be used with"),
        ("--job verify", 2, "--jobs"),
        ("--jobs --job verify-all", 2, "no job has verify-all in its name"),
        ("--log 10", 2, "ENTRIESxSIZE"),
        ("--workload G --log 18446744073709551615x1024KiB", 14, "too little free space"),
        ("--jobs --log 18446744073709551615x1024KiB", 14, "too little free space"),
        ("--format csv", 2, "--output json"),
        ("--workload D --engine limit-direct", 2, "none of these engines"),
        ("--cell nonsense", 2, "a cell has 11 fields"),
        ("--dir", 2, "a value is required"),
    ] {
        let (found, stdout, stderr) = temp.bench(arguments);
        assert_eq!((found, stdout.as_str()), (code, ""), "{arguments}: {stderr}");
        assert!(stderr.contains(message), "{arguments}: {stderr}");
    }
    let missing = temp.path().join("no/such");
    let (code, stdout, stderr) =
        result_of(&raftlog(["bench".as_ref(), "--dir".as_ref(), missing.as_os_str()]));
    assert_eq!((code, stdout.as_str()), (10, ""), "{stderr}");
    assert!(stderr.contains("no/such"), "{stderr}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_report_is_a_self_contained_page_and_never_overwrites_a_file() {
    let temp = BenchDir::new();
    let elsewhere = tempfile::tempdir().expect("a directory");
    let page = elsewhere.path().join("bench.html");
    let arguments = format!("--workload A --value-size 128 {SHORT} --report {}", page.display());
    let (code, stdout, stderr) = temp.bench(&arguments);
    assert_eq!(code, 0, "{stderr}");
    assert!(stdout.contains("of the limit"), "the table is still printed: {stdout}");
    let html = fs::read_to_string(&page).expect("a page");
    for reference in ["http", "src=", "href=", "url(", "@import", "<script", "<link"] {
        assert!(!html.contains(reference), "{reference}");
    }
    assert!(html.starts_with("<!doctype html>") && html.ends_with("</html>\n"), "{html}");
    assert_eq!(html.matches("<svg").count(), html.matches("</svg>").count());
    assert!(html.contains("prefers-color-scheme: dark") && html.contains("<svg"), "{html}");
    assert!(html.contains("--workload A --value-size 128"), "the command is on the page: {html}");
    assert_eq!(names_in(elsewhere.path()), ["bench.html"]);

    let (code, stdout, stderr) = temp.bench(&arguments);
    assert_eq!((code, stdout.as_str()), (12, ""), "{stderr}");
    assert!(stderr.contains("exists and is not empty"), "{stderr}");
    assert_eq!(fs::read_to_string(&page).expect("a page"), html);
    let (code, _, stderr) = temp.bench("--workload A --report no/such/dir/x.html");
    assert_eq!(code, 10, "{stderr}");
}

#[test]
fn one_cell_is_measured_in_the_given_directory() {
    let temp = BenchDir::new();
    let cell = "A append fastlog 1 disk-first immediate 128 1 1 0 0.01";
    let output = raftlog(["bench", "--cell", cell, "--dir", &temp.path().to_string_lossy()]);
    let (code, stdout, stderr) = result_of(&output);
    assert_eq!(code, 0, "{stderr}");
    let outcome: Value = serde_json::from_str(&stdout).expect("one object");
    assert!(outcome["operations"].as_u64() > Some(0), "{outcome}");
    let store = temp.path().join("log.fastlog");
    let (code, stdout, stderr) =
        result_of(&raftlog(["verify".as_ref(), store.as_os_str(), "--strict".as_ref()]));
    assert_eq!(code, 0, "the measured log is sound: {stdout}{stderr}");
    for operation in ["after-entries", "after-groups", "after-segments"] {
        let temp = BenchDir::new();
        let empty = format!("S {operation} fastlog -1 disk-first immediate 128 1 1 0 0.01");
        let output = raftlog(["bench", "--cell", &empty, "--dir", &temp.path().to_string_lossy()]);
        let (code, _, stderr) = result_of(&output);
        assert_eq!(code, 0, "{operation} on an empty log: {stderr}");
    }
}

/// Empty payloads expose the per-entry overhead. The 64 MiB limit applies to the whole process.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_million_empty_entries_fit_in_64_mib() {
    let temp = BenchDir::new();
    let cell = "S after-entries fastlog -1 disk-first immediate 0 1 1 1000000 0.01";
    let output = raftlog(["bench", "--cell", cell, "--dir", &temp.path().to_string_lossy()]);
    let (code, stdout, stderr) = result_of(&output);
    assert_eq!(code, 0, "{stderr}");
    let outcome: Value = serde_json::from_str(&stdout).expect("one object");
    assert!(outcome["rss_bytes"].as_u64().expect("measured") < 64 << 20, "{outcome}");
    let store = temp.path().join("log.fastlog");
    let (code, stdout, stderr) =
        result_of(&raftlog(["inspect".as_ref(), store.as_os_str(), "--json".as_ref()]));
    assert_eq!(code, 0, "{stderr}");
    let found: Value = serde_json::from_str(&stdout).expect("one object");
    let entries = found["result"]["groups"][0]["entries"].as_u64();
    assert!(entries >= Some(1_000_000), "{found}");
}

/// Starts one round of workload A for `engines`, without waiting for it to end.
fn start_bench(temp: &BenchDir, engines: &str, seconds: &str) -> std::process::Child {
    Command::new(raftlog_path())
        .args(["bench", "--workload", "A", "--engine", engines, "--value-size", "128"])
        .args(["--seconds", seconds, "--rounds", "1", "--json", "--dir"])
        .arg(temp.path())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("starts")
}

/// `timeout` sends a signal to the process and then to its group, so the process receives it twice.
#[test]
fn two_signals_at_once_count_as_one() {
    let temp = BenchDir::new();
    let child = start_bench(&temp, "fastlog", "3");
    let cell = temp.path().join(format!("raftlog-bench.{}/cell", child.id()));
    support::wait_until("a FastLog exists", || {
        names_if_present(&cell).iter().any(|name| name.ends_with("fastlog"))
    });
    let pid = Pid::from_raw(i32::try_from(child.id()).expect("a pid")).expect("a pid");
    kill_process(pid, Signal::TERM).expect("sent");
    std::thread::sleep(std::time::Duration::from_millis(2));
    kill_process(pid, Signal::TERM).expect("sent");
    let (code, _, stderr) = result_of(&child.wait_with_output().expect("ends"));
    assert_eq!(code, 143, "{stderr}");
    assert_eq!(names_in(temp.dir.path()), Vec::<String>::new(), "files were left behind");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn ctrl_c_prints_finished_cells_and_leaves_no_files() {
    let temp = BenchDir::new();
    let mut child = start_bench(&temp, "limit,fastlog", "1");
    // The second cell has begun once a FastLog store exists.
    let cell = temp.path().join(format!("raftlog-bench.{}/cell", child.id()));
    support::wait_until("the second cell has begun", || {
        names_if_present(&cell).iter().any(|name| name != "limit")
            || child.try_wait().expect("state").is_some()
    });
    let pid = Pid::from_raw(i32::try_from(child.id()).expect("a pid")).expect("a pid");
    kill_process(pid, Signal::INT).expect("sent");
    let (code, stdout, stderr) = result_of(&child.wait_with_output().expect("ends"));
    assert_eq!(code, 130, "{stderr}");
    assert!(stderr.contains("error: stopped"), "{stderr}");
    let value: Value = serde_json::from_str(&stdout).expect("one object");
    assert_fits_bench_schema(&value);
    assert_eq!(value["error"]["kind"], "interrupted");
    let rows = value["result"]["rows"].as_array().expect("rows");
    assert_eq!(rows.len(), 1, "{value:#}");
    assert_eq!(rows[0]["engine"], "limit");
    assert_eq!(names_in(temp.dir.path()), Vec::<String>::new());
}

/// Lists `dir`, which another process may be creating or removing concurrently.
fn names_if_present(dir: &Path) -> Vec<String> {
    let names = fs::read_dir(dir).into_iter().flatten().flatten();
    names.map(|name| name.file_name().to_string_lossy().into_owned()).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn jobs_run_on_every_format_and_are_compared_with_the_go_libraries() {
    let temp = BenchDir::new();
    let go = support::go::interop_with_raft_fastlog();
    let mut arguments = "--jobs --log 300x128 --rounds 1 --json".to_owned();
    if let Some(go) = go {
        arguments.push_str(&format!(" --go {}", go.display()));
    }
    let (code, stdout, stderr) = temp.bench(&arguments);
    assert_eq!(code, 0, "{stderr}");
    let value: Value = serde_json::from_str(&stdout).expect("one object");
    assert_fits_bench_schema(&value);
    let jobs = value["result"]["jobs"].as_array().expect("jobs");
    let names: Vec<&str> = jobs.iter().map(|job| job["job"].as_str().expect("a name")).collect();
    for format in ["redb", "fastlog", "boltdb", "raft-wal", "etcd-wal"] {
        assert!(names.contains(&format!("verify {format}").as_str()), "{names:?}");
        assert!(names.contains(&format!("inspect --entries {format}").as_str()), "{names:?}");
    }
    // `pace` is the throughput in entries per second. Only these jobs have a throughput target.
    let jobs_with_pace: Vec<&str> = jobs
        .iter()
        .filter(|job| job["pace"]["entries_per_s"]["min"].as_f64() > Some(0.0))
        .filter_map(|job| job["job"].as_str())
        .collect();
    assert_eq!(
        jobs_with_pace,
        ["verify redb (msgpack)", "verify redb (postcard)", "verify redb (JSON)"]
    );
    let peers: Vec<(&str, &str)> = jobs
        .iter()
        .filter_map(|job| Some((job["job"].as_str()?, job["peer"]["job"].as_str()?)))
        .collect();
    let expected = [
        ("verify boltdb", "Go: read boltdb"),
        ("migrate boltdb to fastlog", "Go: boltdb to raft-fastlog"),
        ("migrate boltdb to raft-fastlog", "Go: boltdb to raft-fastlog"),
        ("migrate boltdb to raft-wal", "Go: boltdb to raft-wal"),
    ];
    match go {
        Some(_) => assert_eq!(peers, expected),
        None => assert_eq!(peers, []),
    }
    for row in jobs {
        assert!(row["times_limit"]["median"].as_f64() > Some(0.0), "{row}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn many_groups_are_measured_in_every_pattern_with_every_engine() {
    let rows = BenchDir::new().rows_in("many_groups", "--many-groups");
    let mut engines = vec!["limit", "fastlog", "redb"];
    if cfg!(feature = "bench-peers") {
        engines.extend(["raft-engine", "raft-log"]);
    }
    let cases =
        [("callbacks", 16), ("callbacks", 64), ("burst", 16), ("burst", 64), ("submit", 256)];
    assert_eq!(rows.len(), cases.len() * engines.len());
    for (case_rows, (operation, groups)) in rows.chunks(engines.len()).zip(cases) {
        for (row, engine) in case_rows.iter().zip(&engines) {
            assert_eq!(row["engine"], *engine);
            assert_eq!(row["operation"], operation);
            assert_eq!(row["groups"], groups);
            assert!(row["ops_per_s"]["median"].as_f64() > Some(0.0), "{row}");
            assert!(row["ratio_to_limit"]["median"].as_f64() > Some(0.0), "{row}");
            assert_eq!(row["met"].is_boolean(), *engine == "fastlog", "{row}");
            // A group has at most one pending entry, so no sync can cover more than a pass.
            assert!(row["syncs_per_pass"]["min"].as_f64() >= Some(1.0), "{row}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_table_of_many_groups_shows_syncs_and_targets() {
    let arguments = format!("--many-groups --engine limit,fastlog {SHORT} -v");
    let (code, stdout, stderr) = BenchDir::new().bench(&arguments);
    assert_eq!(code, 0, "{stderr}");
    for text in ["callbacks, 16 groups", "submit, 256 groups", "syncs per pass", "target"] {
        assert!(stdout.contains(text), "{text}: {stdout}");
    }
    assert!(stdout.lines().all(|line| line.chars().count() <= 100), "{stdout}");
}

#[test]
fn many_groups_refuses_other_engines_and_flags_without_effect() {
    let temp = BenchDir::new();
    for (flags, named) in [
        ("--engine limit-direct", "limit-direct"),
        #[cfg(not(feature = "bench-peers"))]
        ("--engine raft-log", "bench-peers"),
        ("--workload A", "--workload"),
        ("--value-size 4KiB", "--value-size"),
        ("--ageing", "--ageing"),
    ] {
        let (code, _, stderr) = temp.bench(&format!("--many-groups {flags}"));
        assert!(code == 2 && stderr.contains(named), "{flags}: {code} {stderr}");
    }
}

#[test]
fn a_job_may_print_more_than_a_pipe_holds() {
    let scripts = tempfile::tempdir().expect("a directory");
    let program = scripts.path().join("noisy");
    // If nobody reads the pipe, `timeout` turns the deadlock into a failure.
    fs::write(&program, "#!/bin/sh\ntimeout 30 head -c 2000000 /dev/zero >&2\n").expect("written");
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).expect("executable");
    let arguments = format!("--jobs --job Go --log 300x128 --rounds 1 --go {}", program.display());
    assert_eq!(BenchDir::new().bench(&arguments).0, 0);
}

#[test]
fn only_the_chosen_jobs_are_measured() {
    let temp = BenchDir::new();
    let (code, stdout, stderr) =
        temp.bench("--jobs --job etcd,restore --log 300x128 --rounds 1 --json");
    assert_eq!(code, 0, "{stderr}");
    let value: Value = serde_json::from_str(&stdout).expect("one object");
    let jobs = value["result"]["jobs"].as_array().expect("jobs");
    let names: Vec<&str> = jobs.iter().filter_map(|job| job["job"].as_str()).collect();
    assert_eq!(
        names,
        [
            "restore redb from zstd",
            "restore fastlog",
            "verify etcd-wal",
            "inspect --entries etcd-wal"
        ]
    );
}

#[test]
fn flags_without_effect_on_the_chosen_workloads_are_refused() {
    let temp = BenchDir::new();
    for (flags, useless_flag) in [
        ("--workload A --log 10x128", "--log"),
        ("--workload G --value-size 4KiB", "--value-size"),
        ("--workload G,H --strategy mem-first", "--strategy"),
    ] {
        let (code, _, stderr) = temp.bench(flags);
        assert!(code == 2 && stderr.contains(useless_flag), "{flags}: {code} {stderr}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_ageing_log_is_measured_and_removed() {
    let dir = tempfile::tempdir().expect("a directory");
    let flags =
        ["--ageing", "--log", "4000x100", "--rounds", "1", "--dir", support::text(dir.path())];
    let (code, json) = support::run_json(&[&["bench"], &flags[..]].concat());
    assert_eq!(code, 0, "{json}");
    let rows = json["result"]["ageing"].as_array().expect("figures");
    for measure in ["most on disk", "written", "longest wait", "opening", "range reads", "compare"]
    {
        let is_it =
            |row: &&Value| row["measure"].as_str().is_some_and(|it| it.starts_with(measure));
        let row = rows.iter().find(is_it).expect(measure);
        assert!(row["value"]["median"].as_f64() > Some(0.0), "{row}");
    }
    let ratios_of = |measure: &str| -> Vec<f64> {
        let ratios = rows.iter().filter(|row| row["unit"] == "ratio" && row["engine"] == "fastlog");
        let named =
            ratios.filter(|row| row["measure"].as_str().is_some_and(|it| it.starts_with(measure)));
        named.filter_map(|row| row["value"]["median"].as_f64()).collect()
    };
    // What is read of a log with interleaved groups does not depend on the load of the machine.
    for (measure, most) in
        [("range reads", 16.0), ("verify", 3.0), ("migrate", 8.0), ("backup", 16.0)]
    {
        let ratios = ratios_of(measure);
        assert!(
            ratios.len() == 2 && ratios.iter().all(|it| (0.9..most).contains(it)),
            "{measure}: {ratios:?}"
        );
    }
    let ratios = ratios_of("written");
    assert!(ratios.len() == 6 && ratios.iter().all(|it| (1.0..3.0).contains(it)), "{ratios:?}");
    let is_half_live = |row: &&Value| {
        row["measure"].as_str().is_some_and(|it| it.ends_with("half of 16 MiB live"))
    };
    let on_disk = rows.iter().find(is_half_live).and_then(|row| row["value"]["median"].as_f64());
    assert!(on_disk.is_some_and(|bytes| (8e6..16e6).contains(&bytes)), "{on_disk:?}");
    assert_eq!(names_in(dir.path()), Vec::<String>::new());
}
