//! The flags that a command accepts, although they have no effect in some combinations. They get a
//! note and not an error, because scripts may have passed them for years.

use std::cell::LazyCell;
use std::path::Path;
use std::sync::Arc;

use raftlog_jobs::session::Session;
use raftlog_jobs::session::pipe::is_piped;
use raftlog_store::open::recognise;
use raftlog_store::{Format, Found, OpenOptions};
use raftlog_vfs::Fs;

use crate::line::Line;
use crate::line::consent::Consent;
use crate::line::guess::vocabulary::lists;
use crate::terminal::Terminal;
use crate::terminal::output::tell;

/// When a flag has no effect.
#[derive(Clone, Copy)]
enum When {
    Always,
    With(&'static str),
    Without(&'static str),
    Line(fn(&Line) -> bool),
    /// Every source is a backup or another archive.
    Archives,
    /// Every source is a log in none of these formats.
    FormatIsNot(&'static [Format]),
}

/// The commands, the flags, when they have no effect, and why.
type Rule = (&'static str, &'static str, When, &'static str);

const READERS: &str = "inspect dump ls get export summary verify diff compare recover simulate \
                       backup migrate rollback compact repair rewind";
const REFERENCE: &str = "explain schema completions man runbook";
const REDB: &str = "redb-layout redb-schema redb-logs-table redb-conf-table redb-codec \
                    redb-group-pattern redb-file-pattern";
const IN_PLACE: When = When::With("in-place");
const NOT_IN_PLACE: When = When::Without("in-place");
const NO_TARGET: &str = "with --in-place, there is no target to replace";
const NO_PATH: When = When::Line(|line| line.arguments.is_empty());
/// A FastLog may have been converted from redb, and keeps its rows.
const NOT_REDB: When = When::FormatIsNot(&[Format::Redb, Format::FastLog]);

const RULES: &[Rule] = &[
    ("repair rewind", "allow-loss", NOT_IN_PLACE, "only --in-place changes the node"),
    ("discard", "allow-loss", When::With("move-to"), "files that are moved are not lost"),
    ("repair rewind restore compact", "yes", IN_PLACE, NO_TARGET),
    ("migrate", "yes", When::Line(has_no_target), NO_TARGET),
    ("backup", "yes", When::Line(writes_stream), "the archive goes to standard output"),
    ("backup", "compression", When::Line(writes_plain_tar), "a .tar archive is not compressed"),
    ("restore", "lock-timeout", NOT_IN_PLACE, "only --in-place locks a node"),
    ("restore", REDB, NOT_IN_PLACE, "the files are restored without being read as a log"),
    ("inspect dump", "live pause lock-timeout", When::With("follow"), "--follow takes no lock"),
    ("inspect", "group unnamed", When::With("layout"), "a layout describes all groups"),
    ("ls", "long", When::Line(prints_all_columns), "JSON and CSV always have every field"),
    ("ls", "escaped", When::Line(|line| line.arguments.len() < 2), "no prefix is given"),
    ("export", "escaped", When::Line(selects_no_key), "no --key or --prefix is given"),
    ("export summary", "output", When::Line(asks_for_text), "this command has no text output"),
    ("recover", "server group unnamed", When::With("copy-log"), "--copy-log copies whole logs"),
    ("simulate", "lock-timeout", NO_PATH, "no log is given"),
    ("simulate", REDB, NO_PATH, "no log is given"),
    ("simulate", "dir", When::Line(simulates_given_disk), "only --disk measured uses it"),
    ("runbook", "nodes render rolling", When::With("placeholder"), "no script is printed"),
    ("formats", "progress", When::Always, "this command shows no progress"),
    (REFERENCE, "progress verbose", When::Always, "this command has nothing more to show"),
    (READERS, "live pause lock-timeout", When::Archives, "no server uses an archive"),
    ("verify", "sole-voter base", When::Archives, "an archive cannot be repaired"),
    (READERS, "reading", When::FormatIsNot(&[Format::RaftFastlog]), "no source is raft-fastlog"),
    (READERS, REDB, NOT_REDB, "no source is a redb log"),
];

fn has_no_target(line: &Line) -> bool {
    line.has("in-place") && !line.has("other-tables-to")
}

fn writes_stream(line: &Line) -> bool {
    line.arguments.get(1).is_some_and(|target| target == "-")
}

fn writes_plain_tar(line: &Line) -> bool {
    let target = line.arguments.get(1).map(Path::new).filter(|target| !target.is_dir());
    target.and_then(Path::extension).is_some_and(|ending| ending.eq_ignore_ascii_case("tar"))
}

fn prints_all_columns(line: &Line) -> bool {
    line.has("json") || line.values("output").any(|format| format != "text")
}

fn selects_no_key(line: &Line) -> bool {
    !line.has("key") && !line.has("prefix")
}

fn asks_for_text(line: &Line) -> bool {
    line.has_value("output", "text")
}

fn simulates_given_disk(line: &Line) -> bool {
    line.values("disk").any(|disk| disk != "measured")
}

/// Whether the help of `command` should leave out `flag`.
pub(crate) fn is_never_used(command: &str, flag: &str) -> bool {
    RULES.iter().any(|(commands, flags, when, _)| {
        matches!(when, When::Always) && lists(commands, command) && lists(flags, flag)
    })
}

/// Prints a note for each flag of `line` that has no effect. `--quiet` promises no output.
pub(crate) fn print_notes(session: &Session, terminal: &Terminal, line: &Line) {
    if line.has("quiet") {
        return;
    }
    let sources = LazyCell::new(|| sources_of(&session.fs, line));
    let holds = |when| match when {
        When::Always => true,
        When::With(flag) => line.has(flag),
        When::Without(flag) => !line.has(flag),
        When::Line(holds) => holds(line),
        When::Archives => sources.iter().all(|it| *it == Source::Archive),
        // The flags for a redb source also describe a redb target.
        When::FormatIsNot(formats)
            if formats.contains(&Format::Redb) && line.has_value("to", Format::Redb.as_str()) =>
        {
            false
        }
        When::FormatIsNot(formats) => {
            sources.iter().all(|it| matches!(it, Source::Log(own) if !formats.contains(own)))
        }
    };
    let mut notes = unused_consents(line);
    for flag in &line.flags {
        let rule = RULES.iter().find(|(commands, flags, when, _)| {
            lists(commands, line.grammar.command) && lists(flags, &flag.name) && holds(*when)
        });
        notes.extend(rule.map(|(.., why)| (format!("--{}", flag.name), *why)));
    }
    notes.dedup();
    for (flag, why) in notes {
        print_note(terminal, &flag, why);
    }
}

/// Says that `flag` has no effect, unless `--quiet` is given.
pub(crate) fn print_note(terminal: &Terminal, flag: &str, why: &str) {
    if !terminal.messages.quiet {
        tell(&terminal.err.folded(&format!("note: {flag} has no effect: {why}\n")));
    }
}

/// The values of `--allow-loss` that name nothing which this command can lose, each with the reason.
fn unused_consents(line: &Line) -> Vec<(String, &'static str)> {
    let command = line.grammar.command;
    let is_conversion = lists("migrate rollback compact", command);
    let why_unused = |consent| match consent {
        Consent::Conversion(raftlog_jobs::migrate::LossName::OtherTables)
            if command == "compact" =>
        {
            Some("compact never leaves out other tables")
        }
        Consent::Conversion(_) if !is_conversion => Some("only a conversion can lose that"),
        Consent::Identity if is_conversion => Some("a conversion keeps the node's identity"),
        Consent::OtherFiles if command == "discard" => Some("discard changes only the old files"),
        Consent::OtherFiles if command == "compact" => Some("compact replaces only the log"),
        Consent::OtherFiles if is_conversion && !line.has("in-place") => {
            Some("only --in-place changes the node")
        }
        _ => None,
    };
    let names = line.values("allow-loss").filter_map(|it| it.to_str()).flat_map(|it| it.split(','));
    let note = |name| Some((format!("--allow-loss {name}"), why_unused(Consent::named(name)?)?));
    names.filter_map(note).collect()
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Archive,
    Log(Format),
    Unknown,
}

/// What the command will read. Never empty.
fn sources_of(fs: &Arc<dyn Fs>, line: &Line) -> Vec<Source> {
    let nodes = line.nodes();
    // With these flags, the command reads more, or reads a source as something else.
    if nodes.is_empty() || ["from", "group-of"].iter().any(|flag| line.has(flag)) {
        return vec![Source::Unknown];
    }
    let source = |path: &Path| {
        // A pipe can be read only once.
        if is_piped(path) {
            return Source::Archive;
        }
        match recognise(fs, path, &OpenOptions::default()) {
            Ok(Found::Store(found)) => Source::Log(found.format),
            // A server's own store file is recognised as an archive too.
            Ok(Found::Archive(_)) if raftlog_jobs::backup::begins_as_backup(fs.as_ref(), path) => {
                Source::Archive
            }
            _ => Source::Unknown,
        }
    };
    let mut sources = Vec::from_iter(nodes.into_iter().map(source));
    let skips_bases =
        line.grammar.command == "verify" && sources.iter().all(|it| *it == Source::Archive);
    if line.has("base") && !skips_bases {
        sources.push(Source::Unknown);
    }
    sources
}
