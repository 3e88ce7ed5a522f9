//! A restored leader of openraft must not resume on a log that lacks its own entries (R140).
//!
//! The result depends on the node that has a granted vote and lacks entries of that vote's term:
//!
//! - It has the name of the member in its vote: `AT RISK`, with a start order.
//! - Its id is unknown: `AT RISK` if a majority of the voters lacks committed entries, or if its
//!   log still ends where a restore in place has left it.
//!   Otherwise a note with the same start order. Without a voter list, the given nodes count as the
//!   voters.
//! - It has the name of another member: as for an unknown id without a recorded restore, unless
//!   another such node has the leader's name.
//! - It was copied with `--live`, or is a summary from 0.6.0 or earlier: a note.
//! - It is the FastLog of a running or killed node, and will hold an election: no finding.

mod restores;
mod withdrawal;

use std::collections::BTreeSet;
use std::fs;

use openraft::{CommittedLeaderId, EmptyNode, EntryPayload, LogId, Membership, Vote};
use redb2::{Database, TableDefinition};
use serde::Serialize;
use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::{problem_codes, quick_or_ci, raftlog_in};

openraft::declare_raft_types!(Types: D = String, R = (), Node = EmptyNode, SnapshotData = std::io::Cursor<Vec<u8>>);

const CODECS: [&str; 6] = ["json", "postcard", "msgpack", "named msgpack", "bincode", "bincode2"];
const ALL: &str = "compare n1 n2 n3";

/// The log of one group on one node.
#[derive(Clone, Copy)]
struct Log {
    codec: &'static str,
    /// Ends the names of the tables.
    group: &'static str,
    voters: &'static [&'static [u64]],
    /// The leader of term 2.
    leader: u64,
    is_granted: bool,
    /// The first entry of term 3, which member 3 leads.
    next_term_from: u64,
    last: u64,
    /// A further membership entry, which has these voters. It is uncommitted while it is the last entry, and all
    /// other entries are committed.
    change: Option<(u64, &'static [u64])>,
    stores_commit: bool,
}

const LOG: Log = Log {
    codec: "json",
    group: "",
    voters: &[&[1, 2, 3]],
    leader: 1,
    is_granted: true,
    next_term_from: u64::MAX,
    last: 0,
    change: None,
    stores_commit: true,
};

impl Log {
    fn encode(self, value: impl Serialize) -> Vec<u8> {
        match self.codec {
            "json" => serde_json::to_vec(&value).unwrap(),
            "postcard" => postcard::to_stdvec(&value).unwrap(),
            "msgpack" => rmp_serde::to_vec(&value).unwrap(),
            "named msgpack" => rmp_serde::to_vec_named(&value).unwrap(),
            "bincode" => bincode::serialize(&value).unwrap(),
            _ => bincode2::serde::encode_to_vec(&value, bincode2::config::standard()).unwrap(),
        }
    }

    fn id(self, index: u64) -> LogId<u64> {
        let (term, node) = match index {
            0 => (0, 0),
            _ if index < self.next_term_from => (2, self.leader),
            _ => (3, 3),
        };
        LogId::new(CommittedLeaderId::new(term, node), index)
    }

    fn write(self, case: &Case, node: &str) {
        fs::create_dir_all(case.dir.join(node)).unwrap();
        let database = Database::create(case.dir.join(node).join("log.redb")).unwrap();
        let transaction = database.begin_write().unwrap();
        let [logs, meta] = ["logs", "meta"].map(|stem| format!("{stem}{}", self.group));
        let mut logs = transaction.open_table(TableDefinition::<u64, &[u8]>::new(&logs)).unwrap();
        let mut meta = transaction.open_table(TableDefinition::<&str, &[u8]>::new(&meta)).unwrap();
        for index in 0..=self.last {
            let payload = if index == 0 {
                let sets = self.voters.iter().map(|ids| BTreeSet::from_iter(ids.iter().copied()));
                EntryPayload::Membership(Membership::new(sets.collect(), None))
            } else if let Some((_, voters)) = self.change.filter(|(at, _)| *at == index) {
                EntryPayload::Membership(Membership::new(
                    vec![voters.iter().copied().collect()],
                    None,
                ))
            } else {
                EntryPayload::Normal(format!("key {index}"))
            };
            let entry = openraft::Entry::<Types> { log_id: self.id(index), payload };
            logs.insert(index, &*self.encode(entry)).unwrap();
        }
        let last = self.id(self.last);
        let vote = Vote { leader_id: last.leader_id, committed: self.is_granted };
        // Identical files would count as copies of one node.
        meta.insert("owner", node.as_bytes()).unwrap();
        meta.insert("vote", &*self.encode(vote)).unwrap();
        let is_changing = self.change.is_some_and(|(at, _)| at == self.last);
        if self.stores_commit {
            let committed = self.id(self.last - u64::from(is_changing));
            meta.insert("committed", &*self.encode(committed)).unwrap();
        }
        drop((logs, meta));
        transaction.commit().unwrap();
    }

