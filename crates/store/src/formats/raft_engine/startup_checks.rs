//! Repeats the checks that TiKV runs at startup on the log of every region (Raft group). If any
//! check fails, TiKV does not start at all.
//!
//! A region's members and last applied index are stored outside the log, in the `raft` column
//! family of the RocksDB database `db`. The `partitioned-raft-kv` engine instead stores them in the
//! log itself, under different keys. The table below shows the keys of `db` in hexadecimal. The
//! values are protobuf messages:
//!
//! | column family | key | value |
//! |---|---|---|
//! | `default` | `01 01` | StoreIdent: field 1 is the cluster id, field 2 the store id |
//! | `raft` | `01 02`, region (u64 BE), `03` | RaftApplyState |
//! | `raft` | `01 02`, region, `04` | RaftLocalState after a snapshot that is being installed |
//! | `raft` | `01 03`, region, `01` | RegionLocalState |

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use crate::api::StoreError;
use crate::containers::rocksdb::{CURRENT, Database, Logged};
use crate::formats::raft_engine::states::{ApplyState, LocalState, RegionState, store_ident};
use raftlog_model::{
    Code, Finding, GroupId, HardState, IndexRange, LogId, LogIndex, Severity, SharedBytes, Term,
};
use raftlog_vfs::Fs;

/// The column family that contains the region states.
const REGIONS: &str = "raft";
/// The column family that contains user data. TiKV's internal keys sort before that data.
const DATA: &str = "default";
/// The key of the StoreIdent in the column family `default`.
const STORE_IDENT: &[u8] = &[1, 1];
/// First byte of TiKV's internal keys.
const OWN_KEY_PREFIX: &[u8] = &[1];
/// Exclusive upper bound of TiKV's internal keys.
const OWN_KEYS_END: &[u8] = &[2];
/// TiKV creates a region as if an entry with this index and this term had been compacted. The first
/// real entry has the next index.
const INITIAL_INDEX_AND_TERM: u64 = 5;

/// How far TiKV has applied a region's log, and the members of the region.
#[derive(Clone, Debug, Default)]
pub struct RegionMetadata {
    /// The last applied index, and the last entry that TiKV no longer needs.
    pub apply: Option<ApplyState>,
    /// The members, and whether the region was removed from this store.
    pub region: RegionState,
    /// The state that the log will have after a restart, if TiKV was installing a snapshot.
    installed: Option<LocalState>,
}

impl RegionMetadata {
    /// Reads the apply state and the region state from a region's keys in the log. Returns `None`
    /// if the apply state is absent: only `partitioned-raft-kv` stores these states in the log.
    pub fn in_log(keys: &BTreeMap<Vec<u8>, SharedBytes>) -> Option<RegionMetadata> {
        let apply = Some(ApplyState::newest(keys)?);
        let region = RegionState::newest(keys).unwrap_or_default();
        Some(RegionMetadata { apply, region, installed: None })
    }

    /// The state with which TiKV replaces the region's log at its next start, if any. It records a
    /// snapshot in its database first, and may have been stopped before it changed the log, whose
    /// state is `local` (`recover_from_applying_state` in TiKV's `peer_storage.rs`).
    fn replacement(&self, local: Option<&LocalState>) -> Option<&LocalState> {
        let commit = local.and_then(|local| local.hard.commit);
        let installed = self.installed.as_ref().filter(|_| self.region.is_installing)?;
        (installed.hard.commit > commit).then_some(installed)
    }

    /// Leaves out an apply state that does not belong to the log with the state `local` yet.
    pub fn for_log(self, local: Option<&LocalState>) -> RegionMetadata {
        let apply = self.apply.filter(|_| self.replacement(local).is_none());
        RegionMetadata { apply, ..self }
    }
}

/// The store and region metadata in TiKV's database `db`.
#[derive(Debug, Default)]
pub struct TikvDatabase {
    /// The cluster id and the store id.
    pub ident: Option<(u64, u64)>,
    /// The regions by number.
    pub regions: BTreeMap<u64, RegionMetadata>,
    pub faults: Vec<Finding>,
}

