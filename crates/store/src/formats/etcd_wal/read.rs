//! Opens etcd's write-ahead log and implements [`Store`] for it.

use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::follow::Follow;
use crate::api::{
    Checked, Entries, Format, HeadPiece, HeadRuns, Heads, Level, LocatedHead, LogOrigin, LogSource,
    OpeningWatch, Profile, Reach, Record, RecordScan, SUPERSEDED_RECORDS, Space, Store, StoreError,
    StoreFile, reject_named_group,
};
use crate::formats::etcd_wal::changed::{PutReader, Puts, Rows, ValueCheck};
use crate::formats::etcd_wal::copied::unforced_copy;
use crate::formats::etcd_wal::db::{self, Database};
use crate::formats::etcd_wal::follow::{EtcdWalFollower, Position};
use crate::formats::etcd_wal::format::{SEGMENT_BYTES, State};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::member::{MemberFiles, cut_segment, torn_record_warning};
use crate::formats::etcd_wal::removed::removal;
use crate::formats::etcd_wal::replay::{SegmentTail, is_damage};
use crate::formats::etcd_wal::scan::scan;
use crate::formats::etcd_wal::segments::{
    Segment, index_faults, leftovers, number_faults, open_segments,
};
use crate::formats::etcd_wal::start::{self, Start};
use crate::formats::etcd_wal::tail::written_bytes;
use crate::formats::etcd_wal::{CLUSTER_ID_KEY, NODE_ID_KEY, PROFILE, auth, settings, v2};
use crate::io::sparse_index::FilePosition;
use raftlog_model::remedy::{LostFile, Obstacle, Remedy, RepairEffect, WithoutBackup};
use raftlog_model::{
    ByteOrder, Candidate, Code, FaultKind, Finding, GroupId, HardState, IndexRange, LogId,
    LogIndex, LogState, Place, Server, Severity, SharedBytes, StableMap, StableValue, Term, Vote,
};
use raftlog_vfs::{Fs, Held, parent_of};

/// How many times raftlog tries to open a log that changes while it is being opened.
const OPEN_ATTEMPTS_MAX: u32 = 3;

/// Segments below this size are never considered full: no server uses a smaller segment size.
const SEGMENT_BYTES_MIN: u64 = 64 << 10;

/// Which files are read besides the segments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OtherFiles {
    Nothing,
    /// Only the snapshots. They can be read while etcd is running, because a snapshot file never
    /// changes once a record in the log (a marker) names it.
    Snapshots,
    /// Snapshots, the key-value store and leftover files.
    All,
    /// The same for a full check, which would otherwise read the segments a second time for their puts.
    AllForCheck,
}

/// An etcd log, opened read-only.
pub struct EtcdWalStore {
    fs: Arc<dyn Fs>,
    dir: PathBuf,
    log: Log,
    start: Start,
    database: Option<Database>,
    findings: Vec<Finding>,
    for_damaged_store: Remedy,
    /// See [`MemberFiles::applied_entries`].
    applied_entries: Option<IndexRange>,
    /// The puts of these entries, if they were collected while the log was opened.
    puts: Option<Puts>,
    /// See [`MemberFiles::other_members`].
    other_members: Option<Finding>,
    files: Vec<StoreFile>,
    /// Keeps the server from writing while the log is read.
    _lock: Option<Box<dyn Held>>,
}