    /// Writes the nodes `n1` and so on, with these last entries.
    fn write_all(self, case: &Case, ends: &[u64]) {
        for (number, &last) in (1..).zip(ends) {
            Log { last, ..self }.write(case, &format!("n{number}"));
        }
    }

    fn cluster(self, ends: &[u64]) -> Case {
        let case = Case::empty();
        self.write_all(&case, ends);
        case
    }
}

fn restored(name: &str) -> Case {
    let mut case = Case::at("repair/restored-leaders");
    case.dir.push(name);
    case
}

fn rename(case: &Case, names: [&str; 3]) {
    for (old, new) in ["n1", "n2", "n3"].iter().zip(names) {
        fs::rename(case.dir.join(old), case.dir.join(new)).unwrap();
    }
}

/// The severity of R140; null if it is not reported.
fn severity(case: &Case, command: &str) -> Value {
    let report = case.json(command);
    let mut findings = report["findings"].as_array().unwrap().iter();
    json!(findings.find(|finding| finding["code"] == "R140").map(|finding| &finding["severity"]))
}

/// Checks that the first nodes to start are the same in every start order that is printed.
#[track_caller]
fn assert_starts_with(case: &Case, command: &str, first: &str) {
    let report = case.json(command);
    assert_eq!(report["result"]["status"], "at-risk", "{report:#}");
    assert!(problem_codes(&report).contains(&"R140"), "{report:#}");
    let printed = case.says(command, 1, &["AT RISK"]);
    let orders = printed.lines().filter_map(|line| Some(line.split_once("start only ")?.1));
    assert_eq!(Vec::from_iter(orders), [first], "{printed}");
}

fn save_output(case: &Case, arguments: &[&str], file: &str) {
    let (code, out, err) = raftlog_in(&case.dir, arguments);
    assert_eq!(code, 0, "{err}");
    fs::write(case.dir.join(file), out).unwrap();
}

#[test]
fn the_old_leader_starts_last() {
    for name in ["leader-oldest", "leader-middle"] {
        let case = restored(name);
        assert_starts_with(&case, ALL, "n3 and n2");
        case.says("recover n1 n2 n3", 12, &["keep n1 (member 1) stopped", "start only n3 and n2"]);
    }
}

#[test]
fn without_ids_the_steps_name_the_member_in_the_vote() {
    let first = "c, together with 1 of the other voters, which must not be member 1";
    let case = restored("leader-middle");
    rename(&case, ["a", "b", "c"]);
    assert_starts_with(&case, "compare a b c", first);
    let purged = restored("leader-oldest");
    rename(&purged, ["a", "b", "c"]);
    assert_starts_with(&purged, "compare a b c", first);
}

#[test]
fn purged_logs_are_at_risk_if_most_of_them_lack_committed_entries() {
    let case = restored("leader-oldest");
    rename(&case, ["m3", "m2", "m1"]);
    case.says("compare m1 m2 m3", 1, &["R140", "start only m1,", "must not be member 1"]);
}

