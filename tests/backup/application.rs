//! The files that an application keeps beside its log. In `late`, the log is purged, and the state is in
//! `state.bin`. `early` is the same node before its first snapshot.

use serde_json::{Value, json};

use crate::support::archives::unpack;
use crate::support::case::Case;
use crate::support::{names_in, quick_or_ci, raftlog_commands};

const UNCHECKED: &str = "the application's state is not checked";
/// Servers use all but the first for their own files.
const NAMES: [&str; 8] = ["sm", "snapshots", "db", "p", "state_machine", "snap", "wal", "raft"];

fn nodes(format: &str) -> Case {
    let shell = Case::with_two_servers();
    unpack("application-state", &shell.dir);
    if format == "fastlog" {
        for node in ["early", "late"] {
            shell.run(0, &format!("raftlog migrate {node} --to fastlog --in-place"));
            shell.run(0, &format!("raftlog discard {node}"));
        }
    }
    shell
}

fn write_state(shell: &Case, path: &str, value: &str) {
    let state = redb::Database::create(shell.path(path)).unwrap();
    let transaction = state.begin_write().unwrap();
    let table = redb::TableDefinition::<&str, &str>::new("data");
    transaction.open_table(table).unwrap().insert("key", value).unwrap();
    transaction.commit().unwrap();
}

