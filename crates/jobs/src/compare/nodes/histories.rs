//! Finds nodes that a restore or a recovery separates, even if their logs have no index in common or are damaged.
//!
//! A restored cluster may keep its ids, but counts its terms anew, and etcd its entries too. The oldest entries
//! of etcd's log show how its cluster began. Its revisions go on, and the rows of two stores show where their
//! histories part.
//!
//! 1. A backup that is separated from every given node, and is the earlier history, is set aside.
//! 2. Any other two nodes that are separated ([`Witness::why_apart_from`]) are a [`Separation`]. So is a
//!    longer log beside a restored majority of its voters, if nothing shows that it follows their restore.
//! 3. Without a separation, a restored node beside such a longer log only raises a doubt.
//!
//! Only the unnamed group is examined.

use std::collections::BTreeSet;

use raftlog_model::{Code, Finding, GroupId, LogIndex, Term};
use raftlog_store::etcd_wal::SavedStore;
use raftlog_store::open::terms_may_fall;
use raftlog_store::servers::questions::Objection;
use raftlog_store::{Format, StoreError};
use raftlog_vfs::parent_of;

use super::left_out::{are_in_different_clusters, member_id};
use super::procedures::choose_side;
use super::roster::Readable;
use super::subject::{Entrant, Origin};
use super::{Conflict, ConflictKind, ConflictSide, backups};
use crate::node::{Log, NodeState, StateEnd};

/// A node with a log. Damage must not hide a restore, because the plan would then give up the damaged side.
struct Witness<'n> {
    given: &'n Entrant<'n>,
    source: Origin<'n>,
    node: &'n NodeState,
    log: &'n Log,
}

/// A restore or a recovery that divides the given nodes into two sides.
pub(super) struct Separation {
    pub conflict: Conflict,
    pub why: String,
    /// Whether it explains a conflict between entries, for which a damaged node or a minority would be blamed.
    pub explains_conflict: bool,
    /// The nodes on the side of `conflict.a`, and the others.
    sides: [String; 2],
}

/// Which of the given nodes belong together.
pub(super) struct Histories {
    /// The backups that add nothing to the comparison, including the `earlier_backups`.
    pub superseded_backups: Vec<String>,
    /// The backups from before a restore that every given node has had.
    pub earlier_backups: Vec<String>,
    pub separation: Option<Separation>,
    /// What the operator must check, if the files fit both a restore and a node that lags.
    pub doubt: Option<String>,
}

impl<'n> Witness<'n> {
    fn of(readable: &Readable<'n>) -> Option<Witness<'n>> {
        let Readable { given, source, content: node, .. } = *readable;
        let log = node.log(&GroupId::Unnamed).filter(|log| log.recency().is_some())?;
        Some(Witness { given, source, node, log })
    }

    fn is_damaged(&self) -> bool {
        self.node.damage.errors() + self.node.broken.errors() > 0
    }

    fn end(&self) -> (Term, LogIndex) {
        self.log.recency().unwrap_or_default()
    }

    /// The last entry that it is known to have had. A damaged log may end before its store.
    fn last_index(&self) -> LogIndex {
        let (_, last) = self.end();
        self.state().map_or(last, |state| last.max(state.index))
    }

    /// Whether its log begins after that of `other` has ended.
    fn begins_after(&self, other: &Witness<'_>) -> bool {
        self.log.first.map_or(self.last_index(), |first| first.index) > other.last_index()
    }

    /// `None` if the logs do not show it.
    fn shares_origin_with(&self, other: &Witness<'_>) -> Option<bool> {
        self.source.log_origin().is_shared_with(&other.source.log_origin())
    }

    fn state(&self) -> Option<StateEnd> {
        self.node.state.map(StateEnd::of_store)
    }

    fn store(&self) -> Result<Option<SavedStore>, StoreError> {
        let layout = self.node.server.and_then(|server| server.operation.undo?.own_layout);
        let snapshots = self.source.store().and_then(|source| source.snapshots);
        let (Some(layout), Some(snapshots), Some(_)) = (layout, snapshots, self.node.state) else {
            return Ok(None);
        };
        SavedStore::open(snapshots.fs(), &parent_of(snapshots.dir()).join(layout.database))
    }

    /// A leader has all entries that were committed in earlier terms, so it never writes below them.
    fn has_bypassed(&self, longer: &Witness<'_>) -> bool {
        let (term, last) = self.end();
        let has_true_terms = |node: &Witness<'_>| {
            let traits = node.source.traits();
            traits.holds_terms
                && !node.is_damaged()
                && traits.format != Format::Dqlite
                && !terms_may_fall(&node.log.state)
        };
        let (other_last_term, _) = longer.end();
        let other_term = longer.log.state.hard.term.map(|stored| stored.max(other_last_term));
        // A node that was left out of a restore raises its term in vain.
        let other_term =
            if self.may_be_restored_without(longer) { Some(other_last_term) } else { other_term };
        has_true_terms(self)
            && has_true_terms(longer)
            && other_term.is_some_and(|other_term| other_term < term)
            && longer.log.committed_index() >= Some(last)
    }

