//! Reads a RocksDB database that holds one or more Raft logs as a [`Store`]. TiKV calls a Raft
//! group a region, and has one log per region.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{
    Checked, Entries, Format, GroupSnapshot, Heads, Level, LogSource, Profile, Record, RecordScan,
    Space, Store, StoreError, StoreFile, describe_group,
};
use crate::codec::ValueCodec;
use crate::containers::rocksdb::{CURRENT, Database, Logged, MANIFEST, Row, Rows, sample};
use crate::formats::d_engine::old_state_fault;
use crate::formats::raft_engine::startup_checks::{
    LookedUp, RegionMetadata, TikvDatabase, startup_fault, wrong_last_entry,
};
use crate::formats::raft_engine::states::{LocalState, snapshot_of};
use crate::formats::redb::{interpret, record_fault};
use crate::formats::rocksdb::entries::{EntryWalk, HeadWalk, RaftLog};
use crate::formats::rocksdb::jraft::{self, SnapshotFolder};
use crate::formats::rocksdb::layouts::{
    self, Keys, Layout, RegionKey, StatePlace, region_key, region_state,
};
use crate::formats::rocksdb::procedures::write_current;
use crate::formats::rocksdb::scan;
use crate::io::files::bytes_at;
use raftlog_model::remedy::Precaution;
use raftlog_model::{
    Code, FaultKind, Finding, GroupId, HardState, IndexRange, LogIndex, LogState, Place, Server,
    Severity, SharedBytes, StableValue,
};
use raftlog_vfs::{Fs, Held};

/// Maximum number of bytes read from a state file next to the database. Such files contain only a
/// few numbers.
const FILE_BYTES_MAX: usize = 64 << 10;
/// The stable key for a TiKV region's HardState, in TiKV's encoding.
const HARD_STATE: &[u8] = b"hard_state";

/// The region id of the log in a single-log database.
const NO_REGION: u64 = 0;

/// A single forward pass over the rows of all regions.
struct RegionCursor<'d> {
    rows: Rows<'d>,
    next: Option<Row>,
}

impl RegionCursor<'_> {
    /// The index of the first entry of `region` at or after `index`. The region and the index must
    /// not be lower than in the previous call.
    fn entry(&mut self, region: u64, index: LogIndex) -> Result<Option<LogIndex>, StoreError> {
        let key = Keys::Regions.entry(region, index);
        if self.next.as_ref().is_none_or(|row| row.key < key) {
            self.rows.seek(&key);
            let is_readable =
                |row: &Result<Row, StoreError>| !matches!(row, Err(StoreError::Fault(_)));
            self.next = self.rows.find(is_readable).transpose()?;
        }
        Ok(self.next.as_ref().and_then(|row| match region_key(&row.key)? {
            (found, RegionKey::Entry(index)) if found == region => Some(index),
            _ => None,
        }))
    }
}

/// What is known of the place of a database.
#[derive(Clone, Copy)]
pub(crate) struct Around<'a> {
    /// Whether the files next to the database are ignored.
    pub alone: bool,
    /// Whether a known server keeps the log of a group at this path.
    pub is_expected: bool,
    /// The state machine database of a log with regions.
    pub db: Option<&'a Path>,
}

/// A database with Raft logs, opened read-only.
pub(crate) struct RocksDbStore {
    database: Database,
    layout: &'static Layout,
    codec: ValueCodec,
    groups: BTreeMap<GroupId, Group>,
    findings: Vec<Finding>,
    /// SOFAJRaft's snapshots.
    snapshots: Option<SnapshotFolder>,
    /// TiKV's cluster id and store id, if known.
    cluster_and_store_id: Option<(u64, u64)>,
    /// Keeps servers from writing while the store is open.
    _lock: Option<Box<dyn Held>>,
}

