//! The hints below a usage error. `clap` suggests by spelling; this module goes by meaning. A corrected
//! command is only printed, never run, and only if it parses.

mod format;
pub(super) mod vocabulary;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command};
use raftlog_jobs::advice::names::new_path;
use raftlog_jobs::advice::{
    Argument, Flag, Invocation, Needed, Offer, Spelling, Step, Value, shell,
};
use raftlog_jobs::migrate::LossName;
use raftlog_model::Live;
use raftlog_store::{Format, unused_name, with_suffix};
use raftlog_vfs::os::OsFs;

use self::vocabulary::*;
use crate::line::flags::target_format;
use crate::line::grammar::{Grammar, Target};
use crate::line::help::{command, is_common};
use crate::line::{Line, range};

pub(crate) use self::vocabulary::lists;

/// The lines to print below a usage error. Removes the tips that they replace from `error`.
pub(crate) fn hints(error: &mut clap::Error, arguments: &[OsString]) -> Vec<Step> {
    use ContextKind::{Suggested, SuggestedArg, SuggestedSubcommand, SuggestedValue, Usage};
    let is_empty = error.get(ContextKind::InvalidValue).is_some_and(|it| it.to_string().is_empty());
    if is_empty && arguments.iter().any(|word| word.is_empty()) {
        return vec![Step::say("that argument is empty; check for an unset shell variable")];
    }
    let mut program = command();
    program.build();
    let is_unknown = error.kind() == ErrorKind::InvalidSubcommand;
    let help = || help_of_meant(&program, arguments).filter(|_| is_unknown);
    if let Some(lines) = corrected(&program, arguments).or_else(help) {
        for tip in [Suggested, SuggestedArg, SuggestedSubcommand, SuggestedValue, Usage] {
            error.remove(tip);
        }
        return lines;
    }
    let Some(command) = arguments.iter().find_map(|word| program.find_subcommand(word)) else {
        return Vec::new();
    };
    let name = command.get_name();
    let mut note = note_on_live(name, arguments).or_else(|| note_on(name, error));
    if error.kind() == ErrorKind::UnknownArgument {
        note = note.or_else(|| note_on_later_flag(command, arguments));
        // This is the tip to pass the flag as a path, after `--`.
        error.remove(Suggested);
        if let Some(meant) = flag_meant(command, error) {
            note.get_or_insert(format!("the closest flag is --{meant}"));
        }
        if note.is_some() {
            // The tip and the usage name a flag that is only spelt alike.
            error.remove(SuggestedArg);
            error.remove(Usage);
        }
        let common = command.get_arguments().filter(|flag| is_common(flag));
        let flags = Vec::from_iter(common.flat_map(Arg::get_long));
        note.get_or_insert(format!("the common flags of {name} are --{}", flags.join(", --")));
    }
    note.map(|note| with_help(note, name)).unwrap_or_default()
}

/// The hints for a `migrate` command that parses, but needs `--to`.
pub(crate) fn hints_for_missing_format(line: &Invocation) -> Vec<Step> {
    let mut program = command();
    program.build();
    corrected(&program, &typed_words(line)).unwrap_or_else(|| {
        with_help(format!("--to accepts {}", shown_choices(&format_flag()).join(", ")), "migrate")
    })
}

/// The format that  the name of `target` is, or ends in.
pub(crate) fn format_in_name(target: &Path) -> Option<Format> {
    let word = target.extension().unwrap_or(target.as_os_str()).to_str()?;
    let ignore_case = true;
    let choices = format_flag().get_possible_values();
    let choice = choices.iter().find(|choice| choice.matches(word, ignore_case))?;
    Format::ALL.into_iter().find(|format| format.as_str() == choice.get_name())
}

/// A flag with the values of `migrate --to`.
fn format_flag() -> Arg {
    Arg::new("to").num_args(1).value_parser(target_format())
}

fn shown_choices(flag: &Arg) -> Vec<String> {
    let choices = flag.get_possible_values().into_iter().filter(|choice| !choice.is_hide_set());
    choices.map(|choice| choice.get_name().to_owned()).collect()
}

/// The flag of `command` that the rejected flag stands for.
fn flag_meant(command: &Command, error: &clap::Error) -> Option<&'static str> {
    let rejected = error.get(ContextKind::InvalidArg)?.to_string();
    let typed = rejected.strip_prefix("--")?;
    let is_range_end = RANGE_ENDS.iter().any(|flags| lists(flags, typed));
    let meant = if is_range_end { "index" } else { synonym(FLAGS, typed)? };
    let is_meant = |flag: &Arg| flag.get_long() == Some(meant) && !flag.is_hide_set();
    command.get_arguments().any(is_meant).then_some(meant)
}

