//! Repairs a damaged etcd log by copying its sound (undamaged) part, byte for byte.
//!
//! Each record's checksum also covers all earlier records, so records after the first damage are
//! not copied. An interrupted write at the end is truncated, as etcd itself would do. Afterwards
//! etcd can open the copy and append to it.
//!
//! Damage that a `.snap` file covers does no harm, because a node can start from the snapshot. The
//! copy then begins with the segment that etcd reads first after the snapshot, and ends at the next
//! damage.
//!
//! A record with a single wrong byte is corrected in the copy, because the checksums prove what was
//! written.

mod correct;
mod remnant;

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use crate::api::release::Release;
use crate::api::{
    Entries, Format, LogSource, OpeningWatch, Store, StoreError, StoreFile, indexes, io_error,
};
use crate::containers::etcd_snap;
use crate::formats::etcd_wal::changed::changed_applied_index;
use crate::formats::etcd_wal::db::{self, Database};
use crate::formats::etcd_wal::etcd_restore;
use crate::formats::etcd_wal::read::{EtcdWalStore, OtherFiles};
use crate::formats::etcd_wal::replay::{CHECKSUM_FRAME_BYTES, is_damage};
use crate::formats::etcd_wal::salvage::correct::mend_records;
use crate::formats::etcd_wal::salvage::remnant::WholeLog;
use crate::formats::etcd_wal::segments::{member_of, open_segments};
use crate::formats::etcd_wal::start;
use crate::formats::etcd_wal::voters::voters_for;
use crate::io::sparse_index::FilePosition;
use crate::io::window::{Source, Window};
use crate::salvage::{
    CorrectedView, DatabaseAheadOfLog, Remnant, SECTOR_BYTES, Salvage, Salvaged, StateOrigin,
};
use crate::target::{Sealed, Target, remove_tree};
use raftlog_model::{
    Code, FaultKind, Finding, GroupId, IndexRange, LogIndex, LogState, Place, Server, Severity,
};
use raftlog_vfs::{Fs, Held, OpenMode, VfsFile, parent_of};

/// Maximum number of bytes that are copied at once.
const COPY_BYTES: usize = 1 << 20;

/// A damaged log, opened to copy its sound part.
pub(crate) struct EtcdWalSalvage {
    inherited: Vec<Finding>,
    files: Vec<StoreFile>,
    /// The undamaged part, opened as a separate log; `None` if nothing is left.
    sound: Option<EtcdWalStore>,
    whole: WholeLog,
    salvaged: Salvaged,
    /// Segments that are not copied, because a snapshot covers them or because they belong to
    /// another log.
    left_out: Vec<Finding>,
    /// Locations of the bytes that were corrected. The source itself does not change.
    mended: Vec<Place>,
    /// Names of `.snap` files that are newer than the copy.
    set_aside: Vec<String>,
    /// Set if etcd's key-value store has applied entries beyond the end of the copy.
    outrun: Option<DatabaseAheadOfLog>,
    /// Keeps the server from writing while the log is read.
    _lock: Option<Box<dyn Held>>,
}

