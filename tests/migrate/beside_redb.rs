//! `migrate --in-place` on a node that has run on FastLog beside its redb file, as releases up to 0.9.0
//! allowed. `fixtures/README.md` describes the nodes.

use std::collections::BTreeMap;
use std::fs;
use std::sync::LazyLock;

use raftlog::fastlog::format::GroupNo;
use raftlog::fastlog::{Batch, Error, FastLog, Options, Refusal};
use raftlog::model::{Candidate, Entry, LogIndex, Term};
use raftlog::store::redb::placeholder;
use raftlog_openraft::{Codec, Postcard};
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};
use serde_json::Value;

use crate::released::routes::{decompressed, unpack_folder};
use crate::support::case::Case;
use crate::support::etcd::contents;
use crate::support::lock::ServerLock;
use crate::support::{inspect_entries, raftlog_commands, run_printed};

const STEP: &str = "migrate n --in-place";
const STEP_WITH_STATE: &str = "migrate n --to fastlog --in-place --other-tables-to n/state.redb";
const ROLLBACK: &str = "migrate n --to redb --in-place --other-tables-from n/state.redb";
const FASTLOG: &str = "n/raft.redb.fastlog";

static NODES: LazyLock<Vec<u8>> = LazyLock::new(|| decompressed("beside-redb-0.9.0.tar.xz"));
static SPLIT: LazyLock<Vec<u8>> = LazyLock::new(|| decompressed("split-0.9.0.tar.xz"));

/// Unpacks the node `name` as `n`.
fn node(name: &str) -> Case {
    let case = Case::empty();
    unpack_folder(&NODES, name, &case.path("n"));
    case
}

fn table(name: &str) -> TableDefinition<'_, &'static str, &'static [u8]> {
    TableDefinition::new(name)
}

/// The rows of a table with text keys, as the application reads them.
fn rows(case: &Case, file: &str, name: &str) -> BTreeMap<String, Vec<u8>> {
    // redb writes to a file that it opens.
    fs::copy(case.path(file), case.path("read.redb")).unwrap();
    let database = Database::open(case.path("read.redb")).unwrap();
    let Ok(table) = database.begin_read().unwrap().open_table(table(name)) else {
        return BTreeMap::new();
    };
    let rows = table.iter().unwrap().map(Result::unwrap);
    rows.map(|(key, value)| (key.value().to_owned(), value.value().to_vec())).collect()
}

fn put(case: &Case, file: &str, name: &str, key: &str, value: &[u8]) {
    let database = Database::open(case.path(file)).unwrap();
    let transaction = database.begin_write().unwrap();
    transaction.open_table(table(name)).unwrap().insert(key, value).unwrap();
    transaction.commit().unwrap();
}

fn number(case: &Case, file: &str, key: &str) -> Option<u64> {
    let bytes = rows(case, file, "conf").remove(key)?;
    Some(u64::from_le_bytes(bytes.try_into().unwrap()))
}

fn vote_in(case: &Case, file: &str) -> (Option<u64>, Option<u64>) {
    (number(case, file, "current_term"), number(case, file, "voted_for"))
}

fn keys_in(case: &Case, file: &str) -> Vec<String> {
    rows(case, file, "kv").into_keys().collect()
}

/// The group, the index and the term of each entry.
fn entries(case: &Case, log: &str) -> Vec<[Value; 3]> {
    let entries = inspect_entries(&case.path(log), &["--alone"], &[0, 1, 3]);
    entries.iter().map(|entry| ["group", "index", "term"].map(|name| entry[name].clone())).collect()
}

fn start(case: &Case) -> (FastLog, GroupNo) {
    let old_log = case.path("n/raft.redb");
    FastLog::on_disk_replacing(case.path(FASTLOG), old_log, None, &Options::default()).unwrap()
}

