//! Gives each file of a source its name in the archive.
//!
//! An archive holds only names that every tar and every release of raftlog can read. A file with any
//! other name may still be one that its server needs, so it is packed under a substitute, and
//! the manifest records its own path.

use std::path::{Path, PathBuf};

use raftlog_vfs::Fs;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::archive::check_name;
use crate::backup::manifest::DATA_NAME;

/// With its digest, a substitute then fits into any header.
const KEPT_CHARS_MAX: usize = 60;

pub(super) struct MemberName {
    pub name: String,
    /// The path below the source, if the last component of `name` is a substitute.
    pub own_path: Option<PathBuf>,
}

/// The name of the file that lies at `below` in the directory `root`.
pub(super) fn member_name(fs: &dyn Fs, root: &Path, below: &Path) -> MemberName {
    let mut member = MemberName { name: DATA_NAME.to_owned(), own_path: None };
    let mut reached = PathBuf::new();
    for part in below {
        reached.push(part);
        let own = part.to_str().map(|part| format!("{}/{part}", member.name));
        let own = own.filter(|name| check_name(name).is_ok());
        member = MemberName {
            own_path: own.is_none().then(|| reached.clone()),
            name: own.unwrap_or_else(|| substitute(fs, root, &reached, &member.name)),
        };
    }
    member
}

/// The plain characters of the name and a digest of its path: in `parent`, or at the top if the name
/// of `parent` leaves no room.
fn substitute(fs: &dyn Fs, root: &Path, below: &Path, parent: &str) -> String {
    let plain = |c: char| if c.is_ascii_graphic() && c != '\\' { c } else { '_' };
    let own = below.file_name().unwrap_or_default().to_string_lossy();
    let kept: String = own.chars().map(plain).take(KEPT_CHARS_MAX).collect();
    let with_seed = |seed| {
        let digest = xxh3_64_with_seed(below.as_os_str().as_encoded_bytes(), seed);
        let inside = |dir: &str| format!("{dir}/{kept}~{digest:016x}");
        inside(if check_name(&inside(parent)).is_ok() { parent } else { DATA_NAME })
    };
    // A directory that tar has unpacked has the substitutes of its backup.
    let is_free = |name: &String| {
        let below = Path::new(name).strip_prefix(DATA_NAME);
        below.is_ok_and(|below| fs.symlink_metadata(&root.join(below)).is_err())
    };
    (0..u64::MAX).map(with_seed).find(is_free).unwrap_or_default()
}
