//! Each node of openraft encodes an entry by itself, so a hash map or a hash set has another order on each node.

use std::collections::BTreeSet;
use std::fs;

use openraft::{CommittedLeaderId, EmptyNode, EntryPayload, LogId, Membership, Vote};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;

use crate::support::case::Case;
use crate::support::redb_builder::write_redb;
use crate::support::{quick_or_ci, raftlog_commands};

openraft::declare_raft_types!(Types: D = Command, R = (), Node = EmptyNode, SnapshotData = std::io::Cursor<Vec<u8>>);

const UNCHECKED: &str = "differ only in their inner order cannot be checked";
const DIRECTORIES: &str = "n1 n2 n3";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Command {
    #[serde(serialize_with = "as_map")]
    map: Vec<(String, u64)>,
    set: Vec<String>,
    amount: u64,
}

fn as_map<S: Serializer>(pairs: &[(String, u64)], out: S) -> Result<S::Ok, S::Error> {
    out.collect_map(pairs.iter().cloned())
}

/// What has another order on each node.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Hashed {
    Map,
    Set,
}

#[derive(Clone, Copy)]
struct Log {
    codec: &'static str,
    hashed: Hashed,
    voters: u64,
    last: u64,
    /// The amount in entry 7.
    amount: u64,
    /// The commands before this index have no map and no set.
    hashed_from: u64,
}

const LOG: Log =
    Log { codec: "json", hashed: Hashed::Map, voters: 3, last: 12, amount: 12, hashed_from: 0 };

impl Log {
    fn encode(self, value: impl Serialize) -> Vec<u8> {
        match self.codec {
            "json" => serde_json::to_vec(&value).unwrap(),
            "msgpack" => rmp_serde::to_vec(&value).unwrap(),
            "postcard" => postcard::to_stdvec(&value).unwrap(),
            _ => bincode::serialize(&value).unwrap(),
        }
    }

    fn command(self, node: usize, index: u64) -> Command {
        let amount = if index == 7 { self.amount } else { index };
        if index < self.hashed_from {
            return Command { amount, ..Command::default() };
        }
        let mut names =
            ["apple", "birch", "cedar"].map(|name| format!("{name} of entry {index:04}"));
        let sorted = names.clone();
        names.rotate_left(node % 3);
        let (keys, set) =
            if self.hashed == Hashed::Map { (names, sorted) } else { (sorted, names) };
        let map = keys.map(|key| (key.clone(), key.as_bytes()[0].into()));
        Command { map: map.into(), set: set.into(), amount }
    }

    fn write(self, case: &Case, node: usize) {
        let id = |index| LogId::new(CommittedLeaderId::new(2, 1), index);
        let row = |index| {
            let voters = BTreeSet::from_iter(1..=self.voters);
            let payload = match index {
                0 => EntryPayload::Membership(Membership::new(vec![voters], None)),
                _ => EntryPayload::Normal(self.command(node, index)),
            };
            (index, self.encode(openraft::Entry::<Types> { log_id: id(index), payload }))
        };
        let vote = Vote::<u64>::new(2, 1);
        let records = vec![("vote", self.encode(vote)), ("committed", self.encode(id(self.last)))];
        let dir = case.path(&format!("n{node}"));
        fs::create_dir_all(&dir).unwrap();
        fs::write(dir.join("node-id"), node.to_string()).unwrap();
        let _may_be_missing = fs::remove_file(dir.join("log.redb"));
        let rows = (0..=self.last).map(row).collect();
        write_redb(&dir.join("log.redb"), &[("logs", rows)], &[("meta", records)]);
    }

    fn cluster(self) -> Case {
        let case = Case::empty();
        for node in 1..=3 {
            self.write(&case, node);
        }
        case
    }
}

/// The three nodes in each form that `compare` takes.
fn forms(case: &Case) -> Vec<&'static str> {
    case.run(0, "for n in 1 2 3; do raftlog summary n$n > s$n.json; done");
    let mut forms = vec![DIRECTORIES, "s1.json s2.json s3.json", "n1 s2.json n3"];
    if quick_or_ci(false, true) {
        case.run(0, "rm -rf f2 b3.tar; raftlog backup n3 b3.tar; cp -a n2 f2; raftlog migrate f2 --in-place");
        forms.extend(["n1 f2 b3.tar", "n1 n2 n3 --live"]);
    }
    forms
}

/// Gives the summaries the form that releases up to 0.10.0 have written.
fn make_old(case: &Case, summaries: &[&str]) {
    for name in summaries {
        case.edit(name, |bytes| {
            let mut summary: Value = serde_json::from_slice(bytes).unwrap();
            assert!(summary.as_object_mut().unwrap().remove("unordered").is_some());
            *bytes = serde_json::to_vec(&summary).unwrap();
        });
    }
}

#[test]
fn the_nodes_of_a_real_application_agree_and_the_longer_log_is_recovered() {
    let case = Case::at("repair/maps");
    for nodes in forms(&case) {
        let printed = case.says(&format!("compare {nodes}"), 0, &["agree"]);
        assert!(!printed.contains(UNCHECKED), "{printed}");
    }
    assert_eq!(case.report(0, "recover five1 five2")["result"]["keep"], "five2");
    case.raftlog(1, "diff n1 n2");
}

#[test]
fn a_decoded_map_is_equal_and_any_other_order_is_not_checked() {
    for codec in ["json", "msgpack", "postcard", "bincode"].into_iter().step_by(quick_or_ci(2, 1)) {
        for hashed in [Hashed::Map, Hashed::Set] {
            let case = Log { codec, hashed, ..LOG }.cluster();
            let is_known = hashed == Hashed::Map && matches!(codec, "json" | "msgpack");
            for nodes in forms(&case) {
                let printed = case.says(&format!("compare {nodes}"), 0, &["agree up to entry 12"]);
                assert_eq!(printed.contains(UNCHECKED), !is_known, "{codec} {hashed:?}: {printed}");
            }
            let untold = &case.report(0, "compare n1 n2 n3")["result"]["cannot_tell"];
            assert_eq!(untold[0]["kind"] == "order", !is_known, "{untold}");
        }
    }
}

