//! What the shared arguments and flags mean in each command.

/// Which arguments are nodes, and can also be given as `--data-dir`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nodes {
    None,
    First,
    Second,
    All,
}

/// How the help shows the target. The other spelling works too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    None,
    /// As the second argument.
    Argument,
    /// As `--out`.
    Flag,
}

/// When `--live` is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Live {
    Always,
    /// The real run needs a stopped server.
    InDryRun,
    /// With the reason.
    Never(&'static str),
}

/// What a command prints on standard output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prints {
    /// What it has done or found. After a success that adds nothing to the exit code, so `--quiet`
    /// leaves it out.
    Report,
    /// What it was asked for, so `--quiet` keeps it.
    Data,
}

#[derive(Clone, Copy, Debug)]
pub struct Grammar {
    pub command: &'static str,
    pub nodes: Nodes,
    pub target: Target,
    pub live: Live,
    pub prints: Prints,
}

const CHANGES_NODE: Live =
    Live::Never("this command changes the node, so stop the server before you run it");
const READS_NO_LOG: Live = Live::Never("this command reads no log, so it has no --live");
const READS_ARCHIVE: Live = Live::Never(
    "restore reads only the archive, so it has no --live; for --in-place, stop the server first",
);
const NEEDS_LAST_ENTRY: Live = Live::Never(
    "a recovery must start from the last entry of each node, so stop the servers first; compare \
     accepts --live",
);
const WORKS_BESIDE_SERVER: Live =
    Live::Never("discard works while the server runs, so it needs no --live");

const fn row(
    command: &'static str,
    nodes: Nodes,
    target: Target,
    live: Live,
    prints: Prints,
) -> Grammar {
    Grammar { command, nodes, target, live, prints }
}

const ALL: [Grammar; 28] = [
    row("inspect", Nodes::First, Target::None, Live::Always, Prints::Data),
    row("dump", Nodes::First, Target::None, Live::Always, Prints::Data),
    row("ls", Nodes::First, Target::None, Live::Always, Prints::Data),
    row("get", Nodes::First, Target::None, Live::Always, Prints::Data),
    row("export", Nodes::First, Target::None, Live::Always, Prints::Data),
    row("summary", Nodes::First, Target::None, Live::Always, Prints::Data),
    row("verify", Nodes::All, Target::None, Live::Always, Prints::Report),
    row("diff", Nodes::All, Target::None, Live::Always, Prints::Report),
    row("compare", Nodes::All, Target::None, Live::Always, Prints::Report),
    row("recover", Nodes::All, Target::None, NEEDS_LAST_ENTRY, Prints::Report),
    row("backup", Nodes::First, Target::Argument, Live::Always, Prints::Report),
    row("restore", Nodes::Second, Target::Argument, READS_ARCHIVE, Prints::Report),
    row("migrate", Nodes::First, Target::Argument, Live::InDryRun, Prints::Report),
    row("rollback", Nodes::First, Target::None, Live::InDryRun, Prints::Report),
    row("compact", Nodes::First, Target::Flag, Live::InDryRun, Prints::Report),
    row("repair", Nodes::First, Target::Flag, Live::InDryRun, Prints::Report),
    row("rewind", Nodes::First, Target::Flag, Live::Always, Prints::Report),
    row("apply", Nodes::Second, Target::None, CHANGES_NODE, Prints::Report),
    row("revert", Nodes::First, Target::None, CHANGES_NODE, Prints::Report),
    row("discard", Nodes::First, Target::None, WORKS_BESIDE_SERVER, Prints::Report),
    row("simulate", Nodes::First, Target::None, Live::Always, Prints::Data),
    row("bench", Nodes::None, Target::None, READS_NO_LOG, Prints::Data),
    row("runbook", Nodes::None, Target::None, READS_NO_LOG, Prints::Data),
    row("formats", Nodes::None, Target::None, READS_NO_LOG, Prints::Data),
    row("explain", Nodes::None, Target::None, READS_NO_LOG, Prints::Data),
    row("schema", Nodes::None, Target::None, READS_NO_LOG, Prints::Data),
    row("completions", Nodes::None, Target::None, READS_NO_LOG, Prints::Data),
    row("man", Nodes::None, Target::None, READS_NO_LOG, Prints::Report),
];

impl Grammar {
    /// Stands for a command line that names no command.
    pub const NONE: Grammar = row("", Nodes::None, Target::None, READS_NO_LOG, Prints::Data);

    pub fn of(command: &str) -> Option<Grammar> {
        ALL.into_iter().find(|it| it.command == command)
    }

    /// That of the first of the `words` that names a command.
    pub fn in_line(words: &[std::ffi::OsString]) -> Option<Grammar> {
        words.iter().find_map(|word| Grammar::of(word.to_str()?))
    }
}
