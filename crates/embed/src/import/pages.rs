//! Verifies the page checksums of a store that the application's own code is about to read. redb does not
//! verify them in a file that was closed, so a damaged row would get a fresh checksum in its copy.

use std::ops::ControlFlow;
use std::path::Path;

use crate::error::Error;
use crate::files::Files;
use crate::import::closed::{PATIENCE, paths_in};
use crate::neighbours::REDB;
use crate::settings::Settings;
use raftlog_store_core::api::StoreError;
use raftlog_store_core::app_files::check_redb_pages;
use raftlog_store_core::io::lock::lock_shared;
use raftlog_store_core::target::placeholder::Placeholder;

/// Refuses the file or directory `store` if it is or contains a damaged redb file. The error ends with the
/// `remedy`.
pub(super) fn refuse_damaged_redb(
    settings: &Settings,
    store: &Path,
    remedy: &str,
) -> Result<(), Error> {
    let fs = settings.fs.as_ref();
    let files = Files(&settings.fs);
    for path in paths_in(files, store)? {
        if !files.begins_with(&path, REDB) || Placeholder::at(fs, &path).is_some() {
            continue;
        }
        // The pages of a file that is being written would look damaged.
        let _lock = lock_shared(fs, settings.clock.as_ref(), &path, PATIENCE)?;
        match check_redb_pages(fs, &path, &mut |_| ControlFlow::Continue(())) {
            Ok(()) => {}
            // Only the application can judge a file that raftlog does not read, such as one of redb 1.
            Err(StoreError::NotFound { .. } | StoreError::Unsupported { .. }) => {}
            Err(StoreError::Fault(fault)) => {
                let what = format!("expected an intact redb file, found: {fault}. {remedy}");
                return Err(Error::refused(&path, what));
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}
