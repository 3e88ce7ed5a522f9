//! An in-memory overlay that corrects corrupt bytes without changing the damaged files.

use std::path::Path;
use std::sync::Arc;

use crate::api::{StoreError, io_error};
use raftlog_model::Place;
use raftlog_vfs::overlay::Overlay;
use raftlog_vfs::{Fs, OpenMode};

/// A view of files in which corrupt bytes are corrected. The files themselves do not change.
pub struct CorrectedView {
    /// The uncorrected files.
    below: Arc<dyn Fs>,
    /// The files with all corrections.
    view: Arc<dyn Fs>,
    /// The locations of the corrections.
    places: Vec<Place>,
}

impl CorrectedView {
    /// A view of `fs` without corrections.
    pub fn new(fs: &Arc<dyn Fs>) -> CorrectedView {
        let view = Arc::new(Overlay::new(Arc::clone(fs)));
        CorrectedView { below: Arc::clone(fs), view, places: Vec::new() }
    }

    /// The view, or the underlying file system if nothing has been corrected yet.
    pub fn fs(&self) -> &Arc<dyn Fs> {
        if self.places.is_empty() { &self.below } else { &self.view }
    }

    /// The view, even if nothing has been corrected yet. Later corrections show up in it too.
    pub fn view(&self) -> &Arc<dyn Fs> {
        &self.view
    }

    /// The locations of the corrections.
    pub fn places(&self) -> &[Place] {
        &self.places
    }

    /// Replaces bytes in the view.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn put(&mut self, path: &Path, offset_bytes: u64, bytes: &[u8]) -> Result<(), StoreError> {
        let file = self.view.open(path, OpenMode::ReadWrite).map_err(io_error("open", path))?;
        // The write goes to a copy of the page in memory. The only step that can fail is reading
        // the original page from the file, so an error is reported as a read error.
        file.write_at(offset_bytes, bytes).map_err(io_error("read", path))?;
        let len_bytes = bytes.len() as u64;
        self.places.push(Place { file: Arc::from(path), offset_bytes, len_bytes });
        Ok(())
    }

    /// Flips the `bits` of one byte in the view.
    ///
    /// # Errors
    /// As [`CorrectedView::put`].
    pub fn flip(&mut self, path: &Path, offset_bytes: u64, bits: u8) -> Result<(), StoreError> {
        let file = self.view.open(path, OpenMode::Read).map_err(io_error("open", path))?;
        let mut byte = [0];
        file.read_at(offset_bytes, &mut byte).map_err(io_error("read", path))?;
        self.put(path, offset_bytes, &byte.map(|byte| byte ^ bits))
    }
}