fn verdict(shell: &Case, path: &str) -> Value {
    shell.json(&format!("verify {path}"))["result"]["stores"][0].take()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_backup_names_the_files_that_it_leaves_out() {
    for (format, log) in [("redb", "late/log.redb"), ("fastlog", "late/log.redb.fastlog")] {
        let shell = nodes(format);
        shell.run(0, "echo started > late/app.log");
        for source in [log, "late --exclude state.bin"] {
            shell.prints(3, &format!("rm -f b.tar && raftlog backup {source} b.tar"), "R107");
            shell.prints(3, "raftlog verify b.tar", "left out: state.bin");
            let scope = &verdict(&shell, "b.tar")["backup"]["scope"];
            assert_eq!(scope["left_out"], json!(["state.bin"]), "{source}");
        }
        shell.prints(3, &format!("raftlog backup {log} quiet.tar --quiet"), "state.bin");
        shell.run(0, "raftlog backup late whole.tar --exclude app.log");
        shell.prints(0, "raftlog verify whole.tar", "complete backup");
        shell.prints(0, "raftlog verify whole.tar", UNCHECKED);
        shell.run(0, "echo 1 > late/id && raftlog backup late part.tar --exclude state.bin");
        shell.prints(0, "raftlog verify part.tar", "partial backup");
    }
}

#[test]
fn a_verdict_says_that_the_state_is_not_checked() {
    let shell = nodes(quick_or_ci("redb", "fastlog"));
    for node in ["late", "d-engine-snapshot-cut", "d-engine-state-damaged"] {
        shell.prints(0, &format!("raftlog verify {node}"), UNCHECKED);
    }
    assert_eq!(verdict(&shell, "late")["state_unchecked"], true);
    let of_server = verdict(&shell, "d");
    assert_eq!((&of_server["sound"], of_server.get("state_unchecked")), (&json!(true), None));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_name_beside_the_log_means_anything() {
    for format in ["redb", "fastlog"] {
        let shell = nodes(format);
        shell.run(0, "raftlog backup early early.tar");
        for name in NAMES {
            shell.run(0, "rm -rf node b.tar && cp -a late node && rm node/state.bin");
            shell.run(0, &format!("mkdir node/{name} && cp late/state.bin node/{name}"));
            shell.run(0, "raftlog verify node");
            shell.run(3, &format!("raftlog backup node b.tar --exclude {name}"));
            shell.run(3, "raftlog restore early.tar node --in-place --allow-loss");
            assert!(shell.path("node").join(name).exists(), "{format}, {name}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_suggested_restore_moves_the_later_files_and_nothing_else() {
    for format in ["redb", "fastlog"] {
        let shell = nodes(format);
        shell.run(0, "mkdir early/sm late/sm late/logs && echo 1 | tee early/sm/1.sst early/kv.db");
        shell.run(0, "cd late && echo 2 | tee sm/2.sst kv.db kv.db-wal logs/app.log key.pem");
        let _socket = std::os::unix::net::UnixListener::bind(shell.path("late/api")).unwrap();
        shell.run(0, "raftlog backup early b.tar --exclude '*.pem'");
        let before = names_in(&shell.path("late"));
        let refusal = shell.run(12, "raftlog restore b.tar late --in-place");
        for file in ["late/state.bin", "late/sm/2.sst", "late/kv.db-wal"] {
            assert!(refusal.contains(file), "{refusal}");
        }
        shell.run(0, raftlog_commands(&refusal).last().unwrap());
        shell.run(0, "test -S late/api && test -f late/logs/app.log && test -f late/key.pem");
        shell.run(0, "diff -r early late -x api -x logs -x key.pem -x .raftlog -x log.redb");
        shell.run(0, "raftlog diff b.tar late");
        shell.run(0, "raftlog revert late && rm -r late/.raftlog && test -f late/sm/2.sst");
        assert_eq!(names_in(&shell.path("late")), before);
    }
}

#[test]
fn without_consent_the_later_files_stay_until_the_printed_step() {
    let shell = nodes("redb");
    shell.run(0, "raftlog backup early b.tar");
    let printed = shell.run(3, "raftlog restore b.tar late --in-place --allow-loss entries");
    assert!(printed.contains("state.bin") && shell.path("late/state.bin").exists(), "{printed}");
    shell.run(0, raftlog_commands(&printed).last().unwrap());
    assert_eq!(names_in(&shell.path("late")), [".raftlog", "log.redb"]);
}

#[test]
fn a_node_that_has_not_run_keeps_its_new_files_without_a_warning() {
    let shell = nodes("redb");
    shell.run(0, "raftlog backup late b.tar && echo 1 > late/notes && rm late/state.bin");
    shell.run(0, "raftlog restore b.tar late --in-place --allow-loss other-files");
    assert_eq!(names_in(&shell.path("late")), [".raftlog", "log.redb", "notes", "state.bin"]);
}

#[test]
fn the_node_of_a_fastlog_on_another_disk_can_be_backed_up_alone() {
    let shell = nodes("redb");
    shell.run(0, "mkdir disk && raftlog migrate late/log.redb disk/log --to fastlog --in-place");
    shell.prints(3, "raftlog backup late a.tar", "--alone");
    shell.run(0, "raftlog backup late b.tar --alone && tar tf b.tar data/state.bin");
    shell.prints(0, "raftlog verify b.tar", "partial backup");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_purged_log_that_is_restored_alone_leaves_the_state_in_place() {
    let shell = nodes("redb");
    write_state(&shell, "late/sm.redb", "value");
    shell.run(0, "touch -t 202001010000 late/* && cp -a late before");
    shell.run(0, "raftlog backup late/log.redb log.tar --alone && rm late/log.redb");
    shell.run(0, "raftlog restore log.tar late --in-place --exact --allow-loss all,other-files");
    shell.run(0, "diff -r before late -x .raftlog");

    shell.run(0, "raftlog backup early/log.redb early.tar && touch -t 203701010000 late/state.bin");
    shell.prints(3, "raftlog restore early.tar late/log.redb --in-place --allow-loss", "state.bin");
}

#[test]
fn a_restore_keeps_the_folder_that_a_link_of_the_node_leads_to() {
    let shell = nodes("redb");
    shell.run(0, "mkdir early/db late/real && echo 1 > early/db/kv && echo 2 > late/real/kv");
    shell.run(0, "ln -s real late/db && raftlog backup early b.tar");
    shell.run(0, "raftlog restore b.tar late --in-place --allow-loss all,other-files");
    shell.run(0, "cmp early/db/kv late/db/kv");
}

#[test]
fn a_restore_on_a_copy_does_not_delete_the_log_of_the_original() {
    let shell = nodes("redb");
    shell.run(0, "mkdir ssd && cp late/log.redb ssd && mv late/log.redb before");
    shell.run(0, "ln -s $PWD/ssd/log.redb late && cp -a late trial && raftlog backup early b.tar");
    let restore = "raftlog restore b.tar trial --in-place --allow-loss all,other-files";
    shell.prints(0, restore, "symbolic link");
    shell.run(0, "raftlog discard trial && rm -r trial && cmp before ssd/.raftlog/*/old/log.redb");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_keeps_what_the_backup_could_not_include() {
    let shell = nodes("redb");
    shell.run(0, "mkdir disk && ln -s $PWD/disk early/sm && cp -a early/sm late");
    shell.run(3, "raftlog backup early b.tar --exclude kv.db");
    shell.run(0, "echo 1 | tee late/kv.db late/kv.db-wal && touch -t 203701010000 disk/data");
    shell.prints(
        3,
        "raftlog restore b.tar late --in-place --allow-loss all,other-files",
        "late/sm",
    );
    assert_eq!(names_in(&shell.path("late")), [".raftlog", "kv.db", "kv.db-wal", "log.redb", "sm"]);
}

#[test]
fn a_configuration_file_does_not_make_the_backup_of_a_log_complete() {
    let shell = nodes("redb");
    shell.run(0, "mv late/state.bin . && echo 'id = 1' > late/config.toml");
    shell.prints(3, "raftlog backup late b.tar", "R107");
    shell.prints(3, "raftlog verify b.tar", "nothing that could be the application's state");
}

#[test]
fn a_state_machine_behind_a_link_is_restored_with_its_log() {
    let shell = nodes("redb");
    shell.run(0, "mkdir disk && echo 1 > disk/other && rm late/state.bin");
    write_state(&shell, "disk/sm.redb", "early");
    shell.run(0, "ln -s $PWD/disk/sm.redb early && cp -a early/sm.redb late");
    shell.run(0, "raftlog backup early b.tar && cp disk/sm.redb early-state");
    write_state(&shell, "disk/sm.redb", "late");
    shell.run(0, "cp disk/sm.redb late-state");

    let refusal = shell.run(12, "raftlog restore b.tar late --in-place");
    shell.prints(0, raftlog_commands(&refusal).last().unwrap(), "disk/sm.redb");
    shell.run(0, "test -L late/sm.redb && cmp early-state disk/sm.redb && test -f disk/other");
    shell.run(0, "raftlog revert late && cmp late-state disk/sm.redb");
}

#[test]
fn the_original_gets_its_log_back_after_a_converted_copy_was_deleted() {
    let shell = nodes("redb");
    shell.run(0, "mkdir ssd && cp late/log.redb ssd && mv late/log.redb before");
    shell.run(0, "ln -s $PWD/ssd/log.redb late && cp -a late trial");
    shell.run(0, "raftlog migrate trial --in-place --allow-loss other-files && rm -r trial");
    shell.prints(1, "raftlog verify late", "copy that file over the placeholder");
    shell.run(0, "cp ssd/.raftlog/*/old/log.redb late/log.redb && cmp before ssd/log.redb");
    shell.run(0, "raftlog verify late --before-start");
}
