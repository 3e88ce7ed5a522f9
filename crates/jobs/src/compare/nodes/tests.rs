//! Tests of node comparison, on small in-memory clusters. The nodes are named `n1`, `n2` and so on,
//! in the order in which a test gives them.

use std::path::Path;

use raftlog_model::event::Unobserved;
use raftlog_model::remedy::facts_only;
use raftlog_model::{
    Code, EntryKind, FaultKind, Finding, HardState, LogState, SharedBytes, SnapshotNote,
};
use raftlog_store::memory::MemoryStore;
use raftlog_store::{Format, Input, Recognised};

use super::subject::{Entrant, Origin};
use super::*;

/// Builds a log from pairs of an index range and the term of its entries.
fn log(ranges: &[(std::ops::RangeInclusive<u64>, u64)]) -> MemoryStore {
    let pairs: Vec<(u64, u64)> = ranges
        .iter()
        .flat_map(|(indexes, term)| indexes.clone().map(|index| (index, *term)))
        .collect();
    MemoryStore::of(&pairs)
}

fn with_snapshot(mut store: MemoryStore, index: u64, term: u64) -> MemoryStore {
    store.unnamed_state().snapshot = Some(SnapshotNote {
        index: LogIndex(index),
        term: Term(term),
        id: None,
        note: SharedBytes::default(),
    });
    store
}

fn compare(nodes: &[(&str, &MemoryStore)], group: Option<&GroupId>) -> Result<Outcome, Error> {
    let description = Recognised::of(Path::new(""), Format::FastLog);
    let mut entrants = Vec::new();
    for (path, store) in nodes {
        let input = Input { store: *store, description: &description, snapshots: None };
        entrants.push(Entrant {
            path,
            opened: Ok(Origin::Store(input)),
            same_as: None,
            is_clone: false,
            is_live: false,
            is_backup: false,
            shortened_to: &[],
        });
    }
    Ok(compare_nodes(&entrants, group, None, Some(facts_only), &mut Unobserved)?.outcome)
}

fn outcome(stores: &[&MemoryStore]) -> Outcome {
    let names = ["n1", "n2", "n3", "n4", "n5"];
    let nodes: Vec<_> = names.into_iter().zip(stores.iter().copied()).collect();
    compare(&nodes, None).expect("readable")
}

fn cluster(stores: &[&MemoryStore]) -> Cluster {
    outcome(stores).cluster
}

/// For each node: the last index up to which it agrees, the first index at which it differs, and
/// whether it may lead.
fn node_summaries(cluster: &Cluster) -> Vec<(Option<u64>, Option<u64>, Option<bool>)> {
    let number = |index: Option<LogIndex>| index.map(|index| index.0);
    let row =
        |node: &NodeView| (number(node.agrees_through), number(node.differs_from), node.may_lead);
    cluster.nodes.iter().map(row).collect()
}

/// For the only group: the last index that all nodes hold, the last one that a majority holds, and
/// the last one that is certainly committed.
fn last_agreed_indexes(cluster: &Cluster) -> [Option<u64>; 3] {
    let [group] = cluster.groups.as_slice() else { panic!("one group") };
    [group.common_through, group.majority_through, group.committed_through]
        .map(|index| index.map(|index| index.0))
}

fn conflict(cluster: &Cluster) -> Option<(u64, ConflictKind, String)> {
    let found = cluster.conflict.as_ref()?;
    let sides = format!("{}:{} {}:{}", found.a.path, found.a.term, found.b.path, found.b.term);
    Some((found.index.0, found.kind, sides))
}

#[test]
fn equal_logs_agree_and_each_node_may_lead() {
    let node = log(&[(1..=9, 1), (10..=20, 3)]);
    let found = cluster(&[&node, &node, &node]);
    assert_eq!(node_summaries(&found), [(Some(20), None, Some(true)); 3]);
    assert_eq!(last_agreed_indexes(&found), [Some(20), Some(20), None]);
    assert_eq!(found.majority_through, Some(LogIndex(20)));
    assert_eq!(found.conflict, None);
    assert_eq!(found.groups[0].may_lead, ["n1", "n2", "n3"]);
    assert_eq!(found.nodes[0].last_term, Some(Term(3)));
}

