//! Recovers the provably correct entries from a damaged hashicorp/raft-wal directory. An
//! interrupted write at the end is discarded, as raft-wal itself would do. The result is one run of
//! entries without a hole, because the format cannot store holes.
//!
//! If damage leaves several runs, the repair keeps the run that continues from the node's newest
//! snapshot, or the first run if there is no snapshot. A log that ended before the snapshot would
//! never accept an entry again: the server would resume at the index after the snapshot, and
//! raft-wal refuses any append that leaves a hole.

mod correct;

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use crate::api::{
    Entries, Format, HeadPiece, Level, LogSource, OpeningStep, OpeningWatch, Store, StoreError,
    StoreFile,
};
use crate::formats::raft_wal::META_FILE;
use crate::formats::raft_wal::read::RaftWalStore;
use crate::formats::raft_wal::salvage::correct::{
    Budget, SEARCH_BYTES_MAX, correct_segment, correct_segment_list,
};
use crate::salvage::{
    CorrectedView, Salvage, Salvaged, StateOrigin, add_run, indexes_not_kept, usable_run,
};
use raftlog_model::{Code, Finding, GroupId, IndexRange, KnownFindings, LogIndex, LogState, Place};
use raftlog_vfs::{Fs, Held};

/// A damaged raft-wal directory, opened for repair.
pub(crate) struct RaftWalSalvage {
    store: RaftWalStore,
    state: LogState,
    salvaged: Salvaged,
    /// The indexes of the recovered entries; `None` if there are none.
    recovered: Option<IndexRange>,
    /// Locations of the corrupt bytes that were corrected. The source itself does not change.
    mended: Vec<Place>,
    /// The warning that the search for corrupt bytes reached its limit.
    search_limit_warning: Option<Finding>,
    /// Keeps the server from writing while the log is read.
    _lock: Option<Box<dyn Held>>,
}

