//! Opens a raft-fastlog file and implements [`Store`] for it. The entries are read with or without
//! ghosts, which are deleted entries that reappear when the server restarts.

use std::ops::ControlFlow;
use std::path::Path;

use crate::api::{
    Checked, Entries, Format, HeadPiece, HeadRuns, Heads, Level, LogSource, OpeningStep,
    OpeningWatch, Profile, Reading, Record, RecordScan, RecordStatus, SUPERSEDED_RECORDS, Space,
    Store, StoreError, StoreFile, reject_named_group, unwatched,
};
use crate::codec::{hard_state, integer_fault, stable_value};
use crate::formats::raft_fastlog::records::Records;
use crate::formats::raft_fastlog::records::Stop;
use crate::formats::raft_fastlog::replay::{Replay, replay};
use crate::formats::raft_fastlog::{ORDER, PROFILE, ghosts, scan, tail};
use crate::io::lock::describe_writers;
use crate::io::sparse_index::{Pieces, Walk, join_runs};
use crate::io::window::Source;
use raftlog_model::remedy::{Remedy, RepairEffect};
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogState, Severity, StableMap};
use raftlog_vfs::{Fs, Writers};

/// A raft-fastlog file, opened read-only. The format has no lock, so the server may write at the
/// same time.
pub struct RaftFastlogStore {
    pub(super) source: Source,
    pub(super) replay: Replay,
    reading: Reading,
    /// The valid entries. They include the ghosts if `reading` is [`Reading::Loader`].
    pub(super) entries: Pieces,
    stable: StableMap,
    /// Faults found at the end of the file and in the stable keys.
    pub(super) faults: Vec<Finding>,
    /// Faults for ghosts, with severities that reflect their effect on a server.
    ghost_faults: Vec<Finding>,
    /// All of `faults`, followed by `ghost_faults` downgraded to `Info`.
    opening_faults: Vec<Finding>,
    /// Describes the processes that use the file.
    writers: String,
    files: [StoreFile; 1],
}

impl RaftFastlogStore {
    /// Adds the remedy that only this reader knows.
    fn with_remedy(&self, finding: &Finding) -> Finding {
        // A copy would keep an entry that the zeros have changed, and hide what they have replaced.
        let needs_repair = self.replay.incomplete.as_ref().is_some_and(|incomplete| {
            matches!(incomplete.stop, Stop::Zeros { .. }) || incomplete.intact_entry_count() > 0
        });
        if finding.code == Code::TORN_WRITE && needs_repair {
            return finding.clone().with_remedy(Remedy::Repair(RepairEffect::Saves));
        }
        finding.clone()
    }

    /// Opens the file at `path` and reads all of its records. `writers` describes the processes
    /// that use it.
    ///
    /// # Errors
    /// `NotFound` for an empty file, and any I/O error. Damage is not an error:
    /// [`Store::opening_findings`] returns it.
    pub fn open(
        fs: &dyn Fs,
        path: &Path,
        reading: Reading,
        writers: &Writers,
    ) -> Result<RaftFastlogStore, StoreError> {
        RaftFastlogStore::open_watched(fs, path, reading, writers, &mut unwatched)
    }

