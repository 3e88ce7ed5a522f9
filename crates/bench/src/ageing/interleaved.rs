//! A log whose groups have appended in random order. Its cost should follow its bytes, and not the
//! number of its groups.

use std::ffi::OsString;
use std::fmt;
use std::path::Path;

use raftlog_fastlog::format::RESERVE_FILE;
use raftlog_vfs::sim::{Dice, Seed};

use crate::ageing::workload::{BATCH_ENTRIES, Figure, Setup, bytes_in, read_bytes};
use crate::ageing::{Open, Position, Unit};
use crate::jobs::Launch;
use crate::logs::noise;
use crate::{Error, LogShape};

/// With its headers, this log takes about 19 MiB.
const LOG: LogShape = LogShape { entries: 56_000, payload_bytes: 300 };
const GROUPS: u64 = 10_000;

#[derive(Clone, Copy)]
pub(super) struct Interleaved {
    log: LogShape,
    groups: u32,
    batch_entries: usize,
    /// Whether raftlog's commands are measured, and not the reads of followers.
    pub(super) runs_commands: bool,
}

impl fmt::Display for Interleaved {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Interleaved { log, groups, batch_entries, .. } = self;
        write!(f, "{}, groups: {groups}, {batch_entries} in a batch", log.description())
    }
}

impl Interleaved {
    /// A `log` with fewer entries scales the workloads down.
    pub(super) fn all(log: LogShape) -> Vec<Interleaved> {
        let log = LogShape { entries: log.entries.min(LOG.entries), ..LOG };
        let groups = (GROUPS * log.entries).div_ceil(LOG.entries) as u32;
        let mut all = Vec::new();
        for batch_entries in [1, BATCH_ENTRIES as usize] {
            let workload =
                |runs_commands| Interleaved { log, groups, batch_entries, runs_commands };
            all.extend([false, true].map(workload));
        }
        all
    }

    pub(super) fn run(
        &self,
        setup: &Setup<'_>,
        open: Open,
        launch: &mut Launch<'_>,
    ) -> Result<Vec<Figure>, Error> {
        if self.runs_commands {
            self.run_commands(setup, open, launch)
        } else {
            self.read_ranges(setup, open)
        }
    }

    fn figure(&self, what: &str, unit: Unit, value: f64) -> Figure {
        Figure { measure: format!("{what}: {self}"), unit, value, disk_full: false }
    }

    /// Writes the log, and returns the last position of each group that has entries.
    fn write(&self, setup: &Setup<'_>, open: Open) -> Result<Vec<Position>, Error> {
        let (log, mut dice) = (open(setup, self.groups)?, Dice::new(Seed(1)));
        let payload = noise().slice(0..self.log.payload_bytes).unwrap_or_default();
        let mut ends = Vec::from_iter((0..self.groups).map(|group| (group, 0)));
        let mut positions = Vec::new();
        for _ in 0..self.log.entries {
            let end = &mut ends[dice.index(self.groups as usize)];
            end.1 += 1;
            positions.push(*end);
        }
        positions.chunks(self.batch_entries).try_for_each(|batch| log.append(batch, &payload))?;
        ends.retain(|(_, last)| *last > 0);
        Ok(ends)
    }

    /// Reads each group as one range, as a leader does for a node that catches up.
    fn read_ranges(&self, setup: &Setup<'_>, open: Open) -> Result<Vec<Figure>, Error> {
        let ends = self.write(setup, open)?;
        let log = open(setup, 0)?;
        let (before, begun) = (read_bytes(setup), setup.clock.monotonic());
        ends.into_iter().try_for_each(|end| log.read_through(end))?;
        let took = setup.clock.monotonic().saturating_sub(begun);
        let mut figures = vec![self.figure("range reads", Unit::Seconds, took.as_secs_f64())];
        if let Some((before, after)) = before.zip(read_bytes(setup)) {
            let payload_bytes = self.log.entries * self.log.payload_bytes as u64;
            let ratio = (after - before) as f64 / payload_bytes as f64;
            figures.push(self.figure("range reads, bytes read / payload", Unit::Ratio, ratio));
        }
        Ok(figures)
    }

    fn run_commands(
        &self,
        setup: &Setup<'_>,
        open: Open,
        launch: &mut Launch<'_>,
    ) -> Result<Vec<Figure>, Error> {
        let [log, copy, single, single_copy, converted, backup] =
            ["log", "copy", "single", "single-copy", "converted", "backup.tar"]
                .map(|name| setup.dir.join(name));
        for (dir, groups) in
            [(&log, self.groups), (&copy, self.groups), (&single, 1), (&single_copy, 1)]
        {
            Interleaved { groups, ..*self }.write(&Setup { dir, ..*setup }, open)?;
        }
        let mut run = |command: &str, paths: &[&Path]| {
            let words = command.split(' ').map(OsString::from);
            let arguments = Vec::from_iter(words.chain(paths.iter().map(OsString::from)));
            let raftlog = None;
            launch(raftlog, &arguments)
                .map_err(|message| Error::Job { job: command.to_owned(), message })
        };
        let (mut figures, log_bytes) = (Vec::new(), bytes_in(setup.fs.as_ref(), &log));
        let reserve_bytes =
            setup.fs.metadata(&log.join(RESERVE_FILE)).map_or(0, |it| it.size_bytes);
        let commands: [(&str, &[&Path]); 3] = [
            ("verify", &[&log]),
            ("migrate --to fastlog", &[&log, &converted]),
            ("backup", &[&log, &backup]),
        ];
        for (command, paths) in commands {
            let before = read_bytes(setup);
            run(command, paths)?;
            if let (Some(before), Some(after), Some(log_bytes)) =
                (before, read_bytes(setup), log_bytes)
            {
                let ratio =
                    (after - before) as f64 / log_bytes.saturating_sub(reserve_bytes) as f64;
                figures.push(self.figure(
                    &format!("{command}, bytes read / log"),
                    Unit::Ratio,
                    ratio,
                ));
            }
        }
        let with_groups = run("compare", &[&log, &copy])?.elapsed;
        let ratio = with_groups.div_duration_f64(run("compare", &[&single, &single_copy])?.elapsed);
        figures.push(self.figure("compare, time / time with one group", Unit::Ratio, ratio));
        Ok(figures)
    }
}
