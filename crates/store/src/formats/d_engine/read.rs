//! Opens d-engine's file store and reads its entries, term and vote.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use crate::api::{
    Checked, Entries, Format, Heads, Level, Located, LocatedHead, LogSource, Profile, Record,
    RecordScan, RecordStatus, Space, Store, StoreError, StoreFile, reject_named_group,
};
use crate::codec::d_engine::SavedState;
use crate::codec::raft_hard_state;
use crate::formats::d_engine::log::{self, Log};
use crate::formats::d_engine::{
    APPLIED_FILE, APPLIED_LATER_FILE, HARD_STATE_KEY, LOG_FILE, PROFILE, STATE_FILE,
    old_state_fault,
};
use crate::io::files::bytes_at;
use crate::io::lock::describe_writers;
use crate::io::sparse_index::Walk;
use crate::io::window::Source;
use raftlog_model::{
    Code, Finding, GroupId, HardState, IndexRange, LogIndex, LogState, Place, StableMap,
    StableValue, Term,
};
use raftlog_vfs::{Fs, Writers, parent_of};

/// Largest valid size of `hard_state.bin`.
const STATE_BYTES_MAX: usize = 22;

/// A d-engine store, opened read-only. The format has no lock, so the node may be writing
/// concurrently.
pub(crate) struct DEngineStore {
    source: Source,
    log: Log,
    /// The contents of `hard_state.bin`, if it exists.
    saved: Option<Vec<u8>>,
    /// The last index that the node's state machine has applied.
    applied: Option<u64>,
    findings: Vec<Finding>,
    files: Vec<StoreFile>,
    /// A message about whether a process may be writing the store.
    writers_note: String,
}

/// The contents of `hard_state.bin` in `dir`. Reads one byte more than the limit, to detect longer
/// files.
pub fn saved_state_in(fs: &dyn Fs, dir: &Path) -> Result<Option<Vec<u8>>, StoreError> {
    bytes_at(fs, &dir.join(STATE_FILE), 0, STATE_BYTES_MAX + 1)
}

/// The index and term of the last applied entry, read from the state machine next to `dir`.
fn last_applied(fs: &dyn Fs, dir: &Path) -> Option<(u64, u64)> {
    let found = bytes_at(fs, &parent_of(dir).join(APPLIED_FILE), 0, 16).ok()??;
    let (index, term) = found.split_first_chunk::<8>()?;
    Some((u64::from_be_bytes(*index), u64::from_be_bytes(term.try_into().ok()?)))
}

/// Whether a snapshot ends at the given entry, and the state machine next to `dir` has applied
/// nothing since. If a node takes a snapshot of its own, that snapshot always ends before the
/// node's last applied entry. So if both conditions hold, the node is a follower that has just
/// installed a snapshot from its leader.
fn is_at_snapshot(fs: &dyn Fs, dir: &Path, (index, term): (u64, u64)) -> bool {
    let size_of = |name: &str| Some(fs.metadata(&parent_of(dir).join(name)).ok()?.size_bytes);
    size_of(&format!("snapshots/snapshot-{index}-{term}.tar.gz")).is_some()
        && size_of(APPLIED_LATER_FILE) == Some(0)
}

impl DEngineStore {
    /// Opens the store in `dir`. `writers` describes the processes that use it.
    ///
    /// # Errors
    /// When a file cannot be read. Damage is not an error; it is reported by
    /// [`Store::opening_findings`] and the entry iterators.
    pub(crate) fn open(
        fs: &dyn Fs,
        dir: &Path,
        writers: &Writers,
    ) -> Result<DEngineStore, StoreError> {
        let path = dir.join(LOG_FILE);
        let source = Source::open(fs, &path)?;
        let log = Log::read(&source)?;
        let saved = saved_state_in(fs, dir)?;
        let mut files = vec![StoreFile { path, size_bytes: source.size_bytes }];
        let state_file = |bytes: &Vec<u8>| StoreFile {
            path: dir.join(STATE_FILE),
            size_bytes: bytes.len() as u64,
        };
        files.extend(saved.as_ref().map(state_file));
        let writers_note = describe_writers(writers);
        let applied = last_applied(fs, dir);
        let needs_no_entries = applied.is_some_and(|applied| is_at_snapshot(fs, dir, applied));
        let applied = applied.map(|(index, _)| index);
        let findings = Vec::new();
        let mut store = DEngineStore { source, log, saved, applied, findings, files, writers_note };
        let faults = std::mem::take(&mut store.log.faults).into_iter();
        let lost = store.lost_entries_fault().filter(|_| !needs_no_entries);
        let of_state = store.state_fault(dir).into_iter().chain(lost);
        let findings = faults.chain(store.log.stop.take()).chain(of_state);
        store.findings = findings.map(|finding| finding.in_group(&GroupId::Unnamed)).collect();
        Ok(store)
    }

