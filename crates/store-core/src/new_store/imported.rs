//! The old store that an import keeps as `NAME.imported`, `NAME.imported.2` and so on. An export
//! starts from a copy of that store.

use std::path::{Path, PathBuf};

use crate::io::shell::with_suffix;
use crate::new_store::placeholder::Placeholder;
use raftlog_vfs::{Fs, parent_of};

/// Follows the name of the old store.
pub const SUFFIX: &str = ".imported";

/// Follows the name of the FastLog after an export.
pub const EXPORT_SUFFIX: &str = ".exported";

/// 1 for `NAME.exported`, 2 for `NAME.exported.2` and so on.
pub fn export_number(fastlog: &Path) -> Option<u64> {
    match fastlog.file_name()?.to_string_lossy().rsplit_once(EXPORT_SUFFIX)?.1 {
        "" => Some(1),
        rest => rest.strip_prefix('.')?.parse().ok(),
    }
}

/// 1 for `OLD.imported`, 2 for `OLD.imported.2` and so on.
pub fn number(old: &Path, kept: &Path) -> Option<u64> {
    let (old, kept) = (old.file_name()?.to_string_lossy(), kept.file_name()?.to_string_lossy());
    match kept.strip_prefix(&*old)?.strip_prefix(SUFFIX)? {
        "" => Some(1),
        rest => rest.strip_prefix('.')?.parse().ok().filter(|number| *number > 1),
    }
}

impl Placeholder {
    /// The imported store, which may have been deleted. `None` if nothing shows that there was one.
    pub fn imported_store(&self, fs: &dyn Fs) -> Option<PathBuf> {
        // An import takes the lowest free number, so the numbers do not show which store was used last.
        let newest = || {
            let names = fs.list(parent_of(&self.path)).ok()?;
            let numbered = names.iter().filter_map(|kept| Some((kept, number(&self.path, kept)?)));
            let newest = numbered.max_by_key(|(kept, number)| (last_write(fs, kept), *number));
            newest.map(|(_, number)| number)
        };
        Some(match self.import_number.or_else(newest)? {
            1 => with_suffix(&self.path, SUFFIX),
            number => with_suffix(&self.path, &format!("{SUFFIX}.{number}")),
        })
    }
}

/// When the file `store`, or a file directly in that directory, was last written.
fn last_write(fs: &dyn Fs, store: &Path) -> Option<impl Ord + use<>> {
    let files = fs.list(store).unwrap_or_else(|_| vec![store.to_owned()]);
    files.iter().filter_map(|it| fs.metadata(it).ok()).map(|it| it.modified_unix_ns).max()
}