#[test]
fn a_node_that_is_behind_agrees_but_may_not_lead() {
    let (short, long) = (log(&[(1..=18, 2)]), log(&[(1..=22, 2)]));
    let found = cluster(&[&short, &long, &long]);
    let complete = (Some(22), None, Some(true));
    assert_eq!(node_summaries(&found), [(Some(18), None, Some(false)), complete, complete]);
    assert_eq!(last_agreed_indexes(&found), [Some(18), Some(22), None]);
    assert_eq!(found.conflict, None);
    // If only one of three nodes has the newest entries, the other two can still be elected.
    let found = cluster(&[&short, &short, &long]);
    assert_eq!(found.groups[0].may_lead, ["n1", "n2", "n3"]);
    assert_eq!(last_agreed_indexes(&found), [Some(18), Some(18), None]);
    assert_eq!(found.nodes[2].agrees_through, Some(LogIndex(22)));
}

#[test]
fn an_old_leaders_uncommitted_tail_is_reported_as_diverged() {
    let old = log(&[(1..=15, 1), (16..=19, 2)]);
    let new = log(&[(1..=15, 1), (16..=22, 3)]);
    let found = cluster(&[&old, &new, &new]);
    let complete = (Some(22), None, Some(true));
    assert_eq!(node_summaries(&found), [(Some(15), Some(16), Some(false)), complete, complete]);
    assert_eq!(found.nodes[0].differs_term, Some(Term(2)));
    assert_eq!(last_agreed_indexes(&found), [Some(15), Some(22), None]);
    let expected = (16, ConflictKind::Diverged, "n1:2 n2:3".to_owned());
    assert_eq!(conflict(&found), Some(expected));
}

#[test]
fn the_higher_term_wins_a_tie_between_two_diverged_logs() {
    let (a, b) = (log(&[(1..=15, 1), (16..=19, 2)]), log(&[(1..=15, 1), (16..=16, 3)]));
    let behind = log(&[(1..=15, 1)]);
    let found = cluster(&[&a, &b, &behind]);
    assert_eq!(
        node_summaries(&found),
        [
            (Some(15), Some(16), Some(true)),
            (Some(16), None, Some(true)),
            (Some(15), None, Some(false))
        ]
    );
    assert_eq!(last_agreed_indexes(&found), [Some(15), Some(15), None]);
}

#[test]
fn different_entries_of_one_index_and_term_cannot_come_from_raft() {
    let node = log(&[(1..=9, 2)]);
    type Change = fn(&mut raftlog_model::Entry);
    let changes: [Change; 3] = [
        |entry| entry.payload = Some(vec![9].into()),
        |entry| entry.kind = EntryKind::Noop,
        |entry| entry.extra.extensions = Some(vec![9].into()),
    ];
    for change in changes {
        let mut odd = node.clone();
        // The entry at position 4 has index 5.
        change(odd.unnamed_entry(4));
        let found = cluster(&[&node, &odd, &node]);
        let expected = (5, ConflictKind::Impossible, "n1:2 n2:2".to_owned());
        assert_eq!(conflict(&found), Some(expected));
        assert_eq!(found.nodes[1].differs_from, Some(LogIndex(5)));
        assert_eq!(last_agreed_indexes(&found), [Some(4), Some(9), None]);
    }
}

#[test]
fn logs_that_agree_again_after_diverging_are_reported_as_impossible() {
    let a = log(&[(1..=3, 1), (4..=4, 1), (5..=5, 3)]);
    let b = log(&[(1..=3, 1), (4..=4, 2), (5..=5, 3)]);
    let found = cluster(&[&a, &b]);
    let expected = (5, ConflictKind::Impossible, "n1:3 n2:3".to_owned());
    assert_eq!(conflict(&found), Some(expected));
}

#[test]
fn a_compacted_log_counts_as_having_the_compacted_entries() {
    let whole = log(&[(1..=20, 1)]);
    let compacted = with_snapshot(log(&[(11..=20, 1)]), 10, 1);
    let found = cluster(&[&whole, &compacted, &with_snapshot(log(&[]), 20, 1)]);
    assert_eq!(last_agreed_indexes(&found), [Some(20), Some(20), Some(20)]);
    assert!(node_summaries(&found).iter().all(|node| *node == (Some(20), None, Some(true))));
    // Both nodes have only a snapshot.
    let (a, b) = (with_snapshot(log(&[]), 9, 1), with_snapshot(log(&[]), 7, 1));
    let found = cluster(&[&a, &b]);
    assert_eq!(last_agreed_indexes(&found), [Some(7), Some(9), Some(9)]);
    assert_eq!(found.groups[0].may_lead, ["n1"]);
}

