//! A sole voter gets a log on which it starts, and a follower with the same damage must rejoin.

use std::path::Path;
use std::sync::Arc;

use raft::eraftpb::{ConfState, Entry, HardState};
use raftlog::model::change::Losses;
use raftlog::model::remedy::Lost;
use raftlog::model::{IndexRange, LogIndex};
use raftlog::repair::{Repaired, Request};
use raftlog::store::servers::Voters;
use raftlog::store::target::Target;
use raftlog::store::{DamagedStore, OpenOptions, unwatched};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};
use raftlog_raft_rs::LogStore;
use serde_json::json;

use crate::support::case::Case;

const NODES: &str = "repair/single-nodes";

/// Repairs `source` into `new` beside it, with the operator's statement.
fn as_sole_voter(source: &Path) -> Repaired {
    let (fs, clock): (Arc<dyn Fs>, _) = (Arc::new(OsFs), OsClock);
    let options = OpenOptions::default();
    let damaged = DamagedStore::open(&fs, &clock, source, &options, &mut unwatched).unwrap();
    let mut request = Request::of(&damaged, &options.redb);
    request.is_sole_voter = true;
    let target = Target::check(Arc::clone(&fs), &source.with_file_name("new"), false).unwrap();
    request.run(&fs, &clock, target, &mut raftlog::event::Unobserved).unwrap()
}

#[test]
fn a_fastlog_ends_before_its_hole() {
    let case = Case::at(NODES);
    case.zero("fastlog/log.fastlog/00000001.seg", 7 * 4096, 4096);
    let report = case.json("repair fastlog --out new");
    assert_eq!(report["remedy"]["name"], "restore-or-continue");
    assert_eq!(report["result"]["holes"], json!([{"first": 51, "last": 130}]));
    case.says("verify new", 0, &[]);
}

#[test]
fn a_redb_log_ends_before_its_hole() {
    let case = Case::at(NODES);
    case.zero("redb/log.redb", 10 * 4096, 4096);
    let report = case.json("repair redb --out new.redb");
    let last = report["result"]["last_index"].as_u64().unwrap();
    assert_eq!(report["remedy"]["name"], "restore-or-continue");
    assert_eq!(report["result"]["holes"], json!([{"first": last + 1, "last": 130}]));
    case.says("verify new.redb", 0, &[]);
}

#[test]
fn a_purged_log_is_truncated_only_after_the_statement() {
    let case = Case::at(NODES);
    case.zero("fastlog-purged/log.fastlog/00000004.seg", 12 * 4096, 4096);
    assert_eq!(case.json("repair fastlog-purged --out other")["remedy"]["name"], "rejoin");
    let repaired = as_sole_voter(&case.dir.join("fastlog-purged"));
    assert_eq!((repaired.voters, repaired.replaces_source), (Voters::Sole, true));
    let first = repaired.repair.last_index.unwrap().next().unwrap();
    let lost = IndexRange::new(first, LogIndex(590)).unwrap();
    assert_eq!(repaired.advice.unwrap().lost, [Lost::Range(lost)]);
    case.says("verify new", 0, &[]);
}

#[test]
fn raft_rs_leads_on_the_truncated_log() {
    let case = Case::at(NODES);
    let store = LogStore::builder(case.dir.join("log")).open().unwrap();
    store.set_conf_state(&ConfState::from((vec![1], vec![]))).unwrap();
    for index in 1..=30 {
        let entry = Entry { index, term: 1, data: vec![7; 1000].into(), ..Entry::default() };
        store.append(&[entry]).unwrap();
        let hard = HardState { term: 1, vote: 1, commit: index, ..HardState::default() };
        store.set_hardstate(&hard).unwrap();
    }
    drop(store);
    case.zero("log/00000001.seg", 6 * 4096, 512);
    let report = case.json("repair log --out new");
    assert_eq!(report["remedy"]["name"], "restore-or-continue");
    let store = LogStore::builder(case.dir.join("new")).open().unwrap();
    let quiet = slog::Logger::root(slog::Discard, slog::o!());
    let mut node = raft::RawNode::new(&raft::Config::new(1), store, &quiet).unwrap();
    assert_eq!(report["result"]["last_index"], node.raft.raft_log.committed);
    node.campaign().unwrap();
    assert_eq!(node.raft.state, raft::StateRole::Leader);
}

