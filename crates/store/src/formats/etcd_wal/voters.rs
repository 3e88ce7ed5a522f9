//! Finds the members that Raft counts: those in a snapshot's ConfState, and the later changes.
//!
//! The rows of the bucket `members` are a second list, which can be wrong. A restore by 3.4 leaves the
//! rows of the old cluster, and 3.5.1 to 3.5.19 do not record the promotion of a learner (etcd issue 19557).

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::Path;

use serde_json::Value;

use crate::api::{StoreError, place_of};
use crate::containers::etcd_snap as etcd;
use crate::formats::etcd_wal::db::{self, Database, MEMBERS_LISTED_MAX, MembersRead};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::procedures::{correct_members, correct_members_before_upgrade};
use crate::formats::etcd_wal::replay::is_damage;
use crate::formats::etcd_wal::request::{bytes_in, number_in};
use crate::formats::etcd_wal::start::Start;
use raftlog_model::{
    Code, EntryKind, Finding, IndexRange, LogIndex, Remedy, Server, Severity, Suffrage, Term,
};
use raftlog_vfs::Fs;

/// The field of a request to the v2 store that holds its path.
const V2_PATH: u64 = 3;
// Fields of a `ConfChange`.
pub(super) const TYPE: u64 = 2;
pub(super) const MEMBER: u64 = 3;
const CONTEXT: u64 = 4;
// Its types.
const ADD_VOTER: u64 = 0;
pub(super) const REMOVE: u64 = 1;
const ADD_LEARNER: u64 = 3;
/// Limits the memory for a damaged list. A real cluster has fewer than ten members.
const MEMBERS_MAX: usize = 64;

/// Raft's members from the start of a log on. Each list has the index from which it is in force.
pub(super) struct Configurations(Vec<(u64, Vec<Server>)>);

impl Configurations {
    /// `None` if a change may be missing, or is not one that an etcd server writes.
    pub fn read(
        log: &Log,
        start: &Start,
        database: Option<&Database>,
    ) -> Result<Option<Configurations>, StoreError> {
        let applied = database.and_then(|it| it.applied).unwrap_or_default();
        let Some(changes) = log.replay.past.member_changes() else { return Ok(None) };
        let conf_state = start.snapshot.as_ref().map_or(&[][..], |it| &it.note);
        let (outgoing, mut members) = etcd::old_voters_and_new_members(conf_state);
        let has_beginning =
            !members.is_empty() || start.index() == 0 && changes.first() == Some(&1);
        let is_complete = log.entries.complete_after() <= start.index()
            && applied <= log.last_index()
            && !log.replay.faults.iter().any(is_damage);
        if !has_beginning || !is_complete || !outgoing.is_empty() || members.len() > MEMBERS_MAX {
            return Ok(None);
        }
        let mut lists = vec![(start.index(), members.clone())];
        for &index in changes.iter().filter(|index| **index > start.index()) {
            let entry = match log.walk(IndexRange::single(LogIndex(index)), &[]).entries().next() {
                Some(Ok(located)) if located.entry.kind == EntryKind::ConfChange => located.entry,
                Some(Ok(_) | Err(StoreError::Fault(_))) | None => return Ok(None),
                Some(Err(error)) => return Err(error),
            };
            // etcd may refuse a new member when it applies the entry, depending on its flags, and only
            // the store shows that. It never refuses the founders, whose entries have term 1.
            let id = number_in(entry.payload_bytes(), MEMBER);
            let is_refused = index <= applied
                && entry.term > Term(1)
                && database.is_some_and(|it| it.has_never_added(id));
            apply(entry.payload_bytes(), is_refused, &mut members);
            if members.len() > MEMBERS_MAX {
                return Ok(None);
            }
            lists.push((index, members.clone()));
        }
        Ok(Some(Configurations(lists)))
    }

    /// The list that is in force at `index`, and all later lists.
    pub fn since(&self, index: u64) -> impl Iterator<Item = &Vec<Server>> + Clone {
        let current = self.0.iter().rposition(|(since, _)| *since <= index).unwrap_or_default();
        self.0.iter().skip(current).map(|(_, members)| members)
    }

    /// Gives `database` Raft's members at its applied index. Returns the finding if its rows differ.
    pub fn correct(&self, database: &mut Database) -> Option<Finding> {
        let applied = database.applied?;
        // Such a store is about to be replaced by the one that a leader has sent.
        if applied < self.0.first()?.0 || database.member_rows.is_empty() {
            return None;
        }
        database.members.clone_from(self.since(applied).next()?);
        database.members.sort_by(|a, b| a.id.cmp(&b.id));
        for member in &mut database.members {
            if let Some(row) = database.member_rows.iter().find(|row| row.id == member.id) {
                member.address.clone_from(&row.address);
            }
        }
        self.difference(database, applied)
    }