#[test]
fn logs_that_begin_at_index_0_are_compared_like_those_that_begin_at_index_1() {
    let (whole, compacted) = (log(&[(0..=20, 1)]), with_snapshot(log(&[(11..=20, 1)]), 10, 1));
    let found = cluster(&[&whole, &compacted]);
    assert_eq!(last_agreed_indexes(&found), [Some(20), Some(20), Some(10)]);
    assert_eq!(node_summaries(&found), [(Some(20), None, Some(true)); 2]);
    // A log that holds only entry 0 is not empty, and this entry can be committed.
    let mut one = log(&[(0..=0, 0)]);
    let found = cluster(&[&one, &one, &log(&[])]);
    assert_eq!(last_agreed_indexes(&found), [None, Some(0), None]);
    let with_entry_0 = (Some(0), None, Some(true));
    assert_eq!(node_summaries(&found), [with_entry_0, with_entry_0, (None, None, Some(false))]);
    one.unnamed_state().hard.commit = Some(LogIndex(0));
    assert_eq!(last_agreed_indexes(&cluster(&[&one, &one])), [Some(0); 3]);
    // In a log that begins at 1, the commit index 0 means that nothing is committed.
    let mut uncommitted = log(&[(1..=2, 1)]);
    uncommitted.unnamed_state().hard.commit = Some(LogIndex(0));
    assert_eq!(
        last_agreed_indexes(&cluster(&[&uncommitted, &uncommitted])),
        [Some(2), Some(2), None]
    );
}

#[test]
fn a_hole_ends_the_agreement_unless_a_snapshot_covers_it() {
    let whole = log(&[(1..=20, 1)]);
    let with_hole = log(&[(1..=5, 1), (9..=20, 1)]);
    let found = cluster(&[&whole, &with_hole]);
    assert_eq!(found.nodes[1].agrees_through, Some(LogIndex(5)));
    let covered = with_snapshot(with_hole.clone(), 8, 1);
    assert_eq!(last_agreed_indexes(&cluster(&[&whole, &covered])), [Some(20), Some(20), Some(8)]);
    // Restoring a snapshot by hand leaves the same hole in every log.
    let found = cluster(&[&covered, &covered]);
    assert_eq!(last_agreed_indexes(&found), [Some(20), Some(20), Some(8)]);
    assert_eq!(last_agreed_indexes(&cluster(&[&with_hole, &with_hole])), [Some(5), Some(5), None]);
}

#[test]
fn an_entry_that_contradicts_a_snapshot_is_reported() {
    let stale = log(&[(1..=10, 2)]);
    let (ahead, other) =
        (with_snapshot(log(&[]), 10, 3), with_snapshot(log(&[(11..=12, 3)]), 10, 3));
    let found = cluster(&[&stale, &ahead, &other]);
    let expected = (10, ConflictKind::Diverged, "n2:3 n1:2".to_owned());
    assert_eq!(conflict(&found), Some(expected));
    assert_eq!(found.nodes[0].differs_from, Some(LogIndex(10)));
    assert_eq!(found.groups[0].may_lead, ["n2", "n3"]);
}

