//! What a job shows on the terminal while it runs.

use std::io::{IsTerminal, stderr, stdin};
use std::ops::ControlFlow;
use std::path::Path;

use raftlog_jobs::advice::Invocation;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::session::{Console, Notice, Source};
use raftlog_jobs::words;
use raftlog_model::event::{Event, Observer};
use raftlog_vfs::Clock;
use raftlog_vfs::os::OsClock;

use crate::line::printing::printed;
use crate::terminal::interruption::Interruption;
use crate::terminal::output::tell;
use crate::terminal::progress::{self, Progress};
use crate::terminal::{Terminal, failures, steps};

impl Console for Terminal {
    fn observer(&self) -> Box<dyn Observer> {
        Box::new(self.watch_with(self.messages.progress))
    }

    fn signal_exit(&self) -> Option<Exit> {
        self.interruption.exit()
    }

    fn notify(&self, notice: Notice<'_>) {
        match notice {
            Notice::Note(_) if self.messages.quiet => {}
            Notice::Note(note) => tell(&self.err.folded(&format!("note: {note}\n"))),
            Notice::Reminder(step) => tell(&steps::lines(step, "note:", self.err)),
            Notice::Recognised(source) => self.print_evidence(source),
            Notice::Warning(failure) => {
                let message = words::escaped_except_backslashes(&failure.message);
                tell(&self.err.folded(&format!("{} {message}\n", self.err.warning("warning:"))));
                tell(&failures::hints_text(failure, self.err));
            }
        }
    }

    /// Without a terminal the answer is no.
    fn may_replace(&self, unfinished: &Path) -> bool {
        if !stdin().is_terminal() || !stderr().is_terminal() {
            return false;
        }
        tell(&format!("An interrupted run left {}. Replace it? [y/N] ", words::path(unfinished)));
        let mut answer = String::new();
        stdin().read_line(&mut answer).is_ok() && matches!(answer.trim(), "y" | "Y" | "yes")
    }

    fn identify(&self, request: &Invocation) -> String {
        printed(&request.clone().into())
    }
}

impl Terminal {
    /// An observer that shows progress in this `mode`, and stops the job after a signal. When the observer is
    /// dropped, its progress bar disappears.
    pub fn watch_with(&self, mode: progress::Mode) -> Watch {
        let is_quiet = self.messages.quiet;
        let mode = if is_quiet { progress::Mode::Never } else { mode };
        let progress = Progress::new(mode, !is_quiet, &|| OsClock.monotonic());
        Watch { progress, interruption: self.interruption.clone() }
    }

    /// With `--verbose`, prints how the format of a source was recognised.
    pub fn print_evidence(&self, source: &Source) {
        let path = words::escaped_except_backslashes(&source.path);
        for evidence in source.evidence.iter().filter(|_| self.messages.verbose) {
            tell(
                &self
                    .err
                    .folded(&format!("{path}: {}\n", words::escaped_except_backslashes(evidence))),
            );
        }
    }
}

/// Shows progress, and stops a job after a signal.
pub struct Watch {
    progress: Progress<'static>,
    interruption: Interruption,
}

impl Watch {
    /// Prints something above the progress bar, and keeps the bar.
    pub fn print_above_bar<T>(&self, print: impl FnOnce() -> T) -> T {
        self.progress.with_bar_hidden(print)
    }
}

impl Observer for Watch {
    fn on(&mut self, event: &Event) -> ControlFlow<()> {
        self.progress.on(event);
        match self.interruption.exit() {
            None => ControlFlow::Continue(()),
            Some(_) => ControlFlow::Break(()),
        }
    }
}
