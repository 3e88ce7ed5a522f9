//! Text from a log stays text in JSON and CSV.

use raftlog::model::{Entry, LogIndex, Term};
use serde_json::Value;

use crate::support::etcd_builder::{WalBuilder, bytes};
use crate::support::stores::write_bolt_entries;
use crate::support::{self, archives, raftlog_in, schema::assert_fits};

const ODD: &str = "=\x1b\x7f\u{9b}\u{202e}\u{2066}\u{e0041}ü";
const ESCAPED: &str = r"=\u001b\u007f\u009b\u202e\u2066\udb40\udc41ü";

/// Dkron's directory `dkron-single`, whose only job has an odd name.
fn with_odd_job() -> tempfile::TempDir {
    let temp = tempfile::tempdir().unwrap();
    archives::unpack("dkron-single", temp.path());
    let job = [bytes(1, ODD.as_bytes()), bytes(3, b"@daily")].concat();
    let set_job = Entry::command(LogIndex(1), Term(1), &[vec![0], job].concat());
    let log = temp.path().join("dkron-single/raft/raft.db");
    std::fs::remove_file(&log).unwrap();
    write_bolt_entries(&log, &[set_job], None);
    temp
}

#[test]
fn all_json_escapes_control_and_direction_characters() {
    let temp = with_odd_job();
    for command in [
        &["export", "dkron-single"][..],
        &["inspect", "dkron-single", "--payload", "auto"],
        &["inspect", "dkron-single", "--stats"],
        &["summary", "dkron-single", "--host", ODD],
        &["verify", ODD],
        &["inspect", ODD, "--entries"],
    ] {
        let (_, out, err) = raftlog_in(temp.path(), &[command, &["--json"]].concat());
        assert!(out.contains(ESCAPED), "{command:?}: {out}{err}");
        assert!(serde_json::Deserializer::from_str(&out).into_iter::<Value>().all(|it| it.is_ok()));
    }
}

#[test]
fn exported_jobs_fit_their_schema() {
    let (_, out, _) = raftlog_in(with_odd_job().path(), &["export", "dkron-single"]);
    let jobs: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(jobs[0]["name"], ODD);
    assert_fits(&serde_json::from_str(&support::succeed(&["schema", "export"])).unwrap(), &jobs);
}

#[test]
fn csv_ends_with_the_request_and_its_key_however_payloads_are_shown() {
    let (temp, mut log) = (tempfile::tempdir().unwrap(), WalBuilder::new());
    log.entry(1, 1, &bytes(4, &bytes(1, format!("{ODD}\n").as_bytes())));
    log.state(1, 0, 1);
    log.write(temp.path());
    for mode in ["none", "digest", "hex", "base64", "utf8", "auto", "readable"] {
        let command = ["inspect", ".", "--output", "csv", "--payload", mode];
        let (_, out, _) = raftlog_in(temp.path(), &command);
        assert!(out.ends_with(&format!(",put,'{ESCAPED}\\u000a\n")), "{mode}: {out}");
    }
}
