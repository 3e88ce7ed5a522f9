//! Turns a command line in the words of other tools into one that raftlog takes. `clap` suggests by
//! spelling; this module goes by meaning. A guess is only printed, never run, and only if it parses.

mod format;
mod vocabulary;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;
use std::sync::Arc;

use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command};

use self::vocabulary::*;
use super::restore::NO_LATEST;
use crate::backup::is_named_as_tar;
use crate::store::raft_fastlog::{PRECAUTIONS, RISKS};
use crate::store::{Format, unused_name, with_suffix};
use crate::ui::destination::{Detour, is_new_archive};
use crate::ui::errors::with_archives;
use crate::ui::flags;
use crate::ui::quote::{new_path, quoted, quoted_path};
use crate::ui::step::Step;
use crate::vfs::os::OsFs;
use crate::vfs::{Fs, parent_of};

/// The lines to print below a usage error. Takes the tips that they replace out of `error`.
pub(super) fn hints(error: &mut clap::Error, arguments: &[OsString]) -> Vec<Step> {
    let is_empty = error.get(ContextKind::InvalidValue).is_some_and(|it| it.to_string().is_empty());
    if is_empty && arguments.iter().any(|word| word.is_empty()) {
        return vec![Step::say(
            "that argument is empty, as it is when a shell variable is not set",
        )];
    }
    let mut program = super::command();
    program.build();
    let is_unknown = error.kind() == ErrorKind::InvalidSubcommand;
    let help = || help_of_meant(&program, arguments).filter(|_| is_unknown);
    let is_misspelt = error.get(ContextKind::SuggestedValue).is_some();
    if let Some(lines) = corrected(&program, arguments, is_misspelt).or_else(help) {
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

/// The help of the command that another tool's name stands for, or that comes closest.
fn help_of_meant(program: &Command, arguments: &[OsString]) -> Option<Vec<Step>> {
    let mut words = arguments.iter().filter_map(|word| word.to_str());
    let typed = words.clone().find(|word| *word != "help")?;
    let name = words.find(|word| !lists(COMMAND_GROUPS, word)).unwrap_or(typed);
    if let Some((_, reason, closest)) = ABSENT.iter().find(|(names, ..)| lists(names, name)) {
        return Some(vec![Step::say(*reason), Step::run(format!("raftlog {closest}"))]);
    }
    let meant = synonym(COMMANDS, typed)?;
    let name = program.find_subcommand(meant.split(' ').next()?)?.get_name();
    let help = format!("raftlog {name} --help");
    Some(vec![Step::say(format!("{typed} is called `{meant}` here")), Step::run(help)])
}

/// The reasons for the changes, and then the whole command.
fn corrected(program: &Command, arguments: &[OsString], is_misspelt: bool) -> Option<Vec<Step>> {
    let mut typed: Vec<&str> = arguments.iter().map(|word| word.to_str()).collect::<Option<_>>()?;
    let is_command =
        |word: &str| synonym(COMMANDS, word).is_some() || program.find_subcommand(word).is_some();
    // Flags before the command go to the end. But `--dump log` has its command in the first word.
    if let Some(first) = typed.first().filter(|first| first.starts_with('-'))
        && let Some(at) = typed.iter().position(|word| is_command(word))
        && (!is_command(first.trim_start_matches('-'))
            || typed.get(at).is_some_and(|name| program.find_subcommand(name).is_some()))
    {
        typed.rotate_left(at);
    }
    let (name, rest) = match typed.as_slice() {
        ["version"] => return Some(vec![Step::run("raftlog --version")]),
        // As with the tools of etcd and HashiCorp.
        ["operator", "raft", "snapshot", name, rest @ ..]
        | ["operator", "raft" | "snapshot", name, rest @ ..]
        | ["snapshot" | "raft", name, rest @ ..]
            if is_command(name) =>
        {
            (*name, rest)
        }
        all @ [path, ..] if !is_command(path) && Path::new(path).exists() => ("inspect", all),
        [name, rest @ ..] => (name.trim_start_matches('-'), rest),
        [] => return None,
    };
    // A conversion to JSON is a dump, and so is the export of a state that raftlog cannot read.
    let is_dump = lists("migrate convert", name) && asks_for_text(rest)
        || lists("export jobs", name)
            && rest.first().is_some_and(|it| format::has_no_export(it.as_ref()));
    let is_head = name == "head";
    let own_flag = |flag| match flag {
        "to" if is_dump => "format",
        "n" if is_head => "limit",
        _ => flag,
    };
    let name = match (name, rest) {
        ("export", [_, target]) if is_named_as_tar(Path::new(target)) => "backup",
        _ if is_dump => "dump",
        _ => name,
    };
    let compares = |word: &str| lists(COMPARISON_FLAGS, word.split('=').next().unwrap_or(word));
    let is_comparison = lists("verify check inspect", name) && rest.iter().any(|it| compares(it));
    let name = match is_comparison {
        true if rest.iter().filter(|word| Path::new(word).exists()).count() > 2 => "compare",
        true => "diff",
        false => name,
    };
    let mut meant = synonym(COMMANDS, name).unwrap_or(name).split(' ');
    let mut guess = Guess::new(program.find_subcommand(meant.next()?)?, is_misspelt);
    let words = rest.iter().copied().filter_map(|word| match is_comparison && compares(word) {
        true => word.split_once('=').map(|(_, path)| path),
        false => Some(word),
    });
    let mut words = words.peekable();
    while let Some(word) = words.next() {
        let flag = word.trim_start_matches('-');
        if flag == word || word == "-" {
            guess.paths.push(word.to_owned());
        } else if flag.parse::<u64>().is_ok() {
            // As with `tail -5` and `gzip -9`.
            let is_backup = guess.command.get_name() == "backup";
            let meant = if is_backup { "compression" } else { own_flag("n") };
            guess.flag(meant)?;
            guess.take_flag(meant, || Some(flag))?;
        } else if let Some((flag, value)) = flag.split_once('=') {
            // Dropping the value of `--yes=false` would turn it into its opposite.
            let mut value = Some(value);
            guess.take_flag(own_flag(flag), || value.take()).filter(|()| value.is_none())?;
        } else {
            guess.take_flag(own_flag(flag), || words.next_if(|next| !next.starts_with("--")))?;
        }
    }
    if lists("grep search", name) {
        guess.place_pattern()?;
    }
    // The tools that ask a server for a backup have only one path, which is the target.
    let is_save = typed.windows(2).any(|words| words == ["snapshot", "save"]);
    if let [only] = guess.paths.as_slice()
        && guess.command.get_name() == "backup"
        && (is_save || guess.has_address)
        && !guess.has_source_flag
        && guess.target.is_none()
        && !Path::new(only).is_dir()
        && !format::is_store(only.as_ref())
    {
        guess.target = guess.paths.pop();
    }
    let of_several = guess.comparisons().or_else(|| guess.check_of_archives());
    if let Some(steps) = of_several.or_else(|| guess.backup_of_each(program)) {
        return Some(steps);
    }
    guess.complete()?;
    let encryption = guess.encryption();
    // `tail -n +60` has all entries from there on.
    let view = meant.next().filter(|_| name != "tail" || !guess.has("--index"));
    if view == Some("--entries") {
        guess.add_contents();
    }
    // The filters of `inspect` need `--entries`.
    let endings = [view, None, Some("--entries")];
    let parses = |words: &Vec<&str>| program.clone().try_get_matches_from(words).is_ok();
    let words = endings.into_iter().map(|ending| guess.words(ending)).find(parses)?;
    let mut line: Vec<String> = words.into_iter().map(|word| quoted(word.as_ref())).collect();
    // The shell would overwrite a file that exists.
    line.extend(guess.redirect.iter().map(|file| format!("> {}", new_path(Path::new(file), ""))));
    let steps = match encryption {
        Some(detour) => detour.steps(line.join(" "), guess.has("--dry-run")),
        None => vec![Step::run(line.join(" "))],
    };
    guess.reasons.dedup();
    Some(guess.reasons.into_iter().map(Step::say).chain(steps).collect())
}

/// Whether the format that `words` ask for is one that is printed, and not one of a log.
fn asks_for_text(words: &[&str]) -> bool {
    let words: Vec<&str> = words.iter().flat_map(|word| word.splitn(2, '=')).collect();
    words.windows(2).any(|pair| {
        matches!(pair, ["--to" | "--format", shape] if lists(PRINTED_SHAPES, &shape.to_lowercase()))
    })
}

struct Guess<'c> {
    command: &'c Command,
    /// Whether `clap` knows a value that is spelled much like the one that it refused.
    is_misspelt: bool,
    paths: Vec<String>,
    flags: Vec<String>,
    /// Whether the source came with one of [`SOURCE_FLAGS`].
    has_source_flag: bool,
    /// What was given with one of [`TARGET_FLAGS`].
    target: Option<String>,
    /// The file for standard output.
    redirect: Option<String>,
    /// Whether one of [`ADDRESS_FLAGS`] was given.
    has_address: bool,
    /// Whether the archive is to be encrypted.
    is_secret: bool,
    reasons: Vec<String>,
}

impl<'c> Guess<'c> {
    fn new(command: &'c Command, is_misspelt: bool) -> Guess<'c> {
        let (paths, flags, reasons) = Default::default();
        Guess {
            command,
            is_misspelt,
            paths,
            flags,
            has_source_flag: false,
            target: None,
            redirect: None,
            has_address: false,
            is_secret: false,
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
        let mut with_value = NEEDLESS_WITH_VALUE.iter();
        let with_value =
            with_value.find(|(of, flags, _)| lists(of, command) && lists_beginning(flags, &typed));
        match (known, needless) {
            (Some(flag), _) => {
                // The values of `--group-of` could not be told from paths.
                let values_max = flag.get_num_args().map_or(0, |count| count.max_values());
                let name = flag.get_long().filter(|_| values_max <= 1)?;
                match (values_max == 1).then(value).flatten() {
                    None if name == "lock-timeout" => {
                        self.flags.extend(["--lock-timeout", "30s"].map(str::to_owned));
                    }
                    None => self.flags.push(format!("--{name}")),
                    Some(value) if name == "last" && value.starts_with('+') => {
                        let first = value.trim_start_matches('+');
                        self.flags.extend(["--index".to_owned(), format!("{first}..")]);
                    }
                    Some(value) if name == "disk" => self.take_disk(value),
                    Some(value) if name == "engine" && spelled_for(flag, value).is_none() => {
                        self.drop_engine(value)?;
                    }
                    Some(value) => match spelled_for(flag, value) {
                        Some(value) => self.flags.extend([format!("--{name}"), value]),
                        // A shape such as `yaml` is no file.
                        None if typed != name && self.choice(value).is_none() => return None,
                        None => self.take_value(name, value)?,
                    },
                }
            }
            (None, Some(&(_, _, reason))) => self.reasons.push(reason.to_owned()),
            (None, None) if lists(ADDRESS_FLAGS, &typed) => {
                value()?;
                let reason =
                    "the node's data directory is needed, so run raftlog on the node's machine";
                self.has_address = true;
                self.reasons.push(reason.to_owned());
                self.flags.push("--live".to_owned());
            }
            (None, None) if let Some(&(_, _, reason)) = with_value => {
                value();
                self.reasons.push(reason.to_owned());
            }
            (None, None) if command == "backup" && typed == "encrypt" => self.is_secret = true,
            (None, None) if command == "backup" && lists(SECRET_FLAGS, &typed) => {
                value();
                self.is_secret = true;
            }
            (None, None) if command == "simulate" && lists("measure measured", &typed) => {
                self.take_disk("measured");
            }
            // The flag may be a value itself, as `--csv` is.
            (None, None) => match self.choice(&typed) {
                Some(choice) => self.flags.extend(choice),
                None => self.take_value(&typed, value()?)?,
            },
        }
        Some(())
    }

    /// Puts a plain archive in the place of one that is to be encrypted, and returns the rest of the way.
    fn encryption(&mut self) -> Option<Detour> {
        let [source, target] = self.paths.as_mut_slice() else { return None };
        if !self.is_secret {
            return None;
        }
        let (source, typed) = (Path::new(source), Path::new(target));
        let dir = if typed.is_dir() { typed } else { parent_of(typed) };
        let name = source.file_name().unwrap_or("raft".as_ref());
        let detour = Detour::to(&OsFs, source, &with_suffix(&dir.join(name), ".tar.gz.age"))?;
        *target = detour.archive.to_string_lossy().into_owned();
        self.reasons.push("archives are not encrypted, but age can encrypt them".to_owned());
        Some(detour)
    }

    /// grep takes its pattern without a flag.
    fn place_pattern(&mut self) -> Option<()> {
        let at = self.paths.iter().position(|path| !Path::new(path).exists()).unwrap_or(0);
        let pattern = (at < self.paths.len()).then(|| self.paths.remove(at))?;
        self.reasons.push("--grep takes a literal text, and is case-sensitive".to_owned());
        self.flags.extend(["--grep".to_owned(), pattern]);
        Some(())
    }

    /// A disk that has no model can be measured.
    fn take_disk(&mut self, typed: &str) {
        let name = typed.to_lowercase();
        let closest = DISKS.iter().find(|(names, ..)| lists(names, &name));
        let (flag, value, reason) = match closest {
            Some(&(_, disk, reason)) => ("--disk", disk, Some(reason)),
            // Latencies are left to the parser, also if they are wrong.
            None if flags::disk(&name).is_ok() || name.contains(',') => ("--disk", &*name, None),
            None if Path::new(typed).is_dir() => ("--dir", typed, None),
            None => {
                let reason = "run this in a directory on that disk, to measure it";
                ("--disk", "measured", Some(reason))
            }
        };
        self.reasons.extend(reason.map(str::to_owned));
        self.flags.extend([flag, value].map(str::to_owned));
    }

    /// `None` unless `typed` is a format that `simulate` has no engine for.
    fn drop_engine(&mut self, typed: &str) -> Option<()> {
        let typed = typed.to_lowercase().replace(['-', '_'], "");
        let meant = synonym(VALUES, &typed).unwrap_or(&typed);
        let format = Format::ALL.into_iter().find(|it| it.as_str().replace('-', "") == meant);
        let format = format.filter(|_| self.command.get_name() == "simulate")?;
        self.reasons.push(format!(
            "{format} cannot be simulated; to see what fastlog would lose and gain in its place:"
        ));
        Some(())
    }

    /// Finds the place for a value whose flag does not exist, or does not take it.
    fn take_value(&mut self, flag: &str, value: &str) -> Option<()> {
        if self.command.get_name() == "runbook" && lists("to from", flag) {
            // The names of runbooks end in the format that they lead to.
            self.paths.extend((flag == "to").then(|| value.replace("raft-", "")));
            return Some(());
        }
        if self.command.get_name() == "inspect" && flag == "kind" {
            return self.search_for(value);
        }
        let is_target = lists(TARGET_FLAGS, flag)
            || match self.command.get_name() {
                "backup" => lists("file archive repo repository", flag),
                "restore" => lists("data-dir datadir directory dir d C", flag),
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

    /// A `--kind` that Raft does not have may be a request of the program. `--grep` takes no list.
    fn search_for(&mut self, request: &str) -> Option<()> {
        if self.is_misspelt || request.contains(',') {
            return None;
        }
        let reason = "--kind takes Raft's kinds of entry; --grep finds the requests of a program";
        self.reasons.push(reason.to_owned());
        self.flags.extend(["--grep", request].map(str::to_owned));
        Some(())
    }

    /// The flag that has `value` among its choices, with that choice.
    fn choice(&self, value: &str) -> Option<[String; 2]> {
        let with_value = |name| Some([format!("--{name}"), choice_of(self.flag(name)?, value)?]);
        CHOICES.into_iter().find_map(with_value)
    }

    /// The commands that take several stores, if `inspect` was given several.
    fn comparisons(&self) -> Option<Vec<Step>> {
        let has_several = self.command.get_name() == "inspect" && self.paths.len() > 1;
        if !has_several || !self.paths.iter().all(|path| format::is_store(path.as_ref())) {
            return None;
        }
        let paths: Vec<String> = self.paths.iter().map(|path| quoted(path.as_ref())).collect();
        let line = |command: &str| format!("raftlog {command} {}", paths.join(" "));
        let mut steps = vec![Step::say("inspect shows one store at a time")];
        if paths.len() == 2 {
            steps.push(Step::both("to see where two logs differ", line("diff")));
        }
        steps.push(Step::both("to compare the nodes of a cluster", line("compare")));
        Some(steps)
    }

    /// The command for a directory of archives, which is no store to look into.
    fn check_of_archives(&self) -> Option<Vec<Step>> {
        let [dir] = self.paths.as_slice() else { return None };
        let is_plain = lists("inspect verify", self.command.get_name()) && self.flags.is_empty();
        if !is_plain || format::is_store(dir.as_ref()) {
            return None;
        }
        with_archives(&(Arc::new(OsFs) as Arc<dyn Fs>), dir.as_ref()).map(|step| vec![step])
    }

    /// A command for each source, if `backup` was given several.
    fn backup_of_each(&self, program: &Command) -> Option<Vec<Step>> {
        let has_several = self.paths.len() + usize::from(self.target.is_some()) > 2;
        if self.command.get_name() != "backup" || !has_several || self.is_secret {
            return None;
        }
        let paths = self.paths.iter().map(Path::new);
        let (archives, mut sources): (Vec<&Path>, Vec<&Path>) =
            paths.partition(|path| is_new_archive(path));
        let target = self.target.as_deref().map(Path::new).or(archives.first().copied());
        let target = target.or_else(|| sources.pop_if(|last| !format::is_store(last)));
        if !sources.first()?.exists() {
            return None;
        }
        let dir = target.filter(|path| path.is_dir() || !path.exists() && !is_new_archive(path));
        // In a directory, the archives of sources with the same name get different names.
        let names: BTreeSet<_> = sources.iter().map(|path| path.file_name()).collect();
        let dir = dir.or((names.len() < sources.len()).then_some(Path::new(".")));
        let mut steps: Vec<Step> = self.reasons.iter().map(Step::say).collect();
        steps.push(Step::say("backup takes one source at a time:"));
        let missing = dir.filter(|dir| !dir.exists());
        steps.extend(missing.map(|dir| Step::run(format!("mkdir -p {}", quoted_path(dir)))));
        for source in sources {
            let name = Path::new(source.file_name().unwrap_or("raft".as_ref()));
            let dest = dir.map_or_else(|| unused_name(&OsFs, name, ".tar.gz"), Path::to_path_buf);
            let mut words = vec!["raftlog", "backup", source.to_str()?, dest.to_str()?];
            words.extend(self.flags.iter().map(String::as_str));
            program.clone().try_get_matches_from(&words).ok()?;
            let line: Vec<String> = words.into_iter().map(|word| quoted(word.as_ref())).collect();
            steps.push(Step::run(line.join(" ")));
        }
        Some(steps)
    }

    /// Puts the target where this command takes it, and adds an example for what is missing.
    fn complete(&mut self) -> Option<()> {
        match self.command.get_name() {
            "backup" => self.complete_backup(),
            "restore" => self.complete_restore(),
            "migrate" => self.complete_migrate()?,
            "inspect" => self.complete_inspect()?,
            "compact" => self.place_new_log()?,
            "repair" => {
                self.require_source();
                self.place_new_log()?;
            }
            "verify" => {
                self.require_source();
                self.place_output()?;
            }
            "export" | "summary" => {
                self.place_second_path();
                self.place_output()?;
            }
            "runbook" => {
                self.choose_runbook()?;
                self.place_output()?;
            }
            _ => self.place_output()?,
        }
        Some(())
    }

    fn complete_backup(&mut self) {
        self.find_archive();
        self.require_source();
        self.paths.extend(self.target.take());
        // restic names the directory of the backups first.
        if let [first, second] = self.paths.as_mut_slice()
            && Path::new(first).is_dir()
            && format::is_store(Path::new(second))
            && !format::is_store(Path::new(first))
        {
            std::mem::swap(first, second);
        }
        // The free name keeps the directory and the compression. A log is no archive to write beside.
        if let [_, target] = self.paths.as_mut_slice()
            && Path::new(target).is_file()
            && !format::is_store(Path::new(target))
        {
            *target = unused_name(&OsFs, Path::new(target), "").to_string_lossy().into_owned();
        }
        // A directory may be the place for an archive.
        self.require_target("tar.gz", Path::is_file);
    }

    fn complete_restore(&mut self) {
        let is_latest = |it: &&mut String| *it == "latest" && !Path::new(it).exists();
        if let Some(archive) = self.paths.first_mut().filter(is_latest) {
            *archive = "ARCHIVE".to_owned();
            self.reasons.push(NO_LATEST.to_owned());
        }
        self.require_source();
        self.paths.extend(self.target.take());
        self.require_target("restored", |path| {
            let names = (&OsFs as &dyn Fs).list(path).unwrap_or_default();
            path.is_file() || names.iter().any(|it| !it.ends_with("lost+found"))
        });
    }

    fn complete_migrate(&mut self) -> Option<()> {
        self.require_source();
        self.paths.extend(self.target.take());
        let format = self.target_format()?;
        if format == Format::RaftFastlog.as_str() {
            self.allow_loss_of_times();
        }
        self.require_target(&format, Path::exists);
        Some(())
    }

    fn complete_inspect(&mut self) -> Option<()> {
        self.place_second_path();
        self.require_source();
        let follow = self.flags.iter().position(|word| word == "--follow");
        if let Some(at) = follow
            && let Some(format) = format::only_caught(self.paths.first()?.as_ref())
        {
            self.reasons.push(format!("{format} cannot be followed; --live shows it as it is now"));
            self.flags.remove(at);
            if !self.has("--live") {
                self.flags.push("--live".to_owned());
            }
        }
        self.place_output()
    }

    fn require_source(&mut self) {
        if self.paths.is_empty() {
            self.paths.push("PATH".to_owned());
        }
    }

    /// Makes the second path a new name with this `ending`, if it is missing or taken.
    fn require_target(&mut self, ending: &str, is_taken: fn(&Path) -> bool) {
        if matches!(self.paths.as_slice(), [_, target] if is_taken(target.as_ref())) {
            self.paths.pop();
        }
        if self.paths.len() == 1 {
            self.paths.push(self.new_name(ending));
        }
    }

    /// `repair` and `compact` take their target with `--out`.
    fn place_new_log(&mut self) -> Option<()> {
        if self.has("--out") || self.has("--in-place") {
            return self.place_output();
        }
        let target = self.target.take();
        let target = target.or_else(|| (self.paths.len() == 2).then(|| self.paths.remove(1)));
        let target = target.unwrap_or_else(|| self.new_name("new"));
        self.flags.extend(["--out".to_owned(), target]);
        Some(())
    }

    /// Gives the target to `--out`, to `--report` or to the shell. `None` if it may be no file.
    fn place_output(&mut self) -> Option<()> {
        let Some(target) = self.target.take() else { return Some(()) };
        if self.flag("out").is_some() {
            self.flags.extend(["--out".to_owned(), target]);
        } else if target.ends_with(".html") {
            self.flags.extend(["--report".to_owned(), target]);
        } else if target.contains(['.', '/']) || self.has("--output") {
            self.choose_shape(target.rsplit('.').next().unwrap_or_default());
            self.redirect = Some(target);
        } else {
            return None;
        }
        Some(())
    }

    /// Asks for the shape that the `ending` of a file names, unless one was asked for.
    fn choose_shape(&mut self, ending: &str) {
        let command = self.command.get_name();
        let shape = self.flag("output").and_then(|flag| choice_of(flag, ending));
        match shape.as_deref().filter(|_| !self.has("--json") && !self.has("--output")) {
            // For entries, `--json` would give JSON Lines.
            Some(shape @ ("csv" | "json" | "jsonl")) if command == "inspect" => {
                self.flags.extend(["--output", shape].map(str::to_owned));
            }
            Some("json") if !lists("export summary", command) => {
                self.flags.push("--json".to_owned())
            }
            _ => {}
        }
    }

    /// Entries in JSON say what they hold only with `--payload`.
    fn add_contents(&mut self) {
        let has_chosen =
            ["--payload", "--state", "--stats", "--records"].iter().any(|it| self.has(it));
        if ["--json", "json", "jsonl"].iter().any(|it| self.has(it)) && !has_chosen {
            self.flags.extend(["--payload", "auto"].map(str::to_owned));
        }
    }

    /// tar takes the archive first.
    fn find_archive(&mut self) {
        let archive = self.paths.iter().position(|path| is_new_archive(path.as_ref()));
        if let Some(at) = archive.filter(|_| self.target.is_none()) {
            self.target = Some(self.paths.remove(at));
        }
    }

    /// After the log may come an index, or a new file for the output.
    fn place_second_path(&mut self) {
        let [_, second] = self.paths.as_slice() else { return };
        let is_for_text = second.rsplit_once('.').is_some_and(|it| lists(PRINTED_SHAPES, it.1));
        if second.chars().all(|it| it.is_ascii_digit() || ".-".contains(it)) {
            self.flags.extend(["--index".to_owned(), self.paths.remove(1)]);
        } else if self.target.is_none() && (is_for_text || !Path::new(second).exists()) {
            self.target = self.paths.pop();
        }
    }

    /// Lists the runbooks whose names have the words that were typed, and takes the first.
    fn choose_runbook(&mut self) -> Option<()> {
        let all = self.command.get_positionals().next()?.get_possible_values();
        let word = |path: &String| format::runbook_word(path.as_ref()).unwrap_or(path.clone());
        let typed = self.paths.iter().map(word).collect::<Vec<_>>().join("-").to_lowercase();
        let fits = |name: &&str| typed.split(['-', '_']).all(|word| name.contains(word));
        let names: Vec<&str> = all.iter().map(|it| it.get_name()).filter(fits).collect();
        if names.len() > 1 {
            self.reasons.push(format!("choose one of {}; for example:", names.join(", ")));
        }
        self.paths = vec![(*names.first()?).to_owned()];
        Some(())
    }

    /// The value of `--to`. If it is missing, the last path or the target's ending may give it.
    fn target_format(&mut self) -> Option<String> {
        if let Some(at) = self.flags.iter().position(|word| word == "--to") {
            return self.flags.get(at + 1).cloned();
        }
        let to = self.flag("to")?;
        let formats = to.get_possible_values();
        let names: Vec<&str> =
            formats.iter().filter(|it| !it.is_hide_set()).map(|it| it.get_name()).collect();
        let last = self.paths.last().filter(|_| self.paths.len() > 1);
        let named = last.and_then(|word| choice_of(to, word));
        let by_ending = last.and_then(|target| choice_of(to, target.rsplit_once('.')?.1));
        if named.is_some() {
            self.paths.pop();
            self.paths.pop_if(|word| word.as_str() == "to");
        }
        let format = match named.or(by_ending) {
            Some(format) => format,
            None => {
                let (format, opened) = format::example_for(self.paths.first()?.as_ref(), &names);
                self.reasons.extend(opened);
                if format == Format::RaftFastlog {
                    self.warn_of_raft_fastlog();
                }
                self.reasons.push(format!("--to takes one of {}; for example:", names.join(", ")));
                format.to_string()
            }
        };
        self.flags.extend(["--to".to_owned(), format.clone()]);
        Some(format)
    }

    /// Whoever copies the example has not chosen this format, and must know what it costs.
    fn warn_of_raft_fastlog(&mut self) {
        self.reasons.extend(RISKS.iter().chain(PRECAUTIONS).map(|&sentence| sentence.to_owned()));
        self.allow_loss_of_times();
    }

    /// Without this consent, a migration to raft-fastlog is refused.
    fn allow_loss_of_times(&mut self) {
        if !self.has("--allow-loss") {
            let loss =
                "a copy in raft-fastlog lacks the times of the entries, which Raft does not need";
            self.reasons.push(loss.to_owned());
            self.flags.extend(["--allow-loss", "appended-at"].map(str::to_owned));
        }
    }

    /// An unused name in the current directory, after that of the source.
    fn new_name(&self, ending: &str) -> String {
        let source = self.paths.first().and_then(|path| Path::new(path).file_name());
        let source = source.map_or(Path::new("../raft"), Path::new);
        let name = with_suffix(source, &format!(".{ending}"));
        unused_name(&OsFs, &name, "").to_string_lossy().into_owned()
    }
}

/// `value` as `flag` takes it.
fn spelled_for(flag: &Arg, value: &str) -> Option<String> {
    match flag.get_long() {
        Some("lock-timeout") if value.parse::<u64>().is_ok() => Some(format!("{value}s")),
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
