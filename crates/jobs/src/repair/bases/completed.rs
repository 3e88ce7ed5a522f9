//! Completes each damaged group of a salvage from the bases, and accounts for what was taken.

mod group;
mod merge;
mod state;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use crate::event::{Meter, Observer, Phase};
use crate::model::{Candidate, EntryFields, GroupId, HardState, IndexRange, LogIndex, Term};
use crate::node::is_placeholder;
use crate::repair::bases::completed::group::Completed;
use crate::repair::bases::placing::place_all;
use crate::repair::bases::replica::{OWN, Replica, only_appends};
use crate::repair::bases::report::LaterEntries;
use crate::repair::bases::table::Table;
use crate::repair::bases::tail::End;
use crate::repair::bases::{BaseUse, Bases, Coverage, OpenBase, Source, Unused, UnusedKind};
use crate::repair::revised::Revised;
use crate::repair::{Error, HOLES_MAX, Job, zeros};
use crate::store::StoreError;
use crate::store::salvage::{Salvage, Salvaged, StateOrigin};
use crate::store::servers::EntryCheck;
use crate::store::snapshots::Proven;
use crate::store::target::CHANGES_FOLDER;

/// So many groups of one base are compared with a group, if one side has lost the name.
const NAMELESS_MAX: usize = 32;

/// What the node is to its cluster. That decides which later entries it may take.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Member,
    SoleVoter,
    /// The cluster is recovered from it.
    Survivor,
}

/// A salvage with the entries of its bases.
pub(super) struct Completion<'s> {
    pub revised: Revised<'s>,
    pub uses: Vec<BaseUse>,
    /// Whether a sole voter would get other entries.
    pub depends_on_voters: bool,
    pub coverage: Coverage,
    /// See [`crate::repair::Account::groups_only_in_bases`].
    pub groups_only_in_bases: Vec<String>,
}

/// A base, with its groups.
struct Donor<'s> {
    base: &'s OpenBase,
    groups: BTreeSet<GroupId>,
    /// Its groups that the node does not have.
    unmatched: Vec<GroupId>,
    /// Whether any of its groups shares the node's history.
    is_related: bool,
    /// The real path of its log, if that can be the current log of another node.
    peer: Option<PathBuf>,
}

struct Completer<'s, 'c> {
    job: &'c Job<'s>,
    groups: &'c [GroupId],
    /// By their positions among all bases.
    donors: BTreeMap<usize, Donor<'s>>,
    check: Option<EntryCheck>,
    meter: Meter,
    observer: &'c mut dyn Observer,
}

impl<'s> Completion<'s> {
    /// `uses` has what the bases have supplied so far. `check` recognises the requests that the node's
    /// server cannot apply.
    pub fn of(
        job: &Job<'s>,
        bases: &'s Bases,
        uses: Vec<BaseUse>,
        snapshots: &Proven,
        check: Option<EntryCheck>,
        role: Role,
        observer: &mut dyn Observer,
    ) -> Result<Completion<'s>, Error> {
        let (salvage, groups) = (job.salvage, &job.salvage.groups());
        let has_named_groups = groups.iter().any(|it| it.name().is_some());
        let donors = bases.opened().map(|(at, base)| (at, Donor::new(job, base, groups))).collect();
        let meter = Meter::start(Phase::Comparing, None, None, observer)?;
        let mut completer = Completer { job, groups, donors, check, meter, observer };
        let mut completion = Completion {
            revised: Revised::of(salvage),
            uses,
            depends_on_voters: false,
            groups_only_in_bases: Vec::new(),
            coverage: Coverage { is_level: true, ..Coverage::default() },
        };
        if has_named_groups {
            completer.compare_all_groups(&mut completion.uses)?;
        }
        let is_torn = zeros::may_hide_entries_at_end(job.fs.as_ref(), salvage);
        let is_examined =
            |group: &&GroupId| groups.len() == 1 || is_torn || is_affected(salvage.salvaged(group));
        let mut peers = Vec::new();
        for group in groups.iter().filter(is_examined) {
            let mut replicas = completer.replicas(group, &mut completion.uses)?;
            place_all(&mut replicas, &mut completer.meter, completer.observer)?;
            let own = replicas.first().map(|it| &it.remnant.state);
            let purged = own.and_then(|it| it.compacted).map(|id| id.index);
            let covered = job.covered_to(group, snapshots).max(purged);
            let mut table = completer.read(replicas, covered)?;
            let end = End::of(&table, covered, is_torn || role == Role::Survivor);
            table.reject_other_histories(end.limit());
            completer.note_later_entries(&table, end.readable, &mut completion.uses);
            completer.reject_unrelated(&mut table, role);
            let pieces = end.pieces(&table, role == Role::SoleVoter);
            completion.depends_on_voters |= end.pieces(&table, true) != pieces;
            peers.push(completer.count_peers(&table));
            completion.coverage.may_lack_vote |= may_lack_vote(&table, is_torn);
            Completed::new(job, &table, &end, pieces)?.add_to(&mut completion);
        }
        completion.coverage.peers = peers.into_iter().min().unwrap_or_default();
        completion.settle_store(salvage, &completer.donors);
        completer.meter.finish(completer.observer)?;
        Ok(completion)
    }

    /// Adjusts what the salvage says about all groups together.
    fn settle_store(&mut self, salvage: &dyn Salvage, donors: &BTreeMap<usize, Donor<'_>>) {
        let has_given = |at: usize| self.uses.get(at).is_some_and(|it| it.entries > 0);
        let used =
            Vec::from_iter(donors.iter().filter(|(at, _)| has_given(**at)).map(|(_, it)| it));
        if used.iter().any(|it| it.base.source().format() != salvage.format()) {
            // Formats encode the same entry in different ways.
            self.revised.preserved_fields = EntryFields::MEANING;
        }
        let related = || donors.values().filter(|it| it.is_related);
        let names = related().flat_map(|it| &it.unmatched).filter_map(GroupId::name);
        let names = BTreeSet::from_iter(names.filter(|it| !is_placeholder(it)));
        if salvage.may_lack_groups() {
            self.groups_only_in_bases =
                names.into_iter().take(HOLES_MAX).map(str::to_owned).collect();
        }
        self.coverage.lacks_groups = !self.groups_only_in_bases.is_empty();
        // If no group has written after the damage, the log has lost its end, and not only a part.
        let has_end = salvage.groups().iter().any(|it| salvage.salvaged(it).open_end.is_none());
        self.coverage.has_idle_groups =
            only_appends(salvage.format()) && has_end && related().count() > 0;
    }
}