fn append(case: &Case, term: u64) {
    let (log, group) = start(case);
    let index = log.last_index(group).unwrap().0 + 1;
    let row = [index, term, 0].map(u64::to_le_bytes).concat();
    let mut batch = Batch::new();
    batch.append(group, &[Entry::command(LogIndex(index), Term(term), &row)]).unwrap();
    log.write(batch).unwrap();
    log.close().unwrap();
}

/// Appends an entry in the term with which the application starts, and returns that term.
fn run_application(case: &Case) -> u64 {
    let (log, group) = start(case);
    let term = log.state(group).unwrap().hard.term.unwrap().0;
    log.close().unwrap();
    append(case, term);
    term
}

/// The first command that a report recommends.
fn next_command(report: &Value) -> &str {
    let mut steps = report["next"].as_array().unwrap().iter();
    steps.find_map(|step| step["command"].as_str()).unwrap()
}

/// Runs the `step`, and checks what must hold afterwards on every node.
#[track_caller]
fn upgrade(case: &Case, step: &str, old_log: &str, fastlog: &str) -> Value {
    let before = contents(&case.path("n"));
    let written = entries(case, fastlog);
    assert!(!written.is_empty());
    assert_eq!(case.report(0, &format!("{step} --dry-run"))["change"]["effect"], "planned");
    assert!(contents(&case.path("n")) == before);

    let report = case.report(0, step);
    assert_eq!(report["change"]["effect"], "applied");
    assert!(placeholder::moved_to(&fs::read(case.path(old_log)).unwrap()).is_some());
    assert_eq!(entries(case, fastlog), written);
    case.out("verify --before-start n");
    case.out("verify n");

    let after = contents(&case.path("n"));
    assert_eq!(case.report(0, step)["change"]["effect"], "already-done");
    assert!(contents(&case.path("n")) == after);
    report
}

/// Runs a `step` that must be refused, and returns its message.
#[track_caller]
fn refusal(case: &Case, code: i32, step: &str) -> String {
    let before = contents(&case.path("n"));
    case.raftlog(code, &format!("{step} --dry-run"));
    let (_, message) = case.raftlog(code, step);
    assert!(contents(&case.path("n")) == before);
    message
}

#[test]
fn the_fastlog_is_kept_whatever_it_has_compacted_or_replaced() {
    for name in ["compacted", "replaced", "with-layout", "unused", "purged-within"] {
        let case = node(name);
        upgrade(&case, STEP, "n/raft.redb", FASTLOG);
        assert_eq!(run_application(&case), if name == "unused" { 3 } else { 4 }, "{name}");
        let written = entries(&case, FASTLOG);
        case.out("migrate n --to redb --in-place");
        assert_eq!(entries(&case, "n/raft.redb"), written, "{name}");
    }
}

#[test]
fn the_node_may_be_named_by_its_directory_or_by_its_logs() {
    for paths in ["n", "n/raft.redb", "n/log", "n/raft.redb n/log"] {
        let case = node("other-name");
        upgrade(&case, &format!("migrate {paths} --to fastlog --in-place"), "n/raft.redb", "n/log");
    }
}

#[test]
fn a_fastlog_in_another_directory_is_kept_only_as_the_target() {
    let case = node("compacted");
    case.run(0, "mkdir disk && mv n/raft.redb.fastlog disk/log");
    let before = contents(&case.path("n"));
    assert_eq!(case.report(0, "migrate disk/log --in-place")["change"]["effect"], "already-done");
    assert!(contents(&case.path("n")) == before);
    upgrade(&case, "migrate n/raft.redb disk/log --in-place", "n/raft.redb", "disk/log");
}

