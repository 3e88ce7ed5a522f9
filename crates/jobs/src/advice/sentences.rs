//! The longer sentences of the remedies.

use std::path::{Path, PathBuf};

use raftlog_model::LogIndex;
use raftlog_model::remedy::{
    Disorder, FileChange, LostFile, Obstacle, Rejoin, RepairEffect, WithoutBackup,
};
use raftlog_store::quoted_path;
use raftlog_store::servers::libraries::NewId;
use raftlog_store::servers::steps_to_rejoin;
use raftlog_vfs::parent_of;

const NOT_A_COPY: &str = "If that log is an outdated copy, do not start a cluster member with it";

pub(crate) const BACKUP_LOSES: &str =
    "In a single-node cluster, a restore destroys every write made since the backup";

pub(crate) fn starting(last: LogIndex) -> [String; 2] {
    [
        format!("If you have a backup that extends beyond entry {last}, restore it"),
        format!(
            "If not, and if no other server has joined since, start this node as it is: only \
             entries after {last} are lost"
        ),
    ]
}

/// How a node gets a new log.
pub fn rejoining(how: &Rejoin, new_id: NewId) -> Vec<String> {
    let steps = steps_to_rejoin(how.is_only_voter, how.other_log.as_slice(), new_id);
    steps.into_iter().chain(how.afterwards.map(str::to_owned)).collect()
}

/// What a repair with this `effect` keeps, and the sentence before its command.
pub fn repair_words(effect: RepairEffect) -> (Vec<String>, &'static str) {
    let saves = "recover the data that can be verified";
    let (result, say) = match effect {
        RepairEffect::KeepsTransaction(number) => (format!("keeps transaction {number}"), saves),
        RepairEffect::DropsRecord => {
            ("writes a log without this record".to_owned(), "remove this record from the log")
        }
        RepairEffect::Decides => {
            ("reports what to do next".to_owned(), "determine where the log ends")
        }
        RepairEffect::Completes => (
            "writes a directory with every entry".to_owned(),
            "rebuild the directory with every entry",
        ),
        RepairEffect::Reaches(last) => {
            (format!("writes a directory with every entry up to {last}"), saves)
        }
        RepairEffect::RaisesCommit(index) => (
            format!("raises the commit index to {index}"),
            "raise the commit index, which loses nothing",
        ),
        RepairEffect::FindsSegments => ("recovers their entries".to_owned(), saves),
        RepairEffect::RebuildsList(file) => {
            let vote = format!(
                "It recovers the term and vote only if {file} still contains them; otherwise \
                 restore them from a backup of that file"
            );
            return (vec!["A repair recovers them".to_owned(), vote], saves);
        }
        RepairEffect::Searches => return (Vec::new(), "if this is a damaged log"),
        _ => return (Vec::new(), saves),
    };
    (vec![format!("`raftlog repair` {result}")], say)
}

/// The reasons for a rearrangement, and its warnings.
pub(crate) fn remarks_on(
    disorder: &Disorder,
    changes: &[FileChange],
    new_id: NewId,
) -> (Vec<String>, Vec<String>) {
    let before = match (disorder, changes.first()) {
        (Disorder::Newer(other), Some(FileChange::Move(log, _))) => {
            let (log, other) = (quoted_path(log), quoted_path(other));
            vec![format!("`raftlog diff {log} {other}` shows what is missing from the older log")]
        }
        _ => Vec::new(),
    };
    let after = match disorder {
        Disorder::Moved => [
            vec![NOT_A_COPY.to_owned(), BACKUP_LOSES.to_owned()],
            rejoining(&Rejoin::default(), new_id),
        ]
        .concat(),
        Disorder::Nested(folder) => {
            vec![format!("If the data directory is {}, nothing is wrong", folder.display())]
        }
        Disorder::Newer(_) | Disorder::Compressed => vec![NOT_A_COPY.to_owned()],
        _ => Vec::new(),
    };
    (before, after)
}

