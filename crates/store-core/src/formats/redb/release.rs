//! Tells which release of redb has written a file. redb 2.6 can write format 3 too, but cannot open such a file
//! again once a newer release has written to it. A copy must therefore be written by the same release.

use crate::api::{RedbFormat, StoreError};
use crate::formats::redb::format::Slot;
use crate::formats::redb::page::Leaf;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::tables::{Table, read_tables};

/// The keys of redb's table `allocator_state` begin with a kind. redb 2 knows the kinds up to this.
const REDB_2_KIND_MAX: u8 = 2;
/// The highest class of types that redb 2 knows.
const REDB_2_CLASS_MAX: u8 = 2;

/// The format of the file that has these `tables` at `commit`.
pub(super) fn format_of(
    pages: &Pages,
    commit: &Slot,
    tables: &[Table],
) -> Result<RedbFormat, StoreError> {
    let format = RedbFormat::of_number(commit.version).unwrap_or_default();
    // Only redb 2 gives its regions a header.
    if format == RedbFormat::V2 || pages.geometry.region_header_pages == 0 {
        return Ok(format);
    }
    if has_newer_class(tables) {
        return Ok(RedbFormat::V3);
    }
    match has_newer_system_tables(pages, commit) {
        Ok(true) => Ok(RedbFormat::V3),
        // Every release opens what redb 2.6 writes, and the check of the file reports the damage.
        Ok(false) | Err(StoreError::Fault(_)) => Ok(RedbFormat::V3OfRedb2),
        Err(error) => Err(error),
    }
}

fn has_newer_class(tables: &[Table]) -> bool {
    tables.iter().any(|Table { definition, .. }| {
        definition.key_type.class.max(definition.value_type.class) > REDB_2_CLASS_MAX
    })
}

/// Whether redb's own tables show a release after 2.6.
fn has_newer_system_tables(pages: &Pages, commit: &Slot) -> Result<bool, StoreError> {
    let (system, _) = read_tables(pages, commit.system)?;
    if has_newer_class(&system) {
        return Ok(true);
    }
    let Some(allocator) = system.iter().find(|table| table.name == "allocator_state") else {
        return Ok(false);
    };
    let newer_kind = |leaf: &Leaf| {
        let mut kinds = (0..leaf.row_count()).filter_map(|row| leaf.key(row).first().copied());
        kinds.find(|kind| *kind > REDB_2_KIND_MAX)
    };
    Ok(allocator.walk(pages, "a page of redb's allocator").find_leaf(newer_kind)?.is_some())
}
