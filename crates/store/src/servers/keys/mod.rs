//! Reads the keys in a server's state without the server, and applies later entries to them.
//!
//! A server describes itself with a [`KeyReader`]. The reader loads a state into [`Keys`], and returns a
//! [`Machine`] that applies requests as the server does. Values stay in the state's file or in the log: a
//! [`Record`] only says where.

mod batch;
mod changes;
mod doubt;
mod gaps;
mod record;
mod run;
mod set;
mod table;
pub mod typed_records;

use std::collections::BTreeMap;
use std::ops::{ControlFlow, RangeInclusive};
use std::path::PathBuf;
use std::sync::Arc;

use crate::api::StoreError;
pub use changes::Changes;
pub use doubt::{Cause, Doubt, Truth};
use raftlog_model::{Entry, LogIndex};
use raftlog_vfs::Fs;
pub use record::{Record, Undecided, Value};
pub use run::Scratch;
pub use set::{Keys, Selection, Span};

/// Is called with the number of bytes that were read, and may stop the work.
pub type Progress<'p> = dyn FnMut(u64) -> ControlFlow<()> + 'p;

/// Reads the bytes of a value.
pub type ReadValue<'r> = dyn Fn(&Record) -> Result<Vec<u8>, StoreError> + 'r;

/// See [`KeyReader::load`].
pub type Load =
    fn(&Start<'_>, &mut Keys, &mut Progress<'_>) -> Result<Box<dyn Machine>, StoreError>;

/// See [`KeyReader::alias`].
pub type Alias = fn(&[u8]) -> Option<&[u8]>;

/// Finds the part of a key that names its namespace.
pub type NamespaceOf = fn(&[u8]) -> Option<&[u8]>;

/// Finds the point in a state's own history that precedes an entry. The search begins at the [`Start`].
pub type EarlierPoint =
    fn(&Start<'_>, LogIndex, &mut Progress<'_>) -> Result<Option<Past>, StoreError>;

/// How the state of one server is read.
pub struct KeyReader {
    pub content: Content,
    /// What [`Record::changed`] counts, such as "revision". `None` if the server records no such number.
    pub change_unit: Option<&'static str>,
    /// Whether a file is a state of this server. Several servers save theirs in the same kind of archive.
    pub is_own_state: fn(&StateFile) -> bool,
    /// Where a data directory may have its state or its snapshots.
    pub state_paths: &'static [&'static str],
    /// Passes the keys of a state to [`Keys::load`]. Damage goes to [`Keys::doubt_all`].
    pub load: Load,
    /// Whether its machine applies requests. If not, only the states themselves can be read.
    pub replays: bool,
    /// If its state keeps earlier values: finds the last point before an entry at which they can be read.
    pub earlier_point: Option<EarlierPoint>,
    /// `None` unless its keys can be written back.
    pub restore: Option<&'static Restore>,
    /// Set if its snapshot is a list of typed records.
    pub records: Option<&'static typed_records::RecordKinds>,
    /// If users know a key by another name than that under which it is stored: that name.
    pub alias: Option<Alias>,
}

/// What the rows of a state are.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Content {
    /// Keys with their values.
    Values,
    /// Keys with the sizes of their values. The sentence says why there are no values.
    Sizes(&'static str),
    /// Kinds of records, each with its count and its total size. The sentence says why there are no values.
    Kinds(&'static str),
}

/// The file with a state: a database, or the unpacked `state.bin` of a snapshot.
#[derive(Clone)]
pub struct StateFile {
    pub fs: Arc<dyn Fs>,
    pub path: PathBuf,
}

/// An entry, and the revision that a state had after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point {
    pub index: LogIndex,
    pub revision: u64,
}

/// What the history in a state shows about the moment before an entry.
#[derive(Clone, Copy)]
pub struct Past {
    /// The last point up to that moment at which all keys can be read.
    pub point: Option<Point>,
    /// This revision was certainly written by then.
    pub reached_revision: u64,
}

/// The history that a state keeps.
#[derive(Clone)]
pub struct Revisions {
    pub readable: RangeInclusive<u64>,
    /// If one key is selected: its newest revisions, each with whether it is a deletion.
    pub of_key: BTreeMap<u64, bool>,
    /// The readable revision before the deletions with which the history of the selected keys ends.
    pub before_deletion: Option<u64>,
}

/// Where a replay begins.
pub struct Start<'s> {
    /// `None` for the state before the first entry.
    pub file: Option<&'s StateFile>,
    /// The last entry whose effect is loaded.
    pub index: LogIndex,
    /// Set if the file is to be read as it was at an earlier [`Point`].
    pub revision: Option<u64>,
    /// All entries after `index`, also those that will not be applied.
    pub later: &'s dyn Fn() -> Box<dyn Iterator<Item = Entry> + 's>,
}

