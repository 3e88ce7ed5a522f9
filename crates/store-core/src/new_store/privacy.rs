//! Nobody can read a copy who could not read the original. Often only a directory keeps other users out, so the
//! mode of a file does not say who that is.

use std::io;
use std::path::Path;

use raftlog_vfs::{FileKind, Fs, Metadata, Owner};
use serde::{Deserialize, Serialize};

/// The permissions of a file's group.
pub const GROUP_BITS: u32 = 0o070;
const OTHER_BITS: u32 = 0o007;
/// What [`allowed_mode`] returns if a copy is guarded as well as its original.
pub const ALL_BITS: u32 = 0o7777;
/// The user id of root.
pub const ROOT: u32 = 0;

/// A file or directory that not everybody may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Guard {
    /// The owner, whom it admits.
    user: u32,
    /// The group that it also admits.
    group: Option<u32>,
}

impl Guard {
    /// Stands for a directory that cannot be examined.
    const UNKNOWN: Guard = Guard { user: u32::MAX, group: None };

    /// `None` if everybody may read the file, or enter the directory.
    pub fn of(found: &Metadata) -> Option<Guard> {
        let admitted = found.mode & if found.kind == FileKind::Dir { 0o111 } else { 0o444 };
        let group = (admitted & GROUP_BITS != 0).then_some(found.owner.gid);
        let is_public = group.is_some() && admitted & OTHER_BITS != 0;
        (!is_public).then_some(Guard { user: found.owner.uid, group })
    }

    /// Whether this guard keeps out everybody whom `other` keeps out. No mode keeps out root or the copy's `owner`.
    fn replaces(self, other: Guard, owner: Owner) -> bool {
        let admits_no_new_user = [other.user, owner.uid, ROOT].contains(&self.user);
        let admits_no_new_group = self.group.is_none() || self.group == other.group;
        self != Guard::UNKNOWN && admits_no_new_user && admits_no_new_group
    }
}

/// The mode bits that a copy with this `owner` may have, given what guards its original and what guards it.
pub fn allowed_mode(of_original: &[Guard], of_copy: &[Guard], owner: Owner) -> u32 {
    let mut allowed = ALL_BITS;
    for guard in of_original {
        if of_copy.iter().any(|kept| kept.replaces(*guard, owner)) {
            continue;
        }
        allowed &= !OTHER_BITS;
        if guard.group != Some(owner.gid) {
            allowed &= !GROUP_BITS;
        }
    }
    allowed
}

/// The metadata of `path`, with the mode that a copy without its access control list may have.
pub(super) fn plain_metadata(fs: &dyn Fs, path: &Path) -> io::Result<Metadata> {
    let found = fs.metadata(path)?;
    Ok(Metadata { mode: plain_mode(fs, path, found.mode), ..found })
}

/// The mode that a copy without the access control list of `path` may have, if `path` has this `mode`.
pub fn plain_mode(fs: &dyn Fs, path: &Path, mode: u32) -> u32 {
    fs.acl(path).map_or(mode, |acl| acl.plain_mode(mode))
}

/// Gives `copy` the owner and the permissions of `original`, as far as the `allowed` mode bits go.
///
/// # Errors
/// If the owner cannot be set, which only root can do. The copy then stays private, as it was created.
pub fn copy_access(fs: &dyn Fs, original: &Path, copy: &Path, allowed: u32) -> io::Result<()> {
    let found = plain_metadata(fs, original)?;
    fs.hand_over(copy, found.owner, found.mode & allowed)?;
    match fs.acl(original) {
        Some(acl) if allowed == ALL_BITS => fs.set_acl(copy, &acl),
        _ => Ok(()),
    }
}

/// The guards among the directories above `path`, which need not exist. Links are resolved.
pub fn guards_above(fs: &dyn Fs, path: &Path) -> Vec<Guard> {
    let mut places = path.ancestors().chain([Path::new(".")]).enumerate();
    let Some((missing, real)) =
        places.find_map(|(missing, place)| Some((missing, fs.canonicalize(place).ok()?)))
    else {
        return vec![Guard::UNKNOWN];
    };
    let directories = real.ancestors().skip(usize::from(missing == 0));
    let guard =
        |dir| plain_metadata(fs, dir).map_or(Some(Guard::UNKNOWN), |found| Guard::of(&found));
    directories.filter_map(guard).collect()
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
        match fs.walk_node(&path, NAMES_MAX) {
            Ok(below) if below.is_empty() => {}
            Ok(below) => guards
                .extend(below.iter().map(|(_, found)| found).chain([&top]).filter_map(Guard::of)),
            Err(_) => guards.push(Guard::UNKNOWN),
        }
    }
    guards
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_admits_no_new_user_or_group() {
        let owner = Owner { uid: 10, gid: 20 };
        let private = |user| Guard { user, group: None };
        let shared = |user, group| Guard { user, group: Some(group) };
        for (of_original, of_copy, expected) in [
            (private(10), None, 0o600),
            (private(10), Some(private(10)), 0o644),
            (private(10), Some(private(ROOT)), 0o644),
            (private(10), Some(private(11)), 0o600),
            (private(10), Some(shared(10, 20)), 0o600),
            (shared(10, 20), None, 0o640),
            (shared(10, 21), None, 0o600),
            (shared(10, 21), Some(shared(10, 21)), 0o644),
            (shared(10, 21), Some(shared(11, 21)), 0o600),
            (Guard::UNKNOWN, Some(Guard::UNKNOWN), 0o600),
        ] {
            let mode = 0o644 & allowed_mode(&[of_original], of_copy.as_slice(), owner);
            assert_eq!(mode, expected, "{of_original:?}, {of_copy:?}");
        }
    }
}
