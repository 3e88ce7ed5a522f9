//! Runs the commands shown in `docs/`, exactly as they are printed there.

use std::fs;
use std::path::Path;

use crate::docs::readme::{blocks, without_time};
use crate::support::{archives, result_of};

const PAGES: [&str; 7] = ["backup", "clusters", "inspect", "migrate", "repair", "trouble", "undo"];

/// Creates a directory with the files that the examples refer to.
fn example_data() -> tempfile::TempDir {
    let temp = tempfile::tempdir().expect("directory");
    let path = |name: &str| temp.path().join(name);
    let names = [("dkron-single", "dkron"), ("nomad-bolt", "nomad"), ("openbao-raft", "openbao")];
    for (fixture, name) in names {
        archives::unpack(fixture, temp.path());
        fs::rename(path(fixture), path(name)).expect("renamed");
    }
    archives::unpack("consul-key-and-snapshot", temp.path());
    fs::rename(path("consul-key-and-snapshot/consul"), path("consul")).expect("renamed");
    archives::unpack("dkron-3node", temp.path());
    for node in ["n1", "n2", "n3"] {
        fs::rename(path("dkron-3node").join(node), path(node)).expect("renamed");
    }
    archives::unpack("nomad-3node-tailcut", temp.path());
    for (node, name) in [("s1", "s1"), ("s2", "s2"), ("before-s3", "s3")] {
        fs::rename(path("nomad-3node-wal-tailcut").join(node), path(name)).expect("renamed");
    }
    archives::unpack("1-shared-file", temp.path().join("shared").as_path());
    fs::rename(path("shared/n1/log.redb"), path("shared/log.redb")).expect("renamed");
    fs::copy(path("dkron/raft/raft.db"), path("raft.db")).expect("copied");
    fs::copy(path("n1/raft/raft.db"), path("damaged.db")).expect("copied");
    zero_page(&path("damaged.db"), 5);
    archives::unpack("nomad-bolt", temp.path());
    fs::rename(path("nomad-bolt"), path("data")).expect("renamed");
    zero_page(&path("data/server/raft/raft.db"), 10);
    temp
}

/// Damages a BoltDB file by zeroing one 4096-byte page.
fn zero_page(path: &Path, page: usize) {
    let mut log = fs::read(path).expect("log");
    log[page * 4096..(page + 1) * 4096].fill(0);
    fs::write(path, log).expect("written");
}

/// Runs a command in `temp`. The command must exit with 0, unless its shell comment names another
/// code, as in `(exit 4)`. Returns stdout and stderr.
pub fn run(command: &str, temp: &Path) -> String {
    let binary = Path::new(env!("CARGO_BIN_EXE_raftlog")).parent().expect("a directory");
    let path = format!("{}:{}", binary.display(), std::env::var("PATH").unwrap_or_default());
    let mut shell = crate::support::shell("sh");
    shell.args(["-c", command]).current_dir(temp).env("PATH", &path).env("COLUMNS", "120");
    let (code, out, err) = result_of(&shell.output().expect("sh runs"));
    let comment = command.split_once("(exit ").and_then(|(_, rest)| rest.split_once(')'));
    let expected: i32 = comment.map_or(0, |(code, _)| code.parse().expect("an exit code"));
    assert_eq!(code, expected, "{command}\n{out}\n{err}");
    out + &err
}

#[test]
fn every_command_ends_with_the_exit_code_on_its_page() {
    for page in PAGES {
        let temp = example_data();
        let commands = blocks(&format!("docs/{page}.md"), "bash").concat();
        assert!(!commands.is_empty(), "{page} has examples");
        for command in commands.lines() {
            run(command, temp.path());
        }
    }
}

#[test]
fn the_examples_print_what_their_page_shows() {
    for page in ["clusters", "repair"] {
        let temp = example_data();
        let examples = blocks(&format!("docs/{page}.md"), "text").concat();
        assert!(examples.starts_with("$ "), "{page} has an example");
        for example in examples.split("$ ").skip(1) {
            let (command, shown) = example.split_once('\n').expect("a command and its output");
            let printed = run(command, temp.path());
            let printed: Vec<&str> = printed.lines().map(without_time).collect();
            let shown: Vec<&str> = shown.trim_end().lines().map(without_time).collect();
            assert_eq!(shown, printed, "{page}: {command}");
        }
    }
}
