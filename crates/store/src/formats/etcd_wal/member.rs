//! Determines whether an etcd server can start with a member's directory, and which releases can.
//!
//! A marker is a record in the log that names a snapshot. Through 3.6, the server's log begins
//! after the newest `.snap` file that a marker names, or at index 1. From 3.7 on, it begins after
//! the newest marker. In both cases the server needs a key-value store that has applied all entries
//! of the snapshot, or the copy of the store that a leader sent together with the snapshot.

use std::path::Path;
use std::sync::Arc;

use crate::api::StoreError;
use crate::api::release::{Refusal, Release, Releases, Trouble};
use crate::api::{indexes, place_of};
use crate::containers::etcd_snap as etcd;
use crate::formats::etcd_wal::changed::changed_applied_index;
use crate::formats::etcd_wal::db::{self, Database};
use crate::formats::etcd_wal::format::{ENTRY, FIELD_1_VARINT, FIELD_2_VARINT};
use crate::formats::etcd_wal::frames::{Frame, Frames, Stop};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::outdated::{
    log_from_before_restore, log_of_unknown_restore, remedy_for_old_log, snapshots_beyond_log,
};
use crate::formats::etcd_wal::procedures::from_backup_and_log;
use crate::formats::etcd_wal::replay::is_damage;
use crate::formats::etcd_wal::saved::contradicts;
use crate::formats::etcd_wal::segments::Segment;
use crate::formats::etcd_wal::start::{self, Start};
use crate::formats::etcd_wal::tail::has_zero_sector;
use crate::formats::etcd_wal::voters::{Configurations, may_be_only_rows, voters_for};
use crate::io::files::metadata;
use raftlog_model::remedy::{Loss, LostFile, Obstacle, Remedy, RepairEffect, WithoutBackup};
use raftlog_model::{Code, FaultKind, Finding, IndexRange, LogIndex, Place, Severity, Term};
use raftlog_vfs::{Fs, parent_of};

/// etcd's message if the key-value store is older than the snapshot.
const STATE_TOO_OLD: &str = "failed to recover v3 backend from snapshot";

/// The states of a directory that some releases of etcd's packages refuse.
pub const REFUSALS: &[Refusal] = &[
    Refusal {
        trouble: Trouble::NoSnapFile,
        releases: Releases::Before(Release(3, 7, 0)),
        effect: "does not start without it",
    },
    Refusal {
        trouble: Trouble::RecordPastEnd,
        releases: Releases::Between(Release(3, 5, 5), Release(3, 5, 6)),
        effect: "exits with \"max entry size limit exceeded\"",
    },
    Refusal {
        trouble: Trouble::ShortRecord,
        releases: Releases::From(Release(3, 7, 0)),
        effect: "does not start",
    },
];

/// The command that creates a new etcd member from an existing member's key-value store. According
/// to the changelogs, `etcdutl` was added in 3.5, and `etcdctl` kept this command through 3.5.
pub(crate) fn etcd_restore(release: Release) -> &'static str {
    match release < Release(3, 5, 0) {
        true => "ETCDCTL_API=3 etcdctl snapshot restore",
        false => "etcdutl snapshot restore",
    }
}

/// A member's key-value store and snapshots, and the starting point that they imply for the log.
pub struct MemberFiles {
    pub database: Option<Database>,
    pub start: Start,
    /// Faults in these files, and reasons why a server would not start.
    pub findings: Vec<Finding>,
    /// What helps if a check finds a damaged page in the key-value store.
    pub for_damaged_store: Remedy,
    /// The entries in the segments that the store has applied, up to its last one and without a gap.
    pub applied_entries: Option<IndexRange>,
    /// Whether one of `findings` says that the store's applied index is damaged.
    pub has_wrong_index: bool,
    /// The finding for a store that lists other members than Raft.
    pub other_members: Option<Finding>,
}

