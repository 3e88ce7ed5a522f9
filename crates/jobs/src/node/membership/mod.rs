//! Reconstructs the members of a cluster from one log.
//!
//! Some programs write the full membership into an entry whenever it changes. Others, such as etcd,
//! only write the change.

mod stored;

use std::collections::BTreeSet;

use raftlog_model::{
    Dialect, Entry, EntryKind, GroupId, HeadRun, IndexRange, LogId, LogIndex, LogState, Server,
    SharedBytes, Suffrage,
};
use raftlog_store::embedded::{EntryForm, Marks};
use raftlog_store::open::{memberships, profile};
use raftlog_store::raft_engine::is_peer;
use raftlog_store::redb::described::RecordedLayout;
use raftlog_store::snapshots::etcd;
use raftlog_store::{Format, SinkOptions, Snapshot, Store, StoreError};

use crate::decode::{self, IdNotation, JointStep};
use crate::node::Membership;

/// Maximum number of membership changes to track. If a log has more, its membership is unknown.
/// Real clusters see a few changes a year.
pub(crate) const CHANGES_MAX: usize = 4_096;
/// Maximum number of full-membership entries to track. The newest are kept.
const FULL_MEMBERSHIPS_MAX: usize = 16;

/// Like [`Membership::of_snapshot`], but keeps both voter sets during joint consensus. `state` is the
/// state of the log that the snapshot belongs to.
pub(super) fn membership_of_snapshot(snapshot: &Snapshot, state: &LogState) -> Option<Membership> {
    let since = Membership::of_snapshot(snapshot)?.since;
    Some(Members::of_snapshot(snapshot, state).into_membership(since))
}

/// The members of a cluster while its membership changes are being applied, one after another.
#[derive(Clone, Debug, Default)]
struct Members {
    /// The members. During joint consensus, only those that will remain afterwards.
    servers: Vec<Server>,
    /// The old voters during joint consensus. They still vote, even if they are learners in
    /// `servers`, or missing there.
    outgoing: Vec<Server>,
}

impl Members {
    /// The members in a snapshot, which lists old and new voters together. For an etcd snapshot,
    /// the log's `state` holds the ConfState, which separates the two sets.
    fn of_snapshot(snapshot: &Snapshot, state: &LogState) -> Members {
        let known = state.snapshot.as_ref().filter(|known| known.index == snapshot.index);
        let (outgoing, servers) = match known {
            Some(known) if etcd::members(&known.note) == snapshot.servers => {
                etcd::old_voters_and_new_members(&known.note)
            }
            _ => (Vec::new(), snapshot.servers.clone()),
        };
        Members { servers, outgoing }
    }

    /// The members recorded in a database next to the log.
    fn of_database(store: &dyn Store, group: &GroupId) -> Members {
        let mut members = Members { servers: store.members_in(group), outgoing: Vec::new() };
        let Some(joint) = store.joint_voters_in(group) else { return members };
        let [old, new] = joint.map(BTreeSet::from_iter);
        for server in &mut members.servers {
            members.outgoing.extend(old.contains(&server.id).then(|| server.clone()));
            if !new.contains(&server.id) {
                server.suffrage = Suffrage::Nonvoter;
            }
        }
        members
    }

    fn into_membership(self, since: LogId) -> Membership {
        let Members { servers, outgoing } = self;
        if outgoing.is_empty() {
            return Membership { since, servers, joint: Vec::new() };
        }
        let ids = |all: &[Server]| all.iter().map(|one| one.id.clone()).collect::<Vec<_>>();
        let joint = vec![ids(&outgoing), ids(&voters(&servers))];
        let old_ids: BTreeSet<&String> = outgoing.iter().map(|one| &one.id).collect();
        let others = servers.into_iter().filter(|one| !old_ids.contains(&one.id));
        Membership { since, servers: outgoing.iter().cloned().chain(others).collect(), joint }
    }
}

fn voters(servers: &[Server]) -> Vec<Server> {
    servers.iter().filter(|server| server.suffrage == Suffrage::Voter).cloned().collect()
}

/// A log, and how its memberships are encoded.
pub(super) type EncodedLog<'s> = (&'s dyn Store, &'s GroupId, Dialect);

/// The entries of a log that set or change its membership.
#[derive(Debug, Default)]
pub(super) struct MembershipEntries {
    /// The newest entries that hold a full membership.
    full: Vec<LogIndex>,
    /// Entries that change a membership.
    changes: Vec<LogIndex>,
    /// Whether the log has more than [`CHANGES_MAX`] changes.
    has_too_many_changes: bool,
}

