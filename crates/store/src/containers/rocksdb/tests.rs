//! Tests the reader on databases that RocksDB wrote with random operations. The expected rows are
//! what RocksDB itself read back.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use super::*;
use raftlog_model::bytes::crc32;
use raftlog_vfs::os::OsFs;
use raftlog_vfs::sim::{FaultPlan, Profile, ReadNo, SimFs};
use raftlog_vfs::{OpenMode, Vfs};
use tempfile::TempDir;

/// The databases, and the rows that RocksDB read from each. Each line contains the column family,
/// the key, the length of the value and its CRC-32.
fn databases() -> (TempDir, Vec<(PathBuf, String)>) {
    let dir = tempfile::tempdir().unwrap();
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fixtures/rocksdb");
    let packed = fs::File::open(fixtures.join("lives.tar.gz")).unwrap();
    tar::Archive::new(flate2::read::GzDecoder::new(packed)).unpack(dir.path()).unwrap();
    let paths = fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path());
    let databases = paths.filter(|path| path.is_dir());
    let databases =
        databases.map(|path| (path.clone(), fs::read_to_string(path.with_extension("want"))));
    let databases: Vec<_> = databases.map(|(path, rows)| (path, rows.unwrap())).collect();
    assert_eq!(databases.len(), 7);
    (dir, databases)
}

fn open(dir: &Path) -> Database {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    Database::open(&fs, dir, &|_| Some(&[])).unwrap()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Formats a row as a line of a `.want` file.
fn line(family: &str, row: &Row) -> String {
    let (key, value) = (hex(&row.key), row.value());
    format!("{family} {key} {} {:08x}\n", value.len(), crc32(value))
}

#[test]
fn rows_match_rocksdb_in_all_table_formats() {
    let (_dir, databases) = databases();
    for (path, expected) in databases {
        let database = open(&path);
        assert_eq!(database.faults(), [], "{path:?}");
        let mut found = String::new();
        for family in ["default", "logs", "meta"] {
            for row in database.rows(family, b"", None) {
                found += &line(family, &row.unwrap());
            }
        }
        assert!(found == expected, "{path:?}");
        let (faults, bytes, blocks) = database.check(&mut |_| ControlFlow::Continue(())).unwrap();
        assert_eq!(faults, [], "{path:?}");
        assert!(bytes > 1000 && blocks > 5, "{path:?}: {bytes} bytes, {blocks} blocks");
    }
}

#[test]
fn rows_can_be_read_in_any_key_range() {
    let (_dir, databases) = databases();
    for (path, expected) in databases {
        let database = open(&path);
        let rows = database.rows("logs", b"", None).map(|row| row.unwrap().key);
        let keys: Vec<Vec<u8>> = rows.collect();
        assert_eq!(keys.len(), expected.lines().filter(|line| line.starts_with("logs")).count());
        // Most keys in `logs` are numbers below 620. `seeking` is a single iterator that seeks to
        // each key in turn.
        let (mut seeking, mut last) = (database.rows("logs", b"", None), Vec::new());
        for number in (0..620u64).step_by(31) {
            let key = number.to_be_bytes();
            let next = keys.iter().find(|known| known.as_slice() >= &key[..]);
            let from = database.rows("logs", &key, None).next().map(|row| row.unwrap().key);
            assert_eq!(from.as_ref(), next, "{path:?} from {number}");
            seeking.seek(&key);
            let jumped = seeking.next().map(|row| row.unwrap().key);
            let wanted = keys.iter().find(|known| known.as_slice() >= &key[..] && **known > last);
            assert_eq!(jumped.as_ref(), wanted, "{path:?} on to {number}");
            last = jumped.unwrap_or(last);
            let end = (number + 20).to_be_bytes();
            let within = database.rows("logs", &key, Some(&end)).count();
            let wanted = keys.iter().filter(|known| (&key[..]..&end[..]).contains(&&known[..]));
            assert_eq!(within, wanted.count(), "{path:?} from {number} on");
            let row = database.row("logs", &key).unwrap();
            assert_eq!(row.is_some(), keys.iter().any(|known| known.as_slice() == key));
        }
    }
}

#[test]
fn damage_to_a_table_does_not_bring_back_replaced_rows() {
    let (_dir, databases) = databases();
    for (path, expected) in databases {
        // The expected lines, by column family and key.
        let rows: BTreeMap<&str, &str> =
            expected.lines().map(|line| (line.rsplitn(3, ' ').last().unwrap(), line)).collect();
        let files = fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path());
        for file in files.filter(|file| file.extension().is_some_and(|suffix| suffix == "sst")) {
            let sound = fs::read(&file).unwrap();
            for at in (0..sound.len()).step_by(sound.len() / 2 + 1) {
                let mut damaged = sound.clone();
                damaged[at] ^= 0x10;
                fs::write(&file, &damaged).unwrap();
                let database = open(&path);
                let mut is_reported = !database.faults().is_empty();
                let mut read = 0;
                for family in ["default", "logs", "meta"] {
                    for row in database.rows(family, b"", None) {
                        let Ok(row) = row else {
                            is_reported = true;
                            continue;
                        };
                        let found = line(family, &row);
                        let key = found.rsplitn(3, ' ').last().unwrap();
                        assert_eq!(rows.get(key).copied(), Some(found.trim_end()), "{file:?} {at}");
                        read += 1;
                    }
                }
                is_reported |=
                    !database.check(&mut |_| ControlFlow::Continue(())).unwrap().0.is_empty();
                // Some bytes at the end of tables in older formats are unused. Damage to them need
                // not be reported, as long as all rows are still read.
                let is_complete = read == rows.len();
                assert!(
                    read > 0 && (is_reported || is_complete),
                    "the damage at byte {at} of {file:?} was not reported"
                );
            }
            fs::write(&file, &sound).unwrap();
        }
    }
}

