//! Tests `runbook`, which prints one script to convert the logs of a whole cluster and another to
//! convert them back. The tests run these scripts unmodified, with `sh -eu`, on three data
//! directories. They also run a script twice, roll back after every step, and inject command
//! failures.
#![allow(clippy::print_stderr)]

mod ansible;

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;

use raftlog::model::{Entry, EntryKind, LogIndex, Term};

use crate::support;
use crate::support::bolt::unpack;
use crate::support::codes::GHOST;
use crate::support::etcd::contents;
use crate::support::{
    ci_or_deep, expect_exit, migrate, migrate_with_warnings, quick_or_ci, raftlog, redb, result_of,
    run_json, succeed, text,
};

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

impl Cluster {
    /// Creates three nodes with these logs, in the directory `raft` of each node.
    fn new(logs: Vec<Vec<u8>>) -> Cluster {
        Cluster::with_dir("raft", logs)
    }

    /// Like [`Cluster::new`], with a different log directory.
    fn with_dir(raft: &'static str, logs: Vec<Vec<u8>>) -> Cluster {
        // Put a space into every path that the scripts use, to test their quoting.
        let temp = tempfile::Builder::new().prefix("a cluster").tempdir().expect("directory");
        for (node, log) in NODES.iter().zip(&logs) {
            let dir = temp.path().join(node).join(raft);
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
                "raftlog" => format!("'{}' \"$@\"", env!("CARGO_BIN_EXE_raftlog")),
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
        Cluster { temp, log_dir: raft, logs }
    }

    fn dkron() -> Cluster {
        let temp = tempfile::tempdir().expect("directory");
        unpack("dkron-3node", temp.path());
        let log = |node| temp.path().join("dkron-3node").join(node).join("raft/raft.db");
        Cluster::new(NODES.map(|node| fs::read(log(node)).expect("log")).to_vec())
    }

    fn redb() -> Cluster {
        let log = |node| redb("redb-twins", &format!("twin-dkron-3node-{node}"));
        Cluster::new(NODES.map(|node| fs::read(log(node)).expect("log")).to_vec())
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
        let file = self.temp.path().join(format!("{name}.sh"));
        fs::write(&file, script).expect("script");
        let count = self.temp.path().join("count");
        fs::write(&count, "0\n").expect("count");
        let path = format!(
            "{}:{}",
            self.temp.path().join("shims").display(),
            std::env::var("PATH").expect("PATH")
        );
        let output = Command::new("sh")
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

    /// The number of commands in the previous run.
    fn commands_run(&self) -> usize {
        let text = fs::read_to_string(self.temp.path().join("count")).expect("count");
        text.trim().parse().expect("a number")
    }

    /// The sorted names in a node's log directory.
    fn log_dir_names(&self, node: &str) -> Vec<String> {
        support::names_in(&self.data(node).join(self.log_dir))
    }

    /// The format and the last index of each log. `verify` must find no error in the data
    /// directories.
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

#[test]
fn scripts_are_plain_sh_and_the_markdown_page_has_the_same_code() {
    let has_shellcheck = Command::new("shellcheck").arg("--version").output().is_ok();
    if !has_shellcheck {
        eprintln!("shellcheck is not installed, so the scripts are not linted");
    }
    let temp = tempfile::tempdir().expect("directory");
    let to_wal_and_back = ["consul", "nomad", "vault"]
        .map(|server| [format!("{server}-wal"), format!("{server}-boltdb")]);
    let names = ["dkron-fastlog", "dkron-boltdb", "redb-to-fastlog"].map(str::to_owned);
    for name in names.iter().chain(to_wal_and_back.iter().flatten()).map(String::as_str) {
        let (code, playbook, _) = result_of(&raftlog(["runbook", name, "--render", "ansible"]));
        assert!(code == 0 && !playbook.contains("[["), "{playbook}");
        for nodes in [&[][..], &["--nodes", "a,b,c"], &["--nodes", "a=/mnt/it's a,b-2=/mnt/b"]] {
            let arguments = [&["runbook", name][..], nodes].concat();
            let (code, script, err) = result_of(&raftlog(&arguments));
            assert_eq!((code, err.as_str()), (0, ""));
            let file = temp.path().join("script.sh");
            fs::write(&file, &script).expect("script");
            let parsed = Command::new("sh").arg("-n").arg(&file).output().expect("sh runs");
            assert!(parsed.status.success(), "{}", result_of(&parsed).2);
            // shellcheck takes seconds, and scripts for other nodes differ only in a few lines.
            if has_shellcheck && nodes.is_empty() {
                let checked = Command::new("shellcheck").args(["-s", "sh"]).arg(&file).output();
                let checked = result_of(&checked.expect("shellcheck runs"));
                assert_eq!(checked.0, 0, "{}", checked.1);
            }
            let (code, text, _) =
                result_of(&raftlog([&arguments[..], &["--render", "md"]].concat()));
            assert_eq!(code, 0);
            assert!(text.starts_with("# "), "{text}");
            let blocks = text.split("```sh\n").skip(1);
            let code: Vec<&str> =
                blocks.map(|block| block.split("```\n").next().expect("closed")).collect();
            assert_eq!(code.join("\n"), script);
        }
    }
}

#[test]
fn the_script_asks_for_an_unknown_data_directory() {
    let (_, script, _) = result_of(&raftlog(["runbook", "dkron-fastlog", "--nodes", "a,b"]));
    let temp = tempfile::tempdir().expect("directory");
    let file = temp.path().join("script.sh");
    fs::write(&file, script).expect("script");
    let run = Command::new("sh").arg("-eu").arg(&file).env("DATA_1", "/nowhere").output();
    let (code, out, err) = result_of(&run.expect("sh runs"));
    assert!(code != 0 && out.is_empty(), "{code} {out}{err}");
    assert!(err.contains("DATA_2") && err.contains("is the data directory of b"), "{err}");
}

#[test]
fn three_nodes_are_converted_and_a_second_run_changes_nothing() {
    let cluster = Cluster::dkron();
    let (_, err) = cluster.succeed("dkron-fastlog", &[]);
    assert!(err.ends_with(&format!("done: {}\n", STEPS.join(" "))), "{err}");
    cluster.assert_logs("raft-fastlog", 474);
    assert_eq!(cluster.compare().0, 0);
    for (node, log) in NODES.iter().zip(&cluster.logs) {
        assert_eq!(cluster.log_dir_names(node), ["raft.db", "raft.db.boltdb", "snapshots"]);
        let old = cluster.data(node).join("raft/raft.db.boltdb");
        assert!(fs::read(&old).expect("old log") == *log, "{node}");
        succeed(&["diff", text(&old), text(&cluster.log(node))]);
    }
    let archives = fs::read_dir(cluster.temp.path().join("backups")).expect("backups");
    let archives = archives.map(|name| name.expect("archive").path());
    let archives = archives.filter(|path| path.extension().is_some_and(|end| end == "gz"));
    let archives: Vec<PathBuf> = archives.collect();
    assert_eq!(archives.len(), 3, "{archives:?}");
    for archive in archives {
        succeed(&["verify", text(&archive)]);
    }
    let before = cluster.files();
    let (_, err) = cluster.succeed("dkron-fastlog", &[]);
    assert!(err.contains("n3: already switched"), "{err}");
    assert!(cluster.files() == before, "a second run changes nothing");
    cluster.succeed("dkron-fastlog", &["clean"]);
    assert_eq!(cluster.log_dir_names("n2"), ["raft.db", "snapshots"]);
    cluster.assert_logs("raft-fastlog", 474);
}

/// The `clean` step moves the old logs to `BACKUPS`. If that is on another disk, a plain `mv` would
/// copy the file and delete the original without a sync.
#[test]
fn an_old_log_is_synced_on_another_disk_before_it_is_removed() {
    let cluster = Cluster::dkron();
    let temp = cluster.temp.path();
    let disk = match tempfile::tempdir_in("/dev/shm") {
        Ok(disk) if device(disk.path()) != device(temp) => disk,
        _ => return eprintln!("skipped: there is no other disk at /dev/shm"),
    };
    cluster.succeed("dkron-fastlog", &["convert", "switch"]);
    // This `sync` succeeds only if its file is a complete copy of a log that still exists.
    let sync = format!(
        "#!/bin/sh\nfor copy; do :; done\nnode=${{copy##*/}}\nnode=${{node%%.*}}\n\
         cmp \"$copy\" \"{0}/$node/raft/raft.db.boltdb\" && echo \"$node\" >> \"{0}/synced\"\n",
        temp.display()
    );
    fs::write(temp.join("shims/sync"), sync).expect("shim");
    // `BACKUPS` is a link to the other disk.
    let backups = temp.join("other-disk");
    std::os::unix::fs::symlink(disk.path(), &backups).expect("link");
    let variables = [("BACKUPS", backups.to_str().expect("UTF-8"))];
    let (code, _, err) = cluster.run("dkron-fastlog", &["clean"], &variables);
    assert_eq!(code, 0, "{err}");
    assert_eq!(fs::read_to_string(temp.join("synced")).unwrap_or_default(), "n1\nn2\nn3\n");
    assert_eq!(fs::read_dir(disk.path()).expect("backups").count(), 3);
    assert_eq!(cluster.log_dir_names("n2"), ["raft.db", "snapshots"]);
}

fn device(path: &Path) -> u64 {
    fs::metadata(path).expect("a directory").dev()
}

#[test]
fn a_round_trip_loses_only_append_times() {
    if support::skip_if_quick() {
        return;
    }
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &[]);
    cluster.append_to_fastlogs(475);
    cluster.succeed("dkron-boltdb", &[]);
    cluster.assert_logs("boltdb", 475);
    assert_eq!(cluster.compare().0, 0);
    let old = cluster.temp.path().join("old.db");
    fs::write(&old, &cluster.logs[0]).expect("old log");
    let new = cluster.log("n1");
    let filters = ["--index", "..474", "--ignore", "appended-at,state"];
    succeed(&[&["diff", text(&old), text(&new)], &filters[..]].concat());
    // Rolling back the second conversion keeps the entry written between the two conversions.
    cluster.succeed("dkron-boltdb", &["rollback"]);
    cluster.assert_logs("raft-fastlog", 475);
}

#[test]
fn a_rollback_after_every_step_restores_the_old_logs() {
    if support::skip_if_quick() {
        return;
    }
    let cluster = Cluster::dkron();
    for count in (1..=STEPS.len()).step_by(ci_or_deep(3, 1)) {
        cluster.succeed("dkron-fastlog", &STEPS[..count]);
        cluster.succeed("dkron-fastlog", &["rollback"]);
        cluster.assert_as_before(STEPS[count - 1]);
    }
    // Another rollback changes nothing.
    cluster.succeed("dkron-fastlog", &["rollback"]);
    cluster.assert_as_before("rollback");
}

#[test]
fn a_rollback_keeps_what_was_written_to_the_new_logs() {
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &["convert", "switch"]);
    cluster.append_to_fastlogs(475);
    let (_, err) = cluster.succeed("dkron-fastlog", &["rollback"]);
    assert!(err.contains("n1: the new log has new writes; converting it back"), "{err}");
    cluster.assert_logs("boltdb", 475);
    assert_eq!(cluster.log_dir_names("n1"), ["raft.db", "snapshots"]);
    assert_eq!(cluster.compare().0, 0);
}

#[test]
fn resurrected_entries_that_would_stop_a_server_are_dropped_when_converting_back() {
    if support::skip_if_quick() {
        return;
    }
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &[]);
    cluster.replace_fastlog_tails(470, 474);
    for node in NODES {
        expect_exit(1, &["verify", text(&cluster.data(node))]);
    }
    let (_, err) = cluster.succeed("dkron-boltdb", &[]);
    assert!(err.contains("note: n2: a copy of ") && err.contains(&format!("({GHOST})")), "{err}");
    cluster.assert_logs("boltdb", 470);
    assert_eq!(cluster.compare().0, 0);
    // A rollback restores the old logs unchanged, including their deleted entries.
    let ghosts = NODES.map(|node| cluster.data(node).join("raft/raft.db.fastlog"));
    let ghosts = ghosts.map(|old| fs::read(old).expect("old log"));
    cluster.succeed("dkron-boltdb", &["rollback"]);
    for (node, old) in NODES.iter().zip(&ghosts) {
        assert!(fs::read(cluster.log(node)).expect("log") == *old, "{node}");
    }
    // If the archive is damaged, the backup has failed, whatever `verify` says about the log in it.
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &[]);
    cluster.replace_fastlog_tails(470, 474);
    let real = cluster.temp.path().join("shims/raftlog");
    let shim = fs::read_to_string(&real).expect("shim");
    let corrupt = "ended=$?\nfor last; do :; done\n\
                 [ \"$1\" != backup ] || printf x | dd of=\"$last\" bs=1 seek=600 conv=notrunc\n\
                 exit $ended\n";
    fs::write(&real, format!("{shim}{corrupt}")).expect("shim");
    let (code, _, err) = cluster.run("dkron-boltdb", &[], &[]);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("FAILED in step backup (exit 1): n1: checking the backup"), "{err}");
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

