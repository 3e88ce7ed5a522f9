//! `dump` prints the HardState of each group, and then the entries.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::support::case::Case;
use crate::support::schema::assert_fits;
use crate::support::{SECRETS_NOTE, raftlog, raftlog_path, redb, result_of, text};

fn run(store: &str, command: &str, flags: &str) -> (i32, String, String) {
    result_of(&raftlog([command, store].into_iter().chain(flags.split_whitespace())))
}

/// The lines of `dump --json`, after checking each against the schema.
fn json_lines(store: &str, flags: &str, code: i32) -> Vec<Value> {
    let schema = serde_json::from_str(&run("dump", "schema", "").1).expect("a schema");
    let (found, out, err) = run(store, "dump", &format!("{flags} --json"));
    assert_eq!(found, code, "{flags}: {err}");
    let lines = out.lines().map(|line| serde_json::from_str(line).expect("JSON"));
    lines.inspect(|line| assert_fits(&schema, line)).collect()
}

fn of_type<'a>(lines: &'a [Value], name: &str) -> Vec<&'a Value> {
    lines.iter().filter(|line| line["type"] == name).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_hard_state_comes_first_and_the_entries_are_those_of_inspect() {
    let case = Case::of("dkron-single");
    let node = text(&case.dir);
    for flags in ["", "--last 3", "--index 5..7 --payload hex", "--key window", "--grep tick-08"] {
        let (code, out, err) = run(node, "dump", flags);
        let (first, entries) = out.split_once('\n').expect(&err);
        assert!(first.starts_with("HardState  term 2   vote 127.0.0.1:16868 in term 2"), "{out}");
        let listed = run(node, "inspect", &format!("--entries {flags}")).1;
        // Only `dump` leaves out the empty column `ext`, which follows the time.
        let listed = listed
            .replace("  ext  ", "  ")
            .replace("Z    0", "Z")
            .replace(&format!("-{:>28}", 0), "-");
        assert_eq!((code, entries), (0, &*listed));
    }
}

#[test]
fn the_state_alone_is_one_line_with_the_commit_index() {
    let case = Case::at("etcd/etcd34-basic");
    for flag in ["--state", "--hardstate"] {
        let printed = case.says(&format!("dump etcd34-basic {flag}"), 0, &[]);
        assert_eq!(
            printed,
            "HardState  term 2   vote e2fbe5f52d782657 in term 2   commit index 28\n"
        );
    }
    let lines = json_lines(text(&case.dir.join("etcd34-basic")), "--state", 0);
    assert_eq!(
        Vec::from_iter(lines.iter().map(|it| &it["type"])),
        ["source", "hard-state", "summary"]
    );
    assert_eq!((&lines[1]["commit"], &lines[1]["last_index"]), (&28.into(), &28.into()));
    case.says("dump etcd34-basic --state --last 1", 2, &["cannot be used with"]);
    case.says("dump etcd34-basic --state --output csv", 2, &["dump etcd34-basic --state --json"]);
}

#[test]
fn every_group_has_the_hard_state_that_inspect_reports() {
    let store = redb("redb-groups", "groups-and-default");
    let store = text(&store);
    let overview: Value = serde_json::from_str(&run(store, "inspect", "--json").1).expect("JSON");
    let groups = overview["result"]["groups"].as_array().expect("groups");
    let lines = json_lines(store, "--last 1", 0);
    assert_eq!(groups.len(), 3);
    for (line, group) in lines[1..].iter().zip(groups) {
        assert_eq!((&line["type"], &line["group"]), (&"hard-state".into(), &group["group"]));
        for field in ["term", "vote", "commit"] {
            assert_eq!(line[field], group["hard_state"][field]);
        }
    }
    let lines = json_lines(store, "--group 7", 0);
    assert_eq!(of_type(&lines, "hard-state").len(), 1);
    assert!(lines[1..lines.len() - 1].iter().all(|line| line["group"] == "7"), "{lines:?}");
    assert!(run(store, "dump", "--group 7").1.starts_with("HardState of 7  term 2"));
    assert_eq!(json_lines(store, "--group none", 10)[1]["error"]["kind"], "no-such-group");
}

#[test]
fn csv_has_only_entries_and_output_json_is_one_array() {
    let case = Case::of("dkron-single");
    let node = text(&case.dir);
    let (code, out, err) = run(node, "dump", "--output csv");
    assert_eq!((code, out), (0, run(node, "inspect", "--output csv").1));
    assert!(err.starts_with("HardState  term 2"), "{err}");
    assert_eq!(run(node, "dump", "--output csv --quiet").2, "");
    let array: Vec<Value> =
        serde_json::from_str(&run(node, "dump", "--output json").1).expect("an array");
    assert_eq!((of_type(&array, "hard-state").len(), of_type(&array, "entry").len()), (1, 613));
    assert_eq!(run(node, "dump", "--output prometheus").0, 2);
}

#[test]
fn damage_is_reported_first_even_outside_the_selected_entries() {
    let case = Case::of("dkron-damage");
    for flags in ["", " --last 2", " --state"] {
        let printed =
            case.says(&format!("dump leaf-zero{flags}"), 1, &["raftlog verify leaf-zero"]);
        assert!(printed.starts_with("DAMAGED"), "{printed}");
        assert_eq!(printed.matches("R119").count(), 1, "{printed}");
    }
    let lines = json_lines(text(&redb("redb-logical", "conf-short")), "--state", 1);
    assert!(of_type(&lines, "finding").iter().any(|it| it["code"] == "R125"), "{lines:?}");
}

#[test]
fn a_backup_and_a_running_server_can_be_dumped() {
    let shell = Case::with_two_servers();
    let stopped = shell.run(0, "raftlog backup -q d b.tgz && raftlog dump d -q");
    assert_eq!(shell.run(0, "raftlog dump b.tgz -q"), stopped);
    let locked = "flock d/raft/raft.db raftlog dump d -q";
    shell.prints(11, locked, "hint: raftlog dump d -q --live\n");
    assert_eq!(shell.run(0, &format!("{locked} --live")), stopped);
}

#[test]
fn the_dump_ends_quietly_when_its_reader_leaves() {
    let mut child = Command::new(raftlog_path())
        .args(["dump", text(&redb("redb-basic", "synth")), "--payload", "hex"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("starts");
    let mut first = String::new();
    BufReader::new(child.stdout.take().expect("a pipe")).read_line(&mut first).expect("a line");
    assert!(first.starts_with("HardState"), "{first}");
    let (code, _, err) = result_of(&child.wait_with_output().expect("ends"));
    assert_eq!((code, err.as_str()), (0, SECRETS_NOTE));
}

#[test]
fn a_followed_log_begins_with_its_hard_state() {
    let shell = Case::with_two_servers();
    shell.run(0, "raftlog migrate d f --to fastlog");
    let printed = shell.stdout(0, "raftlog dump f --follow --limit 2");
    assert!(printed.starts_with("HardState  term 2") && printed.lines().count() == 4, "{printed}");
}
