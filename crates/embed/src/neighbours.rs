//! Refuses to create a new log if the node's real log may be somewhere else.
//!
//! A wrong path or a disk that is not mounted would otherwise give the node an empty log, with which
//! it could vote twice in one term. The directories of the new and the old log are therefore searched
//! for an exported FastLog, a placeholder, and a store that may hold a log.

use std::path::{Path, PathBuf};

use crate::error::Error;
use crate::files::{EXPORTED, Files, IMPORTED};
use crate::settings::Settings;
use raftlog_fastlog::is_shared_temporary_dir;
use raftlog_store_core::api::RedbSchema;
use raftlog_store_core::app_files::SQLITE_MAGIC;
use raftlog_store_core::formats::redb::holds_log;
use raftlog_store_core::io::paths::is_same_place;
use raftlog_store_core::io::shell::with_suffix;
use raftlog_store_core::target::placeholder::Placeholder;
use raftlog_vfs::{FileKind, parent_of};

/// Files by which the directories of RocksDB and LevelDB, sled, fjall, LMDB and hiqlite-wal
/// are known.
const DATABASES: [&[&str]; 6] = [
    &["CURRENT"],
    &["conf", "db"],
    &["version", "journals"],
    &["version", "keyspaces"],
    &["data.mdb"],
    &["meta.hql"],
];
/// The extensions of the files of raft-engine, and of raft-log and hiqlite-wal.
const LOG_EXTENSIONS: [&str; 2] = ["raftlog", "wal"];
pub(crate) const REDB: &[u8] = b"redb";
/// No file of redb or SQLite is smaller.
const DATABASE_BYTES_MIN: u64 = 512;

/// Refuses to create the log if the node's log may be somewhere else. An existing log always passes.
pub(crate) fn refuse_new_log(settings: &Settings) -> Result<(), Error> {
    let files = Files(&settings.fs);
    let new = settings.path.as_path();
    if files.holds_store(new)? {
        return Ok(());
    }
    if files.exists(&with_suffix(new, EXPORTED))? {
        let what = "expected a log, but it was exported to another store. Open that store, or import it \
             again: with an empty log the node could vote twice";
        return Err(Error::refused(new, what));
    }
    let mut dirs = vec![parent_of(new)];
    if let Some(old_log) = &settings.old_log {
        dirs.push(parent_of(old_log));
    }
    dirs.dedup();
    for dir in dirs {
        // A missing directory is created later, and the engine reports an inaccessible directory.
        let mut neighbours = settings.fs.list(dir).unwrap_or_default();
        neighbours.retain(|path| !is_accounted_for(settings, path));
        let is_shared = is_shared_temporary_dir(settings.fs.as_ref(), dir);
        for path in &neighbours {
            refuse_placeholder(settings, path, is_shared)?;
        }
        if settings.has_neighbours {
            continue;
        }
        if is_shared {
            neighbours.retain(|path| path.file_name() == new.file_stem());
        }
        if let Some(found) = find_other_log(settings, dir, &neighbours) {
            let what = format!(
                "expected no other Raft log next to a new log, found {}. If that is this node's \
                 log, pass it to `import_redb` or `import_from`: with an empty log the node could \
                 vote twice. If it is not, pass it to `beside`, or add `beside_other_logs`",
                found.display()
            );
            return Err(Error::refused(new, what));
        }
    }
    Ok(())
}

/// Whether the program has declared that `path` is not its log.
pub(crate) fn is_declared(settings: &Settings, path: &Path) -> bool {
    is_accounted_for(settings, path) || is_exempt(settings, path)
}

