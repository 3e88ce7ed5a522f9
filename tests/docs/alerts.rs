//! The alerts of the guide fire if raftlog stops running, or if a FastLog is in trouble.

use std::fs;

use crate::support::run_printed;

const GUIDE: &str = include_str!("../../docs/guides/automation.md");

/// The metrics of one of two machines vanish, and then those of all machines.
const RULE_TESTS: &str = r#"
rule_files: [rules.yml]
evaluation_interval: 5m
tests:
  - interval: 1m
    input_series:
      - {series: 'raftlog_verify_timestamp_seconds{instance="a"}', values: '0x60 stale'}
      - {series: 'raftlog_verify_timestamp_seconds{instance="b"}', values: '0+60x3000'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 90m, exp_samples: []}
    alert_rule_test:
      - {alertname: RaftLogNotChecked, eval_time: 48h, exp_alerts: [{exp_labels: {instance: a}}]}
      - {alertname: RaftLogMetricsMissing, eval_time: 48h, exp_alerts: []}
      - {alertname: RaftLogMetricsMissing, eval_time: 10d, exp_alerts: [{exp_labels: {}}]}
"#;

/// The log `a` has every trouble from the tenth minute on, and `d` only a flush that hangs. `b` is healthy, and `c`
/// is closed, as after a full disk has stopped its node.
const FASTLOG_RULE_TESTS: &str = r#"
rule_files: [rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'fastlog_sync_duration_seconds_count{path="a"}', values: '0+100x30'}
      - {series: 'fastlog_sync_duration_seconds_sum{path="a"}', values: '0+1x9 10+20x20'}
      - {series: 'fastlog_live_bytes{path="a"}', values: '10x9 70x20'}
      - {series: 'fastlog_log_bytes{path="a"}', values: '80x30'}
      - {series: 'fastlog_free_bytes{path="a"}', values: '20x30'}
      - {series: 'fastlog_full{path="a"}', values: '0x9 1x20'}
      - {series: 'fastlog_failed_purges_total{path="a"}', values: '0x9 1x20'}
      - {series: 'fastlog_poisoned{path="a"}', values: '0x9 1x20'}
      - {series: 'fastlog_open{path="a"}', values: '1x30'}
      - {series: 'fastlog_report_timestamp_seconds{path="a"}', values: '0+60x9 600x20'}
      - {series: 'fastlog_report_timestamp_seconds{path="b"}', values: '0+60x30'}
      - {series: 'fastlog_report_timestamp_seconds{path="c"}', values: '0x30'}
      - {series: 'fastlog_queued_entries{path="d"}', values: '1x30'}
      - {series: 'fastlog_flushes_total{path="d"}', values: '0+9x9 90x20'}
      - {series: 'fastlog_open{path="d"}', values: '1x30'}
      - {series: 'fastlog_sync_duration_seconds_count{path="b"}', values: '7x30'}
      - {series: 'fastlog_sync_duration_seconds_sum{path="b"}', values: '3x30'}
      - {series: 'fastlog_failed_purges_total{path="b"}', values: '0x30'}
      - {series: 'fastlog_open{path="b"}', values: '1x30'}
      - {series: 'fastlog_full{path="c"}', values: '0x9 1x20'}
      - {series: 'fastlog_open{path="c"}', values: '0x30'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m, exp_samples: []}
    alert_rule_test:
      - {alertname: FastLogSlowSyncs, eval_time: 20m, exp_alerts: [{exp_labels: {path: a}}]}
      - {alertname: FastLogStalled, eval_time: 20m, exp_alerts: [{exp_labels: {path: a}}, {exp_labels: {path: d}}]}
      - {alertname: FastLogDiskFilling, eval_time: 20m, exp_alerts: [{exp_labels: {path: a}}]}
      - {alertname: FastLogDiskFull, eval_time: 20m, exp_alerts: [{exp_labels: {path: a}}, {exp_labels: {path: c}}]}
      - {alertname: FastLogPurgesFail, eval_time: 20m, exp_alerts: [{exp_labels: {path: a}}]}
      - {alertname: FastLogStopped, eval_time: 20m, exp_alerts: [{exp_labels: {path: a}}]}
"#;

/// The guide's listing of the file at `path`.
fn listing(path: &str) -> &'static str {
    let (_, rest) = GUIDE.split_once(&format!("# {path}\n")).unwrap();
    rest.split_once("```").unwrap().0
}

fn test_rules(path: &str, tests: &str) {
    let dir = tempfile::tempdir().unwrap();
    if run_printed(dir.path(), "command -v promtool").0 != 0 {
        return skipped_tests::skip("promtool is not installed");
    }
    fs::write(dir.path().join("rules.yml"), listing(path)).unwrap();
    fs::write(dir.path().join("tests.yml"), tests).unwrap();
    let (code, out, err) = run_printed(dir.path(), "promtool test rules tests.yml");
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
fn metrics_that_vanish_raise_an_alert() {
    test_rules("/etc/prometheus/raftlog.rules.yml", RULE_TESTS);
}

#[test]
fn only_a_fastlog_in_trouble_raises_alerts() {
    test_rules("/etc/prometheus/fastlog.rules.yml", FASTLOG_RULE_TESTS);
}

#[test]
fn the_rules_use_only_metrics_that_the_engine_describes() {
    let engine_guide = include_str!("../../crates/fastlog/src/GUIDE.md");
    let rules = listing("/etc/prometheus/fastlog.rules.yml");
    let words = rules.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    for series in words.filter(|word| word.starts_with("fastlog_")) {
        let name = series.trim_end_matches("_sum").trim_end_matches("_count");
        assert!(engine_guide.contains(&format!("`{name}`")), "{name}");
    }
}

#[test]
fn the_script_keeps_the_old_metrics_if_raftlog_does_not_run() {
    let dir = tempfile::tempdir().unwrap();
    let script = listing("/usr/local/bin/raft-metrics")
        .replace("/var/lib/node_exporter", ".")
        .replace("/var/backups/raft", ".")
        .replace("raftlog verify", "false");
    fs::write(dir.path().join("raftlog.prom"), "old").unwrap();
    run_printed(dir.path(), &script);
    assert_eq!(fs::read(dir.path().join("raftlog.prom")).unwrap(), b"old");
}
