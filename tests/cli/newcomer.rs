//! The first commands of a user whose application keeps its log in redb.

use std::fs;

use raftlog::fastlog::{AppliedAndSynced, Batch, FastLog, Options};
use raftlog::model::{LogId, LogIndex, Term};
use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::redb_builder::{Rows, write_redb};
use crate::support::{archives, fixtures, raftlog_commands};

/// A directory with the logs of three applications, and Dkron's entries in `data/raft.redb`.
fn with_logs() -> Case {
    let shell = Case::empty().in_bash();
    for name in ["json-bytes.redb", "one-term.redb"] {
        let log = archives::inflated(&fixtures().join(format!("redb/cases/{name}.gz")));
        fs::write(shell.path(name), log).unwrap();
    }
    fs::copy(fixtures().join("openraft/raft.redb"), shell.path("openraft.redb")).unwrap();
    fs::create_dir(shell.path("data")).unwrap();
    fs::copy(fixtures().join("dkron/raft.redb"), shell.path("data/raft.redb")).unwrap();
    shell
}

/// Runs a command that fails with `code`, and then the first command that it prints.
#[track_caller]
fn assert_corrected(shell: &Case, typed: &str, code: i32, meant: &str) {
    let printed = shell.run(code, &format!("raftlog {typed}"));
    let meant = format!("raftlog {meant}");
    assert_eq!(raftlog_commands(&printed).first(), Some(&meant.as_str()), "{typed}: {printed}");
    shell.run(0, &meant);
}

fn report(shell: &Case, arguments: &str) -> Value {
    serde_json::from_str(&shell.run(0, &format!("raftlog {arguments} --json 2>/dev/null"))).unwrap()
}

fn entries(shell: &Case, arguments: &str) -> Vec<Value> {
    let printed = shell.run(0, &format!("raftlog dump {arguments} --json 2>/dev/null"));
    let lines = printed.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.filter(|line| line["type"] == "entry").collect()
}

fn found(shell: &Case, log: &str, text: &str) -> Vec<u64> {
    let matches = entries(shell, &format!("{log} --grep '{text}'"));
    matches.iter().map(|entry| entry["index"].as_u64().unwrap()).collect()
}

