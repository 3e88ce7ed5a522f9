//! A trial never becomes a node's log by accident, and never changes the node of which it is a copy.

use raftlog::fastlog::{Batch, Error, FastLog, Options, Refusal};
use raftlog::model::{Entry, LogIndex, Term};
use raftlog_openraft::{Json, LogStore};

use crate::embedding::{Types, block_on};
use crate::support::case::Case;
use crate::support::etcd::contents;
use crate::support::redb_builder::{openraft_json, openraft_vote, write_own_raft, write_redb};
use crate::support::{names_in, raftlog_commands};

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/packaging/scripts");
const ELSEWHERE: &str = "migrate data/raft.redb ssd/log --to fastlog";

fn node() -> Case {
    let case = Case::empty();
    write_own_raft(&case.path("data/raft.redb"), 6..=20, &[]);
    case.run(0, "mkdir ssd backups");
    case
}

fn open(case: &Case, log: &str, options: &Options) -> Result<(), Error> {
    FastLog::on_disk(case.path(log), options)?.close()
}

/// The step that a refused start names.
fn step_in(error: &str) -> &str {
    error.split('`').find(|part| part.starts_with("raftlog migrate")).unwrap()
}

#[test]
fn a_conversion_in_another_directory_opens_only_as_a_trial_or_after_its_step() {
    let case = node();
    case.says(ELSEWHERE, 0, &["--in-place"]);
    let usual = Options::default();
    for options in [usual.clone(), usual.beside_other_logs(), usual.beside(case.path("other"))] {
        let opened = open(&case, "ssd/log", &options);
        assert!(matches!(opened, Err(Error::Refused(Refusal::BesideSource { .. }))), "{opened:?}");
    }
    case.run(0, "raftlog verify ssd/log; raftlog diff data ssd/log; cp -r ssd/log moved");
    assert!(open(&case, "moved", &usual).is_err());
    open(&case, "moved", &usual.trial()).unwrap();
    open(&case, "moved", &usual.beside(case.path("data/raft.redb"))).unwrap();

    let error = open(&case, "ssd/log", &usual).unwrap_err().to_string();
    case.run(0, &format!("cd /; {}", step_in(&error)));
    open(&case, "ssd/log", &usual).unwrap();
}

#[test]
fn a_source_on_which_no_old_build_can_start_is_no_obstacle() {
    let with_state: fn(&Case) = |case| {
        case.remove("data/raft.redb");
        write_redb(&case.path("data/raft.redb"), &[], &[("conf", vec![("applied", vec![1])])]);
    };
    let changes: [fn(&Case); 4] = [
        |case| case.remove("data"),
        |case| drop(case.run(0, "mv data/raft.redb data/raft.redb.bak")),
        |case| drop(case.run(0, "echo text > data/raft.redb")),
        with_state,
    ];
    for change in changes {
        let case = node();
        case.out(ELSEWHERE);
        change(&case);
        open(&case, "ssd/log", &Options::default()).unwrap();
    }

    let case = node();
    case.run(0, "raftlog backup data b.tar --alone; raftlog migrate b.tar ssd/log --to fastlog");
    open(&case, "ssd/log", &Options::default()).unwrap();
}

#[test]
fn the_copy_of_a_node_is_judged_by_its_own_redb_file() {
    let case = node();
    case.run(0, "cp -a data copy; raftlog migrate copy --in-place; cp -a copy third");
    for log in ["copy/raft.redb.fastlog", "third/raft.redb.fastlog"] {
        open(&case, log, &Options::default()).unwrap();
    }
}

#[test]
fn an_adapter_has_the_same_rule() {
    let case = node();
    case.remove("data/raft.redb");
    let records = vec![("vote", openraft_vote(3, 1))];
    write_redb(&case.path("data/raft.redb"), &[("logs", openraft_json(1))], &[("meta", records)]);
    case.out(ELSEWHERE);
    let builder = || LogStore::<Types, Json>::builder(case.path("ssd/log"));
    let error = block_on(builder().beside_other_logs().open()).unwrap_err().to_string();
    drop(block_on(builder().trial().open()).unwrap());
    drop(block_on(builder().beside(case.path("data/raft.redb")).open()).unwrap());
    case.run(0, step_in(&error));
    drop(block_on(builder().open()).unwrap());
}

#[test]
fn an_unused_trial_is_not_adopted() {
    for trial in ["data/trial", "data/raft.redb.fastlog"] {
        let case = node();
        case.out(&format!("migrate data/raft.redb {trial} --to fastlog --durability -1"));
        let result = &case.report(0, "migrate data/raft.redb --in-place")["result"];
        assert_eq!(
            (&result["durability"], &result["keeps_existing_log"]),
            (&1.into(), &false.into())
        );
        assert!(names_in(&case.path("data")).contains(&"raft.redb.fastlog".to_owned()));
        let again = case.report(0, "migrate data/raft.redb --in-place");
        assert_eq!(again["result"]["keeps_existing_log"], true, "{again}");
    }
}

