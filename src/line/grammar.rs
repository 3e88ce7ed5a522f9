//! What the shared arguments and flags mean in each command.

use raftlog_model::Verb;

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
    /// `None` for a line that names no command.
    pub verb: Option<Verb>,
    pub command: &'static str,
    pub nodes: Nodes,
    pub target: Target,
    /// Why it has no `--live`, if it has none.
    pub why_not_live: &'static str,
    pub prints: Prints,
}

const HAS_LIVE: &str = "";
const CHANGES_NODE: &str = "this command changes the node, so stop the server before you run it";
const READS_NO_LOG: &str = "this command reads no log, so it has no --live";
const READS_ARCHIVE: &str =
    "restore reads only the archive, so it has no --live; for --in-place, stop the server first";
const NEEDS_LAST_ENTRY: &str = "a recovery must start from the last entry of each node, so stop the servers first; compare \
     accepts --live";
const WORKS_BESIDE_SERVER: &str = "discard works while the server runs, so it needs no --live";

const fn row(
    verb: Verb,
    nodes: Nodes,
    target: Target,
    why_not_live: &'static str,
    prints: Prints,
) -> Grammar {
    Grammar { verb: Some(verb), command: verb.as_str(), nodes, target, why_not_live, prints }
}

const ALL: [Grammar; 28] = [
    row(Verb::Inspect, Nodes::First, Target::None, HAS_LIVE, Prints::Data),
    row(Verb::Dump, Nodes::First, Target::None, HAS_LIVE, Prints::Data),
    row(Verb::Ls, Nodes::First, Target::None, HAS_LIVE, Prints::Data),
    row(Verb::Get, Nodes::First, Target::None, HAS_LIVE, Prints::Data),
    row(Verb::Export, Nodes::First, Target::None, HAS_LIVE, Prints::Data),
    row(Verb::Summary, Nodes::First, Target::None, HAS_LIVE, Prints::Data),
    row(Verb::Verify, Nodes::All, Target::None, HAS_LIVE, Prints::Report),
    row(Verb::Diff, Nodes::All, Target::None, HAS_LIVE, Prints::Report),
    row(Verb::Compare, Nodes::All, Target::None, HAS_LIVE, Prints::Report),
    row(Verb::Recover, Nodes::All, Target::None, NEEDS_LAST_ENTRY, Prints::Report),
    row(Verb::Backup, Nodes::First, Target::Argument, HAS_LIVE, Prints::Report),
    row(Verb::Restore, Nodes::Second, Target::Argument, READS_ARCHIVE, Prints::Report),
    row(Verb::Migrate, Nodes::First, Target::Argument, HAS_LIVE, Prints::Report),
    row(Verb::Rollback, Nodes::First, Target::None, HAS_LIVE, Prints::Report),
    row(Verb::Compact, Nodes::First, Target::Flag, HAS_LIVE, Prints::Report),
    row(Verb::Repair, Nodes::First, Target::Flag, HAS_LIVE, Prints::Report),
    row(Verb::Rewind, Nodes::First, Target::Flag, HAS_LIVE, Prints::Report),
    row(Verb::Apply, Nodes::Second, Target::None, CHANGES_NODE, Prints::Report),
    row(Verb::Revert, Nodes::First, Target::None, CHANGES_NODE, Prints::Report),
    row(Verb::Discard, Nodes::First, Target::None, WORKS_BESIDE_SERVER, Prints::Report),
    row(Verb::Simulate, Nodes::First, Target::None, HAS_LIVE, Prints::Data),
    row(Verb::Bench, Nodes::None, Target::None, READS_NO_LOG, Prints::Data),
    row(Verb::Runbook, Nodes::None, Target::None, READS_NO_LOG, Prints::Data),
    row(Verb::Formats, Nodes::None, Target::None, READS_NO_LOG, Prints::Data),
    row(Verb::Explain, Nodes::None, Target::None, READS_NO_LOG, Prints::Data),
    row(Verb::Schema, Nodes::None, Target::None, READS_NO_LOG, Prints::Data),
    row(Verb::Completions, Nodes::None, Target::None, READS_NO_LOG, Prints::Data),
    row(Verb::Man, Nodes::None, Target::None, READS_NO_LOG, Prints::Report),
];

impl Grammar {
    /// Stands for a command line that names no command.
    pub const NONE: Grammar = Grammar {
        verb: None,
        command: "",
        nodes: Nodes::None,
        target: Target::None,
        why_not_live: READS_NO_LOG,
        prints: Prints::Data,
    };

    pub fn of(command: &str) -> Option<Grammar> {
        ALL.into_iter().find(|it| it.command == command)
    }

    /// That of the first of the `words` that names a command.
    pub fn in_line(words: &[std::ffi::OsString]) -> Option<Grammar> {
        words.iter().find_map(|word| Grammar::of(word.to_str()?))
    }
}