impl EtcdWalSalvage {
    /// Opens the log in `dir` and finds its sound part.
    ///
    /// # Errors
    /// `NotFound` if there is no segment, `Stopped` if `watch` stops it, and any error from reading
    /// the files.
    pub(crate) fn open(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        lock: Option<Box<dyn Held>>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<EtcdWalSalvage, StoreError> {
        let mut mended = CorrectedView::new(fs);
        let (mut whole, foreign) = open_alone(fs, dir, watch)?;
        let files = whole.files().to_vec();
        if whole.first_damage().is_some() {
            mend_records(&mut mended, dir)?;
            if !mended.places().is_empty() {
                whole = open_alone(mended.fs(), dir, watch)?.0;
            }
        }
        let fs = mended.fs();
        let mut reader = Reader { fs, dir, watch, salvaged: Salvaged::default() };
        let damage = reader.find_damage(&whole);
        let Damage {
            first: first_damage,
            end,
            end_may_be_lost,
            highest_index_reached: mut reached,
        } = damage;
        let damaged_records = reader.salvaged.clone();
        let after_snapshot = match first_damage {
            Some(_) => reader.part_after_snapshot(end)?,
            None => None,
        };
        let uncopied = after_snapshot
            .as_ref()
            .and_then(|part| part.describe_uncopied(&files, &mut reader.salvaged));
        let foreign = foreign.into_iter().map(|fault| fault.as_severity(Severity::Warning));
        let left_out = uncopied.into_iter().chain(foreign).collect();
        // `damaged` is the damage at which the copy ends, if any.
        let (first_segment, damaged, sound) = match after_snapshot {
            Some(part) => (part.first_segment, part.next_damage, Some(part.store)),
            None => {
                let cut = first_damage.map_or(end, |position| position.min(end));
                reader.drop_segments(cut)?;
                (0, first_damage, reader.part(0, cut)?)
            }
        };
        let sound = reader.without_unfinished_write(sound, first_segment)?;
        let last = sound.as_ref().map_or(LogIndex(0), EtcdWalStore::last);
        let database = reader.database(sound.as_ref())?;
        let applied = database.as_ref().and_then(|database| database.applied);
        let outrun = match (&database, applied) {
            (Some(database), Some(applied)) if sound.is_none() || applied > last.0 => {
                reached = reached.max(applied);
                Some(describe_database_ahead(database, &mut reader.salvaged)?)
            }
            _ => None,
        };
        let set_aside = match &sound {
            Some(sound) => reader.too_new_snapshots(sound, applied)?,
            None => Vec::new(),
        };
        let (mut salvaged, mut inherited) = (reader.salvaged, Vec::new());
        salvaged.missing.extend(last.next().and_then(|next| indexes(next.0, reached)));
        if let Some(sound) = &sound {
            // `open_begin` means that entries before the first copied one may be lost.
            salvaged.open_begin = first_entries_are_lost(fs.as_ref(), dir, sound, applied)?;
            let ahead = database.and_then(|database| sound.database_ahead_finding(&database));
            let own = sound.opening_findings().into_iter().filter(|it| !is_damage(it));
            // These errors are not caused by damage, so the copy has them too.
            inherited.extend(ahead.into_iter().chain(own).filter(Finding::is_error));
            salvaged.odd.extend(inherited.iter().cloned().map(Finding::without_remedy));
        }
        let last_entry = sound.as_ref().and_then(EtcdWalStore::bounds).map(IndexRange::last);
        if damaged.is_some() || end_may_be_lost || outrun.is_some() {
            salvaged.open_end = Some(last_entry);
            // The newest state may have been in the damaged part, or in an emptied segment. In that
            // case the copy has an older vote.
            salvaged.state = StateOrigin::CommitBefore;
        }
        if sound.is_none() || (damaged.is_some() && last_entry.is_none()) {
            salvaged.state = StateOrigin::Lost;
        }
        whole.reach_back();
        let whole = WholeLog {
            fs: Arc::clone(fs),
            dir: dir.to_owned(),
            store: whole,
            damage,
            salvaged: damaged_records,
            applied,
        };
        let mended = mended.places().to_vec();
        let _lock = lock;
        Ok(EtcdWalSalvage {
            inherited,
            files,
            sound,
            whole,
            salvaged,
            left_out,
            mended,
            set_aside,
            outrun,
            _lock,
        })
    }

    /// Copies the sound part to the directory `partial`. Returns the file count and byte count.
    fn write(&self, target: &Target, partial: &Path) -> Result<(u64, u64), StoreError> {
        let fs = target.fs();
        fs.create_dir(partial).map_err(io_error("create", partial))?;
        let (mut files, mut bytes) = (0, 0u64);
        for (segment, len_bytes) in self.sound.iter().flat_map(EtcdWalStore::bytes_to_copy) {
            let path = partial.join(segment.source.path.file_name().unwrap_or_default());
            let file = fs.open(&path, OpenMode::CreateNew).map_err(io_error("create", &path))?;
            copy(&segment.source, len_bytes, file.as_ref(), &path)?;
            file.sync().map_err(io_error("sync", &path))?;
            files += 1;
            bytes = bytes.saturating_add(len_bytes);
        }
        fs.sync_dir(partial).map_err(io_error("sync", partial))?;
        Ok((files, bytes))
    }
}

/// Opens the log in `dir` without its snapshots and key-value store. Also returns a fault for each
/// segment that belongs to another log.
fn open_alone(
    fs: &Arc<dyn Fs>,
    dir: &Path,
    watch: &mut OpeningWatch<'_>,
) -> Result<(EtcdWalStore, Vec<Finding>), StoreError> {
    let (segments, foreign) = open_segments(fs, dir)?;
    Ok((
        EtcdWalStore::from_segments(fs, dir, (segments, OtherFiles::Nothing), None, watch)?,
        foreign,
    ))
}

/// A summary of the damage to the whole log.
#[derive(Clone, Copy)]
struct Damage {
    /// Position of the first damage.
    first: Option<FilePosition>,
    /// End of the records in the newest segment.
    end: FilePosition,
    /// Whether records may be missing at the end, even if no record is damaged.
    end_may_be_lost: bool,
    /// The highest index that the log has certainly reached.
    highest_index_reached: u64,
}

/// The sound part of the log after a snapshot. A node can start from the snapshot and this part.
struct AfterSnapshot {
    /// Last index that the snapshot covers.
    start: LogIndex,
    /// Position of the first copied segment in the list of segments.
    first_segment: usize,
    /// The next damage, where the copied part ends.
    next_damage: Option<FilePosition>,
    store: EtcdWalStore,
}

impl AfterSnapshot {
    /// Returns a note about the leading segments that are not copied. Damage in those segments
    /// loses nothing, so their faults in `salvaged` are downgraded to warnings.
    fn describe_uncopied(&self, files: &[StoreFile], salvaged: &mut Salvaged) -> Option<Finding> {
        let covered = files.get(..self.first_segment)?;
        for fault in &mut salvaged.dropped {
            let file = fault.place.as_ref().map(|place| &*place.file);
            if covered.iter().any(|one| Some(one.path.as_path()) == file) {
                fault.severity = Severity::Warning;
            }
        }
        let file = Arc::from(covered.first()?.path.as_path());
        let (segments, are, them) = match covered.len() {
            1 => ("a segment".to_owned(), "is", "it"),
            count => (format!("{count} segments"), "are", "them"),
        };
        let found = format!(
            "{segments} {are} not copied, because the snapshot up to {} covers all entries in \
             {them}.\nReplace the whole directory with the copy: etcd 3.4.8 and newer reads every \
             segment when it starts, and fails with \"crc mismatch\" while a damaged segment is \
             present",
            self.start
        );
        let fault = Finding::note(Code::STRAY_FILES, found).at(Place {
            file,
            offset_bytes: 0,
            len_bytes: 0,
        });
        Some(fault.as_severity(Severity::Info))
    }
}

/// The number of segments in the part of the log up to `cut`. A segment that would keep only its
/// leading checksum record is not counted, because etcd never leaves such a segment behind.
fn segments_up_to(cut: FilePosition) -> usize {
    cut.file + usize::from(cut.offset_bytes > CHECKSUM_FRAME_BYTES)
}

/// Reads parts of the log in `dir`, and records what is left out.
struct Reader<'r, 'w> {
    fs: &'r Arc<dyn Fs>,
    dir: &'r Path,
    watch: &'r mut OpeningWatch<'w>,
    salvaged: Salvaged,
}

impl Reader<'_, '_> {
    /// Adds the faults of the whole log to `salvaged`, and summarises the damage.
    fn find_damage(&mut self, whole: &EtcdWalStore) -> Damage {
        let end = whole.end();
        // Warnings about the end of the log mean that later records may be lost. They do not prove
        // a loss.
        let warns_of_loss = |fault: &Finding| {
            matches!(fault.code, Code::DAMAGE | Code::MISSING_FILES)
                && fault.severity == Severity::Warning
                && whole.position_of_fault(fault).is_some_and(|position| position >= end)
        };
        let faults = whole.opening_findings().into_iter().map(Finding::without_remedy);
        let faults = faults.chain(whole.log().holes(None));
        let is_interrupted_write = |fault: &Finding| fault.code == Code::TORN_WRITE;
        let faults: Vec<Finding> = faults
            .filter(|fault| is_interrupted_write(fault) || is_damage(fault) || warns_of_loss(fault))
            .collect();
        let missing_next_segment = whole.missing_next_segment();
        // etcd syncs the first records of a segment before it gives the file its name. An empty
        // segment must therefore have lost records.
        let newest_is_empty = end.offset_bytes <= CHECKSUM_FRAME_BYTES;
        let end_may_be_lost = newest_is_empty
            || whole.log().was_cut()
            || missing_next_segment.is_some()
            || faults.iter().any(warns_of_loss);
        faults
            .into_iter()
            .chain(missing_next_segment)
            .for_each(|fault| self.salvaged.add_dropped(fault));
        let first = whole.first_damage();
        let mut reached = whole.log().commit_index();
        if first.is_some() || end_may_be_lost {
            // A segment's file name contains its first index. When etcd began the segment, it had
            // written all entries before that index, so the log must have reached them.
            let names = whole.log().segments.iter().map(|one| one.name.index.saturating_sub(1));
            reached = reached.max(whole.last().0).max(names.max().unwrap_or_default());
        }
        Damage { first, end, end_may_be_lost, highest_index_reached: reached }
    }

