//! What a server needs to start on an earlier state, and how data comes back from there.

use std::path::{Path, PathBuf};

use crate::api::StoreError;
use crate::formats::etcd_wal::SavedStore;
use raftlog_model::remedy::{Loss, Procedure, ProcedureStep, Word};
use raftlog_model::{Entry, LogIndex, LogState, Server, SnapshotNote, Term};
use raftlog_vfs::Fs;

/// The facts of a server whose nodes can be taken back to an earlier entry.
pub struct Undo {
    /// What a node needs besides its log and its state, from the folder above the log's own on.
    pub carried: &'static [&'static str],
    /// The files there in which it remembers where the other nodes are.
    pub peer_lists: &'static [&'static str],
    /// The files there with the keys of its gossip. A copy gets a key of its own, and so cannot join.
    pub keyrings: &'static [&'static str],
    /// What the cluster risks when the copy starts, and how to prevent it, as a sentence.
    pub isolate: &'static str,
    /// What else happens when the copy starts, as a sentence.
    pub warning_about_copy: Option<&'static str>,
    /// How data comes back from a running copy. Keys that raftlog can export need none.
    pub take_back: fn() -> Vec<ProcedureStep>,
    /// Finds the later commands that are proven to do the same if this one is skipped.
    pub independent_of: fn(&Skipped<'_>) -> IsIndependent,
    /// What a skip changes for clients, and what the operator must do about it, as sentences.
    pub warning_about_skip: Option<&'static str>,
    /// Finds the deletions of many entries that have not ended before this index.
    pub deletions: Option<FindDeletions>,
    /// Whether a snapshot may hold writes that came after its index.
    pub has_loose_snapshots: bool,
    /// `None` for a directory as hashicorp/raft has it.
    pub own_layout: Option<&'static OwnLayout>,
}

/// A command that is to be skipped.
pub struct Skipped<'s> {
    pub index: LogIndex,
    /// Empty if it is too large to decode.
    pub payload: &'s [u8],
    pub read: &'s ReadEntry<'s>,
    /// The revision of an earlier state, if the server counts revisions; otherwise 0.
    pub earlier_revision: u64,
}

/// Whether a later command does the same without the skipped one. False for all that is not understood.
/// The log does not say how a command ended, so this must also hold for one that has failed.
pub type IsIndependent = Box<dyn Fn(&[u8]) -> bool>;

/// See [`Undo::deletions`].
pub type FindDeletions = fn(&mut dyn Iterator<Item = Entry>, LogIndex) -> Vec<Deletion>;

/// One act of an operator that takes many entries, of which the first deletes nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deletion {
    pub begins: LogIndex,
    /// What is deleted, as in "the namespace shop".
    pub what: String,
    /// The name by which its server's steps select the keys, if they can.
    pub scope: Option<String>,
    /// Whether it was written between the cut and its deletion, so that a copy has an older state of it.
    pub has_changed: bool,
}

/// Steps from pairs of a sentence and a command. Either may be empty.
pub(super) fn steps(pairs: &[(&str, &'static str)]) -> Vec<ProcedureStep> {
    let add = |steps: Procedure, (say, command): &(&str, &'static str)| {
        steps.step(say, Vec::from_iter((!command.is_empty()).then_some(Word::Shell(command))))
    };
    pairs.iter().fold(Procedure::new("rewind", Loss::LaterWrites), add).steps
}

/// A server that keeps its state in one database, and lays out a new node itself.
pub struct OwnLayout {
    /// That database, from the folder above the log on.
    pub database: &'static str,
    /// How the saved file from which a node was restored becomes a base, as a step.
    pub restore_again: &'static str,
    /// Names the keys that a new node lacks if it is made from a saved database, if the files beside the node's
    /// own database at this path, or these earlier entries, show such keys.
    pub unsaved_keys: FindUnsavedKeys,
    pub new_node: fn(&Draft<'_>) -> Result<Box<dyn NewNode>, Unfit>,
}

/// See [`OwnLayout::unsaved_keys`].
pub type FindUnsavedKeys =
    fn(&dyn Fs, &Path, &mut dyn Iterator<Item = Entry>) -> Option<&'static str>;

/// The entry at an index, if it can be read.
pub type ReadEntry<'r> = dyn Fn(LogIndex) -> Option<Entry> + 'r;

/// What a new node is made of.
pub struct Draft<'d> {
    /// The ids, the term and the vote of the old node.
    pub own: &'d LogState,
    /// `None` if it starts from nothing.
    pub database: Option<Database<'d>>,
    /// The last entry in the state from which it starts.
    pub state_index: LogIndex,
    pub state_term: Term,
    pub state_members: &'d [Server],
    /// The later entries that change the members.
    pub changes: &'d [Entry],
    /// The last entry that is kept.
    pub last: LogIndex,
    /// Whether it is to be a cluster of its own.
    pub is_alone: bool,
}

/// The file with the state.
pub enum Database<'d> {
    /// That of a node, with the snapshot after which its log begins.
    InPlace(&'d Path, Option<&'d SnapshotNote>),
    /// One that the server has saved for an operator.
    Saved(&'d Path, &'d SavedStore),
}

/// Why a [`Draft`] gives no node.
pub enum Unfit {
    /// The log does not say which member wrote it.
    NoIds,
    /// The node was not a member at the last entry.
    NoMember,
    Store(StoreError),
}

/// The contents of a new file.
pub enum Content {
    Bytes(Vec<u8>),
    /// Those of this file.
    Whole(PathBuf),
    /// So many bytes from the start of this file.
    Start(PathBuf, u64),
}

/// A node that is ready to be written.
pub trait NewNode {
    /// Its id, if it is the only member.
    fn lone_id(&self) -> Option<String>;

    /// The entries that follow those which are kept.
    fn added(&self) -> &[Entry];

    /// The files in the folder of the database, by name.
    fn state_files(&self) -> &[(String, Content)];

    /// Writes the `kept` entries and the added ones into the empty directory `dir`.
    ///
    /// # Errors
    /// When an entry cannot be read, or a file cannot be written.
    fn write_log(
        &self,
        fs: &dyn Fs,
        dir: &Path,
        kept: &mut dyn Iterator<Item = Result<Entry, StoreError>>,
    ) -> Result<(), StoreError>;
}

/// For a server whose copy has a gossip key of its own. Raft itself checks no key.
pub(super) const GOSSIP_APART: &str = "THE CLUSTER CAN LOSE DATA if the copy joins it, or listens \
    on the address of a member. Give the copy different ports. The copy has its own gossip key, \
    so retry_join cannot join it to the cluster, unless its configuration ignores key files or \
    allows gossip without a key";
