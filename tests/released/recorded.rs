//! The files that a release has written, together with its own answers about them.

use std::path::{Path, PathBuf};
use std::{fmt, fs};

use serde_json::Value;

use crate::support::{archives, fixtures, raftlog_in, raftlog_path, result_of, shell};

pub const RELEASES: [&str; 6] = ["0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"];

fn archive_of(version: &str) -> PathBuf {
    fixtures().join(format!("released/{version}.tar.gz"))
}

/// An unpacked `fixtures/released/VERSION.tar.gz`.
pub struct Release {
    label: String,
    temp: tempfile::TempDir,
}

impl Release {
    /// An empty directory for other files of a release. Failures are reported with `label`.
    pub fn empty(label: &str) -> Release {
        Release { label: label.to_owned(), temp: tempfile::tempdir().expect("a directory") }
    }

    pub fn unpack(version: &str) -> Release {
        let release = Release::empty(version);
        archives::unpack_file(&archive_of(version), release.dir());
        release
    }

    /// Slower than [`Release::unpack`], which writes an empty file in place of a symbolic link.
    pub fn unpack_with_links(version: &str) -> Release {
        let release = Release::empty(version);
        let bytes = archives::inflated(&archive_of(version));
        tar::Archive::new(bytes.as_slice()).unpack(release.dir()).expect("unpacked");
        release
    }

    pub fn dir(&self) -> &Path {
        self.temp.path()
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir().join(name)
    }

    pub fn json(&self, name: &str) -> Value {
        serde_json::from_slice(&fs::read(self.path(name)).expect(name)).expect("JSON")
    }

    /// Runs a command that must exit with `code`. Returns stdout.
    #[track_caller]
    pub fn run(&self, code: i32, command: &str) -> String {
        let (found, out, err) = raftlog_in(self.dir(), &Vec::from_iter(command.split(' ')));
        assert_eq!(found, code, "{self}: {command}: {out}{err}");
        out
    }

    /// Runs a shell command that must exit with `code`, with the current raftlog in its `PATH`.
    #[track_caller]
    pub fn shell(&self, code: i32, script: &str) {
        let binaries = Path::new(raftlog_path()).parent().expect("a directory");
        let path = format!("{}:{}", binaries.display(), std::env::var("PATH").expect("PATH"));
        let mut command = shell("sh");
        command.args(["-ec", script]).env("PATH", path).current_dir(self.dir());
        let (found, out, err) = result_of(&command.output().expect("sh runs"));
        assert_eq!(found, code, "{self}: {script}: {out}{err}");
    }

    /// Checks that `source` has exactly the entries, terms, votes and keys that the release has read
    /// from the store `name`.
    #[track_caller]
    pub fn assert_reads_as(&self, source: &str, name: &str) {
        let then = self.json(&format!("answers/{name}.json"));
        let lines =
            self.run(0, &format!("inspect {source} --entries --payload base64 --output jsonl"));
        let lines = lines.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
        let entries = Value::from_iter(lines.filter(|line| line["type"] == "entry"));
        assert_includes(&entries, &then["entries"], &format!("{self}: {source}: entries"));
        let state = self.run(0, &format!("inspect {source} --state --json"));
        let state: Value = serde_json::from_str(&state).expect("JSON");
        let groups = &state["result"]["groups"];
        assert_includes(groups, &then["groups"], &format!("{self}: {source}: groups"));
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "release {}", self.label)
    }
}

/// Checks that `now` equals `then`, apart from fields that were added to objects.
#[track_caller]
pub fn assert_includes(now: &Value, then: &Value, place: &str) {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => {
            for (name, then) in then {
                let place = format!("{place}.{name}");
                let now = now.get(name).unwrap_or_else(|| panic!("{place} is missing"));
                assert_includes(now, then, &place);
            }
        }
        (Value::Array(now), Value::Array(then)) => {
            assert_eq!(now.len(), then.len(), "{place}");
            for (at, (now, then)) in now.iter().zip(then).enumerate() {
                assert_includes(now, then, &format!("{place}[{at}]"));
            }
        }
        // Releases up to 0.7.0 did not read the ConfState of raft-rs.
        (Value::Object(_), Value::Null) if place.ends_with(".membership") => {}
        _ => assert_eq!(now, then, "{place}"),
    }
}
