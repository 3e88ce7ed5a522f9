//! What raftlog answers and advises on the data directories of troubled servers.

mod broken_entries;
mod changed_entries;
mod dkron;
mod drilled_servers;
mod etcd_pasts;
mod etcd_verdicts;
mod files_beside;
mod guesses;
mod hashicorp_verdicts;
mod kept_backups;
mod least_loss;
mod lost_commits;
mod messages;
mod one_wrong_byte;
mod only_voters;
mod other_servers;
mod repair_harm;
mod secured_servers;
mod set_aside;
mod stale_pages;
mod undo;
mod undo_harm;
mod undo_proofs;
mod undo_swaps;
mod vault_store;
mod whole_directory;
mod zeroed_sectors;

use std::path::PathBuf;

use serde_json::Value;

use crate::support::{archives, raftlog_in};

/// An unpacked fixture of `fixtures/troubles`.
struct Case {
    _temp: tempfile::TempDir,
    dir: PathBuf,
}

impl Case {
    fn of(name: &str) -> Case {
        let temp = tempfile::tempdir().unwrap();
        archives::unpack(name, temp.path());
        let own = temp.path().join(name);
        let own =
            if own.exists() { own } else { temp.path().join(name.trim_start_matches("etcd-")) };
        let own = if own.is_file() { temp.path().to_owned() } else { own };
        Case { dir: if own.exists() { own } else { temp.path().to_owned() }, _temp: temp }
    }

    /// Runs a command that must exit with `code` and print all of `wanted`. Returns what it prints.
    #[track_caller]
    fn says(&self, command: &str, code: i32, wanted: &[&str]) -> String {
        let (found, out, err) = raftlog_in(&self.dir, &command.split(' ').collect::<Vec<_>>());
        let printed = out + &err;
        assert_eq!(found, code, "{command}: {printed}");
        for text in wanted {
            assert!(printed.contains(text), "{command} does not say {text:?}: {printed}");
        }
        printed
    }

    fn json(&self, command: &str) -> Value {
        let arguments: Vec<&str> = command.split(' ').chain(["--json"]).collect();
        serde_json::from_str(&raftlog_in(&self.dir, &arguments).1).unwrap()
    }

    /// The answer, whether it starts at all, and the name and the loss of the remedy.
    fn verdict(&self, node: &str) -> String {
        let start = self.start(node);
        let words = [
            &start["answer"],
            &start["starts"],
            &start["remedy"]["name"],
            &start["remedy"]["loses"],
        ];
        words.iter().filter_map(|word| word.as_str()).collect::<Vec<_>>().join(" ")
    }

    fn remove(&self, path: &str) {
        let path = self.dir.join(path);
        std::fs::remove_file(&path).or_else(|_| std::fs::remove_dir_all(&path)).unwrap();
    }

    /// What `verify` says about the start of a node.
    fn start(&self, node: &str) -> Value {
        self.json(&format!("verify {node}"))["result"]["stores"][0]["start"].take()
    }
}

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