/// See [`Donor::peer`]. A plain copy of a node cannot be told from another node.
fn peer_path(job: &Job<'_>, base: &OpenBase) -> Option<PathBuf> {
    if base.is_backup {
        return None;
    }
    let path = job.fs.canonicalize(&base.store).ok()?;
    let own_file = job.fs.canonicalize(&job.salvage.files().first()?.path).ok()?;
    let is_kept_file = path.iter().any(|name| name == CHANGES_FOLDER);
    (!own_file.starts_with(&path) && !is_kept_file).then_some(path)
}

/// See [`Coverage::may_lack_vote`].
fn may_lack_vote(table: &Table<'_>, is_torn: bool) -> bool {
    let own = &table.replica(OWN).remnant;
    if !is_torn && own.salvaged.state <= StateOrigin::Unproven {
        return false;
    }
    let last_term = table.end_of(OWN).map(|(term, _)| term);
    table.bases().into_iter().any(|at| {
        is_other_election(&table.replica(at).remnant.state.hard, &own.state.hard, last_term)
    })
}

/// Whether `other` shows a later term than `own`, or another candidate. In openraft, several nodes can
/// lead one term in turn. `last_term` is that of the node's last entry.
fn is_other_election(other: &HardState, own: &HardState, last_term: Option<Term>) -> bool {
    // A conversion may have written a number as text.
    let candidate = |hard: &HardState| match hard.vote.as_ref()?.candidate.as_ref()? {
        Candidate::Id(number) => Some(number.to_string().into_bytes()),
        Candidate::Bytes(bytes) => Some(bytes.to_vec()),
    };
    let has_other_candidate = match (candidate(other), candidate(own)) {
        (Some(other), Some(own)) => other != own,
        // A node that has an entry of this term grants no vote in it to a node that lacks the entry.
        (Some(_), None) => last_term < own.term,
        (None, _) => false,
    };
    other.term > own.term || (other.term == own.term && has_other_candidate)
}

fn is_affected(salvaged: &Salvaged) -> bool {
    !salvaged.missing.is_empty()
        || !salvaged.odd.is_empty()
        || salvaged.open_begin
        || salvaged.open_end.is_some()
        || salvaged.unchecked > 0
        || salvaged.state > StateOrigin::Unproven
}

impl<'s> Donor<'s> {
    fn new(job: &Job<'_>, base: &'s OpenBase, own_groups: &[GroupId]) -> Donor<'s> {
        let groups = BTreeSet::from_iter(base.source().groups());
        let unmatched = groups.iter().filter(|it| own_groups.binary_search(it).is_err());
        let (unmatched, peer) = (unmatched.cloned().collect(), peer_path(job, base));
        Donor { base, unmatched, groups, is_related: false, peer }
    }

    /// Its groups that may be the node's `group`. Damage can destroy a name, and a conversion can drop the
    /// name of the only group.
    fn counterparts(&self, group: &GroupId, is_only_group: bool) -> Vec<&GroupId> {
        if let Some(same) = self.groups.get(group) {
            return vec![same];
        }
        let is_nameless = |group: &GroupId| match group.name() {
            Some(name) => is_placeholder(name),
            None => is_only_group && self.groups.len() == 1,
        };
        let possible = self.unmatched.iter().filter(|it| is_nameless(group) || is_nameless(it));
        possible.take(NAMELESS_MAX).collect()
    }

    fn replica(&self, at: usize, group: &GroupId) -> Result<Replica<'s>, StoreError> {
        let mut replica = Replica::new(Some(at), self.base.source(), self.base.fs.as_ref(), group)?;
        replica.member = self.base.member.as_deref();
        Ok(replica)
    }
}