impl EtcdWalStore {
    /// Opens the log in `dir` and reads all of its records. With `alone`, etcd's snapshots and
    /// key-value store are ignored.
    ///
    /// # Errors
    /// `NotFound` if there is no segment, `Stopped` if `watch` stops it, and any error from reading
    /// the files. Damage is not an error: [`Store::opening_findings`] returns it.
    pub fn open(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        alone: bool,
        lock: Option<Box<dyn Held>>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<EtcdWalStore, StoreError> {
        let other_files = if alone { OtherFiles::Nothing } else { OtherFiles::All };
        EtcdWalStore::open_and_report_foreign_segments(fs, dir, other_files, lock, watch)
    }

    /// As [`EtcdWalStore::open`], for a log that etcd is still writing. In such a log, an
    /// incomplete record at the end is not damage, and etcd may remove a segment at any time.
    ///
    /// # Errors
    /// As [`EtcdWalStore::open`].
    pub(crate) fn open_live(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        alone: bool,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<EtcdWalStore, StoreError> {
        let other_files = if alone { OtherFiles::Nothing } else { OtherFiles::Snapshots };
        let mut attempts = 0;
        loop {
            let opened =
                EtcdWalStore::open_and_report_foreign_segments(fs, dir, other_files, None, watch);
            attempts += 1;
            let has_changed = match &opened {
                // If etcd writes two pages during a read, the read may see the second page but not
                // the first. This looks like damage.
                Ok(store) => store.has_damage_in_newest_segment(),
                Err(StoreError::Io(error)) => error.source.kind() == ErrorKind::NotFound,
                Err(_) => false,
            };
            if attempts == OPEN_ATTEMPTS_MAX || !has_changed {
                return opened;
            }
        }
    }

    /// Opens the log in `dir`, and reports the segments there that belong to other logs.
    pub(super) fn open_and_report_foreign_segments(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        other_files: OtherFiles,
        lock: Option<Box<dyn Held>>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<EtcdWalStore, StoreError> {
        let (segments, foreign) = open_segments(fs, dir)?;
        let mut store = EtcdWalStore::from_segments(fs, dir, (segments, other_files), lock, watch)?;
        for finding in foreign.into_iter() {
            let files = finding.file().map(Path::to_owned).into_iter().collect();
            store.add(finding.with_remedy(Remedy::MoveAway(Obstacle::ForeignSegment, files)));
        }
        Ok(store)
    }

    /// Whether the newest segment is damaged (R115).
    fn has_damage_in_newest_segment(&self) -> bool {
        let newest = self.end().file;
        let damage = self.findings.iter().filter(|fault| fault.code == Code::DAMAGE);
        damage
            .filter_map(|fault| self.position_of_fault(fault))
            .any(|position| position.file == newest)
    }

    /// Opens the log in `dir` with these segments. To open only part of the log, the caller can
    /// omit segments or reduce their `size_bytes`.
    pub(super) fn from_segments(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        (segments, other_files): (Vec<Segment>, OtherFiles),
        lock: Option<Box<dyn Held>>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<EtcdWalStore, StoreError> {
        let snap = start::snap_dir(fs.as_ref(), dir).filter(|_| other_files != OtherFiles::Nothing);
        let reads_all = matches!(other_files, OtherFiles::All | OtherFiles::AllForCheck);
        // `MemberFiles` reports a store that does not open.
        let mut puts = snap
            .as_deref()
            .filter(|_| other_files == OtherFiles::AllForCheck)
            .and_then(|snap| PutReader::new(&db::open(fs.as_ref(), snap).ok()??.ok()?).ok());
        let mut log = match &mut puts {
            Some(puts) => {
                Log::read(segments, Some(&mut |index, kind, it| puts.see(index, kind, it)), watch)?
            }
            None => Log::read(segments, None, watch)?,
        };
        let MemberFiles {
            database,
            start,
            findings: of_member,
            for_damaged_store,
            applied_entries,
            has_wrong_index,
            other_members,
        } = MemberFiles::of(fs.as_ref(), dir, snap.as_deref(), &log, reads_all)?;
        let snapshot_index = start.index();
        let mut faults = std::mem::take(&mut log.replay.faults);
        let is_torn = faults.last().is_some_and(|fault| fault.code == Code::TORN_WRITE);
        let torn = log.segments.last().zip(log.replay.ends.last()).filter(|_| is_torn);
        let torn =
            torn.map(|(newest, end)| torn_record_warning(&log, newest, end.at)).transpose()?;
        let of_records = faults.len();
        faults.extend(log_faults(&log, &faults, snapshot_index)?);
        let first = log.first_segment(snapshot_index);
        log.entries = log.replay.entries_after(snapshot_index, first.unwrap_or_default());
        if first.is_none() && snapshot_index > 0 {
            // etcd uses the segments' file names to find the segment in which the entries after a
            // snapshot begin.
            let found = format!(
                "the log begins after a snapshot up to {snapshot_index}.\netcd then needs a segment \
                 whose name contains this index or a lower one, and there is none"
            );
            faults.push(Finding::note(Code::REFUSED_DATA, found).as_severity(Severity::Error));
        }
        let covered = log.segments.get(..first.unwrap_or_default()).unwrap_or_default();
        faults
            .iter_mut()
            .filter(|fault| is_damage(fault))
            .for_each(|fault| mention_snapshot(fault, covered));
        let mut findings = faults;
        if let Some(torn) =
            findings.iter_mut().take(of_records).next_back().filter(|_| is_torn && log.was_cut())
        {
            *torn = cut_segment(torn);
        }
        findings.splice(of_records..of_records, torn.flatten());
        findings.extend(of_member);
        if reads_all {
            findings.extend(leftovers(fs.as_ref(), dir, snap.as_deref())?);
        }
        let files = log.segments.iter().map(|segment| StoreFile {
            path: segment.source.path.to_path_buf(),
            size_bytes: segment.source.size_bytes,
        });
        let files = files.collect();
        let (fs, dir) = (Arc::clone(fs), dir.to_owned());
        let mut store = EtcdWalStore {
            fs,
            dir,
            log,
            start,
            database,
            findings: Vec::new(),
            for_damaged_store,
            applied_entries,
            puts: puts.zip(applied_entries).and_then(|(puts, applied)| puts.finish(applied)),
            other_members,
            files,
            _lock: lock,
        };
        let database = store.database.as_ref().filter(|_| !has_wrong_index);
        // The store of such a copy is ahead of its log without any loss.
        let copy = database.map(|it| unforced_copy(it, &store.log, &store.start)).transpose()?;
        findings.extend(copy.flatten().or_else(|| store.database_ahead_finding(database?)));
        findings.into_iter().for_each(|finding| store.add(finding.in_group(&GroupId::Unnamed)));
        Ok(store)
    }

    fn add(&mut self, finding: Finding) {
        let finding = self.with_store_remedy(finding);
        self.findings.push(finding);
    }

    /// Opening the store has checked every record, so both levels report the same log faults. The
    /// full level also checks the key-value store; the quick level does so only if that store is
    /// small.
    fn examine_for(
        &self,
        level: Level,
        is_compared: bool,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        let counts = self.log.replay.counts;
        let mut faults = self.findings.clone();
        faults.extend(self.unfinished_write_fault()?);
        faults.extend(self.missing_next_segment());
        let (mut checked_bytes, mut state) = (counts.frame_bytes, None);
        let (database, mut changed) = (self.database.as_ref(), Vec::new());
        if let Some(database) = database.filter(|one| level.reads_whole(one.size_bytes())) {
            let mut reached = |bytes: u64| progress(counts.frame_bytes.saturating_add(bytes));
            let entry_count = self.applied_entries.map_or(0, IndexRange::count);
            let mut rows = Rows::new(database, entry_count)?;
            let (read, mark) = database
                .check_and_collect(&mut rows, is_compared, &mut faults, &mut reached)?
                .unwrap_or_default();
            let is_sound = mark.is_some() && !self.findings.iter().any(Finding::is_error);
            if let Some(applied) = self.applied_entries.filter(|_| is_sound) {
                let check = ValueCheck::new(database, &self.log, applied);
                changed =
                    check.run(rows, self.puts.as_ref(), &self.for_damaged_store, &mut || {
                        reached(read)
                    })?;
            }
            // These also explain a store that has lost its applied index.
            if faults.iter().all(|it| it.severity < Severity::Error) {
                let found = settings::damage(database, &self.log, self.applied_entries)?;
                let is_explained = found.as_ref().is_some_and(Finding::is_error);
                changed.extend(found.map(|it| it.with_remedy(self.for_damaged_store.clone())));
                if is_sound && !is_explained {
                    let (remedy, go_on) = (&self.for_damaged_store, &mut || reached(read));
                    changed.extend(auth::damage(
                        database,
                        &self.log,
                        self.applied_entries,
                        remedy,
                        go_on,
                    )?);
                }
            }
            (checked_bytes, state) = (checked_bytes.saturating_add(read), mark);
        }
        let _too_late_to_stop = progress(checked_bytes);
        let later = faults.drain(self.findings.len()..).map(|it| self.with_store_remedy(it));
        let mut findings: Vec<Finding> =
            self.findings.iter().cloned().chain(later).chain(changed).collect();
        self.without_damaged_store(&mut findings);
        findings.extend(database.map(|it| removal(it, &self.log)).transpose()?.flatten());
        // A store that is damaged, or does not belong to the log, explains any member list.
        let store = database.map(Database::path);
        let is_in_store =
            |it: &Finding| it.severity > Severity::Info && it.file() == store.as_deref();
        if !findings.iter().any(|it| it.is_error() || is_in_store(it)) {
            findings.extend(self.other_members.clone());
        }
        let fs = self.fs.as_ref();
        findings.extend(database.and_then(|it| v2::note(fs, it, &self.log, &self.start)));
        Ok(Checked {
            findings,
            checked_bytes,
            state,
            torn_bytes: self.torn_bytes()?,
            counts: vec![
                ("segments", self.log.segments.len() as u64),
                ("records", counts.records),
                ("stored entries", counts.entries),
                ("states", counts.states),
                ("snapshot markers", counts.markers),
                (SUPERSEDED_RECORDS, counts.entries.saturating_sub(self.log.entries.entry_count())),
            ],
        })
    }

    /// Gives an error in the key-value store its remedy, unless it has one.
    fn with_store_remedy(&self, finding: Finding) -> Finding {
        let needs_one = self.is_error_in_store(&finding) && finding.advice.is_none();
        finding.with_remedy(needs_one.then(|| self.for_damaged_store.clone()))
    }

    fn is_error_in_store(&self, finding: &Finding) -> bool {
        let store = parent_of(&self.dir).join(start::SNAP_DIR).join(db::NAME);
        finding.is_error() && finding.file() == Some(&store)
    }

    /// Takes back every remedy that rests on the key-value store, if one of `findings` condemns it.
    fn without_damaged_store(&self, findings: &mut [Finding]) {
        let is_damage =
            |it: &Finding| it.code == Code::DAMAGED_DATABASE && self.is_error_in_store(it);
        if !findings.iter().any(is_damage) {
            return;
        }
        for finding in findings {
            let remedy = match finding.remedy() {
                Some(Remedy::RestoreFile(
                    LostFile::Snapshot,
                    file,
                    WithoutBackup::NewMember(..),
                )) => Remedy::RestoreFile(LostFile::Snapshot, file.clone(), WithoutBackup::Nothing),
                _ if self.is_error_in_store(finding) => self.for_damaged_store.clone(),
                _ => continue,
            };
            *finding = finding.clone().with_remedy(remedy);
        }
    }

    /// Where the log begins, and which index the key-value store has applied, one line each.
    pub(crate) fn evidence(&self) -> Vec<String> {
        let applied = self.database.as_ref().and_then(|database| database.applied);
        let applied = applied.map(|applied| {
            format!("the key-value store {} has applied entries up to {applied}", db::NAME)
        });
        [self.start.evidence.clone()].into_iter().chain(applied).collect()
    }

    pub(super) fn log(&self) -> &Log {
        &self.log
    }

    /// The fault for a key-value store that has applied more entries than the log holds or marks as
    /// committed.
    pub(super) fn database_ahead_finding(&self, database: &Database) -> Option<Finding> {
        let finding = database.fault_if_ahead(self.log.commit_index(), self.last().0)?;
        let remedy = finding.is_error().then_some(Remedy::Repair(RepairEffect::Decides));
        Some(finding.in_group(&GroupId::Unnamed).with_remedy(remedy))
    }

    /// The snapshots from which the log can begin, newest first. Each has an intact `.snap` file
    /// and a marker. `None` if there is no snapshot directory.
    pub(super) fn valid_snapshots(&self) -> Result<Option<Vec<LogIndex>>, StoreError> {
        let fs = self.fs.as_ref();
        let snap = start::snap_dir(fs, &self.dir);
        snap.map(|snap| start::valid_snapshots(fs, &snap, &self.log)).transpose()
    }

    /// Whether the segments are undamaged and contain all entries after `start`.
    pub(super) fn is_complete_after(&self, start: LogIndex) -> bool {
        let follows_start = self.bounds().is_none_or(|bounds| Some(bounds.first()) == start.next());
        let commit = LogIndex(self.log.commit_index());
        self.start.index() == start.0
            && follows_start
            && start <= commit
            && commit <= self.last()
            && !self.findings.iter().any(is_damage)
            && self.log.holes(None).is_empty()
    }

    pub(super) fn first_damage(&self) -> Option<FilePosition> {
        let holes = self.log.holes(None);
        let damage = self.findings.iter().chain(&holes).filter(|fault| is_damage(fault));
        // The list of faults is capped, but it keeps the earliest ones and so includes the first.
        damage.filter_map(|fault| self.position_of_fault(fault)).min()
    }

    /// Each segment with the number of bytes to copy from it. The newest segment's count includes
    /// the reserved space, because etcd continues to write there.
    pub(super) fn bytes_to_copy(&self) -> impl Iterator<Item = (&Segment, u64)> {
        let newest = self.end().file;
        let all = self.log.segments.iter().zip(&self.log.replay.ends).enumerate();
        all.map(move |(at, (segment, end))| match at == newest {
            true => (segment, segment.source.size_bytes),
            false => (segment, end.at),
        })
    }

    pub(super) fn bounds(&self) -> Option<IndexRange> {
        self.log.entries.bounds()
    }

    /// Warns that a later segment may be missing (R116): the newest one is so large that etcd would
    /// have begun another, and no reserved space follows its records.
    pub(super) fn missing_next_segment(&self) -> Option<Finding> {
        let (newest, others) = self.log.segments.split_last()?;
        let size_bytes = newest.source.size_bytes;
        // The log does not store the size limit at which etcd begins another segment, so the limit
        // is estimated. etcd ends a segment with the first record that reaches the limit, so even
        // the shortest older segment is slightly longer than the limit. Subtracting 1/64 of its
        // size allows for this excess.
        let shortest = others.iter().map(|other| other.source.size_bytes).min();
        let full_bytes =
            shortest.map_or(SEGMENT_BYTES, |bytes| (bytes - bytes / 64).min(SEGMENT_BYTES));
        let is_full = size_bytes >= full_bytes.max(SEGMENT_BYTES_MIN);
        if !is_full || self.end().offset_bytes != size_bytes {
            return None;
        }
        let found = "the newest segment is full, so a newer segment may be missing.\netcd starts \
            a new segment whenever one is full. A removed segment would have contained later \
            entries and perhaps another vote";
        let fault =
            Finding::note(Code::MISSING_FILES, found).at(newest.source.place(size_bytes, 0));
        Some(fault.in_group(&GroupId::Unnamed).as_severity(Severity::Warning))
    }

    /// The end of the records in the newest segment.
    pub(super) fn end(&self) -> FilePosition {
        let offset_bytes = self.log.replay.ends.last().map_or(0, |end| end.at);
        FilePosition { file: self.log.segments.len().saturating_sub(1), offset_bytes }
    }

    /// Position of a fault in the segments.
    pub(super) fn position_of_fault(&self, fault: &Finding) -> Option<FilePosition> {
        self.position_of(fault.place.as_ref()?)
    }

    pub(super) fn position_of(&self, place: &Place) -> Option<FilePosition> {
        let file = self.log.segments.iter().position(|one| one.source.path == place.file)?;
        Some(FilePosition { file, offset_bytes: place.offset_bytes })
    }

    /// The fault for an interrupted write at the end of the log (R114), or `None` if the last write
    /// was completed. etcd writes entries before the state record that saves their term. So if the
    /// log ends with entries whose term is above the saved term, that record is missing: the write
    /// was not completed, and the entries were never acknowledged. The fault points to the first of
    /// these entries.
    pub(super) fn unfinished_write_fault(&self) -> Result<Option<Finding>, StoreError> {
        let term = self.log.replay.state.map_or(0, |state| state.term);
        let last = self.last();
        if self.log.term_of(last.0)?.is_none_or(|found| found.0 <= term) {
            return Ok(None);
        }
        let has_newer_term = |head: &Result<LocatedHead, StoreError>| {
            head.as_ref().is_ok_and(|head| head.head.term.0 > term)
        };
        let first = self.heads(&GroupId::Unnamed, IndexRange::ALL)?.find(has_newer_term);
        let first = first.transpose()?;
        let Some((first, place)) =
            first.and_then(|first| Some((first.head.index, first.head.place?)))
        else {
            return Ok(None);
        };
        let entries = IndexRange::new(first, last).map(IndexRange::words).unwrap_or_default();
        let found = format!("the last write is incomplete: it did not save the term of {entries}");
        let fault = Finding::note(Code::TORN_WRITE, found)
            .at_index(first)
            .at(place)
            .in_group(&GroupId::Unnamed);
        let is_after_state = |position: FilePosition| {
            let is_newest = position.file == self.end().file;
            is_newest && (self.log.replay.state.is_none() || position > self.log.replay.state_at)
        };
        Ok(self.position_of_fault(&fault).is_some_and(is_after_state).then_some(fault))
    }

    /// The last entry's index or, in an empty log, the index of the starting snapshot.
    pub(super) fn last(&self) -> LogIndex {
        self.bounds().map_or(LogIndex(self.start.index()), IndexRange::last)
    }

    /// The size of a torn write, without the reserved space behind it.
    fn torn_bytes(&self) -> Result<u64, StoreError> {
        let mut ends = self.log.segments.iter().zip(&self.log.replay.ends);
        let torn = ends.rfind(|(_, end)| end.rest == SegmentTail::Torn);
        torn.map_or(Ok(0), |(segment, end)| written_bytes(&segment.source, end.at))
    }

    fn bytes_after_records(&self) -> u64 {
        let ends = self.log.segments.iter().zip(&self.log.replay.ends);
        ends.map(|(segment, end)| segment.source.size_bytes.saturating_sub(end.at)).sum()
    }
}

/// Finds the faults that reading the records did not reveal, such as misnamed segments and holes.
/// `known` holds the faults found while reading the records.
fn log_faults(
    log: &Log,
    known: &[Finding],
    snapshot_index: u64,
) -> Result<Vec<Finding>, StoreError> {
    let (segments, ends) = (&log.segments, &log.replay.ends);
    let mut faults = Vec::new();
    let misnumbered = number_faults(segments, ends);
    // If records are damaged, the expected name of the next segment is unknown.
    if misnumbered.is_empty() && !known.iter().any(is_damage) {
        faults.extend(index_faults(segments, ends));
    }
    faults.extend(misnumbered);
    faults.extend(log.contradictions(snapshot_index)?);
    faults.extend(log.holes(Some(snapshot_index)));
    let more = log.replay.counts.more_faults;
    faults.extend(
        (more > 0).then(|| Finding::note(Code::DAMAGE, format!("{more} more damaged records"))),
    );
    Ok(faults)
}

/// Extends the message of `fault` if it is in one of the `covered` segments, whose entries are all
/// in a snapshot. Such damage loses nothing, but still keeps the server from starting.
fn mention_snapshot(fault: &mut Finding, covered: &[Segment]) {
    let file = fault.place.as_ref().map(|place| &place.file);
    if covered.iter().any(|segment| Some(&segment.source.path) == file) {
        let message = format!(
            "{}; a snapshot covers all entries of this segment, but etcd 3.4.8 and later reads \
             every segment when it starts, and fails with \"crc mismatch\" while this segment is \
             present",
            fault.facts
        );
        let expected = fault.facts.expected().unwrap_or_default();
        fault.facts = FaultKind::Broken { message, expected, found: fault.facts.found() };
    }
}

impl LogSource for EtcdWalStore {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(vec![GroupId::Unnamed])
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        reject_named_group(&self.dir, group)?;
        let mut stable = StableMap::new();
        if let Some(metadata) = self.log.replay.metadata {
            for (key, id) in [(NODE_ID_KEY, metadata.node), (CLUSTER_ID_KEY, metadata.cluster)] {
                let bytes = SharedBytes::from(&id.to_be_bytes()[..]);
                stable.insert(key.to_vec(), StableValue { bytes, integer: Some(ByteOrder::Big) });
            }
        }
        let hard = self.log.replay.state.map(|State { term, vote, commit }| {
            let candidate = (vote != 0).then_some(Candidate::Id(vote));
            let vote = candidate.map(|id| Vote { term: Some(Term(term)), candidate: Some(id) });
            HardState { term: Some(Term(term)), vote, commit: Some(LogIndex(commit)) }
        });
        // If the snapshot is lost and no entry follows it, leave out `compacted`. Otherwise the
        // format-independent checks would not notice the loss.
        let is_empty_after_loss = self.start.is_state_lost && self.bounds().is_none();
        Ok(LogState {
            hard: hard.unwrap_or_default(),
            stable,
            compacted: self.start.log_id().filter(|_| !is_empty_after_loss),
            snapshot: self.start.snapshot.clone().filter(|_| !self.start.is_state_lost),
            bounds: self.bounds(),
            schema: Some(PROFILE.schema.to_owned()),
            ..LogState::default()
        })
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        reject_named_group(&self.dir, group)?;
        Ok(Box::new(self.log.walk(range, &self.findings).entries()))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        reject_named_group(&self.dir, group)?;
        Ok(Box::new(self.log.walk(range, &self.findings)))
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        reject_named_group(&self.dir, group)?;
        Ok(Box::new(self.log.walk(range, &self.findings).runs()))
    }
}

impl RecordScan for EtcdWalStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        let damage = self.findings.iter().filter(|fault| is_damage(fault));
        let frame = |fault: &Finding| {
            Some((self.position_of_fault(fault)?, fault.place.as_ref()?.len_bytes))
        };
        let mut damaged: Vec<_> = damage.filter_map(frame).collect();
        damaged.sort();
        scan(&self.log, self.start.index(), &damaged, visit)
    }
}

impl Store for EtcdWalStore {
    fn format(&self) -> Format {
        Format::EtcdWal
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.findings.clone()
    }

    fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        self.examine_for(level, true, progress)
    }

    fn check_alone(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        self.examine_for(level, false, progress)
    }

    fn space(&self) -> Result<Space, StoreError> {
        let file_bytes = self.files.iter().map(|file| file.size_bytes).sum();
        let mut live_bytes = 0;
        for piece in self.head_runs(&GroupId::Unnamed, IndexRange::ALL)? {
            live_bytes += match piece {
                Ok(HeadPiece::Run(run)) => run.encoded_bytes,
                Ok(HeadPiece::One(one)) => one.head.place.map_or(0, |place| place.len_bytes),
                Err(StoreError::Fault(_)) => 0,
                Err(error) => return Err(error),
            };
        }
        Ok(Space { file_bytes, live_bytes, free_bytes: Some(self.bytes_after_records()) })
    }

    fn starts_from(&self, snapshot: LogId) -> bool {
        let id = (snapshot.index.0, snapshot.term.0);
        self.log.committed_snapshot_markers().any(|marker| (marker.index, marker.term) == id)
    }

    fn unfinished_from(&self, _group: &GroupId) -> Option<LogIndex> {
        self.unfinished_write_fault().ok().flatten().and_then(|fault| fault.index)
    }

    fn reach_back(&mut self) -> Option<Reach> {
        let (start, first_segment, past) = (0, 0, &self.log.replay.past);
        let release = self.database.as_ref().and_then(|it| it.release).or(past.version());
        let too_new = release.and_then(|release| past.too_new_for(release)).map(|(at, _)| at);
        let needs_state_at = too_new.max(past.restored_at).unwrap_or_default();
        self.log.entries = self.log.replay.entries_after(start, first_segment);
        let doubtful_to = self.log.replaced_up_to().unwrap_or(self.start.index());
        Some(Reach { doubtful_to, needs_state_at })
    }

