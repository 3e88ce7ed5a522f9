//! Copies and compares logs through the trait `Storage`, for the import from any store and the export to
//! any store.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::Range;
use std::path::{Path, PathBuf};

use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::storage::MemStorage;
use raft::{GetEntriesContext, Storage, StorageError};

use crate::beside::beside;
use crate::own_snapshot::{OwnSnapshot, await_snapshots};
use crate::{Builder, Error, Groups, LogStore, Record, log_id};
use raftlog_embed::{Export, Progress, RowDigest, Work};
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, Ticket};
use raftlog_model::GroupId;

/// How many entries, and about how many bytes, are read at once.
const AT_ONCE: (u64, u64) = (4096, 1 << 20);

/// The writes that an export needs, for which raft-rs has no trait. Each means what the function of
/// `MemStorageCore` with its name does.
pub trait WritableStorage: Storage {
    /// Why a write failed.
    type Error: Display;

    /// Appends entries. Those from the first new index on are replaced.
    fn append(&mut self, entries: &[Entry]) -> Result<(), Self::Error>;

    /// Replaces term, vote and commit index.
    fn set_hardstate(&mut self, hard: &HardState) -> Result<(), Self::Error>;

    /// Replaces the members.
    fn set_conf_state(&mut self, members: &ConfState) -> Result<(), Self::Error>;

    /// Removes all entries, and lets the log begin after the snapshot. It has no data if the log was
    /// compacted without one.
    fn apply_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), Self::Error>;

    /// Stores a snapshot, and leaves the entries as they are. A store that builds its snapshots from the
    /// state machine does nothing here.
    fn save_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), Self::Error>;

    /// Removes all entries, and lets the log begin with `first`, without a term for the entry before it.
    /// Only a store that forgets that term when it compacts, as `MemStorage` does, needs this. Returns
    /// whether it has done so.
    fn begin_with(&mut self, _first: &Entry) -> Result<bool, Self::Error> {
        Ok(false)
    }

    /// Removes the entries before `first`, and returns true. The export tests for this function with the
    /// store's own first index, which removes nothing. A store without it gets `apply_snapshot` instead,
    /// even below its commit index, and then the remaining entries again.
    fn compact_to(&mut self, _first: u64) -> Result<bool, Self::Error> {
        Ok(false)
    }
}

impl WritableStorage for MemStorage {
    type Error = raft::Error;

    fn append(&mut self, entries: &[Entry]) -> raft::Result<()> {
        self.wl().append(entries)
    }

    fn set_hardstate(&mut self, hard: &HardState) -> raft::Result<()> {
        self.wl().set_hardstate(hard.clone());
        Ok(())
    }

    fn set_conf_state(&mut self, members: &ConfState) -> raft::Result<()> {
        self.wl().set_conf_state(members.clone());
        Ok(())
    }

    fn apply_snapshot(&mut self, snapshot: &Snapshot) -> raft::Result<()> {
        self.wl().apply_snapshot(snapshot.clone())
    }

    fn save_snapshot(&mut self, _: &Snapshot) -> raft::Result<()> {
        Ok(())
    }

    fn begin_with(&mut self, first: &Entry) -> raft::Result<bool> {
        // Only a compaction forgets a term, so a stand-in for the entry before is written and compacted.
        // raft-rs never asks a store for the term of the snapshot, which lies before both.
        let base = first.index.saturating_sub(1);
        if self.first_index()? < base {
            let mut earlier = Snapshot::default();
            earlier.mut_metadata().index = base - 1;
            self.wl().apply_snapshot(earlier)?;
        }
        let mut core = self.wl();
        core.append(&[Entry { index: base, ..Entry::default() }, first.clone()])?;
        core.compact(first.index).map(|()| true)
    }
}

/// Makes the errors of the store at `path`.
fn failed<E: Display>(path: &Path, action: &'static str) -> impl Fn(E) -> Error {
    move |why| Error::OwnStore { path: path.to_owned(), action, why: format!("{why:#}") }
}

/// Everything in a log but its entries and its snapshot.
struct Outline {
    hard: HardState,
    members: ConfState,
    indexes: Range<u64>,
    /// The term of the entry before the first, if the store knows it.
    base_term: Option<u64>,
}

