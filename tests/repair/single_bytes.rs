//! Corrupts the bundled stores one byte at a time, choosing the same bytes in every run. After each
//! change, `repair` must save every entry or report it as missing, and `verify` may call the store
//! sound only if no entry is lost. The rule is weaker for raft-fastlog: see [`Store::first_lost`].
//!
//! `.ci/deep damage` changes thousands of bytes in each store, `cargo test` only a few.

#![allow(clippy::print_stderr)]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::support::opening::open;
use raftlog::event::Unobserved;
use raftlog::model::{GroupId, IndexRange, LogIndex};
use raftlog::repair::{self, Dropped, GroupRepair, Repair, Wholeness};
use raftlog::store::target::Target;
use raftlog::store::{Format, OpenOptions, OpenStore, StoreError, unwatched};
use raftlog::verify;
use raftlog::vfs::os::{OsClock, OsFs};
use raftlog::vfs::overlay::Overlay;
use raftlog::vfs::{Fs, OpenMode, Vfs};

use crate::support::codes::TORN_TAIL;
use crate::support::{
    self, bolt, ci_or_deep, etcd, quick_or_ci, raft_engine, raft_fastlog, raft_wal,
};

/// The indexes of each group.
type Log = BTreeMap<GroupId, BTreeSet<LogIndex>>;

/// Block size in bytes. All-zero blocks are never corrupted.
const BLOCK: usize = 256;

/// A bundled store.
struct Store {
    path: PathBuf,
    format: Format,
    /// The indexes before any change.
    original: Log,
    /// The file and the offset of each block with data.
    blocks: Vec<(PathBuf, u64)>,
}

/// Returns the readable indexes, and whether `verify` finds the store free of errors and warnings.
/// Returns `None` if the store cannot be opened or `verify` cannot finish.
fn read(fs: &Arc<dyn Fs>, path: &Path) -> Option<(Log, bool)> {
    let opened = open(fs, &OsClock, path, &OpenOptions::default()).ok()?;
    let found = verify::read((&opened).into(), raftlog::store::Level::Full, None, &mut Unobserved)
        .map(|(outcome, _)| outcome);
    let findings = found.ok()?.findings;
    Some((indexes(&opened), findings.errors() + findings.warnings() == 0))
}

fn indexes(opened: &OpenStore) -> Log {
    let groups = opened.store.groups().unwrap_or_default().into_iter();
    let log = groups.filter_map(|group| {
        let entries = opened.store.entries(&group, IndexRange::ALL).ok()?;
        let indexes = entries.filter_map(|entry| Some(entry.ok()?.entry.index)).collect();
        Some((group, indexes))
    });
    log.collect()
}

impl Store {
    /// The store at `path`, if it opens and has entries.
    fn of(path: &Path) -> Option<Store> {
        let fs: Arc<dyn Fs> = Arc::new(OsFs);
        let (original, _) = read(&fs, path)?;
        let opened = open(&fs, &OsClock, path, &OpenOptions::default()).ok()?;
        let mut blocks = Vec::new();
        for file in opened.store.files() {
            let bytes = fs::read(&file.path).expect("a file of the store");
            let all = bytes.chunks(BLOCK).enumerate();
            let with_data = all.filter(|(_, block)| block.iter().any(|byte| *byte != 0));
            blocks.extend(with_data.map(|(n, _)| (file.path.clone(), (n * BLOCK) as u64)));
        }
        let has_entries = original.values().any(|indexes| !indexes.is_empty());
        let format = opened.store.format();
        has_entries.then(|| Store { path: path.to_owned(), format, original, blocks })
    }