impl TikvDatabase {
    /// Reads the database in `dir`. The result is empty if there is no database.
    ///
    /// # Errors
    /// When its files cannot be read. Damage and unsupported features are only recorded in
    /// [`TikvDatabase::faults`], because the log can be read without this database.
    pub fn read(fs: &Arc<dyn Fs>, dir: &Path) -> Result<TikvDatabase, StoreError> {
        let mut database = TikvDatabase::default();
        if fs.metadata(&dir.join(CURRENT)).is_err() {
            return Ok(database);
        }
        // The key prefix to read in each column family, or `None` to skip the family.
        let needed_prefix = |family: &str| match family {
            REGIONS => Some(OWN_KEY_PREFIX),
            DATA => Some(STORE_IDENT),
            _ => None,
        };
        let (opened, unsupported) = match Database::open_supported(fs, dir, &needed_prefix) {
            Ok(opened) => opened,
            Err(error) => return database.add_fault(error).map(|()| database),
        };
        database.faults.extend(opened.faults().iter().cloned());
        database.faults.extend(opened.missing_writes(Logged::Always));
        unsupported.map_or(Ok(()), |error| database.add_fault(error))?;
        for (family, from) in [(REGIONS, OWN_KEY_PREFIX), (DATA, STORE_IDENT)] {
            for row in opened.rows(family, from, Some(OWN_KEYS_END)) {
                match row {
                    // Only the first row can be the StoreIdent.
                    Ok(row) if family == DATA => {
                        let is_ident = row.key == STORE_IDENT;
                        database.ident = store_ident(row.value()).filter(|_| is_ident);
                        break;
                    }
                    Ok(row) => database.add_row(&row.key, row.value()),
                    Err(error @ StoreError::Unsupported { .. }) => {
                        // Each region has a row that lists its members and says whether the region
                        // was removed. That row comes after the region's other rows. Reading stops
                        // here, so that row may not have been read. Drop the regions whose members
                        // are unknown. Otherwise raftlog could wrongly report that a removed region
                        // stops TiKV from starting.
                        if family == REGIONS {
                            database.regions.retain(|_, found| !found.region.members.is_empty());
                        }
                        database.add_fault(error)?;
                        break;
                    }
                    Err(error) => database.add_fault(error)?,
                }
            }
        }
        Ok(database)
    }

    /// Records damage or an unsupported feature. Returns every other error.
    fn add_fault(&mut self, error: StoreError) -> Result<(), StoreError> {
        self.faults.push(match error {
            StoreError::Fault(fault) => *fault,
            StoreError::Unsupported { path, what, .. } => {
                let found = format!(
                    "{}: {what}.\nraftlog could not run all the startup checks of TiKV",
                    path.display()
                );
                Finding::note(Code::UNCHECKED, found).as_severity(Severity::Warning)
            }
            error => return Err(error),
        });
        Ok(())
    }

    /// Processes a row of the column family `raft`.
    fn add_row(&mut self, key: &[u8], value: &[u8]) {
        let Some((kind, Some((region, &[suffix])))) =
            key.split_first_chunk::<2>().map(|(kind, rest)| (kind, rest.split_first_chunk::<8>()))
        else {
            return;
        };
        let metadata = self.regions.entry(u64::from_be_bytes(*region)).or_default();
        match (kind, suffix) {
            ([1, 2], 3) => metadata.apply = ApplyState::read(value),
            ([1, 2], 4) => metadata.installed = LocalState::read(value),
            ([1, 3], 1) => metadata.region = RegionState::read(value).unwrap_or_default(),
            _ => {}
        }
    }
}

/// The result of looking up an index in the log of a region.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LookedUp {
    Missing,
    Unreadable,
    /// An entry of this term.
    Entry(Term),
}

/// Looks up an entry of a region.
pub type Lookup<'l> = dyn Fn(u64) -> Result<LookedUp, StoreError> + 'l;

/// Returns an R118 fault if this region would stop TiKV from starting, or a note if TiKV replaces its
/// log. `local` is the state stored in the region's log, and `last` is the index of its last entry.
///
/// # Errors
/// When an entry lookup fails for a reason other than damage.
pub fn startup_fault(
    group: &GroupId,
    (local, last): (Option<LocalState>, Option<u64>),
    metadata: &RegionMetadata,
    look_up: &Lookup<'_>,
) -> Result<Option<Finding>, StoreError> {
    let RegionState { is_removed, is_installing, members, .. } = &metadata.region;
    let begin =
        LogId { index: LogIndex(INITIAL_INDEX_AND_TERM), term: Term(INITIAL_INDEX_AND_TERM) };
    let none = LogId { index: LogIndex(0), term: Term(0) };
    let apply = match metadata.apply {
        Some(apply) if !is_removed => apply,
        // The region was just created.
        None if !is_removed && !members.is_empty() => {
            ApplyState { applied: INITIAL_INDEX_AND_TERM, truncated: begin, commit: none }
        }
        _ => return Ok(None),
    };
    let hard =
        HardState { term: Some(begin.term), commit: Some(begin.index), ..HardState::default() };
    if *is_installing && metadata.installed.is_none() {
        let message = "this region prevents TiKV from starting: it was installing a snapshot, but \
            the state of that snapshot is missing (\"failed to get raftstate from kv engine, when \
            recover from applying state\")";
        let fault =
            Finding::expecting(Code::STATE_MISMATCH, message, "the state of a snapshot", None);
        return Ok(Some(fault.in_group(group)));
    }
    let replacement = metadata.replacement(local.as_ref());
    let local = replacement.cloned().or(local);
    let local = local.unwrap_or(LocalState { hard, last: INITIAL_INDEX_AND_TERM });
    let Some((index, why)) = failed_check(&local, &apply, look_up)? else {
        let found = format!(
            "TiKV was stopped while it was installing the snapshot up to {}.\nAt its next start, \
             that snapshot replaces this log, so raftlog has not compared the log with it",
            local.last
        );
        return Ok(replacement.map(|_| Finding::note(Code::UNCHECKED, found).in_group(group)));
    };
    let ends = match last {
        Some(last) => format!("the log ends at {last}"),
        None => "the log is empty".to_owned(),
    };
    let message = format!("this region prevents TiKV from starting: {why}; {ends}");
    let fault =
        Finding::expecting(Code::STATE_MISMATCH, message, format!("entry {index}"), Some(ends));
    Ok(Some(fault.in_group(group).at_index(LogIndex(index))))
}

