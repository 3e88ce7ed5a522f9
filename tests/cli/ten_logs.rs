//! What an operator reads and types while converting an application's home-made redb log.

use crate::support::case::Case;
use crate::support::raftlog_commands;

const MID: &str = "durability 0: a power cut can lose";
const LOW: &str = "durability -1: a power cut can lose";
const ASKS_ABOUT_VOTERS: &str = "other voters have run since the backup";

/// The node `d` is a copy of this log.
fn node(log: &str) -> Case {
    let case = Case::at("embedding/ten-logs");
    case.run(0, &format!("cp -r {log} d"));
    case
}

fn converted() -> Case {
    let case = node("02-json");
    case.run(0, "raftlog migrate d/raft.redb --in-place");
    case
}

#[test]
fn a_conversion_names_the_placeholder_and_inspect_names_the_fastlog() {
    let case = node("02-json");
    let wanted = ["raft.redb is now a placeholder", "must stay", "corrupted"];
    case.says("migrate d --in-place", 0, &wanted);
    case.says("inspect d", 0, &["d/raft.redb.fastlog (2 files)"]);
    case.run(0, "rm d/raft.redb");
    case.says("verify d", 0, &["the placeholder is missing"]);
}

#[test]
fn a_level_other_than_1_is_shown_with_what_it_can_lose() {
    for (level, warning) in [(0, MID), (-1, LOW)] {
        let case = node("02-json");
        let migrate = format!("migrate d --in-place --durability {level}");
        assert_eq!(case.json(&format!("{migrate} --dry-run"))["result"]["durability"], level);
        for command in [
            &format!("{migrate} --dry-run"),
            &migrate,
            "migrate d --in-place",
            "inspect d",
            "verify d",
            "dump d --state",
            "backup d b.tar",
            "restore b.tar copy",
        ] {
            case.says(command, 0, &[warning]);
        }
        assert_eq!(case.json("inspect d")["result"]["durability"], level);
        assert_eq!(case.json("verify d")["result"]["stores"][0]["durability"], level);
        case.run(0, "raftlog migrate d --in-place --to redb");
        case.says("restore b.tar d --in-place --dry-run", 0, &[warning]);
        case.says("restore b.tar d --in-place", 0, &[warning]);
    }
}