#[test]
fn misleading_names_do_not_start_the_old_leader() {
    let case = restored("leader-middle");
    rename(&case, ["host2", "host3", "host1"]);
    let first = "host1, together with 1 of the other voters, which must not be member 1";
    assert_starts_with(&case, "compare host1 host2 host3", first);
    let case = restored("leader-middle");
    rename(&case, ["host2", "host1", "host3"]);
    case.says("compare host1 host2 host3", 1, &["which node is member 1"]);
}

#[test]
fn hosts_that_are_numbered_from_0_do_not_identify_the_leader() {
    let purged = restored("leader-oldest");
    rename(&purged, ["node-1", "node-2", "node-0"]);
    let young = LOG.cluster(&[30, 20, 30]);
    rename(&young, ["node-0", "node-1", "node-2"]);
    young.says("compare node-0 node-1 node-2", 0, &["R140"]);
    for case in [purged, young] {
        for nodes in ["node-0 node-1", "node-1 node-2"] {
            case.says(&format!("compare {nodes}"), 0, &["R140"]);
        }
    }
    for name in ["leader-oldest", "leader-middle"] {
        let case = restored(name);
        rename(&case, ["node-1", "node-2", "node-3"]);
        assert_starts_with(&case, "compare node-1 node-2 node-3", "node-3 and node-2");
    }
}

#[test]
fn a_backup_needs_attention_only_if_it_is_ahead_of_its_node() {
    let case = LOG.cluster(&[20, 20, 20]);
    case.says("backup n2 early.tgz", 0, &[]);
    LOG.write_all(&case, &[30, 30, 30]);
    case.says("compare n1 n2 n3 early.tgz", 0, &[]);
    case.says("backup n2 late.tgz", 0, &[]);
    case.remove("n2");
    Log { last: 20, ..LOG }.write(&case, "n2");
    case.says("compare n1 n2 n3 late.tgz", 3, &[]);
}

#[test]
fn a_backup_whose_committed_entries_were_replaced_needs_attention() {
    let case = LOG.cluster(&[30, 30, 30]);
    case.says("backup n2 b.tgz", 0, &[]);
    Log { next_term_from: 25, ..LOG }.write_all(&case, &[40, 40, 40]);
    case.says("compare n1 n2 n3 b.tgz", 1, &["DIVERGED", "entry 25"]);
}

#[test]
fn a_recorded_restore_tells_an_old_copy_from_a_follower_that_lags() {
    let case = LOG.cluster(&[20, 30, 30]);
    rename(&case, ["east", "north", "west"]);
    case.says("compare east north west", 0, &[]);
    case.says("backup east b.tgz", 0, &[]);
    Log { last: 30, ..LOG }.write(&case, "east");
    case.says("restore b.tgz east --in-place --exact --allow-loss", 0, &[]);
    case.says("compare east north west", 1, &["AT RISK", "R140"]);

    // The node has followed a leader since.
    Log { last: 29, ..LOG }.write(&case, "east");
    case.says("compare east north west", 0, &[]);
}

#[test]
fn a_restore_onto_an_empty_disk_is_evidence_too_even_in_a_summary() {
    let case = LOG.cluster(&[20, 30, 30]);
    rename(&case, ["east", "north", "west"]);
    case.run(0, "raftlog backup east b.tgz; rm -r east; mkdir east");
    case.says("restore b.tgz east --in-place --exact", 0, &["--withdraw-grants"]);
    save_output(&case, &["summary", "east"], "east.summary");
    for east in ["east", "east.summary"] {
        case.says(&format!("compare {east} north west"), 1, &["R140", "--withdraw-grants"]);
    }
}

#[test]
fn three_backups_of_one_node_are_no_cluster() {
    let case = LOG.cluster(&[20, 20, 20]);
    for name in ["a", "b", "c"] {
        case.says(&format!("backup n2 {name}.tgz"), 0, &[]);
    }
    case.says("compare a.tgz b.tgz c.tgz", 3, &[]);
}