#[test]
fn the_fastlog_from_which_a_redb_file_was_made_is_not_adopted() {
    let case = node();
    case.run(
        0,
        "raftlog migrate data/raft.redb a.fl --to fastlog; raftlog migrate a.fl a.redb --to redb",
    );
    case.run(0, "raftlog migrate a.redb --in-place; test -d a.redb.fastlog");
}

#[test]
fn a_fastlog_is_kept_if_it_is_named_or_has_run() {
    for has_run in [false, true] {
        let case = node();
        case.out("migrate data/raft.redb data/trial --to fastlog --durability 0");
        let mut step = "migrate data/raft.redb data/trial --in-place";
        if has_run {
            let log =
                FastLog::on_disk(case.path("data/trial"), &Options::default().trial()).unwrap();
            let row = [21_u64, 3, 0].map(u64::to_le_bytes).concat();
            let mut batch = Batch::new();
            batch
                .append(log.groups()[0].1, &[Entry::command(LogIndex(21), Term(3), &row)])
                .unwrap();
            log.write(batch).unwrap();
            log.close().unwrap();
            step = "migrate data --in-place";
        }
        let result = &case.report(0, step)["result"];
        assert_eq!(
            (&result["durability"], &result["keeps_existing_log"]),
            (&0.into(), &true.into())
        );
        assert!(!case.path("data/raft.redb.fastlog").exists());
    }
}

/// `live` has its log on another disk, and `trial` is a copy of `live`.
fn with_link() -> Case {
    let case = node();
    case.run(0, "mkdir live; ln -s $PWD/data/raft.redb live/raft.redb; cp -a live trial");
    case
}

#[test]
fn a_file_outside_the_directory_is_converted_only_with_consent() {
    let case = with_link();
    let before = contents(&case.path("data"));
    case.says("migrate trial --in-place --dry-run", 12, &["cp -aL"]);
    case.raftlog(12, "migrate trial --in-place --allow-loss");
    case.run(0, "cp -aL live real-copy; raftlog migrate real-copy --in-place");
    let refusal = case.says("migrate live --in-place", 12, &["data/raft.redb"]);
    assert!(contents(&case.path("data")) == before);
    case.run(0, raftlog_commands(&refusal).last().unwrap());
    case.out("verify live");
}

#[test]
fn a_fastlog_that_the_node_records_and_a_named_path_need_no_consent() {
    let case = node();
    case.out(&format!("{ELSEWHERE} --in-place"));
    case.out("rollback data");
    with_link().out("migrate live/raft.redb --in-place");
}

#[test]
fn the_scripts_refuse_such_a_file_before_they_stop_the_node() {
    let case = with_link();
    let script = |before: &str, name: &str| {
        format!(
            "DATA=live LOG=live/raft.redb BACKUPS=backups STOP='touch stopped' KEYS=no-vote=0 {before} sh {SCRIPTS}/{name}"
        )
    };
    for name in ["to-fastlog.sh", "to-redb.sh"] {
        case.run(0, "rm -f stopped");
        case.prints(12, &script("", name), "ALLOW_OUTSIDE");
        assert!(!case.path("stopped").exists());
        case.run(0, &script("ALLOW_OUTSIDE=yes", name));
    }
    case.run(0, "test -L live/raft.redb; raftlog verify live");
}

#[test]
fn the_trial_of_an_earlier_cluster_does_not_take_the_place_of_a_shorter_log() {
    let case = node();
    let write = |last: u64, term: u64| {
        let in_term = |(index, row): (u64, Vec<u8>)| {
            let row = String::from_utf8(row).unwrap();
            (index, row.replace("\"term\":3", &format!("\"term\":{term}")).into_bytes())
        };
        let rows = openraft_json(last).into_iter().map(in_term).collect();
        let records = vec![("vote", openraft_vote(term, 1))];
        case.remove("data/raft.redb");
        write_redb(&case.path("data/raft.redb"), &[("logs", rows)], &[("meta", records)]);
    };
    write(40, 7);
    case.out("migrate data/raft.redb data/raft.redb.fastlog --to fastlog");
    write(10, 1);
    let before = contents(&case.path("data"));
    case.raftlog(12, "migrate data --in-place");
    assert!(contents(&case.path("data")) == before);
    case.run(0, "mv data/raft.redb.fastlog trial; raftlog migrate data --in-place");
}
