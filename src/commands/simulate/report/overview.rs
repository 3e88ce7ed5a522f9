//! The tables of modes: what each can lose and has lost, and how fast it is.

use raftlog_jobs::words;
use raftlog_simulate::experiment::{Crash, ExperimentResult};

use crate::commands::simulate::report::levels::{Level, Limit, WHOLE_LOG};
use crate::commands::simulate::report::{TABLE_COLUMNS, advice};
use crate::terminal::style::Paint;
use crate::terminal::table::Grid;

pub(super) struct Overview<'a> {
    /// The one with the strongest guarantee is first.
    pub levels: Vec<&'a Level>,
    pub experiment: Option<&'a ExperimentResult>,
    pub is_raft_fastlog: bool,
    /// Whether a bound in time includes the syncs that may be under way.
    pub is_exact: bool,
}

impl Overview<'_> {
    /// The table of the default output. The long name of a flush policy takes the room of the speeds.
    pub fn losses(&self) -> Grid {
        let with_speeds = true;
        let whole = self.loss_table(with_speeds);
        if whole.render(Paint::PLAIN, "").lines().all(|line| line.len() <= TABLE_COLUMNS) {
            whole
        } else {
            self.loss_table(!with_speeds)
        }
    }

    fn loss_table(&self, with_speeds: bool) -> Grid {
        let mut headings = Level::headings(self.is_raft_fastlog);
        for guarantee in ["power cut\ncan lose", "process kill\ncan lose"] {
            headings.push(guarantee);
            headings.extend(self.experiment.map(|_| ">\nlost"));
        }
        headings.extend(with_speeds.then_some(">entries\nper s"));
        let mut grid = Grid::new(&headings).compact();
        for level in &self.levels {
            let mut cells = level.cells(self.is_raft_fastlog);
            cells.push(if level.may_not_load {
                WHOLE_LOG.to_owned()
            } else {
                self.words_of(&level.power)
            });
            cells.extend(self.lost(level, Crash::Power));
            cells.push(self.words_of(&level.kill));
            cells.extend(self.lost(level, Crash::Kill));
            cells.extend(with_speeds.then(|| short_speed(level.entries_per_s)));
            grid.row(cells);
        }
        grid
    }

    fn words_of(&self, limit: &Limit) -> String {
        if self.is_exact { limit.words() } else { limit.rough_words() }
    }

    fn lost(&self, level: &Level, crash: Crash) -> Option<String> {
        let run = self.experiment?.modes.iter().find(|run| Some(run.mode) == level.mode);
        Some(words::or_dash(run.map(|run| words::grouped(run.after(crash).lost_entries))))
    }

    /// The table that `-v` adds.
    pub fn votes_and_speeds(&self, speed_heading: &'static str) -> Grid {
        let mut headings = Level::headings(self.is_raft_fastlog);
        headings.extend(["can vote\ntwice", speed_heading]);
        if self.levels.iter().any(|level| level.times_rate.is_some()) {
            headings.push(">times\nyour rate");
        }
        let mut grid = Grid::new(&headings).compact();
        for level in &self.levels {
            let mut cells = level.cells(self.is_raft_fastlog);
            cells.push(if level.may_vote_twice { "yes" } else { "no" }.to_owned());
            cells.push(words::grouped(level.entries_per_s));
            cells.extend(level.times_rate.map(advice::times));
            grid.row(cells);
        }
        grid
    }
}

/// A speed in at most seven characters.
fn short_speed(entries_per_s: u64) -> String {
    if entries_per_s < 1_000_000 {
        words::grouped(entries_per_s)
    } else {
        format!("{:.1} M", entries_per_s as f64 / 1e6)
    }
}
