//! Explains why a server finds no log where it looks for one. The log may be empty, deleted,
//! compressed or moved.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, Level, leftover};
use crate::formats::format_of_remains;
use crate::io::files::has_bytes_at;
use crate::io::shell::{unused_name, with_suffix};
use crate::open::detect::is_named_like_log;
use crate::open::detect::walk::{Candidate, OtherFile};
use crate::servers::content::content;
use crate::servers::questions::Observation;
use crate::servers::snapshots::Snapshots;
use crate::servers::{self, Owner, Recognised, has_usual_name, is_in_copied_folder};
use crate::target::{CHANGES_FOLDER, wal_placeholder};
use raftlog_model::remedy::{Disorder, FileChange, Obstacle, Precaution, Remedy, RepairEffect};
use raftlog_model::{Code, FaultKind, Finding, Place, Severity};
use raftlog_vfs::{FileKind, Fs, parent_of};

const FORGETS_VOTE: &str = "it would create an empty log and lose its vote";

/// The fault for a path at which a server finds no usable log.
pub(super) fn no_log_fault(log: &Path, found: String) -> Finding {
    let kind = FaultKind::Rule { expected: "a Raft log".to_owned(), found };
    Finding::new(Code::DAMAGED_DATABASE, kind).at(Place {
        file: Arc::from(log),
        offset_bytes: 0,
        len_bytes: 0,
    })
}

/// The fault for an empty or missing log.
pub(super) fn missing_log_fault(fs: &Arc<dyn Fs>, log: &Path) -> Finding {
    if let Some(changes) = unpacking(fs.as_ref(), log) {
        let finding = no_log_fault(log, "the log is compressed".to_owned());
        return finding.with_remedy(Remedy::Rearrange(Disorder::Compressed, changes));
    }
    let by_server = || Owner::of(Observation::MissingLog(log))?.1.finding;
    if let Some(finding) = deleted_log(fs.as_ref(), log).or_else(by_server) {
        return finding;
    }
    // A server without a `raft.db` may have a `wal` directory instead.
    let wal = log.with_file_name("wal");
    let has_only_wal = fs.metadata(log).is_err()
        && (fs.metadata(&wal).is_ok() || wal_placeholder::is_at(fs.as_ref(), log));
    let log = if has_only_wal { wal.as_path() } else { log };
    if let Some(format) = format_of_remains(fs, log) {
        let found = format!("the beginning of the file is damaged, but {format} entries follow");
        return no_log_fault(log, found).with_remedy(Remedy::Repair(RepairEffect::Saves));
    }
    let finding = in_place_of_log(fs.as_ref(), log);
    let description = Recognised::around(fs.as_ref(), log);
    let server = description.server().filter(|server| server.is_known);
    let state_file = server.and_then(|server| server.files.state_file).map(|file| file.name);
    let snapshots = Snapshots::of(fs, &description).ok().flatten();
    let check = |all: Snapshots| all.prove(Level::Quick, &mut |_| ControlFlow::Continue(())).ok();
    let newest = snapshots.and_then(check).and_then(|checked| checked.newest);
    // The files that are left, so that nobody deletes them.
    let survivor = match (state_file, &newest) {
        (Some(file), Some(it)) => {
            Some(format!("{file} next to it contains the state up to entry {}", it.index))
        }
        (Some(file), None) => Some(format!("{file} next to it contains the server's state")),
        (None, newest) => newest
            .as_ref()
            .map(|it| format!("the snapshots next to it extend to index {}", it.index)),
    };
    // Anything else in its place would keep the server from beginning a new log.
    let in_place = fs.symlink_metadata(log).ok().map(|found| (found.kind, found.size_bytes));
    let is_free = matches!(in_place, None | Some((FileKind::File, 0)))
        && !is_behind_broken_link(fs.as_ref(), log);
    let alone = |survivor| format!(" {survivor}, where this node is the sole voter");
    match (newest.filter(|it| it.servers.len() == 1 && server.is_some()), survivor) {
        (Some(newest), Some(survivor)) if matches!(in_place, Some((FileKind::File, 1..))) => {
            let remedy = Remedy::StartOnSnapshot(log.to_owned(), newest.index);
            finding.and(";").and(&alone(survivor)).with_remedy(remedy)
        }
        (Some(newest), Some(survivor)) if is_free => {
            let finding =
                finding.with_precaution_or(state_file.is_none().then_some(Precaution::NotYet), ";");
            // A state file is the only snapshot, so no older one can be preferred to it.
            finding.and(&alone(survivor)).with_remedy(match state_file {
                Some(_) => Remedy::Start(newest.index),
                None => Remedy::StartOnSnapshot(log.to_owned(), newest.index),
            })
        }
        (_, survivor) => finding
            .with_precaution(Precaution::StayStopped { server: "the server", harm: FORGETS_VOTE })
            .with_remedy(Remedy::KeepAndRejoin { survivor }),
    }
}

