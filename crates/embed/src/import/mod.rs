//! Moves an old log to FastLog at the first start.
//!
//! At no moment can both the old and the new program start:
//!
//! 1. The copies are written and compared, and wait under names that end in `.importing`. Only the
//!    old program can start. A later import discards them, because the old log may have changed.
//! 2. A placeholder replaces the old file in one step. From now on the copies are the truth.
//! 3. The copies get their names. If the power fails first, the next start does that.

mod base;
mod closed;
mod copy;
mod digest;
mod export;
pub(crate) mod files;
pub(crate) mod own_store;
mod progress;
mod redb_log;

use std::path::Path;

use crate::Error;
use crate::builder::Settings;
use crate::import::copy::Source;
use crate::import::files::{Files, IMPORTED, IMPORTING, OldLog};
use raftlog_store_core::formats::redb::other_tables::has_other_tables;
use raftlog_store_core::io::shell::with_suffix;
use raftlog_store_core::io::strict_reads::with_strict_reads;

pub use digest::RowDigest;
pub use export::Export;
pub use own_store::{Import, Work};
pub use progress::Progress;

/// Makes the FastLog hold the log that is at `old`, if there is one.
pub(crate) fn take_over(settings: &Settings, old: &Path) -> Result<(), Error> {
    let (files, new) = (Files(&settings.fs), settings.path.as_path());
    let refused = |path: &Path, what: String| Err(Error::Import { path: path.to_owned(), what });
    let state = files.old_log(old)?;
    if state == OldLog::Present {
        import(&Settings { fs: with_strict_reads(&settings.fs), ..settings.clone() }, old)?;
    }
    if state == OldLog::Placeholder {
        files.refuse_other_log(old, new)?;
        // An import may have been killed just after step 2. If a power cut then brought the old log
        // back, the old program would start without the writes that follow.
        files.sync_parent(old)?;
    }
    if state != OldLog::Missing {
        for path in settings.other_tables.as_deref().into_iter().chain([new]) {
            files.finish(path)?;
        }
    }
    let was_imported = state != OldLog::Missing || files.exists(&with_suffix(old, IMPORTED))?;
    if was_imported && !files.holds_store(new)? {
        return refused(
            new,
            format!(
                "expected the log that has moved here from {}, found nothing. Mount its disk or restore a \
             backup. If it is lost, remove this node from the cluster and add it with an empty \
             directory: with an old or empty log it could vote twice",
                old.display()
            ),
        );
    }
    Ok(())
}

/// Keeps the old program from starting on a node whose log was never at `old`, or was removed.
pub(crate) fn occupy(settings: &Settings, old: &Path) -> Result<(), Error> {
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

fn import(settings: &Settings, old: &Path) -> Result<(), Error> {
    let (files, new) = (Files(&settings.fs), settings.path.as_path());
    let refused = |path: &Path, what: String| Err(Error::Import { path: path.to_owned(), what });
    // The source stays locked against the old program until the placeholder is in its place.
    let source = Source::open(settings, old)?;
    let other_tables = match (has_other_tables(&source.with_keys()?)?, &settings.other_tables) {
        (false, _) => None,
        (true, Some(path)) => Some(path.as_path()),
        (true, None) => {
            return refused(
                old,
                format!(
                    "expected only a Raft log, but also found {}. Specify a new file for them with \
                     `other_tables_to`, and let the state machine open that file",
                    source.others()?.join(", ")
                ),
            );
        }
    };
    // `raftlog migrate` has made the copies already, or one of the two logs is stale.
    let is_copied = files.holds_store(new)?;
    if is_copied && let Some(difference) = source.difference(new)? {
        return Err(two_logs(old, new, &difference));
    }
    let unsplit = match other_tables {
        Some(path) if is_copied && files.holds_data(path)? && source.is_split_into(path)? => None,
        Some(path) if files.holds_data(path)? => {
            return refused(
                path,
                format!(
                    "expected no file at this path, because the other tables of {} are written \
                     here. Open the log before the state machine, and move this file out of the \
                     directory",
                    old.display()
                ),
            );
        }
        path => path,
    };
    if unsplit.is_some() && !cfg!(feature = "redb") {
        return Err(Error::Settings(format!(
            "{}: writing the other tables to a new file needs the redb library. Use the feature \
             `v0_9` or `v0_10` instead of a `lean-` feature, or use `import_from`",
            old.display()
        )));
    }
    for path in unsplit.into_iter().chain((!is_copied).then_some(new)) {
        files.require_free(path, old)?;
    }
    let lock = files.lock(new)?;
    // Another process may have imported the log meanwhile.
    if files.old_log(old)? == OldLog::Present {
        #[cfg(feature = "tracing")]
        tracing::info!(from = %old.display(), to = %new.display(), "importing the redb log");
        for path in settings.other_tables.as_deref().into_iter().chain([new]) {
            files.create_parent(path)?;
            files.discard(&with_suffix(path, IMPORTING))?;
        }
        if !is_copied {
            source.warn_of_rollback_gaps();
            source.copy_log(files.target(new, old)?, other_tables.is_some())?;
        }
        if let Some(path) = unsplit {
            source.copy_other_tables(files.target(path, old)?)?;
        }
        files.retire(old, new, None, settings.has_own_store, &|_| Ok(()))?;
    }
    lock.release()
}

/// The error for an old and a new log that both exist and differ.
fn two_logs(old: &Path, new: &Path, difference: &str) -> Error {
    let what = format!(
        "expected one log, but found a second log at {}, and they differ in {difference}. Keep the \
         log that the node used last, and move the other out of the directory; compare the term \
         and last entry of each",
        new.display()
    );
    Error::Import { path: old.to_owned(), what }
}

/// Tells the operator about something that does not stop a start, an import or an export.
pub(crate) fn warn(path: &Path, what: &str) {
    #[cfg(feature = "tracing")]
    tracing::warn!("{}: {what}", path.display());
    // This happens once in the life of a node, and a closed stream must not stop the node.
    #[cfg(not(feature = "tracing"))]
    let _ = std::io::Write::write_all(
        &mut std::io::stderr(),
        format!("raftlog: {}: {what}\n", path.display()).as_bytes(),
    );
}
