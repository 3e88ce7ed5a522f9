//! Steps 1 and 2 of `import_redb`: decides which copies are needed, writes them, and replaces the
//! redb file with a placeholder.

use std::path::Path;

use crate::error::Error;
use crate::files::{Files, IMPORTING, OldLog};
use crate::import::copy::Source;
use crate::import::{destinations, two_logs};
use crate::settings::Settings;
use raftlog_store_core::formats::redb::other_tables::has_other_tables;
use raftlog_store_core::io::shell::with_suffix;

/// The copies that an import has to write. `raftlog migrate` may have written them already.
struct Plan<'s> {
    copies_log: bool,
    /// Whether the redb file has more than the log, so that the state machine gets its own file.
    is_split: bool,
    /// Where the tables that are not the log's still have to be written.
    other_tables_to: Option<&'s Path>,
}

/// Imports the redb log at `old`. The copies keep their temporary names.
pub(super) fn import(settings: &Settings, old: &Path) -> Result<(), Error> {
    let files = Files(&settings.fs);
    let new = settings.path.as_path();
    // The source stays locked against the old program until the placeholder is in its place.
    let source = Source::open(settings, old)?;
    let plan = plan(settings, &source, old)?;
    if let Some(path) = plan.other_tables_to {
        files.require_free(path, old)?;
    }
    if plan.copies_log {
        files.require_free(new, old)?;
    }
    let lock = files.lock(new)?;
    // Another process may have imported the log meanwhile.
    if files.old_log(old)? == OldLog::Present {
        #[cfg(feature = "tracing")]
        tracing::info!(from = %old.display(), to = %new.display(), "importing the redb log");
        write_copies(settings, &source, old, &plan)?;
        files.retire(old, new, None, settings.has_own_store, &|_| Ok(()))?;
    }
    lock.release()
}

/// Decides what to copy. An existing FastLog or state machine is accepted only if it equals the source.
fn plan<'s>(settings: &'s Settings, source: &Source<'_>, old: &Path) -> Result<Plan<'s>, Error> {
    let files = Files(&settings.fs);
    let new = settings.path.as_path();
    let state_path = path_for_other_tables(settings, source, old)?;

    // Either `raftlog migrate` has written this FastLog, or one of the two logs is stale.
    let is_copied = files.holds_store(new)?;
    if is_copied && let Some(difference) = source.difference(new)? {
        return Err(two_logs(old, new, &difference));
    }

    let mut plan =
        Plan { copies_log: !is_copied, is_split: state_path.is_some(), other_tables_to: None };
    let Some(state_path) = state_path else { return Ok(plan) };
    if is_copied && files.holds_data(state_path)? && source.is_split_into(state_path)? {
        return Ok(plan);
    }
    if files.holds_data(state_path)? {
        let what = format!(
            "expected no file at this path, because the other tables of {} are written \
             here. Open the log before the state machine, and move this file out of the \
             directory",
            old.display()
        );
        return Err(Error::refused(state_path, what));
    }
    if !cfg!(feature = "redb") {
        return Err(Error::Settings(format!(
            "{}: writing the other tables to a new file needs the redb library. Turn on the \
             adapter's feature `v0_10` or `v0_9` for openraft, or `redb` for raft-rs, or use `import_from`",
            old.display()
        )));
    }
    plan.other_tables_to = Some(state_path);
    Ok(plan)
}

/// Where the tables and keys that are not the log's belong. `None` if the source has none, or only keys that can
/// stay with the log.
fn path_for_other_tables<'s>(
    settings: &'s Settings,
    source: &Source<'_>,
    old: &Path,
) -> Result<Option<&'s Path>, Error> {
    if !has_other_tables(&source.with_keys()?)? {
        return Ok(None);
    }
    if let Some(path) = &settings.other_tables {
        return Ok(Some(path));
    }
    if !source.has_state_machine() {
        return Ok(None);
    }
    let what = format!(
        "expected only a Raft log, but also found {}. Specify a new file for them with \
         `other_tables_to`, and let the state machine open that file",
        source.names_of_other_data()
    );
    Err(Error::refused(old, what))
}

/// Discards the copies of an interrupted import, and writes and compares the planned copies.
fn write_copies(
    settings: &Settings,
    source: &Source<'_>,
    old: &Path,
    plan: &Plan<'_>,
) -> Result<(), Error> {
    let files = Files(&settings.fs);
    for path in destinations(settings) {
        files.create_parent(path)?;
        files.discard(&with_suffix(path, IMPORTING))?;
    }
    if plan.copies_log {
        source.warn_of_obstacles();
        source.copy_log(files.target(&settings.path, old)?, plan.is_split)?;
    }
    if let Some(path) = plan.other_tables_to {
        source.copy_other_tables(files.target(path, old)?)?;
    }
    Ok(())
}