fn with_help(note: impl Into<String>, command: &str) -> Vec<Step> {
    let help = Grammar::of(command)
        .and_then(|grammar| grammar.verb)
        .map(|verb| Invocation::new(verb).switch("help"));
    [Step::say(note)].into_iter().chain(help.map(Step::run)).collect()
}

/// The words of a command that the operator has typed.
fn typed_words(line: &Invocation) -> Vec<OsString> {
    let mut words = vec![line.verb().as_str().into()];
    for argument in line.arguments() {
        match argument {
            Argument::Value(Value::Text(word)) => words.push(word.clone()),
            Argument::Flag(Flag { spelling: Spelling::Typed(typed), .. }) => {
                words.extend_from_slice(typed)
            }
            _ => {}
        }
    }
    words
}

/// Why `command` has no `--live` here, if the `arguments` ask for it.
fn note_on_live(command: &str, arguments: &[OsString]) -> Option<String> {
    let mut flags = arguments.iter().filter_map(|word| word.to_str()?.strip_prefix("--"));
    let has = |flag: &str| arguments.iter().any(|word| word == flag);
    flags.find(|flag| synonym(FLAGS, flag).unwrap_or(flag) == "live")?;
    let grammar = Grammar::of(command)?;
    match grammar.verb?.live() {
        Live::Never => Some(grammar.why_not_live.to_owned()),
        Live::InDryRun if !has("--dry-run") => Some(
            "a result would lack the server's later writes, so --live is only for --dry-run; stop \
             the server before the real run"
                .to_owned(),
        ),
        Live::Always if has("--in-place") => {
            Some("--in-place changes the node, so stop the server first".to_owned())
        }
        Live::InDryRun | Live::Always => None,
    }
}

/// The explanation for the argument that `command` has rejected.
fn note_on(command: &str, error: &clap::Error) -> Option<String> {
    let rejected = error.get(ContextKind::InvalidArg)?.to_string();
    let word = rejected.split([' ', '=']).next()?;
    // A missing argument is written `<NAME>`.
    if word.starts_with('<') {
        return None;
    }
    note_on_flag(command, if word.starts_with('-') { word.trim_start_matches('-') } else { "PATH" })
}

/// The explanation for any unknown flag. The parser rejects only the first, which may be a mere synonym.
fn note_on_later_flag(command: &Command, arguments: &[OsString]) -> Option<String> {
    let is_known = |name: &str| command.get_arguments().any(|flag| flag.get_long() == Some(name));
    let flags =
        arguments.iter().filter_map(|word| word.to_str()?.strip_prefix("--")?.split('=').next());
    flags.filter(|flag| !is_known(flag)).find_map(|flag| note_on_flag(command.get_name(), flag))
}

fn note_on_flag(command: &str, flag: &str) -> Option<String> {
    let names = [flag, flag.split('-').next()?];
    let fits = |flags| names.iter().any(|name| lists(flags, name));
    let (.., note) = NOTES.iter().find(|(of, flags, _)| lists(of, command) && fits(flags))?;
    Some((*note).to_owned())
}

/// The command that `word` stands for, and the flag that it implies.
fn meaning<'c>(program: &'c Command, word: &str) -> Option<(&'c Command, Option<&'static str>)> {
    let flag = synonym(COMMANDS, word).and_then(|meant| meant.split(' ').nth(1));
    let name = synonym(COMMANDS, word).unwrap_or(word).split(' ').next()?;
    Some((program.find_subcommand(name)?, flag))
}

/// The help of the command that an unknown name stands for, or that comes closest.
fn help_of_meant(program: &Command, arguments: &[OsString]) -> Option<Vec<Step>> {
    let words = arguments.iter().filter_map(|word| word.to_str());
    let name = words.clone().find(|word| !lists(COMMAND_GROUPS, word));
    name.into_iter().chain(words.take(1)).find_map(|name| {
        if let Some((_, note, closest)) = ABSENT.iter().find(|(names, ..)| lists(names, name)) {
            return Some(with_help(*note, closest));
        }
        let command = meaning(program, name)?.0.get_name();
        let meant = synonym(COMMANDS, name).unwrap_or(command);
        Some(with_help(format!("the closest command is `raftlog {meant}`"), command))
    })
}