impl MemberFiles {
    /// Examines the snapshots in `snap`. With `with_database`, also examines the key-value store
    /// and checks whether a server would start.
    pub fn of(
        fs: &dyn Fs,
        dir: &Path,
        snap: Option<&Path>,
        log: &Log,
        with_database: bool,
    ) -> Result<MemberFiles, StoreError> {
        let opened =
            snap.filter(|_| with_database).map(|snap| db::open(fs, snap)).transpose()?.flatten();
        let old_log = match &opened {
            Some(Ok(database)) => log_from_before_restore(fs, database, log)?,
            _ => None,
        };
        let (mut database, mut faults) = match opened {
            Some(Ok(mut database)) => {
                if may_be_only_rows(&database, log)? {
                    database.members.clear();
                }
                match database.fault_if_foreign(log)?.filter(|_| old_log.is_none()) {
                    Some(fault) => {
                        let remedy = Remedy::RestoreFile(
                            LostFile::Store,
                            database.path(),
                            WithoutBackup::MoveAway,
                        );
                        (None, vec![fault.with_remedy(remedy)])
                    }
                    None => {
                        let faults = database.faults.clone();
                        (Some(database), faults)
                    }
                }
            }
            Some(Err(fault)) => (None, vec![*fault]),
            None => (None, Vec::new()),
        };
        let applied = database.as_ref().and_then(|database| database.applied);
        let is_foreign = faults.iter().any(|fault| fault.code == Code::DOUBTFUL_MEMBERS);
        let is_damaged = !faults.is_empty() && !is_foreign && applied.is_none();
        let wrong_index = match &database {
            Some(database) => changed_applied_index(database, log)?,
            None => None,
        };
        let has_wrong_index = wrong_index.is_some();
        faults.extend(wrong_index);
        // A start that fails leaves a blank store, which names no release.
        let release = database.as_ref().and_then(|it| it.release).or(log.replay.past.version());
        let uses_markers = match release {
            Some(release) => !refuses(release, Trouble::NoSnapFile),
            None => !log.segments.last().map_or(Ok(false), is_from_before_3_7)?,
        };
        let member = Member {
            fs,
            // A server uses this path, whether or not the directory exists.
            snap: &parent_of(dir).join(start::SNAP_DIR),
            database: database.as_ref(),
            is_damaged,
            log,
            uses_markers,
            release,
        };
        let from_marker =
            database.is_some() && uses_markers && member.has_state(member.newest_marker())?;
        let mut start = start::find_start(fs, snap, log, from_marker)?;
        // Only an etcd 3 server needs a key-value store. Other programs that use etcd's packages
        // have none, and neither did etcd 2, whose logs are recognised by their lack of padding.
        let is_in_member = parent_of(dir).ends_with("member");
        let is_from_server =
            (start.is_from_server || is_in_member) && log.replay.counts.padding_bytes > 0;
        let without_store = Member { database: None, is_damaged: true, ..member };
        let for_damaged_store =
            match member.newest_marker() == 0 && without_store.can_replay_after(0)? {
                _ if applied > Some(member.last_index()) && !has_wrong_index => {
                    without_store.restoring(&start)
                }
                true => Remedy::MoveAway(Obstacle::EtcdStore, vec![member.snap.join(db::NAME)]),
                false => without_store.remedy(&start)?,
            };
        if let Some((finding, database)) = old_log.zip(database.as_ref()) {
            faults.push(finding.with_remedy(remedy_for_old_log(
                fs,
                database,
                log,
                &for_damaged_store,
            )?));
        } else if with_database && !is_foreign && (is_from_server || database.is_some()) {
            let refusal = member.refusal(&start)?;
            let is_refused = refusal.as_ref().is_some_and(Finding::is_error);
            faults.extend(refusal);
            if !is_refused {
                faults.extend(member.harm_from_past(&start)?);
            }
            let is_explained = faults.iter().any(Finding::is_error) || !member.is_log_whole();
            if member.is_log_whole()
                && let Some(snap) = snap
                && let Some(beyond) = snapshots_beyond_log(fs, snap, log, member.last_index())?
            {
                // The other remedies assume that the log has every write.
                for fault in faults.iter_mut().filter(|it| beyond.is_error() && it.is_error()) {
                    fault.advice.clone_from(&beyond.advice);
                }
                faults.push(beyond);
            }
            if let Some(database) = database.as_ref().filter(|_| !is_explained) {
                faults.extend(log_of_unknown_restore(fs, database, log)?);
            }
        } else if with_database && snap.is_none() && release.is_some() && member.newest_marker() > 0
        {
            faults.push(log_alone_note(dir));
        }
        if start.has_no_snap_file() {
            let is_examined = with_database && (snap.is_some() || is_in_member);
            start.is_state_lost = is_examined && !member.has_state(start.index())?;
            faults.extend((!is_examined).then(|| start.unseen_snapshot_fault()));
        }
        let applied_entries = member.applied_entries()?;
        if applied_entries.is_some() {
            member.mark_replayable_commit(&mut faults)?;
        }
        let configurations = Configurations::read(log, &start, database.as_ref())?;
        let other_members = configurations
            .zip(database.as_mut())
            .and_then(|(lists, database)| lists.correct(database));
        Ok(MemberFiles {
            database,
            start,
            findings: faults,
            for_damaged_store,
            applied_entries,
            has_wrong_index,
            other_members,
        })
    }
}