    /// What shows that this node does not merely lag behind `longer`.
    fn why_apart_from(&self, longer: &Witness<'_>) -> Result<Option<&'static str>, StoreError> {
        if are_in_different_clusters(self.node, longer.node)
            || self.last_index() > longer.last_index()
        {
            return Ok(None);
        }
        if self.shares_origin_with(longer) == Some(false) {
            return Ok(Some("their logs come from different starts of the cluster"));
        }
        // Logs that overlap are compared entry by entry.
        if !longer.begins_after(self) {
            return Ok(None);
        }
        if let Some((own, other)) = self.state().zip(longer.state())
            && (own.is_restored_after(other) || other.is_restored_after(own))
        {
            return Ok(Some("their revisions do not fit their entries"));
        }
        if let Some((own, other)) = self.store()?.zip(longer.store()?)
            && (own.has_diverged_from(&other)? || other.has_diverged_from(&own)?)
        {
            return Ok(Some("their stores have different writes at one revision"));
        }
        if self.is_restored() && longer.was_never_restored() {
            return Ok(Some("only the shorter log begins with a restore"));
        }
        Ok(self
            .has_bypassed(longer)
            .then_some("the shorter log has the later term, but lacks committed entries"))
    }

    fn is_apart_from(&self, other: &Witness<'_>) -> Result<bool, StoreError> {
        Ok(self.why_apart_from(other)?.is_some() || other.why_apart_from(self)?.is_some())
    }

    fn is_restored(&self) -> bool {
        let is_in_store = self.node.state.is_some_and(|mark| mark.shows_restore());
        is_in_store || self.source.log_origin().is_restored == Some(true)
    }

    fn was_never_restored(&self) -> bool {
        self.source.log_origin().is_restored == Some(false) && !self.is_restored()
    }

    /// Whether this node may have had a restore that `longer` has not. The revisions fit if its snapshot was old.
    fn may_be_restored_without(&self, longer: &Witness<'_>) -> bool {
        // A restore writes a snapshot of term 1, which stays until the member takes its own.
        let is_recent = self.log.state.compacted.is_some_and(|snapshot| snapshot.term == Term(1));
        self.is_restored()
            && (is_recent || !longer.is_restored())
            && longer.begins_after(self)
            && self.shares_origin_with(longer) != Some(true)
            && !are_in_different_clusters(self.node, longer.node)
    }

    /// As [`Witness::may_be_restored_without`], unless other nodes show that `longer` follows the restore.
    fn may_be_restored_apart_from(&self, longer: &Witness<'_>, all: &[Witness<'_>]) -> bool {
        self.may_be_restored_without(longer) && !self.is_linked_to(longer, all)
    }

