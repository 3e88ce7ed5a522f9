//! Examples and printed commands mean the same in bash, zsh and dash.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::process::Command;

use raftlog::model::{Entry, LogIndex, Term};

use crate::docs::readme::{blocks, markdown_in};
use crate::support::stores::write_bolt_entries;
use crate::support::{raftlog_path, result_of};

/// Runs `script` in each shell that is installed. It must succeed, and print the same in all.
fn run_in_shells(dir: &Path, script: &str) {
    let mut first = None;
    for shell in ["dash", "bash", "zsh"] {
        let mut command = Command::new(shell);
        command.args(["-ec", script]).current_dir(dir).env("RAFTLOG", raftlog_path());
        let Ok(output) = command.output() else {
            skipped_tests::skip(&format!("there is no {shell} here"));
            continue;
        };
        let (code, out, err) = result_of(&output);
        assert_eq!(code, 0, "{shell}: {script}\n{err}");
        assert_eq!(*first.get_or_insert(out.clone()), out, "{shell}");
    }
}

#[test]
fn the_next_command_runs_whatever_a_file_is_called() {
    let names: [&[u8]; 5] =
        [b"caf\xe9 1", b"a\r", b"a\nb\n\n", b"\x1b1%s\\n'\"$(id)!", "a\u{202e}b".as_bytes()];
    for name in names.map(OsStr::from_bytes) {
        let temp = tempfile::tempdir().unwrap();
        let entry = Entry::command(LogIndex(1), Term(1), b"x");
        write_bolt_entries(&temp.path().join(name), &[entry], None);
        let output = Command::new(raftlog_path())
            .args(["inspect", "-v"])
            .arg(name)
            .current_dir(&temp)
            .output();
        let (_, _, err) = result_of(&output.unwrap());
        let next = err.lines().find_map(|line| line.strip_prefix("next: ")).unwrap();
        run_in_shells(temp.path(), &format!("raftlog() {{ \"$RAFTLOG\" \"$@\" -q; }}\n{next}"));
    }
}

#[test]
fn every_example_passes_the_same_arguments_in_each_shell() {
    let pages = markdown_in("docs").into_iter().chain(markdown_in("docs/guides"));
    let mut text = include_str!("../../src/line/examples.txt").to_owned();
    for page in pages.chain(["README.md".to_owned()]) {
        text.extend(["bash", "text", "console"].into_iter().flat_map(|it| blocks(&page, it)));
    }
    let mut script = String::new();
    for line in text.lines().map(|line| line.trim_start_matches(['$', ' '])) {
        // Lines with variables belong to scripts, which name their shell.
        if line.starts_with("raftlog ") && !line.contains(['$', '\\']) {
            // Two spaces begin a description. Without its operators, the line only prints its words.
            let words = line.split("  ").next().unwrap().replace(['|', '>', '<', '&', ';'], " ");
            script += &format!("printf '%s\\n' {words}\n");
        }
    }
    assert!(script.lines().count() > 100);
    let temp = tempfile::tempdir().unwrap();
    fs::write(temp.path().join("examples"), script).unwrap();
    run_in_shells(temp.path(), ". ./examples");
}