#[test]
fn the_current_state_machine_is_moved_out_and_returns_with_a_rollback() {
    for name in ["shared", "emptied", "state-only", "born", "snapshots"] {
        let case = node(name);
        let message = refusal(&case, 12, STEP);
        let hint = raftlog_commands(&message)[0].strip_prefix("raftlog ").unwrap();
        upgrade(&case, hint, "n/raft.redb", FASTLOG);
        assert_eq!(keys_in(&case, "n/state.redb"), ["a", "b"], "{name}");
        assert_eq!(vote_in(&case, "n/state.redb"), (None, None), "{name}");
        assert_eq!(run_application(&case), 4, "{name}");
        put(&case, "n/state.redb", "kv", "c", b"3");

        case.out("backup n n.tar.gz");
        case.out("restore n.tar.gz restored");
        assert_eq!(keys_in(&case, "restored/state.redb"), ["a", "b", "c"], "{name}");

        let written = entries(&case, FASTLOG);
        case.out("rollback n");
        assert_eq!(keys_in(&case, "n/raft.redb"), ["a", "b", "c"], "{name}");
        assert_eq!(vote_in(&case, "n/raft.redb"), (Some(4), Some(2)), "{name}");
        assert_eq!(entries(&case, "n/raft.redb"), written, "{name}");
    }
}

#[test]
fn a_split_file_is_trusted_unless_the_redb_file_has_later_rows() {
    for used in ["n/state.redb", "n/raft.redb"] {
        let case = node("shared");
        case.run(0, &format!("rm -r {FASTLOG}"));
        case.out(&format!(
            "migrate n/raft.redb {FASTLOG} --to fastlog --other-tables-to n/state.redb"
        ));
        case.run(0, "touch -d '1 hour ago' n/raft.redb n/state.redb");
        put(&case, used, "kv", "c", b"3");
        if used == "n/raft.redb" {
            refusal(&case, 12, STEP);
            refusal(&case, 12, STEP_WITH_STATE);
            case.run(0, "mv n/state.redb outdated.redb");
        }
        case.out(STEP_WITH_STATE);
        assert_eq!(keys_in(&case, "n/state.redb"), ["a", "b", "c"], "{used}");
    }
}

#[test]
fn an_unused_trial_is_replaced_together_with_its_split_file() {
    let case = node("shared");
    case.run(0, &format!("rm -r {FASTLOG}"));
    case.out(&format!(
        "migrate n/raft.redb {FASTLOG} --to fastlog --other-tables-to n/state.redb --durability -1"
    ));
    case.out(&format!("{STEP_WITH_STATE} --dry-run"));
    assert_eq!(case.report(0, STEP_WITH_STATE)["result"]["durability"], 1);
    assert_eq!(keys_in(&case, "n/state.redb"), ["a", "b"]);
}

#[test]
fn a_copy_that_has_dropped_the_times_does_not_make_an_outdated_split_file_trusted() {
    let case = node("shared");
    case.run(0, &format!("rm -r {FASTLOG}"));
    case.out(&format!("migrate n/raft.redb {FASTLOG} --to fastlog --other-tables-to n/state.redb"));
    put(&case, "n/raft.redb", "kv", "c", b"3");
    case.run(0, "touch -d '1 minute' n/state.redb");
    refusal(&case, 12, STEP);
}

#[test]
fn the_stamp_of_0_9_0_shows_which_file_was_written_whatever_the_times() {
    for (used, touched) in [("n/state.redb", "n/raft.redb"), ("n/raft.redb", "n/state.redb")] {
        let case = Case::empty();
        unpack_folder(&SPLIT, "split", &case.path("n"));
        put(&case, used, "kv", "c", b"3");
        case.run(0, &format!("touch -d '1 minute' {touched}"));
        if used == "n/raft.redb" {
            refusal(&case, 12, STEP);
            case.run(0, "mv n/state.redb outdated.redb");
        }
        case.out(STEP_WITH_STATE);
        assert_eq!(keys_in(&case, "n/state.redb"), ["a", "b", "c"], "{used}");
    }
}