/// Refuses a placeholder at `path`. If it leads to the new log, that log has existed and is lost. If
/// it leads elsewhere, it is accepted only with `beside_other_logs`, or in a shared directory.
fn refuse_placeholder(settings: &Settings, path: &Path, is_shared: bool) -> Result<(), Error> {
    let fs = settings.fs.as_ref();
    let Some(placeholder) = Placeholder::at(fs, path) else { return Ok(()) };
    let old_log = placeholder.path.display();
    if is_same_place(fs, &placeholder.fastlog, &settings.path) {
        let what = format!(
            "expected the log that has moved here from {old_log}, found nothing. Mount its disk or \
             restore a backup: with an empty log the node could vote twice"
        );
        return Err(Error::refused(&settings.path, what));
    }
    if settings.has_neighbours || is_shared {
        return Ok(());
    }
    let what = format!(
        "expected no other Raft log next to a new log, but {old_log} has moved to {}. If \
         that is this node's log, open it: with an empty log the node could vote \
         twice. If it is not, add `beside_other_logs`",
        placeholder.fastlog.display()
    );
    Err(Error::refused(&settings.path, what))
}

/// The first of the `neighbours` in `dir` that may hold a Raft log, or else `dir` itself if it may.
fn find_other_log<'p>(
    settings: &Settings,
    dir: &'p Path,
    neighbours: &'p [PathBuf],
) -> Option<&'p Path> {
    for path in neighbours {
        if !is_exempt(settings, path) && may_hold_log(settings, path) {
            return Some(path);
        }
    }
    // The old store may be this very directory, if the wrong path lies inside it.
    if settings.has_own_store && is_database_dir(settings, dir) && !is_exempt(settings, dir) {
        return Some(dir);
    }
    None
}

/// Whether `path` is the store of the state machine, or a store that an import has retired.
fn is_accounted_for(settings: &Settings, path: &Path) -> bool {
    let name = path.file_name();
    settings.other_tables.as_deref().is_some_and(|own| own.file_name() == name)
        || name.is_some_and(|name| name.to_string_lossy().contains(IMPORTED))
}

/// Whether the program has passed `path`, in any spelling, to `Builder::beside`.
fn is_exempt(settings: &Settings, path: &Path) -> bool {
    let canonical = |path| settings.fs.canonicalize(path).ok();
    let mut exempt = settings.no_logs.iter().filter_map(|named| canonical(named));
    exempt.any(|named| Some(named) == canonical(path))
}

fn size_of_file(settings: &Settings, path: &Path) -> Option<u64> {
    let found = settings.fs.metadata(path).ok();
    found.filter(|found| found.kind == FileKind::File).map(|found| found.size_bytes)
}

/// Whether `dir` has all the files by which one of the [`DATABASES`] is recognised.
fn is_database_dir(settings: &Settings, dir: &Path) -> bool {
    let has = |name: &&str| settings.fs.metadata(&dir.join(name)).is_ok();
    DATABASES.iter().any(|names| names.iter().all(has))
}

/// Whether `path` is a single-file database, or one of the files of a segmented log.
fn is_database_file(settings: &Settings, path: &Path) -> bool {
    let Some(size) = size_of_file(settings, path) else { return false };
    let has_magic = |magic| Files(&settings.fs).begins_with(path, magic);
    path.extension().is_some_and(|found| LOG_EXTENSIONS.iter().any(|known| found == *known))
        || (size >= DATABASE_BYTES_MIN && [REDB, SQLITE_MAGIC].into_iter().any(has_magic))
}

/// Whether the file or directory at `path` may hold a Raft log. An unreadable redb file may.
fn may_hold_log(settings: &Settings, path: &Path) -> bool {
    let fs = settings.fs.as_ref();
    if settings.has_own_store {
        // Only the program can look inside, so any database counts.
        let inside = || fs.list(path).unwrap_or_default();
        return is_database_file(settings, path)
            || is_database_dir(settings, path)
            || inside()
                .iter()
                .any(|file| !is_exempt(settings, file) && is_database_file(settings, file));
    }
    size_of_file(settings, path).is_some()
        && Files(&settings.fs).begins_with(path, REDB)
        && holds_log(fs, path, &RedbSchema::default()).unwrap_or(true)
}
