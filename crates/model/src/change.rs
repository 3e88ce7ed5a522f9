//! Changes to the files of a node, as values. Formats and servers describe them, and only the executor
//! in `raftlog_jobs::change` carries them out.

use std::path::{Path, PathBuf};

use crate::remedy::{FileChange, Loss, Remedy, Word};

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
    /// Shorten a file, or extend it with zeros.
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
    /// The node's identity: the new files are those of another member or cluster.
    pub identity: bool,
    /// Files outside the node, behind a symbolic link, that may belong to another program.
    pub other_files: bool,
    /// Tables that shared a redb file with the log.
    pub other_tables: bool,
    /// The state machine that belongs into such a file, or its newest part.
    pub state_machine: bool,
    /// Files and rows beside the log, which a restore gives other contents. Consent to `entries` includes it.
    pub contents: bool,
}

impl Losses {
    /// Nothing is lost.
    pub const NONE: Losses = Losses {
        entries: false,
        vote: false,
        identity: false,
        other_files: false,
        other_tables: false,
        state_machine: false,
        contents: false,
    };
    /// Only entries are lost.
    pub const ENTRIES: Losses = Losses { entries: true, ..Losses::NONE };
    /// Only the term or the vote is lost.
    pub const VOTE: Losses = Losses { vote: true, ..Losses::NONE };
    /// Entries and vote are lost. The other losses must be allowed by name.
    pub const ALL: Losses = Losses { entries: true, vote: true, ..Losses::NONE };
    /// Only the identity is lost.
    pub const IDENTITY: Losses = Losses { identity: true, ..Losses::NONE };
    /// Only files that may belong to another program are lost.
    pub const OTHER_FILES: Losses = Losses { other_files: true, ..Losses::NONE };
    /// Only the other tables are lost.
    pub const OTHER_TABLES: Losses = Losses { other_tables: true, ..Losses::NONE };
    /// Only the state machine is lost.
    pub const STATE_MACHINE: Losses = Losses { state_machine: true, ..Losses::NONE };
    /// Only the present contents of other files and rows are lost.
    pub const CONTENTS: Losses = Losses { contents: true, ..Losses::NONE };

    /// Whether data of the application is lost, in the log or beside it.
    pub fn has_data(self) -> bool {
        self.entries || self.other_tables || self.state_machine || self.contents
    }

    /// The losses of two changes together.
    pub fn and(self, other: Losses) -> Losses {
        Losses {
            entries: self.entries || other.entries,
            vote: self.vote || other.vote,
            identity: self.identity || other.identity,
            other_files: self.other_files || other.other_files,
            other_tables: self.other_tables || other.other_tables,
            state_machine: self.state_machine || other.state_machine,
            contents: self.contents || other.contents,
        }
    }

    /// The losses that are not among the `allowed` ones.
    pub fn beyond(self, allowed: Losses) -> Losses {
        Losses {
            entries: self.entries && !allowed.entries,
            vote: self.vote && !allowed.vote,
            identity: self.identity && !allowed.identity,
            other_files: self.other_files && !allowed.other_files,
            other_tables: self.other_tables && !allowed.other_tables,
            state_machine: self.state_machine && !allowed.state_machine,
            contents: self.contents && !allowed.contents && !allowed.entries,
        }
    }

    /// Their names on the command line and in JSON.
    pub fn names(self) -> Vec<&'static str> {
        let all = [
            (self.entries, "entries"),
            (self.vote, "vote"),
            (self.identity, "identity"),
            (self.other_files, "other-files"),
            (self.other_tables, "other-tables"),
            (self.state_machine, "state-machine"),
            (self.contents, "contents"),
        ];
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
            Remedy::Rearrange(_, changes) => rearranging(changes),
            _ => Vec::new(),
        }
    }

    /// What the operator must allow before [`Remedy::actions`] are carried out.
    pub fn losses(&self) -> Losses {
        if let Remedy::Procedure(procedure) = self
            && let Some(losses) = procedure.losses
        {
            return losses;
        }
        match (self, self.loses()) {
            // The vote goes with the log that is replaced.
            (Remedy::StartOnSnapshot(..), _) => Losses::ALL,
            (_, Loss::Nothing | Loss::TornWrite) => Losses::NONE,
            (_, Loss::Vote) => Losses::VOTE,
            (_, Loss::UnprovenEntries | Loss::LaterWrites) => Losses::ENTRIES,
            (_, Loss::OwnCopy | Loss::OwnCopyOrLaterWrites) => Losses::ALL,
        }
    }
}

/// Each of the `changes` builds on the one before it, as shell commands do. Actions instead all refer to
/// the state before the change, and replace what is at their destination.
fn rearranging(changes: &[FileChange]) -> Vec<Action> {
    let mut actions = Vec::new();
    for change in changes {
        match change {
            FileChange::Move(from, to) => {
                // As for `mv`, a final slash means "into this directory".
                let is_inside = to.as_os_str().as_encoded_bytes().ends_with(b"/");
                let name = from.file_name().filter(|_| is_inside);
                let to = name.map_or_else(|| to.clone(), |name| to.join(name));
                let from = take_origin(&mut actions, from);
                actions.retain(|earlier| !vacates(earlier, &to));
                actions.push(Action::Move { from, to });
            }
            FileChange::RemoveDirectory(dir) => actions.push(Action::SetAside(dir.clone())),
            FileChange::Unpack(_, files) => {
                for packed in files {
                    let file = take_origin(&mut actions, packed);
                    actions.push(Action::Decompress { file, to: packed.with_extension("") });
                }
            }
        }
    }
    actions
}

/// Where the file at `path` was before the `actions`. Removes the action that moves it there.
fn take_origin(actions: &mut Vec<Action>, path: &Path) -> PathBuf {
    let is_arrival = |it: &mut Action| matches!(it, Action::Move { to, .. } if to == path);
    match actions.extract_if(.., is_arrival).next() {
        Some(Action::Move { from, .. }) => from,
        _ => path.to_owned(),
    }
}

/// Whether `action` only makes room at `path`.
fn vacates(action: &Action, path: &Path) -> bool {
    matches!(action, Action::SetAside(old) | Action::Move { from: old, .. } if old == path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_actions_of_a_rearrangement_refer_to_the_state_before_it() {
        let step = |from: &str, to: &str| FileChange::Move(from.into(), to.into());
        let moving = |from: &str, to: &str| [Action::Move { from: from.into(), to: to.into() }];
        let remove = FileChange::RemoveDirectory("a".into());
        assert_eq!(rearranging(&[step("a/a", "b"), remove, step("b", "a")]), moving("a/a", "a"));
        assert_eq!(rearranging(&[step("a", "a.older"), step("b", "a")]), moving("b", "a"));
        assert_eq!(rearranging(&[step("a/b", "c/")]), moving("a/b", "c/b"));
        let unpack = FileChange::Unpack(&["gunzip"], vec!["a.gz".into()]);
        let in_place = Action::Decompress { file: "a".into(), to: "a".into() };
        assert_eq!(rearranging(&[step("a", "a.gz"), unpack]), [in_place]);
    }
}