pub(crate) fn rearranging(disorder: &Disorder, changes: &[FileChange]) -> String {
    let say = match (disorder, changes.last()) {
        (Disorder::Moved, _) => "If the log was moved there, move it back",
        (Disorder::Nested(_), _) => {
            "In this case, move the directory up one level before you start the server"
        }
        (Disorder::Newer(other), _) => {
            return format!(
                "If {} is this node's log, replace the older log with it",
                quoted_path(other)
            );
        }
        (Disorder::Compressed, _) => "Unpack the log before you start the server",
        (Disorder::CompressedPart, _) => {
            "The compressed file may be the cause of other findings, so unpack it first"
        }
        (Disorder::CompressedState, _) => "Decompress the state of the snapshot",
        (_, Some(FileChange::Move(_, to))) => {
            return format!(
                "Rename the directory to {}, so that the server finds it",
                to.display()
            );
        }
        _ => "Rename the directory, so that the server finds it",
    };
    say.to_owned()
}

pub(crate) fn names_of(paths: &[PathBuf]) -> String {
    const NAMES_MAX: usize = 8;
    let names = paths.iter().filter_map(|path| Some(path.file_name()?.to_string_lossy()));
    let mut names: Vec<_> = names.collect();
    if let Some(more @ 1..) = names.len().checked_sub(NAMES_MAX) {
        names.splice(NAMES_MAX.., [format!("{more} more").into()]);
    }
    names.join(" and ")
}

/// The punctuation before the first sentence, and the sentences.
pub(crate) fn moving_away(obstacle: Obstacle, paths: &[PathBuf]) -> (&'static str, Vec<String>) {
    let (first, names) = (paths.first().map_or(Path::new(""), PathBuf::as_path), names_of(paths));
    let (joint, sentences): (_, &[&str]) = match obstacle {
        Obstacle::BrokenSnapshots => (
            ". ",
            &[&format!(
                "The log contains every entry from index 1, so the server needs no snapshot: move \
                 the damaged snapshots out of {}, and the server will start from its log",
                parent_of(first).display()
            )],
        ),
        Obstacle::Vote => (
            ". ",
            &["This node is the sole voter, so it does not need the stored vote: move the file \
                 out of the directory"],
        ),
        Obstacle::Unneeded => {
            (". ", &[&format!("Nothing is lost if you move {names} out of the directory")])
        }
        Obstacle::OneOfTwoVotes => (
            ". ",
            &[
                &format!("Move {names} out of the directory"),
                "No entries are lost, but the most recent vote may be lost",
            ],
        ),
        Obstacle::SnapshotCopy => (": ", &["move the copy out of the directory"]),
        Obstacle::Stray => ("; ", &["move it out of the directory"]),
        Obstacle::ForeignSegment => (
            ": ",
            &[
                "move it out of the directory",
                "If the other segments are the wrong ones, move those out instead",
            ],
        ),
        _ => (": ", &["remove it before the next start"]),
    };
    (joint, sentences.iter().copied().map(str::to_owned).collect())
}

/// The punctuation before the first sentence, and the sentences.
pub(crate) fn restoring(lost: LostFile, otherwise: WithoutBackup) -> (&'static str, Vec<String>) {
    let restore = match lost {
        LostFile::Store => {
            "keep the old file, and restore the key-value store from a backup as recent as this log"
        }
        _ => "restore the file from a backup",
    };
    let (joint, sentences): (_, &[&str]) = match otherwise {
        WithoutBackup::MoveAway => (
            ". ",
            &[
                "Restore the key-value store that belongs to this node",
                "If you do not have it, move the current store out of the directory; `raftlog \
                 verify` then reports what to do next",
            ],
        ),
        WithoutBackup::NewMember(command, applied) => (
            "; ",
            &[
                restore,
                &format!(
                    "This is a single-node cluster, so you can also create a new member from the \
                     store, with `{command}` and --skip-hash-check: the store records that it has \
                     applied the entries up to {applied}"
                ),
                raftlog_store::etcd_wal::AFTER_GOING_BACK,
            ],
        ),
        WithoutBackup::Nothing => (
            "; ",
            &[
                restore,
                "This is a single-node cluster, so no other node has the data",
                "Restoring an older backup loses every later write, unless `raftlog rewind --base` \
                 combines the backup with this log",
            ],
        ),
        _ => (
            "; ",
            &[&format!("{restore}, or remove the member from the cluster and let it rejoin")],
        ),
    };
    (joint, sentences.iter().copied().map(str::to_owned).collect())
}
