//! Tells a group that the application has removed from one that the node has lost.
//!
//! A FastLog never uses the number of a group twice, so a number without a group shows a removal. A
//! conversion or a rewrite numbers the groups from 1, in the order of its source.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::fastlog::LogView;
use crate::fastlog::format::{Anchor, Op, Records};
use crate::model::{GroupId, Place};
use crate::node::logs::ReadLog;
use crate::store::Format;
use crate::store::journal::{GroupEnd, Recorded};
use crate::vfs::{Fs, OpenMode, Vfs, read_exact_at};

/// The file system dates a FastLog, and its clock may be ahead of the one that dates a change.
const CLOCK_SKEW_S: u64 = 60;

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
    /// `is_from_change` says that no unrecorded copy, which may have left groups out, has replaced the log.
    fn removed(&self, earlier: &Numbers, is_from_change: bool) -> Vec<GroupId> {
        let last = earlier.values().copied().max().unwrap_or_default();
        let fits = |(group, number): (&GroupId, &u64)| {
            *number > last || earlier.get(group) == Some(number)
        };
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
    groups: BTreeSet<GroupId>,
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
            groups: log.node.logs.iter().map(|log| log.group.clone()).collect(),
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
        let latest_unix_s = change.journal.unix_s.saturating_add(CLOCK_SKEW_S);
        for later in self.fastlogs.iter().filter_map(KnownFastLog::numbering) {
            let created_unix_s = later.anchor.created_unix_ms / 1000;
            let mut removed = match old.filter(|old| old.anchor.uid == later.anchor.uid) {
                Some(same_log) => later.removed(&same_log.present, true),
                None => later.removed(&positions, created_unix_s <= latest_unix_s),
            };
            // The number of a group that the change has left out belongs to another group.
            if let Some(ends) =
                change.journal.ends.as_ref().filter(|_| change.journal.loses_entries)
            {
                removed.retain(|group| ends.iter().any(|end| group_of(end) == *group));
            }
            self.removed.extend(removed);
        }
    }

    /// Whether `group` was still there when the node last left FastLog, if it has ever used FastLog.
    pub fn has_outlasted_fastlogs(&self, group: &GroupId) -> bool {
        self.fastlogs.iter().all(|log| log.groups.contains(group))
    }
}

pub(super) fn group_of(end: &GroupEnd) -> GroupId {
    end.group.as_deref().map_or(GroupId::Unnamed, GroupId::named)
}

/// Whether only the application can have taken a group out of this intact log. A redb file records no
/// removal, but its checksums cover the list of its tables. A directory may have lost a file.
pub(super) fn cannot_lose_a_group(log: &ReadLog) -> bool {
    let [file] = log.opened.store.files() else { return false };
    log.format() == Format::Redb && file.path == log.opened.description.store
}
