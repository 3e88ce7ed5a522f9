//! Changes to a node that has, or once had, both a redb log and a FastLog.

use crate::support::archives::unpack;
use crate::support::case::Case;
use crate::support::fixtures;
use crate::support::stores::write_bolt_log;

/// A node `v` on redb with two entries, and the log `later.db`, which has a third.
fn with_redb() -> Case {
    let shell = Case::with_two_servers();
    write_bolt_log(&shell.path("earlier.db"), &[(1, 1), (2, 1)]);
    write_bolt_log(&shell.path("later.db"), &[(1, 1), (2, 1), (3, 1)]);
    shell.run(0, "mkdir v && raftlog migrate earlier.db v/raft.redb --to redb");
    shell
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_log_that_a_compaction_has_kept_does_not_pass_for_a_missing_log() {
    let shell = Case::with_two_servers();
    shell.run(0, &format!("mkdir v && cp {} v", fixtures().join("dkron/raft.redb").display()));
    shell.run(0, "raftlog backup v b.tar && raftlog compact v --in-place && rm v/raft.redb");
    for command in ["discard v --allow-loss", "revert v", "restore b.tar v --in-place"] {
        shell.run(12, &format!("raftlog {command}"));
        shell.run(0, "test -f v/raft.redb.old && test ! -e v/raft.redb");
    }
    shell.run(0, "raftlog revert v --allow-loss && raftlog verify v/raft.redb");
}

#[test]
fn a_revert_asks_before_it_removes_a_newer_fastlog_beside_an_old_copy() {
    let shell = with_redb();
    shell.run(0, "cp v/raft.redb old.redb && raftlog migrate v --to fastlog --in-place");
    shell.run(0, "rm -r v/*.fastlog && raftlog migrate later.db v/raft.redb.fastlog --to fastlog");
    shell.prints(12, "cp old.redb v/raft.redb && raftlog revert v", "entry 3");
    shell.prints(12, "raftlog revert v/raft.redb", "entry 3");
}

#[test]
fn a_restore_from_before_a_conversion_offers_the_rollback_that_keeps_the_later_writes() {
    let shell = with_redb();
    shell.run(0, "raftlog backup v b.tar && raftlog migrate v --in-place");
    shell.run(0, "rm -r v/*.fastlog && raftlog migrate later.db v/raft.redb.fastlog --to fastlog");
    shell.run(0, "cp -a v damaged");
    let (restore, rollback) = ("raftlog restore b.tar", "raftlog rollback v");
    shell.prints(12, &format!("{restore} v --in-place"), rollback);
    shell.run(0, &format!("{rollback} && raftlog diff later.db v"));
    shell.run(0, "printf XXXXXXXX | dd of=damaged/raft.redb.fastlog/00000001.seg conv=notrunc");
    for node in ["v", "damaged"] {
        let refusal = shell.run(12, &format!("{restore} {node} --in-place"));
        assert!(!refusal.contains("convert the log back"), "{refusal}");
    }
}

#[test]
fn a_longer_log_in_a_backup_does_not_make_up_for_the_other() {
    let shell = with_redb();
    shell.run(
        0,
        "raftlog migrate later.db v/raft.redb.fastlog --to fastlog && raftlog backup v b.tar",
    );
    shell.run(0, "rm v/raft.redb && raftlog migrate later.db v/raft.redb --to redb");
    shell.prints(12, "raftlog restore b.tar v --in-place", "entry 3");
}

/// Runs these `steps` of the runbook `redb-to-fastlog` on `v`.
fn run_runbook(shell: &Case, steps: &str) {
    shell.run(0, &runbook("", steps));
}

/// The command for these `steps`, with `more` settings.
fn runbook(more: &str, steps: &str) -> String {
    let settings =
        "DATA=$PWD/v LOG=raft.redb BACKUPS=$PWD/backups STOP=true START=true HEALTH=true";
    format!("raftlog runbook redb-to-fastlog > script && {settings} {more} sh script {steps}")
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_runbook_leaves_a_placeholder_if_the_operator_has_converted_the_log() {
    let shell = with_redb();
    shell.run(0, "raftlog migrate later.db v/raft.redb.fastlog --to fastlog");
    run_runbook(&shell, "");
    shell.run(0, "test -f v/raft.redb && raftlog diff later.db v");
    run_runbook(&shell, "rollback");
    shell.run(0, "raftlog diff later.db v/raft.redb && test ! -e v/raft.redb.fastlog");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_page_of_the_old_log_does_not_stop_a_rollback() {
    let (shell, log) = (Case::with_two_servers(), fixtures().join("dkron/raft.redb"));
    shell.run(0, &format!("mkdir v && cp {} v", log.display()));
    run_runbook(&shell, "freeze convert switch");
    shell.run(0, "sed -i s/tick-02/Xick-02/g v/.raftlog/1/old/raft.redb");
    run_runbook(&shell, "rollback");
    shell.run(0, &format!("raftlog diff {} v/raft.redb", log.display()));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_runbook_does_not_ignore_the_later_writes_of_a_fastlog_with_another_name() {
    for (steps, log_afterwards) in [("", "v/segments"), ("rollback", "v/raft.redb")] {
        let shell = with_redb();
        shell.run(0, "raftlog migrate later.db v/segments --to fastlog && cp -a v before");
        shell.prints(12, &runbook("", steps), "set NEW_LOG=segments");
        shell.run(0, "diff -r before v");
        shell.run(0, &runbook("NEW_LOG=segments", steps));
        shell.run(0, &format!("raftlog diff later.db {log_afterwards}"));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_runbook_leaves_an_unused_copy_and_the_fastlog_of_another_log_alone() {
    let other_log = "raftlog migrate later.db v/other.redb --to redb && \
                     raftlog migrate v/other.redb --to fastlog --in-place";
    for (preparation, setting) in [
        ("raftlog migrate earlier.db v/other.redb.fastlog --to fastlog", ""),
        (other_log, ""),
        ("raftlog migrate later.db v/other.redb.fastlog --to fastlog", "KEEP=raft.redb"),
    ] {
        let shell = with_redb();
        shell.run(0, &format!("{preparation}; cp -a v/other.redb.fastlog before"));
        shell.run(0, &runbook(setting, "freeze convert switch"));
        shell.run(0, "raftlog diff earlier.db v/raft.redb.fastlog");
        shell.run(0, "diff -r before v/other.redb.fastlog");
    }
}

#[test]
fn a_damaged_old_log_still_shows_that_the_new_log_is_shorter() {
    let shell = with_redb();
    shell.run(0, &format!("cp {} v", fixtures().join("dkron/raft.redb").display()));
    run_runbook(&shell, "freeze convert switch");
    shell.run(0, "sed -i s/tick-02/Xick-02/g v/.raftlog/1/old/raft.redb");
    shell.run(0, "rm -r v/*.fastlog && raftlog migrate later.db v/raft.redb.fastlog --to fastlog");
    shell.prints(12, &runbook("", "rollback"), "KEEP=");
}

#[test]
fn discard_checks_each_log_that_the_application_may_open() {
    let shell = Case::with_two_servers();
    shell.run(0, &format!("mkdir v && cp {} v", fixtures().join("dkron/raft.redb").display()));
    shell.run(0, "raftlog compact v --in-place");
    shell.run(0, "raftlog migrate v/raft.redb v/raft.redb.fastlog --to fastlog");
    shell.run(0, "raftlog discard v --dry-run && sed -i s/tick-02/Xick-02/g v/*.fastlog/*.seg");
    shell.run(12, "raftlog discard v");
    shell.run(0, "test -f v/raft.redb.old");
}

#[test]
fn discard_explains_why_it_refuses_a_log_that_is_named_like_a_copy() {
    let (shell, log) = (Case::with_two_servers(), fixtures().join("dkron/raft.redb"));
    shell.run(0, &format!("mkdir v && cp {} v/raft.redb", log.display()));
    shell.run(0, "raftlog compact v --in-place && rm v/raft.redb");
    shell.prints(12, "raftlog discard v", "v/raft.redb.old, which is named like a copy");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_redb_log_does_not_pass_for_the_node_once_its_conversion_has_run_on() {
    let shell = with_redb();
    shell.run(0, "raftlog migrate v/raft.redb v/raft.redb.fastlog --to fastlog");
    shell.run(0, "raftlog diff v earlier.db && rm -r v/raft.redb.fastlog");
    shell.run(0, "raftlog migrate later.db v/raft.redb.fastlog --to fastlog");
    shell.run(0, "raftlog verify v && raftlog backup v b.tar");
    for command in [
        "migrate v back.redb --to redb",
        "migrate b.tar back.redb --to redb",
        "compact v --in-place",
        "diff v earlier.db",
        "dump v --live",
        "ls v",
        "repair v --out new",
        "compare v",
        "summary v",
    ] {
        shell.prints(12, &format!("raftlog {command}"), "v/raft.redb.fastlog");
    }
    shell.prints(3, "raftlog inspect v", "later writes");
    shell.run(0, "raftlog diff v/raft.redb earlier.db");
    shell.run(0, "raftlog migrate v/raft.redb.fastlog back.redb --to redb");
    shell.run(0, "raftlog diff back.redb later.db");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_behind_a_link_is_converted_back_to_its_own_disk() {
    let shell = with_redb();
    shell.run(0, "mkdir disk && mv v/raft.redb disk && ln -s ../disk/raft.redb v");
    run_runbook(&shell, "freeze convert switch clean rollback");
    shell.run(0, "test -L v/raft.redb && raftlog diff earlier.db disk/raft.redb");
    shell.run(0, "test ! -e v/raft.redb.fastlog");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_runbook_passes_the_roles_of_keys_to_a_rollback() {
    let shell = Case::with_two_servers();
    unpack("7-last-log-id", &shell.path("later"));
    shell.run(0, "mkdir v && cp later/before.redb v/raft.redb");
    shell.run(0, &runbook("STATE=state.redb", "freeze convert switch"));
    shell.run(0, "cp later/raft.fastlog/* v/raft.redb.fastlog && cp later/state.redb v");
    shell.prints(12, &runbook("STATE=state.redb", "rollback"), "KEYS for --redb-key");
    let keys = "last-index=visible_log_end other=active_generation other=domain \
        other=schedule_retention other=schedule_revision other=store_manifest";
    shell.run(0, &runbook(&format!("STATE=state.redb KEYS='{keys}'"), "rollback"));
    shell.run(0, "raftlog verify v/raft.redb && test ! -e v/raft.redb.fastlog");
}

#[test]
fn a_fastlog_that_has_a_later_term_or_cannot_be_opened_may_be_the_log_in_use() {
    for then in ["true", "truncate -s 100 v/*.fastlog/*.seg"] {
        let shell = with_redb();
        write_bolt_log(&shell.path("elected.db"), &[(1, 1), (2, 2)]);
        shell.run(
            0,
            &format!("raftlog migrate elected.db v/raft.redb.fastlog --to fastlog && {then}"),
        );
        shell.run(12, "raftlog dump v");
        shell.prints(12, &runbook("NEW_LOG=new", "freeze"), "set NEW_LOG=raft.redb.fastlog");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_in_place_replaces_the_redb_log_beside_the_fastlog_unless_that_is_ahead() {
    let rollback = "raftlog migrate v/raft.redb.fastlog --to redb --in-place";
    for target in ["", "v/raft.redb"] {
        let shell = with_redb();
        shell.run(0, "raftlog migrate later.db v/raft.redb.fastlog --to fastlog && cp -a v before");
        shell.run(0, &format!("{rollback} {target} && test ! -e v/raft.redb.fastlog"));
        shell.run(0, "raftlog diff later.db v/raft.redb && raftlog verify v");
        shell.run(0, "raftlog revert v; diff -r -x .raftlog before v");
    }
    let shell = with_redb();
    shell.run(0, "raftlog migrate v/raft.redb v/raft.redb.fastlog --to fastlog && rm v/raft.redb");
    shell.run(0, "raftlog migrate later.db v/raft.redb --to redb");
    shell.prints(12, rollback, "later writes");
    shell.run(0, "raftlog diff later.db v/raft.redb");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_runbook_notices_a_leftover_state_machine_in_its_plan_and_accepts_one_on_another_disk() {
    let shell = Case::with_two_servers();
    unpack("1-shared-file", &shell.dir);
    shell.run(0, "mkdir v disk && cp n1/log.redb v/raft.redb");
    shell.run(0, "raftlog migrate v v/raft.redb.fastlog --to fastlog --other-tables-to disk/state");
    shell.prints(12, &runbook("STATE=../disk/state", "plan"), "trial conversion");
    shell.run(0, "rm disk/state");
    let steps = "freeze convert switch clean backup rollback";
    shell.prints(0, &runbook("STATE=../disk/state", steps), "before the next switch");
    shell.run(0, "raftlog diff n1/log.redb v/raft.redb");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_can_be_switched_again_after_a_late_rollback_with_its_state_machine() {
    let shell = Case::with_two_servers();
    unpack("1-shared-file", &shell.dir);
    shell.run(0, "mkdir -p v/log v/sm && cp n1/log.redb v/log");
    let steps = "freeze convert switch clean rollback freeze convert switch";
    shell.run(0, &runbook("LOG=log/log.redb STATE=sm/kv", steps));
    shell.run(0, "raftlog diff n1/log.redb v && test -f v/sm/kv");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_does_not_replace_a_file_that_has_other_tables_or_cannot_be_read() {
    let rollback = "raftlog migrate v/log.redb.fastlog --to redb --in-place";
    let shell = Case::with_two_servers();
    unpack("1-shared-file", &shell.dir);
    shell.run(0, "raftlog migrate n1/log.redb bare.redb --to redb --allow-loss other-tables");
    shell.run(0, "cp -a n1 v");
    shell.run(
        0,
        "raftlog migrate bare.redb v/log.redb.fastlog --to fastlog --allow-loss other-tables",
    );
    shell.prints(12, rollback, "--other-tables-from");
    shell.run(0, "cmp n1/log.redb v/log.redb && : > v/log.redb");
    shell.prints(12, rollback, "cannot be read");
    shell.run(0, &format!("mv v/log.redb . && {rollback} v/log.redb && raftlog diff v bare.redb"));

    shell.run(0, "rm -r v && cp -a n1 v");
    shell
        .run(0, "raftlog migrate v v/log.redb.fastlog --to fastlog --other-tables-to v/state.redb");
    shell.run(0, rollback);
    assert_eq!(shell.run(0, "ls v && raftlog diff --quiet n1 v"), "log.redb\n");
}
