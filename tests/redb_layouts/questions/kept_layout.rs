//! A confirmed layout stays with its node, and travels in its backups.

use super::*;

/// A log that cannot be read without its layout, after a conversion and a rollback.
fn rolled_back() -> Case {
    let case = ordinary("k4");
    fs::write(case.path("layout"), layout_of(&case, 3)).unwrap();
    case.out(&format!("{CONVERT} --redb-layout layout"));
    case.out("rollback n");
    case
}

#[test]
fn the_layout_stays_after_discard() {
    for discard in ["discard n", "discard n/raft.redb --move-to ."] {
        let case = rolled_back();
        case.out(discard);
        case.run(
            0,
            "raftlog verify n; raftlog verify n/raft.redb; mv n moved; raftlog verify moved",
        );
        case.run(0, "raftlog migrate moved --in-place; raftlog discard moved");
        case.run(0, "raftlog rollback moved; raftlog discard moved; raftlog verify moved");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_layout_travels_through_any_number_of_backups() {
    let case = rolled_back();
    case.run(0, "raftlog backup n 1.tar; raftlog restore 1.tar first; raftlog verify first");
    case.run(
        0,
        "raftlog backup first 2.tar --copy-to copy; raftlog backup first 2.tar --from-copy copy",
    );
    case.run(0, "mkdir second; raftlog restore 2.tar second --in-place; raftlog discard second");
    case.run(0, "raftlog backup second/raft.redb 3.tar; raftlog restore 3.tar third");
    case.run(0, "raftlog verify third; cmp third/raft.redb n/raft.redb");
}

#[test]
fn the_layout_in_a_journal_and_a_backup_of_an_earlier_release_stays() {
    let case = of_earlier_release("rolled-back");
    case.run(0, "raftlog restore rolled-back.tar.gz restored; raftlog verify restored");
    case.run(0, "raftlog discard n; raftlog verify n");
}

#[test]
fn a_kept_layout_reads_no_other_log() {
    let case = rolled_back();
    case.run(0, "raftlog discard n; cp n/raft.redb n/other.redb");
    case.raftlog(3, "verify n/other.redb");
}

#[test]
fn a_layout_that_the_file_proves_is_not_kept() {
    let case = ordinary("k2");
    case.run(0, "raftlog migrate n --in-place; raftlog rollback n; raftlog backup n b.tar");
    case.run(0, "raftlog discard n; raftlog restore b.tar restored; diff -r n restored");
    assert!(!case.path("n/.raftlog").exists());
}
