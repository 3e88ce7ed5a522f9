//! A read that fails once is an error, and never an absent entry or file.

use std::process::Output;

use crate::support::case::Case;
use crate::support::strace::with_failing_call;
use crate::support::{fixtures, result_of, seeded_sample, text};

const IO_ERROR: i32 = 14;
/// More reads than any of these commands makes of one file.
const READS_MAX: u32 = 200;

/// The node `app` on FastLog, and its old log `raft.redb`.
fn converted() -> Case {
    let shell = Case::with_two_servers();
    let log = fixtures().join("rust-app/raft.redb");
    shell.run(0, &format!("mkdir app && cp {0} . && cp {0} app", log.display()));
    shell.run(0, "raftlog migrate app --to fastlog --in-place");
    shell
}

/// Runs `raftlog COMMAND SOURCE result FLAGS`, whose `nth` read of `file` fails.
fn run(shell: &Case, file: &str, nth: u32, words: &[&str]) -> Option<Output> {
    let [source, result] = [words[1], "result"].map(|name| shell.path(name));
    let arguments = [&[words[0], text(&source), text(&result)], &words[2..]].concat();
    with_failing_call("pread64", &shell.path(file), nth, &arguments)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_conversion_fails_or_is_complete() {
    let shell = converted();
    let rollback = ["migrate", "app/raft.redb.fastlog", "--to", "redb"];
    let conversion = ["migrate", "raft.redb", "--to", "fastlog"];
    let segment = "app/raft.redb.fastlog/00000001.seg";
    for (file, words) in [(segment, rollback), ("raft.redb", conversion)] {
        for nth in [1].into_iter().chain(seeded_sample(40, 2..READS_MAX)).chain([READS_MAX]) {
            let Some(output) = run(&shell, file, nth, &words) else { return };
            if shell.path("result").exists() {
                assert!(nth > 1, "no read has failed");
                break;
            }
            assert_eq!(output.status.code(), Some(IO_ERROR), "{nth}: {:?}", result_of(&output));
        }
        shell.run(0, "raftlog diff raft.redb result && rm -r result");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_backup_reports_the_error_and_not_a_moved_log() {
    let shell = converted();
    let anchor = "app/raft.redb.fastlog/anchor.fastlog";
    for nth in 1..10 {
        let Some(output) = run(&shell, anchor, nth, &["backup", "app"]) else { return };
        if output.status.success() {
            shell.run(0, "raftlog diff raft.redb result && rm result");
        } else {
            assert_eq!(output.status.code(), Some(IO_ERROR), "{nth}: {:?}", result_of(&output));
        }
    }
}

#[test]
fn a_target_that_is_written_wrongly_in_place_is_reported_as_removed() {
    let shell = converted();
    let overwrite = "strace -f -o /dev/null -e inject=pwrite64:poke_enter=@arg2=5a5a5a5a";
    if !shell.command(&format!("{overwrite} true")).status().unwrap().success() {
        return skipped_tests::skip("strace is not installed, or cannot change a write");
    }
    let command =
        format!("! {overwrite} raftlog migrate d --to raft-fastlog --in-place --allow-loss");
    shell.prints(0, &command, "the target was removed");
    shell.run(0, "test ! -e d/.raftlog && raftlog verify d");
}
