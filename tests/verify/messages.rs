//! A finding says in one sentence what is wrong, and its steps stand under `next`, one to a line.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::case::Case;
use crate::support::{dumps, names_in, quick_or_ci, raftlog_in, seeded_sample};

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The steps as they are printed.
fn lines(steps: &Value) -> Vec<String> {
    let lines = |step: &Value| {
        let (say, command) = (step["say"].as_str(), step["command"].as_str());
        let colon = if command.is_some() { ":" } else { "" };
        say.map(|say| format!("{say}{colon}")).into_iter().chain(command.map(str::to_owned))
    };
    list(steps).iter().flat_map(lines).collect()
}

#[track_caller]
fn assert_one_sentence(text: &str) {
    let own: String = text.split(['"', '`']).step_by(2).collect();
    assert_eq!(own.split(". ").count(), 1, "{text}");
}

/// Each of `wanted` is in a later line than the one before it.
#[track_caller]
fn assert_in_order(text: &str, wanted: &[&str]) {
    let mut lines = text.lines();
    for words in wanted {
        assert!(lines.any(|line| line.contains(words)), "{words}: {text}");
    }
}

fn printed(dir: &Path, arguments: &[&str]) -> String {
    let (_, out, err) = raftlog_in(dir, arguments);
    out + &err
}

/// Checks the findings of the node in `dir`, or of all nodes below it. Returns how many have steps.
fn check_nodes(dir: &Path, depth: usize) -> usize {
    let (code, out, _) = raftlog_in(dir, &["verify", ".", "--json"]);
    let report: Value = serde_json::from_str(&out).unwrap();
    if code >= 10 && depth > 0 {
        let below = names_in(dir).into_iter().map(|name| dir.join(name));
        return below.filter(|it| it.is_dir()).map(|it| check_nodes(&it, depth - 1)).sum();
    }
    let findings = list(&report["findings"]);
    findings.iter().for_each(|it| assert_one_sentence(it["message"].as_str().unwrap()));
    let advised: Vec<_> = findings.iter().filter_map(|it| it.get("next")).collect();
    if !advised.is_empty() {
        let text = printed(dir, &["verify", "-v", "."]);
        for steps in &advised {
            list(steps).iter().filter_map(|it| it["say"].as_str()).for_each(assert_one_sentence);
            for step in lines(steps) {
                assert!(text.lines().any(|line| line.ends_with(&step)), "{step}: {text}");
            }
        }
    }
    advised.len()
}

#[test]
fn every_finding_is_one_sentence_and_every_step_is_printed_on_its_own_line() {
    let is_small = |name: &&str| ["jraft", "tikv", "rqlite"].iter().any(|it| name.starts_with(it));
    let cases = crate::support::archives::cases();
    let names = cases.iter().map(String::as_str);
    let names =
        seeded_sample(50, names.filter(|name| quick_or_ci(is_small(name), true))).into_iter();
    let advised: usize = names.map(|name| check_nodes(&Case::of(name).dir, 2)).sum();
    assert!(advised >= 4, "{advised}");
}

#[test]
fn a_swarm_manager_without_a_log_gets_precaution_loss_and_commands_in_this_order() {
    let temp = tempfile::tempdir().unwrap();
    let node: PathBuf = dumps::unpacked("swarm", "sound", temp.path());
    fs::remove_dir_all(node.join("raft/wal-v3-encrypted")).unwrap();
    let wanted = [
        "Do not start Docker",
        "docker node demote",
        "docker node rm",
        "deletes this node's copy",
        "docker swarm leave --force",
        "docker swarm join",
        "loses every change",
        "--force-new-cluster",
    ];
    for command in [&["verify", "sound"][..], &["verify", "sound", "-q"], &["inspect", "sound"]] {
        assert_in_order(&printed(temp.path(), command), &wanted);
        let (code, out, _) = raftlog_in(temp.path(), &[command, &["--json"]].concat());
        let report: Value = serde_json::from_str(&out).unwrap();
        let finding = &report["findings"][0];
        assert_eq!((code, finding["message"].as_str()), (1, Some("the log is missing")));
        assert_in_order(&lines(&finding["next"]).join("\n"), &wanted);
    }
}

