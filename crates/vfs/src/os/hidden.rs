//! NFS and FUSE cannot delete a file that is open, so they give it a hidden name until it is closed.
//! Such a file counts as deleted, as it does on any other file system.

use std::path::Path;
use std::{fs, io};

/// The prefix of each kind of name, and the number of hexadecimal digits that follow it.
const NAMES: [(&str, usize); 2] = [(".nfs", 24), (".fuse_hidden", 16)];

pub(super) fn is_deleted(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().as_encoded_bytes();
    NAMES.iter().any(|(prefix, count)| {
        let digits = name.strip_prefix(prefix.as_bytes()).unwrap_or_default();
        digits.len() == *count && digits.iter().all(u8::is_ascii_hexdigit)
    })
}

/// Removes a directory that is listed as empty. A crash may have left hidden names in it.
pub(super) fn remove_dir(dir: &Path) -> io::Result<()> {
    let refusal = match fs::remove_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => error,
        result => return result,
    };
    let mut deleted = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if !is_deleted(&path) {
            return Err(refusal);
        }
        deleted.push(path);
    }
    for path in deleted {
        let _next_call_reports_it = fs::remove_file(path);
    }
    fs::remove_dir(dir)
}
