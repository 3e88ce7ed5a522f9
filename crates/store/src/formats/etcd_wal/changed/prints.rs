//! Fingerprints of the newest rows of the store, and of the newest puts in the log.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use xxhash_rust::xxh3::xxh3_64;

use crate::api::{StoreError, indexes};
use crate::formats::etcd_wal::changed::ValueCheck;
use crate::formats::etcd_wal::db::Database;
use crate::formats::etcd_wal::past::is_put;
use crate::formats::etcd_wal::request::{Operation, bytes_in, number_in, operations};
use crate::formats::etcd_wal::values::Change;
use raftlog_model::EntryKind;

/// So many rows are kept, and as many puts. Each list then takes 16 MiB.
pub const PRINTS_MAX: usize = 1 << 20;
/// Entries between two chances to cancel.
const PROGRESS_ENTRIES: u32 = 256;

// Fields of `InternalRaftRequest`, of its header and of an `AlarmRequest`.
const ALARM: u64 = 10;
const HEADER: u64 = 100;
const AUTH_DISABLE: u64 = 1011;
const USER: u64 = 2;
const AUTH_REVISION: u64 = 3;
const ACTION: u64 = 1;
/// The action that clears an alarm.
const DEACTIVATE: u64 = 2;

/// The hashes of a key and of its value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Print {
    pub key: u32,
    pub value: u32,
}

impl Print {
    pub fn of(key: &[u8], value: &[u8]) -> Print {
        let hash = |bytes| (xxh3_64(bytes) >> 32) as u32;
        Print { key: hash(key), value: hash(value) }
    }
}

#[derive(Clone, Copy)]
pub struct Row {
    pub print: Print,
    /// How many revisions follow it.
    age: u32,
    pub is_deletion: bool,
}

/// The newest rows, collected while the pages of the store are checked.
#[derive(Default)]
pub struct Rows {
    pub(super) list: VecDeque<Row>,
    newest_revision: u64,
    /// An entry makes at most one revision, so older rows are from before the log.
    entry_count: u64,
}

impl Rows {
    pub fn new(newest_revision: u64, entry_count: u64) -> Rows {
        Rows { list: VecDeque::new(), newest_revision, entry_count }
    }

    pub fn see(&mut self, revision: u64, change: &Change<'_>) {
        let age = self.newest_revision.checked_sub(revision).filter(|age| *age < self.entry_count);
        if let Some(age) = age.and_then(|age| u32::try_from(age).ok()) {
            let print = Print::of(change.key, change.value);
            push_bounded(&mut self.list, Row { print, age, is_deletion: change.revision == 0 });
        }
    }

    pub(super) fn revision_of(&self, row: Row) -> u64 {
        self.newest_revision.saturating_sub(row.age.into())
    }
}

/// Whether etcd has carried out a put. The log holds refused ones too, and does not mark them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Success {
    /// No condition, lease, alarm or permission can have stopped it.
    Certain,
    /// It swaps a value that the client has just read, as Kubernetes does.
    Likely,
    Unknown,
}

#[derive(Clone, Copy)]
pub struct Put {
    pub print: Print,
    /// How many applied entries follow its own.
    pub age: u32,
    pub success: Success,
    /// Whether it has `ignore_value`.
    pub keeps_value: bool,
}

fn push_bounded<T>(list: &mut VecDeque<T>, item: T) {
    if list.len() == PRINTS_MAX {
        list.pop_front();
    }
    list.push_back(item);
}

/// What makes etcd refuse writes after the last applied entry.
struct Restrictions {
    has_alarm: bool,
    /// The revision of the users and roles, if authentication is enabled.
    auth_revision: Option<u64>,
}

impl Restrictions {
    fn of(database: &Database) -> Result<Restrictions, StoreError> {
        let has_auth = database.rows_of("auth")?.contains(&(b"authEnabled".to_vec(), vec![1]));
        let revision = database.number("auth", "authRevision")?.unwrap_or(u64::MAX);
        let has_alarm = !database.rows_of("alarm")?.is_empty();
        Ok(Restrictions { has_alarm, auth_revision: has_auth.then_some(revision) })
    }

    fn success_of(&self, request: &[u8], operations: &[Operation<'_>]) -> Success {
        // Even root is refused with a token from before the last change of a user or role.
        let is_permitted = self.auth_revision.is_none_or(|revision| {
            let header = bytes_in(request, HEADER).unwrap_or_default();
            bytes_in(header, USER) == Some(b"root".as_slice())
                && number_in(header, AUTH_REVISION) == revision
        });
        match operations {
            _ if self.has_alarm || !is_permitted => Success::Unknown,
            [Operation::Put { lease: 0, needs_key: false, .. }] if is_put(request) => {
                Success::Certain
            }
            [Operation::Compare(_, 1..), ..] => Success::Likely,
            _ => Success::Unknown,
        }
    }
}

fn lifts_restriction(request: &[u8]) -> bool {
    bytes_in(request, AUTH_DISABLE).is_some()
        || bytes_in(request, ALARM).is_some_and(|alarm| number_in(alarm, ACTION) == DEACTIVATE)
}

/// The newest applied puts, oldest first. `None` if `progress` has stopped the reading.
pub(super) fn read_puts(
    check: &ValueCheck<'_>,
    progress: &mut dyn FnMut() -> ControlFlow<()>,
) -> Result<Option<Vec<Put>>, StoreError> {
    let restrictions = Restrictions::of(check.database)?;
    let (mut puts, mut lifted_age) = (VecDeque::new(), u32::MAX);
    let last = check.applied.last().0;
    let first = check.applied.first().0.max(last.saturating_sub(u32::MAX.into()));
    for located in indexes(first, last).into_iter().flat_map(|range| check.walk(range).entries()) {
        let entry = located?.entry;
        let age = u32::try_from(last.saturating_sub(entry.index.0)).unwrap_or(u32::MAX);
        if age.is_multiple_of(PROGRESS_ENTRIES) && progress().is_break() {
            return Ok(None);
        }
        let request = if entry.kind == EntryKind::Command { entry.payload_bytes() } else { &[] };
        let operations = operations(request);
        if operations.is_empty() && lifts_restriction(request) {
            lifted_age = age;
        }
        let success = restrictions.success_of(request, &operations);
        for operation in operations {
            if let Operation::Put { key: key @ [_, ..], value, .. } = operation {
                let print = Print::of(key, value.unwrap_or_default());
                push_bounded(&mut puts, Put { print, age, success, keeps_value: value.is_none() });
            }
        }
    }
    for put in puts.iter_mut().take_while(|put| put.age > lifted_age) {
        put.success = Success::Unknown;
    }
    Ok(Some(puts.into()))
}
