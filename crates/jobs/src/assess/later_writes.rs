//! Saves the intact writes that a new log leaves out, in a script among the files of the change.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use raftlog_model::event::Observer;
use raftlog_model::{IoError, LogIndex};
use raftlog_store::StoreError;
use raftlog_vfs::{OpenMode, parent_of};

use crate::assess::Request;
use crate::change::Lease;
use crate::change::later_writes::{SCRIPT, UNSAVED};
use crate::keys::{self, Restored, Selection};
use crate::rewind;

/// What has become of the writes after a hole.
#[derive(Debug)]
pub enum LaterWrites {
    /// A script repeats them.
    Saved {
        /// Its path.
        script: PathBuf,
        /// The keys that the script writes or deletes.
        certain: u64,
        /// The keys that it lists, because their last request may have failed.
        uncertain: u64,
    },
    /// They could not be saved, for this reason. The old files still have them.
    Unsaved(String),
}

impl Request {
    /// Saves the writes of the node at `source` after the entry `kept`, for the next change of `lease`.
    /// `None` if there is nothing that a script could repeat. If the script cannot be written, that is recorded
    /// for `discard`, and the change can still be made.
    pub(crate) fn save_later_writes(
        &self,
        source: &Path,
        kept: LogIndex,
        lease: &mut Lease<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Option<LaterWrites>, StoreError> {
        let script = match lease.attachment(SCRIPT) {
            Ok(script) => script,
            Err(error) => return Ok(Some(LaterWrites::Unsaved(error.to_string()))),
        };
        let mut written = self.write_script(source, &self.bases, kept, lease, &script, observer);
        // One unusable base spoils all of them, but they only fill further holes.
        if !self.bases.is_empty() && written.as_ref().is_err_and(|error| !is_stop(error)) {
            let _may_be_missing = lease.fs().remove(&script);
            written = self.write_script(source, &[], kept, lease, &script, observer);
        }
        let saved = match written {
            Ok(Restored { written: 0, uncertain: 0, held: 0, unfit: 0, .. })
            | Err(keys::Error::OtherServer) => None,
            Ok(Restored { written, uncertain, .. }) => {
                lease.share_attachment(&script);
                return Ok(Some(LaterWrites::Saved { script, certain: written, uncertain }));
            }
            Err(error) if is_stop(&error) => return Err(StoreError::Stopped),
            Err(error) => Some(LaterWrites::Unsaved(error.to_string())),
        };
        let _may_be_missing = lease.fs().remove(&script);
        if saved.is_some() {
            // `discard` must know that the old files have the only copy.
            let mark = script.with_file_name(UNSAVED);
            let fs = lease.fs();
            let created = fs.open(&mark, OpenMode::CreateNew);
            let synced = created.and_then(|_| fs.sync_dir(parent_of(&mark)));
            synced.map_err(|error| IoError::new("create", &mark, error))?;
        }
        Ok(saved)
    }

    fn write_script(
        &self,
        source: &Path,
        bases: &[PathBuf],
        kept: LogIndex,
        lease: &Lease<'_>,
        script: &Path,
        observer: &mut dyn Observer,
    ) -> Result<Restored, keys::Error> {
        let fs = lease.fs();
        let request = keys::Request {
            bases: bases.to_vec(),
            open: self.check.open.clone(),
            scratch: self.check.scratch.clone(),
            ..keys::Request::new(Selection::Prefix(Vec::new()))
        };
        let sources = request.open(&fs, lease.clock(), source, observer)?;
        let failed = |error| StoreError::from(IoError::new("write", script, error));
        let file = fs.open(script, OpenMode::CreateNew).map_err(failed)?;
        let mut size_bytes = 0;
        let mut outcome = Ok(());
        let restored = sources.write_later_writes(kept, observer, &mut |text| {
            if outcome.is_ok() {
                outcome = file.write_at(size_bytes, text.as_bytes());
                size_bytes += text.len() as u64;
            }
            if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        outcome.and_then(|()| file.sync()).map_err(failed)?;
        fs.sync_dir(parent_of(script)).map_err(failed)?;
        Ok(restored)
    }
}

fn is_stop(error: &keys::Error) -> bool {
    matches!(error, keys::Error::Sources(rewind::Error::Store(StoreError::Stopped)))
}