/// A command of the log. The chunks of a large one are joined, and it has the index of the last.
pub struct Command<'c> {
    pub index: LogIndex,
    pub payload: &'c [u8],
    /// Whether the server has applied it as it stands here.
    pub is_applied: Truth,
    pub read_value: &'c ReadValue<'c>,
}

impl Command<'_> {
    /// A record for `value`, which must be a part of the payload.
    pub(crate) fn record_of(&self, value: &[u8]) -> Record {
        let offset = value.as_ptr().addr().saturating_sub(self.payload.as_ptr().addr()) as u64;
        let place = match value {
            [] => Value::Bytes(Vec::new()),
            _ => Value::InCommand { index: self.index, offset },
        };
        Record { entry: Some(self.index), ..Record::new(place, value.len() as u64) }
    }

    /// Says that raftlog cannot tell how this command has ended.
    pub(crate) fn maybe(&self, cause: Cause) -> Truth {
        Truth::Maybe(Doubt { entry: self.index, cause })
    }
}

/// What a server keeps beside its keys, and needs to apply a command.
pub trait Machine {
    /// # Errors
    /// When a value or a temporary file cannot be read or written.
    fn apply(&mut self, command: &Command<'_>, keys: &mut Keys) -> Result<(), StoreError>;

    /// Is called after a gap that ends with the entry `start.index`, which may have changed all that the machine
    /// knows. `start.file` is a later state, if the log has every entry up to one.
    ///
    /// # Errors
    /// As [`Machine::apply`].
    fn resume(&mut self, _start: &Start<'_>) -> Result<(), StoreError> {
        Ok(())
    }

    /// As [`Machine::resume`], but assumes that the gap has not changed which writes the server refuses.
    ///
    /// # Errors
    /// As [`Machine::apply`].
    fn resume_with_same_rules(&mut self, start: &Start<'_>) -> Result<(), StoreError> {
        self.resume(start)
    }

    /// Whether the server deletes the keys of this holder when the holder ends.
    fn deletes_keys_of(&self, _holder: &str) -> bool {
        true
    }

    /// The history in the loaded state, if it keeps one.
    fn revisions(&self) -> Option<&Revisions> {
        None
    }

    /// Is called after the last command.
    ///
    /// # Errors
    /// As [`Machine::apply`].
    fn finish(&mut self, _keys: &mut Keys) -> Result<(), StoreError> {
        Ok(())
    }

    /// The revision of the keys, if the server counts one and it is known.
    fn revision(&self) -> Option<u64> {
        None
    }
}

/// A key with all that is needed to write it back.
pub struct Item<'i> {
    pub key: &'i [u8],
    pub record: &'i Record,
    pub value: &'i [u8],
}

/// A key and its value, as two words of a shell script.
pub struct Arguments {
    pub words: String,
    /// Whether the key needs a request of its own.
    pub is_alone: bool,
}

/// The keys and values of one transaction have at most this size. With its encoding, the request is then below
/// the default limits of Consul (512 KiB) and etcd (1.5 MiB).
pub const TRANSACTION_BYTES_MAX: usize = 256 << 10;

/// How keys get back into a running server.
pub struct Restore {
    /// What [`Record::holder`] names, such as "lease".
    pub holder: &'static str,
    /// Why a key may have another holder than its record names, or none.
    pub holder_doubt: fn(&Record) -> Option<Doubt>,
    /// The server's client and its environment, as a comment of a shell script.
    pub about_client: &'static str,
    /// Defines the shell function `transact KEY VALUE...`, which writes all its keys or none. Unless `$mode` is
    /// `overwrite`, it fails if keys exist, and sets `$present` to their positions, from 1. If `$mode` is `check`,
    /// it writes nothing.
    pub functions: &'static str,
    /// The arguments of `transact` for a key, or why it cannot write the key.
    pub arguments: fn(&Item<'_>) -> Result<Arguments, &'static str>,
    /// The environment variable from which the client takes the server's address.
    pub address_variable: &'static str,
    /// Defines the shell functions `erase KEYS` and `version KEYS`, which may use those of `functions`. The
    /// second is for a single key, and prints a word that changes with each write or deletion of it.
    pub erase_function: &'static str,
    /// The argument of `erase` for these keys, or why it cannot delete them.
    pub erase_argument: fn(Span<'_>) -> Result<String, &'static str>,
    /// The key in the JSON of the server's own tools, or why that cannot hold it.
    pub json: fn(&Item<'_>) -> Result<serde_json::Value, &'static str>,
    /// Whether the server's own tool can import a key from that JSON.
    pub is_importable: fn(&[u8]) -> bool,
    /// If its keys may be objects of Kubernetes: the namespace to which a key belongs.
    pub namespace_of: Option<NamespaceOf>,
}
