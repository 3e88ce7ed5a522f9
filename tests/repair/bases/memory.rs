//! The memory of a repair does not grow with the log or with its base.

use std::fs;
use std::os::unix::fs::FileExt;
use std::process::{Command, Stdio};

use raftlog::store::Format;

use super::files;
use crate::support::stores::write_large_log;
use crate::support::{ci_or_deep, peak_kib, raftlog_path, succeed, text};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_large_log_is_repaired_within_64_mib() {
    let (entries, payload_bytes) = ci_or_deep((2_500, 30_000), (1_000_000, 1_000));
    let dir = tempfile::tempdir().unwrap();
    let [node, base, out] = ["node", "base", "out"].map(|it| dir.path().join(it));
    write_large_log(Format::FastLog, &node, entries, payload_bytes);
    write_large_log(Format::Redb, &base, entries, payload_bytes);
    let segment = fs::OpenOptions::new().write(true).open(&files(&node)[3]).unwrap();
    segment.write_all_at(&[0; 4096], 1 << 20).unwrap();
    let mut repair = Command::new(raftlog_path());
    repair.args(["repair", text(&node), "--out", text(&out), "--base", text(&base)]);
    let mut child = repair.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let peak = peak_kib(&mut child);
    assert_eq!(child.wait().unwrap().code(), Some(3));
    assert!(peak < 64 << 10, "{peak} KiB");
    succeed(&["diff", text(&out), text(&base)]);
}
