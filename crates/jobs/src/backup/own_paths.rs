//! The paths that the members of an archive had in their source, which differ from their names
//! wherever [`names`](super::names) has made a substitute.

use std::collections::{HashMap, HashSet};
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use raftlog_model::FaultKind;

use crate::backup::codec::{MemberOrder, check_line_name};
use crate::backup::manifest::{MANIFEST_BYTES_MAX, Manifest};

/// A directory's path is recorded once, but repeated for all that is in it.
const TOTAL_BYTES_MAX: u64 = 4 * MANIFEST_BYTES_MAX;

/// Paths below the source, by the name of the member. It has only those that differ.
#[derive(Debug, Default)]
pub(super) struct OwnPaths(HashMap<String, PathBuf>);

/// A path as the manifest records it.
pub(super) fn encode(below: &Path) -> String {
    HEXLOWER.encode(below.as_os_str().as_encoded_bytes())
}

/// `None` unless the path stays below the directory that it is joined to.
fn decode(digits: &str) -> Option<PathBuf> {
    let bytes = HEXLOWER.decode(digits.as_bytes()).ok()?;
    let is_name = |part: &[u8]| !matches!(part, b"" | b"." | b"..") && !part.contains(&0);
    let is_below = bytes.split(|byte| *byte == b'/').all(is_name);
    is_below.then(|| OsString::from_vec(bytes).into())
}

fn fault(member: &str) -> FaultKind {
    FaultKind::Field {
        what: "a link or an original path in the manifest",
        expected: "a unique relative path in a listed directory".to_owned(),
        found: format!("an invalid path for {member:?}"),
    }
}

impl OwnPaths {
    /// Checks the original paths, and the paths of the links, in a manifest whose other lines are valid.
    pub fn read(manifest: &Manifest) -> Result<OwnPaths, FaultKind> {
        let (mut paths, mut order, mut total) = (OwnPaths::default(), MemberOrder::default(), 0);
        let recorded = &manifest.original_paths;
        let links: Vec<&str> = manifest.links.iter().map(|line| line.path.as_str()).collect();
        if recorded.is_empty() && links.is_empty() {
            return Ok(paths);
        }
        links.iter().try_for_each(|name| check_line_name(name))?;
        let others = std::iter::from_fn(|| order.next(manifest)).map(|line| line.name());
        for member in others.chain(links.iter().copied()) {
            let Some((parent, name)) = member.rsplit_once('/') else { continue };
            let own = match (recorded.get(member), paths.0.get(parent)) {
                (Some(digits), _) => decode(digits).ok_or_else(|| fault(member))?,
                (None, Some(parent)) => parent.join(name),
                (None, None) => continue,
            };
            total += own.as_os_str().len() as u64;
            if total > TOTAL_BYTES_MAX {
                let what = "the length of all original paths";
                return Err(FaultKind::Bounds { what, value: total, limit: TOTAL_BYTES_MAX });
            }
            paths.0.insert(member.to_owned(), own);
        }
        paths.check_tree(manifest, &links)?;
        Ok(paths)
    }

    /// Checks that a restore could create every path. Each parent is a listed directory and no path
    /// occurs twice, so no path leads through one of the `links`.
    fn check_tree(&self, manifest: &Manifest, links: &[&str]) -> Result<(), FaultKind> {
        let directories = manifest.directories.iter().map(|line| line.path.as_str());
        let parents: HashSet<&Path> =
            directories.clone().map(|name| self.of(name)).chain([Path::new("")]).collect();
        let mut taken = HashSet::new();
        let files = manifest.files.iter().map(|line| line.path.as_str());
        // The backup of a single file has no directory for a link.
        if manifest.directories.is_empty()
            && let Some(link) = links.first()
        {
            return Err(fault(link));
        }
        for member in directories.chain(files).chain(links.iter().copied()) {
            let own = self.of(member);
            let has_parent = own.parent().is_none_or(|parent| parents.contains(parent));
            if !has_parent || !taken.insert(own) {
                return Err(fault(member));
            }
        }
        Ok(())
    }

    /// The path below the source of a `member` that the manifest lists.
    pub fn of<'p>(&'p self, member: &'p str) -> &'p Path {
        let (_data, below) = member.split_once('/').unwrap_or_default();
        self.0.get(member).map_or(Path::new(below), PathBuf::as_path)
    }

    /// The same below `root`.
    pub fn below(&self, root: &Path, member: &str) -> PathBuf {
        let mut path = root.to_owned();
        path.extend(self.of(member));
        path
    }
}
