//! Reads a value from the state file or the entry to which its record points.

use std::cell::RefCell;
use std::io;
use std::ops::Range;
use std::path::PathBuf;

use raftlog_model::{Entry, IoError, LogIndex};
use raftlog_store::StoreError;
use raftlog_store::servers::decoders::Decoder;
use raftlog_store::servers::keys::{Record, StateFile, Value};
use raftlog_vfs::{OpenMode, VfsFile, read_exact_at};

use crate::decode::Joined;
use crate::rewind::chain::Chain;

/// The chunks of a request are joined up to this size. By default, no server accepts a twentieth of
/// it.
pub(crate) const JOINED_BYTES_MAX: usize = 32 << 20;

struct OpenState {
    file: Box<dyn VfsFile>,
    path: PathBuf,
    offsets: Range<u64>,
}

pub(crate) struct Values {
    /// The offsets of each file follow those of the previous file.
    states: Vec<OpenState>,
    pub decoder: Option<&'static Decoder>,
    /// The command that was read last. Keys that are next to each other were often written
    /// together.
    command: RefCell<(LogIndex, Vec<u8>)>,
}

impl Values {
    pub fn new(decoder: Option<&'static Decoder>) -> Values {
        Values { states: Vec::new(), decoder, command: RefCell::default() }
    }

    /// Returns the offsets under which the bytes of this file are found.
    pub fn add_state(&mut self, state: &StateFile) -> Result<Range<u64>, StoreError> {
        let StateFile { fs, path } = state;
        let failed = |error| IoError::new("open", path, error);
        let file = fs.open(path, OpenMode::Read).map_err(failed)?;
        let start = self.states.last().map_or(0, |last| last.offsets.end);
        let offsets = start..start.saturating_add(file.size().map_err(failed)?);
        self.states.push(OpenState { file, path: path.clone(), offsets: offsets.clone() });
        Ok(offsets)
    }

    /// Caches `entry`, so that reading its values next does not search the log for it.
    pub fn keep(&self, entry: &Entry) {
        if self.decoder.and_then(|decoder| decoder.chunk(entry)).is_none() {
            self.command.replace((entry.index, entry.payload_bytes().to_vec()));
        }
    }

    pub fn read(&self, chain: &Chain<'_>, record: &Record) -> Result<Vec<u8>, StoreError> {
        let size = |bytes| usize::try_from(bytes).unwrap_or(usize::MAX);
        let gone = || {
            let error = io::Error::other("a value is no longer at its original position");
            IoError::new("read", &chain.node.name, error).into()
        };
        match &record.value {
            Value::Bytes(bytes) => Ok(bytes.clone()),
            Value::InState(offset) => {
                let state = self.states.iter().rfind(|state| state.offsets.start <= *offset);
                let state = state.filter(|state| record.size_bytes <= state.offsets.end);
                let OpenState { file, path, offsets } = state.ok_or_else(gone)?;
                let offset = offset - offsets.start;
                let mut bytes = vec![0; size(record.size_bytes)];
                read_exact_at(file.as_ref(), offset, &mut bytes)
                    .map_err(|error| IoError::new("read", path, error).at(offset))?;
                Ok(bytes)
            }
            Value::InCommand { index, offset } => {
                let mut command = self.command.borrow_mut();
                if command.0 != *index {
                    *command = (*index, self.command_at(chain, *index)?.ok_or_else(gone)?);
                }
                let value = command
                    .1
                    .get(size(*offset)..)
                    .and_then(|rest| rest.get(..size(record.size_bytes)));
                value.map(<[u8]>::to_vec).ok_or_else(gone)
            }
        }
    }

    fn command_at(
        &self,
        chain: &Chain<'_>,
        index: LogIndex,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let Some(entry) = chain.entry(index)? else { return Ok(None) };
        let read = |index| chain.entry(index).ok()?;
        Ok(
            match self
                .decoder
                .and_then(|decoder| Joined::of(&entry, decoder, &read, JOINED_BYTES_MAX))
            {
                Some(joined) => joined.payload,
                None => Some(entry.payload_bytes().to_vec()),
            },
        )
    }
}
