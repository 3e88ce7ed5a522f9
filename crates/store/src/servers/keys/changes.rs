//! What the requests after some entry have done to the keys, whatever gaps lie between them.

use std::ops::ControlFlow;

use crate::api::StoreError;
use crate::servers::keys::{Keys, Record, Span, Truth, Undecided};

/// See [`Keys::record_changes`].
pub struct Changes {
    /// The last certain write of each key. [`Keys::deleted_since_gap`] has the certain deletions.
    pub certain: Keys,
    /// The keys whose last request has an unknown outcome.
    pub undecided: Keys,
}

impl Changes {
    pub(super) fn beside(keys: &Keys) -> Changes {
        let mut certain = keys.side_set();
        // Deletions are remembered only after a gap.
        certain.add_gap();
        Changes { certain, undecided: keys.side_set() }
    }

    /// Drops the certain write of each key whose last request is a deletion.
    pub fn withhold_perhaps_deleted(&mut self) -> Result<(), StoreError> {
        self.undecided.each(Span::Prefix(&[]), &mut |key, record| {
            if record.undecided == Some(Undecided::Delete) {
                self.certain.set(key, None)?;
            }
            Ok(ControlFlow::Continue(()))
        })
    }

    pub(super) fn note_record(&mut self, key: &[u8], record: &Record) -> Result<(), StoreError> {
        if record.doubt.is_some() {
            return self.undecided.set(key, Some(record));
        }
        self.undecided.delete(Span::One(key), Truth::Yes)?;
        self.certain.set(key, Some(record))
    }

    pub(super) fn note_deleted(&mut self, span: Span<'_>) -> Result<(), StoreError> {
        self.undecided.delete(span, Truth::Yes)?;
        self.certain.delete(span, Truth::Yes)?;
        Ok(())
    }
}