#[derive(Default)]
struct Group {
    /// The region id; 0 if the database has only one log.
    region: u64,
    /// The first index that the program has recorded; 0 if there is none.
    recorded_first: u64,
    state: LogState,
    /// TiKV's `RaftLocalState` of the region: its hard state and last index.
    local: Option<LocalState>,
    /// What TiKV stores about the region outside the log.
    region_metadata: RegionMetadata,
}

impl RocksDbStore {
    /// Opens the database in `dir`. The caller must hold its `LOCK` if the file system supports
    /// locking.
    ///
    /// # Errors
    /// `NotFound` if the database does not contain a Raft log in a known layout, and the errors of
    /// `Database::open`.
    pub(crate) fn open_in(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        around: Around<'_>,
        lock: Option<Box<dyn Held>>,
    ) -> Result<RocksDbStore, StoreError> {
        refuse_hybrid_storage(fs.as_ref(), dir)?;
        let (layout, codec) = layout_in(fs.as_ref(), dir, around.is_expected)?;
        // All column families, with all of their keys.
        let database = Database::open(fs, dir, &|_| Some(&[]))?;
        let findings =
            database.faults().iter().map(crate::containers::rocksdb::finding_of).collect();
        let groups = BTreeMap::new();
        let mut store = RocksDbStore {
            database,
            layout,
            codec,
            groups,
            findings,
            snapshots: None,
            cluster_and_store_id: None,
            _lock: lock,
        };
        match layout.keys {
            Keys::Index => store.read_log(fs, dir, around)?,
            Keys::Regions => {
                store.read_regions()?;
                if let Some(db) = around.db {
                    store.read_applied(TikvDatabase::read(fs, db)?)?;
                }
            }
        }
        // Missing tables are reported both on opening and on reading rows. Drop the duplicates.
        let known = store.database.faults();
        let from_rows = store.findings.split_off(known.len());
        store.findings.extend(from_rows.into_iter().filter(|it| !known.contains(it)));
        let logged = if layout.may_have_more { Logged::Unknown } else { Logged::Always };
        store.add(store.database.missing_writes(logged));
        store.add(leftover_files_fault(&store.database));
        store.add(store.deletion_warning());
        store.offer_new_current();
        Ok(store)
    }

    fn add<F: Into<Finding>>(&mut self, findings: impl IntoIterator<Item = F>) {
        self.findings.extend(findings.into_iter().map(F::into));
    }