impl MembershipEntries {
    /// Remembers the entries of `run` that concern the membership.
    pub(super) fn add(&mut self, run: &HeadRun) {
        let (first, last) = (run.range.first().0, run.range.last().0);
        match run.kind {
            EntryKind::ConfChange | EntryKind::ConfChangeV2 => {
                let room = CHANGES_MAX.saturating_sub(self.changes.len());
                self.has_too_many_changes |= run.range.count() > room as u64;
                self.changes.extend((first..=last).take(room).map(LogIndex));
            }
            EntryKind::Configuration | EntryKind::AddPeer | EntryKind::RemovePeer => {
                let newest: Vec<u64> = (first..=last).rev().take(FULL_MEMBERSHIPS_MAX).collect();
                self.full.extend(newest.into_iter().rev().map(LogIndex));
                let excess = self.full.len().saturating_sub(FULL_MEMBERSHIPS_MAX);
                self.full.drain(..excess);
            }
            _ => {}
        }
    }

    pub(super) fn last_full(&self) -> Option<LogIndex> {
        self.full.last().copied()
    }

    /// Whether an entry after the membership at `index` may be a membership that raftlog cannot decode.
    fn may_be_replaced(
        &self,
        (store, group, dialect): EncodedLog<'_>,
        state: &LogState,
        index: LogIndex,
    ) -> Result<bool, StoreError> {
        if Marks::of(state).is_none() {
            return Ok(false);
        }
        if self.full.last().is_some_and(|newest| *newest > index) {
            return Ok(true);
        }
        let reader = MembershipReader::with_dialect(dialect, state);
        let later = index.next().and_then(|next| IndexRange::new(next, IndexRange::ALL.last()));
        let Some(later) = later.filter(|_| reader.has_whole_rows) else { return Ok(false) };
        for located in store.entries(group, later)? {
            match located {
                Ok(located) if !reader.is_undecoded(&located.entry) => {}
                Ok(_) | Err(StoreError::Fault(_)) => return Ok(true),
                Err(error) => return Err(error),
            }
        }
        Ok(false)
    }

    /// The memberships of the log, newest first. `None` if a change cannot be applied, which leaves
    /// the current membership unknown.
    ///
    /// A full membership takes effect as soon as it is in the log. If the log has one, change
    /// entries are ignored. In an application's log, it counts only if the later entries are decoded.
    ///
    /// A change takes effect only when it is committed, so if `commit` is known, only changes up to
    /// that index are applied. They are applied to the members in the newest `snapshot`. Without a
    /// snapshot they are applied to an empty list, if the log still has every change
    /// (`has_all_changes`). If some changes are gone too, the remaining ones are applied to the
    /// members that a database next to the log records, if there is such a database.
    ///
    /// The server may have refused a committed change, and only the database shows the real
    /// outcome. So if the database has already applied the entry of a change, the database's list
    /// of members is used instead of the result of that change.
    pub(super) fn memberships(
        &self,
        (store, group, dialect): EncodedLog<'_>,
        (has_all_changes, commit, state): (bool, Option<LogIndex>, &LogState),
        snapshot: Option<&Snapshot>,
    ) -> Result<Option<Vec<Membership>>, StoreError> {
        let mut memberships = Vec::new();
        for index in self.full.iter().rev() {
            memberships.extend(full_membership((store, group, dialect), state, *index)?);
        }
        if let Some(newest) = memberships.first() {
            if self.may_be_replaced((store, group, dialect), state, newest.since.index)? {
                return Ok(None);
            }
            memberships.extend(stored::purged(state));
            return Ok(Some(memberships));
        }
        if self.has_too_many_changes {
            return Ok(None);
        }
        if self.full.is_empty() && Marks::of(state).is_some() {
            let mut changes = Vec::new();
            for index in &self.changes {
                match store.entries(group, IndexRange::single(*index))?.next().transpose() {
                    Ok(located) => changes.extend(located.map(|located| located.entry)),
                    Err(StoreError::Fault(_)) => return Ok(None),
                    Err(error) => return Err(error),
                }
            }
            if let Some(stored) = MembershipReader::with_dialect(dialect, state).stored(&changes) {
                return Ok(Some(vec![stored]));
            }
        }
        let listed = store.members_in(group);
        let applied = store.applied_in(group).filter(|_| !listed.is_empty());
        let mut since = None;
        let (mut members, after) = match (snapshot, applied) {
            (Some(newest), _) => (Members::of_snapshot(newest, state), newest.index),
            (None, _) if has_all_changes => (Members::default(), LogIndex(0)),
            (None, Some(applied)) => {
                let mut heads = store.heads(group, IndexRange::single(applied))?;
                let head = heads.find_map(Result::ok).map(|located| located.head);
                since = head.map(|head| LogId { index: head.index, term: head.term });
                since = since.or(state.snapshot_id().filter(|id| id.index == applied));
                (Members::of_database(store, group), applied)
            }
            (None, None) => return Ok(Some(memberships)),
        };
        let of_database = since.map(|since| members.clone().into_membership(since));
        let notation = match listed.iter().any(is_peer) {
            true => IdNotation::Decimal,
            false => IdNotation::Hexadecimal,
        };
        let must_apply =
            |index: &&LogIndex| **index > after && commit.is_none_or(|at| **index <= at);
        for index in self.changes.iter().filter(must_apply) {
            for located in store.entries(group, IndexRange::single(*index))? {
                let entry = match located {
                    Ok(located) => located.entry,
                    // Without this change the current membership is not known.
                    Err(StoreError::Fault(_)) => return Ok(None),
                    Err(error) => return Err(error),
                };
                let apply = |servers: &mut Vec<Server>| {
                    let payload = entry.payload_bytes();
                    decode::apply_change((dialect, notation), entry.kind, payload, servers)
                };
                match decode::joint_step(dialect, entry.kind, entry.payload_bytes()) {
                    Some(JointStep::Enter) => members.outgoing = voters(&members.servers),
                    Some(JointStep::Leave) => members.outgoing.clear(),
                    None => {}
                }
                if !apply(&mut members.servers) {
                    // The change does not decode, so the current membership is not known.
                    return Ok(None);
                }
                if applied.is_some_and(|applied| entry.index <= applied) {
                    members = Members::of_database(store, group);
                    // If the database lacks a server that the entry adds, the change was refused.
                    let mut added = Vec::new();
                    apply(&mut added);
                    let is_member = |one: &Server| listed.iter().any(|member| member.id == one.id);
                    if !added.iter().all(is_member) {
                        continue;
                    }
                }
                since = Some(entry.id());
            }
        }
        if let Some(since) = since.filter(|_| !members.servers.is_empty()) {
            memberships.push(members.into_membership(since));
            memberships.extend(of_database.filter(|earlier| earlier.since != since));
        }
        Ok(Some(memberships))
    }
}

