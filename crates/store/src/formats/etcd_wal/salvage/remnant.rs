//! The records on both sides of the damage. Once other copies have supplied the entries in between, a new
//! log is written from the newest snapshot on, because each checksum depends on all earlier records.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Entries, LogSource, StoreError, indexes};
use crate::containers::etcd_snap;
use crate::formats::etcd_wal::read::EtcdWalStore;
use crate::formats::etcd_wal::replay::is_damage;
use crate::formats::etcd_wal::salvage::Damage;
use crate::formats::etcd_wal::start;
use crate::formats::etcd_wal::write::WalWriter;
use crate::io::sparse_index::FilePosition;
use crate::salvage::{Remnant, Salvaged, StateOrigin};
use crate::target::{PartialTarget, Sealed, Target};
use raftlog_model::{
    Code, GroupId, IndexRange, LogId, LogIndex, Place, SharedBytes, SnapshotNote, Term,
};
use raftlog_vfs::Fs;

/// Every readable record of a log.
pub(super) struct WholeLog {
    pub fs: Arc<dyn Fs>,
    pub dir: PathBuf,
    /// Includes the entries before its snapshots.
    pub store: EtcdWalStore,
    pub damage: Damage,
    /// Lists the damaged records.
    pub salvaged: Salvaged,
    pub applied: Option<u64>,
}

impl WholeLog {
    pub fn remnant(&self) -> Result<Remnant, StoreError> {
        let replay = &self.store.log().replay;
        let losses = self.losses();
        let mut state = self.store.state(&GroupId::Unnamed)?;
        state.snapshot = self.snapshot()?;
        state.compacted = state.snapshot_id();
        let (breaks, last_at) = self.breaks(&losses)?;
        let is_lost_after = |at: FilePosition| {
            self.damage.end_may_be_lost || losses.last().is_some_and(|loss| *loss > at)
        };
        let mut salvaged = self.salvaged.clone();
        let first = state.compacted.map_or(1, |id| id.index.0.saturating_add(1));
        salvaged.missing.extend(indexes(first, self.damage.highest_index_reached));
        if is_lost_after(last_at) {
            salvaged.open_end = Some(self.store.bounds().map(IndexRange::last));
        }
        if is_lost_after(replay.state_at) {
            salvaged.state = StateOrigin::CommitBefore;
        }
        let has_identity = replay.metadata.is_some() && replay.state.is_some();
        Ok(Remnant {
            breaks,
            applied: self.applied.map(LogIndex),
            cluster: replay.metadata.map(|it| it.cluster),
            is_state_before_loss: true,
            obstacle: (!has_identity).then_some("the log has lost its member id or its term"),
            ..Remnant::new(state, &salvaged)
        })
    }

    /// Where records are lost, in ascending order.
    fn losses(&self) -> Vec<FilePosition> {
        // A fault with an index reports a hole, at the position of the intact entry after it.
        let damage = self.salvaged.dropped.iter().filter(|it| is_damage(it) && it.index.is_none());
        let mut losses = Vec::from_iter(damage.filter_map(|it| self.store.position_of_fault(it)));
        losses.sort();
        losses
    }

    /// See [`Remnant::breaks`]. Also returns the position of the last entry.
    fn breaks(&self, losses: &[FilePosition]) -> Result<(Vec<LogIndex>, FilePosition), StoreError> {
        let log = self.store.log();
        // The files keep the entries that a snapshot from a leader has replaced.
        let is_replaced_by_snapshot = |id: LogId, next: LogIndex| {
            let mut markers = log.replay.markers.iter();
            markers.any(|it| it.index < next.0 && it.term > id.term.0)
        };
        let (mut breaks, mut previous) = (Vec::new(), None::<(LogId, FilePosition)>);
        for head in self.store.heads(&GroupId::Unnamed, IndexRange::ALL)? {
            let head = match head {
                Err(StoreError::Fault(_)) => continue,
                head => head?.head,
            };
            let at = head.place.and_then(|it| self.store.position_of(&it)).unwrap_or_default();
            if let Some((id, from)) = previous
                && id.term != head.term
                && (losses.iter().any(|loss| (from..=at).contains(loss))
                    || is_replaced_by_snapshot(id, head.index))
            {
                breaks.push(id.index);
            }
            previous = Some((LogId { index: head.index, term: head.term }, at));
        }
        let Some((last, at)) = previous else { return Ok((breaks, FilePosition::default())) };
        if is_replaced_by_snapshot(last, LogIndex(u64::MAX)) {
            breaks.push(last.index);
        }
        Ok((breaks, at))
    }

