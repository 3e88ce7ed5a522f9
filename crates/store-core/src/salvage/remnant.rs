//! What a format knows about a damaged log, for a repair that completes it from other copies.

use crate::salvage::Salvaged;
use raftlog_model::{IndexRange, LogIndex, LogState};

/// Describes all readable entries of a group. They may have holes, even if the format cannot store any.
#[derive(Clone, Debug, Default)]
pub struct Remnant {
    /// The newest readable state, even if it follows the damage.
    pub state: LogState,
    /// Its `missing` has every index that is known to be lost, and may have readable ones too.
    pub salvaged: Salvaged,
    /// Lost records may have replaced each of these entries, and any number of the entries before it.
    pub breaks: Vec<LogIndex>,
    /// The entries up to this one were committed before any lost record was written.
    pub certain_to: Option<LogIndex>,
    /// Entries that no checksum confirms, although the format has checksums. The ranges ascend.
    pub unverified: Vec<IndexRange>,
    /// The last entry that a database beside the log has applied.
    pub applied: Option<LogIndex>,
    /// The id of the cluster, if the log records one.
    pub cluster: Option<u64>,
    /// Whether the state is in doubt only because lost records follow it, which may have changed it.
    pub is_state_before_loss: bool,
    /// Why no new log can be written from these entries, as a clause.
    pub obstacle: Option<&'static str>,
}

impl Remnant {
    /// For a format that deletes an entry when it replaces it.
    pub fn new(state: LogState, salvaged: &Salvaged) -> Remnant {
        Remnant {
            state,
            salvaged: salvaged.clone(),
            unverified: Vec::from_iter((salvaged.unchecked > 0).then_some(IndexRange::ALL)),
            ..Remnant::default()
        }
    }
}
