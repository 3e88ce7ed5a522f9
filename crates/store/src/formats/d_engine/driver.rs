//! Recognises and opens d-engine's file store.

use std::path::{Path, PathBuf};

use crate::api::{Format, Profile, SinkOptions, Store, StoreError};
use crate::codec::d_engine::{HEAD_BYTES, Head, SavedState};
use crate::formats::content::Content;
use crate::formats::d_engine::{DEngineStore, LOG_FILE, PROFILE, STATE_FILE, read};
use crate::formats::driver::{Driver, FileStart, Opening, UsualPlace};
use crate::io::files::bytes_at;
use crate::io::lock::wait_for_writers;
use raftlog_vfs::Fs;

pub(crate) struct DEngineDriver;

/// Whether the first bytes of a file look like a d-engine entry.
fn is_log(start: &[u8]) -> bool {
    let is_entry = |(len, entry): (&[u8; 8], &[u8])| Head::read(entry, u64::from_be_bytes(*len));
    start.split_first_chunk::<8>().and_then(is_entry).is_some()
}

impl Driver for DEngineDriver {
    fn format(&self) -> Format {
        Format::DEngine
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        Some(&PROFILE)
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        let is_part = file.path.ends_with(LOG_FILE) && is_log(file.head);
        let evidence = || "begins with a d-engine entry".to_owned();
        Ok(is_part.then(|| Content::Part(Format::DEngine, evidence())))
    }

    fn recognise_directory(
        &self,
        fs: &dyn Fs,
        dir: &Path,
        _names: &[PathBuf],
        _is_usual_place: UsualPlace,
    ) -> Result<Option<Vec<String>>, StoreError> {
        let Some(start) = bytes_at(fs, &dir.join(LOG_FILE), 0, 8 + HEAD_BYTES)? else {
            return Ok(None);
        };
        let state = read::saved_state_in(fs, dir)?.and_then(|bytes| SavedState::read(&bytes));
        let mut evidence = Vec::new();
        if is_log(&start) {
            evidence.push("logs/log.data begins with a d-engine entry".to_owned());
        }
        // An empty log, or one whose start is damaged, is recognised by its state file.
        evidence
            .extend(state.map(|_| "meta/hard_state.bin contains the term and the vote".to_owned()));
        Ok((!evidence.is_empty()).then_some(evidence))
    }

    fn files_below(&self, dir: &Path) -> Vec<PathBuf> {
        vec![dir.join(LOG_FILE), dir.join(STATE_FILE)]
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let (fs, path) = (opening.fs.as_ref(), opening.store);
        let writers = wait_for_writers(fs, opening.clock, &path.join(LOG_FILE), opening.timeout())?;
        let store = DEngineStore::open(fs, path, &writers)?;
        opening.evidence.extend(store.evidence());
        Ok(Box::new(store))
    }
}
