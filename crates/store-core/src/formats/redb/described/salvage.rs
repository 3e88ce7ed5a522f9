//! Recovers a described log from a damaged file: all that the newest commit reaches through sound
//! pages. Other pages are not searched, because only a codec could tell an entry from other data.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use crate::api::{Entries, Format, RedbFormat, RedbOrigin, StoreError, StoreFile, indexes};
use crate::formats::redb::described::log::{DescribedLog, Group};
use crate::formats::redb::described::recorded::SCHEMA_NAME;
use crate::formats::redb::other_tables::IntactTables;
use crate::formats::redb::page_reader::{Pages, Visit};
use crate::formats::redb::salvage::Remains;
use crate::formats::redb::schemas;
use crate::formats::redb::tables::LOG_PAGE_NAME;
use crate::formats::redb::write::RedbSink;
use crate::new_store::{LogSink, Sealed, Target};
use crate::salvage::{Salvage, Salvaged, StateOrigin};
use raftlog_model::{Finding, GroupId, IndexRange, LogIndex, LogState, Place};
use raftlog_vfs::{Fs, Held};

pub struct DescribedSalvage {
    pages: Pages,
    log: DescribedLog,
    format: RedbFormat,
    salvaged: BTreeMap<GroupId, Salvaged>,
    others: IntactTables,
    mended: Vec<Place>,
    renewed: Vec<Finding>,
    files: [StoreFile; 1],
    _lock: Option<Box<dyn Held>>,
}

impl DescribedSalvage {
    pub fn new(
        Remains { pages, tables, format, has_last_commit, mended, renewed, lock }: Remains,
        log: DescribedLog,
    ) -> Result<DescribedSalvage, StoreError> {
        let mut salvaged = BTreeMap::new();
        for (id, group) in &log.found().groups {
            salvaged.insert(id.clone(), salvage_group(&pages, &log, id, group, has_last_commit)?);
        }
        let mut others = IntactTables::beside(&pages, &tables, Some(log.description()))?;
        // A layout cannot name a row on a damaged page, such as a snapshot. Only the row count of its
        // table shows it. In a table with entries, such rows are reported as missing entries.
        for (name, rows) in &log.found().others {
            if log.found().logs.iter().all(|(_, entries)| entries.table.name != *name) {
                others.account_for(name, *rows);
            }
        }
        let files =
            [StoreFile { path: pages.path().to_path_buf(), size_bytes: pages.size_bytes() }];
        Ok(DescribedSalvage {
            pages,
            log,
            format,
            salvaged,
            others,
            mended,
            renewed,
            files,
            _lock: lock,
        })
    }
}

/// Reads all entries of a group, and records what the damage has cost.
fn salvage_group(
    pages: &Pages,
    log: &DescribedLog,
    id: &GroupId,
    group: &Group,
    has_last_commit: bool,
) -> Result<Salvaged, StoreError> {
    let mut found = Salvaged::default();
    for fault in &log.found().faults {
        found.add_dropped(fault.clone());
    }
    found.state = match (log.found().faults.is_empty(), has_last_commit) {
        (false, _) => StateOrigin::Lost,
        (true, false) => StateOrigin::CommitBefore,
        (true, true) => StateOrigin::Newest,
    };
    let mut last: Option<LogIndex> = None;
    let mut is_after_damage = false;
    for located in log.entries(pages, group, IndexRange::ALL) {
        match located {
            Ok(located) => {
                let index = located.entry.index;
                if is_after_damage {
                    found
                        .missing
                        .extend(last.and_then(|last| indexes(last.next()?.0, index.previous()?.0)));
                }
                last = Some(index);
                is_after_damage = false;
            }
            Err(StoreError::Fault(fault)) => {
                found.open_begin |= last.is_none() && fault.index.is_some();
                found.add_dropped(*fault);
                is_after_damage = true;
            }
            Err(error) => return Err(error),
        }
    }
    let open = open_ends(pages, log, id)?;
    found.open_begin |= open.before.is_some();
    let lacks_last_row = group.rows.as_ref().map(|rows| rows.span.range.last()) > last;
    found.open_end = (open.after.is_some() || lacks_last_row || !has_last_commit).then_some(last);
    for fault in open.before.into_iter().chain(open.after) {
        if found.dropped.iter().all(|known| known.place != fault.place) {
            found.add_dropped(fault);
        }
    }
    Ok(found)
}

