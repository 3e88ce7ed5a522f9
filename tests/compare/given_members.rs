//! A sharded service on openraft, whose logs have purged their members.

use std::fs;

use serde_json::json;

use crate::support::case::Case;

const REFUSED: i32 = 12;
const RECOVER_STALE: &str = "recover n2 n4 n5 --members-file members.toml";
const STALE_IDS: &str = "[nodes]\nn2 = 2\nn4 = 4\nn5 = 5\n";
const STALE_GROUPS: &str = "[groups.1]\nvoters = [1, 2, 3]\n[groups.2]\nvoters = [1, 2, 4]\n\
    [groups.3]\nvoters = [2, 4, 5]\n[groups.4]\nvoters = [3, 4, 5]\n";

fn cluster(name: &str) -> Case {
    Case::at("embedding/openraft-shards").below(name)
}

fn give(case: &Case, members: &str) {
    fs::write(case.path("members.toml"), format!("version = 1\n{members}")).unwrap();
}

#[test]
fn a_learner_that_is_ahead_is_not_taken_for_a_voter() {
    let case = cluster("learner");
    for voters in ["", "--voters 3"] {
        let wanted = ["in group 1, the surviving logs differ", "--members-template > members.toml"];
        case.says(&format!("recover n1 n2 n3 {voters}"), REFUSED, &wanted);
    }
    let template = case.out("compare n1 n2 n3 --members-template");
    let (before, first_group) = template.split_once("[groups.").unwrap();
    assert!(first_group.starts_with("\"1\"]\n# Required"), "{template}");
    assert!(before.contains("\"n2\" = \"\""), "{template}");

    let recover = "recover n1 n2 n3 --members-file members.toml";
    fs::write(case.path("members.toml"), &template).unwrap();
    case.says(recover, REFUSED, &["the surviving logs differ", "to members.toml"]);
    let with_members = template.replacen(
        "\nvoters = []\nlearners = []",
        "\nvoters = [1, 4, 5]\nlearners = [2]",
        1,
    );
    fs::write(case.path("members.toml"), &with_members).unwrap();
    case.says(recover, REFUSED, &["no id for n1"]);
    case.run(0, r#"sed -i 's/^"n\(.\)" = ""/"n\1" = \1/' members.toml"#);
    case.says(recover, REFUSED, &["in group 1, no voter has the most recent log"]);
    case.says("compare n1 n2 n3 --members-file members.toml", 3, &["NO QUORUM", "--members-file"]);
}

#[test]
fn a_learner_that_may_be_any_node_is_not_taken_for_a_voter() {
    let case = cluster("learner-born");
    case.run(0, "mv n1 a; mv n2 b; mv n3 c");
    case.says("recover a b c", REFUSED, &["in group 1, the surviving logs differ"]);
    give(&case, "[nodes]\na = 1\nb = 2\nc = 3\n");
    case.says(
        "recover a b c --members-file members.toml",
        REFUSED,
        &["no voter has the most recent"],
    );
}

#[test]
fn a_removed_replica_starts_after_its_group_has_a_leader() {
    let case = cluster("stale");
    case.says("recover n2 n4 n5 --voters 3", REFUSED, &["the surviving logs differ"]);
    let ids_in_each_group =
        STALE_GROUPS.replace("voters", "nodes = { n2 = 2, n4 = 4, n5 = 5 }\nvoters");
    for members in [format!("{STALE_IDS}{STALE_GROUPS}"), ids_in_each_group] {
        give(&case, &members);
        let result = &case.report(3, RECOVER_STALE)["result"];
        assert_eq!(result["groups_without_quorum"], json!(["1"]));
        let steps = result["steps"].to_string();
        let (before, after) = steps.split_once("then start the empty nodes").unwrap();
        assert!(
            before.contains("start only n2 and n4,") && after.contains("then start n5"),
            "{steps}"
        );
    }
}

#[test]
fn a_nameless_replica_that_ends_before_the_last_change_of_members_may_be_removed() {
    let case = cluster("just-removed");
    let result = &case.report(3, "recover n2 n4 n5")["result"];
    assert_eq!(result["groups_without_quorum"], json!(["1"]));
    let steps = result["steps"].to_string();
    let (before, after) = steps.split_once("then start the empty nodes").unwrap();
    assert!(before.contains("start only n2 and n4,") && after.contains("then start n5"), "{steps}");
}

#[test]
fn no_step_leaves_out_the_learner_of_a_single_group() {
    let case = cluster("learner");
    case.run(
        0,
        "for n in 1 2; do mkdir m$n; raftlog migrate n$n m$n/log --to fastlog --group 1; done",
    );
    for voters in ["", "--voters 3"] {
        let wanted = ["pass every surviving node", "--members-template"];
        case.says(&format!("recover m1 m2 {voters}"), REFUSED, &wanted);
    }
    give(&case, "[nodes]\nm1 = 1\nm2 = 2\n[groups.1]\nvoters = [1, 4, 5]\nlearners = [2]\n");
    let result = &case.json("recover m1 m2 --members-file members.toml")["result"];
    assert!(result["keep"] == "m2" && result["steps"].to_string().contains("copy"), "{result:#}");
}

#[test]
fn a_log_with_one_unnamed_group_has_its_members_at_the_top() {
    let case = Case::at("repair/restored-leaders").below("leader-oldest");
    let template = case.out("compare n2 n3 --members-template");
    let members = template.replace("\nvoters = []", "\nvoters = [1, 2, 3, 4, 5]");
    fs::write(case.path("members.toml"), members).unwrap();
    case.run(0, r#"sed -i 's/^"n\(.\)" = ""/"n\1" = \1/' members.toml"#);
    let report = case.json("compare n2 n3 --members-file members.toml");
    assert_eq!(report["result"]["groups"][0]["voters"], 5, "{report:#}");
}

#[test]
fn equal_logs_need_no_members() {
    let case = cluster("stale");
    let result = &case.report(3, "recover n2 n4 --voters 3")["result"];
    assert_eq!(result["groups_without_members"], json!(["1", "2", "3", "4"]));
}

#[test]
fn a_file_that_does_not_fit_the_nodes_is_refused() {
    let case = cluster("stale");
    give(&case, &format!("{}{STALE_GROUPS}", STALE_IDS.replace("= 4", "= 2")));
    case.says(RECOVER_STALE, REFUSED, &["n2 and n4 the same id 2"]);
    give(&case, &format!("{STALE_IDS}{STALE_GROUPS}[groups.9]\nvoters = [1, 3]\n"));
    case.says("compare ./n2 n4/ n5 --members-file members.toml", 3, &["group 9, which none"]);
    assert_eq!(case.report(3, RECOVER_STALE)["result"]["groups_without_copy"], json!(["9"]));

    give(&case, &format!("{STALE_IDS}[groups.shard-1]\nvoters = [1, 2, 3]\n"));
    case.says(RECOVER_STALE, REFUSED, &["none of its groups"]);

    let known = cluster("learner-born");
    give(&known, "[nodes]\nn1 = 1\nn2 = 2\nn3 = 3\n[groups.1]\nvoters = [1, 2, 4]\n");
    let wanted = ["the logs record the voters [1, 4, 5] and the learners [2]"];
    known.says("recover n1 n2 n3 --members-file members.toml", REFUSED, &wanted);
}

#[test]
fn a_malformed_file_is_a_usage_error_that_names_its_place() {
    let case = cluster("stale");
    let mistakes = [
        ("[groups.1]\nvoter = [1]\n", "line 3"),
        ("[groups.1]\nvoters = [1, 2]\nlearners = [2]\n", "the member 2 twice"),
        ("[groups.1]\nlearners = [2]\n", "no voters"),
        ("[groups.1]\nvoters = [1.5]\n", "a number, or an id in quotes"),
    ];
    for (members, wanted) in mistakes {
        give(&case, members);
        case.says(RECOVER_STALE, 2, &[wanted, "--members-template"]);
    }
}

#[test]
fn the_file_may_come_from_windows() {
    let case = cluster("stale");
    let text = format!("\u{feff}version = 1\n{STALE_IDS}{STALE_GROUPS}").replace('\n', "\r\n");
    let bytes = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    fs::write(case.path("members.toml"), bytes).unwrap();
    case.says(RECOVER_STALE, 3, &["start only n2 and n4"]);
}

#[test]
fn a_node_with_one_group_is_read_with_the_pattern_of_the_others() {
    let case = cluster("one-shard");
    for nodes in ["n1 n2 n3 n4 n5", "n3 n4 n5"] {
        let groups = &case.report(0, &format!("compare {nodes}"))["result"]["groups"];
        let names = groups.as_array().unwrap().iter().map(|group| &group["group"]);
        assert_eq!(json!(Vec::from_iter(names)), json!(["1", "2", "3"]));
    }
    case.run(0, "for n in 1 3 4; do raftlog summary n$n > n$n.summary; done");
    for nodes in ["n1.summary n3.summary n4.summary", "n3.summary n4.summary n5"] {
        case.says(&format!("compare {nodes}"), 0, &["agree in 3 groups"]);
    }
    case.says("recover n1 n3 n4 --voters 3", 3, &["every survivor keeps its data"]);
    case.run(0, "raftlog migrate n1 --in-place");
    case.says("compare n1 n3", 0, &["3 groups"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_script_does_not_stop_a_node_whose_group_it_cannot_name() {
    let case = cluster("one-shard");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/packaging/scripts/to-fastlog.sh");
    let convert = |node: &str, setting: &str| {
        format!(
            "mkdir -p b{node}; DATA={node} LOG={node}/raft.redb BACKUPS=b{node} STOP='touch stopped' \
             {setting} sh {script}"
        )
    };
    case.prints(REFUSED, &convert("n3", ""), "GROUP_PATTERN");
    assert!(!case.path("stopped").exists());
    case.run(0, &convert("n3", "GROUP_PATTERN='log_{}'"));
    assert_eq!(case.json("inspect n3")["result"]["groups"][0]["group"], "1");
    case.run(0, &convert("n4", "LOGS_TABLE=log_2"));
    assert!(case.json("inspect n4")["result"]["groups"][0]["group"].is_null());
}

#[test]
fn a_learner_that_is_copied_last_is_no_alarm() {
    let case = cluster("live-learner");
    case.says("compare --live n1 n2 n3 n4", 0, &["ok"]);
    // In stopped nodes, the same files show that the voters have lost committed entries.
    case.says(
        "compare n1 n2 n3 n4",
        1,
        &["AT RISK", "the replica of group 1 on n4: delete that replica"],
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restored_group_whose_newest_replica_may_not_vote_is_not_ok() {
    let case = Case::at("embedding/openraft-shards").below("learner-restored");
    let compare = "compare n1 n2 n3 n4";
    case.run(0, "for n in 1 2 3 4; do raftlog backup n$n $n.tar; rm -r n$n; mkdir n$n; done");
    case.run(0, "for n in 1 2 3 4; do raftlog restore $n.tar n$n --in-place; done");
    case.says(compare, 3, &["most recent log of group 1", "--members-file"]);
    let wanted = ["the replica of group 1 on n4: delete that replica"];
    case.says(&format!("{compare} --members-file m.toml"), 1, &wanted);
}

#[test]
fn a_replica_that_may_be_removed_does_not_count_towards_the_first_majority() {
    let case = Case::at("embedding/openraft-shards").below("removed-restored");
    case.says("compare n1 n2 n3 n4", 0, &["start only n4 and n2\n"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_printed_withdrawal_gives_a_restored_cluster_a_start_order() {
    let case = cluster("restored");
    let compare = "compare n1 n2 n3 n4 n5";
    let report = case.report(1, compare);
    let commands =
        report["next"].as_array().unwrap().iter().filter_map(|step| step["command"].as_str());
    let withdrawals =
        Vec::from_iter(commands.filter(|command| command.contains("--withdraw-grants")));
    assert!(!withdrawals.is_empty(), "{report:#}");
    for command in withdrawals {
        case.run(0, command);
    }
    let printed = case.says(compare, 1, &["start only"]);
    assert!(!printed.contains("R140"), "{printed}");
}
