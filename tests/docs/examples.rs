//! Runs the `bash` blocks of the reference pages, and creates the data that their examples use.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::docs::readme::page;
use crate::support::{archives, fixtures, raftlog_path, result_of};

const PAGES: [&str; 8] =
    ["README", "backup", "clusters", "inspect", "keys", "migrate", "repair", "undo"];

/// Creates a directory with the files that the examples refer to.
pub fn example_data() -> tempfile::TempDir {
    let temp = tempfile::tempdir().expect("directory");
    let path = |name: &str| temp.path().join(name);
    let names = [("dkron-single", "dkron"), ("nomad-bolt", "nomad"), ("openbao-raft", "openbao")];
    for (fixture, name) in names {
        archives::unpack(fixture, temp.path());
        fs::rename(path(fixture), path(name)).expect("renamed");
    }
    archives::unpack("consul-key-and-snapshot", temp.path());
    fs::rename(path("consul-key-and-snapshot/consul"), path("consul")).expect("renamed");
    archives::unpack("consul-small", temp.path());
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
    fs::create_dir(path("app")).expect("directory");
    fs::copy(fixtures().join("rust-app/raft.redb"), path("app/raft.redb")).expect("copied");
    fs::copy(path("dkron/raft/raft.db"), path("raft.db")).expect("copied");
    fs::copy(path("n1/raft/raft.db"), path("damaged.db")).expect("copied");
    zero_page(&path("damaged.db"), 5);
    archives::unpack("nomad-bolt", temp.path());
    fs::rename(path("nomad-bolt"), path("data")).expect("renamed");
    zero_page(&path("data/server/raft/raft.db"), 10);
    archives::unpack("dkron-damage", &path("damage"));
    fs::rename(path("damage/freelist-zero"), path("node")).expect("renamed");
    temp
}

/// Damages a BoltDB file by zeroing one 4096-byte page.
fn zero_page(path: &Path, page: usize) {
    let mut log = fs::read(path).expect("log");
    log[page * 4096..(page + 1) * 4096].fill(0);
    fs::write(path, log).expect("written");
}

/// A shell that runs `script` in `dir`, with the built `raftlog` in its path.
pub fn shell(script: &str, dir: &Path) -> Command {
    let binary = Path::new(raftlog_path()).parent().expect("a directory");
    let path = format!("{}:{}", binary.display(), std::env::var("PATH").unwrap_or_default());
    let mut shell = crate::support::shell("sh");
    shell.args(["-c", script]).current_dir(dir).env("PATH", path);
    shell
}

/// Runs a command in `temp`. Returns its exit code, and stdout and stderr in their order.
pub fn run(command: &str, temp: &Path) -> (i32, String) {
    let output = shell(&format!("exec 2>&1\n{command}"), temp).output();
    let (code, printed, _) = result_of(&output.expect("sh runs"));
    (code, printed)
}

/// The codes of `<!-- exit 1 4 -->`, if that is the last line of `text`.
fn exit_codes(text: &str) -> Option<Vec<i32>> {
    let codes = text.lines().last()?.strip_prefix("<!-- exit ")?.strip_suffix(" -->")?;
    Some(codes.split(' ').map(|code| code.parse().expect("an exit code")).collect())
}

/// The commands of a block exit with 0, unless the line before the block has a code for each.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_command_ends_with_the_exit_code_on_its_page() {
    for name in PAGES {
        let (temp, text) = (example_data(), page(&format!("docs/{name}.md")));
        let pieces: Vec<&str> = text.split("```bash\n").collect();
        assert!(pieces.len() > 1, "{name} has examples");
        for (before, rest) in pieces.iter().zip(&pieces[1..]) {
            let commands = rest.lines().take_while(|line| *line != "```");
            let ran: Vec<_> = commands.map(|command| run(command, temp.path())).collect();
            let codes: Vec<i32> = ran.iter().map(|(code, _)| *code).collect();
            assert_eq!(codes, exit_codes(before).unwrap_or(vec![0; ran.len()]), "{name}: {ran:#?}");
        }
    }
}
