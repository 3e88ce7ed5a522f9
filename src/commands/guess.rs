//! Turns a command line in the words of other tools into one that raftlog takes. `clap` suggests by
//! spelling; this module goes by meaning. A guess is only printed, never run, and only if it parses.

use std::ffi::OsString;
use std::path::Path;

use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command};

use crate::store::unused_name;
use crate::ui::quote::{new_path, quoted};
use crate::ui::step::Step;
use crate::vfs::os::OsFs;

/// What people type, separated by spaces, and what stands for it.
type Synonyms = &'static [(&'static str, &'static str)];

const COMMANDS: Synonyms = &[
    ("dump entries cat list ls log logs read print", "inspect --entries"),
    ("hardstate state", "inspect --state"),
    ("info show status stat stats", "inspect"),
    ("check fsck validate", "verify"),
    ("convert", "migrate"),
    ("save archive", "backup"),
    ("unpack extract", "restore"),
    ("fix salvage", "repair"),
    ("defrag shrink", "compact"),
    ("crash crash-test", "simulate"),
    ("benchmark", "bench"),
];
const FLAGS: Synonyms = &[
    ("dump logs", "entries"),
    ("hardstate hard-state", "state"),
    ("y", "yes"),
    ("n dryrun plan", "dry-run"),
    ("online hot running", "live"),
    ("from-format source-format input-format", "from"),
    ("to-format target-format", "to"),
    ("format output-format write-out w", "output"),
    ("nodes", "cluster"),
    ("html", "report"),
    ("raft-duration", "durability"),
];
/// In lower case and without punctuation.
const VALUES: Synonyms = &[
    ("bolt bbolt raftboltdb", "boltdb"),
    ("wal", "raftwal"),
    ("mem memory memoryfirst", "memfirst"),
    ("disk", "diskfirst"),
    ("medium", "mid"),
    ("ndjson", "jsonl"),
    ("table txt plain", "text"),
];
/// Commands, flags that they do not need, and why.
const NEEDLESS: &[(&str, &str, &str)] = &[
    ("verify", "checksums checksum crc", "verify always checks the checksums that a format has"),
    ("verify", "all deep gaps terms integrity", "verify makes every check unless told otherwise"),
    ("backup migrate restore", "verify check checksum checksums", "the result is always checked"),
    ("backup", "gzip compress z", "a backup whose name ends in .tar.gz is compressed"),
    ("inspect verify backup migrate simulate", "read-only readonly", "the source is only read"),
    ("inspect verify", "force", "nothing can be forced; --live reads beside a running server"),
    (
        "backup migrate restore repair compact rewind",
        "force f overwrite",
        "raftlog never overwrites a target: if it exists, choose another name",
    ),
];
const SOURCE_FLAGS: &str = "data-dir datadir data raft-dir dir d path db file f archive source src from input in i store log";
const TARGET_FLAGS: &str =
    "out o output out-dir output-dir output-file backup-dir target dest dst destination to";
/// Flags whose value shows which of [`CHOICES`] was meant.
const VAGUE_FLAGS: &str =
    "durability strategy level mode sync fsync backend engine type output o out target t";
const CHOICES: [&str; 6] = ["to", "strategy", "durability", "engine", "output", "level"];

/// The lines to print below a usage error. Takes the tips that they replace out of `error`.
pub(super) fn hints(error: &mut clap::Error, arguments: &[OsString]) -> Vec<Step> {
    let mut program = super::command();
    program.build();
    if let Some(lines) = corrected(&program, arguments) {
        use ContextKind::{Suggested, SuggestedArg, SuggestedSubcommand, SuggestedValue, Usage};
        for tip in [Suggested, SuggestedArg, SuggestedSubcommand, SuggestedValue, Usage] {
            error.remove(tip);
        }
        return lines;
    }
    let command = arguments.iter().find_map(|word| program.find_subcommand(word));
    let Some(command) = command.filter(|_| error.kind() == ErrorKind::UnknownArgument) else {
        return Vec::new();
    };
    // This is the tip to pass the flag as a path, after `--`.
    error.remove(ContextKind::Suggested);
    let usual =
        command.get_arguments().filter(|it| !it.is_hide_short_help_set() && !it.is_hide_set());
    let flags: Vec<&str> = usual.filter_map(Arg::get_long).collect();
    let name = command.get_name();
    vec![
        Step::say(format!("the usual flags of {name} are --{}", flags.join(", --"))),
        Step::run(format!("raftlog {name} --help")),
    ]
}

