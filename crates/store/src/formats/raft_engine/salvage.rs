//! Recovers the provably correct data from a damaged raft-engine directory. First, the checksums
//! are used to correct single wrong bytes. Then all undamaged batches are read, including those
//! after damage.
//!
//! Each TiKV region (shard) has its own Raft log, and raft-engine cannot store a log with index
//! gaps. If a region has gaps, only the consecutive entries around the commit index are kept,
//! because TiKV needs the entry at that index to start. If that entry is lost, the entries after
//! the last gap are kept.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use crate::api::{Entries, Format, LogSource, OpeningWatch, Store, StoreError, StoreFile};
use crate::formats::raft_engine::batches::{Batches, LogFile, Step};
use crate::formats::raft_engine::entries::Reader;
use crate::formats::raft_engine::format::{BatchHeader, CRC_BYTES, HEAD_BYTES, MAGIC, NO_SALT};
use crate::formats::raft_engine::read::RaftEngineStore;
use crate::formats::raft_engine::replay::{AfterDamage, Region, RegionLosses};
use crate::formats::raft_engine::slots::Content;
use crate::formats::raft_engine::states::LOCAL_STATE;
use crate::formats::raft_engine::tail::missing_append_files;
use crate::salvage::{
    CorrectedView, DROPPED_MAX, Remnant, SECTOR_BYTES, Salvage, Salvaged, StateOrigin, add_run,
    indexes_not_kept,
};
use raftlog_model::bytes::crc32_wrong_byte;
use raftlog_model::{
    Code, FaultKind, Finding, GroupId, IndexRange, LogIndex, LogState, Place, Severity,
};
use raftlog_vfs::{Fs, Held};

/// Largest batch for which header correction is attempted. Without a limit, the search for the
/// wrong bit would read too much.
const BATCH_BYTES_MAX: u64 = 1 << 20;

/// A damaged raft-engine directory, opened for repair.
pub(crate) struct RaftEngineSalvage {
    store: RaftEngineStore,
    /// For each group: the entries that are kept, and a description of what is missing.
    groups: BTreeMap<GroupId, (Option<IndexRange>, Salvaged)>,
    /// Locations of the corrected bytes. The source itself does not change.
    mended: Vec<Place>,
    /// Faults for missing files and missing regions. If no region is left, this holds all other
    /// faults too.
    dropped: Vec<Finding>,
    /// Whether all that was written of a region may be lost.
    may_lack_groups: bool,
    /// Keeps the server out while the directory is read.
    _lock: Option<Box<dyn Held>>,
}

