//! What to do about a fault, as a value. Only a user interface turns it into sentences and commands.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::{FaultKind, IndexRange, LogIndex, TimeForm};

pub use crate::procedure::{Procedure, ProcedureStep};
pub use crate::{precaution::Precaution, procedure::Word};

/// What to do about a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Remedy {
    /// Copy what can be proven into a new log.
    Repair(RepairEffect),
    /// Copy the log into a new store of the same format, which has this name.
    Copy(&'static str),
    /// Copy the log in this file with append times in another form.
    RewriteTimes(PathBuf, TimeForm),
    /// Move the log aside, and write it in the format that its server opens.
    Convert {
        /// The log.
        log: PathBuf,
        /// A free name for it.
        aside: PathBuf,
        /// Where the server looks.
        new: PathBuf,
        /// The name of the server's format.
        format: &'static str,
    },
    /// Compare the log with that of another node.
    Compare,
    /// Put files where the server looks for them, or unpack them.
    Rearrange(Disorder, Vec<FileChange>),
    /// Move these files out of the data directory.
    MoveAway(Obstacle, Vec<PathBuf>),
    /// Back the log up, and cut this file to this length.
    CutTail(PathBuf, u64),
    /// Back the log up, and leave its node stopped.
    SaveAndStop,
    /// Copy a deleted log from the process that still has it open.
    SaveOpenFiles {
        /// The process.
        pid: u32,
        /// If the log is one file: the process's descriptor, and the path that the file had.
        file: Option<(PathBuf, PathBuf)>,
    },
    /// Take this file from a backup.
    RestoreFile(LostFile, PathBuf, WithoutBackup),
    /// Take the log from a backup.
    RestoreLog,
    /// Let the node get a new log from the others, or restore a backup if there are none.
    Rejoin(Rejoin),
    /// As `Rejoin`, after a backup of what is left beside the missing log.
    KeepAndRejoin {
        /// What is left, as a clause.
        survivor: Option<String>,
    },
    /// Keep this unfinished copy, which may be all that is left of the log.
    KeepImport(PathBuf),
    /// Find the log first: another finding says where it may be.
    FindLog,
    /// Restore a backup, or go on without the missing entries.
    RestoreOrContinue,
    /// Start the node only when the others have a leader.
    StartAfterLeader {
        /// Whether it is known that there are other voters.
        has_other_voters: bool,
    },
    /// Name this directory instead of the path that was given.
    NameDirectory(PathBuf),
    /// Name one of these logs.
    NameOne(Vec<PathBuf>),
    /// Give the listed segments their names back.
    RenameSegments,
    /// Find the names of the segments in a backup or an old listing.
    FindNames,
    /// Start the only voter on what it has, which reaches this entry, unless a backup reaches further.
    Start(LogIndex),
    /// As `Start`, after this log was replaced with an empty one: the snapshot reaches this entry.
    StartOnSnapshot(PathBuf, LogIndex),
    /// Write the node's id into this file. It is one of these.
    WriteNodeId(PathBuf, Vec<String>),
    /// Of two things that do not belong together, find out which belongs here, and move the other away.
    KeepOne,
    /// Back up the whole data directory, and not only its log.
    BackUpAll,
    /// What only one server or library needs.
    Procedure(Box<Procedure>),
}

/// What a repair does about one fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RepairEffect {
    /// It saves what can be proven.
    Saves,
    /// It keeps the database transaction with this number.
    KeepsTransaction(u64),
    /// It leaves out a torn record.
    DropsRecord,
    /// It finds out how far the log reaches, which decides the next step.
    Decides,
    /// It looks for entries in a file of no known format.
    Searches,
    /// It writes a directory that has every entry.
    Completes,
    /// It writes a directory that has every entry up to this one.
    Reaches(LogIndex),
    /// It writes a new list of free pages.
    RenewsFreelist,
    /// It finds the segments that no list names.
    FindsSegments,
    /// It makes a new list of segments. Term and vote are in this file, or lost.
    RebuildsList(&'static str),
    /// It raises the commit index to this entry, which a snapshot covers.
    RaisesCommit(LogIndex),
}

/// Why files must be rearranged.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Disorder {
    /// A directory of snapshots was renamed.
    Renamed,
    /// The log is not where its server looks.
    Moved,
    /// This folder was copied into itself.
    Nested(PathBuf),
    /// The log in this file is newer than the one that the server opens.
    Newer(PathBuf),
    /// The log is compressed.
    Compressed,
    /// A file of the log is compressed.
    CompressedPart,
    /// The state of a snapshot is compressed.
    CompressedState,
}