/// The reasons for the changes, and then the whole command.
fn corrected(program: &Command, arguments: &[OsString]) -> Option<Vec<Step>> {
    let typed: Vec<&str> = arguments.iter().map(|word| word.to_str()).collect::<Option<_>>()?;
    let (name, rest) = match typed.as_slice() {
        ["version"] => return Some(vec![Step::run("raftlog --version")]),
        // As with the tools of etcd and HashiCorp.
        ["snapshot", name, rest @ ..] | [name, rest @ ..] => (name.trim_start_matches('-'), rest),
        [] => return None,
    };
    let mut meant = synonym(COMMANDS, name).unwrap_or(name).split(' ');
    let mut guess = Guess::new(program.find_subcommand(meant.next()?)?);
    let mut words = rest.iter().copied().peekable();
    while let Some(word) = words.next() {
        let flag = word.trim_start_matches('-');
        if flag == word || word == "-" {
            guess.paths.push(word.to_owned());
        } else if let Some((flag, value)) = flag.split_once('=') {
            // Dropping the value of `--yes=false` would turn it into its opposite.
            let mut value = Some(value);
            guess.take_flag(flag, || value.take()).filter(|()| value.is_none())?;
        } else {
            guess.take_flag(flag, || words.next_if(|next| !next.starts_with("--")))?;
        }
    }
    guess.complete()?;
    // The filters of `inspect` need `--entries`.
    let endings = [meant.next(), None, Some("--entries")];
    let parses = |words: &Vec<&str>| program.clone().try_get_matches_from(words).is_ok();
    let words = endings.into_iter().map(|ending| guess.words(ending)).find(parses)?;
    let mut line: Vec<String> = words.into_iter().map(|word| quoted(word.as_ref())).collect();
    // The shell would overwrite a file that exists.
    line.extend(guess.redirect.iter().map(|file| format!("> {}", new_path(Path::new(file), ""))));
    Some(guess.reasons.into_iter().map(Step::say).chain([Step::run(line.join(" "))]).collect())
}

struct Guess<'c> {
    command: &'c Command,
    paths: Vec<String>,
    flags: Vec<String>,
    /// Whether the source came with one of [`SOURCE_FLAGS`].
    has_source_flag: bool,
    /// What was given with one of [`TARGET_FLAGS`].
    target: Option<String>,
    /// The file for standard output.
    redirect: Option<String>,
    reasons: Vec<String>,
}

impl<'c> Guess<'c> {
    fn new(command: &'c Command) -> Guess<'c> {
        let (paths, flags, reasons) = Default::default();
        Guess {
            command,
            paths,
            flags,
            has_source_flag: false,
            target: None,
            redirect: None,
            reasons,
        }
    }

    fn words<'w>(&'w self, ending: Option<&'w str>) -> Vec<&'w str> {
        let own = self.paths.iter().chain(&self.flags).map(String::as_str);
        ["raftlog", self.command.get_name()].into_iter().chain(own).chain(ending).collect()
    }

    fn flag(&self, name: &str) -> Option<&'c Arg> {
        self.command.get_arguments().find(|flag| {
            flag.get_long() == Some(name)
                || flag.get_short().is_some_and(|short| name.chars().eq([short]))
                || flag.get_all_aliases().is_some_and(|aliases| aliases.contains(&name))
        })
    }

    fn has(&self, flag: &str) -> bool {
        self.flags.iter().any(|word| word == flag)
    }

