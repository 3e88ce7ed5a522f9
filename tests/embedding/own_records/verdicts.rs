//! `verify` and `restore --in-place`.

use super::stores::{Tables, names};
use super::{REFUSED, field, of_release_7};
use crate::support::{problem_codes, quick_or_ci, seeded_sample};

#[test]
fn no_healthy_node_is_damaged_and_each_backup_restores() {
    // Their files look the same after a loss of entries, or do not show the keys of the entries.
    let doubtful = ["larch-installed", "larch-resumed", "fir-installed"];
    for name in seeded_sample(quick_or_ci(2, usize::MAX), names()) {
        let tables = Tables::of(name);
        let case = tables.node();
        let code = if doubtful.contains(&name) { 3 } else { 0 };
        let report = case.json("verify n");
        assert_eq!(report["exit_code"], code, "{name}: {report}");
        case.run(
            0,
            "raftlog backup n n.tgz --alone; mkdir new; raftlog restore n.tgz new --in-place || [ $? = 3 ]",
        );
        assert_eq!(Tables::read(&case.path("new/raft.redb")), tables, "{name}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_real_hole_and_lost_committed_entries_are_damage() {
    let compacted = names().filter(|name| name.ends_with("-compacted"));
    for name in
        compacted.chain(["fir-steady", "fir-resumed", "oak-steady", "oak-resumed", "hazel-aged"])
    {
        for (lost, code) in [(260..=270, "R101"), (290..=300, "R105")] {
            let case = Tables::of(name).without_entries(lost).node();
            let report = case.json("verify n");
            // Until its layout is confirmed, the commit index of this store is a guess.
            let (exit_code, code) =
                if name.starts_with("oak") && code == "R105" { (3, "R113") } else { (1, code) };
            assert_eq!(report["exit_code"], exit_code, "{name}, {code}: {}", report["findings"]);
            assert!(problem_codes(&report).contains(&code), "{name}: {report}");
        }
    }
    // Its `first_index` says that the application will look for these entries.
    let case = Tables::of("alder-compacted").without_entries(200..=220).node();
    assert_eq!(problem_codes(&case.report(1, "verify n")), ["R107"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_recorded_interpretation_does_not_block_a_restore() {
    let case = of_release_7();
    for (name, code) in [
        ("gap", 0),
        ("oak-resumed", 0),
        ("pine-boot", 0),
        ("larch-installed", 3),
        ("fir-installed", 3),
    ] {
        case.run(code, &format!("mkdir {name}; raftlog restore {name}.tgz {name} --in-place"));
        case.run(
            0,
            &format!("tar -xzOf {name}.tgz --wildcards '*/raft.redb' | cmp - {name}/raft.redb"),
        );
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_a_wrong_checksum_blocks_the_restore_of_an_application() {
    let case = Tables::of("pine-steady").without_entries(260..=270).node();
    case.raftlog(3, "backup n hole.tgz");
    case.run(1, "mkdir new empty; raftlog restore hole.tgz new --in-place");
    case.run(0, "cmp n/raft.redb new/raft.redb");
    case.edit("n/raft.redb", |bytes| {
        let at = bytes.windows(8).position(|text| text == b"value150").unwrap();
        bytes[at] ^= 1;
    });
    case.raftlog(3, "backup n flipped.tgz");
    case.raftlog(REFUSED, "restore flipped.tgz empty --in-place");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_file_with_only_a_hard_state_is_a_log_unless_another_file_is() {
    let case = Tables::of("fir-installed").node();
    let mut other = Tables::default();
    other.create("items", "str");
    std::fs::copy(other.node().path("n/raft.redb"), case.path("n/items.redb")).unwrap();
    assert_eq!(case.json("inspect n")["result"]["groups"][0]["hard_state"]["commit"], 250);
    std::fs::copy(Tables::of("pine-steady").node().path("n/raft.redb"), case.path("n/log.redb"))
        .unwrap();
    assert_eq!(case.report(0, "inspect n")["result"]["groups"][0]["hard_state"]["commit"], 298);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn verify_leads_from_an_unconfirmed_layout_to_its_confirmation() {
    let case = field();
    for node in ["04-postcard-purged", "11-bincode2"] {
        let step = format!("raftlog inspect {node} --layout");
        assert_eq!(case.report(3, &format!("verify {node}"))["next"][0]["command"], step);
        case.says(&format!("verify {node}"), 3, &[&step]);
        case.run(3, &format!("{step} > layout"));
        case.raftlog(0, &format!("verify {node} --redb-layout layout"));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_version_byte_is_no_length_and_a_log_id_is_no_index() {
    let case = field();
    case.run(0, "cd version-byte; raftlog inspect young --layout > layout; raftlog verify aged --redb-layout layout");
    let report = case.json("inspect empty-log/n1");
    assert_eq!(report["result"]["groups"][0]["hard_state"]["commit"], 9, "{report}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_repair_keeps_a_purge_mark_of_the_application() {
    let tables = Tables::of("pine-compacted");
    let case = tables.node();
    case.edit("n/raft.redb", |bytes| {
        let at = bytes.windows(8).position(|text| text == b"value250").unwrap();
        bytes[at] ^= 1;
    });
    let report = case.json("repair n/raft.redb --out new.redb");
    assert!(report["error"].is_null(), "{report}");
    assert_eq!(Tables::read(&case.path("new.redb")), tables);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_record_explains_an_empty_log_under_any_name() {
    let mut tables = Tables::of("pine-steady").without_entries(0..=300);
    tables.node().raftlog(1, "verify n");
    tables.set("meta", "checkpoint", &[298u64, 5].map(u64::to_be_bytes).concat());
    tables.node().raftlog(0, "verify n");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_backup_with_a_hole_replaces_a_healthy_node_only_with_consent() {
    let damaged = Tables::of("pine-steady").without_entries(260..=270).node();
    damaged.raftlog(3, "backup n hole.tgz");
    let restore = format!("restore {} n --in-place", damaged.path("hole.tgz").display());
    Tables::of("pine-steady").node().says(&restore, REFUSED, &["--allow-loss"]);
}
