//! Opens a directory of raft-engine, TiKV's log store, and implements [`Store`] for it.
//!
//! Each TiKV region (shard) has its own Raft log. The files form two queues: new entries go to
//! append files, and old entries that are still needed are moved to rewrite files.
//!
//! Also reports a TiKV data directory that has a log but no database, or a database but no log.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::place_of;
use crate::api::{
    Checked, Entries, Format, HeadRuns, Heads, Level, LogSource, OpeningWatch, Profile, Record,
    RecordChecksum, RecordRaftState, RecordScan, RecordStatus, SUPERSEDED_RECORDS, Space, Store,
    StoreError, StoreFile, io_error,
};
use crate::containers::tikv_encryption::{Encrypted, encrypted_error};
use crate::formats::raft_engine::batches::{Batches, LogFile, Step};
use crate::formats::raft_engine::entries::{Log, Reader, unreadable};
use crate::formats::raft_engine::format::{FileName, Item, Queue, VERSION_FIELD_NAME};
use crate::formats::raft_engine::replay::{AfterDamage, Region, replay};
use crate::formats::raft_engine::slots::Content;
use crate::formats::raft_engine::startup_checks::{
    LookedUp, RegionMetadata, TikvDatabase, startup_fault, wrong_last_entry,
};
use crate::formats::raft_engine::states::{
    ExtraState, LOCAL_STATE, RAFTLOG_STATE, STORE_IDENT, snapshot_of, state_of, store_ident,
};
use crate::formats::raft_engine::tail::{
    end_fault, lost_moved_entries, missing_append_files, missing_rewrite_files,
};
use crate::formats::raft_engine::{DIRECTORY, PROFILE};
use crate::io::files::open_all;
use raftlog_model::{
    Code, FaultKind, Finding, GroupId, IndexRange, LogIndex, LogState, Place, Server, Term,
};
use raftlog_vfs::{Fs, Held, parent_of};

/// Opening a store stops reporting unreadable entries once it has this many faults. Iterating over
/// the entries still reports every one.
const FAULTS_MAX: usize = 1_000;
/// Suffix of spare files: old files that raft-engine keeps for reuse. They contain stale batches.
const SPARE_SUFFIX: &str = ".raftlog.reserved";

/// A raft-engine directory, opened read-only.
pub(crate) struct RaftEngineStore {
    dir: PathBuf,
    pub(super) log: Log,
    /// The region number of each group.
    groups: BTreeMap<GroupId, u64>,
    /// The cluster id and store id, if known.
    pub(super) ident: Option<(u64, u64)>,
    /// TiKV's apply state and members, by region number.
    region_metadata: BTreeMap<u64, RegionMetadata>,
    faults: Vec<Finding>,
    all_files: Vec<StoreFile>,
    /// Keeps the server out while the store is read.
    _lock: Option<Box<dyn Held>>,
}

/// The log files that raft-engine would read, the faults for gaps in the file numbers, and all
/// files in the directory.
type ListedFiles = (Vec<LogFile>, Vec<Finding>, Vec<StoreFile>);

