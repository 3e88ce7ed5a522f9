//! Completes each damaged group of a salvage from the bases, and accounts for what was taken.
//!
//! If the groups have names, all of them are first compared with the bases, and a base that
//! contradicts any group is dropped. Then each group that may lack something goes through these steps:
//!
//! 1. Its replicas are read into a table.
//! 2. Bases of other histories are rejected, and so are bases that show no relation to the node.
//! 3. `tail` and `proof` choose the pieces of its log.
//! 4. `group` turns the pieces into a part of the new salvage. `state` judges its term and vote, and
//!    `merge` reads its entries.

mod group;
mod merge;
mod state;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{EntryFields, GroupId, IndexRange, LogIndex};
use raftlog_store::StoreError;
use raftlog_store::salvage::{Salvage, Salvaged, StateOrigin};
use raftlog_store::servers::EntryCheck;
use raftlog_store::snapshots::Proven;
use raftlog_store::target::CHANGES_FOLDER;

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

/// If a name is lost, a group is compared with at most this many groups of one base.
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
        let salvage = job.salvage;
        let groups = &salvage.groups();
        let donors = bases.opened().map(|(at, base)| (at, Donor::new(job, base, groups))).collect();
        let meter = Meter::start(Phase::Comparing, None, None, observer)?;
        let mut completer = Completer { job, groups, donors, check, meter, observer };
        let mut completion = Completion {
            revised: Revised::of(salvage),
            uses,
            depends_on_voters: false,
            groups_only_in_bases: Vec::new(),
            coverage: Coverage { is_caught_up: true, ..Coverage::default() },
        };
        if groups.iter().any(|group| group.name().is_some()) {
            completer.compare_all_groups(&mut completion.uses)?;
        }
        let is_torn = zeros::may_hide_entries_at_end(job.fs.as_ref(), salvage);
        let mut peers = Vec::new();
        for group in groups {
            // A torn write may have belonged to any group.
            if groups.len() > 1 && !is_torn && !is_affected(salvage.salvaged(group)) {
                continue;
            }
            let mut replicas = completer.replicas(group, &mut completion.uses)?;
            place_all(&mut replicas, &mut completer.meter, completer.observer)?;
            let purged =
                replicas.first().and_then(|own| own.remnant.state.compacted).map(|id| id.index);
            let covered = job.covered_to(group, snapshots).max(purged);
            let mut table = completer.read(replicas, covered)?;
            // The end of a survivor counts as open, so that it takes all later entries.
            let end = End::of(&table, covered, is_torn || role == Role::Survivor);

            table.reject_other_histories(end.limit());
            completer.note_later_entries(&table, end.readable, &mut completion.uses);
            completer.reject_unrelated(&mut table, role);

            let pieces = end.pieces(&table, role == Role::SoleVoter);
            completion.depends_on_voters |= end.pieces(&table, true) != pieces;
            peers.push(completer.count_peers(&table));
            completion.coverage.may_lack_vote |= state::may_lack_vote(&table, is_torn);
            Completed::new(job, &table, &end, pieces)?.add_to(&mut completion);
        }
        completion.coverage.peers = peers.into_iter().min().unwrap_or_default();
        completion.settle_store(salvage, &completer.donors);
        completer.meter.finish(completer.observer)?;
        Ok(completion)
    }

    /// Adjusts what the salvage says about all groups together.
    fn settle_store(&mut self, salvage: &dyn Salvage, donors: &BTreeMap<usize, Donor<'_>>) {
        let has_converted_entries = donors.iter().any(|(at, donor)| {
            self.uses.get(*at).is_some_and(|used| used.entries > 0)
                && donor.base.source().format() != salvage.format()
        });
        if has_converted_entries {
            // Formats encode the same entry in different ways.
            self.revised.preserved_fields = EntryFields::MEANING;
        }
        let related = donors.values().filter(|donor| donor.is_related);
        if salvage.may_lack_groups() {
            let unmatched = related.clone().flat_map(|donor| &donor.unmatched);
            let names = unmatched.filter_map(GroupId::name).filter(|name| !is_placeholder(name));
            self.groups_only_in_bases =
                BTreeSet::from_iter(names).into_iter().take(HOLES_MAX).map(str::to_owned).collect();
        }
        self.coverage.lacks_groups = !self.groups_only_in_bases.is_empty();
        // If no group has written after the damage, the log has lost its end, and not only a part.
        let has_end =
            salvage.groups().iter().any(|group| salvage.salvaged(group).open_end.is_none());
        self.coverage.has_idle_groups =
            only_appends(salvage.format()) && has_end && related.count() > 0;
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

/// Whether a group may lack entries or its newest state, or has anything else that is in doubt.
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
        let unmatched = groups.iter().filter(|group| own_groups.binary_search(group).is_err());
        let unmatched = unmatched.cloned().collect();
        Donor { base, unmatched, groups, is_related: false, peer: peer_path(job, base) }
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
        let possible =
            self.unmatched.iter().filter(|other| is_nameless(group) || is_nameless(other));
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

    /// Reads the table. Its rows also end at each index with which a later step compares them.
    fn read(
        &mut self,
        replicas: Vec<Replica<'s>>,
        covered: Option<LogIndex>,
    ) -> Result<Table<'s>, StoreError> {
        let mut cuts = BTreeSet::from_iter(covered);
        if let Some(own) = replicas.first() {
            cuts.extend(own.missing.last());
            cuts.extend(own.remnant.certain_to);
        }
        Table::read(replicas, cuts, self.check, &mut self.meter, self.observer)
    }

    /// Records which bases continue after `own_end`.
    fn note_later_entries(
        &self,
        table: &Table<'_>,
        own_end: Option<LogIndex>,
        uses: &mut [BaseUse],
    ) {
        let Some(first) = own_end.unwrap_or_default().next() else { return };
        for at in table.bases() {
            if table.end_of(at) > table.end_of(OWN)
                && let Some(last) = table.last_index(at)
                && let Some(entries) = IndexRange::new(first, last)
                && let Some(base) = table.replica(at).base
                && let Some(donor) = self.donors.get(&base)
                && let Some(used) = uses.get_mut(base)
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
            let donors = self.donors.iter().filter(|(_, donor)| donor.groups.contains(group));
            let mut replicas = vec![self.own(group)?];
            replicas.extend(donors.filter_map(|(at, donor)| donor.replica(*at, group).ok()));
            let table = self.read(replicas, None)?;
            for at in table.bases() {
                let Some(base) = table.replica(at).base else { continue };
                let agrees = table.kinship(OWN, at).agreed_to.is_some();
                self.donors.entry(base).and_modify(|donor| donor.is_related |= agrees);
                if let Some(why) = table.contradiction(at)
                    && let Some(used) = uses.get_mut(base)
                {
                    let why = format!("in group {:?}, {why}", group.name().unwrap_or_default());
                    used.pass_over(Unused::new(UnusedKind::OtherHistory, why));
                    self.donors.remove(&base);
                }
            }
            let covered = table.own().remnant.state.covered_id().map(|id| id.index);
            self.note_later_entries(&table, table.last_index(OWN).max(covered), uses);
        }
        Ok(())
    }

    /// Rejects the bases that have no distinctive entry in common with the node, with two exceptions:
    /// a base that agrees with the node in another group, because this group may have lost all its
    /// entries, and a peer of a survivor whose log adjoins the node's.
    fn reject_unrelated(&self, table: &mut Table<'_>, role: Role) {
        let has_commands =
            table.rows.iter().any(|row| row.is_distinctive && row.cell(OWN).is_some());
        for at in table.unrelated_bases() {
            let replica = table.replica(at);
            let donor = replica.base.and_then(|base| self.donors.get(&base));
            // A recovery is given the nodes of one cluster, whose pages often end at the same entries.
            let is_peer =
                role == Role::Survivor && donor.is_some_and(|donor| !donor.base.is_backup);
            let adjoins = is_peer && (table.adjoins(OWN, at) || table.adjoins(at, OWN));
            let agrees_elsewhere = replica.group() == table.own().group()
                && donor.is_some_and(|donor| donor.is_related);
            if !adjoins && !agrees_elsewhere {
                table.reject(at, Unused::unrelated(has_commands));
            }
        }
    }
}
