//! Opens a Dgraph log and reads its entries and state.

use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{
    Checked, ENCRYPTED_PAYLOADS, Entries, Format, Heads, Level, LogSource, Profile, Record,
    RecordRaftState, RecordScan, RecordStatus, SUPERSEDED_RECORDS, Space, Store, StoreError,
    StoreFile, io_error, reject_named_group,
};
use crate::codec::raft_hard_state;
use crate::containers::etcd_snap as etcd;
use crate::formats::dgraph::check::{encrypted_contents, stray_file_findings};
use crate::formats::dgraph::entries::{EntryWalk, HeadWalk};
use crate::formats::dgraph::format::{
    DATA_AT, HARD_STATE_PLACE, LENGTH_BYTES, META_FILE, Meta, NORMAL, SLOT_BYTES,
    SNAPSHOT_INDEX_AT, length_at,
};
use crate::formats::dgraph::log::{EntryState, File, Log, open_files, slots};
use crate::formats::dgraph::procedures::rebuild_replica;
use crate::formats::dgraph::{
    CHECKPOINT_KEY, ENCRYPTED, GROUP_ID_KEY, NODE_ID_KEY, PROFILE, SNAPSHOT_KEY,
};
use crate::io::lock::describe_writers;
use crate::io::window::{Source, Window};
use raftlog_model::{
    ByteOrder, Finding, GroupId, HardState, IndexRange, LogId, LogIndex, LogState, Place, Server,
    SharedBytes, SnapshotNote, StableMap, StableValue, Term,
};
use raftlog_vfs::{Fs, Writers};

/// Smallest size of `wal.meta`. The file doubles in size when it is full.
const META_BYTES_MIN: u64 = 1 << 20;

/// A Dgraph log, opened read-only. The format has no lock, so the server may write at the same
/// time.
pub(crate) struct DgraphStore {
    pub(super) dir: PathBuf,
    /// `wal.meta`; `None` if it is missing.
    pub(super) meta_file: Option<Source>,
    pub(super) meta: Meta,
    /// The entry files in log order, with the empty ones last.
    files: Vec<File>,
    pub(super) log: Log,
    /// Number of entries with encrypted contents.
    pub(super) encrypted_entries: u64,
    /// The faults found while opening.
    findings: Vec<Finding>,
    /// `wal.meta` and the entry files.
    store_files: Vec<StoreFile>,
    /// A message about whether a process may be writing the log.
    pub(super) writers_note: String,
}

/// Whether the file at `path` is a `wal.meta`.
pub fn is_meta(fs: &dyn Fs, path: &Path) -> Result<bool, StoreError> {
    let source = Source::open(fs, path)?;
    Ok(is_meta_size(source.size_bytes) && Meta::read(&mut Window::new(&source))?.invalid.is_empty())
}

/// Whether a complete `wal.meta` can have this size.
pub(super) fn is_meta_size(size_bytes: u64) -> bool {
    size_bytes >= META_BYTES_MIN && size_bytes.is_power_of_two()
}

/// The node's Raft id and group, if `wal.meta` contains them.
pub fn node(fs: &dyn Fs, dir: &Path) -> Option<(u64, u64)> {
    let source = Source::open(fs, &dir.join(META_FILE)).ok()?;
    let meta = Meta::read(&mut Window::new(&source)).ok()?;
    Some((meta.raft_id, meta.group_id)).filter(|ids| *ids != (0, 0))
}

impl DgraphStore {
    /// Opens the log in `dir`. `writers` describes the processes that use it.
    ///
    /// # Errors
    /// Only when the files cannot be read. Damage is not an error: [`Store::opening_findings`] and
    /// the entry iterators report it.
    pub(crate) fn open(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        writers: &Writers,
    ) -> Result<DgraphStore, StoreError> {
        let path = dir.join(META_FILE);
        let meta_file = match fs.metadata(&path) {
            Ok(_) => Some(Source::open(fs.as_ref(), &path)?),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
            Err(error) => return Err(io_error("access", &path)(error)),
        };
        let meta = match &meta_file {
            Some(source) => Meta::read(&mut Window::new(source))?,
            None => Meta::default(),
        };
        let files = open_files(fs, dir)?;
        let snapshot_index = meta.snapshot.as_ref().map_or(0, |snapshot| snapshot.index);
        let log = Log::read(&files, snapshot_index, meta.group_id == 0)?;
        let sources = meta_file.iter().chain(files.iter().map(|file| &file.source));
        let file = |source: &Source| StoreFile {
            path: source.path.to_path_buf(),
            size_bytes: source.size_bytes,
        };
        let store_files = sources.map(file).collect();
        let mut store = DgraphStore {
            dir: dir.to_owned(),
            meta_file,
            meta,
            files,
            log,
            encrypted_entries: 0,
            findings: Vec::new(),
            store_files,
            writers_note: describe_writers(writers),
        };
        store.encrypted_entries = store.count(EntryState::Encrypted);
        let mut findings = store.state_findings();
        findings.append(&mut store.log.faults);
        findings.extend(store.start_fault().map(|it| it.with_remedy(rebuild_replica())));
        let lost_key = store.lost_key_fault(fs.as_ref());
        findings.extend(lost_key.map(|it| it.with_remedy(rebuild_replica())));
        findings.extend(stray_file_findings(fs.as_ref(), dir));
        store.findings = findings.into_iter().map(|one| one.in_group(&GroupId::Unnamed)).collect();
        Ok(store)
    }