/// Selects the log files that raft-engine would read, and reports gaps in the file numbers. If a
/// queue has a gap, raft-engine ignores all of its files before the gap. In the result, the files
/// of the rewrite queue come first.
fn select_valid(all_files: &[StoreFile]) -> (Vec<(FileName, PathBuf)>, Vec<Finding>) {
    let name = |file: &StoreFile| {
        FileName::read(file.path.file_name()?.to_str()?).map(|name| (name, file.path.clone()))
    };
    let mut files: Vec<(FileName, PathBuf)> = all_files.iter().filter_map(name).collect();
    files.sort();
    let mut faults = Vec::new();
    for queue in [Queue::Rewrite, Queue::Append] {
        let in_queue = files.iter().filter(|(name, _)| name.queue == queue);
        let numbers: Vec<u64> = in_queue.map(|(name, _)| name.number).collect();
        let mut neighbours = numbers.iter().zip(numbers.iter().skip(1));
        let Some((before, after)) = neighbours.rfind(|(a, b)| a.checked_add(1) != Some(**b)) else {
            continue;
        };
        let missing = FileName { queue, number: before.saturating_add(1) }.text();
        let message = format!(
            "{missing} is missing: the server ignores all files with this suffix up to number \
             {before}.\nThe missing file may be in the server's spill-dir"
        );
        let found = Some(FileName { queue, number: *after }.text());
        let fault = Finding::expecting(Code::MISSING_FILES, message, missing, found);
        let first = files.iter().find(|(name, _)| (name.queue, name.number) == (queue, *after));
        let place = first.map(|(_, path)| Place {
            file: Arc::from(path.as_path()),
            offset_bytes: 0,
            len_bytes: 0,
        });
        faults.push(match place {
            Some(place) => fault.at(place),
            None => fault,
        });
        let after = *after;
        files.retain(|(name, _)| name.queue != queue || name.number >= after);
    }
    (files, faults)
}