#[test]
fn another_value_is_still_a_conflict() {
    for codec in ["json", "postcard"] {
        let log = Log { codec, ..LOG };
        let case = log.cluster();
        Log { amount: 21, ..log }.write(&case, 2);
        for nodes in forms(&case) {
            let conflict = &case.report(1, &format!("compare {nodes}"))["result"]["conflict"];
            assert_eq!((&conflict["index"], &conflict["kind"]), (&7.into(), &"impossible".into()));
        }
    }
}

#[test]
fn raft_rs_replicates_bytes_so_any_other_order_is_a_conflict() {
    let case = Case::empty();
    for (node, payload) in [(1, b"ab"), (2, b"ba")] {
        let row =
            |index: u8| (index.into(), [&[0x10, 2, 0x18, index, 0x22, 2][..], payload].concat());
        let records =
            vec![("hard_state", vec![8, 2, 0x10, 1, 0x18, 5]), ("conf_state", vec![0x0a, 2, 1, 2])];
        fs::create_dir(case.path(&format!("n{node}"))).unwrap();
        let file = case.path(&format!("n{node}/raft.redb"));
        write_redb(&file, &[("entries", (1..=5).map(row).collect())], &[("meta", records)]);
        case.run(0, &format!("raftlog summary n{node} > s{node}.json"));
    }
    case.says("compare n1 n2", 1, &["DIVERGED"]);
    case.says("compare s1.json s2.json", 1, &["DIVERGED"]);
    make_old(&case, &["s1.json", "s2.json"]);
    case.says("compare s1.json s2.json", 1, &["DIVERGED"]);
}

#[test]
fn a_recovery_takes_them_for_one_history_and_says_so() {
    let log = Log { codec: "postcard", voters: 5, ..LOG };
    let case = Case::empty();
    log.write(&case, 1);
    Log { last: 15, ..log }.write(&case, 2);
    case.says("recover n1 n2", 0, &[UNCHECKED]);
    assert_eq!(case.report(0, "recover n1 n2")["result"]["keep"], "n2");
}

#[test]
fn a_difference_against_an_old_summary_proves_nothing() {
    let case = Log { voters: 7, ..LOG }.cluster();
    case.run(0, "for n in 1 2 3; do raftlog summary n$n > s$n.json; done");
    make_old(&case, &["s1.json", "s2.json"]);
    for nodes in ["s1.json s2.json s3.json", "s1.json n3"] {
        let printed = case.says(&format!("compare {nodes}"), 3, &["too old"]);
        assert!(!printed.contains("recover"), "{printed}");
        case.says(&format!("recover {nodes}"), 12, &["raftlog summary"]);
    }
    let printed = case.says("compare s1.json s2.json s3.json", 3, &[]);
    for command in raftlog_commands(&printed).iter().filter(|line| line.contains("summary")) {
        case.run(0, command);
    }
    case.raftlog(0, "recover s1.json s2.json s3.json");
}

#[test]
fn old_summaries_of_equal_bytes_agree() {
    let case = Log { hashed_from: u64::MAX, ..LOG }.cluster();
    case.run(0, "for n in 1 2 3; do raftlog summary n$n > s$n.json; done");
    make_old(&case, &["s1.json", "s2.json", "s3.json"]);
    case.says("compare s1.json s2.json s3.json", 0, &["agree"]);
}

#[test]
fn a_changed_digest_is_found_in_a_summary() {
    let case = LOG.cluster();
    case.run(0, "raftlog summary n1 > s1.json");
    case.edit("s1.json", |bytes| {
        let mut summary: Value = serde_json::from_slice(bytes).unwrap();
        let digests = summary["unordered"]["digests"].as_str().unwrap();
        summary["unordered"]["digests"] = format!("BBBB{}", &digests[4..]).into();
        *bytes = serde_json::to_vec(&summary).unwrap();
    });
    assert!(case.json("compare s1.json n2 n3").to_string().contains("invalid digests"));
}

#[test]
fn a_base_in_another_order_is_used_if_anything_confirms_it() {
    for (codec, hashed_from, is_used) in
        [("json", 0, true), ("postcard", 5, true), ("postcard", 0, false)]
    {
        let case = Log { codec, hashed_from, last: 300, ..LOG }.cluster();
        case.edit("n1/log.redb", |bytes| {
            let text = b"apple of entry 0150";
            let at = bytes.windows(text.len()).position(|window| window == text).unwrap();
            bytes[at / 4096 * 4096..][..4096].fill(0);
        });
        let report = case.json("repair n1 --out new.redb --base n2");
        let base = &report["result"]["bases"][0];
        assert_eq!(base["unused"].is_null(), is_used, "{codec} {hashed_from}: {report}");
        assert_ne!(base["unused"]["kind"], "other-history", "{report}");
        if is_used {
            case.says("compare new.redb n2 n3", 0, &["agree up to entry 300"]);
        }
    }
}

#[test]
fn a_backup_with_another_order_is_not_of_another_cluster() {
    let case = LOG.cluster();
    case.run(0, "echo 1 > n2/node-id; raftlog backup n2 b.tar");
    let refusal = case.says("restore b.tar n1 --in-place", 12, &["--allow-loss"]);
    assert!(!refusal.contains("another cluster"), "{refusal}");
    case.out("restore b.tar n1 --in-place --allow-loss");
}
