//! Compares and converts the paths that a node records of its own files.

use std::path::{Component, Path, PathBuf};

use raftlog_vfs::{FileKind, Fs, parent_of};

/// The absolute path without links, as far as it exists.
pub fn resolved(fs: &dyn Fs, path: &Path) -> PathBuf {
    match (fs.canonicalize(path), path.file_name()) {
        (Ok(real), _) => real,
        (Err(_), Some(name)) => resolved(fs, parent_of(path)).join(name),
        (Err(_), None) => path.to_owned(),
    }
}

/// Like [`resolved`], but a link in the last component stays.
pub fn in_resolved_dir(fs: &dyn Fs, path: &Path) -> PathBuf {
    match path.file_name() {
        Some(name) => resolved(fs, parent_of(path)).join(name),
        None => resolved(fs, path),
    }
}

/// The absolute path with its links as they are, unless a `..` depends on them.
pub fn absolute(fs: &dyn Fs, path: &Path) -> PathBuf {
    if leads_up(path) {
        return in_resolved_dir(fs, path);
    }
    let current_dir = fs.canonicalize(Path::new(".")).unwrap_or_default();
    current_dir.join(path).components().collect()
}

/// The absolute form of `path`. A file that moves with the absolute path `fastlog` is spelled with the same
/// links as that.
pub fn spelled_like(fs: &dyn Fs, fastlog: &Path, path: &Path) -> PathBuf {
    let dir = parent_of(fastlog);
    match in_resolved_dir(fs, path).strip_prefix(resolved(fs, dir)) {
        Ok(below) => dir.join(below),
        Err(_) => absolute(fs, path),
    }
}

/// Whether `path` contains `..`.
pub fn leads_up(path: &Path) -> bool {
    path.components().any(|part| part == Component::ParentDir)
}

/// Whether both paths lead to one name in one directory, which may be mounted in two places. Two hard
/// links are not the same, because `cp -al` makes a copy of them.
pub fn is_same_place(fs: &dyn Fs, one: &Path, other: &Path) -> bool {
    let one = resolved(fs, one);
    let other = resolved(fs, other);
    let is_same_dir = |one: &Path, other: &Path| match (fs.metadata(one), fs.metadata(other)) {
        (Ok(one), Ok(other)) => one.kind == FileKind::Dir && one.identity == other.identity,
        _ => false,
    };
    if one == other || is_same_dir(&one, &other) {
        return true;
    }
    one.file_name() == other.file_name() && is_same_dir(parent_of(&one), parent_of(&other))
}

/// The relative path from `dir` to `path`. Both are absolute, or relative to one directory.
pub fn relative(dir: &Path, path: &Path) -> PathBuf {
    let mut relative = PathBuf::new();
    for ancestor in dir.ancestors() {
        if let Ok(below) = path.strip_prefix(ancestor) {
            relative.push(below);
            break;
        }
        relative.push("..");
    }
    relative
}

/// Follows `relative` from the absolute path `dir`, which need not exist.
pub fn follow(dir: &Path, relative: &Path) -> PathBuf {
    let mut path = dir.to_owned();
    for part in relative.components() {
        if part == Component::ParentDir {
            path.pop();
        } else {
            path.push(part);
        }
    }
    path
}

/// `path` with `suffix` appended to its last component.
pub(crate) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(suffix);
    path.with_file_name(name)
}
