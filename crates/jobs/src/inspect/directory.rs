//! Accounts for all files in the data directory of a node, and finds the space that can be freed.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::{Path, PathBuf};

use raftlog_model::Findings;
use raftlog_model::event::{EntryCount, Meter, Observer, Phase};
use raftlog_store::node_files::{NodeFiles, Role};
use raftlog_store::open::snapshot_folders;
use raftlog_store::servers::space::{self, Segments};
use raftlog_store::target::CHANGES_FOLDER;
use raftlog_store::{Input, StoreFile, journal};
use raftlog_vfs::{FileKind, Fs, Metadata, is_file_system_folder, parent_of};
use schemars::JsonSchema;
use serde::Serialize;

use crate::change::kept_bytes;
use crate::inspect::{Defragmentation, Error, Overview, usage_of};

/// So many files are counted. The tasks of a scheduler may have millions.
const NAMES_MAX: usize = 500_000;
/// Fewer free pages than this, or than a tenth of the state, are not worth a rewrite.
const FREE_PAGE_BYTES_MIN: u64 = 1 << 20;

/// What the files of a node take. Sizes are file lengths, so holes count too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Directory {
    /// The data directory.
    pub path: String,
    /// The sum of the `parts`.
    pub bytes: u64,
    /// False if some files could not be listed, or were too many.
    pub complete: bool,
    /// Every file counts for exactly one part. Empty parts are left out.
    pub parts: Vec<Part>,
    /// The file or folder of the data directory that has the most bytes of the part `other`.
    pub largest_other: Option<LargestOther>,
    /// What can be freed, with the most bytes first. `next` has the steps.
    pub can_free: Vec<Freeable>,
}

/// What files are for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Purpose {
    /// The log, without its waiting segments.
    Log,
    /// The full segments of the log that no snapshot covers yet.
    WaitingSegments,
    /// The database to which the server applies the log.
    State,
    /// Finished snapshots.
    Snapshots,
    /// What interrupted snapshots and defragmentations have left.
    UnfinishedSnapshots,
    /// What raftlog keeps for a rollback.
    OldFiles,
    /// All other files.
    Other,
}

/// The files with one purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Part {
    /// What they are for.
    pub kind: Purpose,
    /// Their size.
    pub bytes: u64,
    /// The number of waiting segments or unfinished snapshots; null for other parts.
    pub count: Option<u64>,
}

/// A file or folder that is no part of the Raft state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct LargestOther {
    /// Its name.
    pub name: String,
    /// Its bytes in the part `other`.
    pub bytes: u64,
}

/// What takes space needlessly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Waste {
    /// What interrupted snapshots and defragmentations have left.
    UnfinishedSnapshots,
    /// Old segments, which the server removes once a snapshot covers them.
    Segments,
    /// The free space in the file of the log.
    FreeInLog,
    /// The free pages in the database of the server.
    FreeInState,
    /// The old revisions in that database. Removing them destroys earlier values.
    History,
    /// What raftlog keeps for a rollback.
    OldFiles,
}

/// Space that can be freed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Freeable {
    /// What takes it.
    pub kind: Waste,
    /// How much is freed. For free space inside a file, this is an estimate.
    pub bytes: u64,
    /// The files or folders that go or shrink.
    pub paths: Vec<String>,
    /// The steps that only the server can take: sentences, each with a command or none.
    #[serde(skip)]
    pub steps: Vec<(String, Option<&'static str>)>,
}

/// What the caller knows about the space of a node.
#[derive(Clone, Default)]
pub struct Known {
    /// What a copy of the log would free, if that is worth it.
    pub free_in_log_bytes: Option<u64>,
    /// What a defragmentation would free, if that was measured.
    pub defrag: Option<Defragmentation>,
    /// The old logs beside the log that are kept for a rollback.
    pub kept_logs: Vec<PathBuf>,
}

/// The segments of the log in `source`, by what keeps them. See [`Segments::of`].
pub fn segments_of(source: Input<'_>) -> Option<Segments> {
    let state = source.store.state(&Default::default()).ok()?;
    let beside = source.snapshots.and_then(|all| Some(all.list().first()?.index));
    let snapshot = state.covered_id().map(|id| id.index).or(beside).unwrap_or_default();
    let last = state.bounds.map_or(snapshot, |bounds| bounds.last());
    Segments::of(source.description, source.store.files(), snapshot, last)
}

