//! Presses Tab in an interactive bash on a pseudo-terminal.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, ErrorKind, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::process::{Child, Command};

use clap::ValueHint;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{Mode, OFlags};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};

use super::bash::{choices_of, shown_spellings};
use crate::support;

const PACKAGE: &str = "/usr/share/bash-completion/bash_completion";

/// Ctrl-T prints the line that is being edited, and clears it. Ctrl-A inserts all completions.
const SETUP: &str = r#"
PS1=''
bind -x '"\C-t": printf "\nLINE:%s\n" "$READLINE_LINE"; READLINE_LINE=""'
bind '"\C-a": insert-completions'
echo LINE:ready
"#;

/// A bash in a directory with a few files, which has loaded the script that raftlog prints.
struct Bash {
    process: Child,
    terminal: BufReader<File>,
    _temp: tempfile::TempDir,
}

impl Bash {
    /// `None` if there is no bash with programmable completion.
    fn start(with_package: bool) -> Option<Bash> {
        let probe = Command::new("bash").args(["-c", "type compopt"]).output();
        if !probe.is_ok_and(|it| it.status.success()) {
            skipped_tests::skip("bash 4 or later is not installed");
            return None;
        }
        let temp = tempfile::tempdir().expect("a directory");
        let work = temp.path().join("work");
        for dir in ["node one/raft", "backups"] {
            fs::create_dir_all(work.join(dir)).expect("created");
        }
        for file in ["node one/raft/raft.db", "backup.tar.gz", "file.redb"] {
            fs::write(work.join(file), "").expect("written");
        }
        let package = if with_package { format!(". {PACKAGE}\n") } else { String::new() };
        let script = support::succeed(&["completions", "bash"]);
        let startup = temp.path().join("bashrc");
        fs::write(&startup, package + &script + SETUP).expect("written");

        let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
        let terminal = openpt(flags).expect("a terminal");
        grantpt(&terminal).and_then(|()| unlockpt(&terminal)).expect("unlocked");
        let name = ptsname(&terminal, Vec::new()).expect("a name");
        let side = || {
            let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
            let path = OsStr::from_bytes(name.as_bytes());
            rustix::fs::open(path, flags, Mode::empty()).expect("opened")
        };
        let mut command = Command::new("bash");
        command.arg("--rcfile").arg(startup).args(["-i", "+m"]).current_dir(&work);
        command.env_clear().env("PATH", std::env::var_os("PATH").expect("PATH")).env("HOME", work);
        command.envs([("TERM", "dumb"), ("INPUTRC", "/dev/null"), ("HISTFILE", "/dev/null")]);
        let process = command.stdin(side()).stdout(side()).stderr(side()).spawn().expect("started");
        let mut bash = Bash { process, terminal: BufReader::new(terminal.into()), _temp: temp };
        assert_eq!(bash.printed_line(), "ready");
        Some(bash)
    }

    fn printed_line(&mut self) -> String {
        let mut printed = String::new();
        loop {
            if self.terminal.buffer().is_empty() {
                let mut waiting = [PollFd::new(self.terminal.get_ref(), PollFlags::IN)];
                let patience = Timespec { tv_sec: 120, tv_nsec: 0 };
                assert_ne!(poll(&mut waiting, Some(&patience)), Ok(0), "bash hangs: {printed}");
            }
            let bytes = match self.terminal.fill_buf() {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                read => read.expect(&printed),
            };
            let count = bytes.len();
            assert!(count > 0, "bash has ended: {printed}");
            printed.push_str(&String::from_utf8_lossy(bytes));
            self.terminal.consume(count);
            let line = printed.split_once("LINE:").and_then(|(_, rest)| rest.split_once('\n'));
            if let Some((line, _)) = line {
                return line.trim_end_matches('\r').to_owned();
            }
        }
    }

    /// Types `raftlog` and the `keys`, and returns what then follows `raftlog` on the line.
    fn line_after(&mut self, keys: &str) -> String {
        self.terminal.get_mut().write_all(format!("raftlog {keys}\x14").as_bytes()).expect("typed");
        let line = self.printed_line();
        line.strip_prefix("raftlog ").expect(&line).to_owned()
    }

    /// All that bash offers for the `word` after `before`, sorted.
    fn offers(&mut self, before: &str, word: &str) -> Vec<String> {
        let line = self.line_after(&format!("{before} {word}\x01"));
        let words = line.strip_prefix(before).expect(&line).split_whitespace();
        sorted(words.map(str::to_owned).collect())
    }
}

impl Drop for Bash {
    fn drop(&mut self) {
        let _may_have_ended = self.process.kill();
        let _status = self.process.wait();
    }
}

