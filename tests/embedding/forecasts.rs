//! A dry run and the line `rollback` foretell what the real command does.

use raftlog::fastlog::format::GroupNo;
use raftlog::fastlog::{AppliedAndSynced, Batch, FastLog, Options};
use raftlog::model::{
    Candidate, Entry, GroupId, HardState, LogId, LogIndex, StableValue, Term, Vote,
};

use crate::support::case::Case;
use crate::support::redb_builder::{Rows, TextRows, write_redb};

const ROLLBACK: &str = "migrate n --to redb --in-place";
const LAST: u64 = 80;

const LAYOUT: &str = r#"version = 1
[log]
table = "logs"
key = "{index}"
index = "u64le"
term = "u64le, u64le"
[file]
format = 3
types."logs" = "u64 -> &[u8]"
types."conf" = "&str -> &[u8]"
no_commit = true
[[record]]
table = "conf"
key = "hard_state"
current_term = "u64le"
vote = "u64le, option u64le"
[[record]]
table = "conf"
key = "boots"
"#;

const PURGE_MARK: &str = r#"[[record]]
table = "conf"
key = "last_purged"
purged = "u64le"
purged_term = "u64le, u64le"
"#;

fn row(index: u64, term: u64) -> Vec<u8> {
    bincode::serialize(&(index, term, "command")).unwrap()
}

fn with_redb(rows: Rows, records: TextRows) -> Case {
    let case = Case::empty();
    std::fs::create_dir(case.path("n")).unwrap();
    write_redb(&case.path("n/raft.redb"), &[("logs", rows)], &[("conf", records)]);
    case
}

/// A converted node that has counted so many `boots`.
fn converted(layout: &str, boots: u64) -> Case {
    let rows = Vec::from_iter((1..=LAST).map(|index| (index, row(index, 3))));
    let vote = bincode::serialize(&(3_u64, Some(1_u64))).unwrap();
    let case = with_redb(rows, vec![("hard_state", vote), ("boots", boots.to_le_bytes().to_vec())]);
    std::fs::write(case.path("layout"), layout).unwrap();
    case.raftlog(0, "migrate n --to fastlog --in-place --redb-layout layout");
    case
}

fn with_purge_mark() -> String {
    format!("{LAYOUT}{PURGE_MARK}")
}

