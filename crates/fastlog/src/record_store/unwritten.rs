//! The unsynced keys that wait in memory for the next batch.

use std::collections::BTreeMap;

use crate::log::FastLog;
use crate::support::watermarks::OpNo;
use raftlog_model::SharedBytes;

#[derive(Default)]
pub(super) struct Unwritten {
    values: BTreeMap<Vec<u8>, SharedBytes>,
    /// The size of the names and the values.
    bytes: usize,
    /// The operation that is taking these keys to the log.
    taken_by: Option<OpNo>,
}

impl Unwritten {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn values(&self) -> &BTreeMap<Vec<u8>, SharedBytes> {
        &self.values
    }

    pub(super) fn insert(&mut self, name: Vec<u8>, value: SharedBytes) {
        let name_bytes = name.len();
        self.bytes += name_bytes + value.len();
        if let Some(replaced) = self.values.insert(name, value) {
            self.bytes -= name_bytes + replaced.len();
        }
    }

    /// Records that the next batch has these keys. Only the store submits batches, one at a time.
    pub(super) fn begin_write(&mut self, log: &FastLog) {
        self.taken_by = Some(OpNo(log.watermarks().accepted.0 + 1));
    }

    /// Whether readers see the batch that has these keys. They may see it long before its write returns,
    /// and it may have newer values for them.
    pub(super) fn is_in(&self, log: &FastLog) -> bool {
        self.taken_by.is_some_and(|op| log.watermarks().at(log.promise().visible) >= op)
    }

    /// Forgets the keys if the log has them. With memory first, it keeps even a batch whose write failed.
    pub(super) fn end_write(&mut self, log: &FastLog, has_succeeded: bool) {
        if has_succeeded || self.is_in(log) {
            *self = Unwritten::default();
        }
        self.taken_by = None;
    }
}