impl RaftEngineStore {
    /// Opens the directory `dir` and reads all of it. Progress is reported to `watch`. With TiKV's
    /// database `db`, every region that would keep TiKV from starting is reported (R118).
    ///
    /// # Errors
    /// `NotFound` if the directory contains no log files; `Unsupported` if TiKV encrypted the
    /// files, or if they are not a Raft log; `Stopped` if `watch` cancels; `Io`. Damage is not an
    /// error: [`Store::opening_findings`] returns it.
    pub(crate) fn open(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        db: Option<&Path>,
        lock: Option<Box<dyn Held>>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<RaftEngineStore, StoreError> {
        let mut store =
            RaftEngineStore::open_after_damage(fs, dir, AfterDamage::Stop, lock, watch)?;
        let database = store.applied_states(fs, db)?;
        store.faults.extend(database.faults);
        store.region_metadata = database.regions;
        store.ident = store.ident.or(database.ident);
        Ok(store)
    }

    /// Reads TiKV's apply states from the log and from its database `db`. The result includes a
    /// fault for every region that would keep TiKV from starting (R118).
    pub(super) fn applied_states(
        &self,
        fs: &Arc<dyn Fs>,
        db: Option<&Path>,
    ) -> Result<TikvDatabase, StoreError> {
        let regions = &self.log.replay.regions;
        let in_log = |(number, region): (&u64, &Region)| {
            Some((*number, RegionMetadata::in_log(&region.keys)?))
        };
        let mut all: BTreeMap<u64, RegionMetadata> = regions.iter().filter_map(in_log).collect();
        let mut database = match db {
            Some(db) => TikvDatabase::read(fs, db)?,
            None => TikvDatabase::default(),
        };
        all.append(&mut database.regions);
        // A region that is in the database, but not in the log, is checked as an empty region.
        let empty_region = Region::default();
        for (number, applied) in &mut all {
            let region = regions.get(number).unwrap_or(&empty_region);
            let look_up = |index| {
                Ok(match region.slots.get(LogIndex(index)) {
                    None => LookedUp::Missing,
                    Some(slot) if slot.content == Content::Unreadable => LookedUp::Unreadable,
                    Some(slot) => LookedUp::Entry(Term(slot.term)),
                })
            };
            let local = region.keys.contains_key(LOCAL_STATE).then(|| region.state());
            let group = GroupId::named(&number.to_string());
            database.faults.extend(startup_fault(
                &group,
                (local.clone(), last_index(region)),
                applied,
                &look_up,
            )?);
            *applied = std::mem::take(applied).for_log(local.as_ref());
        }
        Ok(TikvDatabase { regions: all, ..database })
    }

    /// Lists the files and opens the valid ones.
    pub(super) fn log_files(fs: &Arc<dyn Fs>, dir: &Path) -> Result<ListedFiles, StoreError> {
        let mut all_files = Vec::new();
        for path in fs.list(dir).map_err(io_error("list", dir))? {
            let is_own = path.file_name().and_then(|it| FileName::read(it.to_str()?)).is_some();
            let size_bytes = match fs.metadata(&path) {
                // raft-engine ignores other names, even those of broken links.
                Err(_) if !is_own && fs.read_link(&path).is_ok() => continue,
                found => found.map_err(io_error("access", &path))?.size_bytes,
            };
            all_files.push(StoreFile { path, size_bytes });
        }
        let (named, faults) = select_valid(&all_files);
        let (names, sources): (Vec<_>, Vec<_>) = named.into_iter().unzip();
        let sources = open_all(fs, sources)?.into_iter().zip(names);
        let files = sources.map(|(source, name)| LogFile::new(source, name));
        Ok((files.collect::<Result<_, _>>()?, faults, all_files))
    }

    /// Like [`RaftEngineStore::open`], but `after_damage` decides whether reading continues after
    /// damage.
    pub(super) fn open_after_damage(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        after_damage: AfterDamage,
        lock: Option<Box<dyn Held>>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<RaftEngineStore, StoreError> {
        let (files, mut faults, all_files) = RaftEngineStore::log_files(fs, dir)?;
        refuse_unsupported_files(fs.as_ref(), dir, &files)?;
        let replay = replay(&files, after_damage, watch)?;
        let mut log = Log::new(files, replay);
        if log.replay.is_greptimedb {
            return Err(unsupported(
                dir,
                "this is the write-ahead log of GreptimeDB, which is not a Raft log",
                "there is no Raft log in it",
            ));
        }
        let has_state = |region: &Region| region.keys.contains_key(LOCAL_STATE);
        let is_tikv = is_in_tikv(fs.as_ref(), dir) || log.replay.regions.values().any(has_state);
        for stop in &log.replay.stops {
            let Some(file) = log.files.get(stop.file) else { continue };
            let next_queue = log.files.get(stop.file + 1).map(|next| next.name.queue);
            let end = end_fault(file, stop, next_queue != Some(file.name.queue))?;
            faults.extend(lost_moved_entries(&log.files, file, &end, is_tikv));
            faults.push(end);
        }
        faults.extend(missing_append_files(&log.files));
        faults.extend(missing_rewrite_files(&log.files, is_tikv));
        let mut groups = BTreeMap::new();
        for (number, region) in &log.replay.regions {
            let extra = region.keys.get(RAFTLOG_STATE).and_then(|extra| ExtraState::read(extra));
            let group = match extra.is_some_and(|extra| extra.is_unnamed) {
                true => GroupId::Unnamed,
                false => GroupId::named(&number.to_string()),
            };
            groups.insert(group, *number);
        }
        for (number, rank) in groups.values().zip(0..) {
            log.replay.regions.entry(*number).and_modify(|region| region.rank = rank);
        }
        for (group, number) in &groups {
            let Some(region) = log.replay.regions.get(number) else { continue };
            faults.extend(wrong_last_entry(group, last_index(region), region.state().last));
            let left = FAULTS_MAX.saturating_sub(faults.len());
            faults.extend(unreadable(&log, (group, region), left)?);
        }
        let ident = log.replay.regions.get(&0).and_then(|region| region.keys.get(STORE_IDENT));
        Ok(RaftEngineStore {
            dir: dir.to_owned(),
            ident: ident.and_then(|ident| store_ident(ident)),
            log,
            groups,
            region_metadata: BTreeMap::new(),
            faults,
            all_files,
            _lock: lock,
        })
    }

    /// Facts about the store, one line each.
    pub(crate) fn evidence(&self) -> Vec<String> {
        let count_of =
            |queue: Queue| self.log.files.iter().filter(|file| file.name.queue == queue).count();
        let mut evidence = vec![format!(
            "{} append files, {} rewrite files, {} spare files",
            count_of(Queue::Append),
            count_of(Queue::Rewrite),
            self.spare_files()
        )];
        if let Some((cluster, store)) = self.ident {
            evidence.push(format!("store {store} of TiKV cluster {cluster}"));
        }
        let stopped = self.faults.iter().filter(|fault| fault.code == Code::STATE_MISMATCH);
        let stopped: Vec<&str> = stopped.filter_map(|fault| fault.group.as_ref()?.name()).collect();
        match stopped[..] {
            [] => {}
            [one] => evidence.push(format!("TiKV does not start: region {one}")),
            [first, ..] => evidence.push(format!(
                "TiKV does not start: {} regions, the first is {first}",
                stopped.len()
            )),
        }
        evidence
    }

    /// The id of the store in its cluster, if known.
    pub(super) fn store_id(&self) -> Option<u64> {
        self.ident.map(|(_, store)| store)
    }

    fn spare_files(&self) -> u64 {
        let is_spare = |file: &&StoreFile| file.path.to_string_lossy().ends_with(SPARE_SUFFIX);
        self.all_files.iter().filter(is_spare).count() as u64
    }

    /// Number of damaged ranges with lost batches.
    pub(super) fn losses(&self) -> u32 {
        self.log.replay.losses
    }

    /// The region of a group.
    ///
    /// # Errors
    /// `NotFound` if there is no such group.
    pub(super) fn region(&self, group: &GroupId) -> Result<&Region, StoreError> {
        let number = self.groups.get(group);
        number.and_then(|number| self.log.replay.regions.get(number)).ok_or_else(|| {
            let named = |group: &GroupId| group.name().unwrap_or("the unnamed group").to_owned();
            StoreError::NotFound {
                path: self.dir.clone(),
                reason: "no such region".to_owned(),
                seen: self.groups.keys().take(20).map(named).collect(),
            }
        })
    }

    fn metadata_of(&self, group: &GroupId) -> Option<&RegionMetadata> {
        self.groups.get(group).and_then(|number| self.region_metadata.get(number))
    }
}

fn last_index(region: &Region) -> Option<u64> {
    region.slots.bounds().map(|own| own.last().0)
}

/// Whether a file or directory of this name exists next to `dir`.
fn is_beside(fs: &dyn Fs, dir: &Path, name: &str) -> bool {
    fs.symlink_metadata(&parent_of(dir).join(name)).is_ok()
}

/// Whether `dir` is the log directory inside a TiKV data directory.
fn is_in_tikv(fs: &dyn Fs, dir: &Path) -> bool {
    dir.ends_with(DIRECTORY) && is_beside(fs, dir, "last_tikv.toml")
}

/// Whether TiKV's database exists next to its log.
fn has_data(fs: &dyn Fs, dir: &Path) -> bool {
    is_beside(fs, dir, "db") || is_beside(fs, dir, "tablets")
}

/// Whether a TiKV node with data expects its log in `dir`, in which case `dir` should not be empty.
/// A node that stores its log in RocksDB uses the `raft` directory instead.
pub(super) fn tikv_expects_log_in(fs: &dyn Fs, dir: &Path) -> bool {
    is_in_tikv(fs, dir) && has_data(fs, dir) && !is_beside(fs, dir, "raft")
}

/// The fault for a TiKV node whose log is missing from `dir` (R118).
pub(crate) fn missing_log(dir: &Path) -> Finding {
    let message = "the Raft log of this TiKV store is missing, and TiKV does not start without it \
        (\"Cannot find raft data set\")";
    let fault = Finding::expecting(Code::STATE_MISMATCH, message, "files of raft-engine", None);
    fault.at(place_of(dir))
}

/// The files' format version, if it is newer than raftlog supports. The version field is trusted
/// only if there are at least two files and all of them agree; otherwise it is treated as damaged.
fn newer_version(files: &[LogFile]) -> Option<&str> {
    fn newer(file: &LogFile) -> Option<&str> {
        match &file.header {
            Err(FaultKind::Field { what: VERSION_FIELD_NAME, found, .. }) if found != "0" => {
                Some(found)
            }
            _ => None,
        }
    }
    let [first, others @ ..] = files else { return None };
    newer(first).filter(|_| !others.is_empty() && others.iter().all(|it| newer(it) == newer(first)))
}

fn unsupported(path: &Path, what: &str, next_step: &str) -> StoreError {
    let (what, next_step) = (what.to_owned(), next_step.to_owned());
    StoreError::Unsupported { path: path.to_owned(), what, next_step }
}

/// Refuses a directory without log files, with files of a newer version, or with encrypted files.
/// A file without a readable header counts as encrypted if TiKV lists it as such, or if TiKV has
/// keys and no file has a header.
fn refuse_unsupported_files(fs: &dyn Fs, dir: &Path, files: &[LogFile]) -> Result<(), StoreError> {
    if files.is_empty() {
        return Err(match tikv_expects_log_in(fs, dir) {
            true => missing_log(dir).into(),
            false => StoreError::NotFound {
                path: dir.to_owned(),
                reason: "no raft-engine files in this directory".to_owned(),
                seen: Vec::new(),
            },
        });
    }
    if let Some(version) = newer_version(files) {
        return Err(unsupported(
            dir,
            &format!("these files have version {version} of raft-engine's format"),
            "raftlog supports only versions 1 and 2. Read the files with `tikv-ctl` of the \
             release that wrote them",
        ));
    }
    let encrypted = Encrypted::beside(fs, dir);
    let has_no_header = |file: &&LogFile| file.header.is_err() && file.source.size_bytes > 0;
    if encrypted.has_keys && files.iter().all(|file| file.header.is_err()) {
        return Err(encrypted_error(dir));
    }
    encrypted.refuse_by_name(files.iter().filter(has_no_header).map(|file| &*file.source.path))
}

impl LogSource for RaftEngineStore {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(self.groups.keys().cloned().collect())
    }

    fn state(&self, group: &GroupId) -> Result<LogState, StoreError> {
        let region = self.region(group)?;
        let mut state = state_of(&region.keys, last_index(region).unwrap_or_default());
        if state.snapshot.is_none() && !region.keys.contains_key(RAFTLOG_STATE) {
            let apply = self.metadata_of(group).and_then(|applied| applied.apply.as_ref());
            state.snapshot = apply.and_then(snapshot_of);
        }
        Ok(LogState {
            bounds: region.slots.bounds(),
            schema: Some(PROFILE.schema.to_owned()),
            ..state
        })
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        let region = self.region(group)?;
        Ok(Box::new(Reader::new(&self.log, group, region).entries(region, range)))
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        let region = self.region(group)?;
        Ok(Box::new(Reader::new(&self.log, group, region).heads(region, range)))
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        let region = self.region(group)?;
        Ok(Box::new(Reader::new(&self.log, group, region).head_runs(region, range)))
    }
}

impl RecordScan for RaftEngineStore {
    /// Visits one record per batch item (operation). Each record has the byte range of the whole
    /// batch.
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        for (number, file) in self.log.files.iter().enumerate() {
            let Ok(header) = &file.header else { continue };
            let mut batches = Batches::new(file, *header, 0);
            while let Step::Batch(batch) = batches.step()? {
                let place = file.source.place(batch.at, batch.head.len_bytes);
                for (group, item) in batch.items() {
                    let region = self.log.replay.regions.get(&group);
                    let (kind, range, entries, is_live) = match item {
                        Item::Entries(ranges) => {
                            let last = ranges.first.saturating_add(ranges.count.saturating_sub(1));
                            let range = IndexRange::new(LogIndex(ranges.first), LogIndex(last));
                            let is_live = region
                                .is_some_and(|region| region.uses_batch(range, number, batch.at));
                            ("entries", range, ranges.count, is_live)
                        }
                        Item::Put(key, value) => {
                            let kept = region.and_then(|region| region.keys.get(key));
                            ("key", None, 0, kept.is_some_and(|kept| **kept == *value))
                        }
                        Item::RemoveGroup => ("forget", None, 0, true),
                        Item::Compact(index) => {
                            let below = index.checked_sub(1).map(LogIndex);
                            let range = below.and_then(|last| IndexRange::new(LogIndex(0), last));
                            ("compact", range, 0, true)
                        }
                        Item::Delete(_) => ("delete key", None, 0, true),
                    };
                    let is_sound = batch.block.is_ok() || kind != "entries";
                    let group = match self.groups.get(&GroupId::Unnamed) == Some(&group) {
                        true => GroupId::Unnamed,
                        false => GroupId::named(&group.to_string()),
                    };
                    let record = Record {
                        place: place.clone(),
                        kind: kind.to_owned(),
                        group: Some(group),
                        range,
                        entries,
                        checksum: if is_sound { RecordChecksum::Ok } else { RecordChecksum::Bad },
                        status: match (is_sound, is_live) {
                            (false, _) => RecordStatus::Damaged,
                            (true, true) => RecordStatus::Live,
                            (true, false) => RecordStatus::Superseded,
                        },
                        says: RecordRaftState::default(),
                    };
                    if visit(record).is_break() {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }
}

impl Store for RaftEngineStore {
    fn format(&self) -> Format {
        Format::RaftEngine
    }

    fn files(&self) -> &[StoreFile] {
        &self.all_files
    }

    fn applied_in(&self, group: &GroupId) -> Option<LogIndex> {
        let apply = self.metadata_of(group)?.apply?;
        Some(LogIndex(apply.applied))
    }

    fn members_in(&self, group: &GroupId) -> Vec<Server> {
        let applied = self.metadata_of(group);
        applied.map_or(Vec::new(), |applied| applied.region.members.clone())
    }

    fn joint_voters_in(&self, group: &GroupId) -> Option<[Vec<String>; 2]> {
        self.metadata_of(group)?.region.joint.clone()
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.faults.clone()
    }

    /// Every batch was checked when the store was opened, and the lock has kept the server from
    /// writing since then. So this reports the faults that were found at that time, whatever level
    /// of checking is asked for.
    fn check(
        &self,
        _level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        let counts = self.log.replay.counts;
        let live: u64 = self.log.replay.regions.values().map(|region| region.slots.count()).sum();
        let _too_late_to_stop = progress(counts.bytes);
        let torn = self.faults.iter().filter(|fault| fault.code == Code::TORN_WRITE);
        let torn = torn.filter_map(|fault| fault.place.as_ref()).map(|place| place.len_bytes);
        Ok(Checked {
            state: None,
            findings: self.faults.clone(),
            checked_bytes: counts.bytes,
            torn_bytes: torn.sum(),
            counts: vec![
                ("files", self.log.files.len() as u64),
                ("spare files", self.spare_files()),
                ("batches", counts.batches),
                (SUPERSEDED_RECORDS, counts.entries.saturating_sub(live)),
            ],
        })
    }

    fn space_findings(&self) -> Vec<Finding> {
        self.old_file_note().into_iter().collect()
    }

    fn space(&self) -> Result<Space, StoreError> {
        let mut live_bytes = 0u64;
        for region in self.log.replay.regions.values() {
            let slots = region.slots.within(IndexRange::ALL);
            let entries: u64 = slots.map(|(_, slot)| u64::from(slot.len)).sum();
            let keys = region.keys.iter().map(|(key, value)| (key.len() + value.len()) as u64);
            live_bytes = live_bytes.saturating_add(entries).saturating_add(keys.sum());
        }
        let file_bytes = self.all_files.iter().map(|file| file.size_bytes).sum();
        Ok(Space { file_bytes, live_bytes, free_bytes: None })
    }
}