#[test]
fn a_follower_of_raft_rs_rejoins_despite_the_statement() {
    let case = Case::at("repair/raft-rs-follower");
    case.zero("follower/00000002.seg", 40 * 512, 512);
    assert_eq!(case.json("repair follower --out other")["remedy"]["name"], "rejoin");
    let repaired = as_sole_voter(&case.dir.join("follower"));
    assert_eq!((repaired.voters, repaired.replaces_source), (Voters::Several, false));
}

#[test]
fn a_missing_anchor_loses_nothing() {
    let case = Case::at(NODES);
    case.remove("fastlog-purged/log.fastlog/anchor.fastlog");
    let report = case.json("repair fastlog-purged --out new");
    let found =
        json!([report["exit_code"], report["result"]["state"], report["result"]["last_index"]]);
    assert_eq!(found, json!([3, "newest", 590]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_redb_log_without_its_first_page_is_found_in_its_directory() {
    let case = Case::at(NODES);
    case.zero("redb/log.redb", 0, 4096);
    let report = case.json("verify redb");
    assert_eq!(report["exit_code"], 1);
    assert_eq!(report["findings"][0]["remedy"]["name"], "repair");
    case.says("repair redb --in-place --allow-loss", 0, &[]);
}

#[test]
fn a_raised_term_fixes_a_start_without_the_log() {
    let case = Case::at("repair/started-without-log");
    case.says("verify started --before-start", 1, &["R102"]);
    case.says("repair started --in-place", 0, &[]);
    case.says("verify started --before-start", 0, &[]);
}

#[test]
fn the_term_of_hashicorp_raft_is_raised_in_every_format() {
    let case = Case::at("repair/started-without-log");
    for format in ["fastlog", "redb"] {
        let log = format!("started/raft/log.{format}");
        let migrate = format!("migrate started/raft/raft.db converted --to {format}");
        case.json(&format!("{migrate} --accept R102,R106"));
        std::fs::rename(case.dir.join("converted"), case.dir.join(&log)).unwrap();
        let report = case.json(&format!("repair {log} --out new.{format}"));
        assert_eq!(report["result"]["raised_term"], 3, "{report}");
    }
}

#[test]
fn damage_in_outdated_records_needs_only_consent() {
    let case = Case::at(NODES);
    let store = LogStore::builder(case.dir.join("log")).open().unwrap();
    for index in 1..=2 {
        store.append(&[Entry { index, term: 1, ..Entry::default() }]).unwrap();
        for learner in 4..100 {
            store.set_conf_state(&ConfState::from((vec![1, 2, 3], vec![learner]))).unwrap();
        }
        let hard = HardState { term: 1, vote: 2, commit: index, ..HardState::default() };
        store.set_hardstate(&hard).unwrap();
    }
    drop(store);
    case.zero("log/00000001.seg", 20 * 512, 512);
    let repaired = as_sole_voter(&case.dir.join("log"));
    assert_eq!((repaired.repair.entries, &*repaired.repair.state), (2, "unproven"));
    assert_eq!((repaired.voters, repaired.replaces_source), (Voters::Several, true));
    assert_eq!(repaired.losses(), Losses::VOTE);
}

#[test]
fn a_log_is_not_truncated_behind_the_state_machine_in_its_file() {
    let case = Case::at(NODES);
    let database = redb::Database::open(case.dir.join("redb/log.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    let values = redb::TableDefinition::<&str, &str>::new("values");
    transaction.open_table(values).unwrap().insert("key", "value").unwrap();
    transaction.commit().unwrap();
    drop(database);
    case.zero("redb/log.redb", 10 * 4096, 4096);
    let repaired = as_sole_voter(&case.dir.join("redb"));
    assert_eq!(repaired.account.kept_tables, ["values"]);
    assert_eq!(
        (repaired.repair.last_index, repaired.replaces_source),
        (Some(LogIndex(130)), false)
    );
}
