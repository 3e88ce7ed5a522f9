//! Runs raftlog and shell scripts on an unpacked fixture.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;
use tempfile::TempDir;

use crate::support::{self, archives, fixtures, raftlog_in, raftlog_path, result_of};

/// A temporary directory, usually with a fixture in it.
pub struct Case {
    _temp: TempDir,
    /// Where commands run.
    pub dir: PathBuf,
    shell: &'static str,
}

impl Case {
    pub fn empty() -> Case {
        Case::owning(tempfile::tempdir().unwrap())
    }

    pub fn owning(temp: TempDir) -> Case {
        Case { dir: temp.path().to_owned(), _temp: temp, shell: "sh" }
    }

    /// Unpacks a fixture. Commands run beside what it contains.
    pub fn beside(name: &str) -> Case {
        let case = Case::empty();
        archives::unpack(name, &case.dir);
        case
    }

    /// Unpacks a fixture. Commands run in its directory, if it has one.
    pub fn of(name: &str) -> Case {
        let case = Case::beside(name);
        let names = [name, name.trim_start_matches("etcd-")];
        match names.into_iter().find(|name| case.path(name).is_dir()) {
            Some(own) => case.below(own),
            None => case,
        }
    }

    /// Unpacks the archive at this path below `fixtures`, without its ending.
    pub fn at(archive: &str) -> Case {
        let case = Case::empty();
        archives::unpack_file(&fixtures().join(format!("{archive}.tar.gz")), &case.dir);
        case
    }

    /// Runs the commands in another directory.
    pub fn below(self, dir: impl AsRef<Path>) -> Case {
        Case { dir: self.dir.join(dir), ..self }
    }

    /// Runs the scripts with `bash` instead of `sh`.
    pub fn in_bash(self) -> Case {
        Case { shell: "bash", ..self }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    /// A shell that finds `raftlog`, and stops at the first command that fails.
    pub fn command(&self, script: &str) -> Command {
        let binaries = Path::new(raftlog_path()).parent().unwrap().display();
        let mut command = support::shell(self.shell);
        command.args(["-ec", script]).current_dir(&self.dir);
        command.env("PATH", format!("{binaries}:{}", std::env::var("PATH").unwrap()));
        command
    }

    /// Runs a script whose exit code the caller judges.
    #[must_use]
    pub fn attempt(&self, script: &str) -> Output {
        self.command(script).output().unwrap()
    }

    /// Runs a script that must exit with `code`. Returns standard output and standard error.
    #[track_caller]
    pub fn streams(&self, code: i32, script: &str) -> (String, String) {
        let (found, out, err) = result_of(&self.attempt(script));
        assert_eq!(found, code, "{script}: {out}{err}");
        (out, err)
    }

    /// Runs a script that must exit with `code`. Returns all that it prints.
    #[track_caller]
    pub fn run(&self, code: i32, script: &str) -> String {
        let (out, err) = self.streams(code, script);
        out + &err
    }

    /// Runs a script that must exit with `code`. Returns its standard output.
    #[track_caller]
    pub fn stdout(&self, code: i32, script: &str) -> String {
        self.streams(code, script).0
    }

    /// Runs a script that must exit with `code` and print `words`.
    #[track_caller]
    pub fn prints(&self, code: i32, script: &str, words: &str) {
        let printed = self.run(code, script);
        assert!(printed.contains(words), "{script}: {printed}");
    }

    /// Adds `--json` to a script that must exit with `code`.
    #[track_caller]
    pub fn run_json(&self, code: i32, script: &str) -> Value {
        serde_json::from_str(&self.stdout(code, &format!("{script} --json"))).unwrap()
    }

    /// Runs raftlog without a shell. It must exit with `code`. Returns standard output and standard error.
    #[track_caller]
    pub fn raftlog(&self, code: i32, arguments: &str) -> (String, String) {
        let (found, out, err) =
            raftlog_in(&self.dir, &arguments.split_whitespace().collect::<Vec<_>>());
        assert_eq!(found, code, "{arguments}: {out}{err}");
        (out, err)
    }

    /// Runs raftlog, which must succeed. Returns its standard output.
    #[track_caller]
    pub fn out(&self, arguments: &str) -> String {
        self.raftlog(0, arguments).0
    }

    /// Runs raftlog, which must exit with `code` and print all of `wanted`. Returns what it prints.
    #[track_caller]
    pub fn says(&self, arguments: &str, code: i32, wanted: &[&str]) -> String {
        let (out, err) = self.raftlog(code, arguments);
        let printed = out + &err;
        for text in wanted {
            assert!(printed.contains(text), "{arguments} does not say {text:?}: {printed}");
        }
        printed
    }

    /// Runs raftlog with `--json`. It must exit with `code`.
    #[track_caller]
    pub fn report(&self, code: i32, arguments: &str) -> Value {
        serde_json::from_str(&self.raftlog(code, &format!("{arguments} --json")).0).unwrap()
    }

    /// Runs raftlog with `--json`. The exit code is a field of the result.
    #[track_caller]
    pub fn json(&self, arguments: &str) -> Value {
        let words: Vec<&str> = arguments.split_whitespace().chain(["--json"]).collect();
        let (_, out, err) = raftlog_in(&self.dir, &words);
        serde_json::from_str(&out).unwrap_or_else(|error| panic!("{arguments}: {error}: {err}"))
    }

    /// The answer, whether it starts at all, and the name and the loss of the remedy.
    pub fn verdict(&self, node: &str) -> String {
        let start = self.start(node);
        let words = [
            &start["answer"],
            &start["starts"],
            &start["remedy"]["name"],
            &start["remedy"]["loses"],
        ];
        words.iter().filter_map(|word| word.as_str()).collect::<Vec<_>>().join(" ")
    }

    pub fn remove(&self, path: &str) {
        let path = self.dir.join(path);
        std::fs::remove_file(&path).or_else(|_| std::fs::remove_dir_all(&path)).unwrap();
    }

    /// What `verify` says about the start of a node.
    pub fn start(&self, node: &str) -> Value {
        self.json(&format!("verify {node}"))["result"]["stores"][0]["start"].take()
    }

    pub fn edit(&self, file: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = std::fs::read(self.dir.join(file)).unwrap();
        change(&mut bytes);
        std::fs::write(self.dir.join(file), bytes).unwrap();
    }

    pub fn zero(&self, file: &str, at: usize, len: usize) {
        self.edit(file, |bytes| bytes.iter_mut().skip(at).take(len).for_each(|it| *it = 0));
    }

    #[track_caller]
    pub fn refuses(&self, command: &str, wanted: &str) {
        let before = crate::support::names_in(&self.dir);
        self.says(&format!("rewind {command} --out refused"), 12, &[wanted]);
        assert_eq!(crate::support::names_in(&self.dir), before);
    }
}
