//! The troubles of dqlite that only a comparison shows.

use crate::servers::Membership;
use crate::servers::questions::{Objection, Parting, Peer, Peers};
use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding, LogIndex, Severity, Term};

const FILL_FIRST: &str = "Do not start the node before its data has been replaced";

pub(super) fn objections(nodes: &Peers<'_>) -> Vec<Objection> {
    let mut objections = Vec::from_iter(nodes.shift());
    for peer in &nodes.nodes {
        objections.extend(nodes.forgotten_others(peer));
        nodes.add_stale_peers(peer, &mut objections);
    }
    objections
}

impl Peer<'_> {
    /// The index of the first entry in its open segments.
    fn open_from(&self) -> Option<LogIndex> {
        self.notes.iter().find(|it| it.code == Code::UNCHECKED)?.index
    }

    /// True if its id is unknown.
    fn is_in(&self, members: &Membership) -> bool {
        self.id.is_none_or(|id| members.servers.iter().any(|server| server.id == id))
    }

    fn has_entry(&self, index: LogIndex) -> bool {
        let (first, last) = (self.log.first, self.log.last);
        first.is_some_and(|it| it.index <= index) && last.is_some_and(|it| it.index >= index)
    }
}

impl Peers<'_> {
    /// If a closed segment is lost, the first entry of the open ones takes the index of another.
    fn shift(&self) -> Option<Objection> {
        let suspects = self.nodes.iter().enumerate().filter(|(at, _)| {
            self.partings.iter().any(|parting| self.may_have_shifted(*at, parting) == Some(true))
        });
        let [(_, suspect)] = suspects.collect::<Vec<_>>()[..] else { return None };
        let found = format!(
            "the entries of {} differ starting with the first entry of its open segments, so \
             their indexes have probably shifted: the closed segment before them is lost",
            suspect.path
        );
        let finding = error(Code::MISSING_FILES, found, suspect.open_from()?).with_remedy(refill());
        Some(Objection { explains_conflict: true, ..no_leader(finding, Vec::new()) })
    }

    /// Whether a shift of the node at this position explains `parting`.
    fn may_have_shifted(&self, at: usize, parting: &Parting) -> Option<bool> {
        let [a, b] = parting.sides;
        let (own, other) = [(a, b), (b, a)].into_iter().find(|(own, _)| own.0 == at)?;
        let (open_from, index) = (self.nodes.get(at)?.open_from()?, parting.within.last());
        let other_first = self.nodes.get(other.0)?.log.first?.index;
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
                && !self.nodes.iter().enumerate().any(agrees_there),
        )
    }

    /// An only member has written the entries in which the others joined, so it cannot lag behind them.
    fn forgotten_others(&self, peer: &Peer<'_>) -> Option<Objection> {
        let is_founder = |it: &&Membership| it.servers.len() == 1 && it.since.index == LogIndex(1);
        let last = peer.log.membership.as_ref().filter(is_founder).and(peer.log.last)?;
        let knows_more = |other: &&Peer<'_>| {
            other
                .log
                .membership
                .as_ref()
                .is_some_and(|it| it.since.index > last.index && peer.is_in(it))
        };
        let other = self.nodes.iter().find(knows_more)?;
        let found = format!(
            "{} has lost the entries that added the other nodes, which {} has.\nIt would become \
             the leader of a single-node cluster, with an old database",
            peer.path, other.path
        );
        let finding = error(Code::MISSING_FILES, found, last.index.next().unwrap_or(last.index))
            .with_remedy(refill());
        Some(Objection::of(finding))
    }

    /// `.reconfigure` appends an entry of term 1, so every node of a later term looks newer.
    fn add_stale_peers(&self, peer: &Peer<'_>, objections: &mut Vec<Objection>) {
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
        let stale: Vec<_> = self.nodes.iter().filter(is_stale).collect();
        let own_end = (before.map_or(Term(1), |it| it.term), index.previous().unwrap_or(index));
        let later = stale.iter().filter(|it| it.log.recency() > Some(own_end));
        match later.max_by_key(|it| it.log.recency()) {
            // Both sides have entries of their own, which the conflict shows.
            Some(_) if has_gone_on => {}
            Some(Peer { path: later, log, .. }) => {
                let last = log.recency().unwrap_or_default().1;
                let found = format!(
                    "{path} was reconfigured, but {later} is newer: its log extends to entry \
                     {last}, and the entries that {path} is missing may be committed"
                );
                let text = format!(
                    "Do not start any node yet, and do not copy the files of {path}: reconfigure \
                     {later} instead, and copy its files to the other nodes"
                );
                let remedy =
                    Remedy::from(Procedure::sentence("reconfigure-newest", Loss::Nothing, &text));
                let newest = stale.iter().filter(|it| it.log.recency() == log.recency());
                let newest = newest.map(|it| it.path.to_owned()).collect();
                objections.push(no_leader(
                    error(Code::HARMFUL_START, found, index).with_remedy(remedy),
                    newest,
                ));
            }
            None => {
                for other in stale.iter().filter(|it| !has_gone_on || !it.is_in(forced)) {
                    let finding = stale_peer(path, other.path, other.is_in(forced), index);
                    objections.push(no_leader(finding, vec![path.to_owned()]));
                }
            }
        }
    }
}

fn stale_peer(path: &str, stale: &str, is_member: bool, index: LogIndex) -> Finding {
    let (found, text) = match is_member {
        true => (
            format!(
                "{path} was reconfigured, but {stale} did not receive its files and would win the \
                 election.\nThe entries that only {path} has would be lost, and the old \
                 membership would return"
            ),
            vec![
                "Do not start any node yet".to_owned(),
                format!("The next steps destroy the log and the vote of {stale}"),
                format!("Replace the segments and snapshots of {stale} with those of {path}"),
                "Then remove its metadata files".to_owned(),
            ],
        ),
        false => (
            format!(
                "{path} was reconfigured without {stale}, which still has the old membership and \
                 can form a second cluster with the old members"
            ),
            vec![format!("Start {path} alone, and let {stale} join only with an empty directory")],
        ),
    };
    let remedy = Remedy::from(Procedure::sentences("finish-recovery", Loss::OwnCopy, text));
    error(Code::HARMFUL_START, found, index).with_remedy(remedy)
}

/// The node may be on another machine, so this has no command.
fn refill() -> Remedy {
    Procedure::sentence("refill", Loss::OwnCopy, FILL_FIRST).into()
}

fn error(code: Code, found: String, index: LogIndex) -> Finding {
    Finding::note(code, found).as_severity(Severity::Error).at_index(index)
}

/// After this finding, no node may be started as it is.
fn no_leader(finding: Finding, keep: Vec<String>) -> Objection {
    Objection { keep_only: Some(keep), ..Objection::of(finding) }
}
