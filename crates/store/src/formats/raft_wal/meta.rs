//! Reads `wal-meta.db`, the BoltDB file in every hashicorp/raft-wal directory. Its `wal-meta`
//! bucket lists the segments (the files that hold the entries) as JSON under the key `m`. Its
//! `stable` bucket contains the stable keys, such as the current term and the vote.
//!
//! The list has no checksum. [`MetaDb::correct_list`] corrects it where the segments prove it
//! wrong.

use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::api::{StoreError, io_error};
use crate::containers::bolt::{
    Bucket, Element, Metas, Pages, Root, Visit, Walk, buckets, read_metas,
};
use crate::formats::boltdb::read_stable;
use crate::formats::raft_wal::ORDER;
use crate::formats::raft_wal::format::{CODEC, SegmentName};
use crate::formats::raft_wal::unlisted::{codec_of, segment_names};
use raftlog_model::{Code, FaultKind, Finding, LogIndex, Place, StableMap};
use raftlog_vfs::{Fs, OpenMode};

/// The bucket that contains the segment list.
pub const META_BUCKET: &[u8] = b"wal-meta";
/// The only key in [`META_BUCKET`].
pub const META_KEY: &[u8] = b"m";
/// The bucket that contains the stable keys.
pub const STABLE_BUCKET: &[u8] = b"stable";
/// Go's zero time: the seal time of a segment that is still being written.
pub const ZERO_TIME: &str = "0001-01-01T00:00:00Z";

/// The segment list, with raft-wal's field names and field order. raft-wal always writes every
/// field, so a missing field is treated as damage and does not default to zero. No checksum covers
/// the list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct SegmentList {
    /// Number of the next segment.
    #[serde(rename = "NextSegmentID")]
    pub next_segment_id: u64,
    /// The segments in ascending order; null if there are none.
    #[serde(deserialize_with = "Option::deserialize")]
    pub segments: Option<Vec<SegmentInfo>>,
}

/// A segment in the list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct SegmentInfo {
    #[serde(rename = "ID")]
    pub id: u64,
    /// Index of the first entry in the segment file.
    pub base_index: u64,
    /// First index that is not deleted.
    pub min_index: u64,
    /// Last index that is not deleted; 0 until the segment is sealed.
    pub max_index: u64,
    pub codec: u64,
    /// File offset of the table of entry offsets; 0 until the segment is sealed.
    pub index_start: u64,
    pub create_time: String,
    /// When the segment was sealed; [`ZERO_TIME`] until then.
    pub seal_time: String,
    /// Size at which the segment is sealed.
    pub size_limit: u32,
}

impl SegmentInfo {
    /// The metadata of a newly created segment.
    pub fn unsealed(name: SegmentName) -> SegmentInfo {
        SegmentInfo {
            id: name.id,
            base_index: name.base,
            min_index: name.base,
            codec: CODEC,
            create_time: ZERO_TIME.to_owned(),
            seal_time: ZERO_TIME.to_owned(),
            ..SegmentInfo::default()
        }
    }

    pub fn name(&self) -> SegmentName {
        SegmentName { base: self.base_index, id: self.id }
    }

    /// Whether the segment is complete, so that raft-wal no longer writes to it.
    pub fn is_sealed(&self) -> bool {
        !self.seal_time.is_empty() && self.seal_time != ZERO_TIME
    }
}

/// An opened `wal-meta.db`.
pub struct MetaDb {
    pub path: Arc<Path>,
    /// The pages of the file and its newest valid commit; `None` if they cannot be read.
    pub pages: Option<(Pages, Metas)>,
    /// The segment list; empty if it cannot be read.
    pub segment_list: SegmentList,
    /// Why the list cannot be read (R119). During a repair, this also reports that the list is
    /// older than the segments (R116).
    pub list_fault: Option<Finding>,
    pub stable: StableMap,
    /// Whether every stable key could be read.
    pub is_stable_complete: bool,
    /// Location of the segment list, if there is one.
    pub list_at: Option<Place>,
    pub faults: Vec<Finding>,
    /// During a repair: errors in the list that were corrected. `segment_list` contains the
    /// corrected list.
    pub list_corrections: Vec<Finding>,
}