#[test]
fn each_of_several_nodes_keeps_its_precaution_and_its_steps() {
    let case = Case::of("dkron-3node");
    case.remove("n1/raft/raft.db");
    fs::rename(case.dir.join("n2/raft"), case.dir.join("n2/raft.old")).unwrap();
    for command in ["verify", "compare"] {
        let text = printed(&case.dir, &[command, "n1", "n2", "n3"]);
        assert_in_order(&text, &["Do not start the server", "raftlog backup n1", "rejoin"]);
        assert_in_order(&text, &["Do not start it", "repair n2 --in-place", "an outdated copy"]);
    }
    case.says("summary n1", 3, &["Do not start the server", "rejoin"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_error_about_a_redb_table_names_the_table_and_the_encoding() {
    let case = Case::of("redb-home-made");
    for (flags, wanted) in [
        ("bincode.redb --redb-codec raft-log", "the encoding raft-log (hashicorp/raft's Log"),
        ("bincode.redb --redb-group-pattern logs/{} --redb-codec raw", "is named \"logs/{}\""),
        ("term-as-u64.redb --redb-logs-table meta --redb-codec raw", "table meta: &str -> u64"),
    ] {
        case.says(&format!("inspect {flags}"), 10, &[wanted]);
    }
    for file in ["msgpack-snake.redb", "json-log-stable.redb"] {
        case.says(&format!("verify {file}"), 0, &["50 entries"]);
    }
}

#[test]
fn a_migration_names_its_tables_and_tells_its_infos_in_words() {
    let case = Case::of("redb-home-made");
    let info = case.json("migrate msgpack-go.redb a --to fastlog")["findings"][0].take();
    let sentence = info["message"].as_str().unwrap();
    case.says("migrate a b.redb --to redb -v", 0, &[sentence, "wrote the tables conf and logs"]);

    let database = redb::Database::open(case.dir.join("b.redb")).unwrap();
    let writing = database.begin_write().unwrap();
    let users = redb::TableDefinition::<&str, &str>::new("users");
    writing.open_table(users).unwrap().insert("ann", "admin").unwrap();
    writing.commit().unwrap();
    drop(database);
    case.says("migrate b.redb c --to fastlog", 12, &["a Raft log: users (1 row: \"ann\")"]);
}

#[test]
fn a_plan_to_compact_in_place_says_which_file_is_the_old_one() {
    let case = Case::of("dkron-3node");
    let command = "compact n1 --in-place --dry-run";
    assert_eq!(case.json(command)["result"]["plan"]["target"], "n1/raft/raft.db");
    case.says(command, 0, &["the old file is kept as n1/raft/raft.db.old"]);
}

#[test]
fn each_meaning_of_r121_has_its_cause_and_its_remedy() {
    let meanings = ["- Intact data", "- Lost data", "- An unreliable backup"];
    let text = printed(Path::new("."), &["explain", "R121"]);
    assert_in_order(&text, &[&meanings[..], &["remedy"], &meanings].concat());
}

#[test]
fn a_command_with_one_result_names_the_shapes_that_it_has() {
    for (command, shapes) in [
        ("verify", "text, json or prometheus"),
        ("export", "json or script"),
        ("summary", "json"),
        ("compare", "text or json"),
    ] {
        let (code, _, err) = raftlog_in(Path::new("."), &[command, "n1", "--output", "csv"]);
        assert!(
            code == 2 && err.contains(&format!("--output must be {shapes}\n")),
            "{command}: {err}"
        );
    }
}

#[test]
fn one_address_for_two_members_names_them() {
    let case = Case::of("dkron-3node");
    let command = "recover n1 n2 n3 --address n1=10.0.0.1:6868,n3=10.0.0.1:6868";
    let report = case.json(command);
    let [message, hint] = ["message", "hint"].map(|it| report["error"][it].as_str().unwrap());
    assert_eq!(report["exit_code"], 12);
    assert!(["n1", "n3", "10.0.0.1:6868"].iter().all(|it| message.contains(it)), "{message}");
    assert!(hint.contains("--address"), "{hint}");
}
