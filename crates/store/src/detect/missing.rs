//! Explains why a server finds no log where it looks for one. The log may be empty, deleted,
//! compressed or moved.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::detect::neighbours::leftover_fault;
use crate::detect::redb_files::is_in_copied_folder;
use crate::detect::walk::{Candidate, OtherFile};
use crate::detect::{
    Description, Product, content, has_bytes_at, is_named_like_log, path_with_data_dir,
};
use crate::shell::{quoted_path, unused_name, with_suffix};
use crate::{Format, Level, Snapshots, dgraph, raft_engine, rejoin};
use raftlog_model::{Code, Fault, FaultKind, Place, Severity};
use raftlog_vfs::{FileKind, Fs, parent_of};

/// The fault for a path at which a server finds no usable log.
pub(super) fn no_log_fault(log: &Path, found: String) -> Fault {
    let kind = FaultKind::Rule { expected: "a Raft log".to_owned(), found };
    Fault::new(Code::R119, kind).at(Place { file: Arc::from(log), offset_bytes: 0, len_bytes: 0 })
}

/// The fault for an empty or missing log. Its message also says what is left of the server's data,
/// such as snapshots, so that the operator does not delete it.
pub(super) fn missing_log_fault(fs: &Arc<dyn Fs>, log: &Path) -> Fault {
    if let Some(fault) = compressed_log_fault(fs.as_ref(), log) {
        return fault;
    }
    if let Some(fault) = deleted_log_fault(fs.as_ref(), log) {
        return fault;
    }
    if log.ends_with(raft_engine::DIRECTORY) {
        return raft_engine::missing_log(log);
    }
    if log.ends_with(dgraph::LOG_OF_ALPHA) {
        return dgraph::missing_log(log);
    }
    // A server without a `raft.db` may have a `wal` directory instead.
    let wal = log.with_file_name("wal");
    let has_only_wal = fs.metadata(log).is_err() && fs.metadata(&wal).is_ok();
    let log = if has_only_wal { wal.as_path() } else { log };
    let found = format!(
        "{}. Do not start the server: it would begin an empty log and forget its vote. Delete \
         nothing: {}`raftlog backup` packs the directory as it is. {}",
        reason_for_missing_log(fs.as_ref(), log),
        surviving_state(fs, log),
        rejoin(None, &[])
    );
    no_log_fault(log, found)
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

/// Describes the server data that survives next to a missing log, as a clause that ends in "and".
/// Returns an empty string if raftlog finds no such data.
fn surviving_state(fs: &Arc<dyn Fs>, log: &Path) -> String {
    let driver = Format::BoltDb.driver();
    let place = path_with_data_dir(fs.as_ref(), driver, log);
    let data_dir = driver.data_dir(&place);
    let layout = data_dir.as_ref().and_then(|root| driver.layout(fs.as_ref(), root, &place));
    let is_vault = layout.as_ref().is_some_and(|layout| layout.product == Product::Vault);
    let description = Description { layout, data_dir, ..Description::of(log, Format::BoltDb) };
    let snapshots = Snapshots::beside(fs, &description).ok().flatten();
    let check = |all: Snapshots| all.check(Level::Quick, &mut |_| ControlFlow::Continue(())).ok();
    let newest = snapshots.and_then(check).and_then(|checked| Some(checked.newest?.index));
    match (is_vault, newest) {
        (true, Some(index)) => {
            format!("vault.db next to it holds the state up to entry {index}, and ")
        }
        (true, None) => "vault.db next to it holds the server's state, and ".to_owned(),
        (false, Some(index)) => format!("the snapshots next to it reach index {index}, and "),
        (false, None) => String::new(),
    }
}

/// A compression format.
struct Compression {
    /// The file extension.
    ending: &'static str,
    /// The command that unpacks a file.
    unpack: &'static str,
    /// The first bytes of a compressed file.
    magic: &'static [u8],
}

static COMPRESSIONS: [Compression; 4] = [
    Compression { ending: "gz", unpack: "gunzip", magic: b"\x1f\x8b\x08" },
    Compression { ending: "xz", unpack: "unxz", magic: b"\xfd7zXZ\0" },
    Compression { ending: "bz2", unpack: "bunzip2", magic: b"BZh" },
    Compression { ending: "zst", unpack: "unzstd --rm", magic: b"\x28\xb5\x2f\xfd" },
];

/// Returns a fault for each file in the log directory `store` that the log needs, but that was
/// compressed by hand or by logrotate. The files of a log are numbered. A compressed file whose
/// number is lower than those of all uncompressed files is an old copy, which the log does not
/// need.
pub(super) fn compressed_part_faults(fs: &dyn Fs, store: &Path) -> Vec<Fault> {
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
        is_needed.then(|| format!("{} {}", compression.unpack, quoted_path(packed)))
    };
    let fault = |packed: &PathBuf| {
        let explanation = format!(
            "a compressed file of this log. It may be the cause of other findings, so unpack it \
             first: {}",
            unpack_command(packed)?
        );
        Some(leftover_fault(packed, 0, &explanation).as_severity(Severity::Error))
    };
    names.iter().filter_map(fault).collect()
}

