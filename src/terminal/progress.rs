//! Shows the progress of a long job: a bar on a terminal, otherwise a plain line every ten seconds.

use std::io::IsTerminal;
use std::time::Duration;

use clap::ValueEnum;
use indicatif::{HumanDuration, ProgressBar, ProgressDrawTarget, ProgressStyle};
use raftlog_jobs::words;
use raftlog_model::event::{Event, Phase};

use crate::terminal::output::tell;

const LINE_EVERY: Duration = Duration::from_secs(10);

/// A bar appears only when its phase takes longer than this.
const BAR_AFTER: Duration = Duration::from_millis(400);

/// How progress is shown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Mode {
    /// Bars on a terminal, a line every 10 s elsewhere
    #[default]
    Auto,
    /// A line every 10 s
    Plain,
    /// Never
    Never,
}

/// Shows the events of a job on stderr.
pub struct Progress<'c> {
    mode: Mode,
    shows_notes: bool,
    clock: &'c dyn Fn() -> Duration,
    /// Dropping the bar removes it from the terminal.
    bar: Option<ProgressBar>,
    phase_start: Duration,
    next_line: Duration,
    total_bytes: Option<u64>,
    total_entries: Option<u64>,
}

impl<'c> Progress<'c> {
    /// Creates a progress display. `clock` must be monotonic. If `shows_notes` is set, the job's
    /// notes are printed too.
    pub(crate) fn new(
        mode: Mode,
        shows_notes: bool,
        clock: &'c dyn Fn() -> Duration,
    ) -> Progress<'c> {
        let mode = match mode {
            Mode::Auto if !std::io::stderr().is_terminal() => Mode::Plain,
            mode => mode,
        };
        let now = clock();
        Progress {
            mode,
            shows_notes,
            clock,
            bar: None,
            phase_start: now,
            next_line: now + LINE_EVERY,
            total_bytes: None,
            total_entries: None,
        }
    }

    /// Shows an event.
    pub(crate) fn on(&mut self, event: &Event) {
        match event {
            Event::Started { total_bytes, total_entries, .. } => {
                self.phase_start = (self.clock)();
                self.next_line = self.phase_start + LINE_EVERY;
                (self.total_bytes, self.total_entries) = (*total_bytes, *total_entries);
                self.end();
            }
            Event::Advanced { phase, bytes, entries } => self.advance(*phase, *bytes, *entries),
            Event::Finished { .. } => self.end(),
            Event::Noted { message } if self.shows_notes => {
                self.with_bar_hidden(|| {
                    tell(&format!("note: {}\n", words::escaped_except_backslashes(message)))
                });
            }
            Event::Noted { .. } => {}
        }
    }

    /// Removes the bar, so that a result or an error can follow.
    pub(crate) fn end(&mut self) {
        self.bar = None;
    }

    fn advance(&mut self, phase: Phase, bytes: u64, entries: u64) {
        let now = (self.clock)();
        let elapsed = now.saturating_sub(self.phase_start);
        let totals = [(bytes, self.total_bytes), (entries, self.total_entries)];
        let with_total =
            |(done, total): (u64, Option<u64>)| Some((done, total.filter(|all| *all > 0)?));
        // The finished amount and the total: in bytes if their total is known, else in entries.
        let share = totals.into_iter().find_map(with_total);
        match self.mode {
            Mode::Auto if elapsed >= BAR_AFTER => {
                let bar = self.bar.get_or_insert_with(|| bar(phase, share.map(|(_, total)| total)));
                let mut message = bar_amounts(phase, bytes, entries, elapsed);
                // The bar's own estimate takes all the work before it appeared for that of one instant.
                if let Some(left) = share.and_then(|share| time_left(share, elapsed)) {
                    message += &format!("   {:#} left", HumanDuration(left));
                }
                bar.set_message(message);
                bar.set_position(share.map_or(0, |(done, _)| done));
            }
            Mode::Plain if now >= self.next_line => {
                self.next_line = now + LINE_EVERY;
                tell(&plain_line(phase, share, &amounts(phase, bytes, entries, elapsed), elapsed));
            }
            Mode::Auto | Mode::Plain | Mode::Never => {}
        }
    }

    /// Runs `print` with the bar hidden, so that its output appears above the bar.
    pub(crate) fn with_bar_hidden<T>(&self, print: impl FnOnce() -> T) -> T {
        match &self.bar {
            Some(bar) => bar.suspend(print),
            None => print(),
        }
    }
}

fn bar(phase: Phase, total: Option<u64>) -> ProgressBar {
    let bar = ProgressBar::with_draw_target(total, ProgressDrawTarget::stderr());
    // The bar fills the rest of the line, so that a narrow terminal never wraps it.
    let template = match total {
        Some(_) => "{prefix:<12} {wide_bar} {msg}",
        None => "{prefix:<12} {spinner} {wide_msg}",
    };
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style.progress_chars("█▉▊▋▌▍▎▏ "));
    }
    bar.set_prefix(phase.as_str());
    bar
}