    /// Gives a broken `CURRENT` its remedy. With any other damage, RocksDB might delete the files
    /// that the MANIFEST lacks.
    fn offer_new_current(&mut self) {
        let is_manifest = |file: &&StoreFile| {
            file.path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(MANIFEST))
        };
        let manifests: Vec<_> = self.database.files().iter().filter(is_manifest).collect();
        let errors = self.findings.iter().filter(|it| it.is_error()).count();
        let ([only], 1) = (manifests.as_slice(), errors) else { return };
        let current = only.path.with_file_name(CURRENT);
        for finding in self.findings.iter_mut().filter(|it| it.file() == Some(&current)) {
            *finding = finding.clone().with_remedy(write_current(&only.path));
        }
    }

    /// Facts about the database, one line each.
    pub(crate) fn evidence(&self) -> Vec<String> {
        let names: Vec<&str> = self.database.family_names().collect();
        vec![
            format!("the layout of {}", self.layout.project),
            format!("column families {}", names.join(", ").escape_debug()),
        ]
    }

    /// TiKV's store id, if known.
    pub(super) fn store_id(&self) -> Option<u64> {
        self.cluster_and_store_id.map(|(_, store)| store)
    }

    /// Warns about deleting the directory of a log that SOFAJRaft cannot use. Operators are often
    /// advised to delete it, so the warning lists what they would lose. `None` for the logs of
    /// other programs, and for a database that has its files and that RocksDB would open.
    fn deletion_warning(&self) -> Option<Finding> {
        let state = &self.groups.get(&GroupId::Unnamed)?.state;
        let behaviour = match (self.database.is_refused(), self.database.is_gone()) {
            _ if self.codec != ValueCodec::Sofa => return None,
            (true, _) => "reports \"Fail to init RocksDBLogStorage\" and does not start",
            (_, true) => "starts with an empty log here",
            _ => return None,
        };
        let entries = state.bounds.map(IndexRange::words);
        let snapshot = self
            .snapshot_of(&GroupId::Unnamed)
            .map(|it| format!("the snapshot up to {}", it.note.index));
        let lost: Vec<String> = entries.into_iter().chain(snapshot).collect();
        if lost.is_empty() && !self.database.is_refused() {
            let found = format!("a SOFAJRaft server, such as Nacos, {behaviour}");
            let wait = "it or delete anything before you know that the log is permanently lost";
            let precaution = Precaution::StayStopped { server: wait, harm: "" };
            return Some(
                Finding::note(Code::REFUSED_DATA, found)
                    .with_precaution(precaution)
                    .in_group(&GroupId::Unnamed),
            );
        }
        let lost = match lost.is_empty() {
            true => "no entry that raftlog can read".to_owned(),
            false => lost.join(" and "),
        };
        let found = format!(
            "a SOFAJRaft server, such as Nacos, {behaviour}.\nDeleting the directory, as is often \
             advised, loses {lost}. If the folder meta-data is deleted with it, the node also \
             loses its vote and may vote twice"
        );
        let finding =
            Finding::note(Code::REFUSED_DATA, found).with_precaution(Precaution::BackUpFirst);
        Some(finding.in_group(&GroupId::Unnamed))
    }

    /// The Raft log of a region, or the only log if the database has no regions.
    fn log(&self, region: u64) -> RaftLog<'_> {
        RaftLog { database: &self.database, layout: self.layout, codec: self.codec, region }
    }

    fn schema(&self) -> String {
        match self.codec {
            // The schema of an openraft log is the name of its encoding, because the other store
            // formats use that name too.
            ValueCodec::Openraft(..) => self.codec.as_str().to_owned(),
            _ => self.layout.profile.schema.to_owned(),
        }
    }

    /// Reads the state and the bounds of the only log.
    fn read_log(
        &mut self,
        fs: &Arc<dyn Fs>,
        dir: &Path,
        around: Around<'_>,
    ) -> Result<(), StoreError> {
        let mut state = LogState { schema: Some(self.schema()), ..LogState::default() };
        let (mut first, mut faults) = (LogIndex(0), Vec::new());
        let mut add = |key: &[u8], value: SharedBytes, place: Place| {
            let fault = record_fault(key, &value, self.codec);
            faults.extend(fault.map(|fault| fault.at(place).in_group(&GroupId::Unnamed)));
            let value = StableValue { bytes: value, integer: None };
            state.stable.insert(key.to_vec(), value);
        };
        for state_place in self.layout.state {
            match *state_place {
                StatePlace::Family(family) => {
                    for row in self.database.rows(family, b"", None) {
                        match row {
                            Ok(row) => {
                                let fault = record_fault(&row.key, row.value(), self.codec);
                                if let Some(fault) = fault.filter(|_| row.is_checked) {
                                    return Err(row.undecodable(fault));
                                }
                                add(&row.key, SharedBytes::from(row.value()), row.place);
                            }
                            Err(StoreError::Fault(fault)) => self.findings.push(*fault),
                            Err(error) => return Err(error),
                        }
                    }
                }
                StatePlace::FirstIndex(family, key) => {
                    let row = self.database.row(family, key.as_bytes());
                    match row {
                        Ok(row) => first = row.as_ref().and_then(index_in).unwrap_or(first),
                        Err(StoreError::Fault(fault)) => self.findings.push(*fault),
                        Err(error) => return Err(error),
                    }
                }
                StatePlace::VoteFile if !around.alone => {
                    if let Some((bytes, place)) = read_vote_file(fs.as_ref(), dir)? {
                        add(jraft::VOTE.as_bytes(), bytes, place);
                    }
                }
                StatePlace::VoteFile => {}
            }
        }
        self.add(faults);
        interpret(&mut state, self.codec, &[]);
        state.bounds = match self.log(NO_REGION).first_from(first)? {
            Some(first) => IndexRange::new(first, self.log(NO_REGION).last(first)?),
            None => None,
        };
        if self.codec == ValueCodec::DEngine {
            self.use_term_of_log(&mut state)?;
        }
        if self.codec == ValueCodec::Sofa && !around.alone {
            // Entries that damage has taken are not the snapshot's to cover.
            let first_entry =
                state.bounds.map(IndexRange::first).filter(|_| self.findings.is_empty());
            let first = if first.0 > 0 { first } else { first_entry.unwrap_or(first) };
            let has_entries = state.bounds.is_some();
            self.snapshots =
                SnapshotFolder::beside(fs, dir, first, has_entries, around.is_expected)?;
            let has_snapshot = self.snapshot_of(&GroupId::Unnamed).is_some();
            if state.stable.is_empty() && (state.bounds.is_some() || first.0 > 1 || has_snapshot) {
                self.add(jraft::missing_vote_fault(fs.as_ref(), dir, around.is_expected));
            }
            self.findings.extend(self.snapshots.iter().flat_map(|it| &it.faults).cloned());
        }
        let group = Group { recorded_first: first.0, state, ..Group::default() };
        self.groups.insert(GroupId::Unnamed, group);
        Ok(())
    }

    /// If the saved term is older than the last entry's term, uses the entry's term and drops the
    /// vote. d-engine saves the term and vote only when a node is stopped.
    fn use_term_of_log(&mut self, state: &mut LogState) -> Result<(), StoreError> {
        let Some(last) = state.bounds.map(IndexRange::last) else { return Ok(()) };
        // Skip faults: before it yields the last entry, the iterator may report an unreadable table
        // or block that holds older rows.
        let mut rows = self.log(NO_REGION).rows(IndexRange::single(last));
        let row = rows.find(|row| !matches!(row, Err(StoreError::Fault(_)))).transpose()?;
        let Some(row) = row else { return Ok(()) };
        let Some(term) = self.codec.term_if_index_matches(row.value(), last) else { return Ok(()) };
        if state.hard.term >= Some(term) {
            return Ok(());
        }
        let fault = old_state_fault(state.hard.term, term).at(row.place);
        self.findings.push(fault.in_group(&GroupId::Unnamed));
        state.hard = HardState { term: Some(term), vote: None, commit: state.hard.commit };
        Ok(())
    }

    /// Reads the state and the bounds of each region.
    fn read_regions(&mut self) -> Result<(), StoreError> {
        let mut found = BTreeMap::<u64, (LogState, Option<LocalState>)>::new();
        let mut rows = self.database.rows(self.layout.logs, b"", None);
        while let Some(row) = rows.next() {
            let row = match row {
                Ok(row) => row,
                Err(StoreError::Fault(fault)) => {
                    self.findings.push(*fault);
                    continue;
                }
                Err(error) => return Err(error),
            };
            match region_key(&row.key) {
                Some((region, RegionKey::Entry(_))) => {
                    found.entry(region).or_default();
                    rows.seek(&region_state(region));
                }
                Some((region, RegionKey::State)) => {
                    let (state, local) = found.entry(region).or_default();
                    *local = LocalState::read(row.value());
                    match local {
                        Some(local) => {
                            state.hard = local.hard.clone();
                            let value = StableValue::bytes(LocalState::hard_state_in(row.value()));
                            state.stable.insert(HARD_STATE.to_vec(), value);
                        }
                        None => {
                            let group = GroupId::named(&region.to_string());
                            let kind = FaultKind::Field {
                                what: "region state",
                                expected: "a RaftLocalState".to_owned(),
                                found: format!(
                                    "{} bytes that raftlog cannot read",
                                    row.value().len()
                                ),
                            };
                            let fault =
                                Finding::new(Code::IMPOSSIBLE_STATE, kind).at(row.place.clone());
                            match row.undecodable(fault.in_group(&group)) {
                                StoreError::Fault(fault) => self.findings.push(*fault),
                                error => return Err(error),
                            }
                        }
                    }
                }
                None => {}
            }
        }
        // Regions and keys are in ascending order, so one pass finds the bounds of all regions.
        let mut cursor =
            RegionCursor { rows: self.database.rows(self.layout.logs, b"", None), next: None };
        for (region, (mut state, local)) in found {
            let recorded_last =
                local.as_ref().map(|local| LogIndex(local.last)).filter(|last| last.0 > 0);
            state.schema = Some(self.schema());
            state.bounds = match cursor.entry(region, LogIndex(0))? {
                Some(first) => {
                    // The last entry is usually the recorded one, which makes a search unnecessary.
                    let expected_last = recorded_last.unwrap_or(first).max(first);
                    let last = match cursor.entry(region, expected_last)? {
                        Some(known) => {
                            let has_later = match known.next() {
                                Some(next) => cursor.entry(region, next)?.is_some(),
                                None => false,
                            };
                            if has_later { self.log(region).last(known)? } else { known }
                        }
                        // The recorded last entry is lost.
                        None => self.log(region).last(first)?,
                    };
                    IndexRange::new(first, last)
                }
                None => None,
            };
            let group = GroupId::named(&region.to_string());
            let end = state.bounds.map(|bounds| bounds.last().0);
            self.findings.extend(wrong_last_entry(
                &group,
                end,
                recorded_last.unwrap_or_default().0,
            ));
            self.groups.insert(group, Group { region, state, local, ..Group::default() });
        }
        Ok(())
    }

    /// Adds TiKV's apply state to each region, and reports the regions that keep TiKV from
    /// starting.
    fn read_applied(&mut self, tikv: TikvDatabase) -> Result<(), StoreError> {
        self.cluster_and_store_id = tikv.ident;
        self.add(tikv.faults);
        let nothing = Group::default();
        for (region, applied) in tikv.regions {
            let name = GroupId::named(&region.to_string());
            let group = self.groups.get(&name).unwrap_or(&nothing);
            let bounds = group.state.bounds;
            let look_up = |index| {
                let index = LogIndex(index);
                if !bounds.is_some_and(|bounds| bounds.contains(index)) {
                    return Ok(LookedUp::Missing);
                }
                Ok(match self.log(region).rows(IndexRange::single(index)).next() {
                    None => LookedUp::Missing,
                    Some(Ok(row)) => match self.codec.term_if_index_matches(row.value(), index) {
                        Some(term) => LookedUp::Entry(term),
                        None => LookedUp::Unreadable,
                    },
                    Some(Err(StoreError::Fault(_))) => LookedUp::Unreadable,
                    Some(Err(error)) => return Err(error),
                })
            };
            let last = bounds.map(|bounds| bounds.last().0);
            let local = group.local.clone();
            self.add(startup_fault(&name, (local.clone(), last), &applied, &look_up)?);
            let applied = applied.for_log(local.as_ref());
            if let Some(group) = self.groups.get_mut(&name) {
                group.state.snapshot = applied.apply.as_ref().and_then(snapshot_of);
                group.region_metadata = applied;
            }
        }
        Ok(())
    }

    fn group(&self, group: &GroupId) -> Result<&Group, StoreError> {
        self.groups.get(group).ok_or_else(|| StoreError::NotFound {
            path: self.path(),
            reason: format!("no group {}", group.name().unwrap_or("without a name").escape_debug()),
            seen: self.groups.keys().take(20).map(describe_group).collect(),
        })
    }

    fn path(&self) -> PathBuf {
        let file = self.database.files().first();
        file.and_then(|file| file.path.parent()).map(Path::to_owned).unwrap_or_default()
    }

    /// Iterates over the entries of a group in `range`; `None` if the log cannot have any there.
    fn walk(
        &self,
        group: &GroupId,
        range: IndexRange,
    ) -> Result<Option<EntryWalk<'_>>, StoreError> {
        let found = self.group(group)?;
        // Entries below the first index are deleted, although RocksDB still has them.
        let first = found.state.bounds.map_or(LogIndex(found.recorded_first), IndexRange::first);
        let all = IndexRange::new(first, LogIndex(u64::MAX));
        let range = all.and_then(|all| all.intersection(range));
        Ok(range.map(|range| EntryWalk::new(self.log(found.region), group, range)))
    }
}

