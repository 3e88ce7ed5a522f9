//! Tests the check for free disk space, which must give the same result in dry and real runs.

use raftlog_vfs::full::FullDisk;
use raftlog_vfs::sim::{Profile as CrashProfile, SimFs};

use super::*;

const DRY_RUN: bool = true;
const REAL_RUN: bool = false;

/// Migrates to redb on a disk with `free_bytes` of free space. Returns the result, and the files
/// that exist afterwards.
fn migrate_to_redb(free_bytes: u64, dry_run: bool) -> (Result<Outcome, Error>, Vec<PathBuf>) {
    let disk: Arc<dyn Fs> = Arc::new(SimFs::new(CrashProfile::Kill));
    disk.create_dir(Path::new("/d")).expect("a directory");
    let source = disk.open(Path::new("/source"), OpenMode::CreateNew).expect("a source");
    drop(source);
    let full = FullDisk::over(Arc::clone(&disk), free_bytes).reporting_free_space();
    let full: Arc<dyn Fs> = Arc::new(full);
    let path = Path::new("/d/target");
    let replace_partial = false;
    let target = Target::check(Arc::clone(&full), path, replace_partial).expect("a target");
    let mut options = Options::to(Format::Redb);
    options.dry_run = dry_run;
    let store = sound_log();
    let source = Source { store: &store, path: Path::new("/source"), snapshots: None };
    let result = run(
        source,
        target,
        &options,
        &RealTargets { fs: &full, clock: &OsClock },
        &OsClock,
        &mut Unobserved,
    );
    (result, disk.list(Path::new("/d")).expect("listed"))
}

#[test]
fn too_little_space_is_refused_before_any_write_even_in_a_dry_run() {
    for dry_run in [DRY_RUN, REAL_RUN] {
        let (result, files) = migrate_to_redb(100_000, dry_run);
        match result {
            Err(Error::Space { needed_bytes, free_bytes, outcome, .. }) => {
                assert_eq!(free_bytes, 100_000);
                assert!(needed_bytes > 1 << 20, "a redb file has at least 1 MiB: {needed_bytes}");
                assert_eq!(outcome.migration.plan.space_needed_bytes, needed_bytes);
            }
            other => panic!("not refused: {other:?}"),
        }
        assert!(files.is_empty(), "{files:?}");
    }
}

#[test]
fn the_planned_space_is_enough() {
    let (planned, _) = migrate_to_redb(u64::MAX, DRY_RUN);
    let needed_bytes = planned.expect("planned").migration.plan.space_needed_bytes;
    let (planned, _) = migrate_to_redb(needed_bytes, DRY_RUN);
    planned.expect("just enough");
    let (done, files) = migrate_to_redb(needed_bytes, REAL_RUN);
    done.expect("just enough");
    assert_eq!(files, [Path::new("/d/target")]);
    for dry_run in [DRY_RUN, REAL_RUN] {
        let (result, _) = migrate_to_redb(needed_bytes - 1, dry_run);
        assert!(result.is_err(), "one byte is missing");
    }
}