impl Outline {
    fn of(store: &impl Storage) -> raft::Result<Outline> {
        let (state, first) = (store.initial_state()?, store.first_index()?.max(1));
        let base_term = match store.term(first - 1) {
            _ if first == 1 => Some(0),
            Err(raft::Error::Store(StorageError::Compacted | StorageError::Unavailable)) => None,
            term => Some(term?),
        };
        let indexes = first..store.last_index()?.saturating_add(1);
        Ok(Outline { hard: state.hard_state, members: state.conf_state, indexes, base_term })
    }

    fn base(&self) -> u64 {
        self.indexes.start - 1
    }
}

/// Reads the next entries of `left`, and takes them out of it. Returns none only if it is empty.
fn next_entries(store: &impl Storage, left: &mut Range<u64>) -> raft::Result<Vec<Entry>> {
    if left.is_empty() {
        return Ok(Vec::new());
    }
    let end = left.end.min(left.start.saturating_add(AT_ONCE.0));
    let entries = store.entries(left.start, end, AT_ONCE.1, GetEntriesContext::empty(false))?;
    let indexes = entries.iter().map(|entry| entry.index);
    if entries.is_empty() || !indexes.eq((left.start..end).take(entries.len())) {
        let why = format!(
            "expected the entries from {} on in order, found different entries",
            left.start
        );
        return Err(StorageError::Other(why.into()).into());
    }
    left.start += entries.len() as u64;
    Ok(entries)
}

/// Reads a store in batches. It may ignore the limit in bytes, so each batch sets the length of the next.
struct Batches<'s, S> {
    store: &'s S,
    left: Range<u64>,
    next_count: u64,
}

impl<'s, S: Storage> Batches<'s, S> {
    fn new(store: &'s S, left: Range<u64>) -> Self {
        Batches { store, left, next_count: 1 }
    }

    /// Empty at the end of the log.
    fn next(&mut self) -> raft::Result<Vec<Entry>> {
        let end = self.left.end.min(self.left.start.saturating_add(self.next_count));
        let entries = next_entries(self.store, &mut (self.left.start..end))?;
        self.left.start += entries.len() as u64;
        let sizes = entries.iter().map(|entry| entry.data.len() + entry.context.len());
        let largest_bytes = sizes.max().unwrap_or_default().max(1) as u64;
        // The first entries of a log are often empty, and say nothing about the others.
        let count_max = AT_ONCE.0.min(2 * self.next_count);
        self.next_count = (AT_ONCE.1 / largest_bytes).clamp(1, count_max);
        Ok(entries)
    }
}

/// Appends `entries` to the new log without waiting for the disk, and adds them to `digest`.
fn submit(to: &LogStore, entries: &[Entry], digest: &mut RowDigest) -> Result<Ticket, Error> {
    let mut rows = Vec::new();
    for entry in entries {
        let id = log_id(entry.index, entry.term);
        let row = to.encoded(entry)?;
        digest.add(id, &row);
        rows.push((id, row));
    }
    let mut batch = Batch::new();
    to.group.append(&mut batch, rows)?;
    Ok(to.group.engine().submit(batch)?)
}

/// Adds the store's `snapshot`, if it has given one, to a `batch` of the new log.
fn add_snapshot(to: &LogStore, batch: &mut Batch, snapshot: &OwnSnapshot) -> Result<(), Error> {
    let Some(snapshot) = snapshot.found() else { return Ok(()) };
    to.group.set_record(batch, Record::Snapshot, &to.encoded(snapshot)?)
}

/// Returns the digest of the copied entries. `snapshot` is the store's last answer. No write to `to` waits
/// for a sync, so the caller must close it.
fn copy_in(
    (from, path): (&impl Storage, &Path),
    snapshot: &mut OwnSnapshot,
    to: &LogStore,
    progress: &mut Progress,
) -> Result<RowDigest, Error> {
    let outline = Outline::of(from).map_err(failed(path, "read the state"))?;
    let group = &to.group;
    let mut batch = Batch::new();
    if let Some(term) = outline.base_term.filter(|_| outline.base() > 0) {
        batch.start_after(group.number(), log_id(outline.base(), term));
    }
    add_snapshot(to, &mut batch, snapshot)?;
    group.engine().write(batch)?;
    let mut batches = Batches::new(from, outline.indexes.clone());
    let mut read = || batches.next().map_err(failed(path, "read entries"));
    let mut digest = RowDigest::default();
    let mut previous: Option<Ticket> = None;
    let mut entries = read()?;
    while let Some(last) = entries.last() {
        progress.reach(last.index, outline.indexes.end - 1);
        let (submitted, next) = beside(|| submit(to, &entries, &mut digest), &mut read);
        // The engine would let more batches wait for the disk, and keep them all in memory.
        previous.replace(submitted?).map(|ticket| ticket.wait_for(Ack::Written)).transpose()?;
        entries = next?;
    }
    // The store may have finished loading its snapshot meanwhile.
    if snapshot.found().is_none() {
        *snapshot = OwnSnapshot::of(from).map_err(failed(path, "read the snapshot"))?;
        if snapshot.found().is_some() {
            let mut batch = Batch::new();
            add_snapshot(to, &mut batch, snapshot)?;
            group.engine().write(batch)?;
        }
    }
    to.set_conf_state(&outline.members)?;
    to.set_hardstate(&outline.hard)?;
    Ok(digest)
}