    /// Facts about the store, one line each.
    pub(crate) fn evidence(&self) -> Vec<String> {
        vec![self.writers_note.clone()]
    }

    fn saved_state(&self) -> Option<SavedState> {
        SavedState::read(self.saved.as_deref()?)
    }

    /// The fault for a saved state that cannot be read or is older than the log.
    fn state_fault(&self, dir: &Path) -> Option<Finding> {
        let place = |bytes: &Vec<u8>| Place {
            file: Arc::from(dir.join(STATE_FILE)),
            offset_bytes: 0,
            len_bytes: bytes.len() as u64,
        };
        let place = self.saved.as_ref().map(place);
        let newest = self.log.term;
        let fault = match (self.saved_state(), &self.saved) {
            (None, Some(bytes)) => {
                let found = format!("{} bytes", bytes.len());
                let expected = "9 bytes, or 22 with a vote";
                Finding::expecting(
                    Code::IMPOSSIBLE_STATE,
                    "term and vote cannot be read",
                    expected,
                    Some(found),
                )
            }
            (saved, _) if saved.map_or(0, |saved| saved.term) < newest => {
                old_state_fault(saved.map(|saved| Term(saved.term)), Term(newest))
            }
            _ => return None,
        };
        Some(match place {
            Some(place) => fault.at(place),
            None => fault,
        })
    }

    /// The fault for a log that ends before the last applied entry. To purge the start of the log,
    /// d-engine empties the file and then rewrites it. A crash in between loses the whole log.
    fn lost_entries_fault(&self) -> Option<Finding> {
        let last = self.log.entries.bounds().map_or(0, |bounds| bounds.last().0);
        let applied = self.applied.filter(|applied| *applied > last)?;
        let end = if last == 0 { "is empty".to_owned() } else { format!("ends at {last}") };
        let message = format!(
            "the state machine applied entries up to {applied}, but the log {end}: entries are \
             lost, unless the node has just installed a snapshot that ends at {applied}"
        );
        let expected = format!("entries up to {applied}");
        Some(Finding::expecting(Code::STATE_MISMATCH, message, expected, Some(last.to_string())))
    }

    /// Notes about data that cannot be verified.
    fn unverifiable_notes(&self) -> impl Iterator<Item = Finding> {
        let no_checksums = "this format has no checksums: a changed byte in a payload cannot be \
                            detected";
        let old_state = "term and vote are saved only at a clean shutdown; after a crash they may \
            be out of date";
        let notes = [no_checksums.to_owned(), old_state.to_owned(), self.writers_note.clone()];
        notes
            .into_iter()
            .map(|found| Finding::note(Code::UNCHECKED, found).in_group(&GroupId::Unnamed))
    }

    fn walk(
        &self,
        group: &GroupId,
        range: IndexRange,
    ) -> Result<Walk<'_, (), log::Entries<'_>>, StoreError> {
        reject_named_group(&self.source.path, group)?;
        Ok(Walk::new(log::Entries::new(&self.source), &self.log.entries, &[], range))
    }