/// Whether the server that wrote the directory `snap` reads its `.snap` files when it starts.
pub fn reads_snap_files(fs: &dyn Fs, snap: &Path) -> Result<bool, StoreError> {
    let database = db::open(fs, snap)?.and_then(Result::ok);
    Ok(database.and_then(|it| it.release).is_none_or(|it| refuses(it, Trouble::NoSnapFile)))
}

/// The note for the log of an etcd server that lies apart from its data directory.
fn log_alone_note(dir: &Path) -> Finding {
    let found = "this log needs a key-value store, but there is no snap directory next to it.\nIf \
        etcd runs with --wal-dir, give raftlog the data directory and the same flag";
    Finding::note(Code::UNSEEN_SNAPSHOT, found).at(place_of(dir))
}

/// Whether a segment was written by etcd 3.6 or older. Those releases always store the entry type;
/// later ones omit a zero type.
fn is_from_before_3_7(segment: &Segment) -> Result<bool, StoreError> {
    let mut frames = Frames::new(&segment.source, 0);
    while let Ok(frame) = frames.step()? {
        match (frame.kind, frames.bytes(&frame.data)?) {
            (ENTRY, [FIELD_1_VARINT, 0, ..]) => return Ok(true),
            // This entry begins with the term, so its type was omitted.
            (ENTRY, [FIELD_2_VARINT, ..]) => return Ok(false),
            _ => {}
        }
    }
    Ok(false)
}

/// Whether `trouble` keeps this release of etcd from starting.
fn refuses(release: Release, trouble: Trouble) -> bool {
    REFUSALS.iter().any(|refusal| refusal.trouble == trouble && refusal.releases.has(release))
}

/// Adds to the finding for a `torn` last record (R114) that a crash is not the likely cause. It
/// can be: `raftlog repair` leaves a short segment too, and no copy beside it.
pub fn cut_segment(torn: &Finding) -> Finding {
    let found = format!(
        "{}.\netcd preallocates each segment, so unless a repair has shortened this file, it was \
         probably truncated, and may have lost acknowledged entries",
        torn.facts
    );
    let mut cut = torn.clone().with_remedy(Remedy::Repair(RepairEffect::Saves));
    cut.facts = FaultKind::Note { found };
    cut
}

/// The last entry of the snapshot, if `finding` says that a `.snap` file extends beyond the log.
#[doc(hidden)]
pub fn snapshot_beyond_log(finding: &Finding) -> Option<LogIndex> {
    let is_of_snapshot = finding.file()?.extension()? == "snap";
    if is_of_snapshot && finding.code == Code::STATE_MISMATCH { finding.index } else { None }
}