/// The membership in the entry at `index`, if the entry holds a full membership that decodes.
pub(super) fn full_membership(
    (store, group, dialect): EncodedLog<'_>,
    state: &LogState,
    index: LogIndex,
) -> Result<Option<Membership>, StoreError> {
    for located in store.entries(group, IndexRange::single(index))? {
        let entry = match located {
            Ok(located) => located.entry,
            Err(StoreError::Fault(_)) => continue,
            Err(error) => return Err(error),
        };
        if let Some(found) = MembershipReader::with_dialect(dialect, state).read(&entry)
            && entry.index == index
        {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// Decodes the memberships of one group.
pub(crate) struct MembershipReader<'s> {
    state: &'s LogState,
    dialect: Dialect,
    layout: Option<RecordedLayout>,
    /// Whether the log may have rows that raftlog could not take apart, and so shows as commands.
    has_whole_rows: bool,
}

impl<'s> MembershipReader<'s> {
    pub fn new(format: Format, state: &'s LogState) -> MembershipReader<'s> {
        let profile = profile(format, &SinkOptions::default());
        let dialect = profile.map(|profile| memberships(state, profile).dialect);
        MembershipReader::with_dialect(dialect.unwrap_or_default(), state)
    }

    fn with_dialect(dialect: Dialect, state: &'s LogState) -> MembershipReader<'s> {
        let layout = RecordedLayout::of_copied_rows(state);
        let has_whole_rows = EntryForm::of(state).is_some_and(|form| !form.shows_kinds);
        MembershipReader { state, dialect, layout, has_whole_rows }
    }

    pub fn dialect(&self) -> Dialect {
        self.dialect
    }

    /// Whether `entry` may be a membership that raftlog cannot decode. An application's own payload
    /// type can have a variant that raftlog does not know, such as a command together with a membership.
    pub fn is_undecoded(&self, entry: &Entry) -> bool {
        if entry.kind == EntryKind::Configuration {
            return Marks::of(self.state).is_some() && self.read(entry).is_none();
        }
        // An entry gets a note when its row is taken apart.
        if !self.has_whole_rows || !entry.extra.note.is_empty() {
            return false;
        }
        self.layout.as_ref().and_then(|layout| layout.payload_of(entry)).is_none()
    }

    /// In a log that is read by a layout, the payload is the whole row.
    fn payload_of(&self, entry: &Entry) -> (SharedBytes, Dialect) {
        let layout = self.layout.as_ref().filter(|_| entry.extra.note.is_empty());
        let in_row = layout.and_then(|layout| layout.payload_of(entry));
        in_row
            .unwrap_or_else(|| (decode::membership_bytes(self.dialect, entry).into(), self.dialect))
    }

    /// The full membership in `entry`.
    pub fn read(&self, entry: &Entry) -> Option<Membership> {
        if entry.kind == EntryKind::Command {
            return None;
        }
        let (payload, dialect) = self.payload_of(entry);
        let found = decode::membership(dialect, entry.kind, &payload)?;
        Some(Membership { since: entry.id(), servers: found.servers, joint: found.joint })
    }
}
