//! The file that a conversion to FastLog has given to the state machine.

use redb::{Database, TableDefinition};

use crate::support::archives::unpack;
use crate::support::case::Case;
use crate::support::fixtures;
use crate::support::lock::ServerLock;

/// A node `v` with a purged log in `v/raft`, whose state machine was moved to `state`.
fn split_to(state: &str) -> Case {
    let shell = Case::with_two_servers();
    unpack("1-shared-file", &shell.dir);
    shell.run(0, "mkdir -p v/raft v/sm disk && cp n1/log.redb v/raft");
    shell.run(0, &format!("raftlog migrate v --to fastlog --in-place --other-tables-to {state}"));
    shell
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_old_files_are_kept_while_the_state_machine_is_damaged_or_missing() {
    for state in ["v/raft/state.redb", "v/state.redb", "v/sm/kv", "disk/state.redb"] {
        let shell = split_to(state);
        shell.run(0, &format!("raftlog verify v && cp {state} intact"));
        for (damage, code) in [("truncate -s 5000", 1), ("truncate -s 0", 1), ("rm", 3)] {
            shell.run(0, &format!("cp intact {state} && {damage} {state}"));
            shell.prints(code, "raftlog verify v --json", "R118");
            shell.run(12, "raftlog discard v");
            shell.run(3, "raftlog backup v - > b.tgz");
        }
        shell.run(0, &format!("cp intact {state} && raftlog discard v && raftlog verify v"));
        shell.run(1, &format!("truncate -s 5000 {state} && raftlog verify v"));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_emptied_state_machine_is_not_taken_for_a_lost_log() {
    let shell = split_to("v/raft/state.redb");
    shell.run(0, "truncate -s 0 v/raft/state.redb");
    shell.prints(1, "raftlog verify v", "the state machine is unusable");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_page_is_found_without_the_journal_and_in_a_backup() {
    let shell = split_to("v/state.redb");
    shell.run(0, "raftlog discard v && sed -i s/last_applied/last_Applied/g v/state.redb");
    shell.prints(1, "raftlog verify v --before-start", "R118");
    shell.prints(3, "raftlog backup v live.tar --live", "R118");
    shell.prints(3, "raftlog backup v b.tar", "R118");
    shell.run(12, "raftlog restore b.tar v --in-place --allow-loss");
    shell.prints(1, "raftlog verify b.tar", "R118");
    shell.run(0, "raftlog verify v --alone && raftlog backup v c.tar --alone");
    let _application = ServerLock::on(shell.path("v/state.redb"));
    shell.run(0, "raftlog verify v");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_backup_says_that_it_lacks_the_state_machine() {
    let shell = split_to("v/state.redb");
    shell.run(0, "raftlog backup v whole.tar && raftlog verify whole.tar");
    for source in ["v --exclude state.redb", "v/raft", "v/raft --live"] {
        shell.prints(3, &format!("rm -f b.tar && raftlog backup {source} b.tar"), "R107");
        shell.prints(1, "raftlog verify b.tar", "R107");
        shell.run(3, "rm -rf new && raftlog restore b.tar new");
    }
    shell.run(0, "raftlog backup v/raft alone.tar --alone && raftlog verify alone.tar");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_renamed_state_machine_is_recognised_by_its_tables() {
    let shell = split_to("v/state.redb");
    shell.run(0, "mv v/state.redb v/kv.db && raftlog verify v && raftlog backup v b.tar");
    // An old copy of the shared file has these tables too.
    shell.prints(
        3,
        "cp n1/log.redb v/raft/log.redb.bak && rm v/kv.db && raftlog verify v --json",
        "R118",
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_does_not_pass_for_the_state_machine_of_a_running_application() {
    let shell = split_to("v/state.redb");
    let _application = ServerLock::on(shell.path("v/raft/log.redb.fastlog/anchor.fastlog"));
    shell.run(11, "raftlog verify v");
    shell.run(0, "raftlog discard v --dry-run && mkdir v/bak && mv v/state.redb v/bak");
    shell.prints(3, "raftlog verify v --live", "R118");
    shell.run(12, "raftlog discard v");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn each_log_in_a_backup_needs_its_own_state_machine() {
    let shell = split_to("v/raft/state.redb");
    shell
        .run(0, "raftlog discard v && mv v/raft v/g1 && cp -a v/g1 v/g2 && raftlog backup v b.tar");
    for group in ["g1", "g2"] {
        shell.prints(
            3,
            &format!("raftlog backup v {group}.tar --exclude {group}/state.redb"),
            "R107",
        );
    }
}

#[test]
fn another_file_with_the_name_of_the_state_machine_is_no_fault() {
    let shell = split_to("v/sm/data");
    shell.run(0, "raftlog discard v && echo text > v/data && raftlog verify v");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_copy_of_a_node_neither_checks_nor_takes_the_state_machine_of_the_original() {
    let shell = Case::with_two_servers();
    unpack("1-shared-file", &shell.dir);
    shell.run(0, "mkdir -p v/log v/sm && cp n1/log.redb v/log");
    shell
        .run(0, "raftlog migrate v/log/log.redb --to fastlog --in-place --other-tables-to v/sm/kv");
    shell.prints(1, "cp -a v c && truncate -s 5000 c/sm/kv && raftlog verify c", "R118");
    shell.run(0, "raftlog discard v && rm -r c && cp -a v c && cp v/sm/kv before");
    let rollback = "--to redb --in-place --other-tables-from v/sm/kv";
    shell.prints(0, &format!("raftlog migrate c {rollback}"), "stays in place");
    shell.run(0, "cmp before v/sm/kv");
    shell.run(0, &format!("raftlog migrate v {rollback} && test ! -e v/sm/kv"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_state_machine_is_noticed_while_the_application_runs() {
    for state in ["v/state.redb", "disk/state.redb"] {
        let shell = split_to(state);
        shell.run(0, &format!("sed s/last_applied/last_Applied/g {state} > damaged"));
        let _log = ServerLock::on(shell.path("v/raft/log.redb.fastlog/anchor.fastlog"));
        let _state = ServerLock::on(shell.path(state));
        shell.run(0, "raftlog verify v --live && raftlog discard v --dry-run");
        shell.run(0, &format!("cat damaged > {state}"));
        shell.prints(1, "raftlog verify v --live", "R118");
        shell.run(12, "raftlog discard v");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_rollback_of_a_copy_inside_the_node_leaves_its_state_machine() {
    for copy in ["v/raft/trial.fastlog", "v/trial.fastlog", "v/sm/log.redb.fastlog"] {
        let shell = split_to("v/raft/state.redb");
        shell.run(0, &format!("cp -a v/raft before && cp -a v/raft/log.redb.fastlog {copy}"));
        let flags = "--to redb --in-place --other-tables-from v/raft/state.redb";
        shell.run(0, &format!("raftlog migrate {copy} {flags} || test $? = 3"));
        for name in ["state.redb", "log.redb", "log.redb.fastlog"] {
            shell.run(0, &format!("diff -r before/{name} v/raft/{name}"));
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_does_not_retire_a_state_machine_on_another_disk_after_the_original_has_moved() {
    let shell = split_to("disk/state.redb");
    shell.run(0, "raftlog discard v && cp -a v c && mv v moved");
    shell.run(0, "raftlog migrate c --to redb --in-place --other-tables-from disk/state.redb");
    shell.run(0, "raftlog verify moved");
}

/// A node `v` whose folder `v/link` is on another disk, converted with these `paths`.
fn with_link(log: &str, paths: &str) -> Case {
    let shell = Case::with_two_servers();
    unpack("1-shared-file", &shell.dir);
    shell.run(0, &format!("mkdir v disk && ln -s $PWD/disk v/link && cp n1/log.redb {log}"));
    shell.run(0, &format!("raftlog migrate {log} {paths} --to fastlog --in-place"));
    shell.run(0, &format!("raftlog discard {log} --move-to old"));
    shell
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_fastlog_or_a_state_machine_behind_a_link_is_backed_up_and_restored() {
    let shell = with_link("v/log.redb", "v/link/fl --other-tables-to v/state.redb");
    shell.run(0, "raftlog backup v b.tar && raftlog restore b.tar new && raftlog verify new");

    let shell = with_link("v/log.redb", "--other-tables-to v/link/state.redb");
    shell.run(0, "raftlog backup v b.tar && rm -r v/*.fastlog && echo lost > disk/state.redb");
    shell.run(0, "raftlog restore b.tar v --in-place --allow-loss && raftlog verify v");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_frees_the_path_of_a_fastlog_on_another_disk() {
    let shell = with_link("v/log.redb", "disk/fl --other-tables-to v/state.redb");
    shell.run(0, "rm v/link && cp -a v c");
    shell.run(12, "raftlog migrate c --to redb --in-place --other-tables-from c/state.redb");
    shell.run(0, "cp -a disk/fl c && raftlog migrate c --to redb --in-place --other-tables-from c/state.redb");
    shell.run(0, "raftlog migrate v --to redb --in-place --other-tables-from v/state.redb");
    shell.run(0, "test ! -e disk/fl && raftlog revert v && raftlog verify v");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_does_not_change_the_original_through_a_link() {
    let shell = Case::with_two_servers();
    unpack("1-shared-file", &shell.dir);
    shell.run(0, "mkdir v disk && ln -s $PWD/disk v/raft && cp n1/log.redb disk");
    let in_place = "--in-place --allow-loss other-files";
    shell.out(&format!("migrate v {in_place} --other-tables-to v/raft/state.redb"));
    shell.run(0, "raftlog discard v && cp -a v c");
    shell.raftlog(
        12,
        &format!("migrate c --to redb {in_place} --other-tables-from c/raft/state.redb"),
    );
    shell.out(&format!("migrate v --to redb {in_place} --other-tables-from v/raft/state.redb"));
}

#[test]
fn an_empty_split_of_an_earlier_release_is_no_fault() {
    let shell = Case::with_two_servers();
    let archive = fixtures().join("embedding/7-purge-table.tar.gz");
    shell.run(0, &format!("mkdir v && tar xzf {} -C v && raftlog verify v", archive.display()));
}

#[test]
fn the_old_files_are_found_from_the_node_if_the_fastlog_is_in_another_folder() {
    let shell = Case::with_two_servers();
    unpack("1-shared-file", &shell.dir);
    shell.run(0, "mkdir -p v/db v/fast && cp n1/log.redb v/db");
    let flags = "--to fastlog --in-place --other-tables-to v/db/state.redb";
    shell.run(0, &format!("raftlog migrate v/db/log.redb v/fast/log {flags}"));
    shell.run(0, "raftlog discard v && test ! -e v/db/.raftlog && raftlog verify v");
}

#[test]
fn another_kind_of_database_does_not_block_the_start_that_records_it() {
    let shell = split_to("v/state.redb");
    shell.prints(3, "printf 'SQLite format 3\\0' > v/state.redb && raftlog verify v", "R118");
    shell.run(0, "raftlog verify v --before-start");
    shell.run(12, "raftlog discard v");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_of_a_copy_does_not_replace_the_state_machine_of_the_original() {
    let shell = with_link("v/log.redb", "--other-tables-to v/link/state.redb");
    shell.run(0, "raftlog backup v b.tar && cp -a v c && echo later >> disk/state.redb");
    shell.prints(12, "raftlog restore b.tar c --in-place --allow-loss", "cp -aL");
    shell.run(0, "raftlog restore b.tar v --in-place --allow-loss");
}

#[test]
fn an_unrelated_file_is_neither_verified_nor_merged_as_the_state_machine() {
    let shell = Case::empty();
    shell.run(0, &format!("mkdir v && cp {}/rust-app/raft.redb v", fixtures().display()));
    put_row(&shell, "v/raft.redb", "orders");
    shell.run(0, "raftlog migrate v --in-place --other-tables-to v/state.redb");
    shell.run(0, "mv v/state.redb own.redb");
    put_row(&shell, "v/state.redb", "thumbnails");
    shell.prints(3, "raftlog verify v", "none of the tables");
    shell.prints(12, "raftlog rollback v", "none of the tables");
    shell.run(0, "raftlog revert v --dry-run");
    for change in ["true", ": > v/state.redb"] {
        let printed = shell.run(12, &format!("{change} && raftlog rollback v"));
        assert!(!printed.contains("--other-tables-from v/state.redb"), "{printed}");
    }

    shell.run(0, "cp own.redb v/state.redb");
    put_row(&shell, "v/state.redb", "thumbnails");
    shell.run(0, "raftlog verify v && raftlog rollback v");
}

fn put_row(shell: &Case, file: &str, table: &str) {
    let database = Database::create(shell.path(file)).unwrap();
    let transaction = database.begin_write().unwrap();
    let table = TableDefinition::<&str, &str>::new(table);
    transaction.open_table(table).unwrap().insert("key", "value").unwrap();
    transaction.commit().unwrap();
}

#[test]
fn neither_a_revert_nor_a_restore_drops_rows_that_no_entry_explains() {
    const SPLIT: &str = "raftlog migrate v --in-place --other-tables-to v/state.redb";
    const BACK_UP: &str = "raftlog backup v b.tar";
    const RESTORE: &str = "raftlog restore b.tar v --in-place";
    let cases = [
        (SPLIT.to_owned(), "state.redb", "raftlog revert v"),
        (format!("{SPLIT} && raftlog rollback v"), "raft.redb", "raftlog revert v"),
        (BACK_UP.to_owned(), "raft.redb", RESTORE),
        (format!("{BACK_UP} && {SPLIT}"), "state.redb", RESTORE),
        (format!("{SPLIT} && {BACK_UP}"), "state.redb", RESTORE),
    ];
    for (history, file, command) in cases {
        let shell = Case::empty();
        shell.run(0, &format!("mkdir v && cp {}/rust-app/raft.redb v", fixtures().display()));
        put_row(&shell, "v/raft.redb", "orders");
        shell.run(0, &history);
        let file = format!("v/{file}");
        // The application rewrites a row with the value that it had.
        put_row(&shell, &file, "orders");
        shell.run(0, &format!("{command} --dry-run"));

        put_row(&shell, &file, "local_settings");
        let loss = if command == RESTORE { "local_settings" } else { "only the node's state file" };
        shell.prints(12, command, loss);
        shell.run(0, &format!("{command} --allow-loss entries"));
    }
}

#[test]
fn a_backup_of_only_the_converted_log_does_not_replace_the_other_rows() {
    let shell = Case::empty();
    shell.run(0, &format!("mkdir v && cp {}/rust-app/raft.redb v", fixtures().display()));
    shell.run(0, "cp -a v only && raftlog migrate only --in-place && raftlog backup only b.tar");
    shell.run(0, "raftlog restore b.tar v --in-place --dry-run");

    put_row(&shell, "v/raft.redb", "orders");
    for form in ["true", "raftlog migrate v --in-place --other-tables-to v/state.redb"] {
        shell.run(0, form);
        shell.prints(12, "raftlog restore b.tar v --in-place", "only the node's state file has");
    }
}
