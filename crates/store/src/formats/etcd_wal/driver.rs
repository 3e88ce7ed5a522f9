//! Recognises and opens etcd's write-ahead log.

use std::path::{Path, PathBuf};

use crate::api::{Format, Profile, SinkOptions, Store, StoreError};
use crate::formats::content::{Content, SEGMENTS_PROBED, content};
use crate::formats::driver::{Driver, FileStart, Opening, UsualPlace, Writing};
use crate::formats::etcd_wal::format::SegmentName;
use crate::formats::etcd_wal::read::OtherFiles;
use crate::formats::etcd_wal::{EtcdWalSalvage, EtcdWalStore, PROFILE, is_segment, segment_paths};
use crate::salvage::Salvage;
use raftlog_vfs::{Fs, Held};

pub(crate) struct EtcdWalDriver;

impl Driver for EtcdWalDriver {
    fn format(&self) -> Format {
        Format::EtcdWal
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        Some(&PROFILE)
    }

    /// The newest segment, which a running etcd always keeps locked.
    fn lock_files<'f>(&self, files: Vec<&'f Path>) -> Vec<&'f Path> {
        let with_name =
            |file: &'f Path| Some((SegmentName::read(file.file_name()?.to_str()?)?, file));
        files.into_iter().filter_map(with_name).max().map(|(_, file)| file).into_iter().collect()
    }

    fn recognise_file(&self, file: &FileStart<'_>) -> Result<Option<Content>, StoreError> {
        let evidence = || "begins with a checksum record of etcd's WAL".to_owned();
        Ok(is_segment(file.head).then(|| Content::Part(Format::EtcdWal, evidence())))
    }

    fn recognise_directory(
        &self,
        fs: &dyn Fs,
        dir: &Path,
        _names: &[PathBuf],
        _is_usual_place: UsualPlace,
    ) -> Result<Option<Vec<String>>, StoreError> {
        // Several segments are checked, because the first may be damaged.
        let mut has_data = false;
        for (_, path) in segment_paths(fs, dir)?.into_iter().take(SEGMENTS_PROBED) {
            match content(fs, &path)? {
                Content::Part(Format::EtcdWal, evidence) => return Ok(Some(vec![evidence])),
                _ => has_data |= fs.metadata(&path).is_ok_and(|found| found.size_bytes > 0),
            }
        }
        let evidence = || {
            "the files are named like etcd segments, but none has a valid segment header".to_owned()
        };
        Ok(has_data.then(|| vec![evidence()]))
    }

    fn writing(&self, file: &FileStart<'_>) -> Option<Writing> {
        SegmentName::read(file.path.file_name()?.to_str()?).map(|_| Writing::InOrder(0))
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let (fs, alone) = (opening.fs, opening.options.alone);
        let lock = if opening.options.live { None } else { lock_out_etcd(opening)? };
        let path = opening.store;
        let store = match opening.options.live {
            true => EtcdWalStore::open_live(fs, path, alone, opening.watch)?,
            false => EtcdWalStore::open(fs, path, alone, lock, opening.watch)?,
        };
        opening.evidence.extend(store.evidence());
        Ok(Box::new(store))
    }

    fn open_for_check(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        if opening.options.live || opening.options.alone {
            return self.open(opening);
        }
        let (fs, path, lock) = (opening.fs, opening.store, lock_out_etcd(opening)?);
        let store = EtcdWalStore::open_and_report_foreign_segments(
            fs,
            path,
            OtherFiles::AllForCheck,
            lock,
            opening.watch,
        )?;
        opening.evidence.extend(store.evidence());
        Ok(Box::new(store))
    }

    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        let lock = lock_out_etcd(opening)?;
        let path = opening.store;
        Ok(Box::new(EtcdWalSalvage::open(opening.fs, path, lock, opening.watch)?))
    }
}

/// Waits until no etcd holds a lock on a segment, and then locks the newest segment. A running etcd
/// holds locks on the segment that contains the index of its newest snapshot, and all later
/// segments.
fn lock_out_etcd(opening: &Opening<'_>) -> Result<Option<Box<dyn Held>>, StoreError> {
    let mut newest = None;
    for (_, path) in segment_paths(opening.fs.as_ref(), opening.store)? {
        newest = opening.lock(&path)?;
    }
    Ok(newest)
}
