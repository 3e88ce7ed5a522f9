//! A reading of a purge mark counts only if the log agrees with it.

use std::fs;

use fastrand::Rng;
use raft::Storage;
use raftlog_raft_rs::LogStore;
use serde_json::{Value, json};

use super::check_each;
use super::generator::{Grouping, History, MarkEncoding, RaftRsStore};
use super::lifecycle::{Application, Node, Outcome, check};
use super::tables::{Cell, Contents, Type};
use crate::support::case::Case;
use crate::support::{fixtures, problem_codes};

const GROUPINGS: [Grouping; 3] =
    [Grouping::TablesPerGroup, Grouping::Tuples, Grouping::TablePerRecord];

fn node(grouping: Grouping, mark: MarkEncoding, histories: Vec<History>) -> Node {
    Node::new(Application::RaftRs(RaftRsStore::plain(grouping, mark)), histories)
}

/// A group as a split has created it, so that its mark reads the same in both orders.
fn split_off(group: u64) -> History {
    History::after(Some(group), (5, 5), 2)
}

/// The group, the index and the term of each purge mark in a report of `inspect`.
fn marks(report: &Value) -> Vec<Value> {
    let mark = |group: &Value| {
        json!([group["group"], group["compacted"]["index"], group["compacted"]["term"]])
    };
    let mut marks = Vec::from_iter(report["result"]["groups"].as_array().unwrap().iter().map(mark));
    marks.sort_by_key(Value::to_string);
    marks
}

/// The same, as the application has read them.
fn true_marks(case: &Case, file: &str) -> Vec<Value> {
    let mark = |line: &str| {
        let group: Value = serde_json::from_str(line).unwrap();
        json!([
            group["group"].to_string(),
            group["first"].as_u64().unwrap() - 1,
            group["base_term"]
        ])
    };
    let mut marks = Vec::from_iter(fs::read_to_string(case.path(file)).unwrap().lines().map(mark));
    marks.sort_by_key(Value::to_string);
    marks
}

#[test]
fn a_rollback_does_not_overwrite_a_mark_that_the_log_contradicts() {
    let case = Case::beside("purge-marks");
    let rollback = "migrate lime-compacted --to redb --in-place --redb-key purged=dummy";
    case.says(rollback, 12, &["`export_to`"]);
}

#[test]
fn entries_that_a_layout_does_not_find_are_not_lost() {
    let case = Case::beside("purge-marks");
    let (layout, _) = case.raftlog(3, "inspect yew-resumed --layout");
    fs::write(case.path("raft.layout"), layout).unwrap();
    for flags in ["", "--redb-layout raft.layout"] {
        case.raftlog(3, &format!("verify yew-resumed {flags}"));
        case.raftlog(
            12,
            &format!("migrate yew-resumed --in-place --other-tables-to state.redb {flags}"),
        );
    }
}