    /// `None` if there is no telling what the flag means. `value` takes the word after it.
    fn take_flag<'w>(
        &mut self,
        typed: &str,
        value: impl FnOnce() -> Option<&'w str>,
    ) -> Option<()> {
        let command = self.command.get_name();
        let typed = typed.replace('_', "-");
        let known = self.flag(&typed).or_else(|| self.flag(synonym(FLAGS, &typed)?));
        // `backup` also takes its paths as flags, but a guess has them in their usual places.
        let known = known
            .filter(|it| command != "backup" || !matches!(it.get_long(), Some("data-dir" | "out")));
        let needless =
            NEEDLESS.iter().find(|(of, flags, _)| lists(of, command) && lists(flags, &typed));
        match (known, needless) {
            (Some(flag), _) => {
                // The values of `--group-of` could not be told from paths.
                let values_max = flag.get_num_args().map_or(0, |count| count.max_values());
                let name = flag.get_long().filter(|_| values_max <= 1)?;
                match (values_max == 1).then(value).flatten() {
                    None => self.flags.push(format!("--{name}")),
                    Some(value) => match spelled_for(flag, value) {
                        Some(value) => self.flags.extend([format!("--{name}"), value]),
                        // A shape such as `yaml` is no file.
                        None if typed != name && self.choice(value).is_none() => return None,
                        None => self.take_value(name, value)?,
                    },
                }
            }
            (None, Some(&(_, _, reason))) => self.reasons.push(reason.to_owned()),
            // The flag may be a value itself, as `--csv` is.
            (None, None) => match self.choice(&typed) {
                Some(choice) => self.flags.extend(choice),
                None => self.take_value(&typed, value()?)?,
            },
        }
        Some(())
    }

    /// Finds the place for a value whose flag does not exist, or does not take it.
    fn take_value(&mut self, flag: &str, value: &str) -> Option<()> {
        let is_target = lists(TARGET_FLAGS, flag)
            || match self.command.get_name() {
                "backup" => lists("file archive", flag),
                "restore" => lists("data-dir datadir dir d", flag),
                _ => false,
            };
        // These may name the source or the target, and a wrong guess would write into the node.
        let has_target = lists("backup migrate", self.command.get_name());
        if has_target && !is_target && lists("dir d path file f", flag) {
            return None;
        }
        let may_be_path = self.has_source_flag || value.contains(['.', '/']);
        let is_unknown_format = flag == "to" && self.flag(flag).is_some() && !may_be_path;
        if let Some(choice) = self.choice(value).filter(|_| lists(VAGUE_FLAGS, flag)) {
            self.flags.extend(choice);
        } else if is_target && self.target.is_none() && !is_unknown_format {
            self.target = Some(value.to_owned());
        } else if !is_target && lists(SOURCE_FLAGS, flag) {
            self.has_source_flag = true;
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

    /// Puts the target where this command takes it, and adds an example for what is missing.
    fn complete(&mut self) -> Option<()> {
        let command = self.command.get_name();
        if self.paths.is_empty() && lists("inspect verify backup migrate restore repair", command) {
            self.paths.push("PATH".to_owned());
        }
        let target = self.target.take();
        match command {
            "migrate" | "backup" | "restore" => {
                self.paths.extend(target);
                let ending = match command {
                    "migrate" => self.target_format()?,
                    "backup" => "tar.gz".to_owned(),
                    _ => "restored".to_owned(),
                };
                if self.paths.len() == 1 {
                    self.paths.push(self.new_name(&ending));
                }
            }
            "repair" | "compact" if !self.has("--out") && !self.has("--in-place") => {
                let target =
                    target.or_else(|| (self.paths.len() == 2).then(|| self.paths.remove(1)));
                let target = target.unwrap_or_else(|| self.new_name("new"));
                self.flags.extend(["--out".to_owned(), target]);
            }
            _ => match target {
                None => {}
                Some(dir) if self.flag("out").is_some() => {
                    self.flags.extend(["--out".to_owned(), dir])
                }
                Some(page) if page.ends_with(".html") => {
                    self.flags.extend(["--report".to_owned(), page])
                }
                Some(file) if file.contains(['.', '/']) => {
                    if file.ends_with(".json") && !self.has("--json") && !self.has("--output") {
                        self.flags.push("--json".to_owned());
                    }
                    self.redirect = Some(file);
                }
                Some(_) => return None,
            },
        }
        Some(())
    }

    /// The value of `--to`. If it is missing, a third path or the target's ending may give it.
    fn target_format(&mut self) -> Option<String> {
        if let Some(at) = self.flags.iter().position(|word| word == "--to") {
            return self.flags.get(at + 1).cloned();
        }
        let to = self.flag("to")?;
        let formats = to.get_possible_values();
        let names: Vec<&str> =
            formats.iter().filter(|it| !it.is_hide_set()).map(|it| it.get_name()).collect();
        self.reasons.push(format!("--to takes one of {}; for example:", names.join(", ")));
        let format = match self.paths.len() {
            3 => Some(choice_of(to, &self.paths.pop()?)?),
            _ => self.paths.get(1).and_then(|target| choice_of(to, target.rsplit_once('.')?.1)),
        };
        let format = format.unwrap_or_else(|| "fastlog".to_owned());
        self.flags.extend(["--to".to_owned(), format.clone()]);
        Some(format)
    }

    /// An unused name in the current directory, after that of the source.
    fn new_name(&self, ending: &str) -> String {
        let source = self.paths.first().and_then(|path| Path::new(path).file_name());
        let source = source.map_or(Path::new("../raft"), Path::new);
        unused_name(&OsFs, source, &format!(".{ending}")).to_string_lossy().into_owned()
    }
}

fn lists(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

fn synonym(table: Synonyms, word: &str) -> Option<&'static str> {
    table.iter().find(|(typed, _)| lists(typed, word)).map(|(_, meant)| *meant)
}

/// `value` as `flag` takes it.
fn spelled_for(flag: &Arg, value: &str) -> Option<String> {
    match flag.get_long() {
        Some("disk") => Some(value.to_lowercase()),
        _ if flag.get_possible_values().is_empty() => Some(value.to_owned()),
        _ => choice_of(flag, value),
    }
}

/// The choices of `flag` that the list `values` names, in any case and punctuation.
fn choice_of(flag: &Arg, values: &str) -> Option<String> {
    // The level -1 is not the level 1.
    let plain = |word: &str| match word.starts_with('-') {
        true => word.to_owned(),
        false => word.to_lowercase().replace(['-', '_'], ""),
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