/// The headings and rows that `dump` prints in a terminal. `None` if there is no `script`.
fn table_in_terminal(shell: &Case, columns: usize, arguments: &str) -> Option<Vec<String>> {
    if !shell.command("command -v script").output().unwrap().status.success() {
        skipped_tests::skip("`script` is needed for a terminal");
        return None;
    }
    let line = format!("stty cols {columns}; raftlog dump {arguments} --color never 2>/dev/null");
    let shown = shell.run(0, &format!("SHELL=sh script -qec '{line}' /dev/null"));
    let table = shown.lines().skip_while(|line| !line.starts_with("index"));
    Some(table.map(str::to_owned).collect())
}

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_applications_redb_log_is_converted_without_a_format() {
    let shell = with_logs();
    shell.run(0, "raftlog backup data data.tar");
    for source in ["data/raft.redb", "data", "data.tar", "json-bytes.redb", "openraft.redb"] {
        let done = report(&shell, &format!("migrate {source} new"));
        assert_eq!(done["result"]["plan"]["to"], "fastlog", "{source}");
        shell.run(0, &format!("raftlog diff {source} new && rm -r new"));
    }
    shell.run(0, "raftlog migrate data --out new.fastlog");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn any_other_conversion_needs_a_format() {
    let shell = with_logs();
    archives::unpack("dkron-single", &shell.dir);
    shell.run(0, "raftlog backup dkron-single dkron.tar && raftlog migrate data log");
    let lock = fs::File::open(shell.path("dkron-single/raft/raft.db")).unwrap();
    lock.lock().unwrap();
    for typed in ["dkron-single new", "dkron.tar new", "dkron-single new --in-place"] {
        shell.prints(2, &format!("raftlog migrate {typed}"), "--to");
        assert!(!shell.path("new").exists(), "{typed}");
    }
    assert_corrected(&shell, "migrate log back", 2, "migrate log back --to redb");
    assert_corrected(&shell, "migrate data new.redb", 2, "migrate data new.redb --to redb");
    assert_corrected(&shell, "migrate data boltdb", 2, "migrate data data.boltdb --to boltdb");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_conversion_says_which_flag_answers_its_question() {
    let shell = with_logs();
    for (log, flag) in [("json-bytes", "--redb-key purged=none"), ("openraft", "--redb-key")] {
        let convert = format!("migrate {log}.redb {log}");
        let planned = report(&shell, &format!("{convert} --dry-run"));
        assert!(planned["result"]["plan"]["notes"].to_string().contains(flag), "{planned}");
        shell.prints(0, &format!("raftlog {convert} --dry-run -v"), flag);
        let printed = shell.run(0, &format!("raftlog {convert}"));
        let notes = Vec::from_iter(printed.lines().filter(|line| line.starts_with("  note ")));
        let [summary, question, ..] = notes[..] else { panic!("{printed}") };
        assert!(summary.contains("needs 1 answer") && question.contains(flag), "{printed}");
        shell.run(0, &format!("raftlog migrate {log} {log}-back.redb --to redb"));
    }
}

#[test]
fn a_rollback_after_a_purge_says_what_it_needs() {
    let shell = with_logs();
    shell.run(0, "raftlog migrate json-bytes.redb log");
    let log = FastLog::on_disk(shell.path("log"), &Options::default().trial()).unwrap();
    let purged = LogId { index: LogIndex(12), term: Term(2) };
    let mut batch = Batch::new();
    batch.compact(log.groups()[0].1, purged, AppliedAndSynced::through(purged.index));
    log.write(batch).unwrap();
    log.close().unwrap();
    let printed = shell.run(12, "raftlog migrate log back.redb --to redb");
    let commands = raftlog_commands(&printed);
    let [print_layout, _with_layout] = commands[..] else { panic!("{printed}") };
    shell.run(0, print_layout);
    assert!(printed.contains("--redb-key purged=none"), "{printed}");
    shell.run(0, "raftlog migrate log back.redb --to redb --redb-key purged=none");
}

#[test]
fn a_doubt_about_term_and_vote_names_both_orders() {
    let printed = with_logs().run(12, "raftlog migrate one-term.redb new");
    assert!(printed.contains("term then vote, or vote then term"), "{printed}");
}

#[test]
fn entries_in_an_applications_encoding_lead_to_a_format_that_can_hold_them() {
    let shell = with_logs();
    let printed = shell.run(12, "raftlog migrate json-bytes.redb a --to raft-wal");
    assert_eq!(raftlog_commands(&printed), ["raftlog migrate json-bytes.redb a --to fastlog"]);
    let to_fastlog = "migrate json-bytes.redb a --to fastlog";
    assert_corrected(&shell, "migrate json-bytes.redb a --to boltdb", 12, to_fastlog);
    assert_corrected(&shell, "migrate a b --to boltdb", 12, "migrate a b --to redb");
}

#[test]
fn automatic_payloads_get_the_room_of_empty_columns() {
    let shell = with_logs();
    let arguments = "json-bytes.redb --index 12..14 --payload auto";
    for columns in [60, 80] {
        let Some(table) = table_in_terminal(&shell, columns, arguments) else { return };
        assert_eq!(words(&table[0]), ["index", "term", "kind", "size", "data"]);
        let widths = Vec::from_iter(table[1..].iter().map(|row| row.chars().count()));
        assert_eq!(widths, [columns; 3], "{table:#?}");
    }
    // The append times leave no room for the payload in the same line.
    let Some(table) = table_in_terminal(&shell, 60, "data --index 606..607 --payload auto") else {
        return;
    };
    assert_eq!(words(&table[0]), ["index", "term", "kind", "size", "appended", "at", "data"]);
    assert_eq!([&table[2], &table[4]].map(|line| line.chars().count()), [60; 2], "{table:#?}");
}

#[test]
fn a_single_entry_is_shown_completely() {
    let shell = with_logs();
    let whole = r#"{"index":12,"term":2,"data":[115,101,116,32,107,49,50,61,118,49,50]}"#;
    for selection in ["--index 12", "--grep k12", "--index 12.. --limit 1"] {
        let arguments = format!("json-bytes.redb {selection} --payload auto --progress never");
        let Some(table) = table_in_terminal(&shell, 80, &arguments) else { return };
        assert!(table.iter().any(|line| line.ends_with(whole)), "{table:#?}");
    }
}

#[test]
fn a_column_appears_when_a_later_entry_has_a_value_for_it() {
    let shell = with_logs();
    let entry = |index: u64| {
        let extensions = if index == 150 { "note" } else { "" };
        let fields = json!({
            "Data": "a", "Extensions": extensions, "Index": index, "Term": 1, "Type": 0,
        });
        (index, rmp_serde::to_vec(&fields).unwrap())
    };
    let rows: Rows = (1..=160).map(entry).collect();
    let conf = vec![("CurrentTerm", 1u64.to_be_bytes().to_vec())];
    write_redb(&shell.path("late.redb"), &[("logs", rows)], &[("conf", conf)]);
    let printed = shell.run(0, "raftlog inspect late.redb --payload auto 2>/dev/null");
    let headings = printed.lines().filter(|line| line.starts_with("index"));
    assert_eq!(Vec::from_iter(headings.map(|line| words(line)[4])), ["data", "ext"]);
    assert_eq!(printed.lines().count(), 162);
}

#[test]
fn a_json_array_of_bytes_is_searched_and_shown_as_text() {
    let shell = with_logs();
    shell.run(0, "raftlog migrate json-bytes.redb log");
    for log in ["json-bytes.redb", "log"] {
        for text in ["k12", "set k12=v12", "107,49,50,61"] {
            assert_eq!(found(&shell, log, text), [12], "{log}: {text}");
        }
        assert!(found(&shell, log, "get").is_empty());
        let shown = entries(&shell, &format!("{log} --index 12 --payload readable"));
        assert_eq!(shown[0]["data"]["data"], "set k12=v12");
    }
}

#[test]
fn every_json_array_of_bytes_is_searched_but_only_text_is_shown_as_text() {
    let shell = with_logs();
    let inner = json!({ "value": b"nested" }).to_string();
    let payloads = [
        json!(b"all alone").to_string(),
        json!({ "data": b"\x00\x07binary\xff" }).to_string(),
        json!({ "data": inner.as_bytes() }).to_string(),
        serde_json::to_string_pretty(&json!([{ "data": "zw\u{f6}lf\n".as_bytes() }])).unwrap(),
        json!({ "voters": [101, 102, 103], "ids": [9, 10], "sizes": [97, 98, 256], "none": [] })
            .to_string(),
    ];
    shell.write_log(&payloads.each_ref().map(String::as_bytes));
    for (text, index) in
        [("alone", 1), ("binary", 2), (r"y\xff", 2), ("nested", 3), ("zw\u{f6}lf", 4), ("256", 5)]
    {
        assert_eq!(found(&shell, "f.db", text), [index], "{text}");
    }
    assert!(found(&shell, "f.db", "ab").is_empty());
    let shown = entries(&shell, "f.db --payload readable");
    assert_eq!(shown[0]["data"], "all alone");
    assert_eq!(shown[3]["data"][0]["data"], "zw\u{f6}lf\n");
    for unchanged in [1, 4] {
        let stored: Value = serde_json::from_str(&payloads[unchanged]).unwrap();
        assert_eq!(shown[unchanged]["data"], stored);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_first_guess_gets_a_command_that_runs() {
    let shell = with_logs();
    shell.run(0, "mkdir dir && raftlog migrate data log && raftlog backup data a.tar");
    for (typed, meant) in [
        ("migrate --from data/raft.redb --to new", "migrate data/raft.redb new --to fastlog"),
        ("migrate --from data --to b.redb", "migrate data b.redb --to redb"),
        ("migrate data --to c", "migrate data c --to fastlog"),
        ("migrate data to d", "migrate data d --to fastlog"),
        ("inspect entries data", "inspect data --entries"),
        ("inspect hardstate data", "inspect data --state"),
        ("inspect data stats", "inspect data --stats"),
        ("dump entries data", "dump data --entries"),
        ("dump data HardState", "dump data --state"),
        ("dump data --start 5 --end 6", "dump data --index 5..6"),
        ("dump data --start=600", "dump data --index 600.."),
        ("dump data --start 2026-11-21", "dump data --since 2026-11-21"),
        ("backup data --to dir/", "backup data dir/"),
        ("restore --from a.tar --to restored", "restore a.tar restored"),
    ] {
        assert_corrected(&shell, typed, 2, meant);
    }
    assert_corrected(&shell, "inspect log/00000001.seg", 10, "inspect log");
    assert_corrected(&shell, "dump log/00000001.seg --last 2", 10, "dump log --last 2");
}

#[test]
fn a_misspelt_format_or_an_index_is_not_taken_for_a_target() {
    let shell = with_logs();
    for typed in ["migrate data --to fastlgo", "backup data --to redb", "compact data --to 100"] {
        let printed = shell.run(2, &format!("raftlog {typed}"));
        assert!(raftlog_commands(&printed).iter().all(|command| command.ends_with("--help")));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_wrong_flag_of_simulate_leads_to_the_right_one() {
    let shell = with_logs();
    let short = "--points 1 --states 1 --durability 1";
    let typed = format!("simulate --entries 10 {short}");
    assert_corrected(&shell, &typed, 2, &format!("simulate --steps 10 {short}"));
    shell.prints(2, "raftlog simulate --entries 1000", "raftlog simulate --steps 1000\n");
    shell.prints(2, "raftlog simulate --entries 1000000", "--steps");
    for typed in ["--mode mem-first --flush batch", "--policy x"] {
        let printed = shell.run(2, &format!("raftlog simulate {typed}"));
        assert!(printed.contains("--strategy") && printed.contains("--flush"), "{printed}");
    }
}
