//! The troubles of dqlite that only a comparison shows.

use crate::compare::nodes::merge::{LogMerge, Parting};
use crate::compare::nodes::{ComparedNode, ConflictKind, Outcome};
use crate::model::{Code, Fault, FaultKind, GroupId, LogId, LogIndex, Severity, Term};
use crate::node::{Log, Membership};
use crate::store::servers::Recovery;

/// The logs of a cluster of dqlite, in the order of its nodes.
pub(super) struct Logs<'n> {
    peers: Vec<Peer<'n>>,
    partings: Vec<Parting>,
}

struct Peer<'n> {
    path: &'n str,
    id: Option<&'n str>,
    log: &'n Log,
    /// The index of the first entry in its open segments.
    open_from: Option<LogIndex>,
    before_fall: Option<LogId>,
}

impl Peer<'_> {
    /// True if its id is unknown.
    fn is_in(&self, members: &Membership) -> bool {
        self.id.is_none_or(|id| members.servers.iter().any(|server| server.id == id))
    }

    fn has_entry(&self, index: LogIndex) -> bool {
        let Log { first, last, .. } = self.log;
        first.is_some_and(|it| it.index <= index) && last.is_some_and(|it| it.index >= index)
    }
}

impl<'n> Logs<'n> {
    /// `None` unless all nodes run dqlite.
    pub(super) fn of(
        nodes: &'n [ComparedNode<'n>],
        group: &GroupId,
        merge: &LogMerge<'_>,
    ) -> Option<Logs<'n>> {
        let peers = nodes.iter().zip(&merge.lanes).map(|(node, lane)| {
            let content = node.content;
            content.product.filter(|it| it.rules().recovery() == Some(Recovery::Reconfigure))?;
            Some(Peer {
                path: node.path,
                id: content.identity.as_ref().map(|identity| identity.id.as_str()),
                log: content.log(group)?,
                open_from: content
                    .broken
                    .kept()
                    .find(|it| it.code == Code::R128)
                    .and_then(|it| it.index),
                before_fall: lane.before_fall,
            })
        });
        let peers = peers.collect::<Option<_>>()?;
        Some(Logs { peers, partings: merge.partings.values().copied().collect() })
    }

    pub(super) fn add_findings(&self, outcome: &mut Outcome) {
        self.note_shift(outcome);
        for peer in &self.peers {
            self.note_forgotten_others(peer, outcome);
            self.note_stale_peers(peer, outcome);
        }
    }

    /// If a closed segment is lost, the first entry of the open ones takes the index of another.
    fn note_shift(&self, outcome: &mut Outcome) {
        let suspects = self.peers.iter().enumerate().filter(|(at, _)| {
            self.partings.iter().any(|parting| self.may_have_shifted(*at, parting) == Some(true))
        });
        let [(_, Peer { path, open_from: Some(index), .. })] = suspects.collect::<Vec<_>>()[..]
        else {
            return;
        };
        let found = format!(
            "the entries of {path} differ from the first one in its open segments on, so they have probably \
             shifted: the closed segment before them is lost. Do not start it before it is filled again"
        );
        name_no_leader(outcome, error(Code::R116, found, *index), Vec::new());
        let cluster = &mut outcome.cluster;
        let conflicts = cluster.groups.iter_mut().filter_map(|it| it.conflict.as_mut());
        conflicts.chain(&mut cluster.conflict).for_each(|it| it.kind = ConflictKind::Impossible);
    }

    /// Whether a shift of the node at this position explains `parting`.
    fn may_have_shifted(&self, at: usize, parting: &Parting) -> Option<bool> {
        let [a, b] = parting.sides;
        let (own, other) = [(a, b), (b, a)].into_iter().find(|(own, _)| own.0 == at)?;
        let (open_from, index) = (self.peers.get(at)?.open_from?, parting.within.last());
        let other_first = self.peers.get(other.0)?.log.first?.index;
        // A shifted entry comes from later in the log.
        let is_from_later = own.1 >= other.1 && parting.has_term_later;
        let agrees_there = |(third, peer): (usize, &Peer<'_>)| {
            let is_pair = |it: &&Parting| {
                [at, third].iter().all(|node| it.sides.iter().any(|side| side.0 == *node))
            };
            let parts =
                self.partings.iter().find(is_pair).is_some_and(|it| it.within.first() <= index);
            third != at && peer.has_entry(index) && !parts
        };
        Some(
            parting.within.contains(open_from.max(other_first))
                && is_from_later
                && !self.peers.iter().enumerate().any(agrees_there),
        )
    }

    /// An only member has written the entries in which the others joined, so it cannot lag behind them.
    fn note_forgotten_others(&self, peer: &Peer<'_>, outcome: &mut Outcome) {
        let is_founder = |it: &&Membership| it.servers.len() == 1 && it.since.index == LogIndex(1);
        let (Some(_), Some(last)) =
            (peer.log.membership.as_ref().filter(is_founder), peer.log.last)
        else {
            return;
        };
        let knows_more = |other: &&Peer<'_>| {
            other
                .log
                .membership
                .as_ref()
                .is_some_and(|it| it.since.index > last.index && peer.is_in(it))
        };
        let Some(other) = self.peers.iter().find(knows_more) else { return };
        let found = format!(
            "{} has lost the entries in which the others joined, which {} has. It would lead alone, on an \
             old database. Do not start it before it is filled again",
            peer.path, other.path
        );
        outcome.findings.add(error(Code::R116, found, last.index.next().unwrap_or(last.index)));
    }

    /// `.reconfigure` appends an entry of term 1, so every node of a later term looks newer.
    fn note_stale_peers(&self, peer: &Peer<'_>, outcome: &mut Outcome) {
        let Some(forced) = peer.log.membership.as_ref().filter(|it| it.since.term == Term(1))
        else {
            return;
        };
        let (path, index) = (peer.path, forced.since.index);
        let before = peer.before_fall.filter(|it| it.index.next() == Some(index));
        let has_gone_on = peer.log.last != Some(forced.since);
        if has_gone_on && before.is_none() {
            return;
        }
        let is_stale = |other: &&Peer<'_>| {
            let its = other.log;
            // A node that has gone on from this entry has the same members, or newer ones.
            let has_entry = its.membership.iter().chain(&its.earlier).any(|it| {
                it.since == forced.since || it.since.index > index && !other.has_entry(index)
            });
            // Without a fall of its terms, only a node that had seen a later term can have been forced.
            let is_forced = |term| before.is_some() || peer.log.state.hard.term >= Some(term);
            !has_entry && its.recency().is_some_and(|(term, _)| term > Term(1) && is_forced(term))
        };
        let stale: Vec<_> = self.peers.iter().filter(is_stale).collect();
        let own_end = (before.map_or(Term(1), |it| it.term), index.previous().unwrap_or(index));
        let later = stale.iter().filter(|it| it.log.recency() > Some(own_end));
        match later.max_by_key(|it| it.log.recency()) {
            // Both sides have entries of their own, which the conflict shows.
            Some(_) if has_gone_on => {}
            Some(Peer { path: later, log, .. }) => {
                let last = log.recency().unwrap_or_default().1;
                let found = format!(
                    "{path} was reconfigured, but {later} is newer: its log reaches entry {last}, and what {path} \
                     lacks may be committed. Start no node yet, and do not copy the files of {path}: reconfigure \
                     {later} instead, and give its files to the others"
                );
                let newest = stale.iter().filter(|it| it.log.recency() == log.recency());
                let newest = newest.map(|it| it.path.to_owned()).collect();
                name_no_leader(outcome, error(Code::R130, found, index), newest);
            }
            None => {
                for other in stale.iter().filter(|it| !has_gone_on || !it.is_in(forced)) {
                    let found = stale_words(path, other.path, other.is_in(forced));
                    name_no_leader(outcome, error(Code::R130, found, index), vec![path.to_owned()]);
                }
            }
        }
    }
}

fn stale_words(path: &str, stale: &str, is_member: bool) -> String {
    match is_member {
        true => format!(
            "{path} was reconfigured, but {stale} did not get its files and would win the election. The entries \
             that only {path} has would be lost, and the old members would be back. Start no node yet: replace \
             the segments and snapshots of {stale} with those of {path}, and remove its metadata files"
        ),
        false => format!(
            "{path} was reconfigured without {stale}, which still has the old members and can form a second \
             cluster with them. Start {path} alone, and let {stale} join only with an empty directory"
        ),
    }
}

fn error(code: Code, found: String, index: LogIndex) -> Fault {
    Fault::new(code, FaultKind::Note { found }).as_severity(Severity::Error).at_index(index)
}

/// Adds a finding after which no node may be started as it is.
fn name_no_leader(outcome: &mut Outcome, fault: Fault, most_complete: Vec<String>) {
    outcome.findings.add(fault);
    outcome.cluster.nodes.iter_mut().for_each(|view| view.may_lead = Some(false));
    for verdict in &mut outcome.cluster.groups {
        (verdict.most_complete, verdict.may_lead) = (most_complete.clone(), Vec::new());
    }
}