#[test]
fn a_log_with_a_hole_that_a_snapshot_covers_is_converted() {
    if support::skip_if_quick() {
        return;
    }
    // Entries 1 to 20 and 24 to 30, as raft-fastlog writes them (see
    // [`Cluster::append_to_fastlogs`]). The snapshot ends at 23.
    let mut log = Vec::new();
    for (key, value) in [("CurrentTerm", 2u64), ("LastVoteTerm", 2)] {
        log.push(b'(');
        log.extend((key.len() as u64).to_le_bytes());
        log.extend(key.as_bytes());
        log.extend(8u64.to_le_bytes());
        log.extend(value.to_le_bytes());
    }
    for index in (1..=20u64).chain(24..=30) {
        log.push(b'[');
        for number in [1, index, 2] {
            log.extend(number.to_le_bytes());
        }
        log.push(1);
        log.extend(0u64.to_le_bytes());
    }
    let cluster = Cluster::new(vec![log; 3]);
    for node in NODES {
        write_snapshot(&cluster.data(node).join("raft/snapshots"));
    }
    cluster.succeed("dkron-boltdb", &[]);
    cluster.assert_logs("boltdb", 30);
    cluster.succeed("dkron-fastlog", &[]);
    cluster.assert_logs("raft-fastlog", 30);
    cluster.succeed("dkron-fastlog", &["rollback"]);
    cluster.assert_logs("boltdb", 30);
}

