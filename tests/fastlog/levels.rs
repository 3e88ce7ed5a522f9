//! The level at which a log runs if the application sets none, after each command that copies the log.

use raftlog::fastlog::{FastLog, Options};
use raftlog::model::{Durability, LogIndex};

use crate::support::case::Case;

/// Starts the log at `level`, and returns the level at which it has run.
fn start(case: &Case, log: &str, level: Option<Durability>) -> Durability {
    let log = FastLog::on_disk(case.path(log), &Options { level, ..Options::default() }).unwrap();
    assert_eq!(log.last_index(log.groups()[0].1), Some(LogIndex(45)));
    let level = log.settings().level;
    log.close().unwrap();
    level
}

#[test]
fn a_log_that_release_0_9_ran_at_level_minus_1_opens_at_level_1() {
    let case = Case::at("released/level-0.9.0");
    for log in ["born/raft.redb.fastlog", "converted/raft.redb.fastlog"] {
        assert_eq!(case.json(&format!("inspect {log}"))["result"]["durability"], -1);
        assert_eq!(start(&case, log, None), Durability::High);
    }
}

#[test]
fn copies_keep_the_level_of_a_conversion_and_not_that_of_the_last_start() {
    for (flag, default) in [("", Durability::High), ("--durability 0", Durability::Mid)] {
        let case = Case::at("released/level-0.9.0");
        case.out(&format!("migrate converted/raft.redb.fastlog log --to fastlog {flag}"));
        assert_eq!(start(&case, "log", None), default);
        start(&case, "log", Some(Durability::Low));

        let report = case.json("migrate log migrated --to fastlog");
        assert_eq!(report["result"]["durability"], default.as_i8());
        case.run(0, "raftlog backup log log.tar --alone; raftlog restore log.tar restored");
        for copy in ["migrated", "restored", "log"] {
            assert_eq!(start(&case, copy, None), default, "{copy}");
        }
    }
}

#[test]
fn a_conversion_in_place_records_the_level_that_the_last_start_has_used() {
    let case = Case::at("released/level-0.9.0");
    for (flag, level) in [("-1", Durability::Low), ("1", Durability::High)] {
        case.out(&format!("migrate born --to fastlog --durability {flag} --in-place"));
        assert_eq!(start(&case, "born/raft.redb.fastlog", None), level);
    }
}
