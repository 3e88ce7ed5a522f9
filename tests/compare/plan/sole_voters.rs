//! What a sole voter gets from its bases, and from its own log.

use super::{PAGE, last_index, later_writes, next_commands, rescue, run, truncate};
use crate::support::case::Case;
use crate::support::{problem_codes, raftlog_path};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_later_backup_shows_an_older_copy_of_the_log() {
    let case = rescue("");
    case.says("backup consul b.tar.gz", 0, &[]);
    case.says("verify consul --base b.tar.gz --base consul-earlier", 0, &[]);
    case.run(0, "cp consul-earlier/raft/raft.db consul/raft/");
    let report = case.json("verify consul --base b.tar.gz");
    assert_eq!(problem_codes(&report), ["R136"]);
    let restore = next_commands(&report)[0];
    assert_eq!(next_commands(&case.json("repair consul --in-place --base b.tar.gz")), [restore]);
    run(&case, restore);
    assert_eq!(last_index(&case, "consul"), 327);
    // One of several voters may lag.
    case.says("verify consul-cluster/n1 --base consul-cluster/n2", 0, &[]);
}

#[test]
fn a_later_backup_shows_an_older_copy_of_a_redb_log() {
    let case = rescue("");
    case.run(0, "for n in '' -earlier; do mkdir redb$n; raftlog migrate consul$n redb$n/log.redb --to redb; done");
    case.says("backup redb b.tar.gz", 0, &[]);
    assert_eq!(problem_codes(&case.json("verify redb-earlier --base b.tar.gz")), ["R136"]);
}

fn fill_with_digits(case: &Case, file: &str, page: usize) {
    let digits = b"0123456789\n".repeat(PAGE);
    case.edit(file, |bytes| bytes[page * PAGE..][..PAGE].copy_from_slice(&digits[..PAGE]));
}

#[test]
fn verify_and_repair_both_report_a_base_that_contradicts_the_log() {
    let case = rescue("");
    case.says("backup consul b.tar.gz", 0, &[]);
    fill_with_digits(&case, "consul/raft/raft.db", 111);
    for command in ["verify consul", "repair consul --in-place"] {
        case.says(&format!("{command} --base b.tar.gz"), 3, &["R103", "253"]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_printed_command_repeats_only_the_writes_after_a_hole() {
    let case = rescue("");
    case.zero("consul/raft/raft.db", 47 * PAGE, PAGE);
    let repair = "repair consul --in-place --allow-loss entries";
    case.says(repair, 0, &["consul/.raftlog/1/later-writes.sh"]);
    let script = later_writes(&case, "consul");
    assert!(script.contains("f034"), "{script}");
    assert_eq!(script.matches("\"Flags\":0,").count(), 201);
    assert_eq!(script.matches("{ uncertain; write").count(), 0);
    assert_eq!(script.matches("{ probable ").count(), 0);
    case.says("verify consul", 0, &["consul/.raftlog/1/later-writes.sh"]);
    case.says("discard consul", 12, &["consul/.raftlog/1/later-writes.sh", "--move-to"]);
    case.out("discard consul --dry-run --allow-loss entries");
    let kept = case.stdout(0, "raftlog ls consul");
    let first_kept = kept.lines().next().unwrap();
    assert!(!script.contains(&format!("\"{first_kept}\"")), "{first_kept}");
    case.says("revert consul", 0, &[]);
    assert!(!case.dir.join("consul/.raftlog/1").exists());
}

#[test]
fn a_node_that_was_rewound_on_purpose_is_not_damaged() {
    let case = rescue("");
    case.says("backup consul b.tar.gz", 0, &[]);
    case.says("rewind consul --before 300 --in-place --allow-loss entries", 0, &[]);
    case.says("verify consul --base b.tar.gz", 0, &[]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn etcd_without_its_store_is_rebuilt_up_to_the_hole() {
    let case = rescue("");
    truncate(&case, "etcd/member/snap/db", 282_624);
    case.zero("etcd/member/wal/0000000000000000-0000000000000000.wal", 35 * PAGE, PAGE);
    let repair = "raftlog repair etcd --in-place --allow-loss entries";
    assert!(next_commands(&case.json("verify etcd")).contains(&repair));
    run(&case, repair);
    assert_eq!(last_index(&case, "etcd"), 255);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn vault_is_rebuilt_from_its_log_alone() {
    for has_garbage in [false, true] {
        let case = rescue("");
        let keys = case.stdout(0, "raftlog ls vault/vault.db");
        case.zero("vault/vault.db", 125 * PAGE, PAGE);
        if has_garbage {
            fill_with_digits(&case, "vault/vault.db", 125);
        }
        run(&case, next_commands(&case.json("verify vault"))[0]);
        assert_eq!(case.start("vault")["answer"], "yes");
        assert_eq!(case.stdout(0, "raftlog ls vault/vault.db"), keys);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_base_does_not_stop_a_rebuild() {
    let case = rescue("");
    case.run(0, "raftlog backup vault b.tar.gz; cp -a vault v2");
    case.zero("vault/vault.db", 125 * PAGE, PAGE);
    case.zero("v2/raft/raft.db", 0, 2 * PAGE);
    case.says("repair vault --in-place --base v2 --base b.tar.gz", 0, &[]);
}

#[test]
fn a_base_that_is_too_old_is_not_called_unneeded() {
    let case = rescue("");
    case.zero("consul/raft/raft.db", 146 * PAGE, PAGE);
    let report = case.json("repair consul --in-place --base consul-earlier");
    assert_eq!(report["result"]["bases"][0]["unused"]["kind"], "no-entries");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_missing_log_is_offered_the_restore_of_its_base() {
    let case = rescue("");
    case.run(0, "raftlog backup consul b.tar.gz; rm consul/raft/raft.db");
    let report = case.json("verify consul --base b.tar.gz");
    run(&case, next_commands(&report)[0]);
    assert_eq!(last_index(&case, "consul"), 327);
}

#[test]
fn a_rebuild_on_a_full_disk_gets_no_command_that_would_be_refused() {
    let case = rescue("");
    if !case.attempt("mkdir full && unshare -rm mount -t tmpfs none full").status.success() {
        skipped_tests::skip("this user may not mount a file system");
        return;
    }
    case.zero("consul/raft/raft.db", 47 * PAGE, PAGE);
    let done = case.attempt(&format!(
        "unshare -rm sh -c 'mount -t tmpfs -o size=2m none full; cp -a consul/. full; cat /dev/zero > full/filler
         \"$0\" repair full --in-place --allow-loss --json' '{}'",
        raftlog_path()
    ));
    let report: serde_json::Value = serde_json::from_slice(&done.stdout).unwrap();
    assert_eq!(report["exit_code"], 14, "{report}");
    assert!(report["next"][0]["command"].is_null(), "{report}");
}
