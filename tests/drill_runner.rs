//! The script that runs the drills.

/// `tests/drills` needs servers and both cores, so it runs apart from these tests.
#[test]
fn a_drill_without_its_server_is_skipped() {
    let python =
        std::process::Command::new("sh").args(["-c", "command -v python3"]).output().unwrap();
    if !python.status.success() {
        return skipped_tests::skip("there is no Python");
    }
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/drills/drills.py");
    let python = String::from_utf8(python.stdout).unwrap();
    let mut drills = std::process::Command::new(python.trim());
    let output = drills
        .args(["-B", script, "--servers", "sofajraft"])
        .env_remove("RAFTLOG_JRAFT")
        .output()
        .unwrap();
    assert!(output.status.success() && output.stdout.starts_with(b"skipped: "), "{output:?}");
    skipped_tests::skip("the drills need real servers: `bash .ci/deep drills` runs them");
}
