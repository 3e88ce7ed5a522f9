//! Finds the files in the directory of a node that hold no Raft state.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::formats::is_of_application;
use crate::servers::{all, owner_of_directory};
use crate::target::CHANGES_FOLDER;
use crate::target::placeholder::Placeholder;
use raftlog_vfs::{FileKind, Fs, OpenMode, is_file_system_folder};

/// A directory with more names is not searched.
const NAMES_MAX: usize = 10_000;

/// Whether `path` is a folder of raftlog or of the file system, which no job takes for part of a node.
pub fn is_reserved(fs: &dyn Fs, path: &Path) -> bool {
    path.ends_with(CHANGES_FOLDER) || is_file_system_folder(fs, path)
}

/// The names in the directory `root` that certainly hold no Raft state: a program's text log, and
/// whatever a known server keeps beside that state.
pub fn unrelated(fs: &dyn Fs, root: &Path) -> Vec<PathBuf> {
    let own = owner_of_directory(fs, root).map(|server| server.files.raft_state);
    let is_own = |path: &Path, name: &&str| root.join(name).starts_with(path);
    let mut paths = fs.list(root).unwrap_or_default();
    paths.retain(|path| match own {
        Some(own) => !own.iter().any(|name| is_own(path, name)),
        None => is_text_log(fs, path),
    });
    paths
}

/// Whether an application may keep a part of its state at or below `path`.
pub fn may_hold_state(fs: &dyn Fs, path: &Path) -> bool {
    let may_be_state = |path: &Path, kind: FileKind| match kind {
        FileKind::File => !is_text_log(fs, path) && Placeholder::at(fs, path).is_none(),
        FileKind::Link => true,
        FileKind::Dir | FileKind::Other => false,
    };
    if is_reserved(fs, path) {
        return false;
    }
    match fs.symlink_metadata(path).map(|found| found.kind) {
        Ok(FileKind::Dir) => match fs.walk(path, NAMES_MAX) {
            Ok(inside) => inside.iter().any(|(path, found)| may_be_state(path, found.kind)),
            Err(_) => true,
        },
        Ok(kind) => may_be_state(path, kind),
        Err(error) => error.kind() != std::io::ErrorKind::NotFound,
    }
}

/// Whether anything at or below `path` is not known to be older than `unix_ns`.
pub fn may_be_written_since(fs: &dyn Fs, path: &Path, unix_ns: i128) -> bool {
    match fs.metadata(path) {
        Ok(found) if found.kind == FileKind::Dir => match fs.walk(path, NAMES_MAX) {
            Ok(inside) => inside.iter().any(|(_, found)| found.modified_unix_ns >= unix_ns),
            Err(_) => true,
        },
        Ok(found) => found.modified_unix_ns >= unix_ns,
        Err(error) => error.kind() != std::io::ErrorKind::NotFound,
    }
}

/// The endings that logrotate gives to old text logs.
const COMPRESSED: [&str; 4] = ["gz", "xz", "zst", "bz2"];

/// Whether `path` is a program's text log. RocksDB calls its write-ahead logs `*.log` too.
pub fn is_text_log(fs: &dyn Fs, path: &Path) -> bool {
    let mut head = [0; 256];
    let mut is_text = || {
        let read = fs.open(path, OpenMode::Read).ok()?.read_at(0, &mut head).ok()?;
        Some(!head.iter().take(read).any(|byte| matches!(byte, 0..=6)))
    };
    let is_compressed = path.extension().is_some_and(|end| COMPRESSED.iter().any(|it| end == *it));
    has_name_of_text_log(path) && (is_compressed || is_text() == Some(true))
}

/// Whether `path` is named like `app.log`, or like a rotated one such as `app.log.1.gz` or `app.log-20260131`.
pub fn has_name_of_text_log(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let unpacked = name.rsplit_once('.').filter(|(_, ending)| COMPRESSED.contains(ending));
    let name = unpacked.map_or(&*name, |(rest, _)| rest);
    let unnumbered =
        name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.' || it == '-');
    let Some((stem, ending)) = unnumbered.rsplit_once('.') else { return false };
    ["log", "out", "err"].contains(&ending) && !stem.is_empty() && stem.parse::<u64>().is_err()
}

/// Whether `path`, in the directory of a log of `format`, is a file of the application and no Raft state.
pub fn is_application_file(format: Format, path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let mut state_copies = all().filter_map(|server| server.files.state_copy);
    let is_state_copy =
        state_copies.any(|(copy, _)| name == copy || name.strip_suffix("-wal") == Some(copy));
    is_of_application(format, path) && !is_state_copy
}
