//! Finds a deleted job that lives on in one node. Dkron loads a snapshot from its leader on top of the
//! jobs that it has, and so keeps one whose deletion it has missed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::Path;

use crate::servers::dkron::jobs::{KEY_PREFIX, rows};
use crate::servers::questions::{Objection, Peer, Peers};
use raftlog_model::bytes::{Field, fields};
use raftlog_model::remedy::{Advice, Rejoin, Remedy};
use raftlog_model::{Code, EntryKind, Finding, IndexRange, LogIndex};

const NAMES_SHOWN: usize = 8;

/// What one node knows of the names of the jobs.
struct Names<'p> {
    path: &'p str,
    snapshot: LogIndex,
    last: LogIndex,
    /// Those in its snapshot, except parents: Dkron refuses to delete them.
    in_snapshot: BTreeSet<String>,
    parents: BTreeSet<String>,
    /// For each name, the last entry that is about it, and whether that is a deletion.
    changes: BTreeMap<String, (LogIndex, bool)>,
}

impl<'p> Names<'p> {
    fn of(peer: &Peer<'p>) -> Option<Names<'p>> {
        let ((store, snapshots), log) = (peer.files?, peer.log);
        if log.is_damaged || !log.gaps().is_empty() {
            return None;
        }
        let (path, last) = (peer.path, log.recency().unwrap_or_default().1);
        let (snapshot, in_snapshot, parents, changes) = Default::default();
        let mut names = Names { path, snapshot, last, in_snapshot, parents, changes };
        if let Some(note) = &log.state.snapshot {
            let newest = snapshots?.list().iter().find(|it| Some(&it.id) == note.id.as_ref())?;
            names.snapshot = newest.index;
            let mut see = |key: &str, value: &[u8], _| {
                let is_parent = || value.windows(17).any(|part| part == b"\"dependent_jobs\":");
                if let Some(name) = key.strip_prefix(KEY_PREFIX) {
                    if is_parent() { &mut names.parents } else { &mut names.in_snapshot }
                        .insert(name.to_owned());
                }
                ControlFlow::Continue(())
            };
            rows(&snapshots?.open_state(newest).ok()?, &mut see).ok()?;
        }
        for located in store.entries(&log.group, IndexRange::ALL).ok()? {
            let entry = located.ok()?.entry;
            if let (EntryKind::Command, Some((kind @ (0 | 1), body))) =
                (entry.kind, entry.payload_bytes().split_first())
                && let Some(Ok((1, Field::Bytes(name)))) = fields(body).next()
            {
                names
                    .changes
                    .insert(String::from_utf8_lossy(name).into_owned(), (entry.index, *kind == 1));
            }
        }
        Some(names)
    }

    fn has(&self, name: &str) -> bool {
        match self.changes.get(name).filter(|(index, _)| *index > self.snapshot) {
            Some((_, is_deletion)) => !is_deletion,
            None => self.in_snapshot.contains(name) || self.parents.contains(name),
        }
    }

    /// Whether the two logs hold every entry that only one of the two snapshots does.
    fn can_be_compared_with(&self, other: &Names<'_>) -> bool {
        self.last >= other.snapshot && other.last >= self.snapshot
    }

    /// The jobs in this snapshot that `other` lacks, although no entry explains that.
    fn undead(&self, other: &Names<'_>) -> Vec<&str> {
        let is_undead = |name: &&str| {
            let last = [self, other].into_iter().filter_map(|it| it.changes.get(*name)).max();
            last.is_none_or(|(index, is_deletion)| *is_deletion && *index <= self.snapshot)
                && !other.has(name)
        };
        self.in_snapshot.iter().map(String::as_str).filter(is_undead).collect()
    }
}

pub(super) fn objections(peers: &Peers<'_>) -> Vec<Objection> {
    if peers.nodes.len() < 2 {
        return Vec::new();
    }
    let nodes: Vec<Names<'_>> = peers.nodes.iter().filter_map(Names::of).collect();
    let (mut findings, mut is_complete) = (Vec::new(), nodes.len() == peers.nodes.len());
    for node in &nodes {
        let others = nodes.iter().filter(|other| other.path != node.path);
        is_complete &= others.clone().all(|other| node.can_be_compared_with(other));
        let mut others = others.filter(|other| node.can_be_compared_with(other));
        let found = others
            .find_map(|other| Some((other, node.undead(other))).filter(|it| !it.1.is_empty()));
        findings.extend(found.map(|(other, mut names)| {
            let more = names.split_off(names.len().min(NAMES_SHOWN)).len();
            let more = if more > 0 { format!(" and {more} more") } else { String::new() };
            let found = format!(
                "{} has jobs that {} has deleted or never had: {}{more}.\nThey run whenever this \
                 node is the leader",
                node.path,
                other.path,
                names.join(", ")
            );
            let mut finding = Finding::note(Code::STATES_DIFFER, found);
            let rejoin = Remedy::Rejoin(Rejoin::new(Some(false), &[]));
            finding.advice = Some(Advice::specific(rejoin, Path::new(node.path).into()));
            Objection { unfit: vec![node.path.to_owned()], ..Objection::of(finding) }
        }));
    }
    if !is_complete {
        let found = "the job names were not compared on all nodes: some nodes were given as \
            summaries, are damaged, or are too far behind";
        findings.push(Objection::of(Finding::note(Code::UNCHECKED, found)));
    }
    findings
}