impl MetaDb {
    /// A file that cannot be read at all because of `fault`.
    pub fn unreadable(path: &Path, fault: Finding) -> MetaDb {
        MetaDb {
            path: Arc::from(path),
            pages: None,
            segment_list: SegmentList::default(),
            list_fault: Some(fault),
            stable: StableMap::default(),
            is_stable_complete: false,
            list_at: None,
            faults: Vec::new(),
            list_corrections: Vec::new(),
        }
    }

    /// An empty range at the start of the file, for faults about the file as a whole.
    pub fn place(&self) -> Place {
        Place { file: Arc::clone(&self.path), offset_bytes: 0, len_bytes: 0 }
    }
}

/// Reads the file at `path`.
///
/// # Errors
/// `NotFound` if raft-wal's buckets are missing, and `Fault` (R119) if the damage leaves
/// nothing to read. A damaged segment list is not an error: [`MetaDb::list_fault`] reports it.
pub fn read_meta(fs: &dyn Fs, path: &Path) -> Result<MetaDb, StoreError> {
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let size_bytes = file.size().map_err(io_error("access", path))?;
    let name: Arc<Path> = Arc::from(path);
    let metas = read_metas(file.as_ref(), &name, size_bytes)?;
    let pages = Pages::new(file, Arc::clone(&name), size_bytes, &metas.used);
    let (list, page_faults) = buckets(&pages, Root::Page(metas.used.root))?;
    let named = |name: &[u8]| list.iter().find(|bucket| bucket.name == name);
    let (Some(meta), Some(stable)) = (named(META_BUCKET), named(STABLE_BUCKET)) else {
        let words = |bucket: &Bucket| format!("bucket {}", bucket.name.escape_ascii());
        return Err(match page_faults.into_iter().next() {
            Some(fault) => fault.into(),
            None => StoreError::NotFound {
                path: path.to_owned(),
                reason: "a BoltDB file without the buckets stable and wal-meta".to_owned(),
                seen: list.iter().map(words).collect(),
            },
        });
    };
    let mut faults = metas.faults.clone();
    faults.extend(page_faults);
    let (stable, stable_faults) = read_stable(&pages, &stable.root, ORDER)?;
    let is_stable_complete = stable_faults.is_empty();
    faults.extend(stable_faults);
    let (state, list_at, list_fault) = match read_list(&pages, &meta.root) {
        Ok(Some((state, place))) => (state, Some(place), None),
        Ok(None) => (SegmentList::default(), None, None),
        Err(StoreError::Fault(fault)) => (SegmentList::default(), None, Some(*fault)),
        Err(error) => return Err(error),
    };
    Ok(MetaDb {
        path: name,
        pages: Some((pages, metas)),
        segment_list: state,
        list_fault,
        stable,
        is_stable_complete,
        list_at,
        faults,
        list_corrections: Vec::new(),
    })
}

impl MetaDb {
    /// Corrects the list if the segments in `dir` prove that it is wrong. No checksum covers the
    /// list, and a single wrong digit makes raft-wal ignore a whole segment. `snapshot` is the
    /// newest snapshot's last index: 0 if there is no snapshot, `None` if the snapshot directory is
    /// unknown.
    pub fn correct_list(
        &mut self,
        fs: &dyn Fs,
        dir: &Path,
        snapshot: Option<LogIndex>,
    ) -> Result<(), StoreError> {
        let files = segment_names(fs, dir)?;
        let mut infos = self.segment_list.segments.take().unwrap_or_default();
        let mut wrong = Vec::new();
        let listed: Vec<SegmentName> = infos.iter().map(SegmentInfo::name).collect();
        let unlisted: Vec<_> = files.iter().filter(|name| !listed.contains(name)).collect();
        for info in &mut infos {
            let in_list = info.name();
            let is_same = |name: &&&SegmentName| name.id == in_list.id || name.base == in_list.base;
            if !files.contains(&in_list)
                && let Some(name) = unlisted.iter().find(is_same)
            {
                (info.id, info.base_index) = (name.id, name.base);
                wrong.push(format!("{} is called {}", name.file_name(), in_list.file_name()));
            }
        }
        infos.sort_by_key(|info| info.base_index);
        let bases: Vec<u64> = infos.iter().map(|info| info.base_index).collect();
        for (at, info) in infos.iter_mut().enumerate() {
            let name = info.name().file_name();
            let mut correct = |what: &str, found: &mut u64, right: u64| {
                if *found != right {
                    wrong.push(format!("{what} of {name} is {found} instead of {right}"));
                    *found = right;
                }
            };
            if info.codec != CODEC && codec_of(fs, dir, info.name())? == Some(CODEC) {
                correct("the codec", &mut info.codec, CODEC);
            }
            // Only the first segment can begin with deleted entries, and a server deletes them only
            // after a snapshot covers them.
            let may_be_deleted =
                snapshot.is_none_or(|index| index.0.saturating_add(1) >= info.min_index);
            if at > 0 || info.min_index > info.base_index && !may_be_deleted {
                correct("the first index", &mut info.min_index, info.base_index);
            }
            // Three fields each show whether the segment is sealed. If they disagree, the majority
            // decides.
            let signs = [info.is_sealed(), info.max_index > 0, info.index_start > 0];
            let is_sealed = signs.into_iter().filter(|is_set| *is_set).count() > 1;
            match bases.get(at + 1).and_then(|next| next.checked_sub(1)) {
                Some(last) if is_sealed => correct("the last index", &mut info.max_index, last),
                None if !is_sealed => {
                    correct("the last index", &mut info.max_index, 0);
                    correct("the position of the index frame", &mut info.index_start, 0);
                    if info.is_sealed() {
                        let found = std::mem::replace(&mut info.seal_time, ZERO_TIME.to_owned());
                        let found = found.escape_debug();
                        wrong.push(format!(
                            "{name} was sealed at {found}, although raft-wal still writes to it"
                        ));
                    }
                }
                _ => {}
            }
        }
        let place = self.list_at.clone().unwrap_or_else(|| self.place());
        self.list_corrections.extend(wrong.into_iter().map(|wrong| {
            let found = format!("the segment list is damaged: it records that {wrong}");
            Finding::note(Code::MISSING_FILES, found).at(place.clone())
        }));
        self.segment_list.segments = Some(infos);
        Ok(())
    }
}

