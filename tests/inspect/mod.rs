//! Tests of `inspect`: decoding, searching and following a log, and what fills a node or a snapshot.

mod escapes;
mod follow;
mod follow_replaced;
mod history;
mod old_copies;
mod payloads;
mod search;
mod selections;
mod shells;
mod space;
mod states;
mod whole_directory;

use std::path::PathBuf;

use serde_json::Value;

use crate::support::{archives, raftlog_in};

/// A directory in which commands run.
struct Scene {
    _temp: tempfile::TempDir,
    dir: PathBuf,
}

impl Scene {
    fn empty() -> Scene {
        let temp = tempfile::tempdir().unwrap();
        Scene { dir: temp.path().to_owned(), _temp: temp }
    }

    /// The directory of an unpacked fixture.
    fn of(name: &str) -> Scene {
        let scene = Scene::empty();
        archives::unpack(name, &scene.dir);
        let own = Some(scene.dir.join(name)).filter(|own| own.is_dir());
        Scene { dir: own.unwrap_or(scene.dir.clone()), ..scene }
    }

    /// Runs a command that must exit with `code`. Returns standard output and standard error.
    #[track_caller]
    fn run(&self, code: i32, command: &str) -> (String, String) {
        let (found, out, err) = raftlog_in(&self.dir, &command.split(' ').collect::<Vec<_>>());
        assert_eq!(found, code, "{command}: {out}{err}");
        (out, err)
    }

    #[track_caller]
    fn json(&self, code: i32, command: &str) -> Value {
        serde_json::from_str(&self.run(code, &format!("{command} --json")).0).unwrap()
    }

    /// The JSON lines of this type.
    #[track_caller]
    fn lines(&self, kind: &str, command: &str) -> Vec<Value> {
        let (out, _) = self.run(0, &format!("{command} --json"));
        let lines = out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        lines.filter(|line| line["type"] == kind).collect()
    }
}
