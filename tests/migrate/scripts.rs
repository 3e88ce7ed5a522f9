//! The scripts for one node rehearse before the stop, and leave all that can wait until after the start.

use std::fs;

use raftlog::model::{Entry, LogIndex, Term};
use raftlog::store::Format;

use crate::keys::install_client;
use crate::support::case::Case;
use crate::support::stores::{write_bolt_entries, write_large_log};
use crate::support::{fixtures, names_in, raftlog_path, strace, text};

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/packaging/scripts");
const FORTH: &str = "to-fastlog.sh";
const BACK: &str = "to-redb.sh";
/// Keeps the log open and locked, until `stop` or the end of the shell.
const RUNNING: &str = "exec 9<> n/raft.redb; flock 9; sleep 600 >&- 2>&- & exec 9>&-
    export NODE=$!; trap 'kill $NODE 2> /dev/null || true; wait' EXIT;";

/// Records each call of raftlog in `calls`. The script is killed before the call that contains `$KILL_AT`.
fn recording_raftlog() -> String {
    let record = r#"echo "$*" >> calls; case $* in *"${KILL_AT-never}"*) kill -9 "$(cat pid)"; exit ;; esac"#;
    format!(r#"{record}; exec '{}' "$@""#, raftlog_path())
}

/// The node `n`, and its unchanged copy `original`.
fn node() -> Case {
    let case = Case::empty();
    case.run(
        0,
        "mkdir -p backups n/snapshots n/empty; echo state > n/snapshots/1; chmod 640 n/snapshots/1",
    );
    fs::copy(fixtures().join("rust-app/raft.redb"), case.path("n/raft.redb")).unwrap();
    case.run(0, "cp -a n original");
    install_client(&case.dir, "raftlog", &recording_raftlog());
    install_client(
        &case.dir,
        "stop",
        "echo STOP >> calls; [ -z \"$NODE\" ] || { kill $NODE; flock n/raft.redb true; }",
    );
    install_client(&case.dir, "start", "echo START >> calls; echo later >> n/snapshots/1");
    case
}

/// `before` is a command with its semicolon, or sets variables.
fn script(before: &str, name: &str) -> String {
    format!(
        "export PATH=$PWD/bin:$PATH DATA=n LOG=n/raft.redb BACKUPS=backups STOP=stop START=start; : > calls
        {before} sh -c 'echo $$ > pid; exec sh \"$0\"' '{SCRIPTS}/{name}' || exit"
    )
}

/// Writes to a table of the state machine.
fn add_order(database: &redb::Database, number: u64) {
    let transaction = database.begin_write().unwrap();
    let orders = redb::TableDefinition::<&str, u64>::new("orders");
    transaction.open_table(orders).unwrap().insert("last", number).unwrap();
    transaction.commit().unwrap();
}

fn calls(case: &Case) -> Vec<String> {
    let calls = fs::read_to_string(case.path("calls")).unwrap();
    calls.lines().map(|call| call.split(' ').next().unwrap().to_owned()).collect()
}

fn while_stopped(case: &Case) -> Vec<String> {
    calls(case)
        .into_iter()
        .skip_while(|call| call != "STOP")
        .take_while(|call| call != "START")
        .collect()
}

#[track_caller]
fn assert_converted(case: &Case) {
    case.run(0, "raftlog verify --strict n; raftlog diff n original; test -d n/raft.redb.fastlog");
    case.run(
        0,
        "raftlog restore backups/node.tar.gz restored --exact; diff -r restored original; rm -r restored",
    );
    case.run(0, "cmp backups/n.before-1/raft.redb original/raft.redb; test ! -e backups/node.copy; test ! -e n/.raftlog");
}

#[test]
fn a_stopped_node_is_only_copied_and_converted() {
    let case = node();
    case.prints(0, &script(RUNNING, FORTH), "converted through index 350");
    assert_eq!(while_stopped(&case), ["STOP", "backup", "migrate"]);
    assert_converted(&case);
    assert_eq!(names_in(&case.path("backups")), ["n.before-1", "node.tar.gz"]);

    case.run(0, &script("cp -a n converted;", BACK));
    assert_eq!(while_stopped(&case), ["STOP", "backup", "migrate"]);
    assert_eq!(names_in(&case.path("n")), names_in(&case.path("original")));
    case.run(
        0,
        "raftlog diff n original; raftlog restore backups/node-before-the-way-back.tar.gz restored --exact",
    );
    case.run(0, "diff -r restored converted; test ! -e backups/node-before-the-way-back.copy");
}

#[test]
fn the_archive_of_a_copy_equals_that_of_the_stopped_node() {
    for before in [":", "raftlog migrate n --to fastlog --in-place"] {
        let case = node();
        case.run(0, &format!("{before}; SOURCE_DATE_EPOCH=1 raftlog backup n direct.tar.gz"));
        let report = case.report(0, "backup n later.tar.gz --copy-to copy");
        assert!(!case.path("later.tar.gz").exists());
        let step = report["next"][0]["command"].as_str().unwrap();
        case.run(
            0,
            &format!(
                "rm -r n/*; {RUNNING} SOURCE_DATE_EPOCH=1 {step}; cmp direct.tar.gz later.tar.gz"
            ),
        );
        assert_eq!(case.stdout(0, "stat -c %a copy"), "700\n");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_entries_of_a_large_log_are_checked_when_its_copy_is_packed() {
    const MIB: usize = 1 << 20;
    let case = Case::empty();
    for (node, payload_bytes) in [("small", 1), ("large", MIB)] {
        let payload = vec![7; payload_bytes];
        let with_falling_term = |index| Entry::command(LogIndex(index), Term(20 - index), &payload);
        let entries = Vec::from_iter((1..=17).map(with_falling_term));
        fs::create_dir(case.path(node)).unwrap();
        write_bolt_entries(&case.path(node).join("raft.db"), &entries, None);
    }
    case.says("backup small small.tar --copy-to copy", 3, &["R102"]);
    assert!(!case.path("copy").exists());
    case.says("backup large large.tar --copy-to copy", 0, &["check the copy"]);
    case.says("backup large large.tar --from-copy copy", 3, &["R102"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_copy_of_a_large_log_makes_no_pass_over_its_entries() {
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    let log = case.path("n/raft.redb");
    write_large_log(Format::Redb, &log, 24_000, 900);
    let paths = ["n", "n.tar", "copy"].map(|name| case.path(name));
    let [node, archive, copy] = paths.each_ref().map(|path| text(path));
    let arguments = ["backup", node, archive, "--copy-to", copy];
    let Some(read_bytes) = strace::bytes_read_from(&log, &arguments) else { return };
    assert!(case.path("copy").exists());
    // Once for the copy and once for its comparison. Opening the log reads some pages.
    let times = read_bytes as f64 / fs::metadata(&log).unwrap().len() as f64;
    assert!(times < 2.5, "the log was read {times} times");
}

/// Gives the node a state of 4 MiB, which is large enough for a precopy.
const LARGE_STATE: &str = "head -c 4194304 /dev/urandom > n/snapshots/large";
const PRECOPY: &str = "raftlog backup n n.tar --precopy-for copy";
const COPY: &str = "raftlog backup n n.tar --copy-to copy";

#[test]
fn a_copy_equals_the_stopped_node_whatever_has_changed_since_its_precopy() {
    let overwrite = "dd of=n/snapshots/large bs=300k seek=3 count=2 conv=notrunc";
    let changes = [
        format!("{overwrite} if=/dev/urandom"),
        format!("{overwrite} if=/dev/zero"),
        "echo more >> n/snapshots/large".to_owned(),
        "truncate -s 1000 n/snapshots/large; truncate -s 5M n/snapshots/large".to_owned(),
        ": > n/snapshots/large".to_owned(),
        "mv n/snapshots/large n/snapshots/renamed".to_owned(),
        "chmod 604 n/snapshots/large".to_owned(),
        // An interrupted precopy.
        "truncate -s 70000 copy.precopy/*".to_owned(),
    ];
    for change in changes {
        let case = node();
        case.run(0, &format!("{LARGE_STATE}; {RUNNING} {PRECOPY}"));
        assert_eq!(names_in(&case.path("copy.precopy")).len(), 1);
        assert_eq!(case.stdout(0, "stat -c %a copy.precopy"), "700\n");
        case.run(0, &format!("{change}; flock n/raft.redb true; {COPY}; diff -r n copy/data"));
        let attributes = "find . -printf '%p %m %U\\n' | sort";
        let attributes_in = |dir| case.stdout(0, &format!("cd {dir}; {attributes}"));
        assert_eq!(attributes_in("copy/data"), attributes_in("n"), "{change}");
        assert!(!case.path("copy.precopy").exists(), "{change}");
    }
}

#[test]
fn the_update_of_a_precopy_reads_no_holes_and_empties_new_ones() {
    let case = node();
    let punch = "fallocate --punch-hole -o 1M -l 1M n/snapshots/large";
    case.run(0, &format!("{LARGE_STATE}; truncate -s 64M n/snapshots/large; {PRECOPY}"));
    case.run(0, &format!("{punch}; echo end >> n/snapshots/large"));
    let paths = ["n", "n.tar", "copy", "n/snapshots/large"].map(|name| case.path(name));
    let [node, archive, copy, large] = &paths;
    let arguments = ["backup", text(node), text(archive), "--copy-to", text(copy)];
    let Some(read_bytes) = strace::bytes_read_from(large, &arguments) else { return };
    assert!(read_bytes < 16 << 20, "{read_bytes}");
    case.run(0, "diff -r n copy/data");
}

#[test]
fn a_precopy_that_others_can_reach_is_not_updated() {
    let exposures = [
        "ln copy.precopy/* seen",
        "name=$(ls copy.precopy/*); mv $name seen; ln -s ../seen $name",
        "chmod 755 copy.precopy; exec 3< \"$(ls copy.precopy/*)\"; ln -s /dev/fd/3 seen",
    ];
    for exposure in exposures {
        let case = node();
        case.run(0, &format!("{LARGE_STATE}; cp n/snapshots/large before; {PRECOPY}"));
        let check = "diff -r n copy/data; cmp seen before";
        case.run(0, &format!("{exposure}; {LARGE_STATE}; {COPY}; {check}"));
    }
}

#[test]
fn other_files_in_the_place_of_the_precopies_stay() {
    let case = node();
    case.run(0, &format!("{LARGE_STATE}; mkdir copy.precopy; echo mine > copy.precopy/notes"));
    case.run(14, PRECOPY);
    case.run(0, &format!("{COPY}; diff -r n copy/data"));
    assert_eq!(names_in(&case.path("copy.precopy")), ["notes"]);
}

#[test]
fn the_scripts_copy_large_files_before_the_stop_and_leave_no_precopy() {
    let case = node();
    case.run(0, &format!("{LARGE_STATE}; cp -a n/snapshots/large original/snapshots"));
    install_client(&case.dir, "failing-stop", "ls backups/*.precopy/* > precopied; exit 5");
    case.run(5, &script(&format!("{RUNNING} STOP=failing-stop"), FORTH));
    assert_eq!(case.stdout(0, "wc -l < precopied"), "1\n");
    assert!(names_in(&case.path("backups")).is_empty());

    install_client(&case.dir, "interrupted-stop", "kill -TERM \"$(cat pid)\"");
    let before = format!("flock n/raft.redb true; {RUNNING} STOP=interrupted-stop");
    case.prints(143, &script(&before, FORTH), "interrupted during STOP");
    assert!(names_in(&case.path("backups")).is_empty());

    case.run(0, &script(&format!("flock n/raft.redb true; {RUNNING}"), FORTH));
    assert_eq!(while_stopped(&case), ["STOP", "backup", "migrate"]);
    assert_converted(&case);
    assert_eq!(names_in(&case.path("backups")), ["n.before-1", "node.tar.gz"]);
}

#[test]
fn a_script_does_not_stop_the_node_after_its_precopy_was_killed() {
    let case = node();
    let killed = "case $* in *--precopy-for*) kill -TERM $$ ;; esac";
    install_client(&case.dir, "raftlog", &format!("{killed}; {}", recording_raftlog()));
    case.run(143, &script(RUNNING, FORTH));
    assert!(while_stopped(&case).is_empty());
}

#[test]
fn a_quiet_copy_names_no_archive_that_does_not_exist() {
    let case = node();
    assert_eq!(case.run(0, "raftlog backup n backups --quiet --copy-to copy"), "");
    let archive = case.stdout(0, "raftlog backup n backups --quiet --from-copy copy");
    assert!(case.path(archive.trim_end()).is_file(), "{archive}");
}

#[test]
fn a_script_says_that_raftlog_is_not_installed() {
    for name in [FORTH, BACK] {
        let settings = "DATA=n LOG=n/raft.redb BACKUPS=backups PATH=$PWD/backups";
        let line = format!("{settings} /bin/sh '{SCRIPTS}/{name}'");
        node().prints(2, &line, "There is no such command: raftlog");
    }
}

#[test]
fn a_node_is_not_copied_while_it_runs_or_if_it_has_a_link() {
    let case = node();
    let printed = case.run(11, &format!("{RUNNING} raftlog backup n b.tar.gz --copy-to copy"));
    let mut hints = printed.lines().filter(|line| line.starts_with("hint:"));
    assert!(hints.all(|hint| !hint.ends_with("--live")), "{printed}");
    case.run(0, "mkdir disk; mv n/raft.redb disk; ln -s ../disk/raft.redb n");
    case.run(
        0,
        "raftlog backup n b.tar.gz --copy-to copy; test ! -e copy; raftlog diff b.tar.gz original",
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_script_that_was_killed_at_any_step_can_be_run_again() {
    for step in ["--copy-to", "--from-copy", "discard"] {
        let case = node();
        for name in [FORTH, BACK] {
            case.run(137, &script(&format!("KILL_AT={step}"), name));
            case.run(0, &script("", name));
            assert!(calls(&case).contains(&"START".to_owned()), "{name} {step}");
            if name == FORTH {
                assert_converted(&case);
            }
        }
        case.run(0, "raftlog diff n/raft.redb original; raftlog verify backups/node-before-the-way-back.tar.gz");
        assert_eq!(names_in(&case.path("n")), names_in(&case.path("original")));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_copy_of_an_earlier_run_is_kept_but_not_packed() {
    let case = node();
    case.run(
        0,
        "raftlog backup n unused.tar.gz --copy-to backups/node.copy; touch n/new original/new",
    );
    case.run(0, &script("", FORTH));
    assert_converted(&case);
    case.run(0, "cmp backups/interrupted.*/node.copy/data/raft.redb original/raft.redb");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_backup_is_completed_if_the_start_fails() {
    let case = node();
    case.run(1, &script("START=false", FORTH));
    assert_converted(&case);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_missing_consent_is_found_while_the_node_runs() {
    let case = node();
    add_order(&redb::Database::open(case.path("n/raft.redb")).unwrap(), 0);

    case.prints(12, &script(RUNNING, FORTH), "set STATE");
    assert!(while_stopped(&case).is_empty());
    let plan = "raftlog runbook redb-to-fastlog --nodes n=$PWD/n > book.sh; LOG=raft.redb BACKUPS=backups HEALTH=true sh book.sh plan";
    case.prints(12, &format!("{RUNNING} {plan}"), "set STATE");
    case.run(0, &format!("{RUNNING} export STATE=state.redb; {plan}"));

    let without_live_copy = format!("{RUNNING} export TMPDIR=/nonexistent;");
    case.prints(0, &format!("{without_live_copy} {plan}"), "no live copy");
    case.prints(12, &script(&without_live_copy, FORTH), "no live copy");
    assert_eq!(while_stopped(&case), ["STOP", "backup", "migrate"]);
    assert!(names_in(&case.path("backups")).is_empty());
    case.run(0, &script(&format!("{without_live_copy} STATE=n/state.redb"), FORTH));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn missing_space_is_found_while_the_node_runs_and_little_space_is_enough() {
    if !Case::empty().attempt("unshare -rm mount -t tmpfs none .").status.success() {
        return skipped_tests::skip("a tmpfs cannot be mounted here");
    }
    // The log has 80 KiB, and its archive less than 10 KiB.
    let small_node = |kib: u32| format!("mount -t tmpfs -o size={kib}k none n; cp -a original/. n");
    let cases = [
        ("mount -t tmpfs -o size=4k none backups; echo > backups/full".to_owned(), 14),
        ("mount -t tmpfs -o size=100k none backups".to_owned(), 0),
        (small_node(120), 14),
        (small_node(400), 0),
    ];
    for (mount, code) in cases {
        let case = node();
        fs::write(case.path("all.sh"), script(&format!("{mount}; {RUNNING}"), FORTH)).unwrap();
        case.run(code, "unshare -rm sh -e all.sh");
        assert_eq!(while_stopped(&case).is_empty(), code != 0, "{mount}");
        let frees_space_first = mount == small_node(400);
        assert_eq!(
            while_stopped(&case).contains(&"discard".to_owned()),
            frees_space_first,
            "{mount}"
        );
    }
}

#[test]
fn a_strict_conversion_changes_no_log_with_a_warning() {
    let case = node();
    case.run(0, "raftlog migrate n --to fastlog --in-place --strict; yes | head -c 300 >> n/raft.redb.fastlog/00000001.seg");
    let refusal = case.report(1, "migrate n --to redb --in-place --strict");
    assert!(case.path("n/raft.redb.fastlog").is_dir());
    for step in 0..2 {
        case.run(3, refusal["next"][step]["command"].as_str().unwrap());
    }
}

#[test]
fn the_copy_is_packed_if_the_data_directory_is_a_link() {
    let case = node();
    case.run(0, &script("mkdir disk; mv n disk; ln -s disk/n n;", FORTH));
    assert_converted(&case);
    case.run(0, &script("cp -a disk/n converted; DATA=n/", BACK));
    case.run(0, "raftlog restore backups/node-before-the-way-back.tar.gz restored --exact; diff -r restored converted");
}

#[test]
fn a_node_with_a_damaged_state_machine_is_not_converted() {
    let case = node();
    case.run(1, &script("head -c 9000 n/raft.redb > n/state.redb;", FORTH));
    case.run(0, "cmp n/raft.redb original/raft.redb; ! grep -e STOP -e START calls");
}

#[test]
fn a_copy_is_packed_only_for_its_node_and_only_whole() {
    let case = node();
    case.run(
        0,
        "SOURCE_DATE_EPOCH=86400 raftlog backup original b.tar.gz --copy-to backups/node.copy",
    );
    case.prints(12, "raftlog backup n b.tar.gz --from-copy backups/node.copy", "a copy of");
    case.prints(12, &script("raftlog migrate n --in-place;", FORTH), "another node");
    assert!(!calls(&case).contains(&"START".to_owned()));

    let pack = "raftlog backup original b.tar.gz --from-copy backups/node.copy";
    case.prints(0, &format!("{pack}; tar xOf b.tar.gz MANIFEST.json; rm b.tar.gz"), "1970-01-02");
    case.prints(12, &format!("rm backups/node.copy/data/snapshots/1; {pack}"), "have changed");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_resumed_script_does_not_start_a_running_node_again() {
    let case = node();
    case.run(137, &script("KILL_AT=--from-copy", FORTH));
    let running = RUNNING.replace("n/raft.redb", "n/raft.redb.fastlog/anchor.fastlog");
    case.run(0, &script(&running, FORTH));
    assert!(!calls(&case).contains(&"START".to_owned()));
    assert_converted(&case);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_is_rehearsed_while_the_state_machine_writes() {
    let case = node();
    add_order(&redb::Database::open(case.path("n/raft.redb")).unwrap(), 0);
    case.run(0, &script("STATE=n/state.redb", FORTH));
    let state = redb::Database::open(case.path("n/state.redb")).unwrap();
    let rehearsal = "raftlog migrate n/raft.redb.fastlog --to redb --in-place --other-tables-from n/state.redb --dry-run --live";
    std::thread::scope(|scope| {
        let operator = scope.spawn(|| case.run(0, &[rehearsal; 5].join("; ")));
        for number in (1..).take_while(|_| !operator.is_finished()) {
            add_order(&state, number);
            std::thread::sleep(std::time::Duration::from_millis(10));
        }
    });
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_script_keeps_its_copy_until_an_interrupted_conversion_is_finished() {
    let case = node();
    case.run(0, "raftlog backup n unused.tar.gz --copy-to backups/node.copy");
    if !case.attempt("strace -o /dev/null true").status.success() {
        return skipped_tests::skip("strace does not work here");
    }
    let is_unfinished = |call: u32| {
        let kill = format!("strace -f -o /dev/null -e inject=/rename:signal=KILL:when={call}");
        case.run(
            137,
            &format!("rm -r n; cp -a original n; {kill} raftlog migrate n --in-place || exit"),
        );
        case.json("verify n")["findings"].to_string().contains("R137")
    };
    assert!((1..10).any(is_unfinished));
    // An interrupted split may already have installed the file that STATE names.
    case.prints(1, &script("touch state.redb; STATE=state.redb", FORTH), "raftlog repair");
    case.prints(1, &script("", FORTH), "raftlog repair");
    assert!(while_stopped(&case).is_empty());
    case.run(0, &script("raftlog repair n --in-place;", FORTH));
    assert_converted(&case);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_commands_see_the_data_directory_if_the_log_is_elsewhere() {
    let case = node();
    install_client(&case.dir, "start", "test $DATA = n");
    case.run(0, &script("mkdir disk; NEW_LOG=disk/log", FORTH));
    case.run(0, &script("", BACK));
    case.run(0, "raftlog diff n original");
}

#[test]
fn both_scripts_contain_the_current_shared_steps() {
    let update =
        format!("cp -R '{SCRIPTS}' updated; sh updated/update; diff -r '{SCRIPTS}' updated");
    assert!(Case::empty().attempt(&update).status.success(), "run packaging/scripts/update");
}

/// Each script, with a node that it can convert and an empty `backups`.
fn both_directions() -> [(&'static str, Case); 2] {
    let converted = node();
    converted.run(0, "raftlog migrate n --in-place; raftlog discard n");
    [(FORTH, node()), (BACK, converted)]
}

/// Like `RUNNING`, for the log that the script `name` converts.
fn running_before(name: &str) -> String {
    let log = if name == FORTH { "n/raft.redb" } else { "n/raft.redb.fastlog/anchor.fastlog" };
    RUNNING.replace("n/raft.redb", log)
}

/// Runs `action` before the calls of raftlog that match `pattern`, except for dry runs.
fn intercept(case: &Case, pattern: &str, action: &str) {
    let choice = format!("case $* in *--dry-run*) ;; {pattern}) {action} ;; esac");
    let body = format!(r#"real='{}'; {choice}; exec "$real" "$@""#, raftlog_path());
    install_client(&case.dir, "raftlog", &body);
}

/// A prefix for a command that must obey file permissions, even as root.
fn unprivileged() -> Option<&'static str> {
    ["", "setpriv --bounding-set=-all --inh-caps=-all"].into_iter().find(|prefix| {
        let probe = format!("touch file; chmod 0 file; {prefix} sh -c '! cat file'");
        Case::empty().attempt(&probe).status.success()
    })
}

#[track_caller]
fn assert_restarted_once(case: &Case) {
    assert_eq!(case.stdout(0, "grep -x -e STOP -e START calls"), "STOP\nSTART\n");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_second_run_is_refused_while_the_first_run_converts() {
    for (name, case) in both_directions() {
        let second =
            format!("mkdir once && DATA=$PWD/n sh '{SCRIPTS}/{name}' 9<&-; echo $? > second");
        intercept(&case, "migrate*", &second);
        case.run(0, &script("", name));
        assert_eq!(case.stdout(0, "cat second"), "11\n");
        assert_restarted_once(&case);
        assert_eq!(names_in(&case.path("backups")).len(), 2);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_run_with_other_backups_is_refused_while_the_first_run_starts_the_node() {
    for ((name, case), other) in both_directions().into_iter().zip([BACK, FORTH]) {
        let second = format!("mkdir other; BACKUPS=other START=true sh '{SCRIPTS}/{other}'");
        install_client(&case.dir, "start", &format!("{second}; echo $? > second"));
        case.run(0, &script("", name));
        assert_eq!(case.stdout(0, "cat second"), "11\n");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_script_says_that_stop_or_start_has_failed() {
    for (name, case) in both_directions() {
        install_client(&case.dir, "fail", "exit 5");
        case.prints(5, &script("STOP=fail", name), "STOP has failed");
        case.prints(5, &script("START=fail", name), "START has failed with 5");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_converted_node_is_not_stopped_again() {
    let case = node();
    case.prints(12, &script("raftlog migrate n --in-place;", FORTH), "already a FastLog");
    assert!(while_stopped(&case).is_empty());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_finished_run_leaves_no_lock_and_does_not_advise_revert() {
    for (name, case) in both_directions() {
        install_client(&case.dir, "daemon", "sleep 60 >&- 2>&- & echo $! >> daemons");
        let printed = case.run(0, &script("STOP=daemon START=daemon", name));
        case.run(0, "trap 'kill $(cat daemons)' EXIT; flock -n n true");
        assert!(!printed.contains("revert"), "{printed}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_script_finishes_if_its_output_cannot_be_written() {
    for output in ["exec > /dev/full 2>&1;", "mkfifo pipe; exec 8<> pipe > pipe 2>&1 8<&-;"] {
        for (name, case) in both_directions() {
            case.run(0, &script(output, name));
            assert_restarted_once(&case);
            case.run(0, "raftlog diff n original; test ! -e backups/*.copy");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn after_a_failure_of_migrate_only_a_converted_node_is_started() {
    for (name, case) in both_directions() {
        intercept(&case, "migrate*", "exit 14");
        case.run(14, &script("", name));
        assert_eq!(calls(&case), ["STOP"]);
        intercept(&case, "migrate*", r#""$real" "$@"; exit 14"#);
        case.run(14, &script("rm backups/*.tar.gz;", name));
        assert_restarted_once(&case);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_on_a_small_disk_is_started_if_the_last_phase_fails() {
    for step in ["*--from-copy*", "discard*"] {
        for (name, case) in both_directions() {
            install_client(&case.dir, "df", "echo; echo disk 0 0 100000 0 /");
            intercept(&case, step, "echo failure >> calls; exit 14");
            case.run(14, &script("", name));
            assert_eq!(calls(&case), ["STOP", "failure", "START"]);
            case.run(0, "test -f backups/*.copy/source");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_rehearsal_counts_the_space_for_the_old_log() {
    for (name, case) in both_directions() {
        install_client(&case.dir, "df", "echo; echo disk 0 0 24 0 $2");
        case.prints(14, &script("", name), "BACKUPS needs");
        assert!(while_stopped(&case).is_empty());
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_missing_permission_is_found_before_the_stop() {
    let Some(user) = unprivileged() else {
        return skipped_tests::skip("setpriv is needed to drop root privileges");
    };
    for (name, case) in both_directions() {
        for running in [String::new(), running_before(name)] {
            for fault in ["touch n/key; chmod 0 n/key;", "chmod 555 n;"] {
                let command = script(&format!("{running} {fault} {user}"), name);
                case.prints(14, &command, "would fail");
                case.run(0, "chmod 755 n; rm -f n/key");
                assert!(while_stopped(&case).is_empty(), "{command}");
            }
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_copy_of_a_read_only_folder_is_removed() {
    let Some(user) = unprivileged() else {
        return skipped_tests::skip("setpriv is needed to drop root privileges");
    };
    for (name, case) in both_directions() {
        case.run(0, &script(&format!("chmod 555 n/snapshots; {user}"), name));
        case.run(0, "chmod 755 n/snapshots; test ! -e backups/*.copy");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_script_waits_for_an_application_that_stops_slowly() {
    for (name, case) in both_directions() {
        install_client(&case.dir, "stop", "echo STOP >> calls; (sleep 1; kill $NODE) &");
        case.run(0, &script(&running_before(name), name));
        assert_restarted_once(&case);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_resumed_rollback_continues_in_the_same_directory() {
    let [_, (name, case)] = both_directions();
    case.run(137, &script("KILL_AT=discard", name));
    case.run(0, &script("mkdir backups/n.before-1.partial;", name));
    assert_eq!(names_in(&case.path("backups")), ["n.before-1", "node-before-the-way-back.tar.gz"]);
}

#[test]
fn a_leftover_copy_is_refused_even_if_no_copy_would_be_made() {
    let case = node();
    case.run(0, "raftlog backup n backups --copy-to copy; ln -s raft.redb n/link");
    for target in ["backups", "backups --dry-run", "-"] {
        case.raftlog(12, &format!("backup n {target} --copy-to copy"));
    }
    assert!(names_in(&case.path("backups")).is_empty());
    case.run(0, "mkdir empty; raftlog backup n backups --copy-to empty --dry-run");
    case.run(0, "raftlog backup n backups --copy-to empty");
    assert_eq!(names_in(&case.path("backups")).len(), 1);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_script_that_fails_after_the_stop_says_so_and_can_be_repeated() {
    let failures = [
        (14, "migrate*", "exit 14"),
        (1, "migrate*", "exit 1"),
        (14, "migrate* | *--from-copy*", "exit 14"),
        (14, "*--copy-to*", "exit 14"),
        (143, "migrate*", r#"kill "$(cat pid)"; exit 14"#),
    ];
    for (code, pattern, action) in failures {
        for (name, case) in both_directions() {
            intercept(&case, pattern, action);
            case.prints(code, &script("", name), "STOP has run: start the previous application");
            assert_eq!(calls(&case), ["STOP"]);
            intercept(&case, "never", ":");
            case.run(0, &script("", name));
            assert_restarted_once(&case);
        }
    }
}

#[test]
fn the_archive_of_a_failed_run_is_kept_and_that_of_a_finished_run_is_not_moved() {
    let case = node();
    intercept(&case, "migrate*", "exit 14");
    case.prints(14, &script("", FORTH), "STOP has run");
    intercept(&case, "never", ":");
    case.run(0, &script("", FORTH));
    assert_converted(&case);
    case.run(0, "raftlog verify backups/interrupted.*/node.tar.gz");
    case.run(12, &script("rm -r n; cp -a original n;", FORTH));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_script_that_leaves_a_converted_node_stopped_prints_how_to_go_back() {
    for (name, case) in both_directions() {
        case.run(0, "cp -a n before");
        intercept(&case, "migrate* | 'verify n/'*", r#""$real" "$@"; exit 14"#);
        let printed = case.run(14, &script("", name));
        assert!(printed.contains("STOP has run, but START has not"), "{printed}");
        case.run(0, printed.lines().last().unwrap());
        case.run(0, "diff -r -x .raftlog n before");
    }
}