impl RaftEngineSalvage {
    /// Opens the directory `dir`. `lock` is the directory's lock; `None` if the file system has no
    /// locks. `db` is TiKV's database, which records how far each region's log had reached.
    pub(crate) fn open(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        db: Option<&Path>,
        lock: Option<Box<dyn Held>>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<RaftEngineSalvage, StoreError> {
        let mut mended = CorrectedView::new(fs);
        let files = RaftEngineStore::log_files(mended.view(), dir)?.0;
        for (number, file) in files.into_iter().enumerate() {
            correct_file(&mut mended, file, dir, number)?;
        }
        let store = RaftEngineStore::open_after_damage(
            mended.fs(),
            dir,
            AfterDamage::Continue,
            None,
            watch,
        )?;
        let mut dropped = Vec::new();
        let mut groups = BTreeMap::new();
        for group in store.groups()? {
            let region = store.region(&group)?;
            groups.insert(group, select_entries(region, store.losses()));
        }
        // R125 means that a region's stored state has the wrong last index. That is not a loss in
        // itself: the repaired log gets a new state, and missing entries are reported separately.
        let is_dropped = |fault: &&Finding| {
            fault.severity > Severity::Info && fault.code != Code::IMPOSSIBLE_STATE
        };
        for fault in store.opening_findings().iter().filter(is_dropped) {
            let group = fault.group.as_ref().and_then(|group| groups.get_mut(group));
            match group {
                Some((_, salvaged)) => salvaged.add_dropped(fault.clone()),
                None => dropped.push(fault.clone()),
            }
        }
        // R118 means that a region would keep TiKV from starting. Such a region has lost entries,
        // even if no file is damaged. The fault goes into `odd`, the list for data that is readable
        // but inconsistent.
        let refusals = store.applied_states(mended.fs(), db)?.faults.into_iter();
        for fault in refusals.filter(|fault| fault.code == Code::STATE_MISMATCH) {
            let group = fault.group.as_ref().and_then(|group| groups.get_mut(group));
            match group {
                Some((_, salvaged)) => salvaged.odd.push(fault),
                None => dropped.push(fault),
            }
        }
        // R114 or R115 at the first byte means that nothing in a file can be read. This file may
        // have held entries and votes of any region.
        let is_unread_file = |fault: &Finding| {
            let place = fault.place.as_ref();
            matches!(fault.code, Code::TORN_WRITE | Code::DAMAGE)
                && place.is_some_and(|place| place.offset_bytes == 0)
        };
        if dropped.iter().any(is_unread_file) {
            for (kept, salvaged) in groups.values_mut() {
                salvaged.open_end = Some(kept.map(IndexRange::last));
                salvaged.state = salvaged.state.max(StateOrigin::Unproven);
            }
        }
        let files = RaftEngineStore::log_files(mended.view(), dir)?.0;
        for fault in dropped.iter().filter(|it| it.code == Code::TORN_WRITE) {
            let is_in_doubt = may_be_damage(fault, &files)?;
            for (kept, salvaged) in groups.values_mut().filter(|_| is_in_doubt) {
                salvaged.open_end = Some(kept.map(IndexRange::last));
                salvaged.state = salvaged.state.max(StateOrigin::CommitBefore);
            }
        }
        // Nothing says what a missing file held.
        let lacks_files = dropped
            .iter()
            .any(|it| it.code == Code::MISSING_FILES && it.severity == Severity::Error);
        let lacks_newest = missing_append_files(&RaftEngineStore::log_files(fs, dir)?.0).is_some();
        for (kept, salvaged) in groups.values_mut().filter(|_| lacks_files) {
            salvaged.open_begin |= kept.is_some_and(|it| it.first() > LogIndex(1));
            if lacks_newest {
                salvaged.open_end = Some(kept.map(IndexRange::last));
                salvaged.state = salvaged.state.max(StateOrigin::CommitBefore);
            }
        }
        let lacks_batches = lacks_files || store.losses() > 0 || dropped.iter().any(is_unread_file);
        // TiKV's database lists the regions, but not group 0, which has the keys of the store itself.
        let are_all_known = db.is_some_and(|db| fs.metadata(db).is_ok())
            && groups.contains_key(&GroupId::named("0"));
        let may_lack_groups = lacks_batches && !are_all_known;
        // Damage to files affects all regions. It is reported once, with the first region. Missing
        // files (R116) and missing regions (R118) stay in `dropped`.
        if let Some((_, first)) = groups.values_mut().next() {
            let is_lost =
                |fault: &Finding| matches!(fault.code, Code::MISSING_FILES | Code::STATE_MISMATCH);
            let damage = dropped.iter().filter(|fault| !is_lost(fault));
            damage.for_each(|fault| first.add_dropped(fault.clone()));
            dropped.retain(is_lost);
        }
        dropped.truncate(DROPPED_MAX);
        let mended = mended.places().to_vec();
        Ok(RaftEngineSalvage { store, groups, mended, dropped, may_lack_groups, _lock: lock })
    }
}

/// Whether `fault` is about a batch with a wrong checksum, or with a sector of zeros in its header. A
/// power cut leaves such a batch, and so does damage to one that was acknowledged.
fn may_be_damage(fault: &Finding, files: &[LogFile]) -> Result<bool, StoreError> {
    let Some(place) = &fault.place else { return Ok(false) };
    let Some(file) = files.iter().find(|it| *it.source.path == *place.file) else {
        return Ok(false);
    };
    let Ok(header) = file.header else { return Ok(false) };
    let mut batches = Batches::new(file, header, place.offset_bytes);
    Ok(match batches.step()? {
        Step::Batch(batch) => batch.block.is_err(),
        Step::Broken(FaultKind::Field { .. }) => {
            let end = batches.at().saturating_add(HEAD_BYTES).next_multiple_of(SECTOR_BYTES);
            file.source.has_zero_sector(batches.at(), end)?
        }
        Step::Broken(kind) => matches!(kind, FaultKind::Checksum { .. }),
        Step::End => false,
    })
}

/// Selects which of a region's entries to keep, and lists what is missing. `losses` is the number
/// of places, in all files together, at which damage has destroyed batches.
fn select_entries(region: &Region, losses: u32) -> (Option<IndexRange>, Salvaged) {
    let RegionLosses {
        losses_before_last_write,
        possibly_replaced_entries,
        may_lack_first_entries,
        ..
    } = region.doubts;
    let mut salvaged = Salvaged {
        missing: region.doubts.missing.clone(),
        unchecked: possibly_replaced_entries,
        open_begin: may_lack_first_entries,
        ..Salvaged::default()
    };
    let runs = sound_runs(region);
    let commit = region.commit_index();
    let around_commit = runs.iter().copied().find(|run| run.contains(LogIndex(commit)));
    let kept = around_commit.or(runs.last().copied());
    if let Some(bounds) = region.slots.bounds() {
        salvaged.missing.extend(indexes_not_kept(bounds, kept));
        let recorded = LogIndex(region.state().last);
        let lost = bounds.last().next().and_then(|first| IndexRange::new(first, recorded));
        salvaged.missing.extend(lost);
    }
    salvaged.missing = joined(salvaged.missing);
    // A batch that was lost after the last write to the region may have held newer entries and
    // votes.
    if losses_before_last_write < losses {
        salvaged.open_end = Some(kept.map(IndexRange::last));
        salvaged.state = StateOrigin::CommitBefore;
    }
    (kept, salvaged)
}

fn uncompacted(region: &Region) -> IndexRange {
    IndexRange::new(LogIndex(region.doubts.kept_from), LogIndex(u64::MAX))
        .unwrap_or(IndexRange::ALL)
}

/// Sorts `ranges`, and joins those that overlap.
fn joined(mut ranges: Vec<IndexRange>) -> Vec<IndexRange> {
    ranges.sort_by_key(|range| range.first());
    ranges.dedup_by(|next, kept| {
        let overlaps = next.first() <= kept.last();
        if overlaps {
            *kept = IndexRange::new(kept.first(), kept.last().max(next.last())).unwrap_or(*kept);
        }
        overlaps
    });
    ranges
}

/// The readable entries of a region, as ranges of consecutive indexes.
fn sound_runs(region: &Region) -> Vec<IndexRange> {
    let mut runs = Vec::new();
    let slots = region.slots.within(IndexRange::ALL);
    for (index, _) in slots.filter(|(_, slot)| slot.content != Content::Unreadable) {
        add_run(&mut runs, IndexRange::single(LogIndex(index)));
    }
    runs
}

/// Corrects single wrong bytes in `file`, at most one in each batch. `number` is the file's
/// position in the file list.
fn correct_file(
    mended: &mut CorrectedView,
    mut file: LogFile,
    dir: &Path,
    number: usize,
) -> Result<(), StoreError> {
    let path = file.source.path.to_path_buf();
    let reopen = |mended: &CorrectedView| {
        let files = RaftEngineStore::log_files(mended.view(), dir)?.0;
        Ok::<_, StoreError>(files.into_iter().nth(number))
    };
    if file.header.is_err() && file.source.size_bytes > HEAD_BYTES {
        if let Some((header, _)) = file.first_batch()? {
            mended.put(&path, 0, &[MAGIC, &header.version.to_be_bytes()].concat())?;
        }
        let Some(reopened) = reopen(mended)? else { return Ok(()) };
        file = reopened;
    }
    let Ok(header) = file.header else { return Ok(()) };
    // `tried` is the start of the batch that the previous round tried to correct.
    let (mut at, mut tried) = (0, None);
    loop {
        let mut batches = Batches::new(&file, header, at);
        let (begin, is_sound) = match batches.step()? {
            Step::End => return Ok(()),
            Step::Batch(batch) => (batch.at, batch.block.is_ok()),
            Step::Broken(_) => (batches.at(), false),
        };
        if is_sound || tried == Some(begin) {
            let next = match batches.at() > begin {
                true => Some(batches.at()),
                false => batches.next_sound(begin)?,
            };
            let Some(next) = next else { return Ok(()) };
            at = next;
            continue;
        }
        (at, tried) = (begin, Some(begin));
        if let Some((offset, bits)) =
            find_wrong_byte(&mut batches, begin, header.salt(file.name.number))?
        {
            mended.flip(&path, offset, bits)?;
            let Some(reopened) = reopen(mended)? else { return Ok(()) };
            file = reopened;
        }
    }
}

/// Finds a single wrong byte in the batch at `at`. Returns its offset and its wrong bits; `None` if
/// the damage is larger. `salt` is the value xored into the footer checksum.
fn find_wrong_byte(
    batches: &mut Batches<'_>,
    at: u64,
    salt: u32,
) -> Result<Option<(u64, u8)>, StoreError> {
    let bytes = batches.head_bytes(at)?;
    if let Some(head) = BatchHeader::read(&bytes).filter(|head| batches.is_inside(at, *head)) {
        // The entry block and the footer each have their own checksum.
        let parts = [(HEAD_BYTES, head.footer_at, NO_SALT), (head.footer_at, head.len_bytes, salt)];
        let mut wrong = Vec::new();
        for (begin, end, salt) in parts.into_iter().filter(|(begin, end, _)| begin < end) {
            let (begin, end) = (at + begin, (at + end).saturating_sub(CRC_BYTES));
            let (stored, found) = batches.checksums(begin..end)?;
            let difference = stored ^ salt ^ found;
            let wrong_bytes = difference.to_le_bytes();
            let mut wrong_bytes = wrong_bytes.iter().zip(0..).filter(|(bits, _)| **bits != 0);
            match (wrong_bytes.next(), wrong_bytes.next()) {
                // This part is undamaged.
                (None, _) => {}
                // Only one byte of the checksum differs, so the checksum itself is damaged.
                (Some((bits, byte)), None) => wrong.push(Some((end + byte, *bits))),
                _ => wrong.push(crc32_wrong_byte(difference, end.saturating_sub(begin)).and_then(
                    |(from_end, bits)| Some((end.checked_sub(from_end.checked_add(1)?)?, bits)),
                )),
            }
        }
        if let [Some(wrong)] = wrong[..] {
            return Ok(Some(wrong));
        }
    }
    // No checksum covers the batch header, so flip each of its bits and see whether the batch
    // becomes valid.
    for (byte, bits) in (0..16).flat_map(|byte| (0..8).map(move |bit| (byte, 1u8 << bit))) {
        let mut bytes = bytes;
        bytes.get_mut(byte).into_iter().for_each(|byte| *byte ^= bits);
        let head = BatchHeader::read(&bytes).filter(|head| head.len_bytes <= BATCH_BYTES_MAX);
        if let Some(head) = head
            && let Ok(batch) = batches.read_as(at, head)?
            && batch.block.is_ok()
        {
            return Ok(Some((at.saturating_add(byte as u64), bits)));
        }
    }
    Ok(None)
}

impl Salvage for RaftEngineSalvage {
    fn format(&self) -> Format {
        Format::RaftEngine
    }