    /// The log from the segment at position `first_segment` to `cut`; `None` if no segment is left.
    fn part(
        &mut self,
        first_segment: usize,
        cut: FilePosition,
    ) -> Result<Option<EtcdWalStore>, StoreError> {
        let (mut segments, _) = open_segments(self.fs, self.dir)?;
        segments.truncate(segments_up_to(cut));
        if let Some(last) = segments.get_mut(cut.file) {
            last.source.size_bytes = cut.offset_bytes.min(last.source.size_bytes);
        }
        segments.drain(..first_segment.min(segments.len()));
        if segments.is_empty() {
            return Ok(None);
        }
        let segments = (segments, OtherFiles::Nothing);
        EtcdWalStore::from_segments(self.fs, self.dir, segments, None, self.watch).map(Some)
    }

    /// Records the segments after `cut` as dropped.
    fn drop_segments(&mut self, cut: FilePosition) -> Result<(), StoreError> {
        let (segments, _) = open_segments(self.fs, self.dir)?;
        for (at, segment) in segments.iter().enumerate().skip(segments_up_to(cut)) {
            let found = match at == cut.file {
                true => "a segment whose beginning is damaged",
                false => "a segment after the damage",
            };
            self.salvaged
                .add_dropped(Finding::note(Code::DAMAGE, found).at(segment.source.rest(0)));
        }
        Ok(())
    }

