//! etcd 3.5 to 3.7, on members that were restored, downgraded or started in vain.

use std::os::unix::fs::{MetadataExt, chown};

use raftlog::vfs::Fs;
use raftlog::vfs::os::OsFs;

use crate::support::case::Case;
use crate::support::etcd_builder::{WalBuilder, change_members};

#[test]
fn the_log_of_a_restored_member_never_rebuilds_its_store() {
    // With the store moved away, etcd serves 20 of 90 keys.
    for (name, verdict) in [
        ("etcd-1a-restored-bad-page-3.6", "no unknown restore-file later-writes"),
        ("etcd-1b-restored-one-of-three-3.5", "no unknown restore-file own-copy"),
    ] {
        let case = Case::of(name);
        assert_eq!(case.verdict("."), verdict);
        case.remove("member/snap");
        case.says("verify . --before-start", 1, &["R130", "the restored keys were only in its"]);
    }
    assert_eq!(Case::of("etcd-1c-restored-store-gone-3.5").start(".")["answer"], "no");
}

#[test]
fn the_index_in_a_saved_snapshot_proves_nothing_on_a_restored_member() {
    let case = Case::of("etcd-1d-restored-backup-over-store-3.5");
    assert_eq!(case.verdict("."), "no no restore-file later-writes");
    case.remove("member/snap/0000000000000002-0000000000000067.snap");
    let printed = case.says("verify .", 1, &["skips the entries up to 74 of the new log"]);
    assert!(!printed.contains("--skip-hash-check"), "{printed}");
}

#[test]
fn a_saved_snapshot_is_checked_page_by_page() {
    let name = "2-snapshot-of-damaged-store-3.6.db";
    Case::of(&format!("etcd-{name}")).says(&format!("verify {name}"), 1, &["R119"]);
    let case = Case::of("etcd-5-value-3.6");
    case.says("verify member/snap/db", 1, &["cannot be decoded"]);
}

#[test]
fn the_log_names_the_release_if_the_store_does_not() {
    for name in ["3a-restarted-store-gone", "3b-restarted-snap-dir-gone", "3c-store-cut"] {
        let case = Case::of(&format!("etcd-{name}-3.7"));
        assert_eq!(case.verdict("."), "no no restore-file nothing", "{name}");
        case.says("verify . --before-start", 1, &["no data is lost", "repair . --in-place"]);
    }
}

#[test]
fn a_learner_is_not_forced_into_a_new_cluster() {
    Case::of("etcd-4-learner-3.6").says(
        "recover .",
        12,
        &["learner", "snapshot restore", "etcdctl"],
    );
}

