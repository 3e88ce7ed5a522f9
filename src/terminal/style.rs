//! Colours and terminal width.

use std::fmt::Display;
use std::os::fd::AsFd;

use anstream::stream::RawStream;
use anstream::{AutoStream, ColorChoice};
use anstyle::{AnsiColor, Style};
use clap::ValueEnum;
use rustix::termios::tcgetwinsize;

use crate::terminal::wrapping::between_words;
use crate::terminal::{causes, findings};

/// When colour is used. `Auto` obeys `NO_COLOR` and `CLICOLOR_FORCE`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Color {
    /// On a terminal
    #[default]
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

/// An output stream of the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stream {
    /// Where results go.
    Stdout,
    /// Where everything else goes.
    Stderr,
}

/// The text style of one output stream. Colour only adds emphasis; the words carry the meaning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Paint {
    colored: bool,
    /// Whether secondary findings, offsets and alternatives are left to `-v`.
    pub(crate) is_brief: bool,
    /// Terminal width in columns. `None` if the stream is not a terminal, in which case nothing is
    /// truncated or wrapped.
    pub width: Option<usize>,
}

impl Paint {
    /// No colour, no width: for files and pipes.
    pub(crate) const PLAIN: Paint = Paint { colored: false, is_brief: false, width: None };

    /// Detects the colour support and width of `stream`.
    pub(crate) fn of(stream: Stream, color: Color) -> Paint {
        match stream {
            Stream::Stdout => Paint::on(&std::io::stdout(), color),
            Stream::Stderr => Paint::on(&std::io::stderr(), color),
        }
    }

    fn on(stream: &(impl RawStream + AsFd), color: Color) -> Paint {
        let colored = match color {
            Color::Always => true,
            Color::Never => false,
            Color::Auto => AutoStream::choice(stream) != ColorChoice::Never,
        };
        let columns = || match tcgetwinsize(stream) {
            Ok(size) if size.ws_col > 0 => usize::from(size.ws_col),
            _ => 80,
        };
        Paint { colored, is_brief: false, width: stream.is_terminal().then(columns) }
    }

    /// Breaks the lines that are wider than the terminal between words, and indents their rest. The
    /// lines below a finding's message are kept: they are laid out already, and may be commands.
    pub(crate) fn folded(self, text: &str) -> String {
        const INDENT: usize = 6;
        let Some(width) = self.width else { return text.to_owned() };
        let fold = |line: &str| {
            let rest = line.trim_start_matches(' ');
            let (own, _) = line.split_at(line.len() - rest.len());
            let is_laid_out = own.len() >= findings::INDENT || own.len() == causes::STEP_INDENT;
            if is_laid_out || textwrap::core::display_width(line) <= width {
                return line.to_owned();
            }
            let further = " ".repeat(value_column(line).unwrap_or(own.len()).max(INDENT));
            textwrap::fill(
                rest,
                between_words(width).initial_indent(own).subsequent_indent(&further),
            )
        };
        text.split('\n').map(fold).collect::<Vec<_>>().join("\n")
    }

    /// The same style, with or without the details of `-v`.
    pub(crate) fn verbose(self, is_verbose: bool) -> Paint {
        Paint { is_brief: !is_verbose, ..self }
    }

    /// Whether colour is used.
    pub(crate) fn is_colored(self) -> bool {
        self.colored
    }

    /// Styles a heading or a label.
    pub(crate) fn strong(self, text: impl Display) -> String {
        self.paint(Style::new().bold(), text)
    }

    /// Styles a good result.
    pub(crate) fn good(self, text: impl Display) -> String {
        self.paint(AnsiColor::Green.on_default(), text)
    }

    /// Styles something that the operator should check.
    pub(crate) fn warning(self, text: impl Display) -> String {
        self.paint(AnsiColor::Yellow.on_default().bold(), text)
    }

    /// Styles an error or a bad result.
    pub(crate) fn bad(self, text: impl Display) -> String {
        self.paint(AnsiColor::Red.on_default().bold(), text)
    }

    /// Highlights a search match.
    pub(crate) fn found(self, text: impl Display) -> String {
        self.paint(AnsiColor::Red.on_default().bold().underline(), text)
    }

    /// Dims less important text.
    pub(crate) fn faint(self, text: impl Display) -> String {
        self.paint(Style::new().dimmed(), text)
    }

    fn paint(self, style: Style, text: impl Display) -> String {
        if self.colored { format!("{style}{text}{style:#}") } else { text.to_string() }
    }
}

/// The column at which the value begins, if `line` is an indented label and its value.
fn value_column(line: &str) -> Option<usize> {
    let (label, value) = line.strip_prefix("  ")?.trim_start().split_once("  ")?;
    let column = line.len() - value.trim_start().len();
    (label.starts_with(char::is_lowercase) && column <= findings::INDENT).then_some(column)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lines_are_folded_between_words_on_a_terminal_only() {
        let text = "the quick brown fox jumps over the lazy dog\n";
        let narrow = Paint { width: Some(20), ..Paint::PLAIN };
        assert_eq!(
            narrow.folded(text),
            "the quick brown fox\n      jumps over the\n      lazy dog\n"
        );
        assert_eq!(Paint::PLAIN.folded(text), text);
    }
}