/// Runs the script repeatedly, each time with a different failing command. After each failure, a
/// second run must succeed, and a rollback must restore everything.
///
/// At the `deep` test level, every command is made to fail in two ways: before it does its work,
/// and after it has done its work. At the other levels, command number `first` fails before doing
/// its work, and command number `first + stride` fails after doing its work. Most commands only
/// read, so the caller should choose two that change something.
fn assert_recovers_from_failures(
    create: Create,
    name: &str,
    format: &str,
    first: usize,
    stride: usize,
) {
    let mut failing = Failing { at: ci_or_deep(first, 1), after: false };
    let mut failures = 0;
    let last = create().log_ends()[0].1;
    loop {
        // One cluster is converted by a second run. The other one is rolled back.
        let (rerun, rolled_back) = (create(), create());
        let (code, out, err) = rerun.run_failing(name, &[], failing, &[]);
        let at = failing.at;
        if rerun.commands_run() < at {
            assert_eq!(code, 0, "nothing failed: {err}");
            break;
        }
        // The script can succeed despite the failure: if the failed command only checks whether a
        // log is in use, the script ignores the failure or repeats the check.
        if code != 0 {
            failures += 1;
            assert_eq!(code, 14, "command {at}\n{out}\n{err}");
            assert!(err.contains("FAILED in step ") && err.contains("to resume: "), "{at}: {err}");
        }
        rerun.succeed(name, &[]);
        rerun.assert_logs(format, last);
        rolled_back.run_failing(name, &[], failing, &[]);
        rolled_back.succeed(name, &["rollback"]);
        rolled_back.assert_as_before(&format!("command {at}"));
        failing.at += if failing.after { ci_or_deep(stride, 1) } else { ci_or_deep(stride, 0) };
        failing.after = !failing.after;
    }
    assert!(failures >= 2, "{failures} failures ended the script");
}

#[test]
fn a_script_recovers_if_a_command_fails() {
    if support::skip_if_quick() {
        return;
    }
    // Command 35 converts the log of n1, and command 66 moves the new log of n2 into place.
    assert_recovers_from_failures(Cluster::dkron, "dkron-fastlog", "raft-fastlog", 35, 31);
}

#[test]
fn a_conversion_from_a_file_to_a_directory_recovers_from_failures() {
    if support::skip_if_quick() {
        return;
    }
    // Command 35 converts the log of n1, and command 66 moves the new log of n2 into place.
    assert_recovers_from_failures(Cluster::redb, "redb-to-fastlog", "fastlog", 35, 31);
}

#[test]
fn a_failed_rollback_can_be_repeated() {
    if support::skip_if_quick() {
        return;
    }
    // A failure of any of these commands aborts the rollback.
    for at in [1, 6, 8, 9, 11, 13, 16, 20].into_iter().step_by(ci_or_deep(3, 1)) {
        let cluster = Cluster::dkron();
        cluster.succeed("dkron-fastlog", &["freeze", "convert", "switch"]);
        let failing = Failing { at, after: at % 2 == 0 };
        let (code, _, err) = cluster.run_failing("dkron-fastlog", &["rollback"], failing, &[]);
        assert_eq!(code, 14, "{at}: {err}");
        cluster.succeed("dkron-fastlog", &["rollback"]);
        cluster.assert_as_before(&format!("command {at} of the rollback"));
    }
}

#[test]
fn redb_logs_are_converted_and_rolled_back() {
    if support::skip_if_quick() {
        return;
    }
    let cluster = Cluster::redb();
    cluster.succeed("redb-to-fastlog", &[]);
    cluster.assert_logs("fastlog", 474);
    let before = cluster.files();
    cluster.succeed("redb-to-fastlog", &[]);
    assert!(cluster.files() == before, "a second run changes nothing");
    cluster.succeed("redb-to-fastlog", &["rollback"]);
    cluster.assert_as_before("rollback");
}

#[test]
fn the_script_ends_if_a_server_does_not_stop_or_start_or_is_not_healthy() {
    if support::skip_if_quick() {
        return;
    }
    for (variable, command, step) in [
        ("STOP", "test \"$NODE\" != n2", "freeze"),
        ("START", "touch \"$DATA/up\" && test \"$NODE\" != n2", "start"),
        ("HEALTH", "test \"$NODE\" != n2", "start"),
    ] {
        let cluster = Cluster::dkron();
        let (code, _, err) = cluster.run("dkron-fastlog", &[], &[(variable, command)]);
        assert_eq!(code, 1, "{variable}: {err}");
        assert!(err.contains(&format!("FAILED in step {step} (exit 1): n2")), "{err}");
        cluster.succeed("dkron-fastlog", &["rollback"]);
        cluster.assert_as_before(variable);
    }
}

#[test]
fn the_script_rolls_back_after_a_failure_if_on_failure_says_so() {
    if support::skip_if_quick() {
        return;
    }
    let cluster = Cluster::dkron();
    let variables = [("START", "test \"$NODE\" != n3"), ("START_OLD", "touch \"$DATA/up\"")];
    let variables = [&variables[..], &[("ON_FAILURE", "rollback")]].concat();
    let (code, _, err) = cluster.run("dkron-fastlog", &[], &variables);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("rolling back, because ON_FAILURE=rollback"), "{err}");
    cluster.assert_as_before("the failed start");
}

#[test]
fn an_interrupted_script_reports_running_servers_and_how_to_resume() {
    if support::skip_if_quick() {
        return;
    }
    let cluster = Cluster::dkron();
    // The server of n3 has its log open.
    let log = fs::File::options().read(true).write(true).open(cluster.log("n3")).expect("log");
    let mut server = Command::new("sleep").arg("600").stdin(log).spawn().expect("a server");
    // The command that stops n2 sends the signal to the script, which is its parent. SIGINT is not
    // used, because a shell cannot trap it if the tests were started in the background.
    let stop = "rm -f \"$DATA/up\"; test \"$NODE\" != n2 || kill -s TERM $PPID";
    let variables = [("STOP", stop), ("ON_FAILURE", "rollback")];
    let (code, _, err) = cluster.run("dkron-fastlog", &["freeze"], &variables);
    server.kill().expect("killed");
    server.wait().expect("ended");
    assert_eq!(code, 143, "{err}");
    assert!(err.contains("FAILED in step freeze (exit 143): the script was interrupted"), "{err}");
    for node in ["n1", "n2"] {
        let opens =
            format!("{node} is not running. It would open {}, ", cluster.log(node).display());
        assert!(err.contains(&opens), "{err}");
    }
    assert!(
        err.contains(&format!("  n3 is running on {}\n", cluster.log("n3").display())),
        "{err}"
    );
    // The path of the script contains a space, so it is quoted.
    let script = cluster.temp.path().join("dkron-fastlog.sh");
    assert!(err.contains(&format!("to resume: sh '{}' freeze\n", script.display())), "{err}");
    // Nothing happens after the signal, not even a rollback.
    assert!(!err.contains("n3: stopping") && !err.contains("rolling back"), "{err}");
    cluster.succeed("dkron-fastlog", &["rollback"]);
    cluster.assert_as_before("the signal");
}

#[test]
fn nodes_that_do_not_agree_are_not_converted() {
    let cluster = Cluster::dkron();
    cluster.make_n2_diverge();
    let (code, out, err) = cluster.run("dkron-fastlog", &[], &[]);
    assert_eq!(code, 1, "{err}");
    assert!(out.contains("Do not start both"), "{out}");
    assert!(err.contains("FAILED in step compare (exit 1): the nodes do not agree"), "{err}");
    assert_eq!(cluster.log_dir_names("n1"), ["raft.db", "snapshots"]);
}

