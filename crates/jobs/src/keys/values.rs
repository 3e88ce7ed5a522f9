//! Reads a value from the place that its record names.

use std::cell::RefCell;
use std::io;
use std::path::PathBuf;

use crate::decode::Joined;
use crate::keys::Record;
use crate::model::{IoError, LogIndex};
use crate::rewind::chain::Chain;
use crate::store::StoreError;
use crate::store::servers::decoders::Decoder;
use crate::store::servers::keys::{StateFile, Value};
use crate::vfs::{OpenMode, VfsFile, read_exact_at};

/// The chunks of a request are joined up to this size. By default, no server accepts a twentieth of it.
pub(super) const JOINED_BYTES_MAX: usize = 32 << 20;

struct OpenState {
    file: Box<dyn VfsFile>,
    path: PathBuf,
    size_bytes: u64,
}

pub(super) struct Values {
    state: Option<OpenState>,
    decoder: Option<&'static Decoder>,
    /// The command that was read last. Keys that are next to each other were often written together.
    command: RefCell<(LogIndex, Vec<u8>)>,
}

impl Values {
    pub fn open(
        state: Option<&StateFile>,
        decoder: Option<&'static Decoder>,
    ) -> Result<Values, StoreError> {
        let open = |StateFile { fs, path }: &StateFile| {
            let failed = |error| IoError::new("open", path, error);
            let file = fs.open(path, OpenMode::Read).map_err(failed)?;
            let size_bytes = file.size().map_err(failed)?;
            Ok::<_, IoError>(OpenState { file, path: path.clone(), size_bytes })
        };
        Ok(Values { state: state.map(open).transpose()?, decoder, command: RefCell::default() })
    }

    pub fn state_bytes(&self) -> u64 {
        self.state.as_ref().map_or(0, |state| state.size_bytes)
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
                let state = self.state.as_ref().filter(|it| record.size_bytes <= it.size_bytes);
                let OpenState { file, path, .. } = state.ok_or_else(gone)?;
                let mut bytes = vec![0; size(record.size_bytes)];
                read_exact_at(file.as_ref(), *offset, &mut bytes)
                    .map_err(|error| IoError::new("read", path, error).at(*offset))?;
                Ok(bytes)
            }
            Value::InCommand { index, offset } => {
                let mut command = self.command.borrow_mut();
                if command.0 != *index {
                    *command = (*index, self.command_at(chain, *index)?.ok_or_else(gone)?);
                }
                let value =
                    command.1.get(size(*offset)..).and_then(|it| it.get(..size(record.size_bytes)));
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
        Ok(match self.decoder.and_then(|it| Joined::of(&entry, it, &read, JOINED_BYTES_MAX)) {
            Some(joined) => joined.payload,
            None => Some(entry.payload_bytes().to_vec()),
        })
    }
}