    /// The snapshot from which etcd will start. The damage may have destroyed its marker.
    fn snapshot(&self) -> Result<Option<SnapshotNote>, StoreError> {
        let (fs, log) = (self.fs.as_ref(), self.store.log());
        if let Some(snap) = start::snap_dir(fs, &self.dir)
            && let Some(in_file) = newest_snap_file(fs, &snap, log.commit_index())?
        {
            return Ok(Some(in_file));
        }
        // Releases after 3.6 need only the marker. A log that was never purged needs no snapshot at all.
        let begins_later = self.store.bounds().is_none_or(|it| it.first() > LogIndex(1));
        let marker = log.committed_snapshot_markers().next_back();
        if !begins_later && marker.is_none_or(|it| Some(it.index) > self.applied) {
            return Ok(None);
        }
        Ok(marker.map(|it| start::snapshot_note(it, None, it.members.clone())))
    }

    /// The damaged bytes before the last intact HardState record, whose checksum depends on them.
    pub fn enclosed_damage(&self) -> Vec<Place> {
        let log = self.store.log();
        let skipped = log.replay.skipped.iter().filter_map(|(at, end)| {
            let len_bytes = end.saturating_sub(at.offset_bytes);
            Some(log.segments.get(at.file)?.source.place(at.offset_bytes, len_bytes))
        });
        let mut places = Vec::from_iter(skipped);
        let damaged = self.salvaged.dropped.iter().filter(|it| it.code == Code::DAMAGE);
        for place in damaged.filter(|it| it.index.is_none()).filter_map(|it| it.place.as_ref()) {
            let is_same =
                |it: &Place| it.file == place.file && it.offset_bytes == place.offset_bytes;
            if !places.iter().any(is_same) {
                places.push(place.clone());
            }
        }
        places.retain(|it| self.store.position_of(it).is_some_and(|at| at < log.replay.state_at));
        places
    }

    /// Writes a log with the member's own id, term and vote, and these `entries` after its snapshot.
    pub fn write(&self, target: &Target, entries: Entries<'_>) -> Result<Sealed, StoreError> {
        let replay = &self.store.log().replay;
        let partial = PartialTarget::directory(target.clone())?;
        let Some((metadata, state)) = replay.metadata.zip(replay.state) else {
            return Err(partial.refused("a log needs the member's id and term".to_owned()));
        };
        let (fs, snapshot) = (target.fs().as_ref(), self.snapshot()?);
        let mut writer = WalWriter::create(fs, partial.path(), metadata, state, snapshot.as_ref())?;
        for located in entries {
            writer.append(&located?.entry)?;
        }
        writer.finish()?;
        let segments = super::open_segments(target.fs(), partial.path())?.0;
        let bytes = segments.iter().map(|it| it.source.size_bytes).sum();
        partial.seal(segments.len() as u64, bytes)
    }
}

/// The newest intact `.snap` file in `snap` that is not beyond the `commit` index.
fn newest_snap_file(
    fs: &dyn Fs,
    snap: &Path,
    commit: u64,
) -> Result<Option<SnapshotNote>, StoreError> {
    for file in etcd_snap::list(fs, snap)?.into_iter().filter(|it| it.index <= commit) {
        let contents = etcd_snap::verify_snap_file(fs, &file, &mut |_| ControlFlow::Continue(()))?;
        if let Some(contents) = contents.ok().filter(|it| it.fault(&file).is_none()) {
            return Ok(Some(SnapshotNote {
                index: LogIndex(file.index),
                term: Term(file.term),
                id: Some(file.name),
                note: SharedBytes::from(contents.members),
            }));
        }
    }
    Ok(None)
}
