//! A remedy is data: the JSON has its steps, they can be carried out, and all commands agree on it.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::support::{archives, paste, raftlog_in, raftlog_path, without_label};

fn json_in(dir: &Path, arguments: &[&str]) -> Value {
    let (_, out, err) = raftlog_in(dir, &[arguments, &["--json"]].concat());
    serde_json::from_str(&out).unwrap_or_else(|_| panic!("{arguments:?}: {out}{err}"))
}

/// Every remedy of a report that belongs to an error, or to a node that could not be opened.
fn remedies(report: &Value) -> Vec<&Value> {
    let findings = report["findings"].as_array().unwrap().iter();
    let errors = findings.filter(|finding| finding["severity"] == "error");
    let failure = Some(report).filter(|it| it["command"] != "repair" || !it["error"].is_null());
    errors.chain(failure).filter_map(|one| one.get("remedy")).collect()
}

fn carry_out(dir: &Path, remedy: &Value) {
    for step in remedy["steps"].as_array().unwrap() {
        let command = step["command"].as_str().expect("a command");
        assert_eq!(paste(dir, command).status.code(), Some(0), "{command}");
    }
}

/// Two Dkron nodes, `a b` and `other`. The first has the trouble that the shell command makes.
fn nodes(trouble: &str) -> tempfile::TempDir {
    let temp = tempfile::tempdir().unwrap();
    archives::unpack("dkron-3node", temp.path());
    let script =
        format!("mv dkron-3node/n3 other && mv dkron-3node/n1 'a b' && cd 'a b' && {trouble}");
    assert!(
        crate::support::shell("sh")
            .args(["-c", &script])
            .current_dir(&temp)
            .status()
            .unwrap()
            .success()
    );
    temp
}

const LOST: &str = "rm raft/raft.db";
const MOVED: &str = "mv raft raft.old";
const COMPRESSED: &str = "gzip raft/raft.db";
const WIPED: &str =
    "dd if=/dev/zero of=raft/raft.db bs=4096 seek=20 count=4 conv=notrunc 2>/dev/null";

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn all_commands_give_the_same_remedy_for_the_same_trouble() {
    for (trouble, name) in
        [(LOST, "rejoin"), (MOVED, "rearrange"), (COMPRESSED, "rearrange"), (WIPED, "repair")]
    {
        let temp = nodes(trouble);
        let verified = json_in(temp.path(), &["verify", "a b"]);
        let remedy = remedies(&verified)[0];
        assert_eq!(remedy["name"], name, "{verified:#}");
        for arguments in [
            &["inspect", "a b"][..],
            &["repair", "a b", "--out", "new", "--dry-run"],
            &["compare", "a b"],
            &["compare", "a b", "other"],
            &["recover", "a b", "other"],
        ] {
            let report = json_in(temp.path(), arguments);
            let found = remedies(&report);
            assert!(
                !found.is_empty() && found.iter().all(|one| *one == remedy),
                "{trouble}: {report:#}"
            );
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_steps_of_a_remedy_can_be_carried_out() {
    for trouble in [MOVED, COMPRESSED, "xz raft/raft.db || gzip raft/raft.db"] {
        let temp = nodes(trouble);
        carry_out(temp.path(), remedies(&json_in(temp.path(), &["verify", "a b"]))[0]);
        let entries = &json_in(temp.path(), &["verify", "a b"])["result"]["stores"][0]["entries"];
        assert!(entries.as_u64() > Some(473), "{trouble}: {entries}");
    }
    // The other voters must give this node a new log, so its repaired log is only for reading.
    let temp = nodes(WIPED);
    let report = json_in(temp.path(), &["verify", "a b"]);
    let command = remedies(&report)[0]["steps"][0]["command"].as_str().unwrap();
    assert_eq!(paste(temp.path(), command).status.code(), Some(12), "{command}");
    let saved = &json_in(temp.path(), &["repair", "a b", "--out", "new"])["result"]["entries"];
    assert!(saved.as_u64() > Some(200), "{saved}");
}

#[test]
fn a_lost_log_is_explained_in_these_words() {
    let temp = nodes(LOST);
    let report = json_in(temp.path(), &["verify", "a b"]);
    let expected = r#"
    {
      "loses": "own-copy-or-later-writes",
      "lost": [],
      "name": "rejoin",
      "steps": [
        {
          "command": "raftlog backup 'a b' 'a b.tar.gz'",
          "say": "back up the node in its current state"
        },
        {
          "command": null,
          "say": "In a single-node cluster, a restore destroys every write made since the backup"
        },
        {
          "command": null,
          "say": "If this is the sole voter, restore a backup from before the fault"
        },
        {
          "command": null,
          "say": "If there are other voters, wait until they have a leader, then move the data directory aside and let the node rejoin the cluster"
        }
      ]
    }
    "#;
    assert_eq!(remedies(&report)[0].to_string(), expected.parse::<Value>().unwrap().to_string());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn at_80_columns_no_command_breaks_a_word() {
    if Command::new("script").args(["-qec", "true", "/dev/null"]).output().is_err() {
        return skipped_tests::skip("`script` is needed for a terminal");
    }
    let commands = [
        "verify 'a b'",
        "inspect 'a b'",
        "inspect 'a b' --state",
        "inspect 'a b' --stats",
        "diff 'a b' other",
        "compare 'a b' other",
        "recover 'a b' other",
        "recover other",
        "repair 'a b' --out r --dry-run",
        "migrate 'a b' m --to fastlog --dry-run",
        "compact 'a b' --out c --dry-run",
        "backup 'a b' b.tgz",
        "verify b.tgz",
        "restore b.tgz restored",
        "verify nothing",
        "migrate",
        "formats",
        "explain R119",
        "explain",
        "migrate --help",
        "inspect other --records",
        "inspect other --entries --payload auto",
    ];
    for trouble in ["true", LOST, MOVED, WIPED] {
        let temp = nodes(trouble);
        for command in commands {
            let line = format!("stty cols 80; '{}' {command} --color never", raftlog_path());
            fs::write(temp.path().join("run"), line).unwrap();
            let mut script = Command::new("script");
            let shown =
                script.args(["-qec", "sh run", "/dev/null"]).current_dir(&temp).output().unwrap();
            let shown = String::from_utf8_lossy(&shown.stdout).into_owned();
            assert!(!shown.is_empty(), "{command}");
            // A progress bar is drawn over itself.
            for line in shown.split(['\r', '\n']).filter(|line| !line.contains('\x1b')) {
                let is_one_word = line.split_whitespace().any(|word| word.len() > 60);
                let is_command = without_label(line).starts_with("raftlog ");
                let fits = line.chars().count() <= 80;
                assert!(fits || is_one_word || is_command, "{trouble}: {command}: {line}");
            }
        }
    }
}

#[test]
fn of_two_copies_of_a_node_the_sound_one_is_compared() {
    let temp = tempfile::tempdir().unwrap();
    for name in ["a", "b"] {
        archives::unpack("dkron-single", temp.path());
        fs::rename(temp.path().join("dkron-single"), temp.path().join(name)).unwrap();
    }
    fs::rename(temp.path().join("a/raft"), temp.path().join("a/raft.old")).unwrap();
    let report = json_in(temp.path(), &["compare", "a", "b"]);
    let nodes = report["result"]["nodes"].as_array().unwrap();
    assert_eq!(nodes.iter().filter(|node| node["left_out"].is_null()).count(), 1, "{report:#}");
}
