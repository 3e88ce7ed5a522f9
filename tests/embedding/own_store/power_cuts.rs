//! Power cuts during the import from and the export to a store that is a directory, and that never syncs.

use std::collections::{BTreeMap, HashSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_openraft::{Codec, Postcard};
use raftlog_raft_rs::Switch as _;
use raftlog_simulate::{copy_file_tree, moments_of_job};
use raftlog_vfs::sim::{Choice, Disk, ImageNo, ImageSampling, Profile, SimFs};
use raftlog_vfs::{Fs, OpenMode, Vfs};

use super::application::{Application, FIRST, LIBRARIES, Library, SECOND};
use super::stores::{ALL_KEYS, Database, OwnStore, Row, TABLES};

/// Has a file for each table.
struct TableFiles {
    fs: Arc<dyn Fs>,
    dir: PathBuf,
}

pub fn open(fs: &Arc<dyn Fs>, dir: &Path) -> Result<OwnStore, String> {
    if fs.list(dir).is_err() {
        fs.create_dir(dir).map_err(|error| error.to_string())?;
    }
    Ok(OwnStore(Arc::new(TableFiles { fs: Arc::clone(fs), dir: dir.to_owned() })))
}

impl Database for TableFiles {
    fn rows(&self, table: &str, keys: Range<u64>) -> Vec<Row> {
        let Ok(file) = self.fs.open(&self.dir.join(table), OpenMode::Read) else { return vec![] };
        let mut bytes = vec![0; file.size().unwrap() as usize];
        file.read_at(0, &mut bytes).unwrap();
        let mut rows: Vec<Row> = Postcard::decode(&bytes).unwrap();
        rows.retain(|(key, _)| keys.contains(key));
        rows
    }

    fn write(&self, table: &str, removed: Range<u64>, rows: Vec<Row>) {
        let (mut all, path) = (self.rows(table, ALL_KEYS), self.dir.join(table));
        all.retain(|(key, _)| !removed.contains(key) && rows.iter().all(|(new, _)| new != key));
        all.extend(rows);
        all.sort();
        _ = self.fs.remove(&path);
        let file = self.fs.open(&path, OpenMode::CreateNew).unwrap();
        file.write_at(0, &Postcard::encode(&all).unwrap()).unwrap();
    }
}

const OLD: &str = "/old";

fn application(fs: &SimFs, library: Library, is_shared: bool) -> Application {
    fs.set_exchange(true);
    Application { library, open, fs: Arc::new(fs.clone()), old: OLD.into(), is_shared }
}

fn after_power_cuts(disk: &Disk) -> impl Iterator<Item = Disk> {
    let sampling = ImageSampling { exhaustive_max: 64, samples: 16, ..Default::default() };
    disk.images(sampling).distinct().map(|image| image.disk)
}

/// All names and contents, except those inside a FastLog, which recovers by itself.
fn files_on(disk: &Disk) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
    let mut files = copy_file_tree(disk, Path::new("/")).unwrap();
    files.retain(|path, _| !path.parent().unwrap().to_string_lossy().contains(".fastlog"));
    files
}

/// The names tell the next start how far the move has come, so none may overtake an earlier step.
#[test]
fn each_step_is_durable_before_a_store_is_renamed_and_at_the_end() {
    for is_shared in [false, true] {
        let fs = SimFs::new(Profile::StrictPosix);
        let node = application(&fs, Library::RaftRs, is_shared);
        node.run_on_old_store(&FIRST);
        let import = |_: &SimFs| node.raft_rs().import_from(OLD, |path| node.store(&path))?.close();
        let mut moments = moments_of_job(&fs, &import).unwrap();
        // A lost swap of two equal stores would not show.
        node.run_on_fastlog(&[SECOND]);
        moments.extend(moments_of_job(&fs, &|_| node.roll_back()).unwrap());
        moments.retain(|moment| {
            let call = &moment.before;
            call == "the end" || (call.starts_with("rename(old") && !call.contains(".partial"))
        });
        assert!(moments.len() >= 6, "{} moments", moments.len());
        for moment in moments {
            let expected = files_on(&moment.disk);
            let is_durable = after_power_cuts(&moment.disk).all(|disk| files_on(&disk) == expected);
            assert!(is_durable, "before {}, shared: {is_shared}", moment.before);
        }
    }
}

#[test]
fn the_swap_of_a_killed_export_is_durable_before_the_next_one_removes_anything() {
    let on = |fs: &SimFs| application(fs, Library::RaftRs, false);
    let has_store = |disk: &Disk| SimFs::on(disk.clone()).list(Path::new(OLD)).is_ok();
    let is_swap_durable = |disk: &Disk| after_power_cuts(disk).all(|disk| has_store(&disk));
    let fs = SimFs::new(Profile::StrictPosix);
    on(&fs).run_on_old_store(&FIRST);
    on(&fs).run_on_fastlog(&[SECOND]);
    let moments = moments_of_job(&fs, &|fs| on(fs).roll_back()).unwrap();
    let killed = moments.into_iter().find(|moment| has_store(&moment.disk)).unwrap().disk;
    assert!(!is_swap_durable(&killed));

    let moments = moments_of_job(&SimFs::on(killed), &|fs| on(fs).roll_back()).unwrap();
    let removal = moments.iter().find(|moment| moment.before.starts_with("remove(old")).unwrap();
    assert!(is_swap_durable(&removal.disk));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_power_cut_at_any_call_leaves_one_usable_log() {
    for (library, is_shared) in LIBRARIES.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let (fs, old) = (SimFs::new(Profile::StrictPosix), Path::new(OLD));
        let on = |fs: &SimFs| application(fs, library, is_shared);
        on(&fs).run_on_old_store(&FIRST);
        on(&fs).write_other_rows(old);
        on(&fs).run_on_fastlog(&[SECOND]);
        let moments = moments_of_job(&fs, &|fs| on(fs).roll_back()).unwrap();
        let expected = on(&fs).store(old).unwrap().all_rows();
        assert_eq!(expected.iter().filter(|rows| !rows.is_empty()).count(), TABLES.len());
        let (mut seen, mut outcomes) = (HashSet::new(), HashSet::new());
        for moment in moments {
            let mut images = moment.disk.images(ImageSampling { samples: 4, ..Default::default() });
            let mut choice = Choice::default();
            for number in (0..images.len()).map(ImageNo) {
                images.choose(number, &mut choice);
                let fs = SimFs::on(images.build(&choice));
                let node = on(&fs);
                let found = node.store(old).ok().map(|store| store.all_rows());
                assert!(found.iter().all(|rows| *rows == expected), "before {}", moment.before);
                outcomes.insert(found.is_some());
                let names = fs.list(Path::new("/")).unwrap();
                if !seen.insert((names, found.is_some(), images.digest(&choice) % 4)) {
                    continue;
                }
                // The operator may also decide to stay on FastLog.
                if seen.len() % 2 == 0 {
                    node.run_on_fastlog(&[]);
                }
                node.roll_back().unwrap();
                assert_eq!(node.store(old).unwrap().all_rows(), expected, "{}", moment.before);
            }
        }
        assert_eq!(outcomes.len(), 2);
    }
}