    /// Facts about the log, one line each.
    pub(crate) fn evidence(&self) -> Vec<String> {
        let Meta { raft_id, group_id, checkpoint, .. } = self.meta;
        let identity = match group_id {
            0 => format!("node {raft_id} of the Zeros"),
            group => format!("node {raft_id} of the Alphas in group {group}"),
        };
        let applied = (checkpoint > 0).then(|| format!("applied entries up to {checkpoint}"));
        let encrypted = (self.encrypted_entries > 0)
            .then(|| encrypted_contents(self.encrypted_entries) + "; nothing else is encrypted");
        [Some(identity), applied, encrypted, Some(self.writers_note.clone())]
            .into_iter()
            .flatten()
            .collect()
    }

    /// The last index that the snapshot covers, or 0.
    pub(super) fn snapshot_index(&self) -> u64 {
        self.meta.snapshot.as_ref().map_or(0, |snapshot| snapshot.index)
    }

    /// The commit index, or 0.
    pub(super) fn commit_index(&self) -> u64 {
        self.meta.hard.map_or(0, |hard| hard.commit)
    }

    /// Index of the last entry, or of the snapshot if that is higher.
    pub(super) fn last_index(&self) -> u64 {
        self.log.entries.last().map_or(0, |info| info.index).max(self.snapshot_index())
    }

    /// Number of entries with this state.
    pub(super) fn count(&self, state: EntryState) -> u64 {
        self.log.entries.iter().filter(|info| info.state == state).count() as u64
    }

    /// A range of bytes in `wal.meta`.
    pub(super) fn meta_place(&self, range: Range<u64>) -> Place {
        match &self.meta_file {
            Some(source) => source.place(range.start, range.end - range.start),
            None => {
                Place { file: Arc::from(self.dir.join(META_FILE)), offset_bytes: 0, len_bytes: 0 }
            }
        }
    }

    fn walk(&self, group: &GroupId, range: IndexRange) -> Result<HeadWalk<'_>, StoreError> {
        reject_named_group(&self.dir, group)?;
        Ok(HeadWalk {
            log: &self.log,
            files: &self.files,
            commit_index: self.commit_index(),
            rest: self.log.within(range.first().0, range.last().0).iter(),
        })
    }
}

impl LogSource for DgraphStore {
    fn profile(&self) -> &'static Profile {
        if self.encrypted_entries > 0 { &ENCRYPTED } else { &PROFILE }
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(vec![GroupId::Unnamed])
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        self.walk(group, IndexRange::ALL)?;
        let Meta { raft_id, group_id, checkpoint, hard, snapshot, .. } = &self.meta;
        let mut stable = StableMap::new();
        for (key, number) in
            [(NODE_ID_KEY, raft_id), (GROUP_ID_KEY, group_id), (CHECKPOINT_KEY, checkpoint)]
        {
            let bytes = SharedBytes::from(&number.to_be_bytes()[..]);
            stable.insert(key.to_vec(), StableValue { bytes, integer: Some(ByteOrder::Big) });
        }
        if let Some(snapshot) = snapshot {
            stable.insert(SNAPSHOT_KEY.to_vec(), StableValue::bytes(&snapshot.data));
        }
        let bounds = self.log.entries.first().zip(self.log.entries.last());
        let id = |index: u64, term: u64| LogId { index: LogIndex(index), term: Term(term) };
        Ok(LogState {
            hard: hard.map_or_else(HardState::default, |hard| {
                raft_hard_state(hard.term, hard.vote, Some(hard.commit))
            }),
            stable,
            compacted: snapshot.as_ref().map(|snapshot| id(snapshot.index, snapshot.term)),
            snapshot: snapshot.as_ref().map(|snapshot| SnapshotNote {
                index: LogIndex(snapshot.index),
                term: Term(snapshot.term),
                id: None,
                note: SharedBytes::from(&snapshot.members[..]),
            }),
            committed_term: None,
            bounds: bounds.and_then(|(first, last)| {
                IndexRange::new(LogIndex(first.index), LogIndex(last.index))
            }),
            schema: Some(PROFILE.schema.to_owned()),
            note: SharedBytes::default(),
        })
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        Ok(Box::new(EntryWalk::new(self.walk(group, range)?)))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        Ok(Box::new(self.walk(group, range)?))
    }
}

