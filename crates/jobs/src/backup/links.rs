//! The symbolic links that an archive stores: those that stay inside its source.
//!
//! A stored target is relative, has `..` only at its beginning, and climbs no higher than the top of the
//! source. The directories above a link are real ones, so the link leads to a path inside, whatever other
//! links lie on its way. A later `..` would depend on those links.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::{Component, Path, PathBuf};

use data_encoding::HEXLOWER;
use raftlog_model::FaultKind;
use raftlog_store::target::{CHANGES_FOLDER, INSIDE};
use raftlog_vfs::{Fs, Owner, parent_of};

use crate::backup::manifest::{LinkLine, NAMES_MAX};
use crate::backup::own_paths::OwnPaths;
use crate::live::link_target;

/// The longest target that Linux accepts.
const TARGET_BYTES_MAX: usize = 4095;

/// A link that stays inside its source.
#[derive(Clone, Debug)]
pub(super) struct Link {
    /// Its name in the archive.
    pub name: String,
    /// Its path below the source.
    pub below: PathBuf,
    pub target: PathBuf,
    pub owner: Owner,
}

impl Link {
    pub fn target_bytes(&self) -> &[u8] {
        self.target.as_os_str().as_encoded_bytes()
    }

    pub fn line(&self) -> LinkLine {
        let is_text = self.target.to_str().is_some();
        LinkLine {
            path: self.name.clone(),
            target: self.target.to_string_lossy().into_owned(),
            target_hex: (!is_text).then(|| HEXLOWER.encode(self.target_bytes())),
            uid: self.owner.uid,
            gid: self.owner.gid,
        }
    }
}

/// Checks the targets of the links in a manifest. `paths` has checked where the links themselves are.
pub(super) fn read(lines: &[LinkLine], paths: &OwnPaths) -> Result<Vec<Link>, FaultKind> {
    if lines.len() > NAMES_MAX {
        let (value, limit) = (lines.len() as u64, NAMES_MAX as u64);
        return Err(FaultKind::Bounds { what: "the number of links", value, limit });
    }
    let read_one = |line: &LinkLine| {
        let bytes = match &line.target_hex {
            Some(digits) => HEXLOWER.decode(digits.as_bytes()).unwrap_or_default(),
            None => line.target.clone().into_bytes(),
        };
        let (below, target) = (paths.of(&line.path), PathBuf::from(OsString::from_vec(bytes)));
        if !can_be_stored(below, &target) {
            return Err(FaultKind::Field {
                what: "a symbolic link in the manifest",
                expected: "a relative target inside the backup".to_owned(),
                found: format!("{:?}, which leads to {target:?}", line.path),
            });
        }
        let owner = Owner { uid: line.uid, gid: line.gid };
        Ok(Link { name: line.path.clone(), below: below.to_owned(), target, owner })
    };
    lines.iter().map(read_one).collect()
}

/// Whether a link at `below` may have this `target`. See the [module](self).
fn can_be_stored(below: &Path, target: &Path) -> bool {
    let bytes = target.as_os_str().as_encoded_bytes();
    let is_path = (1..=TARGET_BYTES_MAX).contains(&bytes.len()) && !bytes.contains(&0);
    // raftlog writes into these folders.
    let is_reserved = below.ends_with(CHANGES_FOLDER) || below.ends_with(INSIDE);
    let climbs = climbs_of(target);
    let only_descends = steps(target).skip(climbs).all(|step| matches!(step, Component::Normal(_)));
    is_path && !is_reserved && only_descends && climbs < below.iter().count()
}

fn steps(target: &Path) -> impl Iterator<Item = Component<'_>> {
    target.components().filter(|step| *step != Component::CurDir)
}

/// How many times `..` begins `target`.
fn climbs_of(target: &Path) -> usize {
    steps(target).take_while(|step| *step == Component::ParentDir).count()
}

/// The path below the source to which the link at `below` leads, if it is stored with this `target`.
pub(super) fn reached_below(below: &Path, target: &Path) -> PathBuf {
    let climbs = climbs_of(target);
    let dir = below.ancestors().nth(climbs + 1).unwrap_or(Path::new(""));
    dir.components().chain(steps(target).skip(climbs)).collect()
}

/// The target to store for the link at `below` in `root`, whose target is `written`. `None` if the link
/// leaves `root`. An absolute target becomes relative, so that a restored copy does not lead into the
/// original.
pub(super) fn target_inside(
    fs: &dyn Fs,
    root: &Path,
    below: &Path,
    written: &Path,
) -> Option<PathBuf> {
    let dir = below.parent()?;
    if can_be_stored(below, written) && climbs_as_listed(fs, root, dir, climbs_of(written)) {
        return Some(written.to_owned());
    }
    let (top, reached) = (fs.canonicalize(root).ok()?, root.join(dir).join(written));
    // The last name may be missing, or may be another link.
    let in_parent = || Some(fs.canonicalize(parent_of(&reached)).ok()?.join(reached.file_name()?));
    let spellings = [Some(written.to_owned()), in_parent(), fs.canonicalize(&reached).ok()];
    spellings.into_iter().flatten().find_map(|spelling| {
        let inside = spelling.strip_prefix(&top).ok()?;
        let is_plain = inside.components().all(|step| step != Component::ParentDir);
        Some(link_target(dir, inside)).filter(|target| is_plain && can_be_stored(below, target))
    })
}

/// Whether `..` leads from `dir` to the directory that the archive has above it. It does not if the
/// backup has followed a link to another disk.
fn climbs_as_listed(fs: &dyn Fs, root: &Path, dir: &Path, climbs: usize) -> bool {
    let Some(listed) = dir.ancestors().nth(climbs) else { return false };
    let mut actual = root.join(dir);
    actual.extend(std::iter::repeat_n(Component::ParentDir, climbs));
    climbs == 0 || fs.canonicalize(&actual).ok() == fs.canonicalize(&root.join(listed)).ok()
}