    /// The first original entry that is missing from `log`, ignoring those that `is_excused`
    /// accepts.
    ///
    /// In raft-fastlog, only gaps inside `log` count. The format has no checksums, so a corrupt
    /// index or deletion range can shorten the log without a trace.
    fn first_lost(
        &self,
        log: &Log,
        is_excused: impl Fn(&GroupId, LogIndex) -> bool,
    ) -> Option<(&GroupId, LogIndex)> {
        let none = BTreeSet::new();
        self.original.iter().find_map(|(group, indexes)| {
            let found = log.get(group).unwrap_or(&none);
            let is_inside = |index: &LogIndex| {
                found.first().is_some_and(|first| first < index) && Some(index) < found.last()
            };
            let missing = indexes.difference(found).copied();
            let mut lost =
                missing.filter(|index| self.format != Format::RaftFastlog || is_inside(index));
            lost.find(|index| !is_excused(group, *index)).map(|index| (group, index))
        })
    }

    /// Changes one byte in an in-memory copy of the store. Describes any entry loss that goes
    /// unreported.
    fn change_byte(&self, rng: &mut Rng) -> Option<String> {
        let (file, block) = &self.blocks[rng.below(self.blocks.len())];
        let overlay = Overlay::new(Arc::new(OsFs));
        let opened = overlay.open(file, OpenMode::ReadWrite).expect("a file");
        let at = block + rng.below(BLOCK) as u64;
        let mut byte = [0];
        if opened.read_at(at, &mut byte).expect("a byte") == 0 {
            return None;
        }
        let original = byte[0];
        // Half of the changes flip a single bit.
        let bits = match rng.below(2) {
            0 => 1 << rng.below(8),
            _ => 1 + u8::try_from(rng.below(255)).expect("a byte"),
        };
        opened.write_at(at, &[original ^ bits]).expect("changed");
        let fs: Arc<dyn Fs> = Arc::new(overlay);
        let lost = self.loss_in_repair(&fs).or_else(|| self.loss_in_verify(&fs))?;
        let name = file.strip_prefix(std::env::temp_dir()).unwrap_or(file).display();
        Some(format!("{name} byte {at:#x}: {original:02x} -> {:02x}: {lost}", original ^ bits))
    }

    fn has_every_entry(&self, fs: &Arc<dyn Fs>) -> bool {
        read(fs, &self.path).is_some_and(|(found, _)| found == self.original)
    }

    /// Describes a loss that `verify` does not report.
    fn loss_in_verify(&self, fs: &Arc<dyn Fs>) -> Option<String> {
        let (found, is_sound) = read(fs, &self.path)?;
        let is_lost = self.first_lost(&found, |_, _| false).is_some();
        (is_sound && is_lost)
            .then(|| "verify calls the log sound, but entries are missing".to_owned())
    }

    /// Describes a loss that `repair` does not report, or another failure of `repair`.
    fn loss_in_repair(&self, fs: &Arc<dyn Fs>) -> Option<String> {
        // raft-fastlog has no magic number, so a wrong byte near the start can defeat detection.
        let format = Some(self.format).filter(|format| *format == Format::RaftFastlog);
        let options = OpenOptions { format, ..OpenOptions::default() };
        let opened =
            raftlog::store::DamagedStore::open(fs, &OsClock, &self.path, &options, &mut unwatched);
        let damaged = match opened.map_err(StoreError::from) {
            Ok(damaged) => damaged,
            Err(StoreError::Unsupported { .. }) => return None,
            // A file of which raftlog understands only a part is repaired only if it is damaged.
            Err(StoreError::Refused { .. }) if self.has_every_entry(fs) => return None,
            Err(error) => return Some(format!("not repaired: {error}")),
        };
        let out = self.path.with_extension("repaired");
        let replace_partial = true;
        let job = |dry_run| repair::Job {
            salvage: damaged.salvage.as_ref(),
            snapshots: damaged.snapshots.as_ref(),
            target: Target::check(Arc::clone(fs), &out, replace_partial).expect("a target"),
            dry_run,
            redb: &options.redb,
            fs,
            clock: &OsClock,
        };
        let source = &damaged.description.store;
        let planned = repair::run(job(true), source, &mut Unobserved);
        let repair = match (planned, repair::run(job(false), source, &mut Unobserved)) {
            (Ok(planned), Ok(repair)) if planned.wholeness() == repair.wholeness() => repair,
            (Err(_), Err(error)) => return Some(format!("not repaired: {error}")),
            (planned, done) => {
                let planned = planned.map(|planned| planned.wholeness());
                return Some(format!(
                    "the dry run says {planned:?}, the real run {:?}",
                    done.map(|repair| repair.wholeness())
                ));
            }
        };
        // Open the new log with the `--redb-` flags that `repair` reports for it.
        let options = OpenOptions { redb: repair.told.clone(), format, ..OpenOptions::default() };
        let repaired = match open(fs, &OsClock, &out, &options) {
            Ok(opened) => indexes(&opened),
            Err(error) => return Some(format!("the new log does not open: {error}")),
        };
        let is_reported =
            |group: &GroupId, index| self.is_reported(&repair, &repaired, (group, index));
        let (group, index) = self.first_lost(&repaired, is_reported)?;
        Some(format!("{index} of {group:?} is missing and not reported"))
    }

