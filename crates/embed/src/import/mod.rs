//! Moves an old log to FastLog at the first start (an import), and back (an export).
//!
//! `import_redb` reads a redb log with raftlog's own reader, and begins in `from_redb`. With
//! `import_from`, the program's own store reads the log; see `own_store`. Both take three steps, so
//! that at no moment can both the old and the new program start:
//!
//! 1. The log and the state machine's tables are copied and compared. The copies wait under names
//!    that end in `.importing`, and only the old program can start. A later import discards them,
//!    because the old log may have changed.
//! 2. A *placeholder* atomically replaces the old log. This is a small file that names the FastLog,
//!    and that the old program cannot open. From now on the copies are the node's data.
//! 3. The copies get their final names. If the power fails first, the next start renames them.

mod base;
mod closed;
mod copy;
mod digest;
mod export;
mod from_redb;
mod old_group;
mod own_store;
mod pages;
mod placeholders;
mod progress;
mod redb_log;

use std::path::Path;

use crate::error::{Error, warn};
use crate::files::{Files, IMPORTED, OldLog};
use crate::node_record::upgrade_step;
use crate::settings::Settings;
use raftlog_store_core::io::shell::with_suffix;
use raftlog_store_core::io::strict_reads::with_strict_reads;

pub use digest::RowDigest;
pub use export::Export;
pub use own_store::{Import, Work};
pub use progress::Progress;

/// Imports the redb log at `old` if there is one, and completes any import that has passed step 2.
/// Fails if the log has been imported, and the FastLog is missing.
pub(crate) fn take_over(settings: &Settings, old: &Path) -> Result<(), Error> {
    let files = Files(&settings.fs);
    let new = settings.path.as_path();
    match files.old_log(old)? {
        OldLog::Present => {
            let strict = Settings { fs: with_strict_reads(&settings.fs), ..settings.clone() };
            from_redb::import(&strict, old)?;
            publish_copies(settings)?;
        }
        OldLog::Placeholder => {
            files.refuse_other_log(old, new)?;
            // An import may have been killed just after step 2. If a power cut then brought the old
            // log back, the old program would start without the writes that follow.
            files.sync_parent(old)?;
            publish_copies(settings)?;
        }
        OldLog::Missing => {
            let was_imported = files.exists(&with_suffix(old, IMPORTED))?;
            if !was_imported {
                return Ok(());
            }
        }
    }
    if files.holds_store(new)? {
        return Ok(());
    }
    let what = format!(
        "expected the log that has moved here from {}, found nothing. Mount its disk or restore a \
         backup. If it is lost, remove this node from the cluster and add it with an empty \
         directory: with an old or empty log it could vote twice",
        old.display()
    );
    Err(Error::refused(new, what))
}

/// The final paths of what an import writes: the store of the state machine, if any, and the FastLog.
fn destinations(settings: &Settings) -> impl Iterator<Item = &Path> {
    settings.other_tables.as_deref().into_iter().chain([settings.path.as_path()])
}

/// Step 3: gives the waiting copies their final names.
fn publish_copies(settings: &Settings) -> Result<(), Error> {
    for path in destinations(settings) {
        Files(&settings.fs).publish_copy(path)?;
    }
    Ok(())
}

/// Writes a placeholder at `old` if nothing is there, so that the old program cannot start with an
/// empty log. An existing placeholder is updated if the FastLog has moved.
pub(crate) fn ensure_placeholder(settings: &Settings, old: &Path) -> Result<(), Error> {
    let files = Files(&settings.fs);
    match files.old_log(old)? {
        OldLog::Missing => {
            files.create_parent(old)?;
            // A file cannot take the place of an empty directory in one step.
            files.discard_empty_dir(old)?;
            files.write_placeholder(old, old, &settings.path, None)
        }
        OldLog::Placeholder => {
            // A full disk must not keep the node from starting, and the next start tries again.
            if let Err(error) = files.update_placeholder(old, &settings.path) {
                warn(old, &format!("cannot record the new path of the FastLog: {error}"));
            }
            Ok(())
        }
        OldLog::Present => Ok(()),
    }
}

/// The error for an old and a new log that both exist and differ.
fn two_logs(old: &Path, new: &Path, difference: &str) -> Error {
    let what = format!(
        "expected one log, but found a second log at {}, and they differ in {difference}. Do not move \
         either log yet. Verify their directory with the raftlog tool to see which log has writes that \
         the other lacks. If raftlog cannot read one, read the term and the last entry of each with the \
         application. If the old log is a redb file, and the node has since run on the FastLog, {}",
        new.display(),
        upgrade_step(old, new)
    );
    Error::Import { path: old.to_owned(), what }
}
