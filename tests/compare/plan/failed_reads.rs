//! A file that cannot be read is neither lost nor old.

use serde_json::Value;

use crate::support::case::Case;
use crate::support::strace::with_failing_call;
use crate::support::{ci_or_deep, seeded_sample, text};

const IO_ERROR: i32 = 14;
/// The plan reads a file many times, so only some of these reads fail in turn.
const READS_APART: usize = 23;
const READS_MAX: u32 = 2_000;

/// Lets one read of `file` after another fail, and returns the exit codes. `compare` must then report the
/// error, or print the usual plan. `None` if the test is skipped.
fn exit_codes(case: &Case, file: &str, given: &[&str]) -> Option<Vec<i32>> {
    let paths = Vec::from_iter(given.iter().map(|name| case.path(name)));
    let mut arguments = vec!["compare", "--json"];
    arguments.extend(paths.iter().map(|path| text(path)));
    let usual = case.json(&[&arguments[..1], &arguments[2..]].concat().join(" "));
    let mut codes = Vec::new();
    let mut unaffected_in_a_row = 0;
    let step = READS_APART * ci_or_deep(5, 1);
    let first = seeded_sample(1, 1..READS_APART as u32)[0];
    for nth in (first..READS_MAX).step_by(step) {
        let output = with_failing_call("pread64", &case.path(file), nth, &arguments)?;
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();
        let code = output.status.code().unwrap();
        codes.push(code);
        if code == IO_ERROR {
            unaffected_in_a_row = 0;
            continue;
        }
        assert_eq!(report["result"]["plan"], usual["result"]["plan"], "read {nth}");
        unaffected_in_a_row += 1;
        if unaffected_in_a_row == 3 {
            break;
        }
    }
    Some(codes)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_recovery_passes_over_an_unreadable_store() {
    let case = Case::at("repair/etcd-deposed").below("3.4");
    case.run(0, "rm n[23]/member/wal/* n2/member/snap/db");
    let Some(codes) = exit_codes(&case, "n3/member/snap/db", &["n1", "n2", "n3"]) else { return };
    assert!(codes.contains(&IO_ERROR), "{codes:?}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_unreadable_file_is_not_taken_for_one_of_the_same_history() {
    let case = Case::at("repair/etcd-deposed").below("3.4");
    let Some(codes) = exit_codes(&case, "late.db", &["rolled-back", "late.db"]) else { return };
    assert!(codes.contains(&IO_ERROR), "{codes:?}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_majority_starts_without_the_unreadable_store() {
    let case = Case::at("repair/etcd-snapshots");
    case.run(0, "rm n3/member/wal/*");
    let Some(codes) = exit_codes(&case, "n3/member/snap/db", &["n1", "n2", "n3"]) else { return };
    assert!(!codes.contains(&IO_ERROR), "{codes:?}");
}
