//! The [`Driver`] that recognises, opens, repairs and writes tidwall/raft-fastlog files.

use crate::api::{Format, Profile, SinkOptions, Store, StoreError};
use crate::formats::content::Content;
use crate::formats::driver::{Driver, FileStart, Opening, Writing};
use crate::formats::raft_fastlog::format::MARKERS;
use crate::formats::raft_fastlog::recognise::recognise;
use crate::formats::raft_fastlog::{
    PROFILE, RaftFastlogSalvage, RaftFastlogSink, RaftFastlogStore,
};
use crate::io::lock::wait_for_writers;
use crate::io::window::Source;
use crate::salvage::Salvage;
use crate::target::{LogSink, Target};

pub(crate) struct RaftFastlogDriver;

impl Driver for RaftFastlogDriver {
    fn format(&self) -> Format {
        Format::RaftFastlog
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        Some(&PROFILE)
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        if !file.head.first().is_some_and(|marker| MARKERS.contains(marker)) {
            return Ok(None);
        }
        let evidence = recognise(&Source::open(file.fs, file.path)?)?;
        Ok(evidence.map(|evidence| Content::Store(Format::RaftFastlog, evidence)))
    }

    fn writing(&self, file: &FileStart<'_>) -> Option<Writing> {
        matches!(self.recognise_file(file), Ok(Some(_))).then_some(Writing::InOrder(0))
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let (fs, path) = (opening.fs.as_ref(), opening.store);
        let writers = wait_for_writers(fs, opening.clock, path, opening.timeout())?;
        let reading = opening.options.reading;
        let store = RaftFastlogStore::open_watched(fs, path, reading, &writers, opening.watch)?;
        opening.evidence.extend(store.evidence());
        Ok(Box::new(store))
    }

    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        let path = opening.store;
        let writers =
            wait_for_writers(opening.fs.as_ref(), opening.clock, path, opening.timeout())?;
        let watch = &mut *opening.watch;
        Ok(Box::new(RaftFastlogSalvage::open(opening.fs, path, &writers, watch)?))
    }

    fn target_notes(&self, _options: &SinkOptions) -> Vec<String> {
        vec![
            "tidwall/raft-fastlog 0.1.0 opens the new log; no deleted entries reappear".to_owned(),
            "the server keeps the whole log in memory; if the file is larger than 64 MiB, the \
             server rewrites it, and needs enough free space for a second file of that size"
                .to_owned(),
            super::RISKS.join(" "),
            super::PRECAUTIONS.join(" "),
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
