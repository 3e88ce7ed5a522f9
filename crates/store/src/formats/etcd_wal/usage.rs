//! What fills etcd's key-value store, and how large it would be after a defragmentation.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{StoreError, io_error};
use crate::containers::bolt::{Bucket, Forecast, Pages, Root, Visit, Walk, buckets, read_metas};
use crate::formats::etcd_wal::db::{NAME, is_etcd_database};
use crate::formats::etcd_wal::start::snap_dir;
use crate::formats::etcd_wal::values::Change;
use crate::io::files::metadata;
use raftlog_model::{Finding, Severity};
use raftlog_vfs::{FileKind, Fs, OpenMode};

/// The bucket with a row for each revision of each key, oldest first.
const REVISIONS: &[u8] = b"key";
/// From `defragdb` in etcd's `server/storage/backend/backend.go`.
const FILL_PERCENT: u64 = 90;
/// So many keys are followed in one pass, which takes 17 MiB. More keys take more passes.
const KEYS_PER_PASS: usize = 900_000;

type Progress<'p> = dyn FnMut(u64) -> ControlFlow<()> + 'p;

/// One revision of a key.
pub struct StoredRevision<'r> {
    /// The key, as clients know it.
    pub key: &'r [u8],
    /// The size of its row.
    pub bytes: u64,
    /// False for a deletion, and for a value that was replaced or deleted later.
    pub is_live: bool,
}

/// The sizes that a copy of the store would have, and what kept it from being read whole.
pub struct Measured {
    /// After a defragmentation.
    pub defragmented_bytes: u64,
    /// The most that its file then takes.
    pub defragmented_file_bytes: u64,
    /// After a compaction to the newest revision, and a defragmentation.
    pub compacted_bytes: u64,
    /// The first damaged page.
    pub fault: Option<Finding>,
    /// Whether every page and every revision was read.
    pub is_complete: bool,
}

/// A member's store or a saved snapshot, opened to be measured.
pub struct KeyValueFile {
    pages: Pages,
    list: Vec<Bucket>,
    fault: Option<Finding>,
    /// The size up to its last page. etcd holds this against its quota.
    pub size_bytes: u64,
    /// The size of the file.
    pub file_bytes: u64,
}

impl KeyValueFile {
    /// Where the store of the log in `dir` would be.
    pub fn beside(fs: &dyn Fs, dir: &Path) -> Option<PathBuf> {
        Some(snap_dir(fs, dir)?.join(NAME))
    }

    /// `None` unless the file at `path` opens as a store of etcd.
    ///
    /// # Errors
    /// When it cannot be read.
    pub fn open(fs: &dyn Fs, path: &Path) -> Result<Option<KeyValueFile>, StoreError> {
        let Some(found) = metadata(fs, path)?.filter(|it| it.kind == FileKind::File) else {
            return Ok(None);
        };
        let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
        let (name, file_bytes) = (Arc::<Path>::from(path), found.size_bytes);
        let (meta, of_metas) = match read_metas(file.as_ref(), &name, file_bytes) {
            Ok(metas) => (metas.used, metas.faults),
            Err(error @ StoreError::Io(_)) => return Err(error),
            Err(_) => return Ok(None),
        };
        let pages = Pages::new(file, name, file_bytes, &meta);
        let (list, faults) = buckets(&pages, Root::Page(meta.root))?;
        let size_bytes = meta.end.0.saturating_mul(meta.page_bytes);
        let fault = faults.into_iter().chain(of_metas).find(|it| it.severity == Severity::Error);
        let is_etcds = is_etcd_database(&pages, &list)?;
        Ok(is_etcds.then_some(KeyValueFile { pages, list, fault, size_bytes, file_bytes }))
    }

