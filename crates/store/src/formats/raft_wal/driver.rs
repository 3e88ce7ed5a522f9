//! The [`Driver`] that recognises, opens, repairs and writes hashicorp/raft-wal directories.

use std::path::{Path, PathBuf};

use crate::api::{Format, Profile, SinkOptions, Store, StoreError};
use crate::formats::content::{Content, SEGMENTS_PROBED, content};
use crate::formats::driver::{Driver, FileStart, Opening, UsualPlace, Writing};
use crate::formats::raft_wal::format::MAGIC_AND_VERSION;
use crate::formats::raft_wal::{META_FILE, PROFILE, RaftWalSalvage, RaftWalSink, RaftWalStore};
use crate::salvage::Salvage;
use crate::target::{LogSink, Target};
use raftlog_vfs::Fs;

pub(crate) struct RaftWalDriver;

impl Driver for RaftWalDriver {
    fn format(&self) -> Format {
        Format::RaftWal
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        Some(&PROFILE)
    }

    fn lock_files<'f>(&self, mut files: Vec<&'f Path>) -> Vec<&'f Path> {
        files.retain(|file| file.ends_with(META_FILE));
        files
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        let evidence = || "header of a raft-wal segment".to_owned();
        let is_segment = file.head.starts_with(&MAGIC_AND_VERSION);
        Ok(is_segment.then(|| Content::Part(Format::RaftWal, evidence())))
    }

    /// Either the metadata or a segment is enough to recognise a damaged directory. The
    /// damage is reported when the directory is opened or checked.
    fn recognise_directory(
        &self,
        fs: &dyn Fs,
        _dir: &Path,
        names: &[PathBuf],
        _is_usual_place: UsualPlace,
    ) -> Result<Option<Vec<String>>, StoreError> {
        let is_part = |content: &Content| matches!(content, Content::Part(Format::RaftWal, _));
        let mut segment = None;
        let is_segment = |path: &&PathBuf| path.extension().is_some_and(|suffix| suffix == "wal");
        for path in names.iter().filter(is_segment).take(SEGMENTS_PROBED) {
            if !segment.as_ref().is_some_and(is_part) {
                segment = Some(content(fs, path)?);
            }
        }
        let metadata = names.iter().find(|path| path.ends_with(META_FILE));
        let metadata = metadata.map(|path| content(fs, path)).transpose()?;
        // Without its first pages, the metadata looks like any damaged BoltDB file.
        let has_lost_headers =
            segment.is_some() && matches!(metadata, Some(Content::Store(Format::BoltDb, _)));
        if !has_lost_headers && ![&metadata, &segment].into_iter().flatten().any(is_part) {
            return Ok(None);
        }
        let evidence = match metadata {
            Some(Content::Part(_, evidence)) => evidence,
            Some(other) => format!("damaged metadata ({})", other.describe()),
            None => format!("no {META_FILE}"),
        };
        // If no segment has the magic number, the evidence describes the last segment that was
        // read. The magic number can be missing because a segment that was never written has only
        // zeros.
        let segments = match segment {
            Some(segment) => format!("a .wal file: {}", segment.describe()),
            None => "no .wal file".to_owned(),
        };
        Ok(Some(vec![evidence, segments]))
    }

    /// By its name, because a segment has no header before its first entry.
    fn writing(&self, file: &FileStart<'_>) -> Option<Writing> {
        let is_segment = file.path.extension().is_some_and(|suffix| suffix == "wal")
            && file.fs.metadata(&file.path.with_file_name(META_FILE)).is_ok();
        is_segment.then_some(Writing::InOrder(0))
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let (fs, path) = (opening.fs, opening.store);
        let store = if opening.options.live {
            RaftWalStore::open_live(fs, path)?
        } else {
            let lock = opening.lock_if_there(&path.join(META_FILE))?;
            RaftWalStore::open(fs, path, lock)?
        };
        opening.evidence.extend(store.evidence());
        Ok(Box::new(store))
    }

    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        let (fs, path) = (opening.fs, opening.store);
        let lock = opening.lock_if_there(&path.join(META_FILE))?;
        let snapshot = (opening.snapshot_index)()?;
        Ok(Box::new(RaftWalSalvage::open_watched(fs, path, snapshot, lock, opening.watch)?))
    }

    fn create_sink(
        &self,
        target: Target,
        options: &SinkOptions,
    ) -> Result<Box<dyn LogSink>, StoreError> {
        Ok(Box::new(RaftWalSink::create(target, options.segment_bytes)?))
    }
}
