//! The experiment of `simulate` in words: what was appended, what each crash lost, and the commands
//! that examine the kept logs.

use std::path::Path;

use raftlog_jobs::advice::Invocation;
use raftlog_jobs::words;
use raftlog_model::{GroupId, Verb};
use raftlog_simulate::experiment::{
    Crash, ExperimentResult, LoadSummary, ModeRun, RateSource, Recovery,
};

use crate::commands::simulate::report::levels::{Level, level_words, mode_cells, strategy_words};
use crate::commands::simulate::report::{narrow_table, wrapped};
use crate::line::printing::printed;
use crate::terminal::style::Paint;
use crate::terminal::table::Grid;

/// The experiment, and how the operator can examine it.
pub(super) struct Report<'a> {
    pub result: &'a ExperimentResult,
    pub is_raft_fastlog: bool,
    pub has_log: bool,
}

impl Report<'_> {
    /// What was done, and what was generated or left out.
    pub fn description(&self) -> Vec<String> {
        let load = &self.result.load;
        let source = match load.rate_source {
            RateSource::Given => "",
            RateSource::Peak => " (your peak)",
            _ => {
                ", an assumed rate. The entries lost depend on it, so give your node's with --rate"
            }
        };
        let mut sentences = vec![
            format!(
                "The experiment crashed each mode after {1} s at {0}/s{source}.",
                words::count(load.entries_per_s, "entry", "entries"),
                seconds(self.result.crash_at_s)
            ),
            origin(load, self.has_log),
        ];
        sentences.extend(left_out(load));
        sentences
    }

    /// The assumption that explains the loss at level -1, and what one crash cannot show.
    pub fn caveats(&self) -> Vec<String> {
        let mut sentences = limits(&self.result.load);
        sentences.push(format!(
            "The kernel writes dirty pages back after {} s. Another crash can lose more.",
            self.result.write_back_after_s
        ));
        if self.is_raft_fastlog {
            let torn = "This power cut tears no write. A torn write can make the log unloadable.";
            sentences.push(torn.to_owned());
        }
        sentences
    }

    /// A table for each kind of crash, with its title.
    pub fn tables(&self) -> Vec<(Option<String>, Grid)> {
        let titled =
            |crash: Crash| (Some(format!("after a {}", crash.as_str())), self.table(crash));
        Crash::ALL.map(titled).into()
    }

    fn table(&self, crash: Crash) -> Grid {
        let mut headings = Level::headings(self.is_raft_fastlog);
        headings.extend([">last\nacknowledged", ">last\nrecovered"]);
        headings.extend([">lost\nentries", ">lost\nseconds", "vote"]);
        let mut grid = Grid::new(&headings).compact();
        for run in &self.result.modes {
            let recovery = run.after(crash);
            let mut cells = mode_cells(&run.mode, self.is_raft_fastlog);
            // The name of the level would not fit beside a long flush policy.
            cells[0] = format!("{:>2}", run.durability);
            let vote = match recovery.vote_survived {
                Some(true) => "kept",
                Some(false) => "lost",
                None => "-",
            };
            cells.push(words::or_dash(run.last_acknowledged));
            cells.push(words::or_dash(recovery.last_recovered));
            let loss_column = cells.len();
            cells.push(words::grouped(recovery.lost_entries));
            cells.extend([lost_seconds(recovery), vote.to_owned()]);
            grid.row(cells);
            if !recovery.within_guarantee {
                grid.mark(loss_column);
            }
        }
        grid
    }

    /// The mode of `run` in a sentence or a title.
    pub fn name(&self, run: &ModeRun) -> String {
        let level = level_words(run.durability);
        if self.is_raft_fastlog {
            format!("--raft-duration {level}")
        } else {
            format!("level {level}, {}", strategy_words(&run.mode))
        }
    }

    /// A line for each crash that lost more than its mode allows.
    pub fn violations(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for run in &self.result.modes {
            for crash in Crash::ALL.into_iter().filter(|crash| !run.after(*crash).within_guarantee)
            {
                let name = self.name(run);
                let crash = crash.as_str();
                lines.push(format!("in the experiment, a {crash} lost more than {name} allows"));
            }
        }
        lines
    }

    /// What `-v` adds.
    pub fn details(&self, paint: Paint) -> String {
        let mut text = String::new();
        for (title, table) in self.tables() {
            let title = paint.strong(title.unwrap_or_default());
            text.push_str(&format!("\n{title}\n{}", narrow_table(&table, paint)));
        }
        text + "\n" + &wrapped(&self.caveats().join(" "), paint)
    }

    /// The commands that show what the logs in `dir` have lost. A process kill that lost nothing gets
    /// none, because that is the usual case.
    pub fn commands(&self, dir: &Path) -> String {
        let Some(appended) = &self.result.appended else { return String::new() };
        let appended = dir.join(appended);
        let place = format!(
            "The recovered logs are in {}, beside a log with all appended entries.",
            words::path(dir)
        );
        let mut text = format!("\n{}", wrapped(&place, Paint::PLAIN));
        for run in &self.result.modes {
            for crash in Crash::ALL {
                let recovery = run.after(crash);
                let Some(kept) = &recovery.kept else { continue };
                if crash == Crash::Kill && recovery.lost_entries == 0 {
                    continue;
                }
                let kept = dir.join(kept);
                let dump = Invocation::new(Verb::Dump);
                let dump = match lost_range(run, crash) {
                    Some((first, last)) => {
                        dump.argument(&appended).flag("index", format!("{first}..{last}"))
                    }
                    None => dump.argument(&kept).flag_for_each(
                        "index",
                        recovery.last_recovered.map(|last| last.to_string()),
                    ),
                };
                let first = self.result.load.first_index;
                let range = run.last_acknowledged.map(|last| format!("{first}..{last}"));
                let diff = Invocation::new(Verb::Diff)
                    .paths(&[&appended, &kept])
                    .flag_for_each("index", range);
                let heading = format!("{}: {}", self.name(run), loss(run, crash));
                text.push_str(&wrapped(&heading, Paint::PLAIN));
                // A command stays on one line, so that it can be copied.
                for command in [dump, diff] {
                    text.push_str(&format!("  {}\n", printed(&command.into())));
                }
            }
        }
        text
    }
}

