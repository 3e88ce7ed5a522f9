//! The real libraries refuse a log behind a barrier, and their attempt harms no way out.
//! `tests/drills/barriers.py` shows the same for real servers.

use std::path::Path;

use raftlog::fastlog::{FastLog, Options};
use raftlog::vfs::os::OsFs;
use raftlog::vfs::sim::{Disk, Profile, SimFs};
use raftlog::vfs::{FileKind, Fs};
use raftlog_openraft::Postcard;

use super::cases::{CASES, FASTLOG, NODE, REDB};
use super::trial::{Command, Trial, flushed, is_barred};
use super::{files, sampling};

openraft::declare_raft_types!(Types: D = String, R = (), SnapshotData = std::io::Cursor<Vec<u8>>);
type Store = raftlog_openraft::LogStore<Types, Postcard>;

/// Whether the program opens the log at this path.
type Program = fn(&Path) -> bool;

fn opens(builder: raftlog_openraft::Builder<Store>) -> bool {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(builder.open()).is_ok()
}

const PROGRAMS: [(&str, &str, Program); 7] = [
    ("redb 5", REDB, |log| redb::Database::create(log).is_ok()),
    ("redb 2", REDB, |log| redb2::Database::create(log).is_ok()),
    ("FastLog", FASTLOG, |log| FastLog::on_disk(log, &Options::default()).is_ok()),
    ("the adapter for raft-rs", FASTLOG, |log| raftlog_raft_rs::LogStore::open(log).is_ok()),
    ("the adapter for openraft", FASTLOG, |log| opens(Store::builder(log))),
    ("the import of that adapter", FASTLOG, |log| {
        opens(Store::builder(log).import_redb(log.with_extension("")))
    }),
    ("FastLog in the place of redb", REDB, |log| {
        FastLog::on_disk(log, &Options::default()).is_ok()
    }),
];

/// Copies the directory `from`, with its empty directories.
fn transfer((source, from): (&dyn Fs, &Path), (target, to): (&dyn Fs, &Path)) {
    target.create_dir(to).unwrap();
    let found = source.walk(from, 1000).unwrap().into_iter();
    for (dir, _) in found.filter(|(_, it)| it.kind == FileKind::Dir) {
        target.create_dir(&to.join(dir.strip_prefix(from).unwrap())).unwrap();
    }
    let all = files::moved(&files::read(source, from.to_str().unwrap()), from, to);
    all.iter().for_each(|(path, bytes)| files::write(target, path, bytes));
}

/// The disk after `program` has tried to open `log`; `None` if it has succeeded.
fn after_attempt(disk: &Disk, log: &str, program: Program) -> Option<Disk> {
    let (temp, after) = (tempfile::tempdir().unwrap(), SimFs::new(Profile::StrictPosix));
    let node = temp.path().join(&NODE[1..]);
    transfer((&SimFs::on(disk.clone()), NODE.as_ref()), (&OsFs, &node));
    let has_opened = program(&temp.path().join(&log[1..]));
    transfer((&OsFs, &node), (&after, NODE.as_ref()));
    (!has_opened).then(|| flushed(&after.disk()))
}

#[test]
fn a_barrier_stops_redb_fastlog_and_the_adapters() {
    let mut attempts = [0; PROGRAMS.len()];
    for case in CASES.iter().filter(|it| ["to FastLog", "a new FastLog"].contains(&&*it.name)) {
        let mut trial = Trial::new(case, sampling());
        let moments = trial.run_well(&trial.start, Command::Execute).moments;
        // The first sync after each rename.
        for [_, (disk, _)] in moments.array_windows().filter(|[one, next]| !one.1 && next.1) {
            for ((name, log, program), count) in PROGRAMS.into_iter().zip(&mut attempts) {
                if is_barred(disk, log) {
                    let after = after_attempt(disk, log, program);
                    let after = after.unwrap_or_else(|| panic!("{}: {name} starts", case.name));
                    let verdict = trial.judge_state(&after, None);
                    assert_eq!(verdict, Ok(()), "{}, after {name}", case.name);
                    *count += 1;
                }
            }
        }
    }
    assert!(attempts.iter().all(|count| *count > 0), "{attempts:?}");
}