    /// Whether a chain of nodes leads to `longer`, in which each node shares its history with the next.
    fn is_linked_to(&self, longer: &Witness<'_>, all: &[Witness<'_>]) -> bool {
        let (mut reached, mut others): (Vec<_>, Vec<_>) =
            all.iter().partition(|node| self.shares_origin_with(node) == Some(true));
        while let Some(node) = reached.pop() {
            if node.shares_history_with(longer) {
                return true;
            }
            reached.extend(others.extract_if(.., |other| node.shares_history_with(other)));
        }
        false
    }

    /// The comparison of the logs reports entries that have the same index and term, but other contents.
    fn shares_history_with(&self, other: &Witness<'_>) -> bool {
        if are_in_different_clusters(self.node, other.node) {
            return false;
        }
        if let Some(is_shared) = self.shares_origin_with(other) {
            return is_shared;
        }
        // The entries of a backup are not always compared.
        if self.given.is_backup || other.given.is_backup {
            return false;
        }
        let (_, own_last) = self.end();
        let (_, other_last) = other.end();
        let last = own_last.min(other_last);
        // An entry that was never committed may have been replaced.
        let committed = self.log.committed_index().min(other.log.committed_index());
        [Some(last), committed].into_iter().flatten().any(|index| {
            let term = self.source.term_at(&GroupId::Unnamed, index);
            term.is_some() && term == other.source.term_at(&GroupId::Unnamed, index)
        })
    }

    /// Its id, if it is one of the voters of whom `longer` needs a majority. A learner may lag without limit.
    fn id_as_voter_of(&self, longer: &Witness<'_>) -> Option<&'n str> {
        let id = member_id(self.node)?;
        let votes = |log: &Log| {
            let mut sets = log.membership.iter().flat_map(|members| members.voter_sets());
            sets.any(|voters| voters.contains(id))
        };
        let has_listed = |log: &Log, id: &str| {
            let memberships = log.membership.iter().chain(&log.earlier);
            memberships.flat_map(|members| &members.servers).any(|server| server.id == id)
        };
        if has_listed(longer.log, id) {
            return votes(longer.log).then_some(id);
        }
        // It may have joined after a restore that `longer` has missed.
        let knows_longer = member_id(longer.node).is_none_or(|other| has_listed(self.log, other));
        (votes(self.log) && knows_longer).then_some(id)
    }

    /// Whether this node has the earlier of two histories, given that `node` has the other history.
    fn is_from_before(&self, node: &Witness<'_>) -> bool {
        if self.is_restored() != node.is_restored() {
            return node.is_restored();
        }
        // Entries without a revision use up the surplus that a restore has left.
        let surplus = |state: StateEnd| i128::from(state.revision) - i128::from(state.index.0);
        self.state().zip(node.state()).is_some_and(|(own, other)| surplus(other) > surplus(own))
    }
}