    /// Whether `repair` accounts for an entry that is missing from its group in `repaired`.
    fn is_reported(
        &self,
        repair: &Repair,
        repaired: &Log,
        (group, index): (&GroupId, LogIndex),
    ) -> bool {
        // In raft-fastlog, an entry with a wrong index is saved like any other. The resulting gap
        // is reported as a Raft rule violation.
        if self.format == Format::RaftFastlog && repair.broken_rules > 0 {
            return true;
        }
        // In raft-engine, damage to the last write looks like a torn write and is reported as one.
        let is_tail = |piece: &Dropped| piece.reason.starts_with(TORN_TAIL);
        let is_torn = self.format == Format::RaftEngine && repair.dropped.iter().any(is_tail);
        if repair.wholeness() != Wholeness::Holes {
            return is_torn;
        }
        if let Some(report) = repair.groups.iter().find(|report| id_of(report) == *group) {
            return accounts_for(report, index) || is_torn && report.last_index < Some(index);
        }
        // The report cannot name a group that was only in a lost file.
        if !repair.lost_files.is_empty() {
            return true;
        }
        // If a group's name was lost, its entries were saved under a new name.
        let mut renamed =
            repair.groups.iter().filter(|report| !self.original.contains_key(&id_of(report)));
        renamed.any(|report| {
            let is_saved = repaired.get(&id_of(report)).is_some_and(|found| found.contains(&index));
            is_saved || accounts_for(report, index)
        })
    }
}

fn id_of(report: &GroupRepair) -> GroupId {
    report.group.as_deref().map_or(GroupId::Unnamed, GroupId::named)
}

/// Whether the group's report lists `index` as missing or possibly missing.
fn accounts_for(report: &GroupRepair, index: LogIndex) -> bool {
    // `open_begin` and `open_end` mean that entries may be missing before the first entry or after
    // the last one.
    let is_before = report.open_begin && report.first_index.is_none_or(|first| index < first);
    let is_after = report.open_end && report.last_index.is_none_or(|last| last < index);
    is_before || is_after || report.holes.iter().any(|hole| hole.contains(index))
}

/// A linear congruential generator with the constants of Donald Knuth's MMIX. It produces the same
/// numbers in every run.
struct Rng(u64);

impl Rng {
    /// Returns a number below `end`.
    fn below(&mut self, end: usize) -> usize {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).expect("31 bits") % end
    }
}