#[test]
fn the_members_that_a_state_machine_stores_for_each_group_move_with_it() {
    let case = Case::empty();
    unpack_folder(&SPLIT, "peers", &case.path("n"));
    case.out(STEP_WITH_STATE);
    let database = redb2::Database::open(case.path("n/state.redb")).unwrap();
    let transaction = database.begin_read().unwrap();
    for name in ["items_infoa", "items_infob"] {
        let table = transaction.open_table(redb2::TableDefinition::<&str, &[u8]>::new(name));
        let peers = table.unwrap().get("peers").unwrap().expect(name);
        // A ConfState with the voter 1.
        assert_eq!(peers.value(), [8, 1]);
    }
}

#[test]
fn the_engine_opens_no_conversion_beside_its_redb_file() {
    let case = node("compacted");
    let open = |log: &str| FastLog::on_disk(case.path(log), &Options::default()).map(drop);
    let before = contents(&case.path("n"));
    let expected =
        Refusal::BesideSource { source_log: case.path("n/raft.redb"), fastlog: case.path(FASTLOG) };
    assert!(matches!(open(FASTLOG), Err(Error::Refused(refusal)) if refusal == expected));
    let wrong_old_path = case.path("n/raft.db");
    let opened =
        FastLog::on_disk_replacing(case.path(FASTLOG), wrong_old_path, None, &Options::default());
    assert!(matches!(opened, Err(Error::Refused(refusal)) if refusal == expected));
    assert!(contents(&case.path("n")) == before);

    case.run(0, &format!("cp -r {FASTLOG} trial"));
    open("trial").unwrap();
    let dual = Options::default().beside(case.path("n/raft.redb"));
    drop(dual.on_disk(case.path(FASTLOG)).unwrap());
    case.out(STEP);
    open(FASTLOG).unwrap();
}

#[test]
fn other_data_is_given_up_only_with_consent() {
    upgrade(&node("shared"), &format!("{STEP} --allow-loss other-tables"), "n/raft.redb", FASTLOG);
}

#[test]
fn a_key_beside_the_vote_needs_a_file_only_if_it_has_changed() {
    let case = node("applied");
    refusal(&case, 12, STEP);
    upgrade(&case, STEP_WITH_STATE, "n/raft.redb", FASTLOG);
    case.out(ROLLBACK);
    assert_eq!(number(&case, "n/raft.redb", "last_applied"), Some(85));

    let case = node("applied");
    put(&case, "n/raft.redb", "conf", "last_applied", &30u64.to_le_bytes());
    upgrade(&case, STEP, "n/raft.redb", FASTLOG);
}

#[test]
fn a_newer_vote_in_redb_goes_into_the_fastlog_and_stays_in_the_moved_file() {
    for name in ["votes", "only-votes"] {
        let case = node(name);
        refusal(&case, 12, &format!("{STEP} --allow-loss all"));
        let report = upgrade(&case, STEP_WITH_STATE, "n/raft.redb", FASTLOG);
        assert!(report["change"]["conditions"][1].as_str().unwrap().contains("newer vote"));
        assert_eq!(vote_in(&case, "n/state.redb"), (Some(9), Some(3)), "{name}");
        assert_eq!(run_application(&case), 9, "{name}");

        put(&case, "n/state.redb", "conf", "current_term", &11u64.to_le_bytes());
        put(&case, "n/state.redb", "conf", "voted_for", &2u64.to_le_bytes());
        append(&case, 11);
        case.out("verify n");
        case.out(ROLLBACK);
        assert_eq!(vote_in(&case, "n/raft.redb"), (Some(11), Some(2)), "{name}");
    }
}

