//! The files of a node as a map, and what each action means for that map. Nothing here uses the executor.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};

use raftlog::model::change::Action;
use raftlog::vfs::{FileKind, Fs, OpenMode};

/// The contents of each file.
pub type Files = BTreeMap<PathBuf, Vec<u8>>;

/// All files at or below `top`, also those that raftlog keeps.
pub fn read(fs: &dyn Fs, top: &str) -> Files {
    let found = fs.walk(top.as_ref(), 1000).unwrap_or_default().into_iter();
    let contents = |(path, found): (PathBuf, raftlog::vfs::Metadata)| {
        let mut bytes = vec![0; found.size_bytes as usize];
        fs.open(&path, OpenMode::Read).unwrap().read_at(0, &mut bytes).unwrap();
        (path, bytes)
    };
    found.filter(|(_, found)| found.kind == FileKind::File).map(contents).collect()
}

/// Creates a file and its parents, without a sync.
pub fn write(fs: &dyn Fs, path: &Path, bytes: &[u8]) {
    for dir in Vec::from_iter(path.ancestors().skip(1)).into_iter().rev() {
        let _may_exist = fs.create_dir(dir);
    }
    fs.open(path, OpenMode::CreateNew).unwrap().write_at(0, bytes).unwrap();
}

/// The files at or below `from`, as if that were at `to`.
pub fn moved(files: &Files, from: &Path, to: &Path) -> Files {
    let place = |path: &Path| Some(to.iter().chain(path.strip_prefix(from).ok()?).collect());
    files.iter().filter_map(|(path, bytes)| Some((place(path)?, bytes.clone()))).collect()
}

/// The files after these `actions`.
pub fn after(before: &Files, actions: &[Action]) -> Files {
    let (mut kept, mut added) = (before.clone(), Files::new());
    let mut remove = |top: &Path| kept.retain(|path, _| !path.starts_with(top));
    for action in actions {
        match action {
            Action::Install { new, at } => {
                remove(at);
                added.extend(moved(before, new, at));
            }
            Action::SetAside(path) => remove(path),
            Action::Move { from, to } => {
                remove(from);
                remove(to);
                added.extend(moved(before, from, to));
            }
            Action::Patch { file, offset, bytes } => {
                let edited = added.entry(file.clone()).or_insert(before[file].clone());
                edited[*offset as usize..][..bytes.len()].copy_from_slice(bytes);
            }
            Action::Truncate { file, len } => {
                added.entry(file.clone()).or_insert(before[file].clone()).truncate(*len as usize);
            }
            Action::Write { file, bytes } => drop(added.insert(file.clone(), bytes.clone())),
            Action::Decompress { file, to } => {
                remove(file);
                let mut bytes = Vec::new();
                flate2::read::GzDecoder::new(&*before[file]).read_to_end(&mut bytes).unwrap();
                added.insert(to.clone(), bytes);
            }
            Action::SetOwner { .. } => {}
            other => panic!("the crash tests need a case for {other:?}"),
        }
    }
    kept.extend(added);
    kept
}

/// The paths at which two sets of files differ.
pub fn differences<'f>(one: &'f Files, other: &'f Files) -> Vec<&'f PathBuf> {
    let only_in_other = other.keys().filter(|path| !one.contains_key(*path));
    one.keys().filter(|path| one.get(*path) != other.get(*path)).chain(only_in_other).collect()
}