/// Passes the entries of `range` to `visit` in batches, until it returns an index. Meanwhile another thread
/// reads the next batch. FastLog chooses the length of a batch, because a store may ignore the limit in bytes.
fn find_in_batches(
    log: &LogStore,
    mut range: Range<u64>,
    progress: &mut Progress,
    mut visit: impl FnMut(&[Entry]) -> Result<Option<u64>, Error>,
) -> Result<Option<u64>, Error> {
    let last_index = range.end.saturating_sub(1);
    let mut read =
        || next_entries(log, &mut range).map_err(failed(log.group.path(), "read entries"));
    let mut entries = read()?;
    while let Some(last) = entries.last() {
        let (next, found) = beside(&mut read, || visit(&entries));
        if let Some(index) = found? {
            return Ok(Some(index));
        }
        progress.reach(last.index, last_index);
        entries = next?;
    }
    Ok(None)
}

/// The first index of `range` at which the two logs have different entries.
fn first_mismatch(
    log: &LogStore,
    (store, path): (&impl Storage, &Path),
    range: Range<u64>,
    progress: &mut Progress,
) -> Result<Option<u64>, Error> {
    find_in_batches(log, range, progress, |ours| {
        let start = ours.first().map_or(0, |entry| entry.index);
        let mut batch = start..start + ours.len() as u64;
        let mut theirs = Vec::new();
        while !batch.is_empty() {
            theirs.extend(next_entries(store, &mut batch).map_err(failed(path, "read entries"))?);
        }
        let mismatch = ours.iter().zip(&theirs).find(|(one, other)| one != other);
        Ok(mismatch.map(|(entry, _)| entry.index))
    })
}

/// Removes all entries of `to`, and lets it begin where `from` does. Returns the next index to append.
fn restart_log(
    from: &LogStore,
    outline: &Outline,
    stored: &Snapshot,
    (to, path): (&mut impl WritableStorage, &Path),
) -> Result<u64, Error> {
    let start = outline.indexes.start;
    if let Some(term) = outline.base_term {
        let mut bare = Snapshot::default();
        let metadata = bare.mut_metadata();
        (metadata.index, metadata.term) = (outline.base(), term);
        metadata.set_conf_state(outline.members.clone());
        let snapshot = if stored.get_metadata().index == outline.base() { stored } else { &bare };
        to.apply_snapshot(snapshot).map_err(failed(path, "apply the snapshot"))?;
        return Ok(start);
    }
    // A snapshot needs a term, and raft-rs would take an invented one for true.
    let mut range = start..start.saturating_add(1);
    for first in
        next_entries(from, &mut range).map_err(failed(from.group.path(), "read entries"))?
    {
        if !to.begin_with(&first).map_err(failed(path, "write the first entry"))? {
            return Err(failed(path, "initialise the log")(
                "the old store did not record the term before the first entry. Implement \
                 `WritableStorage::begin_with`, or call `compact` on the FastLog once",
            ));
        }
    }
    Ok(range.end)
}