/// Whether `log` or a directory above it is a link to nothing. No server can create its log there.
fn is_behind_broken_link(fs: &dyn Fs, log: &Path) -> bool {
    log.ancestors().any(|path| fs.symlink_metadata(path).is_ok() && fs.metadata(path).is_err())
}

/// Describes what is at the path `log`, where a log was expected.
fn in_place_of_log(fs: &dyn Fs, log: &Path) -> Finding {
    let folder = parent_of(log);
    let own_disk = Some("; if the log is on a separate disk");
    let (reason, disk) = match fs.metadata(log).map(|found| (found.kind, found.size_bytes)) {
        Ok((FileKind::Dir, _)) if fs.list(log).is_ok_and(|names| !names.is_empty()) => {
            ("the directory has other files, but no log", own_disk)
        }
        Ok((FileKind::Dir, _)) => ("the directory is empty", own_disk),
        Ok((_, 1..)) => {
            let found = content(fs, log).map(|found| found.describe()).unwrap_or_default();
            return no_log_fault(log, format!("the file is not a Raft log: {found}"));
        }
        Ok(_) => (
            "the file is empty; a power cut just after its creation or a copy to a full disk \
             leaves such a file",
            None,
        ),
        Err(_) if is_behind_broken_link(fs, log) => {
            ("a broken link", Some("; if the disk with the log is not mounted"))
        }
        Err(_) if fs.list(folder).is_ok_and(|names| !names.is_empty()) => {
            ("the log is missing", None)
        }
        Err(_) => ("the log is missing", Some("; if it is on a separate disk")),
    };
    no_log_fault(log, reason.to_owned()).with_precaution(disk.map(Precaution::Mount))
}

/// A compression format.
struct Compression {
    /// The file extension.
    ending: &'static str,
    /// The command that unpacks a file.
    unpack: &'static [&'static str],
    /// The first bytes of a compressed file.
    magic: &'static [u8],
}

static COMPRESSIONS: [Compression; 4] = [
    Compression { ending: "gz", unpack: &["gunzip"], magic: b"\x1f\x8b\x08" },
    Compression { ending: "xz", unpack: &["unxz"], magic: b"\xfd7zXZ\0" },
    Compression { ending: "bz2", unpack: &["bunzip2"], magic: b"BZh" },
    Compression { ending: "zst", unpack: &["unzstd", "--rm"], magic: b"\x28\xb5\x2f\xfd" },
];

/// Returns a fault for each file in the log directory `store` that the log needs, but that was
/// compressed by hand or by logrotate. The files of a log are numbered. A compressed file whose
/// number is lower than those of all uncompressed files is an old copy, which the log does not
/// need.
pub(super) fn compressed_part_faults(fs: &dyn Fs, store: &Path) -> Vec<Finding> {
    const NAMES_MAX: usize = 10_000;
    const LOG_EXTENSIONS: [&str; 5] = ["wal", "seg", "raftlog", "rewrite", "log"];
    let names = fs.walk(store, NAMES_MAX).unwrap_or_default();
    let is_in_use = |path: &PathBuf| !path.starts_with(store.join(CHANGES_FOLDER));
    let names: BTreeSet<PathBuf> =
        names.into_iter().map(|(path, _)| path).filter(is_in_use).collect();
    let unpack_command = |packed: &PathBuf| {
        let ending = packed.extension()?;
        let compression = COMPRESSIONS.iter().find(|known| ending == known.ending)?;
        let path = packed.with_extension("");
        let ending = path.extension()?;
        let name = path.file_name()?.to_str()?;
        let is_of_same_log =
            |other: &&PathBuf| other.parent() == path.parent() && other.extension() == Some(ending);
        let first = names.iter().find(is_of_same_log);
        let is_needed = LOG_EXTENSIONS.iter().any(|known| ending == *known)
            && name.starts_with(|letter: char| letter.is_ascii_digit())
            && !names.contains(&path)
            && first.is_none_or(|first| *first < path);
        is_needed.then(|| FileChange::Unpack(compression.unpack, vec![packed.clone()]))
    };
    let fault = |packed: &PathBuf| {
        let remedy = Remedy::Rearrange(Disorder::CompressedPart, vec![unpack_command(packed)?]);
        let fault = leftover(packed, 0, "a compressed file of this log");
        Some(fault.as_severity(Severity::Error).with_remedy(remedy))
    };
    names.iter().filter_map(fault).collect()
}