/// A file that keeps its server from starting well, and that the server does not need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Obstacle {
    /// Broken snapshots beside a complete log.
    BrokenSnapshots,
    /// The damaged vote of an only voter.
    Vote,
    /// The copy of a snapshot.
    SnapshotCopy,
    /// An empty file that would be opened instead of the log.
    EmptyLog,
    /// A key-value store, which its server rebuilds from a complete log.
    EtcdStore,
    /// Newer snapshots, and the key-value store if that is listed. The log reaches from this index.
    EtcdSnapshots {
        /// The first entry that the server applies again.
        from: u64,
        /// Whether older snapshots stay.
        are_newer: bool,
    },
    /// Segments or snapshots whose contents the other files have too.
    Unneeded,
    /// One of two files with term and vote. It may have been the newer one.
    OneOfTwoVotes,
    /// A file that is named like one of the log.
    Stray,
    /// A segment of another log, unless the others are.
    ForeignSegment,
}

/// A file that is missing or unusable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LostFile {
    /// The key-value store.
    Store,
    /// A snapshot.
    Snapshot,
}

/// What to do if no backup has a lost file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WithoutBackup {
    /// Let the member join again.
    Rejoin,
    /// Make a new member from the store, with this command of its server. The store reaches this index.
    NewMember(&'static str, u64),
    /// Move the file that is there away.
    MoveAway,
    /// Nothing helps: no other node has the data.
    Nothing,
}

/// The facts that decide how a node rejoins its cluster with a new log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rejoin {
    /// `None` if that is not known.
    pub is_only_voter: Option<bool>,
    /// Another log in the data directory, which the server may use instead.
    pub other_log: Option<PathBuf>,
    /// What its server needs after the start, as a sentence.
    pub afterwards: Option<&'static str>,
}

impl Rejoin {
    /// For a node with these other logs in its data directory.
    pub fn new(is_only_voter: Option<bool>, other_logs: &[PathBuf]) -> Rejoin {
        Rejoin { is_only_voter, other_log: other_logs.first().cloned(), afterwards: None }
    }
}

/// One change to files.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileChange {
    /// Rename the first path to the second.
    Move(PathBuf, PathBuf),
    /// Remove an empty directory.
    RemoveDirectory(PathBuf),
    /// Unpack these files in place, with this program and its flags.
    Unpack(&'static [&'static str], Vec<PathBuf>),
}

impl FileChange {
    /// The program that makes the change with its flags, and the paths that it takes.
    pub fn command(&self) -> (&'static [&'static str], Vec<&Path>) {
        match self {
            FileChange::Move(from, to) => (&["mv"], vec![from, to]),
            FileChange::RemoveDirectory(dir) => (&["rmdir"], vec![dir]),
            FileChange::Unpack(program, files) => {
                (program, files.iter().map(|file| &**file).collect())
            }
        }
    }
}

/// What is gone after a remedy, beyond what the fault has already destroyed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Loss {
    /// Nothing.
    Nothing,
    /// A write that was never acknowledged.
    TornWrite,
    /// The entries that a repair cannot prove. It lists them, and the source keeps them.
    UnprovenEntries,
    /// The node's own log and vote. The other voters have every committed entry.
    OwnCopy,
    /// Whatever was written after the backup or the state that is used.
    LaterWrites,
    /// `OwnCopy` if there are other voters, and otherwise `LaterWrites`.
    OwnCopyOrLaterWrites,
    /// The newest term or vote, but no entry.
    Vote,
}

impl Loss {
    /// Its name in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Loss::Nothing => "nothing",
            Loss::TornWrite => "torn-write",
            Loss::UnprovenEntries => "unproven-entries",
            Loss::OwnCopy => "own-copy",
            Loss::LaterWrites => "later-writes",
            Loss::OwnCopyOrLaterWrites => "own-copy-or-later-writes",
            Loss::Vote => "vote",
        }
    }
}

