//! Writes and checks the placeholder, and swaps it with the old log: step 2 of an import.
//!
//! The path of the old log must never be empty, because the old program would create an empty log
//! there, and could then vote twice.

use std::path::Path;

use crate::error::{Error, warn};
use crate::files::{Files, IMPORTED, IMPORTING, copy_bytes, failed};
use raftlog_store_core::io::files::has_bytes_at;
use raftlog_store_core::io::paths::{absolute, in_resolved_dir, resolved};
use raftlog_store_core::io::shell::with_suffix;
use raftlog_store_core::target::placeholder::{self, Placeholder};
use raftlog_store_core::target::{Ownership, imported};
use raftlog_vfs::{OpenMode, parent_of};

/// Fails if the old log, which is now at the given path, was used after it was compared.
type CheckUnused<'c> = &'c dyn Fn(&Path) -> Result<(), Error>;

impl Files<'_> {
    /// Refuses a placeholder at `old` that names an existing log other than `new`. If the named log
    /// is gone, the placeholder is accepted, because the log may have been moved to `new`.
    pub(crate) fn refuse_other_log(self, old: &Path, new: &Path) -> Result<(), Error> {
        let fs = self.0.as_ref();
        let Some(found) = Placeholder::at(fs, old) else { return Ok(()) };
        let is_gone = fs.metadata(&found.fastlog).is_err();
        // A mount point remains when its log is moved.
        if found.leads_to(fs, new) || is_gone || !self.holds_store(&found.fastlog)? {
            return Ok(());
        }
        let what = format!(
            "expected that this log has moved to {}, but it has moved to {}. Open that log: with \
             an older copy the node could vote twice. If the log was copied after the node last \
             ran, and has moved for good, rename the old one",
            new.display(),
            found.fastlog.display()
        );
        Err(Error::Import { path: old.to_owned(), what })
    }

    /// Writes at `path` the placeholder that says that the log `old` is now `new`.
    pub(crate) fn write_placeholder(
        self,
        path: &Path,
        old: &Path,
        new: &Path,
        import_number: Option<u64>,
    ) -> Result<(), Error> {
        let bytes = placeholder::bytes_for(self.0.as_ref(), old, new, import_number);
        self.replace(path, |file| file.write_at(0, &bytes))
    }

    /// Writes the placeholder at `old` again, if it or its FastLog `new` has moved.
    pub(crate) fn update_placeholder(self, old: &Path, new: &Path) -> Result<(), Error> {
        let fs = self.0.as_ref();
        let Some(found) = Placeholder::at(fs, old) else { return Ok(()) };
        let bytes = placeholder::bytes_for(fs, old, new, found.import_number);
        if fs.read_link(old).is_ok() || has_bytes_at(fs, old, 0, &bytes)? {
            return Ok(());
        }
        let ownership = Ownership::of(fs, old)?;
        self.replace(old, |file| file.write_at(0, &bytes))?;
        Ok(ownership.apply(fs, old)?)
    }

    /// Warns if a link leads from the node's directory to an old log outside it. If that directory is a
    /// trial copy, the import replaces the log of the original node.
    fn warn_of_link(self, old: &Path, new: &Path, kept: &Path) {
        let fs = self.0.as_ref();
        let node = parent_of(new);
        let real = in_resolved_dir(fs, old);
        let is_in_node = absolute(fs, old).starts_with(absolute(fs, node));
        if is_in_node && !real.starts_with(resolved(fs, node)) {
            let what = format!(
                "this log lies behind a symbolic link, and is replaced by a placeholder. If {} is \
                 a trial copy, roll it back before you delete it. The old log is kept as {}",
                node.display(),
                in_resolved_dir(fs, kept).display()
            );
            warn(&real, &what);
        }
    }

    /// Puts the placeholder for the FastLog `new` at `old`. The old log is kept as `NAME.imported`, or
    /// at `state` if the state machine continues with it.
    ///
    /// `check_unused` is called before and after the swap. If it fails, the old log stays at `old`.
    pub(crate) fn retire(
        self,
        old: &Path,
        new: &Path,
        state: Option<&Path>,
        is_own_store: bool,
        check_unused: CheckUnused<'_>,
    ) -> Result<(), Error> {
        let fs = self.0.as_ref();
        let kept = match state {
            Some(state) => state.to_owned(),
            None => self.name_to_keep(old, IMPORTED)?,
        };
        self.warn_of_link(old, new, &kept);
        self.discard_empty_dir(&kept)?;
        let import_number = if is_own_store { imported::number(old, &kept) } else { None };
        // The next start must read the placeholder, even if root has run the import.
        let ownership = Ownership::of(fs, old)?;

        // The placeholder is written under the name that the old log gets in the swap.
        self.write_placeholder(&kept, old, new, import_number)?;
        ownership.apply(fs, &kept)?;
        if self.swap_with_placeholder(old, &kept, check_unused)? {
            return Ok(());
        }

        // This file system cannot swap names, so the old log is copied and then overwritten.
        self.discard(&kept)?;
        // The old program may continue after a power cut, so a copy for the state machine keeps a
        // temporary name until step 3, like the copy of the log.
        let copy = if state.is_some() { with_suffix(&kept, IMPORTING) } else { kept };
        self.keep_copy(old, &copy, check_unused)?;
        self.write_placeholder(old, old, new, import_number)?;
        Ok(ownership.apply(fs, old)?)
    }

    /// Swaps the old log with the placeholder at `kept`. Returns `false` if the file system cannot. If
    /// the old log was used, the swap is undone and the placeholder is removed.
    fn swap_with_placeholder(
        self,
        old: &Path,
        kept: &Path,
        check_unused: CheckUnused<'_>,
    ) -> Result<bool, Error> {
        if let Err(was_used) = check_unused(old) {
            self.discard(kept)?;
            return Err(was_used);
        }
        if !self.exchange(old, kept)? {
            return Ok(false);
        }
        if let Err(was_used) = check_unused(kept) {
            self.exchange(old, kept)?;
            self.discard(kept)?;
            return Err(was_used);
        }
        Ok(true)
    }

    /// Copies the file `old` to `copy`. If the old log was used meanwhile, the copy is removed.
    fn keep_copy(
        self,
        old: &Path,
        copy: &Path,
        check_unused: CheckUnused<'_>,
    ) -> Result<(), Error> {
        let source = self.0.open(old, OpenMode::Read).map_err(failed("open", old))?;
        self.replace(copy, |file| copy_bytes(source.as_ref(), file))?;
        self.copy_permissions(old, copy)?;
        if let Err(was_used) = check_unused(old) {
            self.discard(copy)?;
            return Err(was_used);
        }
        Ok(())
    }
}