/// The fault for a deleted log that its server still has open. The log can still be copied until
/// the server exits.
fn deleted_log(fs: &dyn Fs, log: &Path) -> Option<Finding> {
    let (holder, open) = fs.deleted_file(log)?;
    let (pid, name) = (holder.pid?, holder.name.unwrap_or_else(|| "a process".to_owned()));
    let found = format!(
        "the log was deleted, but {name} (pid {pid}) still has it open.\nThe log is lost when \
         this process exits"
    );
    let file = is_named_like_log(log).then(|| (open, log.to_owned()));
    Some(
        no_log_fault(log, found)
            .with_precaution(Precaution::KeepRunning)
            .with_remedy(Remedy::SaveOpenFiles { pid, file }),
    )
}

/// What unpacks a log that was compressed in place.
pub(super) fn unpacking(fs: &dyn Fs, log: &Path) -> Option<Vec<FileChange>> {
    match fs.metadata(log).is_ok_and(|found| found.kind == FileKind::File) {
        true => unpack_in_place(fs, log),
        false => unpack_beside(fs, log).map(|change| vec![change]),
    }
}

/// The command that unpacks `log`, if that file is compressed but its name lacks the matching
/// extension, such as `.gz`. The command first renames the file to add the extension. Returns
/// `None` if a file with the new name already exists. Also returns `None` if `log` is not
/// compressed: `log` is then the real log, and any compressed files next to it are only copies.
fn unpack_in_place(fs: &dyn Fs, log: &Path) -> Option<Vec<FileChange>> {
    let is_compressed =
        |one: &&Compression| matches!(has_bytes_at(fs, log, 0, one.magic), Ok(true));
    let Compression { ending, unpack, .. } = COMPRESSIONS.iter().find(is_compressed)?;
    let packed = with_suffix(log, &format!(".{ending}"));
    let is_free = fs.symlink_metadata(&packed).is_err();
    is_free.then(|| {
        vec![FileChange::Move(log.into(), packed.clone()), FileChange::Unpack(unpack, vec![packed])]
    })
}

/// The command that unpacks a log's compressed files, when there is no regular file at `log`.
fn unpack_beside(fs: &dyn Fs, log: &Path) -> Option<FileChange> {
    let is_log = |path: &Path| {
        let name = path.with_extension("");
        let is_segment = name.extension().is_some_and(|end| end == "wal");
        is_segment || ["raft.db", "wal-meta.db", "log.data"].iter().any(|log| name.ends_with(log))
    };
    let command = |compression: &Compression, dir: &PathBuf| {
        let is_compressed = |path: &PathBuf| {
            path.extension().is_some_and(|end| end == compression.ending) && is_log(path)
        };
        let names = fs.list(dir).unwrap_or_default().into_iter();
        let packed: Vec<PathBuf> = names.filter(is_compressed).collect();
        (!packed.is_empty()).then_some(FileChange::Unpack(compression.unpack, packed))
    };
    // d-engine keeps its log in `logs`.
    let dirs =
        [parent_of(log).to_owned(), log.to_owned(), log.with_file_name("wal"), log.join("logs")];
    dirs.iter().find_map(|dir| COMPRESSIONS.iter().find_map(|one| command(one, dir)))
}

/// Where a log was before its directory was renamed to something like `raft.old`. `None` if the
/// directory does not have such a name.
pub(super) fn place_before_rename(log: &Path) -> Option<PathBuf> {
    let (folder, name) = (log.parent()?, log.file_name()?);
    let places = ["raft", "member"].map(|old| folder.with_file_name(old).join(name));
    places.into_iter().find(|place| is_in_copied_folder(place, log))
}