/// The fault for a deleted log that its server still has open. The log can still be copied until
/// the server exits.
fn deleted_log_fault(fs: &dyn Fs, log: &Path) -> Option<Fault> {
    let (holder, open) = fs.deleted_file(log)?;
    let (pid, name) = (holder.pid?, holder.name.unwrap_or_else(|| "a process".to_owned()));
    let copy = match is_named_like_log(log) {
        true => format!(
            "kill -STOP {pid} && cp -p {} saved.db. If `raftlog verify saved.db` finds no error, \
             end the process with kill -KILL {pid}, and then move the copy: mv saved.db {}",
            open.display(),
            quoted_path(log)
        ),
        false => format!(
            "kill -STOP {pid}, and then copy each file of the log that ls -l /proc/{pid}/fd calls \
             deleted"
        ),
    };
    let found = format!(
        "the log was deleted, but {name} (pid {pid}) still has it open. The log is lost when \
         this process ends, so do not end it yet. First copy the log: {copy}"
    );
    Some(no_log_fault(log, found))
}

/// The fault for a log that was compressed in place.
pub(super) fn compressed_log_fault(fs: &dyn Fs, log: &Path) -> Option<Fault> {
    let command = match fs.metadata(log).is_ok_and(|found| found.kind == FileKind::File) {
        true => unpack_in_place(fs, log)?,
        false => unpack_beside(fs, log)?,
    };
    let found = format!(
        "the log is compressed. Unpack it before you start the server: {command}. If it is a copy \
         from an earlier time, do not start a node of a cluster with it"
    );
    Some(no_log_fault(log, found))
}

/// The command that unpacks `log`, if that file is compressed but its name lacks the matching
/// extension, such as `.gz`. The command first renames the file to add the extension. Returns
/// `None` if a file with the new name already exists. Also returns `None` if `log` is not
/// compressed: `log` is then the real log, and any compressed files next to it are only copies.
fn unpack_in_place(fs: &dyn Fs, log: &Path) -> Option<String> {
    let is_compressed =
        |one: &&Compression| matches!(has_bytes_at(fs, log, 0, one.magic), Ok(true));
    let Compression { ending, unpack, .. } = COMPRESSIONS.iter().find(is_compressed)?;
    let packed = with_suffix(log, &format!(".{ending}"));
    let (from, to) = (quoted_path(log), quoted_path(&packed));
    let is_free = fs.symlink_metadata(&packed).is_err();
    is_free.then(|| format!("mv {from} {to} && {unpack} {to}"))
}

/// The command that unpacks a log's compressed files, when there is no regular file at `log`.
fn unpack_beside(fs: &dyn Fs, log: &Path) -> Option<String> {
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
        let packed: Vec<String> =
            names.filter(is_compressed).map(|path| quoted_path(&path)).collect();
        (!packed.is_empty()).then(|| format!("{} {}", compression.unpack, packed.join(" ")))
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
) -> Option<(Fault, Option<String>)> {
    let (fs, driver) = (shared.as_ref(), log.format.driver());
    let places = [place.to_owned(), place.with_file_name("wal")];
    let place = places.into_iter().find(|place| driver.has_usual_name(place))?;
    driver.data_dir(&place).filter(|root| log.path.starts_with(root))?;
    let command = move_back_command(fs, &log.path, &place);
    let found = log.path.display();
    let explanation = match &command {
        Some(command) => format!(
            "the server looks here for its log and finds none. Do not start it: it would begin an \
             empty log and forget its vote. raftlog found {found}. If somebody moved the log \
             there, move it back: {command}. If it is a copy from an earlier time, do not start a \
             node of a cluster with it. {}",
            rejoin(None, &[])
        ),
        None => format!(
            "{}. raftlog found {found}, a copy from an earlier time: do not start a node of a \
             cluster with it",
            missing_log_fault(shared, &place).kind
        ),
    };
    Some((leftover_fault(&place, 0, &explanation).as_severity(Severity::Error), command))
}

