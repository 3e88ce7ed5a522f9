//! Runs shell scripts that call raftlog.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::{self, result_of};

/// A directory in which shell commands find `raftlog`.
pub struct Shell(pub tempfile::TempDir);

impl Shell {
    /// With the data directories `n` (Nomad, whose log has every entry) and `d` (Dkron).
    pub fn new() -> Shell {
        let shell = Shell(tempfile::tempdir().unwrap());
        for (fixture, name) in [("nomad-bolt", "n"), ("dkron-single", "d")] {
            support::archives::unpack(fixture, shell.0.path());
            fs::rename(shell.path(fixture), shell.path(name)).unwrap();
        }
        shell
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn command(&self, script: &str) -> Command {
        let binaries = Path::new(env!("CARGO_BIN_EXE_raftlog")).parent().unwrap().display();
        let mut command = support::shell("bash");
        command.args(["-c", script]).current_dir(self.0.path());
        command.env("PATH", format!("{binaries}:{}", std::env::var("PATH").unwrap()));
        command
    }

    /// Runs a script that must exit with `code`, and returns all that it prints.
    #[track_caller]
    pub fn run(&self, code: i32, script: &str) -> String {
        let (found, out, err) = result_of(&self.command(script).output().unwrap());
        assert_eq!(found, code, "{script}: {out}{err}");
        out + &err
    }

    #[track_caller]
    pub fn says(&self, code: i32, script: &str, words: &str) {
        let printed = self.run(code, script);
        assert!(printed.contains(words), "{script}: {printed}");
    }

    /// Writes `f.db`, a log of raft-fastlog with these payloads.
    pub fn write_log(&self, payloads: &[&[u8]]) {
        let number = |value: usize| (value as u64).to_le_bytes();
        let mut log = [&b"("[..], &number(11), b"CurrentTerm", &number(8), &number(1)].concat();
        for (at, payload) in payloads.iter().enumerate() {
            let head =
                [&b"["[..], &number(1), &number(at + 1), &number(1), &[0], &number(payload.len())];
            log.extend_from_slice(&head.concat());
            log.extend_from_slice(payload);
        }
        fs::write(self.path("f.db"), log).unwrap();
    }
}
