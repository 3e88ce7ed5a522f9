//! Nobody can read a copy who could not read the original. Often only a directory keeps other users out, so the
//! mode of a file does not say who that is.

use std::path::Path;

use raftlog_vfs::{FileKind, Fs, Metadata, Owner};

const GROUP_BITS: u32 = 0o070;
const OTHER_BITS: u32 = 0o007;
const ALL_BITS: u32 = 0o7777;

/// A file or directory that not everybody may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guard {
    /// It admits only its owner.
    Private,
    /// It also admits this group.
    Group(u32),
}

impl Guard {
    /// `None` if everybody may read the file, or enter the directory.
    pub fn of(found: &Metadata) -> Option<Guard> {
        let admitted = found.mode & if found.kind == FileKind::Dir { 0o111 } else { 0o444 };
        if admitted & GROUP_BITS == 0 {
            return Some(Guard::Private);
        }
        (admitted & OTHER_BITS == 0).then_some(Guard::Group(found.owner.gid))
    }
}

/// The mode bits that a copy with this `owner` may have, given what guards its original and what guards it.
pub fn allowed_mode(of_original: &[Guard], of_copy: &[Guard], owner: Owner) -> u32 {
    let mut allowed = ALL_BITS;
    for guard in of_original {
        if of_copy.contains(guard) || of_copy.contains(&Guard::Private) {
            continue;
        }
        allowed &= !OTHER_BITS;
        if *guard != Guard::Group(owner.gid) {
            allowed &= !GROUP_BITS;
        }
    }
    allowed
}

/// The guards among the directories above `path`, which need not exist. Links are resolved.
pub fn guards_above(fs: &dyn Fs, path: &Path) -> Vec<Guard> {
    let mut places = path.ancestors().chain([Path::new(".")]).enumerate();
    let Some((missing, real)) =
        places.find_map(|(missing, place)| Some((missing, fs.canonicalize(place).ok()?)))
    else {
        return vec![Guard::Private];
    };
    let directories = real.ancestors().skip(usize::from(missing == 0));
    directories
        .filter_map(|dir| fs.metadata(dir).map_or(Some(Guard::Private), |found| Guard::of(&found)))
        .collect()
}

/// The guards in the subdirectories of `dir`, without those of raftlog and of the file system.
pub(super) fn guards_within(fs: &dyn Fs, dir: &Path) -> Vec<Guard> {
    const NAMES_MAX: usize = 10_000;
    let mut guards = Vec::new();
    for path in fs.list(dir).unwrap_or_default() {
        let name = path.file_name().unwrap_or_default();
        let is_foreign = name == "lost+found" || name.as_encoded_bytes().starts_with(b".");
        let found = fs.symlink_metadata(&path).ok();
        let Some(top) = found.filter(|found| found.kind == FileKind::Dir && !is_foreign) else {
            continue;
        };
        match fs.walk(&path, NAMES_MAX) {
            Ok(below) if below.is_empty() => {}
            Ok(below) => guards
                .extend(below.iter().map(|(_, found)| found).chain([&top]).filter_map(Guard::of)),
            Err(_) => guards.push(Guard::Private),
        }
    }
    guards
}