/// Whether [`cut_segment`] made this finding. No other torn record needs a repair.
pub fn is_cut_segment(finding: &Finding) -> bool {
    finding.code == Code::TORN_WRITE && matches!(finding.remedy(), Some(Remedy::Repair(_)))
}

/// Warns (R121) if the torn last record at `at` is of a kind that some releases reject at startup
/// instead of removing.
pub fn torn_record_warning(
    log: &Log,
    newest: &Segment,
    at: u64,
) -> Result<Option<Finding>, StoreError> {
    let trouble = match Frames::new(&newest.source, at).step()? {
        Err(Stop::PastEnd { .. }) => Trouble::RecordPastEnd,
        Err(Stop::NoRecord { length, .. }) => {
            // `has_zero_sector` only uses the offset and the length of the frame.
            let frame = Frame { at, length, kind: 0, crc: 0, data: at..at };
            if has_zero_sector(&newest.source, &frame)? {
                return Ok(None);
            }
            Trouble::ShortRecord
        }
        _ => return Ok(None),
    };
    // Only a crash proves that the record was never acknowledged, and that none followed it.
    let effect = if log.was_cut() { RepairEffect::Saves } else { RepairEffect::DropsRecord };
    Ok(REFUSALS.iter().find(|refusal| refusal.trouble == trouble).map(|refusal| {
        let found = format!(
            "etcd {}, and applications that embed it, {} on such a last record; other releases \
             remove the record when they start",
            refusal.releases, refusal.effect
        );
        Finding::note(Code::REFUSED_DATA, found)
            .at(newest.source.rest(at))
            .with_remedy(Remedy::Repair(effect))
    }))
}

/// A member directory, as a server sees it.
struct Member<'m> {
    fs: &'m dyn Fs,
    /// The directory for snapshots and the key-value store. It may be missing.
    snap: &'m Path,
    database: Option<&'m Database>,
    /// Whether the key-value store exists, but is so damaged that its applied index is unreadable.
    is_damaged: bool,
    log: &'m Log,
    /// Whether the release that wrote the directory starts after the newest marker.
    uses_markers: bool,
    /// That release, if the store or the log records it.
    release: Option<Release>,
}