    /// The part of the log that a node reads after it has started from the newest usable snapshot;
    /// `None` if no snapshot is usable. The part ends at the next damage.
    ///
    /// etcd always reads a segment from its start, including the records from before the snapshot.
    /// If any of those is damaged, the snapshot is not usable.
    fn part_after_snapshot(
        &mut self,
        end: FilePosition,
    ) -> Result<Option<AfterSnapshot>, StoreError> {
        let segments = (open_segments(self.fs, self.dir)?.0, OtherFiles::Snapshots);
        let store = EtcdWalStore::from_segments(self.fs, self.dir, segments, None, self.watch)?;
        let starts = store.valid_snapshots()?.unwrap_or_default();
        let first_segments: Vec<_> = starts
            .iter()
            .map(|start| (*start, store.log().first_segment(start.0).unwrap_or_default()))
            .collect();
        let is_damaged_before_marker = |start: &&LogIndex| {
            let marker =
                store.log().committed_snapshot_markers().find(|marker| marker.index == start.0);
            store.first_damage() < marker.map(|marker| marker.position)
        };
        let unusable = starts.first().filter(is_damaged_before_marker);
        drop(store);
        for (start, first_segment) in first_segments {
            if let Some(part) = self.part_after(first_segment, start, end)? {
                self.drop_segments(part.next_damage.unwrap_or(end))?;
                return Ok(Some(part));
            }
        }
        if let Some(start) = unusable {
            let found = format!(
                "the snapshot up to {start} cannot be used: etcd only starts from a snapshot that \
                 the log records, and the log is damaged before the record of this snapshot"
            );
            self.salvaged.add_dropped(Finding::note(Code::DAMAGE, found));
        }
        Ok(None)
    }

