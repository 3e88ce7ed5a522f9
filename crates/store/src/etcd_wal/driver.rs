//! Recognises and opens etcd's write-ahead log.

use std::path::{Path, PathBuf};

use crate::detect::{Content, SEGMENTS_PROBED, content};
use crate::driver::{Driver, FileStart, Opening};
use crate::etcd_wal::format::SegmentName;
use crate::etcd_wal::{EtcdWalSalvage, EtcdWalStore, PROFILE, is_segment, segment_paths};
use crate::salvage::Salvage;
use crate::{Format, Product, Profile, SinkOptions, Store, StoreError};
use raftlog_model::Code;
use raftlog_vfs::{Fs, Held, parent_of};

pub(crate) struct EtcdWalDriver;

impl Driver for EtcdWalDriver {
    fn id(&self) -> &'static str {
        "etcd-wal"
    }

    fn recognised_by(&self) -> &'static str {
        "member/wal with segments that begin with a checksum record"
    }

    fn profile(&self, _options: &SinkOptions) -> Option<&'static Profile> {
        Some(&PROFILE)
    }

    fn is_directory(&self) -> bool {
        true
    }

    /// The newest segment, which a running etcd always keeps locked.
    fn lock_files<'f>(&self, files: Vec<&'f Path>) -> Vec<&'f Path> {
        let with_name =
            |file: &'f Path| Some((SegmentName::read(file.file_name()?.to_str()?)?, file));
        files.into_iter().filter_map(with_name).max().map(|(_, file)| file).into_iter().collect()
    }

    fn why_not_smaller(&self) -> Option<&'static str> {
        Some("etcd removes old log files by itself")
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
    ) -> Result<Option<Vec<String>>, StoreError> {
        // Several segments are checked, because the first may be damaged.
        let mut has_data = false;
        for (_, path) in segment_paths(fs, dir)?.into_iter().take(SEGMENTS_PROBED) {
            match content(fs, &path)? {
                Content::Part(Format::EtcdWal, evidence) => return Ok(Some(vec![evidence])),
                _ => has_data |= fs.metadata(&path).is_ok_and(|found| found.size_bytes > 0),
            }
        }
        let evidence =
            || "the files are named like etcd segments, but none begins like one".to_owned();
        Ok(has_data.then(|| vec![evidence()]))
    }

    fn product(&self) -> Option<Product> {
        Some(Product::Etcd)
    }

    fn has_usual_name(&self, store: &Path) -> bool {
        store.ends_with("wal")
    }

    /// A check of the log also checks two kinds of files in the `snap` directory: the key-value
    /// store `db`, and damaged snapshots, which etcd has renamed to `*.broken`.
    fn check_also_covers(&self, store: &Path, path: &Path) -> bool {
        let is_known = path.file_name().is_some_and(|name| name == "db")
            || path.extension().is_some_and(|suffix| suffix == "broken");
        self.has_usual_name(store)
            && is_known
            && path.parent() == Some(parent_of(store).join("snap").as_path())
    }

    fn open(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Store>, StoreError> {
        let (fs, alone) = (opening.fs, opening.options.alone);
        let lock = if opening.options.live { None } else { lock_out_etcd(opening)? };
        let path = &opening.description.store;
        let store = match opening.options.live {
            true => EtcdWalStore::open_live(fs, path, alone, opening.watch)?,
            false => EtcdWalStore::open(fs, path, alone, lock, opening.watch)?,
        };
        opening.description.evidence.extend(store.evidence());
        Ok(Box::new(store))
    }

    fn can_follow(&self) -> bool {
        true
    }

    fn can_salvage(&self) -> bool {
        true
    }

    /// R119 (a damaged page) is not in this list, because only etcd's key-value store has pages,
    /// and raftlog does not repair that store.
    fn repair_may_help_with(&self, code: Code) -> bool {
        matches!(code, Code::R115 | Code::R116 | Code::R120 | Code::R122)
    }

    fn salvage(&self, opening: &mut Opening<'_>) -> Result<Box<dyn Salvage>, StoreError> {
        let lock = lock_out_etcd(opening)?;
        let path = &opening.description.store;
        Ok(Box::new(EtcdWalSalvage::open(opening.fs, path, lock, opening.watch)?))
    }
}

/// Waits until no etcd holds a lock on a segment, and then locks the newest segment. A running etcd
/// holds locks on the segment that contains the index of its newest snapshot, and all later
/// segments.
fn lock_out_etcd(opening: &Opening<'_>) -> Result<Option<Box<dyn Held>>, StoreError> {
    let mut newest = None;
    for (_, path) in segment_paths(opening.fs.as_ref(), opening.store_path())? {
        newest = opening.lock(&path)?;
    }
    Ok(newest)
}
