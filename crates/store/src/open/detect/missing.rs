//! Explains why a server finds no log where it looks for one. The log may be empty, deleted,
//! compressed or moved.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, Level, leftover_fault};
use crate::formats::content::content;
use crate::io::files::has_bytes_at;
use crate::io::shell::{shell_command, unused_name, with_suffix};
use crate::open::detect::is_named_like_log;
use crate::open::detect::walk::{Candidate, OtherFile};
use crate::servers::snapshots::Snapshots;
use crate::servers::{self, Description, Product, has_usual_name, is_in_copied_folder};
use raftlog_model::remedy::{Disorder, FileChange, Obstacle, Remedies, Remedy};
use raftlog_model::{Code, Fault, FaultKind, Place, Severity};
use raftlog_vfs::{FileKind, Fs, parent_of};

/// The fault for a path at which a server finds no usable log.
pub(super) fn no_log_fault(log: &Path, found: String) -> Fault {
    let kind = FaultKind::Rule { expected: "a Raft log".to_owned(), found };
    Fault::new(Code::R119, kind).at(Place { file: Arc::from(log), offset_bytes: 0, len_bytes: 0 })
}

/// The fault for an empty or missing log.
pub(super) fn missing_log_fault(fs: &Arc<dyn Fs>, log: &Path, remedies: &Remedies) -> Fault {
    let (fault, remedy) = missing_log(fs, log);
    remedies.note(fault, remedy)
}

fn missing_log(fs: &Arc<dyn Fs>, log: &Path) -> (Fault, Remedy) {
    if let Some(changes) = unpacking(fs.as_ref(), log) {
        let fault = no_log_fault(log, "the log is compressed".to_owned());
        return (fault, Remedy::Rearrange(Disorder::Compressed, changes));
    }
    let by_server = || servers::all().find_map(|server| server.missing_log(log));
    if let Some(found) = deleted_log(fs.as_ref(), log).or_else(by_server) {
        return found;
    }
    // A server without a `raft.db` may have a `wal` directory instead.
    let wal = log.with_file_name("wal");
    let has_only_wal = fs.metadata(log).is_err() && fs.metadata(&wal).is_ok();
    let log = if has_only_wal { wal.as_path() } else { log };
    let reason = reason_for_missing_log(fs.as_ref(), log);
    let description = Description::around(fs.as_ref(), log);
    let rules = description.product().map(Product::rules).filter(|rules| rules.is_known());
    let snapshots = Snapshots::beside(fs, &description).ok().flatten();
    let check = |all: Snapshots| all.check(Level::Quick, &mut |_| ControlFlow::Continue(())).ok();
    let newest = snapshots.and_then(check).and_then(|checked| checked.newest);
    // The files that are left, so that nobody deletes them.
    let survivor = match (rules.is_some_and(|rules| rules.has_current_state()), &newest) {
        (true, Some(it)) => {
            Some(format!("vault.db next to it holds the state up to entry {}", it.index))
        }
        (true, None) => Some("vault.db next to it holds the server's state".to_owned()),
        (false, newest) => {
            newest.as_ref().map(|it| format!("the snapshots next to it reach index {}", it.index))
        }
    };
    // Anything else in its place would keep the server from beginning a new log.
    let in_place = fs.symlink_metadata(log).ok().map(|found| (found.kind, found.size_bytes));
    let is_free = matches!(in_place, None | Some((FileKind::File, 0)));
    match (newest.filter(|it| it.servers.len() == 1 && rules.is_some()), survivor) {
        (Some(newest), Some(survivor)) if matches!(in_place, Some((FileKind::File, 1..))) => {
            let found = format!("{reason}; {survivor}, where this node is the only voter");
            (no_log_fault(log, found), Remedy::StartOnSnapshot(log.to_owned(), newest.index))
        }
        (Some(newest), Some(survivor)) if is_free => {
            let warning = match rules.is_some_and(|rules| rules.has_current_state()) {
                true => ";",
                false => ". Do not start the server yet: it would begin an empty log. But",
            };
            let found = format!("{reason}{warning} {survivor}, where this node is the only voter");
            (no_log_fault(log, found), Remedy::Start(newest.index))
        }
        (_, survivor) => {
            let found = format!(
                "{reason}. Do not start the server: it would begin an empty log and forget its vote"
            );
            (no_log_fault(log, found), Remedy::KeepAndRejoin { survivor })
        }
    }
}

