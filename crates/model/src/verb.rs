//! The commands of raftlog, for the steps that suggest one.

/// A command of raftlog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "`raftlog --help` describes them")]
pub enum Verb {
    Inspect,
    Dump,
    Ls,
    Get,
    Export,
    Summary,
    Verify,
    Diff,
    Compare,
    Recover,
    Backup,
    Restore,
    Migrate,
    Rollback,
    Compact,
    Repair,
    Rewind,
    Apply,
    Revert,
    Discard,
    Simulate,
    Bench,
    Runbook,
    Formats,
    Explain,
    Schema,
    Completions,
    Man,
}

/// When a command can work beside a running server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Live {
    /// With `--live`.
    Always,
    /// With `--live`, but the real run needs a stopped server.
    InDryRun,
    /// It has no `--live`.
    Never,
}

impl Verb {
    /// Its name on the command line.
    pub const fn as_str(self) -> &'static str {
        match self {
            Verb::Inspect => "inspect",
            Verb::Dump => "dump",
            Verb::Ls => "ls",
            Verb::Get => "get",
            Verb::Export => "export",
            Verb::Summary => "summary",
            Verb::Verify => "verify",
            Verb::Diff => "diff",
            Verb::Compare => "compare",
            Verb::Recover => "recover",
            Verb::Backup => "backup",
            Verb::Restore => "restore",
            Verb::Migrate => "migrate",
            Verb::Rollback => "rollback",
            Verb::Compact => "compact",
            Verb::Repair => "repair",
            Verb::Rewind => "rewind",
            Verb::Apply => "apply",
            Verb::Revert => "revert",
            Verb::Discard => "discard",
            Verb::Simulate => "simulate",
            Verb::Bench => "bench",
            Verb::Runbook => "runbook",
            Verb::Formats => "formats",
            Verb::Explain => "explain",
            Verb::Schema => "schema",
            Verb::Completions => "completions",
            Verb::Man => "man",
        }
    }

    /// When it accepts `--live`.
    pub fn live(self) -> Live {
        match self {
            Verb::Inspect
            | Verb::Dump
            | Verb::Ls
            | Verb::Get
            | Verb::Export
            | Verb::Summary
            | Verb::Verify
            | Verb::Diff
            | Verb::Compare
            | Verb::Backup
            | Verb::Rewind
            | Verb::Simulate => Live::Always,
            Verb::Migrate | Verb::Rollback | Verb::Compact | Verb::Repair => Live::InDryRun,
            _ => Live::Never,
        }
    }
}
