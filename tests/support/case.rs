//! Runs raftlog on an unpacked fixture.

use std::path::PathBuf;

use serde_json::Value;

use crate::support::{archives, fixtures, raftlog_in};

/// An unpacked fixture.
pub struct Case {
    pub _temp: tempfile::TempDir,
    pub dir: PathBuf,
}

impl Case {
    pub fn of(name: &str) -> Case {
        let temp = tempfile::tempdir().unwrap();
        archives::unpack(name, temp.path());
        let own = temp.path().join(name);
        let own =
            if own.exists() { own } else { temp.path().join(name.trim_start_matches("etcd-")) };
        let own = if own.is_file() { temp.path().to_owned() } else { own };
        Case { dir: if own.exists() { own } else { temp.path().to_owned() }, _temp: temp }
    }

    /// Runs a command that must exit with `code` and print all of `wanted`. Returns what it prints.
    #[track_caller]
    pub fn says(&self, command: &str, code: i32, wanted: &[&str]) -> String {
        let (found, out, err) = raftlog_in(&self.dir, &command.split(' ').collect::<Vec<_>>());
        let printed = out + &err;
        assert_eq!(found, code, "{command}: {printed}");
        for text in wanted {
            assert!(printed.contains(text), "{command} does not say {text:?}: {printed}");
        }
        printed
    }

    pub fn json(&self, command: &str) -> Value {
        let arguments: Vec<&str> = command.split(' ').chain(["--json"]).collect();
        serde_json::from_str(&raftlog_in(&self.dir, &arguments).1).unwrap()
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

    /// Unpacks a fixture from any folder.
    pub fn at(archive: &str) -> Case {
        let temp = tempfile::tempdir().unwrap();
        archives::unpack_file(&fixtures().join(format!("{archive}.tar.gz")), temp.path());
        Case { dir: temp.path().to_owned(), _temp: temp }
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
