//! Runs the application of `tests/embedding/own_store` on SQLite and on sled.

#[path = "../../../../embedding/own_store/application.rs"]
mod application;
#[path = "progress.rs"]
mod progress;
#[path = "../../../../embedding/own_store/stores.rs"]
mod stores;

use std::fs;
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Mutex};

use raftlog_vfs::Fs;
use rusqlite::{Connection, OptionalExtension};

use application::{Application, FIRST, LIBRARIES, Round, SECOND, assert_exact_rollbacks};
use stores::{CLUSTER_ID, Database, OwnStore, Row, TABLES};

fn open_sqlite(_: &Arc<dyn Fs>, path: &Path) -> Result<OwnStore, String> {
    let connection = Connection::open(path).map_err(|error| error.to_string())?;
    let create =
        |table| format!("CREATE TABLE IF NOT EXISTS {table} (key INTEGER PRIMARY KEY, value);");
    let setup = format!("PRAGMA journal_mode = WAL; {}", TABLES.map(create).concat());
    connection.execute_batch(&setup).map_err(|error| error.to_string())?;
    Ok(OwnStore(Arc::new(Mutex::new(connection))))
}

impl Database for Mutex<Connection> {
    fn rows(&self, table: &str, keys: Range<u64>) -> Vec<Row> {
        let connection = self.lock().unwrap();
        let query = format!("SELECT * FROM {table} WHERE key >= ? AND key < ? ORDER BY key");
        let mut query = connection.prepare_cached(&query).unwrap();
        query
            .query_map([keys.start, keys.end], |row| row.try_into())
            .unwrap()
            .map(Result::unwrap)
            .collect()
    }

    fn write(&self, table: &str, removed: Range<u64>, rows: Vec<Row>) {
        let mut connection = self.lock().unwrap();
        let write = connection.transaction().unwrap();
        let delete = format!("DELETE FROM {table} WHERE key >= ? AND key < ?");
        write.execute(&delete, [removed.start, removed.end]).unwrap();
        let insert = format!("REPLACE INTO {table} VALUES (?, ?)");
        for row in rows {
            write.prepare_cached(&insert).unwrap().execute(row).unwrap();
        }
        write.commit().unwrap();
    }

    fn last_entry(&self) -> Option<Row> {
        let query = "SELECT * FROM logs ORDER BY key DESC LIMIT 1";
        self.lock().unwrap().query_row(query, [], |row| row.try_into()).optional().unwrap()
    }
}

fn open_sled(_: &Arc<dyn Fs>, path: &Path) -> Result<OwnStore, String> {
    // A thread of sled may hold the lock a little longer than the last handle.
    if let Ok(file) = fs::File::open(path.join("db")) {
        file.lock().unwrap();
    }
    Ok(OwnStore(Arc::new(sled::open(path).map_err(|error| error.to_string())?)))
}

impl Database for sled::Db {
    fn rows(&self, table: &str, keys: Range<u64>) -> Vec<Row> {
        let rows =
            self.open_tree(table).unwrap().range(keys.start.to_be_bytes()..keys.end.to_be_bytes());
        rows.map(Result::unwrap)
            .map(|(key, row)| (u64::from_be_bytes(key[..].try_into().unwrap()), row.to_vec()))
            .collect()
    }

    fn write(&self, table: &str, removed: Range<u64>, rows: Vec<Row>) {
        let mut batch = sled::Batch::default();
        for (key, _) in self.rows(table, removed) {
            batch.remove(&key.to_be_bytes());
        }
        for (key, row) in rows {
            batch.insert(&key.to_be_bytes(), row);
        }
        self.open_tree(table).unwrap().apply_batch(batch).unwrap();
        self.flush().unwrap();
    }
}

#[test]
fn sqlite_gets_every_row_back() {
    LIBRARIES.into_iter().for_each(|library| assert_exact_rollbacks(library, open_sqlite));
}

#[test]
fn sled_gets_every_row_back() {
    LIBRARIES.into_iter().for_each(|library| assert_exact_rollbacks(library, open_sled));
}

#[test]
fn a_killed_state_machine_keeps_the_writes_in_its_write_ahead_log() {
    for library in LIBRARIES {
        let dir = tempfile::tempdir().unwrap();
        let node = Application::new(library, open_sqlite, dir.path().join("raft.db"));
        let node = Application { is_shared: true, ..node };
        node.run_on_old_store(&FIRST);
        node.run_on_fastlog(&[SECOND]);
        let files = ["raft.state", "raft.state-wal"].map(|name| dir.path().join(name));
        let running = node.store(&files[0]).unwrap();
        running.put(CLUSTER_ID, vec![7]);
        let killed = files.map(|path| (fs::read(&path).unwrap(), path));
        assert!(node.roll_back().is_err(), "the state machine is open");
        drop(running);
        for (bytes, path) in killed {
            fs::write(path, bytes).unwrap();
        }
        node.roll_back().unwrap();
        assert_eq!(node.store(&node.old).unwrap().get(CLUSTER_ID), Some(vec![7]));
    }
}

/// The peak resident memory of the whole process while `work` runs, which includes that of SQLite. The
/// pages of the program itself are left out, because kernels differ in how many of them they map.
fn peak_mib(work: impl FnOnce()) -> u64 {
    fs::write("/proc/self/clear_refs", "5").unwrap();
    work();
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let kib = |name: &str| {
        let value = status.split_whitespace().skip_while(|word| *word != name).nth(1);
        value.unwrap().parse::<u64>().unwrap()
    };
    (kib("VmHWM:") - kib("RssFile:")).div_ceil(1024)
}

#[test]
#[ignore = "measures the whole process, so it must run alone"]
fn a_gigabyte_moves_in_64_mib() {
    let payload_bytes = std::env::var("ENTRY_BYTES").map_or(1000, |it| it.parse().unwrap());
    let count = 2_000_000 / payload_bytes as u64;
    for library in LIBRARIES {
        let dir = tempfile::tempdir().unwrap();
        let node = Application::new(library, open_sqlite, dir.path().join("raft.db"));
        for commit in (1..=500).map(|round| round * count) {
            let entries = commit + 1 - count..commit + 1;
            node.run_on_old_store(&Round { entries, payload_bytes, commit, ..FIRST });
        }
        let import = peak_mib(|| node.run_on_fastlog(&[]));
        // The export must copy and compare one half of the log, and append the other.
        let imported = node.store(&dir.path().join("raft.db.imported")).unwrap();
        imported.0.write("logs", 250 * count..stores::ALL_KEYS.end, Vec::new());
        imported.0.write("meta", stores::ALL_KEYS, Vec::new());
        drop(imported);
        let export = peak_mib(|| node.roll_back().unwrap());
        println!(
            "{library:?}, entries of {payload_bytes} bytes: import {import} MiB, export {export} MiB"
        );
        assert!(import.max(export) < 64);
    }
}
