//! The redb log store for openraft 0.10, in postcard.

use std::io::{Error, Result};
use std::ops::RangeBounds;

use openraft10::RaftLogReader;
use openraft10::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft10::type_config::alias::{EntryOf, LogIdOf, VoteOf};

use super::Types;
use crate::tables::{RedbLog, get, set};

type Entry = EntryOf<Types>;
type LogId = LogIdOf<Types>;

fn decode(row: &[u8]) -> Result<Entry> {
    postcard::from_bytes(row).map_err(Error::other)
}

impl RaftLogReader<Types> for RedbLog {
    async fn try_get_log_entries<R: RangeBounds<u64> + Send>(
        &mut self,
        range: R,
    ) -> Result<Vec<Entry>> {
        self.rows(range).map_err(Error::other)?.iter().map(|row| decode(row)).collect()
    }

    async fn read_vote(&mut self) -> Result<Option<VoteOf<Types>>> {
        get(self, "vote").map_err(Error::other)
    }
}

impl RaftLogStorage<Types> for RedbLog {
    type LogReader = RedbLog;

    async fn get_log_reader(&mut self) -> RedbLog {
        self.clone()
    }

    async fn get_log_state(&mut self) -> Result<LogState<Types>> {
        let last_purged_log_id = get(self, "last_purged").map_err(Error::other)?;
        let last_log_id = match self.last_row().map_err(Error::other)? {
            Some((_, row)) => Some(decode(&row)?.log_id),
            None => last_purged_log_id,
        };
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> Result<()> {
        set(self, "vote", vote).map_err(Error::other)
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<()> {
        let Some(committed) = committed else { return Ok(()) };
        set(self, "committed", &committed).map_err(Error::other)
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>> {
        get(self, "committed").map_err(Error::other)
    }

    async fn append<I: IntoIterator<Item = Entry> + Send>(
        &mut self,
        entries: I,
        done: IOFlushed<Types>,
    ) -> Result<()> {
        self.write(|logs, _| {
            for entry in entries {
                logs.insert(entry.log_id.index(), &*postcard::to_stdvec(&entry)?)?;
            }
            Ok(())
        })
        .map_err(Error::other)?;
        done.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<()> {
        let first = last.map_or(0, |last| last.index() + 1);
        self.write(|logs, _| Ok(logs.retain_in(first.., |_, _| false)?)).map_err(Error::other)
    }

    async fn purge(&mut self, last: LogId) -> Result<()> {
        self.write(|logs, meta| {
            logs.retain_in(..=last.index(), |_, _| false)?;
            meta.insert("last_purged", &*postcard::to_stdvec(&last)?)?;
            Ok(())
        })
        .map_err(Error::other)
    }
}
