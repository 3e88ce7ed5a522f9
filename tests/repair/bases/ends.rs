//! Logs that have lost their last entries.

use raftlog::model::GroupId;
use raftlog::store::Format;

use super::history::{Member, Write, payload};
use super::{empty_case, read, read_groups, writers, zero_block_of};
use crate::support::case::Case;
use crate::support::{raftlog_commands, run_printed};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_base_has_the_entries_that_look_torn_after_a_kill() {
    let member = Member::new(1, 1).commits(1, 1..=38).receives(1, 39..=40);
    for lost in [&[40][..], &[10, 40]] {
        let case = empty_case();
        writers::killed_fastlog(&member, &case.dir.join("node"));
        case.says("backup node b.tar", 0, &[]);
        for index in lost {
            zero_block_of(&case.dir.join("node"), &payload(1, *index, 1)[32..], 16);
        }
        let command = "repair node --in-place --sole-voter --base b.tar";
        case.says(command, 12, &["--allow-loss"]);
        case.says(&format!("{command} --allow-loss"), 0, &[]);
        assert!(read(&case.dir.join("node")).0 == member.log, "{lost:?}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn three_nodes_that_have_each_lost_the_end_of_another_group_repair_one_another() {
    let case = Case::at("repair/three-groups");
    let whole = ["n1", "n2", "n3"].map(|node| read_groups(&case.dir.join(node)));
    for (node, group) in [("n1", "g1"), ("n2", "g2"), ("n3", "g3")] {
        zero_block_of(&case.dir.join(node), format!("A/-{group}/15/2;00000000").as_bytes(), 4096);
    }
    // Backups cannot show what the other voters have now.
    case.says("backup n2 b2.tar", 3, &[]);
    case.says("backup n3 b3.tar", 3, &[]);
    case.says("repair n1 --in-place --base b2.tar --base b3.tar --allow-loss", 12, &[]);
    case.says("repair n1 --in-place --base n2 --base ./n2 --base n1 --allow-loss", 12, &[]);
    let recovery = case.json("recover n1 n2 n3");
    assert_eq!(recovery["exit_code"], 12, "{recovery}");
    assert!(
        recovery["error"]["message"].as_str().unwrap().contains("would not start"),
        "{recovery}"
    );
    follow_compare(&case);
    assert!(["n1", "n2", "n3"].map(|node| read_groups(&case.dir.join(node))) == whole);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn two_of_four_other_voters_do_not_prove_the_end_of_a_group() {
    let case = Case::at("repair/three-groups");
    zero_block_of(&case.dir.join("of-five/n1"), b"A/-g1/15/2;00000000", 4096);
    let repair = "repair of-five/n1 --in-place --allow-loss --base of-five/n2 --base of-five/n3";
    case.says(repair, 12, &[]);
    case.says(&format!("{repair} --base of-five/n4 --base of-five/n5"), 0, &[]);
}

#[test]
fn a_peer_in_a_later_term_may_have_received_a_vote_that_is_lost() {
    let case = empty_case();
    let member = Member::new(1, 1).commits(1, 1..=18).receives(1, 19..=20);
    let mut candidate = member.clone();
    candidate.writes.push(Write::State { term: 2, vote: 3, commit: 18 });
    for (name, member) in [("n1", &member), ("n2", &member), ("n3", &member), ("n4", &candidate)] {
        writers::write(Format::FastLog, member, &case.dir.join(name));
    }
    zero_block_of(&case.dir.join("n1"), &payload(1, 20, 1)[32..], 16);
    case.says("repair n1 --in-place --allow-loss --base n2 --base n4", 12, &[]);
    case.says("repair n1 --in-place --allow-loss --base n2 --base n3", 0, &[]);
    assert!(read(&case.dir.join("n1")).0 == member.log);
}

#[test]
fn a_first_vote_in_the_saved_term_may_be_lost() {
    let case = empty_case();
    let mut member = Member::new(1, 1).commits(1, 1..=18);
    member.writes.push(Write::State { term: 2, vote: 0, commit: 18 });
    let mut voted = member.clone().receives(1, 19..=20);
    voted.writes.push(Write::State { term: 2, vote: 3, commit: 18 });
    writers::write(Format::FastLog, &member.receives(1, 19..=20), &case.dir.join("n1"));
    for name in ["n2", "n3"] {
        writers::write(Format::FastLog, &voted, &case.dir.join(name));
    }
    zero_block_of(&case.dir.join("n1"), &payload(1, 20, 1)[32..], 16);
    case.says("repair n1 --in-place --allow-loss --base n2 --base n3", 12, &[]);
}

#[test]
fn an_idle_group_needs_a_current_peer_that_knows_of_no_other_election() {
    let case = empty_case();
    let (busy, idle) = (Member::new(1, 1).commits(1, 1..=40), Member::new(1, 2).commits(1, 1..=5));
    let mut candidate = idle.clone();
    candidate.term = 2;
    for (name, idle) in [("n1", &idle), ("n2", &idle), ("n3", &candidate)] {
        let groups = [(GroupId::named("a"), &busy), (GroupId::named("b"), idle)];
        if name == "n1" {
            writers::fastlog(&groups, &case.dir.join(name));
        } else {
            writers::by_sink(Format::Redb, &groups, &case.dir.join(name));
        }
    }
    zero_block_of(&case.dir.join("n1"), &payload(1, 20, 1), 4096);
    case.says("backup n2 b2.tar", 0, &[]);
    for (base, code) in [("b2.tar", 12), ("n3", 12), ("n2", 0)] {
        case.says(&format!("repair n1 --in-place --allow-loss --base {base}"), code, &[]);
    }
}

#[test]
fn peers_that_disagree_about_the_last_entry_do_not_prove_the_end() {
    let case = empty_case();
    let behind = Member::new(1, 1).commits(1, 1..=18);
    // Neither a higher index nor a later term, and no contradiction of a readable entry of the node.
    let deposed = behind.clone().receives(1, 19..=19);
    let member = behind.clone().receives(2, 19..=19);
    let nodes = [("n1", &member), ("n2", &member), ("deposed", &deposed), ("behind", &behind)];
    for (name, member) in nodes {
        writers::write(Format::FastLog, member, &case.dir.join(name));
    }
    zero_block_of(&case.dir.join("n1"), &payload(1, 19, 2)[32..], 16);
    let repair = "repair n1 --in-place --allow-loss --base n2 --base";

    let refused = case.json(&format!("{repair} deposed"));
    assert_eq!(refused["exit_code"], 12, "{refused}");
    assert_eq!(refused["remedy"]["name"], "rejoin", "{refused}");
    assert!(refused["change"].is_null(), "{refused}");
    // The entry is available and both bases are accepted, so only their dispute is in the way.
    assert_eq!(refused["result"]["last_index"], 19, "{refused}");
    assert_eq!(refused["result"]["bases"][1]["unused"]["kind"], "not-needed", "{refused}");

    case.says(&format!("{repair} behind"), 0, &[]);
    assert!(read(&case.dir.join("n1")).0 == member.log);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn three_fastlogs_that_have_each_lost_their_last_record_repair_one_another() {
    let case = empty_case();
    let members =
        [1, 2, 3].map(|cluster| Member::new(1, cluster).commits(1, 1..=18).receives(1, 19..=20));
    let mut groups = Vec::from_iter(["a", "b", "c"].map(GroupId::named).into_iter().zip(&members));
    for node in ["n1", "n2", "n3"] {
        writers::fastlog(&groups, &case.dir.join(node));
        zero_block_of(&case.dir.join(node), &groups[2].1.log[&20].1[32..], 16);
        groups.rotate_left(1);
    }
    follow_compare(&case);
    groups.sort_by_key(|(group, _)| group.clone());
    writers::by_sink(Format::Redb, &groups, &case.dir.join("whole"));
    let logs =
        |name: &str| Vec::from_iter(read_groups(&case.dir.join(name)).into_values().map(|it| it.0));
    assert!(["n1", "n2", "n3"].into_iter().all(|node| logs(node) == logs("whole")));
}

fn follow_compare(case: &Case) {
    let printed = case.says("compare n1 n2 n3", 1, &[]);
    let commands = raftlog_commands(&printed);
    assert_eq!(commands.len(), 4, "{printed}");
    assert!(printed.contains("current logs of all"), "{printed}");
    for command in commands {
        let (code, out, err) = run_printed(&case.dir, command);
        assert_eq!(code, 0, "{command}: {out}{err}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn zeros_from_the_last_leaf_into_the_branch_above_it_leave_the_end_open() {
    // The last leaf of this file is page 60, and page 61 is the branch above all leaves.
    for first_sector in [481, 483, 487] {
        let case = Case::of("dkron-single");
        case.says("backup raft/raft.db b.tar", 0, &[]);
        case.zero("raft/raft.db", first_sector * 512, (489 - first_sector) * 512);
        let alone = case.json("repair raft/raft.db --out alone");
        assert_eq!(alone["exit_code"], 4, "{alone}");
        case.says("repair . --in-place", 12, &[]);
        let completed = case.json("repair raft/raft.db --out completed --base b.tar");
        assert_eq!(completed["result"]["last_index"], 613, "{completed}");
        case.says("diff completed b.tar", 0, &[]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_page_whose_count_is_too_low_loses_no_entry() {
    // The count is at offset 10 of the last leaf, and of the branch above all leaves.
    for (page, count, starts) in [(60, 1, "no"), (61, 43, "unknown")] {
        let case = Case::of("dkron-single");
        case.says("backup raft/raft.db b.tar", 0, &[]);
        case.edit("raft/raft.db", |bytes| bytes[page * 4096 + 10] = count);
        let report = case.json("verify --before-start .");
        assert_eq!(report["exit_code"], 1, "{report}");
        assert_eq!(report["result"]["stores"][0]["start"]["answer"], starts, "{report}");
        let repaired = case.json("repair raft/raft.db --out repaired");
        assert_eq!(repaired["result"]["last_index"], 613, "{repaired}");
        case.says("diff repaired b.tar", 0, &[]);
    }
}

#[test]
fn a_root_leaf_whose_count_is_zero_is_damage() {
    let temp = tempfile::tempdir().unwrap();
    let archive = crate::support::fixtures().join("etcd/etcd34-basic.tar.gz");
    crate::support::archives::unpack_file(&archive, temp.path());
    let case = Case::owning(temp).below("etcd34-basic");
    case.says("verify .", 0, &[]);
    case.edit("member/snap/db", |bytes| {
        // The leaves of the bucket `key` are the only ones with more than 20 elements.
        for page in bytes.chunks_mut(4096).filter(|page| page[8] == 2 && page[10] > 20) {
            page[10] = 0;
        }
    });
    case.says("verify .", 1, &["R119"]);
}
