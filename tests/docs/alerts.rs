//! The alerts of the guide fire if raftlog stops running.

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

/// The guide's listing of the file at `path`.
fn listing(path: &str) -> &'static str {
    let (_, rest) = GUIDE.split_once(&format!("# {path}\n")).unwrap();
    rest.split_once("```").unwrap().0
}

#[test]
fn metrics_that_vanish_raise_an_alert() {
    let dir = tempfile::tempdir().unwrap();
    if run_printed(dir.path(), "command -v promtool").0 != 0 {
        return skipped_tests::skip("promtool is not installed");
    }
    fs::write(dir.path().join("rules.yml"), listing("/etc/prometheus/raftlog.rules.yml")).unwrap();
    fs::write(dir.path().join("tests.yml"), RULE_TESTS).unwrap();
    let (code, out, err) = run_printed(dir.path(), "promtool test rules tests.yml");
    assert_eq!(code, 0, "{out}{err}");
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