#[test]
fn without_an_api_a_server_is_healthy_if_it_locks_its_log() {
    let cluster = Cluster::redb();
    let run = |steps: &[&str]| {
        let no_health = [("HEALTH", "")];
        cluster.run("redb-to-fastlog", steps, &no_health)
    };
    let (code, _, err) = run(&["health"]);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("n1 is not healthy after 1 s"), "{err}");
    let locked = NODES.map(|node| {
        let options = fs::File::options().read(true).write(true).open(cluster.log(node));
        let file = options.expect("log");
        rustix::fs::flock(&file, rustix::fs::FlockOperation::LockExclusive).expect("locked");
        file
    });
    let (code, _, err) = run(&["health"]);
    assert_eq!(code, 0, "{err}");
    // `freeze` refuses a running node.
    let (code, _, err) = run(&["freeze"]);
    assert_eq!(code, 11, "{err}");
    assert!(err.contains("  n1 is running on "), "{err}");
    drop(locked);
}

#[test]
fn a_server_that_does_not_lock_its_log_is_noticed_because_it_has_the_log_open() {
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &["convert", "switch"]);
    let servers = NODES.map(|node| {
        let log = fs::File::options().read(true).write(true).open(cluster.log(node)).expect("log");
        Command::new("sleep").arg("600").stdin(log).spawn().expect("a server")
    });
    let run = |step: &str| cluster.run("dkron-fastlog", &[step], &[]);
    let (started, _, running) = run("start");
    let (frozen, _, refused) = run("freeze");
    for mut server in servers {
        server.kill().expect("killed");
        server.wait().expect("ended");
    }
    assert_eq!(started, 0, "{running}");
    assert!(running.contains("n3: already running"), "{running}");
    assert_eq!(frozen, 11, "{refused}");
    assert!(refused.contains("in use by sleep"), "{refused}");
}

/// Starts an HTTP server that answers every request with `answer`. Returns its URL.
fn start_fake_api(answer: &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = format!("http://{}", listener.local_addr().expect("an address"));
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let mut request = BufReader::new(&client);
            let mut line = String::new();
            // An empty line, which has the two bytes "\r\n", ends the request.
            while request.read_line(&mut line).is_ok_and(|read| read > 2) {
                line.clear();
            }
            let length = answer.len();
            let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {length}\r\n\r\n");
            // The client may have closed the connection.
            let _ = (&client).write_all(format!("{head}{answer}").as_bytes());
        }
    });
    address
}

#[test]
fn a_server_is_healthy_if_its_api_names_a_leader_and_it_has_applied_its_log() {
    let nomad = |leader: &str, applied: u64| {
        format!(
            r#"{{"stats":{{"nomad":{{"leader_addr":"{leader}"}},"raft":{{"applied_index":"{applied}"}}}}}}"#
        )
    };
    let vault = r#"{"leader_address":"http://127.0.0.1:1","raft_applied_index":64}"#;
    // Each row: cluster, script, API response, whether the server is healthy.
    let cases: [(Create, &str, String, bool); 6] = [
        (Cluster::nomad, "nomad-wal", nomad("127.0.0.1:1", 76), true),
        // The server has an empty log, or the cluster has no leader.
        (Cluster::nomad, "nomad-wal", nomad("127.0.0.1:1", 7), false),
        (Cluster::nomad, "nomad-wal", nomad("", 76), false),
        (Cluster::vault, "vault-wal", vault.to_owned(), true),
        (Cluster::dkron, "dkron-fastlog", r#"[{"id":"a","name":"a"}]"#.to_owned(), true),
        (Cluster::dkron, "dkron-fastlog", "[]".to_owned(), false),
    ];
    let mut converted: Option<(&str, Cluster)> = None;
    for (create, name, answer, is_healthy) in cases.into_iter().take(quick_or_ci(3, 6)) {
        // Cases for the same script share one converted cluster.
        if converted.as_ref().is_none_or(|(previous, _)| *previous != name) {
            let cluster = create();
            cluster.succeed(name, &["convert", "switch"]);
            converted = Some((name, cluster));
        }
        let cluster = &converted.as_ref().expect("a cluster").1;
        let address = start_fake_api(Box::leak(answer.clone().into_boxed_str()));
        let variables =
            ["ADDRESS_1", "ADDRESS_2", "ADDRESS_3"].map(|name| (name, address.as_str()));
        let variables = [&variables[..], &[("HEALTH", "")]].concat();
        let (code, _, err) = cluster.run(name, &["start", "health"], &variables);
        assert_eq!(code, i32::from(!is_healthy), "{answer}: {err}");
    }
}

#[test]
fn the_script_says_what_to_do_if_dkron_lists_no_jobs() {
    let cluster = Cluster::dkron();
    let address = start_fake_api("[]");
    let run = |step: &str, address: &str, health: &str| {
        let variables = ["ADDRESS_1", "ADDRESS_2", "ADDRESS_3"].map(|name| (name, address));
        cluster.run("dkron-fastlog", &[step], &[&variables[..], &[("HEALTH", health)]].concat())
    };
    // The lock makes n1 appear to be running, so `plan` checks its health.
    let log = fs::File::options().write(true).open(cluster.log("n1")).expect("log");
    rustix::fs::flock(&log, rustix::fs::FlockOperation::LockExclusive).expect("locked");
    let advice = "If the cluster has no jobs, set HEALTH";
    let (code, _, err) = run("plan", &address, "false");
    assert!(code == 1 && !err.contains(advice), "{err}");
    // A server that closes each connection says nothing about its jobs.
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let silent = format!("http://{}", listener.local_addr().expect("an address"));
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let (code, _, err) = run("plan", &silent, "");
    assert!(code == 1 && err.contains("not healthy") && !err.contains(advice), "{err}");
    let setting = r#"HEALTH='curl -fsS -m 5 "http://$NODE:8080/v1/leader"'"#;
    for step in ["plan", "health"] {
        let (code, _, err) = run(step, &address, "");
        assert!(code == 1 && err.contains(advice) && err.contains(setting), "{step}: {err}");
    }
}

#[test]
fn plan_checks_settings_and_running_servers() {
    let cluster = Cluster::dkron();
    let plan = |variables: &[(&str, &str)]| cluster.run("dkron-fastlog", &["plan"], variables);
    let (code, _, err) = plan(&[("START_OLD", "true")]);
    assert_eq!(code, 0, "{err}");
    let (code, _, err) = plan(&[]);
    assert_eq!(code, 3, "{err}");
    assert!(err.contains("WARNING: START_OLD is not set"), "{err}");
    let (code, _, err) = plan(&[("START", "if")]);
    assert_eq!(code, 2, "{err}");
    // With a running server, `plan` also checks HEALTH.
    let log = fs::File::options().write(true).open(cluster.log("n2")).expect("log");
    rustix::fs::flock(&log, rustix::fs::FlockOperation::LockExclusive).expect("locked");
    let (code, _, err) = plan(&[("START_OLD", "true"), ("HEALTH", "true")]);
    assert_eq!(code, 0, "{err}");
    let before = cluster.files();
    let (code, _, err) = cluster.run("dkron-fastlog", &[], &[]);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("nothing was stopped or changed"), "{err}");
    assert!(cluster.files() == before);
}

#[test]
fn a_hanging_start_command_is_killed_and_reported() {
    if support::skip_if_quick() {
        return;
    }
    let cluster = Cluster::dkron();
    let (code, _, err) = cluster.run("dkron-fastlog", &[], &[("START", "exec tail -f /dev/null")]);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("did not return within 1 s and was killed"), "{err}");
    assert!(err.contains("n2 is not running. It would open "), "{err}");
    assert!(err.contains("dkron-fastlog.sh' start health\n"), "{err}");
}