#[test]
fn discard_keeps_committed_entries_that_a_later_term_has_replaced() {
    for (next_term_from, code) in [(31, 0), (30, 12)] {
        let case = LOG.cluster(&[30]);
        case.says("compact n1 --in-place", 0, &[]);
        Log { next_term_from, last: 40, ..LOG }.write(&case, "n1");
        case.says("discard n1", code, &[]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn backups_and_summaries_show_the_risk_unless_they_are_live() {
    let case = restored("leader-oldest");
    for (node, name) in [("n1", "a"), ("n2", "b"), ("n3", "c")] {
        case.says(&format!("backup {node} {name}.tgz"), 0, &[]);
        case.says(&format!("backup {node} live-{name}.tgz --live"), 0, &[]);
        save_output(&case, &["summary", node], &format!("{name}.summary"));
        save_output(&case, &["summary", node, "--live"], &format!("live-{name}.summary"));
    }
    for kind in ["tgz", "summary"] {
        assert_starts_with(
            &case,
            &format!("compare a.{kind} b.{kind} c.{kind}"),
            &format!("c.{kind} and b.{kind}"),
        );
        case.says(&format!("compare live-a.{kind} live-b.{kind} live-c.{kind}"), 0, &["member 1"]);
    }
    case.says("compare n1 n2 n3 --live", 0, &[]);
}

#[test]
fn the_grant_is_read_in_every_codec_and_format() {
    for &codec in &CODECS[..quick_or_ci(1, CODECS.len())] {
        // A vote without the grant fits several layouts.
        let sample = Log { codec, leader: 2, ..LOG }.cluster(&[300]);
        let (_, printed, _) = raftlog_in(&sample.dir, &["inspect", "n1", "--layout"]);
        fs::write(sample.path("layout"), crate::support::confirmed_layout(&printed)).unwrap();
        for is_granted in [true, false] {
            let case = Log { codec, is_granted, leader: 2, ..LOG }.cluster(&[300, 290, 300]);
            fs::copy(sample.dir.join("layout"), case.dir.join("layout")).unwrap();
            for number in 1..=3 {
                case.says(&format!("migrate n{number}/log.redb f{number} --to fastlog"), 0, &[]);
            }
            for (stem, flags) in [("n", ""), ("f", ""), ("n", " --redb-layout layout")] {
                let dump = format!("dump {stem}2 --state{flags}");
                case.says(&dump, 0, &[if is_granted { "(granted)" } else { "(not granted)" }]);
                case.says(
                    &format!("{dump} --json"),
                    0,
                    &[&format!("\"vote_granted\":{is_granted}")],
                );
                let compare = format!("compare {stem}1 {stem}2 {stem}3{flags}");
                if is_granted {
                    assert_starts_with(&case, &compare, &format!("{stem}1 and {stem}3"));
                } else {
                    case.says(&compare, 0, &[]);
                }
            }
        }
    }
}

#[test]
fn a_follower_that_lags_is_no_risk() {
    assert_eq!(severity(&LOG.cluster(&[30, 30, 30]), ALL), Value::Null);
    let case = LOG.cluster(&[30, 20, 30]);
    case.says(ALL, 0, &[]);
    // Hosts are often numbered from 0, and members from 1.
    rename(&case, ["kv-0", "kv-1", "kv-2"]);
    case.says("compare kv-0 kv-1 kv-2", 0, &["member 1", "start only kv-0 and kv-2"]);
}

#[test]
fn only_entries_of_the_leaders_own_term_count() {
    let deposed = Log { next_term_from: 21, ..LOG }.cluster(&[20, 30, 30]);
    assert_eq!(severity(&deposed, ALL), Value::Null);
    let case = Log { next_term_from: 22, ..LOG }.cluster(&[20, 30, 30]);
    assert_starts_with(&case, ALL, "n2 and n3");
    save_output(&case, &["summary", "n2"], "n2.summary");
    assert_eq!(severity(&case, "compare n1 n2.summary"), "error");
}

#[test]
fn five_voters_start_with_a_bare_majority() {
    let case = Log { voters: &[&[1, 2, 3, 4, 5]], ..LOG }.cluster(&[25, 10, 15, 20, 30]);
    assert_starts_with(&case, "compare n1 n2 n3 n4 n5", "n5 and n4 and n3");
}

#[test]
fn nodes_that_need_the_old_leaders_vote_first_raise_their_term() {
    let steps = ["AT RISK", "run n2 without the other nodes", "a term after 2", "then start n1,"];
    Log { voters: &[&[1, 2]], ..LOG }.cluster(&[20, 30]).says("compare n1 n2", 1, &steps);
    let joint = Log { voters: &[&[1, 2], &[1, 2, 3]], ..LOG }.cluster(&[20, 30, 30]);
    joint.says(ALL, 1, &steps);
    let damaged = LOG.cluster(&[20, 30, 30]);
    damaged.remove("n3/log.redb");
    damaged.says(ALL, 1, &steps);
    assert_eq!(damaged.json(ALL)["result"]["plan"]["start"], json!(["n2"]));
}

#[test]
fn a_missing_voter_may_make_the_old_leaders_vote_unnecessary() {
    let case = LOG.cluster(&[20, 30]);
    case.says("compare n1 n2", 1, &["keep n1 (member 1) stopped, and compare again"]);
}

#[test]
fn an_old_copy_of_the_leader_beside_the_leader_is_no_risk() {
    let case = LOG.cluster(&[30, 30, 30]);
    Log { last: 20, ..LOG }.write(&case, "old/n1");
    assert_eq!(severity(&case, "compare n1 n2 n3 old/n1"), Value::Null);
}

#[test]
fn a_recovery_does_not_start_the_old_leader_with_its_log() {
    let case = Log { voters: &[&[1, 2, 3, 4, 5]], ..LOG }.cluster(&[20, 30, 1, 1, 1]);
    for node in ["n3", "n4", "n5"] {
        case.remove(&format!("{node}/log.redb"));
    }
    let plan = &case.json("compare n1 n2 n3 n4 n5")["result"]["plan"];
    assert_eq!(plan["rejoin"], json!(["n1", "n3", "n4", "n5"]));
}

#[test]
fn all_groups_get_one_start_order() {
    let case = Log { group: "-eu", leader: 3, ..LOG }.cluster(&[20, 10, 30]);
    Log { group: "-us", ..LOG }.write_all(&case, &[20, 10, 30]);
    assert_starts_with(&case, ALL, "n3 and n2");
    Log { group: "-za", leader: 2, ..LOG }.write_all(&case, &[20, 10, 30]);
    case.says(ALL, 1, &["keep n1 (member 1) and n2 (member 2) stopped", "run n3 without"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_old_leader_of_one_shard_starts_last() {
    let case = Case::empty();
    let shards = [
        Log { group: "-eu", last: 20, ..LOG },
        Log { group: "-us", voters: &[&[2, 3, 4]], leader: 2, last: 20, ..LOG },
        Log { group: "-za", voters: &[&[1, 3, 4]], leader: 4, last: 20, ..LOG },
    ];
    let write = |shard: Log| {
        for voter in shard.voters[0] {
            shard.write(&case, &format!("n{voter}"));
        }
    };
    shards.into_iter().for_each(write);
    case.says("compare n1 n2 n3 n4", 0, &["in 3 groups"]);
    case.says("recover n1 n2", 3, &["start only n1 and n2,", "one at a time"]);
    Log { last: 30, ..shards[0] }.write(&case, "n2");
    Log { last: 30, ..shards[0] }.write(&case, "n3");
    case.says("compare n1 n2 n3 n4", 1, &["R140", "start only n2, n3 and n4,", "then start n1,"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn restore_has_a_note_for_a_node_that_may_resume() {
    let cases = [
        (LOG, json!("info")),
        (Log { is_granted: false, ..LOG }, Value::Null),
        (Log { voters: &[&[1]], ..LOG }, Value::Null),
    ];
    for (log, expected) in cases {
        let case = log.cluster(&[20]);
        case.says("backup n1 b.tgz", 0, &[]);
        log.write_all(&case, &[30]);
        for target in ["new", "n1 --in-place --allow-loss entries"] {
            for flag in [" --dry-run", ""] {
                let command = format!("restore b.tgz {target} --exact{flag}");
                assert_eq!(severity(&case, &command), expected, "{command}");
            }
        }
        if !expected.is_null() {
            case.says("restore b.tgz other --exact", 0, &["note: if this node is member 1"]);
        }
    }
}
