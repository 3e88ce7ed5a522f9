//! Compares a reopened copy with what an import has read, without reading the old store a second time. That
//! store decodes every entry, which takes several times as long.

use xxhash_rust::xxh3::Xxh3;

use crate::error::Error;
use crate::group::Group;
use crate::import::Progress;
use raftlog_model::LogId;

/// A digest of the entries of one group, in the program's codec.
#[derive(Clone, Default)]
pub struct RowDigest(Xxh3);

impl RowDigest {
    /// Adds the next entry.
    pub fn add(&mut self, id: LogId, row: &[u8]) {
        for number in [id.index.0, id.term.0, row.len() as u64] {
            self.0.update(&number.to_le_bytes());
        }
        self.0.update(row);
    }

    /// Whether `group` has exactly the entries that were added. Waits for the disk.
    ///
    /// # Errors
    /// If an entry cannot be read.
    pub fn matches(&self, group: &Group, progress: &mut Progress) -> Result<bool, Error> {
        let mut found = RowDigest::default();
        if let Some(bounds) = group.known_state()?.bounds {
            for placed in group.engine().entries(group.number(), bounds) {
                let entry = placed?.entry;
                found.add(entry.id(), &group.row(&entry)?);
                progress.reach(entry.index.0, bounds.last().0);
            }
        }
        Ok(found.0.digest128() == self.0.digest128())
    }
}