    /// The part of the log for a node that starts from the snapshot up to `start` and begins to
    /// read in `first_segment`. `None` if the snapshot is not usable, or if the node would read the
    /// whole log.
    fn part_after(
        &mut self,
        first_segment: usize,
        start: LogIndex,
        end: FilePosition,
    ) -> Result<Option<AfterSnapshot>, StoreError> {
        if first_segment == 0 {
            return Ok(None);
        }
        let Some(store) = self.part(first_segment, end)? else { return Ok(None) };
        if store.is_complete_after(start) {
            return Ok(Some(AfterSnapshot { start, first_segment, next_damage: None, store }));
        }
        let damaged = store.first_damage();
        drop(store);
        let Some(position) = damaged else { return Ok(None) };
        let cut = FilePosition { file: position.file + first_segment, ..position };
        let store = self.part(first_segment, cut)?;
        let store =
            store.filter(|store| store.is_complete_after(start) && store.bounds().is_some());
        Ok(store.map(|store| AfterSnapshot { start, first_segment, next_damage: Some(cut), store }))
    }

    /// Drops the newest entries if their term is above that of the last state record. The write of
    /// such entries should have ended with a state record that saves their term, so either that
    /// write was interrupted, or its end is damaged. `sound` begins with the segment at position
    /// `first_segment`.
    fn without_unfinished_write(
        &mut self,
        sound: Option<EtcdWalStore>,
        first_segment: usize,
    ) -> Result<Option<EtcdWalStore>, StoreError> {
        let Some(store) = sound else { return Ok(None) };
        // Without any state record, there is no state to fall back to.
        let has_state = store.log().replay.state.is_some();
        let unfinished = if has_state { store.unfinished_write_fault()? } else { None };
        let Some((mut fault, position)) = unfinished.and_then(|fault| {
            let position = store.position_of_fault(&fault)?;
            Some((fault, position))
        }) else {
            return Ok(Some(store));
        };
        let cut = FilePosition { file: position.file + first_segment, ..position };
        let sound = self.part(first_segment, cut)?;
        let last = sound.as_ref().and_then(EtcdWalStore::bounds).map(IndexRange::last);
        if let Some(last) = last.filter(|last| fault.index.is_some_and(|index| index <= *last)) {
            let found = format!(
                "{}.\nThat write had replaced older entries up to index {last}, so the result \
                 contains those older entries again",
                fault.facts
            );
            fault.facts = FaultKind::Note { found };
        }
        self.salvaged.add_dropped(fault);
        Ok(sound)
    }

    /// etcd's key-value store; `None` if it is missing, cannot be opened, belongs to another
    /// cluster than `log`, or has a damaged applied index.
    fn database(&self, log: Option<&EtcdWalStore>) -> Result<Option<Database>, StoreError> {
        let Some(snap) = start::snap_dir(self.fs.as_ref(), self.dir) else { return Ok(None) };
        let database = db::open(self.fs.as_ref(), &snap)?.and_then(Result::ok);
        if let (Some(log), Some(found)) = (log, &database)
            && (found.fault_if_foreign(log.log())?.is_some()
                || changed_applied_index(found, log.log())?.is_some())
        {
            return Ok(None);
        }
        Ok(database)
    }

