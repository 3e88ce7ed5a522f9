//! Reads every row of the bucket `key`, without its value.

use std::ops::ControlFlow;

use crate::api::StoreError;
use crate::containers::bolt::{Pages, Row, Skim};
use crate::containers::btree::{Visit, Walk};
use crate::formats::etcd_wal::db::Database;
use crate::formats::etcd_wal::gaps::Gaps;
use crate::formats::etcd_wal::values::{Change, REVISION_BYTES, revision_of};
use raftlog_model::bytes::{fields, split_varint};

/// The tag of the field with the value.
const VALUE_TAG: u8 = 5 << 3 | 2;

/// A change of a key. Its own `value` may be left out, and a deletion has its revision too.
pub(crate) struct StoredChange<'r> {
    pub change: Change<'r>,
    pub is_deletion: bool,
    /// Where its value is in the file.
    pub offset_bytes: u64,
    pub len_bytes: u64,
}

/// What [`Database::each_change`] has found besides the changes.
#[derive(Default)]
pub(crate) struct Scanned {
    pub newest_revision: u64,
    /// The first reason why changes may be missing.
    pub damage: Option<String>,
}

impl Database {
    /// Visits the changes up to the revision `last`, oldest first.
    pub fn each_change(
        &self,
        last: u64,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        mut visit: impl FnMut(StoredChange<'_>) -> Result<(), StoreError>,
    ) -> Result<Scanned, StoreError> {
        let mut scanned = Scanned::default();
        let Some((pages, root)) = self.tree_of(b"key") else {
            return Ok(Scanned {
                damage: Some("the bucket \"key\" is missing".to_owned()),
                ..scanned
            });
        };
        let finished = self.number("meta", "finishedCompactRev")?.unwrap_or_default();
        let mut gaps = Gaps::above(self.compacted_revision()?.max(finished));
        let (mut walk, mut read_bytes, mut spare) = (Walk::new(Skim(pages), root), 0, Vec::new());
        while let Some(visited) = walk.step() {
            let leaf = match visited? {
                Visit::Branch(_) => continue,
                Visit::Damaged(damaged) => {
                    scanned.damage.get_or_insert_with(|| damaged.fault.to_string());
                    continue;
                }
                Visit::Leaf(leaf) => leaf,
            };
            for row in (0..).map_while(|n| leaf.row(n)) {
                let revision = revision_of(row.key);
                if let Some(missing) = revision.and_then(|it| gaps.see(it, row.key))
                    && missing <= last
                {
                    let lost = || format!("a write of revision {missing} is missing");
                    scanned.damage.get_or_insert_with(lost);
                }
                if revision > Some(last) {
                    return Ok(scanned);
                }
                scanned.newest_revision = scanned.newest_revision.max(revision.unwrap_or_default());
                read_bytes += row.len_bytes;
                // A restore with --bump-revision writes a row without a value.
                if row.len_bytes == 0 {
                    continue;
                }
                match change_in(pages, &row, &mut spare)? {
                    Some(mut it) if it.is_deletion || Some(it.change.revision) == revision => {
                        it.change.revision = revision.unwrap_or_default();
                        visit(it)?
                    }
                    _ => {
                        let broken =
                            || format!("the row at offset {} cannot be decoded", row.offset_bytes);
                        scanned.damage.get_or_insert_with(broken);
                    }
                }
            }
            if progress(read_bytes).is_break() {
                return Err(StoreError::Stopped);
            }
        }
        Ok(scanned)
    }
}

/// Decodes a row. If more of it must be read for that, `spare` gets these bytes.
#[inline]
fn change_in<'r>(
    pages: &Pages,
    row: &Row<'r>,
    spare: &'r mut Vec<u8>,
) -> Result<Option<StoredChange<'r>>, StoreError> {
    let is_deletion = row.key.len() > REVISION_BYTES;
    let stored = |change, at: u64, len_bytes| StoredChange {
        change,
        is_deletion,
        offset_bytes: row.offset_bytes + at,
        len_bytes,
    };
    let mut whole = row.head;
    if (whole.len() as u64) < row.len_bytes {
        if let Some((before, at, len_bytes)) = value_in(row.head)
            && let Some(after_bytes) = row.len_bytes.checked_sub(at.saturating_add(len_bytes))
        {
            *spare = pages.read(row.offset_bytes + at + len_bytes, after_bytes)?;
            spare.extend_from_slice(before);
            return Ok(Change::read(spare).map(|change| stored(change, at, len_bytes)));
        }
        *spare = pages.read(row.offset_bytes, row.len_bytes)?;
        whole = spare;
    }
    Ok(Change::read(whole).map(|change| {
        let len_bytes = change.value.len() as u64;
        let at = change.value.as_ptr().addr().saturating_sub(whole.as_ptr().addr());
        stored(change, if len_bytes == 0 { 0 } else { at as u64 }, len_bytes)
    }))
}

/// The fields before the value, its offset and its length, if the value begins in `head`.
fn value_in(head: &[u8]) -> Option<(&[u8], u64, u64)> {
    let mut rest = fields(head);
    while rest.rest().first()? != &VALUE_TAG {
        rest.next()?.ok()?;
    }
    let before = head.get(..head.len() - rest.rest().len())?;
    let (len_bytes, value) = split_varint(rest.rest().get(1..)?)?;
    Some((before, (head.len() - value.len()) as u64, len_bytes))
}
