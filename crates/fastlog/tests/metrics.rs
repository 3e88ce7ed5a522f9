//! Tests the feature `metrics`. This is a program of its own, because a recorder is global.

#![allow(clippy::disallowed_methods, reason = "an ordinary program")]

use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use raftlog_fastlog::model::{Entry, GroupId, LogIndex, Term};
use raftlog_fastlog::vfs::os::OsClock;
use raftlog_fastlog::vfs::sim::{CallNo, Fault, FaultPlan, Profile, Refusal, SimFs};
use raftlog_fastlog::{Batch, Error, FastLog, Memory, Options};

const GUIDE: &str = include_str!("../src/GUIDE.md");

static EXPORTER: LazyLock<PrometheusHandle> =
    LazyLock::new(|| PrometheusBuilder::new().install_recorder().expect("the only recorder"));

fn open(fs: &SimFs, dir: &str) -> FastLog {
    LazyLock::force(&EXPORTER);
    let options = Options { memory: Memory::EAGER, ..Options::default() };
    let fs = Arc::new(fs.clone());
    FastLog::open_or_create(fs, Arc::new(OsClock), Path::new(dir), &options).expect("opens")
}

fn append(log: &FastLog, index: u64) -> Result<(), Error> {
    let group = log.group_or_create(&GroupId::named("a"))?;
    let mut batch = Batch::new();
    batch.append(group, &[Entry::command(LogIndex(index), Term(1), &[7; 1000])])?;
    log.write(batch)
}

fn value(name: &str, dir: &str) -> Option<f64> {
    let series = format!("{name}{{path=\"{dir}\"}} ");
    EXPORTER.render().lines().find_map(|line| line.strip_prefix(&series)?.parse().ok())
}

#[track_caller]
fn wait_for(name: &str, dir: &str, expected: f64) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while value(name, dir) != Some(expected) {
        assert!(Instant::now() < deadline, "{name} is {:?}", value(name, dir));
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn each_log_reports_under_its_path_without_a_call() {
    let logs = ["/one", "/two"].map(|dir| open(&SimFs::new(Profile::Drop), dir));
    for index in 1..=3 {
        append(&logs[0], index).expect("written");
    }
    append(&logs[1], 1).expect("written");
    wait_for("fastlog_written_entries_total", "/one", 3.0);
    wait_for("fastlog_written_entries_total", "/two", 1.0);
    wait_for("fastlog_memory_bytes", "/one", logs[0].kept_bytes() as f64);
    wait_for("fastlog_live_bytes", "/one", logs[0].counters().live_bytes as f64);
    assert!(logs[0].kept_bytes() > 3000);
    assert_eq!(value("fastlog_open", "/one"), Some(1.0));
}

#[test]
fn the_totals_are_complete_after_a_close_and_go_on_after_the_next_start() {
    let fs = SimFs::new(Profile::Drop);
    let mut syncs = 0;
    for index in 1..=2 {
        let log = open(&fs, "/again");
        append(&log, index).expect("written");
        log.close_shared().expect("closed");
        syncs += log.counters().syncs;
        assert_eq!(value("fastlog_written_entries_total", "/again"), Some(index as f64));
        assert_eq!(value("fastlog_syncs_total", "/again"), Some(syncs as f64));
        assert_eq!(value("fastlog_sync_duration_seconds_count", "/again"), Some(syncs as f64));
        assert_eq!(value("fastlog_open", "/again"), Some(0.0));
        assert_eq!(value("fastlog_memory_bytes", "/again"), Some(0.0));
    }
}

#[test]
fn a_log_reports_that_it_has_stopped() {
    let fs = SimFs::new(Profile::Drop);
    let log = open(&fs, "/failing");
    append(&log, 1).expect("written");
    assert_eq!(value("fastlog_poisoned", "/failing"), Some(0.0));
    let next = fs.calls().0;
    let fail = |plan: FaultPlan, call| plan.at(CallNo(call), Fault::Fails(Refusal::Eio));
    fs.set_faults((next..next + 1000).fold(FaultPlan::new(), fail));
    assert!(append(&log, 2).is_err());
    wait_for("fastlog_poisoned", "/failing", 1.0);
    drop(log);
    assert_eq!(value("fastlog_open", "/failing"), Some(0.0));
    assert_eq!(value("fastlog_poisoned", "/failing"), Some(1.0));
}

#[test]
fn the_guide_names_every_metric() {
    let log = open(&SimFs::new(Profile::Drop), "/named");
    append(&log, 1).expect("written");
    let text = EXPORTER.render();
    let names = text.lines().filter_map(|line| line.strip_prefix("# HELP ")?.split(' ').next());
    let names = Vec::from_iter(names);
    assert!(names.len() >= 20, "{text}");
    for name in names {
        assert!(GUIDE.contains(&format!("`{name}`")), "{name}");
    }
}