    /// The names of the `.snap` files that are too new for the copy. `applied` is the last index
    /// that the key-value store has applied. If the log contains the entry that follows `applied`,
    /// every snapshot past `applied` is too new. Otherwise, only the snapshots past the end of the
    /// log are.
    fn too_new_snapshots(
        &self,
        log: &EtcdWalStore,
        applied: Option<u64>,
    ) -> Result<Vec<String>, StoreError> {
        let Some(snap) = start::snap_dir(self.fs.as_ref(), self.dir) else { return Ok(Vec::new()) };
        let last = log.last().0;
        let first = log.bounds().map_or(last.saturating_add(1), |bounds| bounds.first().0);
        let can_continue = |applied: &u64| first <= applied.saturating_add(1) && *applied < last;
        let limit = applied.filter(can_continue).unwrap_or(last);
        let files = etcd_snap::list(self.fs.as_ref(), &snap)?.into_iter();
        Ok(files.filter(|file| file.index > limit).map(|file| file.name).collect())
    }
}

/// A key-value store from which a member may be made anew.
pub(crate) struct LoneStore {
    pub store: DatabaseAheadOfLog,
    pub applied: LogIndex,
    pub release: Option<Release>,
    /// This member, if it is the sole voter.
    pub only_voter: Option<Server>,
}

/// What the key-value store at `path` records about a member that has lost its log.
pub(crate) fn lone_store(fs: &dyn Fs, path: &Path) -> Result<Option<LoneStore>, StoreError> {
    let member = if fs.metadata(&path.join("member")).is_ok() {
        path.join("member")
    } else if path.ends_with("wal") {
        parent_of(path).to_owned()
    } else {
        path.to_owned()
    };
    match db::open(fs, &member.join(start::SNAP_DIR))? {
        Some(Ok(database)) if database.applied.is_some() => {
            let applied = LogIndex(database.applied.unwrap_or_default());
            let store = describe_database_ahead(&database, &mut Salvaged::default())?;
            let voters = voters_for(&database.members, member_of(fs, &member.join("wal")));
            let only_voter = voters.first().filter(|_| voters.len() == 1).copied().cloned();
            Ok(Some(LoneStore { store, applied, release: database.release, only_voter }))
        }
        _ => Ok(None),
    }
}

/// Describes the key-value store at `path`, which may also be a saved one, with its release.
pub(crate) fn store_in_file(
    fs: &dyn Fs,
    path: &Path,
) -> Result<Option<(DatabaseAheadOfLog, Option<Release>)>, StoreError> {
    let Ok(database) = db::open_file(fs, path)? else { return Ok(None) };
    let store = describe_database_ahead(&database, &mut Salvaged::default())?;
    Ok(Some((store, database.release)))
}

/// Describes how to use a key-value store that has applied more entries than the log holds. Damage
/// in that store is recorded as dropped.
fn describe_database_ahead(
    database: &Database,
    salvaged: &mut Salvaged,
) -> Result<DatabaseAheadOfLog, StoreError> {
    let mut faults = database.faults.clone();
    database.check(&mut faults, &mut |_| ControlFlow::Continue(()))?;
    faults.retain(|fault| fault.severity == Severity::Error);
    let restore = faults.is_empty().then(|| etcd_restore(database.release.unwrap_or(db::OLDEST)));
    faults.into_iter().for_each(|fault| salvaged.add_dropped(fault));
    Ok(DatabaseAheadOfLog { database: database.path(), members: database.members.clone(), restore })
}

/// Whether entries before the start of `log` are lost because no snapshot covers them.
///
/// A snapshot normally counts only if it has both a marker record in the log and a `.snap` file.
/// The marker alone is enough in these cases:
///
/// - The key-value store's applied index (`applied`) has reached the marker's index, or a leader
///   sent a copy of its own key-value store for that index. Since etcd 3.7, a node then needs no
///   `.snap` file.
/// - There is no snapshot directory.
fn first_entries_are_lost(
    fs: &dyn Fs,
    dir: &Path,
    log: &EtcdWalStore,
    applied: Option<u64>,
) -> Result<bool, StoreError> {
    // An empty log may begin after a snapshot too.
    let before = log.bounds().map_or(Some(log.last()), |bounds| bounds.first().previous());
    let Some(before) = before.filter(|before| before.0 > 0) else { return Ok(false) };
    let marker = log.state(&GroupId::Unnamed)?.compacted.map(|id| id.index);
    let covered = match log.valid_snapshots()? {
        Some(starts) => {
            let snap = parent_of(dir).join(start::SNAP_DIR);
            let has_state = match marker {
                Some(marker) => Some(marker.0) <= applied || db::was_received(fs, &snap, marker.0)?,
                None => false,
            };
            starts.into_iter().max().max(marker.filter(|_| has_state))
        }
        None => marker,
    };
    Ok(covered < Some(before))
}

fn copy(source: &Source, len_bytes: u64, to: &dyn VfsFile, path: &Path) -> Result<(), StoreError> {
    let (mut window, mut at) = (Window::new(source), 0);
    while at < len_bytes {
        let left = usize::try_from(len_bytes - at).unwrap_or(usize::MAX);
        let bytes = window.at(at, left.min(COPY_BYTES))?;
        let bytes = bytes.get(..left).unwrap_or(bytes);
        to.write_at(at, bytes).map_err(io_error("write", path))?;
        at = at.saturating_add(bytes.len() as u64);
    }
    Ok(())
}

impl Salvage for EtcdWalSalvage {
    fn inherited(&self) -> &[Finding] {
        &self.inherited
    }