/// Decodes a row's value as a big-endian index.
fn index_in(row: &Row) -> Option<LogIndex> {
    row.value().try_into().ok().map(u64::from_be_bytes).map(LogIndex)
}

/// Reads the file with SOFAJRaft's term and vote, if it exists.
fn read_vote_file(fs: &dyn Fs, dir: &Path) -> Result<Option<(SharedBytes, Place)>, StoreError> {
    let Some(path) = jraft::vote_file(fs, dir) else { return Ok(None) };
    let Some(bytes) = bytes_at(fs, &path, 0, FILE_BYTES_MAX)? else { return Ok(None) };
    let place = Place { file: Arc::from(path), offset_bytes: 0, len_bytes: bytes.len() as u64 };
    Ok(Some((SharedBytes::from(bytes), place)))
}

/// Reports files left over from a crash. The server removes them on its next start.
fn leftover_files_fault(database: &Database) -> Option<Finding> {
    let files = database.leftovers();
    let first = files.first()?;
    let bytes: u64 = files.iter().map(|file| file.size_bytes).sum();
    let found = match files.len() {
        1 => {
            format!("a file of {bytes} bytes is left over from a crash; the next start removes it")
        }
        count => format!(
            "{count} files, {bytes} bytes in total, are left over from a crash; the next start \
             removes them"
        ),
    };
    let path = Arc::from(&*first.path);
    let place = Place { file: path, offset_bytes: 0, len_bytes: first.size_bytes };
    let fault = Finding::note(Code::STRAY_FILES, found).at(place);
    Some(fault.as_severity(Severity::Info))
}

