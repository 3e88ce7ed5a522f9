//! Turns the other spellings of paths into those that the help shows, so that no command has to know
//! them: `--data-dir` for a node, either an argument or `--out` for a target, and a path that follows
//! a bare `--allow-loss`.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use clap::Command;
use raftlog_jobs::failure::{Failure, Kind, Result};

use crate::line::consent::Consent;
use crate::line::grammar::{Nodes, Target};
use crate::line::{DATA_DIR, Flag, Line, OUT};

/// A command line in the spelling that the parser knows.
pub(crate) struct Respelled {
    pub line: Line,
    /// Whether hints must be built from this line too. They can replace the value of `--data-dir` or
    /// `--out`, but would not find a target without its flag, or a path after `--allow-loss`.
    pub is_for_hints: bool,
}

/// `None` if `typed` has no other spelling. Fails if the place of a path is not certain, because the
/// parser would call `--data-dir` and `--out` unknown.
pub(crate) fn respell(program: &Command, typed: &Line) -> Result<Option<Respelled>> {
    let Some(command) = program.find_subcommand(typed.grammar.command) else { return Ok(None) };
    let mut line = typed.clone();
    let mut is_for_hints = false;
    let lacks_path = lacks_path(command, typed);
    // From the last flag to the first, so that the positions of the others stay right.
    for flag in line.flags.iter_mut().rev() {
        if flag.name == "allow-loss"
            && let Some(path) = flag.words.get(1).cloned()
            && is_path(&path, typed, lacks_path)
        {
            line.arguments.insert(flag.position, path);
            flag.words.truncate(1);
            (flag.value, is_for_hints) = (None, true);
        } else if is_spelling(flag, DATA_DIR) && typed.grammar.nodes == Nodes::All {
            line.arguments.insert(flag.position, path_of(flag)?);
        }
    }
    place_node(&mut line)?;
    place_target(&mut line)?;
    if !may_continue_list(typed) {
        is_for_hints |= name_target(&mut line);
    }
    let is_changed = is_for_hints || line.flags.len() != typed.flags.len();
    let takes_many =
        command.get_positionals().any(|it| matches!(it.get_action(), clap::ArgAction::Append));
    let fits = takes_many || line.arguments.len() <= command.get_positionals().count();
    let has_placed_node = typed.has(DATA_DIR) && !line.has(DATA_DIR);
    if !fits && has_placed_node && has_known_flags(&line) {
        return Err(given_twice("node", DATA_DIR));
    }
    Ok((is_changed && fits).then_some(Respelled { line, is_for_hints }))
}

/// If not, an argument may be the value of a flag that does not exist.
fn has_known_flags(line: &Line) -> bool {
    line.flags.iter().all(|flag| flag.is_defined)
}

fn given_twice(what: &str, flag: &str) -> Box<Failure> {
    Failure::new(Kind::Usage, format!("more than one path is given for the {what}"))
        .hint(format!("give the {what} once, either as an argument or with --{flag}"))
}

fn path_of(flag: &Flag) -> Result<OsString> {
    flag.value.clone().ok_or_else(|| {
        Failure::new(Kind::Usage, format!("--{} needs a path", flag.name))
            .hint("check for an unset shell variable")
    })
}

fn is_spelling(flag: &Flag, name: &str) -> bool {
    flag.name == name && !flag.is_defined
}

/// Removes the flags called `name` that only stand for an argument, and returns their values.
fn take_paths(line: &mut Line, name: &str) -> Result<Vec<OsString>> {
    line.flags.extract_if(.., |flag| is_spelling(flag, name)).map(|flag| path_of(&flag)).collect()
}

fn place_node(line: &mut Line) -> Result<()> {
    if line.grammar.nodes == Nodes::None {
        return Ok(());
    }
    let nodes = take_paths(line, DATA_DIR)?;
    match (line.grammar.nodes, nodes.as_slice()) {
        (_, []) | (Nodes::All, _) => {}
        (Nodes::First, [node]) => line.arguments.insert(0, node.clone()),
        (Nodes::Second, [_]) if line.arguments.is_empty() => return Err(lacks_source(DATA_DIR)),
        (Nodes::Second, [node]) => line.arguments.push(node.clone()),
        _ => return Err(given_twice("node", DATA_DIR)),
    }
    Ok(())
}