impl Histories {
    pub fn of(given: &[Readable<'_>]) -> Result<Histories, StoreError> {
        let mut superseded = backups::superseded(given);
        let mut witnesses = Vec::from_iter(given.iter().filter_map(Witness::of));
        // The backup of a restored node may only seem older than its node.
        witnesses.retain(|witness| {
            witness.is_restored() || superseded.iter().all(|path| path != witness.given.path)
        });
        let (backups, nodes): (Vec<_>, Vec<_>) =
            witnesses.iter().partition(|witness| witness.given.is_backup);
        let mut earlier_backups = Vec::new();
        for backup in backups {
            let mut is_earlier = !nodes.is_empty();
            for node in &nodes {
                is_earlier =
                    is_earlier && backup.is_from_before(node) && backup.is_apart_from(node)?;
            }
            if is_earlier {
                earlier_backups.push(backup.given.path.to_owned());
            }
        }
        witnesses.retain(|witness| earlier_backups.iter().all(|path| path != witness.given.path));
        let separation = Separation::among(&witnesses)?;
        // In a healthy cluster that was once restored, every old backup would raise the doubt.
        witnesses.retain(|witness| superseded.iter().all(|path| path != witness.given.path));
        let mut doubt = doubt_about_restore(&witnesses);
        if let Some(Separation { conflict, .. }) = &separation {
            doubt = None;
            // A backup that shows the separation stays in the comparison.
            superseded.retain(|path| *path != conflict.a.path && *path != conflict.b.path);
        }
        superseded.extend_from_slice(&earlier_backups);
        Ok(Histories { superseded_backups: superseded, earlier_backups, separation, doubt })
    }
}

/// A restore shows in a store only for some time, so a longer log may or may not have had it.
fn doubt_about_restore(witnesses: &[Witness<'_>]) -> Option<String> {
    witnesses.iter().find_map(|restored| {
        let doubtful = witnesses
            .iter()
            .filter(|longer| restored.may_be_restored_apart_from(longer, witnesses));
        let paths = Vec::from_iter(doubtful.map(|longer| longer.given.path));
        let (verb, pronoun) = match paths.len() {
            0 => return None,
            1 => ("is", "it"),
            _ => ("are", "them"),
        };
        Some(format!(
            "{} was restored from a snapshot. If {} {verb} from before that restore, do not start \
             {pronoun}, and run this command again without {pronoun}",
            restored.given.path,
            paths.join(" and ")
        ))
    })
}

impl Separation {
    fn among(witnesses: &[Witness<'_>]) -> Result<Option<Separation>, StoreError> {
        for shorter in witnesses {
            for longer in witnesses {
                if let Some(evidence) = shorter.why_apart_from(longer)? {
                    return Ok(Some(Separation::between(shorter, longer, evidence, witnesses)));
                }
            }
        }
        Ok(witnesses
            .iter()
            .find_map(|longer| Separation::with_restored_majority(longer, witnesses)))
    }

    /// One restored node may merely lag. A majority cannot, and a start of `longer` would undo its restore.
    fn with_restored_majority(longer: &Witness<'_>, all: &[Witness<'_>]) -> Option<Separation> {
        let voters = longer.log.membership.as_ref()?.voter_count();
        let is_restored = |node: &&Witness<'_>| {
            !node.given.is_backup && node.may_be_restored_apart_from(longer, all)
        };
        let restored = Vec::from_iter(all.iter().filter(is_restored));
        let ids =
            BTreeSet::from_iter(restored.iter().filter_map(|node| node.id_as_voter_of(longer)));
        if ids.len() <= voters / 2 {
            return None;
        }
        let shorter = restored.into_iter().max_by_key(|node| node.end())?;
        let evidence =
            "most voters were restored, and nothing shows that the longer log follows that restore";
        Some(Separation::between(shorter, longer, evidence, all))
    }

    fn between(
        shorter: &Witness<'_>,
        longer: &Witness<'_>,
        evidence: &str,
        all: &[Witness<'_>],
    ) -> Separation {
        let is_on_other_side = |node: &&Witness<'_>| {
            let is_with_shorter = node.shares_origin_with(shorter);
            let is_with_longer = node.shares_origin_with(longer);
            match (is_with_shorter, is_with_longer) {
                (Some(false), _) => true,
                (_, Some(false)) => false,
                _ => node.begins_after(shorter),
            }
        };
        let (other, one): (Vec<_>, Vec<_>) = all.iter().partition(is_on_other_side);
        let sides = [one, other]
            .map(|side| Vec::from_iter(side.iter().map(|node| node.given.path)).join(" and "));
        let [a, b] = [shorter, longer].map(|node| {
            let (term, _) = node.end();
            ConflictSide { path: node.given.path.to_owned(), term }
        });
        let mut why =
            format!("a restore or a recovery separates {} from {}: {evidence}", a.path, b.path);
        // Of two restored clusters, either may be the earlier one.
        if shorter.is_restored() != longer.is_restored() {
            let earlier = if shorter.is_restored() { &b.path } else { &a.path };
            why += &format!(", and {earlier} seems to be from before the restore");
        }
        let (_, index) = shorter.end();
        Separation {
            conflict: Conflict { group: GroupId::Unnamed, index, kind: ConflictKind::Forked, a, b },
            why,
            explains_conflict: shorter.is_damaged()
                || longer.is_damaged()
                || shorter.shares_origin_with(longer) == Some(false),
            sides,
        }
    }

    /// No node may start before the operator has chosen a side.
    pub fn objection(&self) -> Objection {
        let [one, other] = &self.sides;
        let finding = Finding::note(Code::CONFLICTING_ENTRIES, self.why.clone())
            .with_remedy(choose_side(one, other));
        Objection { keep_only: Some(Vec::new()), ..Objection::of(finding) }
    }
}
