//! Tests `runbook`, which prints one script to convert the logs of a whole cluster and another to
//! convert them back. The tests run these scripts unmodified, with `sh -eu`, on three data
//! directories. They also run a script twice, roll back after every step, and inject command
//! failures.
#![allow(clippy::print_stderr)]

mod ansible;
mod arguments;
mod converting;
mod failures;
mod health;
mod lost_entries;
mod raft_wal;
mod released;
mod scripts;
mod state_machines;

use std::cell::Cell;
use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::support;
use crate::support::archives::unpack;
use crate::support::etcd::contents;
use crate::support::{raftlog, raftlog_path, redb, result_of, run_json, text};

/// The steps that a script runs when it is given no arguments.
const STEPS: [&str; 8] =
    ["plan", "freeze", "compare", "backup", "convert", "switch", "start", "health"];

const NODES: [&str; 3] = ["n1", "n2", "n3"];

/// Three stopped nodes. The file `up` in a data directory stands in for a running server, and any
/// command in a script can be made to fail.
struct Cluster {
    temp: tempfile::TempDir,
    /// The log directory, relative to a node's data directory.
    log_dir: &'static str,
    /// The bytes of the original logs.
    logs: Vec<Vec<u8>>,
    /// Whether the scripts are those that release 0.3.0 printed.
    uses_released: Cell<bool>,
}

/// Creates a cluster for a test.
type Create = fn() -> Cluster;

/// Selects the script command that fails.
#[derive(Clone, Copy, Default)]
struct Failing {
    /// The 1-based position of the command in the run, or 0 for no failure.
    at: usize,
    /// Whether the command does its work before it fails.
    after: bool,
}

/// See [`Cluster::inject`].
struct Injection {
    shim: PathBuf,
    plain: String,
}

impl Drop for Injection {
    fn drop(&mut self) {
        fs::write(&self.shim, &self.plain).expect("shim");
    }
}

impl Cluster {
    /// Creates three nodes with these logs, in the directory `raft` of each node.
    fn new(logs: Vec<Vec<u8>>) -> Cluster {
        Cluster::with_dir("raft", logs)
    }

    /// Like [`Cluster::new`], with a different log directory.
    fn with_dir(log_dir: &'static str, logs: Vec<Vec<u8>>) -> Cluster {
        // Put a space into every path that the scripts use, to test their quoting.
        let temp = tempfile::Builder::new().prefix("a cluster").tempdir().expect("directory");
        for (node, log) in NODES.iter().zip(&logs) {
            let dir = temp.path().join(node).join(log_dir);
            fs::create_dir_all(dir.join("snapshots")).expect("data directory");
            fs::write(dir.join("raft.db"), log).expect("log");
        }
        // Shims wrap the commands that a script runs. They count the calls, and make call number
        // `FAIL_AT` fail.
        let shims = temp.path().join("shims");
        fs::create_dir(&shims).expect("directory");
        let real = std::env::var("PATH").expect("PATH");
        let shim = |name: &str, text: &str| {
            let path = shims.join(name);
            fs::write(&path, text).expect("shim");
            fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("mode");
        };
        shim("sleep", "#!/bin/sh\n");
        for name in ["raftlog", "mv", "ln", "mkdir", "sync"] {
            let run = match name {
                "raftlog" => format!("'{}' \"$@\"", raftlog_path()),
                "sync" => "true".to_owned(),
                other => format!("env PATH='{real}' {other} \"$@\""),
            };
            let text = format!(
                "#!/bin/sh\nread -r n < \"$COUNT\"\nn=$((n + 1))\necho \"$n\" > \"$COUNT\"\n\
                 if [ \"$n\" -eq \"$FAIL_AT\" ]; then\n    \
                 [ \"$FAIL_AFTER\" = false ] || {run}\n    exit 14\nfi\n{run}\n"
            );
            shim(name, &text);
        }
        Cluster { temp, log_dir, logs, uses_released: Cell::new(false) }
    }

    fn dkron() -> Cluster {
        let temp = tempfile::tempdir().expect("directory");
        unpack("dkron-3node", temp.path());
        let log = |node| temp.path().join("dkron-3node").join(node).join("raft/raft.db");
        Cluster::new(NODES.map(|node| fs::read(log(node)).expect("log")).to_vec())
    }

    fn consul() -> Cluster {
        Cluster::dkron().disguised()
    }

    fn disguised(self) -> Cluster {
        for node in NODES {
            support::disguise_dkron(&self.data(node).join(self.log_dir));
        }
        self
    }

