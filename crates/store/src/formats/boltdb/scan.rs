//! Lists everything in a raft-boltdb file as records: the two meta pages (which describe the newest
//! commits), the freelist, and the pages of each bucket in key order.

use std::ops::ControlFlow;

use crate::api::{Record, RecordChecksum, RecordStatus, StoreError};
use crate::containers::bolt::{
    Bucket, Damaged, Leaf, Metas, Pages, Root, SlotState, Visit, Walk, read_freelist,
};
use crate::containers::btree::{PageBuffer, PageSet};
use crate::formats::boltdb::entries::index_of;
use crate::formats::boltdb::{CONF, LOGS};
use raftlog_model::{GroupId, IndexRange, LogIndex};

type Visitor<'a> = dyn FnMut(Record) -> ControlFlow<()> + 'a;

/// Calls `visit` for each record until it stops the scan.
pub fn scan(pages: &Pages, metas: &Metas, visit: &mut Visitor<'_>) -> Result<(), StoreError> {
    match (Scan { pages, seen: PageSet::default(), visit }).run(metas) {
        Ok(()) | Err(StoreError::Stopped) => Ok(()),
        Err(error) => Err(error),
    }
}

/// State of a running scan. Its methods return `Stopped` if `visit` ends the scan.
struct Scan<'a, 'v> {
    pages: &'a Pages,
    /// Pages that were already listed. A damaged bucket may contain itself, and must not be listed
    /// endlessly.
    seen: PageSet,
    visit: &'a mut Visitor<'v>,
}

/// The bucket to which the listed pages belong.
struct Owner {
    /// The bucket name shown in records.
    name: String,
    /// The group, if the bucket belongs to a Raft log.
    group: Option<GroupId>,
    /// Whether the bucket is `logs`, which holds the entries.
    has_entries: bool,
}

impl Owner {
    /// `is_in_root` is true for a top-level bucket, and false for a nested one.
    fn of_bucket(name: &[u8], is_in_root: bool) -> Owner {
        let belongs_to_log = is_in_root && (name == LOGS || name == CONF);
        let prefix = if belongs_to_log { "" } else { "bucket " };
        Owner {
            name: format!("{prefix}{}", name.escape_ascii()),
            group: belongs_to_log.then_some(GroupId::Unnamed),
            has_entries: belongs_to_log && name == LOGS,
        }
    }
}

impl Scan<'_, '_> {
    fn run(&mut self, metas: &Metas) -> Result<(), StoreError> {
        self.show_metas_and_freelist(metas)?;
        // The buckets whose pages must still be listed. The next one is at the end.
        let root = Owner { name: "root bucket".to_owned(), group: None, has_entries: false };
        let mut unvisited = vec![(Root::Page(metas.used.root), root)];
        let (mut is_root, mut buffer) = (true, PageBuffer::default());
        while let Some((root, owner)) = unvisited.pop() {
            let first_new = unvisited.len();
            let mut walk = Walk::new(self.pages, root).with_buffer(buffer);
            while let Some(visit) = walk.step() {
                let visit = visit?;
                let mut record = self.record(&visit, &owner);
                let is_new = match &visit {
                    Visit::Leaf(leaf) => leaf.page.is_none_or(|page| self.seen.add(page.0)),
                    Visit::Branch(branch) => self.seen.add(branch.page.0),
                    Visit::Damaged(_) => true,
                };
                match &visit {
                    Visit::Leaf(leaf) if is_new => {
                        unvisited.extend(nested_buckets(self.pages, leaf, is_root));
                    }
                    Visit::Branch(_) if !is_new => walk.skip_below(),
                    _ => {}
                }
                // This page is referenced twice.
                if !is_new {
                    record.status = RecordStatus::Damaged;
                }
                self.show(record)?;
            }
            (is_root, buffer) = (false, walk.into_buffer());
            if let Some(new) = unvisited.get_mut(first_new..) {
                new.reverse();
            }
        }
        Ok(())
    }

    fn show(&mut self, record: Record) -> Result<(), StoreError> {
        match (self.visit)(record) {
            ControlFlow::Continue(()) => Ok(()),
            ControlFlow::Break(()) => Err(StoreError::Stopped),
        }
    }

    fn show_metas_and_freelist(&mut self, metas: &Metas) -> Result<(), StoreError> {
        for (n, slot) in metas.slots.iter().enumerate() {
            let (checksum, status) = match &slot.state {
                SlotState::Broken(..) => (RecordChecksum::Bad, RecordStatus::Damaged),
                SlotState::Sound(meta) => {
                    let is_used = n == metas.used_slot;
                    (
                        if meta.has_checksum { RecordChecksum::Ok } else { RecordChecksum::None },
                        if is_used { RecordStatus::Live } else { RecordStatus::Superseded },
                    )
                }
            };
            let record = Record::new(slot.place.clone(), format!("meta {n}"));
            self.show(Record { group: None, checksum, status, ..record })?;
        }
        let Some(page) = metas.used.freelist else { return Ok(()) };
        let (place, status) = match read_freelist(self.pages, page) {
            Ok(list) => (self.pages.place(list.extent.0, list.extent.1), RecordStatus::Live),
            Err(StoreError::Fault(_)) => (self.pages.page_place(page), RecordStatus::Damaged),
            Err(error) => return Err(error),
        };
        self.show(Record { group: None, status, ..Record::new(place, "freelist") })
    }

    /// The record of a page.
    fn record(&self, visit: &Visit, owner: &Owner) -> Record {
        let Owner { name, group, has_entries } = owner;
        let mut record = match visit {
            Visit::Leaf(leaf) => {
                let inline = if leaf.page.is_none() { ", inline" } else { "" };
                let place = self.pages.place(leaf.offset_bytes, leaf.used_bytes());
                let mut record = Record::new(place, format!("leaf {name}{inline}"));
                if *has_entries {
                    record.entries = leaf.element_count() as u64;
                    let last = index_of(leaf.key(leaf.element_count().saturating_sub(1)));
                    let ends = index_of(leaf.key(0)).zip(last);
                    record.range = ends.and_then(|(first, last)| IndexRange::new(first, last));
                }
                record
            }
            Visit::Branch(branch) => {
                let place = self.pages.place(branch.offset_bytes, branch.used_bytes());
                Record::new(place, format!("branch {name}"))
            }
            Visit::Damaged(damaged) => {
                let place = damaged.fault.place.clone();
                let place = place.unwrap_or_else(|| self.pages.place(0, 0));
                let range = lost_range(damaged).filter(|_| *has_entries);
                let record = Record::new(place, format!("page {name}"));
                Record { status: RecordStatus::Damaged, range, ..record }
            }
        };
        record.group.clone_from(group);
        record
    }
}

/// The indexes that a damaged page may contain, if both bounds are known.
fn lost_range(damaged: &Damaged) -> Option<IndexRange> {
    let first = damaged.bounds.lower.as_deref().and_then(index_of)?;
    let last = damaged.bounds.upper.as_deref().and_then(index_of).and_then(LogIndex::previous)?;
    IndexRange::new(first, last)
}

/// The buckets in a leaf. `is_root` is true if the leaf belongs to the root bucket.
fn nested_buckets(pages: &Pages, leaf: &Leaf, is_root: bool) -> Vec<(Root, Owner)> {
    let buckets = leaf.elements().filter(|element| element.is_bucket);
    let buckets = buckets.filter_map(|element| Bucket::read(pages, leaf, &element).ok());
    buckets.map(|bucket| (bucket.root, Owner::of_bucket(&bucket.name, is_root))).collect()
}