impl RaftWalSalvage {
    /// Opens the directory `dir` and reads all of it. The caller must have locked `wal-meta.db`, if
    /// the file system supports it. `snapshot` is the last index of the node's newest snapshot: 0 if
    /// there is no snapshot, `None` if the snapshot directory is unknown. `watch` gets the progress of
    /// the search for corrupt bytes, and can cancel it.
    pub(super) fn open_watched(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        snapshot: Option<LogIndex>,
        lock: Option<Box<dyn Held>>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<RaftWalSalvage, StoreError> {
        RaftWalSalvage::open_limited(fs, dir, snapshot, lock, SEARCH_BYTES_MAX, watch)
    }

    /// Like [`RaftWalSalvage::open_watched`], with `search_bytes` instead of [`SEARCH_BYTES_MAX`].
    pub(super) fn open_limited(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        snapshot: Option<LogIndex>,
        lock: Option<Box<dyn Held>>,
        search_bytes: u64,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<RaftWalSalvage, StoreError> {
        let (mut mended, mut budget) = (CorrectedView::new(fs), Budget::new(search_bytes));
        correct_segment_list(&mut mended, &dir.join(META_FILE))?;
        let mut salvage = RaftWalSalvage::read(mended.fs(), dir, snapshot)?;
        if salvage.salvaged.dropped_total > 0 {
            let files = salvage.store.segments.iter().filter_map(|segment| segment.file.as_ref());
            let total_bytes =
                files.clone().map(|file| file.size_bytes).fold(0, u64::saturating_add);
            let mut before_bytes = 0u64;
            // The search for corrupt bytes is limited by `budget`. It begins with the newest
            // segment, because a snapshot may cover the entries of older segments.
            for file in files.rev() {
                let progress = &mut |offset| {
                    let done_bytes = before_bytes.saturating_add(offset);
                    watch(OpeningStep { done_bytes, total_bytes })
                };
                correct_segment(&mut mended, &file.path, &mut budget, progress)?;
                before_bytes = before_bytes.saturating_add(file.size_bytes);
            }
            salvage = RaftWalSalvage::read(mended.fs(), dir, snapshot)?;
        }
        let (mut mended, search_limit_warning) = (mended.places().to_vec(), budget.into_warning());
        mended.sort();
        Ok(RaftWalSalvage { mended, search_limit_warning, _lock: lock, ..salvage })
    }

    /// Reads the directory without correcting anything.
    fn read(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        snapshot: Option<LogIndex>,
    ) -> Result<RaftWalSalvage, StoreError> {
        let store = RaftWalStore::open_damaged(fs, dir, snapshot)?;
        let checked = store.check(Level::Full, &mut |_| ControlFlow::Continue(()))?;
        let state = store.state(&GroupId::Unnamed)?;
        let known = KnownFindings::of(&checked.findings);
        let mut salvaged = Salvaged::default();
        // The term and vote are in the same file as the segment list, so they are stale if the list
        // is older than a segment (R116), or if an older BoltDB commit was read (R123).
        let is_list_older =
            store.meta.list_fault.as_ref().is_some_and(|fault| fault.code == Code::MISSING_FILES);
        let is_commit_older = checked.findings.iter().any(|fault| fault.code == Code::OLDER_COMMIT);
        if !store.meta.is_stable_complete {
            salvaged.state = StateOrigin::Lost;
        } else if is_list_older || is_commit_older {
            salvaged.state = StateOrigin::CommitBefore;
        }
        // With a damaged or old list, it is unknown whether the last segment is missing.
        let may_have_more =
            store.meta.list_fault.is_some() || may_lose_end(&store, &checked.findings);
        let lost = checked.findings.into_iter().filter(|fault| fault.code.drops_data());
        lost.for_each(|fault| salvaged.add_dropped(fault));
        let (runs, faults) = sound_runs(&store)?;
        let new_faults = faults.into_iter().filter(|fault| !known.has(fault));
        new_faults.for_each(|fault| salvaged.add_dropped(fault));
        let recovered = usable_run(&runs, snapshot);
        if let Some(bounds) = state.bounds {
            salvaged.missing.extend(indexes_not_kept(bounds, recovered));
        }
        if may_have_more {
            salvaged.open_end = Some(recovered.map(IndexRange::last));
        }
        let (mended, search_limit_warning) = (Vec::new(), None);
        Ok(RaftWalSalvage {
            store,
            state,
            salvaged,
            recovered,
            mended,
            search_limit_warning,
            _lock: None,
        })
    }
}

/// Whether entries after the last one may be lost, because the last file or its end is missing.
fn may_lose_end(store: &RaftWalStore, faults: &[Finding]) -> bool {
    let Some(tail) = store.tail() else {
        return false;
    };
    let end = tail.survey.get().map_or(0, |survey| survey.end);
    let is_after_end = |fault: &Finding| {
        let place = fault.place.as_ref().filter(|place| place.file == tail.path);
        fault.code == Code::MISSING_FILES && place.is_some_and(|place| place.offset_bytes >= end)
    };
    // Only a write that was more than begun comes with what was expected of it.
    let may_be_acknowledged =
        |fault: &Finding| fault.code == Code::TORN_WRITE && fault.facts.expected().is_some();
    tail.file.is_none() || faults.iter().any(|it| is_after_end(it) || may_be_acknowledged(it))
}

/// The runs of consecutive entries in ascending order, and the faults between them.
fn sound_runs(store: &RaftWalStore) -> Result<(Vec<IndexRange>, Vec<Finding>), StoreError> {
    let (mut runs, mut faults): (Vec<IndexRange>, Vec<Finding>) = Default::default();
    for piece in store.head_runs(&GroupId::Unnamed, IndexRange::ALL)? {
        let range = match piece {
            Ok(HeadPiece::Run(run)) => run.range,
            Ok(HeadPiece::One(mut located)) => match located.faults.pop() {
                None => IndexRange::single(located.head.index),
                Some(fault) => {
                    faults.push(fault);
                    continue;
                }
            },
            Err(StoreError::Fault(fault)) => {
                faults.push(*fault);
                continue;
            }
            Err(error) => return Err(error),
        };
        add_run(&mut runs, range);
    }
    Ok((runs, faults))
}

impl Salvage for RaftWalSalvage {
    fn format(&self) -> Format {
        Format::RaftWal
    }

    fn files(&self) -> &[StoreFile] {
        self.store.files()
    }

    fn segment_bytes(&self) -> Option<u64> {
        self.store.segment_bytes()
    }

    fn mended(&self) -> &[Place] {
        &self.mended
    }

    fn renewed(&self) -> &[Finding] {
        &self.store.meta.list_corrections
    }

    fn left_out(&self) -> &[Finding] {
        self.search_limit_warning.as_slice()
    }

    fn groups(&self) -> Vec<GroupId> {
        vec![GroupId::Unnamed]
    }

    fn state(&self, _group: &GroupId) -> LogState {
        LogState { bounds: self.recovered, ..self.state.clone() }
    }

    fn salvaged(&self, _group: &GroupId) -> &Salvaged {
        &self.salvaged
    }

    fn readable_entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        let entries = self.store.entries(group, IndexRange::ALL)?;
        Ok(Box::new(entries.filter(|it| !it.as_ref().is_ok_and(|it| !it.faults.is_empty()))))
    }

    fn entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        match self.recovered {
            Some(range) => self.store.entries(group, range),
            None => Ok(Box::new(std::iter::empty())),
        }
    }
}