/// Servers that support raft-wal, which they keep in a `wal` directory next to `raft.db`. Dkron's
/// logs stand in for Consul's.
const ON_RAFT_WAL: [(Create, &str); 3] =
    [(Cluster::dkron, "consul"), (Cluster::nomad, "nomad"), (Cluster::vault, "vault")];

#[test]
fn logs_are_converted_to_raft_wal_and_rolled_back() {
    if support::skip_if_quick() {
        return;
    }
    for (create, server) in ON_RAFT_WAL.into_iter().skip(ci_or_deep(2, 0)) {
        let name = format!("{server}-wal");
        let cluster = create();
        let last = cluster.log_ends()[0].1;
        let state = || NODES.map(|node| fs::read(cluster.data(node).join("vault.db")).ok());
        let before = state();
        assert_eq!(before[0].is_some(), server == "vault");
        cluster.succeed(&name, &[]);
        cluster.assert_logs("raft-wal", last);
        // `compare` warns that the Vault nodes may be copies of one node.
        let code = if server == "vault" { 3 } else { 0 };
        let compared = cluster.compare();
        assert_eq!(compared.0, code, "{server}: {compared:?}");
        for (node, log) in NODES.iter().zip(&cluster.logs) {
            assert_eq!(
                cluster.log_dir_names(node),
                ["raft.db.boltdb", "snapshots", "wal"],
                "{server}"
            );
            let old = cluster.data(node).join(cluster.log_dir).join("raft.db.boltdb");
            assert!(fs::read(&old).expect("old log") == *log, "{server}: {node}");
        }
        let tree = cluster.files();
        cluster.succeed(&name, &[]);
        assert!(cluster.files() == tree, "{server}: a second run changes nothing");
        cluster.succeed(&name, &["rollback"]);
        cluster.assert_as_before("rollback");
        // Roll back after the `switch` step. At the `deep` level, roll back after every step.
        for count in ci_or_deep(vec![6], (1..=STEPS.len()).collect()) {
            cluster.succeed(&name, &STEPS[..count]);
            cluster.succeed(&name, &["rollback"]);
            cluster.assert_as_before(&format!("{server}: {}", STEPS[count - 1]));
        }
        assert!(state() == before, "{server}: its state is not touched");
    }
}

#[test]
fn a_conversion_to_raft_wal_recovers_from_failures() {
    if support::skip_if_quick() {
        return;
    }
    for (create, server) in ON_RAFT_WAL.into_iter().skip(ci_or_deep(2, 0)) {
        // Command 31 converts the log of n1, and command 65 moves the new log of n3 into place.
        assert_recovers_from_failures(create, &format!("{server}-wal"), "raft-wal", 31, 34);
    }
}

#[test]
fn switch_resumes_if_it_was_interrupted_between_its_two_renames() {
    if support::skip_if_quick() {
        return;
    }
    // Performs the first rename of `switch` on n2's old log, then runs the remaining steps.
    let interrupt = |cluster: &Cluster, name: &str, [log, kept]: [&str; 2]| {
        cluster.succeed(name, &["convert"]);
        let dir = cluster.data("n2").join(cluster.log_dir);
        fs::rename(dir.join(log), dir.join(kept)).expect("renamed");
        cluster.succeed(name, &["switch", "start", "health"]);
        assert!(dir.join(kept).exists(), "{name}: the old log is kept");
    };
    let cluster = Cluster::redb();
    interrupt(&cluster, "redb-to-fastlog", ["raft.db", "raft.db.redb"]);
    cluster.assert_logs("fastlog", 474);
    let cluster = Cluster::dkron();
    interrupt(&cluster, "consul-wal", ["raft.db", "raft.db.boltdb"]);
    cluster.assert_logs("raft-wal", 474);
    cluster.succeed("consul-wal", &["clean"]);
    interrupt(&cluster, "consul-boltdb", ["wal", "wal.raft-wal"]);
    cluster.assert_logs("boltdb", 474);
}

#[test]
fn switch_asks_which_log_to_keep_if_a_server_was_started_between_its_two_renames() {
    if support::skip_if_quick() {
        return;
    }
    let remaining = ["switch", "start", "health"];
    for (steps, keep) in [
        (&remaining[..], "raft.db.boltdb"),
        (&[], "raft.db.boltdb"),
        (&["rollback"], "raft.db.boltdb"),
        (&["switch"], "wal"),
    ] {
        let cluster = Cluster::dkron();
        cluster.succeed("consul-wal", &["convert"]);
        let dir = cluster.data("n2").join(cluster.log_dir);
        fs::rename(dir.join("raft.db"), dir.join("raft.db.boltdb")).expect("renamed");
        // The server does not find its log and creates an empty one in `wal`.
        let empty = cluster.temp.path().join("empty.db");
        support::stores::write_bolt_log(&empty, &[]);
        migrate(&empty, dir.join("wal"), "raft-wal", &[]);
        let all_remaining = "freeze compare switch start health";
        let server = fs::File::options().write(true).open(dir.join("wal/wal-meta.db"));
        let server = server.expect("a file of the log");
        rustix::fs::flock(&server, rustix::fs::FlockOperation::LockExclusive).expect("locked");
        let (code, _, err) = cluster.run("consul-wal", &remaining, &[]);
        assert_eq!(code, 11, "the server still runs: {err}");
        assert!(err.contains(&format!(" {all_remaining}\n")), "{err}");
        drop(server);
        let (code, _, err) = cluster.run("consul-wal", &remaining, &[]);
        assert_eq!(code, 12, "{err}");
        assert!(err.contains("KEEP=raft.db.boltdb or KEEP=wal"), "{err}");
        assert!(err.contains(&format!(" {all_remaining}\n")), "{err}");
        assert!(
            err.contains("n2 is not running. Do not start it until you have chosen a log"),
            "{err}"
        );
        if keep == "wal" {
            let steps: Vec<&str> = all_remaining.split(' ').collect();
            let (code, _, err) = cluster.run("consul-wal", &steps, &[("KEEP", keep)]);
            assert_eq!(code, 1, "{err}");
            assert!(err.contains("FAILED in step compare (exit 1): the nodes do not"), "{err}");
        }
        let (code, _, err) = cluster.run("consul-wal", steps, &[("KEEP", keep)]);
        assert_eq!(code, 0, "{steps:?}: {err}");
        match steps {
            ["rollback"] => cluster.assert_as_before("rollback"),
            // The operator chose the empty log, so the converted log has left the log directory.
            ["switch"] => {
                assert_eq!(cluster.log_dir_names("n2"), ["raft.db.boltdb", "snapshots", "wal"]);
            }
            _ => cluster.assert_logs("raft-wal", 474),
        }
    }
}