/// The command line with raftlog's words in place of their synonyms, after any notes on it.
fn corrected(program: &Command, arguments: &[OsString]) -> Option<Vec<Step>> {
    let mut typed: Vec<&str> = arguments.iter().map(|word| word.to_str()).collect::<Option<_>>()?;
    if typed.first()?.starts_with('-') {
        // Flags before the command go to the end.
        let command_at = typed.iter().position(|word| meaning(program, word).is_some())?;
        typed.rotate_left(command_at);
    }
    let (name, rest) = match typed.as_slice() {
        ["version"] => return Some(vec![Step::run(shell("raftlog --version"))]),
        all @ [path, ..] if meaning(program, path).is_none() && Path::new(path).exists() => {
            ("inspect", all)
        }
        [name, rest @ ..] if !lists(COMMAND_GROUPS, name) => (*name, rest),
        _ => return None,
    };
    let (command, implied) = meaning(program, name)?;
    let (paths, flags, target, range, notes, losses) = Default::default();
    let mut guess = Guess { command, paths, flags, target, range, notes, losses };
    let mut words = rest.iter().copied().peekable();
    while let Some(word) = words.next() {
        let flag = word.trim_start_matches('-');
        if flag == word || word == "-" {
            guess.paths.push(word.to_owned());
        } else if let Some((flag, value)) = flag.split_once('=') {
            // Dropping the value of `--yes=false` would turn it into its opposite.
            let mut value = Some(value);
            guess.add_flag(flag, || value.take()).filter(|()| value.is_none())?;
        } else {
            guess.add_flag(flag, || words.next_if(|next| !next.starts_with("--")))?;
        }
    }
    // The flags of `head` and `tail` mean something else here.
    if implied.is_some() && !guess.flags.is_empty() {
        return None;
    }
    guess.flags.extend(implied.map(str::to_owned));
    guess.add_range();
    guess.add_views();
    let redirect = guess.place_target()?;
    let own = guess.paths.iter().chain(&guess.flags).map(String::as_str);
    let words = Vec::from_iter(["raftlog", guess.command.get_name()].into_iter().chain(own));
    program.clone().try_get_matches_from(&words).ok()?;
    let words = Vec::from_iter(words.iter().skip(1).map(OsString::from));
    let invocation = Line::of(program, &words)?.invocation()?;
    let invocation = invocation.consenting(Needed::OfConversion(guess.losses), Offer::Alone);
    let line = match redirect {
        Some(file) => invocation.into_file(file),
        None => invocation.into(),
    };
    Some(guess.notes.iter().map(Step::say).chain([Step::run(line)]).collect())
}

fn has_fixed_values(flag: &Arg) -> bool {
    !flag.get_possible_values().is_empty() && flag.get_value_hint() != clap::ValueHint::Other
}

struct Guess<'c> {
    command: &'c Command,
    paths: Vec<String>,
    flags: Vec<String>,
    /// What was given with one of [`TARGET_FLAGS`].
    target: Option<String>,
    /// What was given with the flags of [`RANGE_ENDS`].
    range: [Option<String>; 2],
    notes: Vec<String>,
    /// What the conversion is certain to lose. A note says so.
    losses: Vec<LossName>,
}