#[test]
fn of_two_votes_of_openraft_in_one_term_the_one_for_the_higher_node_is_kept() {
    let hard_state = |case: &Case| {
        let options = Options::default().beside(case.path("n/log.redb"));
        let log = options.on_disk(case.path("n/log.redb.fastlog")).unwrap();
        log.state(log.groups()[0].1).unwrap().hard
    };
    for (node_in_redb, is_newer) in [(0, false), (100, true)] {
        let case = node("openraft");
        let mut expected = hard_state(&case);
        let vote = openraft::Vote::new(expected.term.unwrap().0, node_in_redb);
        put(&case, "n/log.redb", "meta", "vote", &Postcard::encode(&vote).unwrap());
        case.out(if is_newer { STEP_WITH_STATE } else { STEP });
        if is_newer {
            expected.vote.as_mut().unwrap().candidate = Some(Candidate::Id(node_in_redb));
        }
        assert_eq!(hard_state(&case).vote, expected.vote);
    }
}

#[test]
fn entries_that_the_old_build_has_committed_and_compacted_count_as_gained() {
    // The redb log ended at entry 11, and the FastLog ends at 64.
    let case = node("openraft");
    let entry_20 = openraft::LogId::new(openraft::CommittedLeaderId::new(1, 1u64), 20);
    put(&case, "n/log.redb", "meta", "last_purged", &Postcard::encode(&entry_20).unwrap());
    // A start alone purges up to the snapshot of the state machine.
    case.out(&format!("{STEP_WITH_STATE} --dry-run"));

    put(&case, "n/log.redb", "meta", "committed", &Postcard::encode(&entry_20).unwrap());
    refusal(&case, 12, STEP_WITH_STATE);
}

#[test]
fn a_vote_stays_in_the_moved_file_if_no_election_has_shown_where_the_application_votes() {
    let case = node("same-vote");
    upgrade(&case, STEP_WITH_STATE, "n/raft.redb", FASTLOG);
    assert_eq!(vote_in(&case, "n/state.redb"), (Some(3), Some(1)));
}

#[test]
fn a_redb_log_with_later_entries_or_a_later_purge_mark_is_refused() {
    for name in ["gained", "rewritten", "purged-beyond", "wrong-old-path", "old-build"] {
        let case = node(name);
        refusal(&case, 12, STEP_WITH_STATE);
        case.raftlog(1, "verify --before-start n");
        case.run(0, "mv n/raft.redb .");
        case.out("verify --before-start n");
    }
}

#[test]
fn an_outdated_copy_lets_the_redb_build_start_and_is_replaced() {
    let case = node("outdated");
    refusal(&case, 12, &format!("migrate n/raft.redb {FASTLOG} --in-place"));
    case.out("verify --before-start n");
    case.out(STEP);
    assert_eq!(entries(&case, FASTLOG).len(), 37);
}

#[test]
fn damage_and_a_running_application_change_nothing() {
    for file in ["n/raft.redb", "n/raft.redb.fastlog/00000001.seg"] {
        let case = node("compacted");
        case.edit(file, |bytes| {
            for at in 0..bytes.len() - 9 {
                if bytes[at..].starts_with(b"set key20") {
                    bytes[at] = b'S';
                }
            }
        });
        refusal(&case, 1, STEP);
    }
    let case = node("state-only");
    let _state_machine = ServerLock::on(case.path("n/raft.redb"));
    case.raftlog(11, STEP_WITH_STATE);
    let case = node("compacted");
    let options = Options::default().beside(case.path("n/raft.redb"));
    let _log = options.on_disk(case.path(FASTLOG)).unwrap();
    case.raftlog(11, STEP);
}

#[test]
fn revert_restores_both_logs_and_discard_accepts_the_result() {
    for name in ["votes", "born", "replaced"] {
        let case = node(name);
        let before = contents(&case.path("n"));
        case.out(STEP_WITH_STATE);
        case.out("revert n");
        case.run(0, "rm -rf n/.raftlog");
        assert!(contents(&case.path("n")) == before, "{name}");
    }
    let case = node("shared");
    case.out(STEP_WITH_STATE);
    run_application(&case);
    case.raftlog(12, "revert n");
    case.out("discard n");
}

