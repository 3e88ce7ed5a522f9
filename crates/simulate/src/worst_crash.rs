//! The crash in which a mode lost the most acknowledged entries.

use schemars::JsonSchema;
use serde::Serialize;

use crate::case::Case;
use crate::oracle::{Loss, OpNumber};

/// What one simulated crash did to the acknowledged entries. `recovered` and `lost` add up to
/// `acknowledged`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct WorstCrash {
    /// The acknowledged entries that the log held at the moment of the crash. Entries that had been
    /// truncated or compacted by then do not count.
    pub acknowledged: u64,
    /// How many of these entries the recovered log has. Entries after a missing one do not count.
    pub recovered: u64,
    /// How many of these entries are lost.
    pub lost: u64,
    /// Whether the log could be loaded after the crash. If not, all entries count as lost.
    pub log_loaded: bool,
    /// The crash, for `--replay` with the flags of its mode.
    pub case: String,
}

impl WorstCrash {
    /// Of two crashes that lost equally many entries, the one with more at stake ranks higher.
    pub(crate) fn rank(&self) -> impl Ord + use<> {
        (self.lost, !self.log_loaded, self.acknowledged)
    }

    /// `losses[n]` is the loss if `n` operations survive. `kept` is `None` if the log did not load.
    pub(crate) fn of(losses: &[Loss], kept: Option<OpNumber>, case: &Case) -> WorstCrash {
        let lost_after = |kept: OpNumber| losses.get(kept.0).map_or(0, |loss| loss.entries);
        let acknowledged = lost_after(OpNumber(0));
        let lost = kept.map_or(acknowledged, lost_after);
        WorstCrash {
            acknowledged,
            recovered: acknowledged - lost,
            lost,
            log_loaded: kept.is_some(),
            case: case.to_string(),
        }
    }
}