    fn files(&self) -> &[StoreFile] {
        self.store.files()
    }

    fn mended(&self) -> &[Place] {
        &self.mended
    }

    fn left_out(&self) -> &[Finding] {
        &self.dropped
    }

    fn may_lack_groups(&self) -> bool {
        self.may_lack_groups
    }

    fn groups(&self) -> Vec<GroupId> {
        self.groups.keys().cloned().collect()
    }

    fn state(&self, group: &GroupId) -> LogState {
        let mut state = self.store.state(group).unwrap_or_default();
        state.bounds = self.groups.get(group).and_then(|(kept, _)| *kept);
        self.fit_to_bounds(&mut state);
        state
    }

    /// `LOCAL_STATE` records the last index, which may have changed. Without that key, the repaired log
    /// gets a fresh value.
    fn fit_to_bounds(&self, state: &mut LogState) {
        if state.bounds.is_some() {
            state.stable.remove(LOCAL_STATE);
        }
    }

    fn remnant(&self, group: &GroupId) -> Result<Remnant, StoreError> {
        let region = self.store.region(group)?;
        let mut remnant = Remnant::new(self.state(group), self.salvaged(group));
        let missing = &mut remnant.salvaged.missing;
        *missing = missing.iter().filter_map(|it| it.intersection(uncompacted(region))).collect();
        Ok(Remnant {
            breaks: region.doubts.breaks.clone(),
            unverified: Vec::new(),
            cluster: self.store.ident.map(|(cluster, _)| cluster),
            ..remnant
        })
    }

    fn readable_entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        let (region, log, group) = (self.store.region(group)?, &self.store.log, group.clone());
        let read = move |part| Reader::new(log, &group, region).entries(part, uncompacted(region));
        Ok(Box::new(region.parts().flat_map(read)))
    }

    fn salvaged(&self, group: &GroupId) -> &Salvaged {
        self.groups.get(group).map_or(Salvaged::empty(), |(_, salvaged)| salvaged)
    }

    fn entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        match self.groups.get(group) {
            Some((Some(kept), _)) => self.store.entries(group, *kept),
            _ => Ok(Box::new(std::iter::empty())),
        }
    }
}
