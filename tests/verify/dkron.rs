//! Dkron, on directories that the real server was started on.

use crate::support::case::Case;

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_answer_is_what_dkron_does() {
    let case = Case::of("dkron-damage");
    let expected = [
        (
            "yes yes",
            "healthy healthy-snap power-cut idle snap-newest-flip snap-oldest-flip snap-tmp peers-good",
        ),
        ("no no", "freelist-zero snap-all-flip peers-empty peers-old-form"),
        ("no yes", "job-undecodable job-bad-utf8 job-zeroed"),
        (
            "no unknown",
            "log-deleted-snap log-empty-snap log-cut meta-both-zero leaf-zero snaps-deleted",
        ),
        ("unknown yes", "meta-newer-zero leaf-zero-covered"),
        ("unknown unknown", "peers-other-id"),
    ];
    for (answer, nodes) in expected {
        for node in nodes.split(' ') {
            let verdict = case.verdict(node);
            assert!(verdict.starts_with(answer), "{node}: {verdict}");
            assert!(!(answer.starts_with("no") && verdict.contains("start")), "{node}: {verdict}");
        }
    }
    case.says("verify snap-oldest-flip --before-start", 0, &[]);
    case.says("verify snap-tmp", 0, &[]);
    case.says("verify -v job-bad-schedule", 0, &["the schedule"]);
}

#[test]
fn one_damaged_job_hides_neither_the_server_nor_the_other_jobs() {
    let case = Case::of("dkron-damage");
    for (node, index) in [("job-undecodable", 24), ("job-bad-utf8", 25), ("job-zeroed", 26)] {
        case.says(
            &format!("verify {node}"),
            1,
            &[&format!("index {index}: Dkron cannot decode this command (R122)")],
        );
        case.says(&format!("inspect {node} --entries --key ajob-003"), 0, &["SetJob"]);
        case.says(&format!("recover {node} --member other"), 12, &["R122"]);
    }
}

#[test]
fn a_snapshot_shows_whose_log_it_is() {
    let case = Case::of("dkron-damage");
    assert_eq!(case.start("idle")["evidence"], "the keys in its snapshot");
    case.says("recover idle --member delta", 0, &["peers.json"]);
    assert_eq!(case.start("log-deleted-snap")["server"], "Dkron");
}

#[test]
fn the_severity_in_a_raft_fastlog_follows_the_effect() {
    let case = Case::of("dkron-fastlog");
    for node in ["fast-torn", "fast-disk-full"] {
        case.says(&format!("verify {node} --before-start"), 1, &["DAMAGED", "(R114)"]);
    }
    let printed = case.says("verify fast-compacted -v", 0, &["info    R104"]);
    assert!(!printed.contains("raftlog migrate"), "{printed}");
    assert_eq!(case.verdict("fast-healthy"), "unknown unknown");
}

#[test]
fn the_name_of_an_unreadable_snapshot_shows_that_the_log_is_older() {
    let case = Case::of("dkron-damage");
    let ahead = case.dir.join("healthy-snap/raft/snapshots/9-900-1798352768937");
    std::fs::create_dir(&ahead).unwrap();
    std::fs::write(ahead.join("meta.json"), [0; 237]).unwrap();
    assert_eq!(case.verdict("healthy-snap"), "no yes restore-or-continue later-writes");
}

#[test]
fn the_start_line_says_which_question_it_answers() {
    let case = Case::of("dkron-damage");
    let skipped = ["NO: Dkron will start, but with data missing", "Dkron skips entry 26"];
    case.says("verify -v job-zeroed", 1, &skipped);
    case.says("verify peers-other-id", 3, &["raftlog cannot tell"]);
}