/// Describes what is at the path `log`, where a log was expected.
fn reason_for_missing_log(fs: &dyn Fs, log: &Path) -> String {
    let folder = parent_of(log);
    let is_broken = |path: &Path| fs.symlink_metadata(path).is_ok() && fs.metadata(path).is_err();
    let reason = match fs.metadata(log).map(|found| (found.kind, found.size_bytes)) {
        Ok((FileKind::Dir, _)) if fs.list(log).is_ok_and(|names| !names.is_empty()) => {
            "the directory has other files, but no log; if the log has a disk of its own, mount it"
        }
        Ok((FileKind::Dir, _)) => {
            "the directory is empty; if the log has a disk of its own, mount it"
        }
        Ok((_, 1..)) => {
            let found = content(fs, log).map(|found| found.describe()).unwrap_or_default();
            return format!("the file is not a Raft log: {found}");
        }
        Ok(_) => {
            "the file is empty; a power cut just after its creation or a copy to a full disk \
             leaves such a file"
        }
        Err(_) if is_broken(log) || is_broken(folder) => {
            "a broken link; if the disk with the log is not mounted, mount it"
        }
        Err(_) if fs.list(folder).is_ok_and(|names| !names.is_empty()) => "the log is missing",
        Err(_) => "the log is missing; if it has a disk of its own, mount it",
    };
    reason.to_owned()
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
pub(super) fn compressed_part_faults(fs: &dyn Fs, store: &Path, remedies: &Remedies) -> Vec<Fault> {
    const NAMES_MAX: usize = 10_000;
    const LOG_EXTENSIONS: [&str; 5] = ["wal", "seg", "raftlog", "rewrite", "log"];
    let names = fs.walk(store, NAMES_MAX).unwrap_or_default();
    let names: BTreeSet<PathBuf> = names.into_iter().map(|(path, _)| path).collect();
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
        let fault = leftover_fault(packed, 0, "a compressed file of this log");
        Some(remedies.note(fault.as_severity(Severity::Error), remedy))
    };
    names.iter().filter_map(fault).collect()
}

/// The fault for a deleted log that its server still has open. The log can still be copied until
/// the server exits.
fn deleted_log(fs: &dyn Fs, log: &Path) -> Option<(Fault, Remedy)> {
    let (holder, open) = fs.deleted_file(log)?;
    let (pid, name) = (holder.pid?, holder.name.unwrap_or_else(|| "a process".to_owned()));
    let found = format!(
        "the log was deleted, but {name} (pid {pid}) still has it open. The log is lost when \
         this process ends, so do not end it yet"
    );
    let file = is_named_like_log(log).then(|| (open, log.to_owned()));
    Some((no_log_fault(log, found), Remedy::SaveOpenFiles { pid, file }))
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
/// for it. Also returns the command that moves the log back, unless the files at `place` show that
/// `log` is only a copy. Returns `None` if `place` does not have a name that is usual for the log's
/// format, or if the log is not inside the data directory that `place` belongs to.
pub(super) fn misplaced_log_fault(
    shared: &Arc<dyn Fs>,
    log: &Candidate,
    place: &Path,
    remedies: &Remedies,
) -> Option<(Fault, Option<String>)> {
    let places = [place.to_owned(), place.with_file_name("wal")];
    let place = places.into_iter().find(|place| has_usual_name(log.format, place))?;
    servers::data_dir(log.format, &place).filter(|root| log.path.starts_with(root))?;
    let changes = way_back(shared.as_ref(), &log.path, &place);
    let (found, command) = (log.path.display(), changes.as_deref().map(shell_command));
    let (explanation, remedy) = match changes {
        Some(changes) => (
            format!(
                "the server looks here for its log and finds none. Do not start it: it would begin an \
                 empty log and forget its vote. raftlog found {found}"
            ),
            Remedy::Rearrange(Disorder::Moved, changes),
        ),
        None => {
            let (missing, remedy) = missing_log(shared, &place);
            let explanation = format!(
                "{}. raftlog found {found}, a copy from an earlier time: do not start a node of a \
                 cluster with it",
                missing.kind
            );
            (explanation, remedy)
        }
    };
    let fault = leftover_fault(&place, 0, &explanation).as_severity(Severity::Error);
    Some((remedies.note(fault, remedy), command))
}

/// What moves `log` to `place`; `None` if the files there show that `log` is only a copy.
fn way_back(fs: &dyn Fs, log: &Path, place: &Path) -> Option<Vec<FileChange>> {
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
pub(super) fn nested_folder_fault(
    fs: &dyn Fs,
    path: &Path,
    log: &Candidate,
    remedies: &Remedies,
) -> Option<Fault> {
    let mut below = log.path.strip_prefix(path).ok()?.components();
    let name = below.next().filter(|name| below.next() == Some(*name))?;
    let folder = path.join(name);
    let is_alone = fs.list(&folder).is_ok_and(|names| names.len() == 1);
    if !is_alone || !["raft", "server", "member"].iter().any(|known| folder.ends_with(known)) {
        return None;
    }
    let explanation = format!(
        "it holds only a folder of the same name. If {} is the data directory, the server does not \
         find its log and begins an empty one",
        path.display()
    );
    let changes = way_up(fs, &folder.join(name), &folder);
    let fault = leftover_fault(&folder, 0, &explanation);
    Some(remedies.note(fault, Remedy::Rearrange(Disorder::Nested(folder), changes)))
}

/// The fault for an empty `raft.db` next to a raft-wal log. A server would open the empty file
/// instead of the log.
pub(super) fn empty_raft_db_fault(
    log: &Candidate,
    other_files: &[OtherFile],
    remedies: &Remedies,
) -> Option<Fault> {
    let is_empty_log = |one: &&OtherFile| {
        one.size_bytes == 0
            && is_named_like_log(&one.path)
            && one.path.parent() == log.path.parent()
    };
    let empty = other_files.iter().find(is_empty_log).filter(|_| log.format == Format::RaftWal)?;
    let explanation = "an empty file. Servers open it instead of the log in wal and start with an \
                       empty log";
    let fault = leftover_fault(&empty.path, 0, explanation).as_severity(Severity::Error);
    Some(remedies.note(fault, Remedy::MoveAway(Obstacle::EmptyLog, vec![empty.path.clone()])))
}
