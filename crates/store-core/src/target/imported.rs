//! The old store that an import keeps as `NAME.imported`, `NAME.imported.2` and so on. An export
//! starts from a copy of that store.

use std::path::{Path, PathBuf};

use crate::api::{StoreError, io_error};
use crate::io::files::bytes_at;
use crate::io::shell::with_suffix;
use crate::target::placeholder;
use raftlog_vfs::{Fs, parent_of};

/// Follows the name of the old store.
pub const SUFFIX: &str = ".imported";

/// 1 for `OLD.imported`, 2 for `OLD.imported.2` and so on.
pub fn number(old: &Path, kept: &Path) -> Option<u64> {
    let (old, kept) = (old.file_name()?.to_string_lossy(), kept.file_name()?.to_string_lossy());
    match kept.strip_prefix(&*old)?.strip_prefix(SUFFIX)? {
        "" => Some(1),
        rest => rest.strip_prefix('.')?.parse().ok().filter(|number| *number > 1),
    }
}

/// The number that `import_from` has recorded in the placeholder at `old`. `import_redb` records none,
/// because its file has only the log, and neither did earlier releases.
///
/// # Errors
/// When the placeholder cannot be read.
pub fn recorded_number(fs: &dyn Fs, old: &Path) -> Result<Option<u64>, StoreError> {
    Ok(bytes_at(fs, old, 0, placeholder::BYTES)?.and_then(|head| placeholder::import_number(&head)))
}

/// The imported store that belongs to the placeholder at `old`. The store may have been deleted.
/// `None` if nothing shows that there was one.
///
/// # Errors
/// When the placeholder or its directory cannot be read.
pub fn store_of(fs: &dyn Fs, old: &Path) -> Result<Option<PathBuf>, StoreError> {
    let names = fs.list(parent_of(old)).map_err(io_error("list", parent_of(old)))?;
    // An import takes the lowest free number, so the numbers do not show which store was used last.
    let newest = || {
        let numbered = names.iter().filter_map(|kept| Some((kept, number(old, kept)?)));
        numbered.max_by_key(|(kept, number)| (last_write(fs, kept), *number)).map(|(_, it)| it)
    };
    Ok(recorded_number(fs, old)?.or_else(newest).map(|number| match number {
        1 => with_suffix(old, SUFFIX),
        _ => with_suffix(old, &format!("{SUFFIX}.{number}")),
    }))
}

/// When the file `store`, or a file directly in that directory, was last written.
fn last_write(fs: &dyn Fs, store: &Path) -> Option<impl Ord + use<>> {
    let files = fs.list(store).unwrap_or_else(|_| vec![store.to_owned()]);
    files.iter().filter_map(|it| fs.metadata(it).ok()).map(|it| it.modified_unix_ns).max()
}