/// `switch` renames the old log and then the new one. A server started in between may exit before
/// it writes to the log that it created.
#[test]
fn an_empty_file_or_directory_created_between_the_two_renames_is_moved_away() {
    if support::skip_if_quick() {
        return;
    }
    let to_fastlog = (Cluster::redb as Create, "redb-to-fastlog", "raft.db.redb", "fastlog");
    let to_wal = (Cluster::dkron as Create, "consul-wal", "raft.db.boltdb", "raft-wal");
    for ((create, name, kept, format), steps) in [
        (to_fastlog, &[][..]),
        (to_fastlog, &["rollback"]),
        (to_wal, &["switch"]),
        (to_wal, &["rollback"]),
    ] {
        let cluster = create();
        cluster.succeed(name, &["convert"]);
        let dir = cluster.data("n2").join(cluster.log_dir);
        fs::rename(dir.join("raft.db"), dir.join(kept)).expect("renamed");
        match format {
            "fastlog" => fs::write(dir.join("raft.db"), []).expect("an empty file"),
            _ => fs::create_dir(dir.join("wal")).expect("an empty directory"),
        }
        cluster.succeed(name, steps);
        match steps {
            ["rollback"] => cluster.assert_as_before(name),
            _ => cluster.assert_logs(format, 474),
        }
    }
    // A log that is empty after `switch` has lost its entries. The script must not restore the old
    // log, which may lack newer entries.
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &["convert", "switch"]);
    fs::write(cluster.log("n2"), []).expect("emptied");
    cluster.succeed("dkron-fastlog", &["freeze"]);
    assert!(fs::read(cluster.log("n2")).expect("log").is_empty(), "the old log was put back");
}

/// A group's old log may contain only no-ops or other non-command entries.
#[test]
fn switch_refuses_an_empty_log_even_if_the_old_one_has_no_commands() {
    if support::skip_if_quick() {
        return;
    }
    let temp = tempfile::tempdir().expect("directory");
    let path = |name: &str| temp.path().join(name);
    let noop =
        |index| Entry { kind: EntryKind::Noop, ..Entry::command(LogIndex(index), Term(1), b"") };
    let noops = path("noops.db");
    support::stores::write_bolt_entries(&noops, &[noop(1), noop(2), noop(3)], None);
    let empty = path("empty.db");
    support::stores::write_bolt_log(&empty, &[]);
    // Only the second group has commands.
    let groups = path("groups.fastlog");
    let [a, b] = [("a", &noops), ("b", &redb("redb-twins", "twin-dkron-3node-n1"))]
        .map(|(group, log)| format!("{group}={}", log.display()));
    expect_exit(0, &["migrate", "--to", "fastlog", "--group-of", &a, &b, text(&groups)]);
    let groups = migrate_with_warnings(&groups, path("groups.redb"), "redb", &[]);
    for (name, log, kept, new, format) in [
        ("consul-wal", &noops, "raft.db.boltdb", "wal", "raft-wal"),
        ("redb-to-fastlog", &groups, "raft.db.redb", "raft.db", "fastlog"),
    ] {
        let cluster = Cluster::new(vec![fs::read(log).expect("log"); 3]);
        cluster.succeed(name, &["convert"]);
        let dir = cluster.data("n2").join(cluster.log_dir);
        fs::rename(dir.join("raft.db"), dir.join(kept)).expect("renamed");
        migrate(&empty, dir.join(new), format, &[]);
        let before = contents(&cluster.data("n2"));
        let (code, _, err) = cluster.run(name, &["switch"], &[]);
        assert_eq!(code, 12, "{name}: {err}");
        assert!(err.contains(&format!("KEEP={kept} or KEEP={new}")), "{err}");
        assert!(contents(&cluster.data("n2")) == before, "{name}: n2 was changed");
        let (code, _, err) = cluster.run(name, &["switch"], &[("KEEP", kept)]);
        assert_eq!(code, 0, "{name}: {err}");
        cluster.assert_logs(format, 3);
    }
}

#[test]
fn logs_are_converted_from_raft_wal_with_append_times_that_the_server_can_read() {
    if support::skip_if_quick() {
        return;
    }
    let servers: [(Create, &str, &str); 3] = [
        (Cluster::dkron, "consul", "raft"),
        (Cluster::nomad, "nomad", "server/raft"),
        (Cluster::vault, "vault", "raft"),
    ];
    for (create, server, raft) in servers {
        let cluster = create();
        let before = cluster.log_ends();
        let [to_wal, to_boltdb] = [format!("{server}-wal"), format!("{server}-boltdb")];
        cluster.succeed(&to_wal, &[]);
        cluster.assert_logs("raft-wal", before[0].1);
        cluster.succeed(&to_wal, &["clean"]);
        assert_eq!(cluster.log_dir_names("n1"), ["snapshots", "wal"], "{server}");
        cluster.succeed(&to_boltdb, &[]);
        assert_eq!(cluster.log_ends(), before, "{server}");
        // Unreadable append times are only a warning, which `log_ends` accepts.
        for node in NODES {
            let (_, out, _) = result_of(&raftlog(["verify", text(&cluster.data(node))]));
            assert!(!out.contains(support::codes::SERVER_REFUSES), "{server}: {out}");
        }
        assert_eq!(
            cluster.log_dir_names("n1"),
            ["raft.db", "snapshots", "wal.raft-wal"],
            "{server}"
        );
        let old = cluster.temp.path().join("old.db");
        fs::write(&old, &cluster.logs[0]).expect("old log");
        succeed(&["diff", text(&old), text(&cluster.log("n1"))]);
        cluster.succeed(&to_boltdb, &["rollback"]);
        cluster.assert_logs("raft-wal", before[0].1);
        assert!(cluster.data("n1").join(raft).join("wal").is_dir());
    }
}

#[test]
fn a_compacted_vault_log_is_converted_and_rolled_back() {
    if support::skip_if_quick() {
        return;
    }
    let temp = tempfile::tempdir().expect("directory");
    let path = temp.path().join("raft.db");
    // The first 39 entries exist only in Vault's database, which has applied entry 64.
    support::stores::write_bolt_log(&path, &(40..=70).map(|index| (index, 3)).collect::<Vec<_>>());
    let cluster = Cluster::vault_with(&fs::read(&path).expect("log"));
    cluster.succeed("vault-wal", &[]);
    cluster.assert_logs("raft-wal", 70);
    cluster.succeed("vault-wal", &["clean"]);
    cluster.succeed("vault-wal", &["rollback"]);
    cluster.assert_logs("boltdb", 70);
}

#[test]
fn a_rollback_does_not_replace_a_log_with_one_that_lost_its_entries() {
    if support::skip_if_quick() {
        return;
    }
    let cluster = Cluster::nomad();
    cluster.succeed("nomad-wal", &[]);
    let wal = cluster.data("n2").join(cluster.log_dir).join("wal");
    let files = fs::read_dir(&wal).expect("listed").map(|file| file.expect("a name").path());
    let segment = files.filter(|path| path.extension().is_some_and(|end| end == "wal")).max();
    let segment = segment.expect("a segment");
    let len = fs::metadata(&segment).expect("there").len();
    fs::write(&segment, []).expect("emptied");
    fs::File::options().write(true).open(&segment).expect("open").set_len(len).expect("zeros");
    // Ignore the file `up`, which only marks a running server.
    let files_of_n2 = || {
        let mut files = contents(&cluster.data("n2"));
        files.retain(|(path, _)| !path.ends_with("up"));
        files
    };
    let before = files_of_n2();
    let (code, _, err) = cluster.run("nomad-wal", &["rollback"], &[]);
    assert_ne!(code, 0, "{err}");
    assert!(err.contains("n2") && err.contains("or it lost entries"), "{err}");
    assert!(files_of_n2() == before, "n2 was changed");
}

