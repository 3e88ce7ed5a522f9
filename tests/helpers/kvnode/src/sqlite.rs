//! A state machine in SQLite. A killed node leaves its latest writes in the file with the suffix `-wal`.

use std::path::Path;

use anyhow::{Result, ensure};
use rusqlite::Connection;

use crate::machine::State;

pub struct Sqlite(Connection);

impl Sqlite {
    pub fn open(path: &Path) -> Result<Sqlite> {
        let connection = Connection::open(path)?;
        // With frequent checkpoints, even a short run has data in both files.
        connection.execute_batch(
            "PRAGMA journal_mode = WAL;
             PRAGMA synchronous = OFF;
             PRAGMA wal_autocheckpoint = 40;
             CREATE TABLE IF NOT EXISTS keys (key TEXT PRIMARY KEY);
             CREATE TABLE IF NOT EXISTS records (name TEXT PRIMARY KEY, value BLOB);",
        )?;
        let verdict: String =
            connection.query_row("PRAGMA integrity_check", [], |row| row.get(0))?;
        ensure!(verdict == "ok", "the database is malformed: {verdict}");
        Ok(Sqlite(connection))
    }

    pub fn read(&self) -> Result<State> {
        let mut keys = self.0.prepare("SELECT key FROM keys")?;
        let mut records = self.0.prepare("SELECT name, value FROM records")?;
        Ok(State {
            keys: keys.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?,
            records: records
                .query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?
                .collect::<Result<_, _>>()?,
        })
    }

    pub fn write(&mut self, changes: &State) -> Result<()> {
        let transaction = self.0.transaction()?;
        for key in &changes.keys {
            transaction.execute("INSERT OR IGNORE INTO keys VALUES (?)", [key])?;
        }
        for record in &changes.records {
            transaction.execute("INSERT OR REPLACE INTO records VALUES (?, ?)", record)?;
        }
        Ok(transaction.commit()?)
    }
}