/// The first and the last index that `crash` has lost.
fn lost_range(run: &ModeRun, crash: Crash) -> Option<(u64, u64)> {
    let last = run.last_acknowledged?;
    Some((last - run.after(crash).lost_entries.checked_sub(1)?, last))
}

/// What `crash` has lost, as in `the power cut lost 3 entries (7..9)`.
pub(super) fn loss(run: &ModeRun, crash: Crash) -> String {
    let recovery = run.after(crash);
    let mut parts = Vec::new();
    match lost_range(run, crash) {
        Some((first, last)) if first == last => parts.push(format!("entry {last}")),
        Some((first, last)) => {
            let count = words::grouped(recovery.lost_entries);
            parts.push(format!("{count} entries ({first}..{last})"));
        }
        None => {}
    }
    if recovery.vote_survived == Some(false) {
        parts.push("the vote".to_owned());
    }
    if parts.is_empty() {
        parts.push("nothing".to_owned());
    }
    format!("the {} lost {}", crash.as_str(), parts.join(" and "))
}

pub(crate) fn seconds(seconds: f64) -> String {
    if seconds < 0.01 { "<0.01".to_owned() } else { format!("{seconds:.2}") }
}

fn lost_seconds(recovery: &Recovery) -> String {
    if recovery.lost_entries == 0 { "0".to_owned() } else { seconds(recovery.lost_s) }
}

/// Where the entries come from.
fn origin(load: &LoadSummary, has_log: bool) -> String {
    let generated = words::count(load.generated_entries, "entry is", "entries are");
    if load.own_entries == 0 {
        let reason = if has_log { "The log has no entries to use" } else { "No log was given" };
        return format!("{reason}, so {generated} generated.");
    }
    let last = load.first_index + (load.own_entries - 1);
    let own = format!("Entries {}..{last} are from your log", load.first_index);
    if load.generated_entries == 0 {
        return format!("{own}.");
    }
    format!("{own}. The next {generated} generated.")
}

/// How the experiment departs from the log.
fn left_out(load: &LoadSummary) -> Vec<String> {
    let mut sentences = Vec::new();
    if load.groups_left_out > 0 && load.own_entries > 0 {
        let group = load.group.as_deref().map_or(GroupId::Unnamed, GroupId::named);
        let others = words::count(load.groups_left_out, "other group is", "other groups are");
        sentences.push(format!("Only group {} is used; {others} left out.", words::group(&group)));
    }
    if load.has_unreadable_entries {
        sentences.push("Some entries of the log are missing or damaged, and left out.".to_owned());
    }
    if load.replaced_payloads > 0 {
        let count = words::count(load.replaced_payloads, "entry is", "entries are");
        sentences.push(format!("{count} too large, and appended with a generated payload."));
    }
    sentences
}

/// How the experiment departs from its usual course.
fn limits(load: &LoadSummary) -> Vec<String> {
    let mut sentences = Vec::new();
    if load.is_shortened_by_log {
        sentences.push("The run is short, because the log has too few entries.".into());
    } else if load.is_shortened {
        sentences
            .push("The run is short, because a minute of entries needs too much memory.".into());
    }
    if load.entries_per_append > 1 {
        sentences.push(format!("The entries arrive {} at a time.", load.entries_per_append));
    }
    sentences
}