/// The command that moves `log` to `place`; `None` if the files there show that `log` is only a
/// copy.
fn move_back_command(fs: &dyn Fs, log: &Path, place: &Path) -> Option<String> {
    let is_gone = |path: &Path| fs.symlink_metadata(path).is_err();
    let (folder, log_folder) = (parent_of(place), parent_of(log));
    if compressed_log_fault(fs, place).is_some() {
        return None;
    }
    if is_gone(folder) {
        // The snapshots in the folder have to go back too.
        let is_renamed = place_before_rename(log).as_deref() == Some(place);
        return is_renamed
            .then(|| format!("mv {} {}", quoted_path(log_folder), quoted_path(folder)));
    }
    if log.parent() == Some(place) {
        return Some(move_up_command(fs, log, place));
    }
    let is_in_use = fs.list(folder).is_ok_and(|names| !names.is_empty());
    if !is_in_use || !is_gone(place) {
        return None;
    }
    let move_log = format!("mv {} {}", quoted_path(log), quoted_path(place));
    let snapshots = log_folder.join("snapshots");
    if !is_gone(&snapshots) && is_gone(&folder.join("snapshots")) {
        let (snapshots, folder) = (quoted_path(&snapshots), quoted_path(folder));
        return Some(format!("mv {snapshots} {folder}/ && {move_log}"));
    }
    Some(move_log)
}

/// The command that replaces the directory `to` with its only child, `from`.
fn move_up_command(fs: &dyn Fs, from: &Path, to: &Path) -> String {
    let [from, to, new] = [from, to, unused_name(fs, to, ".new").as_path()].map(quoted_path);
    format!("mv {from} {new} && rmdir {to} && mv {new} {to}")
}

/// The fault for a log in a folder that somebody copied into itself, such as `data/raft/raft`.
/// `path` is the directory that contains the outer folder, here `data`. The fault may be a false
/// alarm: if the server's data directory is really `data/raft`, the log is where it belongs.
pub(super) fn nested_folder_fault(fs: &dyn Fs, path: &Path, log: &Candidate) -> Option<Fault> {
    let mut below = log.path.strip_prefix(path).ok()?.components();
    let name = below.next().filter(|name| below.next() == Some(*name))?;
    let folder = path.join(name);
    let is_alone = fs.list(&folder).is_ok_and(|names| names.len() == 1);
    if !is_alone || !["raft", "server", "member"].iter().any(|known| folder.ends_with(known)) {
        return None;
    }
    let explanation = format!(
        "it holds only a folder of the same name. If {} is the data directory, the server does not \
         find its log and begins an empty one. In this case, move the folder up before you start \
         the server: {}. If the data directory is {}, nothing is wrong",
        path.display(),
        move_up_command(fs, &folder.join(name), &folder),
        folder.display()
    );
    Some(leftover_fault(&folder, 0, &explanation))
}

/// The fault for an empty `raft.db` next to a raft-wal log. A server would open the empty file
/// instead of the log.
pub(super) fn empty_raft_db_fault(log: &Candidate, other_files: &[OtherFile]) -> Option<Fault> {
    let is_empty_log = |one: &&OtherFile| {
        one.size_bytes == 0
            && is_named_like_log(&one.path)
            && one.path.parent() == log.path.parent()
    };
    let empty = other_files.iter().find(is_empty_log).filter(|_| log.format == Format::RaftWal)?;
    let explanation = "an empty file. Servers open it instead of the log in wal and start with an \
                       empty log: remove it before the next start";
    Some(leftover_fault(&empty.path, 0, explanation).as_severity(Severity::Error))
}