/// SOFAJRaft's `HybridLogStorage` keeps the old entries in the database, and all newer ones in
/// files of its own.
fn refuse_hybrid_storage(fs: &dyn Fs, dir: &Path) -> Result<(), StoreError> {
    if fs.symlink_metadata(&dir.join("HybridStatusCheckpoint")).is_err() {
        return Ok(());
    }
    Err(StoreError::Unsupported {
        path: dir.to_owned(),
        what:
            "SOFAJRaft's HybridLogStorage keeps its newer entries outside RocksDB, in files that \
               raftlog does not read"
                .to_owned(),
        next_step: "read this log with the application that wrote it".to_owned(),
    })
}

/// The layout of the database in `dir`.
///
/// # Errors
/// `NotFound` if the layout is unknown.
fn layout_in(
    fs: &dyn Fs,
    dir: &Path,
    is_expected: bool,
) -> Result<(&'static Layout, ValueCodec), StoreError> {
    let sample = sample(fs, dir);
    let found = sample.as_ref().ok().and_then(layouts::detect_layout);
    if let Some(found) =
        found.or_else(|| layouts::detect_layout_from_surroundings(fs, dir, is_expected))
    {
        return Ok(found);
    }
    let sample = sample?;
    let is_tikv_data = sample.families.iter().any(|name| name == "raft");
    if let Some(error) = sample.unsupported.filter(|_| !is_tikv_data) {
        return Err(error);
    }
    let reason = match is_tikv_data {
        true => "the data of a TiKV store; its Raft log is next to it, in raft-engine or raft",
        false => "a RocksDB database without a Raft log in a known layout",
    };
    let words = |name: &String| format!("column family {}", name.escape_debug());
    Err(StoreError::NotFound {
        path: dir.to_owned(),
        reason: reason.to_owned(),
        seen: sample.families.iter().map(words).collect(),
    })
}