    fn redb() -> Cluster {
        let log = |node| redb("redb-twins", &format!("twin-dkron-3node-{node}"));
        Cluster::new(NODES.map(|node| fs::read(log(node)).expect("log")).to_vec()).disguised()
    }

    fn nomad() -> Cluster {
        let temp = tempfile::tempdir().expect("directory");
        unpack("nomad-bolt", temp.path());
        let log = fs::read(temp.path().join("nomad-bolt/server/raft/raft.db")).expect("log");
        Cluster::with_dir("server/raft", vec![log; 3])
    }

    /// Creates a Vault cluster. Vault keeps its state in a database next to the log. In this
    /// cluster, each node's database has applied the entries up to 64.
    fn vault() -> Cluster {
        let temp = tempfile::tempdir().expect("directory");
        let path = temp.path().join("raft.db");
        support::stores::write_bolt_log(
            &path,
            &(1..=64).map(|index| (index, 3)).collect::<Vec<_>>(),
        );
        Cluster::vault_with(&fs::read(path).expect("log"))
    }

    /// Like [`Cluster::vault`], with the given log.
    fn vault_with(log: &[u8]) -> Cluster {
        let temp = tempfile::tempdir().expect("directory");
        unpack("openbao-raft", temp.path());
        let dir = temp.path().join("openbao-raft");
        let cluster = Cluster::new(vec![log.to_vec(); 3]);
        let state = fs::read(dir.join("vault.db")).expect("state");
        // The database has 41 pages. The rest of its 16 MB is unused.
        for node in NODES {
            fs::write(cluster.data(node).join("vault.db"), &state[..41 * 4096]).expect("state");
        }
        cluster
    }

    fn data(&self, node: &str) -> PathBuf {
        self.temp.path().join(node)
    }

    fn log(&self, node: &str) -> PathBuf {
        self.data(node).join(self.log_dir).join("raft.db")
    }

    /// Runs `steps` of the script `name` with extra environment variables. Returns the exit code,
    /// stdout and stderr.
    fn run(&self, name: &str, steps: &[&str], variables: &[(&str, &str)]) -> (i32, String, String) {
        self.run_failing(name, steps, Failing::default(), variables)
    }

    /// Like [`Cluster::run`], but makes one command fail.
    fn run_failing(
        &self,
        name: &str,
        steps: &[&str],
        failing: Failing,
        variables: &[(&str, &str)],
    ) -> (i32, String, String) {
        let nodes: Vec<String> =
            NODES.iter().map(|node| format!("{node}={}", self.data(node).display())).collect();
        let (code, script, err) =
            result_of(&raftlog(["runbook", name, "--render", "sh", "--nodes", &nodes.join(",")]));
        assert_eq!(code, 0, "{err}");
        let script = if self.uses_released.get() { released_script(name) } else { script };
        let file = self.temp.path().join(format!("{name}.sh"));
        fs::write(&file, script).expect("script");
        let count = self.temp.path().join("count");
        fs::write(&count, "0\n").expect("count");
        let path = format!(
            "{}:{}",
            self.temp.path().join("shims").display(),
            std::env::var("PATH").expect("PATH")
        );
        let output = support::shell("sh")
            .arg("-eu")
            .arg(&file)
            .args(steps)
            .env("PATH", path)
            .env("COUNT", count)
            .env("FAIL_AT", failing.at.to_string())
            .env("FAIL_AFTER", failing.after.to_string())
            .env("BACKUPS", self.temp.path().join("backups"))
            .env("STOP", "rm -f \"$DATA/up\"")
            .env("START", "touch \"$DATA/up\"")
            .env("HEALTH", "test -e \"$DATA/up\"")
            .env("PATIENCE", "1")
            .envs((1..).zip(NODES).map(|(at, node)| (format!("DATA_{at}"), self.data(node))))
            .envs(variables.iter().copied())
            .output();
        result_of(&output.expect("sh runs"))
    }

    /// Runs steps that must succeed. Returns stdout and stderr.
    fn succeed(&self, name: &str, steps: &[&str]) -> (String, String) {
        let (code, out, err) = self.run(name, steps, &[]);
        // If `plan` runs alone, it warns about settings that only a rollback needs.
        let has_warning = steps == ["plan"] && code == 3;
        assert!(code == 0 || has_warning, "{name} {steps:?}: {code}\n{out}\n{err}");
        (out, err)
    }