/// Repeats the checks in TiKV's `EntryStorage::new`. If one fails, returns the offending index and
/// a reason that quotes TiKV's own message.
fn failed_check(
    local: &LocalState,
    apply: &ApplyState,
    look_up: &Lookup<'_>,
) -> Result<Option<(u64, String)>, StoreError> {
    let describe = |found: LookedUp| match found {
        LookedUp::Missing => "is missing".to_owned(),
        LookedUp::Unreadable => "cannot be read".to_owned(),
        LookedUp::Entry(term) => format!("has term {term}"),
    };
    let (commit, recorded) = (local.hard.commit.unwrap_or_default(), apply.commit);
    if commit < recorded.index {
        let LogId { index, term } = recorded;
        let found = look_up(index.0)?;
        if found != LookedUp::Entry(term) {
            let problem = describe(found);
            let why = format!(
                "the entry at its recorded commit index {index} {problem} (\"log at recorded \
                 commit index [{term}] {index} doesn't exist, may lose data\")"
            );
            return Ok(Some((index.0, why)));
        }
    }
    let commit = commit.max(recorded.index);
    if commit.0 > local.last {
        let why = format!(
            "its commit index {commit} is above its last index {} (\"max(commit index, recorded \
             commit index) > last index\")",
            local.last
        );
        return Ok(Some((commit.0, why)));
    }
    let term = local.hard.term.unwrap_or_default();
    if term < recorded.term {
        let why = format!(
            "its term {term} is below its commit term {} (\"term of raft state < commit \
             term of apply state\")",
            recorded.term
        );
        return Ok(Some((commit.0, why)));
    }
    for (index, what, name) in [
        (local.last, "its last entry", ""),
        (apply.applied, "the last entry that it applied", "apply index "),
    ] {
        // TiKV knows the terms of these indexes without the log.
        let is_known = [0, INITIAL_INDEX_AND_TERM, apply.truncated.index.0].contains(&index);
        if is_known || index > local.last {
            continue;
        }
        let found = look_up(index)?;
        if !matches!(found, LookedUp::Entry(_)) {
            let problem = describe(found);
            let why = format!(
                "{what}, {index}, {problem} (\"entry at {name}{index} doesn't exist, may lose \
                 data\")"
            );
            return Ok(Some((index, why)));
        }
    }
    Ok(None)
}

/// Returns an R125 fault if a region's actual last index, `last`, differs from the one `recorded`
/// in its state. TiKV needs the recorded last entry at startup.
pub fn wrong_last_entry(group: &GroupId, last: Option<u64>, recorded: u64) -> Option<Finding> {
    let last = last.filter(|last| recorded > 0 && *last != recorded)?;
    let missing = last.checked_add(1).map(LogIndex);
    let missing = missing.and_then(|first| IndexRange::new(first, LogIndex(recorded)));
    let differs =
        format!("the log ends at {last}, but its state records {recorded} as the last entry");
    let message = match missing {
        Some(missing) => {
            let are = if missing.count() == 1 { "is" } else { "are" };
            format!("{differs}: {} {are} missing, and TiKV does not start", missing.words())
        }
        None => differs,
    };
    let (expected, found) = (format!("last entry {recorded}"), Some(last.to_string()));
    let fault = Finding::expecting(Code::IMPOSSIBLE_STATE, message, expected, found);
    Some(fault.in_group(group).at_index(LogIndex(last)))
}
