//! The [`Driver`] that recognises, opens, repairs and writes tidwall/raft-fastlog files.

use std::path::Path;

use crate::detect::Content;
use crate::driver::{Driver, FileStart, Opening};
use crate::lock::wait_for_writers;
use crate::raft_fastlog::format::MARKERS;
use crate::raft_fastlog::recognise::recognise;
use crate::raft_fastlog::{PROFILE, RaftFastlogSalvage, RaftFastlogSink, RaftFastlogStore};
use crate::salvage::Salvage;
use crate::target::Target;
use crate::window::Source;
use crate::{Format, LogSink, Profile, SinkOptions, Store, StoreError};
use raftlog_model::Code;

pub(crate) struct RaftFastlogDriver;

impl Driver for RaftFastlogDriver {
    fn id(&self) -> &'static str {
        "raft-fastlog"
    }

    fn recognised_by(&self) -> &'static str {
        "raft-fastlog records starting at the first byte"
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        Some(&PROFILE)
    }

    fn why_not_smaller(&self) -> Option<&'static str> {
        None
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        if !file.head.first().is_some_and(|marker| MARKERS.contains(marker)) {
            return Ok(None);
        }
        let evidence = recognise(&Source::open(file.fs, file.path)?)?;
        Ok(evidence.map(|evidence| Content::Store(Format::RaftFastlog, evidence)))
    }

    fn has_usual_name(&self, store: &Path) -> bool {
        store.ends_with("raft.db")
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let (fs, path) = (opening.fs.as_ref(), &opening.description.store);
        let writers = wait_for_writers(fs, opening.clock, path, opening.timeout())?;
        let reading = opening.options.reading;
        let store = RaftFastlogStore::open_watched(fs, path, reading, &writers, opening.watch)?;
        opening.description.evidence.extend(store.evidence());
        Ok(Box::new(store))
    }

    /// A copy has no interrupted write at its end (R114). It also has no ghosts (R104), which are
    /// deleted entries that reappear when the server restarts.
    fn is_cured_by_copy(&self, code: Code) -> bool {
        matches!(code, Code::R104 | Code::R114)
    }

    fn can_salvage(&self) -> bool {
        true
    }

    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        let path = &opening.description.store;
        let writers =
            wait_for_writers(opening.fs.as_ref(), opening.clock, path, opening.timeout())?;
        let watch = &mut *opening.watch;
        Ok(Box::new(RaftFastlogSalvage::open(opening.fs, path, &writers, watch)?))
    }

    fn can_write(&self) -> bool {
        true
    }

    fn target_notes(&self, _options: &SinkOptions) -> Vec<String> {
        vec![
            "tidwall/raft-fastlog 0.1.0 opens the new log; no deleted entries come back".to_owned(),
            "the server keeps the whole log in memory; if the file is larger than 64 MiB, the \
             server rewrites it, and needs enough free space for a second file of that size"
                .to_owned(),
        ]
    }

    fn create_sink(
        &self,
        target: Target,
        _options: &SinkOptions,
    ) -> Result<Box<dyn LogSink>, StoreError> {
        Ok(Box::new(RaftFastlogSink::create(target)?))
    }
}