/// The expected results are what RocksDB itself did with this database. When the second write-ahead
/// log was damaged, RocksDB opened the database and kept the rows that precede the damage. When the
/// first log was damaged, RocksDB failed with "SST file is ahead of WALs in CF logs".
#[test]
fn a_damaged_log_ends_at_the_damage_and_prevents_a_start_if_a_table_is_newer() {
    let (_dir, databases) = databases();
    let database_named =
        |name: &str| databases.iter().find(|(path, _)| path.ends_with(name)).unwrap().0.clone();
    let path = database_named("one-family-flushed");
    let logs = |path: &Path| {
        let files = fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path());
        let mut logs: Vec<_> =
            files.filter(|file| file.extension().is_some_and(|end| end == "log")).collect();
        logs.sort();
        logs
    };
    let damage = |file: &Path| {
        let mut bytes = fs::read(file).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 0x40;
        fs::write(file, bytes).unwrap();
    };
    let [first, second] = &logs(&path)[..] else { panic!("two logs") };
    let sound = fs::read(second).unwrap();
    // RocksDB may reuse (recycle) an old log file. Change the type of the first record, so that it
    // looks like a leftover from the file's earlier use.
    let mut recycled = sound.clone();
    recycled[6] = 7;
    fs::write(second, &recycled).unwrap();
    assert_eq!(open(&path).faults().first().map(|fault| fault.code), Some(Code::DAMAGE));
    fs::write(second, &sound).unwrap();
    damage(second);
    let database = open(&path);
    let codes: Vec<Code> = database.faults().iter().map(|fault| fault.code).collect();
    assert_eq!((codes, database.is_refused()), (vec![Code::DAMAGE], false));
    let rows = database.rows("logs", b"", None).count();
    // Each of the two logs has 200 rows.
    assert!((201..400).contains(&rows), "{rows}");
    fs::write(second, sound).unwrap();
    damage(first);
    let database = open(&path);
    assert!(database.is_refused());
    let texts: Vec<String> = database.faults().iter().map(ToString::to_string).collect();
    assert!(texts.iter().any(|text| text.contains("SST file is ahead of WALs")), "{texts:?}");
}

#[test]
fn an_unreadable_info_log_is_skipped() {
    let fs = SimFs::new(Profile::StrictPosix);
    for (name, family) in [("/LOG", "[meta] (ID 1)"), ("/LOG.old.1", "[logs] (ID 2)")] {
        let file = fs.open(Path::new(name), OpenMode::CreateNew).unwrap();
        file.write_at(0, format!("Created column family {family}\n").as_bytes()).unwrap();
    }
    let files = Files::list(&fs, Path::new("/")).unwrap();
    fs.set_faults(FaultPlan::new().at_read(ReadNo(0)));
    assert_eq!(files.families_in_info_logs(&fs), BTreeMap::from([(2, "logs".to_owned())]));
    assert_eq!(fs.faults_hit(), 1);
}