impl<'s> Completer<'s, '_> {
    fn own(&self, group: &GroupId) -> Result<Replica<'s>, StoreError> {
        Replica::new(None, Source::Salvage(self.job.salvage), self.job.fs.as_ref(), group)
    }

    /// The node's copy of `group`, and then those of the bases.
    fn replicas(
        &self,
        group: &GroupId,
        uses: &mut [BaseUse],
    ) -> Result<Vec<Replica<'s>>, StoreError> {
        let mut replicas = vec![self.own(group)?];
        for (at, used) in uses.iter_mut().enumerate() {
            let Some(donor) = self.donors.get(&at) else { continue };
            let counterparts = donor.counterparts(group, self.groups.len() == 1);
            if counterparts.is_empty() {
                let unused = Unused::new(UnusedKind::NoEntries, "it lacks the damaged group");
                used.pass_over(Unused { may_be_foreign: !donor.is_related, ..unused });
            }
            for counterpart in counterparts {
                match donor.replica(at, counterpart) {
                    Ok(replica) => replicas.push(replica),
                    Err(error) => used.pass_over(Unused::unreadable(&error)),
                }
            }
        }
        Ok(replicas)
    }

    fn read(
        &mut self,
        replicas: Vec<Replica<'s>>,
        covered: Option<LogIndex>,
    ) -> Result<Table<'s>, StoreError> {
        let own = replicas.first();
        let cuts = [
            covered,
            own.and_then(|it| it.missing.last()),
            own.and_then(|it| it.remnant.certain_to),
        ];
        let cuts = cuts.into_iter().flatten().collect();
        Table::read(replicas, cuts, self.check, &mut self.meter, self.observer)
    }

    /// Records which bases continue after `own_end`.
    fn note_later_entries(
        &self,
        table: &Table<'_>,
        own_end: Option<LogIndex>,
        uses: &mut [BaseUse],
    ) {
        for at in table.bases() {
            if let Some(base) = table.replica(at).base
                && let Some((donor, used)) = self.donors.get(&base).zip(uses.get_mut(base))
                && let Some((_, last)) = table.end_of(at)
                && table.end_of(at) > table.end_of(OWN)
                && let Some(entries) = own_end
                    .unwrap_or_default()
                    .next()
                    .and_then(|first| IndexRange::new(first, last))
            {
                let OpenBase { is_backup, member, .. } = donor.base;
                used.later =
                    Some(LaterEntries { entries, is_backup: *is_backup, member: member.clone() });
            }
        }
    }

    /// How many bases can be the current logs of other nodes.
    fn count_peers(&self, table: &Table<'_>) -> u64 {
        let bases = table.bases();
        let donors = bases.iter().filter_map(|at| self.donors.get(&table.replica(*at).base?));
        BTreeSet::from_iter(donors.filter_map(|donor| donor.peer.as_ref())).len() as u64
    }

    /// Drops each base that contradicts the node in any group, and notes which of the others agree in one.
    fn compare_all_groups(&mut self, uses: &mut [BaseUse]) -> Result<(), StoreError> {
        for group in self.groups {
            let donors = self.donors.iter().filter(|(_, it)| it.groups.contains(group));
            let mut replicas = vec![self.own(group)?];
            replicas.extend(donors.filter_map(|(at, it)| it.replica(*at, group).ok()));
            let table = self.read(replicas, None)?;
            for at in table.bases() {
                let Some(base) = table.replica(at).base else { continue };
                let agrees = table.kinship(OWN, at).agreed_to.is_some();
                self.donors.entry(base).and_modify(|it| it.is_related |= agrees);
                if let Some((why, used)) = table.contradiction(at).zip(uses.get_mut(base)) {
                    let why = format!("in group {:?}, {why}", group.name().unwrap_or_default());
                    used.pass_over(Unused::new(UnusedKind::OtherHistory, why));
                    self.donors.remove(&base);
                }
            }
            let covered = table.replica(OWN).remnant.state.covered_id().map(|id| id.index);
            self.note_later_entries(
                &table,
                table.end_of(OWN).map(|(_, last)| last).max(covered),
                uses,
            );
        }
        Ok(())
    }

    /// Rejects the bases of which nothing shows that they share the node's history. A group that has lost
    /// all its entries relies on the other groups.
    fn reject_unrelated(&self, table: &mut Table<'_>, role: Role) {
        let has_commands = table.rows.iter().any(|it| it.is_distinctive && it.cell(OWN).is_some());
        for at in table.unrelated_bases() {
            let (base, group) = (table.replica(at).base, table.replica(at).group());
            let donor = base.and_then(|base| self.donors.get(&base));
            // A recovery is given the nodes of one cluster, whose pages often end at the same entries.
            let is_peer =
                role == Role::Survivor && donor.is_some_and(|donor| !donor.base.is_backup);
            if is_peer && (table.adjoins(OWN, at) || table.adjoins(at, OWN)) {
                continue;
            }
            if group != table.replica(OWN).group() || !donor.is_some_and(|it| it.is_related) {
                table.reject(at, Unused::unrelated(has_commands));
            }
        }
    }
}
