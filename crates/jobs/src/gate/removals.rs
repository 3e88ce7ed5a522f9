//! Distinguishes a group that the application has removed from a group that the node has lost.
//!
//! A FastLog never uses the number of a group twice, so a number without a group shows a removal. A
//! conversion or a rewrite numbers the groups from 1, in the order of its source. Other formats
//! record no removal, so a group that they lack may be lost.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_fastlog::LogView;
use raftlog_fastlog::format::{ANCHOR_FILE, Anchor, Op, PAGE_BYTES, Records, SECTOR_BYTES};
use raftlog_model::{GroupId, Place};
use raftlog_store::journal::{GroupEnd, Recorded};
use raftlog_store::{Format, Recognised};
use raftlog_vfs::{Fs, OpenMode, Vfs, read_exact_at};

use crate::node::logs::ReadLog;

type Numbers = BTreeMap<GroupId, u64>;

/// The numbers of the groups of one FastLog.
struct Numbering {
    anchor: Anchor,
    present: Numbers,
    /// The names of removed groups, until a purge deletes their records.
    removed_names: BTreeMap<u64, GroupId>,
    highest: u64,
}

impl Numbering {
    /// `None` if the log cannot be read, so that it shows no removal.
    fn read(fs: &Arc<dyn Fs>, dir: &Path) -> Option<Numbering> {
        let vfs: Arc<dyn Vfs> = Arc::<dyn Fs>::clone(fs);
        let view = LogView::open_live(vfs, dir, &mut |_, _| ControlFlow::Continue(())).ok()?;
        let mut namings = Vec::new();
        let listed = view.records(&mut |record| {
            if record.kind == "group" {
                namings.push((record.place, record.group.is_some()));
            }
            ControlFlow::Continue(())
        });
        listed.ok()?;
        let mut present = Numbers::new();
        let mut removed_names = BTreeMap::new();
        for (place, is_present) in namings {
            let (group, number) = read_naming(fs.as_ref(), &place)?;
            if is_present {
                present.insert(group, number);
            } else {
                removed_names.insert(number, group);
            }
        }
        if !present.keys().eq(&view.groups()) {
            return None;
        }
        let highest = view.removed_groups() + present.len() as u64;
        Some(Numbering { anchor: view.anchor()?.clone(), present, removed_names, highest })
    }

    /// Those of the `earlier` groups whose own number was removed. Some may have returned with a new number.
    /// `is_from_change` says that the change has written this log. A later copy may have left groups out.
    fn removed(&self, earlier: &Numbers, is_from_change: bool) -> Vec<GroupId> {
        let last = earlier.values().copied().max().unwrap_or_default();
        let fits = |(group, number): (&GroupId, &u64)| {
            *number > last || earlier.get(group) == Some(number)
        };
        // If a number now belongs to another group, the numberings are unrelated, and show no removal.
        if !self.present.iter().all(fits) {
            return Vec::new();
        }
        let mut removed = Vec::new();
        for (group, number) in earlier {
            let is_vacant = *number <= self.highest && self.present.get(group) != Some(number);
            let was_own =
                self.removed_names.get(number).map_or(is_from_change, |name| name == group);
            if group.name().is_some() && is_vacant && was_own {
                removed.push(group.clone());
            }
        }
        removed
    }
}

/// The name and the number in the record at `place`, which creates a group or changes its note.
fn read_naming(fs: &dyn Fs, place: &Place) -> Option<(GroupId, u64)> {
    let file = fs.open(&place.file, OpenMode::Read).ok()?;
    let mut bytes = vec![0; usize::try_from(place.len_bytes).ok()?];
    read_exact_at(file.as_ref(), place.offset_bytes, &mut bytes).ok()?;
    let record = Records::new(&bytes).next_record().ok()??;
    let Op::Group { id, .. } = record.op else { return None };
    Some((id, u64::from(record.group.0)))
}

/// A FastLog that the node has, or has had.
pub(super) struct KnownFastLog {
    fs: Arc<dyn Fs>,
    dir: PathBuf,
    /// This takes another pass over the files, and most nodes never need it.
    numbering: OnceCell<Option<Numbering>>,
}

impl KnownFastLog {
    /// `None` for another format. `fs` is the file system from which `log` was read.
    pub fn of(fs: &Arc<dyn Fs>, log: &ReadLog) -> Option<KnownFastLog> {
        if log.format() != Format::FastLog {
            return None;
        }
        Some(KnownFastLog {
            fs: Arc::clone(fs),
            dir: log.store().to_owned(),
            numbering: OnceCell::new(),
        })
    }

    fn numbering(&self) -> Option<&Numbering> {
        self.numbering.get_or_init(|| Numbering::read(&self.fs, &self.dir)).as_ref()
    }
}

/// What the logs that are newer than a change show about the groups of a node.
#[derive(Default)]
pub(super) struct GroupHistory {
    /// A node that was rolled back or rewritten has its evidence in its old files.
    pub fastlogs: Vec<KnownFastLog>,
    /// The groups that the application has removed. Some may have returned.
    pub removed: BTreeSet<GroupId>,
    /// The groups of the old files that the application has removed, and that have not returned.
    pub gone: BTreeSet<GroupId>,
}

impl GroupHistory {
    /// Notes which groups were removed since `change`. The change has copied `groups` in this order, unless it
    /// has kept the numbers of the `old` FastLog.
    pub fn find_removals(
        &mut self,
        change: &Recorded,
        groups: &[GroupId],
        old: Option<&KnownFastLog>,
    ) {
        let positions: Numbers = groups.iter().cloned().zip(1..).collect();
        let old = old.and_then(KnownFastLog::numbering);
        for later in self.fastlogs.iter().filter_map(KnownFastLog::numbering) {
            let is_from_change = change.journal.fastlog_id == Some(id_of(&later.anchor));
            let mut removed = match old.filter(|old| old.anchor.uid == later.anchor.uid) {
                Some(same_log) => later.removed(&same_log.present, true),
                None => later.removed(&positions, is_from_change),
            };
            // The number of a group that the change has left out belongs to another group.
            if change.journal.loses_entries
                && let Some(ends) = &change.journal.ends
            {
                removed.retain(|group| ends.iter().any(|end| group_of(end) == *group));
            }
            self.removed.extend(removed);
        }
    }
}

pub(super) fn group_of(end: &GroupEnd) -> GroupId {
    end.group.as_deref().map_or(GroupId::Unnamed, GroupId::named)
}

fn id_of(anchor: &Anchor) -> String {
    format!("{:032x}", u128::from_be_bytes(anchor.uid.0))
}

/// An id that distinguishes the FastLog `log` from any conversion of it, but not from a copy of its files.
pub(super) fn fastlog_id(fs: &dyn Fs, log: &Recognised) -> Option<String> {
    if log.format != Format::FastLog {
        return None;
    }
    let file = fs.open(&log.store.join(ANCHOR_FILE), OpenMode::Read).ok()?;
    (0..2).find_map(|slot| {
        let mut sector = [0; SECTOR_BYTES];
        read_exact_at(file.as_ref(), slot * PAGE_BYTES, &mut sector).ok()?;
        Some(id_of(&Anchor::decode(&sector, slot).ok()?))
    })
}
