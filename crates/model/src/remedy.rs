//! What to do about a fault, as a value. Only a user interface turns it into sentences and commands.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use crate::{Fault, FaultKind, IndexRange, LogIndex, TimeForm};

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
    /// etcd: remove the member, and add it again with an empty directory.
    AddMemberAgain,
    /// etcd: make a new cluster from the key-value store that has applied the most.
    NewMember {
        /// Whether there is no other member that could take over.
        is_only_member: bool,
    },
    /// TiKV: let PD create the region's replica elsewhere.
    NewReplica,
    /// Dgraph: let the replica be rebuilt from the others.
    RebuildReplica,
    /// TiKV: remove the store from its cluster.
    RemoveStore,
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
    /// As `Start`, after this log was moved away: the snapshot reaches this entry.
    StartOnSnapshot(PathBuf, LogIndex),
    /// RocksDB: write the name of this MANIFEST into the file `CURRENT` beside it.
    WriteCurrent(PathBuf),
    /// Write the node's id into this file. It is one of these.
    WriteNodeId(PathBuf, Vec<String>),
    /// etcd: make the only member anew from its key-value store.
    MemberFromStore {
        /// The beginning of etcd's command for this.
        command: &'static str,
        /// The store.
        store: PathBuf,
        /// The member's peer URL.
        peer: String,
        /// The last entry that the store has applied.
        applied: LogIndex,
    },
    /// Delete these text logs, which no server reads.
    DeleteTextLogs(PathBuf),
    /// dqlite: move the segments and snapshots away. The leader then fills the node again.
    Refill {
        /// The node's directory.
        dir: PathBuf,
        /// Term and vote, if it needs a new metadata file. Without one, the first node founds a new cluster.
        metadata: Option<(crate::Term, u64)>,
    },
    /// dqlite: write this `info.yaml` or `cluster.yaml` anew.
    WriteYaml(PathBuf),
    /// Docker Swarm: let the manager leave, and join again.
    RejoinSwarm,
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
    /// etcd's key-value store, which it rebuilds from a complete log.
    EtcdStore,
    /// etcd's newer snapshots, and its store if that is listed. The log reaches from this index.
    EtcdSnapshots {
        /// The first entry that etcd applies again.
        from: u64,
        /// Whether older snapshots stay.
        are_newer: bool,
    },
    /// Segments or snapshots whose contents the other files have too.
    Unneeded,
    /// One of two files with term and vote. It may have been the newer one.
    OneOfTwoVotes,
}

/// A file of etcd that is missing or unusable.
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
    /// Make a new member from the store, with this command of etcd. The store reaches this index.
    NewMember(&'static str, u64),
    /// Move the file that is there away.
    MoveAway,
    /// Nothing helps: no other node has the data.
    Nothing,
}

/// What decides how a node gets a new log.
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
}

impl Remedy {
    /// What carrying it out loses.
    pub fn loses(&self) -> Loss {
        use Remedy as R;
        match self {
            R::Repair(RepairEffect::DropsRecord) | R::CutTail(..) => Loss::TornWrite,
            R::Repair(RepairEffect::Completes) => Loss::Nothing,
            R::Repair(_) => Loss::UnprovenEntries,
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
            | R::StartAfterLeader { has_other_voters: true }
            | R::NameDirectory(_)
            | R::NameOne(_)
            | R::RenameSegments
            | R::WriteNodeId(..)
            | R::WriteYaml(_)
            | R::WriteCurrent(_)
            | R::DeleteTextLogs(_)
            | R::FindNames => Loss::Nothing,
            R::Rejoin(Rejoin { is_only_voter: Some(false), .. })
            | R::RestoreFile(_, _, WithoutBackup::Rejoin)
            | R::Refill { .. }
            | R::NewReplica
            | R::RebuildReplica
            | R::RemoveStore => Loss::OwnCopy,
            R::Rejoin(Rejoin { is_only_voter: Some(true), .. })
            | R::RestoreFile(..)
            | R::RestoreLog
            | R::Start(_)
            | R::StartOnSnapshot(..)
            | R::MemberFromStore { .. }
            | R::NewMember { is_only_member: true }
            | R::RestoreOrContinue => Loss::LaterWrites,
            R::Rejoin(Rejoin { is_only_voter: None, .. })
            | R::KeepAndRejoin { .. }
            | R::AddMemberAgain
            | R::RejoinSwarm
            | R::NewMember { is_only_member: false }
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
            Remedy::Start(last)
            | Remedy::Repair(RepairEffect::Reaches(last))
            | Remedy::StartOnSnapshot(_, last)
            | Remedy::MemberFromStore { applied: last, .. } => {
                vec![Lost::After(last)]
            }
            _ => Vec::new(),
        };
        Advice { remedy, subject, lost, is_untold: false }
    }

    /// Whether [`Advice::tell`] would add it to a message.
    pub fn is_untold(&self) -> bool {
        self.is_untold
    }

    /// Adds a specific remedy to the message of its `fault`, but only once.
    pub fn tell(&mut self, fault: &mut Fault, wording: Wording) {
        if std::mem::take(&mut self.is_untold) {
            fault.kind = wording(&fault.kind, self);
        }
    }
}

/// How a user interface adds a remedy to a message. Jobs take it if their result quotes a finding.
pub type Wording = fn(&FaultKind, &Advice) -> FaultKind;

/// The [`Wording`] that adds nothing.
pub fn facts_only(kind: &FaultKind, _: &Advice) -> FaultKind {
    kind.clone()
}

/// Remedies beside their faults, because a released [`Fault`] cannot gain a field. Clones share one
/// list.
#[derive(Clone, Debug, Default)]
pub struct Remedies(Arc<Mutex<Vec<(Fault, Remedy)>>>);

impl Remedies {
    /// Notes the remedy of `fault`, and returns the fault.
    pub fn note(&self, fault: Fault, remedy: Remedy) -> Fault {
        if self.of(&fault).is_none() {
            self.0.lock().unwrap_or_else(PoisonError::into_inner).push((fault.clone(), remedy));
        }
        fault
    }

    /// The remedy that was noted for `fault`. Its severity, group and index may have changed since.
    pub fn of(&self, fault: &Fault) -> Option<Remedy> {
        let noted = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_same = |known: &Fault| {
            (known.code, &known.place, &known.kind) == (fault.code, &fault.place, &fault.kind)
        };
        noted.iter().find(|(known, _)| is_same(known)).map(|(_, remedy)| remedy.clone())
    }
}
