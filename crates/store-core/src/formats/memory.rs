//! An in-memory store for tests. It can hold whatever any format can, and simulate any damage.

#![allow(clippy::expect_used, clippy::indexing_slicing)]

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{
    Checked, Entries, Format, HASHICORP_MEMBERSHIPS, Heads, Holds, Level, Located, LogSource,
    Profile, Record, RecordScan, Space, Store, StoreError, StoreFile, VoteForm,
};
use raftlog_model::{
    AppendTime, Entry, EntryExtra, EntryKind, Finding, GroupId, HardState, IndexRange, IoError,
    LogIndex, LogState, Place, SharedBytes, Term,
};

/// The profile of a store that supports every feature. Entries are limited to 1 MiB.
pub static EVERYTHING: Profile = Profile {
    format: Format::FastLog,
    schema: "",
    holds: Holds {
        many_groups: true,
        holes: true,
        terms: true,
        appended_at: true,
        time_form_matters: false,
        extensions: true,
        notes: true,
        nil_payload: true,
        commit: true,
        vote: VoteForm::Both,
        stable_keys: true,
        snapshot_marker: true,
    },
    kinds: &EntryKind::ALL,
    index_min: 0,
    index_usual_min: 1,
    entry_bytes_max: 1 << 20,
    memberships: &HASHICORP_MEMBERSHIPS,
};

/// An entry, or the fault for a damaged one.
pub type EntryOrFault = Result<Located, Box<Finding>>;

/// A store in memory.
#[derive(Clone)]
pub struct MemoryStore {
    /// The result of [`LogSource::profile`].
    pub profile: &'static Profile,
    /// State and entries of each log.
    pub groups: BTreeMap<GroupId, (LogState, Vec<EntryOrFault>)>,
    /// Faults that are found while opening the store.
    pub opening_faults: Vec<Finding>,
    /// The result of [`Store::check`].
    pub checked: Checked,
    /// The records that [`RecordScan::scan`] visits.
    pub records: Vec<Record>,
    /// Names and row counts of tables that are not part of the log.
    pub other_contents: Vec<(String, u64)>,
    /// The result of [`Store::files`].
    pub files: Vec<StoreFile>,
    /// The index at which a read returns a disk error.
    pub fails_at: Option<LogIndex>,
}

impl Default for MemoryStore {
    fn default() -> Self {
        MemoryStore {
            profile: &EVERYTHING,
            groups: BTreeMap::new(),
            opening_faults: Vec::new(),
            checked: Checked::default(),
            records: Vec::new(),
            other_contents: Vec::new(),
            files: vec![StoreFile { path: PathBuf::from("memory"), size_bytes: 4_096 }],
            fails_at: None,
        }
    }
}

impl MemoryStore {
    /// A store whose unnamed group has one entry per `(index, term)` pair, with a matching
    /// HardState.
    pub fn of(pairs: &[(u64, u64)]) -> MemoryStore {
        let mut store = MemoryStore::default();
        let term = pairs.iter().map(|(_, term)| Term(*term)).max();
        let hard = HardState { term, ..HardState::default() };
        let state = LogState { hard, ..LogState::default() };
        let pieces = pairs.iter().map(|(index, term)| Ok(located(entry(*index, *term)))).collect();
        store.groups.insert(GroupId::Unnamed, (state, pieces));
        store
    }

    /// State and entries of an existing group.
    pub fn group(&mut self, group: &GroupId) -> &mut (LogState, Vec<EntryOrFault>) {
        self.groups.get_mut(group).expect("a group of the test")
    }

    /// State of the unnamed group.
    pub fn unnamed_state(&mut self) -> &mut LogState {
        &mut self.group(&GroupId::Unnamed).0
    }

    /// The entry at position `at` (not a log index) in the unnamed group.
    pub fn unnamed_entry(&mut self, at: usize) -> &mut Entry {
        &mut self.group(&GroupId::Unnamed).1[at].as_mut().expect("no damaged piece").entry
    }
}

/// A command whose payload contains its index.
pub fn entry(index: u64, term: u64) -> Entry {
    Entry {
        index: LogIndex(index),
        term: Term(term),
        kind: EntryKind::Command,
        kind_code: Some(0),
        payload: Some(SharedBytes::from(format!("payload {index}").into_bytes())),
        extra: EntryExtra {
            extensions: None,
            appended_at: AppendTime::Absent,
            note: SharedBytes::default(),
        },
    }
}

/// Gives an entry a made-up file offset, which is derived from its index.
pub fn located(entry: Entry) -> Located {
    let place = place(entry.index.0 * 100);
    Located { entry, place: Some(place), faults: Vec::new() }
}

/// A range of 10 bytes in the store's only file.
pub fn place(offset_bytes: u64) -> Place {
    Place { file: Arc::from(Path::new("memory")), offset_bytes, len_bytes: 10 }
}

impl LogSource for MemoryStore {
    fn profile(&self) -> &'static Profile {
        self.profile
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(self.groups.keys().cloned().collect())
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        let (state, pieces) = &self.groups[group];
        let indexes = || pieces.iter().flatten().map(|located| located.entry.index);
        let bounds = indexes().min().zip(indexes().max());
        let bounds = bounds.and_then(|(first, last)| IndexRange::new(first, last));
        Ok(LogState { bounds, ..state.clone() })
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        let pieces = self.groups[group].1.iter();
        let fails_at = self.fails_at;
        let mut failed = false;
        let items = pieces.filter_map(move |piece| match piece {
            Ok(located) if fails_at == Some(located.entry.index) => {
                let error = std::io::ErrorKind::TimedOut.into();
                Some(Err(IoError::new("read", "memory", error).into()))
            }
            Ok(located) if range.contains(located.entry.index) => Some(Ok(located.clone())),
            Ok(_) => None,
            Err(fault) => Some(Err(StoreError::Fault(fault.clone()))),
        });
        // After a disk error, the iterator ends.
        Ok(Box::new(items.take_while(move |item| {
            !std::mem::replace(&mut failed, matches!(item, Err(StoreError::Io(_))))
        })))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        let entries = self.entries(group, range)?;
        Ok(Box::new(entries.map(|located| located.map(Located::into_head))))
    }
}

impl RecordScan for MemoryStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        let _flow = self.records.iter().cloned().try_for_each(visit);
        Ok(())
    }
}

impl Store for MemoryStore {
    fn format(&self) -> Format {
        self.profile.format
    }

    fn files(&self) -> &[StoreFile] {
        &self.files
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.opening_faults.clone()
    }

    fn check(
        &self,
        _level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        let _flow = progress(self.checked.checked_bytes);
        let mut checked = self.checked.clone();
        checked.findings.splice(0..0, self.opening_faults.iter().cloned());
        Ok(checked)
    }

    fn space(&self) -> Result<Space, StoreError> {
        let file_bytes = self.files.iter().map(|file| file.size_bytes).sum();
        Ok(Space { file_bytes, live_bytes: file_bytes, free_bytes: None })
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        self.other_contents.clone()
    }
}