    /// Passes every revision to `visit`.
    ///
    /// # Errors
    /// When the file cannot be read, or `progress` stops the work.
    pub fn measure(
        &self,
        visit: &mut dyn FnMut(StoredRevision<'_>),
        progress: &mut Progress<'_>,
    ) -> Result<Measured, StoreError> {
        let forecast = || Forecast::new(self.pages.page_bytes(), FILL_PERCENT);
        let (mut whole, mut compacted) = (forecast(), forecast());
        let (mut fault, mut all_decode) = (self.fault.clone(), true);
        for bucket in &self.list {
            let replaced = match bucket.name == REVISIONS {
                true => Some(self.replaced_rows(bucket, progress)?),
                false => None,
            };
            let damage = self.each_row(bucket, progress, &mut |row, key, value| {
                whole.add_row(key, value);
                // A restore with --bump-revision writes a row without a value.
                let Some(replaced) = replaced.as_ref().filter(|_| !value.is_empty()) else {
                    return compacted.add_row(key, value);
                };
                let Some(change) = Change::read(value) else {
                    all_decode = false;
                    return;
                };
                let is_live = change.revision > 0 && !replaced.contains(row);
                if is_live {
                    compacted.add_row(key, value);
                }
                let bytes = (key.len() + value.len()) as u64;
                visit(StoredRevision { key: change.key, bytes, is_live });
            })?;
            fault = fault.or(damage);
            whole.end_bucket(&bucket.name);
            compacted.end_bucket(&bucket.name);
        }
        Ok(Measured {
            defragmented_bytes: whole.size_bytes(),
            defragmented_file_bytes: whole.file_bytes(),
            compacted_bytes: compacted.size_bytes(),
            is_complete: all_decode && fault.is_none(),
            fault,
        })
    }

    /// The rows whose key has a later row. Each pass follows the keys in one range of hashes, and
    /// leaves half of the range to a later pass whenever it has too many.
    fn replaced_rows(
        &self,
        bucket: &Bucket,
        progress: &mut Progress<'_>,
    ) -> Result<RowSet, StoreError> {
        let (mut replaced, hasher) = (RowSet::default(), RandomState::new());
        let mut ranges = vec![(0, u64::MAX)];
        while let Some((first, mut last)) = ranges.pop() {
            let mut newest: HashMap<u64, usize> = HashMap::new();
            self.each_row(bucket, progress, &mut |row, _, value| {
                let hash = Change::read(value).map(|change| hasher.hash_one(change.key));
                let Some(hash) = hash.filter(|hash| (first..=last).contains(hash)) else { return };
                if let Some(older) = newest.insert(hash, row) {
                    replaced.insert(older);
                }
                if newest.len() >= KEYS_PER_PASS {
                    let middle = u64::midpoint(first, last);
                    ranges.push((middle + 1, last));
                    last = middle;
                    // `retain` would leave marks in the table that make it grow.
                    let kept: Vec<_> = newest.drain().filter(|(hash, _)| *hash <= last).collect();
                    newest.extend(kept);
                }
            })?;
        }
        Ok(replaced)
    }

    /// Passes the number, key and value of each row to `visit`. Returns the first damage.
    fn each_row(
        &self,
        bucket: &Bucket,
        progress: &mut Progress<'_>,
        visit: &mut impl FnMut(usize, &[u8], &[u8]),
    ) -> Result<Option<Finding>, StoreError> {
        let (mut row, mut read_bytes, mut fault) = (0, 0_u64, None);
        let mut walk = Walk::new(&self.pages, bucket.root.clone());
        while let Some(visited) = walk.step() {
            match visited? {
                Visit::Branch(_) => {}
                Visit::Damaged(damaged) => fault = fault.or(Some(*damaged.fault)),
                Visit::Leaf(leaf) => {
                    for element in leaf.elements() {
                        visit(row, leaf.slice(&element.key), leaf.slice(&element.value));
                        row += 1;
                    }
                    read_bytes = read_bytes.saturating_add(leaf.extent_bytes);
                }
            }
            if progress(read_bytes).is_break() {
                return Err(StoreError::Stopped);
            }
        }
        Ok(fault)
    }
}

/// One bit for each row.
#[derive(Default)]
struct RowSet(Vec<u8>);

impl RowSet {
    fn insert(&mut self, row: usize) {
        self.0.resize(self.0.len().max(row / 8 + 1), 0);
        if let Some(bits) = self.0.get_mut(row / 8) {
            *bits |= 1 << (row % 8);
        }
    }

    fn contains(&self, row: usize) -> bool {
        self.0.get(row / 8).is_some_and(|bits| bits & (1 << (row % 8)) != 0)
    }
}