    /// Runs steps of the script of release 0.3.0, which must succeed.
    fn succeed_as_released(&self, name: &str, steps: &[&str]) {
        let before = self.uses_released.replace(true);
        self.succeed(name, steps);
        self.uses_released.set(before);
    }

    /// The `raft.db` that the last switch of a node has kept.
    fn kept(&self, node: &str) -> PathBuf {
        let changes = self.data(node).join(".raftlog");
        let in_change =
            |name: &String| changes.join(name).join("old").join(self.log_dir).join("raft.db");
        support::names_in(&changes)
            .iter()
            .map(in_change)
            .rfind(|it| it.exists())
            .expect("a kept log")
    }

    /// Makes strace inject a `fault` whenever the script runs this `part` of a step on n1, until the result
    /// is dropped. `None` if strace cannot be used.
    fn inject(&self, part: &str, fault: &str) -> Option<Injection> {
        let probe = std::process::Command::new("strace").args(["-o", "/dev/null", "true"]).output();
        if !probe.is_ok_and(|it| it.status.success()) {
            skipped_tests::skip("strace is not installed, or may not trace a process");
            return None;
        }
        let shim = self.temp.path().join("shims/raftlog");
        let (plain, program) = (fs::read_to_string(&shim).expect("shim"), raftlog_path());
        let strace = format!("exec strace -f -o /dev/null -e inject={fault} '{program}' \"$@\"");
        let first =
            format!("#!/bin/sh\ncase $* in *'--part {part} --with-name=n1 '*) {strace} ;; esac\n");
        fs::write(&shim, first + &plain).expect("shim");
        Some(Injection { shim, plain })
    }

    /// The contents of all files in `BACKUPS`.
    fn backups(&self) -> Vec<Vec<u8>> {
        contents(&self.temp.path().join("backups")).into_iter().map(|(_, bytes)| bytes).collect()
    }

    /// The number of commands in the previous run.
    fn commands_run(&self) -> usize {
        let text = fs::read_to_string(self.temp.path().join("count")).expect("count");
        text.trim().parse().expect("a number")
    }

    /// The sorted names in a node's log directory, without a placeholder link and the disguise.
    fn log_dir_names(&self, node: &str) -> Vec<String> {
        let dir = self.data(node).join(self.log_dir);
        let mut names = support::names_in(&dir);
        names.retain(|name| name != support::NOT_DKRONS_FILE && dir.join(name).exists());
        names
    }

    /// Returns the format and the last index of each log. Also asserts that `verify` finds no error
    /// in the data directories.
    fn log_ends(&self) -> Vec<(String, u64)> {
        let log_end = |node: &&str| {
            let data = self.data(node);
            let (code, out, err) = result_of(&raftlog(["verify", text(&data)]));
            assert!(matches!(code, 0 | 3), "{out}{err}");
            let (_, report) = run_json(&["inspect", text(&data)]);
            let format = report["source"]["format"].as_str().expect("a format").to_owned();
            (format, report["result"]["groups"][0]["last_index"].as_u64().expect("an index"))
        };
        NODES.iter().map(log_end).collect()
    }

    /// Checks the format and the last index of all logs.
    fn assert_logs(&self, format: &str, last: u64) {
        assert_eq!(self.log_ends(), vec![(format.to_owned(), last); 3]);
    }

    /// Checks that every log has its original bytes, no extra files are left next to it, and every
    /// server is running.
    fn assert_as_before(&self, what: &str) {
        for (node, log) in NODES.iter().zip(&self.logs) {
            assert!(fs::read(self.log(node)).expect("log") == *log, "{what}: {node}");
            assert_eq!(self.log_dir_names(node), ["raft.db", "snapshots"], "{what}: {node}");
            assert!(!self.data(node).join(".raftlog").exists(), "{what}: {node}");
            assert!(self.data(node).join("up").exists(), "{what}: {node} runs");
        }
    }

    /// Changes each raft-fastlog log as a new leader does after a conflict: deletes entries `first`
    /// to `last` and writes a new one at `first`. When raft-fastlog loads such a log, it resurrects
    /// the deleted entry `last`. raftlog calls such an entry a ghost.
    fn replace_fastlog_tails(&self, first: u64, last: u64) {
        for node in NODES {
            let mut file = fs::File::options().append(true).open(self.log(node)).expect("log");
            let mut bytes = vec![b']'];
            bytes.extend(first.to_le_bytes());
            bytes.extend(last.to_le_bytes());
            file.write_all(&bytes).expect("written");
        }
        self.append_to_fastlogs(first);
    }