impl Member<'_> {
    fn last_index(&self) -> u64 {
        self.log.last_index()
    }

    /// Whether the log is undamaged, and reaches as far as the store.
    fn is_log_whole(&self) -> bool {
        !self.log.replay.faults.iter().any(is_damage) && self.applied() <= self.last_index()
    }

    /// See [`MemberFiles::applied_entries`].
    fn applied_entries(&self) -> Result<Option<IndexRange>, StoreError> {
        let is_comparable = self.is_log_whole() && !self.has_store_of_unknown_log();
        let Some(database) = self.database.filter(|_| is_comparable) else { return Ok(None) };
        // A follower may apply a leader's entries before they have replaced its own in the log.
        let applied = self.applied();
        if applied > self.log.commit_index()
            && let Some(term) = database.number("meta", "term")?
            && self.log.term_of(applied)? != Some(Term(term))
        {
            return Ok(None);
        }
        let restored = self.log.replay.past.restored_at.unwrap_or_default();
        let before = self.complete_after().max(self.log.replaced_up_to()?).max(restored);
        Ok(indexes(before.saturating_add(1), applied))
    }

    /// Gives the warning for a damaged meta page the index from which etcd applies its log again, if that
    /// makes up for the commit that may be lost.
    fn mark_replayable_commit(&self, findings: &mut [Finding]) -> Result<(), StoreError> {
        let Some(database) = self.database else { return Ok(()) };
        for finding in findings.iter_mut().filter(|it| it.severity == Severity::Warning) {
            let is_of_meta = [Code::OLDER_COMMIT, Code::DAMAGED_DATABASE].contains(&finding.code)
                && finding.place.as_ref().is_some_and(|it| database.is_in_unused_meta(it));
            // A defragmentation copies the applied index last, so a store that has one is complete.
            if is_of_meta && self.can_replay_after(self.applied())? {
                finding.index = Some(LogIndex(self.applied().saturating_add(1)));
            }
        }
        Ok(())
    }

    /// Whether the store is a saved snapshot on a restored member. It may be the one from which the
    /// member was made, and its applied index then belongs to the old cluster's log.
    fn has_store_of_unknown_log(&self) -> bool {
        self.log.replay.past.restored_at.is_some()
            && self.database.is_some_and(Database::is_saved_snapshot)
    }

    /// Whether the store has the keys with which the member was restored, if it was.
    fn has_restored_keys(&self) -> bool {
        self.log.replay.past.restored_at.is_none_or(|index| index <= self.applied())
    }

    /// The entry that etcd cannot apply again, because the cluster was downgraded after it.
    fn too_new_entry(&self) -> Option<(u64, Release)> {
        self.log.replay.past.too_new_for(self.release?)
    }

    /// Whether the files prove that etcd gets all its data from its store and the entries after
    /// `index`.
    fn can_replay_after(&self, index: u64) -> Result<bool, StoreError> {
        Ok(self.complete_after().max(self.log.replaced_up_to()?) <= index
            && !self.log.replay.faults.iter().any(is_damage)
            && !self.log.was_cut()
            && self.has_restored_keys()
            && !self.has_store_of_unknown_log()
            && self.too_new_entry().is_none_or(|(at, _)| at <= index)
            && (self.applied() > 0 && !self.is_damaged || !self.has_snapshot_beyond_log()))
    }

    /// Whether a `.snap` file shows that the member once had more entries than its log has now. Its
    /// lost store may have had them too.
    fn has_snapshot_beyond_log(&self) -> bool {
        let last =
            self.log.entries.bounds().map_or(0, |bounds| bounds.last().0).max(self.newest_marker());
        etcd::list(self.fs, self.snap).is_ok_and(|files| files.iter().any(|file| file.index > last))
    }

    /// The finding for a member that passes etcd's own checks, but does not get its data back.
    fn harm_from_past(&self, start: &Start) -> Result<Option<Finding>, StoreError> {
        let too_new = self.too_new_entry().filter(|(at, _)| *at > start.index());
        let (message, severity) = match (too_new, self.database) {
            _ if !self.has_restored_keys() && !self.has_state(self.newest_marker())? => (
                "this member was restored from a snapshot, and the restored keys were only in its \
                 key-value store.\netcd starts without them, and reports no error"
                    .to_owned(),
                Severity::Error,
            ),
            // etcd 3.5 has started on such a member, and 3.6 has not.
            (Some((at, version)), _)
                if at <= self.applied() && self.release < Some(Release(3, 6, 0)) =>
            {
                (
                    format!(
                        "etcd reads entry {at} again, which sets the cluster's version to \
                         {version}.\nThe cluster was downgraded later, so etcd may exit with \
                         \"invalid downgrade\""
                    ),
                    Severity::Warning,
                )
            }
            (Some((at, version)), _) => (
                format!(
                    "etcd must apply entry {at} again, which sets the cluster's version to \
                     {version}.\nThe cluster was downgraded later, so etcd exits with \"invalid \
                     downgrade\""
                ),
                Severity::Error,
            ),
            (_, Some(database)) if self.has_store_of_unknown_log() => {
                let applied = self.applied();
                let begin = "the key-value store is a saved snapshot, and this member was restored";
                let entries =
                    indexes(1, applied).into_iter().flat_map(|it| self.log.walk(it, &[]).entries());
                match contradicts(database, entries.map(|it| Ok(it?.entry)))? {
                    true => (
                        format!(
                            "{begin}.\nThe snapshot was taken before that restore, so etcd skips \
                             the entries up to {applied} of the new log"
                        ),
                        Severity::Error,
                    ),
                    false => (
                        format!(
                            "{begin}.\nIf the snapshot was taken before that restore, etcd skips \
                             the entries up to {applied} of the new log"
                        ),
                        Severity::Warning,
                    ),
                }
            }
            _ => return Ok(None),
        };
        let finding = Finding::note(Code::HARMFUL_START, message).as_severity(severity);
        Ok(Some(finding.at(place_of(&self.snap.join(db::NAME))).with_remedy(self.restoring(start))))
    }

    /// Index of the newest committed marker, or 0.
    fn newest_marker(&self) -> u64 {
        self.log.committed_snapshot_markers().next_back().map_or(0, |marker| marker.index)
    }

    fn applied(&self) -> u64 {
        self.database.and_then(|database| database.applied).unwrap_or_default()
    }

    /// Whether a server finds a key-value store that has applied `index`.
    fn has_state(&self, index: u64) -> Result<bool, StoreError> {
        Ok(index <= self.applied() || db::was_received(self.fs, self.snap, index)?)
    }

    fn exists(&self, name: &str) -> Result<bool, StoreError> {
        Ok(metadata(self.fs, &self.snap.join(name))?.is_some())
    }

    /// The lowest index after which the log has every entry.
    fn complete_after(&self) -> u64 {
        let first = self.log.segments.first();
        let named = first.map_or(0, |segment| segment.name.index.saturating_sub(1));
        named.max(self.log.entries.complete_after())
    }

    /// Whether the log has all entries from index 1. Entries that a leader's snapshot superseded
    /// are a special case, because they stay in the files. If the log reaches the last index of
    /// that snapshot, etcd through 3.6 still starts from the superseded entries, so they normally
    /// count. They do not count if the server can start from the newest marker instead. Nor do they
    /// count if the key-value store is damaged, because superseded entries must not be used to
    /// rebuild the store.
    fn has_all_entries(&self, can_start_from_marker: bool) -> Result<bool, StoreError> {
        let replaced = self.log.replaced_up_to()?;
        let last = self.log.entries.bounds().map_or(0, |bounds| bounds.last().0);
        let uses_superseded = !can_start_from_marker && !self.is_damaged && replaced <= last;
        Ok(self.complete_after() == 0 && (replaced == 0 || uses_superseded))
    }

    /// The fault for a directory that at least one etcd release refuses to start from. The severity
    /// is `Error` if the release that wrote the directory is affected. Returns `None` if all
    /// releases can start, or if the fault would only repeat another one.
    fn refusal(&self, start: &Start) -> Result<Option<Finding>, StoreError> {
        let can_start_from_marker = self.has_state(self.newest_marker())?;
        let can_start_from_file = match start.index() == 0 || start.has_no_snap_file() {
            // Without a `.snap` file, the server needs all entries.
            true => self.has_all_entries(can_start_from_marker)?,
            false => self.has_state(start.index())?,
        };
        Ok(match (can_start_from_marker, can_start_from_file) {
            (from_marker, true) if self.is_damaged && (from_marker || !self.uses_markers) => {
                self.can_replay_after(start.index())?.then(|| self.rebuildable_store_fault())
            }
            (true, true) => None,
            (true, false) => self.snap_file_fault(start)?,
            (false, true) if !self.uses_markers => {
                Some(self.outdated_store_fault(" 3.7 or later")?.as_severity(Severity::Info))
            }
            (false, _) => Some(self.outdated_store_fault("")?.with_remedy(self.remedy(start)?)),
        })
    }

    /// The fault for a damaged key-value store that etcd can rebuild from the log (R118).
    fn rebuildable_store_fault(&self) -> Finding {
        let path = self.snap.join(db::NAME);
        let message = format!("the key-value store {} is damaged", path.display());
        let fault =
            Finding::expecting(Code::STATE_MISMATCH, message, "an intact store, or none", None);
        fault.at(place_of(&path)).with_remedy(Remedy::MoveAway(Obstacle::EtcdStore, vec![path]))
    }

    /// The fault for a key-value store that lacks entries from before the beginning of the log
    /// (R118). `releases` names the affected releases with a phrase such as " from 3.7 on", and is
    /// empty if all are affected.
    fn outdated_store_fault(&self, releases: &str) -> Result<Finding, StoreError> {
        let path = self.snap.join(db::NAME);
        let (what, found) = match self.applied() {
            0 if self.is_damaged => {
                (format!("the key-value store {} is damaged", path.display()), None)
            }
            0 if self.exists(db::NAME)? => {
                (format!("the key-value store {} is empty", path.display()), None)
            }
            0 => (format!("the key-value store {} is missing", path.display()), None),
            applied => (
                format!("the key-value store applied only entries up to {applied}"),
                Some(applied.to_string()),
            ),
        };
        let newest = self.newest_marker();
        let message = format!(
            "{what}, but the newest snapshot that the log records ends at {newest}: \
             etcd{releases} does not start with such a store (\"{STATE_TOO_OLD}\")"
        );
        let fault =
            Finding::expecting(Code::STATE_MISMATCH, message, format!("{newest} or more"), found);
        let place = Place { file: Arc::from(path), offset_bytes: 0, len_bytes: 0 };
        Ok(fault.at(place).at_index(LogIndex(newest)))
    }

    /// How to make the member start again. Releases through 3.6 can start from an older
    /// snapshot, or from none, if the operator moves the newer snapshots away and the log holds all
    /// later entries.
    fn remedy(&self, start: &Start) -> Result<Remedy, StoreError> {
        let (applied, store) = (self.applied(), self.snap.join(db::NAME));
        let (mut newer, mut start_index) = (Vec::new(), 0);
        if !self.uses_markers && self.fs.metadata(self.snap).is_ok() {
            newer = etcd::list(self.fs, self.snap)?;
            newer.retain(|file| file.index > applied);
            if applied > 0 {
                let valid = start::valid_snapshots(self.fs, self.snap, self.log)?.into_iter();
                start_index = valid.map(|at| at.0).filter(|at| *at <= applied).max().unwrap_or(0);
            }
        }
        if newer.is_empty() || !self.can_replay_after(start_index)? {
            return Ok(self.restoring(start));
        }
        let files = self.is_damaged.then_some(store).into_iter();
        let files = files.chain(newer.into_iter().map(|file| file.path)).collect();
        let what = Obstacle::EtcdSnapshots { from: start_index + 1, are_newer: applied > 0 };
        Ok(Remedy::MoveAway(what, files))
    }

    fn restoring(&self, start: &Start) -> Remedy {
        let (store, without_backup) = (self.snap.join(db::NAME), self.without_backup(start));
        let general = Remedy::RestoreFile(LostFile::Store, store.clone(), without_backup);
        let is_log_sound = !self.log.replay.faults.iter().any(is_damage) && !self.log.was_cut();
        let is_log_behind = self.applied() > self.last_index() && !self.has_store_of_unknown_log();
        if without_backup != WithoutBackup::Nothing || !is_log_sound || is_log_behind {
            return general;
        }
        // Entries before a restore or a downgrade cannot be applied again, and most backups are older.
        let past = self.log.replay.past.restored_at.max(self.too_new_entry().map(|(at, _)| at));
        let loses = if past.is_some() { Loss::LaterWrites } else { Loss::Nothing };
        let replaced = self.log.replaced_up_to().unwrap_or(start.index());
        let first = self.complete_after().max(replaced).max(past.unwrap_or_default());
        match self.log.segments.first().and(indexes(first, self.last_index())) {
            Some(enough) => from_backup_and_log(&store, enough, loses).into(),
            None => general,
        }
    }

    fn without_backup(&self, start: &Start) -> WithoutBackup {
        let own = self.log.replay.metadata.map(|metadata| metadata.node);
        let configurations = Configurations::read(self.log, start, self.database).ok().flatten();
        // The changes after the recorded commit index may be committed too.
        let lists = configurations
            .iter()
            .flat_map(|it| it.since(self.log.commit_index().max(self.applied())));
        let of_log = lists.max_by_key(|members| voters_for(members, own).len());
        let members = of_log.or(self.database.map(|it| &it.members));
        let has_usable_store = self.database.is_some_and(|it| !it.members.is_empty())
            && self.has_restored_keys()
            && !self.has_store_of_unknown_log();
        match members.map_or(0, |members| voters_for(members, own).len()) {
            1 if has_usable_store => WithoutBackup::NewMember(
                etcd_restore(self.release.unwrap_or(db::OLDEST)),
                self.applied(),
            ),
            1 if of_log.is_some_and(|members| members.len() == 1) => WithoutBackup::Nothing,
            0 | 1 if self.is_alone(start) => WithoutBackup::Nothing,
            _ => WithoutBackup::Rejoin,
        }
    }

    /// Whether the log alone shows that there is no other member.
    fn is_alone(&self, start: &Start) -> bool {
        let markers = self.log.committed_snapshot_markers().map(|it| (it.index, &it.members));
        let lists = markers.chain(start.snapshot.as_ref().map(|it| (it.index.0, &it.note)));
        let newest =
            lists.filter(|(_, members)| !members.is_empty()).max_by_key(|(index, _)| *index);
        let changed_at = self.log.replay.past.members_changed_at;
        match newest {
            Some((index, members)) if changed_at <= index => etcd::members(members).len() == 1,
            _ => changed_at == 1 && self.complete_after() == 0 && self.log.replay.faults.is_empty(),
        }
    }

    /// The fault for a log that begins after a marker whose `.snap` file is missing or damaged
    /// (R109). `None` if there is no marker, or if the fault would only repeat the damage that the
    /// snapshot check reports.
    fn snap_file_fault(&self, start: &Start) -> Result<Option<Finding>, StoreError> {
        let Some(newest) = self.log.committed_snapshot_markers().next_back() else {
            return Ok(None);
        };
        let (marker, term) = (newest.index, newest.term);
        let path = self.snap.join(format!("{term:016x}-{marker:016x}.snap"));
        // The file is unusable, so if it exists, it is damaged.
        let damaged = metadata(self.fs, &path)?;
        let (words, severity) = match self.uses_markers || self.database.is_none() {
            true if damaged.is_some() => return Ok(None),
            true => {
                let words = "only etcd 3.6 and earlier need this file, and those releases do not \
                    start without it";
                (words.to_owned(), Severity::Info)
            }
            false => {
                // etcd prints the error that is quoted below only if the first segments of the log
                // were purged.
                let is_purged = self.log.segments.first().is_some_and(|first| first.name.index > 0);
                let error = match is_purged {
                    true => " (\"wal: file not found which matches the snapshot index '0'\")",
                    false => "",
                };
                let words = format!(
                    "etcd 3.6 and earlier do not start without it{error}, but later releases do"
                );
                (words, Severity::Error)
            }
        };
        let what = if damaged.is_some() { "damaged" } else { "missing" };
        let found = format!(
            "the log begins after a snapshot up to {marker}, whose .snap file is {what}: {words}"
        );
        let fault = Finding::note(Code::BROKEN_SNAPSHOT, found)
            .at_index(LogIndex(marker))
            .as_severity(severity);
        let fault = match damaged {
            // Use the same byte range as the snapshot check does, so that the damage is listed only
            // once.
            Some(file) => fault.at(Place {
                file: Arc::from(path.as_path()),
                offset_bytes: 0,
                len_bytes: file.size_bytes,
            }),
            None => fault,
        };
        let remedy = Remedy::RestoreFile(LostFile::Snapshot, path, self.without_backup(start));
        Ok(Some(fault.with_remedy((severity == Severity::Error).then_some(remedy))))
    }
}