    /// Like [`RaftFastlogStore::open`], but reports progress to `watch`.
    ///
    /// # Errors
    /// The errors of [`RaftFastlogStore::open`], and `Stopped` if `watch` cancels.
    pub(crate) fn open_watched(
        fs: &dyn Fs,
        path: &Path,
        reading: Reading,
        writers: &Writers,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<RaftFastlogStore, StoreError> {
        let source = Source::open(fs, path)?;
        let size_bytes = source.size_bytes;
        if size_bytes == 0 {
            return Err(StoreError::NotFound {
                path: path.to_owned(),
                reason: "an empty file".to_owned(),
                seen: Vec::new(),
            });
        }
        let progress = &mut |done_bytes| watch(OpeningStep { done_bytes, total_bytes: size_bytes });
        let replay = replay(&source, progress)?;
        let mut faults: Vec<Finding> =
            tail::tail_fault(&source, &replay, progress)?.into_iter().collect();
        faults.extend(replay.faults.iter().cloned());
        let mut stable = StableMap::new();
        for (key, stored) in &replay.stable {
            let place = source.place(stored.value_at, stored.value.len() as u64);
            let fault = integer_fault(key, &stored.value, ORDER, place);
            faults.extend(fault.map(|fault| fault.in_group(&GroupId::Unnamed)));
            stable.insert(key.clone(), stable_value(key, stored.value.clone(), ORDER));
        }
        let ghost_faults = ghosts::faults(&source, &replay, reading)?;
        let as_information = |fault: &Finding| fault.clone().as_severity(Severity::Info);
        let opening_faults =
            faults.iter().cloned().chain(ghost_faults.iter().map(as_information)).collect();
        let mut entries = replay.without_ghosts.clone();
        if reading == Reading::Loader {
            for (first, piece) in replay.ghosts.within(IndexRange::ALL) {
                entries.put(first, piece);
            }
        }
        let files = [StoreFile { path: path.to_owned(), size_bytes }];
        let writers = describe_writers(writers);
        Ok(RaftFastlogStore {
            source,
            replay,
            reading,
            entries,
            stable,
            faults,
            ghost_faults,
            opening_faults,
            writers,
            files,
        })
    }

    /// Returns two lines: whether ghosts are included, and which processes use the file.
    pub(crate) fn evidence(&self) -> Vec<String> {
        let ghosts = self.replay.ghosts.entry_count();
        let reading = match (self.reading, ghosts) {
            (reading, 0) => {
                format!("reading: {}; a server sees the same entries", reading.as_str())
            }
            (Reading::Meant, _) => {
                format!("reading: meant; a server would resurrect {ghosts} deleted entries")
            }
            (Reading::Loader, _) => {
                format!("reading: loader, with {ghosts} entries that had been deleted")
            }
        };
        vec![reading, self.writers.clone()]
    }

    fn walk(
        &self,
        group: &GroupId,
        range: IndexRange,
    ) -> Result<Walk<'_, (), Records<'_>>, StoreError> {
        reject_named_group(&self.source.path, group)?;
        let records = Records::new(&self.source, self.source.size_bytes);
        Ok(Walk::new(records, &self.entries, &[], range))
    }

    /// How many bytes of the complete records cannot be verified.
    fn unchecked_bytes(&self) -> u64 {
        self.replay.end.saturating_sub(self.replay.counts.framing_bytes)
    }

    /// Notes about data that the format cannot verify.
    fn unchecked_notes(&self) -> [Finding; 2] {
        let unchecked = format!(
            "this format has no checksums: {} bytes of indexes, terms, data and values cannot be \
             checked",
            self.unchecked_bytes()
        );
        let words = [unchecked, self.writers.clone()];
        words.map(|found| Finding::note(Code::UNCHECKED, found).in_group(&GroupId::Unnamed))
    }
}

impl LogSource for RaftFastlogStore {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(vec![GroupId::Unnamed])
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        reject_named_group(&self.source.path, group)?;
        Ok(LogState {
            hard: hard_state(&self.stable),
            stable: self.stable.clone(),
            bounds: self.entries.bounds(),
            schema: Some(PROFILE.schema.to_owned()),
            ..LogState::default()
        })
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        Ok(Box::new(self.walk(group, range)?.entries()))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        Ok(Box::new(self.walk(group, range)?))
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        let mut walk = self.walk(group, range)?;
        let runs = std::iter::from_fn(move || walk.next_stored());
        Ok(join_runs(runs.map(|found| found.map(|found| HeadPiece::Run(found.run())))))
    }
}

impl RecordScan for RaftFastlogStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        let is_damaged = self.faults.iter().any(|fault| fault.code == Code::DAMAGE);
        let tail_status = if is_damaged { RecordStatus::Damaged } else { RecordStatus::Torn };
        scan::scan(&self.source, &self.replay, &self.entries, tail_status, visit)
    }
}

impl Store for RaftFastlogStore {
    fn format(&self) -> Format {
        Format::RaftFastlog
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.opening_faults.iter().map(|fault| self.with_remedy(fault)).collect()
    }

    /// Reports the faults found when the file was opened, whatever the level. Opening reads every
    /// record, and nothing else can be checked.
    fn check(
        &self,
        _level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        let counts = self.replay.counts;
        let _too_late_to_stop = progress(self.source.size_bytes);
        let live = self.entries.entry_count();
        let superseded = counts.entries.saturating_sub(live)
            + counts.keys.saturating_sub(self.stable.len() as u64)
            + counts.deletions;
        let is_torn = self.faults.iter().any(|fault| fault.code == Code::TORN_WRITE);
        let torn_bytes = self.source.size_bytes.saturating_sub(self.replay.end);
        let findings = [&self.faults[..], &self.ghost_faults, &self.unchecked_notes()].concat();
        Ok(Checked {
            state: None,
            findings: findings.iter().map(|finding| self.with_remedy(finding)).collect(),
            checked_bytes: counts.framing_bytes,
            torn_bytes: if is_torn { torn_bytes } else { 0 },
            counts: vec![
                ("records", counts.records),
                ("stored entries", counts.entries),
                ("deleted ranges", counts.deletions),
                (SUPERSEDED_RECORDS, superseded),
                ("ghosts", self.replay.ghosts.entry_count()),
                ("unchecked bytes", self.unchecked_bytes()),
            ],
        })
    }

    fn space(&self) -> Result<Space, StoreError> {
        let mut live_bytes = 0u64;
        for piece in self.head_runs(&GroupId::Unnamed, IndexRange::ALL)? {
            if let HeadPiece::Run(run) = piece? {
                live_bytes = live_bytes.saturating_add(run.encoded_bytes);
            }
        }
        let keys = self.stable.iter().map(|(key, value)| (key.len() + value.bytes.len()) as u64);
        let live_bytes = live_bytes.saturating_add(keys.sum());
        Ok(Space { file_bytes: self.source.size_bytes, live_bytes, free_bytes: None })
    }
}
