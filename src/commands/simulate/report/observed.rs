//! For JSON: what the worst crash of the test left of the acknowledged entries in each mode.

use raftlog_simulate::{Simulation, WorstCrash};
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::simulate::report::flush_words;

/// The crash in which a mode lost the most acknowledged entries under one profile.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Observed {
    /// -1, 0 or 1.
    durability: i8,
    /// `disk-first` or `mem-first`.
    strategy: &'static str,
    /// The flush policy, as `--flush` accepts it.
    flush: String,
    /// What the file system may do with unsynced writes.
    profile: &'static str,
    #[serde(flatten)]
    crash: WorstCrash,
}

impl Observed {
    /// One for each of the modes in which a crash was tested.
    pub(crate) fn all(simulation: &Simulation) -> Vec<Observed> {
        let modes = simulation.outcome.result.modes.iter().zip(&simulation.worst_crashes);
        let observed = modes.filter_map(|(mode, crash)| {
            Some(Observed {
                durability: mode.durability,
                strategy: mode.strategy,
                flush: flush_words(mode),
                profile: mode.profile,
                crash: crash.clone()?,
            })
        });
        observed.collect()
    }
}
