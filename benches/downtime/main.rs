//! Measures how long a node is down for a conversion and for a rollback: `cargo bench --bench downtime`.
//!
//! `ENTRIES` and `ROUNDS` set the size. `OTHER` names a directory with the `raftlog` and the two scripts of
//! another release, which are then measured in alternation. The baseline is `cp` and `sync` of the FastLog.

#![allow(clippy::disallowed_methods, clippy::print_stdout, reason = "an ordinary program")]

mod redb_store;

use std::collections::BTreeMap;
use std::error::Error;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use raftlog_openraft::{Codec, Json, LogStore, Postcard, Switch};
use redb_store::{RedbStore, Types};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const BASELINE: &str = "cp and sync";

/// A directory with `raftlog`, and one with its scripts.
struct Release {
    label: &'static str,
    binaries: PathBuf,
    scripts: PathBuf,
}

/// Has the directory `original` with the log, which is copied to `node` for each measurement.
struct Bench {
    dir: tempfile::TempDir,
    times: BTreeMap<String, Vec<Duration>>,
}

impl Bench {
    fn shell(&self, release: &Release, script: &str) -> Result<Duration> {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(&self.dir).env("SCRIPTS", &release.scripts);
        shell.env("PATH", format!("{}:{}", release.binaries.display(), std::env::var("PATH")?));
        let start = Instant::now();
        let done = shell.output()?;
        if !done.status.success() {
            return Err(format!("{script}: {done:?}").into());
        }
        Ok(start.elapsed())
    }

    fn reset(&self, release: &Release) -> Result<()> {
        self.shell(release, "rm -rf node backups; mkdir backups; cp -R original node; sync -f node")
            .map(drop)
    }

    fn record(&mut self, name: String, time: Duration) {
        self.times.entry(name).or_default().push(time);
    }

    /// The time from `STOP` to `START`. The script sees a running node, because `locked` is open and locked until `STOP`.
    fn downtime(&self, release: &Release, script: &str, locked: &str) -> Result<Duration> {
        let path = |name: &str| self.dir.path().join(name);
        let file = File::options().read(true).write(true).open(path(locked))?;
        file.lock()?;
        let mut node = Command::new("sleep").arg("86400").stdin(file).spawn()?;
        fs::write(path("stop"), format!("kill {}; flock {locked} touch stopped", node.id()))?;
        let settings =
            "DATA=node LOG=node/raft.redb BACKUPS=backups STOP='sh stop' START='touch started'";
        let ended =
            self.shell(release, &format!("sync -f node; {settings} sh \"$SCRIPTS/{script}\""));
        node.kill()?;
        node.wait()?;
        ended?;
        let time_of = |name| fs::metadata(path(name))?.modified();
        Ok(time_of("started")?.duration_since(time_of("stopped")?)?)
    }

    fn measure_release(&mut self, release: &Release) -> Result<()> {
        let label = release.label;
        self.reset(release)?;
        let commands = [
            (format!("migrate SRC DST{label}"), "raftlog migrate node backups/log --to fastlog"),
            (BASELINE.to_owned(), "cp -R backups/log backups/copy; sync -f backups"),
            (format!("migrate --in-place{label}"), "raftlog migrate node --to fastlog --in-place"),
        ];
        for (name, command) in commands {
            let time = self.shell(release, command)?;
            self.record(name, time);
        }
        self.reset(release)?;
        for (script, locked) in [
            ("to-fastlog.sh", "node/raft.redb"),
            ("to-redb.sh", "node/raft.redb.fastlog/anchor.fastlog"),
        ] {
            let time = self.downtime(release, script, locked)?;
            self.record(format!("{script}{label}"), time);
        }
        Ok(())
    }

    fn measure_import<K: Codec>(&mut self) -> Result<()> {
        let node = self.dir.path().join("node");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
        let start = Instant::now();
        let builder = LogStore::<Types, K>::builder(node.join("raft.redb.fastlog"));
        let open = |path: PathBuf| async move { RedbStore::<K>::open(&path) };
        let log = runtime.block_on(builder.import_from(node.join("raft.redb"), open))?;
        self.record("import_from".to_owned(), start.elapsed());
        Ok(runtime.block_on(log.close())?)
    }

    fn print(&mut self, encoding: &str) {
        self.times.values_mut().for_each(|times| times.sort());
        let median = |times: &[Duration]| times[times.len() / 2].as_secs_f64();
        let baseline = median(&self.times[BASELINE]);
        for (name, times) in &self.times {
            let seconds = median(times);
            let range = format!("{:.2?} to {:.2?}", times[0], times[times.len() - 1]);
            println!(
                "| {encoding} | {name} | {seconds:.2} s | {range} | {:.1} |",
                seconds / baseline
            );
        }
    }
}

fn setting(name: &str, default: u64) -> Result<u64> {
    Ok(std::env::var(name).map_or(Ok(default), |text| text.parse())?)
}

fn measure<K: Codec>(own: &Release, other: Option<&Release>) -> Result<()> {
    let mut bench =
        Bench { dir: tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?, times: BTreeMap::new() };
    let original = bench.dir.path().join("original");
    fs::create_dir(&original)?;
    redb_store::write::<K>(&original.join("raft.redb"), setting("ENTRIES", 1_000_000)?)?;
    for _ in 0..setting("ROUNDS", 3)?.max(1) {
        for release in [own].into_iter().chain(other) {
            bench.measure_release(release)?;
        }
        bench.reset(own)?;
        bench.measure_import::<K>()?;
    }
    bench.print(K::NAME);
    Ok(())
}

fn main() -> Result<()> {
    let own = Release {
        label: "",
        binaries: Path::new(env!("CARGO_BIN_EXE_raftlog")).with_file_name(""),
        scripts: Path::new(env!("CARGO_MANIFEST_DIR")).join("packaging/scripts"),
    };
    let other = std::env::var_os("OTHER").map(fs::canonicalize).transpose()?;
    let other =
        other.map(|dir| Release { label: ", other release", binaries: dir.clone(), scripts: dir });
    println!("| encoding | step | median | range | ratio |\n|---|---|--:|--:|--:|");
    measure::<Json>(&own, other.as_ref())?;
    measure::<Postcard>(&own, other.as_ref())
}