/// Lists the node of `source` on `disk`, and reads its state through `stable`, which differs from `disk`
/// if the server runs. `None` for a log that is in no data directory.
///
/// # Errors
/// When the observer stops the job. Files that cannot be listed make the result incomplete.
pub fn directory_of(
    source: Input<'_>,
    overview: &Overview,
    (disk, stable): (&dyn Fs, &dyn Fs),
    known: Known,
    observer: &mut dyn Observer,
) -> Result<Option<Directory>, Error> {
    let node = source.description;
    let is_dir = |path: &&Path| disk.metadata(path).is_ok_and(|it| it.kind == FileKind::Dir);
    let named = Some(node.path.as_path()).filter(is_dir).filter(|it| *it != node.store);
    let root = node.data_dir.as_deref().or(named);
    let root = root.map(|it| if it.as_os_str().is_empty() { Path::new(".") } else { it });
    let Some(root) = root.filter(is_dir) else { return Ok(None) };

    let (segments, unfinished) = (segments_of(source), space::unfinished_snapshots(disk, node));
    let waiting = segments.as_ref().map_or(&[][..], |it| &it.waiting);
    let database = space::database(disk, node);
    let changes = journal::concerning(disk, &node.path).unwrap_or_default();
    // A later place overrides an earlier one.
    let mut places = usual_places(disk, source, overview, root);
    places.extend(database.iter().map(|path| (path.clone(), Purpose::State)));
    places.extend(waiting.iter().map(|file| (file.path.clone(), Purpose::WaitingSegments)));
    places.extend(unfinished.iter().map(|path| (path.clone(), Purpose::UnfinishedSnapshots)));
    let kept = changes.iter().flat_map(|change| change.kept_beside()).map(Path::to_owned);
    let old = kept.chain(known.kept_logs.iter().cloned()).chain([root.join(CHANGES_FOLDER)]);
    places.extend(old.map(|path| (path, Purpose::OldFiles)));
    let counted = Count::of(disk, root, &places, observer)?;

    let bytes_of = |purpose| counted.bytes.get(&purpose).copied().unwrap_or_default();
    let mut can_free = vec![
        freeable(Waste::UnfinishedSnapshots, bytes_of(Purpose::UnfinishedSnapshots), &unfinished),
        freeable(Waste::FreeInLog, known.free_in_log_bytes.unwrap_or_default(), [&node.store]),
    ];
    if kept_bytes(disk, &changes) > 0 || !known.kept_logs.is_empty() {
        can_free.push(freeable(Waste::OldFiles, bytes_of(Purpose::OldFiles), &known.kept_logs));
    }
    can_free.extend(segments.as_ref().map(surplus_segments));
    if let Some((path, server)) = database.as_ref().zip(node.server()) {
        let size_bytes = stable.metadata(path).map_or(0, |found| found.size_bytes);
        let defrag = match known.defrag {
            None if !server.space.drop_history.is_empty() => {
                // A damaged store gets no estimate. Reporting the damage is left to the checks.
                usage_of(stable, path, &mut Findings::default(), observer)?.and_then(|it| it.defrag)
            }
            measured => measured,
        };
        let free_bytes = match defrag {
            Some(defrag) => Some(defrag.frees_bytes),
            None => Meter::over(Phase::Reading, size_bytes, observer, |progress| {
                space::free_page_bytes(stable, path, progress)
            })??,
        };
        let history_bytes =
            defrag.map(|it| it.frees_after_compaction_bytes.saturating_sub(it.frees_bytes));
        let in_state = |kind, bytes: Option<u64>, steps| {
            let bytes = bytes.filter(|it| *it >= FREE_PAGE_BYTES_MIN.max(size_bytes / 10));
            Freeable { steps, ..freeable(kind, bytes.unwrap_or_default(), [path]) }
        };
        let shrink = server.space.shrink.iter().map(|(say, command)| ((*say).to_owned(), *command));
        can_free.push(in_state(Waste::FreeInState, free_bytes, shrink.collect()));
        let drop_history = server.space.drop_history.iter().map(|say| ((*say).to_owned(), None));
        can_free.push(in_state(Waste::History, history_bytes, drop_history.collect()));
    }
    can_free.retain(|it| it.bytes > 0);
    can_free.sort_by_key(|it| std::cmp::Reverse(it.bytes));

    let part = |(&kind, &bytes): (&Purpose, &u64)| {
        let count = match kind {
            Purpose::WaitingSegments => Some(waiting.len() as u64),
            Purpose::UnfinishedSnapshots => Some(unfinished.len() as u64),
            _ => None,
        };
        (bytes > 0).then_some(Part { kind, bytes, count })
    };
    Ok(Some(Directory {
        path: root.to_string_lossy().into_owned(),
        bytes: counted.bytes.values().copied().fold(0, u64::saturating_add),
        complete: counted.is_complete,
        parts: counted.bytes.iter().filter_map(part).collect(),
        largest_other: counted.largest_other,
        can_free,
    }))
}

fn freeable<'p>(kind: Waste, bytes: u64, paths: impl IntoIterator<Item = &'p PathBuf>) -> Freeable {
    let paths = paths.into_iter().map(|path| path.to_string_lossy().into_owned()).collect();
    Freeable { kind, bytes, paths, steps: Vec::new() }
}

fn surplus_segments(segments: &Segments) -> Freeable {
    let files = || segments.surplus.iter();
    let bytes = files().map(|file| file.size_bytes).fold(0, u64::saturating_add);
    let steps = vec![((segments.retention.remedy)(segments), None)];
    Freeable { steps, ..freeable(Waste::Segments, bytes, files().map(|file| &file.path)) }
}