impl RecordScan for DgraphStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        if let Some(source) = &self.meta_file {
            let mut records = vec![Record::new(source.place(0, 24), "ids and checkpoint")];
            if let Some(hard) = self.meta.hard {
                let mut state = Record::new(self.meta_place(HARD_STATE_PLACE), "state");
                state.says = RecordRaftState {
                    term: Some(Term(hard.term)),
                    vote: (hard.vote != 0).then_some(hard.vote),
                    commit: Some(LogIndex(hard.commit)),
                };
                records.push(state);
            }
            if let Some(snapshot) = &self.meta.snapshot {
                // The 20-byte header holds the index, the term and a length.
                let len = 20 + (snapshot.data.len() + snapshot.members.len()) as u64;
                let mut found = Record::new(source.place(SNAPSHOT_INDEX_AT, len), "snapshot");
                found.range = Some(IndexRange::single(LogIndex(snapshot.index)));
                found.says.term = Some(Term(snapshot.term));
                records.push(found);
            }
            for record in records {
                if visit(record).is_break() {
                    return Ok(());
                }
            }
        }
        for (number, file) in (0..).zip(&self.files) {
            let mut window = Window::new(&file.source);
            for (at, slot) in (0..).step_by(SLOT_BYTES).zip(slots(&file.source)?.0) {
                let info = self.log.within(slot.index, slot.index).first();
                let info = info.filter(|info| (info.file, info.at) == (number, slot.at));
                let status = match info.map(|info| info.state) {
                    Some(
                        EntryState::Sound
                        | EntryState::Restore
                        | EntryState::Encrypted
                        | EntryState::UndecodableLong,
                    ) => RecordStatus::Live,
                    Some(EntryState::ZeroLengthPrefix) if self.log.emptied_through.is_some() => {
                        RecordStatus::Live
                    }
                    None if slot.index <= self.snapshot_index() => RecordStatus::Dead,
                    _ => RecordStatus::Damaged,
                };
                let len = length_at(&mut window, slot.at)?.filter(|_| slot.at >= DATA_AT);
                let place = len.map(|len| file.source.place(slot.at, LENGTH_BYTES + len));
                let parts = [
                    Some(Record::new(file.source.place(at, SLOT_BYTES as u64), "slot")),
                    place.map(|place| Record { entries: 1, ..Record::new(place, "entry") }),
                ];
                for mut part in parts.into_iter().flatten() {
                    part.range = Some(IndexRange::single(LogIndex(slot.index)));
                    part.says.term = Some(Term(slot.term));
                    part.status = status;
                    if visit(part).is_break() {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }
}

impl Store for DgraphStore {
    fn format(&self) -> Format {
        Format::Dgraph
    }

    fn files(&self) -> &[StoreFile] {
        &self.store_files
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.findings.clone()
    }

    /// The level makes no difference: every slot (entry header) and every length was already
    /// checked when the log was opened, and the format has no checksums.
    fn check(
        &self,
        _level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        let live = self.log.entries.len() as u64;
        let stored = live.saturating_add(self.log.covered_entries);
        let checked_bytes = stored.saturating_mul(SLOT_BYTES as u64 + LENGTH_BYTES);
        let _too_late_to_stop = progress(checked_bytes);
        let notes = self.unverifiable_notes().into_iter();
        Ok(Checked {
            state: None,
            findings: self.findings.iter().cloned().chain(notes).collect(),
            checked_bytes,
            torn_bytes: 0,
            counts: vec![
                ("files", self.files.len() as u64),
                ("stored entries", stored),
                (SUPERSEDED_RECORDS, self.log.covered_entries),
                (ENCRYPTED_PAYLOADS, self.encrypted_entries),
            ],
        })
    }

    fn space(&self) -> Result<Space, StoreError> {
        let file_bytes = self.store_files.iter().map(|file| file.size_bytes).sum();
        let bytes = |len: u32| SLOT_BYTES as u64 + LENGTH_BYTES + u64::from(len);
        let live_bytes = self.log.entries.iter().map(|info| bytes(info.len)).sum();
        Ok(Space { file_bytes, live_bytes, free_bytes: None })
    }

    fn withheld_bytes(&self, index: LogIndex) -> Option<u64> {
        let info = self.log.within(index.0, index.0).first()?;
        let is_withheld = matches!(info.state, EntryState::Encrypted | EntryState::Undecodable);
        is_withheld.then_some(info.len.into())
    }

    fn unfinished_from(&self, _group: &GroupId) -> Option<LogIndex> {
        self.unfinished_write_fault()?.index
    }

    /// An Alpha (a data server) records the last entry that it has applied. A Zero (a coordinator)
    /// does not, so the last entry that its snapshot covers counts as applied.
    fn applied(&self) -> Option<LogIndex> {
        Some(LogIndex(self.meta.checkpoint.max(self.snapshot_index()))).filter(|at| at.0 > 0)
    }

    /// The members in the snapshot. Empty if a membership change has been applied since.
    fn applied_members(&self) -> Vec<Server> {
        let Some(snapshot) = &self.meta.snapshot else { return Vec::new() };
        let applied = self.log.within(0, self.meta.checkpoint);
        if applied.iter().any(|info| u64::from(info.kind) != NORMAL) {
            return Vec::new();
        }
        etcd::members(&snapshot.members)
    }
}