/// Makes the log `to`, which is empty or an earlier state of `from`, equal to `from`. It gets the writes
/// of a follower, because a store may refuse any others.
fn catch_up(
    from: &LogStore,
    (to, path): (&mut impl WritableStorage, &Path),
    progress: &mut Progress,
) -> Result<(), Error> {
    let own = from.group.path();
    let ours = Outline::of(from).map_err(failed(own, "read the state"))?;
    let theirs = Outline::of(to).map_err(failed(path, "read the state"))?;
    let (stored, Range { start, end }) = (from.stored_snapshot()?, ours.indexes.clone());
    let is_longer = theirs.indexes.end > end;
    // Only an append or a snapshot removes entries from the end.
    let compacts = theirs.indexes.contains(&ours.base())
        && !(is_longer && ours.indexes.is_empty())
        && Some(to.term(ours.base()).map_err(failed(path, "read a term"))?) == ours.base_term
        && to.compact_to(theirs.indexes.start).map_err(failed(path, "compact the log"))?;
    // The store may still have the purge mark or the entries of a group that was removed, and has returned.
    let has_earlier_life = from.group.is_new()
        && (theirs.indexes.start > start
            || is_longer && ours.indexes.is_empty()
            || theirs.indexes.start == start
                && theirs.base_term.is_some()
                && theirs.base_term != ours.base_term);
    let restarts = theirs.indexes.start < start && !compacts || has_earlier_life;
    let next = if restarts {
        restart_log(from, &ours, &stored, (to, path))?
    } else {
        let common_end = if is_longer { end - 1 } else { theirs.indexes.end };
        let common = start.max(theirs.indexes.start)..common_end;
        first_mismatch(from, (&*to, path), common, progress)?.unwrap_or(common_end).max(start)
    };
    find_in_batches(from, next..end, progress, |entries| {
        to.append(entries).map_err(failed(path, "append entries"))?;
        Ok(None)
    })?;
    // A node commits entries before it takes a snapshot, and takes the snapshot before it compacts.
    to.set_hardstate(&ours.hard).map_err(failed(path, "save the HardState"))?;
    let is_applied = restarts && stored.get_metadata().index == ours.base();
    // Some stores fail if they have no snapshot. The comparison reports an error that lasts.
    let has_snapshot = || OwnSnapshot::of(to).is_ok_and(|own| own.found() == Some(&stored));
    if !stored.data.is_empty() && !is_applied && !has_snapshot() {
        to.save_snapshot(&stored).map_err(failed(path, "save the snapshot"))?;
    }
    if compacts {
        to.compact_to(start).map_err(failed(path, "compact the log"))?;
    }
    // A store may have taken its members and its commit index from the snapshot.
    to.set_conf_state(&ours.members).map_err(failed(path, "save the members"))?;
    to.set_hardstate(&ours.hard).map_err(failed(path, "save the HardState"))
}

/// The first thing in which the FastLog `log` differs from the program's store, which has returned `snapshot`.
/// `copied` is the digest of the store's entries, if this run has just read them.
fn difference(
    log: &LogStore,
    (store, path): (&impl Storage, &Path),
    snapshot: &OwnSnapshot,
    copied: Option<&RowDigest>,
    progress: &mut Progress,
) -> Result<Option<String>, Error> {
    let own = log.group.path();
    let ours = Outline::of(log).map_err(failed(own, "read the state"))?;
    let theirs = Outline::of(store).map_err(failed(path, "read the state"))?;
    // Like `MemStorage`, a store may forget the term before its first entry when it compacts.
    let forgets_term = theirs.base_term.is_none() && !theirs.indexes.is_empty();
    let stored = log.stored_snapshot()?;
    let index = |snapshot: &Snapshot| snapshot.get_metadata().index;
    // Without that term, the FastLog uses a first entry that its snapshot covers as its base.
    let hides_first = forgets_term
        && ours.indexes == (theirs.indexes.start + 1..theirs.indexes.end)
        && index(&stored) >= theirs.indexes.start
        && copied.is_some();
    let [last, their_last] = [&ours, &theirs].map(|it| it.indexes.end - 1);
    let mut ends = format!(
        "the ends of the log (entries {} to {last} in the FastLog, {} to {their_last} in the store)",
        ours.indexes.start, theirs.indexes.start
    );
    if their_last > last {
        ends += ", as happens if `WritableStorage::append` keeps the entries after the new ones";
    }
    let checks = [
        (ours.hard == theirs.hard, "the HardState"),
        (ours.members == theirs.members, "the members"),
        (ours.indexes == theirs.indexes || hides_first, ends.as_str()),
        (ours.base_term == theirs.base_term || forgets_term, "the term before the first entry"),
    ];
    if let Some((_, what)) = checks.into_iter().find(|(is_same, _)| !is_same) {
        return Ok(Some(what.to_owned()));
    }
    // A store that builds its snapshots from the state machine returns a newer one, or none with data.
    if let Some(found) = snapshot.found()
        && *found != stored
    {
        let may_be_built = stored.data.is_empty() || index(found) > index(&stored);
        // An import has copied the very snapshot that the store returned.
        if copied.is_some() || !may_be_built {
            return Ok(Some("the snapshot".to_owned()));
        }
    }
    if let Some(digest) = copied
        && digest.matches(&log.group, progress).map_err(failed(own, "read entries"))?
    {
        return Ok(None);
    }
    Ok(first_mismatch(log, (store, path), ours.indexes, progress)?
        .map(|index| format!("entry {index}")))
}