/// A port of raft-boltdb, with its three keys and these further `records`.
fn port_of_boltdb(mut records: TextRows) -> Case {
    #[derive(serde::Serialize)]
    #[serde(rename_all = "PascalCase")]
    struct Log {
        index: u64,
        term: u64,
        r#type: u8,
        data: &'static str,
    }
    let encode = |index| {
        let log = Log { index, term: 3, r#type: 0, data: "command" };
        (index, rmp_serde::to_vec_named(&log).unwrap())
    };
    let term = 3_u64.to_be_bytes().to_vec();
    records.push(("CurrentTerm", term.clone()));
    records.push(("LastVoteTerm", term));
    records.push(("LastVoteCand", b"node1".to_vec()));
    with_redb(Vec::from_iter((1..=LAST).map(encode)), records)
}

/// Starts the application, and writes one batch.
fn run(case: &Case, layout: Option<&str>, write: impl FnOnce(&mut Batch, GroupNo)) {
    let new = case.path("n/raft.redb.fastlog");
    let old = case.path("n/raft.redb");
    let (log, group) = FastLog::on_disk_replacing(new, old, layout, &Options::default()).unwrap();
    let mut batch = Batch::new();
    write(&mut batch, group);
    log.write(batch).unwrap();
    log.close().unwrap();
}

fn vote(batch: &mut Batch, group: GroupNo, candidate: Candidate) {
    let term = Some(Term(4));
    let vote = Some(Vote { term, candidate: Some(candidate) });
    batch.hard_state(group, &HardState { term, vote, commit: None }).unwrap();
}

fn append(batch: &mut Batch, group: GroupNo) {
    let entry = |index| Entry::command(LogIndex(index), Term(3), &row(index, 3));
    batch.append(group, &Vec::from_iter((LAST + 1..=LAST + 10).map(entry))).unwrap();
}

fn compact(batch: &mut Batch, group: GroupNo, index: u64) {
    let index = LogIndex(index);
    batch.compact(group, LogId { index, term: Term(3) }, AppliedAndSynced::through(index));
}

fn route(case: &Case) -> String {
    let report = case.json("inspect n");
    report["result"]["rollback"]["route"].as_str().unwrap_or("none").to_owned()
}

/// Runs `command` as a dry run, which must change nothing, and then really.
#[track_caller]
fn assert_foretold(case: &Case, code: i32, command: &str) {
    case.run(0, "rm -rf before; cp -a n before");
    case.raftlog(code, &format!("{command} --dry-run"));
    case.run(0, "diff -r before n");
    case.raftlog(code, command);
}

#[test]
fn an_emptied_log_without_a_purge_mark_needs_only_the_consent_to_lose_the_marker() {
    let case = converted(LAYOUT, 7000);
    run(&case, None, |batch, group| compact(batch, group, LAST));
    assert_foretold(&case, 12, ROLLBACK);
    assert_foretold(&case, 0, &format!("{ROLLBACK} --allow-loss snapshot-marker"));
    assert_eq!(case.report(0, "inspect n")["source"]["format"], "redb");
}

#[test]
fn a_dry_run_has_the_exit_code_of_the_check_after_the_change() {
    let case = Case::beside("dkron-damage");
    let command = "migrate n --to boltdb --in-place";
    case.run(0, "cp -r peers-old-form n");
    assert_foretold(&case, 1, command);
    case.run(0, "rm -r n; cp -r peers-old-form n; rm n/raft/peers.json");
    assert_foretold(&case, 0, command);
    assert_foretold(&case, 0, "compact n --in-place");
}

#[test]
fn a_counter_that_the_application_has_written_on_fastlog_is_no_leftover() {
    let case = converted(&with_purge_mark(), 7000);
    run(&case, None, |batch, group| {
        append(batch, group);
        // Its first byte is 74, a recent index at the conversion.
        let boots = StableValue::bytes(&6986_u64.to_le_bytes()[..]);
        batch.set_stable(group, b"conf/boots", &boots).unwrap();
    });
    assert_eq!(route(&case), "migrate");
    assert_foretold(&case, 0, ROLLBACK);
}

/// A converted node whose record `boots` had the `old` value in redb, and has the `new` one now.
fn after_rewrite(old: &[u8], new: &[u8]) -> Case {
    let rows = Vec::from_iter((1..=LAST).map(|index| (index, row(index, 3))));
    let vote = bincode::serialize(&(3_u64, Some(1_u64))).unwrap();
    let case = with_redb(rows, vec![("hard_state", vote), ("boots", old.to_vec())]);
    std::fs::write(case.path("layout"), with_purge_mark()).unwrap();
    case.raftlog(0, "migrate n --to fastlog --in-place --redb-layout layout");
    run(&case, None, |batch, group| {
        append(batch, group);
        batch.set_stable(group, b"conf/boots", &StableValue::bytes(new)).unwrap();
    });
    case
}

#[test]
fn a_rewritten_record_that_carries_the_old_last_index_stops_the_rollback() {
    let json = [1, 2].map(|boots| format!(r#"{{"count":{boots},"upto":{LAST}}}"#).into_bytes());
    let varints = [1, 2].map(|boots| vec![boots, u8::try_from(LAST).unwrap()]);
    for [old, new] in [json, varints] {
        after_rewrite(&old, &new).says(ROLLBACK, 12, &["conf/boots"]);
    }
}

#[test]
fn a_counter_may_reach_or_leave_the_old_last_index() {
    for (old, new) in [(7_u64, LAST), (LAST, LAST + 1), (LAST, LAST + 256)] {
        after_rewrite(&old.to_le_bytes(), &new.to_le_bytes()).raftlog(0, ROLLBACK);
    }
}

#[test]
fn an_unchanged_record_with_the_old_last_index_stops_the_rollback() {
    let case = converted(&with_purge_mark(), LAST);
    run(&case, None, append);
    assert_eq!(route(&case), "migrate-with-layout");
    case.says(ROLLBACK, 12, &["conf/boots"]);
    assert_foretold(&case, 0, &format!("{ROLLBACK} --redb-key other=conf/boots"));
}

#[test]
fn the_line_rollback_judges_the_layout_that_the_application_has_supplied() {
    let right = with_purge_mark();
    let without_vote = right.replace("vote = \"u64le, option u64le\"\n", "");
    for supplied in [&right, "raft.layout", LAYOUT, &without_vote] {
        let case = converted(&right, 7000);
        run(&case, Some(supplied), append);
        let is_right = supplied == right;
        assert_eq!(route(&case) == "migrate", is_right, "{supplied}");
        run(&case, Some(supplied), |batch, group| {
            vote(batch, group, Candidate::Id(2));
            compact(batch, group, 50);
        });
        assert_foretold(&case, if is_right { 0 } else { 12 }, ROLLBACK);
        if !is_right {
            case.raftlog(0, &format!("{ROLLBACK} --redb-layout layout"));
        }
    }
}

#[test]
fn no_rollback_is_promised_for_a_group_that_was_created_on_fastlog() {
    let case = converted(&with_purge_mark(), 7000);
    assert_eq!(route(&case), "migrate");
    let log = FastLog::on_disk(case.path("n/raft.redb.fastlog"), &Options::default()).unwrap();
    let group = log.create_group(&GroupId::named("new")).unwrap();
    let mut batch = Batch::new();
    vote(&mut batch, group, Candidate::Id(2));
    log.write(batch).unwrap();
    log.close().unwrap();
    assert_eq!(route(&case), "migrate-with-layout");
    assert_foretold(&case, 12, ROLLBACK);
}

#[test]
fn the_forecast_covers_a_record_that_only_a_later_group_has() {
    for (boots, expected) in [(7000, "migrate"), (LAST, "migrate-with-layout")] {
        let case = Case::empty();
        let rows = Vec::from_iter((1..=LAST).map(|index| (index, row(index, 3))));
        let vote = ("hard_state", bincode::serialize(&(3_u64, Some(1_u64))).unwrap());
        let second = vec![vote.clone(), ("boots", boots.to_le_bytes().to_vec())];
        write_redb(
            &case.path("raft.redb"),
            &[("logs_1", rows.clone()), ("logs_2", rows)],
            &[("conf_1", vec![vote]), ("conf_2", second)],
        );
        let layout = with_purge_mark().replace("\"logs\"", "\"logs_{group}\"");
        std::fs::write(case.path("layout"), layout.replace("\"conf\"", "\"conf_{group}\""))
            .unwrap();
        let done = case.report(0, "migrate raft.redb n --to fastlog --redb-layout layout");
        assert_eq!(done["result"]["rollback"]["route"], expected, "{done:#}");
        assert_eq!(route(&case), expected);
    }
}

#[test]
fn a_port_of_raft_boltdb_is_rolled_back_as_its_plan_says() {
    let own_mark = vec![("floor", 0_u64.to_be_bytes().to_vec())];
    for (records, expected) in [(Vec::new(), "migrate"), (own_mark, "migrate-with-layout")] {
        let case = port_of_boltdb(records);
        let done = case.report(0, "migrate n --to fastlog --in-place");
        assert_eq!(done["result"]["rollback"]["route"], expected);
        run(&case, None, |batch, group| {
            append(batch, group);
            vote(batch, group, Candidate::Bytes(b"node2".to_vec().into()));
            compact(batch, group, 50);
        });
        assert_eq!(route(&case), expected);
        if expected == "migrate" {
            assert_foretold(&case, 0, ROLLBACK);
        } else {
            assert_foretold(&case, 12, ROLLBACK);
            let answers = "--redb-key other=floor --redb-key purged=none";
            assert_foretold(&case, 0, &format!("{ROLLBACK} {answers}"));
        }
        case.says("inspect n --state", 0, &["node2"]);
    }
}

const REWIND: &str = "rewind n --skip 16 --in-place --allow-loss entries";

/// The Nomad server `n` after `preparation`. Its entry 16 causes a warning.
fn nomad_after(preparation: &str) -> Case {
    let case = Case::of("nomad-entry-panics");
    case.run(0, &format!("mv nomad n && {preparation}"));
    case
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_dry_run_of_a_rewind_has_the_exit_code_of_the_gate() {
    let shared_disk = "mkdir disk && mv n/server/raft disk && ln -s ../../disk/raft n/server/raft \
        && echo other > disk/raft/other.txt";
    for (preparation, code) in [("true", 0), ("touch n/server/raft.partial", 3), (shared_disk, 12)]
    {
        assert_foretold(&nomad_after(preparation), code, REWIND);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_dry_run_of_a_repair_has_the_exit_code_of_the_gate() {
    for (preparation, code) in
        [("true", 3), ("echo x > n/server/raft/peers.json", 1), ("echo x > n/server/node-id", 12)]
    {
        let case = nomad_after(preparation);
        for magic_of_meta_page in [16, 4096 + 16] {
            case.zero("n/server/raft/raft.db", magic_of_meta_page, 2);
        }
        assert_foretold(&case, code, "repair n --in-place --allow-loss entries,vote");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_dry_run_says_if_it_has_checked_only_the_plan() {
    const ONLY_PLAN: &str = "only the plan";
    let case = nomad_after("true");
    for command in [REWIND, "compact n --in-place", "migrate n --to raft-wal --in-place"] {
        let output = case.attempt(&format!("raftlog {command} --dry-run"));
        let printed = String::from_utf8(output.stdout).unwrap();
        assert!(printed.contains("to change") && !printed.contains(ONLY_PLAN), "{printed}");
    }
    case.run(0, "truncate -s 70M n/server/raft/raft.db");
    case.says(&format!("{REWIND} --dry-run"), 0, &[ONLY_PLAN]);
}

#[test]
fn a_conversion_names_the_placeholder_and_the_build_to_start() {
    let case = Case::beside("unused-logs");
    case.run(0, "mv 02-json n");
    let plan = case.json("migrate n --in-place --dry-run");
    assert!(plan["next"][0]["command"].as_str().unwrap().contains("migrate n"), "{plan}");
    assert!(plan["next"][1]["say"].as_str().unwrap().starts_with("start the FastLog"), "{plan}");
    case.says("migrate n --in-place --dry-run", 0, &["raft.redb will be a placeholder"]);

    let wanted = ["raft.redb is now a placeholder", "must stay", "corrupted"];
    let printed = case.says("migrate n --in-place", 0, &wanted);
    assert!(!printed.contains("empty log"), "{printed}");
    case.run(0, "cp -a n bare && rm bare/raft.redb");
    case.says("verify bare", 0, &["the placeholder is missing"]);
    case.says(ROLLBACK, 0, &["start the redb build of your application, not the FastLog build"]);
}

#[test]
fn the_loss_of_a_marker_is_no_consent_to_lose_entries_of_the_whole_node() {
    use raftlog::migrate::{GroupPlan, Loss, LossName, Plan};

    let empty_group = GroupPlan {
        group: GroupId::Unnamed,
        first_index: None,
        last_index: None,
        entries: 0,
        payload_bytes: 0,
        state_keys: 1,
    };
    let marker =
        Loss { name: LossName::SnapshotMarker, count: 1, accepted: true, meaning: String::new() };
    let plan = Plan {
        from: "fastlog".to_owned(),
        to: "redb".to_owned(),
        target: "raft.redb".to_owned(),
        groups: vec![empty_group],
        losses: vec![marker],
        accepted: Vec::new(),
        notes: Vec::new(),
        space_needed_bytes: 0,
        space_free_bytes: None,
        is_unconfirmed: false,
    };
    assert!(!plan.losses_of_node().entries);
}
