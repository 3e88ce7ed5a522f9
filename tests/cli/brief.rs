//! Tests that output says what matters, in few lines.

use std::path::Path;
use std::process::Command;

use crate::support::{archives, fixtures, raftlog_commands, raftlog_in, raftlog_path, text};

fn with_stores(names: &[&str]) -> tempfile::TempDir {
    let temp = tempfile::tempdir().expect("directory");
    names.iter().for_each(|name| archives::unpack(name, temp.path()));
    temp
}

/// Both streams of a command that succeeds.
fn printed(dir: &Path, command: &str) -> String {
    let (code, out, err) = raftlog_in(dir, &command.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{command}: {out}{err}");
    out + &err
}

#[test]
fn a_converted_log_of_dkron_still_names_its_requests() {
    let temp = with_stores(&["dkron-single"]);
    printed(temp.path(), "migrate dkron-single new.fastlog --to fastlog");
    let rows = printed(temp.path(), "inspect new.fastlog --entries");
    assert!(rows.contains("  SetJob "), "{rows}");
    assert_eq!(rows, printed(temp.path(), "inspect dkron-single --entries"));
}

#[test]
fn a_command_of_d_engine_is_named_with_its_key() {
    let rows = printed(with_stores(&["node-file"]).path(), "inspect node-file --entries");
    assert!(rows.contains("  insert key-0149\n"), "{rows}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn nothing_is_suggested_that_has_nothing_to_find() {
    let temp = with_stores(&["dkron-single"]);
    let simulate = "simulate --steps 24 --states 4 --points 4 --durability -1 --jobs none";
    for command in ["repair dkron-single --out new.db", simulate] {
        let arguments = Vec::from_iter(command.split(' ').chain(["--progress", "never"]));
        let (code, out, err) = raftlog_in(temp.path(), &arguments);
        // Both commands print their next steps on stderr.
        assert_eq!((code, err.as_str()), (0, ""), "{command}: {out}");
        assert!(raftlog_commands(&out).is_empty(), "{command}: {out}");
    }
}

#[test]
fn an_entry_takes_one_line_of_80_columns_and_a_healthy_store_two() {
    let temp = with_stores(&["dkron-single", "node-file"]);
    std::fs::copy(fixtures().join("dkron/raft.redb"), temp.path().join("raft.redb")).expect("copy");
    let raftlog = text(Path::new(raftlog_path()));
    for (command, lines_max) in [
        ("inspect dkron-single --entries --index ~3", 4),
        ("verify dkron-single", 2),
        ("verify node-file", 2),
        ("verify raft.redb", 2),
    ] {
        let line = format!("stty cols 80; '{raftlog}' {command} --color never --progress never");
        let mut script = Command::new("script");
        let ran = script.args(["-qec", &line, "/dev/null"]).current_dir(temp.path()).output();
        let Ok(output) = ran else {
            return skipped_tests::skip("`script` is needed for a terminal");
        };
        let shown = String::from_utf8_lossy(&output.stdout);
        let is_short = (1..=lines_max).contains(&shown.lines().count());
        assert!(output.status.success() && is_short, "{shown}");
    }
}