#[test]
fn a_majority_is_computed_from_all_voters_even_if_some_logs_are_not_compared() {
    // The first entry is a membership with five voters, in msgpack, as hashicorp/raft writes it.
    // 0x81 and 0x83 begin a map with 1 and 3 fields, 0x95 an array of 5, and 0xa1 to 0xa8 a string
    // of 1 to 8 bytes. Suffrage 0 is a voter.
    let servers = ["a", "b", "c", "d", "e"].map(|id| {
        let mut server = vec![0x83, 0xa7];
        server.extend(b"Address");
        server.extend([0xa1, id.as_bytes()[0], 0xa2]);
        server.extend(b"ID");
        server.extend([0xa1, id.as_bytes()[0], 0xa8]);
        server.extend(b"Suffrage");
        server.push(0);
        server
    });
    let payload = [&[0x81, 0xa7][..], b"Servers", &[0x95], &servers.concat()].concat();
    let mut node = log(&[(1..=5, 1)]);
    node.unnamed_entry(0).kind = EntryKind::Configuration;
    node.unnamed_entry(0).payload = Some(payload.into());
    let found = cluster(&[&node, &node]);
    assert_eq!((found.groups[0].voters, found.groups[0].servers), (Some(5), 5));
    assert_eq!(last_agreed_indexes(&found), [Some(5), None, None]);
    assert_eq!(found.groups[0].may_be_committed_through, Some(LogIndex(5)));
    assert!(found.groups[0].may_lead.is_empty(), "two of five elect nobody");
    let found = cluster(&[&node, &node, &node]);
    assert_eq!(
        (last_agreed_indexes(&found), found.groups[0].may_lead.len()),
        ([Some(5), Some(5), None], 3)
    );
}

#[test]
fn damage_is_a_finding_and_ends_the_agreement() {
    let node = log(&[(1..=5, 1)]);
    let mut damaged = node.clone();
    // Any error-level code would do.
    let fault = Finding::new(Code::UNDECODABLE, FaultKind::Note { found: "x".to_owned() });
    damaged.group(&GroupId::Unnamed).1[2] = Err(Box::new(fault));
    let found = outcome(&[&node, &damaged, &node]);
    assert!(found.unreadable);
    assert_eq!(found.findings.total(), 1);
    assert_eq!(found.cluster.nodes[1].agrees_through, Some(LogIndex(2)));
    assert_eq!(last_agreed_indexes(&found.cluster), [Some(2), Some(5), None]);
}

#[test]
fn each_group_is_compared_separately() {
    let mut a = log(&[(1..=3, 1)]);
    let mut b = a.clone();
    let named = GroupId::named("g");
    a.groups.insert(named.clone(), log(&[(1..=4, 1)]).groups[&GroupId::Unnamed].clone());
    b.groups
        .insert(named.clone(), log(&[(1..=3, 1), (4..=4, 2)]).groups[&GroupId::Unnamed].clone());
    let found = cluster(&[&a, &b]);
    assert_eq!(found.groups.len(), 2);
    assert_eq!(found.nodes.len(), 4);
    assert_eq!((found.majority_through, found.groups[0].conflict.is_none()), (None, true));
    assert_eq!(conflict(&found).expect("differs").0, 4);
    assert_eq!(found.conflict.expect("differs").group, named);
    let nodes = [("a", &a), ("b", &b)];
    let only = compare(&nodes, Some(&GroupId::Unnamed)).expect("readable");
    assert_eq!((only.cluster.groups.len(), only.cluster.conflict), (1, None));
    let error = compare(&nodes, Some(&GroupId::named("x"))).expect_err("refused");
    assert_eq!(error.to_string(), "none of the stores has a group \"x\"");
}

#[test]
fn entries_through_a_recorded_commit_index_are_certainly_committed() {
    let mut node = log(&[(1..=5, 1)]);
    let hard = HardState { commit: Some(LogIndex(4)), ..HardState::default() };
    node.group(&GroupId::Unnamed).0 = LogState { hard, ..LogState::default() };
    assert_eq!(
        last_agreed_indexes(&cluster(&[&node, &log(&[(1..=5, 1)])])),
        [Some(5), Some(5), Some(4)]
    );
}

#[test]
fn a_fork_in_a_later_group_is_reported_before_a_harmless_conflict() {
    let named = GroupId::named("g");
    let node = |term: u64| {
        let mut node = log(&[(1..=3, 1), (4..=4, term)]);
        let mut committed = node.groups[&GroupId::Unnamed].clone();
        committed.0.hard.commit = Some(LogIndex(4));
        node.groups.insert(named.clone(), committed);
        node
    };
    let found = cluster(&[&node(2), &node(3)]);
    let kinds = found.groups.iter().filter_map(|group| Some(group.conflict.as_ref()?.kind));
    assert_eq!(kinds.collect::<Vec<_>>(), [ConflictKind::Diverged, ConflictKind::Forked]);
    let worst = found.conflict.expect("differs");
    assert_eq!((worst.kind, worst.group), (ConflictKind::Forked, named));
}