fn sorted(mut words: Vec<String>) -> Vec<String> {
    words.sort();
    words
}

fn assert_completes_lines(bash: &mut Bash) {
    for (typed, completed) in [
        ("veri\t", "verify "),
        ("--color nev\tmig\t", "--color never migrate "),
        ("explain appended\t", "explain appended-at "),
        ("verify --data-dir=fi\t", "verify --data-dir=file.redb "),
        ("diff --ignore term,pay\t", "diff --ignore term,payload "),
        ("simulate --disk me\t", "simulate --disk measured "),
        ("help migr\t", "help migrate "),
        ("verify fi\t", "verify file.redb "),
        ("fsck fi\t", "fsck file.redb "),
        ("verify file.redb no\t\t\t", r"verify file.redb node\ one/raft/raft.db "),
        ("verify 'node one/raft/r\t", "verify 'node one/raft/raft.db' "),
        ("verify ~/fi\t", "verify ~/file.redb "),
        ("verify --strict -- fi\t", "verify --strict -- file.redb "),
        ("verify --before\t", "verify --before-start "),
        ("verify --level q\tfi\t", "verify --level quick file.redb "),
        ("verify --base=fi\t", "verify --base=file.redb "),
        ("verify --group fi\t", "verify --group fi"),
        ("verify --format j\t", "verify --format json "),
        ("migrate node\\ one --to f\t", r"migrate node\ one --to fastlog "),
        ("migrate \"node one\" --to=f\t", "migrate \"node one\" --to=fastlog "),
        ("migrate --to 'f\t", "migrate --to 'fastlog' "),
        ("migrate --to=redb a:b fi\t", "migrate --to=redb a:b file.redb "),
        ("migrate --to f x\x02\x02\t", "migrate --to fastlog x"),
        ("migrate --allow-loss=hole,exte\t", "migrate --allow-loss=hole,extensions "),
        ("simulate --durability -\t", "simulate --durability -1 "),
        ("simulate --cluster fi\t", "simulate --cluster file.redb "),
        ("runbook redb\t> fi\t", "runbook redb-to-fastlog > file.redb "),
    ] {
        assert_eq!(bash.line_after(typed), completed, "{typed:?}");
    }
    let offered = bash.offers("verify", "");
    assert!(
        ["backups", "file.redb"].iter().all(|it| offered.contains(&(*it).to_owned())),
        "{offered:?}"
    );
    assert_eq!(bash.offers("--color auto", "fsc"), ["fsc"], "a hidden alias");
}

#[test]
fn bash_completes_commands_flags_values_and_paths() {
    let with_package = false;
    if let Some(mut bash) = Bash::start(with_package) {
        assert_completes_lines(&mut bash);
    }
}

#[test]
fn bash_completes_the_same_with_the_package_bash_completion() {
    if !Path::new(PACKAGE).exists() {
        return skipped_tests::skip("bash-completion is not installed");
    }
    let with_package = true;
    if let Some(mut bash) = Bash::start(with_package) {
        assert_completes_lines(&mut bash);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn bash_offers_the_flags_values_and_paths_of_every_command() {
    let with_package = false;
    let Some(mut bash) = Bash::start(with_package) else { return };
    let mut program = raftlog::cli::command();
    program.build();
    for command in program.get_subcommands() {
        let name = command.get_name();
        let flags = command.get_arguments().flat_map(shown_spellings).collect();
        assert_eq!(bash.offers(name, "-"), sorted(flags), "{name}");
        for argument in command.get_arguments().filter(|it| !it.is_hide_set()) {
            let before = match (argument.get_long(), argument.get_index()) {
                (Some(long), _) if !argument.is_require_equals_set() => format!("{name} --{long}"),
                (None, Some(index)) => name.to_owned() + &" x".repeat(index - 1),
                _ => continue,
            };
            let choices = choices_of(argument);
            let value_names = argument.get_value_names().unwrap_or_default();
            let is_named_like_path = value_names.iter().any(|value| {
                ["PATH", "FILE", "DIR", "SRC", "DST", "ARCHIVE"]
                    .iter()
                    .any(|it| value.starts_with(it))
            });
            if !argument.get_action().takes_values() {
                continue;
            } else if !choices.is_empty() {
                assert_eq!(bash.offers(&before, ""), sorted(choices), "{before}");
            } else if argument.get_value_hint() == ValueHint::DirPath {
                assert_eq!(bash.offers(&before, "back"), ["backups"], "{before}");
            } else if is_named_like_path || argument.get_value_hint() == ValueHint::AnyPath {
                assert_eq!(bash.offers(&before, "back"), ["backup.tar.gz", "backups"], "{before}");
            }
        }
    }
}
