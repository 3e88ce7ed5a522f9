//! The temporary names of a target.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use xxhash_rust::xxh3::xxh3_64;

use super::PARTIAL_SUFFIX;

/// The longest file name that the file systems of Linux take.
const NAME_BYTES_MAX: usize = 255;

/// The name under which `target` is written.
pub fn partial_of(target: &Path) -> PathBuf {
    beside(target, PARTIAL_SUFFIX)
}

/// `target` with `suffix`. If that is too long, a hash of the name replaces its end, so that two
/// targets still differ, and the next run finds what this one left.
pub(super) fn beside(target: &Path, suffix: &str) -> PathBuf {
    let mut name = target.file_name().map_or_else(OsString::new, OsString::from);
    if name.len() + suffix.len() > NAME_BYTES_MAX {
        let hash = format!("-{:016x}", xxh3_64(name.as_encoded_bytes()));
        let mut start = name.to_string_lossy().into_owned();
        while start.len() + hash.len() + suffix.len() > NAME_BYTES_MAX && start.pop().is_some() {}
        name = (start + &hash).into();
    }
    name.push(suffix);
    target.with_file_name(name)
}
