//! Lays out a member on an earlier state. etcd has no file like `peers.json`, so entries at the end of
//! the log remove the other members.

use std::collections::BTreeMap;
use std::path::Path;

use crate::api::StoreError;
use crate::containers::etcd_snap;
use crate::formats::etcd_wal::write::{MemberChange, State, WalWriter};
use crate::formats::etcd_wal::{CLUSTER_ID_KEY, Metadata, NODE_ID_KEY};
use crate::servers::undo::{Content, Database, Draft, NewNode, OwnLayout, Unfit};
use raftlog_model::{Candidate, Entry, LogId, LogIndex, Server, SnapshotNote, Suffrage, Term};
use raftlog_vfs::Fs;

pub(super) static LAYOUT: OwnLayout = OwnLayout {
    database: "snap/db",
    restore_again: RESTORE_AGAIN,
    unsaved_keys: super::v2_keys::find,
    new_node,
};

/// A restore rewrites the members and the index in the store, and may raise its revision by an amount that no
/// entry records. The same flags give the same ids.
const RESTORE_AGAIN: &str = "if this member was restored from exactly that file, which raftlog \
    cannot check, run the same `etcdutl snapshot restore` again (etcd 3.4: etcdctl), with all its \
    flags but a new --data-dir. Start no server on the new directory, and pass it as --base";

struct Member {
    metadata: Metadata,
    state: State,
    is_alone: bool,
    /// The entries that make it the only member.
    added: Vec<Entry>,
    /// The snapshot after which its log begins.
    snapshot: Option<SnapshotNote>,
    files: Vec<(String, Content)>,
}

fn new_node(draft: &Draft<'_>) -> Result<Box<dyn NewNode>, Unfit> {
    let Draft { own, last, is_alone, .. } = *draft;
    let id =
        |key| own.stable.get(key).and_then(|it| Some(u64::from_be_bytes(*it.bytes.first_chunk()?)));
    let (node, cluster) = id(NODE_ID_KEY).zip(id(CLUSTER_ID_KEY)).ok_or(Unfit::NoIds)?;
    let vote = match own.hard.vote.as_ref().and_then(|vote| vote.candidate.as_ref()) {
        Some(Candidate::Id(id)) => *id,
        _ => 0,
    };
    let term = own.hard.term.unwrap_or_default();
    let commit = own.hard.commit.unwrap_or_default().max(draft.state_index).0;
    let mut member = Member {
        metadata: Metadata { node, cluster },
        state: State { term: term.0, vote, commit },
        is_alone,
        added: Vec::new(),
        snapshot: None,
        files: Vec::new(),
    };
    if is_alone {
        member.added = leaving_alone(draft, node, term)?;
        member.state.commit = last.0.saturating_add(member.added.len() as u64);
        // A member that hears from the copy that it was removed would stop. One of another cluster does not listen.
        let seed = [cluster, last.0].map(u64::to_le_bytes).concat();
        member.metadata.cluster = xxhash_rust::xxh3::xxh3_64(&seed).max(1);
    }
    member.take_state(draft).map_err(Unfit::Store)?;
    Ok(Box::new(member))
}

/// The entries after which `node` is a voter, and the only member.
fn leaving_alone(draft: &Draft<'_>, node: u64, term: Term) -> Result<Vec<Entry>, Unfit> {
    let mut members = members_at_end(draft);
    let is_voter = members.remove(&node).ok_or(Unfit::NoMember)?;
    let promotion = (!is_voter).then_some((MemberChange::Voter, node));
    let changes =
        promotion.into_iter().chain(members.into_keys().map(|id| (MemberChange::Remove, id)));
    let indexes = std::iter::successors(draft.last.next(), |index: &LogIndex| index.next());
    Ok(changes.zip(indexes).map(|((change, id), index)| change.entry(id, index, term)).collect())
}

/// The members after the last entry that is kept, and whether each is a voter. If the server has refused
/// to add one, it also refuses to remove it, which does no harm.
fn members_at_end(draft: &Draft<'_>) -> BTreeMap<u64, bool> {
    let mut members: BTreeMap<u64, bool> = members_of_state(draft)
        .iter()
        .filter_map(|it| {
            Some((u64::from_str_radix(&it.id, 16).ok()?, it.suffrage == Suffrage::Voter))
        })
        .collect();
    for (change, id) in draft.changes.iter().filter_map(MemberChange::of) {
        if change == MemberChange::Remove {
            members.remove(&id);
        } else {
            *members.entry(id).or_default() |= change == MemberChange::Voter;
        }
    }
    members
}

/// Through 3.4, the store that a restore has just made lists no member of the new cluster. The server takes
/// them from the `.snap` file of the restore, the only one of term 1.
fn members_of_state(draft: &Draft<'_>) -> Vec<Server> {
    match draft.database {
        Some(Database::InPlace(_, Some(snapshot)))
            if draft.state_members.is_empty()
                && snapshot.term == Term(1)
                && snapshot.index == draft.state_index =>
        {
            etcd_snap::members(&snapshot.note)
        }
        _ => draft.state_members.to_vec(),
    }
}

impl Member {
    fn take_state(&mut self, draft: &Draft<'_>) -> Result<(), StoreError> {
        let database = match draft.database {
            None => return Ok(()),
            Some(Database::Saved(path, store)) => {
                let (note, file) =
                    store.snapshot(LogId { index: draft.state_index, term: draft.state_term })?;
                self.files.push((note.id.clone().unwrap_or_default(), Content::Bytes(file)));
                self.snapshot = Some(note);
                Content::Start(path.to_owned(), store.store_bytes())
            }
            Some(Database::InPlace(path, note)) => {
                let name = note.and_then(|note| note.id.as_ref());
                self.files
                    .extend(name.map(|it| (it.clone(), Content::Whole(path.with_file_name(it)))));
                self.snapshot = note.cloned();
                Content::Whole(path.to_owned())
            }
        };
        self.files.push(("db".to_owned(), database));
        Ok(())
    }
}

impl NewNode for Member {
    fn lone_id(&self) -> Option<String> {
        self.is_alone.then(|| format!("{:x}", self.metadata.node))
    }

    fn added(&self) -> &[Entry] {
        &self.added
    }

    fn state_files(&self) -> &[(String, Content)] {
        &self.files
    }

    fn write_log(
        &self,
        fs: &dyn Fs,
        dir: &Path,
        kept: &mut dyn Iterator<Item = Result<Entry, StoreError>>,
    ) -> Result<(), StoreError> {
        let mut writer =
            WalWriter::create(fs, dir, self.metadata, self.state, self.snapshot.as_ref())?;
        for entry in kept {
            writer.append(&entry?)?;
        }
        self.added.iter().try_for_each(|entry| writer.append(entry))?;
        writer.finish()
    }
}