#[test]
fn verify_before_a_start_gives_the_step() {
    for name in ["compacted", "other-name", "shared", "state-only", "born", "votes", "openraft"] {
        let case = node(name);
        case.says("verify n", 0, &["--to fastlog --in-place"]);
        let report = case.report(1, "verify --before-start n");
        let (code, out, err) = run_printed(&case.dir, next_command(&report));
        assert_eq!(code, 0, "{name}: {out}{err}");
        case.out("verify --before-start n");
    }
    node("unused").out("verify --before-start n");
}

#[test]
fn a_conversion_beside_the_redb_file_prints_the_step() {
    let case = node("unused");
    case.remove(FASTLOG);
    let report = case.report(0, "migrate n/raft.redb n/copy --to fastlog");
    let step = next_command(&report).strip_prefix("raftlog ").unwrap();
    upgrade(&case, step, "n/raft.redb", "n/copy");
}

#[test]
fn the_logs_of_both_adapters_are_kept() {
    for (name, step, rollback) in [
        ("openraft", STEP, "migrate n --to redb --in-place --redb-key purged=last_purged"),
        ("groups", STEP_WITH_STATE, ROLLBACK),
    ] {
        let case = node(name);
        upgrade(&case, step, "n/log.redb", "n/log.redb.fastlog");
        let written = entries(&case, "n/log.redb.fastlog");
        case.out(rollback);
        assert_eq!(entries(&case, "n/log.redb"), written, "{name}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_fastlogs_of_earlier_releases_are_kept() {
    for release in ["0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"] {
        let nodes = decompressed(&format!("lifecycle-{release}.tar.xz"));
        for (shape, fastlog) in [
            ("openraft-separate", "n/log.redb.fastlog"),
            ("openraft-shared", "n/log.redb.fastlog"),
            ("raft-rs-memory", "n/log.fastlog"),
        ] {
            let case = Case::empty();
            let folder = format!("{release}/side_by_side-open-{shape}/node");
            unpack_folder(&nodes, &folder, &case.path("n"));
            // Release 0.3.0 has recorded nothing about the source of a FastLog with another name.
            let needs_paths = release == "0.3.0" && fastlog == "n/log.fastlog";
            let with_paths = "migrate n/log.redb n/log.fastlog --in-place";
            upgrade(&case, if needs_paths { with_paths } else { STEP }, "n/log.redb", fastlog);
        }
    }
}

/// Changes a value without its checksum.
fn change_balance(file: &mut [u8]) {
    let at = file.windows(7).position(|part| part == b"1000000").unwrap();
    file[at] = b'9';
}

#[test]
fn a_rollback_refuses_a_damaged_file_of_the_state_machine() {
    let case = node("shared");
    case.out(STEP_WITH_STATE);
    put(&case, "n/state.redb", "kv", "balance", b"1000000");
    case.edit("n/state.redb", |bytes| change_balance(bytes));
    refusal(&case, 1, ROLLBACK);
}

#[test]
fn a_rollback_does_not_merge_a_damaged_imported_store() {
    let case = Case::empty();
    unpack_folder(&decompressed("node-records-0.6.0.tar.xz"), "base/node", &case.path("n"));
    put(&case, "n/raft.redb.imported", "kv", "balance", b"1000000");
    case.out("migrate n --to redb --in-place --dry-run");
    case.edit("n/raft.redb.imported", |bytes| change_balance(bytes));
    refusal(&case, 12, "migrate n --to redb --in-place");
}

#[test]
fn a_copy_of_the_redb_file_names_the_fastlog_that_has_later_writes() {
    let case = node("compacted");
    case.says("migrate n/raft.redb copy", 0, &["has run on n/raft.redb.fastlog"]);

    case.run(0, "rm -r n/raft.redb.fastlog && raftlog migrate n/raft.redb n/raft.redb.fastlog");
    let printed = case.says("migrate n/raft.redb second", 0, &[]);
    assert!(!printed.contains("has run on"), "{printed}");
}