impl Remedy {
    /// Its name in JSON and for `--remedy`.
    #[doc(hidden)]
    pub fn name(&self) -> &'static str {
        use Remedy as R;
        match self {
            R::Procedure(procedure) => procedure.name,
            R::Repair(_) => "repair",
            R::Copy(_) => "copy",
            R::RewriteTimes(..) => "rewrite-times",
            R::Convert { .. } => "convert",
            R::Compare => "compare",
            R::Rearrange(..) => "rearrange",
            R::MoveAway(..) => "move-away",
            R::CutTail(..) => "cut-tail",
            R::SaveAndStop => "save-and-stop",
            R::SaveOpenFiles { .. } => "save-open-files",
            R::RestoreFile(..) => "restore-file",
            R::RestoreLog => "restore-log",
            R::Rejoin(_) | R::KeepAndRejoin { .. } => "rejoin",
            R::KeepImport(_) => "keep-import",
            R::FindLog => "find-log",
            R::RestoreOrContinue => "restore-or-continue",
            R::StartAfterLeader { .. } => "start-after-leader",
            R::NameDirectory(_) => "name-directory",
            R::NameOne(_) => "name-one",
            R::RenameSegments => "rename-segments",
            R::FindNames => "find-names",
            R::Start(_) | R::StartOnSnapshot(..) => "start",
            R::WriteNodeId(..) => "write-node-id",
            R::KeepOne => "keep-one",
            R::BackUpAll => "back-up-all",
        }
    }

    /// What carrying it out loses.
    pub fn loses(&self) -> Loss {
        use Remedy as R;
        match self {
            R::Procedure(procedure) => procedure.loses,
            R::Repair(RepairEffect::DropsRecord) | R::CutTail(..) => Loss::TornWrite,
            R::Repair(RepairEffect::Completes | RepairEffect::RaisesCommit(_)) => Loss::Nothing,
            R::Repair(_) => Loss::UnprovenEntries,
            R::MoveAway(Obstacle::Vote | Obstacle::OneOfTwoVotes, _) => Loss::Vote,
            // The segment that is moved may be the one that belongs to the node.
            R::MoveAway(Obstacle::ForeignSegment, _) => Loss::UnprovenEntries,
            // The server may have written to the log that is replaced.
            R::Rearrange(Disorder::Newer(_), _) => Loss::OwnCopyOrLaterWrites,
            R::Rejoin(Rejoin { other_log: Some(_), .. })
            | R::Copy(_)
            | R::RewriteTimes(..)
            | R::Convert { .. }
            | R::Compare
            | R::Rearrange(..)
            | R::MoveAway(..)
            | R::SaveAndStop
            | R::SaveOpenFiles { .. }
            | R::KeepImport(_)
            | R::FindLog
            | R::KeepOne
            | R::BackUpAll
            | R::StartAfterLeader { has_other_voters: true }
            | R::NameDirectory(_)
            | R::NameOne(_)
            | R::RenameSegments
            | R::WriteNodeId(..)
            | R::FindNames => Loss::Nothing,
            R::Rejoin(Rejoin { is_only_voter: Some(false), .. })
            | R::RestoreFile(_, _, WithoutBackup::Rejoin) => Loss::OwnCopy,
            R::Rejoin(Rejoin { is_only_voter: Some(true), .. })
            | R::RestoreFile(..)
            | R::RestoreLog
            | R::Start(_)
            | R::StartOnSnapshot(..)
            | R::RestoreOrContinue => Loss::LaterWrites,
            R::Rejoin(Rejoin { is_only_voter: None, .. })
            | R::KeepAndRejoin { .. }
            | R::StartAfterLeader { has_other_voters: false } => Loss::OwnCopyOrLaterWrites,
        }
    }
}

/// Entries that are gone after a remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Lost {
    /// These.
    Range(IndexRange),
    /// Any that came after this one.
    After(LogIndex),
}

impl Lost {
    /// The entry before the first of `all`.
    pub fn last_kept(all: &[Lost]) -> Option<LogIndex> {
        let before = |lost: &Lost| match lost {
            Lost::Range(range) => range.first().previous().unwrap_or_default(),
            Lost::After(last) => *last,
        };
        all.iter().map(before).min()
    }
}

/// The remedy of a finding, and the store to which it applies.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Advice {
    /// What to do.
    pub remedy: Remedy,
    /// The store or data directory, as the caller named it.
    pub subject: Arc<Path>,
    /// The entries that it gives up, as far as they are known by index.
    pub lost: Vec<Lost>,
    /// If the node may rejoin its cluster only under a new id: how and why, in sentences.
    #[doc(hidden)]
    pub new_id: Option<&'static [&'static str]>,
    /// Whether the finding's message should still get the remedy added.
    is_untold: bool,
}

impl Advice {
    /// A remedy that was found together with its fault, and belongs into its message.
    pub fn specific(remedy: Remedy, subject: Arc<Path>) -> Advice {
        Advice { is_untold: true, ..Advice::usual(remedy, subject) }
    }

    /// The usual remedy for a code.
    pub fn usual(remedy: Remedy, subject: Arc<Path>) -> Advice {
        let lost = match remedy {
            Remedy::Procedure(ref procedure) => procedure.lost.clone(),
            Remedy::Start(last)
            | Remedy::Repair(RepairEffect::Reaches(last))
            | Remedy::StartOnSnapshot(_, last) => {
                vec![Lost::After(last)]
            }
            _ => Vec::new(),
        };
        Advice { remedy, subject, lost, new_id: None, is_untold: false }
    }

    /// Whether its finding's message is still to get it added.
    pub fn is_untold(&self) -> bool {
        self.is_untold
    }

    /// Adds a specific remedy to the `facts` of its finding, but only once.
    pub(crate) fn add_to(&mut self, facts: &mut FaultKind, wording: Wording) {
        if std::mem::take(&mut self.is_untold) {
            *facts = wording(facts, self);
        }
    }
}

/// How a user interface adds a remedy to a message. Jobs take it if their result quotes a finding.
pub type Wording = fn(&FaultKind, &Advice) -> FaultKind;

/// The [`Wording`] that adds nothing.
#[doc(hidden)]
pub fn facts_only(kind: &FaultKind, _: &Advice) -> FaultKind {
    kind.clone()
}