    /// Appends a new leader's first writes to each raft-fastlog log: its term, and a no-op at
    /// `index`. In this format, `(` starts a stable key, `[` a batch of entries, and `]` a
    /// deletion.
    fn append_to_fastlogs(&self, index: u64) {
        for node in NODES {
            let mut file = fs::File::options().append(true).open(self.log(node)).expect("log");
            let key = b"CurrentTerm";
            let mut bytes = vec![b'('];
            bytes.extend((key.len() as u64).to_le_bytes());
            bytes.extend(key);
            // The value's length, then the value: term 5.
            for number in [8u64, 5] {
                bytes.extend(number.to_le_bytes());
            }
            bytes.push(b'[');
            // The entry count (1), index and term. The entry is a no-op (type 1) without data.
            for number in [1u64, index, 5] {
                bytes.extend(number.to_le_bytes());
            }
            bytes.push(1);
            bytes.extend(0u64.to_le_bytes());
            file.write_all(&bytes).expect("written");
        }
    }

    /// Changes a command in n2's log, so that the nodes disagree.
    fn make_n2_diverge(&self) {
        let log = self.log("n2");
        let mut bytes = fs::read(&log).expect("log");
        let job = b"tick-02";
        let at = bytes.windows(job.len()).position(|part| part == job).expect("a job's name");
        bytes[at + 6] = b'3';
        fs::write(&log, &bytes).expect("log");
    }

    fn compare(&self) -> (i32, String, String) {
        let paths = NODES.map(|node| self.data(node));
        result_of(&raftlog([Path::new("compare"), &paths[0], &paths[1], &paths[2]]))
    }

    /// All files in the data directories, with their bytes.
    fn files(&self) -> Vec<(PathBuf, Vec<u8>)> {
        NODES.iter().flat_map(|node| contents(&self.data(node))).collect()
    }
}

/// A script of release 0.3.0 that finds no stray files, so that it leaves a node as that release did.
pub fn released_script(name: &str) -> String {
    unchanged_released_script(name).replace("strays=$(raftlog runbook", "strays=$(: runbook")
}

pub fn unchanged_released_script(name: &str) -> String {
    let temp = tempfile::tempdir().expect("directory");
    let archive = support::fixtures().join("released/scripts-0.3.0.tar.gz");
    support::archives::unpack_file(&archive, temp.path());
    fs::read_to_string(temp.path().join(format!("scripts-0.3.0/{name}.sh"))).expect("a script")
}

/// Writes a snapshot that ends at entry 23 into the snapshot directory `dir`.
fn write_snapshot(dir: &Path) {
    let snapshot = dir.join("2-23-1");
    fs::create_dir(&snapshot).expect("snapshot");
    fs::write(snapshot.join("state.bin"), "").expect("state");
    let meta = r#"{"Version":1,"ID":"2-23-1","Index":23,"Term":2,"Peers":"","Configuration":
        {"Servers":[{"Suffrage":0,"ID":"n1","Address":"a:1"}]},"ConfigurationIndex":1,
        "Size":0,"CRC":"AAAAAAAAAAA="}"#;
    fs::write(snapshot.join("meta.json"), meta).expect("description");
}

/// The servers that support raft-wal, each with the function that creates its cluster. They keep
/// such a log in a `wal` directory next to `raft.db`. Dkron's logs stand in for Consul's.
const ON_RAFT_WAL: [(Create, &str); 3] =
    [(Cluster::consul, "consul"), (Cluster::nomad, "nomad"), (Cluster::vault, "vault")];

/// Simulates starting a server that is not configured for raft-wal. The server opens `raft.db`, and
/// creates an empty one if there is none.
/// It replaces a placeholder, because the scripts must also protect a node that has none.
const START_WITHOUT_SETTING: &str = "db=$(find \"$DATA\" -type d -name snapshots)/../raft.db\n\
    [ -e \"$db\" ] || cp --remove-destination \"$EMPTY\" \"$db\"\n\
    touch \"$DATA/up\"";

/// The setting that enables raft-wal in each server.
const SETTINGS: [(&str, &str); 3] = [
    ("consul", "raft_logstore { backend = \"wal\" }"),
    ("nomad", "server { raft_logstore { backend = \"wal\" } }"),
    ("vault", "storage \"raft\" { raft_wal = \"true\" }"),
];