fn in_group(id: &GroupId, difference: &str) -> String {
    id.name().map_or(difference.to_owned(), |name| format!("{difference} of the group {name:?}"))
}

/// Whether the log lacks its first entries, so that they cannot replace a snapshot.
fn is_compacted(store: &impl Storage) -> bool {
    store.first_index().is_ok_and(|first| first > 1)
}

/// The error for the `store` that does not return the snapshot of the group `id`. It ends with `risk`.
fn missing_snapshot(store: &Path, id: &GroupId, risk: &str) -> Error {
    let what = format!(
        "the store keeps reporting {} as temporarily unavailable, {risk}. The node's log is unchanged. If \
         the store loads the snapshot in the background, make your `open` function return only after it \
         is loaded. If it builds its snapshots on demand, add `.allow_missing_snapshot()` to the builder",
        in_group(id, "the snapshot")
    );
    Error::Import { path: store.to_owned(), what }
}

/// Whether an import leaves the FastLog `copy` without a snapshot that the store has or may have, and that the
/// entries cannot replace. `snapshot` is the store's last answer.
fn may_lack_snapshot(copy: &LogStore, snapshot: &OwnSnapshot) -> Result<bool, Error> {
    let has_none = copy.stored_snapshot()?.data.is_empty();
    Ok(has_none && *snapshot != OwnSnapshot::Absent && is_compacted(copy))
}

fn import<S: Storage, E: Display>(
    builder: Builder<LogStore>,
    old: PathBuf,
    open: impl FnOnce(PathBuf) -> Result<Vec<(GroupId, S)>, E>,
) -> Result<Builder<LogStore>, Error> {
    let import = builder.begin_import(old)?;
    if import.work() != Work::Nothing {
        let path = import.old();
        let mut progress = import.progress();
        let logs = open(path.to_owned()).map_err(failed(path, "open the store"))?;
        let ids: Vec<GroupId> = logs.iter().map(|(id, _)| id.clone()).collect();
        let groups = Vec::from_iter(logs.iter().map(|(_, log)| (log, is_compacted(log))));
        let mut snapshots =
            await_snapshots(&groups, &progress).map_err(failed(path, "read the snapshot"))?;
        let mut digests = BTreeMap::new();
        // The copy is opened again for the comparison, so that it answers from its files.
        for &work in import.work().steps() {
            let copies = import.copies(work, &ids)?;
            for (((id, log), copy), snapshot) in logs.iter().zip(&copies).zip(&mut snapshots) {
                progress.begin(work, id);
                if work == Work::Copy {
                    digests.insert(id, copy_in((log, path), snapshot, copy, &mut progress)?);
                    continue;
                }
                if snapshot.found().is_none() && is_compacted(log) {
                    *snapshot = OwnSnapshot::of(log).map_err(failed(path, "read the snapshot"))?;
                }
                let found = difference(copy, (log, path), snapshot, digests.get(id), &mut progress);
                if let Some(found) = found? {
                    return Err(import.differ(&in_group(id, &found)));
                }
                if !import.allows_missing_snapshot() && may_lack_snapshot(copy, snapshot)? {
                    if *snapshot != OwnSnapshot::Unavailable {
                        return Err(import.differ(&in_group(id, "the snapshot")));
                    }
                    let risk =
                        "and the log is compacted, so the node would start without its state";
                    return Err(missing_snapshot(path, id, risk));
                }
            }
            // This is the only sync of the copied data, and the copy must not be published without it.
            copies.into_iter().next().map(LogStore::close).transpose()?;
        }
    }
    Builder::finish_import(&import)
}