impl<'c> Guess<'c> {
    fn flag(&self, name: &str) -> Option<&'c Arg> {
        self.command.get_arguments().find(|flag| {
            flag.get_long() == Some(name)
                || flag.get_short().is_some_and(|short| name.chars().eq([short]))
                || flag.get_all_aliases().is_some_and(|aliases| aliases.contains(&name))
        })
    }

    fn has(&self, flags: &str) -> bool {
        self.flags.iter().any(|word| lists(flags, word))
    }

    /// `None` if the meaning of the flag is unknown. `value` consumes the word after it.
    fn add_flag<'w>(&mut self, typed: &str, value: impl FnOnce() -> Option<&'w str>) -> Option<()> {
        let typed = typed.replace('_', "-");
        // `--from` may also name a format.
        if self.flag("index").is_some()
            && !self.flag(&typed).is_some_and(has_fixed_values)
            && let Some(end) = RANGE_ENDS.iter().position(|flags| lists(flags, &typed))
        {
            *self.range.get_mut(end)? = Some(value()?.to_owned());
            return Some(());
        }
        let Some(flag) = self.flag(&typed).or_else(|| self.flag(synonym(FLAGS, &typed)?)) else {
            // The flag may be a value itself, as `--csv` is.
            let Some(choice) = self.choice(&typed) else { return self.add_value(&typed, value()?) };
            self.flags.extend(choice);
            return Some(());
        };
        let values_max = flag.get_num_args().map_or(0, |count| count.max_values());
        // The values of `--group-of` could not be distinguished from paths.
        let name = flag.get_long().filter(|_| values_max <= 1)?;
        let value = match (values_max == 1).then(value).flatten() {
            Some(value) if name == "lock-timeout" && value.parse::<u64>().is_ok() => {
                Some(format!("{value}s"))
            }
            Some(value) if has_fixed_values(flag) => {
                let Some(choice) = choice_of(flag, value) else {
                    return self.add_value(&typed, value);
                };
                Some(choice)
            }
            value => value.map(str::to_owned),
        };
        self.flags.extend([format!("--{name}")].into_iter().chain(value));
        Some(())
    }

    /// Adds the flags for the ends of a range, which are indexes or else times.
    fn add_range(&mut self) {
        let [first, last] = std::mem::take(&mut self.range);
        let ends = || first.iter().chain(&last);
        if ends().next().is_none() {
            return;
        }
        if ends().all(|end| range::number(end).is_ok()) {
            let indexes = format!("{}..{}", first.unwrap_or_default(), last.unwrap_or_default());
            self.flags.extend(["--index".to_owned(), indexes]);
            return;
        }
        for (flag, time) in [("--since", first), ("--until", last)] {
            if let Some(time) = time {
                self.flags.extend([flag.to_owned(), time]);
            }
        }
    }

    /// Turns a word such as `entries` into its flag, unless a file has that name.
    fn add_views(&mut self) {
        if self.paths.len() < 2 || !lists("inspect dump", self.command.get_name()) {
            return;
        }
        for word in std::mem::take(&mut self.paths) {
            let typed = word.to_lowercase().replace('_', "-");
            let flag = self.flag(&typed).or_else(|| self.flag(synonym(FLAGS, &typed)?));
            match flag.and_then(Arg::get_long) {
                Some(view) if lists(VIEWS, view) && !Path::new(&word).exists() => {
                    self.flags.push(format!("--{view}"));
                }
                _ => self.paths.push(word),
            }
        }
    }

    /// Whether the `value` of one of the [`PREPOSITIONS`] is a path. A word is more likely a misspelt
    /// format if it begins with one, begins like one and has no digit, or differs from one by a letter.
    fn is_path_after(&self, preposition: &str, value: &str) -> bool {
        let name = self.command.get_name();
        let has_target = Grammar::of(name).is_some_and(|grammar| grammar.target != Target::None);
        if preposition == "from" {
            return has_target && Path::new(value).exists();
        }
        let lower_case = value.to_lowercase();
        let has_digit = value.contains(|letter: char| letter.is_ascii_digit());
        let is_like_format = Format::ALL.iter().map(|format| format.as_str()).any(|format| {
            lower_case.starts_with(format)
                || (!has_digit && format.get(..3) == lower_case.get(..3))
                || strsim::damerau_levenshtein(format, &lower_case) == 1
        });
        let is_word = value.starts_with(char::is_alphabetic) && !is_like_format;
        // What follows `rewind --to` is an index or a time.
        has_target && name != "rewind" && (value.contains(['/', '.']) || is_word)
    }

    /// Finds the place for a value whose flag does not exist, or does not accept it.
    fn add_value(&mut self, flag: &str, value: &str) -> Option<()> {
        if lists(PREPOSITIONS, flag) && !self.is_path_after(flag, value) {
            return None;
        }
        // With two paths, a wrong guess at the source would write into the node.
        let has_one_path = self.command.get_positionals().count() == 1;
        if let Some(choice) = self.choice(value).filter(|_| lists(VAGUE_FLAGS, flag)) {
            self.flags.extend(choice);
        } else if lists(TARGET_FLAGS, flag) && self.target.is_none() {
            self.target = Some(value.to_owned());
        } else if lists(SOURCE_FLAGS, flag) || has_one_path && lists(PATH_FLAGS, flag) {
            self.paths.insert(0, value.to_owned());
        } else {
            return None;
        }
        Some(())
    }

    /// The flag that has `value` among its choices, with that choice.
    fn choice(&self, value: &str) -> Option<[String; 2]> {
        let with_value = |name| Some([format!("--{name}"), choice_of(self.flag(name)?, value)?]);
        CHOICES.into_iter().find_map(with_value)
    }

    /// Puts the target where the command accepts it. Returns the redirection that the shell needs.
    fn place_target(&mut self) -> Option<Option<PathBuf>> {
        let name = self.command.get_name();
        if let [_, word, _] = self.paths.as_slice()
            && lists("to into", word)
            && lists("backup restore migrate", name)
        {
            self.paths.remove(1);
        }
        let is_output = |it: &mut String| {
            it.ends_with(".json") || it.ends_with(".csv") || !Path::new(it).exists()
        };
        if lists("dump export summary repair compact", name) && self.paths.len() == 2 {
            self.target = self.target.take().or_else(|| self.paths.pop_if(is_output));
        }
        match self.target.take() {
            target if name == "migrate" => self.complete_migrate(target)?,
            target if lists("backup restore", name) => self.paths.extend(target),
            Some(target) if self.flag("out").is_some() => {
                self.flags.extend(["--out".into(), target])
            }
            Some(page) if page.ends_with(".html") => self.flags.extend(["--report".into(), page]),
            Some(file) => {
                // A word without a dot, such as `yaml`, is no file.
                let (_, ending) = file.rsplit_once('.').filter(|_| !file.contains(".tar"))?;
                let shape = self.flag("output").and_then(|flag| choice_of(flag, ending));
                let shape = shape.filter(|it| it != "text" && !self.has("--json --output"));
                self.flags.extend(shape.into_iter().flat_map(|it| ["--output".to_owned(), it]));
                // The shell would overwrite a file that exists.
                return Some(Some(new_path(Path::new(&file), "")));
            }
            None => {}
        }
        Some(None)
    }

    /// Adds the format and the name of the target, if they are missing.
    fn complete_migrate(&mut self, target: Option<String>) -> Option<()> {
        self.paths.extend(target);
        let to = self.flag("to")?;
        let given = self.flags.iter().skip_while(|word| *word != "--to").nth(1).cloned();
        let format = given.or_else(|| self.choose_format(to))?;
        if format == Format::RaftFastlog.as_str() && !self.has("--allow-loss") {
            let loss = "raft-fastlog does not store append times, which Raft does not need";
            self.notes.push(loss.to_owned());
            self.losses.push(LossName::AppendedAt);
        }
        if self.paths.len() == 1 && !self.has("--in-place --dry-run") {
            let others = "without DST, --dry-run prints the plan, and --in-place converts the node";
            self.notes.insert(0, others.to_owned());
            let source = Path::new(self.paths.first()?).file_name().unwrap_or("raft".as_ref());
            let name = unused_name(&OsFs, &with_suffix(source.as_ref(), &format!(".{format}")), "");
            self.paths.push(name.to_string_lossy().into_owned());
        }
        Some(())
    }

    /// Adds `--to`. Its value is the last path, the ending of the target, or else an example.
    fn choose_format(&mut self, to: &Arg) -> Option<String> {
        let last = self.paths.last().filter(|_| self.paths.len() > 1);
        let named = last.and_then(|word| choice_of(to, word));
        let by_ending = last.and_then(|target| choice_of(to, target.rsplit_once('.')?.1));
        if named.is_some() {
            self.paths.pop();
        }
        let format = named.or(by_ending).or_else(|| {
            let names = shown_choices(to);
            let (format, notes) = format::example_for(self.paths.first()?.as_ref(), &names);
            self.notes.extend(notes);
            Some(format.to_string())
        })?;
        self.flags.extend(["--to".to_owned(), format.clone()]);
        Some(format)
    }
}

/// The choices of `flag` that the list `values` stands for, in any case and punctuation.
fn choice_of(flag: &Arg, values: &str) -> Option<String> {
    // The level -1 is not the level 1.
    let plain = |word: &str| {
        if word.starts_with('-') {
            word.to_owned()
        } else {
            word.to_lowercase().replace(['-', '_'], "")
        }
    };
    let choices = flag.get_possible_values();
    let choice = |value: &str| {
        let value = plain(value);
        let meant = [value.as_str(), synonym(VALUES, &value).unwrap_or(&value)];
        let is_meant = |name: &str| meant.contains(&plain(name).as_str());
        choices.iter().find(|it| it.get_name_and_aliases().any(is_meant)).map(|it| it.get_name())
    };
    Some(values.split(',').map(choice).collect::<Option<Vec<_>>>()?.join(","))
}