#[test]
fn level_1_is_only_in_the_json() {
    let case = converted();
    assert_eq!(case.says("verify d", 0, &[]).lines().count(), 1);
    assert_eq!(case.json("verify d")["result"]["stores"][0]["durability"], 1);
    assert!(case.json("inspect 02-json")["result"]["durability"].is_null());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn simulate_names_the_level_of_the_log_and_the_other_engine() {
    let case = node("02-json");
    case.run(0, "raftlog migrate d --in-place --durability -1");
    case.says("simulate d --durability 1", 0, &["Your log is set to durability -1"]);
    case.says("simulate --raft-duration 1", 0, &["For Dkron Pro, add --engine raft-fastlog"]);
}

#[test]
fn the_conversion_can_be_repeated_in_any_spelling_and_at_any_time() {
    let case = converted();
    case.run(0, "raftlog discard d/raft.redb; cp -r d before");
    for arguments in ["d --in-place", "./d/ --in-place", "d/raft.redb --in-place", "d --dry-run"] {
        case.says(&format!("migrate {arguments}"), 0, &["already a FastLog"]);
    }
    case.run(0, "diff -r d before");
}

#[test]
fn the_old_path_names_the_converted_node() {
    let case = converted();
    for command in ["verify @", "inspect @", "dump @", "summary @", "diff @ 02-json"] {
        case.says(&command.replace('@', "d/raft.redb"), 0, &["d/raft.redb is a placeholder"]);
    }
    case.run(0, "raftlog backup d/raft.redb b.tar; raftlog restore b.tar copy");
    case.run(0, "raftlog diff copy 02-json");
    case.says("migrate d/raft.redb --to redb --in-place", 0, &["fastlog -> redb"]);
    case.run(0, "raftlog diff d/raft.redb 02-json; test ! -e d/raft.redb.fastlog");
}

#[test]
fn a_backup_of_the_old_log_is_restored_to_its_old_path() {
    let case = node("02-json");
    case.run(0, "raftlog backup d/raft.redb b.tar; raftlog migrate d/raft.redb --in-place");
    case.says("restore b.tar d/raft.redb.fastlog --in-place", 12, &["it is a FastLog"]);
    case.run(0, "raftlog restore b.tar d/raft.redb --in-place");
    case.run(0, "cmp d/raft.redb 02-json/raft.redb; test ! -e d/raft.redb.fastlog");
}

#[test]
fn a_backup_of_only_the_fastlog_brings_the_placeholder_back() {
    let case = converted();
    case.run(0, "cp d/raft.redb placeholder; raftlog backup d/raft.redb b.tar");
    case.run(0, "raftlog migrate d --to redb --in-place");
    case.run(0, "raftlog restore b.tar d/raft.redb --in-place");
    case.run(0, "cmp d/raft.redb placeholder; raftlog verify d/raft.redb --before-start");
}

#[test]
fn the_old_path_leads_neither_to_the_log_of_another_node_nor_to_a_comparison_with_itself() {
    let case = node("02-json");
    case.run(0, "mkdir disk; raftlog migrate d disk/log --in-place; cp -r d trial");
    case.says("verify d/raft.redb", 0, &[]);
    case.says("diff d/raft.redb disk/log", 10, &[]);
    assert!(!case.attempt("raftlog migrate trial/raft.redb --to redb --in-place").status.success());
    case.run(0, "raftlog diff d 02-json; test -d disk/log");
}

#[test]
fn a_dry_run_lists_the_change_before_the_start() {
    let case = node("02-json");
    case.run(0, "raftlog backup d b.tar");
    let assert_order = |command: &str, steps: usize| {
        let plan = case.json(&format!("{command} --dry-run"));
        let next = plan["next"].as_array().unwrap();
        assert_eq!(next.len(), steps, "{plan}");
        assert!(next[0]["command"].as_str().unwrap().contains(command), "{plan}");
    };
    assert_order("migrate d --in-place", 2);
    case.run(0, "raftlog migrate d --in-place");
    assert_order("restore b.tar d --in-place", 2);
    // The advice to start the FastLog build does not apply to the old files.
    assert_order("revert d", 1);
}

#[test]
fn the_name_of_a_servers_log_does_not_make_a_log_that_servers() {
    for log in ["09-big", "01-boltport"] {
        let case = node(log);
        assert!(case.out("inspect d").starts_with("Raft log in redb"));
        case.says("backup d b.tar --dry-run", 0, &["store   redb\n"]);
        let plan = case.says("migrate d --dry-run", 0, &["note       rollback: "]);
        assert!(plan.contains("loses nothing"), "{plan}");
    }
}

#[test]
fn only_a_log_that_has_lost_its_beginning_is_called_purged() {
    let case = node("07-empty");
    case.says("backup d b.tar", 0, &["the log has no entries", "unencrypted"]);
    case.run(0, "rm -r 08-purged/snapshots");
    case.says("backup 08-purged e.tar", 3, &["the log is purged"]);
}

#[test]
fn the_rollback_is_one_sentence_and_its_questions_follow() {
    let case = node("02-json");
    for (log, sentence) in
        [("02-json", "after a compaction"), ("10-onebucket", "in a term without a vote")]
    {
        let plan = case.says(&format!("migrate {log} --dry-run"), 0, &[sentence, "--redb-key"]);
        assert_eq!(plan.matches("explain questions").count(), 1, "{plan}");
        case.run(0, &format!("raftlog migrate {log} --in-place"));
        let wanted = [sentence, "--redb-layout", "raftlog explain rollback"];
        case.says(&format!("inspect {log} -v"), 0, &wanted);
    }
}

#[test]
fn a_shared_file_is_refused_with_what_each_command_does_to_its_data() {
    let case = node("05-openraft-sm");
    let wanted =
        ["d/node.redb also has", "(kv and sm_meta)", "to keep the other tables", "accept the loss"];
    let refusal = case.says("migrate d --in-place", 12, &wanted);
    case.run(0, raftlog_commands(&refusal)[0]);
    assert!(case.path("d/state.redb").is_file());
}

#[test]
fn a_restore_that_loses_nothing_says_so() {
    let case = node("02-json");
    case.run(0, "raftlog backup d b.tar");
    case.says("verify b.tar", 0, &["backup of all files in d", "no snapshot or state machine"]);
    case.says("restore b.tar d --in-place", 0, &["d already has the files of the backup"]);
    case.run(0, "raftlog migrate d --in-place");
    case.says("restore b.tar d --in-place", 0, &["loses no entry and no vote"]);
}

#[test]
fn a_restore_still_warns_if_the_node_has_lost_writes_before() {
    let case = node("02-json");
    case.run(0, "raftlog backup d b.tar; cp started-empty.redb d/raft.redb");
    case.says("restore b.tar d --in-place --allow-loss", 0, &[ASKS_ABOUT_VOTERS]);
    case.run(0, "raftlog migrate d --in-place");
    case.says("restore b.tar d --in-place", 0, &[ASKS_ABOUT_VOTERS]);
}

#[test]
fn flags_that_do_not_exist_lead_to_those_that_do() {
    let case = converted();
    case.says("inspect d --segments", 2, &["--records"]);
    case.says("inspect d --records", 0, &[]);
    for flags in ["--threshold 100 --interval 50", "--flush-policy batch --threshold 100"] {
        case.says(&format!("simulate {flags}"), 2, &["--flush batch:100,50"]);
    }
    let misspelt = case.says("migrate d --to rdb --in-place", 2, &["redb"]);
    assert!(raftlog_commands(&misspelt).iter().all(|command| command.ends_with("--help")));
    let guess = "migrate --source 02-json --dest new --segment-size 1MB";
    case.says(guess, 2, &["size of segments", "migrate SRC DST"]);
}