    fn difference(&self, database: &Database, applied: u64) -> Option<Finding> {
        let role =
            |list: &[Server], id: &str| list.iter().find(|it| it.id == id).map(|it| it.suffrage);
        let ids: BTreeSet<&str> =
            database.members.iter().chain(&database.member_rows).map(|it| it.id.as_str()).collect();
        let mut differences = Vec::new();
        for id in ids {
            let stored = role(&database.member_rows, id);
            // Through 3.4, a change of the members does not raise the stored applied index.
            if self.since(applied).any(|members| role(members, id) == stored) {
                continue;
            }
            differences.push(match (role(&database.members, id), stored) {
                (None, _) => format!("{id} is listed, but is not a member"),
                (_, None) => format!("member {id} is not listed"),
                (Some(Suffrage::Voter), _) => format!("voter {id} is listed as a learner"),
                _ => format!("learner {id} is listed as a voter"),
            });
        }
        if differences.is_empty() {
            return None;
        }
        differences.truncate(MEMBERS_LISTED_MAX);
        let found = format!(
            "the member list in the key-value store, which etcd 3.6 and later use, differs from \
             Raft's: {}",
            differences.join("; ")
        );
        let (severity, procedure) = match database.members_read {
            MembersRead::No => (Severity::Info, correct_members_before_upgrade()),
            MembersRead::Perhaps => (Severity::Warning, correct_members_before_upgrade()),
            MembersRead::Yes => (Severity::Warning, correct_members()),
        };
        let finding = Finding::note(Code::MEMBER_LISTS_DIFFER, found).as_severity(severity);
        Some(finding.at(place_of(&database.path())).with_remedy(Remedy::from(procedure)))
    }
}

/// Applies a `ConfChange` by the rules of etcd's `ValidateConfigurationChange`.
fn apply(change: &[u8], is_new_member_refused: bool, members: &mut Vec<Server>) {
    let id = format!("{:x}", number_in(change, MEMBER));
    let context = bytes_in(change, CONTEXT).unwrap_or_default();
    let suffrage = match number_in(change, TYPE) {
        ADD_VOTER => Suffrage::Voter,
        ADD_LEARNER => Suffrage::Nonvoter,
        REMOVE => return members.retain(|it| it.id != id),
        _ => return,
    };
    let is_promotion = serde_json::from_slice::<Value>(context)
        .is_ok_and(|it| it.get("isPromote") == Some(&Value::Bool(true)));
    match members.iter_mut().find(|it| it.id == id) {
        Some(member) if is_promotion => member.suffrage = Suffrage::Voter,
        None if !is_promotion && !is_new_member_refused => {
            let address = db::member(context).map(|it| it.address).unwrap_or_default();
            members.push(Server { id, address, suffrage });
        }
        _ => {}
    }
}

/// The voters among `members`. Learners are left out only if the `own` member is known to be none.
pub(super) fn voters_for(members: &[Server], own: Option<u64>) -> Vec<&Server> {
    let votes = |member: &&Server| member.suffrage == Suffrage::Voter;
    let own = own.map(|id| format!("{id:x}"));
    let is_voter = members.iter().filter(votes).any(|it| Some(&it.id) == own.as_ref());
    members.iter().filter(|member| !is_voter || votes(member)).collect()
}

/// The voters in the copy of the ConfState that a store has since 3.5. A restore may leave the copy of
/// the old cluster, so it only shows that a member has had a vote, which etcd never takes away.
pub(super) fn stored_voters(json: &[u8]) -> Option<BTreeSet<String>> {
    let conf_state: Value = serde_json::from_slice(json).ok()?;
    let ids = conf_state.get("voters")?.as_array()?.iter().filter_map(Value::as_u64);
    Some(ids.map(|id| format!("{id:x}")).collect())
}

/// Whether the store of a restored member may still list only the old cluster, without being foreign.
/// Through 3.4, etcd adds the row of a restored member when that member announces its name.
pub(super) fn may_be_only_rows(database: &Database, log: &Log) -> Result<bool, StoreError> {
    let Some(own) = log.replay.metadata else { return Ok(false) };
    let applied = database.applied.unwrap_or_default();
    if database.members_read == MembersRead::Yes || database.knows_member(own.node) {
        return Ok(false);
    }
    // The damage may hide the restore.
    if database.members_read == MembersRead::No && log.replay.faults.iter().any(is_damage) {
        return Ok(true);
    }
    if log.replay.past.restored_at.is_none() || applied > log.last_index() {
        return Ok(false);
    }
    let announcement = format!("/0/members/{:x}/attributes", own.node);
    for entry in log.all_entries().read() {
        let entry = entry?;
        if entry.index.0 > applied {
            break;
        }
        if bytes_in(entry.payload_bytes(), V2_PATH) == Some(announcement.as_bytes()) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Drops each member whose address belongs to another one, according to the newest `.snap` file in `snap`.
/// No two members of one cluster have the same address. Without a complete log, nothing else shows that a
/// row is outdated.
pub(super) fn drop_replaced(
    fs: &dyn Fs,
    snap: &Path,
    database: &mut Database,
) -> Result<(), StoreError> {
    let addresses: BTreeSet<&str> = database.members.iter().map(|it| it.address.as_str()).collect();
    if database.members_read == MembersRead::Yes || addresses.len() == database.members.len() {
        return Ok(());
    }
    let Some(file) = etcd::list(fs, snap)?.into_iter().max_by_key(|file| file.index) else {
        return Ok(());
    };
    let contents = etcd::verify_snap_file(fs, &file, &mut |_| ControlFlow::Continue(()))?;
    let sound = contents.ok().filter(|contents| contents.fault(&file).is_none());
    let listed = sound.map(|it| etcd::members(&it.members)).unwrap_or_default();
    let is_listed = |member: &Server| listed.iter().any(|it| it.id == member.id);
    let taken: BTreeSet<String> =
        database.members.iter().filter(|it| is_listed(it)).map(|it| it.address.clone()).collect();
    database.members.retain(|it| is_listed(it) || !taken.contains(&it.address));
    Ok(())
}