impl LogSource for RocksDbStore {
    fn profile(&self) -> &'static Profile {
        &self.layout.profile
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(self.groups.keys().cloned().collect())
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        Ok(self.group(group)?.state.clone())
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        Ok(Box::new(self.walk(group, range)?.into_iter().flatten()))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        Ok(Box::new(self.walk(group, range)?.map(HeadWalk).into_iter().flatten()))
    }
}

impl RecordScan for RocksDbStore {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        scan::scan(&self.database, self.layout, visit)
    }
}

impl Store for RocksDbStore {
    fn format(&self) -> Format {
        Format::RocksDb
    }

    fn files(&self) -> &[StoreFile] {
        self.database.files()
    }

    fn applied_in(&self, group: &GroupId) -> Option<LogIndex> {
        let applied = &self.groups.get(group)?.region_metadata;
        applied.apply.map(|apply| LogIndex(apply.applied))
    }

    fn members_in(&self, group: &GroupId) -> Vec<Server> {
        let group = self.groups.get(group);
        group.map_or(Vec::new(), |group| group.region_metadata.region.members.clone())
    }

    fn joint_voters_in(&self, group: &GroupId) -> Option<[Vec<String>; 2]> {
        self.groups.get(group)?.region_metadata.region.joint.clone()
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.findings.clone()
    }

