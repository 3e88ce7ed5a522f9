//! The exit codes of the program and their names.

use raftlog_model::{Findings, Severity};
use schemars::JsonSchema;
use serde::Serialize;

/// Defines [`Exit`]. Each line has a variant, its number, its name and its meaning.
macro_rules! exits {
    ($($exit:ident $code:literal $name:literal $meaning:literal)*) => {
        /// How the program ends. Scripts rely on these numbers; they never change.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Exit { $(#[doc = $meaning] $exit = $code,)* }

        impl Exit {
            /// All exit codes, sorted by their numbers.
            pub const ALL: [Exit; 14] = [$(Exit::$exit,)*];

            /// The name in JSON and in `raftlog explain`.
            pub fn name(self) -> &'static str {
                match self { $(Exit::$exit => $name,)* }
            }

            /// What the code means, in one sentence.
            #[doc(hidden)]
            pub fn meaning(self) -> &'static str {
                match self { $(Exit::$exit => $meaning,)* }
            }
        }
    };
}

exits! {
    Ok 0 "ok" "The command succeeded; a log is intact; logs are identical."
    Findings 1 "findings" "The command finished, and found errors or differences."
    Usage 2 "usage" "A flag or argument is wrong."
    Warnings 3 "warnings" "The command finished, and found only warnings."
    Partial 4 "partial" "A part of the result is missing."
    NotFound 10 "not-found" "The path does not exist, or contains no known format."
    Locked 11 "locked" "A running process uses the log."
    Refused 12 "refused" "The command would lose or overwrite something, or needs a choice."
    Mismatch 13 "mismatch" "What was written differs from its source."
    Io 14 "io" "A file could not be read or written."
    Unsupported 15 "unsupported" "The format is known, but not this version or feature of it."
    Internal 70 "internal" "A bug in raftlog."
    Interrupted 130 "cancelled" "Ctrl-C."
    Terminated 143 "cancelled" "SIGTERM or SIGHUP."
}

impl Exit {
    /// The exit code of the process.
    pub fn code(self) -> u8 {
        self as u8
    }

    /// Whether the command failed. A failed command has no result, and in text mode it prints
    /// nothing to stdout.
    pub fn is_failure(self) -> bool {
        matches!(self.code(), 2 | 10..=15 | 70)
    }

    /// The more serious of two exit codes; `self` if both are equally serious.
    pub fn more_serious(self, other: Exit) -> Exit {
        let rank = |exit: Exit| match exit {
            Exit::Ok => 0,
            Exit::Warnings => 1,
            Exit::Partial => 2,
            Exit::Internal => 4,
            Exit::Findings => 5,
            Exit::Interrupted | Exit::Terminated => 6,
            // The command failed in another way.
            _ => 3,
        };
        if rank(other) > rank(self) { other } else { self }
    }
}

/// An exit code and its name in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ExitNote {
    /// The number.
    pub exit_code: u8,
    /// The name.
    pub exit_name: &'static str,
}

impl From<Exit> for ExitNote {
    fn from(exit: Exit) -> ExitNote {
        ExitNote { exit_code: exit.code(), exit_name: exit.name() }
    }
}

impl Exit {
    /// The exit code for a command whose most severe finding is `worst`.
    pub fn of_severity(worst: Option<Severity>) -> Exit {
        match worst {
            Some(Severity::Error) => Exit::Findings,
            Some(Severity::Warning) => Exit::Warnings,
            Some(Severity::Info) | None => Exit::Ok,
        }
    }

    /// The exit code for a command with these `findings`.
    pub fn of_findings(findings: &Findings) -> Exit {
        Exit::of_severity(findings.worst())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_names_are_frozen() {
        let all: Vec<(u8, &str)> =
            Exit::ALL.iter().map(|exit| (exit.code(), exit.name())).collect();
        assert_eq!(
            all,
            [
                (0, "ok"),
                (1, "findings"),
                (2, "usage"),
                (3, "warnings"),
                (4, "partial"),
                (10, "not-found"),
                (11, "locked"),
                (12, "refused"),
                (13, "mismatch"),
                (14, "io"),
                (15, "unsupported"),
                (70, "internal"),
                (130, "cancelled"),
                (143, "cancelled"),
            ]
        );
    }

    #[test]
    fn the_most_serious_exit_code_wins() {
        let worst = |ends: &[Exit]| ends.iter().copied().fold(Exit::Ok, Exit::more_serious);
        assert_eq!(worst(&[]), Exit::Ok);
        assert_eq!(worst(&[Exit::Warnings, Exit::Ok]), Exit::Warnings);
        assert_eq!(worst(&[Exit::Warnings, Exit::Locked, Exit::NotFound]), Exit::Locked);
        assert_eq!(worst(&[Exit::NotFound, Exit::Findings, Exit::Warnings]), Exit::Findings);
    }
}
