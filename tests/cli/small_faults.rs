//! Messages that misled a new user with a home-made redb log.

use std::fs;

use crate::support::case::Case;
use crate::support::raftlog_commands;

fn logs() -> Case {
    Case::at("embedding/ten-logs")
}

#[test]
fn a_dump_of_chosen_entries_names_the_flag_for_their_payloads() {
    logs().says("dump 02-json --index 12", 0, &["--payload readable"]);
}

#[test]
fn a_target_that_begins_like_a_format_gets_a_corrected_command() {
    let case = logs();
    let printed = case.says("migrate --from 02-json --to fast2", 2, &[]);
    case.run(0, raftlog_commands(&printed)[0]);
    assert!(case.path("fast2").is_dir());

    let printed = case.says("migrate fast2 --to redb-2", 2, &[]);
    assert!(raftlog_commands(&printed).iter().all(|command| !command.contains("--to fastlog")));
}

#[test]
fn a_missing_archive_is_reported_before_a_target_that_is_not_empty() {
    let printed = logs().says("restore missing.tar.gz 02-json", 12, &[]);
    assert!(printed.starts_with("error: missing.tar.gz: no such file"), "{printed}");
    assert!(raftlog_commands(&printed).is_empty(), "{printed}");
}

#[test]
fn the_steps_for_a_missing_state_machine_leave_out_the_start_after_the_conversion() {
    let case = logs();
    let converted =
        case.json("migrate 05-openraft-sm --in-place --other-tables-to 05-openraft-sm/state.redb");
    let start = &converted["next"][0]["say"];
    assert!(start.is_string(), "{converted}");
    case.remove("05-openraft-sm/state.redb");
    let report = case.report(3, "verify 05-openraft-sm");
    let first = report["findings"][0]["next"][0]["say"].as_str().unwrap();
    assert!(first.contains("copy of this store back"), "{report}");
    let steps = report["next"].as_array().unwrap();
    assert!(steps.iter().all(|step| step["say"] != *start), "{report}");
}

#[test]
fn a_simulation_says_that_its_rate_is_assumed() {
    let printed = logs().says("simulate 02-json --durability 0 --strategy disk-first", 0, &[]);
    assert!(printed.contains("assumed") && printed.contains("--rate"), "{printed}");
}

#[test]
fn a_wrapped_value_of_a_backup_continues_under_the_value() {
    let case = logs();
    if !case.attempt("command -v script").status.success() {
        return skipped_tests::skip("`script` is needed for a terminal");
    }
    let backup = "stty cols 80; COLUMNS=80 raftlog backup 02-json b.tar --color never";
    let shown = case.run(0, &format!("SHELL=sh script -qec '{backup}' /dev/null"));
    let lines = Vec::from_iter(shown.lines().skip_while(|line| !line.contains("scope")));
    let continued_at = lines[1].find(|letter| letter != ' ');
    assert_eq!(continued_at, lines[0].find("all files"), "{shown}");
}

#[test]
fn each_flag_that_a_refused_rollback_offers_is_accepted() {
    let case = Case::at("embedding/awkward-rollbacks");
    let flags = ["--redb-key no-vote=null", "--redb-key no-vote=0"];
    case.says("rollback unvoted", 12, &flags);
    for flag in flags {
        case.run(0, &format!("rm -rf copy; cp -r unvoted copy; raftlog rollback copy {flag}"));
    }
}

#[test]
fn the_keys_of_the_log_are_not_listed_among_the_rows_that_would_be_lost() {
    let case = Case::empty();
    let database = redb::Database::create(case.path("raft.redb")).unwrap();
    let writing = database.begin_write().unwrap();
    let mut entries = writing.open_table(redb::TableDefinition::<u64, &str>::new("ops")).unwrap();
    entries.insert(1, r#"{"term":2,"op":"put"}"#).unwrap();
    let mut settings =
        writing.open_table(redb::TableDefinition::<&str, &str>::new("settings")).unwrap();
    settings.insert("epoch", "2").unwrap();
    settings.insert("owner", "ann").unwrap();
    drop((entries, settings));
    writing.commit().unwrap();
    drop(database);
    let layout = r#"
        version = 1
        log = { table = "ops", key = "{index}", term = "json term" }
        record = [{ table = "settings", key = "epoch", current_term = "decimal" }]
    "#;
    fs::write(case.path("raft.layout"), layout).unwrap();
    let command = "migrate raft.redb new --to fastlog --redb-layout raft.layout";
    case.says(command, 12, &["settings (1 row)"]);
}
