//! `migrate`, `import_redb`, and the first start on their result.

use raft::Storage;

use super::stores::{Compaction, Tables, adapter, importer, names, run_on};
use super::{REFUSED, field};
use crate::support::{quick_or_ci, seeded_sample};

/// Only an opaque record says where these logs begin.
const WITHOUT_KNOWN_START: [&str; 4] =
    ["fir-resumed", "larch-installed", "larch-resumed", "oak-resumed"];

#[test]
fn a_node_converts_and_returns_unchanged_or_is_sent_to_import_from() {
    for name in
        seeded_sample(quick_or_ci(2, usize::MAX), names().filter(|name| *name != "fir-installed"))
    {
        let tables = Tables::of(name);
        let case = tables.node();
        let conversion = "migrate n --in-place --other-tables-to n/state.redb";
        if WITHOUT_KNOWN_START.contains(&name) {
            case.says(conversion, REFUSED, &["`import_from`"]);
            continue;
        }
        let mut plan = case.json(&format!("{conversion} --dry-run"));
        let planned = plan["result"]["rollback"].take();
        let code = if planned["reasons"].to_string().contains("`import_from`") { 3 } else { 0 };
        assert_eq!(plan["exit_code"], code, "{name}");
        case.raftlog(code, conversion);
        assert_eq!(case.report(0, "inspect n")["result"]["rollback"], planned, "{name}");
        let lets_start = case.json("verify n --before-start")["exit_code"] == 0;
        match adapter(&case).open() {
            Ok(log) => {
                assert!(lets_start, "{name}");
                assert_eq!(log.initial_state().unwrap().conf_state.voters, [1, 2, 3], "{name}")
            }
            Err(error) => {
                assert!(error.to_string().contains("`import_from`"), "{name}: {error}");
                assert_eq!(planned["route"], "export-to", "{name}");
            }
        }
        case.raftlog(0, "migrate n --to redb --in-place --other-tables-from n/state.redb");
        assert_eq!(Tables::read(&case.path("n/raft.redb")), tables, "{name}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_import_leaves_the_file_if_raft_rs_could_not_run_on_the_result() {
    for name in
        ["cedar-installed", "cedar-compacted", "larch-installed", "larch-resumed", "oak-steady"]
    {
        let tables = Tables::of(name);
        let case = tables.node();
        let error = importer(&case).open().unwrap_err().to_string();
        assert!(error.contains("`import_from`"), "{name}: {error}");
        assert_eq!(Tables::read(&case.path("n/raft.redb")), tables, "{name}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_import_leaves_out_the_entries_from_before_a_decoded_snapshot() {
    let mut tables = Tables::of("alder-resumed");
    tables
        .rows("raft_entries")
        .append(Tables::of("alder-steady").without_entries(41..=300).rows("raft_entries"));
    let case = tables.node();
    let log = importer(&case).open().unwrap();
    assert_eq!((log.first_index(), log.term(250), log.last_index()), (Ok(251), Ok(5), Ok(300)));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_adapter_refuses_an_opaque_snapshot_and_rows_that_are_not_its_own() {
    let mut own_rows = Tables::of("oak-steady");
    own_rows.set("raft_state", "conf_state", b"\x08\x01");
    for tables in [own_rows, Tables::of("oak-installed"), Tables::of("cedar-compacted")] {
        let case = tables.node();
        let conversion = "migrate n --in-place --other-tables-to n/state.redb";
        let refusal = case.says(&format!("{conversion} --strict"), 1, &["hint: do not convert"]);
        assert!(!refusal.contains("raftlog verify"), "{refusal}");
        let plan = case.says(&format!("{conversion} --dry-run"), 3, &["next: do not convert"]);
        assert!(!plan.contains("raftlog migrate"), "{plan}");
        let printed = case.says(conversion, 3, &["next: the adapter will not start"]);
        assert!(!printed.contains("start the FastLog build"), "{printed}");
        let error = adapter(&case).open().unwrap_err().to_string();
        assert!(error.contains("`import_from`"), "{error}");
        case.says("verify n --before-start", 1, &["the adapter will refuse this log"]);
        case.raftlog(12, "discard n");
        case.raftlog(0, "revert n");
        assert_eq!(Tables::read(&case.path("n/raft.redb")), tables);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_script_stops_only_a_node_on_which_the_adapter_will_start() {
    let script = format!(
        "mkdir backups; DATA=n LOG=n/raft.redb BACKUPS=backups STOP='touch stopped' \
         sh '{}/packaging/scripts/to-fastlog.sh'",
        env!("CARGO_MANIFEST_DIR")
    );
    let tables = Tables::of("cedar-compacted");
    let case = tables.node();
    case.prints(1, &script, "`import_from`");
    assert!(!case.path("stopped").exists());
    assert_eq!(Tables::read(&case.path("n/raft.redb")), tables);

    // The same store, before its first snapshot.
    let case = Tables::of("cedar-steady").node();
    case.run(0, &format!("export ROLLBACK_BY_EXPORT=yes; {script}"));
    assert!(case.path("stopped").exists());
    adapter(&case).open().unwrap();
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_conf_state_that_cannot_go_with_the_log_is_named() {
    let mut tables = Tables::of("pine-steady");
    let members = tables.take("meta", "conf_state");
    tables.create("conf_state", "u64");
    tables.rows("conf_state").insert(vec![0; 8], members);
    let case = tables.node();
    case.says("migrate n --in-place --other-tables-to n/state.redb", REFUSED, &["conf_state/0"]);
    assert!(importer(&case).open().unwrap_err().to_string().contains("conf_state/0"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn short_logs_and_old_snapshot_records_of_a_real_application_go_there_and_back() {
    let case = field();
    for node in ["gap/n2", "short/n1", "empty/n1", "empty/n2", "empty-table/n1"] {
        case.run(
            0,
            &format!("rm -rf n; cp -r {node} n; raftlog verify n; raftlog migrate n --in-place"),
        );
        case.raftlog(0, &format!("diff {node} n"));
        case.run(0, &format!("raftlog migrate n --to redb --in-place; raftlog diff {node} n"));
    }
    assert_eq!(
        case.run(0, "grep -c raft_committed n/raft.redb > /dev/null && echo kept"),
        "kept\n"
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_layout_without_the_conf_state_does_not_cost_the_voters() {
    let case = field().below("tables");
    let flags = "--in-place --redb-layout layout-0.7.0";
    case.run(0, &format!("cp -r n1 n; raftlog migrate n {flags} --other-tables-to n/state.redb"));
    assert!(!adapter(&case).open().unwrap().initial_state().unwrap().conf_state.voters.is_empty());
    run_on(adapter(&case), Compaction::None);
    case.raftlog(0, &format!("migrate n --to redb {flags} --other-tables-from n/state.redb"));
    assert_eq!(
        importer(&case).open().unwrap().initial_state().unwrap().conf_state.voters,
        [1, 2, 3, 5]
    );

    // This node joins on FastLog.
    case.run(0, "rm -r n; mkdir n; raftlog inspect n1 --layout > layout");
    let builder = || adapter(&case).import_redb(case.path("n/raft.redb"));
    run_on(builder(), Compaction::None);
    assert_eq!(case.report(0, "inspect n")["result"]["rollback"]["route"], "export-to");
    case.says(
        &format!("migrate n --to redb {flags} --allow-loss stable-keys"),
        REFUSED,
        &["\"conf_state\""],
    );
    case.raftlog(0, "migrate n --to redb --in-place --redb-layout layout");
    assert_eq!(builder().open().unwrap().initial_state().unwrap().conf_state.voters, [1, 2, 3, 5]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_second_conversion_changes_only_what_an_option_asks_for() {
    let case = field();
    case.run(0, "mv 01-json n; raftlog migrate n --in-place --durability 0; cp -r n converted");
    for flags in ["--to fastlog", "--to fastlog --durability 0"] {
        case.run(0, &format!("raftlog migrate n --in-place {flags}; diff -r n converted"));
    }
    case.raftlog(0, "migrate n --in-place --to fastlog --durability 1");
    case.says("revert n", 0, &["in the format fastlog", "change 1 (migrate)"]);
    case.says("revert n --change 1", 0, &["in the format redb"]);
    case.run(0, "raftlog migrate n --in-place; raftlog discard n; cp -r n discarded");
    case.run(0, "raftlog migrate n --in-place --to fastlog; diff -r n discarded");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn inspect_has_the_details_of_the_rollback_before_and_after_the_conversion() {
    let case = field();
    case.says("inspect 03-bincode -v", 0, &["--redb-layout"]);
    case.says("migrate 03-bincode --in-place", 0, &["after a compaction", "purged=none"]);
    case.says("inspect 03-bincode -v", 0, &["after a compaction", "--redb-layout"]);
    // Only the purge mark and the snapshot are asked for: "no vote" can be written.
    let plan = Tables::of("hazel-steady").node().report(0, "migrate n --dry-run");
    assert_eq!(plan["result"]["rollback"]["reasons"].as_array().unwrap().len(), 2, "{plan}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_reports_the_savepoints_that_it_leaves_out() {
    field().says("compact savepoint.redb --out small.redb", 0, &["persistent savepoints"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_split_keeps_the_few_rows_that_share_the_table_of_the_entries() {
    let mut tables = Tables::of("fir-steady");
    tables.set("raft", "colour", b"green");
    let case = tables.node();
    case.raftlog(0, "migrate n --in-place --other-tables-to n/state.redb");
    assert_eq!(Tables::read(&case.path("n/state.redb")).take("raft", "colour"), b"green");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn voters_in_another_encoding_are_not_left_behind() {
    for key in ["voters", "membership", "cs"] {
        let mut tables = Tables::of("pine-compacted");
        tables.take("meta", "conf_state");
        tables.set("meta", key, b"[1,2,3,4,5]");
        let case = tables.node();
        case.says(
            "migrate n --in-place --other-tables-to n/state.redb",
            REFUSED,
            &[key, "`import_from`"],
        );
        assert!(importer(&case).open().unwrap_err().to_string().contains(key));
    }
}