/// Damaged pages that may have held entries before the first readable one of a group, or after the last.
#[derive(Default)]
struct OpenEnds {
    before: Option<Finding>,
    after: Option<Finding>,
}

fn open_ends(pages: &Pages, log: &DescribedLog, id: &GroupId) -> Result<OpenEnds, StoreError> {
    let mut open = OpenEnds::default();
    let mut logs = log.found().logs.iter();
    let Some((_, table)) = logs.find(|(of, table)| table.key.has_group() || of == id) else {
        return Ok(open);
    };
    let mut walk = table.table.walk(pages, LOG_PAGE_NAME);
    let mut has_begun = false;
    while let Some(visit) = walk.step() {
        match visit? {
            Visit::Branch(_) => {}
            // Without an order, any page may hold the first or the last entry.
            Visit::Damaged(damaged) => {
                let fault = damaged.fault.in_group(id);
                if !has_begun || !table.key.is_ordered() {
                    open.before = Some(fault.clone());
                }
                open.after = Some(fault);
            }
            Visit::Leaf(leaf) => {
                let mut keys =
                    (0..leaf.row_count()).filter_map(|row| table.entry_key(leaf.key(row)));
                if keys.any(|(group, _)| group.is_none_or(|group| group.id() == *id)) {
                    has_begun = true;
                    if table.key.is_ordered() {
                        open.after = None;
                    }
                }
            }
        }
    }
    Ok(open)
}

impl Salvage for DescribedSalvage {
    fn format(&self) -> Format {
        Format::Redb
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn redb(&self) -> Option<RedbOrigin> {
        let tables = self.log.description().as_schema();
        Some(RedbOrigin {
            schema: SCHEMA_NAME.to_owned(),
            format: Some(self.format),
            files: None,
            tables,
        })
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        self.others.left_out.clone()
    }

    fn kept_contents(&self) -> Vec<(String, u64)> {
        self.others.contents()
    }

    fn sink(&self, target: &Target) -> Result<Option<Box<dyn LogSink>>, StoreError> {
        let mut sink = RedbSink::create(target.clone(), schemas::described(true), self.format)?;
        self.others.copy(&self.pages, &mut sink, &mut |_| ControlFlow::Continue(()))?;
        Ok(Some(Box::new(sink)))
    }

    fn difference_beside_log(
        &self,
        written: &Sealed,
        fs: &dyn Fs,
    ) -> Result<Option<String>, StoreError> {
        self.others
            .difference(&self.pages, (fs, &written.partial()), &mut |_| ControlFlow::Continue(()))
    }

    fn mended(&self) -> &[Place] {
        &self.mended
    }

    fn renewed(&self) -> &[Finding] {
        &self.renewed
    }

    fn groups(&self) -> Vec<GroupId> {
        self.salvaged.keys().cloned().collect()
    }

    fn state(&self, group: &GroupId) -> LogState {
        let group = self.log.found().groups.get(group);
        group.map(|group| self.log.state(group, &self.log.note(self.format))).unwrap_or_default()
    }

    fn salvaged(&self, group: &GroupId) -> &Salvaged {
        self.salvaged.get(group).unwrap_or(Salvaged::empty())
    }

    fn entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        let Some(group) = self.log.found().groups.get(group) else {
            return Ok(Box::new(std::iter::empty()));
        };
        let entries = self.log.entries(&self.pages, group, IndexRange::ALL);
        Ok(Box::new(entries.filter(|found| !matches!(found, Err(StoreError::Fault(_))))))
    }
}
