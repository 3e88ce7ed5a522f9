//! Writes the directory of a member whose log has etcd's format. It has no file like `peers.json`, so
//! entries at the end of the log remove the other members.

use std::collections::BTreeMap;
use std::path::Path;

use crate::event::Observer;
use crate::model::{Candidate, Entry, GroupId, IoError, LogId, LogIndex, Suffrage};
use crate::rewind::directory::{copy_file, create_dirs, write_file};
use crate::rewind::supply::{Files, Kind};
use crate::rewind::{Error, Plan, Refusal};
use crate::store::etcd_wal::write::{MemberChange, State, WalWriter};
use crate::store::etcd_wal::{CLUSTER_ID_KEY, Metadata, NODE_ID_KEY};
use crate::vfs::Fs;

pub(super) struct Member {
    metadata: Metadata,
    state: State,
    is_alone: bool,
    /// The entries that make it the only member.
    pub added: Vec<Entry>,
}

impl Member {
    pub fn of(plan: &Plan<'_>) -> Result<Member, Error> {
        let own = plan.node().opened().ok_or(Error::OtherServer)?.store.state(&GroupId::Unnamed)?;
        let id = |key| {
            own.stable.get(key).and_then(|it| Some(u64::from_be_bytes(*it.bytes.first_chunk()?)))
        };
        let (node, cluster) = id(NODE_ID_KEY).zip(id(CLUSTER_ID_KEY)).ok_or(Error::OtherServer)?;
        let vote = match own.hard.vote.and_then(|vote| vote.candidate) {
            Some(Candidate::Id(id)) => id,
            _ => 0,
        };
        let term = own.hard.term.unwrap_or_default();
        let commit = own.hard.commit.unwrap_or_default().0.max(plan.state.index);
        let (metadata, state) = (Metadata { node, cluster }, State { term: term.0, vote, commit });
        if plan.skipped.is_some() {
            return Ok(Member { metadata, state, is_alone: false, added: Vec::new() });
        }
        let mut members = members_at_end(plan)?;
        let is_voter = members.remove(&node).ok_or(Refusal::NoMember)?;
        let promotion = (!is_voter).then_some((MemberChange::Voter, node));
        let changes =
            promotion.into_iter().chain(members.into_keys().map(|id| (MemberChange::Remove, id)));
        let added = changes
            .zip(plan.last + 1..)
            .map(|((change, id), index)| change.entry(id, LogIndex(index), term));
        let added: Vec<Entry> = added.collect();
        // A member that hears from the copy that it was removed would stop. One of another cluster does not listen.
        let cluster =
            xxhash_rust::xxh3::xxh3_64(&[cluster, plan.last].map(u64::to_le_bytes).concat()).max(1);
        let state = State { commit: plan.last + added.len() as u64, ..state };
        Ok(Member { metadata: Metadata { node, cluster }, state, is_alone: true, added })
    }

    pub fn lone_id(&self) -> Option<String> {
        self.is_alone.then(|| format!("{:x}", self.metadata.node))
    }

    /// Writes the log `wal`, and the directory beside it.
    pub fn write(
        &self,
        plan: &Plan<'_>,
        fs: &dyn Fs,
        wal: &Path,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let snap = wal.with_file_name("snap");
        create_dirs(fs, wal).and_then(|()| create_dirs(fs, &snap))?;
        let mut snapshot = None;
        if let Some(Files { fs: from, path, kind, .. }) = &plan.state.files {
            let size = |path: &Path| {
                from.metadata(path)
                    .map(|it| it.size_bytes)
                    .map_err(|error| IoError::new("access", path, error))
            };
            let mut store_bytes = size(path)?;
            if let Kind::SavedStore(store) = kind {
                let index = plan.state.index;
                let near = plan.chain.entries(index, index + 1).next().transpose()?;
                let (note, file) = store.snapshot(LogId {
                    index: LogIndex(index),
                    term: near.map(|it| it.term).unwrap_or_default(),
                })?;
                write_file(fs, &snap.join(note.id.as_deref().unwrap_or_default()), &file)?;
                (snapshot, store_bytes) = (Some(note), store.store_bytes());
            } else if let Kind::Store(Some(note)) = kind {
                if let Some(name) = &note.id {
                    let old = path.with_file_name(name);
                    copy_file(
                        (from.as_ref(), &old),
                        (fs, &snap.join(name)),
                        size(&old)?,
                        observer,
                    )?;
                }
                snapshot = Some(note.clone());
            }
            copy_file((from.as_ref(), path), (fs, &snap.join("db")), store_bytes, observer)?;
        }
        let mut writer = WalWriter::create(fs, wal, self.metadata, self.state, snapshot.as_ref())?;
        plan.copy_entries(observer, &mut |entry| writer.append(&entry))?;
        self.added.iter().try_for_each(|entry| writer.append(entry))?;
        Ok(writer.finish()?)
    }
}

/// The members after the last entry that is kept, and whether each is a voter. If the server has refused
/// to add one, it also refuses to remove it, which does no harm.
fn members_at_end(plan: &Plan<'_>) -> Result<BTreeMap<u64, bool>, Error> {
    let listed = plan.state.members.iter();
    let mut members: BTreeMap<u64, bool> = listed
        .filter_map(|it| {
            Some((u64::from_str_radix(&it.id, 16).ok()?, it.suffrage == Suffrage::Voter))
        })
        .collect();
    let applied = plan.state.files.as_ref().map_or(0, |_| plan.state.index);
    for index in plan.chain.changes().filter(|index| (applied + 1..=plan.last).contains(index)) {
        match plan.chain.entry(index)?.as_ref().and_then(MemberChange::of) {
            Some((MemberChange::Remove, id)) => members.remove(&id),
            Some((change, id)) => {
                members.insert(id, change == MemberChange::Voter || members.get(&id) == Some(&true))
            }
            None => None,
        };
    }
    Ok(members)
}
