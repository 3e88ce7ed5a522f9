//! The commands that change a node: `apply`, `revert`, `discard`, and `--in-place`.

mod crashes;
mod gate;
mod histories;
mod in_place;
mod interrupted;
mod library;
mod network_mounts;
mod new_obstacles;
mod options;
mod placeholders;
mod places;
mod properties;
mod redb_and_fastlog;
mod results;

use std::collections::BTreeMap;
use std::fs;
use std::ops::Deref;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::case::Case;
use crate::support::sparse::size_and_used_bytes;
use crate::support::{apply_command, result_of};

const RESCUED: &str = "repair/rescued-nodes";

/// The sizes and digests of files, by their paths.
type Contents = BTreeMap<PathBuf, (u64, u64)>;

/// A directory with unpacked fixtures, in which commands run.
struct Machine(Case);

impl Deref for Machine {
    type Target = Case;

    fn deref(&self) -> &Case {
        &self.0
    }
}

impl Machine {
    fn with(fixture: &str) -> Machine {
        Machine(Case::beside(fixture))
    }

    /// With the archive at this path below `fixtures`, without its ending.
    fn with_archive(name: &str) -> Machine {
        Machine(Case::at(name))
    }

    /// Runs a command with `--json`, whatever its exit code is.
    fn outcome(&self, command: &str) -> (i32, Value) {
        let (code, out, err) = result_of(&self.attempt(&format!("{command} --json")));
        (code, serde_json::from_str(&out).unwrap_or_else(|_| panic!("{command}: {out}{err}")))
    }

    /// What `verify` says about one node. `arguments` begin with its path.
    fn assessment(&self, arguments: &str) -> Value {
        self.outcome(&format!("raftlog verify {arguments}")).1["result"]["stores"][0].take()
    }

    /// Runs the only command that `verify` prints, after which the node must be sound.
    #[track_caller]
    fn follow_verify(&self, node: &str) -> Value {
        let (_, report) = self.outcome(&format!("raftlog verify {node}"));
        let mut all = commands(&report);
        all.retain(|it| !it.starts_with("raftlog explain"));
        assert_eq!(all.len(), 1, "{all:?}");
        let (code, done) = self.outcome(all[0]);
        assert!(matches!(code, 0 | 3), "{done:#}");
        self.run(0, &format!("raftlog verify {node}"));
        done
    }

    fn zero_page(&self, file: &str, page: u64) {
        let file = fs::OpenOptions::new().write(true).open(self.path(file)).unwrap();
        file.write_all_at(&[0; 4096], page * 4096).unwrap();
    }

    /// A single Dkron node `node`, whose log can be repaired without a loss.
    fn with_damaged_dkron() -> Machine {
        let machine = Machine::with("dkron-damage");
        machine.run(0, "mv freelist-zero node");
        machine
    }

    /// Runs a command with `--out`, and returns the `apply` command that it prints.
    #[track_caller]
    fn prepare(&self, code: i32, command: &str) -> String {
        apply_command(&self.run(code, command)).to_owned()
    }

    /// The files of the server below `dir`, also behind links.
    fn contents(&self, dir: &str) -> Contents {
        fn add(path: &Path, contents: &mut Contents) {
            match fs::read_dir(path) {
                _ if path.ends_with(".raftlog") => {}
                Ok(names) => names.for_each(|name| add(&name.unwrap().path(), contents)),
                Err(_) => {
                    // A placeholder is a link that leads nowhere.
                    let (size, used) =
                        if path.exists() { size_and_used_bytes(path) } else { (0, Vec::new()) };
                    contents.insert(path.to_owned(), (size, xxhash_rust::xxh3::xxh3_64(&used)));
                }
            }
        }
        let mut contents = Contents::new();
        add(&self.path(dir), &mut contents);
        contents
    }

    /// Runs a command that must exit with `code`, and leave the files below `dir` as they are.
    #[track_caller]
    fn changes_nothing(&self, code: i32, command: &str, dir: &str) -> Value {
        let before = self.contents(dir);
        let report = self.run_json(code, command);
        assert_eq!(self.contents(dir), before, "{command}");
        report
    }

    /// Changes a byte behind the end of a log, which stands for a write of its server.
    fn write_to(&self, log: &str) {
        let file = fs::OpenOptions::new().write(true).open(self.path(log)).unwrap();
        file.write_all_at(&[1; 4096], file.metadata().unwrap().len()).unwrap();
    }

    fn last_index(&self, node: &str) -> Value {
        self.json(&format!("inspect {node}"))["result"]["groups"][0]["last_index"].take()
    }
}

/// The commands among the next steps of a report.
fn commands(report: &Value) -> Vec<&str> {
    let steps = report["next"].as_array().into_iter().flatten();
    steps.filter_map(|step| step["command"].as_str()).collect()
}