fn place_target(line: &mut Line) -> Result<()> {
    if line.grammar.target != Target::Argument {
        return Ok(());
    }
    let targets = take_paths(line, OUT)?;
    let source_count = usize::from(!line.has("group-of"));
    match targets.as_slice() {
        [] => {}
        [_] if line.arguments.len() < source_count => return Err(lacks_source(OUT)),
        [target] if line.arguments.len() == source_count || !has_known_flags(line) => {
            line.arguments.push(target.clone());
        }
        _ => return Err(given_twice("target", OUT)),
    }
    Ok(())
}

/// Without a source before it, the value of `flag` would be taken for the source.
fn lacks_source(flag: &str) -> Box<Failure> {
    Failure::new(Kind::Usage, format!("the source is missing: --{flag} names the target"))
        .hint("give the source as the first argument")
}

/// Whether the last argument directly follows the value of a flag, and was probably meant as another
/// value: in `--base a.tar b.tar`, or in `--skip 470 471`.
fn may_continue_list(typed: &Line) -> bool {
    let is_number =
        typed.arguments.last().is_some_and(|it| it.as_bytes().iter().all(u8::is_ascii_digit));
    let before = typed.flags.iter().rfind(|flag| flag.position + 1 == typed.arguments.len());
    before.is_some_and(|flag| {
        let has_path_as_value = flag.name == "allow-loss"
            && flag.value.as_ref().is_some_and(|value| Path::new(value).exists());
        (flag.is_list || is_number) && flag.words.len() > 1 && !has_path_as_value
    })
}

/// Makes a second argument the value of `--out`. Returns whether there was one.
fn name_target(line: &mut Line) -> bool {
    let is_free = !line.has(OUT) && !line.has("in-place") && has_known_flags(line);
    if line.grammar.target != Target::Flag || !is_free || line.arguments.len() != 2 {
        return false;
    }
    let target = line.arguments.remove(1);
    let mut word = OsString::from("--out=");
    word.push(&target);
    let (name, words) = (OUT.to_owned(), vec![word]);
    let value = Some(target);
    line.flags
        .insert(0, Flag { name, is_defined: true, is_list: false, value, words, position: 1 });
    true
}

/// Whether the command needs more paths than `line` has, not counting one after `--allow-loss`.
fn lacks_path(command: &Command, line: &Line) -> bool {
    let mut needed = command.get_positionals().filter(|it| it.is_required_set()).count();
    if line.grammar.target == Target::Argument {
        needed = needed.max(if line.has("in-place") { 1 } else { 2 });
    }
    let as_flags = line.flags.iter().filter(|it| is_spelling(it, DATA_DIR) || is_spelling(it, OUT));
    line.arguments.len() + as_flags.count() < needed
}

/// Whether the `word` after `--allow-loss` is a path. The flag then allows all losses, so a misspelt
/// name must stay a usage error.
fn is_path(word: &OsStr, line: &Line, lacks_path: bool) -> bool {
    let is_list =
        word.to_str().is_some_and(|it| it.split(',').all(|name| Consent::named(name).is_some()));
    let exists = || Path::new(word).exists();
    // The flag of `recover` needs no value, so a node called `vote` remains a node.
    if line.grammar.command == "recover" {
        return !is_list || exists();
    }
    if is_list || exists() {
        return !is_list;
    }
    let has = |byte| word.as_bytes().contains(&byte);
    let is_in_directory = Path::new(word).parent().is_some_and(Path::is_dir);
    let is_misspelt = word.to_str().is_some_and(|it| it.split('/').any(Consent::is_like_name));
    if is_misspelt && !is_in_directory {
        return false;
    }
    // With `--in-place`, a word that is wrongly taken for a path would cost the node its data.
    let may_be_target = word.to_str().is_some_and(is_file_name) && !line.has("in-place");
    has(b'/') || ((lacks_path || may_be_target) && !has(b','))
}

/// Whether `word` has an ending, as `new.db` has, and is no list with dots in place of commas.
fn is_file_name(word: &str) -> bool {
    let is_ending = |ending: &str| ending.starts_with(|first: char| first.is_ascii_alphabetic());
    word.rsplit_once('.').is_some_and(|(_, ending)| is_ending(ending))
        && !word.split('.').all(Consent::is_like_name)
}