    /// Returns a fault if a crash interrupted the write of the entry at `place`, and later entries
    /// were then written where the rest of its payload belonged.
    fn entry_faults(&self, place: Option<&Place>, index: LogIndex) -> Vec<Finding> {
        let is_overwritten =
            |place: &&Place| self.log.torn_entry_offsets.contains(&place.offset_bytes);
        let fault = |place: &Place| {
            let message = format!(
                "a crash left entry {index} incomplete, and later entries were written inside \
                 it.\nIts contents are wrong, and the later entries are lost"
            );
            let fault =
                Finding::expecting(Code::DAMAGE, message, "one entry", None).at(place.clone());
            fault.at_index(index).in_group(&GroupId::Unnamed)
        };
        place.filter(is_overwritten).map(fault).into_iter().collect()
    }
}

impl LogSource for DEngineStore {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(vec![GroupId::Unnamed])
    }

    /// Reports the saved term or the newest term in the log, whichever is higher. A vote from an
    /// older term is ignored.
    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        reject_named_group(&self.source.path, group)?;
        let (saved, newest) = (self.saved_state(), self.log.term);
        let hard = match saved {
            None if newest == 0 => HardState::default(),
            saved => {
                let saved = saved.unwrap_or_default();
                let term = saved.term.max(newest);
                raft_hard_state(term, saved.vote_in(term), None)
            }
        };
        let mut stable = StableMap::new();
        if let Some(bytes) = &self.saved {
            stable.insert(HARD_STATE_KEY.to_vec(), StableValue::bytes(bytes));
        }
        let bounds = self.log.entries.bounds();
        let schema = Some(PROFILE.schema.to_owned());
        Ok(LogState { hard, stable, bounds, schema, ..LogState::default() })
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        let with_faults = move |mut located: Located| {
            located.faults = self.entry_faults(located.place.as_ref(), located.entry.index);
            located
        };
        Ok(Box::new(self.walk(group, range)?.entries().map(move |found| found.map(with_faults))))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        let with_faults = move |mut located: LocatedHead| {
            located.faults = self.entry_faults(located.head.place.as_ref(), located.head.index);
            located
        };
        Ok(Box::new(self.walk(group, range)?.map(move |found| found.map(with_faults))))
    }
}

impl RecordScan for DEngineStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        for head in self.heads(&GroupId::Unnamed, IndexRange::ALL)? {
            let LocatedHead { head, faults } = head?;
            let Some(place) = head.place else { continue };
            let is_overwritten = !faults.is_empty();
            let mut found = Record::new(place, "entry");
            if is_overwritten {
                found.status = RecordStatus::Damaged;
            }
            found.range = Some(IndexRange::single(head.index));
            found.entries = 1;
            found.says.term = Some(head.term);
            if visit(found).is_break() {
                return Ok(());
            }
        }
        let unread_bytes = self.source.size_bytes - self.log.end;
        if unread_bytes > 0 {
            // R114 means that the unread bytes are only an incomplete write.
            let is_damaged = !self.findings.iter().any(|fault| fault.code == Code::TORN_WRITE);
            let status = if is_damaged { RecordStatus::Damaged } else { RecordStatus::Torn };
            let place = self.source.place(self.log.end, unread_bytes);
            let _nothing_left_to_stop = visit(Record { status, ..Record::new(place, "torn tail") });
        }
        Ok(())
    }
}

impl Store for DEngineStore {
    fn format(&self) -> Format {
        Format::DEngine
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.findings.clone()
    }

    /// The level makes no difference, because every entry was already read when the store was
    /// opened.
    fn check(
        &self,
        _level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        let _nothing_left_to_stop = progress(self.source.size_bytes);
        // R114 means that the last write is incomplete.
        let is_torn = self.findings.iter().any(|fault| fault.code == Code::TORN_WRITE);
        let torn_bytes = if is_torn { self.source.size_bytes - self.log.end } else { 0 };
        let notes = self.unverifiable_notes();
        Ok(Checked {
            state: None,
            findings: self.findings.iter().cloned().chain(notes).collect(),
            checked_bytes: self.log.end,
            torn_bytes,
            counts: vec![("stored entries", self.log.entries.entry_count())],
        })
    }

    fn applied(&self) -> Option<LogIndex> {
        self.applied.map(LogIndex)
    }

    fn space(&self) -> Result<Space, StoreError> {
        let file_bytes = self.files.iter().map(|file| file.size_bytes).sum();
        Ok(Space { file_bytes, live_bytes: self.log.end, free_bytes: None })
    }
}
