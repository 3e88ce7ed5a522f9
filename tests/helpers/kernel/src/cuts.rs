//! Writes to a log until the power is cut, and judges what is left.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use raftlog_fastlog::policy::{Durability, Strategy};
use raftlog_fastlog::{FastLog, Options, PastCache};

use crate::Outcome;
use crate::model::{Change, Dice, Model};

/// The work ends by itself if the driver has gone.
const WORK_TIME_MAX: Duration = Duration::from_secs(60);

/// The time of a log between two power cuts.
pub struct Life {
    dir: PathBuf,
    history: PathBuf,
    options: Options,
    /// What the log holds at the beginning.
    model: Model,
    /// Each life has its own steps, so that a lost write cannot pass for a later one.
    dice: Dice,
}

impl Life {
    pub fn new(dir: &str, seed: u64, history: &str) -> Outcome<Life> {
        let mut seeds = Dice(seed);
        let segment_bytes = Some(16 << 10 << (2 * seeds.below(4)));
        let (mut model, mut dice) = (Model::default(), Dice(seeds.next()));
        for kept in fs::read_to_string(history)?.lines() {
            for _ in 0..kept.parse::<u64>()? {
                model.step(&mut dice);
            }
            dice = Dice(seeds.next());
        }
        // The default mode comes most often.
        let level = [Durability::High, Durability::High, Durability::Mid, Durability::Low];
        let strategy = [Strategy::DiskFirst, Strategy::DiskFirst, Strategy::MemFirst];
        let options = Options {
            level: Some(level[seeds.below(4) as usize]),
            strategy: Some(strategy[seeds.below(3) as usize]),
            past_cache: (seeds.below(3) == 0).then_some(PastCache::Always),
            segment_bytes,
            ..Options::default()
        };
        Ok(Life { dir: dir.into(), history: history.into(), options, model, dice })
    }

    /// Prints `begun N` before step N, `promised N` once no power cut may take it, and `purged N`
    /// for N removed segments.
    pub fn work(mut self) -> Outcome {
        let log = FastLog::on_disk(&self.dir, &self.options)?;
        let began = Instant::now();
        let purge = || -> Outcome {
            while began.elapsed() < WORK_TIME_MAX {
                println!("purged {}", log.purge()?.segments);
                sleep(Duration::from_millis(20));
            }
            Ok(())
        };
        std::thread::scope(|scope| {
            scope.spawn(|| exit_after("purge", purge()));
            exit_after("write", self.write(&log, began))
        })
    }

    fn write(&mut self, log: &FastLog, began: Instant) -> Outcome {
        // From docs/durability.md, not from the engine's own account of its promises.
        let keeps_votes = self.options.level != Some(Durability::Low);
        let keeps_all = self.options.level == Some(Durability::High)
            && self.options.strategy == Some(Strategy::DiskFirst);
        for step in (1u64..).take_while(|_| began.elapsed() < WORK_TIME_MAX) {
            let (group, change) = self.model.step(&mut self.dice);
            println!("begun {step}");
            change.write(log, group)?;
            let syncs = step.is_multiple_of(500);
            if syncs {
                log.sync()?;
            }
            if syncs || keeps_all || keeps_votes && matches!(change, Change::Vote(_)) {
                println!("promised {step}");
            }
            // Leaves the processor to the purge and to the driver.
            sleep(Duration::from_micros(50));
        }
        Ok(())
    }

    /// The log must equal the model after some step that was begun, and not before the last one that
    /// was promised. Prints the steps kept and lost, the segments purged, and the torn tails.
    pub fn check(mut self, report: &Path, lines_before_cut: usize) -> Outcome {
        let report = fs::read_to_string(report)?;
        let numbers = |word: &'static str, lines: usize| {
            let lines = report.lines().take(lines);
            lines.filter_map(move |line| line.strip_prefix(word)?.trim().parse::<u64>().ok())
        };
        let begun = numbers("begun", usize::MAX).max().unwrap_or(0);
        let promised = numbers("promised", lines_before_cut).max().unwrap_or(0);
        let purged: u64 = numbers("purged", lines_before_cut).sum();

        let log = FastLog::on_disk(&self.dir, &self.options)?;
        let found = Model::of(&log)?;
        let mut kept = (found == self.model).then_some(0);
        for step in 1..=begun {
            self.model.step(&mut self.dice);
            kept = (found == self.model).then_some(step).or(kept);
        }
        let kept = kept.ok_or("the log does not equal the model after any step")?;
        if kept < promised {
            return Err(format!("{promised} steps were promised, but {kept} are left").into());
        }
        writeln!(OpenOptions::new().append(true).open(&self.history)?, "{kept}")?;
        let torn = u8::from(log.recovery().torn.is_some());
        println!("{kept} {} {purged} {torn}", begun - kept);
        Ok(())
    }
}

/// Ends both threads, so that the driver sees a failure of either.
fn exit_after(what: &str, outcome: Outcome) -> ! {
    match outcome {
        Ok(()) => eprintln!("the power was not cut in time"),
        Err(error) => eprintln!("cannot {what}: {error}"),
    }
    std::process::exit(1)
}
