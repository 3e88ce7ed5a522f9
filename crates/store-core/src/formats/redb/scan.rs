//! Lists every record of a redb file: header, commit slots, and the pages of each tree in key
//! order.

use std::ops::ControlFlow;

use crate::api::{Level, Record, RecordChecksum, RecordStatus, StoreError};
use crate::formats::redb::format::{Header, SLOT_BYTES, SLOTS_AT, Slot};
use crate::formats::redb::layout::KeyForm;
use crate::formats::redb::page_reader::{Pages, Visit};
use crate::formats::redb::schema::TableRoles;
use crate::formats::redb::survey::{ReadPage, survey};
use raftlog_model::IndexRange;

type Visitor<'a> = dyn FnMut(Record) -> ControlFlow<()> + 'a;

/// Calls `visit` for each record, until `visit` returns `Break`.
pub fn scan(
    pages: &Pages,
    header: &Header,
    commit: &Slot,
    roles: &TableRoles,
    visit: &mut Visitor<'_>,
) -> Result<(), StoreError> {
    if scan_header(pages, header, commit, visit).is_continue() {
        survey(pages, commit, roles, Level::Full, &mut |page| visit(record(pages, &page)))?;
    }
    Ok(())
}

fn scan_header(
    pages: &Pages,
    header: &Header,
    commit: &Slot,
    visit: &mut Visitor<'_>,
) -> ControlFlow<()> {
    let [first_at, _] = SLOTS_AT;
    let place = pages.place(0, first_at as u64);
    visit(Record { group: None, ..Record::new(place, "header") })?;
    for (n, (slot, at)) in header.slots.iter().zip(SLOTS_AT).enumerate() {
        let is_sound = slot.has_valid_checksum();
        let status = match slot {
            _ if !is_sound => RecordStatus::Damaged,
            slot if slot == commit => RecordStatus::Live,
            slot if slot.transaction < commit.transaction => RecordStatus::Superseded,
            // This commit is newer than the one in use. It would have been chosen if all of its
            // pages had been written, so it is torn.
            _ => RecordStatus::Torn,
        };
        let checksum = if is_sound { RecordChecksum::Ok } else { RecordChecksum::Bad };
        let record = Record::new(pages.place(at as u64, SLOT_BYTES as u64), format!("slot {n}"));
        visit(Record { group: None, checksum, status, ..record })?;
    }
    ControlFlow::Continue(())
}

fn record(pages: &Pages, page: &ReadPage<'_>) -> Record {
    let (name, role) = (&page.owner.name, page.owner.role.as_ref());
    let index_key = role.and_then(|role| role.key);
    let range = |first, last| IndexRange::new(first?, last?);
    let record = match page.visit {
        Visit::Leaf(leaf) => {
            let place = pages.place(leaf.offset_bytes, leaf.used_bytes());
            let index = |row| index_key.and_then(|key| key.index(leaf.key(row)));
            let range = range(index(0), index(leaf.row_count().saturating_sub(1)));
            let entries = leaf.row_count() as u64;
            Record { range, entries, ..Record::new(place, format!("leaf {name}")) }
        }
        Visit::Branch(branch) => {
            let place = pages.place(branch.offset_bytes, branch.used_bytes());
            Record::new(place, format!("branch {name}"))
        }
        Visit::Damaged(damaged) => {
            let place = pages.page_place(damaged.child.page);
            // The keys in the branches above the page show which indexes it held.
            let bound = |key: &Option<Vec<u8>>, to_index: fn(KeyForm, &[u8]) -> _| {
                index_key.zip(key.as_deref()).and_then(|(form, key)| to_index(form, key))
            };
            let first = bound(&damaged.bounds.lower, KeyForm::first_above);
            let last = bound(&damaged.bounds.upper, KeyForm::last_through);
            Record { range: range(first, last), ..Record::new(place, format!("page {name}")) }
        }
    };
    let is_damaged = matches!(page.visit, Visit::Damaged(_));
    Record {
        group: role.and_then(|role| role.group.clone()),
        checksum: if is_damaged { RecordChecksum::Bad } else { RecordChecksum::Ok },
        // A page that was already visited counts as damaged, because in a sound file each page
        // belongs to only one tree.
        status: match is_damaged || !page.is_new {
            true => RecordStatus::Damaged,
            false => RecordStatus::Live,
        },
        ..record
    }
}