/// Fails unless each of the `stores` equals its group of the FastLog.
fn compare_export<S: Storage>(
    export: &Export<LogStore>,
    groups: &[(GroupId, LogStore)],
    stores: &[S],
    progress: &mut Progress,
) -> Result<(), Error> {
    let path = export.store();
    let mut expected = Vec::new();
    for ((_, log), store) in groups.iter().zip(stores) {
        let has_snapshot = !log.stored_snapshot()?.data.is_empty();
        expected.push((store, has_snapshot));
    }
    let snapshots =
        await_snapshots(&expected, progress).map_err(failed(path, "read the snapshot"))?;
    for (((id, log), (store, has_snapshot)), snapshot) in groups.iter().zip(expected).zip(snapshots)
    {
        progress.begin(Work::Compare, id);
        if let Some(found) = difference(log, (store, path), &snapshot, None, progress)? {
            return Err(export.differ(&in_group(id, &found)));
        }
        if has_snapshot && snapshot == OwnSnapshot::Unavailable && !export.allows_missing_snapshot()
        {
            return Err(missing_snapshot(path, id, "so the export cannot check that it was saved"));
        }
    }
    Ok(())
}

fn export<S: WritableStorage, E: Display>(
    builder: Builder<LogStore>,
    old: PathBuf,
    is_single: bool,
    mut open: impl FnMut(PathBuf, Vec<String>) -> Result<Vec<S>, E>,
) -> Result<(), Error> {
    let mut export = builder.begin_export(old)?;
    let groups = export.groups(is_single)?;
    let names: Vec<String> =
        groups.iter().map(|(id, _)| id.name().unwrap_or_default().to_owned()).collect();
    if let Some(path) = export.shared_store() {
        drop(open(path.to_owned(), names.clone()).map_err(failed(path, "open the store"))?);
    }
    let mut progress = export.progress();
    // The store is opened again for the comparison, so that it answers from its files.
    for &work in export.work().steps() {
        export.prepare(work)?;
        let mut stores = loop {
            match open(export.store().to_owned(), names.clone()) {
                Ok(stores) => break stores,
                Err(why) => export.after_failed_open(work, format!("{why:#}"))?,
            }
        };
        let path = export.store();
        if stores.len() != groups.len() {
            return Err(export.differ("the number of groups"));
        }
        if work == Work::Compare {
            compare_export(&export, &groups, &stores, &mut progress)?;
            continue;
        }
        for ((id, log), store) in groups.iter().zip(&mut stores) {
            progress.begin(work, id);
            catch_up(log, (store, path), &mut progress)
                .map_err(|error| export.with_next_step(error))?;
        }
    }
    export.finish()
}

/// Moves a log between FastLog and any other store, through [`Storage`] and [`WritableStorage`]. The
/// program's own code opens that store, and so reads and writes its layout.
///
/// `old` is the file or directory of the other store. `open` opens or creates a store at the path that it
/// is given, which is not always `old`. Dropping that store must close it.
pub trait Switch {
    /// Opens the log. At the first start it copies the log at `old`, compares the copy, and renames the
    /// store to `NAME.imported`, or to the path of `other_tables_to`. A placeholder takes its name, also
    /// on a new node, so that the old program refuses to start. After a power cut, the next start finishes
    /// or repeats this.
    ///
    /// # Errors
    /// `OwnStore` if the old store fails; otherwise as [`Builder::open`].
    fn import_from<S: Storage, E: Display>(
        self,
        old: impl Into<PathBuf>,
        open: impl FnOnce(PathBuf) -> Result<S, E>,
    ) -> Result<LogStore, Error>;

    /// Like [`Switch::import_from`], for a store with many groups. `open` returns the name and the log of
    /// each.
    ///
    /// # Errors
    /// As [`Switch::import_from`].
    fn import_groups_from<S: Storage, E: Display>(
        self,
        old: impl Into<PathBuf>,
        open: impl FnOnce(PathBuf) -> Result<Vec<(String, S)>, E>,
    ) -> Result<Groups<LogStore>, Error>;

