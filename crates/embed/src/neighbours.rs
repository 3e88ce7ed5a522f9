//! Keeps a node from starting on a new log beside its real one.

use std::path::{Path, PathBuf};

use crate::Error;
use crate::builder::Settings;
use crate::import::files::{EXPORTED, Files, IMPORTED};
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

/// Refuses to create the log if the node's log may be somewhere else.
pub(crate) fn refuse_new_log(settings: &Settings) -> Result<(), Error> {
    let (files, new) = (Files(&settings.fs), settings.path.as_path());
    if files.holds_store(new)? {
        return Ok(());
    }
    let refused = |what: String| Err(Error::Import { path: new.to_owned(), what });
    if files.exists(&with_suffix(new, EXPORTED))? {
        return refused(
            "expected a log, but it was exported to another store. Open that store, or import it \
             again: with an empty log the node could vote twice"
                .to_owned(),
        );
    }
    let mut dirs = vec![parent_of(new)];
    dirs.extend(settings.old_log.as_deref().map(parent_of));
    dirs.dedup();
    for dir in dirs {
        // A missing directory is created later, and the engine reports one that is closed.
        let mut paths = settings.fs.list(dir).unwrap_or_default();
        paths.retain(|path| !is_accounted_for(settings, path));
        for Placeholder { path, fastlog: named, .. } in
            paths.iter().filter_map(|path| Placeholder::at(settings.fs.as_ref(), path))
        {
            let path = path.display();
            if is_same_place(settings.fs.as_ref(), &named, new) {
                return refused(format!(
                    "expected the log that has moved here from {path}, found nothing. Mount its disk or \
                     restore a backup: with an empty log the node could vote twice"
                ));
            }
            if !settings.has_neighbours {
                return refused(format!(
                    "expected no other Raft log next to a new log, but {path} has moved to {}. If \
                     that is this node's log, open it: with an empty log the node could vote \
                     twice. If it is not, add `beside_other_logs`",
                    named.display()
                ));
            }
        }
        if settings.has_neighbours {
            continue;
        }
        // The old store may be this very directory, if the wrong name lies inside it.
        let itself = || {
            (settings.has_own_store && has_known_names(settings, dir) && !is_no_log(settings, dir))
                .then_some(dir)
        };
        let found = paths
            .iter()
            .map(PathBuf::as_path)
            .find(|path| !is_no_log(settings, path) && may_hold_log(settings, path));
        if let Some(found) = found.or_else(itself) {
            return refused(format!(
                "expected no other Raft log next to a new log, found {}. If that is this node's \
                 log, pass it to `import_redb` or `import_from`: with an empty log the node could \
                 vote twice. If it is not, pass it to `beside`, or add `beside_other_logs`",
                found.display()
            ));
        }
    }
    Ok(())
}

/// Whether `path` is the store of the state machine, or one that an import has retired.
fn is_accounted_for(settings: &Settings, path: &Path) -> bool {
    let name = path.file_name();
    settings.other_tables.as_deref().is_some_and(|own| own.file_name() == name)
        || name.is_some_and(|name| name.to_string_lossy().contains(IMPORTED))
}

/// Whether the program has said so, with any spelling of the path.
fn is_no_log(settings: &Settings, path: &Path) -> bool {
    let real = |path| settings.fs.canonicalize(path).ok();
    settings.no_logs.iter().filter_map(|named| real(named)).any(|named| Some(named) == real(path))
}

fn size_of_file(settings: &Settings, path: &Path) -> Option<u64> {
    let found = settings.fs.metadata(path).ok();
    found.filter(|found| found.kind == FileKind::File).map(|found| found.size_bytes)
}

fn has_known_names(settings: &Settings, dir: &Path) -> bool {
    let has = |name: &&str| settings.fs.metadata(&dir.join(name)).is_ok();
    DATABASES.iter().any(|names| names.iter().all(has))
}

/// Whether `path` is a database in one file, or a part of a log in many.
fn is_database_file(settings: &Settings, path: &Path) -> bool {
    let Some(size) = size_of_file(settings, path) else { return false };
    let has_magic = |magic| Files(&settings.fs).begins_with(path, magic);
    path.extension().is_some_and(|found| LOG_EXTENSIONS.iter().any(|known| found == *known))
        || (size >= DATABASE_BYTES_MIN && [REDB, SQLITE_MAGIC].into_iter().any(has_magic))
}

fn may_hold_log(settings: &Settings, path: &Path) -> bool {
    let fs = settings.fs.as_ref();
    if settings.has_own_store {
        // Only the program can look inside, so any database counts.
        let inside = || fs.list(path).unwrap_or_default();
        return is_database_file(settings, path)
            || has_known_names(settings, path)
            || inside()
                .iter()
                .any(|file| !is_no_log(settings, file) && is_database_file(settings, file));
    }
    size_of_file(settings, path).is_some()
        && Files(&settings.fs).begins_with(path, REDB)
        && holds_log(fs, path, &RedbSchema::default()).unwrap_or(true)
}