/// The segment list and its location; `None` if the directory was never used.
fn read_list(pages: &Pages, root: &Root) -> Result<Option<(SegmentList, Place)>, StoreError> {
    let mut walk = Walk::new(pages, root.clone());
    while let Some(visit) = walk.step() {
        let leaf = match visit? {
            Visit::Branch(_) => continue,
            Visit::Leaf(leaf) => leaf,
            Visit::Damaged(damaged) => return Err(StoreError::Fault(damaged.fault)),
        };
        let is_list =
            |element: &Element| leaf.slice(&element.key) == META_KEY && !element.is_bucket;
        let Some(element) = leaf.elements().find(is_list) else { continue };
        let place = pages.value_place(&leaf, &element);
        return match serde_json::from_slice(leaf.slice(&element.value)) {
            Ok(state) => Ok(Some((state, place))),
            Err(error) => {
                let kind = FaultKind::Field {
                    what: "list of segments",
                    expected: "JSON as raft-wal writes it".to_owned(),
                    found: format!("not valid: {error}"),
                };
                Err(Finding::new(Code::DAMAGED_DATABASE, kind).at(place).into())
            }
        };
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    const WRITTEN: &str = "{\"NextSegmentID\":2,\"Segments\":[{\"ID\":0,\"BaseIndex\":1,\
        \"MinIndex\":1,\"MaxIndex\":200,\"Codec\":1,\"IndexStart\":26608,\
        \"CreateTime\":\"2024-01-02T03:04:05.678901234Z\",\
        \"SealTime\":\"2024-01-02T03:04:05.678901234Z\",\"SizeLimit\":65536}]}";

    #[test]
    fn the_list_is_read_and_written_as_raft_wal_does() {
        let state: SegmentList = serde_json::from_str(WRITTEN).expect("a list");
        let [segment] = state.segments.as_deref().unwrap() else { panic!("one segment") };
        assert_eq!((segment.max_index, segment.index_start), (200, 26_608));
        assert!(segment.is_sealed());
        assert_eq!(serde_json::to_string(&state).expect("JSON"), WRITTEN);
        let none: SegmentList =
            serde_json::from_str("{\"NextSegmentID\":0,\"Segments\":null}").unwrap();
        assert_eq!(none, SegmentList::default());
        for name in ["Segments", "MinIndex", "SealTime"] {
            let changed = WRITTEN.replace(name, &name.to_uppercase());
            assert!(
                serde_json::from_str::<SegmentList>(&changed).is_err(),
                "a missing {name} does not mean zero"
            );
        }
        let tail = SegmentInfo { seal_time: ZERO_TIME.to_owned(), ..segment.clone() };
        assert!(!tail.is_sealed());
    }
}