    /// Rolls back. A copy of the imported store, or of the store at the path of `other_tables_to`,
    /// catches up like a follower, and is reopened and compared. The copy then replaces the
    /// placeholder at `old`, and the FastLog is renamed to `NAME.exported`. Does nothing if there is
    /// no FastLog, so a program may call it at every start. After a power cut, call it again.
    ///
    /// On a node that never had an imported store, the result has only the log. A warning on standard
    /// error, or an event with the feature `tracing`, says so.
    ///
    /// # Errors
    /// `OwnStore` if the store fails; `Import` if it does not return what it was given, or if the imported
    /// store is missing or damaged.
    fn export_to<S: WritableStorage, E: Display>(
        self,
        old: impl Into<PathBuf>,
        open: impl FnMut(PathBuf) -> Result<S, E>,
    ) -> Result<(), Error>;

    /// Like [`Switch::export_to`], for many groups. `open` returns a log for each of the names, in their
    /// order. If an imported group was removed, the export starts from a new store.
    ///
    /// # Errors
    /// As [`Switch::export_to`].
    fn export_groups_to<S: WritableStorage, E: Display>(
        self,
        old: impl Into<PathBuf>,
        open: impl FnMut(PathBuf, Vec<String>) -> Result<Vec<S>, E>,
    ) -> Result<(), Error>;
}

impl Switch for Builder<LogStore> {
    fn import_from<S: Storage, E: Display>(
        self,
        old: impl Into<PathBuf>,
        open: impl FnOnce(PathBuf) -> Result<S, E>,
    ) -> Result<LogStore, Error> {
        import(self, old.into(), |path| open(path).map(|log| vec![(GroupId::Unnamed, log)]))?.open()
    }

    fn import_groups_from<S: Storage, E: Display>(
        self,
        old: impl Into<PathBuf>,
        open: impl FnOnce(PathBuf) -> Result<Vec<(String, S)>, E>,
    ) -> Result<Groups<LogStore>, Error> {
        let with_id = |(name, log): (String, S)| (GroupId::named(&name), log);
        let open = |path| open(path).map(|logs| logs.into_iter().map(with_id).collect());
        import(self, old.into(), open)?.open_groups()
    }

    fn export_to<S: WritableStorage, E: Display>(
        self,
        old: impl Into<PathBuf>,
        mut open: impl FnMut(PathBuf) -> Result<S, E>,
    ) -> Result<(), Error> {
        export(self, old.into(), true, |path, _| open(path).map(|log| vec![log]))
    }

    fn export_groups_to<S: WritableStorage, E: Display>(
        self,
        old: impl Into<PathBuf>,
        open: impl FnMut(PathBuf, Vec<String>) -> Result<Vec<S>, E>,
    ) -> Result<(), Error> {
        export(self, old.into(), false, open)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use raftlog_vfs::sim::{Profile, SimClock, SimFs};

    use super::*;

    fn entry(index: u64, data: &[u8]) -> Entry {
        Entry { index, term: 1, data: data.to_vec().into(), ..Entry::default() }
    }

    fn builder(path: &str) -> Builder<LogStore> {
        let fs = Arc::new(SimFs::new(Profile::StrictPosix));
        LogStore::builder(path).on(fs, Arc::new(SimClock::new()))
    }

    #[test]
    fn the_digest_of_a_copy_matches_no_other_log() -> Result<(), Error> {
        let mut progress = builder("/log").begin_import("/old".into())?.progress();
        let log = builder("/log").open()?;
        let mut digest = RowDigest::default();
        submit(&log, &[entry(1, b"one"), entry(2, b"two")], &mut digest)?.wait_for(Ack::Written)?;
        assert!(digest.matches(&log.group, &mut progress)?);
        for others in [
            vec![entry(1, b"one")],
            vec![entry(1, b"one"), entry(2, b"tw0")],
            vec![entry(1, b"one"), entry(2, b"two"), entry(3, b"")],
        ] {
            let other = builder("/other").open()?;
            other.append(&others)?;
            assert!(!digest.matches(&other.group, &mut progress)?, "{others:?}");
        }
        Ok(())
    }

    #[test]
    fn large_entries_are_read_one_by_one() -> raft::Result<()> {
        let store = MemStorage::new();
        let large = vec![7; AT_ONCE.1 as usize];
        store.wl().append(&[entry(1, b""), entry(2, &large), entry(3, &large)])?;
        let mut batches = Batches::new(&store, 1..4);
        assert_eq!(batches.next()?.len(), 1);
        assert_eq!(batches.next_count, 2);
        assert!(!batches.next()?.is_empty());
        assert_eq!(batches.next_count, 1);
        Ok(())
    }
}
