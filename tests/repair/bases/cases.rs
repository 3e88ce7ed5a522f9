//! Logs that real programs have written.

use serde_json::json;

use super::read;
use crate::support::case::Case;
use crate::support::{copy_tree, fixtures, raftlog_commands, run_printed};

const PAGE: usize = 4096;
const SEGMENT: &str = "log.fastlog/00000001.seg";

/// Makes `node` a copy of `whole` in which one page of `file` is zeroed.
fn damaged_copy(case: &Case, whole: &str, file: &str, page: usize) {
    if case.dir.join("node").exists() {
        case.remove("node");
    }
    copy_tree(&case.dir.join(whole), &case.dir.join("node"));
    case.zero(&format!("node/{file}"), page * PAGE, PAGE);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_complete_backup_keeps_every_write_whichever_page_is_lost() {
    let case = Case::at("repair/single-nodes");
    for (whole, file, pages) in [("fastlog", SEGMENT, 15), ("redb", "log.redb", 26)] {
        case.says(&format!("backup {whole} {whole}.tar.zst"), 0, &[]);
        for page in 0..pages {
            damaged_copy(&case, whole, file, page);
            let report =
                case.json(&format!("repair node --in-place --base {whole}.tar.zst --allow-loss"));
            assert!(
                report["exit_code"] == 0 || report["exit_code"] == 3,
                "{whole} {page}: {report}"
            );
            assert!(
                read(&case.dir.join("node")).0 == read(&case.dir.join(whole)).0,
                "{whole} {page}"
            );
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_earlier_backup_repairs_a_fastlog_without_consent() {
    let case = Case::at("repair/single-nodes");
    crate::support::archives::unpack_file(
        &fixtures().join("repair/earlier-nodes.tar.gz"),
        &case.dir,
    );
    case.says("backup fastlog-earlier b.tar.gz", 0, &[]);
    damaged_copy(&case, "fastlog", SEGMENT, 7);
    case.says("verify node", 1, &["--base"]);
    case.says("repair node --out new --base missing.tar.gz", 10, &["missing.tar.gz"]);
    let printed = case.says("verify node --base b.tar.gz", 1, &[]);
    assert_eq!(raftlog_commands(&printed)[0], "raftlog repair node --in-place --base b.tar.gz");
    case.says("repair node --in-place --base b.tar.gz", 0, &["11 entries from b.tar.gz: 51 … 61"]);
    case.says("diff node fastlog", 0, &[]);

    damaged_copy(&case, "fastlog", SEGMENT, 12);
    let report = case.json("repair node --in-place --base b.tar.gz");
    assert_eq!(report["exit_code"], 12);
    assert_eq!(report["result"]["bases"][0]["unused"]["kind"], "no-entries");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_truncated_file_gets_all_that_its_backup_has() {
    let case = Case::at("repair/rescued-nodes");
    case.says("backup consul-earlier b.tar.gz", 0, &[]);
    case.edit("consul/raft/raft.db", |bytes| bytes.truncate(24_576));
    case.says("repair consul --in-place --base b.tar.gz", 12, &["--allow-loss"]);
    case.says("repair consul --in-place --base b.tar.gz --allow-loss", 0, &[]);
    case.says("verify consul", 0, &[]);
    assert!(read(&case.dir.join("consul")).0 == read(&case.dir.join("consul-earlier")).0);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_converted_log_takes_its_entries_from_a_backup_or_from_the_kept_file() {
    let case = Case::of("dkron-3node");
    std::fs::create_dir(case.dir.join("x")).unwrap();
    for copy in ["x/raft.redb", "original.redb"] {
        std::fs::copy(fixtures().join("dkron/raft.redb"), case.dir.join(copy)).unwrap();
    }
    case.says("migrate x --to fastlog --in-place", 0, &[]);
    case.says("backup x good.tar.gz", 0, &[]);
    case.says("migrate original.redb wal --to raft-wal", 0, &[]);
    for base in ["good.tar.gz", "x/.raftlog/1/old/raft.redb", "wal"] {
        case.edit("x/raft.redb.fastlog/00000001.seg", |bytes| {
            bytes[40_000..40_002].copy_from_slice(b"XX")
        });
        case.says("repair x --in-place --base n1 --allow-loss", 12, &["--base n1 cannot be used"]);
        let report = case.json(&format!("repair x --in-place --base n1 --base {base}"));
        assert_eq!(report["exit_code"], 0, "{base}: {report}");
        assert_eq!(report["result"]["bases"][1]["entries"], json!(9), "{base}: {report}");
        case.says("diff x original.redb", 0, &[]);
    }
}

/// Damages one page in each of three nodes, and follows `compare`.
fn follow_compare(fixture: &str, damage: [(&str, usize); 3]) {
    let (case, whole) = (Case::at(fixture), Case::at(fixture));
    let nodes = damage.map(|(file, _)| file.split('/').take(2).collect::<Vec<_>>().join("/"));
    for (file, page) in damage {
        case.zero(file, page * PAGE, PAGE);
    }
    let printed = case.says(&format!("compare {}", nodes.join(" ")), 1, &[]);
    let commands = raftlog_commands(&printed);
    assert_eq!(commands.len(), 4, "{printed}");
    for command in commands {
        let (code, out, err) = run_printed(&case.dir, command);
        // A leader that was killed may have an entry that the others lack.
        let is_done = code == 0
            || (code == 3 && command.starts_with("raftlog compare") && out.contains("R128"));
        assert!(is_done && !command.contains("--allow-loss"), "{command}: {out}{err}");
    }
    for node in nodes {
        assert!(read(&case.dir.join(&node)) == read(&whole.dir.join(&node)), "{node}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn compare_prints_the_repairs_of_three_damaged_nodes() {
    follow_compare(
        "boltdb/dkron-3node",
        [
            ("dkron-3node/n1/raft/raft.db", 5),
            ("dkron-3node/n2/raft/raft.db", 9),
            ("dkron-3node/n3/raft/raft.db", 13),
        ],
    );
    follow_compare(
        "dqlite/clean",
        [
            ("clean/n1/0000000000000002-0000000000000036", 10),
            ("clean/n2/0000000000000001-0000000000000036", 25),
            ("clean/n3/0000000000000001-0000000000000036", 40),
        ],
    );
    // The entries after the damage in an open segment have no index.
    follow_compare(
        "dqlite/killed",
        [("killed/n1/open-1", 30), ("killed/n2/open-1", 6), ("killed/n3/open-1", 18)],
    );
    // The repaired logs have the same bytes, but are no copies of one node.
    follow_compare(
        "repair/two-clusters",
        [("staging/n1/log.redb", 14), ("staging/n2/log.redb", 14), ("staging/n3/log.redb", 13)],
    );
}

#[test]
fn a_cluster_with_the_same_first_writes_is_recognised_by_its_members() {
    let case = Case::at("repair/two-clusters");
    let report = case.json("repair lost-end --in-place --base staging/n2");
    assert_eq!(report["exit_code"], 12, "{report}");
    assert_eq!(report["result"]["bases"][0]["unused"]["kind"], "other-history");
    assert!(
        !case.json("compare lost-end staging/n2")["next"].to_string().contains("--base staging")
    );
}

#[test]
fn a_deleted_log_is_not_replaced_by_an_empty_one_if_a_copy_has_more() {
    let case = Case::at("repair/rescued-nodes");
    copy_tree(&case.dir.join("consul-snapshots"), &case.dir.join("node"));
    case.remove("node/raft/raft.db");
    case.says(
        "repair node --in-place --base consul-snapshots --allow-loss",
        12,
        &["raftlog backup"],
    );
    case.says("backup consul-snapshots b.tar", 0, &[]);
    case.says("restore b.tar node --in-place --allow-loss", 0, &[]);
    case.says("diff node consul-snapshots", 0, &[]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_two_other_members_outvote_a_changed_value() {
    let case = Case::of("consul-grown");
    let whole = read(&case.dir.join("n2")).0;
    let payload = &whole[&30].1;
    case.edit("n2/raft/raft.db", |bytes| {
        while let Some(at) = bytes.windows(payload.len()).position(|it| it == payload) {
            bytes[at + payload.len() / 2] ^= 1;
        }
    });
    case.says("backup n2 n2.tar", 0, &[]);
    case.says("repair n3 --in-place --base n2 --base n2.tar", 3, &["nothing was changed"]);
    let printed = case.says("compare n1 n2 n3", 1, &[]);
    assert_eq!(run_printed(&case.dir, raftlog_commands(&printed)[0]).0, 0, "{printed}");
    for node in ["n2", "n3"] {
        assert!(read(&case.dir.join(node)).0[&30] == whole[&30], "{node}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_that_is_read_by_a_layout_is_a_base_too() {
    let case = Case::at("repair/single-nodes");
    let (_, layout, _) = run_printed(&case.dir, "raftlog inspect redb --layout");
    std::fs::write(case.dir.join("layout"), layout).unwrap();
    damaged_copy(&case, "redb", "log.redb", 7);
    case.says("repair node --in-place --base redb --redb-layout layout", 0, &["taken"]);
    case.says("migrate node --to fastlog --in-place --redb-layout layout", 0, &[]);
    case.zero("node/log.redb.fastlog/00000001.seg", 7 * PAGE, PAGE);
    case.says("repair node --in-place --base redb", 0, &["taken"]);
    case.says("diff node redb --redb-layout layout", 0, &[]);
}

#[test]
fn the_original_of_a_conversion_proves_an_uncommitted_end() {
    let (case, original) =
        (Case::at("repair/two-clusters"), crate::support::redb("redb-real", "real-mocra-purged"));
    let node = crate::support::migrate(&original, case.dir.join("node"), "fastlog", &[]);
    let records = crate::support::inspect_records(&node, &[0]);
    let last = records.iter().rfind(|it| it["record_kind"] == "entries").unwrap();
    case.zero("node/00000001.seg", last["place"]["offset_bytes"].as_u64().unwrap() as usize, 16);
    case.says(&format!("repair node --in-place --base {}", original.display()), 0, &["197 … 200"]);
}