#[test]
fn every_value_must_decode() {
    let case = Case::of("etcd-5-value-3.6");
    case.says("verify .", 1, &["a value in the bucket key cannot be decoded"]);
    assert_eq!(case.verdict("."), "no unknown move-away nothing");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_wrong_byte_in_the_log_and_a_damaged_store_are_repaired_one_after_the_other() {
    for (name, at, is_cut) in [("etcd-5-value-3.6", 2_000, false), ("etcd-7-owner-3.6", 163, true)]
    {
        let case = Case::of(name);
        let segment = "member/wal/0000000000000000-0000000000000000.wal";
        case.edit(segment, |bytes| bytes[at] ^= 1);
        if is_cut {
            case.edit("member/snap/db", |bytes| bytes.truncate(2_722));
        }
        case.says("repair . --in-place", 1, &["the change was made"]);
        case.says("repair . --in-place", 0, &["etcd will start"]);
    }
}

#[test]
fn a_plan_takes_both_troubles_into_account() {
    let case = Case::of("etcd-6a-log-and-store-3.6");
    let out = tempfile::tempdir().unwrap();
    let repair = case.json(&format!("repair . --out {}/new", out.path().display()));
    assert_eq!(repair["remedy"]["name"], "rebuild");
    assert!(repair["remedy"]["steps"].to_string().contains("store is damaged too"), "{repair}");
    let case = Case::of("etcd-6b-torn-and-old-store-3.7");
    assert_eq!(case.verdict("."), "no no rebuild later-writes");
}

#[test]
fn a_store_of_another_owner_gets_a_chown() {
    let case = Case::of("etcd-7-owner-3.6");
    if case.dir.metadata().unwrap().uid() != 0 {
        return skipped_tests::skip("only root can change the owner of a file");
    }
    assert_eq!(case.verdict("."), "yes yes");
    for (path, _) in OsFs.walk(&case.dir, 100).unwrap().iter().filter(|it| !it.0.ends_with("db")) {
        chown(path, Some(4711), Some(4711)).unwrap();
    }
    case.says("verify .", 3, &["R132", "raftlog repair . --in-place --remedy chown"]);
    assert_eq!(case.verdict("."), "unknown unknown chown nothing");
    case.says("repair . --in-place --remedy chown", 0, &[]);
    assert_eq!(case.verdict("."), "yes yes");
    // The alarm does not hide it, nor does it hide the alarm.
    let alarm = Case::of("etcd-11b-alarm-nospace-3.6");
    chown(alarm.dir.join("member/wal"), Some(4711), None).unwrap();
    let steps = alarm.start(".")["remedy"]["steps"].to_string();
    assert!(steps.contains("chown") && steps.contains("alarm disarm"), "{steps}");
}

#[test]
fn a_downgraded_member_does_not_replay_a_newer_version() {
    let case = Case::of("etcd-8-downgraded-3.5");
    assert_eq!(case.verdict("."), "no unknown restore-file later-writes");
    case.remove("member/snap");
    case.says("verify .", 1, &["invalid downgrade"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_log_may_lie_in_a_directory_of_its_own() {
    let case = Case::of("etcd-9-wal-dir-3.6");
    case.says("verify data", 10, &["raftlog accepts the same flag"]);
    for flags in ["", " --before-start", " --live"] {
        case.says(&format!("verify data --wal-dir wal{flags}"), 0, &["ok  data: etcd will start"]);
    }
    case.says("inspect data --wal-dir wal --records", 0, &["\nwal/0000"]);
    case.says("summary data --wal-dir wal", 0, &["\"revision\""]);
    case.says("compare data --wal-dir wal --wal-dir wal", 2, &["once for each node"]);
    case.says("backup wal alone.tar.zst", 3, &["needs its key-value store"]);
    case.says("backup data all.tar.zst --wal-dir wal", 0, &[]);
    case.says("restore all.tar.zst back", 0, &[]);
    assert_eq!(case.verdict("back"), "yes yes");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_stores_of_members_are_compared() {
    Case::of("etcd-10a-stores-differ-3.6").says("compare n1 n2 n3", 1, &["R133", "n2 differs"]);
    let case = Case::of("etcd-10b-one-value-differs-3.6");
    case.says("compare -v n1 n3", 0, &["compared: the logs and the key-value stores"]);
    let summary = crate::support::raftlog_in(&case.dir, &["summary", "n2"]).1;
    std::fs::write(case.dir.join("n2.summary"), summary).unwrap();
    case.says(
        "compare -v n1 n2.summary n3",
        1,
        &["different keys or values", "n2.summary differs"],
    );
}

#[test]
fn alarms_are_named() {
    for (name, alarm) in [("11a-alarm-corrupt", "CORRUPT"), ("11b-alarm-nospace", "NOSPACE")] {
        let case = Case::of(&format!("etcd-{name}-3.6"));
        case.says("verify .", 3, &["R131", alarm, "etcdctl alarm disarm"]);
        case.says("inspect .", 3, &[alarm]);
        assert!(case.verdict(".").starts_with("unknown yes clear-alarm"));
    }
}

#[test]
fn a_new_member_hands_out_no_revision_twice() {
    let out = tempfile::tempdir().unwrap();
    let command = format!("repair . --out {}/new", out.path().display());
    let flags = "--bump-revision 1000000000 --mark-compacted";
    Case::of("etcd-12-revision-goes-back-3.7").says(&format!("{command} -v"), 4, &[flags]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn any_number_of_snapshots_can_be_moved_away() {
    let case = Case::of("etcd-13-many-snaps-3.6");
    // The log of this copy ends at entry 272. While they are intact, its later snapshots prove a loss.
    assert_eq!(case.verdict("."), "no unknown restore-or-continue later-writes");
    for index in [287, 328, 369, 410] {
        case.edit(&format!("member/snap/0000000000000002-{index:016x}.snap"), Vec::clear);
    }
    assert_eq!(case.verdict("."), "no no move-away nothing");
    let done = case.json("repair . --in-place --remedy move-away");
    assert_eq!(done["change"]["paths"].to_string().matches(".snap").count(), 9, "{done}");
    assert_eq!(case.verdict("."), "yes yes");
}

#[test]
fn a_leftover_of_etcds_own_repair_is_no_doubt() {
    let case = Case::of("etcd-15-self-repaired-3.6");
    case.says("verify . -v", 0, &[".broken", "yes: etcd will start"]);
    std::fs::create_dir(case.dir.join("default.etcd")).unwrap();
    std::fs::rename(case.dir.join("member"), case.dir.join("default.etcd/member")).unwrap();
    case.says("verify .", 0, &["ok  .: etcd on ./default.etcd will start"]);
}

#[test]
fn a_segment_that_etcd_has_repaired_is_short_without_a_cut() {
    let case = Case::of("etcd-15-self-repaired-3.6");
    let segment = "member/wal/0000000000000000-0000000000000000.wal";
    // The length of an entry's record, and its first bytes.
    case.edit(segment, |bytes| bytes.extend([96, 0, 0, 0, 0, 0, 0, 0, 0x08, 0x02, 0x10]));
    let out = tempfile::tempdir().unwrap();
    let may_lack_entries = |name: &str| {
        let repair = case.json(&format!("repair . --out {}/{name}", out.path().display()));
        repair["result"]["open_end"].as_bool()
    };
    assert_eq!(may_lack_entries("torn"), Some(false));
    case.remove(&format!("{segment}.broken"));
    assert_eq!(may_lack_entries("cut"), Some(true));
}

#[test]
fn a_torn_record_has_its_own_size() {
    let stores =
        Case::of("etcd-6b-torn-and-old-store-3.7").json("verify .")["result"]["stores"].take();
    assert!((1..4096).contains(&stores[0]["torn_bytes"].as_u64().unwrap()), "{stores}");
}

#[test]
fn a_segment_that_ends_inside_a_record_was_cut() {
    let case = Case::of("etcd-5-value-3.6");
    let segment = case.dir.join("member/wal/0000000000000000-0000000000000000.wal");
    std::fs::File::options().write(true).open(segment).unwrap().set_len(9_001).unwrap();
    assert!(!case.verdict(".").contains("nothing"));
    let out = tempfile::tempdir().unwrap();
    let repair = case.json(&format!("repair . --out {}/new", out.path().display()));
    assert_eq!(repair["result"]["open_end"], true);
    case.remove("member/wal");
    case.remove("member/snap/db");
    assert_eq!(case.json("verify .")["result"]["stores"][0]["start"]["answer"], "no");
}

#[test]
fn every_rollback_ends_with_the_step_about_revisions() {
    let etcd = raftlog::store::Owner::with_id("etcd").unwrap();
    let step = etcd.step_after_going_back().unwrap();
    let last = |steps: &serde_json::Value| steps.as_array().unwrap().last().unwrap().clone();

    let case = Case::of("etcd-old-copy");
    assert_eq!(last(&case.json("recover n1")["result"]["steps"]), step);
    let case = Case::of("etcd-12-revision-goes-back-3.7");
    case.remove("member/wal");
    assert_eq!(last(&case.start(".")["remedy"]["steps"])["say"], step);
    Case::of("etcd-4-learner-3.6").says("recover .", 12, &["Kubernetes API servers"]);
}

#[test]
fn a_restore_to_an_empty_disk_ends_with_the_step_about_revisions() {
    let case = Case::of("etcd-old-copy");
    case.says("backup n1 n1.tar", 0, &[]);
    case.says("restore n1.tar new", 0, &["Kubernetes API servers"]);
    std::fs::create_dir(case.dir.join("empty")).unwrap();
    case.says("restore n1.tar empty --in-place", 0, &["Kubernetes API servers"]);
}

/// The first entries of the member `id` in a cluster of three.
fn founding_member(id: u64, is_of_etcd: bool) -> WalBuilder {
    let mut log = WalBuilder::of_member(id);
    if !is_of_etcd {
        log.metadata.clear();
        log.segments.clear();
        log.begin_segment(0);
        log.marker(0, 0);
    }
    (1..=3).for_each(|node| change_members(&mut log, node, 0, &[(0, node)]));
    log
}

/// Whether `compare` takes `lagging` for another history, after a snapshot of `term` has replaced its log.
fn is_called_another_history(mut lagging: WalBuilder, term: u64, is_of_etcd: bool) -> bool {
    let case = Case::empty();
    lagging.marker(20, term);
    lagging.entries(21..=30, term);
    lagging.state(term, 2, 30);
    lagging.write(&case.path("n1"));
    let mut leader = founding_member(2, is_of_etcd);
    leader.entries(4..=30, term);
    leader.state(term, 2, 30);
    leader.write(&case.path("n2"));
    let report = case.json("compare n1/member/wal n2/member/wal");
    assert!(report["result"].is_object(), "{report}");
    crate::support::problem_codes(&report).contains(&"R103")
}

#[test]
fn a_request_that_was_never_committed_does_not_show_another_history() {
    for (commit, is_another_history) in [(3, false), (4, true)] {
        let mut deposed = founding_member(1, true);
        deposed.entry(4, 2, b"of the first leader");
        deposed.state(2, 1, commit);
        assert_eq!(is_called_another_history(deposed, 3, true), is_another_history, "{commit}");
    }
}

#[test]
fn a_snapshot_of_the_first_term_shows_a_restore_only_in_etcd() {
    let mut lagging = founding_member(1, false);
    lagging.state(1, 2, 3);
    assert!(!is_called_another_history(lagging, 1, false));
}
