//! What `verify`, `repair` and `compare` say about a damaged log and its copies.

use raftlog::model::GroupId;
use raftlog::store::Format;
use serde_json::json;

use super::history::{Member, payload};
use super::{empty_case, read_groups, writers, zero_block_of};
use crate::support::{fixtures, raftlog_commands, run_printed};

#[test]
fn no_command_restores_a_backup_that_may_be_foreign_or_is_damaged() {
    let case = empty_case();
    writers::write(Format::FastLog, &Member::new(1, 1).commits(1, 1..=40), &case.dir.join("node"));
    writers::write(
        Format::FastLog,
        &Member::new(1, 2).commits(1, 46..=60),
        &case.dir.join("other"),
    );
    zero_block_of(&case.dir.join("node"), &payload(1, 20, 1)[32..], 16);
    case.says("backup other foreign.tar --alone", 0, &[]);
    case.says("backup node damaged.tar", 3, &[]);
    for base in ["foreign.tar", "damaged.tar"] {
        let printed = case.says(&format!("verify node --sole-voter --base {base}"), 1, &[]);
        let restore = format!("raftlog restore {base}");
        assert!(!raftlog_commands(&printed).iter().any(|it| it.starts_with(&restore)), "{printed}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn verify_offers_the_log_that_a_conversion_has_kept() {
    let case = empty_case();
    std::fs::create_dir(case.dir.join("x")).unwrap();
    for copy in ["x/raft.redb", "original.redb"] {
        std::fs::copy(fixtures().join("dkron/raft.redb"), case.dir.join(copy)).unwrap();
    }
    case.says("migrate x --to fastlog --in-place", 0, &[]);
    case.zero("x/raft.redb.fastlog/00000001.seg", 40_000, 100);
    let printed = case.says("verify x", 1, &[]);
    let commands = raftlog_commands(&printed);
    assert!(commands.iter().all(|it| !it.contains("--allow-loss")), "{printed}");
    let (_, out, err) = run_printed(&case.dir, "raftlog repair x --out copy --sole-voter");
    let after_copy = out + &err;
    let installing = raftlog_commands(&after_copy);
    assert!(installing.iter().any(|it| it.starts_with("raftlog apply")), "{after_copy}");
    assert!(installing.iter().all(|it| !it.contains("--allow-loss")), "{after_copy}");
    assert_eq!(run_printed(&case.dir, commands[0]).0, 0, "{printed}");
    case.says("diff x original.redb", 0, &[]);
}

#[test]
fn a_sole_voter_may_accept_damaged_garbage_between_its_groups() {
    let case = empty_case();
    let replaced = Member::new(1, 1).commits(1, 1..=10).receives(1, 11..=20).commits(2, 11..=30);
    let other = Member::new(1, 2).commits(1, 1..=50);
    let node = case.dir.join("node");
    writers::fastlog(&[(GroupId::named("a"), &replaced), (GroupId::named("b"), &other)], &node);
    let whole = read_groups(&node);
    zero_block_of(&node, &payload(1, 15, 1)[32..], 16);
    case.says("repair node --in-place --sole-voter", 12, &["--allow-loss"]);
    case.says("repair node --in-place --sole-voter --allow-loss", 0, &[]);
    assert!(read_groups(&node) == whole);
}

#[test]
fn entries_that_a_lost_record_had_replaced_are_no_impossible_conflict() {
    let case = empty_case();
    let node = Member::new(1, 1).commits(1, 1..=20).receives(1, 21..=21).commits(2, 21..=40);
    let peer = Member::new(2, 1).commits(1, 1..=20).commits(2, 21..=40);
    for (name, member) in [("n1", &node), ("n2", &peer), ("n3", &peer)] {
        writers::write(Format::FastLog, member, &case.dir.join(name));
    }
    zero_block_of(&case.dir.join("n1"), &payload(1, 21, 2)[32..], 16);
    let result = case.json("compare n1 n2 n3")["result"].take();
    assert_eq!(result["conflict"]["kind"], "diverged", "{result}");
    assert_eq!(result["groups"][0]["may_lead"], json!(["n2", "n3"]));
}

#[test]
fn a_group_that_has_lost_its_name_is_not_missing_on_the_other_nodes() {
    let (case, member) = (empty_case(), Member::new(1, 1).commits(1, 1..=30));
    for name in ["n1", "n2", "n3"] {
        writers::write(Format::FastLog, &member, &case.dir.join(name));
    }
    zero_block_of(&case.dir.join("n1"), &payload(1, 1, 1), 512);
    let (inspected, result) =
        (case.json("inspect n1"), case.json("compare n1 n2 n3")["result"].take());
    assert!(inspected["result"].to_string().contains("lost-1"), "{inspected}");
    assert_eq!(result["groups"].as_array().unwrap().len(), 1, "{result}");
    assert_eq!(result["groups"][0]["may_lead"], json!(["n2", "n3"]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn compare_finds_one_changed_entry_among_many_groups() {
    let case = empty_case();
    let mut members = Vec::from_iter((1..=300).map(|it| Member::new(1, it).commits(1, 1..=it % 5)));
    let write = |members: &[Member], name: &str| {
        let names = (0..).map(|it| GroupId::named(&format!("g{it:03}")));
        writers::by_sink(
            Format::FastLog,
            &Vec::from_iter(names.zip(members)),
            &case.dir.join(name),
        );
    };
    write(&members, "n1");
    write(&members, "n2");
    members[283].log.get_mut(&3).unwrap().1[0] ^= 1;
    write(&members, "n3");
    let printed = case.says("compare n1 n2", 0, &[]);
    assert_eq!(printed.lines().filter(|it| it.ends_with(" agrees")).count(), 2, "{printed}");
    let result = case.json("compare n1 n2 n3")["result"].take();
    let conflict = &result["conflict"];
    assert_eq!((&conflict["group"], &conflict["index"]), (&json!("g283"), &json!(3)));
    let common =
        result["groups"].as_array().unwrap().iter().map(|it| it["common_through"].as_u64());
    assert_eq!(common.flatten().sum::<u64>(), 60 * (1 + 2 + 3 + 4) - 2);
}
