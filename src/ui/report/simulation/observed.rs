//! What the worst simulated crash of each mode left of the acknowledged entries.

use schemars::JsonSchema;
use serde::Serialize;

use crate::simulate::{Simulation, WorstCrash};
use crate::ui::report::simulation::flush_words;
use crate::ui::report::simulation::levels::Level;
use crate::ui::report::table::Grid;
use crate::ui::report::words;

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

/// The worst crash of the mode of `level`, under any profile.
pub(super) fn worst_of(observed: &[Observed], level: &Level) -> Option<WorstCrash> {
    let of_mode = observed.iter().filter(|it| {
        (it.durability, it.strategy, &it.flush) == (level.durability, level.strategy, &level.flush)
    });
    of_mode.map(|it| &it.crash).max_by_key(|crash| crash.rank()).cloned()
}

/// A row for each of the `levels` that has a worst crash.
pub(super) fn table(levels: &[&Level], is_raft_fastlog: bool) -> Grid {
    let crashes = levels.iter().filter_map(|level| Some((level, level.worst_crash.as_ref()?)));
    let has_unloaded = crashes.clone().any(|(_, crash)| !crash.log_loaded);
    let mut headings = Level::headings(is_raft_fastlog);
    headings.extend([">acknowledged", ">recovered", ">lost"]);
    headings.extend(has_unloaded.then_some("log loaded"));
    let mut grid = Grid::new(&headings).compact();
    for (level, crash) in crashes {
        let mut cells = level.cells(is_raft_fastlog);
        cells.extend([crash.acknowledged, crash.recovered, crash.lost].map(words::grouped));
        if has_unloaded {
            cells.push(if crash.log_loaded { "yes" } else { "no" }.to_owned());
        }
        grid.row(cells);
    }
    grid
}