    fn origin(&self) -> LogOrigin {
        let replay = &self.log.replay;
        // Another program may have a leader in term 1, or encrypt its entries with a key for each node.
        let is_of_etcd = replay.metadata.is_some_and(|metadata| metadata.cluster != 0);
        if !is_of_etcd {
            return LogOrigin::default();
        }
        let has_first_entry = replay.written.first().is_some_and(|(index, _)| *index == 1);
        let is_restored = replay.past.restored_at.is_some();
        let is_committed = |(index, _): &(u64, u32)| *index <= self.log.commit_index();
        LogOrigin {
            is_restored: (is_restored || has_first_entry).then_some(is_restored),
            first_request: replay.past.first_request.filter(is_committed),
        }
    }

    fn applied(&self) -> Option<LogIndex> {
        self.database.as_ref()?.applied.map(LogIndex)
    }

    fn applied_members(&self) -> Vec<Server> {
        self.database.as_ref().map(|database| database.members.clone()).unwrap_or_default()
    }

    fn follow(&self) -> Option<Box<dyn Follow>> {
        let (segment, end) = (self.log.segments.last()?, self.log.replay.ends.last()?);
        let start = self.start.index();
        let from = Position {
            name: segment.name,
            at: end.at,
            checksum: end.checksum,
            last: Some(self.last().0).filter(|last| *last > 0),
            start,
            is_damaged: end.rest == SegmentTail::Damaged,
        };
        Some(Box::new(EtcdWalFollower::new(&self.fs, &self.dir, segment, from)))
    }
}
