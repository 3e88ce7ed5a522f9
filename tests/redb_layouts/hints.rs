//! Follows raftlog's hints as a user does who pastes them into a shell, and confirms each guess.

use std::fmt;
use std::path::Path;
use std::process::Stdio;

use crate::support::{confirmed_layout, raftlog_path, result_of};

/// The commands that were run, and what they printed.
#[derive(Default)]
pub struct Trail {
    commands: Vec<String>,
    transcript: String,
}

impl Trail {
    /// The word after `flag` in the command that succeeded.
    pub fn value_of(&self, flag: &str) -> Option<&str> {
        let mut words = self.commands.last()?.split_whitespace();
        words.find(|word| *word == flag)?;
        words.next()
    }

    pub fn used_a_layout_file(&self) -> bool {
        self.value_of("--redb-layout").is_some()
    }

    pub fn gave_up_the_term(&self) -> bool {
        self.value_of("--allow-loss").is_some_and(|names| names.split(',').any(|it| it == "term"))
    }

    /// Returns the exit code and stderr of a command that must be new and exit with one of `codes`.
    fn run(&mut self, dir: &Path, command: &str, codes: &[i32]) -> (i32, String) {
        let is_new = !self.commands.iter().any(|earlier| earlier == command);
        assert!(is_new && self.commands.len() < 8, "the hints make no progress\n{self}");
        let binaries = Path::new(raftlog_path()).parent().unwrap();
        let path = format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap());
        let mut shell = crate::support::shell("sh");
        shell.args(["-c", command]).current_dir(dir).env("PATH", path).stdin(Stdio::null());
        let (code, out, err) = result_of(&shell.output().unwrap());
        self.commands.push(command.to_owned());
        self.transcript += &format!("$ {command}\n{out}{err}exit code {code}\n");
        assert!(codes.contains(&code), "exit code {code} of {command}\n{self}");
        (code, err)
    }
}

impl fmt::Display for Trail {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.transcript)
    }
}

/// Runs the migration `start` in `dir`, and then the first hinted command after each refusal, until
/// a migration is done.
pub fn follow(dir: &Path, start: &str) -> Trail {
    try_follow(dir, start).unwrap_or_else(|trail| panic!("no hint leads on\n{trail}"))
}

/// Like [`follow`]. Fails if a refusal has no command that leads on.
pub fn try_follow(dir: &Path, start: &str) -> Result<Trail, Trail> {
    let (mut trail, mut command) = (Trail::default(), start.to_owned());
    loop {
        let (code, err) = trail.run(dir, &command, &[0, 1, 3, 12]);
        if code == 1 {
            assert!(err.contains("a wrong layout causes such errors"), "exit code 1\n{trail}");
            return Err(trail);
        }
        if code != 12 {
            return Ok(trail);
        }
        let mut commands = crate::support::raftlog_commands(&err).into_iter();
        let mut next = commands.next().unwrap_or_default();
        if let Some((_, file)) = next.split_once(" --layout > ") {
            trail.run(dir, next, &[0, 3]);
            let layout = std::fs::read_to_string(dir.join(file)).unwrap();
            trail.transcript += &layout;
            std::fs::write(dir.join(file), confirmed_layout(&layout)).unwrap();
            next = commands.next().unwrap_or_default();
        }
        if !next.starts_with("raftlog migrate ") {
            return Err(trail);
        }
        command = next.to_owned();
    }
}