/// As [`amounts`], but with only one amount and its rate, so that 80 columns have room for the bar.
fn bar_amounts(phase: Phase, bytes: u64, entries: u64, elapsed: Duration) -> String {
    let shows_bytes = bytes > 0 && phase.counts_bytes();
    amounts(phase, bytes, if shows_bytes { 0 } else { entries }, elapsed)
}

fn amounts(phase: Phase, bytes: u64, entries: u64, elapsed: Duration) -> String {
    let seconds = elapsed.as_secs_f64();
    let rate = |amount: u64, in_words: fn(u64) -> String| match seconds > 0.2 {
        true => format!(" ({}/s)", in_words((amount as f64 / seconds) as u64)),
        // A rate over a shorter time is meaningless.
        false => String::new(),
    };
    let mut parts = Vec::new();
    if entries > 0 {
        let (one, many) = phase.units();
        parts.push(words::count(entries, one, many) + &rate(entries, words::grouped));
    }
    if bytes > 0 && phase.counts_bytes() {
        parts.push(words::size(bytes) + &rate(bytes, words::size));
    }
    parts.join("   ")
}

/// A progress line for plain mode. `share` is the finished amount and the total.
fn plain_line(phase: Phase, share: Option<(u64, u64)>, amounts: &str, elapsed: Duration) -> String {
    let percent = share.map_or(String::new(), |(done, total)| {
        format!(" {} %", u128::from(done.min(total)) * 100 / u128::from(total))
    });
    let in_words =
        |time: Duration| words::duration(u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
    let time = match share.and_then(|share| time_left(share, elapsed)) {
        Some(left) => format!("about {} left", in_words(left)),
        None => format!("{} so far", in_words(elapsed)),
    };
    format!("{}{percent}   {amounts}   {time}\n", phase.as_str())
}

/// How long the rest takes at the mean speed so far. `None` until something is done.
fn time_left((done, total): (u64, u64), elapsed: Duration) -> Option<Duration> {
    let rest = u128::from(total.saturating_sub(done));
    let milliseconds = elapsed.as_millis().saturating_mul(rest).checked_div(u128::from(done))?;
    Some(Duration::from_millis(u64::try_from(milliseconds).unwrap_or(u64::MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_line_has_percentage_amount_rate_and_time_left() {
        let elapsed = Duration::from_secs(20);
        let amounts = amounts(Phase::Copying, 100 << 20, 50_000, elapsed);
        assert_eq!(amounts, "50,000 entries (2,500/s)   100.0 MiB (5.0 MiB/s)");
        assert_eq!(
            plain_line(Phase::Copying, Some((25, 100)), &amounts, elapsed),
            format!("copying 25 %   {amounts}   about 1m00s left\n")
        );
        assert_eq!(
            plain_line(Phase::Reading, None, "1 entry", elapsed),
            "reading   1 entry   20.0 s so far\n"
        );
    }

    #[test]
    fn plain_progress_is_a_line_every_ten_seconds_and_no_bar() {
        let now = std::cell::Cell::new(Duration::ZERO);
        let clock = || now.get();
        let shows_notes = true;
        let mut progress = Progress::new(Mode::Plain, shows_notes, &clock);
        let phase = Phase::Copying;
        progress.on(&Event::Started { phase, total_bytes: Some(100), total_entries: None });
        now.set(Duration::from_secs(9));
        progress.on(&Event::Advanced { phase, bytes: 10, entries: 1 });
        assert_eq!(progress.next_line, Duration::from_secs(10), "not yet");
        now.set(Duration::from_secs(11));
        progress.on(&Event::Advanced { phase, bytes: 20, entries: 2 });
        assert_eq!(progress.next_line, Duration::from_secs(21), "a line was printed");
        assert!(progress.bar.is_none());
    }

    #[test]
    fn the_time_left_in_a_bar_includes_the_time_before_it_appeared() {
        let now = std::cell::Cell::new(Duration::ZERO);
        let clock = || now.get();
        let shows_notes = true;
        let mut progress = Progress::new(Mode::Plain, shows_notes, &clock);
        // The tests have no terminal.
        progress.mode = Mode::Auto;
        let phase = Phase::Simulating;
        progress.on(&Event::Started { phase, total_bytes: Some(100), total_entries: None });
        for (seconds, bytes, message) in [(1, 0, ""), (4, 25, "   12s left")] {
            now.set(Duration::from_secs(seconds));
            progress.on(&Event::Advanced { phase, bytes, entries: 0 });
            assert_eq!(progress.bar.as_ref().expect("a bar").message(), message);
        }
    }

    #[test]
    fn a_bar_has_one_rate() {
        let message = bar_amounts(Phase::Copying, 100 << 20, 50_000, Duration::from_secs(20));
        assert_eq!(message, "100.0 MiB (5.0 MiB/s)");
    }

    #[test]
    fn progress_never_exceeds_100_percent() {
        let line = plain_line(Phase::Copying, Some((300, 100)), "", Duration::from_secs(1));
        assert!(line.starts_with("copying 100 % ") && line.contains("about 0 ms left"), "{line}");
    }
}
