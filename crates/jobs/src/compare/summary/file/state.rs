//! What a summary says about the node's state database.

use raftlog_store::StateMark;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::compare::summary::file::{NoSummary, invalid};

#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
pub(super) struct StateNote {
    applied: u64,
    revision: u64,
    /// Null, like the digest, while old values are being dropped.
    compacted: Option<u64>,
    /// In two halves, because many readers of JSON round larger numbers.
    digest: Option<[u32; 2]>,
    /// CRC-32 of the compact JSON of this object, with the checksum 0.
    checksum: u32,
}

impl StateNote {
    pub(super) fn of(StateMark { applied, revision, contents }: StateMark) -> StateNote {
        let half = |number: u64| u32::try_from(number & 0xffff_ffff).unwrap_or_default();
        let digest = contents.map(|(_, digest)| [half(digest >> 32), half(digest)]);
        let note = StateNote {
            applied,
            revision,
            compacted: contents.map(|(compacted, _)| compacted),
            digest,
            checksum: 0,
        };
        StateNote {
            checksum: crc32fast::hash(&serde_json::to_vec(&note).unwrap_or_default()),
            ..note
        }
    }

    pub(super) fn read(self) -> Result<StateMark, NoSummary> {
        let digest = self.digest.map(|[high, low]| u64::from(high) << 32 | u64::from(low));
        let mark = StateMark {
            applied: self.applied,
            revision: self.revision,
            contents: self.compacted.zip(digest),
        };
        (StateNote::of(mark).checksum == self.checksum)
            .then_some(mark)
            .ok_or_else(|| invalid("state"))
    }
}
