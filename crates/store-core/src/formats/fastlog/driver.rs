//! How raftlog recognises, opens, repairs and writes FastLog directories.

use std::path::{Path, PathBuf};

use crate::api::{Format, Profile, SinkOptions, Store, StoreError};
use crate::formats::content::Content;
use crate::formats::driver::{Driver, FileStart, Opening, UsualPlace, Writing};
use crate::formats::fastlog::recognise::evidence_in;
use crate::formats::fastlog::{
    ANCHOR_FILE, FastLogSalvage, FastLogSink, FastLogStore, PROFILE, is_part,
};
use crate::new_store::{LogSink, Target};
use crate::salvage::Salvage;
use raftlog_fastlog::format::{Anchor, FRAMES_OFFSET, SegmentNo};
use raftlog_fastlog::policy::{Flush, Strategy};
use raftlog_model::rules::PurgeMark;
use raftlog_model::{LogState, SharedBytes};
use raftlog_vfs::Fs;
use std::time::Duration;

pub struct FastLogDriver;

impl Driver for FastLogDriver {
    fn format(&self) -> Format {
        Format::FastLog
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        Some(&PROFILE)
    }

    fn lock_files<'f>(&self, mut files: Vec<&'f Path>) -> Vec<&'f Path> {
        files.retain(|file| file.ends_with(ANCHOR_FILE));
        files
    }

    /// Programs that use FastLog persist their applied state themselves. A log that was converted
    /// to FastLog therefore needs no snapshot of its purged entries, even if the program that
    /// originally wrote the log needed one.
    fn purge_mark(&self, for_program: PurgeMark, _state: &LogState) -> PurgeMark {
        match for_program {
            PurgeMark::Nothing => PurgeMark::Enough,
            other => other,
        }
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        if !is_part(file.head) {
            return Ok(None);
        }
        let evidence = "magic number of a FastLog file".to_owned();
        Ok(Some(Content::Part(Format::FastLog, evidence)))
    }

    fn recognise_directory(
        &self,
        fs: &dyn Fs,
        dir: &Path,
        names: &[PathBuf],
        _is_usual_place: UsualPlace,
    ) -> Result<Option<Vec<String>>, StoreError> {
        evidence_in(fs, dir, names)
    }

    /// Recognises a file of a FastLog by its name, because a spare segment has no header.
    fn writing(&self, file: &FileStart<'_>) -> Option<Writing> {
        let name = file.path.file_name()?.to_str()?;
        let is_part = name == ANCHOR_FILE || SegmentNo::from_file_name(name).is_some();
        if !is_part {
            return None;
        }
        Some(Writing::InOrder(usize::try_from(FRAMES_OFFSET).ok()?))
    }

    fn delay(&self, file: &FileStart<'_>) -> Option<Duration> {
        let settings = Anchor::decode(file.head.first_chunk()?, 0).ok()?.settings;
        match (settings.strategy, settings.flush) {
            (Strategy::DiskFirst, _) => None,
            (Strategy::MemFirst, Flush::Immediate) => Some(Duration::ZERO),
            (Strategy::MemFirst, Flush::Batch { interval, .. }) => Some(interval),
        }
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let live = opening.options.live;
        // This lock only serves to wait for any writer to close the store. `FastLogStore` then
        // takes a lock of its own, which keeps writers out.
        let lock =
            if live { None } else { opening.lock_if_there(&opening.store.join(ANCHOR_FILE))? };
        let path = opening.store;
        let store = if opening.with_archive {
            FastLogStore::open_with_archive(opening.fs, path, live, opening.watch)?
        } else {
            FastLogStore::open_watched(opening.fs, path, live, opening.watch)?
        };
        drop(lock);
        opening.evidence.extend(store.evidence());
        Ok(Box::new(store))
    }

    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        let lock = opening.lock_if_there(&opening.store.join(ANCHOR_FILE))?;
        let path = opening.store;
        Ok(Box::new(FastLogSalvage::open(opening.fs, path, lock, opening.watch)?))
    }

    fn note_in_target(&self, _options: &SinkOptions, state: &LogState) -> SharedBytes {
        state.note.clone()
    }

    fn create_sink(
        &self,
        target: Target,
        options: &SinkOptions,
    ) -> Result<Box<dyn LogSink>, StoreError> {
        Ok(Box::new(FastLogSink::create(target, options.durability)?))
    }
}