/// The fault for a log that is in the data directory, but not at `place`, where its server looks
/// for it. Also returns what moves the log back, unless the files at `place` show that
/// `log` is only a copy. Returns `None` if `place` does not have a name that is usual for the log's
/// format, or if the log is not inside the data directory that `place` belongs to.
pub(super) fn misplaced_log_fault(
    shared: &Arc<dyn Fs>,
    log: &Candidate,
    place: &Path,
) -> Option<(Finding, Option<Vec<FileChange>>)> {
    let places = [place.to_owned(), place.with_file_name("wal")];
    let place = places.into_iter().find(|place| has_usual_name(log.format, place))?;
    servers::data_dir(log.format, &place).filter(|root| log.path.starts_with(root))?;
    let changes = rollback(shared.as_ref(), &log.path, &place);
    let (found, stray) = (log.path.display(), leftover(&place, 0, "").as_severity(Severity::Error));
    let finding = match &changes {
        Some(changes) => stray
            .and("the server looks here for its log and finds none")
            .with_precaution(Precaution::StayStopped { server: "it", harm: FORGETS_VOTE })
            .and(&format!(".\nraftlog found {found}"))
            .with_remedy(Remedy::Rearrange(Disorder::Moved, changes.clone())),
        None => stray
            .followed_by(missing_log_fault(shared, &place))
            .and(&format!(".\nraftlog found {found}, an earlier copy"))
            .with_precaution(Precaution::OldCopy),
    };
    Some((finding, changes))
}

/// What moves `log` to `place`; `None` if the files there show that `log` is only a copy.
fn rollback(fs: &dyn Fs, log: &Path, place: &Path) -> Option<Vec<FileChange>> {
    let is_gone = |path: &Path| fs.symlink_metadata(path).is_err();
    let (folder, log_folder) = (parent_of(place), parent_of(log));
    if unpacking(fs, place).is_some() {
        return None;
    }
    if is_gone(folder) {
        // The snapshots in the folder have to go back too.
        let is_renamed = place_before_rename(log).as_deref() == Some(place);
        return is_renamed.then(|| vec![FileChange::Move(log_folder.into(), folder.into())]);
    }
    if log.parent() == Some(place) {
        return Some(way_up(fs, log, place));
    }
    let is_in_use = fs.list(folder).is_ok_and(|names| !names.is_empty());
    if !is_in_use || !is_gone(place) {
        return None;
    }
    let snapshots = log_folder.join("snapshots");
    let are_moved_too = !is_gone(&snapshots) && is_gone(&folder.join("snapshots"));
    // The empty name gives a final slash.
    let first = are_moved_too.then(|| FileChange::Move(snapshots, folder.join("")));
    Some(first.into_iter().chain([FileChange::Move(log.into(), place.into())]).collect())
}

/// What replaces the directory `to` with its only child, `from`.
fn way_up(fs: &dyn Fs, from: &Path, to: &Path) -> Vec<FileChange> {
    let new = unused_name(fs, to, ".new");
    vec![
        FileChange::Move(from.into(), new.clone()),
        FileChange::RemoveDirectory(to.into()),
        FileChange::Move(new, to.into()),
    ]
}

/// The fault for a log in a folder that somebody copied into itself, such as `data/raft/raft`.
/// `path` is the directory that contains the outer folder, here `data`. The fault may be a false
/// alarm: if the server's data directory is really `data/raft`, the log is where it belongs.
pub(super) fn nested_folder_fault(fs: &dyn Fs, path: &Path, log: &Candidate) -> Option<Finding> {
    let mut below = log.path.strip_prefix(path).ok()?.components();
    let name = below.next().filter(|name| below.next() == Some(*name))?;
    let folder = path.join(name);
    let is_alone = fs.list(&folder).is_ok_and(|names| names.len() == 1);
    if !is_alone || !["raft", "server", "member"].iter().any(|known| folder.ends_with(known)) {
        return None;
    }
    let explanation = format!(
        "it contains only a subdirectory of the same name.\nIf {} is the data directory, the \
         server does not find its log and creates an empty one",
        path.display()
    );
    let changes = way_up(fs, &folder.join(name), &folder);
    let fault = leftover(&folder, 0, &explanation);
    Some(fault.with_remedy(Remedy::Rearrange(Disorder::Nested(folder), changes)))
}

/// The fault for an empty `raft.db` next to a raft-wal log. A server would open the empty file
/// instead of the log.
pub(super) fn empty_raft_db_fault(log: &Candidate, other_files: &[OtherFile]) -> Option<Finding> {
    let is_empty_log = |one: &&OtherFile| {
        one.size_bytes == 0
            && is_named_like_log(&one.path)
            && one.path.parent() == log.path.parent()
    };
    let empty = other_files.iter().find(is_empty_log).filter(|_| log.format == Format::RaftWal)?;
    let explanation = "an empty file.\nServers open it instead of the log in wal and start with an \
                       empty log";
    let fault = leftover(&empty.path, 0, explanation).as_severity(Severity::Error);
    Some(fault.with_remedy(Remedy::MoveAway(Obstacle::EmptyLog, vec![empty.path.clone()])))
}