/// Changes `changes` bytes in each of the stores at `paths`, one at a time. Fails if a loss was not
/// reported.
fn scan(paths: Vec<PathBuf>, changes: usize) {
    const SEED: u64 = 11;
    let mut rng = Rng(SEED);
    let mut lost = Vec::new();
    let stores: Vec<Store> = paths.iter().filter_map(|path| Store::of(path)).collect();
    assert!(!stores.is_empty(), "no store in {paths:?}");
    // Take the stores in turn and print losses immediately, so that an interrupted run still has
    // results for every store.
    let (has_time, mut tried) = (support::share_of_time(1), 0);
    for store in (0..changes).take_while(|_| has_time()).flat_map(|_| &stores) {
        lost.extend(store.change_byte(&mut rng).inspect(|found| eprintln!("{found}")));
        tried += 1;
    }
    eprintln!("{tried} cases in {} stores", stores.len());
    assert!(lost.is_empty(), "{} unreported losses:\n{}", lost.len(), lost.join("\n"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn losses_after_a_wrong_byte_in_boltdb_are_reported() {
    let dir = tempfile::tempdir().expect("directory");
    let all = bolt::DUMPED.iter().chain(&bolt::UNDUMPED);
    scan(all.map(|bundled| bolt::file(bundled, dir.path())).collect(), ci_or_deep(6, 3_000));
}

#[test]
fn losses_after_a_wrong_byte_in_raft_wal_are_reported() {
    let dir = tempfile::tempdir().expect("directory");
    let all = raft_wal::DUMPED
        .iter()
        .chain([&raft_wal::TWO_SEGMENTS])
        .enumerate()
        .step_by(quick_or_ci(3, 1));
    let short = all.map(|(n, bundled)| {
        let full = raft_wal::unpacked(bundled, dir.path());
        raft_wal::shortened_copy(&full, &dir.path().join(format!("short-{n}")))
    });
    scan(short.collect(), ci_or_deep(quick_or_ci(1, 2), 5_000));
}

#[test]
fn losses_after_a_wrong_byte_in_etcd_are_reported() {
    // An etcd server preallocates 64 MB per segment, which is slow to read. So only the `deep`
    // level uses logs from servers. The other levels use a small log that etcd's `wal` package
    // wrote.
    let archives = ci_or_deep(&[etcd::WRITTEN_BY_WAL_PACKAGE][..], &etcd::ALL[..]);
    scan(
        archives.iter().map(|archive| etcd::wal(archive)).collect(),
        ci_or_deep(quick_or_ci(1, 6), 3_000),
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn losses_after_a_wrong_byte_in_redb_are_reported() {
    let archives = ["redb-basic", "redb-groups", "redb-real", "redb-schema", "redb-twins"];
    let names = archives.map(|archive| {
        support::redb_names(archive).into_iter().map(move |name| support::redb(archive, &name))
    });
    let all = names.into_iter().flatten();
    scan(all.collect(), ci_or_deep(1, 1_000));
}

#[test]
fn losses_after_a_wrong_byte_in_raft_engine_are_reported() {
    let dir = tempfile::tempdir().expect("directory");
    let engines = raft_engine::DUMPED.map(|name| raft_engine::unpacked(name, dir.path()));
    scan(engines.into(), ci_or_deep(quick_or_ci(1, 2), 2_000));
}

#[test]
fn gaps_after_a_wrong_byte_in_raft_fastlog_are_reported() {
    let dir = tempfile::tempdir().expect("directory");
    let all = raft_fastlog::ALL.iter().filter(|bundled| support::is_tested(bundled.fixture));
    let files = all.map(|bundled| raft_fastlog::unpacked(bundled, dir.path()));
    scan(files.collect(), ci_or_deep(quick_or_ci(1, 12), 3_000));
}

#[test]
fn losses_after_a_wrong_byte_in_fastlog_are_reported() {
    let dir = tempfile::tempdir().expect("directory");
    let logs = bolt::DUMPED.iter().take(4).enumerate().map(|(n, bundled)| {
        let from = bolt::file(bundled, dir.path());
        support::migrate(&from, dir.path().join(format!("log-{n}")), "fastlog", &[])
    });
    scan(logs.collect(), ci_or_deep(quick_or_ci(1, 6), 3_000));
}