#[test]
fn a_rollback_does_not_replace_a_log_with_a_shorter_one() {
    if support::skip_if_quick() {
        return;
    }
    let temp = tempfile::tempdir().expect("directory");
    let write_log = |name: &str, last: u64, term: u64| {
        let path = temp.path().join(name);
        let entry = |index| (index, if index == last { term } else { 1 });
        support::stores::write_bolt_log(&path, &(1..=last).map(entry).collect::<Vec<_>>());
        path
    };
    let old = fs::read(write_log("old", 20, 1)).expect("log");
    // The shorter log is refused even if its last entry has a higher term. A new leader can only
    // replace entries that never reached a majority, and all three nodes had all 20 entries.
    for term in [1, 2] {
        let cluster = Cluster::new(vec![old.clone(); 3]);
        cluster.succeed("consul-wal", &[]);
        let wal = cluster.data("n2").join("raft/wal");
        fs::remove_dir_all(&wal).expect("removed");
        let short = write_log(&format!("short{term}"), 12, term);
        migrate_with_warnings(&short, wal, "raft-wal", &[]);
        let run = |variables: &[(&str, &str)]| cluster.run("consul-wal", &["rollback"], variables);
        let (code, _, err) = run(&[]);
        assert_eq!(code, 12, "{err}");
        assert!(err.contains("or it lost entries"), "{err}");
        assert!(fs::read(cluster.log("n2").with_extension("db.boltdb")).expect("kept") == old);
        let (code, _, err) = run(&[("KEEP", "raft.db.boltdb")]);
        assert_eq!(code, 0, "{err}");
        cluster.assert_as_before("KEEP names the old log");
    }
}

/// Simulates starting a server that is not configured for raft-wal. The server opens `raft.db`, and
/// creates an empty one if there is none.
const START_WITHOUT_SETTING: &str = "db=$(find \"$DATA\" -type d -name snapshots)/../raft.db\n\
    [ -e \"$db\" ] || cp \"$EMPTY\" \"$db\"\n\
    touch \"$DATA/up\"";

/// The setting that enables raft-wal in each server.
const SETTINGS: [(&str, &str); 3] = [
    ("consul", "raft_logstore { backend = \"wal\" }"),
    ("nomad", "server { raft_logstore { backend = \"wal\" } }"),
    ("vault", "storage \"raft\" { raft_wal = \"true\" }"),
];

#[test]
fn an_empty_log_created_by_a_misconfigured_server_is_noticed_and_never_used() {
    if support::skip_if_quick() {
        return;
    }
    let servers = ON_RAFT_WAL.into_iter().zip(SETTINGS);
    for ((create, server), (_, line)) in servers.skip(ci_or_deep(2, 0)) {
        let name = format!("{server}-wal");
        let cluster = create();
        let last = cluster.log_ends()[0].1;
        let empty = cluster.temp.path().join("empty.db");
        support::stores::write_bolt_log(&empty, &[]);
        let variables =
            [("START", START_WITHOUT_SETTING), ("EMPTY", empty.to_str().expect("UTF-8"))];
        let (code, _, err) = cluster.run(&name, &[], &variables);
        assert_eq!(code, 12, "{server}: {err}");
        assert!(err.contains("FAILED in step start"), "{server}: {err}");
        assert!(err.contains(&format!("configuration needs: {line}")), "{server}: {err}");
        assert!(err.contains("n1 did not find its log"), "{server}: {err}");
        // The script stopped this server again and did not start the others.
        for node in NODES {
            assert!(!cluster.data(node).join("up").exists(), "{server}: {node}: {err}");
            assert_eq!(cluster.log(node).exists(), node == "n1", "{server}: {err}");
        }
        // The script refuses to start the server on the empty log. A complete run moves that log
        // away.
        let (code, _, err) = cluster.run(&name, &["start"], &[]);
        assert_eq!(code, 12, "{server}: {err}");
        cluster.succeed(&name, &[]);
        cluster.assert_logs("raft-wal", last);
        assert_eq!(cluster.log_dir_names("n2"), ["raft.db.boltdb", "snapshots", "wal"], "{server}");
        for node in NODES {
            fs::copy(&empty, cluster.log(node)).expect("a new log");
        }
        cluster.succeed(&name, &["rollback"]);
        cluster.assert_as_before(server);
        // A rollback must also ignore the empty log in two more cases: when the script rolls back
        // by itself after a failure, and when `clean` has already removed the old logs.
        let variables =
            [&variables[..], &[("START_OLD", "touch \"$DATA/up\""), ("ON_FAILURE", "rollback")]];
        let (code, _, err) = cluster.run(&name, &[], &variables.concat());
        assert_eq!(code, 12, "{server}: {err}");
        cluster.assert_as_before(server);
        cluster.succeed(&name, &[]);
        cluster.succeed(&name, &["clean"]);
        fs::copy(&empty, cluster.log("n3")).expect("a new log");
        cluster.succeed(&name, &["rollback"]);
        cluster.assert_logs("boltdb", last);
    }
}

#[test]
fn a_rollback_to_raft_wal_notices_an_empty_log() {
    if support::skip_if_quick() {
        return;
    }
    let cluster = Cluster::nomad();
    let last = cluster.log_ends()[0].1;
    cluster.succeed("nomad-wal", &[]);
    cluster.succeed("nomad-wal", &["clean"]);
    cluster.succeed("nomad-boltdb", &[]);
    let empty = cluster.temp.path().join("empty.db");
    support::stores::write_bolt_log(&empty, &[]);
    let variables =
        [("START_OLD", START_WITHOUT_SETTING), ("EMPTY", empty.to_str().expect("UTF-8"))];
    let (code, _, err) = cluster.run("nomad-boltdb", &["rollback"], &variables);
    assert_eq!(code, 12, "{err}");
    assert!(err.contains(&format!("configuration needs: {}", SETTINGS[1].1)), "{err}");
    cluster.succeed("nomad-boltdb", &["rollback"]);
    cluster.assert_logs("raft-wal", last);
}

#[test]
fn a_rollback_keeps_the_log_with_all_commands_or_asks_which_log_to_keep() {
    if support::skip_if_quick() {
        return;
    }
    let temp = tempfile::tempdir().expect("directory");
    let write_log = |name: &str, entries: &[(u64, u64)]| {
        let path = temp.path().join(name);
        support::stores::write_bolt_log(&path, entries);
        path
    };
    let terms = |last: u64, term: u64| (1..=last).map(|index| (index, term)).collect::<Vec<_>>();
    let old = write_log("old", &terms(20, 3));
    let longer = write_log("longer", &[terms(20, 3), vec![(21, 4)]].concat());
    // The next two logs do not continue the old one. Such logs arise if the nodes start with empty
    // logs and then elect a leader.
    let lower_terms = write_log("lower", &terms(30, 1));
    let higher_terms = write_log("higher", &terms(30, 5));
    // Each row: the log that the server wrote after the conversion, the value of `KEEP`, the
    // rollback's exit code, and the last index afterwards.
    for (log, keep, code, last) in [
        (&longer, "", 0, 21),
        (&lower_terms, "", 12, 0),
        (&higher_terms, "", 12, 0),
        (&lower_terms, "wal", 0, 20),
        (&higher_terms, "raft.db", 0, 30),
    ] {
        let cluster = Cluster::new(vec![fs::read(&old).expect("log"); 3]);
        cluster.succeed("consul-wal", &[]);
        for node in NODES {
            fs::copy(log, cluster.log(node)).expect("copied");
        }
        let variables = [("KEEP", keep)];
        let (found, _, err) = cluster.run("consul-wal", &["rollback"], &variables);
        assert_eq!(found, code, "{err}");
        match code {
            0 => cluster.assert_logs("boltdb", last),
            _ => assert!(err.contains("30 commands that wal lacks"), "{err}"),
        }
    }
}