/// The log, and the state and the snapshots where their names or their format show them.
fn usual_places(
    fs: &dyn Fs,
    source: Input<'_>,
    overview: &Overview,
    root: &Path,
) -> Vec<(PathBuf, Purpose)> {
    let node = source.description;
    let of_file = |file: &StoreFile| file.path.clone();
    let folder = Some(node.store.clone()).filter(|store| store != root);
    let stable = node.stable_file();
    let log = source.store.files().iter().map(of_file).chain(folder.clone()).chain(stable);
    let mut places: Vec<_> = log.map(|path| (path, Purpose::Log)).collect();
    let files = NodeFiles::of(fs, node);
    let homes = [Some(root), folder.as_deref().map(parent_of)].into_iter().flatten();
    for path in homes.flat_map(|home| fs.list(home).unwrap_or_default()) {
        match files.role(&path) {
            Role::Snapshot => places.push((path, Purpose::Snapshots)),
            Role::State => places.push((path, Purpose::State)),
            _ => {}
        }
    }
    let groups = overview.groups.iter();
    let of_groups = groups.flat_map(|it| snapshot_folders(node.format, &node.store, &it.group));
    places.extend(of_groups.map(|path| (path, Purpose::Snapshots)));
    // The state may be a log's own database.
    places.extend(folder.map(|path| (path, Purpose::Log)));
    places
}

/// The sizes so far. Files are known by their identity, so that links and second names count once.
struct Count<'c> {
    fs: &'c dyn Fs,
    purposes: HashMap<(u64, u64), Purpose>,
    seen: HashSet<(u64, u64)>,
    bytes: BTreeMap<Purpose, u64>,
    largest_other: Option<LargestOther>,
    is_complete: bool,
}

impl<'c> Count<'c> {
    fn of(
        fs: &'c dyn Fs,
        root: &Path,
        places: &[(PathBuf, Purpose)],
        observer: &mut dyn Observer,
    ) -> Result<Count<'c>, Error> {
        let found = |(path, purpose): &(PathBuf, Purpose)| {
            Some((path.clone(), fs.metadata(path).ok()?, *purpose))
        };
        let places: Vec<_> = places.iter().filter_map(found).collect();
        let purposes = places.iter().map(|(_, it, purpose)| (it.identity, *purpose)).collect();
        let (seen, bytes, largest_other) = Default::default();
        let mut count = Count { fs, purposes, seen, bytes, largest_other, is_complete: true };
        let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
        // These come first, because links and mount points are followed only to them.
        for (path, found, purpose) in places {
            count.add(path, found, purpose, (&mut meter, observer))?;
        }
        let device = fs.metadata(root).ok().map(|found| found.identity.0);
        for (path, found) in count.children(root, device) {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let bytes = count.add(path, found, Purpose::Other, (&mut meter, observer))?;
            if bytes > count.largest_other.as_ref().map_or(0, |it| it.bytes) {
                count.largest_other = Some(LargestOther { name, bytes });
            }
        }
        meter.finish(observer)?;
        Ok(count)
    }

    /// Counts the files at or below `top` that were not counted yet, and returns their size.
    fn add(
        &mut self,
        top: PathBuf,
        found: Metadata,
        purpose: Purpose,
        (meter, observer): (&mut Meter, &mut dyn Observer),
    ) -> Result<u64, Error> {
        let (mut waiting, mut total) = (vec![(top, found, purpose)], 0_u64);
        while let Some((path, found, of_parent)) = waiting.pop() {
            if !self.seen.insert(found.identity) {
                continue;
            }
            let purpose = self.purposes.get(&found.identity).copied().unwrap_or(of_parent);
            let sum = self.bytes.entry(purpose).or_default();
            *sum = sum.saturating_add(found.size_bytes);
            total = total.saturating_add(found.size_bytes);
            meter.entries(EntryCount(0), found.size_bytes, observer)?;
            if found.kind == FileKind::Dir && self.seen.len() + waiting.len() >= NAMES_MAX {
                self.is_complete = false;
            } else if found.kind == FileKind::Dir {
                let children = self.children(&path, Some(found.identity.0));
                waiting.extend(children.into_iter().map(|(path, found)| (path, found, purpose)));
            }
        }
        Ok(total)
    }

    /// What `dir` holds, sorted, without the folders of other disks than `device`.
    fn children(&mut self, dir: &Path, device: Option<u64>) -> Vec<(PathBuf, Metadata)> {
        let mut paths = self.fs.list(dir).unwrap_or_else(|error| {
            // A running server removes files at any time.
            self.is_complete &= error.kind() == std::io::ErrorKind::NotFound;
            Vec::new()
        });
        paths.retain(|path| !is_file_system_folder(self.fs, path));
        paths.sort();
        let found = |path: PathBuf| self.fs.symlink_metadata(&path).ok().map(|it| (path, it));
        let is_here = |it: &Metadata| it.kind != FileKind::Dir || Some(it.identity.0) == device;
        paths.into_iter().filter_map(found).filter(|(_, it)| is_here(it)).collect()
    }
}