    fn format(&self) -> Format {
        Format::EtcdWal
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn mended(&self) -> &[Place] {
        &self.mended
    }

    fn set_aside(&self) -> &[String] {
        &self.set_aside
    }

    fn outrun(&self) -> Option<&DatabaseAheadOfLog> {
        self.outrun.as_ref()
    }

    fn left_out(&self) -> &[Finding] {
        &self.left_out
    }

    fn ends_on_sector_boundary(&self) -> bool {
        let end = self.sound.as_ref().map(|sound| sound.end().offset_bytes);
        let is_preallocated = end < self.files.last().map(|file| file.size_bytes);
        is_preallocated && end.is_some_and(|end| end.is_multiple_of(SECTOR_BYTES))
    }

    fn groups(&self) -> Vec<GroupId> {
        vec![GroupId::Unnamed]
    }

    fn state(&self, group: &GroupId) -> LogState {
        let state = self.sound.as_ref().map(|sound| sound.state(group));
        state.and_then(Result::ok).unwrap_or_default()
    }

    fn salvaged(&self, _group: &GroupId) -> &Salvaged {
        &self.salvaged
    }

    fn entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        match &self.sound {
            Some(sound) => sound.entries(group, IndexRange::ALL),
            None => Ok(Box::new(std::iter::empty())),
        }
    }

    fn remnant(&self, _group: &GroupId) -> Result<Remnant, StoreError> {
        self.whole.remnant()
    }

    fn readable_entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        // The entries of an incomplete last write were never acknowledged.
        let unfinished = self.whole.store.unfinished_from(group);
        let range = unfinished.and_then(|first| indexes(0, first.0.saturating_sub(1)));
        self.whole.store.entries(group, range.unwrap_or(IndexRange::ALL))
    }

    fn fit_to_bounds(&self, state: &mut LogState) {
        let last = state.bounds.map(IndexRange::last).max(state.compacted.map(|it| it.index));
        state.hard.commit = state.hard.commit.min(last);
    }

    fn copy_with(
        &self,
        target: &Target,
        entries: Entries<'_>,
    ) -> Result<Option<Sealed>, StoreError> {
        self.whole.write(target, entries).map(Some)
    }

    fn enclosed_damage(&self) -> Vec<Place> {
        self.whole.enclosed_damage()
    }

    fn is_copied(&self) -> bool {
        true
    }

    fn copy(&self, target: &Target) -> Result<Option<Sealed>, StoreError> {
        let partial = target.begin()?;
        match self.write(target, &partial) {
            Ok((files, bytes)) => Ok(Some(target.clone().sealed(files, bytes))),
            Err(error) => {
                let _removed = remove_tree(target.fs().as_ref(), &partial);
                Err(error)
            }
        }
    }
}
