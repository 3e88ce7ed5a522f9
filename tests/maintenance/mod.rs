//! Runs `procedure.sh` on the healthy redb logs among the fixtures. Every command must exit with 0.

use std::fs;

use crate::support::case::Case;
use crate::support::{archives, ci_or_deep, fixtures, seeded_sample};

const PROCEDURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/maintenance/procedure.sh");
const WITH_LOGS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/maintenance/with-logs.sh");

/// Runs `script` among the files of `archive`. There, `maintain LOG...` takes one cluster through the
/// procedure, and `each LOG...` takes each log through it alone. `some LOG...` does that for a sample.
#[expect(
    clippy::print_stderr,
    reason = "with --nocapture, this shows how many commands have passed"
)]
fn run(archive: &str, script: &str) {
    let shell = Case::empty().in_bash();
    let path = fixtures().join(archive);
    if archive.ends_with(".tar.gz") {
        archives::unpack_file(&path, &shell.dir);
    } else if archive.ends_with(".gz") {
        fs::write(shell.path("raft.redb"), archives::inflated(&path)).unwrap();
    } else {
        fs::copy(path, shell.path("raft.redb")).unwrap();
    }
    let sample = String::from_iter(seeded_sample(1, '0'..='3'));
    let printed = shell
        .run(0, &format!("SAMPLE={sample}; PROCEDURE='{PROCEDURE}'; . '{WITH_LOGS}'; {script}"));
    let commands = printed.lines().filter(|line| line.starts_with("+ raftlog")).count();
    assert!(commands > 0, "{printed}");
    eprintln!("{archive}: {commands} commands");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn nodes_with_their_state_machine_in_any_place() {
    run("redb/cases/maintenance.tar.gz", "each *; on_other_disk shared; linked two-files sm.redb");
    run("embedding/1-shared-file.tar.gz", "each n1; on_other_disk n1; CONFIRM=yes each n1");
    run("embedding/4-log-and-sm.tar.gz", "maintain n?; CONFIRM=yes maintain n?");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn layouts_of_public_programs() {
    run("redb/cases/redb-layouts.tar.gz", "some *.redb");
    run("redb/cases/redb-search.tar.gz", "some *.redb");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn home_made_logs() {
    run("redb/cases/redb-home-made.tar.gz", "some *.redb");
    run("redb/cases/redb-broken-rules.tar.gz", "each {healthy,json-rows,entries-only}.redb");
    run("redb/cases/layout-of-another-node.tar.gz", "LAYOUT=raft.layout each raft.redb");
    for file in ["redb-format-2.tar.gz", "one-term.redb.gz", "json-bytes.redb.gz"] {
        run(&format!("redb/cases/{file}"), "some *.redb");
    }
    for name in ["stale-tail", "null-purge-mark", "last-log-id", "mark-in-other-table"] {
        run(&format!("embedding/7-{name}.tar.gz"), "each before.redb");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn clusters_of_real_programs() {
    let clusters =
        "for program in *; do maintain $program/*-[123].*; done; each platoon/purged.redb";
    run("redb/cases/redb-real-logs.tar.gz", clusters);
    run("repair/three-groups.tar.gz", "each n1");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn named_encodings() {
    run("redb/redb-real.tar.gz", "some *-{full,purged}.redb");
    run(
        "redb/redb-schema.tar.gz",
        "some {json,protobuf}-*.redb schema-{arr8,bytes,names,vec}.redb",
    );
    for file in [
        "redb/redb-groups.tar.gz",
        "embedding/5-bincode2.tar.gz",
        "rust-app/raft.redb",
        "dkron/raft.redb",
    ] {
        run(file, "some *.redb");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_layout_file_for_logs_that_need_none() {
    let logs = ci_or_deep("$(ls *.redb | sed -n 2p)", "*.redb");
    for name in ["layouts", "search", "home-made"] {
        run(&format!("redb/cases/redb-{name}.tar.gz"), &format!("CONFIRM=yes each {logs}"));
    }
}
