//! Changes to the files of a node, as values. Formats and servers describe them, and only the executor
//! in `raftlog_jobs::change` carries them out.

use std::path::PathBuf;

use crate::remedy::{FileChange, Loss, Obstacle, Remedy, Word};

/// One part of a change. Whatever it replaces or removes is kept, so that the change can be reverted.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Put a copy of a file or directory in place. A directory that is already there ends up with
    /// exactly the contents of the new one.
    Install {
        /// The file or directory to copy.
        new: PathBuf,
        /// Its path in the node.
        at: PathBuf,
    },
    /// Take a file or directory out of the node.
    SetAside(PathBuf),
    /// Give a file or directory of the node another path.
    Move {
        /// Its current path.
        from: PathBuf,
        /// Its new path.
        to: PathBuf,
    },
    /// Overwrite some bytes of a file.
    Patch {
        /// The file.
        file: PathBuf,
        /// The offset of the first byte.
        offset: u64,
        /// The correct bytes.
        bytes: Vec<u8>,
    },
    /// Shorten a file.
    Truncate {
        /// The file.
        file: PathBuf,
        /// Its new length.
        len: u64,
    },
    /// Create or replace a small file.
    Write {
        /// The file.
        file: PathBuf,
        /// Its contents.
        bytes: Vec<u8>,
    },
    /// Replace a compressed file with its contents.
    Decompress {
        /// The compressed file.
        file: PathBuf,
        /// The path of the decompressed file. It may be the same path.
        to: PathBuf,
    },
    /// Give a file or directory to a user, and let that user read and write it.
    SetOwner {
        /// The file or directory.
        path: PathBuf,
        /// The user.
        uid: u32,
        /// The group.
        gid: u32,
    },
}

/// What a change gives up. The operator must allow each of these.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Losses {
    /// Entries that may have been acknowledged.
    pub entries: bool,
    /// The newest term or vote.
    pub vote: bool,
}

impl Losses {
    /// Nothing is lost.
    pub const NONE: Losses = Losses { entries: false, vote: false };
    /// Only entries are lost.
    pub const ENTRIES: Losses = Losses { entries: true, vote: false };
    /// Only the term or the vote is lost.
    pub const VOTE: Losses = Losses { entries: false, vote: true };
    /// Both are lost.
    pub const ALL: Losses = Losses { entries: true, vote: true };

    /// The losses of two changes together.
    pub fn and(self, other: Losses) -> Losses {
        Losses { entries: self.entries || other.entries, vote: self.vote || other.vote }
    }

    /// The losses that are not among the `allowed` ones.
    pub fn beyond(self, allowed: Losses) -> Losses {
        Losses { entries: self.entries && !allowed.entries, vote: self.vote && !allowed.vote }
    }

    /// Their names on the command line and in JSON.
    pub fn names(self) -> Vec<&'static str> {
        let all = [(self.entries, "entries"), (self.vote, "vote")];
        all.into_iter().filter_map(|(is_lost, name)| is_lost.then_some(name)).collect()
    }
}

impl Remedy {
    /// What this remedy changes in the files of its node. Empty if it needs a person, another program,
    /// or a job that writes a new log first.
    pub fn actions(&self) -> Vec<Action> {
        match self {
            Remedy::Procedure(procedure) => {
                let words = procedure.steps.iter().flat_map(|step| &step.command);
                let actions = words.filter_map(|word| match word {
                    Word::Change(actions) => Some(actions),
                    _ => None,
                });
                actions.flatten().cloned().collect()
            }
            Remedy::MoveAway(_, paths) => paths.iter().cloned().map(Action::SetAside).collect(),
            Remedy::StartOnSnapshot(log, _) => vec![Action::SetAside(log.clone())],
            Remedy::CutTail(file, len) => vec![Action::Truncate { file: file.clone(), len: *len }],
            Remedy::WriteNodeId(file, ids) => match ids.as_slice() {
                [id] => vec![Action::Write { file: file.clone(), bytes: id.as_bytes().to_vec() }],
                _ => Vec::new(),
            },
            Remedy::Rearrange(_, changes) => changes.iter().flat_map(FileChange::actions).collect(),
            _ => Vec::new(),
        }
    }

    /// What the operator must allow before [`Remedy::actions`] are carried out.
    pub fn losses(&self) -> Losses {
        match (self, self.loses()) {
            (Remedy::MoveAway(Obstacle::Vote | Obstacle::OneOfTwoVotes, _), _) => Losses::VOTE,
            (Remedy::StartOnSnapshot(..), _) => Losses::ALL,
            (_, Loss::Nothing | Loss::TornWrite) => Losses::NONE,
            (_, Loss::UnprovenEntries | Loss::LaterWrites) => Losses::ENTRIES,
            (_, Loss::OwnCopy | Loss::OwnCopyOrLaterWrites) => Losses::ALL,
        }
    }
}

impl FileChange {
    fn actions(&self) -> Vec<Action> {
        match self {
            FileChange::Move(from, to) => vec![Action::Move { from: from.clone(), to: to.clone() }],
            FileChange::RemoveDirectory(dir) => vec![Action::SetAside(dir.clone())],
            FileChange::Unpack(_, files) => {
                let decompress = |file: &PathBuf| Action::Decompress {
                    file: file.clone(),
                    to: file.with_extension(""),
                };
                files.iter().map(decompress).collect()
            }
        }
    }
}