#[test]
fn lost_entries_are_damage_although_the_keys_are_assumed() {
    let case = Case::beside("purge-marks");
    let path = case.path("yew-resumed/raft.redb");
    let mut contents = Contents::read(&path, &[]);
    contents.tables.get_mut("raft").unwrap().rows.retain(|key, _| !key.starts_with(b"index_"));
    fs::remove_file(&path).unwrap();
    contents.write(&path);
    assert!(problem_codes(&case.report(1, "verify yew-resumed")).contains(&"R105"));

    // A layout file gives the keys, so the rows of a state machine are not taken for entries.
    let (layout, _) = case.raftlog(3, "inspect yew-resumed --layout");
    fs::write(case.path("raft.layout"), layout).unwrap();
    contents.create("raft", Type::Bytes, Type::Bytes);
    contents.set("raft", &Cell::text("kv/colour"), Some(&Cell::text("blue")));
    fs::remove_file(&path).unwrap();
    contents.write(&path);
    let report = case.report(1, "verify yew-resumed --redb-layout raft.layout");
    assert!(problem_codes(&report).contains(&"R105"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_printed_layout_has_the_fields_that_the_log_confirms() {
    let case = Case::beside("purge-marks");
    let layout = case.out("inspect redb-tables/n1 --layout");
    let fields = "purged = \"protobuf 2\"\npurged_term = \"protobuf 3\"\n";
    assert!(layout.ends_with(fields), "{layout}");
    fs::write(case.path("raft.layout"), &layout).unwrap();
    case.raftlog(0, "verify redb-tables/n1 --redb-layout raft.layout");
    let report = case.json("inspect redb-tables/n1 --redb-layout raft.layout");
    assert_eq!(marks(&report), true_marks(&case, "redb-tables/truth1"));

    // 0.8.0 printed these fields.
    let wrong =
        "purged = \"protobuf 3\"\npurged_term = \"protobuf 1\"\npurged_leader = \"protobuf 2\"\n";
    fs::write(case.path("raft.layout"), layout.replace(fields, wrong)).unwrap();
    case.raftlog(3, "verify redb-tables/n1 --redb-layout raft.layout");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_marks_are_read_on_every_node() {
    let case = Case::beside("purge-marks");
    for number in [1, 2] {
        let node = format!("redb-tuple/n{number}");
        let truth = true_marks(&case, &format!("redb-tuple/truth{number}"));
        assert_eq!(marks(&case.json(&format!("inspect {node}"))), truth);
        case.raftlog(0, &format!("migrate {node} --in-place --other-tables-to {node}/state.redb"));
        assert_eq!(marks(&case.json(&format!("inspect {node}"))), truth);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn what_one_group_confirms_holds_for_all() {
    let mut cases = Vec::new();
    for grouping in GROUPINGS {
        for mark in [MarkEncoding::Metadata, MarkEncoding::Entry, MarkEncoding::BigEndian] {
            cases.push((grouping, mark));
        }
    }
    check_each(0..cases.len(), |case| {
        let (grouping, mark) = cases[*case];
        // Only the last group, which a snapshot has emptied, tells the index from the term.
        let mut histories = Vec::from_iter((10..19).map(split_off));
        histories.push(History::after(Some(19), (40, 6), 0));
        let mut node = node(grouping, mark, histories);
        assert_eq!(node.check_readings(), 0);
        assert_eq!(node.convert(), Outcome::Right);
        assert!(node.run(&mut Rng::with_seed(1), 2));
        assert_eq!(node.roll_back(""), Outcome::Right, "{:?}", node.violations);
        assert_eq!(node.violations, [""; 0]);
    });
}

/// A node whose first group has no purge mark in redb, and is the only one to compact on FastLog.
fn after_first_compaction(store: RaftRsStore, sibling: History) -> Node {
    let unpurged = History { purged: None, ..History::after(Some(1), (0, 0), 30) };
    let mut node = Node::new(Application::RaftRs(store), vec![unpurged, sibling]);
    assert!(node.convert() <= Outcome::RightWithoutMark);
    assert!(node.run(&mut Rng::with_seed(1), 1));
    node
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_group_gets_its_first_mark_in_the_form_that_another_group_confirms() {
    let marks = [
        ("compacted", MarkEncoding::Metadata),
        ("truncated_state", MarkEncoding::BigEndian),
        ("snapshot_metadata", MarkEncoding::MetadataWithMembers),
    ];
    for (mark_key, mark) in marks {
        let store = RaftRsStore { mark_key, ..RaftRsStore::plain(Grouping::Tuples, mark) };
        let mut node = after_first_compaction(store, History::after(Some(2), (40, 6), 3));
        assert_eq!(node.roll_back(""), Outcome::Right, "{mark_key}: {:?}", node.violations);
        assert_eq!(node.violations, [""; 0]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_group_gets_no_first_mark_in_a_form_that_is_a_guess() {
    let store = RaftRsStore::plain(Grouping::Tuples, MarkEncoding::Entry);
    let mut node = after_first_compaction(store, split_off(2));
    assert_eq!(node.roll_back(""), Outcome::Refused);
    assert_eq!(node.violations, [""; 0]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_mark_that_no_group_can_test_is_a_guess() {
    let mut node =
        node(Grouping::TablePerRecord, MarkEncoding::Entry, vec![split_off(1), split_off(2)]);
    assert_eq!(node.check_readings(), 3);
    assert_eq!(node.convert(), Outcome::Right);
    assert!(node.run(&mut Rng::with_seed(1), 2));
    assert_eq!(node.roll_back(""), Outcome::Refused);

    // The guess names the other field.
    let layout =
        crate::support::confirmed_layout(&fs::read_to_string(node.path("raft.layout")).unwrap());
    let corrected = layout.replace("purged = \"protobuf 2\"", "purged = \"protobuf 3\"");
    fs::write(node.path("raft.layout"), corrected).unwrap();
    assert_eq!(node.roll_back("--redb-layout raft.layout"), Outcome::Right);
    assert_eq!(node.violations, [""; 0]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_group_that_contradicts_an_encoding_rules_it_out_for_all() {
    for (mark, outcome) in
        [(MarkEncoding::Entry, Outcome::Refused), (MarkEncoding::Metadata, Outcome::Right)]
    {
        let store = RaftRsStore { mark_key: "dummy", ..RaftRsStore::plain(Grouping::Tuples, mark) };
        let histories = vec![split_off(1), History::after(Some(2), (40, 6), 3)];
        let mut node = Node::new(Application::RaftRs(store), histories);
        assert_eq!(node.convert(), Outcome::RightWithoutMark);
        assert!(node.run(&mut Rng::with_seed(1), 1));
        assert_eq!(node.roll_back("--redb-key purged=dummy"), outcome, "{:?}", node.violations);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_whose_groups_are_all_empty_is_read() {
    let emptied = |group| History::after(Some(group), (group * 10, 2), 0);
    let mut node =
        node(Grouping::TablePerRecord, MarkEncoding::Metadata, (1..=4).map(emptied).collect());
    // An empty table does not show the form of its keys.
    assert_eq!(node.check_readings(), 3);
    let expected = Vec::from_iter((1..=4).map(|group| json!([group.to_string(), group * 10, 2])));
    assert_eq!(marks(&node.report("inspect n").1), expected);
    assert_eq!(node.raftlog("verify n --redb-layout raft.layout").0, 0);
    assert_eq!(node.violations, [""; 0]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_hole_and_lost_entries_in_one_group_are_damage() {
    for grouping in GROUPINGS {
        for (lost, code) in [(2, "R101"), (6, "R105")] {
            let mut damaged = History::after(Some(2), (40, 6), 6);
            damaged.entries.drain(..lost);
            let histories = vec![History::after(Some(1), (20, 3), 6), damaged];
            let (exit_code, report) =
                node(grouping, MarkEncoding::Metadata, histories).report("verify n");
            assert_eq!((exit_code, problem_codes(&report)), (1, vec![code]), "{grouping:?}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_hole_is_damage_in_the_last_of_many_groups() {
    for grouping in GROUPINGS {
        for (lost, exit_code, codes) in [(0, 0, vec![]), (2, 1, vec!["R101"])] {
            let after = |group| History::after(Some(group), (40, 6), 6);
            let mut histories = Vec::from_iter((10..40).map(after));
            histories.last_mut().unwrap().entries.drain(..lost);
            let (code, report) =
                node(grouping, MarkEncoding::Metadata, histories).report("verify n");
            assert_eq!((code, problem_codes(&report)), (exit_code, codes), "{grouping:?}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_mark_whose_index_equals_its_term_is_rewritten_only_on_other_evidence() {
    let cases = [
        ("truncated_state", MarkEncoding::Entry, Outcome::Refused),
        ("truncated_state", MarkEncoding::Metadata, Outcome::Refused),
        ("truncated_state", MarkEncoding::MetadataWithMembers, Outcome::Right),
    ];
    for (mark_key, mark, outcome) in cases {
        let store = RaftRsStore { mark_key, ..RaftRsStore::plain(Grouping::Tuples, mark) };
        let [index_field, term_field] = store.mark_fields();
        let mut node = Node::new(Application::RaftRs(store), vec![split_off(1), split_off(2)]);
        node.check_readings();
        assert!(node.convert() <= Outcome::RightWithoutMark);
        assert!(node.run(&mut Rng::with_seed(1), 2));
        assert_eq!(node.roll_back(""), outcome, "{mark_key} {mark:?}");
        if outcome == Outcome::Refused {
            let layout = crate::support::confirmed_layout(
                &fs::read_to_string(node.path("raft.layout")).unwrap(),
            );
            let guess = "purged = \"protobuf 2\"\npurged_term = \"protobuf 2\"";
            let fields = format!("purged = \"{index_field}\"\npurged_term = \"{term_field}\"");
            fs::write(node.path("raft.layout"), layout.replace(guess, &fields)).unwrap();
            assert_eq!(node.roll_back("--redb-layout raft.layout"), Outcome::Right, "{mark:?}");
        }
        assert_eq!(node.violations, [""; 0]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_empty_log_does_not_make_a_counter_its_purge_mark() {
    for key in ["compaction_count", "prune_cycles"] {
        let plain = RaftRsStore::plain(Grouping::OneGroup, MarkEncoding::Entry);
        let store = RaftRsStore { counter: Some((key, 1_000)), ..plain };
        let mut node = Node::new(Application::RaftRs(store), vec![History::after(None, (9, 2), 0)]);
        node.check_readings();
        assert_eq!(node.convert(), Outcome::Right, "{key}");
        assert!(node.run(&mut Rng::with_seed(1), 1));
        assert_eq!(node.roll_back("--redb-key other=prune_cycles"), Outcome::Right, "{key}");
        assert_eq!(node.violations, [""; 0]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn drawn_nodes_whose_records_have_two_readings_keep_their_values() {
    // A term named `t`, an unordered mark of an empty log, the term 1 as a tag, a commit index that is
    // also a digit, a mark with a leader beside an empty log, and a digit of a command that rises like a
    // term.
    check_each([171, 192, 230, 251, 280, 311], |seed| assert_eq!(check(*seed).1, [""; 0]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn drawn_nodes_whose_other_numbers_look_like_terms_or_commit_indexes_keep_their_values() {
    let seeds = [
        409, 676, // A counter after the vote.
        523, 993, // A message without a commit index.
        233, 424, // The lowest byte of a time.
        854, // A part of the index, in a tuple.
        604, // A byte of the leader's id.
        684, // The kind of the entries.
        746, // A version before the term.
        561, // The tag of an `Option` before the term of the mark, and before the vote.
    ];
    check_each(seeds, |seed| assert_eq!(check(*seed).1, [""; 0]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn drawn_nodes_whose_files_hide_an_encoding_roll_back_as_foretold() {
    // "No vote" in a structure that only resembles the HardState of raft-rs, and two records with a leader
    // that raftlog does not find in the entries.
    check_each([663, 759, 776], |seed| assert_eq!(check(*seed).1, [""; 0]));
    // An absent purge mark after a magic number, and a record in the table `raft_visible_log_end`.
    check_each([571, 462], |seed| assert_eq!(check(*seed).1, [""; 0]));
    // A vote for a `u128`, in both byte orders.
    check_each([250, 352, 789], |seed| {
        let ([_, rollback], violations) = check(*seed);
        assert_eq!(violations, [""; 0]);
        assert_eq!(rollback, Outcome::Right);
    });
}

#[test]
fn a_log_id_of_term_1_and_node_1_is_not_read_as_two_options() {
    let case = Case::empty();
    fs::copy(fixtures().join("rust-app/raft.redb"), case.path("raft.redb")).unwrap();
    let layout = case.out("inspect raft.redb --layout");
    let fields = "commit = \"varint, varint, varint\"\ncommit_term = \"varint\"\n";
    assert!(layout.contains(fields), "{layout}");
    fs::write(case.path("raft.layout"), layout).unwrap();
    case.raftlog(0, "migrate raft.redb log --to fastlog");
    case.raftlog(0, "migrate log back.redb --to redb --redb-layout raft.layout");
    case.raftlog(0, "verify back.redb");
}

/// Imports the redb file of `node` as its application does, and checks what raft-rs then reads.
fn import(node: &Node) -> Result<(), raftlog_raft_rs::Error> {
    let builder = LogStore::builder(node.path("n/raft.redb.fastlog"));
    let builder = builder.other_tables_to(node.path("n/state.redb"));
    let groups = builder.import_redb(node.path("n/raft.redb")).open_groups()?;
    for history in &node.histories {
        let store = groups.open(&history.group.unwrap().to_string())?;
        let mark = history.purged.unwrap();
        assert_eq!(store.term(mark.index), Ok(mark.term));
        assert_eq!(store.last_index(), Ok(history.commit));
        let state = store.initial_state().unwrap();
        assert_eq!((state.hard_state.term, state.hard_state.vote), (history.current_term, 1));
        assert_eq!(state.conf_state.voters.len(), 5);
    }
    groups.close()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_adapter_imports_a_table_for_each_record() {
    let plain = RaftRsStore::plain(Grouping::TablePerRecord, MarkEncoding::Metadata);
    let store = RaftRsStore { has_machine: true, ..plain };
    let emptied = History::after(Some(3), (20, 2), 0);
    let mut histories = vec![split_off(1), History::after(Some(2), (40, 6), 6), emptied];
    let mut node = Node::new(Application::RaftRs(store.clone()), histories.clone());
    import(&node).unwrap();
    assert!(node.run(&mut Rng::with_seed(1), 3));
    assert_eq!(node.roll_back(""), Outcome::Right, "{:?}", node.violations);

    histories[1].entries.drain(..2);
    let damaged = Node::new(Application::RaftRs(store), histories);
    let before = fs::read(damaged.path("n/raft.redb")).unwrap();
    import(&damaged).unwrap_err();
    assert!(fs::read(damaged.path("n/raft.redb")).unwrap() == before);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_refused_conversion_names_the_group_that_lacks_an_entry() {
    let store = RaftRsStore {
        mark_key: "dummy",
        ..RaftRsStore::plain(Grouping::Tuples, MarkEncoding::Entry)
    };
    let histories = vec![History::after(Some(1), (40, 6), 6), History::after(Some(2), (9, 2), 0)];
    let node = Node::new(Application::RaftRs(store), histories);
    let (code, report) = node.report("migrate n --in-place --other-tables-to n/state.redb");
    let message = report["error"]["message"].as_str().unwrap_or_default();
    assert!(code == 12 && message.contains("group \"2\": the log lacks entry 9"), "{report}");
}