/// A cluster whose nodes did not find their logs after a conversion, and restarted with empty ones.
/// They then elected a leader, accepted writes and took snapshots, reusing terms and indexes of the
/// old logs.
fn cluster_that_restarted_empty() -> Cluster {
    let cluster = Cluster::nomad();
    unpack("begun-snapshot", cluster.temp.path());
    for (node, server) in NODES.iter().zip(["s1", "s2", "s3"]) {
        fs::remove_dir_all(cluster.data(node)).expect("removed");
        let new = cluster.temp.path().join("begun-snapshot").join(server);
        fs::rename(new, cluster.data(node)).expect("moved");
    }
    cluster
}

#[test]
fn writes_to_new_empty_logs_are_only_discarded_if_keep_is_set() {
    if support::skip_if_quick() {
        return;
    }
    let cluster = cluster_that_restarted_empty();
    let before = cluster.files();
    let run = |cluster: &Cluster, steps: &[&str], keep: &str| {
        cluster.run("nomad-wal", steps, &[("KEEP", keep)])
    };
    for steps in [&["rollback"][..], &[]] {
        let (code, _, err) = run(&cluster, steps, "");
        assert_eq!(code, 12, "{err}");
        let summary = "raft.db: entries 1 to 7, the last from 2026-12-20T16:21:56";
        assert!(err.contains(summary), "{err}");
        assert!(err.contains("4 commands that wal lacks"), "{err}");
        assert!(err.contains("KEEP=raft.db or KEEP=wal"), "{err}");
        assert!(err.contains("Undecided: n1 n2 n3"), "{err}");
        assert!(cluster.files() == before, "nothing is changed");
    }
    let snapshots = |cluster: &Cluster| {
        let dir = cluster.data("n2").join("server/raft/snapshots");
        fs::read_dir(dir).expect("directory").count()
    };
    let (code, _, err) = run(&cluster, &["rollback"], "wal");
    assert_eq!(code, 0, "{err}");
    cluster.assert_logs("boltdb", 51);
    assert_eq!(snapshots(&cluster), 0);
    let cluster = cluster_that_restarted_empty();
    let (code, _, err) = run(&cluster, &["freeze", "convert", "switch"], "raft.db");
    assert_eq!(code, 0, "{err}");
    cluster.assert_logs("raft-wal", 7);
    assert_eq!(snapshots(&cluster), 1);
    // Even without the new logs, the snapshots show that the cluster restarted empty.
    let cluster = cluster_that_restarted_empty();
    for node in NODES {
        fs::remove_file(cluster.log(node)).expect("removed by hand");
    }
    let (code, _, err) = run(&cluster, &["rollback"], "");
    assert_eq!(code, 12, "{err}");
    assert!(err.contains("snapshot 2-7-1797783719301: "), "{err}");
    let (code, _, err) = run(&cluster, &["rollback"], "wal");
    assert_eq!(code, 0, "{err}");
    cluster.assert_logs("boltdb", 51);
    assert_eq!(snapshots(&cluster), 0);
}

#[test]
fn openbao_logs_are_not_converted_to_raft_wal() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("openbao-raft", temp.path());
    let log = fs::read(temp.path().join("openbao-raft/raft/raft.db")).expect("log");
    let cluster = Cluster::vault_with(&log);
    let (code, _, err) = cluster.run("vault-wal", &[], &[]);
    assert_eq!(code, 15, "{err}");
    assert!(err.contains("OpenBao, which has no backend for raft-wal"), "{err}");
}

#[test]
fn plan_says_that_openbao_cannot_open_its_raft_wal() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("openbao-raft", temp.path());
    let log = fs::read(temp.path().join("openbao-raft/raft/raft.db")).expect("log");
    let cluster = Cluster::vault_with(&log);
    let copy = temp.path().join("copy.db");
    fs::write(&copy, log).expect("copy");
    for node in NODES {
        let wal = cluster.data(node).join("raft/wal");
        migrate(&copy, wal, "raft-wal", &[]);
        fs::remove_file(cluster.log(node)).expect("removed");
    }
    let (code, _, err) = cluster.run("vault-wal", &["plan"], &[]);
    assert_eq!(code, 15, "{err}");
    assert!(err.contains("do not start the server until you convert its log: mv "), "{err}");
    assert!(err.contains("Do not start it: ") && err.contains("is opened by nobody"), "{err}");
    assert!(!err.contains("It would open") && !err.contains("leave the log as it is"), "{err}");
    let (_, shown, _) = result_of(&raftlog(["verify", text(&cluster.data(NODES[0]))]));
    assert!(
        shown.contains("a raft-wal log, used by nobody: OpenBao opens only raft.db"),
        "{shown}"
    );
}

#[test]
fn an_empty_log_is_not_mistaken_for_the_log_before_the_conversion() {
    if support::skip_if_quick() {
        return;
    }
    let cluster = Cluster::nomad();
    cluster.succeed("nomad-wal", &[]);
    let wal = cluster.data("n1").join(cluster.log_dir).join("wal");
    let away = cluster.temp.path().join("away");
    fs::rename(&wal, &away).expect("moved");
    support::stores::write_bolt_log(&cluster.log("n1"), &[]);
    for steps in [&["rollback"][..], &[]] {
        let (code, _, err) = cluster.run("nomad-wal", steps, &[]);
        assert_eq!(code, 12, "{err}");
        assert!(err.contains("started empty"), "{err}");
    }
    fs::rename(&away, &wal).expect("back");
    cluster.succeed("nomad-wal", &["rollback"]);
    cluster.assert_as_before("the log is back");
}

#[test]
fn the_scripts_name_the_required_server_setting() {
    for (server, line) in SETTINGS {
        let (_, script, _) = result_of(&raftlog(["runbook", &format!("{server}-wal")]));
        assert!(script.contains(&format!("NEEDS='{line}'")), "{script}");
        let (_, script, _) = result_of(&raftlog(["runbook", &format!("{server}-boltdb")]));
        assert!(script.contains(&format!("NEEDS_OLD='{line}'")), "{script}");
    }
    let cluster = Cluster::nomad();
    let (_, err) = cluster.succeed("nomad-wal", &["freeze"]);
    assert!(err.contains(&format!("the servers need: {}", SETTINGS[1].1)), "{err}");
}

#[test]
fn a_hole_that_a_snapshot_covers_does_not_stop_a_conversion_to_raft_wal() {
    if support::skip_if_quick() {
        return;
    }
    let temp = tempfile::tempdir().expect("directory");
    let path = temp.path().join("raft.db");
    let entries = (1..=20u64).chain(24..=30).map(|index| (index, 2));
    support::stores::write_bolt_log(&path, &entries.collect::<Vec<_>>());
    let log = fs::read(&path).expect("log");
    for (raft, server) in [("raft", "consul"), ("server/raft", "nomad")] {
        let name = format!("{server}-wal");
        let cluster = Cluster::with_dir(raft, vec![log.clone(); 3]);
        for node in NODES {
            write_snapshot(&cluster.data(node).join(raft).join("snapshots"));
        }
        cluster.succeed(&name, &[]);
        cluster.assert_logs("raft-wal", 30);
        cluster.succeed(&name, &["rollback"]);
        cluster.assert_as_before(server);
        cluster.succeed(&name, &[]);
        cluster.succeed(&name, &["clean"]);
        cluster.succeed(&format!("{server}-boltdb"), &[]);
        cluster.assert_logs("boltdb", 30);
        // If no snapshot covers the hole, the log has lost entries.
        let cluster = Cluster::with_dir(raft, vec![log.clone(); 3]);
        let (code, _, _) = cluster.run(&name, &[], &[]);
        assert_ne!(code, 0, "{server}");
    }
}
