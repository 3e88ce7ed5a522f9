//! How raftlog recognises, opens, repairs and writes FastLog directories.

use std::path::{Path, PathBuf};

use crate::detect::{Content, usual_layout};
use crate::driver::{Driver, FileStart, Opening};
use crate::fastlog::recognise::evidence_in;
use crate::fastlog::{ANCHOR_FILE, FastLogSalvage, FastLogSink, FastLogStore, PROFILE, is_part};
use crate::salvage::Salvage;
use crate::target::Target;
use crate::{Format, Layout, LogSink, Product, Profile, SinkOptions, Store, StoreError};
use raftlog_model::rules::PurgeMark;
use raftlog_model::{LogState, SharedBytes};
use raftlog_vfs::Fs;

pub(crate) struct FastLogDriver;

impl Driver for FastLogDriver {
    fn id(&self) -> &'static str {
        "fastlog"
    }

    fn recognised_by(&self) -> &'static str {
        "the magic numbers of its anchors and segments"
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        Some(&PROFILE)
    }

    fn is_directory(&self) -> bool {
        true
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
        let evidence = || "magic number of a FastLog file".to_owned();
        Ok(is_part(file.head).then(|| Content::Part(Format::FastLog, evidence())))
    }

    fn recognise_directory(
        &self,
        fs: &dyn Fs,
        dir: &Path,
        names: &[PathBuf],
    ) -> Result<Option<Vec<String>>, StoreError> {
        evidence_in(fs, dir, names)
    }

    fn layout(&self, fs: &dyn Fs, root: &Path, store: &Path) -> Option<Layout> {
        let ours = Layout { product: Product::Raftlog, node: None };
        let has_usual_name = false;
        usual_layout(fs, root, store, has_usual_name).or(Some(ours))
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let live = opening.options.live;
        // This lock only serves to wait for any writer to close the store. `FastLogStore` then
        // takes a lock of its own, which keeps writers out.
        let lock = match live {
            true => None,
            false => opening.lock_if_there(&opening.store_path().join(ANCHOR_FILE))?,
        };
        let path = &opening.description.store;
        let store = match opening.with_archive {
            true => FastLogStore::open_with_archive(opening.fs, path, live, opening.watch)?,
            false => FastLogStore::open_watched(opening.fs, path, live, opening.watch)?,
        };
        drop(lock);
        opening.description.evidence.extend(store.evidence());
        Ok(Box::new(store))
    }

    fn can_follow(&self) -> bool {
        true
    }

    fn can_salvage(&self) -> bool {
        true
    }

    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        let lock = opening.lock_if_there(&opening.store_path().join(ANCHOR_FILE))?;
        let path = &opening.description.store;
        Ok(Box::new(FastLogSalvage::open(opening.fs, path, lock, opening.watch)?))
    }

    fn can_write(&self) -> bool {
        true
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