    /// Opening the store has already checked the write-ahead logs, the MANIFEST and the table
    /// footers.
    fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        let mut checked = Checked { findings: self.findings.clone(), ..Checked::default() };
        checked.torn_bytes = self.database.torn_bytes();
        let (tables, logs) = self.database.file_counts();
        checked.counts = vec![("tables", tables as u64), ("write-ahead logs", logs as u64)];
        if level == Level::Full {
            let (faults, bytes, blocks) = self.database.check(progress)?;
            let known = raftlog_model::KnownFindings::of(&self.findings);
            checked.findings.extend(faults.into_iter().filter(|it| !known.has(it)));
            checked.checked_bytes = bytes;
            checked.counts.push(("blocks", blocks));
        }
        if let Some(snapshots) = &self.snapshots {
            let before = checked.checked_bytes;
            let mut progress = |bytes: u64| progress(before.saturating_add(bytes));
            let (faults, bytes) = snapshots.check(level, &mut progress)?;
            checked.findings.extend(faults);
            checked.checked_bytes = before.saturating_add(bytes);
        }
        Ok(checked)
    }

    fn space(&self) -> Result<Space, StoreError> {
        let sum = |files: &[StoreFile]| files.iter().map(|file| file.size_bytes).sum::<u64>();
        let (live, leftover) = (sum(self.database.files()), sum(self.database.leftovers()));
        let file_bytes = live.saturating_add(leftover);
        let text: u64 = jraft::text_logs(self.database.files()).map(|file| file.size_bytes).sum();
        let (live_bytes, free) = (live.saturating_sub(text), leftover.saturating_add(text));
        Ok(Space { file_bytes, live_bytes, free_bytes: Some(free) })
    }

    fn space_findings(&self) -> Vec<Finding> {
        jraft::text_log_note(self.database.files()).into_iter().collect()
    }

    fn snapshot_of(&self, _group: &GroupId) -> Option<&GroupSnapshot> {
        self.snapshots.as_ref()?.newest.as_ref()
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        let is_known = |name: &&str| self.layout.families.contains(name);
        let others = self.database.family_names().filter(|name| !is_known(name));
        let counted = others.map(|name| (name.to_owned(), self.database.value_count(name)));
        counted.filter(|(_, rows)| *rows > 0).collect()
    }
}
